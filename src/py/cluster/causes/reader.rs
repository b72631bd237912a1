//! The native `CauseReader` class, which takes steps from a world's trace, or from records in Python.
use std::ops::Range;
use std::sync::Arc;

use distlab_py_convert::bridge::from_python;
use distlab_py_convert::room::Task;
use distlab_sim::joining::Origin;
use distlab_sim::{MarkKind, NodeId, OpId, Row, RowKind, Steps, Time, Trace, Trigger, Waiter, World};
use numpy::PyReadonlyArray1;
use pyo3::prelude::*;

use super::classes::PyCauses;
use super::inheritance::{Inheritance, Record, Rows, Source, Statement};
use super::lists::{Text, Texts};
use super::{Causes, NO_PART};
use crate::actor::Actor;
use crate::world::PyWorld;

const TASK: &str = "reading the causes of the steps";

const TRIGGERS: [(&str, Trigger); 7] = [
    ("start", Trigger::Start),
    ("deliver", Trigger::Message),
    ("timer", Trigger::Timer),
    ("call", Trigger::Call),
    ("notice", Trigger::Notice),
    ("release", Trigger::Release),
    ("kill", Trigger::Kill),
];

/// Returns the name that a trigger has in Python.
pub fn trigger_name(trigger: Trigger) -> &'static str {
    TRIGGERS.iter().find(|(_, known)| *known == trigger).map_or("release", |(name, _)| *name)
}

/// The name of a node, the index of the node at which it is shown, and the name of its part.
pub type NodeFields = (String, u32, String);

/// The names, lanes and parts of all nodes.
#[derive(Default)]
pub struct Nodes {
    pub names: Texts,
    pub parts: Texts,
    places: Vec<(NodeId, Text)>,
}

impl Nodes {
    pub fn lane_of(&self, node: NodeId) -> NodeId {
        self.places.get(node.0 as usize).map_or(node, |(lane, _)| *lane)
    }

    pub fn part_of(&self, node: NodeId) -> Text {
        self.places.get(node.0 as usize).map_or(NO_PART, |(_, part)| *part)
    }
}

/// A `Record` of `cluster/steps.py`.
#[derive(FromPyObject)]
struct PyRecord {
    number: u64,
    time: Time,
    node: u32,
    trigger: String,
    input: Option<u64>,
    own_message: Option<String>,
    rows: [u64; 2],
    events: [u64; 2],
    waits: Vec<PyWait>,
    timer_text: String,
    marks: Option<Vec<PyMark>>,
}

#[derive(FromPyObject)]
struct PyWait {
    kind: String,
    target: u64,
}

#[derive(FromPyObject)]
struct PyMark {
    #[pyo3(item(0))]
    kind: String,
    #[pyo3(item(1))]
    place: [u64; 3],
    #[pyo3(item(2))]
    names: Vec<u64>,
    #[pyo3(item(3))]
    reason: String,
}

/// Some rows of the columns of a `Trace` in Python.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct Columns<'py> {
    time: PyReadonlyArray1<'py, f64>,
    kind: PyReadonlyArray1<'py, u8>,
    node: PyReadonlyArray1<'py, u32>,
    peer: PyReadonlyArray1<'py, u32>,
    label: PyReadonlyArray1<'py, u32>,
    id: PyReadonlyArray1<'py, u64>,
    cause: PyReadonlyArray1<'py, u64>,
    kinds: Bound<'py, PyAny>,
    labels: Vec<String>,
}

impl Columns<'_> {
    fn rows(&self, first: u64) -> PyResult<Rows<'_>> {
        let kinds: Vec<RowKind> = from_python(&self.kinds, None, "kinds")?;
        let (times, codes, labels) = (self.time.as_slice()?, self.kind.as_slice()?, self.label.as_slice()?);
        let (nodes, peers) = (self.node.as_slice()?, self.peer.as_slice()?);
        let (ids, causes) = (self.id.as_slice()?, self.cause.as_slice()?);
        let row = move |index: usize| {
            Some(Row {
                time: (*times.get(index)? * 1e9).round_ties_even() as Time,
                id: *ids.get(index)?,
                cause: *causes.get(index)?,
                node: NodeId(*nodes.get(index)?),
                peer: NodeId(*peers.get(index)?),
                label: *labels.get(index)?,
                kind: *kinds.get(usize::from(*codes.get(index)?))?,
            })
        };
        Ok(Box::new((first..).zip((0..).map_while(row))))
    }
}

