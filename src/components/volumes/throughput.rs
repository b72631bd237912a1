//! Simulates the client throughput of many chains that share servers, also during server failures.
//!
//! This is a queueing model: each server processes one request at a time, and no data is stored. The protocol
//! of a single chain is in `protocols::chain`.
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Probability, Purpose, Rng, Time};

use super::{Copying, Setup, Volumes};

/// A closed-loop workload, in which each client has one outstanding request, and the costs of requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Load {
    /// For each client, the probability that a request is an update.
    pub updates: Vec<Probability>,
    /// Service time of a query at the tail.
    pub query: Time,
    /// Service time of an update at the head.
    pub update: Time,
    /// Service time of an update at each later server of the chain.
    pub forward: Time,
    /// One-way message latency.
    pub latency: Time,
    /// Client timeout, after which the client abandons its request and sends a new one.
    pub patience: Time,
    /// Time from the failure of a server until it is removed from its chains.
    pub detect: Time,
    /// Server failures, as `(time, server)`.
    pub losses: Vec<(Time, u32)>,
    /// Duration of the simulation.
    pub until: Time,
    /// Length of a measurement interval.
    pub every: Time,
}

/// The measurements of one interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interval {
    /// Number of completed queries.
    pub queries: u64,
    /// Number of completed updates.
    pub updates: u64,
    /// Number of under-replicated volumes at the end of the interval.
    pub incomplete: u64,
}

/// A client request in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    client: u32,
    /// Sequence number among the requests of this client.
    sequence: u64,
    volume: u32,
    is_update: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// The request arrives at its first server: the head for an update, the tail for a query.
    Arrive(Request),
    /// The request has been processed by the given server, and arrives at the next server of the chain or
    /// back at the client. The two times are those of its arrival and its completion at the given server.
    Leave(Request, u32, Time, Time),
    Lose(u32),
    Remove(u32),
    Back(u32),
    Copied(Copying),
}

struct Run<'a> {
    load: &'a Load,
    rng: Rng,
    volumes: Volumes,
    /// The event queue. The sequence number orders simultaneous events.
    events: BinaryHeap<Reverse<(Time, u64, Event)>>,
    scheduled: u64,
    /// For each server, the time at which it finishes its queued work.
    busy: Vec<Time>,
    /// For each server, the time of its last failure and whether it is still down.
    lost: Vec<(Option<Time>, bool)>,
    /// For each client, the sequence number of its latest request.
    sequences: Vec<u64>,
    /// Pending client timeouts as `(deadline, client, sequence number)`, in order of their deadlines.
    timeouts: VecDeque<(Time, u32, u64)>,
    current: Interval,
}

/// Returns the measurements of each interval, or `None` if `keep_going` returns `false`.
///
/// ```
/// use distlab_components::volumes::{Load, Placement, Setup, throughput};
/// use distlab_sim::Probability;
/// let ms = 1_000_000;
/// let setup = Setup { servers: 3, volumes: 3, replicas: 3, placement: Placement::Ring, copy: ms, reboot: ms };
/// let load = Load {
///     updates: vec![Probability::NEVER], query: 5 * ms, update: 50 * ms, forward: 20 * ms, latency: ms,
///     patience: 3_000 * ms, detect: ms, losses: vec![], until: 8_000 * ms, every: 8_000 * ms,
/// };
/// // A query takes 8 ms: three messages (one to a dispatcher) and 5 ms of service.
/// assert_eq!(throughput(setup, &load, 0, &|| true).unwrap()[0].queries, 1_000);
/// ```
pub fn throughput(
    setup: Setup,
    load: &Load,
    seed: u64,
    keep_going: &dyn Fn() -> bool,
) -> Option<Vec<Interval>> {
    let servers = setup.servers as usize;
    let mut run = Run {
        load,
        rng: Rng::stream(seed, Purpose::Workload, 0, 0),
        volumes: Volumes::new(setup, seed),
        events: BinaryHeap::new(),
        scheduled: 0,
        busy: vec![0; servers],
        lost: vec![(None, false); servers],
        sequences: vec![0; load.updates.len()],
        timeouts: VecDeque::new(),
        current: Interval::default(),
    };
    for &(at, server) in &load.losses {
        run.schedule(at, Event::Lose(server));
        run.schedule(at.saturating_add(load.detect), Event::Remove(server));
        run.schedule(at.saturating_add(load.detect.max(setup.reboot)), Event::Back(server));
    }
    (0..load.updates.len() as u32).for_each(|client| run.send_request(0, client));
    let mut intervals = Vec::new();
    let mut end = load.every;
    while end <= load.until {
        if !run.run_until(end, setup.copy, keep_going) {
            return None;
        }
        let incomplete = run.volumes.incomplete() as u64;
        intervals.push(Interval { incomplete, ..std::mem::take(&mut run.current) });
        end = end.saturating_add(load.every);
    }
    Some(intervals)
}

