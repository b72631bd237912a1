//! Reader and writer for the output of `valgrind --tool=lackey --trace-mem=yes`:
//!
//! ```text
//! ==4711== Lackey, an example Valgrind tool        a Valgrind message; skipped
//! I  0401ab70,3                                    a fetch of a 3-byte instruction
//!  S 1fff000758,8                                  a store of 8 bytes
//!  L 0403ce80,8                                    a load of 8 bytes
//!  M 0421c7f0,4                                    a read-modify-write of 4 bytes
//! SB 0401ab70                                      a superblock (`--trace-superblocks=yes`); skipped
//! ```
//!
//! Addresses are hexadecimal, and sizes are decimal. By default, a read-modify-write counts as a load
//! followed by a store, as in Lackey itself; see [`Modify`].
use std::io::{self, Write};

use super::error::{Location, TraceError};
use super::hexadecimal::{find, slow_value, value};
use super::reader::{Format, line_length, trimmed};
use super::stream::{MAX_LINE_LEN, Unit};
use super::table::without_comment;
use super::text::is_remark;
use super::{FETCH, Pieces, READ, References, WRITE};

/// The references that a read-modify-write (`M`) line produces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Modify {
    /// A read followed by a write.
    #[default]
    Both,
    /// Only a write.
    Write,
}

/// The handling of lines that are not in Lackey's format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Malformed {
    /// Return an error.
    #[default]
    Refuse,
    /// Skip and count the line. This allows the traced program's own output to be mixed into the trace.
    Skip,
}

/// The parser for Lackey traces.
#[derive(Clone, Debug)]
pub struct Lackey {
    pieces: Pieces,
    modify: Modify,
    malformed: Malformed,
    fetches: bool,
    line: u64,
    skipped: u64,
}

/// The internal kind code of an `M` line. The other letters use [`READ`], [`WRITE`] and [`FETCH`].
pub(super) const MODIFY: u8 = 3;
/// Maximum size of an access in bytes. No real processor makes a larger access.
const MAX_SIZE: u32 = 1 << 16;
const ALLOWED: &str = "'I', 'L', 'S' or 'M', a hexadecimal address, a comma, and a size from 1 to 65536 \
                       within the 64-bit address space, as in ' L 1fff000758,8'";

impl Lackey {
    /// Creates a parser that splits references according to `pieces`. Instruction fetches are dropped unless
    /// `fetches` is set.
    pub fn new(pieces: Pieces, modify: Modify, malformed: Malformed, fetches: bool) -> Self {
        Self { pieces, modify, malformed, fetches, line: 0, skipped: 0 }
    }

    /// Returns the parser for a text that follows `line` earlier lines.
    pub(super) fn after_line(self, line: u64) -> Self {
        Self { line, ..self }
    }

    /// Returns the number of malformed lines that were skipped.
    pub fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Appends the references of one line. Returns `false` if the access extends past the end of the address
    /// space.
    #[inline(always)]
    fn record(&self, out: &mut References, kind: u8, address: u64, size: u32) -> bool {
        match (kind, self.modify) {
            (FETCH, _) if !self.fetches => true,
            (MODIFY, Modify::Both) => {
                self.pieces.push(out, address, READ, size) && self.pieces.push(out, address, WRITE, size)
            }
            (MODIFY, Modify::Write) => self.pieces.push(out, address, WRITE, size),
            _ => self.pieces.push(out, address, kind, size),
        }
    }

    /// The slow path, which handles a line of any kind.
    #[cold]
    fn parse_slow(&mut self, line: &[u8], out: &mut References) -> Result<(), TraceError> {
        let text = trimmed(line);
        if is_remark(text) || is_superblock(text) || from_valgrind(text) {
            return Ok(());
        }
        let valid = parse_record(without_comment(text)).is_some_and(|(kind, address, size)| {
            // Check for overflow first, so that an invalid line records nothing.
            address.checked_add(u64::from(size) - 1).is_some() && self.record(out, kind, address, size)
        });
        match self.malformed {
            _ if valid => Ok(()),
            Malformed::Skip if line.len() <= MAX_LINE_LEN => {
                self.skipped += 1;
                Ok(())
            }
            _ => Err(TraceError::malformed(Location::Line(self.line), text, ALLOWED)),
        }
    }
}

impl Format for Lackey {
    type Columns = References;
    const UNIT: Unit = Unit::Line;

    fn parse(&mut self, block: &[u8], out: &mut References, limit: usize) -> Result<usize, TraceError> {
        let mut at = 0;
        while at < block.len() && out.len() < limit {
            self.line += 1;
            let window = block[at..].first_chunk::<32>();
            if let Some((kind, address, size, length)) = window.and_then(parse_fast)
                && self.record(out, kind, address, size)
            {
                at += length;
                continue;
            }
            let length = line_length(&block[at..]);
            self.parse_slow(&block[at..at + length], out)?;
            at += length;
        }
        Ok(at)
    }

    fn place(&self) -> Location {
        Location::Line(self.line)
    }

    fn rows(columns: &References) -> usize {
        columns.len()
    }
}

