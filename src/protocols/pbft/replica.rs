//! The PBFT replica: agrees with the other replicas on the order of requests, and executes them.
//!
//! This file contains the normal-case protocol. View changes are in `views.rs`; checkpoints and state
//! transfer are in `checkpoints.rs`.
use std::sync::Arc;

use distlab_components::answered::Memory;
use distlab_components::retransmission::WINDOW;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet, Span, Status};

use super::Node;
use super::config::{Config, Equivocation, Mutant};
use super::disk::{Slot, View, Write};
use super::message::{
    Certificate, Msg, NewView, Proposal, Request, Timer, ViewChange, digest, pending_name, request_name,
};
use super::proof::{Proof, Statement, prove};
use crate::replicas;

/// Maximum number of buffered pre-prepares for views that have not started yet.
const MAX_BUFFERED_PROPOSALS: usize = 1_024;

/// Maximum number of times that the view-change timeout is doubled.
const MAX_DOUBLINGS: u32 = 4;

/// Maximum number of state transfer requests that an idle replica sends without making progress.
const MAX_FETCHES: u32 = 3;

/// A PBFT replica. Its own votes and certificates are on disk; individual votes of other replicas are
/// volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replica {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The current view, or the view to which the replica is changing.
    #[serde(default)]
    pub view: View,
    /// Sequence number of the last executed request.
    #[serde(default)]
    pub executed: u64,
    /// The state machine after that request.
    #[serde(default)]
    pub state: replicas::Replica,
    /// On the primary, the last sequence number assigned.
    #[serde(default)]
    pub(super) last: u64,
    /// The prepare and commit votes received, by sequence number.
    #[serde(default)]
    pub(super) votes: SortedMap<u64, Votes>,
    /// The requests that have not been executed yet, at most one per client session (client and lane).
    #[serde(default)]
    pub(super) pending: SortedMap<(NodeId, u32), Arc<Request>>,
    /// Buffered pre-prepares for views that this replica has not entered, as view, sequence number and
    /// proposal.
    #[serde(default)]
    pub(super) early: Vec<(u32, u64, Proposal)>,
    /// The latest view-change message of each replica.
    #[serde(default)]
    pub(super) changes: SortedMap<NodeId, Arc<ViewChange>>,
    /// The new-view message that started the current view.
    #[serde(default)]
    pub(super) begun: Option<Arc<NewView>>,
    /// The latest checkpoint that each replica has announced, as sequence number and state hash.
    #[serde(default)]
    pub(super) checkpoints: SortedMap<NodeId, (u64, u64)>,
    /// This replica's checkpoints that are not stable yet.
    #[serde(default)]
    pub(super) states: SortedMap<u64, replicas::Replica>,
    /// Number of view changes since a request was last executed. Each doubles the timeout.
    #[serde(default)]
    pub(super) failures: u32,
    /// Number of retransmissions since the last progress.
    #[serde(default)]
    pub(super) nudges: u32,
    /// Whether the progress timer is running.
    #[serde(default)]
    pub(super) waits: bool,
    /// The highest sequence number that each other replica has mentioned.
    #[serde(default)]
    pub(super) heard_of: SortedMap<NodeId, u64>,
    /// The ID of this replica.
    #[serde(default)]
    id: NodeId,
    /// The number of requests by which the current checkpoint interval exceeds the configured one, for a large state.
    #[serde(default)]
    pub(super) extended: u64,
    /// Like `extended`, for the interval that follows the stable checkpoint.
    #[serde(default)]
    pub(super) stable_extended: u64,
    /// On the primary, the digests of the requests that wait at the high water mark, oldest first.
    #[serde(default)]
    backlog: Vec<Proof>,
}

/// The latest prepare and commit vote of each replica for one sequence number, as view and digest.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Votes {
    prepares: SortedMap<NodeId, (u32, Proof)>,
    commits: SortedMap<NodeId, (u32, Proof)>,
}

