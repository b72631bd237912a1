//! Explains the result of a read by the updates of its key alone: a value that was never written, was written
//! too late or was overwritten, and an element that is missing.
use distlab_sim::Value;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::explain::{flaw, is_read, with_process};
use crate::consistency::history::{History, Kind, number};
use crate::consistency::spec::Spec;
use crate::consistency::verdict::Flaw;

/// Returns a violation if the read or scan in `row` fits one of the patterns. Takes O(n).
pub fn find(history: &History, spec: &Spec, row: u32) -> Option<Flaw> {
    let (at, values) = (row as usize, &history.names.values);
    let mut by_key: IndexMap<&Value, Vec<u32>, FxBuildHasher> = IndexMap::default();
    for update in (0..history.len() as u32).filter(|other| !is_read(history, *other)) {
        by_key.entry(values.value(history.key[update as usize])).or_default().push(update);
    }
    let of_key = |key| Key { history, read: row, key, updates: by_key.get(key).map_or(&[], Vec::as_slice) };
    let (key, result) = (values.value(history.key[at]), values.value(history.result[at]));
    match (history.kind[at], spec) {
        (Kind::READ, Spec::Set | Spec::List) => of_key(key).elements(result),
        (Kind::READ, Spec::Register | Spec::CasRegister | Spec::Kv) => {
            of_key(key).register(result).or_else(|| of_key(key).elements(result))
        }
        (Kind::SCAN, _) => {
            let seen = scanned(history, at, by_key.keys().copied());
            seen.into_iter().find_map(|(key, value)| of_key(key).register(value))
        }
        _ => None,
    }
}

/// Returns the pairs that a scan returned, and null for each of `keys` that is in its range but absent.
fn scanned<'a>(
    history: &'a History,
    row: usize,
    keys: impl Iterator<Item = &'a Value>,
) -> IndexMap<&'a Value, &'a Value, FxBuildHasher> {
    let value = |id: u32| history.names.values.value(id);
    let pair = |pair: &'a Value| if let [key, value] = items(pair) { Some((key, value)) } else { None };
    let mut seen: IndexMap<_, _, _> = items(value(history.result[row])).iter().filter_map(pair).collect();
    let limit = number::as_integer(value(history.argument[row]));
    let (is_exhaustive, last) =
        (limit.is_none_or(|limit| (seen.len() as i128) < limit), seen.keys().max().copied());
    for key in keys.filter(|key| *key >= value(history.key[row]) && (is_exhaustive || Some(*key) < last)) {
        seen.entry(key).or_insert(&Value::Null);
    }
    seen
}

fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

/// A read of one key, and the rows of all updates of that key.
struct Key<'a> {
    history: &'a History,
    read: u32,
    key: &'a Value,
    updates: &'a [u32],
}

