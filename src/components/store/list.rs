//! Named append-only lists. Each read reveals the order of all earlier appends, which makes histories easy to
//! check (Kingsbury and Alvaro, *Elle*, 2020).
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, SortedMap, Value};

use super::{Answer, Op, Refusal};

/// The non-empty lists, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lists(Arc<SortedMap<Arc<str>, Chunked<Value>>>);

impl Lists {
    /// Executes `op` and returns its result. Unlike in the key-value store, an append returns no value.
    pub fn apply(&mut self, op: &Op) -> Answer {
        let Op::Append { key, value } = op else { return self.query(op) };
        Arc::make_mut(&mut self.0).entry(key.clone()).or_default().push(value.clone());
        Answer::Done
    }

    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Get { key } => {
                Answer::Value(self.0.get(key).map_or(Value::Null, |items| items.iter().cloned().collect()))
            }
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_keeps_items_in_append_order() {
        let mut lists = Lists::default();
        let get = Op::Get { key: "l".into() };
        let list = |items: &[i64]| Answer::Value(items.iter().map(|it| Value::from(*it)).collect());
        assert_eq!(lists.query(&get), Answer::Value(Value::Null));
        for value in [3, 1, 2] {
            assert_eq!(lists.apply(&Op::Append { key: "l".into(), value: value.into() }), Answer::Done);
        }
        assert_eq!(lists.apply(&get), list(&[3, 1, 2]));
        assert_eq!(lists.apply(&Op::Read), Answer::Refused(Refusal::Unsupported));
    }
}
