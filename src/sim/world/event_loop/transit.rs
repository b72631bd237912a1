//! Moves messages through bandwidth-limited hops: the sender's interface, the backbone and the receiver's
//! interface.
//!
//! Each hop is a FIFO queue that a message joins when its first byte arrives, so no message waits for one
//! that has not arrived yet. A message passes an idle hop without an extra event, and the receiver's interface
//! in its [inbox](super::arrivals).
use super::tcp::Loss;
use crate::machine::node::Machine;
use crate::network::links::Fate;
use crate::network::transfer::{Stage, Transfer, Transit, transfer_time};
use crate::recorders::trace::RowKind;
use crate::values::label::label;
use crate::world::{Core, Event, World};
use crate::{Input, NodeId, Protocol};

/// The claimed sender and the receiver of a message.
pub(crate) type Route = (NodeId, NodeId);

impl<P: Protocol> Core<P> {
    /// Returns the speed of a node's interface, in bytes per second, if it is limited.
    #[inline]
    pub(super) fn interface_of(&self, node: NodeId) -> Option<u64> {
        self.links
            .network
            .interface
            .filter(|_| !self.is_free(node) || self.limited.get(node.index()) == Some(&true))
    }

    /// Returns the state of each message that has one.
    pub(super) fn all_transits(&self) -> impl Iterator<Item = &Transit> {
        let travelling = self.inboxes.of_nodes.iter().flat_map(|inbox| &inbox.travelling);
        self.transits.iter().chain(travelling.map(|next| &self.inboxes.letters.get(next.0.slot).transit))
    }

    /// Starts the transfer of a message with this size and digest from `from`. Used if the network has shared bandwidth,
    /// the sender is spoofed, or the nodes use TCP.
    #[inline(always)] // a call would copy the message
    pub(super) fn start_transfer<const CALM: bool>(
        &mut self,
        (sender, to): Route,
        from: NodeId,
        msg: P::Msg,
        (size, digest): (u64, Option<u64>),
        mut left: Transfer,
        machine: &mut Machine<P>,
    ) {
        if let Some(rate) = self.interface_of(from) {
            left = machine.interface.send(left, transfer_time(size, rate));
            machine.interface.latest_handler = self.metrics.events;
        }
        let number = self.queue.number();
        if !CALM {
            self.record(RowKind::Send, sender, to, number, || label(&msg));
        }
        let transit = Transit {
            from,
            to,
            stage: Stage::Waits,
            size,
            passing: left,
            left_at: left.last,
            torn: false,
            retransmissions: 0,
            digest,
        };
        let waits = !CALM && left.first > self.now && self.links.network.backbone_between(from, to).is_some();
        let hop = if waits {
            Some((number, transit))
        } else {
            self.send_over_link::<CALM>(number, sender, &msg, transit)
        };
        if let Some((number, transit)) = hop {
            self.schedule_hop(number, sender, msg, transit);
        }
    }

    /// Sends a message that has waited at its sender's interface.
    #[inline(never)]
    fn leave_interface(&mut self, number: u64, sender: NodeId, msg: P::Msg, transit: Transit) {
        if let Some((number, transit)) = self.send_over_link::<false>(number, sender, &msg, transit) {
            self.schedule_later_hop(number, sender, msg, transit);
        }
    }

    /// Sends a message over its link, once it has started to leave the sender's interface. Returns the number and
    /// the record of the hop that the caller must schedule, unless the message is dropped.
    #[inline(always)]
    fn send_over_link<const CALM: bool>(
        &mut self,
        number: u64,
        sender: NodeId,
        msg: &P::Msg,
        transit: Transit,
    ) -> Option<(u64, Transit)> {
        let Transit { from, to, size, .. } = transit;
        let stage = match self.interface_of(to) {
            Some(_) => Stage::Reaches,
            None => Stage::Whole,
        };
        let is_dropped = !CALM && self.is_needless_probe(from, to, msg);
        let fate =
            if is_dropped { Fate::Lost } else { self.links.send_as::<CALM>(transit.passing, from, to, size) };
        let (counter, why): Loss = match fate {
            Fate::Arrives(passing) => return Some((number, Transit { passing, stage, ..transit })),
            _ if CALM => unreachable!("a calm link delivers each message once"),
            Fate::Twice(passing, again) => {
                self.count(from, |metrics| metrics.duplicated += 1);
                let copy = self.queue.number();
                self.record_payload(copy, msg);
                self.record(RowKind::Duplicate, sender, to, copy, || label(msg));
                self.schedule_later_hop(number, sender, msg.clone(), Transit { passing, stage, ..transit });
                return Some((copy, Transit { passing: again, stage, ..transit }));
            }
            Fate::Cut => (|metrics| &mut metrics.cut, "cut"),
            Fate::Lost => (|metrics| &mut metrics.lost, "lost"),
            Fate::Corrupt => (|metrics| &mut metrics.corrupt, "corrupt"),
        };
        if let Some(again) = self.retransmission(msg, transit, (counter, why)) {
            return Some((number, again));
        }
        self.count(from, |metrics| *counter(metrics) += 1);
        self.record(RowKind::Drop, to, sender, number, || why);
        None
    }

