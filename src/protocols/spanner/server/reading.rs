//! Reads without locks: at the leader as of now, or at any replica in the past.
//!
//! A replica answers at a time when nothing more can come at that time or before: the log says so up to its safe time. A
//! leader that has a lease can promise more by itself, since nobody else gives stamps until the lease is over.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::store::Op;
use distlab_components::store::tablet::{Move, Record, Stamp};
use distlab_sim::{NodeId, Reading, Span, Time};

use super::moving::Whose;
use super::office::{Proposal, Stage};
use super::{Group, Shown, Turn};
use crate::raft;
use crate::spanner::config::Mutant;
use crate::spanner::message::{Msg, Query, Seen, Timer};

/// How far ahead of a leader's clock somebody may read at once, beside what clocks may differ.
const AHEAD: Time = 100_000_000;

/// What a replica can say to a read.
enum Look {
    /// This.
    Seen(Seen),
    /// Not yet.
    Wait,
    /// That is forgotten.
    Gone,
    /// Another group has to be asked.
    Elsewhere(Arc<Move>),
}

impl Group {
    /// Somebody wants to read.
    pub(super) fn on_query(&mut self, turn: &mut Turn<'_, '_>, from: NodeId, query: Arc<Query>) {
        if self.office.is_none() && !query.anywhere {
            return; // its leader is asked, too, or will be
        }
        let query = self.dated(turn, query);
        let is_same = |it: &(NodeId, Arc<Query>)| it.0 == from && it.1.number == query.number;
        self.waiting.retain(|it| !is_same(it));
        match self.look(turn, &query) {
            Look::Wait => {
                self.ask_for_promise(turn, query.at);
                self.waiting.push((from, query));
            }
            answer => {
                self.shown = show(turn, from, &query, answer).into_iter().collect();
            }
        }
    }

    /// Answers those who have waited long enough.
    pub(super) fn serve(&mut self, turn: &mut Turn<'_, '_>) {
        let mut shown = Vec::new();
        for (from, query) in std::mem::take(&mut self.waiting) {
            let query = self.dated(turn, query);
            match self.look(turn, &query) {
                Look::Wait => self.waiting.push((from, query)),
                answer => shown.extend(show(turn, from, &query, answer)),
            }
        }
        if !shown.is_empty() {
            self.shown = shown.into();
        }
    }

    /// A leader that could have a successor at any time, since it has asked for one, cannot know what was committed last.
    /// Its log can: so the read is as of now, like one of several groups. So is one of what is being written: it waits for
    /// those who have their stamps, and for nobody who comes later.
    fn dated(&self, turn: &Turn<'_, '_>, query: Arc<Query>) -> Arc<Query> {
        let is_late = || self.has_asked_for_a_successor() || self.is_being_written(&query);
        match turn.now().filter(|_| query.at.is_none() && is_late()) {
            Some(now) => Arc::new(Query { at: Some(now.latest()), ..(*query).clone() }),
            None => query,
        }
    }

    /// Whether somebody has a stamp for what he writes there, and it is not in the log yet.
    fn is_being_written(&self, query: &Query) -> bool {
        let Some(office) = &self.office else { return false };
        let stage = |key: &Arc<str>| Some(&office.members.get(&office.table.alone(key)?.txn)?.stage);
        query
            .keys
            .iter()
            .filter_map(stage)
            .any(|it| matches!(it, Stage::Prepared { .. } | Stage::Deciding { stamp: Some(_) }))
    }

    fn has_asked_for_a_successor(&self) -> bool {
        matches!(&self.server().role, raft::Role::Leader(leader) if leader.handed)
    }

