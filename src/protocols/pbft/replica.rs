//! A replica: agrees with the others on the order of requests, and carries them out.
//!
//! This file has what happens while the primary does its work; `views.rs` has what comes when it does not, and `missed.rs` how
//! a replica learns of what it has missed.
use std::sync::Arc;

use distlab_components::answered::Memory;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet, Span, Status};

use super::Node;
use super::config::{Config, Faces, Mutant};
use super::disk::{Slot, View, Write};
use super::message::{Certificate, Msg, NewView, Proposal, Request, Timer, ViewChange, digest};
use super::proof::{Proof, Said, prove};
use crate::replicas;

/// How many proposals for later views are kept until those begin.
const MOST_EARLY: usize = 1_024;

/// How many times longer than usual a replica waits at most for another primary, as a power of 2.
const MOST_DOUBLINGS: u32 = 4;

/// How often a replica asks in vain for what it may have missed, as long as nothing else happens.
const MOST_QUESTIONS: u32 = 3;

/// A replica. What it has agreed to is on its disk; what others have said is not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replica {
    /// How it is set up.
    pub config: Arc<Config>,
    /// The view that it works in, or waits for.
    #[serde(default)]
    pub view: View,
    /// How many requests it has carried out.
    #[serde(default)]
    pub executed: u64,
    /// What came of them.
    #[serde(default)]
    pub state: replicas::Replica,
    /// The number of the last proposal, as far as it is the primary.
    #[serde(default)]
    pub(super) last: u64,
    /// What others have said about numbers.
    #[serde(default)]
    pub(super) votes: SortedMap<u64, Votes>,
    /// Requests that are not carried out yet, one for each lane of a client.
    #[serde(default)]
    pub(super) pending: SortedMap<(NodeId, u32), Arc<Request>>,
    /// Proposals for views that have not begun here.
    #[serde(default)]
    pub(super) early: Vec<(u32, u64, Proposal)>,
    /// The latest view that every replica wants, and what it has.
    #[serde(default)]
    pub(super) changes: SortedMap<NodeId, Arc<ViewChange>>,
    /// What the present view began with.
    #[serde(default)]
    pub(super) begun: Option<Arc<NewView>>,
    /// The latest state of every replica, as it says.
    #[serde(default)]
    pub(super) checkpoints: SortedMap<NodeId, (u64, u64)>,
    /// Its own states that are not known yet to be those of others.
    #[serde(default)]
    pub(super) states: SortedMap<u64, replicas::Replica>,
    /// How many views have gone without a request being carried out.
    #[serde(default)]
    pub(super) failures: u32,
    /// How often it has asked again since something happened.
    #[serde(default)]
    pub(super) nudges: u32,
    /// Whether its timer is set.
    #[serde(default)]
    pub(super) waits: bool,
    /// The greatest number that every other replica has spoken of.
    #[serde(default)]
    pub(super) heard_of: SortedMap<NodeId, u64>,
    /// Its own name.
    #[serde(default)]
    id: NodeId,
    /// The number of requests by which the current checkpoint interval exceeds the configured one, for a large state.
    #[serde(default)]
    pub(super) extended: u64,
    /// The same for the interval that follows the stable checkpoint.
    #[serde(default)]
    pub(super) stable_extended: u64,
}

/// What replicas have said about a number: the latest of each.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Votes {
    prepares: SortedMap<NodeId, (u32, Proof)>,
    commits: SortedMap<NodeId, (u32, Proof)>,
}

impl Votes {
    /// Who has said something, of those that count.
    fn of(votes: &SortedMap<NodeId, (u32, Proof)>, said: (u32, Proof)) -> Vec<NodeId> {
        votes.iter().filter(|(_, it)| **it == said).map(|(node, _)| *node).collect()
    }

    /// Somebody says something; in one view the first word counts.
    fn note(votes: &mut SortedMap<NodeId, (u32, Proof)>, from: NodeId, said: (u32, Proof)) {
        if votes.get(&from).is_none_or(|it| it.0 < said.0) {
            votes.insert(from, said);
        }
    }
}

