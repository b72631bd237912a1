//! The specifications of sets, queues, stacks and append-only lists.
use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::arena::{Arrays, EMPTY, Lists};
use super::custom::SpecError;
use super::object::{Object, signatures_of};
use super::{Constraint, Spec, Subject, bad_operation};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind, NULL, number};

/// A parsed operation on a collection. Elements are value IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Access {
    /// Inserts an element. For a set, the result may say whether it was new.
    Put(u32, Option<bool>),
    /// Removes an element from a set. The result may say whether it was present.
    Remove(u32, Option<bool>),
    Contains(u32, bool),
    /// Removes the next element, which must be this value (null for an empty collection).
    Take(u32),
    /// Removes the next element, with an unknown result.
    TakeAny,
    /// Reads the next element without removing it. It must be this value (null for an empty collection).
    Peek(u32),
    /// Reads all elements, and returns the list with this ID.
    Read(u32),
    /// Appends an element and returns the whole list, as (element, list ID).
    Append(u32, u32),
}

/// A placeholder for any element that no operation observes. It is not a valid value ID.
const UNSEEN: u32 = u32::MAX;

/// Returns whether an operation constrains or changes the state of a collection, or an error if it is
/// invalid.
pub(super) fn constrains(history: &History, spec: &Spec, row: u32) -> Result<bool, Error> {
    Ok(parse_op(history, spec, row)?.is_some())
}

fn parse_op(history: &History, spec: &Spec, row: u32) -> Result<Option<Access>, Error> {
    let at = row as usize;
    let (argument, result) = (history.argument[at], history.result[at]);
    let ok = history.status[at] == Outcome::Ok;
    let returned = || match history.names.values.value(result) {
        Value::Bool(returned) if ok => Ok(Some(*returned)),
        Value::Null => Ok(None),
        _ if !ok => Ok(None),
        _ => Err(bad_operation(history, row, "it must return true, false or nothing")),
    };
    Ok(Some(match (spec, history.kind[at]) {
        (Spec::Set, Kind::ADD | Kind::BROADCAST) => Access::Put(argument, returned()?),
        (Spec::Set, Kind::REMOVE) => Access::Remove(argument, returned()?),
        (Spec::Set, Kind::CONTAINS) => match returned()? {
            Some(is_present) => Access::Contains(argument, is_present),
            None if ok => return Err(bad_operation(history, row, "it must return true or false")),
            None => return Ok(None),
        },
        (Spec::Set | Spec::List, Kind::READ) if !ok => return Ok(None),
        (Spec::Set | Spec::List, Kind::READ) => match history.names.values.value(result) {
            Value::Null | Value::List(_) => Access::Read(result),
            _ => return Err(bad_operation(history, row, "it must return a list")),
        },
        (Spec::List, Kind::APPEND) if ok && matches!(history.names.values.value(result), Value::List(_)) => {
            Access::Append(argument, result)
        }
        (Spec::List, Kind::APPEND) | (Spec::Queue, Kind::ENQUEUE) | (Spec::Stack, Kind::PUSH) => {
            // Some logs repeat the argument as the result.
            if ok
                && result != argument
                && !matches!(history.names.values.value(result), Value::Null | Value::Bool(true))
            {
                return Err(bad_operation(
                    history,
                    row,
                    "it must return true or nothing; record it as failed if it was refused",
                ));
            }
            Access::Put(argument, None)
        }
        (Spec::Queue, Kind::DEQUEUE) | (Spec::Stack, Kind::POP) if ok => Access::Take(result),
        (Spec::Queue, Kind::DEQUEUE) | (Spec::Stack, Kind::POP) => Access::TakeAny,
        (Spec::Queue | Spec::Stack, Kind::PEEK) if ok => Access::Peek(result),
        (Spec::Queue | Spec::Stack, Kind::PEEK) => return Ok(None),
        _ => return Err(spec.unknown_kind(history, row)),
    }))
}

fn accesses(history: &History, spec: &Spec, rows: &[u32]) -> Result<Vec<Access>, Error> {
    let mut accesses = Vec::with_capacity(rows.len());
    for row in rows {
        accesses.extend(parse_op(history, spec, *row)?);
    }
    Ok(accesses)
}

