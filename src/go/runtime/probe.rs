//! Recognition of busy-waiting in a run, by tracing the goroutines for a short window.
//!
//! A goroutine spins if the operands of everything that it tests repeat, so that only something else can end
//! its loop. It also spins if it polls in a loop whose exits test unchanging operands, whatever else the loop
//! computes. A loop that counts towards a bound is neither.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, SortedMap, SortedSet};

use super::heap::Object;
use super::instr::{Atomic, Binary, Instr, Reg, Unary};
use super::machine::{Context, Machine, Registers};
use super::program::Program;

/// The traces of one window, by goroutine number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Probe {
    pub(super) traces: SortedMap<u32, Trace>,
    pub(super) reads_clock: bool,
}

/// The tests that one goroutine has executed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Trace {
    /// The tests by call depth and program-wide instruction index.
    tests: SortedMap<(u32, u32), Test>,
    /// The hash of the latest operands of all tests, and the values that it has had.
    state: u64,
    states: SortedSet<u64>,
    /// Number of tests since the state was last new.
    repeats: usize,
    /// The hash of the operands of the previous test.
    previous: u64,
    polls: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Test {
    operands: u64,
    recurs: bool,
    varies: bool,
}

fn instr_at(program: &Program, location: u32) -> (Instr, u32) {
    let function = &program.functions[program.functions.partition_point(|it| it.location(0) <= location) - 1];
    (function.code[(location - function.location(0)) as usize], function.location(0))
}

/// Returns the program-wide indices of the instructions that can follow this one.
fn successors(program: &Program, location: u32) -> [Option<u32>; 2] {
    let (instr, first) = instr_at(program, location);
    let (next, jump) = instr.successors((location - first) as usize);
    [next, jump].map(|it| it.map(|pc| first + pc as u32))
}

impl Trace {
    fn record(&mut self, key: (u32, u32), operands: u64) {
        let operands = Fingerprint::of(&(key, operands));
        let test = Test { operands, recurs: false, varies: false };
        let before = self.tests.insert(key, test);
        if let Some(before) = before {
            self.tests.insert(
                key,
                Test { recurs: true, varies: before.varies || before.operands != operands, ..test },
            );
        }
        self.state ^= operands ^ before.map_or(0, |it| it.operands);
        self.repeats = if self.states.insert(self.state) { 0 } else { self.repeats + 1 };
    }

    pub(super) fn spins(&self, program: &Program) -> bool {
        self.repeats > self.states.len() / 2 + 2 || self.polls_in_a_loop(program)
    }

    /// Returns `true` if the goroutine has executed something outside a loop that repeats itself.
    pub(super) fn has_progressed(&self) -> bool {
        self.repeats > 0 && self.tests.values().any(|it| !it.recurs)
    }

    fn polls_in_a_loop(&self, program: &Program) -> bool {
        let loops = self.tests.iter().filter(|it| it.1.recurs).filter_map(|((depth, end), _)| {
            successors(program, *end)[1].filter(|start| start <= end).map(|start| (*depth, start, !end))
        });
        let Some((depth, start, end)) = loops.min().map(|(depth, start, end)| (depth, start, !end)) else {
            return false;
        };
        self.tests.iter().all(|((at_depth, at), test)| match instr_at(program, *at).0 {
            Instr::Send { .. } | Instr::Receive { .. } | Instr::Select { .. } | Instr::Go { .. } => {
                !test.varies
            }
            _ if *at_depth != depth || !(start..=end).contains(at) => *at_depth > depth || !test.recurs,
            _ => self.polls && !test.varies || !self.can_exit(program, depth, *at, start..=end),
        })
    }

    /// Returns `true` if the branch at `from` can lead out of the loop without passing another traced branch.
    fn can_exit(
        &self,
        program: &Program,
        depth: u32,
        from: u32,
        body: std::ops::RangeInclusive<u32>,
    ) -> bool {
        let is_branch = |at| successors(program, at).iter().all(Option::is_some);
        let (mut open, mut seen) = (Vec::from_iter(is_branch(from).then_some(from)), SortedSet::new());
        while let Some(at) = open.pop() {
            let next = successors(program, at);
            if next == [None; 2] || next.iter().flatten().any(|it| !body.contains(it)) {
                return true;
            }
            let is_traced = |it: u32| is_branch(it) && self.tests.contains_key(&(depth, it));
            open.extend(next.into_iter().flatten().filter(|it| !is_traced(*it) && seen.insert(*it)));
        }
        false
    }
}

impl Machine {
    /// Adds the instruction at `cx.location` to the trace if it tests something.
    #[cold]
    pub(super) fn trace(&mut self, cx: Context, regs: &Registers, instr: Instr) {
        let Some((operands, polls)) = self.tested(cx.program, regs, instr) else { return };
        let Some(probe) = &mut self.probe else { return };
        probe.reads_clock |= matches!(instr, Instr::Now { .. });
        let trace = probe.traces.entry(self.goroutines[cx.me as usize].number).or_default();
        trace.polls |= polls;
        // The flag of such a branch is the result of the previous test.
        let flag =
            if matches!(instr, Instr::JumpIf { .. } | Instr::JumpUnless { .. }) { trace.previous } else { 0 };
        trace.record((cx.depth, cx.location), operands ^ flag);
        trace.previous = Fingerprint::of(&operands);
    }

    /// Returns a hash of the operands that may decide the control flow, and whether the instruction polls.
    fn tested(&self, program: &Program, regs: &Registers, instr: Instr) -> Option<(u64, bool)> {
        use self::Binary::{FloatAdd, FloatMultiply, FloatSubtract, Multiply, Subtract};
        use Instr::*;
        let backlog = |it: Reg| match self.heap.get(regs[it]) {
            Object::Channel(it) => (it.buffer.len() + it.senders.len() + it.receivers.len()) as u64,
            _ => 0,
        };
        let pair = |a: Reg, b: Reg| Fingerprint::of(&(regs[a], regs[b]));
        Some(match instr {
            Binary { op: Subtract | Multiply | FloatAdd | FloatSubtract | FloatMultiply, .. } => return None,
            JumpIfLess { a, b, .. }
            | JumpUnlessLess { a, b, .. }
            | Binary { a, b, .. }
            | Texts { a, b, .. } => (pair(a, b), false),
            Same { a, b, .. } | SameAny { a, b, .. } | Join { a, b, .. } => (pair(a, b), false),
            JumpIf { is: it, .. }
            | JumpUnless { is: it, .. }
            | MapGet { key: it, .. }
            | Is { from: it, .. } => (regs[it] as u64, false),
            LoadAt { index: it, .. } | LoadItem { index: it, .. } | InnerAt { index: it, .. } => {
                (regs[it] as u64, false)
            }
            InnerItem { index: it, .. } | Unary { op: self::Unary::ToInt, from: it, .. } => {
                (regs[it] as u64, false)
            }
            Native { parameters, .. } => (Fingerprint::of(&regs.0[..parameters.into()].to_vec()), false),
            Jump { .. } | Call { .. } | CallValue { .. } => (0, false),
            Go { .. } | GoValue { .. } => (self.alive.into(), false),
            Send { channel, .. } | Receive { channel, .. } => (backlog(channel), false),
            Select { index, .. } => {
                let select = &program.selects[index as usize];
                (select.cases.iter().map(|it| backlog(it.channel)).sum(), select.default)
            }
            Atomic { op, .. } => (0, op != self::Atomic::Add && op != self::Atomic::Store),
            Now { .. } | Gosched | TryLock { .. } | TryReadLock { .. } | TryWriteLock { .. } => (0, true),
            _ => return None,
        })
    }
}
