//! Parses the fields of a trace: numbers, and kinds of access.
use super::fields::Delimiter;
use crate::reference::lackey::MODIFY;
use crate::reference::{FETCH, READ, WRITE};

/// The number base of the addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Base {
    /// Binary.
    Two,
    /// Decimal.
    Ten,
    /// Hexadecimal, with or without `0x`.
    Sixteen,
    /// Hexadecimal after `0x`, and otherwise decimal without leading zeros.
    ByPrefix,
}

/// The value of each byte as a hexadecimal digit, or 255.
const DIGITS: [u8; 256] = {
    let mut values = [u8::MAX; 256];
    let mut value = 0;
    while value < 16 {
        let digit = b"0123456789abcdef"[value];
        values[digit as usize] = value as u8;
        values[digit.to_ascii_uppercase() as usize] = value as u8;
        value += 1;
    }
    values
};

/// Parses an address. The table's `delimiter` decides whether a comma can be a thousands separator.
#[inline]
pub fn address(text: &[u8], base: Base, delimiter: Delimiter) -> Option<u64> {
    match (base, text) {
        (Base::ByPrefix | Base::Sixteen, [b'0', b'x' | b'X', rest @ ..]) => integer::<16>(rest),
        (Base::Sixteen, _) => integer::<16>(text),
        (Base::ByPrefix, [b'0', _, ..]) => (text == b"0.0").then_some(0),
        (Base::ByPrefix | Base::Ten, _) => decimal(text, delimiter),
        (Base::Two, _) => integer::<2>(text),
    }
}

/// Parses a decimal integer, which may have thousands separators.
#[inline]
pub fn decimal(text: &[u8], delimiter: Delimiter) -> Option<u64> {
    integer::<10>(text).or_else(|| grouped(text, delimiter))
}

#[inline]
fn integer<const BASE: u64>(text: &[u8]) -> Option<u64> {
    /// So few digits cannot overflow. Without the checks, a column of decimals is read a tenth faster.
    const SHORT: usize = 16;
    let mut value = 0u64;
    let is_short = text.len() <= SHORT;
    for byte in text {
        let digit = u64::from(DIGITS[usize::from(*byte)]);
        if digit >= BASE {
            return None;
        }
        value = if is_short {
            value.wrapping_mul(BASE).wrapping_add(digit)
        } else {
            value.checked_mul(BASE)?.checked_add(digit)?
        };
    }
    (!text.is_empty()).then_some(value)
}

/// Parses a decimal number with thousands separators, or with the `.0` suffix of tools that store integers as
/// floats.
#[cold]
fn grouped(text: &[u8], delimiter: Delimiter) -> Option<u64> {
    let text = std::str::from_utf8(text).ok()?;
    let whole =
        text.strip_suffix(".0").filter(|it| it.len() <= 15 && it.bytes().all(|it| it.is_ascii_digit()));
    if let Some(whole) = whole {
        return whole.parse().ok();
    }
    let mark = text.chars().find(|it| !it.is_ascii_digit())?;
    let mut groups = text.split(mark);
    let first = groups.next().filter(|it| (1..=3).contains(&it.len()) && !it.starts_with('0'))?;
    let (mut digits, mut count) = (first.to_owned(), 0);
    for group in groups {
        if group.len() != 3 || !group.bytes().all(|it| it.is_ascii_digit()) {
            return None;
        }
        digits += group;
        count += 1;
    }
    // A single comma or point could be a decimal separator. A comma cannot be one if commas also delimit the
    // fields.
    let unambiguous = match mark {
        ',' => delimiter == Delimiter::Byte(b',') || count > 1,
        '.' => count > 1,
        ' ' | '_' | '\'' | '\u{2019}' | '\u{a0}' | '\u{2009}' | '\u{202f}' => true,
        _ => false,
    };
    if unambiguous { digits.parse().ok() } else { None }
}

