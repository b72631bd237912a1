//! Former names of public methods and constants, kept for compatibility.

use crate::workload::Keys;
use crate::{Error, EventPositions, History, NodeId, Protocol, ScriptedFate, World, WorldSnapshot};

#[doc(hidden)]
impl<P: Protocol> World<P> {
    pub fn foretell(&mut self, from: NodeId, to: NodeId, fates: Vec<ScriptedFate>) -> Result<(), Error> {
        self.script_fates(from, to, fates)
    }

    pub fn moment(&self) -> Result<WorldSnapshot<P>, Error> {
        self.snapshot()
    }
}

#[doc(hidden)]
impl<P: Protocol> History<P> {
    pub fn places(&self) -> Vec<EventPositions> {
        self.positions()
    }
}

#[doc(hidden)]
impl Keys {
    pub const MOST: u32 = Self::MAX_KEYS;
}
