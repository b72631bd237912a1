//! Starts and ends the incarnations of nodes, and puts the world's faults into effect.
use std::time::{Duration, Instant};

use distlab_sim::{Fault, NodeId, Protocol, TraceLevel, World};
use nix::sys::signal::Signal;

use super::Owner;
use super::member::{Incarnation, Pause, Phase};
use super::process::Change;
use crate::cluster::control::{self, Boot, Cleanup, Command, Conditions, Failure, Peer, Query, Timestamp};
use crate::codec::Codec;
use crate::pacing::Error;

/// The longest time that a listening node may take to be connected.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// The time for which a restarted node waits for a peer that does not respond.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of bits in the ids of one process. The ids of the world's own events have no more.
const ID_BITS: u32 = 40;

impl Owner {
    /// Queues the start of a node's process.
    pub(super) fn launch<P: Protocol>(&mut self, world: &World<P>, id: NodeId) {
        let (node, member) = (world.node(id), self.members.get_mut(&id).expect("it is a process"));
        self.launches += 1;
        (member.incarnation.number, member.incarnation.phase) = (node.incarnation(), Phase::Booting);
        (member.state, member.has_opened_log) = (None, false);
        member.supervisor.start(Boot {
            id,
            name: node.name().to_owned(),
            incarnation: node.incarnation(),
            first_id: self.launches << ID_BITS,
            seed: world.seed(),
            key: self.key.to_vec(),
            folder: member.supervisor.placement.folder.clone(),
            has_log: self.boots.has_log(node.name()),
            clock_start: self.earlier.clock_start,
            ip: member.supervisor.placement.ip.clone(),
            fsync: self.settings.fsync,
            payload: self.settings.payload.clone(),
            state: member.initial_state.clone(),
        });
    }

    /// Executes a fault that the world has applied. Most take effect with the next conditions.
    pub(super) fn inject<P: Protocol>(&mut self, world: &World<P>, fault: &Fault) -> Result<(), Error> {
        self.has_changed = true;
        let Some(&id) = fault.nodes().first() else { return Ok(()) };
        self.boots.raise(world.node(id).name(), world.node(id).incarnation());
        let Some(member) = self.members.get_mut(&id) else { return Ok(()) };
        match *fault {
            Fault::Crash { lose_unsynced, .. } => {
                let cleanup = if lose_unsynced { Cleanup::CutToSynced } else { Cleanup::Trim };
                let cleanup = member.has_opened_log.then_some(cleanup);
                self.kill(id, cleanup);
            }
            Fault::Wipe { .. } => {
                member.state = None;
                self.boots.remove_log(world.node(id).name())?;
                self.kill(id, Some(Cleanup::Wipe));
            }
            Fault::Slow { extra, .. } => member.input_delay = extra,
            Fault::DiskSlow { extra, .. } => member.sync_delay = extra,
            Fault::ClockJump { .. } => {
                self.boots.raise_clock_lead(clock_offset(world, id).max(0).cast_unsigned())
            }
            _ => {}
        }
        Ok(())
    }

    fn kill(&mut self, id: NodeId, cleanup: Option<Cleanup>) {
        let member = self.members.get_mut(&id).expect("it is a process");
        member.supervisor.kill();
        member.has_unread_disk = true;
        (member.incarnation, member.status) = (Incarnation::default(), None);
        self.links.set_address(id.0, None);
        if let Some(Err(error)) = cleanup.map(|it| member.supervisor.clean(it)) {
            self.failures.push_back((id, error.into(), false));
        }
    }

    /// Follows the processes, and crashes the nodes whose processes have ended.
    pub(super) fn supervise<P: Codec>(&mut self, world: &mut World<P>) -> Result<(), Error> {
        let ended = self.poll_processes(world);
        for (id, failure) in ended {
            let phase = self.members[&id].incarnation.phase;
            let killed_early =
                self.zero.is_none().then(|| "it was killed while it started".to_owned().into());
            self.failures.extend(failure.or(killed_early).map(|it| (id, it, phase == Phase::Running)));
            if phase != Phase::Down {
                world.apply(&Fault::crash(id))?;
            }
        }
        self.execute_handoffs(world)
    }

