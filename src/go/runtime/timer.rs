//! Timers: `time.Sleep`, timer and ticker channels, and `time.AfterFunc`.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::Time;

use super::budget::words_of;
use super::goroutine::Waits;
use super::heap::{Name, Object};
use super::interpret::{Flow, Stop};
use super::machine::{Context, ExecResult, Machine};
use super::migrations;
use super::program::Program;
use super::races::Clock;
use super::word::{NIL, Word};
use super::zone::Event;

/// All pending timers, sorted by deadline. Timers with equal deadlines fire in the order in which they were
/// set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timers {
    pub(super) set: SortedMap<(Time, u64), Timer>,
    /// The deadline of each timer that the program can stop, by timer number.
    stoppable: SortedMap<u64, Time>,
    next: u64,
}

/// The action of a timer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Timer {
    /// Wakes the goroutine with this index.
    Wake(u32),
    /// Sends the time on a channel unless its buffer is full. A ticker repeats this with the period `every`.
    Send {
        channel: Word,
        every: Option<Time>,
        clock: Clock,
        /// The time at which the program set the timer.
        #[serde(default)]
        since: Time,
    },
    /// Calls a function in a new goroutine.
    Call {
        function: Word,
        parent: u32,
        location: u32,
        clock: Clock,
        #[serde(default)]
        since: Time,
    },
}

/// Offsets of the fields in a `time.Timer` or `time.Ticker` struct. Only a timer has a function.
const CHANNEL: usize = 0;
pub(super) const NUMBER: usize = 1;
const FUNCTION: usize = 2;

/// The Unix time at which programs start: 2009-11-10 23:00:00 UTC, as in the Go playground.
pub(super) const START_UNIX_SECONDS: Word = 1_257_894_000;
/// Seconds from the start of the year 1 to the start of 1970.
const UNIX_EPOCH_SECONDS: Word = 62_135_596_800;

impl Timer {
    /// Returns the timer's size in words. A sleep counts as part of its goroutine.
    pub(super) fn words(&self) -> usize {
        match self {
            Self::Wake(_) => 0,
            Self::Send { clock, .. } | Self::Call { clock, .. } => words_of::<Self>(1) + clock.words(),
        }
    }
}

impl Timers {
    /// Returns the earliest deadline.
    #[inline]
    pub(super) fn first(&self) -> Option<Time> {
        self.set.first_key_value().map(|((due, _), _)| *due)
    }

    pub(super) fn references(&self, visit: &mut dyn FnMut(Word)) {
        for timer in self.set.values() {
            match timer {
                Timer::Wake(_) => {}
                Timer::Send { channel, .. } => visit(*channel),
                Timer::Call { function, .. } => visit(*function),
            }
        }
    }

    fn add(&mut self, due: Time, timer: Timer) -> u64 {
        self.next += 1;
        if !matches!(timer, Timer::Wake(_)) {
            self.stoppable.insert(self.next, due);
        }
        self.set.insert((due, self.next), timer);
        self.next
    }

    fn remove(&mut self, number: u64) -> Option<Timer> {
        let due = self.stoppable.remove(&number)?;
        self.set.remove(&(due, number))
    }
}

impl Machine {
    fn after(&self, duration: Word) -> Time {
        self.now.saturating_add(self.shortest(duration).max(0) as Time)
    }

    /// Blocks a goroutine for `duration`. In asynchronous model checking a sleep may be arbitrarily short, so
    /// it only delays the clock readings that follow the goroutine's next step.
    pub(super) fn sleep(&mut self, me: u32, duration: Word, what: Waits) -> Flow {
        if duration <= 0 || self.is_asynchronous() {
            self.delay(Event::Step(self.goroutines[me as usize].number), me, duration);
            return Flow::Next;
        }
        let due = self.after(duration);
        self.timers.add(due, Timer::Wake(me));
        self.wait(me, what);
        Flow::Stop(Stop::Blocked)
    }

