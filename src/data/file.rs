//! What everything saved has in common: a line that says what it is, a checksum, compression.
//!
//! ```text
//! distlab save 2 cluster 0.2.0        the format, what is saved, and the version that wrote it
//! 8 bytes                             a checksum of all the rest, the line included
//! 8 bytes                             the length of the body
//! the body                            compressed by Zstandard
//! ```
//!
//! The line and the checksum stay as they are in every later format, so that any version can tell a newer file from a
//! damaged one.
use std::io::Read;

use xxhash_rust::xxh3::Xxh3;
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

/// The format of the files written here.
pub const FORMAT: u32 = 2;

/// The longest body, uncompressed.
pub const LONGEST: u64 = 1 << 36;

const BEGIN: &str = "distlab save ";
const LONGEST_LINE: usize = 200;
const CHECKSUM: usize = 8;
/// Half as large again as by the usual settings, in a third of the time: values repeat what stands just before them.
const FAST: [CParameter; 3] =
    [CParameter::CompressionLevel(-8), CParameter::HashLog(10), CParameter::MinMatch(7)];
/// From this length on, the halves of a body are compressed side by side.
const LONG: usize = 1 << 18;

/// Why something saved is not opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// It does not begin as everything saved does.
    #[error("this is no saved {0}")]
    Foreign(String),
    /// Something else was saved.
    #[error("this is a saved {found}, not a saved {expected}")]
    Other {
        /// What it is.
        found: String,
        /// What it should be.
        expected: String,
    },
    /// Only later versions know the format.
    #[error(
        "this was saved by distlab {version} in format {format}, and this version reads formats up to {FORMAT}: \
         a newer distlab opens it"
    )]
    Newer {
        /// Its format.
        format: u32,
        /// What wrote it.
        version: String,
    },
    /// It holds what only later versions know.
    #[error(
        "this was saved by distlab {0} and holds something that this version does not know: that version opens it, \
         and every newer one"
    )]
    Unknown(String),
    /// Some of it is missing or changed.
    #[error("this saved {0} is damaged or cut short")]
    Damaged(String),
}

/// What is saved, ready for a file. `kind` is what it is, in a word or two.
///
/// ```
/// use distlab_data::file::{open, save};
/// let saved = save("ring", b"the body");
/// assert_eq!(open("ring", &saved).unwrap(), b"the body");
/// assert!(open("tree", &saved).is_err() && open("ring", &saved[..40]).is_err());
/// ```
pub fn save(kind: &str, body: &[u8]) -> Vec<u8> {
    debug_assert!(!kind.contains([' ', '\n']), "a kind is one word: {kind}");
    let line = format!("{BEGIN}{FORMAT} {kind} {}\n", env!("CARGO_PKG_VERSION"));
    let mut whole = line.into_bytes();
    let start = whole.len();
    whole.extend([0; CHECKSUM]);
    whole.extend((body.len() as u64).to_le_bytes());
    compress(body, &mut whole);
    let sum = checksum(&whole[..start], &whole[start + CHECKSUM..]);
    whole[start..start + CHECKSUM].copy_from_slice(&sum);
    whole
}

/// One piece after the other, which is what two of them are read as.
fn compress(body: &[u8], to: &mut Vec<u8>) {
    if body.len() < LONG {
        return to.extend(pack(body));
    }
    let (front, back) = body.split_at(body.len() / 2);
    std::thread::scope(|scope| {
        let other = std::thread::Builder::new().spawn_scoped(scope, || pack(back));
        to.extend(pack(front));
        // Where no thread can be had, this one does it.
        to.extend(other.ok().and_then(|it| it.join().ok()).unwrap_or_else(|| pack(back)));
    });
}

fn pack(piece: &[u8]) -> Vec<u8> {
    let mut compressor = Compressor::default();
    let set = FAST.into_iter().try_for_each(|it| compressor.set_parameter(it));
    set.and_then(|()| compressor.compress(piece)).expect("compressing into memory cannot fail")
}

/// Whether this begins as everything saved does.
pub fn is_saved(bytes: &[u8]) -> bool {
    bytes.starts_with(BEGIN.as_bytes())
}

