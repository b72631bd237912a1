//! What machines say, and what they can be asked.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, Value};

use super::diff::Diff;
use super::programs::Program;

/// On behalf of which request something is said. A machine has one request after the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tag {
    /// Whose.
    pub machine: NodeId,
    /// How often it has been repeated.
    pub attempt: u32,
    /// Greater for every further one.
    pub number: u64,
}

impl Tag {
    /// Whether it is of the same request.
    pub fn is_same(self, other: Self) -> bool {
        (self.machine, self.number) == (other.machine, other.number)
    }
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// To the manager of a lock: somebody wants it.
    Lock(Tag, Arc<Wish>),
    /// To who wanted the lock last: it is next.
    Pass(Tag, Arc<Wish>),
    /// The lock.
    Grant(Tag, Arc<Grant>),
    /// Somebody has come to the barrier.
    Arrive(Tag, Arc<Arrival>),
    /// All have.
    Depart(Tag, Arc<Departure>),
    /// Somebody wants what has changed on a page.
    Want(Tag, Arc<Want>),
    /// Here it is.
    Diffs(Tag, Arc<Found>),
    /// To the manager of a page: somebody wants it, perhaps to write.
    Ask(Tag, Place),
    /// To who has it: give it to somebody.
    Forward(Tag, Place),
    /// The page; without bytes if the other one has them.
    Page(Tag, Arc<Sent>),
    /// To the manager: the page is there.
    Confirm(Tag, Place),
    /// From the manager: is it?
    Settle(Tag, Place),
    /// Somebody wants to write to a page: nobody else may read it any more.
    Invalidate(Tag, Place),
    /// It is so. Whether the page was the other one's to give, and whose it is.
    Invalidated(Tag, Answer),
    /// Somebody wants what has changed on a page since it last had it.
    Fetch(Tag, Arc<Sent>),
    /// Here it is, or who has it.
    Fetched(Tag, Arc<Fetched>),
    /// What has changed on some pages.
    Update(Tag, Arc<Vec<(u32, Arc<Diff>)>>),
    /// It is in. Who else has copies of these pages, as far as one knows.
    Updated(Tag, Arc<Vec<(u32, NodeId)>>),
}

/// A page, and what is to be done with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Place {
    /// The page.
    pub page: u32,
    /// Whether it is to be written.
    pub write: bool,
    /// Whether its bytes are wanted.
    pub whole: bool,
    /// Its version, if that matters.
    pub version: u64,
}

/// The answer to who wants to write to a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Answer {
    /// The page.
    pub page: u32,
    /// Whether it was this machine's, and is the other one's now.
    pub granted: bool,
    /// Whose it is, as far as this machine knows.
    pub owner: NodeId,
}

/// Who wants a lock, and what it knows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Wish {
    /// The lock.
    pub lock: u32,
    /// Up to which interval of each machine it knows all.
    pub vector: Vec<u32>,
}

/// A lock on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grant {
    /// The lock.
    pub lock: u32,
    /// Who has given it back last, and at the end of which epoch; none: nobody has had it.
    pub released: Option<(NodeId, u32)>,
    /// What its last holder knows.
    pub news: News,
    /// If a lock brings nothing else: what was written under it.
    pub under: Vec<Notice>,
}

/// What somebody knows that another one does not.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct News {
    /// Up to which interval of each machine it knows all.
    pub vector: Vec<u32>,
    /// The intervals that the other one does not know, of each machine in order.
    pub intervals: Vec<Arc<Interval>>,
}

/// A time in which a machine has taken no lock from others and given none back.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Interval {
    /// Whose.
    pub machine: NodeId,
    /// Which of its intervals, counted from 1.
    pub number: u32,
    /// Up to which interval of each machine it knew all.
    pub vector: Vec<u32>,
    /// The pages that it has written to: runs of the first and how many.
    pub pages: Vec<(u32, u32)>,
}

/// A machine has written to a page in an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Notice {
    /// The page.
    pub page: u32,
    /// The machine.
    pub machine: NodeId,
    /// Its interval.
    pub interval: u32,
}

/// Somebody has come to a barrier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrival {
    /// What it knows; its own intervals since the last barrier.
    pub news: News,
    /// Whether it keeps too many diffs.
    pub full: bool,
}

/// All have come to the barrier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Departure {
    /// What all of them know.
    pub news: News,
    /// Whether diffs are to be collected before anybody goes on.
    pub collect: bool,
}

