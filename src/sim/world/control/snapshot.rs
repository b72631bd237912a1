//! A snapshot of a world as plain data, which is the initial state for model checking.
use crate::error::Error;
use crate::machine::disk::HeldOutput;
use crate::recorders::history::History;
use crate::world::recording::invariants::Invariants;
use crate::world::{Event, World};
use crate::{Input, NodeId, OpId, Protocol, Reading, Storage, Time};

/// The state of a world between two events, without the times of pending events.
#[derive(Clone, Debug)]
pub struct WorldSnapshot<P: Protocol> {
    /// The nodes, indexed by id.
    pub nodes: Vec<NodeSnapshot<P>>,
    /// The messages in flight as (from, to, message), in order of arrival.
    pub messages: Vec<(NodeId, NodeId, P::Msg)>,
    /// The requests that have not yet reached their nodes, in order of arrival.
    pub calls: Vec<(NodeId, OpId)>,
    /// The subscriptions to crash notifications, as (watcher, watched).
    pub watching: Vec<(NodeId, NodeId)>,
    /// The crash notifications in flight as (watcher, crashed node, incarnation), in order of arrival.
    pub notices: Vec<(NodeId, NodeId, u32)>,
    /// The history of all client operations so far.
    pub history: History<P>,
    /// All cut links as (from, to).
    pub cuts: Vec<(NodeId, NodeId)>,
    /// Whether each link delivers messages in the order in which they were sent.
    pub fifo: bool,
    /// Whether messages and replies wait for disk syncs.
    pub fsync: bool,
    /// The maximum number of effects of one handler call.
    pub most_effects: u64,
    /// The monitor's state and the selection of invariants, if invariants are being checked.
    pub watch: Option<(P::Monitor, Invariants)>,
}

/// The state of one node in a [`WorldSnapshot`].
#[derive(Clone, Debug)]
pub struct NodeSnapshot<P: Protocol> {
    /// The node's name.
    pub name: String,
    /// The initial state, which every restart begins with.
    pub spawned: P,
    /// The in-memory state, or `None` while the node is down.
    pub state: Option<P>,
    /// The disk contents, including writes that are not yet durable.
    pub disk: P::Disk,
    /// The inverses of the writes that are not durable, oldest first.
    pub unsynced: Vec<<P::Disk as Storage>::Write>,
    /// The number of leading `unsynced` writes that the sync in progress covers, or 0 if there is no such
    /// sync.
    pub syncing: u32,
    /// The messages and replies that are held back until a sync, in order, each with the number of `unsynced`
    /// writes that it waits for.
    pub held: Vec<(u32, HeldOutput<P>)>,
    /// Whether writes are durable as soon as they are made.
    pub instant_disk: bool,
    /// The armed timers, sorted by name.
    pub timers: Vec<ArmedTimer<P>>,
    /// Whether the node's first start is still pending.
    pub unstarted: bool,
    /// The number of times that the node has started.
    pub incarnation: u32,
    /// The reading of the node's clock.
    pub now: Reading,
}

/// An armed timer in a [`WorldSnapshot`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArmedTimer<P: Protocol> {
    /// The timer's name.
    pub name: P::Timer,
    /// The shortest remaining time that the timer's span allows, on the node's clock.
    pub earliest: Time,
    /// The longest remaining time that the timer's span allows.
    pub latest: Time,
    /// The sequence number. Of two timers with the same deadline, the one with the lower number fires first.
    pub number: u64,
    /// Whether the timer fires when a task completes (see [`Cx::work`](crate::Cx::work)).
    pub work: bool,
}

impl<P: Protocol> World<P> {
    /// Returns the current state as the starting point for model checking.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] or [`Error::Node`] if a random or timed process is active, which the
    /// model checker cannot represent: a workload, scheduled faults, link faults, omission or Byzantine
    /// faults, a paused node, a faulty or full disk, or a frozen or wandering clock. The error names the
    /// cause and the remedy.
    pub fn snapshot(&self) -> Result<WorldSnapshot<P>, Error> {
        if self.core.links.has_weather() {
            let allowed =
                "none while exploring: remove the link faults, and allow losses and duplicates by a budget";
            return Err(Error::parameter("weather", "active on some links", allowed));
        }
        if self.core.links.has_scripted_fates() {
            let allowed = "none while exploring: allow losses and duplicates by a budget";
            return Err(Error::parameter("fates", "scripted for some links", allowed));
        }
        if self.crash_points().is_some_and(|points| points.are_pending(self.core.now)) {
            let allowed = "none while exploring: allow faults by budgets instead of planning them";
            return Err(Error::parameter("faults", "a crash point", allowed));
        }
        let mut snapshot = WorldSnapshot {
            nodes: Vec::with_capacity(self.nodes.len()),
            messages: Vec::new(),
            calls: Vec::new(),
            watching: self.watching(),
            notices: Vec::new(),
            history: self.core.history.clone(),
            cuts: self.core.links.cuts(),
            fifo: self.core.links.network.fifo,
            fsync: self.core.disk_model.fsync,
            most_effects: self.core.limits.effects,
            watch: self.watched(),
        };
        for letter in self.core.inboxes.list() {
            self.add_waiting(letter.node, letter.input, &mut snapshot)?;
        }
        for (_, _, event) in self.core.queue.in_order() {
            self.add_event(event, &mut snapshot)?;
        }
        for index in 0..self.nodes.len() {
            snapshot.nodes.push(self.node_snapshot(NodeId(index as u32))?);
        }
        Ok(snapshot)
    }

