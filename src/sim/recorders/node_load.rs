//! Records the load of each node over time: requests, messages, queue length and utilization.
//!
//! Time is divided into bins of equal width. When a run outgrows the allowed number of bins, they are merged
//! into wider ones, so memory is bounded. Each node counts into an open bin, which is appended to a
//! copy-on-write list when time has left it. A bin without activity is not stored. Nothing here affects the
//! run.
//!
//! A controller such as an autoscaler reads the last seconds of a long run, which wide bins cannot give. So the
//! recent busy time of each node is also kept at a fixed resolution.
use std::collections::{BTreeMap, VecDeque};

use distlab_data::{Deserialize, Serialize};

use crate::collections::chunked::Chunked;
use crate::{NodeId, Time};

/// The maximum number of bins of all nodes together, unless that leaves a node fewer than [`MIN_BINS`].
const MAX_TOTAL_BINS: u64 = 250_000;
/// The lowest limit on the number of bins of one node.
const MIN_BINS: u64 = 40;
/// The highest limit on the number of bins of one node.
const MAX_BINS: u64 = 1_000;
/// The widths of bins: 1, 5, 10, 50, 100 ms and so on. Each divides the next and all round durations above it.
const WIDTHS: [Time; 26] = {
    let (mut widths, mut at) = ([1_000_000; 26], 1);
    while at < widths.len() {
        widths[at] = widths[at - 1] * if at % 2 == 1 { 5 } else { 2 };
        at += 1;
    }
    widths
};
/// The resolution of the recent busy time, in nanoseconds.
const TICK: Time = 100_000_000;

/// A fact about a node's load that only its protocol knows. It has no effect on the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LoadReport {
    /// The node handles one request of a client.
    Request,
    /// The node handles a message from the given node. This is a request if calls have been made at the
    /// sender and none at the receiver.
    Message(NodeId),
    /// The state of a queue that the protocol keeps (see [`Cx::report_queue`](crate::Cx::report_queue)).
    Queue {
        /// The number of requests that are waiting or in service.
        length: u32,
        /// The number of workers in use.
        busy: u32,
        /// The number of workers.
        workers: u32,
    },
    /// The workers of a node whose [`Queue`](Self::Queue) counts its cores, since a worker can wait without one.
    Workers {
        /// The number of workers in use.
        busy: u32,
        /// The number of workers.
        workers: u32,
    },
}

/// The load of one node in one interval of time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Usage {
    /// Calls and client requests that the node handled.
    pub requests: u64,
    /// Messages that reached the node while it was up.
    pub received: u64,
    /// Messages that the node sent to other nodes.
    pub sent: u64,
    /// The size of the received messages, if the network measures sizes.
    pub bytes_received: u64,
    /// The size of the sent messages, if the network measures sizes.
    pub bytes_sent: u64,
    /// The integral of the queue length over time, in nanoseconds.
    pub queued_ns: f64,
    /// The integral of the busy fraction of the node's workers over time, in nanoseconds.
    pub busy_ns: f64,
}

impl Usage {
    fn add(&mut self, other: &Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.received = self.received.saturating_add(other.received);
        self.sent = self.sent.saturating_add(other.sent);
        self.bytes_received = self.bytes_received.saturating_add(other.bytes_received);
        self.bytes_sent = self.bytes_sent.saturating_add(other.bytes_sent);
        self.queued_ns += other.queued_ns;
        self.busy_ns += other.busy_ns;
    }
}

/// The load of all nodes over time, as returned by [`World::node_load`](crate::World::node_load).
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct NodeLoad {
    /// The width of a bin, in nanoseconds. The first bin starts at time 0. The last one ends at the current
    /// time, which it includes.
    pub width: Time,
    /// The number of bins of each node, at least 1.
    pub bins: usize,
    /// The bins of the first node, then those of the second, and so on.
    pub usage: Vec<Usage>,
    /// The time at which recording began. The load before it is unknown.
    pub since: Time,
    /// Whether a service time is set or has been spent, or a protocol has reported a queue.
    pub has_service: bool,
    /// Whether the network measures the sizes of messages.
    pub has_sizes: bool,
    /// For each node, recent times in ascending order, each with its busy time from then until now, in nanoseconds.
    /// Linear interpolation between them is exact at multiples of 100 ms. There are none until bins are wider.
    pub recent_busy: Vec<Vec<(Time, f64)>>,
}

