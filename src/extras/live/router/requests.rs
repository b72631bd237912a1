//! The router's handling of clients: the workload, single calls and the results.
use distlab_maelstrom::clients::{self, Clients, Event};
use distlab_maelstrom::{Options, Workload, check, history, wire};
use distlab_sim::{Invalid, NO_LOAD, NodeId, OpId, Time, World};
use serde_json::Value;

use super::network::Role;
use super::payload::{Body, Carrier, Line, encode};
use super::process::Stage;
use super::programs::TOPOLOGY_ID;
use super::{CONTROL_NUMBER, Router};
use crate::pacing::Error;

/// The workload of a test.
pub(super) struct Load {
    options: Options,
    /// The body of the `topology` request, if the workload has one.
    pub topology: Option<Value>,
    /// The node of each client.
    nodes: Vec<NodeId>,
    /// `None` until the workload starts.
    clients: Option<Clients>,
    /// The operation in the world's history of each record.
    operations: Vec<OpId>,
}

/// A single call in flight.
pub(super) struct Call {
    op: OpId,
    request: Value,
    deadline: Time,
}

/// Validates the options of a workload for a cluster of `nodes` nodes.
pub fn check_options(options: &Options, nodes: usize) -> Result<(), Invalid> {
    if options.concurrency > CONTROL_NUMBER {
        return Err(Invalid::new("concurrency", options.concurrency, "at most 9,999 clients"));
    }
    options.check(nodes)?;
    check::check_models(options)
}

fn no_workload() -> Error {
    Error::Outside("no workload has been started".into())
}

impl Router {
    /// Adds the clients of a workload, and sends the topology if it has one.
    pub fn prepare<P: Carrier>(&mut self, world: &mut World<P>, options: Options) -> Result<(), Error> {
        check_options(&options, self.processes.len()).map_err(distlab_sim::Error::from)?;
        if self.load.is_some() {
            return Err(Error::Outside("a cluster of processes runs only one workload".into()));
        }
        let join = |client| self.network.join(world, &format!("c{client}"), Role::Client(client));
        let nodes = (0..options.concurrency).map(join).collect();
        let topology = clients::setup_request(&options, &self.settings.nodes);
        self.load = Some(Load { options, topology, nodes, clients: None, operations: Vec::new() });
        for node in self.nodes() {
            if self.processes[node.index()].as_ref().is_some_and(|it| it.stage() == Stage::Ready) {
                self.after_init(world, node)?;
            }
        }
        Ok(())
    }

    /// Lets the prepared workload invoke requests from `start` to `until`.
    pub fn start(&mut self, start: Time, until: Time, seed: u64) -> Result<(), Error> {
        let load = self.load.as_mut().ok_or_else(no_workload)?;
        (load.options.start, load.options.until) = (start, until);
        load.clients.get_or_insert_with(|| Clients::new(&load.options, &self.settings.nodes, seed));
        Ok(())
    }

    /// Returns the clients of the started workload.
    pub fn clients_mut(&mut self) -> Result<&mut Clients, Error> {
        self.load.as_mut().and_then(|it| it.clients.as_mut()).ok_or_else(no_workload)
    }

    fn started(&self) -> Option<(&Load, &Clients)> {
        self.load.as_ref().and_then(|it| Some((it, it.clients.as_ref()?)))
    }

    /// Returns `true` if the workload has no request in flight, and none to invoke in its present phase.
    pub fn is_idle(&self) -> bool {
        self.started().is_none_or(|(_, clients)| clients.is_idle())
    }

