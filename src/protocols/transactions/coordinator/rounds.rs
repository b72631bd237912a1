//! Two-phase commit at the coordinator: collects the votes of a transaction's servers, and sends them the
//! decision.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_components::program::Reason;
use distlab_components::retransmission::WINDOW;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId};

use super::Coordinator;
use crate::transactions::Node;
use crate::transactions::config::{Config, Mutant};
use crate::transactions::disk::{Decided, Write};
use crate::transactions::message::{Body, End, Item, Msg, Serial, Share, TxnId};

/// A commit round that is waiting for votes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round {
    /// The transaction to decide.
    pub txn: TxnId,
    /// The transaction's reads and writes at each server.
    pub shares: BTreeMap<NodeId, Arc<Share>>,
    /// The servers that have voted yes.
    pub yes: BTreeSet<NodeId>,
    /// The number of retransmissions of the prepare request.
    pub asked: u32,
}

/// Splits a transaction's read and write sets by server.
pub(super) fn shares(config: &Config, body: &Body) -> BTreeMap<NodeId, Share> {
    let mut found: BTreeMap<NodeId, Share> = BTreeMap::new();
    for (key, version) in &body.reads {
        found.entry(config.server_of(key)).or_default().reads.push((key.clone(), *version));
    }
    for (key, value) in &body.writes {
        found.entry(config.server_of(key)).or_default().writes.push((key.clone(), value.clone()));
    }
    for (server, epoch) in &body.epochs {
        found.entry(*server).or_default().epoch = *epoch;
    }
    found
}

impl Coordinator {
    pub(super) fn open_round(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, body: &Body) {
        let shares = shares(&self.config, body);
        if shares.is_empty() {
            return self.finish(cx, txn, Ok(()), vec![]);
        }
        let serial = self.next_serial(cx.disk());
        let shares = shares.into_iter().map(|(server, share)| (server, Arc::new(share))).collect();
        let round = Round { txn, shares, yes: BTreeSet::new(), asked: 0 };
        round.send_prepares(cx, serial);
        self.rounds.insert(serial, round);
    }

    pub(super) fn on_vote(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, serial: Serial, vote: End) {
        let Some(round) = self.rounds.get_mut(&serial) else { return };
        if let Err(reason) = vote {
            return self.abort_round(cx, serial, reason);
        }
        round.yes.insert(from);
        if round.yes.len() < round.shares.len() && !self.config.breaks(Mutant::CommitOnFirstVote) {
            return;
        }
        let Some(round) = self.rounds.remove(&serial) else { return };
        let servers = round.shares.keys().copied().collect();
        let decided = Decided { txn: round.txn, servers, items: vec![] };
        self.finish(cx, round.txn, Ok(()), vec![Write::Decided(serial, Some(decided.into()))]);
        self.send_commit(cx, serial);
    }

    /// Aborts a round. Only the outcome is written, because a missing commit record means abort.
    pub(super) fn abort_round(&mut self, cx: &mut Cx<'_, Node>, serial: Serial, reason: Reason) {
        let Some(round) = self.rounds.remove(&serial) else { return };
        self.finish(cx, round.txn, Err(reason), vec![]);
        for server in round.shares.keys() {
            cx.send(*server, Msg::Decide { serial, txn: round.txn, commit: false });
        }
    }

    /// Retransmits the prepare requests of the oldest open rounds, and aborts the rounds that have reached the
    /// retry limit.
    pub(super) fn resend_prepares(&mut self, cx: &mut Cx<'_, Node>) {
        for (older, serial) in self.rounds.keys().copied().enumerate().collect::<Vec<_>>() {
            let Some(round) = self.rounds.get_mut(&serial) else { continue };
            round.asked += 1;
            let cx = &mut cx.serving([("commit", round.txn)], "retry");
            if round.asked > self.config.patience {
                self.abort_round(cx, serial, Reason::Silent);
            } else if older < WINDOW {
                round.send_prepares(cx, serial);
            }
        }
    }

    /// Retransmits the unacknowledged commits, as far as the window allows.
    pub(super) fn resend_commits(&mut self, cx: &mut Cx<'_, Node>) {
        for serial in self.retries.on_timeouts(cx.disk().decided.keys().copied().collect()) {
            self.resend_commit(cx, serial);
        }
    }

    fn resend_commit(&mut self, cx: &mut Cx<'_, Node>, serial: Serial) {
        let Some(txn) = cx.disk().decided.get(&serial).map(|decided| decided.txn) else { return };
        self.send_commit(&mut cx.serving([("commit", txn)], "retry"), serial);
    }

    /// Sends a commit to the servers that have not acknowledged it yet.
    pub(super) fn send_commit(&mut self, cx: &mut Cx<'_, Node>, serial: Serial) {
        let Some(decided) = cx.disk().decided.get(&serial).cloned() else { return };
        let done = self.done.entry(serial).or_default();
        for server in decided.servers.difference(done) {
            let here = |(key, _): &&(Arc<str>, Arc<Item>)| self.config.server_of(key) == *server;
            let msg = match decided.items[..] {
                [] => Msg::Decide { serial, txn: decided.txn, commit: true },
                _ => Msg::Install { serial, items: decided.items.iter().filter(here).cloned().collect() },
            };
            cx.send(*server, msg);
        }
    }

    /// Records an acknowledgement. Deletes the commit record once all servers have applied it, because none
    /// will query it again.
    pub(super) fn on_done(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, serial: Serial) {
        let Some(decided) = cx.disk().decided.get(&serial) else { return };
        let all = decided.servers.len();
        let done = self.done.entry(serial).or_default();
        done.insert(from);
        if done.len() >= all {
            self.done.remove(&serial);
            cx.write(Write::Decided(serial, None));
            self.retries.on_end(serial).for_each(|overdue| self.resend_commit(cx, overdue));
        }
    }

    /// Answers a query for an outcome. A round that is neither open nor committed is presumed aborted.
    pub(super) fn on_inquire(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, serial: Serial, txn: TxnId) {
        if !self.rounds.contains_key(&serial) {
            let commit = cx.disk().decided.contains_key(&serial);
            cx.send(from, Msg::Decide { serial, txn, commit });
        }
    }
}

impl Round {
    /// Sends the prepare request to the servers that have not voted.
    fn send_prepares(&self, cx: &mut Cx<'_, Node>, serial: Serial) {
        for (server, share) in self.shares.iter().filter(|(server, _)| !self.yes.contains(*server)) {
            cx.send(*server, Msg::Prepare { serial, txn: self.txn, share: share.clone() });
        }
    }
}
