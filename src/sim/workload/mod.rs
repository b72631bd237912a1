//! Workload generators, which decide which client sends which request, and when. They do not depend on the
//! world: the caller schedules what they return.
mod keys;
mod kv;
mod migrations;
mod mix;
mod schedule;

use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
pub use keys::Keys;
use keys::{KeySource, Position};
use kv::KvState;
use mix::Kinds;
pub use mix::{Mix, Ycsb};
use schedule::Timetable;
pub use schedule::{RateCurve, RequestTrace, Schedule};

use crate::interface::operation::{Access, Request, Verb};
use crate::invalid::Invalid;
use crate::random::distribution::{Distribution, rounded};
use crate::random::rng::{Purpose, Rng};
use crate::values::value::Value;
use crate::{NodeId, Span, Time};

/// The description of a workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Workload {
    /// The nodes at which requests are invoked.
    pub clients: Vec<NodeId>,
    /// The arrival process, which determines when requests are invoked.
    pub arrivals: Arrivals,
    /// The distribution of keys.
    pub keys: Keys,
    /// The relative frequencies of the kinds of request.
    pub mix: Mix,
    /// The number of keys that a scan reads, drawn uniformly from this range.
    #[serde(default = "scan_length")]
    pub scan_length: Span,
    /// The number of distinct keys per request, drawn uniformly from this range. More than one makes the
    /// request a transaction.
    #[serde(default = "one")]
    pub width: Span,
    /// The start time.
    #[serde(default)]
    pub from: Time,
    /// The end time (exclusive), or `None` for no end.
    #[serde(default)]
    pub until: Option<Time>,
    /// The maximum number of operations, or `None` for no limit.
    #[serde(default)]
    pub limit: Option<u64>,
    /// The first value written. Each write uses the next integer, so that a read identifies the write that it
    /// saw.
    #[serde(default)]
    pub first_value: i64,
    /// The custom commands, used in round-robin order if the mix contains commands.
    #[serde(default, with = "crate::basic")]
    pub commands: Arc<[Value]>,
    /// The maximum number of accesses in a transaction of the mix.
    #[serde(default)]
    pub max_txn_length: u32,
    /// Whether those transactions append to lists instead of overwriting values.
    #[serde(default)]
    pub appends: bool,
    /// The number of writes after which a new key takes the place of a key, which keeps a history cheap to check.
    #[serde(default)]
    pub max_writes_per_key: Option<u32>,
}

/// Returns YCSB's default range of scan lengths.
const fn scan_length() -> Span {
    Span { min: 1, max: 100 }
}

const fn one() -> Span {
    Span::exactly(1)
}

/// The arrival process of a workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Arrivals {
    /// Open loop with Poisson arrivals: each request goes to a random client, regardless of outstanding
    /// requests.
    Poisson {
        /// The mean number of requests per second, over all clients.
        rate: f64,
    },
    /// Open loop with evenly spaced arrivals, assigned to the clients in round-robin order.
    Fixed {
        /// The number of requests per second, over all clients.
        rate: f64,
    },
    /// Closed loop: each client waits for a think time, sends a request, and waits for the response.
    Closed {
        /// The think time before each request.
        think: Distribution,
    },
}

/// A scheduled request of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrival {
    /// The time of the request.
    pub at: Time,
    /// The client that issues the request.
    pub client: NodeId,
}

impl Workload {
    /// Returns the default workload for `clients`: an endless closed loop without think time, with half reads
    /// and half updates of 100 uniformly chosen keys.
    pub fn of(clients: Vec<NodeId>) -> Self {
        Self {
            clients,
            arrivals: Arrivals::Closed { think: Distribution::default() },
            keys: Keys::Uniform { n: 100 },
            mix: Mix::reads(0.5),
            scan_length: scan_length(),
            width: one(),
            from: 0,
            until: None,
            limit: None,
            first_value: 0,
            commands: Arc::new([]),
            max_txn_length: 0,
            appends: false,
            max_writes_per_key: None,
        }
    }

