//! Hash functions of a Merkle tree, and the encoding of pairs and nodes as their input.
//!
//! The lecture notes hash a pair as `H(key || value)` and a node as `H(left || right)`. That encoding is
//! ambiguous in two ways. The pairs ("ab", "c") and ("a", "bc") have the same hash. And a pair whose bytes
//! equal the hashes of a node's children has the same hash as that node (a second-preimage attack).
//! [`Encoding::Framed`] therefore starts each input with a domain separation byte, as RFC 6962 does:
//!
//! | | framed | concatenated (lecture notes) |
//! |---|---|---|
//! | pair | `H(00 tag len(key) key tag value)` | `H(key value)` |
//! | leaf with one pair | the pair's hash | the pair's hash |
//! | any other leaf | `H(02 pair pair ...)` | `H(pair pair ...)` |
//! | inner node | `H(01 left right)` | `H(left right)` |
//!
//! A type tag takes one byte, and a length takes eight (little-endian).
use std::fmt;
use std::str::FromStr;

use digest::Digest;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::key::{Key, Value};

/// Size in bytes of the longest supported hash.
pub const MAX_HASH_BYTES: usize = 32;

/// The hash of a key-value pair, stored in the first [`Scheme::width`] bytes and padded with zeros.
pub type PairHash = [u8; MAX_HASH_BYTES];

/// A hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hash {
    /// SHA-256: 32 bytes.
    Sha256,
    /// SHA-1: 20 bytes. Practical collisions have been known since 2017.
    Sha1,
    /// BLAKE3: 32 bytes.
    Blake3,
    /// MD5: 16 bytes. Provided to reproduce older papers; collisions are easy to construct.
    Md5,
    /// No hashing, for diagrams: the caller supplies the hashes of pairs, and an inner node is the
    /// concatenation of its children.
    Concatenation,
}

impl Hash {
    /// All hash functions, with their names.
    pub const ALL: [(&'static str, Self); 5] = [
        ("sha256", Self::Sha256),
        ("sha1", Self::Sha1),
        ("blake3", Self::Blake3),
        ("md5", Self::Md5),
        ("concatenation", Self::Concatenation),
    ];

    /// Returns the name that [`FromStr`] accepts.
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, it)| *it == self).map_or("", |(name, _)| name)
    }

    /// Returns the digest size in bytes, or `None` for [`Hash::Concatenation`], which has no fixed size.
    pub fn width(self) -> Option<usize> {
        match self {
            Self::Sha256 | Self::Blake3 => Some(32),
            Self::Sha1 => Some(20),
            Self::Md5 => Some(16),
            Self::Concatenation => None,
        }
    }

    /// Hashes the concatenation of `parts` into `out`.
    #[inline]
    fn hash_parts(self, parts: &[&[u8]], out: &mut [u8]) {
        match self {
            Self::Sha256 => digest_parts::<sha2::Sha256>(parts, out),
            Self::Sha1 => digest_parts::<sha1::Sha1>(parts, out),
            Self::Md5 => digest_parts::<md5::Md5>(parts, out),
            Self::Blake3 => {
                let mut hasher = blake3::Hasher::new();
                for part in parts {
                    hasher.update(part);
                }
                out.copy_from_slice(hasher.finalize().as_bytes());
            }
            Self::Concatenation => {
                let mut rest = out;
                for part in parts {
                    let (here, after) = rest.split_at_mut(part.len());
                    here.copy_from_slice(part);
                    rest = after;
                }
            }
        }
    }

    /// Hashes one contiguous byte string into `out`.
    #[inline]
    fn hash_bytes(self, bytes: &[u8], out: &mut [u8]) {
        match self {
            Self::Blake3 => out.copy_from_slice(blake3::hash(bytes).as_bytes()),
            _ => self.hash_parts(&[bytes], out),
        }
    }
}

#[inline]
fn digest_parts<D: Digest>(parts: &[&[u8]], out: &mut [u8]) {
    let mut hasher = D::new();
    for part in parts {
        hasher.update(part);
    }
    out.copy_from_slice(&hasher.finalize());
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Hash {
    type Err = Invalid;
    fn from_str(text: &str) -> Result<Self, Invalid> {
        const ALLOWED: &str = "'sha256', 'sha1', 'blake3' or 'md5' ('concatenation' for precomputed hashes)";
        let found = Self::ALL.iter().find(|(name, _)| *name == text);
        found.map(|(_, it)| *it).ok_or_else(|| Invalid::new("hash", text, ALLOWED))
    }
}

/// The encoding of pairs and nodes as input to the hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encoding {
    /// With type tags and length prefixes, so that different inputs never have the same encoding.
    Framed,
    /// Plain concatenation, as in the lecture notes. Different inputs can have the same encoding.
    Concatenated,
}

