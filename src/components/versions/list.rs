//! The siblings of a key, sorted by request, so that a write finds the versions of its client by binary search.
//!
//! Clients that write without reading have one version each, and each replaces only its own.
use std::ops::Range;
use std::sync::Arc;

use distlab_sim::NodeId;
use smallvec::SmallVec;

use super::{Dot, Version};

/// Versions, by name and then by dot.
#[derive(Clone)]
pub(super) struct List {
    /// Whether every version is [alone](Version::alone): its writer had seen no other client's request.
    all_alone: bool,
    /// The greatest dot, if all are one actor's.
    latest: Option<Dot>,
    versions: SmallVec<[Arc<Version>; 16]>,
}

pub(super) fn rank(version: &Version) -> (u128, u128) {
    (version.name().rank(), version.dot.rank())
}

fn client_of(version: &Version) -> NodeId {
    version.name().actor.node
}

/// The later one of two dots of one actor.
#[inline]
fn later(one: Dot, other: Dot) -> Option<Dot> {
    (one.actor == other.actor).then_some(Dot { count: one.count.max(other.count), ..one })
}

impl List {
    pub fn of(versions: impl Iterator<Item = Arc<Version>>) -> Self {
        let mut list = Self { all_alone: false, latest: None, versions: versions.collect() };
        list.versions.sort_unstable_by_key(|it| rank(it));
        list.survey();
        list
    }

    /// Recomputes `all_alone` and `latest`.
    fn survey(&mut self) {
        self.all_alone = self.versions.iter().all(|it| it.alone().is_some());
        self.find_latest();
    }

    fn find_latest(&mut self) {
        let mut dots = self.versions.iter().map(|it| it.dot);
        self.latest = dots.next().and_then(|first| dots.try_fold(first, later));
    }

    #[inline]
    pub fn versions(&self) -> &[Arc<Version>] {
        &self.versions
    }

    /// The greatest dot, if all are one actor's.
    #[inline]
    pub fn latest(&self) -> Option<Dot> {
        self.latest
    }

    /// Returns a range that includes every version that a client requested, or whose writer had seen one of its requests.
    pub fn knowing(&self, client: NodeId) -> Range<usize> {
        if !self.all_alone {
            return 0..self.versions.len();
        }
        let first = self.versions.partition_point(|it| client_of(it) < client);
        first..first + self.versions[first..].iter().take_while(|it| client_of(it) == client).count()
    }

    /// Where at least those are that a version replaces, that replace it, or that have one of its names.
    pub fn meeting(&self, new: &Version) -> Range<usize> {
        let is_beyond = self.latest.is_some_and(|it| it.actor != new.dot.actor || it.count < new.dot.count);
        match new.alone() {
            Some(client) if is_beyond || self.position(new.dot).is_none() => self.knowing(client),
            _ => 0..self.versions.len(),
        }
    }

    fn position(&self, dot: Dot) -> Option<usize> {
        self.position_in(0..self.versions.len(), dot)
    }

    fn position_in(&self, mut range: Range<usize>, dot: Dot) -> Option<usize> {
        range.find(|at| self.versions[*at].dot == dot)
    }

    /// Puts a version in the place of the only one that it [meets](Self::meeting), if it succeeds that; returns that one.
    pub fn succeed(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        let at = self.meeting(new);
        let [old] = &mut self.versions[at] else { return None };
        let old = new.succeeds(old).then(|| std::mem::replace(old, new.clone()))?;
        match self.latest {
            _ if self.versions.len() == 1 => self.survey(),
            Some(latest) if new.dot.is_after(old.dot) => self.latest = later(latest, new.dot),
            _ => self.find_latest(),
        }
        Some(old)
    }

    /// Takes some out, and puts others in; returns those that are gone.
    pub fn exchange(&mut self, goes: &[Dot], comes: &[Arc<Version>]) -> SmallVec<[Arc<Version>; 1]> {
        let client = comes.first().and_then(|it| it.alone());
        let gone: SmallVec<[Arc<Version>; 1]> =
            goes.iter().filter_map(|dot| self.remove(*dot, client)).collect();
        comes.iter().for_each(|it| self.insert(it));
        // Scan all versions only if the summary cannot be updated incrementally.
        if self.all_alone && comes.iter().all(|it| it.alone().is_some()) {
            self.latest = comes.iter().fold(self.latest, |latest, it| later(latest?, it.dot));
            if self.latest.is_none_or(|latest| gone.iter().any(|it| it.dot == latest)) {
                self.find_latest();
            }
        } else {
            self.survey();
        }
        gone
    }

    /// Takes a version out, which may well be a client's.
    fn remove(&mut self, dot: Dot, client: Option<NodeId>) -> Option<Arc<Version>> {
        let own = client.and_then(|it| self.position_in(self.knowing(it), dot));
        let at = own.or_else(|| self.position(dot))?;
        Some(self.versions.remove(at))
    }

    fn insert(&mut self, new: &Arc<Version>) {
        let at = self.versions.partition_point(|it| rank(it) < rank(new));
        self.versions.insert(at, new.clone());
    }
}
