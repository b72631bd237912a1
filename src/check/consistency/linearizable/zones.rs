//! Checks linearizability of registers with unique written values in O(n log n) (Gibbons and Korach 1997).
//!
//! A write and the reads of its value form a *cluster*, which must be contiguous in any linearization. The
//! *zone* of a cluster lies between its earliest completion (`first`) and its latest invocation (`last`). If
//! `first < last`, the register must hold the value throughout that interval: a forward zone. Otherwise the
//! whole cluster can be linearized at any one point between `last` and `first`: a backward zone.
//!
//! The history is linearizable if and only if no value is read before it is written, no two forward zones
//! overlap, and no backward zone lies within a forward zone. The initial value counts as written before all
//! operations.
use super::explain::with_process;
use super::patterns::{read_from_future, unwritten};
use crate::consistency::history::{History, Kind, NEVER, NULL};
use crate::consistency::spec::Parts;
use crate::consistency::verdict::Flaw;

/// The relevant columns of one operation, stored together for cache locality.
#[derive(Clone, Copy, Default)]
pub struct Cell {
    row: u32,
    access: Access,
    /// The value written or read, with the initial value normalized to [`NULL`].
    value: u32,
    invoked: u32,
    completed: u32,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Access {
    Read,
    Write,
    #[default]
    Other,
}

/// Gathers the operations of all partitions, grouped by partition. Reads each column once, sequentially, in
/// O(n).
pub fn cells(history: &History, parts: &Parts) -> Vec<Cell> {
    let mut positions = vec![NONE; history.len()];
    for (position, row) in parts.all_rows().iter().enumerate() {
        positions[*row as usize] = position as u32;
    }
    let mut cells = vec![Cell::default(); parts.all_rows().len()];
    for (row, position) in positions.into_iter().enumerate() {
        let Some(cell) = cells.get_mut(position as usize) else { continue };
        let (access, value) = match history.kind[row] {
            Kind::READ => (Access::Read, history.result[row]),
            Kind::WRITE => (Access::Write, history.argument[row]),
            _ => (Access::Other, NULL),
        };
        let value = if history.is_initial(value) { NULL } else { value };
        let (invoked, completed) = (history.invoked[row], history.completed[row]);
        *cell = Cell { row: row as u32, access, value, invoked, completed };
    }
    cells
}

/// A write and its reads.
#[derive(Clone, Copy)]
struct Cluster {
    /// The row of the write, or [`NONE`] for the initial value.
    write: u32,
    /// The earliest completion, or 0 for the initial value.
    first: u32,
    /// The latest invocation.
    last: u32,
    /// The row of any one read, or [`NONE`] if there is none.
    read: u32,
    /// The row of the operation that completes first.
    first_op: u32,
    /// The row of the operation that is invoked last.
    last_op: u32,
}

const NONE: u32 = u32::MAX;

/// Maps each value ID to the index of the cluster of its write, or `NONE`. The table is reused for one
/// register after another.
pub struct Writers(Vec<u32>);

impl Writers {
    /// Creates a table for a history with `values` distinct values.
    pub fn new(values: usize) -> Self {
        Self(vec![NONE; values])
    }
}

/// The result of checking one register by its zones.
pub enum ZoneResult {
    /// A linearization, as (point, row). See [`super::order::merge`].
    Order(Vec<(u32, u32)>),
    /// A violation that rules out every linearization.
    Flaw(Box<Flaw>),
    /// A value is written twice, or the initial value is written, so the algorithm does not apply.
    Repeated,
}

/// Returns `true` if all operations are plain reads and writes, as the algorithm requires.
pub fn apply(cells: &[Cell]) -> bool {
    cells.iter().all(|cell| cell.access != Access::Other)
}

/// Checks one register, whose operations must satisfy [`apply`]. Resets `writers` before it returns.
pub fn check(history: &History, cells: &[Cell], writers: &mut Writers) -> ZoneResult {
    let zones = Zones { history, cells, clusters: Vec::new(), of: Vec::new() };
    let zoned = zones.check(writers);
    for cell in cells.iter().filter(|cell| cell.access == Access::Write) {
        writers.0[cell.value as usize] = NONE;
    }
    zoned
}

struct Zones<'a> {
    history: &'a History,
    cells: &'a [Cell],
    clusters: Vec<Cluster>,
    /// For each operation, its cluster, or [`NONE`] if the linearization omits it.
    of: Vec<u32>,
}

