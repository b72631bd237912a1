//! Function values, `go` statements, deferred calls and printing.
use std::sync::Arc;

use smallvec::SmallVec;

use super::budget::words_of;
use super::foreign::FOREIGN;
use super::goroutine::Deferred;
use super::heap::{Closure, Object};
use super::instr::{Instr, NO_REG};
use super::interpret::{Flow, Stop};
use super::machine::{ChoiceSource, Context, ExecResult, Failure, Machine, Mode, Registers};
use super::output::Printed;
use super::program::Program;
use super::races::Clock;
use super::word::Word;

/// The initial register contents of a call: arguments, then captured variables.
type Words = SmallVec<[Word; 4]>;

/// Maximum number of bytes that a program may print in total, or format in one call.
pub(super) const MAX_OUTPUT_BYTES: usize = 1 << 26;

impl Machine {
    fn closure(&mut self, word: Word) -> ExecResult<Closure> {
        match self.heap.get(word) {
            Object::Closure(it) => Ok(it.clone()),
            _ => Err(self.nil_pointer()),
        }
    }

    /// Prepares a call of the function value `word` by staging its captured variables in `self.handed`.
    /// Returns the function's index and the first register that receives a captured variable.
    pub(super) fn prepare_closure_call(&mut self, program: &Program, word: Word) -> ExecResult<(u32, u16)> {
        let Object::Closure(it) = self.heap.get(word) else { return Err(self.nil_pointer()) };
        let found = (it.function, program.functions[it.function as usize].parameters);
        self.handed = it.captured.as_slice().into();
        Ok(found)
    }

    /// Returns the function index of the closure `word`, and `arguments` followed by its captured variables.
    pub(super) fn bind_arguments(
        &mut self,
        program: &Program,
        word: Word,
        arguments: &[Word],
    ) -> ExecResult<(u32, Words)> {
        let closure = self.closure(word)?;
        let parameters = usize::from(program.functions[closure.function as usize].parameters);
        Ok((closure.function, arguments[..parameters].iter().chain(&closure.captured).copied().collect()))
    }

    pub(super) fn go(&mut self, cx: Context, function: u32, words: &[Word]) -> ExecResult<Flow> {
        let registers = &cx.program.functions[function as usize].registers;
        for (_, word) in registers.iter().zip(words).filter(|(kind, _)| **kind != super::program::Kind::Plain)
        {
            self.share(cx.program, *word);
        }
        self.start(cx.program, Some(cx), function, words)?;
        Ok(self.after_go())
    }

    /// Ends the step after a `go` statement if there are several processors, because another processor may
    /// start the new goroutine before its parent continues.
    fn after_go(&self) -> Flow {
        let several = self.mode == Mode::Runs && self.processors > 1 && self.section.is_none();
        if several { Flow::Stop(Stop::Stepped) } else { Flow::Next }
    }

    pub(super) fn go_foreign(&mut self, cx: Context) -> ExecResult<Flow> {
        let foreign =
            self.goroutines[cx.me as usize].foreign.as_mut().expect("the parent is a foreign goroutine");
        let (key, name) = (foreign.starts, foreign.text.take().unwrap_or_default());
        debug_assert_ne!(cx.program.functions.len(), FOREIGN as usize);
        let me = self.start(cx.program, Some(cx), 0, &[])?;
        let named = self.names.iter().position(|it| *it == name).unwrap_or_else(|| {
            self.names.push(Arc::clone(&name));
            self.names.len() - 1
        });
        self.births.last_mut().expect("the goroutine has just been started").function =
            (cx.program.functions.len() + named) as u32;
        self.make_foreign(me, key);
        Ok(self.after_go())
    }

    /// Starts a goroutine without a parent that calls the function value `word`. Returns its index.
    pub(super) fn start_closure(&mut self, program: &Program, word: Word, clock: Clock) -> ExecResult<u32> {
        let (function, words) = self.bind_arguments(program, word, &[])?;
        self.start_after(program, (None, clock), function, &words)
    }

    // --- deferred calls -------------------------------------------------------------------------------

    pub(super) fn defer(&mut self, cx: Context, function: u32, arguments: Words) {
        self.heap.spend(words_of::<Deferred>(1) + arguments.len());
        let deferred = Deferred { depth: cx.depth, function, arguments };
        self.goroutines[cx.me as usize].deferred.push(deferred);
    }

    /// Calls the most recently deferred function of the current frame, if any is left.
    pub(super) fn next_deferred(&mut self, cx: Context) -> ExecResult<Flow> {
        let deferred = &mut self.goroutines[cx.me as usize].deferred;
        match deferred.pop_if(|it| it.depth == cx.depth) {
            Some(call) if call.function == Deferred::NIL_FUNCTION => {
                deferred.push(call); // a failed instruction may be repeated before its panic begins
                Err(self.fail(Failure::NilDeferred))
            }
            Some(call) => {
                if cx.program.functions[call.function as usize].code[0] == (Instr::Recover { to: NO_REG }) {
                    self.recover(cx);
                }
                self.handed = call.arguments;
                Ok(Flow::EnterAgain(call.function, 0))
            }
            None => Ok(Flow::Next),
        }
    }

    /// Names a goroutine after `function` if the library code that it was started with calls it, as
    /// `WaitGroup.Go` does.
    pub(super) fn name_goroutine(&mut self, program: &Program, me: u32, function: u32) {
        let birth = &mut self.births[self.goroutines[me as usize].number as usize - 1];
        if program.functions[birth.function as usize].library && !program.functions[function as usize].library
        {
            birth.function = function;
        }
    }

    // --- printing and queries -------------------------------------------------------------------------

    pub(super) fn print(&mut self, cx: Context, regs: &Registers, index: u32) -> ExecResult {
        let text = if index == FOREIGN {
            let foreign = self.goroutines[cx.me as usize].foreign.as_mut();
            foreign.and_then(|it| it.text.take()).map_or_else(String::new, |it| it.to_string())
        } else {
            self.format(cx, regs, &cx.program.prints[index as usize])?
        };
        self.write_output(cx, text.as_bytes())
    }

    /// Appends bytes to the program's output.
    pub(super) fn write_output(&mut self, cx: Context, text: &[u8]) -> ExecResult {
        if self.output.text.len() + text.len() > MAX_OUTPUT_BYTES {
            return Err(self.fail(Failure::Limit("bytes of output", MAX_OUTPUT_BYTES as u64)));
        }
        let goroutine = self.goroutines[cx.me as usize].number;
        self.heap.spend(words_of::<Printed>(1));
        self.output.print(self.now, goroutine, text);
        Ok(())
    }

    /// Returns `true` if nondeterministic choices are made at random, and `false` if the model checker makes
    /// them.
    pub(super) fn is_random(&self) -> bool {
        matches!(self.chance, ChoiceSource::Drawn(_))
    }

    /// Returns `len` and `cap` of a channel. Both are 0 for a timer's channel, as in Go 1.23 and later.
    pub(super) fn channel_sizes(&self, word: Word) -> (Word, Word) {
        match self.heap.get(word) {
            Object::Channel(it) if !it.timer || it.keeps_stale => {
                (it.buffer.len() as Word, it.capacity.into())
            }
            _ => (0, 0),
        }
    }
}