/// The body of what [`save`] made.
///
/// # Errors
/// [`Refused`].
pub fn open(kind: &str, bytes: &[u8]) -> Result<Vec<u8>, Refused> {
    let damaged = || Refused::Damaged(kind.to_owned());
    if !is_saved(bytes) {
        return Err(Refused::Foreign(kind.to_owned()));
    }
    let end = bytes.iter().take(LONGEST_LINE).position(|byte| *byte == b'\n').ok_or_else(damaged)? + 1;
    let (line, rest) = bytes.split_at(end);
    let (sum, rest) = rest.split_first_chunk::<CHECKSUM>().ok_or_else(damaged)?;
    if *sum != checksum(line, rest) {
        return Err(damaged());
    }
    let mut words = std::str::from_utf8(&line[BEGIN.len()..]).map_err(|_| damaged())?.split_whitespace();
    let mut word = || words.next().ok_or_else(damaged);
    let format: u32 = word()?.parse().map_err(|_| damaged())?;
    let (found, version) = (word()?.to_owned(), word()?.to_owned());
    if format > FORMAT {
        return Err(Refused::Newer { format, version });
    }
    if found != kind {
        return Err(Refused::Other { found, expected: kind.to_owned() });
    }
    let (length, packed) = rest.split_first_chunk::<8>().ok_or_else(damaged)?;
    let length = u64::from_le_bytes(*length);
    if length > LONGEST {
        return Err(damaged());
    }
    // Not more than this is set aside beforehand, whatever the file says of itself.
    let mut body =
        Vec::with_capacity(usize::try_from(length).map_err(|_| damaged())?.min(64 * packed.len() + 1024));
    let unpacked = zstd::stream::read::Decoder::new(packed).map_err(|_| damaged())?;
    unpacked.take(length + 1).read_to_end(&mut body).map_err(|_| damaged())?;
    if body.len() as u64 == length { Ok(body) } else { Err(damaged()) }
}

/// The version that wrote this, if it is a later one than this.
pub fn later_version(bytes: &[u8]) -> Option<&str> {
    let numbers =
        |version: &str| version.split('.').map(|it| it.parse::<u32>().unwrap_or(0)).collect::<Vec<_>>();
    let line = bytes.iter().take(LONGEST_LINE).position(|byte| *byte == b'\n').map(|end| &bytes[..end])?;
    let version = std::str::from_utf8(line).ok()?.rsplit(' ').next()?;
    (numbers(version) > numbers(env!("CARGO_PKG_VERSION"))).then_some(version)
}

fn checksum(line: &[u8], rest: &[u8]) -> [u8; CHECKSUM] {
    let mut hasher = Xxh3::new();
    hasher.update(line);
    hasher.update(rest);
    hasher.digest().to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_and_every_cut_is_noticed() {
        let saved = save("ring", &[7; 300]);
        for bit in 0..8 * saved.len() {
            let mut other = saved.clone();
            other[bit / 8] ^= 1 << (bit % 8);
            assert!(open("ring", &other).is_err(), "bit {bit}");
        }
        for length in 0..saved.len() {
            assert!(open("ring", &saved[..length]).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn long_bodies_are_read_as_they_were() {
        let body: Vec<u8> = (0..3 * LONG as u32).flat_map(|it| (it / 7).to_le_bytes()).collect();
        for length in [LONG - 1, LONG, LONG + 1, body.len()] {
            let saved = save("ring", &body[..length]);
            assert!(saved.len() < length);
            assert_eq!(open("ring", &saved).unwrap(), body[..length]);
            assert_eq!(save("ring", &body[..length]), saved);
        }
    }

    #[test]
    fn later_versions_are_told_from_earlier_ones() {
        let by =
            |version: &str| later_version(format!("distlab save 2 ring {version}\n...").as_bytes()).is_some();
        assert_eq!(
            ["0.1.9", env!("CARGO_PKG_VERSION"), "0.10.0", "1.0.0"].map(by),
            [false, false, true, true]
        );
        assert_eq!(later_version(&save("ring", b"")), None);
    }

    #[test]
    fn newer_files_say_so() {
        let mut saved = save("ring", b"");
        let line = b"distlab save 7 ring 9.0.0\n";
        let end = saved.iter().position(|it| *it == b'\n').unwrap() + 1;
        let rest = saved.split_off(end + CHECKSUM);
        let newer = [&line[..], &checksum(line, &rest), &rest].concat();
        let error = open("ring", &newer).unwrap_err();
        assert_eq!(error, Refused::Newer { format: 7, version: "9.0.0".to_owned() });
        assert_eq!(open("ring", b"PK").unwrap_err(), Refused::Foreign("ring".to_owned()));
    }
}
