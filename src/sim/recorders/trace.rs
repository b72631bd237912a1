//! The event trace: a bounded ring buffer with one 40-byte row per event.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use crate::SortedMap;
use crate::collections::headroom;
use crate::recorders::steps::Steps;
use crate::recorders::timeline::{Change, ChangeKind, Timeline};
use crate::{Label, NodeId, Time};

/// The amount of detail that a trace records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TraceLevel {
    /// Records nothing.
    Off,
    /// Records starts, faults and notes, such as leader elections.
    #[default]
    Summary,
    /// Also records every message, timer, client operation and disk write.
    Full,
}

/// The kind of event that a row records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(u8)]
#[serde(rename_all = "snake_case")]
pub enum RowKind {
    /// A node started.
    Start,
    /// A message was sent.
    Send,
    /// A message was delivered.
    Deliver,
    /// A message was dropped. The label gives the reason.
    Drop,
    /// A message was duplicated. `id` identifies the duplicate.
    Duplicate,
    /// A timer fired.
    Timer,
    /// An operation was invoked.
    Call,
    /// An operation got its response.
    Reply,
    /// A node wrote to its disk.
    Write,
    /// A disk sync completed.
    Sync,
    /// A protocol recorded a notable event with `Cx::note`. `id` is the associated number.
    Note,
    /// A node crashed.
    Crash,
    /// A node was paused.
    Pause,
    /// A node was resumed.
    Resume,
    /// Any other fault or repair. The label gives its kind.
    Fault,
    /// A protocol recorded a routine event with `Cx::remark`. `id` is the associated number.
    Remark,
    /// A node was notified that `peer` has crashed.
    Notice,
}

impl RowKind {
    /// The names of all kinds, indexed by discriminant.
    pub const NAMES: [&'static str; 17] = [
        "start",
        "send",
        "deliver",
        "drop",
        "duplicate",
        "timer",
        "call",
        "reply",
        "write",
        "sync",
        "note",
        "crash",
        "pause",
        "resume",
        "fault",
        "remark",
        "notice",
    ];
}

/// One event in a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The world time of the event.
    pub time: Time,
    /// The id of the message, timer or operation. A send and its delivery have the same id. For a note, this
    /// is the associated number.
    pub id: u64,
    /// The id of the input whose handler caused the event, or 0 if it was caused from outside the simulation.
    pub cause: u64,
    /// The node at which the event happened.
    pub node: NodeId,
    /// The other end of a message, or [`NO_NODE`].
    pub peer: NodeId,
    /// The message kind, timer name or note text, as an index into [`Trace::labels`].
    pub label: u32,
    /// The kind of event.
    pub kind: RowKind,
}

const _: () = assert!(size_of::<Row>() <= 40, "a row costs at most 40 bytes");

/// The placeholder for a missing node in a [`Row`].
pub const NO_NODE: NodeId = NodeId(u32::MAX);

/// The recorded events of a run. Once it holds `capacity` rows, each new row evicts the oldest.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trace {
    level: TraceLevel,
    capacity: usize,
    rows: VecDeque<Row>,
    dropped: u64,
    labels: Vec<Label>,
    numbers: SortedMap<Label, u32>,
    /// A cache for `numbers`, indexed by a hash of the label. It saves about a tenth of a run of RPC.
    #[serde(skip)]
    recent: crate::Ghost<[u32; 31]>,
    #[serde(default)]
    timeline: Timeline,
    #[serde(default)]
    pub(crate) steps: Steps,
}

impl Trace {
    pub(crate) fn new(level: TraceLevel, capacity: usize) -> Self {
        Self {
            level,
            capacity,
            rows: VecDeque::new(),
            dropped: 0,
            labels: Vec::new(),
            numbers: SortedMap::new(),
            recent: Default::default(),
            timeline: Timeline::default(),
            steps: Steps::default(),
        }
    }

    /// Returns the amount of detail that is recorded.
    pub fn level(&self) -> TraceLevel {
        self.level
    }

    pub(crate) fn set_level(&mut self, level: TraceLevel, now: Time) {
        if level == TraceLevel::Off {
            self.record_change(Change::new(now, ChangeKind::Suspend));
        }
        if level != TraceLevel::Full {
            self.steps.forget_waiting();
        }
        self.level = level;
    }

    #[inline]
    pub(crate) fn full(&self) -> bool {
        self.level == TraceLevel::Full
    }

    #[inline]
    pub(crate) fn summary(&self) -> bool {
        !matches!(self.level, TraceLevel::Off)
    }

    /// Iterates over the rows, oldest first.
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &Row> {
        self.rows.iter()
    }

