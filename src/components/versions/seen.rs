//! Sets of dots (write IDs), stored as sorted *runs*: ranges of consecutive counts of one actor.
//!
//! Fast path: a [`Tail`] buffers the latest writes of a client, so that the runs are not copied for each
//! write. Without it, the default workload of `dl.Dynamo()` executes 7 % more instructions, and 16 clients
//! that only write 14 % more.
use std::borrow::Cow;
use std::fmt;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Invalid, NodeId, make_mut};
use serde::Serializer;
use triomphe::Arc;

use super::trie::Trie;
use super::{Actor, Dot};

/// A union with more runs than this is stored as a [`Trie`].
const MAX_RUNS: usize = 64;

/// A set of dots, stored as runs of consecutive counts for each actor.
///
/// Usually each actor has a single run that starts at 1, so the set is a version vector. Clones share their
/// storage. The set is compared, printed and serialized as its list of runs.
#[derive(Clone, Default, Deserialize)]
#[serde(try_from = "Saved")]
pub struct DotSet {
    /// The runs that are not in `tail`, or `None` if there are none.
    older: Option<Arc<[Run]>>,
    tail: Option<Tail>,
    /// The whole set as a trie, if it has many runs. `older` and `tail` are then `None`.
    trie: Option<Arc<Trie>>,
    /// An order-independent hash: the sum of the hashes (*weights*) of all dots. It is cached because sets
    /// are hashed far more often than they change.
    hash: u64,
}

/// The latest writes of a client that has seen only its own writes.
///
/// If other clients write too, the dots of these writes are not consecutive, and each adds a run. Buffering
/// them here means that the growing list of runs is copied only when the buffer is full.
#[derive(Clone, Copy)]
struct Tail {
    /// The latest request ID. The set contains this client's requests from 1 up to this one, and no other
    /// requests.
    request: Dot,
    /// The dot of the latest request. The set contains no later dot of this actor.
    dot: Dot,
    /// The counts of the preceding dots of the same actor, newest first. Unused slots are 0.
    earlier: [u32; 7],
}

impl Tail {
    /// Returns the buffer with one more write, or `None` if the buffer is full or the write does not follow
    /// the last one.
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

    /// Iterates over the buffered dots in ascending order.
    fn dots(&self) -> impl Iterator<Item = Dot> {
        let earlier = self.earlier.iter().rev().filter(|it| **it > 0);
        earlier.map(|&count| Dot { count, ..self.dot }).chain([self.dot])
    }

    #[inline]
    fn requests(&self) -> Run {
        Run { actor: self.request.actor, first: 1, last: self.request.count }
    }
}

/// The serialized form of a [`DotSet`].
#[derive(Deserialize)]
struct Saved(Vec<Run>);

impl TryFrom<Saved> for DotSet {
    type Error = Invalid;

    fn try_from(Saved(runs): Saved) -> Result<Self, Invalid> {
        match runs.iter().find(|it| !(1..=it.last).contains(&it.first)) {
            Some(run) => Err(Invalid::new("first", run.first, "a count from 1 to the last one of its run")),
            None => Ok(Self::of(runs)),
        }
    }
}
impl Serialize for DotSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct("Seen", &*self.runs())
    }
}
impl fmt::Debug for DotSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.runs().fmt(f)
    }
}
impl PartialEq for DotSet {
    fn eq(&self, other: &Self) -> bool {
        let is_shared =
            matches!((&self.trie, &other.trie), (Some(own), Some(other)) if Arc::ptr_eq(own, other));
        is_shared || self.hash == other.hash && self.runs() == other.runs()
    }
}
impl Eq for DotSet {}
distlab_sim::impl_by_key!([Ord], DotSet, |set| set.runs());
distlab_sim::impl_by_key!([Hash], DotSet, |set| set.hash);

/// A range of consecutive dots of one actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Run {
    /// The actor that issued the dots.
    pub actor: Actor,
    /// The first count.
    pub first: u32,
    /// The last count, inclusive.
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
    /// Returns the run's contribution to the set's hash. It is the difference of the hashes of the run's two
    /// ends, so it equals the sum of the contributions of the run's single dots.
    #[inline]
    fn weight(&self) -> u64 {
        // The trailing 0 adds a round of mixing. The hasher multiplies its last word only once, so without it
        // the differences would collide.
        let up_to = |count| Fingerprint::of(&(Dot { actor: self.actor, count }, 0));
        up_to(self.last).wrapping_sub(up_to(self.first.wrapping_sub(1)))
    }
    #[inline]
    fn has(&self, dot: Dot) -> bool {
        self.actor == dot.actor && (self.first..=self.last).contains(&dot.count)
    }
    /// Returns `true` if `next`, which must not start before this run, is adjacent to it or overlaps it.
    fn touches(&self, next: &Self) -> bool {
        self.actor == next.actor && next.first <= self.last.saturating_add(1)
    }
}

