//! The state that a node keeps for each upstream server: the clock filter and the reachability register.
//!
//! Offsets are relative to the client's *hardware* clock, so correcting the software clock does not
//! invalidate them. Only drift does, which their growing dispersion accounts for.
use std::collections::VecDeque;

use distlab_components::clocks::{Exchange, Interval};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading, Time};

use super::config::{Config, Mutant};

/// The number of samples in the clock filter, and the number of unanswered polls after which an upstream is
/// unreachable.
pub const REGISTER: usize = 8;

/// The stratum of an unsynchronized node.
pub const UNSYNCHRONIZED: u8 = 16;

/// The measurement from one response. All values are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sample {
    /// The estimated offset of the upstream from this node's hardware clock.
    pub ahead: i64,
    /// The round-trip delay.
    pub delay: Time,
    /// The precision of the readings plus the possible drift during the round trip.
    pub dispersion: Time,
    /// The hardware reading when the response arrived.
    pub at: Reading,
    /// The upstream's total round-trip delay to the reference clock.
    pub root_delay: Time,
    /// The upstream's error bound, in addition to half its root delay.
    pub root_dispersion: Time,
}

/// The state of the association with one upstream server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Upstream {
    /// The hardware reading at which the request in flight was sent (T1), if there is one.
    asked: Option<Reading>,
    /// The reachability register: one bit for each recent poll, set if it was answered. The lowest bit is the
    /// latest poll.
    reach: u8,
    /// The most recent samples, oldest first.
    samples: VecDeque<Sample>,
    /// The status from the upstream's latest response.
    claim: Option<Claim>,
}

/// The synchronization status that an upstream reports in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Claim {
    /// The upstream's stratum.
    pub stratum: u8,
    /// The upstream's total round-trip delay to the reference clock.
    pub root_delay: Time,
    /// The upstream's error bound when it responded, in addition to half its root delay.
    pub root_dispersion: Time,
    /// The server that the upstream itself follows.
    pub upstream: Option<NodeId>,
}

impl Upstream {
    /// Records a request that is sent at the hardware reading `sent`.
    pub fn on_poll(&mut self, sent: Reading) {
        self.reach <<= 1;
        self.asked = Some(sent);
        if self.reach == 0 {
            self.samples.clear();
        }
    }

    /// Returns `true` if the upstream has responded to any of the last 8 polls.
    pub fn is_reachable(&self) -> bool {
        self.reach != 0
    }

    /// Records a response that arrives at the hardware reading `now`. Returns `false` if it does not match
    /// the request in flight.
    pub fn on_response(
        &mut self,
        now: Reading,
        sent: Reading,
        at: Reading,
        claim: Claim,
        config: &Config,
    ) -> bool {
        if self.asked != Some(sent) {
            return false; // late, duplicated or bogus
        }
        self.asked = None;
        self.reach |= 1;
        self.claim = Some(claim);
        if claim.stratum >= UNSYNCHRONIZED {
            self.samples.clear();
            return true;
        }
        let exchange = Exchange { sent, received: at, answered: at, returned: now };
        let Ok(delay) = Time::try_from(exchange.delay()) else {
            return true; // the hardware clock was set back, so the sample is useless
        };
        if self.samples.len() == REGISTER {
            self.samples.pop_front();
        }
        let dispersion = config.precision.saturating_add(config.drift(sent, now));
        let Claim { root_delay, root_dispersion, .. } = claim;
        let ahead = exchange.offset();
        self.samples.push_back(Sample { ahead, delay, dispersion, at: now, root_delay, root_dispersion });
        true
    }

    /// Returns the upstream's best sample, aged to `now`, or `None` if the node `this` cannot synchronize to
    /// it.
    ///
    /// The best sample has the shortest round trip. Extra delay most likely occurred in one direction only,
    /// which biases the offset.
    pub fn candidate(&self, now: Reading, this: NodeId, config: &Config) -> Option<Candidate> {
        let claim = self.claim.filter(|_| self.is_reachable())?;
        if claim.stratum >= UNSYNCHRONIZED - 1 || claim.upstream == Some(this) {
            return None; // the stratum is too high, or following it would form a loop
        }
        let sample = self.samples.iter().rev().min_by_key(|it| it.delay)?;
        let forgets = config.breaks(Mutant::ForgetRoot);
        let (delay, dispersion) = if forgets { (0, 0) } else { (sample.root_delay, sample.root_dispersion) };
        let own = sample.dispersion.saturating_add(config.drift(sample.at, now));
        Some(Candidate {
            stratum: claim.stratum,
            ahead: sample.ahead,
            delay: sample.delay,
            dispersion: own,
            root_delay: delay.saturating_add(sample.delay),
            root_dispersion: dispersion.saturating_add(own),
        })
    }
}

/// An upstream to which a node could synchronize. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The upstream's stratum.
    pub stratum: u8,
    /// The offset of the upstream from this node's hardware clock.
    pub ahead: i64,
    /// The round-trip delay to the upstream.
    pub delay: Time,
    /// The error bound of `ahead`, in addition to half the delay.
    pub dispersion: Time,
    /// The total round-trip delay from this node to the reference clock.
    pub root_delay: Time,
    /// The error bound relative to the reference clock, in addition to half the root delay.
    pub root_dispersion: Time,
}

impl Candidate {
    /// Returns the root distance: the total error bound relative to the reference clock.
    pub fn root_distance(&self) -> Time {
        self.root_delay.div_ceil(2).saturating_add(self.root_dispersion)
    }

    /// Returns the correctness interval, which contains the true time minus the hardware reading if the
    /// upstream is correct.
    pub fn interval(&self) -> Option<Interval> {
        Interval::around(self.ahead, self.root_distance()).ok()
    }
}
