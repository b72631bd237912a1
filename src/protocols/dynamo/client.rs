//! The client: routes requests by the ring, caches the context of each key, and fails over to another node on
//! a timeout.
//!
//! ```text
//!  idle --[start]--> waiting --Told [on_response]--> idle
//!                     ^  |  '--the read of an update is complete: send its write--'
//!                     '--'--timeout: mark the node unreachable and retry at another one [on_timer]
//! ```
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::retransmission::Retries;
use distlab_components::versions::{Context, Dot, DotSet, Rule, Siblings, Version, union};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Ghost, NodeId, OpId, Span, Status, Value};
use smallvec::{SmallVec, smallvec};

use super::Node;
use super::config::{Config, Coordinator};
use super::disk::Write;
use super::members::View;
use super::message::{Answer, Call, ClientRequest, Msg, Reply, RequestKind, RequestOptions, Timer};
use super::reach::Unreachable;
use super::ring::RingKey;
use super::sharded_map::ShardedMap;
use crate::lanes::{Lane, MAX_LANES};

/// The client's timeout as a multiple of the servers' timeout. It is longer because a coordinator may itself
/// wait for timeouts.
pub(super) const CLIENT_TIMEOUT_FACTOR: u64 = 3;

/// A Dynamo client. All fields except `config` are volatile and have defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// The cluster's configuration.
    pub config: Arc<Config>,
    /// The client's view of the membership, or `None` before it has started.
    #[serde(default)]
    pub view: Option<View>,
    /// The servers that timed out.
    #[serde(default)]
    pub down: Unreachable,
    /// The cached state of each key.
    #[serde(default)]
    known: ShardedMap<KeyState>,
    /// The client's lanes: slots for concurrent operations, each with its own sequence numbers and one
    /// operation at a time.
    #[serde(default)]
    lanes: SmallVec<[Lane<PendingOp>; 1]>,
    /// A stack of the lanes that have no operation in flight.
    #[serde(default)]
    idle: SmallVec<[u32; 4]>,
    /// Operations that wait because `MAX_LANES` operations are already in flight.
    #[serde(default)]
    queue: VecDeque<(OpId, Call)>,
    /// The overdue operations, each with its lane.
    #[serde(default)]
    retries: Retries<(OpId, u32)>,
}

/// The client's cached state for one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct KeyState {
    siblings: Siblings,
    /// The node that responded first to the coordinator of the last read.
    fastest: NodeId,
    /// The number of writes that the client has issued for the key.
    #[serde(default)]
    asked: u32,
    /// Whether the client has received neither a read result nor a write acknowledgement for the key.
    #[serde(default)]
    is_unread: bool,
}

/// An operation in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct PendingOp {
    op: OpId,
    ask: Arc<ClientRequest>,
    manner: RequestOptions,
    /// The node to which the request was last sent.
    node: NodeId,
    /// For an update, the value to write after the read, or `Some(None)` for the union of all siblings.
    /// `None` for other operations.
    then: Option<Option<Value>>,
}

/// The value to write and its context. Without a context, the client uses the versions that it has cached for
/// the key.
type Put = (Option<Value>, Option<Arc<Context>>);

impl KeyState {
    /// Builds the request for the next write of the key.
    fn write(&mut self, (value, given): Put) -> RequestKind {
        self.asked += 1;
        let number = self.asked;
        let context = match (given, self.siblings.versions()) {
            (Some(given), _) => given,
            (None, [last]) => return RequestKind::Replace { value, last: last.clone(), number },
            (None, _) if self.is_unread => Arc::default(),
            (None, _) => Arc::new(context(&self.siblings)),
        };
        RequestKind::Put { value, context, number }
    }
}

/// Calls `update` with the cached state of a key, which is created if necessary.
fn with_key_state<T>(
    all: &mut ShardedMap<KeyState>,
    place: &RingKey,
    update: impl FnOnce(&mut KeyState) -> T,
) -> T {
    let known = match all.get_mut(place) {
        Some(known) => known,
        None => all.add(place.clone(), KeyState { is_unread: true, ..KeyState::default() }),
    };
    update(known)
}

