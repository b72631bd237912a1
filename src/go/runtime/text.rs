//! Strings, and the formatting of values as Go's `fmt` package does it.
use std::fmt::Write;

use super::bytes::Bytes;
use super::calls::MAX_OUTPUT_BYTES;
use super::heap::{Cells, Form, Key, Object};
use super::machine::{Context, ExecResult, Failure, Machine, Registers};
use super::program::{Piece, Program, Shape, Type, TypeId, Verb};
use super::races::AccessKind;
use super::word::{NIL, Word, literal_index, place};

/// Maximum nesting depth of a printed value.
const MAX_PRINT_DEPTH: u32 = 100;

impl Machine {
    pub(super) fn text<'a>(&'a self, program: &'a Program, word: Word) -> &'a [u8] {
        if word < NIL {
            return program.texts[literal_index(word)].as_bytes();
        }
        match self.heap.get(word) {
            Object::Text(text) => text,
            _ => &[],
        }
    }

    /// Allocates a string. The empty string is always represented as nil.
    pub(super) fn new_text(&mut self, text: impl Into<Bytes>) -> Word {
        let text = text.into();
        if text.is_empty() { NIL } else { self.heap.add(Object::Text(text)) }
    }

    /// Evaluates a slice expression on a string. The argument area holds the low and high bounds; -1 means
    /// omitted.
    pub(super) fn text_part(&mut self, cx: Context, regs: &Registers, word: Word) -> ExecResult<Word> {
        let length = self.text(cx.program, word).len() as Word;
        let [low, high, _] =
            self.bounds([regs.0[cx.own], regs.0[cx.own + 1], -1], length, length, "length")?;
        let part = Bytes::from(&self.text(cx.program, word)[low as usize..high as usize]);
        Ok(self.new_text(part))
    }

    pub(super) fn byte_at(&mut self, cx: Context, text: Word, index: Word) -> ExecResult<Word> {
        let text = self.text(cx.program, text);
        let (length, found) = (text.len(), usize::try_from(index).ok().and_then(|it| text.get(it)));
        found.map(|it| Word::from(*it)).ok_or_else(|| self.out_of_range(index, length))
    }

    // --- formatting -----------------------------------------------------------------------------------

    /// Renders the pieces of a parsed format into one string. Fails if the result exceeds the output limit.
    pub(super) fn format(&mut self, cx: Context, regs: &Registers, pieces: &[Piece]) -> ExecResult<String> {
        let mut text = String::new();
        for piece in pieces {
            match piece {
                Piece::Text(it) => text.push_str(it),
                Piece::Value { from, of, verb } => {
                    self.record_print_reads(cx, *of, regs[*from])?;
                    self.value(cx.program, &mut text, (*of, regs[*from]), *verb);
                }
            }
        }
        if text.len() > MAX_OUTPUT_BYTES {
            return Err(self.fail(Failure::Limit("bytes of output", MAX_OUTPUT_BYTES as u64)));
        }
        Ok(text)
    }

    /// Records the reads that printing implies: the elements of a slice, or the fields behind a pointer to a
    /// struct.
    fn record_print_reads(&mut self, cx: Context, of: TypeId, word: Word) -> ExecResult {
        let (at, count) = match (cx.program.shape(of), self.heap.get(word)) {
            (Shape::Slice { .. }, Object::Slice(slice)) => (slice.array, slice.length as usize),
            (Shape::Pointer { .. }, Object::Cells(Cells { form: Form::Struct, words, .. })) => {
                (word, words.len())
            }
            _ => return Ok(()),
        };
        if self.races.on && self.births.len() > 1 {
            (0..count).try_for_each(|it| self.record_access(cx, at, place(at) + it, AccessKind::Read))?;
        }
        Ok(())
    }

    /// Appends one formatted value to `out`, padded to the verb's width.
    pub(super) fn value(&self, program: &Program, out: &mut String, value: (TypeId, Word), verb: Verb) {
        let begin = out.len();
        self.emit(program, out, value, verb, 0);
        let (written, width) = (out[begin..].chars().count(), usize::from(verb.width));
        if written >= width {
            return;
        }
        let missing = width - written;
        if verb.left {
            out.extend(std::iter::repeat_n(' ', missing));
        } else if verb.zeros {
            let sign = out[begin..].starts_with(['-', '+']);
            out.insert_str(begin + usize::from(sign), &"0".repeat(missing));
        } else {
            out.insert_str(begin, &" ".repeat(missing));
        }
    }

