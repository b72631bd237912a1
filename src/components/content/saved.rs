//! How contents are written down: run after run, with pieces that several share once. Where they only pass by, as on their
//! way to Python, a number stands for each (`distlab_data::aside`).
use std::sync::Arc;

use distlab_data::aside;
use distlab_data::{Deserialize, Serialize};
use serde::de::{Error, Visitor};
use serde::{Deserializer, Serializer};

use super::piece::Piece;
use super::tree::Source;
use super::{Content, MOST, PERIOD};

/// The name by which whoever keeps contents aside knows them.
pub const NAME: &str = "distlab::Content";

/// A run as it is written down.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Run", rename_all = "snake_case")]
enum Saved {
    /// A part of shared bytes.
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
        if let Some(number) = aside::put(|| Arc::new(self.clone())) {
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
        if aside::is_open() {
            return deserializer.deserialize_newtype_struct(NAME, Aside);
        }
        let mut content = Self::default();
        for run in Vec::<Saved>::deserialize(deserializer)? {
            let fits = |it: &Self| content.len() + it.len() <= MOST;
            let run = run.content().filter(fits).ok_or_else(|| D::Error::custom("no such bytes"))?;
            content = content.then(&run);
        }
        Ok(content)
    }
}

impl Saved {
    /// `None`: it says what cannot be.
    fn content(self) -> Option<Content> {
        let (source, len) = match self {
            Self::Bytes { piece, from, len } => {
                from.checked_add(len).filter(|end| *end <= piece.len())?;
                (Source::Piece(piece, from), len)
            }
            Self::Zeros(len) => (Source::Zeros, len),
            Self::Generated { from, len } => (Source::Generated(Some(from).filter(|it| *it < PERIOD)?), len),
        };
        (len <= MOST).then(|| Content::run(source, len))
    }
}

/// A content that was kept aside.
struct Aside;

impl<'de> Visitor<'de> for Aside {
    type Value = Content;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("bytes")
    }
    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Content, D::Error> {
        let known = aside::get(u64::deserialize(deserializer)?).and_then(|it| it.downcast::<Content>().ok());
        known.map(|it| (*it).clone()).ok_or_else(|| D::Error::custom("no such content"))
    }
}
