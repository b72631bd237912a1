//! The candidate sub-histories of the shrinker, and the dependencies of reads on writes.
use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::history::{Access, Accesses, History, Kind, NULL};
use super::sources;

/// A key and a value, as IDs.
pub(super) type Cell = (u32, u32);
type Cells = IndexSet<Cell, FxBuildHasher>;

/// A subset of the atoms of a history. An atom is one access of a transaction, or a whole non-transactional
/// operation.
#[derive(Clone)]
pub(super) struct Cut<'a> {
    history: &'a History,
    /// The row of each atom, and for a transaction the index of its access.
    atoms: std::rc::Rc<[(u32, Option<u32>)]>,
    kept: Vec<bool>,
    /// The key-value pairs that the atoms produce before any of them is removed.
    initially_produced: std::rc::Rc<Cells>,
    /// The writes of the whole history, if a read is kept only with all its possible [`sources`].
    writes: Option<&'a [(u32, Cell)]>,
}

impl<'a> Cut<'a> {
    /// Creates the subset of all atoms in `rows`, which must be ascending.
    pub(super) fn of(history: &'a History, rows: Vec<u32>) -> Self {
        let mut atoms = Vec::new();
        for row in rows {
            if history.kind[row as usize] == Kind::TXN {
                atoms.extend(history.accesses.range(row as usize).map(|index| (row, Some(index as u32))));
            } else {
                atoms.push((row, None));
            }
        }
        let mut initially_produced = Cells::default();
        for atom in &atoms {
            initially_produced.extend(produced(history, *atom));
        }
        let kept = vec![true; atoms.len()];
        Self {
            history,
            atoms: atoms.into(),
            kept,
            initially_produced: initially_produced.into(),
            writes: None,
        }
    }

    /// Returns the subset in which each read is kept only with all of `writes` that it may have read from.
    pub(super) fn with_sources(self, writes: Option<&'a [(u32, Cell)]>) -> Self {
        Self { writes, ..self }.without([].into_iter())
    }

    /// Returns the atoms grouped by operation.
    pub(super) fn operations(&self) -> Vec<Vec<u32>> {
        let mut operations: Vec<Vec<u32>> = Vec::new();
        for (number, (row, _)) in self.atoms.iter().enumerate() {
            match operations.last_mut() {
                Some(last) if self.atoms[last[0] as usize].0 == *row => last.push(number as u32),
                _ => operations.push(vec![number as u32]),
            }
        }
        operations
    }

    /// Returns the remaining plain reads, each as a group of one atom.
    pub(super) fn reads(&self) -> Vec<Vec<u32>> {
        let is_read = |atom: &u32| self.history.kind[self.atoms[*atom as usize].0 as usize] == Kind::READ;
        self.kept().filter(is_read).map(|atom| vec![atom]).collect()
    }

    /// Returns the remaining atoms in groups of an acquire and its release, or else of one operation. Returns
    /// `None` if there is no such pair.
    pub(super) fn with_locks_paired(&self) -> Option<Vec<Vec<u32>>> {
        let (history, mut has_pair) = (self.history, false);
        let mut groups: Vec<Vec<u32>> = Vec::new();
        let mut held: IndexMap<(u32, u32), usize, FxBuildHasher> = IndexMap::default();
        for atom in self.kept() {
            let row = self.atoms[atom as usize].0 as usize;
            let lock = (history.process[row], history.key[row]);
            match history.kind[row] {
                _ if history.had_no_effect(row) => {}
                Kind::ACQUIRE => held.extend([(lock, groups.len())]),
                Kind::RELEASE => {
                    if let Some(group) = held.swap_remove(&lock) {
                        groups[group].push(atom);
                        has_pair = true;
                        continue;
                    }
                }
                _ => {}
            }
            groups.push(vec![atom]);
        }
        has_pair.then_some(groups)
    }

