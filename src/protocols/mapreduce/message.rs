//! The messages, timers, calls, replies and persistent state of MapReduce.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, OpId, Reading, SortedMap, Storage};

use super::coordinator::{Saved, WinningAttempt};
use super::hashed::{MapEventLog, StoredOutputs, Submitted};
use super::job::{Job, MapOutputId};
use crate::gfs::{self, Reason};

/// The ID of an attempt, which is unique across jobs and coordinator restarts.
pub type AttemptId = u64;

/// The kind of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A map task, which splits its output into one partition per reduce task.
    Map,
    /// A reduce task, which turns its partition of all map outputs into one part of the job's output.
    Reduce,
}

/// One execution of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The attempt's ID, which is unique across jobs and coordinator restarts.
    pub id: AttemptId,
    /// Number of the job.
    pub job: u32,
    /// Whether the task is a map or a reduce task.
    pub kind: Kind,
    /// Index of the task among those of its kind.
    pub task: u32,
    /// Number of the attempt among those of its task, from 1.
    pub number: u32,
}

/// A message between MapReduce nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A message of the embedded file system.
    Files(gfs::Msg),
    /// Machine to coordinator: a heartbeat with a progress report.
    Report(Arc<Report>),
    /// Coordinator to machine: the response to a report.
    Tasks(Arc<Tasks>),
    /// Reduce task to machine: a request for one partition of the machine's new map outputs.
    Fetch {
        /// The requesting attempt.
        reduce: AttemptId,
        /// Number of the job.
        job: u32,
        /// The partition, which is the index of the reduce task.
        partition: u32,
        /// Number of the machine's map outputs that the attempt has already fetched.
        from: u32,
        /// Number of bytes that it has already fetched of the next piece.
        #[serde(default)]
        offset: u64,
    },
    /// The response to `Fetch`.
    Pieces {
        /// The requesting attempt.
        reduce: AttemptId,
        /// The `from` of the request.
        from: u32,
        /// The `offset` of the request.
        #[serde(default)]
        offset: u64,
        /// The winning map outputs on the machine, up to the last one whose piece this response completes.
        kept: Arc<StoredOutputs>,
        /// Size of the transferred intermediate data in bytes.
        bytes: u64,
        /// The coordinator incarnation that confirmed `kept`.
        edition: u32,
    },
}

/// A machine's heartbeat and progress report.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Report {
    /// Sequence number, which keeps increasing across restarts.
    pub number: u64,
    /// The machine's current fencing token; see [`Tasks::era`].
    pub era: u32,
    /// The running attempts, each with its progress in thousandths.
    pub running: Vec<(AttemptId, u32)>,
    /// The ended attempts. Each is repeated until the coordinator has acknowledged it.
    pub ended: Vec<Ended>,
    /// For each job on the machine: its number, the number of map events received, and the bytes read,
    /// fetched and written.
    pub jobs: Vec<(u32, u32, [u64; 3])>,
}

/// The report of an ended attempt.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ended {
    /// The attempt that ended.
    pub attempt: Attempt,
    /// The cause of its failure, or `None` if it succeeded.
    pub failed: Option<Failure>,
    /// Number of input bytes read from each chunkserver.
    pub read: Vec<(NodeId, u64)>,
    /// The map outputs from which a reduce task fetched. `None` encodes exactly one output of every map task,
    /// in a job with deterministic functions.
    pub from: Option<Arc<Vec<MapOutputId>>>,
}

/// The reason why an attempt or a job failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// A file operation failed.
    Files(Reason),
    /// The input has changed since the job was submitted.
    Changed,
    /// The user's function raised an exception.
    Function,
    /// The coordinator crashed, and checkpoints are disabled.
    Forgotten,
    /// The job on which this one depends has failed.
    Before,
}

/// The coordinator's instructions to a machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tasks {
    /// Sequence number of the report that this responds to.
    pub number: u64,
    /// The machine's era, a fencing token. It increases whenever the machine rejoins after a failure or a
    /// restart, and invalidates the machine's earlier attempts and map outputs.
    pub era: u32,
    /// The incarnation of the coordinator.
    pub edition: u32,
    /// The attempts to start, unless they are already running.
    pub start: Vec<(Attempt, Submitted)>,
    /// The attempts to abort.
    pub stop: Vec<AttemptId>,
    /// The jobs that have ended, whose state the machine can discard.
    pub over: Vec<u32>,
    /// For each job: its number, the machine's winning map outputs, and the map event log if it has changed.
    pub told: Vec<(u32, Arc<StoredOutputs>, Option<MapEventLog>)>,
}

/// An event of the map phase, from which reduce tasks learn where to fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MapEvent {
    /// A map task has completed on a machine.
    Made {
        /// Index of the machine.
        machine: u32,
        /// The machine's era (fencing token) when the task completed.
        era: u32,
    },
    /// A machine has failed, and its map outputs are lost.
    Lost {
        /// Index of the machine.
        machine: u32,
    },
    /// All map tasks have completed.
    All,
}

