//! Serialization of contents.
//!
//! A content is serialized as the list of its runs (the leaves of the rope), and a buffer that several
//! contents share is stored once. If the value is only being converted, for example to Python, each content
//! is replaced by an index into a side table (`distlab_data::side_table`).
use std::sync::Arc;

use distlab_data::side_table;
use distlab_data::{Deserialize, Serialize};
use serde::de::{Error, Visitor};
use serde::{Deserializer, Serializer};

use super::piece::Piece;
use super::tree::Source;
use super::{Content, MAX_LEN, PERIOD};

/// The newtype name by which a serializer recognizes the side-table index of a content.
pub const NAME: &str = "distlab::Content";

/// The serialized form of a run, which is one leaf of the rope.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Run", rename_all = "snake_case")]
enum Saved {
    /// A range of a shared buffer.
    Bytes {
        #[serde(with = "distlab_data::shared")]
        piece: Arc<Piece>,
        from: u64,
        len: u64,
    },
    Zeros(u64),
    Generated {
        from: u64,
        len: u64,
    },
}

impl Serialize for Content {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Some(number) = side_table::put(|| Arc::new(self.clone())) {
            return serializer.serialize_newtype_struct(NAME, &number);
        }
        serializer.collect_seq(self.runs().into_iter().map(|run| match &run.source {
            Source::Piece(piece, from) => Saved::Bytes { piece: piece.clone(), from: *from, len: run.len() },
            Source::Zeros => Saved::Zeros(run.len()),
            Source::Generated(from) => Saved::Generated { from: *from, len: run.len() },
        }))
    }
}

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if side_table::is_open() {
            return deserializer.deserialize_newtype_struct(NAME, SideTableVisitor);
        }
        let mut content = Self::default();
        for run in Vec::<Saved>::deserialize(deserializer)? {
            let fits = |it: &Self| content.len() + it.len() <= MAX_LEN;
            let run = run
                .content()
                .filter(fits)
                .ok_or_else(|| D::Error::custom("a run of a content has an invalid offset or length"))?;
            content = content.then(&run);
        }
        Ok(content)
    }
}

impl Saved {
    /// Converts the run into a content. Returns `None` if its offset or length is out of range.
    fn content(self) -> Option<Content> {
        let (source, len) = match self {
            Self::Bytes { piece, from, len } => {
                from.checked_add(len).filter(|end| *end <= piece.len())?;
                (Source::Piece(piece, from), len)
            }
            Self::Zeros(len) => (Source::Zeros, len),
            Self::Generated { from, len } => (Source::Generated(Some(from).filter(|it| *it < PERIOD)?), len),
        };
        (len <= MAX_LEN).then(|| Content::run(source, len))
    }
}

/// Deserializes a content from its index in the side table.
struct SideTableVisitor;

impl<'de> Visitor<'de> for SideTableVisitor {
    type Value = Content;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("bytes")
    }
    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Content, D::Error> {
        let known =
            side_table::get(u64::deserialize(deserializer)?).and_then(|it| it.downcast::<Content>().ok());
        known
            .map(|it| (*it).clone())
            .ok_or_else(|| D::Error::custom("the side table has no content with this index"))
    }
}
