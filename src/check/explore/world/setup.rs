//! The configuration of a world's model: fault budgets, the timing and network model, and the client
//! requests.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Error, Invariants, NodeId, Protocol};

/// The largest finite budget.
pub(super) const MAX_BUDGET: u32 = u16::MAX as u32 - 1;

/// The faults, timing assumptions and requests that the model includes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setup<P: Protocol> {
    /// The maximum number of faults of each kind.
    pub budget: Budget,
    /// The nodes that can crash; `None` for all nodes.
    pub crashable: Option<Vec<NodeId>>,
    /// The nodes that can be Byzantine; `None` for all nodes.
    pub liars: Option<Vec<NodeId>>,
    /// The nodes that a partition splits into two groups, in every possible way; `None` for all nodes.
    pub partitionable: Option<Vec<NodeId>>,
    /// The allowed partitions, each given as two groups of nodes. If empty, all splits of `partitionable` are
    /// allowed.
    pub cuts: Vec<[Vec<NodeId>; 2]>,
    /// Whether crashed nodes eventually recover and partitions eventually heal. Affects only liveness
    /// properties.
    pub mending: bool,
    /// Whether message delays are bounded relative to timeouts.
    pub timing: Timing,
    /// Whether a crash can lose some of the node's in-flight messages. `None` enables this under bounded
    /// delays, where only a crash in the middle of sending explains that some messages arrive and others do
    /// not.
    pub partial_sends: Option<bool>,
    /// The ordering of in-flight messages; `None` follows the world's network (FIFO or unordered).
    pub messages: Option<Messages>,
    /// Whether reading the clock in a handler is an error or returns a constant.
    pub clock: Clocks,
    /// Whether nodes that have not started yet all start first, or at any time.
    pub starts: Starts,
    /// The client requests for each node. A request is invoked once the previous one in its list has
    /// completed.
    pub calls: Vec<(NodeId, Vec<P::Call>)>,
    /// Whether states record the real-time order of operations, which consistency checking needs.
    pub history: bool,
    /// The protocol invariants to check.
    pub invariants: Invariants,
    /// Groups of interchangeable nodes, for symmetry reduction.
    pub symmetry: Vec<Vec<NodeId>>,
}

impl<P: Protocol> Default for Setup<P> {
    /// Returns a setup without faults or requests, with unbounded delays and all invariants.
    fn default() -> Self {
        Self {
            budget: Budget::default(),
            crashable: None,
            liars: None,
            partitionable: None,
            cuts: Vec::new(),
            mending: false,
            timing: Timing::default(),
            partial_sends: None,
            messages: None,
            clock: Clocks::default(),
            starts: Starts::default(),
            calls: Vec::new(),
            history: false,
            invariants: Invariants::All,
            symmetry: Vec::new(),
        }
    }
}

/// The maximum number of events of each kind on a path; `None` means unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Budget {
    /// Maximum number of node crashes.
    pub crashes: Option<u32>,
    /// Maximum number of recoveries of crashed nodes.
    pub recoveries: Option<u32>,
    /// Maximum number of lost messages.
    pub drops: Option<u32>,
    /// Maximum number of duplicate deliveries.
    pub duplicates: Option<u32>,
    /// Maximum number of network partitions.
    pub partitions: Option<u32>,
    /// Maximum number of timers that fire.
    pub timeouts: Option<u32>,
    /// Maximum number of Byzantine faults. Each replaces one message with a slightly altered one
    /// ([`slight`](distlab_sim::lie::slight)), so a node can send conflicting messages to different
    /// receivers.
    pub lies: Option<u32>,
}

impl Default for Budget {
    /// Returns a budget without faults, and with unlimited timeouts and recoveries.
    fn default() -> Self {
        Self {
            crashes: Some(0),
            recoveries: None,
            drops: Some(0),
            duplicates: Some(0),
            partitions: Some(0),
            timeouts: None,
            lies: Some(0),
        }
    }
}

impl Budget {
    /// Returns the limits in the order of [`Spent`](super::state::Spent).
    pub(super) fn counts(&self) -> [Option<u32>; 7] {
        let Self { crashes, recoveries, drops, duplicates, partitions, timeouts, lies } = *self;
        [crashes, recoveries, drops, duplicates, partitions, timeouts, lies]
    }
}

