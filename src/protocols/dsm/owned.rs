//! The `swap` and `ivy` protocols: each page has an owner, and a fixed manager tracks the owner and the copy
//! set.
//!
//! ```text
//!  swap   requester --Ask--> manager --Forward--> last requester --Page--> requester
//!  ivy    requester --Ask--> manager --Invalidate--> each reader --Invalidated--> manager     (writes only)
//!                            manager --Forward--> owner --Page--> requester --Confirm--> manager
//! ```
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedSet};

use super::config::{Kind, Start};
use super::log::Event;
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame};
use super::message::{Answer, Msg, PageRequest, Sent, Tag};
use super::requests::RequestKind;

/// The manager's directory entry for one page.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Managed {
    /// The owner. With `swap`, the last requester, which may still be waiting for the page.
    owner: NodeId,
    /// The copy set: the machines that may read the page.
    copies: SortedSet<NodeId>,
    /// The request in progress, and the readers that have not acknowledged its invalidation yet.
    busy: Option<(Tag, PageRequest, SortedSet<NodeId>)>,
    /// The queued requests.
    waiting: VecDeque<(Tag, PageRequest)>,
}

impl Machine {
    fn managed(&mut self, page: u32) -> &mut Managed {
        let (me, config) = (self.me, &self.config);
        let owner = if config.start == Start::First { NodeId(0) } else { me };
        let copies = match config.start {
            Start::Everywhere => (0..config.machines).map(NodeId).collect(),
            Start::Divided | Start::First => SortedSet::from([owner]),
        };
        self.managed.entry(page).or_insert_with(|| Managed { owner, copies, ..Managed::default() })
    }

    /// Requests a page from its manager.
    pub(super) fn request_page(&mut self, cx: &mut Cx<'_, Self>, page: u32, write: bool) -> Provided {
        let manager = self.memory.pages[page as usize].home;
        let tag = self.begin_request(cx, RequestKind::Page(page, write), SortedSet::new());
        self.send_for_request(
            cx,
            manager,
            Msg::Ask(tag, PageRequest { page, write, whole: true, version: 0 }),
        );
        Provided::Awaited
    }

    /// On the manager: forwards or queues a page request.
    pub(super) fn on_ask(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: PageRequest) {
        let is_swap = self.config.protocol == Kind::Swap;
        let managed = self.managed(place.page);
        if is_swap {
            let owner = std::mem::replace(&mut managed.owner, tag.machine);
            return self.send_for_request(cx, owner, Msg::Forward(tag, place));
        }
        managed.waiting.push_back((tag, place));
        self.serve_next(cx, place.page);
    }

    fn serve_next(&mut self, cx: &mut Cx<'_, Self>, page: u32) {
        let managed = self.managed(page);
        if managed.busy.is_some() {
            return;
        }
        let Some((tag, place)) = managed.waiting.pop_front() else { return };
        let cx = &mut cx.serving([tag.name()], "queue");
        let others = managed.copies.iter().copied().filter(|it| *it != tag.machine && *it != managed.owner);
        let readers: SortedSet<NodeId> = if place.write { others.collect() } else { SortedSet::new() };
        let place = PageRequest { whole: !managed.copies.contains(&tag.machine), ..place };
        managed.busy = Some((tag, place, readers.clone()));
        if readers.is_empty() {
            return self.forward(cx, page);
        }
        for reader in readers {
            self.send_for_request(cx, reader, Msg::Invalidate(tag, place));
        }
    }

    fn forward(&mut self, cx: &mut Cx<'_, Self>, page: u32) {
        let managed = self.managed(page);
        if let Some((tag, place, _)) = managed.busy.clone() {
            let owner = managed.owner;
            self.send_for_request(cx, owner, Msg::Forward(tag, place));
        }
    }

    /// On a reader: invalidates its copy, and acknowledges that to the manager.
    pub(super) fn invalidate_copy(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        tag: Tag,
        place: PageRequest,
    ) {
        self.memory.pages[place.page as usize].access = Access::None;
        let answer = Answer { page: place.page, granted: false, owner: from };
        self.send_for_request(cx, from, Msg::Invalidated(tag, answer));
    }

    /// On the manager: handles a reader's acknowledgment, and forwards the request after the last one.
    pub(super) fn on_copy_invalidated(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, page: u32) {
        let busy = self.managed(page).busy.as_mut().filter(|it| it.0.is_same(tag));
        if busy.is_some_and(|it| it.2.remove(&from) && it.2.is_empty()) {
            self.forward(cx, page);
        }
    }

    /// On the owner: sends the page to the requester, and gives up write access or the whole copy.
    pub(super) fn on_forward(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: PageRequest) {
        let page = &mut self.memory.pages[place.page as usize];
        let moves = place.write || self.config.protocol == Kind::Swap;
        let content = place.whole.then(|| page.frame.content());
        page.access = if moves { Access::None } else { Access::Read };
        if moves && tag.machine != self.me {
            page.frame = Frame::Missing;
        }
        let sent = Sent { page: place.page, version: page.version, content };
        self.send_for_request(cx, tag.machine, Msg::Page(tag, Arc::new(sent)));
    }

    /// On the requester: installs the page, and resumes the job.
    pub(super) fn on_page(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, sent: &Sent) {
        if !self.awaits(tag) {
            return;
        }
        let Some(RequestKind::Page(number, write)) = self.end_request(cx) else { return };
        let is_swap = self.config.protocol == Kind::Swap;
        let page = &mut self.memory.pages[number as usize];
        page.access = if write || is_swap { Access::Write } else { Access::Read };
        page.version = sent.version;
        let is_own = page.access == Access::Write;
        if let Some(content) = &sent.content {
            self.memory.replace(number, Frame::Shared(content.clone()));
        }
        if is_own {
            self.memory.log.push(Event::Own(number));
        }
        if !is_swap {
            let page = &self.memory.pages[number as usize];
            let (manager, place) = (page.home, PageRequest { page: number, write, whole: false, version: 0 });
            self.send_for_request(cx, manager, Msg::Confirm(tag, place));
        }
        self.advance(cx);
    }

    /// On the manager: completes a request whose page has arrived, and serves the next one.
    pub(super) fn on_confirm(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: PageRequest) {
        let managed = self.managed(place.page);
        if !managed.busy.as_ref().is_some_and(|it| it.0.is_same(tag)) {
            return;
        }
        managed.busy = None;
        if place.write {
            (managed.owner, managed.copies) = (tag.machine, SortedSet::from([tag.machine]));
        } else {
            managed.copies.insert(tag.machine);
        }
        self.serve_next(cx, place.page);
    }

    /// On the manager: handles a retransmitted request. The `Confirm` of the request in progress may have
    /// been lost, so the manager requests it again.
    pub(super) fn request_confirmation(&mut self, cx: &mut Cx<'_, Self>, place: PageRequest) {
        if self.config.protocol == Kind::Ivy
            && let Some((tag, place, _)) = self.managed(place.page).busy.clone()
        {
            self.counts.repeated += 1;
            cx.serving([tag.name()], "retry").send_at_once(tag.machine, Msg::Settle(tag, place));
        }
    }

    /// Repeats the `Confirm` for a request that has completed.
    pub(super) fn on_settle(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, place: PageRequest) {
        if !self.awaits(tag) && tag.number <= self.requests {
            self.counts.repeated += 1;
            cx.send_at_once(from, Msg::Confirm(tag, place));
        }
    }
}
