//! The union of the values of siblings, with which a client resolves a conflict.
use std::collections::{BTreeMap, BTreeSet};

use distlab_sim::Value;
use distlab_sim::extended::{Container, Extended};

/// Returns the union of `values`.
///
/// Dicts give a dict with all their keys, and sets give a set. Any other values give one list of their
/// distinct items, where a value that is no list, tuple or set counts as one item.
pub fn union(values: &[Value]) -> Value {
    let kinds = || values.iter().map(|it| parts(it).0);
    let items = || values.iter().flat_map(|it| parts(it).1);
    match kinds().next().flatten() {
        Some(Container::Dict) if kinds().all(|it| it == Some(Container::Dict)) => union_of_dicts(items()),
        Some(kind) if kinds().all(|it| matches!(it, Some(Container::Set | Container::FrozenSet))) => {
            Value::container(kind, unique(items()))
        }
        _ => {
            let items = values.iter().flat_map(|value| match parts(value) {
                (Some(Container::Dict), _) => std::slice::from_ref(value),
                (_, items) => items,
            });
            unique(items).collect()
        }
    }
}

/// Returns the type of container and the items of a value. A scalar is its own only item.
fn parts(value: &Value) -> (Option<Container>, &[Value]) {
    let Value::List(all) = value else { return (None, std::slice::from_ref(value)) };
    match value.extended() {
        Some(Extended::Container(kind, items)) => (Some(kind), items),
        _ => (None, all),
    }
}

/// Returns the first occurrence of each value, by its canonical form.
fn unique<'a>(values: impl Iterator<Item = &'a Value>) -> impl Iterator<Item = Value> {
    let mut known = BTreeSet::new();
    values.filter(move |it| known.insert(it.canonical())).cloned()
}

/// Builds a dict from alternating keys and values, in which a key may occur several times.
fn union_of_dicts<'a>(mut items: impl Iterator<Item = &'a Value>) -> Value {
    let mut index = BTreeMap::new();
    let mut entries: Vec<(&Value, Vec<&Value>)> = Vec::new();
    while let (Some(key), Some(value)) = (items.next(), items.next()) {
        let at = *index.entry(key.canonical()).or_insert(entries.len());
        if at == entries.len() {
            entries.push((key, Vec::new()));
        }
        entries[at].1.push(value);
    }
    let entries = entries.into_iter().flat_map(|(key, values)| [key.clone(), merge_entry(&values)]);
    Value::container(Container::Dict, entries)
}

/// Merges the values that dicts have for one key: the largest if all are numbers, and otherwise their union.
fn merge_entry(values: &[&Value]) -> Value {
    let mut values: Vec<Value> = unique(values.iter().copied()).collect();
    if values.len() > 1 && values.iter().any(|it| number(it).is_none()) {
        return union(&values);
    }
    // Integers that round to the same float are ordered by the values themselves.
    values.sort_by(|a, b| number(a).unwrap_or(0.0).total_cmp(&number(b).unwrap_or(0.0)).then(a.cmp(b)));
    values.pop().unwrap_or_default()
}

fn number(value: &Value) -> Option<f64> {
    match (value, value.extended()) {
        (Value::Int(it), _) => Some(*it as f64),
        (_, Some(Extended::Float(it))) => Some(it),
        _ => None,
    }
}
