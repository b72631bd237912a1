//! Panics, `recover` and `runtime.Goexit`: the unwinding of a goroutine's stack.
//!
//! A deferred call may panic while an earlier panic is running it, so a goroutine has a stack of panics. The
//! later one aborts the earlier one if it unwinds past that deferred call. A `Goexit` is an entry of the same
//! stack, which nothing recovers.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::goroutine::{Deferred, Frame, Goroutine};
use super::heap::Object;
use super::interpret::{Abort, Stop};
use super::machine::{Context, Failed, Failure, Machine, NIL_POINTER, enter};
use super::program::{Program, Shape};
use super::word::{NIL, Word};

const NIL_PANIC: &str = "panic called with nil argument";

/// A panic or `Goexit` that is unwinding the stack.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Panic {
    /// The text that Go prints after `panic: `, if `printing` is `Done`.
    pub(super) text: Arc<str>,
    /// The panic value, of type `any`; nil for a `Goexit`.
    pub(super) value: Word,
    pub(super) recovered: bool,
    /// Whether a later panic has unwound the deferred call that this one was running.
    #[serde(default)]
    pub(super) aborted: bool,
    #[serde(default)]
    pub(super) printing: Printing,
}

/// The progress of `Program::panic_printer`, which is called only if the panic ends the program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Printing {
    Needed,
    Running,
    #[default]
    Done,
}

impl Panic {
    fn is_goexit(&self) -> bool {
        self.value == NIL
    }
}

/// Returns the name of the type that the run-time error with this message has in Go. `library/builtin`
/// declares these types.
fn runtime_error_type(message: &str) -> &'static str {
    match message.strip_prefix("runtime error: ") {
        Some(rest) if rest.starts_with("index out") || rest.starts_with("slice bounds") => {
            "runtime.boundsError"
        }
        Some(_) => "runtime.errorString",
        None if message.starts_with("interface conversion") => "*runtime.TypeAssertionError",
        None if message == NIL_PANIC => "*runtime.PanicNilError",
        None => "runtime.plainError",
    }
}

impl Goroutine {
    /// Returns the goroutine's panics, oldest first.
    pub(super) fn panics(&self) -> impl DoubleEndedIterator<Item = &Panic> {
        self.earlier_panics.iter().chain(self.panic.as_deref())
    }

    fn panics_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut Panic> {
        self.earlier_panics.iter_mut().chain(self.panic.as_deref_mut())
    }

    fn push_panic(&mut self, panic: Panic) {
        self.earlier_panics.extend(self.panic.replace(Box::new(panic)).map(|it| *it));
    }

    /// Removes the latest panic and those that it has aborted. Returns `true` if it has aborted a `Goexit`,
    /// which then continues.
    fn end_panic(&mut self) -> bool {
        while self.earlier_panics.pop_if(|it| it.aborted && !it.is_goexit()).is_some() {}
        self.panic = self.earlier_panics.pop().map(Box::new);
        self.panic.as_mut().is_some_and(|it| std::mem::take(&mut it.aborted))
    }

    /// Returns the text that follows `panic: ` when the program ends. Each panic after the first adds a line.
    fn panic_message(&self) -> String {
        let panics: Vec<&Panic> = self.panics().filter(|it| !it.is_goexit()).collect();
        let lines = panics.chunk_by(|a, b| a.value == b.value).map(|same| {
            let note = match (same[0].recovered, same.len()) {
                (false, _) => "",
                (true, 1) => " [recovered]",
                (true, _) => " [recovered, repanicked]",
            };
            format!("{}{note}", same[0].text)
        });
        lines.collect::<Vec<_>>().join("\n\tpanic: ")
    }
}

impl Machine {
    /// Implements `panic(value)`.
    pub(super) fn raise(&mut self, value: Word) -> Failed {
        if value == NIL {
            return self.panic(NIL_PANIC);
        }
        self.fail(Failure::Panic(Arc::default(), value))
    }

    /// Implements `recover()`: stops the panic that is running this deferred function and returns its value.
    /// Returns nil if there is no such panic.
    pub(super) fn recover(&mut self, cx: Context) -> Word {
        match &mut self.goroutines[cx.me as usize].panic {
            Some(panic) if cx.unwinds && !panic.recovered && !panic.is_goexit() => {
                panic.recovered = true;
                panic.value
            }
            _ => NIL,
        }
    }

    /// Handles a failed instruction. Starts a panic, or returns the `Stop` if the failure cannot be recovered
    /// from.
    pub(super) fn begin_panic(&mut self, program: &Program, me: u32, frames: &[Frame]) -> Option<Stop> {
        let abort = |it: Abort| Some(Stop::Aborts(it.into()));
        let panic = match self.trouble.take().expect("a failed instruction records its reason") {
            Failure::Fatal(text) => return abort(Abort::Fatal(text)),
            Failure::Limit(what, most) => return abort(Abort::Limit(what, most)),
            Failure::Unsupported(what) => {
                let number = self.goroutines[me as usize].number;
                let location = frames.last().map_or(0, |it| self.location(program, number, it, it.pc));
                return abort(Abort::Unsupported(what, program.source_location(location).1));
            }
            Failure::Goexit => Panic::default(),
            Failure::NilDeferred => {
                self.goroutines[me as usize].deferred.pop();
                self.runtime_panic(program, NIL_POINTER.into())
            }
            Failure::LibraryPanic(text) => self.text_panic(program, text.into(), "string"),
            Failure::Panic(text, NIL) => self.runtime_panic(program, text),
            Failure::Panic(_, value) => match self.known_panic_text(program, value) {
                Some(text) => Panic { text: text.into(), value, ..Panic::default() },
                None => Panic { value, printing: Printing::Needed, ..Panic::default() },
            },
        };
        self.heap.spend(8 + panic.text.len() / 8);
        self.goroutines[me as usize].push_panic(panic);
        None
    }

