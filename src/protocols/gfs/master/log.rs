//! The log, and its copies with the shadows: whoever is told of a record may rely on all of them.
//!
//! A record is committed once every shadow that counts has it. A single shadow knows that when it gets the record. With several,
//! the master tells them, and they apply a record only then: otherwise a reader could see a record that a failover loses.
//!
//! A shadow that was away is sent everything, and then counts again. One that is promoted begins a new epoch: servers and the
//! other masters obey nobody of an earlier one any more.
use distlab_sim::{Reading, Time};

use super::*;
use crate::gfs::message::{Logs, Tag};

/// After so many records a checkpoint takes their place.
pub const MOST_RECORDS: u64 = 4_096;

/// Another master, and how much of the log it has.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Remote {
    node: NodeId,
    /// Whether it must have a record before anybody is told of it.
    counts: bool,
    /// Up to which record it has said that it has it; none: it has not spoken in this epoch.
    acked: Option<u64>,
    /// Up to which it was sent; none: nothing in this epoch.
    sent: Option<u64>,
    /// When the latest was sent that it has answered: until then there was no other master.
    #[serde(default)]
    heard: Option<Reading>,
}

impl Remote {
    pub fn new(node: NodeId, counts: bool) -> Self {
        Self { node, counts, acked: None, sent: None, heard: None }
    }
}

/// The progress of a shadow through a shipped log, as numbers of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Progress {
    /// The last record that is applied to its namespace.
    pub applied: u64,
    /// The last record that is known to be committed. Responses are held while this is below `applied`.
    pub committed: u64,
}

/// Returns the records after `after`; the whole log if that is `None`, or if a checkpoint has replaced some of them.
fn log_after(journal: &Journal, after: Option<u64>, at: Reading) -> Msg {
    let epoch = journal.epoch;
    Msg::Log(Arc::new(match after.filter(|it| *it >= journal.before) {
        Some(after) => {
            let records = journal.records.iter_from((after - journal.before) as usize).cloned().collect();
            Logs { epoch, journal: None, at, after, records }
        }
        None => {
            let whole = Some(Arc::new(journal.clone()));
            Logs { epoch, journal: whole, at, after: journal.last(), records: Vec::new() }
        }
    }))
}

impl Master {
    /// Up to which record everybody who counts has the log.
    pub(super) fn shipped(&self, cx: &Cx<'_, Node>) -> u64 {
        if let Some(elected) = &self.elected {
            // What a shadow knows is committed.
            return if self.leads { elected.committed(cx) } else { u64::MAX };
        }
        if let Some(progress) = self.progress {
            return progress.committed;
        }
        let counts = self.remotes.iter().filter(|it| it.counts);
        counts.map(|it| it.acked.unwrap_or(0)).min().unwrap_or(u64::MAX)
    }

    /// Whether nobody else can be the master, or not for long: then it may extend leases.
    pub(super) fn is_sole(&self, cx: &Cx<'_, Node>) -> bool {
        if self.config.breaks(Mutant::FormerMaster) {
            return true;
        }
        if let Some(elected) = &self.elected {
            return elected.committed(cx) > 0;
        }
        let recent = |at: Reading| cx.now().abs_diff(at) < self.doubt();
        self.remotes.iter().all(|it| !it.counts || it.heard.is_some_and(recent))
    }

    /// For how long a master may not have heard that a shadow was promoted.
    pub(super) fn doubt(&self) -> Time {
        let alone = self.config.masters.len() < 2 || self.elected.is_some();
        if alone { 0 } else { self.config.beat.saturating_mul(2) }
    }

    /// Whether every shadow that counts has said that it has no more than this master.
    pub(super) fn knows_its_log(&self) -> bool {
        self.remotes.iter().all(|it| !it.counts || it.acked.is_some())
    }

