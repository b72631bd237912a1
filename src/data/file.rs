//! The container format of all saved files: a header line, a checksum and a compressed body.
//!
//! ```text
//! distlab save 2 cluster 1.2.3        the format number, the kind of object, and the version that wrote it
//! 8 bytes                             a checksum of everything else, including the header line
//! 8 bytes                             the uncompressed length of the body
//! the body                            compressed with Zstandard
//! ```
//!
//! The header line and the checksum keep this layout in all future formats, so that any version can tell a
//! newer file from a corrupt one.
use std::io::Read;

use serde::Serialize;
use xxhash_rust::xxh3::Xxh3;
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

pub use crate::writer::stream::Part;
use crate::{Error, Writer, migrations};

/// The format number that this version writes.
pub const FORMAT: u32 = 2;

/// The maximum uncompressed length of a body, in bytes.
pub const MAX_BODY_LEN: u64 = 1 << 36;

const MAGIC: &str = "distlab save ";
const MAX_HEADER_LEN: usize = 200;
const CHECKSUM_LEN: usize = 8;
/// Compression settings for speed. The output is 1.5 times as large as with the defaults, and takes a third
/// of the time. A small hash table is enough, because values mostly repeat their close predecessors.
const FAST: [CParameter; 3] =
    [CParameter::CompressionLevel(-8), CParameter::HashLog(10), CParameter::MinMatch(7)];
/// The length in bytes from which the two halves of a body are compressed in parallel.
const PARALLEL_FROM: usize = 1 << 18;

/// The reason why a saved file cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The file does not start with distlab's header.
    #[error("the data is not a saved {0}")]
    Foreign(String),
    /// The file holds a different kind of object.
    #[error("this is a saved {found}, not a saved {expected}")]
    Other {
        /// The kind in the file.
        found: String,
        /// The kind that the caller expected.
        expected: String,
    },
    /// The file has a newer format than this version can read.
    #[error(
        "this was saved by distlab {version} in format {format}, and this version reads formats up to {FORMAT}: \
         upgrade distlab to open it"
    )]
    Newer {
        /// The format number of the file.
        format: u32,
        /// The distlab version that wrote the file.
        version: String,
    },
    /// The file was written by a newer version, and contains data that this version does not recognize.
    #[error(
        "this was saved by distlab {0} and contains data that this version does not know: open it with that \
         version or a newer one"
    )]
    Unknown(String),
    /// The file is truncated or corrupt.
    #[error("this saved {0} is damaged or cut short")]
    Damaged(String),
}

/// Wraps `body` in the container format. `kind` is a single word that names the kind of object.
///
/// ```
/// use distlab_data::file::{open, save};
/// let saved = save("ring", b"the body");
/// assert_eq!(open("ring", &saved).unwrap(), b"the body");
/// assert!(open("tree", &saved).is_err() && open("ring", &saved[..40]).is_err());
/// ```
pub fn save(kind: &str, body: &[u8]) -> Vec<u8> {
    let mut whole = header_line(kind);
    let start = whole.len();
    whole.extend([0; CHECKSUM_LEN]);
    whole.extend((body.len() as u64).to_le_bytes());
    compress(body, &mut whole);
    let sum = checksum(&whole[..start], &whole[start + CHECKSUM_LEN..]);
    whole[start..start + CHECKSUM_LEN].copy_from_slice(&sum);
    whole
}

fn header_line(kind: &str) -> Vec<u8> {
    debug_assert!(!kind.contains([' ', '\n']), "a kind is one word: {kind}");
    format!("{MAGIC}{FORMAT} {kind} {}\n", env!("CARGO_PKG_VERSION")).into_bytes()
}

/// The place where [`stream`] puts the compressed body until the start of the file is known.
pub trait Spool: Sync {
    /// Takes over the next Zstandard frame.
    fn store(&self, frame: Vec<u8>) -> Part;
    /// Returns the next frame for which `store` has returned [`Part::Spooled`], beginning with the first.
    fn read(&self, length: usize) -> Vec<u8>;
}

