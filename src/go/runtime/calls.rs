//! Functions as values, what is deferred, panics that are recovered from, and goroutines that start.
use std::sync::Arc;

use smallvec::SmallVec;

use super::budget::words_of;
use super::foreign::OUTSIDE;
use super::goroutine::Deferred;
use super::heap::{Closure, Object};
use super::interpret::{Flow, Stop};
use super::machine::{Chance, Done, Here, Machine, Mode, Registers, Trouble};
use super::output::Printed;
use super::program::{Program, Shape, Verb};
use super::word::{NIL, Word};

/// The words that a function begins with: arguments, then captured variables.
type Words = SmallVec<[Word; 4]>;

/// The most bytes that a program may print, and the most that one call may format.
pub(super) const MOST_BYTES: usize = 1 << 26;

impl Machine {
    fn closure(&mut self, word: Word) -> Done<Closure> {
        match self.heap.get(word) {
            Object::Closure(it) => Ok(it.clone()),
            _ => Err(self.nil_pointer()),
        }
    }

    /// A function value about to be called: its number, and from which register on its captured variables go.
    pub(super) fn hand_over(&mut self, program: &Program, word: Word) -> Done<(u32, u16)> {
        let Object::Closure(it) = self.heap.get(word) else { return Err(self.nil_pointer()) };
        let found = (it.function, program.functions[it.function as usize].parameters);
        self.handed = it.captured.as_slice().into();
        Ok(found)
    }

    /// A function value with its arguments.
    pub(super) fn bound(&mut self, program: &Program, word: Word, arguments: &[Word]) -> Done<(u32, Words)> {
        let closure = self.closure(word)?;
        let parameters = usize::from(program.functions[closure.function as usize].parameters);
        Ok((closure.function, arguments[..parameters].iter().chain(&closure.captured).copied().collect()))
    }

    pub(super) fn go(&mut self, here: Here, function: u32, words: &[Word]) -> Done<Flow> {
        let registers = &here.program.functions[function as usize].registers;
        for (_, word) in registers.iter().zip(words).filter(|(kind, _)| **kind != super::program::Kind::Plain)
        {
            self.share(here.program, *word);
        }
        self.start(here.program, Some(here), function, words)?;
        Ok(self.after_go())
    }

    /// Where several processors make steps, one may take the new goroutine before this one goes on.
    fn after_go(&self) -> Flow {
        let several = self.mode == Mode::Runs && self.processors > 1;
        if several { Flow::Stop(Stop::Stepped) } else { Flow::Next }
    }

    pub(super) fn go_outside(&mut self, here: Here) -> Done<Flow> {
        let foreign =
            self.goroutines[here.me as usize].foreign.as_mut().expect("who starts it is outside, too");
        let (key, name) = (foreign.starts, foreign.text.take().unwrap_or_default());
        debug_assert_ne!(here.program.functions.len(), OUTSIDE as usize);
        let me = self.start(here.program, Some(here), 0, &[])?;
        let named = self.names.iter().position(|it| *it == name).unwrap_or_else(|| {
            self.names.push(Arc::clone(&name));
            self.names.len() - 1
        });
        self.births.last_mut().expect("it has just started").function =
            (here.program.functions.len() + named) as u32;
        self.hand_out(me, key);
        Ok(self.after_go())
    }

    /// Starts a goroutine of nobody's, which calls a function value.
    pub(super) fn start_closure(&mut self, program: &Program, word: Word) -> Done<u32> {
        let (function, words) = self.bound(program, word, &[])?;
        self.start(program, None, function, &words)
    }

    // --- what is deferred -----------------------------------------------------------------------------

    pub(super) fn defer(&mut self, here: Here, function: u32, arguments: Words) {
        self.heap.spend(words_of::<Deferred>(1) + arguments.len());
        let deferred = Deferred { depth: here.depth, function, arguments };
        self.goroutines[here.me as usize].deferred.push(deferred);
    }

    /// The last call that this function deferred, to be made now.
    pub(super) fn next_deferred(&mut self, here: Here) -> Flow {
        match self.goroutines[here.me as usize].deferred.pop_if(|it| it.depth == here.depth) {
            Some(deferred) => {
                self.handed = deferred.arguments;
                Flow::EnterAgain(deferred.function, 0)
            }
            None => Flow::Next,
        }
    }

    /// Ends the panic because of which this function runs, and gives its value.
    pub(super) fn recover(&mut self, here: Here) -> Word {
        match &mut self.goroutines[here.me as usize].panic {
            Some(panic) if here.unwinds && !panic.recovered => {
                panic.recovered = true;
                panic.value
            }
            _ => NIL,
        }
    }

    /// What is printed behind `panic: `.
    pub(super) fn panic_text(&self, program: &Program, value: Word) -> String {
        let mut text = String::new();
        match self.heap.get(value) {
            Object::Any(of, word) => self.value(program, &mut text, (*of, *word), Verb::PLAIN),
            _ => text.push_str("panic called with nil argument (use GODEBUG=panicnil=1 to disable)"),
        }
        text
    }

    /// A runtime error as a value: an `any` with an error in it.
    pub(super) fn error_value(&mut self, program: &Program, text: &Arc<str>) -> Word {
        let of = program.types.iter().position(|it| it.shape == Shape::Error).unwrap_or(0) as u32;
        let text = self.new_text(Arc::clone(text));
        let error = self.heap.add(Object::Error(text, NIL));
        self.heap.add(Object::Any(of, error))
    }

    // --- printing and chance --------------------------------------------------------------------------

    pub(super) fn print(&mut self, here: Here, regs: &Registers, index: u32) -> Done {
        let text = if index == OUTSIDE {
            let foreign = self.goroutines[here.me as usize].foreign.as_mut();
            foreign.and_then(|it| it.text.take()).map_or_else(String::new, |it| it.to_string())
        } else {
            self.format(here, regs, &here.program.prints[index as usize])?
        };
        if self.output.text.len() + text.len() > MOST_BYTES {
            return Err(self.fail(Trouble::Limit("bytes of output", MOST_BYTES as u64)));
        }
        let goroutine = self.goroutines[here.me as usize].number;
        self.heap.spend(words_of::<Printed>(1));
        self.output.print(self.now, goroutine, &text);
        Ok(())
    }

    /// Whether what is left open is decided by lot.
    pub(super) fn draws(&self) -> bool {
        matches!(self.chance, Chance::Drawn(_))
    }

    /// How many values there are in a channel, and how many may be. A timer's channel says that it has none.
    pub(super) fn channel_sizes(&self, word: Word) -> (Word, Word) {
        match self.heap.get(word) {
            Object::Channel(it) if !it.timer => (it.buffer.len() as Word, it.capacity.into()),
            _ => (0, 0),
        }
    }
}
