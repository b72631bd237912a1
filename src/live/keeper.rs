//! Starts processes that cannot outlive their owner.
