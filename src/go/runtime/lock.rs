//! Mutexes and whatever else is made of semaphores, as Go makes them.
//!
//! On one processor it can be seen how they are made: who runs may lock a mutex before the goroutine that an unlock has
//! woken gets its turn, and a semaphore's permit may go to somebody else than who was woken for it. So these are Go's
//! own algorithms (`internal/sync/mutex.go`, `sync/rwmutex.go`, `sync/waitgroup.go`, `runtime/sema.go`), without the
//! loops around atomic operations, which nobody disturbs here. A goroutine that has to wait is put into the queue of a
//! semaphore; when it is woken it makes the same call again, and [`Attempt`] remembers how far it was.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use smallvec::SmallVec;

use super::races::{Clock, Shadow};

/// How long a goroutine may wait for a mutex until it is handed over: a millisecond.
const PATIENCE: Time = 1_000_000;

/// What waits for permits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Semaphore {
    pub(super) permits: u32,
    pub(super) waiting: VecDeque<u32>,
}

/// Somebody to be woken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wakes {
    pub(super) goroutine: u32,
    /// Whether it has the permit already, and runs at once.
    pub(super) handed: bool,
}

impl Semaphore {
    fn take(&mut self) -> bool {
        let there = self.permits > 0;
        self.permits -= u32::from(there);
        there
    }

    /// Takes a permit, or gets in line.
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

    fn release(&mut self, hand_over: bool) -> Option<Wakes> {
        self.permits += 1;
        let goroutine = self.waiting.pop_front()?;
        Some(Wakes { goroutine, handed: hand_over && self.take() })
    }
}

/// How far a goroutine is in getting a lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Attempt {
    /// Whether it is in the line of a semaphore, or was until it was woken.
    pub(super) waits: bool,
    /// Whether it was handed the permit.
    pub(super) handed: bool,
    /// Of a writer: whether it has the other writers behind it, and waits for readers.
    pub(super) announced: bool,
    first: bool,
    since: Option<Time>,
    starves: bool,
    woken: bool,
}

impl Attempt {
    /// The same without a place in any line.
    pub(super) fn anew(&self) -> Self {
        Self { announced: self.announced, ..Self::default() }
    }

    /// Whether the permit is there for which it was woken; if not, it is in line again.
    fn goes_on(&mut self, semaphore: &mut Semaphore, me: u32) -> bool {
        self.waits = !std::mem::take(&mut self.handed) && !semaphore.acquire(me, self.first);
        !self.waits
    }

    fn waits_for(&mut self, semaphore: &mut Semaphore, me: u32, first: bool) -> bool {
        self.first = first;
        self.waits = !semaphore.acquire(me, first);
        self.waits
    }
}

/// What a lock was misused for, in Go's words.
pub(super) type Misuse = &'static str;

/// A `sync.Mutex`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mutex {
    /// Who locked it: the index of a goroutine, from 1 on; 0: nobody.
    pub(super) owner: u32,
    woken: bool,
    starving: bool,
    waiters: u32,
    pub(super) semaphore: Semaphore,
    /// What who unlocked it last knew.
    pub(super) clock: Clock,
}

