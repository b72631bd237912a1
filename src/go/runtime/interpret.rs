//! How a goroutine goes on: the loop over its instructions, and what happens when one fails.
//!
//! `own` and `with_memory` are always inlined into the loop over instructions. Otherwise `dl.Goroutines` executes 8 % more
//! instructions for channel operations, and 50 % more for arithmetic.
use std::sync::Arc;

use distlab_sim::Time;

use super::budget::{MEMORY, MOST_WORDS};
use super::foreign::Host;
use super::goroutine::{Frame, Goroutine, Panic};
use super::instr::{Binary, Instr, Unary};
use super::machine::{Done, Failed, Here, Machine, Registers, Trouble, enter};
use super::program::Program;
use super::word::{NIL, Word, literal, reference};

/// The most words, and the most frames, on the stack of one goroutine.
const DEEPEST: usize = 1 << 24;

/// How far a goroutine may go.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reach {
    /// How many steps: instructions that others could notice.
    pub(super) steps: u32,
    /// How many rounds of loops, and calls.
    pub(super) rounds: u64,
}

impl Reach {
    #[inline]
    pub(super) fn is_out(&mut self) -> bool {
        self.rounds = self.rounds.saturating_sub(1);
        self.rounds == 0
    }
}

/// Why a goroutine does not go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// It has made the steps that it may.
    Stepped,
    /// It has gone round for as long as it may.
    Tired,
    /// It waits, until somebody wakes it.
    Waits,
    /// It lets all others go first.
    Yields,
    /// It lets who was woken last go first.
    HandsOver,
    /// It computes for a while.
    Works(Time),
    /// It is in a system call for a while.
    Calls(Time),
    /// It has ended.
    Ends,
    /// The program ends with it: the main function has returned, or somebody exits.
    Exits(i32),
    /// The program dies. In a box: what every turn ends with fits into two registers.
    Dies(Box<Death>),
    /// What is outside has failed, and knows why.
    Outside,
}

/// How a program dies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Death {
    Panic(Arc<str>),
    Fatal(Arc<str>),
    /// This machine has no more of something.
    Limit(&'static str, u64),
}

/// What becomes of an instruction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Flow {
    Next,
    /// The goroutine stops; the instruction is done, or will be by who wakes it.
    Stop(Stop),
    /// The goroutine waits, and makes the same instruction again when it is woken.
    Again,
    /// A function is called; the words that are handed over go to its registers from this one on.
    Enter(u32, u16),
    /// The same, and then the same instruction comes again.
    EnterAgain(u32, u16),
}

/// Why the loop over calls pauses.
enum Paused {
    Stop(Stop),
    /// Memory is to be collected.
    Full,
    /// An instruction has failed; whether it had been given a step.
    Failed(bool),
    /// A deferred function has returned that ran because of a panic.
    Unwound,
}

/// Why the loop over instructions ends.
enum Leaves {
    /// By something that is not for this loop to decide.
    By(Flow),
    Call(u32),
    Return,
    /// It lets all others go first.
    Yields,
    /// The goroutine has no step left.
    Stepped,
    /// It has no round left.
    Tired,
    Full,
    Failed(bool),
}

