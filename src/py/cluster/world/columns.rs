//! Converts traces, histories, node load and trial results to numpy columns.

use distlab_check::consistency::history::number;
use distlab_py_convert::bridge::{Names, to_python};
use distlab_py_convert::plain::Plain;
use distlab_py_convert::room::{self, Task};
use distlab_py_convert::value::object;
use distlab_sim::{
    Change, History, NO_LOAD, NO_NODE, NodeId, NodeLoad, OpRef, Operation, Outcome, Protocol, Row, RowKind,
    SortedMap, Time, TimeEstimate, Trace, Trial, Usage, Value,
};
use numpy::{Element, PyArray1, PyArrayMethods, PyReadwriteArray1};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList};
use rustc_hash::FxHashSet;

use super::engine::Inner;
use super::loads::Operations;
use super::window::{self, Selection, Window};
use crate::actor::{Actor, Call};
use crate::node::split_call;
use crate::shown;

/// The bytes for each operation in the columns of [`outcomes`], and at the peak of [`history`].
const OUTCOME_BYTES: usize = 32;
const HISTORY_BYTES: usize = 300;

/// Returns the index of a node, or -1 for no node.
fn index(node: NodeId) -> i32 {
    if node == NO_NODE { -1 } else { node.0 as i32 }
}

/// Returns the trace as columns, skipping the first `start` rows that it still holds. A negative `start`
/// counts from the end.
pub fn trace<'py>(
    py: Python<'py>,
    names: &Names,
    trace: &Trace,
    start: isize,
) -> PyResult<Bound<'py, PyDict>> {
    let start = usize::try_from(start).unwrap_or_else(|_| trace.rows().len().saturating_add_signed(start));
    trace_rows(py, names, trace, trace.rows().skip(start))
}

/// Returns the [selected](window::select) rows of a trace as columns, with the messages that were `sent` by label.
pub fn trace_window<'py>(py: Python<'py>, inner: &Inner, window: Window) -> PyResult<Bound<'py, PyDict>> {
    let trace = inner.world.trace();
    let Selection { rows, sent } = window::select(trace, window)?;
    let columns = trace_rows(py, &inner.env.names, trace, rows.into_iter())?;
    columns.set_item("sent", sent)?;
    Ok(columns)
}

fn trace_rows<'py, 'a>(
    py: Python<'py>,
    names: &Names,
    trace: &Trace,
    rows: impl ExactSizeIterator<Item = &'a Row>,
) -> PyResult<Bound<'py, PyDict>> {
    let (columns, count) = (PyDict::new(py), rows.len());
    room::require(size_of::<Row>() * count, "reading the trace")?;
    // One pass fills all columns, since a long trace is far larger than the processor's caches.
    let (mut time, mut kind) =
        (new_column(&columns, "time_ns", count)?, new_column(&columns, "kind", count)?);
    let (mut node, mut peer) = (new_column(&columns, "node", count)?, new_column(&columns, "peer", count)?);
    let mut label = new_column(&columns, "label", count)?;
    let (mut id, mut cause) = (new_column(&columns, "id", count)?, new_column(&columns, "cause", count)?);
    let (time, kind, label) = (time.as_slice_mut()?, kind.as_slice_mut()?, label.as_slice_mut()?);
    let (node, peer) = (node.as_slice_mut()?, peer.as_slice_mut()?);
    let (id, cause) = (id.as_slice_mut()?, cause.as_slice_mut()?);
    for (at, row) in rows.enumerate() {
        (time[at], kind[at], label[at]) = (row.time as i64, row.kind as u8, row.label);
        (node[at], peer[at], id[at], cause[at]) = (index(row.node), index(row.peer), row.id, row.cause);
    }
    columns.set_item("kinds", RowKind::NAMES.to_vec())?;
    columns.set_item("labels", trace.labels().iter().map(|it| &**it).collect::<Vec<_>>())?;
    columns.set_item("nodes", PyList::new(py, names.all())?)?;
    columns.set_item("dropped", trace.dropped())?;
    columns.set_item("level", to_python(py, None, &trace.level())?)?;
    Ok(columns)
}

/// Adds a column of zeros, and returns it for writing. numpy gives large arrays huge pages, without which page faults
/// take half the time of reading a long trace.
fn new_column<'py, T: Element>(
    columns: &Bound<'py, PyDict>,
    name: &str,
    count: usize,
) -> PyResult<PyReadwriteArray1<'py, T>> {
    let column = PyArray1::<T>::zeros(columns.py(), count, false);
    columns.set_item(name, &column)?;
    Ok(column.readwrite())
}