    /// Appends one formatted value to `out`, without padding.
    fn emit(&self, program: &Program, out: &mut String, (of, word): (TypeId, Word), verb: Verb, depth: u32) {
        let Type { name, shape } = &program.types[of as usize];
        if verb.letter == 'T' {
            match (shape, self.heap.get(word)) {
                (Shape::Any, Object::Any(of, _)) => out.push_str(&program.types[*of as usize].name),
                (Shape::Any | Shape::Error, _) if word == NIL => out.push_str("<nil>"),
                (Shape::Error, _) => out.push_str("*errors.errorString"),
                _ => out.push_str(name),
            }
            return;
        }
        if depth > MAX_PRINT_DEPTH || out.len() > MAX_OUTPUT_BYTES {
            return out.push_str("...");
        }
        let inner = |out: &mut String, value| self.emit(program, out, value, verb, depth + 1);
        match shape {
            Shape::Int { unsigned: true, .. } => number(out, word.cast_unsigned().into(), verb),
            Shape::Int { .. } | Shape::Atomic { .. } => number(out, word.into(), verb),
            Shape::Bool if matches!(verb.letter, 'v' | 't') => {
                out.push_str(if word == 0 { "false" } else { "true" })
            }
            Shape::Float | Shape::Float32 => float(out, f64::from_bits(word as u64), verb),
            Shape::Text => text(out, self.text(program, word), verb),
            Shape::Duration if matches!(verb.letter, 'v' | 's') => out.push_str(&duration(word)),
            Shape::Duration => number(out, word.into(), verb),
            Shape::Time => out.push_str(&format_time(word)),
            Shape::Error => match self.heap.get(word) {
                Object::Error(it, _) => text(out, self.text(program, *it), verb),
                _ if verb.letter == 'v' => out.push_str("<nil>"),
                _ => bad_verb(out, verb, "<nil>"),
            },
            Shape::Any => match self.heap.get(word) {
                Object::Any(of, word) => inner(out, (*of, *word)),
                _ => out.push_str("<nil>"),
            },
            Shape::Struct(_) | Shape::Array { .. } => self.cells_text(program, out, word, verb, depth),
            Shape::Slice { .. } => {
                let slice = self.slice(word);
                self.items(program, out, (slice.array, slice.length as usize), verb, depth);
            }
            Shape::Map { key, value } => {
                out.push_str("map[");
                if let Object::Map(map) = self.heap.get(word) {
                    // Unsigned keys of 2^63 and above are stored as negative words, but must be printed last.
                    let unsigned = matches!(program.shape(*key), Shape::Int { unsigned: true, .. });
                    let (upper, lower): (Vec<_>, Vec<_>) =
                        map.entries.iter().partition(|it| unsigned && matches!(it.0, Key::Word(..0)));
                    for (at, (name, word)) in lower.into_iter().chain(upper).enumerate() {
                        out.push_str(if at > 0 { " " } else { "" });
                        match name {
                            Key::Word(word) => inner(out, (*key, *word)),
                            Key::Value(it) => inner(out, (*key, it.word)),
                            Key::Text(it) => text(out, it, verb),
                        }
                        out.push(':');
                        inner(out, (*value, *word));
                    }
                }
                out.push(']');
            }
            Shape::Pointer { .. } if word == NIL => out.push_str("<nil>"),
            Shape::Pointer { to } if depth == 0 && matches!(program.shape(*to), Shape::Struct(_)) => {
                out.push('&');
                inner(out, (*to, word));
            }
            _ if word == NIL => out.push_str("<nil>"),
            _ => {
                let _ = write!(out, "0xc{:09x}", (word >> 32) * 16 + (word as u32 as Word) * 8);
            }
        }
    }

