//! The table of interned values.
use distlab_sim::Value;
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

/// The ID of [`Value::Null`] in every table.
pub const NULL: u32 = 0;

/// Maps distinct values to consecutive IDs. ID 0 is null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    values: IndexSet<Value, FxBuildHasher>,
}

impl Default for Table {
    fn default() -> Self {
        Self { values: IndexSet::from_iter([Value::Null]) }
    }
}

impl Table {
    /// Returns the ID of a value, adding the value if it is new.
    pub fn intern(&mut self, value: Value) -> u32 {
        self.values.insert_full(value).0 as u32
    }

    /// Returns the ID of a value, if it has been interned.
    pub fn number(&self, value: &Value) -> Option<u32> {
        self.values.get_index_of(value).map(|it| it as u32)
    }

    /// Returns the value with this ID.
    pub fn value(&self, number: u32) -> &Value {
        &self.values[number as usize]
    }

    /// Returns the number of values, including null.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// Always returns `false`, because every table contains null.
    pub fn is_empty(&self) -> bool {
        false
    }
}
