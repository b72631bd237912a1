//! Global snapshots of any protocol (Chandy and Lamport 1985; Lai and Yang 1987; lecture notes, section 2.1).
//!
//! [`Snapshot`] wraps an application protocol. It forwards every input to the application, observes its
//! effects, and records snapshots between inputs. The application is unaware of it. Application messages
//! travel unchanged, except that Lai-Yang tags them as red, and that a restarted process tags its own. A tag stands
//! for a bit in a header: it adds nothing to the size of a message, and Byzantine faults do not change it.
//!
//! **Chandy-Lamport** needs FIFO channels:
//!
//! ```text
//! begin           record the state, send a marker on every channel, record all incoming channels  [record_state]
//! first marker    the same, but the marker's own channel is recorded as empty                     [record_state]
//! later marker    stop recording the marker's channel                                             [close]
//! all closed      report to the initiator, which has the snapshot when all have reported          [close]
//! ```
//!
//! **Lai-Yang** needs only lossless channels. A process turns red when it records its state, and so do the
//! messages that it sends afterwards. A white process records its state before it handles a red message. A
//! white message that reaches a red process was in flight, and is reported to the initiator. Counts of sent
//! and received messages show when the last one has arrived.
//!
//! Each process also has a channel to itself. A message counts as sent when the application sends it, even if
//! it then waits for a disk write. A message that is sent after a marker waits for the same writes, so it
//! cannot overtake the marker.
//!
//! Deviations from the lecture notes: a later marker closes its channel (there it is ignored, so recording
//! would never end); the state is recorded before markers are sent; any process may initiate a snapshot, and
//! snapshots are identified by number.
//!
//! A process that crashes loses its message counts and its recordings. It takes part in no snapshot until
//! [`Snapshot::resume`] restores the counts, and a snapshot that still needs its report never completes.
//!
//! The invariants are those of the application. That a snapshot is a consistent cut is a property of a whole
//! run, which the integration tests check.
mod global;
mod message;
mod monitor;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Crash, Cx, Effect, Json, NodeId, OpId, Operation, Order, Outcome, Protocol, Reading, Request,
    RoleChanges, Span, StateRecorder, Status, TimeEstimate, lie, size_of_message,
};
pub use global::{Flaw, Global};
pub use message::{Algorithm, Id, Msg, Recorded};
pub use monitor::Inside;

/// A wrapper that makes a process take part in global snapshots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Snapshot<P: Protocol> {
    /// The wrapped application's node.
    pub inner: P,
    /// All processes that take part in snapshots initiated here.
    peers: Arc<[NodeId]>,
    /// The application's armed timers, with their original durations.
    timers: BTreeMap<P::Timer, Span>,
    /// The number of application messages sent to each process. `received` counts the other direction.
    sent: BTreeMap<NodeId, u64>,
    received: BTreeMap<NodeId, u64>,
    /// The snapshots for which this process has recorded its state.
    taken: BTreeSet<Id>,
    /// The Lai-Yang snapshots for which this process has recorded its state. Outgoing messages are tagged
    /// with this list.
    red: Arc<[Id]>,
    /// The Chandy-Lamport recordings in progress, each with the channels that are still open.
    open: BTreeMap<Id, (Recorded<P>, BTreeSet<NodeId>)>,
    /// The snapshots that this process has initiated, by number.
    begun: BTreeMap<u64, Global<P>>,
    /// Whether a marker may be waiting for a disk write. If so, later messages must wait too, so that they do
    /// not overtake it.
    marked: bool,
    /// The number of the first snapshot in which the process may take part, or `None` if it has lost its
    /// message counts.
    since: Option<u64>,
    /// A crash may have erased this process's recordings of snapshots with lower numbers.
    forgotten: u64,
}

impl<P: Protocol> Snapshot<P> {
    /// Wraps `inner` as one of `peers`, assuming that it has no armed timers and no messages in flight.
    pub fn new(inner: P, peers: Arc<[NodeId]>) -> Self {
        Self {
            inner,
            peers,
            timers: BTreeMap::new(),
            sent: BTreeMap::new(),
            received: BTreeMap::new(),
            taken: BTreeSet::new(),
            red: Arc::from([]),
            open: BTreeMap::new(),
            begun: BTreeMap::new(),
            marked: false,
            since: Some(0),
            forgotten: 0,
        }
    }

