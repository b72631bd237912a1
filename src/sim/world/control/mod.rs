//! Other ways to drive a world: by hand, by a schedule, from a snapshot, or as many forks.
pub(super) mod manual;
pub(super) mod restore;
pub(super) mod scheduled;
pub(super) mod snapshot;
pub(super) mod trials;
