//! Real processes, pipes and clocks behind a simulated world. In the core, only this crate and
//! `distlab-tracer` perform I/O or read the wall clock.
//!
//! `router` drives programs in any language, and `cluster` the nodes of a protocol. Those talk over `links`, keep
//! their disks in `storage`, and convert their data with a `codec` that the bindings implement.
#![allow(clippy::disallowed_types)] // for the wall clock

#[cfg(unix)]
pub mod cluster;
pub mod codec;
#[cfg(unix)]
pub mod keeper;
#[cfg(unix)]
pub mod links;
#[cfg(unix)]
mod outbox;
pub mod pacing;
pub mod program;
#[cfg(unix)]
pub mod real_time;
pub mod router;
#[cfg(unix)]
pub mod storage;
