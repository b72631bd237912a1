//! A simulated node: its protocol state, its disk and the machine that it runs on.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

use super::backlog::Slowdown;
use super::clock::{Clock, Wander};
use super::disk::Disk;
use super::timers::Timers;
use crate::faults::lie::LieKind;
use crate::network::transfer::Interface;
use crate::random::rng::{Probability, Purpose, Rng};
use crate::recorders::fingerprint::Fingerprint;
use crate::{Input, NodeId, Protocol, Time};

/// A simulated node: the protocol's state and the machine that runs it.
///
/// The field order is fixed, with the fields that every event reads first. This reduces cache misses in
/// worlds with thousands of nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[repr(C)]
pub struct Node<P: Protocol> {
    /// The hash of all inputs that this node has handled.
    #[serde(default)]
    pub(crate) fingerprint: Fingerprint,
    pub(crate) machine: Machine<P>,
    pub(crate) state: Option<P>,
    pub(crate) content: P::Disk,
    /// The initial state, which every restart begins with.
    pub(crate) spawned: P,
    pub(crate) name: String,
}

/// The simulated hardware of a node: disk, clock, timers and processor.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[repr(C)]
pub(crate) struct Machine<P: Protocol> {
    /// Whether the node is paused. Its inputs are then queued in `waiting`.
    pub(crate) paused: bool,
    /// Whether the node has crashed and not yet recovered.
    pub(crate) down: bool,
    /// Whether the node is down because only its process was killed. Its operating system then still runs.
    #[serde(default)]
    pub(crate) killed: bool,
    /// Whether the node was started while it was paused. It queues inputs, but has no state until it resumes.
    #[serde(default)]
    pub(crate) starts_on_resume: bool,
    /// Whether a remote node was started during the current pause. Its process boots, but waits for the resumption.
    #[serde(skip)]
    pub(crate) boots_paused: bool,
    /// Whether the node's handlers run outside the world.
    #[serde(skip)]
    pub(crate) external: bool,
    /// During a calm stretch, whether each write is durable at once and nothing else needs to see it.
    #[serde(skip)]
    pub(crate) only_counts_writes: bool,
    /// The number of times that the node has started.
    pub(crate) incarnation: u32,
    pub(crate) clock: Clock,
    pub(crate) omissions: Vec<Omission>,
    #[serde(default = "Vec::new")]
    pub(crate) lies: Vec<Lie<P>>,
    pub(crate) processor: Processor,
    pub(crate) disk: Disk<P>,
    pub(crate) timers: Timers<P::Timer>,
    /// The random stream for timer durations.
    pub(crate) timer_rng: Rng,
    /// The random stream for the choices of handlers.
    pub(crate) rng: Rng,
    #[serde(default)]
    pub(crate) interface: Interface,
    pub(crate) waiting: VecDeque<Input<P>>,
    /// The time of the last resume after a pause, and the sequence number of the first input that was
    /// re-queued then. Used to keep new inputs from overtaking the queued ones.
    #[serde(default)]
    pub(crate) resumed: (Time, u64),
    pub(crate) wander: Wander,
    /// The random stream for clock wander, the random walk of the clock's drift.
    pub(crate) clock_rng: Rng,
    /// The sequence number of the event that first starts the node, while that event is pending.
    pub(crate) first_start: Option<u64>,
    /// Whether the node's links are exempt from cuts, and its messages from omission by their receivers.
    #[serde(skip)]
    pub(crate) always_reachable: bool,
    /// Whether the node is external, and also executes its own pauses and slowdowns and traces its own inputs.
    #[serde(skip)]
    pub(crate) remote: bool,
    /// Whether the node was isolated, and none of its links has been restored since.
    #[serde(skip)]
    pub(crate) isolated: bool,
}

/// A single server, whose FIFO queue is in the node's [inbox](super::inbox).
#[derive(Clone, Debug, Serialize, Deserialize)]
#[repr(C)]
pub(crate) struct Processor {
    pub(crate) free_at: Time,
    pub(crate) extra: Time,
    pub(crate) factor: f64,
    pub(crate) rng: Rng,
    /// Read only by the migrations: the transfer times of queued messages, by their events.
    #[serde(default)]
    pub(crate) lasted: Vec<(u64, Time)>,
    /// The sum of all service times, including those in the queue.
    #[serde(skip)]
    pub(crate) accepted: Time,
    /// The time that a slowdown adds to each request of a node with workers, in place of `extra`.
    #[serde(default)]
    pub(crate) extra_work: Time,
}

impl Processor {
    #[inline]
    pub(crate) fn slowdown(&self) -> Slowdown {
        Slowdown { factor: self.factor, extra: self.extra }
    }
}

/// An active omission fault: the node drops some messages that it sends or receives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Omission {
    pub(crate) send: Probability,
    pub(crate) receive: Probability,
    pub(crate) peer: Option<NodeId>,
    pub(crate) kind: Option<String>,
}

