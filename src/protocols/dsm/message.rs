//! The messages, timers, calls and replies of the distributed shared memory.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, Value};

use super::diff::Diff;
use super::programs::Program;

/// The ID of the request to which a message belongs. A machine has at most one outstanding request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tag {
    /// The requesting machine.
    pub machine: NodeId,
    /// Number of retransmissions so far.
    pub attempt: u32,
    /// Sequence number among the requests of that machine.
    pub number: u64,
}

impl Tag {
    /// Returns the request's name in a trace. Each machine parks it when it first receives the request.
    pub(super) fn name(self) -> (&'static str, (NodeId, u64)) {
        ("request", (self.machine, self.number))
    }

    /// Returns `true` if both tags belong to the same request, whatever their attempts.
    pub fn is_same(self, other: Self) -> bool {
        (self.machine, self.number) == (other.machine, other.number)
    }
}

/// A message between machines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// To the manager of a lock: a lock request.
    Lock(Tag, Arc<LockRequest>),
    /// To the previous requester of a lock: the forwarded request.
    Pass(Tag, Arc<LockRequest>),
    /// To the requester: the lock, with write notices.
    Grant(Tag, Arc<Grant>),
    /// To the barrier manager: the sender has arrived.
    Arrive(Tag, Arc<Arrival>),
    /// Barrier manager to each machine: all machines have arrived.
    Depart(Tag, Arc<Departure>),
    /// A request for the diffs of a page.
    Want(Tag, Arc<DiffRequest>),
    /// The response to `Want`.
    Diffs(Tag, Arc<Found>),
    /// To the manager of a page: a request for read or write access.
    Ask(Tag, PageRequest),
    /// To the owner of a page: the forwarded request.
    Forward(Tag, PageRequest),
    /// To the requester: the page. The contents are omitted if the requester has a valid copy.
    Page(Tag, Arc<Sent>),
    /// To the manager: the page has arrived.
    Confirm(Tag, PageRequest),
    /// Manager to requester: a request to repeat a `Confirm` that may have been lost.
    Settle(Tag, PageRequest),
    /// A request to invalidate a page, because another machine wants to write it.
    Invalidate(Tag, PageRequest),
    /// The acknowledgment of `Invalidate`.
    Invalidated(Tag, Answer),
    /// With a single writer: a request for the latest version of a page.
    Fetch(Tag, Arc<Sent>),
    /// The response to `Fetch`.
    Fetched(Tag, Arc<Fetched>),
    /// With the eager protocol: diffs, each with its page number.
    Update(Tag, Arc<Vec<(u32, Arc<Diff>)>>),
    /// The acknowledgment of `Update`, with the copy sets of the pages whose home is the sender.
    Updated(Tag, Arc<Vec<(u32, NodeId)>>),
}

/// A request for access to a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PageRequest {
    /// The page number.
    pub page: u32,
    /// `true` for write access.
    pub write: bool,
    /// Whether the contents must be sent.
    pub whole: bool,
    /// With a single writer, the version of the requester's copy.
    pub version: u64,
}

/// The response to an invalidation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Answer {
    /// The page number.
    pub page: u32,
    /// Whether the sender owned the page, and has transferred it to the requester.
    pub granted: bool,
    /// The latest owner known to the sender.
    pub owner: NodeId,
}

/// A request for a lock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockRequest {
    /// Number of the lock.
    pub lock: u32,
    /// The requester's vector timestamp.
    pub vector: Vec<u32>,
}

/// A lock grant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grant {
    /// Number of the lock.
    pub lock: u32,
    /// The machine that released the lock last and its access-log epoch at that release, for race detection.
    /// `None` if the lock was never held.
    pub released: Option<(NodeId, u32)>,
    /// The intervals that the last holder has seen and the requester has not.
    pub news: IntervalUpdate,
    /// Without `Config::causal`: the write notices of the writes made under this lock.
    pub under: Vec<Notice>,
}

/// A vector timestamp, with the intervals that the receiver lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IntervalUpdate {
    /// The sender's vector timestamp.
    pub vector: Vec<u32>,
    /// The missing intervals. Those of each machine are in ascending order.
    pub intervals: Vec<Arc<Interval>>,
}

/// A period of one machine's execution between two synchronization operations, with its write notices.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Interval {
    /// The machine that executed the interval.
    pub machine: NodeId,
    /// Number of the interval on that machine, from 1.
    pub number: u32,
    /// The vector timestamp of the interval.
    pub vector: Vec<u32>,
    /// The pages written, as runs of `(first, count)`.
    pub pages: Vec<(u32, u32)>,
}

/// A write notice: a machine has written to a page in an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Notice {
    /// The page number.
    pub page: u32,
    /// The writing machine.
    pub machine: NodeId,
    /// Number of the writer's interval that contains the write.
    pub interval: u32,
}

