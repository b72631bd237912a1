//! A client: runs transactions on a private copy, reads without locks, and knows who leads which group.
//!
//! It asks every server once, and is told of every change from then on. Whatever is not answered is asked for again, ever
//! more rarely; and where that goes on for long, it asks who leads now.
mod reading;
mod transacting;

use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::store::tablet::Move;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, SortedMap, SortedSet, Status};
use reading::Looking;
pub use transacting::Work;

use super::Node;
use super::clock::Clock;
use super::config::Config;
use super::disk::Write;
use super::message::{Call, Msg, Reply, Timer, When};

/// For how many rounds a leader may be silent before everybody is asked who leads.
const SILENT: u32 = 4;

/// A client. All but `config`, `clock` and `zone` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// How the cluster is set up.
    pub config: Arc<Config>,
    /// What it has the time from.
    pub clock: Clock,
    /// Where it is: it reads the past at the nearest replica.
    #[serde(default)]
    pub zone: u32,
    /// Who leads each group, as far as it knows.
    #[serde(default)]
    pub leaders: Vec<Leader>,
    /// Ranges of keys that have moved, as far as it knows, the last ones last.
    #[serde(default)]
    pub moves: Vec<Arc<Move>>,
    /// Transactions under way, by the number of the attempt.
    #[serde(default)]
    works: SortedMap<u64, Work>,
    /// Reads under way.
    #[serde(default)]
    reads: SortedMap<u64, Looking>,
    /// Those that the leader of a group has to answer, by group.
    #[serde(default)]
    awaited: SortedMap<u32, SortedSet<u64>>,
    /// What waits for a clock that is not synchronized yet.
    #[serde(default)]
    early: Vec<(OpId, Call)>,
    /// How many attempts there were since it came up.
    #[serde(default)]
    attempts: u32,
    /// How many reads there were.
    #[serde(default)]
    queries: u32,
    /// Whether the timer is armed by which it asks again.
    #[serde(default)]
    retrying: bool,
}

/// Who leads a group, as far as a client knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Leader {
    /// Who.
    pub node: Option<NodeId>,
    /// In which term.
    pub term: u64,
}

