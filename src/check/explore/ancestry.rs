//! A compact log of the predecessor of each state (about two bytes per state), used to rebuild
//! counterexamples.
//!
//! States are numbered in the order of discovery and expanded in the same order. So it is enough to log, for
//! each expanded state, the number of new successors and the index of the action that produced each: those
//! successors have the next free numbers. The predecessor of a state is found by scanning the log from the
//! nearest index mark. The states themselves are not stored; a path is rebuilt by replaying its actions from
//! the initial state. The first entry belongs to a virtual root whose successors are the initial states.
use super::model::Model;
use super::report::Failed;

/// Minimum number of log entries between two marks, the entries of the log's sparse index.
const MARK_EVERY: u64 = 1_024;

/// One step of a path: the index of an action, or of an initial state for the first step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) ordinal: u32,
    /// `true` if `ordinal` indexes all enabled actions, although partial-order reduction offered a subset.
    pub(super) full: bool,
}

#[derive(Clone, Copy, Default)]
struct Mark {
    entry: u64,
    child: u64,
    at: usize,
}

/// The predecessor log, with one entry per expanded state.
#[derive(Default)]
pub(super) struct Ancestry {
    bytes: Vec<u8>,
    marks: Vec<Mark>,
    entries: u64,
    children: u64,
}

/// Appends the log entry of one expanded state to `bytes`.
pub(super) fn write_entry(bytes: &mut Vec<u8>, full: bool, ordinals: impl ExactSizeIterator<Item = u32>) {
    distlab_data::put_number(bytes, (ordinals.len() as u64) << 1 | u64::from(full));
    for ordinal in ordinals {
        distlab_data::put_number(bytes, ordinal.into());
    }
}

/// Returns the encoded size in bytes of the header of an entry with `children` new successors.
pub(super) fn head_bytes(children: usize) -> u64 {
    length((children as u64) << 1)
}
pub(super) fn ordinal_bytes(ordinal: u32) -> u64 {
    length(ordinal.into())
}

fn length(number: u64) -> u64 {
    (64 - (number | 1).leading_zeros()).div_ceil(7).into()
}

fn read(bytes: &[u8], at: &mut usize) -> u64 {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = bytes[*at];
        *at += 1;
        number |= u64::from(byte & 127) << shift;
        if byte < 128 {
            return number;
        }
        shift += 7;
    }
}

impl Ancestry {
    /// Appends entries that were encoded by [`write_entry`].
    pub(super) fn append(&mut self, bytes: &[u8], entries: u64, children: u64) {
        if self.marks.last().is_none_or(|mark| self.entries >= mark.entry + MARK_EVERY) {
            self.marks.push(Mark { entry: self.entries, child: self.children, at: self.bytes.len() });
        }
        self.bytes.extend_from_slice(bytes);
        self.entries += entries;
        self.children += children;
    }

    /// Returns the number of entries.
    pub(super) fn entries(&self) -> u64 {
        self.entries
    }

    /// Returns the steps that lead to the state of log entry `entry`. Entry 0 is the virtual root, whose path
    /// is empty; entry `n` belongs to state `n - 1`.
    pub(super) fn steps_to(&self, mut entry: u64) -> Vec<Step> {
        let mut steps = Vec::new();
        while let Some(state) = entry.checked_sub(1) {
            let (parent, step) = self.parent(state);
            steps.push(step);
            entry = parent;
        }
        steps.reverse();
        steps
    }

    fn parent(&self, state: u64) -> (u64, Step) {
        assert!(state < self.children, "state {state} of {}", self.children);
        let mark = self.marks[self.marks.partition_point(|mark| mark.child <= state) - 1];
        let Mark { mut entry, mut child, mut at } = mark;
        loop {
            let head = read(&self.bytes, &mut at);
            let count = head >> 1;
            if state < child + count {
                for _ in child..state {
                    read(&self.bytes, &mut at);
                }
                let ordinal = read(&self.bytes, &mut at) as u32;
                return (entry, Step { ordinal, full: head & 1 == 1 });
            }
            for _ in 0..count {
                read(&self.bytes, &mut at);
            }
            child += count;
            entry += 1;
        }
    }
}

