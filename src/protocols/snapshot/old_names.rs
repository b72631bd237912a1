//! Former names of public methods, kept so that existing callers compile.

use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_sim::{NodeId, Protocol, Span};

use super::Snapshot;

#[doc(hidden)]
impl<P: Protocol> Snapshot<P> {
    pub fn armed(self, timers: BTreeMap<P::Timer, Span>) -> Self {
        self.with_timers(timers)
    }

    pub fn forgetful(self, forgotten: u64) -> Self {
        self.with_lost_state(forgotten)
    }

    pub fn meet(&mut self, peers: Arc<[NodeId]>) {
        self.set_peers(peers);
    }
}
