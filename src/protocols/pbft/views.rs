//! When the primary does not do its work: another view begins, with all that may have been carried out in earlier ones.
//!
//! ```text
//!   begun --a request takes too long, or more want another view than can lie [want_view]--> waiting
//!     ^                                                                                       |  |
//!     |                                                   enough want it, and nobody leads it '--'
//!     '---- the new primary proves that enough want it, and what they have [begin_view] ------'
//! ```
use std::sync::Arc;

use distlab_sim::{Cx, NodeId, SortedMap};

use super::Node;
use super::config::{Config, Mutant};
use super::disk::{View, Write};
use super::message::{Certificate, Msg, NewView, Proposal, ViewChange, digest};
use super::proof::{Proof, Said};
use super::replica::Replica;

impl Replica {
    /// Works in no view until this one, or a later one, begins.
    pub(super) fn want_view(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        self.view = View { number, begun: false };
        self.failures += 1;
        cx.write(Write::View(self.view));
        cx.note("wants another view", number.into());
        let disk = cx.disk();
        let (stable, state) = (disk.stable.number, super::missed::hash(&disk.stable.state));
        let prepared = disk.slots.iter().filter_map(|(at, it)| Some((*at, it.prepared.clone()?))).collect();
        let proofs = (state, disk.stable.proofs.clone());
        let change = Arc::new(ViewChange { view: number, stable, proofs, prepared });
        self.changes.insert(cx.id, change.clone());
        self.send_all(cx, &Msg::ViewChange { change });
        self.wait_anew(cx);
        self.try_to_lead(cx);
    }

    /// No new primary yet: either it is none, or not enough want it.
    pub(super) fn on_no_new_view(&mut self, cx: &mut Cx<'_, Node>) {
        let number = self.view.number;
        // A replica that is ahead never comes back to this view, so it counts too.
        let want = self.changes.values().filter(|it| it.view >= number).count();
        if want >= self.config.quorum as usize && self.nudges > 0 {
            return self.want_view(cx, number.saturating_add(1));
        }
        self.nudges += 1;
        if let Some(change) = self.changes.get(&cx.id).filter(|it| it.view == number) {
            self.send_all(cx, &Msg::ViewChange { change: change.clone() });
        }
        self.ask_what_it_missed(cx);
    }

    pub(super) fn on_view_change(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, change: Arc<ViewChange>) {
        if self.changes.get(&from).is_some_and(|it| it.view >= change.view)
            || !self.config.is_possible(&change)
        {
            return;
        }
        if change.view <= self.view.number && self.view.begun {
            // It has missed that this view has begun.
            if let Some(view) = self.begun.clone().filter(|it| it.view >= change.view) {
                cx.send(from, Msg::NewView { view });
            }
        }
        self.changes.insert(from, change);
        // More than can lie want to go on from here: at least one of them has a reason.
        let later: Vec<u32> =
            self.changes.values().map(|it| it.view).filter(|it| *it > self.view.number).collect();
        if later.len() > self.config.faulty as usize
            && let Some(first) = later.into_iter().min()
        {
            return self.want_view(cx, first);
        }
        self.try_to_lead(cx);
    }

    /// Whose turn it is begins the view when enough want it.
    fn try_to_lead(&mut self, cx: &mut Cx<'_, Node>) {
        let view = self.view.number;
        if self.view.begun || self.config.primary(view) != Some(cx.id) {
            return;
        }
        let want = self.changes.iter().filter(|(_, it)| it.view == view);
        let changes: Vec<_> =
            want.map(|(from, it)| (*from, it.clone(), Proof::that(*from, &Said::Change(it)))).collect();
        if changes.len() >= self.config.quorum as usize {
            self.begin_view(cx, Arc::new(NewView { view, changes }), true);
        }
    }

    pub(super) fn on_new_view(&mut self, cx: &mut Cx<'_, Node>, new: &Arc<NewView>) {
        let is_new = new.view > self.view.number || new.view == self.view.number && !self.view.begun;
        if is_new && self.config.is_proven_view(new) {
            self.begin_view(cx, new.clone(), false);
        }
    }

