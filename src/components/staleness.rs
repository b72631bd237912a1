//! Monte Carlo estimates of stale reads with partial quorums (probabilistically bounded staleness).
//!
//! This is the WARS model of Bailis et al., *Probabilistically Bounded Staleness for Practical Partial
//! Quorums* (2012), section 5.1. A write reaches each of the `n` replicas after a delay W, and its
//! acknowledgement takes A. The write completes with the first `w` acknowledgements. A read reaches each
//! replica after R, and its response takes S. The read completes with the first `r` responses, and is fresh
//! if one of those replicas had the write when the read arrived.
//!
//! ```
//! use distlab_components::staleness::{Delays, Quorum};
//! use distlab_sim::Distribution;
//!
//! let delay = |mean| Distribution::Exponential { mean };
//! let delays = Delays { write: delay(2_000_000), ack: delay(1_000_000), read: delay(1_000_000), reply: delay(1_000_000) };
//! let trials = Quorum { n: 3, r: 1, w: 1 }.trials(&delays, None, 50_000, 0, &|| true);
//! let fresh = trials.fresh_after.iter().filter(|it| **it <= 1_000_000).count();
//! assert!((fresh as f64 / 50_000.0 - 0.772).abs() < 0.01);
//! ```
use distlab_sim::parallel::in_pool;
use distlab_sim::{Distribution, Invalid, Purpose, Rng};
use rayon::prelude::*;

/// The replication factor and the quorum sizes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The number of replicas.
    pub n: u32,
    /// The number of responses that a read waits for.
    pub r: u32,
    /// The number of acknowledgements that a write waits for.
    pub w: u32,
}

/// The distributions of the one-way delays between a coordinator and a replica, including the replica's
/// processing time.
#[derive(Clone, Debug, PartialEq)]
pub struct Delays {
    /// W: the delay of a write request.
    pub write: Distribution,
    /// A: the delay of a write's acknowledgement.
    pub ack: Distribution,
    /// R: the delay of a read request.
    pub read: Distribution,
    /// S: the delay of a read's response.
    pub reply: Distribution,
}

/// The results of many trials, each a write followed by a read. All values are in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trials {
    /// The time after the write's completion from which a read is fresh. At most 0 if it is fresh
    /// immediately.
    pub fresh_after: Vec<i64>,
    /// The latency of the write.
    pub written: Vec<i64>,
    /// The latency of the read.
    pub read: Vec<i64>,
}

/// The maximum number of replicas.
pub const MAX_REPLICAS: u32 = 1_000;

/// The number of trials that share a random stream. It is fixed, so that results do not depend on the number
/// of threads.
const CHUNK: usize = 1 << 14;

impl Delays {
    /// Returns an error if a distribution is invalid.
    pub fn check(&self) -> Result<(), Invalid> {
        let all = [("write", &self.write), ("ack", &self.ack), ("read", &self.read), ("reply", &self.reply)];
        all.into_iter().try_for_each(|(name, it)| it.check().map_err(|error| error.within(name)))
    }
}

impl Quorum {
    /// Returns an error if `n`, `r` or `w` is out of range.
    pub fn check(self) -> Result<(), Invalid> {
        if !(1..=MAX_REPLICAS).contains(&self.n) {
            return Err(Invalid::new("n", self.n, "from 1 to 1,000"));
        }
        for (name, it) in [("r", self.r), ("w", self.w)] {
            if !(1..=self.n).contains(&it) {
                return Err(Invalid::new(name, it, "from 1 to n"));
            }
        }
        Ok(())
    }

    /// Simulates `trials` writes, each followed by one read.
    ///
    /// With `local`, the write and the read each have a random replica as coordinator, and `local` gives the
    /// delays from a coordinator to its own replica. Once `go_on` returns `false`, the remaining trials are
    /// skipped and their results stay 0.
    pub fn trials(
        self,
        delays: &Delays,
        local: Option<&Delays>,
        trials: usize,
        seed: u64,
        go_on: &(dyn Fn() -> bool + Sync),
    ) -> Trials {
        let mut all =
            Trials { fresh_after: vec![0; trials], written: vec![0; trials], read: vec![0; trials] };
        let columns = all.fresh_after.par_chunks_mut(CHUNK);
        let columns = columns.zip(all.written.par_chunks_mut(CHUNK)).zip(all.read.par_chunks_mut(CHUNK));
        let layers = Layers::new();
        let (delays, local) = (Samplers::new(delays, &layers), local.map(|it| Samplers::new(it, &layers)));
        in_pool(|| {
            columns.enumerate().for_each(|(chunk, ((fresh, written), read))| {
                if !go_on() {
                    return;
                }
                let mut rng = Rng::stream(seed, Purpose::Link, chunk as u32, u32::MAX);
                let mut copies = vec![Replica::default(); self.n as usize];
                let mut scratch = vec![0; self.n as usize];
                for ((fresh, written), read) in fresh.iter_mut().zip(written).zip(read) {
                    let all = self.trial(&delays, local.as_ref(), &mut rng, &mut copies, &mut scratch);
                    (*fresh, *written, *read) = all;
                }
            });
        });
        all
    }

