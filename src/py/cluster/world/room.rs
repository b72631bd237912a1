//! Stops a run with `OutOfMemory` while its world can still be saved.
use std::sync::atomic::Ordering::Relaxed;

use distlab_py_convert::room;
use distlab_sim::{Protocol, World};
use pyo3::intern;
use pyo3::prelude::*;

use crate::actor::Actor;
use crate::owner;

/// The assumed growth of a run, in bytes for each event. It also grows by a byte for each nanosecond of real time,
/// and by the large Python values that it encodes.
const BYTES_PER_EVENT: u64 = 1 << 10;

/// The bytes by which a run may grow before its first look. Between runs, other objects may have taken the memory.
const FIRST_ALLOWANCE: u64 = 32 << 20;

/// The bytes by which a run may grow between any two looks, which also measure its growth.
const MAX_ALLOWANCE: u64 = 256 << 20;

/// The most trace rows, pending events or timers that a run is assumed to add for each event, on average.
const ITEMS_PER_EVENT: u64 = 8;

/// The fewest events for which a run must have headroom, and the most after which a small collection may be large.
const MIN_RESERVED_EVENTS: u64 = 64;
const MAX_RESERVED_EVENTS: u64 = 1 << 13;

/// The least bytes that a clone of a world is assumed to take, and those for each of its nodes.
const COPY_BYTES: usize = 32 << 10;
const COPY_BYTES_PER_NODE: usize = 2 << 10;

/// The bytes that a clone copies for an operation in a node's queue.
const BYTES_PER_OPEN_OPERATION: u64 = 500;

/// Built-in nodes share their logs and stores with a clone. Their other tables are at most this part of their growth.
const UNSHARED_SHARE: u64 = 4;

/// The fewest events in a slice.
pub const MIN_SLICE: u64 = 16;

/// Decides when to look at the free memory, which takes as long as a thousand events.
#[derive(Clone, Default)]
pub struct MemoryWatch {
    /// The bytes by which the run may grow until the next look.
    allowance: u64,
    /// The number of the world's events, and of encoded bytes, that have been charged to it.
    events: u64,
    encoded: usize,
    /// The bytes that have been charged since the last look.
    charged: u64,
    /// The resident bytes of the process at the last look.
    resident: Option<u64>,
    /// The bytes by which the process has grown while this world was loaded or ran.
    pub grown: u64,
    /// The bytes by which the process has grown during the last clone of this world.
    copied: usize,
    /// The result of [`Self::unshared_growth`] at that time.
    growth_at_copy: u64,
    /// If memory is short: the number of events for which large collections have room.
    reserved_events: Option<u64>,
    is_stopped: bool,
}

impl MemoryWatch {
    pub fn new(world: &World<Actor>) -> Self {
        let (events, encoded) = (world.metrics().events, room::ENCODED.load(Relaxed));
        Self { allowance: FIRST_ALLOWANCE, events, encoded, ..Self::default() }
    }

    /// Returns the most events that may follow before the next call. Fails if the world has too little memory to go on.
    /// `elapsed_ns` is the real time since the last call, or 0 at the start of a run.
    pub fn check(&mut self, py: Python<'_>, world: &mut World<Actor>, elapsed_ns: u64) -> PyResult<u64> {
        let (events, encoded) =
            (world.metrics().events.saturating_sub(self.events), room::ENCODED.load(Relaxed));
        let mut charge = events * BYTES_PER_EVENT + elapsed_ns;
        if events > 0 {
            charge += encoded.wrapping_sub(self.encoded) as u64;
        }
        (self.events, self.encoded, self.charged) = (self.events + events, encoded, self.charged + charge);
        if elapsed_ns == 0 {
            self.allowance = self.allowance.min(FIRST_ALLOWANCE).min(room::granted() as u64);
        }
        self.allowance = self.allowance.saturating_sub(charge);
        if self.allowance == 0 {
            self.look(py, world, false)?;
        }
        if let Some(reserved) = &mut self.reserved_events {
            *reserved = reserved.saturating_sub(events);
            if *reserved == 0 {
                *reserved = (world.reserve_headroom() as u64 / ITEMS_PER_EVENT).min(MAX_RESERVED_EVENTS);
                if *reserved < MIN_RESERVED_EVENTS {
                    *reserved = 0;
                    self.look(py, world, true)?;
                }
            }
        }
        let affordable = self.allowance / (charge / events.max(1)).max(BYTES_PER_EVENT);
        Ok(MIN_SLICE + affordable.min(self.reserved_events.unwrap_or(u64::MAX)))
    }

