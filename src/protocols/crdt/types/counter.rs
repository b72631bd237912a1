//! The G-counter and the PN-counter.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap};

use crate::crdt::{Config, Mutant};

/// The totals of each replica's increments and decrements. Only that replica changes them, and both only
/// grow, so the greater of two totals is the newer one. A G-counter has no decrements.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Counter(SortedMap<NodeId, (u64, u64)>);

impl Counter {
    pub fn value(&self) -> i64 {
        self.0.values().fold(0, |sum, (up, down)| sum.wrapping_add_unsigned(*up).wrapping_sub_unsigned(*down))
    }

    /// Returns `true` if `node` stays within its share of the range of `i64`, so that no merge can overflow.
    pub fn has_room(&self, node: NodeId, amount: i64, replicas: usize) -> bool {
        let (up, down) = self.totals_with(node, amount);
        up.max(down) <= i64::MAX as u64 / replicas.max(1) as u64
    }

    fn totals_with(&self, node: NodeId, amount: i64) -> (u64, u64) {
        let (mut up, mut down) = self.0.get(&node).copied().unwrap_or_default();
        let total = if amount < 0 { &mut down } else { &mut up };
        *total = total.saturating_add(amount.unsigned_abs());
        (up, down)
    }

    pub fn add(&mut self, node: NodeId, amount: i64) {
        self.0.insert(node, self.totals_with(node, amount));
    }

    /// Returns a counter with only the totals of `node`.
    pub fn part_of(&self, node: NodeId) -> Self {
        Self([(node, self.totals_with(node, 0))].into())
    }

    pub fn merge(&mut self, other: &Self, config: &Config) {
        let join = if config.breaks(Mutant::MergeBySum) { u64::saturating_add } else { u64::max };
        for (node, (up, down)) in &other.0 {
            let own = self.0.entry(*node).or_default();
            *own = (join(own.0, *up), join(own.1, *down));
        }
    }
}
