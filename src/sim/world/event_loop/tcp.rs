//! The effects of TCP on the messages of some nodes: a loss is a delay, a restarted peer resets a connection, and a
//! paused one accepts only so many.
//!
//! A message keeps its id while it waits for its retransmission, and each lost copy is counted and traced as a message of
//! its own. Acknowledgements are not sent, so a run without losses is the same as without TCP. An idle
//! connection sends nothing, so it does not notice that its peer has lost power. `network/tcp.rs` has the times.
use distlab_data::{Deserialize, Serialize};

use crate::network::tcp::{MAX_RETRANSMISSIONS, Segment};
use crate::network::transfer::{Stage, Transfer, Transit};
use crate::recorders::metrics::Metrics;
use crate::recorders::trace::RowKind;
use crate::values::label::label;
use crate::world::{Core, World};
use crate::{Input, NodeId, Protocol, SortedMap, Time};

/// The counter of a way to lose a message, and its name in the trace.
pub(super) type Loss = (fn(&mut Metrics) -> &mut u64, &'static str);

/// The reason why a message that has reached its receiver is not delivered.
#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    /// The link was cut while the message was in flight.
    Cut,
    /// The machine is down, and acknowledges nothing.
    LostMachine,
    /// The process that accepted the connection has ended, and its machine is running.
    UnknownConnection,
}

/// The nodes that use TCP.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tcp {
    /// For each of them, the backlog with which its peers listen.
    backlogs: SortedMap<NodeId, u32>,
    /// The number of connections that each node has accepted during its latest pause.
    accepted: SortedMap<NodeId, u32>,
    /// The time of each node's latest restart.
    #[serde(default)]
    restarts: SortedMap<NodeId, Time>,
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

    pub(crate) fn note_restart(&mut self, node: NodeId, now: Time) {
        if !self.backlogs.is_empty() {
            self.restarts.insert(node, now);
        }
    }

    /// Lets a segment reach the listen queue of a paused node. Returns `false` if that is full.
    pub(super) fn accept(&mut self, from: NodeId, paused: NodeId, segment: Option<Segment>) -> bool {
        let Some(&backlog) = self.backlogs.get(&from) else { return true };
        let accepted = self.accepted.entry(paused).or_default();
        let has_room = *accepted <= backlog; // Linux holds one more than the backlog
        *accepted += u32::from(has_room && matches!(segment, Some(Segment::Connect | Segment::FirstData)));
        has_room
    }
}

impl<P: Protocol> World<P> {
    /// Makes all messages from and to a node use TCP. A paused peer accepts `backlog` of its connections.
    #[doc(hidden)]
    pub fn use_tcp(&mut self, node: NodeId, backlog: u32) {
        self.core.tcp.backlogs.insert(node, backlog);
    }

    /// Returns the reason why a message that has arrived is not delivered, if it uses TCP.
    #[inline]
    pub(super) fn obstacle(&self, transit: &Transit, msg: &P::Msg) -> Option<Obstacle> {
        let Transit { from, to, left_at, retransmissions, .. } = *transit;
        if !self.core.tcp.connects(from, to) {
            return None;
        }
        if self.core.links.blocked(from, to) {
            return Some(Obstacle::Cut);
        }
        P::reset_of(msg)?; // the sender of any other message would learn nothing from a reset
        let machine = &self.nodes[to.index()].machine;
        if machine.down && !machine.killed {
            return Some(Obstacle::LostMachine);
        }
        // The first copy follows its handshake at once, and is left to the protocol, as in the model checker.
        let has_restarted = self.core.tcp.restarts.get(&to).is_some_and(|at| *at > left_at);
        (retransmissions > 0 && (machine.killed || has_restarted)).then_some(Obstacle::UnknownConnection)
    }

    /// Sends a message again that has met an obstacle, or else drops it.
    #[cold]
    pub(super) fn meet_obstacle(
        &mut self,
        obstacle: Obstacle,
        number: u64,
        sender: NodeId,
        msg: P::Msg,
        lost: Transit,
    ) {
        let loss: Loss = match obstacle {
            Obstacle::Cut => (|metrics| &mut metrics.cut, "cut"),
            Obstacle::LostMachine => (|metrics| &mut metrics.unheard, "down"),
            Obstacle::UnknownConnection => {
                self.core.count(lost.to, |metrics| metrics.unheard += 1);
                self.core.record(RowKind::Drop, lost.to, sender, number, || "down");
                return self.reset_connection(sender, lost.to, &msg);
            }
        };
        match self.core.retransmission(&msg, lost, loss) {
            Some(again) => self.core.schedule_later_hop(number, sender, msg, again),
            None => _ = self.receive((sender, lost.to), lost.from, &msg, number, lost.size),
        }
    }

    /// Drops a message whose retransmission is due, if its connection has ended. Returns `true` if it has.
    #[cold]
    pub(super) fn gives_up(&mut self, number: u64, sender: NodeId, msg: &P::Msg, transit: &Transit) -> bool {
        let Transit { from, to, retransmissions, .. } = *transit;
        let is_aborted = self.nodes[from.index()].state().is_some_and(|node| node.has_aborted(msg));
        if !is_aborted && retransmissions <= MAX_RETRANSMISSIONS {
            return false;
        }
        self.core.count(from, |metrics| metrics.lost += 1);
        self.core.record(RowKind::Drop, to, sender, number, || "lost");
        if let Some(reset) = P::reset_of(msg).filter(|_| !is_aborted) {
            self.run_operating_system(from, &|_, cx| cx.send(cx.id, reset.clone()));
        }
        true
    }

    /// Lets the operating system of `to` reset the connection of a message, if it uses TCP.
    fn reset_connection(&mut self, sender: NodeId, to: NodeId, msg: &P::Msg) {
        if let Some(reset) = P::reset_of(msg).filter(|_| self.core.tcp.connects(sender, to)) {
            self.respond_for_process(sender, to, &|_, cx, sender| cx.send(sender, reset.clone()));
        }
    }

    /// Resets the connection of an input that a killed process has not read.
    pub(super) fn reset_unread(&mut self, node: NodeId, input: &Input<P>) {
        if let Input::Message(sender, msg) = input {
            self.reset_connection(*sender, node, msg);
        }
    }

    /// Does so for the inputs that wait for the end of its pause, or for its processor.
    pub(crate) fn reset_all_unread(&mut self, node: NodeId) {
        if self.core.tcp.backlogs.is_empty() {
            return;
        }
        let queued = self.core.inboxes.arrived_at(node);
        let unread: Vec<_> = self.nodes[node.index()].machine.waiting.iter().chain(queued).cloned().collect();
        unread.iter().for_each(|input| self.reset_unread(node, input));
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
        let wait = P::segment(msg).filter(|_| self.tcp.connects(from, to))?.timeout(retransmissions)?;
        self.count_sent(from, msg);
        self.count(from, |metrics| *counter(metrics) += 1);
        self.record_payload(self.queue.next_number(), msg);
        self.trace_dropped(from, to, label(msg), why);
        let first = self.now.saturating_add(wait);
        let passing = Transfer { first, last: first.saturating_add(lost.passing.duration()) };
        Some(Transit { stage: Stage::Waits, passing, retransmissions: retransmissions + 1, ..lost })
    }

    /// Returns `true` for a keep-alive probe between nodes that have data to retransmit. TCP sends none then, and its
    /// response would report that data as lost.
    pub(super) fn is_needless_probe(&self, from: NodeId, to: NodeId, msg: &P::Msg) -> bool {
        self.tcp.connects(from, to)
            && P::segment(msg) == Some(Segment::KeepAlive)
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
