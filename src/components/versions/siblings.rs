//! The versions of a key that stand side by side.
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Value, own};
use serde::{Deserializer, Serializer};
use smallvec::SmallVec;

use super::list::{List, rank};
use super::{Actor, Clock, Context, Dot, Seen, Stamp, Version};

/// All versions of a key that none of the others replaces. A copy shares them. It compares, hashes, prints and is saved as
/// their list.
#[derive(Clone, Default)]
pub struct Siblings(Held);

#[derive(Clone, Default)]
enum Held {
    #[default]
    None,
    One(Arc<Version>),
    Any(triomphe::Arc<List>),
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
        self.by_dot().fmt(f)
    }
}

/// A version as it is written down: once for all copies that have it.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct Saved(#[serde(with = "distlab_data::shared")] Arc<Version>);

impl Serialize for Siblings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.by_dot().into_iter().cloned().map(Saved))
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
            _ => Held::Any(triomphe::Arc::new(List::of(versions.into_iter()))),
        })
    }

    /// The versions, by name.
    #[inline]
    pub fn versions(&self) -> &[Arc<Version>] {
        match &self.0 {
            Held::None => &[],
            Held::One(version) => std::slice::from_ref(version),
            Held::Any(list) => list.versions(),
        }
    }

    /// The versions by dot: as they are shown.
    pub fn by_dot(&self) -> SmallVec<[&Arc<Version>; 4]> {
        let mut versions: SmallVec<_> = self.versions().iter().collect();
        versions.sort_unstable_by_key(|it: &&Arc<Version>| it.dot.rank());
        versions
    }

    /// At least those that a version replaces, that replace it, or that have one of its names.
    #[inline]
    fn meeting(&self, new: &Version) -> &[Arc<Version>] {
        match &self.0 {
            Held::Any(list) => &list.versions()[list.meeting(new)],
            _ => self.versions(),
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
        distinct(self.by_dot().into_iter().filter_map(|it| it.value.as_ref())).collect()
    }

    /// What one knows who has read them all.
    #[inline]
    pub fn context(&self) -> Context {
        match self.versions() {
            [one] => one.context(),
            _ => self.joined(),
        }
    }

    fn joined(&self) -> Context {
        let versions = self.by_dot();
        let mut sets = versions.iter().map(|it| &it.seen);
        let mut seen = sets.next().cloned().unwrap_or_default();
        sets.for_each(|it| seen.join(it));
        seen.join(&Seen::of_dots(versions.iter().flat_map(|it| it.request.into_iter().chain([it.dot]))));
        let mut clocks = versions.iter().filter_map(|it| match &it.stamp {
            Stamp::Clock(clock) => Some(&**clock),
            _ => None,
        });
        let mut clock: Clock = clocks.next().cloned().unwrap_or_default();
        clocks.flat_map(Clock::entries).for_each(|it| clock.raise(*it));
        let values = distinct(versions.iter().map(|it| it.value.as_ref().unwrap_or(&Value::Null))).collect();
        Context { seen, clock, values }
    }

    /// Iterates over the versions, each with `true` if `others` holds the very same allocation. Takes linear time.
    pub fn shared_with<'a>(&'a self, others: &'a Self) -> impl Iterator<Item = (&'a Arc<Version>, bool)> {
        let mut others = others.versions().iter().peekable();
        self.versions().iter().map(move |own| {
            while let Some(other) = others.next_if(|it| Arc::ptr_eq(it, own) || rank(it) < rank(own)) {
                if Arc::ptr_eq(other, own) {
                    return (own, true);
                }
            }
            (own, false)
        })
    }

    /// The greatest count that an actor has given, as far as one can tell from here.
    #[inline]
    pub fn last(&self, actor: Actor) -> u32 {
        let latest = match &self.0 {
            Held::None => return 0,
            Held::One(version) => Some(version.dot),
            Held::Any(list) => list.latest(),
        };
        latest.filter(|it| it.actor == actor).map_or_else(|| self.last_seen(actor), |it| it.count)
    }

    fn last_seen(&self, actor: Actor) -> u32 {
        // It has counted on from all that the writer had seen.
        let last = |it: &Arc<Version>| if it.dot.actor == actor { it.dot.count } else { it.seen.last(actor) };
        self.versions().iter().map(last).max().unwrap_or(0)
    }

    /// Whether a write is one of them, or its place was taken by somebody who had seen it; by either of its names.
    #[inline]
    pub fn has_seen(&self, name: Dot) -> bool {
        let versions = match &self.0 {
            Held::Any(list) if name.actor.is_client() => &list.versions()[list.knowing(name.actor.node)],
            _ => self.versions(),
        };
        versions.iter().any(|it| it.is_named(name) || it.seen.has(name))
    }

    /// What is left of these and one more.
    pub fn with(&self, version: impl Into<Self>) -> Self {
        self.merged(&version.into()).unwrap_or_else(|| self.clone())
    }

    /// Adds a version.
    #[inline]
    pub fn add(&mut self, version: Arc<Version>) {
        if let Held::One(own) = &mut self.0
            && version.replaces(own)
        {
            *own = version;
        } else if let Some(mut change) = self.change(&version).filter(|_| self.versions().len() > 1) {
            self.make(&mut change);
        } else if let Some(all) = self.merged(&version.into()) {
            *self = all;
        }
    }

    /// Puts a new version in the place of another one, if that is all that changes: which is most of what happens to siblings.
    /// Returns that one.
    #[inline]
    pub fn succeed(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        match &mut self.0 {
            Held::None => None,
            Held::One(old) => new.succeeds(old).then(|| std::mem::replace(old, new.clone())),
            Held::Any(list) => own(list).succeed(new),
        }
    }

    /// What changes if one more version comes. `None`: another one has its name, and is not it, or one of them goes whose name
    /// nobody has seen.
    pub fn change(&self, new: &Arc<Version>) -> Option<Change> {
        let (mut change, mut is_new) = (Change::default(), true);
        for own in self.meeting(new) {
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

    /// Makes a change, which then is the one that takes it back.
    pub fn make(&mut self, change: &mut Change) {
        if !matches!(self.0, Held::Any(_)) {
            self.0 = Held::Any(triomphe::Arc::new(List::of(self.versions().iter().cloned())));
        }
        if let Held::Any(list) = &mut self.0 {
            let gone = own(list).exchange(&change.goes, &change.comes);
            *change = Change { goes: change.comes.iter().map(|it| it.dot).collect(), comes: gone };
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
        // No version replaces one of its own siblings, so only the versions that one side lacks are compared.
        type Versions<'a> = SmallVec<[&'a Arc<Version>; 4]>;
        let (mut kept, mut own) = (Versions::new(), Versions::new());
        self.shared_with(others).for_each(|(it, shared)| if shared { kept.push(it) } else { own.push(it) });
        let theirs: Versions<'_> = others.shared_with(self).filter(|it| !it.1).map(|it| it.0).collect();
        let stays = |it: &Version, among: &Versions<'_>| !among.iter().any(|other| other.replaces(it));
        let is_new = |it: &Version| !self.versions().iter().any(|own| own.is(it));
        let new: Versions<'_> = theirs.iter().copied().filter(|it| is_new(it) && stays(it, &own)).collect();
        kept.extend(own.iter().copied().filter(|it| stays(it, &theirs)));
        if new.is_empty() && kept.len() == self.versions().len() {
            return None;
        }
        if kept.is_empty() && new.len() == others.versions().len() {
            return Some(others.clone());
        }
        Some(Self::of(kept.into_iter().chain(new).cloned().collect()))
    }
}

/// Returns the first occurrence of each value, in order.
pub fn distinct<'a>(values: impl Iterator<Item = &'a Value>) -> impl Iterator<Item = Value> {
    let mut known = BTreeSet::new();
    values.filter(move |it| known.insert(*it)).cloned()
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
