//! Detection of a goroutine that loops forever without reaching a step, such as the last one that is left
//! when it polls a variable.
//!
//! Model checking ends the step of such a goroutine early, so that the loop becomes a cycle of states.

use super::counters::Counters;
use super::fingerprint::control_state_hash;
use super::foreign::{Host, NoHost};
use super::interpret::{Fuel, Stop};
use super::program::Program;
use super::state::State;

/// Number of times that the goroutine is paused and compared with an earlier pause.
const MAX_PAUSES: u32 = 64;
/// Number of loop iterations and calls after which a step is first checked for an endless loop.
const FIRST_CHECK_ROUNDS: u64 = 1 << 8;
/// Maximum number of memory audits (see `budget.rs`) within one step. This stops a loop of expensive
/// instructions after it has allocated or copied 2^29 words.
const MAX_AUDITS_PER_STEP: u32 = 64;

impl State {
    /// Lets goroutine `me` take `steps` steps and run up to the next one, or into an endless loop.
    pub(super) fn resume_until_step(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        me: u32,
        steps: u32,
    ) -> Stop {
        let number = self.machine.goroutines[me as usize].number;
        if self.spinning.contains(&number) {
            return Stop::Stepped;
        }
        let (mut fuel, mut used, mut audits) = (Fuel { steps, rounds: 0 }, 0, 0);
        loop {
            let left = self.max_rounds - used;
            fuel.rounds = if program.is_foreign() { left } else { left.min(FIRST_CHECK_ROUNDS + 15 * used) };
            used += fuel.rounds;
            let stop = self.machine.resume::<true>(program, host, me, &mut fuel, &mut || {
                audits += 1;
                audits <= MAX_AUDITS_PER_STEP
            });
            // Rounds are left if the goroutine was stopped for another reason.
            if stop != Stop::OutOfFuel || fuel.rounds > 0 || used == self.max_rounds {
                return stop;
            }
            if self.loops_locally(program, me) {
                self.spinning.push(number);
                return Stop::Stepped;
            }
        }
    }

    /// Returns `true` if goroutine `me` returns to an earlier state before its next step, apart from counters
    /// that decide nothing.
    fn loops_locally(&self, program: &Program, me: u32) -> bool {
        if let Some(counters) = &self.machine.counters {
            return !counters.guesses() && self.clone().repeats(program, me);
        }
        Counters::default().refine(|counters| {
            let mut state = self.clone();
            state.machine.counters = counters.take();
            let repeats = state.repeats(program, me);
            *counters = state.machine.counters.take();
            repeats
        })
    }

    fn repeats(&mut self, program: &Program, me: u32) -> bool {
        let mut earlier = None;
        for pause in 0..MAX_PAUSES {
            // One round would stop before a call without making it.
            let mut fuel = Fuel { steps: 0, rounds: 2 };
            let stop = self.machine.resume::<true>(program, &mut NoHost, me, &mut fuel, &mut || true);
            if stop != Stop::OutOfFuel || self.machine.counters.as_ref().is_some_and(|it| it.is_refuted()) {
                return false;
            }
            let control = control_state_hash(program, &self.machine.goroutines[me as usize], 0);
            let whole = || self.control_fingerprint(program, 0, &[]);
            if earlier.is_some_and(|it: (u64, u64)| it.0 == control && it.1 == whole()) {
                return true;
            }
            if pause == MAX_PAUSES / 4 {
                earlier = Some((control, whole()));
            }
        }
        false
    }
}
