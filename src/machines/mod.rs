//! Values and machines that need no world.
extern crate self as machines;

use distlab_sim as sim;
pub mod answered;
pub mod arrivals;
pub mod ascending;
pub mod clocks;
pub mod commitment;
pub mod configuration;
pub mod content;
pub mod graph;
pub mod hashing;
pub mod json;
pub mod locks;
pub mod membership;
pub mod memory;
pub mod program;
pub mod retransmission;
pub mod serial;
pub mod staleness;
pub mod store;
pub mod text;
pub mod versions;
pub mod volumes;