/// Reads the causes of the steps of one run.
#[pyclass(frozen, module = "distlab._core")]
pub struct CauseReader {
    /// `None` for the records of a counterexample.
    world: Option<Py<PyWorld>>,
    nodes: Arc<Nodes>,
}

impl CauseReader {
    pub fn of(world: Option<Py<PyWorld>>, fields: Vec<NodeFields>) -> PyResult<Self> {
        let mut nodes = Nodes::default();
        nodes.parts.add("")?;
        for (name, lane, part) in fields {
            nodes.names.add(&name)?;
            nodes.places.push((NodeId(lane), nodes.parts.add(&part)?));
        }
        Ok(Self { world, nodes: Arc::new(nodes) })
    }

    /// Calls `read` with the locked world, if there is one.
    fn with_world<T>(&self, read: impl FnOnce(Option<&World<Actor>>) -> PyResult<T>) -> PyResult<T> {
        let inner = self.world.as_ref().map(|world| world.get().inner()).transpose()?;
        read(inner.as_ref().map(|inner| &inner.world))
    }

    /// Returns the number in the whole system of a part's operation, if an outside client has sent it.
    pub(super) fn outside_number(&self, part: &str, number: u64) -> PyResult<Option<u64>> {
        self.with_world(|world| Ok(outside_number(world, part, number)))
    }
}

#[pymethods]
impl CauseReader {
    #[new]
    fn new(nodes: Vec<NodeFields>) -> PyResult<Self> {
        Self::of(None, nodes)
    }

    fn oldest_row(&self) -> PyResult<Option<(u64, Time)>> {
        let oldest = |trace: &Trace| Some((trace.dropped(), trace.rows().next()?.time));
        self.with_world(|world| Ok(world.and_then(|world| oldest(world.trace()))))
    }

    fn count_rows(&self, begin_ns: Time, end_ns: Time) -> PyResult<usize> {
        self.with_world(|world| {
            Ok(world.map_or(0, |world| rows_during(world.trace(), begin_ns, end_ns).len()))
        })
    }

    fn of_period(
        slf: &Bound<'_, Self>,
        begin_ns: Time,
        end_ns: Time,
        earlier_rows: usize,
    ) -> PyResult<Option<PyCauses>> {
        let (_task, nodes) = (Task::begin(TASK, 0)?, &slf.get().nodes);
        let causes = slf.get().with_world(|world| match world {
            Some(world) => read_period(slf.py(), world, nodes, (begin_ns, end_ns), earlier_rows),
            None => Ok(None),
        })?;
        Ok(causes.map(|causes| PyCauses::new(causes, nodes.clone(), slf.clone().unbind())))
    }

    fn of_records(
        slf: &Bound<'_, Self>,
        records: Vec<Bound<'_, PyAny>>,
        first_row: u64,
        columns: Columns<'_>,
    ) -> PyResult<PyCauses> {
        let (_task, nodes) = (Task::begin(TASK, 0)?, &slf.get().nodes);
        let causes = slf.get().with_world(|world| {
            let label = |index: u32| columns.labels.get(index as usize).map_or("", String::as_str);
            let outside_number = |part: &str, number| outside_number(world, part, number);
            let rows = columns.rows(first_row)?.peekable();
            let source = Source { nodes, rows, label: &label, outside_number: &outside_number };
            let mut inheritance = Inheritance::new(slf.py(), source)?;
            for record in &records {
                add_record(&mut inheritance, record.extract()?)?;
            }
            inheritance.finish(0)
        })?;
        Ok(PyCauses::new(causes, nodes.clone(), slf.clone().unbind()))
    }
}

fn outside_number(world: Option<&World<Actor>>, part: &str, number: u64) -> Option<u64> {
    let part = world?.parts().iter().find(|known| known.name == part)?;
    match part.origins.get(usize::try_from(number).ok()?)? {
        Origin::Outside(op) => Some(op.0),
        _ => None,
    }
}