/// Serializes a value to the parts of a file, with little memory beyond that of the spool.
///
/// The checksum, the length and the name table precede the body, but depend on all of it. So the caller has to copy the
/// spool to the file afterwards. `has_room` returns `true` if so many more bytes fit into memory.
pub fn stream<T: Serialize + ?Sized>(
    kind: &str,
    value: &T,
    spool: &dyn Spool,
    has_room: fn(usize) -> bool,
) -> Result<Vec<Part>, Error> {
    let store = |piece: &[u8]| spool.store(compress_frame(piece));
    let mut writer = Writer::streaming(&store, has_room);
    value.serialize(&mut writer)?;
    finish_stream(kind, writer, spool)
}

fn finish_stream(kind: &str, writer: Writer<'_>, spool: &dyn Spool) -> Result<Vec<Part>, Error> {
    let (start, stream) = writer.finish_stream()?;
    let Some(mut stream) = stream else { return Ok(vec![Part::Kept(save(kind, &start))]) };
    let mut length = start.len() as u64 + stream.stored_len;
    for index in stream.headers {
        if let Part::Kept(header) = &mut stream.parts[index] {
            length += header.len() as u64;
            *header = compress_frame(header);
        }
    }
    if length > MAX_BODY_LEN {
        return Err(Error::new(format_args!("its body is longer than {} GiB", MAX_BODY_LEN >> 30)));
    }
    let (line, mut hasher) = (header_line(kind), Xxh3::new());
    let start = [&length.to_le_bytes()[..], &compress_frame(&start)].concat();
    hasher.update(&line);
    hasher.update(&start);
    for part in &stream.parts {
        match part {
            Part::Kept(frame) => hasher.update(frame),
            Part::Spooled(length) => hasher.update(&spool.read(*length)),
        }
    }
    stream.parts.insert(0, Part::Kept([&line[..], &hasher.digest().to_le_bytes(), &start].concat()));
    Ok(stream.parts)
}

/// Appends the compressed body to `to`. A long body becomes two Zstandard frames, which decompress as their
/// concatenation.
fn compress(body: &[u8], to: &mut Vec<u8>) {
    if body.len() < PARALLEL_FROM {
        return to.extend(compress_frame(body));
    }
    let (front, back) = body.split_at(body.len() / 2);
    std::thread::scope(|scope| {
        let other = std::thread::Builder::new().spawn_scoped(scope, || compress_frame(back));
        to.extend(compress_frame(front));
        // If no thread can be spawned, compress the second half here.
        to.extend(other.ok().and_then(|it| it.join().ok()).unwrap_or_else(|| compress_frame(back)));
    });
}

fn compress_frame(piece: &[u8]) -> Vec<u8> {
    let mut compressor = Compressor::default();
    let set = FAST.into_iter().try_for_each(|it| compressor.set_parameter(it));
    set.and_then(|()| compressor.compress(piece)).expect("compressing into memory cannot fail")
}

/// Returns `true` if `bytes` starts with the header of a saved file.
fn is_saved(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC.as_bytes())
}

/// Validates the output of [`save`] and returns the decompressed body.
///
/// # Errors
/// Returns [`OpenError`] if the file is not distlab's, is corrupt, has a newer format, or holds another kind
/// of object.
pub fn open(kind: &str, bytes: &[u8]) -> Result<Vec<u8>, OpenError> {
    open_within(kind, bytes, &mut |_| true)
}

