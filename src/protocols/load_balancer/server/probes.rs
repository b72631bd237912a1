//! A server's responses to health checks: at once, when a worker is free, or after serving the check as a request.
use distlab_sim::{NodeId, OpId};

use super::{Context, Details, ForwardId, Msg, OF_PROBE, Server};

impl Server {
    pub(super) fn on_probe(&mut self, cx: &mut Context<'_>, from: NodeId, round: u64) {
        if self.config.serves_probes {
            // It is no operation, and has no key or deadline.
            let probe = ForwardId { balancer: from, incarnation: OF_PROBE, id: round };
            self.admit(cx, probe, OpId(0), None, &Details::default());
        } else if !self.config.queues_probes || self.has_idle_worker() {
            cx.send(from, Msg::Alive(round));
        } else if !self.is_full() {
            // The balancer ignores the response to an earlier round.
            self.probes.retain(|(balancer, ..)| *balancer != from);
            self.probes.push((from, round, if self.is_lifo() { 1 } else { self.waiting.len() as u32 + 1 }));
        }
    }

    /// Returns `true` if the server holds health checks, and no request.
    pub(in super::super) fn holds_only_probes(&self) -> bool {
        self.config.serves_probes && self.held().all(ForwardId::is_probe)
    }
}
