//! Sequential specifications: the legal behavior of an object when its operations run one at a time.
//!
//! A [`Spec`] names a built-in specification, a [`Machine`] is a user-defined one, and a [`StateMachine`]
//! uses a replicated state machine as its own specification. The searches use none of them directly. They use
//! one `Object` for each independent partition of the history (see `parts`), whose states and operations are
//! integer IDs.
mod arena;
mod bank;
mod cells;
mod collections;
mod counter;
mod custom;
mod locks;
mod map;
#[cfg(test)]
pub(super) mod naive;
mod object;
mod parts;
mod state_machine;
mod subject;

use distlab_sim::Value;

pub(super) use self::arena::Arrays;
pub(super) use self::cells::amount;
pub(super) use self::custom::{Custom, custom_parts};
pub use self::custom::{Machine, SpecError};
pub(super) use self::object::{Any, Facts, Object};
pub(super) use self::parts::{Parts, parts};
pub use self::state_machine::StateMachine;
pub(super) use self::subject::{Constraint, Subject};
use super::error::Error;
use super::history::{History, Kind, number};
use super::model::normalize;

/// A built-in sequential specification.
///
/// Each key is a separate object, which is checked independently. The exceptions are the accounts of a bank,
/// locks with fencing tokens, and keys in the range of one `scan`.
///
/// Every result that is present is checked. If the result of an `ok` operation is optional, null means that
/// it was not recorded. Some operations can be refused depending on the state (`cas`, `acquire`, `release`,
/// `transfer`, `deposit`, `withdraw`). A refusal has the result false, and the status `ok` or `fail`.
///
/// [`History::initial`] is the initial state of every object: a value for registers, a number for counters, a
/// list of elements for collections, and a list of accounts and balances for banks. Null and 0 mean empty.
/// A bank is the exception if the initial state is null and there is no deposit: its money must have been there
/// from the start, so any initial balances that explain the history are accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Spec {
    /// A register with `read` and `write`.
    Register,
    /// A register that also has `cas([expected, new])`, which returns whether it succeeded. A null result
    /// means success.
    CasRegister,
    /// A key-value store, in which each key is a register with `cas` and these additional operations:
    ///
    /// - `delete` may return whether there was a value, or the value itself. If any `delete` returns a value,
    ///   null means that there was none.
    /// - `swap` returns the old value.
    /// - `append` extends a string or a list.
    /// - `increment` and `decrement` may return the new value.
    /// - `scan` atomically reads the non-empty keys in ascending order, and returns a list of key-value
    ///   pairs. It starts at its key, or at the first key if it has none. Its argument limits the number of
    ///   pairs; null means no limit.
    ///
    /// Keys in the range of one scan are checked together, and all others independently. The history may also
    /// contain the lock operations of [`Mutex`](Self::Mutex).
    #[default]
    Kv,
    /// A set with `add` and `remove` (which may return whether they changed the set), `contains`, and `read`
    /// of all elements. Maelstrom's `broadcast` is an `add`.
    Set,
    /// A counter with `add`, `increment`, `decrement` and `read`. The default amount is one, and updates may
    /// return the new value.
    Counter,
    /// A FIFO queue with `enqueue`, `dequeue` and `peek`. The last two return null if the queue is empty.
    Queue,
    /// A LIFO stack with `push`, `pop` and `peek`. The last two return null if the stack is empty.
    Stack,
    /// A non-reentrant lock with `acquire`, `release` and `holder`.
    ///
    /// The owner is the argument, or the process if there is no argument. The result false, with the status
    /// `ok` or `fail`, is a refusal: the lock was held (`acquire`), or was not held by this owner
    /// (`release`). An `acquire` may return a fencing token, which must be greater than all earlier tokens of
    /// all locks. `holder` returns the owner and the token, or null.
    Mutex,
    /// An append-only list with `append`, which may return the whole list, and `read`.
    List,
    /// Bank accounts with `transfer([from, to, amount])`, `deposit`, `withdraw` and `read`.
    ///
    /// The key of a deposit or withdrawal is the account, and its result may be the new balance. A `read`
    /// returns the balance of one account, of all accounts (a list of balances), or of some accounts (a list
    /// of pairs of account and balance).
    Bank(Bank),
}

/// The configuration of the bank specification.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bank {
    /// The accounts and their initial balances, in the order in which a read of all accounts lists them. If
    /// empty, they are taken from [`History::initial`]. Other accounts start at zero.
    pub initial: Vec<(Value, i64)>,
    /// Whether an account may be overdrawn. If not, an operation that would overdraw it must be refused
    /// (return false).
    pub allow_negative: bool,
}

