//! `sync.Mutex`, `RWMutex`, `WaitGroup` and `Once`, built on semaphores as in Go.
//!
//! Their implementation is observable on one processor: a running goroutine can acquire a mutex before the
//! waiter that an unlock has woken, and a semaphore's permit can go to a goroutine other than the woken one.
//! So this file follows Go's own algorithms (`internal/sync/mutex.go`, `sync/rwmutex.go`,
//! `sync/waitgroup.go`, `runtime/sema.go`), without their compare-and-swap loops, since operations here are
//! never interrupted. A goroutine that must block joins a semaphore's queue. When it is woken it repeats the
//! call, and [`Attempt`] records how far it had got.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use smallvec::SmallVec;

use super::races::{Clock, Shadow};

/// The waiting time after which a mutex enters starvation mode and is handed directly to a waiter: 1 ms.
const STARVATION_THRESHOLD: Time = 1_000_000;

/// A counting semaphore with a queue of goroutine indices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Semaphore {
    pub(super) permits: u32,
    pub(super) waiting: VecDeque<u32>,
}

/// A goroutine that must be woken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wakeup {
    pub(super) goroutine: u32,
    /// Whether it was handed the permit directly, and runs at once.
    pub(super) handed: bool,
}

impl Semaphore {
    fn take(&mut self) -> bool {
        let available = self.permits > 0;
        self.permits -= u32::from(available);
        available
    }

    /// Takes a permit and returns `true`, or joins the queue (at the front if `first`) and returns `false`.
    fn acquire(&mut self, me: u32, first: bool) -> bool {
        if self.take() {
            return true;
        }
        if first {
            self.waiting.push_front(me)
        } else {
            self.waiting.push_back(me)
        }
        false
    }

    fn release(&mut self, hand_over: bool) -> Option<Wakeup> {
        self.permits += 1;
        let goroutine = self.waiting.pop_front()?;
        Some(Wakeup { goroutine, handed: hand_over && self.take() })
    }
}

/// The progress of a goroutine's blocking lock operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Attempt {
    /// Whether it is in a semaphore's queue, or was until it was woken.
    pub(super) waits: bool,
    /// Whether it was handed the permit directly.
    pub(super) handed: bool,
    /// For a writer: whether it has excluded the other writers and now waits for the readers to leave.
    pub(super) announced: bool,
    first: bool,
    since: Option<Time>,
    starves: bool,
    woken: bool,
}

impl Attempt {
    /// Returns a copy with all queueing state reset. Only `announced` is kept.
    pub(super) fn unqueued(&self) -> Self {
        Self { announced: self.announced, ..Self::default() }
    }

    /// Takes the permit for which the goroutine was woken. Returns `false` and queues again if the permit is
    /// gone.
    fn retry_acquire(&mut self, semaphore: &mut Semaphore, me: u32) -> bool {
        self.waits = !std::mem::take(&mut self.handed) && !semaphore.acquire(me, self.first);
        !self.waits
    }

    fn blocks_on(&mut self, semaphore: &mut Semaphore, me: u32, first: bool) -> bool {
        self.first = first;
        self.waits = !semaphore.acquire(me, first);
        self.waits
    }
}

/// Go's error message for the misuse of a lock.
pub(super) type Misuse = &'static str;

/// A `sync.Mutex`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mutex {
    /// The index of the goroutine that holds the mutex, plus 1; 0 if it is unlocked.
    pub(super) owner: u32,
    woken: bool,
    starving: bool,
    waiters: u32,
    pub(super) semaphore: Semaphore,
    /// The vector clock of the last unlock.
    pub(super) clock: Clock,
    /// Race detector state of the mutex itself, or of the `RwMutex` or `Once` that contains it.
    #[serde(default)]
    pub(super) shadow: Shadow,
    /// Whether it may be reachable from more than one goroutine.
    #[serde(default)]
    pub(super) shared: bool,
}

