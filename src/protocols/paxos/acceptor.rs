//! The acceptor: it promises ballots and accepts proposals, in any order of slots.
use distlab_sim::{Cx, NodeId};

use super::proposer::Role;
use super::{Msg, Mutant, Node, Proposal, Server, Slot, Write};
use crate::synod::Ballot;

impl Server {
    /// Promises `ballot`, and reports everything accepted from slot `first` on. Unlike a voter in Raft, an
    /// acceptor supports a candidate whose log is behind.
    pub(super) fn on_prepare(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, ballot: Ballot, first: Slot) {
        if !self.promise_or_reject(cx, from, ballot) {
            return;
        }
        let disk = cx.disk();
        let needs_snapshot = first <= disk.compacted() && !self.config.breaks(Mutant::PromiseWithoutSnapshot);
        let snapshot = disk.snapshot.clone().filter(|_| needs_snapshot);
        let accepted = Box::new(disk.accepted.range(first..).map(|(slot, it)| (*slot, it.clone())).collect());
        self.acknowledge(cx, from, Msg::Promise { ballot, snapshot, accepted });
    }

    /// Accepts a proposal unless a higher ballot was promised.
    pub(super) fn on_accept(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        slot: Slot,
        proposal: Proposal,
        commit: Slot,
    ) {
        let ballot = proposal.ballot;
        if !self.promise_or_reject(cx, from, ballot) && !self.config.breaks(Mutant::AcceptBelowPromise) {
            return;
        }
        let accepted = &cx.disk().accepted;
        let is_next = accepted.last_key_value().is_none_or(|(last, _)| *last < slot); // saves the search
        // A compacted slot is already chosen, and the snapshot represents it in every later phase 1.
        if slot > cx.disk().compacted() && (is_next || accepted.get(&slot) != Some(&proposal)) {
            cx.write(Write::Accepted(slot, Some(proposal)));
        }
        self.acknowledge(cx, from, Msg::Accepted { ballot, slot });
        self.follow(cx, ballot, commit);
    }

    /// Replies to the leader, and requests the chosen commands that this server has missed.
    pub(super) fn on_heartbeat(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        ballot: Ballot,
        commit: Slot,
        last: Slot,
    ) {
        if !self.promise_or_reject(cx, from, ballot) {
            return;
        }
        cx.send(from, Msg::HeartbeatReply { last });
        self.follow(cx, ballot, commit);
        if self.applied < commit {
            cx.send(from, Msg::CatchUp { first: self.next_to_apply() });
        }
    }

    /// Raises the promise and becomes a follower if `ballot` is the highest so far.
    pub(super) fn observe_ballot(&mut self, cx: &mut Cx<'_, Node>, ballot: Ballot) {
        if ballot > cx.disk().promised {
            self.abandon_requests(cx, ballot.proposer);
            cx.write(Write::Promised(ballot));
            self.set_role(cx, Role::Follower);
        }
    }

    /// Promises `ballot` and returns `true`, or rejects it because a higher one was promised.
    fn promise_or_reject(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, ballot: Ballot) -> bool {
        self.observe_ballot(cx, ballot);
        let promised = cx.disk().promised;
        if ballot < promised {
            cx.send(from, Msg::Reject { promised });
        }
        ballot == promised
    }

    /// Postpones the next election after a message from the leader, and learns the slots up to `commit`.
    fn follow(&mut self, cx: &mut Cx<'_, Node>, ballot: Ballot, commit: Slot) {
        if ballot.proposer != cx.id {
            self.leader = Some(ballot.proposer);
            self.timeouts = 0;
            self.reset_election_timer(cx);
            self.learn_prefix(cx, ballot, commit);
        }
    }

    /// Replies to a proposer once all writes are durable. This server's own proposer needs a message only to
    /// wait for the disk.
    fn acknowledge(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, reply: Msg) {
        if to == cx.id && cx.durable() {
            self.on_message(cx, to, reply);
        } else {
            cx.send(to, reply);
        }
    }
}