/// What somebody wants of a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Want {
    /// The page.
    pub page: u32,
    /// Whether it has nothing of it.
    pub whole: bool,
    /// Diffs of which machines, after which of their intervals, and up to which.
    pub diffs: Vec<(NodeId, u32, u32)>,
}

/// A diff of a page, and when it was made.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dated {
    /// The place of its interval in an order of all that keeps what happened before what.
    pub order: u64,
    /// Whose changes.
    pub machine: NodeId,
    /// As of which of its intervals.
    pub interval: u32,
    /// The changes.
    pub diff: Arc<Diff>,
}

/// What there is of a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Found {
    /// The page.
    pub page: u32,
    /// All of it as one has it, perhaps with changes that come again as diffs.
    pub whole: Option<Content>,
    /// The diffs.
    pub diffs: Vec<Dated>,
}

/// A page with its bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sent {
    /// The page.
    pub page: u32,
    /// Its version; in a `Fetch`, the oldest version that the asker accepts.
    pub version: u64,
    /// Its bytes; none: the other one has them, or nobody.
    pub content: Option<Content>,
}

/// What has changed on a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fetched {
    /// The page.
    pub page: u32,
    /// Whose it is, as far as one knows.
    pub owner: NodeId,
    /// Its version now.
    pub version: u64,
    /// What there is.
    pub change: Change,
}

/// What somebody gets who wants what has changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Nothing: somebody else has the page.
    Elsewhere,
    /// What has changed.
    Diff(Arc<Diff>),
    /// All.
    Whole(Content),
}

impl Msg {
    /// On behalf of which request it is said.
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

    /// The same, said again.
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

    /// Of those that ask for something to be done, one bit each: of one request a machine does each once.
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

    /// How many bytes of the memory it carries.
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

    /// How many bytes it takes to say what was written where.
    pub fn notices(&self) -> u64 {
        let news = |it: &News| {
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
    /// An answer is late.
    Retry,
    /// The next message has been received.
    Received,
    /// It has computed for as long as it should.
    Computed,
}

/// What may be asked of a machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Read a variable.
    Read {
        /// Its name.
        key: Arc<str>,
    },
    /// Write a variable.
    Write {
        /// Its name.
        key: Arc<str>,
        /// What.
        value: i64,
    },
    /// Read bytes.
    Get {
        /// From which on.
        at: u64,
        /// How many.
        len: u64,
        /// What they are called.
        name: Arc<str>,
    },
    /// Write bytes.
    Put {
        /// From which on.
        at: u64,
        /// What.
        data: Content,
        /// What they are called.
        name: Arc<str>,
    },
    /// Take a lock.
    Lock {
        /// Its name.
        key: Arc<str>,
    },
    /// Give a lock back.
    Unlock {
        /// Its name.
        key: Arc<str>,
    },
    /// Wait until all machines are here.
    Barrier,
    /// Compute.
    Work {
        /// For so many nanoseconds.
        time: u64,
    },
    /// Carry out a program.
    Run {
        /// Which.
        program: Box<Program>,
    },
    /// End the program, since it can never go on.
    Stop {
        /// The operation that it was begun with.
        op: OpId,
        /// Why not.
        why: Arc<str>,
    },
    /// Have more memory, at once: all machines are told in one moment.
    Grow {
        /// What is in it.
        content: Content,
        /// How many bytes an item in it has, if that is less than a word: 1 or 2.
        #[serde(default)]
        item: u8,
    },
    /// Add variables and locks, at once: all machines are told in one moment.
    Declare {
        /// The variables, each with the address of its 8 bytes.
        variables: Vec<(Arc<str>, u64)>,
        /// The locks.
        locks: Vec<Arc<str>>,
    },
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It is done.
    Done,
    /// What a variable holds.
    Value(i64),
    /// What was read.
    Bytes(Content),
    /// The program has ended, and returned this.
    Ended(Value),
    /// It cannot be done.
    Refused {
        /// Why not.
        reason: Reason,
        /// More of that, in words.
        detail: Arc<str>,
    },
}

/// Why something cannot be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// There is no such variable, lock or place.
    Unknown,
    /// The machine holds the lock already.
    Held,
    /// The machine does not hold the lock.
    NotHeld,
    /// A machine has crashed, and its pages and locks with it.
    Lost,
    /// It can never go on.
    Stuck,
    /// The program has raised an error.
    Raised,
}
