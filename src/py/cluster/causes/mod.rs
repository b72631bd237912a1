//! The operations that each recorded step has served, and the paths of requests through those steps.
//!
//! An effect serves the operations of its step's input, unless the handler has said otherwise with `Cx::serving`. A
//! response also says which operation it serves. A timer stops serving an operation once that has its response.
//!
//! [`reader`] takes the steps of a period from a trace, [`inheritance`] passes the operations from each step to its
//! effects, and [`walks`] follows them back. Python gets objects only for the scopes that it shows, from [`classes`].
mod classes;
mod inheritance;
mod lists;
mod reader;
mod sets;
mod walks;

use std::ops::Range;

pub use classes::{PyCauses, PyScope};
use distlab_sim::{NodeId, Time, Trigger};
use lists::{List, Table, Text, Texts};
pub use reader::{CauseReader, NodeFields, trigger_name};
use sets::{Member, OwnerSet, Share};

/// Indices into the lists of [`Causes`]. A later scope has a larger one.
type ScopeId = u32;
type OwnerId = u32;
type SetId = u32;

/// The reasons and the kinds of legs that the rules name. They are the first texts of all [`Causes`].
mod kinds {
    use super::Text;

    pub const NAMES: [&str; 16] = [
        "",
        "down",
        "freeze",
        "pause",
        "network",
        "queue",
        "processor",
        "disk",
        "timer",
        "retry",
        "timeout",
        "lock",
        "unanswered",
        "unattributed",
        "holder",
        "disk work",
    ];

    pub const UNNAMED: Text = 0;
    pub const DOWN: Text = 1;
    pub const FREEZE: Text = 2;
    pub const PAUSE: Text = 3;
    pub const NETWORK: Text = 4;
    pub const QUEUE: Text = 5;
    pub const PROCESSOR: Text = 6;
    pub const DISK: Text = 7;
    pub const TIMER: Text = 8;
    pub const RETRY: Text = 9;
    pub const TIMEOUT: Text = 10;
    pub const LOCK: Text = 11;
    /// The time since the last step of an operation without a response.
    pub const UNANSWERED: Text = 12;
    /// A wait that ends in a response of which the handler has said nothing.
    pub const UNATTRIBUTED: Text = 13;
    /// A scope that only names the operations for which an enclosed one has waited. It is on no path.
    pub const HOLDER: Text = 14;
    /// A scope without names that arms the timer of `Cx::work`. It keeps the operations of the outer one.
    pub const DISK_WORK: Text = 15;
}

/// The part of the operations of outside clients, and of all nodes of a plain cluster. Its name is empty.
const NO_PART: Text = 0;

/// The set without operations.
const NO_OWNERS: SetId = 0;

/// The set of an input whose cause is not among the steps. It has no members.
const UNKNOWN_OWNERS: SetId = 1;

/// A stretch of a step whose effects serve the same operations. Those of the outermost are its input's.
#[derive(Clone, Copy)]
struct Scope {
    /// An index into the steps.
    step: u32,
    owners: SetId,
    /// The scope that encloses it; for the outermost, the one that has made the step's input.
    cause: Option<ScopeId>,
    /// The reason why its operations have waited; `None` for the outermost.
    reason: Option<Text>,
}

/// The arrival of a step's input.
#[derive(Clone, Copy)]
struct Arrival {
    time: Time,
    label: Text,
    /// The sender of a message that has crossed the network.
    sender: Option<NodeId>,
}

/// A call of a handler, or the release of one held output. Its ranges are indices into the lists of [`Causes`].
struct Step {
    number: u64,
    time: Time,
    node: NodeId,
    /// The node at which it is shown: the host of a guest.
    lane: NodeId,
    trigger: Trigger,
    /// Whether its marks are known. Otherwise it serves no operation.
    is_recorded: bool,
    /// The text of a user's timer, or the kind of a node's message to itself.
    text: Text,
    arrival: Option<Arrival>,
    /// The time at which the processor began on its input, if that has waited for the processor.
    service_start: Option<Time>,
    /// The time at which its input was due or served, if that has then waited for a resume.
    ready: Option<Time>,
    scopes: Range<ScopeId>,
    waits: Range<u32>,
    /// The outputs that the disk has not released yet.
    held: Range<u32>,
    sends: Range<u32>,
    first_drop: u32,
}

