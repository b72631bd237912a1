//! Checks the invariant of Jepsen's bank test (`jepsen.tests.bank`): transfers never change the total.
//!
//! Every successful read returns all accounts. It must have no unexpected account, no null balance, the right
//! total, and no negative balance unless those are allowed. Snapshot isolation suffices for all of this. The
//! check takes time linear in the total length of the reads.
use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::history::{Kind, number};
use super::spec::Parts;
use super::{Error, Flaw, History, Model, Verdict, Witness};

const ALGORITHM: &str = "total of each read (Jepsen)";

/// The accounts that a read returned, by name, with their balances. `None` is a null balance.
type Balances = Vec<(String, Option<i128>)>;

/// The facts that every read of one bank must agree with.
struct Expected {
    total: i128,
    /// The row of the read that gave the total, or `None` if the initial value did.
    first_read: Option<u32>,
    accounts: IndexSet<String, FxBuildHasher>,
    /// The row of the read that gave accounts, or `None` if the initial value did.
    accounts_read: Option<u32>,
}

/// Checks a history of transfers and reads. Each key is a separate bank, and the `states` of the result are
/// the number of reads.
///
/// The initial value of the history is the total, or a list of [account, balance]. Without one, the first read
/// gives the total.
pub(super) fn check(history: &History, model: Model) -> Result<Verdict, Error> {
    if let Some(row) = history.kind.iter().position(|kind| !matches!(*kind, Kind::TRANSFER | Kind::READ)) {
        return Err(Error::UnknownKind {
            row,
            what: history.describe(row),
            spec: "the bank invariant".to_owned(),
            kind: history.names.kinds.name(history.kind[row]).clone(),
            allowed: "transfer, read".to_owned(),
        });
    }
    let banks = Parts::of_groups(history, history.key.iter().copied().zip(0..).collect());
    let (mut read_count, mut compared, mut wrong, mut first_flaw) = (0, 0, 0, None);
    for rows in (0..banks.len()).map(|bank| banks.rows(bank)) {
        let is_read = |row: &u32| {
            (history.kind[*row as usize], history.status[*row as usize]) == (Kind::READ, Outcome::Ok)
        };
        let reads: Vec<u32> = rows.iter().copied().filter(is_read).collect();
        let Some(first) = reads.first() else { continue };
        let expected = Expected::new(history, rows, *first)?;
        for row in reads {
            let balances = balances_read(history, row)?;
            read_count += 1;
            compared +=
                u64::from(expected.first_read.is_none_or(|first| first != row && !balances.is_empty()));
            if let Some(flaw) = expected.violation(history, row, &balances, model) {
                wrong += 1;
                first_flaw.get_or_insert(flaw);
            }
        }
    }
    if let Some(flaw) = first_flaw.as_mut().filter(|_| wrong > 1) {
        flaw.reason += &format!(" Of the {read_count} reads, {wrong} violate the invariant.");
    }
    let vacuous = "there is no initial total, and no second read of the accounts to compare with the first";
    let vacuous = if read_count == 0 { "no read of the accounts succeeded" } else { vacuous };
    let vacuous = (compared == 0).then(|| vacuous.to_owned());
    let verdict = match first_flaw {
        Some(flaw) => Verdict::fails(model, ALGORITHM, flaw),
        None => Verdict { vacuous, ..Verdict::holds(model, ALGORITHM, Witness::Absence) },
    };
    Ok(verdict.after(read_count))
}

