//! Locks as goroutines use them: who gets one, who waits, and what is learned from that.
//!
//! When all runs are explored, nobody stands in line: whoever is about to lock something may do so once it is free. That
//! leaves out nothing, because who has come first to a lock can be seen by nobody but the lock.
use smallvec::SmallVec;

use super::goroutine::Waits;
use super::heap::Object;
use super::instr::{Atomic, Instr, Reg};
use super::interpret::{Flow, Stop};
use super::lock::{Misuse, Wakes};
use super::machine::{Done, Here, Machine, Mode, Registers, Trouble};
use super::program::Kind;
use super::races::{Manner, access};
use super::talk::put;
use super::word::{NIL, Word, refers};

/// How something is locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum How {
    Mutex,
    Reader,
    Writer,
}

impl Machine {
    pub(super) fn explores(&self) -> bool {
        self.mode != Mode::Runs
    }

    /// Locks something, or waits.
    pub(super) fn lock(&mut self, here: Here, word: Word, what: How) -> Done<Flow> {
        let (me, now, explores) = (here.me, self.now, self.explores());
        let goroutine = &mut self.goroutines[me as usize];
        let attempt = &mut goroutine.attempt;
        let (got, waits) = match (what, self.heap.get_mut(word)) {
            (How::Mutex, Object::Mutex(it)) => {
                let got = if explores { it.1.take(me) } else { it.1.lock(me, attempt, now) };
                if got {
                    goroutine.clock.join(&it.1.clock);
                }
                (got, Waits::Mutex(word))
            }
            (How::Reader, Object::RwMutex(it)) => {
                let got = if explores { it.1.take_to_read(me) } else { it.1.read_lock(me, attempt) };
                if got {
                    goroutine.clock.join(&it.1.written);
                }
                (got, Waits::Reader(word))
            }
            (How::Writer, Object::RwMutex(it)) => {
                let got = if explores {
                    it.1.take_to_write(me, attempt)
                } else {
                    it.1.write_lock(me, attempt, now)
                };
                if got {
                    goroutine.clock.join(&it.1.written);
                    goroutine.clock.join(&it.1.read);
                }
                (got, Waits::Writer(word))
            }
            _ => return Err(self.nil_pointer()),
        };
        if got {
            self.holds_now(here, word);
            return Ok(Flow::Next);
        }
        // Whoever explores lets it go on when the lock is free; a writer may have announced itself meanwhile.
        if !explores {
            self.wait(me, waits);
            self.look_for_deadlock(here.program, me);
        }
        Ok(Flow::Again)
    }

    /// Locks something if nobody has to wait for it.
    pub(super) fn try_lock(&mut self, here: Here, word: Word, what: How) -> Done<Word> {
        let free = match (what, self.heap.get(word)) {
            (How::Mutex, Object::Mutex(it)) => it.1.is_free(),
            (How::Reader, Object::RwMutex(it)) => !it.1.announced,
            (How::Writer, Object::RwMutex(it)) => it.1.is_free(),
            _ => return Err(self.nil_pointer()),
        };
        if free {
            self.lock(here, word, what)?;
        }
        Ok(free.into())
    }

    pub(super) fn unlock(&mut self, here: Here, word: Word, what: How) -> Done<Flow> {
        let (me, explores) = (here.me, self.explores());
        let clock = &self.goroutines[me as usize].clock;
        let mut owner = me;
        let woken: Result<SmallVec<[Wakes; 2]>, Misuse> = match (what, self.heap.get_mut(word)) {
            (How::Mutex, Object::Mutex(it)) => {
                owner = it.1.owner.wrapping_sub(1);
                it.1.clock.clone_from(clock);
                it.1.unlock().map(|it| it.into_iter().collect())
            }
            (How::Reader, Object::RwMutex(it)) => {
                it.1.read.join(clock);
                it.1.read_unlock(me).map(|it| it.into_iter().collect())
            }
            (How::Writer, Object::RwMutex(it)) => {
                owner = it.1.writers.owner.wrapping_sub(1);
                it.1.written.clone_from(clock);
                it.1.write_unlock()
            }
            _ => return Err(self.nil_pointer()),
        };
        let woken = woken.map_err(|text| self.fail(Trouble::Fatal(text.into())))?;
        self.tick(me);
        self.holds_no_more(owner, word);
        debug_assert!(woken.is_empty() || !explores, "nobody stands in line");
        Ok(self.wake_all(&woken))
    }

    fn wake_all(&mut self, woken: &[Wakes]) -> Flow {
        let mut flow = Flow::Next;
        for it in woken {
            self.goroutines[it.goroutine as usize].attempt.handed = it.handed;
            self.wake(it.goroutine);
            if it.handed {
                flow = Flow::Stop(Stop::HandsOver);
            }
        }
        flow
    }

    fn holds_now(&mut self, here: Here, word: Word) {
        let held = std::mem::take(&mut self.goroutines[here.me as usize].holds);
        if !held.is_empty() {
            self.note_order(here, &held, word);
        }
        let holds = &mut self.goroutines[here.me as usize].holds;
        *holds = held;
        holds.push(word);
        // The order of locks is noted for each one that is held.
        self.heap.spend(holds.len());
    }

    fn holds_no_more(&mut self, owner: u32, word: Word) {
        if let Some(goroutine) = self.goroutines.get_mut(owner as usize)
            && let Some(at) = goroutine.holds.iter().rposition(|it| *it == word)
        {
            goroutine.holds.remove(at);
        }
    }

