//! Pages that have an owner, and a manager who knows who that is.
//!
//! ```text
//!  swap   asker --Ask--> manager --Forward--> who wanted it last --Page--> asker
//!  ivy    asker --Ask--> manager --Invalidate--> each reader --Invalidated--> manager      only to write
//!                        manager --Forward--> owner --Page--> asker --Confirm--> manager
//! ```
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedSet};

use super::config::{Kind, Start};
use super::log::Event;
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame};
use super::message::{Answer, Msg, Place, Sent, Tag};
use super::requests::What;

/// A page, as its manager knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Managed {
    /// Who has it, or gets it before all who ask from now on.
    owner: NodeId,
    /// Who may read it.
    copies: SortedSet<NodeId>,
    /// On its way to somebody, and who must give up a copy before that.
    busy: Option<(Tag, Place, SortedSet<NodeId>)>,
    /// Who else wants it.
    waiting: VecDeque<(Tag, Place)>,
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

    /// Asks for a page.
    pub(super) fn ask_for(&mut self, cx: &mut Cx<'_, Self>, page: u32, write: bool) -> Provided {
        let manager = self.memory.pages[page as usize].home;
        let tag = self.begin(cx, What::Page(page, write), SortedSet::new());
        self.say(cx, manager, Msg::Ask(tag, Place { page, write, whole: true, version: 0 }));
        Provided::Awaited
    }

    /// As the manager: somebody wants a page.
    pub(super) fn on_ask(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: Place) {
        let is_one = self.config.protocol == Kind::Swap;
        let managed = self.managed(place.page);
        if is_one {
            let owner = std::mem::replace(&mut managed.owner, tag.machine);
            return self.say(cx, owner, Msg::Forward(tag, place));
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
        let others = managed.copies.iter().copied().filter(|it| *it != tag.machine && *it != managed.owner);
        let readers: SortedSet<NodeId> = if place.write { others.collect() } else { SortedSet::new() };
        let place = Place { whole: !managed.copies.contains(&tag.machine), ..place };
        managed.busy = Some((tag, place, readers.clone()));
        if readers.is_empty() {
            return self.forward(cx, page);
        }
        for reader in readers {
            self.say(cx, reader, Msg::Invalidate(tag, place));
        }
    }

    fn forward(&mut self, cx: &mut Cx<'_, Self>, page: u32) {
        let managed = self.managed(page);
        if let Some((tag, place, _)) = managed.busy.clone() {
            let owner = managed.owner;
            self.say(cx, owner, Msg::Forward(tag, place));
        }
    }

    /// To a reader: somebody wants to write.
    pub(super) fn give_up(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, place: Place) {
        self.memory.pages[place.page as usize].access = Access::None;
        let answer = Answer { page: place.page, granted: false, owner: from };
        self.say(cx, from, Msg::Invalidated(tag, answer));
    }

    /// As the manager: a reader has given a page up.
    pub(super) fn given_up(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, page: u32) {
        let busy = self.managed(page).busy.as_mut().filter(|it| it.0.is_same(tag));
        if busy.is_some_and(|it| it.2.remove(&from) && it.2.is_empty()) {
            self.forward(cx, page);
        }
    }

    /// To who has a page: somebody gets it.
    pub(super) fn on_forward(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: Place) {
        let page = &mut self.memory.pages[place.page as usize];
        let moves = place.write || self.config.protocol == Kind::Swap;
        let content = place.whole.then(|| page.frame.content());
        page.access = if moves { Access::None } else { Access::Read };
        if moves && tag.machine != self.me {
            page.frame = Frame::Missing;
        }
        let sent = Sent { page: place.page, version: page.version, content };
        self.say(cx, tag.machine, Msg::Page(tag, Arc::new(sent)));
    }

    /// The page is here.
    pub(super) fn on_page(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, sent: &Sent) {
        if !self.awaits(tag) {
            return;
        }
        let Some(What::Page(number, write)) = self.end(cx) else { return };
        let is_one = self.config.protocol == Kind::Swap;
        let page = &mut self.memory.pages[number as usize];
        page.access = if write || is_one { Access::Write } else { Access::Read };
        page.version = sent.version;
        let is_own = page.access == Access::Write;
        if let Some(content) = &sent.content {
            self.memory.replace(number, Frame::Shared(content.clone()));
        }
        if is_own {
            self.memory.log.push(Event::Own(number));
        }
        if !is_one {
            let page = &self.memory.pages[number as usize];
            let (manager, place) = (page.home, Place { page: number, write, whole: false, version: 0 });
            self.say(cx, manager, Msg::Confirm(tag, place));
        }
        self.go_on(cx);
    }

    /// As the manager: a page has come where it should.
    pub(super) fn on_confirm(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, place: Place) {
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

    /// As the manager: somebody has waited for long. Perhaps it was lost that a page has come where it should.
    pub(super) fn ask_who_is_late(&mut self, cx: &mut Cx<'_, Self>, place: Place) {
        if self.config.protocol == Kind::Ivy
            && let Some((tag, place, _)) = self.managed(place.page).busy.clone()
        {
            self.counts.repeated += 1;
            cx.send_at_once(tag.machine, Msg::Settle(tag, place));
        }
    }

    /// The manager asks whether a page has come.
    pub(super) fn on_settle(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, place: Place) {
        if !self.awaits(tag) && tag.number <= self.requests {
            self.counts.repeated += 1;
            cx.send_at_once(from, Msg::Confirm(tag, place));
        }
    }
}
