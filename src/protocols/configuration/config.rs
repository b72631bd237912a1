//! How a configuration service is set up.
use distlab_components::configuration::Member;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

use crate::detector::Detector;

/// How the members of a service hang together: this decides what is to be done when one is lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scheme {
    /// The first leads, the others back it up.
    #[default]
    PrimaryBackup,
    /// Each follows the one before it.
    Chain,
    /// The first says in which order, and all answer.
    Active,
}

impl Scheme {
    /// Who must say how far they are before `left`, all of them among `before`, can go on.
    pub fn asks(self, before: &[Member], left: &[Member]) -> Vec<Member> {
        match self {
            // A new leader is needed: the one with the longest log.
            Self::PrimaryBackup | Self::Active if left.first() == before.first() => Vec::new(),
            Self::PrimaryBackup | Self::Active => left.to_vec(),
            // Somebody follows another one than before, who must know from where on.
            Self::Chain => {
                let followed = |it: &Member| before.iter().position(|other| other == it)?.checked_sub(1);
                let pairs =
                    left.windows(2).filter(|pair| followed(&pair[1]).map(|at| before[at]) != Some(pair[0]));
                pairs.map(|pair| pair[1]).collect()
            }
        }
    }
}

/// Who says which server goes on when several want to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Arbiter {
    /// The service, which numbers its configurations.
    #[default]
    Epoch,
    /// The notes' flag, which a server that has lost the primary tests and sets.
    Flag,
    /// Nobody: a server that has lost the primary goes on.
    Nobody,
}

/// How the service is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The members of the first configuration, in its order.
    pub servers: Vec<NodeId>,
    /// How they hang together.
    #[serde(default)]
    pub scheme: Scheme,
    /// What decides.
    #[serde(default)]
    pub arbiter: Arbiter,
    /// How it notices that a member is down.
    #[serde(default)]
    pub detector: Detector,
    /// How long a member may act without asking it, if members may.
    #[serde(default)]
    pub lease: Option<Time>,
    /// How long it waits for an answer before it asks again.
    pub retry: Span,
    /// The nodes of the service, if it has several.
    #[serde(default)]
    pub peers: Vec<NodeId>,
    /// The rule it breaks: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Lets whoever answers first lead, however short its log is.
    FirstLeads,
    /// When all were down, lets one go on whose disk is blank.
    BlankReturns,
    /// When all were down, lets one go on that did not belong any more.
    OutsiderReturns,
    /// Takes the place of a member while that has a lease.
    LeaseIgnored,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(nodes: &[u32]) -> Vec<Member> {
        nodes.iter().map(|node| Member { node: NodeId(*node), incarnation: 1 }).collect()
    }

    #[test]
    fn who_is_asked_hangs_on_who_was_lost() {
        let all = members(&[0, 1, 2, 3]);
        for (scheme, left, asked) in [
            (Scheme::PrimaryBackup, &[0, 2, 3][..], &[][..]),
            (Scheme::PrimaryBackup, &[1, 2, 3], &[1, 2, 3]),
            (Scheme::Chain, &[1, 2, 3], &[]),
            (Scheme::Chain, &[0, 1, 2], &[]),
            (Scheme::Chain, &[0, 2, 3], &[2]),
            (Scheme::Chain, &[0, 3], &[3]),
            (Scheme::Chain, &[0, 1, 2, 3], &[]),
        ] {
            assert_eq!(scheme.asks(&all, &members(left)), members(asked), "{scheme:?} {left:?}");
        }
    }
}
