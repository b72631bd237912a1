//! All that goroutines written in Python were told, in order: told again, they come to where they were.
use distlab_data::{Deserialize, Serialize};
use distlab_go::runtime::{Answer, Asked, Given};
use distlab_sim::Fingerprint;

use super::steps::{push, take};

/// The answers of a whole program, a few bytes each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Log {
    bytes: Vec<u8>,
    /// How many there are.
    pub entries: u64,
}

/// One answer, and what was asked for then.
pub struct Entry {
    /// The number of the goroutine.
    pub number: u32,
    /// What it does, if this is its first one.
    pub key: Option<u64>,
    /// The answer.
    pub answer: Answer,
    /// A piece of the hash of the request that followed.
    pub check: u8,
}

/// How the bytes of an entry begin: which parts follow.
const FIRST: u8 = 1;
const NUMBER: u8 = 2;
const INT: u8 = 4;
const DATA: u8 = 8;

/// What tells whether a program asks for the same again.
pub fn check(asked: &Asked) -> u8 {
    Fingerprint::of(asked) as u8
}

impl Log {
    /// One entry more.
    pub fn push(&mut self, number: u32, key: Option<u64>, answer: &Answer, check: u8) {
        let begin = self.bytes.len();
        self.bytes.extend([0, check]);
        push(&mut self.bytes, number.into());
        let mut parts = 0;
        if let Some(key) = key {
            parts |= FIRST;
            self.bytes.extend(key.to_le_bytes());
        }
        if answer.number != 0 {
            parts |= NUMBER;
            push(&mut self.bytes, answer.number as u64);
        }
        match &answer.value {
            Given::Nothing => {}
            Given::Int(number) => {
                parts |= INT;
                push(&mut self.bytes, (number << 1 ^ number >> 63) as u64);
            }
            Given::Data(data) => {
                parts |= DATA;
                push(&mut self.bytes, data.len() as u64);
                self.bytes.extend(&**data);
            }
        }
        self.bytes[begin] = parts;
        self.entries += 1;
    }

    /// All entries, until one is damaged.
    pub fn entries(&self) -> impl Iterator<Item = Entry> + '_ {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || entry(&mut rest))
    }
}

fn entry(rest: &mut &[u8]) -> Option<Entry> {
    let [parts, check] = chunk(rest)?;
    let number = take(rest)? as u32;
    let key = if parts & FIRST > 0 { Some(u64::from_le_bytes(chunk(rest)?)) } else { None };
    let count = if parts & NUMBER > 0 { take(rest)? as i64 } else { 0 };
    let value = match parts & (INT | DATA) {
        0 => Given::Nothing,
        INT => {
            let folded = take(rest)?;
            Given::Int((folded >> 1) as i64 ^ -((folded & 1) as i64))
        }
        _ => {
            let length = take(rest)? as usize;
            let (data, others) = rest.split_at_checked(length)?;
            *rest = others;
            Given::Data(data.into())
        }
    };
    Some(Entry { number, key, answer: Answer { value, number: count }, check })
}

fn chunk<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, others) = rest.split_first_chunk()?;
    *rest = others;
    Some(*first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_come_back_as_they_were() {
        let values = [
            Given::Nothing,
            Given::Int(-1),
            Given::Int(i64::MAX >> 1),
            Given::Data([1, 2, 3].as_slice().into()),
        ];
        let mut log = Log::default();
        for (at, value) in values.iter().enumerate() {
            let answer = Answer { value: value.clone(), number: at as i64 * 100 };
            log.push(at as u32 * 1_000, (at == 0).then_some(7), &answer, at as u8);
        }
        let found: Vec<Entry> = log.entries().collect();
        assert_eq!(found.len(), values.len());
        for (at, entry) in found.iter().enumerate() {
            assert_eq!((entry.number, entry.check), (at as u32 * 1_000, at as u8));
            assert_eq!(entry.key, (at == 0).then_some(7));
            assert_eq!(entry.answer, Answer { value: values[at].clone(), number: at as i64 * 100 });
        }
    }
}
