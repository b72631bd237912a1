//! Versions of a value that is written in several places: who had seen what, and which versions that leaves.
//!
//! Whoever writes says what it has read: a [`Context`]. What is written is a [`Version`] with a name of its own, its *dot*: which
//! node took it, and which of that node's writes to this key it is. Versions that were written without knowledge of each other
//! are [`Siblings`]: all of them stay, until somebody who has read them writes what replaces them.
//!
//! | rule | a version goes when another one's | |
//! |---|---|---|
//! | [`Rule::Dotted`] | writer had seen exactly it | Preguiça et al., *Dotted Version Vectors* (2010) |
//! | [`Rule::Vector`] | clock is nowhere behind its own | DeCandia et al., *Dynamo* (2007), section 4.4 |
//! | [`Rule::Timestamp`] | time is later | last write wins |
//!
//! Only the first loses nothing. A vector clock says "all writes that this node took, up to that one", also those that the
//! writer had not seen: two clients that write through one node replace each other's values.
//!
//! A client that gets no answer asks another node, and then both may take its write, each under a dot of its own. So a write
//! has a second name, its *request*, which the client gives. By that all know it again: of two versions of one request one
//! stays, and who has seen either has seen both.
//!
//! ```
//! use distlab_machines::versions::{Actor, Context, Rule, Siblings};
//! use distlab_sim::NodeId;
//!
//! let (node, rule) = (Actor::new(NodeId(0)), Rule::Dotted);
//! let first = Siblings::default().with(rule.version(&Siblings::default(), &Context::default(), node, Some(1.into()), 0));
//! let seen = first.context(); // both of two clients have read it
//! let one = first.with(rule.version(&first, &seen, node, Some(2.into()), 0));
//! let both = one.with(rule.version(&one, &seen, node, Some(3.into()), 0));
//! assert_eq!(both.values(), [2.into(), 3.into()]);
//! ```
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use serde::Serializer;
use smallvec::SmallVec;

