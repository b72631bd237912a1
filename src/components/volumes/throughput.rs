//! What clients get from many chains on the same servers, also while servers are lost.
//!
//! Servers carry out one thing at a time. Nothing is carried out for real: the protocol of one chain is
//! `protocols::chain`.
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Probability, Purpose, Rng, Time};

use super::{Copying, Setup, Volumes};

/// Clients that each have one request under way, and what a request costs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Load {
    /// Of each client: how many of its requests are updates.
    pub updates: Vec<Probability>,
    /// How long the tail takes for a query.
    pub query: Time,
    /// How long the head takes for an update.
    pub update: Time,
    /// How long all others take for it.
    pub forward: Time,
    /// How long a message takes.
    pub latency: Time,
    /// How long a client waits for an answer before it asks something else.
    pub patience: Time,
    /// How long it takes until a lost server is taken out of its chains.
    pub detect: Time,
    /// When which server is lost.
    pub losses: Vec<(Time, u32)>,
    /// For how long it goes on, in intervals of which length.
    pub until: Time,
    /// The length of an interval.
    pub every: Time,
}

/// What happened in an interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interval {
    /// How many queries were answered.
    pub queries: u64,
    /// How many updates.
    pub updates: u64,
    /// How many volumes lacked a copy at its end.
    pub incomplete: u64,
}

/// A client's request on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    client: u32,
    /// Which of the client's.
    turn: u64,
    volume: u32,
    is_update: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// It reaches the first server that it concerns.
    Arrive(Request),
    /// It reaches whoever comes after a server that was at it from one time to another.
    Leave(Request, u32, Time, Time),
    Lose(u32),
    Remove(u32),
    Back(u32),
    Copied(Copying),
}

struct Run<'a> {
    load: &'a Load,
    dice: Rng,
    volumes: Volumes,
    /// The number keeps what happens at once in order.
    events: BinaryHeap<Reverse<(Time, u64, Event)>>,
    planned: u64,
    /// Until when every server has something to do.
    busy: Vec<Time>,
    /// When every server was lost last, and whether it still is.
    lost: Vec<(Option<Time>, bool)>,
    /// The latest request of every client.
    turns: Vec<u64>,
    /// Who loses patience when.
    waiting: VecDeque<(Time, u32, u64)>,
    seen: Interval,
}

/// What clients get in every interval; none: `go_on` says no.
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
/// // There, by way of a dispatcher, and back: 8 ms.
/// assert_eq!(throughput(setup, &load, 0, &|| true).unwrap()[0].queries, 1_000);
/// ```
pub fn throughput(setup: Setup, load: &Load, seed: u64, go_on: &dyn Fn() -> bool) -> Option<Vec<Interval>> {
    let servers = setup.servers as usize;
    let mut run = Run {
        load,
        dice: Rng::stream(seed, Purpose::Workload, 0, 0),
        volumes: Volumes::new(setup, seed),
        events: BinaryHeap::new(),
        planned: 0,
        busy: vec![0; servers],
        lost: vec![(None, false); servers],
        turns: vec![0; load.updates.len()],
        waiting: VecDeque::new(),
        seen: Interval::default(),
    };
    for &(at, server) in &load.losses {
        run.plan(at, Event::Lose(server));
        run.plan(at.saturating_add(load.detect), Event::Remove(server));
        run.plan(at.saturating_add(load.detect.max(setup.reboot)), Event::Back(server));
    }
    (0..load.updates.len() as u32).for_each(|client| run.ask(0, client));
    let mut intervals = Vec::new();
    let mut end = load.every;
    while end <= load.until {
        if !run.go_on(end, setup.copy, go_on) {
            return None;
        }
        let incomplete = run.volumes.incomplete() as u64;
        intervals.push(Interval { incomplete, ..std::mem::take(&mut run.seen) });
        end = end.saturating_add(load.every);
    }
    Some(intervals)
}

impl Run<'_> {
    fn plan(&mut self, at: Time, event: Event) {
        self.planned += 1;
        self.events.push(Reverse((at, self.planned, event)));
    }

    /// Lets everything happen up to a time.
    fn go_on(&mut self, end: Time, copy: Time, go_on: &dyn Fn() -> bool) -> bool {
        loop {
            let next = self.events.peek().map_or(Time::MAX, |it| it.0.0);
            let impatient = self.waiting.front().map_or(Time::MAX, |it| it.0);
            if next.min(impatient) > end {
                return true;
            }
            if impatient < next {
                let (at, client, turn) = self.waiting.pop_front().unwrap_or_default();
                if self.turns[client as usize] == turn {
                    self.ask(at, client);
                }
                continue;
            }
            let Some(Reverse((now, number, event))) = self.events.pop() else { return true };
            if number % 65_536 == 0 && !go_on() {
                return false;
            }
            self.happen(now, event);
            if matches!(event, Event::Remove(_) | Event::Back(_) | Event::Copied(_)) {
                for copying in self.volumes.begin() {
                    self.plan(now.saturating_add(copy), Event::Copied(copying));
                }
            }
        }
    }

    fn happen(&mut self, now: Time, event: Event) {
        match event {
            Event::Arrive(request) => {
                let chain = self.volumes.chain(request.volume);
                let server = if request.is_update { chain.first() } else { chain.last() };
                if let Some(&server) = server {
                    let takes = if request.is_update { self.load.update } else { self.load.query };
                    self.work(now, request, server, takes);
                }
            }
            Event::Leave(request, server, since, done) => {
                let gone = self.lost[server as usize].0.is_some_and(|at| since <= at && at < done);
                let chain = self.volumes.chain(request.volume);
                let Some(at) = chain.iter().position(|it| *it == server).filter(|_| !gone) else { return };
                match chain.get(at + 1) {
                    Some(&next) if request.is_update => self.work(now, request, next, self.load.forward),
                    _ => self.answer(now, request),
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

    /// A client asks for the next thing, by way of a dispatcher.
    fn ask(&mut self, now: Time, client: u32) {
        let turn = self.turns[client as usize] + 1;
        self.turns[client as usize] = turn;
        let count = self.volumes.setup.volumes;
        let volume = self.dice.below(count.into()) as u32;
        let is_update = self.dice.happens(self.load.updates[client as usize]);
        self.waiting.push_back((now.saturating_add(self.load.patience), client, turn));
        self.plan(now + 2 * self.load.latency, Event::Arrive(Request { client, turn, volume, is_update }));
    }

    /// A server does its part as soon as it has nothing else to do.
    fn work(&mut self, now: Time, request: Request, server: u32, takes: Time) {
        if self.lost[server as usize].1 {
            return;
        }
        let busy = &mut self.busy[server as usize];
        let done = now.max(*busy) + takes;
        *busy = done;
        self.plan(done + self.load.latency, Event::Leave(request, server, now, done));
    }

    fn answer(&mut self, now: Time, request: Request) {
        if self.turns[request.client as usize] != request.turn {
            return; // the client has given it up
        }
        match request.is_update {
            true => self.seen.updates += 1,
            false => self.seen.queries += 1,
        }
        self.ask(now, request.client);
    }
}
