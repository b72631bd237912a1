//! The transaction coordinator (TC), which makes the final decision to commit or abort each transaction.
//!
//! The states of a transaction at the coordinator:
//! ```text
//!  unknown --Commit [on_commit]--> gathered --[validate_batch]------------.
//!     |                                                                  v
//!     '-----Commit [on_commit]--> voted on --all yes [on_vote]--> committed --all done [on_done]--> ended
//!                                    |                                                               ^
//!                                    '--a no [on_vote], no answer [on_timer]--> aborted -------------'
//! ```
//! Centralized OCC takes the upper path, and the other schemes take the lower one. Open rounds are lost in a
//! crash, and after the restart the coordinator reports them as aborted (presumed abort).
mod deadlocks;
mod rounds;
mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_components::program::Reason;
use distlab_components::retransmission::Retries;
use distlab_components::serial::validate;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Ghost, NodeId, OpId, StateRecorder, Status};
pub use rounds::Round;

use super::Node;
use super::config::{Config, Control};
use super::disk::{Disk, Ended, Write};
use super::message::{Body, Call, End, Msg, Reply, Report, Serial, Timer, TxnId};

/// The coordinator. All fields except `config` are volatile and have defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Coordinator {
    /// The cluster's configuration.
    pub config: Arc<Config>,
    /// The transactions of the next validation batch, in order of arrival.
    #[serde(default)]
    batch: Vec<(TxnId, Arc<Body>)>,
    /// The commit rounds that are waiting for votes.
    #[serde(default)]
    pub rounds: BTreeMap<Serial, Round>,
    /// The number of rounds started in this incarnation.
    #[serde(default)]
    count: u32,
    /// For each commit, the servers that have acknowledged it.
    #[serde(default)]
    done: BTreeMap<Serial, BTreeSet<NodeId>>,
    /// The latest wait-for graph from each server.
    #[serde(default)]
    reports: BTreeMap<NodeId, Arc<Report>>,
    /// The latest deadlock victim of each client session (client and lane). Wait-for edges that involve it
    /// are ignored in later reports.
    #[serde(default)]
    doomed: BTreeMap<(NodeId, u32), TxnId>,
    /// Whether [`Timer::Resend`] is armed.
    #[serde(default)]
    resending: bool,
    /// The commits whose acknowledgements are overdue.
    #[serde(default)]
    retries: Retries<Serial>,
    /// An index of the transactions in `batch` and `rounds`, by client session; `None` until it is needed.
    #[serde(skip)]
    open: Ghost<Option<BTreeMap<(NodeId, u32), TxnId>>>,
}

impl Coordinator {
    /// Creates a coordinator that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            batch: Vec::new(),
            rounds: BTreeMap::new(),
            count: 0,
            done: BTreeMap::new(),
            reports: BTreeMap::new(),
            doomed: BTreeMap::new(),
            resending: false,
            retries: Retries::default(),
            open: Ghost(None),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        cx.write(Write::Incarnation(cx.boots().max(cx.disk().incarnation + 1)));
        self.resend_commits(cx);
        self.arm_resend_timer(cx);
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        cx.reply_at_once(
            op,
            match call {
                Call::Validate { batch, policy } => Reply::Validated { verdict: validate(&batch, policy) },
                Call::Run { .. } => Reply::Refused { reason: "not a client".into() },
            },
        );
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if matches!(msg, Msg::Commit { .. }) {
            cx.count_request();
        }
        match msg {
            Msg::Commit { txn, body } => self.on_commit(cx, txn, body),
            Msg::Vote { serial, vote } => self.on_vote(cx, from, serial, vote),
            Msg::Done { serial } => self.on_done(cx, from, serial),
            Msg::Inquire { serial, txn } => self.on_inquire(cx, from, serial, txn),
            Msg::Waits { report } => self.on_waits(cx, from, report),
            _ => cx.note("unexpected message to a coordinator", 0),
        }
        self.arm_resend_timer(cx);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Batch => self.validate_batch(cx),
            Timer::Resend => {
                self.resending = false;
                self.resend_prepares(cx);
                self.resend_commits(cx);
                self.resend_aborts(cx);
            }
            _ => {} // another role's timer, fired manually
        }
        self.arm_resend_timer(cx);
    }

    pub(super) fn status(&self, disk: &Disk) -> Status {
        let count = |it: usize| (it as i64).into();
        vec![
            ("part", "coordinator".into()),
            ("gathered", count(self.batch.len())),
            ("rounds", count(self.rounds.len())),
            ("unfinished", count(disk.decided.len())),
        ]
    }

    pub(super) fn trace_state(&self, recorder: &mut StateRecorder<'_>) {
        recorder.record(&[if self.rounds.is_empty() { 0 } else { 4 }], None);
    }

    /// Handles a commit request, which may be a retransmission.
    fn on_commit(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, body: Arc<Body>) {
        match cx.disk().ended.get(&txn.session()) {
            Some(it) if it.txn == txn => {
                let end = it.end;
                return cx.send(txn.client, Msg::Outcome { txn, end });
            }
            Some(it) if it.txn.lane_order() > txn.lane_order() => return, // the session has moved on to a later attempt
            _ => {}
        }
        match self.open().get(&txn.session()).copied() {
            Some(other) if other.lane_order() >= txn.lane_order() => return,
            Some(earlier) => self.abandon(cx, earlier),
            None => {}
        }
        self.open().insert(txn.session(), txn);
        cx.park(("commit", txn));
        match self.config.control {
            Control::Graph { batch, .. } => self.gather(cx, txn, body, batch),
            _ => self.open_round(cx, txn, &body),
        }
    }

    fn open(&mut self) -> &mut BTreeMap<(NodeId, u32), TxnId> {
        self.open.get_or_insert_with(|| {
            let all = self.batch.iter().map(|(it, _)| *it).chain(self.rounds.values().map(|it| it.txn));
            all.map(|txn| (txn.session(), txn)).collect()
        })
    }

    /// Aborts an open transaction whose client has restarted and reuses the session. If it ended later, its outcome
    /// would replace that of the session's next transaction, which a retransmission would then run again.
    fn abandon(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId) {
        let cx = &mut cx.serving([("commit", txn)], "retry");
        if let Some(serial) =
            self.rounds.iter().find(|(_, round)| round.txn == txn).map(|(serial, _)| *serial)
        {
            return self.abort_round(cx, serial, Reason::Lost);
        }
        self.batch.retain(|(other, _)| *other != txn);
        self.finish(cx, txn, Err(Reason::Lost), vec![]);
    }

    /// Returns a round ID that is greater than all earlier ones, including those of earlier incarnations.
    fn next_serial(&mut self, disk: &Disk) -> Serial {
        self.count += 1;
        u64::from(disk.incarnation) << 32 | u64::from(self.count)
    }

    /// Writes the outcome of a transaction atomically with `writes`, and sends it to the client.
    fn finish(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, end: End, mut writes: Vec<Write>) {
        if let Some(open) = self.open.as_mut() {
            open.remove(&txn.session());
        }
        writes.push(Write::Ended(txn.session(), Some(Ended { txn, end })));
        cx.write(Write::All(writes));
        cx.send(txn.client, Msg::Outcome { txn, end });
    }

    fn arm_resend_timer(&mut self, cx: &mut Cx<'_, Node>) {
        if self.resending {
            return;
        }
        let needed = !self.rounds.is_empty() || !cx.disk().decided.is_empty() || self.waits_for_doomed();
        if let (true, Some(retry)) = (needed, self.config.retry) {
            self.resending = true;
            cx.serving_nothing().arm(Timer::Resend, retry);
        }
    }
}
