//! The requests of clients: workloads, and retries after a failure.
mod callers;
mod workloads;
