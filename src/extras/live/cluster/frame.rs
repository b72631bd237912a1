//! The envelope of everything that is sent over a link.
use distlab_sim::{NodeId, Time};

use crate::links::MAX_MESSAGE_BYTES;

/// The size of the largest serialized value that a frame carries, in bytes.
const MAX_BODY_BYTES: usize = 500_000_000;
const _: () = assert!(MAX_BODY_BYTES + 100 < MAX_MESSAGE_BYTES);

/// Returns an error that names the limit if `subject`, which has `len` bytes, is too large to be sent.
pub(super) fn check_size(subject: &str, len: usize) -> Result<(), String> {
    if len <= MAX_BODY_BYTES {
        return Ok(());
    }
    let limit = MAX_BODY_BYTES / 1_000_000;
    Err(format!("{subject} has {len} bytes, but the limit for one message of a live cluster is {limit} MB"))
}

/// The meaning of a frame's body and id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A message of the protocol, with its id in the trace.
    Message,
    /// A client request, with the id of its operation.
    Call,
    /// A response, with the id of its operation.
    Reply,
    /// A notice that the incarnation `id` of the frame's node has crashed.
    Down,
    /// A `Command` of the owner, or a `Report` of a node.
    Control,
    /// A node's status.
    Status,
    /// A node's state, which has `id` bytes, followed by its disk.
    State,
    /// A probe that was sent at the time `id`.
    Ping,
    /// The response to a probe, with the same id.
    Pong,
}

/// The fixed part of a frame. The body follows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub kind: Kind,
    /// The sender of a message to a process, or the receiver of a message to the owner.
    pub node: NodeId,
    pub id: u64,
    /// The id in the trace of the input that this frame is or responds to.
    pub cause: u64,
    /// The sender's estimate of the owner's time. It keeps the receiver's clock past the send.
    pub time: Time,
    /// The version of the sender's conditions. The receiver waits for it, and so knows all names in the body.
    pub version: u64,
}

impl Header {
    pub fn new(kind: Kind, id: u64) -> Self {
        Self { kind, node: NodeId(0), id, cause: 0, time: 0, version: 0 }
    }

    /// Replaces the contents of `frame` with this header.
    pub fn begin(&self, frame: &mut Vec<u8>) {
        frame.clear();
        let fields = (self.kind as u8, self.node.0, [self.id, self.cause, self.time, self.version]);
        frame.extend_from_slice(postcard::to_slice(&fields, &mut [0; 46]).expect("the longest header fits"));
    }

    /// Returns a frame with this header.
    pub fn with_body(&self, body: &[u8]) -> Vec<u8> {
        let mut frame = Vec::new();
        self.begin(&mut frame);
        frame.extend_from_slice(body);
        frame
    }

    /// Splits a frame into its header and its body.
    pub fn parse(frame: &[u8]) -> Result<(Self, &[u8]), String> {
        use Kind::*;
        let ((kind, node, [id, cause, time, version]), body): ((u8, u32, [u64; 4]), _) =
            postcard::take_from_bytes(frame).map_err(|error| format!("invalid frame: {error:?}"))?;
        let kinds = [Message, Call, Reply, Down, Control, Status, State, Ping, Pong];
        let kind = *kinds.get(usize::from(kind)).ok_or_else(|| format!("invalid kind of frame: {kind}"))?;
        Ok((Self { kind, node: NodeId(node), id, cause, time, version }, body))
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::*;

    #[test]
    fn random_bytes_are_refused_or_survive_a_round_trip() {
        let (mut rng, mut accepted) = (Rng::stream(1, Purpose::Node, 0, 0), 0);
        for _ in 0..20_000 {
            let bytes: Vec<u8> = (0..rng.below(40)).map(|_| rng.next_u64() as u8).collect();
            let Ok((header, body)) = Header::parse(&bytes) else { continue };
            assert_eq!(Header::parse(&header.with_body(body)), Ok((header, body)), "{bytes:?}");
            accepted += 1;
        }
        assert!(accepted > 100);
    }

    #[test]
    fn the_longest_header_fits() {
        let header = Header { kind: Kind::Pong, node: NodeId(!0), id: !0, cause: !0, time: !0, version: !0 };
        assert_eq!(Header::parse(&header.with_body(&[])), Ok((header, &[][..])));
    }
}
