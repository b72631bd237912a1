//! The least of a plan that still breaks the same thing.
//!
//! A fault goes with its repair. First as many as possible go, by halves and then one by one; then what is left is made
//! shorter and weaker. Whatever is kept was seen to fail, so that the result is right also where a smaller plan fails and
//! a larger one does not.
//!
//! In a real system every fault moves all that comes after it, and so whatever goes spoils the moment that another one
//! needs. Where faults may change, others are therefore moved a little when one goes: luck finds in a few tries what no
//! choice of the faults as they are would show.
//!
//! Every candidate stays within the fault model of the original plan (`limits.rs`). One that does not is never run.

use distlab_sim::{Fault, Purpose, Rng, SortedMap, Time};

use crate::plans::Plan;
use crate::plans::limits::Limits;
use crate::plans::strikes::{Strike, plan, strikes};
use crate::plans::weaker::weaker;

/// What is tried to make a plan smaller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// Fewer faults.
    Fewer,
    /// Fewer, then shorter and weaker ones.
    Weaker,
}

/// What is left of a plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Smallest {
    /// The faults that it takes.
    pub plan: Plan,
    /// How many runs it took to find them.
    pub runs: u32,
}

/// The least of a plan for which `fails` is true; `None`: it is not true for the plan itself.
///
/// `fails` sees no plan with more nodes down or Byzantine at once than `whole` has, with a kind of fault that `whole` does
/// not have, with a fault that has lost its repair, or with an entry before the first or after the last of `whole`.
///
/// ```
/// use distlab_check::plans::{Effort, smallest};
/// use distlab_sim::{Fault, NodeId};
/// let [a, b] = [NodeId(0), NodeId(1)].map(Fault::crash);
/// let plan = [(1, a), (2, b.clone()), (3, Fault::Heal)];
/// let found = smallest(&plan, Effort::Fewer, |plan| Ok::<_, ()>(plan.contains(&(2, b.clone()))));
/// assert_eq!(found.unwrap().unwrap().plan, [(2, b)]);
/// ```
///
/// # Errors
/// The first that `fails` has.
pub fn smallest<E>(
    whole: &[(Time, Fault)],
    effort: Effort,
    fails: impl FnMut(&[(Time, Fault)]) -> Result<bool, E>,
) -> Result<Option<Smallest>, E> {
    let mut whole = whole.to_vec();
    whole.sort_by_key(|(at, _)| *at);
    let (limits, dice) = (Limits::of(&whole), Rng::stream(0, Purpose::Fault, 0, 0));
    let mut search = Search { all: strikes(&whole), known: SortedMap::new(), runs: 0, limits, dice, fails };
    if !search.tries(&plan(&search.all))? {
        return Ok(None);
    }
    if effort == Effort::Weaker {
        search.halve()?;
    }
    let everything: Vec<usize> = (0..search.all.len()).collect();
    search.known.insert(everything.clone(), true);
    let needed = search.needed(everything)?;
    let mut kept: Vec<Strike> = needed.into_iter().map(|it| search.all[it].clone()).collect();
    if effort == Effort::Weaker {
        search.shift(&mut kept)?;
        search.soften(&mut kept)?;
    }
    Ok(Some(Smallest { plan: plan(&kept), runs: search.runs }))
}

/// How many halves are tried before one after the other must go.
const HALVES: usize = 10;

/// How many ways to move the others are tried before a strike is taken to be needed.
const SHIFTS: usize = 20;

/// Number of draws, each with a quarter of the range of the last, to move strikes within the limits.
const DRAWS: u32 = 6;

/// Durations that read well, in nanoseconds.
const ROUND: [Time; 13] = {
    let ms = 1_000_000;
    [
        ms,
        2 * ms,
        5 * ms,
        10 * ms,
        20 * ms,
        50 * ms,
        100 * ms,
        200 * ms,
        500 * ms,
        1_000 * ms,
        2_000 * ms,
        5_000 * ms,
        10_000 * ms,
    ]
};

