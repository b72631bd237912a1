//! The key distributions of workloads.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use crate::invalid::Invalid;
use crate::random::rng::Rng;

/// A distribution over the keys `k0`, `k1`, … The names follow YCSB (Cooper et al. 2010). Unlike in YCSB,
/// popular keys are not scattered: a lower number means a more popular key.
///
/// Inserted keys join the distribution as the least popular keys or, for `Latest`, as the most popular.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Keys {
    /// All keys are equally likely.
    Uniform {
        /// The initial number of keys.
        n: u32,
    },
    /// The probability of the i-th key is proportional to `1 / i^exponent`.
    Zipf {
        /// The initial number of keys.
        n: u32,
        /// The skew. 0 is uniform, and YCSB uses 0.99.
        exponent: f64,
    },
    /// A hot set of keys gets a given share of the requests. Keys are uniform within the hot set and within
    /// the rest.
    Hotspot {
        /// The initial number of keys.
        n: u32,
        /// The fraction of keys that are hot. At least one key is always hot.
        hot_fraction: f64,
        /// The probability that a request picks a hot key.
        hot_probability: f64,
    },
    /// Cycles through the keys in order.
    Sequential {
        /// The initial number of keys.
        n: u32,
    },
    /// Like `Zipf`, but the most recently inserted key is the most popular.
    Latest {
        /// The initial number of keys.
        n: u32,
        /// The skew. 0 is uniform, and YCSB uses 0.99.
        exponent: f64,
    },
}

impl Keys {
    /// The maximum initial number of keys.
    pub const MAX_KEYS: u32 = 10_000_000;

    /// Returns the initial number of keys.
    pub const fn n(&self) -> u32 {
        match *self {
            Self::Uniform { n }
            | Self::Zipf { n, .. }
            | Self::Hotspot { n, .. }
            | Self::Sequential { n }
            | Self::Latest { n, .. } => n,
        }
    }

    /// Returns the initial length of the table of popularities.
    pub(super) const fn ranks(&self) -> usize {
        if matches!(self, Self::Zipf { .. } | Self::Latest { .. }) { self.n() as usize } else { 0 }
    }

    /// Validates the parameters. The error names the first invalid one.
    pub fn check(&self) -> Result<(), Invalid> {
        if !(1..=Self::MAX_KEYS).contains(&self.n()) {
            return Err(Invalid::new("n", self.n(), "an integer from 1 to 10,000,000"));
        }
        match *self {
            Self::Zipf { exponent, .. } | Self::Latest { exponent, .. }
                if !(0.0..=100.0).contains(&exponent) =>
            {
                Err(Invalid::new("exponent", exponent, "a number from 0 to 100"))
            }
            Self::Hotspot { hot_fraction, .. } if !(0.0..=1.0).contains(&hot_fraction) => {
                Err(Invalid::new("hot_fraction", hot_fraction, "a number from 0 to 1"))
            }
            Self::Hotspot { hot_probability, .. } if !(0.0..=1.0).contains(&hot_probability) => {
                Err(Invalid::new("hot_probability", hot_probability, "a number from 0 to 1"))
            }
            _ => Ok(()),
        }
    }
}

/// The most keys whose names are created in advance, so that a draw does not allocate. A run draws each of the others
/// too rarely to repay that.
const MAX_NAMES: u32 = 1 << 14;

/// Draws keys from a distribution.
#[derive(Clone, Debug)]
pub(super) struct KeySource {
    keys: Keys,
    /// The names of the first initial keys, shared between forks.
    names: Arc<[Arc<str>]>,
    /// The names of the keys that follow the initial ones.
    inserted: Vec<Arc<str>>,
    /// The cumulative weights by rank. Empty for distributions that depend only on the number of keys.
    cumulative: Arc<Vec<f64>>,
    /// The counter from which `Keys::Sequential` derives the next key.
    next: u64,
}

/// The mutable state of a [`KeySource`]. Together with its [`Keys`], this is enough to rebuild it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Position {
    inserted: u64,
    next: u64,
}

impl KeySource {
    /// Creates a source in the state `at`. `keys` must have passed [`Keys::check`].
    pub(super) fn new(keys: Keys, at: Position) -> Self {
        let ranks = keys.ranks();
        let mut source = Self {
            names: (0..u64::from(keys.n().min(MAX_NAMES))).map(name).collect(),
            inserted: Vec::new(),
            cumulative: Arc::new(Vec::with_capacity(ranks)),
            next: at.next,
            keys,
        };
        (0..ranks).for_each(|_| source.extend_popularity());
        (0..at.inserted).for_each(|_| drop(source.insert()));
        source
    }

