//! How a reduce task gets its pieces: it asks each machine for all that is new there, and not for one after the other.
//!
//! The coordinator tells with its heartbeats how many map tasks have ended where. A machine that has few is not asked before
//! all have ended: M x R pieces take a few messages for each machine and reduce task.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, SortedMap};

use super::config::{Config, Mutant};
use super::job::Made;
use super::known::{Chronicle, Holding, Kept};
use super::message::News;

/// How many machines are asked at a time.
const ASKED: usize = 4;
/// After so many heartbeats nobody waits for an answer any more.
const PATIENCE: u64 = 3;

/// What a reduce task has, and where the rest is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Shuffle {
    have: Fetched,
    /// Pieces that it has had before: only whoever breaks a rule takes them.
    again: Vec<Made>,
    /// How many it lacks.
    lacks: u32,
    /// How much of the news it has heard.
    heard: u32,
    /// Whether all map tasks have ended: then nobody waits for more of a machine.
    all: bool,
    /// How many pieces a machine must have before it is asked earlier.
    worthwhile: u32,
    /// By the number of the machine.
    sources: Vec<Source>,
    /// What machines have, as far as it has heard.
    holdings: Arc<Vec<Holding>>,
    /// Machines to ask.
    ready: VecDeque<u32>,
    /// Machines that were asked, and when.
    asked: Vec<(u32, Reading)>,
    /// How many bytes it has got.
    pub bytes: u64,
}

/// Of each map task the attempt whose piece was fetched. For most it is the first one, and that takes a bit: thousands of
/// reduce tasks have thousands of these each, and look at them all the time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<u32>", into = "Vec<u32>")]
struct Fetched {
    /// How many map tasks there are.
    maps: u32,
    /// Those whose piece is there.
    tasks: Vec<u64>,
    /// Attempts that are not the first of their task.
    later: SortedMap<u32, u32>,
}

impl Fetched {
    fn new(maps: u32) -> Self {
        Self { maps, tasks: vec![0; maps.div_ceil(64) as usize], later: SortedMap::new() }
    }

    /// Takes note of a piece. False: there was one of that task.
    #[inline]
    fn insert(&mut self, Made { task, attempt }: Made) -> bool {
        let (word, bit) = (&mut self.tasks[task as usize / 64], 1 << (task % 64));
        let is_new = *word & bit == 0;
        if is_new && attempt != 1 {
            self.later.insert(task, attempt);
        }
        *word |= bit;
        is_new
    }

    fn is_complete(&self) -> bool {
        self.tasks.iter().map(|it| it.count_ones()).sum::<u32>() == self.maps
    }

    fn iter(&self) -> impl Iterator<Item = Made> {
        let has = |task: &u32| self.tasks[*task as usize / 64] >> (task % 64) & 1 != 0;
        let made = |task| Made { task, attempt: self.later.get(&task).copied().unwrap_or(1) };
        (0..self.maps).filter(has).map(made)
    }
}

/// As it is written down: of each map task the attempt; 0: none.
impl From<Vec<u32>> for Fetched {
    fn from(attempts: Vec<u32>) -> Self {
        let mut all = Self::new(attempts.len() as u32);
        for (task, attempt) in (0..).zip(attempts).filter(|it| it.1 > 0) {
            all.insert(Made { task, attempt });
        }
        all
    }
}
impl From<Fetched> for Vec<u32> {
    fn from(fetched: Fetched) -> Self {
        let mut attempts = vec![0; fetched.maps as usize];
        fetched.iter().for_each(|it| attempts[it.task as usize] = it.attempt);
        attempts
    }
}

/// How many pieces of a machine were fetched, and whether it is about to be asked. Every reduce task has one of these for every
/// machine, and looks them up all the time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Source(u32);

impl Source {
    fn taken(self) -> u32 {
        self.0 >> 1
    }

    fn is_ready(self) -> bool {
        self.0 & 1 != 0
    }

    fn new(taken: u32, is_ready: bool) -> Self {
        Self(taken << 1 | u32::from(is_ready))
    }
}

impl Shuffle {
    /// Before anything has come.
    pub fn new(config: &Config, maps: u32) -> Self {
        Self {
            have: Fetched::new(maps),
            again: Vec::new(),
            lacks: maps,
            heard: 0,
            all: false,
            worthwhile: maps / config.count.max(1) / 2,
            sources: vec![Source::default(); config.count as usize],
            holdings: Arc::default(),
            ready: VecDeque::new(),
            asked: Vec::new(),
            bytes: 0,
        }
    }

    /// Whether nothing is missing.
    pub fn is_complete(&self) -> bool {
        self.lacks == 0
    }

    /// How much of a thousand it has.
    pub fn progress(&self) -> u32 {
        let all = u64::from(self.have.maps);
        (all - u64::from(self.lacks)).saturating_mul(1_000).checked_div(all).unwrap_or(1_000) as u32
    }

