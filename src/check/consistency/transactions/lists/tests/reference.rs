//! A brute-force reference for the isolation levels, which tries every commit order.
use std::collections::BTreeMap;

use distlab_sim::Outcome;

use crate::consistency::Model;
use crate::consistency::history::{Access, History, NULL};
use crate::consistency::transactions::isolation::Isolation;

/// The levels with session order, followed by those without. Each group goes from weak to strong.
pub(super) const LEVELS: [Model; COUNT] = [
    Model::StrongSessionReadCommitted,
    Model::StrongSessionMonotonicAtomicView,
    Model::StrongSessionReadAtomic,
    Model::TransactionalCausal,
    Model::StrongSessionPrefix,
    Model::StrongSessionSnapshotIsolation,
    Model::StrongSessionSerializable,
    Model::StrictSerializable,
    Model::ReadCommitted,
    Model::MonotonicAtomicView,
    Model::ReadAtomic,
    Model::CausalCerone,
    Model::Prefix,
    Model::SnapshotIsolation,
    Model::Serializable,
];

pub(super) const COUNT: usize = 15;

/// The number of levels with session order.
const SESSION_LEVELS: usize = 8;

/// The version order of each key.
pub(super) type Given = [(u32, Vec<u32>)];

/// A read of a key from a transaction, given by its index in the commit order, or `None` for the initial
/// value.
struct Read {
    key: u32,
    from: Option<usize>,
}

/// A commit order with its derived relations. Transactions are identified by their index in it.
struct Order<'a> {
    history: &'a History,
    rows: &'a [u32],
    keeps_sessions: bool,
    writers: BTreeMap<u32, Vec<usize>>,
    /// The final list of each key.
    lists: BTreeMap<u32, Vec<u32>>,
    reads: Vec<Vec<Read>>,
    /// The union of session order and `wr`. `causal` is its transitive closure.
    causes: Vec<Vec<bool>>,
    causal: Vec<Vec<bool>>,
}

/// Returns for each level whether some commit order satisfies it, for some subset of the indeterminate
/// transactions.
///
/// With given version orders, only the commit orders that produce them are considered.
pub(super) fn levels(history: &History, given: Option<&Given>) -> [bool; COUNT] {
    let rows_of = |status| -> Vec<u32> {
        (0..history.len() as u32).filter(|row| history.status[*row as usize] == status).collect()
    };
    let (ok, info) = (rows_of(Outcome::Ok), rows_of(Outcome::Info));
    let mut all = [false; COUNT];
    for subset in 0..1u32 << info.len() {
        let mut rows = ok.clone();
        rows.extend(info.iter().enumerate().filter(|(i, _)| subset >> i & 1 == 1).map(|(_, row)| row));
        permutations(&mut rows, 0, &mut |order| {
            if all == [true; COUNT] {
                return;
            }
            for (held, holds) in all.iter_mut().zip(satisfied(history, order, given)) {
                *held |= holds;
            }
        });
    }
    all
}

fn permutations(rows: &mut Vec<u32>, from: usize, visit: &mut dyn FnMut(&[u32])) {
    if from == rows.len() {
        visit(rows);
    }
    for i in from..rows.len() {
        rows.swap(from, i);
        permutations(rows, from + 1, visit);
        rows.swap(from, i);
    }
}

fn keeps_processes(history: &History, order: &[u32]) -> bool {
    let goes_back = |one: &u32, other: &u32| {
        let (one, other) = (*one as usize, *other as usize);
        history.process[one] == history.process[other] && history.precedes(other, one)
    };
    !order.iter().enumerate().any(|(i, one)| order[i..].iter().any(|other| goes_back(one, other)))
}

/// Returns for each level whether this commit order satisfies it.
pub(super) fn satisfied(history: &History, rows: &[u32], given: Option<&Given>) -> [bool; COUNT] {
    let with_sessions =
        keeps_processes(history, rows).then(|| Order::new(history, rows, given, true)).flatten();
    let free = Order::new(history, rows, given, false);
    std::array::from_fn(|level| {
        let order = if level < SESSION_LEVELS { &with_sessions } else { &free };
        order.as_ref().is_some_and(|order| order.satisfies(LEVELS[level]))
    })
}

