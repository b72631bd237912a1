//! The log of all responses that goroutines written in Python have received. Replaying it restores their
//! state.
use distlab_components::json::read_size;
use distlab_data::{Deserialize, Serialize, put_number};
use distlab_go::runtime::{HostRequest, HostValue, Response};
use distlab_sim::Fingerprint;

/// The responses of a whole program, encoded in a few bytes each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Log {
    bytes: Vec<u8>,
    /// Number of entries.
    pub entries: u64,
}

/// One response, and a checksum of the request that followed it.
pub struct Entry {
    /// The number of the goroutine.
    pub number: u32,
    /// The key of the goroutine's function, if this is the goroutine's first entry.
    pub key: Option<u64>,
    /// The response that the goroutine received.
    pub answer: Response,
    /// One byte of the hash of the request that followed.
    pub check: u8,
}

/// Flags in the first byte of an entry, which tell which parts follow.
const FIRST: u8 = 1;
const NUMBER: u8 = 2;
const INT: u8 = 4;
const DATA: u8 = 8;

/// Returns the checksum that detects a different request during a replay.
pub fn check(asked: &HostRequest) -> u8 {
    Fingerprint::of(asked) as u8
}

impl Log {
    /// Appends an entry.
    pub fn push(&mut self, number: u32, key: Option<u64>, answer: &Response, check: u8) {
        let begin = self.bytes.len();
        self.bytes.extend([0, check]);
        put_number(&mut self.bytes, number.into());
        let mut parts = 0;
        if let Some(key) = key {
            parts |= FIRST;
            self.bytes.extend(key.to_le_bytes());
        }
        if answer.number != 0 {
            parts |= NUMBER;
            put_number(&mut self.bytes, answer.number as u64);
        }
        match &answer.value {
            HostValue::Nothing => {}
            HostValue::Int(number) => {
                parts |= INT;
                put_number(&mut self.bytes, (number << 1 ^ number >> 63) as u64);
            }
            HostValue::Data(data) => {
                parts |= DATA;
                put_number(&mut self.bytes, data.len() as u64);
                self.bytes.extend(&**data);
            }
        }
        self.bytes[begin] = parts;
        self.entries += 1;
    }

    /// Returns the entries in order, stopping at the first corrupt one.
    pub fn entries(&self) -> impl Iterator<Item = Entry> + '_ {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || entry(&mut rest))
    }
}

fn entry(rest: &mut &[u8]) -> Option<Entry> {
    let [parts, check] = chunk(rest)?;
    let number = read_size(rest).ok()? as u32;
    let key = if parts & FIRST > 0 { Some(u64::from_le_bytes(chunk(rest)?)) } else { None };
    let count = if parts & NUMBER > 0 { read_size(rest).ok()? as i64 } else { 0 };
    let value = match parts & (INT | DATA) {
        0 => HostValue::Nothing,
        INT => {
            let zigzag = read_size(rest).ok()?;
            HostValue::Int((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
        }
        _ => {
            let length = read_size(rest).ok()? as usize;
            let (data, others) = rest.split_at_checked(length)?;
            *rest = others;
            HostValue::Data(data.into())
        }
    };
    Some(Entry { number, key, answer: Response { value, number: count }, check })
}

fn chunk<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, others) = rest.split_first_chunk()?;
    *rest = others;
    Some(*first)
}
