//! The specification of bank accounts with transfers.
use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::arena::Arrays;
use super::custom::SpecError;
use super::object::{Object, signatures_of};
use super::{Bank, Spec, Subject, bad_operation};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, NULL};

/// A parsed bank operation. Accounts are identified by their names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Access {
    Move {
        from: Option<Value>,
        to: Option<Value>,
        amount: i64,
        granted: bool,
        /// The balance after the operation, if it was returned.
        left: Option<i64>,
    },
    /// A read of some accounts with their balances. `None` stands for the initial balance.
    Read(Vec<(Value, Option<i64>)>),
    /// A read of the balances of all accounts, in their initial order.
    ReadAll(Vec<i64>),
}

/// Returns whether an operation constrains or changes the state of a bank, or an error if it is invalid.
pub(super) fn constrains(history: &History, spec: &Spec, row: u32) -> Result<bool, Error> {
    Ok(parse_op(history, spec, row)?.is_some())
}

fn parse_op(history: &History, spec: &Spec, row: u32) -> Result<Option<Access>, Error> {
    let at = row as usize;
    let value = |number: u32| history.names.values.value(number);
    let ok = history.status[at] == Outcome::Ok;
    let result = if history.status[at] == Outcome::Info { &Value::Null } else { value(history.result[at]) };
    let granted = *result != Value::Bool(false);
    let left = match (result, history.kind[at]) {
        (Value::Null | Value::Bool(_), _) | (_, Kind::READ) => None,
        // Some logs repeat the argument as the result.
        _ if history.result[at] == history.argument[at] => None,
        (Value::Int(left), Kind::DEPOSIT | Kind::WITHDRAW) => Some(*left),
        _ => return Err(bad_operation(history, row, "it must return true, false or nothing")),
    };
    let account = || Some(value(history.key[at]).clone());
    let amount = |amount: &Value| match amount {
        Value::Int(amount) if *amount >= 0 => Ok(*amount),
        _ => Err(bad_operation(history, row, "the amount must be an integer of at least 0")),
    };
    let argument = value(history.argument[at]);
    Ok(Some(match history.kind[at] {
        Kind::TRANSFER => {
            let Value::List(parts) = argument else {
                return Err(bad_operation(history, row, "a transfer needs [from, to, amount]"));
            };
            let [from, to, quantity] = &**parts else {
                return Err(bad_operation(history, row, "a transfer needs [from, to, amount]"));
            };
            let (from, to) = (Some(from.clone()), Some(to.clone()));
            Access::Move { from, to, amount: amount(quantity)?, granted, left }
        }
        Kind::DEPOSIT => Access::Move { from: None, to: account(), amount: amount(argument)?, granted, left },
        Kind::WITHDRAW => {
            Access::Move { from: account(), to: None, amount: amount(argument)?, granted, left }
        }
        Kind::READ if !ok => return Ok(None),
        Kind::READ => return read(history, row).map(Some),
        _ => return Err(spec.unknown_kind(history, row)),
    }))
}

fn read(history: &History, row: u32) -> Result<Access, Error> {
    let at = row as usize;
    let result = history.names.values.value(history.result[at]);
    let wrong = || bad_operation(history, row, "it must return a balance, or a list of balances or pairs");
    if history.key[at] != NULL {
        let balance = match result {
            Value::Int(balance) => Some(*balance),
            Value::Null => None,
            _ => return Err(wrong()),
        };
        return Ok(Access::Read(vec![(history.names.values.value(history.key[at]).clone(), balance)]));
    }
    let Value::List(items) = result else { return Err(wrong()) };
    let balance = |item: &Value| if let Value::Int(it) = item { Some(*it) } else { None };
    if let Some(balances) = items.iter().map(balance).collect() {
        return Ok(Access::ReadAll(balances));
    }
    let pair = |item: &Value| match item {
        Value::List(pair) => match &**pair {
            [account, Value::Int(balance)] => Some((account.clone(), Some(*balance))),
            _ => None,
        },
        _ => None,
    };
    items.iter().map(pair).collect::<Option<_>>().map(Access::Read).ok_or_else(wrong)
}

/// An [`Access`] with accounts as indices and balances as interned IDs.
enum Step {
    Move { from: Option<usize>, to: Option<usize>, amount: i64, granted: bool, left: Option<i64> },
    Read(Vec<(usize, u32)>),
    Impossible,
}

/// The state machine of all accounts. A state is an interned array of balance IDs.
pub struct Accounts {
    steps: Vec<Step>,
    signatures: Vec<u32>,
    arrays: Arrays,
    names: Vec<Value>,
    balances: IndexSet<i64, FxBuildHasher>,
    initial: u32,
    allow_negative: bool,
}

