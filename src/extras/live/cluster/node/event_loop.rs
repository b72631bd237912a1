//! The event loop of a node. Each turn reads all links, calls handlers, commits their writes together, and writes
//! once to each peer.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use distlab_sim::{Backend, Cx, Input, NO_NODE, OpId, RoleChanges, RowKind, Time, label};

use super::Interpreter;
use super::backend::Machine;
use super::network::{Loss, Received};
use super::probe::Probe;
use crate::cluster::control::{self, Command, Failure, Query, Report};
use crate::cluster::frame::{Header, Kind, check_size};
use crate::codec::Codec;
use crate::links::OWNER;
use crate::pacing::Waiter;

/// The time after which a turn calls no further handler, in nanoseconds.
const TURN: Time = 1_000_000;

pub(super) struct Node<P: Codec> {
    state: P,
    disk: P::Disk,
    machine: Machine<P>,
    probe: Probe,
    /// The role and term that were last reported.
    role: Option<(Arc<str>, i64)>,
    /// The time at which a slow node may handle its oldest input.
    input_due: Option<Time>,
    has_reported_connections: bool,
    has_started: bool,
}

impl<P: Codec> Node<P> {
    pub fn new(state: P, disk: P::Disk, machine: Machine<P>, folder: &Path) -> Self {
        let probe = Probe::new(folder);
        Self {
            state,
            disk,
            machine,
            probe,
            role: None,
            input_due: None,
            has_reported_connections: false,
            has_started: false,
        }
    }

    /// Runs until the node fails.
    pub fn run(mut self, mut waiter: Waiter, interpreter: &mut dyn Interpreter<P>) -> Result<(), Failure> {
        loop {
            waiter.wait(self.next_due().saturating_sub(self.machine.network.now()))?;
            waiter.ready().for_each(|token| self.machine.network.links.on_ready(token));
            let result = self.turn(interpreter);
            self.machine.network.flush();
            if result.is_err() {
                std::mem::forget(self); // a failure is a crash, so it does not wait for the writer
                return result;
            }
        }
    }

    fn is_running(&self) -> bool {
        self.has_started && !self.machine.network.conditions.is_paused
    }

    fn next_due(&self) -> Time {
        let Machine { network, timers, loopback, .. } = &self.machine;
        let input = network.has_input().then(|| self.input_due.unwrap_or(0));
        let inputs =
            [input, timers.next_due(), loopback.front().map(|_| 0)].into_iter().filter(|_| self.is_running());
        inputs.chain([network.next_due(), self.probe.next_due()]).flatten().min().unwrap_or(Time::MAX)
    }

    fn turn(&mut self, interpreter: &mut dyn Interpreter<P>) -> Result<(), Failure> {
        for Received { peer, header, body } in self.machine.network.receive()? {
            let network = &mut self.machine.network;
            match header.kind {
                Kind::Ping => {
                    _ = network.links.send(peer, &Header::new(Kind::Pong, header.id).with_body(&[]))
                }
                Kind::Pong => self.probe.record_round_trip(peer, network.now().saturating_sub(header.id)),
                _ => self.execute(control::decode(&body)?, interpreter)?,
            }
        }
        let network = &mut self.machine.network;
        if !self.has_reported_connections
            && network.conditions.version > 0
            && network.running_peers().all(|it| network.links.is_connected(it))
        {
            self.has_reported_connections = true;
            network.report(&Report::Connected);
        }
        self.probe.poll(network);
        if self.is_running() {
            self.machine.release()?;
            interpreter.enter(&mut || self.handle_inputs(interpreter))?;
        }
        self.machine.commit(&self.disk)
    }

    fn execute(&mut self, command: Command, interpreter: &mut dyn Interpreter<P>) -> Result<(), Failure> {
        match command {
            Command::Conditions(conditions) => {
                let (version, time) = (conditions.version, conditions.time.filter(|_| !conditions.is_paused));
                interpreter.set_names(&conditions.names);
                self.machine.writer.set_delay(Duration::from_nanos(conditions.sync_delay));
                if conditions.input_delay != self.machine.network.conditions.input_delay {
                    self.input_due = None;
                }
                self.machine.network.set_conditions(*conditions);
                if let Some(time) = time
                    && !self.has_started
                {
                    self.has_started = true;
                    self.machine.network.recorder.observe(time.now());
                    interpreter.enter(&mut || self.handle(Input::Start, interpreter))?;
                    self.probe.reset_cpu();
                }
                self.machine.network.report(&Report::Applied(version));
            }
            Command::Query(number, query) => {
                let result = interpreter.enter(&mut || self.respond(query, interpreter));
                self.machine.network.report(&Report::Answered(number, interpreter.check().and(result).err()));
            }
            Command::Probe(duration) => self.probe.start(&self.machine.network, duration),
        }
        Ok(())
    }

