//! The specification of a single register: plain, with compare-and-set, or as one key of a key-value store.
//!
//! The state is the ID of the value, so reads and writes only compare and copy integers. Only the operations
//! that compute new values (`append`, `increment`) need a table.
use std::sync::Arc;

use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::custom::SpecError;
use super::object::{Any, Facts, Object, signatures_of};
use super::{Spec, Subject, bad_operation};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, NEVER, NULL, Names, number};

/// A parsed register operation. Values are IDs, with the initial value normalized to [`NULL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Access {
    Read(u32),
    Write(u32),
    Cas {
        old: u32,
        new: u32,
    },
    /// A compare-and-set that failed because the register did not hold this value.
    CasFailed(u32),
    Swap {
        old: u32,
        new: u32,
    },
    /// A delete that returned a boolean. The boolean is ambiguous: it either tells whether a value existed
    /// (`there`), or is the deleted value (whose ID is `itself`).
    Delete {
        there: bool,
        itself: u32,
    },
    /// An append. The new value is known only if it was returned.
    Append {
        item: u32,
        returned: Option<u32>,
    },
    Add {
        by: i128,
        returned: Option<u32>,
    },
}

/// Interned values that are not in the history's table. Their IDs continue after those of that table.
type ExtraValues = IndexSet<Value, FxBuildHasher>;

/// Returns whether an operation constrains or changes the state of a register, or an error if it is invalid.
pub(super) fn constrains(subject: &Subject<'_>, row: u32) -> Result<bool, Error> {
    Ok(parse_op(subject, row, &mut ExtraValues::default())?.is_some())
}

fn canonical(history: &History, value: u32) -> u32 {
    if history.is_initial(value) { NULL } else { value }
}

/// Returns the ID of a value, interning it in `more` if the history does not contain it.
fn number(history: &History, more: &mut ExtraValues, value: &Value) -> u32 {
    let values = &history.names.values;
    match values.number(value) {
        Some(number) => canonical(history, number),
        None => (values.len() + more.insert_full(value.clone()).0) as u32,
    }
}

fn parse_op(subject: &Subject<'_>, row: u32, more: &mut ExtraValues) -> Result<Option<Access>, Error> {
    let Subject { history, spec, .. } = *subject;
    let at = row as usize;
    let ok = history.status[at] == Outcome::Ok;
    let result = canonical(history, history.result[at]);
    let returned = (ok && history.result[at] != NULL).then_some(result);
    let argument = history.argument[at];
    Ok(Some(match history.kind[at] {
        Kind::READ if !ok => return Ok(None),
        Kind::READ => Access::Read(result),
        Kind::WRITE if ok && returned_false(history, row) && history.result[at] != argument => {
            let problem = "the write returned false: mark it as failed, or record it as a cas if it compared";
            return Err(bad_operation(history, row, problem));
        }
        Kind::WRITE => Access::Write(canonical(history, argument)),
        Kind::CAS if *spec != Spec::Register => return cas(history, row, more).map(Some),
        _ if *spec != Spec::Kv => return Err(spec.unknown_kind(history, row)),
        Kind::DELETE => delete(subject, row),
        Kind::APPEND => Access::Append { item: argument, returned },
        Kind::INCREMENT => Access::Add { by: amount(history, row)?, returned },
        Kind::DECREMENT => Access::Add { by: amount(history, row)?.saturating_neg(), returned },
        Kind::SWAP => {
            let new = canonical(history, argument);
            if ok { Access::Swap { old: result, new } } else { Access::Write(new) }
        }
        _ => return Err(spec.unknown_kind(history, row)),
    }))
}

fn returned_false(history: &History, row: u32) -> bool {
    *history.names.values.value(history.result[row as usize]) == Value::Bool(false)
}

fn delete(subject: &Subject<'_>, row: u32) -> Access {
    let (history, result) = (subject.history, subject.history.result[row as usize]);
    match history.names.values.value(result) {
        _ if history.status[row as usize] != Outcome::Ok => Access::Write(NULL),
        Value::Null if !subject.deletes_return_value => Access::Write(NULL),
        Value::Bool(there) => Access::Delete { there: *there, itself: canonical(history, result) },
        _ => Access::Swap { old: canonical(history, result), new: NULL },
    }
}

