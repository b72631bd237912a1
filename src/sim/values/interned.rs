//! A serde adapter that lets equal values share their memory. In a run, the tiers of a system share each request.
use std::cell::RefCell;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use serde::{Deserialize, Deserializer};

use super::value::Value;
pub use super::value::basic::Write;

thread_local! { static KNOWN: RefCell<Option<FxHashSet<Value>>> = const { RefCell::new(None) } }

/// Runs `load`, and interns the values that it deserializes through this adapter.
pub fn during<R>(load: impl FnOnce() -> R) -> R {
    let outer = KNOWN.replace(Some(FxHashSet::default()));
    let loaded = load();
    KNOWN.set(outer);
    loaded
}

/// A value that was deserialized and interned.
#[derive(Debug)]
pub struct Read<T>(pub T);

impl<'de> Deserialize<'de> for Read<Value> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(|value| Self(intern(value)))
    }
}

impl<'de> Deserialize<'de> for Read<Option<Arc<str>>> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = intern(Option::<Arc<str>>::deserialize(deserializer)?.into());
        Ok(Self(if let Value::Text(text) = value { Some(text) } else { None }))
    }
}

/// Returns the first equal value of the present load.
fn intern(value: Value) -> Value {
    KNOWN.with_borrow_mut(|known| {
        let Some(known) = known.as_mut().filter(|_| value != Value::Null) else { return value };
        known.get(&value).cloned().unwrap_or_else(|| {
            known.insert(value.clone());
            value
        })
    })
}
