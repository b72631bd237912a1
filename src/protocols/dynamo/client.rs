//! A client: knows the ring, remembers what it has read, and asks another node when one does not answer.
//!
//! ```text
//!  idle --[start]--> asking --Told [on_told]--> idle
//!                     ^  |  '--it was to read before it writes: writes--'
//!                     '--'--no answer for long: the node is passed over, another one is asked [on_timer]
//! ```
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::versions::{Context, Dot, Siblings, distinct};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Cx, NodeId, OpId, Span, Status, Value};
use smallvec::{SmallVec, smallvec};

use super::Node;
use super::config::{Config, Coordinator};
use super::disk::Write;
use super::members::View;
use super::message::{Answer, Ask, Call, Manner, Msg, Reply, Timer, What};
use super::reach::Silent;
use super::ring::Place;
use super::shelves::Shelves;

/// How much longer than servers for each other a client waits for a server, which may have to wait for others itself.
pub(super) const PATIENCE: u64 = 3;

/// A client. All but `config` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Who belongs, as far as it knows; nothing before it has come up.
    #[serde(default)]
    pub view: Option<View>,
    /// Who did not answer it.
    #[serde(default)]
    pub down: Silent,
    /// What it has read of each key.
    #[serde(default)]
    known: Shelves<Known>,
    /// Its lanes: one operation after the other on each.
    #[serde(default)]
    lanes: SmallVec<[Lane; 1]>,
    /// Lanes on which nothing is under way, the next to be used last.
    #[serde(default)]
    idle: SmallVec<[u32; 4]>,
}

/// What it has read of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Known {
    siblings: Siblings,
    /// Who answered its last coordinator first.
    fastest: NodeId,
    /// How many writes of the key it has asked for.
    #[serde(default)]
    asked: u32,
    /// Whether that is all: it has neither read it nor heard that it is written.
    #[serde(default)]
    is_unread: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lane {
    /// The name of its latest operation.
    seq: u64,
    /// That operation, until it is answered.
    asking: Option<Asking>,
}

/// An operation under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Asking {
    op: OpId,
    ask: Arc<Ask>,
    manner: Manner,
    /// Who was asked last.
    node: NodeId,
    /// What to write when it has read, if it is to: a value, or all siblings as one.
    then: Option<Option<Value>>,
}

/// What to write, and what that replaces: by default what the client has read of the key last.
type Put = (Option<Value>, Option<Arc<Context>>);

impl Known {
    /// The next write of the key.
    fn write(&mut self, (value, given): Put) -> What {
        self.asked += 1;
        let number = self.asked;
        let context = match (given, self.siblings.versions()) {
            (Some(given), _) => given,
            (None, [last]) => return What::Replace { value, last: last.clone(), number },
            (None, _) if self.is_unread => Arc::default(),
            (None, _) => Arc::new(context(&self.siblings)),
        };
        What::Put { value, context, number }
    }
}

/// Looks at what is known of a key, or changes that.
fn about<T>(all: &mut Shelves<Known>, place: &Place, look: impl FnOnce(&mut Known) -> T) -> T {
    let known = match all.get_mut(place) {
        Some(known) => known,
        None => all.add(place.clone(), Known { is_unread: true, ..Known::default() }),
    };
    look(known)
}

