//! The follower's side of log replication: the AppendEntries handler.
use super::*;
use crate::raft::log::{Entries, Log};

/// The relation between new entries and a log that contains their predecessor.
#[derive(Debug, PartialEq, Eq)]
enum Overlap {
    /// The log already has all the entries, and possibly more: the message is a duplicate or was delayed.
    Known,
    /// The log ends before the entry at this position in the message.
    Continue(usize),
    /// The entry at this position conflicts with the log, which must be truncated there.
    Conflict(usize),
}

impl Overlap {
    fn of(log: &Log, first: u64, entries: &[Entry]) -> Self {
        for (i, entry) in entries.iter().enumerate() {
            match log.term_at(first + i as u64) {
                None => return Self::Continue(i),
                Some(term) if term != entry.term => return Self::Conflict(i),
                Some(_) => {}
            }
        }
        Self::Known
    }
}

impl Server {
    pub(super) fn on_append_entries(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        let Msg::AppendEntries { term, prev_log_index, prev_log_term, entries, leader_commit, round } = msg
        else {
            return;
        };
        let (current, index) = (cx.disk().term, prev_log_index);
        let rejection = |(hint_index, hint_term)| Msg::AppendEntriesReply {
            term: current,
            success: false,
            index,
            hint_index,
            hint_term,
            round,
        };
        if term < current {
            return cx.send(from, rejection((0, 0)));
        }
        if self.is_leader() {
            return cx.note("two leaders in one term", term);
        }
        self.become_follower(cx);
        self.on_leader_contact(cx, from);

        let log = &cx.disk().log;
        // Compacted entries were committed, so they match the leader's and can be skipped.
        let compacted = (log.first_index() - 1).saturating_sub(prev_log_index);
        let (prev_log_index, prev_log_term, entries) = match usize::try_from(compacted) {
            Ok(0) => (prev_log_index, prev_log_term, entries),
            skip => {
                let skip = skip.unwrap_or(usize::MAX).min(entries.len());
                let (index, term) = (log.first_index() - 1, log.term_at(log.first_index() - 1).unwrap_or(0));
                (index, term, entries[skip..].iter().cloned().collect())
            }
        };
        if log.term_at(prev_log_index) != Some(prev_log_term) && !self.skips_check(log, prev_log_index) {
            let hint_index = log.find_conflict_by_term(prev_log_index, prev_log_term);
            let hint_term = log.term_at(hint_index).unwrap_or(0);
            return cx.send(from, rejection((hint_index, hint_term)));
        }
        let last_new = prev_log_index + entries.len() as u64;
        if !self.append_from_leader(cx, prev_log_index + 1, entries) {
            return;
        }
        let (hint_index, hint_term) = (0, 0);
        let reply =
            Msg::AppendEntriesReply { term, success: true, index: last_new, hint_index, hint_term, round };
        if self.breaks(Mutant::AckBeforeSync) {
            cx.send_at_once(from, reply)
        } else {
            cx.send(from, reply)
        }

        // Commit only entries that this message has shown to match the leader's. Later ones may still
        // conflict.
        let matched =
            if self.breaks(Mutant::CommitBeyondMatch) { cx.disk().log.last_index() } else { last_new };
        let commit = leader_commit.min(matched);
        if commit > self.commit {
            self.commit = commit;
            cx.remark("commit", commit);
            self.apply(cx);
        }
    }

    /// Stores `entries` from index `first` on, truncating the log only at a conflict, because the message may
    /// be a delayed one. Returns `false` if the entries conflict with a committed entry.
    fn append_from_leader(&mut self, cx: &mut Cx<'_, Node>, first: u64, entries: Entries) -> bool {
        let log = &cx.disk().log;
        let from = match Overlap::of(log, first, &entries) {
            Overlap::Known if self.breaks(Mutant::TruncateAlways) => 0,
            Overlap::Known => return true,
            Overlap::Continue(i) => i,
            Overlap::Conflict(_) if self.breaks(Mutant::NoTruncate) => match log.last_index() + 1 - first {
                beyond if beyond < entries.len() as u64 => beyond as usize,
                _ => return true,
            },
            Overlap::Conflict(i) if first + i as u64 <= self.commit => {
                cx.note("conflict with a committed entry", first + i as u64);
                return false;
            }
            Overlap::Conflict(i) => i,
        };
        let entries = if from == 0 { entries } else { entries[from..].iter().cloned().collect() };
        let from = first + from as u64;
        if from <= log.last_index() {
            cx.note("truncated", from);
            self.fail_pending_from(cx, from);
            self.roll_back(cx, from);
        }
        cx.write(Write::Splice { from, entries: entries.clone() });
        self.record_configurations(cx, from, &entries);
        true
    }

    /// Returns `true` if the mutant `NoConsistencyCheck` accepts entries after `prev`. Even the mutant must
    /// not leave a gap.
    fn skips_check(&self, log: &Log, prev: u64) -> bool {
        self.breaks(Mutant::NoConsistencyCheck) && prev <= log.last_index()
    }
}