impl Votes {
    /// Returns the replicas that have cast this vote.
    fn of(votes: &SortedMap<NodeId, (u32, Proof)>, vote: (u32, Proof)) -> Vec<NodeId> {
        votes.iter().filter(|(_, it)| **it == vote).map(|(node, _)| *node).collect()
    }

    /// Records a vote. Only a replica's first vote in a view counts.
    fn note(votes: &mut SortedMap<NodeId, (u32, Proof)>, from: NodeId, vote: (u32, Proof)) {
        if votes.get(&from).is_none_or(|it| it.0 < vote.0) {
            votes.insert(from, vote);
        }
    }
}

impl Replica {
    /// Creates a replica that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            view: View::default(),
            executed: 0,
            state: replicas::Replica::default(),
            last: 0,
            votes: SortedMap::new(),
            pending: SortedMap::new(),
            early: Vec::new(),
            changes: SortedMap::new(),
            begun: None,
            checkpoints: SortedMap::new(),
            states: SortedMap::new(),
            failures: 0,
            nudges: 0,
            waits: false,
            heard_of: SortedMap::new(),
            id: NodeId::default(),
            extended: 0,
            stable_extended: 0,
            backlog: Vec::new(),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.id = cx.id;
        if self.config.breaks(Mutant::ForgetVotes) {
            cx.disk().slots.keys().copied().collect::<Vec<_>>().into_iter().for_each(|it| {
                cx.write(Write::Slot(it, None));
            });
        }
        let lives = cx.disk().lives + 1;
        cx.write(Write::Lives(lives));
        let disk = cx.disk();
        self.view = disk.view;
        self.executed = disk.stable.number;
        self.state = match disk.stable.number {
            0 => replicas::Replica::new(&self.config.machine),
            _ => disk.stable.state.clone(),
        };
        self.stable_extended = if disk.stable.number == 0 { 0 } else { self.extension(&self.state) };
        self.extended = self.stable_extended;
        self.last = disk.slots.keys().last().copied().unwrap_or(self.executed);
        self.execute(cx, false);
        if !self.view.begun {
            self.start_view_change(cx, self.view.number);
        } else if lives > 1 {
            self.request_state_transfer(cx);
            self.update_timer(cx);
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if matches!(msg, Msg::Request { .. } | Msg::ReadOnly { .. }) {
            cx.count_request();
        }
        match msg {
            Msg::Request { request } => return self.on_request(cx, from, request),
            Msg::ReadOnly { request } => return self.on_read_only(cx, &request),
            _ => {}
        }
        if !self.config.replicas.contains(&from) || self.is_two_faced(cx.id) {
            return;
        }
        match msg {
            Msg::PrePrepare { view, number, proposal } => {
                self.on_pre_prepare(cx, from, view, number, proposal);
            }
            Msg::Prepare { view, number, digest } => {
                self.observe_number(from, number);
                if self.is_in_window(cx, view, number) {
                    Votes::note(&mut self.votes.entry(number).or_default().prepares, from, (view, digest));
                    self.advance(cx, number);
                }
            }
            Msg::Commit { view, number, digest } => {
                self.observe_number(from, number);
                if self.is_in_window(cx, view, number) {
                    Votes::note(&mut self.votes.entry(number).or_default().commits, from, (view, digest));
                    self.advance(cx, number);
                }
            }
            Msg::Checkpoint { number, state } => self.on_checkpoint(cx, from, number, state),
            Msg::ViewChange { change } => self.on_view_change(cx, from, change),
            Msg::NewView { view } => self.on_new_view(cx, &view),
            Msg::Fetch { executed, stable, view } => self.on_fetch(cx, from, (executed, stable), view),
            Msg::Missed { missed } => self.on_missed(cx, &missed),
            Msg::Request { .. } | Msg::Reply { .. } | Msg::ReadOnly { .. } | Msg::ReadReply { .. } => {}
        }
        self.update_timer(cx);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let Timer::Progress = timer else { return };
        self.waits = false;
        if !self.view.begun {
            self.on_view_change_timeout(cx);
        } else if self.nudges == 0 || self.pending.is_empty() {
            // A message may have been lost, so retransmit before suspecting the primary.
            self.nudges += 1;
            self.retransmit(cx);
            self.request_state_transfer(cx);
        } else {
            self.start_view_change(cx, self.view.number.saturating_add(1));
        }
        self.update_timer(cx);
    }

