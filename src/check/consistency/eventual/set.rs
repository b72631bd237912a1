//! Follows each element of a replicated set through its reads, in the terms of Jepsen's `set-full` checker.
//!
//! An element is *known* once its add has been acknowledged or a read has returned it. It is *lost* if a final
//! read that began later lacks it. Otherwise it is *stable* if the last read has it, and else *never read*. A
//! stable element is *stale* if some read that began after it was known lacks it. The cost is linear in the total
//! length of the reads.
use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::history::{Kind, number};
use super::super::transactions::{Exhausted, Meter};
use super::super::{Flaw, History};
use super::finals::is_read;

/// The updates and reads of one element. Operations are given as rows.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Element {
    /// The first add that did not fail, or else a failed one.
    pub add: Option<u32>,
    /// The first operation to complete that acknowledged or returned the element.
    pub known: Option<u32>,
    /// The last read that lacks the element.
    pub last_absent: Option<u32>,
    /// The read that shows the element to be lost: the last final read that lacks it. Without final reads, it is
    /// the last read of a process that had read the element, if no read has returned the element since.
    pub lost_in: Option<u32>,
    /// The first read that returned the element more than once.
    pub repeated_in: Option<u32>,
    /// The last read that has the element.
    pub(super) last_present: Option<u32>,
    /// The first successful add.
    pub(super) acknowledged: Option<u32>,
    /// If there is no final read, the earlier read by the process of `lost_in` that has the element.
    pub(super) vanished_after: Option<u32>,
    /// The last final reads with and without the element.
    pub(super) final_present: Option<u32>,
    pub(super) final_absent: Option<u32>,
    pub(super) is_initial: bool,
    pub(super) may_be_removed: bool,
    pub(super) has_indeterminate_update: bool,
    /// The read in which the scan most recently found the element.
    found_in: Option<u32>,
    /// Whether the element is absent from a later read than `last_present`.
    is_gone: bool,
}

impl Element {
    /// Returns `true` if the element is not lost, and the last read has it.
    pub fn is_stable(&self) -> bool {
        self.lost_in.is_none() && self.last_present.is_some() && !self.is_gone
    }

    /// Returns `true` if the element was known before `read` began.
    pub(super) fn is_known_before(&self, history: &History, read: u32) -> bool {
        self.is_initial || self.known.is_some_and(|known| history.precedes(known as usize, read as usize))
    }

    fn learn_from(&mut self, history: &History, row: u32) {
        self.known = self.known.into_iter().chain([row]).min_by_key(|row| history.completed[*row as usize]);
    }

    fn update(&mut self, history: &History, row: u32) {
        let status = |row: u32| history.status[row as usize];
        self.has_indeterminate_update |= status(row) == Outcome::Info;
        if history.kind[row as usize] == Kind::REMOVE {
            self.may_be_removed |= status(row) != Outcome::Fail;
            return;
        }
        if self.add.is_none_or(|add| status(add) == Outcome::Fail) {
            self.add = Some(row);
        }
        if status(row) == Outcome::Ok {
            self.acknowledged.get_or_insert(row);
            self.learn_from(history, row);
        }
    }

    /// Records that `read` lacks the element. Reads must come from last to first.
    fn miss(&mut self, read: u32, is_final: bool) {
        self.is_gone |= self.last_present.is_none();
        self.last_absent.get_or_insert(read);
        self.final_absent = self.final_absent.or(is_final.then_some(read));
    }
}

/// A read of an element that cannot be in the set.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Unexpected<'a> {
    /// The row of the read.
    pub read: u32,
    /// The element.
    pub value: &'a Value,
    /// An add of the element, if there is one. Either all its adds failed, or they began after the read.
    pub add: Option<u32>,
}

/// The elements of one set.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Set<'a> {
    /// The initial elements, and those of the updates in order of invocation.
    pub elements: IndexMap<&'a Value, Element, FxBuildHasher>,
    /// The first read of an element that cannot be in the set.
    pub unexpected: Option<Unexpected<'a>>,
    history: &'a History,
}

impl<'a> Set<'a> {
    /// Analyzes the `rows` of one key, which are in order of invocation, with the given final reads.
    ///
    /// # Errors
    /// Returns [`Exhausted`] if the budget runs out.
    pub fn new(
        history: &'a History,
        rows: &[u32],
        finals: &[u32],
        meter: &mut Meter<'_>,
    ) -> Result<Self, Exhausted> {
        let values = &history.names.values;
        let mut set = Self { elements: IndexMap::default(), unexpected: None, history };
        if let Value::List(items) = values.value(history.initial) {
            set.elements
                .extend(items.iter().map(|item| (item, Element { is_initial: true, ..Element::default() })));
        }
        for row in rows.iter().copied().filter(|row| !is_read(history, *row)) {
            set.elements
                .entry(values.value(history.argument[row as usize]))
                .or_default()
                .update(history, row);
        }
        set.scan_reads(rows, &finals.iter().copied().collect(), meter)?;
        for element in set.elements.values_mut() {
            let missed = element.final_absent.filter(|read| element.is_known_before(history, *read));
            element.lost_in = element.lost_in.or(missed).filter(|_| !element.may_be_removed);
        }
        Ok(set)
    }