impl Zones<'_> {
    fn check(mut self, writers: &mut Writers) -> ZoneResult {
        if !self.find_writes(writers) {
            return ZoneResult::Repeated;
        }
        if let Err(flaw) = self.find_reads(writers) {
            return ZoneResult::Flaw(flaw);
        }
        let forward = match self.forward() {
            Ok(forward) => forward,
            Err(flaw) => return ZoneResult::Flaw(flaw),
        };
        match self.points(&forward) {
            Ok(order) => ZoneResult::Order(order),
            Err(flaw) => ZoneResult::Flaw(flaw),
        }
    }

    /// Creates a cluster for the initial value and one for each write. Returns `false` if a value is not
    /// unique.
    fn find_writes(&mut self, writers: &mut Writers) -> bool {
        let none = NONE;
        self.clusters = Vec::with_capacity(self.cells.len() / 2 + 1);
        let first = Cluster { write: none, first: 0, last: 0, read: none, first_op: none, last_op: none };
        self.clusters.push(first);
        for cell in self.cells.iter().filter(|cell| cell.access == Access::Write) {
            let writer = &mut writers.0[cell.value as usize];
            if cell.value == NULL || *writer != NONE {
                return false;
            }
            *writer = self.clusters.len() as u32;
            let (first, last, write) = (cell.completed, cell.invoked, cell.row);
            self.clusters.push(Cluster { write, first, last, read: none, first_op: write, last_op: write });
        }
        true
    }

    fn find_reads(&mut self, writers: &Writers) -> Result<(), Box<Flaw>> {
        let history = self.history;
        self.of = vec![NONE; self.cells.len()];
        let mut writes = 0;
        for (index, cell) in self.cells.iter().enumerate() {
            if cell.access == Access::Write {
                writes += 1;
                self.of[index] = writes;
                continue;
            }
            let number = if cell.value == NULL { 0 } else { writers.0[cell.value as usize] };
            let Some(cluster) = self.clusters.get_mut(number as usize) else {
                return Err(Box::new(unwritten(history, cell.row)));
            };
            self.of[index] = number;
            if cell.completed < cluster.first {
                (cluster.first, cluster.first_op) = (cell.completed, cell.row);
            }
            if cell.invoked > cluster.last {
                (cluster.last, cluster.last_op) = (cell.invoked, cell.row);
            }
            if cluster.read == NONE {
                cluster.read = cell.row;
            }
        }
        for (index, cell) in self.cells.iter().enumerate() {
            let cluster = &self.clusters[self.of[index] as usize];
            if cell.access == Access::Read {
                // If any read returned before its write was invoked, then so did the one that returned first.
                if cluster.first_op == cell.row && cluster.write != NONE {
                    self.check_read_after_write(cell.row, cluster.write)?;
                }
            } else if cell.completed == NEVER && cluster.read == NONE {
                self.of[index] = NONE;
            }
        }
        Ok(())
    }

    fn check_read_after_write(&self, read: u32, write: u32) -> Result<(), Box<Flaw>> {
        match self.history.completed[read as usize] < self.history.invoked[write as usize] {
            true => Err(Box::new(read_from_future(self.history, read, write))),
            false => Ok(()),
        }
    }

    /// Returns the clusters with a forward zone in time order, or a violation if two of the zones overlap.
    fn forward(&self) -> Result<Vec<u32>, Box<Flaw>> {
        let is_forward = |it: &Cluster| it.first < it.last;
        let mut forward: Vec<(u32, u32)> = Vec::with_capacity(self.clusters.len() / 2);
        for (number, cluster) in self.clusters.iter().enumerate() {
            if is_forward(cluster) {
                forward.push((cluster.first, number as u32));
            }
        }
        forward.sort_unstable();
        let zone = |it: &(u32, u32)| &self.clusters[it.1 as usize];
        for pair in forward.windows(2) {
            if zone(&pair[1]).first < zone(&pair[0]).last {
                return Err(Box::new(self.conflict(zone(&pair[0]), zone(&pair[1]))));
            }
        }
        Ok(forward.into_iter().map(|it| it.1).collect())
    }

    /// Assigns a linearization point to each operation. In a forward zone, that is the start of the zone or
    /// the operation's invocation, whichever is later, with the write first. The operations of a backward
    /// zone share one point: the start of the zone, or the end of the forward zone in which it starts.
    fn points(&self, forward: &[u32]) -> Result<Vec<(u32, u32)>, Box<Flaw>> {
        let mut moment = vec![0u32; self.clusters.len()];
        let ends: Vec<u32> = forward.iter().map(|it| self.clusters[*it as usize].last).collect();
        for (number, cluster) in self.clusters.iter().enumerate() {
            if cluster.first < cluster.last {
                continue;
            }
            let after = ends.partition_point(|end| *end < cluster.last);
            moment[number] = 2 * cluster.last + 1;
            let Some(around) = forward.get(after).map(|it| &self.clusters[*it as usize]) else { continue };
            if around.write == NONE || around.first < cluster.last {
                if cluster.first < around.last {
                    return Err(Box::new(self.conflict(around, cluster)));
                }
                moment[number] = 2 * around.last + 1;
            }
        }
        let mut keyed: Vec<(u64, u32)> = Vec::with_capacity(self.cells.len());
        for (index, cell) in self.cells.iter().enumerate() {
            let number = self.of[index];
            let Some(cluster) = self.clusters.get(number as usize) else { continue };
            let is_read = u64::from(cell.access == Access::Read);
            let invoked = cell.invoked;
            // At the same point, the operations of a forward zone come first, followed by one backward
            // cluster after another.
            let (point, rank) = match moment[number as usize] {
                0 if invoked < cluster.first => (2 * cluster.first, 0),
                0 => (2 * invoked + 1, 0),
                moment => (moment, 1 + u64::from(number)),
            };
            keyed.push((u64::from(point) << 32 | rank << 1 | is_read, cell.row));
        }
        keyed.sort_unstable();
        Ok(keyed.into_iter().map(|(key, row)| ((key >> 32) as u32, row)).collect())
    }

    /// Builds the violation for a forward zone that conflicts with another zone. It names the earliest
    /// operations that show the conflict, and the one that completes last is the offender.
    fn conflict(&self, one: &Cluster, other: &Cluster) -> Flaw {
        let history = self.history;
        let cite = |row: u32| with_process(history, row);
        let precedes = |earlier: u32, later: u32| {
            earlier == NONE || history.completed[earlier as usize] < history.invoked[later as usize]
        };
        let read = self.first_invoked_after(one, other.first);
        let is_after = precedes(one.first_op, other.write);
        let after = if is_after { other.write } else { self.first_invoked_after(other, one.first) };
        let before = if precedes(other.write, read) { other.write } else { other.first_op };
        let start = if precedes(one.write, after) { one.write } else { one.first_op };
        let mut ops = vec![read, start, one.write, after, before, other.write];
        let (read_text, write) = (cite(read), cite(other.write));
        let reason = if is_after {
            let since =
                if start == NONE { String::new() } else { format!("after {} returned and ", cite(start)) };
            let proof =
                if before == other.write { String::new() } else { format!(", as {} shows", cite(before)) };
            format!("{read_text} is stale: {write} took effect {since}before this read began{proof}.")
        } else {
            if history.completed[read as usize] < history.completed[after as usize] {
                ops.swap(0, 3);
            }
            let value = |cluster: &Cluster| history.show(history.argument[cluster.write as usize]);
            let (first, second) = (value(one), value(other));
            format!(
                "{} had {first} both before and after {second}, although each was written once: {} returned \
                 before {} began, and {} returned before {read_text} began.",
                history.show_object(read),
                cite(start),
                cite(after),
                cite(before),
            )
        };
        let mut culprits = vec![];
        for row in ops {
            if row != NONE && !culprits.contains(&row) {
                culprits.push(row);
            }
        }
        Flaw { anomaly: String::from("stale read"), reason, culprits, ..Flaw::default() }
    }

    /// Returns the row of the operation that completes first among those of `cluster` that were invoked after
    /// `position`.
    fn first_invoked_after(&self, cluster: &Cluster, position: u32) -> u32 {
        let is_member =
            |number: u32| self.clusters.get(number as usize).is_some_and(|it| it.write == cluster.write);
        let later =
            self.cells.iter().zip(&self.of).filter(|(cell, of)| cell.invoked > position && is_member(**of));
        later.min_by_key(|(cell, _)| cell.completed).map_or(cluster.last_op, |(cell, _)| cell.row)
    }
}
