//! Leader election on a unidirectional ring, won by the smallest id (Chang and Roberts, CACM 22(5), 1979).
//!
//! The model follows `MCChangRoberts.tla` in the TLA+ examples: node `i` has id `i`, any subset of the nodes
//! may initiate the election, and each node is weakly fair. With the published constant N = 3 it has 137
//! distinct states and depth 10.
use std::convert::Infallible;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, Value};

use super::Spec;
use super::packed::{has, mix, with_bit, word};
use crate::explore::{Model, Property};

const KINDS: [&str; 2] = ["n0", "n1"];
const MAX_NODES: usize = 6;

/// A model of the Chang-Roberts election.
#[derive(Clone, Debug)]
pub struct ChangRoberts {
    nodes: u8,
    flaw: Option<Flaw>,
    properties: Vec<Property>,
}

/// A deliberate bug in the algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flaw {
    /// A candidate forwards ids larger than its own, so their owners win too.
    ForwardsLarger,
    /// A candidate does not forward ids smaller than its own, so no node wins.
    SwallowsSmaller,
}

/// Bit sets of ids: those in flight to each node, and the nodes that have started, are initiators, are still
/// candidates, and have won.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    inbox: [u8; MAX_NODES],
    begun: u8,
    initiator: u8,
    candidate: u8,
    won: u8,
}

/// An action of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A node starts, and sends its own id if it is an initiator.
    Begin(u8),
    /// A node receives one of the ids in its inbox.
    Take {
        /// The receiving node.
        node: u8,
        /// The received id.
        name: u8,
    },
}

impl ChangRoberts {
    /// Creates a ring of `nodes` nodes.
    ///
    /// # Errors
    /// Fails if `nodes` is not between 1 and 6.
    pub fn new(nodes: u8, flaw: Option<Flaw>) -> Result<Self, Invalid> {
        if !(1..=MAX_NODES).contains(&usize::from(nodes)) {
            return Err(Invalid::new("nodes", nodes, "1 to 6"));
        }
        let properties = vec![
            Property::always("only the smallest who started wins, and all others have lost"),
            Property::sometimes("somebody wins"),
            Property::eventually("somebody wins if anybody started"),
        ];
        Ok(Self { nodes, flaw, properties })
    }

    fn correct(state: &State) -> bool {
        let smallest = state.initiator & state.initiator.wrapping_neg();
        state.won == 0 || (state.won == smallest && state.candidate == 0)
    }
}

impl Model for ChangRoberts {
    type State = State;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        let state =
            |initiator| State { inbox: [0; MAX_NODES], begun: 0, initiator, candidate: initiator, won: 0 };
        Ok((0..1 << self.nodes).map(state).collect())
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        for node in 0..self.nodes {
            if has(state.begun, node) {
                let names = (0..self.nodes).filter(|it| has(state.inbox[usize::from(node)], *it));
                actions.extend(names.map(|name| Action::Take { node, name }));
            } else {
                actions.push(Action::Begin(node));
            }
        }
        Ok(())
    }

    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Infallible> {
        let mut next = *state;
        let (node, name, forward) = match *action {
            Action::Begin(node) => {
                next.begun |= 1 << node;
                (node, node, has(state.initiator, node))
            }
            Action::Take { node, name } => {
                let own = &mut next.inbox[usize::from(node)];
                *own = with_bit(*own, name, false);
                (node, name, self.receive(&mut next, node, name))
            }
        };
        if forward {
            next.inbox[usize::from((node + 1) % self.nodes)] |= 1 << name;
        }
        Ok(Some(next))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        let sets = [state.begun, state.initiator, state.candidate, state.won];
        mix(word(state.inbox.into_iter().chain(sets).map(|it| (it.into(), MAX_NODES as u32))), lane)
    }

    fn kind(&self, action: &Action) -> u32 {
        matches!(action, Action::Take { .. }).into()
    }
    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }
    fn fairness(&self, _: &State, action: &Action) -> Option<u64> {
        let (Action::Begin(node) | Action::Take { node, .. }) = action;
        Some((*node).into())
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        Ok(match property {
            0 => Self::correct(state),
            1 => state.won != 0,
            _ => state.won != 0 || state.initiator == 0,
        })
    }
}

impl ChangRoberts {
    /// Handles the id `name` at `node`, and returns `true` if the node forwards it.
    fn receive(&self, next: &mut State, node: u8, name: u8) -> bool {
        let lost = !has(next.candidate, node) && !has(next.won, node);
        lost || self.contend(next, node, name)
    }

    /// Handles the id `name` at a candidate or winner, and returns `true` if the node forwards it.
    fn contend(&self, next: &mut State, node: u8, name: u8) -> bool {
        let candidate = with_bit(next.candidate, node, false);
        if name < node {
            (next.candidate, next.won) = (candidate, with_bit(next.won, node, false));
            return self.flaw != Some(Flaw::SwallowsSmaller);
        }
        if name == node {
            (next.candidate, next.won) = (candidate, next.won | (1 << node));
            return false;
        }
        self.flaw == Some(Flaw::ForwardsLarger)
    }
}

impl Spec for ChangRoberts {
    fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        let names = |set: u8| -> Value {
            (0..self.nodes).filter(|it| has(set, *it)).map(|it| Value::from(i64::from(it) + 1)).collect()
        };
        let standing = |node| {
            let words = [(state.candidate, "cand"), (state.won, "won")];
            Value::from(words.iter().find(|(set, _)| has(*set, node)).map_or("lost", |(_, word)| word))
        };
        vec![
            ("msgs", state.inbox[..self.nodes.into()].iter().map(|it| names(*it)).collect()),
            ("begun", names(state.begun)),
            ("initiator", names(state.initiator)),
            ("state", (0..self.nodes).map(standing).collect()),
        ]
    }
    fn show_action(&self, action: &Action) -> String {
        match action {
            Action::Begin(node) => format!("n0({})", node + 1),
            Action::Take { node, name } => format!("n1({}) takes {}", node + 1, name + 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::reference::explore;
    use super::*;

    #[test]
    fn two_winners_are_found() {
        for nodes in 1..=4 {
            let found = explore(&ChangRoberts::new(nodes, None).unwrap()).found;
            assert_eq!((found.violated, found.unseen, found.avoided), (vec![], vec![], vec![]));
        }
        let found = explore(&ChangRoberts::new(3, Some(Flaw::ForwardsLarger)).unwrap()).found;
        assert_eq!(found.violated, ["only the smallest who started wins, and all others have lost"]);
    }

    #[test]
    fn no_node_wins_if_smaller_ids_are_dropped() {
        let found = explore(&ChangRoberts::new(3, Some(Flaw::SwallowsSmaller)).unwrap()).found;
        assert_eq!(found.violated, [""; 0]);
        assert_eq!(found.avoided, ["somebody wins if anybody started"]);
    }
}
