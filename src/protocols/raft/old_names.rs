//! Former names of public methods, kept so that existing programs compile.

use distlab_sim::NodeId;

use super::quorum::Voters;
use super::{Entries, Log, Server};

#[doc(hidden)]
impl Log {
    pub fn run(&self, index: u64, max: usize) -> Entries {
        self.slice(index, max)
    }

    pub fn last_within(&self, index: u64, term: u64) -> u64 {
        self.find_conflict_by_term(index, term)
    }
}

#[doc(hidden)]
impl Server {
    pub fn deciding(&self) -> Voters<'_, NodeId> {
        self.voters()
    }

    pub fn leaving(&self) -> Option<Voters<'_, NodeId>> {
        self.previous_voters()
    }
}
