//! The leader's side of log replication: sending entries, handling replies and advancing the commit index.
use super::*;
use crate::raft::log::{Command, Entries, Log};
use crate::raft::progress::Progress;

/// A cached slice of the log. Most followers need the same entries, so they can share it.
struct Batch {
    from: u64,
    entries: Entries,
}

impl Batch {
    /// Returns at most `max` entries of `log` from index `from` on, reusing the cached slice if possible.
    fn at(&mut self, log: &Log, from: u64, max: usize) -> Entries {
        if self.from != from || self.entries.len() > max || self.entries.is_empty() {
            *self = Self { from, entries: log.slice(from, max) };
        }
        self.entries.clone()
    }
}

impl Server {
    /// Appends entries of the current term to the leader's log, and replicates them.
    pub(super) fn append(&mut self, cx: &mut Cx<'_, Node>, entries: impl Into<Entries>) {
        let mut batch = Batch { from: cx.disk().log.last_index() + 1, entries: entries.into() };
        (batch.from..).zip(batch.entries.iter()).for_each(|(index, entry)| cx.park(entry.name(index)));
        cx.write(Write::Splice { from: batch.from, entries: batch.entries.clone() });
        let (from, entries) = (batch.from, batch.entries.clone());
        self.replicate_to_all(cx, &mut batch);
        if entries.first().is_some_and(|entry| matches!(*entry.command, Command::Configure { .. })) {
            // Switch configurations only now, so that removed servers have been sent the entry.
            self.record_configurations(cx, from, &entries);
            self.replicate_to_all(cx, &mut batch);
        }
        self.count_own_copy(cx);
    }

    /// Counts the leader's own copy toward the quorum once it is durable.
    fn count_own_copy(&mut self, cx: &mut Cx<'_, Node>) {
        let index = cx.disk().log.last_index();
        if cx.durable() || self.breaks(Mutant::CountBeforeSync) {
            let Some(leader) = self.leader_mut() else { return };
            let own = leader.peers.iter_mut().find(|peer| peer.id == cx.id);
            if own.is_some_and(|own| own.acknowledged(index, leader.round)) {
                self.advance_commit(cx);
            }
        } else {
            let (term, hint_index, hint_term, round) = (cx.disk().term, 0, 0, 0);
            let reply = Msg::AppendEntriesReply { term, success: true, index, hint_index, hint_term, round };
            cx.send(cx.id, reply);
        }
    }

    fn replicate_to_all(&mut self, cx: &mut Cx<'_, Node>, batch: &mut Batch) {
        let peers = self.leader_mut().map_or(0, |leader| leader.peers.len());
        for i in 0..peers {
            self.replicate(cx, i, batch);
        }
    }

