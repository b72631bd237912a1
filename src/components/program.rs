//! Transaction programs: their operations, and their execution on a private copy of the data.
//!
//! "The system reads the transaction request and creates a temporary copy of the state. The transaction
//! modifies the temporary state" (lecture notes, Definition 6.3). A [`Run`] is a transaction in progress. It
//! executes operations until one needs a key that is not in its private copy, and then returns a request for
//! that key.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Access as Kind, Request, SortedMap, Value};

/// One operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Op {
    /// Reads a key.
    Get {
        /// The key to read.
        key: Arc<str>,
    },
    /// Overwrites a key.
    Put {
        /// The key to overwrite.
        key: Arc<str>,
        /// The new value.
        value: Value,
    },
    /// Adds to an integer. Null counts as 0.
    Add {
        /// The key that holds the integer.
        key: Arc<str>,
        /// The amount to add.
        by: i64,
    },
    /// Subtracts from an integer, and rolls the transaction back if the result would be negative.
    Take {
        /// The key that holds the integer.
        key: Arc<str>,
        /// The amount to subtract.
        by: i64,
    },
    /// Appends an element to a list. Null counts as the empty list.
    Append {
        /// The key that holds the list.
        key: Arc<str>,
        /// The element to append.
        value: Value,
    },
}

impl Op {
    /// Returns the key that the operation accesses.
    pub fn key(&self) -> &Arc<str> {
        match self {
            Self::Get { key } | Self::Put { key, .. } | Self::Add { key, .. } => key,
            Self::Take { key, .. } | Self::Append { key, .. } => key,
        }
    }

    /// Returns the accesses of a transaction as a history records them at invocation.
    ///
    /// `Add` and `Take` are a read and a write of unknown values. Without that write, a checker could not
    /// explain the result of a transaction that committed but got no response.
    pub fn planned_accesses(ops: &[Self]) -> Value {
        let write = |op: &Self| {
            matches!(op, Self::Add { .. } | Self::Take { .. })
                .then(|| history_access("w", op.key(), Value::Null))
        };
        ops.iter().flat_map(|op| [op.planned()].into_iter().chain(write(op))).collect()
    }

    /// Returns the first access of the operation as a history records it at invocation, with null for a value
    /// that is yet to be read.
    pub fn planned(&self) -> Value {
        match self {
            Self::Get { key } | Self::Add { key, .. } | Self::Take { key, .. } => {
                history_access("r", key, Value::Null)
            }
            Self::Put { key, value } => history_access("w", key, value.clone()),
            Self::Append { key, value } => history_access("append", key, value.clone()),
        }
    }

    /// Converts a workload request into a transaction. Returns `None` if the request has no transactional
    /// form, such as a scan.
    pub fn compose(request: &Request) -> Option<Vec<Self>> {
        let keys = || [&request.key].into_iter().chain(request.others.iter()).cloned();
        let put = |key| Self::Put { key, value: request.value.clone() };
        let get = |key| Self::Get { key };
        Some(match request.kind {
            Kind::Read => keys().map(get).collect(),
            Kind::Update | Kind::Insert => keys().map(put).collect(),
            Kind::ReadModifyWrite => keys().map(get).chain(keys().map(put)).collect(),
            Kind::Transfer => {
                let to = request.others.first()?.clone();
                vec![Self::Add { key: request.key.clone(), by: -1 }, Self::Add { key: to, by: 1 }]
            }
            Kind::Scan | Kind::Only(_) | Kind::Cas | Kind::Delete | Kind::Txn => return None,
        })
    }
}

/// The reason why a transaction was aborted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// A value in its read set was overwritten before validation.
    Stale,
    /// It was part of a dependency cycle among the transactions that were validated together.
    Cycle,
    /// Timestamp ordering: an access came too late for its timestamp, or met an undecided transaction.
    Timestamp,
    /// Wound-wait: an older transaction requested one of its locks.
    Wounded,
    /// Wait-die: it would have had to wait for an older transaction.
    Died,
    /// It was chosen as the victim of a deadlock.
    Deadlock,
    /// A lock request timed out.
    Timeout,
    /// A server lost the transaction's locks.
    Lost,
    /// A server did not vote.
    Silent,
    /// An [`Op::Take`] would have made a value negative.
    Rollback,
    /// It added to a value that is not an integer, overflowed an integer, or appended to a value that is not
    /// a list.
    WrongType,
}

