//! A counter: the simplest state machine that reveals a command that was executed twice.
use distlab_data::{Deserialize, Serialize};

use super::{Answer, Op, Refusal};

/// An integer counter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Counter(pub i64);

impl Counter {
    /// Executes `op` and returns its result.
    pub fn apply(&mut self, op: &Op) -> Answer {
        let Op::Add { by } = op else { return self.query(op) };
        match self.0.checked_add(*by) {
            None => Answer::Refused(Refusal::Overflow),
            Some(sum) => {
                self.0 = sum;
                Answer::Value(sum.into())
            }
        }
    }
    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Read => Answer::Value(self.0.into()),
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_and_refuses_to_wrap_around() {
        let mut counter = Counter::default();
        assert_eq!(counter.apply(&Op::Add { by: i64::MAX }), Answer::Value(i64::MAX.into()));
        assert_eq!(counter.apply(&Op::Add { by: 1 }), Answer::Refused(Refusal::Overflow));
        assert_eq!(counter.apply(&Op::Read), Answer::Value(i64::MAX.into()));
        assert_eq!(counter.query(&Op::Add { by: -1 }), Answer::Refused(Refusal::Unsupported));
    }
}
