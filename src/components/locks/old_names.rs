//! Former names of public methods, kept so that existing callers compile.

use super::LockTable;

#[doc(hidden)]
impl<T: Ord + Copy> LockTable<T> {
    pub fn alone(&self, key: &str) -> Option<T> {
        self.exclusive_holder(key)
    }
}
