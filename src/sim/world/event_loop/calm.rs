//! Calm stretches of a run, in which nothing is faulty, limited or watched.
//!
//! The event loop tests that once, and then executes events with the parameter `CALM`, which leaves out the tests for
//! each message. That saves a tenth of the instructions of a pool or of Raft, and leaves the same world behind.
use std::mem;

use crate::world::{Core, Event, World};
use crate::{Clock, Node, NodeId, Protocol};

impl<P: Protocol> World<P> {
    /// Returns `true` if the world is calm. Only a call from outside or [`ends_calm`] ends that. Takes O(n) time.
    pub(crate) fn is_calm(&self) -> bool {
        let core = &self.core;
        let is_calm = |(Node { machine, .. }, id): (&Node<P>, u32)| {
            !(machine.paused || machine.external || machine.remote || machine.starts_on_resume)
                && (machine.omissions.is_empty()
                    && machine.lies.is_empty()
                    && machine.clock == Clock::default())
                && (machine.resumed.1 == 0 || machine.resumed.0 < core.now)
                && (machine.processor.extra == 0 && machine.processor.free_at <= core.now)
                && machine.disk.is_calm(core.disk_of(NodeId(id)))
        };
        !(core.trace.full() || core.collecting || self.watch.is_some())
            && (core.inputs.is_none() && core.activity.is_none() && core.scheduled.is_none())
            && (self.service.is_none() && self.services.is_empty())
            && self.parts().iter().all(|part| part.services.is_empty())
            && core.links.is_calm()
            && self.nodes.iter().zip(0..).all(is_calm)
    }
}

/// Returns `true` if an event may make a calm world faulty.
#[inline(always)]
pub(super) fn ends_calm<P: Protocol>(event: &Event<P>) -> bool {
    matches!(event, Event::Fault(_) | Event::Step(_) | Event::Wander { .. })
}

impl<P: Protocol> Core<P> {
    /// Like [`transmit`](Self::transmit), in a calm world and to another node that exists.
    #[inline(never)]
    pub(super) fn send_calm(&mut self, from: NodeId, to: NodeId, msg: P::Msg) {
        let ends = (self.links.host(from), self.links.host(to));
        // The slots are vacant, so no code that drops an event is needed.
        if ends.0 == ends.1 {
            return mem::forget(self.queue.reserve(self.now).replace(Event::Local { from, to, msg }));
        }
        self.count_sent(from, &msg);
        let at = self.now.saturating_add(self.links.calm_delay(ends.0, ends.1));
        mem::forget(self.queue.reserve(at).replace(Event::Arrive { from, to, msg, lasted: 0 }));
    }
}
