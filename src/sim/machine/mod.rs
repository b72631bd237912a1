//! The machine of one node: its state, clock, timers and disk.
pub(crate) mod backlog;
pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod disk_variations;
pub(crate) mod file_system;
pub(crate) mod inbox;
pub mod interruption;
pub(crate) mod node;
pub(crate) mod timers;