struct Search<F> {
    all: Vec<Strike>,
    /// Which choices of strikes were tried, and whether they failed.
    known: SortedMap<Vec<usize>, bool>,
    runs: u32,
    limits: Limits,
    dice: Rng,
    fails: F,
}

impl<E, F: FnMut(&[(Time, Fault)]) -> Result<bool, E>> Search<F> {
    /// Whether these strikes are enough to fail.
    fn is_enough(&mut self, chosen: &[usize]) -> Result<bool, E> {
        let mut chosen = chosen.to_vec();
        chosen.sort_unstable();
        if let Some(known) = self.known.get(&chosen) {
            return Ok(*known);
        }
        let fails = self.tries(&plan(chosen.iter().map(|it| &self.all[*it])))?;
        self.known.insert(chosen, fails);
        Ok(fails)
    }

    fn tries(&mut self, plan: &[(Time, Fault)]) -> Result<bool, E> {
        if !self.limits.admit(plan) {
            return Ok(false);
        }
        self.runs += 1;
        (self.fails)(plan)
    }

    /// Of strikes that are enough, those that it takes. By bisection: the shortest beginning that is enough, together
    /// with what is known to be needed, ends with one more that is.
    fn needed(&mut self, mut rest: Vec<usize>) -> Result<Vec<usize>, E> {
        let mut needed: Vec<usize> = Vec::new();
        while !self.is_enough(&needed)? {
            let (mut too_few, mut enough) = (0, rest.len());
            while enough - too_few > 1 {
                let middle = usize::midpoint(too_few, enough);
                if self.is_enough(&[&needed, &rest[..middle]].concat())? {
                    enough = middle;
                } else {
                    too_few = middle;
                }
            }
            needed.push(rest[enough - 1]);
            rest.truncate(enough - 1);
        }
        // What was needed beside others may not be beside those that are left.
        let mut place = 0;
        while place < needed.len() {
            let mut fewer = needed.clone();
            fewer.remove(place);
            if self.is_enough(&fewer)? {
                (needed, place) = (fewer, 0);
            } else {
                place += 1;
            }
        }
        needed.sort_unstable();
        Ok(needed)
    }

    /// Takes half of all strikes, whichever they are, as long as one of a few such halves is enough.
    fn halve(&mut self) -> Result<(), E> {
        while self.all.len() > 3 {
            let mut found = None;
            for turn in 0..HALVES {
                let mut half = self.all.clone();
                while half.len() > self.all.len().div_ceil(2) {
                    half.remove(self.dice.below(half.len() as u64) as usize);
                }
                if turn % 2 == 1 {
                    half = self.all_shifted(half);
                }
                if self.tries(&plan(&half))? {
                    found = Some(half);
                    break;
                }
            }
            match found {
                Some(half) => self.all = half,
                None => break,
            }
        }
        Ok(())
    }

    /// Leaves out strikes that are needed only because they make the others meet the right moment: these are moved a
    /// little instead.
    fn shift(&mut self, kept: &mut Vec<Strike>) -> Result<(), E> {
        let mut place = 0;
        while place < kept.len() && kept.len() > 1 {
            let mut found = None;
            for _ in 0..SHIFTS {
                let fewer = self.all_shifted([&kept[..place], &kept[place + 1..]].concat());
                if self.tries(&plan(&fewer))? {
                    found = Some(fewer);
                    break;
                }
            }
            match found {
                Some(fewer) => (*kept, place) = (fewer, 0),
                None => place += 1,
            }
        }
        Ok(())
    }

    /// Moves each strike a little, within the limits. Returns them unmoved if no draw stays within the limits.
    fn all_shifted(&mut self, strikes: Vec<Strike>) -> Vec<Strike> {
        for draw in 0..DRAWS {
            let shifted: Vec<Strike> = strikes.iter().map(|it| self.shifted(it, 4_u64.pow(draw))).collect();
            if self.limits.admit(&plan(&shifted)) {
                return shifted;
            }
        }
        strikes
    }