impl Machine {
    /// Lets a goroutine go on until it stops. If `STEPWISE`, only whoever still has a step may do what others could
    /// notice. During long work `watch` is polled; if it returns `false`, the goroutine stops as [`Stop::Tired`].
    pub(super) fn go_on<const STEPWISE: bool>(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        me: u32,
        reach: &mut Reach,
        watch: &mut dyn FnMut() -> bool,
    ) -> Stop {
        let goroutine = &mut self.goroutines[me as usize];
        if goroutine.foreign.is_some() {
            return self.go_on_outside::<STEPWISE>(program, host, me, reach);
        }
        let mut stack = std::mem::take(&mut goroutine.stack);
        let mut frames = std::mem::take(&mut goroutine.frames);
        let stop = loop {
            // A panic that was on its way up when the last step ended.
            let paused = if frames.is_empty() {
                Paused::Unwound
            } else {
                self.interpret::<STEPWISE>(program, me, &mut stack, &mut frames, reach)
            };
            let found = match paused {
                Paused::Stop(stop) => Some(stop),
                Paused::Full => {
                    let cancelled = self.heap.needs_audit() && !watch();
                    self.make_room(program, me, &mut stack, &mut frames).or(cancelled.then_some(Stop::Tired))
                }
                // A failure is a step of its own: until it is this goroutine's turn, nothing has happened.
                Paused::Failed(false) if STEPWISE && reach.steps == 0 => Some(Stop::Stepped),
                Paused::Failed(noticed) => {
                    reach.steps = reach.steps.saturating_sub(u32::from(!noticed));
                    self.begin_panic(program, me)
                        .or_else(|| self.unwind(program, me, &mut stack, &mut frames, None))
                }
                Paused::Unwound => {
                    let steps = STEPWISE.then_some(&mut reach.steps);
                    self.unwind(program, me, &mut stack, &mut frames, steps)
                }
            };
            if let Some(stop) = found {
                break stop;
            }
        };
        let goroutine = &mut self.goroutines[me as usize];
        (goroutine.stack, goroutine.frames) = (stack, frames);
        stop
    }

    /// The loop over functions that call each other.
    fn interpret<const STEPWISE: bool>(
        &mut self,
        program: &Program,
        me: u32,
        stack: &mut Vec<Word>,
        frames: &mut Vec<Frame>,
        reach: &mut Reach,
    ) -> Paused {
        loop {
            if self.heap.needs_audit() {
                return Paused::Full;
            }
            let depth = frames.len();
            let frame = frames.last_mut().expect("a function runs");
            let Frame { function, base, unwinds, .. } = *frame;
            let function = &program.functions[function as usize];
            let own = function.registers.len();
            let here =
                Here { program, me, base, own, location: function.location(0), depth: depth as u32, unwinds };
            let mut regs = Registers(&mut stack[base as usize..]);
            let leaves = self.straight_on::<STEPWISE>(here, &function.code, &mut regs, &mut frame.pc, reach);
            let base = base + own as u32;
            let called = |function| Frame { function, pc: 0, base, unwinds: false };
            match leaves {
                Leaves::Call(_) if reach.is_out() => return Paused::Stop(Stop::Tired),
                Leaves::Call(_) | Leaves::By(Flow::Enter(..) | Flow::EnterAgain(..))
                    if stack.len().max(depth) >= DEEPEST =>
                {
                    self.trouble = Some(Trouble::Fatal("stack overflow".into()));
                    return Paused::Failed(false);
                }
                Leaves::Call(function) => {
                    frame.pc += 1;
                    self.heap.spend(enter(program, stack, frames, called(function)));
                }
                Leaves::By(flow @ (Flow::Enter(function, at) | Flow::EnterAgain(function, at))) => {
                    frame.pc += u32::from(matches!(flow, Flow::Enter(..)));
                    self.heap.spend(enter(program, stack, frames, called(function)));
                    let first = base as usize + usize::from(at);
                    stack[first..first + self.handed.len()].copy_from_slice(&self.handed);
                    self.handed.clear();
                }
                Leaves::Return if unwinds => return Paused::Unwound,
                Leaves::Return if depth > 1 => {
                    frames.pop();
                }
                Leaves::Return if STEPWISE && self.ends_program(me) && reach.steps == 0 => {
                    return Paused::Stop(Stop::Stepped);
                }
                Leaves::Return if self.ends_program(me) => return Paused::Stop(Stop::Exits(0)),
                Leaves::Return => return Paused::Stop(Stop::Ends),
                Leaves::Yields => {
                    frame.pc += 1;
                    return Paused::Stop(Stop::Yields);
                }
                Leaves::By(Flow::Again) => return Paused::Stop(Stop::Waits),
                Leaves::By(Flow::Stop(stop)) => {
                    frame.pc += 1;
                    return Paused::Stop(stop);
                }
                Leaves::By(Flow::Next) => frame.pc += 1,
                Leaves::Stepped => return Paused::Stop(Stop::Stepped),
                Leaves::Tired => return Paused::Stop(Stop::Tired),
                Leaves::Full => return Paused::Full,
                Leaves::Failed(noticed) => return Paused::Failed(noticed),
            }
        }
    }

