//! The clients of a workload: they invoke requests at a given rate, and record responses and timeouts.
//!
//! Client `i` sends to node `i mod n`, and has at most one request in flight. Each arrival goes to a random idle
//! client. If all clients are busy, the arrival waits for one, so a slow system lowers the rate.
mod generator;
mod idle;
mod kafka;
mod keys;
mod registers;
mod response;
#[cfg(test)]
mod tests;
mod topology;

use std::collections::BTreeSet;

use distlab_sim::{Outcome, Purpose, Rng, Time};
use serde_json::Value;

use crate::{Options, Record};
use generator::Generator;
use idle::IdleClients;
use response::Failure;
pub use response::outcome_of;
pub(crate) use response::validate;
pub use topology::setup_request;

/// The longest delay that later arrivals make up for. It keeps the rate when timers fire late, and prevents a
/// burst after all clients were blocked.
const MAX_BACKLOG: Time = 10_000_000;

/// A change of the history, with the index of its [`Record`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// An operation was invoked. The caller must send its request.
    Invoked(usize),
    /// An operation got its response, or timed out.
    Completed(usize),
}

enum State {
    Idle,
    /// The request of the record with this index is in flight.
    Pending(usize),
    /// The client sends this request when its timer fires.
    Scheduled {
        request: Value,
        is_final: bool,
    },
}

struct Client {
    state: State,
    process: u64,
    last_msg_id: u64,
}

/// All clients of a workload, and their history.
pub struct Clients {
    options: Options,
    node_count: u32,
    clients: Vec<Client>,
    idle: IdleClients,
    /// One timer for each client that is not idle: its timeout, or the time of its scheduled request.
    timers: BTreeSet<(Time, u32)>,
    generator: Generator,
    /// The stream that times the arrivals and assigns them to clients.
    arrivals: Rng,
    next_arrival: Time,
    in_final_phase: bool,
    records: Vec<Record>,
    event_count: u64,
}

impl Clients {
    /// Creates the clients for `options`, which must have passed [`Options::check`].
    pub fn new(options: &Options, nodes: &[String], seed: u64) -> Self {
        let node_count = nodes.len() as u32;
        let client = |index: u32| Client { state: State::Idle, process: index.into(), last_msg_id: 0 };
        Self {
            options: options.clone(),
            node_count,
            clients: (0..options.concurrency).map(client).collect(),
            idle: IdleClients::all(options.concurrency),
            timers: BTreeSet::new(),
            generator: Generator::new(options, node_count, Rng::stream(seed, Purpose::Workload, 0, 1)),
            arrivals: Rng::stream(seed, Purpose::Workload, 0, 0),
            next_arrival: if options.rate > 0.0 { options.start } else { Time::MAX },
            in_final_phase: false,
            records: Vec::new(),
            event_count: 0,
        }
    }

    /// Returns the time at which [`advance`](Self::advance) next has work to do.
    pub fn next_deadline(&self) -> Option<Time> {
        let arrival = (self.has_arrivals() && !self.idle.is_empty()).then_some(self.next_arrival);
        self.timers.first().map(|&(at, _)| at).into_iter().chain(arrival).min()
    }

    /// Executes the timeouts and invocations that are due at `now`.
    pub fn advance(&mut self, now: Time, events: &mut Vec<Event>) {
        while let Some(&(at, client)) = self.timers.first()
            && at <= now
        {
            self.timers.pop_first();
            match std::mem::replace(&mut self.clients[client as usize].state, State::Idle) {
                State::Pending(index) => self.complete(now, index, None, events),
                State::Scheduled { request, is_final } => self.invoke(now, client, request, is_final, events),
                State::Idle => unreachable!("an idle client has no timer"),
            }
        }
        if now >= self.options.until {
            self.next_arrival = Time::MAX;
        }
        while self.has_arrivals()
            && self.next_arrival <= now
            && let Some(client) = self.idle.take_random(&mut self.arrivals)
        {
            let gap = (self.arrivals.unit() * 2e9 / self.options.rate).ceil() as Time;
            self.next_arrival = self.next_arrival.max(now.saturating_sub(MAX_BACKLOG)).saturating_add(gap);
            let request = self.generator.request(client);
            self.invoke(now, client, request, false, events);
        }
    }

