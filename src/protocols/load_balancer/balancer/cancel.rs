//! Cancels the other forwards of a request once enough servers have served it.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::OpId;

use super::{Balancer, Connection, Context, Msg, Servers};

/// The forwards of a request of which some are outstanding.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Copies {
    /// The server and the id of each outstanding forward.
    pub outstanding: Vec<(u32, u64)>,
    served_by: Servers,
}

impl Balancer {
    /// Notes that a server has served a request, and cancels its other forwards if that completes it.
    pub(super) fn cancel_others(&mut self, cx: &mut Context<'_>, op: OpId, server: u32) {
        let Some(copies) = self.copies.get_mut(&op) else { return };
        if !copies.served_by.contains(&server) {
            copies.served_by.push(server);
        }
        if copies.served_by.len() < self.config.fanout as usize {
            return;
        }
        for (server, id) in self.copies.remove(&op).unwrap_or_default().outstanding {
            let backend = &mut self.backends[server as usize];
            let Some(forward) = backend.forwards.get_mut(&id) else { continue };
            forward.is_cancelled = true;
            let cancel = Connection { id, op, incarnation: cx.boots() };
            cx.send_at_once(backend.member.node, Msg::Cancel(cancel));
        }
    }

    /// Notes that a forward is no longer outstanding.
    pub(super) fn forget_copy(&mut self, op: OpId, id: u64) {
        let Some(copies) = self.copies.get_mut(&op) else { return };
        copies.outstanding.retain(|(_, other)| *other != id);
        if copies.outstanding.is_empty() {
            self.copies.remove(&op);
        }
    }
}