    /// The loop over instructions. Here is what a goroutine does by itself; the rest stands in `operate.rs`.
    #[inline]
    fn straight_on<const STEPWISE: bool>(
        &mut self,
        mut here: Here,
        code: &[Instr],
        regs: &mut Registers,
        next: &mut u32,
        reach: &mut Reach,
    ) -> Leaves {
        let (mut pc, first) = (*next as usize, here.location);
        let leaves = loop {
            let instr = code[pc];
            let noticed = STEPWISE && self.is_noticed(regs, instr);
            if noticed {
                if reach.steps == 0 {
                    break Leaves::Stepped;
                }
                reach.steps -= 1;
            }
            let to = match instr {
                Instr::Jump { to } => to as usize,
                Instr::JumpIf { is, to } if regs[is] != 0 => to as usize,
                Instr::JumpUnless { is, to } if regs[is] == 0 => to as usize,
                Instr::JumpIfLess { a, b, to } if regs[a] < regs[b] => to.into(),
                Instr::JumpUnlessLess { a, b, to } if regs[a] >= regs[b] => to.into(),
                Instr::Call { function } => break Leaves::Call(function),
                Instr::Return => break Leaves::Return,
                Instr::Gosched if !self.explores() => break Leaves::Yields,
                _ if own(here.program, regs, instr) => {
                    pc += 1;
                    continue;
                }
                _ => {
                    here.location = first + pc as u32;
                    match self.with_memory(here, regs, instr) {
                        Ok(true) => {}
                        Ok(false) => match self.operate(here, regs, instr) {
                            Ok(Flow::Next) if self.heap.is_due() => {
                                pc += 1;
                                break Leaves::Full;
                            }
                            Ok(Flow::Next) => {}
                            Ok(flow) => break Leaves::By(flow),
                            Err(Failed) => break Leaves::Failed(noticed),
                        },
                        Err(Failed) => break Leaves::Failed(noticed),
                    }
                    pc += 1;
                    continue;
                }
            };
            let back = to <= pc;
            pc = to;
            if back && reach.is_out() {
                break Leaves::Tired;
            }
        };
        *next = pc as u32;
        leaves
    }

    /// What needs nobody else. False: it is something else.
    #[inline]
    pub(super) fn simple(&mut self, here: Here, regs: &mut Registers, instr: Instr) -> Done<bool> {
        if own(here.program, regs, instr) { Ok(true) } else { self.with_memory(here, regs, instr) }
    }