    /// Simulates one write and one read. Returns the three values of [`Trials`].
    #[inline]
    fn trial(
        self,
        delays: &Samplers<'_>,
        local: Option<&Samplers<'_>>,
        rng: &mut Rng,
        copies: &mut [Replica],
        scratch: &mut [i64],
    ) -> (i64, i64, i64) {
        let n = copies.len();
        let mut own = || local.map_or(n, |_| rng.below(n as u64) as usize);
        let (writer, reader) = (own(), own());
        let of = |replica: usize, own: usize| if replica == own { local.unwrap_or(delays) } else { delays };
        for (replica, (copy, acked)) in copies.iter_mut().zip(&mut *scratch).enumerate() {
            let delays = of(replica, writer);
            copy.ahead = delays.write.sample(rng);
            *acked = copy.ahead + delays.ack.sample(rng);
        }
        for (replica, copy) in copies.iter_mut().enumerate() {
            let delays = of(replica, reader);
            let read_delay = delays.read.sample(rng);
            (copy.response_time, copy.ahead) =
                (read_delay + delays.reply.sample(rng), copy.ahead - read_delay);
        }
        let written = smallest(scratch, self.w as usize);
        // A read that starts `t` after the write completes reaches a replica `read_delay` later, and is fresh
        // if the write has arrived by then.
        let (read, arrived) = if self.r == 1 {
            let first = copies.iter().copied().min().unwrap_or_default();
            (first.response_time, first.ahead)
        } else {
            let last = copies.select_nth_unstable(self.r as usize - 1).1.response_time;
            (last, copies[..self.r as usize].iter().map(|it| it.ahead).min().unwrap_or_default())
        };
        (arrived.saturating_sub(written), written, read)
    }
}

/// One replica in a trial. Replicas are ordered by the time at which they respond to the read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Replica {
    /// The time from the start of the read until this replica's response arrives.
    response_time: i64,
    /// The arrival time of the write minus that of the read, if both start at the same time.
    ahead: i64,
}

/// The samplers for the four delays.
struct Samplers<'a> {
    write: Sampler<'a>,
    ack: Sampler<'a>,
    read: Sampler<'a>,
    reply: Sampler<'a>,
}

impl<'a> Samplers<'a> {
    fn new(delays: &'a Delays, layers: &'a Layers) -> Self {
        let of = |it: &'a Distribution| match it {
            Distribution::Exponential { mean } => Sampler::Exponential(*mean as f64, layers),
            other => Sampler::Other(other),
        };
        Self {
            write: of(&delays.write),
            ack: of(&delays.ack),
            read: of(&delays.read),
            reply: of(&delays.reply),
        }
    }
}

/// A sampler for one delay.
enum Sampler<'a> {
    /// An exponential distribution with this mean. It is the most common case, and uses the faster ziggurat
    /// method.
    Exponential(f64, &'a Layers),
    Other(&'a Distribution),
}

impl Sampler<'_> {
    #[inline]
    fn sample(&self, rng: &mut Rng) -> i64 {
        match self {
            Self::Exponential(mean, layers) => {
                ((mean * layers.exponential(rng) + 0.5) as i64).min(Distribution::LONGEST as i64)
            }
            Self::Other(it) => it.sample(rng) as i64, // durations are below `i64::MAX`
        }
    }
}

/// The ziggurat for the exponential distribution: the area under the density, cut into layers of equal area
/// (Marsaglia and Tsang, *The Ziggurat Method for Generating Random Variables*, 2000). Nearly all points of a
/// layer are under the curve, so most samples need no logarithm.
struct Layers {
    /// The right edge of each layer, from the bottom up. The bottom layer is widened to include the area of
    /// the tail.
    ends: [f64; LAYERS + 1],
    /// The density at each edge.
    heights: [f64; LAYERS + 1],
}

const LAYERS: usize = 256;
/// The start of the tail for a ziggurat with 256 layers.
const TAIL: f64 = 7.697_117_470_131_05;

impl Layers {
    fn new() -> Self {
        let (mut ends, mut heights) = ([0.0; LAYERS + 1], [1.0; LAYERS + 1]);
        let height = libm::exp(-TAIL);
        let area = height * (TAIL + 1.0);
        (ends[0], ends[1]) = (area / height, TAIL);
        (heights[0], heights[1]) = (0.0, height);
        for layer in 2..LAYERS {
            heights[layer] = heights[layer - 1] + area / ends[layer - 1];
            ends[layer] = -libm::log(heights[layer]);
        }
        Self { ends, heights }
    }

    /// Samples the exponential distribution with mean 1.
    #[inline]
    fn exponential(&self, rng: &mut Rng) -> f64 {
        let bits = rng.next_u64();
        let layer = bits as usize % LAYERS;
        let x = (bits >> 11) as f64 * (1.0 / (1_u64 << 53) as f64) * self.ends[layer];
        if x < self.ends[layer + 1] { x } else { self.sample_edge(layer, x, rng) }
    }

