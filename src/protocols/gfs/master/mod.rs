//! The master: knows names, chunks and who may change them. Where replicas are it does not store, but hears.
//!
//! ```text
//!  a chunk:  idle --a client wants to write [want]--> asked --all have the new version [end_round]--> leased
//!             ^  ^                                                                                      |  |
//!             |  '--------------------the lease is over [on_timer], or given back [on_revoked]---------'  |
//!             '--copied [on_beat]-- cloned to where it lacks [order_copy]            its holder is silent: wait
//! ```
mod elected;
mod install;
mod leases;
mod log;
mod lookups;
mod upkeep;

use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::locks::LockTable;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Chunked, Cx, NodeId, OpId, Protocol, SortedMap, SortedSet, Span, Status};
use elected::Elected;
pub use leases::Lease;
use leases::{Asker, Round};
pub use log::MOST_RECORDS;
use log::{Progress, Remote};
use lookups::Request;
use smallvec::SmallVec;
use upkeep::{Cloning, Known, Need};

use super::Node;
use super::config::{Config, LogKind, Mutant};
use super::disk::{Disk, Journal, Write};
use super::message::{Call, Msg, Place, Reply, Timer};
use super::names::{Handle, Names, Reason, Record};

/// A master, or a shadow of one. All but `config` and `servers` is volatile; its log is on its disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Master {
    /// How it is set up.
    pub config: Arc<Config>,
    /// The servers that there are to begin with.
    pub servers: Vec<Place>,
    /// Whether it is the master, and no shadow.
    #[serde(default)]
    pub leads: bool,
    /// What its log has led to.
    #[serde(default)]
    pub names: Names,
    /// Who has each chunk, as far as they have said.
    #[serde(default)]
    pub places: Chunked<SmallVec<[NodeId; 4]>>,
    /// Who may change chunks.
    #[serde(default)]
    pub leases: SortedMap<Handle, Lease>,
    /// Chunks that get a new version.
    #[serde(default)]
    rounds: SortedMap<Handle, Round>,
    /// Who waits to write to which chunk.
    #[serde(default)]
    askers: SortedMap<Handle, Vec<Asker>>,
    /// What it knows of servers.
    #[serde(default)]
    known: SortedMap<NodeId, Known>,
    /// Chunks that too few have, the neediest first; and by chunk.
    #[serde(default)]
    needy: SortedSet<(Need, Handle)>,
    #[serde(default)]
    needs: SortedMap<Handle, Need>,
    /// Chunks that are being cloned.
    #[serde(default)]
    clones: SortedMap<Handle, Cloning>,
    /// A chunk that a server with many has, for one with few.
    #[serde(default)]
    movable: Option<Handle>,
    /// How many replicas a server has on the average, and whether one has hardly any: it is new, or has lost its disk.
    #[serde(default)]
    load: (u64, bool),
    /// Servers in the order in which they get new replicas.
    #[serde(default)]
    deck: Vec<NodeId>,
    /// Whether everybody has reported who will: before that, nothing is missing and nothing too much.
    #[serde(default)]
    reported: bool,
    /// Whether no lease of an earlier master can last.
    #[serde(default)]
    inherited: bool,
    /// Locks of paths, by request.
    #[serde(default)]
    locks: LockTable<u64>,
    /// Requests that have locks, or wait for them.
    #[serde(default)]
    requests: SortedMap<u64, Request>,
    /// The name of the last one.
    #[serde(default)]
    last: u64,
    /// The other masters, and how much of the log each has.
    #[serde(default)]
    remotes: Vec<Remote>,
    /// What rests on records that may still be lost, and so waits.
    #[serde(default)]
    held: VecDeque<(u64, NodeId, Msg)>,
    /// As a shadow of a shipped log: its progress. `None`: the whole log is committed and applied.
    #[serde(default)]
    progress: Option<Progress>,
    /// Its part in Raft, if that keeps the log.
    #[serde(default)]
    elected: Option<Elected>,
    /// The chunk that a client was last told of, and who has it.
    #[serde(default)]
    pub told: Option<(Handle, u32, Vec<NodeId>)>,
    /// Ghost state for invariants: the paths that the last message or timer has created, deleted or renamed.
    #[serde(skip)]
    pub changed: Aside<Vec<Arc<str>>>,
}

