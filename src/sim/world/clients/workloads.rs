//! Runs workloads: submits the generated requests to clients at their arrival times.
use crate::error::Error;
use crate::interface::operation::{Access, Request, Verb};
use crate::machine::node::Node;
use crate::recorders::history::Op;
use crate::workload::{Arrival, Generator, Schedule, Workload};
use crate::world::{Core, Event, World};
use crate::{NodeId, OpId, Protocol};

impl<P: Protocol> World<P> {
    /// Starts a workload. Returns its index, which its operations carry in the history. `schedule`, if given, replaces
    /// the constant rate of an open loop.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Parameter`] if the workload or the schedule
    /// is invalid, or a client does not support its requests.
    pub fn load(&mut self, mut workload: Workload, schedule: Option<Schedule>) -> Result<u32, Error> {
        workload.clients.iter().try_for_each(|&client| self.check_node(client))?;
        workload.from = workload.from.max(self.core.now);
        let number = self.core.loads.len() as u32;
        let mut generator = Generator::after(&self.core.loads, workload, schedule, self.seed, number)?;
        let mut probes = generator.probes();
        for &client in &generator.workload().clients {
            let node = &self.nodes[client.index()];
            let state = node.state().unwrap_or(node.spawned());
            for probe in &mut probes {
                set_lock_owner(probe, node.name());
                if state.compose(probe).is_none() {
                    return Err(unsupported(&generator, node.name(), probe.kind));
                }
            }
        }
        for Arrival { at, client } in generator.start() {
            self.core.queue.push(at, Event::Next { load: number, client });
        }
        self.core.loads.push(generator);
        Ok(number)
    }

    /// Gives each client of the latest workload, a closed loop, `count` more requests in flight.
    #[doc(hidden)]
    pub fn add_loops(&mut self, count: u32) {
        let load = self.core.loads.len().saturating_sub(1) as u32;
        let Some(generator) = self.core.loads.last_mut() else { return };
        for Arrival { at, client } in (0..count).flat_map(|_| generator.start()) {
            self.core.queue.push(at, Event::Next { load, client });
        }
    }

    /// Ends all workloads, and cancels the scheduled faults and repairs. Returns the number of those.
    #[doc(hidden)]
    pub fn end_experiment(&mut self) -> usize {
        let Core { loads, queue, crash_points, now, .. } = &mut self.core;
        loads.iter_mut().for_each(|generator| generator.end(*now));
        let mut faults = usize::from(crash_points.take().is_some_and(|points| points.are_pending(*now)));
        let is_cancelled = |event: &Event<P>| matches!(event, Event::Fault(_) | Event::Next { .. });
        let numbers: Vec<_> =
            queue.in_order().iter().filter(|entry| is_cancelled(entry.2)).map(|entry| entry.1).collect();
        for number in numbers {
            faults += usize::from(matches!(queue.remove(number), Some((_, Event::Fault(_)))));
        }
        self.forget_ends();
        faults
    }

    /// Makes workload number `load` write text of at least `size` bytes, or integers if that is `None`.
    ///
    /// # Panics
    /// Panics if there is no such workload.
    pub fn set_value_size(&mut self, load: u32, size: Option<u16>) {
        self.core.loads[load as usize].value_size = size;
    }

    /// Returns the workloads that were started, in the order of their numbers.
    pub fn workloads(&self) -> impl Iterator<Item = &Workload> {
        self.core.loads.iter().map(Generator::workload)
    }

    /// Returns the generators of the workloads. A copy generates the requests that its workload would send next.
    pub fn generators(&self) -> &[Generator] {
        &self.core.loads
    }

    /// Draws the next request of `generator`, and returns its call if `client` accepts it.
    pub fn compose_next(&self, client: NodeId, generator: &mut Generator) -> Option<P::Call> {
        next_call(&self.nodes[client.index()], generator)
    }

    /// Returns the changing rate or the trace of workload number `load`, if it has one.
    pub fn workload_schedule(&self, load: u32) -> Option<&Schedule> {
        self.core.loads.get(load as usize)?.schedule()
    }

    /// Resumes the closed-loop workloads of a restarting client. The operation that each was waiting for is
    /// abandoned: the client sends its next request without waiting for a response.
    pub(crate) fn resume_closed_loops(&mut self, client: NodeId) {
        let core = &mut self.core;
        let is_active = |load: &u32| core.loads[*load as usize].waits_for_replies(client, core.now);
        let mut loads: Vec<u32> = (0..core.loads.len() as u32).filter(is_active).collect();
        let mut index = core.history.len() as u64;
        while index > 0 && !loads.is_empty() {
            index -= 1;
            let op = core.history.get(OpId(index)).expect("the index is within the history");
            let Some(position) = loads.iter().position(|&it| (it, client) == (op.load, op.node)) else {
                continue;
            };
            let load = loads.remove(position); // this is the client's latest operation in that workload
            if op.answer.is_none()
                && core.abandoned.insert(OpId(index))
                && let Some(Arrival { at, client }) = core.loads[load as usize].after_reply(client, core.now)
            {
                core.queue.push(at, Event::Next { load, client });
            }
        }
    }

    /// Schedules the next arrival of a workload, and invokes the request of this one if `client` accepts it.
    #[inline] // a call would copy the request
    pub(crate) fn next_request(&mut self, load: u32, client: NodeId) -> Option<(OpId, P::Call)> {
        let now = self.core.now;
        let generator = &mut self.core.loads[load as usize];
        if let Some(Arrival { at, client }) = generator.after_arrival(now) {
            self.core.queue.push(at, Event::Next { load, client });
        }
        let call = next_call(&self.nodes[client.index()], generator)?;
        Some((self.core.invoke(Op::new(client, load, now, call.clone())), call))
    }
}

fn next_call<P: Protocol>(client: &Node<P>, generator: &mut Generator) -> Option<P::Call> {
    let request = generator.next_request();
    set_lock_owner(request, client.name());
    client.state().unwrap_or(client.spawned()).compose(request)
}

/// Returns the error for a client that does not accept a request of the given kind.
fn unsupported(generator: &Generator, client: &str, kind: Access) -> Error {
    if kind.needs_store() {
        let allowed = "a mix without it, such as one of read and update: this system has no such operation";
        return Error::parameter("mix", crate::label(&kind), allowed);
    }
    if generator.schedule().and_then(Schedule::trace).is_none_or(|trace| trace.kinds.is_empty()) {
        return Error::parameter("clients", client, "nodes that accept a workload's requests");
    }
    let kind = if let Access::Only(verb) = kind { crate::label(&verb) } else { crate::label(&kind) };
    Error::parameter("trace.kinds", kind, "kinds of operation that the clients of this system accept")
}

/// Sets the value of a lock request to the name of the requesting client.
fn set_lock_owner(request: &mut Request, name: &str) {
    if let Access::Only(Verb::Acquire | Verb::Release) = request.kind {
        request.value = name.into();
    }
}
