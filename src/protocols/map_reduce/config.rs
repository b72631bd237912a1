//! How a cluster is set up, and the ways to set it up wrong on purpose.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// How all nodes are set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Who gives out tasks.
    pub coordinator: NodeId,
    /// The first of the machines. The others come after it, without a gap.
    pub first: NodeId,
    /// How many machines there are.
    pub count: u32,
    /// From one heartbeat of a machine to the next.
    pub beat: Time,
    /// How many map tasks a machine runs at a time, and how many reduce tasks.
    pub slots: (u32, u32),
    /// How long tasks take.
    pub costs: Costs,
    /// How often the coordinator writes down how far it is; none: a crash of it ends all jobs.
    #[serde(default)]
    pub checkpoint: Option<Time>,
    /// The rule that is broken: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// How long tasks take, beside what disks and network do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Costs {
    /// How long it takes until all machines work on a job. Ever more of them begin each second.
    pub startup: Time,
    /// How long it takes to begin a task.
    pub launch: Time,
    /// For each record that a function is given.
    pub record: Time,
    /// How many bytes a reduce task sorts in a second; none: no limit.
    pub sort: Option<u64>,
    /// How many bytes of output a task writes in a second; none: no limit.
    pub write: Option<u64>,
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Map tasks that have ended count as done, though the machine is lost that has what they made.
    KeepFinished,
    /// What a machine reports counts, though it is lost.
    TrustTheDead,
    /// Whatever attempt of a task ends counts, also after another one has won.
    CountAgain,
    /// Reduce tasks write to where the output belongs.
    FinalName,
    /// A reduce task waits for as many pieces as there are map tasks, whosesoever they are.
    CountPieces,
    /// Every machine is told of every map task that has ended, at once.
    TellAll,
    /// Backups start on any machine.
    BackupAnywhere,
    /// Backups are for the tasks that run longest.
    JudgeByAge,
}

impl Config {
    /// Whether a rule is broken.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// The number of a machine, counted from 0.
    pub fn machine(&self, node: NodeId) -> Option<usize> {
        node.0.checked_sub(self.first.0).filter(|it| *it < self.count).map(|it| it as usize)
    }

    /// The machine of a number.
    pub fn node(&self, machine: usize) -> NodeId {
        NodeId(self.first.0 + machine as u32)
    }
}
