//! Siblings: the concurrent versions of a key.
mod migrations;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedSet, Value, make_mut};
use serde::{Deserializer, Serializer};
use smallvec::SmallVec;

use super::list::{List, client_of, rank};
use super::{Actor, Clock, Context, Dot, DotSet, Stamp, Version};

/// A longer list of siblings is hashed from the cached hashes of its versions.
const MAX_HASHED_IN_FULL: usize = 16;

type Versions<'a> = SmallVec<[&'a Arc<Version>; 4]>;

/// The versions of a key that no other version supersedes.
///
/// Clones share their storage. The value is compared, hashed, printed and serialized as its list of versions.
#[derive(Clone, Default)]
pub struct Siblings(Repr);

#[derive(Clone, Default)]
enum Repr {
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
        Self(Repr::One(version))
    }
}

distlab_sim::impl_by_key!([Eq, Ord], Siblings, |siblings| siblings.versions());
impl Hash for Siblings {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let versions = self.versions();
        if versions.len() <= MAX_HASHED_IN_FULL {
            return versions.hash(state);
        }
        let sum = versions.iter().map(|version| version.summary().hash).fold(0, u64::wrapping_add);
        (versions.len(), sum).hash(state);
    }
}
impl fmt::Debug for Siblings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.by_dot().fmt(f)
    }
}

/// The serialized form of a version. A version that several replicas share is written only once.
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
        let list = migrations::read_list(deserializer)?;
        Ok(Self::of(list.iter().map(|Saved(it)| it.clone()).collect()))
    }
}

impl Siblings {
    fn of(versions: SmallVec<[Arc<Version>; 1]>) -> Self {
        Self(match &versions[..] {
            [] => Repr::None,
            [one] => Repr::One(one.clone()),
            _ => Repr::Any(triomphe::Arc::new(List::of(versions.into_iter()))),
        })
    }

    /// Returns the versions, sorted by [`Version::name`].
    #[inline]
    pub fn versions(&self) -> &[Arc<Version>] {
        match &self.0 {
            Repr::None => &[],
            Repr::One(version) => std::slice::from_ref(version),
            Repr::Any(list) => list.versions(),
        }
    }

    /// Returns the versions sorted by dot, which is the order in which they are displayed.
    pub fn by_dot(&self) -> SmallVec<[&Arc<Version>; 4]> {
        let mut versions: SmallVec<_> = self.versions().iter().collect();
        versions.sort_by_cached_key(|version: &&Arc<Version>| version.dot.rank());
        versions
    }

    /// Returns a slice that includes every version that supersedes `new`, is superseded by it, or shares an
    /// ID with it.
    #[inline]
    fn related_to(&self, new: &Version) -> &[Arc<Version>] {
        match &self.0 {
            Repr::Any(list) => &list.versions()[list.related_to(new)],
            _ => self.versions(),
        }
    }

