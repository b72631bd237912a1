//! Collects a node's counts and trace rows for the owner.
use std::sync::Arc;

use distlab_sim::{Label, LoadReport, Metrics, NodeId, Row, RowKind, Time};

use crate::cluster::control::{Activity, Boot};
use crate::pacing::WallClock;

/// The longest time for which counts are collected, in nanoseconds. Rows are reported at once.
const REPORT_INTERVAL: Time = 10_000_000;

pub(super) struct Recorder {
    pub clock: Arc<WallClock>,
    pub is_full: bool,
    /// The id of the input that is being handled.
    pub cause: u64,
    activity: Activity,
    /// The time of the next report, if there is something to report.
    due: Option<Time>,
    last_id: u64,
    /// The highest known lower bound of the owner's time minus this node's.
    offset: i64,
}

impl Recorder {
    pub fn new(boot: &Boot, clock: Arc<WallClock>) -> Self {
        let activity = Activity::default();
        Self {
            clock,
            is_full: false,
            cause: 0,
            activity,
            due: None,
            last_id: boot.first_id,
            offset: i64::MIN,
        }
    }

    /// Returns an id that is unique in the cluster.
    pub fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Returns an estimate of the owner's time. As with Lamport clocks, it is later than all observed times.
    pub fn owner_time(&self) -> Time {
        self.clock.now().saturating_add_signed(self.offset)
    }

    /// Notes that the owner's time has passed `time`.
    pub fn observe(&mut self, time: Time) {
        self.offset = self.offset.max(time.cast_signed() + 1 - self.clock.now().cast_signed());
    }

    pub fn counts(&mut self) -> &mut Metrics {
        self.due.get_or_insert_with(|| self.clock.now() + REPORT_INTERVAL);
        &mut self.activity.counts
    }

    pub fn count_note(&mut self, label: Label) {
        *self.counts().notes.entry(label).or_default() += 1;
    }

    pub fn load(&mut self, report: LoadReport) {
        self.counts();
        match self.activity.load.last_mut() {
            Some((last, count)) if *last == report => *count += 1,
            _ => self.activity.load.push((report, 1)),
        }
        if matches!(report, LoadReport::Queue { .. }) {
            self.due = Some(0); // the owner integrates it over time
        }
    }

    /// Records a row if the trace is full. `label` is evaluated only in that case.
    pub fn trace(
        &mut self,
        kind: RowKind,
        node: NodeId,
        peer: NodeId,
        id: u64,
        label: &dyn Fn() -> &'static str,
    ) {
        if self.is_full {
            self.row(kind, node, peer, id, label().into());
        }
    }

    pub fn row(&mut self, kind: RowKind, node: NodeId, peer: NodeId, id: u64, label: Label) {
        let row = Row { time: self.owner_time(), id, cause: self.cause, node, peer, label: 0, kind };
        self.activity.rows.push((row, label));
        self.due = Some(0);
    }

    pub fn due(&self) -> Option<Time> {
        self.due
    }

    /// Returns the activity since the last call, if there was any.
    pub fn take(&mut self) -> Option<Activity> {
        self.due.take().map(|_| std::mem::take(&mut self.activity))
    }
}
