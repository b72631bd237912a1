//! The router's handling of programs: their start, setup, input, output and faults.
use std::fmt::Display;
use std::fs;
use std::path::PathBuf;

use distlab_maelstrom::wire;
use distlab_sim::{Fault, LoadReport, NodeId, Purpose, Rng, Time, World};
use serde_json::{Value, json};

use super::Router;
use super::payload::{Carrier, Line, encode};
use super::process::{Process, Stage, log_tail, shorten};
use crate::pacing::Error;
use crate::program::{Failure, Launch};

/// The `msg_id` of `init`.
const INIT_ID: u64 = 1;
/// The `msg_id` of `topology`. Single calls have higher ones.
pub(super) const TOPOLOGY_ID: u64 = 2;

/// The upper bound of a node's clock offset in virtual time, in nanoseconds.
const MAX_CLOCK_OFFSET: Time = 1_000_000_000;

impl Router {
    fn working_directory(&self, node: NodeId) -> PathBuf {
        self.settings.folder.join("nodes").join(&self.settings.nodes[node.index()])
    }

    fn log_path(&self, node: NodeId) -> PathBuf {
        self.settings.folder.join("node-logs").join(format!("{}.log", self.settings.nodes[node.index()]))
    }

    /// Ends a failed program, and returns an error with `problem` and the end of its log.
    fn fail(&mut self, node: NodeId, problem: &dyn Display) -> Error {
        self.processes[node.index()] = None;
        let log = match log_tail(&self.log_path(node)) {
            Some(tail) => format!("The last lines of its standard error:\n{tail}"),
            None => "It wrote nothing to standard error.".to_owned(),
        };
        Error::Outside(format!("node {} {problem}\n{log}", self.settings.nodes[node.index()]))
    }

    /// Applies `action` to the process of `node`, if it has one.
    fn with_process(
        &mut self,
        node: NodeId,
        action: impl FnOnce(&mut Process) -> Result<(), Failure>,
    ) -> Result<(), Error> {
        let Some(Some(process)) = self.processes.get_mut(node.index()) else { return Ok(()) };
        action(process).map_err(|failure| self.fail(node, &failure))
    }

    /// Starts a new incarnation of `node`, and sends it `init`.
    pub(super) fn launch<P: Carrier>(&mut self, world: &mut World<P>, node: NodeId) -> Result<(), Error> {
        let (now, incarnation) = (world.now(), world.node(node).incarnation());
        let launch = Launch {
            node: node.index(),
            command: self.settings.command.iter().map(Into::into).collect(),
            folder: self.working_directory(node),
            log: self.log_path(node),
            now,
            seed: Rng::stream(world.seed(), Purpose::Node, node.0, incarnation).next_u64(),
            clock_offset: Rng::stream(world.seed(), Purpose::Clock, node.0, 1).below(MAX_CLOCK_OFFSET),
            environment: self.settings.environment.clone(),
            mounts: self.settings.mounts.clone(),
        };
        fs::create_dir_all(&launch.folder)?;
        let Some(launcher) = &mut self.launcher else { return Ok(()) };
        let program = launcher.launch(&launch).map_err(|failure| self.fail(node, &failure))?;
        self.processes[node.index()] = Some(Process::new(program, now));
        let names = &self.settings.nodes;
        let init =
            json!({"type": "init", "msg_id": INIT_ID, "node_id": names[node.index()], "node_ids": names});
        self.send_control(world, node, &init)
    }

