//! The owner of a live cluster: the [`Driver`] that connects its world to the processes of the nodes.
//!
//! Only a kill blocks. Starts, pauses and queries proceed while the clients run, and a caller that needs their
//! result waits for [`Owner::is_settled`] or [`Owner::is_answered`].
mod boots;
mod history_file;
mod lifecycle;
mod member;
mod process;
mod traffic;

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use distlab_sim::{Handoff, NodeId, Time, TraceLevel, World};
use mio::{Registry, Token};

use self::boots::Boots;
pub use self::history_file::EarlierRuns;
use self::history_file::HistoryFile;
pub use self::member::Member;
use self::member::Phase;
use self::process::KEEPERS;
pub use self::process::Placement;
use super::control::{self, Cleanup, Command, Failure, Query};
use crate::codec::Codec;
use crate::keeper::Interpreter;
use crate::links::{Key, Links, OWNER, random_key};
use crate::pacing::{Driver, Error};

/// The longest time for which closing waits for cleanups on other hosts.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The settings of a live cluster.
pub struct Settings {
    /// The interpreter on this host.
    pub python: Interpreter,
    /// The nodes that are processes, by name. All others run in the owner.
    pub processes: BTreeMap<String, Placement>,
    /// Whether outputs wait for syncs.
    pub fsync: bool,
    /// The user's classes, for [`Interpreter::prepare`](super::node::Interpreter::prepare).
    pub payload: Vec<u8>,
    /// The path of the file that counts the runs and the incarnations.
    pub boots_file: String,
}

/// The driver of a live cluster.
pub struct Owner {
    settings: Settings,
    registry: Registry,
    key: Key,
    links: Links,
    boots: Boots,
    /// The file of the history, unless the folder is temporary.
    history_file: Option<HistoryFile>,
    earlier: EarlierRuns,
    members: BTreeMap<NodeId, Member>,
    /// The number of the world's nodes that have been adopted.
    adopted: usize,
    /// The number of incarnations that have been started as processes.
    launches: u64,
    /// The version of the conditions that were last sent.
    version: u64,
    /// Whether the conditions have changed since then.
    has_changed: bool,
    trace_level: TraceLevel,
    keepers_are_ready: bool,
    /// The instant of time 0, once all nodes are connected.
    zero: Option<Instant>,
    /// The failures that have ended nodes and have not been raised yet, each with whether its node had started.
    failures: VecDeque<(NodeId, Failure, bool)>,
    frame: Vec<u8>,
}

impl Owner {
    /// Creates an owner without nodes, and draws the cluster's key.
    pub fn new(settings: Settings, registry: Registry) -> Result<Self, Error> {
        let key = random_key()?;
        Ok(Self {
            links: Links::new(registry.try_clone()?, KEEPERS.0 + 1, OWNER, Vec::new(), key),
            boots: Boots::open(settings.boots_file.as_ref())?,
            history_file: None,
            earlier: EarlierRuns::default(),
            settings,
            registry,
            key,
            members: BTreeMap::new(),
            adopted: 0,
            launches: 0,
            version: 0,
            has_changed: false,
            trace_level: TraceLevel::Off,
            keepers_are_ready: false,
            zero: None,
            failures: VecDeque::new(),
            frame: Vec::new(),
        })
    }

    /// Continues the earlier runs of a folder that is kept, whose history is in the file `path`. Call it before the
    /// first [`adopt`](Self::adopt), when the world has all nodes of those runs.
    pub fn continue_runs<P: Codec>(&mut self, path: &Path, world: &mut World<P>) -> Result<(), Error> {
        let (file, earlier) = HistoryFile::open(path, &mut self.boots, world)?;
        (self.history_file, self.earlier) = (Some(file), earlier);
        Ok(())
    }

    /// Returns the facts about the earlier runs of the folder.
    pub fn earlier_runs(&self) -> &EarlierRuns {
        &self.earlier
    }

    /// Makes a node that is yet to be spawned a process.
    pub fn declare(&mut self, name: String, placement: Placement) {
        self.settings.processes.insert(name, placement);
    }

    /// Takes charge of the nodes that were spawned since the last call. Call it before they start. Returns `true`
    /// if one of them is a process.
    pub fn adopt<P: Codec>(&mut self, world: &mut World<P>) -> Result<bool, Error> {
        let before = self.members.len();
        for index in std::mem::replace(&mut self.adopted, world.nodes().len())..self.adopted {
            let id = NodeId(index as u32);
            let name = world.node(id).name();
            let boots = self.boots.get(name);
            self.boots.raise(name, boots.saturating_add(1));
            if let Some(placement) = self.settings.processes.remove(name) {
                let mut state = Vec::new();
                P::encode_node(world.node(id).spawned(), &mut state).map_err(Error::Outside)?;
                self.links.add_name(id.0, name);
                let mut member = Member::new(placement, state);
                if member.supervisor.placement.wiped {
                    self.boots.remove_log(name)?;
                    member.supervisor.clean(Cleanup::Wipe).map_err(Error::Outside)?;
                }
                self.members.insert(id, member);
                world.make_remote(id);
            }
            world.set_incarnation(id, boots);
            self.has_changed = true;
        }
        Ok(self.members.len() > before)
    }

    /// Returns the record of a node, if it is a process.
    pub fn member(&mut self, node: NodeId) -> Option<&mut Member> {
        self.members.get_mut(&node)
    }