/// An operation of a client, or a call between parts.
#[derive(Default)]
struct Owner {
    part: Text,
    number: u64,
    begin: Option<ScopeId>,
    end: Option<ScopeId>,
    /// Its latest scope, apart from those of its `shared_sets`.
    latest: Option<ScopeId>,
    /// The operations that a call between parts serves.
    callers: SetId,
    /// The sets that list it, and that a call between parts has served.
    calling_lists: List<SetId>,
    /// The sets with this operation that record their later visits themselves, for all their members at once.
    shared_sets: List<SetId>,
}

/// A message that was sent to `peer`, or dropped. `label` is its kind, or the reason of the drop.
#[derive(Clone, Copy)]
struct Message {
    id: u64,
    time: Time,
    peer: NodeId,
    label: Text,
}

/// The numbers of the rows, or the ids of the events, that each scope has made.
#[derive(Default)]
struct Effects(List<(Range<u64>, ScopeId)>);

impl Effects {
    fn maker_of(&self, number: u64) -> Option<ScopeId> {
        let index = self.0.partition_point(|(numbers, _)| numbers.start <= number).checked_sub(1)?;
        let (numbers, scope) = &self.0[index as u32];
        (number < numbers.end).then_some(*scope)
    }
}

/// The scopes of some steps of a full trace. Operations that began before those steps are not known.
#[derive(Default)]
struct Causes {
    texts: Texts,
    steps: List<Step>,
    scopes: List<Scope>,
    owners: List<Owner>,
    /// By the part and the number there.
    owner_ids: Table<(Text, u64), OwnerId>,
    sets: List<OwnerSet>,
    members: List<Member>,
    shares: List<Share>,
    rows: Effects,
    events: Effects,
    /// The message that a duplicate, or the response of an operating system, stands for.
    originals: Table<u64, u64>,
    /// The scope of each write and output that has waited for the disk, and of each such output.
    waits: List<ScopeId>,
    held: List<ScopeId>,
    sends: List<Message>,
    drops: List<Message>,
    /// The periods for which a node was down or its clock was frozen. An open one ends at `Time::MAX`.
    outages: List<List<Range<Time>>>,
    outage_ids: Table<(NodeId, Text), u32>,
    /// Whether a pause has held an input, or a clock was frozen.
    has_halts: bool,
    /// The number of visits that were recorded for single operations.
    visit_count: usize,
}

impl Causes {
    fn step_of(&self, scope: ScopeId) -> &Step {
        &self.steps[self.scopes[scope].step]
    }

    /// Returns the index of the step with a number.
    fn step_numbered(&self, number: u64) -> Option<u32> {
        self.steps.binary_search_by_key(&number, |step| step.number).ok().map(|index| index as u32)
    }

    /// Returns the scope of the input of a scope's step.
    fn outermost(&self, scope: ScopeId) -> ScopeId {
        self.step_of(scope).scopes.start
    }

    fn serves(&self, scope: ScopeId, owner: OwnerId) -> bool {
        self.member(self.scopes[scope].owners, owner).is_some()
    }

    /// Returns whether an operation, or one that it serves, may have begun before the steps.
    fn may_have_earlier_steps(&self, owner: OwnerId) -> bool {
        let owner = &self.owners[owner];
        owner.begin.is_none() || self.sets[owner.callers].is_partial
    }

    /// Returns the latest scope that has served an operation.
    fn latest(&self, owner: OwnerId) -> Option<ScopeId> {
        let owner = &self.owners[owner];
        owner.shared_sets.iter().map(|set| self.sets[*set].latest).fold(owner.latest, Ord::max)
    }

    /// Returns the scope that has sent a message or armed a timer.
    fn of_event(&self, id: u64) -> Option<ScopeId> {
        self.events.maker_of(id).or_else(|| self.events.maker_of(self.originals.get(id)?))
    }
}
