//! Data in which nodes, and operations, have changed their names: whatever a value is made of, every [`NodeId`] and
//! [`OpId`] in it is found as it is written down, and what is read back is sorted anew where it is sorted.
//!
//! A place in a list that stands for a node is no name, and stays where it is: such data is not what it should be
//! afterwards, and nodes that hold some do not pass for alike (`symmetry.rs`).
//!
//! Each thread reuses one serialization buffer, `DESK`, which does not affect any result. With a new buffer for each value,
//! `explore(symmetry=...)` of `dl.Rpc` takes 9 to 18 % longer.
use std::cell::Cell;

use distlab_data::source::Body;
use distlab_data::{Desk, aside, take};
use distlab_sim::{Data, NodeId, OpId};

/// New names for nodes and operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Renaming {
    /// By id.
    pub nodes: Vec<NodeId>,
    /// By number; those that are not there keep theirs.
    pub ops: Vec<(OpId, OpId)>,
}

/// The types whose values are names.
const NAMES: &[&str] = &["NodeId", "OpId"];

thread_local! { static DESK: Cell<Option<Desk>> = const { Cell::new(None) } }

impl Renaming {
    pub fn node(&self, id: NodeId) -> NodeId {
        self.nodes.get(id.index()).copied().unwrap_or(id)
    }

    fn op(&self, id: u64) -> u64 {
        self.ops.iter().find(|(from, _)| from.0 == id).map_or(id, |(_, to)| to.0)
    }

    fn name(&self, mark: u8, id: u64) -> u64 {
        match (mark, u32::try_from(id)) {
            (0, Ok(id)) => self.node(NodeId(id)).0.into(),
            _ => self.op(id),
        }
    }

    /// The value with new names. `None`: it does not read back what it has written.
    pub fn apply<T: Data>(&self, value: &T) -> Option<T> {
        let mut desk = DESK.take().unwrap_or_default();
        let renamed = aside::with(|| {
            let tokens = desk.mark(value, NAMES)?;
            take(&mut Body::new(tokens).renamed(&|mark, id| self.name(mark, id)))
        });
        DESK.set(Some(desk));
        renamed.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};
    use std::sync::Arc;

    use distlab_data::{Deserialize, Serialize};
    use distlab_sim::Value;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    enum Any {
        Unit,
        One(NodeId),
        Two(NodeId, u32),
        Named { to: Option<NodeId>, number: u32 },
    }

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    struct Everything {
        set: BTreeSet<NodeId>,
        map: BTreeMap<(u64, NodeId), Arc<[Any]>>,
        ops: Vec<(OpId, u64)>,
        text: String,
        value: Value,
        pair: (NodeId, i128),
        unit: (),
    }

    fn value(a: u32, b: u32, op: u64) -> Everything {
        let [x, y] = [a, b].map(NodeId);
        let all = vec![Any::Unit, Any::One(x), Any::Two(y, 1), Any::Named { to: Some(x), number: 0 }];
        Everything {
            set: [x, NodeId(7)].into(),
            map: [((1, x), all.clone().into()), ((1, y), all.into())].into(),
            ops: vec![(OpId(op), 4)],
            text: "a node is called 1".into(),
            value: Value::from_iter([1.into(), "x".into()]),
            pair: (y, -1),
            unit: (),
        }
    }

    #[test]
    fn names_change_wherever_they_are_and_nothing_else_does() {
        let nodes = vec![NodeId(1), NodeId(0), NodeId(2)];
        let renaming = Renaming { nodes, ops: vec![(OpId(4), OpId(5)), (OpId(5), OpId(4))] };
        assert_eq!(renaming.apply(&value(0, 1, 4)), Some(value(1, 0, 5)));
        assert_eq!(renaming.apply(&value(2, 1, 6)), Some(value(2, 0, 6)));
        let twice = renaming.apply(&value(0, 2, 5)).and_then(|it| renaming.apply(&it));
        assert_eq!(twice, Some(value(0, 2, 5)));
    }
}