    /// Sends a peer its missing entries, as far as its window allows, or starts a snapshot transfer.
    fn replicate(&mut self, cx: &mut Cx<'_, Node>, peer: usize, batch: &mut Batch) {
        if self.needs_snapshot(cx, peer) && !self.begin_snapshot(cx, peer) {
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        let (max_inflight, max) = (self.config.max_inflight.max(1), self.config.max_entries.max(1) as usize);
        let peer = &mut leader.peers[peer];
        while peer.id != cx.id && peer.next_index <= cx.disk().log.last_index() && peer.may_send(max_inflight)
        {
            let disk = cx.disk();
            let entries = batch.at(&disk.log, peer.next_index, max);
            let msg = append_entries(disk, peer, entries.clone(), self.commit, leader.round);
            let reason = match peer.progress {
                Progress::Probe { .. } if disk.log.term_at(self.commit) != Some(disk.term) => "election",
                Progress::Probe { .. } => "retry",
                _ => "queue", // for the window
            };
            let names = (peer.next_index..).zip(entries.iter()).map(|(index, entry)| entry.name(index));
            let cx = &mut match leader.change.as_ref().and_then(|change| change.waiting_for(peer.id)) {
                Some(change) => cx.serving([change], "transfer"),
                None => cx.serving(names, reason),
            };
            peer.sent(entries.len());
            send_to_follower(&self.config, cx, peer.id, msg);
        }
    }

    /// Returns `true` if the peer's next entry has been compacted and no snapshot transfer has started.
    fn needs_snapshot(&self, cx: &Cx<'_, Node>, peer: usize) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let peer = &leader.peers[peer];
        peer.id != cx.id
            && peer.next_index < cx.disk().log.first_index()
            && !matches!(peer.progress, Progress::Snapshot(_))
    }

    pub(super) fn on_heartbeat_timeout(&mut self, cx: &mut Cx<'_, Node>) {
        self.begin_round(cx);
        self.probe_snapshot_offsets(cx);
        cx.arm(Timer::Heartbeat, Span::exactly(self.config.heartbeat));
        self.broadcast_heartbeat(cx);
    }

    /// Sends an empty AppendEntries to each peer that is not receiving a snapshot. It performs the usual
    /// consistency check, so the reply both reveals lost entries and confirms the current round.
    pub(super) fn broadcast_heartbeat(&mut self, cx: &mut Cx<'_, Node>) {
        let Role::Leader(leader) = &self.role else { return };
        let (me, round) = (cx.id, leader.round);
        let is_target = |peer: &&Peer| peer.id != me && !matches!(peer.progress, Progress::Snapshot(_));
        for peer in leader.peers.iter().filter(is_target) {
            let msg = append_entries(cx.disk(), peer, Entries::default(), self.commit, round);
            send_to_follower(&self.config, cx, peer.id, msg);
        }
    }

    pub(super) fn on_append_entries_reply(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        let Msg::AppendEntriesReply { term, success, index, hint_index, hint_term, round } = msg else {
            return;
        };
        let disk = cx.disk();
        let (current, last) = (disk.term, disk.log.last_index());
        if term != current || index > last {
            return; // a reply from an earlier term, whose entries may be gone, or a forged one
        }
        let is_current = success || hint_index > 0;
        let Some((at, confirmed)) = self.record_reply(from, round, is_current) else { return };
        let Role::Leader(leader) = &mut self.role else { return };
        let peer = &mut leader.peers[at];
        if success {
            // A late acknowledgement of a committed entry commits nothing, unless the voters have changed.
            if peer.acknowledged(index, leader.round) && (index > self.commit || !self.members.is_empty()) {
                self.advance_commit(cx);
            }
        } else if peer.refused(&disk.log, round, index, hint_index, hint_term) {
            cx.note("refused", index);
        }
        self.after_reply(cx, from, confirmed);
    }

    /// Records that a peer has replied to `round`. Returns the peer's position, and whether `round` is later
    /// than all that it had replied to. Returns `None` if this server is not the leader or `from` is not a
    /// peer.
    ///
    /// The round counts only if `is_current`: the reply shows that its request was of this term. A request of
    /// this server's earlier term is rejected with the current term too, and with a hint or offset of 0. Rounds
    /// restart in each term, so its round would confirm reads and leases that have not begun yet.
    pub(super) fn record_reply(
        &mut self,
        from: NodeId,
        round: u32,
        is_current: bool,
    ) -> Option<(usize, bool)> {
        let checks_quorum = self.config.check_quorum;
        let leader = self.leader_mut()?;
        let at = leader.peers.iter().position(|peer| peer.id == from)?;
        let peer = &mut leader.peers[at];
        let confirmed = is_current && round > peer.round;
        if confirmed {
            peer.round = round;
        }
        if checks_quorum && let Err(at) = leader.heard_of.binary_search(&from) {
            leader.heard_of.insert(at, from);
        }
        Some((at, confirmed))
    }

    /// Sends a peer its missing entries after a reply, and resumes the reads, transfer or catch-up that
    /// waited for the reply.
    pub(super) fn after_reply(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, confirmed: bool) {
        // Look up the peer again, because a commit may have changed the configuration.
        if let Some(at) = self.leader_mut().and_then(|it| it.peers.iter().position(|peer| peer.id == from)) {
            self.replicate(cx, at, &mut Batch { from: 0, entries: Entries::default() });
        }
        if confirmed {
            self.renew_lease(cx);
            self.serve_confirmed_reads(cx);
        }
        if self.transfer.is_some() {
            self.send_timeout_now_if_ready(cx);
        }
        if self.leader_mut().is_some_and(|leader| leader.change.is_some()) {
            self.catch_up(cx);
        }
    }

    /// Commits the highest index that is durable on a quorum, if its entry is of the current term. This also
    /// commits all earlier entries. Entries of earlier terms are never committed by counting replicas (figure
    /// 8 of the paper).
    pub(super) fn advance_commit(&mut self, cx: &mut Cx<'_, Node>) {
        let Role::Leader(leader) = &self.role else { return };
        let index = self.quorum_value(leader, |peer| peer.match_index);
        if index <= self.commit {
            return;
        }
        let disk = cx.disk();
        if disk.log.term_at(index) == Some(disk.term) || self.breaks(Mutant::CommitOldTerm) {
            let (before, first_of_term) = (self.commit, disk.log.term_at(self.commit) != Some(disk.term));
            self.commit = index;
            cx.remark("commit", index);
            self.apply(cx);
            if first_of_term {
                self.begin_postponed_reads(cx);
            }
            if self.members.last().is_some_and(|it| first_of_term || it.index > before) {
                self.on_configuration_committed(cx);
            }
        }
    }
}

/// Returns an empty AppendEntries that probes a peer's log.
pub(super) fn probe(disk: &Disk, peer: &Peer, leader_commit: u64, round: u32) -> Msg {
    append_entries(disk, peer, Entries::default(), leader_commit, round)
}

fn append_entries(disk: &Disk, peer: &Peer, entries: Entries, leader_commit: u64, round: u32) -> Msg {
    let prev_log_index = peer.next_index - 1;
    let prev_log_term = disk.log.term_at(prev_log_index).unwrap_or(0);
    Msg::AppendEntries { term: disk.term, prev_log_index, prev_log_term, entries, leader_commit, round }
}
