//! Infers whether the values in a log are pairs `[key value]` or plain lists.
//!
//! `jepsen.independent` runs a test on many keys at once and gives every operation the value `[key value]`,
//! which is printed like any other list. Operations without an argument reveal the format: a read is invoked
//! with `[key nil]` in a keyed log, and with `nil` otherwise. So does a `cas`, whose value is
//! `[key [old new]]` or `[old new]`.
use distlab_sim::Value;

use super::Fault;
use crate::consistency::history::{Kind, NULL, Table};

/// Evidence on whether the values of a log have the form `[key value]`. Each field is the byte offset of the
/// first event of the kind that it describes, or `None` if there was none.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// An event whose value must be keyed, such as a read invoked with `[key nil]`.
    keyed: Option<usize>,
    /// An event whose value cannot be keyed.
    plain: Option<usize>,
    /// A completion without an invocation whose value is a pair, and so is ambiguous.
    unclear: Option<usize>,
}

impl Evidence {
    /// Records the value of an invocation, or that of a completion without an invocation (`completed_only`).
    pub fn see(&mut self, kind: Kind, value: &Value, completed_only: bool, at: usize) {
        let implies_keyed = match pair(value) {
            None => Some(false),
            Some((_, Value::List(inner))) if kind == Kind::CAS => Some(inner.len() == 2),
            Some(_) if kind == Kind::CAS => Some(false),
            Some((_, Value::Null)) if !completed_only && may_lack_argument(kind) => Some(true),
            Some(_) => None,
        };
        match implies_keyed {
            Some(true) => self.keyed = self.keyed.or(Some(at)),
            Some(false) => self.plain = self.plain.or(Some(at)),
            None if completed_only && may_lack_argument(kind) => self.unclear = self.unclear.or(Some(at)),
            None => {}
        }
    }

    /// Returns whether the values have the form `[key value]`, or an error if the evidence is contradictory
    /// or ambiguous.
    pub fn is_keyed(&self) -> Result<bool, Fault> {
        let hint = "pass keyed=True or keyed=False (on the command line, --keyed or --no-keyed)";
        match (self.keyed, self.plain, self.unclear) {
            (Some(keyed), Some(plain), _) => {
                let problem =
                    "some values of this log are [key value], as in a read invoked with [key nil]; this one";
                let other = if plain > keyed { "is not" } else { "is, and others are not" };
                Err(Fault { at: plain.max(keyed), problem: format!("{problem} {other}: {hint}") })
            }
            (Some(_), None, _) => Ok(true),
            (None, None, Some(at)) => {
                let problem = format!("this value could be [key value] or a plain list: {hint}");
                Err(Fault { at, problem })
            }
            (None, _, _) => Ok(false),
        }
    }
}

/// Returns `true` if an operation of this kind may be invoked without an argument.
fn may_lack_argument(kind: Kind) -> bool {
    has_no_argument(kind) || matches!(kind, Kind::ACQUIRE | Kind::RELEASE)
}

/// Returns `true` if an operation of this kind never has an argument, so that its value is its result.
pub(super) fn has_no_argument(kind: Kind) -> bool {
    matches!(kind, Kind::READ | Kind::DEQUEUE | Kind::POP | Kind::PEEK | Kind::HOLDER)
}

fn pair(value: &Value) -> Option<(&Value, &Value)> {
    match value {
        Value::List(items) if items.len() == 2 => Some((&items[0], &items[1])),
        _ => None,
    }
}

/// Splits a pair into the IDs of its key and its value. Any other value is returned unchanged, with the key
/// [`NULL`].
pub(super) fn part(values: &mut Table, number: u32) -> (u32, u32) {
    match pair(values.value(number)).map(|(key, value)| (key.clone(), value.clone())) {
        Some((key, value)) => (values.intern(key), values.intern(value)),
        None => (NULL, number),
    }
}