fn cas(history: &History, row: u32, more: &mut ExtraValues) -> Result<Access, Error> {
    let (at, values) = (row as usize, &history.names.values);
    let Value::List(pair) = values.value(history.argument[at]) else {
        return Err(bad_operation(history, row, "a cas needs [expected, new]"));
    };
    let [old, new] = &**pair else {
        return Err(bad_operation(history, row, "a cas needs exactly two values, [expected, new]"));
    };
    let (old, new) = (number(history, more, old), number(history, more, new));
    match values.value(history.result[at]) {
        _ if history.status[at] == Outcome::Info => Ok(Access::Cas { old, new }),
        Value::Null | Value::Bool(true) => Ok(Access::Cas { old, new }),
        Value::Bool(false) => Ok(Access::CasFailed(old)),
        _ => Err(bad_operation(history, row, "a cas must return true, false or nothing")),
    }
}

/// Returns the amount of a counter update, which is one if the operation has no argument.
pub(crate) fn amount(history: &History, row: u32) -> Result<i128, Error> {
    let wrong = || bad_operation(history, row, "the amount must be an integer, or absent for 1");
    match history.names.values.value(history.argument[row as usize]) {
        Value::Null => Ok(1),
        by => number::as_integer(by).ok_or_else(wrong),
    }
}

/// Builds the register object for `rows`.
pub(super) fn object(subject: &Subject<'_>, rows: &[u32]) -> Result<Any, Error> {
    let cells = Cells::new(subject, rows, &[])?;
    Ok(if cells.computed.is_some() { Any::Other(Box::new(cells)) } else { Any::Cells(Box::new(cells)) })
}

/// One register with all its operations, as a state machine for the search.
pub struct Cells {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    /// The values that some operation reads or expects, or `None` if they cannot be listed.
    wanted: Option<IndexSet<u32, FxBuildHasher>>,
    more: ExtraValues,
    computed: Option<Computed>,
    /// For looking ahead: each value that only one operation writes, with that operation and those that need it.
    unique: IndexMap<u32, (Vec<u32>, Vec<u32>), FxBuildHasher>,
}

impl Cells {
    /// Builds the register for `rows`. `saw` has further values that scans observed in it.
    pub(super) fn new(subject: &Subject<'_>, rows: &[u32], saw: &[&Value]) -> Result<Self, Error> {
        let history = subject.history;
        let mut accesses = Vec::with_capacity(rows.len() + saw.len());
        let mut more = ExtraValues::default();
        for row in rows {
            accesses.extend(parse_op(subject, *row, &mut more)?);
        }
        accesses.extend(saw.iter().map(|value| Access::Read(number(history, &mut more, value))));
        let signatures = signatures_of(&accesses);
        let grows = |it: &Access| matches!(it, Access::Append { .. } | Access::Add { .. });
        let computed = accesses.iter().any(grows).then(|| Computed::new(history, rows, saw, &accesses));
        let mut wanted = IndexSet::with_hasher(FxBuildHasher);
        let mut exact = computed.is_none();
        for access in &accesses {
            match access {
                Access::Read(value) | Access::Cas { old: value, .. } | Access::Swap { old: value, .. } => {
                    wanted.insert(*value);
                }
                Access::CasFailed(_) | Access::Delete { .. } => exact = false,
                _ => {}
            }
        }
        Ok(Self {
            accesses,
            signatures,
            wanted: exact.then_some(wanted),
            more,
            computed,
            unique: IndexMap::default(),
        })
    }

    /// Lets a search skip the steps that overwrite a unique value before an operation has seen it.
    pub(crate) fn look_ahead(&mut self, history: &History, rows: &[u32]) {
        debug_assert!(self.computed.is_none(), "an append or an addition may restore any value");
        for (op, row) in (0..).zip(rows) {
            if let Some(value) = self.produces(op) {
                self.unique.entry(value).or_default().0.push(op);
            }
            if let Some(value) = self.requires(op).filter(|_| history.completed[*row as usize] != NEVER) {
                self.unique.entry(value).or_default().1.push(op);
            }
        }
        self.unique.retain(|_, (writers, readers)| writers.len() == 1 && !readers.is_empty());
    }