    /// Starts a `time.Timer`, or a `time.Ticker` if `every` is set.
    pub(super) fn set_timer(&mut self, cx: Context, timer: Word, duration: Word, every: bool) -> ExecResult {
        if every && duration <= 0 {
            return Err(self.library_panic("non-positive interval for NewTicker"));
        }
        let channel = self.inner(timer, CHANNEL)?;
        if let Object::Channel(it) = self.heap.get_mut(channel) {
            it.timer = true;
        }
        let clock = self.goroutines[cx.me as usize].clock.clone();
        let every = every.then_some(self.shortest(duration) as Time);
        self.arm(cx, timer, duration, Timer::Send { channel, every, clock, since: self.now })
    }

    /// Gives a new timer or ticker the behavior of Go before 1.23.
    pub(super) fn keep_stale_values(&mut self, timer: Word) {
        if let Ok(channel) = self.inner(timer, CHANNEL)
            && let Object::Channel(channel) = self.heap.get_mut(channel)
        {
            channel.keeps_stale = true;
        }
    }

    /// Returns the deadline of the first timer, and the time at which the program set it.
    pub(super) fn first_timer_span(&self) -> Option<(Time, Time)> {
        let ((due, _), timer) = self.timers.set.first_key_value()?;
        let since = match timer {
            Timer::Wake(goroutine) => self.goroutines[*goroutine as usize].since,
            Timer::Send { since, .. } | Timer::Call { since, .. } => *since,
        };
        Some((*due, since))
    }

    pub(super) fn call_after(
        &mut self,
        cx: Context,
        timer: Word,
        duration: Word,
        function: Word,
    ) -> ExecResult {
        if function == NIL {
            return Err(self.nil_pointer());
        }
        self.share(cx.program, function);
        let goroutine = &self.goroutines[cx.me as usize];
        let (parent, clock) = (goroutine.number, goroutine.clock.clone());
        let (location, since) = (cx.location, self.now);
        self.arm(cx, timer, duration, Timer::Call { function, parent, location, clock, since })
    }

    fn arm(&mut self, cx: Context, timer: Word, duration: Word, what: Timer) -> ExecResult {
        self.tick(cx.me);
        let due = self.after(duration);
        self.heap.spend(what.words());
        let number = self.timers.add(due, what);
        self.delay(Event::Timer(number), cx.me, duration);
        match self.heap.get_mut(timer) {
            Object::Cells(cells) => cells.words[NUMBER] = number as Word,
            _ => return Err(self.nil_pointer()),
        }
        Ok(())
    }

    /// Stops a timer, and discards any value still in its channel. Returns `true` if it was pending or its
    /// value had not been received. A timer of Go before 1.23 keeps the value, and only tells if it was pending.
    pub(super) fn stop_timer(&mut self, timer: Word) -> ExecResult<bool> {
        self.cancel(timer, "Stop").map(|(pending, unread)| pending.is_some() || unread)
    }

    /// Returns the timer if it was pending, and whether a value was discarded from its channel.
    fn cancel(&mut self, timer: Word, method: &str) -> ExecResult<(Option<Timer>, bool)> {
        let (channel, number) = (self.inner(timer, CHANNEL)?, self.inner(timer, NUMBER)?);
        if number == 0 {
            return match (self.inner_function(timer), method) {
                (None, "Stop") => Ok((None, false)),
                (None, _) => Err(self.library_panic("time: Reset called on uninitialized Ticker")),
                (Some(_), "Stop") => Err(self.library_panic("time: Stop called on uninitialized Timer")),
                (Some(_), _) => Err(self.library_panic("time: Reset called on uninitialized Timer")),
            };
        }
        let mut unread = false;
        if let Object::Channel(it) = self.heap.get_mut(channel)
            && !it.keeps_stale
        {
            unread = it.buffer.pop_front().is_some();
            it.sent.clear();
        }
        Ok((self.timers.remove(number as u64), unread))
    }

    /// Returns the function of a `time.Timer`, which is nil if it has a channel. Returns `None` if it has no such
    /// field, like a ticker.
    fn inner_function(&self, timer: Word) -> Option<Word> {
        match self.heap.get(timer) {
            Object::Cells(cells) => cells.words.get(FUNCTION).copied(),
            _ => None,
        }
    }

