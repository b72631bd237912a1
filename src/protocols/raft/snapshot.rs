//! Snapshots: what the log has made of the state machine up to some entry, in place of the entries.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Bytes;

use super::replica::Replica;
use super::server::Adopted;

/// The state after an entry. A copy shares the state machine's contents until one of them changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// Index of the last entry that it stands for.
    pub last_included_index: u64,
    /// Term of that entry.
    pub last_included_term: u64,
    /// The latest configuration up to there; none where the log never had one.
    #[serde(default)]
    pub members: Option<Adopted>,
    /// The state machine, and what it remembers of clients.
    pub replica: Replica,
}

impl Snapshot {
    /// As it is sent.
    pub fn encode(&self) -> Bytes {
        // Writing to memory cannot fail, and nothing in a snapshot refuses to be written.
        postcard::to_stdvec(self).unwrap_or_default().into()
    }

    /// Once it is received. `None`: these bytes are no snapshot.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

/// How many bytes something takes, on disk or on its way.
pub fn size(value: &impl Serialize) -> u64 {
    postcard::serialize_with_flavor(value, postcard::ser_flavors::Size::default()).unwrap_or(0) as u64
}

#[cfg(test)]
mod tests {
    use distlab_components::answered::{Memory, Session};
    use distlab_components::membership::Membership;
    use distlab_components::store::{MachineKind, Op};
    use distlab_sim::NodeId;

    use super::*;
    use crate::raft::log::Command;

    #[test]
    fn what_is_encoded_is_decoded_and_anything_else_is_not() {
        let mut replica = Replica::new(&MachineKind::Kv);
        let op = Op::Put { key: "x".into(), value: 3.into() };
        replica.apply(1, &Command::Apply { session: None, op }, Memory::All);
        let it = Snapshot { last_included_index: 5, last_included_term: 3, members: None, replica };
        let bytes = it.encode();
        assert_eq!(Snapshot::decode(&bytes), Some(it.clone()));
        assert_eq!(bytes.len() as u64, size(&it));
        assert_eq!(Snapshot::decode(&bytes[..bytes.len() - 1]), None);
    }

    /// Clusters are saved with snapshots under way: a field that is added needs a way to read these.
    #[test]
    fn what_was_encoded_before_is_decoded() {
        let mut replica = Replica::new(&MachineKind::Kv);
        for serial in 1..3 {
            let op = Op::Put { key: "x".into(), value: (serial as i64).into() };
            let session = Some(Session { client: NodeId(7), lane: 0, seq: serial });
            replica.apply(serial, &Command::Apply { session, op }, Memory::All);
        }
        let members = Some(Adopted { index: 1, membership: Membership::of((0..3).map(NodeId)).into() });
        let it = Snapshot { last_included_index: 2, last_included_term: 1, members, replica };
        let encoded = "0201010103000102000000000001017802040107000200020000";
        let byte = |at: usize| u8::from_str_radix(&encoded[at..at + 2], 16).unwrap();
        let encoded: Vec<u8> = (0..encoded.len()).step_by(2).map(byte).collect();
        assert_eq!(Snapshot::decode(&encoded), Some(it));
    }
}
