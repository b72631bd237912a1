//! Round-robin scheduling of the searches on independent objects. A violation in one object is found quickly,
//! however expensive the other objects are.
use super::budget::Budget;

/// State limit of a search in the first round, in addition to two states per operation.
const INITIAL_STATES: u64 = 1_000;

/// Factor by which the state limit grows in each round. All rounds together cost little more than the last
/// one.
const GROWTH: u64 = 16;

/// The unfinished searches and the state limit of the current round.
pub struct Rounds {
    /// IDs of the unfinished searches, in ascending order of their number of operations.
    waiting: Vec<usize>,
    scale: u64,
}

impl Rounds {
    /// Creates a schedule for searches given as (ID, number of operations).
    pub fn new(searches: impl IntoIterator<Item = (usize, usize)>) -> Self {
        let mut searches: Vec<(usize, usize)> =
            searches.into_iter().map(|(search, size)| (size, search)).collect();
        searches.sort_unstable();
        Self { waiting: searches.into_iter().map(|it| it.1).collect(), scale: 1 }
    }

    /// Returns the IDs of the searches to run in this round.
    pub fn waiting(&self) -> &[usize] {
        &self.waiting
    }

    /// Returns `true` in the first round.
    pub fn is_first(&self) -> bool {
        self.scale == 1
    }

    /// Returns this round's budget for a search over `size` operations. The last remaining search gets the
    /// whole budget.
    pub fn budget<'a>(&self, budget: &Budget<'a>, size: usize) -> Budget<'a> {
        // The memory limit must not depend on the number of threads.
        let memory_bytes = budget.memory_bytes / self.waiting.len().clamp(1, 8) as u64;
        let states = match self.waiting.len() {
            1 => budget.states,
            _ => budget.states.min(self.allowance(size)),
        };
        Budget { states, memory_bytes, ..*budget }
    }

    /// Returns the state limit in this round for a search over `size` operations.
    pub fn allowance(&self, size: usize) -> u64 {
        self.scale.saturating_mul(INITIAL_STATES + 2 * size as u64)
    }

    /// Starts the next round, keeping only the searches for which `unfinished` returns `true`.
    pub fn next(&mut self, unfinished: impl Fn(usize) -> bool) {
        self.waiting.retain(|search| unfinished(*search));
        self.scale = self.scale.saturating_mul(GROWTH);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_searches_run_first_and_the_last_one_gets_the_whole_budget() {
        let mut rounds = Rounds::new([(0, 500), (1, 10), (2, 10)]);
        assert_eq!(rounds.waiting(), [1, 2, 0]);
        let budget = Budget { states: 10_000_000, ..Budget::default() };
        assert_eq!(rounds.budget(&budget, 500).states, 2_000);
        rounds.next(|it| it != 2);
        assert_eq!((rounds.waiting(), rounds.budget(&budget, 500).states), (&[1, 0][..], 32_000));
        rounds.next(|it| it == 0);
        assert_eq!(rounds.budget(&budget, 500).states, 10_000_000);
    }
}
