//! Checks transaction isolation levels, from read uncommitted to strict serializability (lecture notes 2.6.1).
//!
//! Each level is a condition on the *commit order*, as defined by Biswas and Enea (*On the Complexity of
//! Checking Transactional Consistency*, OOPSLA 2019). This is a total order of the committed transactions
//! that contains the reads-from relation `wr`, and also session order if the model [requires it](isolation).
//! If the version order of each key is known, as it is for append-only lists, each level forbids certain
//! cycles in Adya's dependency graph ([`lists`]). Otherwise the checker must search for a commit order
//! ([`registers`]).
//!
//! A transaction counts as committed if its status is `ok`, or if it is indeterminate (`info`) and a
//! committed transaction read one of its writes. No other transaction had an observable effect.
use std::borrow::Cow;

use distlab_sim::Value;

use super::history::{History, Kind};
use super::{Budget, Error, Model, Verdict};

pub mod anomaly;
mod committed;
pub mod cycles;
pub mod graph;
pub mod isolation;
mod keys;
pub mod lists;
mod meter;
pub mod realtime;
pub mod registers;
pub mod timestamps;
mod visibility;

pub use self::committed::Committed;
use self::keys::Keys;
pub use self::lists::check_with_versions;
pub use self::meter::{Exhausted, Meter};

/// Checks the transactions of a history against an isolation level.
///
/// Plain reads and writes count as transactions of one access. A key is a list if it has an append or a read
/// of a list, and otherwise a register.
///
/// # Errors
/// - [`Error::NotDefined`] if the model is not an isolation level, or the history mixes lists and registers.
/// - [`Error::UnknownKind`] for operations other than transactions, reads and writes.
/// - [`Error::BadOperation`] for an access that does not fit the type of its key.
/// - [`Error::Initial`] if lists have a non-empty initial value.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    on_transactions(history, model, |history| match Keys::of(history)? {
        Keys::Lists => match history.names.values.value(history.initial) {
            Value::Null | Value::Int(0) => lists::check(history, model, budget),
            Value::List(items) if items.is_empty() => lists::check(history, model, budget),
            initial => Err(Error::Initial {
                spec: "transactions on lists".to_owned(),
                value: initial.clone(),
                allowed: "absent, because all lists start empty".to_owned(),
            }),
        },
        Keys::Registers => registers::check(history, model, budget),
        Keys::Mixed => Err(Error::NotDefined {
            model,
            what: "transactions on both lists and registers".to_owned(),
            hint: "pass the version order of each key, or use only lists or only registers".to_owned(),
        }),
    })
}

/// Validates the model, converts plain reads and writes to transactions, and runs `checker` on the result.
fn on_transactions(
    history: &History,
    model: Model,
    checker: impl Fn(&History) -> Result<Verdict, Error>,
) -> Result<Verdict, Error> {
    let checker = |history: &History| match checker(history) {
        Err(error @ Error::BadOperation { .. }) => {
            keys::without_refused(history).map_or(Err(error), |it| checker(&it))
        }
        verdict => verdict,
    };
    match prepare(history, model)? {
        Cow::Borrowed(history) => checker(history),
        Cow::Owned(history) => {
            let mut verdict = checker(&history)?;
            if let Some(flaw) = &mut verdict.flaw {
                // The access indices refer to the converted history.
                flaw.accesses.clear();
            }
            Ok(verdict)
        }
    }
}

fn prepare(history: &History, model: Model) -> Result<Cow<'_, History>, Error> {
    if !model.is_transactional() {
        return Err(Error::NotDefined {
            model,
            what: "transactions".to_owned(),
            hint: "use an isolation level from read-uncommitted to strict-serializable".to_owned(),
        });
    }
    let known = |kind: &Kind| matches!(*kind, Kind::TXN | Kind::READ | Kind::WRITE);
    if let Some(row) = history.kind.iter().position(|kind| !known(kind)) {
        return Err(Error::UnknownKind {
            row,
            what: history.describe_short(row),
            spec: "transactions".to_owned(),
            kind: history.names.kinds.name(history.kind[row]).clone(),
            allowed: "txn, read, write".to_owned(),
        });
    }
    let plain = history.kind.iter().any(|kind| *kind != Kind::TXN);
    Ok(if plain { Cow::Owned(history.as_transactions()) } else { Cow::Borrowed(history) })
}
