//! The specification of locks with owners and optional fencing tokens (Burrows, *Chubby*, 2006, section 2.4).
//!
//! The owner is the argument of the acquire, or its process if there is no argument. Each token must be
//! greater than all earlier tokens of all locks. So locks with tokens form one object, while locks without
//! tokens are independent.
use std::collections::BTreeMap;

use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::custom::SpecError;
use super::object::{Object, signatures_of};
use super::subject::is_refusal;
use super::{Spec, bad_operation};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, NULL};

/// A parsed lock operation. Keys and owners are value IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Access {
    key: u32,
    action: Action,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Action {
    /// A successful acquire, with its token if that is known.
    Acquire {
        owner: u32,
        token: Option<i64>,
    },
    /// An acquire that was refused because the lock was held.
    AcquireRefused,
    Release {
        owner: u32,
    },
    /// A release that was refused because `owner` did not hold the lock.
    ReleaseRefused {
        owner: u32,
    },
    /// A `holder` query that returned this owner and token.
    HeldOutput {
        owner: u32,
        token: Option<i64>,
    },
    Free,
}

/// The current holder of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Hold {
    owner: u32,
    /// `Ok` with the token if it is known, otherwise `Err` with a number that the token must exceed.
    token: Result<i64, i64>,
}

/// The holder of each held lock, and the greatest token known to have been issued.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    held: BTreeMap<u32, Hold>,
    last: i64,
}

/// Returns `true` if the row is a lock operation.
pub(super) fn is_lock_op(history: &History, row: u32) -> bool {
    matches!(history.kind[row as usize], Kind::ACQUIRE | Kind::RELEASE | Kind::HOLDER)
}

/// Returns whether an operation constrains or changes the state of a lock, or an error if it is invalid.
pub(super) fn constrains(history: &History, row: u32) -> Result<bool, Error> {
    Ok(parse_op(history, row)?.is_some())
}

/// Returns `true` if any `acquire` or `holder` returned a fencing token.
pub(super) fn have_tokens(history: &History) -> bool {
    (0..history.len()).any(|row| match (history.kind[row], history.names.values.value(history.result[row])) {
        (Kind::ACQUIRE, Value::Int(_)) => true,
        (Kind::HOLDER, Value::List(pair)) => matches!(&**pair, [_, Value::Int(_)]),
        _ => false,
    })
}

fn parse_op(history: &History, row: u32) -> Result<Option<Access>, Error> {
    let at = row as usize;
    let refused = history.status[at] != Outcome::Info && is_refusal(history, &Spec::Mutex, row);
    let owner = owner(history, at);
    let action = match history.kind[at] {
        Kind::ACQUIRE if refused => Action::AcquireRefused,
        Kind::RELEASE if refused => Action::ReleaseRefused { owner },
        Kind::ACQUIRE => Action::Acquire { owner, token: returned_token(history, row)? },
        Kind::RELEASE if returned_token(history, row)?.is_some() => {
            return Err(bad_operation(history, row, "it must return true, false or nothing"));
        }
        Kind::RELEASE => Action::Release { owner },
        Kind::HOLDER if history.status[at] != Outcome::Ok => return Ok(None),
        Kind::HOLDER => holder(history, at),
        _ => return Err(Spec::Mutex.unknown_kind(history, row)),
    };
    Ok(Some(Access { key: history.key[at], action }))
}

/// Returns the ID of the owner: the argument if there is one, otherwise the name of the process.
fn owner(history: &History, at: usize) -> u32 {
    let (argument, process) = (history.argument[at], history.process[at]);
    if argument != NULL {
        return argument;
    }
    let values = &history.names.values;
    let name = Value::Text(history.names.processes[process as usize].clone());
    values.number(&name).unwrap_or(values.len() as u32 + process)
}

/// Returns the ID of an owner that `holder` returned. Process names that are not in the table of values get
/// IDs after that table.
fn owner_id(history: &History, owner: &Value) -> Option<u32> {
    let values = &history.names.values;
    let process = || {
        let Value::Text(name) = owner else { return None };
        history.names.processes.iter().position(|it| it == name).map(|at| (values.len() + at) as u32)
    };
    values.number(owner).or_else(process)
}

/// Returns the fencing token that an operation returned, if any.
fn returned_token(history: &History, row: u32) -> Result<Option<i64>, Error> {
    let at = row as usize;
    match history.names.values.value(history.result[at]) {
        _ if history.status[at] != Outcome::Ok => Ok(None),
        Value::Null | Value::Bool(_) => Ok(None),
        Value::Int(token) => Ok(Some(*token)),
        _ => Err(bad_operation(history, row, "it must return true, false, a token or nothing")),
    }
}

