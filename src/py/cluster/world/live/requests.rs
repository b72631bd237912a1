//! The steps that the methods of a world add if its nodes are live. They do nothing in any other world.
use std::any::Any;

use distlab_live::cluster::node::replay;
use distlab_live::cluster::owner::{Member, Owner};
use distlab_live::cluster::{Failure, Query};
use distlab_live::codec::Codec;
use distlab_live::pacing::Error;
use distlab_live::storage;
use distlab_py_convert::errors::class::LiveError;
use distlab_sim::NodeId;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict};

use super::checked;
use crate::actor::{Actor, Msg};
use crate::world::engine::Engine;
use crate::world::{Inner, Object};

/// Converts the failure of a node to an exception.
pub(super) fn from_failure(py: Python<'_>, name: &str, failure: Failure) -> PyErr {
    match failure {
        Failure::Outside(text) => LiveError::new_err(format!("node '{name}': {text}")),
        Failure::Exception(packed) => py
            .import("distlab.extras.live.shipping")
            .and_then(|it| it.call_method1("unpack_error", (name, PyBytes::new(py, &packed))))
            .map_or_else(|error| error, PyErr::from_value),
    }
}

impl Inner {
    fn owner(&mut self) -> Option<&mut Owner> {
        (&mut *self.driven.as_mut()?.driver as &mut dyn Any).downcast_mut()
    }

    pub(super) fn member(&mut self, node: NodeId) -> Option<&mut Member> {
        self.owner()?.member(node)
    }

    fn raise(&self, py: Python<'_>, failure: Option<(NodeId, Failure)>) -> PyResult<()> {
        failure.map_or(Ok(()), |(node, it)| Err(from_failure(py, self.world.node(node).name(), it)))
    }

    /// Raises the oldest failure of a node, once.
    pub fn raise_node_failure(&mut self, py: Python<'_>) -> PyResult<()> {
        let failure = self.owner().and_then(Owner::take_failure);
        self.raise(py, failure)
    }

    /// Hands newly spawned nodes to the owner. Returns `true` if one of them is a process.
    pub fn adopt_nodes(&mut self, py: Python<'_>) -> PyResult<bool> {
        let mut has_process = false;
        if self.owner().is_some() {
            self.drive(&mut |world, driver| {
                let owner: &mut Owner = (driver as &mut dyn Any).downcast_mut().expect("it is an owner");
                owner.adopt(world).map(|it| has_process = it)
            });
            self.ensure_running(py)?;
        }
        Ok(has_process)
    }

    /// Moves the state that a node has last reported into the world.
    fn mirror(&mut self, py: Python<'_>, node: NodeId) -> PyResult<()> {
        let Some((state, disk)) = self.member(node).and_then(|it| it.state.take()) else { return Ok(()) };
        let decoded = Actor::decode_node(&state).and_then(|state| Ok((state, Actor::decode_disk(&disk)?)));
        let (state, disk) = checked(py, decoded.map_err(Error::Outside), self)?;
        self.world.mirror_remote(node, state, disk);
        Ok(())
    }
}

impl Engine {
    /// Returns `true` if the world has live nodes, and is neither closed nor failed.
    fn is_live(&self, py: Python<'_>) -> bool {
        self.is_driven()
            && self.open().is_ok_and(|mut it| it.owner().is_some() && it.ensure_running(py).is_ok())
    }

    pub(super) fn wait_for_owner(
        &self,
        py: Python<'_>,
        is_done: &(dyn Fn(&Owner) -> bool + Sync),
    ) -> PyResult<()> {
        self.wait_for_driver(py, &|inner| is_done(inner.driver()))
    }

    /// Waits until all starts and faults have taken effect. Raises the reason why one of `nodes` could not start.
    pub fn settle_nodes(&self, py: Python<'_>, nodes: &[NodeId]) -> PyResult<()> {
        if !self.is_live(py) {
            return Ok(());
        }
        self.enter_driven(py, &mut |_, _| Ok(()))?;
        self.wait_for_owner(py, &Owner::is_settled)?;
        let mut inner = self.open()?;
        let failure = inner.owner().and_then(|it| it.take_start_failure(nodes));
        inner.raise(py, failure)
    }

