//! Placement by a random lookup table (called "randomized" in section 2.9 of the lecture notes). The load is
//! balanced, but the table must be stored and consulted for every key.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, Purpose, Rng};

use super::hash::Hash;
use super::keys::Keys;
use super::placement::{Placement, Tally, by_hash};
use super::servers::{Error, Server, Servers};

/// A table that assigns each shard to a random server. A key belongs to shard `hash % shards`.
///
/// A new server takes random shards from all others, and the shards of a removed server go to random
/// remaining servers. No other shards move.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RandomTable {
    servers: Servers,
    hash: Hash,
    rng: Rng,
    table: Vec<u32>,
}

impl RandomTable {
    /// Creates a table with `shards` shards, each assigned to a server with a probability proportional to its
    /// weight.
    pub fn new(servers: Vec<Server>, hash: Hash, seed: u64, shards: u32) -> Result<Self, Error> {
        let servers = Servers::new(servers)?;
        if !(1..=1 << 26).contains(&shards) {
            return Err(Invalid::new("shards", shards, "from 1 to 2^26").into());
        }
        let mut rng = Rng::stream(seed, Purpose::Hashing, 1, 0);
        let sampler = WeightedSampler::new(&servers, |_| true);
        let table = (0..shards).map(|_| sampler.draw(&mut rng)).collect();
        Ok(Self { servers, hash, rng, table })
    }

    /// Returns the server index of each shard.
    pub fn table(&self) -> &[u32] {
        &self.table
    }
}

/// Samples servers with probabilities proportional to their weights.
struct WeightedSampler {
    /// Cumulative weights: entry i is the total weight of servers `0..=i`.
    sums: Vec<f64>,
}

impl WeightedSampler {
    fn new(servers: &Servers, is_eligible: impl Fn(usize) -> bool) -> Self {
        let mut sum = 0.0;
        let add = |(i, it): (usize, &Server)| {
            sum += if is_eligible(i) { it.weight } else { 0.0 };
            sum
        };
        Self { sums: servers.all().iter().enumerate().map(add).collect() }
    }

    fn total(&self) -> f64 {
        self.sums.last().copied().unwrap_or(0.0)
    }

    fn draw(&self, rng: &mut Rng) -> u32 {
        let sample = rng.unit() * self.total();
        let server = self.sums.partition_point(|it| *it <= sample);
        // Rounding can make the sample equal to the total, so clamp to the last eligible server.
        server.min(self.sums.partition_point(|it| *it < self.total())) as u32
    }
}

impl Placement for RandomTable {
    fn servers(&self) -> &Servers {
        &self.servers
    }

    fn assign(&self, keys: &Keys<'_>, from: usize, _: &mut Tally, out: &mut [i32]) -> Result<(), Invalid> {
        let shards = self.table.len() as u64;
        by_hash(self.hash, keys, from, out, |hash| self.table[(hash % shards) as usize])
    }

    fn add(&mut self, more: Vec<Server>) -> Result<(), Error> {
        let old = self.servers.len();
        self.servers.add(more)?;
        let all = WeightedSampler::new(&self.servers, |_| true);
        let joined = WeightedSampler::new(&self.servers, |it| it >= old);
        let part = joined.total() / all.total();
        for shard in &mut self.table {
            if self.rng.unit() < part {
                *shard = joined.draw(&mut self.rng);
            }
        }
        Ok(())
    }

    fn remove(&mut self, names: &[String]) -> Result<(), Error> {
        let moved = self.servers.remove(names)?;
        let sampler = WeightedSampler::new(&self.servers, |_| true);
        for shard in &mut self.table {
            *shard = moved[*shard as usize].unwrap_or_else(|| sampler.draw(&mut self.rng));
        }
        Ok(())
    }

    fn reweight(&mut self, name: &str, weight: f64) -> Result<(), Error> {
        let number = self.servers.number(name)?;
        let part = |it: &Servers| it.all()[number].weight / it.all().iter().map(|it| it.weight).sum::<f64>();
        let old_share = part(&self.servers);
        self.servers.reweight(number, weight)?;
        let new_share = part(&self.servers);
        let others = WeightedSampler::new(&self.servers, |it| it != number);
        for shard in &mut self.table {
            if *shard == number as u32 {
                if self.rng.unit() < (old_share - new_share) / old_share && others.total() > 0.0 {
                    *shard = others.draw(&mut self.rng);
                }
            } else if self.rng.unit() < (new_share - old_share) / (1.0 - old_share) {
                *shard = number as u32;
            }
        }
        Ok(())
    }

    fn size_bytes(&self) -> usize {
        self.servers.size_bytes() + size_of_val(&*self.table) + size_of::<Rng>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(it: &RandomTable) -> Vec<f64> {
        let mut counts = vec![0.0; it.servers.len()];
        it.table.iter().for_each(|it| counts[*it as usize] += 1.0);
        counts
    }

    /// Returns `true` if `count` is within five standard deviations of the binomial mean.
    fn near(count: f64, shards: f64, part: f64) -> bool {
        (count - shards * part).abs() < 5.0 * (shards * part * (1.0 - part)).sqrt()
    }

    #[test]
    fn shards_follow_the_weights_through_every_change() {
        let servers = (1..=4).map(|i| Server { weight: f64::from(i), ..Server::new(format!("s{i}")) });
        let mut table = RandomTable::new(servers.collect(), Hash::Xxh3, 5, 100_000).unwrap();
        let check = |table: &RandomTable| {
            let total: f64 = table.servers.all().iter().map(|it| it.weight).sum();
            let parts = table.servers.all().iter().map(|it| it.weight / total);
            assert!(
                counts(table).iter().zip(parts).all(|(it, part)| near(*it, 1e5, part)),
                "{:?}",
                counts(table)
            );
        };
        check(&table);
        let before = table.table.clone();
        table.add(vec![Server { weight: 10.0, ..Server::new("big") }]).unwrap();
        check(&table);
        assert!(before.iter().zip(&table.table).all(|(old, new)| old == new || *new == 4));
        for weight in [3.0, 30.0, 1.0] {
            let before = table.table.clone();
            table.reweight("s2", weight).unwrap();
            check(&table);
            assert!(before.iter().zip(&table.table).all(|(old, new)| old == new || *new == 1 || *old == 1));
        }
        table.remove(&["s1".into(), "big".into()]).unwrap();
        check(&table);
    }
}
