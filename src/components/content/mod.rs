//! Immutable byte strings of any size, for the contents of files, pages and transfers.
//!
//! A [`Content`] is a rope: a balanced tree whose leaves, called *runs*, are ranges of shared, immutable
//! buffers. Runs of zeros and of generated (pseudorandom) bytes are stored as descriptions and take no
//! memory. Bytes are read once, when the content is created, to compute their digest (checksum). Comparing
//! and hashing use only the digest, cloning copies a pointer, and slicing rereads at most two blocks of a
//! run. Replicas, forks and undo logs therefore share their common parts, and three copies of 64 MiB take 64
//! MiB.
//!
//! ```
//! use distlab_components::content::Content;
//! let (hello, world) = (Content::from("hello "), Content::from("world"));
//! let mut all = hello.then(&world);
//! assert_eq!(all, Content::from("hello world"));
//! all.write(6, &Content::from("there"));
//! assert_eq!(all.slice(3..8).to_vec(), b"lo th");
//! assert_eq!(Content::generated(7, 320_000_000_000).len(), 320_000_000_000);
//! ```
mod digest;
mod piece;
mod saved;
mod tree;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

pub use piece::ByteOwner;
use piece::{PERIOD, Piece};
pub use saved::NAME;
use tree::{Run, Source, Tree};

/// Maximum length of a content, in bytes.
pub const MAX_LEN: u64 = 1 << 62;
#[doc(hidden)]
pub use self::ByteOwner as Keeper;
#[doc(hidden)]
pub use MAX_LEN as MOST;

/// A byte string that is cheap to clone, slice and concatenate.
///
/// Equality compares lengths and digests, so it does not depend on how the bytes are divided among the leaves
/// of the rope. Different bytes compare equal with a probability of about 2^-62. Contents are ordered by
/// length and then by digest, not lexicographically.
#[derive(Clone, Default)]
pub struct Content(Option<Arc<Tree>>);

impl Content {
    /// Wraps a buffer without copying it. The bytes must never change.
    pub fn new(keeper: impl ByteOwner) -> Self {
        let piece = Piece::new(keeper);
        let len = piece.len();
        Self::run(Source::Piece(Arc::new(piece), 0), len)
    }

    /// Returns `len` zero bytes.
    pub fn zeros(len: u64) -> Self {
        Self::run(Source::Zeros, len)
    }

    /// Returns `len` pseudorandom bytes that depend only on `seed`. They repeat with a period of about one
    /// million bytes.
    pub fn generated(seed: u64, len: u64) -> Self {
        Self::run(Source::Generated(distlab_sim::Fingerprint::of(&seed) % PERIOD), len)
    }

    fn run(source: Source, len: u64) -> Self {
        assert!(len <= MAX_LEN, "a content of {len} bytes exceeds the limit of {MAX_LEN}");
        Self((len > 0).then(|| Arc::new(Tree::Leaf(Run::new(source, len)))))
    }

    /// Returns the length in bytes.
    pub fn len(&self) -> u64 {
        self.0.as_ref().map_or(0, |it| it.digest().len)
    }

    /// Returns `true` if the length is 0.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns a checksum of the bytes.
    pub fn digest(&self) -> u64 {
        self.0.as_ref().map_or(0, |it| it.digest().sum)
    }

    /// Returns the concatenation of `self` and `other`.
    #[must_use]
    pub fn then(&self, other: &Self) -> Self {
        match (&self.0, &other.0) {
            (Some(one), Some(two)) => {
                assert!(
                    self.len() + other.len() <= MAX_LEN,
                    "a content cannot have more than {MAX_LEN} bytes"
                );
                Self(Some(tree::join(one.clone(), two.clone())))
            }
            (one, two) => Self(one.clone().or_else(|| two.clone())),
        }
    }

    /// Returns the bytes in `range`, which is clamped to the length.
    #[must_use]
    pub fn slice(&self, range: Range<u64>) -> Self {
        let range = range.start.min(self.len())..range.end.min(self.len());
        Self(self.0.as_ref().and_then(|tree| tree::part(tree, range)))
    }

    /// Overwrites the content with `bytes` at offset `at`, and extends it if necessary. A gap before `at` is
    /// filled with zeros.
    pub fn write(&mut self, at: u64, bytes: &Self) {
        let gap = Self::zeros(at.saturating_sub(self.len()));
        let rest = self.slice(at.saturating_add(bytes.len())..u64::MAX);
        *self = self.slice(0..at).then(&gap).then(bytes).then(&rest);
    }

    /// Fills `to` with the bytes that start at offset `from`.
    ///
    /// # Panics
    /// If the range extends past the end of the content.
    pub fn read(&self, from: u64, to: &mut [u8]) {
        assert!(from + to.len() as u64 <= self.len(), "the read extends past the end of the content");
        if let (Some(tree), false) = (&self.0, to.is_empty()) {
            tree::read(tree, from, to);
        }
    }

    /// Copies all bytes into a vector.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.len() as usize];
        self.read(0, &mut bytes);
        bytes
    }

    /// Returns the number of bytes that are stored in memory, which excludes zeros and generated bytes.
    pub fn held(&self) -> u64 {
        self.runs().into_iter().filter(|it| it.is_stored()).map(Run::len).sum()
    }

    /// Returns a deep copy that shares no buffer with any other content.
    #[must_use]
    pub fn by_itself(&self) -> Self {
        let (mut own, mut at) = (Self::default(), 0);
        for runs in self.runs().chunk_by(|one, next| one.is_stored() && next.is_stored()) {
            let end = at + runs.iter().map(|it| it.len()).sum::<u64>();
            let part = self.slice(at..end);
            own = own.then(&if runs[0].is_stored() { Self::new(part.to_vec()) } else { part });
            at = end;
        }
        own
    }

    /// Returns the underlying buffer, if the content is exactly one whole buffer of type `T`.
    pub fn keeper<T: ByteOwner>(&self) -> Option<&T> {
        match self.0.as_deref()? {
            Tree::Leaf(Run { source: Source::Piece(piece, 0), .. }) if piece.len() == self.len() => {
                piece.keeper()
            }
            _ => None,
        }
    }

    fn runs(&self) -> Vec<&Run> {
        let mut runs = Vec::new();
        if let Some(tree) = &self.0 {
            tree::each(tree, &mut |run| runs.push(run));
        }
        runs
    }

    fn key(&self) -> (u64, u64) {
        (self.len(), self.digest())
    }
}

impl From<&str> for Content {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}
impl From<&[u8]> for Content {
    fn from(bytes: &[u8]) -> Self {
        Self::new(bytes.to_vec())
    }
}
impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Self {
        Self::new(bytes)
    }
}

distlab_sim::impl_by_key!([Eq, Ord, Hash], Content, |content| content.key());

/// Formats up to 64 bytes as an escaped byte string, and longer contents as their length and digest.
impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.len() <= 64 {
            return write!(f, "b\"{}\"", self.to_vec().escape_ascii());
        }
        write!(f, "{} bytes ({:016x})", self.len(), self.digest())
    }
}

#[cfg(test)]
mod tests;