    /// Enters a view, and with `announces` tells the other replicas once that is on disk.
    fn begin_view(&mut self, cx: &mut Cx<'_, Node>, new: Arc<NewView>, announces: bool) {
        self.view = View { number: new.view, begun: true };
        cx.note("view", new.view.into());
        let (base, agreed) = match self.config.breaks(Mutant::ForgetPrepared) {
            true => (self.executed, SortedMap::new()),
            false => what_is_left(&new),
        };
        self.begun = Some(new.clone());
        if base > cx.disk().stable.number {
            self.ask_what_it_missed(cx);
        }
        self.last = agreed.keys().last().copied().unwrap_or(base).max(self.executed);
        let stable = cx.disk().stable.number;
        // A primary records the view last: after a crash in between it must not lead without these proposals.
        if !announces {
            cx.write(Write::View(self.view));
        }
        for (number, proposal) in agreed.into_iter().filter(|it| it.0 > stable) {
            self.accept(cx, number, proposal);
        }
        if announces {
            cx.write(Write::View(self.view));
            self.send_all(cx, &Msg::NewView { view: new });
        }
        let view = self.view.number;
        let early = std::mem::take(&mut self.early);
        for (of, number, proposal) in early.into_iter().filter(|it| it.0 >= view) {
            match self.config.primary(of) {
                Some(primary) if primary != cx.id => {
                    self.on_message(cx, primary, Msg::PrePrepare { view: of, number, proposal });
                }
                _ => {}
            }
        }
        if self.leads(cx.id) {
            self.propose_pending(cx);
        }
        self.wait_anew(cx);
    }
}

impl Config {
    /// Whether enough have agreed on something, and it is something that may be carried out.
    pub(super) fn is_agreed<'a>(&self, said: Said<'a>, agreed: &Certificate) -> bool {
        agreed.proposal.as_ref().is_none_or(|it| it.is_genuine()) && self.is_proven(said, &agreed.proofs)
    }

    /// Whether a replica can have what it says it has.
    fn is_possible(&self, change: &ViewChange) -> bool {
        let (state, proofs) = &change.proofs;
        let is_stable = change.stable == 0 || self.is_proven(Said::Checkpoint(change.stable, *state), proofs);
        is_stable
            && change.prepared.iter().all(|(number, it)| {
                let said = Said::Prepare(it.view, *number, digest(&it.proposal));
                it.view < change.view && self.is_agreed(said, it)
            })
    }

    /// Whether enough want a view, and have what its primary says.
    fn is_proven_view(&self, new: &NewView) -> bool {
        let mut by: Vec<NodeId> = new.changes.iter().map(|it| it.0).collect();
        by.sort_unstable();
        by.dedup();
        by.len() >= self.quorum as usize
            && new.changes.iter().all(|(from, change, proof)| {
                let is_said = *proof == Proof::that(*from, &Said::Change(change));
                self.replicas.contains(from) && is_said && change.view == new.view && self.is_possible(change)
            })
    }
}

/// The last checkpoint of those who want a view, and what may have been agreed on since: of each number what was agreed on last;
/// nothing where there is a gap.
fn what_is_left(new: &NewView) -> (u64, SortedMap<u64, Proposal>) {
    let changes = || new.changes.iter().map(|(_, change, _)| change);
    let base = changes().map(|it| it.stable).max().unwrap_or(0);
    let mut latest: SortedMap<u64, &Certificate> = SortedMap::new();
    for (number, agreed) in changes().flat_map(|it| &it.prepared).filter(|it| it.0 > base) {
        let known = latest.entry(*number).or_insert(agreed);
        if known.view < agreed.view {
            *known = agreed;
        }
    }
    let last = latest.keys().last().copied().unwrap_or(base);
    let proposal = |number| latest.get(&number).and_then(|it| it.proposal.clone());
    (base, (base + 1..=last).map(|number| (number, proposal(number))).collect())
}
