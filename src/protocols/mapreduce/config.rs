//! Configuration of a MapReduce cluster, and the deliberate bugs for mutation testing.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// The configuration that all nodes share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node that assigns tasks.
    pub coordinator: NodeId,
    /// The ID of the first machine. The machines have consecutive IDs.
    pub first: NodeId,
    /// Number of machines.
    pub count: u32,
    /// Heartbeat interval of the machines.
    pub beat: Time,
    /// Number of map slots and of reduce slots on each machine.
    pub slots: (u32, u32),
    /// The cost model of tasks.
    pub costs: Costs,
    /// Interval between the coordinator's checkpoints. With `None`, a coordinator crash fails all running
    /// jobs.
    #[serde(default)]
    pub checkpoint: Option<Time>,
    /// Number of bytes that a machine's interface transfers in one heartbeat interval, or `None` for no limit.
    #[serde(default)]
    pub beat_bytes: Option<u64>,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// The time that tasks take in addition to disk and network time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Costs {
    /// Ramp-up time of a new job, in nanoseconds: the number of machines that work on it grows quadratically
    /// until all do.
    pub startup: Time,
    /// Time to launch a task.
    pub launch: Time,
    /// CPU time per input record of a map or reduce function.
    pub record: Time,
    /// Sort speed of a reduce task in bytes per second, or `None` for no limit.
    pub sort: Option<u64>,
    /// Speed at which a reduce task writes its output in bytes per second, or `None` for no limit.
    pub write: Option<u64>,
}

/// A deliberate bug. Each variant disables one rule, at the call of `breaks(..)` next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Completed map tasks are not re-executed when the machine with their output fails.
    KeepFinished,
    /// The coordinator accepts results from a machine that it has declared failed.
    TrustTheDead,
    /// Every attempt that finishes is counted, even after another one has won.
    CountAgain,
    /// Reduce tasks write directly to the final output path.
    FinalName,
    /// A reduce task waits for the right number of map outputs, without checking that they come from distinct
    /// map tasks.
    CountPieces,
    /// The coordinator notifies every machine immediately of each completed map task.
    TellAll,
    /// Backup tasks may start on slow machines.
    BackupAnywhere,
    /// Backups are started for the oldest attempts, instead of those with the longest estimated remaining
    /// time.
    JudgeByAge,
}

impl Config {
    /// Returns `true` if this deliberate bug is enabled.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Returns the zero-based index of a machine, or `None` if `node` is not a machine.
    pub fn machine(&self, node: NodeId) -> Option<usize> {
        node.0.checked_sub(self.first.0).filter(|it| *it < self.count).map(|it| it as usize)
    }

    /// Returns the node ID of the machine with this index.
    pub fn node(&self, machine: usize) -> NodeId {
        NodeId(self.first.0 + machine as u32)
    }
}
