//! Lies of nodes written in Python, and lies that are functions.
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::fault;
use distlab_py_convert::plain::Plain;
use distlab_sim::{Json, NodeId};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyList;

use super::actor::Msg;
use super::context::scene;
use super::shown;

/// The module that knows how Python's data can be changed.
const MODULE: &str = "distlab.cluster.lying";

/// A message with another value in the place that `path` leads to.
pub fn changed(msg: &Plain, path: &str, value: &Json) -> Result<Plain, String> {
    Python::attach(|py| {
        let value = to_python(py, None, value)?;
        let lie = py.import(MODULE)?.call_method1(intern!(py, "changed"), (msg.decode(py)?, path, value))?;
        Plain::encode(&lie, "message")
    })
    .map_err(|error| error.to_string())
}

/// Every message that differs in a detail.
pub fn slight(msg: &Plain) -> Vec<Plain> {
    let lies = Python::attach(|py| -> PyResult<_> {
        let lies = py.import(MODULE)?.call_method1(intern!(py, "slight"), (msg.decode(py)?,))?;
        lies.cast::<PyList>()?.iter().map(|it| Plain::encode(&it, "message")).collect()
    });
    lies.unwrap_or_else(|error| {
        fault::keep(None, error);
        Vec::new()
    })
}

/// What a function makes of a message.
pub fn own(number: u64, to: NodeId, msg: &Msg) -> Option<Msg> {
    if fault::waits() {
        return None;
    }
    let said = Python::attach(|py| {
        scene(|scene| -> PyResult<Option<Msg>> {
            let Some(function) = scene.lies.get(number as usize) else { return Ok(None) };
            let message = shown::msg(py, &scene.names, msg)?;
            let said = function.bind(py).call1((scene.names.get(to), &message))?;
            let said = if said.is_none() { message } else { said };
            Ok(match msg {
                Msg::Ours(_) => Some(Msg::Ours(from_python(&said, Some(&scene.names), "message")?)),
                Msg::Theirs(_) => Some(Msg::Theirs(Plain::encode(&said, "message")?)),
                Msg::Snapshot(_) => None,
            })
        })
    });
    said.unwrap_or(Ok(None)).unwrap_or_else(|error| {
        fault::keep(None, error);
        None
    })
}
