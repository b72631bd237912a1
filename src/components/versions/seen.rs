//! Sets of dots, stored as sorted runs.
//!
//! Fast path: a [`Line`] buffers the latest writes of a client, so that the runs are not copied for each write. Without it, the
//! default workload of `dl.Dynamo()` executes 7 % more instructions, and 16 clients that only write 14 % more.
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Invalid, NodeId};
use serde::Serializer;
use triomphe::Arc;

use super::trie::Trie;
use super::{Actor, Dot};

/// A union with more runs than this is stored as a [`Trie`].
const MOST_RUNS: usize = 64;

/// A set of dots: of each actor, runs of one after the other. Mostly there is one run an actor, from 1 on: a clock. A copy
/// shares them. It compares, prints and is saved as its runs.
#[derive(Clone, Default, Deserialize)]
#[serde(try_from = "Saved")]
pub struct Seen {
    /// All that the line does not have, if there are any.
    older: Option<Arc<[Run]>>,
    line: Option<Line>,
    /// The whole set, in place of `older` and `line`.
    trie: Option<Arc<Trie>>,
    /// The sum of what its dots weigh: sets are hashed far more often than they change.
    hash: u64,
}

/// The latest writes of a client that has seen none but its own. Among other writers each of them is a run of its own, and there
/// is no end to these: so they are noted here, and the runs are copied only now and then.
#[derive(Clone, Copy)]
struct Line {
    /// The last request. The set has all from the first to this one, and no others.
    request: Dot,
    /// The name that it was given. The set has no later one of this actor.
    dot: Dot,
    /// The counts that this actor gave to those before, the latest first; 0: none.
    earlier: [u32; 7],
}

impl Line {
    /// With one more write, if that goes on from the last one and there is room.
    #[inline]
    fn with(&self, request: Dot, dot: Dot) -> Option<Self> {
        let [a, b, c, d, e, f, 0] = self.earlier else { return None };
        let is_next =
            request.actor == self.request.actor && request.count.checked_sub(1) == Some(self.request.count);
        (is_next && dot.is_after(self.dot)).then_some(Self {
            request,
            dot,
            earlier: [self.dot.count, a, b, c, d, e, f],
        })
    }

    /// The names that were given, in their order.
    fn dots(&self) -> impl Iterator<Item = Dot> {
        let earlier = self.earlier.iter().rev().filter(|it| **it > 0);
        earlier.map(|&count| Dot { count, ..self.dot }).chain([self.dot])
    }

    #[inline]
    fn requests(&self) -> Run {
        Run { actor: self.request.actor, first: 1, last: self.request.count }
    }
}

/// A set as it is written down.
#[derive(Deserialize)]
#[serde(rename = "Seen")]
struct Saved(Vec<Run>);

impl TryFrom<Saved> for Seen {
    type Error = Invalid;

