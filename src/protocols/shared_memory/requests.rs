//! Reliable delivery: a machine repeats its request until it is answered, and whoever has a part in the answer knows the
//! request again and repeats what it said.
//!
//! ```text
//!  idle --[begin]--> waits --all have answered [heard]--> idle
//!                    '--an answer is late [ask_again]--'
//! ```
//! A machine has one request after the other, so of each machine only the last one needs to be remembered. On a network
//! that loses nothing this costs no message.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet, Span, Time};

use super::diff::Diff;
use super::machine::Machine;
use super::message::{Dated, Msg, Tag, Timer};

/// How long a byte may take on a busy network.
const NS_A_BYTE: u64 = 1_000;

/// A request of a machine's own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pending {
    /// Its number.
    pub number: u64,
    /// For what.
    pub what: What,
    /// Who has not answered yet.
    pub awaited: SortedSet<NodeId>,
    /// What was said, to be said again.
    said: Vec<(NodeId, Msg)>,
    attempt: u32,
    /// How much of the memory was said.
    bytes: u64,
}

/// What a machine waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// A lock.
    Lock(u32),
    /// All others at a barrier.
    Barrier,
    /// A page, perhaps to write.
    Page(u32, bool),
    /// What has changed on a page, and what there is of that so far.
    Diffs(u32, Option<Content>, Vec<Dated>),
    /// What has changed on a page since it was here; whether somebody has wanted to write to it meanwhile.
    Fetch(u32, bool),
    /// That nobody else reads a page any more; whether its owner has given it away, and to whom.
    Claim(u32, bool, NodeId),
    /// That what it has written is everywhere, and where it was sent.
    Update(Vec<(u32, Arc<Diff>)>, SortedMap<u32, SortedSet<NodeId>>),
}

/// What a machine has done for the last request of another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Served {
    number: u64,
    /// Which orders it has had, one bit each.
    orders: u16,
    attempt: u32,
    said: Vec<(NodeId, Msg)>,
}

impl Machine {
    /// Begins a request, and returns its tag.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Self>, what: What, awaited: SortedSet<NodeId>) -> Tag {
        self.requests += 1;
        let number = self.requests;
        self.pending = Some(Pending { number, what, awaited, said: Vec::new(), attempt: 0, bytes: 0 });
        self.arm_retry(cx);
        Tag { machine: self.me, attempt: 0, number }
    }

    /// Whether an answer is to the request that is pending.
    pub(super) fn awaits(&self, tag: Tag) -> bool {
        tag.machine == self.me && self.pending.as_ref().is_some_and(|it| it.number == tag.number)
    }

    /// Somebody has answered the pending request. True: all have.
    pub(super) fn heard(&mut self, from: NodeId) -> bool {
        self.pending.as_mut().is_some_and(|it| it.awaited.remove(&from) && it.awaited.is_empty())
    }

    /// The pending request has been answered.
    pub(super) fn end(&mut self, cx: &mut Cx<'_, Self>) -> Option<What> {
        if self.config.retry > 0 {
            cx.disarm(Timer::Retry);
        }
        self.pending.take().map(|it| it.what)
    }

    /// Says something on behalf of a request, and remembers it.
    pub(super) fn say(&mut self, cx: &mut Cx<'_, Self>, to: NodeId, msg: Msg) {
        let tag = msg.tag();
        if self.config.retry > 0 {
            let own = self.pending.as_mut().filter(|it| tag.machine == self.me && it.number == tag.number);
            let served = self.served.get_mut(&tag.machine).filter(|it| it.number == tag.number);
            match (own, served) {
                (Some(own), _) => {
                    own.said.push((to, msg.clone()));
                    if msg.payload() > 0 {
                        own.bytes += msg.payload();
                        self.arm_retry(cx);
                    }
                }
                (None, Some(served)) => served.said.push((to, msg.clone())),
                (None, None) => {}
            }
        }
        if to != self.me {
            self.counts.messages += 1;
            self.counts.payload += msg.payload();
        }
        cx.send_at_once(to, msg);
    }

    /// Whether something asked for is new. If it was asked for again, all that was said for it is repeated.
    pub(super) fn is_new(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, order: u16) -> bool {
        let served = self.served.entry(tag.machine).or_default();
        if tag.number < served.number {
            return false; // who asked has gone on
        }
        if tag.number > served.number {
            *served = Served { number: tag.number, attempt: tag.attempt, ..Served::default() };
        }
        let is_new = served.orders & order == 0;
        served.orders |= order;
        if tag.attempt > served.attempt {
            served.attempt = tag.attempt;
            let said = served.said.clone();
            self.repeat(cx, said, tag.attempt);
        }
        is_new
    }

    /// An answer is late.
    pub(super) fn ask_again(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(pending) = &mut self.pending else { return };
        pending.attempt += 1;
        let (attempt, said) = (pending.attempt, pending.said.clone());
        self.arm_retry(cx);
        self.repeat(cx, said, attempt);
    }

    fn repeat(&mut self, cx: &mut Cx<'_, Self>, said: Vec<(NodeId, Msg)>, attempt: u32) {
        for (to, msg) in said {
            self.counts.repeated += u64::from(to != self.me);
            cx.send_at_once(to, msg.again(attempt));
        }
    }

    /// Whoever waits for long waits for something that takes long: each time it waits twice as long.
    fn arm_retry(&self, cx: &mut Cx<'_, Self>) {
        let Some(pending) = self.pending.as_ref().filter(|_| self.config.retry > 0) else { return };
        let factor = 1_u64.checked_shl(pending.attempt).unwrap_or(u64::MAX);
        let busy = pending.bytes.saturating_mul(u64::from(self.config.machines) * NS_A_BYTE);
        let span = (self.config.retry.saturating_add(busy)).saturating_mul(factor);
        cx.arm(Timer::Retry, Span::exactly(span.min(Time::MAX / 4)));
    }
}
