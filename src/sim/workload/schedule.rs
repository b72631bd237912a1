//! Arrivals of an open loop whose rate is not constant: a rate that changes over time, or a recorded trace.
//!
//! A changing rate uses inversion (Çinlar 1975): arrival number `n` comes when the integral of the rate reaches
//! `n` for evenly spaced arrivals, or the sum of `n` exponential variates for Poisson arrivals. This is exact,
//! and a period with rate 0 costs nothing.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::Workload;
use crate::Time;
use crate::interface::operation::{Access, Demand, Verb};
use crate::invalid::Invalid;
use crate::random::distribution::{Distribution, rounded};
use crate::random::rng::Rng;

/// Replaces the constant rate of an open-loop [`Workload`]. Its times count from the start of the workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Schedule {
    /// A rate that changes over time. The workload's `arrivals` select Poisson or evenly spaced arrivals.
    Rate(RateCurve),
    /// Recorded requests.
    Trace(RequestTrace),
    /// Requests that are drawn at random from recorded ones, whose times and clients are not used.
    Sample {
        /// The recorded requests.
        trace: RequestTrace,
        /// The rate, if it changes over time.
        rate: Option<RateCurve>,
    },
}

/// A piecewise linear rate. Two points with the same time make a step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RateCurve {
    /// The times of the points, in ascending order from 0.
    pub times: Vec<Time>,
    /// The number of requests per second at each point.
    pub rates: Vec<f64>,
    /// Whether the curve starts again after its last point. Otherwise the last rate stays.
    pub repeats: bool,
}

/// Recorded requests as columns. An empty column is generated as in any other workload.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RequestTrace {
    /// The arrival times, in ascending order.
    pub times: Vec<Time>,
    /// For each request, an index into the workload's clients. If empty, the clients take turns.
    pub clients: Vec<u32>,
    /// For each request, an index into `distinct_keys`.
    pub keys: Vec<u32>,
    /// The keys that occur.
    pub distinct_keys: Vec<String>,
    /// For each request, an index into `distinct_kinds`.
    pub kinds: Vec<u32>,
    /// The kinds of request that occur.
    pub distinct_kinds: Vec<Access>,
    /// For each request, its [`Demand::cost`]. With one of these four columns, missing keys are not generated.
    pub costs: Vec<Option<Time>>,
    /// For each request, its [`Demand::priority`].
    pub priorities: Vec<Option<i32>>,
    /// For each request, its [`Demand::class`].
    pub classes: Vec<Option<u32>>,
    /// For each request, its [`Demand::idempotent`].
    pub idempotent: Vec<Option<bool>>,
}

impl Schedule {
    /// Returns the changing rate, if there is one.
    pub fn curve(&self) -> Option<&RateCurve> {
        match self {
            Self::Rate(curve) => Some(curve),
            Self::Trace(_) => None,
            Self::Sample { rate, .. } => rate.as_ref(),
        }
    }

    /// Returns the recorded requests, if there are any.
    pub fn trace(&self) -> Option<&RequestTrace> {
        match self {
            Self::Rate(_) => None,
            Self::Trace(trace) | Self::Sample { trace, .. } => Some(trace),
        }
    }
}

impl RateCurve {
    fn check(&self) -> Result<(), Invalid> {
        let Self { times, rates, repeats } = self;
        if times.first() != Some(&0) || !times.is_sorted() || times.len() != rates.len() {
            let points = format!("{} times and {} rates", times.len(), rates.len());
            return Err(Invalid::new("rate", points, "one rate for each time, in ascending order from 0"));
        }
        if let Some(rate) = rates.iter().find(|rate| !(0.0..=1e9).contains(*rate)) {
            return Err(Invalid::new("rate", rate, "a number from 0 to 1e9 a second"));
        }
        if *repeats && times.last() == Some(&0) {
            return Err(Invalid::new("period", 0, "a duration above 0"));
        }
        Ok(())
    }

    /// Returns the integral of the rate from 0 to each point.
    fn integrals(&self) -> Vec<f64> {
        let mut sums = vec![0.0];
        for end in 1..self.times.len() {
            let mean = f64::midpoint(self.rates[end - 1], self.rates[end]);
            sums.push(sums[end - 1] + mean * (self.times[end] - self.times[end - 1]) as f64 / 1e9);
        }
        sums
    }

    /// Returns the time at which the integral of the rate exceeds `count`, or `None` if it never does.
    fn invert(&self, integrals: &[f64], count: f64) -> Option<Time> {
        let last = self.times.len() - 1;
        // Despite rounding, a count that completes a segment must fall into the next one with a positive rate.
        let margin = count * 1e-13;
        let (mut begin, mut left) = (0, count);
        if self.repeats {
            if integrals[last] <= 0.0 {
                return None;
            }
            let periods = ((count + margin) / integrals[last]).floor();
            begin = (periods as u64).checked_mul(self.times[last])?;
            left = (count - periods * integrals[last]).max(0.0);
        }
        let point = integrals.partition_point(|&sum| sum <= left + margin) - 1;
        let (rate, left) = (self.rates[point], (left - integrals[point]).max(0.0));
        let offset = if point < last {
            // Solves `rate * t + slope * t * t / 2 = left` in a form that does not cancel for a small slope.
            let length = self.times[point + 1] - self.times[point];
            let slope = (self.rates[point + 1] - rate) * 1e9 / length as f64;
            let sum = rate + (rate * rate + 2.0 * slope * left).max(0.0).sqrt();
            if sum > 0.0 { rounded(2e9 * left / sum).min(length - 1) } else { 0 }
        } else if self.repeats {
            0
        } else if rate > 0.0 {
            rounded(1e9 * left / rate)
        } else {
            return None;
        };
        begin.checked_add(self.times[point])?.checked_add(offset).filter(|&at| at < Distribution::LONGEST)
    }
}