    /// Appends a formatted struct or array to `out`.
    fn cells_text(&self, program: &Program, out: &mut String, word: Word, verb: Verb, depth: u32) {
        let Object::Cells(cells) = self.heap.get(word) else { return out.push_str("{}") };
        let Shape::Struct(fields) = program.shape(cells.of) else {
            return self.items(program, out, (word, cells.words.len()), verb, depth);
        };
        if cells.form == Form::Array {
            return self.items(program, out, (word, cells.words.len()), verb, depth);
        }
        out.push('{');
        for (at, (field, word)) in fields.iter().zip(&cells.words).enumerate() {
            out.push_str(if at > 0 { " " } else { "" });
            if verb.plus {
                let _ = write!(out, "{}:", field.name);
            }
            self.emit(program, out, (field.of, *word), verb, depth + 1);
        }
        out.push('}');
    }

    fn items(
        &self,
        program: &Program,
        out: &mut String,
        (first, count): (Word, usize),
        verb: Verb,
        depth: u32,
    ) {
        out.push('[');
        if let Object::Cells(cells) = self.heap.get(first) {
            for (at, word) in cells.words[place(first)..][..count].iter().enumerate() {
                if out.len() > MAX_OUTPUT_BYTES {
                    break; // values that share their parts can have a text of exponential length
                }
                out.push_str(if at > 0 { " " } else { "" });
                self.emit(program, out, (cells.of, *word), verb, depth + 1);
            }
        }
        out.push(']');
    }
}

/// Appends Go's error notation for a verb that does not match the value, such as `%!d(<nil>)`.
fn bad_verb(out: &mut String, verb: Verb, value: &str) {
    let _ = write!(out, "%!{}({value})", verb.letter);
}

fn number(out: &mut String, word: i128, verb: Verb) {
    let plus = if verb.plus && verb.letter != 'v' && word >= 0 { "+" } else { "" };
    let (sign, size) = (if word < 0 { "-" } else { "" }, word.unsigned_abs());
    let _ = match verb.letter {
        'v' | 'd' => write!(out, "{plus}{word}"),
        'x' => write!(out, "{sign}{size:x}"),
        'X' => write!(out, "{sign}{size:X}"),
        'o' => write!(out, "{sign}{size:o}"),
        'b' => write!(out, "{sign}{size:b}"),
        'c' => write!(out, "{}", u32::try_from(word).ok().and_then(char::from_u32).unwrap_or('\u{fffd}')),
        'q' => write!(out, "'{}'", u32::try_from(word).ok().and_then(char::from_u32).unwrap_or('\u{fffd}')),
        _ => write!(out, "%!{}(int={word})", verb.letter),
    };
}

fn text(out: &mut String, it: &[u8], verb: Verb) {
    let it = &*String::from_utf8_lossy(it);
    let part: String = match verb.precision {
        Some(most) => it.chars().take(most.into()).collect(),
        None => it.to_owned(),
    };
    let _ = match verb.letter {
        'v' | 's' => write!(out, "{part}"),
        'q' => write!(out, "{part:?}"),
        'x' => part.bytes().try_for_each(|byte| write!(out, "{byte:02x}")),
        _ => write!(out, "%!{}(string={it})", verb.letter),
    };
}

/// Appends a formatted float. `%v` gives the shortest text that round-trips, in the style of `%g`.
fn float(out: &mut String, it: f64, verb: Verb) {
    if verb.plus && verb.letter != 'v' && it >= 0.0 {
        out.push('+');
    }
    let decimals = verb.precision.map(usize::from);
    let _ = match verb.letter {
        _ if it.is_nan() => write!(out, "NaN"),
        _ if it.is_infinite() => write!(out, "{}Inf", if it > 0.0 { "+" } else { "-" }),
        'f' | 'F' => write!(out, "{it:.*}", decimals.unwrap_or(6)),
        'e' => write!(out, "{}", scientific(format!("{it:.*e}", decimals.unwrap_or(6)))),
        'v' | 'g' => {
            let it = match decimals {
                Some(digits) => format!("{it:.*e}", digits.max(1) - 1).parse().unwrap_or(it),
                None => it,
            };
            let exponent = format!("{it:e}").split_once('e').map_or(0, |it| it.1.parse().unwrap_or(0));
            let plain = (-4..decimals.unwrap_or(6) as i32).contains(&exponent);
            if plain { write!(out, "{it}") } else { write!(out, "{}", scientific(format!("{it:e}"))) }
        }
        _ => write!(out, "%!{}(float64={it})", verb.letter),
    };
}