    /// Sets the application's timers that are already armed.
    pub fn with_timers(mut self, timers: BTreeMap<P::Timer, Span>) -> Self {
        self.timers = timers;
        self
    }

    /// Marks the process as having lost its counts and recordings. It takes part in no snapshot until it is
    /// [resumed](Self::resume). Snapshots numbered below `forgotten` may have begun before the loss.
    pub fn with_lost_state(mut self, forgotten: u64) -> Self {
        (self.since, self.forgotten) = (None, forgotten);
        self
    }

    /// Sets the processes that take part in snapshots initiated here from now on.
    pub fn set_peers(&mut self, peers: Arc<[NodeId]>) {
        self.peers = peers;
    }

    /// Returns the processes that take part in snapshots initiated here.
    pub fn peers(&self) -> &[NodeId] {
        &self.peers
    }

    /// Restores the message counts, and takes part in the snapshots numbered `since` and higher.
    pub fn resume(&mut self, since: u64, sent: BTreeMap<NodeId, u64>, received: BTreeMap<NodeId, u64>) {
        (self.since, self.sent, self.received) = (Some(since), sent, received);
    }

    /// Returns the number of messages sent to and received from each process, or `None` if a crash has erased
    /// them.
    pub fn counts(&self) -> Option<[&BTreeMap<NodeId, u64>; 2]> {
        self.since.map(|_| [&self.sent, &self.received])
    }

    /// Returns the snapshot with this number, if this process initiated it.
    pub fn global(&self, number: u64) -> Option<&Global<P>> {
        self.begun.get(&number)
    }