/// Like [`open`], but fails unless `has_room` accepts the size of the body.
pub fn open_within(
    kind: &str,
    bytes: &[u8],
    has_room: &mut dyn FnMut(usize) -> bool,
) -> Result<Vec<u8>, OpenError> {
    let damaged = || OpenError::Damaged(kind.to_owned());
    if !is_saved(bytes) {
        return migrations::body_without_header(kind, bytes)
            .ok_or_else(|| OpenError::Foreign(kind.to_owned()));
    }
    let end = bytes.iter().take(MAX_HEADER_LEN).position(|byte| *byte == b'\n').ok_or_else(damaged)? + 1;
    let (line, rest) = bytes.split_at(end);
    let (sum, rest) = rest.split_first_chunk::<CHECKSUM_LEN>().ok_or_else(damaged)?;
    if *sum != checksum(line, rest) {
        return Err(damaged());
    }
    let mut words = std::str::from_utf8(&line[MAGIC.len()..]).map_err(|_| damaged())?.split_whitespace();
    let mut word = || words.next().ok_or_else(damaged);
    let format: u32 = word()?.parse().map_err(|_| damaged())?;
    let (found, version) = (word()?.to_owned(), word()?.to_owned());
    if format > FORMAT {
        return Err(OpenError::Newer { format, version });
    }
    if found != kind {
        return Err(OpenError::Other { found, expected: kind.to_owned() });
    }
    let (length, packed) = rest.split_first_chunk::<8>().ok_or_else(damaged)?;
    let length = u64::from_le_bytes(*length);
    if length > MAX_BODY_LEN {
        return Err(damaged());
    }
    // Limit the initial allocation, because the stored length cannot be trusted.
    let capacity = usize::try_from(length).map_err(|_| damaged())?.min(64 * packed.len() + 1024);
    if !has_room(capacity) {
        return Err(damaged());
    }
    let mut body = Vec::with_capacity(capacity);
    let mut unpacked = zstd::stream::read::Decoder::new(packed).map_err(|_| damaged())?;
    unpacked.by_ref().take(capacity as u64).read_to_end(&mut body).map_err(|_| damaged())?;
    let rest = length - body.len() as u64;
    if body.len() < capacity || !has_room(rest as usize) {
        return Err(damaged());
    }
    unpacked.take(rest + 1).read_to_end(&mut body).map_err(|_| damaged())?;
    if body.len() as u64 == length { Ok(body) } else { Err(damaged()) }
}

/// A version of distlab: its major, minor and patch numbers.
pub type Version = [u32; 3];

fn parse_version(text: &str) -> Version {
    let mut numbers = text.split('.').map(|number| number.parse().unwrap_or(0));
    std::array::from_fn(|_| numbers.next().unwrap_or(0))
}

fn version_in_header(bytes: &[u8]) -> Option<&str> {
    let end =
        bytes.iter().take(MAX_HEADER_LEN).position(|byte| *byte == b'\n').filter(|_| is_saved(bytes))?;
    std::str::from_utf8(&bytes[..end]).ok()?.rsplit(' ').next()
}

/// Returns the distlab version that wrote the file, or `None` if it has no header.
pub fn version(bytes: &[u8]) -> Option<Version> {
    version_in_header(bytes).map(parse_version)
}

/// Returns the distlab version that wrote the file, if it is newer than this version.
pub fn later_version(bytes: &[u8]) -> Option<&str> {
    version_in_header(bytes).filter(|text| parse_version(text) > parse_version(env!("CARGO_PKG_VERSION")))
}

