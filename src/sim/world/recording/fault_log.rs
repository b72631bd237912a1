//! Records the faults of a run at every trace level, because the statistics of a run depend on them.
//!
//! The log is saved with the world, and does not affect the run. It has one entry for each fault that took effect, so
//! it grows with the fault plan, and not with the run.
use crate::Chunked;
use crate::faults::fault::Fault;
use crate::world::World;
use crate::{Protocol, Time};

impl<P: Protocol> World<P> {
    /// Returns the faults and repairs in the order of their injection. One that was aimed at a role has the node that
    /// it hit. Returns `None` if they were not recorded.
    #[doc(hidden)]
    pub fn fault_log(&self) -> Option<&Chunked<(Time, Fault)>> {
        self.core.fault_log.as_ref()
    }

    pub(crate) fn log_fault(&mut self, fault: &Fault) {
        // The offset with which a clock begins is part of its node's setup.
        let is_setup = matches!(fault, Fault::ClockJump { node, .. } if self.nodes[node.index()].machine.incarnation == 0);
        if !is_setup && let Some(log) = &mut self.core.fault_log {
            log.push((self.core.now, fault.clone()));
        }
    }
}