impl RequestTrace {
    fn demand_lengths(&self) -> [usize; 4] {
        [self.costs.len(), self.priorities.len(), self.classes.len(), self.idempotent.len()]
    }

    fn demand(&self, row: usize) -> Option<Demand> {
        (self.demand_lengths() != [0; 4]).then(|| Demand {
            cost: self.costs.get(row).copied().flatten(),
            priority: self.priorities.get(row).copied().flatten(),
            class: self.classes.get(row).copied().flatten(),
            idempotent: self.idempotent.get(row).copied().flatten(),
        })
    }

    fn check(&self, workload: &Workload) -> Result<(), Invalid> {
        if self.times.is_empty() || !self.times.is_sorted() {
            let times = format!("{} times", self.times.len());
            return Err(Invalid::new("trace", times, "one time or more, in ascending order"));
        }
        for (name, column, distinct) in [
            ("trace.clients", &self.clients, workload.clients.len()),
            ("trace.keys", &self.keys, self.distinct_keys.len()),
            ("trace.kinds", &self.kinds, self.distinct_kinds.len()),
        ] {
            let has_length = column.is_empty() || column.len() == self.times.len();
            if !has_length || column.iter().any(|&index| index as usize >= distinct) {
                let indices = format!("{} indices", column.len());
                return Err(Invalid::new(name, indices, "none, or a valid index for each time"));
            }
        }
        if let Some(length) =
            self.demand_lengths().iter().find(|length| ![0, self.times.len()].contains(length))
        {
            return Err(Invalid::new("trace", format!("{length} demands"), "none, or one for each time"));
        }
        if let Some(kind) = self.distinct_kinds.iter().find(|kind| kind.needs_store()) {
            return Err(Invalid::new(
                "trace.kinds",
                crate::label(kind),
                "kinds other than cas, delete and txn",
            ));
        }
        if workload.commands.is_empty() && self.distinct_kinds.contains(&Access::Only(Verb::Command)) {
            return Err(Invalid::new("commands", "none", "one or more if the trace has commands"));
        }
        Ok(())
    }
}

/// A validated [`Schedule`] with the tables derived from it. Forks share all of it.
#[derive(Clone, Debug)]
pub(super) struct Timetable {
    pub(super) schedule: Arc<Schedule>,
    /// The integral of a changing rate up to each of its points.
    integrals: Arc<Vec<f64>>,
    /// The distinct keys of a trace, so that a request does not allocate.
    keys: Arc<[Arc<str>]>,
}

impl Timetable {
    pub(super) fn new(schedule: Arc<Schedule>, workload: &Workload) -> Result<Self, Invalid> {
        schedule.curve().map(RateCurve::check).transpose()?;
        schedule.trace().map(|trace| trace.check(workload)).transpose()?;
        let integrals = schedule.curve().map(RateCurve::integrals).unwrap_or_default();
        let keys = schedule.trace().map_or(&[][..], |trace| &trace.distinct_keys);
        let keys = keys.iter().map(|key| key.as_str().into()).collect();
        Ok(Self { schedule, integrals: Arc::new(integrals), keys })
    }

    pub(super) fn trace(&self) -> Option<&RequestTrace> {
        self.schedule.trace()
    }

    /// Returns `true` if the arrivals are not those of the workload's constant rate.
    pub(super) fn has_arrivals(&self) -> bool {
        !matches!(*self.schedule, Schedule::Sample { rate: None, .. })
    }

    /// Returns the time of arrival number `row` and its recorded client, or `None` after the last arrival.
    /// `expected` is the integral of a changing rate at that arrival.
    pub(super) fn arrival(&self, row: u64, expected: f64) -> Option<(Time, Option<u32>)> {
        match &*self.schedule {
            Schedule::Trace(trace) => {
                Some((*trace.times.get(row as usize)?, trace.clients.get(row as usize).copied()))
            }
            schedule => Some((schedule.curve()?.invert(&self.integrals, expected)?, None)),
        }
    }

    /// Returns the recorded kind, key and demand of request number `row`, or in a sample those of a random request.
    pub(super) fn request(
        &self,
        row: u64,
        rng: &mut Rng,
    ) -> (Option<Access>, Option<Arc<str>>, Option<Demand>) {
        let Some(trace) = self.trace() else { return (None, None, None) };
        let is_sample = matches!(*self.schedule, Schedule::Sample { .. });
        let row = if is_sample { rng.below(trace.times.len() as u64) } else { row } as usize;
        let kind = trace.kinds.get(row).map(|&index| trace.distinct_kinds[index as usize]);
        (kind, trace.keys.get(row).map(|&index| self.keys[index as usize].clone()), trace.demand(row))
    }

    /// Draws a recorded key that is not in `taken`, in proportion to its requests. If 100 draws find none,
    /// returns the first such key, or `None` if the trace has none.
    pub(super) fn another_key(&self, rng: &mut Rng, taken: &[Arc<str>]) -> Option<Arc<str>> {
        const TRIES: u32 = 100;
        let rows = &self.trace().filter(|trace| !trace.keys.is_empty())?.keys;
        let drawn = (0..TRIES).map(|_| &self.keys[rows[rng.below(rows.len() as u64) as usize] as usize]);
        drawn.chain(self.keys.iter()).find(|key| !taken.contains(key)).cloned()
    }
}
