//! What a general is told when it is set up: the others, who of them is a traitor, and how those lie.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// What the commander decides. Whoever knows no better retreats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// To go home.
    #[default]
    Retreat,
    /// To fight, all together.
    Attack,
}

impl Order {
    /// The other one.
    pub const fn opposite(self) -> Self {
        match self {
            Self::Retreat => Self::Attack,
            Self::Attack => Self::Retreat,
        }
    }
}

/// What a traitor says in place of what it should.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lie {
    /// Anything: drawn by chance, and each in turn when explored.
    #[default]
    Any,
    /// The opposite.
    Flip,
    /// To every second general, the commander included, to attack, and to the others to retreat.
    Split,
    /// These, one after the other, and then retreat.
    Said(Vec<Order>),
}

/// How a general is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All generals; the first commands.
    pub generals: Vec<NodeId>,
    /// How many traitors are reckoned with: so often orders are passed on.
    pub rounds: u32,
    /// What the commander decides; none: either.
    #[serde(default)]
    pub order: Option<Order>,
    /// Who the traitors are.
    #[serde(default)]
    pub traitors: Vec<NodeId>,
    /// How they lie.
    #[serde(default)]
    pub lie: Lie,
    /// Whether orders are signed, so that nobody can pass on what was not said.
    #[serde(default)]
    pub signed: bool,
    /// How long a general waits for the messages of a round.
    pub wait: Time,
    /// The rule this general breaks: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Does what the commander has said, whatever the others have heard.
    TrustCommander,
    /// Does what most say, whoever they have it from.
    CountAll,
}
