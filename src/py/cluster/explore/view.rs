//! The view of a cluster's state that properties written in Python receive during model checking.
use distlab_check::explore::world::View;
use distlab_py_convert::bridge::to_python;
use distlab_py_convert::errors::bad_value;
use distlab_py_convert::errors::class::HandlerError;
use distlab_sim::{NodeId, Protocol, label};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};
use scoped_tls_hkt::scoped_thread_local;

use super::world::name;
use crate::actor::{Actor, Reply};
use crate::context::HandlerEnv;
use crate::log::Log;
use crate::shown;
use crate::world::history;

type Object<'py> = Bound<'py, PyAny>;

/// The state that a property is checking, and the environment with the node names.
#[derive(Clone, Copy)]
struct Current<'a> {
    view: &'a View<'a, Actor>,
    env: &'a HandlerEnv,
}

static NODE_STATE: pyo3::sync::PyOnceLock<Py<PyAny>> = pyo3::sync::PyOnceLock::new();

scoped_thread_local!(static CURRENT: for<'a> Current<'a>);

/// Calls `body` with a Python object that refers to `view`. The object is valid until `body` returns.
pub fn in_view<R>(
    py: Python<'_>,
    view: &View<'_, Actor>,
    env: &HandlerEnv,
    body: impl FnOnce(Bound<'_, PyView>) -> R,
) -> PyResult<R> {
    let token = Bound::new(py, PyView)?;
    Ok(CURRENT.set(Current { view, env }, || body(token)))
}

fn with<R>(body: impl FnOnce(Current<'_>) -> PyResult<R>) -> PyResult<R> {
    if !CURRENT.is_set() {
        return Err(HandlerError::new_err(
            "a view can only be used by the property it was given to, while it runs",
        ));
    }
    CURRENT.with(body)
}

/// A state of a cluster during model checking. Valid only while the predicate that received it runs.
#[pyclass(frozen, module = "distlab", name = "View")]
pub struct PyView;

#[pymethods]
impl PyView {
    /// The names of all nodes, but not those of the clients of nodes written in Python.
    #[getter]
    fn nodes<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        with(|current| PyList::new(py, &current.env.names.all()[..current.env.server_count()]))
    }

    /// The true simulated time in seconds, in runs and swarms. Model checking has no time, and raises an
    /// ``UnexplorableError``.
    #[getter]
    fn now<'py>(&self, py: Python<'py>) -> PyResult<Object<'py>> {
        py.import("distlab.cluster.nodes.remembering")?.call_method0("refuse_time")
    }

    /// Return whether a node is running.
    fn up(&self, node: &Object<'_>) -> PyResult<bool> {
        with(|current| Ok(current.view.state(current.env.names.find(node)?).is_some()))
    }

    /// Return a node's in-memory state (None while it is down) and its disk contents, as data. For a node
    /// written in Python, its attributes are also available as keys.
    fn state<'py>(&self, node: &Object<'py>) -> PyResult<Bound<'py, PyDict>> {
        let py = node.py();
        with(|current| {
            let id = current.env.names.find(node)?;
            let shown = if matches!(current.view.spawned(id), Actor::Python(_)) {
                let class = NODE_STATE.import(py, "distlab.exploring._node_state", "NodeState")?;
                class.call1((node,))?.cast_into()?
            } else {
                PyDict::new(py)
            };
            shown.set_item("state", shown::state(py, &current.env.names, current.view.state(id))?)?;
            shown.set_item("disk", shown::disk(py, &current.env.names, current.view.disk(id))?)?;
            Ok(shown)
        })
    }

    /// Return the log of a node written in Python, also while it is down, as a read-only sequence.
    fn log(&self, node: &Object<'_>) -> PyResult<Log> {
        with(|current| {
            let id = current.env.names.find(node)?;
            Log::of_node(node, current.view.spawned(id), current.view.disk(id))
        })
    }

    /// Return a few named values that summarize a node. For a node that is down, they come from its disk.
    fn status<'py>(&self, node: &Object<'py>) -> PyResult<Bound<'py, PyDict>> {
        with(|current| status(node.py(), &current, current.env.names.find(node)?))
    }

    /// Return the object of a node written in Python, or None while it is down. The caller must not modify it.
    fn node<'py>(&self, node: &Object<'py>) -> PyResult<Option<Object<'py>>> {
        with(|current| match current.view.state(current.env.names.find(node)?) {
            None => Ok(None),
            Some(Actor::Python(it)) => Ok(Some(it.object(node.py()).clone())),
            Some(_) => Err(bad_value("node", node, "a node written in Python")),
        })
    }

    /// The messages in flight, as dicts with the keys ``src, dst, label, message``.
    #[getter]
    fn messages<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        with(|current| {
            let shown = PyList::empty(py);
            for (from, to, msg) in current.view.messages() {
                let row = PyDict::new(py);
                row.set_item("src", name(py, current.env, from))?;
                row.set_item("dst", name(py, current.env, to))?;
                row.set_item("label", label(msg))?;
                row.set_item("message", shown::msg(py, &current.env.names, msg)?)?;
                shown.append(row)?;
            }
            Ok(shown)
        })
    }

    /// The operations that are pending, completed or not yet invoked, as dicts with the keys
    /// ``id, node, kind, key, argument, result, asked, reply, status``.
    #[getter]
    fn ops<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        with(|current| {
            let shown = PyList::empty(py);
            for op in current.view.operations() {
                let row = PyDict::new(py);
                let described = Actor::describe(op.call, op.reply);
                row.set_item("id", op.id.0)?;
                row.set_item("node", name(py, current.env, op.node))?;
                row.set_item("kind", &*described.kind)?;
                row.set_item("key", to_python(py, None, &described.key)?)?;
                row.set_item("argument", to_python(py, None, &described.argument)?)?;
                row.set_item("result", to_python(py, None, &described.result)?)?;
                row.set_item("asked", op.asked)?;
                row.set_item(
                    "reply",
                    op.reply.map(|it| shown::reply(py, &current.env.names, it)).transpose()?,
                )?;
                row.set_item("status", op.reply.map_or("pending", |it| outcome(it)))?;
                shown.append(row)?;
            }
            Ok(shown)
        })
    }

    /// The history of operations so far, for consistency checking. Requires ``history=True``.
    #[getter]
    fn history<'py>(&self, py: Python<'py>) -> PyResult<Object<'py>> {
        with(|current| {
            let missing = || {
                HandlerError::new_err(
                    "states do not record the order of operations: explore with history=True",
                )
            };
            let recorded = current.view.history().ok_or_else(missing)?;
            let columns = history(py, &current.env.names, &recorded, 0, None)?;
            let class =
                py.import(intern!(py, "distlab.checkers.history"))?.getattr(intern!(py, "History"))?;
            class.call_method1("_of", (columns,))
        })
    }

    /// The two groups of the active network partition, or None if there is no partition.
    #[getter]
    fn partition<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyTuple>>> {
        with(|current| {
            let Some(groups) = current.view.partition() else { return Ok(None) };
            let names = groups.map(|group| {
                PyList::new(py, group.into_iter().map(|it| name(py, current.env, it)).collect::<Vec<_>>())
            });
            let [one, other] = names;
            Ok(Some(PyTuple::new(py, [one?, other?])?))
        })
    }

    /// Return the violations of the properties with memory.
    fn _violations(&self) -> PyResult<Vec<(String, String, String)>> {
        with(|current| Ok(current.view.monitor().violations()))
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        if !CURRENT.is_set() {
            return Ok("<View, outside its property>".into());
        }
        with(|current| Ok(format!("<View {}>", summary(py, current.view, current.env)?.repr()?)))
    }
}

