//! Compiles the arguments of `fmt` functions into a list of format pieces, each of which is literal text or a
//! value with its formatting verb.
use super::calls::Argument;
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::syntax::Expr;
use super::types::{Form, TEXT};
use super::value::{Constant, Operand, Value};
use crate::runtime::{Piece, Verb};

impl Compiler {
    /// Returns the format pieces for `Println`: the operands separated by spaces, then a newline.
    pub(crate) fn spaced(&mut self, arguments: &[Argument]) -> CompileResult<Vec<Piece>> {
        let mut pieces = Vec::new();
        for (number, (value, expr)) in arguments.iter().enumerate() {
            if number > 0 {
                text(&mut pieces, " ");
            }
            self.piece(&mut pieces, value, Verb::PLAIN, expr)?;
        }
        text(&mut pieces, "\n");
        Ok(pieces)
    }

    /// Returns the format pieces for `Print`, which puts a space between two operands only if neither is a
    /// string.
    pub(crate) fn unspaced(&mut self, arguments: &[Argument]) -> CompileResult<Vec<Piece>> {
        let mut pieces = Vec::new();
        let mut after_text = true;
        for (value, expr) in arguments {
            let of = self.default_type(value.of);
            let is_text = *self.types.form(of) == Form::Text;
            if !after_text && !is_text {
                text(&mut pieces, " ");
            }
            after_text = is_text;
            self.piece(&mut pieces, value, Verb::PLAIN, expr)?;
        }
        Ok(pieces)
    }

    fn piece(&mut self, pieces: &mut Vec<Piece>, value: &Value, verb: Verb, expr: &Expr) -> CompileResult {
        if let (Operand::Constant(Constant::Text(it)), 'v' | 's', 0, None) =
            (&value.operand, verb.letter, verb.width, verb.precision)
        {
            text(pieces, it);
            return Ok(());
        }
        if value.operand == Operand::Constant(Constant::Nil) {
            text(pieces, "<nil>");
            return Ok(());
        }
        let of = self.default_type(value.of);
        let value = self.coerce(value.clone(), of, expr, "argument")?;
        let from = self.owned_reg(&value)?;
        pieces.push(Piece::Value { from, of, verb });
        Ok(())
    }

    /// Returns the format pieces for `Printf`. Fails unless the format string is a constant.
    pub(crate) fn formatted(&mut self, arguments: &[Argument], it: &Expr) -> CompileResult<Vec<Piece>> {
        let Some(((format, first), rest)) = arguments.split_first() else {
            return error(it.at, "not enough arguments in call: have (), want (string, ...any)");
        };
        let Operand::Constant(Constant::Text(format)) = &format.operand else {
            return error(first.at, "the format must be a constant string; other formats are not supported");
        };
        let (mut pieces, mut rest) = (Vec::new(), rest.iter());
        let mut left = &**format;
        while let Some(at) = left.find('%') {
            text(&mut pieces, &left[..at]);
            let (verb, length) = read_verb(&left[at + 1..]);
            left = &left[at + 1 + length..];
            if verb.letter == '%' {
                text(&mut pieces, "%");
                continue;
            }
            match rest.next() {
                _ if length == 0 => text(&mut pieces, "%!(NOVERB)"),
                None => text(&mut pieces, &format!("%!{}(MISSING)", verb.letter)),
                // `%w` formats like `%v`.
                Some((value, expr)) => {
                    let letter = if verb.letter == 'w' { 'v' } else { verb.letter };
                    self.piece(&mut pieces, value, Verb { letter, ..verb }, expr)?;
                }
            }
        }
        text(&mut pieces, left);
        let extra: Vec<&Argument> = rest.collect();
        if !extra.is_empty() {
            text(&mut pieces, "%!(EXTRA ");
            for (number, (value, expr)) in extra.into_iter().enumerate() {
                let of = self.default_type(value.of);
                let name = self.types.name(of).to_owned();
                text(&mut pieces, &format!("{}{name}=", if number > 0 { ", " } else { "" }));
                self.piece(&mut pieces, value, Verb::PLAIN, expr)?;
            }
            text(&mut pieces, ")");
        }
        Ok(pieces)
    }

    /// Adds a list of format pieces to `Program::prints`, and returns the index of the list.
    pub(crate) fn pieces(&mut self, pieces: Vec<Piece>) -> u32 {
        self.program.prints.push(pieces);
        self.program.prints.len() as u32 - 1
    }

    /// Emits code that renders the format pieces into a string, and returns that string value.
    pub(crate) fn joined(&mut self, pieces: Vec<Piece>) -> CompileResult<Value> {
        let index = self.pieces(pieces);
        let to = self.temporary(TEXT)?;
        self.emit(crate::runtime::Instr::Format { to, index });
        Ok(Value::fresh(TEXT, to))
    }
}

fn text(pieces: &mut Vec<Piece>, more: &str) {
    if more.is_empty() {
        return;
    }
    if let Some(Piece::Text(last)) = pieces.last_mut() {
        *last = [&**last, more].concat().into();
    } else {
        pieces.push(Piece::Text(more.into()));
    }
}

/// Parses the flags, width, precision and verb that follow a `%`. Returns them with their length in bytes,
/// which is 0 if the verb's letter is missing.
fn read_verb(rest: &str) -> (Verb, usize) {
    let mut verb = Verb::letter('v');
    let mut chars = rest.char_indices().peekable();
    while let Some((_, flag)) = chars.next_if(|it| "+-# 0".contains(it.1)) {
        match flag {
            '+' => verb.plus = true,
            '-' => verb.left = true,
            '#' => verb.sharp = true,
            '0' => verb.zeros = true,
            _ => {}
        }
    }
    let number = |chars: &mut std::iter::Peekable<std::str::CharIndices>| {
        let mut found = 0_u16;
        while let Some((_, digit)) = chars.next_if(|it| it.1.is_ascii_digit()) {
            found = found.saturating_mul(10).saturating_add(digit as u16 - '0' as u16);
        }
        found.min(1_000)
    };
    verb.width = number(&mut chars);
    if chars.next_if(|it| it.1 == '.').is_some() {
        verb.precision = Some(number(&mut chars));
    }
    match chars.next() {
        Some((at, letter)) => {
            verb.letter = letter;
            (verb, at + letter.len_utf8())
        }
        None => (verb, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verbs_are_parsed_with_flags_width_and_precision() {
        let (verb, length) = read_verb("-8.3f|");
        assert_eq!((verb.letter, verb.left, verb.width, verb.precision, length), ('f', true, 8, Some(3), 5));
        assert_eq!(read_verb("05d").0.width, 5);
        assert_eq!(read_verb("").1, 0);
    }
}
