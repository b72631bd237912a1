//! Configuration of the generals: the participants, the traitors and their behavior.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// An order of the commander. The default, which replaces a missing message, is to retreat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The order to retreat, which is also the default.
    #[default]
    Retreat,
    /// The order to attack.
    Attack,
}

impl Order {
    /// Returns the opposite order.
    pub const fn opposite(self) -> Self {
        match self {
            Self::Retreat => Self::Attack,
            Self::Attack => Self::Retreat,
        }
    }
}

/// The Byzantine behavior of a traitor: the orders that it sends instead of the correct ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lie {
    /// A random order. The model checker tries both.
    #[default]
    Any,
    /// The opposite of the correct order.
    Flip,
    /// `Attack` to the generals with an even index, and `Retreat` to the others. The commander has index 0.
    Split,
    /// These orders in sequence, and then `Retreat`.
    Said(Vec<Order>),
    /// Rules that each map a suffix of a message's route to the order to send, or to `None` to send nothing.
    /// The route is the path of the order followed by its receiver, so `[traitor, receiver]` matches all
    /// messages between the two. The longest match applies, and a message without a match is sent unchanged.
    Routes(Vec<(Vec<NodeId>, Option<Order>)>),
}

/// The configuration of a general.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All generals. The first is the commander.
    pub generals: Vec<NodeId>,
    /// The parameter m: the number of traitors to tolerate, which is also the number of relay rounds.
    pub rounds: u32,
    /// The order of the commander, or `None` to choose it at random.
    #[serde(default)]
    pub order: Option<Order>,
    /// The generals that are traitors.
    #[serde(default)]
    pub traitors: Vec<NodeId>,
    /// The behavior of the traitors.
    #[serde(default)]
    pub lie: Lie,
    /// Whether messages are signed, so that a relayed order cannot be forged.
    #[serde(default)]
    pub signed: bool,
    /// Timeout of one round.
    pub wait: Time,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A deliberate bug. Each variant disables one rule, at the call of `breaks(..)` next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A lieutenant follows the commander's order, and ignores the relayed ones.
    TrustCommander,
    /// A lieutenant takes one majority over all received orders, instead of the recursive majority.
    CountAll,
}
