//! What programs have done to variables, locks and the barrier, for whoever judges it. No rule hangs on it.
//!
//! What is done by hand is an operation of the history already.
use distlab_sim::{Bytes, Chunked, When};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::log::MOST;

/// What a program does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// Reads a variable.
    Read,
    /// Writes one.
    Write,
    /// Takes a lock.
    Lock,
    /// Gives one back.
    Unlock,
    /// Comes to the barrier.
    Arrive,
    /// Leaves it.
    Depart,
}

/// All deeds, in order, and when they were done.
#[derive(Clone, Debug, Default)]
pub struct Deeds {
    /// Of each: 8 times the number of the word or the lock, and the deed; the value.
    rows: Chunked<(u64, i64)>,
    /// Of each row that was not done at the time of the one before it: its number, and when it was done.
    instants: Chunked<(u64, When)>,
    /// The time that no row has yet.
    now: Option<When>,
    /// Where variables end.
    named: u64,
    /// Where those places end of which accesses are noted: there are some as long as a program goes on.
    watched: u64,
    /// Whether there were too many.
    cut_short: bool,
}

impl Deeds {
    /// Variables end here.
    pub(super) fn end_of_variables(&mut self, at: u64) {
        self.named = at;
    }

    /// A program goes on.
    pub(super) fn begin(&mut self, now: When) {
        (self.now, self.watched) = (Some(now), self.named);
    }

    /// It goes on no more.
    pub(super) fn end(&mut self) {
        self.watched = 0;
    }

    /// Something is done with a lock or at the barrier.
    pub(super) fn note(&mut self, now: When, deed: Deed, lock: u32) {
        self.now = Some(now);
        self.push(deed, lock.into(), 0);
    }

    /// Bytes were read or written.
    #[inline]
    pub(super) fn access(&mut self, deed: Deed, at: u64, bytes: &[u8]) {
        if at < self.watched
            && let Ok(word) = bytes.try_into()
        {
            self.push(deed, at / 8, i64::from_le_bytes(word));
        }
    }

    fn push(&mut self, deed: Deed, place: u64, value: i64) {
        if self.rows.len() >= MOST {
            self.cut_short = true;
            return;
        }
        if let Some(now) = self.now.take() {
            self.instants.push((self.rows.len() as u64, now));
        }
        self.rows.push((place << 3 | deed as u64, value));
    }
}

impl Serialize for Deeds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rows: Vec<[u8; 8]> =
            self.rows.iter().flat_map(|(what, value)| [what.to_le_bytes(), value.to_le_bytes()]).collect();
        (Bytes::from(rows.as_flattened()), &self.instants, self.named, self.cut_short).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Deeds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (bytes, instants, named, cut_short) =
            <(Bytes, Vec<(u64, When)>, u64, bool)>::deserialize(deserializer)?;
        let (rows, rest) = bytes.as_chunks::<16>();
        let halves = |row: &[u8; 16]| {
            let (what, value) = row.split_at(8);
            Some((u64::from_le_bytes(what.try_into().ok()?), i64::from_le_bytes(value.try_into().ok()?)))
        };
        let rows: Option<Vec<(u64, i64)>> = rows.iter().map(halves).collect();
        let rows = rows.filter(|_| rest.is_empty()).ok_or_else(|| D::Error::custom("no such deeds"))?;
        Ok(Self { rows: rows.into(), instants: instants.into(), named, cut_short, ..Self::default() })
    }
}
