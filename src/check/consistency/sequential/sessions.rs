//! The operations of each process, in its order, as a search for one order of all needs them.
use distlab_sim::Outcome;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use crate::consistency::history::History;
use crate::consistency::spec::Object;

/// No value, no operation.
pub const NONE: u32 = u32::MAX;

/// An operation.
#[derive(Clone, Copy, Debug)]
pub struct Op {
    pub row: u32,
    /// Which object it is about, and its number there.
    pub object: u32,
    pub inner: u32,
    pub observes: bool,
    /// Whether it need not happen.
    pub optional: bool,
    /// The number of the value without which it is impossible.
    pub needs: u32,
    /// The number of the value that it puts into its object.
    pub makes: u32,
}

/// All operations, process by process.
pub struct Sessions {
    pub ops: Vec<Op>,
    /// Where the operations of each process begin; one more at the end.
    pub starts: Vec<u32>,
    /// Of each object: whether its state is always the value that was put in last.
    pub plain: Vec<bool>,
    /// (object, state) as a number.
    pub values: IndexMap<(u32, u32), u32, FxBuildHasher>,
}

impl Sessions {
    /// The sessions of the rows that are about these objects. O(n log n).
    pub fn new<O: Object>(history: &History, rows: &[&[u32]], objects: &[O]) -> Self {
        let mut found: Vec<(u64, Op)> = vec![];
        let mut values = IndexMap::with_hasher(FxBuildHasher);
        let mut plain = vec![true; objects.len()];
        for (part, object) in objects.iter().enumerate() {
            for (inner, row) in rows[part].iter().enumerate() {
                let inner = inner as u32;
                let observes = object.observes(inner);
                let optional = history.status[*row as usize] == Outcome::Info;
                if optional && (observes || !object.matters(inner)) {
                    continue;
                }
                let mut number = |state: Option<u32>| {
                    let next = values.len() as u32;
                    state.map_or(NONE, |state| *values.entry((part as u32, state)).or_insert(next))
                };
                let (needs, makes) = (number(object.needs(inner)), number(object.makes(inner)));
                plain[part] &= makes != NONE || observes;
                let op = Op { row: *row, object: part as u32, inner, observes, optional, needs, makes };
                let (process, invoked) = (history.process[*row as usize], history.invoked[*row as usize]);
                found.push((u64::from(process) << 32 | u64::from(invoked), op));
            }
        }
        found.sort_unstable_by_key(|it| it.0);
        let mut starts = vec![0];
        for session in found.chunk_by(|one, other| one.0 >> 32 == other.0 >> 32) {
            starts.push(starts[starts.len() - 1] + session.len() as u32);
        }
        Self { ops: found.into_iter().map(|it| it.1).collect(), starts, plain, values }
    }

    /// Of each operation and process: how many of its operations were answered before this one was asked.
    /// O(n x processes).
    pub fn real_time(&self, history: &History) -> Vec<u32> {
        let precedes = |one: u32, other: u32| {
            let row = |op: u32| self.ops[op as usize].row as usize;
            history.precedes(row(one), row(other))
        };
        let width = self.len();
        let mut clocks = vec![0; self.ops.len() * width];
        for (process, owner) in (0..width).flat_map(|one| (0..width).map(move |other| (one, other))) {
            let (first, end) = (self.starts[process], self.starts[process + 1]);
            let mut next = first;
            for op in self.starts[owner]..self.starts[owner + 1] {
                while process != owner && next < end && precedes(next, op) {
                    next += 1;
                }
                clocks[op as usize * width + process] = next - first;
            }
        }
        clocks
    }

    /// How much memory the clocks of all operations take.
    pub fn clock_bytes(&self) -> u64 {
        (self.ops.len() * self.len() * size_of::<u32>()) as u64
    }

    /// How many processes have operations.
    pub fn len(&self) -> usize {
        self.starts.len() - 1
    }

    /// The process of each operation.
    pub fn owners(&self) -> Vec<u32> {
        let mut owners = vec![0; self.ops.len()];
        for process in 0..self.len() {
            owners[self.starts[process] as usize..self.starts[process + 1] as usize].fill(process as u32);
        }
        owners
    }
}