/// Parses the result of `holder`: null, an owner, or an owner and a token.
fn holder(history: &History, at: usize) -> Action {
    let values = &history.names.values;
    let number = |owner: &Value| owner_id(history, owner).unwrap_or(u32::MAX); // Matches no owner.
    match values.value(history.result[at]) {
        Value::Null => Action::Free,
        Value::List(pair) => match &**pair {
            [owner, Value::Int(token)] => Action::HeldOutput { owner: number(owner), token: Some(*token) },
            _ => Action::HeldOutput { owner: history.result[at], token: None },
        },
        _ => Action::HeldOutput { owner: history.result[at], token: None },
    }
}

/// The state machine of one or more locks.
pub struct Locks {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    states: IndexSet<State, FxBuildHasher>,
    /// Whether some acquire has an unknown token.
    unknown: bool,
}

impl Locks {
    pub(super) fn new(history: &History, rows: &[u32]) -> Result<Self, Error> {
        let mut accesses = Vec::with_capacity(rows.len());
        for row in rows {
            accesses.extend(parse_op(history, *row)?);
        }
        let unknown = accesses.iter().any(|it| matches!(it.action, Action::Acquire { token: None, .. }));
        let states = IndexSet::from_iter([State::default()]);
        Ok(Self { signatures: signatures_of(&accesses), accesses, states, unknown })
    }
}

impl State {
    /// Returns the state after an operation, or `None` if the operation is illegal.
    fn after(&self, Access { key, action }: Access) -> Option<Self> {
        let hold = self.held.get(&key);
        let is_held_by = |owner: u32| hold.is_some_and(|it| it.owner == owner);
        let same = |possible: bool| possible.then(|| self.clone());
        match action {
            Action::Acquire { .. } if hold.is_some() => None,
            Action::Acquire { token: Some(token), .. } if token <= self.last => None,
            Action::Acquire { owner, token } => {
                let mut next = self.clone();
                next.last = token.unwrap_or(self.last);
                next.held.insert(key, Hold { owner, token: token.ok_or(self.last) });
                Some(next)
            }
            Action::Release { owner } => is_held_by(owner).then(|| {
                let mut next = self.clone();
                next.held.remove(&key);
                next
            }),
            Action::AcquireRefused => same(hold.is_some()),
            Action::ReleaseRefused { owner } => same(!is_held_by(owner)),
            Action::Free => same(hold.is_none()),
            Action::HeldOutput { owner, token } => {
                match (hold.filter(|it| it.owner == owner)?.token, token) {
                    (_, None) => same(true),
                    (Ok(known), Some(seen)) => same(known == seen),
                    (Err(least), Some(seen)) if seen <= least => None,
                    (Err(_), Some(seen)) => {
                        let mut next = self.clone();
                        next.held.insert(key, Hold { owner, token: Ok(seen) });
                        next.last = next.last.max(seen);
                        Some(next)
                    }
                }
            }
        }
    }
}

impl Object for Locks {
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(0)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        let next = self.states[state as usize].after(self.accesses[op as usize]);
        Ok(next.map(|it| self.states.insert_full(it).0 as u32))
    }
    fn observes(&self, op: u32) -> bool {
        match self.accesses[op as usize].action {
            Action::Acquire { .. } | Action::Release { .. } => false,
            Action::HeldOutput { token: Some(_), .. } => !self.unknown,
            _ => true,
        }
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, _: u32) -> bool {
        true
    }
    fn show(&self, history: &History, state: u32) -> String {
        let values = history.names.values.len() as u32;
        let name = |owner: u32| match owner.checked_sub(values) {
            Some(process) => history.names.processes[process as usize].to_string(),
            None => history.show(owner),
        };
        let State { held, last } = &self.states[state as usize];
        let mut locks = held.iter().map(|(key, it)| {
            let which = if *key == NULL { String::new() } else { format!("{} ", history.show(*key)) };
            format!("{which}held by {}", name(it.owner))
        });
        let mut text = match locks.by_ref().take(3).collect::<Vec<_>>().join(", ") {
            none if none.is_empty() => String::from("free"),
            some => some,
        };
        if locks.next().is_some() {
            text.push_str(", ...");
        }
        if *last != 0 {
            text.push_str(&format!(", with last token {last}"));
        }
        text
    }
}