impl Mutex {
    /// Locks it, or gets in line.
    pub(super) fn lock(&mut self, me: u32, attempt: &mut Attempt, now: Time) -> bool {
        let mut goes_on = false;
        if attempt.waits {
            if !attempt.goes_on(&mut self.semaphore, me) {
                return false;
            }
            goes_on = true;
        }
        loop {
            if std::mem::take(&mut goes_on) {
                attempt.starves |= attempt.since.is_some_and(|since| now - since > PATIENCE);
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
            if attempt.waits_for(&mut self.semaphore, me, waited) {
                return false;
            }
            goes_on = true;
        }
        *attempt = Attempt::default();
        self.owner = me + 1;
        true
    }

    /// Locks it if it is free. For those who explore all runs: nobody stands in line.
    pub(super) fn take(&mut self, me: u32) -> bool {
        let free = self.owner == 0;
        if free {
            self.owner = me + 1;
        }
        free
    }

    /// Whether somebody who runs could lock it.
    pub(super) fn is_free(&self) -> bool {
        self.owner == 0 && !self.starving
    }

    pub(super) fn unlock(&mut self) -> Result<Option<Wakes>, Misuse> {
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

    /// The same lock with nobody in line: who waited comes again.
    pub(super) fn without_line(&mut self) {
        (self.woken, self.starving, self.waiters) = (false, false, 0);
        self.semaphore = Semaphore::default();
    }

    /// What a copy of the variable holds: its state, without those who wait for the original.
    pub(super) fn copied(&self) -> Self {
        let state = (self.owner, self.woken, self.starving, self.waiters);
        Self { owner: state.0, woken: state.1, starving: state.2, waiters: state.3, ..Self::default() }
    }
}

/// A `sync.RWMutex`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RwMutex {
    /// Keeps writers apart.
    pub(super) writers: Mutex,
    /// Whether a writer is inside or waits for readers to leave; readers that come then wait.
    pub(super) announced: bool,
    /// Readers that are inside or wait.
    readers: u32,
    /// Readers that a writer waits for.
    leaving: i32,
    pub(super) writer_line: Semaphore,
    pub(super) reader_line: Semaphore,
    /// Who reads, by the index of its goroutine.
    pub(super) inside: SmallVec<[u32; 4]>,
    /// What the last writer knew, and what the readers since then.
    pub(super) written: Clock,
    pub(super) read: Clock,
}

impl RwMutex {
    pub(super) fn read_lock(&mut self, me: u32, attempt: &mut Attempt) -> bool {
        if attempt.waits {
            if !attempt.goes_on(&mut self.reader_line, me) {
                return false;
            }
        } else {
            self.readers += 1;
            if self.announced && attempt.waits_for(&mut self.reader_line, me, false) {
                return false;
            }
        }
        self.inside.push(me);
        *attempt = Attempt::default();
        true
    }

    pub(super) fn read_unlock(&mut self, me: u32) -> Result<Option<Wakes>, Misuse> {
        if self.readers == 0 || self.inside.is_empty() {
            return Err("sync: RUnlock of unlocked RWMutex");
        }
        // Anybody may unlock for anybody else.
        let leaves = self.inside.iter().rposition(|it| *it == me).unwrap_or(0);
        self.inside.remove(leaves);
        self.readers -= 1;
        if !self.announced {
            return Ok(None);
        }
        self.leaving -= 1;
        Ok(if self.leaving == 0 { self.writer_line.release(false) } else { None })
    }

    /// As `read_lock`, for those who explore all runs.
    pub(super) fn take_to_read(&mut self, me: u32) -> bool {
        if !self.announced {
            self.inside.push(me);
            self.readers = self.inside.len() as u32;
        }
        !self.announced
    }

    /// As `write_lock`, for those who explore all runs. Announcing itself is a step: readers that come later wait.
    pub(super) fn take_to_write(&mut self, me: u32, attempt: &mut Attempt) -> bool {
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
            if attempt.waits && !attempt.goes_on(&mut self.writer_line, me) {
                return false;
            }
        } else {
            if !self.writers.lock(me, attempt, now) {
                return false;
            }
            (self.announced, self.leaving) = (true, self.readers as i32);
            if self.leaving > 0 {
                attempt.announced = true;
                if attempt.waits_for(&mut self.writer_line, me, false) {
                    return false;
                }
            }
        }
        *attempt = Attempt::default();
        true
    }

    /// Lets the waiting readers in, first to last, then the next writer.
    pub(super) fn write_unlock(&mut self) -> Result<SmallVec<[Wakes; 2]>, Misuse> {
        if !self.announced {
            return Err("sync: Unlock of unlocked RWMutex");
        }
        self.announced = false;
        let mut woken: SmallVec<[Wakes; 2]> =
            (0..self.readers).filter_map(|_| self.reader_line.release(false)).collect();
        woken.extend(self.writers.unlock()?);
        Ok(woken)
    }

    pub(super) fn is_free(&self) -> bool {
        !self.announced && self.readers == 0 && self.writers.is_free()
    }