    /// Runs a handler of the application, and tracks its sends and timers.
    fn step(&mut self, cx: &mut Cx<'_, Self>, body: impl FnOnce(&mut P, &mut Cx<'_, P>)) {
        self.marked &= !cx.durable();
        let Self { inner, timers, sent, red, marked, forgotten, .. } = self;
        let wrap = |effect: Effect<P>| {
            Some(match effect {
                // Such a message may overtake a marker, so it belongs to no channel.
                Effect::Send(to, msg, order) if distlab_sim::is_out_of_band::<P>(&msg) => {
                    Effect::Send(to, Msg::App(msg), order)
                }
                Effect::Send(to, msg, order) => {
                    *sent.entry(to).or_default() += 1;
                    let order = if *marked { Order::AfterWrites } else { order };
                    let msg = match red.is_empty() && *forgotten == 0 {
                        true => Msg::App(msg),
                        false => Msg::Red((msg, *forgotten, red.clone())),
                    };
                    Effect::Send(to, msg, order)
                }
                Effect::Arm(timer, span) => {
                    timers.insert(timer.clone(), span);
                    Effect::Arm(timer, span)
                }
                Effect::Disarm(timer) => {
                    timers.remove(&timer);
                    Effect::Disarm(timer)
                }
                // A world that is restored from the snapshot completes the work immediately.
                Effect::Work(timer, work) => {
                    timers.insert(timer.clone(), Span::exactly(0));
                    Effect::Work(timer, work)
                }
                Effect::Watch(node, after) => Effect::Watch(node, after),
                Effect::Reply(op, reply, order) => Effect::Reply(op, reply, order),
                Effect::Wrote(inverse) => Effect::Wrote(inverse),
                Effect::Note(label, number) => Effect::Note(label, number),
                Effect::Remark(label, number) => Effect::Remark(label, number),
            })
        };
        cx.lift_through(|disk| disk, wrap, |cx| body(inner, cx));
    }

    /// Handles an application message. Its sender had recorded its state for the snapshots in `red`, and had
    /// lost its recordings of those numbered below `forgotten`.
    fn receive(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: P::Msg, forgotten: u64, red: &[Id]) {
        for id in red {
            self.record_state(cx, *id, None);
        }
        for (recorded, open) in self.open.values_mut() {
            if open.contains(&from) {
                recorded.channels.entry(from).or_default().push(msg.clone());
            }
        }
        let is_white = |id: &&Id| id.number >= forgotten && !red.contains(id);
        for id in self.red.clone().iter().filter(is_white) {
            self.send_to_initiator(
                &mut cx.serving_nothing(),
                *id,
                Msg::Late(Box::new((*id, from, msg.clone()))),
            );
        }
        *self.received.entry(from).or_default() += 1;
        self.step(cx, |inner, cx| inner.on_message(cx, from, msg));
    }

    /// Records the local state, unless that has been done for this snapshot. `marker` has the sender of the
    /// marker that triggered it, and the processes that receive markers.
    fn record_state(&mut self, cx: &mut Cx<'_, Self>, id: Id, marker: Option<(NodeId, &Arc<[NodeId]>)>) {
        if self.since.is_none_or(|since| id.number < since) || !self.taken.insert(id) {
            return;
        }
        let cx = &mut cx.serving_nothing();
        cx.note("snapshot", id.number);
        let recorded = Recorded {
            state: self.inner.clone(),
            disk: cx.disk().clone(),
            timers: self.timers.iter().map(|(timer, span)| (timer.clone(), *span)).collect(),
            channels: BTreeMap::new(),
            sent: self.sent.clone(),
            received: self.received.clone(),
        };
        match id.algorithm {
            Algorithm::ChandyLamport => {
                let (by, peers) = match marker {
                    Some((by, peers)) => (Some(by), peers.clone()),
                    None => (None, self.peers.clone()),
                };
                let open = peers.iter().copied().filter(|peer| Some(*peer) != by).collect();
                self.open.insert(id, (recorded, open));
                self.marked = true;
                peers.iter().for_each(|peer| cx.send(*peer, Msg::Marker(Box::new((id, peers.clone())))));
                self.close(cx, id, None);
            }
            Algorithm::LaiYang => {
                self.red = self.red.iter().copied().chain([id]).collect();
                self.send_to_initiator(cx, id, Msg::Report(Box::new((id, recorded))));
            }
            Algorithm::Naive => self.send_to_initiator(cx, id, Msg::Report(Box::new((id, recorded)))),
        }
    }

    /// Stops recording a channel, and reports to the initiator once all channels are closed.
    fn close(&mut self, cx: &mut Cx<'_, Self>, id: Id, channel: Option<NodeId>) {
        let Some((_, open)) = self.open.get_mut(&id) else { return };
        channel.map(|from| open.remove(&from));
        if open.is_empty() {
            let (recorded, _) = self.open.remove(&id).expect("the entry was just found");
            self.send_to_initiator(cx, id, Msg::Report(Box::new((id, recorded))));
        }
    }

    /// Sends `msg` to the initiator, or handles it directly if this process is the initiator.
    fn send_to_initiator(&mut self, cx: &mut Cx<'_, Self>, id: Id, msg: Msg<P>) {
        if id.initiator == cx.id { self.collect(cx, cx.id, msg) } else { cx.send(id.initiator, msg) }
    }

    /// Adds a process's report or an in-flight message to a snapshot that this process has initiated.
    fn collect(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg<P>) {
        let number = match &msg {
            Msg::Report(it) => it.0.number,
            Msg::Late(it) => it.0.number,
            _ => return,
        };
        let Some(global) = self.begun.get_mut(&number) else { return };
        let completes = match msg {
            Msg::Report(it) => global.report(from, it.1),
            Msg::Late(it) => global.late(it.1, from, it.2),
            _ => false,
        };
        if completes {
            cx.note("snapshot complete", number);
        }
    }

    /// Initiates a snapshot.
    fn begin(&mut self, cx: &mut Cx<'_, Self>, id: Id) {
        self.begun.insert(id.number, Global::new(id, self.peers.clone()));
        if id.algorithm != Algorithm::ChandyLamport {
            for peer in self.peers.iter().filter(|peer| **peer != id.initiator) {
                cx.send(*peer, Msg::Take(id));
            }
        }
        self.record_state(cx, id, None);
    }
}