    /// What there is to say to a read now.
    fn look(&mut self, turn: &mut Turn<'_, '_>, query: &Query) -> Look {
        match self.whose(turn, query.keys.iter()) {
            Whose::Ours => {}
            Whose::Unknown => return Look::Wait,
            Whose::Gone(to) => return Look::Elsewhere(to),
        }
        let tablet = self.tablet();
        if query.at.is_some_and(|at| at < tablet.horizon()) {
            return Look::Gone;
        }
        let careless = turn.breaks(Mutant::UnsafeTime);
        let safe = |key: &Arc<str>| if careless { tablet.highest() } else { tablet.safe_time_of(key) };
        let is_safe = query.at.is_some_and(|at| query.keys.iter().all(|key| at <= safe(key)));
        if !is_safe && !self.vouches(turn, query) {
            return Look::Wait;
        }
        let at = query.at.unwrap_or(Stamp::MAX);
        let mut values = Vec::with_capacity(query.keys.len());
        for key in query.keys.iter() {
            let version = self.tablet().get(key, at);
            if !turn.has_passed(version.stamp) && !turn.breaks(Mutant::ShowEarly) {
                self.wake_at(turn, version.stamp);
                return Look::Wait;
            }
            values.push(version.value);
        }
        let stamp = query.at.unwrap_or(self.tablet().committed());
        Look::Seen(Seen { number: query.number, group: turn.group, stamp, values })
    }

    /// Whether a leader can say that nothing more comes to these keys up to a time, or that has not come for everybody: then
    /// it keeps to that.
    fn vouches(&mut self, turn: &mut Turn<'_, '_>, query: &Query) -> bool {
        let Some(now) = turn.now() else { return false };
        if self.office.as_ref().is_none_or(|it| it.leaving.is_some()) {
            return false;
        }
        if query.at.is_some_and(|at| self.is_far_ahead(turn, at)) {
            return false;
        }
        let ahead = now.earliest().saturating_sub(turn.cx.now());
        let needed = query.at.unwrap_or(now.earliest());
        if self.has_asked_for_a_successor() && !turn.breaks(Mutant::IgnoreLease) {
            let promising = self.office.as_ref().and_then(|it| it.promising);
            if promising.is_none_or(|it| it < needed) {
                self.promise(turn, needed.max(now.latest()), false);
            }
            return false; // the log will say it
        }
        if !self.is_leased(turn, needed, ahead) {
            let lease = Reading::try_from(turn.config.lease).unwrap_or(Reading::MAX);
            match needed.saturating_sub(lease) {
                later if later > now.earliest() => self.wake_at(turn, later),
                _ => self.confirm(turn),
            }
            return false;
        }
        let careless = turn.breaks(Mutant::UnsafeTime);
        let Some(office) = &mut self.office else { return false };
        // Whoever reads as of now comes after all that has ended by now anywhere: what he misses gets a later stamp.
        office.last = office.last.max(query.at.unwrap_or(now.latest()));
        let writes = |key: &Arc<str>| match &office.members.get(&office.table.alone(key)?.txn)?.stage {
            Stage::Prepared { stamp, .. } if !careless => Some(query.at.is_none_or(|at| *stamp <= at)),
            Stage::Deciding { stamp: Some(stamp) } => Some(query.at.is_none_or(|at| *stamp <= at)),
            _ => None,
        };
        !query.keys.iter().any(|key| writes(key) == Some(true))
    }

    /// Whether a time is further ahead than clocks may be. Who asks for it has to wait until it is nearer: if the leader kept
    /// to it now, all who write would wait instead.
    fn is_far_ahead(&mut self, turn: &mut Turn<'_, '_>, at: Stamp) -> bool {
        let Some(now) = turn.now() else { return false };
        let near = AHEAD.saturating_add(now.commit_wait());
        if at <= now.latest().saturating_add_unsigned(near) {
            return false;
        }
        self.wake_at(turn, at.saturating_sub_unsigned(near.saturating_add(now.commit_wait())));
        true
    }

    /// Whether nobody else can have been elected by some time, as far as TrueTime knows.
    fn is_leased(&self, turn: &Turn<'_, '_>, at: Stamp, ahead: Reading) -> bool {
        let Some(disk) = turn.cx.disk().groups.get(&turn.group) else { return false };
        let until = self.server().lease_until(turn.cx.id, disk);
        until.is_some_and(|until| at < until.saturating_add(ahead)) || turn.breaks(Mutant::IgnoreLease)
    }