fn checksum(line: &[u8], rest: &[u8]) -> [u8; CHECKSUM_LEN] {
    let mut hasher = Xxh3::new();
    hasher.update(line);
    hasher.update(rest);
    hasher.digest().to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bit_flip_and_truncation_is_detected() {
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
    fn long_bodies_round_trip() {
        let body: Vec<u8> = (0..3 * PARALLEL_FROM as u32).flat_map(|it| (it / 7).to_le_bytes()).collect();
        for length in [PARALLEL_FROM - 1, PARALLEL_FROM, PARALLEL_FROM + 1, body.len()] {
            let saved = save("ring", &body[..length]);
            assert!(saved.len() < length);
            assert_eq!(open("ring", &saved).unwrap(), body[..length]);
            assert_eq!(save("ring", &body[..length]), saved);
        }
    }

    /// Keeps every other frame, and spools the rest.
    #[derive(Default)]
    struct Mixed(std::sync::Mutex<(Vec<Vec<u8>>, usize)>);

    impl Spool for Mixed {
        fn store(&self, frame: Vec<u8>) -> Part {
            if frame.len().is_multiple_of(2) {
                return Part::Kept(frame);
            }
            let length = frame.len();
            self.0.lock().unwrap().0.push(frame);
            Part::Spooled(length)
        }

        fn read(&self, _: usize) -> Vec<u8> {
            let (frames, next) = &mut *self.0.lock().unwrap();
            *next += 1;
            frames[(*next - 1) % frames.len()].clone()
        }
    }

    /// A value with every header that changes after its content: those of structs, lists and joined byte strings.
    #[derive(Serialize)]
    enum Tree {
        Leaf(Option<Option<u64>>),
        Text(String),
        Joined(#[serde(serialize_with = "in_pieces")] Vec<u8>),
        Pair(Option<Box<Tree>>, Box<Tree>),
        Fields {
            #[serde(serialize_with = "without_length")]
            items: Vec<Tree>,
            last: u64,
        },
    }

    fn in_pieces<S: serde::Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        crate::pieces::Pieces(&|take| bytes.chunks(999).chain([&[][..]]).for_each(take)).serialize(serializer)
    }

    fn without_length<S: serde::Serializer>(items: &[Tree], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(items.iter().filter(|_| true))
    }

    fn tree(state: &mut u64, depth: u32) -> Tree {
        *state = xxhash_rust::xxh3::xxh3_64(&state.to_le_bytes());
        let drawn = *state >> 8;
        let length = drawn as usize % (1 << (drawn % 19));
        match if depth == 0 { *state % 3 } else { 1 + *state % 6 } {
            0 => Tree::Leaf([None, Some(None), Some(Some(drawn))][drawn as usize % 3]),
            1 => Tree::Text("t".repeat(length)),
            2 => Tree::Joined((0..length).map(|index| (index / 5) as u8).collect()),
            3 => Tree::Pair(Some(tree(state, depth - 1).into()), tree(state, depth - 1).into()),
            _ => {
                Tree::Fields { items: (0..drawn % 6).map(|_| tree(state, depth - 1)).collect(), last: drawn }
            }
        }
    }

    #[test]
    fn a_streamed_file_has_the_body_that_is_written_in_memory() {
        let mut streamed = 0;
        for seed in 0..60 {
            let (value, spool) = (tree(&mut { seed }, 5), Mixed::default());
            let parts = stream("tree", &value, &spool, |_| true).unwrap();
            streamed += usize::from(parts.len() > 4);
            let bytes = |part| match part {
                Part::Kept(bytes) => bytes,
                Part::Spooled(length) => spool.read(length),
            };
            let file: Vec<u8> = parts.into_iter().flat_map(bytes).collect();
            assert!(open("tree", &file).unwrap() == crate::write(&value).unwrap(), "seed {seed}");
        }
        assert!(streamed > 15, "only {streamed} bodies were long enough");
    }

    #[test]
    fn a_large_value_is_refused_without_memory() {
        let (mut scratch, value) = (crate::Scratch::default(), vec![("a text", 1); 100_000]);
        scratch.limit_memory(|_| false);
        assert!(scratch.mark(&value, &[]).unwrap_err().to_string().contains("memory"));
        assert!(scratch.mark(&value[..100], &[]).is_ok());
    }

    #[test]
    fn later_version_detects_only_newer_writers() {
        let by =
            |version: &str| later_version(format!("distlab save 2 ring {version}\n...").as_bytes()).is_some();
        assert_eq!(
            ["0.1.9", env!("CARGO_PKG_VERSION"), "0.10.0", "1.0.0"].map(by),
            [false, false, true, true]
        );
        assert_eq!(later_version(&save("ring", b"")), None);
    }

    #[test]
    fn a_newer_format_is_reported_as_such() {
        let mut saved = save("ring", b"");
        let line = b"distlab save 7 ring 9.0.0\n";
        let end = saved.iter().position(|it| *it == b'\n').unwrap() + 1;
        let rest = saved.split_off(end + CHECKSUM_LEN);
        let newer = [&line[..], &checksum(line, &rest), &rest].concat();
        let error = open("ring", &newer).unwrap_err();
        assert_eq!(error, OpenError::Newer { format: 7, version: "9.0.0".to_owned() });
        assert_eq!(open("ring", b"PK").unwrap_err(), OpenError::Foreign("ring".to_owned()));
    }
}
