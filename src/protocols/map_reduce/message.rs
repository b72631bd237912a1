//! What nodes say, what they can be asked, and what survives a crash.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, OpId, Reading, SortedMap, Storage};

use super::coordinator::{Saved, Won};
use super::job::{Job, Made};
use super::known::{Chronicle, Kept, Submitted};
use crate::gfs::{self, Reason};

/// The name of an attempt to do a task: no other one ever has it.
pub type AttemptId = u64;

/// Which half of a job a task belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// It makes pieces of its part of the input.
    Map,
    /// It makes a part of the output of its pieces.
    Reduce,
}

/// An attempt to do a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// Its name.
    pub id: AttemptId,
    /// Of which job.
    pub job: u32,
    /// Of which half.
    pub kind: Kind,
    /// Which task of that half.
    pub task: u32,
    /// The how-manyth attempt, counted from 1.
    pub number: u32,
}

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Of the file system.
    Files(gfs::Msg),
    /// A machine works, and tells how far it is.
    Report(Arc<Report>),
    /// What it is to do.
    Tasks(Arc<Tasks>),
    /// A reduce task wants what a machine has for it, from the `from`-th map task on that is kept there.
    Fetch {
        /// Who asks.
        reduce: AttemptId,
        /// The job.
        job: u32,
        /// The partition.
        partition: u32,
        /// What it has had before.
        from: u32,
    },
    /// All of it.
    Pieces {
        /// For whom.
        reduce: AttemptId,
        /// What it had before.
        from: u32,
        /// What is kept there.
        kept: Arc<Kept>,
        /// How many bytes that is.
        bytes: u64,
        /// Which life of the coordinator has said so.
        edition: u32,
    },
}

/// What a machine tells the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Report {
    /// Its number, greater for each further one, also after a crash.
    pub number: u64,
    /// Since when the coordinator counts on it; see [`Tasks::era`].
    pub era: u32,
    /// What it is doing, and how much of a thousand is done.
    pub running: Vec<(AttemptId, u32)>,
    /// What has ended, until it knows that this was heard.
    pub ended: Vec<Ended>,
    /// Jobs that it knows: how much of the news, and how many bytes it has read, fetched and written for them.
    pub jobs: Vec<(u32, u32, [u64; 3])>,
}

/// How an attempt ended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ended {
    /// Which.
    pub attempt: Attempt,
    /// Why it came to nothing, if it did.
    pub failed: Option<Failure>,
    /// From which machines it has read how many bytes.
    pub read: Vec<(NodeId, u64)>,
    /// What a reduce task has had, if that is not simply a piece of every map task.
    pub from: Option<Arc<Vec<Made>>>,
}

/// Why an attempt, or a whole job, came to nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// The file system refuses something.
    Files(Reason),
    /// The input is not what it was when the job was submitted.
    Changed,
    /// A function has raised something.
    Function,
    /// The coordinator has lost its memory.
    Forgotten,
    /// The job before it has failed.
    Before,
}

/// What a machine is to do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tasks {
    /// The report that this answers.
    pub number: u64,
    /// Greater whenever the coordinator has given a machine up: what it was doing, and what it had, is void then.
    pub era: u32,
    /// Which life of the coordinator this is.
    pub edition: u32,
    /// Attempts to begin, if it has not.
    pub start: Vec<(Attempt, Submitted)>,
    /// Attempts that nobody needs any more.
    pub stop: Vec<AttemptId>,
    /// Jobs that are over.
    pub over: Vec<u32>,
    /// Of each job: what the machine is to keep, and what has become of map tasks.
    pub told: Vec<(u32, Arc<Kept>, Option<Chronicle>)>,
}

/// What reduce tasks must know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum News {
    /// A machine has what one more map task has made.
    Made {
        /// The number of the machine.
        machine: u32,
        /// Its era.
        era: u32,
    },
    /// A machine is lost, with all that it had.
    Lost {
        /// The number of the machine.
        machine: u32,
    },
    /// All map tasks have ended.
    All,
}

/// Timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Of the file system.
    Files(gfs::Timer),
    /// A machine tells how far it is; the coordinator looks who is silent.
    Beat,
    /// An attempt has done what it was doing.
    Step(AttemptId),
    /// The disk has written the output of one.
    Disk(AttemptId),
    /// The coordinator has waited for places of a job's input.
    Places(u32),
    /// The coordinator writes down how far it is.
    Checkpoint,
}

