//! Detects nondeterministic state machines: replicas that have applied the same entries must be equal
//! (StateMachineSafety).
//!
//! Built-in machines are deterministic. A user-defined one may draw random numbers, read a clock or iterate
//! over a set in address order, so that equal logs give different states. The monitor keeps the states at the
//! latest indices that servers have reached. A divergence persists, so comparing at some indices is enough.

use distlab_components::store::{Custom, Machine};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Bytes, NodeId, SortedMap, StepKind};

/// Maximum number of states to keep.
const MAX_STATES: usize = 64;

/// Recent states of user-defined state machines.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct States {
    /// For each applied index, the first server that was seen there and its serialized state.
    at: SortedMap<u64, (NodeId, Bytes)>,
    /// The incarnation and applied index of each server after its last step.
    stood: SortedMap<NodeId, (u32, u64)>,
}

impl States {
    /// Compares the state of a server that has applied `index` with the first state seen at that index.
    pub fn check(
        &mut self,
        node: NodeId,
        kind: StepKind,
        incarnation: u32,
        index: u64,
        machine: &Machine,
        report: &mut Vec<Broken>,
    ) {
        let Machine::Custom(machine) = machine else { return };
        if kind == StepKind::Edited {
            // A manual edit has replaced the history.
            *self = Self::default();
        } else if self.stood.get(&node) == Some(&(incarnation, index)) {
            return;
        }
        self.stood.insert(node, (incarnation, index));
        let state = machine.state();
        let Some((other, known)) = self.at.get(&index) else {
            self.at.insert(index, (node, state));
            if self.at.len() > MAX_STATES {
                self.at.pop_first();
            }
            return;
        };
        if *known != state {
            let expected = Custom::in_state(machine.kind(), known).map(|it| it.show()).unwrap_or_default();
            let actual = machine.show();
            let detail = format!(
                "after entry {index} the state machine of node {node:?} is {actual}, that of node {other:?} was {expected}: \
                 apply() is not deterministic"
            );
            report.push(Broken { invariant: "StateMachineSafety".into(), detail });
        }
    }
}
