//! Counters of generated states and of action coverage.
use super::model::Model;

/// Counters that can be summed over the parts of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) generated: u64,
    pub(super) terminal: u64,
    /// For each kind of action: the number of times it was taken, and the number of new states it produced.
    kinds: Vec<(u64, u64)>,
}

impl Tally {
    #[inline]
    fn of(&mut self, kind: u32) -> &mut (u64, u64) {
        let kind = kind as usize;
        if kind >= self.kinds.len() {
            self.kinds.resize(kind + 1, (0, 0));
        }
        &mut self.kinds[kind]
    }

    /// Counts a transition by an action of this kind.
    #[inline]
    pub(super) fn count(&mut self, kind: u32) {
        self.generated += 1;
        self.of(kind).0 += 1;
    }

    /// Undoes a call of [`Self::count`].
    pub(super) fn uncount(&mut self, kind: u32) {
        self.generated -= 1;
        self.of(kind).0 -= 1;
    }

    /// Counts a new state that was produced by an action of this kind.
    #[inline]
    pub(super) fn discover(&mut self, kind: u32) {
        self.of(kind).1 += 1;
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.generated += other.generated;
        self.terminal += other.terminal;
        for (kind, counts) in other.kinds.iter().enumerate() {
            let ours = self.of(kind as u32);
            ours.0 += counts.0;
            ours.1 += counts.1;
        }
    }

    pub(super) fn clear(&mut self) {
        (self.generated, self.terminal) = (0, 0);
        self.kinds.fill((0, 0));
    }

    /// Returns the counts of the action kinds that were taken, sorted by name. Sorting by kind ID would not
    /// be deterministic: a model may assign IDs on first use, in an order that depends on thread scheduling.
    pub(super) fn coverage<M: Model>(&self, model: &M) -> Vec<(String, u64, u64)> {
        let taken = self.kinds.iter().enumerate().filter(|(_, (taken, _))| *taken > 0);
        let mut coverage: Vec<_> =
            taken.map(|(kind, (taken, new))| (model.kind_name(kind as u32), *taken, *new)).collect();
        coverage.sort_unstable();
        coverage
    }
}