impl Client {
    /// Creates a client that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        let (down, known) = (Unreachable::default(), ShardedMap::default());
        let (queue, retries) = (VecDeque::new(), Retries::default());
        Self {
            config,
            view: None,
            down,
            known,
            lanes: SmallVec::new(),
            idle: SmallVec::new(),
            queue,
            retries,
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // A wiped disk has lost the incarnation number, so also use the boot count.
        let lives = cx.boots().max(cx.disk().lives + 1);
        cx.write(Write::Life(lives, lives, 1));
        self.ensure_view();
    }

    fn ensure_view(&mut self) -> &View {
        self.view.get_or_insert_with(|| View::new(self.config.ring.clone()))
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        let (key, put, manner, then) = match call {
            Call::Get { .. } | Call::Put { .. } | Call::Update { .. }
                if self.idle.is_empty() && self.lanes.len() >= MAX_LANES =>
            {
                return self.queue.push_back((op, call));
            }
            Call::Get { key, manner } => (key, None, manner, None),
            Call::Put { key, value, context, manner } => (key, Some((value, context)), manner, None),
            Call::Update { key, value, manner } => (key, None, manner, Some(value)),
            _ => return cx.reply_at_once(op, Reply::Refused { reason: "not a server".into() }),
        };
        let lane = self.idle.pop().unwrap_or_else(|| {
            self.lanes.push(Lane::new(cx.disk().lives));
            (self.lanes.len() - 1) as u32
        });
        self.start(cx, (op, lane), RingKey::of(key), put, manner, then);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        self.down.remove(cx, from);
        match msg {
            Msg::Told { lane, seq, answer } => self.on_response(cx, from, lane, seq, answer),
            Msg::Members(facts) => {
                self.ensure_view();
                self.view.iter_mut().for_each(|it| it.update(&facts));
            }
            Msg::Pong => {}
            _ => cx.note("request to a client", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Probe => self.down.probe(cx, self.config.probe),
            Timer::Retry(lane) => self.on_timeout(cx, lane),
            _ => {} // a server's timer, fired manually on a client
        }
    }

    pub(super) fn status(&self) -> Status {
        let outstanding = (self.lanes.len() - self.idle.len() + self.queue.len()) as i64;
        vec![("role", "client".into()), ("outstanding", outstanding.into())]
    }

    /// Returns `true` if the client has read the write with the ID `name`, or has received its
    /// acknowledgement.
    pub(super) fn knows_of(&self, place: &RingKey, name: Dot) -> bool {
        self.known.get(place).is_some_and(|it| it.siblings.has_seen(name))
    }

    /// Sends the next request on a lane: a write if `put` is given, otherwise a read.
    fn start(
        &mut self,
        cx: &mut Cx<'_, Node>,
        (op, lane): (OpId, u32),
        place: RingKey,
        put: Option<Put>,
        manner: RequestOptions,
        then: Option<Option<Value>>,
    ) {
        let slot = &mut self.lanes[lane as usize];
        slot.seq += 1;
        let session = Session { client: cx.id, lane, seq: slot.seq };
        let (quorum, made) = (manner.quorum.unwrap_or(self.config.quorum), self.ensure_view().made);
        // A ring is never empty, so there is always a node.
        let Some(node) = self.choose_coordinator(cx, &place, &[], manner.node) else { return };
        cx.arm(Timer::Retry(lane), self.request_timeout());
        let what = put.map_or(RequestKind::Get, |put| {
            with_key_state(&mut self.known, &place, |known| known.write(put))
        });
        let ask = Arc::new(ClientRequest { session, place, what, quorum, skip: Vec::new(), made });
        cx.send(node, Msg::Ask(ask.clone()));
        self.lanes[lane as usize].asking = Some(PendingOp { op, ask, manner, node, then });
    }

    fn request_timeout(&self) -> Span {
        Span::exactly(self.config.timeout.saturating_mul(CLIENT_TIMEOUT_FACTOR))
    }

    /// Chooses the coordinator: `wanted` if given, never a node in `skip`, and unreachable nodes last.
    fn choose_coordinator(
        &self,
        cx: &mut Cx<'_, Node>,
        place: &RingKey,
        skip: &[NodeId],
        wanted: Option<NodeId>,
    ) -> Option<NodeId> {
        let view = self.view.as_ref()?;
        if wanted.is_some_and(|it| !skip.contains(&it)) {
            return wanted;
        }
        let new = |node: &NodeId| !skip.contains(node);
        let up = |node: &NodeId| new(node) && !self.down.has(*node) && !view.lost.contains(node);
        let ring = view.reads();
        let part = ring.part(place.hash);
        let mut owners = ring.owners(part).iter().copied().filter(up);
        match self.config.coordinator {
            Coordinator::First => {}
            Coordinator::Fastest => {
                let known = self.known.get(place).filter(|it| !it.is_unread);
                let fastest = known.map(|it| it.fastest);
                if owners.clone().any(|it| Some(it) == fastest) {
                    return fastest;
                }
            }
            Coordinator::Any => {
                let count = owners.clone().count() as u32;
                if count > 0 {
                    return owners.nth(cx.choose(count) as usize);
                }
            }
            Coordinator::Member => {
                if skip.is_empty() && self.down.0.is_empty() && view.lost.is_empty() {
                    return Some(ring.members()[cx.choose(ring.members().len() as u32) as usize].node);
                }
                let all: Vec<NodeId> = ring.members().iter().map(|it| it.node).filter(up).collect();
                if !all.is_empty() {
                    return Some(all[cx.choose(all.len() as u32) as usize]);
                }
            }
        }
        if let Some(first) = owners.next() {
            return Some(first);
        }
        ring.preference(part).find(up).or_else(|| ring.preference(part).find(new))
    }

    /// Marks the silent node as unreachable. Gives up if all nodes have been tried, and otherwise retries an
    /// operation if the window allows it.
    fn on_timeout(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let Some(asking) = self.lanes.get(lane as usize).and_then(|it| it.asking.as_ref()) else { return };
        let op = asking.op;
        self.down.add(&mut cx.serving([op], "retry"), asking.node, self.config.probe);
        if !self.has_untried_node(asking) {
            self.fail_over(cx, (op, lane));
        } else if let Some(overdue) = self.retries.on_timeout((op, lane)) {
            self.fail_over(cx, overdue);
        }
    }

    fn has_untried_node(&self, asking: &PendingOp) -> bool {
        let is_untried = |node: NodeId| node != asking.node && !asking.ask.skip.contains(&node);
        self.view
            .as_ref()
            .is_some_and(|view| view.reads().members().iter().any(|member| is_untried(member.node)))
    }

    /// Retries an operation at another node, or gives up if all nodes have been tried.
    fn fail_over(&mut self, cx: &mut Cx<'_, Node>, (op, lane): (OpId, u32)) {
        let Some(mut asking) = self.lanes.get_mut(lane as usize).and_then(|it| it.asking.take()) else {
            return;
        };
        let cx = &mut cx.serving([op], "retry");
        Arc::make_mut(&mut asking.ask).skip.push(asking.node);
        if let Some(node) = self.choose_coordinator(cx, &asking.ask.place, &asking.ask.skip, None) {
            let timeout = self.request_timeout();
            cx.arm(Timer::Retry(lane), self.retries.on_send((op, lane), timeout));
            cx.send(node, Msg::Ask(asking.ask.clone()));
            self.lanes[lane as usize].asking = Some(PendingOp { node, ..asking });
            return;
        }
        let reply = unavailable(&asking.ask, 0, true);
        self.finish(cx, lane, op, reply);
    }

    fn on_response(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lane: u32, seq: u64, answer: Answer) {
        let Some(slot) = self.lanes.get_mut(lane as usize).filter(|it| it.seq == seq) else { return };
        let Some(asking) = slot.asking.take() else { return };
        let PendingOp { op, ask, manner, .. } = &asking;
        let reply = match answer {
            Answer::Got { siblings, fastest } => {
                return self.on_read_result(cx, from, asking, &siblings, fastest);
            }
            Answer::Put { .. } if !ask.what.writes() => return,
            Answer::Put { dot, stamp, made: Ghost(made) } => {
                let new = ask.version(dot, stamp, made);
                let context = (!manner.brief).then(|| Arc::new(new.context()));
                let versions = self.for_history(std::slice::from_ref(&new));
                with_key_state(&mut self.known, &ask.place, |known| {
                    if std::mem::take(&mut known.is_unread) {
                        known.fastest = from;
                    }
                    known.siblings.add(new);
                });
                let (value, replaced) = (ask.what.value().cloned(), ask.what.replaced());
                Reply::Put { dot, request: ask.request(), value, replaced, context, node: from, versions }
            }
            // A node that timed out earlier may still have executed the write.
            Answer::Unavailable { reached, spread } => {
                unavailable(ask, reached, spread || !ask.skip.is_empty())
            }
        };
        self.finish(cx, lane, *op, reply);
    }

    /// Handles the result of a read: returns it to the caller, or continues an update with its write.
    fn on_read_result(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        asking: PendingOp,
        siblings: &Siblings,
        fastest: NodeId,
    ) {
        let PendingOp { op, ask, manner, then, .. } = asking;
        with_key_state(&mut self.known, &ask.place, |known| {
            (known.fastest, known.is_unread) = (fastest, false);
            if let Some(all) = known.siblings.merged(siblings) {
                known.siblings = all;
            }
        });
        let lane = ask.session.lane;
        // A merge of a key without values writes nothing.
        if let Some(value) = then.filter(|it| it.is_some() || !siblings.values().is_empty()) {
            let value = value.unwrap_or_else(|| union(&siblings.values()));
            let put = (Some(value), Some(Arc::new(context(siblings))));
            self.start(cx, (op, lane), ask.place.clone(), Some(put), manner, None);
            return self.retries.on_end((op, lane)).for_each(|overdue| self.fail_over(cx, overdue));
        }
        let exists = !siblings.is_deleted() && !siblings.is_empty();
        let values = if exists { siblings.values_with_tombstones().collect() } else { Vec::new() };
        let context = (!manner.brief).then(|| Arc::new(context(siblings)));
        let versions = self.for_history(siblings.versions());
        self.finish(cx, lane, op, Reply::Got { values, context, node: from, versions });
    }

    /// Returns the versions that a reply reports. With dots, contexts already say what a write replaces.
    /// Causal histories are left out, because they grow with every lost update.
    fn for_history(&self, versions: &[Arc<Version>]) -> Ghost<Option<Arc<Vec<Version>>>> {
        if self.config.versions == Rule::Dotted {
            return Ghost::default();
        }
        let brief = |full: &Arc<Version>| {
            Version::new(full.dot, full.value.clone(), DotSet::default(), full.stamp.clone(), full.request)
        };
        Ghost(Some(Arc::new(versions.iter().map(brief).collect())))
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, lane: u32, op: OpId, reply: Reply) {
        cx.disarm(Timer::Retry(lane));
        cx.reply(op, reply);
        self.idle.push(lane);
        self.retries.on_end((op, lane)).for_each(|overdue| self.fail_over(cx, overdue));
        if let Some((op, call)) = self.queue.pop_front() {
            self.on_call(&mut cx.serving([op], "queue"), op, call);
        }
    }
}

/// Returns the context for overwriting `siblings`. For a missing key, its values are a single null.
fn context(siblings: &Siblings) -> Context {
    if siblings.is_empty() {
        return Context { values: smallvec![Value::Null], ..Context::default() };
    }
    siblings.context()
}

fn unavailable(ask: &ClientRequest, reached: u32, spread: bool) -> Reply {
    Reply::Unavailable { reached, spread: spread && ask.what.writes(), replaced: ask.what.replaced() }
}
