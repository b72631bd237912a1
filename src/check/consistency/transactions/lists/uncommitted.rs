//! Checks read uncommitted, Adya's PL-1: the `ww` edges between committed transactions form no cycle (G0).
//!
//! A read may return any value that some transaction wrote, even an aborted or an intermediate one. An
//! indeterminate transaction may therefore have aborted although it was read, and counts as committed only if
//! it is in a given version order. Writes of uncommitted transactions are ignored; among the others:
//!
//! - Each list that was read, and each given version order, shows the order of its elements.
//! - If all of these are prefixes of the longest one, the writes that it lacks come after it, as for the other
//!   levels. Lists that diverge are no violation of this level, and prove nothing about missing elements.
//! - If a register has no given order, a transaction that reads another one's last write and then writes the
//!   register comes after it. Elle calls this assumption `wfr-keys?`.
//!
//! The `strong-` variants add session and real-time edges. The check takes O(accesses + total length of the
//! lists).
use distlab_sim::Outcome;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::cycles::{self, Forbidden};
use super::super::graph::{Dependencies, Dependency, Graph, Layout, Link, Links, Part};
use super::super::realtime::add_real_time;
use super::super::{Committed, Exhausted, Meter, anomaly};
use super::evidence::Evidence;
use super::explain::{describe_cycle, order_edge};
use super::group::{Grouped, list};
use super::infer::{Given, Problem, is_register};
use crate::consistency::history::{Access, History, NULL};
use crate::consistency::{Budget, Edge, Error, Flaw, Model, Verdict, Witness};

const ALGORITHM: &str = "write cycles among known versions (Adya 1999)";

/// Approximate memory use per edge, in bytes.
const EDGE_BYTES: u64 = 96;

/// Checks a history against read uncommitted, or one of its variants.
pub(super) fn check(
    history: &History,
    level: Model,
    given: Given<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    let is_committed = history.status.iter().map(|it| *it == Outcome::Ok).collect();
    let mut checker =
        Checker { history, is_committed, edges: IndexMap::default(), meter: Meter::new(budget) };
    let verdict = match checker.commit_order(level, given) {
        Ok(order) => Verdict::holds(level, ALGORITHM, Witness::Order(order)),
        Err(Problem::Flawed(flaw)) => Verdict::fails(level, ALGORITHM, *flaw),
        Err(Problem::Stopped) => Verdict::unknown(level, ALGORITHM),
        Err(Problem::Bad(error)) => return Err(error),
    };
    Ok(verdict.after(checker.meter.spent()))
}

impl From<Exhausted> for Problem {
    fn from(_: Exhausted) -> Self {
        Self::Stopped
    }
}

/// The evidence for a `ww` edge.
#[derive(Clone, Copy)]
struct Precedence {
    /// The earlier and the later value.
    values: (u32, u32),
    /// The row of the read that shows the order, or `None` for the given version order.
    reader: Option<u32>,
    sign: Sign,
}

/// The way in which a read or a given order shows that one value precedes another.
#[derive(Clone, Copy)]
enum Sign {
    /// The list has both values in this order.
    Listed,
    /// The list has the earlier value, but lacks the later one.
    Missing,
    /// The reader read the earlier value from a register before it wrote the later one.
    Overwritten,
}

/// The writes and the known orders of one key.
#[derive(Default)]
struct Key<'a> {
    id: u32,
    /// The row of the transaction that installs each value. A value that an aborted transaction also wrote is
    /// left out, since a read of it has two possible sources.
    writers: IndexMap<u32, u32, FxBuildHasher>,
    /// The lists that were read, each with the row of its reader, and the given order.
    orders: Vec<(Option<u32>, &'a [u32])>,
}

struct Checker<'a> {
    history: &'a History,
    is_committed: Vec<bool>,
    /// The `ww` edges, by (earlier row, later row, key).
    edges: IndexMap<(u32, u32, u32), Precedence, FxBuildHasher>,
    meter: Meter<'a>,
}

