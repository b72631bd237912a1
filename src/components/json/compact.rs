//! The compact binary encoding of JSON values: a tag byte for each value, and varints for integers and
//! lengths.
use std::sync::Arc;

use super::{DecodeError, Json, MAX_DEPTH, Real};

/// Integers from 0 to 127 are encoded in the tag byte itself, with this bit set.
const SMALL: u8 = 0x80;

const NULL: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const INT: u8 = 3;
const FLOAT: u8 = 4;
const TEXT: u8 = 5;
const LIST: u8 = 6;
const MAP: u8 = 7;

impl Json {
    /// Appends the compact encoding of the value to `out`.
    pub fn write_compact(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.push(NULL),
            Self::Bool(it) => out.push(if *it { TRUE } else { FALSE }),
            Self::Int(it @ 0..128) => out.push(SMALL | *it as u8),
            Self::Int(it) => {
                out.push(INT);
                write_size((it << 1 ^ it >> 63) as u64, out);
            }
            Self::Float(it) => {
                out.push(FLOAT);
                out.extend(it.get().to_le_bytes());
            }
            Self::Text(it) => {
                out.push(TEXT);
                write_text(it, out);
            }
            Self::List(items) => {
                out.push(LIST);
                write_size(items.len() as u64, out);
                items.iter().for_each(|it| it.write_compact(out));
            }
            Self::Map(entries) => {
                out.push(MAP);
                write_size(entries.len() as u64, out);
                for (name, value) in entries.iter() {
                    write_text(name, out);
                    value.write_compact(out);
                }
            }
        }
    }

    /// Decodes a value from the front of `bytes`, and advances past it.
    ///
    /// # Errors
    /// [`DecodeError`], with an offset relative to the start of the value.
    pub fn read_compact(bytes: &mut &[u8]) -> Result<Self, DecodeError> {
        let (all, mut depth) = (bytes.len(), MAX_DEPTH);
        read(bytes, &mut depth).map_err(|expected| DecodeError { at: all - bytes.len(), expected })
    }
}

/// A decoded item, or a description of the input that was expected.
type Read<T> = Result<T, &'static str>;

fn read(bytes: &mut &[u8], depth: &mut u32) -> Read<Json> {
    let (&tag, rest) = bytes.split_first().ok_or("a value")?;
    *bytes = rest;
    Ok(match tag {
        SMALL.. => Json::Int(i64::from(tag & !SMALL)),
        NULL => Json::Null,
        FALSE | TRUE => Json::Bool(tag == TRUE),
        INT => {
            let it = read_size(bytes)?;
            Json::Int((it >> 1) as i64 ^ -((it & 1) as i64))
        }
        FLOAT => {
            let (bits, rest) = bytes.split_first_chunk().ok_or("a number of 8 bytes")?;
            *bytes = rest;
            Json::Float(Real::new(f64::from_le_bytes(*bits)).ok_or("a finite number")?)
        }
        TEXT => Json::Text(read_text(bytes)?),
        LIST | MAP => {
            *depth = depth.checked_sub(1).ok_or("values nested less deeply")?;
            // Every item takes at least one byte, so this check bounds the allocation by the size of the
            // input.
            let length = usize::try_from(read_size(bytes)?).ok().filter(|it| *it <= bytes.len());
            let range = 0..length.ok_or("as many items as there are bytes")?;
            let value = if tag == LIST {
                Json::List(range.map(|_| read(bytes, depth)).collect::<Read<_>>()?)
            } else {
                Json::Map(range.map(|_| Ok((read_text(bytes)?, read(bytes, depth)?))).collect::<Read<_>>()?)
            };
            *depth += 1;
            value
        }
        _ => return Err("a known type tag"),
    })
}

/// Appends an unsigned LEB128 varint: seven bits per byte, least significant first.
pub fn write_size(it: u64, out: &mut Vec<u8>) {
    distlab_data::put_number(out, it);
}

/// Decodes a varint written by [`write_size`], and advances past it.
pub fn read_size(bytes: &mut &[u8]) -> Read<u64> {
    let mut size = 0;
    for shift in (0..64).step_by(7) {
        let (&byte, rest) = bytes.split_first().ok_or("a size")?;
        *bytes = rest;
        size |= u64::from(byte & 127) << shift;
        if byte < 128 {
            return Ok(size);
        }
    }
    Err("a size of 64 bits")
}

/// Appends a string, prefixed with its length in bytes.
pub fn write_text(it: &str, out: &mut Vec<u8>) {
    write_size(it.len() as u64, out);
    out.extend_from_slice(it.as_bytes());
}

/// Decodes a string written by [`write_text`], and advances past it.
pub fn read_text(bytes: &mut &[u8]) -> Read<Arc<str>> {
    let length = usize::try_from(read_size(bytes)?).map_err(|_| "a text")?;
    let (text, rest) = bytes.split_at_checked(length).ok_or("a text")?;
    *bytes = rest;
    std::str::from_utf8(text).map(Into::into).map_err(|_| "UTF-8")
}