    /// Renews the allowance. `is_full` says that a collection could not grow.
    fn look(&mut self, py: Python<'_>, world: &World<Actor>, is_full: bool) -> PyResult<()> {
        let resident = room::resident_bytes(py)? as u64;
        // Growth beyond the charges is that of other objects.
        let growth =
            self.resident.replace(resident).map_or(0, |before| resident.cast_signed() - before.cast_signed());
        self.grown =
            self.grown.saturating_add_signed(growth.min(std::mem::take(&mut self.charged).cast_signed()));
        let sizes = (world.history().len(), operations(world), world.trace().rows().len(), world.waiting());
        let arguments = (world.now() as f64 / 1e9, sizes, self.grown, is_full, is_streamed(world));
        let granted =
            room::look(|| room::module(py)?.call_method1(intern!(py, "room_to_run"), arguments)?.extract());
        self.is_stopped = granted.is_err();
        let granted = granted? as u64;
        self.allowance = granted.min(MAX_ALLOWANCE);
        self.reserved_events = (granted < resident).then(|| self.reserved_events.unwrap_or(0));
        Ok(())
    }

    /// Takes over the measurements of the world that this one is a clone of.
    pub fn inherit(&mut self, original: &Self) {
        (self.grown, self.copied, self.growth_at_copy) =
            (original.grown, original.copied, original.growth_at_copy);
    }

    /// Records the bytes that a clone of the world has taken.
    pub fn record_copy(&mut self, world: &World<Actor>, bytes: usize) {
        (self.copied, self.growth_at_copy) = (bytes, self.unshared_growth(world));
    }

    /// Returns the part of the world's growth that a clone may have to copy.
    fn unshared_growth(&self, world: &World<Actor>) -> u64 {
        if world.nodes().iter().any(|node| node.spawned().calls_out()) {
            return self.grown;
        }
        let open = (world.history().len() as u64).saturating_sub(world.history().answered());
        self.grown.min(self.grown / UNSHARED_SHARE + BYTES_PER_OPEN_OPERATION * open)
    }

    /// Fails unless a clone of the world fits into memory.
    pub fn require_copy(&self, py: Python<'_>, world: &World<Actor>) -> PyResult<()> {
        // The states of nodes do not know their sizes, so the last clone and the growth since stand in for them.
        // Once memory has run out, the whole process must fit again.
        let measured = self.copied + self.unshared_growth(world).saturating_sub(self.growth_at_copy) as usize;
        let known = world.copied_bytes() + COPY_BYTES + COPY_BYTES_PER_NODE * world.nodes().len();
        let bytes = if self.is_stopped { room::resident_bytes(py)? } else { known.max(measured) };
        room::require(bytes, "forking")
    }
}

/// Returns `false` if the world has hosts, which cannot be saved, or a state that a save encodes whole.
fn is_streamed(world: &World<Actor>) -> bool {
    !owner::has_machines()
        && world.monitor().is_none_or(|monitor| monitor.memories.is_empty())
        && !world.nodes().iter().any(|node| matches!(node.spawned(), Actor::Host(_)))
}

/// Returns the number of operations in the histories of the world and its parts.
fn operations(world: &World<Actor>) -> usize {
    world.history().len() + world.parts().iter().map(|part| part.history.len()).sum::<usize>()
}