fn outcome(reply: &Reply) -> &'static str {
    match Actor::outcome(reply) {
        distlab_sim::Outcome::Ok => "ok",
        distlab_sim::Outcome::Fail => "fail",
        distlab_sim::Outcome::Info => "info",
    }
}

fn status<'py>(py: Python<'py>, current: &Current<'_>, id: NodeId) -> PyResult<Bound<'py, PyDict>> {
    shown::status(py, current.view.state(id), current.view.spawned(id), current.view.disk(id))
}

/// Returns a summary of a state that outlives the view: whether each node is up, its status and its log, and the
/// messages in flight.
pub fn summary<'py>(py: Python<'py>, view: &View<'_, Actor>, env: &HandlerEnv) -> PyResult<Object<'py>> {
    let current = Current { view, env };
    let shown = PyDict::new(py);
    for id in view.nodes().take(env.server_count()) {
        let facts = PyDict::new(py);
        facts.set_item("up", view.state(id).is_some())?;
        match view.state(id) {
            Some(Actor::Python(it)) => facts.update(it.attributes(py)?.as_mapping())?,
            _ => facts.update(status(py, &current, id)?.as_mapping())?,
        }
        if let Some(log) = Log::on(view.disk(id)) {
            facts.set_item("cx.log", log.list(py)?)?;
        }
        shown.set_item(name(py, env, id), facts)?;
    }
    let in_flight = view
        .messages()
        .map(|(from, to, msg)| format!("{} {} -> {}", label(msg), name(py, env, from), name(py, env, to)));
    shown.set_item("messages", in_flight.collect::<Vec<_>>())?;
    Ok(shown.into_any())
}