use crate::sim::{Fingerprint, NodeId, Reading, Value};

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
    fn rank(self) -> u128 {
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

/// A set of dots: of each actor, runs of one after the other. Mostly there is one run an actor, from 1 on: a clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Saved")]
pub struct Seen {
    runs: Vec<Run>,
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
        serializer.serialize_newtype_struct("Seen", &self.runs)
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

/// So many runs are looked at before a dot is searched for.
const FEW: usize = 2;

impl Seen {
    fn of(runs: Vec<Run>) -> Self {
        let hash = runs.iter().map(Run::hashed).fold(0, u64::wrapping_add);
        Self { runs, hash }
    }

    /// The runs, by actor and count.
    pub fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// How many runs begin no later than a dot.
    #[inline]
    fn until(&self, rank: u128) -> usize {
        match self.runs.last() {
            None => 0,
            // What is asked about is mostly newer than all of them.
            Some(last) if last.begin().rank() <= rank => self.runs.len(),
            Some(_) => self.runs.partition_point(|it| it.begin().rank() <= rank),
        }
    }

    /// Whether a dot is among them.
    pub fn has(&self, dot: Dot) -> bool {
        if dot.actor.is_client() {
            // These come first, and mostly there are few.
            for run in self.runs.iter().take(FEW) {
                if run.has(dot) {
                    return true;
                }
                if !run.actor.is_client() {
                    return false;
                }
            }
        }
        self.until(dot.rank()).checked_sub(1).is_some_and(|at| self.runs[at].has(dot))
    }

    /// Whether all of another set are among them.
    pub fn has_all(&self, other: &Self) -> bool {
        other.runs.iter().all(|run| {
            let after = self.until(run.begin().rank());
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
        let after = self.until(Dot { actor, count: u32::MAX }.rank());
        after.checked_sub(1).map(|at| self.runs[at]).filter(|it| it.actor == actor).map_or(0, |it| it.last)
    }

    /// Adds a dot.
    pub fn add(&mut self, dot: Dot) {
        let Dot { actor, count } = dot;
        let at = self.until(dot.rank());
        let own = |run: Option<&Run>| run.copied().filter(|it| it.actor == actor);
        let before = own(at.checked_sub(1).and_then(|it| self.runs.get(it)));
        if before.is_some_and(|it| count <= it.last) {
            return;
        }
        let before = before.filter(|it| it.last + 1 == count);
        let after = own(self.runs.get(at)).filter(|it| count + 1 == it.first);
        let run = Run {
            actor,
            first: before.map_or(count, |it| it.first),
            last: after.map_or(count, |it| it.last),
        };
        let gone = |it: Option<Run>| it.map_or(0, |it| it.hashed());
        let gone = gone(before).wrapping_add(gone(after));
        self.hash = self.hash.wrapping_add(run.hashed()).wrapping_sub(gone);
        match (before, after) {
            // What comes next is by far the most frequent.
            (Some(_), None) => self.runs[at - 1] = run,
            (None, Some(_)) => self.runs[at] = run,
            (None, None) => self.runs.insert(at, run),
            (Some(_), Some(_)) => {
                self.runs[at - 1] = run;
                self.runs.remove(at);
            }
        }
    }

    /// These and a version.
    fn and(&self, version: &Version) -> Self {
        let mut runs = Vec::with_capacity(self.runs.len() + 2);
        runs.extend_from_slice(&self.runs);
        let mut all = Self { runs, hash: self.hash };
        if let Some(request) = version.request {
            all.add(request);
        }
        all.add(version.dot);
        all
    }

    /// Adds all of another set.
    pub fn join(&mut self, other: &Self) {
        if other.runs.is_empty() || self.has_all(other) {
            return;
        }
        let mut all = std::mem::take(&mut self.runs);
        all.extend_from_slice(&other.runs);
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

/// A vector clock: of each actor, how many writes there were. Sorted by actor.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Clock(Vec<Entry>);

/// One actor's entry in a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entry {
    /// Whose.
    pub actor: Actor,
    /// How many writes.
    pub count: u32,
    /// How long the history was when it was last raised: the oldest entry goes first where a clock is cut short.
    pub age: u32,
}

impl Clock {
    /// The entries, by actor.
    pub fn entries(&self) -> &[Entry] {
        &self.0
    }

    /// Whether no entry is behind that of another clock.
    pub fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|it| self.0.iter().any(|own| own.actor == it.actor && own.count >= it.count))
    }

    fn raise(&mut self, entry: Entry) {
        match self.0.binary_search_by_key(&entry.actor, |it| it.actor) {
            Ok(at) if self.0[at].count >= entry.count => self.0[at].age = self.0[at].age.max(entry.age),
            Ok(at) => self.0[at] = Entry { age: self.0[at].age.max(entry.age), ..entry },
            Err(at) => self.0.insert(at, entry),
        }
    }

    /// The clock of a write by somebody who had this one.
    fn after(&self, dot: Dot, limit: Option<u32>) -> Self {
        let mut next = self.clone();
        let age = self.0.iter().map(|it| it.age).max().unwrap_or(0).saturating_add(1);
        next.raise(Entry { actor: dot.actor, count: dot.count, age });
        if limit.is_some_and(|limit| next.0.len() > limit.max(1) as usize) {
            let oldest = (0..next.0.len()).min_by_key(|at| (next.0[*at].age, next.0[*at].actor));
            oldest.map(|at| next.0.remove(at));
        }
        next
    }
}

/// What a write says of its place among others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stamp {
    /// Nothing but what its writer had seen.
    Seen,
    /// A vector clock.
    Clock(Arc<Clock>),
    /// When it was taken, by the clock of the node that took it.
    Time(Reading),
}

/// A value as somebody wrote it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// Its name.
    pub dot: Dot,
    /// What was written; `None`: a tombstone, which says that what was there is deleted.
    pub value: Option<Value>,
    /// Exactly what its writer had seen of this key.
    pub seen: Arc<Seen>,
    /// What decides, where that does not.
    pub stamp: Stamp,
    /// The name that its client has given it, whoever takes it; `None`: nobody repeats it.
    #[serde(default)]
    pub request: Option<Dot>,
}

impl Version {
    /// Whether it takes the place of another one.
    #[inline]
    pub fn replaces(&self, other: &Self) -> bool {
        match (&self.stamp, &other.stamp) {
            (Stamp::Time(own), Stamp::Time(time)) => (own, self.dot) > (time, other.dot),
            _ if self.is_again(other) => self.dot < other.dot,
            (Stamp::Clock(own), Stamp::Clock(clock)) => self.dot != other.dot && own.covers(clock),
            _ => self.has_seen(other),
        }
    }

    /// Whether its writer had seen another version, under whatever name.
    #[inline]
    pub fn has_seen(&self, other: &Self) -> bool {
        match other.request {
            Some(request) => self.seen.has(request),
            // An actor counts on from all that the writer has seen.
            None => {
                let is_later = self.dot.actor != other.dot.actor || self.dot.count > other.dot.count;
                is_later && self.seen.has(other.dot)
            }
        }
    }

    /// Whether it is of the same request as another version, taken by somebody else.
    #[inline]
    fn is_again(&self, other: &Self) -> bool {
        self.request.is_some() && self.request == other.request && self.dot != other.dot
    }

    /// The name by which all know it, whoever has taken it: its request, if it has one.
    pub fn name(&self) -> Dot {
        self.request.unwrap_or(self.dot)
    }

    /// Whether it has a name.
    pub fn is_named(&self, name: Dot) -> bool {
        self.dot == name || self.request == Some(name)
    }

    /// What one knows who has read this version alone.
    pub fn context(&self) -> Context {
        let clock = match &self.stamp {
            Stamp::Clock(clock) => (**clock).clone(),
            _ => Clock::default(),
        };
        let values = SmallVec::from_buf([self.value.clone().unwrap_or_default()]);
        Context { seen: Arc::new(self.seen.and(self)), clock, values }
    }

    /// Its client, if that had seen no requests but its own: then it takes the place of nobody else's.
    fn alone(&self) -> Option<NodeId> {
        let client = self.request.filter(|_| matches!(self.stamp, Stamp::Seen))?.actor.node;
        let mut requests = self.seen.runs.iter().take_while(|it| it.actor.is_client());
        requests.all(|it| it.actor.node == client).then_some(client)
    }

    #[inline]
    fn is(&self, other: &Self) -> bool {
        self.dot == other.dot && self.stamp == other.stamp
    }
}

/// What somebody has read of a key. Whoever writes with it replaces that, and nothing else.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    /// The writes, and what their writers had seen.
    #[serde(default)]
    pub seen: Arc<Seen>,
    /// Their clocks together, where there are any.
    #[serde(default)]
    pub clock: Clock,
    /// The values; null for what is deleted.
    #[serde(default)]
    pub values: SmallVec<[Value; 1]>,
}

