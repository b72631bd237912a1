//! Checks transactions on append-only lists, whose reads reveal the version order of each key (Kingsbury and
//! Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations*, VLDB 2020).
//!
//! 1. `infer` takes the longest list read from each key as its version order. Every other read must be a
//!    prefix of it; a history that violates this violates read committed and all stronger levels.
//! 2. `dependencies` builds Adya's graph of write-read (`wr`), write-write (`ww`) and read-write (`rw`)
//!    dependencies.
//! 3. `levels` adds real-time order if the model requires it. An acyclic graph satisfies every level.
//!    Otherwise each cyclic component is checked against the condition of the level.
//! 4. `explain` describes a cycle and collects the accesses that prove it.
//!
//! Read uncommitted allows reads that these steps reject, and has its own checker in `uncommitted`.
use std::collections::BTreeMap;

use super::isolation::Isolation;
use super::keys::Keys;
use super::on_transactions;
use crate::consistency::{Budget, Error, History, Model, Verdict};

mod dependencies;
mod evidence;
mod explain;
mod flaws;
mod group;
mod infer;
mod levels;
mod register;
mod snapshot;
#[cfg(test)]
mod tests;
mod uncommitted;
mod versions;
mod weak;

/// Checks transactions on lists against an isolation level.
///
/// Takes O(total length of the lists + accesses) for prefix consistency and (strict) serializability, and for
/// all levels if the history is serializable. Otherwise the transactions on cycles cost more. Monotonic
/// atomic view and read atomic scan all writes of each transaction that is read from. Transactional causal
/// consistency takes O(accesses · processes). Snapshot isolation may have to search for the order of unread
/// appends, which can take exponential time and is limited by the budget.
///
/// The version order of a key is that of the longest list read. This includes lists that end with the
/// reader's own appends, since they show the version to which it appended. Unread elements come after all
/// others, in an unknown order. A read of null is a read of the empty list.
///
/// # Errors
/// Returns [`Error::BadOperation`] if an element is appended twice to a key, and [`Error::NotDefined`] if the
/// model is not an isolation level.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    on_transactions(history, model, |history| infer_and_check(history, model, &|_| None, budget))
}

/// Like [`check`], but with a given version order for each key, such as that of the store's own log. This also
/// supports registers and histories that mix them with lists, and needs no search for them.
///
/// Keys and values are IDs in `names.values`. An order may start with the initial value, and may contain
/// either all writes of a transaction to the key or only its last. Values that no operation wrote are
/// skipped, so the orders of a history also apply to its sub-histories.
///
/// An indeterminate write that appears in an order counts as committed. A write that does not appear comes
/// after all those that do.
///
/// # Errors
/// Returns [`Error::BadOperation`] if two transactions write the same value to a key, which makes reads-from
/// ambiguous, or if a register read returns a value that is not in the order. Also returns the errors of
/// [`check`].
pub fn check_with_versions(
    history: &History,
    model: Model,
    orders: &[(u32, Vec<u32>)],
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    let by_key: BTreeMap<u32, &[u32]> = orders.iter().map(|(key, order)| (*key, order.as_slice())).collect();
    let mut numbers = orders.iter().flat_map(|(key, order)| order.iter().chain([key]));
    if let Some(unknown) = numbers.find(|it| **it as usize >= history.names.values.len()) {
        return Err(Error::NotDefined {
            model,
            what: format!("a version order with the value ID {unknown}"),
            hint: "use IDs from the history's table of values".to_owned(),
        });
    }
    on_transactions(history, model, |history| {
        Keys::of(history)?;
        infer_and_check(history, model, &|key| by_key.get(&key).copied(), budget)
    })
}

fn infer_and_check(
    history: &History,
    model: Model,
    given: infer::Given<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    if model.isolation() == Isolation::ReadUncommitted {
        return uncommitted::check(history, model, given, budget);
    }
    match infer::versions(history, given, budget) {
        Ok(versions) => Ok(levels::check(history, &versions, model, budget)),
        Err(infer::Problem::Bad(error)) => Err(error),
        Err(infer::Problem::Flawed(flaw)) => Ok(Verdict::fails(model, levels::ALGORITHM, *flaw)),
        Err(infer::Problem::Stopped) => Ok(Verdict::unknown(model, levels::ALGORITHM)),
    }
}
