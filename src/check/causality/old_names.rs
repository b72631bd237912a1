//! Former names of public methods, kept so that existing callers compile.

use super::Layout;

#[doc(hidden)]
impl Layout {
    pub fn place(&self, row: usize) -> u32 {
        self.local_index(row)
    }

    pub fn place_column(&self) -> &[u32] {
        self.local_index_column()
    }
}
