//! The entry point of a live node's process, which gives its event loop access to Python.
use distlab_live::cluster::Failure;
use distlab_live::cluster::node::{self, Interpreter};
use distlab_live::codec::Codec;
use distlab_py_convert::fault;
use distlab_py_convert::plain::Plain;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::actor::{Actor, Disk, Msg};
use crate::context::{HandlerEnv, in_env};
use crate::shown;

struct Hooks {
    object: Py<PyAny>,
    env: HandlerEnv,
}

impl Hooks {
    /// Runs `body` with the GIL, and serializes its exception.
    fn attach<R>(&self, body: impl FnOnce(Python<'_>) -> PyResult<R>) -> Result<R, Failure> {
        Python::attach(|py| {
            body(py).map_err(|error| {
                let packed =
                    self.object.call_method1(py, "pack_error", (error.clone_ref(py).into_value(py),));
                packed
                    .and_then(|it| it.extract(py))
                    .map_or_else(|_| error.to_string().into(), Failure::Exception)
            })
        })
    }
}

impl Interpreter<Actor> for Hooks {
    fn prepare(&mut self, payload: &[u8]) -> Result<(), Failure> {
        self.attach(|py| self.object.call_method1(py, "prepare", (PyBytes::new(py, payload),)).map(drop))
    }

    fn set_names(&mut self, names: &[String]) {
        let known = &mut self.env.names;
        Python::attach(|py| names.iter().skip(known.all().len()).for_each(|it| known.push(py, it)));
    }

    fn enter(&self, body: &mut dyn FnMut() -> Result<(), Failure>) -> Result<(), Failure> {
        in_env(&self.env, body)
    }

    fn check(&self) -> Result<(), Failure> {
        fault::take().map_or(Ok(()), |fault| self.attach(|_| Err(fault.error)))
    }

    /// The status is serialized as a message: the list of its items, which keeps their order.
    fn status(&self, state: &Actor, disk: &Disk) -> Result<Vec<u8>, Failure> {
        let items = self.attach(|py| {
            Plain::encode(shown::status(py, Some(state), state, disk)?.items().as_any(), "status")
        })?;
        let mut bytes = Vec::new();
        Actor::encode_msg(&Msg::Python(items), &mut bytes)?;
        Ok(bytes)
    }
}

/// Runs this process as a node of a live cluster, and exits.
#[pyfunction]
pub fn run_node(py: Python<'_>, hooks: Py<PyAny>) -> PyResult<()> {
    let mut hooks = Hooks { object: hooks, env: HandlerEnv::new(py)? };
    std::process::exit(py.detach(|| node::run(&mut hooks))?)
}
