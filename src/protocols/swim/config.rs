//! What a member is told when it is set up, and the ways to set it up wrong on purpose.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// Whom a member asks next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Targets {
    /// All others in turn, in another order each round: so nobody is left out for long.
    #[default]
    RoundRobin,
    /// Anybody.
    Random,
}

/// How a member is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Who belongs from the beginning. One who is not among them joins.
    pub members: Vec<NodeId>,
    /// How often a member asks another one, in nanoseconds.
    pub period: Time,
    /// How long it waits for the answer before it asks others for help.
    pub timeout: Time,
    /// How many others it asks for help.
    pub helpers: u32,
    /// Whom it asks next.
    #[serde(default)]
    pub targets: Targets,
    /// How long a member is suspected before it counts as dead, by how many others have confirmed that they suspect it,
    /// too: the first is the longest.
    pub suspicion: Vec<Time>,
    /// How often a member passes a piece of news on.
    pub repeats: u32,
    /// How many times longer its own periods and timeouts get at most while it misses answers, less one.
    pub patience: u32,
    /// After how many periods it asks one of the dead.
    pub revive: u32,
    /// The rule this member breaks: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }

    /// How many confirmations make a suspicion as short as it gets.
    pub(super) fn wanted(&self) -> usize {
        self.suspicion.len().saturating_sub(1)
    }
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A member that comes up again begins as it did the first time.
    ForgetLives,
    /// Takes whatever it hears last for the truth.
    BelieveTheLast,
    /// Does not contradict who takes it for dead.
    NeverRefute,
    /// Does not ask the dead whether they are.
    LeaveTheDead,
}
