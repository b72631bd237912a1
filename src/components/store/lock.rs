//! A lock service with fencing tokens (Burrows, *Chubby*, 2006, section 2.4).
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Value};

use super::{Answer, Op, Refusal};

/// Named locks and their holders.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Locks {
    held: Arc<SortedMap<Arc<str>, Holder>>,
    /// The last fencing token issued. A holder presents its token to the protected resource, which can reject
    /// it once it has seen a later one.
    token: i64,
}

/// The holder of a lock, with its fencing token.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Holder {
    owner: Value,
    token: i64,
}

impl Locks {
    /// Executes `op` and returns its result.
    pub fn apply(&mut self, op: &Op) -> Answer {
        match op {
            Op::Acquire { owner: Value::Null, .. } => Answer::Refused(Refusal::Unsupported),
            Op::Acquire { key, .. } if self.held.contains_key(key) => Answer::Refused(Refusal::Held),
            Op::Acquire { key, owner } => {
                self.token += 1;
                let holder = Holder { owner: owner.clone(), token: self.token };
                Arc::make_mut(&mut self.held).insert(key.clone(), holder);
                Answer::Value(self.token.into())
            }
            Op::Release { key, owner } if self.held.get(key).is_some_and(|it| it.owner == *owner) => {
                Arc::make_mut(&mut self.held).remove(key);
                Answer::Done
            }
            Op::Release { .. } => Answer::Refused(Refusal::NotHeld),
            _ => self.query(op),
        }
    }

    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Holder { key } => Answer::Value(
                self.held
                    .get(key)
                    .map_or(Value::Null, |it| [it.owner.clone(), it.token.into()].into_iter().collect()),
            ),
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_has_one_holder_and_tokens_increase() {
        let mut locks = Locks::default();
        let acquire = |key: &str, owner: &str| Op::Acquire { key: key.into(), owner: owner.into() };
        let release = |key: &str, owner: &str| Op::Release { key: key.into(), owner: owner.into() };
        let holder = Op::Holder { key: "l".into() };
        assert_eq!(locks.apply(&acquire("l", "ann")), Answer::Value(1.into()));
        assert_eq!(locks.apply(&acquire("l", "bob")), Answer::Refused(Refusal::Held));
        assert_eq!(locks.apply(&acquire("l", "ann")), Answer::Refused(Refusal::Held));
        assert_eq!(locks.apply(&acquire("m", "bob")), Answer::Value(2.into()));
        let null_owner = Op::Acquire { key: "n".into(), owner: Value::Null };
        assert_eq!(
            locks.apply(&null_owner),
            Answer::Refused(Refusal::Unsupported),
            "null is reserved for a free lock"
        );
        assert_eq!(locks.apply(&release("l", "bob")), Answer::Refused(Refusal::NotHeld));
        assert_eq!(locks.query(&holder), Answer::Value(["ann".into(), 1.into()].into_iter().collect()));
        assert_eq!(locks.apply(&release("l", "ann")), Answer::Done);
        assert_eq!(locks.apply(&release("l", "ann")), Answer::Refused(Refusal::NotHeld));
        assert_eq!(locks.query(&holder), Answer::Value(Value::Null));
        assert_eq!(locks.apply(&acquire("l", "bob")), Answer::Value(3.into()));
        assert_eq!(locks.apply(&Op::Read), Answer::Refused(Refusal::Unsupported));
    }
}
