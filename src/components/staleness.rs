//! How stale reads of quorums are: what delays make of N, R and W.
//!
//! Bailis et al., *Probabilistically Bounded Staleness for Practical Partial Quorums* (2012), section 5.1. A write goes to all N
//! replicas, which get it after W and acknowledge it after A; it is answered when W of them have. A read goes to all N, which
//! get it after R and answer after S; it is answered by the first R of them. The read is fresh if one of those had the write
//! when the read came.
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
use distlab_sim::{Distribution, Invalid, Purpose, Rng};
use rayon::prelude::*;

/// On how many replicas everything is, and how many of them answer a read and a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// Replicas.
    pub n: u32,
    /// Answers that a read waits for.
    pub r: u32,
    /// Acknowledgements that a write waits for.
    pub w: u32,
}

/// How long messages between a coordinator and a replica take, with what the replica does first.
#[derive(Clone, Debug, PartialEq)]
pub struct Delays {
    /// W: a write.
    pub write: Distribution,
    /// A: its acknowledgement.
    pub ack: Distribution,
    /// R: a read.
    pub read: Distribution,
    /// S: its answer.
    pub reply: Distribution,
}

/// What came of each of many writes, and of a read that follows. In nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trials {
    /// How long after the write's answer a read must begin to be fresh; at most 0: at once.
    pub fresh_after: Vec<i64>,
    /// How long the write took.
    pub written: Vec<i64>,
    /// How long the read took.
    pub read: Vec<i64>,
}

/// More replicas than that nobody simulates.
pub const MOST_REPLICAS: u32 = 1_000;

/// Trials that share a stream of random numbers: what comes out depends on no number of cores.
const CHUNK: usize = 1 << 14;

impl Delays {
    /// Whether the distributions make sense.
    pub fn check(&self) -> Result<(), Invalid> {
        let all = [("write", &self.write), ("ack", &self.ack), ("read", &self.read), ("reply", &self.reply)];
        all.into_iter().try_for_each(|(name, it)| it.check().map_err(|error| error.within(name)))
    }
}

impl Quorum {
    /// Whether the numbers make sense.
    pub fn check(self) -> Result<(), Invalid> {
        if !(1..=MOST_REPLICAS).contains(&self.n) {
            return Err(Invalid::new("n", self.n, "from 1 to 1,000"));
        }
        for (name, it) in [("r", self.r), ("w", self.w)] {
            if !(1..=self.n).contains(&it) {
                return Err(Invalid::new(name, it, "from 1 to n"));
            }
        }
        Ok(())
    }

    /// Writes, each with one read after it. With `local`, each coordinator is one of the replicas, drawn for the write and for
    /// the read, and these are the delays of its own copy. Whoever says that it must not go on gets what there is.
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
        all
    }

    /// One write and the read after it.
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
            let asked = delays.read.sample(rng);
            (copy.answers, copy.ahead) = (asked + delays.reply.sample(rng), copy.ahead - asked);
        }
        let written = smallest(scratch, self.w as usize);
        // The read began `t` after the write's answer and came `asked` later: fresh if the write had arrived by then.
        let (read, arrived) = if self.r == 1 {
            let first = copies.iter().copied().min().unwrap_or_default();
            (first.answers, first.ahead)
        } else {
            let last = copies.select_nth_unstable(self.r as usize - 1).1.answers;
            (last, copies[..self.r as usize].iter().map(|it| it.ahead).min().unwrap_or_default())
        };
        (arrived.saturating_sub(written), written, read)
    }
}

/// One replica in a trial. The first to answer is the least.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Replica {
    /// When its answer to the read is there.
    answers: i64,
    /// How much later the write comes than the read, if both begin at once.
    ahead: i64,
}

/// The delays, as they are drawn.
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

/// How a delay is drawn.
enum Sampler<'a> {
    /// With this mean: what most formulas are about, and without a logarithm.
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
            Self::Other(it) => it.sample(rng) as i64, // no duration is longer than half of what fits
        }
    }
}

