//! The model checker's settings, as passed from Python.
use distlab_check::explore::{Limits, Options, Strategy};
use distlab_data::Deserialize;

/// The fields of [`Options`], plus a wall-clock time limit, which only the bindings can enforce.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    strategy: Order,
    depth: Option<u32>,
    states: Option<u64>,
    memory_bytes: u64,
    /// The number of worker threads.
    pub threads: usize,
    symmetry: bool,
    reduction: bool,
    wide: bool,
    deadlock: bool,
    all_counterexamples: bool,
    graph: bool,
    /// The time limit in seconds.
    pub seconds: Option<f64>,
}

/// The deserializable counterpart of [`Strategy`].
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Order {
    BreadthFirst,
    DepthFirst,
    Walks { count: u64, seed: u64 },
}

impl Settings {
    /// Converts the settings to the model checker's options.
    pub fn options(&self) -> Options {
        Options {
            strategy: match self.strategy {
                Order::BreadthFirst => Strategy::BreadthFirst,
                Order::DepthFirst => Strategy::DepthFirst,
                Order::Walks { count, seed } => Strategy::Walks { count, seed },
            },
            limits: Limits { depth: self.depth, states: self.states, memory_bytes: self.memory_bytes },
            threads: self.threads,
            symmetry: self.symmetry,
            reduction: self.reduction,
            wide: self.wide,
            deadlock: self.deadlock,
            all_counterexamples: self.all_counterexamples,
            graph: self.graph,
        }
    }
}