/// Returns the trace's timeline as columns. `faults` has an entry for each change that is a fault.
pub fn timeline<'py>(py: Python<'py>, names: &Names, trace: &Trace) -> PyResult<Bound<'py, PyDict>> {
    let timeline = trace.timeline();
    let _task = Task::begin("reading the timeline", size_of::<Change>() * timeline.changes().len())?;
    let columns = PyDict::new(py);
    let column =
        |of: fn(&Change) -> i64| PyArray1::from_vec(py, timeline.changes().map(of).collect::<Vec<i64>>());
    columns.set_item("time_ns", column(|it| it.time as i64))?;
    columns.set_item("row", column(|it| it.row as i64))?;
    columns.set_item("kind", column(|it| it.kind as i64))?;
    columns.set_item("node", column(|it| i64::from(index(it.node))))?;
    columns.set_item("role", column(|it| i64::from(it.role)))?;
    columns.set_item("term", column(|it| it.term))?;
    let faults = PyList::empty(py);
    for fault in timeline.changes().filter_map(|it| it.fault.as_deref()) {
        faults.append(to_python(py, Some(names), fault)?)?;
    }
    columns.set_item("faults", faults)?;
    columns.set_item("roles", timeline.roles())?;
    columns.set_item("dropped", timeline.dropped())?;
    Ok(columns)
}

/// The time in nanoseconds and the data of each fault.
pub type FaultLog<'py> = Vec<(u64, Bound<'py, PyAny>)>;

/// Returns the faults so far, if they are known.
pub fn fault_log<'py>(py: Python<'py>, inner: &Inner) -> PyResult<Option<FaultLog<'py>>> {
    let Some(log) = inner.world.fault_log() else { return Ok(None) };
    let _task = Task::begin("reading the faults", 0)?;
    log.iter().map(|(time, fault)| Ok(Some((*time, to_python(py, Some(&inner.env.names), fault)?)))).collect()
}

/// Returns columns with the hardware reading, the estimated time and the error bound (-1 for none) of each
/// node's clock, and whether the node is up.
pub fn clocks<'py>(py: Python<'py>, inner: &Inner) -> PyResult<Bound<'py, PyDict>> {
    let now = inner.world.now();
    let nodes = inner.world.nodes();
    let hardware: Vec<i64> = nodes.iter().map(|it| it.clock().reading(now)).collect();
    let estimates: Vec<TimeEstimate> = (nodes.iter().zip(&hardware))
        .map(|(it, reading)| {
            it.state().map_or(TimeEstimate { time: *reading, within: None }, |node| node.time(*reading))
        })
        .collect();
    let within = |it: &TimeEstimate| it.within.map_or(-1, |within| i64::try_from(within).unwrap_or(i64::MAX));
    let columns = PyDict::new(py);
    columns.set_item("hardware_ns", PyArray1::from_vec(py, hardware))?;
    columns.set_item("time_ns", PyArray1::from_vec(py, estimates.iter().map(|it| it.time).collect()))?;
    columns.set_item("within_ns", PyArray1::from_vec(py, estimates.iter().map(within).collect()))?;
    columns.set_item("up", PyArray1::from_vec(py, nodes.iter().map(|it| it.is_up()).collect()))?;
    Ok(columns)
}

