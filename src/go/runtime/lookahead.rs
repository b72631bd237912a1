//! A bounded search of the future of one state: whether the program can still end, and which of its blocked
//! goroutines can never continue.
//!
//! The search ignores the output, and continues after `main` has returned, so that a goroutine does not count
//! as blocked forever only because the program exits first.

use distlab_sim::{Fingerprint, SortedSet};

use super::counters::Counters;
use super::deadlock::{Deadlock, Leak};
use super::foreign::{Host, NoHost};
use super::goroutine::{Goroutine, Status, Waits};
use super::instr::Instr;
use super::machine::{Machine, Mode};
use super::precision::Precision;
use super::program::Program;
use super::run::{End, Error, Run};
use super::state::{State, Step};

/// Number of states that are searched where the caller gives no budget.
const DEFAULT_STATES: usize = 2_000;
/// Number of steps for which the goroutines of a run continue after its exit.
const STEPS_AFTER_EXIT: usize = 5_000;
/// Number of bytes that all attempts of a search may copy together, for each state of its budget.
const BYTES_PER_STATE: usize = 128 << 10;
/// Maximum total size of the states of one search, in bytes.
const MAX_BYTES: usize = 256 << 20;
/// Maximum number of loop iterations and calls in one step of a search.
const MAX_ROUNDS_PER_STEP: u64 = 20_000;
/// Maximum number of counters for which a search tries both ways at each branch.
const MAX_GUESSED_COUNTERS: usize = 4;
/// The value of `Goroutine::since` for a blocked goroutine that is being watched. Blocking again changes it.
const WATCHED: u64 = u64::MAX;

/// The result of [`State::look_ahead`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Future {
    /// Whether the search covered every reachable state. Otherwise it proves nothing about what cannot happen.
    pub exhaustive: bool,
    /// Whether a way to an end of the program was found. If `counts`, the real program may not have it.
    pub can_end: bool,
    /// The numbers of the blocked goroutines that continued in no searched state.
    pub blocked: Vec<u32>,
    /// Whether the search was finite only because it ignored counters that decide nothing.
    pub counts: bool,
}

impl Future {
    /// Returns `true` if the program certainly runs forever.
    pub fn hangs(&self) -> bool {
        self.exhaustive && !self.can_end
    }
}

struct Search<'a> {
    program: &'a Program,
    host: &'a mut dyn Host,
    start: State,
    /// The search stops as soon as this holds.
    is_decided: &'a dyn Fn(&Future) -> bool,
    future: Future,
    omits: bool,
    /// Number of bytes that may still be copied. This bounds the time if the states keep growing.
    bytes_left: usize,
}

impl Search<'_> {
    /// Takes a step, and notes which goroutines have continued and whether the program has ended.
    fn apply(&mut self, state: &mut State, step: Step) -> Result<(), Error> {
        self.omits |= state.apply(self.program, self.host, step)?.omitted.is_some();
        self.future.can_end |= state.end.is_some();
        state.outlive_main();
        let (program, before, after) = (self.program, &self.start.machine, &state.machine);
        self.future.blocked.retain(|number| match (before.numbered(*number), after.numbered(*number)) {
            (Some(then), Some(now)) => {
                now.since == WATCHED && now.status == then.status && after.is_blocked(program, now)
            }
            _ => false,
        });
        Ok(())
    }

    fn steps(&mut self, state: &State) -> Result<Vec<Step>, Error> {
        let steps = state.steps(self.program)?;
        self.future.can_end |= steps.is_empty();
        Ok(steps)
    }

    /// Follows one random schedule, which usually shows at little cost that something can happen.
    fn walk(&mut self, length: usize) -> Result<(), Error> {
        let mut state = self.start.clone();
        for index in 0..length {
            let steps = self.steps(&state)?;
            if steps.is_empty() || (self.is_decided)(&self.future) {
                break;
            }
            self.apply(&mut state, pick(&steps, index))?;
        }
        Ok(())
    }

    /// Visits up to `budget` states, and returns `true` if there are no others.
    fn visit_all(&mut self, counters: &mut Option<Box<Counters>>, budget: usize) -> bool {
        let mut known = SortedSet::new();
        let mut worklist = vec![self.start.clone()];
        while let Some(state) = worklist.pop() {
            let Ok(steps) = self.steps(&state) else { return false };
            for step in steps {
                loop {
                    self.bytes_left = self.bytes_left.saturating_sub(state.heap_bytes());
                    let is_spent = known.len() >= budget || self.bytes_left == 0;
                    if is_spent || self.omits || (self.is_decided)(&self.future) {
                        return false;
                    }
                    let mut next = state.clone();
                    next.machine.counters = counters.take();
                    let result = self.apply(&mut next, step);
                    *counters = next.machine.counters.take();
                    if result.is_err() {
                        return false;
                    }
                    if known.insert(next.control_fingerprint(self.program, 0, &self.future.blocked)) {
                        worklist.push(next);
                    }
                    if !counters.as_mut().is_some_and(|it| it.next_guess()) {
                        break;
                    }
                }
            }
        }
        !self.omits
    }

    fn visit_all_without_counters(&mut self, budget: usize) -> bool {
        let mut exact = Counters::default();
        exact.refine(|it| self.visit_all(it, budget))
            || exact.with_guesses().take(MAX_GUESSED_COUNTERS).any(|mut counters| {
                // Guesses can lead where the program cannot, so only a finished search counts.
                let before = self.future.clone();
                let is_finished = counters.refine(|it| self.visit_all(it, budget));
                if !is_finished {
                    self.future = before;
                }
                is_finished
            })
    }

    fn run(mut self, budget: usize) -> Future {
        // The exact search gets a quarter of the work, so that some is left if it does not finish.
        let for_counters = self.bytes_left / 4 * 3;
        self.bytes_left -= for_counters;
        if self.walk(budget).is_ok() {
            self.future.exhaustive = self.visit_all(&mut None, budget);
        }
        if !self.future.exhaustive && !self.program.is_foreign() {
            self.bytes_left = for_counters;
            self.future.counts = self.visit_all_without_counters(budget);
            self.future.exhaustive = self.future.counts;
        }
        self.future
    }
}