    /// Every piece that it has had, by map task.
    pub fn pieces(&self) -> Vec<Made> {
        let mut all: Vec<Made> = self.have.iter().chain(self.again.clone()).collect();
        all.sort_unstable();
        all
    }

    /// Whether it has had a piece of every map task, and none twice.
    pub fn has_each_once(&self) -> bool {
        self.again.is_empty() && self.have.is_complete()
    }

    /// Hears what has become of map tasks since it last did.
    pub fn hear(&mut self, news: &Chronicle) {
        if self.heard as usize == news.len() {
            return;
        }
        let mut holdings = self.holdings.to_vec();
        holdings.resize(self.sources.len(), Holding::default());
        for it in news.after(self.heard as usize) {
            Holding::hear(&mut holdings, *it);
            match *it {
                News::Made { machine, .. } => self.look_at(machine, holdings[machine as usize]),
                News::Lost { machine } => {
                    self.sources[machine as usize] = Source::default();
                    self.asked.retain(|it| it.0 != machine);
                }
                News::All if self.all => {}
                News::All => {
                    self.all = true;
                    (0..).zip(&holdings).for_each(|(machine, it)| self.look_at(machine, *it));
                }
            }
        }
        self.heard = news.len() as u32;
        self.holdings = news.holdings().clone(); // whoever has heard as much has the same
    }

    /// What a machine has.
    fn holding(&self, machine: u32) -> Holding {
        self.holdings.get(machine as usize).copied().unwrap_or_default()
    }

    /// Sees whether a machine is to be asked.
    fn look_at(&mut self, machine: u32, holding: Holding) {
        let source = &mut self.sources[machine as usize];
        let new = holding.maps.saturating_sub(source.taken());
        let is_worthwhile = new > 0 && (self.all || new > self.worthwhile);
        if is_worthwhile && !source.is_ready() && !self.asked.iter().any(|it| it.0 == machine) {
            *source = Source::new(source.taken(), true);
            self.ready.push_back(machine);
        }
    }

    /// The next machine to ask, and from which of its map tasks on.
    pub fn next(&mut self, now: Reading) -> Option<(usize, u32)> {
        while self.asked.len() < ASKED && self.lacks > 0 {
            let machine = self.ready.pop_front()?;
            let source = &mut self.sources[machine as usize];
            if source.is_ready() {
                *source = Source::new(source.taken(), false);
                self.asked.push((machine, now));
                return Some((machine as usize, source.taken()));
            }
        }
        None
    }

    /// Does not wait any more for those who were asked long ago, and asks again who had not heard yet what to keep.
    pub fn wait_no_more(&mut self, now: Reading, beat: u64) {
        self.asked.retain(|it| now.abs_diff(it.1) <= beat.saturating_mul(PATIENCE));
        if self.asked.is_empty() && self.ready.is_empty() {
            let holdings = self.holdings.clone();
            (0..).zip(&*holdings).for_each(|(machine, it)| self.look_at(machine, *it));
        }
    }

    /// Takes what a machine has sent; `agree`: both have heard of the same coordinator.
    pub fn take(
        &mut self,
        config: &Config,
        (machine, agree): (usize, bool),
        from: u32,
        kept: &Arc<Kept>,
        bytes: u64,
    ) {
        let machine = machine as u32;
        let Some(asked) = self.asked.iter().position(|it| it.0 == machine) else { return };
        if !agree || self.holding(machine).era != kept.era {
            self.asked.remove(asked); // it has not heard yet that it was given up, or this is late
            return;
        }
        let source = &mut self.sources[machine as usize];
        if source.taken() != from {
            return;
        }
        *source = Source::new(kept.maps().len() as u32, false);
        self.asked.remove(asked);
        self.bytes += bytes;
        for made in kept.after(from) {
            if self.lacks == 0 {
                break;
            }
            if self.have.insert(*made) {
                self.lacks -= 1;
            } else if config.breaks(Mutant::CountPieces) {
                self.again.push(*made);
                self.lacks -= 1;
            }
        }
        if !kept.after(from).is_empty() {
            self.look_at(machine, self.holding(machine));
        } // else it has not heard yet what it is to keep
    }

    /// The news come from a coordinator that has forgotten some: hears them from the beginning.
    pub fn begin_anew(&mut self) {
        self.sources.fill(Source::default());
        self.holdings = Arc::default();
        (self.heard, self.all) = (0, false);
        self.ready.clear();
        self.asked.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_fetched_is_told_as_it_is_written_down() {
        let attempts: Vec<u32> = (0..150).map(|task| [0, 1, 1, 7][task % 4]).collect();
        let mut fetched = Fetched::from(attempts.clone());
        assert_eq!(Vec::from(fetched.clone()), attempts);
        assert!(!fetched.is_complete() && !fetched.insert(Made { task: 3, attempt: 1 }));
        assert!((0..150).step_by(4).all(|task| fetched.insert(Made { task, attempt: 2 })));
        assert!(fetched.is_complete());
        assert_eq!(fetched.iter().nth(3), Some(Made { task: 3, attempt: 7 }));
    }
}