/// Returns the load of all nodes as columns, with a row for each node and bin.
pub fn node_load<'py>(py: Python<'py>, load: &NodeLoad) -> PyResult<Bound<'py, PyDict>> {
    room::require(size_of::<Usage>() * load.usage.len(), "reading the load of nodes")?;
    let columns = PyDict::new(py);
    let count = |name: &str, of: fn(&Usage) -> u64| {
        let column = load.usage.iter().map(|it| i64::try_from(of(it)).unwrap_or(i64::MAX));
        columns.set_item(name, PyArray1::from_vec(py, column.collect()))
    };
    count("requests", |it| it.requests)?;
    count("received", |it| it.received)?;
    count("sent", |it| it.sent)?;
    count("bytes_received", |it| it.bytes_received)?;
    count("bytes_sent", |it| it.bytes_sent)?;
    columns
        .set_item("queued_ns", PyArray1::from_vec(py, load.usage.iter().map(|it| it.queued_ns).collect()))?;
    columns.set_item("busy_ns", PyArray1::from_vec(py, load.usage.iter().map(|it| it.busy_ns).collect()))?;
    columns.set_item("width_ns", load.width)?;
    columns.set_item("bins", load.bins)?;
    columns.set_item("since_ns", load.since)?;
    columns.set_item("has_service", load.has_service)?;
    columns.set_item("has_sizes", load.has_sizes)?;
    let recent = PyDict::new(py);
    for (node, points) in load.recent_busy.iter().enumerate().filter(|(_, points)| !points.is_empty()) {
        let flat = points.iter().flat_map(|(time, busy)| [*time as f64, *busy]);
        recent.set_item(node, PyArray1::from_vec(py, flat.collect()))?;
    }
    columns.set_item("recent_busy", recent)?;
    Ok(columns)
}

/// Assigns consecutive numbers to distinct values, in order of first occurrence.
struct Interner<K> {
    of: SortedMap<K, u32>,
}

impl<K: Ord + Clone> Interner<K> {
    fn number(&mut self, value: &K) -> u32 {
        let next = self.of.len() as u32;
        match self.of.get(value) {
            Some(known) => *known,
            None => *self.of.entry(value.clone()).or_insert(next),
        }
    }

    fn into_values(self) -> Vec<K> {
        let mut values: Vec<_> = self.of.into_iter().map(|(value, number)| (number, value)).collect();
        values.sort_unstable_by_key(|(number, _)| *number);
        values.into_iter().map(|(_, value)| value).collect()
    }
}

/// Returns the node, workload, times and outcome of each operation. A missing workload or response time is -1, and
/// the outcome is 0 (ok), 1 (fail) or 2 (unknown). It is cheap, because it does not convert requests.
pub fn outcomes<'py>(py: Python<'py>, ops: &Operations<'_>) -> PyResult<Bound<'py, PyDict>> {
    room::require(OUTCOME_BYTES * ops.max_count(), "reading the outcomes")?;
    outcomes_of(py, ops.iter(), ops.max_count())
}

/// Like [`outcomes`], for a [selection](History::select) of operations. It adds their `number`, and in a part their origins.
pub fn selected_outcomes<'py>(
    py: Python<'py>,
    inner: &Inner,
    part: Option<usize>,
    (start, end): (Time, Option<Time>),
    nodes: Option<Vec<u32>>,
) -> PyResult<Bound<'py, PyDict>> {
    let (history, nodes) =
        (inner.scope(part)?.1, nodes.map(|ids| Vec::from_iter(ids.into_iter().map(NodeId))));
    let (window, mut numbers) = (start..end.unwrap_or(Time::MAX), Vec::new());
    for number in history.selected(&window, nodes.as_deref()) {
        if numbers.len() == numbers.capacity() {
            room::require(2 * size_of_val(&numbers[..]), "reading the outcomes")?;
        }
        numbers.push(number);
    }
    room::require(2 * OUTCOME_BYTES * numbers.len(), "reading the outcomes")?;
    let columns = outcomes_of(py, numbers.iter().map(|number| history.at(*number)), numbers.len())?;
    if let Some(part) = part {
        let origins = &inner.world.parts()[part].origins;
        super::parts::add_origins(&columns, &mut numbers.iter().filter_map(|number| origins.get(*number)))?;
    }
    columns.set_item("number", PyArray1::from_vec(py, numbers.into_iter().map(|it| it as i64).collect()))?;
    Ok(columns)
}

fn outcomes_of<'py, 'a>(
    py: Python<'py>,
    ops: impl Iterator<Item = OpRef<'a, Actor>>,
    count: usize,
) -> PyResult<Bound<'py, PyDict>> {
    let (mut node, mut outcome) = (Vec::with_capacity(count), Vec::with_capacity(count));
    let [mut load, mut called, mut replied] = [(); 3].map(|()| Vec::with_capacity(count));
    // Fill all columns in one pass, because operations are large and numerous.
    ops.for_each(|it| {
        node.push(index(it.node));
        load.push(if it.load == NO_LOAD { -1 } else { i64::from(it.load) });
        called.push(it.called_at as i64);
        replied.push(it.answer.as_ref().map_or(-1, |(at, _)| *at as i64));
        outcome.push(match it.outcome() {
            Outcome::Ok => 0_u8,
            Outcome::Fail => 1,
            Outcome::Info => 2,
        });
    });
    let columns = PyDict::new(py);
    columns.set_item("node", PyArray1::from_vec(py, node))?;
    for (name, column) in [("load", load), ("called_ns", called), ("replied_ns", replied)] {
        columns.set_item(name, PyArray1::from_vec(py, column))?;
    }
    columns.set_item("outcome", PyArray1::from_vec(py, outcome))?;
    Ok(columns)
}

