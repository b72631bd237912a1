//! Execution of operations on locks, wait groups and `sync.Once`, including their happens-before edges.
//!
//! During model checking, locks have no wait queues: a goroutine that is about to acquire a lock can take its
//! step whenever the lock is free. This loses no behavior, because the program cannot observe the order of
//! arrival at a lock.
use smallvec::SmallVec;

use super::goroutine::Waits;
use super::heap::Object;
use super::instr::Reg;
use super::interpret::{Flow, Stop};
use super::lock::{Misuse, Wakeup};
use super::lock_races::LockAccess;
use super::machine::{Context, ExecResult, Failure, Machine, Mode, Registers};
use super::races::AccessKind;
use super::word::Word;

/// The mode in which a lock is acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LockMode {
    Mutex,
    Reader,
    Writer,
}

impl LockMode {
    /// Returns the access that locking or unlocking makes to the lock itself.
    const fn access(self) -> LockAccess {
        match self {
            Self::Mutex => LockAccess::Atomic(AccessKind::Write),
            Self::Reader | Self::Writer => LockAccess::Plain(AccessKind::Read),
        }
    }
}

impl Machine {
    pub(super) fn explores(&self) -> bool {
        self.mode != Mode::Runs
    }

    /// Acquires the lock `word` in the given mode, or blocks.
    pub(super) fn lock(&mut self, cx: Context, word: Word, mode: LockMode) -> ExecResult<Flow> {
        self.record_lock_operation(cx, word, mode.access());
        let (me, now, explores) = (cx.me, self.now, self.explores());
        let goroutine = &mut self.goroutines[me as usize];
        let attempt = &mut goroutine.attempt;
        let (acquired, waits) = match (mode, self.heap.get_mut(word)) {
            (LockMode::Mutex, Object::Mutex(it)) => {
                let acquired = if explores { it.1.lock_unqueued(me) } else { it.1.lock(me, attempt, now) };
                if acquired {
                    goroutine.clock.join(&it.1.clock);
                }
                (acquired, Waits::Mutex(word))
            }
            (LockMode::Reader, Object::RwMutex(it)) => {
                let acquired =
                    if explores { it.1.read_lock_unqueued(me) } else { it.1.read_lock(me, attempt) };
                if acquired {
                    goroutine.clock.join(&it.1.written);
                }
                (acquired, Waits::Reader(word))
            }
            (LockMode::Writer, Object::RwMutex(it)) => {
                let acquired = if explores {
                    it.1.write_lock_unqueued(me, attempt)
                } else {
                    it.1.write_lock(me, attempt, now)
                };
                if acquired {
                    goroutine.clock.join(&it.1.written);
                    goroutine.clock.join(&it.1.read);
                }
                (acquired, Waits::Writer(word))
            }
            _ => return Err(self.nil_pointer()),
        };
        if acquired {
            self.record_acquire(cx, word);
            return Ok(Flow::Next);
        }
        // The model checker retries the step when the lock is free. A failed attempt by a writer may still
        // have blocked new readers.
        if !explores {
            self.wait(me, waits);
        }
        Ok(Flow::Again)
    }

    /// Acquires the lock if that does not block. Returns 1 on success and 0 otherwise.
    pub(super) fn try_lock(&mut self, cx: Context, word: Word, mode: LockMode) -> ExecResult<Word> {
        let free = match (mode, self.heap.get(word)) {
            (LockMode::Mutex, Object::Mutex(it)) => it.1.is_free(),
            (LockMode::Reader, Object::RwMutex(it)) => !it.1.announced,
            (LockMode::Writer, Object::RwMutex(it)) => it.1.is_free(),
            _ => return Err(self.nil_pointer()),
        };
        if free {
            self.lock(cx, word, mode)?;
        } else if mode != LockMode::Mutex {
            self.record_lock_operation(cx, word, mode.access());
        }
        Ok(free.into())
    }

    pub(super) fn unlock(&mut self, cx: Context, word: Word, mode: LockMode) -> ExecResult<Flow> {
        self.record_lock_operation(cx, word, mode.access());
        let (me, explores) = (cx.me, self.explores());
        let clock = &self.goroutines[me as usize].clock;
        let mut owner = me;
        let woken: Result<SmallVec<[Wakeup; 2]>, Misuse> = match (mode, self.heap.get_mut(word)) {
            (LockMode::Mutex, Object::Mutex(it)) => {
                owner = it.1.owner.wrapping_sub(1);
                it.1.clock.clone_from(clock);
                it.1.unlock().map(|it| it.into_iter().collect())
            }
            (LockMode::Reader, Object::RwMutex(it)) => {
                it.1.read.join(clock);
                it.1.read_unlock(me).map(|it| it.into_iter().collect())
            }
            (LockMode::Writer, Object::RwMutex(it)) => {
                owner = it.1.writers.owner.wrapping_sub(1);
                it.1.written.clone_from(clock);
                it.1.write_unlock()
            }
            _ => return Err(self.nil_pointer()),
        };
        let woken = woken.map_err(|text| self.fail(Failure::Fatal(text.into())))?;
        self.tick(me);
        let dissolves = !self.deadlocks.is_empty() && !self.goroutines[me as usize].holds.contains(&word);
        self.record_release(owner, word);
        debug_assert!(woken.is_empty() || !explores, "locks have no wait queues during model checking");
        let flow = self.wake_all(&woken);
        if dissolves {
            let deadlocks = std::mem::take(&mut self.deadlocks);
            self.deadlocks = self.lasting(cx.program, deadlocks);
        }
        Ok(flow)
    }

