//! Number, rune and string literals.
use std::sync::Arc;

use num_bigint::BigInt;
use num_traits::Num;

use super::constant::{Number, show_number};
use super::diagnostic::{CompileResult, error};

/// Maximum length of a number literal, and maximum magnitude of its exponent.
const MAX_DIGITS: usize = 2_000;

/// The value of a literal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Literal {
    Int(Number),
    Float(Number),
    Rune(char),
    /// A string, which need not be valid UTF-8.
    Text(Arc<[u8]>),
}

impl std::fmt::Display for Literal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Int(it) | Self::Float(it) => f.write_str(&show_number(it)),
            Self::Rune(it) => write!(f, "{it:?}"),
            Self::Text(it) => write!(f, "{:?}", String::from_utf8_lossy(it)),
        }
    }
}

/// Returns the literal at the start of `rest` and its length in bytes, or `None` if no literal starts there.
pub(crate) fn read(rest: &str, at: u32) -> CompileResult<Option<(Literal, usize)>> {
    let mut chars = rest.chars();
    Ok(Some(match (chars.next(), chars.next()) {
        (Some('0'..='9'), _) | (Some('.'), Some('0'..='9')) => number(rest, at)?,
        (Some('"' | '\u{201c}'), _) => quoted(rest, at)?,
        (Some('`'), _) => {
            let Some(length) = rest[1..].find('`') else {
                return error(at, "syntax error: string not terminated");
            };
            (Literal::Text(rest[1..=length].replace('\r', "").as_bytes().into()), length + 2)
        }
        (Some('\''), inside) => {
            let inside = inside.unwrap_or('\n');
            let (rune, used) =
                if inside == '\\' { escape(&rest[1..], at)? } else { (inside, inside.len_utf8()) };
            if inside == '\n' || !rest[1 + used..].starts_with('\'') {
                return error(at, "syntax error: more than one character in rune literal");
            }
            (Literal::Rune(rune), used + 2)
        }
        _ => return Ok(None),
    }))
}

fn number(rest: &str, at: u32) -> CompileResult<(Literal, usize)> {
    let radix = match rest.get(..2).map(str::to_ascii_lowercase).as_deref() {
        Some("0x") => 16,
        Some("0b") => 2,
        Some("0o") => 8,
        _ => 10,
    };
    let marker = if radix == 16 { 'p' } else { 'e' };
    let mut last = ' ';
    let end = rest.find(|it: char| {
        let sign = matches!(it, '+' | '-') && last == marker;
        last = it.to_ascii_lowercase();
        !(it.is_ascii_alphanumeric() || matches!(it, '.' | '_') || sign)
    });
    let written = &rest[..end.unwrap_or(rest.len())];
    if written.len() > MAX_DIGITS {
        return error(at, format!("a number has more than {MAX_DIGITS} digits"));
    }
    if written.ends_with('i') {
        return error(at, "complex numbers are not supported");
    }
    let digits = written[if radix == 10 { 0 } else { 2 }..].replace('_', "").to_ascii_lowercase();
    let exponent = digits.split_once(marker).and_then(|it| it.1.parse::<i64>().ok());
    if exponent.is_some_and(|it| it.unsigned_abs() > MAX_DIGITS as u64) {
        return error(at, format!("exponents beyond {MAX_DIGITS} are not supported"));
    }
    let found = if digits.contains(['.', marker]) {
        float(&digits, radix, marker).map(Literal::Float)
    } else {
        // A leading zero means octal, as in C.
        let radix = if radix == 10 && digits.starts_with('0') { 8 } else { radix };
        BigInt::from_str_radix(&digits, radix).ok().map(|it| Literal::Int(it.into()))
    };
    found.map_or_else(|| error(at, format!("invalid number {written}")), |it| Ok((it, written.len())))
}

