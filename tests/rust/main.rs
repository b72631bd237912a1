//! Integration tests of the crates, with one module per area: `cargo test --test rust raft::`.
//!
//! They form a single binary, so that the engine is instantiated and linked only once.
#![allow(missing_docs)]
mod commitment;
mod concurrency_control;
mod dynamo;
mod gfs;
mod map_reduce;
mod model_checking;
mod mutual_exclusion;
mod pbft;
mod raft;
mod replication;
mod shared;
mod shared_memory;
mod snapshot;
mod spanner;
mod tidy;
mod timekeeping;
mod truetime;
mod world;
