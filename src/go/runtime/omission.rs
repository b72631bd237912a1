//! Records behavior that a step of model checking leaves out, so that the search does not claim to be
//! complete.
use super::machine::Machine;

/// A place at which a search did not try everything that the program can do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Omission {
    /// The source line; 0 if there is none.
    pub line: u32,
    /// A description of the behavior that was left out.
    pub reason: &'static str,
}

impl Machine {
    /// Records that the current step stands for only some of its possible results.
    pub(super) fn omit(&mut self, reason: &'static str) {
        if self.explores() {
            self.omitted = Some(reason);
        }
    }
}
