//! Builds histories row by row.
use std::sync::Arc;

use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::order::{self, OPEN};
use super::{Access, Accesses, History, Kind, Kinds, Malformed, NULL, Names, Table};

/// Builds a history row by row.
///
/// ```
/// use distlab_check::consistency::history::{Builder, Kind};
/// use distlab_sim::{Outcome, Value};
///
/// let mut builder = Builder::default();
/// let alice = builder.process("alice");
/// let (x, one) = (builder.value("x".into()), builder.value(1.into()));
/// builder.push(alice, Kind::WRITE, x, one, 0, Outcome::Ok, 0, Some(5));
/// let history = builder.finish().unwrap();
/// assert_eq!(history.describe(0), "alice: write(x, 1)");
/// ```
#[derive(Clone, Debug, Default)]
pub struct Builder {
    names: Names,
    processes: IndexSet<Arc<str>, FxBuildHasher>,
    columns: Columns,
    accesses: Accesses,
    initial: u32,
}

#[derive(Clone, Debug, Default)]
struct Columns {
    process: Vec<u32>,
    kind: Vec<Kind>,
    key: Vec<u32>,
    argument: Vec<u32>,
    result: Vec<u32>,
    status: Vec<Outcome>,
    invoked: Vec<i64>,
    completed: Vec<i64>,
}

impl Builder {
    /// Interns the name of a process and returns its ID.
    pub fn process(&mut self, name: &str) -> u32 {
        if let Some(index) = self.processes.get_index_of(name) {
            return index as u32;
        }
        self.processes.insert(name.into());
        self.processes.len() as u32 - 1
    }

    /// Interns the name of a kind. Synonyms, such as `get` and `read`, give the same kind.
    pub fn kind(&mut self, name: &str) -> Kind {
        self.names.kinds.intern(name)
    }

    /// Interns the name of a kind without resolving synonyms.
    pub fn kind_exactly(&mut self, name: &str) -> Kind {
        self.names.kinds.intern_exactly(name)
    }

    /// Interns a key, argument or result and returns its ID.
    pub fn value(&mut self, value: Value) -> u32 {
        self.names.values.intern(value)
    }

    /// Returns the value with this ID.
    pub fn value_of(&self, number: u32) -> &Value {
        self.names.values.value(number)
    }

    /// Returns the table of interned values.
    pub fn values(&mut self) -> &mut Table {
        &mut self.names.values
    }

    /// Returns the name of a process.
    pub fn process_name(&self, process: u32) -> &Arc<str> {
        &self.processes[process as usize]
    }

    /// Sets the initial value of the registers. The default is null.
    pub fn initial(&mut self, value: Value) {
        self.initial = self.value(value);
    }

    /// Adds an operation. It never completes if its status is `info` or it has no completion time, except
    /// that a failed operation without a completion time completes when it is invoked.
    #[expect(clippy::too_many_arguments, reason = "a row has these columns")]
    pub fn push(
        &mut self,
        process: u32,
        kind: Kind,
        key: u32,
        argument: u32,
        result: u32,
        status: Outcome,
        invoked: i64,
        completed: Option<i64>,
    ) {
        let argument = if kind == Kind::TRANSFER { self.transfer(argument) } else { argument };
        // The result of a failure at an unknown time does not constrain the state, so drop it.
        let is_untimed_failure = completed.is_none() && status == Outcome::Fail;
        let (result, completed) =
            if is_untimed_failure { (NULL, Some(invoked)) } else { (result, completed) };
        let columns = &mut self.columns;
        columns.process.push(process);
        columns.kind.push(kind);
        columns.key.push(key);
        columns.argument.push(argument);
        columns.result.push(result);
        let status = if completed.is_none() { Outcome::Info } else { status };
        columns.status.push(status);
        columns.invoked.push(invoked);
        columns.completed.push(if status == Outcome::Info { OPEN } else { completed.unwrap_or(OPEN) });
        self.accesses.end();
    }

