//! Executes what only the programs of earlier versions contain.
//!
//! A saved run holds compiled code and live registers, which cannot be rewritten. The first compilers had no library in
//! Go: formats were parsed into [`Piece`]s, an `error` was a [`Shape::Error`] with instructions of its own, and a
//! `time.Time` was an integer. Their programs also have no tables of methods, and no function in a `time.Timer`.
use super::formatter::Printer;
use super::heap::Object;
use super::instr::{Instr, NO_REG};
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::{Kind, Piece, Program, Shape};
use super::word::{NIL, Word};

/// Returns `true` if the elements of a timer's channel are integers, and not structs.
pub(super) fn has_integer_times(elements: Kind) -> bool {
    elements == Kind::Plain
}

impl Machine {
    /// Executes an instruction that the compiler no longer emits.
    pub(super) fn execute_retired(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult {
        match instr {
            Instr::Format { to, index } => {
                let text = self.format(cx, regs, &cx.program.prints[index as usize])?;
                regs[to] = self.new_text(text);
            }
            Instr::Error { to, text, wraps } => {
                let wrapped = if wraps == NO_REG { NIL } else { regs[wraps] };
                regs[to] = self.heap.add(Object::Error(regs[text], wrapped));
            }
            Instr::ErrorText { to, from } => match self.heap.get(regs[from]) {
                Object::Error(text, _) => regs[to] = *text,
                _ => return Err(self.nil_pointer()),
            },
            Instr::ErrorIs { to, a, b } => {
                let mut error = regs[a];
                while error != regs[b]
                    && let Object::Error(_, wraps) = self.heap.get(error)
                {
                    error = *wraps;
                }
                regs[to] = (error == regs[b]).into();
            }
            other => unreachable!("{other:?} is in the hot loop"),
        }
        Ok(())
    }

    /// Renders the pieces of a parsed format into one string. Fails if the result exceeds the output limit.
    pub(super) fn format(&mut self, cx: Context, regs: &Registers, pieces: &[Piece]) -> ExecResult<String> {
        let mut printer = Printer::new(self, cx.program);
        for piece in pieces {
            match piece {
                Piece::Text(text) => printer.push(&**text),
                Piece::Value { from, of, verb } => {
                    let value = match cx.program.shape(*of) {
                        Shape::Any => self.dynamic(regs[*from]),
                        Shape::Error if regs[*from] == NIL => None,
                        _ => Some((*of, regs[*from])),
                    };
                    printer.operand(value, (*verb).into());
                }
            }
        }
        let mut layout = printer.layout;
        self.accept_layout(cx, &mut layout)?;
        Ok(String::from_utf8_lossy(&layout.text).into_owned())
    }

    /// Returns the value of a run-time panic in a program that has no string type for such errors.
    pub(super) fn untyped_panic_value(&mut self, program: &Program, message: Word) -> Object {
        let of = program.types.iter().position(|of| of.shape == Shape::Error).unwrap_or(0);
        Object::Any(of as u32, self.heap.add(Object::Error(message, NIL)))
    }
}