fn items(history: &History, list: u32) -> &[Value] {
    match history.names.values.value(list) {
        Value::List(items) => items,
        _ => &[],
    }
}

fn format_elements(history: &History, items: impl IntoIterator<Item = u32>) -> String {
    let known = history.names.values.len() as u32;
    let word = |item| if item < known { history.show(item) } else { String::from("an unobserved element") };
    format!("[{}]", items.into_iter().map(word).collect::<Vec<_>>().join(", "))
}

/// The shared implementation of queues and stacks, which differ only in the end from which elements are
/// removed.
struct Sequence {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    lists: Lists,
    initial: u32,
    /// The elements that some operation removes or peeks at.
    seen: IndexSet<u32, FxBuildHasher>,
    holds_null: bool,
    /// Real-time constraints for pruning, if this is a queue with unique elements.
    order: Option<Order>,
}

/// For a queue with unique elements, the times at which each element must be at the front.
struct Order {
    /// For each element, the earliest completion and the latest invocation of the operations that dequeue it
    /// or peek at it.
    front: IndexMap<u32, (u32, u32), FxBuildHasher>,
    /// A cache of the latest such invocation among the elements of each list.
    latest: IndexMap<u32, u32, FxBuildHasher>,
}

impl Sequence {
    fn new(subject: &Subject<'_>, rows: &[u32]) -> Result<Self, Error> {
        let Subject { history, spec, constraint, .. } = *subject;
        let mut accesses = accesses(history, spec, rows)?;
        let front = |it: &Access| match it {
            Access::Take(item) | Access::Peek(item) => Some(*item),
            _ => None,
        };
        let seen: IndexSet<u32, FxBuildHasher> = accesses.iter().filter_map(front).collect();
        let is_timed = *spec == Spec::Queue && constraint == Constraint::RealTime;
        let order = is_timed.then(|| Order::new(history, &accesses, rows, &subject.first)).flatten();
        let holds_null = accesses.contains(&Access::Put(NULL, None)) || subject.first.contains(&NULL);
        // Elements that are never observed are interchangeable.
        for access in &mut accesses {
            if let Access::Put(item, _) = access
                && !seen.contains(item)
            {
                *item = UNSEEN;
            }
        }
        let signatures = signatures_of(&accesses);
        let mut lists = Lists::default();
        let known = |item: &u32| if seen.contains(item) { *item } else { UNSEEN };
        let initial = subject.first.iter().fold(EMPTY, |list, item| lists.push(list, known(item)));
        Ok(Self { signatures, lists, initial, seen, holds_null, order, accesses })
    }

    fn step(
        &mut self,
        state: u32,
        op: u32,
        take: impl Fn(&mut Lists, u32) -> Option<(u32, u32)>,
    ) -> Option<u32> {
        match self.accesses[op as usize] {
            Access::Put(item, _) => self.put(state, item),
            Access::Peek(item) => {
                let front = take(&mut self.lists, state).map_or(NULL, |(_, next)| next);
                (front == item).then_some(state)
            }
            Access::Take(item) => match take(&mut self.lists, state) {
                Some((rest, next)) => (next == item).then_some(rest),
                None => (item == NULL).then_some(state),
            },
            _ => take(&mut self.lists, state).map(|(rest, _)| rest),
        }
    }

    /// Returns the state with `item` appended, or `None` if `item` must reach the front before an element
    /// that is already in the queue.
    fn put(&mut self, state: u32, item: u32) -> Option<u32> {
        let longer = self.lists.push(state, item);
        let Some(order) = &mut self.order else { return Some(longer) };
        (order.at_front(item).0 >= order.latest(&self.lists, state)).then_some(longer)
    }

    fn observes(&self, op: u32) -> bool {
        match self.accesses[op as usize] {
            Access::Peek(_) => true,
            access => access == Access::Take(NULL) && !self.holds_null,
        }
    }

