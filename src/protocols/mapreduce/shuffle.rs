//! The shuffle: a reduce task fetches its pieces (its partition of each map output) in batches, with one
//! request for the new pieces on a machine.
//!
//! The coordinator's heartbeat responses tell how many map tasks have completed on each machine. A machine
//! with few new pieces is not contacted until the map phase has ended. So the M x R pieces need only a few
//! messages per pair of machine and reduce task.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, SortedMap};

use super::config::{Config, Mutant};
use super::hashed::{Holding, MapEventLog, StoredOutputs};
use super::job::{Job, MapOutputId};
use super::message::MapEvent;

/// Maximum number of outstanding fetch requests of one reduce task.
const MAX_OUTSTANDING_FETCHES: usize = 4;
/// Timeout of a fetch request, in heartbeat intervals.
const FETCH_TIMEOUT_BEATS: u64 = 3;

/// A position in the outputs of a machine: a number of whole pieces, and a number of bytes of the next one.
type Position = (u32, u64);

/// Returns the response to a fetch: the outputs of a machine up to the last one that it completes, and its size.
///
/// An interface is a FIFO queue. So the batches for all reduce tasks must pass within a heartbeat interval, or
/// fetches would time out, and a healthy machine would be declared failed. A larger piece is sent in parts.
pub fn batch(
    config: &Config,
    job: &Job,
    kept: &Arc<StoredOutputs>,
    partition: u32,
    (first, offset): Position,
) -> (Arc<StoredOutputs>, u64) {
    let size = |outputs: &[MapOutputId]| job.partition_bytes(partition, outputs);
    let rest = size(kept.after(first)).saturating_sub(offset);
    let reducers = job.reduces.min(config.count.saturating_mul(config.slots.1));
    let sharers = u64::from(reducers).max(MAX_OUTSTANDING_FETCHES as u64);
    let limit = config.beat_bytes.map_or(u64::MAX, |bytes| (bytes / sharers).max(1));
    if rest <= limit {
        return (kept.clone(), rest);
    }
    let mut total = 0;
    let fits = |made: &&MapOutputId| {
        total += size(&[**made]);
        total <= offset + limit
    };
    let count = kept.after(first).iter().take_while(fits).count();
    let some = kept.prefix(first as usize + count);
    let bytes = if count == 0 { limit } else { size(some.after(first)).saturating_sub(offset) };
    (Arc::new(some), bytes)
}

/// The shuffle state of one reduce attempt: the map outputs fetched so far, and the locations of the others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Shuffle {
    have: Fetched,
    /// Map outputs of tasks for which one was already fetched. Only [`Mutant::CountPieces`] accepts such
    /// duplicates.
    again: Vec<MapOutputId>,
    /// Number of map outputs that remain to be fetched.
    lacks: u32,
    /// Number of map events processed.
    heard: u32,
    /// Whether all map tasks have completed, so that there is no reason to wait for larger batches.
    all: bool,
    /// Until all map tasks have completed, a machine is contacted only if it has more than this many new map
    /// outputs.
    worthwhile: u32,
    /// The fetch progress for each machine, by index.
    sources: Vec<Source>,
    /// For each machine whose next piece has arrived in part, the number of those bytes.
    #[serde(default)]
    offsets: SortedMap<u32, u64>,
    /// The map outputs of each machine, according to the processed events.
    holdings: Arc<Vec<Holding>>,
    /// The queue of machines to fetch from.
    ready: VecDeque<u32>,
    /// The outstanding requests, as machine and local send time.
    asked: Vec<(u32, Reading)>,
    /// Number of bytes fetched.
    pub bytes: u64,
}

/// For each map task, the attempt whose output was fetched. The usual case, a first attempt, takes one bit,
/// because thousands of reduce tasks each track thousands of map tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<u32>", into = "Vec<u32>")]
struct Fetched {
    /// Number of map tasks.
    maps: u32,
    /// Bit set of the map tasks whose output has been fetched.
    tasks: Vec<u64>,
    /// The attempt numbers other than 1, by task.
    later: SortedMap<u32, u32>,
}

