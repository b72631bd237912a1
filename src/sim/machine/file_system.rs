//! The simulator's side of a node that keeps real files. It is internal to distlab, and is never saved.
//!
//! [`Fault`] is released, and cannot gain a variant. So a disk error is an omission of the kind [`DISK_ERROR`], whose
//! probabilities for sending and receiving are those for writes and syncs. Plans repair, aim and shrink it as such.
use crate::Time;
use crate::faults::fault::Fault;
use crate::network::transfer::transfer_time;
use crate::random::rng::Probability;
use crate::values::label::label;

/// The kind of the omissions that are disk errors. No message has it.
pub(crate) const DISK_ERROR: &str = "<disk error>";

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
    /// Crashes the node as [`Fault::Crash`] does, and perhaps restarts it, at times of the world.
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

impl Fault {
    /// Returns the name of the fault's kind, for traces and reports.
    #[doc(hidden)]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Omit { kind: Some(kind), .. } if kind == DISK_ERROR => "disk_error",
            _ => label(self),
        }
    }
}
