//! Pages that many write to, brought up to date by who looks at them: twins, diffs, and whom to ask for them.
//!
//! The rest of the six rules (the others: `intervals.rs`):
//!
//! 4. A diff made late may stand for many intervals. It counts as of the one in which its twin was made
//!    ([`Machine::make_diff`]).
//! 5. Only diffs that were asked for are sent: a newer one that comes early would be overwritten by an older one of a third
//!    machine ([`Machine::on_want`]).
//! 6. Only machines are asked whose last interval on the page nobody else's follows: they have the others' diffs
//!    ([`Machine::whom_to_ask`]). Diffs go in by vector, not as they come ([`Machine::put_in`]).
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_sim::{Cx, NodeId, SortedMap};

use super::config::{Kind, Mutant};
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame, Writer};
use super::message::{Dated, Found, Msg, Tag, Want};
use super::requests::What;

/// Of which machines diffs are wanted, after which interval of each, and up to which.
type Wanted = Vec<(NodeId, u32, u32)>;

impl Machine {
    /// Asks for what others have written to a page, or for all of it.
    pub(super) fn ask_for_diffs(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        let page = &self.memory.pages[number as usize];
        let (mut whole, mut asked) = (page.frame.is_missing(), self.whom_to_ask(number));
        if whole && asked.is_empty() {
            asked.insert(page.home, Vec::new());
        }
        if asked.is_empty() {
            self.memory.pages[number as usize].access = Access::Read;
            return Provided::Here;
        }
        let tag = self.begin(cx, What::Diffs(number, None, Vec::new()), asked.keys().copied().collect());
        for (machine, diffs) in asked {
            self.say(cx, machine, Msg::Want(tag, Arc::new(Want { page: number, whole, diffs })));
            whole = false;
        }
        Provided::Awaited
    }

    /// Who has what is missing of a page.
    fn whom_to_ask(&self, page: u32) -> SortedMap<NodeId, Wanted> {
        let stale = self.memory.pages[page as usize].writers.iter().filter(|it| it.noticed > it.applied);
        let stale: Vec<&Writer> = stale.collect();
        // Who has nothing of the page gets all diffs: others may ask for them here.
        let has_some = !self.memory.pages[page as usize].frame.is_missing();
        let after = |it: &Writer| {
            let applied = if has_some { it.applied } else { 0 };
            (it.machine, applied.max(self.knows.forgotten(it.machine)), it.noticed)
        };
        // Whether the last interval of one comes after that of another.
        let follows = |one: &Writer, other: &Writer| {
            let interval = self.knows.interval(one.machine, one.noticed).filter(|_| self.config.causal);
            interval.is_some_and(|it| it.vector[other.machine.index()] >= other.noticed)
        };
        let is_last =
            |it: &&Writer| !stale.iter().any(|other| other.machine != it.machine && follows(other, it));
        let last: Vec<&Writer> = stale.iter().copied().filter(is_last).collect();
        let mut asked: SortedMap<NodeId, Wanted> = SortedMap::new();
        for it in &stale {
            let who = last.iter().find(|last| last.machine == it.machine || follows(last, it)).unwrap_or(it);
            asked.entry(who.machine).or_default().push(after(it));
        }
        asked
    }

    /// Makes a diff of what was written to a page since its twin was made.
    pub(super) fn make_diff(&mut self, page: u32) {
        let Some((twin, diff)) = self.memory.take_diff(page) else { return };
        self.counts.diffs += 1;
        let (mut interval, mut order) = (twin.interval, twin.order);
        if self.config.breaks(Mutant::LateTag) {
            let is_open = self.memory.dirty.contains(&page);
            interval = self.knows.vector[self.me.index()] + u32::from(is_open);
            order = self.memory.open.order - u64::from(!is_open);
        }
        let dated = Dated { order, machine: self.me, interval, diff: Arc::new(diff) };
        self.keep(page, dated);
    }

    /// Keeps a diff for whoever asks for it.
    fn keep(&mut self, page: u32, dated: Dated) {
        let (key, len) = ((dated.machine, dated.interval), dated.diff.len());
        if self.diffs.entry(page).or_default().insert(key, dated).is_none() {
            self.kept += len;
        }
    }

