//! Detects messages that name a page, a lock or a machine that does not exist. Only a Byzantine machine sends
//! them, and the receiver drops them.
use distlab_components::content::Content;
use distlab_sim::NodeId;

use super::diff::Diff;
use super::machine::Machine;
use super::message::{Change, Interval, IntervalUpdate, Msg};

impl Machine {
    /// Returns `true` if every index and every size in `msg` is within this machine's limits.
    pub(super) fn is_well_formed(&self, msg: &Msg) -> bool {
        let page = |number: u32| (number as usize) < self.memory.pages.len();
        let machine = |id: NodeId| id.0 < self.config.machines;
        let lock = |number: u32| (number as usize) < self.config.locks.len();
        let whole = |content: &Content| content.len() == u64::from(self.memory.page_size);
        let diff = |diff: &Diff| diff.fits(self.memory.page_size);
        let is_valid = match msg {
            Msg::Lock(_, it) | Msg::Pass(_, it) => lock(it.lock) && self.is_vector(&it.vector),
            Msg::Grant(_, it) => {
                lock(it.lock)
                    && it.released.is_none_or(|(by, _)| machine(by))
                    && it.under.iter().all(|it| page(it.page) && self.has_intervals_of(it.machine))
                    && self.is_update(&it.news)
            }
            Msg::Arrive(_, it) => self.is_update(&it.news),
            Msg::Depart(_, it) => self.is_update(&it.news),
            Msg::Want(_, it) => page(it.page),
            Msg::Diffs(_, it) => {
                it.whole.iter().all(whole) && it.diffs.iter().all(|it| machine(it.machine) && diff(&it.diff))
            }
            Msg::Ask(_, it)
            | Msg::Forward(_, it)
            | Msg::Confirm(_, it)
            | Msg::Settle(_, it)
            | Msg::Invalidate(_, it) => page(it.page),
            Msg::Page(_, it) | Msg::Fetch(_, it) => page(it.page) && it.content.iter().all(whole),
            Msg::Invalidated(_, it) => page(it.page) && machine(it.owner),
            Msg::Fetched(_, it) => match &it.change {
                Change::Elsewhere => machine(it.owner),
                Change::Diff(change) => machine(it.owner) && diff(change),
                Change::Whole(content) => machine(it.owner) && whole(content),
            },
            Msg::Update(_, it) => it.iter().all(|(number, change)| page(*number) && diff(change)),
            Msg::Updated(_, it) => it.iter().all(|(number, holder)| page(*number) && machine(*holder)),
        };
        is_valid && machine(msg.tag().machine)
    }

    fn has_intervals_of(&self, machine: NodeId) -> bool {
        machine.index() < self.knows.vector.len()
    }

    fn is_vector(&self, vector: &[u32]) -> bool {
        vector.len() == self.knows.vector.len() && !vector.contains(&u32::MAX)
    }

    fn is_update(&self, update: &IntervalUpdate) -> bool {
        let pages = self.memory.pages.len();
        let is_interval = |it: &Interval| {
            self.has_intervals_of(it.machine)
                && self.is_vector(&it.vector)
                && it.pages.iter().all(|(first, count)| *first as usize + *count as usize <= pages)
        };
        let is_empty = self.knows.vector.is_empty() || update.vector.is_empty();
        (is_empty || self.is_vector(&update.vector)) && update.intervals.iter().all(|it| is_interval(it))
    }
}
