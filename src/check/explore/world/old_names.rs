//! Former names of methods, kept for compatibility.
use distlab_sim::Protocol;

use super::{Checker, WorldModel};

#[doc(hidden)]
impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    pub fn judge(&self) -> &J {
        self.checker()
    }

    pub fn remembered(&self) -> (u32, u32) {
        self.interned_counts()
    }
}
