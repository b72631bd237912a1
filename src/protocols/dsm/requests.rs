//! Retransmission and duplicate detection. A machine retransmits its request until it has all responses. A
//! machine that receives a retransmission does not execute it again, but resends the messages that it sent
//! for that request.
//!
//! ```text
//!  idle    --[begin_request]--> waiting
//!  waiting --timeout [on_retry_timeout]--> waiting
//!  waiting --all responses have arrived [record_response]--> idle
//! ```
//! A machine has one outstanding request at a time, so only the last request of each machine must be
//! remembered. There are no separate acknowledgments, so this costs no messages unless a request times out.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_components::retransmission::backoff;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet, Span, Time};

use super::diff::Diff;
use super::machine::{JOB, Machine};
use super::message::{Msg, Tag, Timer, TimestampedDiff};

/// Allowance per payload byte and per machine in the retransmission timeout, in nanoseconds.
const TIMEOUT_NS_PER_BYTE: u64 = 1_000;

/// The outstanding request of a machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pending {
    /// Sequence number of the request.
    pub number: u64,
    /// The kind of request, and its partial results.
    pub what: RequestKind,
    /// The machines that have not responded yet.
    pub awaited: SortedSet<NodeId>,
    /// The messages sent for this request, for retransmission.
    said: Vec<(NodeId, Msg)>,
    attempt: u32,
    /// Total payload of those messages, in bytes.
    bytes: u64,
}

/// The kind of an outstanding request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestKind {
    /// The acquisition of this lock.
    Lock(u32),
    /// An arrival at the barrier.
    Barrier,
    /// A page, and whether write access is requested.
    Page(u32, bool),
    /// The diffs of a page, with the whole copy and the diffs received so far.
    Diffs(u32, Option<Content>, Vec<TimestampedDiff>),
    /// The latest version of a page, and whether an invalidation has arrived meanwhile.
    Fetch(u32, bool),
    /// Exclusive access to a page, whether its owner has granted it, and the owner that the response named.
    Claim(u32, bool, NodeId),
    /// An eager update: the diffs, and for each page the machines to which they were sent.
    Update(Vec<(u32, Arc<Diff>)>, SortedMap<u32, SortedSet<NodeId>>),
}

/// The record of another machine's last request, with the messages sent for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Served {
    number: u64,
    /// A bit set of the kinds of messages already executed for the request; see [`Msg::order`].
    orders: u16,
    attempt: u32,
    said: Vec<(NodeId, Msg)>,
}

impl Machine {
    /// Starts a request, and returns its tag.
    pub(super) fn begin_request(
        &mut self,
        cx: &mut Cx<'_, Self>,
        what: RequestKind,
        awaited: SortedSet<NodeId>,
    ) -> Tag {
        cx.park(JOB);
        self.requests += 1;
        let number = self.requests;
        self.pending = Some(Pending { number, what, awaited, said: Vec::new(), attempt: 0, bytes: 0 });
        self.arm_retry(cx);
        Tag { machine: self.me, attempt: 0, number }
    }

    /// Returns `true` if `tag` belongs to this machine's outstanding request.
    pub(super) fn awaits(&self, tag: Tag) -> bool {
        tag.machine == self.me && self.pending.as_ref().is_some_and(|it| it.number == tag.number)
    }

    /// Records a response to the outstanding request. Returns `true` if it was the last one.
    pub(super) fn record_response(&mut self, from: NodeId) -> bool {
        self.pending.as_mut().is_some_and(|it| it.awaited.remove(&from) && it.awaited.is_empty())
    }

    /// Ends the outstanding request, and returns it.
    pub(super) fn end_request(&mut self, cx: &mut Cx<'_, Self>) -> Option<RequestKind> {
        if self.config.retry > 0 {
            cx.disarm(Timer::Retry);
        }
        self.pending.take().map(|it| it.what)
    }

    /// Sends a message that belongs to a request, and stores it for retransmission.
    pub(super) fn send_for_request(&mut self, cx: &mut Cx<'_, Self>, to: NodeId, msg: Msg) {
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

    /// Returns `true` if a request message has not been executed before. For a retransmission, resends all
    /// messages sent for that request.
    pub(super) fn is_new(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, order: u16) -> bool {
        let served = self.served.entry(tag.machine).or_default();
        if tag.number < served.number {
            return false; // the requester has moved on to a later request
        }
        if tag.number > served.number {
            *served = Served { number: tag.number, attempt: tag.attempt, ..Served::default() };
        }
        let is_new = served.orders & order == 0;
        served.orders |= order;
        if tag.attempt > served.attempt {
            served.attempt = tag.attempt;
            let said = served.said.clone();
            self.resend(cx, said, tag.attempt);
        }
        is_new
    }

    /// Retransmits the outstanding request.
    pub(super) fn on_retry_timeout(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(pending) = &mut self.pending else { return };
        pending.attempt += 1;
        let (attempt, said) = (pending.attempt, pending.said.clone());
        self.arm_retry(cx);
        self.resend(cx, said, attempt);
    }

    fn resend(&mut self, cx: &mut Cx<'_, Self>, said: Vec<(NodeId, Msg)>, attempt: u32) {
        for (to, msg) in said {
            self.counts.repeated += u64::from(to != self.me);
            cx.send_at_once(to, msg.again(attempt));
        }
    }

    /// Starts the retransmission timer, with exponential backoff and an allowance for the payload.
    fn arm_retry(&self, cx: &mut Cx<'_, Self>) {
        let Some(pending) = self.pending.as_ref().filter(|_| self.config.retry > 0) else { return };
        let busy = pending.bytes.saturating_mul(u64::from(self.config.machines) * TIMEOUT_NS_PER_BYTE);
        let timeout = self.config.retry.saturating_add(busy).min(Time::MAX / 8);
        cx.arm(Timer::Retry, backoff(Span::exactly(timeout), pending.attempt));
    }
}
