//! Former names of public methods and constants, which keep existing programs compiling.
use super::history::{History, Kinds};

#[doc(hidden)]
impl History {
    pub fn who(&self, row: u32) -> String {
        self.transaction_name(row)
    }
}

#[doc(hidden)]
impl Kinds {
    pub const MOST: usize = Self::MAX_LEN;
}