/// Returns `true` if a field without `0x` can only be hexadecimal: it has letters from a to f, and either
/// some digits or at least 8 characters. `12e4` does not count, because it could be scientific notation.
pub fn looks_hexadecimal(text: &[u8]) -> bool {
    let digits = text.iter().filter(|it| it.is_ascii_digit()).count();
    let letters = text.len() - digits;
    let exponent =
        letters == 1 && text[0] != b'0' && text.len() < 8 && text[1..].iter().any(|it| it | 32 == b'e');
    letters > 0
        && (digits > 0 || letters >= 8)
        && text.len() <= 16
        && text.iter().all(u8::is_ascii_hexdigit)
        && !exponent
}

/// Returns `true` if a field starts with `0x`.
pub fn has_prefix(text: &[u8]) -> bool {
    matches!(text, [b'0', b'x' | b'X', ..])
}

/// Returns `true` for a field such as `ffc` or `add`, which may be a hexadecimal number or a word.
pub fn is_hexadecimal_word(text: &[u8]) -> bool {
    text.iter().all(u8::is_ascii_alphabetic) && integer::<16>(text).is_some()
}

/// Returns `true` if a field is a number only in base 16.
pub fn is_hexadecimal(text: &[u8]) -> bool {
    has_prefix(text) || looks_hexadecimal(text) || is_hexadecimal_word(text)
}

/// Returns `true` if a field can be meant as a number. A malformed one counts too, so that it causes an error and
/// not a switch to another column.
pub fn is_numeric(text: &[u8]) -> bool {
    matches!(text, [b'0'..=b'9', ..] | [b'-', b'0'..=b'9', ..]) || integer::<16>(text).is_some()
}

/// Parses a kind of access: a word, one of Dinero's labels, or a flag that is set for a write.
#[inline]
pub fn kind(text: &[u8]) -> Option<u8> {
    match text {
        [b'0'] => Some(READ),
        [b'1'] => Some(WRITE),
        [b'2'] => Some(FETCH),
        _ => kind_word(text).or_else(|| {
            let is_write = text.eq_ignore_ascii_case(b"true");
            (is_write || text.eq_ignore_ascii_case(b"false")).then_some(if is_write { WRITE } else { READ })
        }),
    }
}

/// Parses a letter or a word for a kind of access.
#[inline]
pub fn kind_word(text: &[u8]) -> Option<u8> {
    const WORDS: [(&str, u8); 11] = [
        ("read", READ),
        ("write", WRITE),
        ("load", READ),
        ("store", WRITE),
        ("fetch", FETCH),
        ("instruction", FETCH),
        ("modify", MODIFY),
        ("rd", READ),
        ("wr", WRITE),
        ("ld", READ),
        ("st", WRITE),
    ];
    let text = if let [word @ .., b':'] = text { word } else { text };
    let [letter] = text else {
        return WORDS
            .iter()
            .find(|(word, _)| text.eq_ignore_ascii_case(word.as_bytes()))
            .map(|(_, kind)| *kind);
    };
    match letter.to_ascii_lowercase() {
        b'r' | b'l' => Some(READ),
        b'w' | b's' => Some(WRITE),
        b'f' | b'i' | b'x' => Some(FETCH),
        b'm' => Some(MODIFY),
        _ => None,
    }
}

/// Returns `line` without a comment that follows a number or a kind, as in `0x1000 R # the stack`.
pub fn without_comment(line: &[u8]) -> &[u8] {
    let starts_comment = |at: &usize| {
        line[at - 1].is_ascii_whitespace() && (line[*at] == b'#' || line[*at..].starts_with(b"//"))
    };
    let Some(start) = (1..line.len()).find(starts_comment) else { return line };
    let before = line[..start].trim_ascii_end();
    let word = before.rsplit(|byte| !byte.is_ascii_alphanumeric()).next().unwrap_or_default();
    if !before.contains(&b'"') && (is_numeric(word) || kind_word(word).is_some()) { before } else { line }
}

/// Formats a field for a message.
pub fn quoted(field: &[u8]) -> String {
    format!("'{}'", field[..field.len().min(40)].escape_ascii())
}
