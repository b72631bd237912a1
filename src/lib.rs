//! A laboratory for distributed systems: every protocol runs on one deterministic simulator, with fault
//! injection, consistency checking and model checking.
//!
//! - [`sim`] has the protocol interface and the simulator.
//! - [`check::plans`] runs fault plans, and shrinks those that fail.
//!
//! The other crates of the workspace are internal. With the feature `python`, this crate is also the native module of
//! the Python package, which offers the built-in protocols and all checkers.
pub use distlab_sim as sim;

/// Checks of simulated runs.
pub mod check {
    pub use distlab_check::plans;
}

#[cfg(feature = "python")]
#[path = "py/module.rs"]
mod python_module;

/// Runs the examples of the manual as tests.
#[cfg(doctest)]
#[doc = include_str!("../docs/guide/writing-a-protocol.md")]
pub struct Manual;
