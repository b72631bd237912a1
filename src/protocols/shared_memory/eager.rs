//! Pages that many write to, kept up to date by who has written: when a lock is given back, and before a barrier, what has
//! changed goes to all who have a copy, and they say that it is in.
//!
//! Whose copies there are knows the home of a page, where they come from.
use std::sync::Arc;

use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::Start;
use super::diff::Diff;
use super::machine::{Machine, Phase};
use super::memory::Access;
use super::message::{Dated, Msg, Tag};
use super::requests::What;

/// What has changed on some pages.
type Changes = Vec<(u32, Arc<Diff>)>;

/// What comes before a page is there goes in after it.
const LATER: u64 = 1 << 63;

impl Machine {
    /// Who has copies of a page, as far as this machine knows.
    pub(super) fn copies(&mut self, page: u32) -> &mut SortedSet<NodeId> {
        let (all, home) = (self.config.machines, self.memory.pages[page as usize].home);
        let first = match self.config.start {
            Start::Everywhere => (0..all).map(NodeId).collect(),
            Start::Divided | Start::First => SortedSet::from([home]),
        };
        self.copied.entry(page).or_insert(first)
    }

    /// Sends what was written to all who have a copy. False: nobody needs to know anything.
    pub(super) fn tell_all(&mut self, cx: &mut Cx<'_, Self>) -> bool {
        let mut dirty = std::mem::take(&mut self.memory.dirty);
        dirty.sort_unstable();
        let (me, mut changes) = (self.me, Changes::new());
        for number in dirty {
            self.memory.pages[number as usize].access = Access::Read;
            if self.copies(number).iter().all(|it| *it == me) {
                self.memory.pages[number as usize].twin = None; // nobody else needs to know what has changed
                continue;
            }
            let Some((_, diff)) = self.memory.take_diff(number) else { continue };
            self.counts.diffs += 1;
            if !diff.is_empty() {
                changes.push((number, Arc::new(diff)));
            }
        }
        self.tell(cx, changes, SortedMap::new())
    }

    /// Sends changes to all who have a copy and have not been told.
    fn tell(
        &mut self,
        cx: &mut Cx<'_, Self>,
        changes: Changes,
        mut told: SortedMap<u32, SortedSet<NodeId>>,
    ) -> bool {
        let mut parts: SortedMap<NodeId, Changes> = SortedMap::new();
        for (page, diff) in &changes {
            let (copies, told) = (self.copies(*page).clone(), told.entry(*page).or_default());
            for machine in copies.into_iter().filter(|it| *it != self.me) {
                if told.insert(machine) {
                    parts.entry(machine).or_default().push((*page, diff.clone()));
                }
            }
        }
        if parts.is_empty() {
            return false;
        }
        let tag = self.begin(cx, What::Update(changes, told), parts.keys().copied().collect());
        for (machine, part) in parts {
            self.say(cx, machine, Msg::Update(tag, Arc::new(part)));
        }
        true
    }

    /// Somebody has written to pages.
    pub(super) fn on_update(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, changes: &Changes) {
        let mut copies = Vec::new();
        for (page, diff) in changes {
            if !self.memory.pages[*page as usize].frame.is_missing() {
                self.memory.apply(*page, diff);
            } else if let Some(What::Diffs(wanted, _, diffs)) = self.pending.as_mut().map(|it| &mut it.what)
                && wanted == page
            {
                let order = LATER + diffs.len() as u64;
                diffs.push(Dated { order, machine: tag.machine, interval: 0, diff: diff.clone() });
            }
            if self.config.start != Start::Everywhere && self.memory.pages[*page as usize].home == self.me {
                copies.extend(self.copies(*page).iter().map(|it| (*page, *it)));
            }
        }
        self.say(cx, tag.machine, Msg::Updated(tag, Arc::new(copies)));
    }

    /// It is in.
    pub(super) fn on_updated(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        tag: Tag,
        copies: &[(u32, NodeId)],
    ) {
        if !self.awaits(tag) {
            return;
        }
        for (page, machine) in copies {
            self.copies(*page).insert(*machine);
        }
        if self.heard(from)
            && let Some(What::Update(changes, told)) = self.end(cx)
            && !self.tell(cx, changes, told)
        {
            self.phase = Phase::Told;
            self.go_on(cx);
        }
    }
}