/// A machine's arrival at the barrier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrival {
    /// The machine's vector timestamp, and its own intervals since the last barrier.
    pub news: IntervalUpdate,
    /// Whether the machine's stored diffs exceed `Config::collect_above`, so that garbage must be collected.
    pub full: bool,
}

/// The release of a machine from the barrier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Departure {
    /// The join of all vector timestamps, and the intervals that the receiver lacks.
    pub news: IntervalUpdate,
    /// Whether garbage collection must run before the machines continue.
    pub collect: bool,
}

/// A request for the diffs of a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DiffRequest {
    /// The page number.
    pub page: u32,
    /// Whether the requester has no copy, and needs the whole page.
    pub whole: bool,
    /// The requested diffs as `(writer, after, up_to)`, for the writer's intervals in `after + 1..=up_to`.
    pub diffs: Vec<(NodeId, u32, u32)>,
}

/// A diff of a page, with the interval to which it is attributed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TimestampedDiff {
    /// The sort key of the interval, which is consistent with happens-before.
    pub order: u64,
    /// The writing machine.
    pub machine: NodeId,
    /// Number of the writer's interval to which the diff is attributed.
    pub interval: u32,
    /// The changed bytes of the page.
    pub diff: Arc<Diff>,
}

/// The response to a request for diffs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Found {
    /// The page number.
    pub page: u32,
    /// The sender's whole copy, if it was requested. It may already include some of the diffs.
    pub whole: Option<Content>,
    /// The requested diffs.
    pub diffs: Vec<TimestampedDiff>,
}

/// A version of a page, optionally with its contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sent {
    /// The page number.
    pub page: u32,
    /// The version. In a `Fetch`, the oldest version that the requester accepts.
    pub version: u64,
    /// The contents. `None` in a `Page` if the receiver has them, and in a `Fetch` if the requester has no
    /// old copy.
    pub content: Option<Content>,
}

/// The response to a `Fetch`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fetched {
    /// The page number.
    pub page: u32,
    /// The latest owner known to the sender.
    pub owner: NodeId,
    /// The sender's version of the page.
    pub version: u64,
    /// A diff or the whole page, or nothing if the sender is not the owner.
    pub change: Change,
}

/// The data in a response to a `Fetch`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// No data, because the sender is not the owner.
    Elsewhere,
    /// A diff against the requester's old copy.
    Diff(Arc<Diff>),
    /// The whole page.
    Whole(Content),
}

impl Msg {
    /// Returns the tag of the request to which the message belongs.
    pub fn tag(&self) -> Tag {
        match self {
            Self::Lock(tag, _) | Self::Pass(tag, _) | Self::Grant(tag, _) => *tag,
            Self::Arrive(tag, _) | Self::Depart(tag, _) | Self::Want(tag, _) | Self::Diffs(tag, _) => *tag,
            Self::Ask(tag, _) | Self::Forward(tag, _) | Self::Page(tag, _) | Self::Confirm(tag, _) => *tag,
            Self::Settle(tag, _) | Self::Invalidate(tag, _) | Self::Invalidated(tag, _) => *tag,
            Self::Fetch(tag, _) | Self::Fetched(tag, _) | Self::Update(tag, _) | Self::Updated(tag, _) => {
                *tag
            }
        }
    }

    /// Returns the message as a retransmission with this attempt number.
    #[must_use]
    pub fn again(mut self, attempt: u32) -> Self {
        match &mut self {
            Self::Lock(tag, _) | Self::Pass(tag, _) | Self::Grant(tag, _) => tag.attempt = attempt,
            Self::Arrive(tag, _) | Self::Depart(tag, _) => tag.attempt = attempt,
            Self::Want(tag, _) | Self::Diffs(tag, _) | Self::Page(tag, _) => tag.attempt = attempt,
            Self::Ask(tag, _) | Self::Forward(tag, _) | Self::Confirm(tag, _) => tag.attempt = attempt,
            Self::Settle(tag, _) | Self::Invalidate(tag, _) => tag.attempt = attempt,
            Self::Invalidated(tag, _) | Self::Fetch(tag, _) | Self::Fetched(tag, _) => tag.attempt = attempt,
            Self::Update(tag, _) | Self::Updated(tag, _) => tag.attempt = attempt,
        }
        self
    }

    /// Returns a bit that identifies the kind of a request message, for duplicate detection, or `None` for
    /// other messages. A machine executes each kind at most once per request.
    pub fn order(&self) -> Option<u16> {
        Some(match self {
            Self::Lock(..) => 1,
            Self::Pass(..) => 2,
            Self::Arrive(..) => 4,
            Self::Want(..) => 8,
            Self::Ask(..) => 16,
            Self::Forward(..) => 32,
            Self::Invalidate(..) => 64,
            Self::Fetch(..) => 128,
            Self::Update(..) => 256,
            _ => return None,
        })
    }