    fn add_event(&self, event: &Event<P>, snapshot: &mut WorldSnapshot<P>) -> Result<(), Error> {
        match event {
            Event::Arrive { from, to, msg, .. } | Event::Transit { from, to, msg, .. } => {
                snapshot.messages.push((*from, *to, msg.clone()));
            }
            Event::Loopback { node, incarnation, msg } if self.is_current(*node, *incarnation) => {
                snapshot.messages.push((*node, *node, msg.clone()));
            }
            Event::Served { node, incarnation, input, .. } if self.is_current(*node, *incarnation) => {
                self.add_waiting(*node, input, snapshot)?;
            }
            Event::Call { node, op } => snapshot.calls.push((*node, *op)),
            Event::Notice { node, incarnation, of, life } if self.is_current(*node, *incarnation) => {
                snapshot.notices.push((*node, *of, *life));
            }
            Event::Fault(fault) => {
                let allowed = "none while exploring: allow faults by budgets instead of planning them";
                return Err(Error::parameter("faults", crate::label(&fault.untimed()), allowed));
            }
            Event::Step(_) => {
                return Err(Error::parameter(
                    "faults",
                    "a schedule",
                    "none while exploring: let it end first",
                ));
            }
            Event::Next { client, .. } => {
                let name = &self.nodes[client.index()].name;
                let allowed = "none while exploring: submit the requests as individual calls";
                return Err(Error::parameter("workload", format!("running on {name}"), allowed));
            }
            // Timers, syncs and first starts are read from the nodes themselves.
            _ => {}
        }
        Ok(())
    }

    /// Adds an input that is in an inbox or was delayed, treating it as still in flight.
    fn add_waiting(
        &self,
        node: NodeId,
        input: &Input<P>,
        snapshot: &mut WorldSnapshot<P>,
    ) -> Result<(), Error> {
        match input {
            Input::Message(from, msg) => snapshot.messages.push((*from, node, msg.clone())),
            Input::Call(op, _) => snapshot.calls.push((node, *op)),
            Input::Down(of, life) => snapshot.notices.push((node, *of, *life)),
            Input::Start | Input::Timer(_) => {
                return Err(
                    self.not_explorable(node, "it was paused and has not yet handled its queued inputs")
                );
            }
        }
        Ok(())
    }

    fn node_snapshot(&self, id: NodeId) -> Result<NodeSnapshot<P>, Error> {
        let node = &self.nodes[id.index()];
        let machine = &node.machine;
        let why = match () {
            () if machine.paused => Some("it is paused: resume it before exploring"),
            () if !machine.omissions.is_empty() => Some(
                "it omits messages: remove that fault before model checking, and allow losses with a budget",
            ),
            () if !machine.lies.is_empty() => {
                Some("it is Byzantine: remove that fault before model checking, and allow lies with a budget")
            }
            () if machine.wander.every > 0 => {
                Some("its clock wanders: set the step to 0 before model checking")
            }
            () if machine.clock.is_frozen() => Some("its clock is frozen: thaw it before exploring"),
            () => None,
        };
        if let Some(why) = why {
            return Err(self.not_explorable(id, why));
        }
        if let Some(fault) = machine.disk.active_fault() {
            return Err(self.not_explorable(id, &format!("{fault}: end that before exploring")));
        }
        if !node.is_up() && machine.disk.is_writing() {
            let why = "the writes of its crashed process are not yet on its disk: let the sync finish before exploring";
            return Err(self.not_explorable(id, why));
        }
        let Some((unsynced, syncing, held)) = machine.disk.unsynced() else {
            return Err(self.not_explorable(id, "its disk has falsely reported writes as durable"));
        };
        let counter = machine.clock.counter_at(self.core.now);
        let left = |at: i64| u64::try_from(at.saturating_sub(counter)).unwrap_or(0);
        let timers = machine.timers.spans().map(|(name, (earliest, latest), number)| ArmedTimer {
            name: name.clone(),
            earliest: left(earliest),
            latest: left(latest),
            number,
            work: machine.timers.awaits_work(name),
        });
        Ok(NodeSnapshot {
            name: node.name.clone(),
            spawned: node.spawned().clone(),
            state: node.state.clone(),
            disk: node.content.clone(),
            unsynced,
            syncing,
            held,
            instant_disk: machine.disk.instant(self.core.disk_of(id)),
            timers: timers.collect(),
            unstarted: machine.first_start.is_some() && !machine.down && node.state.is_none(),
            incarnation: machine.incarnation,
            now: machine.clock.reading(self.core.now),
        })
    }

    fn not_explorable(&self, id: NodeId, why: &str) -> Error {
        Error::Node { name: self.nodes[id.index()].name.clone(), why: why.to_owned() }
    }
}
