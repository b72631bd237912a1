//! MapReduce: a coordinator schedules map and reduce tasks on worker machines that also store the files.
//!
//! Follows Dean and Ghemawat, *MapReduce: Simplified Data Processing on Large Clusters* (2004), and the
//! lecture notes, section 2.10, definitions 10.2 and 10.3, figures 2.52 and 2.53. The paper calls the
//! coordinator the master. A *piece* is the output of one map task for one reduce task. An *attempt* is one
//! execution of a task, and the first attempt to finish is the *winner*. An *era* is a fencing token that the
//! coordinator increments whenever a machine rejoins.
//!
//! ```text
//!  machine --Report, at each heartbeat and when an attempt ends--> coordinator --Tasks--> machine   [report, on_report]
//!  reduce task --Fetch--> each machine that has new pieces --Pieces--> reduce task                  [shuffle]
//!
//!  states of a task:
//!  idle    --a machine has a free slot [assign]--> running --the first attempt finishes [on_ended]--> done
//!  running --its machine fails [fail_machine]--> idle
//!  done    --its machine fails, if it is a map task whose output is still needed--> idle
//! ```
//! The simulation tracks the location and size of data, not its contents. The user's functions run outside of
//! it, once per input. Each reduce task reports the pieces that it actually fetched, so a lost or duplicated
//! piece leads to a wrong result.
//!
//! A machine is one node that combines a worker with an embedded GFS chunkserver and client. Local reads do
//! not cross the network.
//!
//! # Invariants
//! | | invariant | meaning |
//! |---|---|---|
//! | 1 | `OneWinner` | each task has one winning attempt, and its counters are added once |
//! | 2 | `EveryPartitionOnce` | when a reduce task starts to sort, it has exactly one piece from each map task |
//! | 3 | `NothingLost` | the output of a completed task exists: pieces on a machine that has not failed, and final output in files |
//! | 4 | `OutputAtomic` | an output file is complete when it gets its final name |
//!
//! The invariants of GFS are checked too. These rules maintain the four above:
//! - The coordinator ignores the completion of a task that is already done (1: `coordinator/mod.rs`).
//! - A reduce task counts distinct map tasks, not pieces (2: `shuffle.rs`).
//! - Reports of a machine that was declared failed are ignored until it has adopted a new era (3:
//!   `coordinator/mod.rs`).
//! - Each attempt writes a temporary file (a draft), and only the winner's is renamed (4:
//!   `coordinator/files.rs`).
//!
//! # Deviations from the paper
//! - The coordinator renames the output files, not the workers. So the published output is always that of the
//!   winner, even with nondeterministic functions.
//! - The paper does not say when a phase is "close to completion". Here backups start when a stated fraction of its
//!   tasks is left, or when all that are left are overdue.
//! - Reduce tasks are told which machines have output for them, not about each map task.
//! - If a machine that was declared failed comes back, its map output is discarded. The paper reuses it where
//!   possible.
mod config;
mod coordinator;
mod hashed;
mod invariants;
mod job;
mod machine;
mod message;
mod shuffle;

pub use config::{Config, Costs, Mutant};
pub use coordinator::{Coordinator, JobState, LiveAttempt, MachineInfo, Phase, Saved, Task, WinningAttempt};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, Effect, NodeId, OpId, Operation, Outcome, Protocol, Request, RoleChanges, StateRecorder, Status,
    Value,
};
pub use hashed::{Holding, MapEventLog, StoredOutputs, Submitted};
pub use invariants::Monitor;
pub use job::{DRAFTS, Input, Job, MapOutputId, Output, Pieces, Split};
pub use machine::{FetchedOutputs, LocalJob, Machine, Running, Stage};
pub use message::*;
pub use shuffle::Shuffle;

use crate::gfs;

/// Size of a message without its payload, in bytes.
const HEADER: u64 = 64;

/// A node of a MapReduce cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // most nodes are machines
pub enum Node {
    /// A GFS master or a GFS client.
    Files(gfs::Node),
    /// A worker machine.
    Machine(Machine),
    /// The coordinator.
    Coordinator(Coordinator),
}

/// Returns the operation that has submitted the job with this number.
fn submission(job: u32) -> OpId {
    OpId(job.into())
}

/// Runs a handler of an embedded GFS node.
fn with_files(cx: &mut Cx<'_, Node>, body: impl FnOnce(&mut Cx<'_, gfs::Node>)) {
    let wrap =
        |effect: Effect<gfs::Node>| Some(effect.map(Msg::Files, Timer::Files, Reply::Files, Write::Files));
    cx.lift_through(|disk| &mut disk.files, wrap, body);
}