/// Wraps an effect that the operating system produces for a killed process. The effect is not counted or
/// recorded, because the process's snapshot state is gone.
fn unrecorded<P: Protocol>(effect: Effect<P>) -> Option<Effect<Snapshot<P>>> {
    Some(effect.map(Msg::App, |timer| timer, |reply| reply, |write| write))
}

impl<P: Protocol> Protocol for Snapshot<P> {
    type Msg = Msg<P>;
    type Timer = P::Timer;
    type Call = P::Call;
    type Reply = P::Reply;
    type Disk = P::Disk;
    type Monitor = Inside<P>;

    fn format(&self) -> P::Disk {
        self.inner.format()
    }
    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.step(cx, |inner, cx| inner.on_start(cx));
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg<P>) {
        match msg {
            Msg::App(msg) if distlab_sim::is_out_of_band::<P>(&msg) => {
                self.step(cx, |inner, cx| inner.on_message(cx, from, msg));
            }
            Msg::App(msg) => self.receive(cx, from, msg, 0, &[]),
            Msg::Red((msg, forgotten, red)) => self.receive(cx, from, msg, forgotten, &red),
            Msg::Begin(id) => self.begin(cx, id),
            Msg::Marker(marker) => {
                let (id, peers) = *marker;
                self.record_state(cx, id, Some((from, &peers)));
                self.close(cx, id, Some(from));
            }
            Msg::Take(id) => self.record_state(cx, id, None),
            Msg::Report(_) | Msg::Late(_) => self.collect(cx, from, msg),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: P::Timer) {
        self.timers.remove(&timer);
        self.step(cx, |inner, cx| inner.on_timer(cx, timer));
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: P::Call) {
        self.step(cx, |inner, cx| inner.on_call(cx, op, call));
    }
    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        self.step(cx, |inner, cx| inner.on_down(cx, node, incarnation));
    }
    fn on_kill(&self, cx: &mut Cx<'_, Self>) {
        cx.lift_through(|disk| disk, unrecorded, |cx| self.inner.on_kill(cx));
    }
    fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, msg: &Msg<P>) {
        if let Some(msg) = msg.application() {
            cx.lift_through(|disk| disk, unrecorded, |cx| self.inner.on_message_after_kill(cx, from, msg));
        }
    }
    fn response_while_paused(msg: &Msg<P>) -> Option<Msg<P>> {
        msg.application().and_then(P::response_while_paused).map(Msg::App)
    }
    fn segment(msg: &Msg<P>) -> Option<distlab_sim::Segment> {
        msg.application().and_then(P::segment)
    }
    fn reset_of(msg: &Msg<P>) -> Option<Msg<P>> {
        msg.application().and_then(P::reset_of).map(Msg::App)
    }
    fn has_aborted(&self, msg: &Msg<P>) -> bool {
        msg.application().is_some_and(|msg| self.inner.has_aborted(msg))
    }
    fn on_crash(&self, cx: &mut Cx<'_, Self>, crash: Crash) {
        cx.lift_through(|disk| disk, unrecorded, |cx| self.inner.on_crash(cx, crash));
    }
    fn is_background_timer(&self, timer: &P::Timer) -> bool {
        self.inner.is_background_timer(timer)
    }
    fn is_background_message(msg: &Msg<P>) -> bool {
        msg.application().is_some_and(P::is_background_message)
    }
    fn has_workers(&self) -> bool {
        self.inner.has_workers()
    }
    fn is_computation(timer: &P::Timer) -> bool {
        P::is_computation(timer)
    }
    fn entries(msg: &Msg<P>) -> usize {
        msg.application().map_or(1, P::entries)
    }
    fn parent_kind(msg: &Msg<P>) -> Option<&'static str> {
        msg.application().and_then(P::parent_kind)
    }
    fn message_milestone(
        &self,
        from: NodeId,
        to: NodeId,
        msg: &Msg<P>,
    ) -> Option<distlab_sim::joining::Milestone> {
        self.inner.message_milestone(from, to, msg.application()?)
    }
    fn timer_milestones(&self, timer: &P::Timer) -> Vec<distlab_sim::joining::Milestone> {
        self.inner.timer_milestones(timer)
    }
    fn edited(&mut self, disk: &P::Disk) {
        self.inner.edited(disk);
    }
    fn watches(&self) -> bool {
        self.inner.watches()
    }
    fn status(&self, disk: &P::Disk) -> Status {
        self.inner.status(disk)
    }
    fn status_fields(&self, disk: &P::Disk, wanted: &[&str]) -> Status {
        self.inner.status_fields(disk, wanted)
    }
    fn traced_role(&self, disk: &P::Disk) -> Option<(Arc<str>, i64)> {
        self.inner.traced_role(disk)
    }
    fn trace_state(&self, disk: &P::Disk, recorder: &mut StateRecorder<'_>) {
        self.inner.trace_state(disk, recorder);
    }
    fn traced_message(msg: &Self::Msg) -> Option<Self::Msg> {
        match msg {
            Msg::App(msg) | Msg::Red((msg, ..)) => P::traced_message(msg).map(Msg::App),
            // These may hold users' objects, and only their id is shown.
            Msg::Report(report) => Some(Msg::Begin(report.0)),
            Msg::Late(late) => Some(Msg::Begin(late.0)),
            _ => Some(msg.clone()),
        }
    }
    fn calls_out(&self) -> bool {
        self.inner.calls_out()
    }
    fn accepts_message(&self, msg: &Msg<P>) -> bool {
        msg.application().is_none_or(|msg| self.inner.accepts_message(msg))
    }
    fn accepts_call(&self, call: &P::Call) -> bool {
        self.inner.accepts_call(call)
    }
    fn led_members(&self) -> Option<Vec<NodeId>> {
        self.inner.led_members()
    }
    fn role_changes(&self) -> RoleChanges {
        self.inner.role_changes()
    }
    fn time(&self, reading: Reading) -> TimeEstimate {
        self.inner.time(reading)
    }
    fn compose(&self, request: &Request) -> Option<P::Call> {
        self.inner.compose(request)
    }
    fn compose_list(&self, request: &distlab_sim::Value) -> Option<P::Call> {
        self.inner.compose_list(request)
    }
    fn result(call: &P::Call, reply: &P::Reply) -> distlab_sim::Value {
        P::result(call, reply)
    }
    fn on_result(&mut self, cx: &mut Cx<'_, Self>, result: distlab_sim::joining::CallResult) {
        self.step(cx, |inner, cx| inner.on_result(cx, result));
    }
    fn describe(call: &P::Call, reply: Option<&P::Reply>) -> Operation {
        P::describe(call, reply)
    }
    fn changed(msg: &Msg<P>, path: &str, value: &Json) -> Result<Msg<P>, String> {
        let Some(inner) = msg.application() else { return lie::changed(msg, path, value) };
        P::changed(inner, path, value).map(|lie| msg.carrying(lie))
    }
    fn slight_lies(msg: &Msg<P>) -> Vec<Msg<P>> {
        let Some(inner) = msg.application() else { return lie::slight(msg) };
        P::slight_lies(inner).into_iter().map(|lie| msg.carrying(lie)).collect()
    }
    fn slight_lie(msg: &Msg<P>, below: &mut dyn FnMut(u64) -> u64) -> Option<Msg<P>> {
        let Some(inner) = msg.application() else { return lie::one_slight(msg, below) };
        P::slight_lie(inner, below).map(|lie| msg.carrying(lie))
    }
    fn own_lie(number: u64, to: NodeId, msg: &Msg<P>) -> Option<Msg<P>> {
        P::own_lie(number, to, msg.application()?).map(|lie| msg.carrying(lie))
    }
    fn weight(msg: &Msg<P>) -> Option<u64> {
        msg.application().map(size_of_message::<P>)
    }
    fn outcome(reply: &P::Reply) -> Outcome {
        P::outcome(reply)
    }
}
