//! The `single_writer` protocol: pages have versions, and only the owner may write the next one (lecture
//! notes, definition 8.3).
//!
//! ```text
//!  read    requester --Fetch--> owner --Fetched, with a diff--> requester           both may then read
//!  write   writer --Invalidate--> all others --Invalidated--> writer                the writer is then the owner
//! ```
//! Several machines may claim a page for writing at the same time. Only the owner can grant a claim, and it
//! grants only one. A machine whose claim is not granted learns the new owner from the response, and starts
//! again.
//!
//! Two rules keep this safe when messages are reordered:
//!
//! 1. A machine that has acknowledged a claim on version v accepts only later versions. Otherwise it could fetch v again from an
//!    owner that the claim has not reached yet, and keep a copy beside the new writer ([`Machine::awaits_claim`]).
//! 2. A machine guesses that a claimant is the next owner, but reports only confirmed owners to others, and
//!    never guesses itself. Each former owner can name a later one, so the search for the owner terminates.
use std::sync::Arc;

use distlab_sim::{Cx, NodeId};

use super::config::Kind;
use super::diff::Diff;
use super::log::Event;
use super::machine::{Machine, Provided};
use super::memory::{Access, Frame};
use super::message::{Answer, Change, Fetched, Msg, PageRequest, Sent, Tag};
use super::requests::RequestKind;

impl Machine {
    /// Returns `true` if this machine has an outstanding request (a claim) for the right to write a page.
    pub(super) fn claims(&self, page: u32) -> bool {
        matches!(&self.pending, Some(pending) if matches!(pending.what, RequestKind::Claim(it, ..) if it == page))
    }

    /// Returns `true` if this machine owns the page, and the requester has acknowledged a third machine's
    /// write claim that has not arrived here yet.
    pub(super) fn awaits_claim(&self, wanted: &Sent) -> bool {
        let page = &self.memory.pages[wanted.page as usize];
        page.home == self.me && wanted.version > page.version.max(page.claimed)
    }

    /// Fetches the latest version of a page or, if the local copy is readable, claims the right to write the
    /// next one.
    pub(super) fn fetch_or_claim(&mut self, cx: &mut Cx<'_, Self>, number: u32, write: bool) -> Provided {
        let page = &self.memory.pages[number as usize];
        let (home, version) = (page.home, page.version);
        if page.access == Access::None {
            // A real owner would keep the old versions to diff against. Here the requester sends its copy, at
            // no simulated cost.
            let content = (!page.frame.is_missing()).then(|| page.frame.content());
            let version = version.max(page.claimed);
            let tag = self.begin_request(cx, RequestKind::Fetch(number, false), [home].into());
            self.send_for_request(
                cx,
                home,
                Msg::Fetch(tag, Arc::new(Sent { page: number, version, content })),
            );
            return Provided::Awaited;
        }
        let others = self.config.others(self.me);
        let tag = self.begin_request(
            cx,
            RequestKind::Claim(number, home == self.me, home),
            others.clone().collect(),
        );
        for other in others {
            self.send_for_request(
                cx,
                other,
                Msg::Invalidate(tag, PageRequest { page: number, write, whole: false, version }),
            );
        }
        Provided::Awaited
    }

    /// Handles another machine's claim to write a page.
    pub(super) fn on_invalidate(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        tag: Tag,
        place: PageRequest,
    ) {
        if self.config.protocol == Kind::Ivy {
            return self.invalidate_copy(cx, from, tag, place);
        }
        let (me, claims) = (self.me, self.claims(place.page));
        if let Some(RequestKind::Fetch(page, is_outdated)) = self.pending.as_mut().map(|it| &mut it.what)
            && *page == place.page
        {
            *is_outdated = true; // the response in flight may be outdated
        }
        let page = &mut self.memory.pages[place.page as usize];
        let is_last = page.version == place.version;
        let granted = page.home == me && !claims && is_last && page.access == Access::Read;
        if granted || (page.home != me && page.version <= place.version) {
            page.access = Access::None;
            // Among concurrent claims on one version, only the owner knows the winner. Other machines guess.
            if granted {
                page.set_owner(tag.machine);
            } else if !claims && page.claimed <= place.version {
                page.guess_owner(tag.machine);
            }
            page.claimed = page.claimed.max(place.version + 1);
        }
        let answer = Answer { page: place.page, granted, owner: page.last_owner() };
        self.send_for_request(cx, from, Msg::Invalidated(tag, answer));
    }

    /// Handles the response to a claim. After the last one, takes ownership if the owner granted it.
    pub(super) fn on_invalidated(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, tag: Tag, answer: Answer) {
        if self.config.protocol == Kind::Ivy {
            return self.on_copy_invalidated(cx, from, tag, answer.page);
        }
        if !self.awaits(tag) {
            return;
        }
        let owner = self.memory.pages[answer.page as usize].home;
        if let Some(RequestKind::Claim(_, granted, next)) = self.pending.as_mut().map(|it| &mut it.what)
            && from == owner
        {
            (*granted, *next) = (answer.granted, answer.owner);
        }
        if self.record_response(from)
            && let Some(RequestKind::Claim(number, granted, next)) = self.end_request(cx)
        {
            let page = &mut self.memory.pages[number as usize];
            page.access = if granted { Access::Write } else { Access::None };
            page.set_owner(if granted { self.me } else { next });
            page.claimed = page.claimed.max(page.version + 1);
            self.memory.log.push(Event::Own(number));
            self.advance(cx);
        }
    }

    /// Responds to a fetch with a diff or the whole page or, if this machine is not the owner, with a later
    /// owner.
    pub(super) fn on_fetch(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, sent: &Sent) {
        let page = &mut self.memory.pages[sent.page as usize];
        let (owner, mut change) = (page.last_owner(), Change::Elsewhere);
        if owner == self.me && !page.frame.is_missing() {
            page.version = page.version.max(page.claimed); // the owner may have claimed the page without writing to it
            page.access = Access::Read;
            change = match &sent.content {
                Some(old) => Change::Diff(Arc::new(Diff::between(&old.to_vec(), &page.frame.bytes(), 0))),
                None => Change::Whole(page.frame.content()),
            };
            self.counts.diffs += u64::from(sent.content.is_some());
        }
        let fetched = Fetched { page: sent.page, owner, version: page.version, change };
        self.send_for_request(cx, tag.machine, Msg::Fetched(tag, Arc::new(fetched)));
    }

    /// Handles the response to a fetch: updates the page, or records the machine to try next.
    pub(super) fn on_fetched(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, fetched: &Fetched) {
        if !self.awaits(tag) {
            return;
        }
        let Some(RequestKind::Fetch(number, is_outdated)) = self.end_request(cx) else { return };
        match &fetched.change {
            _ if is_outdated => {}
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
        self.advance(cx);
    }
}