impl<'a> Checker<'a> {
    /// Returns the rows of the committed transactions in an order that agrees with all version orders.
    fn commit_order<'g: 'a>(&mut self, level: Model, given: Given<'g>) -> Result<Vec<u32>, Problem> {
        let grouped = Grouped::new(self.history);
        let mut keys = Vec::with_capacity(grouped.keys.len());
        for (cell, id) in grouped.keys.iter().enumerate() {
            self.check_reads(&grouped, cell)?;
            keys.push(self.key(&grouped, cell, given(*id))?);
        }
        for key in &keys {
            self.add_edges(key)?;
        }
        let committed = Committed::new(self.history, |row| self.is_committed[row]);
        let mut links = Links::new(committed.len());
        for (from, to, key) in self.edges.keys() {
            let [from, to] = [from, to].map(|row| committed.numbers[*row as usize]);
            links.add(from, to, Dependency::WriteWrite, *key);
        }
        if level.keeps_sessions() {
            links.add_sessions(self.history, &committed);
        }
        if level.keeps_real_time() {
            add_real_time(&mut links, self.history, &committed);
        }
        let graph = Graph::new(&links, Layout::Single, Dependencies::ALL);
        let components = graph.components(&mut self.meter)?;
        let parts = Part::cyclic(&links, &components);
        let Some(part) = parts.iter().min_by_key(|part| part.slots.len()) else {
            return Ok(graph
                .commit_order(&components)
                .iter()
                .map(|it| committed.rows[*it as usize])
                .collect());
        };
        let cycle = cycles::worst(part, Forbidden::WithoutOverwriting, &mut self.meter)?;
        Err(self.explain(&cycle.unwrap_or_default(), &committed).into())
    }

    /// Checks that every value that is read from a key was written at least as often as it occurs in the read.
    fn check_reads(&mut self, grouped: &Grouped, cell: usize) -> Result<(), Problem> {
        let (history, members) = (self.history, grouped.members(cell));
        // For each value: its number of writes, the last access that read it, and its occurrences in that read.
        let mut counts: IndexMap<u32, (u32, u32, u32), FxBuildHasher> = IndexMap::default();
        for value in members.iter().filter_map(|access| written(history, *access)) {
            counts.entry(value).or_insert((0, u32::MAX, 0)).0 += 1;
        }
        let has_unknown_write = members.iter().any(|it| is_unknown(history, grouped.rows[*it as usize], *it));
        for access in members {
            let values = match &history.accesses.access[*access as usize] {
                Access::Read(value) if has_unknown_write || history.is_initial(*value) => continue,
                Access::Read(value) => std::slice::from_ref(value),
                _ => list(history, *access).unwrap_or_default(),
            };
            self.meter.spend(1 + values.len() as u64)?;
            for value in values {
                let (writes, reader, occurrences) = counts.entry(*value).or_default();
                *occurrences = if *reader == *access { *occurrences + 1 } else { 1 };
                *reader = *access;
                if *occurrences > *writes {
                    return Err(self.unwritten(grouped, *access, *value, *writes).into());
                }
            }
        }
        Ok(())
    }

