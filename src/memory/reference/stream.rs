//! Streaming input and output of trace files, plain or compressed with gzip or zstd. The compression of an
//! input is detected from its magic bytes.
//!
//! Input is delivered in blocks of whole lines or records, and a background thread can read and decompress
//! ahead.
//!
//! Memory use is bounded by a few blocks for a trace of any size. The background thread does not change the
//! results.
use std::fs::File;
use std::io::{self, Chain, Cursor, Read, Write};
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use distlab_components::text::Utf8Reader;

/// Target size of a block in bytes.
const BLOCK: usize = 1 << 20;
/// Maximum number of blocks that are read ahead.
const AHEAD: usize = 3;
/// Maximum length of a line in bytes. It keeps memory use bounded, and no supported format has longer lines.
pub const MAX_LINE_LEN: usize = 1 << 16;

/// A source of bytes.
pub type Source = Box<dyn Read + Send>;

/// The boundaries at which a block may end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// After a line feed.
    Line,
    /// After a whole number of records, each of this many bytes.
    Record(usize),
}

/// The compression format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    /// Uncompressed.
    Plain,
    /// gzip (RFC 1952), with one or more members.
    Gzip,
    /// Zstandard (RFC 8878), with one or more frames.
    Zstd,
}

impl Packing {
    /// Detects the format from the first bytes of a file.
    fn of(first: &[u8]) -> Self {
        match first {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::Zstd,
            _ => Self::Plain,
        }
    }
}

type Peeked = Chain<Cursor<Vec<u8>>, Source>;

/// Detects the compression format of `source`. Returns the format and a reader of the decompressed bytes.
fn decompress(mut source: Source) -> io::Result<(Packing, Source)> {
    let mut first = Vec::with_capacity(4);
    (&mut source).take(4).read_to_end(&mut first)?;
    let packing = Packing::of(&first);
    let whole: Peeked = Cursor::new(first).chain(source);
    let buffered = io::BufReader::with_capacity(1 << 16, whole);
    Ok((
        packing,
        match packing {
            Packing::Plain => Box::new(buffered.into_inner()),
            Packing::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(buffered)),
            Packing::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(buffered)?),
        },
    ))
}

/// The decompressed input. Records are passed through, and text is transcoded to UTF-8.
enum Content {
    Records(Source),
    /// Text whose encoding has not been detected yet. Detection is deferred so that its errors are reported
    /// by the first read.
    Undetected(Option<Source>),
    Text(Utf8Reader<Source>),
}

impl Read for Content {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        loop {
            match self {
                Self::Records(source) => return source.read(to),
                Self::Text(text) => return text.read(to),
                Self::Undetected(source) => {
                    let Some(source) = source.take() else { return Ok(0) };
                    *self = Self::Text(Utf8Reader::new(source)?);
                }
            }
        }
    }
}

/// Splits a source into blocks.
struct Splitter {
    source: Content,
    unit: Unit,
    /// The bytes after the last complete line or record.
    rest: Vec<u8>,
    ended: bool,
    /// `true` if lines end with a bare carriage return. `None` until the first read.
    cr_endings: Option<bool>,
}

impl Splitter {
    fn new(source: Source, unit: Unit) -> Self {
        let source = match unit {
            Unit::Line => Content::Undetected(Some(source)),
            Unit::Record(_) => Content::Records(source),
        };
        Self { source, unit, rest: vec![], ended: false, cr_endings: None }
    }

    /// Converts bare carriage returns, which old spreadsheets use as line endings, to line feeds.
    fn normalize_line_endings(&mut self, new: &mut [u8]) {
        let cr_endings = || !new.contains(&b'\n') && new.contains(&b'\r');
        if *self.cr_endings.get_or_insert_with(cr_endings) {
            new.iter_mut().filter(|it| **it == b'\r').for_each(|it| *it = b'\n');
        }
    }

    /// Returns the next block, reusing the allocation of `block`, or `None` at the end of the input.
    fn next(&mut self, mut block: Vec<u8>) -> io::Result<Option<Vec<u8>>> {
        block.clear();
        block.reserve(BLOCK + MAX_LINE_LEN);
        block.append(&mut self.rest);
        while !self.ended {
            let wanted = BLOCK.saturating_sub(block.len()).max(BLOCK / 2);
            let before = block.len();
            let got = (&mut self.source).take(wanted as u64).read_to_end(&mut block)?;
            self.ended = got < wanted;
            if self.unit == Unit::Line {
                self.normalize_line_endings(&mut block[before..]);
            }
            let end = match self.unit {
                Unit::Line => block.iter().rposition(|it| *it == b'\n').map_or(0, |at| at + 1),
                Unit::Record(size) => block.len() - block.len() % size,
            };
            if self.ended {
                break; // The last line needs no line feed.
            }
            if block.len() - end > MAX_LINE_LEN {
                // Pass the overlong line on, so that the parser reports it with its line number.
                self.ended = true;
                break;
            }
            if end > 0 {
                self.rest.extend_from_slice(&block[end..]);
                block.truncate(end);
                break;
            }
        }
        Ok(if block.is_empty() { None } else { Some(block) })
    }
}