/// A timer of a MapReduce node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A timer of the embedded file system.
    Files(gfs::Timer),
    /// Machine: the next report is due. Coordinator: the next check for failed machines is due.
    Beat,
    /// Machine: the current stage of this attempt has completed.
    Step(AttemptId),
    /// Machine: the output of this attempt has been written to disk.
    Disk(AttemptId),
    /// Coordinator: the lookups of this job's input locations have timed out.
    Places(u32),
    /// Coordinator: the next checkpoint is due.
    Checkpoint,
}

/// A request to a node from outside the system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// A file system operation.
    Files(gfs::Call),
    /// Coordinator: runs a job.
    Submit(Arc<Job>),
    /// Like `Files`, for the setup of an experiment. All setup calls have this one kind, so that one service
    /// time applies to them.
    SetUp {
        /// The call to the file system.
        call: gfs::Call,
    },
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The response to a file system operation.
    Files(gfs::Reply),
    /// The job has succeeded.
    Finished(Arc<Summary>),
    /// The job has failed.
    Failed {
        /// The cause of the failure.
        reason: Failure,
        /// The statistics up to the failure, or `None` if they were lost in a coordinator crash.
        summary: Option<Arc<Summary>>,
    },
}

/// The results and statistics of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Summary {
    /// All attempts, in the order in which they started.
    pub attempts: Chunked<Row>,
    /// For each reduce task: the number of its winning attempt, and that attempt's [`Ended::from`].
    pub results: Vec<(u32, Option<Arc<Vec<MapOutputId>>>)>,
    /// The tasks whose counters were not added exactly once, as `(kind, task, times added)`.
    pub counted: Vec<(Kind, u32, u32)>,
    /// For each map task, the number of its winning attempt. Empty unless [`Job::exact`] is set.
    pub maps: Vec<u32>,
    /// Input bytes read from the same machine, from the same rack, and from other racks.
    pub read: [u64; 3],
    /// Bytes read, fetched and written in each interval of length [`RATE_INTERVAL`].
    pub moved: Vec<[u64; 3]>,
}

/// Length of the intervals in which transferred bytes are counted, in nanoseconds.
pub const RATE_INTERVAL: i64 = 1_000_000_000;

/// The record of one attempt in a job's statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Row {
    /// Whether the task is a map or a reduce task.
    pub kind: Kind,
    /// Index of the task.
    pub task: u32,
    /// Number of the attempt among those of its task, from 1.
    pub number: u32,
    /// The machine that ran the attempt.
    pub node: NodeId,
    /// Start time on the coordinator's clock.
    pub started: Reading,
    /// End time on the coordinator's clock, or `None` while it is running.
    pub ended: Option<Reading>,
    /// The attempt's outcome, or `Running`.
    pub how: AttemptStatus,
    /// Whether it was a backup of a running attempt.
    pub backup: bool,
}

/// The outcome of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttemptStatus {
    /// The attempt is still running.
    Running,
    /// The attempt finished first among those of its task, and is the winner.
    Done,
    /// Another attempt finished first.
    Beaten,
    /// The attempt's machine failed while it was running.
    Lost,
    /// The attempt had finished first, but its output was lost afterwards.
    Undone,
    /// The attempt failed; see [`Failure`].
    Failed,
}

/// The persistent record of a job whose submitter has not been sent a reply yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// The call that submitted the job.
    pub op: OpId,
    /// The job description.
    pub job: Submitted,
    /// The winning attempt of each completed reduce task. Recorded only if checkpoints are enabled.
    pub won: SortedMap<u32, Arc<Decided>>,
    /// The cause of failure, if the job has failed and its output is being deleted.
    #[serde(default)]
    pub failed: Option<Failure>,
}

/// The persistent record of the attempt that completed a reduce task first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Decided {
    /// The winning attempt.
    pub won: WinningAttempt,
    /// The statistics of that attempt.
    pub row: Row,
}

/// The disk of a node: its GFS state, and the persistent state of a coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The disk of the embedded GFS node.
    pub files: gfs::Disk,
    /// The jobs that have not been replied to, by number.
    pub open: SortedMap<u32, Open>,
    /// The coordinator's last checkpoint.
    pub saved: Option<Arc<Saved>>,
}

/// A write to the disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// A write of the embedded GFS node.
    Files(<gfs::Disk as Storage>::Write),
    /// Stores or removes the record of a job.
    Open(u32, Option<Open>),
    /// Stores or removes the winner of `(job, reduce task)`. It is persisted before the output file is
    /// renamed.
    Won(u32, u32, Option<Arc<Decided>>),
    /// Replaces the checkpoint.
    Save(Option<Arc<Saved>>),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Files(write) => Write::Files(self.files.apply(write)),
            Write::Open(job, open) => {
                let before = self.open.set(job, open);
                Write::Open(job, before)
            }
            Write::Won(job, reduce, won) => {
                let all = self.open.get_mut(&job).map(|it| &mut it.won);
                let before = all.and_then(|all| all.set(reduce, won));
                Write::Won(job, reduce, before)
            }
            Write::Save(saved) => Write::Save(std::mem::replace(&mut self.saved, saved)),
        }
    }
}