    /// Converts the argument of a transfer from named fields to the list `[from, to, amount]`. Other forms
    /// are returned unchanged.
    fn transfer(&mut self, argument: u32) -> u32 {
        let Value::List(pairs) = self.value_of(argument) else { return argument };
        let part = |name: &str| {
            pairs.iter().find_map(|pair| match pair {
                Value::List(pair) if pair.len() == 2 && pair[0] == Value::from(name) => Some(pair[1].clone()),
                _ => None,
            })
        };
        match ["from", "to", "amount"].map(part) {
            [Some(from), Some(to), Some(amount)] if pairs.len() == 3 => {
                self.value([from, to, amount].into_iter().collect())
            }
            _ => argument,
        }
    }

    /// Adds a transaction.
    pub fn push_txn(
        &mut self,
        process: u32,
        accesses: impl IntoIterator<Item = (u32, Access)>,
        status: Outcome,
        invoked: i64,
        completed: Option<i64>,
    ) {
        for (key, access) in accesses {
            self.accesses.push(key, access);
        }
        self.push(process, Kind::TXN, NULL, NULL, NULL, status, invoked, completed);
    }

    /// Stores a list that a transaction read, and returns its ID for [`Access::ReadList`].
    pub fn list(&mut self, elements: impl IntoIterator<Item = u32>) -> u32 {
        self.accesses.add_list(elements)
    }

    /// Returns `true` if no operation has been added.
    pub fn is_empty(&self) -> bool {
        self.columns.process.is_empty()
    }

    /// Returns `true` if the last operation is indeterminate (`info`).
    pub fn ends_in_info(&self) -> bool {
        self.columns.status.last() == Some(&Outcome::Info)
    }

    /// Returns the history, or an error if it is malformed. Takes O(n log n), or O(n) if the rows were added
    /// in order of invocation.
    pub fn finish(self) -> Result<History, Malformed> {
        let Self { mut names, processes, columns, mut accesses, initial } = self;
        if names.kinds.names().len() > Kinds::MAX_LEN {
            return Err(Malformed::TooManyKinds { limit: Kinds::MAX_LEN, got: names.kinds.names().len() });
        }
        accesses.read_written_lists_as_values(&mut names.values);
        accesses.read_null_as_empty_list();
        names.processes = processes.into_iter().collect();
        let Columns { process, kind, key, argument, result, status, invoked, completed } = columns;
        let mut history = History {
            process,
            kind,
            key,
            argument,
            result,
            status,
            invoked: vec![],
            completed: vec![],
            instants: Arc::default(),
            accesses,
            initial,
            names: Arc::new(names),
        };
        order::arrange(&mut history, &invoked, &completed)?;
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(rows: &[(&str, i64, Option<i64>)]) -> Result<History, Malformed> {
        let mut builder = Builder::default();
        for (name, invoked, completed) in rows {
            let process = builder.process(name);
            builder.push(process, Kind::READ, NULL, NULL, NULL, Outcome::Ok, *invoked, *completed);
        }
        builder.finish()
    }

    #[test]
    fn touching_operations_of_one_process_are_well_formed_and_overlapping_ones_are_not() {
        assert!(history(&[("a", 0, Some(2)), ("b", 1, Some(3)), ("a", 2, Some(4))]).is_ok());
        let error = history(&[("a", 0, Some(2)), ("b", 1, Some(3)), ("a", 1, Some(4))]).unwrap_err();
        assert!(matches!(error, Malformed::Overlap { row: 2, open: 0, .. }), "{error}");
        let error = history(&[("a", 0, None), ("a", 7, Some(8))]).unwrap_err();
        assert!(error.to_string().contains("continue as a new process"), "{error}");
    }

    #[test]
    fn touching_operations_are_concurrent_unless_they_share_a_process() {
        let it =
            history(&[("a", 0, Some(2)), ("b", 2, Some(3)), ("a", 2, Some(4)), ("c", 4, Some(4))]).unwrap();
        assert!(!it.precedes(0, 1), "they touch");
        assert!(it.precedes(0, 2), "one process");
        assert!(!it.precedes(2, 3) && !it.precedes(3, 2) && it.precedes(1, 3));
        let mut events: Vec<u32> = it.invoked.iter().chain(&it.completed).copied().collect();
        events.sort_unstable();
        assert_eq!(events, (0..8).collect::<Vec<_>>());
    }

    #[test]
    fn completion_before_invocation_is_rejected() {
        let error = history(&[("a", 0, Some(2)), ("b", 3, Some(1))]).unwrap_err();
        assert!(matches!(error, Malformed::Backwards { row: 1, .. }), "{error}");
    }
}