/// By which rule a version takes the place of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Its writer had seen it.
    #[default]
    Dotted,
    /// Its vector clock covers the other's.
    Vector {
        /// How many entries a clock has at most.
        limit: Option<u32>,
    },
    /// It is later.
    Timestamp,
}

impl Rule {
    /// What `actor` makes of a value that somebody writes who has read `context`, where it has `held`. `now` only matters where
    /// the latest write wins.
    pub fn version(
        self,
        held: &Siblings,
        context: &Context,
        actor: Actor,
        value: Option<Value>,
        now: Reading,
    ) -> Version {
        let count = held.last(actor).max(context.seen.last(actor)).saturating_add(1);
        self.named(Dot { actor, count }, context, value, now)
    }

    /// What somebody writes who has read `context`, under a name that nobody has given yet.
    pub fn named(self, dot: Dot, context: &Context, value: Option<Value>, now: Reading) -> Version {
        let stamp = match self {
            Self::Dotted => Stamp::Seen,
            Self::Vector { limit } => Stamp::Clock(Arc::new(context.clock.after(dot, limit))),
            Self::Timestamp => Stamp::Time(now),
        };
        Version { dot, value, seen: context.seen.clone(), stamp, request: None }
    }
}

/// All versions of a key that none of the others replaces, by dot. A copy shares them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Siblings(#[serde(with = "distlab_data::shared")] Arc<SmallVec<[Arc<Version>; 1]>>);