    /// Like [`schedule_hop`](Self::schedule_hop), for all callers but that of a new message.
    #[inline(never)]
    pub(super) fn schedule_later_hop(&mut self, number: u64, sender: NodeId, msg: P::Msg, transit: Transit) {
        self.schedule_hop(number, sender, msg, transit);
    }

    /// Puts a message into its receiver's inbox, or schedules its next event: at its first byte for an intermediate
    /// hop, and at its last byte for delivery.
    #[inline(always)] // a call would copy the message
    fn schedule_hop(&mut self, number: u64, sender: NodeId, msg: P::Msg, transit: Transit) {
        if transit.stage == Stage::Reaches {
            return self.post_letter(number, sender, msg, transit);
        }
        let Transfer { first, last } = transit.passing;
        if transit.stage == Stage::Whole
            && transit.left_at <= self.now
            && transit.retransmissions == 0
            && sender == transit.from
            && self.links.network.interface.is_none()
        {
            // A crash of the sender can no longer cut the transfer short, so it needs no transit record.
            let arrive =
                Event::Arrive { from: sender, to: transit.to, msg, lasted: transit.passing.duration() };
            return self.queue.push_numbered(last.max(self.now), number, arrive);
        }
        let at = if transit.stage == Stage::Whole { last } else { first };
        let (to, transit) = (transit.to, self.transits.add(transit));
        self.queue.push_numbered(at.max(self.now), number, Event::Transit { from: sender, to, msg, transit });
    }
}

impl<P: Protocol> World<P> {
    /// Handles a message that has reached its next hop. Returns `true` if it reached its receiver or was lost
    /// because its sender lost power, and `false` if it has further hops to pass or was dropped on the link.
    #[inline(always)] // a call would copy the message
    pub(super) fn in_transit<const CALM: bool>(
        &mut self,
        number: u64,
        (sender, to): Route,
        msg: P::Msg,
        slot: u32,
    ) -> Result<bool, crate::Error> {
        let transit = self.core.transits.take(slot);
        if !(CALM && transit.stage == Stage::Whole && !transit.torn && self.takes_at_once(to)) {
            return self.take_hop(number, sender, msg, transit);
        }
        self.core.count_received(to, self.core.now, transit.size);
        (self.core.lasted, self.core.digest) = (transit.passing.duration(), transit.digest);
        self.step_as::<CALM>(to, Input::Message(sender, msg)).map(|()| true)
    }

    #[inline(never)]
    fn take_hop(
        &mut self,
        number: u64,
        sender: NodeId,
        msg: P::Msg,
        transit: Transit,
    ) -> Result<bool, crate::Error> {
        let Transit { from, to, .. } = transit;
        match transit.stage {
            _ if transit.torn => {
                self.core.count(from, |metrics| metrics.lost += 1);
                self.core.record(RowKind::Drop, to, sender, number, || "cut short");
            }
            Stage::Waits => {
                if transit.retransmissions == 0 || !self.gives_up(number, sender, &msg, &transit) {
                    self.core.leave_interface(number, sender, msg, transit);
                }
                return Ok(false);
            }
            // It was taken from its inbox, or saved before there were inboxes.
            Stage::Reaches => {
                self.core.schedule_later_hop(number, sender, msg, transit);
                return Ok(false);
            }
            Stage::Whole => {
                if let Some(obstacle) = self.obstacle(&transit, &msg) {
                    self.meet_obstacle(obstacle, number, sender, msg, transit);
                } else if self.receive((sender, to), from, &msg, number, transit.size) {
                    self.core.digest = transit.digest;
                    self.serve(to, Input::Message(sender, msg), transit.passing.duration())?;
                }
            }
        }
        Ok(true)
    }
}