impl Run<'_> {
    fn schedule(&mut self, at: Time, event: Event) {
        self.scheduled += 1;
        self.events.push(Reverse((at, self.scheduled, event)));
    }

    /// Processes all events up to time `end`. Returns `false` if `keep_going` cancels the simulation.
    fn run_until(&mut self, end: Time, copy: Time, keep_going: &dyn Fn() -> bool) -> bool {
        loop {
            let next = self.events.peek().map_or(Time::MAX, |it| it.0.0);
            let next_timeout = self.timeouts.front().map_or(Time::MAX, |it| it.0);
            if next.min(next_timeout) > end {
                return true;
            }
            if next_timeout < next {
                let (at, client, sequence) = self.timeouts.pop_front().unwrap_or_default();
                if self.sequences[client as usize] == sequence {
                    self.send_request(at, client);
                }
                continue;
            }
            let Some(Reverse((now, number, event))) = self.events.pop() else { return true };
            if number % 65_536 == 0 && !keep_going() {
                return false;
            }
            self.handle(now, event);
            if matches!(event, Event::Remove(_) | Event::Back(_) | Event::Copied(_)) {
                for copying in self.volumes.begin() {
                    self.schedule(now.saturating_add(copy), Event::Copied(copying));
                }
            }
        }
    }

    fn handle(&mut self, now: Time, event: Event) {
        match event {
            Event::Arrive(request) => {
                let chain = self.volumes.chain(request.volume);
                let server = if request.is_update { chain.first() } else { chain.last() };
                if let Some(&server) = server {
                    let service_time = if request.is_update { self.load.update } else { self.load.query };
                    self.work(now, request, server, service_time);
                }
            }
            Event::Leave(request, server, since, done) => {
                let gone = self.lost[server as usize].0.is_some_and(|at| since <= at && at < done);
                let chain = self.volumes.chain(request.volume);
                let Some(at) = chain.iter().position(|it| *it == server).filter(|_| !gone) else { return };
                match chain.get(at + 1) {
                    Some(&next) if request.is_update => self.work(now, request, next, self.load.forward),
                    _ => self.complete_request(now, request),
                }
            }
            Event::Lose(server) => self.lost[server as usize] = (Some(now), true),
            Event::Remove(server) => drop(self.volumes.lose(server)),
            Event::Back(server) => {
                self.lost[server as usize].1 = false;
                self.busy[server as usize] = now;
                self.volumes.regain(server);
            }
            Event::Copied(copying) => self.volumes.complete(copying),
        }
    }

    /// Sends the next request of a client. It passes through a dispatcher, so it takes two message latencies
    /// to reach a server.
    fn send_request(&mut self, now: Time, client: u32) {
        let sequence = self.sequences[client as usize] + 1;
        self.sequences[client as usize] = sequence;
        let count = self.volumes.setup.volumes;
        let volume = self.rng.below(count.into()) as u32;
        let is_update = self.rng.happens(self.load.updates[client as usize]);
        self.timeouts.push_back((now.saturating_add(self.load.patience), client, sequence));
        self.schedule(
            now + 2 * self.load.latency,
            Event::Arrive(Request { client, sequence, volume, is_update }),
        );
    }

    /// Queues a request at a server. A server that is down drops it.
    fn work(&mut self, now: Time, request: Request, server: u32, service_time: Time) {
        if self.lost[server as usize].1 {
            return;
        }
        let busy = &mut self.busy[server as usize];
        let done = now.max(*busy) + service_time;
        *busy = done;
        self.schedule(done + self.load.latency, Event::Leave(request, server, now, done));
    }

    fn complete_request(&mut self, now: Time, request: Request) {
        if self.sequences[request.client as usize] != request.sequence {
            return; // the client has timed out
        }
        match request.is_update {
            true => self.current.updates += 1,
            false => self.current.queries += 1,
        }
        self.send_request(now, request.client);
    }
}
