//! Some orders by lot, for programs that have too many.
//!
//! A plain lot gives every step that is possible the same chance. With priorities, the goroutine with the highest one goes
//! on for as long as it can, and a few times it loses it: so each fault that takes `d` steps in an order is found with a
//! chance that does not vanish (Burckhardt, Kothari, Musuvathi and Nagarakatte 2010).

use distlab_go::runtime::{Error, Host, Program, State, Step};
use distlab_sim::{Fingerprint, SortedMap};

use super::findings::{Findings, Outcome, Shown};
use super::way::Way;

/// How steps are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lots {
    /// All alike.
    Plain,
    /// By priorities that change so many times, less one.
    Priorities(u32),
}

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sampled {
    /// What the program did.
    pub shown: Shown,
    /// How often each outcome came, in the same order.
    pub counts: Vec<u64>,
    /// How many orders were tried.
    pub orders: u64,
    /// How many of them were given up because they were too long.
    pub unfinished: u64,
    /// The longest one, in steps.
    pub longest: u64,
}

/// Numbers from a seed and the number of an order: the same order of one seed is always the same.
struct Chance(u64, u64);

impl Chance {
    fn below(&mut self, n: usize) -> usize {
        self.1 += 1;
        ((u128::from(Fingerprint::of(&(self.0, self.1))) * n as u128) >> 64) as usize
    }
}

/// Tries orders number `from` to `until` of a seed, each of at most `length` steps.
///
/// # Errors
/// If the program cannot go on somewhere.
#[allow(clippy::too_many_arguments)]
pub fn sample(
    program: &Program,
    start: &State,
    host: &mut dyn Host,
    lots: Lots,
    seed: u64,
    orders: u64,
    length: u64,
    watch: &mut dyn FnMut(u64) -> bool,
) -> Result<Sampled, (Error, Vec<Step>)> {
    let mut findings = Findings::default();
    let mut counts: SortedMap<Outcome, u64> = SortedMap::new();
    let (mut unfinished, mut longest, mut made) = (0, 0, 0);
    for number in 0..orders {
        if !watch(number) {
            break;
        }
        let chance = Chance(Fingerprint::of(&(seed, number)), 0);
        let mut walk =
            Walk { state: start.clone(), way: Way::default(), chance, ranks: SortedMap::new(), low: 0 };
        let ended = walk.go(program, host, lots, (longest, length), &mut findings);
        let ended = ended.map_err(|error| (error, walk.way.steps()))?;
        made += 1;
        longest = longest.max(walk.way.len().into());
        match ended {
            Some(outcome) => *counts.entry(outcome).or_default() += 1,
            None => unfinished += 1,
        }
    }
    Ok(Sampled {
        shown: findings.show(),
        counts: counts.into_values().collect(),
        orders: made,
        unfinished,
        longest,
    })
}

struct Walk {
    state: State,
    way: Way,
    chance: Chance,
    /// The priority of each goroutine, and the lowest that was given to one that lost it.
    ranks: SortedMap<u32, i64>,
    low: i64,
}

impl Walk {
    /// Goes on to the end, and says what came of it. None: it was too long.
    fn go(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        lots: Lots,
        (known, length): (u64, u64),
        findings: &mut Findings,
    ) -> Result<Option<Outcome>, Error> {
        let changes: Vec<usize> = match lots {
            Lots::Plain => Vec::new(),
            Lots::Priorities(depth) => {
                (1..depth).map(|_| self.chance.below(known.max(20) as usize)).collect()
            }
        };
        for place in 0..length as usize {
            let steps = self.state.steps(program)?;
            if steps.is_empty() {
                return Ok(Some(findings.end(program, &self.state, &self.way)));
            }
            let step = match lots {
                Lots::Plain => steps[self.chance.below(steps.len())],
                Lots::Priorities(_) => self.highest(&steps, changes.contains(&place)),
            };
            let found = self.state.go(program, host, step)?;
            self.way = self.way.and(step);
            findings.note(found, &self.way);
        }
        let steps = self.state.steps(program)?;
        Ok(if self.state.spins(program, &steps)? {
            Some(findings.spin(&self.state, &self.way))
        } else {
            None
        })
    }

    fn highest(&mut self, steps: &[Step], changes: bool) -> Step {
        for step in steps {
            let rank = self.chance.below(1 << 30) as i64;
            self.ranks.entry(who(*step)).or_insert(rank);
        }
        let first = steps.iter().map(|it| who(*it)).max_by_key(|it| self.ranks[it]).expect("there is a step");
        if changes {
            self.low -= 1;
            self.ranks.insert(first, self.low);
            return self.highest(steps, false);
        }
        let own: Vec<Step> = steps.iter().copied().filter(|it| who(*it) == first).collect();
        own[self.chance.below(own.len())]
    }
}

/// Whose step it is; timers have a priority, too.
fn who(step: Step) -> u32 {
    match step {
        Step::Go(number, _) => number,
        Step::Timer(_) => 0,
    }
}
