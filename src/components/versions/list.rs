//! Several versions of a key, among which a write finds those that it may have to do with.
//!
//! Clients that write without reading have a version each, and each replaces only its own. So versions are in the order of their
//! requests: a client's next one is found without a look at the others, and takes the very place of its last one.
use std::ops::Range;
use std::sync::Arc;

use distlab_sim::NodeId;
use smallvec::SmallVec;

use super::{Dot, Version};

/// Versions, by name and then by dot.
#[derive(Clone)]
#[repr(C)] // what is always looked at lies beside the count of its owners
pub(super) struct List {
    /// The first client, if all versions are [alone](Version::alone).
    first: Option<NodeId>,
    /// How many versions are of the same client as the one before them.
    repeated: u32,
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

/// Where the version of a client is if clients come one after the other, as they mostly do.
#[inline]
fn guess(first: NodeId, client: NodeId) -> usize {
    client.0.wrapping_sub(first.0) as usize
}

impl List {
    pub fn of(versions: impl Iterator<Item = Arc<Version>>) -> Self {
        let mut list = Self { first: None, repeated: 0, latest: None, versions: versions.collect() };
        list.versions.sort_unstable_by_key(|it| rank(it));
        list.survey();
        list
    }

    /// Finds out what is noted beside the versions.
    fn survey(&mut self) {
        let are_alone = self.versions.iter().all(|it| it.alone().is_some());
        self.first = self.versions.first().filter(|_| are_alone).map(|it| client_of(it));
        self.repeated = self.repeats(0..self.versions.len());
        self.find_latest();
    }

    /// How many of some versions are of the same client as the one before them.
    fn repeats(&self, range: Range<usize>) -> u32 {
        let versions = &self.versions[range.start.saturating_sub(1)..range.end.min(self.versions.len())];
        versions.windows(2).filter(|it| client_of(&it[0]) == client_of(&it[1])).count() as u32
    }

    #[inline(never)]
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

    /// Where at least those are that are of a client's requests, or whose writers had seen one.
    #[inline(always)]
    pub fn knowing(&self, client: NodeId) -> Range<usize> {
        let Some(first) = self.first else { return 0..self.versions.len() };
        let guess = guess(first, client);
        match self.versions.get(guess).and_then(|it| it.request) {
            Some(request) if request.actor.node == client && self.repeated == 0 => guess..guess + 1,
            _ => self.search(client),
        }
    }

    #[inline(never)]
    fn search(&self, client: NodeId) -> Range<usize> {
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

    #[inline(never)]
    fn position(&self, dot: Dot) -> Option<usize> {
        self.position_in(0..self.versions.len(), dot)
    }

    fn position_in(&self, mut range: Range<usize>, dot: Dot) -> Option<usize> {
        range.find(|at| self.versions[*at].dot == dot)
    }

    /// Puts a version in the place of the only one that it [meets](Self::meeting), if it succeeds that; returns that one.
    #[inline(always)]
    pub fn succeed(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        if let (Some(first), Some(latest), Some(request)) = (self.first, &mut self.latest, new.request)
            && let Some(old) = self.versions.get_mut(guess(first, request.actor.node))
            && self.repeated == 0
            && new.dot.is_after(*latest)
            && new.follows(old)
        {
            latest.count = new.dot.count;
            return Some(std::mem::replace(old, new.clone()));
        }
        self.find_and_succeed(new)
    }

    #[inline(never)]
    fn find_and_succeed(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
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
        // With a look at all only where what was noted does not tell.
        if self.first.is_some() && comes.iter().all(|it| it.alone().is_some()) {
            self.first = self.versions.first().map(|it| client_of(it));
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
        self.repeated -= self.repeats(at..at + 2);
        let old = self.versions.remove(at);
        self.repeated += self.repeats(at..at + 1);
        Some(old)
    }

    fn insert(&mut self, new: &Arc<Version>) {
        let at = self.versions.partition_point(|it| rank(it) < rank(new));
        self.repeated -= self.repeats(at..at + 1);
        self.versions.insert(at, new.clone());
        self.repeated += self.repeats(at..at + 2);
    }
}