/// Returns the number of the kept rows at the start of a trace whose times satisfy `is_early`.
fn count_early_rows(trace: &Trace, is_early: impl Fn(Time) -> bool) -> usize {
    let (mut low, mut high) = (0, trace.rows().len());
    while low < high {
        let middle = usize::midpoint(low, high);
        if trace.rows().nth(middle).is_some_and(|row| is_early(row.time)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    low
}

/// Returns the indices of the kept rows at and between two times.
fn rows_during(trace: &Trace, begin: Time, end: Time) -> Range<usize> {
    count_early_rows(trace, |time| time < begin)..count_early_rows(trace, |time| time <= end)
}

/// Reads the steps of a period, and those of some earlier rows. Returns `None` if the period lacks steps or marks.
fn read_period(
    py: Python<'_>,
    world: &World<Actor>,
    nodes: &Nodes,
    (begin, end): (Time, Time),
    earlier_rows: usize,
) -> PyResult<Option<Causes>> {
    let (trace, steps) = (world.trace(), world.trace().steps());
    let Range { start: first, end: last } = rows_during(trace, begin, end);
    let skipped = first.saturating_sub(earlier_rows);
    let (first_row, end_row) = (trace.dropped() + skipped as u64, trace.dropped() + last as u64);
    let mut recorded = steps.between(first_row, end_row).take_while(|_| world.has_steps()).peekable();
    let mut period = trace.rows().take(last).skip(first);
    if recorded.peek().is_none() && period.any(|row| row.kind == RowKind::Reply) {
        return Ok(None);
    }

    let label = |index: u32| trace.labels().get(index as usize).map_or("", |label| &**label);
    let outside_number = |part: &str, number| outside_number(Some(world), part, number);
    let rows: Rows<'_> = Box::new((first_row..).zip(trace.rows().skip(skipped).copied()));
    let source = Source { nodes, rows: rows.peekable(), label: &label, outside_number: &outside_number };
    let mut inheritance = Inheritance::new(py, source)?;
    let mut later_marks =
        steps.marks.starting_at(recorded.peek().map_or(u64::MAX, |(number, _)| *number)).peekable();
    let (mut marks, mut waits) = (Vec::new(), Vec::new());
    for (number, step) in recorded {
        let is_covered = steps.marks.covers(number);
        if !is_covered && step.time >= begin {
            return Ok(None);
        }
        marks.clear();
        while let Some(mark) = later_marks.next_if(|mark| mark.step <= number) {
            let kind = match mark.kind {
                MarkKind::Serves(reason) => MarkKind::Serves(inheritance.text(steps.marks.reason(reason))?),
                other => other,
            };
            marks.push(Statement { kind, place: mark.place, names: mark.names });
        }
        waits.clear();
        waits.extend(steps.waits.of(number).map(|wait| wait.waiter));
        let text = if step.trigger == Trigger::Timer {
            steps.timer_text(number)
        } else {
            step.own_message.map(label)
        };
        inheritance.add(&Record {
            number,
            time: step.time,
            node: step.node,
            trigger: step.trigger,
            input: (step.input != Steps::UNKNOWN).then_some(step.input),
            text: text.unwrap_or(""),
            rows: numbers([step.first_row, step.rows.into()]),
            events: numbers([step.first_event, step.events.into()]),
            waits: &waits,
            marks: is_covered.then_some(&marks[..]),
        })?;
    }
    inheritance.finish(end_row).map(Some)
}

fn numbers([first, count]: [u64; 2]) -> Range<u64> {
    first..first.saturating_add(count)
}

fn add_record(inheritance: &mut Inheritance<'_>, record: PyRecord) -> PyResult<()> {
    let (is_covered, mut marks) = (record.marks.is_some(), Vec::new());
    for PyMark { kind, place, names, reason } in record.marks.unwrap_or_default() {
        let kind = match kind.as_str() {
            "serves" => MarkKind::Serves(inheritance.text(&reason)?),
            "returns" => MarkKind::Returns,
            "parks" => MarkKind::Parks,
            "held" => MarkKind::Held,
            _ => MarkKind::Ends,
        };
        marks.push(Statement { kind, place, names });
    }
    let waiter = |wait: &PyWait| match wait.kind.as_str() {
        "write" => Waiter::Write,
        "reply" => Waiter::Reply(OpId(wait.target)),
        _ => Waiter::Send(NodeId(wait.target as u32), 0),
    };
    let trigger = TRIGGERS.iter().find(|(name, _)| *name == record.trigger);
    inheritance.add(&Record {
        number: record.number,
        time: record.time,
        node: NodeId(record.node),
        trigger: trigger.map_or(Trigger::Release, |(_, trigger)| *trigger),
        input: record.input,
        text: record.own_message.as_ref().unwrap_or(&record.timer_text),
        rows: numbers(record.rows),
        events: numbers(record.events),
        waits: &record.waits.iter().map(waiter).collect::<Vec<_>>(),
        marks: is_covered.then_some(&marks[..]),
    })
}