    /// Returns the most bytes that the table of its keys takes. The first insert copies that table and doubles it.
    #[doc(hidden)]
    pub fn table_bytes(&self) -> usize {
        self.keys.ranks() * size_of::<f64>() * if self.mix.insert > 0.0 { 4 } else { 1 }
    }

    /// Validates the parameters. The error names the first invalid one.
    pub fn check(&self) -> Result<(), Invalid> {
        let mut clients = self.clients.clone();
        clients.sort_unstable();
        clients.dedup();
        if clients.is_empty() || clients.len() != self.clients.len() {
            let ids: Vec<u32> = self.clients.iter().map(|client| client.0).collect();
            return Err(Invalid::new("clients", format_args!("{ids:?}"), "one client or more, none twice"));
        }
        match &self.arrivals {
            Arrivals::Poisson { rate } | Arrivals::Fixed { rate } if !(*rate > 0.0 && *rate <= 1e9) => {
                return Err(Invalid::new("rate", rate, "a number above 0, at most 1e9 a second"));
            }
            Arrivals::Closed { think } => think.check().map_err(|error| error.within("think"))?,
            _ => {}
        }
        self.keys.check().map_err(|error| error.within("keys"))?;
        self.mix.check().map_err(|error| error.within("mix"))?;
        self.check_kv()?;
        let Span { min, max } = self.scan_length;
        if !(1 <= min && min <= max && max <= u64::from(u32::MAX)) {
            return Err(Invalid::new(
                "scan_length",
                format_args!("{min} to {max}"),
                "a range with 1 <= min <= max",
            ));
        }
        let Span { min, max } = self.width;
        if !(1 <= min && min <= max && max <= u64::from(self.keys.n())) {
            let allowed = "a range with 1 <= min <= max <= the number of keys";
            return Err(Invalid::new("width", format_args!("{min} to {max}"), allowed));
        }
        if self.mix.transfer > 0.0 && min < 2 {
            return Err(Invalid::new("width", min, "2 or more if the mix has transfers"));
        }
        if self.mix.command > 0.0 && self.commands.is_empty() {
            return Err(Invalid::new("commands", "none", "one or more if the mix has commands"));
        }
        match self.until {
            Some(until) if until <= self.from => Err(Invalid::new(
                "until",
                format_args!("{until} ns, with from {} ns", self.from),
                "a time after from",
            )),
            _ => Ok(()),
        }
    }
}

/// The state of a running workload.
///
/// The caller first schedules the arrivals from [`start`](Self::start). At each arrival, it submits
/// [`next_request`](Self::next_request) to the client and schedules [`after_arrival`](Self::after_arrival).
/// When an operation completes, it schedules [`after_reply`](Self::after_reply).
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Saved", into = "Saved")]
pub struct Generator {
    workload: Workload,
    /// The random stream for arrival times. It is separate from `requests`, so that changing the keys or the
    /// mix does not change the times.
    times: Rng,
    requests: Rng,
    kinds: Kinds,
    keys: KeySource,
    /// The number of arrivals generated so far.
    arrivals: u64,
    next_value: i64,
    /// The number of custom commands generated so far.
    commanded: u64,
    /// The latest request. It is overwritten in place by the next one.
    request: Request,
    /// The changing rate or the trace, if there is one.
    timetable: Option<Timetable>,
    /// The integral of a changing rate at the latest Poisson arrival.
    expected: f64,
    /// The number of requests generated so far under a schedule.
    row: u64,
    /// If set, values are written as text that is padded with zeros to this many bytes.
    pub(crate) value_size: Option<u16>,
    kv: Option<Box<KvState>>,
}

impl Generator {
    /// Creates the generator for `workload`. Its random streams are derived from `seed` and from `index`, the
    /// workload's number in the run. `schedule` replaces the rate of an open loop.
    pub fn new(
        workload: Workload,
        schedule: Option<Schedule>,
        seed: u64,
        index: u32,
    ) -> Result<Self, Invalid> {
        Self::after(&[], workload, schedule, seed, index)
    }