    /// Returns the atoms that have not been removed.
    pub(super) fn kept(&self) -> impl Iterator<Item = u32> + '_ {
        (0..self.atoms.len() as u32).filter(|atom| self.keeps(*atom))
    }

    pub(super) fn keeps(&self, atom: u32) -> bool {
        self.kept[atom as usize]
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.kept.contains(&true)
    }

    /// Returns a copy without `atoms`, and without the reads whose values are then no longer written.
    pub(super) fn without(&self, atoms: impl Iterator<Item = u32>) -> Self {
        let mut rest = self.clone();
        for atom in atoms {
            rest.kept[atom as usize] = false;
        }
        loop {
            let produced = rest.produced();
            let lost = |cell: &Cell| rest.initially_produced.contains(cell) && !produced.contains(cell);
            let dangling = rest.writes.map(|writes| sources::dangling(rest.history, writes, &rest.rows()));
            let is_unexplained = |atom: &u32| {
                let atom = rest.atoms[*atom as usize];
                observed(rest.history, atom).iter().any(lost)
                    || dangling.as_ref().is_some_and(|rows| rows.binary_search(&atom.0).is_ok())
            };
            let unexplained: Vec<u32> = rest.kept().filter(is_unexplained).collect();
            if unexplained.is_empty() {
                return rest;
            }
            for atom in unexplained {
                rest.kept[atom as usize] = false;
            }
        }
    }

    fn produced(&self) -> Cells {
        self.kept().flat_map(|atom| produced(self.history, self.atoms[atom as usize])).collect()
    }

    /// Returns the rows that have a remaining atom.
    pub(super) fn rows(&self) -> Vec<u32> {
        let mut rows: Vec<u32> = self.kept().map(|atom| self.atoms[atom as usize].0).collect();
        rows.dedup();
        rows
    }

    /// Returns the remaining atoms as a history.
    pub(super) fn part(&self) -> History {
        let produced = self.produced();
        let wanted: IndexSet<u32, FxBuildHasher> =
            self.kept().filter_map(|atom| self.atoms[atom as usize].1).collect();
        let all = &self.history.accesses;
        self.history.map_accesses(&self.rows(), |index, into| {
            wanted.contains(&(index as u32)).then(|| match all.access[index] {
                Access::ReadList(list) => {
                    let key = all.key[index];
                    let stays = |it: &u32| {
                        produced.contains(&(key, *it)) || !self.initially_produced.contains(&(key, *it))
                    };
                    Access::ReadList(into.add_list(all.list(list).iter().copied().filter(stays)))
                }
                other => other,
            })
        })
    }
}

/// Returns `rows` together with all operations that they transitively read from, in ascending order.
pub(super) fn with_dependencies(history: &History, rows: &[u32]) -> Vec<u32> {
    let mut found: IndexSet<u32, FxBuildHasher> = rows.iter().copied().collect();
    let mut wanted = Cells::default();
    let mut processed = 0;
    while processed < found.len() {
        let before = wanted.len();
        for row in found.iter().skip(processed) {
            for atom in atoms_of(history, *row) {
                wanted.extend(observed(history, atom));
                wanted.extend(elements(history, atom));
            }
        }
        processed = found.len();
        if wanted.len() > before {
            let explains = |row: &u32| {
                atoms_of(history, *row)
                    .any(|atom| produced(history, atom).iter().any(|cell| wanted.contains(cell)))
            };
            found.extend((0..history.len() as u32).filter(explains));
        }
    }
    found.sort_unstable();
    found.into_iter().collect()
}

/// Returns `rows` without the reads of values that only other rows wrote.
pub(super) fn without_dangling_reads(history: &History, rows: Vec<u32>) -> Vec<u32> {
    let mut writers: IndexMap<Cell, bool, FxBuildHasher> = IndexMap::default();
    let mut inside = vec![false; history.len()];
    for row in &rows {
        inside[*row as usize] = true;
    }
    for row in 0..history.len() as u32 {
        for cell in atoms_of(history, row).flat_map(|atom| produced(history, atom)) {
            *writers.entry(cell).or_default() |= inside[row as usize];
        }
    }
    let with_dependencies = |row: &u32| {
        atoms_of(history, *row)
            .flat_map(|atom| observed(history, atom))
            .all(|cell| writers.get(&cell).is_none_or(|inside| *inside))
    };
    rows.into_iter().filter(with_dependencies).collect()
}

fn atoms_of(history: &History, row: u32) -> impl Iterator<Item = (u32, Option<u32>)> {
    let plain = history.kind[row as usize] != Kind::TXN;
    let accesses = history.accesses.range(row as usize).map(move |index| (row, Some(index as u32)));
    plain.then_some((row, None)).into_iter().chain(accesses)
}

