//! Log shipping: replication of the operation log from the master to its shadows.
//!
//! A record is committed once every in-sync shadow has it. If there is only one shadow, it can apply a record
//! on arrival. With several shadows, each waits for the master's commit notice; otherwise a reader could see
//! a record that is lost in a failover.
//!
//! A shadow that is out of sync is sent the whole log, and then rejoins the in-sync set. A promoted shadow
//! starts a new epoch, and chunkservers and other masters then reject messages from earlier epochs.
use distlab_sim::{Reading, Time};

use super::*;
use crate::gfs::message::{Logs, Tag};

/// Number of records after which the log is compacted into a checkpoint.
pub const MAX_LOG_RECORDS: u64 = 4_096;

/// The master's view of the replication progress of one shadow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ShadowProgress {
    node: NodeId,
    /// Whether the shadow is in sync, so that a record is committed only when the shadow has it.
    counts: bool,
    /// Index of the last record that the shadow has acknowledged, or `None` if it has not responded in this
    /// epoch.
    acked: Option<u64>,
    /// Index of the last record sent to the shadow, or `None` if nothing was sent in this epoch.
    sent: Option<u64>,
    /// Send time, on the master's clock, of the latest message that the shadow has acknowledged. The shadow
    /// had not been promoted at that time.
    #[serde(default)]
    heard: Option<Reading>,
}

impl ShadowProgress {
    pub fn new(node: NodeId, counts: bool) -> Self {
        Self { node, counts, acked: None, sent: None, heard: None }
    }
}

/// The progress of a shadow through a shipped log, as numbers of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Progress {
    /// Index of the last record that is applied to the shadow's namespace.
    pub applied: u64,
    /// The last record that is known to be committed. Responses are held while this is below `applied`.
    pub committed: u64,
}