    /// Like [`new`](Self::new), but shares the tables of an `earlier` generator that has the same keys.
    pub(crate) fn after(
        earlier: &[Self],
        workload: Workload,
        schedule: Option<Schedule>,
        seed: u64,
        index: u32,
    ) -> Result<Self, Invalid> {
        let shared = earlier.iter().rev().find_map(|other| other.keys.share(&workload.keys));
        let [times, requests] = [0, 1].map(|part| Rng::stream(seed, Purpose::Workload, index, part));
        let (next_value, kv) = (workload.first_value, workload.tracks_keys().then(Box::default));
        let saved = Saved {
            workload,
            times,
            requests,
            keys: Position::default(),
            arrivals: 0,
            next_value,
            commanded: 0,
            schedule: schedule.map(Arc::new),
            expected: 0.0,
            row: 0,
            value_size: None,
            kv,
        };
        Self::restore(saved, shared)
    }

    /// Replaces the random streams with ones derived from `seed` and `index`.
    pub fn reseed(&mut self, seed: u64, index: u32) {
        [self.times, self.requests] = [0, 1].map(|part| Rng::stream(seed, Purpose::Workload, index, part));
    }

    /// Returns the description of the workload.
    pub fn workload(&self) -> &Workload {
        &self.workload
    }

    /// Returns the changing rate or the trace, if there is one.
    pub(crate) fn schedule(&self) -> Option<&Schedule> {
        self.timetable.as_ref().map(|it| &*it.schedule)
    }

    /// Returns requests that every client must accept: one of each recorded kind or else the first request, and one of
    /// each kind in the mix that [needs a store](Access::needs_store).
    pub(crate) fn probes(&self) -> Vec<Request> {
        let mut copy = self.clone();
        let mut probes = match self.timetable.as_ref().and_then(Timetable::trace) {
            Some(trace) if !trace.distinct_kinds.is_empty() => {
                trace.distinct_kinds.iter().map(|&kind| copy.complete(Some(kind), None).clone()).collect()
            }
            _ => vec![copy.draw_request(None).clone()],
        };
        for (kind, _, weight) in self.workload.mix.store_weights() {
            if weight > 0.0 {
                probes.push(Request { kind, ..probes[0].clone() });
            }
        }
        probes
    }

    /// Generates no arrival from `now` on.
    pub(crate) fn end(&mut self, now: Time) {
        self.workload.until = Some(self.workload.until.map_or(now, |until| until.min(now)));
    }

    /// Returns the first arrivals: one in an open loop, and one per client in a closed loop.
    pub fn start(&mut self) -> Vec<Arrival> {
        if self.is_open() {
            return self.open_arrival(self.workload.from).into_iter().collect();
        }
        let clients = self.workload.clients.clone();
        clients.into_iter().filter_map(|client| self.after_reply(client, self.workload.from)).collect()
    }

    /// Generates the request for the current arrival.
    pub fn next_request(&mut self) -> &mut Request {
        let Some(mut state) = self.kv.take() else { return self.draw_request(None) };
        self.draw_kv(&mut state);
        self.kv = Some(state);
        &mut self.request
    }

    /// Generates the next request in place, with the given kind if there is one.
    fn draw_request(&mut self, kind: Option<Access>) -> &mut Request {
        let Some(timetable) = &self.timetable else { return self.complete(kind, None) };
        let (recorded, key, demand) = timetable.request(self.row, &mut self.requests);
        self.row += 1;
        (self.request.demand, self.request.has_key) = (demand, key.is_some() || demand.is_none());
        let key = key.or_else(|| demand.map(|_| Arc::default()));
        self.complete(kind.or(recorded), key)
    }

