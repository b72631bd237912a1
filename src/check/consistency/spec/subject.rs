//! What a history is about, before any of it is judged: the specification, and what holds for all of its objects.
use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::Spec;
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, number};

/// What an order of the operations has to keep. Where it is real time, objects may rule out what comes too early or
/// too late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeps {
    /// What was over before something else began comes first.
    RealTime,
    /// Only the order of each process counts.
    Sessions,
}

/// A history and its specification.
pub struct Subject<'a> {
    pub history: &'a History,
    pub spec: &'a Spec,
    pub keeps: Keeps,
    /// Whether a `delete` returns what it removed, so that null means that there was nothing.
    pub deletes_answer: bool,
    /// The elements that a collection holds at first, by number.
    pub first: Vec<u32>,
    sorted_first: Vec<u32>,
    /// Those of them that do not occur in the history on their own; their numbers follow those of the others.
    pub unnamed: IndexSet<Value, FxBuildHasher>,
}

impl<'a> Subject<'a> {
    /// Fails if the objects cannot begin as the history says. O(n).
    pub fn new(history: &'a History, spec: &'a Spec, keeps: Keeps) -> Result<Self, Error> {
        let mut subject = Self {
            history,
            spec,
            keeps,
            deletes_answer: deletes_answer(history),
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
        match subject.refuses_initial() {
            None => Ok(subject),
            Some(allowed) => Err(Error::Initial {
                spec: spec.name().to_owned(),
                value: history.names.values.value(history.initial).clone(),
                allowed: allowed.to_owned(),
            }),
        }
    }

    /// The number of a value, if it is one of the history's or of those that a collection holds at first.
    pub fn number(&self, value: &Value) -> Option<u32> {
        let values = &self.history.names.values;
        values.number(value).or_else(|| self.unnamed.get_index_of(value).map(|at| (values.len() + at) as u32))
    }

    /// What the objects hold at first.
    fn initial(&self) -> &'a Value {
        self.history.names.values.value(self.history.initial)
    }

    /// Whether the objects hold nothing at first. Zero stands for nothing, too: notations begin with it.
    pub fn begins_empty(&self) -> bool {
        match self.initial() {
            Value::Null | Value::Int(0) => true,
            Value::List(items) => items.is_empty(),
            _ => false,
        }
    }

    /// The elements that a collection holds at first, or the accounts of a bank.
    pub fn initial_items(&self) -> &'a [Value] {
        match self.initial() {
            Value::List(items) => items,
            _ => &[],
        }
    }

    /// Whether a set holds an element at first. O(log elements).
    pub fn holds_first(&self, item: u32) -> bool {
        self.sorted_first.binary_search(&item).is_ok()
    }

    /// How the objects may begin, if they cannot do so as the history says.
    fn refuses_initial(&self) -> Option<&'static str> {
        let initial = self.initial();
        let is_list = matches!(initial, Value::List(_));
        let (fine, allowed) = match self.spec {
            Spec::Register | Spec::CasRegister | Spec::Kv => (true, ""),
            Spec::Counter => {
                (*initial == Value::Null || number::as_whole(initial).is_some(), "a whole number")
            }
            Spec::Set | Spec::List => (is_list, "a list of its elements"),
            Spec::Queue => (is_list, "a list of its elements, the first to come out first"),
            Spec::Stack => (is_list, "a list of its elements, the first to come out last"),
            Spec::Mutex => (false, "nothing: nobody holds a lock at first"),
            Spec::Bank(_) => {
                let balances = self.initial_items();
                let fine = is_list && balances.iter().all(|it| balance(it).is_some());
                (
                    fine,
                    "the balances: a mapping of accounts to whole numbers, or a list of [account, balance]",
                )
            }
        };
        (!fine && !self.begins_empty()).then_some(allowed)
    }

    /// The accounts of a bank at first, and what is in them.
    pub fn initial_balances(&self) -> Vec<(Value, i64)> {
        self.initial_items().iter().filter_map(balance).collect()
    }
}

/// A pair of an account and what is in it.
fn balance(pair: &Value) -> Option<(Value, i64)> {
    match pair {
        Value::List(pair) => match &**pair {
            [account, Value::Int(balance)] => Some((account.clone(), *balance)),
            _ => None,
        },
        _ => None,
    }
}

/// Whether somebody was told what a `delete` removed.
fn deletes_answer(history: &History) -> bool {
    let tells = |value: &Value| !matches!(value, Value::Null | Value::Bool(_));
    (0..history.len()).any(|row| {
        history.kind[row] == Kind::DELETE
            && history.status[row] == Outcome::Ok
            && tells(history.names.values.value(history.result[row]))
    })
}

/// Whether an operation that failed says that it did so because of what it found: its result is false.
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