impl Encoding {
    /// Returns the name that [`FromStr`] accepts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Framed => "framed",
            Self::Concatenated => "concatenated",
        }
    }
}

impl FromStr for Encoding {
    type Err = Invalid;
    fn from_str(text: &str) -> Result<Self, Invalid> {
        match text {
            "framed" => Ok(Self::Framed),
            "concatenated" => Ok(Self::Concatenated),
            _ => Err(Invalid::new("encoding", text, "'framed' or 'concatenated'")),
        }
    }
}

/// A hash function together with the encoding of its input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheme {
    /// The hash function.
    pub hash: Hash,
    /// The encoding of pairs and nodes.
    pub encoding: Encoding,
    /// Size in bytes of the hash of a pair or a leaf.
    pub width: usize,
}

const PAIR: u8 = 0;
const INNER: u8 = 1;
const BUCKET: u8 = 2;

impl Scheme {
    /// Creates a scheme. Fails for [`Hash::Concatenation`]; use [`Scheme::concatenation`] for that.
    pub fn new(hash: Hash, encoding: Encoding) -> Result<Self, Invalid> {
        let width = hash.width().ok_or_else(|| {
            Invalid::new("hash", hash, "a hash function; 'concatenation' works only with precomputed hashes")
        })?;
        Ok(Self { hash, encoding, width })
    }

    /// Creates a scheme for diagrams, in which the caller supplies hashes of `width` bytes and inner nodes
    /// concatenate them.
    pub fn concatenation(width: usize) -> Result<Self, Invalid> {
        if !(1..=MAX_HASH_BYTES).contains(&width) {
            return Err(Invalid::new("hashes", format!("{width} bytes long"), "hashes of 1 to 32 bytes"));
        }
        Ok(Self { hash: Hash::Concatenation, encoding: Encoding::Concatenated, width })
    }

    /// Validates a deserialized scheme and returns it.
    pub fn checked(self) -> Result<Self, Invalid> {
        let rebuilt = match self.hash {
            Hash::Concatenation => Self::concatenation(self.width),
            hash => Self::new(hash, self.encoding),
        }?;
        if rebuilt == self {
            Ok(rebuilt)
        } else {
            Err(Invalid::new("width", self.width, "the digest size of the hash function"))
        }
    }

    /// Returns the size in bytes of the hash of a node `height` levels above the leaves.
    pub fn width_at(&self, height: usize) -> usize {
        match self.hash {
            Hash::Concatenation => self.width << height,
            _ => self.width,
        }
    }

    /// Returns the hash of a key-value pair.
    #[inline]
    pub fn pair(&self, key: &Key, value: Value<'_>) -> PairHash {
        let mut out = [0; MAX_HASH_BYTES];
        key.with_bytes(|tag, key| match self.encoding {
            Encoding::Concatenated => self.hash.hash_parts(&[key, value.bytes], &mut out[..self.width]),
            Encoding::Framed => self.framed(tag, key, value, &mut out[..self.width]),
        });
        out
    }

    /// Hashes a pair in the framed encoding. A short pair is copied into one buffer first, so that the hasher
    /// is updated once instead of four times.
    #[inline]
    fn framed(&self, tag: u8, key: &[u8], value: Value<'_>, out: &mut [u8]) {
        const HEAD: usize = 10;
        let mut buffer = [0; 256];
        buffer[0] = PAIR;
        buffer[1] = tag;
        buffer[2..HEAD].copy_from_slice(&(key.len() as u64).to_le_bytes());
        let total = HEAD + key.len() + 1 + value.bytes.len();
        if total > buffer.len() {
            self.hash.hash_parts(&[&buffer[..HEAD], key, &[value.sort], value.bytes], out);
            return;
        }
        buffer[HEAD..][..key.len()].copy_from_slice(key);
        buffer[HEAD + key.len()] = value.sort;
        buffer[total - value.bytes.len()..total].copy_from_slice(value.bytes);
        self.hash.hash_bytes(&buffer[..total], out);
    }

