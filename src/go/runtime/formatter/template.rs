//! Splits a format string into literal text and the operands that its verbs consume.
use std::borrow::Cow;

use super::quote::runes;
use super::spec::Spec;

/// The largest width, precision or operand index, as in Go.
const MAX_NUMBER: usize = 1_000_000;

/// A part of the output of one call.
#[derive(Clone, Debug)]
pub enum Part<'a> {
    Text(Cow<'a, [u8]>),
    /// The operand with this index.
    Operand(usize, Spec),
    /// The operand with this index, which no verb consumes. It is printed with its type.
    Extra(usize),
}

impl<'a> Part<'a> {
    pub const fn text(text: &'a str) -> Self {
        Self::Text(Cow::Borrowed(text.as_bytes()))
    }
}

/// The state of parsing one format.
struct Parser<'a, 'b> {
    rest: &'a [u8],
    /// The value of each operand that is an integer, for `*`.
    integers: &'b [Option<i128>],
    parts: Vec<Part<'a>>,
    /// The index of the next operand.
    next: usize,
    /// Whether the format has an explicit index. Unused operands are then no error.
    indexed: bool,
    /// Whether the current verb has an invalid or misplaced index.
    bad_index: bool,
}

/// Returns the parts of a format, with Go's notations for its errors. `integers` has an entry for each operand:
/// its value if it is an integer.
pub fn parse<'a>(format: &'a [u8], integers: &[Option<i128>]) -> Vec<Part<'a>> {
    let mut parser =
        Parser { rest: format, integers, parts: Vec::new(), next: 0, indexed: false, bad_index: false };
    while !parser.rest.is_empty() {
        let end = parser.rest.iter().position(|it| *it == b'%').unwrap_or(parser.rest.len());
        let text;
        (text, parser.rest) = parser.rest.split_at(end);
        parser.parts.push(Part::Text(text.into()));
        if parser.accept(b'%') {
            parser.verb();
        }
    }
    let Parser { mut parts, next, indexed, .. } = parser;
    if !indexed && next < integers.len() {
        for index in next..integers.len() {
            parts.extend([Part::text(if index == next { "%!(EXTRA " } else { ", " }), Part::Extra(index)]);
        }
        parts.push(Part::text(")"));
    }
    parts
}

impl Parser<'_, '_> {
    fn accept(&mut self, byte: u8) -> bool {
        self.rest.strip_prefix(&[byte]).map(|rest| self.rest = rest).is_some()
    }

    /// Parses what follows a `%`.
    fn verb(&mut self) {
        self.bad_index = false;
        let mut spec = self.flags();
        let mut after_index = self.index();
        if self.accept(b'*') {
            let width = self.star("%!(BADWIDTH)", -(MAX_NUMBER as i128));
            spec.width = width.map(|it| it.unsigned_abs() as usize);
            if width.is_some_and(|it| it < 0) {
                (spec.left, spec.zeros) = (true, false);
            }
            after_index = false;
        } else {
            spec.width = number(&mut self.rest);
            self.bad_index |= after_index && spec.width.is_some();
        }
        if self.rest.len() > 1 && self.accept(b'.') {
            self.bad_index |= after_index;
            after_index = self.index();
            if self.accept(b'*') {
                spec.precision = self.star("%!(BADPREC)", 0).map(|it| it as usize);
                after_index = false;
            } else {
                spec.precision = number(&mut self.rest).or(Some(0));
            }
        }
        if !after_index {
            self.index();
        }
        let Some((_, rune)) = runes(&self.rest[..self.rest.len().min(4)]).next() else {
            return self.parts.push(Part::text("%!(NOVERB)"));
        };
        self.rest = &self.rest[rune.map_or(1, char::len_utf8)..];
        let letter = rune.unwrap_or(char::REPLACEMENT_CHARACTER);
        let error = |what: &str| Part::Text(format!("%!{letter}({what})").into_bytes().into());
        self.parts.push(match letter {
            '%' => Part::text("%"),
            _ if self.bad_index => error("BADINDEX"),
            _ if self.next >= self.integers.len() => error("MISSING"),
            _ => {
                self.next += 1;
                Part::Operand(self.next - 1, spec.with_letter(letter))
            }
        });
    }

    fn flags(&mut self) -> Spec {
        let mut spec = Spec::default();
        while let [flag, rest @ ..] = self.rest
            && spec.set_flag(*flag)
        {
            self.rest = rest;
        }
        spec
    }

    /// Parses an operand index such as `[2]`. Returns `true` if there is one that is well-formed.
    fn index(&mut self) -> bool {
        if !self.accept(b'[') {
            return false;
        }
        self.indexed = true;
        let mut index = None;
        if let Some(end) = self.rest.iter().position(|it| *it == b']').filter(|_| self.rest.len() > 1) {
            let mut digits = &self.rest[..end];
            index = number(&mut digits).filter(|_| digits.is_empty());
            self.rest = &self.rest[end + 1..];
        }
        match index {
            Some(it) if (1..=self.integers.len()).contains(&it) => self.next = it - 1,
            _ => self.bad_index = true,
        }
        index.is_some()
    }

    /// Consumes the operand of a `*`. Prints `error` unless it is an integer of at least `least`.
    fn star(&mut self, error: &'static str, least: i128) -> Option<i128> {
        let operand = self.integers.get(self.next);
        self.next += usize::from(operand.is_some());
        let value = operand.copied().flatten().filter(|it| (least..=MAX_NUMBER as i128).contains(it));
        if value.is_none() {
            self.parts.push(Part::text(error));
        }
        value
    }
}

/// Consumes a decimal number. One that is far too large consumes the whole text, as in Go.
fn number(text: &mut &[u8]) -> Option<usize> {
    let mut value = None;
    while let [digit @ b'0'..=b'9', rest @ ..] = text {
        if value > Some(MAX_NUMBER) {
            *text = &[];
            return None;
        }
        (value, *text) = (Some(value.unwrap_or(0) * 10 + usize::from(digit - b'0')), rest);
    }
    value
}
