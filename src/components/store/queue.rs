//! Named FIFO queues.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Value};

use super::{Answer, Op, Refusal};

/// The non-empty queues, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Queues(Arc<SortedMap<Arc<str>, VecDeque<Value>>>);

impl Queues {
    /// Executes `op` and returns its result.
    pub fn apply(&mut self, op: &Op) -> Answer {
        match op {
            Op::Enqueue { key, value } => {
                Arc::make_mut(&mut self.0).entry(key.clone()).or_default().push_back(value.clone());
                Answer::Done
            }
            Op::Dequeue { key } if self.0.contains_key(key) => {
                let queues = Arc::make_mut(&mut self.0);
                let queue = queues.get_mut(key);
                let (first, empty) = queue.map_or((None, true), |it| (it.pop_front(), it.is_empty()));
                if empty {
                    queues.remove(key);
                }
                Answer::Value(first.unwrap_or_default())
            }
            Op::Dequeue { .. } => Answer::Value(Value::Null),
            _ => self.query(op),
        }
    }

    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Peek { key } => {
                Answer::Value(self.0.get(key).and_then(|it| it.front()).cloned().unwrap_or_default())
            }
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_dequeued_in_fifo_order() {
        let mut queues = Queues::default();
        let enqueue = |key: &str, value: i64| Op::Enqueue { key: key.into(), value: value.into() };
        let dequeue = Op::Dequeue { key: "q".into() };
        [enqueue("q", 1), enqueue("q", 2), enqueue("r", 3)].iter().for_each(|op| {
            assert_eq!(queues.apply(op), Answer::Done);
        });
        assert_eq!(queues.query(&Op::Peek { key: "q".into() }), Answer::Value(1.into()));
        for want in [Value::from(1), Value::from(2), Value::Null, Value::Null] {
            assert_eq!(queues.apply(&dequeue), Answer::Value(want));
        }
        assert_eq!(queues.query(&dequeue), Answer::Refused(Refusal::Unsupported));
        queues.apply(&Op::Dequeue { key: "r".into() });
        assert_eq!(queues, Queues::default(), "an empty queue is removed");
    }
}
