//! What survives a crash.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Storage};

use crate::raft;

/// What a server keeps of its groups; a client keeps only how often it has come up.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// How often a client has come up, so that it never gives two transactions one name.
    pub incarnation: u32,
    /// What Raft keeps, by group.
    pub groups: SortedMap<u32, raft::Disk>,
    /// Clocks keep nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// A change of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// A client comes up.
    Incarnation(u32),
    /// Raft writes, in a group.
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

    /// Of the first group that has a record: nobody knows which was written last.
    fn corrupt(&mut self) -> Vec<Write> {
        let corrupt = |(group, disk): (&u32, &mut raft::Disk)| {
            disk.corrupt().into_iter().map(|write| Write::Raft(*group, write)).collect::<Vec<_>>()
        };
        self.groups.iter_mut().map(corrupt).find(|writes| !writes.is_empty()).unwrap_or_default()
    }
}