    /// Scans the reads from last to first. An element is tested for absence only until a read lacks it, so a
    /// read costs no more tests than the previous one has elements.
    fn scan_reads(
        &mut self,
        rows: &[u32],
        finals: &IndexSet<u32, FxBuildHasher>,
        meter: &mut Meter<'_>,
    ) -> Result<(), Exhausted> {
        let history = self.history;
        let mut in_all_reads: Vec<usize> = (0..self.elements.len()).collect();
        let mut in_final_reads = in_all_reads.clone();
        let mut last_reads: IndexMap<u32, u32, FxBuildHasher> = IndexMap::default();
        let succeeded = |row: &u32| is_read(history, *row) && history.status[*row as usize] == Outcome::Ok;
        for read in rows.iter().rev().copied().filter(succeeded) {
            let (at, is_final, values) = (read as usize, finals.contains(&read), &history.names.values);
            if history.kind[at] == Kind::CONTAINS {
                let item = values.value(history.argument[at]);
                if *values.value(history.result[at]) == Value::Bool(true) {
                    self.find(item, read, is_final, None);
                } else if let Some(element) = self.elements.get_mut(item) {
                    element.miss(read, is_final);
                }
                continue;
            }
            let last_read = *last_reads.entry(history.process[at]).or_insert(read);
            if let Value::List(items) = values.value(history.result[at]) {
                meter.spend(items.len() as u64)?;
                for item in items.iter().rev() {
                    self.find(item, read, is_final, finals.is_empty().then_some(last_read));
                }
            }
            for undecided in
                [Some(&mut in_all_reads), is_final.then_some(&mut in_final_reads)].into_iter().flatten()
            {
                undecided.retain(|index| {
                    let element = &mut self.elements[*index];
                    if element.found_in != Some(read) {
                        element.miss(read, is_final);
                    }
                    element.found_in == Some(read)
                });
            }
        }
        Ok(())
    }

    /// Records that `read` has an element. `last_read` is that of the same process, if the set has no final read.
    fn find(&mut self, value: &'a Value, read: u32, is_final: bool, last_read: Option<u32>) {
        let history = self.history;
        let Some(element) = self.elements.get_mut(value) else {
            // Within one read, an element that has an add takes precedence, because two operations prove it.
            if self.unexpected.is_none_or(|other| other.read != read || other.add.is_none()) {
                self.unexpected = Some(Unexpected { read, value, add: None });
            }
            return;
        };
        let is_early = element.add.is_none_or(|add| history.precedes(read as usize, add as usize));
        let is_failed = element.add.is_some_and(|add| history.status[add as usize] == Outcome::Fail);
        if (is_early || is_failed) && !element.is_initial {
            self.unexpected = Some(Unexpected { read, value, add: element.add });
            if is_early {
                return;
            }
        }
        if element.found_in.replace(read) == Some(read) {
            element.repeated_in = Some(read);
        }
        element.learn_from(history, read);
        element.final_present = element.final_present.or(is_final.then_some(read));
        let last_present = *element.last_present.get_or_insert(read);
        let is_later = |last: &u32| history.precedes(last_present as usize, *last as usize);
        if let Some(last) = last_read.filter(|last| element.lost_in.is_none() && is_later(last)) {
            (element.lost_in, element.vanished_after) = (Some(last), Some(read));
        }
    }

    /// Returns the violation of a read that returned an element that cannot be in the set.
    pub(super) fn unexpected_read(&self) -> Option<Flaw> {
        let (history, Unexpected { read, value, add }) = (self.history, self.unexpected?);
        let (anomaly, problem) = match add.map(|add| history.status[add as usize]) {
            None => ("thin-air read", format!(", which was never added{}", history.type_hint_of(value))),
            Some(Outcome::Fail) => ("aborted read", ", but every add of it failed".to_owned()),
            Some(_) => ("future read", " before any add of it that did not fail was invoked".to_owned()),
        };
        let reason = format!(
            "{} reads the element {}{problem}.",
            history.transaction_name(read),
            number::format(value)
        );
        Some(violation(anomaly, reason, [Some(read), add]))
    }

    /// Returns the violation of a read that returned an element twice.
    pub(super) fn duplicate(&self) -> Option<Flaw> {
        self.elements.iter().find_map(|(value, element)| {
            let (read, value) = (element.repeated_in?, number::format(value));
            let reason = format!(
                "{} reads the element {value} more than once in one response.",
                self.history.transaction_name(read)
            );
            Some(violation("duplicate elements", reason, [Some(read), element.add]))
        })
    }
}

/// Builds a violation. Absent and repeated culprits are left out.
pub(super) fn violation(
    anomaly: &str,
    reason: String,
    culprits: impl IntoIterator<Item = Option<u32>>,
) -> Flaw {
    let culprits: IndexSet<u32, FxBuildHasher> = culprits.into_iter().flatten().collect();
    Flaw { anomaly: anomaly.to_owned(), reason, culprits: culprits.into_iter().collect(), ..Flaw::default() }
}
