//! The lock table of one server.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Ghost, SortedMap, SortedSet};

use crate::store::key::{Key, position};

/// For a queue of up to this many waiters, the wait-for graph has an edge for every (waiter, blocker) pair.
/// Longer queues contribute only the edges that deadlock detection needs.
const SHORT_QUEUE: usize = 8;

/// The mode of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// A read lock, which several owners can hold at once.
    Shared,
    /// A write lock, which excludes all other owners.
    Exclusive,
}

impl Mode {
    /// Returns `true` if two owners cannot hold a lock in these two modes at once.
    pub fn conflicts(self, other: Self) -> bool {
        self == Self::Exclusive || other == Self::Exclusive
    }
}

/// The deadlock prevention scheme.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Prevention {
    /// No prevention: deadlocks can occur.
    #[default]
    Nothing,
    /// An owner that blocks an older one is aborted, so only younger owners wait for older ones. Queues are
    /// sorted by age.
    WoundWait,
    /// An owner that would wait for an older one is aborted, so only older owners wait for younger ones.
    WaitDie,
}

/// The locks of one server, with their holders and wait queues.
///
/// ```
/// use distlab_components::locks::{LockTable, Mode, Prevention};
/// let mut table = LockTable::default();
/// let mut ask = |who: u32, mode| table.request(who, &"x".into(), mode, Prevention::WoundWait);
/// assert_eq!(ask(2, Mode::Shared).granted.len(), 1);
/// assert_eq!(ask(3, Mode::Exclusive).granted, []);       // the younger owner waits
/// let changes = ask(1, Mode::Exclusive);                 // the older one wounds
/// assert_eq!((changes.killed, changes.granted.len()), (vec![2], 1));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound(serialize = "T: Ord + Serialize", deserialize = "T: Ord + Copy + Deserialize<'de>"))]
#[serde(from = "Saved<T>")]
pub struct LockTable<T> {
    locks: SortedMap<Key, Lock<T>>,
    /// The owners that can no longer be aborted. They wait for no lock in this table.
    pinned: SortedSet<T>,
    #[serde(skip)]
    index: Ghost<Index<T>>,
    /// The changes since the last call of [`track`](Self::track); `None` before the first.
    #[serde(skip)]
    recent: Ghost<Option<Recent<T>>>,
}

impl<T> Default for LockTable<T> {
    fn default() -> Self {
        let (index, recent) = (Ghost::default(), Ghost::default());
        Self { locks: SortedMap::new(), pinned: SortedSet::new(), index, recent }
    }
}

/// Indexes of the locks, so that no operation scans the whole table.
#[derive(Clone, Debug)]
struct Index<T> {
    /// The keys that each owner holds or waits for.
    keys: SortedMap<T, SortedSet<Arc<str>>>,
    /// The keys whose queue is not empty.
    contended: SortedSet<Arc<str>>,
}

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self { keys: SortedMap::new(), contended: SortedSet::new() }
    }
}

/// The serialized form of a table, without its indexes.
#[derive(Deserialize)]
#[serde(bound(deserialize = "T: Ord + Deserialize<'de>"))]
struct Saved<T> {
    locks: SortedMap<Key, Lock<T>>,
    pinned: SortedSet<T>,
}

impl<T: Ord + Copy> From<Saved<T>> for LockTable<T> {
    fn from(Saved { locks, pinned }: Saved<T>) -> Self {
        let mut index = Index::default();
        for (Key { text: key, .. }, lock) in &locks {
            for owner in lock.holders.keys().chain(lock.queue.iter().map(|(owner, _)| owner)) {
                index.keys.entry(*owner).or_default().insert(key.clone());
            }
            if !lock.queue.is_empty() {
                index.contended.insert(key.clone());
            }
        }
        Self { locks, pinned, index: Ghost(index), recent: Ghost(None) }
    }
}