/// The levels that are integrated over time. A crash resets them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Levels {
    /// Inputs that wait for the node's processor, or occupy it.
    pub(crate) in_processor: u32,
    /// Messages and calls that are held until the node resumes.
    pub(crate) held: u32,
    /// The length of the protocol's own queue.
    length: u32,
    /// The protocol's workers in use.
    busy: u32,
    /// The protocol's workers. If there are any, they determine the utilization instead of the processor.
    workers: u32,
    /// Whether the protocol has reported a queue of requests. Then background messages do not count as held.
    #[serde(default)]
    pub(crate) has_queue: bool,
}

impl Levels {
    fn is_idle(&self) -> bool {
        self.in_processor | self.held | self.length | self.busy == 0
    }

    fn busy_fraction(&self) -> f64 {
        match self.workers {
            0 => f64::from(self.in_processor.min(1)),
            workers => f64::from(self.busy) / f64::from(workers),
        }
    }
}

/// A bin that time has left.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct ClosedBin {
    node: u32,
    bin: u32,
    usage: Usage,
}

/// Saves closed bins by node, since the order between nodes depends on when their letters were admitted.
mod by_node {
    use serde::{Serialize, Serializer};

    use super::{Chunked, ClosedBin};
    pub(super) use crate::values::Unchanged as Read;

    pub(super) struct Write<'a>(pub &'a Chunked<ClosedBin>);

    impl Serialize for Write<'_> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let mut sorted: Vec<&ClosedBin> = self.0.iter().collect(); // their number is bounded
            sorted.sort_by_key(|bin| bin.node);
            serializer.collect_seq(sorted)
        }
    }
}

/// The open bin of one node. The fields that every message touches come first, to share a cache line.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[repr(C)]
struct Meter {
    /// The end of the open bin, or 0 before the node's first activity.
    end: Time,
    usage: Usage,
    /// The time up to which the levels have been integrated.
    integrated: Time,
    levels: Levels,
    bin: u32,
    /// Whether the node has handled a call.
    is_client: bool,
    /// The first multiple of [`TICK`] after the last change of the levels, or 0 before the first change.
    #[serde(default)]
    next_tick: Time,
    /// The busy time in the closed bins, in nanoseconds.
    #[serde(default)]
    closed_busy_ns: f64,
}

impl Meter {
    #[inline(always)] // each change of a level begins with it
    fn integrate(&mut self, until: Time) {
        if until > self.integrated && !self.levels.is_idle() {
            let Levels { in_processor, held, length, .. } = self.levels;
            let elapsed = (until - self.integrated) as f64;
            self.usage.queued_ns +=
                elapsed * (u64::from(in_processor) + u64::from(held) + u64::from(length)) as f64;
            self.usage.busy_ns += elapsed * self.levels.busy_fraction();
        }
        self.integrated = until;
    }
}

/// The busy time of the workers of a node that also has cores.
#[derive(Clone, Copy, Debug, Default)]
struct HeldWorkers {
    since: Time,
    /// The busy fraction from `since` on.
    fraction: f64,
    /// The busy time up to `since`, in nanoseconds.
    busy_ns: f64,
}

impl HeldWorkers {
    fn busy_until(&self, now: Time) -> f64 {
        self.busy_ns + self.fraction * now.saturating_sub(self.since) as f64
    }
}

/// The recorder of a world. It records from the first call of `cover` on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Recorder {
    meters: Vec<Meter>,
    /// The closed bins. Those of one node are in order of time.
    #[serde(with = "by_node")]
    closed: Chunked<ClosedBin>,
    /// The number of times that bins have been widened.
    widened: u8,
    since: Option<Time>,
    has_reported_queue: bool,
    /// For each node, recent times with its busy time up to them.
    #[serde(default)]
    recent_busy: Vec<VecDeque<(Time, f64)>>,
    #[serde(skip)]
    held_workers: BTreeMap<NodeId, HeldWorkers>,
}

impl Recorder {
    /// Records at least `nodes` nodes from `now` on.
    pub(crate) fn cover(&mut self, nodes: usize, now: Time) {
        self.since.get_or_insert(now);
        if self.meters.len() < nodes {
            self.meters.resize(nodes, Meter::default());
        }
    }

    /// Returns the counters of the node's bin that contains `now`.
    #[inline]
    pub(crate) fn usage(&mut self, node: NodeId, now: Time) -> &mut Usage {
        &mut self.meter(node, now).usage
    }

    /// Returns the node's levels, for a change at `now`.
    #[inline]
    pub(crate) fn levels(&mut self, node: NodeId, now: Time) -> &mut Levels {
        if self.meters.get(node.index()).is_none_or(|meter| now >= meter.end || now >= meter.next_tick) {
            self.pass_bins_and_ticks(node, now);
        }
        let meter = &mut self.meters[node.index()];
        meter.integrate(now);
        &mut meter.levels
    }