    /// Returns `false` for the insertion of an element that is never observed, which need not have taken
    /// effect.
    fn is_relevant(&self, op: u32) -> bool {
        match self.accesses[op as usize] {
            Access::Put(item, _) => self.seen.contains(&item),
            _ => true,
        }
    }
}

impl Order {
    /// Collects the constraints. Returns `None` if elements repeat or are null, or a dequeue has an unknown
    /// result. `first` holds the initial elements.
    fn new(history: &History, accesses: &[Access], rows: &[u32], first: &[u32]) -> Option<Self> {
        let mut put = IndexSet::with_hasher(FxBuildHasher);
        if !first.iter().all(|item| *item != NULL && put.insert(*item)) {
            return None;
        }
        let mut front: IndexMap<u32, (u32, u32), FxBuildHasher> = IndexMap::default();
        for (access, row) in accesses.iter().zip(rows) {
            let row = *row as usize;
            match access {
                Access::Put(item, _) if *item == NULL || !put.insert(*item) => return None,
                Access::TakeAny => return None,
                Access::Take(item) | Access::Peek(item) => {
                    let (first, last) = front.entry(*item).or_insert((u32::MAX, 0));
                    *first = (*first).min(history.completed[row]);
                    *last = (*last).max(history.invoked[row]);
                }
                _ => {}
            }
        }
        Some(Self { front, latest: IndexMap::default() })
    }

    /// Returns the entry of `front` for an element, or `u32::MAX` twice if it is never observed.
    fn at_front(&self, item: u32) -> (u32, u32) {
        self.front.get(&item).copied().unwrap_or((u32::MAX, u32::MAX))
    }

    /// Returns the latest invocation of an operation that observes an element of `list`. Takes O(1) for
    /// cached lists.
    fn latest(&mut self, lists: &Lists, list: u32) -> u32 {
        let (mut at, mut path) = (list, vec![]);
        let mut latest = loop {
            if let Some(known) = self.latest.get(&at) {
                break *known;
            }
            let Some((start, last)) = lists.pop(at) else { break 0 };
            path.push((at, last));
            at = start;
        };
        for (longer, item) in path.into_iter().rev() {
            latest = latest.max(self.at_front(item).1);
            self.latest.insert(longer, latest);
        }
        latest
    }
}

