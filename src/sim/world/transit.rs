//! Messages that need time to pass: out of their sender's interface, over the backbone, into their receiver's.
//!
//! Every place serves who comes first, and is asked when the first byte is there: so nobody waits for something that is
//! not there yet. Where a place is free, a message goes on at once and costs no event.
use super::{Core, Event, World};
use crate::label::label;
use crate::links::Fate;
use crate::node::Machine;
use crate::passing::{Passing, Stage, Transit, takes};
use crate::protocol::{NodeId, Protocol};
use crate::trace::RowKind;

/// In whose name, and to whom.
pub(super) type Way = (NodeId, NodeId);

impl<P: Protocol> Core<P> {
    /// A message of `size` bytes leaves the node `from`, on a network whose capacity is shared, or in another's name.
    pub(super) fn set_out(
        &mut self,
        (name, to): Way,
        from: NodeId,
        msg: P::Msg,
        size: u64,
        mut left: Passing,
        machine: &mut Machine<P>,
    ) {
        if let Some(rate) = self.links.network.interface {
            left = left.through(&mut machine.interface.sends_until, takes(size, rate));
        }
        let number = self.queue.number();
        self.record(RowKind::Send, name, to, number, || label(&msg));
        let transit =
            Transit { from, to, stage: Stage::Waits, size, passing: left, left_at: left.last, torn: false };
        if left.first > self.now && self.links.network.backbone_between(from, to).is_some() {
            return self.pass_on(number, name, msg, transit);
        }
        self.travel(number, name, msg, transit);
    }

    /// A message has begun to leave its sender's interface, and finds its way through the network.
    fn travel(&mut self, number: u64, name: NodeId, msg: P::Msg, transit: Transit) {
        let Transit { from, to, size, .. } = transit;
        let stage = match self.links.network.interface {
            Some(_) => Stage::Reaches,
            None => Stage::Whole,
        };
        let lost = match self.links.send(transit.passing, from, to, size) {
            Fate::Arrives(passing) => {
                return self.pass_on(number, name, msg, Transit { passing, stage, ..transit });
            }
            Fate::Twice(passing, again) => {
                self.metrics.duplicated += 1;
                let copy = self.queue.number();
                self.record(RowKind::Duplicate, name, to, copy, || label(&msg));
                self.pass_on(number, name, msg.clone(), Transit { passing, stage, ..transit });
                return self.pass_on(copy, name, msg, Transit { passing: again, stage, ..transit });
            }
            Fate::Cut => (&mut self.metrics.cut, "cut"),
            Fate::Lost => (&mut self.metrics.lost, "lost"),
            Fate::Corrupt => (&mut self.metrics.corrupt, "corrupt"),
        };
        *lost.0 += 1;
        let why = lost.1;
        self.record(RowKind::Drop, to, name, number, || why);
    }

    /// A message comes to its next place when its first byte does; to its end when its last byte does.
    fn pass_on(&mut self, number: u64, name: NodeId, msg: P::Msg, transit: Transit) {
        let Passing { first, last } = transit.passing;
        if transit.stage == Stage::Whole
            && transit.left_at <= self.now
            && name == transit.from
            && self.links.network.interface.is_none()
        {
            // Nothing can happen to it any more but what may to every message: nobody will ask where it is.
            let arrive = Event::Arrive { from: name, to: transit.to, msg, lasted: transit.passing.lasts() };
            return self.queue.push_numbered(last.max(self.now), number, arrive);
        }
        let at = if transit.stage == Stage::Whole { last } else { first };
        let (to, transit) = (transit.to, self.transits.add(transit));
        self.queue.push_numbered(at.max(self.now), number, Event::Transit { from: name, to, msg, transit });
    }
}

impl<P: Protocol> World<P> {
    /// A message has come to its next place. True once it has arrived, or never will.
    pub(super) fn in_transit(
        &mut self,
        number: u64,
        (name, to): Way,
        msg: P::Msg,
        transit: u32,
    ) -> Result<bool, crate::Error> {
        let mut it = self.core.transits.take(transit);
        if it.torn {
            self.core.metrics.lost += 1;
            self.core.record(RowKind::Drop, to, name, number, || "cut short");
            return Ok(true);
        }
        match (it.stage, self.core.links.network.interface) {
            (Stage::Waits, _) => {
                self.core.travel(number, name, msg, it);
                return Ok(false);
            }
            (Stage::Reaches, Some(rate)) => {
                let interface = &mut self.nodes[to.index()].machine.interface;
                it.passing = it.passing.through(&mut interface.receives_until, takes(it.size, rate));
                if it.passing.last > self.core.now {
                    it.stage = Stage::Whole;
                    self.core.pass_on(number, name, msg, it);
                    return Ok(false);
                }
            }
            _ => {}
        }
        self.arrive((name, to), it.from, msg, number, it.passing.lasts())?;
        Ok(true)
    }
}
