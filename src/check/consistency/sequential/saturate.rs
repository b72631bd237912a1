//! Derives the forced orderings of a register history whose written values are unique.
//!
//! A read follows the write that it reads from, and no other write to that register lies between them. So a
//! write that precedes the read must also precede its source, and a write that follows the source must also
//! follow the read. These rules are applied until a fixed point is reached (Gibbons and Korach 1997; Biswas
//! and Enea 2019 call this saturation). A cycle refutes sequential consistency. Otherwise the derived
//! orderings prune the search.
use super::sessions::{NONE, Op, Sessions};
use crate::consistency::budget::Budget;

/// The reason for an edge from a first operation to a second one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Program order.
    Session,
    /// The first completed before the second was invoked.
    RealTime,
    /// The second reads from the first.
    Reads,
    /// Both are writes, and the first precedes the given read, which reads from the second.
    BeforeReadOf(u32),
    /// The first reads from the given write (`NONE` for the initial value), and the second is a later write.
    AfterWrite(u32),
}

/// The result of saturation.
pub enum Saturated {
    /// A vector clock for each operation: for each process, the number of its operations that must come
    /// first.
    Clocks(Vec<u32>),
    /// A cycle, as (from, to, reason).
    Cycle(Vec<(u32, u32, Reason)>),
    /// This read returned a value that was never written.
    Unwritten(u32),
    /// A value is written twice, or some operations are not plain reads and writes.
    NotApplicable,
    /// The budget ran out.
    Exhausted,
}

struct Graph<'a> {
    sessions: &'a Sessions,
    owner: Vec<u32>,
    /// For each operation, its direct predecessors with the reason for each edge, excluding program order.
    before: Vec<Vec<(u32, Reason)>>,
    clocks: Vec<u32>,
    /// For each read, the write that it reads from, or [`NONE`] if it reads the initial value.
    source: Vec<u32>,
    /// For each object, its writes grouped by process.
    writes: Vec<Vec<(u32, Vec<u32>)>>,
    states: u64,
}

/// Derives the forced orderings. `initial` has the initial state of each object, and `known` the vector
/// clocks of any given order, or is empty.
///
/// Also returns the number of steps, each of which compares a read with the writes of one process. There are
/// O(rounds × reads × processes) steps.
pub fn saturate(sessions: &Sessions, initial: &[u32], known: &[u32], budget: &Budget) -> (Saturated, u64) {
    if sessions.clock_bytes() > budget.memory_bytes {
        return (Saturated::Exhausted, 0);
    }
    let source = match sources(sessions, initial) {
        Ok(source) => source,
        Err(other) => return (other, 0),
    };
    let mut graph = Graph {
        sessions,
        owner: sessions.owners(),
        before: vec![vec![]; sessions.ops.len()],
        clocks: vec![],
        source,
        writes: vec![vec![]; initial.len()],
        states: 0,
    };
    graph.add_known(known);
    graph.list_writes();
    for op in 0..sessions.ops.len() {
        let source = graph.source[op];
        if source != NONE {
            graph.before[op].push((source, Reason::Reads));
        }
    }
    let found = graph.run(budget);
    (found, graph.states)
}

/// Returns the source of each read, or as the error the reason why saturation cannot proceed.
fn sources(sessions: &Sessions, initial: &[u32]) -> Result<Vec<u32>, Saturated> {
    let mut writer = vec![NONE; sessions.values.len()];
    let is_write = |op: &Op| !op.observes && op.produces != NONE && op.requires == NONE;
    let is_read = |op: &Op| op.observes && op.produces == NONE && op.requires != NONE;
    for (index, op) in sessions.ops.iter().enumerate() {
        if is_write(op) {
            if writer[op.produces as usize] != NONE {
                return Err(Saturated::NotApplicable);
            }
            writer[op.produces as usize] = index as u32;
        } else if !is_read(op) {
            return Err(Saturated::NotApplicable);
        }
    }
    let mut first = vec![false; sessions.values.len()];
    for (object, state) in initial.iter().enumerate() {
        if let Some(value) = sessions.values.get(&(object as u32, *state)) {
            first[*value as usize] = true;
            if writer[*value as usize] != NONE {
                return Err(Saturated::NotApplicable);
            }
        }
    }
    let mut source = vec![NONE; sessions.ops.len()];
    for (index, op) in sessions.ops.iter().enumerate().filter(|(_, op)| op.observes) {
        source[index] = writer[op.requires as usize];
        if source[index] == NONE && !first[op.requires as usize] {
            return Err(Saturated::Unwritten(index as u32));
        }
    }
    Ok(source)
}