macro_rules! sequence {
    ($(#[$doc:meta])* $name:ident, $take:expr) => {
        $(#[$doc])*
        pub struct $name(Sequence);

        impl $name {
            pub(super) fn new(subject: &Subject<'_>, rows: &[u32]) -> Result<Self, Error> {
                Sequence::new(subject, rows).map(Self)
            }
        }

        impl Object for $name {
            fn initial(&mut self) -> Result<u32, SpecError> {
                Ok(self.0.initial)
            }
            fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
                Ok(self.0.step(state, op, $take))
            }
            fn observes(&self, op: u32) -> bool {
                self.0.observes(op)
            }
            fn signature(&self, op: u32) -> u32 {
                self.0.signatures[op as usize]
            }
            fn is_relevant(&self, op: u32) -> bool {
                self.0.is_relevant(op)
            }
            fn looks_ahead(&self) -> bool {
                self.0.order.is_some()
            }
            fn show(&self, history: &History, state: u32) -> String {
                format_elements(history, self.0.lists.items(state))
            }
        }
    };
}

sequence! {
    /// A FIFO queue.
    Queue, |lists, list| lists.shift(list)
}
sequence! {
    /// A LIFO stack.
    Stack, |lists, list| lists.pop(list)
}

/// An append-only list. Every list that is read must be a prefix of the longest list that is read.
///
/// While the list is a prefix of that longest list, the state is its length. Beyond it, the state is that
/// length plus the ID of the extra elements in [`Lists`].
pub struct List {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    longest: Vec<u32>,
    lists: Lists,
    initial: u32,
    /// For each list that is read, its length if it is a prefix of the longest one.
    reads: IndexMap<u32, Option<u32>, FxBuildHasher>,
}

impl List {
    pub(super) fn new(subject: &Subject<'_>, rows: &[u32]) -> Result<Self, Error> {
        let history = subject.history;
        let accesses = accesses(history, subject.spec, rows)?;
        let read = |it: &Access| match it {
            Access::Read(list) | Access::Append(_, list) => Some(*list),
            _ => None,
        };
        let lists = || accesses.iter().filter_map(read);
        let longest = lists().max_by_key(|list| items(history, *list).len()).unwrap_or(NULL);
        let first = subject.initial_items();
        let longest = Some(items(history, longest)).filter(|it| it.starts_with(first)).unwrap_or(first);
        let index = |list| {
            let read = items(history, list);
            longest.starts_with(read).then_some(read.len() as u32)
        };
        let number = |item| history.names.values.number(item).unwrap_or(u32::MAX);
        Ok(Self {
            reads: lists().map(|list| (list, index(list))).collect(),
            signatures: signatures_of(&accesses),
            longest: longest.iter().map(number).collect(),
            lists: Lists::default(),
            initial: first.len() as u32,
            accesses,
        })
    }

    fn append(&mut self, state: u32, item: u32) -> Option<u32> {
        let length = self.longest.len() as u32;
        if state < length {
            return (self.longest[state as usize] == item).then_some(state + 1);
        }
        Some(length + self.lists.push(state - length, item))
    }
}

impl Object for List {
    fn looks_ahead(&self) -> bool {
        true
    }
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(self.initial)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        Ok(match self.accesses[op as usize] {
            Access::Put(item, _) => self.append(state, item),
            Access::Append(item, list) => {
                self.append(state, item).filter(|longer| self.reads[&list] == Some(*longer))
            }
            Access::Read(list) => (self.reads[&list] == Some(state)).then_some(state),
            _ => None,
        })
    }
    fn observes(&self, op: u32) -> bool {
        matches!(self.accesses[op as usize], Access::Read(_))
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        match self.accesses[op as usize] {
            Access::Put(item, _) => self.longest.contains(&item),
            _ => false,
        }
    }
    fn show(&self, history: &History, state: u32) -> String {
        let length = self.longest.len() as u32;
        let start = self.longest[..state.min(length) as usize].iter().copied();
        format_elements(history, start.chain(self.lists.items(state.saturating_sub(length))))
    }
}

/// A set that supports reading all elements. The state is an array whose first cell is the number of
/// elements, followed by one membership flag per element.
pub struct Sets {
    accesses: Vec<Access>,
    signatures: Vec<u32>,
    arrays: Arrays,
    initial: u32,
    indices: IndexMap<u32, usize, FxBuildHasher>,
    elements: Vec<u32>,
    /// Initial elements that are not in the history's table of values.
    unnamed: IndexSet<Value, FxBuildHasher>,
    /// For each list that is read, the corresponding state, or `None` if it has an element that is never
    /// added.
    reads: IndexMap<u32, Option<u32>, FxBuildHasher>,
    /// If the set only grows, the minimum size that it must have before each element is added. The bound
    /// comes from the smaller reads that lack the element.
    before: Option<Vec<u32>>,
}

impl Sets {
    pub(super) fn new(subject: &Subject<'_>, rows: &[u32]) -> Result<Self, Error> {
        let history = subject.history;
        let accesses = accesses(history, subject.spec, rows)?;
        let mut indices = IndexMap::with_hasher(FxBuildHasher);
        let mut elements = vec![NULL];
        let is_read = accesses.iter().any(|it| matches!(it, Access::Read(_)));
        // Without reads of the whole set, only the elements that operations name are relevant.
        let first = if is_read { &subject.first[..] } else { &[] };
        let named = accesses.iter().filter_map(|access| match access {
            Access::Put(item, _) | Access::Remove(item, _) | Access::Contains(item, _) => Some(*item),
            _ => None,
        });
        for item in named.chain(first.iter().copied()) {
            indices.entry(item).or_insert_with(|| {
                elements.push(item);
                elements.len() - 1
            });
        }
        let mut arrays = Arrays::new(elements.len());
        let held = (1..elements.len()).filter(|index| subject.holds_initially(elements[*index]));
        let initial = held.fold(0, |array, index| put(&mut arrays, array, index, true));
        let unnamed = subject.unnamed.clone();
        let signatures = signatures_of(&accesses);
        let reads = IndexMap::default();
        let before = None;
        let mut sets =
            Self { accesses, signatures, arrays, initial, indices, elements, unnamed, reads, before };
        sets.index_reads(subject);
        Ok(sets)
    }