impl Expected {
    /// Takes the total and the accounts from the initial value as far as it has them, and otherwise from the
    /// read `first` and the transfers among `rows`.
    fn new(history: &History, rows: &[u32], first: u32) -> Result<Self, Error> {
        let initial = history.names.values.value(history.initial);
        let invalid = || Error::Initial {
            spec: "bank".to_owned(),
            value: initial.clone(),
            allowed: "the total, or a mapping of accounts to integer balances".to_owned(),
        };
        let total = match initial {
            Value::Null => None,
            Value::List(_) => {
                let is_complete = |all: &Balances| all.iter().all(|(_, balance)| balance.is_some());
                let balances = parse_balances(initial).filter(is_complete).ok_or_else(invalid)?;
                return Ok(Self {
                    total: sum(&balances),
                    first_read: None,
                    accounts: balances.into_iter().map(|(account, _)| account).collect(),
                    accounts_read: None,
                });
            }
            total => Some(number::as_integer(total).ok_or_else(invalid)?),
        };
        let balances = balances_read(history, first)?;
        let mut accounts: IndexSet<_, _> = balances.iter().map(|(account, _)| account.clone()).collect();
        for row in rows.iter().filter(|row| history.kind[**row as usize] == Kind::TRANSFER) {
            if let Value::List(parts) = history.names.values.value(history.argument[*row as usize]) {
                accounts.extend(parts.iter().take(2).map(account_name));
            }
        }
        Ok(Self {
            total: total.unwrap_or_else(|| sum(&balances)),
            first_read: total.is_none().then_some(first),
            accounts,
            accounts_read: Some(first),
        })
    }

    /// Returns the first violation of the read `row`, in the order in which Jepsen tests for them.
    fn violation(&self, history: &History, row: u32, read: &Balances, model: Model) -> Option<Flaw> {
        let is_overdrawn = |balance: &Option<i128>| balance.is_some_and(|amount| amount < 0);
        let mut culprits = vec![row];
        let (anomaly, problem) =
            if let Some((account, _)) = read.iter().find(|(account, _)| !self.accounts.contains(account)) {
                culprits.extend(self.accounts_read);
                let source = match self.accounts_read {
                    Some(first) => {
                        format!(
                            "neither in the first read, {}, nor in a transfer",
                            history.transaction_name(first)
                        )
                    }
                    None => "not among the initial accounts".to_owned(),
                };
                ("unexpected account", format!("has the account {account}, which is {source}"))
            } else if let Some((account, _)) = read.iter().find(|(_, balance)| balance.is_none()) {
                ("nil balance", format!("has no balance for the account {account}"))
            } else if sum(read) != self.total {
                culprits.extend(self.first_read);
                let source = match self.first_read {
                    Some(first) => format!("the first read, {}, has", history.cite(first as usize)),
                    None => "the initial total is".to_owned(),
                };
                ("wrong total", format!("has the total {}, but {source} {}", sum(read), self.total))
            } else {
                let overdrawn = read.iter().find(|(_, balance)| is_overdrawn(balance));
                let (account, _) = overdrawn.filter(|_| model != Model::BankWithNegativeBalances)?;
                let hint = "the model bank-negative-balances allows that";
                ("negative balance", format!("has a negative balance for the account {account} ({hint})"))
            };
        let reason = format!("{} {problem}.", history.cite(row as usize));
        Some(Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() })
    }
}

/// Returns the name of an account. The text "0" and the number 0 are the same account, because the keys of a
/// JSON object are always text.
fn account_name(account: &Value) -> String {
    match account {
        Value::Text(text) if text.parse::<i64>().is_ok() => text.to_string(),
        other => number::format(other),
    }
}

fn sum(balances: &Balances) -> i128 {
    balances.iter().filter_map(|(_, balance)| *balance).fold(0, i128::saturating_add)
}

fn balances_read(history: &History, row: u32) -> Result<Balances, Error> {
    let row = row as usize;
    parse_balances(history.names.values.value(history.result[row])).ok_or_else(|| Error::BadOperation {
        row,
        what: history.describe(row),
        problem:
            "it must return all accounts: a mapping of accounts to integer balances, or a list of balances"
                .to_owned(),
    })
}

/// Parses a list of [account, balance], or a list of the balances of the accounts 0, 1 and so on.
fn parse_balances(value: &Value) -> Option<Balances> {
    let items = match value {
        Value::Null => return Some(vec![]),
        Value::List(items) => items,
        _ => return None,
    };
    let parse = |(index, item): (usize, &Value)| {
        let (account, balance) = match item {
            Value::List(pair) if pair.len() == 2 => (account_name(&pair[0]), &pair[1]),
            balance => (index.to_string(), balance),
        };
        let amount = number::as_integer(balance);
        (amount.is_some() || *balance == Value::Null).then_some((account, amount))
    };
    items.iter().enumerate().map(parse).collect()
}
