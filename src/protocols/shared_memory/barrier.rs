//! The barrier: the first machine waits for all, and then tells all. That is also when old diffs are collected.
//!
//! ```text
//!  each --Arrive--> machine 0, when all are there --Depart--> each                    2(n - 1) messages
//!  if somebody keeps too many diffs: who has written to a page last gets all diffs of it, the others give it up,
//!  they meet again, and all diffs and notices are forgotten                           2(n - 1) more
//! ```
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::Kind;
use super::deeds::Deed;
use super::log::Event;
use super::machine::{Machine, Phase, Provided};
use super::message::{Arrival, Departure, Interval, Msg, News, Tag};
use super::requests::What;

/// Who manages the barrier.
const MANAGER: NodeId = NodeId(0);

/// Who has come to the barrier.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Gathered(SortedMap<NodeId, (Tag, Arc<Arrival>)>);

impl Gathered {
    /// The machines that wait for the others.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> {
        self.0.keys().copied()
    }
}

impl Machine {
    /// The job waits for all others.
    pub(super) fn meet(&mut self, cx: &mut Cx<'_, Self>) -> Provided {
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        if self.phase == Phase::Begins {
            if self.config.protocol == Kind::Eager && self.tell_all(cx) {
                return Provided::Awaited;
            }
            self.phase = Phase::Told;
        }
        if self.phase == Phase::Collects {
            if let Some(page) = self.next_to_keep() {
                return self.ask_for_diffs(cx, page);
            }
            self.phase = Phase::Collected;
        }
        if self.phase == Phase::Told {
            self.close();
            self.memory.log.push(Event::Arrive);
            self.note(cx, Deed::Arrive, 0);
        }
        let news = News { vector: self.knows.vector.clone(), intervals: self.knows.untold(self.me) };
        let full = self.phase == Phase::Told && self.config.causal && self.kept > self.config.collect_above;
        let tag = self.begin(cx, What::Barrier, SortedSet::new());
        self.say(cx, MANAGER, Msg::Arrive(tag, Arc::new(Arrival { news, full })));
        Provided::Awaited
    }

    /// As the manager: somebody has come.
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
            let news = News { vector: vector.clone(), intervals };
            self.say(cx, machine, Msg::Depart(tag, Arc::new(Departure { news, collect })));
        }
    }

    /// All have come.
    pub(super) fn on_depart(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, departure: &Departure) {
        if !self.awaits(tag) {
            return;
        }
        let _ = self.end(cx);
        self.learn(&departure.news);
        self.knows.all_know(self.me);
        if self.phase == Phase::Collected {
            self.forget();
        } else if departure.collect {
            self.phase = Phase::Collects;
            self.choose_keepers();
            return self.go_on(cx);
        }
        self.memory.log.push(Event::Depart);
        self.note(cx, Deed::Depart, 0);
        self.have(cx);
    }
}
