//! The leader's replication progress and flow control for each follower (etcd's `Progress`).
//!
//! ```text
//!         --success [acknowledged]-->
//!  Probe                               Replicate
//!   |     <--rejection [refused]-----   |     ^
//!   |                                   |     |
//!   '-----next entry is compacted-------'     |
//!                     | [begin_snapshot]      |
//!                     v                       |
//!                  Snapshot -----complete-----' [acknowledged]
//! ```
//! - In `Probe`, at most one AppendEntries with entries is in flight. Heartbeats repeat the probe if it is
//!   lost.
//! - In `Replicate`, the leader advances `next_index` optimistically and pipelines as many messages as the
//!   window allows. A rejection means that a message was lost or reordered. The window then halves, and grows
//!   by one with each acknowledgement, as in TCP. Otherwise each loss would cause everything after it to be
//!   retransmitted.
//! - In `Snapshot`, each chunk is sent when the previous one has been acknowledged.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, NodeId};

use super::log::Log;

/// The leader's state for one server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// The server's node ID.
    pub id: NodeId,
    /// `matchIndex`: the highest index known to be durable on the server.
    pub match_index: u64,
    /// `nextIndex`: the index of the next entry to send.
    pub next_index: u64,
    /// The replication mode.
    pub progress: Progress,
    /// The congestion window: the maximum number of non-empty AppendEntries in flight.
    pub window: u32,
    /// The latest heartbeat round that the server has replied to.
    pub round: u32,
    /// The leader's heartbeat round when `match_index` last increased. Any message of a later round reaches
    /// the server after it stored that index, which tells stale rejections from a lost disk.
    pub since: u32,
}

/// The mode in which the leader replicates to a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Progress {
    /// The leader is searching for the index at which the server's log matches its own.
    Probe {
        /// Whether a probe is in flight.
        paused: bool,
    },
    /// The logs match, and entries are pipelined.
    Replicate {
        /// The last index of each non-empty AppendEntries in flight, oldest first.
        inflight: VecDeque<u64>,
    },
    /// The server needs compacted entries and is receiving a snapshot.
    Snapshot(Transmission),
}

/// A snapshot transfer in progress, on the leader's side.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transmission {
    /// Index of the last entry that the snapshot covers.
    pub last_included_index: u64,
    /// Term of that entry.
    pub last_included_term: u64,
    /// The whole serialized snapshot.
    pub data: Bytes,
    /// Number of bytes that the follower has acknowledged.
    pub offset: u64,
    /// The leader's round when the latest chunk was sent. A reply to a later round shows whether that chunk
    /// arrived.
    pub since: u32,
}

impl Peer {
    /// Creates the initial progress for server `id`, given the leader's last index.
    pub fn new(id: NodeId, last_index: u64) -> Self {
        Self {
            id,
            match_index: 0,
            next_index: last_index + 1,
            progress: Progress::Probe { paused: false },
            window: u32::MAX,
            round: 0,
            since: 0,
        }
    }

    /// Returns `true` if another AppendEntries with entries may be sent, with at most `limit` in flight.
    pub fn may_send(&self, limit: u32) -> bool {
        match &self.progress {
            Progress::Probe { paused } => !paused,
            Progress::Replicate { inflight } => inflight.len() < self.window.min(limit) as usize,
            Progress::Snapshot(_) => false,
        }
    }

    /// Records that `count` entries were sent in one message.
    pub fn sent(&mut self, count: usize) {
        match &mut self.progress {
            Progress::Probe { paused } => *paused = true,
            Progress::Replicate { inflight } => {
                self.next_index += count as u64;
                inflight.push_back(self.next_index - 1);
            }
            Progress::Snapshot(_) => {} // no entries are sent in this mode
        }
    }

    /// Returns a measure of progress for catch-up: `match_index` plus the acknowledged bytes of a snapshot in
    /// transfer.
    pub fn reached(&self) -> u64 {
        match &self.progress {
            Progress::Snapshot(transmission) => self.match_index + transmission.offset,
            _ => self.match_index,
        }
    }