    pub(super) fn is_ticker(&self, program: &Program, timer: Word) -> bool {
        matches!(self.heap.get(timer), Object::Cells(it) if &*program.types[it.of as usize].name == "time.Ticker")
    }

    /// Returns `true` if a timer will send on a channel that no goroutine is blocked on.
    pub(super) fn has_unwatched_timer(&self) -> bool {
        self.timers.set.values().any(|it| self.is_unwatched(it))
    }

    pub(super) fn is_unwatched(&self, timer: &Timer) -> bool {
        let Timer::Send { channel, .. } = timer else { return false };
        matches!(self.heap.get(*channel), Object::Channel(it) if it.receivers.is_empty())
    }

    /// Removes the timers whose channel the garbage collector has just freed.
    pub(super) fn remove_unreachable_timers(&mut self) {
        let Timers { set, stoppable, .. } = &mut self.timers;
        set.retain(|(_, number), timer| {
            let is_freed =
                matches!(timer, Timer::Send { channel, .. } if *self.heap.get(*channel) == Object::Free);
            if is_freed {
                stoppable.remove(number);
            }
            !is_freed
        });
    }

    /// Restarts a timer or ticker with a new duration. Returns the same as [`Self::stop_timer`].
    pub(super) fn reset_timer(&mut self, cx: Context, timer: Word, duration: Word) -> ExecResult<bool> {
        let channel = self.inner(timer, CHANNEL)?;
        let ticks = self.is_ticker(cx.program, timer);
        if ticks && duration <= 0 {
            return Err(self.library_panic("non-positive interval for Ticker.Reset"));
        }
        let (pending, unread) = self.cancel(timer, "Reset")?;
        let function = match pending {
            Some(Timer::Call { function, .. }) => function,
            _ => self.inner_function(timer).unwrap_or(NIL),
        };
        if function == NIL && channel != NIL {
            self.set_timer(cx, timer, duration, ticks)?;
        } else if function != NIL {
            self.call_after(cx, timer, duration, function)?;
        }
        Ok(pending.is_some() || unread)
    }

    /// Returns the current time as an element of a timer's channel.
    fn time_value(&mut self, program: &Program, channel: Word) -> Word {
        // A time that the program cannot observe must not make states differ.
        let now = if self.explores() && !program.uses_times() { 0 } else { self.read_clock() };
        let Object::Channel(it) = self.heap.get(channel) else { return NIL };
        if migrations::has_integer_times(it.kind) {
            return now;
        }
        let site = it.site;
        let value = self.zero(program, program.sites[site as usize].of, Name { site, within: NIL });
        if let Object::Cells(cells) = self.heap.get_mut(value) {
            cells.words[..3].copy_from_slice(&[START_UNIX_SECONDS + UNIX_EPOCH_SECONDS, now, 1]);
        }
        value
    }

    /// Fires the timer with this key, which is its deadline and its number.
    pub(super) fn fire_timer(&mut self, program: &Program, key: (Time, u64)) -> ExecResult {
        let timer = self.timers.set.remove(&key).expect("the timer is pending");
        self.reach(Event::Timer(key.1), if let Timer::Send { every, .. } = timer { every } else { None });
        match timer {
            Timer::Wake(goroutine) => self.wake(goroutine),
            Timer::Send { channel, every, clock, since } => {
                let value = self.time_value(program, channel);
                self.send_time(channel, value, &clock);
                self.timers.stoppable.remove(&key.1);
                if let Some(period) = every {
                    // A ticker keeps its number, so that it can still be stopped.
                    let due = key.0.max(self.now.saturating_sub(period)).saturating_add(period);
                    self.timers.stoppable.insert(key.1, due);
                    self.timers.set.insert((due, key.1), Timer::Send { channel, every, clock, since });
                }
            }
            Timer::Call { function, parent, location, clock, .. } => {
                self.timers.stoppable.remove(&key.1);
                self.start_closure(program, function, clock)?;
                let birth = self.births.last_mut().expect("the goroutine has just been started");
                (birth.parent, birth.location) = (parent, location);
            }
        }
        Ok(())
    }
}
