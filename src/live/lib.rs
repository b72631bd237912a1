//! Real processes, pipes and clocks behind a simulated world. This is the only crate of the core that performs
//! I/O or reads the wall clock.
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
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod virtual_time;
