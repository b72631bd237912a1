//! Monte Carlo trials: runs forks of one world in parallel, each with its own seed.
use std::sync::atomic::{AtomicBool, Ordering};

use distlab_data::{Deserialize, Serialize};
use rayon::prelude::*;

use crate::error::Error;
use crate::faults::fault::Fault;
use crate::parallel::in_pool;
use crate::world::World;
use crate::{NodeId, Protocol, Time};

/// The inputs of every trial, and the condition that ends it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "", deny_unknown_fields)]
pub struct Plan<P: Protocol> {
    /// The faults to inject, with times relative to the start of the trial.
    #[serde(default = "Vec::new")]
    pub faults: Vec<(Time, Fault)>,
    /// The messages to send over the network at the start of the trial, as (from, to, message).
    #[serde(default = "Vec::new")]
    pub messages: Vec<(NodeId, NodeId, P::Msg)>,
    /// The trial ends when any node calls `Cx::note` with this label.
    pub until_note: String,
    /// The maximum duration of a trial, in nanoseconds.
    pub deadline: Time,
}

/// The result of one trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trial {
    /// The seed with which the fork was run.
    pub seed: u64,
    /// The time from the start of the trial to the note, or `None` if the deadline came first.
    pub took: Option<Time>,
    /// The node that recorded the note.
    pub node: Option<NodeId>,
    /// The number of events handled during the trial.
    pub events: u64,
    /// The number of messages sent during the trial.
    pub sent: u64,
    /// The world's fingerprint at the end of the trial.
    pub fingerprint: u64,
}

/// Runs one trial per seed, on all cores. The results are in the order of `seeds`, regardless of the number
/// of threads.
///
/// # Errors
/// Returns the error of a trial that fails, as described for [`World::run_until`].
pub fn trials<P: Protocol>(world: &World<P>, seeds: &[u64], plan: &Plan<P>) -> Result<Vec<Trial>, Error> {
    cancellable_trials(world, seeds, plan, &AtomicBool::new(false))
}

/// Like [`trials`], but each trial stops after its next event once `cancelled` is set. The results are then
/// meaningless.
///
/// # Errors
/// See [`trials`].
pub fn cancellable_trials<P: Protocol>(
    world: &World<P>,
    seeds: &[u64],
    plan: &Plan<P>,
    cancelled: &AtomicBool,
) -> Result<Vec<Trial>, Error> {
    in_pool(|| seeds.par_iter().with_min_len(16).map(|&seed| trial(world, seed, plan, cancelled)).collect())
}

fn trial<P: Protocol>(
    world: &World<P>,
    seed: u64,
    plan: &Plan<P>,
    cancelled: &AtomicBool,
) -> Result<Trial, Error> {
    let mut fork = world.clone();
    fork.reseed(seed);
    let begin = fork.now();
    for (after, fault) in &plan.faults {
        fork.schedule(begin.saturating_add(*after), fault.clone())?;
    }
    for (from, to, msg) in &plan.messages {
        fork.post(*from, *to, msg.clone())?;
    }
    let before = (fork.metrics().events, fork.metrics().sent);
    let noted = |world: &World<P>| world.metrics().notes.get(plan.until_note.as_str()).copied().unwrap_or(0);
    let (start, mut last) = (noted(&fork), None);
    let deadline = begin.saturating_add(plan.deadline);
    let found = fork.run_while(deadline, u64::MAX, &mut 0, |world| {
        last = world.last_node();
        noted(world) == start && !cancelled.load(Ordering::Relaxed)
    })?;
    Ok(Trial {
        seed,
        took: found.then(|| fork.now() - begin),
        node: last.filter(|_| found),
        events: fork.metrics().events - before.0,
        sent: fork.metrics().sent - before.1,
        fingerprint: fork.fingerprint(),
    })
}
