//! Memory accounting for breadth-first search, and the exact state at which a limit is reached.
//!
//! Memory is computed as if states were merged one at a time, whatever the real batch size, so that the
//! states visited within a limit do not depend on the number of threads.
use super::ancestry::{head_bytes, ordinal_bytes};
use super::config::Config;
use super::expand::{Chunk, Position};
use super::model::Model;
use super::report::Stopped;
use super::stored;
use super::visited::{Key, TableSize};

/// Safety margin below the memory limit: an upper bound on the bytes that the predecessor log still grows by
/// after the limit is detected.
const SLACK_BYTES: u64 = 32;

/// The point in a chunk at which the search stops. Results after `position`, and new states after the first
/// `children`, are discarded.
pub(super) struct Cut {
    pub(super) position: Position,
    pub(super) children: usize,
    pub(super) reason: Stopped,
}

/// The accounted memory use of a search.
#[derive(Clone)]
pub(super) struct Memory {
    pub(super) distinct: u64,
    visited: TableSize,
    /// Count and table size of the next depth's states, which are tracked with partial-order reduction.
    next_level_keys: Option<(u64, TableSize)>,
    log_bytes: u64,
    entries: u64,
    frontier_bytes: u64,
    stored_bytes: u64,
    pub(super) peak_bytes: u64,
}

impl Memory {
    pub(super) fn new<K>(next_level_keys: bool) -> Self {
        Self {
            distinct: 0,
            visited: TableSize::new::<K>(),
            next_level_keys: next_level_keys.then(|| (0, TableSize::new::<K>())),
            log_bytes: 0,
            entries: 0,
            frontier_bytes: 0,
            stored_bytes: 0,
            peak_bytes: 0,
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        let next_level_keys =
            self.next_level_keys.as_ref().map_or(0, |(keys, table)| table.clone().bytes(*keys));
        let marks = self.entries / 1_024 * 24;
        let tables = self.visited.clone().bytes(self.distinct) + next_level_keys;
        tables + self.log_bytes + marks + self.frontier_bytes + self.stored_bytes
    }

    /// Returns the number of states in the frontier.
    pub(super) fn waiting(&self) -> u64 {
        self.distinct + 1 - self.entries
    }

    /// Returns the approximate mean size of a frontier state in bytes.
    pub(super) fn average_bytes(&self) -> u64 {
        (self.frontier_bytes / self.waiting().max(1)).max(1)
    }

    /// Updates the peak memory use.
    pub(super) fn update_peak(&mut self) {
        self.peak_bytes = self.peak_bytes.max(self.bytes());
    }

    /// Resets the accounting of the next depth's states when a new level starts.
    pub(super) fn start_level<K>(&mut self) {
        self.next_level_keys = Some((0, TableSize::new::<K>()));
    }

    fn discover(&mut self, states: u64) {
        self.distinct += states;
        self.visited.bytes(self.distinct);
        if let Some((keys, table)) = &mut self.next_level_keys {
            *keys += states;
            table.bytes(*keys);
        }
    }

    /// Accounts for merging `chunk` into the search.
    pub(super) fn merge<M: Model, K: Key>(&mut self, config: &Config<M>, chunk: &Chunk<M, K>) {
        self.add_chunk(config, chunk);
        self.frontier_bytes -= chunk.parents_bytes;
    }

    fn add_chunk<M: Model, K: Key>(&mut self, config: &Config<M>, chunk: &Chunk<M, K>) {
        self.discover(chunk.states.len() as u64);
        self.log_bytes += chunk.log.len() as u64;
        self.entries += chunk.entries() as u64;
        self.frontier_bytes += chunk.states_bytes;
        if config.stores_graph() {
            let states = chunk.states.len() as u64 * stored::state_bytes::<K>(config.eventually.len());
            self.stored_bytes +=
                states + chunk.states_bytes + chunk.links.len() as u64 * stored::link_bytes::<K>();
        }
    }

    /// Returns the point at which the state or memory limit is reached, if it lies in `chunk`.
    pub(super) fn limit<M: Model, K: Key>(&self, config: &Config<M>, chunk: &Chunk<M, K>) -> Option<Cut> {
        let limits = &config.options.limits;
        let mut after = self.clone();
        after.add_chunk(config, chunk);
        let max_states = limits.states.unwrap_or(u64::MAX);
        if after.distinct <= max_states && !after.is_full(limits.memory_bytes) {
            return None;
        }
        self.clone().limit_exactly(config, chunk, max_states)
    }

    fn limit_exactly<M: Model, K: Key>(
        mut self,
        config: &Config<M>,
        chunk: &Chunk<M, K>,
        max_states: u64,
    ) -> Option<Cut> {
        let limit_bytes = config.options.limits.memory_bytes;
        let (mut children, mut links) = (0, chunk.links.iter().peekable());
        for parent in 0..chunk.entries() {
            let rest = &chunk.origins[children..];
            let count = rest.iter().take_while(|origin| origin.parent as usize == parent).count();
            self.entries += 1;
            self.log_bytes += head_bytes(count);
            while links.next_if(|link| link.from as usize == parent).is_some() {
                self.stored_bytes += stored::link_bytes::<K>();
            }
            if self.is_full(limit_bytes) {
                // Stop before this parent: its transitions do not fit.
                let position = Position { parent: parent as u32, step: 0 };
                return Some(Cut { position, children, reason: Stopped::Memory });
            }
            for origin in &rest[..count] {
                let cut = |reason| Some(Cut { position: origin.position(), children, reason });
                if self.distinct == max_states {
                    return cut(Stopped::States);
                }
                let bytes = config.footprint(&chunk.states[children]);
                self.discover(1);
                self.log_bytes += ordinal_bytes(origin.ordinal);
                self.frontier_bytes += bytes;
                if config.stores_graph() {
                    self.stored_bytes += stored::state_bytes::<K>(config.eventually.len()) + bytes;
                }
                if self.is_full(limit_bytes) {
                    return cut(Stopped::Memory);
                }
                children += 1;
            }
            self.frontier_bytes -= chunk.parents.get(parent).map_or(0, |parent| config.footprint(parent));
        }
        None
    }

    fn is_full(&self, limit_bytes: u64) -> bool {
        self.bytes() + SLACK_BYTES > limit_bytes
    }
}
