//! Transfer times under bandwidth limits. A message passes through a sequence of hops, and each hop is a FIFO
//! queue.
use distlab_data::{Deserialize, Serialize};

use crate::collections::slab::Slab;
use crate::{NodeId, SortedSet, Time};

/// The times at which the first and the last byte of a message pass a point in the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) first: Time,
    pub(crate) last: Time,
}

impl Transfer {
    /// Returns a transfer whose bytes all pass at `time`.
    #[inline]
    pub(crate) const fn at(time: Time) -> Self {
        Self { first: time, last: time }
    }

    /// Queues the message at a hop that is free from `free_at` on and needs `duration` to transmit it.
    /// Updates `free_at`, and returns the times at which the message leaves. Forwarding is cut-through: the
    /// first byte does not wait for the last to arrive, and is delayed only as much as the last byte and the
    /// hop's bandwidth require.
    #[inline]
    pub(crate) fn through(self, free_at: &mut Time, duration: Time) -> Self {
        *free_at = self.first.max(*free_at).saturating_add(duration);
        let last = self.last.max(*free_at);
        Self { first: (self.first.saturating_add(last - self.last)).min(last - duration.min(last)), last }
    }

    /// Returns the same transfer, delayed by `by` nanoseconds.
    #[inline]
    pub(crate) fn later(self, by: Time) -> Self {
        Self { first: self.first.saturating_add(by), last: self.last.saturating_add(by) }
    }

    /// Returns the time from the first byte to the last.
    #[inline]
    pub(crate) fn duration(self) -> Time {
        self.last - self.first
    }
}

/// Returns the time to transfer `bytes` at `bytes_per_second`, in nanoseconds.
#[inline]
pub(crate) fn transfer_time(bytes: u64, bytes_per_second: u64) -> Time {
    match bytes.checked_mul(1_000_000_000) {
        Some(product) => product / bytes_per_second,
        None => {
            let duration = u128::from(bytes) * 1_000_000_000 / u128::from(bytes_per_second);
            u64::try_from(duration).unwrap_or(Time::MAX)
        }
    }
}

/// A node's network interface: the time at which each direction finishes transmitting its queued messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Interface {
    pub(crate) sends_until: Time,
    pub(crate) receives_until: Time,
    /// The sums of the transfer times out and in, including those in the queues.
    #[serde(skip)]
    pub(crate) accepted: (Time, Time),
    /// The messages that leave up to this time precede a write, so a power loss does not cut them short.
    #[serde(default)]
    pub(crate) committed_until: Time,
    /// The number of the latest handler that has queued a message.
    #[serde(skip)]
    pub(crate) latest_handler: u64,
}

impl Interface {
    /// Queues an outgoing message that takes `duration`, and returns the times at which it leaves.
    #[inline]
    pub(crate) fn send(&mut self, message: Transfer, duration: Time) -> Transfer {
        self.accepted.0 = self.accepted.0.wrapping_add(duration);
        message.through(&mut self.sends_until, duration)
    }

    /// Lets the queued messages leave even after a power loss.
    #[inline]
    pub(crate) fn commit(&mut self) {
        self.committed_until = self.sends_until;
    }

    /// Does the same as [`send`](Self::send) for an incoming message.
    #[inline]
    pub(crate) fn receive(&mut self, message: Transfer, duration: Time) -> Transfer {
        self.accepted.1 = self.accepted.1.wrapping_add(duration);
        message.through(&mut self.receives_until, duration)
    }
}

/// The progress of a message in transit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// The message is queued at the sender's interface, or waits for its retransmission.
    Waits,
    /// The message is on its way to the receiver's interface.
    Reaches,
    /// The message has passed or been queued at every hop, and is delivered when its last byte arrives.
    Whole,
}

/// The state of a message that crosses bandwidth-limited hops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transit {
    /// The actual sender, even if the message has a spoofed one.
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) stage: Stage,
    pub(crate) size: u64,
    /// The times of the first and last byte at the current hop.
    pub(crate) passing: Transfer,
    /// The time at which the last byte leaves the sender.
    pub(crate) left_at: Time,
    /// Whether the sender lost power before `left_at`. The message is then never delivered.
    pub(crate) torn: bool,
    /// The number of copies that were lost, after each of which TCP sends the message again.
    #[serde(default)]
    pub(crate) retransmissions: u8,
    /// The hash of the message from the walk that has found its size, which saves the receiver another.
    #[serde(skip)]
    pub(crate) digest: Option<u64>,
}

impl Transit {
    /// Returns the state of an input that has needed none on its way, and has arrived at the times in `passing`.
    pub(crate) fn arrived(from: NodeId, to: NodeId, size: u64, passing: Transfer) -> Self {
        let (stage, left_at) = (Stage::Whole, passing.last);
        Self { from, to, stage, size, passing, left_at, torn: false, retransmissions: 0, digest: None }
    }
}

impl Slab<Transit> {
    /// Marks the messages that `node` would send after `last` as torn (never delivered), after a power loss.
    /// Returns their receivers.
    pub(crate) fn tear(&mut self, node: NodeId, last: Time) -> SortedSet<NodeId> {
        let is_unsent =
            |it: &Transit| it.left_at > last || (it.retransmissions > 0 && it.stage == Stage::Waits);
        let cut_short = self.iter_mut().filter(|it| it.from == node && is_unsent(it));
        let torn = cut_short.map(|it| {
            it.torn = true;
            it.to
        });
        torn.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hop_is_a_fifo_queue_with_cut_through() {
        let mut free_at = 0;
        let slow = Transfer { first: 10, last: 90 };
        assert_eq!(
            slow.through(&mut free_at, 20),
            slow,
            "the message arrives more slowly than the hop transmits"
        );
        assert_eq!(free_at, 30);
        assert_eq!(slow.through(&mut free_at, 20), slow, "the hop has capacity for a second message");
        assert_eq!(
            slow.through(&mut free_at, 60),
            Transfer { first: 30, last: 110 },
            "a third message is delayed"
        );
        free_at = 30;
        assert_eq!(Transfer::at(15).through(&mut free_at, 20), Transfer { first: 30, last: 50 });
        assert_eq!(Transfer::at(70).later(5).through(&mut free_at, 20).duration(), 20);
    }

    #[test]
    fn transfer_time_is_exact_and_saturates() {
        assert_eq!(transfer_time(1_000_000, 12_500_000), 80_000_000);
        assert_eq!(transfer_time(u64::MAX, 1), Time::MAX);
        assert_eq!(transfer_time(320_000_000_000, 12_500_000), 25_600_000_000_000);
        assert_eq!(transfer_time(0, 1), 0);
    }
}
