//! The options and limits of a search.
use distlab_sim::Invalid;

/// The options of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The order in which states are visited.
    pub strategy: Strategy,
    /// Bounds on depth, states and memory.
    pub limits: Limits,
    /// Number of threads, from 1 to 1024. With 1, the search runs on the calling thread. The report does not
    /// depend on this number.
    pub threads: usize,
    /// Enables symmetry reduction: states that differ only by a permutation of interchangeable parts count as
    /// one.
    pub symmetry: bool,
    /// Enables partial-order reduction: only one order of independent actions is tried.
    pub reduction: bool,
    /// Identifies states by a 128-bit hash instead of a 64-bit hash.
    pub wide: bool,
    /// Reports a deadlock (a state without successors) as a counterexample.
    pub deadlock: bool,
    /// Continues after the first counterexample, until every property is decided.
    pub all_counterexamples: bool,
    /// Includes the state graph in the report.
    pub graph: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            strategy: Strategy::BreadthFirst,
            limits: Limits::default(),
            threads: 1,
            symmetry: false,
            reduction: false,
            wide: false,
            deadlock: false,
            all_counterexamples: false,
            graph: false,
        }
    }
}

/// The order in which states are visited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// Breadth-first search, which finds the shortest counterexamples.
    BreadthFirst,
    /// Depth-first search. It always uses one thread.
    DepthFirst,
    /// Random walks from the initial states, without a visited set. For state spaces that are too large to
    /// search exhaustively.
    Walks {
        /// Number of walks; at least 1.
        count: u64,
        /// The random seed. Walk `i` of a given seed is always the same.
        seed: u64,
    },
}

/// The bounds of a search. [`Report::stopped`](super::Report::stopped) names the limit that was reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum length of a path in states (an initial state has depth 1). For random walks, `None` means 100.
    pub depth: Option<u32>,
    /// Maximum number of distinct states.
    pub states: Option<u64>,
    /// Maximum memory for the search's data structures, in bytes. The states that the threads are currently
    /// expanding are not counted.
    pub memory_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { depth: None, states: None, memory_bytes: 4 << 30 }
    }
}

/// Maximum number of search threads.
const MAX_THREADS: usize = 1_024;

impl Options {
    /// Validates the options.
    ///
    /// # Errors
    /// Returns the first invalid option and its allowed values.
    pub fn check(&self) -> Result<(), Invalid> {
        let refuse = |wrong: bool, parameter: &str, value: &dyn ToString, allowed: &'static str| {
            if wrong { Err(Invalid::new(parameter, value.to_string(), allowed)) } else { Ok(()) }
        };
        let Limits { depth, states, memory_bytes } = self.limits;
        refuse(!(1..=MAX_THREADS).contains(&self.threads), "threads", &self.threads, "from 1 to 1024")?;
        refuse(depth == Some(0), "limits.depth", &0, "at least 1, or no limit")?;
        refuse(states == Some(0), "limits.states", &0, "at least 1, or no limit")?;
        refuse(memory_bytes == 0, "limits.memory_bytes", &0, "at least 1")?;
        if let Strategy::Walks { count, .. } = self.strategy {
            refuse(count == 0, "strategy.count", &0, "at least 1")?;
            refuse(self.graph, "graph", &true, "false for random walks, which store no states")?;
        }
        Ok(())
    }
}
