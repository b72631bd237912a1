//! The queues of ARC, 2Q, S3-FIFO and SIEVE after each reference, for the solutions of exercises.
use distlab_sim::Invalid;

use super::{Hashed, Kind, Options, Policy, Replacement};

/// The name and the contents of each part of a policy's state. A queue lists its pages, oldest first.
pub type QueueState = Vec<(&'static str, Vec<String>)>;

/// Returns the state after each reference, with the default options. It is empty for other policies.
pub fn queue_states(kind: Kind, frames: usize, pages: &[u64]) -> Result<Vec<QueueState>, Invalid> {
    let mut policy = Policy::<Hashed>::new(kind, frames, &Options::default())?;
    let after = |&page: &u64| {
        policy.access(page);
        match &policy {
            Policy::Arc(arc) => arc.state(),
            Policy::TwoQ(two_q) => two_q.state(),
            Policy::S3Fifo(s3_fifo) => s3_fifo.state(),
            Policy::Sieve(sieve) => sieve.state(),
            _ => QueueState::new(),
        }
    };
    Ok(pages.iter().map(after).collect())
}
