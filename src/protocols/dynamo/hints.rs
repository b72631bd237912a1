//! Hint placement: chooses the nodes that store writes for unreachable owners.
//!
//! | policy | example (lecture notes, figure 2.61): owners G H A B C D E of eight nodes; A and B are down |
//! |---|---|
//! | [`Hints::Substitute`] | F for A; the coordinator G for B, because no other non-owner is left |
//! | [`Hints::Next`] | C for A, D for B |
//! | [`Hints::All`] | G H C D E for both |
//! | [`Hints::Coordinator`] | G for both |
use distlab_sim::NodeId;

use super::config::Hints;

/// Returns pairs of a hint holder and the unreachable owner that it replaces. `order` is the preference list,
/// whose first `n` nodes are the owners.
pub(super) fn hint_holders(
    policy: Hints,
    order: &[NodeId],
    n: usize,
    coordinator: NodeId,
    is_up: impl Fn(NodeId) -> bool,
) -> Vec<(NodeId, NodeId)> {
    let (owners, beyond) = order.split_at(n);
    let missing = owners.iter().copied().filter(|it| !is_up(*it));
    let up = || owners.iter().copied().filter(|it| is_up(*it));
    match policy {
        Hints::Off => Vec::new(),
        Hints::Coordinator => missing.map(|it| (coordinator, it)).collect(),
        Hints::All if up().next().is_some() => {
            missing.flat_map(|owner| up().map(move |holder| (holder, owner))).collect()
        }
        Hints::Substitute | Hints::All => {
            let mut others = beyond.iter().copied().filter(|it| is_up(*it));
            missing.map(|owner| (others.next().unwrap_or(coordinator), owner)).collect()
        }
        Hints::Next => {
            let mut chosen: Vec<(NodeId, NodeId)> = Vec::new();
            for owner in missing {
                let at = order.iter().position(|it| *it == owner).unwrap_or(0);
                let mut after = order[at..].iter().chain(&order[..at]).copied();
                let next = after.find(|it| is_up(*it) && !chosen.iter().any(|(holder, _)| holder == it));
                chosen.push((next.unwrap_or(coordinator), owner));
            }
            chosen
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pairs of holder and owner as text. Nodes are letters, and those in `down` are unreachable.
    fn chosen(policy: Hints, order: &str, n: usize, coordinator: char, down: &str) -> String {
        let id = |it: char| NodeId(it as u32);
        let order: Vec<NodeId> = order.chars().map(id).collect();
        let is_up = |it: NodeId| !down.chars().any(|other| id(other) == it);
        let letter = |it: NodeId| char::from_u32(it.0).unwrap();
        let pairs = hint_holders(policy, &order, n, id(coordinator), is_up);
        pairs.iter().map(|(holder, owner)| format!("{}{} ", letter(*holder), letter(*owner))).collect()
    }

    #[test]
    fn policies_choose_the_expected_hint_holders() {
        let ring = "GHABCDEF";
        assert_eq!(chosen(Hints::Next, ring, 7, 'G', "AB"), "CA DB ");
        assert_eq!(chosen(Hints::Substitute, ring, 7, 'G', "AB"), "FA GB ");
        assert_eq!(chosen(Hints::Coordinator, ring, 7, 'G', "AB"), "GA GB ");
        assert_eq!(chosen(Hints::All, "BCDA", 4, 'C', "B"), "CB DB AB ");
        assert_eq!(chosen(Hints::Substitute, "ABCDEFG", 3, 'D', "ABC"), "DA EB FC ");
        assert_eq!(chosen(Hints::All, "ABCDEFG", 3, 'D', "ABC"), "DA EB FC ");
        assert_eq!(chosen(Hints::Next, "ABCD", 3, 'D', "ABC"), "DA DB DC ");
        assert_eq!(chosen(Hints::Off, ring, 7, 'G', "AB"), "");
    }
}
