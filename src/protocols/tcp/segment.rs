//! TCP segments, and the mapping between 32-bit sequence numbers and 64-bit stream offsets.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Bytes;

/// A segment. The kind comes first, because traces use it as the message's label.
pub type Msg = (Kind, Segment);

/// The kind of a segment: its flags, and whether it carries data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// SYN: a connection request.
    Syn,
    /// SYN and ACK: the answer to a connection request.
    SynAck,
    /// A pure ACK.
    Ack,
    /// An ACK with data.
    Data,
    /// A FIN without the ACK flag, as the lecture notes draw the first FIN of a connection. It still carries
    /// an acknowledgment number.
    Fin,
    /// FIN and ACK: the sender has no more data.
    FinAck,
    /// RST: the connection does not exist, or was aborted.
    Rst,
    /// RST and ACK: the connection request is refused.
    RstAck,
}

impl Kind {
    /// Returns the flags as letters: S (SYN), A (ACK), F (FIN) and R (RST).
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

    /// Returns `true` if the segment's acknowledgment number is valid.
    pub const fn acknowledges(self) -> bool {
        !matches!(self, Self::Syn | Self::Rst)
    }

    /// Returns `true` if the FIN flag is set.
    pub const fn is_fin(self) -> bool {
        matches!(self, Self::Fin | Self::FinAck)
    }

    /// Returns `true` if the RST flag is set.
    pub const fn is_reset(self) -> bool {
        matches!(self, Self::Rst | Self::RstAck)
    }
}

/// The header fields and payload of a segment, without its flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Segment {
    /// The port, which distinguishes the connections between two hosts.
    #[serde(default)]
    pub port: u16,
    /// The sequence number.
    pub seq: u32,
    /// The acknowledgment number: the next sequence number that the sender expects.
    #[serde(default)]
    pub ack: u32,
    /// The advertised receive window, in sequence numbers.
    #[serde(default)]
    pub window: u32,
    /// The data.
    #[serde(default)]
    pub payload: Payload,
}

/// The data in a segment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Payload {
    /// No data.
    #[default]
    Nothing,
    /// Synthetic bytes, represented by their position in the stream, so that the receiver can verify their
    /// order.
    Counted {
        /// The position of the first byte in the stream, starting at 0.
        first: u64,
        /// Number of bytes.
        len: u32,
    },
    /// A range of the bytes of one write.
    Part {
        /// The whole write.
        #[serde(with = "distlab_data::shared")]
        of: Arc<Written>,
        /// The start of the range.
        from: u32,
        /// The end of the range, exclusive.
        to: u32,
    },
}

/// The data of one write.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Written {
    /// The bytes.
    pub bytes: Bytes,
    /// A header for the protocol above TCP, such as RPC's. It travels out of band, and does not count toward
    /// the size.
    #[serde(default)]
    pub aside: [u64; 4],
}

/// Hashes only the segment's own range, because a long write is spread over many segments.
impl Hash for Payload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Nothing => state.write_u8(0),
            Self::Counted { first, len } => (1_u8, first, len).hash(state),
            Self::Part { of, from, to } => {
                // A Byzantine sender may have falsified the range.
                (2_u8, from, to, of.bytes.get(*from as usize..*to as usize).unwrap_or_default()).hash(state);
                if *from == 0 {
                    of.aside.hash(state);
                }
            }
        }
    }
}

impl Payload {
    /// Returns a payload that covers a whole write.
    pub fn whole(written: Arc<Written>) -> Self {
        let to = u32::try_from(written.bytes.len()).expect("less than 4 GiB are written at once");
        Self::Part { of: written, from: 0, to }
    }

    /// Returns the number of bytes.
    pub fn len(&self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::Counted { len, .. } => u64::from(*len),
            Self::Part { from, to, .. } => u64::from(to.saturating_sub(*from)),
        }
    }

    /// Returns `true` if the payload has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Removes up to `most` bytes from the front, and returns them.
    pub fn split(&mut self, most: u64) -> Self {
        if most >= self.len() {
            return std::mem::take(self);
        }
        let most = most as u32; // less than the length, which fits into 32 bits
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

/// An initial sequence number, which maps stream offsets to sequence numbers. Offset 0 is the SYN, and offset
/// 1 the first byte.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Numbers(pub u32);

impl Numbers {
    /// Returns the sequence number of a stream offset.
    pub const fn of(self, offset: u64) -> u32 {
        self.0.wrapping_add(offset as u32)
    }

    /// Returns the stream offset closest to `near` that has this sequence number. The result is negative for
    /// a number before the initial sequence number.
    pub const fn offset_of(self, number: u32, near: u64) -> i64 {
        near as i64 + number.wrapping_sub(self.of(near)) as i32 as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequence_numbers_wrap_but_offsets_do_not() {
        let numbers = Numbers(u32::MAX - 1);
        assert_eq!((numbers.of(0), numbers.of(2), numbers.of(5)), (u32::MAX - 1, 0, 3));
        let far = 3 * (1 << 32) + 7;
        assert_eq!(numbers.offset_of(numbers.of(far), far - 1_000), far as i64);
        assert_eq!(numbers.offset_of(numbers.of(far), far + 1_000), far as i64);
        assert_eq!(numbers.offset_of(u32::MAX - 4, 1), -3);
    }

    #[test]
    fn payloads_split_at_the_requested_length() {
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
