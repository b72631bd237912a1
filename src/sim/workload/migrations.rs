//! Upgrades the traces of generators that earlier versions have saved.
use std::sync::Arc;

use super::{Generator, RequestTrace, Schedule, Timetable};

impl Generator {
    /// Lets `migrate` change the trace, if there is one. It must stay valid.
    pub(crate) fn migrate_trace(&mut self, migrate: impl FnOnce(&mut RequestTrace)) {
        let Some(Timetable { mut schedule, .. }) = self.timetable.take() else { return };
        if let Schedule::Trace(trace) | Schedule::Sample { trace, .. } = Arc::make_mut(&mut schedule) {
            migrate(trace);
        }
        self.timetable = Some(Timetable::new(schedule, &self.workload).expect("the trace is still valid"));
    }
}