    /// Sends `body` from the control client to `node`.
    pub(super) fn send_control<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        node: NodeId,
        body: &Value,
    ) -> Result<(), Error> {
        let dest = &self.settings.nodes[node.index()];
        Ok(self.network.send(world, self.control, dest, encode::<P, _>(body, None), 0)?)
    }

    /// Continues the setup of an initialized program: with the topology, if the workload has one.
    pub(super) fn after_init<P: Carrier>(&mut self, world: &mut World<P>, node: NodeId) -> Result<(), Error> {
        let now = world.now();
        let Some(mut topology) = self.load.as_ref().and_then(|it| it.topology.clone()) else {
            return self.with_process(node, |it| it.enter(Stage::Ready, now));
        };
        topology["msg_id"] = TOPOLOGY_ID.into();
        self.with_process(node, |it| it.enter(Stage::Topology, now))?;
        self.send_control(world, node, &topology)
    }

    /// Handles a message to the control client that answers no single call.
    pub(super) fn on_setup_response<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        node: NodeId,
        body: &Value,
    ) -> Result<(), Error> {
        let Some(Some(process)) = self.processes.get(node.index()) else { return Ok(()) };
        let request = match (process.stage(), body["in_reply_to"].as_u64()) {
            (Stage::Init, Some(INIT_ID)) => "init",
            (Stage::Topology, Some(TOPOLOGY_ID)) => "topology",
            _ => return Ok(()),
        };
        if body["type"] != format!("{request}_ok") {
            let problem =
                format!("answered {request} with {} instead of {request}_ok", shorten(&body.to_string()));
            return Err(self.fail(node, &problem));
        }
        match process.stage() {
            Stage::Init => self.after_init(world, node),
            _ => self.with_process(node, |it| it.enter(Stage::Ready, world.now())),
        }
    }

    /// Queues a message for the standard input of `node`.
    pub(super) fn deliver<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        from: NodeId,
        node: NodeId,
        line: &Line,
        cause: u64,
    ) -> Result<(), Error> {
        let Some(process) = &mut self.processes[node.index()] else { return Ok(()) };
        let src = line.info.as_deref().unwrap_or(world.node(from).name());
        let bytes = &mut self.buffer;
        bytes.clear();
        wire::write(bytes, self.delivered, src, world.node(node).name(), &line.text);
        self.delivered += 1;
        process.cause = cause;
        // The label of a message does not identify the setup: the number of labels is limited.
        let control_id = if from == self.control { line.value()["msg_id"].as_u64() } else { None };
        let result = match (control_id, process.stage()) {
            (Some(INIT_ID), Stage::Started) => {
                process.deliver(bytes, Stage::Started).and_then(|()| process.enter(Stage::Init, world.now()))
            }
            (Some(INIT_ID), _) => Ok(()), // the `init` for an earlier incarnation was in flight, and came first
            (Some(TOPOLOGY_ID), _) => process.deliver(bytes, Stage::Topology),
            _ if self.network.role(from).is_client() => {
                world.report_external_load(node, LoadReport::Request);
                process.deliver(bytes, Stage::Ready)
            }
            _ => process.deliver(bytes, Stage::Init),
        };
        result.map_err(|failure| self.fail(node, &failure))
    }

    /// Lets the program of `node` work if that is due, and sends the messages that it has printed.
    pub(super) fn advance_program<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        node: NodeId,
    ) -> Result<(), Error> {
        let now = world.now();
        let Some(process) = &mut self.processes[node.index()] else { return Ok(()) };
        if process.next_deadline().is_none_or(|it| it > now) {
            return Ok(());
        }
        self.buffer.clear();
        let advanced = process.program.advance(now, &mut self.buffer);
        process.lines.push(&self.buffer);
        loop {
            let envelope = match process.lines.next_line().and_then(|it| it.map(wire::parse).transpose()) {
                Ok(Some(envelope)) => envelope,
                Ok(None) => break,
                Err(error) => return Err(self.fail(node, &error)),
            };
            if self.settings.virtual_clock
                && let Err(problem) = self.storm.count(now, node, &envelope.dest, envelope.body)
            {
                return Err(self.fail(node, &problem));
            }
            let claimed = (envelope.src != world.node(node).name()).then(|| (*envelope.src).into());
            let line = Line { kind: P::intern(&envelope.kind), text: envelope.body.into(), info: claimed };
            self.network.send(world, node, &envelope.dest, line, process.cause)?;
        }
        self.with_process(node, |process| {
            process.due = advanced.map_err(|failure| process.with_last_output(failure))?;
            process.check_setup(now)
        })
    }

    /// Applies a fault to its process. The world has already applied it to the network.
    pub(super) fn apply_fault(&mut self, fault: &Fault, now: Time) -> Result<(), Error> {
        match *fault {
            Fault::Crash { node, .. } | Fault::Wipe { node } if node.index() < self.processes.len() => {
                self.processes[node.index()] = None;
                let folder = self.working_directory(node);
                if matches!(fault, Fault::Wipe { .. }) && folder.exists() {
                    fs::remove_dir_all(folder)?;
                }
                Ok(())
            }
            Fault::Pause { node } => self.with_process(node, |it| it.set_paused(true, now)),
            Fault::Resume { node } => self.with_process(node, |it| it.set_paused(false, now)),
            _ => Ok(()),
        }
    }
}