    fn try_from(Saved(runs): Saved) -> Result<Self, Invalid> {
        match runs.iter().find(|it| !(1..=it.last).contains(&it.first)) {
            Some(run) => Err(Invalid::new("first", run.first, "a count from 1 to the last one of its run")),
            None => Ok(Self::of(runs)),
        }
    }
}
impl Serialize for Seen {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct("Seen", &*self.runs())
    }
}
impl fmt::Debug for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.runs().fmt(f)
    }
}
impl PartialEq for Seen {
    fn eq(&self, other: &Self) -> bool {
        let is_shared =
            matches!((&self.trie, &other.trie), (Some(own), Some(other)) if Arc::ptr_eq(own, other));
        is_shared || self.hash == other.hash && self.runs() == other.runs()
    }
}
impl Eq for Seen {}
impl Ord for Seen {
    fn cmp(&self, other: &Self) -> Ordering {
        self.runs().cmp(&other.runs())
    }
}
impl PartialOrd for Seen {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Hash for Seen {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

/// Dots of one actor, one after the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Run {
    /// Whose.
    pub actor: Actor,
    /// The first count.
    pub first: u32,
    /// The last one.
    pub last: u32,
}

impl Run {
    #[inline]
    fn of(Dot { actor, count }: Dot) -> Self {
        Self { actor, first: count, last: count }
    }
    #[inline]
    fn begin(&self) -> Dot {
        Dot { actor: self.actor, count: self.first }
    }
    /// The hash of its end less that of its beginning: so a run weighs as much as its dots together.
    #[inline]
    fn weight(&self) -> u64 {
        // With a word after the count: what is hashed last is multiplied only once, and such differences repeat.
        let up_to = |count| Fingerprint::of(&(Dot { actor: self.actor, count }, 0));
        up_to(self.last).wrapping_sub(up_to(self.first.wrapping_sub(1)))
    }
    #[inline]
    fn has(&self, dot: Dot) -> bool {
        self.actor == dot.actor && (self.first..=self.last).contains(&dot.count)
    }
    /// Whether a run that begins no earlier touches or overlaps it.
    fn reaches(&self, next: &Self) -> bool {
        self.actor == next.actor && next.first <= self.last.saturating_add(1)
    }
}

/// How many runs begin no later than a dot.
fn until(runs: &[Run], dot: Dot) -> usize {
    runs.partition_point(|it| it.begin().rank() <= dot.rank())
}

/// The last run that begins no later than a dot.
fn last_until(runs: &[Run], dot: Dot) -> Option<&Run> {
    runs[..until(runs, dot)].last()
}

/// Adds a run that begins no earlier than the last one.
fn push(runs: &mut Vec<Run>, run: Run) {
    match runs.last_mut() {
        Some(last) if last.reaches(&run) => last.last = last.last.max(run.last),
        _ => runs.push(run),
    }
}

fn shared(runs: &[Run]) -> Option<Arc<[Run]>> {
    (!runs.is_empty()).then(|| runs.into())
}

impl Seen {
    /// The dots of runs that may overlap, in any order.
    fn of(mut all: Vec<Run>) -> Self {
        all.sort(); // merges lists that are sorted in one sweep
        let mut runs = Vec::with_capacity(all.len());
        all.into_iter().for_each(|it| push(&mut runs, it));
        let hash = runs.iter().map(Run::weight).fold(0, u64::wrapping_add);
        Self { older: shared(&runs), line: None, trie: None, hash }
    }

    #[inline]
    fn older(&self) -> &[Run] {
        self.older.as_deref().unwrap_or_default()
    }

    /// Does nothing. Kept so that existing callers compile.
    #[doc(hidden)]
    pub fn prefetch(&self) {}

    /// The runs, by actor and count.
    pub fn runs(&self) -> Cow<'_, [Run]> {
        if let Some(trie) = &self.trie {
            let mut runs = Vec::new();
            trie.each_run(&mut |run| push(&mut runs, run));
            return Cow::Owned(runs);
        }
        let Some(line) = &self.line else { return Cow::Borrowed(self.older()) };
        let (before, after) = self.older().split_at(until(self.older(), line.dot));
        let mut runs = Vec::with_capacity(self.older().len() + line.earlier.len() + 2);
        runs.push(line.requests());
        runs.extend_from_slice(before);
        line.dots().for_each(|it| push(&mut runs, Run::of(it)));
        runs.extend_from_slice(after);
        Cow::Owned(runs)
    }

    /// Whether a dot is among them.
    #[inline]
    pub fn has(&self, dot: Dot) -> bool {
        match &self.line {
            Some(line) if dot.actor.is_client() => line.requests().has(dot),
            Some(line) if line.dot == dot => true,
            _ => self.search(dot),
        }
    }

    fn search(&self, dot: Dot) -> bool {
        self.line.is_some_and(|line| line.dots().any(|it| it == dot))
            || last_until(self.older(), dot).is_some_and(|it| it.has(dot))
            || self.trie.as_ref().is_some_and(|it| it.has(dot))
    }

    /// Whether all of another set are among them.
    pub fn has_all(&self, other: &Self) -> bool {
        let own = self.runs();
        let has = |run: &Run| {
            last_until(&own, run.begin()).is_some_and(|it| it.actor == run.actor && run.last <= it.last)
        };
        other.runs().iter().all(has)
    }

    /// Whether all requests among them are of one client.
    #[inline]
    pub(super) fn has_only_requests_of(&self, client: NodeId) -> bool {
        match (&self.line, &self.trie) {
            (Some(line), _) => line.request.actor.node == client,
            (_, Some(trie)) => trie.actors().take_while(|it| it.is_client()).all(|it| it.node == client),
            _ => self.older().iter().take_while(|it| it.actor.is_client()).all(|it| it.actor.node == client),
        }
    }

