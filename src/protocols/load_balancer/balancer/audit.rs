//! Finds the forwards that a crash or the network has lost, which would count as outstanding forever.
//!
//! At each audit, the balancer asks each server about its oldest forward if that is older than one interval. A
//! server that lacks it responds with the ids of its forwards. The others fail at the next audit, unless their results
//! were in flight and have arrived by then.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Value};

use super::{Balancer, CONNECTION, Context, Failure, Msg, Stage, Timer};

/// The number of audits that it takes to fail a lost forward.
pub(in super::super) const AUDITS_TO_FAIL: u8 = 3;

/// The progress of the audits.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Audit {
    /// Whether the timer is armed.
    is_armed: bool,
    /// The forwards with lower ids were sent before the last audit.
    below: u64,
    /// The number of audits that a run without a deadline still waits for.
    awaited: u8,
}

impl Balancer {
    /// Returns `true` if the next audit may find a lost forward. Further audits of an unreachable server are
    /// background activity.
    pub(in super::super) fn needs_audit(&self) -> bool {
        self.outstanding > 0 && self.audit.awaited > 0
    }

    /// Makes sure that audits follow a new forward.
    pub(super) fn start_audits(&mut self, cx: &mut Context<'_>) {
        self.audit.awaited = AUDITS_TO_FAIL;
        if !self.audit.is_armed {
            self.arm_audit(cx);
        }
    }

    fn arm_audit(&mut self, cx: &mut Context<'_>) {
        if self.config.proxy.is_some() {
            return; // neither program sends keep-alive probes by default
        }
        self.audit.is_armed = true;
        cx.serving_nothing().arm(Timer::Audit, Span::exactly(self.config.audit_every.max(1)));
    }

    pub(super) fn on_audit(&mut self, cx: &mut Context<'_>) {
        let below = std::mem::replace(&mut self.audit.below, self.forwards);
        for server in 0..self.backends.len() {
            let node = self.backends[server].member.node;
            for id in std::mem::take(&mut self.backends[server].missing) {
                if let Some(lost) = self.backends[server].forwards.get(&id) {
                    let cx = &mut cx.serving([(CONNECTION, id)], lost.reason_if_unanswered());
                    self.log_forward(cx, Stage::Expired, lost.id, server as u32, id);
                    cx.note("request lost", node.0.into());
                    self.finish(cx, server as u32, id, Some(Failure::Reset), Value::Null);
                }
            }
            if let Some((&oldest, _)) = self.backends[server].forwards.first_key_value()
                && oldest < below
            {
                cx.send(node, Msg::Audit { incarnation: cx.boots(), oldest, below });
            }
        }
        (self.audit.is_armed, self.audit.awaited) = (false, self.audit.awaited.saturating_sub(1));
        if self.outstanding > 0 {
            self.arm_audit(cx);
        }
    }

    /// Responds to the audit of a client, unless its oldest request is still in progress.
    pub(super) fn on_client_audit(
        &self,
        cx: &mut Context<'_>,
        client: NodeId,
        incarnation: u32,
        oldest: u64,
        below: u64,
    ) {
        let forwarded =
            self.backends.iter().flat_map(|backend| backend.forwards.values()).map(|forward| forward.id);
        let waiting = self.waiting.iter().chain(self.held.tries()).map(|waiting| waiting.id);
        let tries = forwarded.chain(waiting).chain(self.proxy.tries());
        let held = tries.filter(|id| id.client == client).map(|id| (id.op.0 != oldest).then_some(id.op.0));
        if let Some(mut ids) = held.collect::<Option<Vec<u64>>>() {
            ids.sort_unstable();
            cx.send_at_once(client, Msg::Holding { incarnation, below, ids });
        }
    }

    pub(super) fn on_holding(&mut self, server: u32, below: u64, held: &[u64]) {
        let backend = &mut self.backends[server as usize];
        let old = backend.forwards.range(..below).map(|(id, _)| *id);
        backend.missing = old.filter(|id| held.binary_search(id).is_err()).collect();
        if !backend.missing.is_empty() {
            self.audit.awaited = AUDITS_TO_FAIL;
        }
    }
}