/// The timing model: whether message delays are bounded relative to timeouts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timing {
    /// Delays are unbounded, so a timer can fire before or after any message arrives.
    #[default]
    Asynchronous,
    /// Timeouts are longer than delays: no timer fires while a message is in flight, and a partition drops
    /// the messages that cross it.
    Synchronous,
}

/// The ordering of the messages in flight on a link. A node's messages to itself are always FIFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Messages {
    /// A multiset: messages arrive in any order, each as often as it was sent.
    Bag,
    /// A set: messages arrive in any order, and equal messages in flight are merged.
    Set,
    /// A queue: messages arrive in the order in which they were sent.
    Fifo,
}

/// The behavior of clocks in a model, which has no time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Clocks {
    /// Reading the clock aborts the search with an error.
    #[default]
    Refused,
    /// Each clock keeps the reading that it had at the start of the search.
    Frozen,
}

/// The scheduling of the first start of nodes that have not started when the search begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Starts {
    /// All nodes start before any other event, in the order of their ids. This misses no behavior: other
    /// nodes cannot distinguish a late start from delayed messages and timers.
    #[default]
    Together,
    /// Nodes start at any time. Messages to a node wait until it has started.
    AnyTime,
}

impl<P: Protocol> Setup<P> {
    /// Validates the setup for a world of `count` nodes.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] for a node that does not exist, and [`Error::Parameter`] for an invalid
    /// value.
    pub fn check(&self, count: usize) -> Result<(), Error> {
        if count > usize::from(u16::MAX) {
            return Err(Error::parameter("nodes", count, "at most 65,535 for model checking"));
        }
        let named = [&self.crashable, &self.liars, &self.partitionable].into_iter().flatten().flatten();
        let named = named.chain(self.symmetry.iter().flatten()).chain(self.cuts.iter().flatten().flatten());
        for node in named.chain(self.calls.iter().map(|(node, _)| node)) {
            if node.index() >= count {
                return Err(Error::UnknownNode { id: node.0, count: count as u32 });
            }
        }
        let names = ["crashes", "recoveries", "drops", "duplicates", "partitions", "timeouts", "lies"];
        for (name, limit) in names.into_iter().zip(self.budget.counts()) {
            if let Some(limit) = limit.filter(|limit| *limit > MAX_BUDGET) {
                let allowed = "at most 65,534, or none for no limit";
                return Err(Error::parameter(format!("budget.{name}"), limit, allowed));
            }
        }
        self.check_cuts(count)?;
        self.check_groups()
    }

    fn check_cuts(&self, count: usize) -> Result<(), Error> {
        let cut_at_all = self.budget.partitions != Some(0);
        let among = self.partitionable.as_ref().map_or(count, Vec::len);
        if cut_at_all && self.cuts.is_empty() && !(2..=10).contains(&among) {
            let allowed = "2 to 10 nodes to try all partitions, or an explicit list of partitions in `cuts`";
            return Err(Error::parameter("partitionable", format!("{among} nodes"), allowed));
        }
        for [one, other] in &self.cuts {
            let mut nodes: Vec<NodeId> = one.iter().chain(other).copied().collect();
            nodes.sort_unstable();
            if one.is_empty() || other.is_empty() || nodes.windows(2).any(|pair| pair[0] == pair[1]) {
                let allowed = "two non-empty groups in which no node occurs twice";
                return Err(Error::parameter("cuts", format!("{one:?}, {other:?}"), allowed));
            }
        }
        Ok(())
    }

    fn check_groups(&self) -> Result<(), Error> {
        let mut nodes = self.symmetry.concat();
        nodes.sort_unstable();
        if let Some(pair) = nodes.windows(2).find(|pair| pair[0] == pair[1]) {
            let allowed = "groups in which no node occurs twice";
            return Err(Error::parameter("symmetry", format!("node {} twice", pair[0].0), allowed));
        }
        Ok(())
    }

    pub(super) fn partial_sends(&self) -> bool {
        self.partial_sends.unwrap_or(self.timing == Timing::Synchronous)
    }
}
