//! Records the faults of a run at every trace level, because the statistics of a run depend on them.
//!
//! The log is saved with the world, and does not affect the run. It has one entry for each fault that took effect, so
//! it grows with the fault plan, and not with the run.
use crate::Chunked;
use crate::faults::fault::Fault;
use crate::recorders::timeline::ChangeKind;
use crate::world::World;
use crate::{Protocol, Time};

impl<P: Protocol> World<P> {
    /// Returns the faults and repairs in the order of their injection. One that was aimed at a role has the node that
    /// it hit. Returns `None` if they are unknown, because an earlier version saved the world without its trace.
    #[doc(hidden)]
    pub fn fault_log(&self) -> Option<&Chunked<(Time, Fault)>> {
        self.core.fault_log.as_ref()
    }

    /// Converts a world that version 0.5.0 or earlier has saved, where only a complete timeline has the faults.
    #[doc(hidden)]
    pub fn restore_fault_log(&mut self) {
        let timeline = self.core.trace.timeline();
        let has_gap = timeline.dropped() > 0
            || timeline.changes().len() == 0
            || timeline
                .changes()
                .any(|change| matches!(change.kind, ChangeKind::Suspend | ChangeKind::Restate));
        if self.core.fault_log.is_none() && !has_gap {
            let faults = timeline.changes().filter_map(|change| Some((change.time, *change.fault.clone()?)));
            self.core.fault_log = Some(faults.collect::<Vec<_>>().into());
        }
    }

    pub(crate) fn log_fault(&mut self, fault: &Fault) {
        // The offset with which a clock begins is part of its node's setup.
        let is_setup = matches!(fault, Fault::ClockJump { node, .. } if self.nodes[node.index()].machine.incarnation == 0);
        if !is_setup && let Some(log) = &mut self.core.fault_log {
            log.push((self.core.now, fault.clone()));
        }
    }
}
