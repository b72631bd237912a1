//! An explicit-state model checker, which tries every order of events (lecture notes, 2.14).
//!
//! The search works on a [`Model`]: a set of initial states, the actions enabled in each state, and the
//! successor of each action. There are two kinds of models: a simulated cluster of any protocol with time
//! abstracted away ([`world`]), and a specification that implements the trait directly ([`specs`]).
//! [`explore`] visits every reachable state, checks the [properties](Property) in each, and returns a
//! [`Report`] with the coverage and a counterexample for each violation that it found. With breadth-first
//! search, the counterexample of a safety property is a shortest one.

mod ancestry;
mod breadth;
mod config;
mod depth;
mod expand;
mod fair;
mod finish;
mod memory;
mod model;
mod options;
mod poller;
mod report;
pub mod specs;
mod stored;
mod tally;
#[cfg(test)]
mod tests;
mod threads;
mod visited;
pub(crate) mod walks;
pub mod world;

use breadth::Batch;
use config::Config;
pub use model::{Claim, Model, Property};
pub use options::{Limits, Options, Strategy};
use poller::{Poller, SharedProgress};
pub use report::{Counterexample, Failed, Graph, Level, Outcome, Progress, Report, Stopped};
pub use walks::Rng;

/// Checks the properties of `model` in its reachable states.
///
/// `watch` receives progress reports on the calling thread: every few milliseconds, or every few states in a
/// single-threaded search. If it returns `false`, the search stops and returns a partial report.
///
/// ```
/// use distlab_check::explore::{Model, Options, Outcome, Property, explore};
/// use distlab_sim::Fingerprint;
///
/// /// Two jugs of 3 and 5 liters: fill one, empty one, or pour one into the other.
/// struct Jugs([Property; 1]);
///
/// impl Model for Jugs {
///     type State = (u8, u8);
///     type Action = &'static str;
///     type Error = std::convert::Infallible;
///
///     fn initial(&self) -> Result<Vec<(u8, u8)>, Self::Error> {
///         Ok(vec![(0, 0)])
///     }
///     fn actions(&self, _: &(u8, u8), actions: &mut Vec<&'static str>) -> Result<(), Self::Error> {
///         actions.extend(["fill 3", "fill 5", "empty 3", "empty 5", "3 into 5", "5 into 3"]);
///         Ok(())
///     }
///     fn next(&self, &(a, b): &(u8, u8), action: &&'static str) -> Result<Option<(u8, u8)>, Self::Error> {
///         let next = match *action {
///             "fill 3" => (3, b),
///             "fill 5" => (a, 5),
///             "empty 3" => (0, b),
///             "empty 5" => (a, 0),
///             "3 into 5" => (a - a.min(5 - b), b + a.min(5 - b)),
///             _ => (a + b.min(3 - a), b - b.min(3 - a)),
///         };
///         Ok(Some(next))
///     }
///     fn fingerprint(&self, state: &(u8, u8), lane: u64) -> u64 {
///         Fingerprint::of(&(lane, state))
///     }
///     fn kind(&self, _: &&'static str) -> u32 {
///         0
///     }
///     fn kind_name(&self, _: u32) -> String {
///         "move".into()
///     }
///     fn properties(&self) -> &[Property] {
///         &self.0
///     }
///     fn holds(&self, _: usize, &(_, b): &(u8, u8)) -> Result<bool, Self::Error> {
///         Ok(b != 4)
///     }
/// }
///
/// let jugs = Jugs([Property::always("never four liters")]);
/// let report = explore(&jugs, &Options::default(), &mut |_| true).ok().unwrap();
/// assert_eq!(report.properties[0].1, Outcome::Fails(Some(0)));
/// let path = ["fill 5", "5 into 3", "empty 3", "5 into 3", "fill 5", "5 into 3"];
/// assert_eq!(report.counterexamples[0].actions, path); // a shortest counterexample
/// ```
///
/// # Errors
/// Returns the model's error, together with the path to the state where it occurred, or with the
/// counterexample that it could not [confirm](Model::confirm).
///
/// # Panics
/// Panics if [`Options::check`] rejects `options`, and by default if the counterexample of a world does not
/// replay in the simulator (see [`world::Checker::internal_error`]).
pub fn explore<M: Model>(
    model: &M,
    options: &Options,
    watch: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report<M>, Failed<M>> {
    let mut is_cancelled = false;
    loop {
        let result = explore_in_batches(model, options, Batch::default(), &mut |progress| {
            is_cancelled = is_cancelled || !watch(progress);
            !is_cancelled && !model.needs_refinement()
        });
        if model.needs_refinement() {
            model.refine();
            continue;
        }
        let report = result?;
        for found in &report.counterexamples {
            let failed =
                |error| Failed { error, states: found.states.clone(), actions: found.actions.clone() };
            model.confirm(found).map_err(failed)?;
        }
        return Ok(report);
    }
}

fn explore_in_batches<M: Model>(
    model: &M,
    options: &Options,
    batch: Batch,
    watch: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report<M>, Failed<M>> {
    if let Err(invalid) = options.check() {
        panic!("{invalid}");
    }
    let (config, shared) = (Config::new(model, *options), SharedProgress::default());
    let several = options.threads > 1 && options.strategy != Strategy::DepthFirst;
    // If the thread pool cannot be created, search on this thread: the report is the same.
    match several.then(|| rayon::ThreadPoolBuilder::new().num_threads(options.threads).build()) {
        Some(Ok(pool)) => {
            let (count, mut report) = (pool.current_num_threads(), None);
            threads::watched(&pool, &shared, watch, &mut |poller| {
                report = Some(run(&config, count, batch, poller))
            });
            report.expect("the scope propagates a panic of the search thread")
        }
        _ => run(&config, 1, batch, &mut Poller::watched(&shared, watch)),
    }
}

fn run<M: Model>(
    config: &Config<M>,
    threads: usize,
    batch: Batch,
    poller: &mut Poller,
) -> Result<Report<M>, Failed<M>> {
    match (config.options.strategy, config.options.wide) {
        (Strategy::BreadthFirst, false) => breadth::explore::<M, u64>(config, threads, batch, poller),
        (Strategy::BreadthFirst, true) => breadth::explore::<M, u128>(config, threads, batch, poller),
        (Strategy::DepthFirst, false) => depth::explore::<M, u64>(config, poller),
        (Strategy::DepthFirst, true) => depth::explore::<M, u128>(config, poller),
        (Strategy::Walks { count, seed }, _) => walks::explore(config, count, seed, threads, poller),
    }
}