/// Returns the number of runs that start at or before `dot`.
fn count_up_to(runs: &[Run], dot: Dot) -> usize {
    runs.partition_point(|it| it.begin().rank() <= dot.rank())
}

/// Returns the last run that starts at or before `dot`.
fn last_up_to(runs: &[Run], dot: Dot) -> Option<&Run> {
    runs[..count_up_to(runs, dot)].last()
}

/// Appends a run that does not start before the last one, and merges the two if they touch.
fn push(runs: &mut Vec<Run>, run: Run) {
    match runs.last_mut() {
        Some(last) if last.touches(&run) => last.last = last.last.max(run.last),
        _ => runs.push(run),
    }
}

/// Returns the union of two sorted lists of runs.
fn merge(mut one: &[Run], mut other: &[Run]) -> Vec<Run> {
    let mut runs = Vec::with_capacity(one.len() + other.len());
    while let ([first, ..], [second, ..]) = (one, other) {
        if first.begin().rank() <= second.begin().rank() {
            push(&mut runs, *first);
            one = &one[1..];
        } else {
            push(&mut runs, *second);
            other = &other[1..];
        }
    }
    one.iter().chain(other).for_each(|run| push(&mut runs, *run));
    runs
}

fn shared(runs: &[Run]) -> Option<Arc<[Run]>> {
    (!runs.is_empty()).then(|| runs.into())
}

impl DotSet {
    /// Builds a set from runs that may be unsorted and may overlap.
    fn of(mut all: Vec<Run>) -> Self {
        all.sort(); // a merge sort, so concatenated sorted lists take linear time
        let mut runs = Vec::with_capacity(all.len());
        all.into_iter().for_each(|it| push(&mut runs, it));
        Self::of_sorted(&runs)
    }

    /// Builds a set from sorted runs that do not touch.
    fn of_sorted(runs: &[Run]) -> Self {
        let hash = runs.iter().map(Run::weight).fold(0, u64::wrapping_add);
        Self { older: shared(runs), tail: None, trie: None, hash }
    }

    #[inline]
    fn older(&self) -> &[Run] {
        self.older.as_deref().unwrap_or_default()
    }

