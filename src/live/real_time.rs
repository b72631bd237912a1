//! Runs programs on the real clock.
