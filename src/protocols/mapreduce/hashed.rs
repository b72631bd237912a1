//! Large values that many messages repeat. Each caches its hash, so that the fingerprint of a message does
//! not rehash the whole value.
use std::hash::Hash;
use std::ops::Deref;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, Fingerprint};

use super::job::{Job, MapOutputId};
use super::message::MapEvent;

/// A submitted job, which is immutable, with its cached hash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Arc<Job>", into = "Arc<Job>")]
pub struct Submitted {
    sum: u64,
    job: Arc<Job>,
}

impl From<Arc<Job>> for Submitted {
    fn from(job: Arc<Job>) -> Self {
        Self { sum: Fingerprint::of(&*job), job }
    }
}
impl From<Submitted> for Arc<Job> {
    fn from(submitted: Submitted) -> Self {
        submitted.job
    }
}
impl Deref for Submitted {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}
distlab_sim::impl_by_key!([Hash], Submitted, |job| job.sum);

/// A summary of the map outputs that one machine stores for a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Holding {
    /// The machine's era (fencing token) when the outputs were produced.
    pub era: u32,
    /// Number of map outputs on the machine.
    pub maps: u32,
}

impl Holding {
    /// Updates the summaries of all machines with one event.
    pub fn apply(all: &mut [Self], news: MapEvent) {
        match news {
            MapEvent::Made { machine, era } => {
                let own = &mut all[machine as usize];
                *own = Self { era, maps: own.maps + 1 };
            }
            MapEvent::Lost { machine } => all[machine as usize] = Self::default(),
            MapEvent::All => {}
        }
    }
}

/// The append-only log of a job's map events, with its cached hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Chunked<MapEvent>", into = "Chunked<MapEvent>")]
pub struct MapEventLog {
    sum: Fingerprint,
    news: Chunked<MapEvent>,
    holdings: Arc<Vec<Holding>>,
}

impl MapEventLog {
    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.news.len()
    }

    /// Returns `true` if there are no events.
    pub fn is_empty(&self) -> bool {
        self.news.is_empty()
    }

    /// Appends an event.
    pub fn push(&mut self, news: MapEvent) {
        news.hash(&mut self.sum);
        self.news.push(news);
        let all = Arc::make_mut(&mut self.holdings);
        if let MapEvent::Made { machine, .. } | MapEvent::Lost { machine } = news
            && all.len() <= machine as usize
        {
            all.resize(machine as usize + 1, Holding::default());
        }
        Holding::apply(all, news);
    }

    /// Returns the current summary of each machine, up to the last machine that appears in an event.
    pub fn holdings(&self) -> &Arc<Vec<Holding>> {
        &self.holdings
    }

    /// Iterates over the events, skipping the first `seen` of them.
    pub fn after(&self, seen: usize) -> impl Iterator<Item = &MapEvent> {
        self.news.iter_from(seen)
    }
}

impl From<Chunked<MapEvent>> for MapEventLog {
    fn from(news: Chunked<MapEvent>) -> Self {
        let mut log = Self::default();
        news.iter().for_each(|it| log.push(*it));
        log
    }
}
impl From<MapEventLog> for Chunked<MapEvent> {
    fn from(log: MapEventLog) -> Self {
        log.news
    }
}
distlab_sim::impl_by_key!([Hash], MapEventLog, |log| log.sum);

/// The outputs of a job's winning (first-to-finish) map attempts that one machine stores, with their cached
/// hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StoredOutputs {
    /// The machine's era (fencing token) when the outputs were produced.
    pub era: u32,
    maps: Vec<MapOutputId>,
    sum: Fingerprint,
}

impl StoredOutputs {
    /// Returns the outputs in the order of their completion.
    pub fn maps(&self) -> &[MapOutputId] {
        &self.maps
    }

    /// Returns the outputs in completion order, skipping the first `first` of them.
    pub fn after(&self, first: u32) -> &[MapOutputId] {
        self.maps.get(first as usize..).unwrap_or_default()
    }

    /// Returns the first `count` outputs.
    pub(super) fn prefix(&self, count: usize) -> Self {
        let mut some = Self { era: self.era, ..Self::default() };
        self.maps[..count].iter().for_each(|made| some.push(self.era, *made));
        some
    }

    /// Appends an output.
    pub fn push(&mut self, era: u32, made: MapOutputId) {
        self.era = era;
        made.hash(&mut self.sum);
        self.maps.push(made);
    }
}

distlab_sim::impl_by_key!([Hash], StoredOutputs, |outputs| (outputs.era, outputs.sum));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_lists_have_different_hashes() {
        let made = |task| MapOutputId { task, attempt: 1 };
        let kept = |tasks: &[u32]| {
            let mut kept = StoredOutputs::default();
            tasks.iter().for_each(|it| kept.push(1, made(*it)));
            Fingerprint::of(&kept)
        };
        assert_eq!(kept(&[1, 2]), kept(&[1, 2]));
        assert!(kept(&[1, 2]) != kept(&[2, 1]) && kept(&[1]) != kept(&[1, 1]) && kept(&[]) != kept(&[0]));
        let mut log = MapEventLog::default();
        log.push(MapEvent::Lost { machine: 3 });
        log.push(MapEvent::All);
        let again = MapEventLog::from(Chunked::from(log.clone()));
        assert_eq!((again.len(), again.after(1).count(), again == log), (2, 1, true));
    }
}
