//! Permutes the node and operation ids in a value of any type. The value is serialized, every [`NodeId`] and
//! [`OpId`] is replaced, and deserializing sorts its sorted collections again.
//!
//! A list index that stands for a node is not an id, and is not permuted. Nodes that hold such data fail the
//! symmetry check in `symmetry.rs`.
//!
//! Each thread reuses one serialization buffer, `DESK`, which does not affect any result. With a new buffer for each value,
//! `explore(symmetry=...)` of `dl.Rpc` takes 9 to 18 % longer.
use std::cell::Cell;

use distlab_data::source::Body;
use distlab_data::{Scratch, read_from, side_table};
use distlab_sim::{Data, NodeId, OpId};

/// A permutation of node and operation ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Renaming {
    /// The new id of each node, indexed by its old id.
    pub nodes: Vec<NodeId>,
    /// `(old, new)` pairs of operation ids. Other operations keep their id.
    pub ops: Vec<(OpId, OpId)>,
}

/// The names of the id types that are permuted.
const ID_TYPES: &[&str] = &["NodeId", "OpId"];

thread_local! { static DESK: Cell<Option<Scratch>> = const { Cell::new(None) } }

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

    /// Returns `value` with its ids permuted, or `None` if it cannot be deserialized from its own
    /// serialization.
    pub fn apply<T: Data>(&self, value: &T) -> Option<T> {
        let mut desk = DESK.take().unwrap_or_default();
        let renamed = side_table::with(|| {
            let tokens = desk.mark(value, ID_TYPES)?;
            read_from(&mut Body::new(tokens).renamed(&|mark, id| self.name(mark, id)))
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
    fn ids_are_permuted_everywhere_and_nothing_else_changes() {
        let nodes = vec![NodeId(1), NodeId(0), NodeId(2)];
        let renaming = Renaming { nodes, ops: vec![(OpId(4), OpId(5)), (OpId(5), OpId(4))] };
        assert_eq!(renaming.apply(&value(0, 1, 4)), Some(value(1, 0, 5)));
        assert_eq!(renaming.apply(&value(2, 1, 6)), Some(value(2, 0, 6)));
        let twice = renaming.apply(&value(0, 2, 5)).and_then(|it| renaming.apply(&it));
        assert_eq!(twice, Some(value(0, 2, 5)));
    }
}
