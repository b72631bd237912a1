//! Distributed shared memory: programs on many machines read and write one memory, page by page.
//!
//! Notes, section 2.8, definitions 8.1 to 8.6 and figures 2.45 and 2.46; Li and Hudak, *Memory coherence in shared virtual
//! memory systems* (1989); Keleher, Cox, Dwarkadas and Zwaenepoel, *TreadMarks* (1994).
//!
//! ```text
//!  swap, ivy       a page has an owner; who wants it asks its manager                        `owned.rs`
//!  single_writer   a page has versions; one machine may write the next                       `versions.rs`
//!  treadmarks      all may write; who takes a lock hears of it, and asks when it looks       `intervals.rs`, `lazy.rs`
//!  eager           all may write; who gives a lock back tells everybody                      `eager.rs`
//! ```
//! What is common to all: a machine and what it does (`machine.rs`), its part of the memory (`memory.rs`), locks, the barrier,
//! and requests that are repeated (`requests.rs`).
//!
//! # Invariants
//! | | invariant | |
//! |---|---|---|
//! | 1 | `OneWriter` | who may write to a page is the only one who may use it (not with `treadmarks` and `eager`) |
//! | 2 | `NoStaleAfterAcquire` | what was written before a lock was given back is there when somebody else takes it |
//! | 3 | `VectorsGrow` | vectors grow, and not within an interval in which something is written |
//! | 4 | `LockExclusive` | a lock has one holder |
//!
//! # Deviations
//! - The notes' definition 8.3 does not say what happens when two want to write at a time: here the owner of a page gives it
//!   away once (`versions.rs`).
//! - TreadMarks' barrier sends the intervals of all to all; so does this one, but for those that somebody knows.
//! - Nothing is recovered when a machine crashes. The others notice, and say so to whoever needs them.
mod barrier;
mod config;
mod deeds;
mod diff;
mod eager;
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
mod versions;

pub use barrier::Gathered;
pub use config::{Config, Costs, Kind, Mutant, Start};
pub use deeds::{Deed, Deeds};
pub use diff::Diff;
use distlab_sim::{
    Access as Kinds, Cx, NodeId, OpId, Operation, Outcome, Protocol, Request, Status, Value, Verb,
};
pub use intervals::Knowledge;
pub use invariants::Monitor;
pub use locks::Lock;
pub use log::{Event, Log};
pub use machine::{Counts, Job, Machine, Machine as Node, Phase};
pub use memory::{Access, Frame, Memory, Missing, Open, Page, Twin, Writer};
pub use message::*;
pub use owned::Managed;
pub use requests::{Pending, Served, What};

/// What a message weighs beside what it carries, in bytes.
const HEADER: u64 = 64;

impl Protocol for Machine {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.started(cx);
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        self.comes(cx, from, msg);
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        self.goes_off(cx, timer);
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        self.asked(cx, op, call);
    }
    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, _: u32) {
        self.crashed(cx, node);
    }
    fn watches(&self) -> bool {
        true
    }
    fn calls_out(&self) -> bool {
        self.has_foreign_program()
    }
    fn status(&self, (): &()) -> Status {
        self.facts()
    }
    fn weight(msg: &Msg) -> Option<u64> {
        Some(Self::weighs(msg))
    }
    /// Reads and writes of variables, locks, and of commands `("lock", name)`, `("unlock", name)`, `("read", name)`,
    /// `("write", name, value)`, `("barrier",)`.
    fn compose(&self, request: &Request) -> Option<Call> {
        let key = request.key.clone();
        let whole = |value: &Value| if let Value::Int(it) = value { Some(*it) } else { None };
        match (&request.kind, &request.value) {
            (Kinds::Read, _) => Some(Call::Read { key }),
            (Kinds::Update | Kinds::Insert, value) => Some(Call::Write { key, value: whole(value)? }),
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
                    "write" => Call::Write { key: text(1)?, value: whole(words.get(2)?)? },
                    "barrier" => Call::Barrier,
                    _ => return None,
                })
            }
            _ => None,
        }
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let number = |it: u64| Value::from(i64::try_from(it).unwrap_or(i64::MAX));
        let (kind, key, argument) = match call {
            Call::Read { key } => ("read", key.clone().into(), Value::Null),
            Call::Write { key, value } => ("write", key.clone().into(), (*value).into()),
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
