//! A centralized barrier, managed by machine 0. Garbage collection of diffs also takes place here.
//!
//! ```text
//!  each machine --Arrive--> machine 0 --Depart, once all have arrived--> each machine      2(n - 1) messages
//! ```
//! If a machine stores too many diffs, the barrier starts a garbage collection. For each page, one of its
//! last writers fetches all diffs, and the other machines drop their stale copies. After a second barrier
//! round, which takes another 2(n - 1) messages, all diffs and write notices are discarded.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::Kind;
use super::history::ProgramOp;
use super::log::Event;
use super::machine::{Machine, Phase, Provided};
use super::message::{Arrival, Departure, Interval, IntervalUpdate, Msg, Tag};
use super::requests::RequestKind;

/// The machine that manages the barrier.
const MANAGER: NodeId = NodeId(0);

/// The machines that have arrived at the barrier, with their requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BarrierArrivals(SortedMap<NodeId, (Tag, Arc<Arrival>)>);

impl BarrierArrivals {
    /// Iterates over the machines that are waiting at the barrier.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> {
        self.0.keys().copied()
    }
}

impl Machine {
    /// Runs the next phase of a barrier for the current job.
    pub(super) fn enter_barrier(&mut self, cx: &mut Cx<'_, Self>) -> Provided {
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        if self.phase == Phase::Begins {
            if self.config.protocol == Kind::Eager && self.flush_updates(cx) {
                return Provided::Awaited;
            }
            self.phase = Phase::Told;
        }
        if self.phase == Phase::Collects {
            if let Some(page) = self.next_page_to_update() {
                return self.request_diffs(cx, page);
            }
            self.phase = Phase::Collected;
        }
        if self.phase == Phase::Told {
            self.close_interval();
            self.memory.log.push(Event::Arrive);
            self.note(cx, ProgramOp::Arrive, 0);
        }
        let news = IntervalUpdate {
            vector: self.knows.vector.clone(),
            intervals: self.knows.own_since_barrier(self.me),
        };
        let full = self.phase == Phase::Told && self.config.causal && self.kept > self.config.collect_above;
        let tag = self.begin_request(cx, RequestKind::Barrier, SortedSet::new());
        self.send_for_request(cx, MANAGER, Msg::Arrive(tag, Arc::new(Arrival { news, full })));
        Provided::Awaited
    }

    /// On the manager: handles an arrival, and releases all machines after the last one.
    pub(super) fn on_arrive(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, arrival: Arc<Arrival>) {
        self.gathered.0.insert(tag.machine, (tag, arrival));
        if self.gathered.0.len() < self.config.machines as usize {
            return;
        }
        let all = std::mem::take(&mut self.gathered.0);
        let collect = all.values().any(|(_, it)| it.full);
        let mut vector = vec![0; self.config.machines as usize];
        let mut intervals: Vec<Arc<Interval>> = Vec::new();
        for (_, arrival) in all.values() {
            vector.iter_mut().zip(&arrival.news.vector).for_each(|(it, other)| *it = (*it).max(*other));
            intervals.extend(arrival.news.intervals.iter().cloned());
        }
        for (machine, (tag, arrival)) in all {
            let known = |it: &Arc<Interval>| {
                let of = arrival.news.vector.get(it.machine.index());
                it.machine == machine || (self.config.causal && of.is_some_and(|known| *known >= it.number))
            };
            let intervals = intervals.iter().filter(|it| !known(it)).cloned().collect();
            let news = IntervalUpdate { vector: vector.clone(), intervals };
            let cx = &mut cx.serving([tag.name()], "barrier");
            self.send_for_request(cx, machine, Msg::Depart(tag, Arc::new(Departure { news, collect })));
        }
    }

    /// Handles the release from the barrier: applies the write notices, and continues with garbage collection
    /// or with the job.
    pub(super) fn on_depart(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, departure: &Departure) {
        if !self.awaits(tag) {
            return;
        }
        let _ = self.end_request(cx);
        self.merge_intervals(&departure.news);
        self.knows.mark_barrier(self.me);
        if self.phase == Phase::Collected {
            self.finish_collection();
        } else if departure.collect {
            self.phase = Phase::Collects;
            self.choose_homes();
            return self.advance(cx);
        }
        self.memory.log.push(Event::Depart);
        self.note(cx, ProgramOp::Depart, 0);
        self.resume(cx);
    }
}