/// Replaces `actions` with the actions enabled in `state`, or with an ample subset of them (partial-order
/// reduction) if `reduced` is set. Returns `true` if the model reduced the list.
pub(super) fn list_actions<M: Model>(
    model: &M,
    state: &M::State,
    reduced: bool,
    actions: &mut Vec<M::Action>,
) -> Result<bool, M::Error> {
    actions.clear();
    model.actions(state, actions)?;
    Ok(reduced && model.reduce(state, actions)?)
}

/// A sequence of states and the actions between them.
pub(super) struct Path<M: Model> {
    pub(super) states: Vec<M::State>,
    pub(super) actions: Vec<M::Action>,
}

impl<M: Model> Path<M> {
    pub(super) fn new() -> Self {
        Self { states: Vec::new(), actions: Vec::new() }
    }

    /// Replays `steps` from the initial state. If the model is not deterministic and a step no longer exists,
    /// the path ends before that step.
    pub(super) fn follow(model: &M, steps: &[Step], reduced: bool) -> Result<Self, Failed<M>> {
        let mut path = Self::new();
        for step in steps {
            match path.extend_by(model, *step, reduced) {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => return Err(path.failed(error)),
            }
        }
        Ok(path)
    }

    /// Extends the path by one step. Returns `false` if there is no such step.
    pub(super) fn extend_by(&mut self, model: &M, step: Step, reduced: bool) -> Result<bool, M::Error> {
        let Some(state) = self.states.last() else {
            self.states.extend(model.initial()?.into_iter().nth(step.ordinal as usize));
            return Ok(!self.states.is_empty());
        };
        let mut actions = Vec::new();
        list_actions(model, state, reduced && !step.full, &mut actions)?;
        let Some(action) = actions.into_iter().nth(step.ordinal as usize) else { return Ok(false) };
        let Some(next) = model.next(state, &action)? else { return Ok(false) };
        self.actions.push(action);
        self.states.push(next);
        Ok(true)
    }

    /// Appends the action of a step whose successor could not be computed.
    pub(super) fn try_action(&mut self, model: &M, step: Step, reduced: bool) {
        let mut actions = Vec::new();
        let last = self.states.last();
        if last.is_some_and(|state| list_actions(model, state, reduced && !step.full, &mut actions).is_ok()) {
            self.actions.extend(actions.into_iter().nth(step.ordinal as usize));
        }
    }

    pub(super) fn failed(self, error: M::Error) -> Failed<M> {
        Failed { error, states: self.states, actions: self.actions }
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::Fingerprint;

    use super::*;

    #[test]
    fn finds_the_predecessor_of_every_state() {
        for seed in 0..20u64 {
            let random = |entry: u64, what: u64| Fingerprint::of(&(seed, entry, what));
            let mut ancestry = Ancestry::default();
            let mut parents: Vec<(u64, Step)> = Vec::new();
            let mut entry = 0;
            while entry <= parents.len() as u64 && entry < 5_000 {
                let (mut bytes, mut children) = (Vec::new(), 0);
                let batch = 1 + random(entry, 0) % 70;
                let begin = entry;
                while entry < begin + batch && entry <= parents.len() as u64 {
                    let count = if entry == 0 { 3 } else { random(entry, 1) % 4 };
                    let full = random(entry, 2).is_multiple_of(5);
                    let ordinals: Vec<u32> =
                        (0..count).map(|it| (it * (1 + random(entry, 3) % 9_000)) as u32).collect();
                    parents.extend(ordinals.iter().map(|&ordinal| (entry, Step { ordinal, full })));
                    write_entry(&mut bytes, full, ordinals.iter().copied());
                    let size = ordinals.iter().map(|it| ordinal_bytes(*it)).sum::<u64>();
                    children += count;
                    assert!(bytes.len() as u64 >= head_bytes(ordinals.len()) + size);
                    entry += 1;
                }
                ancestry.append(&bytes, entry - begin, children);
            }
            for (state, parent) in parents.iter().enumerate() {
                assert_eq!(ancestry.parent(state as u64), *parent);
            }
            let last = parents.len() as u64;
            let steps = ancestry.steps_to(last);
            assert_eq!(*steps.last().unwrap(), parents.last().unwrap().1);
            assert!(ancestry.steps_to(0).is_empty());
        }
    }
}
