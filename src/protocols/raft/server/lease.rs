//! Leader leases: the leader serves reads without a round of heartbeats while no other leader can have been
//! elected (thesis, section 6.4.1).
//!
//! When a majority has replied to a round, each of those servers received a heartbeat after the round began.
//! With `leader_liveness`, none of them grants a vote until the minimum election timeout has passed on its
//! own clock. If every clock drifts by at most `d`, the lease therefore lasts `(1 - d) / (1 + d)` times that
//! timeout from the start of the round.
//!
//! A leader that has sent TimeoutNow has no lease for the rest of its term, because that message may be
//! delayed.
use super::*;

const MILLION: u64 = 1_000_000;

/// The state of a leader's lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lease {
    /// The unconfirmed rounds, with their start times on the leader's clock.
    begun: VecDeque<(u32, Reading)>,
    /// The expiry time of the lease on the leader's clock.
    until: Option<Reading>,
}

impl Server {
    /// Starts a new heartbeat round and returns its number.
    pub(super) fn begin_round(&mut self, cx: &Cx<'_, Node>) -> u32 {
        let leased = self.config.lease_drift_ppm.is_some();
        let Some(leader) = self.leader_mut() else { return 0 };
        leader.round += 1;
        if leased {
            leader.lease.begun.push_back((leader.round, cx.now()));
        }
        leader.round
    }

    /// Extends the lease for each round that a quorum has now confirmed.
    pub(super) fn renew_lease(&mut self, cx: &Cx<'_, Node>) {
        let Some(length) = self.lease_length() else { return };
        let Role::Leader(leader) = &self.role else { return };
        let (me, begun) = (cx.id, leader.round);
        let confirmed =
            self.quorum_value(leader, |peer| u64::from(if peer.id == me { begun } else { peer.round }));
        let Some(leader) = self.leader_mut() else { return };
        while let Some((round, at)) = leader.lease.begun.front().copied() {
            if u64::from(round) > confirmed {
                break;
            }
            leader.lease.begun.pop_front();
            leader.lease.until = leader.lease.until.max(Some(at.saturating_add(length)));
        }
    }

    /// Returns `true` if this server is a leader that may serve reads under its lease.
    pub(super) fn has_lease(&self, cx: &Cx<'_, Node>) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let disk = cx.disk();
        self.config.lease_drift_ppm.is_some()
            && !leader.handed
            && disk.log.term_at(self.commit) == Some(disk.term)
            && leader.lease.until.is_some_and(|until| cx.now() < until)
    }

    /// Returns the time on this server's clock before which no other leader can be elected. Returns `None` if
    /// the server is not the leader or has not obtained a lease.
    pub fn lease_until(&self, id: NodeId, disk: &Disk) -> Option<Reading> {
        let Role::Leader(leader) = &self.role else { return None };
        if leader.handed || disk.log.term_at(self.commit) != Some(disk.term) {
            return None;
        }
        if self.voters().iter().all(|voter| voter == id) {
            return Some(Reading::MAX);
        }
        leader.lease.until
    }

    /// Returns the duration of a lease, measured from the start of the confirmed round.
    fn lease_length(&self) -> Option<Reading> {
        let drift = u64::from(self.config.lease_drift_ppm?).min(MILLION);
        let min = self.config.election_timeout.min;
        let length = if self.breaks(Mutant::LeaseWithoutBound) {
            min
        } else {
            (u128::from(min) * u128::from(MILLION - drift) / u128::from(MILLION + drift)) as u64
        };
        Some(Reading::try_from(length).unwrap_or(Reading::MAX))
    }
}
