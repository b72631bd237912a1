//! What the service keeps.
use std::sync::Arc;

use distlab_components::configuration::{Member, Register};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedSet, Storage};

use crate::raft;

/// What survives a crash of the service.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// Who belongs.
    pub register: Register,
    /// Who wants to know.
    pub clients: Arc<[NodeId]>,
    /// Who does not belong any more, and may not know it.
    pub left_out: SortedSet<Member>,
    /// What Raft keeps, where several nodes keep what was decided.
    pub raft: Option<Box<raft::Disk>>,
    /// The other parts of the service keep nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// A change of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Who belongs.
    Register(Box<Register>),
    /// Who wants to know.
    Clients(Arc<[NodeId]>),
    /// Who does not belong any more, and may not know it.
    LeftOut(SortedSet<Member>),
    /// Raft writes.
    Raft(raft::Write),
    /// Nothing.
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
