//! What a node knows of the time.
use distlab_components::clocks::Interval;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Part, Reading, Time};

use super::Node;
use super::disk::Write;
use super::message::{Msg, Reply, Timer};
use crate::truetime;

/// Where a node has the time from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Clock {
    /// Its own clock, which is off by so much at most, in nanoseconds.
    Bounded(Time),
    /// Masters that it asks.
    Daemon(Box<truetime::Node>),
}

const TRUETIME: Part<Node, truetime::Node> = Part {
    msg: Msg::Time,
    timer: Timer::Time,
    reply: |_| Reply::Done,
    disk: |disk| &mut disk.nothing,
    write: |()| Write::Incarnation(0), // it writes nothing
};

impl Clock {
    /// TT.now(); none before it is synchronized, and if it was found out to be wrong.
    pub fn now(&self, reading: Reading) -> Option<Interval> {
        match self {
            Self::Bounded(epsilon) => Interval::around(reading, *epsilon).ok(),
            Self::Daemon(daemon) => daemon.now(reading),
        }
    }

    /// Whether it was found out to be wrong.
    pub fn is_wrong(&self) -> bool {
        matches!(self, Self::Daemon(daemon) if daemon.is_evicted())
    }

    /// How long it takes until a time has passed for certain, if the clock goes on as it is.
    pub(super) fn until(&self, stamp: Reading, now: Interval) -> Time {
        let needed = (i128::from(stamp) - i128::from(now.earliest()) + 1).max(1) as u128;
        // While hardware that may drift counts a second, `earliest` grows by less.
        let drift = match self {
            Self::Bounded(_) => 0,
            Self::Daemon(daemon) => daemon.config.drift_ppb,
        };
        let rate = 1_000_000_000_u128.saturating_sub(drift.into()).max(1);
        Time::try_from((needed * 1_000_000_000).div_ceil(rate)).unwrap_or(Time::MAX)
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.lift(cx, distlab_sim::Protocol::on_start);
    }
    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: truetime::Msg) {
        self.lift(cx, |daemon, cx| distlab_sim::Protocol::on_message(daemon, cx, from, msg));
    }
    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: truetime::Timer) {
        self.lift(cx, |daemon, cx| distlab_sim::Protocol::on_timer(daemon, cx, timer));
    }

    fn lift(
        &mut self,
        cx: &mut Cx<'_, Node>,
        body: impl FnOnce(&mut truetime::Node, &mut Cx<'_, truetime::Node>),
    ) {
        if let Self::Daemon(daemon) = self {
            cx.lift(&TRUETIME, |cx| body(daemon, cx));
        }
    }
}
