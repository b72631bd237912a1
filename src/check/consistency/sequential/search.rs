//! Depth-first search for a legal total order that respects the program order of each process.
//!
//! A configuration consists of the next operation of each process and the state of each object. Visited
//! configurations are cached. Three rules prune the search: read-only operations are applied as soon as they
//! are legal; a value is not overwritten while a remaining read needs it and no remaining operation can write
//! it again; and the orderings derived by saturation are respected.
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::sessions::{NONE, Op, Sessions};
use crate::consistency::budget::Budget;
use crate::consistency::history::History;
use crate::consistency::spec::{Arrays, Object, SpecError};

/// The result of a search.
pub enum Found {
    /// A legal order, as rows.
    Order(Vec<u32>),
    /// No order exists. Holds the rows of the longest legal prefix found, and those of the operations that
    /// could not extend it.
    Stuck(Vec<u32>, Vec<u32>),
    /// The budget ran out.
    Exhausted,
    /// The user-defined specification failed at this row.
    SpecError(u32),
}

struct Frame {
    trail: usize,
    candidates: usize,
    next: usize,
}

/// An applied operation, with the information needed to undo it.
struct Applied {
    process: u32,
    op: u32,
    state: u32,
    interned_cursors: u32,
    states: u32,
}

/// The state of a resumable search.
pub struct Search<'a, O> {
    sessions: &'a Sessions,
    /// For each operation and process, the number of that process's operations that must come first. Empty if
    /// unknown.
    clocks: &'a [u32],
    objects: &'a mut [O],
    deadlines: Vec<u32>,
    /// The next operation of each process. `state` holds the state of each object. `interned_cursors` and
    /// `states` hold interned copies of the two arrays, whose IDs identify the configuration.
    cursor: Vec<u32>,
    state: Vec<u32>,
    interned_cursors: (Arrays, u32),
    states: (Arrays, u32),
    /// For each value, the number of remaining operations that require it. `made` counts those that produce
    /// it.
    needed: Vec<u32>,
    made: Vec<u32>,
    required: usize,
    trail: Vec<Applied>,
    frames: Vec<Frame>,
    candidates: Vec<(u32, u32)>,
    seen: IndexSet<(u32, u32), FxBuildHasher>,
    longest: Vec<u32>,
    blocked: Vec<u32>,
    has_begun: bool,
    /// Number of configurations visited.
    pub visited: u64,
}

type Result<T> = std::result::Result<T, (SpecError, u32)>;

impl<'a, O: Object> Search<'a, O> {
    /// Creates a search at the initial configuration.
    pub fn new(history: &History, sessions: &'a Sessions, clocks: &'a [u32], objects: &'a mut [O]) -> Self {
        let mut needed = vec![0; sessions.values.len()];
        let mut made = vec![0; sessions.values.len()];
        for op in &sessions.ops {
            if op.requires != NONE && !op.optional {
                needed[op.requires as usize] += 1;
            }
            if op.produces != NONE {
                made[op.produces as usize] += 1;
            }
        }
        Self {
            clocks,
            deadlines: sessions.ops.iter().map(|op| history.completed[op.row as usize]).collect(),
            cursor: sessions.starts[..sessions.len()].to_vec(),
            state: vec![0; objects.len()],
            interned_cursors: (Arrays::new(sessions.len()), 0),
            states: (Arrays::new(objects.len()), 0),
            needed,
            made,
            required: sessions.ops.iter().filter(|op| !op.optional).count(),
            trail: Vec::with_capacity(sessions.ops.len()),
            frames: vec![],
            candidates: vec![],
            seen: IndexSet::default(),
            longest: vec![],
            blocked: vec![],
            has_begun: false,
            visited: 0,
            sessions,
            objects,
        }
    }

    /// Runs until there is a result or the budget runs out. In the latter case, another call with a larger
    /// budget resumes the search.
    pub fn run(&mut self, budget: &Budget) -> Found {
        self.find(budget).unwrap_or_else(|(SpecError, row)| Found::SpecError(row))
    }

    fn find(&mut self, budget: &Budget) -> Result<Found> {
        let first = self.sessions.ops.first().map_or(0, |op| op.row);
        let begins = !std::mem::replace(&mut self.has_begun, true);
        for (index, object) in self.objects.iter_mut().enumerate().filter(|_| begins) {
            self.state[index] = object.initial().map_err(|it| (it, first))?;
            self.states.1 = self.states.0.set(self.states.1, index, self.state[index]);
        }
        loop {
            self.apply_reads()?;
            if self.required == 0 {
                return Ok(Found::Order(self.rows()));
            }
            self.visited += 1;
            if self.is_exhausted(budget) {
                return Ok(Found::Exhausted);
            }
            if self.seen.insert((self.interned_cursors.1, self.states.1)) {
                self.branch()?;
            }
            let Some((process, state)) = self.next_candidate() else {
                return Ok(Found::Stuck(
                    std::mem::take(&mut self.longest),
                    std::mem::take(&mut self.blocked),
                ));
            };
            self.apply(process, state);
        }
    }