    /// Writes the hash of a leaf to `out`. `pairs` must be sorted by key.
    pub fn leaf<'a>(&self, mut pairs: impl Iterator<Item = &'a PairHash>, out: &mut [u8]) {
        let (first, second) = (pairs.next(), pairs.next());
        match (first, second) {
            (Some(only), None) => out.copy_from_slice(&only[..self.width]),
            _ if self.hash == Hash::Concatenation => out.fill(0),
            _ => {
                let mut all = Vec::with_capacity(1 + 8 * self.width);
                if self.encoding == Encoding::Framed {
                    all.push(BUCKET);
                }
                for pair in first.into_iter().chain(second).chain(pairs) {
                    all.extend_from_slice(&pair[..self.width]);
                }
                self.hash.hash_bytes(&all, out);
            }
        }
    }

    /// Writes the hash of an inner node to `out`. `children` is the concatenation of its children's hashes.
    #[inline]
    pub fn inner(&self, children: &[u8], out: &mut [u8]) {
        match (self.encoding, self.hash) {
            (_, Hash::Concatenation) => out.copy_from_slice(children),
            (Encoding::Concatenated, _) => self.hash.hash_bytes(children, out),
            (Encoding::Framed, _) => {
                let mut buffer = [INNER; 1 + 2 * MAX_HASH_BYTES];
                buffer[1..=children.len()].copy_from_slice(children);
                self.hash.hash_bytes(&buffer[..=children.len()], out);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scheme(encoding: Encoding) -> Scheme {
        Scheme::new(Hash::Sha256, encoding).unwrap()
    }

    #[test]
    fn framing_distinguishes_pairs_that_concatenation_does_not() {
        let pairs = [("ab", "c"), ("a", "bc"), ("abc", ""), ("", "abc")];
        let all = |encoding| {
            let mut hashes =
                pairs.map(|(key, value)| scheme(encoding).pair(&key.into(), value.into())).to_vec();
            hashes.sort_unstable();
            hashes.dedup();
            hashes.len()
        };
        assert_eq!(all(Encoding::Concatenated), 1);
        assert_eq!(all(Encoding::Framed), 4);
    }

    #[test]
    fn long_and_short_pairs_use_the_same_encoding() {
        for length in 200..300 {
            let key = Key::from("k".repeat(length / 2).as_str());
            let value = vec![b'v'; length - length / 2];
            for (_, hash) in &Hash::ALL[..4] {
                let scheme = Scheme::new(*hash, Encoding::Framed).unwrap();
                let mut plain = vec![PAIR, 0];
                key.with_bytes(|_, key| {
                    plain.extend((key.len() as u64).to_le_bytes());
                    plain.extend(key);
                });
                plain.push(0);
                plain.extend(&value);
                let mut expected = vec![0; scheme.width];
                hash.hash_bytes(&plain, &mut expected);
                assert_eq!(scheme.pair(&key, value.as_slice().into())[..scheme.width], expected);
            }
        }
    }

    #[test]
    fn numbers_and_their_bytes_are_different_keys_and_values() {
        let scheme = scheme(Encoding::Framed);
        let of = |key: Key, sort: u8| scheme.pair(&key, Value { sort, bytes: &[255; 8] });
        let hashes = [
            of((-1i64).into(), 0),
            of(u64::MAX.into(), 0),
            of(Key::from(&[255; 8][..]), 0),
            of((-1i64).into(), 1),
        ];
        for i in 0..hashes.len() {
            assert!(!hashes[..i].contains(&hashes[i]), "{i}");
        }
    }

    #[test]
    fn inner_nodes_match_rfc_6962() {
        // Test vector from Certificate Transparency: a tree with the leaves "" and 0x00.
        let scheme = scheme(Encoding::Framed);
        let mut children = [0; 64];
        Hash::Sha256.hash_bytes(&[0], &mut children[..32]);
        Hash::Sha256.hash_bytes(&[0, 0], &mut children[32..]);
        let mut root = [0; 32];
        scheme.inner(&children, &mut root);
        let hex: String = root.iter().map(|it| format!("{it:02x}")).collect();
        assert_eq!(hex, "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125");
    }
}
