//! User-defined properties of a world.
use std::convert::Infallible;

use distlab_sim::{NodeId, Protocol};

use super::view::View;
use crate::explore::Property;

/// Checks user-defined properties of a world's states, in addition to the invariants of its protocols.
///
/// `()` is the checker without properties.
pub trait Checker<P: Protocol>: Sync {
    /// The error of evaluating a property or of running user code in a handler.
    type Error: Send;

    /// Returns the properties to check.
    fn properties(&self) -> &[Property];

    /// Returns `true` if the property with index `property` holds in the state `view`.
    ///
    /// # Errors
    /// Fails if the property cannot be evaluated.
    fn holds(&self, property: usize, view: &View<'_, P>) -> Result<bool, Self::Error>;

    /// Returns the nodes that the property depends on, if it reads nothing but their states and disks, or
    /// `None` if it may read anything. With a list, partial-order reduction can skip interleavings of the
    /// other nodes' steps.
    fn looks_at(&self, property: usize) -> Option<&[NodeId]> {
        let _ = property;
        None
    }

    /// Reports a failure of the handler that has just run on this thread, such as an exception in Python
    /// code, which the model cannot observe itself.
    ///
    /// # Errors
    /// Returns the handler's error.
    fn after_handler(&self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Receives the world that has replayed a counterexample to `property`, and the number of its trace rows before
    /// the first step and after each step.
    fn on_replay(&self, _property: Option<usize>, _world: &distlab_sim::World<P>, _rows: Vec<usize>) {}

    /// Returns the error for a counterexample that does not replay in the simulator. Either a handler or a
    /// property is not deterministic, or the model checker has a bug.
    ///
    /// # Panics
    /// Panics with `detail` by default, because the error type may have no values.
    fn internal_error(&self, detail: String) -> Self::Error {
        panic!("{detail}")
    }
}

impl<P: Protocol> Checker<P> for () {
    type Error = Infallible;

    fn properties(&self) -> &[Property] {
        &[]
    }
    fn holds(&self, _: usize, _: &View<'_, P>) -> Result<bool, Infallible> {
        Ok(true)
    }
}