/// Runs a handler of a node's embedded GFS client, and returns the client's replies instead of emitting them.
fn with_client(
    client: &mut gfs::Node,
    cx: &mut Cx<'_, Node>,
    body: impl FnOnce(&mut gfs::Node, &mut Cx<'_, gfs::Node>),
) -> Vec<(OpId, gfs::Reply)> {
    let mut replies = Vec::new();
    let wrap = |effect: Effect<gfs::Node>| match effect {
        Effect::Reply(op, reply, _) => {
            replies.push((op, reply));
            None
        }
        effect => Some(effect.map(Msg::Files, Timer::Files, Reply::Files, Write::Files)),
    };
    cx.lift_through(|disk| &mut disk.files, wrap, |cx| body(client, cx));
    replies
}

/// Returns `true` if a GFS message is addressed to a client.
fn is_for_client(msg: &gfs::Msg) -> bool {
    use gfs::Msg::{Data, Done, Full, Located, Pushed, Told};
    matches!(msg, Located(_) | Told(_) | Pushed(_) | Done { .. } | Full(_) | Data(_))
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    fn format(&self) -> Disk {
        match self {
            Self::Files(node) => Disk { files: node.format(), ..Disk::default() },
            Self::Machine(machine) => Disk { files: machine.server.format(), ..Disk::default() },
            Self::Coordinator(_) => Disk::default(),
        }
    }

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        match self {
            Self::Files(node) => with_files(cx, |cx| node.on_start(cx)),
            Self::Machine(machine) => {
                with_files(cx, |cx| machine.server.on_start(cx));
                with_files(cx, |cx| machine.client.on_start(cx));
                machine.on_start(cx);
            }
            Self::Coordinator(coordinator) => {
                with_files(cx, |cx| coordinator.client.on_start(cx));
                coordinator.on_start(cx);
            }
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match (self, msg) {
            (Self::Files(node), Msg::Files(msg)) => with_files(cx, |cx| node.on_message(cx, from, msg)),
            (Self::Files(_), _) => cx.note("message for another role", 0),
            (Self::Machine(machine), Msg::Files(msg)) => {
                if let gfs::Msg::Moved { .. } = msg {
                    with_files(cx, |cx| machine.server.on_message(cx, from, msg.clone()));
                } else if !is_for_client(&msg) {
                    return with_files(cx, |cx| machine.server.on_message(cx, from, msg));
                }
                let replies = with_client(&mut machine.client, cx, |it, cx| it.on_message(cx, from, msg));
                replies.into_iter().for_each(|(op, reply)| machine.on_files_reply(cx, op, reply));
            }
            (Self::Machine(machine), msg) => machine.on_message(cx, from, msg),
            (Self::Coordinator(coordinator), msg) => coordinator.on_message(cx, from, msg),
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Files(node), Timer::Files(timer)) => with_files(cx, |cx| node.on_timer(cx, timer)),
            (Self::Files(_), _) => {}
            (Self::Machine(machine), Timer::Files(timer @ gfs::Timer::Retry(_))) => {
                let replies = with_client(&mut machine.client, cx, |client, cx| client.on_timer(cx, timer));
                replies.into_iter().for_each(|(op, reply)| machine.on_files_reply(cx, op, reply));
            }
            (Self::Machine(machine), Timer::Files(timer)) => {
                with_files(cx, |cx| machine.server.on_timer(cx, timer));
            }
            (Self::Machine(machine), timer) => machine.on_timer(cx, timer),
            (Self::Coordinator(coordinator), timer) => coordinator.on_timer(cx, timer),
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        let refused = Reply::Files(gfs::Reply::Refused { reason: gfs::Reason::Missing });
        match (self, call) {
            (Self::Files(node), Call::Files(call) | Call::SetUp { call }) => {
                with_files(cx, |cx| node.on_call(cx, op, call))
            }
            (Self::Machine(machine), Call::Files(call) | Call::SetUp { call }) => {
                with_files(cx, |cx| machine.server.on_call(cx, op, call));
            }
            (Self::Coordinator(coordinator), Call::Submit(job)) => coordinator.submit(cx, op, job),
            _ => cx.reply_at_once(op, refused),
        }
    }

    fn is_computation(timer: &Timer) -> bool {
        matches!(timer, Timer::Step(_))
    }

    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Files(node) => node.status(&disk.files),
            Self::Machine(machine) => [machine.server.status(&disk.files), machine.status()].concat(),
            Self::Coordinator(coordinator) => coordinator.status(),
        }
    }
    /// Records the state in the file system. For the coordinator, the number of replicas is -3.
    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        match self {
            Self::Files(node) => node.trace_state(&disk.files, recorder),
            Self::Machine(machine) => machine.server.trace_state(&disk.files, recorder),
            Self::Coordinator(_) => recorder.record(&[0, 0, 0, -3], None),
        }
    }
    fn role_changes(&self) -> RoleChanges {
        match self {
            Self::Files(node) => node.role_changes(),
            _ => RoleChanges::AtStart,
        }
    }

    fn compose(&self, request: &Request) -> Option<Call> {
        let Self::Files(node) = self else { return None };
        node.compose(request).map(Call::Files)
    }

    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        match call {
            Call::Files(call) | Call::SetUp { call } => {
                let reply = reply.and_then(|it| if let Reply::Files(it) = it { Some(it) } else { None });
                gfs::Node::describe(call, reply)
            }
            Call::Submit(job) => {
                let count = |it: u32| Value::Int(it.into());
                let argument = [job.maps(), job.reduces].map(count).into_iter().collect();
                Operation { kind: "submit".into(), argument, ..Operation::default() }
            }
        }
    }

    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Files(reply) => gfs::Node::outcome(reply),
            Reply::Finished(_) => Outcome::Ok,
            Reply::Failed { .. } => Outcome::Fail,
        }
    }

    fn entries(msg: &Msg) -> usize {
        if let Msg::Files(msg) = msg { crate::gfs::Node::entries(msg) } else { 1 }
    }

    fn weight(msg: &Msg) -> Option<u64> {
        match msg {
            Msg::Files(msg) => gfs::Node::weight(msg),
            Msg::Report(report) => Some(HEADER + 12 * report.running.len() as u64),
            Msg::Tasks(tasks) => Some(HEADER * (1 + tasks.start.len() as u64)),
            Msg::Fetch { .. } => Some(HEADER),
            Msg::Pieces { bytes, .. } => Some(HEADER + bytes),
        }
    }
}
