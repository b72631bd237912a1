//! Writes JSON as Go's `encoding/json` does: without spaces, with the shortest form of each number, and with
//! HTML-safe escapes.
//!
//! One deviation: a float between 2^53 and 2^63 is written with its exact digits, where Go writes the
//! shortest digits that identify it and pads them with zeros. Go reads both as the same float, but an untyped
//! reader would parse them as different integers.
use std::io::Write;

use super::{Json, Real};

impl Json {
    /// Returns JSON text in which every float has a fraction or an exponent, so that a reader without types can
    /// tell it from an integer.
    pub fn to_typed_text(&self) -> String {
        serde_json::to_string(self).expect("JSON values are serializable")
    }

    /// Appends the value to `out` as JSON text.
    pub fn write_text(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend(b"null"),
            Self::Bool(it) => out.extend(if *it { &b"true"[..] } else { b"false" }),
            Self::Int(it) => write_int(*it, out),
            Self::Float(it) => write_float(*it, out),
            Self::Text(it) => write_string(it, out),
            Self::List(items) => {
                out.push(b'[');
                for (at, item) in items.iter().enumerate() {
                    if at > 0 {
                        out.push(b',');
                    }
                    item.write_text(out);
                }
                out.push(b']');
            }
            Self::Map(entries) => {
                out.push(b'{');
                for (at, (name, value)) in entries.iter().enumerate() {
                    if at > 0 {
                        out.push(b',');
                    }
                    write_string(name, out);
                    out.push(b':');
                    value.write_text(out);
                }
                out.push(b'}');
            }
        }
    }
}

/// Appends an integer in decimal.
pub fn write_int(it: i64, out: &mut Vec<u8>) {
    out.extend_from_slice(itoa::Buffer::new().format(it).as_bytes());
}

fn write_float(it: Real, out: &mut Vec<u8>) {
    let (number, size) = (it.get(), it.get().abs());
    let plain = size == 0.0 || (1e-6..1e21).contains(&size);
    // Writing to a vector cannot fail.
    let _ = if (2_f64.powi(53)..=2_f64.powi(63)).contains(&size) {
        write!(out, "{number:.0}")
    } else if plain {
        write!(out, "{number}")
    } else {
        let text = format!("{number:e}");
        let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
        let sign = if exponent.starts_with('-') { "" } else { "+" };
        write!(out, "{digits}e{sign}{exponent}")
    };
}

/// Appends a quoted and escaped JSON string.
pub fn write_string(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    let (bytes, mut done) = (text.as_bytes(), 0);
    for (at, &byte) in bytes.iter().enumerate() {
        let short = match byte {
            b'"' => b'"',
            b'\\' => b'\\',
            b'\n' => b'n',
            b'\r' => b'r',
            b'\t' => b't',
            8 => b'b',
            12 => b'f',
            ..32 | b'<' | b'>' | b'&' => 0,
            // U+2028 and U+2029 are line terminators in JavaScript.
            0xE2 if matches!(bytes.get(at + 1..at + 3), Some([0x80, 0xA8 | 0xA9])) => {
                out.extend_from_slice(&bytes[done..at]);
                out.extend(if bytes[at + 2] == 0xA8 { b"\\u2028" } else { b"\\u2029" });
                done = at + 3;
                continue;
            }
            _ => continue,
        };
        out.extend_from_slice(&bytes[done..at]);
        done = at + 1;
        if short == 0 {
            const HEX: &[u8; 16] = b"0123456789abcdef";
            out.extend([b'\\', b'u', b'0', b'0', HEX[usize::from(byte >> 4)], HEX[usize::from(byte & 15)]]);
        } else {
            out.extend([b'\\', short]);
        }
    }
    out.extend_from_slice(&bytes[done..]);
    out.push(b'"');
}
