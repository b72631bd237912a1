//! Stops a run with `OutOfMemory` while its world can still be read.
use distlab_py_convert::room;
use distlab_sim::World;
use pyo3::intern;
use pyo3::prelude::*;

use crate::actor::Actor;

/// The assumed growth of a run, in bytes for each event. It also grows by a byte for each nanosecond of real time.
const BYTES_PER_EVENT: u64 = 1 << 10;

/// The bytes by which a run may grow before its first look. Between runs, other objects may have taken the memory.
const FIRST_ALLOWANCE: u64 = 32 << 20;

/// Decides when to look at the free memory, which takes as long as a thousand events.
pub struct MemoryWatch {
    /// The bytes by which the run may grow until the next look.
    allowance: u64,
    /// The number of the world's events that have been charged to it.
    events: u64,
}

impl MemoryWatch {
    pub fn new(world: &World<Actor>) -> Self {
        Self { allowance: FIRST_ALLOWANCE, events: world.metrics().events }
    }

    /// Fails if the world has too little memory to go on. `elapsed_ns` is the real time since the last call, or 0 at
    /// the start of a run.
    pub fn check(&mut self, py: Python<'_>, world: &World<Actor>, elapsed_ns: u64) -> PyResult<()> {
        let events = world.metrics().events.saturating_sub(self.events);
        self.events += events;
        if elapsed_ns == 0 {
            self.allowance = self.allowance.min(FIRST_ALLOWANCE);
        }
        self.allowance = self.allowance.saturating_sub(events * BYTES_PER_EVENT + elapsed_ns);
        if self.allowance == 0 {
            let requests = world.history().len();
            let sizes = (requests, operations(world), world.trace().rows().len(), world.waiting());
            let arguments = (world.now() as f64 / 1e9, sizes);
            self.allowance =
                room::module(py)?.call_method1(intern!(py, "room_to_run"), arguments)?.extract()?;
        }
        Ok(())
    }
}

/// Returns the number of operations in the histories of the world and its parts.
pub fn operations(world: &World<Actor>) -> usize {
    world.history().len() + world.parts().iter().map(|part| part.history.len()).sum::<usize>()
}