impl<'a> Order<'a> {
    /// Returns `None` if this order does not produce the lists that were read, or contradicts session order
    /// or `wr`.
    fn new(
        history: &'a History,
        rows: &'a [u32],
        given: Option<&Given>,
        keeps_sessions: bool,
    ) -> Option<Self> {
        let n = rows.len();
        let mut writers: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, row) in rows.iter().enumerate() {
            for (key, access) in history.accesses.of(*row as usize) {
                let writers = writers.entry(key).or_default();
                if matches!(access, Access::Append(_) | Access::Write(_)) && writers.last() != Some(&at) {
                    writers.push(at);
                }
            }
        }
        let (reads, causes, causal) = (vec![], vec![], vec![]);
        let mut order =
            Self { history, rows, keeps_sessions, writers, lists: BTreeMap::new(), reads, causes, causal };
        for (key, writers) in &order.writers {
            let list = writers.iter().flat_map(|writer| order.appended(*writer, *key)).collect();
            order.lists.insert(*key, list);
        }
        let fits = |(key, given): &(u32, Vec<u32>)| order.lists.get(key).is_none_or(|list| list == given);
        if !given.is_none_or(|given| given.iter().all(fits)) {
            return None;
        }
        order.reads = (0..n).map(|at| order.explain(at)).collect::<Option<_>>()?;
        order.causes = vec![vec![false; n]; n];
        for later in 0..n {
            for earlier in 0..n {
                let (one, other) = (rows[earlier] as usize, rows[later] as usize);
                let session = order.keeps_sessions
                    && history.process[one] == history.process[other]
                    && history.precedes(one, other);
                let read = order.reads[later].iter().any(|read| read.from == Some(earlier));
                if (session || read) && earlier >= later {
                    return None;
                }
                order.causes[earlier][later] = session || read;
            }
        }
        order.causal = order.causes.clone();
        for via in 0..n {
            for from in 0..n {
                for to in 0..n {
                    order.causal[from][to] |= order.causal[from][via] && order.causal[via][to];
                }
            }
        }
        Some(order)
    }

    fn appended(&self, at: usize, key: u32) -> Vec<u32> {
        let accesses = self.history.accesses.of(self.rows[at] as usize);
        let elements = accesses.filter(|(of, _)| *of == key).filter_map(|(_, access)| match access {
            Access::Append(element) | Access::Write(element) => Some((element, access)),
            _ => None,
        });
        let mut elements: Vec<(u32, Access)> = elements.collect();
        if let Some(last @ (_, Access::Write(_))) = elements.last().copied() {
            elements = vec![last];
        }
        elements.into_iter().map(|(element, _)| element).collect()
    }

    /// Returns the source of each external read of a transaction, or `None` if some read is impossible.
    fn explain(&self, at: usize) -> Option<Vec<Read>> {
        let row = self.rows[at] as usize;
        let mut reads = vec![];
        if self.history.status[row] != Outcome::Ok {
            return Some(reads);
        }
        let mut own: Vec<(u32, u32)> = vec![];
        for (key, access) in self.history.accesses.of(row) {
            match access {
                Access::Append(element) | Access::Write(element) => own.push((key, element)),
                Access::Read(value) => match own.iter().rfind(|(of, _)| *of == key) {
                    Some((_, own)) if *own != value => return None,
                    Some(_) => {}
                    None if value == NULL => reads.push(Read { key, from: None }),
                    None => {
                        let wrote = |it: &&usize| self.appended(**it, key) == [value];
                        let from = *self.writers[&key].iter().find(wrote).filter(|it| **it != at)?;
                        reads.push(Read { key, from: Some(from) });
                    }
                },
                Access::ReadList(list) => {
                    let own = own.iter().filter(|(of, _)| *of == key).map(|(_, element)| *element);
                    let own: Vec<u32> = own.collect();
                    let list = self.history.accesses.list(list);
                    let outside = list.strip_suffix(own.as_slice())?;
                    // Every list read must be a state of its key, even if it ends with the reader's own
                    // appends.
                    if !self.lists[&key].starts_with(list) {
                        return None;
                    }
                    reads.push(Read { key, from: self.source(at, key, outside)? });
                }
                _ => {}
            }
        }
        Some(reads)
    }

    /// Returns the transaction that created the version `list` of a key.
    #[expect(clippy::option_option, reason = "the outer None is no version, the inner None the initial one")]
    fn source(&self, reader: usize, key: u32, list: &[u32]) -> Option<Option<usize>> {
        let (mut length, mut from) = (0, None);
        for writer in &self.writers[&key] {
            if length >= list.len() {
                break;
            }
            length += self.appended(*writer, key).len();
            from = Some(*writer);
        }
        (self.lists[&key].get(..length) == Some(list) && from != Some(reader)).then_some(from)
    }

    fn satisfies(&self, level: Model) -> bool {
        let n = self.rows.len();
        let in_real_time = || {
            let precedes = |one: usize, other: usize| {
                self.history.precedes(self.rows[one] as usize, self.rows[other] as usize)
            };
            (0..n).all(|later| (0..later).all(|earlier| !precedes(later, earlier)))
        };
        let explained = (0..n).all(|reader| {
            let reads = self.reads[reader].iter().enumerate();
            let mut missed = reads.flat_map(|(i, read)| {
                let writers = &self.writers[&read.key];
                let newer = writers.iter().filter(|it| read.from.is_none_or(|from| **it > from));
                newer.map(move |unseen| (i, *unseen))
            });
            !missed.any(|(i, unseen)| self.must_see(level, unseen, reader, i))
        });
        explained && (level != Model::StrictSerializable || in_real_time())
    }

    /// Returns `true` if the transaction `other` must be visible to the `i`-th read of `reader`.
    fn must_see(&self, level: Model, other: usize, reader: usize, i: usize) -> bool {
        let before = |of: &dyn Fn(usize) -> bool| (other..reader).any(of);
        match level.isolation() {
            Isolation::ReadUncommitted | Isolation::ReadCommitted => false,
            Isolation::MonotonicAtomicView => {
                self.reads[reader][..i].iter().any(|read| read.from == Some(other))
            }
            Isolation::ReadAtomic => self.causes[other][reader],
            Isolation::Causal => self.causal[other][reader],
            Isolation::Prefix => before(&|via| self.causes[via][reader]),
            Isolation::Snapshot => before(&|via| {
                let both_write = self.writers.values().any(|it| it.contains(&via) && it.contains(&reader));
                self.causes[via][reader] || both_write
            }),
            Isolation::Serializable => other < reader,
        }
    }
}