/// Returns a pseudo-random one of `steps`, as the step with this index in a schedule.
fn pick(steps: &[Step], index: usize) -> Step {
    steps[(Fingerprint::of(&(index as u64)) % steps.len() as u64) as usize]
}

impl State {
    /// Searches up to `budget` of the states that can follow this one. A step that fails ends the search.
    pub fn look_ahead(&self, program: &Program, host: &mut dyn Host, budget: usize) -> Future {
        let machine = &self.machine;
        let blocked = machine.live_goroutines().filter(|(_, it)| machine.is_blocked(program, it));
        let blocked = blocked.map(|(_, it)| it.number).collect();
        self.search(program, host, blocked, budget, &|it| it.can_end && it.blocked.is_empty())
    }

    /// Returns `true` if at most `budget` states can follow this one only when counters are ignored.
    pub fn counts(&self, program: &Program, budget: usize) -> bool {
        self.search(program, &mut NoHost, Vec::new(), budget, &|_| false).counts
    }

    fn search(
        &self,
        program: &Program,
        host: &mut dyn Host,
        blocked: Vec<u32>,
        budget: usize,
        is_decided: &dyn Fn(&Future) -> bool,
    ) -> Future {
        let mut start = self.scratch_copy();
        start.machine.goroutines.iter_mut().for_each(|it| it.since = WATCHED);
        // Each step also looks up every watched goroutine.
        let bytes = start.heap_bytes() + 16 * start.machine.births.len() + blocked.len().pow(2) * 8;
        let future = Future { can_end: self.end.is_some(), blocked, ..Future::default() };
        let bytes_left = budget.saturating_mul(BYTES_PER_STATE);
        Search { program, host, start, is_decided, future, omits: false, bytes_left }
            .run(budget.min(MAX_BYTES / bytes))
    }

    /// Returns a copy without output and race detection, which continues if `main` has exited.
    fn scratch_copy(&self) -> Self {
        let mut copy = self.clone();
        copy.prepare_for_search();
        copy
    }

    fn prepare_for_search(&mut self) {
        (self.machine.output, self.machine.order, self.machine.deadlocks) = Default::default();
        self.machine.races.on = false;
        self.machine.precision = Precision::default();
        self.max_rounds = MAX_ROUNDS_PER_STEP;
        self.outlive_main();
    }

    /// Returns `true` if the main goroutine returns or calls `os.Exit` in `step`, which must be enabled.
    pub fn is_exit(&self, program: &Program, step: Step) -> bool {
        let main = (step == Step::Go(1, 0)).then(|| self.machine.numbered(1)).flatten();
        main.is_some_and(|it| match self.machine.next_instr(program, it) {
            Some((Instr::Return, _)) => it.frames.len() == 1,
            next => matches!(next, Some((Instr::Exit { .. }, _))),
        })
    }

    /// Undoes the end of the program if the main goroutine has caused it by exiting.
    fn outlive_main(&mut self) {
        if matches!(self.end, Some(End::Exit(_))) && self.machine.numbered(1).is_none() {
            self.end = None;
        }
    }

    /// Returns the goroutines that are blocked forever according to reachability or to `future`, the result
    /// of [`Self::look_ahead`].
    pub fn leaks_given(&self, program: &Program, future: &Future) -> Vec<Leak> {
        let mut leaks = self.leaks(program);
        let known: SortedSet<u32> = leaks.iter().map(|it| it.goroutine).collect();
        let more = future.blocked.iter().filter(|it| future.exhaustive && !known.contains(it));
        leaks.extend(
            more.filter_map(|it| self.machine.numbered(*it)).map(|it| self.machine.leak(program, it)),
        );
        leaks
    }

