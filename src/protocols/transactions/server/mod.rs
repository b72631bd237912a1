//! A data server (DB): stores a shard of the keys, and votes on the transactions that access them.
//!
//! The states of a transaction at a server, with timestamp ordering or locking:
//! ```text
//!  unknown --locks [lock]--> owner --Prepare: yes [vote]--> prepared --commit [decide]--> unknown
//!                              |                                |
//!                              '--killed, released [drop_owner]-'--abort [decide]--> unknown
//! ```
//! A prepared transaction is durable, and blocks until the coordinator's decision arrives.
mod locking;
mod timestamps;

use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_components::locks::LockTable;
use distlab_components::program::{KeyAccess, Reason};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Ghost, NodeId, StateRecorder, Status};
use timestamps::ByKey;

use super::config::{Config, Control, Mutant};
use super::disk::{Disk, Prepared, Write};
use super::message::{End, Item, Msg, Report, Serial, Share, Timer, TxnId};
use super::{Node, lock_waits};

/// A data server. All fields except `config` are volatile and have defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    /// The cluster's configuration.
    pub config: Arc<Config>,
    /// A Lamport clock: the highest transaction age that the server has seen.
    #[serde(default)]
    pub clock: u32,
    /// The lock table.
    #[serde(default)]
    pub table: LockTable<TxnId>,
    /// The transactions in the lock table, each with its number of unanswered probes.
    #[serde(default)]
    pub owners: BTreeMap<TxnId, u32>,
    /// The transactions that wait for a lock, each with the sequence number and key of its access.
    #[serde(default)]
    waiting: BTreeMap<TxnId, (u32, Arc<str>)>,
    /// The latest finished attempt of each client session (client and lane). Late lock requests from it and
    /// from earlier attempts are refused.
    #[serde(default)]
    over: BTreeMap<(NodeId, u32), TxnId>,
    /// The wait-for graph that was last sent to the coordinator.
    #[serde(default)]
    reported: Arc<Report>,
    /// Whether [`Timer::Sweep`] is armed.
    #[serde(default)]
    sweeping: bool,
    /// With timestamp ordering, an index of the prepared transactions. It exists only while there are many.
    #[serde(skip)]
    by_key: Ghost<Option<ByKey>>,
}

