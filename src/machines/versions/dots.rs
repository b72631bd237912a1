//! The names of writes, and sets of them.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use serde::Serializer;
use smallvec::SmallVec;

use crate::sim::{Fingerprint, NodeId};

/// Who gives names to writes: a node, as long as it remembers which it has given. After that it goes on as another.
///
/// Clients come first in every order: of them there are few where a version's own line goes on, and those are looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Actor {
    /// Which node.
    pub node: NodeId,
    /// On which of its disks: in which of its lives that was blank. Of a client: in which of its lives.
    pub disk: u32,
    /// How often it has forgotten something there, counted from 1; 0: it is a client.
    pub turn: u32,
}

impl Actor {
    /// A node that has not forgotten anything.
    pub const fn new(node: NodeId) -> Self {
        Self { node, disk: 1, turn: 1 }
    }

    /// A client in one of its lives.
    pub const fn client(node: NodeId, life: u32) -> Self {
        Self { node, disk: life, turn: 0 }
    }

    /// Whether it names requests.
    #[inline]
    pub const fn is_client(self) -> bool {
        self.turn == 0
    }
}

impl Ord for Actor {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |it: &Self| (!it.is_client(), it.node, it.disk, it.turn);
        key(self).cmp(&key(other))
    }
}
impl PartialOrd for Actor {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The name of a write to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dot {
    /// Who took it.
    pub actor: Actor,
    /// Which of the actor's writes to this key, counted from 1.
    pub count: u32,
}

impl Dot {
    /// One number that orders dots as they are ordered: what is compared all the time.
    #[inline]
    pub(super) fn rank(self) -> u128 {
        let Actor { node, disk, turn } = self.actor;
        let serves = u64::from(turn > 0) << 63; // no world has so many nodes that this were part of a number
        let [high, low] = [
            serves | u64::from(node.0) << 32 | u64::from(disk),
            u64::from(turn) << 32 | u64::from(self.count),
        ];
        u128::from(high) << 64 | u128::from(low)
    }
}

/// In two words: there are many dots in messages.
impl Hash for Dot {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let rank = self.rank();
        state.write_u64((rank >> 64) as u64);
        state.write_u64(rank as u64);
    }
}

/// A set of dots: of each actor, runs of one after the other. Mostly there is one run an actor, from 1 on: a clock. A copy
/// shares them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Saved")]
pub struct Seen {
    runs: Arc<[Run]>,
    /// The sum of what its runs hash to: sets are hashed far more often than they change.
    hash: u64,
}

/// A set as it is written down.
#[derive(Deserialize)]
#[serde(rename = "Seen")]
struct Saved(Vec<Run>);

impl From<Saved> for Seen {
    fn from(Saved(runs): Saved) -> Self {
        Self::of(runs)
    }
}
impl Serialize for Seen {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct("Seen", self.runs())
    }
}
impl Ord for Seen {
    fn cmp(&self, other: &Self) -> Ordering {
        self.runs.cmp(&other.runs)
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    fn begin(&self) -> Dot {
        Dot { actor: self.actor, count: self.first }
    }
    /// A number for it alone: the sum of such numbers stands for a set.
    #[inline]
    fn hashed(&self) -> u64 {
        let mut hash = Fingerprint::new(u64::from(self.last));
        self.begin().hash(&mut hash);
        hash.finish()
    }
    #[inline]
    fn has(&self, dot: Dot) -> bool {
        self.actor == dot.actor && (self.first..=self.last).contains(&dot.count)
    }
}

impl Hash for Run {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.begin().hash(state);
        state.write_u32(self.last);
    }
}

/// Runs while dots are added, mostly without memory of their own.
type Draft = SmallVec<[Run; 64]>;

/// How many runs begin no later than a dot.
#[inline]
fn until(runs: &[Run], dot: Dot) -> usize {
    // Mostly what is asked about is the latest of all, or of the only client, whose run is the first.
    match runs {
        [first, second, ..] if first.actor == dot.actor && second.actor != dot.actor => {
            usize::from(first.first <= dot.count)
        }
        [.., last] if last.actor == dot.actor && last.first <= dot.count => runs.len(),
        _ => search(runs, dot),
    }
}

#[inline(never)]
fn search(runs: &[Run], dot: Dot) -> usize {
    runs.partition_point(|it| it.begin().rank() <= dot.rank())
}

/// Adds a dot; returns what that adds to the hash of the set.
fn add(runs: &mut Draft, dot: Dot) -> u64 {
    let (Dot { actor, count }, at) = (dot, until(runs, dot));
    let before = at.checked_sub(1).map(|it| runs[it]).filter(|it| it.actor == actor);
    if before.is_some_and(|it| count <= it.last) {
        return 0;
    }
    let (mut run, mut gone) = (Run { actor, first: count, last: count }, 0u64);
    if let Some(after) = runs.get(at).filter(|it| it.actor == actor && count + 1 == it.first) {
        (run.last, gone) = (after.last, after.hashed());
        runs.remove(at);
    }
    match before.filter(|it| it.last + 1 == count) {
        Some(before) => {
            (run.first, gone) = (before.first, gone.wrapping_add(before.hashed()));
            runs[at - 1] = run;
        }
        None if at == runs.len() => runs.push(run),
        None => runs.insert(at, run),
    }
    run.hashed().wrapping_sub(gone)
}

impl Seen {
    fn of(runs: Vec<Run>) -> Self {
        let hash = runs.iter().map(Run::hashed).fold(0, u64::wrapping_add);
        Self { runs: runs.into(), hash }
    }

    /// The runs, by actor and count.
    pub fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// Whether a dot is among them.
    #[inline]
    pub fn has(&self, dot: Dot) -> bool {
        until(&self.runs, dot).checked_sub(1).is_some_and(|at| self.runs[at].has(dot))
    }

    /// Whether all of another set are among them.
    pub fn has_all(&self, other: &Self) -> bool {
        other.runs.iter().all(|run| {
            let after = until(&self.runs, run.begin());
            let found = after.checked_sub(1).map(|at| self.runs[at]);
            found.is_some_and(|it| it.actor == run.actor && run.last <= it.last)
        })
    }

    /// The greatest count of an actor; 0 if there is none.
    #[inline]
    pub fn last(&self, actor: Actor) -> u32 {
        if let Some(last) = self.runs.last().filter(|it| it.actor == actor) {
            return last.last;
        }
        let after = until(&self.runs, Dot { actor, count: u32::MAX });
        after.checked_sub(1).map(|at| self.runs[at]).filter(|it| it.actor == actor).map_or(0, |it| it.last)
    }

    /// These and some more.
    #[inline]
    pub fn with(&self, dots: impl IntoIterator<Item = Dot>) -> Self {
        let (mut runs, mut hash) = (Draft::from_slice(&self.runs), self.hash);
        for dot in dots {
            hash = hash.wrapping_add(add(&mut runs, dot));
        }
        Self { runs: runs[..].into(), hash }
    }

    /// Adds all of another set.
    pub fn join(&mut self, other: &Self) {
        if other.runs.is_empty() || self.has_all(other) {
            return;
        }
        let mut all = [self.runs(), other.runs()].concat();
        all.sort_unstable();
        let mut runs: Vec<Run> = Vec::with_capacity(all.len());
        for run in all {
            match runs.last_mut() {
                Some(last) if last.actor == run.actor && run.first <= last.last.saturating_add(1) => {
                    last.last = last.last.max(run.last);
                }
                _ => runs.push(run),
            }
        }
        *self = Self::of(runs);
    }
}
