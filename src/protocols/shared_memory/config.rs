//! How a shared memory is set up, and the ways to set it up wrong on purpose.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// How all machines of a shared memory are set up. They are the first nodes of their world.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// How many machines there are.
    pub machines: u32,
    /// How pages are kept alike.
    pub protocol: Kind,
    /// Who has which page at first.
    pub start: Start,
    /// How many bytes a page has: a multiple of 8.
    pub page_size: u32,
    /// The variables, each with the place of its 8 bytes.
    #[serde(default)]
    pub variables: Vec<(Arc<str>, u64)>,
    /// The locks. The i-th is managed by machine i, counted round and round.
    #[serde(default)]
    pub locks: Vec<Arc<str>>,
    /// Whether a lock brings all that its last holder knew, and not only what was written under it.
    #[serde(default = "yes")]
    pub causal: bool,
    /// What takes time on a machine.
    #[serde(default)]
    pub costs: Costs,
    /// How long a machine waits for an answer before it asks again, and then twice as long each time; 0: for ever.
    #[serde(default)]
    pub retry: Time,
    /// How many bytes of diffs a machine keeps before the next barrier collects them all.
    #[serde(default = "many")]
    pub collect_above: u64,
    /// How many bytes a program written elsewhere may have been told by others, and still be copied.
    #[serde(default = "many")]
    pub replay_limit: u64,
    /// The rule that is broken: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

const fn yes() -> bool {
    true
}

const fn many() -> u64 {
    1 << 28
}

/// How pages are kept alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// There is one copy of a page, and it moves.
    Swap,
    /// Many may read a page, or one may write it.
    Ivy,
    /// One may write a page; the others then get what has changed.
    SingleWriter,
    /// Many may write a page; who takes a lock hears of it, and asks for what has changed when it looks.
    Treadmarks,
    /// Many may write a page; who gives a lock back sends what has changed to all.
    Eager,
}

impl Kind {
    /// Whether several machines may write to a page at the same time.
    pub const fn has_many_writers(self) -> bool {
        matches!(self, Self::Treadmarks | Self::Eager)
    }
}

/// Who has which page at first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Start {
    /// Everybody may read every page.
    Everywhere,
    /// Each machine has a part of the pages, one after another.
    Divided,
    /// The first machine has all.
    First,
}

/// What takes time on a machine, one thing after another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Costs {
    /// To take a lock that comes from another machine.
    pub lock: Time,
    /// To receive one machine at a barrier.
    pub client: Time,
    /// To receive a byte of content, in picoseconds.
    pub byte_ps: u64,
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Taking a lock does not end an interval.
    OpenAcquire,
    /// A lock brings only what its last holder has done itself.
    OnlyLastHolder,
    /// A page is given up without a diff of what one has written to it.
    NoOwnDiff,
    /// A diff counts as of the interval in which it is made.
    LateTag,
    /// Who is asked for diffs sends newer ones, too.
    Unasked,
    /// Diffs are put in as they come.
    ArrivalOrder,
}

impl Config {
    /// Whether a rule is broken.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// All machines but one.
    pub fn others(&self, than: NodeId) -> impl Iterator<Item = NodeId> + Clone + use<> {
        (0..self.machines).map(NodeId).filter(move |it| *it != than)
    }

    /// Who manages a lock.
    pub fn manager(&self, lock: u32) -> NodeId {
        NodeId(lock % self.machines)
    }

    /// Which machine has the i-th of some pages that are divided: the first ones have one more if it does not come out even.
    pub fn part(&self, index: u32, count: u32) -> NodeId {
        let (each, more) = (count / self.machines, count % self.machines);
        let long = more * (each + 1);
        NodeId(if index < long { index / (each + 1) } else { more + (index - long) / each.max(1) })
    }
}
