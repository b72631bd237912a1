//! What the nodes of a world are called.
use std::collections::BTreeMap;

use distlab_sim::NodeId;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyInt, PyString};

use crate::errors::class::{ParameterTypeError, UnknownNode};

/// What stands for a node.
pub const ALLOWED: &str = "the name of a node, or its index";

/// Whether a value can stand for a node: text, or a whole number of Python or numpy.
pub fn can_be(node: &Bound<'_, PyAny>) -> bool {
    let is_whole = || node.is_instance_of::<PyInt>() || node.extract::<u32>().is_ok();
    node.is_instance_of::<PyString>() || (!node.is_instance_of::<PyBool>() && is_whole())
}

/// The names of a world's nodes, in the order of their ids.
#[derive(Default)]
pub struct Names {
    python: Vec<Py<PyString>>,
    ids: BTreeMap<String, NodeId>,
}

impl Names {
    /// Gives the next id to `name`.
    pub fn push(&mut self, py: Python<'_>, name: &str) {
        self.ids.insert(name.into(), NodeId(self.python.len() as u32));
        self.python.push(PyString::intern(py, name).unbind());
    }

    /// Forgets all but the first `len` names.
    pub fn truncate(&mut self, len: usize) {
        self.python.truncate(len);
        self.ids.retain(|_, id| id.index() < len);
    }

    /// Whether there is a node of that name.
    pub fn contains(&self, name: &str) -> bool {
        self.ids.contains_key(name)
    }

    /// The same names again.
    pub fn copy(&self, py: Python<'_>) -> Self {
        Self { python: self.python.iter().map(|it| it.clone_ref(py)).collect(), ids: self.ids.clone() }
    }

    /// All names.
    pub fn all(&self) -> &[Py<PyString>] {
        &self.python
    }

    /// The name of a node.
    pub fn get(&self, id: NodeId) -> Option<&Py<PyString>> {
        self.python.get(id.index())
    }

    /// The node of a name, or of an index.
    pub fn find(&self, node: &Bound<'_, PyAny>) -> PyResult<NodeId> {
        if let Ok(name) = node.cast::<PyString>() {
            let known = name.to_str().ok().and_then(|it| self.ids.get(it));
            return known.copied().ok_or_else(|| self.unknown(node));
        }
        if !can_be(node) {
            return Err(ParameterTypeError::new_err(("node", node.clone().unbind(), ALLOWED)));
        }
        let id = node.extract::<u32>().ok().filter(|it| (*it as usize) < self.python.len());
        id.map(NodeId).ok_or_else(|| self.unknown(node))
    }

    fn unknown(&self, node: &Bound<'_, PyAny>) -> PyErr {
        let py = node.py();
        let known: Vec<_> = self.python.iter().map(|it| it.clone_ref(py)).collect();
        UnknownNode::new_err((node.clone().unbind(), known))
    }
}