impl Fetched {
    fn new(maps: u32) -> Self {
        Self { maps, tasks: vec![0; maps.div_ceil(64) as usize], later: SortedMap::new() }
    }

    /// Records a fetched map output. Returns `false` if an output of the same task was recorded before.
    #[inline]
    fn insert(&mut self, MapOutputId { task, attempt }: MapOutputId) -> bool {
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

    fn iter(&self) -> impl Iterator<Item = MapOutputId> {
        let has = |task: &u32| self.tasks[*task as usize / 64] >> (task % 64) & 1 != 0;
        let made = |task| MapOutputId { task, attempt: self.later.get(&task).copied().unwrap_or(1) };
        (0..self.maps).filter(has).map(made)
    }
}

/// The serialized form has the attempt number of each map task, or 0 if its output has not been fetched.
impl From<Vec<u32>> for Fetched {
    fn from(attempts: Vec<u32>) -> Self {
        let mut all = Self::new(attempts.len() as u32);
        for (task, attempt) in (0..).zip(attempts).filter(|it| it.1 > 0) {
            all.insert(MapOutputId { task, attempt });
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

/// The number of map outputs fetched from one machine (upper 31 bits), and whether the machine is queued
/// (lowest bit). Both are packed into one word, because every reduce task has an entry for every machine.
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
    /// Creates the state for a job with `maps` map tasks, with nothing fetched yet.
    pub fn new(config: &Config, maps: u32) -> Self {
        Self {
            have: Fetched::new(maps),
            again: Vec::new(),
            lacks: maps,
            heard: 0,
            all: false,
            worthwhile: maps / config.count.max(1) / 2,
            sources: vec![Source::default(); config.count as usize],
            offsets: SortedMap::new(),
            holdings: Arc::default(),
            ready: VecDeque::new(),
            asked: Vec::new(),
            bytes: 0,
        }
    }

    /// Returns `true` if no map output remains to be fetched.
    pub fn is_complete(&self) -> bool {
        self.lacks == 0
    }

    /// Returns the fraction of map outputs fetched, in thousandths.
    pub fn progress(&self) -> u32 {
        let all = u64::from(self.have.maps);
        (all - u64::from(self.lacks)).saturating_mul(1_000).checked_div(all).unwrap_or(1_000) as u32
    }

    /// Returns all fetched map outputs, sorted by map task.
    pub fn pieces(&self) -> Vec<MapOutputId> {
        let mut all: Vec<MapOutputId> = self.have.iter().chain(self.again.clone()).collect();
        all.sort_unstable();
        all
    }

    /// Returns `true` if exactly one output of every map task has been fetched.
    pub fn has_each_once(&self) -> bool {
        self.again.is_empty() && self.have.is_complete()
    }

    /// Processes the map events that are new since the last call.
    pub fn apply_events(&mut self, news: &MapEventLog) {
        if self.heard as usize == news.len() {
            return;
        }
        let mut holdings = self.holdings.to_vec();
        holdings.resize(self.sources.len(), Holding::default());
        for it in news.after(self.heard as usize) {
            Holding::apply(&mut holdings, *it);
            match *it {
                MapEvent::Made { machine, .. } => self.enqueue_if_due(machine, holdings[machine as usize]),
                MapEvent::Lost { machine } => {
                    self.sources[machine as usize] = Source::default();
                    self.offsets.remove(&machine);
                    self.asked.retain(|it| it.0 != machine);
                }
                MapEvent::All if self.all => {}
                MapEvent::All => {
                    self.all = true;
                    (0..).zip(&holdings).for_each(|(machine, it)| self.enqueue_if_due(machine, *it));
                }
            }
        }
        self.heard = news.len() as u32;
        self.holdings = news.holdings().clone(); // share the equal copy to save memory
    }

    /// Returns the summary of a machine's map outputs.
    fn holding(&self, machine: u32) -> Holding {
        self.holdings.get(machine as usize).copied().unwrap_or_default()
    }

    /// Queues a machine for fetching if it has enough new map outputs.
    fn enqueue_if_due(&mut self, machine: u32, holding: Holding) {
        let source = &mut self.sources[machine as usize];
        let new = holding.maps.saturating_sub(source.taken());
        let is_worthwhile = new > 0 && (self.all || new > self.worthwhile);
        if is_worthwhile && !source.is_ready() && !self.asked.iter().any(|it| it.0 == machine) {
            *source = Source::new(source.taken(), true);
            self.ready.push_back(machine);
        }
    }

    /// Returns the position up to which the outputs of a machine have been fetched.
    fn position(&self, machine: u32) -> Position {
        (self.sources[machine as usize].taken(), self.offsets.get(&machine).copied().unwrap_or(0))
    }

    /// Starts the next request, if the limit allows one. Returns the machine, and the position to fetch from.
    pub fn next(&mut self, now: Reading) -> Option<(usize, Position)> {
        while self.asked.len() < MAX_OUTSTANDING_FETCHES && self.lacks > 0 {
            let machine = self.ready.pop_front()?;
            let source = &mut self.sources[machine as usize];
            if source.is_ready() {
                *source = Source::new(source.taken(), false);
                self.asked.push((machine, now));
                return Some((machine as usize, self.position(machine)));
            }
        }
        None
    }

    /// Drops requests that have timed out. If the shuffle is then idle, requeues the machines that still have
    /// unfetched map outputs.
    pub fn expire_requests(&mut self, now: Reading, beat: u64) {
        self.asked.retain(|it| now.abs_diff(it.1) <= beat.saturating_mul(FETCH_TIMEOUT_BEATS));
        if self.asked.is_empty() && self.ready.is_empty() {
            let holdings = self.holdings.clone();
            (0..).zip(&*holdings).for_each(|(machine, it)| self.enqueue_if_due(machine, *it));
        }
    }

    /// Processes the response to a fetch. `agree` tells whether both machines have seen the same coordinator
    /// incarnation.
    pub fn on_pieces(
        &mut self,
        config: &Config,
        (machine, agree): (usize, bool),
        (from, offset): Position,
        kept: &Arc<StoredOutputs>,
        bytes: u64,
    ) {
        let machine = machine as u32;
        let Some(asked) = self.asked.iter().position(|it| it.0 == machine) else { return };
        if !agree || self.holding(machine).era != kept.era {
            self.asked.remove(asked); // the response predates a rejoin of the machine or a coordinator restart
            return;
        }
        if self.position(machine) != (from, offset) {
            return;
        }
        self.sources[machine as usize] = Source::new(kept.maps().len() as u32, false);
        let is_part = kept.after(from).is_empty() && bytes > 0;
        self.offsets.set(machine, is_part.then_some(offset + bytes));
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
        if is_part || !kept.after(from).is_empty() {
            self.enqueue_if_due(machine, self.holding(machine));
        } // otherwise the coordinator has not yet confirmed the machine's new outputs to it
    }

    /// Restarts the processing of map events from the beginning, after a coordinator restart. Fetched map
    /// outputs are kept.
    pub fn reset(&mut self) {
        self.sources.fill(Source::default());
        self.offsets.clear();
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
    fn fetched_pieces_round_trip_through_their_serialized_form() {
        let attempts: Vec<u32> = (0..150).map(|task| [0, 1, 1, 7][task % 4]).collect();
        let mut fetched = Fetched::from(attempts.clone());
        assert_eq!(Vec::from(fetched.clone()), attempts);
        assert!(!fetched.is_complete() && !fetched.insert(MapOutputId { task: 3, attempt: 1 }));
        assert!((0..150).step_by(4).all(|task| fetched.insert(MapOutputId { task, attempt: 2 })));
        assert!(fetched.is_complete());
        assert_eq!(fetched.iter().nth(3), Some(MapOutputId { task: 3, attempt: 7 }));
    }
}
