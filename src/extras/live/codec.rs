//! The serialization of a protocol's values for the sockets and files of a live cluster.
use distlab_sim::{Protocol, Storage};

/// Converts a protocol's values to and from bytes.
///
/// It is a trait, and not a use of serde's traits, so that a protocol can choose a format for each type: every
/// combination of type and format costs build time.
///
/// Each `encode_*` method appends to `out`, and leaves it unchanged if it fails. Each `decode_*` method must
/// consume all of `bytes`. An error is a description of the problem.
pub trait Codec: Protocol {
    /// Serializes a message.
    fn encode_msg(msg: &Self::Msg, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a message.
    fn decode_msg(bytes: &[u8]) -> Result<Self::Msg, String>;
    /// Serializes a client request.
    fn encode_call(call: &Self::Call, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a client request.
    fn decode_call(bytes: &[u8]) -> Result<Self::Call, String>;
    /// Serializes a response.
    fn encode_reply(reply: &Self::Reply, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a response.
    fn decode_reply(bytes: &[u8]) -> Result<Self::Reply, String>;
    /// Serializes a whole disk.
    fn encode_disk(disk: &Self::Disk, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a whole disk.
    fn decode_disk(bytes: &[u8]) -> Result<Self::Disk, String>;
    /// Serializes a node's in-memory state.
    fn encode_node(node: &Self, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a node's in-memory state.
    fn decode_node(bytes: &[u8]) -> Result<Self, String>;
    /// Serializes a write to at least one byte.
    fn encode_write(write: &<Self::Disk as Storage>::Write, out: &mut Vec<u8>) -> Result<(), String>;
    /// Deserializes a concatenation of any number of writes.
    fn decode_writes(bytes: &[u8]) -> Result<Vec<<Self::Disk as Storage>::Write>, String>;
}
