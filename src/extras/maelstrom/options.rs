//! The parameters of a workload and of its checker.
use distlab_sim::{Invalid, Time};
use serde::Deserialize;

/// A workload: a set of request types, and the guarantee that is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// Each response repeats its request.
    Echo,
    /// All generated ids differ.
    UniqueIds,
    /// Each message eventually reaches every node.
    Broadcast,
    /// A grow-only set.
    GSet,
    /// A grow-only counter.
    GCounter,
    /// A counter with increments and decrements.
    PnCounter,
    /// A linearizable key-value store.
    LinKv,
    /// Transactions that read lists and append to them.
    TxnListAppend,
    /// Transactions that read and write registers.
    TxnRwRegister,
    /// Append-only logs with offsets.
    Kafka,
}

impl Workload {
    /// Returns the name that the flag `--workload` takes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Echo => "echo",
            Self::UniqueIds => "unique-ids",
            Self::Broadcast => "broadcast",
            Self::GSet => "g-set",
            Self::GCounter => "g-counter",
            Self::PnCounter => "pn-counter",
            Self::LinKv => "lin-kv",
            Self::TxnListAppend => "txn-list-append",
            Self::TxnRwRegister => "txn-rw-register",
            Self::Kafka => "kafka",
        }
    }

    /// Returns `true` if a test ends with a repair, a recovery time and a final read by every client.
    pub fn has_final_reads(self) -> bool {
        matches!(self, Self::Broadcast | Self::GSet | Self::GCounter | Self::PnCounter | Self::Kafka)
    }
}

/// The graph of neighbors that the broadcast workload suggests to the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// A square grid, filled row by row.
    Grid,
    /// A path through all nodes.
    Line,
    /// The complete graph.
    Total,
    /// A binary tree.
    #[serde(alias = "tree")]
    Tree2,
    /// A tree with three children per node.
    Tree3,
    /// A tree with four children per node.
    Tree4,
}

/// The parameters of a workload and of its checker.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The workload.
    pub workload: Workload,
    /// The mean number of requests per second, of all clients together. 0 means no requests.
    pub rate: f64,
    /// The number of clients.
    pub concurrency: u32,
    /// The time at which the requests begin.
    pub start: Time,
    /// The time from which only final reads are invoked.
    pub until: Time,
    /// The time that a client waits for a response.
    pub timeout: Time,
    /// The topology of the broadcast workload.
    pub topology: Topology,
    /// The number of keys in use at a time, for transactions and Kafka.
    pub key_count: u32,
    /// The maximum number of accesses in a transaction.
    pub max_txn_length: u32,
    /// The number of writes after which a key is retired.
    pub max_writes_per_key: u32,
    /// The share of requests that must succeed, from 0 to 1.
    pub availability: Option<f64>,
    /// The names of the isolation levels that transactions must satisfy.
    pub consistency_models: Vec<String>,
    /// Whether the anomalies that Maelstrom accepts make a test invalid. Otherwise they are warnings.
    pub strict: bool,
    /// Whether a node may lack a final read, as a follower that refuses all requests does.
    pub allow_idle_nodes: bool,
    /// Whether a log is only a part of a test, so that a type of request may never succeed in it.
    pub partial: bool,
}

impl Options {
    /// Validates all parameters except the names of the consistency models, for a cluster of `nodes` nodes.
    ///
    /// # Errors
    /// Returns an error that names the first invalid parameter.
    pub fn check(&self, nodes: usize) -> Result<(), Invalid> {
        if nodes == 0 {
            return Err(Invalid::new("nodes", nodes, "at least one node"));
        }
        if !(0.0..=1e9).contains(&self.rate) {
            return Err(Invalid::new("rate", self.rate, "0 to 1,000,000,000 requests per second"));
        }
        for (name, count) in [
            ("concurrency", self.concurrency),
            ("key_count", self.key_count),
            ("max_txn_length", self.max_txn_length),
        ] {
            if !(1..=10_000).contains(&count) {
                return Err(Invalid::new(name, count, "an integer from 1 to 10,000"));
            }
        }
        if self.max_writes_per_key == 0 {
            return Err(Invalid::new("max_writes_per_key", 0, "a positive integer"));
        }
        if self.timeout == 0 {
            return Err(Invalid::new("timeout", 0, "a positive duration"));
        }
        if self.until < self.start {
            let value = format!("{} ns, with start {} ns", self.until, self.start);
            return Err(Invalid::new("until", value, "a time that is not before the start"));
        }
        match self.availability {
            Some(share) if !(0.0..=1.0).contains(&share) => {
                Err(Invalid::new("availability", share, "a share from 0 to 1, or 'total'"))
            }
            _ => Ok(()),
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            workload: Workload::LinKv,
            rate: 5.0,
            concurrency: 1,
            start: 0,
            until: 60_000_000_000,
            timeout: 5_000_000_000,
            topology: Topology::Grid,
            key_count: 10,
            max_txn_length: 4,
            max_writes_per_key: 16,
            availability: None,
            consistency_models: vec!["strict-serializable".into()],
            strict: true,
            allow_idle_nodes: false,
            partial: false,
        }
    }
}