/// Builds a message with the log records after index `after`. It carries the whole log if `after` is `None`,
/// or if a checkpoint has replaced some of those records.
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
    /// Returns the index up to which the log is committed, so that responses that depend on it may be sent.
    pub(super) fn committed_index(&self, cx: &Cx<'_, Node>) -> u64 {
        if let Some(elected) = &self.elected {
            // A Raft follower applies only committed entries.
            return if self.leads { elected.committed(cx) } else { u64::MAX };
        }
        if let Some(progress) = self.progress {
            return progress.committed;
        }
        let counts = self.remotes.iter().filter(|it| it.counts);
        counts.map(|it| it.acked.unwrap_or(0)).min().unwrap_or(u64::MAX)
    }

    /// Returns `true` if this master has recent evidence that it has not been replaced, and so may extend
    /// leases.
    pub(super) fn is_unchallenged(&self, cx: &Cx<'_, Node>) -> bool {
        if self.config.breaks(Mutant::FormerMaster) {
            return true;
        }
        if let Some(elected) = &self.elected {
            return elected.committed(cx) > 0;
        }
        let recent = |at: Reading| cx.now().abs_diff(at) < self.failover_window();
        self.remotes.iter().all(|it| !it.counts || it.heard.is_some_and(recent))
    }

    /// Returns the maximum time for which a master may keep extending leases after a shadow has been
    /// promoted.
    pub(super) fn failover_window(&self) -> Time {
        let alone = self.config.masters.len() < 2 || self.elected.is_some();
        if alone { 0 } else { self.config.beat.saturating_mul(2) }
    }

    /// Returns `true` if every in-sync shadow has confirmed that its log is no longer than this master's.
    pub(super) fn shadows_confirm_log(&self) -> bool {
        self.remotes.iter().all(|it| !it.counts || it.acked.is_some())
    }

    /// Sends new records to the shadows, after compacting the log if necessary. With `heartbeat`, shadows
    /// that are up to date get a message too.
    pub(super) fn ship(&mut self, cx: &mut Cx<'_, Node>, heartbeat: bool) {
        if cx.disk().journal.records.len() as u64 > MAX_LOG_RECORDS {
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
        for remote in self.remotes.iter_mut().filter(|it| heartbeat || it.sent != Some(last)) {
            let after = remote.sent.replace(last);
            let records = after.unwrap_or(last) + 1..=last;
            let cx = &mut cx.serving(records.map(|index| ("record", index)), "retry");
            cx.send(remote.node, log_after(&journal, after, at));
        }
    }

    /// Returns, for each shadow, a message with the records that it has not acknowledged.
    pub(super) fn unacknowledged(&self, cx: &Cx<'_, Node>) -> impl Iterator<Item = (NodeId, Msg)> {
        self.remotes.iter().map(|it| (it.node, log_after(&cx.disk().journal, it.acked, cx.now())))
    }

    /// Retransmits all unacknowledged records, and sends a heartbeat to every shadow.
    pub(super) fn retransmit_log(&mut self, cx: &mut Cx<'_, Node>) {
        let last = cx.disk().journal.last();
        self.remotes.iter_mut().filter(|it| it.acked != Some(last)).for_each(|it| it.sent = it.acked);
        self.ship(cx, true);
    }

    /// Handles log records from another master.
    pub(super) fn on_log(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, logs: &Logs) {
        let own = &cx.disk().journal;
        let (epoch, last) = (own.epoch, own.last());
        if logs.epoch < epoch {
            let master = own.master;
            return cx.send(from, Msg::Moved { epoch, master });
        }
        match &logs.journal {
            // The master has lost its disk. Send it this log instead of adopting its shorter one.
            Some(journal) if logs.epoch == epoch && journal.last() < last => {
                let (journal, records) = (Some(Arc::new(own.clone())), Vec::new());
                return cx.send(
                    from,
                    Msg::Log(Arc::new(Logs { epoch, journal, at: logs.at, after: last, records })),
                );
            }
            // This master has lost its disk, and restores its log from a shadow.
            Some(journal) if self.leads && logs.epoch == epoch => {
                if journal.last() > last {
                    self.names = journal.names();
                    cx.write(Write::Journal(journal.clone()));
                    self.become_master(cx);
                }
                return;
            }
            Some(journal) => {
                self.step_down(cx, logs.epoch);
                self.names = journal.names();
                self.places = Chunked::default(); // rebuilt from heartbeats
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

    /// Makes a shadow hold back its responses until the log is known to be committed. Called after it has
    /// rebuilt its namespace from the whole log, which may end with uncommitted records.
    pub(super) fn await_commit(&mut self, cx: &Cx<'_, Node>) {
        let applied = cx.disk().journal.last();
        self.progress = self.has_several_shadows().then_some(Progress { applied, committed: 0 });
        self.held.clear(); // they may depend on records that the new log lacks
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
        pending.take((applied - before.applied) as usize).for_each(|it| self.apply_record(it));
        self.progress = Some(Progress { applied, committed });
        self.send_held(cx);
    }

    /// Applies a record that another master has logged.
    pub(super) fn apply_record(&mut self, record: &Record) {
        self.names.apply(record);
        if let Record::Led { handle, .. } = record {
            self.set_holders(*handle, []); // heartbeats will report the replicas of the new version
        }
    }

    /// Handles a shadow's acknowledgment of the log up to index `acked`.
    pub(super) fn on_logged(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        epoch: u32,
        acked: u64,
        at: Reading,
    ) {
        let journal = &cx.disk().journal;
        let last = journal.last();
        if epoch != journal.epoch || acked > last {
            return;
        }
        let before = self.committed_index(cx).min(last);
        let Some(remote) = self.remotes.iter_mut().find(|it| it.node == from) else { return };
        remote.acked = remote.acked.max(Some(acked));
        remote.heard = remote.heard.max(Some(at));
        if !remote.counts && acked == last {
            remote.counts = true;
            let mut shadows = journal.shadows.clone();
            shadows.push(from);
            let journal = Journal { shadows, ..journal.clone() };
            cx.write(Write::Journal(Arc::new(journal)));
        }
        if self.has_several_shadows() {
            // Always notify the sender, because an earlier notice may have been lost.
            let committed = self.committed_index(cx).min(last);
            for remote in self.remotes.iter().filter(|it| committed > before || it.node == from) {
                cx.send(remote.node, Msg::Logged { epoch, last: committed, at });
            }
        }
        self.send_held(cx);
    }

    /// Sends the held messages whose log records are now committed.
    pub(super) fn send_held(&mut self, cx: &mut Cx<'_, Node>) {
        if self.held.is_empty() {
            return;
        }
        let committed_index = self.committed_index(cx);
        let mut key = (0, 0_usize); // the index, and the position among the messages that wait for it
        while self.held.front().is_some_and(|it| it.0 <= committed_index)
            && let Some((index, to, msg)) = self.held.pop_front()
        {
            key = (index, if key.0 == index { key.1 + 1 } else { 0 });
            cx.serving([("held message", key)], "replication").send(to, msg);
        }
    }

    /// Promotes this shadow to master in a new epoch, and announces that to the chunkservers.
    pub(super) fn promote(&mut self, cx: &mut Cx<'_, Node>) {
        self.held.clear();
        self.commit(cx, u64::MAX);
        self.progress = None;
        let epoch = cx.disk().journal.epoch + 1;
        let journal = Journal { epoch, master: cx.id, shadows: Vec::new(), ..cx.disk().journal.clone() };
        cx.write(Write::Journal(Arc::new(journal)));
        self.become_master(cx);
        self.announce_master(cx);
    }

    /// Announces to all chunkservers that this node is the master.
    pub(super) fn announce_master(&self, cx: &mut Cx<'_, Node>) {
        let epoch = cx.disk().epoch_of_log();
        for server in self.known.keys() {
            cx.send(*server, Msg::Moved { epoch, master: cx.id });
        }
    }

    /// Redirects a client to the master, if the master is known.
    pub(super) fn redirect(&self, cx: &mut Cx<'_, Node>, from: NodeId, _: Tag) {
        let epoch = cx.disk().epoch_of_log();
        let elected = self.elected.as_ref().map(RaftLog::master);
        if let Some(master) = elected.unwrap_or(Some(cx.disk().journal.master)) {
            cx.send(from, Msg::Moved { epoch, master });
        }
    }
}