impl Reason {
    /// Returns `true` if a retry may succeed.
    pub fn is_retryable(self) -> bool {
        !matches!(self, Self::Rollback | Self::WrongType)
    }

    /// Returns the label under which the abort appears in traces.
    pub fn label(self) -> &'static str {
        match self {
            Self::Stale => "abort: stale",
            Self::Cycle => "abort: cycle",
            Self::Timestamp => "abort: timestamp",
            Self::Wounded => "abort: wounded",
            Self::Died => "abort: died",
            Self::Deadlock => "abort: deadlock",
            Self::Timeout => "abort: timeout",
            Self::Lost => "abort: lost",
            Self::Silent => "abort: silent",
            Self::Rollback => "abort: rollback",
            Self::WrongType => "abort: wrong type",
        }
    }
}

/// The way in which a transaction accesses keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Reads without locks, and writes to a private copy.
    Copied,
    /// Takes locks, and writes to a private copy.
    Locked,
    /// Reads and writes the store directly, without a private copy.
    Direct,
}

/// The access to a key that a transaction requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyAccess {
    /// A read without a lock.
    Look,
    /// A read under a shared lock.
    Share,
    /// An exclusive lock, and the current value.
    Own,
    /// An immediate write of this value.
    Write(Arc<Value>),
}

/// The result of advancing a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// The transaction needs this access to this key before it can continue.
    Fetch(Arc<str>, KeyAccess),
    /// All operations have been executed.
    Done,
    /// The transaction must abort.
    Failed(Reason),
}

/// The version number of a key's value.
pub type Version = u64;

/// The execution state of a transaction in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Run {
    /// Number of operations that have been executed.
    pub done: u32,
    copy: SortedMap<Arc<str>, Cell>,
    /// With [`Style::Direct`], the value that the current operation will write, once it is known.
    half: Option<Value>,
    /// The reads and writes so far, in the format of a history.
    accesses: Vec<Value>,
}

/// An entry of the private copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Cell {
    /// The version that was read, or `None` if the transaction wrote the key without reading it.
    seen: Option<Version>,
    value: Value,
    written: bool,
    alone: bool,
}

impl Run {
    /// Executes operations until one needs an access to the store, or until the transaction ends. With
    /// `skip_upgrade`, a deliberate bug, a write does not upgrade a shared lock to an exclusive one.
    pub fn advance(&mut self, program: &[Op], style: Style, skip_upgrade: bool) -> Next {
        while let Some(op) = program.get(self.done as usize) {
            let need = match style {
                Style::Direct => self.need_directly(op),
                Style::Copied if self.copy.contains_key(op.key()) || matches!(op, Op::Put { .. }) => None,
                Style::Copied => Some(KeyAccess::Look),
                Style::Locked => self.need_locked(op, skip_upgrade),
            };
            if let Some(need) = need {
                return Next::Fetch(op.key().clone(), need);
            }
            if let Err(reason) = self.execute(op) {
                return Next::Failed(reason);
            }
        }
        Next::Done
    }

    fn need_locked(&self, op: &Op, skip_upgrade: bool) -> Option<KeyAccess> {
        match (op, self.copy.get(op.key())) {
            (Op::Get { .. }, None) => Some(KeyAccess::Share),
            (_, Some(cell)) if cell.alone || skip_upgrade => None,
            (Op::Get { .. }, Some(_)) => None,
            _ => Some(KeyAccess::Own),
        }
    }

    fn need_directly(&mut self, op: &Op) -> Option<KeyAccess> {
        if let Op::Put { value, .. } = op {
            self.half = Some(value.clone());
        }
        Some(self.half.clone().map_or(KeyAccess::Look, |value| KeyAccess::Write(value.into())))
    }

    /// Supplies the value and version that [`advance`](Self::advance) requested, and executes the waiting
    /// operation.
    pub fn supply(
        &mut self,
        program: &[Op],
        style: Style,
        value: &Value,
        version: Version,
    ) -> Result<(), Reason> {
        let Some(op) = program.get(self.done as usize) else { return Ok(()) };
        if style == Style::Direct {
            return self.supply_directly(op, value);
        }
        let is_put = matches!(op, Op::Put { .. });
        let cell = self.copy.entry(op.key().clone()).or_insert_with(|| Cell {
            seen: (!is_put).then_some(version),
            value: value.clone(),
            ..Cell::default()
        });
        cell.alone |= style == Style::Locked && !matches!(op, Op::Get { .. });
        self.execute(op)
    }