    fn index_reads(&mut self, subject: &Subject<'_>) {
        let history = subject.history;
        let number = |item| subject.number(item).unwrap_or(UNSEEN);
        let mut lists: Vec<(usize, u32)> = vec![];
        let mut before = vec![u32::MAX; self.elements.len()];
        for access in &self.accesses {
            if let Access::Read(list) = access {
                lists.push((items(history, *list).len(), *list));
            }
        }
        lists.sort_unstable();
        lists.dedup();
        let mut seen = 0;
        for (_, list) in lists {
            let mut array = 0;
            let mut all = true;
            let below = seen;
            for item in items(history, list) {
                let Some(index) = self.indices.get(&number(item)) else {
                    all = false;
                    continue;
                };
                if before[*index] == u32::MAX {
                    before[*index] = below;
                    seen += 1;
                }
                all &= self.arrays.get(array, *index) == 0; // A set has each element once.
                array = put(&mut self.arrays, array, *index, true);
            }
            self.reads.insert(list, all.then_some(array));
        }
        before.iter_mut().for_each(|it| *it = (*it).min(seen));
        let shrinks = self.accesses.iter().any(|it| matches!(it, Access::Remove(..)));
        self.before = (!shrinks).then_some(before);
    }

    fn change(&mut self, state: u32, item: u32, is_present: bool, returned: Option<bool>) -> Option<u32> {
        let index = self.indices[&item];
        let changes = (self.arrays.get(state, index) == 1) != is_present;
        if returned.is_some_and(|returned| returned != changes) {
            return None;
        }
        if !changes {
            return Some(state);
        }
        let early = |before: &Vec<u32>| self.arrays.get(state, 0) < before[index];
        if self.before.as_ref().is_some_and(early) {
            return None;
        }
        Some(put(&mut self.arrays, state, index, is_present))
    }
}

/// Returns the array with an element added or removed, and its count updated.
fn put(arrays: &mut Arrays, array: u32, index: usize, is_present: bool) -> u32 {
    if arrays.get(array, index) == u32::from(is_present) {
        return array;
    }
    let count = arrays.get(array, 0);
    let array = arrays.set(array, index, u32::from(is_present));
    arrays.set(array, 0, if is_present { count + 1 } else { count - 1 })
}

impl Object for Sets {
    fn looks_ahead(&self) -> bool {
        self.before.iter().flatten().any(|size| *size > 0)
    }
    fn initial(&mut self) -> Result<u32, SpecError> {
        Ok(self.initial)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        Ok(match self.accesses[op as usize] {
            Access::Put(item, returned) => self.change(state, item, true, returned),
            Access::Remove(item, returned) => self.change(state, item, false, returned),
            Access::Contains(item, is_present) => {
                let is_member = self.arrays.get(state, self.indices[&item]) == 1;
                (is_member == is_present).then_some(state)
            }
            Access::Read(list) => (self.reads[&list] == Some(state)).then_some(state),
            _ => None,
        })
    }
    fn observes(&self, op: u32) -> bool {
        !matches!(
            self.accesses[op as usize],
            Access::Put(_, None | Some(true)) | Access::Remove(_, None | Some(true))
        )
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, _: u32) -> bool {
        true
    }
    fn show(&self, history: &History, state: u32) -> String {
        let known = history.names.values.len();
        let name = |item: u32| match self.unnamed.get_index((item as usize).wrapping_sub(known)) {
            Some(unnamed) => number::format(unnamed),
            None => history.show(item),
        };
        let is_present = (1..self.elements.len()).filter(|index| self.arrays.get(state, *index) == 1);
        format!("[{}]", is_present.map(|index| name(self.elements[index])).collect::<Vec<_>>().join(", "))
    }
}