    /// Somebody lacks what was written to a page.
    pub(super) fn on_want(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, want: &Want) {
        let (number, all) = (want.page, self.config.breaks(Mutant::Unasked));
        let is_lazy = self.config.protocol == Kind::Treadmarks;
        let twin = self.memory.pages[number as usize].twin.as_ref().map(|it| it.interval);
        let is_asked = |twin| want.diffs.iter().any(|it| it.0 == self.me && (twin <= it.2 || all));
        if is_lazy && twin.is_some_and(is_asked) {
            self.make_diff(number);
        }
        let whole = want.whole.then(|| self.memory.pages[number as usize].frame.content());
        if want.whole && !is_lazy {
            self.copies(number).insert(tag.machine);
        }
        let mut diffs = Vec::new();
        for (machine, after, upto) in &want.diffs {
            let upto = if all { u32::MAX } else { *upto };
            if let Some(kept) = self.diffs.get(&number).filter(|_| *after < upto) {
                diffs.extend(kept.range((*machine, after + 1)..=(*machine, upto)).map(|it| it.1.clone()));
            }
        }
        self.say(cx, tag.machine, Msg::Diffs(tag, Arc::new(Found { page: number, whole, diffs })));
    }

    /// Somebody has sent what was missing, or some of it.
    pub(super) fn on_diffs(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, found: &Found) {
        if !self.awaits(tag) {
            return;
        }
        if let Some(pending) = self.pending.as_mut().filter(|it| it.awaited.contains(&from))
            && let What::Diffs(_, whole, diffs) = &mut pending.what
        {
            diffs.extend(found.diffs.iter().cloned());
            if found.whole.is_some() {
                whole.clone_from(&found.whole);
            }
        }
        if self.heard(from)
            && let Some(What::Diffs(page, whole, diffs)) = self.end(cx)
        {
            self.put_in(page, whole, diffs);
            self.go_on(cx);
        }
    }

    /// Brings a page up to date.
    fn put_in(&mut self, number: u32, whole: Option<Content>, mut diffs: Vec<Dated>) {
        let me = self.me;
        if let Some(content) = whole {
            self.memory.replace(number, Frame::Shared(content));
        }
        if !self.config.breaks(Mutant::ArrivalOrder) {
            diffs.sort_by_key(|it| (it.order, it.machine, it.interval));
        }
        for it in &diffs {
            self.memory.apply(number, &it.diff);
        }
        let page = &mut self.memory.pages[number as usize];
        for it in diffs.iter().filter(|it| it.machine != me) {
            let known = page.writer(it.machine);
            known.applied = known.applied.max(it.interval);
        }
        page.writers.iter_mut().for_each(|it| it.applied = it.applied.max(it.noticed));
        page.access = Access::Read;
        if self.config.protocol == Kind::Treadmarks {
            diffs.into_iter().for_each(|it| self.keep(number, it)); // somebody may ask for them here
        }
    }

    // -- collecting diffs -----------------------------------------------------------------------------------

    /// Each page that was written since the last time is kept by one who has written to it last. Whoever else lacks some of
    /// it gives it up.
    pub(super) fn choose_keepers(&mut self) {
        self.keeps.clear();
        for number in 0..self.memory.pages.len() as u32 {
            let page = &self.memory.pages[number as usize];
            let own = Writer { machine: self.me, applied: 0, noticed: page.written };
            let all: Vec<Writer> = page.writers.iter().copied().chain([own]).collect();
            let all: Vec<Writer> =
                all.into_iter().filter(|it| it.noticed > self.knows.forgotten(it.machine)).collect();
            let follows = |one: &Writer, other: &Writer| {
                let interval = self.knows.interval(one.machine, one.noticed);
                interval.is_some_and(|it| it.vector[other.machine.index()] >= other.noticed)
            };
            let is_last =
                |it: &&Writer| !all.iter().any(|other| other.machine != it.machine && follows(other, it));
            let Some(keeper) = all.iter().filter(is_last).map(|it| it.machine).min() else { continue };
            let page = &mut self.memory.pages[number as usize];
            page.home = keeper;
            if page.is_stale() && keeper == self.me {
                self.keeps.push(number);
            } else if page.is_stale() {
                (page.frame, page.twin, page.access) = (Frame::Missing, None, Access::None);
            }
        }
    }

    /// A page that this machine keeps and lacks some of.
    pub(super) fn next_to_keep(&mut self) -> Option<u32> {
        while let Some(page) = self.keeps.pop() {
            if self.memory.pages[page as usize].is_stale() {
                return Some(page);
            }
        }
        None
    }

    /// All pages are where they are kept: nobody will ask for a diff any more.
    pub(super) fn forget(&mut self) {
        self.counts.collections += 1;
        self.diffs.clear();
        self.kept = 0;
        self.knows.forget();
        for page in &mut self.memory.pages {
            page.writers.clear();
            page.twin = None;
        }
    }
}