    /// Completes one access of [`Style::Direct`], where a read-modify-write takes two accesses.
    fn supply_directly(&mut self, op: &Op, value: &Value) -> Result<(), Reason> {
        let key = op.key();
        match (self.half.take(), op) {
            (Some(_), Op::Append { value, .. }) => {
                self.accesses.push(history_access("append", key, value.clone()))
            }
            (Some(written), _) => self.accesses.push(history_access("w", key, written)),
            (None, Op::Get { .. }) => self.accesses.push(history_access("r", key, value.clone())),
            (None, _) => {
                if !matches!(op, Op::Append { .. }) {
                    self.accesses.push(history_access("r", key, value.clone()));
                }
                self.half = Some(value_after(op, value)?);
                return Ok(());
            }
        }
        self.done += 1;
        Ok(())
    }

    /// Executes an operation on the private copy.
    fn execute(&mut self, op: &Op) -> Result<(), Reason> {
        let key = op.key();
        let cell = self.copy.entry(key.clone()).or_default();
        match op {
            Op::Get { .. } => self.accesses.push(history_access("r", key, cell.value.clone())),
            Op::Append { value, .. } => self.accesses.push(history_access("append", key, value.clone())),
            Op::Put { value, .. } => self.accesses.push(history_access("w", key, value.clone())),
            Op::Add { .. } | Op::Take { .. } => {
                self.accesses.push(history_access("r", key, cell.value.clone()))
            }
        }
        if !matches!(op, Op::Get { .. }) {
            cell.value = value_after(op, &cell.value)?;
            cell.written = true;
        }
        if matches!(op, Op::Add { .. } | Op::Take { .. }) {
            self.accesses.push(history_access("w", key, cell.value.clone()));
        }
        self.done += 1;
        Ok(())
    }

    /// Restarts from the first operation, and keeps the private copy.
    pub fn restart(&mut self) {
        (self.done, self.half) = (0, None);
        self.accesses.clear();
    }

    /// Returns the value of the most recent access, or null if there was none.
    pub fn last_read(&self) -> Value {
        match self.accesses.last() {
            Some(Value::List(access)) => access.last().cloned().unwrap_or_default(),
            _ => Value::Null,
        }
    }

    /// Returns the read set: each key with the version that was read.
    pub fn reads(&self) -> Vec<(Arc<str>, Version)> {
        self.copy.iter().filter_map(|(key, cell)| Some((key.clone(), cell.seen?))).collect()
    }

    /// Returns the write set: each key with its new value.
    pub fn writes(&self) -> Vec<(Arc<str>, Value)> {
        let written = self.copy.iter().filter(|(_, cell)| cell.written);
        written.map(|(key, cell)| (key.clone(), cell.value.clone())).collect()
    }

    /// Returns the reads and writes so far, in the format of a history.
    pub fn accesses(&self) -> Value {
        self.accesses.iter().cloned().collect()
    }
}

/// Returns the value of a key after `op` is applied to `current`.
fn value_after(op: &Op, current: &Value) -> Result<Value, Reason> {
    let number = || match current {
        Value::Null => Ok(0),
        Value::Int(it) => Ok(*it),
        _ => Err(Reason::WrongType),
    };
    match op {
        Op::Get { .. } => Ok(current.clone()),
        Op::Put { value, .. } => Ok(value.clone()),
        Op::Add { by, .. } => number()?.checked_add(*by).map(Value::Int).ok_or(Reason::WrongType),
        Op::Take { by, .. } => match number()?.checked_sub(*by).ok_or(Reason::WrongType)? {
            ..0 => Err(Reason::Rollback),
            left => Ok(Value::Int(left)),
        },
        Op::Append { value, .. } => current.with_item(value).ok_or(Reason::WrongType),
    }
}

/// Formats an access as the list `[kind, key, value]` that histories use.
fn history_access(kind: &str, key: &Arc<str>, value: Value) -> Value {
    [kind.into(), key.clone().into(), value].into_iter().collect()
}