/// The result of waiting for a block.
#[derive(Debug)]
pub enum Next {
    /// The next block.
    Block(Vec<u8>),
    /// The timeout expired before a block was ready.
    Waiting,
    /// The input has ended.
    End,
}

/// A stream of blocks that hold whole lines or records.
pub struct Blocks {
    packing: Packing,
    from: Producer,
}

enum Producer {
    Inline(Splitter),
    Thread { blocks: Receiver<io::Result<Vec<u8>>>, used: SyncSender<Vec<u8>>, process: u32 },
}

impl Blocks {
    /// Creates a stream that reads `source` on demand, on the calling thread.
    pub fn inline(source: Source, unit: Unit) -> io::Result<Self> {
        let (packing, source) = decompress(source)?;
        Ok(Self { packing, from: Producer::Inline(Splitter::new(source, unit)) })
    }

    /// Creates a stream that reads `source` ahead on a background thread. The thread exits at the end of the
    /// source or when the stream is dropped.
    pub fn ahead(source: Source, unit: Unit) -> io::Result<Self> {
        let (packing, source) = decompress(source)?;
        let mut splitter = Splitter::new(source, unit);
        let (send, blocks) = sync_channel(AHEAD);
        let (used, reuse) = sync_channel::<Vec<u8>>(2 * AHEAD);
        let work = move || {
            loop {
                let block = splitter.next(reuse.try_recv().unwrap_or_default()).transpose();
                let Some(block) = block else { return };
                let last = block.is_err();
                if send.send(block).is_err() || last {
                    return;
                }
            }
        };
        thread::Builder::new().name("distlab-trace".into()).spawn(work)?;
        Ok(Self { packing, from: Producer::Thread { blocks, used, process: std::process::id() } })
    }

    /// Returns `true` if the input is compressed.
    pub fn compressed(&self) -> bool {
        self.packing != Packing::Plain
    }

    /// Returns the next block, or [`Next::Waiting`] if none is ready within `timeout`.
    pub fn next(&mut self, timeout: Duration) -> io::Result<Next> {
        match &mut self.from {
            Producer::Inline(splitter) => Ok(splitter.next(vec![])?.map_or(Next::End, Next::Block)),
            // A forked child does not have the thread, and would wait for it forever.
            Producer::Thread { process, .. } if *process != std::process::id() => Err(io::Error::new(
                io::ErrorKind::Unsupported,
                "the trace was opened before this process was forked: open it again in this process",
            )),
            Producer::Thread { blocks, .. } => match blocks.recv_timeout(timeout) {
                Ok(block) => block.map(Next::Block),
                Err(RecvTimeoutError::Timeout) => Ok(Next::Waiting),
                Err(RecvTimeoutError::Disconnected) => Ok(Next::End),
            },
        }
    }

    /// Returns a consumed block to the background thread, which reuses its allocation.
    pub fn recycle(&self, block: Vec<u8>) {
        if let Producer::Thread { used, .. } = &self.from {
            // If the pool is full, the block is dropped.
            let _ = used.try_send(block);
        }
    }
}

/// An output file with optional compression.
pub struct Sink {
    packed: Packed,
}

enum Packed {
    Plain(File),
    Gzip(flate2::write::GzEncoder<File>),
    Zstd(zstd::stream::write::Encoder<'static, File>),
}

impl Sink {
    /// Writes directly to `path`, for a caller that renames or removes the file itself.
    pub fn in_place(path: &Path, packing: Packing, level: i32) -> io::Result<Self> {
        let file = File::create(path)?;
        let packed = match packing {
            Packing::Plain => Packed::Plain(file),
            Packing::Gzip => {
                let level = flate2::Compression::new(level.clamp(0, 9) as u32);
                Packed::Gzip(flate2::write::GzEncoder::new(file, level))
            }
            Packing::Zstd => Packed::Zstd(zstd::stream::write::Encoder::new(file, level)?),
        };
        Ok(Self { packed })
    }

