//! Upgrades the generators that earlier versions have saved.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::{Generator, RequestTrace, Saved, Schedule, Timetable};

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

/// The settings that a generator kept beside its workload up to 0.8.0. They have their defaults once a file is open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct KvMix {
    cas: f64,
    delete: f64,
    txn: f64,
    max_txn_length: u32,
    appends: bool,
    max_writes_per_key: Option<u32>,
}

/// Moves those settings into the workload. This cannot wait until the world is read, since the workload may be invalid
/// without them.
pub(super) fn merge_kv_mix(saved: &mut Saved) {
    let beside = saved.kv.as_mut().map(|state| std::mem::take(&mut state.mix));
    let Some(kv) = beside.filter(|kv| *kv != KvMix::default()) else { return };
    let workload = &mut saved.workload;
    (workload.mix.cas, workload.mix.delete, workload.mix.txn) = (kv.cas, kv.delete, kv.txn);
    (workload.max_txn_length, workload.appends) = (kv.max_txn_length, kv.appends);
    workload.max_writes_per_key = kv.max_writes_per_key;
}