    /// What may need memory, or fail. False: it is something else.
    #[inline(always)]
    fn with_memory(&mut self, here: Here, regs: &mut Registers, instr: Instr) -> Done<bool> {
        match instr {
            Instr::Binary { op, to, a, b } => match binary(op, regs[a], regs[b]) {
                Some(word) => regs[to] = word,
                None => return Err(self.bad_operand(op)),
            },
            Instr::Load { to, from, place } => regs[to] = self.load(here, regs[from], place.into())?,
            Instr::Store { into, place, from } => self.store(here, regs[into], place.into(), regs[from])?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    #[cold]
    fn bad_operand(&mut self, op: Binary) -> Failed {
        let shifts = matches!(op, Binary::ShiftLeft | Binary::ShiftRight | Binary::ShiftRightUnsigned);
        self.panic(if shifts {
            "runtime error: negative shift amount"
        } else {
            "runtime error: integer divide by zero"
        })
    }

    /// Whether the program ends with this goroutine.
    pub(super) fn ends_program(&self, me: u32) -> bool {
        self.goroutines[me as usize].number == 1
    }

    // --- panics ---------------------------------------------------------------------------------------

    /// An instruction has failed: that is a panic, unless no program survives it.
    fn begin_panic(&mut self, program: &Program, me: u32) -> Option<Stop> {
        match self.trouble.take().expect("whoever fails says why") {
            Trouble::Fatal(text) => Some(Stop::Dies(Death::Fatal(text).into())),
            Trouble::Limit(what, most) => Some(Stop::Dies(Death::Limit(what, most).into())),
            Trouble::Leaves => None,
            Trouble::Panic(text, value) => {
                let value = if value == NIL { self.error_value(program, &text) } else { value };
                self.goroutines[me as usize].panic = Some(Box::new(Panic { text, value, recovered: false }));
                None
            }
        }
    }

    /// Runs what was deferred, function by function, until somebody recovers. With `steps`, the death of a program is a
    /// step of its own.
    fn unwind(
        &mut self,
        program: &Program,
        me: u32,
        stack: &mut Vec<Word>,
        frames: &mut Vec<Frame>,
        steps: Option<&mut u32>,
    ) -> Option<Stop> {
        let goroutine = &mut self.goroutines[me as usize];
        if frames.last().is_some_and(|it| it.unwinds) {
            frames.pop();
        }
        if goroutine.panic.as_ref().is_some_and(|it| it.recovered) {
            goroutine.panic = None;
            let frame = frames.last_mut().expect("somebody deferred who recovered");
            frame.pc = program.functions[frame.function as usize].exit;
            return None;
        }
        while let Some(frame) = frames.last() {
            let depth = frames.len() as u32;
            if let Some(deferred) = goroutine.deferred.pop_if(|it| it.depth == depth) {
                let base = frame.base + program.functions[frame.function as usize].registers.len() as u32;
                let called = Frame { function: deferred.function, pc: 0, base, unwinds: true };
                self.heap.spend(enter(program, stack, frames, called));
                let first = base as usize;
                stack[first..first + deferred.arguments.len()].copy_from_slice(&deferred.arguments);
                return None;
            }
            frames.pop();
        }
        if steps.is_some_and(|it| std::mem::replace(it, it.saturating_sub(1)) == 0) {
            return Some(Stop::Stepped);
        }
        Some(match goroutine.panic.take() {
            Some(panic) => Stop::Dies(Death::Panic(panic.text).into()),
            None => Stop::Ends, // it called Goexit
        })
    }

    fn make_room(
        &mut self,
        program: &Program,
        me: u32,
        stack: &mut Vec<Word>,
        frames: &mut Vec<Frame>,
    ) -> Option<Stop> {
        let put_back = |goroutine: &mut Goroutine, stack: &mut Vec<Word>, frames: &mut Vec<Frame>| {
            std::mem::swap(&mut goroutine.stack, stack);
            std::mem::swap(&mut goroutine.frames, frames);
        };
        put_back(&mut self.goroutines[me as usize], stack, frames);
        let room = self.collect(program);
        put_back(&mut self.goroutines[me as usize], stack, frames);
        (!room).then_some(Stop::Dies(Death::Limit(MEMORY, MOST_WORDS).into()))
    }
}

/// What a goroutine does with its own registers. False: it is something else.
#[inline(always)]
fn own(program: &Program, regs: &mut Registers, instr: Instr) -> bool {
    match instr {
        Instr::Int { to, value } => regs[to] = value.into(),
        Instr::Constant { to, index } => regs[to] = program.constants[index as usize],
        Instr::Text { to, index } => regs[to] = literal(index),
        Instr::Copy { to, from } => regs[to] = regs[from],
        Instr::Add { to, a, b } => regs[to] = regs[a].wrapping_add(regs[b]),
        Instr::AddInt { to, a, value } => regs[to] = regs[a].wrapping_add(value.into()),
        Instr::Unary { op, to, from } => regs[to] = unary(op, regs[from]),
        Instr::Global { to, index } => regs[to] = reference(index + 1, 0),
        // The jumps that were not taken.
        Instr::JumpIf { .. } | Instr::JumpUnless { .. } => {}
        Instr::JumpIfLess { .. } | Instr::JumpUnlessLess { .. } => {}
        _ => return false,
    }
    true
}

/// What becomes of two words; none if there is no result.
#[inline]
fn binary(op: Binary, a: Word, b: Word) -> Option<Word> {
    let float = |it: Word| f64::from_bits(it as u64);
    let bits = |it: f64| it.to_bits() as Word;
    let shift = |by: fn(Word, u32) -> Option<Word>, beyond: Word| {
        (b >= 0).then(|| u32::try_from(b).ok().and_then(|it| by(a, it)).unwrap_or(beyond))
    };
    Some(match op {
        Binary::Subtract => a.wrapping_sub(b),
        Binary::Multiply => a.wrapping_mul(b),
        Binary::Less => (a < b).into(),
        Binary::LessOrEqual => (a <= b).into(),
        Binary::Equal => (a == b).into(),
        Binary::Differ => (a != b).into(),
        Binary::Divide if b != 0 => a.wrapping_div(b),
        Binary::Remainder if b != 0 => a.wrapping_rem(b),
        Binary::DivideUnsigned if b != 0 => (a as u64 / b as u64) as Word,
        Binary::RemainderUnsigned if b != 0 => (a as u64 % b as u64) as Word,
        Binary::Divide | Binary::Remainder | Binary::DivideUnsigned | Binary::RemainderUnsigned => {
            return None;
        }
        Binary::And => a & b,
        Binary::Or => a | b,
        Binary::Xor => a ^ b,
        Binary::AndNot => a & !b,
        Binary::ShiftLeft => return shift(|a, by| a.checked_shl(by), 0),
        Binary::ShiftRight => return shift(|a, by| a.checked_shr(by), a >> 63),
        Binary::ShiftRightUnsigned => {
            return shift(|a, by| (a as u64).checked_shr(by).map(|it| it as Word), 0);
        }
        Binary::LessUnsigned => ((a as u64) < b as u64).into(),
        Binary::LessOrEqualUnsigned => (a as u64 <= b as u64).into(),
        Binary::FloatAdd => bits(float(a) + float(b)),
        Binary::FloatSubtract => bits(float(a) - float(b)),
        Binary::FloatMultiply => bits(float(a) * float(b)),
        Binary::FloatDivide => bits(float(a) / float(b)),
        Binary::FloatEqual => (float(a) == float(b)).into(),
        Binary::FloatDiffer => (float(a) != float(b)).into(),
        Binary::FloatLess => (float(a) < float(b)).into(),
        Binary::FloatLessOrEqual => (float(a) <= float(b)).into(),
    })
}

#[inline]
fn unary(op: Unary, it: Word) -> Word {
    match op {
        Unary::Not => (it == 0).into(),
        Unary::Negate => it.wrapping_neg(),
        Unary::Invert => !it,
        Unary::FloatNegate => (-f64::from_bits(it as u64)).to_bits() as Word,
        Unary::ToFloat => (it as f64).to_bits() as Word,
        Unary::ToInt => f64::from_bits(it as u64) as Word,
        Unary::UnsignedToFloat => (it as u64 as f64).to_bits() as Word,
        Unary::ToUnsigned => f64::from_bits(it as u64) as i128 as Word,
        Unary::Int8 => (it as i8).into(),
        Unary::Int16 => (it as i16).into(),
        Unary::Int32 => (it as i32).into(),
        Unary::Uint8 => (it as u8).into(),
        Unary::Uint16 => (it as u16).into(),
        Unary::Uint32 => (it as u32).into(),
    }
}
