//! What a machine has done to the memory, for whoever looks on: traces, races, invariants. No rule hangs on it.
use distlab_sim::{Bytes, Chunked, NodeId};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// After so many events a machine writes down no more.
pub const MOST: usize = 4_000_000;

/// Something that a machine has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// It has read so many bytes from there on.
    Read(u64, u32),
    /// It has written them.
    Write(u64, u32),
    /// It has given a lock back: what comes after belongs to the next epoch.
    Release,
    /// It has taken a lock that another one gave back at the end of this epoch.
    Acquire(NodeId, u32),
    /// It has come to a barrier: what comes after belongs to the next epoch.
    Arrive,
    /// It has left a barrier.
    Depart,
    /// It has become the only one who may write to a page.
    Own(u32),
}

/// All events, in order.
#[derive(Clone, Debug, Default)]
pub struct Log {
    events: Chunked<Event>,
    /// The last one, which may become longer.
    last: Option<Event>,
    /// In which epoch the machine is: how often it has given a lock back or come to a barrier.
    epoch: u32,
    /// Whether there were too many.
    cut_short: bool,
}

impl Log {
    /// One event more. What goes on from the last one becomes a part of it.
    #[inline]
    pub fn push(&mut self, event: Event) {
        match (&mut self.last, event) {
            (Some(Event::Read(from, before)), Event::Read(at, len))
            | (Some(Event::Write(from, before)), Event::Write(at, len))
                if *from + u64::from(*before) == at && before.checked_add(len).is_some() =>
            {
                *before += len;
            }
            _ => self.push_new(event),
        }
    }

    fn push_new(&mut self, event: Event) {
        self.epoch += u32::from(matches!(event, Event::Release | Event::Arrive));
        if self.events.len() >= MOST {
            self.cut_short = true;
        } else if let Some(last) = self.last.replace(event) {
            self.events.push(last);
        }
    }

    /// Something else begins: what comes next is no part of what was before.
    pub fn cut(&mut self) {
        if let Some(last) = self.last.take() {
            self.events.push(last);
        }
    }

    /// In which epoch the machine is.
    pub fn epoch(&self) -> u32 {
        self.epoch
    }

    /// How many events there are.
    pub fn len(&self) -> usize {
        self.events.len() + usize::from(self.last.is_some())
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The events from one on. The last one may have become longer since.
    pub fn since(&self, index: usize) -> impl Iterator<Item = &Event> {
        let last = self.last.iter().skip(index.saturating_sub(self.events.len()));
        self.events.iter_from(index).chain(last)
    }
}

/// An event as 16 bytes, little end first: a place or number of 8, a length of 4, a kind of 4.
type Row = [u8; 16];

fn row(event: Event) -> Row {
    let (number, len, kind): (u64, u32, u32) = match event {
        Event::Read(at, len) => (at, len, 0),
        Event::Write(at, len) => (at, len, 1),
        Event::Release => (0, 0, 2),
        Event::Acquire(from, epoch) => (from.0.into(), epoch, 3),
        Event::Arrive => (0, 0, 4),
        Event::Depart => (0, 0, 5),
        Event::Own(page) => (page.into(), 0, 6),
    };
    let mut row = Row::default();
    row[..8].copy_from_slice(&number.to_le_bytes());
    row[8..12].copy_from_slice(&len.to_le_bytes());
    row[12..].copy_from_slice(&kind.to_le_bytes());
    row
}

/// The event of a row; `None`: there is none of its kind.
fn event(row: &Row) -> Option<Event> {
    let number = |from: usize| u32::from_le_bytes([row[from], row[from + 1], row[from + 2], row[from + 3]]);
    let at = u64::from(number(0)) | u64::from(number(4)) << 32;
    Some(match number(12) {
        0 => Event::Read(at, number(8)),
        1 => Event::Write(at, number(8)),
        2 => Event::Release,
        3 => Event::Acquire(NodeId(number(0)), number(8)),
        4 => Event::Arrive,
        5 => Event::Depart,
        6 => Event::Own(number(0)),
        _ => return None,
    })
}

impl Serialize for Log {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rows: Vec<Row> = self.since(0).map(|it| row(*it)).collect();
        (Bytes::from(rows.as_flattened()), self.cut_short).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Log {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (bytes, cut_short) = <(Bytes, bool)>::deserialize(deserializer)?;
        let (rows, rest) = bytes.as_chunks::<16>();
        let events: Option<Vec<Event>> = rows.iter().map(event).collect();
        let mut events =
            events.filter(|_| rest.is_empty()).ok_or_else(|| D::Error::custom("no such events"))?;
        let epoch = events.iter().filter(|it| matches!(it, Event::Release | Event::Arrive)).count();
        let last = events.pop();
        Ok(Self { events: events.into(), last, epoch: epoch as u32, cut_short })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_goes_on_is_one_event_and_all_come_back() {
        let mut log = Log::default();
        let events = [
            Event::Read(0, 8),
            Event::Read(8, 4),
            Event::Read(0, 8),
            Event::Write(8, 4),
            Event::Release,
            Event::Acquire(NodeId(3), 7),
            Event::Arrive,
            Event::Depart,
            Event::Own(9),
        ];
        events.into_iter().for_each(|it| log.push(it));
        let found: Vec<Event> = log.since(0).copied().collect();
        assert_eq!(found[..2], [Event::Read(0, 12), Event::Read(0, 8)]);
        assert_eq!((found.len(), log.epoch()), (8, 2));
        let again: Log = postcard::from_bytes(&postcard::to_stdvec(&log).unwrap()).unwrap();
        assert!(again.since(0).eq(log.since(0)));
        assert_eq!(again.epoch(), 2);
    }
}
