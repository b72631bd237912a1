//! Calls that a client node passes to a server over the network, under the number of its own operation.
//!
//! The server handles such a call as a direct one, and any node may respond to it. The engine plays the transport: it
//! drops the network's copies of a request, and sends the response to the client.
use distlab_data::{Deserialize, Serialize};

use crate::interface::joining::Receipt;
use crate::network::transfer::Transfer;
use crate::recorders::marks::MarkKind;
use crate::world::Core;
use crate::world::event_loop::port::Port;
use crate::{OpId, Protocol};

/// The requests of one operation that have reached a server.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct RemoteCall {
    /// The receipt of the highest try.
    latest: Receipt,
    /// Bit `i` is set if the try `i` before that one has arrived.
    arrived: u64,
    /// The number of them that have no response yet.
    unanswered: u32,
}

impl<P: Protocol> Core<P> {
    /// Records a request. Returns `false` if this try has already reached a server, or one that is 64 later.
    pub(crate) fn accept_remote_call(&mut self, op: OpId, receipt: Receipt) -> bool {
        while self.remote_calls.len() < self.history.len() {
            self.remote_calls.push(None);
        }
        let Some(call) = self.remote_calls.get_mut(op.0 as usize) else { return false };
        let call = call.get_or_insert(RemoteCall { latest: receipt, arrived: 0, unanswered: 0 });
        if receipt.attempt > call.latest.attempt {
            call.arrived = call.arrived.checked_shl(receipt.attempt - call.latest.attempt).unwrap_or(0);
            call.latest = receipt;
        }
        // An overtaken try still reaches its server, as it would in a real network.
        let bit = 1_u64.checked_shl(call.latest.attempt - receipt.attempt).unwrap_or(0);
        let is_new = bit & !call.arrived != 0;
        call.arrived |= bit;
        call.unanswered += u32::from(is_new);
        is_new
    }
}

impl<P: Protocol> Port<'_, P> {
    /// Sends a server's response to the client, once for each request. Returns `false` if the response is for the
    /// history instead.
    #[inline(never)]
    pub(crate) fn answer_remotely(&mut self, op: OpId, reply: &P::Reply) -> bool {
        let Some(Some(call)) = self.core.remote_calls.get_mut(op.0 as usize) else { return false };
        let receipt = call.latest;
        if receipt.client == self.id {
            return false;
        }
        let Some(unanswered) = call.unanswered.checked_sub(1) else { return true };
        call.unanswered = unanswered;
        let Some(msg) = P::ENVELOPES.and_then(|envelopes| (envelopes.respond)(op, reply, receipt)) else {
            return false;
        };
        if let Some(completed) = &mut self.core.completed {
            completed.push((op, Some(reply.clone())));
        }
        let left = Transfer::at(self.core.now);
        self.core.mark(MarkKind::Returns, &[op.0]);
        self.transmit(receipt.client, msg, left);
        self.core.mark(MarkKind::Ends, &[]);
        true
    }
}
