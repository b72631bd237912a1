//! Worlds of several protocols at once.
#![allow(missing_docs)]
mod commitment;
mod compose;
#[path = "../shared/mod.rs"]
mod shared;
