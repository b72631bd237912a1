//! The simulator's side of a node that keeps real files. It is internal to distlab, and is never saved.
use crate::Time;
use crate::network::transfer::transfer_time;
use crate::random::rng::Probability;

/// A request of a node with files. From the first on, its disk reports being full instead of holding back syncs.
#[doc(hidden)]
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum FileSystemCall {
    Query,
    /// Adds bytes to the next sync.
    Transfer(u64),
    /// Kills the node's process, and starts it again after a time.
    Restart(Time),
    /// Crashes the node as [`Fault::Crash`](crate::Fault::Crash) does, and perhaps restarts it, at times of the world.
    Crash {
        at: Time,
        restart: Option<Time>,
        lose_unsynced: bool,
        torn: bool,
        corrupt: bool,
    },
}

/// The faults and the speed of a disk with files.
#[doc(hidden)]
#[derive(Clone, Copy, Default)]
#[non_exhaustive]
pub struct DiskConditions {
    pub is_full: bool,
    pub write_errors: Probability,
    pub sync_errors: Probability,
    pub speed: Option<u64>,
}

impl DiskConditions {
    pub fn transfer_time(&self, bytes: u64) -> Time {
        self.speed.map_or(0, |speed| transfer_time(bytes, speed))
    }
}
