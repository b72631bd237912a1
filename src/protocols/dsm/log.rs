//! The access log of a machine, for traces, race detection and invariants. It does not affect the protocol.
use distlab_data::pieces::Pieces;
use distlab_sim::{Bytes, Chunked, NodeId};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Maximum number of events in a log. Later events are dropped.
pub const MAX_EVENTS: usize = 4_000_000;

/// An entry of the access log. Releases and barrier arrivals divide the log into numbered epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A read, as address and length.
    Read(u64, u32),
    /// A write, as address and length.
    Write(u64, u32),
    /// The release of a lock, which ends the current epoch.
    Release,
    /// The acquisition of a lock that the given machine released at the end of the given epoch.
    Acquire(NodeId, u32),
    /// The arrival at a barrier, which ends the current epoch.
    Arrive,
    /// The departure from a barrier.
    Depart,
    /// The machine has obtained, or tried to obtain, exclusive write access to this page.
    Own(u32),
}

/// The events of one machine, in program order.
#[derive(Clone, Debug, Default)]
pub struct Log {
    events: Chunked<Event>,
    /// The last event, which an adjacent access may still extend.
    last: Option<Event>,
    /// The current epoch: the number of releases and barrier arrivals so far.
    epoch: u32,
    /// Whether events were dropped because the log was full.
    cut_short: bool,
}

impl Log {
    /// Appends an event. An access that directly continues the previous one of the same kind is merged into
    /// it.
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
        if self.events.len() >= MAX_EVENTS {
            self.cut_short = true;
        } else if let Some(last) = self.last.replace(event) {
            self.events.push(last);
        }
    }

    /// Prevents the next access from being merged into the last event.
    pub fn cut(&mut self) {
        if let Some(last) = self.last.take() {
            self.events.push(last);
        }
    }

    /// Returns the current epoch: the number of releases and barrier arrivals so far.
    pub fn epoch(&self) -> u32 {
        self.epoch
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.events.len() + usize::from(self.last.is_some())
    }

    /// Returns `true` if there are no events.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates over the events from `index` on. The last event may still grow.
    pub fn since(&self, index: usize) -> impl Iterator<Item = &Event> {
        let last = self.last.iter().skip(index.saturating_sub(self.events.len()));
        self.events.iter_from(index).chain(last)
    }
}

/// A serialized event, in little-endian order: 8 bytes of address or number, 4 of length, and 4 of kind.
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

/// Decodes a row. Returns `None` if its kind is unknown.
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
        let rows = |take: &mut dyn FnMut(&[u8])| self.since(0).for_each(|event| take(&row(*event)));
        (Pieces(&rows), self.cut_short).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Log {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (bytes, cut_short) = <(Bytes, bool)>::deserialize(deserializer)?;
        let (rows, rest) = bytes.as_chunks::<16>();
        let events: Option<Vec<Event>> = rows.iter().map(event).collect();
        let mut events = events.filter(|_| rest.is_empty()).ok_or_else(|| {
            D::Error::custom("the access log has an invalid length or an unknown kind of event")
        })?;
        let epoch = events.iter().filter(|it| matches!(it, Event::Release | Event::Arrive)).count();
        let last = events.pop();
        Ok(Self { events: events.into(), last, epoch: epoch as u32, cut_short })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_accesses_merge_and_the_log_round_trips() {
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
        let again: Log = postcard::from_bytes(&postcard::to_vec(&log).unwrap()).unwrap();
        assert!(again.since(0).eq(log.since(0)));
        assert_eq!(again.epoch(), 2);
    }
}
