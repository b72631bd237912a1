//! Real processes, pipes and clocks behind a simulated world. In the core, only this crate and
//! `distlab-tracer` perform I/O or read the wall clock.
//!
//! `router` drives programs in any language, and `cluster` the nodes of a protocol. Those talk over `links`, keep
//! their disks in `storage`, and convert their data with a `codec` that the bindings implement.
#![allow(clippy::disallowed_types)] // for the wall clock

#[cfg(all(unix, not(target_os = "emscripten")))]
pub mod cluster;
pub mod codec;
#[cfg(all(unix, not(target_os = "emscripten")))]
pub mod keeper;
#[cfg(all(unix, not(target_os = "emscripten")))]
pub mod links;
#[cfg(all(unix, not(target_os = "emscripten")))]
mod outbox;
pub mod pacing;
pub mod program;
#[cfg(all(unix, not(target_os = "emscripten")))]
pub mod real_time;
pub mod router;
#[cfg(all(unix, not(target_os = "emscripten")))]
pub mod storage;