    pub(super) fn status(&self) -> Status {
        let role = match () {
            () if !self.view.begun => "waiting for a primary",
            () if self.is_primary(self.id) => "primary",
            () => "backup",
        };
        vec![
            ("role", role.into()),
            ("view", i64::from(self.view.number).into()),
            ("applied", (self.executed as i64).into()),
            ("pending", (self.pending.len() as i64).into()),
        ]
    }

    pub(super) fn is_primary(&self, id: NodeId) -> bool {
        self.view.begun && self.config.primary(self.view.number) == Some(id)
    }

    pub(super) fn send_all(&self, cx: &mut Cx<'_, Node>, msg: &Msg) {
        let own = cx.id;
        self.config.replicas.iter().filter(|it| **it != own).for_each(|it| cx.send(*it, msg.clone()));
    }

    /// Starts the progress timer if the replica is waiting for something, and stops it otherwise.
    pub(super) fn update_timer(&mut self, cx: &mut Cx<'_, Node>) {
        let behind =
            self.votes.keys().next_back().is_some_and(|it| *it > self.executed) || self.is_outdated();
        let should_fetch = behind && self.nudges < MAX_FETCHES;
        if !self.pending.is_empty() || !self.view.begun || should_fetch {
            if !self.waits {
                self.waits = true;
                let timeout = self.config.timeout << self.failures.min(MAX_DOUBLINGS);
                // Retransmit after half of the timeout, and start a view change after the second half.
                cx.serving_nothing().arm(Timer::Progress, Span::exactly((timeout / 2).max(1)));
            }
        } else if self.waits {
            self.waits = false;
            cx.disarm(Timer::Progress);
        }
    }

    /// Records that a replica has mentioned a sequence number. A new maximum re-enables state transfer
    /// requests.
    pub(super) fn observe_number(&mut self, from: NodeId, number: u64) {
        let known = self.heard_of.entry(from).or_default();
        if number > *known {
            *known = number;
            if self.pending.is_empty() && self.view.begun {
                self.nudges = 0;
            }
        }
    }

    /// Restarts the progress timer after progress has been made.
    pub(super) fn restart_timer(&mut self, cx: &mut Cx<'_, Node>) {
        (self.nudges, self.waits) = (0, false);
        cx.disarm(Timer::Progress);
        self.update_timer(cx);
    }

    // --- requests ------------------------------------------------------------------------------------------------

    fn on_request(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, request: Arc<Request>) {
        if !request.is_genuine() {
            return cx.note("unauthenticated request", 0);
        }
        let session = request.command.session;
        if self.is_two_faced(cx.id) {
            return self.equivocate(cx, request);
        }
        if let Some(answer) = self.state.recall(&session, self.memory()) {
            let view = self.view.number;
            return cx
                .send(session.client, Msg::Reply { view, lane: session.lane, seq: session.seq, answer });
        }
        let lane = (session.client, session.lane);
        let known = self.pending.get(&lane).map(|it| it.command.session.seq);
        if known.is_some_and(|it| it > session.seq) {
            return;
        }
        self.pending.insert(lane, request.clone());
        if known != Some(session.seq) {
            cx.park(pending_name(request.proof));
        }
        if self.is_primary(cx.id) {
            if known != Some(session.seq) {
                self.propose(cx, request);
            }
        } else if from == session.client
            && let Some(primary) = self.config.primary(self.view.number).filter(|it| *it != cx.id)
        {
            cx.send(primary, Msg::Request { request });
        }
        self.update_timer(cx);
    }

