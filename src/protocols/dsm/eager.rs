//! Eager release consistency with multiple writers. Before a release or a barrier, the writer sends its diffs
//! to all machines that have a copy, and waits for their acknowledgments.
//!
//! The home of a page serves the initial copies, and so tracks its copy set.
use std::sync::Arc;

use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::Start;
use super::diff::Diff;
use super::machine::{Machine, Phase};
use super::memory::Access;
use super::message::{Msg, Tag, TimestampedDiff};
use super::requests::RequestKind;

/// Diffs, each with its page number.
type Changes = Vec<(u32, Arc<Diff>)>;

/// Sort key for updates that arrive while their page is being fetched. They are applied after the fetched
/// data.
const APPLY_LAST: u64 = 1 << 63;

impl Machine {
    /// Returns the copy set of a page (the machines that have a copy), as far as it is known to this machine.
    pub(super) fn copies(&mut self, page: u32) -> &mut SortedSet<NodeId> {
        let (all, home) = (self.config.machines, self.memory.pages[page as usize].home);
        let first = match self.config.start {
            Start::Everywhere => (0..all).map(NodeId).collect(),
            Start::Divided | Start::First => SortedSet::from([home]),
        };
        self.copied.entry(page).or_insert(first)
    }

    /// Sends diffs of all dirty pages to their copy sets. Returns `false` if there was nothing to send.
    pub(super) fn flush_updates(&mut self, cx: &mut Cx<'_, Self>) -> bool {
        let mut dirty = std::mem::take(&mut self.memory.dirty);
        dirty.sort_unstable();
        let (me, mut changes) = (self.me, Changes::new());
        for number in dirty {
            self.memory.pages[number as usize].access = Access::Read;
            if self.copies(number).iter().all(|it| *it == me) {
                self.memory.pages[number as usize].twin = None; // no other machine has a copy
                continue;
            }
            let Some((_, diff)) = self.memory.take_diff(number) else { continue };
            self.counts.diffs += 1;
            if !diff.is_empty() {
                changes.push((number, Arc::new(diff)));
            }
        }
        self.send_updates(cx, changes, SortedMap::new())
    }

    /// Sends diffs to the members of each copy set that are not yet in `notified`. Returns `false` if there
    /// are none.
    fn send_updates(
        &mut self,
        cx: &mut Cx<'_, Self>,
        changes: Changes,
        mut notified: SortedMap<u32, SortedSet<NodeId>>,
    ) -> bool {
        let mut parts: SortedMap<NodeId, Changes> = SortedMap::new();
        for (page, diff) in &changes {
            let (copies, notified) = (self.copies(*page).clone(), notified.entry(*page).or_default());
            for machine in copies.into_iter().filter(|it| *it != self.me) {
                if notified.insert(machine) {
                    parts.entry(machine).or_default().push((*page, diff.clone()));
                }
            }
        }
        if parts.is_empty() {
            return false;
        }
        let tag =
            self.begin_request(cx, RequestKind::Update(changes, notified), parts.keys().copied().collect());
        for (machine, part) in parts {
            self.send_for_request(cx, machine, Msg::Update(tag, Arc::new(part)));
        }
        true
    }

    /// Applies the diffs of another machine, and acknowledges them with the copy sets of the pages whose home
    /// is here.
    pub(super) fn on_update(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, changes: &Changes) {
        let mut copies = Vec::new();
        for (page, diff) in changes {
            if !self.memory.pages[*page as usize].frame.is_missing() {
                self.memory.apply(*page, diff);
            } else if let Some(RequestKind::Diffs(wanted, _, diffs)) =
                self.pending.as_mut().map(|it| &mut it.what)
                && wanted == page
            {
                let order = APPLY_LAST + diffs.len() as u64;
                diffs.push(TimestampedDiff { order, machine: tag.machine, interval: 0, diff: diff.clone() });
            }
            if self.config.start != Start::Everywhere && self.memory.pages[*page as usize].home == self.me {
                copies.extend(self.copies(*page).iter().map(|it| (*page, *it)));
            }
        }
        self.send_for_request(cx, tag.machine, Msg::Updated(tag, Arc::new(copies)));
    }

    /// Handles an acknowledgment. After the last one, sends the diffs to newly discovered copies, or resumes
    /// the job.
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
        if self.record_response(from)
            && let Some(RequestKind::Update(changes, notified)) = self.end_request(cx)
            && !self.send_updates(cx, changes, notified)
        {
            self.phase = Phase::Told;
            self.advance(cx);
        }
    }
}
