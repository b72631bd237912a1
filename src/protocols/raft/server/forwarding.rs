//! Reads at a follower: it asks the leader how far it must have come, and answers from its own state (thesis, 6.4).
use std::sync::Arc;

use distlab_components::store::Op;

use super::*;

/// Reads that wait for the leader's word, or for what it said.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Forwarded {
    /// The number of the next.
    next: u64,
    waiting: Vec<Forward>,
}

/// One of them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Forward {
    read: u64,
    asker: Asker,
    op: Arc<Op>,
    /// What must be applied before the answer.
    index: Option<u64>,
}

impl Server {
    /// Asked to read, and no leader.
    pub(super) fn forward_read(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, op: Arc<Op>) {
        let Some(leader) = self.leader else { return self.redirect(cx, asker) };
        // A client's retry is the same read.
        if let Some(same) = self.forwarded.waiting.iter().find(|it| it.asker == asker && it.index.is_none()) {
            return cx.send_at_once(leader, Msg::ReadIndex { read: same.read });
        }
        // A reply to an earlier incarnation may still arrive, with an index that is too low: numbers must not repeat.
        let read = self.forwarded.next.max(u64::from(cx.boots().saturating_sub(1)) << 32);
        if self.forwarded.waiting.iter().all(|it| it.index.is_some()) {
            cx.arm(Timer::Forward, Span::exactly(self.config.heartbeat));
        }
        self.forwarded.next = read + 1;
        self.forwarded.waiting.push(Forward { read, asker, op, index: None });
        cx.send_at_once(leader, Msg::ReadIndex { read });
    }

    /// A client wants to see no less than it has seen.
    pub(super) fn on_session_read(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, index: u64, op: Arc<Op>) {
        if index <= self.applied || self.breaks(Mutant::SessionReadAtOnce) {
            return self.answer_read(cx, asker, &op);
        }
        // Somebody who has waited long asks again.
        if !self.forwarded.waiting.iter().any(|it| it.asker == asker) {
            let read = self.forwarded.next;
            self.forwarded.next += 1;
            self.forwarded.waiting.push(Forward { read, asker, op, index: Some(index) });
        }
    }

    /// Retransmits the latest unanswered request; its reply serves all earlier reads. Each request costs the leader a round of
    /// heartbeats, so retransmitting all of them can overload it for good.
    pub(super) fn ask_again(&mut self, cx: &mut Cx<'_, Node>) {
        let latest = self.forwarded.waiting.iter().rfind(|it| it.index.is_none());
        let Some((leader, latest)) = self.leader.zip(latest) else { return };
        cx.arm(Timer::Forward, Span::exactly(self.config.heartbeat));
        cx.send_at_once(leader, Msg::ReadIndex { read: latest.read });
    }

    /// Handles the leader's read index; `None` means that it no longer leads.
    pub(super) fn on_read_index_reply(&mut self, cx: &mut Cx<'_, Node>, read: u64, index: Option<u64>) {
        let Some(at) = self.forwarded.waiting.iter().position(|it| it.read == read) else { return };
        let Some(index) = index else {
            let asker = self.forwarded.waiting.remove(at).asker;
            self.redirect(cx, asker);
            return self.serve_forwarded_reads(cx);
        };
        let index = if self.breaks(Mutant::FollowerReadAtOnce) { 0 } else { index };
        // The leader confirmed the index after this read arrived, and so after all earlier ones.
        for waiting in &mut self.forwarded.waiting[..=at] {
            waiting.index.get_or_insert(index);
        }
        self.serve_forwarded_reads(cx);
    }

    /// Answers what waits for nothing more.
    pub(super) fn serve_forwarded_reads(&mut self, cx: &mut Cx<'_, Node>) {
        let applied = self.applied;
        let ready = |it: &mut Forward| it.index.is_some_and(|index| index <= applied);
        let ready: Vec<Forward> = self.forwarded.waiting.extract_if(.., ready).collect();
        for Forward { asker, op, .. } in ready {
            self.answer_read(cx, asker, &op);
        }
    }

    /// The leader is another, or nobody: it will not answer.
    pub(super) fn drop_forwarded_reads(&mut self, cx: &mut Cx<'_, Node>) {
        if !self.forwards() {
            return;
        }
        let lost: Vec<Forward> = self.forwarded.waiting.extract_if(.., |it| it.index.is_none()).collect();
        for Forward { asker, .. } in lost {
            self.redirect(cx, asker);
        }
    }

    /// Whether anybody waits.
    pub(super) fn forwards(&self) -> bool {
        !self.forwarded.waiting.is_empty()
    }
}
