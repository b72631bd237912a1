//! Reader and writer for libCacheSim's `oracleGeneral` traces, which have one 24-byte little-endian record
//! per request.
//!
//! | bytes | field |
//! |---|---|
//! | 0..4 | timestamp in seconds (`u32`) |
//! | 4..12 | object identifier (`u64`) |
//! | 12..16 | object size in bytes (`u32`) |
//! | 16..24 | number of the next request for the same object (`i64`), or -1 or `i64::MAX` if there is none |
//!
//! Requests are numbered from 1. Offline policies such as Belady's use the last field.
use distlab_sim::Invalid;

use super::error::{Location, TraceError};
use super::reader::Format;
use super::stream::Unit;
use crate::paging::optimal::next_uses;

/// The size of a record in bytes.
pub const RECORD: usize = 24;
/// Sentinel next-request value for an object that is never requested again.
pub const NEVER: i64 = -1;
/// Sentinel next-request value in a trace for which the field was not computed.
const UNKNOWN: i64 = -2;
/// Upper bound on a plausible request number. A larger value indicates text or an unknown compression format.
const MAX_REQUESTS: i64 = 1 << 56;

/// A sequence of cache requests, stored as columns of equal length.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// The timestamp of each request, in seconds.
    pub times: Vec<u32>,
    /// The identifier of each requested object.
    pub objects: Vec<u64>,
    /// The size of each object in bytes.
    pub sizes: Vec<u32>,
    /// The number of the next request for the same object, or [`NEVER`].
    pub next: Vec<i64>,
}

/// The parser for `oracleGeneral` traces.
#[derive(Clone, Copy, Debug, Default)]
pub struct OracleGeneral {
    record: u64,
}

fn at<const N: usize>(record: &[u8], from: usize) -> [u8; N] {
    *record[from..].first_chunk().expect("a record has 24 bytes")
}

impl Format for OracleGeneral {
    type Columns = Requests;
    const UNIT: Unit = Unit::Record(RECORD);

    fn parse(&mut self, block: &[u8], out: &mut Requests, limit: usize) -> Result<usize, TraceError> {
        let (records, rest) = block.as_chunks::<RECORD>();
        let count = records.len().min(limit - out.objects.len());
        for record in &records[..count] {
            out.times.push(u32::from_le_bytes(at(record, 0)));
            out.objects.push(u64::from_le_bytes(at(record, 4)));
            out.sizes.push(u32::from_le_bytes(at(record, 12)));
            let next = i64::from_le_bytes(at(record, 16));
            out.next.push(if next == i64::MAX { NEVER } else { next });
            self.record += 1;
            let text = next >= MAX_REQUESTS && next != i64::MAX;
            if next < UNKNOWN || text || (0..=self.record as i64).contains(&next) {
                let allowed = "a next request that comes later, -1 or -2 (is this an oracleGeneral trace?)";
                let found = format!("next request {next}");
                return Err(TraceError::malformed(self.place(), found.as_bytes(), allowed));
            }
        }
        if count == records.len() && !rest.is_empty() {
            return Err(TraceError::Truncated { place: self.place() });
        }
        Ok(count * RECORD)
    }

    fn place(&self) -> Location {
        Location::Record(self.record)
    }

    fn rows(columns: &Requests) -> usize {
        columns.objects.len()
    }
}

/// Returns, for each request, the 1-based number of the next request for the same object, or [`NEVER`].
/// Once `keep_going` returns `false`, the result is empty.
pub fn next_requests(objects: &[u64], keep_going: &mut dyn FnMut() -> bool) -> Result<Vec<i64>, Invalid> {
    if objects.len() >= u32::MAX as usize {
        return Err(Invalid::new("objects", format!("{} requests", objects.len()), "fewer than 4294967295"));
    }
    let next = next_uses(objects, 0, keep_going).unwrap_or_default();
    Ok(next.into_iter().map(|it| if it == u32::MAX { NEVER } else { i64::from(it) + 1 }).collect())
}

/// Encodes requests as `oracleGeneral` records.
pub fn write(requests: &Requests) -> Vec<u8> {
    let Requests { times, objects, sizes, next } = requests;
    let mut bytes = Vec::with_capacity(objects.len() * RECORD);
    for (((time, object), size), next) in times.iter().zip(objects).zip(sizes).zip(next) {
        bytes.extend_from_slice(&time.to_le_bytes());
        bytes.extend_from_slice(&object.to_le_bytes());
        bytes.extend_from_slice(&size.to_le_bytes());
        bytes.extend_from_slice(&next.to_le_bytes());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;
    use crate::reference::reader::Reader;
    use crate::reference::stream::Blocks;

    fn read(bytes: Vec<u8>) -> Result<Requests, TraceError> {
        Reader::new(
            OracleGeneral::default(),
            Blocks::inline(Box::new(Cursor::new(bytes)), OracleGeneral::UNIT).unwrap(),
        )
        .all()
    }

    #[test]
    fn written_requests_are_read_back() {
        let objects: Vec<u64> = (0..100_000).map(|it| it * it % 999 + (1 << 63)).collect();
        let next = next_requests(&objects, &mut || true).unwrap();
        let times = (0..100_000).map(|at| at / 10).collect();
        let bytes =
            write(&Requests { times, objects: objects.clone(), sizes: vec![7; 100_000], next: next.clone() });
        assert_eq!(bytes.len(), 2_400_000);
        let back = read(bytes.clone()).unwrap();
        assert!(back.objects == objects && back.next == next && back.times[55] == 5 && back.sizes[9] == 7);
        let cut = read(bytes[..2_399_990].to_vec()).unwrap_err();
        assert_eq!(cut.to_string(), "the trace ends in the middle, after record 99999");
    }

    #[test]
    fn next_requests_match_a_worked_example() {
        assert_eq!(next_requests(&[5, 6, 5, 5, 7], &mut || true).unwrap(), [3, NEVER, 4, NEVER, NEVER]);
        assert!(next_requests(&[], &mut || true).unwrap().is_empty());
    }

    #[test]
    fn other_formats_are_rejected() {
        let error = read("I  0401ab70,3\n".repeat(24).into_bytes()).unwrap_err().to_string();
        assert!(error.contains("is this an oracleGeneral trace?"), "{error}");
        let bytes = |next: &[i64]| {
            let count = next.len();
            write(&Requests {
                times: vec![0; count],
                objects: vec![5; count],
                sizes: vec![1; count],
                next: next.to_vec(),
            })
        };
        assert!(
            read(bytes(&[2, 2])).unwrap_err().to_string().starts_with("record 2: expected a next request")
        );
        assert_eq!(read(bytes(&[i64::MAX])).unwrap().next, [NEVER]);
    }
}