    /// Returns `true` if the written values other than null seldom repeat, so that looking ahead can help.
    pub(crate) fn has_mostly_unique_writes(&self) -> bool {
        let written =
            (0..self.accesses.len() as u32).filter_map(|op| self.produces(op)).filter(|value| *value != NULL);
        2 * written.clone().collect::<IndexSet<u32, FxBuildHasher>>().len() > written.count()
    }

    /// Returns the state in which the register holds `value`.
    pub(super) fn number(&mut self, history: &History, value: &Value) -> u32 {
        number(history, &mut self.more, value)
    }

    /// Returns `true` if no operation reads or expects this state. All such states are equivalent.
    pub(super) fn is_unread(&self, state: u32) -> bool {
        self.wanted.as_ref().is_some_and(|wanted| !wanted.contains(&state))
    }

    /// Returns `true` if some operation computes a new value from the old one.
    pub(super) fn computes(&self) -> bool {
        self.computed.is_some()
    }
}

impl Object for Cells {
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(NULL)
    }
    #[inline]
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        Ok(match self.accesses[op as usize] {
            Access::Read(value) => (value == state).then_some(state),
            Access::Write(value) => Some(value),
            Access::Cas { old, new } | Access::Swap { old, new } => (old == state).then_some(new),
            Access::CasFailed(old) => (old != state).then_some(state),
            Access::Delete { there, itself } => (there != (state == NULL) || itself == state).then_some(NULL),
            access => match &mut self.computed {
                None => None,
                Some(computed) => computed.step(&mut self.more, state, access, self.signatures[op as usize]),
            },
        })
    }
    #[inline]
    fn observes(&self, op: u32) -> bool {
        match self.accesses[op as usize] {
            Access::Read(_) | Access::CasFailed(_) => true,
            Access::Cas { old, new } | Access::Swap { old, new } => old == new,
            _ => false,
        }
    }
    #[inline]
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        let Some(wanted) = &self.wanted else { return true };
        match self.accesses[op as usize] {
            Access::Write(new) | Access::Cas { new, .. } | Access::Swap { new, .. } => wanted.contains(&new),
            _ => true,
        }
    }
    fn requires(&self, op: u32) -> Option<u32> {
        match self.accesses[op as usize] {
            Access::Read(value) | Access::Cas { old: value, .. } | Access::Swap { old: value, .. } => {
                Some(value)
            }
            _ => None,
        }
    }
    fn produces(&self, op: u32) -> Option<u32> {
        match self.accesses[op as usize] {
            Access::Write(new) | Access::Cas { new, .. } | Access::Swap { new, .. } => Some(new),
            Access::Delete { .. } => Some(NULL),
            _ => None,
        }
    }
    fn facts(&mut self) -> Option<Facts> {
        let (made, needed) = self.unique.values().cloned().unzip();
        (!self.unique.is_empty()).then_some(Facts { needed, made })
    }
    fn invalidated_fact(&self, state: u32, next: u32, _: u32) -> Option<u32> {
        self.unique.get_index_of(&state).filter(|_| next != state).map(|fact| fact as u32)
    }
    fn looks_ahead(&self) -> bool {
        !self.unique.is_empty() || self.is_append_only()
    }
    fn is_append_only(&self) -> bool {
        self.computed.is_some() && !self.accesses.iter().any(|it| matches!(it, Access::Add { .. }))
    }
    fn is_prefix(&self, state: u32, read: u32) -> bool {
        match (&self.computed, self.accesses[read as usize]) {
            (Some(computed), Access::Read(want)) => {
                state == want || begins(computed.value(&self.more, state), computed.value(&self.more, want))
            }
            _ => true,
        }
    }
    fn show(&self, history: &History, state: u32) -> String {
        let known = history.names.values.len();
        match state {
            NULL => history.show(history.initial),
            state if (state as usize) < known => history.show(state),
            state => {
                self.more.get_index(state as usize - known).map(number::format_nested).unwrap_or_default()
            }
        }
    }
}