    /// Answers a read from the current state, which contains only committed requests.
    fn on_read_only(&self, cx: &mut Cx<'_, Node>, request: &Request) {
        if !request.is_genuine() {
            return cx.note("unauthenticated request", 0);
        }
        if let replicas::Effect::Op(op) = &request.command.effect
            && !self.is_two_faced(cx.id)
        {
            let (session, answer) = (request.command.session, self.state.machine.query(op));
            let (lane, seq, executed) = (session.lane, session.seq, self.executed);
            // The reply waits for the disk, so that a restart cannot take this replica back to an older state.
            cx.send(session.client, Msg::ReadReply { lane, seq, executed, answer });
        }
    }

    pub(super) fn memory(&self) -> Memory {
        if self.config.breaks(Mutant::NoDedup) { Memory::Off } else { Memory::All }
    }

    /// Assigns the next sequence number to a request. At the high water mark, the request waits for the next
    /// stable checkpoint.
    pub(super) fn propose(&mut self, cx: &mut Cx<'_, Node>, request: Arc<Request>) {
        if self.last >= self.high_water_mark(cx) {
            return self.backlog.push(request.proof);
        }
        self.last += 1;
        let (view, number, proposal) = (self.view.number, self.last, Some(request));
        // Write before sending: a primary that lost a proposal in a crash would assign its sequence number
        // again.
        self.accept(cx, number, proposal.clone());
        self.send_all(cx, &Msg::PrePrepare { view, number, proposal });
    }

    /// Proposes all pending requests that have no sequence number in this view, first those of the backlog in
    /// their order. They have waited for `reason`.
    pub(super) fn propose_pending(&mut self, cx: &mut Cx<'_, Node>, reason: &str) {
        let of_view = cx.disk().slots.values().filter(|it| it.view == self.view.number);
        let proposed: SortedSet<Proof> = of_view.map(|it| digest(&it.proposal)).collect();
        let mut open: Vec<_> =
            self.pending.values().filter(|it| !proposed.contains(&it.proof)).cloned().collect();
        let turns: SortedMap<Proof, usize> = self.backlog.drain(..).zip(0..).collect();
        open.sort_by_cached_key(|request| turns.get(&request.proof).copied().unwrap_or(usize::MAX));
        for request in open {
            self.propose(&mut cx.serving([request_name(request.proof)], reason), request);
        }
    }

    // --- the three phases ----------------------------------------------------------------------------------------

    /// Returns `true` if the view is not outdated and the sequence number is between the water marks.
    fn is_in_window(&self, cx: &Cx<'_, Node>, view: u32, number: u64) -> bool {
        let stable = cx.disk().stable.number;
        view >= self.view.number && number > stable && number <= self.high_water_mark(cx)
    }

    fn on_pre_prepare(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        view: u32,
        number: u64,
        proposal: Proposal,
    ) {
        if !self.is_in_window(cx, view, number) || self.config.primary(view) != Some(from) {
            return;
        }
        if view > self.view.number || !self.view.begun {
            self.early.truncate(MAX_BUFFERED_PROPOSALS - 1);
            return self.early.push((view, number, proposal));
        }
        let genuine = proposal.as_ref().is_none_or(|it| it.is_genuine());
        if !genuine && !self.config.breaks(Mutant::TrustPrimary) {
            return cx.note("unauthenticated request", number);
        }
        // A new view starts after a checkpoint that may not be stable here yet. Sequence numbers up to it
        // must not be reassigned.
        let checkpointed = self.checkpoints.get(&cx.id).is_some_and(|it| number <= it.0);
        let committed = cx.disk().slots.get(&number).and_then(|it| it.committed.as_ref());
        if checkpointed && committed.is_some_and(|it| it.proposal != proposal) {
            return;
        }
        // The first proposal accepted for a sequence number in a view is final.
        if cx.disk().slots.get(&number).is_none_or(|it| it.view != view) {
            self.accept(cx, number, proposal);
        }
    }