    /// Generates a request with the recorded kind and key, and draws what was not recorded.
    fn complete(&mut self, kind: Option<Access>, key: Option<Arc<str>>) -> &mut Request {
        let kind = kind.unwrap_or_else(|| self.kinds.pick(&mut self.requests));
        let key = key.unwrap_or_else(|| match kind {
            Access::Insert => self.keys.insert(),
            _ => self.keys.pick(&mut self.requests),
        });
        let value = match kind {
            Access::Update
            | Access::Insert
            | Access::ReadModifyWrite
            | Access::Only(Verb::Append | Verb::Enqueue) => {
                self.next_value = self.next_value.wrapping_add(1);
                let number = self.next_value.wrapping_sub(1);
                match self.value_size.map(usize::from) {
                    None => Value::Int(number),
                    Some(size) => Value::Text(format!("{number:0size$}").into()),
                }
            }
            Access::Only(Verb::Command) => self.next_command(),
            _ => Value::Null,
        };
        let count = match kind {
            Access::Scan => self.requests.within(self.workload.scan_length) as u32,
            _ => 1,
        };
        if self.workload.width.max > 1 {
            self.request.others = self.further_keys(&key);
        }
        let request = &mut self.request;
        (request.kind, request.key, request.value, request.count) = (kind, key, value, count);
        request
    }

    fn next_command(&mut self) -> Value {
        let commands = &self.workload.commands;
        let turn = self.commanded % commands.len() as u64; // `check` ensures that there are commands
        self.commanded += 1;
        commands[turn as usize].clone()
    }

    /// Draws the keys of a transaction other than `first`.
    fn further_keys(&mut self, first: &Arc<str>) -> Arc<[Arc<str>]> {
        let width = self.requests.within(self.workload.width) as usize;
        let mut keys = vec![first.clone()];
        while keys.len() < width {
            let recorded = self.timetable.as_ref().and_then(|it| it.another_key(&mut self.requests, &keys));
            keys.push(recorded.unwrap_or_else(|| self.keys.pick_another(&mut self.requests, &keys)));
        }
        keys.drain(1..).collect()
    }

    /// Returns the arrival that follows the one at `now` in an open loop. Returns `None` in a closed loop, or
    /// if the workload has ended.
    pub fn after_arrival(&mut self, now: Time) -> Option<Arrival> {
        if self.is_open() { self.open_arrival(now) } else { None }
    }

    /// Returns the next arrival of `client` in a closed loop, given that its operation completed at `now`.
    /// Returns `None` in an open loop, or if the workload has ended.
    pub fn after_reply(&mut self, client: NodeId, now: Time) -> Option<Arrival> {
        let Arrivals::Closed { think } = &self.workload.arrivals else { return None };
        let at = now.max(self.workload.from).saturating_add(think.sample(&mut self.times));
        self.admit(Arrival { at, client })
    }

    /// Returns `true` if this workload is a closed loop that includes `client`, has started, and has not
    /// reached its end time or operation limit.
    pub(crate) fn waits_for_replies(&self, client: NodeId, now: Time) -> bool {
        let Workload { clients, from, until, limit, .. } = &self.workload;
        let has_more =
            until.is_none_or(|until| now < until) && limit.is_none_or(|limit| self.arrivals < limit);
        !self.is_open() && *from <= now && has_more && clients.contains(&client)
    }

    pub(crate) fn is_open(&self) -> bool {
        !matches!(self.workload.arrivals, Arrivals::Closed { .. })
    }

    fn open_arrival(&mut self, now: Time) -> Option<Arrival> {
        if self.timetable.as_ref().is_some_and(Timetable::has_arrivals) {
            return self.scheduled_arrival(now);
        }
        let clients = self.workload.clients.len() as u64;
        let (at, turn) = match self.workload.arrivals {
            Arrivals::Poisson { rate } => {
                let wait = rounded(self.times.exponential() * 1e9 / rate);
                (now.saturating_add(wait), self.times.below(clients))
            }
            Arrivals::Fixed { rate } => {
                let since = rounded(self.arrivals as f64 * 1e9 / rate);
                (self.workload.from.saturating_add(since), self.arrivals % clients)
            }
            Arrivals::Closed { .. } => unreachable!("a closed loop waits for replies"),
        };
        self.admit(Arrival { at, client: self.workload.clients[turn as usize] })
    }