    /// Lets the other goroutines take up to `budget` steps after `main` has exited, and returns those that
    /// are then blocked forever.
    pub fn leaks_after_exit(&self, program: &Program, host: &mut dyn Host, budget: usize) -> Vec<Leak> {
        let state = self.scratch_copy().continued(program, host, budget);
        state.map_or_else(|| self.leaks(program), |it| it.certain_leaks(program, host, budget))
    }

    /// Returns the state after up to `length` random steps, or `None` if one of them fails or panics.
    fn continued(mut self, program: &Program, host: &mut dyn Host, length: usize) -> Option<Self> {
        for index in 0..length.min(MAX_BYTES / self.heap_bytes()) {
            let steps = self.steps(program).ok()?;
            if steps.is_empty() {
                break;
            }
            self.apply(program, host, pick(&steps, index)).ok()?;
        }
        self.end.is_none().then_some(self)
    }

    fn certain_leaks(&self, program: &Program, host: &mut dyn Host, budget: usize) -> Vec<Leak> {
        let known: SortedSet<u32> = self.leaks(program).iter().map(|it| it.goroutine).collect();
        let machine = &self.machine;
        let open = |it: &&Goroutine| machine.is_blocked(program, it) && !known.contains(&it.number);
        let blocked = machine.live_goroutines().map(|it| it.1).filter(open).map(|it| it.number).collect();
        self.leaks_given(program, &self.search(program, host, blocked, budget, &|it| it.blocked.is_empty()))
    }

    /// Returns `true` unless a search finds a way in which a member of the cycle continues. There is one if
    /// another goroutine unlocks its lock, which Go allows.
    pub fn confirms(&self, program: &Program, host: &mut dyn Host, deadlock: &Deadlock) -> bool {
        let members: Vec<u32> = deadlock.members.iter().map(|it| it.goroutine).collect();
        let leaks = self.leaks(program);
        if members.iter().all(|member| leaks.iter().any(|it| it.goroutine == *member)) {
            return true;
        }
        let is_broken = |it: &Future| it.blocked.len() < deadlock.members.len();
        !is_broken(&self.search(program, host, members, DEFAULT_STATES, &is_broken))
    }
}

impl Run {
    /// Returns the state from which the goroutines continue, even after `main` has exited. Returns `None` if
    /// they cannot, or if continuing would execute foreign code.
    fn future_state(&self, synchronous: bool) -> Option<State> {
        if self.program.is_foreign() || self.machine.alive == 0 {
            return None;
        }
        let mut state = State::unsettled(self, synchronous);
        state.prepare_for_search();
        (state.end.is_none() && state.settle(&self.program, &mut NoHost).is_ok()).then_some(state)
    }

    /// Returns the goroutines that are blocked forever. After `main` has exited, this includes those that
    /// would block forever if they could go on.
    pub fn leaks(&self) -> Vec<Leak> {
        let mut leaks = self.machine.leaks(&self.program);
        if leaks.len() < self.machine.alive as usize {
            let known: SortedSet<u32> = leaks.iter().map(|it| it.goroutine).collect();
            let more = self.future_leaks().unwrap_or_default();
            leaks.extend(more.into_iter().filter(|it| !known.contains(&it.goroutine)));
        }
        leaks
    }

    fn future_leaks(&self) -> Option<Vec<Leak>> {
        let program = &*self.program;
        let mut state = self.future_state(self.end.is_some())?;
        if self.end.is_some() {
            state = state.continued(program, &mut NoHost, STEPS_AFTER_EXIT)?;
            // A leak must not depend on timing from here on.
            state.machine.mode = Mode::Explores { synchronous: false };
            state.machine.enter_exploration(program, false);
            state.settle(program, &mut NoHost).ok()?;
        }
        Some(state.certain_leaks(program, &mut NoHost, DEFAULT_STATES))
    }

    /// Returns the cycles of goroutines that wait for each other's locks, and that no other goroutine is going to
    /// resolve with an unlock.
    pub fn confirmed_deadlocks(&self) -> Vec<Deadlock> {
        let mut deadlocks = self.machine.deadlocks.clone();
        if !deadlocks.is_empty()
            && let Some(state) = self.future_state(false)
        {
            deadlocks.retain(|it| state.confirms(&self.program, &mut NoHost, it));
        }
        deadlocks
    }
}

impl Machine {
    /// Returns the live goroutine with this number.
    pub(super) fn numbered(&self, number: u32) -> Option<&Goroutine> {
        self.goroutines.iter().find(|it| it.number == number)
    }

    /// Returns `true` if the goroutine can continue only after another goroutine or a timer has acted.
    fn is_blocked(&self, program: &Program, goroutine: &Goroutine) -> bool {
        match goroutine.status {
            Status::Ready => self.awaited_lock(program, goroutine).is_some(),
            // A server that waits for a connection or a request is idle.
            Status::Waits(Waits::Socket(_)) => false,
            Status::Waits(what) => what.needs_others(),
        }
    }
}