    /// Returns the number of bytes of page data and diffs in the message.
    pub fn payload(&self) -> u64 {
        match self {
            Self::Diffs(_, it) => {
                let whole = it.whole.as_ref().map_or(0, Content::len);
                whole + it.diffs.iter().map(|it| it.diff.len()).sum::<u64>()
            }
            Self::Page(_, it) => it.content.as_ref().map_or(0, |it| it.len()),
            Self::Fetched(_, it) => match &it.change {
                Change::Elsewhere => 0,
                Change::Diff(diff) => diff.len(),
                Change::Whole(content) => content.len(),
            },
            Self::Update(_, it) => it.iter().map(|(_, diff)| diff.len()).sum(),
            _ => 0,
        }
    }

    /// Returns the number of bytes of vector timestamps and write notices in the message.
    pub fn notices(&self) -> u64 {
        let news = |it: &IntervalUpdate| {
            let words = |it: &Arc<Interval>| 2 + it.vector.len() + 2 * it.pages.len();
            4 * (it.vector.len() + it.intervals.iter().map(words).sum::<usize>()) as u64
        };
        match self {
            Self::Lock(_, it) | Self::Pass(_, it) => 4 * it.vector.len() as u64,
            Self::Grant(_, it) => news(&it.news) + 12 * it.under.len() as u64,
            Self::Arrive(_, it) => news(&it.news),
            Self::Depart(_, it) => news(&it.news),
            _ => 0,
        }
    }
}

/// A machine's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The pending request has timed out.
    Retry,
    /// The processing time of the first queued message has passed.
    Received,
    /// The job's computation or pause has ended.
    Computed,
}

/// A request to a machine from outside the system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Reads a variable.
    Read {
        /// Name of the variable.
        key: Arc<str>,
    },
    /// Writes a variable.
    Write {
        /// Name of the variable.
        key: Arc<str>,
        /// The new value.
        value: i64,
    },
    /// Reads a byte range.
    Get {
        /// Address of the first byte.
        at: u64,
        /// Number of bytes.
        len: u64,
        /// A label for the range in the history.
        name: Arc<str>,
    },
    /// Writes a byte range.
    Put {
        /// Address of the first byte.
        at: u64,
        /// The bytes to write.
        data: Content,
        /// A label for the range in the history.
        name: Arc<str>,
    },
    /// Acquires a lock.
    Lock {
        /// Name of the lock.
        key: Arc<str>,
    },
    /// Releases a lock.
    Unlock {
        /// Name of the lock.
        key: Arc<str>,
    },
    /// Waits until all machines have arrived at the barrier.
    Barrier,
    /// Computes for a given time.
    Work {
        /// Duration in nanoseconds.
        time: u64,
    },
    /// Runs a program.
    Run {
        /// The program to run, with its initial state.
        program: Box<Program>,
    },
    /// Aborts a program that can never continue, for example because of a deadlock.
    Stop {
        /// The `Run` call that started the program.
        op: OpId,
        /// The explanation, for the error reply.
        why: Arc<str>,
    },
    /// Appends pages to the address space. Must be called on all machines at the same instant.
    Grow {
        /// The initial contents of the new pages.
        content: Content,
        /// The element size in bytes if it is 1 or 2. Any other value means that diffs compare words.
        #[serde(default)]
        item: u8,
    },
    /// Adds variables and locks. Must be called on all machines at the same instant.
    Declare {
        /// The variables, each with the address of its 8 bytes.
        variables: Box<[(Arc<str>, u64)]>,
        /// The names of the locks.
        locks: Box<[Arc<str>]>,
    },
    /// Acquires a lock, reads or writes a variable, and releases the lock.
    Locked(Box<LockedAccess>),
}

/// A read or a write of a variable under a lock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockedAccess {
    /// Name of the lock.
    pub lock: Arc<str>,
    /// Name of the variable.
    pub key: Arc<str>,
    /// The value to write, or `None` for a read.
    pub value: Option<i64>,
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The call succeeded.
    Done,
    /// The value of a variable.
    Value(i64),
    /// The bytes read.
    Bytes(Content),
    /// The program has finished with this result.
    Ended(Value),
    /// The call failed.
    Refused {
        /// The cause of the failure.
        reason: Reason,
        /// A human-readable explanation, which may be empty.
        detail: Arc<str>,
    },
}

/// The reason why a call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The variable, lock or address does not exist.
    Unknown,
    /// The machine holds the lock already.
    Held,
    /// The machine does not hold the lock.
    NotHeld,
    /// A machine has crashed, and its pages and locks are lost.
    Lost,
    /// The program was aborted because it could never continue.
    Stuck,
    /// The program has raised an error.
    Raised,
}