impl Mutex {
    /// Acquires the mutex and returns `true`, or joins its queue and returns `false`.
    pub(super) fn lock(&mut self, me: u32, attempt: &mut Attempt, now: Time) -> bool {
        let mut resumed = false;
        if attempt.waits {
            if !attempt.retry_acquire(&mut self.semaphore, me) {
                return false;
            }
            resumed = true;
        }
        loop {
            if std::mem::take(&mut resumed) {
                attempt.starves |= attempt.since.is_some_and(|since| now - since > STARVATION_THRESHOLD);
                if self.starving {
                    self.waiters -= 1;
                    self.starving = attempt.starves && self.waiters > 0;
                    break;
                }
                attempt.woken = true;
            }
            let free = self.is_free();
            self.waiters += u32::from(!free);
            self.starving |= attempt.starves && self.owner != 0;
            self.woken &= !attempt.woken;
            if free {
                break;
            }
            let waited = attempt.since.is_some();
            attempt.since.get_or_insert(now);
            if attempt.blocks_on(&mut self.semaphore, me, waited) {
                return false;
            }
            resumed = true;
        }
        *attempt = Attempt::default();
        self.owner = me + 1;
        true
    }

    /// Acquires the mutex if it is unlocked, and never queues. Used in model checking.
    pub(super) fn lock_unqueued(&mut self, me: u32) -> bool {
        let free = self.owner == 0;
        if free {
            self.owner = me + 1;
        }
        free
    }

    /// Returns `true` if a running goroutine could acquire the mutex now.
    pub(super) fn is_free(&self) -> bool {
        self.owner == 0 && !self.starving
    }

    pub(super) fn unlock(&mut self) -> Result<Option<Wakeup>, Misuse> {
        if self.owner == 0 {
            return Err("sync: unlock of unlocked mutex");
        }
        self.owner = 0;
        if self.starving {
            return Ok(self.semaphore.release(true));
        }
        if self.waiters == 0 || self.woken {
            return Ok(None);
        }
        self.waiters -= 1;
        self.woken = true;
        Ok(self.semaphore.release(false))
    }

    /// Empties the wait queue. The goroutines that were queued must retry.
    pub(super) fn clear_wait_queue(&mut self) {
        (self.woken, self.starving, self.waiters) = (false, false, 0);
        self.semaphore = Semaphore::default();
    }

    /// Returns the mutex that results if the Go program copies this one by value: the same state, with an
    /// empty wait queue.
    pub(super) fn copied(&self) -> Self {
        let state = (self.owner, self.woken, self.starving, self.waiters);
        Self { owner: state.0, woken: state.1, starving: state.2, waiters: state.3, ..Self::default() }
    }
}

/// A `sync.RWMutex`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RwMutex {
    /// Provides mutual exclusion among writers.
    pub(super) writers: Mutex,
    /// Whether a writer holds the lock or waits for readers to leave. New readers block while this is set.
    pub(super) announced: bool,
    /// Number of readers that hold the lock or wait for it.
    readers: u32,
    /// Number of readers that the pending writer still waits for.
    leaving: i32,
    pub(super) writer_line: Semaphore,
    pub(super) reader_line: Semaphore,
    /// The indices of the goroutines that hold a read lock.
    pub(super) inside: SmallVec<[u32; 4]>,
    /// The vector clock of the last write unlock. `read` is the join of the clocks of all read unlocks.
    pub(super) written: Clock,
    pub(super) read: Clock,
}

impl RwMutex {
    pub(super) fn read_lock(&mut self, me: u32, attempt: &mut Attempt) -> bool {
        if attempt.waits {
            if !attempt.retry_acquire(&mut self.reader_line, me) {
                return false;
            }
        } else {
            self.readers += 1;
            if self.announced && attempt.blocks_on(&mut self.reader_line, me, false) {
                return false;
            }
        }
        self.inside.push(me);
        *attempt = Attempt::default();
        true
    }

    pub(super) fn read_unlock(&mut self, me: u32) -> Result<Option<Wakeup>, Misuse> {
        if self.readers == 0 || self.inside.is_empty() {
            return Err("sync: RUnlock of unlocked RWMutex");
        }
        // Go allows a goroutine to release a read lock that another goroutine acquired.
        let leaves = self.inside.iter().rposition(|it| *it == me).unwrap_or(0);
        self.inside.remove(leaves);
        self.readers -= 1;
        if !self.announced {
            return Ok(None);
        }
        self.leaving -= 1;
        Ok(if self.leaving == 0 { self.writer_line.release(false) } else { None })
    }