    /// Sends the other masters what they lack; or, `again`, also that it is the master still.
    pub(super) fn ship(&mut self, cx: &mut Cx<'_, Node>, again: bool) {
        if cx.disk().journal.records.len() as u64 > MOST_RECORDS {
            let old = &cx.disk().journal;
            let (before, checkpoint) = (old.last(), Arc::new(self.names.clone()));
            let journal = Journal { before, checkpoint, records: Chunked::default(), ..old.clone() };
            cx.write(Write::Journal(Arc::new(journal)));
        }
        if self.remotes.is_empty() {
            return;
        }
        let journal = cx.disk().journal.clone();
        let (last, at) = (journal.last(), cx.now());
        for remote in self.remotes.iter_mut().filter(|it| again || it.sent != Some(last)) {
            let after = remote.sent.replace(last);
            cx.send(remote.node, log_after(&journal, after, at));
        }
    }

    /// Returns, for each shadow, a message with the records that it has not acknowledged.
    pub(super) fn unacknowledged(&self, cx: &Cx<'_, Node>) -> impl Iterator<Item = (NodeId, Msg)> {
        self.remotes.iter().map(|it| (it.node, log_after(&cx.disk().journal, it.acked, cx.now())))
    }

    /// What was sent and not acknowledged may be lost.
    pub(super) fn ship_again(&mut self, cx: &mut Cx<'_, Node>) {
        let last = cx.disk().journal.last();
        self.remotes.iter_mut().filter(|it| it.acked != Some(last)).for_each(|it| it.sent = it.acked);
        self.ship(cx, true);
    }

    /// The master sends some of its log.
    pub(super) fn on_log(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, logs: &Logs) {
        let own = &cx.disk().journal;
        let (epoch, last) = (own.epoch, own.last());
        if logs.epoch < epoch {
            let master = own.master;
            return cx.send(from, Msg::Moved { epoch, master });
        }
        match &logs.journal {
            // One that has lost its disk does not make others forget.
            Some(journal) if logs.epoch == epoch && journal.last() < last => {
                let (journal, records) = (Some(Arc::new(own.clone())), Vec::new());
                return cx.send(
                    from,
                    Msg::Log(Arc::new(Logs { epoch, journal, at: logs.at, after: last, records })),
                );
            }
            // It has lost its disk, and a shadow has what was on it.
            Some(journal) if self.leads && logs.epoch == epoch => {
                if journal.last() > last {
                    self.names = journal.names();
                    cx.write(Write::Journal(journal.clone()));
                    self.take_over(cx);
                }
                return;
            }
            Some(journal) => {
                self.step_down(cx, logs.epoch);
                self.names = journal.names();
                self.places = Chunked::default(); // servers will tell
                cx.write(Write::Journal(journal.clone()));
                self.await_commit(cx);
            }
            None if logs.epoch == epoch && logs.after <= last => {
                let all = Progress { applied: last, committed: last };
                let committed = self.progress.get_or_insert(all).committed;
                for record in logs.records.iter().skip((last - logs.after) as usize) {
                    cx.write(Write::Record(record.clone()));
                }
                self.commit(cx, if self.has_several_shadows() { committed } else { u64::MAX });
            }
            None => return,
        }
        let last = cx.disk().journal.last();
        cx.send(from, Msg::Logged { epoch: logs.epoch, last, at: logs.at });
    }

    fn has_several_shadows(&self) -> bool {
        self.config.masters.len() > 2
    }

    /// Holds responses until the log is committed, after a shadow has rebuilt its namespace from all of it.
    pub(super) fn await_commit(&mut self, cx: &Cx<'_, Node>) {
        let applied = cx.disk().journal.last();
        self.progress = self.has_several_shadows().then_some(Progress { applied, committed: 0 });
        self.held.clear(); // they may rest on records that the new log lacks
    }

    /// Handles the master's notice that the log is committed up to record `last`.
    pub(super) fn on_committed(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32, last: u64) {
        let journal = &cx.disk().journal;
        if (journal.epoch, journal.master) == (epoch, from) {
            self.commit(cx, last);
        }
    }