    #[cold]
    fn sample_edge(&self, layer: usize, x: f64, rng: &mut Rng) -> f64 {
        if layer == 0 {
            return TAIL - libm::log(1.0 - rng.unit()); // the distribution is memoryless
        }
        let (low, high) = (self.heights[layer], self.heights[layer + 1]);
        if low + (high - low) * rng.unit() < libm::exp(-x) { x } else { self.exponential(rng) }
    }
}

/// Returns the `nth` smallest value, counted from 1.
#[inline]
fn smallest(values: &mut [i64], nth: usize) -> i64 {
    match nth {
        1 => values.iter().copied().min().unwrap_or_default(),
        nth => *values.select_nth_unstable(nth - 1).1,
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::Time;

    use super::*;

    const MS: Time = 1_000_000;

    fn exponential(write: Time, other: Time) -> Delays {
        let [write, ack, read, reply] =
            [write, other, other, other].map(|mean| Distribution::Exponential { mean });
        Delays { write, ack, read, reply }
    }

    fn fresh(quorum: Quorum, delays: &Delays, local: Option<&Delays>) -> f64 {
        let trials = quorum.trials(delays, local, 100_000, 3, &|| true);
        trials.fresh_after.iter().filter(|it| **it <= 0).count() as f64 / 100_000.0
    }

    #[test]
    fn quorums_that_overlap_are_fresh_whatever_the_delays() {
        let delays = exponential(20 * MS, MS);
        for (n, r, w) in [(1, 1, 1), (3, 2, 2), (3, 1, 3), (3, 3, 1), (5, 3, 3), (10, 4, 7)] {
            assert_eq!(fresh(Quorum { n, r, w }, &delays, None), 1.0, "{n} {r} {w}");
            assert!(fresh(Quorum { n: n + 1, r, w }, &delays, None) < 1.0, "{n} {r} {w}");
        }
    }

    /// With very slow writes, the order of the read responses is independent of which replicas have the
    /// write.
    #[test]
    fn slow_writes_match_the_closed_form() {
        let instant = Distribution::Constant(0);
        let reply = Distribution::Uniform { min: 0, max: MS };
        let delays = Delays {
            write: Distribution::Exponential { mean: 10_000 * MS },
            ack: instant.clone(),
            read: instant,
            reply,
        };
        // A fraction C(n - w, r) / C(n, r) of all reads misses the write.
        for (n, r, w, misses) in [(3, 1, 1, 2.0 / 3.0), (3, 1, 2, 1.0 / 3.0), (5, 2, 2, 0.3)] {
            let found = fresh(Quorum { n, r, w }, &delays, None);
            assert!((found - (1.0 - misses)).abs() < 0.007, "{n} {r} {w}: {found}");
        }
    }

    #[test]
    fn a_coordinator_has_its_own_writes_immediately() {
        let (delays, own) = (
            exponential(1_000 * MS, MS),
            Delays {
                write: Distribution::Constant(0),
                ack: Distribution::Constant(0),
                read: Distribution::Constant(0),
                reply: Distribution::Constant(0),
            },
        );
        let found = fresh(Quorum { n: 4, r: 1, w: 1 }, &delays, Some(&own));
        assert!((found - 0.25).abs() < 0.01, "a read is fresh only at the write's coordinator: {found}");
    }

    #[test]
    fn exponential_delays_are_exponential() {
        let (layers, mut rng) = (Layers::new(), Rng::stream(1, Purpose::Link, 0, 0));
        assert!(layers.ends.windows(2).all(|pair| pair[0] > pair[1]));
        assert!(
            (layers.heights[LAYERS - 1] + layers.ends[0] * layers.heights[1] / layers.ends[LAYERS - 1] - 1.0)
                .abs()
                < 1e-9
        );
        let mut drawn: Vec<f64> = (0..1_000_000).map(|_| layers.exponential(&mut rng)).collect();
        drawn.sort_unstable_by(f64::total_cmp);
        // Kolmogorov-Smirnov test. A correct sampler exceeds this distance with a probability of one in a
        // million.
        let share = |at: usize| at as f64 / drawn.len() as f64;
        let distance =
            (0..drawn.len()).map(|at| (1.0 - libm::exp(-drawn[at]) - share(at)).abs()).fold(0.0, f64::max);
        assert!(distance < 0.0027, "{distance}");
        let beyond = drawn.iter().filter(|it| **it > TAIL + 1.0).count() as f64;
        assert!((beyond - 1e6 * libm::exp(-TAIL - 1.0)).abs() < 5.0 * 167_f64.sqrt(), "{beyond}");
    }

    #[test]
    fn results_are_independent_of_chunks_and_cancellation_works() {
        let (quorum, delays) = (Quorum { n: 3, r: 2, w: 1 }, exponential(MS, MS));
        let many = quorum.trials(&delays, None, 2 * CHUNK + 5, 1, &|| true);
        let few = quorum.trials(&delays, None, CHUNK + 1, 1, &|| true);
        assert_eq!(few.fresh_after[..], many.fresh_after[..=CHUNK]);
        let stopped = quorum.trials(&delays, None, 9 * CHUNK, 1, &|| false);
        assert!(stopped.written.iter().all(|it| *it == 0));
    }
}
