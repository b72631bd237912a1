//! The specification of a counter.
use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::cells::amount;
use super::custom::SpecError;
use super::object::{Object, signatures_of};
use super::{Spec, bad_operation};
use crate::consistency::error::Error;
use crate::consistency::history::number::as_integer;
use crate::consistency::history::{History, Kind};

/// A parsed counter operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Access {
    Read(i128),
    /// Adds an amount, and may return the new count.
    Add(i128, Option<i128>),
}

/// Returns whether an operation constrains or changes a counter, or an error if it is invalid.
pub(super) fn constrains(history: &History, row: u32) -> Result<bool, Error> {
    Ok(parse_op(history, row)?.is_some())
}

fn parse_op(history: &History, row: u32) -> Result<Option<Access>, Error> {
    let at = row as usize;
    let ok = history.status[at] == Outcome::Ok;
    Ok(Some(match history.kind[at] {
        Kind::READ if !ok => return Ok(None),
        Kind::READ => Access::Read(number(history, row)?.unwrap_or_else(|| initial_count(history))),
        Kind::ADD | Kind::INCREMENT => Access::Add(amount(history, row)?, number(history, row)?),
        Kind::DECREMENT => Access::Add(amount(history, row)?.saturating_neg(), number(history, row)?),
        _ => return Err(Spec::Counter.unknown_kind(history, row)),
    }))
}

/// Returns the count that an operation returned, if any.
fn number(history: &History, row: u32) -> Result<Option<i128>, Error> {
    let at = row as usize;
    match history.names.values.value(history.result[at]) {
        _ if history.status[at] != Outcome::Ok => Ok(None),
        Value::Null => Ok(None),
        it => match as_integer(it) {
            None => Err(bad_operation(history, row, "it must return an integer")),
            known => Ok(known),
        },
    }
}

fn initial_count(history: &History) -> i128 {
    as_integer(history.names.values.value(history.initial)).unwrap_or(0)
}

/// One counter with all its operations.
pub struct Counter {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    counts: IndexSet<i128, FxBuildHasher>,
}

impl Counter {
    pub(super) fn new(history: &History, rows: &[u32]) -> Result<Self, Error> {
        let mut accesses = Vec::with_capacity(rows.len());
        for row in rows {
            accesses.extend(parse_op(history, *row)?);
        }
        let counts = IndexSet::from_iter([initial_count(history)]);
        Ok(Self { signatures: signatures_of(&accesses), accesses, counts })
    }
}

impl Object for Counter {
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(0)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        let count = self.counts[state as usize];
        Ok(match self.accesses[op as usize] {
            Access::Read(returned) => (returned == count).then_some(state),
            Access::Add(by, returned) => count
                .checked_add(by)
                .filter(|sum| returned.is_none_or(|it| it == *sum))
                .map(|sum| self.counts.insert_full(sum).0 as u32),
        })
    }
    fn observes(&self, op: u32) -> bool {
        matches!(self.accesses[op as usize], Access::Read(_) | Access::Add(0, _))
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        !self.observes(op)
    }
    fn show(&self, _: &History, state: u32) -> String {
        self.counts[state as usize].to_string()
    }
}
