//! The replicated growable array (RGA), for text.
use distlab_components::clocks::Lamport;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SharedMap, SortedSet};

/// The ID of a character: the Lamport timestamp of its insertion.
pub type Id = Lamport<NodeId>;

/// The ID of the start of the text, which is less than all others.
pub const ROOT: Id = Lamport::new(NodeId(0));

/// A tree in which the parent of a character is the one after which it was inserted. The text is its
/// pre-order traversal, with the newest sibling first.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Rga {
    /// The characters by parent and ID. One whose parent has not arrived yet is not visible. Copies of
    /// the state share it, since one may wait at a paused replica for each round.
    tree: SharedMap<(Id, Id), char>,
    /// The tombstones. A deleted character stays in the tree, because it may be a parent.
    pub deleted: SortedSet<Id>,
    /// The greatest counter of any ID.
    pub clock: u64,
}

impl Rga {
    /// Iterates over the characters of the text, in order.
    pub fn visible(&self) -> impl Iterator<Item = (Id, char)> {
        let children = |parent: Id| {
            // Children are newer than their parent. Skipping any others keeps a forged cycle out.
            let entries = self.tree.iter_after((parent, parent)).take_while(move |(key, _)| key.0 == parent);
            entries.map(|(key, character)| (key.1, *character)).filter(move |it| it.0 > parent)
        };
        let mut stack: Vec<_> = children(ROOT).collect();
        let all = std::iter::from_fn(move || stack.pop().inspect(|it| stack.extend(children(it.0))));
        all.filter(|it| !self.deleted.contains(&it.0))
    }

    /// Returns the number of characters, including the deleted ones.
    pub(super) fn inserted(&self) -> usize {
        self.tree.len()
    }

    /// Inserts `text` after `parent`, with the IDs that follow `id`.
    pub fn insert(&mut self, mut parent: Id, mut id: Id, text: &str) {
        for character in text.chars() {
            id.counter = id.counter.saturating_add(1);
            self.tree.insert((parent, id), character);
            parent = id;
        }
        self.clock = self.clock.max(id.counter);
    }

    pub fn merge(&mut self, other: &Self) {
        if self.tree.is_empty() {
            self.tree = other.tree.clone();
        } else {
            for (key, character) in other.tree.iter() {
                if self.tree.get(key) != Some(character) {
                    self.tree.insert(*key, *character);
                }
            }
        }
        self.deleted.extend(&other.deleted);
        self.clock = self.clock.max(other.clock);
    }
}
