//! Plans of faults: a run that goes through one ([`Ordeal`]), and the least of a plan that still breaks something
//! ([`smallest`]).
//!
//! A plan is data: times and faults, as [`Nemesis::plan`](distlab_sim::Nemesis::plan) makes them. What counts as broken is up to
//! whoever asks; nothing here names a protocol.

mod limits;
mod ordeal;
mod shrink;
mod strikes;
mod weaker;

use distlab_sim::{Fault, Time};
pub use ordeal::{Amid, Broken, Ordeal, Terms};
pub use shrink::{Effort, Smallest, smallest};
pub use strikes::{Strike, ends, strikes};

/// Faults and when they happen, in order.
pub type Plan = Vec<(Time, Fault)>;