/// What a node may be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Something about files.
    Files(gfs::Call),
    /// The coordinator: run a job.
    Submit(Arc<Job>),
    /// As `Files`, for the set-up of an experiment. All of these are of one kind, so that one service time applies to them.
    SetUp {
        /// The call to the file system.
        call: gfs::Call,
    },
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// About files.
    Files(gfs::Reply),
    /// The job is done.
    Finished(Arc<Summary>),
    /// It is not.
    Failed {
        /// Why.
        reason: Failure,
        /// What has become of it until then; none: nobody knows.
        summary: Option<Arc<Summary>>,
    },
}

/// What has become of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Summary {
    /// Every attempt, in the order in which they began.
    pub attempts: Chunked<Row>,
    /// Of each reduce task: its attempt that counts, and what that has had, if it is not simply a piece of every map task.
    pub results: Vec<(u32, Option<Arc<Vec<Made>>>)>,
    /// Tasks whose counters were not added once: which, and how often.
    pub counted: Vec<(Kind, u32, u32)>,
    /// Of each map task the attempt that counts, if it matters.
    pub maps: Vec<u32>,
    /// How many bytes of input were read on the same machine, in the same rack, and elsewhere.
    pub read: [u64; 3],
    /// How many bytes were read, fetched and written in each interval of [`RATES`].
    pub moved: Vec<[u64; 3]>,
}

/// The interval in which transfers are counted, in nanoseconds.
pub const RATES: i64 = 1_000_000_000;

/// What has become of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Row {
    /// Of which half.
    pub kind: Kind,
    /// Which task.
    pub task: u32,
    /// The how-manyth attempt.
    pub number: u32,
    /// On which machine.
    pub node: NodeId,
    /// Since when, on the coordinator's clock.
    pub started: Reading,
    /// Until when.
    pub ended: Option<Reading>,
    /// How.
    pub how: How,
    /// Whether it was one more of a task that was running.
    pub backup: bool,
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum How {
    /// It has not.
    Running,
    /// It was the first of its task, and counts.
    Done,
    /// Another one was faster.
    Beaten,
    /// Its machine was lost.
    Lost,
    /// It was done, and then its machine was lost with all that it had made.
    Undone,
    /// It has failed.
    Failed,
}

/// A job that nobody has been answered about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// Who wants to know how it ends.
    pub op: OpId,
    /// What there is to do.
    pub job: Submitted,
    /// The attempts of reduce tasks that count, if a coordinator may need to know after a crash.
    pub won: SortedMap<u32, Arc<Decided>>,
    /// Why it comes to nothing, if it does: what it has written is being deleted.
    #[serde(default)]
    pub failed: Option<Failure>,
}

/// An attempt that counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Decided {
    /// Which.
    pub won: Won,
    /// What is known of it.
    pub row: Row,
}

/// A node's disk: what of files is there, and what a coordinator must not forget.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// Of the file system.
    pub files: gfs::Disk,
    /// Jobs that nobody has been answered about.
    pub open: SortedMap<u32, Open>,
    /// How far they were when that was last written down.
    pub saved: Option<Arc<Saved>>,
}

/// A change of a disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Of the file system.
    Files(<gfs::Disk as Storage>::Write),
    /// A job is open, or not any more.
    Open(u32, Option<Open>),
    /// The attempt that counts of a reduce task of a job. It is written down before its output gets its name.
    Won(u32, u32, Option<Arc<Decided>>),
    /// How far the jobs are.
    Save(Option<Arc<Saved>>),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Files(write) => Write::Files(self.files.apply(write)),
            Write::Open(job, open) => {
                let before = match open {
                    Some(it) => self.open.insert(job, it),
                    None => self.open.remove(&job),
                };
                Write::Open(job, before)
            }
            Write::Won(job, reduce, won) => {
                let all = self.open.get_mut(&job).map(|it| &mut it.won);
                let before = all.and_then(|all| match won {
                    Some(it) => all.insert(reduce, it),
                    None => all.remove(&reduce),
                });
                Write::Won(job, reduce, before)
            }
            Write::Save(saved) => Write::Save(std::mem::replace(&mut self.saved, saved)),
        }
    }
}
