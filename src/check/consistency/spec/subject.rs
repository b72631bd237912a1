//! The context that all objects of a check share: the history, its specification and the initial state.
use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::Spec;
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, number};

/// The ordering constraints that a total order must respect. Under real-time order, objects may use event
/// positions to prune states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Constraint {
    /// Real-time order: an operation that completed before another was invoked comes first.
    RealTime,
    /// Only the program order of each process.
    Sessions,
}

/// A history and its specification.
pub struct Subject<'a> {
    pub history: &'a History,
    pub spec: &'a Spec,
    pub constraint: Constraint,
    /// Whether deletes return the removed value, so that null means that the key was empty.
    pub deletes_return_value: bool,
    /// The IDs of the initial elements of a collection.
    pub first: Vec<u32>,
    sorted_first: Vec<u32>,
    /// The initial elements that are not in the history's table of values. Their IDs continue after those of
    /// that table.
    pub unnamed: IndexSet<Value, FxBuildHasher>,
}

impl<'a> Subject<'a> {
    /// Creates the context in O(n). Returns an error if the initial value is invalid for the specification.
    pub fn new(history: &'a History, spec: &'a Spec, constraint: Constraint) -> Result<Self, Error> {
        let mut subject = Self {
            history,
            spec,
            constraint,
            deletes_return_value: deletes_return_value(history),
            first: vec![],
            sorted_first: vec![],
            unnamed: IndexSet::default(),
        };
        for item in subject.initial_items() {
            if history.names.values.number(item).is_none() {
                subject.unnamed.insert(item.clone());
            }
            subject.first.extend(subject.number(item));
        }
        subject.sorted_first.clone_from(&subject.first);
        subject.sorted_first.sort_unstable();
        match subject.expected_initial() {
            None => Ok(subject),
            Some(allowed) => Err(Error::Initial {
                spec: spec.name().to_owned(),
                value: history.names.values.value(history.initial).clone(),
                allowed: allowed.to_owned(),
            }),
        }
    }

    /// Returns the ID of a value that occurs in the history or among the initial elements.
    pub fn number(&self, value: &Value) -> Option<u32> {
        let values = &self.history.names.values;
        values.number(value).or_else(|| self.unnamed.get_index_of(value).map(|at| (values.len() + at) as u32))
    }

    /// Returns the initial value of the objects.
    fn initial(&self) -> &'a Value {
        self.history.names.values.value(self.history.initial)
    }

    /// Returns `true` if the objects start empty. Zero also means empty, because it is the default of the
    /// text notation.
    pub fn starts_empty(&self) -> bool {
        match self.initial() {
            Value::Null | Value::Int(0) => true,
            Value::List(items) => items.is_empty(),
            _ => false,
        }
    }

    /// Returns the initial elements of a collection, or the initial accounts of a bank.
    pub fn initial_items(&self) -> &'a [Value] {
        match self.initial() {
            Value::List(items) => items,
            _ => &[],
        }
    }

    /// Returns `true` if `item` is an initial element. Takes O(log elements).
    pub fn holds_initially(&self, item: u32) -> bool {
        self.sorted_first.binary_search(&item).is_ok()
    }

    /// Returns a description of the valid initial values if the actual one is invalid.
    fn expected_initial(&self) -> Option<&'static str> {
        let initial = self.initial();
        let is_list = matches!(initial, Value::List(_));
        let (fine, allowed) = match self.spec {
            Spec::Register | Spec::CasRegister | Spec::Kv => (true, ""),
            Spec::Counter => (*initial == Value::Null || number::as_integer(initial).is_some(), "an integer"),
            Spec::Set | Spec::List => (is_list, "a list of its elements"),
            Spec::Queue => (is_list, "a list of its elements, front first"),
            Spec::Stack => (is_list, "a list of its elements, bottom first"),
            Spec::Mutex => (false, "absent, because all locks start free"),
            Spec::Bank(_) => {
                let balances = self.initial_items();
                let fine = is_list && balances.iter().all(|it| balance(it).is_some());
                (fine, "the balances: a mapping of accounts to integers, or a list of [account, balance]")
            }
        };
        (!fine && !self.starts_empty()).then_some(allowed)
    }

    /// Returns the initial accounts of a bank with their balances.
    pub fn initial_balances(&self) -> Vec<(Value, i64)> {
        self.initial_items().iter().filter_map(balance).collect()
    }
}

/// Parses a pair `[account, balance]`.
fn balance(pair: &Value) -> Option<(Value, i64)> {
    match pair {
        Value::List(pair) => match &**pair {
            [account, Value::Int(balance)] => Some((account.clone(), *balance)),
            _ => None,
        },
        _ => None,
    }
}

/// Returns `true` if some successful `delete` returned the removed value.
fn deletes_return_value(history: &History) -> bool {
    let is_value = |value: &Value| !matches!(value, Value::Null | Value::Bool(_));
    (0..history.len()).any(|row| {
        history.kind[row] == Kind::DELETE
            && history.status[row] == Outcome::Ok
            && is_value(history.names.values.value(history.result[row]))
    })
}

/// Returns `true` if an operation was refused because of the state: its kind can be refused, and its result
/// is false.
pub fn is_refusal(history: &History, spec: &Spec, row: u32) -> bool {
    let at = row as usize;
    let may_be = match spec {
        Spec::Mutex => matches!(history.kind[at], Kind::ACQUIRE | Kind::RELEASE),
        Spec::CasRegister => history.kind[at] == Kind::CAS,
        Spec::Kv => matches!(history.kind[at], Kind::CAS | Kind::ACQUIRE | Kind::RELEASE),
        Spec::Bank(_) => matches!(history.kind[at], Kind::TRANSFER | Kind::DEPOSIT | Kind::WITHDRAW),
        _ => false,
    };
    may_be && *history.names.values.value(history.result[at]) == Value::Bool(false)
}
