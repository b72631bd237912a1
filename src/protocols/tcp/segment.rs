//! What hosts say to each other, and how numbers of 32 bits stand for places in a stream that may be longer.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Bytes;

/// A segment. Its kind comes first, so that traces call it by that.
pub type Msg = (Kind, Segment);

/// What a segment is for: its flags, and whether it carries bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// SYN: somebody wants to connect.
    Syn,
    /// SYN and ACK: so does the other end.
    SynAck,
    /// ACK, and nothing else.
    Ack,
    /// ACK, with bytes of the program.
    Data,
    /// FIN, as the notes draw the first one: it tells a number, but has no ACK flag.
    Fin,
    /// FIN and ACK: no more bytes will come from here.
    FinAck,
    /// RST: there is no such connection.
    Rst,
    /// RST and ACK: nobody listens.
    RstAck,
}

impl Kind {
    /// Its flags: S, A, F, R.
    pub const fn flags(self) -> &'static str {
        match self {
            Self::Syn => "S",
            Self::SynAck => "SA",
            Self::Ack | Self::Data => "A",
            Self::Fin => "F",
            Self::FinAck => "FA",
            Self::Rst => "R",
            Self::RstAck => "RA",
        }
    }

    /// Whether it says which number is expected next.
    pub const fn acknowledges(self) -> bool {
        !matches!(self, Self::Syn | Self::Rst)
    }

    /// Whether it is the last of its side.
    pub const fn is_fin(self) -> bool {
        matches!(self, Self::Fin | Self::FinAck)
    }

    /// Whether it ends the connection at once.
    pub const fn is_reset(self) -> bool {
        matches!(self, Self::Rst | Self::RstAck)
    }
}

/// The rest of a segment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Segment {
    /// Which connection of the two hosts it belongs to.
    #[serde(default)]
    pub port: u16,
    /// The number of its first byte.
    pub seq: u32,
    /// The number that is expected next.
    #[serde(default)]
    pub ack: u32,
    /// How much may follow that number.
    #[serde(default)]
    pub window: u32,
    /// What it carries.
    #[serde(default)]
    pub payload: Payload,
}

/// Bytes of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Payload {
    /// None.
    #[default]
    Nothing,
    /// Bytes that stand for their places in the stream: whoever reads them sees whether they are the right ones.
    Counted {
        /// The place of the first.
        first: u64,
        /// How many.
        len: u32,
    },
    /// A part of what was written at once.
    Part {
        /// The whole.
        #[serde(with = "distlab_data::shared")]
        of: Arc<Written>,
        /// Where the part begins.
        from: u32,
        /// Where it ends.
        to: u32,
    },
}

/// What a program has written at once.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Written {
    /// The bytes.
    pub bytes: Bytes,
    /// What goes along and takes no room: headers that are no part of what is counted.
    #[serde(default)]
    pub aside: [u64; 4],
}

/// Of a part only the part: a long whole is under way in many segments.
impl Hash for Payload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Nothing => state.write_u8(0),
            Self::Counted { first, len } => (1_u8, first, len).hash(state),
            Self::Part { of, from, to } => {
                (2_u8, from, to, &of.bytes[*from as usize..*to as usize]).hash(state);
                if *from == 0 {
                    of.aside.hash(state);
                }
            }
        }
    }
}

impl Payload {
    /// A whole, as it is written.
    pub fn whole(written: Arc<Written>) -> Self {
        let to = u32::try_from(written.bytes.len()).expect("less than 4 GiB are written at once");
        Self::Part { of: written, from: 0, to }
    }

    /// How many bytes.
    pub fn len(&self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::Counted { len, .. } => u64::from(*len),
            Self::Part { from, to, .. } => u64::from(to - from),
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Takes the first `most` bytes off.
    pub fn split(&mut self, most: u64) -> Self {
        if most >= self.len() {
            return std::mem::take(self);
        }
        let most = most as u32; // less than the length, which has 32 bits
        match self {
            Self::Nothing => Self::Nothing,
            Self::Counted { first, len } => {
                let taken = Self::Counted { first: *first, len: most };
                (*first, *len) = (*first + u64::from(most), *len - most);
                taken
            }
            Self::Part { of, from, .. } => {
                let taken = Self::Part { of: of.clone(), from: *from, to: *from + most };
                *from += most;
                taken
            }
        }
    }
}

/// Numbers on the wire for places in a stream: 0 is the SYN's, 1 that of the first byte.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Numbers(pub u32);

impl Numbers {
    /// The number of a place.
    pub const fn of(self, place: u64) -> u32 {
        self.0.wrapping_add(place as u32)
    }

    /// The place that a number stands for: the one closest to `near`. Below 0: it is older than the connection.
    pub const fn place(self, number: u32, near: u64) -> i64 {
        near as i64 + number.wrapping_sub(self.of(near)) as i32 as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_go_round_and_places_do_not() {
        let numbers = Numbers(u32::MAX - 1);
        assert_eq!((numbers.of(0), numbers.of(2), numbers.of(5)), (u32::MAX - 1, 0, 3));
        let far = 3 * (1 << 32) + 7;
        assert_eq!(numbers.place(numbers.of(far), far - 1_000), far as i64);
        assert_eq!(numbers.place(numbers.of(far), far + 1_000), far as i64);
        assert_eq!(numbers.place(u32::MAX - 4, 1), -3);
    }

    #[test]
    fn payloads_are_cut_where_it_is_wanted() {
        let text = Written { bytes: b"abcdef".as_slice().into(), aside: [0; 4] };
        for mut whole in [Payload::whole(text.into()), Payload::Counted { first: 10, len: 6 }] {
            let copy = whole.clone();
            let first = whole.split(2);
            assert_eq!((first.len(), whole.len()), (2, 4));
            assert_eq!((whole.split(9).len(), whole.is_empty()), (4, true));
            assert_ne!(first, copy);
        }
    }
}