/// Parses a line in exactly Lackey's layout with a size of one or two digits. Returns its kind, address, size and length.
///
/// Fast path: without it, reading the sample trace takes 2.1 times as long. Forced inlining of this function and of
/// `record` saves another 6 % of the instructions.
#[inline(always)]
fn parse_fast(window: &[u8; 32]) -> Option<(u8, u64, u32, usize)> {
    let word = |at: usize| window[at..].first_chunk::<8>().map_or(0, |it| u64::from_le_bytes(*it));
    let kind = match &window[..3] {
        b"I  " => FETCH,
        b" L " => READ,
        b" S " => WRITE,
        b" M " => MODIFY,
        _ => return None,
    };
    let (low, high) = (word(3), word(11));
    let (address, digits) = match find(low, b',') {
        0 => return None,
        8 => match find(high, b',') {
            0 => (value(low, 8)?, 8),
            more => (value(low, 8)? << (4 * more) | value(high, more)?, 8 + more as usize),
        },
        few => (value(low, few)?, few as usize),
    };
    let character = |at: usize| window[(3 + digits + at) & 31];
    let digit = |at: usize| u32::from(character(at).wrapping_sub(b'0'));
    if character(0) != b',' || digit(1) > 9 {
        return None;
    }
    let (size, length) = match character(2) {
        b'\n' => (digit(1), 3),
        _ if digit(2) <= 9 && character(3) == b'\n' => (10 * digit(1) + digit(2), 4),
        _ => return None,
    };
    (size > 0).then_some((kind, address, size, 3 + digits + length))
}

/// Parses a record with arbitrary spacing into `(kind, address, size)`.
fn parse_record(text: &[u8]) -> Option<(u8, u64, u32)> {
    let (letter, rest) = text.trim_ascii().split_first()?;
    let kind = match letter {
        b'I' => FETCH,
        b'L' => READ,
        b'S' => WRITE,
        b'M' => MODIFY,
        _ => return None,
    };
    let comma = rest.iter().position(|it| *it == b',')?;
    let (address, size) = (rest[..comma].trim_ascii_start(), &rest[comma + 1..]);
    let spaced = address.len() < comma;
    if !spaced || !size.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let size: u32 = std::str::from_utf8(size).ok()?.parse().ok()?;
    if size == 0 || size > MAX_SIZE {
        return None;
    }
    Some((kind, slow_value(address)?, size))
}

/// Returns `true` for a line that only Lackey's format has: a record, or a Valgrind message.
pub(super) fn is_own_line(line: &[u8]) -> bool {
    parse_record(without_comment(trimmed(line))).is_some() || from_valgrind(line)
}

/// Returns `true` if the line marks the start of a superblock.
fn is_superblock(text: &[u8]) -> bool {
    text.strip_prefix(b"SB ").is_some_and(|it| slow_value(it).is_some())
}

/// Returns `true` if the line is a Valgrind message: `==4711== …`, `--4711-- …` or `**4711** …`. With
/// `--time-stamp=yes` it can be `==00:00:00:00.000 4711== …`, and with `-d` also `--4711:1:main …`.
fn from_valgrind(text: &[u8]) -> bool {
    let Some((mark, mut rest)) = text.split_first_chunk::<2>() else { return false };
    if let Some(space) = rest.iter().position(|it| *it == b' ')
        && is_time_stamp(&rest[..space])
    {
        rest = &rest[space + 1..];
    }
    let digits = rest.iter().take_while(|it| it.is_ascii_digit()).count();
    let debugs = || mark == b"--" && matches!(rest[digits..], [b':', b'0'..=b'9', b':', ..]);
    [b"==", b"--", b"**"].contains(&mark) && digits > 0 && (rest[digits..].starts_with(mark) || debugs())
}

/// Returns `true` for a timestamp of days, hours, minutes, seconds and milliseconds: `00:00:00:00.000`.
fn is_time_stamp(text: &[u8]) -> bool {
    let digits = |it: &[u8]| !it.is_empty() && it.iter().all(u8::is_ascii_digit);
    let parts = text.split(|it| b":.".contains(it));
    text.len() >= 15
        && text[text.len() - 4] == b'.'
        && parts.clone().count() == 5
        && parts.into_iter().all(digits)
}

/// Writes references in Lackey's format, with one `I`, `L` or `S` line each.
pub fn write(addresses: &[u64], kinds: &[u8], sizes: &[u32], to: &mut dyn Write) -> io::Result<()> {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = Vec::with_capacity(addresses.len() * 18);
    for ((address, kind), size) in addresses.iter().zip(kinds).zip(sizes) {
        text.extend_from_slice(match *kind {
            FETCH => b"I  ",
            WRITE => b" S ",
            _ => b" L ",
        });
        let digits = (64 - address.leading_zeros()).div_ceil(4).max(8);
        text.extend((0..digits).rev().map(|at| DIGITS[(address >> (4 * at) & 15) as usize]));
        writeln!(text, ",{size}")?;
    }
    to.write_all(&text)
}

#[cfg(test)]
#[path = "tests_lackey.rs"]
mod tests;
