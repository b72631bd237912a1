//! Workloads at work: asks clients for what generators say, when they say so.
use super::{Event, World};
use crate::error::Error;
use crate::history::Op;
use crate::operation::{Access, Request, Verb};
use crate::protocol::{NodeId, OpId, Protocol};
use crate::workload::{Arrival, Generator, Workload};

impl<P: Protocol> World<P> {
    /// Puts a load on clients; returns its number, which its operations carry in the history.
    ///
    /// # Errors
    /// [`Error::UnknownNode`]; [`Error::Parameter`], also when a client cannot carry out such requests.
    pub fn load(&mut self, mut workload: Workload) -> Result<u32, Error> {
        workload.clients.iter().try_for_each(|&client| self.known(client))?;
        workload.from = workload.from.max(self.core.now);
        let number = self.core.loads.len() as u32;
        let mut generator = Generator::new(workload, self.seed, number)?;
        let mut probe = generator.clone().next_request();
        for &client in &generator.workload().clients {
            let node = &self.nodes[client.index()];
            sign(&mut probe, node.name());
            if node.state().unwrap_or(node.spawned()).compose(&probe).is_none() {
                return Err(Error::parameter(
                    "clients",
                    node.name(),
                    "nodes that can carry out a workload's requests",
                ));
            }
        }
        for Arrival { at, client } in generator.start() {
            self.core.queue.push(at, Event::Next { load: number, client });
        }
        self.core.loads.push(generator);
        Ok(number)
    }

    /// Returns the workloads that were started, in the order of their numbers.
    pub fn workloads(&self) -> impl Iterator<Item = &Workload> {
        self.core.loads.iter().map(Generator::workload)
    }

    /// Lets the closed loops of a restarting node go on. The operation that each was waiting for stays unanswered, so
    /// its outcome is unknown.
    pub(super) fn resume_closed_loops(&mut self, client: NodeId) {
        let core = &mut self.core;
        let is_active = |load: &u32| core.loads[*load as usize].waits_for_replies(client, core.now);
        let mut loads: Vec<u32> = (0..core.loads.len() as u32).filter(is_active).collect();
        let mut index = core.history.ops().len() as u64;
        while index > 0 && !loads.is_empty() {
            index -= 1;
            let op = core.history.op(OpId(index)).expect("the index is within the history");
            let Some(place) = loads.iter().position(|&it| (it, client) == (op.load, op.node)) else {
                continue;
            };
            let load = loads.remove(place); // this is the client's latest operation in that workload
            if op.answer.is_none()
                && core.abandoned.insert(OpId(index))
                && let Some(Arrival { at, client }) = core.loads[load as usize].after_reply(client, core.now)
            {
                core.queue.push(at, Event::Next { load, client });
            }
        }
    }

    /// A workload asks the next thing.
    pub(super) fn next_request(&mut self, load: u32, client: NodeId) -> Result<(), Error> {
        let now = self.core.now;
        let generator = &mut self.core.loads[load as usize];
        if let Some(Arrival { at, client }) = generator.after_arrival(now) {
            self.core.queue.push(at, Event::Next { load, client });
        }
        let (node, request) = (&self.nodes[client.index()], generator.draw_request());
        sign(request, node.name());
        let call = node.state().unwrap_or(node.spawned()).compose(request);
        let Some(call) = call else { return Ok(()) };
        let op = self.core.ask(Op::new(client, load, now, call.clone()));
        self.hand_over(client, op, call)
    }
}

/// A lock is asked for in somebody's name.
fn sign(request: &mut Request, name: &str) {
    if let Access::Only(Verb::Acquire | Verb::Release) = request.kind {
        request.value = name.into();
    }
}