impl Graph<'_> {
    /// Adds the edges of the given vector clocks, except those that program order implies.
    fn add_known(&mut self, known: &[u32]) {
        let width = self.sessions.len();
        for (op, clock) in known.chunks_exact(width.max(1)).enumerate() {
            let begins = self.position(op as u32) == 0;
            for (process, count) in clock.iter().enumerate() {
                let before = if begins { 0 } else { known[(op - 1) * width + process] };
                if *count > before {
                    self.before[op].push((self.sessions.starts[process] + count - 1, Reason::RealTime));
                }
            }
        }
    }

    fn list_writes(&mut self) {
        for (index, op) in self.sessions.ops.iter().enumerate().filter(|(_, op)| !op.observes) {
            let lists = &mut self.writes[op.object as usize];
            let owner = self.owner[index];
            if lists.last().is_none_or(|it| it.0 != owner) {
                lists.push((owner, vec![]));
            }
            if let Some((_, list)) = lists.last_mut() {
                list.push(index as u32);
            }
        }
    }

    /// Returns the index of `op` within its process.
    fn position(&self, op: u32) -> u32 {
        op - self.sessions.starts[self.owner[op as usize] as usize]
    }

    fn clock(&self, op: u32, process: u32) -> u32 {
        self.clocks[op as usize * self.sessions.len() + process as usize]
    }

    fn precedes(&self, one: u32, other: u32) -> bool {
        self.clock(other, self.owner[one as usize]) > self.position(one)
    }

    fn run(&mut self, budget: &Budget) -> Saturated {
        loop {
            if let Err(cycle) = self.compute_clocks() {
                return Saturated::Cycle(cycle);
            }
            let mut grew = false;
            for read in 0..self.source.len() as u32 {
                if self.sessions.ops[read as usize].observes {
                    grew |= self.add_forced_edges(read);
                }
            }
            if !grew {
                return Saturated::Clocks(std::mem::take(&mut self.clocks));
            }
            if self.states > budget.states || (budget.stop)() {
                return Saturated::Exhausted;
            }
        }
    }

    /// Adds the edges that keep other writes from lying between a read and its source. Returns `true` if it
    /// added any.
    fn add_forced_edges(&mut self, read: u32) -> bool {
        let source = self.source[read as usize];
        let lists = std::mem::take(&mut self.writes[self.sessions.ops[read as usize].object as usize]);
        let mut grew = false;
        for (process, list) in &lists {
            self.states += 1;
            let start = self.sessions.starts[*process as usize];
            let known = start + self.clock(read, *process);
            let earlier = list.partition_point(|write| *write < known);
            if let Some(write) = earlier.checked_sub(1).map(|it| list[it])
                && source != NONE
                && write != source
                && !self.precedes(write, source)
            {
                self.before[source as usize].push((write, Reason::BeforeReadOf(read)));
                grew = true;
            }
            let later = match source {
                NONE => 0,
                source => list.partition_point(|write| !self.precedes(source, *write)),
            };
            if let Some(write) = list.get(later)
                && !self.precedes(read, *write)
            {
                self.before[*write as usize].push((read, Reason::AfterWrite(source)));
                grew = true;
            }
        }
        self.writes[self.sessions.ops[read as usize].object as usize] = lists;
        grew
    }

    /// Recomputes the vector clocks in topological order. Returns a cycle as the error.
    fn compute_clocks(&mut self) -> Result<(), Vec<(u32, u32, Reason)>> {
        let (count, width) = (self.sessions.ops.len(), self.sessions.len());
        let mut in_degree: Vec<u32> = (0..count as u32).map(|op| u32::from(self.position(op) > 0)).collect();
        let mut after = vec![vec![]; count];
        for (op, before) in self.before.iter().enumerate() {
            in_degree[op] += before.len() as u32;
            before.iter().for_each(|(other, _)| after[*other as usize].push(op as u32));
        }
        let mut clocks = vec![0; count * width];
        let mut ready: Vec<u32> = (0..count as u32).filter(|op| in_degree[*op as usize] == 0).collect();
        let mut done = 0;
        while let Some(op) = ready.pop() {
            done += 1;
            let at = op as usize;
            let owner = self.owner[at] as usize;
            let session = (self.position(op) > 0).then(|| op - 1);
            for before in self.before[at].iter().map(|it| it.0).chain(session) {
                let (index_before, other) = (self.position(before), self.owner[before as usize] as usize);
                for process in 0..width {
                    let least = clocks[before as usize * width + process];
                    let clock = &mut clocks[at * width + process];
                    *clock = (*clock).max(if process == other { index_before + 1 } else { least });
                }
            }
            clocks[at * width + owner] = self.position(op);
            let next = (op + 1 < self.sessions.starts[owner + 1]).then_some(op + 1);
            for later in after[at].iter().copied().chain(next) {
                in_degree[later as usize] -= 1;
                if in_degree[later as usize] == 0 {
                    ready.push(later);
                }
            }
        }
        self.clocks = clocks;
        if done == count { Ok(()) } else { Err(self.cycle(&in_degree)) }
    }

    /// Finds a cycle among the operations that still have unprocessed predecessors.
    fn cycle(&self, in_degree: &[u32]) -> Vec<(u32, u32, Reason)> {
        let Some(first) = in_degree.iter().position(|it| *it > 0) else { return vec![] };
        let mut path: Vec<(u32, u32, Reason)> = vec![];
        let mut met = vec![NONE; in_degree.len()];
        let mut op = first as u32;
        while met[op as usize] == NONE {
            met[op as usize] = path.len() as u32;
            let session = (self.position(op) > 0).then(|| (op - 1, Reason::Session));
            let waiting = |it: &(u32, Reason)| in_degree[it.0 as usize] > 0;
            let Some((before, why)) = self.before[op as usize].iter().copied().chain(session).find(waiting)
            else {
                return vec![];
            };
            path.push((before, op, why));
            op = before;
        }
        path.drain(..met[op as usize] as usize);
        path.reverse();
        path
    }
}
