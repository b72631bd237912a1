//! The versions of a key that stand side by side.
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use serde::{Deserializer, Serializer};
use smallvec::SmallVec;

use super::{Actor, Context, Dot, Version};
use crate::sim::{NodeId, Value, own};

/// All versions of a key that none of the others replaces, by dot. A copy shares them. It compares, hashes, prints and is saved
/// as their list.
#[derive(Clone, Default)]
pub struct Siblings(Held);

#[derive(Clone, Default)]
enum Held {
    #[default]
    None,
    One(Arc<Version>),
    Any(triomphe::Arc<List>),
}

/// Versions, each with a mark. Clients that write without reading have a version each; by the marks a write finds the one that
/// it replaces without a look at the others.
#[derive(Clone)]
struct List {
    versions: Vec<Arc<Version>>,
    marks: Vec<Mark>,
}

#[derive(Clone, Copy)]
struct Mark {
    /// Its client, if that had seen no requests but its own; else [`ANYBODY`].
    writer: NodeId,
    /// The count of its dot.
    count: u32,
}

const ANYBODY: NodeId = NodeId(u32::MAX);

impl Mark {
    #[inline]
    fn of(version: &Version) -> Self {
        Self { writer: version.alone().unwrap_or(ANYBODY), count: version.dot.count }
    }

    /// Whether one of two versions may replace the other, or have its name.
    #[inline]
    fn meets(self, other: Self) -> bool {
        // All are compared: no branch could be foreseen.
        (self.writer == other.writer)
            | (self.writer == ANYBODY)
            | (other.writer == ANYBODY)
            | (self.count == other.count)
    }
}

impl List {
    fn of(versions: Vec<Arc<Version>>) -> Self {
        Self { marks: versions.iter().map(|it| Mark::of(it)).collect(), versions }
    }

    #[inline]
    fn insert(&mut self, version: Arc<Version>) {
        let (rank, mark) = (version.dot.rank(), Mark::of(&version));
        // Mostly it is the latest.
        if self.versions.last().is_none_or(|it| it.dot.rank() <= rank) {
            self.marks.push(mark);
            return self.versions.push(version);
        }
        let at = self.versions.partition_point(|it| it.dot.rank() < rank);
        self.marks.insert(at, mark);
        self.versions.insert(at, version);
    }

    #[inline]
    fn remove(&mut self, dot: Dot) -> Option<Arc<Version>> {
        let mut all = self.marks.iter().zip(&self.versions);
        let at = all.position(|(mark, version)| mark.count == dot.count && version.dot == dot)?;
        self.marks.remove(at);
        Some(self.versions.remove(at))
    }
}

impl From<Version> for Siblings {
    #[inline]
    fn from(version: Version) -> Self {
        Arc::new(version).into()
    }
}
impl From<Arc<Version>> for Siblings {
    #[inline]
    fn from(version: Arc<Version>) -> Self {
        Self(Held::One(version))
    }
}

impl PartialEq for Siblings {
    fn eq(&self, other: &Self) -> bool {
        self.versions() == other.versions()
    }
}
impl Eq for Siblings {}
impl PartialOrd for Siblings {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Siblings {
    fn cmp(&self, other: &Self) -> Ordering {
        self.versions().cmp(other.versions())
    }
}
impl Hash for Siblings {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.versions().hash(state);
    }
}
impl fmt::Debug for Siblings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.versions().fmt(f)
    }
}

/// A version as it is written down: once for all copies that have it.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct Saved(#[serde(with = "distlab_data::shared")] Arc<Version>);

impl Serialize for Siblings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.versions().iter().cloned().map(Saved))
    }
}
impl<'de> Deserialize<'de> for Siblings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // In some files it is the list that is shared.
        let list: Arc<Vec<Saved>> = distlab_data::shared::deserialize(deserializer)?;
        Ok(Self::of(list.iter().map(|Saved(it)| it.clone()).collect()))
    }
}

impl Siblings {
    fn of(versions: SmallVec<[Arc<Version>; 1]>) -> Self {
        Self(match &versions[..] {
            [] => Held::None,
            [one] => Held::One(one.clone()),
            _ => Held::Any(triomphe::Arc::new(List::of(versions.into_vec()))),
        })
    }

    /// The versions.
    #[inline]
    pub fn versions(&self) -> &[Arc<Version>] {
        match &self.0 {
            Held::None => &[],
            Held::One(version) => std::slice::from_ref(version),
            Held::Any(list) => &list.versions,
        }
    }

    /// Those that may have to do with a version that has a mark.
    #[inline]
    fn meeting(&self, mark: Mark) -> impl Iterator<Item = &Arc<Version>> {
        let marks = match &self.0 {
            Held::Any(list) => &list.marks[..],
            _ => &[Mark { writer: ANYBODY, count: 0 }],
        };
        self.versions().iter().zip(marks).filter(move |(_, it)| it.meets(mark)).map(|(version, _)| version)
    }

    /// The versions, to be changed.
    #[inline]
    fn list(&mut self) -> &mut List {
        if !matches!(self.0, Held::Any(_)) {
            self.0 = Held::Any(triomphe::Arc::new(List::of(self.versions().to_vec())));
        }
        match &mut self.0 {
            Held::Any(list) => own(list),
            _ => unreachable!("it was just made a list"),
        }
    }