/// Computes and memoizes the results of appends and increments.
struct Computed {
    names: Arc<Names>,
    initial: u32,
    known: IndexMap<(u32, u32), Option<u32>, FxBuildHasher>,
    /// The longest value that is read, if the register only has appends and reads. Every value that is read
    /// must be a prefix of it.
    longest: Option<Value>,
}

impl Computed {
    fn new(history: &History, rows: &[u32], saw: &[&Value], accesses: &[Access]) -> Self {
        let values = &history.names.values;
        let only_grows = |it: &Access| matches!(it, Access::Append { .. } | Access::Read(_));
        let longest = accesses.iter().all(only_grows).then(|| {
            let known =
                rows.iter().map(|row| *row as usize).filter(|row| history.status[*row] == Outcome::Ok);
            let results = known.map(|row| values.value(history.result[row]));
            let seen = results.chain(saw.iter().copied());
            seen.max_by_key(|it| length(it)).cloned().unwrap_or_default()
        });
        let (names, initial) = (history.names.clone(), history.initial);
        Self { names, initial, known: IndexMap::default(), longest }
    }

    fn value<'a>(&'a self, more: &'a ExtraValues, state: u32) -> &'a Value {
        let known = self.names.values.len();
        match state {
            NULL => self.names.values.value(self.initial),
            state if (state as usize) < known => self.names.values.value(state),
            state => more.get_index(state as usize - known).unwrap_or(&Value::Null),
        }
    }

    fn number(&self, more: &mut ExtraValues, value: Value) -> u32 {
        match self.names.values.number(&value) {
            Some(number) if number == self.initial => NULL,
            Some(number) => number,
            None => (self.names.values.len() + more.insert_full(value).0) as u32,
        }
    }

    fn step(&mut self, more: &mut ExtraValues, state: u32, access: Access, signature: u32) -> Option<u32> {
        if let Some(next) = self.known.get(&(state, signature)) {
            return *next;
        }
        let (value, returned) = match access {
            Access::Append { item, returned } => {
                (append(self.value(more, state), self.names.values.value(item)), returned)
            }
            Access::Add { by, returned } => (add(self.value(more, state), by), returned),
            _ => (None, None),
        };
        let possible = value.filter(|it| self.longest.as_ref().is_none_or(|longest| agree(longest, it)));
        let next =
            possible.map(|it| self.number(more, it)).filter(|it| returned.is_none_or(|want| want == *it));
        self.known.insert((state, signature), next);
        next
    }
}

fn length(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len(),
        Value::List(items) => items.len(),
        _ => 0,
    }
}

/// Returns `true` if appends can turn `start` into `whole`.
fn begins(start: &Value, whole: &Value) -> bool {
    match (start, whole) {
        (Value::Null, Value::Text(_) | Value::List(_)) => true,
        (Value::Text(start), Value::Text(whole)) => whole.starts_with(&**start),
        (Value::List(start), Value::List(whole)) => whole.starts_with(start),
        _ => start == whole,
    }
}

/// Returns `true` if one value is a prefix of the other, or if they are not both strings or both lists.
fn agree(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Text(one), Value::Text(other)) => one.starts_with(&**other) || other.starts_with(&**one),
        (Value::List(one), Value::List(other)) => one.starts_with(other) || other.starts_with(one),
        _ => true,
    }
}

/// Returns `held` with `more` appended, as the stores do it: strings are concatenated, and a list grows by
/// one item.
fn append(held: &Value, more: &Value) -> Option<Value> {
    match (held, more) {
        (Value::Null, Value::Text(_)) if !number::is_marked(more) => Some(more.clone()),
        (Value::Null, item) => Some([item.clone()].into_iter().collect()),
        (Value::Text(_), _) if [held, more].into_iter().any(number::is_marked) => None,
        (Value::Text(held), Value::Text(more)) => Some(Value::Text([&**held, &**more].concat().into())),
        (Value::List(items), item) => Some(items.iter().chain([item]).cloned().collect()),
        _ => None,
    }
}

fn add(held: &Value, by: i128) -> Option<Value> {
    let held = if *held == Value::Null { 0 } else { number::as_integer(held)? };
    held.checked_add(by).map(number::integer)
}
