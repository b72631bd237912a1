//! Addresses, delays and counts the messages between programs, clients and services.
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};

use distlab_maelstrom::{services, wire};
use distlab_sim::{Delivery, NodeId, Purpose, Rng, Span, Time, World};
use serde_json::{Value, json};

use super::Settings;
use super::payload::{Carrier, Line};

/// The extra delay of each delivery in virtual time, where programs take no time to compute.
const JITTER: Span = Span { min: 20_000, max: 200_000 };

/// The lateness of a delivery in real time from which a warning is given, in nanoseconds.
const LATE: Time = 10_000_000;

/// The function of a node of the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A program. Its index is that of the node.
    Program,
    /// The client that sends `init`, `topology` and single calls.
    Control,
    /// The workload's client with this index.
    Client(u32),
    /// The service with this index.
    Service(usize),
}

impl Role {
    pub fn is_client(self) -> bool {
        matches!(self, Self::Control | Self::Client(_))
    }
}

/// The names and roles of all nodes, and the statistics of their messages.
pub(super) struct Network {
    roles: Vec<Role>,
    ids: BTreeMap<String, NodeId>,
    rng: Rng,
    /// In virtual time: the latest departure on each link, which keeps the jitter from reordering messages.
    departures: Option<BTreeMap<(NodeId, NodeId), Time>>,
    client_messages: u64,
    server_messages: u64,
    /// The number of messages to unknown names, and the first such name.
    unknown: (u64, String),
    /// The warning about the first body that a client or a service could not decode exactly.
    undecoded: Option<String>,
    /// The number of late deliveries, and the greatest lateness.
    late: (u64, Time),
    log: Option<BufWriter<File>>,
    logs_send: bool,
    logs_receive: bool,
}

impl Network {
    pub fn new(settings: &Settings, seed: u64) -> io::Result<Self> {
        let logs = settings.log_send || settings.log_receive;
        let log = logs.then(|| File::create(settings.folder.join("net.log"))).transpose()?;
        Ok(Self {
            roles: Vec::new(),
            ids: BTreeMap::new(),
            rng: Rng::stream(seed, Purpose::Link, u32::MAX, u32::MAX),
            departures: settings.virtual_clock.then(BTreeMap::new),
            client_messages: 0,
            server_messages: 0,
            unknown: Default::default(),
            undecoded: None,
            late: (0, 0),
            log: log.map(BufWriter::new),
            logs_send: settings.log_send,
            logs_receive: settings.log_receive,
        })
    }

    /// Adds a node to the world.
    pub fn join<P: Carrier>(&mut self, world: &mut World<P>, name: &str, role: Role) -> NodeId {
        let id = world.spawn_new(name, P::external());
        world.externalize(id);
        if role != Role::Program {
            world.keep_reachable(id);
        }
        self.roles.push(role);
        self.ids.insert(name.to_owned(), id);
        id
    }

    pub fn role(&self, node: NodeId) -> Role {
        self.roles[node.index()]
    }

    /// Sends `line` to the name `dest`, in reaction to the event `cause`. A service joins with its first request.
    pub fn send<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        from: NodeId,
        dest: &str,
        line: Line,
        cause: u64,
    ) -> io::Result<()> {
        let src = line.info.as_deref().unwrap_or(world.node(from).name());
        if src.starts_with('c') || dest.starts_with('c') {
            self.client_messages += 1;
        } else {
            self.server_messages += 1;
        }
        if self.logs_send {
            self.log(world.now(), "send", src, dest, &line)?;
        }
        let to = self.ids.get(dest).copied().or_else(|| {
            let service = services::NAMES.iter().position(|it| *it == dest)?;
            Some(self.join(world, dest, Role::Service(service)))
        });
        let Some(to) = to else {
            if self.unknown.0 == 0 {
                self.unknown.1 = dest.chars().take(80).collect();
            }
            self.unknown.0 += 1;
            return Ok(());
        };
        let departure = self.departure(from, to, world.now());
        let delivery = match (self.role(from), self.role(to)) {
            (Role::Program, Role::Program) if from != to => Delivery::Network(departure),
            (sender, receiver) if sender.is_client() || receiver.is_client() => Delivery::Direct(departure),
            _ => Delivery::Direct(departure.saturating_add(world.network().latency.sample(&mut self.rng))),
        };
        world.send_external(from, to, P::wrap_line(line), delivery, cause);
        Ok(())
    }

    fn departure(&mut self, from: NodeId, to: NodeId, now: Time) -> Time {
        let Some(departures) = &mut self.departures else { return now };
        let latest = departures.entry((from, to)).or_default();
        *latest = (now + self.rng.within(JITTER)).max(*latest);
        *latest
    }

    /// Notes the delivery of a message that was due at `due`.
    pub fn received(&mut self, due: Time, now: Time, src: &str, dest: &str, line: &Line) -> io::Result<()> {
        if now - due > LATE {
            self.late = (self.late.0 + 1, self.late.1.max(now - due));
        }
        if self.logs_receive { self.log(now, "recv", src, dest, line) } else { Ok(()) }
    }

    /// Decodes a body for a client or a service. Returns null if that fails, and notes a warning if data is lost.
    pub fn decode(&mut self, text: &str) -> Value {
        let (body, problem) = match serde_json::from_str(text) {
            Ok(body) if wire::quote_large_integers(text).is_none() => return body,
            Ok(body) => (body, "rounded an integer beyond 64 bits".to_owned()),
            Err(error) => (Value::Null, format!("could not decode a message ({error})")),
        };
        self.undecoded.get_or_insert_with(|| {
            format!("A client or a service {problem}: {}", wire::excerpt(text.as_bytes()))
        });
        body
    }

    fn log(&mut self, now: Time, verb: &str, src: &str, dest: &str, line: &Line) -> io::Result<()> {
        let Some(log) = &mut self.log else { return Ok(()) };
        let (seconds, src, dest) = (now as f64 / 1e9, src.escape_debug(), dest.escape_debug());
        writeln!(log, "{seconds:.6} {verb} {src} -> {dest} {}", line.text)
    }

    pub fn flush_log(&mut self) -> io::Result<()> {
        self.log.as_mut().map_or(Ok(()), Write::flush)
    }

    /// Returns the `net` part of the results.
    pub fn statistics(&self, operations: usize) -> Value {
        let entry = |count: u64| {
            let per_operation = if operations == 0 { 0.0 } else { count as f64 / operations as f64 };
            json!({"msg-count": count, "msgs-per-op": per_operation})
        };
        let (clients, servers) = (self.client_messages, self.server_messages);
        json!({"all": entry(clients + servers), "clients": entry(clients), "servers": entry(servers)})
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.undecoded.clone());
        if let (count @ 1.., name) = &self.unknown {
            warnings
                .push(format!("Messages to unknown names, such as {name:?}, were dropped: {count} in all."));
        }
        if let (count @ 1.., worst) = self.late {
            warnings.push(format!(
                "The machine is overloaded, which adds to the latencies: {count} of the deliveries came more than 10 ms \
                 late, by up to {} ms.",
                worst / 1_000_000
            ));
        }
        warnings
    }
}
