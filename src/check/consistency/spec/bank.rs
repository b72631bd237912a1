//! The specification of bank accounts with transfers.
//!
//! If the initial balances are unknown, a state has the range of balances that each account can have. Transfers
//! shift the ranges, and reads and refusals narrow them.
use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::arena::Arrays;
use super::custom::SpecError;
use super::object::{Object, signatures_of};
use super::{Bank, Constraint, Spec, Subject, bad_operation};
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

/// Returns `true` if all operations are reads of all accounts, and one returned pairs of account and balance.
pub(super) fn only_reads_balances(history: &History) -> bool {
    let has_pairs = |row| matches!(read(history, row), Ok(Access::Read(pairs)) if !pairs.is_empty());
    (0..history.len()).all(|row| history.kind[row] == Kind::READ && history.key[row] == NULL)
        && (0..history.len() as u32).any(has_pairs)
}

/// Returns the standard name of an account. `"7"` is the account 7, because the keys of JSON are strings.
fn account_name(name: &Value) -> Value {
    let Value::Text(text) = name else { return name.clone() };
    text.parse::<i64>().ok().filter(|number| number.to_string() == **text).map_or(name.clone(), Value::Int)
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
    let account = || Some(account_name(value(history.key[at])));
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
            let (from, to) = (Some(account_name(from)), Some(account_name(to)));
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
        return Ok(Access::Read(vec![(account_name(history.names.values.value(history.key[at])), balance)]));
    }
    let Value::List(items) = result else { return Err(wrong()) };
    let balance = |item: &Value| if let Value::Int(it) = item { Some(*it) } else { None };
    if let Some(balances) = items.iter().map(balance).collect() {
        return Ok(Access::ReadAll(balances));
    }
    let pair = |item: &Value| match item {
        Value::List(pair) => match &**pair {
            [account, Value::Int(balance)] => Some((account_name(account), Some(*balance))),
            _ => None,
        },
        _ => None,
    };
    items.iter().map(pair).collect::<Option<_>>().map(Access::Read).ok_or_else(wrong)
}

/// An [`Access`] with accounts as indices.
enum Step {
    Move { from: Option<usize>, to: Option<usize>, amount: i64, granted: bool, left: Option<i64> },
    Read(Vec<(usize, i64)>),
    Impossible,
}

/// The lowest and the highest balance that an account can have. In a range of several balances, the limits of
/// `i64` mean that there is no bound.
type Range = (i64, i64);

type Names = IndexSet<Value, FxBuildHasher>;

/// The state machine of all accounts. A state is an interned array of the IDs of ranges.
pub struct Accounts {
    steps: Vec<Step>,
    signatures: Vec<u32>,
    arrays: Arrays,
    names: Names,
    ranges: IndexSet<Range, FxBuildHasher>,
    initial: u32,
    allow_negative: bool,
    /// Whether all initial balances are known, so that every range is a single balance.
    is_exact: bool,
}

impl Accounts {
    pub(super) fn new(subject: &Subject<'_>, bank: &Bank, rows: &[u32]) -> Result<Self, Error> {
        let Subject { history, spec, .. } = *subject;
        let initial = if bank.initial.is_empty() { subject.initial_balances() } else { bank.initial.clone() };
        let is_unknown =
            bank.initial.is_empty() && history.initial == NULL && !history.kind.contains(&Kind::DEPOSIT);
        let mut accesses = Vec::with_capacity(rows.len());
        for row in rows {
            accesses.extend(parse_op(history, spec, *row)?);
        }
        let mut names: Names = initial.iter().map(|(name, _)| account_name(name)).collect();
        let listed = accesses.iter().enumerate().find_map(|(index, access)| match access {
            Access::ReadAll(balances) if is_unknown && !balances.is_empty() => Some((index, balances.len())),
            _ => None,
        });
        names.extend(listed.into_iter().flat_map(|(_, length)| (0..length as i64).map(Value::Int)));
        let ordered = names.len();
        for access in &accesses {
            match access {
                Access::Move { from, to, .. } => names.extend([from, to].into_iter().flatten().cloned()),
                Access::Read(pairs) => names.extend(pairs.iter().map(|it| it.0.clone())),
                Access::ReadAll(_) => {}
            }
        }
        if let Some((index, _)) = listed.filter(|_| names.len() > ordered) {
            let problem =
                "the accounts are not 0, 1, 2 and so on, so the initial balances must give their order";
            return Err(bad_operation(history, rows[index], problem));
        }
        let mut accounts = Self {
            steps: vec![],
            signatures: signatures_of(&accesses),
            arrays: Arrays::new(names.len()),
            names,
            ranges: IndexSet::from_iter([(0, 0)]),
            initial: 0,
            allow_negative: bank.allow_negative,
            is_exact: true,
        };
        for (name, balance) in &initial {
            let index = accounts.index(&account_name(name));
            accounts.initial = accounts.with(accounts.initial, index, (*balance, *balance));
        }
        accounts.steps = accesses.iter().map(|access| accounts.step_of(access, ordered)).collect();
        if is_unknown {
            accounts.start_with_any_balances(subject, rows);
        }
        Ok(accounts)
    }