/// The parts of a table that have changed since [`LockTable::track`] was called. Lists may have duplicates.
#[derive(Clone, Debug)]
pub struct Recent<T> {
    /// The keys whose holders or queue may have changed.
    pub keys: Vec<Arc<str>>,
    /// The owners that have lost a lock.
    pub released: Vec<T>,
    /// Whether one of the keys has waiters, or had some.
    pub contended: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound(serialize = "T: Ord + Serialize", deserialize = "T: Ord + Deserialize<'de>"))]
struct Lock<T> {
    holders: SortedMap<T, Mode>,
    queue: Vec<(T, Mode)>,
}

/// The consequences of an operation on a [`LockTable`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes<T> {
    /// The locks that were granted, in order, as pairs of owner and key.
    pub granted: Vec<(T, Arc<str>)>,
    /// The owners that were aborted to prevent a deadlock. They have lost all their locks and queued
    /// requests.
    pub killed: Vec<T>,
}

impl<T> Default for Changes<T> {
    fn default() -> Self {
        Self { granted: Vec::new(), killed: Vec::new() }
    }
}

impl<T> Default for Lock<T> {
    fn default() -> Self {
        Self { holders: SortedMap::new(), queue: Vec::new() }
    }
}

impl<T: Ord + Copy> Lock<T> {
    /// Iterates over the owners that block a request by `owner` for `mode`, which has `ahead` requests before
    /// it in the queue.
    fn blockers(&self, owner: T, mode: Mode, ahead: usize) -> impl Iterator<Item = T> + '_ {
        let waiting = self.queue[..ahead].iter().map(|(owner, mode)| (owner, mode));
        let all = self.holders.iter().chain(waiting);
        all.filter(move |(other, held)| **other != owner && mode.conflicts(**held)).map(|(other, _)| *other)
    }

    /// Iterates over all pairs of a waiter and an owner that blocks it.
    fn pairs(&self) -> impl Iterator<Item = (T, T)> + '_ {
        let waiting = self.queue.iter().enumerate();
        waiting
            .flat_map(|(at, &(owner, mode))| self.blockers(owner, mode, at).map(move |other| (owner, other)))
    }

    /// Returns the edges of the wait-for graph: all pairs for a short queue, and a sufficient subset for a
    /// long one.
    fn edges(&self) -> impl Iterator<Item = (T, T)> + '_ {
        let is_short = self.queue.len() <= SHORT_QUEUE;
        let (all, needed) = (is_short.then(|| self.pairs()), (!is_short).then(|| self.needed_edges()));
        all.into_iter().flatten().chain(needed.into_iter().flatten())
    }

    /// Returns enough edges of the wait-for graph to find every deadlock: see [`LockTable::edges`].
    fn needed_edges(&self) -> impl Iterator<Item = (T, T)> + '_ {
        let is_exclusive = self.holders.values().any(|held| *held == Mode::Exclusive);
        self.queue.iter().enumerate().flat_map(move |(at, &(owner, mode))| {
            let behind_head =
                at > 0 && (self.holders.contains_key(&owner) || mode == Mode::Shared && !is_exclusive);
            let head = behind_head.then(|| self.queue[0].0);
            let holders = (!behind_head).then(|| self.blockers(owner, mode, 0));
            head.into_iter().chain(holders.into_iter().flatten()).map(move |other| (owner, other))
        })
    }

    /// Returns the first of [`pairs`](Self::pairs) for which `eligible(blocker)` and
    /// `outranks(blocker, waiter)` hold. Takes one pass over the queue.
    fn first_pair(&self, eligible: impl Fn(&T) -> bool, outranks: impl Fn(T, T) -> bool) -> Option<(T, T)> {
        // The highest-ranking owner seen so far: in any mode, and in exclusive mode.
        let (mut any, mut exclusive): (Option<T>, Option<T>) = (None, None);
        let holders = self.holders.iter().map(|(owner, mode)| (None, *owner, *mode));
        let waiters = self.queue.iter().enumerate().map(|(at, (owner, mode))| (Some(at), *owner, *mode));
        for (position, owner, mode) in holders.chain(waiters) {
            let rival = if mode == Mode::Exclusive { any } else { exclusive };
            if let Some(ahead) = position.filter(|_| rival.is_some_and(|it| outranks(it, owner))) {
                let blocker =
                    self.blockers(owner, mode, ahead).find(|it| eligible(it) && outranks(*it, owner));
                return Some((owner, blocker?));
            }
            let leads = |best: Option<T>| best.is_none_or(|it| outranks(owner, it));
            if (leads(any) || mode == Mode::Exclusive && leads(exclusive)) && eligible(&owner) {
                any = if leads(any) { Some(owner) } else { any };
                exclusive = if mode == Mode::Exclusive && leads(exclusive) { Some(owner) } else { exclusive };
            }
        }
        None
    }

    /// Returns the queue position for a new request. Upgrades go before all other requests.
    fn queue_position(&self, owner: T, prevention: Prevention) -> usize {
        let upgrades = |owner: &T| self.holders.contains_key(owner);
        let first = self.queue.iter().position(|(it, _)| !upgrades(it)).unwrap_or(self.queue.len());
        match prevention {
            _ if upgrades(&owner) => first,
            Prevention::WoundWait => {
                let younger = self.queue[first..].iter().position(|(it, _)| *it > owner);
                younger.map_or(self.queue.len(), |at| first + at)
            }
            Prevention::Nothing | Prevention::WaitDie => self.queue.len(),
        }
    }
}

