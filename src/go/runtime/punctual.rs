//! Punctual schedules in asynchronous model checking: those in which time passes only while no goroutine can
//! run, and only up to the next deadline, as in a run.
//!
//! A printed time shows the earliest value that its schedule allows. States that differ only in such values
//! are merged, or a loop that sleeps would have infinitely many, so the value may come from a schedule in which
//! a goroutine is very late. In a program that prints a time, the states of punctual schedules therefore keep
//! their exact clock, and the times that a run prints are among the outcomes.
use super::foreign::NoHost;
use super::machine::Machine;
use super::precision::Detail;
use super::run::{Pause, Run};
use super::state::{State, Step};
use super::word::Word;
use super::zone::{Event, START, Zone};

/// Maximum number of times that the clock advances in a punctual schedule. This bounds the search of a program
/// that never ends.
const MAX_PUNCTUAL_ADVANCES: u32 = 1_000;

/// The clock before a step of a punctual schedule, in nanoseconds since the start of the program.
#[derive(Clone, Copy)]
pub(super) struct Deadline {
    present: Word,
    /// The earliest time at which an enabled step is due.
    next: Word,
}

fn event_of(step: Step) -> Event {
    match step {
        Step::Go(number, _) => Event::Step(number),
        Step::Timer(number) => Event::Timer(number),
    }
}

impl Machine {
    /// Returns the constraints on the clock if its exact value matters, and the schedule so far is punctual.
    pub(super) fn punctual_zone(&self) -> Option<&Zone> {
        let zone = self.symbols.zone.as_deref()?;
        (zone.punctual_advances.is_some() && self.precision.has(Detail::ExactTimes)).then_some(zone)
    }

    /// Returns `true` if a step of this goroutine would advance the clock of a punctual schedule.
    pub(super) fn is_asleep(&self, goroutine: u32) -> bool {
        self.punctual_zone().is_some_and(|zone| zone.due(Event::Step(goroutine)) > zone.present.0[START])
    }

    /// Ends the punctual part of the schedule if the last step has gone past `deadline`.
    pub(super) fn check_punctuality(&mut self, deadline: Deadline) {
        let Some(zone) = &mut self.symbols.zone else { return };
        let present = zone.present.0[START];
        let advances = zone.punctual_advances.map(|count| count + u32::from(present > deadline.present));
        zone.punctual_advances =
            advances.filter(|count| present <= deadline.next && *count <= MAX_PUNCTUAL_ADVANCES);
    }
}

impl State {
    /// Returns the time up to which a punctual schedule may advance, given the enabled `steps`.
    pub(super) fn deadline(&self, steps: &[Step]) -> Option<Deadline> {
        let zone = self.machine.punctual_zone()?;
        let acts = |step: &&Step| !matches!(step, Step::Go(number, _) if self.spinning.contains(number));
        let next = steps.iter().filter(acts).map(|step| zone.due(event_of(*step))).min()?;
        Some(Deadline { present: zone.present.0[START], next })
    }

    /// Adds the steps in which a ticker with a full channel drops a tick before the next deadline. Other
    /// schedules need none, because their ticks may be late.
    pub(super) fn add_dropped_ticks(&self, steps: &mut Vec<Step>) {
        let (Some(zone), Some(deadline)) = (self.machine.punctual_zone(), self.deadline(steps)) else {
            return;
        };
        for ((_, number), timer) in &self.machine.timers.set {
            if !self.machine.has_effect(timer) && zone.due(Event::Timer(*number)) <= deadline.next {
                steps.push(Step::Timer(*number));
            }
        }
    }
}

impl Run {
    /// Returns the state in which this run ends if the program can observe the clock. A search does not
    /// follow all causes of delay, such as goroutines that compete for a processor, so it may lack this outcome.
    ///
    /// Returns `None` if the program cannot observe the clock, fails, does not end within `steps` steps, or if
    /// `watch` cancels the run.
    pub fn timed_ending(&self, steps: u64, watch: &mut dyn FnMut() -> bool) -> Option<State> {
        if !self.program.reads_time() {
            return None;
        }
        let mut run = self.clone();
        let pause = run.run(&mut NoHost, None, Some(steps), watch);
        (pause == Ok(Pause::Ended)).then(|| State::unsettled(&run, true))
    }
}
