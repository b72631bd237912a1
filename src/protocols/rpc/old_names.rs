//! Earlier names of public items, kept so that existing code compiles.
use std::sync::Arc;

use distlab_components::json::Json;

#[doc(hidden)]
pub use super::{Packet as Letter, ServerState as Desk};
use super::{Semantics, Shape};

#[doc(hidden)]
impl Semantics {
    pub const fn remembers(self) -> bool {
        self.caches_replies()
    }

    pub const fn insists(self) -> bool {
        self.retries_forever()
    }
}

#[doc(hidden)]
impl Shape {
    pub fn take(self, value: &Json) -> Result<(), Arc<str>> {
        self.check(value)
    }
}