    /// Returns a new source for `keys` that shares the tables of this one, if they are the same.
    pub(super) fn share(&self, keys: &Keys) -> Option<Self> {
        (self.keys == *keys && self.inserted.is_empty()).then(|| Self { next: 0, ..self.clone() })
    }

    pub(super) fn position(&self) -> Position {
        Position { inserted: self.inserted.len() as u64, next: self.next }
    }

    /// Draws an existing key.
    pub(super) fn pick(&mut self, rng: &mut Rng) -> Arc<str> {
        let count = self.count();
        let index = match self.keys {
            Keys::Uniform { .. } => rng.below(count),
            Keys::Zipf { .. } => self.rank(rng),
            Keys::Latest { .. } => count - 1 - self.rank(rng),
            Keys::Hotspot { hot_fraction, hot_probability, .. } => {
                let hot = ((hot_fraction * count as f64).ceil() as u64).clamp(1, count);
                if hot == count || rng.unit() < hot_probability {
                    rng.below(hot)
                } else {
                    hot + rng.below(count - hot)
                }
            }
            Keys::Sequential { .. } => {
                self.next += 1;
                (self.next - 1) % count
            }
        };
        self.name(index)
    }

    fn name(&self, index: u64) -> Arc<str> {
        match index.checked_sub(self.keys.n().into()) {
            None => self.names.get(index as usize).map_or_else(|| name(index), Arc::clone),
            Some(later) => self.inserted[later as usize].clone(),
        }
    }

    /// Draws an existing key that is not in `taken`. There must be such a key among the initial ones.
    ///
    /// If 100 draws find none, as with a very skewed distribution, returns the lowest-numbered key that is
    /// not taken.
    pub(super) fn pick_another(&mut self, rng: &mut Rng, taken: &[Arc<str>]) -> Arc<str> {
        const TRIES: u32 = 100;
        let drawn = (0..TRIES).map(|_| self.pick(rng)).find(|key| !taken.contains(key));
        let mut initial = (0..self.keys.n()).map(|index| self.name(index.into()));
        drawn.or_else(|| initial.find(|key| !taken.contains(key))).expect("there are enough keys")
    }

    /// Creates and returns a new key, which later draws can pick.
    pub(super) fn insert(&mut self) -> Arc<str> {
        let key = name(self.count());
        self.inserted.push(key.clone());
        self.extend_popularity();
        key
    }

    fn count(&self) -> u64 {
        u64::from(self.keys.n()) + self.inserted.len() as u64
    }

    /// Appends the cumulative weight of the next rank.
    fn extend_popularity(&mut self) {
        if let Keys::Zipf { exponent, .. } | Keys::Latest { exponent, .. } = self.keys {
            let sums = Arc::make_mut(&mut self.cumulative);
            let rank = (sums.len() + 1) as f64;
            sums.push(sums.last().unwrap_or(&0.0) + libm::pow(rank, -exponent));
        }
    }

    /// Draws a popularity rank, where 0 is the most popular.
    fn rank(&self, rng: &mut Rng) -> u64 {
        let sums = &self.cumulative;
        let drawn = rng.unit() * sums.last().expect("there is a key");
        sums.partition_point(|&sum| sum <= drawn).min(sums.len() - 1) as u64
    }
}