/// Returns the times in seconds, the outcomes and the kinds of one workload's operations. It needs a fraction of the
/// time and memory of [`history`].
pub fn load_columns<'py>(py: Python<'py>, ops: &Operations<'_>) -> PyResult<Bound<'py, PyDict>> {
    room::require(2 * OUTCOME_BYTES * ops.max_count(), "reading the latencies")?;
    let [mut invoked, mut completed, mut latency] = [(); 3].map(|()| Vec::new());
    let (mut status, mut kind, mut kinds) = (Vec::new(), Vec::new(), Interner { of: SortedMap::new() });
    ops.iter().for_each(|op| {
        let since = |start: u64| {
            op.answer.as_ref().map_or(f64::NAN, |(at, _)| (*at as i64 - start as i64) as f64 / 1e9)
        };
        invoked.push(op.called_at as f64 / 1e9);
        completed.push(since(0));
        latency.push(since(op.called_at));
        status.push(op.outcome() as u8);
        kind.push(kinds.number(&op.describe().kind));
    });
    let columns = PyDict::new(py);
    for (name, column) in [("invoked", invoked), ("completed", completed), ("latency", latency)] {
        columns.set_item(name, PyArray1::from_vec(py, column))?;
    }
    columns.set_item("status", PyArray1::from_vec(py, status))?;
    columns.set_item("kind", PyArray1::from_vec(py, kind))?;
    columns.set_item("kinds", kinds.into_values())?;
    Ok(columns)
}

/// Returns the indices of a workload's operations, and of enough others to tell which keys those use in which way.
fn rows_of_load(history: &History<Actor>, start: usize, load: u32) -> Vec<usize> {
    let mut seen = FxHashSet::default();
    let mut is_new_access = |op: &OpRef<'_, Actor>| {
        let Operation { kind, key, reads, .. } = op.describe();
        kind == "txn" || seen.insert((kind, key, reads))
    };
    let ops = (start..).zip(history.iter_from(start));
    ops.filter(|(_, op)| op.load == load || is_new_access(op)).map(|(index, _)| index).collect()
}

/// Returns all columns of the history from index `start` on. With a `load`, it has only the [`rows_of_load`].
pub fn history<'py>(
    py: Python<'py>,
    names: &Names,
    history: &History<Actor>,
    start: usize,
    load: Option<u32>,
) -> PyResult<Bound<'py, PyDict>> {
    let _task = Task::begin("reading the history", HISTORY_BYTES.saturating_mul(history.len()))?;
    let rows =
        load.map_or_else(|| (start..history.len()).collect(), |load| rows_of_load(history, start, load));
    let ops = || rows.iter().map(|&row| history.at(row));
    let (mut processes, mut kinds) = (Interner { of: SortedMap::new() }, Interner { of: SortedMap::new() });
    let positions = history.positions();
    let process: Vec<_> = {
        let all: Vec<_> = history.processes(&positions).iter().map(|lane| processes.number(lane)).collect();
        rows.iter().map(|&row| i64::from(all[row])).collect()
    };
    let (mut kind, mut reads, mut stamps) = (Vec::new(), Vec::new(), Vec::new());
    let (mut key, mut argument, mut result) = (Vec::new(), Vec::new(), Vec::new());
    for op in ops() {
        let described = op.describe();
        kind.push(kinds.number(&described.kind));
        reads.push(described.reads);
        stamps.push(described.stamp.unwrap_or(i64::MIN));
        let [its_key, its_argument, its_result] = values(py, names, &op, &described)?;
        key.push(its_key);
        argument.push(its_argument);
        result.push(its_result);
    }
    let columns = outcomes_of(py, ops(), rows.len())?;
    columns.set_item("process", PyArray1::from_vec(py, process))?;
    for (name, number) in [("called_event", 0), ("replied_event", 1)] {
        let events = ops().map(|it| [it.events.0, it.events.1][number]).collect();
        columns.set_item(name, PyArray1::from_vec(py, events))?;
    }
    let positions = || rows.iter().map(|&row| positions[row]);
    let called = positions().map(|it| i64::from(it.called)).collect();
    columns.set_item("called_index", PyArray1::from_vec(py, called))?;
    let replied = positions().map(|it| it.answered.map_or(-1, i64::from)).collect();
    columns.set_item("replied_index", PyArray1::from_vec(py, replied))?;
    columns.set_item("reads", PyArray1::from_vec(py, reads))?;
    columns.set_item("stamp", PyArray1::from_vec(py, stamps))?;
    columns.set_item("kind", PyArray1::from_vec(py, kind))?;
    columns.set_item("kinds", kinds.into_values())?;
    columns.set_item("key", PyList::new(py, key)?)?;
    columns.set_item("argument", PyList::new(py, argument)?)?;
    columns.set_item("result", PyList::new(py, result)?)?;
    columns.set_item("nodes", PyList::new(py, names.all())?)?;
    Ok(columns)
}