    /// Returns `true` if all nodes wait for the clock to start.
    pub fn is_connected(&self) -> bool {
        self.members.values().all(|it| it.incarnation.phase == Phase::Connected)
    }

    /// Returns `true` if all starts and faults so far have taken effect.
    pub fn is_settled(&self) -> bool {
        !self.has_changed && self.members.values().all(Member::is_settled)
    }

    /// Removes and returns the oldest failure of a node.
    pub fn take_failure(&mut self) -> Option<(NodeId, Failure)> {
        self.failures.pop_front().map(|(node, failure, _)| (node, failure))
    }

    /// Removes and returns the oldest failure that has kept one of `nodes` from starting.
    pub fn take_start_failure(&mut self, nodes: &[NodeId]) -> Option<(NodeId, Failure)> {
        let index =
            self.failures.iter().position(|(node, _, has_started)| !has_started && nodes.contains(node))?;
        self.failures.remove(index).map(|(node, failure, _)| (node, failure))
    }

    /// Sends a query to one node, or to all. The responses are stored in their [`Member`]s.
    pub fn query(&mut self, node: Option<NodeId>, query: Query) {
        for (id, member) in self.members.iter_mut().filter(|(id, _)| node.is_none_or(|it| it == **id)) {
            member.query_failure = None;
            let number = member.incarnation.queries.sent + 1;
            if member.can_respond()
                && self.links.send_unbounded(id.0, &control::to_frame(&Command::Query(number, query))).is_ok()
            {
                member.incarnation.queries.send(number);
            }
        }
    }

    /// Returns `true` if one node, or each, has responded to all queries or has been silent for a second.
    pub fn is_answered(&self, node: Option<NodeId>) -> bool {
        let mut members = self.members.iter().filter(|(id, _)| node.is_none_or(|it| it == **id));
        !members.any(|(_, it)| it.can_respond() && it.incarnation.awaits_response())
    }

    /// Starts measurements on all running nodes. Returns the time that they should take, with slow disks.
    pub fn probe(&mut self, duration: Time) -> Time {
        let frame = control::to_frame(&Command::Probe(duration));
        for (id, member) in &mut self.members {
            member.measurements = None;
            member.incarnation.is_probing = member.can_respond() && self.links.send(id.0, &frame).is_ok();
        }
        duration.saturating_add(self.members.values().map(|it| it.sync_delay).max().unwrap_or(0))
    }

    /// Returns `true` while a running node has not reported its measurements.
    pub fn is_probing(&self) -> bool {
        self.members.values().any(|it| it.can_respond() && it.incarnation.is_probing)
    }

    fn now(&self) -> Time {
        self.zero.map_or(0, |it| it.elapsed().as_nanos() as Time)
    }

    fn execute_handoffs<P: Codec>(&mut self, world: &mut World<P>) -> Result<(), Error> {
        while let Some(handoff) = world.next_handoff() {
            match handoff {
                Handoff::Fault(fault) => self.inject(world, &fault)?,
                Handoff::Input { node, input, at, cause } => self.forward(world, node, input, at, cause)?,
            }
        }
        Ok(self.boots.sync()?)
    }

    fn close_members(&mut self) {
        for (id, member) in &mut self.members {
            let was_up = member.address().is_some();
            member.supervisor.kill();
            self.links.set_address(id.0, None);
            let placement = &mut member.supervisor.placement;
            if std::mem::take(&mut placement.temporary) && placement.host_command.is_some() {
                let _ = member.supervisor.clean(Cleanup::Remove); // only queued, so it cannot fail
            } else if was_up {
                let _ = member.supervisor.clean(Cleanup::Trim); // the log is valid without it
            }
        }
        let began = Instant::now();
        while self.members.values().any(|it| it.supervisor.is_busy()) && began.elapsed() < CLOSE_TIMEOUT {
            for member in self.members.values_mut() {
                member.supervisor.poll(&self.settings.python, &self.registry);
            }
            thread::sleep(Duration::from_millis(2));
        }
    }
}

impl<P: Codec> Driver<P> for Owner {
    fn on_clock_start(&mut self, zero: Instant) {
        self.zero = Some(zero);
    }

    fn on_ready(&mut self, token: Token) {
        if token == KEEPERS {
            self.keepers_are_ready = true;
        } else {
            self.links.on_ready(token);
        }
    }

    fn poll(&mut self, world: &mut World<P>) -> Result<(), Error> {
        let frames = self.read_links();
        // The clock is read after the sockets, so that no response is stamped before it has arrived.
        world.run_until(self.now())?;
        for (node, frame) in frames {
            self.receive(world, node, &frame)?;
        }
        world.run_until(world.now())?;
        self.execute_handoffs(world)?;
        self.supervise(world)?;
        self.has_changed |=
            std::mem::replace(&mut self.trace_level, world.trace().level()) != self.trace_level;
        if self.has_changed {
            self.publish(world);
        }
        self.signal_pauses();
        if let Some(file) = &mut self.history_file {
            file.update(world.history())?; // before the requests leave
        }
        self.links.flush();
        Ok(())
    }

    fn next_deadline(&self) -> Option<Time> {
        self.links.timeout().map(|it| self.now() + it.as_nanos() as Time)
    }

    fn close(&mut self) {
        self.close_members();
        if let Some(mut file) = self.history_file.take() {
            file.close(self.now());
        }
    }
}