    /// Accepts a pre-prepare, which also counts as the primary's prepare vote. A backup then broadcasts its
    /// own prepare.
    pub(super) fn accept(&mut self, cx: &mut Cx<'_, Node>, number: u64, proposal: Proposal) {
        let (view, digest) = (self.view.number, digest(&proposal));
        if let Some(request) = proposal.as_ref().filter(|_| number > self.executed) {
            let session = request.command.session;
            let lane = (session.client, session.lane);
            if self.pending.get(&lane).is_none_or(|known| known.command.session.seq < session.seq) {
                self.pending.insert(lane, request.clone());
                cx.park(pending_name(request.proof));
            }
        }
        let old = cx.disk().slots.get(&number).cloned();
        let (prepared, committed) = old.map_or((None, None), |it| (it.prepared, it.committed));
        cx.write(Write::Slot(number, Some(Box::new(Slot { view, proposal, prepared, committed }))));
        let votes = self.votes.entry(number).or_default();
        let primary = self.config.primary(view);
        primary.into_iter().chain([cx.id]).for_each(|it| {
            Votes::note(&mut votes.prepares, it, (view, digest));
        });
        if primary != Some(cx.id) {
            self.send_all(cx, &Msg::Prepare { view, number, digest });
        }
        self.advance(cx, number);
    }

    /// Moves a log entry to prepared, and then to committed, as soon as it has a quorum of votes.
    fn advance(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        if !self.view.begun {
            return;
        }
        let (view, quorum) = (self.view.number, self.config.quorum as usize);
        let Some(slot) = cx.disk().slots.get(&number).filter(|it| it.view == view) else { return };
        let (digest, is_committed) = (digest(&slot.proposal), slot.committed.is_some());
        let votes = self.votes.entry(number).or_default();
        if slot.prepared.as_ref().is_none_or(|it| it.view != view) {
            let by = Votes::of(&votes.prepares, (view, digest));
            if by.len() < quorum {
                return;
            }
            Votes::note(&mut votes.commits, cx.id, (view, digest));
            let proofs = prove(Statement::Prepare(view, number, digest), by);
            let mut slot = slot.clone();
            slot.prepared = Some(Certificate { view, proposal: slot.proposal.clone(), proofs });
            cx.write(Write::Slot(number, Some(Box::new(slot))));
            self.send_all(cx, &Msg::Commit { view, number, digest });
        }
        if !is_committed {
            let by =
                self.votes.get(&number).map(|it| Votes::of(&it.commits, (view, digest))).unwrap_or_default();
            if by.len() < quorum {
                return;
            }
            let proofs = prove(Statement::Commit(view, number, digest), by);
            let Some(mut slot) = cx.disk().slots.get(&number).cloned() else { return };
            slot.committed = Some(Certificate { view, proposal: slot.proposal.clone(), proofs });
            cx.write(Write::Slot(number, Some(Box::new(slot))));
            self.execute(&mut cx.serving([request_name(digest)], "replication"), true);
        }
    }

    /// Executes the committed requests in order. `send_replies` is `false` when the log is replayed after a
    /// restart.
    pub(super) fn execute(&mut self, cx: &mut Cx<'_, Node>, send_replies: bool) {
        let before = self.executed;
        while let Some(agreed) = cx.disk().slots.get(&(self.executed + 1)).and_then(|it| it.committed.clone())
        {
            self.executed += 1;
            if let Some(request) = agreed.proposal {
                let session = request.command.session;
                let answer = self.state.apply(&request.command, self.memory(), Clone::clone);
                let lane = (session.client, session.lane);
                if self.pending.get(&lane).is_some_and(|it| it.command.session.seq <= session.seq) {
                    self.pending.remove(&lane);
                }
                if send_replies {
                    let (view, lane, seq) = (self.view.number, session.lane, session.seq);
                    let cx = &mut cx.serving([request_name(request.proof)], "order");
                    cx.send(session.client, Msg::Reply { view, lane, seq, answer });
                }
            }
            if self.executed.is_multiple_of(self.interval()) {
                self.take_checkpoint(&mut cx.serving_nothing());
            }
        }
        if self.executed > before && send_replies {
            self.failures = 0;
            self.restart_timer(cx);
        }
    }

