//! The router, which connects programs that speak Maelstrom's protocol to a world.
//!
//! Programs, clients and services are external nodes. The world is their network: it delays and drops messages,
//! schedules faults, and records the trace and the history. The router executes the inputs that the world hands
//! off, and is the same for the real and the virtual clock, which differ in their [`Launcher`].
mod network;
mod payload;
mod process;
mod programs;
mod requests;
mod storm;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

use distlab_maelstrom::services::{self, Services};
use distlab_sim::{Fault, Handoff, Input, Invalid, NodeId, PendingKind, Time, World};
use mio::Token;
use network::{Network, Role};
pub use payload::{Body, Carrier, Line, Request, Response};
use process::Process;
pub use requests::check_options;
use requests::{Call, Load};
use serde::Deserialize;
use storm::StormDetector;

use crate::pacing::{Driver, Error};
use crate::program::Launcher;

/// The number in the name of the client that sends `init`, `topology` and single calls. The workload's clients
/// have lower ones. Some programs parse a client's name as `c` and a number.
const CONTROL_NUMBER: u32 = 9999;

/// The parameters of a router.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The absolute path of the program, and its arguments.
    pub command: Vec<String>,
    /// The folder for working directories and logs.
    pub folder: PathBuf,
    /// The interpreter that runs the keeper.
    pub python: PathBuf,
    /// Whether the programs run in virtual time.
    pub virtual_clock: bool,
    /// For the virtual clock: all environment variables. They need not be UTF-8, so they are not deserialized.
    #[serde(skip)]
    pub environment: Vec<(OsString, OsString)>,
    /// For the virtual clock: absolute paths that the programs see, each with its real path.
    #[serde(default)]
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// Whether sent messages are written to `net.log`.
    pub log_send: bool,
    /// Whether delivered messages are written to `net.log`.
    pub log_receive: bool,
}

/// Runs the programs, clients and services of one test.
pub struct Router {
    settings: Settings,
    /// `None` once the router is closed.
    launcher: Option<Box<dyn Launcher>>,
    /// The process of each node, or `None` while it is down.
    processes: Vec<Option<Process>>,
    network: Network,
    services: Services,
    storm: StormDetector,
    control: NodeId,
    load: Option<Load>,
    /// The single calls in flight, by `msg_id`.
    calls: BTreeMap<u64, Call>,
    /// The repairs of the faults in force.
    repairs: Vec<Fault>,
    /// The number of lines delivered to programs, which is the `id` of the next.
    delivered: u64,
    /// A reusable buffer for input and output.
    buffer: Vec<u8>,
    /// The id of the process that created the router.
    owner: u32,
}

impl Drop for Router {
    fn drop(&mut self) {
        self.end_programs();
    }
}

impl Router {
    /// Adds the nodes to an empty world. Their programs start when the world is advanced.
    pub fn new<P: Carrier>(
        world: &mut World<P>,
        settings: Settings,
        launcher: Box<dyn Launcher>,
    ) -> Result<Self, Error> {
        let is_client = |name: &str| name.strip_prefix('c').is_some_and(|it| it.parse::<u32>().is_ok());
        if let Some(name) =
            settings.nodes.iter().find(|it| is_client(it) || services::NAMES.contains(&it.as_str()))
        {
            return Err(Error::World(
                Invalid::new("nodes", name, "names that no client or service has").into(),
            ));
        }
        std::fs::create_dir_all(settings.folder.join("node-logs"))?;
        let mut network = Network::new(&settings, world.seed())?;
        for name in &settings.nodes {
            network.join(world, name, Role::Program);
        }
        Ok(Self {
            control: network.join(world, &format!("c{CONTROL_NUMBER}"), Role::Control),
            processes: settings.nodes.iter().map(|_| None).collect(),
            settings,
            launcher: Some(launcher),
            network,
            services: Services::new(world.seed()),
            storm: StormDetector::default(),
            load: None,
            calls: BTreeMap::new(),
            repairs: Vec::new(),
            delivered: 0,
            buffer: Vec::new(),
            owner: std::process::id(),
        })
    }

    /// Returns the ids of the nodes that run programs.
    pub fn nodes(&self) -> Vec<NodeId> {
        (0..self.processes.len() as u32).map(NodeId).collect()
    }

    /// Returns `true` if all running programs have answered `init` and `topology`.
    pub fn is_ready(&self) -> bool {
        self.processes.iter().flatten().all(Process::is_settled)
    }

    /// Returns the process id of `node`, or `None` while it is down.
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        self.processes.get(node.index())?.as_ref()?.program.pid()
    }

    /// Drops all scheduled faults, and repairs those in force.
    pub fn cancel_faults<P: Carrier>(&mut self, world: &mut World<P>) -> Result<(), Error> {
        let faults = world.pending().into_iter().filter(|it| matches!(it.kind, PendingKind::Fault(_)));
        for id in faults.map(|it| it.id).collect::<Vec<_>>() {
            world.discard(id)?;
        }
        Ok(std::mem::take(&mut self.repairs).iter().try_for_each(|it| world.apply(it))?)
    }

    /// Kills all programs, except in a fork of the owner, which has neither their processes nor their threads.
    fn end_programs(&mut self) {
        let processes: Vec<_> = self.processes.iter_mut().map(Option::take).collect();
        let programs = (processes, self.launcher.take());
        if self.owner != std::process::id() {
            std::mem::forget(programs);
        }
    }

    fn execute<P: Carrier>(&mut self, world: &mut World<P>, handoff: Handoff<P>) -> Result<(), Error> {
        match handoff {
            Handoff::Fault(fault) => {
                let repair = fault.repair();
                self.repairs.retain(|it| *it != fault && Some(it) != repair.as_ref());
                self.repairs.extend(repair);
                self.apply_fault(&fault, world.now())
            }
            Handoff::Input { node, input: Input::Start, .. } if self.network.role(node) == Role::Program => {
                self.launch(world, node)
            }
            Handoff::Input { node, input: Input::Message(from, msg), at, cause } => {
                let Some(line) = P::unwrap_line(msg) else { return Ok(()) };
                let src = line.info.as_deref().unwrap_or(world.node(from).name());
                self.network.received(at, world.now(), src, world.node(node).name(), &line)?;
                match self.network.role(node) {
                    Role::Program => self.deliver(world, from, node, &line, cause),
                    Role::Control => self.on_control_response(world, from, line),
                    Role::Client(client) => self.on_response(world, client, &line),
                    Role::Service(service) => {
                        let response = self.services.handle(service, src, &self.network.decode(&line.text));
                        let (dest, line) = (src.to_owned(), payload::encode::<P, _>(&response, None));
                        Ok(self.network.send(world, node, &dest, line, cause)?)
                    }
                }
            }
            Handoff::Input { .. } => Ok(()),
        }
    }
}

impl<P: Carrier> Driver<P> for Router {
    fn on_ready(&mut self, Token(node): Token) {
        if let Some(Some(process)) = self.processes.get_mut(node) {
            process.due = Some(0);
        }
    }

    fn poll(&mut self, world: &mut World<P>) -> Result<(), Error> {
        while let Some(handoff) = world.next_handoff() {
            self.execute(world, handoff)?;
        }
        self.advance_clients(world)?;
        for node in (0..self.processes.len() as u32).map(NodeId) {
            self.advance_program(world, node)?;
        }
        Ok(self.network.flush_log()?)
    }

    fn next_deadline(&self) -> Option<Time> {
        self.processes
            .iter()
            .flatten()
            .filter_map(Process::next_deadline)
            .chain(self.clients_deadline())
            .min()
    }

    fn close(&mut self) {
        self.end_programs();
    }
}