    /// Like `read_lock`, but never queues. Used in model checking.
    pub(super) fn read_lock_unqueued(&mut self, me: u32) -> bool {
        if !self.announced {
            self.inside.push(me);
            self.readers = self.inside.len() as u32;
        }
        !self.announced
    }

    /// Like `write_lock`, but never queues. Used in model checking. If readers hold the lock, the call only
    /// sets `announced` and returns `false`. That counts as a step of its own, because it blocks later
    /// readers.
    pub(super) fn write_lock_unqueued(&mut self, me: u32, attempt: &mut Attempt) -> bool {
        if !attempt.announced {
            if self.announced {
                return false;
            }
            (self.announced, self.leaving, self.writers.owner) = (true, 0, me + 1);
            attempt.announced = true;
        }
        let free = self.inside.is_empty();
        if free {
            *attempt = Attempt::default();
        }
        free
    }

    pub(super) fn write_lock(&mut self, me: u32, attempt: &mut Attempt, now: Time) -> bool {
        if attempt.announced {
            if attempt.waits && !attempt.retry_acquire(&mut self.writer_line, me) {
                return false;
            }
        } else {
            if !self.writers.lock(me, attempt, now) {
                return false;
            }
            (self.announced, self.leaving) = (true, self.readers as i32);
            if self.leaving > 0 {
                attempt.announced = true;
                if attempt.blocks_on(&mut self.writer_line, me, false) {
                    return false;
                }
            }
        }
        *attempt = Attempt::default();
        true
    }

    /// Releases the write lock. Returns the goroutines to wake: the waiting readers in order, then the next
    /// writer.
    pub(super) fn write_unlock(&mut self) -> Result<SmallVec<[Wakeup; 2]>, Misuse> {
        if !self.announced {
            return Err("sync: Unlock of unlocked RWMutex");
        }
        self.announced = false;
        let mut woken: SmallVec<[Wakeup; 2]> =
            (0..self.readers).filter_map(|_| self.reader_line.release(false)).collect();
        woken.extend(self.writers.unlock()?);
        Ok(woken)
    }

    pub(super) fn is_free(&self) -> bool {
        !self.announced && self.readers == 0 && self.writers.is_free()
    }

    /// Empties all wait queues. The goroutines that were queued must retry.
    pub(super) fn clear_wait_queue(&mut self) {
        self.writers.clear_wait_queue();
        (self.writer_line, self.reader_line) = (Semaphore::default(), Semaphore::default());
        self.readers = self.inside.len() as u32;
        self.leaving = if self.announced { self.readers as i32 } else { 0 };
    }

    pub(super) fn copied(&self) -> Self {
        let (writers, inside) = (self.writers.copied(), self.inside.clone());
        let (announced, readers, leaving) = (self.announced, self.readers, self.leaving);
        Self { writers, announced, readers, leaving, inside, ..Self::default() }
    }
}

/// A `sync.WaitGroup`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WaitGroup {
    pub(super) count: i32,
    waiters: u32,
    pub(super) line: Semaphore,
    /// The join of the vector clocks of all `Done` calls.
    pub(super) clock: Clock,
    /// Race detector state, which checks that the first `Add` happens before the first `Wait`.
    pub(super) shadow: Shadow,
    /// Whether it may be reachable from more than one goroutine.
    #[serde(default)]
    pub(super) shared: bool,
}

const NEGATIVE: Misuse = "sync: negative WaitGroup counter";
const MISUSED: Misuse = "sync: WaitGroup misuse: Add called concurrently with Wait";
const REUSED: Misuse = "sync: WaitGroup is reused before previous Wait has returned";

impl WaitGroup {
    /// Returns `true` if adding `by` raises the counter from zero.
    pub(super) fn begins(&self, by: i32) -> bool {
        by > 0 && self.count == 0
    }

    /// Returns `true` if a call of `Wait` would be the first one to block.
    pub(super) fn is_first_wait(&self) -> bool {
        self.count != 0 && self.waiters == 0
    }