impl From<Version> for Siblings {
    fn from(version: Version) -> Self {
        Arc::new(version).into()
    }
}
impl From<Arc<Version>> for Siblings {
    fn from(version: Arc<Version>) -> Self {
        Self(Arc::new(SmallVec::from_buf([version])))
    }
}

impl Siblings {
    /// The versions.
    pub fn versions(&self) -> &[Arc<Version>] {
        &self.0
    }

    /// Whether there are none: nobody has written, or it is forgotten.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there is nothing but tombstones.
    pub fn is_deleted(&self) -> bool {
        !self.0.is_empty() && self.0.iter().all(|it| it.value.is_none())
    }

    /// The values, each once, without what is deleted.
    pub fn values(&self) -> Vec<Value> {
        let mut values: Vec<Value> = Vec::with_capacity(self.0.len());
        for value in self.0.iter().filter_map(|it| it.value.as_ref()) {
            if !values.contains(value) {
                values.push(value.clone());
            }
        }
        values
    }

    /// What one knows who has read them all.
    pub fn context(&self) -> Context {
        let Some((first, others)) = self.0.split_first() else { return Context::default() };
        let mut context = first.context();
        for Context { seen, clock, values } in others.iter().map(|it| it.context()) {
            Arc::make_mut(&mut context.seen).join(&seen);
            clock.0.into_iter().for_each(|it| context.clock.raise(it));
            context
                .values
                .extend(values.into_iter().filter(|it| !context.values.contains(it)).collect::<Vec<_>>());
        }
        context
    }

    /// The greatest count that an actor has given, as far as one can tell from here.
    pub fn last(&self, actor: Actor) -> u32 {
        if let Some(last) = self.last_of(actor) {
            return last;
        }
        // It has counted on from all that the writer had seen.
        let last = |it: &Arc<Version>| if it.dot.actor == actor { it.dot.count } else { it.seen.last(actor) };
        self.0.iter().map(last).max().unwrap_or(0)
    }

    /// The greatest count among them, if all are an actor's: they are in order.
    fn last_of(&self, actor: Actor) -> Option<u32> {
        let is_its = |it: &&Arc<Version>| it.dot.actor == actor;
        self.0.first().filter(is_its).and(self.0.last()).filter(is_its).map(|it| it.dot.count)
    }

    /// Whether a write is one of them, or its place was taken by somebody who had seen it; by either of its names.
    pub fn has_seen(&self, name: Dot) -> bool {
        self.0.iter().any(|it| it.is_named(name) || it.seen.has(name))
    }

    /// What is left of these and one more.
    pub fn with(&self, version: impl Into<Self>) -> Self {
        self.merged(&version.into()).unwrap_or_else(|| self.clone())
    }

    /// Adds a version.
    pub fn add(&mut self, version: Version) {
        if let Some(all) = Arc::get_mut(&mut self.0)
            && let [own] = &mut all[..]
            && version.replaces(own)
        {
            match Arc::get_mut(own) {
                Some(own) => *own = version,
                None => *own = Arc::new(version),
            }
        } else if let Some(all) = self.merged(&version.into()) {
            *self = all;
        }
    }

