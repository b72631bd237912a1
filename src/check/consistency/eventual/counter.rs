//! The values to which a replicated counter may converge.
//!
//! A final read must return the sum of all successful updates and of some subset of the indeterminate ones.
use distlab_sim::{Outcome, Value};

use super::super::history::{Kind, number};
use super::super::spec::amount;
use super::super::transactions::{Exhausted, Meter};
use super::super::{Error, History};
use super::finals::is_read;

/// The updates of one counter.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Counter {
    /// The initial value plus all successful updates.
    pub sum: i128,
    /// The amounts of the indeterminate updates, by ascending magnitude.
    pub indeterminate: Vec<i128>,
    /// Whether some successful update has an amount other than zero, or some read shows a change.
    pub is_changed: bool,
    initial: i128,
}

impl Counter {
    /// Collects the updates among the `rows` of one key.
    ///
    /// # Errors
    /// Returns [`Error::BadOperation`] if an amount is not an integer, or the sum may overflow.
    pub fn new(history: &History, rows: &[u32]) -> Result<Self, Error> {
        let initial = number::as_integer(history.names.values.value(history.initial)).unwrap_or(0);
        let mut counter = Self { sum: initial, indeterminate: vec![], is_changed: false, initial };
        let mut magnitude = initial.saturating_abs();
        for row in rows.iter().copied().filter(|row| history.status[*row as usize] != Outcome::Fail) {
            let at = row as usize;
            if is_read(history, row) {
                let count = number::as_integer(history.names.values.value(history.result[at]));
                counter.is_changed |=
                    history.status[at] == Outcome::Ok && count.is_some_and(|count| count != initial);
                continue;
            }
            let by = amount(history, row)?;
            magnitude = magnitude.saturating_add(by.saturating_abs());
            if magnitude == i128::MAX {
                let problem = "the sum of all amounts must fit into 128 bits".to_owned();
                return Err(Error::BadOperation { row: at, what: history.describe(at), problem });
            }
            let by = if history.kind[at] == Kind::DECREMENT { -by } else { by };
            if history.status[at] == Outcome::Ok {
                counter.sum += by;
                counter.is_changed |= by != 0;
            } else {
                counter.indeterminate.push(by);
            }
        }
        // Small amounts close the gaps between the possible sums, so that there is soon only one range.
        counter.indeterminate.sort_unstable_by_key(|by| by.unsigned_abs());
        Ok(counter)
    }

    /// Returns the values that a final read may return, as disjoint inclusive ranges in ascending order.
    ///
    /// # Errors
    /// Returns [`Exhausted`] if the budget runs out. Small amounts give few ranges, but in general the problem
    /// is NP-complete (subset sum).
    pub fn acceptable(&self, meter: &mut Meter<'_>) -> Result<Vec<(i128, i128)>, Exhausted> {
        let mut ranges = vec![(self.sum, self.sum)];
        for by in &self.indeterminate {
            meter.spend(ranges.len() as u64)?;
            meter.afford(4 * size_of_val(ranges.as_slice()) as u64)?;
            let shifted: Vec<_> = ranges.iter().map(|(first, last)| (first + by, last + by)).collect();
            ranges.extend(shifted);
            ranges.sort(); // Merges the two sorted halves in linear time.
            ranges.dedup_by(|next, kept| {
                let touches = next.0 <= kept.1 + 1;
                kept.1 = if touches { kept.1.max(next.1) } else { kept.1 };
                touches
            });
        }
        Ok(ranges)
    }

    /// Returns the `finals` whose result is not [acceptable](Self::acceptable). Null is the initial value.
    ///
    /// # Errors
    /// Returns [`Exhausted`] if the budget runs out.
    pub fn wrong_reads(
        &self,
        history: &History,
        finals: &[u32],
        meter: &mut Meter<'_>,
    ) -> Result<Vec<u32>, Exhausted> {
        let returned = |row: &u32| match history.names.values.value(history.result[*row as usize]) {
            Value::Null => Some(self.initial),
            value => number::as_integer(value),
        };
        if finals.iter().all(|row| returned(row) == Some(self.sum)) {
            return Ok(vec![]);
        }
        let ranges = self.acceptable(meter)?;
        let is_acceptable = |count: i128| {
            ranges.get(ranges.partition_point(|range| range.1 < count)).is_some_and(|range| range.0 <= count)
        };
        Ok(finals.iter().copied().filter(|row| !returned(row).is_some_and(is_acceptable)).collect())
    }
}
