//! The interface between the searches and a specification, in which states and operations are integer IDs.
use std::hash::Hash;
use std::ops::Range;

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::cells::Cells;
use super::custom::SpecError;
use crate::consistency::history::History;

/// One independent object with its operations, which are numbered in order of invocation.
pub trait Object {
    /// Returns the initial state.
    fn initial(&mut self) -> Result<u32, SpecError>;
    /// Returns the state after `op`, or `None` if the result of `op` is illegal in `state`.
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError>;
    /// Returns `true` if `op` is read-only: it leaves every state in which it is legal unchanged.
    fn observes(&self, op: u32) -> bool;
    /// Returns the signature of `op`. Operations with equal signatures are interchangeable.
    fn signature(&self, op: u32) -> u32;
    /// Returns `false` if no other operation could observe the effect of `op`. A search ignores such an
    /// operation if it is indeterminate.
    fn is_relevant(&self, op: u32) -> bool;
    /// Returns the state that `op` requires, if it is legal in exactly one state.
    fn requires(&self, op: u32) -> Option<u32> {
        let _ = op;
        None
    }
    /// Returns the state that `op` produces, if that does not depend on the previous state.
    fn produces(&self, op: u32) -> Option<u32> {
        let _ = op;
        None
    }
    /// Returns `true` if the state only grows by appends, except where an operation [`produces`](Self::produces) a
    /// new one. The result of each remaining read must then extend either the current state or a state that a
    /// remaining operation produces.
    fn is_append_only(&self) -> bool {
        false
    }
    /// Returns `true` if `state` is a prefix of the result of `read`. Called only if the object
    /// [is append-only](Self::is_append_only).
    fn is_prefix(&self, state: u32, read: u32) -> bool {
        let _ = (state, read);
        true
    }
    /// Returns the indices of the cells that `op` reads or writes, or `None` unless the object consists of
    /// independent cells, such as the keys of a map. Two operations commute unless one of them writes a cell
    /// that the other accesses.
    fn cells(&self, op: u32) -> Option<Range<u32>> {
        let _ = op;
        None
    }
    /// Returns the facts ("this cell holds this value") that operations depend on, if the object tracks any.
    fn facts(&mut self) -> Option<Facts> {
        None
    }
    /// Returns the fact that `op` invalidates by changing `state` to `next`. Called only if there are
    /// [facts](Self::facts).
    fn invalidated_fact(&self, state: u32, next: u32, op: u32) -> Option<u32> {
        let _ = (state, next, op);
        None
    }
    /// Returns the approximate memory use of the states in bytes, or 0 if it is negligible.
    fn bytes(&self) -> usize {
        0
    }
    /// Formats a state for messages.
    fn show(&self, history: &History, state: u32) -> String;
    /// Returns `true` if a search may skip legal steps because later operations rule them out.
    fn looks_ahead(&self) -> bool {
        self.is_append_only()
    }
}

/// Facts of the form "this cell holds this value", indexed by ID. A fact is invalidated when its cell is
/// overwritten.
#[derive(Debug, Default)]
pub struct Facts {
    /// For each fact, the operations that are legal only while it holds.
    pub needed: Vec<Vec<u32>>,
    /// For each fact, the operations that can establish it.
    pub made: Vec<Vec<u32>>,
}

/// The object of a partition. Registers have their own variant so that the search can be monomorphized for
/// them.
pub enum Any {
    /// A register, which uses static dispatch.
    Cells(Box<Cells>),
    /// Any other object, which uses dynamic dispatch.
    Other(Box<dyn Object + Send>),
}

impl<O: Object + ?Sized> Object for Box<O> {
    fn initial(&mut self) -> Result<u32, SpecError> {
        (**self).initial()
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        (**self).step(state, op)
    }
    fn observes(&self, op: u32) -> bool {
        (**self).observes(op)
    }
    fn signature(&self, op: u32) -> u32 {
        (**self).signature(op)
    }
    fn is_relevant(&self, op: u32) -> bool {
        (**self).is_relevant(op)
    }
    fn requires(&self, op: u32) -> Option<u32> {
        (**self).requires(op)
    }
    fn produces(&self, op: u32) -> Option<u32> {
        (**self).produces(op)
    }
    fn is_append_only(&self) -> bool {
        (**self).is_append_only()
    }
    fn is_prefix(&self, state: u32, read: u32) -> bool {
        (**self).is_prefix(state, read)
    }
    fn cells(&self, op: u32) -> Option<Range<u32>> {
        (**self).cells(op)
    }
    fn facts(&mut self) -> Option<Facts> {
        (**self).facts()
    }
    fn invalidated_fact(&self, state: u32, next: u32, op: u32) -> Option<u32> {
        (**self).invalidated_fact(state, next, op)
    }
    fn bytes(&self) -> usize {
        (**self).bytes()
    }
    fn show(&self, history: &History, state: u32) -> String {
        (**self).show(history, state)
    }
    fn looks_ahead(&self) -> bool {
        (**self).looks_ahead()
    }
}

/// Returns an ID for each operation, such that equal operations have the same ID.
pub fn signatures_of<T: Hash + Eq>(accesses: &[T]) -> Vec<u32> {
    let mut numbers = IndexMap::with_hasher(FxBuildHasher);
    let number = |access| {
        let next = numbers.len() as u32;
        *numbers.entry(access).or_insert(next)
    };
    accesses.iter().map(number).collect()
}

impl Any {
    /// Converts the object into a trait object.
    pub fn boxed(self) -> Box<dyn Object + Send> {
        match self {
            Self::Cells(cells) => cells,
            Self::Other(object) => object,
        }
    }
}