/// The area under the exponential curve, cut into layers of one size (Marsaglia and Tsang, *The Ziggurat Method for
/// Generating Random Variables*, 2000): nearly every point of a layer is under the curve, and needs no logarithm.
struct Layers {
    /// Where each layer ends, from the lowest on; that counts as wider, since it has the tail.
    ends: [f64; LAYERS + 1],
    /// How high the curve is there.
    heights: [f64; LAYERS + 1],
}

const LAYERS: usize = 256;
/// Where the tail begins, if there are so many layers.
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

    /// A number from the exponential distribution of mean 1.
    #[inline]
    fn exponential(&self, rng: &mut Rng) -> f64 {
        let bits = rng.next_u64();
        let layer = bits as usize % LAYERS;
        let x = (bits >> 11) as f64 * (1.0 / (1_u64 << 53) as f64) * self.ends[layer];
        if x < self.ends[layer + 1] { x } else { self.at_the_edge(layer, x, rng) }
    }

    #[cold]
    fn at_the_edge(&self, layer: usize, x: f64, rng: &mut Rng) -> f64 {
        if layer == 0 {
            return TAIL - libm::log(1.0 - rng.unit()); // what is left of it looks as all of it does
        }
        let (low, high) = (self.heights[layer], self.heights[layer + 1]);
        if low + (high - low) * rng.unit() < libm::exp(-x) { x } else { self.exponential(rng) }
    }
}

/// The `nth` smallest, counted from 1.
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

    /// Slow writes and instant answers: who answers first says nothing about who has the write.
    #[test]
    fn with_slow_writes_alone_it_is_the_closed_form() {
        let instant = Distribution::Constant(0);
        let reply = Distribution::Uniform { min: 0, max: MS };
        let delays = Delays {
            write: Distribution::Exponential { mean: 10_000 * MS },
            ack: instant.clone(),
            read: instant,
            reply,
        };
        // C(n - w, r) / C(n, r) of all reads miss it.
        for (n, r, w, misses) in [(3, 1, 1, 2.0 / 3.0), (3, 1, 2, 1.0 / 3.0), (5, 2, 2, 0.3)] {
            let found = fresh(Quorum { n, r, w }, &delays, None);
            assert!((found - (1.0 - misses)).abs() < 0.007, "{n} {r} {w}: {found}");
        }
    }

    #[test]
    fn a_coordinators_own_copy_is_there_at_once() {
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
        assert!((found - 0.25).abs() < 0.01, "only if both have one coordinator: {found}");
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
        // The greatest distance from the true share of shorter ones (Kolmogorov, Smirnov): above this once in a million.
        let share = |at: usize| at as f64 / drawn.len() as f64;
        let distance =
            (0..drawn.len()).map(|at| (1.0 - libm::exp(-drawn[at]) - share(at)).abs()).fold(0.0, f64::max);
        assert!(distance < 0.0027, "{distance}");
        let beyond = drawn.iter().filter(|it| **it > TAIL + 1.0).count() as f64;
        assert!((beyond - 1e6 * libm::exp(-TAIL - 1.0)).abs() < 5.0 * 167_f64.sqrt(), "{beyond}");
    }

    #[test]
    fn chunks_do_not_matter_and_who_is_stopped_stops() {
        let (quorum, delays) = (Quorum { n: 3, r: 2, w: 1 }, exponential(MS, MS));
        let many = quorum.trials(&delays, None, 2 * CHUNK + 5, 1, &|| true);
        let few = quorum.trials(&delays, None, CHUNK + 1, 1, &|| true);
        assert_eq!(few.fresh_after[..], many.fresh_after[..=CHUNK]);
        let stopped = quorum.trials(&delays, None, 9 * CHUNK, 1, &|| false);
        assert!(stopped.written.iter().all(|it| *it == 0));
    }
}