    /// Returns `true` if there are no versions: the key was never written, or its tombstone was removed.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.versions().is_empty()
    }

    /// Returns `true` if there are versions and all of them are tombstones.
    pub fn is_deleted(&self) -> bool {
        !self.versions().is_empty() && self.versions().iter().all(|it| it.value.is_none())
    }

    /// Returns the distinct values, without tombstones.
    pub fn values(&self) -> Vec<Value> {
        distinct(self.by_dot().into_iter().filter_map(|it| it.value.as_ref())).collect()
    }

    /// Iterates over the distinct values, with null for a tombstone.
    pub fn values_with_tombstones(&self) -> impl Iterator<Item = Value> {
        distinct(self.by_dot().into_iter().map(|version| version.value.as_ref().unwrap_or(&Value::Null)))
    }

    /// Returns the size of the serialized list in bytes, without visiting the causal histories again.
    pub fn serialized_size(&self) -> u64 {
        let versions = self.versions();
        let length = postcard::serialized_size(&versions.len()).unwrap_or(0) as u64;
        length + versions.iter().map(|version| version.summary().serialized_size).sum::<u64>()
    }

    /// Returns the context of a client that has read all these versions.
    #[inline]
    pub fn context(&self) -> Context {
        match self.versions() {
            [one] => one.context(),
            _ => self.merged_context(),
        }
    }

    fn merged_context(&self) -> Context {
        let versions = self.versions();
        let names = versions.iter().flat_map(|version| version.request.into_iter().chain([version.dot]));
        let seen = DotSet::union(versions.iter().map(|version| &version.seen), names);
        let mut clocks = versions.iter().filter_map(|it| match &it.stamp {
            Stamp::Clock(clock) => Some(&**clock),
            _ => None,
        });
        let mut clock: Clock = clocks.next().cloned().unwrap_or_default();
        clocks.flat_map(Clock::entries).for_each(|it| clock.raise(*it));
        Context { seen, clock, values: self.values_with_tombstones().collect() }
    }

    /// Iterates over the versions, each paired with `true` if `others` holds the same `Arc`. Takes linear
    /// time.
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

    /// Returns the greatest count of `actor` in these versions and their causal histories, or 0 if there is
    /// none.
    #[inline]
    pub fn last(&self, actor: Actor) -> u32 {
        let latest = match &self.0 {
            Repr::None => return 0,
            Repr::One(version) => Some(version.dot),
            Repr::Any(list) => list.latest(),
        };
        latest.filter(|it| it.actor == actor).map_or_else(|| self.last_seen(actor), |it| it.count)
    }

    fn last_seen(&self, actor: Actor) -> u32 {
        self.versions().iter().map(|version| version.last(actor)).max().unwrap_or(0)
    }

    /// Like [`last`](Self::last), but leaves out the versions that are shared with `others`.
    pub fn last_outside(&self, others: &Self, actor: Actor) -> u32 {
        let outside = self.shared_with(others).filter(|(_, is_shared)| !is_shared);
        outside.map(|(version, _)| version.last(actor)).max().unwrap_or(0)
    }

    /// Returns `true` if the write with the dot or request ID `name` is one of these versions or in the
    /// causal history of one.
    #[inline]
    pub fn has_seen(&self, name: Dot) -> bool {
        let versions = match &self.0 {
            Repr::Any(list) if name.actor.is_client() => &list.versions()[list.involving(name.actor.node)],
            _ => self.versions(),
        };
        versions.iter().any(|it| it.is_named(name) || it.seen.has(name))
    }

    /// Returns the result of merging `version` into these versions.
    pub fn with(&self, version: impl Into<Self>) -> Self {
        self.merged(&version.into()).unwrap_or_else(|| self.clone())
    }

    /// Merges `version` into these versions in place.
    #[inline]
    pub fn add(&mut self, version: Arc<Version>) {
        if let Repr::One(own) = &mut self.0
            && version.replaces(own)
        {
            *own = version;
        } else if let Some(mut change) = self.change(&version).filter(|_| self.versions().len() > 1) {
            self.apply(&mut change);
        } else if let Some(all) = self.merged(&version.into()) {
            *self = all;
        }
    }

    /// Handles the most common update: if `new` supersedes exactly one version and nothing else changes,
    /// swaps them and returns the old version. Otherwise changes nothing and returns `None`.
    #[inline]
    pub fn replace_one(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        match &mut self.0 {
            Repr::None => None,
            Repr::One(old) => new.can_swap_with(old).then(|| std::mem::replace(old, new.clone())),
            Repr::Any(list) => make_mut(list).replace_one(new),
        }
    }

    /// Returns the change that merging `new` would make.
    ///
    /// Returns `None` if a full merge is needed: because a different version has the same dot or request ID,
    /// or because a superseded version's dot would be forgotten.
    pub fn change(&self, new: &Arc<Version>) -> Option<Change> {
        let (mut change, mut is_new) = (Change::default(), true);
        for own in self.related_to(new) {
            if own.dot == new.dot {
                if !own.is(new) {
                    return None;
                }
                is_new = false;
            } else if own.is_duplicate_of(new) {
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

    /// Applies `change`, and replaces it with its inverse.
    pub fn apply(&mut self, change: &mut Change) {
        if !matches!(self.0, Repr::Any(_)) {
            self.0 = Repr::Any(triomphe::Arc::new(List::of(self.versions().iter().cloned())));
        }
        if let Repr::Any(list) = &mut self.0 {
            let gone = make_mut(list).exchange(&change.goes, &change.comes);
            *change = Change { goes: change.comes.iter().map(|it| it.dot).collect(), comes: gone };
        }
    }

    /// Returns the result of merging `others` into these versions, or `None` if that changes nothing.
    pub fn merged(&self, others: &Self) -> Option<Self> {
        if others.is_empty() || self.shares_all_with(others) {
            return None;
        }
        if self.is_empty() {
            return Some(others.clone());
        }
        // No version replaces one of its own siblings, so only the versions that one side lacks are compared.
        let (mut kept, mut own) = (Versions::new(), Versions::new());
        self.shared_with(others).for_each(|(it, shared)| if shared { kept.push(it) } else { own.push(it) });
        let incoming: Versions<'_> = others.shared_with(self).filter(|it| !it.1).map(|it| it.0).collect();
        let shared_count = kept.len();
        let mut new = survivors(&incoming, &own);
        new.retain(|version| !own.iter().any(|own| own.is(version)));
        kept.extend(survivors(&own, &incoming));
        if new.is_empty() && kept.len() == self.versions().len() {
            return None;
        }
        if kept.len() == shared_count && new.len() == incoming.len() {
            return Some(others.clone());
        }
        Some(Self::of(kept.into_iter().chain(new).cloned().collect()))
    }

    /// Returns `true` if both hold the same `Arc`s, as replicas that agree usually do.
    fn shares_all_with(&self, others: &Self) -> bool {
        let (own, others) = (self.versions(), others.versions());
        std::ptr::eq(own, others)
            || own.len() == others.len() && own.iter().zip(others).all(|(own, other)| Arc::ptr_eq(own, other))
    }
}

/// Returns the `versions` that none of the `rivals` replaces. The rivals must be sorted by name.
fn survivors<'a>(versions: &[&'a Arc<Version>], rivals: &[&Arc<Version>]) -> Versions<'a> {
    // One client with many writes in flight is blind by definition, but that rules out none of its versions.
    let has_clients =
        rivals.first().map(|rival| client_of(rival)) != rivals.last().map(|rival| client_of(rival));
    let (blind, mut informed): (Versions<'_>, Versions<'_>) =
        rivals.iter().copied().partition(|rival| has_clients && rival.blind_writer().is_some());
    let replaceable = replaceable_by(&informed, versions.len());
    let mut is_replaced = |version: &Version| {
        // A blind writer replaces no request of another client.
        let blind = match version.request.filter(|request| request.actor.is_client()) {
            Some(request) => {
                let rest = &blind[blind.partition_point(|rival| client_of(rival) < request.actor.node)..];
                &rest[..rest.iter().take_while(|rival| client_of(rival) == request.actor.node).count()]
            }
            None => &blind[..],
        };
        if blind.iter().any(|rival| rival.replaces(version)) {
            return true;
        }
        if replaceable.as_ref().is_some_and(|names| !names.has(version.name())) {
            return false;
        }
        // A writer that has read one of them has usually read many, so it is tried first for the next.
        let found = informed.iter().position(|rival| rival.replaces(version));
        found.inspect(|&at| informed[..=at].rotate_right(1)).is_some()
    };
    versions.iter().copied().filter(|version| !is_replaced(version)).collect()
}