    fn respond(&mut self, query: Query, interpreter: &dyn Interpreter<P>) -> Result<(), Failure> {
        // A node that is paused while it boots has not run `on_start`, so it has nothing to show.
        if query == Query::Activity || !self.has_started {
            return Ok(());
        }
        let network = &mut self.machine.network;
        let status = interpreter.status(&self.state, &self.disk).and_then(|status| {
            check_size("its status", status.len())?;
            network.send_to_owner(&Header::new(Kind::Status, 0).with_body(&status));
            Ok(())
        });
        if query == Query::Status {
            return status;
        }
        network.report(&Report::Serializing);
        network.flush();
        let mut state = Vec::new();
        P::encode_node(&self.state, &mut state)?;
        interpreter.check()?;
        let mut frame = Header::new(Kind::State, state.len() as u64).with_body(&state);
        P::encode_disk(&self.disk, &mut frame)?;
        check_size("its state", frame.len())?;
        network.send_to_owner(&frame);
        Ok(())
    }

    /// Takes received inputs, messages to the node itself and timers in rotation, so that none is starved.
    fn handle_inputs(&mut self, interpreter: &dyn Interpreter<P>) -> Result<(), Failure> {
        let (node, began) = (self.machine.network.id, self.machine.network.now());
        let mut now = began;
        while now - began < TURN {
            let before = self.probe.inputs;
            if let Some(input) = self.next_received(now)? {
                self.handle(input, interpreter)?;
            }
            if let Some(msg) = self.machine.loopback.pop_front() {
                let recorder = &mut self.machine.network.recorder;
                recorder.cause = recorder.next_id();
                recorder.counts().events += 1;
                self.handle(Input::Message(node, msg), interpreter)?;
            }
            // A timer that is armed in this turn fires in a later one, so that it can batch this turn's inputs.
            if let Some((timer, id)) = self.machine.timers.pop(began) {
                let recorder = &mut self.machine.network.recorder;
                recorder.cause = id;
                recorder.counts().events += 1;
                recorder.counts().timers += 1;
                recorder.trace(RowKind::Timer, node, NO_NODE, id, &|| label(&timer));
                self.handle(Input::Timer(timer), interpreter)?;
            }
            if self.probe.inputs == before {
                break;
            }
            now = self.machine.network.now();
        }
        Ok(())
    }

    /// Removes and decodes the oldest received input, unless it has to wait. Drops it if its link is cut.
    fn next_received(&mut self, now: Time) -> Result<Option<Input<P>>, String> {
        let network = &mut self.machine.network;
        let due = now.saturating_add(network.conditions.input_delay);
        if !network.has_input() || now < *self.input_due.get_or_insert(due) {
            return Ok(None);
        }
        self.input_due = None;
        let Received { peer, header, body } = network.pop_input().expect("there is an input");
        network.recorder.observe(header.time);
        network.recorder.cause = if header.kind == Kind::Message { header.id } else { header.cause };
        Ok(Some(match header.kind {
            Kind::Call => Input::Call(OpId(header.id), P::decode_call(&body)?),
            Kind::Down => Input::Down(header.node, header.id as u32),
            _ if network.is_cut(header.node, network.id) => {
                network.lose(header.node, network.id, header.id, Loss::Cut);
                return Ok(None);
            }
            _ => {
                let msg = P::decode_msg(&body)?;
                if peer != OWNER {
                    network.recorder.counts().delivered += 1;
                    network.recorder.counts().events += 1;
                }
                network.recorder.trace(RowKind::Deliver, network.id, header.node, header.id, &|| label(&msg));
                Input::Message(header.node, msg)
            }
        }))
    }

    /// Calls the handler for `input`, and reports a change of role.
    fn handle(&mut self, input: Input<P>, interpreter: &dyn Interpreter<P>) -> Result<(), Failure> {
        let Self { state, disk, machine, .. } = self;
        self.probe.inputs += 1;
        let starts = matches!(input, Input::Start);
        let now = machine.monotonic().saturating_add(machine.network.conditions.clock_offset);
        let cx = &mut Cx::new(machine.network.id, now, disk, machine).logging_writes();
        match input {
            Input::Start => state.on_start(cx),
            Input::Message(from, msg) => state.on_message(cx, from, msg),
            Input::Timer(timer) => state.on_timer(cx, timer),
            Input::Call(op, call) => state.on_call(cx, op, call),
            Input::Down(node, incarnation) => state.on_down(cx, node, incarnation),
        }
        if std::mem::take(&mut machine.has_noted) || starts || state.role_changes() == RoleChanges::Anytime {
            let role = state.traced_role(disk);
            interpreter.check()?;
            if role != self.role || starts {
                machine
                    .network
                    .report(&Report::Role(role.as_ref().map(|(role, term)| (role.to_string(), *term))));
                self.role = role;
                // The owner shows this status if the node falls silent. An error is raised by the next query.
                let _ = self.respond(Query::Status, interpreter);
            }
        }
        interpreter.check()
    }
}