    /// Applies the records up to `committed` on a shadow, and sends the responses that waited for them.
    fn commit(&mut self, cx: &mut Cx<'_, Node>, committed: u64) {
        let Some(before) = self.progress else { return };
        let (journal, committed) = (&cx.disk().journal, committed.max(before.committed));
        let applied = committed.min(journal.last()).max(before.applied);
        let pending = journal.records.iter_from(before.applied.saturating_sub(journal.before) as usize);
        pending.take((applied - before.applied) as usize).for_each(|it| self.follow(it));
        self.progress = Some(Progress { applied, committed });
        self.say_what_was_held(cx);
    }

    /// Carries out what another master has put in the log.
    pub(super) fn follow(&mut self, record: &Record) {
        self.names.apply(record);
        if let Record::Led { handle, .. } = record {
            self.set_holders(*handle, []); // who has that version, servers will tell
        }
    }

    /// Another master has the log up to a record.
    pub(super) fn on_logged(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        epoch: u32,
        has: u64,
        at: Reading,
    ) {
        let journal = &cx.disk().journal;
        let last = journal.last();
        if epoch != journal.epoch || has > last {
            return;
        }
        let before = self.shipped(cx).min(last);
        let Some(remote) = self.remotes.iter_mut().find(|it| it.node == from) else { return };
        remote.acked = remote.acked.max(Some(has));
        remote.heard = remote.heard.max(Some(at));
        if !remote.counts && has == last {
            remote.counts = true;
            let mut shadows = journal.shadows.clone();
            shadows.push(from);
            let journal = Journal { shadows, ..journal.clone() };
            cx.write(Write::Journal(Arc::new(journal)));
        }
        if self.has_several_shadows() {
            // The sender is told in any case: an earlier notice may have been lost.
            let committed = self.shipped(cx).min(last);
            for remote in self.remotes.iter().filter(|it| committed > before || it.node == from) {
                cx.send(remote.node, Msg::Logged { epoch, last: committed, at });
            }
        }
        self.say_what_was_held(cx);
    }

    /// What has waited for records that cannot be lost any more is said.
    pub(super) fn say_what_was_held(&mut self, cx: &mut Cx<'_, Node>) {
        if self.held.is_empty() {
            return;
        }
        let shipped = self.shipped(cx);
        while self.held.front().is_some_and(|it| it.0 <= shipped)
            && let Some((_, to, msg)) = self.held.pop_front()
        {
            cx.send(to, msg);
        }
    }

    /// A shadow becomes the master, and says so to everybody who obeyed the old one.
    pub(super) fn promote(&mut self, cx: &mut Cx<'_, Node>) {
        self.held.clear();
        self.commit(cx, u64::MAX);
        self.progress = None;
        let epoch = cx.disk().journal.epoch + 1;
        let journal = Journal { epoch, master: cx.id, shadows: Vec::new(), ..cx.disk().journal.clone() };
        cx.write(Write::Journal(Arc::new(journal)));
        self.take_over(cx);
        self.tell_of_office(cx);
    }

    /// Tells all servers who is the master now.
    pub(super) fn tell_of_office(&self, cx: &mut Cx<'_, Node>) {
        let epoch = cx.disk().epoch_of_log();
        for server in self.known.keys() {
            cx.send(*server, Msg::Moved { epoch, master: cx.id });
        }
    }

    /// Somebody wants something that only the master does.
    pub(super) fn redirect(&self, cx: &mut Cx<'_, Node>, from: NodeId, _: Tag) {
        let epoch = cx.disk().epoch_of_log();
        let elected = self.elected.as_ref().map(Elected::master);
        if let Some(master) = elected.unwrap_or(Some(cx.disk().journal.master)) {
            cx.send(from, Msg::Moved { epoch, master });
        }
    }
}