    // --- wait groups and once -------------------------------------------------------------------------

    pub(super) fn group_add(&mut self, here: Here, word: Word, by: Word) -> Done<Flow> {
        let by = by.clamp(i32::MIN.into(), i32::MAX.into()) as i32;
        if self.group(word).is_some_and(|it| it.begins(by)) {
            self.note_group(here, word, Manner::Read);
        }
        let Object::WaitGroup(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        if by < 0 {
            it.1.clock.join(&self.goroutines[here.me as usize].clock);
        }
        let woken = it.1.add(by);
        self.tick(here.me);
        let woken = woken.map_err(|text| self.panic(text))?;
        Ok(self.wake_all(&woken))
    }

    pub(super) fn group_wait(&mut self, here: Here, word: Word) -> Done<Flow> {
        let fresh = !self.goroutines[here.me as usize].attempt.waits;
        if fresh && self.group(word).is_some_and(|it| it.is_first_wait()) {
            self.note_group(here, word, Manner::Write);
        }
        let goroutine = &mut self.goroutines[here.me as usize];
        let Object::WaitGroup(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        let done = it.1.wait(here.me, &mut goroutine.attempt);
        match done {
            Ok(true) => goroutine.clock.join(&it.1.clock),
            Ok(false) => {
                self.wait(here.me, Waits::Group(word));
                return Ok(Flow::Again);
            }
            Err(text) => return Err(self.panic(text)),
        }
        Ok(Flow::Next)
    }

    fn group(&self, word: Word) -> Option<&super::lock::WaitGroup> {
        match self.heap.get(word) {
            Object::WaitGroup(it) => Some(&it.1),
            _ => None,
        }
    }

    fn note_group(&mut self, here: Here, word: Word, manner: Manner) {
        let goroutine = &self.goroutines[here.me as usize];
        let (true, Some(place)) = (self.races.on, goroutine.place) else { return };
        let Object::WaitGroup(it) = self.heap.get_mut(word) else { return };
        let now = access(&goroutine.clock, place, goroutine.number, here.location);
        if let Some(earlier) = it.1.shadow.access(now, manner, &goroutine.clock) {
            self.found_race(here.program, word, earlier, (now, manner));
        }
    }

    /// Tells whether this goroutine is to do what is done once; waits while somebody else does it.
    pub(super) fn once(&mut self, here: Here, regs: &mut Registers, (to, word): (Reg, Word)) -> Done<Flow> {
        let (me, now, explores) = (here.me, self.now, self.explores());
        let goroutine = &mut self.goroutines[me as usize];
        let Object::Once(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        let it = &mut it.1;
        if !it.done {
            let got =
                if explores { it.mutex.take(me) } else { it.mutex.lock(me, &mut goroutine.attempt, now) };
            if !got {
                if !explores {
                    self.wait(me, Waits::Once(word));
                    self.look_for_deadlock(here.program, me);
                }
                return Ok(Flow::Again);
            }
        }
        goroutine.clock.join(&it.mutex.clock);
        regs[to] = (!it.done).into();
        if it.done && it.mutex.owner == me + 1 {
            return self.leave_once(here, word);
        }
        Ok(Flow::Next)
    }

    /// What is done once is done.
    pub(super) fn leave_once(&mut self, here: Here, word: Word) -> Done<Flow> {
        let clock = &self.goroutines[here.me as usize].clock;
        let Object::Once(it) = self.heap.get_mut(word) else { return Err(self.nil_pointer()) };
        it.1.done = true;
        it.1.mutex.clock.clone_from(clock);
        let woken = it.1.mutex.unlock();
        self.tick(here.me);
        let woken = woken.map_err(|text| self.fail(Trouble::Fatal(text.into())))?;
        Ok(self.wake_all(woken.as_slice()))
    }

    // --- indivisible accesses -------------------------------------------------------------------------

    /// One indivisible access. It learns what everybody knew who accessed the variable like that before.
    pub(super) fn atomic(&mut self, here: Here, regs: &mut Registers, instr: Instr) -> Done {
        let Instr::Atomic { op, to, at, with } = instr else { unreachable!("only those come here") };
        let (at, operand) = (regs[at], regs[with]);
        if let (true, Some(clock)) = (self.races.on, self.atomics.get(&at)) {
            self.goroutines[here.me as usize].clock.join(clock);
        }
        let old = self.load(here, at, 0)?;
        let (new, result) = match op {
            Atomic::Load => (None, old),
            Atomic::Store => (Some(operand), NIL),
            Atomic::Add => {
                let tagged = matches!(self.heap.get(at), Object::Cells(it) if here.program.kind(it.of) == Kind::Tagged);
                if tagged && (refers(old) || old == NIL) {
                    return Err(self.panic("only a whole number can be added to"));
                }
                let sum = if tagged { old.checked_add(operand) } else { Some(old.wrapping_add(operand)) };
                let Some(new) = sum else { return Err(self.panic("a sum beyond 63 bits")) };
                (Some(new), new)
            }
            Atomic::Swap => (Some(operand), old),
            Atomic::CompareAndSwap if old == operand => (Some(regs[with + 1]), 1),
            Atomic::CompareAndSwap => (None, 0),
        };
        if let Some(new) = new {
            self.store(here, at, 0, new)?;
        }
        put(regs, to, result);
        if self.races.on {
            let clock = self.goroutines[here.me as usize].clock.clone();
            self.atomics.insert(at, clock);
            self.tick(here.me);
        }
        Ok(())
    }
}
