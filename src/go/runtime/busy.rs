//! Busy-waiting in a run: time passes, and goroutines are preempted, while all that run only spin.
//!
//! Computation takes no simulated time, so a goroutine that spins until a timer fires would stop the clock.
//! After many loop iterations at one instant, the run traces a short window (`probe.rs`). If it shows only
//! spinning, the clock advances. Otherwise the next window comes much later, so computing stays fast.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::foreign::Host;
use super::interpret::{Fuel, Stop};
use super::run::{Error, Run, State, TIME_SLICE};
use super::timeline::StopReason;

/// Number of loop iterations and calls before the first window of an instant, unless the program has spun
/// before.
const FIRST_GAP_ROUNDS: u64 = 1 << 16;
/// The least and greatest length of a window, in loop iterations and calls.
const MIN_WINDOW_ROUNDS: u64 = 64;
const MAX_WINDOW_ROUNDS: u64 = 1 << 14;
/// The time after which a goroutine that polls the clock is taken to loop forever: 30 days.
const MAX_SPIN: Time = 30 * 86_400 * 1_000_000_000;
/// Number of instants that each advance counts as, because it costs a window.
const INSTANTS_PER_ADVANCE: u64 = 100;

/// The progress of the search for spinning since time last advanced by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Spinning {
    /// Loop iterations and calls since the current window or gap began.
    rounds: u64,
    /// Number of consecutive windows that showed no spinning, and the number that it took to find the last.
    misses: u32,
    needed: u32,
    /// Whether any window of the run has shown spinning.
    has_spun: bool,
    /// Whether the limit on iterations was reached, after which every loop counts as spinning.
    assumed: bool,
    /// The time at which the current spinning began, and the number of windows since anything else happened.
    since: Option<Time>,
    uneventful: u32,
    /// Set after a window that showed spinning: whether it read the clock.
    found: Option<bool>,
    /// The time to which the clock must advance before the next step.
    pub(super) until: Option<Time>,
}

impl Spinning {
    /// Returns the length of the current window, or of the gap before the next one.
    fn length(&self, in_window: bool, goroutines: u32) -> u64 {
        let growth = 1 << (2 * self.misses).min(40);
        match (in_window, self.has_spun) {
            (true, _) => {
                let level = self.misses.max(self.needed).min(8) + u32::from(!self.has_spun);
                (MIN_WINDOW_ROUNDS << (2 * level)).min(MAX_WINDOW_ROUNDS)
                    + 16 * u64::from(goroutines.min(4_096))
            }
            (false, true) => 1 + 16 * (growth - 1),
            (false, false) => FIRST_GAP_ROUNDS * growth,
        }
    }
}

/// Returns the time between two readings of a goroutine that has polled the clock for `spun`. Durations with
/// few digits are hit exactly.
fn polling_interval(spun: Time) -> Time {
    let magnitude = 10_u64.pow(spun.max(1_000).ilog10());
    match spun {
        ..1_000_000 => magnitude,
        1_000_000..100_000_000 => magnitude / 10,
        _ => magnitude / 100,
    }
}

impl Run {
    /// Runs goroutine `me` until it stops or is found to spin.
    pub(super) fn resume_probed(
        &mut self,
        host: &mut dyn Host,
        (me, stepwise): (u32, bool),
        fuel: &mut Fuel,
        watch: &mut dyn FnMut() -> bool,
    ) -> Stop {
        loop {
            let in_window = self.machine.probe.is_some();
            let length = self.spinning.length(in_window, self.machine.alive);
            let rounds = fuel.rounds.min(length.saturating_sub(self.spinning.rounds).max(1));
            let mut part = Fuel { steps: fuel.steps, rounds };
            let stop = if stepwise || in_window {
                self.machine.resume::<true>(&self.program, host, me, &mut part, watch)
            } else {
                self.machine.resume::<false>(&self.program, host, me, &mut part, watch)
            };
            *fuel = Fuel { steps: part.steps, rounds: fuel.rounds - (rounds - part.rounds) };
            self.spinning.rounds += rounds - part.rounds;
            if self.spinning.rounds >= length {
                self.switch_window();
            }
            if stop != Stop::OutOfFuel || part.rounds > 0 || fuel.rounds == 0 || self.spinning.found.is_some()
            {
                return stop;
            }
        }
    }