impl<T: Ord + Copy> LockTable<T> {
    /// Requests a lock on `key`, or an upgrade of a shared lock. Repeating a request has no effect.
    pub fn request(&mut self, owner: T, key: &Arc<str>, mode: Mode, prevention: Prevention) -> Changes<T> {
        let lock = self.locks.entry(key.clone().into()).or_default();
        let is_new = self.index.keys.entry(owner).or_default().insert(key.clone());
        let upgrades = lock.holders.get(&owner).is_some_and(|held| *held < mode);
        if !is_new && (!upgrades || lock.queue.iter().any(|(it, _)| *it == owner)) {
            return Changes::default();
        }
        if lock.queue.is_empty() && lock.blockers(owner, mode, 0).next().is_none() {
            lock.holders.insert(owner, mode);
            if let Some(recent) = &mut *self.recent {
                recent.keys.push(key.clone());
            }
            return Changes { granted: vec![(owner, key.clone())], killed: Vec::new() };
        }
        let at = lock.queue_position(owner, prevention);
        lock.queue.insert(at, (owner, mode));
        self.settle([key.clone()].into(), prevention)
    }

    /// Releases all locks of `owner`, and cancels its queued requests.
    pub fn release(&mut self, owner: T, prevention: Prevention) -> Changes<T> {
        let touched = self.remove(owner);
        self.settle(touched, prevention)
    }

    /// Releases one shared lock early, which strict two-phase locking does not allow.
    pub fn release_shared(&mut self, owner: T, key: &Arc<str>, prevention: Prevention) -> Changes<T> {
        if let Some(lock) = lock_mut(&mut self.locks, key)
            && lock.holders.get(&owner) == Some(&Mode::Shared)
        {
            lock.holders.remove(&owner);
            if let Some(recent) = &mut *self.recent {
                recent.released.push(owner);
            }
            if let Some(keys) = self.index.keys.get_mut(&owner)
                && lock.queue.iter().all(|(it, _)| *it != owner)
            {
                keys.remove(key);
            }
        }
        self.settle([key.clone()].into(), prevention)
    }

