//! The event loop: `run.rs` turns events into calls of handlers, and `port.rs` turns their effects into events.
pub(crate) mod arrivals;
mod background;
mod calm;
pub(super) mod expired;
pub(super) mod port;
pub(crate) mod queue;
mod run;
pub(super) mod service;
pub(crate) mod tcp;
mod transit;