    /// Collects the writes and orders of a key, and marks the transactions in its given order as committed.
    fn key(&mut self, grouped: &Grouped, cell: usize, given: Option<&'a [u32]>) -> Result<Key<'a>, Problem> {
        let (history, members) = (self.history, grouped.members(cell));
        let mut key = Key { id: grouped.keys[cell], ..Key::default() };
        let is_register = is_register(history, members);
        if is_register && given.is_none() {
            self.add_overwritten_reads(grouped, cell);
            return Ok(key);
        }
        let mut ignored: IndexSet<u32, FxBuildHasher> = IndexSet::default();
        let mut previous = None;
        for access in members {
            let row = grouped.rows[*access as usize];
            let Some(value) = written(history, *access) else {
                key.orders
                    .extend(list(history, *access).filter(|it| !it.is_empty()).map(|it| (Some(row), it)));
                continue;
            };
            if history.status[row as usize] == Outcome::Fail {
                ignored.extend((!is_register).then_some(value));
                continue;
            }
            if let Some(other) = key.writers.insert(value, row) {
                return Err(not_distinct(
                    history,
                    key.id,
                    value,
                    row,
                    &format!("and so does operation {other}"),
                ));
            }
            if is_register {
                // Only the last write of a transaction installs a version.
                ignored.extend(previous.replace((row, value)).filter(|it| it.0 == row).map(|it| it.1));
            }
        }
        let mut listed: IndexSet<u32, FxBuildHasher> = IndexSet::default();
        for (value, row) in given.unwrap_or_default().iter().filter_map(|it| key.writers.get_key_value(it)) {
            if !listed.insert(*value) {
                return Err(not_distinct(
                    history,
                    key.id,
                    *value,
                    *row,
                    "which occurs twice in the given version order",
                ));
            }
            self.is_committed[*row as usize] = true;
        }
        key.writers
            .retain(|value, _| !(ignored.contains(value) || is_register && history.is_initial(*value)));
        key.orders.extend(given.map(|order| (None, order)));
        Ok(key)
    }

    /// Adds an edge to each transaction that reads a register and later writes it, from the transaction whose
    /// last write it read. A value with several possible sources gives no edge.
    fn add_overwritten_reads(&mut self, grouped: &Grouped, cell: usize) {
        let (history, members) = (self.history, grouped.members(cell));
        let row_of = |access: u32| grouped.rows[access as usize];
        if members.iter().any(|access| is_unknown(history, row_of(*access), *access)) {
            return;
        }
        // For each value its only write, and for each row its last write with the value.
        let mut sources: IndexMap<u32, Option<u32>, FxBuildHasher> = IndexMap::default();
        let mut last_writes: IndexMap<u32, (u32, u32), FxBuildHasher> = IndexMap::default();
        for (access, value) in members.iter().filter_map(|access| Some((*access, written(history, *access)?)))
        {
            sources.entry(value).and_modify(|source| *source = None).or_insert(Some(access));
            last_writes.insert(row_of(access), (access, value));
        }
        for access in members {
            let Access::Read(value) = history.accesses.access[*access as usize] else { continue };
            let reader = row_of(*access);
            let Some((_, later)) = last_writes.get(&reader).filter(|(write, _)| write > access) else {
                continue;
            };
            let Some(Some(source)) = sources.get(&value).filter(|_| !history.is_initial(value)) else {
                continue;
            };
            let writer = row_of(*source);
            if last_writes[&writer].0 == *source && history.status[writer as usize] == Outcome::Ok {
                let why =
                    Precedence { values: (value, *later), reader: Some(reader), sign: Sign::Overwritten };
                self.edges.entry((writer, reader, grouped.keys[cell])).or_insert(why);
            }
        }
    }

    fn add_edges(&mut self, key: &Key<'_>) -> Result<(), Exhausted> {
        let is_committed = &self.is_committed;
        // Returns the committed writes of an order, as (value, row).
        let writes = |order: &[u32]| -> Vec<(u32, u32)> {
            let known = order.iter().filter_map(|value| Some((*value, *key.writers.get(value)?)));
            known.filter(|(_, row)| is_committed[*row as usize]).collect()
        };
        let edges = &mut self.edges;
        let mut add = |earlier: (u32, u32), later: (u32, u32), reader: Option<u32>, sign: Sign| {
            let why = Precedence { values: (earlier.0, later.0), reader, sign };
            edges.entry((earlier.1, later.1, key.id)).or_insert(why);
        };
        let (mut longest, mut longest_reader, mut diverges) = (Vec::new(), None, false);
        for (reader, order) in &key.orders {
            self.meter.spend(order.len() as u64)?;
            let order = writes(order);
            let common = order.iter().zip(&longest).take_while(|(one, other)| one == other).count();
            diverges |= common < order.len().min(longest.len());
            for pair in order[common.saturating_sub(1)..].windows(2) {
                add(pair[0], pair[1], *reader, Sign::Listed);
            }
            if order.len() > longest.len() {
                (longest, longest_reader) = (order, *reader);
            }
        }
        if let Some(last) = longest.last().filter(|_| !diverges) {
            let present: IndexSet<u32, FxBuildHasher> = longest.iter().map(|it| it.0).collect();
            let missing: Vec<u32> = key.writers.keys().copied().filter(|it| !present.contains(it)).collect();
            for later in writes(&missing) {
                add(*last, later, longest_reader, Sign::Missing);
            }
        }
        self.meter.afford(EDGE_BYTES * self.edges.len() as u64)
    }

    fn explain(&self, cycle: &[Link], committed: &Committed) -> Flaw {
        let history = self.history;
        let mut evidence = Evidence::default();
        cycle.iter().for_each(|link| evidence.row(committed.rows[link.from as usize]));
        let mut edges = Vec::with_capacity(cycle.len());
        for link in cycle {
            let [from, to] = [link.from, link.to].map(|it| committed.rows[it as usize]);
            if link.kind != Dependency::WriteWrite {
                edges.push(order_edge(history, from, to, link.kind));
                continue;
            }
            let Precedence { values, reader, sign } = self.edges[&(from, to, link.key)];
            let key = history.show(link.key);
            let source = match reader {
                Some(row) => {
                    evidence.row(row);
                    format!("{} reads {key}", history.transaction_name(row))
                }
                None => format!("the version order of {key} is given"),
            };
            let [earlier, later] = [(from, values.0), (to, values.1)]
                .map(|(row, value)| format!("{}'s {}", history.transaction_name(row), history.show(value)));
            let why = match sign {
                Sign::Listed => format!("{source} with {earlier} before {later}"),
                Sign::Missing => format!("{source} with {earlier} but without {later}"),
                Sign::Overwritten => {
                    format!("{source} with {earlier}, and then overwrites it with {}", history.show(values.1))
                }
            };
            edges.push(Edge { from, to, kind: link.kind.name().to_owned(), why });
        }
        let reason = format!("{}.", describe_cycle(cycle, &edges));
        Flaw { cycle: edges, ..evidence.into_flaw(&anomaly::name(cycle), reason) }
    }

    /// Reports a read that contains `value` more often than the `writes` times that it was written.
    fn unwritten(&self, grouped: &Grouped, access: u32, value: u32, writes: u32) -> Flaw {
        let (history, row) = (self.history, grouped.rows[access as usize]);
        let (who, key) = (history.transaction_name(row), history.show(history.accesses.key[access as usize]));
        let reads = format!("{who} reads {} from {key}", history.show(value));
        let (anomaly, reason) = match writes {
            0 => ("thin-air read", format!("{reads}, which was never written{}.", history.type_hint(value))),
            _ => ("duplicate elements", format!("{reads} more often than it was appended.")),
        };
        Flaw { anomaly: anomaly.to_owned(), reason, culprits: vec![row], ..Flaw::default() }
    }
}

/// Returns the value that an access writes or appends.
fn written(history: &History, access: u32) -> Option<u32> {
    match history.accesses.access[access as usize] {
        Access::Write(value) | Access::Append(value) => Some(value),
        _ => None,
    }
}

/// Returns `true` for the write of a read-modify-write without a response, which may have written any value.
fn is_unknown(history: &History, row: u32, access: u32) -> bool {
    let (accesses, at) = (&history.accesses, access as usize);
    history.status[row as usize] == Outcome::Info
        && at > accesses.range(row as usize).start
        && accesses.access[at - 1..=at] == [Access::ReadUnknown, Access::Write(NULL)]
        && accesses.key[at - 1] == accesses.key[at]
}

fn not_distinct(history: &History, key: u32, value: u32, row: u32, how: &str) -> Problem {
    let (key, value) = (history.show(key), history.show(value));
    Problem::Bad(Error::BadOperation {
        row: row as usize,
        what: history.describe_short(row as usize),
        problem: format!("it writes {value} to {key}, {how}: the versions of a key must be distinct"),
    })
}