    /// Allows any initial balances. Those that were read before the first update began are fixed at once,
    /// because the search is much faster if reads do not change the state.
    fn start_with_any_balances(&mut self, subject: &Subject<'_>, rows: &[u32]) {
        let history = subject.history;
        let updates = rows.iter().map(|row| *row as usize).filter(|row| history.kind[*row] != Kind::READ);
        let first_update = updates.map(|row| history.invoked[row]).min();
        let is_before_updates = |row: u32| {
            let completed = history.instant(history.completed[row as usize]);
            first_update.is_none_or(|invoked| {
                subject.constraint == Constraint::RealTime && completed < history.instant(invoked)
            })
        };
        let lowest = if self.allow_negative { i64::MIN } else { 0 };
        let mut ranges = vec![(lowest, i64::MAX); self.names.len()];
        for (step, _) in self.steps.iter().zip(rows).rev().filter(|(_, row)| is_before_updates(**row)) {
            let Step::Read(cells) = step else { continue };
            for (index, balance) in cells.iter().filter(|(_, balance)| *balance >= lowest) {
                ranges[*index] = (*balance, *balance);
            }
        }
        self.is_exact = ranges.iter().all(|(low, high)| low == high);
        for (index, range) in ranges.into_iter().enumerate() {
            self.initial = self.with(self.initial, index, range);
        }
    }

    fn index(&self, name: &Value) -> usize {
        self.names.get_index_of(name).expect("all accounts were collected")
    }

    fn range(&self, state: u32, index: usize) -> Range {
        self.ranges[self.arrays.get(state, index) as usize]
    }

    fn with(&mut self, state: u32, index: usize, range: Range) -> u32 {
        let number = self.ranges.insert_full(range).0 as u32;
        self.arrays.set(state, index, number)
    }

    fn step_of(&self, access: &Access, ordered: usize) -> Step {
        match access {
            Access::Move { from, to, amount, granted, left } => Step::Move {
                from: from.as_ref().map(|name| self.index(name)),
                to: to.as_ref().map(|name| self.index(name)),
                amount: *amount,
                granted: *granted,
                left: *left,
            },
            Access::Read(pairs) => {
                let cell = |(name, balance): &(Value, Option<i64>)| {
                    let index = self.index(name);
                    (index, balance.unwrap_or(self.range(self.initial, index).0))
                };
                Step::Read(pairs.iter().map(cell).collect())
            }
            Access::ReadAll(balances) if balances.len() == ordered => {
                Step::Read(balances.iter().copied().enumerate().collect())
            }
            Access::ReadAll(_) => Step::Impossible,
        }
    }

    /// Returns the state in which an account has only the balances in `allowed`, or `None` if there are none.
    fn narrowed(&mut self, state: u32, index: usize, allowed: Range) -> Option<u32> {
        let before = self.range(state, index);
        let after = (before.0.max(allowed.0), before.1.min(allowed.1));
        (after.0 <= after.1).then(|| if after == before { state } else { self.with(state, index, after) })
    }

    fn shifted(&mut self, state: u32, index: usize, amount: i64) -> Option<u32> {
        let (low, high) = self.range(state, index);
        let shift = |bound: i64| match bound {
            i64::MIN | i64::MAX if low < high => Some(bound),
            _ => bound.checked_add(amount),
        };
        Some(self.with(state, index, (shift(low)?, shift(high)?)))
    }

    fn moved(&mut self, mut state: u32, from: Option<usize>, to: Option<usize>, amount: i64) -> Option<u32> {
        if let Some(from) = from {
            if !self.allow_negative {
                state = self.narrowed(state, from, (amount, i64::MAX))?;
            }
            state = self.shifted(state, from, -amount)?;
        }
        to.map_or(Some(state), |to| self.shifted(state, to, amount))
    }
}

impl Object for Accounts {
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(self.initial)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        Ok(match self.steps[op as usize] {
            Step::Impossible => None,
            Step::Read(ref cells) if self.is_exact => {
                cells.iter().all(|(index, balance)| self.range(state, *index).0 == *balance).then_some(state)
            }
            Step::Read(ref cells) => {
                let cells = cells.clone();
                cells
                    .into_iter()
                    .try_fold(state, |state, (index, read)| self.narrowed(state, index, (read, read)))
            }
            Step::Move { granted: false, .. } if self.allow_negative => Some(state),
            Step::Move { from, to, amount, granted: false, .. } => from
                .and_then(|from| self.narrowed(state, from, (i64::MIN, amount - 1)))
                .or_else(|| self.moved(state, from, to, amount).is_none().then_some(state)),
            Step::Move { from, to, amount, left, .. } => {
                self.moved(state, from, to, amount).and_then(|state| match left.zip(from.or(to)) {
                    Some((left, index)) => self.narrowed(state, index, (left, left)),
                    None => Some(state),
                })
            }
        })
    }
    fn observes(&self, op: u32) -> bool {
        self.is_exact && !self.is_relevant(op)
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        matches!(self.steps[op as usize], Step::Move { granted: true, .. })
    }
    fn show(&self, _: &History, state: u32) -> String {
        let account = |(index, name)| match self.range(state, index) {
            (low, high) if low == high => format!("{name}: {low}"),
            (i64::MIN, _) => format!("{name}: any"),
            (low, i64::MAX) => format!("{name}: at least {low}"),
            (low, high) => format!("{name}: {low} to {high}"),
        };
        self.names.iter().enumerate().map(account).collect::<Vec<_>>().join(", ")
    }
}