    /// Records that the server has all entries up to `index`; `now` is the current round. Returns `true` if
    /// `match_index` increased.
    pub fn acknowledged(&mut self, index: u64, now: u32) -> bool {
        if index < self.match_index {
            return false; // a reordered, older reply
        }
        match &mut self.progress {
            Progress::Probe { .. } if index + 1 < self.next_index => {} // not the reply to the probe
            Progress::Snapshot(it) if index < it.last_included_index => {} // sent before the snapshot
            Progress::Probe { .. } | Progress::Snapshot(_) => {
                self.progress = Progress::Replicate { inflight: VecDeque::new() };
            }
            Progress::Replicate { inflight } => {
                while inflight.front().is_some_and(|last| *last <= index) {
                    inflight.pop_front();
                }
            }
        }
        self.next_index = self.next_index.max(index + 1);
        if index == self.match_index {
            return false;
        }
        (self.match_index, self.since) = (index, now);
        self.window = self.window.saturating_add(1);
        true
    }

    /// Handles the rejection of an AppendEntries of `round` at `index`, and moves `next_index` back. The
    /// server's log can match `log` at `hint_index`, where it has `hint_term`. Returns `false` if the
    /// rejection is stale.
    pub fn refused(&mut self, log: &Log, round: u32, index: u64, hint_index: u64, hint_term: u64) -> bool {
        if matches!(self.progress, Progress::Snapshot(_)) {
            return false; // the snapshot will repair the log
        }
        // A server that has all entries up to `match_index` cannot reject or hint below it, unless it lost
        // its disk.
        if index <= self.match_index || hint_index < self.match_index {
            if round <= self.since {
                return false; // a reordered, older reply
            }
            self.match_index = 0; // the server has lost its disk
        } else if matches!(self.progress, Progress::Probe { .. }) && index + 1 != self.next_index {
            return false; // not the reply to the probe
        }
        if let Progress::Replicate { inflight } = &self.progress {
            self.window = (inflight.len() as u32 / 2).max(1);
        }
        let matching = log.find_conflict_by_term(hint_index.min(index.saturating_sub(1)), hint_term);
        self.next_index = matching.max(self.match_index) + 1;
        self.progress = Progress::Probe { paused: false };
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A rejection below `match_index` is either a stale reply or a sign of a lost disk. Retransmitting on a
    /// stale reply would cause an endless loop of rejections.
    #[test]
    fn only_a_later_round_shows_that_a_disk_was_lost() {
        let log = Log::default();
        let mut peer = Peer::new(NodeId(1), 9);
        assert!(peer.refused(&log, 0, 9, 5, 0));
        assert_eq!(peer.next_index, 1, "an empty log matches no entry");
        assert!(peer.acknowledged(5, 1));
        peer.sent(1);
        for (index, hint) in [(5, 0), (3, 0), (6, 4)] {
            assert!(!peer.refused(&log, 1, index, hint, 0), "{index} {hint}: the reply is stale");
        }
        assert_eq!(peer.match_index, 5);
        assert!(peer.refused(&log, 2, 5, 0, 0));
        assert_eq!((peer.match_index, peer.next_index), (0, 1));
    }

    #[test]
    fn the_window_halves_on_rejection_and_grows_with_acknowledgements() {
        let mut peer = Peer::new(NodeId(1), 0);
        assert!(peer.acknowledged(1, 0));
        (0..8).for_each(|_| peer.sent(1));
        assert!(!peer.may_send(8) && peer.may_send(9));
        assert!(peer.refused(&Log::default(), 0, 9, 1, 0));
        assert_eq!(peer.window, 4);
        assert!(peer.acknowledged(2, 0));
        (0..5).for_each(|_| peer.sent(1));
        assert!(!peer.may_send(8), "five messages are in flight");
    }
}
