//! Former names of methods, kept for compatibility.
use distlab_sim::{Error, Protocol, Time, World};

use super::{Episode, FaultRun};

#[doc(hidden)]
impl FaultRun {
    pub fn go_on<P: Protocol>(
        &mut self,
        world: &mut World<P>,
        until: Time,
        max_events: u64,
        proceed: impl FnMut(&World<P>) -> bool,
    ) -> Result<bool, Error> {
        self.advance(world, until, max_events, proceed)
    }
}

#[doc(hidden)]
impl Episode {
    pub fn places(&self) -> (usize, Option<usize>) {
        self.indices()
    }
}