    /// Grants a lock without checking for conflicts. Used to restore the locks of prepared transactions after
    /// a crash.
    pub fn restore(&mut self, owner: T, key: &Arc<str>, mode: Mode) {
        let held = self.locks.entry(key.clone().into()).or_default().holders.entry(owner).or_insert(mode);
        *held = mode.max(*held);
        self.index.keys.entry(owner).or_default().insert(key.clone());
        if let Some(recent) = &mut *self.recent {
            recent.keys.push(key.clone());
            recent.contended |= self.index.contended.contains(key);
        }
    }

    /// Starts a new record of changes. Call it before each step of a node, so that invariants need not check
    /// the whole table.
    pub fn track(&mut self) {
        // The lists keep their memory, since most steps of a busy table add to them.
        let recent = self.recent.get_or_insert_with(|| Recent {
            keys: Vec::new(),
            released: Vec::new(),
            contended: false,
        });
        recent.keys.clear();
        recent.released.clear();
        recent.contended = false;
    }

    /// Returns the changes since the last call of [`track`](Self::track); `None` if there was no such call.
    pub fn recent(&self) -> Option<&Recent<T>> {
        self.recent.as_ref()
    }

    /// Protects `owner` from being aborted. It must already hold all its locks; conflicting requests will
    /// wait for it.
    pub fn pin(&mut self, owner: T) {
        self.pinned.insert(owner);
    }

    /// Returns the mode in which `owner` holds the lock on `key`, if it does.
    pub fn held(&self, owner: T, key: &str) -> Option<Mode> {
        self.lock(key)?.holders.get(&owner).copied()
    }

    /// Returns the owner that holds the lock on `key` exclusively, if any.
    pub fn exclusive_holder(&self, key: &str) -> Option<T> {
        let (owner, mode) = self.lock(key)?.holders.first_key_value()?;
        (*mode == Mode::Exclusive).then_some(*owner)
    }

    /// Returns the number of locks that `owner` holds.
    pub fn count(&self, owner: T) -> usize {
        self.keys_of(owner).filter(|key| self.held(owner, key).is_some()).count()
    }