/// Returns the names of all versions that some rivals can replace, if that costs less than comparing all pairs. In an
/// overload, a hot key has hundreds of siblings. With one client, this saves about a quarter of such a run.
fn replaceable_by(rivals: &[&Arc<Version>], versions: usize) -> Option<DotSet> {
    const MIN_VERSIONS: usize = 16;
    const MIN_RIVALS: usize = 4;
    /// The entries of a history that are joined in the time of one lookup.
    const ENTRIES_PER_LOOKUP: usize = 2;
    let is_short = |rival: &&Arc<Version>| {
        matches!(rival.stamp, Stamp::Seen) && rival.seen.entries() <= ENTRIES_PER_LOOKUP * versions
    };
    (versions >= MIN_VERSIONS && rivals.len() >= MIN_RIVALS && rivals.iter().all(is_short)).then(|| {
        // A rival also replaces another copy of its own request.
        DotSet::union(rivals.iter().map(|rival| &rival.seen), rivals.iter().filter_map(|rival| rival.request))
    })
}

/// Returns the first occurrence of each value, in order.
pub fn distinct<'a>(values: impl Iterator<Item = &'a Value>) -> impl Iterator<Item = Value> {
    let mut known = SortedSet::new();
    values.filter(move |it| known.insert(*it)).cloned()
}

/// A change to [`Siblings`]: versions to remove and versions to add.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Change {
    /// The dots of the versions to remove.
    pub goes: SmallVec<[Dot; 1]>,
    /// The versions to add.
    pub comes: SmallVec<[Arc<Version>; 1]>,
}

impl Change {
    /// Returns `true` if the change removes and adds nothing.
    pub fn is_none(&self) -> bool {
        self.goes.is_empty() && self.comes.is_empty()
    }
}
