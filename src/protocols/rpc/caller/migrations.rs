//! Upgrades the callers of early versions, which had one retry budget for all servers.
use distlab_sim::NodeId;

use super::Caller;

/// The tokens that the common budget lacked, in thousandths. It is 0 once a file is open.
pub(super) type SharedBudget = u32;

impl Caller {
    /// Gives each of the world's `nodes` nodes a budget of its own, which lacks as much as the common one did.
    pub fn split_shared_budget(&mut self, nodes: u32) {
        let spent = std::mem::take(&mut self.spent);
        for server in (0..nodes).map(NodeId) {
            if spent > 0 && !self.spent_by_server.contains_key(&server) {
                self.spent_by_server.insert(server, spent);
            }
        }
    }
}