/// Returns the key-value pairs that an atom may have written.
fn produced(history: &History, (row, access): (u32, Option<u32>)) -> Vec<Cell> {
    if let Some(index) = access {
        return match history.accesses.access[index as usize] {
            Access::Write(value) | Access::Append(value) => {
                vec![(history.accesses.key[index as usize], value)]
            }
            _ => vec![],
        };
    }
    let row = row as usize;
    let (key, argument) = (history.key[row], history.argument[row]);
    match history.kind[row] {
        Kind::WRITE
        | Kind::APPEND
        | Kind::ADD
        | Kind::BROADCAST
        | Kind::ENQUEUE
        | Kind::PUSH
        | Kind::SWAP => {
            vec![(key, argument)]
        }
        // An acquire produces its owner, its token, and the sentinel `HELD`, on which refused acquires
        // depend.
        Kind::ACQUIRE if *history.names.values.value(history.result[row]) != Value::Bool(false) => {
            vec![(key, argument), (key, history.result[row]), (key, HELD)]
        }
        Kind::CAS => second(history, argument).map(|value| (key, value)).into_iter().collect(),
        _ => vec![],
    }
}

/// A pseudo-value meaning that a lock has some holder. It is not a valid value ID.
const HELD: u32 = u32::MAX;

/// Returns the key-value pairs that an atom observed and that another atom must have written.
fn observed(history: &History, (row, access): (u32, Option<u32>)) -> Vec<Cell> {
    let values = match access {
        Some(index) => match history.accesses.access[index as usize] {
            Access::Read(value) => vec![(history.accesses.key[index as usize], value)],
            _ => vec![],
        },
        None => observed_by_operation(history, row as usize),
    };
    values.into_iter().filter(|(_, value)| !history.is_initial(*value)).collect()
}

pub(super) fn observed_by_operation(history: &History, row: usize) -> Vec<Cell> {
    let (key, result) = (history.key[row], history.result[row]);
    if history.kind[row] == Kind::ACQUIRE && *history.names.values.value(result) == Value::Bool(false) {
        return vec![(key, HELD)];
    }
    if history.status[row] != Outcome::Ok {
        return vec![];
    }
    match history.kind[row] {
        // In a multi-value store, the result of a write lists the siblings that it replaced.
        Kind::WRITE => match history.names.values.value(result) {
            Value::List(items) => {
                items.iter().filter_map(|it| history.names.values.number(it)).map(|it| (key, it)).collect()
            }
            _ => vec![],
        },
        Kind::RELEASE => vec![(key, history.argument[row])],
        Kind::READ | Kind::DEQUEUE | Kind::POP | Kind::SWAP | Kind::PEEK | Kind::HOLDER | Kind::DELETE => {
            match history.names.values.value(result) {
                Value::List(items) => {
                    let number = |it: &Value| history.names.values.number(it).map(|it| (key, it));
                    items.iter().filter_map(number).chain([(key, result)]).collect()
                }
                _ => vec![(key, result)],
            }
        }
        Kind::SCAN => match history.names.values.value(result) {
            Value::List(pairs) => pairs.iter().filter_map(|pair| listed(history, pair)).collect(),
            _ => vec![],
        },
        Kind::CONTAINS if *history.names.values.value(result) == Value::Bool(true) => {
            vec![(key, history.argument[row])]
        }
        Kind::CAS if *history.names.values.value(result) != Value::Bool(false) => {
            first(history, history.argument[row]).map(|value| (key, value)).into_iter().collect()
        }
        _ => vec![],
    }
}

/// Converts one `[key, value]` pair of a scan result to IDs.
fn listed(history: &History, pair: &Value) -> Option<Cell> {
    let Value::List(pair) = pair else { return None };
    let [key, value] = &**pair else { return None };
    Some((history.names.values.number(key)?, history.names.values.number(value)?))
}

/// Returns the key and each element of the list that an access read.
fn elements(history: &History, (_, access): (u32, Option<u32>)) -> Vec<Cell> {
    let Some(index) = access else { return vec![] };
    let accesses: &Accesses = &history.accesses;
    match accesses.access[index as usize] {
        Access::ReadList(list) => {
            accesses.list(list).iter().map(|it| (accesses.key[index as usize], *it)).collect()
        }
        _ => vec![],
    }
}

pub(super) fn first(history: &History, pair: u32) -> Option<u32> {
    nth(history, pair, 0)
}

pub(super) fn second(history: &History, pair: u32) -> Option<u32> {
    nth(history, pair, 1)
}

fn nth(history: &History, list: u32, n: usize) -> Option<u32> {
    match history.names.values.value(list) {
        Value::List(items) => {
            items.get(n).and_then(|it| history.names.values.number(it)).filter(|it| *it != NULL)
        }
        _ => None,
    }
}
