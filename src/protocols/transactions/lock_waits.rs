//! Tells a full trace where a transaction waits for a lock and which others hold it.
//!
//! An abort can end such a wait at a node that knows neither: at the client, the deadlock detector or another server.
//! Every client parks its transaction as `("txn", id)`. A *table* identifies one lock table in the cluster.
use std::hash::Hash;

use distlab_components::locks::LockTable;
use distlab_sim::{Cx, Protocol};

/// Iterates over the holders of a lock, which it looks up only if it is advanced.
pub(crate) fn holders<'t, T: Ord + Copy>(
    table: &'t LockTable<T>,
    key: &'t str,
) -> impl Iterator<Item = T> + 't {
    std::iter::once(key).filter_map(|key| table.holders_of(key)).flat_map(|holders| holders.keys().copied())
}

/// Marks the start of a wait for a lock in `table`. The handler must be serving `txn`.
pub(crate) fn begin<P: Protocol, T: Hash + Copy + PartialEq>(
    cx: &mut Cx<'_, P>,
    txn: T,
    table: u32,
    holders: impl Iterator<Item = T>,
) {
    cx.park(("lock", (txn, table)));
    let others = holders.filter(|holder| *holder != txn).map(|holder| ("txn", holder));
    cx.serving(others, "holder").park(("holders", (txn, table)));
}

/// Marks that `txn` no longer waits in `table`.
pub(crate) fn end<P: Protocol>(cx: &mut Cx<'_, P>, txn: impl Hash + Copy, table: u32) {
    let cx = &mut cx.serving_nothing();
    cx.park(("lock", (txn, table)));
    cx.park(("holders", (txn, table)));
}

/// Runs `body` for a transaction that has not caused the input. If it waits in one of `tables`, it has waited for that
/// lock and its holders, and otherwise for `reason`: the outermost scope that serves an operation names its wait.
pub(crate) fn interrupt<'a, P: Protocol>(
    cx: &mut Cx<'a, P>,
    txn: impl Hash + Copy,
    tables: impl Iterator<Item = u32> + Clone,
    reason: &str,
    body: impl FnOnce(&mut Cx<'a, P>),
) {
    let cx = &mut cx.serving(tables.clone().map(|table| ("holders", (txn, table))), "holder");
    let cx = &mut cx.serving(tables.map(|table| ("lock", (txn, table))), "lock");
    body(&mut cx.serving([("txn", txn)], reason));
}
