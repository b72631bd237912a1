//! A server: its state, and the way from an input to the part that deals with it.
mod alone;
mod joining;
mod office;
mod reads;
mod requests;

use std::sync::Arc;

use distlab_components::answered::Memory;
use distlab_components::configuration::{Configuration, Member};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Protocol, SortedMap, Status};
pub use office::{Link, Office};
pub use reads::Waiting;

use super::config::{Acks, Config, Mutant};
use super::disk::{BLANK, Disk, Kept, Write};
use super::message::{Call, Msg, Reply, Timer};
use super::state::{Entry, Replica};
use super::{DETECTOR, Node};
use crate::configuration::{self, Arbiter, Scheme, Told};
use crate::detector;

/// A server. All but `config` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Its copy of the state.
    #[serde(default)]
    pub replica: Replica,
    /// The number of the last request that its copy has seen.
    #[serde(default)]
    pub applied: u64,
    /// Its place in the configuration; none: it does not belong, and asks to.
    #[serde(default)]
    pub office: Option<Office>,
    /// Requests that came before those that precede them.
    #[serde(default)]
    early: SortedMap<u64, Entry>,
    /// What was said in an epoch of which it does not know yet who belongs to it.
    #[serde(default)]
    later: Vec<(NodeId, Msg)>,
    /// Who waits to be told something that is not certain yet.
    #[serde(default)]
    waiting: Vec<Waiting>,
    /// How many have waited.
    #[serde(default)]
    waited: u64,
    /// Whether it waits for others.
    #[serde(default)]
    resends: bool,
    /// Where it is the state that is handed on: the state after all requests that it has, settled or not.
    #[serde(default)]
    ahead: Option<Replica>,
    /// What tells crashes, its own to others or those of others.
    #[serde(default)]
    detector: detector::Node,
}

