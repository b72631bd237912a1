//! Quotes strings and runes in Go's syntax.
use std::fmt::Write;

pub(super) use crate::runtime::native::unicode::is_print;

/// Returns the runes of a string with their offsets. A byte that is not valid UTF-8 is an `Err`.
pub fn runes(text: &[u8]) -> impl Iterator<Item = (usize, Result<char, u8>)> {
    let all = text
        .utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars().map(Ok).chain(chunk.invalid().iter().map(|byte| Err(*byte))));
    all.scan(0, |next, rune| {
        let at = *next;
        *next += rune.map_or(1, char::len_utf8);
        Some((at, rune))
    })
}

/// Returns `true` if the string can be written unchanged, on one line, between backquotes.
pub fn can_backquote(text: &[u8]) -> bool {
    let is_plain = |it: char| it == '\t' || !(it.is_ascii_control() || it == '`' || it == '\u{feff}');
    str::from_utf8(text).is_ok_and(|it| it.chars().all(is_plain))
}

/// Returns the string between two `quote` characters, with escape sequences.
pub fn quoted(text: &[u8], quote: char, ascii_only: bool) -> String {
    let mut out = String::from(quote);
    for (_, rune) in runes(text) {
        let _ = match rune {
            Err(byte) => write!(out, "\\x{byte:02x}"),
            Ok(it) if it == quote || it == '\\' => write!(out, "\\{it}"),
            Ok(it) if is_print(it) && (it.is_ascii() || !ascii_only) => write!(out, "{it}"),
            Ok(it @ '\x07'..='\r') => write!(out, "\\{}", char::from(b"abtnvfr"[it as usize - 7])),
            Ok(it) if it.is_ascii() => write!(out, "\\x{:02x}", it as u32),
            Ok(it) if it <= '\u{ffff}' => write!(out, "\\u{:04x}", it as u32),
            Ok(it) => write!(out, "\\U{:08x}", it as u32),
        };
    }
    out.push(quote);
    out
}
