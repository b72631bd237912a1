//! Concurrency control for transactions on sharded data: optimistic concurrency control (OCC) and two-phase
//! locking.
//!
//! Sources: Kung and Robinson, *On Optimistic Methods for Concurrency Control* (1981), for validation; Gray
//! and Reuter, *Transaction Processing* (1993), for locks; Rosenkrantz, Stearns and Lewis, *System Level
//! Concurrency Control* (1978), for wound-wait and wait-die. Examples and figures refer to section 2.6.1 of
//! the lecture notes.
//!
//! A client reads from the data servers into a private workspace, buffers its writes there, and sends its
//! read and write sets to the coordinator. `Control` selects how transactions are isolated:
//! - *centralized OCC*: the coordinator searches the dependency graph for a serial order (Example 6.1);
//! - *distributed OCC with timestamps*: each server validates its part against a timestamp order that is
//!   fixed in advance (Example 6.3);
//! - *strict two-phase locking*: a transaction locks each key before accessing it, and holds all locks until
//!   it ends;
//! - *no control*: each access takes effect immediately at its server (Figure 2.34).
//!
//! The first three are strictly serializable. A transaction's serialization point lies between its first
//! message and its response: at the coordinator's validation, at its timestamp (assigned when the client
//! requests the commit), or when it holds all its locks.
//!
//! # Invariants
//! 1. *DecidedOnce*: the coordinator never decides two different outcomes for a transaction.
//! 2. *CommitDecided*: a server applies only transactions that the coordinator has committed.
//! 3. *NothingDropped*: a server discards a prepared transaction only if the coordinator has not committed
//!    it.
//! 4. *LocksCompatible*: an exclusive lock has no other holder.
//! 5. *PreparedLocked*: a prepared transaction holds all its locks.
//! 6. *NoDeadlock*: with wound-wait and wait-die, the wait-for graph has no cycle.
//! 7. *VersionsBehind*: in centralized OCC, no server has a newer version of a key than the coordinator.
//!
//! They hold for these reasons (in parentheses, the invariant's number and where it is enforced):
//! - Votes and outcomes are durable before they are sent (2, 3: the order of effects).
//! - Outcomes are stored per lane, a client session that has one open transaction at a time, also across
//!   restarts of the client (1: `coordinator/mod.rs`).
//! - A server forgets a transaction that it has aborted, and then votes against it (5: `server/locking.rs`).
//! - A waiter is younger (wound-wait) or older (wait-die) than all owners that it waits for (6:
//!   `components/locks/table.rs`).
//!
//! `client.rs`, `server/mod.rs` and `coordinator/mod.rs` have the state diagrams of a transaction.
//!
//! # Deviations
//! - The lecture notes abort all transactions in a cycle. Aborting one is enough: see
//!   [`Policy`](distlab_components::serial::Policy).
//! - The dependency graph contains only the transactions of one batch. With respect to earlier commits, a
//!   transaction must have read the latest version of every key. A graph over all transactions could order a
//!   transaction before others that finished before it began, which is serializable but not strictly
//!   serializable.
//! - The coordinator's timestamps come from a counter, and its commit round is two-phase commit with presumed
//!   abort.
//! - A client takes an exclusive lock right away for an operation that both reads and writes a key.
mod client;
mod config;
mod coordinator;
mod disk;
mod invariants;
pub(crate) mod lock_waits;
mod message;
mod server;

pub use client::Client;
pub use config::{Config, Control, Deadlock, Mutant};
pub use coordinator::{Coordinator, Round};
pub use disk::{Decided, Disk, Ended, Prepared, Write};
pub use distlab_components::program::{KeyAccess, Next, Op, Reason, Run, Style, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, OpId, Operation, Outcome, Protocol, Request, StateRecorder, Status, Value, by_role};
pub use invariants::Monitor;
pub use message::{Body, Call, End, Item, Msg, Reply, Report, Serial, Share, Timer, TxnId};
pub use server::Server;

/// A node of a transactional store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes
pub enum Node {
    /// A data server, which stores a shard of the keys.
    Server(Server),
    /// The coordinator, which decides whether transactions commit.
    Coordinator(Coordinator),
    /// A client, which runs transactions.
    Client(Client),
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    by_role!([on_start, on_message, on_timer](Server, Coordinator, Client));
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match self {
            Self::Server(_) => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
            Self::Coordinator(coordinator) => coordinator.on_call(cx, op, call),
            Self::Client(client) => client.on_call(cx, op, call),
        }
    }
    fn edited(&mut self, _: &Disk) {
        if let Self::Server(server) = self {
            server.edited();
        }
    }
    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Server(server) => server.status(disk),
            Self::Coordinator(coordinator) => coordinator.status(disk),
            Self::Client(client) => client.status(),
        }
    }
    /// Records the first that applies of 1: a lock is awaited, 2: prepared, 3: locks are held, 4: validating; or 0.
    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        match self {
            Self::Server(server) => server.trace_state(disk, recorder),
            Self::Coordinator(coordinator) => coordinator.trace_state(recorder),
            Self::Client(_) => {}
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        match self {
            Self::Client(_) => Some(Call::Run { ops: Op::compose(request)? }),
            Self::Server(_) | Self::Coordinator(_) => None,
        }
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let Call::Run { ops } = call else {
            return Operation { kind: "validate".into(), ..Operation::default() };
        };
        let result = match reply {
            Some(Reply::Committed { accesses, .. } | Reply::Aborted { accesses, .. }) => accesses.clone(),
            _ => Value::Null,
        };
        let argument = Op::planned_accesses(ops);
        Operation { kind: "txn".into(), argument, result, ..Operation::default() }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Committed { .. } | Reply::Validated { .. } => Outcome::Ok,
            Reply::Aborted { .. } | Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