impl Client {
    /// A client before its first start.
    pub fn new(config: Arc<Config>, clock: Clock) -> Self {
        Self {
            config,
            clock,
            zone: 0,
            leaders: Vec::new(),
            moves: Vec::new(),
            works: SortedMap::new(),
            reads: SortedMap::new(),
            awaited: SortedMap::new(),
            early: Vec::new(),
            attempts: 0,
            queries: 0,
            retrying: false,
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        cx.write(Write::Incarnation(cx.boots().max(cx.disk().incarnation + 1)));
        self.clock.on_start(cx);
        self.leaders.resize(self.config.groups.len(), Leader::default());
        let servers: SortedSet<NodeId> = self.config.groups.iter().flatten().copied().collect();
        servers.into_iter().for_each(|it| cx.send_at_once(it, Msg::Who));
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        let needs_clock = matches!(call, Call::Read { .. } | Call::Snapshot { at: When::Ago(_), .. });
        if needs_clock && self.clock.is_wrong() {
            return cx.reply_at_once(op, Reply::Refused { reason: "the client's clock is wrong".into() });
        }
        if needs_clock && self.clock.now(cx.now()).is_none() {
            self.early.push((op, call));
            return self.retry_later(cx);
        }
        match call {
            Call::Run { ops } => self.run(cx, op, ops.into()),
            Call::Read { keys } => self.read(cx, op, keys.into(), None),
            Call::Snapshot { keys, at } => {
                let now = self.clock.now(cx.now()).map_or(0, |now| now.latest());
                let at = match at {
                    When::Stamp(stamp) => stamp,
                    When::Ago(time) => now.saturating_sub_unsigned(time),
                };
                self.read(cx, op, keys.into(), Some(at));
            }
            Call::Begin => self.begin(cx, op),
            Call::Get { txn, key } => self.get(cx, op, txn, key),
            Call::Commit { txn, ops } => self.commit_begun(cx, op, txn, ops.into()),
            Call::Rollback { txn } => self.roll_back(cx, op, txn),
            Call::HandOver { .. } | Call::Move { .. } | Call::Look { .. } | Call::Consider { .. } => {
                cx.reply_at_once(op, Reply::Refused { reason: "not a server".into() });
            }
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Time(msg) => self.clock.on_message(cx, from, msg),
            Msg::Leads { groups } => groups.iter().for_each(|it| self.on_leads(cx, from, *it)),
            Msg::Held(held) => self.on_held(cx, &held),
            Msg::Refused { txn, reason } => self.on_refused(cx, txn.seq, reason),
            Msg::Answer { txn, end, waited } => self.on_answer(cx, txn.seq, end, waited),
            Msg::Seen(seen) => self.on_seen(cx, seen),
            Msg::Gone { number } => self.on_gone(cx, number),
            Msg::Moved(it) => self.on_moved(cx, it),
            _ => cx.note("request to a client", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Time(timer) => self.clock.on_timer(cx, timer),
            Timer::Retry => self.on_retry(cx),
            Timer::Backoff(seq) => self.try_again(cx, seq),
            _ => {} // fired by hand
        }
    }

    pub(super) fn status(&self) -> Status {
        let outstanding = self.works.len() + self.reads.len() + self.early.len();
        vec![("part", "client".into()), ("outstanding", (outstanding as i64).into())]
    }

    /// The transactions that it has asked to commit.
    pub fn committing(&self) -> impl Iterator<Item = Txn> + '_ {
        self.works.values().filter(|it| it.is_committing()).map(Work::txn)
    }

    /// Whether nothing is under way.
    pub fn is_idle(&self) -> bool {
        self.works.is_empty() && self.reads.is_empty() && self.early.is_empty()
    }

    /// Somebody leads a group now.
    fn on_leads(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, (group, term): (u32, u64)) {
        let Some(known) = self.leaders.get_mut(group as usize).filter(|it| it.term <= term) else { return };
        let is_news = known.node != Some(from) || known.term != term;
        *known = Leader { node: Some(from), term };
        if is_news {
            let works: Vec<u64> = self.works.keys().copied().collect();
            works.into_iter().for_each(|seq| self.ask_leader(cx, seq, Some(group)));
            let reads: Vec<u64> = self.awaited.get(&group).into_iter().flatten().copied().collect();
            reads.into_iter().for_each(|number| self.look(cx, number, Some(group)));
        }
    }

    /// The group that a key belongs to, as far as it knows.
    fn group_of(&self, key: &str) -> Option<u32> {
        group_of(&self.config, &self.moves, key)
    }

    /// Keys belong to another group than it thought. Who reads them asks there; transactions are refused, and begin anew.
    fn on_moved(&mut self, cx: &mut Cx<'_, Node>, new: Arc<Move>) {
        if !self.moves.contains(&new) {
            let at = self.moves.partition_point(|it| it.stamp < new.stamp);
            self.moves.insert(at, new);
            self.read_anew(cx);
        }
    }

    /// Sends something to who leads a group; where nobody is known, to all who may.
    fn send(&self, cx: &mut Cx<'_, Node>, group: u32, msg: impl Fn() -> Msg) {
        let Some(leader) = self.leaders.get(group as usize) else { return };
        match leader.node {
            Some(node) => cx.send_at_once(node, msg()),
            None => self.config.replicas(group).iter().for_each(|it| cx.send_at_once(*it, msg())),
        }
    }

    /// Asks who leads some groups now.
    fn ask_who(&self, cx: &mut Cx<'_, Node>, groups: impl IntoIterator<Item = u32>) {
        let replicas: SortedSet<NodeId> =
            groups.into_iter().flat_map(|it| self.config.replicas(it)).copied().collect();
        replicas.into_iter().for_each(|it| cx.send_at_once(it, Msg::Who));
    }

    /// Has the timer go off that asks again, as long as there is anything to ask for.
    fn retry_later(&mut self, cx: &mut Cx<'_, Node>) {
        if let Some(retry) = self.config.retry.filter(|_| !self.retrying) {
            self.retrying = true;
            cx.arm(Timer::Retry, retry);
        }
    }

    /// Whatever was not answered for long is asked for again, ever more rarely.
    fn on_retry(&mut self, cx: &mut Cx<'_, Node>) {
        self.retrying = false;
        for (op, call) in std::mem::take(&mut self.early) {
            self.on_call(cx, op, call);
        }
        let silent = self.remind_transactions(cx).into_iter().chain(self.remind_reads(cx));
        let silent: SortedSet<u32> = silent.collect();
        self.ask_who(cx, silent);
        if !self.is_idle() {
            self.retry_later(cx);
        }
    }
}

/// The group that a key belongs to, where some ranges have moved.
fn group_of(config: &Config, moves: &[Arc<Move>], key: &str) -> Option<u32> {
    let moved = moves.iter().rfind(|it| it.has(key));
    moved.map(|it| it.to).or_else(|| config.group_of(key))
}

/// Whether something is asked for again after so many rounds without an answer.
fn is_due(rounds: u32) -> bool {
    rounds.is_power_of_two() || rounds.is_multiple_of(8)
}