    /// Returns the runs, sorted by actor and count.
    pub fn runs(&self) -> Cow<'_, [Run]> {
        if let Some(trie) = &self.trie {
            let mut runs = Vec::new();
            trie.each_run(&mut |run| push(&mut runs, run));
            return Cow::Owned(runs);
        }
        let Some(tail) = &self.tail else { return Cow::Borrowed(self.older()) };
        let (before, after) = self.older().split_at(count_up_to(self.older(), tail.dot));
        let mut runs = Vec::with_capacity(self.older().len() + tail.earlier.len() + 2);
        runs.push(tail.requests());
        runs.extend_from_slice(before);
        tail.dots().for_each(|it| push(&mut runs, Run::of(it)));
        runs.extend_from_slice(after);
        Cow::Owned(runs)
    }

    /// Returns `true` if the set contains `dot`.
    #[inline]
    pub fn has(&self, dot: Dot) -> bool {
        match &self.tail {
            Some(tail) if dot.actor.is_client() => tail.requests().has(dot),
            Some(tail) if tail.dot == dot => true,
            _ => self.search(dot),
        }
    }

    fn search(&self, dot: Dot) -> bool {
        self.tail.is_some_and(|tail| tail.dots().any(|it| it == dot))
            || last_up_to(self.older(), dot).is_some_and(|it| it.has(dot))
            || self.trie.as_ref().is_some_and(|it| it.has(dot))
    }

    /// Returns `true` if the set is a superset of `other`.
    pub fn has_all(&self, other: &Self) -> bool {
        let own = self.runs();
        let has = |run: &Run| {
            last_up_to(&own, run.begin()).is_some_and(|it| it.actor == run.actor && run.last <= it.last)
        };
        other.runs().iter().all(has)
    }

    /// Returns `true` if all request IDs in the set belong to `client`.
    #[inline]
    pub(super) fn has_only_requests_of(&self, client: NodeId) -> bool {
        match (&self.tail, &self.trie) {
            (Some(tail), _) => tail.request.actor.node == client,
            (_, Some(trie)) => trie.actors().take_while(|it| it.is_client()).all(|it| it.node == client),
            _ => self.older().iter().take_while(|it| it.actor.is_client()).all(|it| it.actor.node == client),
        }
    }

    /// Returns the greatest count of `actor`, or 0 if the set has none of its dots.
    #[inline]
    pub fn last(&self, actor: Actor) -> u32 {
        match (&self.tail, &self.trie) {
            (Some(tail), _) if tail.dot.actor == actor => tail.dot.count,
            (Some(tail), _) if tail.request.actor == actor => tail.request.count,
            (_, Some(trie)) => trie.last(actor),
            _ => {
                let last = last_up_to(self.older(), Dot { actor, count: u32::MAX });
                last.filter(|it| it.actor == actor).map_or(0, |it| it.last)
            }
        }
    }

    /// Returns the set extended by the request ID and the dot of one write.
    #[inline]
    pub fn with(&self, request: Option<Dot>, dot: Dot) -> Self {
        match self.tail.as_ref().zip(request).and_then(|(tail, request)| tail.with(request, dot)) {
            Some(tail) => self.with_tail(self.older.clone(), tail),
            None => self.copy_with(request, dot),
        }
    }

    /// Builds the set of `older` and `tail`. It must equal this set plus the latest write of `tail`, which
    /// must be new.
    #[inline]
    fn with_tail(&self, older: Option<Arc<[Run]>>, tail: Tail) -> Self {
        Self { older, tail: Some(tail), trie: None, hash: self.hash_with(tail.request, tail.dot) }
    }

    /// Returns the hash that the set would have with `request` and `dot`, neither of which it may contain
    /// yet.
    #[inline]
    fn hash_with(&self, request: Dot, dot: Dot) -> u64 {
        self.hash.wrapping_add(Run::of(request).weight()).wrapping_add(Run::of(dot).weight())
    }

    /// Returns `true` if this set equals `others` plus `request` and `dot`, which must be new. Compares only
    /// 64-bit hashes.
    #[inline]
    pub fn is_one_more(&self, others: &Self, request: Dot, dot: Dot) -> bool {
        self.hash == others.hash_with(request, dot)
    }

    fn copy_with(&self, request: Option<Dot>, dot: Dot) -> Self {
        if self.trie.is_some() {
            let mut all = self.clone();
            all.join_as_trie(&Self::of_dots(request.into_iter().chain([dot])));
            return all;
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
            return self.with_tail(shared(others), Tail { request, dot, earlier: [0; 7] });
        }
        let (mut all, mut hash) = (Vec::with_capacity(runs.len() + 2), self.hash);
        all.extend_from_slice(&runs);
        for dot in request.into_iter().chain([dot]) {
            if add(&mut all, dot) {
                hash = hash.wrapping_add(Run::of(dot).weight());
            }
        }
        Self { older: shared(&all), tail: None, trie: None, hash }
    }

    /// Adds all dots of `other`.
    pub fn join(&mut self, other: &Self) {
        if self.is_large() || other.is_large() {
            self.join_as_trie(other);
        } else if !self.has_all(other) {
            *self = Self::of_sorted(&merge(&self.runs(), &other.runs()));
        }
    }

    /// Returns the union of `sets` and `dots`. Unlike repeated joins, it hashes the runs of small sets only once.
    pub(super) fn union<'a>(sets: impl Iterator<Item = &'a Self>, dots: impl Iterator<Item = Dot>) -> Self {
        let (mut large, mut runs) = (None::<Self>, Vec::new());
        for set in sets.filter(|set| !set.is_empty()) {
            match &mut large {
                _ if !set.is_large() => runs = merge(&runs, &set.runs()),
                Some(all) => all.join_as_trie(set),
                None => large = Some(set.clone()),
            }
        }
        runs.extend(dots.map(Run::of));
        let rest = Self::of(runs);
        let Some(mut all) = large else { return rest };
        all.join_as_trie(&rest);
        all
    }

    /// Returns the number of its actors or, unless it is a trie, of its runs.
    pub(super) fn entries(&self) -> usize {
        self.trie.as_ref().map_or(self.older().len(), |trie| trie.actors().len())
    }

    fn is_empty(&self) -> bool {
        self.older.is_none() && self.tail.is_none() && self.trie.is_none()
    }

    fn is_large(&self) -> bool {
        self.trie.is_some() || self.older().len() > MAX_RUNS
    }

    /// Returns the set of some dots, given in any order.
    fn of_dots(dots: impl Iterator<Item = Dot>) -> Self {
        Self::of(dots.map(Run::of).collect())
    }

    fn to_trie(&self) -> Arc<Trie> {
        self.trie.clone().unwrap_or_else(|| Arc::new(Trie::of(&self.runs())))
    }

    fn join_as_trie(&mut self, other: &Self) {
        let (mut all, mut hash) = (self.trie.take().unwrap_or_else(|| self.to_trie()), self.hash);
        make_mut(&mut all).join(&other.to_trie(), &mut |run| hash = hash.wrapping_add(run.weight()));
        *self = Self { older: None, tail: None, trie: Some(all), hash };
    }
}

/// Inserts `dot` into sorted runs. Returns `true` if it was not present.
fn add(runs: &mut Vec<Run>, dot: Dot) -> bool {
    let (mut run, at) = (Run::of(dot), count_up_to(runs, dot));
    if runs[..at].last().is_some_and(|it| it.has(dot)) {
        return false;
    }
    if runs.get(at).is_some_and(|it| run.touches(it)) {
        run.last = runs.remove(at).last;
    }
    match runs[..at].last_mut() {
        Some(before) if before.touches(&run) => before.last = run.last,
        _ => runs.insert(at, run),
    }
    true
}
