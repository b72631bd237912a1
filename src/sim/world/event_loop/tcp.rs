//! The effects of TCP on the messages of some nodes: a loss is a delay, and a paused peer accepts only so many connections.
//!
//! A message keeps its id while it waits for its retransmission, and each lost copy is counted and traced as a message of
//! its own. Acknowledgements are not sent, so a run without losses is the same as without TCP.
use distlab_data::{Deserialize, Serialize};

use crate::network::transfer::{Stage, Transfer, Transit};
use crate::recorders::metrics::Metrics;
use crate::values::label::label;
use crate::world::{Core, World};
use crate::{NodeId, Protocol, SortedMap, Time};

/// Linux's `tcp_retries2`, and its longest timeout. Together they give up after about 13 minutes.
const MAX_RETRANSMISSIONS: u8 = 15;
const MAX_TIMEOUT: Time = 120_000_000_000;

/// The counter of a way to lose a message, and its name in the trace.
pub(super) type Loss = (fn(&mut Metrics) -> &mut u64, &'static str);

/// The nodes that use TCP.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tcp {
    /// For each of them, the backlog with which its peers listen.
    backlogs: SortedMap<NodeId, u32>,
    /// The number of connections that each node has accepted during its latest pause.
    accepted: SortedMap<NodeId, u32>,
}

impl Tcp {
    /// Returns `true` if messages between these nodes use TCP.
    #[inline]
    pub(crate) fn connects(&self, from: NodeId, to: NodeId) -> bool {
        !self.backlogs.is_empty() && (self.backlogs.contains_key(&from) || self.backlogs.contains_key(&to))
    }

    pub(crate) fn begin_pause(&mut self, node: NodeId) {
        self.accepted.remove(&node);
    }

    /// Puts a connection into the listen queue of a paused node. Returns `false` if that is full.
    pub(super) fn accept(&mut self, from: NodeId, paused: NodeId) -> bool {
        let Some(&backlog) = self.backlogs.get(&from) else { return true };
        let accepted = self.accepted.entry(paused).or_default();
        let has_room = *accepted <= backlog; // Linux holds one more than the backlog
        *accepted += u32::from(has_room);
        has_room
    }
}

impl<P: Protocol> World<P> {
    /// Makes all messages from and to a node use TCP. A paused peer accepts `backlog` of its connections.
    #[doc(hidden)]
    pub fn use_tcp(&mut self, node: NodeId, backlog: u32) {
        self.core.tcp.backlogs.insert(node, backlog);
    }
}

impl<P: Protocol> Core<P> {
    /// Records the loss of one copy of a message, and returns the wait for the next. Returns `None` if none follows.
    #[cold]
    pub(super) fn retransmission(
        &mut self,
        msg: &P::Msg,
        lost: Transit,
        (counter, why): Loss,
    ) -> Option<Transit> {
        let Transit { from, to, retransmissions, .. } = lost;
        let is_repeated = self.tcp.connects(from, to) && retransmissions < MAX_RETRANSMISSIONS;
        let [probe, timeout] = P::retransmission_timeouts(msg).filter(|_| is_repeated)?;
        self.count_sent(from, msg);
        self.count(from, |metrics| *counter(metrics) += 1);
        self.record_payload(self.queue.next_number(), msg);
        self.trace_dropped(from, to, label(msg), why);
        let wait =
            retransmissions.checked_sub(1).map_or(probe, |doublings| timeout.saturating_mul(1 << doublings));
        let first = self.now.saturating_add(wait.min(MAX_TIMEOUT));
        let passing = Transfer { first, last: first.saturating_add(lost.passing.duration()) };
        Some(Transit { stage: Stage::Waits, passing, retransmissions: retransmissions + 1, ..lost })
    }

    /// Returns `true` for a keep-alive probe between nodes that have data to retransmit. TCP sends none then, and its
    /// response would report that data as lost.
    pub(super) fn is_needless_probe(&self, from: NodeId, to: NodeId, msg: &P::Msg) -> bool {
        self.tcp.connects(from, to)
            && P::is_background_message(msg)
            && P::retransmission_timeouts(msg).is_none()
            && self.retransmitted().any(|ends| [(from, to), (to, from)].contains(&ends))
    }

    /// Returns the sender and the receiver of each message that was lost and is sent again.
    pub(super) fn retransmitted(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let transits = (!self.tcp.backlogs.is_empty()).then(|| self.all_transits()).into_iter().flatten();
        transits.filter(|transit| transit.retransmissions > 0).map(|transit| (transit.from, transit.to))
    }

    /// Returns `true` if a message waits for the repair of its link, which a run without a deadline does not await.
    pub(super) fn waits_for_repair(&self, transit: u32) -> bool {
        let Transit { from, to, retransmissions, .. } = *self.transits.get(transit);
        retransmissions > 0 && self.links.blocked(from, to)
    }
}
