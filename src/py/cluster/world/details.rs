//! Converts the recorded contents of messages and states of nodes.
use distlab_protocols::snapshot;
use distlab_py_convert::bridge::{Names, to_python};
use distlab_py_convert::saved;
use distlab_sim::{Payloads, TracedState};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList};

use crate::actor::Msg;
use crate::shown;

const KIND: &str = "payloads";

/// The contents of the messages of a trace.
#[pyclass(frozen, module = "distlab._core", name = "Payloads")]
pub struct PyPayloads(pub Payloads<Msg>);

#[pymethods]
impl PyPayloads {
    #[new]
    fn new(saved: &[u8]) -> PyResult<Self> {
        saved::load_new(KIND, saved).map(Self)
    }

    fn __bytes__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, KIND, &self.0)
    }

    #[getter]
    fn last_evicted(&self) -> Option<u64> {
        self.0.last_evicted()
    }

    fn read<'py>(&self, py: Python<'py>, ids: Vec<u64>, nodes: Vec<String>) -> PyResult<Bound<'py, PyDict>> {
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
    let list = PyList::empty(py);
    for state in states {
        let values =
            state.value.iter().map(|value| to_python(py, None, value)).collect::<PyResult<Vec<_>>>()?;
        list.append((state.time, names.get(state.node), state.is_up, state.integers, values))?;
    }
    Ok(list)
}