    /// Starts a window, or ends the current one.
    #[cold]
    fn switch_window(&mut self) {
        self.spinning.rounds = 0;
        let Some(probe) = self.machine.probe.take() else {
            if self.can_wait_busily() {
                self.machine.probe = Some(Box::default());
            } else {
                self.spinning.misses += 1;
            }
            return;
        };
        let mut traces = self.machine.live_goroutines().filter_map(|(_, it)| probe.traces.get(&it.number));
        let is_traced = |(at, it): (usize, &super::run::Processor)| match it.state {
            State::Runs(me) if self.is_on_core(at as u32) => {
                probe.traces.contains_key(&self.machine.goroutines[me as usize].number)
            }
            _ => true,
        };
        let spins =
            self.processors.iter().enumerate().all(is_traced) && traces.all(|it| it.spins(&self.program));
        drop(traces);
        let it = &mut self.spinning;
        if !it.assumed && (!spins || probe.traces.values().any(|it| it.has_progressed())) {
            // The first windows that miss may only have been too short.
            (it.since, it.uneventful) = (it.since.filter(|_| !spins && it.misses < 2), 0);
        }
        if spins || it.assumed {
            (it.found, it.has_spun) = (Some(probe.reads_clock), true);
        } else {
            it.misses += 1;
        }
    }

    /// Returns `true` if preemption or the passing of time could end a loop.
    fn can_wait_busily(&self) -> bool {
        let others = self.machine.alive > 1 || !self.machine.timers.set.is_empty();
        (others || self.program.reads_time()) && !self.program.is_foreign()
    }

    /// Returns `true` if the run may go on although it has reached its limit on iterations at one instant.
    /// The loop may be waiting in a way that no window has recognized, so it gets one more chance.
    pub(super) fn assumes_spinning(&mut self) -> bool {
        let may_help = self.has_runnable() || self.next_event().is_some() || self.program.reads_time();
        if self.spinning.assumed || self.spinning.since.is_some() || !may_help || self.program.is_foreign() {
            return false;
        }
        self.spinning = Spinning { assumed: true, has_spun: true, ..Spinning::default() };
        self.rounds = self.settings.instant;
        true
    }

    /// Decides how far the clock advances if a window has just shown spinning.
    #[inline]
    pub(super) fn plan_advance(&mut self) {
        if let Some(reads_clock) = self.spinning.found.take() {
            self.spinning.until = self.end_of_spin(reads_clock);
            let it = &mut self.spinning;
            (it.needed, it.misses) = match it.until {
                Some(_) => (it.misses.saturating_sub(1).max(it.needed), 0),
                None => (it.needed, it.misses + 4),
            };
        }
    }

    /// Returns the time at which the spinning goroutines may see a change, or `None` if they never will.
    fn end_of_spin(&mut self, reads_clock: bool) -> Option<Time> {
        let now = self.machine.now;
        let spun = now - *self.spinning.since.get_or_insert(now);
        self.spinning.uneventful += 1;
        // After two turns each without any progress, the other runnable goroutines are known to spin too.
        let others_may_act = self.has_runnable() && self.spinning.uneventful <= 2 * self.machine.alive + 2;
        let slices =
            self.processors.iter().filter(|it| matches!(it.state, State::Runs(_))).map(|it| it.slice);
        let preemption =
            others_may_act.then(|| slices.min().unwrap_or(now).saturating_add(TIME_SLICE).max(now));
        let reading = (reads_clock && spun < MAX_SPIN).then(|| now.saturating_add(polling_interval(spun)));
        if reads_clock && others_may_act && reading < preemption {
            self.spinning.uneventful -= 1; // its turn is not over
        }
        [preemption, reading, self.next_event()].into_iter().flatten().min()
    }

    /// Advances the clock to the end of a spin, and preempts the goroutines whose time slice is over.
    pub(super) fn spin_until(&mut self, time: Time) -> Result<(), Error> {
        let fires = self.machine.timers.first().is_some_and(|it| it <= time);
        if fires || self.calls.first_key_value().is_some_and(|it| it.0.0 <= time) {
            self.spinning.uneventful = 0;
        }
        self.spinning.until = None;
        self.advance_to(time)?;
        self.instants += INSTANTS_PER_ADVANCE;
        for at in 0..self.processors.len() {
            if let State::Runs(me) = self.processors[at].state
                && time - self.processors[at].slice >= TIME_SLICE
                && self.has_runnable()
            {
                self.end_turn(at as u32, me, StopReason::Preempted);
                self.machine.goroutines[me as usize].since = time;
                self.global.push_back(me);
            }
        }
        Ok(())
    }

    /// Forgets the search for spinning, because all goroutines have blocked or begun timed work.
    pub(super) fn stop_spinning(&mut self) {
        self.spinning = Spinning { has_spun: self.spinning.has_spun, ..Spinning::default() };
        self.machine.probe = None;
    }
}