/// Returns the exact value of a decimal or hexadecimal floating-point literal without its prefix.
fn float(digits: &str, radix: u32, marker: char) -> Option<Number> {
    let (mantissa, exponent) = digits.split_once(marker).unwrap_or((digits, "0"));
    let exponent: i32 = exponent.parse().ok()?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let mantissa = BigInt::from_str_radix(&[whole, fraction].concat(), radix).ok()?;
    let power = |base: u32, exponent: i32| Number::from(BigInt::from(base)).pow(exponent);
    let base = if radix == 16 { 2 } else { 10 };
    Some(Number::from(mantissa) * power(base, exponent) / power(radix, fraction.len() as i32))
}

/// Reads an interpreted string literal. Typographic quotes, as printed in books, are accepted too.
fn quoted(rest: &str, at: u32) -> CompileResult<(Literal, usize)> {
    let mut text = Vec::new();
    let typographic = !rest.starts_with('"');
    let mut offset = rest.chars().next().map_or(1, char::len_utf8);
    // After a straight quote, a typographic one ends the literal only if the line has no other straight quote.
    let ends = |it: char, offset: usize| {
        let closed_later = || rest[offset..].chars().find(|it| matches!(it, '"' | '\n')) == Some('"');
        it == '"' || it == '\u{201d}' && (typographic || !closed_later())
    };
    while let Some(it) = rest[offset..].chars().next().filter(|it| *it != '\n') {
        if ends(it, offset) {
            return Ok((Literal::Text(text.into()), offset + it.len_utf8()));
        }
        let escaped = it == '\\';
        let (rune, used) =
            if escaped { escape(&rest[offset..], at + offset as u32)? } else { (it, it.len_utf8()) };
        // The escapes `\xff` and `\377` stand for one byte.
        if escaped && used == 4 {
            text.push(rune as u8);
        } else {
            text.extend(rune.encode_utf8(&mut [0; 4]).bytes());
        }
        offset += used;
    }
    error(at, "syntax error: newline in string")
}

/// Returns the character of the escape sequence at the start of `rest`, and the sequence's length.
fn escape(rest: &str, at: u32) -> CompileResult<(char, usize)> {
    let letter = rest[1..].chars().next().unwrap_or(' ');
    if let Some(index) = "abfnrtv\\\"'".find(letter) {
        return Ok((b"\x07\x08\x0c\n\r\t\x0b\\\"'"[index].into(), 2));
    }
    let (digits, radix) = match letter {
        '0'..='3' => (1..4, 8),
        'x' => (2..4, 16),
        'u' => (2..6, 16),
        'U' => (2..10, 16),
        _ => return error(at, "unknown escape"),
    };
    let length = digits.end;
    let code = rest.get(digits).and_then(|it| u32::from_str_radix(it, radix).ok()).and_then(char::from_u32);
    code.map_or_else(|| error(at, "escape is invalid Unicode code point"), |it| Ok((it, length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_have_their_go_values() {
        let value = |text: &str| read(text, 0).unwrap().unwrap().0;
        let ratio = |a: i32, b: i32| Number::new(a.into(), b.into());
        for (text, number) in
            [("0x1F", 31), ("010", 8), ("1_000", 1000), ("0b11", 3), ("0", 0), ("0xe+1", 14)]
        {
            assert_eq!(value(text), Literal::Int(ratio(number, 1)), "{text}");
        }
        for (text, a, b) in [("2.5e-1", 1, 4), (".1", 1, 10), ("0x1.8p-1", 3, 4), ("09.", 9, 1)] {
            assert_eq!(value(text), Literal::Float(ratio(a, b)), "{text}");
        }
        assert_eq!(value(r#""a\n\u00e9\xff\101""#), Literal::Text(b"a\n\xc3\xa9\xffA"[..].into()));
        assert_eq!(value("\"a \u{201d}b\""), Literal::Text("a \u{201d}b".as_bytes().into()));
        assert_eq!(value("'\\n'"), Literal::Rune('\n'));
        assert_eq!(value("`a\\n`"), Literal::Text(b"a\\n"[..].into()));
    }
}
