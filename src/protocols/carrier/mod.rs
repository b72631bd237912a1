//! Nodes that push contents along chains of others, and tell somebody that they live: the flow of bytes that every replicated
//! store has, and the yardstick of the engine for whole systems.
//!
//! Notes, figure 2.57 and its text, without everything around it: no leases, no order, no second try. Invariants: none.
//!
//! ```text
//! Push(content, [b, c]) --> Load, to b                        [on_call]
//! Load, at b --as it comes, or when all is there--> Load, to c  [on_message]
//!            --once its disk has written it--> Kept, to whom asked for it  [on_timer]
//! Kept, from all --> Done                                     [on_message]
//! Beat, every so often --> whoever counts them                [on_timer]
//! ```
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Protocol, SortedMap, Span, Status, Time, Whole, Work};

/// What a message weighs beside its content, in bytes.
const HEADER: u64 = 64;

/// A node. All but `beat` is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// Whom to tell that it lives; none: nobody.
    pub beat: Option<Beat>,
    /// How many others have told it that they live.
    pub heard: u64,
    /// What its disk is writing, by who asked for it.
    writing: SortedMap<(NodeId, u64), Content>,
    /// What it was asked: the operation, and how many have yet to keep it.
    asked: SortedMap<u64, (OpId, u32)>,
    /// The number of the last push.
    last: u64,
}

impl Node {
    /// One that tells somebody that it lives.
    pub fn beating(beat: Beat) -> Self {
        Self { beat: Some(beat), ..Self::default() }
    }
}

/// Whom a node tells that it lives, and how often.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Beat {
    /// Whom.
    pub to: NodeId,
    /// From one time to the next, in nanoseconds.
    pub every: Time,
}

/// What nodes say to each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A content, to be kept and handed on.
    Load(Arc<Load>),
    /// The push of this number is on disk.
    Kept(u64),
    /// I live.
    Beat,
}

/// A content on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Load {
    /// Who was asked for it.
    home: NodeId,
    /// Which of its pushes it is.
    number: u64,
    content: Content,
    /// Who gets it next, and after that.
    next: Vec<NodeId>,
    relay: bool,
}

/// Timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// It is time to say that it lives.
    Beat,
    /// The disk has written a content of this node, of this number.
    Written(NodeId, u64),
}

/// What a node may be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Have a content kept by others.
    Push {
        /// The content.
        content: Content,
        /// By whom: each gets it from the one before.
        along: Vec<NodeId>,
        /// Whether they hand it on as it comes, not when all of it is there.
        #[serde(default)]
        relay: bool,
    },
}

/// What the asker is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// All have it on their disks.
    Done,
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Whole<Content>;
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        if let Some(Beat { every, .. }) = self.beat {
            // Not all at once.
            cx.arm(Timer::Beat, Span { min: 0, max: every });
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, _: NodeId, msg: Msg) {
        match msg {
            Msg::Beat => self.heard += 1,
            Msg::Load(load) => self.keep(cx, &load),
            Msg::Kept(number) => {
                let Some((op, left)) = self.asked.get_mut(&number) else { return };
                *left -= 1;
                if *left == 0 {
                    cx.reply(*op, Reply::Done);
                    self.asked.remove(&number);
                }
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match (timer, self.beat) {
            (Timer::Beat, Some(Beat { to, every })) => {
                cx.send_at_once(to, Msg::Beat);
                cx.arm(Timer::Beat, Span::exactly(every.max(1)));
            }
            (Timer::Beat, None) => {}
            (Timer::Written(home, number), _) => {
                if let Some(content) = self.writing.remove(&(home, number)) {
                    cx.write(content);
                    cx.send(home, Msg::Kept(number));
                }
            }
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        let Call::Push { content, along, relay } = call;
        let Some((first, next)) = along.split_first() else { return cx.reply(op, Reply::Done) };
        self.last += 1;
        self.asked.insert(self.last, (op, along.len() as u32));
        let (home, number, next) = (cx.id, self.last, next.to_vec());
        cx.send(*first, Msg::Load(Arc::new(Load { home, number, content, next, relay })));
    }

    fn status(&self, disk: &Self::Disk) -> Status {
        vec![("heard", (self.heard as i64).into()), ("kept", (disk.0.len() as i64).into())]
    }

    fn weight(msg: &Msg) -> Option<u64> {
        Some(HEADER + if let Msg::Load(load) = msg { load.content.len() } else { 0 })
    }
}

impl Node {
    fn keep(&mut self, cx: &mut Cx<'_, Self>, load: &Load) {
        let Load { home, number, content, next, relay } = load;
        if let Some((first, next)) = next.split_first() {
            let msg = Msg::Load(Arc::new(Load { next: next.to_vec(), ..load.clone() }));
            if *relay { cx.relay(*first, msg) } else { cx.send_at_once(*first, msg) }
        }
        self.writing.insert((*home, *number), content.clone());
        cx.work(Timer::Written(*home, *number), Work::disk(content.len()));
    }
}
