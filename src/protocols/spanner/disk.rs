//! The durable state of a node.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Storage};

use crate::raft;

/// A node's durable state: the Raft state of each group on a server, and only the incarnation on a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// The number of times that a client has started. It keeps transaction IDs unique across crashes.
    pub incarnation: u32,
    /// Raft's durable state, by group.
    pub groups: SortedMap<u32, raft::Disk>,
    /// The empty disk of the embedded TrueTime protocol, which persists nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// A write to the disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Sets a client's incarnation.
    Incarnation(u32),
    /// A Raft write in the given group.
    Raft(u32, raft::Write),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Incarnation(new) => Write::Incarnation(std::mem::replace(&mut self.incarnation, new)),
            Write::Raft(group, write) => {
                Write::Raft(group, self.groups.entry(group).or_default().apply(write))
            }
        }
    }

    fn torn(write: &Write, below: &mut dyn FnMut(u32) -> u32) -> Option<Write> {
        match write {
            Write::Incarnation(_) => None,
            Write::Raft(group, write) => raft::Disk::torn(write, below).map(|it| Write::Raft(*group, it)),
        }
    }

    /// Corrupts the first group that has a record, because the disk does not store which group was written
    /// last.
    fn corrupt(&mut self) -> Vec<Write> {
        let corrupt = |(group, disk): (&u32, &mut raft::Disk)| {
            disk.corrupt().into_iter().map(|write| Write::Raft(*group, write)).collect::<Vec<_>>()
        };
        self.groups.iter_mut().map(corrupt).find(|writes| !writes.is_empty()).unwrap_or_default()
    }
}
