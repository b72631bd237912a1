//! Earlier names of public methods, kept so that existing code compiles.
use super::Footprint;

#[doc(hidden)]
impl Footprint {
    pub fn meets(&self, other: &Self) -> bool {
        self.overlaps(other)
    }
}
