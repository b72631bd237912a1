//! A list stored in chunks of bounded length, called *runs*, so that an insertion or removal moves only the
//! rest of one run.
use std::cmp::Ordering;
use std::{mem, slice, vec};

use super::iter::Flat;

/// Either a single run, which may be empty, or several non-empty runs.
pub(super) enum Runs<T> {
    One(Vec<T>),
    Many(Box<Many<T>>),
}

pub(super) struct Many<T> {
    runs: Vec<Vec<T>>,
    len: usize,
}

/// The position of an item, or an insertion point, which may be at the end of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct At {
    pub run: usize,
    pub index: usize,
}

pub(super) type Items<'a, T> = Flat<slice::Iter<'a, T>, slice::Iter<'a, Vec<T>>>;
pub(super) type ItemsMut<'a, T> = Flat<slice::IterMut<'a, T>, slice::IterMut<'a, Vec<T>>>;
pub(super) type IntoItems<T> = Flat<vec::IntoIter<T>, vec::IntoIter<Vec<T>>>;

impl<T> Runs<T> {
    /// The maximum length of a run. Moving this many items takes about as long as a cache miss.
    pub const MAX_RUN_LEN: usize = if size_of::<T>() > 256 { 16 } else { 4096 / (size_of::<T>() + 8) };

    pub const fn new() -> Self {
        Self::One(Vec::new())
    }

    pub fn len(&self) -> usize {
        match self {
            Self::One(run) => run.len(),
            Self::Many(many) => many.len,
        }
    }

    /// Returns the runs. There is always at least one.
    pub fn runs(&self) -> &[Vec<T>] {
        match self {
            Self::One(run) => slice::from_ref(run),
            Self::Many(many) => &many.runs,
        }
    }

    fn runs_mut(&mut self) -> &mut [Vec<T>] {
        match self {
            Self::One(run) => slice::from_mut(run),
            Self::Many(many) => &mut many.runs,
        }
    }

    pub fn get(&self, at: At) -> &T {
        &self.runs()[at.run][at.index]
    }

    pub fn get_mut(&mut self, at: At) -> &mut T {
        &mut self.runs_mut()[at.run][at.index]
    }

    /// Returns the position after the last item.
    pub fn end(&self) -> At {
        let runs = self.runs();
        At { run: runs.len() - 1, index: runs.last().map_or(0, Vec::len) }
    }

    pub fn first(&self) -> Option<At> {
        (self.len() > 0).then(At::default)
    }

    pub fn last(&self) -> Option<At> {
        let At { run, index } = self.end();
        Some(At { run, index: index.checked_sub(1)? })
    }

    /// Finds an item by binary search with `compare`. Returns the item and its position, or the insertion
    /// point if there is no match.
    #[inline]
    pub fn search(&self, compare: impl Fn(&T) -> Ordering) -> Result<(At, &T), At> {
        match self {
            // Most maps of a node are this small. It saves 2 % of the instructions of a pool.
            Self::One(items) if items.len() <= 4 => {
                for (index, item) in items.iter().enumerate() {
                    match compare(item) {
                        Ordering::Less => {}
                        Ordering::Equal => return Ok((At { run: 0, index }, item)),
                        Ordering::Greater => return Err(At { run: 0, index }),
                    }
                }
                Err(At { run: 0, index: items.len() })
            }
            _ => self.search_many(compare),
        }
    }

    #[inline(never)]
    fn search_many(&self, compare: impl Fn(&T) -> Ordering) -> Result<(At, &T), At> {
        let (run, items, found) = match self {
            Self::One(items) => (0, items, items.binary_search_by(compare)),
            Self::Many(many) => {
                // A backlog is used mostly at its ends, so they are tried first. An overloaded pool gains 10 %.
                let (is_reached, last) = (|run: &Vec<T>| compare(&run[0]).is_le(), many.runs.len() - 1);
                let run = match &many.runs[1..] {
                    [.., run] if is_reached(run) => last,
                    [second, ..] if !is_reached(second) => 0,
                    later => match search_with_branches(later, |run| compare(&run[0])) {
                        Ok(index) => index + 1,
                        Err(index) => index,
                    },
                };
                (run, &many.runs[run], search_with_branches(&many.runs[run], compare))
            }
        };
        match found {
            Ok(index) => Ok((At { run, index }, &items[index])),
            Err(index) => Err(At { run, index }),
        }
    }

    /// Inserts `item` at `at`, and returns a mutable reference to it.
    #[inline(never)]
    pub fn insert(&mut self, mut at: At, item: T) -> &mut T {
        if self.runs()[at.run].len() >= Self::MAX_RUN_LEN {
            at = self.split_run(at);
        }
        let run = match self {
            Self::One(run) => run,
            Self::Many(many) => {
                many.len += 1;
                &mut many.runs[at.run]
            }
        };
        run.insert(at.index, item);
        &mut run[at.index]
    }

    /// Splits the full run that contains `at`, and returns the new position that corresponds to `at`.
    #[cold]
    fn split_run(&mut self, at: At) -> At {
        // When appending, start a new run, so that ascending insertions leave full runs.
        let cut = if at == self.end() { at.index } else { Self::MAX_RUN_LEN / 2 };
        let len = self.len();
        let mut runs = self.take_runs();
        let rest = runs[at.run].split_off(cut);
        runs.insert(at.run + 1, rest);
        *self = Self::Many(Box::new(Many { runs, len }));
        at.index.checked_sub(cut).map_or(at, |index| At { run: at.run + 1, index })
    }