    pub(super) fn add(&mut self, by: i32) -> Result<SmallVec<[Wakeup; 2]>, Misuse> {
        let begins = self.begins(by);
        self.count = self.count.wrapping_add(by);
        if self.count < 0 {
            return Err(NEGATIVE);
        }
        if self.waiters != 0 && begins {
            return Err(MISUSED);
        }
        if self.count > 0 {
            return Ok(SmallVec::new());
        }
        let waiters = std::mem::take(&mut self.waiters);
        Ok((0..waiters).filter_map(|_| self.line.release(false)).collect())
    }

    pub(super) fn wait(&mut self, me: u32, attempt: &mut Attempt) -> Result<bool, Misuse> {
        if attempt.waits {
            if !attempt.retry_acquire(&mut self.line, me) {
                return Ok(false);
            }
        } else {
            if self.count == 0 {
                return Ok(true);
            }
            self.waiters += 1;
            if attempt.blocks_on(&mut self.line, me, false) {
                return Ok(false);
            }
        }
        *attempt = Attempt::default();
        if self.count != 0 || self.waiters != 0 { Err(REUSED) } else { Ok(true) }
    }

    pub(super) fn copied(&self) -> Self {
        Self { count: self.count, waiters: self.waiters, ..Self::default() }
    }
}

/// A `sync.Once`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Once {
    pub(super) done: bool,
    pub(super) mutex: Mutex,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_goroutine_can_lock_before_woken_waiter() {
        let (mut mutex, mut ann, mut bob) = (Mutex::default(), Attempt::default(), Attempt::default());
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0));
        assert_eq!(mutex.unlock(), Ok(Some(Wakeup { goroutine: 1, handed: false })));
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0), "the woken waiter retries and blocks again");
        assert_eq!(mutex.unlock(), Ok(Some(Wakeup { goroutine: 1, handed: false })));
        assert!(mutex.lock(1, &mut bob, 0));
        assert_eq!((mutex.unlock(), mutex.unlock()), (Ok(None), Err("sync: unlock of unlocked mutex")));
    }

    #[test]
    fn starving_waiter_is_handed_the_mutex() {
        let (mut mutex, mut ann, mut bob) = (Mutex::default(), Attempt::default(), Attempt::default());
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0));
        mutex.unlock().unwrap();
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, STARVATION_THRESHOLD + 1));
        assert_eq!(mutex.unlock(), Ok(Some(Wakeup { goroutine: 1, handed: true })));
        assert!(!mutex.lock(0, &mut ann, STARVATION_THRESHOLD + 1), "new callers queue in starvation mode");
        bob.handed = true;
        assert!(mutex.lock(1, &mut bob, STARVATION_THRESHOLD + 1));
    }

    #[test]
    fn readers_that_come_after_a_writer_wait_for_it() {
        let mut lock = RwMutex::default();
        let [mut first, mut writer, mut second] = [(); 3].map(|()| Attempt::default());
        assert!(lock.read_lock(0, &mut first));
        assert!(!lock.write_lock(1, &mut writer, 0));
        assert!(!lock.read_lock(2, &mut second));
        assert_eq!(lock.read_unlock(0), Ok(Some(Wakeup { goroutine: 1, handed: false })));
        assert!(lock.write_lock(1, &mut writer, 0));
        let woken = lock.write_unlock().unwrap();
        assert_eq!(woken[..], [Wakeup { goroutine: 2, handed: false }]);
        assert!(lock.read_lock(2, &mut second));
        assert!(!lock.is_free());
    }

    #[test]
    fn wait_group_releases_waiters_at_zero() {
        let (mut group, mut main) = (WaitGroup::default(), Attempt::default());
        assert_eq!(group.wait(0, &mut main), Ok(true));
        assert!(group.add(2).unwrap().is_empty());
        assert_eq!(group.wait(0, &mut main), Ok(false));
        assert!(group.add(-1).unwrap().is_empty());
        assert_eq!(group.add(-1).unwrap()[..], [Wakeup { goroutine: 0, handed: false }]);
        assert_eq!(group.wait(0, &mut main), Ok(true));
        assert_eq!(group.add(-1), Err("sync: negative WaitGroup counter"));
    }
}