    /// Returns the strike moved by at most a second divided by `divisor`, with the same duration.
    fn shifted(&mut self, strike: &Strike, divisor: Time) -> Strike {
        let most = [10_000_000, 100_000_000, 1_000_000_000][self.dice.below(3) as usize] / divisor;
        let lasts = strike.repair.as_ref().map_or(0, |(end, _)| end - strike.at);
        let at = (strike.at + self.dice.below(2 * most)).saturating_sub(most);
        moved(strike, at.clamp(self.limits.earliest, self.limits.latest - lasts))
    }

    /// Makes strikes shorter and weaker, as far as they stay enough.
    fn soften(&mut self, kept: &mut [Strike]) -> Result<(), E> {
        for place in 0..kept.len() {
            self.shorten(kept, place)?;
            while self.weaken(kept, place)? {}
        }
        for unit in [100_000_000, 10_000_000, 1_000_000] {
            let rounded: Vec<Strike> =
                kept.iter().map(|it| rounded(it, unit, self.limits.earliest)).collect();
            if self.tries(&plan(&rounded))? {
                kept.clone_from_slice(&rounded);
                break;
            }
        }
        Ok(())
    }

    /// Finds the shortest of the round durations that is enough, as if all longer ones were.
    fn shorten(&mut self, kept: &mut [Strike], place: usize) -> Result<(), E> {
        let Strike { at, repair: Some((end, _)), .. } = &kept[place] else { return Ok(()) };
        let (at, lasts) = (*at, end - at);
        let shorter: Vec<Time> = ROUND.into_iter().filter(|it| *it < lasts).collect();
        let (mut too_short, mut enough) = (0, shorter.len());
        while too_short < enough {
            let middle = usize::midpoint(too_short, enough);
            let before = kept[place].clone();
            if let Some((end, _)) = &mut kept[place].repair {
                *end = at + shorter[middle];
            }
            if self.tries(&plan(&*kept))? {
                enough = middle;
            } else {
                kept[place] = before;
                too_short = middle + 1;
            }
        }
        Ok(())
    }

    /// Puts something weaker in the place of a strike. False: nothing weaker is enough.
    fn weaken(&mut self, kept: &mut [Strike], place: usize) -> Result<bool, E> {
        for weaker in weaker(&kept[place]) {
            let before = std::mem::replace(&mut kept[place], weaker);
            if self.tries(&plan(&*kept))? {
                return Ok(true);
            }
            kept[place] = before;
        }
        Ok(false)
    }
}

/// Returns the strike moved back to a multiple of `unit`, or forward if that would be before `earliest`.
fn rounded(strike: &Strike, unit: Time, earliest: Time) -> Strike {
    moved(strike, (strike.at / unit * unit).max(earliest.next_multiple_of(unit)))
}

fn moved(strike: &Strike, at: Time) -> Strike {
    let repair = strike.repair.as_ref().map(|(end, fault)| (end - strike.at + at, fault.clone()));
    Strike { at, repair, ..strike.clone() }
}

#[cfg(test)]
mod tests {
    use distlab_sim::NodeId;

    use super::*;

    const MS: Time = 1_000_000;

    /// So many faults, each with its repair, of which some take the same node.
    fn many(count: u64) -> Plan {
        let mut found = Vec::new();
        for i in 0..count {
            let node = NodeId((i % 5) as u32);
            let (fault, repair) = if i % 2 == 0 {
                (Fault::crash(node), Fault::Recover { node })
            } else {
                (Fault::Pause { node }, Fault::Resume { node })
            };
            found.extend([(i * 500 * MS, fault), (i * 500 * MS + 300 * MS, repair)]);
        }
        found
    }