    /// Returns the keys that `owner` holds or waits for.
    pub fn keys_of(&self, owner: T) -> impl Iterator<Item = &Arc<str>> + '_ {
        self.index.keys.get(&owner).into_iter().flatten()
    }

    /// Returns the holders of one lock.
    pub fn holders_of(&self, key: &str) -> Option<&SortedMap<T, Mode>> {
        self.lock(key).map(|lock| &lock.holders)
    }

    /// Returns `true` if no lock is held or requested.
    pub fn is_empty(&self) -> bool {
        self.locks.is_empty()
    }

    /// Iterates over the locked keys and their holders.
    pub fn holders(&self) -> impl Iterator<Item = (&Arc<str>, &SortedMap<T, Mode>)> + '_ {
        self.locks.iter().map(|(key, lock)| (&key.text, &lock.holders))
    }

    /// Returns all (waiter, blocker) pairs, sorted and without duplicates.
    pub fn waits(&self) -> Vec<(T, T)> {
        let mut pairs: Vec<_> = self.pairs().collect();
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    /// Iterates over all (waiter, blocker) pairs, lock by lock.
    pub fn pairs(&self) -> impl Iterator<Item = (T, T)> + '_ {
        self.contended().flat_map(Lock::pairs)
    }

    /// Returns a subset of [`pairs`](Self::pairs) that is enough for deadlock detection, as (waiter, blocker).
    ///
    /// A queue of n waiters has n^2 / 2 pairs. But a waiter waits for nothing else, so a cycle through a queue also runs
    /// through a holder of that lock. It is enough that each waiter points to the holders it conflicts with, or else to the
    /// head of the queue. Further upgraders point only to the first one, which points to all other holders.
    pub fn edges(&self) -> impl Iterator<Item = (T, T)> + '_ {
        self.contended().flat_map(Lock::edges)
    }

    /// Returns the [`edges`](Self::edges) of one lock.
    pub fn edges_of(&self, key: &str) -> impl Iterator<Item = (T, T)> + '_ {
        self.lock(key).into_iter().flat_map(Lock::edges)
    }

    /// Returns the owners that block an older owner. The list may have duplicates.
    pub fn blocking_older(&self) -> Vec<T> {
        let mut found = Vec::new();
        for lock in self.contended() {
            // The oldest waiter behind the current position: in any mode, and in exclusive mode.
            let (mut any, mut exclusive): (Option<T>, Option<T>) = (None, None);
            let waiters = lock.queue.iter().rev().map(|(owner, mode)| (true, *owner, *mode));
            let holders = lock.holders.iter().map(|(owner, mode)| (false, *owner, *mode));
            for (waits, owner, mode) in waiters.chain(holders) {
                let oldest = if mode == Mode::Exclusive { any } else { exclusive };
                found.extend(oldest.filter(|it| *it < owner).map(|_| owner));
                if waits {
                    any = any.into_iter().chain([owner]).min();
                    exclusive = exclusive.into_iter().chain((mode == Mode::Exclusive).then_some(owner)).min();
                }
            }
        }
        found
    }

    fn contended(&self) -> impl Iterator<Item = &Lock<T>> + '_ {
        self.index.contended.iter().filter_map(|key| self.lock(key))
    }

    fn lock(&self, key: &str) -> Option<&Lock<T>> {
        position(&self.locks, key).map(|position| self.locks.value_at(position))
    }

    fn remove(&mut self, owner: T) -> SortedSet<Arc<str>> {
        self.pinned.remove(&owner);
        if let Some(recent) = &mut *self.recent {
            recent.released.push(owner);
        }
        let touched = self.index.keys.remove(&owner).unwrap_or_default();
        for key in &touched {
            let Some(lock) = lock_mut(&mut self.locks, key) else { continue };
            lock.queue.retain(|(it, _)| *it != owner);
            lock.holders.remove(&owner);
        }
        touched
    }

    /// Grants queued requests and aborts owners as `prevention` requires, until neither is possible.
    fn settle(&mut self, mut touched: SortedSet<Arc<str>>, prevention: Prevention) -> Changes<T> {
        let mut changes = Changes::default();
        while let Some(key) = touched.pop_first() {
            let Some(position) = position(&self.locks, &key) else { continue };
            let lock = self.locks.value_at_mut(position);
            while let Some(&(owner, mode)) = lock.queue.first()
                && lock.blockers(owner, mode, 0).next().is_none()
            {
                lock.queue.remove(0);
                lock.holders.insert(owner, mode);
                changes.granted.push((owner, key.clone()));
            }
            let has_waiters = !lock.queue.is_empty();
            let had_waiters = match has_waiters {
                true => !self.index.contended.insert(key.clone()),
                false => self.index.contended.remove(&key),
            };
            if let Some(recent) = &mut *self.recent {
                recent.keys.push(key.clone());
                recent.contended |= has_waiters || had_waiters;
            }
            if lock.holders.is_empty() && !has_waiters {
                self.locks.remove_at(position);
            } else if let Some(owner) = has_waiters.then(|| self.find_victim(&key, prevention)).flatten() {
                touched.extend(self.remove(owner));
                touched.insert(key);
                changes.granted.retain(|(it, _)| *it != owner);
                changes.killed.push(owner);
            }
        }
        changes
    }

    /// Returns an owner that `prevention` must abort because of the lock on `key`, if any.
    fn find_victim(&self, key: &str, prevention: Prevention) -> Option<T> {
        let lock = self.lock(key)?;
        match prevention {
            Prevention::Nothing => None,
            Prevention::WoundWait => {
                lock.first_pair(|it| !self.pinned.contains(it), |a, b| a > b).map(|(_, blocker)| blocker)
            }
            // A pinned owner never waits, so waiting for it would be safe. The rule makes no exception, for
            // simplicity.
            Prevention::WaitDie => lock.first_pair(|_| true, |a, b| a < b).map(|(waiter, _)| waiter),
        }
    }
}

