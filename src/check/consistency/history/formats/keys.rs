//! Telling `[key value]` from a value that is a list.
//!
//! `jepsen.independent` runs a test on many keys at once and gives every operation the value `[key value]`, which is
//! printed like any list. An operation that is given nothing tells: a read is invoked with `[key nil]`, and without keys
//! with `nil`. So does a `cas`, whose value is `[old new]` or `[key [old new]]`.
use distlab_sim::Value;

use super::Fault;
use crate::consistency::history::{Kind, NULL, Table};

/// What the operations of a log say about whether their values are `[key value]`.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// Where somebody was asked with `[key nil]`, and where with a value that is no pair.
    keyed: Option<usize>,
    plain: Option<usize>,
    /// Where an answer is a pair, and nothing says which.
    unclear: Option<usize>,
}

impl Evidence {
    /// An operation was given this value, or, if it was only seen to complete, has it.
    pub fn see(&mut self, kind: Kind, value: &Value, completed_only: bool, at: usize) {
        let says = match pair(value) {
            None => Some(false),
            Some((_, Value::List(inner))) if kind == Kind::CAS => Some(inner.len() == 2),
            Some(_) if kind == Kind::CAS => Some(false),
            Some((_, Value::Null)) if !completed_only && is_given_nothing(kind) => Some(true),
            Some(_) => None,
        };
        match says {
            Some(true) => self.keyed = self.keyed.or(Some(at)),
            Some(false) => self.plain = self.plain.or(Some(at)),
            None if completed_only && is_given_nothing(kind) => self.unclear = self.unclear.or(Some(at)),
            None => {}
        }
    }

    /// Whether values are `[key value]`.
    pub fn judge(&self) -> Result<bool, Fault> {
        let say = "say keyed=True or keyed=False";
        match (self.keyed, self.plain, self.unclear) {
            (Some(keyed), Some(plain), _) => {
                let problem =
                    "some values of this log are [key value], as where a read is given [key nil]; this one";
                let other = if plain > keyed { "is not" } else { "is, and others are not" };
                Err(Fault { at: plain.max(keyed), problem: format!("{problem} {other}: {say}") })
            }
            (Some(_), None, _) => Ok(true),
            (None, None, Some(at)) => {
                let problem =
                    format!("[key value], or a value that is a list? Nothing in the log tells: {say}");
                Err(Fault { at, problem })
            }
            (None, _, _) => Ok(false),
        }
    }
}

/// Whether an operation may be given nothing but its key.
fn is_given_nothing(kind: Kind) -> bool {
    only_asks(kind) || matches!(kind, Kind::ACQUIRE | Kind::RELEASE)
}

/// Whether an operation is never given anything but its key: what stands there is what came back.
pub(super) fn only_asks(kind: Kind) -> bool {
    matches!(kind, Kind::READ | Kind::DEQUEUE | Kind::POP | Kind::PEEK | Kind::HOLDER)
}

fn pair(value: &Value) -> Option<(&Value, &Value)> {
    match value {
        Value::List(items) if items.len() == 2 => Some((&items[0], &items[1])),
        _ => None,
    }
}

/// The numbers of key and value of a pair; of anything else no key, and the whole.
pub(super) fn part(values: &mut Table, number: u32) -> (u32, u32) {
    match pair(values.value(number)).map(|(key, value)| (key.clone(), value.clone())) {
        Some((key, value)) => (values.intern(key), values.intern(value)),
        None => (NULL, number),
    }
}
