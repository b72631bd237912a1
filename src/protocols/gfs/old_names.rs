//! Former names of public methods, which forward to the current ones.
use distlab_sim::Span;

use super::{Config, Role};

#[doc(hidden)]
impl Config {
    pub fn patience(&self, bytes: u64) -> Span {
        self.transfer_timeout(bytes)
    }
}

#[doc(hidden)]
impl Role {
    pub fn carried_out(&self) -> impl DoubleEndedIterator<Item = (u64, u64)> {
        self.recent_mutations()
    }
}
