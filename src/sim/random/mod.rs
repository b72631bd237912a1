//! Seeded streams of random numbers, and the distributions that are drawn from them.
pub(crate) mod distribution;
pub(crate) mod random_duration;
pub(crate) mod rng;