pub(super) fn name(index: u64) -> Arc<str> {
    format!("k{index}").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::rng::Purpose;
    use crate::workload::tests::check_frequencies;

    fn source(keys: Keys) -> KeySource {
        keys.check().unwrap();
        KeySource::new(keys, Position::default())
    }

    /// Draws from `source` and compares the frequencies with the probabilities of `k0`, `k1`, …
    fn check(mut source: KeySource, probabilities: &[f64]) {
        let mut rng = Rng::stream(3, Purpose::Workload, 0, 0);
        let mut seen = vec![0; probabilities.len()];
        for _ in 0..50_000 {
            seen[source.pick(&mut rng)[1..].parse::<usize>().unwrap()] += 1;
        }
        check_frequencies(&seen, probabilities);
    }

    fn zipf(n: usize, exponent: f64) -> Vec<f64> {
        let weights: Vec<f64> = (1..=n).map(|rank| (rank as f64).powf(-exponent)).collect();
        let total: f64 = weights.iter().sum();
        weights.iter().map(|weight| weight / total).collect()
    }

    #[test]
    fn key_frequencies_match_their_distribution() {
        check(source(Keys::Uniform { n: 20 }), &[0.05; 20]);
        check(source(Keys::Zipf { n: 50, exponent: 0.99 }), &zipf(50, 0.99));
        check(source(Keys::Zipf { n: 10, exponent: 2.5 }), &zipf(10, 2.5));
        check(source(Keys::Zipf { n: 10, exponent: 0.0 }), &[0.1; 10]);
        let hotspot = [[0.4; 2].as_slice(), &[0.025; 8]].concat();
        check(source(Keys::Hotspot { n: 10, hot_fraction: 0.2, hot_probability: 0.8 }), &hotspot);
        check(source(Keys::Hotspot { n: 4, hot_fraction: 1.0, hot_probability: 0.0 }), &[0.25; 4]);
        let latest: Vec<f64> = zipf(50, 0.99).into_iter().rev().collect();
        check(source(Keys::Latest { n: 50, exponent: 0.99 }), &latest);
    }

    #[test]
    fn inserted_keys_join_the_others() {
        let grown = |keys| {
            let mut source = source(keys);
            let inserted = [(); 5].map(|()| source.insert());
            assert_eq!(inserted.map(|it| it.to_string()), ["k5", "k6", "k7", "k8", "k9"]);
            source
        };
        check(grown(Keys::Uniform { n: 5 }), &[0.1; 10]);
        check(grown(Keys::Zipf { n: 5, exponent: 0.99 }), &zipf(10, 0.99));
        let latest: Vec<f64> = zipf(10, 0.99).into_iter().rev().collect();
        check(grown(Keys::Latest { n: 5, exponent: 0.99 }), &latest);
    }

    #[test]
    fn sequential_keys_wrap_around() {
        let mut source = source(Keys::Sequential { n: 3 });
        let mut rng = Rng::stream(3, Purpose::Workload, 0, 0);
        let before = rng.clone();
        let mut pick = || source.pick(&mut rng).to_string();
        assert_eq!([(); 5].map(|()| pick()), ["k0", "k1", "k2", "k0", "k1"]);
        assert_eq!(rng, before);
    }

    #[test]
    fn keys_beyond_the_table_of_names_are_named_alike() {
        let mut source = source(Keys::Uniform { n: MAX_NAMES + 1 });
        source.insert();
        assert_eq!(source.names.len(), MAX_NAMES as usize);
        for index in u64::from(MAX_NAMES) - 1..source.count() {
            assert_eq!(source.name(index), name(index));
        }
    }

    #[test]
    fn a_source_is_rebuilt_from_its_position() {
        let mut rng = Rng::stream(3, Purpose::Workload, 0, 0);
        let mut ours = source(Keys::Latest { n: 3, exponent: 1.0 });
        ours.insert();
        let mut again = KeySource::new(ours.keys.clone(), ours.position());
        let mut same = rng.clone();
        let draw =
            |source: &mut KeySource, rng: &mut Rng| (0..50).map(|_| source.pick(rng)).collect::<Vec<_>>();
        assert_eq!(draw(&mut ours, &mut rng), draw(&mut again, &mut same));
        assert_eq!(again.insert().as_ref(), "k4");
    }

    #[test]
    fn errors_name_the_invalid_parameter() {
        let cases = [
            (Keys::Uniform { n: 0 }, "n is 0; allowed: an integer from 1 to 10,000,000"),
            (Keys::Zipf { n: 1, exponent: f64::NAN }, "exponent is NaN; allowed: a number from 0 to 100"),
            (Keys::Latest { n: 1, exponent: -1.0 }, "exponent is -1; allowed: a number from 0 to 100"),
            (
                Keys::Hotspot { n: 1, hot_fraction: 2.0, hot_probability: 0.5 },
                "hot_fraction is 2; allowed: a number from 0 to 1",
            ),
            (
                Keys::Hotspot { n: 1, hot_fraction: 0.2, hot_probability: -0.5 },
                "hot_probability is -0.5; allowed: a number from 0 to 1",
            ),
        ];
        for (keys, message) in cases {
            assert_eq!(keys.check().unwrap_err().to_string(), message);
        }
    }
}