    /// Whether there are none: nobody has written, or it is forgotten.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.versions().is_empty()
    }

    /// Whether there is nothing but tombstones.
    pub fn is_deleted(&self) -> bool {
        !self.versions().is_empty() && self.versions().iter().all(|it| it.value.is_none())
    }

    /// The values, each once, without what is deleted.
    pub fn values(&self) -> Vec<Value> {
        let mut values: Vec<Value> = Vec::with_capacity(self.versions().len());
        for value in self.versions().iter().filter_map(|it| it.value.as_ref()) {
            if !values.contains(value) {
                values.push(value.clone());
            }
        }
        values
    }

    /// What one knows who has read them all.
    #[inline]
    pub fn context(&self) -> Context {
        match self.versions() {
            [] => Context::default(),
            [one] => one.context(),
            [first, others @ ..] => Self::joined(first.context(), others),
        }
    }

    fn joined(mut context: Context, others: &[Arc<Version>]) -> Context {
        for Context { seen, clock, values } in others.iter().map(|it| it.context()) {
            context.seen.join(&seen);
            clock.entries().iter().for_each(|it| context.clock.raise(*it));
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
        self.versions().iter().map(last).max().unwrap_or(0)
    }

    /// The greatest count among them, if all are an actor's: they are in order.
    fn last_of(&self, actor: Actor) -> Option<u32> {
        let is_its = |it: &&Arc<Version>| it.dot.actor == actor;
        self.versions()
            .first()
            .filter(is_its)
            .and(self.versions().last())
            .filter(is_its)
            .map(|it| it.dot.count)
    }

    /// Whether a write is one of them, or its place was taken by somebody who had seen it; by either of its names.
    pub fn has_seen(&self, name: Dot) -> bool {
        let writer = if name.actor.is_client() { name.actor.node } else { ANYBODY };
        self.meeting(Mark { writer, count: 0 }).any(|it| it.is_named(name) || it.seen.has(name))
    }

    /// What is left of these and one more.
    pub fn with(&self, version: impl Into<Self>) -> Self {
        self.merged(&version.into()).unwrap_or_else(|| self.clone())
    }

    /// Adds a version.
    #[inline]
    pub fn add(&mut self, version: Version) {
        if let Held::One(own) = &mut self.0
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

    /// The version that a new one takes the place of, if that is all that changes: which is most of what happens to siblings.
    #[inline]
    pub fn replaced_by(&self, new: &Version) -> Option<Dot> {
        let mut meeting = self.meeting(Mark::of(new));
        let (Some(own), None) = (meeting.next(), meeting.next()) else { return None };
        let is_another = own.dot != new.dot && !own.is_again(new);
        (is_another && new.replaces(own) && new.may_drop(own)).then_some(own.dot)
    }

    /// What changes if one more version comes. `None`: another one has its name, and is not it, or one of them goes whose name
    /// nobody has seen.
    pub fn change(&self, new: &Arc<Version>) -> Option<Change> {
        let (mut change, mut is_new) = (Change::default(), true);
        for own in self.meeting(Mark::of(new)) {
            if own.dot == new.dot {
                if !own.is(new) {
                    return None;
                }
                is_new = false;
            } else if own.is_again(new) {
                return None;
            } else if new.replaces(own) {
                if !new.may_drop(own) {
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
        if let Held::One(own) = &mut self.0 {
            return (own.dot == dot).then(|| std::mem::replace(own, new));
        }
        let list = self.list();
        let old = list.remove(dot)?;
        list.insert(new);
        Some(old)
    }

    /// Makes a change, which then is the one that takes it back.
    pub fn make(&mut self, change: &mut Change) {
        let (list, Change { goes, comes }) = (self.list(), std::mem::take(change));
        change.comes.extend(goes.into_iter().filter_map(|dot| list.remove(dot)));
        for version in comes {
            change.goes.push(version.dot);
            list.insert(version);
        }
    }

    /// What is left of these and others; `None`: these.
    pub fn merged(&self, others: &Self) -> Option<Self> {
        if others.is_empty() || std::ptr::eq(self.versions(), others.versions()) {
            return None;
        }
        if self.is_empty() {
            return Some(others.clone());
        }
        let stays =
            |it: &&Arc<Version>, among: &Self| !among.versions().iter().any(|other| other.replaces(it));
        let is_new = |it: &&Arc<Version>| !self.versions().iter().any(|own| own.is(it));
        let new: Vec<&Arc<Version>> =
            others.versions().iter().filter(is_new).filter(|it| stays(it, self)).collect();
        let kept: Vec<&Arc<Version>> = self.versions().iter().filter(|it| stays(it, others)).collect();
        if new.is_empty() && kept.len() == self.versions().len() {
            return None;
        }
        if kept.is_empty() && new.len() == others.versions().len() {
            return Some(others.clone());
        }
        let mut all: SmallVec<[Arc<Version>; 1]> = kept.into_iter().chain(new).cloned().collect();
        all.sort_unstable_by_key(|it| it.dot);
        Some(Self::of(all))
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
