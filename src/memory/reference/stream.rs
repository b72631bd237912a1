//! Streaming input and output of trace files.
//!
//! Input is delivered in blocks of whole lines or records, so memory use is bounded for a trace of any size. The
//! caller decompresses it, and converts text to UTF-8. Output may be compressed with gzip or zstd.
use std::fs::File;
use std::io::{self, BufRead, Write};
use std::path::Path;

/// Target size of a block in bytes.
const BLOCK: usize = 1 << 18;
/// Maximum length of a line in bytes. It keeps memory use bounded, and no supported format has longer lines.
pub const MAX_LINE_LEN: usize = 1 << 16;

/// A source of bytes.
pub type Source = Box<dyn BufRead + Send>;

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

/// A stream of blocks that hold whole lines or records.
pub struct Blocks {
    source: Source,
    unit: Unit,
    /// The bytes that have been read, but are in no block yet.
    rest: Vec<u8>,
    ended: bool,
    /// `true` if lines end with a bare carriage return, as in the files of old spreadsheets.
    cr_endings: bool,
}

impl Blocks {
    /// Creates a stream that reads `source` on demand. It reads the start at once, to find the line ending.
    pub fn inline(mut source: Source, unit: Unit) -> io::Result<Self> {
        let mut rest = Vec::new();
        append(&mut source, &mut rest, MAX_LINE_LEN)?;
        let cr_endings = unit == Unit::Line && !rest.contains(&b'\n') && rest.contains(&b'\r');
        Ok(Self { source, unit, rest, ended: false, cr_endings })
    }

    /// Replaces the contents of `block` by the next block. It is empty at the end of the input.
    pub fn fill(&mut self, block: &mut Vec<u8>) -> io::Result<()> {
        block.clear();
        block.reserve(BLOCK + MAX_LINE_LEN);
        block.append(&mut self.rest);
        if self.ended {
            return Ok(());
        }
        self.ended = !append(&mut self.source, block, BLOCK)?;
        if self.cr_endings {
            block.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        }
        let end = match self.unit {
            Unit::Line => block.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1),
            Unit::Record(size) => block.len() - block.len() % size,
        };
        // An overlong line is passed on, so that the parser reports it with its line number.
        self.ended |= block.len() - end > MAX_LINE_LEN;
        if !self.ended {
            self.rest.extend_from_slice(&block[end..]);
            block.truncate(end);
        }
        Ok(())
    }
}

/// Appends `count` bytes, and returns `false` if the source ends before. `read_to_end` would first zero their place.
fn append(source: &mut Source, to: &mut Vec<u8>, mut count: usize) -> io::Result<bool> {
    while count > 0 {
        let ready = source.fill_buf()?;
        let taken = ready.len().min(count);
        if taken == 0 {
            return Ok(false);
        }
        to.extend_from_slice(&ready[..taken]);
        source.consume(taken);
        count -= taken;
    }
    Ok(true)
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
    use std::io::{BufReader, Cursor, Read};

    use super::*;

    /// A source that returns short reads, as a pipe may.
    struct ShortReads(Cursor<Vec<u8>>, usize);
    impl Read for ShortReads {
        fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
            self.1 = self.1 * 31 % 8191 + 1;
            let count = self.1.min(to.len());
            self.0.read(&mut to[..count])
        }
    }

    fn blocks(bytes: Vec<u8>, unit: Unit) -> io::Result<Vec<Vec<u8>>> {
        let mut from = Blocks::inline(Box::new(BufReader::new(ShortReads(Cursor::new(bytes), 1))), unit)?;
        let mut all = vec![];
        loop {
            let mut block = vec![];
            from.fill(&mut block)?;
            if block.is_empty() {
                return Ok(all);
            }
            all.push(block);
        }
    }

    fn lines(count: usize) -> Vec<u8> {
        (0..count).flat_map(|at| format!("{:>1$}\n", at, 1 + at % 97).into_bytes()).collect()
    }

    #[test]
    fn blocks_have_whole_lines() {
        let text = lines(80_000);
        let all = blocks(text.clone(), Unit::Line).unwrap();
        assert!(all.len() >= 3 && all.iter().all(|block| block.ends_with(b"\n")));
        assert!(all.concat() == text);
    }

    #[test]
    fn bare_carriage_returns_end_lines_but_stay_in_records() {
        let text = lines(80_000);
        let old: Vec<u8> = text.iter().map(|it| if *it == b'\n' { b'\r' } else { *it }).collect();
        assert!(blocks(old.clone(), Unit::Line).unwrap().concat() == text);
        assert!(blocks(old.clone(), Unit::Record(24)).unwrap().concat() == old);
        let windows = b"a\r\nb\r\n".to_vec();
        assert_eq!(blocks(windows.clone(), Unit::Line).unwrap().concat(), windows);
    }

    #[test]
    fn records_stay_whole() {
        let bytes = lines(40_000);
        for block in blocks(bytes.clone(), Unit::Record(24)).unwrap().split_last().unwrap().1 {
            assert_eq!(block.len() % 24, 0);
        }
        assert!(blocks(bytes.clone(), Unit::Record(24)).unwrap().concat() == bytes);
    }

    #[test]
    fn empty_short_and_unterminated_inputs_are_unchanged() {
        for text in ["", "\n", "a", "a\nb", "\u{1f}"] {
            assert_eq!(blocks(text.into(), Unit::Line).unwrap().concat(), text.as_bytes());
        }
    }

    #[test]
    fn overlong_line_is_not_buffered() {
        let all = blocks(vec![b'x'; 40 * BLOCK], Unit::Line).unwrap();
        assert!(all.concat().len() <= 2 * BLOCK);
    }
}