impl Replica {
    /// A replica before its first start.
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
            self.want_view(cx, self.view.number);
        } else if lives > 1 {
            self.ask_what_it_missed(cx);
            self.wait(cx);
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if let Msg::Request { request } = msg {
            return self.on_request(cx, from, request);
        }
        if !self.config.replicas.contains(&from) || self.is_two_faced(cx.id) {
            return;
        }
        match msg {
            Msg::PrePrepare { view, number, proposal } => {
                self.on_pre_prepare(cx, from, view, number, proposal);
            }
            Msg::Prepare { view, number, digest } => {
                self.hear_of(from, number);
                if self.concerns(cx, view, number) {
                    Votes::note(&mut self.votes.entry(number).or_default().prepares, from, (view, digest));
                    self.advance(cx, number);
                }
            }
            Msg::Commit { view, number, digest } => {
                self.hear_of(from, number);
                if self.concerns(cx, view, number) {
                    Votes::note(&mut self.votes.entry(number).or_default().commits, from, (view, digest));
                    self.advance(cx, number);
                }
            }
            Msg::Checkpoint { number, state } => self.on_checkpoint(cx, from, number, state),
            Msg::ViewChange { change } => self.on_view_change(cx, from, change),
            Msg::NewView { view } => self.on_new_view(cx, &view),
            Msg::Fetch { executed, stable, view } => self.on_fetch(cx, from, (executed, stable), view),
            Msg::Missed { missed } => self.on_missed(cx, &missed),
            Msg::Request { .. } | Msg::Reply { .. } => {}
        }
        self.wait(cx);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let Timer::Progress = timer else { return };
        self.waits = false;
        if !self.view.begun {
            self.on_no_new_view(cx);
        } else if self.nudges == 0 || self.pending.is_empty() {
            // Perhaps something got lost: there is no need to blame the primary at once.
            self.nudges += 1;
            self.say_again(cx);
            self.ask_what_it_missed(cx);
        } else {
            self.want_view(cx, self.view.number.saturating_add(1));
        }
        self.wait(cx);
    }

    pub(super) fn status(&self) -> Status {
        let role = match () {
            () if !self.view.begun => "waiting for a primary",
            () if self.leads(self.id) => "primary",
            () => "backup",
        };
        vec![
            ("role", role.into()),
            ("view", i64::from(self.view.number).into()),
            ("applied", (self.executed as i64).into()),
            ("pending", (self.pending.len() as i64).into()),
        ]
    }

    pub(super) fn leads(&self, id: NodeId) -> bool {
        self.view.begun && self.config.primary(self.view.number) == Some(id)
    }

    pub(super) fn send_all(&self, cx: &mut Cx<'_, Node>, msg: &Msg) {
        let own = cx.id;
        self.config.replicas.iter().filter(|it| **it != own).for_each(|it| cx.send(*it, msg.clone()));
    }

    /// Sets the timer, if there is something to wait for and it is not set.
    pub(super) fn wait(&mut self, cx: &mut Cx<'_, Node>) {
        let behind =
            self.votes.keys().next_back().is_some_and(|it| *it > self.executed) || self.is_outdated();
        let asks = behind && self.nudges < MOST_QUESTIONS;
        if !self.pending.is_empty() || !self.view.begun || asks {
            if !self.waits {
                self.waits = true;
                let usual = self.config.timeout << self.failures.min(MOST_DOUBLINGS);
                // Half of the time to ask again, half of it until there must be another primary.
                cx.arm(Timer::Progress, Span::exactly((usual / 2).max(1)));
            }
        } else if self.waits {
            self.waits = false;
            cx.disarm(Timer::Progress);
        }
    }

    /// Another replica speaks of a number: there may be something new to miss.
    pub(super) fn hear_of(&mut self, from: NodeId, number: u64) {
        let known = self.heard_of.entry(from).or_default();
        if number > *known {
            *known = number;
            if self.pending.is_empty() && self.view.begun {
                self.nudges = 0;
            }
        }
    }

    /// Something has happened: the time begins anew.
    pub(super) fn wait_anew(&mut self, cx: &mut Cx<'_, Node>) {
        (self.nudges, self.waits) = (0, false);
        cx.disarm(Timer::Progress);
        self.wait(cx);
    }

    // --- requests ------------------------------------------------------------------------------------------------

    fn on_request(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, request: Arc<Request>) {
        if !request.is_genuine() {
            return cx.note("nobody has asked that", 0);
        }
        let session = request.command.session;
        if self.is_two_faced(cx.id) {
            return self.deceive(cx, request);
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
        if self.leads(cx.id) {
            if known != Some(session.seq) {
                self.propose(cx, request);
            }
        } else if from == session.client
            && let Some(primary) = self.config.primary(self.view.number).filter(|it| *it != cx.id)
        {
            cx.send(primary, Msg::Request { request });
        }
        self.wait(cx);
    }

    pub(super) fn memory(&self) -> Memory {
        if self.config.breaks(Mutant::NoDedup) { Memory::Off } else { Memory::All }
    }

    /// The primary gives a request the next number, unless too much is open: then it waits for the next checkpoint.
    pub(super) fn propose(&mut self, cx: &mut Cx<'_, Node>, request: Arc<Request>) {
        if self.last >= self.high_water_mark(cx) {
            return;
        }
        self.last += 1;
        let (view, number, proposal) = (self.view.number, self.last, Some(request));
        // The message waits for the disk: a primary that forgot a proposal in a crash would give its number out again.
        self.accept(cx, number, proposal.clone());
        self.send_all(cx, &Msg::PrePrepare { view, number, proposal });
    }

    /// The primary proposes what has no number in this view.
    pub(super) fn propose_pending(&mut self, cx: &mut Cx<'_, Node>) {
        let of_view = cx.disk().slots.values().filter(|it| it.view == self.view.number);
        let proposed: SortedSet<Proof> = of_view.map(|it| digest(&it.proposal)).collect();
        let open: Vec<_> =
            self.pending.values().filter(|it| !proposed.contains(&it.proof)).cloned().collect();
        open.into_iter().for_each(|it| self.propose(cx, it));
    }

    // --- the three phases ----------------------------------------------------------------------------------------

    /// Whether something about a number is of use: not what is settled, nor what is too far ahead.
    fn concerns(&self, cx: &Cx<'_, Node>, view: u32, number: u64) -> bool {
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
        if !self.concerns(cx, view, number) || self.config.primary(view) != Some(from) {
            return;
        }
        if view > self.view.number || !self.view.begun {
            self.early.truncate(MOST_EARLY - 1);
            return self.early.push((view, number, proposal));
        }
        let genuine = proposal.as_ref().is_none_or(|it| it.is_genuine());
        if !genuine && !self.config.breaks(Mutant::TrustPrimary) {
            return cx.note("nobody has asked that", number);
        }
        // A new view starts after a checkpoint that may not be stable here yet. The numbers up to it are taken.
        let checkpointed = self.checkpoints.get(&cx.id).is_some_and(|it| number <= it.0);
        let committed = cx.disk().slots.get(&number).and_then(|it| it.committed.as_ref());
        if checkpointed && committed.is_some_and(|it| it.proposal != proposal) {
            return;
        }
        // What was proposed first in a view stays, whatever else the primary says.
        if cx.disk().slots.get(&number).is_none_or(|it| it.view != view) {
            self.accept(cx, number, proposal);
        }
    }

    /// A proposal of the primary, which counts as its word that it has prepared it.
    pub(super) fn accept(&mut self, cx: &mut Cx<'_, Node>, number: u64, proposal: Proposal) {
        let (view, digest) = (self.view.number, digest(&proposal));
        if let Some(request) = proposal.as_ref().filter(|_| number > self.executed) {
            let session = request.command.session;
            let known = self.pending.entry((session.client, session.lane)).or_insert_with(|| request.clone());
            if known.command.session.seq < session.seq {
                *known = request.clone();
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

    /// Looks whether enough others agree on a number by now.
    fn advance(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        if !self.view.begun {
            return;
        }
        let (view, quorum) = (self.view.number, self.config.quorum as usize);
        let Some(slot) = cx.disk().slots.get(&number).filter(|it| it.view == view) else { return };
        let (mut slot, digest) = (slot.clone(), digest(&slot.proposal));
        let votes = self.votes.entry(number).or_default();
        if slot.prepared.as_ref().is_none_or(|it| it.view != view) {
            let by = Votes::of(&votes.prepares, (view, digest));
            if by.len() < quorum {
                return;
            }
            Votes::note(&mut votes.commits, cx.id, (view, digest));
            let proofs = prove(Said::Prepare(view, number, digest), by);
            slot.prepared = Some(Certificate { view, proposal: slot.proposal.clone(), proofs });
            cx.write(Write::Slot(number, Some(Box::new(slot.clone()))));
            self.send_all(cx, &Msg::Commit { view, number, digest });
        }
        if slot.committed.is_none() {
            let by =
                self.votes.get(&number).map(|it| Votes::of(&it.commits, (view, digest))).unwrap_or_default();
            if by.len() < quorum {
                return;
            }
            let proofs = prove(Said::Commit(view, number, digest), by);
            slot.committed = Some(Certificate { view, proposal: slot.proposal.clone(), proofs });
            cx.write(Write::Slot(number, Some(Box::new(slot))));
            self.execute(cx, true);
        }
    }

    /// Carries out what has its turn, and answers, unless that was before the last crash.
    pub(super) fn execute(&mut self, cx: &mut Cx<'_, Node>, answers: bool) {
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
                if answers {
                    let (view, lane, seq) = (self.view.number, session.lane, session.seq);
                    cx.send(session.client, Msg::Reply { view, lane, seq, answer });
                }
            }
            if self.executed.is_multiple_of(self.interval()) {
                self.compare(cx);
            }
        }
        if self.executed > before && answers {
            self.failures = 0;
            self.wait_anew(cx);
        }
    }

    /// Says again what it has said about open numbers.
    fn say_again(&self, cx: &mut Cx<'_, Node>) {
        let view = self.view.number;
        // Beyond its last proposal a primary may have slots of a start of this view that a crash has cut short.
        let last = if self.leads(cx.id) { self.last } else { u64::MAX };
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
            match self.leads(cx.id) {
                true => self.send_all(cx, &Msg::PrePrepare { view, number, proposal }),
                false => self.send_all(cx, &Msg::Prepare { view, number, digest }),
            }
            if prepared {
                self.send_all(cx, &Msg::Commit { view, number, digest });
            }
        }
        // Without a common checkpoint there would soon be no numbers left.
        if let Some((number, state)) = self.checkpoints.get(&cx.id).copied()
            && number > cx.disk().stable.number
        {
            self.send_all(cx, &Msg::Checkpoint { number, state });
        }
        if let Some(primary) = self.config.primary(view).filter(|it| *it != cx.id) {
            self.pending.values().for_each(|it| cx.send(primary, Msg::Request { request: it.clone() }));
        }
    }

    // --- a primary that lies -------------------------------------------------------------------------------------

    /// Whether it is the primary that was set up to lie.
    pub(super) fn is_two_faced(&self, id: NodeId) -> bool {
        self.config.two_faced.is_some() && self.config.primary(0) == Some(id)
    }

    /// As soon as there are two requests, some get one as the first, and the others the other; and to each of them it swears that
    /// all agree. Afterwards nothing is heard of it.
    fn deceive(&mut self, cx: &mut Cx<'_, Node>, request: Arc<Request>) {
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
                Some(Faces::Second(nodes)) => nodes.contains(to),
                _ => cx.choose(2) == 1,
            };
            let proposal = Some(both[usize::from(second)].clone());
            let (view, number, digest) = (0, 1, digest(&proposal));
            cx.send(*to, Msg::PrePrepare { view, number, proposal });
            cx.send(*to, Msg::Commit { view, number, digest });
        }
        cx.note("is two-faced", 0);
    }
}