    /// What changes if one more version comes, which is most of what happens to siblings. `None`: another one has its name,
    /// and is not it, or one of them goes whose name nobody has seen.
    pub fn change(&self, new: &Arc<Version>) -> Option<Change> {
        let (mut change, mut is_new) = (Change::default(), true);
        // Of one actor's writes an earlier one has never seen a later one.
        let is_last = self.last_of(new.dot.actor).is_some_and(|it| it < new.dot.count);
        let alone = if is_last { new.alone() } else { None };
        for own in self.0.iter() {
            if let (Some(client), Some(request)) = (alone, own.request)
                && request.actor.node != client
            {
                continue;
            }
            if own.dot == new.dot {
                if !own.is(new) {
                    return None;
                }
                is_new = false;
            } else if own.is_again(new) {
                return None;
            } else if new.replaces(own) {
                if matches!(new.stamp, Stamp::Seen) && !new.seen.has(own.dot) {
                    return None;
                }
                change.goes.push(own.dot);
            } else if is_new && own.replaces(new) {
                is_new = false;
            }
        }
        if is_new {
            change.comes.push(new.clone());
        }
        Some(change)
    }

    /// Puts a version in the place of another one; returns that, if it is there.
    pub fn replace(&mut self, dot: Dot, new: Arc<Version>) -> Option<Arc<Version>> {
        let all = Arc::make_mut(&mut self.0);
        let old = all.remove(all.iter().position(|it| it.dot == dot)?);
        all.insert(place(all, new.dot), new);
        Some(old)
    }

    /// Makes a change, which then is the one that takes it back.
    pub fn make(&mut self, change: &mut Change) {
        let all = Arc::make_mut(&mut self.0);
        let mut back = Change::default();
        for dot in change.goes.drain(..) {
            if let Some(at) = all.iter().position(|it| it.dot == dot) {
                back.comes.push(all.remove(at));
            }
        }
        for version in change.comes.drain(..) {
            back.goes.push(version.dot);
            all.insert(place(all, version.dot), version);
        }
        *change = back;
    }

    /// What is left of these and others; `None`: these.
    pub fn merged(&self, others: &Self) -> Option<Self> {
        if others.is_empty() || Arc::ptr_eq(&self.0, &others.0) {
            return None;
        }
        if self.is_empty() {
            return Some(others.clone());
        }
        let stays = |it: &&Arc<Version>, among: &Self| !among.0.iter().any(|other| other.replaces(it));
        let is_new = |it: &&Arc<Version>| !self.0.iter().any(|own| own.is(it));
        let new: Vec<&Arc<Version>> = others.0.iter().filter(is_new).filter(|it| stays(it, self)).collect();
        let kept: Vec<&Arc<Version>> = self.0.iter().filter(|it| stays(it, others)).collect();
        if new.is_empty() && kept.len() == self.0.len() {
            return None;
        }
        if kept.is_empty() && new.len() == others.0.len() {
            return Some(others.clone());
        }
        let mut all: SmallVec<[Arc<Version>; 1]> = kept.into_iter().chain(new).cloned().collect();
        all.sort_unstable_by_key(|it| it.dot);
        Some(Self(Arc::new(all)))
    }
}

/// Where a version belongs among others: mostly it is the latest.
fn place(all: &[Arc<Version>], dot: Dot) -> usize {
    match all.last() {
        Some(last) if last.dot.rank() > dot.rank() => all.partition_point(|it| it.dot.rank() < dot.rank()),
        _ => all.len(),
    }
}

/// Versions that go, and others that come.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Change {
    /// The names of those that go.
    pub goes: SmallVec<[Dot; 1]>,
    /// Those that come.
    pub comes: SmallVec<[Arc<Version>; 1]>,
}