/// An active Byzantine fault: the node falsifies some messages that it sends.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Lie<P: Protocol> {
    pub(crate) how: LieKind,
    pub(crate) peer: Option<NodeId>,
    pub(crate) kind: Option<String>,
    pub(crate) rate: Probability,
    /// Recently sent messages with their receivers, oldest first, kept for replay.
    pub(crate) said: VecDeque<(NodeId, P::Msg)>,
}

impl<P: Protocol> Node<P> {
    pub(crate) fn new(name: String, node: P, id: NodeId, seed: u64) -> Self {
        let stream = |purpose| Rng::stream(seed, purpose, id.0, 0);
        let (rng, lasted) = (stream(Purpose::Service), Vec::new());
        let processor =
            Processor { rng, free_at: 0, factor: 1.0, extra: 0, lasted, accepted: 0, extra_work: 0 };
        let machine = Machine {
            disk: Disk::new(stream(Purpose::Disk)),
            clock: Clock::default(),
            wander: Wander::default(),
            clock_rng: stream(Purpose::Clock),
            timers: Timers::default(),
            rng: stream(Purpose::Node),
            timer_rng: stream(Purpose::Timer),
            incarnation: 0,
            first_start: None,
            down: false,
            killed: false,
            starts_on_resume: false,
            boots_paused: false,
            external: false,
            only_counts_writes: false,
            always_reachable: false,
            remote: false,
            isolated: false,
            paused: false,
            waiting: VecDeque::new(),
            resumed: (0, 0),
            processor,
            omissions: Vec::new(),
            lies: Vec::new(),
            interface: Interface::default(),
        };
        let (content, fingerprint) = (node.format(), Fingerprint::default());
        Self { name, content, spawned: node, state: None, machine, fingerprint }
    }

    pub(crate) fn reseed(&mut self, id: NodeId, seed: u64) {
        let stream = |purpose| Rng::stream(seed, purpose, id.0, 0);
        self.machine.rng = stream(Purpose::Node);
        self.machine.timer_rng = stream(Purpose::Timer);
        self.machine.clock_rng = stream(Purpose::Clock);
        self.machine.disk.reseed(stream(Purpose::Disk));
        self.machine.processor.rng = stream(Purpose::Service);
    }

    /// Returns `true` if the node handles or queues its inputs, and `false` if they are lost.
    #[inline]
    pub(crate) fn takes_inputs(&self) -> bool {
        self.state.is_some() || self.machine.starts_on_resume
    }

    /// Discards all volatile state, as in a crash. Returns `false` if the node was not running.
    pub(crate) fn go_down(&mut self, now: Time) -> bool {
        let machine = &mut self.machine;
        machine.down = true;
        if self.state.take().is_none() && !std::mem::take(&mut machine.starts_on_resume) {
            return false;
        }
        machine.timers = Timers::default();
        machine.waiting.clear();
        machine.paused = false;
        machine.processor.free_at = now;
        true
    }

    /// Replaces the initial state with `convert(initial, false)`, and the current state, if the node is up,
    /// with `convert(current, true)`.
    pub(crate) fn convert(&mut self, mut convert: impl FnMut(P, bool) -> P) {
        self.spawned = convert(self.spawned.clone(), false);
        self.state = self.state.take().map(|state| convert(state, true));
    }

    /// Resets the disk to its initial contents.
    pub(crate) fn format(&mut self) {
        self.content = self.spawned.format();
    }

    /// Returns the node's name.
    pub fn name(&self) -> &str {
        &self.name
    }
    /// Returns the in-memory state, or `None` while the node is down.
    pub fn state(&self) -> Option<&P> {
        self.state.as_ref()
    }
    /// Returns the initial state, which every restart begins with.
    pub fn spawned(&self) -> &P {
        &self.spawned
    }
    /// Returns the disk contents, including writes that are not yet durable.
    pub fn disk(&self) -> &P::Disk {
        &self.content
    }
    /// Returns `true` if the node is running. A paused node counts as running, unless it was started during
    /// the pause: it then calls [`Protocol::on_start`], and is running, only when it resumes.
    pub fn is_up(&self) -> bool {
        self.state.is_some()
    }
    /// Returns `true` if the node is down because only its process was killed. Its operating system then
    /// still [responds to messages](Protocol::on_message_after_kill).
    pub fn is_killed(&self) -> bool {
        self.machine.killed
    }
    /// Returns `true` if the node is paused.
    pub fn is_paused(&self) -> bool {
        self.machine.paused
    }
    /// Returns the number of times that the node has started.
    pub fn incarnation(&self) -> u32 {
        self.machine.incarnation
    }
    /// Returns `true` if the disk has reported all of the node's writes as durable.
    pub fn is_durable(&self) -> bool {
        self.machine.disk.durable()
    }
    /// Returns the node's hardware clock.
    pub fn clock(&self) -> &Clock {
        &self.machine.clock
    }
    /// Iterates over the armed timers and their deadlines in world time. `Time::MAX` means never, at the
    /// clock's current rate.
    pub fn timers(&self) -> impl Iterator<Item = (&P::Timer, Time)> {
        self.machine.timers.armed()
    }
}
