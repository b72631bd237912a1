//! Distributed shared memory (DSM): programs on several machines read and write one address space, which is
//! kept coherent page by page.
//!
//! Follows Li and Hudak, *Memory coherence in shared virtual memory systems* (1989); Keleher, Cox, Dwarkadas
//! and Zwaenepoel, *TreadMarks* (1994); and the lecture notes, section 2.8, definitions 8.1 to 8.6 and
//! figures 2.45 and 2.46.
//!
//! | protocol | method | files |
//! |---|---|---|
//! | `swap`, `ivy` | each page has an owner, which its manager tracks | `owned.rs` |
//! | `single_writer` | pages have versions, and one machine may write the next version | `versions.rs` |
//! | `treadmarks` | lazy release consistency: write notices travel with locks, and diffs are fetched on access | `intervals.rs`, `lazy.rs` |
//! | `eager` | eager release consistency: a release sends diffs to all copies | `eager.rs` |
//!
//! All protocols share the execution loop (`machine.rs`), the local page table (`memory.rs`), the locks, the
//! barrier, and the retransmission of requests (`requests.rs`).
//!
//! # Invariants
//! | | invariant | meaning |
//! |---|---|---|
//! | 1 | `OneWriter` | while one machine may write a page, no other may access it (except with `treadmarks` and `eager`) |
//! | 2 | `NoStaleAfterAcquire` | writes before the release of a lock are visible after its next acquisition |
//! | 3 | `VectorsGrow` | vector timestamps never decrease, and do not change during an interval with writes |
//! | 4 | `LockExclusive` | a lock has at most one holder |
//!
//! # Deviations
//! - Definition 8.3 of the lecture notes does not cover two concurrent writers. Here the owner of a page
//!   transfers it to only one of them (`versions.rs`).
//! - The barrier of TreadMarks sends all intervals to all machines. This one omits the intervals that the
//!   receiver already has.
//! - There is no crash recovery. The other machines detect a crash, and then fail every operation that needs
//!   communication.
mod barrier;
mod config;
mod diff;
mod eager;
mod history;
mod intervals;
mod invariants;
mod lazy;
mod locks;
mod log;
mod machine;
mod memory;
mod message;
mod owned;
pub mod programs;
mod requests;
mod validation;
mod versions;

pub use barrier::BarrierArrivals;
pub use config::{Config, Costs, Kind, Mutant, Start};
pub use diff::Diff;
use distlab_sim::{
    Access as Kinds, Cx, NodeId, OpId, Operation, Outcome, Protocol, Request, StateRecorder, Status, Value,
    Verb,
};
pub use history::{ProgramHistory, ProgramOp};
pub use intervals::IntervalLog;
pub use invariants::Monitor;
pub use locks::Lock;
pub use log::{Event, Log};
pub use machine::{Counts, Job, Machine, Machine as Node, Phase};
pub use memory::{Access, Frame, Memory, Missing, Open, Page, Twin, Writer};
pub use message::*;
pub use owned::Managed;
pub use requests::{Pending, RequestKind, Served};

/// Size of a message without its payload, in bytes.
const HEADER: u64 = 64;