impl Change {
    /// Whether everything stays as it is.
    pub fn is_none(&self) -> bool {
        self.goes.is_empty() && self.comes.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const RULES: [Rule; 3] = [Rule::Dotted, Rule::Vector { limit: None }, Rule::Timestamp];

    fn dot(node: u32, count: u32) -> Dot {
        Dot { actor: Actor::new(NodeId(node)), count }
    }

    proptest! {
        #[test]
        fn a_set_of_dots_is_a_set(script in prop::collection::vec((0u32..3, 1u32..9, any::<bool>()), 0..40)) {
            let (mut seen, mut truth, mut other) = (Seen::default(), BTreeSet::new(), Seen::default());
            for (node, count, directly) in script {
                if directly { seen.add(dot(node, count)) } else { other.add(dot(node, count)) }
                truth.insert(dot(node, count));
            }
            let mut both = other.clone();
            both.join(&seen);
            prop_assert!(both.has_all(&seen) && both.has_all(&other));
            seen.join(&other);
            prop_assert_eq!(&seen, &both);
            for node in 0..4 {
                (0..10).for_each(|count| assert_eq!(seen.has(dot(node, count)), truth.contains(&dot(node, count))));
                let last = truth.iter().filter(|it| it.actor.node.0 == node).map(|it| it.count).max();
                prop_assert_eq!(seen.last(dot(node, 1).actor), last.unwrap_or(0));
            }
            // Runs neither touch nor overlap.
            let apart = |it: &[Run]| it[0].actor != it[1].actor || it[0].last + 1 < it[1].first;
            prop_assert!(seen.runs().windows(2).all(apart));
        }
    }

    /// Clients read and write through nodes that exchange what they have now and then, and ask another node for the same once
    /// more. Returns how many values are gone though nobody who had seen them replaced them, and how many are there though
    /// somebody did, or twice; and of how many.
    fn play(rule: Rule, script: &[(u32, u32, u32)]) -> (usize, usize, usize) {
        let mut nodes = [Siblings::default(), Siblings::default(), Siblings::default()];
        let mut clients = [Context::default(), Context::default(), Context::default(), Context::default()];
        // Of each value, those that its writer had seen.
        let mut truth: Vec<BTreeSet<i64>> = Vec::new();
        let mut knows: [BTreeSet<i64>; 4] = Default::default();
        // What each client has asked for last, and how far each node has counted.
        let mut asked: [Option<(Context, i64, Dot)>; 4] = Default::default();
        let mut given = [0; 3];
        for (time, (what, node, who)) in script.iter().enumerate() {
            let (at, client) = (*node as usize, *who as usize);
            match what {
                0 => {
                    clients[client] = nodes[at].context();
                    asked[client] = None;
                    let read = nodes[at].values().into_iter().filter_map(|it| match it {
                        Value::Int(value) => Some(value),
                        _ => None,
                    });
                    knows[client] =
                        read.flat_map(|it| truth[it as usize].iter().copied().chain([it])).collect();
                }
                1 | 3 => {
                    if *what == 1 {
                        let value = truth.len() as i64;
                        let request =
                            Dot { actor: Actor::client(NodeId(9 + who), 1), count: value as u32 + 1 };
                        asked[client] = Some((clients[client].clone(), value, request));
                        truth.push(knows[client].clone());
                        knows[client].insert(value);
                    }
                    let Some((context, value, request)) = asked[client].clone() else { continue };
                    if nodes[at].has_seen(request) {
                        continue;
                    }
                    let actor = Actor::new(NodeId(*node));
                    let mut new =
                        rule.version(&nodes[at], &context, actor, Some(value.into()), time as Reading);
                    new.dot.count = new.dot.count.max(given[at] + 1);
                    (given[at], new.request) = (new.dot.count, Some(request));
                    clients[client] = new.context();
                    nodes[at] = nodes[at].with(new);
                }
                _ => {
                    let from = nodes[(at + 1 + client % 2) % 3].clone();
                    nodes[at] = nodes[at].merged(&from).unwrap_or_else(|| nodes[at].clone());
                }
            }
        }
        let all = nodes.iter().skip(1).fold(nodes[0].clone(), |all, it| all.merged(it).unwrap_or(all));
        let left: BTreeSet<i64> = all
            .values()
            .into_iter()
            .filter_map(|it| if let Value::Int(it) = it { Some(it) } else { None })
            .collect();
        let replaced: BTreeSet<i64> = truth.iter().flatten().copied().collect();
        let lost = (0..truth.len() as i64).filter(|it| !replaced.contains(it) && !left.contains(it)).count();
        let twice = all.values().len().abs_diff(all.versions().len());
        (lost, left.intersection(&replaced).count() + twice, truth.len())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4_000))]
        #[test]
        fn dots_lose_nothing_and_bring_nothing_back(
            script in prop::collection::vec((0u32..4, 0u32..3, 0u32..4), 1..60)
        ) {
            let (lost, back, _) = play(Rule::Dotted, &script);
            prop_assert_eq!((lost, back), (0, 0));
        }

        /// In whatever order copies meet, the same is left.
        #[test]
        fn copies_merge_alike_in_any_order(
            script in prop::collection::vec((0u32..3, 0u32..4), 1..20), rule in prop::sample::select(RULES.to_vec())
        ) {
            let mut all: Vec<Siblings> = vec![Siblings::default()];
            for (time, (node, seen)) in script.iter().enumerate() {
                let context = all[*seen as usize % all.len()].context();
                // One node's versions follow each other.
                let held = all.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
                let actor = Actor::new(NodeId(*node));
                all.push(rule.version(&held, &context, actor, Some((time as i64).into()), time as Reading).into());
            }
            let up = all.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
            let down = all.iter().rev().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
            prop_assert_eq!(&up, &down);
            prop_assert!(up.merged(&down).is_none());
        }

        /// One more version changes what merging with it does, and that can be taken back.
        #[test]
        fn a_change_is_a_merge_that_can_be_taken_back(
            script in prop::collection::vec((0u32..3, 0usize..9, any::<bool>()), 1..30),
            rule in prop::sample::select(RULES.to_vec())
        ) {
            let (mut all, mut known) = (Siblings::default(), vec![Siblings::default()]);
            for (time, (node, seen, late)) in script.into_iter().enumerate() {
                let context = known[seen % known.len()].context();
                let actor = Actor::new(NodeId(node));
                let held = known.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
                let mut new =
                    rule.version(&held, &context, actor, Some((time as i64).into()), time as Reading);
                let client = Actor::client(NodeId(9 + seen as u32 % 3), 1);
                new.request = Some(Dot { actor: client, count: time as u32 + 1 });
                let new = Arc::new(new);
                known.push(new.clone().into());
                // Some come only later, or twice.
                let old = known[known.len() / 2].0.first().cloned();
                for new in [new].into_iter().chain(old).filter(|_| !late) {
                    let (before, merged) = (all.clone(), all.with(new.clone()));
                    // Where the last write wins, a name may come twice: then there is no change to speak of.
                    let Some(mut change) = all.change(&new) else { continue };
                    prop_assert_eq!(change.is_none(), merged == all);
                    all.make(&mut change);
                    prop_assert_eq!(&all, &merged);
                    let mut back = all.clone();
                    back.make(&mut change);
                    prop_assert_eq!(&back, &before);
                    if let ([dot], [new]) = (&change.goes[..], &change.comes[..]) {
                        prop_assert_eq!(back.replace(*dot, new.clone()).unwrap().dot, *dot);
                        prop_assert_eq!(back, merged);
                    }
                }
            }
        }
    }

    #[test]
    fn the_other_rules_lose_updates() {
        let mut rng = crate::sim::Rng::stream(1, crate::sim::Purpose::Hashing, 0, 0);
        let mut draw = || {
            (0..40)
                .map(|_| [3, 3, 4].map(|n| rng.below(n) as u32))
                .map(|[a, b, c]| (a, b, c))
                .collect::<Vec<_>>()
        };
        let scripts: Vec<_> = (0..200).map(|_| draw()).collect();
        for rule in [Rule::Vector { limit: None }, Rule::Timestamp] {
            let lost: usize = scripts.iter().map(|it| play(rule, it).0).sum();
            assert!(lost > 200, "{rule:?}: {lost}");
        }
    }
}