impl Accounts {
    pub(super) fn new(subject: &Subject<'_>, bank: &Bank, rows: &[u32]) -> Result<Self, Error> {
        let Subject { history, spec, .. } = *subject;
        let initial = if bank.initial.is_empty() { subject.initial_balances() } else { bank.initial.clone() };
        let mut accesses = Vec::with_capacity(rows.len());
        for row in rows {
            accesses.extend(parse_op(history, spec, *row)?);
        }
        let mut names: IndexSet<Value, FxBuildHasher> = initial.iter().map(|it| it.0.clone()).collect();
        let ordered = names.len();
        for access in &accesses {
            match access {
                Access::Move { from, to, .. } => names.extend([from, to].into_iter().flatten().cloned()),
                Access::Read(pairs) => names.extend(pairs.iter().map(|it| it.0.clone())),
                Access::ReadAll(_) => {}
            }
        }
        let mut accounts = Self {
            steps: vec![],
            signatures: signatures_of(&accesses),
            arrays: Arrays::new(names.len()),
            names: names.iter().cloned().collect(),
            balances: IndexSet::from_iter([0]),
            initial: 0,
            allow_negative: bank.allow_negative,
        };
        for (name, balance) in &initial {
            let index = names.get_index_of(name).unwrap_or_default();
            accounts.initial = accounts.with(accounts.initial, index, *balance);
        }
        let indices: IndexMap<&Value, usize> =
            names.iter().enumerate().map(|(index, name)| (name, index)).collect();
        accounts.steps = accesses.iter().map(|it| accounts.number(it, &indices, ordered)).collect();
        Ok(accounts)
    }

    fn with(&mut self, array: u32, index: usize, balance: i64) -> u32 {
        let number = self.balances.insert_full(balance).0 as u32;
        self.arrays.set(array, index, number)
    }

    fn number(&mut self, access: &Access, indices: &IndexMap<&Value, usize>, ordered: usize) -> Step {
        let index = |name: &Value| indices[name];
        match access {
            Access::Move { from, to, amount, granted, left } => Step::Move {
                from: from.as_ref().map(index),
                to: to.as_ref().map(index),
                amount: *amount,
                granted: *granted,
                left: *left,
            },
            Access::Read(pairs) => {
                let mut cells = vec![];
                for (name, balance) in pairs {
                    let index = index(name);
                    let first = self.arrays.get(self.initial, index);
                    cells.push((index, balance.map_or(first, |it| self.balances.insert_full(it).0 as u32)));
                }
                Step::Read(cells)
            }
            Access::ReadAll(balances) if balances.len() == ordered => {
                let number = |it: &i64| self.balances.insert_full(*it).0 as u32;
                Step::Read(balances.iter().map(number).enumerate().collect())
            }
            Access::ReadAll(_) => Step::Impossible,
        }
    }

    fn moved(&mut self, state: u32, from: Option<usize>, to: Option<usize>, amount: i64) -> Option<u32> {
        let mut array = state;
        if let Some(from) = from {
            let rest = self.balances[self.arrays.get(array, from) as usize].checked_sub(amount)?;
            if rest < 0 && !self.allow_negative {
                return None;
            }
            array = self.with(array, from, rest);
        }
        if let Some(to) = to {
            let sum = self.balances[self.arrays.get(array, to) as usize].checked_add(amount)?;
            array = self.with(array, to, sum);
        }
        Some(array)
    }
}

impl Object for Accounts {
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(self.initial)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        Ok(match &self.steps[op as usize] {
            Step::Impossible => None,
            Step::Read(cells) => {
                cells.iter().all(|(index, number)| self.arrays.get(state, *index) == *number).then_some(state)
            }
            Step::Move { granted: false, .. } if self.allow_negative => Some(state),
            Step::Move { from, to, amount, granted, left } => {
                let (from, to, amount, granted, left) = (*from, *to, *amount, *granted, *left);
                let moved = self.moved(state, from, to, amount);
                let is_left = |array: &u32| match (left, from.or(to)) {
                    (Some(left), Some(index)) => {
                        self.balances[self.arrays.get(*array, index) as usize] == left
                    }
                    _ => true,
                };
                let moved = moved.filter(is_left);
                if granted { moved } else { moved.is_none().then_some(state) }
            }
        })
    }
    fn observes(&self, op: u32) -> bool {
        !matches!(self.steps[op as usize], Step::Move { granted: true, .. })
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        !self.observes(op)
    }
    fn show(&self, _: &History, state: u32) -> String {
        let balance = |index| self.balances[self.arrays.get(state, index) as usize];
        let words: Vec<_> = self
            .names
            .iter()
            .enumerate()
            .map(|(index, name)| format!("{name}: {}", balance(index)))
            .collect();
        words.join(", ")
    }
}