    /// Delivers a message to `client`, and then advances to `now`, which may invoke further requests.
    ///
    /// The message is dropped unless it answers the client's pending request.
    pub fn on_response(&mut self, now: Time, client: u32, body: Value, events: &mut Vec<Event>) {
        if let Some(&Client { state: State::Pending(index), last_msg_id, .. }) =
            self.clients.get(client as usize)
            && body["in_reply_to"] == last_msg_id
        {
            let timeout = self.records[index].invoked.saturating_add(self.options.timeout);
            if now <= timeout {
                self.timers.remove(&(timeout, client));
                self.complete(now, index, Some(body), events);
            }
        }
        self.advance(now, events);
    }

    /// Ends the arrivals at `now`. Pending requests still complete.
    pub fn stop(&mut self, now: Time) {
        self.options.until = self.options.until.min(now);
    }

    /// Ends the arrivals and schedules the final reads, if the workload has them. A busy client reads after its
    /// pending request. Further calls have no effect.
    pub fn begin_final_reads(&mut self, now: Time) {
        self.stop(now);
        if self.in_final_phase || !self.options.workload.has_final_reads() {
            return;
        }
        self.in_final_phase = true;
        while let Some(client) = self.idle.take_random(&mut self.arrivals) {
            let request = self.generator.final_read(now, client);
            self.schedule(now, client, request);
        }
    }

    /// Returns `true` if no request is pending, and the current phase has none left to invoke.
    pub fn is_idle(&self) -> bool {
        self.next_deadline().is_none()
    }

    /// Returns all operations in the order of their invocations.
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    fn has_arrivals(&self) -> bool {
        self.next_arrival < self.options.until
    }

    fn schedule(&mut self, at: Time, client: u32, request: Value) {
        self.clients[client as usize].state = State::Scheduled { request, is_final: self.in_final_phase };
        self.timers.insert((at, client));
    }

    fn invoke(
        &mut self,
        now: Time,
        client: u32,
        mut request: Value,
        is_final: bool,
        events: &mut Vec<Event>,
    ) {
        let index = self.records.len();
        let sender = &mut self.clients[client as usize];
        sender.state = State::Pending(index);
        sender.last_msg_id += 1;
        request["msg_id"] = sender.last_msg_id.into();
        self.event_count += 1;
        self.records.push(Record {
            client,
            process: sender.process,
            node: client % self.node_count,
            request,
            response: None,
            outcome: Outcome::Info,
            error: None,
            invoked: now,
            completed: None,
            events: (self.event_count, 0),
            is_final,
        });
        self.timers.insert((now.saturating_add(self.options.timeout), client));
        events.push(Event::Invoked(index));
    }

    /// Records a response or, for `None`, a timeout. Then schedules the client's next request or makes it idle.
    fn complete(&mut self, now: Time, index: usize, response: Option<Value>, events: &mut Vec<Event>) {
        let record = &mut self.records[index];
        let failure = response::validate(self.options.workload, &record.request, response.as_ref()).err();
        self.event_count += 1;
        record.outcome = failure.as_ref().map_or(Outcome::Ok, |it| it.outcome(&record.request));
        record.error = failure.as_ref().map(Failure::to_string);
        record.response = response;
        record.completed = Some(now);
        record.events.1 = self.event_count;
        events.push(Event::Completed(index));

        let client = record.client;
        if record.outcome == Outcome::Info {
            self.clients[client as usize].process += u64::from(self.options.concurrency);
        }
        match self.generator.on_completion(now, record) {
            Some((at, request)) if record.is_final || at < self.options.until => {
                self.schedule(at, client, request)
            }
            _ if self.in_final_phase && !record.is_final => {
                let request = self.generator.final_read(now, client);
                self.schedule(now, client, request);
            }
            _ => {
                self.clients[client as usize].state = State::Idle;
                self.idle.insert(client);
            }
        }
    }
}