/// Returns the key, argument and result of an operation.
pub fn values<'py>(
    py: Python<'py>,
    names: &Names,
    op: &OpRef<'_, Actor>,
    described: &Operation,
) -> PyResult<[Bound<'py, PyAny>; 3]> {
    let object = if matches!(op.call, Call::External(_)) { program_object } else { object };
    let key = object(py, &described.key)?;
    let Call::Python(call) = op.call else {
        return Ok([key, object(py, &described.argument)?, object(py, &described.result)?]);
    };
    // The requests and responses of Python nodes may hold values that `Value` cannot represent.
    let result = op.reply().map(|it| shown::reply(py, names, it)).transpose()?;
    Ok([key, argument_of(py, call)?, result.into_pyobject(py)?])
}

/// Converts a value from a program's JSON. Its strings are never decoded as objects, and a number that is no `i64`
/// has the marker of the consistency checkers.
fn program_object<'py>(py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
    match value {
        Value::List(items) => {
            let items: PyResult<Vec<_>> = items.iter().map(|it| program_object(py, it)).collect();
            Ok(PyList::new(py, items?)?.into_any())
        }
        Value::Text(text) => match number::digits(value).map(|it| (it.parse::<u64>(), it.parse::<f64>())) {
            Some((Ok(integer), _)) => integer.into_bound_py_any(py),
            Some((_, Ok(float))) => float.into_bound_py_any(py),
            _ => str::to_owned(text).into_bound_py_any(py),
        },
        _ => object(py, value),
    }
}

/// Returns the argument of a call `(kind, key, *arguments)`: `None`, the only one, or a list of several. A
/// call of any other form is returned whole.
fn argument_of<'py>(py: Python<'py>, call: &Plain) -> PyResult<Bound<'py, PyAny>> {
    match split_call(call) {
        None => call.decode(py),
        Some((_, arguments)) => match &arguments[..] {
            [] => Ok(py.None().into_bound(py)),
            [only] => only.decode(py),
            several => {
                let several: Vec<_> = several.iter().map(|it| it.decode(py)).collect::<PyResult<_>>()?;
                Ok(PyList::new(py, several)?.into_any())
            }
        },
    }
}

/// Returns the results of trials as columns.
pub fn trials<'py>(py: Python<'py>, rows: &[Trial]) -> PyResult<Bound<'py, PyDict>> {
    let columns = PyDict::new(py);
    fn column<'py, T: numpy::Element>(
        py: Python<'py>,
        rows: &[Trial],
        of: impl Fn(&Trial) -> T,
    ) -> Bound<'py, PyArray1<T>> {
        PyArray1::from_vec(py, rows.iter().map(of).collect())
    }
    columns.set_item("seed", column(py, rows, |it| it.seed))?;
    columns.set_item("took_ns", column(py, rows, |it| it.took.map_or(-1, |it| it as i64)))?;
    columns.set_item("node", column(py, rows, |it| it.node.map_or(-1, index)))?;
    columns.set_item("events", column(py, rows, |it| it.events))?;
    columns.set_item("sent", column(py, rows, |it| it.sent))?;
    columns.set_item("fingerprint", column(py, rows, |it| it.fingerprint))?;
    Ok(columns)
}