    /// Sends one request to `node`. The router sets its `msg_id`.
    pub fn call<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        node: NodeId,
        body: &str,
        timeout: Time,
    ) -> Result<OpId, Error> {
        let invalid =
            |name, value: &str, allowed| Err(Error::World(Invalid::new(name, value, allowed).into()));
        if self.network.role(node) != Role::Program {
            return invalid("node", world.node(node).name(), "a node that runs the program");
        }
        let mut request: Value = serde_json::from_str(body).unwrap_or_default();
        if request["type"].as_str().is_none_or(|it| it == "init") {
            return invalid(
                "body",
                body,
                "a JSON object of at most 127 levels, with a type other than \"init\"",
            );
        }
        let msg_id = TOPOLOGY_ID + 1 + world.history().len() as u64;
        request["msg_id"] = msg_id.into();
        // The text is extended, not encoded again, which would round large integers. Its last character is `}`.
        let fields = body[..body.trim_end().len() - 1].replace(['\r', '\n'], " ");
        let kind = P::intern(request["type"].as_str().unwrap_or_default());
        let line = Line { kind, text: format!(r#"{fields},"msg_id":{msg_id}}}"#).into(), info: None };
        let call = P::wrap_request(Body { kind, text: line.text.clone(), info: None });
        let op = world.invoke_external(self.control, NO_LOAD, call);
        self.network.send(world, self.control, &self.settings.nodes[node.index()], line, 0)?;
        self.calls.insert(msg_id, Call { op, request, deadline: world.now().saturating_add(timeout) });
        Ok(op)
    }

    pub(super) fn on_control_response<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        from: NodeId,
        line: Line,
    ) -> Result<(), Error> {
        let body = line.value();
        let Some(call) = body["in_reply_to"].as_u64().and_then(|it| self.calls.remove(&it)) else {
            return self.on_setup_response(world, from, &body);
        };
        let response =
            Body { kind: line.kind, text: line.text, info: clients::outcome_of(&call.request, Some(&body)) };
        world.reply_external(self.control, call.op, P::wrap_response(response));
        Ok(())
    }

    pub(super) fn on_response<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        client: u32,
        line: &Line,
    ) -> Result<(), Error> {
        let now = world.now();
        // Ids of 128 bits are common, and rounding would make different ones equal.
        let has_ids = self.load.as_ref().is_some_and(|it| it.options.workload == Workload::UniqueIds);
        let quoted = if has_ids { wire::quote_large_integers(&line.text) } else { None };
        let mut body = self.network.decode(quoted.as_deref().unwrap_or(&line.text));
        self.update_clients(world, &mut |clients, events| {
            clients.on_response(now, client, body.take(), events)
        })
    }

    /// Executes the invocations and timeouts that are due.
    pub(super) fn advance_clients<P: Carrier>(&mut self, world: &mut World<P>) -> Result<(), Error> {
        let now = world.now();
        self.calls.retain(|_, call| {
            if call.deadline <= now {
                let timeout = encode::<P, _>(&Value::Null, clients::outcome_of(&call.request, None));
                world.reply_external(self.control, call.op, P::wrap_response(timeout));
            }
            call.deadline > now
        });
        self.update_clients(world, &mut |clients, events| clients.advance(now, events))
    }

    pub(super) fn clients_deadline(&self) -> Option<Time> {
        let workload = self.started().and_then(|(_, clients)| clients.next_deadline());
        self.calls.values().map(|it| it.deadline).chain(workload).min()
    }

    /// Applies `update` to the workload's clients, sends their new requests, and records their events.
    fn update_clients<P: Carrier>(
        &mut self,
        world: &mut World<P>,
        update: &mut dyn FnMut(&mut Clients, &mut Vec<Event>),
    ) -> Result<(), Error> {
        let Some(Load { clients: Some(clients), nodes, operations, options, .. }) = &mut self.load else {
            return Ok(());
        };
        let mut events = Vec::new();
        update(clients, &mut events);
        for event in events {
            let (Event::Invoked(index) | Event::Completed(index)) = event;
            let record = &clients.records()[index];
            let client = nodes[record.client as usize];
            if let Event::Invoked(_) = event {
                let request = encode::<P, _>(&record.request, Some(options.workload));
                let line = Line { kind: request.kind, text: request.text.clone(), info: None };
                operations.push(world.invoke_external(client, 0, P::wrap_request(request)));
                self.network.send(world, client, &self.settings.nodes[record.node as usize], line, 0)?;
            } else {
                let response =
                    encode::<P, _>(record.response.as_ref().unwrap_or(&Value::Null), record.outcome);
                world.reply_external(client, operations[index], P::wrap_response(response));
            }
        }
        Ok(())
    }

    /// Checks the workload's history, and returns the contents of `results.json`.
    pub fn results(&self, seed: u64, fingerprint: u64) -> Result<Value, Error> {
        let (load, clients) = self.started().ok_or_else(no_workload)?;
        let mut results = check::results(&load.options, &self.settings.nodes, clients.records());
        results["seed"] = seed.into();
        results["fingerprint"] = format!("{fingerprint:016x}").into();
        results["net"] = self.network.statistics(check::operation_count(clients.records()));
        if let Some(warnings) = results["warnings"].as_array_mut() {
            warnings.extend(self.network.warnings().into_iter().map(Value::from));
        }
        for blamed in results["blamed"].as_array_mut().into_iter().flatten() {
            *blamed = blamed.as_u64().map(|record| load.operations[record as usize].0).into();
        }
        Ok(results)
    }

    /// Returns the contents of `history.edn`, which are empty without a workload.
    pub fn history_edn(&self) -> String {
        self.started()
            .map_or_else(String::new, |(load, it)| history::to_edn(load.options.workload, it.records()))
    }
}