    #[inline(never)]
    fn pass_bins_and_ticks(&mut self, node: NodeId, now: Time) {
        let meter = self.meter(node, now);
        if now >= meter.next_tick {
            meter.integrate(now);
            self.pass_ticks(node, now);
        }
    }

    /// Records the busy time at the first tick since the last change of a node's levels, and at `now`.
    #[cold]
    fn pass_ticks(&mut self, node: NodeId, now: Time) {
        let (is_needed, most) = (self.width() > TICK, 2 * self.most_bins() as usize);
        let meter = &mut self.meters[node.index()];
        let tick = std::mem::replace(&mut meter.next_tick, (now / TICK + 1).saturating_mul(TICK));
        if !is_needed {
            return;
        }
        let total = meter.closed_busy_ns + meter.usage.busy_ns;
        let at_tick = total - now.saturating_sub(tick) as f64 * meter.levels.busy_fraction();
        self.recent_busy.resize_with(self.meters.len(), VecDeque::new);
        let recent = &mut self.recent_busy[node.index()];
        recent.extend((0 < tick && tick < now).then_some((tick, at_tick)));
        recent.push_back((now, total));
        recent.drain(..recent.len().saturating_sub(most));
    }

    /// Returns the busy times of the workers and of the cores that a node reports, or 0 for those that it lacks.
    pub(crate) fn worker_times(&self, node: NodeId, now: Time) -> (Time, Time) {
        let mut meter = self.meters.get(node.index()).copied().unwrap_or_default();
        meter.integrate(now);
        let busy = (meter.closed_busy_ns + meter.usage.busy_ns) as Time;
        match self.held_workers.get(&node) {
            _ if meter.levels.workers == 0 => (0, 0),
            Some(workers) => (workers.busy_until(now) as Time, busy),
            None => (busy, 0),
        }
    }

    /// Removes one input from the node's processor.
    #[inline]
    pub(crate) fn leave_processor(&mut self, node: NodeId, now: Time) {
        let levels = self.levels(node, now);
        levels.in_processor = levels.in_processor.saturating_sub(1);
    }

    /// Counts a call that the node handles.
    #[inline]
    pub(crate) fn count_call(&mut self, node: NodeId, now: Time) {
        let meter = self.meter(node, now);
        meter.usage.requests += 1;
        meter.is_client = true;
    }

    /// Records a report of the node's protocol.
    pub(crate) fn report(&mut self, node: NodeId, now: Time, report: LoadReport) {
        match report {
            LoadReport::Request => self.usage(node, now).requests += 1,
            LoadReport::Message(from) => {
                let is_client = |id: NodeId| self.meters.get(id.index()).is_some_and(|it| it.is_client);
                if is_client(from) && !is_client(node) {
                    self.usage(node, now).requests += 1;
                }
            }
            LoadReport::Queue { length, busy, workers } => {
                self.has_reported_queue = true;
                let levels = self.levels(node, now);
                *levels = Levels { length, busy: busy.min(workers), workers, has_queue: true, ..*levels };
            }
            LoadReport::Workers { busy, workers } => {
                let held = self.held_workers.entry(node).or_default();
                let fraction = f64::from(busy.min(workers)) / f64::from(workers.max(1));
                *held = HeldWorkers { since: now, fraction, busy_ns: held.busy_until(now) };
            }
        }
    }

    /// Returns the load of `nodes` nodes up to `now`.
    pub(crate) fn read(&self, nodes: usize, now: Time, has_service: bool, has_sizes: bool) -> NodeLoad {
        let mut copy = self.clone();
        copy.cover(nodes, now);
        copy.widen(now);
        let width = copy.width();
        let bins = now.div_ceil(width).max(1) as usize;
        let mut usage = vec![Usage::default(); nodes * bins];
        let mut add = |node: u32, bin: u32, more: &Usage| {
            if let Some(sum) = usage.get_mut(node as usize * bins + (bin as usize).min(bins - 1)) {
                sum.add(more);
            }
        };
        for node in 0..nodes as u32 {
            let meter = copy.meter(NodeId(node), now);
            meter.integrate(now);
            add(node, meter.bin, &meter.usage);
            copy.pass_ticks(NodeId(node), now);
        }
        let until_now = |node: usize| {
            let recent = copy.recent_busy.get(node).into_iter().flatten();
            let total = recent.clone().next_back().map_or(0.0, |(_, total)| *total);
            recent.map(|(time, busy)| (*time, total - busy)).collect()
        };
        let recent_busy = (0..nodes).map(until_now).collect();
        copy.closed.iter().for_each(|it| add(it.node, it.bin, &it.usage));
        let has_service = has_service || self.has_reported_queue || usage.iter().any(|it| it.busy_ns > 0.0);
        NodeLoad { width, bins, usage, since: copy.since.unwrap_or(now), has_service, has_sizes, recent_busy }
    }