impl Protocol for Machine {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.start(cx);
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        self.receive(cx, from, msg);
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        self.handle_timer(cx, timer);
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        self.handle_call(cx, op, call);
    }
    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, _: u32) {
        self.on_machine_crashed(cx, node);
    }
    fn watches(&self) -> bool {
        true
    }
    fn calls_out(&self) -> bool {
        self.has_foreign_program()
    }
    fn is_computation(timer: &Timer) -> bool {
        matches!(timer, Timer::Computed | Timer::Received)
    }
    fn status(&self, (): &()) -> Status {
        self.report_status()
    }
    /// Records the number of writable pages and the first three of them, and then the same of the readable ones.
    fn trace_state(&self, (): &(), recorder: &mut StateRecorder<'_>) {
        let pages = self.memory.pages.as_slice();
        if !recorder.affords(pages.len()) {
            return;
        }
        let (mut state, mut number) = ([0; 8], 0);
        // This runs after every event, and a build for size does not inline iterators.
        while number < pages.len() {
            if !matches!(pages[number].access, Access::None) {
                let list = if matches!(pages[number].access, Access::Write) { 0 } else { 4 };
                state[list] += 1;
                if state[list] <= 3 {
                    state[list + state[list] as usize] = number as i64;
                }
            }
            number += 1;
        }
        recorder.record(&state, None);
    }
    fn weight(msg: &Msg) -> Option<u64> {
        Some(Self::message_size(msg))
    }
    /// Converts a workload request into a call. Supports reads and writes of variables, lock operations, and
    /// the commands `("lock", name)`, `("unlock", name)`, `("read", name)`, `("write", name, value)` and
    /// `("barrier",)`. `("locked", lock, name)` reads under a lock, and `("locked", lock, name, value)` writes.
    fn compose(&self, request: &Request) -> Option<Call> {
        let key = request.key.clone();
        let integer = |value: &Value| if let Value::Int(it) = value { Some(*it) } else { None };
        match (&request.kind, &request.value) {
            (Kinds::Read, _) => Some(Call::Read { key }),
            (Kinds::Update | Kinds::Insert, value) => Some(Call::Write { key, value: integer(value)? }),
            (Kinds::Only(Verb::Acquire), _) => Some(Call::Lock { key }),
            (Kinds::Only(Verb::Release), _) => Some(Call::Unlock { key }),
            (Kinds::Only(Verb::Command), Value::List(words)) => {
                let text = |at: usize| match words.get(at)? {
                    Value::Text(it) => Some(it.clone()),
                    _ => None,
                };
                Some(match &*text(0)? {
                    "lock" => Call::Lock { key: text(1)? },
                    "unlock" => Call::Unlock { key: text(1)? },
                    "read" => Call::Read { key: text(1)? },
                    "write" => Call::Write { key: text(1)?, value: integer(words.get(2)?)? },
                    "barrier" => Call::Barrier,
                    "locked" => Call::Locked(Box::new(LockedAccess {
                        lock: text(1)?,
                        key: text(2)?,
                        value: words.get(3).and_then(integer),
                    })),
                    _ => return None,
                })
            }
            _ => None,
        }
    }
    /// Takes only reads and writes of declared variables: a lock belongs to a machine, and a caller has none.
    fn compose_list(&self, request: &Value) -> Option<Call> {
        let call = self.compose(&distlab_sim::joining::parse_request(request)?)?;
        let (Call::Read { key } | Call::Write { key, .. }) = &call else { return None };
        self.config.variables.iter().any(|(name, _)| name == key).then_some(call)
    }

    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let number = |it: u64| Value::from(i64::try_from(it).unwrap_or(i64::MAX));
        let (kind, key, argument) = match call {
            Call::Read { key } => ("read", key.clone().into(), Value::Null),
            Call::Write { key, value } => ("write", key.clone().into(), (*value).into()),
            Call::Locked(locked) => match locked.value {
                Some(value) => ("write", locked.key.clone().into(), value.into()),
                None => ("read", locked.key.clone().into(), Value::Null),
            },
            Call::Lock { key } => ("acquire", key.clone().into(), Value::Null),
            Call::Unlock { key } => ("release", key.clone().into(), Value::Null),
            Call::Get { name, len, .. } => ("get", name.clone().into(), number(*len)),
            Call::Put { name, data, .. } => ("put", name.clone().into(), number(data.len())),
            Call::Work { time } => ("work", Value::Null, number(*time)),
            Call::Run { program } => ("run", distlab_sim::label(program).into(), Value::Null),
            call => (distlab_sim::label(call), Value::Null, Value::Null),
        };
        let result = match reply {
            Some(Reply::Value(it)) => (*it).into(),
            Some(Reply::Bytes(it)) => number(it.len()),
            Some(Reply::Ended(it)) => it.clone(),
            _ => Value::Null,
        };
        Operation { kind: kind.into(), key, argument, result, ..Operation::default() }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Refused { .. } => Outcome::Fail,
            _ => Outcome::Ok,
        }
    }
}