    /// Compresses and writes `bytes`.
    pub fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match &mut self.packed {
            Packed::Plain(to) => to.write_all(bytes),
            Packed::Gzip(to) => to.write_all(bytes),
            Packed::Zstd(to) => to.write_all(bytes),
        }
    }

    /// Finishes the compressed stream.
    pub fn finish(self) -> io::Result<()> {
        match self.packed {
            Packed::Plain(mut to) => to.flush(),
            Packed::Gzip(to) => to.finish().map(drop),
            Packed::Zstd(to) => to.finish().map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut to = flate2::write::GzEncoder::new(vec![], flate2::Compression::fast());
        to.write_all(bytes).unwrap();
        to.finish().unwrap()
    }

    fn zstd(bytes: &[u8]) -> Vec<u8> {
        zstd::encode_all(bytes, 1).unwrap()
    }

    /// A source that returns short reads, as a pipe may.
    struct ShortReads(Cursor<Vec<u8>>, usize);
    impl Read for ShortReads {
        fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
            self.1 = self.1 * 31 % 8191 + 1;
            let count = self.1.min(to.len());
            self.0.read(&mut to[..count])
        }
    }

    fn blocks(bytes: Vec<u8>, unit: Unit, ahead: bool) -> io::Result<Vec<Vec<u8>>> {
        let source = Box::new(ShortReads(Cursor::new(bytes), 1));
        let mut from = if ahead { Blocks::ahead(source, unit) } else { Blocks::inline(source, unit) }?;
        let mut all = vec![];
        loop {
            match from.next(Duration::from_secs(60))? {
                Next::Block(block) => all.push(block),
                Next::Waiting => {}
                Next::End => return Ok(all),
            }
        }
    }

    fn lines(count: usize) -> Vec<u8> {
        (0..count).flat_map(|at| format!("{:>1$}\n", at, 1 + at % 97).into_bytes()).collect()
    }

    #[test]
    fn every_packing_gives_the_same_bytes_in_whole_lines() {
        let text = lines(80_000);
        assert!(text.len() > 3 * BLOCK);
        let (early, late) = text.split_at(1_234_567);
        let packed = [
            text.clone(),
            gzip(&text),
            zstd(&text),
            [gzip(early), gzip(late)].concat(),
            [zstd(early), vec![0x5a, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3], zstd(late)].concat(),
        ];
        for bytes in packed {
            for ahead in [false, true] {
                let all = blocks(bytes.clone(), Unit::Line, ahead).unwrap();
                assert!(all.len() >= 3 && all.iter().all(|it| it.ends_with(b"\n")));
                assert!(all.concat() == text);
            }
        }
    }

    #[test]
    fn bare_carriage_returns_end_lines_but_stay_in_records() {
        let text = lines(80_000);
        let old: Vec<u8> = text.iter().map(|it| if *it == b'\n' { b'\r' } else { *it }).collect();
        assert!(blocks(old.clone(), Unit::Line, true).unwrap().concat() == text);
        assert!(blocks(old.clone(), Unit::Record(24), false).unwrap().concat() == old);
        let windows = b"a\r\nb\r\n".to_vec();
        assert_eq!(blocks(windows.clone(), Unit::Line, false).unwrap().concat(), windows);
    }

    #[test]
    fn records_stay_whole() {
        let bytes = lines(40_000);
        for block in blocks(bytes.clone(), Unit::Record(24), true).unwrap().split_last().unwrap().1 {
            assert_eq!(block.len() % 24, 0);
        }
        assert!(blocks(bytes.clone(), Unit::Record(24), false).unwrap().concat() == bytes);
    }

    #[test]
    fn empty_short_and_unterminated_inputs_are_unchanged() {
        for text in ["", "\n", "a", "a\nb", "\u{1f}"] {
            for ahead in [false, true] {
                let all = blocks(text.into(), Unit::Line, ahead).unwrap();
                assert_eq!(all.concat(), text.as_bytes());
            }
        }
    }

    #[test]
    fn compressed_data_cut_anywhere_is_an_error() {
        let text = lines(300);
        for whole in [gzip(&text), zstd(&text)] {
            for length in 4..whole.len() {
                let error = blocks(whole[..length].into(), Unit::Line, length % 2 == 0).unwrap_err();
                assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{length} of {}", whole.len());
            }
        }
    }

    #[test]
    fn overlong_line_is_not_buffered() {
        let all = blocks(vec![b'x'; 40 * BLOCK], Unit::Line, false).unwrap();
        assert!(all.concat().len() <= 2 * BLOCK);
    }
}