    #[test]
    fn exactly_what_is_needed_is_left_and_few_runs_find_it() {
        let mut dice = Rng::stream(7, Purpose::Fault, 0, 0);
        for round in 0..2_000 {
            let count = 1 + dice.below(60);
            let whole = many(count);
            let mut needs: Vec<usize> = (0..dice.below(5)).map(|_| dice.below(count) as usize).collect();
            needs.sort_unstable();
            needs.dedup();
            let all: Vec<&(Time, Fault)> = needs.iter().map(|it| &whole[2 * it]).collect();
            let fails = |plan: &[(Time, Fault)]| Ok::<_, ()>(all.iter().all(|it| plan.contains(it)));
            let found = smallest(&whole, Effort::Fewer, fails).unwrap().unwrap();
            let expected: Plan = needs.iter().flat_map(|it| whole[2 * it..2 * it + 2].to_vec()).collect();
            assert_eq!(found.plan, expected, "round {round}");
            let each = 2 + count.ilog2() + 1;
            assert!(found.runs <= 2 + needs.len() as u32 * (each + 1), "{} runs for {needs:?}", found.runs);
        }
    }

    /// Where more faults can be less, what is left still fails, and nothing of it can go alone.
    #[test]
    fn what_is_left_fails_whatever_the_rule() {
        for seed in 0..500 {
            let whole = many(12);
            let rule = |plan: &[(Time, Fault)]| {
                let sum: u64 = plan.iter().map(|(at, _)| at / (100 * MS) * (seed + 3)).sum();
                plan.len() == whole.len() || sum % 3 == 1
            };
            let found = smallest(&whole, Effort::Fewer, |plan| Ok::<_, ()>(rule(plan))).unwrap().unwrap();
            assert!(rule(&found.plan));
            let left = strikes(&found.plan);
            for place in 0..left.len() {
                let mut fewer = left.clone();
                fewer.remove(place);
                assert!(!rule(&plan(&fewer)), "{found:?}");
            }
        }
    }

    /// What it takes is one loss of power at the right moment, and every other fault delays that.
    #[test]
    fn what_only_moves_the_others_goes() {
        let whole = many(9);
        let fails = |plan: &[(Time, Fault)]| {
            let delay = plan.len() as u64 * 7 * MS;
            let hits = |(at, fault): &(Time, Fault)| {
                matches!(fault, Fault::Crash { lose_unsynced: true, .. })
                    && ((at + delay) / MS).is_multiple_of(18)
            };
            Ok::<_, ()>(plan.iter().any(hits))
        };
        let least = |effort| smallest(&whole, effort, fails).unwrap().unwrap().plan;
        assert!(least(Effort::Fewer).len() > 2 && least(Effort::Weaker).len() == 2);
    }

    #[test]
    fn what_is_left_gets_shorter_weaker_and_rounder() {
        let node = NodeId(1);
        let torn = Fault::Crash { node, lose_unsynced: true, torn: true, corrupt: false };
        let recover = Fault::Recover { node };
        let later = [(9_900 * MS, Fault::crash(node)), (9_901 * MS, recover.clone())];
        let whole = [[(1_234_567_890, torn), (9_876_543_210, recover)], later].concat();
        // It takes a loss of power that lasts for at least 30 ms.
        let fails = |plan: &[(Time, Fault)]| {
            let power = |fault: &Fault| matches!(fault, Fault::Crash { lose_unsynced: true, .. });
            Ok::<_, ()>(matches!(plan, [(at, fault), (end, _), ..] if power(fault) && end - at >= 30 * MS))
        };
        let found = smallest(&whole, Effort::Weaker, fails).unwrap().unwrap();
        assert_eq!(found.plan, [(1_300 * MS, Fault::crash(node)), (1_350 * MS, Fault::Recover { node })]);
    }

    #[test]
    fn a_plan_that_does_not_fail_cannot_shrink_and_one_that_needs_nothing_becomes_empty() {
        let answer = |fails| smallest(&many(3), Effort::Weaker, |_| Ok::<_, ()>(fails)).unwrap();
        assert_eq!(answer(false), None);
        assert_eq!(answer(true).unwrap().plan, []);
        let stopped = smallest(&many(3), Effort::Fewer, |_| Err("stop"));
        assert_eq!(stopped, Err("stop"));
    }
}