impl Key<'_> {
    fn argument(&self, row: u32) -> &Value {
        self.history.names.values.value(self.history.argument[row as usize])
    }

    fn is_initial(&self, value: &Value) -> bool {
        *value == Value::Null || value == self.history.names.values.value(self.history.initial)
    }

    /// Returns the value that an update of a register writes, or `None` if it depends on the old value.
    fn written(&self, row: u32) -> Option<&Value> {
        match self.history.kind[row as usize] {
            Kind::WRITE | Kind::SWAP => Some(self.argument(row)),
            Kind::CAS => items(self.argument(row)).get(1),
            Kind::DELETE => Some(&Value::Null),
            _ => None,
        }
    }

    fn completed_before_read(&self, row: u32) -> bool {
        !self.history.had_no_effect(row as usize) && self.history.precedes(row as usize, self.read as usize)
    }

    /// Explains a read of `value` from a register, unless the register also has appends or increments.
    fn register(&self, value: &Value) -> Option<Flaw> {
        let history = self.history;
        let mut writers = vec![];
        for update in self.updates {
            let written = self.written(*update)?;
            if written == value || self.is_initial(written) && self.is_initial(value) {
                writers.push(*update);
            }
        }
        if !self.is_initial(value)
            && let Some(found) = self.without_source(value, &writers)
        {
            return Some(found);
        }
        let is_source = |write: &&u32| {
            !history.had_no_effect(**write as usize)
                && !history.precedes(self.read as usize, **write as usize)
        };
        let last = self.updates.iter().filter(|update| self.completed_before_read(**update));
        let last = *last.max_by_key(|update| history.invoked[**update as usize])?;
        let sources: Vec<u32> = writers.iter().filter(is_source).copied().collect();
        sources.iter().all(|source| history.precedes(*source as usize, last as usize)).then(|| {
            let (read, write) = (with_process(history, self.read), with_process(history, last));
            let reason = format!("{read} cannot be explained: {write} had already overwritten the value.");
            let source = sources.iter().max_by_key(|source| history.invoked[**source as usize]);
            flaw("stale read", reason, [self.read, last].into_iter().chain(source.copied()).collect())
        })
    }

    /// Explains a read of `value` if all its `writers` failed, or were invoked after the read returned.
    fn without_source(&self, value: &Value, writers: &[u32]) -> Option<Flaw> {
        let history = self.history;
        let effective = writers.iter().copied().filter(|write| !history.had_no_effect(*write as usize));
        let Some(first) = effective.min_by_key(|write| history.invoked[*write as usize]) else {
            return Some(unwritten_value(history, self.read, self.key, value, writers));
        };
        history
            .precedes(self.read as usize, first as usize)
            .then(|| read_from_future(history, self.read, first))
    }

    /// Explains a read of a set, a list or a text, unless the key also has other updates than insertions and
    /// removals of elements.
    fn elements(&self, result: &Value) -> Option<Flaw> {
        let history = self.history;
        let mut insertions: IndexMap<&Value, Vec<u32>, FxBuildHasher> = IndexMap::default();
        let mut removed: IndexSet<&Value, FxBuildHasher> = IndexSet::default();
        for update in self.updates.iter().copied() {
            match history.kind[update as usize] {
                Kind::ADD | Kind::BROADCAST | Kind::APPEND => {
                    insertions.entry(self.argument(update)).or_default().push(update);
                }
                _ if history.had_no_effect(update as usize) => {}
                Kind::REMOVE => removed.extend([self.argument(update)]),
                _ => return None,
            }
        }
        let initial = items(history.names.values.value(history.initial));
        let without_source =
            |item| self.without_source(item, insertions.get(item).map_or(&[], Vec::as_slice));
        if let Some(found) =
            items(result).iter().filter(|item| !initial.contains(item)).find_map(without_source)
        {
            return Some(found);
        }
        let present: IndexSet<&Value, FxBuildHasher> = items(result).iter().collect();
        let is_missing = |item: &Value| match (result, item) {
            (Value::Text(text), Value::Text(part)) => !text.contains(&**part),
            (Value::List(_) | Value::Null, _) => !present.contains(item) && !removed.contains(item),
            _ => false,
        };
        let missing = insertions.iter().filter(|(item, _)| is_missing(item)).flat_map(|(_, rows)| rows);
        let missed = missing.copied().find(|row| self.completed_before_read(*row))?;
        let (read, insertion) = (with_process(history, self.read), with_process(history, missed));
        let reason = format!("{read} misses {insertion}, which completed before the read was invoked.");
        Some(flaw("stale read", reason, vec![self.read, missed]))
    }
}

/// Builds the violation for a read that returned before `write`, the first write of its value, was invoked.
pub fn read_from_future(history: &History, read: u32, write: u32) -> Flaw {
    let reason =
        format!("{} returned before {} began.", with_process(history, read), with_process(history, write));
    flaw("read from the future", reason, vec![read, write])
}

/// Builds the violation for a read of a register whose value no operation can have written.
pub fn unwritten(history: &History, row: u32) -> Flaw {
    let (at, values) = (row as usize, &history.names.values);
    let is_write = |other: &u32| {
        let other = *other as usize;
        (history.key[other], history.argument[other]) == (history.key[at], history.result[at])
            && matches!(history.kind[other], Kind::WRITE | Kind::SWAP)
            || history.key[other] == history.key[at]
                && history.kind[other] == Kind::CAS
                && items(values.value(history.argument[other])).get(1)
                    == Some(values.value(history.result[at]))
    };
    let failed: Vec<u32> = (0..history.len() as u32).filter(is_write).collect();
    unwritten_value(history, row, values.value(history.key[at]), values.value(history.result[at]), &failed)
}

/// Builds the violation for a read of a value that was never written, or only by the `failed` operations.
fn unwritten_value(history: &History, row: u32, key: &Value, value: &Value, failed: &[u32]) -> Flaw {
    let from_key = if *key == Value::Null { String::new() } else { format!(" from {}", number::format(key)) };
    let describe = |write: u32| {
        let call = history.describe_short(write as usize);
        format!("{} by {}", call.trim_end_matches(" failed"), history.transaction_name(write))
    };
    let (anomaly, why) = match *failed {
        [] => ("read from nowhere", format!("never written{}", history.type_hint_of(value))),
        [write] => ("aborted read", format!("written only by the failed {}", describe(write))),
        [write, ..] => {
            ("aborted read", format!("written only by failed operations, such as {}", describe(write)))
        }
    };
    let (reader, value) = (history.transaction_name(row), number::format(value));
    let reason = format!("{reader} reads {value}{from_key}, which was {why}.");
    flaw(anomaly, reason, [row].into_iter().chain(failed.first().copied()).collect())
}
