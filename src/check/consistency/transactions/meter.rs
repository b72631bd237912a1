//! Tracks the cost of a check against its budget.
use super::Budget;

/// The error returned when the budget runs out, so that no verdict is possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exhausted;

/// Counts the steps of a check against its budget.
#[derive(Clone, Debug)]
pub struct Meter<'a> {
    budget: &'a Budget<'a>,
    spent: u64,
    last_poll: u64,
}

impl<'a> Meter<'a> {
    /// Number of steps between two polls of the budget's `stop` function.
    const POLL_INTERVAL: u64 = 4096;

    /// Creates a meter with no steps spent.
    pub fn new(budget: &'a Budget<'a>) -> Self {
        Self { budget, spent: 0, last_poll: 0 }
    }

    /// Adds `steps` to the count.
    ///
    /// # Errors
    /// Returns [`Exhausted`] if the count exceeds the state limit or the check was canceled.
    #[inline]
    pub fn spend(&mut self, steps: u64) -> Result<(), Exhausted> {
        self.spent += steps;
        if self.spent > self.budget.states {
            return Err(Exhausted);
        }
        if self.spent - self.last_poll < Self::POLL_INTERVAL {
            return Ok(());
        }
        self.last_poll = self.spent;
        if (self.budget.stop)() { Err(Exhausted) } else { Ok(()) }
    }

    /// Checks a total memory use of `bytes` against the limit.
    ///
    /// # Errors
    /// Returns [`Exhausted`] if it exceeds the limit.
    pub fn afford(&self, bytes: u64) -> Result<(), Exhausted> {
        if bytes > self.budget.memory_bytes { Err(Exhausted) } else { Ok(()) }
    }

    /// Returns the number of steps spent so far.
    pub fn spent(&self) -> u64 {
        self.spent
    }
}
