//! A server: its copies, and the way from an input to the part that deals with it.
mod copying;
mod handoff;
mod moving;
mod reads;
mod requests;
mod tombstones;
mod trees;
mod writes;

use std::sync::Arc;

use distlab_components::answered::Answered;
use distlab_components::versions::{Dot, Rule, Siblings, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Protocol, SortedMap, SortedSet, Span, Status};
pub use moving::Fetching;
pub use requests::{Asker, Home, Request, Work};
pub use tombstones::Tombstones;
pub use trees::Grown;

use super::client::PATIENCE;
use super::config::{Config, Mutant};
use super::disk::{Disk, Record, Write};
use super::members::{Fact, Topic, View};
use super::message::{Call, Msg, Packet, Reply, Timer};
use super::reach::Silent;
use super::ring::Place;
use super::{GOSSIP, Node, Nodes, Table};
use crate::gossip::{self, Style};

/// So many versions of one key are noted: somebody writes without having read.
const MANY: usize = 100;

/// A server. All but `config` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Who belongs, as far as it knows; nothing before it has come up.
    #[serde(default)]
    pub view: Option<View>,
    /// What spreads that.
    #[serde(default)]
    pub gossip: gossip::Node<Topic, Fact>,
    /// Who did not answer it.
    #[serde(default)]
    pub down: Silent,
    /// What it coordinates, or has handed on.
    #[serde(default)]
    pub requests: Table<u64, Request>,
    /// How many requests there were.
    #[serde(default)]
    count: u64,
    /// Where it waits for answers: how many requests there were when it began to.
    #[serde(default)]
    waits: Option<u64>,
    /// The last write that it has taken of each lane of a client: one that comes twice is taken once.
    #[serde(default)]
    taken: Answered<()>,
    /// Whether a request may have come in an earlier life already, and be carried out: a message can arrive twice.
    #[serde(default)]
    unsure: bool,
    /// Owners for whom it has hints, and whether they have been away for too long to get any more.
    #[serde(default)]
    away: SortedMap<NodeId, bool>,
    /// Whether the time to hand off is set, and to whom something is on its way.
    #[serde(default)]
    handing: Option<SortedSet<NodeId>>,
    /// The trees of the parts that it owns, as far as they were needed.
    #[serde(default)]
    trees: SortedMap<u32, Arc<Grown>>,
    /// With whom it has compared last.
    #[serde(default)]
    compared: u32,
    /// Tombstones, by age.
    #[serde(default)]
    tombstones: Tombstones,
    /// What it will own after a change, and does not have yet.
    #[serde(default)]
    fetching: Option<Fetching>,
    /// How many requests there were when it began to go by the rings that it goes by.
    #[serde(default)]
    since: u64,
    /// The last write that it has told a client of, by its client's name, and on how many nodes it had to be.
    #[serde(default)]
    pub told: Option<(Place, Dot, u32)>,
}

