//! Background activity, such as keep-alive probes on idle connections. It never ends, so a run without a
//! deadline stops when nothing else is left.
use crate::world::{Event, World};
use crate::{Input, NodeId, Protocol, Time};

impl<P: Protocol> World<P> {
    /// Returns `true` if the next event is a background timer or a cancelled one, and no other event is in the
    /// foreground either. So the time of a finished run is that of its last step.
    #[inline(always)] // it runs before each event
    pub(super) fn only_background_remains(&mut self) -> bool {
        match self.core.queue.peek() {
            Some(event @ (Event::Timer { .. } | Event::CallTimeout(_))) if !self.is_foreground(event) => {
                !self.has_foreground_event()
            }
            Some(&Event::Transit { transit, .. }) if self.core.waits_for_repair(transit) => {
                !self.has_foreground_event()
            }
            _ => false,
        }
    }

    fn is_background_timer(&self, node: NodeId, timer: &P::Timer) -> bool {
        self.nodes[node.index()].state().is_some_and(|it| it.is_background_timer(timer))
    }

    #[cold]
    fn has_foreground_event(&mut self) -> bool {
        let found = self.core.queue.find_slot(|event| self.is_foreground(event));
        self.core.queue.search_from = found.unwrap_or(0);
        found.is_some() || self.core.inboxes.letters.iter().any(|letter| is_foreground_input(&letter.input))
    }

    fn is_foreground(&self, event: &Event<P>) -> bool {
        match event {
            Event::Timer { node, timer } => {
                let due = self.nodes[node.index()].machine.timers.deadline(timer);
                due.is_some_and(|at| at < Time::MAX) && !self.is_background_timer(*node, timer)
            }
            Event::Transit { transit, .. } if self.core.waits_for_repair(*transit) => false,
            Event::Arrive { msg, .. } | Event::Transit { msg, .. } => !P::is_background_message(msg),
            Event::Served { input, .. } => is_foreground_input(input),
            Event::CallTimeout(id) => {
                self.core.joined().is_some_and(|joined| joined.caller_of(*id).is_some())
            }
            _ => true,
        }
    }
}

fn is_foreground_input<P: Protocol>(input: &Input<P>) -> bool {
    !matches!(input, Input::Message(_, msg) if P::is_background_message(msg))
}
