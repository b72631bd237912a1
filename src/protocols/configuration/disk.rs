//! The persistent state of the configuration service.
use std::sync::Arc;

use distlab_components::configuration::{Member, Register};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedSet, Storage};

use crate::raft;

/// The state that survives a crash of the service.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The current configuration and epoch.
    pub register: Register,
    /// The clients that are notified of new configurations.
    pub clients: Arc<[NodeId]>,
    /// Removed members that may not have learned of their removal.
    pub left_out: SortedSet<Member>,
    /// Raft's persistent state, if the service has several nodes.
    pub raft: Option<Box<raft::Disk>>,
    /// The empty disk of the embedded failure detector.
    #[serde(skip)]
    pub nothing: (),
}

/// A write to the service's [`Disk`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Replaces the configuration and epoch.
    Register(Box<Register>),
    /// Replaces the list of clients.
    Clients(Arc<[NodeId]>),
    /// Replaces the set of removed members.
    LeftOut(SortedSet<Member>),
    /// A write of the embedded Raft server.
    Raft(raft::Write),
    /// Has no effect.
    Nothing,
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Register(mut new) => {
                std::mem::swap(&mut self.register, &mut new);
                Write::Register(new)
            }
            Write::Clients(new) => Write::Clients(std::mem::replace(&mut self.clients, new)),
            Write::LeftOut(new) => Write::LeftOut(std::mem::replace(&mut self.left_out, new)),
            Write::Raft(write) => Write::Raft(self.raft.get_or_insert_default().apply(write)),
            Write::Nothing => Write::Nothing,
        }
    }
}