    fn scheduled_arrival(&mut self, now: Time) -> Option<Arrival> {
        let (timetable, clients) = (self.timetable.as_ref()?, &self.workload.clients);
        let is_poisson = matches!(self.workload.arrivals, Arrivals::Poisson { .. });
        let (expected, turn) = if is_poisson && timetable.schedule.curve().is_some() {
            self.expected += self.times.exponential();
            (self.expected, self.times.below(clients.len() as u64))
        } else {
            (self.arrivals as f64, self.arrivals % clients.len() as u64)
        };
        let (since, recorded) = timetable.arrival(self.arrivals, expected)?;
        let client = clients[recorded.map_or(turn, u64::from) as usize];
        self.admit(Arrival { at: self.workload.from.saturating_add(since).max(now), client })
    }

    /// Counts and returns `arrival`, unless it is beyond the workload's end time or operation limit.
    fn admit(&mut self, arrival: Arrival) -> Option<Arrival> {
        if self.workload.until.is_some_and(|until| arrival.at >= until)
            || self.workload.limit.is_some_and(|limit| self.arrivals >= limit)
        {
            return None;
        }
        self.arrivals += 1;
        Some(arrival)
    }
}

/// The serialized form of a [`Generator`], without the state that can be recomputed.
#[derive(Clone, Serialize, Deserialize)]
struct Saved {
    workload: Workload,
    times: Rng,
    requests: Rng,
    keys: Position,
    arrivals: u64,
    next_value: i64,
    commanded: u64,
    #[serde(default)]
    schedule: Option<Arc<Schedule>>,
    #[serde(default)]
    expected: f64,
    #[serde(default)]
    row: u64,
    #[serde(default)]
    value_size: Option<u16>,
    #[serde(default)]
    kv: Option<Box<KvState>>,
}

impl TryFrom<Saved> for Generator {
    type Error = Invalid;
    fn try_from(saved: Saved) -> Result<Self, Invalid> {
        saved.workload.keys.check()?;
        Invalid::unless_table_fits(saved.workload.table_bytes())?;
        Self::restore(saved, None)
    }
}

impl Generator {
    /// Validates a state, and computes the rest. The source of keys is created unless it is `given`.
    fn restore(mut saved: Saved, given: Option<KeySource>) -> Result<Self, Invalid> {
        migrations::merge_kv_mix(&mut saved);
        let Saved { workload, keys, schedule, expected, kv, .. } = saved;
        workload.check()?;
        if schedule.is_some() && matches!(workload.arrivals, Arrivals::Closed { .. }) {
            return Err(Invalid::new("arrivals", "closed", "an open loop, with a changing rate or a trace"));
        }
        if expected.is_nan() || expected < 0.0 {
            return Err(Invalid::new("expected", expected, "a number, 0 or more"));
        }
        let timetable = schedule.map(|it| Timetable::new(it, &workload)).transpose()?;
        let (kinds, keys) =
            (workload.mix.kinds(), given.unwrap_or_else(|| KeySource::new(workload.keys.clone(), keys)));
        Ok(Self {
            workload,
            times: saved.times,
            requests: saved.requests,
            kinds,
            keys,
            arrivals: saved.arrivals,
            next_value: saved.next_value,
            commanded: saved.commanded,
            request: Request::default(),
            timetable,
            expected,
            row: saved.row,
            value_size: saved.value_size,
            kv,
        })
    }
}

impl From<Generator> for Saved {
    fn from(generator: Generator) -> Self {
        let (keys, schedule) = (generator.keys.position(), generator.timetable.map(|it| it.schedule));
        Self {
            workload: generator.workload,
            times: generator.times,
            requests: generator.requests,
            keys,
            arrivals: generator.arrivals,
            next_value: generator.next_value,
            commanded: generator.commanded,
            schedule,
            expected: generator.expected,
            row: generator.row,
            value_size: generator.value_size,
            kv: generator.kv,
        }
    }
}

#[cfg(test)]
mod tests;