    /// The greatest count of an actor; 0 if there is none.
    #[inline]
    pub fn last(&self, actor: Actor) -> u32 {
        match (&self.line, &self.trie) {
            (Some(line), _) if line.dot.actor == actor => line.dot.count,
            (Some(line), _) if line.request.actor == actor => line.request.count,
            (_, Some(trie)) => trie.last(actor),
            _ => {
                let last = last_until(self.older(), Dot { actor, count: u32::MAX });
                last.filter(|it| it.actor == actor).map_or(0, |it| it.last)
            }
        }
    }

    /// These and one more write, by both its names.
    #[inline]
    pub fn with(&self, request: Option<Dot>, dot: Dot) -> Self {
        match self.line.as_ref().zip(request).and_then(|(line, request)| line.with(request, dot)) {
            Some(line) => self.going_on(self.older.clone(), line),
            None => self.copy_with(request, dot),
        }
    }

    /// With the last write of a line, which is new, and other runs for what is not in that line.
    #[inline]
    fn going_on(&self, older: Option<Arc<[Run]>>, line: Line) -> Self {
        Self { older, line: Some(line), trie: None, hash: self.hash_with(line.request, line.dot) }
    }

    /// The hash of these and one more write, which is new by both its names.
    #[inline]
    fn hash_with(&self, request: Dot, dot: Dot) -> u64 {
        self.hash.wrapping_add(Run::of(request).weight()).wrapping_add(Run::of(dot).weight())
    }

    /// Whether these are others and one more write, which is new by both its names; as sure as a hash of 64 bits is.
    #[inline]
    pub fn is_one_more(&self, others: &Self, request: Dot, dot: Dot) -> bool {
        self.hash == others.hash_with(request, dot)
    }

    fn copy_with(&self, request: Option<Dot>, dot: Dot) -> Self {
        if self.trie.is_some() {
            return self.trie_union(&Self::of_dots(request.into_iter().chain([dot])));
        }
        let runs = self.runs();
        let (requests, others) = runs.split_at(runs.iter().take_while(|it| it.actor.is_client()).count());
        let is_next = |Dot { actor, count }: &Dot| match count {
            0 => false,
            1 => requests.is_empty(),
            _ => requests == [Run { actor: *actor, first: 1, last: count - 1 }],
        };
        if let Some(request) = request.filter(|it| it.actor.is_client() && is_next(it))
            && !dot.actor.is_client()
            && dot.count > self.last(dot.actor)
        {
            return self.going_on(shared(others), Line { request, dot, earlier: [0; 7] });
        }
        let (mut all, mut hash) = (Vec::with_capacity(runs.len() + 2), self.hash);
        all.extend_from_slice(&runs);
        for dot in request.into_iter().chain([dot]) {
            if add(&mut all, dot) {
                hash = hash.wrapping_add(Run::of(dot).weight());
            }
        }
        Self { older: shared(&all), line: None, trie: None, hash }
    }

    /// Adds all of another set.
    pub fn join(&mut self, other: &Self) {
        let is_large = |it: &Self| it.trie.is_some() || it.older().len() > MOST_RUNS;
        if is_large(self) || is_large(other) {
            *self = self.trie_union(other);
        } else if !self.has_all(other) {
            *self = Self::of([self.runs(), other.runs()].concat());
        }
    }

    /// Returns the set of some dots, given in any order.
    pub(super) fn of_dots(dots: impl Iterator<Item = Dot>) -> Self {
        Self::of(dots.map(Run::of).collect())
    }

    fn trie_union(&self, other: &Self) -> Self {
        let trie = |it: &Self| it.trie.clone().unwrap_or_else(|| Arc::new(Trie::of(&it.runs())));
        let mut hash = self.hash;
        let all = trie(self).union(&trie(other), &mut |run| hash = hash.wrapping_add(run.weight()));
        Self { older: None, line: None, trie: Some(Arc::new(all)), hash }
    }
}

/// Adds a dot. Whether it is new.
fn add(runs: &mut Vec<Run>, dot: Dot) -> bool {
    let (mut run, at) = (Run::of(dot), until(runs, dot));
    if runs[..at].last().is_some_and(|it| it.has(dot)) {
        return false;
    }
    if runs.get(at).is_some_and(|it| run.reaches(it)) {
        run.last = runs.remove(at).last;
    }
    match runs[..at].last_mut() {
        Some(before) if before.reaches(&run) => before.last = run.last,
        _ => runs.insert(at, run),
    }
    true
}
