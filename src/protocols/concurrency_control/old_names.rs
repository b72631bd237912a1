//! Former names of public methods, kept so that existing callers compile.

use super::{Client, TxnId};

#[doc(hidden)]
impl TxnId {
    pub fn place(&self) -> (u32, u32, u32) {
        self.lane_order()
    }
}

#[doc(hidden)]
impl Client {
    pub fn under_way(&self) -> impl Iterator<Item = TxnId> + '_ {
        self.in_flight()
    }
}
