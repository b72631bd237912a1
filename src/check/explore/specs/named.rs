//! Selects a specification by name and constants, for callers such as the Python bindings.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::{
    AlternatingBit, Any, ChangRoberts, Ewd840, Paxos, Peterson, Philosophers, Pings, PrimaryBackup, Spec,
    TwoPhase,
};
use super::{
    alternating_bit, chang_roberts, ewd840, paxos, peterson, philosophers, primary_backup, two_phase,
};

/// The name of a specification, its constants, and an optional deliberate bug.
///
/// ```
/// use distlab_check::explore::specs::Named;
/// let named: Named = serde_json::from_str(r#"{"ewd840": {"nodes": 3}}"#).unwrap();
/// assert_eq!(named, Named::Ewd840 { nodes: 3, flaw: None });
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Named {
    /// Two-phase commit.
    TwoPhase {
        /// Number of resource managers: 1 to 15.
        managers: u32,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<two_phase::Flaw>,
    },
    /// Mutual exclusion of two processes.
    Peterson {
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<peterson::Flaw>,
    },
    /// The dining philosophers of Chandy and Misra.
    Philosophers {
        /// Number of philosophers: 2 to 8.
        seats: u8,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<philosophers::Flaw>,
    },
    /// Termination detection on a ring.
    Ewd840 {
        /// Number of nodes: 1 to 8.
        nodes: u8,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<ewd840::Flaw>,
    },
    /// Leader election on a ring.
    ChangRoberts {
        /// Number of nodes: 1 to 6.
        nodes: u8,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<chang_roberts::Flaw>,
    },
    /// The alternating bit protocol.
    AlternatingBit {
        /// Number of distinct values: 1 to 4.
        values: u8,
        /// Maximum number of messages in flight, and of acknowledgements in flight: 1 to 4.
        under_way: u8,
        /// Whether the channels can lose messages and acknowledgements.
        #[serde(default = "distlab_data::yes")]
        loss: bool,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<alternating_bit::Flaw>,
    },
    /// Clients that ping a server.
    Pings {
        /// Number of clients: 1 to 8.
        clients: u8,
        /// Number of pings per client: 1 to 80.
        pings: u8,
        /// Whether pings and responses can be lost.
        #[serde(default)]
        loss: bool,
    },
    /// Single-decree Paxos as a register.
    Paxos {
        /// Number of clients, each of which writes and then reads: 1 to 3.
        clients: u8,
        /// The deliberate bug, if any.
        #[serde(default)]
        flaw: Option<paxos::Flaw>,
    },
    /// Failover between a primary and a backup that can be partitioned.
    PrimaryBackup {
        /// The mechanism that decides which server continues alone.
        #[serde(default)]
        arbiter: primary_backup::Arbiter,
    },
}

/// An operation that is generic over the type of a specification.
pub trait Visitor {
    /// The result of the operation.
    type Out;
    /// Applies the operation to `spec`.
    fn visit<S: Spec>(self, spec: &S) -> Self::Out;
}

impl Named {
    /// Builds the specification.
    ///
    /// # Errors
    /// Fails if a constant is out of range.
    pub fn build(&self) -> Result<Any, Invalid> {
        Ok(match *self {
            Self::TwoPhase { managers, flaw } => Any::TwoPhase(TwoPhase::flawed(managers, flaw)?),
            Self::Peterson { flaw } => Any::Peterson(Peterson::new(flaw)),
            Self::Philosophers { seats, flaw } => Any::Philosophers(Philosophers::new(seats, flaw)?),
            Self::Ewd840 { nodes, flaw } => Any::Ewd840(Ewd840::new(nodes, flaw)?),
            Self::ChangRoberts { nodes, flaw } => Any::ChangRoberts(ChangRoberts::new(nodes, flaw)?),
            Self::AlternatingBit { values, under_way, loss, flaw } => {
                Any::AlternatingBit(AlternatingBit::new(values, under_way, loss, flaw)?)
            }
            Self::Pings { clients, pings, loss } => Any::Pings(Pings::new(clients, pings, loss)?),
            Self::Paxos { clients, flaw } => Any::Paxos(Paxos::new(clients, flaw)?),
            Self::PrimaryBackup { arbiter } => Any::PrimaryBackup(PrimaryBackup::new(arbiter)),
        })
    }

    /// Builds the specification and calls `visitor` with its concrete type.
    ///
    /// # Errors
    /// Fails if a constant is out of range.
    pub fn with<V: Visitor>(&self, visitor: V) -> Result<V::Out, Invalid> {
        Ok(self.build()?.with(visitor))
    }
}

/// The published state counts of a specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// The specification and its constants.
    pub named: Named,
    /// Number of distinct states.
    pub distinct: u64,
    /// Number of generated states, counted like [`Report::generated`](crate::explore::Report::generated).
    pub generated: u64,
    /// Depth of the state graph: the length in states of the longest shortest path from an initial state.
    pub depth: u32,
}

/// Returns the published state counts, one entry per specification and choice of constants.
pub fn published() -> Vec<Published> {
    let row = |named, distinct, generated, depth| Published { named, distinct, generated, depth };
    let two_phase = |managers| Named::TwoPhase { managers, flaw: None };
    vec![
        row(two_phase(3), 288, 1_146, 11),
        row(two_phase(4), 1_568, 8_258, 14),
        row(two_phase(5), 8_832, 58_146, 17),
        row(two_phase(6), 50_816, 402_306, 20),
        row(Named::Peterson { flaw: None }, 42, 77, 11),
        row(Named::Philosophers { seats: 5, flaw: None }, 67, 336, 29),
        row(Named::Ewd840 { nodes: 3, flaw: None }, 302, 1_817, 9),
        row(Named::Ewd840 { nodes: 4, flaw: None }, 1_566, 14_962, 12),
        row(Named::ChangRoberts { nodes: 3, flaw: None }, 137, 227, 10),
        row(Named::AlternatingBit { values: 2, under_way: 2, loss: true, flaw: None }, 240, 1_204, 10),
        row(Named::Paxos { clients: 1, flaw: None }, 265, 482, 14),
        row(Named::Paxos { clients: 2, flaw: None }, 16_668, 32_971, 21),
    ]
}

#[cfg(test)]
mod tests;