    fn wake_all(&mut self, woken: &[Wakeup]) -> Flow {
        let mut flow = Flow::Next;
        for it in woken {
            self.goroutines[it.goroutine as usize].attempt.handed = it.handed;
            self.wake(it.goroutine);
            if it.handed {
                flow = Flow::Stop(Stop::HandsOff);
            }
        }
        flow
    }

    fn record_acquire(&mut self, cx: Context, word: Word) {
        let held = std::mem::take(&mut self.goroutines[cx.me as usize].holds);
        if !held.is_empty() {
            self.record_lock_order(cx, &held, word);
        }
        let holds = &mut self.goroutines[cx.me as usize].holds;
        *holds = held;
        holds.push(word);
        // Count the work of recording the lock order, one unit per held lock, toward the next memory audit.
        self.heap.spend(holds.len());
    }

    fn record_release(&mut self, owner: u32, word: Word) {
        if let Some(goroutine) = self.goroutines.get_mut(owner as usize)
            && let Some(at) = goroutine.holds.iter().rposition(|it| *it == word)
        {
            goroutine.holds.remove(at);
        }
    }

    // --- wait groups and once -------------------------------------------------------------------------

    pub(super) fn group_add(&mut self, cx: Context, word: Word, by: Word) -> ExecResult<Flow> {
        let by = by.clamp(i32::MIN.into(), i32::MAX.into()) as i32;
        if self.group(word).is_some_and(|it| it.begins(by)) {
            self.record_lock_access(cx, word, LockAccess::Plain(AccessKind::Read));
        }
        let Object::WaitGroup(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        if by < 0 {
            it.1.clock.join(&self.goroutines[cx.me as usize].clock);
        }
        let woken = it.1.add(by);
        self.tick(cx.me);
        let woken = woken.map_err(|text| self.library_panic(text))?;
        Ok(self.wake_all(&woken))
    }

    pub(super) fn group_wait(&mut self, cx: Context, word: Word) -> ExecResult<Flow> {
        let fresh = !self.goroutines[cx.me as usize].attempt.waits;
        if fresh && self.group(word).is_some_and(|it| it.is_first_wait()) {
            self.record_lock_access(cx, word, LockAccess::Plain(AccessKind::Write));
        }
        let goroutine = &mut self.goroutines[cx.me as usize];
        let Object::WaitGroup(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        let done = it.1.wait(cx.me, &mut goroutine.attempt);
        match done {
            Ok(true) => goroutine.clock.join(&it.1.clock),
            Ok(false) => {
                self.wait(cx.me, Waits::Group(word));
                return Ok(Flow::Again);
            }
            Err(text) => return Err(self.library_panic(text)),
        }
        Ok(Flow::Next)
    }

    fn group(&self, word: Word) -> Option<&super::lock::WaitGroup> {
        match self.heap.get(word) {
            Object::WaitGroup(it) => Some(&it.1),
            _ => None,
        }
    }

    /// Begins `Once.Do`: sets `to` to whether this goroutine must call the function. Blocks while another
    /// goroutine is calling it.
    pub(super) fn once(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        (to, word): (Reg, Word),
    ) -> ExecResult<Flow> {
        let (me, now, explores) = (cx.me, self.now, self.explores());
        if matches!(self.heap.get(word), Object::Once(named) if !named.1.done) {
            self.record_lock_operation(cx, word, LockMode::Mutex.access());
        }
        let goroutine = &mut self.goroutines[me as usize];
        let Object::Once(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        let it = &mut it.1;
        if !it.done {
            let acquired = if explores {
                it.mutex.lock_unqueued(me)
            } else {
                it.mutex.lock(me, &mut goroutine.attempt, now)
            };
            if !acquired {
                if !explores {
                    self.wait(me, Waits::Once(word));
                }
                return Ok(Flow::Again);
            }
        }
        goroutine.clock.join(&it.mutex.clock);
        regs[to] = (!it.done).into();
        if it.done && it.mutex.owner == me + 1 {
            // It waited for the goroutine that called the function. Waiters are not ordered with each other.
            let woken = it.mutex.unlock().expect("this goroutine holds the mutex");
            return Ok(self.wake_all(woken.as_slice()));
        }
        self.record_lock_operation(cx, word, LockAccess::Atomic(AccessKind::Read));
        Ok(Flow::Next)
    }

    /// Marks a `sync.Once` as done, and wakes the next goroutine that is blocked on it.
    pub(super) fn finish_once(&mut self, cx: Context, word: Word) -> ExecResult<Flow> {
        self.record_lock_operation(cx, word, LockMode::Mutex.access());
        let clock = &self.goroutines[cx.me as usize].clock;
        let Object::Once(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        it.1.done = true;
        it.1.mutex.clock.clone_from(clock);
        let woken = it.1.mutex.unlock();
        self.tick(cx.me);
        let woken = woken.map_err(|text| self.fail(Failure::Fatal(text.into())))?;
        Ok(self.wake_all(woken.as_slice()))
    }
}
