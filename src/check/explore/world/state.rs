//! The encoding of a model state as an array of 32-bit words.
//!
//! ```text
//! budget left (4 words, two counts each) | cut | monitor | broken | nodes | operations | messages (2 words each)
//! ```
//! `cut` encodes the current partition and cut links, `monitor` is the id of the invariant monitor's state,
//! and `broken` is the id of the set of invariants that the last step violated. Messages are sorted by link.
//! Within a FIFO link they are in sending order, and within any other link they are sorted by content hash.
//! They are never sorted by id, because ids depend on thread scheduling.
use distlab_sim::NodeId;

/// An encoded state. Use [`WorldModel::view`](super::WorldModel::view) to read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State(pub(super) Box<[u32]>);

/// A state under construction.
pub(super) type Draft = smallvec::SmallVec<[u32; 64]>;

pub(super) const CUT: usize = 4;
pub(super) const MONITOR: usize = 5;
pub(super) const BROKEN: usize = 6;
pub(super) const NODES: usize = 7;

/// The kinds of events that a budget limits, in the order of their counters in a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spent {
    Crash,
    Recovery,
    Drop,
    Duplicate,
    Partition,
    Timeout,
    Lie,
}

/// The sentinel value of a budget counter that has no limit.
pub(super) const UNLIMITED: u32 = u16::MAX as u32;

/// Returns the remaining budget for `kind`.
pub(super) fn left(words: &[u32], kind: Spent) -> u32 {
    let index = kind as usize;
    words[index / 2] >> (16 * (index % 2)) & UNLIMITED
}

/// Decrements the remaining budget for `kind`, unless it is unlimited.
pub(super) fn spend(words: &mut [u32], kind: Spent) {
    let left = left(words, kind);
    debug_assert!(left > 0, "{kind:?} is not in the budget");
    if left != UNLIMITED {
        let index = kind as usize;
        words[index / 2] -= 1 << (16 * (index % 2));
    }
}

/// Packs the seven limits of a budget into the first words of a state, 16 bits each.
pub(super) fn budget(counts: [Option<u32>; 7]) -> [u32; CUT] {
    let mut words = [0; CUT];
    for (index, count) in counts.into_iter().enumerate() {
        words[index / 2] |= count.unwrap_or(UNLIMITED) << (16 * (index % 2));
    }
    words
}

/// The status of an operation that has not been invoked.
pub(super) const NOT_INVOKED: u32 = 0;
/// The status of an operation in progress. A completed operation has `ANSWERED` plus the id of its response.
pub(super) const OPEN: u32 = 1;
/// The status of an operation that was in progress when its node crashed, and that its client no longer waits for.
pub(super) const INTERRUPTED: u32 = 2;
pub(super) const ANSWERED: u32 = 3;

/// The offsets of the parts of a state.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub nodes: usize,
    pub ops: usize,
    /// Number of words per operation: its status and, with histories, the set of operations that completed
    /// before its invocation.
    pub op_words: usize,
}

impl Layout {
    pub fn op(&self, at: usize) -> usize {
        NODES + self.nodes + at * self.op_words
    }
    pub fn messages_offset(&self) -> usize {
        self.op(self.ops)
    }
    pub fn locals<'a>(&self, words: &'a [u32]) -> &'a [u32] {
        &words[NODES..NODES + self.nodes]
    }
    pub fn local(&self, words: &[u32], node: NodeId) -> u32 {
        words[NODES + node.index()]
    }
    /// Returns the in-flight messages as `[link, message]`.
    pub fn messages<'a>(&self, words: &'a [u32]) -> &'a [[u32; 2]] {
        words[self.messages_offset()..].as_chunks().0
    }
    /// Returns the bit set of the operations that had completed when operation `at` was invoked.
    pub fn answered_before(&self, words: &[u32], at: usize) -> u64 {
        let at = self.op(at);
        u64::from(words[at + 1]) | u64::from(words[at + 2]) << 32
    }
}

/// Encodes a directed link as `from << 16 | to`, so that links sort by sender first.
pub(super) fn link(from: NodeId, to: NodeId) -> u32 {
    from.0 << 16 | to.0
}

/// Returns the sender and the receiver of `link`.
pub(super) fn ends(link: u32) -> (NodeId, NodeId) {
    (NodeId(link >> 16), NodeId(link & 0xffff))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spending_decrements_only_finite_budgets() {
        let mut words = budget([Some(2), None, Some(0), Some(65_534), Some(1), None, Some(3)]);
        assert_eq!(left(&words, Spent::Crash), 2);
        spend(&mut words, Spent::Crash);
        spend(&mut words, Spent::Crash);
        spend(&mut words, Spent::Recovery);
        spend(&mut words, Spent::Duplicate);
        spend(&mut words, Spent::Partition);
        assert_eq!(words, budget([Some(0), None, Some(0), Some(65_533), Some(0), None, Some(3)]));
    }

    #[test]
    fn links_sort_by_sender_and_name_both_ends() {
        assert_eq!(ends(link(NodeId(7), NodeId(65_534))), (NodeId(7), NodeId(65_534)));
        assert!(link(NodeId(1), NodeId(9)) < link(NodeId(2), NodeId(0)));
    }
}