impl Server {
    /// A server before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            view: None,
            gossip: gossip::Node::default(),
            down: Silent::default(),
            requests: Table::default(),
            count: 0,
            waits: None,
            taken: Answered::default(),
            unsure: false,
            away: SortedMap::new(),
            handing: None,
            trees: SortedMap::new(),
            compared: 0,
            tombstones: Tombstones::default(),
            fetching: None,
            since: 0,
            told: None,
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        let kept = cx.disk();
        // A disk that was wiped has forgotten which life this is; where nobody counts lives, nothing is wiped.
        let lives = cx.boots().max(kept.lives + 1);
        let blank = if kept.lives == 0 { lives } else { kept.blank };
        let turn = kept.turn.max(1);
        self.gossip = gossip::Node::new(self.config.gossip, Style::Both, Vec::new());
        self.gossip.facts = kept.facts.clone();
        self.find_old_tombstones(cx.disk());
        self.count = u64::from(lives) << 32; // answers to what it asked in an earlier life may still come
        cx.write(Write::Life(lives, blank, turn));
        if lives > 1 {
            self.unsure = true;
            // Half as long again, since clocks differ.
            let patience = self.config.timeout.saturating_mul(PATIENCE);
            cx.arm(Timer::Sure, Span::exactly(patience.saturating_add(patience / 2)));
        }
        self.come_to_know(cx);
        cx.lift(&GOSSIP, |cx| self.gossip.on_start(cx));
        if let Some(every) = self.config.compare {
            cx.arm(Timer::Compare, Span::exactly(every));
        }
        self.mind_tombstones(cx);
        self.mind_old_hints(cx);
    }

    /// What it takes itself for part of.
    fn view(&self) -> &View {
        self.view.as_ref().expect("it looked at it when the input came")
    }

    /// Whatever was changed from outside, it knows a ring.
    fn wake(&mut self) {
        if self.view.is_none() {
            self.view = Some(View::new(self.config.ring.clone()));
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if self.hears(cx, from, &msg) {
            self.handle(cx, from, msg);
        }
    }

    /// Marks the sender as reachable. Returns `false` if it was removed as lost, so that its message must be ignored.
    fn hears(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: &Msg) -> bool {
        self.wake();
        if self.view().lost.contains(&from) {
            // It may have been away for so long that it would bring back what is deleted.
            if !matches!(msg, Msg::Gossip(gossip::Msg::Rest(_))) {
                cx.send(from, Msg::Gossip(gossip::Msg::Rest(self.gossip.facts.clone())));
            }
            return false;
        }
        if self.down.remove(cx, from) {
            self.away.remove(&from);
            self.hand_off_soon(cx);
        }
        true
    }

    fn handle(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Ask(ask) => self.on_ask(cx, ask),
            Msg::Store { request, packet, copy, hints } => {
                self.on_store(cx, from, request, &packet, copy, hints.as_deref());
            }
            Msg::Stored { request, took } => self.on_stored(cx, from, request, took),
            Msg::Pass { request, ask } => self.on_pass(cx, from, request, ask),
            Msg::Passed { request, answer } => self.on_passed(cx, request, answer),
            Msg::Read { request, place } => {
                let siblings = held(cx.disk(), &place);
                cx.send(from, Msg::Holds { request, siblings });
            }
            Msg::Holds { request, siblings } => self.on_holds(cx, from, request, siblings),
            Msg::Ping => cx.send(from, Msg::Pong),
            Msg::Pong => {}
            Msg::HandOff(packet) => {
                if self.take_over(cx, &packet) {
                    cx.send(from, Msg::Took(packet));
                }
            }
            Msg::Took(packet) => self.on_took(cx, from, &packet),
            Msg::Compare { made, spots } => self.on_compare(cx, from, made, &spots),
            Msg::Leaf { made, leaf, keys } => self.on_leaf(cx, from, made, leaf, &keys),
            Msg::Differs(packet) => self.on_differs(cx, from, &packet),
            Msg::Bury(packet) => self.on_bury(cx, from, packet),
            Msg::Buried(packet) => self.on_buried(cx, from, &packet),
            Msg::Forget(packet) => self.forget_tombstone(cx, &packet),
            Msg::Fetch { number } => self.on_fetch(cx, from, number),
            Msg::Contents { number, packets } => self.on_contents(cx, from, number, &packets),
            Msg::Gossip(msg) => {
                cx.lift(&GOSSIP, |cx| self.gossip.on_message(cx, from, msg));
                self.come_to_know(cx);
            }
            Msg::Told { .. } | Msg::Members(_) => cx.note("answer to a server", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        self.wake();
        match timer {
            Timer::Wait => self.look_who_is_silent(cx),
            Timer::Sure => self.unsure = false,
            Timer::Probe => self.down.probe(cx, self.config.probe),
            Timer::HandOff => self.hand_off(cx),
            Timer::Window(owner) => self.give_up(cx, owner),
            Timer::Compare => self.compare_with_next(cx),
            Timer::Grace => self.tombstones_age(cx),
            Timer::Fetch => self.fetch_again(cx),
            Timer::Gossip(timer) => cx.lift(&GOSSIP, |cx| self.gossip.on_timer(cx, timer)),
            Timer::Retry(_) => {} // fired by hand at the wrong node
        }
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        self.wake();
        let reply = match call {
            Call::Change { number, change } => {
                self.gossip.learn(Topic::Change(number), Fact::Change(change));
                self.come_to_know(cx);
                Reply::Done
            }
            Call::Send { key, to } => {
                let place = Place::of(key);
                let siblings = held(cx.disk(), &place);
                let packet = Packet::to_store(place, siblings);
                cx.send(to, Msg::Store { request: 0, packet, copy: true, hints: None });
                Reply::Done
            }
            Call::Reap { key } => self.reap(cx, Place::of(key)),
            Call::Owners { key } => {
                Reply::Owners { nodes: Home::of(self.view().reads(), &Place::of(key), 0).order() }
            }
            Call::Compare { with } => {
                self.compare(cx, with);
                Reply::Done
            }
            Call::Get { .. } | Call::Put { .. } | Call::Update { .. } => {
                Reply::Refused { reason: "not a client".into() }
            }
        };
        cx.reply(op, reply);
    }

    pub(super) fn status(&self, disk: &Disk) -> Status {
        let number = |it: usize| i64::try_from(it).unwrap_or(i64::MAX).into();
        let members = self.view.as_ref().map_or(0, |it| it.ring.members().len());
        vec![
            ("role", "server".into()),
            ("members", number(members)),
            ("keys", number(disk.copies.len())),
            ("hints", number(disk.hints.len())),
            ("unreachable", number(self.down.0.len())),
        ]
    }

    // -- copies ---------------------------------------------------------------------------------------

    /// Adds versions to its copy of a key.
    ///
    /// Fast path: a version that replaces exactly one other is swapped in place. Without it, the default workload of
    /// `dl.Dynamo()` executes 9 % more instructions, and 16 clients that only write 31 % more.
    fn store(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet) {
        let mut count = 0;
        let succeeds = |new: &Arc<Version>| {
            cx.write_in_place(|disk| {
                let siblings = &mut disk.copies.get_mut(&packet.place)?.siblings;
                let old = siblings.succeed(new)?;
                count = siblings.versions().len();
                Some(move || Write::Replace(packet.place.clone(), new.dot, old))
            })
        };
        if self.only_value(packet).is_some_and(succeeds) {
            return self.changed(cx, &packet.place, count);
        }
        self.merge(cx, packet);
    }

    /// Its copy of a key has changed, and has so many versions now.
    #[inline]
    fn changed(&mut self, cx: &mut Cx<'_, Node>, place: &Place, count: usize) {
        if count >= MANY {
            cx.note("siblings", count as u64);
        }
        self.mark(place);
    }

    /// The one version of a packet, if those that it does not replace can stay as they are, and need not be copied.
    fn only_value<'a>(&self, packet: &'a Packet) -> Option<&'a Arc<Version>> {
        match packet.siblings.versions() {
            [new] if new.value.is_some() && self.config.versions != Rule::Timestamp => Some(new),
            _ => None,
        }
    }

    /// Merges a packet into its copy of the key. A single version is written as a change rather than as a new list of
    /// siblings; without that, a workload of 16 clients executes 10 % more instructions.
    fn merge(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet) {
        let Packet { place, siblings } = packet;
        if siblings.is_empty() {
            return;
        }
        let disk = cx.disk();
        let known = disk.record(place);
        let change = known.zip(self.only_value(packet)).and_then(|(record, new)| {
            // A name that this node has given stays on its disk, though the write may have come from elsewhere before.
            record.siblings.change(new).filter(|it| !it.is_none() || new.dot.actor.node != cx.id)
        });
        let (write, count) = match (change, known) {
            (Some(change), _) if change.is_none() => return,
            (Some(change), known) => {
                let before = known.map_or(0, |it| it.siblings.versions().len());
                let count = before + change.comes.len() - change.goes.len();
                (Write::part(place.clone(), change), count)
            }
            (None, known) => {
                let record = match known {
                    None => Record { turn: disk.turn, named: 0, siblings: siblings.clone() },
                    Some(record) => match record.with(siblings, disk.actor(cx.id, record.turn)) {
                        None => return,
                        Some(record) => record,
                    },
                };
                if record.siblings.is_deleted() {
                    self.bear_in_mind(cx, place);
                }
                let count = record.siblings.versions().len();
                (Write::Record(place.clone(), Some(record)), count)
            }
        };
        cx.write(write);
        self.changed(cx, place, count);
    }

    /// It forgets versions, and with them which names it has given to writes of that key. Where it may have given some under
    /// the name that it uses now, it goes on under another.
    fn forget(&self, cx: &mut Cx<'_, Node>, turn: u32) {
        let Disk { lives, blank, turn: now, .. } = *cx.disk();
        if turn == now && !self.breaks(Mutant::SameActor) {
            cx.write(Write::Life(lives, blank, now + 1));
        }
    }

    /// It has forgotten some of the names that it has given to writes of a key, but not all that it has of the key: from now on it
    /// counts there, too, under the name that it uses now.
    fn rename(&self, cx: &mut Cx<'_, Node>, place: &Place) {
        let disk = cx.disk();
        let turn = disk.turn;
        let copy = disk.record(place).filter(|it| it.turn != turn).cloned();
        let hint = disk.hints.get(place).filter(|it| it.record.turn != turn).cloned();
        if let Some(copy) = copy {
            cx.write(Write::Record(place.clone(), Some(Record { turn, named: 0, ..copy })));
        }
        if let Some(mut hint) = hint {
            hint.record = Record { turn, named: 0, ..hint.record };
            cx.write(Write::Hint(place.clone(), Some(hint)));
        }
    }

    /// Another node has not answered in time: it is passed over until it is heard of.
    fn pass_over(&mut self, cx: &mut Cx<'_, Node>, node: NodeId) {
        self.down.add(cx, node, self.config.probe);
    }

    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }
}

/// All that a node has of a key: its copy, and what it keeps for others.
pub(super) fn held(disk: &Disk, place: &Place) -> Siblings {
    together([disk.record(place), disk.hints.get(place).map(|it| &it.record)])
}

fn together([own, hint]: [Option<&Record>; 2]) -> Siblings {
    let own = own.map(|it| it.siblings.clone()).unwrap_or_default();
    match hint {
        Some(hint) => own.merged(&hint.siblings).unwrap_or(own),
        None => own,
    }
}
