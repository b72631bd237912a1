//! Former names of public methods, kept so that existing callers compile.

use distlab_sim::NodeId;

use super::members::{Facts, View};
use super::{RingKey, Server};

#[doc(hidden)]
impl View {
    pub fn follow(&mut self, facts: &Facts) {
        self.update(facts);
    }

    pub fn concerned(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.participants()
    }
}

#[doc(hidden)]
impl Server {
    pub fn lets_go(&self, owner: NodeId, place: &RingKey) -> bool {
        self.may_drop_hint(owner, place)
    }
}