    /// Advances the phases of all nodes, and returns those that have ended.
    fn poll_processes<P: Protocol>(&mut self, world: &World<P>) -> Vec<(NodeId, Option<Failure>)> {
        let (is_ready, mut ended) = (std::mem::take(&mut self.keepers_are_ready), Vec::new());
        let waits_for_all = self.zero.is_none() && self.is_booting();
        for (&id, member) in &mut self.members {
            let phase = &mut member.incarnation.phase;
            let has_work = is_ready || member.supervisor.is_busy();
            while has_work && let Some(change) = member.supervisor.poll(&self.settings.python, &self.registry)
            {
                match change {
                    Change::Listening(address) => {
                        member.has_opened_log = true;
                        self.boots.add_log(world.node(id).name());
                        self.links.set_address(id.0, Some(address));
                        (*phase, self.has_changed) = (Phase::Connecting(Instant::now()), true);
                    }
                    Change::Ended(failure) => ended.push((id, failure)),
                }
            }
            let is_linked = self.links.is_connected(id.0);
            let may_start = is_linked && self.zero.is_some();
            match *phase {
                Phase::Connecting(_) if waits_for_all => *phase = Phase::Connecting(Instant::now()),
                Phase::Connecting(since) if may_start && since.elapsed() > PEER_TIMEOUT => {
                    *phase = Phase::Connected
                }
                Phase::Connecting(since) if since.elapsed() > CONNECT_TIMEOUT => {
                    let other = if is_linked { "one of the other nodes" } else { "the owner" };
                    let ip = &member.supervisor.placement.ip;
                    let text = format!(
                        "it listens on {ip}, but has no connection to {other} after {CONNECT_TIMEOUT:?}"
                    );
                    ended.push((id, Some(text.into())));
                }
                Phase::Connected if may_start => (*phase, self.has_changed) = (Phase::Running, true),
                _ => {}
            }
        }
        ended
    }

    fn is_booting(&self) -> bool {
        self.members.values().any(|it| it.incarnation.phase == Phase::Booting)
    }

    /// Sends a new version of their conditions to all connected nodes.
    pub(super) fn publish<P: Protocol>(&mut self, world: &World<P>) {
        if self.zero.is_none() && self.is_booting() {
            return; // the first version lists all addresses, so that a node waits for all its peers
        }
        (self.version, self.has_changed) = (self.version + 1, false);
        let peers = self.members.iter().map(|(&id, member)| Peer {
            id,
            address: member.address().map(|it| it.to_string()),
            is_paused: world.node(id).is_paused(),
        });
        let common = Conditions {
            version: self.version,
            names: world.nodes().iter().map(|it| it.name().to_owned()).collect(),
            peers: peers.collect(),
            weather: world.weather(),
            full_trace: self.trace_level == TraceLevel::Full,
            count_kinds: world.network().count_kinds,
            ..Conditions::default()
        };
        let mut cuts = world.cuts();
        cuts.sort_unstable();
        for &Peer { id, is_paused, .. } in &common.peers {
            let member = &self.members[&id];
            let extra_work = if world.node(id).spawned().has_workers() { member.input_delay } else { 0 };
            let is_local = member.supervisor.placement.host_command.is_none();
            let conditions = Conditions {
                time: (member.incarnation.phase == Phase::Running)
                    .then(|| Timestamp::new(self.now(), is_local)),
                cuts: cuts.iter().copied().filter(|it| it.0 == id || it.1 == id).collect(),
                is_paused,
                input_delay: member.input_delay - extra_work,
                extra_work,
                sync_delay: member.sync_delay,
                clock_offset: clock_offset(world, id),
                ..common.clone()
            };
            self.send_conditions(id, conditions);
        }
    }

    fn send_conditions(&mut self, id: NodeId, conditions: Conditions) {
        let member = self.members.get_mut(&id).expect("it is a process");
        let (incarnation, is_paused) = (&mut member.incarnation, conditions.is_paused);
        match incarnation.pause {
            Some(Pause::Signaled(_)) if is_paused => return,
            Some(Pause::Signaled(_)) => member.supervisor.signal(Signal::SIGCONT),
            _ => {}
        }
        incarnation.pause = (is_paused && incarnation.phase == Phase::Running).then_some(Pause::Requested);
        // A node without a connection gets the next version, which its connection causes.
        if self
            .links
            .send_unbounded(id.0, &control::to_frame(&Command::Conditions(conditions.into())))
            .is_ok()
        {
            incarnation.conditions.send(self.version);
            incarnation.backlog_bytes = 0;
            for frame in std::mem::take(&mut incarnation.backlog) {
                let _ = self.links.send_unbounded(id.0, &frame); // the link is connected
            }
        }
        if incarnation.pause.is_some() {
            self.query(Some(id), Query::State);
        }
    }

    /// Stops the processes that have reported their state for a pause, or are silent.
    pub(super) fn signal_pauses(&mut self) {
        for member in self.members.values_mut() {
            if member.incarnation.pause == Some(Pause::Requested) && !member.incarnation.awaits_response() {
                member.supervisor.signal(Signal::SIGSTOP);
                member.incarnation.pause = Some(Pause::Signaled(Instant::now()));
            }
        }
    }
}

/// Returns the nanoseconds by which a node's clock has been set ahead.
fn clock_offset<P: Protocol>(world: &World<P>, node: NodeId) -> i64 {
    let clock = world.node(node).clock();
    clock.reading(world.now()).saturating_sub(clock.counter_at(world.now()))
}
