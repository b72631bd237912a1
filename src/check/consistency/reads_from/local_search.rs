//! Local search in the recent causal past of an operation: its predecessors after a given position in the
//! total order.
//!
//! In most histories, a read that the heuristic order does not explain is ambiguous only within a short time
//! window. Searching backward through that window decides it, regardless of the length of the history.
use super::past::FLAG;
use super::run::{NONE, Run};

/// Reusable state for local searches.
pub(crate) struct LocalSearch<'r> {
    run: &'r Run<'r>,
    links: &'r [u32],
    position: &'r [u32],
    /// For each session, the last search that visited it and the latest operation visited in that search.
    seen: Vec<(u64, u32)>,
    search: u64,
    stack: Vec<u32>,
    /// Number of operations that searches may still visit.
    pub left: usize,
}

impl<'r> LocalSearch<'r> {
    pub fn new(run: &'r Run<'r>, links: &'r [u32], position: &'r [u32]) -> Self {
        Self { run, links, position, seen: vec![(0, 0); run.sessions()], search: 0, stack: vec![], left: 0 }
    }

    /// Visits each operation in the past of `op` whose position is greater than `floor`. Returns `false` if
    /// the limit `left` is exhausted.
    pub fn each(&mut self, op: u32, floor: u32, mut visit: impl FnMut(u32)) -> bool {
        self.search += 1;
        self.stack.clear();
        self.push_dependency(op, floor);
        if op > self.run.starts[self.run.session[op as usize] as usize] {
            self.stack.push(op - 1);
        }
        while let Some(target) = self.stack.pop() {
            let session = self.run.session[target as usize] as usize;
            let seen = self.seen[session];
            let from = if seen.0 == self.search { seen.1 + 1 } else { self.run.starts[session] };
            if target < from {
                continue;
            }
            self.seen[session] = (self.search, target);
            for op in (from..=target).rev().take_while(|op| self.position[*op as usize] > floor) {
                if self.left == 0 {
                    return false;
                }
                self.left -= 1;
                visit(op);
                self.push_dependency(op, floor);
            }
        }
        true
    }

    fn push_dependency(&mut self, op: u32, floor: u32) {
        let link = self.links[op as usize];
        let linked = (link & FLAG != 0 && link != NONE).then_some(link & !FLAG);
        let source = self.run.source_of(op).or(linked);
        self.stack.extend(source.filter(|it| self.position[*it as usize] > floor));
    }
}