    #[inline(never)]
    pub fn remove(&mut self, at: At) -> T {
        let run = &mut self.runs_mut()[at.run];
        // `remove` would call `memmove` even for the last item.
        let item = if at.index + 1 == run.len() { run.swap_remove(at.index) } else { run.remove(at.index) };
        if let Self::Many(many) = self {
            many.len -= 1;
            if many.runs[at.run].len() < Self::MAX_RUN_LEN / 4 {
                self.merge_run(at.run);
            }
        }
        item
    }

    /// Merges a short run with a neighbor that has room, so that memory and time stay proportional to the
    /// number of items.
    #[cold]
    fn merge_run(&mut self, run: usize) {
        let Self::Many(many) = self else { return };
        let (runs, first) = (&mut many.runs, run.saturating_sub(1));
        if runs[run].is_empty() {
            runs.remove(run);
        } else if runs[first].len() + runs[first + 1].len() <= Self::MAX_RUN_LEN / 2 {
            let mut second = runs.remove(first + 1);
            runs[first].append(&mut second);
        }
        if let [only] = &mut runs[..] {
            *self = Self::One(mem::take(only));
        }
    }

    fn take_runs(&mut self) -> Vec<Vec<T>> {
        match mem::replace(self, Self::new()) {
            Self::One(run) => vec![run],
            Self::Many(many) => many.runs,
        }
    }

    /// Builds a list from runs that may be short or empty, merging them where possible.
    #[cold]
    fn from_runs(runs: Vec<Vec<T>>) -> Self {
        let mut many = Many { runs: Vec::<Vec<T>>::new(), len: 0 };
        for mut run in runs {
            many.len += run.len();
            match many.runs.last_mut() {
                _ if run.is_empty() => {}
                Some(last) if last.len() + run.len() <= Self::MAX_RUN_LEN / 2 => last.append(&mut run),
                _ => many.runs.push(run),
            }
        }
        if many.runs.len() > 1 {
            Self::Many(Box::new(many))
        } else {
            Self::One(many.runs.pop().unwrap_or_default())
        }
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&mut T) -> bool) {
        self.runs_mut().iter_mut().for_each(|run| run.retain_mut(&mut keep));
        if let Self::Many(many) = self {
            *self = Self::from_runs(mem::take(&mut many.runs));
        }
    }

    /// Removes and returns all items from `at` on.
    pub fn split_off(&mut self, at: At) -> Self {
        let rest = self.runs_mut()[at.run].split_off(at.index);
        let Self::Many(many) = self else { return Self::One(rest) };
        let mut later = vec![rest];
        later.append(&mut many.runs.split_off(at.run + 1));
        *self = Self::from_runs(mem::take(&mut many.runs));
        Self::from_runs(later)
    }

    pub fn iter(&self) -> Items<'_, T> {
        match self {
            Self::One(run) => Flat::new(run.iter(), [].iter(), [].iter()),
            Self::Many(many) => Flat::new([].iter(), many.runs.iter(), [].iter()),
        }
    }

    pub fn iter_mut(&mut self) -> ItemsMut<'_, T> {
        Flat::new([].iter_mut(), self.runs_mut().iter_mut(), [].iter_mut())
    }

    pub fn into_items(self) -> IntoItems<T> {
        let (front, runs) = match self {
            Self::One(run) => (run, Vec::new()),
            Self::Many(many) => (Vec::new(), many.runs),
        };
        Flat::new(front.into_iter(), runs.into_iter(), vec::IntoIter::default())
    }

    /// Iterates over the items in `from..to`. Requires `from <= to`.
    pub fn between(&self, from: At, to: At) -> Items<'_, T> {
        match &self.runs()[from.run..=to.run] {
            [first, middle @ .., last] => {
                Flat::new(first[from.index..].iter(), middle.iter(), last[..to.index].iter())
            }
            only => Flat::new(only[0][from.index..to.index].iter(), [].iter(), [].iter()),
        }
    }

    /// Like [`between`](Self::between), but with mutable references.
    pub fn between_mut(&mut self, from: At, to: At) -> ItemsMut<'_, T> {
        match &mut self.runs_mut()[from.run..=to.run] {
            [first, middle @ .., last] => {
                Flat::new(first[from.index..].iter_mut(), middle.iter_mut(), last[..to.index].iter_mut())
            }
            only => Flat::new(only[0][from.index..to.index].iter_mut(), [].iter_mut(), [].iter_mut()),
        }
    }
}

impl At {
    /// Returns the position after this one, in the same run.
    pub fn next(self) -> Self {
        Self { index: self.index + 1, ..self }
    }
}

impl<T: Clone> Clone for Runs<T> {
    #[inline(never)]
    fn clone(&self) -> Self {
        match self {
            Self::One(run) => Self::One(copy(run)),
            Self::Many(many) => {
                let mut runs = Vec::new();
                many.runs.iter().for_each(|run| runs.push(copy(run)));
                Self::Many(Box::new(Many { runs, len: many.len }))
            }
        }
    }
}

/// Clones a run. Not inlined, so that the code that clones an item is generated only once.
#[inline(never)]
fn copy<T: Clone>(run: &[T]) -> Vec<T> {
    run.to_vec()
}

/// Like `binary_search_by`, which is branchless. With branches the CPU loads ahead in data that is not in its cache,
/// and an overloaded pool that cancels hedges gains over 10 %.
fn search_with_branches<T>(items: &[T], compare: impl Fn(&T) -> Ordering) -> Result<usize, usize> {
    let (mut low, mut high) = (0, items.len());
    while low < high {
        let middle = low.midpoint(high);
        match compare(&items[middle]) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal => return Ok(middle),
            Ordering::Greater => high = middle,
        }
    }
    Err(low)
}
