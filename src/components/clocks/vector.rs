//! Vector clocks: one counter per process, such that timestamps capture the happens-before order exactly.
use std::collections::BTreeMap;
use std::fmt::Debug;

use distlab_data::{Deserialize, Serialize};

use super::{Error, Relation};

/// The storage of a vector clock: a dense `Vec<u64>` for the processes `0..n`, or a sparse map in which
/// missing entries are 0.
pub trait Entries: Clone + Debug + Eq {
    /// The type that identifies a process.
    type Process: ?Sized;

    /// Increments the entry of `process`.
    fn tick(&mut self, process: &Self::Process) -> Result<(), Error>;

    /// Sets each entry to the maximum of itself and the entry in `other`.
    fn merge(&mut self, other: &Self) -> Result<(), Error>;

    /// Returns whether any entry is smaller than in `other`, and whether any is larger.
    fn differences(&self, other: &Self) -> Result<(bool, bool), Error>;
}

impl Entries for Vec<u64> {
    type Process = usize;

    fn tick(&mut self, process: &usize) -> Result<(), Error> {
        let processes = self.len();
        let entry = self.get_mut(*process).ok_or(Error::UnknownProcess { process: *process, processes })?;
        *entry = entry.checked_add(1).ok_or(Error::Overflow)?;
        Ok(())
    }

    fn merge(&mut self, other: &Self) -> Result<(), Error> {
        check_lengths(self, other)?;
        self.iter_mut().zip(other).for_each(|(mine, theirs)| *mine = (*mine).max(*theirs));
        Ok(())
    }

    fn differences(&self, other: &Self) -> Result<(bool, bool), Error> {
        check_lengths(self, other)?;
        let both = self.iter().zip(other);
        Ok(both.fold((false, false), |(less, more), (mine, theirs)| {
            (less | (mine < theirs), more | (mine > theirs))
        }))
    }
}

fn check_lengths(left: &[u64], right: &[u64]) -> Result<(), Error> {
    if left.len() == right.len() {
        return Ok(());
    }
    Err(Error::DifferentProcesses { left: left.len(), right: right.len() })
}

impl<P: Ord + Clone + Debug> Entries for BTreeMap<P, u64> {
    type Process = P;

    fn tick(&mut self, process: &P) -> Result<(), Error> {
        let entry = self.entry(process.clone()).or_insert(0);
        *entry = entry.checked_add(1).ok_or(Error::Overflow)?;
        Ok(())
    }

    fn merge(&mut self, other: &Self) -> Result<(), Error> {
        for (process, theirs) in other.iter().filter(|(_, it)| **it > 0) {
            let mine = self.entry(process.clone()).or_insert(0);
            *mine = (*mine).max(*theirs);
        }
        Ok(())
    }

    fn differences(&self, other: &Self) -> Result<(bool, bool), Error> {
        let exceeds = |left: &Self, right: &Self| {
            left.iter().any(|(process, count)| *count > right.get(process).copied().unwrap_or(0))
        };
        Ok((exceeds(other, self), exceeds(self, other)))
    }
}

/// A vector timestamp, which also serves as the clock of a process.
///
/// ```
/// use distlab_components::clocks::{Relation, Vector};
/// let start = Vector(vec![0, 0, 0]);
/// let sent = start.tick(&0).unwrap().tick(&0).unwrap().tick(&0).unwrap();
/// let received = start.receive(&sent, &1).unwrap();
/// assert_eq!(received.0, [3, 1, 0]); // notes, Example 3.3
/// assert_eq!(sent.relation(&received), Ok(Relation::Before));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Vector<E>(pub E);

impl<E: Entries> Vector<E> {
    /// Returns the timestamp of the next event of `process`. In the standard rule a send is an event; the
    /// lecture notes do not count it.
    pub fn tick(&self, process: &E::Process) -> Result<Self, Error> {
        let mut next = self.0.clone();
        next.tick(process)?;
        Ok(Self(next))
    }

    /// Returns the timestamp for receiving a message with the timestamp `message`: the element-wise maximum,
    /// with the entry of `process` incremented.
    pub fn receive(&self, message: &Self, process: &E::Process) -> Result<Self, Error> {
        self.merge(message)?.tick(process)
    }

    /// Returns the element-wise maximum.
    pub fn merge(&self, other: &Self) -> Result<Self, Error> {
        let mut all = self.0.clone();
        all.merge(&other.0)?;
        Ok(Self(all))
    }

    /// Returns the causal relation to `other`. `Before` means that no entry is larger and at least one is
    /// smaller.
    pub fn relation(&self, other: &Self) -> Result<Relation, Error> {
        Ok(match self.0.differences(&other.0)? {
            (false, false) => Relation::Equal,
            (true, false) => Relation::Before,
            (false, true) => Relation::After,
            (true, true) => Relation::Concurrent,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn dense(entries: &[u64]) -> Vector<Vec<u64>> {
        Vector(entries.to_vec())
    }

    #[test]
    fn example_3_3_is_reproduced_if_sends_are_not_events() {
        let start = dense(&[0, 0, 0]);
        let first = (0..3).fold(start.clone(), |clock, _| clock.tick(&0).unwrap());
        let second = start.receive(&first, &1).unwrap();
        assert_eq!(second.0, [3, 1, 0]);
        let second = second.tick(&1).unwrap();
        assert_eq!(second.0, [3, 2, 0]);
        let third = start.tick(&2).unwrap();
        assert_eq!(third.0, [0, 0, 1]);
        assert_eq!(third.receive(&second, &2).unwrap().0, [3, 2, 2]);
    }

    #[test]
    fn before_is_at_most_everywhere_and_less_somewhere() {
        let relation = |a: &[u64], b: &[u64]| dense(a).relation(&dense(b)).unwrap();
        assert_eq!(relation(&[1, 0], &[2, 0]), Relation::Before); // not all entries need be smaller
        assert_eq!(relation(&[0, 0], &[0, 0]), Relation::Equal);
        assert_eq!(relation(&[1, 0], &[0, 0]), Relation::After);
        assert_eq!(relation(&[0, 1], &[1, 0]), Relation::Concurrent);
    }

    #[test]
    fn dense_vectors_reject_unknown_processes_and_overflow() {
        let error = dense(&[1]).relation(&dense(&[1, 2])).unwrap_err();
        assert_eq!(error, Error::DifferentProcesses { left: 1, right: 2 });
        assert_eq!(dense(&[1]).tick(&1), Err(Error::UnknownProcess { process: 1, processes: 1 }));
        assert_eq!(dense(&[u64::MAX]).tick(&0), Err(Error::Overflow));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]
        #[test]
        fn sparse_and_dense_agree(a in prop::collection::vec(0..4_u64, 4), b in prop::collection::vec(0..4_u64, 4), p in 0..4_usize) {
            let sparse = |entries: &[u64]| {
                let named = entries.iter().enumerate().filter(|(_, it)| **it > 0);
                Vector(named.map(|(process, count)| (process, *count)).collect::<BTreeMap<_, _>>())
            };
            let (x, y) = (dense(&a), dense(&b));
            prop_assert_eq!(x.relation(&y), sparse(&a).relation(&sparse(&b)));
            prop_assert_eq!(x.relation(&y).unwrap(), y.relation(&x).unwrap().reversed());
            let received = x.receive(&y, &p).unwrap();
            prop_assert_eq!(&sparse(&received.0), &sparse(&a).receive(&sparse(&b), &p).unwrap());
            prop_assert_eq!(x.relation(&received).unwrap(), Relation::Before);
        }
    }
}
