//! Pages with versions, of which one machine may write the last: the notes' definition 8.3.
//!
//! ```text
//!  to read    asker --Fetch--> owner --Fetched--> asker: what has changed since; both may read now
//!  to write   writer --Invalidate--> each other one --Invalidated--> writer: it is the owner now
//! ```
//! Several may want to write at a time. Only the owner can give a page away, and it does so once: whoever has asked all and
//! was not given the page asks whose it is, and begins anew.
//!
//! Two rules keep that safe when messages are reordered:
//!
//! 1. A machine that has acknowledged a claim on version v accepts only later versions. Otherwise it could fetch v again from an
//!    owner that the claim has not reached yet, and keep a copy beside the new writer ([`Machine::awaits_claim`]).
//! 2. A machine guesses that a claimant is the next owner, but passes on only confirmed owners, and never guesses itself. Each
//!    former owner knows a later one, so a search for the owner ends.
use std::sync::Arc;

use distlab_sim::{Cx, NodeId};

use super::config::Kind;
use super::diff::Diff;
use super::log::Event;
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame};
use super::message::{Answer, Change, Fetched, Msg, Place, Sent, Tag};
use super::requests::What;

impl Machine {
    /// Whether this machine is about to write to a page, if it is given it.
    pub(super) fn claims(&self, page: u32) -> bool {
        matches!(&self.pending, Some(pending) if matches!(pending.what, What::Claim(it, ..) if it == page))
    }

    /// Returns `true` if this machine owns the page and the asker has acknowledged a claim that has not arrived here yet.
    pub(super) fn awaits_claim(&self, wanted: &Sent) -> bool {
        let page = &self.memory.pages[wanted.page as usize];
        page.home == self.me && wanted.version > page.version.max(page.claimed)
    }

    /// Gets the last version of a page, or the right to write the next one.
    pub(super) fn catch_up(&mut self, cx: &mut Cx<'_, Self>, number: u32, write: bool) -> Provided {
        let page = &self.memory.pages[number as usize];
        let (home, version) = (page.home, page.version);
        if page.access == Access::None {
            // The owner keeps the versions that others had. Here who asks brings its own, which weighs nothing.
            let content = (!page.frame.is_missing()).then(|| page.frame.content());
            let version = version.max(page.claimed);
            let tag = self.begin(cx, What::Fetch(number, false), [home].into());
            self.say(cx, home, Msg::Fetch(tag, Arc::new(Sent { page: number, version, content })));
            return Provided::Awaited;
        }
        let others = self.config.others(self.me);
        let tag = self.begin(cx, What::Claim(number, home == self.me, home), others.clone().collect());
        for other in others {
            self.say(cx, other, Msg::Invalidate(tag, Place { page: number, write, whole: false, version }));
        }
        Provided::Awaited
    }

    /// Somebody wants to write to a page.
    pub(super) fn on_invalidate(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, place: Place) {
        if self.config.protocol == Kind::Ivy {
            return self.give_up(cx, from, tag, place);
        }
        let (me, claims) = (self.me, self.claims(place.page));
        if let Some(What::Fetch(page, is_old)) = self.pending.as_mut().map(|it| &mut it.what)
            && *page == place.page
        {
            *is_old = true; // what is on its way may be of before
        }
        let page = &mut self.memory.pages[place.page as usize];
        let is_last = page.version == place.version;
        let granted = page.home == me && !claims && is_last && page.access == Access::Read;
        if granted || (page.home != me && page.version <= place.version) {
            page.access = Access::None;
            // Of several who want to write the same version, the owner knows who does, and the others are asked in vain.
            if granted {
                page.set_owner(tag.machine);
            } else if !claims && page.claimed <= place.version {
                page.guess_owner(tag.machine);
            }
            page.claimed = page.claimed.max(place.version + 1);
        }
        let answer = Answer { page: place.page, granted, owner: page.last_owner() };
        self.say(cx, from, Msg::Invalidated(tag, answer));
    }

    /// Another machine does not read a page any more.
    pub(super) fn on_invalidated(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, answer: Answer) {
        if self.config.protocol == Kind::Ivy {
            return self.given_up(cx, from, tag, answer.page);
        }
        if !self.awaits(tag) {
            return;
        }
        let owner = self.memory.pages[answer.page as usize].home;
        if let Some(What::Claim(_, granted, next)) = self.pending.as_mut().map(|it| &mut it.what)
            && from == owner
        {
            (*granted, *next) = (answer.granted, answer.owner);
        }
        if self.heard(from)
            && let Some(What::Claim(number, granted, next)) = self.end(cx)
        {
            let page = &mut self.memory.pages[number as usize];
            page.access = if granted { Access::Write } else { Access::None };
            page.set_owner(if granted { self.me } else { next });
            page.claimed = page.claimed.max(page.version + 1);
            self.memory.log.push(Event::Own(number));
            self.go_on(cx);
        }
    }

    /// Somebody wants the last version of a page.
    pub(super) fn on_fetch(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, sent: &Sent) {
        let page = &mut self.memory.pages[sent.page as usize];
        let (owner, mut change) = (page.last_owner(), Change::Elsewhere);
        if owner == self.me {
            page.version = page.version.max(page.claimed); // it may have claimed the page and then not written
            page.access = Access::Read;
            change = match &sent.content {
                Some(old) => Change::Diff(Arc::new(Diff::between(&old.to_vec(), &page.frame.bytes(), 0))),
                None => Change::Whole(page.frame.content()),
            };
            self.counts.diffs += u64::from(sent.content.is_some());
        }
        let fetched = Fetched { page: sent.page, owner, version: page.version, change };
        self.say(cx, tag.machine, Msg::Fetched(tag, Arc::new(fetched)));
    }

    /// The last version of a page is here, or somewhere else.
    pub(super) fn on_fetched(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, fetched: &Fetched) {
        if !self.awaits(tag) {
            return;
        }
        let Some(What::Fetch(number, is_old)) = self.end(cx) else { return };
        match &fetched.change {
            _ if is_old => {}
            Change::Elsewhere => {
                let page = &mut self.memory.pages[number as usize];
                page.guess_owner(if fetched.owner == self.me { page.last_owner() } else { fetched.owner });
            }
            change => {
                match change {
                    Change::Diff(diff) => self.memory.apply(number, diff),
                    Change::Whole(content) => self.memory.replace(number, Frame::Shared(content.clone())),
                    Change::Elsewhere => {}
                }
                let page = &mut self.memory.pages[number as usize];
                (page.access, page.version) = (Access::Read, fetched.version);
                page.set_owner(fetched.owner);
            }
        }
        self.go_on(cx);
    }
}
