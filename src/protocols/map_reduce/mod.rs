//! MapReduce: functions of users on a cluster of machines that also keep its files, and a coordinator who gives out tasks.
//!
//! Notes, section 2.10, definitions 10.2 and 10.3, figures 2.52 and 2.53; Dean and Ghemawat, *MapReduce: Simplified Data Processing
//! on Large Clusters* (2004).
//!
//! ```text
//!  machine --Report, whenever it is done with something, and every heartbeat--> coordinator --Tasks--> machine   [report, on_report]
//!  reduce task --Fetch--> every machine that has new pieces --Pieces--> reduce task                                    [shuffle]
//!
//!  a task:  idle --a machine has time [assign]--> running --the first attempt that ends [on_ended]--> done
//!            ^                                      |                                                  |
//!            '----its machine is lost [lose]--------'------map tasks, while reduce tasks need them-----'
//! ```
//! The world knows where data is and how much, not what it is: functions are computed outside, once for each input. What a reduce
//! task has really had it says, so whoever loses or doubles a piece gives a wrong answer.
//!
//! A machine is one node: a chunkserver and a client of the file system, lifted, and a worker. What it reads from itself
//! meets no network.
//!
//! # Invariants
//! | | invariant | |
//! |---|---|---|
//! | 1 | `OneWinner` | of each task one attempt counts, and what it has counted is added once |
//! | 2 | `EveryPartitionOnce` | a reduce task has one piece of every map task when it begins to sort |
//! | 3 | `NothingLost` | what counts as done is there: the pieces on a machine that is not lost, the output in files |
//! | 4 | `OutputAtomic` | a file of the output is whole when it has its name |
//!
//! and those of the file system. They hold because:
//! - the coordinator ignores what is reported of a task that is done      (1: `coordinator/mod.rs`)
//! - a reduce task counts map tasks, not pieces                           (2: `shuffle.rs`)
//! - whoever is given up is void until it has heard of it                 (3: eras, `coordinator/mod.rs`)
//! - outputs are drafts until one of them has won, and is renamed         (4: `coordinator/files.rs`)
//!
//! # Deviations from the paper
//! - The coordinator renames outputs, not the machine that has made them: so the attempt whose output is there is the one that
//!   counts, also where functions are not deterministic.
//! - Reduce tasks are told of machines that have something for them, not of every map task.
//! - A machine that was given up and comes back has lost what it had made. The paper reads it again where it can.
mod config;
mod coordinator;
mod invariants;
mod job;
mod known;
mod machine;
mod message;
mod shuffle;

pub use config::{Config, Costs, Mutant};
pub use coordinator::{Coordinator, Course, Live, Phase, Saved, Seen, Task, Won};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Effect, NodeId, OpId, Operation, Outcome, Protocol, Request, Status, Value};
pub use invariants::Monitor;
pub use job::{DRAFTS, Input, Job, Made, Output, Pieces, Split};
pub use known::{Chronicle, Holding, Kept, Submitted};
pub use machine::{Had, Held, Machine, Running, Stage};
pub use message::*;
pub use shuffle::Shuffle;

use crate::gfs;

/// What a message weighs beside its data, in bytes.
const HEADER: u64 = 64;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few others
pub enum Node {
    /// A master of the file system, or somebody who reads and writes files.
    Files(gfs::Node),
    /// A machine.
    Machine(Machine),
    /// The coordinator.
    Coordinator(Coordinator),
}

/// Lets a part of a node that is of the file system do something.
fn with_files(cx: &mut Cx<'_, Node>, body: impl FnOnce(&mut Cx<'_, gfs::Node>)) {
    let wrap =
        |effect: Effect<gfs::Node>| Some(effect.map(Msg::Files, Timer::Files, Reply::Files, Write::Files));
    cx.lift_through(|disk| &mut disk.files, wrap, body);
}

/// Lets a node's own client of the file system do something. Its answers are for the node.
fn with_client(
    client: &mut gfs::Node,
    cx: &mut Cx<'_, Node>,
    body: impl FnOnce(&mut gfs::Node, &mut Cx<'_, gfs::Node>),
) -> Vec<(OpId, gfs::Reply)> {
    let mut answers = Vec::new();
    let wrap = |effect: Effect<gfs::Node>| match effect {
        Effect::Reply(op, reply, _) => {
            answers.push((op, reply));
            None
        }
        effect => Some(effect.map(Msg::Files, Timer::Files, Reply::Files, Write::Files)),
    };
    cx.lift_through(|disk| &mut disk.files, wrap, |cx| body(client, cx));
    answers
}

/// Whether a message of the file system is for a client.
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
                let answers = with_client(&mut machine.client, cx, |it, cx| it.on_message(cx, from, msg));
                answers.into_iter().for_each(|(op, reply)| machine.on_answer(cx, op, reply));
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
                let answers = with_client(&mut machine.client, cx, |client, cx| client.on_timer(cx, timer));
                answers.into_iter().for_each(|(op, reply)| machine.on_answer(cx, op, reply));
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

    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Files(node) => node.status(&disk.files),
            Self::Machine(machine) => [machine.server.status(&disk.files), machine.status()].concat(),
            Self::Coordinator(coordinator) => coordinator.status(),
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
