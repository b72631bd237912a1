//! Converts the operations that a simulation recorded into a history for the checkers.
use distlab_sim::{Outcome, Protocol, Value};

use super::{Access, Builder, History, Kind, Malformed};

impl History {
    /// Converts the recorded history of a world, for any protocol.
    ///
    /// An operation of the kind `txn` is a transaction. Its result, or its argument if the result is null, is
    /// the list of its accesses: `["r", key, value]`, `["w", key, value]` or `["append", key, element]`. An
    /// unknown read has the value null. A write of null directly after such a read of the same key has an
    /// unknown value.
    ///
    /// # Errors
    /// Returns [`Malformed`] if there are too many operations.
    ///
    /// ```
    /// use distlab_check::consistency::History;
    /// use distlab_protocols::echo::{Call, Node};
    /// use distlab_sim::{Config, World};
    /// let mut world = World::new(Config::default());
    /// let [a, b] = ["a", "b"].map(|name| world.spawn(name, Node::default()).unwrap());
    /// world.call(a, Call::Ping { to: b, count: 1 }).unwrap();
    /// world.run_until(1_000_000_000).unwrap();
    /// assert_eq!(History::of(world.history()).unwrap().describe(0), "n0: ping()");
    /// ```
    pub fn of<P: Protocol>(recorded: &distlab_sim::History<P>) -> Result<Self, Malformed> {
        let mut builder = Builder::default();
        let places = recorded.positions();
        let processes = recorded.processes(&places);
        for ((op, (node, lane)), place) in recorded.iter_from(0).zip(processes).zip(places) {
            let name = if lane == 0 { format!("n{}", node.0) } else { format!("n{}/{lane}", node.0) };
            let process = builder.process(&name);
            let (it, status) = (op.describe(), op.outcome());
            let kind = builder.kind(&it.kind);
            let (invoked, completed) = (i64::from(place.called), place.answered.map(i64::from));
            if kind == Kind::TXN {
                let given = if it.result == Value::Null { &it.argument } else { &it.result };
                let accesses = accesses(&mut builder, given, status);
                builder.push_txn(process, accesses, status, invoked, completed);
                continue;
            }
            let [key, argument, result] = [it.key, it.argument, it.result].map(|it| builder.value(it));
            builder.push(process, kind, key, argument, result, status, invoked, completed);
        }
        builder.finish()
    }
}

/// Parses the accesses of a transaction, skipping entries that are not accesses.
fn accesses(builder: &mut Builder, given: &Value, status: Outcome) -> Vec<(u32, Access)> {
    let Value::List(given) = given else { return vec![] };
    let mut found = Vec::new();
    for access in given.iter() {
        let Value::List(parts) = access else { continue };
        let [Value::Text(what), key, value] = &parts[..] else { continue };
        let key = builder.value(key.clone());
        let access = match (builder.kind(what), value) {
            (Kind::READ, Value::Null) if status != Outcome::Ok => Access::ReadUnknown,
            (Kind::READ, Value::List(items)) => {
                let elements: Vec<u32> = items.iter().map(|it| builder.value(it.clone())).collect();
                Access::ReadList(builder.list(elements))
            }
            (Kind::READ, value) => Access::Read(builder.value(value.clone())),
            (Kind::WRITE, value) => Access::Write(builder.value(value.clone())),
            (Kind::APPEND, value) => Access::Append(builder.value(value.clone())),
            _ => continue,
        };
        found.push((key, access));
    }
    found
}
