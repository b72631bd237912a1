//! The operations of a transaction at one participant, and their tentative execution before the vote.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Value};

use super::Answers;

/// A key in a participant's store.
pub type Key = Arc<str>;

/// A map from keys to values. A missing key reads as null.
pub type Values = BTreeMap<Key, Value>;

/// One operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Op {
    /// Reads a key.
    Get {
        /// The key to read.
        key: Key,
    },
    /// Writes a key.
    Put {
        /// The key to write.
        key: Key,
        /// The new value.
        value: Value,
    },
    /// Appends an item to the list stored at a key.
    Append {
        /// The key that holds the list.
        key: Key,
        /// The item to append.
        value: Value,
    },
    /// Adds to the integer stored at a key (0 if the key is missing). Returns the previous value.
    Add {
        /// The key that holds the integer.
        key: Key,
        /// The amount to add; may be negative.
        by: i64,
        /// Lower bound for the sum. The participant votes NO if the sum would be smaller, as for an overdrawn
        /// account.
        #[serde(default)]
        least: Option<i64>,
    },
    /// Always fails, which makes the participant vote NO.
    Refuse,
}

/// All operations of a transaction at one participant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// The participant that executes the operations.
    pub node: NodeId,
    /// The operations, in execution order.
    pub ops: Arc<[Op]>,
}

/// The result of executing a transaction tentatively at one participant, without applying its writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Staged {
    /// All keys that the transaction reads or writes.
    pub keys: BTreeSet<Key>,
    /// The values that a commit will write.
    pub writes: Values,
    /// The values that were read.
    pub answers: Answers,
}

impl Op {
    /// Returns the key that the operation accesses, or `None` for `Refuse`.
    pub fn key(&self) -> Option<&Key> {
        match self {
            Self::Get { key } | Self::Put { key, .. } | Self::Append { key, .. } | Self::Add { key, .. } => {
                Some(key)
            }
            Self::Refuse => None,
        }
    }

    /// Returns `true` if the operation returns the value that it read.
    pub fn answers(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::Add { .. })
    }
}

/// Executes `ops` tentatively against `values`; each operation sees the writes of the earlier ones. Returns
/// `None` if one fails.
pub fn stage(values: &Values, ops: &[Op]) -> Option<Staged> {
    let mut staged = Staged::default();
    let mut answers = Vec::new();
    for op in ops {
        let key = op.key()?;
        staged.keys.insert(key.clone());
        let current = staged.writes.get(key).or_else(|| values.get(key)).cloned().unwrap_or_default();
        let new = match op {
            Op::Get { .. } => None,
            Op::Put { value, .. } => Some(value.clone()),
            Op::Append { value, .. } => Some(current.with_item(value)?),
            Op::Add { by, least, .. } => Some(sum(&current, *by, *least)?),
            Op::Refuse => return None,
        };
        if op.answers() {
            answers.push(current);
        }
        if let Some(new) = new {
            staged.writes.insert(key.clone(), new);
        }
    }
    staged.answers = answers.into();
    Some(staged)
}

fn sum(current: &Value, by: i64, least: Option<i64>) -> Option<Value> {
    let current = match current {
        Value::Null => 0,
        Value::Int(number) => *number,
        _ => return None,
    };
    current.checked_add(by).filter(|sum| least.is_none_or(|least| *sum >= least)).map(Value::Int)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(pairs: &[(&str, i64)]) -> Values {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }
    fn add(key: &str, by: i64, least: Option<i64>) -> Op {
        Op::Add { key: key.into(), by, least }
    }

    #[test]
    fn an_operation_sees_earlier_writes() {
        let put = Op::Put { key: "x".into(), value: 5.into() };
        let get = Op::Get { key: "x".into() };
        let staged = stage(&values(&[("x", 1)]), &[get.clone(), put, add("x", 2, None), get]).unwrap();
        assert_eq!(staged.answers.to_vec(), [1.into(), 5.into(), 7.into()]);
        assert_eq!(staged.writes, values(&[("x", 7)]));
        assert_eq!(staged.keys.len(), 1);
    }

    #[test]
    fn a_failing_operation_stages_nothing() {
        let current = values(&[("x", 3)]);
        assert_eq!(stage(&current, &[add("x", -4, Some(0))]), None);
        assert!(stage(&current, &[add("x", -3, Some(0))]).is_some());
        assert_eq!(stage(&current, &[add("x", i64::MAX, None)]), None);
        assert_eq!(stage(&current, &[Op::Append { key: "x".into(), value: 1.into() }]), None);
        assert_eq!(stage(&current, &[Op::Refuse]), None);
    }
}
