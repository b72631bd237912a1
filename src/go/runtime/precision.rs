//! The details that a search tells states apart by only after the program has shown that they matter.
//!
//! Each would multiply the states of programs that never observe it. A step that does observe one sets a flag,
//! which all states of the search share, and the search starts again.
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use super::state::State;

/// A detail that fingerprints leave out at first.
#[derive(Clone, Copy, Debug)]
pub(super) enum Detail {
    /// The exact clock of punctual schedules (see `punctual.rs`). It matters if a time is turned into text.
    ExactTimes = 1,
    /// The race detector's record of lock operations. It matters if a shared lock is copied or overwritten.
    LockAccesses = 2,
}

/// The set of details that a search needs. The default belongs to no search, and stays empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Precision(Option<Arc<AtomicU8>>);

impl Precision {
    pub(super) fn for_search() -> Self {
        Self(Some(Arc::default()))
    }

    fn bits(&self) -> u8 {
        self.0.as_ref().map_or(0, |bits| bits.load(Ordering::Relaxed))
    }

    pub(super) fn has(&self, detail: Detail) -> bool {
        self.bits() & detail as u8 != 0
    }

    pub(super) fn require(&self, detail: Detail) {
        if let Some(bits) = self.0.as_ref().filter(|_| !self.has(detail)) {
            bits.fetch_or(detail as u8, Ordering::Relaxed);
        }
    }
}

// The precision belongs to the search, so it does not distinguish states.
distlab_sim::impl_by_key!([PartialEq], Precision, |_| ());

impl State {
    /// Returns a number that grows when this state, or one that derives from it, needs a detail that
    /// fingerprints have left out so far. A search must then start again, as for [`Self::horizon`].
    pub fn precision(&self) -> u8 {
        self.machine.precision.bits()
    }
}