    /// Retransmits this replica's messages for all requests that have not been executed.
    fn retransmit(&self, cx: &mut Cx<'_, Node>) {
        let view = self.view.number;
        // A primary may have entries beyond `last`, from a start of this view that a crash interrupted.
        let last = if self.is_primary(cx.id) { self.last } else { u64::MAX };
        let open =
            cx.disk().slots.range(self.executed + 1..).filter(|(at, it)| it.view == view && **at <= last);
        let open: Vec<(u64, Proposal, bool)> = open
            .map(|(number, it)| {
                let prepared = it.prepared.as_ref().is_some_and(|it| it.view == view);
                (*number, it.proposal.clone(), prepared)
            })
            .collect();
        for (number, proposal, prepared) in open {
            let digest = digest(&proposal);
            let cx = &mut cx.serving([request_name(digest)], "retry");
            match self.is_primary(cx.id) {
                true => self.send_all(cx, &Msg::PrePrepare { view, number, proposal }),
                false => self.send_all(cx, &Msg::Prepare { view, number, digest }),
            }
            if prepared {
                self.send_all(cx, &Msg::Commit { view, number, digest });
            }
        }
        // Without a stable checkpoint, the sequence numbers below the high water mark would run out.
        if let Some((number, state)) = self.checkpoints.get(&cx.id).copied()
            && number > cx.disk().stable.number
        {
            self.send_all(cx, &Msg::Checkpoint { number, state });
        }
        if let Some(primary) = self.config.primary(view).filter(|it| *it != cx.id) {
            for request in self.pending.values().take(WINDOW).cloned() {
                cx.serving([request_name(request.proof)], "retry").send(primary, Msg::Request { request });
            }
        }
    }

    // --- an equivocating primary ---------------------------------------------------------------------------------

    /// Returns `true` if `id` is the primary that is configured to equivocate.
    pub(super) fn is_two_faced(&self, id: NodeId) -> bool {
        self.config.two_faced.is_some() && self.config.primary(0) == Some(id)
    }

    /// Equivocates once two requests are pending: proposes one to some backups and the other to the rest,
    /// both with sequence number 1 and each with a matching commit vote. The primary is silent afterwards.
    fn equivocate(&mut self, cx: &mut Cx<'_, Node>, request: Arc<Request>) {
        let session = request.command.session;
        self.pending.entry((session.client, session.lane)).or_insert(request);
        let [one, other] = &self.pending.values().cloned().collect::<Vec<_>>()[..] else { return };
        if self.last > 0 {
            return;
        }
        self.last = 1;
        let config = self.config.clone();
        let (both, own) = ([one.clone(), other.clone()], cx.id);
        for to in config.replicas.iter().filter(|it| **it != own) {
            let second = match &config.two_faced {
                Some(Equivocation::Second(nodes)) => nodes.contains(to),
                _ => cx.choose(2) == 1,
            };
            let proposal = Some(both[usize::from(second)].clone());
            let (view, number, digest) = (0, 1, digest(&proposal));
            let cx = &mut cx.serving([request_name(digest)], "batch");
            cx.send(*to, Msg::PrePrepare { view, number, proposal });
            cx.send(*to, Msg::Commit { view, number, digest });
        }
        cx.note("is two-faced", 0);
    }
}
