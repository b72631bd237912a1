//! The siblings of a key, sorted by request ID, so that a write finds the versions of its client by binary
//! search.
//!
//! Clients that write without reading (blind writers) have one version each, and each replaces only its own.
use std::ops::Range;
use std::sync::Arc;

use distlab_sim::NodeId;
use smallvec::SmallVec;

use super::{Dot, Version};

/// A list of versions, sorted by [`Version::name`] and then by dot.
#[derive(Clone)]
pub(super) struct List {
    /// Whether every version has a [blind writer](Version::blind_writer), which had seen no other client's
    /// request.
    all_blind: bool,
    /// The greatest dot if one actor issued the dots of all versions, and otherwise `None`.
    latest: Option<Dot>,
    versions: SmallVec<[Arc<Version>; 16]>,
}

pub(super) fn rank(version: &Version) -> (u128, u128) {
    (version.name().rank(), version.dot.rank())
}

pub(super) fn client_of(version: &Version) -> NodeId {
    version.name().actor.node
}

/// Returns the later of two dots, or `None` if their actors differ.
#[inline]
fn later(one: Dot, other: Dot) -> Option<Dot> {
    (one.actor == other.actor).then_some(Dot { count: one.count.max(other.count), ..one })
}

impl List {
    pub fn of(versions: impl Iterator<Item = Arc<Version>>) -> Self {
        let mut list = Self { all_blind: false, latest: None, versions: versions.collect() };
        list.versions.sort_by_key(|it| rank(it)); // a merge sort, since merged lists consist of sorted parts
        list.summarize();
        list
    }

    /// Recomputes `all_blind` and `latest`.
    fn summarize(&mut self) {
        self.all_blind = self.versions.iter().all(|it| it.blind_writer().is_some());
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

    /// Returns the greatest dot if one actor issued the dots of all versions, and otherwise `None`.
    #[inline]
    pub fn latest(&self) -> Option<Dot> {
        self.latest
    }

    /// Returns an index range that includes every version that `client` wrote, or whose writer had seen a
    /// write of `client`.
    pub fn involving(&self, client: NodeId) -> Range<usize> {
        if !self.all_blind {
            return 0..self.versions.len();
        }
        let first = self.versions.partition_point(|it| client_of(it) < client);
        first..first + self.versions[first..].iter().take_while(|it| client_of(it) == client).count()
    }

    /// Returns a range that includes every version that supersedes `new`, is superseded by it, or shares an
    /// ID with it.
    pub fn related_to(&self, new: &Version) -> Range<usize> {
        if !self.all_blind {
            return 0..self.versions.len();
        }
        let is_beyond = self.latest.is_some_and(|it| it.actor != new.dot.actor || it.count < new.dot.count);
        match new.blind_writer() {
            Some(client) if is_beyond || self.position(new.dot).is_none() => self.involving(client),
            _ => 0..self.versions.len(),
        }
    }

    fn position(&self, dot: Dot) -> Option<usize> {
        self.position_in(0..self.versions.len(), dot)
    }

    fn position_in(&self, mut range: Range<usize>, dot: Dot) -> Option<usize> {
        range.find(|at| self.versions[*at].dot == dot)
    }

    /// If `new` has exactly one [related](Self::related_to) version and supersedes it, swaps them and returns
    /// the old version.
    pub fn replace_one(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        let at = self.related_to(new);
        let [old] = &mut self.versions[at] else { return None };
        let old = new.can_swap_with(old).then(|| std::mem::replace(old, new.clone()))?;
        match self.latest {
            _ if self.versions.len() == 1 => self.summarize(),
            Some(latest) if new.dot.is_after(old.dot) => self.latest = later(latest, new.dot),
            _ => self.find_latest(),
        }
        Some(old)
    }

    /// Removes the versions with the dots `removed`, and inserts `added`. Returns the removed versions.
    pub fn exchange(&mut self, removed: &[Dot], added: &[Arc<Version>]) -> SmallVec<[Arc<Version>; 1]> {
        let client = added.first().and_then(|it| it.blind_writer());
        let gone: SmallVec<[Arc<Version>; 1]> =
            removed.iter().filter_map(|dot| self.remove(*dot, client)).collect();
        added.iter().for_each(|it| self.insert(it));
        // Scan all versions only if the summary cannot be updated incrementally.
        if self.all_blind && added.iter().all(|it| it.blind_writer().is_some()) {
            self.latest = added.iter().fold(self.latest, |latest, it| later(latest?, it.dot));
            if self.latest.is_none_or(|latest| gone.iter().any(|it| it.dot == latest)) {
                self.find_latest();
            }
        } else {
            self.summarize();
        }
        gone
    }

    /// Removes the version with `dot`. Searches the versions of `client` first.
    fn remove(&mut self, dot: Dot, client: Option<NodeId>) -> Option<Arc<Version>> {
        let own = client.and_then(|it| self.position_in(self.involving(it), dot));
        let at = own.or_else(|| self.position(dot))?;
        Some(self.versions.remove(at))
    }

    fn insert(&mut self, new: &Arc<Version>) {
        let at = self.versions.partition_point(|it| rank(it) < rank(new));
        self.versions.insert(at, new.clone());
    }
}
