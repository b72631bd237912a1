//! Integration tests of the crates, with one module per area: `cargo test --test rust raft::`.
//!
//! They form a single binary, so that the engine is instantiated and linked only once.
#![allow(missing_docs)]
mod commitment;
mod dsm;
mod dynamo;
mod gfs;
mod mapreduce;
mod model_checking;
mod mutual_exclusion;
mod pbft;
mod raft;
mod replication;
mod shared;
mod snapshot;
mod spanner;
mod tidy;
mod timekeeping;
mod transactions;
mod truetime;
mod world;