    #[inline]
    fn meter(&mut self, node: NodeId, now: Time) -> &mut Meter {
        if self.meters.get(node.index()).is_none_or(|it| now >= it.end) {
            self.open_bin(node, now);
        }
        &mut self.meters[node.index()]
    }

    /// Closes the node's bins before the one that contains `now`.
    #[inline(never)]
    fn open_bin(&mut self, node: NodeId, now: Time) {
        self.cover(node.index() + 1, now);
        self.widen(now);
        let width = self.width();
        let current = (now / width) as u32;
        let meter = &mut self.meters[node.index()];
        while meter.bin < current {
            meter.integrate(end_of(meter.bin, width));
            let usage = std::mem::take(&mut meter.usage);
            meter.closed_busy_ns += usage.busy_ns;
            if usage != Usage::default() {
                self.closed.push(ClosedBin { node: node.0, bin: meter.bin, usage });
            }
            meter.bin = if meter.levels.is_idle() { current } else { meter.bin + 1 };
        }
        meter.end = end_of(current, width);
    }

    /// Returns the width of a bin.
    #[inline]
    fn width(&self) -> Time {
        WIDTHS[usize::from(self.widened).min(WIDTHS.len() - 1)]
    }

    /// Returns the first time from `now` on after which bins are merged.
    pub(crate) fn next_widening(&self, now: Time) -> Time {
        let mut ends = WIDTHS.iter().map(|width| width.saturating_mul(self.most_bins()));
        ends.find(|end| *end >= now).unwrap_or(Time::MAX)
    }

    /// Returns the allowed number of bins of one node.
    fn most_bins(&self) -> u64 {
        (MAX_TOTAL_BINS / self.meters.len().max(1) as u64).clamp(MIN_BINS, MAX_BINS)
    }

    /// Merges bins until the allowed number of them reaches `now`.
    #[inline]
    fn widen(&mut self, now: Time) {
        if now > self.width().saturating_mul(MIN_BINS) {
            let (most, before) = (self.most_bins(), self.width());
            while now > self.width().saturating_mul(most) {
                self.widened += 1;
            }
            if self.width() > before {
                self.merge(self.width() / before);
            }
        }
    }

    /// Merges each `factor` consecutive bins, after the width has grown by that factor.
    #[cold]
    fn merge(&mut self, factor: u64) {
        let merged_bin = |bin: u32| (u64::from(bin) / factor) as u32;
        let mut merged: Vec<ClosedBin> = Vec::new();
        let mut last_of_node = vec![usize::MAX; self.meters.len()];
        for it in self.closed.iter() {
            let Some(last) = last_of_node.get_mut(it.node as usize) else { continue };
            let bin = merged_bin(it.bin);
            match merged.get_mut(*last) {
                Some(known) if known.bin == bin => known.usage.add(&it.usage),
                _ => {
                    *last = merged.len();
                    merged.push(ClosedBin { bin, ..*it });
                }
            }
        }
        self.closed = merged.into();
        let width = self.width();
        for meter in &mut self.meters {
            meter.bin = merged_bin(meter.bin);
            meter.end = end_of(meter.bin, width);
        }
    }
}

fn end_of(bin: u32, width: Time) -> Time {
    (u64::from(bin) + 1).saturating_mul(width)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_bounded_and_nothing_is_lost_on_a_long_run() {
        for (nodes, most) in [(3, MAX_BINS), (2_500, 100)] {
            let mut recorder = Recorder::default();
            recorder.cover(nodes, 0);
            recorder.levels(NodeId(0), 0).in_processor = 2;
            let (mut now, mut count) = (0, 0);
            while now < 1 << 52 {
                now += now / 300 + 500_000;
                count += 1;
                (0..3).for_each(|node| recorder.usage(NodeId(node), now).sent += 1);
                assert!(recorder.closed.len() as u64 <= 3 * (most + 1), "{nodes} nodes at {now}");
            }
            let load = recorder.read(nodes, now, false, false);
            let mut total = Usage::default();
            load.usage[..load.bins].iter().for_each(|it| total.add(it));
            assert_eq!((total.sent, total.busy_ns, total.queued_ns), (count, now as f64, 2.0 * now as f64));
        }
    }

    #[test]
    fn the_end_of_time_can_be_recorded() {
        let mut recorder = Recorder::default();
        recorder.levels(NodeId(0), 0).held = 1;
        recorder.usage(NodeId(0), Time::MAX).sent += 1;
        let load = recorder.read(1, Time::MAX, false, false);
        assert_eq!(load.usage.last().map(|it| it.sent), Some(1));
    }
}
