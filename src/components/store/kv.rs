//! The key-value store.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::sorted::Position;
use distlab_sim::{SortedMap, Value, make_mut};

use super::key::{self, Key};
use super::{Answer, Op, Refusal};

/// A sorted map from keys to values. Clones are copy-on-write.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Kv(triomphe::Arc<SortedMap<Key, Value>>);

impl Kv {
    /// Returns the value of `key`; null if it has none.
    pub fn get(&self, key: &str) -> Value {
        self.position(key).map(|at| self.0.value_at(at).clone()).unwrap_or_default()
    }

    fn position(&self, key: &str) -> Option<Position> {
        key::position(&self.0, key)
    }

    /// Returns the keys and their values in ascending order, from `first` on if it is given.
    pub(super) fn pairs_from(&self, first: Option<&Arc<str>>) -> impl Iterator<Item = (&Arc<str>, &Value)> {
        let first = Key::from(first.cloned().unwrap_or_default());
        self.0.range(first..).map(|(key, value)| (&key.text, value))
    }

    /// Sets the value of `key`, and returns the previous one. Null removes the key.
    pub(super) fn set(&mut self, key: &Arc<str>, value: Value) -> Value {
        let (position, map) = (self.position(key), make_mut(&mut self.0));
        match (position, value) {
            (_, Value::Null) => map.remove(&Key::from(key.clone())).unwrap_or_default(),
            (Some(at), value) => std::mem::replace(map.value_at_mut(at), value),
            (None, value) => map.insert(key.clone().into(), value).unwrap_or_default(),
        }
    }

    /// Executes `op` and returns its result.
    pub fn apply(&mut self, op: &Op) -> Answer {
        match op {
            Op::Put { key, value } => {
                self.set(key, value.clone());
                Answer::Done
            }
            Op::Delete { key } => {
                self.set(key, Value::Null);
                Answer::Done
            }
            Op::Swap { key, value } => Answer::Value(self.set(key, value.clone())),
            Op::Cas { key, expected, value } => {
                let current = self.get(key);
                if current != *expected && current.canonical() != expected.canonical() {
                    return Answer::Cas { success: false, current };
                }
                self.set(key, value.clone());
                Answer::Cas { success: true, current: value.clone() }
            }
            Op::Append { key, value } => match append(self.get(key), value) {
                None => Answer::Refused(Refusal::WrongType),
                Some(longer) => {
                    self.set(key, longer.clone());
                    Answer::Value(longer)
                }
            },
            _ => self.query(op),
        }
    }

    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Get { key } => Answer::Value(self.get(key)),
            Op::Scan { key, count } => {
                let pairs = self.0.range(Key::from(key.clone())..).take(*count as usize);
                Answer::Pairs(pairs.map(|(key, value)| (key.text.clone(), value.clone())).collect())
            }
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }
}

/// Returns `current` with `more` appended, or `None` if their types do not allow it.
fn append(current: Value, more: &Value) -> Option<Value> {
    match (current.as_text(), more.as_text()) {
        (None, Some(_)) if current == Value::Null => Some(more.clone()),
        (Some(start), Some(end)) => {
            Some(Value::from(&*[start, end].concat())).filter(|it| it.as_text().is_some())
        }
        _ => current.with_item(more),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(50))]

        #[test]
        fn behaves_like_a_plain_map(steps in prop::collection::vec((0u8..4, 0i64..200), 0..2_000)) {
            let (mut kv, mut plain) = (Kv::default(), BTreeMap::new());
            for (value, (step, key)) in (0..).map(Value::Int).zip(steps) {
                let key: Arc<str> = format!("{}{key}", if key % 2 == 0 { "k" } else { "a longer key " }).into();
                let (found, expected) = match step {
                    0 => (kv.set(&key, Value::Null), plain.remove(&key)),
                    1 => (kv.get(&key), plain.get(&key).cloned()),
                    _ => (kv.set(&key, value.clone()), plain.insert(key, value)),
                };
                prop_assert_eq!(found, expected.unwrap_or_default());
            }
            prop_assert!(kv.0.iter().map(|(key, value)| (&key.text, value)).eq(&plain));
        }
    }

    fn key() -> Arc<str> {
        "k".into()
    }

    /// Applies `ops` to an empty store and returns the last result.
    fn last(ops: &[Op]) -> Answer {
        let mut kv = Kv::default();
        ops.iter().map(|op| kv.apply(op)).last().unwrap()
    }

    #[test]
    fn append_extends_strings_and_lists_and_refuses_numbers() {
        let append = |value: Value| Op::Append { key: key(), value };
        let put = |value: Value| Op::Put { key: key(), value };
        let list = |items: &[i64]| items.iter().map(|it| Value::from(*it)).collect::<Value>();
        for (ops, want) in [
            (vec![append("a".into()), append("b".into())], Answer::Value("ab".into())),
            (vec![append(1.into()), append(2.into())], Answer::Value(list(&[1, 2]))),
            (vec![put(list(&[])), append(1.into())], Answer::Value(list(&[1]))),
            (vec![put(1.into()), append(1.into())], Answer::Refused(Refusal::WrongType)),
            (vec![put("a".into()), append(1.into())], Answer::Refused(Refusal::WrongType)),
        ] {
            assert_eq!(last(&ops), want, "{ops:?}");
        }
    }

    #[test]
    fn cas_writes_only_if_the_expected_value_matches() {
        let cas = |expected: Value, value: Value| Op::Cas { key: key(), expected, value };
        let ended = |success, current: i64| Answer::Cas { success, current: current.into() };
        assert_eq!(last(&[cas(Value::Null, 1.into())]), ended(true, 1));
        assert_eq!(last(&[cas(Value::Null, 1.into()), cas(Value::Null, 2.into())]), ended(false, 1));
        assert_eq!(last(&[cas(Value::Null, 1.into()), cas(1.into(), 2.into())]), ended(true, 2));
    }

    #[test]
    fn swap_returns_the_old_value_and_null_deletes() {
        let swap = |value: Value| Op::Swap { key: key(), value };
        assert_eq!(last(&[swap(1.into()), swap(2.into())]), Answer::Value(1.into()));
        let mut kv = Kv::default();
        kv.apply(&swap(1.into()));
        kv.apply(&swap(Value::Null));
        assert_eq!(kv, Kv::default());
    }

    #[test]
    fn scan_reads_in_order_from_a_key_on() {
        let put = |key: &str| Op::Put { key: key.into(), value: 1.into() };
        let answer = last(&[put("c"), put("a"), put("d"), Op::Scan { key: "b".into(), count: 2 }]);
        let Answer::Pairs(pairs) = answer else { panic!("{answer:?}") };
        assert_eq!(pairs.iter().map(|(key, _)| &**key).collect::<Vec<_>>(), ["c", "d"]);
    }

    #[test]
    fn a_copy_does_not_see_later_writes() {
        let mut kv = Kv::default();
        kv.apply(&Op::Put { key: key(), value: 1.into() });
        let copy = kv.clone();
        kv.apply(&Op::Put { key: key(), value: 2.into() });
        assert_eq!((copy.get("k"), kv.get("k")), (1.into(), 2.into()));
    }
}