impl Master {
    /// A master before its first start.
    pub fn new(config: Arc<Config>, servers: Vec<Place>) -> Self {
        Self {
            config,
            servers,
            leads: false,
            names: Names::default(),
            places: Chunked::default(),
            leases: SortedMap::new(),
            rounds: SortedMap::new(),
            askers: SortedMap::new(),
            known: SortedMap::new(),
            needy: SortedSet::new(),
            needs: SortedMap::new(),
            clones: SortedMap::new(),
            movable: None,
            load: (0, false),
            deck: Vec::new(),
            reported: false,
            inherited: false,
            locks: LockTable::default(),
            requests: SortedMap::new(),
            last: 0,
            remotes: Vec::new(),
            held: VecDeque::new(),
            progress: None,
            elected: None,
            told: None,
            changed: Aside::default(),
        }
    }

    /// What a new one finds on its disk.
    pub(super) fn format(&self) -> Disk {
        if self.config.log == LogKind::Raft {
            return Disk { raft: Some(Box::default()), ..Disk::default() };
        }
        let (master, shadows) = match self.config.masters.split_first() {
            Some((first, others)) => (*first, others.to_vec()),
            None => (NodeId(0), Vec::new()),
        };
        Disk { journal: Journal { epoch: 1, master, shadows, ..Journal::default() }, ..Disk::default() }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        for place in &self.servers {
            self.known.insert(place.node, Known::new(place.rack));
        }
        cx.arm(Timer::Upkeep, Span::exactly(self.config.beat));
        if self.config.log == LogKind::Raft {
            self.elected = Some(Elected::new(&self.config));
            return self.join_raft(cx);
        }
        let journal = &cx.disk().journal;
        self.names = journal.names();
        let leads = journal.master == cx.id;
        if leads {
            self.take_over(cx);
        } else {
            self.await_commit(cx);
        }
    }

    /// From now on it is the master.
    fn take_over(&mut self, cx: &mut Cx<'_, Node>) {
        self.leads = true;
        self.known.values_mut().for_each(Known::forget);
        self.places = Chunked::default(); // what was deleted meanwhile a shadow does not know
        cx.note("master", cx.disk().epoch_of_log().into());
        self.inherited = self.names.chunks.is_empty();
        self.reported = self.config.breaks(Mutant::HastyClones);
        if !self.inherited {
            cx.arm(Timer::Inherited, Span::exactly(self.config.lease + self.doubt()));
        }
        cx.arm(
            Timer::Reported,
            Span::exactly(self.config.beat.saturating_mul(2 * u64::from(upkeep::SILENT))),
        );
        if self.elected.is_some() {
            return;
        }
        let journal = &cx.disk().journal;
        let others = self.config.masters.iter().filter(|it| **it != cx.id);
        self.remotes = others.map(|it| Remote::new(*it, journal.shadows.contains(it))).collect();
        self.ship(cx, false);
    }

    /// Somebody else is the master.
    fn step_down(&mut self, cx: &mut Cx<'_, Node>, epoch: u32) {
        if !self.leads || self.elected.is_some() || epoch <= cx.disk().journal.epoch {
            return; // Raft knows better
        }
        cx.note("deposed", epoch.into());
        let progress = Progress { applied: self.last(cx), committed: self.shipped(cx) };
        self.lay_down(cx);
        self.progress = Some(progress);
    }

    /// It is the master no more, and forgets what only a master knows.
    fn lay_down(&mut self, cx: &mut Cx<'_, Node>) {
        let elected = self.elected.take();
        let servers = std::mem::take(&mut self.servers);
        let (known, places) = (std::mem::take(&mut self.known), std::mem::take(&mut self.places));
        let names = std::mem::take(&mut self.names);
        let leases: Vec<Handle> = self.leases.keys().copied().collect();
        leases.into_iter().for_each(|it| cx.disarm(Timer::Lease(it)));
        *self = Self { known, places, names, elected, ..Self::new(self.config.clone(), servers) };
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        self.changed.clear();
        self.handle(cx, from, msg);
    }