    /// Begins a round that renews the lease, and by which followers hear what is committed.
    pub(super) fn confirm(&mut self, turn: &mut Turn<'_, '_>) {
        let Some(office) = self.office.as_mut().filter(|it| !it.confirming) else { return };
        office.confirming = true;
        let call = raft::Call::Read { op: Op::Read, mode: raft::ReadMode::ReadIndex };
        self.ask(turn, Proposal::Confirm, call);
    }

    /// A replica that is not safe yet has its leader promise that nothing earlier comes.
    fn ask_for_promise(&self, turn: &mut Turn<'_, '_>, at: Option<Stamp>) {
        let (Some(stamp), Some(leader)) = (at, self.server().leader) else { return };
        if leader != turn.cx.id {
            turn.cx.send_at_once(leader, Msg::Behind { group: turn.group, stamp });
        }
    }

    /// A replica needs a promise, or has not heard of it.
    pub(super) fn on_behind(&mut self, turn: &mut Turn<'_, '_>, stamp: Stamp) {
        let Some(now) = turn.now() else { return };
        let highest = self.tablet().highest();
        if highest < stamp && self.is_far_ahead(turn, stamp) {
            return; // it is asked again
        }
        let ahead = now.earliest().saturating_sub(turn.cx.now());
        let is_leased = self.is_leased(turn, stamp, ahead);
        let Some(office) = self.office.as_ref().filter(|it| it.leaving.is_none()) else { return };
        if highest >= stamp || !is_leased {
            self.confirm(turn);
        } else if office.promising.is_none_or(|it| it < stamp) {
            self.promise(turn, stamp.max(now.latest()), true);
        }
    }

    /// It is time to promise that nothing earlier comes: so replicas can answer though nobody writes.
    pub(super) fn on_promise(&mut self, turn: &mut Turn<'_, '_>) {
        let (Some(every), Some(office)) = (turn.config.promise, &self.office) else { return };
        let leaves = office.leaving.is_some();
        turn.cx.arm(Timer::Promise(turn.group), Span::exactly(every));
        if let Some(now) = turn.now().filter(|_| !leaves) {
            self.promise(turn, now.latest(), false);
        }
    }

    /// Writes a promise. What is older than versions are kept goes with it.
    fn promise(&mut self, turn: &mut Turn<'_, '_>, stamp: Stamp, wanted: bool) {
        let Some(office) = &mut self.office else { return };
        let stamp = stamp.max(office.last.saturating_add(1));
        office.last = stamp;
        office.promising = Some(stamp);
        let horizon = stamp.saturating_sub_unsigned(turn.config.keep);
        self.propose(turn, Record::Promise { stamp, horizon }, Proposal::Promise(wanted));
    }

    /// The transactions that it has to do with.
    pub fn transactions(&self) -> impl Iterator<Item = Txn> + '_ {
        self.office.iter().flat_map(|it| it.members.keys().copied())
    }
}

/// Tells a client what it asked for; what it was shown, for whoever watches.
fn show(turn: &mut Turn<'_, '_>, to: NodeId, query: &Query, answer: Look) -> Option<Shown> {
    match answer {
        Look::Seen(seen) => {
            // Whoever reads as of now has seen all that was over by now.
            let now = turn.now().filter(|_| query.at.is_none()).map_or(seen.stamp, |now| now.earliest());
            let shown = Shown { keys: query.keys.clone(), at: seen.stamp.max(now) };
            turn.cx.send_at_once(to, Msg::Seen(Arc::new(seen)));
            Some(shown)
        }
        Look::Gone => {
            turn.cx.send_at_once(to, Msg::Gone { number: query.number });
            None
        }
        Look::Elsewhere(it) => {
            turn.cx.send_at_once(to, Msg::Moved(it));
            None
        }
        Look::Wait => None,
    }
}