fn lock_mut<'a, T>(locks: &'a mut SortedMap<Key, Lock<T>>, key: &str) -> Option<&'a mut Lock<T>> {
    position(locks, key).map(|position| locks.value_at_mut(position))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use distlab_sim::{Purpose, Rng};

    use super::*;
    use crate::graph::Digraph;

    const ALL: [Prevention; 3] = [Prevention::Nothing, Prevention::WoundWait, Prevention::WaitDie];

    fn key(name: u64) -> Arc<str> {
        format!("k{name}").into()
    }

    /// Asserts the invariants of a table.
    fn check(table: &LockTable<u32>, prevention: Prevention) {
        for (Key { text: name, .. }, lock) in &table.locks {
            let is_exclusive = lock.holders.values().any(|mode| *mode == Mode::Exclusive);
            assert!(!is_exclusive || lock.holders.len() == 1, "{name} is shared and exclusive: {table:?}");
            if let Some(&(owner, mode)) = lock.queue.first() {
                assert!(lock.blockers(owner, mode, 0).next().is_some(), "{name}: {owner} is not blocked");
            }
            assert!(!lock.holders.is_empty() || !lock.queue.is_empty(), "{name} has no holder and no waiter");
        }
        check_shortcuts(table);
        for (waiter, blocker) in table.waits() {
            match prevention {
                Prevention::Nothing => {}
                Prevention::WoundWait => assert!(waiter > blocker || table.pinned.contains(&blocker)),
                Prevention::WaitDie => assert!(waiter < blocker),
            }
        }
    }

    /// Asserts that the indexes and the one-pass searches agree with a scan of all pairs.
    fn check_shortcuts(table: &LockTable<u32>) {
        let pairs: Vec<_> = table.locks.values().flat_map(Lock::pairs).collect();
        assert!(table.pairs().eq(pairs.iter().copied()));
        let needed = || table.locks.values().flat_map(Lock::needed_edges);
        assert!(needed().all(|it| pairs.contains(&it)), "{table:?}");
        assert_eq!(has_cycle(needed()), deadlocked(table), "{table:?}");
        let blocking = pairs.iter().filter(|(waiter, it)| waiter < it).map(|(_, it)| *it);
        assert_eq!(BTreeSet::from_iter(table.blocking_older()), blocking.collect());
        for lock in table.locks.values() {
            let younger = lock.pairs().find(|(waiter, it)| waiter < it && it % 3 > 0);
            assert_eq!(lock.first_pair(|it| it % 3 > 0, |a, b| a > b), younger);
            assert_eq!(lock.first_pair(|_| true, |a, b| a < b), lock.pairs().find(|(a, b)| a > b));
        }
        let read: LockTable<u32> = distlab_data::read(&distlab_data::write(table).unwrap()).unwrap();
        assert_eq!((&read.index.keys, &read.index.contended), (&table.index.keys, &table.index.contended));
    }

    fn has_cycle(edges: impl Iterator<Item = (u32, u32)>) -> bool {
        let mut graph = Digraph::new(16);
        edges.for_each(|(a, b)| graph.add(a as usize, b as usize));
        graph.order().is_none()
    }

    fn deadlocked(table: &LockTable<u32>) -> bool {
        has_cycle(table.pairs())
    }

    #[test]
    fn a_queue_has_as_many_edges_as_waiters() {
        let mut table = LockTable::default();
        for owner in 0..=100 {
            table.request(owner, &key(0), Mode::Exclusive, Prevention::Nothing);
        }
        assert_eq!((table.edges().count(), table.pairs().count()), (100, 5_050));
    }

    /// Owners make random requests, one at a time, and occasionally release all their locks.
    #[test]
    fn random_requests_preserve_the_invariants() {
        let mut deadlocks = [0; 3];
        let mut kills = 0;
        for (which, prevention) in ALL.into_iter().enumerate() {
            for seed in 0..400 {
                let mut rng = Rng::stream(seed, Purpose::Workload, which as u32, 0);
                let mut table = LockTable::default();
                for _ in 0..60 {
                    let owner = rng.below(8) as u32;
                    let waits = table.waits().iter().any(|(waiter, _)| *waiter == owner);
                    let changes = match rng.below(8) {
                        0 => table.release(owner, prevention),
                        1 if !waits => {
                            table.pin(owner);
                            Changes::default()
                        }
                        _ if waits || table.pinned.contains(&owner) => Changes::default(),
                        other => {
                            let mode = if other < 5 { Mode::Shared } else { Mode::Exclusive };
                            table.request(owner, &key(rng.below(4)), mode, prevention)
                        }
                    };
                    for (owner, name) in &changes.granted {
                        assert!(table.held(*owner, name).is_some());
                    }
                    for owner in &changes.killed {
                        assert_eq!(table.count(*owner), 0);
                        assert!(!table.pinned.contains(owner));
                    }
                    kills += changes.killed.len();
                    check(&table, prevention);
                    deadlocks[which] += usize::from(deadlocked(&table));
                }
                for owner in 0..8 {
                    table.release(owner, prevention);
                }
                assert!(table.is_empty(), "{table:?}");
            }
        }
        assert!(deadlocks[0] > 50, "without prevention there are deadlocks: {deadlocks:?}");
        assert_eq!(deadlocks[1..], [0, 0], "with prevention there are no deadlocks");
        assert!(kills > 100);
    }

    #[test]
    fn only_upgrades_overtake_in_a_queue() {
        let none: Vec<u32> = vec![];
        let mut table = LockTable::default();
        let mut request = |owner: u32, mode| {
            let changes = table.request(owner, &key(0), mode, Prevention::Nothing);
            changes.granted.into_iter().map(|(owner, _)| owner).collect::<Vec<_>>()
        };
        assert_eq!(request(1, Mode::Shared), [1]);
        assert_eq!(request(2, Mode::Shared), [2]);
        assert_eq!(request(3, Mode::Exclusive), none);
        assert_eq!(request(4, Mode::Shared), none, "a reader must not overtake the queued writer 3");
        assert_eq!(request(1, Mode::Exclusive), none, "2 still holds a shared lock");
        assert_eq!(table.release(2, Prevention::Nothing).granted, [(1, key(0))]);
        assert_eq!(table.release(1, Prevention::Nothing).granted, [(3, key(0))]);
        assert_eq!(table.release(3, Prevention::Nothing).granted, [(4, key(0))]);
    }

    #[test]
    fn two_upgrades_deadlock_without_prevention() {
        for (prevention, killed) in ALL.into_iter().zip([vec![], vec![2], vec![2]]) {
            let mut table = LockTable::default();
            for owner in [1, 2] {
                table.request(owner, &key(0), Mode::Shared, prevention);
            }
            let mut dead = table.request(2, &key(0), Mode::Exclusive, prevention).killed;
            dead.extend(table.request(1, &key(0), Mode::Exclusive, prevention).killed);
            assert_eq!(dead, killed, "{prevention:?}");
            assert_eq!(deadlocked(&table), prevention == Prevention::Nothing);
        }
    }

    #[test]
    fn a_pinned_owner_is_not_wounded() {
        let mut table = LockTable::default();
        table.request(2, &key(0), Mode::Exclusive, Prevention::WoundWait);
        table.pin(2);
        let changes = table.request(1, &key(0), Mode::Exclusive, Prevention::WoundWait);
        assert_eq!(changes, Changes::default());
        assert_eq!(table.waits(), [(1, 2)]);
        assert_eq!(table.release(2, Prevention::WoundWait).granted, [(1, key(0))]);
    }
}
