//! Former names of public methods, kept so that existing callers compile.

use std::sync::Arc;

use super::{Change, DotSet, Siblings, Version};

#[doc(hidden)]
impl Version {
    pub fn seen_with_it(&self) -> DotSet {
        self.causal_history()
    }
}

#[doc(hidden)]
impl Siblings {
    pub fn succeed(&mut self, new: &Arc<Version>) -> Option<Arc<Version>> {
        self.replace_one(new)
    }

    pub fn make(&mut self, change: &mut Change) {
        self.apply(change);
    }
}