    /// Sends a query to one node or to all, and waits for those that respond.
    fn query(&self, py: Python<'_>, node: Option<NodeId>, query: Query) -> PyResult<()> {
        if self.is_live(py) {
            self.with_driver(py, |owner: &mut Owner, _| {
                owner.query(node, query);
                Ok(())
            })?;
            self.wait_for_owner(py, &|owner| owner.is_answered(node))?;
        } else if query != Query::State {
            return Ok(()); // the last query, before closing, was for the state
        }
        let Some(node) = node else { return Ok(()) };
        let mut inner = self.open()?;
        let failure = inner.member(node).and_then(|it| it.query_failure.clone());
        inner.raise(py, failure.map(|it| (node, it)))
    }

    /// Reads the disk of a node that is down from its folder. The clients keep running meanwhile.
    fn read_disk(&self, py: Python<'_>, node: NodeId) -> PyResult<()> {
        let folder = self.open()?.member(node).and_then(|it| it.unread_folder());
        let Some(folder) = folder.filter(|_| self.is_live(py)) else { return Ok(()) };
        let initial = self.open()?.world.node(node).spawned().clone();
        let disk =
            py.detach(|| replay(&initial, storage::inspect(folder.as_ref()).map_err(|it| it.to_string())?));
        let mut inner = self.open()?;
        let disk = checked(py, disk.map_err(Error::Outside), &inner);
        // A plan may have restarted the node.
        if let Some(member) = inner.member(node).filter(|it| it.unread_folder().is_some()) {
            let disk = disk?;
            (member.state, member.has_unread_disk) = (None, false);
            inner.world.mirror_remote(node, initial, disk);
        }
        Ok(())
    }

    /// Brings the metrics, the load and the trace up to date.
    pub fn fetch_activity(&self, py: Python<'_>) -> PyResult<()> {
        self.query(py, None, Query::Activity)
    }

    /// Fetches the states of all nodes, so that they can be read after the world is closed.
    pub fn fetch_final_states(&self, py: Python<'_>) -> PyResult<()> {
        let count = if self.is_live(py) { self.open()?.world.nodes().len() as u32 } else { 0 };
        for node in (0..count).map(NodeId) {
            let _ = self.read_disk(py, node); // a damaged log does not prevent closing
        }
        self.query(py, None, Query::State)
    }

    /// Brings the world's copy of a node's state and disk up to date.
    pub fn fetch_state(&self, node: &Object<'_>) -> PyResult<()> {
        if !self.is_driven() {
            return Ok(());
        }
        let id = self.open()?.env.names.find(node)?;
        self.query(node.py(), Some(id), Query::State)?;
        self.read_disk(node.py(), id)?;
        self.open()?.mirror(node.py(), id)
    }

    /// Returns the status that a node's process reports, if it has one.
    pub fn fetch_status<'py>(&self, node: &Object<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        if !self.is_driven() {
            return Ok(None);
        }
        let (py, id) = (node.py(), self.open()?.env.names.find(node)?);
        self.query(py, Some(id), Query::Status)?;
        let status = self.open()?.member(id).and_then(|it| it.status.clone());
        match status.map(|it| Actor::decode_msg(&it)).transpose().map_err(LiveError::new_err)? {
            Some(Msg::Python(items)) => PyDict::from_sequence(&items.decode(py)?).map(Some),
            _ => {
                let _ = self.read_disk(py, id); // with a damaged log, the node is shown as it last was
                let mut inner = self.open()?;
                inner.mirror(py, id)?;
                // The world's copy of a node that is still booting has not run `on_start`.
                let is_python = inner.world.node(id).spawned().python().is_some();
                Ok((is_python && inner.member(id).is_some()).then(|| PyDict::new(py)))
            }
        }
    }
}
