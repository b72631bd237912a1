//! Tests of worlds that run several protocols at once.
#![allow(missing_docs)]
mod commitment;
mod compose;
#[path = "../shared/mod.rs"]
mod shared;