impl Client {
    /// A client before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        let (down, known) = (Silent::default(), Shelves::default());
        Self { config, view: None, down, known, lanes: SmallVec::new(), idle: SmallVec::new() }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // A disk that was wiped has forgotten which names are taken.
        let lives = cx.boots().max(cx.disk().lives + 1);
        cx.write(Write::Life(lives, lives, 1));
        self.wake();
    }

    fn wake(&mut self) -> &View {
        self.view.get_or_insert_with(|| View::new(self.config.ring.clone()))
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        let (key, put, manner, then) = match call {
            Call::Get { key, manner } => (key, None, manner, None),
            Call::Put { key, value, context, manner } => (key, Some((value, context)), manner, None),
            Call::Update { key, value, manner } => (key, None, manner, Some(value)),
            _ => return cx.reply_at_once(op, Reply::Refused { reason: "not a server".into() }),
        };
        let lane = self.idle.pop().unwrap_or_else(|| {
            // A client that comes up again has forgotten its lanes: its names go on above the old ones.
            self.lanes.push(Lane { seq: u64::from(cx.disk().lives) << 32, asking: None });
            (self.lanes.len() - 1) as u32
        });
        self.start(cx, (op, lane), Place::of(key), put, manner, then);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        self.down.remove(cx, from);
        match msg {
            Msg::Told { lane, seq, answer } => self.on_told(cx, from, lane, seq, answer),
            Msg::Members(facts) => {
                self.wake();
                self.view.iter_mut().for_each(|it| it.follow(&facts));
            }
            Msg::Pong => {}
            _ => cx.note("request to a client", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Probe => self.down.probe(cx, self.config.probe),
            Timer::Retry(lane) => self.ask_another(cx, lane),
            _ => {} // fired by hand at the wrong node
        }
    }

    pub(super) fn status(&self) -> Status {
        let outstanding = (self.lanes.len() - self.idle.len()) as i64;
        vec![("role", "client".into()), ("outstanding", outstanding.into())]
    }

    /// Returns `true` if the client has received the acknowledgement of a write, or has read it.
    pub(super) fn knows_of(&self, place: &Place, name: Dot) -> bool {
        self.known.get(place).is_some_and(|it| it.siblings.has_seen(name))
    }

    /// Asks for the next thing on a lane: to write a key, or else to read it.
    fn start(
        &mut self,
        cx: &mut Cx<'_, Node>,
        (op, lane): (OpId, u32),
        place: Place,
        put: Option<Put>,
        manner: Manner,
        then: Option<Option<Value>>,
    ) {
        let slot = &mut self.lanes[lane as usize];
        slot.seq += 1;
        let session = Session { client: cx.id, lane, seq: slot.seq };
        let (quorum, made) = (manner.quorum.unwrap_or(self.config.quorum), self.wake().made);
        // There always is somebody.
        let Some(node) = self.whom(cx, &place, &[], manner.node) else { return };
        cx.arm(Timer::Retry(lane), self.patience());
        let what = put.map_or(What::Get, |put| about(&mut self.known, &place, |known| known.write(put)));
        let ask = Arc::new(Ask { session, place, what, quorum, skip: Vec::new(), made });
        cx.send(node, Msg::Ask(ask.clone()));
        self.lanes[lane as usize].asking = Some(Asking { op, ask, manner, node, then });
    }

    fn patience(&self) -> Span {
        Span::exactly(self.config.timeout.saturating_mul(PATIENCE))
    }

    /// Chooses the node to ask: `wanted` if given, none in `skip`, and unreachable nodes last.
    fn whom(
        &self,
        cx: &mut Cx<'_, Node>,
        place: &Place,
        skip: &[NodeId],
        wanted: Option<NodeId>,
    ) -> Option<NodeId> {
        let view = self.view.as_ref()?;
        if wanted.is_some_and(|it| !skip.contains(&it)) {
            return wanted;
        }
        let new = |node: &NodeId| !skip.contains(node);
        let up = |node: &NodeId| new(node) && !self.down.has(*node) && !view.lost.contains(node);
        let ring = view.reads();
        let part = ring.part(place.hash);
        let mut owners = ring.owners(part).iter().copied().filter(up);
        match self.config.coordinator {
            Coordinator::First => {}
            Coordinator::Fastest => {
                let known = self.known.get(place).filter(|it| !it.is_unread);
                let fastest = known.map(|it| it.fastest);
                if owners.clone().any(|it| Some(it) == fastest) {
                    return fastest;
                }
            }
            Coordinator::Any => {
                let count = owners.clone().count() as u32;
                if count > 0 {
                    return owners.nth(cx.choose(count) as usize);
                }
            }
            Coordinator::Member => {
                if skip.is_empty() && self.down.0.is_empty() && view.lost.is_empty() {
                    return Some(ring.members()[cx.choose(ring.members().len() as u32) as usize].node);
                }
                let all: Vec<NodeId> = ring.members().iter().map(|it| it.node).filter(up).collect();
                if !all.is_empty() {
                    return Some(all[cx.choose(all.len() as u32) as usize]);
                }
            }
        }
        if let Some(first) = owners.next() {
            return Some(first);
        }
        ring.preference(part).find(up).or_else(|| ring.preference(part).find(new))
    }

    /// Nobody has answered for long.
    fn ask_another(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let Some(mut asking) = self.lanes.get_mut(lane as usize).and_then(|it| it.asking.take()) else {
            return;
        };
        self.down.add(cx, asking.node, self.config.probe);
        Arc::make_mut(&mut asking.ask).skip.push(asking.node);
        if let Some(node) = self.whom(cx, &asking.ask.place, &asking.ask.skip, None) {
            cx.arm(Timer::Retry(lane), self.patience());
            cx.send(node, Msg::Ask(asking.ask.clone()));
            self.lanes[lane as usize].asking = Some(Asking { node, ..asking });
            return;
        }
        let reply = unavailable(&asking.ask, 0, true);
        self.finish(cx, lane, asking.op, reply);
    }

    fn on_told(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lane: u32, seq: u64, answer: Answer) {
        let Some(slot) = self.lanes.get_mut(lane as usize).filter(|it| it.seq == seq) else { return };
        let Some(asking) = slot.asking.take() else { return };
        let Asking { op, ask, manner, .. } = &asking;
        let reply = match answer {
            Answer::Got { siblings, fastest } => return self.on_got(cx, from, asking, &siblings, fastest),
            Answer::Put { .. } if !ask.what.writes() => return,
            Answer::Put { dot, stamp, made: Aside(made) } => {
                let new = ask.version(dot, stamp, made);
                let context = (!manner.brief).then(|| Arc::new(new.context()));
                about(&mut self.known, &ask.place, |known| {
                    if std::mem::take(&mut known.is_unread) {
                        known.fastest = from;
                    }
                    known.siblings.add(new);
                });
                let (value, replaced) = (ask.what.value().cloned(), ask.what.replaced());
                Reply::Put { dot, request: ask.request(), value, replaced, context, node: from }
            }
            // Whoever was asked before may have done it, and be silent since.
            Answer::Unavailable { reached, spread } => {
                unavailable(ask, reached, spread || !ask.skip.is_empty())
            }
        };
        self.finish(cx, lane, *op, reply);
    }

    /// It has read a key: that is the answer, or what it was to write with.
    fn on_got(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        asking: Asking,
        siblings: &Siblings,
        fastest: NodeId,
    ) {
        let Asking { op, ask, manner, then, .. } = asking;
        about(&mut self.known, &ask.place, |known| {
            (known.fastest, known.is_unread) = (fastest, false);
            if let Some(all) = known.siblings.merged(siblings) {
                known.siblings = all;
            }
        });
        let (context, lane) = (context(siblings), ask.session.lane);
        // Where there is nothing to merge, nothing is written.
        if let Some(value) = then.filter(|it| it.is_some() || !siblings.values().is_empty()) {
            let put = (Some(value.unwrap_or_else(|| union(&siblings.values()))), Some(Arc::new(context)));
            return self.start(cx, (op, lane), ask.place.clone(), Some(put), manner, None);
        }
        let is_there = !siblings.is_deleted() && !siblings.is_empty();
        let values = if is_there { context.values.to_vec() } else { Vec::new() };
        let context = (!manner.brief).then(|| Arc::new(context));
        self.finish(cx, lane, op, Reply::Got { values, context, node: from });
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, lane: u32, op: OpId, reply: Reply) {
        cx.disarm(Timer::Retry(lane));
        cx.reply(op, reply);
        self.idle.push(lane);
    }
}

/// What one writes with who has read versions: where there is nothing, nothing is replaced, and that is known.
fn context(siblings: &Siblings) -> Context {
    if siblings.is_empty() {
        return Context { values: smallvec![Value::Null], ..Context::default() };
    }
    siblings.context()
}

fn unavailable(ask: &Ask, reached: u32, spread: bool) -> Reply {
    Reply::Unavailable { reached, spread: spread && ask.what.writes(), replaced: ask.what.replaced() }
}

/// All values as one list, each item once.
fn union(values: &[Value]) -> Value {
    let items = values.iter().flat_map(|value| match value {
        Value::List(items) => &items[..],
        _ => std::slice::from_ref(value),
    });
    distinct(items).collect()
}