    fn runtime_panic(&mut self, program: &Program, text: Arc<str>) -> Panic {
        let type_name = runtime_error_type(&text);
        self.text_panic(program, text, type_name)
    }

    /// Returns a panic whose value is `text`, as a value of the named string type. Without that type, it has the
    /// program's general type of run-time errors.
    fn text_panic(&mut self, program: &Program, text: Arc<str>, type_name: &str) -> Panic {
        let message = self.new_text(&*text);
        let named = program.types.iter().position(|of| &*of.name == type_name && of.shape == Shape::Text);
        let error = match named.map(|of| of as u32).or(program.runtime_error) {
            Some(of) => Object::Any(of, message),
            None => self.untyped_panic_value(program, message),
        };
        Panic { text, value: self.heap.add(error), ..Panic::default() }
    }

    /// Returns the text of a panic value, or `None` if the program must compute it.
    fn known_panic_text(&self, program: &Program, value: Word) -> Option<String> {
        let (of, word) = self.dynamic(value)?;
        if &*program.types[of as usize].name == "string" || Some(of) == program.runtime_error {
            return Some(String::from_utf8_lossy(self.text(program, word)).replace('\n', "\n\t"));
        }
        program.panic_printer.is_none().then(|| self.plain_text(program, (of, word)))
    }

    /// Handles the return of a function that unwinding has called. Returns `true` if it has recovered the
    /// panic, so that the function that deferred it returns normally.
    pub(super) fn returned_to_panic(
        &mut self,
        program: &Program,
        me: u32,
        stack: &[Word],
        frames: &mut Vec<Frame>,
    ) -> bool {
        frames.pop();
        let Some(frame) = frames.last_mut() else {
            let text = String::from_utf8_lossy(self.text(program, stack[0])).into();
            let mut panics = self.goroutines[me as usize].panics_mut();
            let printed = panics.rfind(|it| it.printing == Printing::Running);
            let printed = printed.expect("only the printer is called on an empty stack");
            (printed.text, printed.printing) = (text, Printing::Done);
            return false;
        };
        let goroutine = &mut self.goroutines[me as usize];
        if !goroutine.panic.as_ref().is_some_and(|it| it.recovered) || goroutine.end_panic() {
            return false;
        }
        frame.pc = program.functions[frame.function as usize].exit;
        true
    }

    /// Unwinds the stack until a function must run, and then returns `None`. If the stack becomes empty,
    /// returns the `Stop` that ends the goroutine or the program. If `steps` is given, ending consumes one of
    /// these remaining steps, and `Stop::Stepped` is returned if none is left.
    pub(super) fn unwind(
        &mut self,
        program: &Program,
        me: u32,
        stack: &mut Vec<Word>,
        frames: &mut Vec<Frame>,
        steps: Option<&mut u32>,
    ) -> Option<Stop> {
        while let Some(&frame) = frames.last() {
            let goroutine = &mut self.goroutines[me as usize];
            let depth = frames.len() as u32;
            match goroutine.deferred.pop_if(|it| it.depth == depth) {
                Some(Deferred { function: Deferred::NIL_FUNCTION, .. }) => {
                    goroutine.panics_mut().rev().take(1).for_each(|it| it.aborted = true);
                    let panic = self.runtime_panic(program, NIL_POINTER.into());
                    self.goroutines[me as usize].push_panic(panic);
                }
                Some(Deferred { function, arguments, .. }) => {
                    let base = frame.base + program.functions[frame.function as usize].registers.len() as u32;
                    let number = goroutine.number;
                    let origin = self.location(program, number, &frame, frame.pc.saturating_sub(1));
                    let called = Frame { function, pc: 0, base, unwinds: true, origin };
                    self.heap.spend(enter(program, stack, frames, called));
                    stack[base as usize..][..arguments.len()].copy_from_slice(&arguments);
                    return None;
                }
                None => {
                    frames.pop();
                    if frame.unwinds
                        && let Some(running) = goroutine.earlier_panics.iter_mut().rfind(|it| !it.aborted)
                    {
                        running.aborted = true;
                    }
                }
            }
        }
        self.end_unwinding(program, me, stack, frames, steps)
    }

    /// Continues `unwind` on an empty stack: computes the missing texts of panics, then ends.
    fn end_unwinding(
        &mut self,
        program: &Program,
        me: u32,
        stack: &mut Vec<Word>,
        frames: &mut Vec<Frame>,
        steps: Option<&mut u32>,
    ) -> Option<Stop> {
        let goroutine = &mut self.goroutines[me as usize];
        let exits = goroutine.panic.as_ref().is_none_or(|it| it.is_goexit());
        let printer_failed = goroutine.panics().any(|it| it.printing == Printing::Running);
        let unprinted = goroutine.panics_mut().rfind(|it| it.printing != Printing::Done);
        let abort = match (unprinted, program.panic_printer) {
            _ if exits => None,
            (Some(panic), Some(function)) if !printer_failed => {
                panic.printing = Printing::Running;
                enter(program, stack, frames, Frame { function, unwinds: true, ..Frame::default() });
                stack[0] = panic.value;
                return None;
            }
            (Some(_), _) => Some(Abort::Fatal("panic while printing panic value".into())),
            (None, _) => Some(Abort::Panic(goroutine.panic_message().into())),
        };
        if steps.is_some_and(|it| std::mem::replace(it, it.saturating_sub(1)) == 0) {
            return Some(Stop::Stepped);
        }
        Some(abort.map_or(Stop::Ends, |it| Stop::Aborts(it.into())))
    }
}
