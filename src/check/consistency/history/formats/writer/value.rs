//! Serializes values as EDN.
use crate::consistency::history::formats::edn::MAX_DEPTH;

/// Text in UTF-8. It is kept as bytes so that unpaired surrogates, which a `str` cannot hold, are written unchanged.
pub type Text = Vec<u8>;

/// A value to write. Unlike a value of a history, it distinguishes maps and sets from lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Datum {
    /// `nil`
    Nil,
    /// `true` or `false`
    Bool(bool),
    /// An integer of 64 bits.
    Int(i64),
    /// Any other number in decimal notation, or `inf` or `-inf`.
    Number(String),
    /// A symbol if the text is a single ASCII word, and otherwise a string.
    Text(Text),
    /// A vector, whose items may be the parts of an operation, such as the accounts and the amount of a transfer.
    List(Vec<Datum>),
    /// A vector that a log treats as one opaque value.
    Array(Vec<Datum>),
    /// A set. Its items are written in the order of their text.
    Set(Vec<Datum>),
    /// A map. Its entries are written in the given order.
    Map(Vec<(Datum, Datum)>),
}

/// A value is nested more deeply than the reader accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("EDN may be nested at most {MAX_DEPTH} levels deep")]
pub struct TooDeep;

impl Datum {
    /// Appends the value to `out`. `depth` is the number of enclosing brackets.
    pub fn write(&self, out: &mut Text, depth: usize) -> Result<(), TooDeep> {
        if depth >= MAX_DEPTH {
            return Err(TooDeep);
        }
        match self {
            Self::Nil => out.extend(b"nil"),
            Self::Bool(true) => out.extend(b"true"),
            Self::Bool(false) => out.extend(b"false"),
            Self::Int(it) => out.extend(it.to_string().as_bytes()),
            Self::Number(digits) => out.extend(match digits.as_str() {
                "inf" => b"##Inf",
                "-inf" => &b"##-Inf"[..],
                finite => finite.as_bytes(),
            }),
            Self::Text(text) => write_text(out, text),
            Self::List(items) | Self::Array(items) => {
                out.push(b'[');
                for (index, item) in items.iter().enumerate() {
                    out.extend((index > 0).then_some(b' '));
                    item.write(out, depth + 1)?;
                }
                out.push(b']');
            }
            Self::Set(items) => {
                let mut texts = vec![Text::new(); items.len()];
                for (item, text) in items.iter().zip(&mut texts) {
                    item.write(text, depth + 1)?;
                }
                texts.sort_unstable();
                out.extend(b"#{");
                out.extend(texts.join(&b' '));
                out.push(b'}');
            }
            Self::Map(entries) => {
                out.push(b'{');
                for (index, (key, value)) in entries.iter().enumerate() {
                    out.extend(if index > 0 { &b", "[..] } else { b"" });
                    key.write(out, depth + 1)?;
                    out.push(b' ');
                    value.write(out, depth + 1)?;
                }
                out.push(b'}');
            }
        }
        Ok(())
    }
}

/// Writes a name as a keyword, or as a string if EDN has no such keyword.
pub(super) fn write_name(out: &mut Text, name: &[u8]) {
    let is_part = |part: &str| {
        part.starts_with(|first: char| !first.is_ascii_digit())
            && part.chars().all(|it| it.is_alphanumeric() || "_.-*+!?$%&=<>".contains(it))
    };
    if std::str::from_utf8(name).is_ok_and(|name| name.splitn(2, '/').all(is_part)) {
        out.push(b':');
        out.extend(name);
    } else {
        write_text(out, name);
    }
}

fn is_symbol(text: &[u8]) -> bool {
    text.first().is_some_and(|it| it.is_ascii_alphabetic() || *it == b'_')
        && text.iter().all(|it| it.is_ascii_alphanumeric() || b"_.-".contains(it))
        && !matches!(text, b"nil" | b"true" | b"false")
}

fn write_text(out: &mut Text, text: &[u8]) {
    if is_symbol(text) {
        return out.extend(text);
    }
    out.push(b'"');
    for byte in text {
        match byte {
            b'\\' | b'"' => out.extend([b'\\', *byte]),
            b'\n' => out.extend(b"\\n"),
            b'\r' => out.extend(b"\\r"),
            b'\t' => out.extend(b"\\t"),
            _ => out.push(*byte),
        }
    }
    out.push(b'"');
}