impl Server {
    /// Creates a server that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            clock: 0,
            table: LockTable::default(),
            owners: BTreeMap::new(),
            waiting: BTreeMap::new(),
            over: BTreeMap::new(),
            reported: Arc::default(),
            sweeping: false,
            by_key: Ghost(None),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        cx.write(Write::Incarnation(cx.boots().max(cx.disk().incarnation + 1)));
        if self.config.deadlock().is_some() {
            self.restore_locks(cx);
        }
        self.arm_sweep_timer(cx);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if matches!(msg, Msg::Access { .. }) {
            cx.count_request();
        }
        self.table.track();
        match msg {
            Msg::Access { txn, step, key, need } => {
                self.clock = self.clock.max(txn.age);
                self.on_access(cx, txn, step, &key, need);
            }
            // Only the coordinator may abort a prepared transaction.
            Msg::Release { txn } if cx.disk().prepared.contains_key(&txn) => {}
            Msg::Release { txn } => self.drop_owner(cx, txn),
            Msg::Alive { txn } => {
                if let Some(unanswered) = self.owners.get_mut(&txn) {
                    *unanswered = 0;
                }
            }
            Msg::Prepare { serial, txn, share } => self.on_prepare(cx, from, serial, txn, share),
            Msg::Decide { serial, txn, commit } => self.decide(cx, from, serial, txn, commit),
            Msg::Install { serial, items } => self.install(cx, from, serial, &items),
            _ => cx.note("unexpected message to a server", 0),
        }
        self.arm_sweep_timer(cx);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        self.table.track();
        if timer == Timer::Sweep {
            self.sweeping = false;
            self.sweep(cx);
            self.arm_sweep_timer(cx);
        }
    }

    /// Drops the index of prepared transactions after the disk was edited from outside.
    pub(super) fn edited(&mut self) {
        *self.by_key = None;
    }

    pub(super) fn status(&self, disk: &Disk) -> Status {
        let count = |it: usize| (it as i64).into();
        vec![
            ("part", "server".into()),
            ("keys", count(disk.items.len())),
            ("owners", count(self.owners.len())),
            ("waiting", count(self.waiting.len())),
            ("prepared", count(disk.prepared.len())),
        ]
    }

    pub(super) fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        let activity = match () {
            () if !self.waiting.is_empty() => 1,
            () if !disk.prepared.is_empty() => 2,
            () if !self.owners.is_empty() => 3,
            () => 0,
        };
        recorder.record(&[activity], None);
    }

    fn on_access(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, step: u32, key: &Arc<str>, need: KeyAccess) {
        match need {
            KeyAccess::Look => self.answer(cx, txn, step, key),
            KeyAccess::Share | KeyAccess::Own => self.lock(cx, txn, step, key, need == KeyAccess::Own),
            KeyAccess::Write(value) => {
                let version = cx.disk().item(key).version + 1;
                let item = Item { value: (*value).clone(), version };
                cx.write(Write::Item(key.clone(), Some(item.into())));
                self.answer(cx, txn, step, key);
            }
        }
    }

    fn answer(&self, cx: &mut Cx<'_, Node>, txn: TxnId, step: u32, key: &str) {
        let (item, epoch) = (cx.disk().item(key), cx.disk().incarnation);
        cx.send(txn.client, Msg::Answer { txn, step, epoch, clock: self.clock, item });
    }

    /// Votes on a transaction. A yes vote is durable, so the server can still commit after a crash.
    fn on_prepare(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        serial: Serial,
        txn: TxnId,
        share: Arc<Share>,
    ) {
        let known = cx.disk().prepared.get(&txn).map(|it| it.serial);
        if known.is_some_and(|known| known > serial) {
            return; // an old round, which the coordinator has abandoned
        }
        let vote = match (known, self.config.control) {
            (Some(known), _) if known == serial => Ok(()),
            (_, Control::Locking { .. }) => self.vote_locked(cx, txn, &share, known.is_some()),
            _ => self.vote_in_order(cx, serial, txn, &share),
        };
        if let Some(index) = self.by_key.as_mut().filter(|_| vote.is_ok()) {
            index.add(txn, &share);
        }
        let prepared = Prepared { serial, share };
        match vote {
            Ok(()) if known != Some(serial) => cx.write(Write::Prepared(txn, Some(prepared))),
            Err(_) if known.is_some() => cx.write(Write::Prepared(txn, None)),
            _ => {}
        }
        self.send_vote(cx, from, serial, vote);
    }

    fn send_vote(&self, cx: &mut Cx<'_, Node>, to: NodeId, serial: Serial, vote: End) {
        let msg = Msg::Vote { serial, vote };
        if self.config.breaks(Mutant::VoteBeforeSync) { cx.send_at_once(to, msg) } else { cx.send(to, msg) }
    }

    /// Applies the coordinator's decision, and releases the transaction's locks.
    fn decide(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, serial: Serial, txn: TxnId, commit: bool) {
        let prepared = cx.disk().prepared.get(&txn).filter(|it| it.serial == serial).cloned();
        if let Some(prepared) = prepared {
            let mut writes = vec![Write::Prepared(txn, None)];
            if commit {
                self.commit_writes(cx.disk(), serial, &prepared.share, &mut writes);
            }
            cx.write(Write::All(writes));
            if let Some(index) = self.by_key.as_mut() {
                index.remove(txn, &prepared.share);
            }
            self.drop_owner(cx, txn);
        } else if !commit && !cx.disk().prepared.contains_key(&txn) {
            self.drop_owner(cx, txn);
        }
        if commit {
            cx.send(from, Msg::Done { serial });
        }
    }

    /// Appends the disk writes of a commit to `writes`. With timestamp ordering, the new version is the
    /// timestamp, and obsolete writes are skipped. With locking, the version is incremented.
    fn commit_writes(&self, disk: &Disk, serial: Serial, share: &Share, writes: &mut Vec<Write>) {
        let ordered = self.config.control == Control::Timestamp;
        for (key, value) in &share.writes {
            let held = disk.item(key).version;
            let version = if ordered { serial } else { held + 1 };
            if version > held {
                let item = Item { value: value.clone(), version };
                writes.push(Write::Item(key.clone(), Some(item.into())));
            }
        }
        for (key, _) in share.reads.iter().filter(|_| ordered) {
            if disk.read_at.get(key).is_none_or(|it| *it < serial) {
                writes.push(Write::ReadAt(key.clone(), Some(serial)));
            }
        }
    }

    fn install(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        serial: Serial,
        items: &[(Arc<str>, Arc<Item>)],
    ) {
        let newer = |(key, item): &&(Arc<str>, Arc<Item>)| item.version > cx.disk().item(key).version;
        let writes: Vec<Write> = items
            .iter()
            .filter(newer)
            .map(|(key, item)| Write::Item(key.clone(), Some(item.clone())))
            .collect();
        if !writes.is_empty() {
            cx.write(Write::All(writes));
        }
        cx.send(from, Msg::Done { serial });
    }

    /// Queries the outcomes of prepared transactions, and probes the clients of other lock owners. Releases
    /// the locks of a transaction after three unanswered probes.
    fn sweep(&mut self, cx: &mut Cx<'_, Node>) {
        const MAX_UNANSWERED: u32 = 3;
        for (txn, prepared) in &cx.disk().prepared.clone() {
            let cx = &mut cx.serving([("txn", txn)], "retry");
            cx.send(self.config.coordinator, Msg::Inquire { serial: prepared.serial, txn: *txn });
        }
        for txn in self.owners.keys().copied().collect::<Vec<_>>() {
            if cx.disk().prepared.contains_key(&txn) {
                continue;
            }
            let unanswered = self.owners.entry(txn).or_default();
            *unanswered += 1;
            if *unanswered > MAX_UNANSWERED {
                lock_waits::interrupt(cx, txn, self.config.clone().lock_tables(), "timeout", |cx| {
                    // A client that is only slow would otherwise learn of this by retransmitting its request.
                    if self.config.retry.is_none() && self.waiting.contains_key(&txn) {
                        cx.send(txn.client, Msg::Refused { txn, reason: Reason::Lost });
                    }
                    self.drop_owner(cx, txn);
                });
            } else {
                cx.send(txn.client, Msg::Probe { txn });
            }
        }
        self.report_again(cx);
    }

    fn arm_sweep_timer(&mut self, cx: &mut Cx<'_, Node>) {
        let needed = !self.owners.is_empty() || !cx.disk().prepared.is_empty();
        if let (true, false, Some(sweep)) = (needed, self.sweeping, self.config.sweep) {
            self.sweeping = true;
            cx.serving_nothing().arm(Timer::Sweep, sweep);
        }
    }
}
