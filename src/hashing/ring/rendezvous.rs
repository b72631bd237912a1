//! Rendezvous hashing (Thaler and Ravishankar 1998): each server gets a pseudo-random score for a key, and
//! the highest score wins.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::hash::Hash;
use super::keys::Keys;
use super::placement::{Params, Placement, Tally, by_hash, mix};
use super::servers::{Error, Server, Servers};

/// Rendezvous (highest random weight) hashing. It needs no table or virtual nodes and follows weights
/// exactly, but a lookup takes O(n) time.
///
/// With weights, a server's score is `-weight / ln(u)`, where u is uniform in (0, 1). Each server then has
/// the highest score with a probability proportional to its weight (weighted rendezvous hashing).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Params", into = "Params")]
pub struct Rendezvous {
    params: Params,
    /// The hash of each server's name.
    seeds: Vec<u64>,
    /// `1 / weight` for each server. Empty if all weights are equal.
    inverse_weights: Vec<f64>,
}

impl Rendezvous {
    /// Creates a placement over `servers`.
    pub fn new(servers: Vec<Server>, hash: Hash, seed: u64) -> Result<Self, Error> {
        Ok(Params { servers: Servers::new(servers)?, hash, seed, size: 0 }.into())
    }

    fn change(&mut self, change: impl FnOnce(&mut Servers) -> Result<(), Error>) -> Result<(), Error> {
        let mut params = self.params.clone();
        change(&mut params.servers)?;
        *self = params.into();
        Ok(())
    }

    /// Returns the server with the highest score, ignoring weights. The lowest index wins a tie.
    #[inline]
    fn highest(&self, hash: u64) -> u32 {
        let (mut best, mut winner) = (0, 0);
        for (server, seed) in self.seeds.iter().enumerate() {
            // Keep 53 bits, so that the result equals that of the weighted version, which uses `f64`.
            let score = mix(hash ^ seed) >> 11;
            if score > best {
                (best, winner) = (score, server);
            }
        }
        winner as u32
    }

    /// Returns the server with the highest weighted score `-weight / ln(u)`, by minimizing `-ln(u) / weight`.
    fn highest_weighted(&self, hash: u64) -> u32 {
        const STEP: f64 = 1.0 / (1u64 << 53) as f64;
        let (mut best, mut winner) = (f64::INFINITY, 0);
        for (server, (seed, inverse_weights)) in self.seeds.iter().zip(&self.inverse_weights).enumerate() {
            let score = mix(hash ^ seed) >> 11;
            // Since -ln(u) >= 1 - u, this lower bound rules out most servers without computing a logarithm.
            let unit = (score as f64 + 0.5) * STEP;
            if (1.0 - unit) * inverse_weights >= best {
                continue;
            }
            let time = -libm::log(unit) * inverse_weights;
            if time < best {
                (best, winner) = (time, server);
            }
        }
        winner as u32
    }
}

impl From<Params> for Rendezvous {
    fn from(params: Params) -> Self {
        let seeds = params.servers.all().iter().map(|it| params.of_name(it, 1)[0]).collect();
        let inverse_weights = match params.servers.alike() {
            true => Vec::new(),
            false => params.servers.all().iter().map(|it| 1.0 / it.weight).collect(),
        };
        Self { params, seeds, inverse_weights }
    }
}

impl From<Rendezvous> for Params {
    fn from(it: Rendezvous) -> Self {
        it.params
    }
}

impl Placement for Rendezvous {
    fn servers(&self) -> &Servers {
        &self.params.servers
    }
    fn assign(&self, keys: &Keys<'_>, from: usize, _: &mut Tally, out: &mut [i32]) -> Result<(), Invalid> {
        match self.inverse_weights.is_empty() {
            true => by_hash(self.params.hash, keys, from, out, |hash| self.highest(hash)),
            false => by_hash(self.params.hash, keys, from, out, |hash| self.highest_weighted(hash)),
        }
    }
    fn add(&mut self, more: Vec<Server>) -> Result<(), Error> {
        self.change(|it| it.add(more))
    }
    fn remove(&mut self, names: &[String]) -> Result<(), Error> {
        self.change(|it| it.remove(names).map(drop))
    }
    fn reweight(&mut self, name: &str, weight: f64) -> Result<(), Error> {
        self.change(|it| it.reweight(it.number(name)?, weight))
    }
    fn size_bytes(&self) -> usize {
        self.params.size_bytes() + size_of_val(&*self.seeds) + size_of_val(&*self.inverse_weights)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_weights_match_the_unweighted_result() {
        let servers = || (0..9).map(|i| Server::new(format!("s{i}")));
        let plain = Rendezvous::new(servers().collect(), Hash::Xxh3, 0).unwrap();
        let mut weighted = plain.clone();
        weighted.inverse_weights = vec![0.5; 9];
        for key in 0..20_000 {
            assert_eq!(plain.highest(mix(key)), weighted.highest_weighted(mix(key)), "{key}");
        }
    }
}