    fn handle(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if !self.leads && self.defers(cx, from, &msg) {
            return;
        }
        match msg {
            Msg::Lookup(lookup) => self.on_lookup(cx, from, lookup),
            Msg::Beat(beat) => self.on_beat(cx, from, &beat),
            Msg::Raft(msg) => self.lift(cx, |node, cx| node.on_message(cx, from, *msg)),
            Msg::Log(logs) => self.on_log(cx, from, &logs),
            Msg::Moved { epoch, .. } => self.step_down(cx, epoch),
            Msg::Ask(ask) if !self.leads => self.redirect(cx, from, ask.tag),
            Msg::Ask(ask) => self.on_ask(cx, from, ask),
            Msg::Granted { handle, version, ok } => self.on_granted(cx, from, handle, version, ok),
            Msg::Revoked { handle, version } => self.on_revoked(cx, from, handle, version),
            Msg::Logged { epoch, last, .. } if !self.leads => self.on_committed(cx, from, epoch, last),
            Msg::Logged { epoch, last, at } => self.on_logged(cx, from, epoch, last, at),
            _ => cx.note("message for another role", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        self.changed.clear();
        match timer {
            Timer::Upkeep => self.look_after(cx),
            Timer::Raft(timer) => self.lift(cx, |node, cx| node.on_timer(cx, timer)),
            _ if !self.leads => {}
            Timer::Lease(handle) => self.on_lease_over(cx, handle),
            Timer::Grant(handle) => self.ask_again(cx, handle),
            Timer::Inherited => {
                self.inherited = true;
                self.go_on_with_all(cx);
            }
            Timer::Reported => {
                self.all_have_reported(cx);
            }
            _ => {}
        }
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        match call {
            Call::Install { files, servers } if self.leads => self.install(cx, &files, &servers),
            Call::Allocate { files, servers } if self.leads => {
                let next = self.allocate(cx, &files, &servers);
                return cx.reply_at_once(op, Reply::Forward(next));
            }
            Call::Replicate if self.leads => return cx.reply_at_once(op, Reply::Forward(self.replicate(cx))),
            Call::Receive { from, msg } => {
                let next = self.intercepted(cx, |it, cx| it.on_message(cx, from, Arc::unwrap_or_clone(msg)));
                return cx.reply_at_once(op, Reply::Forward(next));
            }
            Call::Promote if !self.leads && self.elected.is_none() => self.promote(cx),
            Call::HandOver { to } if self.leads && self.elected.is_some() => {
                return self.hand_over(cx, op, to);
            }
            _ => return cx.reply_at_once(op, Reply::Refused { reason: Reason::Missing }),
        }
        cx.reply(op, Reply::Done);
    }

    pub(super) fn status(&self, disk: &Disk) -> Status {
        let role = if self.leads { "master" } else { "shadow" };
        let count = |it: usize| (it as i64).into();
        vec![
            ("role", role.into()),
            ("epoch", i64::from(disk.epoch_of_log()).into()),
            ("log", (disk.last_of_log() as i64).into()),
            ("lacking", count(self.needs.len())),
            ("cloning", count(self.clones.len())),
        ]
    }

    /// Puts a record in the log, and does what it says.
    fn log(&mut self, cx: &mut Cx<'_, Node>, record: Record) {
        self.names.apply(&record);
        if let Record::Change(change) = &record {
            let (path, to) = change.verb.names();
            self.changed.extend([path].into_iter().chain(to).cloned());
        }
        if self.elected.is_some() {
            return self.propose(cx, record);
        }
        cx.write(Write::Record(record));
        self.ship(cx, false);
    }

    /// Says something when no record that it may rest on can be lost: all are on its disk, and with the other masters.
    fn say(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, msg: Msg) {
        if self.config.breaks(Mutant::AnswerFirst) {
            return cx.send_at_once(to, msg);
        }
        let last = self.last(cx);
        if self.shipped(cx) >= last { cx.send(to, msg) } else { self.held.push_back((last, to, msg)) }
    }

    /// The number of the last record that has led to what it knows.
    fn last(&self, cx: &Cx<'_, Node>) -> u64 {
        match (&self.elected, self.progress) {
            (Some(elected), _) => elected.known,
            (None, Some(progress)) => progress.applied,
            (None, None) => cx.disk().journal.last(),
        }
    }

    /// Who has a chunk.
    fn holders(&self, handle: Handle) -> &[NodeId] {
        self.places.get(handle as usize).map_or(&[], |it| it)
    }

    /// Who has a chunk from now on.
    fn set_holders(&mut self, handle: Handle, holders: impl IntoIterator<Item = NodeId>) {
        while self.places.len() <= handle as usize {
            self.places.push(SmallVec::new());
        }
        if let Some(places) = self.places.get_mut(handle as usize) {
            *places = holders.into_iter().collect();
        }
        self.assess(handle);
    }

    fn place(&self, node: NodeId) -> Place {
        Place { node, rack: self.known.get(&node).map_or(0, |it| it.rack) }
    }
}