    fn is_exhausted(&self, budget: &Budget) -> bool {
        if self.visited > budget.states {
            return true;
        }
        if !self.visited.is_multiple_of(4096) {
            return false;
        }
        let held: usize = self.objects.iter().map(Object::bytes).sum();
        let bytes =
            64 * self.seen.capacity() + self.interned_cursors.0.bytes() + self.states.0.bytes() + held;
        bytes as u64 > budget.memory_bytes || (budget.stop)()
    }

    fn rows(&self) -> Vec<u32> {
        self.trail.iter().map(|applied| self.sessions.ops[applied.op as usize].row).collect()
    }

    /// Returns the next operation of a process, if there is one and all its forced predecessors have been
    /// applied.
    fn head(&self, process: usize) -> Option<(u32, &'a Op)> {
        let cursor = self.cursor[process];
        let sessions = self.sessions;
        if cursor == sessions.starts[process + 1] {
            return None;
        }
        let width = sessions.len();
        if !self.clocks.is_empty() {
            let clock = &self.clocks[cursor as usize * width..][..width];
            let late = |(other, count): (usize, &u32)| self.cursor[other] - sessions.starts[other] < *count;
            if clock.iter().enumerate().any(|it| it.0 != process && late(it)) {
                return None;
            }
        }
        Some((cursor, &sessions.ops[cursor as usize]))
    }

    fn step_object(&mut self, op: &Op) -> Result<Option<u32>> {
        let object = op.object as usize;
        self.objects[object].step(self.state[object], op.inner).map_err(|it| (it, op.row))
    }

    /// Applies all read-only operations that are legal in the current state.
    fn apply_reads(&mut self) -> Result<()> {
        loop {
            let before = self.trail.len();
            for process in 0..self.sessions.len() {
                while let Some((_, op)) = self.head(process).filter(|(_, op)| op.observes) {
                    let Some(state) = self.step_object(op)? else { break };
                    self.apply(process as u32, state);
                }
            }
            if self.trail.len() == before {
                return Ok(());
            }
        }
    }

    fn branch(&mut self) -> Result<()> {
        let start = self.candidates.len();
        let deepest = self.trail.len() >= self.longest.len() && self.longest.len() < self.sessions.ops.len();
        let mut blocked = vec![];
        let mut found = vec![];
        for process in 0..self.sessions.len() {
            let Some((cursor, op)) = self.head(process) else { continue };
            match self.step_object(op)?.filter(|next| self.may_overwrite(op, *next)) {
                Some(next) => found.push((self.deadlines[cursor as usize], process as u32, next)),
                None => blocked.push(op.row),
            }
        }
        if deepest && found.is_empty() {
            self.longest = self.rows();
            self.blocked = blocked;
        }
        found.sort_unstable_by(|one, other| other.cmp(one));
        self.candidates.extend(found.into_iter().map(|(_, process, next)| (process, next)));
        self.frames.push(Frame { trail: self.trail.len(), candidates: start, next: self.candidates.len() });
        Ok(())
    }

    /// Returns `false` if `op` would overwrite a value that a remaining operation requires and none can
    /// restore.
    fn may_overwrite(&self, op: &Op, next: u32) -> bool {
        let object = op.object as usize;
        if next == self.state[object] || !self.sessions.plain[object] {
            return true;
        }
        let Some(value) = self.sessions.values.get(&(op.object, self.state[object])) else { return true };
        let own = u32::from(op.requires == *value && !op.optional);
        self.needed[*value as usize] == own || self.made[*value as usize] > 0
    }

    fn next_candidate(&mut self) -> Option<(u32, u32)> {
        while let Some(frame) = self.frames.last_mut() {
            if frame.next == frame.candidates {
                self.frames.pop();
                continue;
            }
            frame.next -= 1;
            let (trail, next) = (frame.trail, frame.next);
            while self.trail.len() > trail {
                self.undo();
            }
            self.candidates.truncate(next + 1);
            return self.candidates.pop();
        }
        None
    }

    fn apply(&mut self, process: u32, state: u32) {
        let at = process as usize;
        let cursor = self.cursor[at];
        let op = &self.sessions.ops[cursor as usize];
        let object = op.object as usize;
        self.trail.push(Applied {
            process,
            op: cursor,
            state: self.state[object],
            interned_cursors: self.interned_cursors.1,
            states: self.states.1,
        });
        self.cursor[at] += 1;
        self.interned_cursors.1 =
            self.interned_cursors.0.set(self.interned_cursors.1, at, cursor + 1 - self.sessions.starts[at]);
        if state != self.state[object] {
            self.state[object] = state;
            self.states.1 = self.states.0.set(self.states.1, object, state);
        }
        if op.requires != NONE && !op.optional {
            self.needed[op.requires as usize] -= 1;
        }
        if op.produces != NONE {
            self.made[op.produces as usize] -= 1;
        }
        self.required -= usize::from(!op.optional);
    }

    fn undo(&mut self) {
        let Some(applied) = self.trail.pop() else { return };
        let op = &self.sessions.ops[applied.op as usize];
        self.cursor[applied.process as usize] = applied.op;
        self.state[op.object as usize] = applied.state;
        (self.interned_cursors.1, self.states.1) = (applied.interned_cursors, applied.states);
        if op.requires != NONE && !op.optional {
            self.needed[op.requires as usize] += 1;
        }
        if op.produces != NONE {
            self.made[op.produces as usize] += 1;
        }
        self.required += usize::from(!op.optional);
    }
}