impl Spec {
    /// The names of all built-in specifications, in the order of the variants.
    pub const NAMES: [&'static str; 10] =
        ["register", "cas-register", "kv", "set", "counter", "queue", "stack", "mutex", "list", "bank"];

    /// Parses the name of a specification or a synonym, such as `lock` or Maelstrom's `g-set`, ignoring case
    /// and separators. `bank` gives a bank without initial accounts.
    pub fn parse(name: &str) -> Option<Self> {
        Some(match normalize(name).as_str() {
            "register" => Self::Register,
            "casregister" => Self::CasRegister,
            "kv" | "map" | "linkv" => Self::Kv,
            "set" | "gset" | "broadcast" => Self::Set,
            "counter" | "gcounter" | "pncounter" => Self::Counter,
            "queue" | "fifoqueue" => Self::Queue,
            "stack" => Self::Stack,
            "mutex" | "lock" => Self::Mutex,
            "list" | "listappend" => Self::List,
            "bank" => Self::Bank(Bank::default()),
            _ => return None,
        })
    }

    /// Returns the name of the specification.
    pub fn name(&self) -> &'static str {
        Self::NAMES[match self {
            Self::Register => 0,
            Self::CasRegister => 1,
            Self::Kv => 2,
            Self::Set => 3,
            Self::Counter => 4,
            Self::Queue => 5,
            Self::Stack => 6,
            Self::Mutex => 7,
            Self::List => 8,
            Self::Bank(_) => 9,
        }]
    }

    /// Infers the specification from the kinds of operations in a history, in O(n). The default is
    /// [`Kv`](Self::Kv).
    ///
    /// Sets and counters share `add` and `read`. The history is taken for a set if any result is a list, or
    /// if the last element added is not an integer. A history that only reads balances is taken for a bank.
    pub fn infer(history: &History) -> Self {
        let (mut adds, mut peeks) = (None, false);
        for row in 0..history.len() {
            match history.kind[row] {
                Kind::ENQUEUE | Kind::DEQUEUE => return Self::Queue,
                Kind::PUSH | Kind::POP => return Self::Stack,
                Kind::ACQUIRE | Kind::RELEASE | Kind::HOLDER => {
                    let plain = history.kind.iter().any(|it| matches!(*it, Kind::READ | Kind::WRITE));
                    return if plain { Self::Kv } else { Self::Mutex };
                }
                Kind::TRANSFER | Kind::DEPOSIT | Kind::WITHDRAW => return Self::Bank(Bank::default()),
                Kind::REMOVE | Kind::CONTAINS | Kind::BROADCAST => return Self::Set,
                Kind::ADD => adds = Some(row),
                Kind::PEEK => peeks = true,
                Kind::INCREMENT | Kind::DECREMENT if history.key[row] == 0 => adds = Some(row),
                _ => {}
            }
        }
        if bank::only_reads_balances(history) {
            return Self::Bank(Bank::default());
        }
        let Some(add) = adds else { return if peeks { Self::Queue } else { Self::Kv } };
        let values = &history.names.values;
        let lists = (0..history.len()).any(|row| matches!(values.value(history.result[row]), Value::List(_)));
        let number = *values.value(history.argument[add]) == Value::Null
            || number::as_integer(values.value(history.argument[add])).is_some();
        if lists || !number { Self::Set } else { Self::Counter }
    }

    /// Returns the supported kinds of operations, for error messages.
    fn kinds(&self) -> &'static str {
        match self {
            Self::Register => "read, write",
            Self::CasRegister => "read, write, cas",
            Self::Kv => {
                "read, write, cas, delete, swap, append, increment, decrement, scan, acquire, release, holder"
            }
            Self::Set => "add (or broadcast), remove, contains, read",
            Self::Counter => "add, increment, decrement, read",
            Self::Queue => "enqueue, dequeue, peek",
            Self::Stack => "push, pop, peek",
            Self::Mutex => "acquire, release, holder",
            Self::List => "append, read",
            Self::Bank(_) => "transfer, deposit, withdraw, read",
        }
    }

    fn unknown_kind(&self, history: &History, row: u32) -> Error {
        let row = row as usize;
        Error::UnknownKind {
            row,
            what: history.describe(row),
            spec: self.name().to_owned(),
            kind: history.names.kinds.name(history.kind[row]).clone(),
            allowed: self.kinds().to_owned(),
        }
    }
}

fn bad_operation(history: &History, row: u32, problem: &str) -> Error {
    let row = row as usize;
    Error::BadOperation { row, what: history.describe(row), problem: problem.to_owned() }
}