impl Server {
    /// A server before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            replica: Replica::default(),
            applied: 0,
            office: None,
            early: SortedMap::new(),
            later: Vec::new(),
            waiting: Vec::new(),
            waited: 0,
            resends: false,
            ahead: None,
            detector: detector::Node::default(),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        let (kept, boots) = (cx.disk().own(), cx.boots());
        // A disk that was wiped has forgotten which life this is; where nobody counts lives, nothing is wiped.
        let incarnation = boots.max(kept.incarnation + 1);
        let blank = kept.incarnation == 0;
        let founds = blank && incarnation == 1 && self.config.servers.contains(&cx.id);
        // One that has lost its disk, or never had a state, remembers nothing before it is given one.
        let since = match (founds, blank) {
            (true, _) => incarnation,
            (false, true) => BLANK,
            (false, false) => kept.since,
        };
        self.recall(cx.disk().own());
        cx.write(Write::Life { incarnation, since });
        if self.breaks(Mutant::ForgetPromise) {
            cx.write(Write::Promise(0));
        }
        self.begin_detection(cx);
        if founds {
            let serving = self.config.servers.iter().map(|&node| Member { node, incarnation: 1 }).collect();
            let config = Configuration { epoch: 1, serving, joining: Vec::new() };
            let lengths = vec![Some(0); config.serving.len()];
            return self.take_office(cx, Arc::new(Told { config, lengths, ..Told::default() }));
        }
        self.ask_to_join(cx);
    }

    /// Its copy of the state is what its log makes of it.
    fn recall(&mut self, kept: &Kept) {
        self.replica = match kept.log.snapshot() {
            Some(snapshot) => snapshot.replica.clone(),
            None => Replica::new(&self.config.machine),
        };
        let memory = self.memory();
        for entry in kept.log.after_number(kept.log.snapshot().map_or(0, |it| it.index)) {
            self.replica.apply(&entry.0, memory, |_| ());
        }
        self.applied = kept.log.last();
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if let Some(epoch) = msg.epoch()
            && !self.heeds(cx, epoch)
        {
            return self.put_off(cx, from, epoch, msg);
        }
        match msg {
            Msg::Request { command, retry } => self.on_request(cx, command, retry),
            Msg::Forward { index, command, .. } => self.on_forward(cx, from, index, Entry(command)),
            Msg::Ack { length, settled, .. } => self.on_ack(cx, from, length, settled),
            Msg::Query { command } => self.on_query(cx, command),
            Msg::Blank { .. } => self.on_blank(cx, from),
            Msg::State { snapshot, .. } => self.on_state(cx, snapshot),
            Msg::Version { read, .. } => self.on_version(cx, from, read),
            Msg::VersionIs { read, index, .. } => self.on_version_is(cx, read, index),
            Msg::Confirm { epoch, read } => self.on_confirm(cx, from, epoch, read),
            Msg::Confirmed { read, .. } => self.on_confirmed(cx, from, read),
            Msg::Answer { .. } => cx.note("answer to a server", 0),
            Msg::Service(msg) => self.on_service(cx, from, msg),
        }
    }

    /// The configuration service says something, or somebody else's detector does.
    fn on_service(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: configuration::Msg) {
        match msg {
            configuration::Msg::Config(told) => self.on_config(cx, told),
            configuration::Msg::Seal { epoch } => self.on_seal(cx, from, epoch),
            configuration::Msg::Tested { won, value, op } => self.on_tested(cx, won, value, op),
            configuration::Msg::Detector(msg) => {
                cx.lift(&DETECTOR, |cx| self.detector.on_message(cx, from, msg));
                self.serve_waiting(cx);
            }
            _ => cx.note("question to a server", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Resend => self.resend(cx),
            Timer::Join => self.ask_to_join(cx),
            Timer::Detector(timer) => {
                cx.lift(&DETECTOR, |cx| self.detector.on_timer(cx, timer));
                self.mind_the_leader(cx);
            }
            Timer::Retry(_) | Timer::Service(_) => {} // fired by hand at the wrong node
        }
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        match call {
            Call::TestAndSet { value } if !self.config.service.is_empty() => {
                self.tell_service(cx, configuration::Msg::TestAndSet { value, op: Some(op) });
            }
            Call::TestAndSet { .. } => {
                cx.reply_at_once(op, Reply::Refused { reason: "nobody decides".into() })
            }
            _ => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }

    pub(super) fn on_down(&mut self, cx: &mut Cx<'_, Node>, node: NodeId, incarnation: u32) {
        cx.lift(&DETECTOR, |cx| self.detector.on_down(cx, node, incarnation));
        self.mind_the_leader(cx);
    }

    /// Whether it may have to know itself in which of their lives others are.
    pub(super) fn watches(&self) -> bool {
        !self.is_governed() && self.config.detector.tells_lives_apart()
    }

    pub(super) fn status(&self, disk: &Disk) -> Status {
        let number = |it: u64| i64::try_from(it).unwrap_or(i64::MAX).into();
        let office = self.office.as_ref();
        vec![
            ("role", office.map_or("outside", |it| it.role(self.config.scheme)).into()),
            ("epoch", office.map(|it| i64::from(it.epoch())).into()),
            ("length", number(disk.own().log.last())),
            ("settled", number(office.map_or(0, |it| it.settled))),
            ("applied", number(self.applied)),
        ]
    }

    fn tell_service(&self, cx: &mut Cx<'_, Node>, msg: configuration::Msg) {
        for node in &self.config.service {
            cx.send(*node, Msg::Service(msg.clone()));
        }
    }

    fn memory(&self) -> Memory {
        if self.breaks(Mutant::NoDedup) { Memory::Off } else { Memory::All }
    }

    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }

    fn is_early(&self) -> bool {
        self.config.acks == Acks::Early
    }

    /// Whether somebody else says who leads.
    fn is_governed(&self) -> bool {
        self.config.arbiter == Arbiter::Epoch
    }
}
