//! Lazy release consistency with multiple writers: twins, diffs, and the fetching of diffs on a page fault.
//!
//! This file implements the last three rules of the protocol; the others are in `intervals.rs`.
//!
//! 4. Diffs are made lazily, so one diff may cover many intervals. It is attributed to the interval in which
//!    its twin was made ([`Machine::make_diff`]).
//! 5. Only the requested diffs are sent. A newer diff that arrived early would be overwritten by an older
//!    diff from a third machine ([`Machine::on_want`]).
//! 6. Diffs are requested only from the writers whose last interval on the page did not happen before another
//!    writer's, because they also have the other diffs ([`Machine::diff_sources`]). Diffs are applied in
//!    happens-before order, not in arrival order ([`Machine::apply_diffs`]).
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_sim::{Cx, NodeId, SortedMap};

use super::config::{Kind, Mutant};
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame, Writer};
use super::message::{DiffRequest, Found, Msg, Tag, TimestampedDiff};
use super::requests::RequestKind;

/// The requested diffs as `(writer, after, up_to)`, for the writer's intervals in `after + 1..=up_to`.
type Wanted = Vec<(NodeId, u32, u32)>;

impl Machine {
    /// Requests the missing diffs of a page, and the whole page if there is no local copy.
    pub(super) fn request_diffs(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        let page = &self.memory.pages[number as usize];
        let (mut whole, mut sources) = (page.frame.is_missing(), self.diff_sources(number));
        if whole && sources.is_empty() {
            sources.insert(page.home, Vec::new());
        }
        if sources.is_empty() {
            self.memory.pages[number as usize].access = Access::Read;
            return Provided::Here;
        }
        let tag = self.begin_request(
            cx,
            RequestKind::Diffs(number, None, Vec::new()),
            sources.keys().copied().collect(),
        );
        for (machine, diffs) in sources {
            self.send_for_request(
                cx,
                machine,
                Msg::Want(tag, Arc::new(DiffRequest { page: number, whole, diffs })),
            );
            whole = false;
        }
        Provided::Awaited
    }

    /// Returns the machines from which to request the missing diffs of a page, with the diffs to request from
    /// each.
    fn diff_sources(&self, page: u32) -> SortedMap<NodeId, Wanted> {
        let stale = self.memory.pages[page as usize].writers.iter().filter(|it| it.noticed > it.applied);
        let stale: Vec<&Writer> = stale.collect();
        // A machine without a copy fetches all diffs, because other machines may later request them from it.
        let has_some = !self.memory.pages[page as usize].frame.is_missing();
        let after = |it: &Writer| {
            let applied = if has_some { it.applied } else { 0 };
            (it.machine, applied.max(self.knows.forgotten(it.machine)), it.noticed)
        };
        // Whether the last interval of `other` happened before that of `one`.
        let follows = |one: &Writer, other: &Writer| {
            let interval = self.knows.interval(one.machine, one.noticed).filter(|_| self.config.causal);
            interval.is_some_and(|it| it.vector[other.machine.index()] >= other.noticed)
        };
        let is_last =
            |it: &&Writer| !stale.iter().any(|other| other.machine != it.machine && follows(other, it));
        let last: Vec<&Writer> = stale.iter().copied().filter(is_last).collect();
        let mut sources: SortedMap<NodeId, Wanted> = SortedMap::new();
        for it in &stale {
            let source =
                last.iter().find(|last| last.machine == it.machine || follows(last, it)).unwrap_or(it);
            sources.entry(source.machine).or_default().push(after(it));
        }
        sources
    }

    /// Makes and stores a diff between a page and its twin.
    pub(super) fn make_diff(&mut self, page: u32) {
        let Some((twin, diff)) = self.memory.take_diff(page) else { return };
        self.counts.diffs += 1;
        let (mut interval, mut order) = (twin.interval, twin.order);
        if self.config.breaks(Mutant::LateTag) {
            let is_open = self.memory.dirty.contains(&page);
            interval = self.knows.vector[self.me.index()] + u32::from(is_open);
            order = self.memory.open.order - u64::from(!is_open);
        }
        let dated = TimestampedDiff { order, machine: self.me, interval, diff: Arc::new(diff) };
        self.store_diff(page, dated);
    }

    /// Stores a diff for later requests.
    fn store_diff(&mut self, page: u32, dated: TimestampedDiff) {
        let (key, len) = ((dated.machine, dated.interval), dated.diff.len());
        if self.diffs.entry(page).or_default().insert(key, dated).is_none() {
            self.kept += len;
        }
    }

    /// Responds to a request for diffs.
    pub(super) fn on_want(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, want: &DiffRequest) {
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
        self.send_for_request(
            cx,
            tag.machine,
            Msg::Diffs(tag, Arc::new(Found { page: number, whole, diffs })),
        );
    }

    /// Collects a response to a diff request. After the last one, updates the page and resumes the job.
    pub(super) fn on_diffs(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, found: &Found) {
        if !self.awaits(tag) {
            return;
        }
        if let Some(pending) = self.pending.as_mut().filter(|it| it.awaited.contains(&from))
            && let RequestKind::Diffs(_, whole, diffs) = &mut pending.what
        {
            diffs.extend(found.diffs.iter().cloned());
            if found.whole.is_some() {
                whole.clone_from(&found.whole);
            }
        }
        if self.record_response(from)
            && let Some(RequestKind::Diffs(page, whole, diffs)) = self.end_request(cx)
        {
            self.apply_diffs(page, whole, diffs);
            self.advance(cx);
        }
    }

    /// Updates a page with a fetched copy and diffs, and makes it readable.
    fn apply_diffs(&mut self, number: u32, whole: Option<Content>, mut diffs: Vec<TimestampedDiff>) {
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
            diffs.into_iter().for_each(|it| self.store_diff(number, it)); // other machines may request them from here
        }
    }

    // -- garbage collection ---------------------------------------------------------------------------------

    /// Makes one of its last writers the home of each page written since the previous collection. The other
    /// machines drop their stale copies.
    pub(super) fn choose_homes(&mut self) {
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

    /// Returns the next stale page that this machine must update as its new home.
    pub(super) fn next_page_to_update(&mut self) -> Option<u32> {
        while let Some(page) = self.keeps.pop() {
            if self.memory.pages[page as usize].is_stale() {
                return Some(page);
            }
        }
        None
    }

    /// Discards all diffs, twins and write notices, once every page is up to date at its home.
    pub(super) fn finish_collection(&mut self) {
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
