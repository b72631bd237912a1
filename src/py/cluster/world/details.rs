//! Converts the recorded contents of messages, states of nodes, and steps.
use distlab_protocols::snapshot;
use distlab_py_convert::bridge::{Names, to_python};
use distlab_py_convert::room::{self, CONTAINER_BYTES, Task};
use distlab_py_convert::saved;
use distlab_sim::{Mark, MarkKind, Marks, Payloads, Steps, Trace, TracedState, Waiter};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList};

use crate::actor::Msg;
use crate::causes::trigger_name;
use crate::{migrations, shown};

const KIND: &str = "payloads";

/// The contents of the messages of a trace.
#[pyclass(frozen, module = "distlab._core", name = "Payloads")]
pub struct PyPayloads(pub Payloads<Msg>);

#[pymethods]
impl PyPayloads {
    #[new]
    fn new(saved: &[u8]) -> PyResult<Self> {
        migrations::read(KIND, saved).map(Self)
    }

    fn __bytes__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, KIND, &self.0)
    }

    #[getter]
    fn last_evicted(&self) -> Option<u64> {
        self.0.last_evicted()
    }

    fn read<'py>(&self, py: Python<'py>, ids: Vec<u64>, nodes: Vec<String>) -> PyResult<Bound<'py, PyDict>> {
        let _task = Task::begin("reading the messages", 0)?;
        let (mut names, found) = (Names::default(), PyDict::new(py));
        nodes.iter().for_each(|name| names.push(py, name));
        for id in ids {
            let Some(msg) = self.0.get(id) else { continue };
            if let Msg::Snapshot(control) = msg
                && let snapshot::Msg::Begin(snapshot) = &**control
            {
                found.set_item(id, to_python(py, Some(&names), snapshot)?)?; // see `Actor::traced_message`
            } else {
                found.set_item(id, shown::msg(py, &names, msg)?)?;
            }
        }
        Ok(found)
    }
}

/// Converts states to tuples of the time, the node, whether it is up, the integers, and a list of at most one value.
pub fn states<'py>(py: Python<'py>, names: &Names, states: Vec<TracedState>) -> PyResult<Bound<'py, PyList>> {
    let _task = Task::begin("reading the states", 2 * CONTAINER_BYTES * states.len())?;
    let list = PyList::empty(py);
    for state in states {
        let values =
            state.value.iter().map(|value| to_python(py, None, value)).collect::<PyResult<Vec<_>>>()?;
        list.append((state.time, names.get(state.node), state.is_up, state.integers, values))?;
    }
    Ok(list)
}

/// Converts the steps that begin at or between two rows to the tuples that `World.steps` describes in `_core.pyi`.
pub fn steps<'py>(
    py: Python<'py>,
    trace: &Trace,
    first_row: u64,
    last_row: u64,
) -> PyResult<Bound<'py, PyList>> {
    let (_task, list) = (Task::begin("reading the steps", 0)?, PyList::empty(py));
    let mut steps = trace.steps().between(first_row, last_row).peekable();
    let mut later_marks =
        trace.steps().marks.starting_at(steps.peek().map_or(u64::MAX, |it| it.0)).peekable();
    for (number, step) in steps {
        room::charge(2 * CONTAINER_BYTES)?;
        let input = (step.input != Steps::UNKNOWN).then_some(step.input);
        let label = |index: u32| trace.labels().get(index as usize).map(|label| &**label);
        let (own_message, mut waits) = (step.own_message.and_then(label), Vec::new());
        for wait in trace.steps().waits.of(number) {
            let (kind, target, label) = match wait.waiter {
                Waiter::Write => ("write", 0, None),
                Waiter::Send(to, kind) => ("send", u64::from(to.0), label(kind)),
                Waiter::Reply(op) => ("reply", op.0, None),
            };
            waits.push((wait.row, kind, target, label.unwrap_or(""), wait.end, wait.is_lost));
        }
        let (rows, events) = ((step.first_row, step.rows), (step.first_event, step.events));
        let changes = (step.changes_state, step.changes_role);
        list.append((
            number,
            step.time,
            step.node.0,
            trigger_name(step.trigger),
            input,
            own_message,
            rows,
            events,
            changes,
            waits,
            trace.steps().timer_text(number).unwrap_or(""),
            marks(&trace.steps().marks, number, &mut || later_marks.next_if(|mark| mark.step <= number))?,
        ))?;
    }
    Ok(list)
}

/// The kind of a mark, its place, its names and its reason.
type MarkFields<'a> = (&'static str, (u64, u64, u64), Vec<u64>, &'a str);

/// Returns the marks of a step, which `next` yields, or `None` if they were not all recorded.
fn marks<'a>(
    all: &'a Marks,
    step: u64,
    next: &mut dyn FnMut() -> Option<Mark>,
) -> PyResult<Option<Vec<MarkFields<'a>>>> {
    let mut marks = Vec::new();
    while let Some(mark) = next() {
        room::charge((3 + mark.names.len() / 2) * CONTAINER_BYTES)?;
        let (kind, reason) = match mark.kind {
            MarkKind::Serves(reason) => ("serves", all.reason(reason)),
            MarkKind::Returns => ("returns", ""),
            MarkKind::Ends => ("ends", ""),
            MarkKind::Parks => ("parks", ""),
            MarkKind::Held => ("held", ""),
        };
        marks.push((kind, mark.place.into(), mark.names, reason));
    }
    Ok(all.covers(step).then_some(marks))
}
