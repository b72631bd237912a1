//! What matters of an order: where a goroutine that could go on has to wait for another one.
//!
//! An order is told by where it departs from the simplest one, in which whoever runs goes on for as long as he can, and
//! then the first one that can. Departures without which the same comes out are left out, until none can be.

use distlab_go::runtime::{Error, Host, Program, State, Step};
use distlab_sim::SortedMap;

use super::findings::Outcome;
use super::model::outcome_of;

/// Behind which step of whom somebody else goes on, or the same one in another way than the first.
type Departures = SortedMap<(u32, u32), Step>;

/// The most orders that are tried to make one simpler.
const MOST_TRIES: u32 = 500;
/// The longest order that is looked at.
const LONGEST: usize = 5_000;

/// An order that comes to the same outcome and interrupts nobody without need.
///
/// # Errors
/// If the program cannot go on.
pub fn simplify(
    program: &Program,
    start: &State,
    host: &mut dyn Host,
    steps: &[Step],
) -> Result<Vec<Step>, Error> {
    let mut state = start.clone();
    for step in steps {
        state.go(program, host, *step)?;
    }
    let Some(wanted) = outcome_of(program, &state)? else { return Ok(steps.to_vec()) };
    if steps.len() > LONGEST {
        return Ok(steps.to_vec());
    }
    let mut best = steps.to_vec();
    let mut left = departures(program, start, host, steps)?;
    let mut tries = 0;
    let mut changed = true;
    while changed {
        changed = false;
        for key in left.keys().copied().collect::<Vec<_>>() {
            if tries == MOST_TRIES {
                return Ok(best);
            }
            tries += 1;
            let mut fewer = left.clone();
            fewer.remove(&key);
            if let Some(order) = follow(program, start, host, &fewer, &wanted)? {
                (left, best, changed) = (fewer, order, true);
            }
        }
    }
    Ok(best)
}

/// Who would go on by himself.
fn usual(steps: &[Step], last: u32) -> Step {
    let same = |step: &&Step| matches!(step, Step::Go(number, 0) if *number == last);
    *steps.iter().find(same).unwrap_or(&steps[0])
}

/// How many steps each goroutine has made; timers count as number 0.
#[derive(Default)]
struct Made(SortedMap<u32, u32>, u32);

impl Made {
    fn key(&self) -> (u32, u32) {
        (self.1, self.0.get(&self.1).copied().unwrap_or(0))
    }

    fn add(&mut self, step: Step) {
        self.1 = if let Step::Go(number, _) = step { number } else { 0 };
        *self.0.entry(self.1).or_default() += 1;
    }
}

fn departures(
    program: &Program,
    start: &State,
    host: &mut dyn Host,
    steps: &[Step],
) -> Result<Departures, Error> {
    let (mut state, mut made, mut found) = (start.clone(), Made::default(), Departures::new());
    for step in steps {
        if usual(&state.steps(program)?, made.1) != *step {
            found.insert(made.key(), *step);
        }
        state.go(program, host, *step)?;
        made.add(*step);
    }
    Ok(found)
}

/// The order with these departures, if it leads to the outcome.
fn follow(
    program: &Program,
    start: &State,
    host: &mut dyn Host,
    departures: &Departures,
    wanted: &Outcome,
) -> Result<Option<Vec<Step>>, Error> {
    let (mut state, mut made, mut order) = (start.clone(), Made::default(), Vec::new());
    loop {
        let steps = state.steps(program)?;
        if steps.is_empty() {
            return Ok((Outcome::of(&state) == *wanted).then_some(order));
        }
        if order.len() > LONGEST || !wanted.printed.starts_with(state.output()) {
            return Ok(None);
        }
        let departs = departures.get(&made.key()).filter(|it| steps.contains(it));
        let step = departs.copied().unwrap_or_else(|| usual(&steps, made.1));
        state.go(program, host, step)?;
        made.add(step);
        order.push(step);
    }
}