/// Rewrites the exponent with a sign and at least two digits, as Go prints it.
fn scientific(text: String) -> String {
    let Some((digits, exponent)) = text.split_once('e') else { return text };
    let exponent: i32 = exponent.parse().unwrap_or(0);
    format!("{digits}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
}

/// Formats a duration as Go does: `1h2m3.5s`, `351ms`, `0s`.
pub fn duration(nanos: i64) -> String {
    let (sign, size) = (if nanos < 0 { "-" } else { "" }, nanos.unsigned_abs());
    let shortest = |whole: u64, part: u64, digits: usize| {
        let part = format!("{part:0digits$}");
        let part = part.trim_end_matches('0');
        if part.is_empty() { whole.to_string() } else { format!("{whole}.{part}") }
    };
    match size {
        0 => "0s".to_owned(),
        1..1_000 => format!("{sign}{size}ns"),
        1_000..1_000_000 => format!("{sign}{}µs", shortest(size / 1_000, size % 1_000, 3)),
        1_000_000..1_000_000_000 => format!("{sign}{}ms", shortest(size / 1_000_000, size % 1_000_000, 6)),
        _ => {
            let (seconds, rest) = (size / 1_000_000_000, size % 1_000_000_000);
            let (hours, minutes) = (seconds / 3_600, seconds / 60 % 60);
            let hours = if hours > 0 {
                format!("{hours}h{minutes}m")
            } else if minutes > 0 {
                format!("{minutes}m")
            } else {
                String::new()
            };
            format!("{sign}{hours}{}s", shortest(seconds % 60, rest, 9))
        }
    }
}

/// The Unix time at which programs start: 10 November 2009, 23:00 UTC, as in the Go playground.
const START_SECONDS: i64 = 1_257_894_000;

fn format_time(nanos: Word) -> String {
    let (seconds, nanos) = (START_SECONDS + nanos.div_euclid(1_000_000_000), nanos.rem_euclid(1_000_000_000));
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    // Days since 1 March of year 0, in eras of 400 years (Hinnant, "chrono-compatible low-level date algorithms").
    let days = days + 719_468;
    let (era, day) = (days.div_euclid(146_097), days.rem_euclid(146_097));
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let (day, month) = (day - (153 * month + 2) / 5 + 1, if month < 10 { month + 3 } else { month - 9 });
    let year = year + 400 * era + i64::from(month <= 2);
    let part = format!("{nanos:09}");
    let part = part.trim_end_matches('0');
    let dot = if part.is_empty() { "" } else { "." };
    let (hour, minute, second) = (second / 3_600, second / 60 % 60, second % 60);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{dot}{part} +0000 UTC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_formatted_as_in_go() {
        let ns = [
            0,
            999,
            1_500,
            351_000_000,
            1_000_000_000,
            1_351_000_000,
            62_000_000_000,
            3_723_500_000_000,
            -1_500,
        ];
        let texts = ["0s", "999ns", "1.5µs", "351ms", "1s", "1.351s", "1m2s", "1h2m3.5s", "-1.5µs"];
        assert_eq!(ns.map(duration), texts);
        assert_eq!(duration(3_600_000_000_000), "1h0m0s");
    }

    #[test]
    fn times_are_formatted_with_a_date() {
        assert_eq!(format_time(0), "2009-11-10 23:00:00 +0000 UTC");
        assert_eq!(format_time(3_600_500_000_000), "2009-11-11 00:00:00.5 +0000 UTC");
        assert_eq!(format_time(112 * 86_400_000_000_000), "2010-03-02 23:00:00 +0000 UTC");
    }

    #[test]
    fn floats_are_formatted_as_in_go() {
        let written = |it, letter, precision| {
            let mut out = String::new();
            float(&mut out, it, Verb { precision, ..Verb::letter(letter) });
            out
        };
        assert_eq!(
            [1.0, 0.1, 2.5, 1e21, 1e5, 1e-5].map(|it| written(it, 'v', None)),
            ["1", "0.1", "2.5", "1e+21", "100000", "1e-05"]
        );
        assert_eq!(written(2.34567, 'f', Some(2)), "2.35");
        assert_eq!(written(2.0, 'f', None), "2.000000");
    }
}