    /// Returns the number of rows that have been evicted.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Returns the labels that [`Row::label`] indexes.
    pub fn labels(&self) -> &[Label] {
        &self.labels
    }

    /// Returns the starts, roles and faults of the run.
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Returns the handler calls that produced the rows of a full trace.
    #[doc(hidden)]
    pub fn steps(&self) -> &Steps {
        &self.steps
    }

    /// Returns the number of rows that were recorded, including evicted ones.
    #[inline]
    pub(crate) fn recorded(&self) -> u64 {
        self.dropped + self.rows.len() as u64
    }

    /// Returns the position in `labels` of the last note among them, in the rows from number `first` on.
    pub(crate) fn last_note(&self, first: u64, labels: &[&str]) -> Option<usize> {
        let rows = self.rows.iter().rev().take((self.recorded() - first) as usize);
        let mut notes = rows.filter(|row| row.kind == RowKind::Note);
        notes.find_map(|row| labels.iter().position(|label| *label == self.labels[row.label as usize]))
    }

    /// Adds `change` to the timeline, unless the trace is off.
    pub(crate) fn record_change(&mut self, change: Change) {
        if self.summary() {
            let row = self.recorded();
            self.timeline.push(Change { row, ..change }, self.capacity);
        }
    }

    /// Adds a node's role and term to the timeline, if they have changed.
    pub(crate) fn record_role(&mut self, now: Time, node: NodeId, role: Option<(Arc<str>, i64)>) {
        let (role, term) = match role {
            Some((role, term)) => (self.timeline.number_of(&role), term),
            None => (0, 0),
        };
        self.record_change(Change { node, role, term, ..Change::new(now, ChangeKind::Role) });
    }

    #[inline]
    pub(crate) fn push(&mut self, row: Row) {
        if self.rows.len() >= self.capacity {
            self.rows.pop_front();
            self.dropped += 1;
        }
        self.rows.push_back(row);
    }

    /// Returns the number of rows and changes that can be recorded before a large buffer doubles.
    pub(crate) fn headroom(&mut self) -> usize {
        let rows = headroom::of_ring(&mut self.rows, self.capacity);
        rows.min(headroom::of_ring(&mut self.timeline.changes, self.capacity))
    }

    /// Inserts a row after all rows that are not later.
    pub(crate) fn insert(&mut self, row: Row) {
        self.rows.insert(self.rows.partition_point(|it| it.time <= row.time), row);
        self.timeline.count_row_at(row.time);
        if self.rows.len() > self.capacity {
            self.rows.pop_front();
            self.dropped += 1;
        }
    }

    pub(crate) fn number_of(&mut self, label: &str) -> u32 {
        let ends =
            if let [first, .., last] = *label.as_bytes() { u16::from_le_bytes([first, last]) } else { 0 };
        let slot = (usize::from(ends) + 5 * label.len()) % self.recent.len();
        if self.labels.get(self.recent[slot] as usize).is_some_and(|cached| cached == label) {
            return self.recent[slot];
        }
        if let Some(&number) = self.numbers.get(label) {
            self.recent[slot] = number;
            return number;
        }
        let number = self.labels.len() as u32;
        self.labels.push(Label::Owned(label.to_owned()));
        self.numbers.insert(Label::Owned(label.to_owned()), number);
        number
    }

    /// Removes all rows and the timeline, and resets the count of evicted rows.
    pub fn clear(&mut self) {
        (self.timeline, self.steps) = Default::default();
        self.rows.clear();
        self.dropped = 0;
    }

    /// Returns a copy as after [`clear`](Self::clear), without copying any row.
    pub(crate) fn cleared(&self) -> Self {
        Self {
            labels: self.labels.clone(),
            numbers: self.numbers.clone(),
            ..Self::new(self.level, self.capacity)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ring_drops_the_oldest() {
        let mut trace = Trace::new(TraceLevel::Full, 3);
        for time in 0..5 {
            let label = trace.number_of(if time % 2 == 0 { "even" } else { "odd" });
            trace.push(Row {
                time,
                id: 0,
                cause: 0,
                node: NodeId(0),
                peer: NO_NODE,
                label,
                kind: RowKind::Note,
            });
        }
        assert_eq!(trace.rows().map(|it| it.time).collect::<Vec<_>>(), [2, 3, 4]);
        assert_eq!((trace.dropped(), trace.labels()), (2, &["even".into(), "odd".into()][..]));
    }

    #[test]
    fn every_kind_has_a_name() {
        assert_eq!(RowKind::NAMES[RowKind::Fault as usize], "fault");
        assert_eq!(RowKind::NAMES[RowKind::Notice as usize], "notice");
        assert_eq!(RowKind::NAMES.len(), RowKind::Notice as usize + 1);
    }
}