    /// The same lock with nobody in line.
    pub(super) fn without_line(&mut self) {
        self.writers.without_line();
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
    /// What those who are done knew.
    pub(super) clock: Clock,
    /// The first `Add` and the first `Wait` must be in order: that is what this variable is for.
    pub(super) shadow: Shadow,
}

const NEGATIVE: Misuse = "sync: negative WaitGroup counter";
const MISUSED: Misuse = "sync: WaitGroup misuse: Add called concurrently with Wait";
const REUSED: Misuse = "sync: WaitGroup is reused before previous Wait has returned";

impl WaitGroup {
    /// Whether adding begins a new round.
    pub(super) fn begins(&self, by: i32) -> bool {
        by > 0 && self.count == 0
    }

    /// Whether nobody waits yet, but whoever comes now has to.
    pub(super) fn is_first_wait(&self) -> bool {
        self.count != 0 && self.waiters == 0
    }

    pub(super) fn add(&mut self, by: i32) -> Result<SmallVec<[Wakes; 2]>, Misuse> {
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
            if !attempt.goes_on(&mut self.line, me) {
                return Ok(false);
            }
        } else {
            if self.count == 0 {
                return Ok(true);
            }
            self.waiters += 1;
            if attempt.waits_for(&mut self.line, me, false) {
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
    fn who_runs_may_lock_before_who_was_woken() {
        let (mut mutex, mut ann, mut bob) = (Mutex::default(), Attempt::default(), Attempt::default());
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0));
        assert_eq!(mutex.unlock(), Ok(Some(Wakes { goroutine: 1, handed: false })));
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0), "tries again, in vain");
        assert_eq!(mutex.unlock(), Ok(Some(Wakes { goroutine: 1, handed: false })));
        assert!(mutex.lock(1, &mut bob, 0));
        assert_eq!((mutex.unlock(), mutex.unlock()), (Ok(None), Err("sync: unlock of unlocked mutex")));
    }

    #[test]
    fn who_has_waited_for_a_millisecond_is_handed_the_mutex() {
        let (mut mutex, mut ann, mut bob) = (Mutex::default(), Attempt::default(), Attempt::default());
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, 0));
        mutex.unlock().unwrap();
        assert!(mutex.lock(0, &mut ann, 0));
        assert!(!mutex.lock(1, &mut bob, PATIENCE + 1));
        assert_eq!(mutex.unlock(), Ok(Some(Wakes { goroutine: 1, handed: true })));
        assert!(!mutex.lock(0, &mut ann, PATIENCE + 1), "others get in line");
        bob.handed = true;
        assert!(mutex.lock(1, &mut bob, PATIENCE + 1));
    }

    #[test]
    fn readers_that_come_after_a_writer_wait_for_it() {
        let mut lock = RwMutex::default();
        let [mut first, mut writer, mut second] = [(); 3].map(|()| Attempt::default());
        assert!(lock.read_lock(0, &mut first));
        assert!(!lock.write_lock(1, &mut writer, 0));
        assert!(!lock.read_lock(2, &mut second));
        assert_eq!(lock.read_unlock(0), Ok(Some(Wakes { goroutine: 1, handed: false })));
        assert!(lock.write_lock(1, &mut writer, 0));
        let woken = lock.write_unlock().unwrap();
        assert_eq!(woken[..], [Wakes { goroutine: 2, handed: false }]);
        assert!(lock.read_lock(2, &mut second));
        assert!(!lock.is_free());
    }

    #[test]
    fn a_wait_group_lets_go_at_nothing() {
        let (mut group, mut main) = (WaitGroup::default(), Attempt::default());
        assert_eq!(group.wait(0, &mut main), Ok(true));
        assert!(group.add(2).unwrap().is_empty());
        assert_eq!(group.wait(0, &mut main), Ok(false));
        assert!(group.add(-1).unwrap().is_empty());
        assert_eq!(group.add(-1).unwrap()[..], [Wakes { goroutine: 0, handed: false }]);
        assert_eq!(group.wait(0, &mut main), Ok(true));
        assert_eq!(group.add(-1), Err("sync: negative WaitGroup counter"));
    }
}
