//! A node's source of TrueTime intervals.
use distlab_components::clocks::Interval;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Part, Reading, Time};

use super::Node;
use super::disk::Write;
use super::message::{Msg, Reply, Timer};
use crate::truetime;

/// The source of a node's TrueTime intervals.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Clock {
    /// The local clock, with a fixed error bound in nanoseconds.
    Bounded(Time),
    /// A TrueTime daemon that polls time masters.
    Daemon(Box<truetime::Node>),
}

const TRUETIME: Part<Node, truetime::Node> = Part {
    msg: Msg::Time,
    timer: Timer::Time,
    reply: |_| Reply::Done,
    disk: |disk| &mut disk.nothing,
    write: |()| Write::Incarnation(0), // never called: TrueTime does not write to disk
};

impl Clock {
    /// Returns `TT.now()`, or `None` if the clock is not synchronized yet or has been evicted as faulty.
    pub fn now(&self, reading: Reading) -> Option<Interval> {
        match self {
            Self::Bounded(epsilon) => Interval::around(reading, *epsilon).ok(),
            Self::Daemon(daemon) => daemon.now(reading),
        }
    }

    /// Returns `true` if the daemon has found the local clock faulty and has evicted it.
    pub fn is_wrong(&self) -> bool {
        matches!(self, Self::Daemon(daemon) if daemon.is_evicted())
    }

    /// Returns the local time until `stamp` is guaranteed to have passed, assuming that the clock is not
    /// synchronized meanwhile.
    pub(super) fn until(&self, stamp: Reading, now: Interval) -> Time {
        let needed = (i128::from(stamp) - i128::from(now.earliest()) + 1).max(1) as u128;
        // The uncertainty grows with the drift bound, so `earliest` advances more slowly than the hardware
        // clock.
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
