//! Multi-probe consistent hashing (Appleton and O'Reilly 2015): one ring position per server, and several
//! probes per key.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::hash::{Hash, Word as _};
use super::keys::Keys;
use super::placement::{Params, Placement, Tally, by_hash, mix, unweighted};
use super::points::{Point, Points};
use super::servers::{Error, Server, Servers};

/// Assigns a key to the server with the smallest clockwise distance from any of the key's probes.
///
/// It uses O(n) memory and balances as well as hundreds of virtual nodes: with 21 probes, the peak-to-average
/// load is about 1.05.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Params", into = "Params")]
pub struct MultiProbe {
    params: Params,
    points: Points<u64>,
}

const NO_WEIGHTS: &str = "1: multi-probe hashing has no weights";
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

impl MultiProbe {
    /// Creates a placement with `probes` probes per key (1 to 1024). All servers must have weight 1.
    pub fn new(servers: Vec<Server>, hash: Hash, seed: u64, probes: u32) -> Result<Self, Error> {
        Self::try_from(Params { servers: Servers::new(servers)?, hash, seed, size: probes })
    }

    fn change(&mut self, change: impl FnOnce(&mut Servers) -> Result<(), Error>) -> Result<(), Error> {
        let mut params = self.params.clone();
        change(&mut params.servers)?;
        *self = Self::try_from(params)?;
        Ok(())
    }

    #[inline]
    fn closest(&self, hash: u64) -> u32 {
        let (mut best, mut winner) = (u64::MAX, 0);
        let mut probe = hash;
        for _ in 0..self.params.size {
            let (distance, owner) = self.points.ahead(mix(probe));
            if distance <= best {
                (best, winner) = (distance, owner);
            }
            probe = probe.wrapping_add(GOLDEN);
        }
        winner
    }
}

impl TryFrom<Params> for MultiProbe {
    type Error = Error;
    fn try_from(params: Params) -> Result<Self, Error> {
        unweighted(&params.servers, NO_WEIGHTS)?;
        if !(1..=1024).contains(&params.size) {
            return Err(Invalid::new("probes", params.size, "from 1 to 1024").into());
        }
        let at = |(it, owner): (&Server, u32)| Point { last: params.of_name(it, 1)[0].last(64), owner };
        let mut points: Vec<_> = params.servers.all().iter().zip(0..).map(at).collect();
        let name = |it: &Point<u64>| &params.servers.all()[it.owner as usize].name;
        points.sort_unstable_by(|a, b| a.last.cmp(&b.last).then_with(|| name(a).cmp(name(b))));
        let points = Points::new(&points);
        Ok(Self { params, points })
    }
}

impl From<MultiProbe> for Params {
    fn from(it: MultiProbe) -> Self {
        it.params
    }
}

distlab_sim::impl_by_key!([PartialEq], MultiProbe, |ring| &ring.params);

impl Placement for MultiProbe {
    fn servers(&self) -> &Servers {
        &self.params.servers
    }
    fn assign(&self, keys: &Keys<'_>, from: usize, _: &mut Tally, out: &mut [i32]) -> Result<(), Invalid> {
        by_hash(self.params.hash, keys, from, out, |hash| self.closest(hash))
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
        self.params.size_bytes() + self.points.size_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_of_all_probes_wins() {
        let servers: Vec<_> = (0..7).map(|i| Server::new(format!("s{i}"))).collect();
        let scheme = MultiProbe::new(servers, Hash::Xxh3, 3, 5).unwrap();
        let at: Vec<u64> =
            scheme.params.servers.all().iter().map(|it| scheme.params.of_name(it, 1)[0]).collect();
        for key in 0..5_000 {
            let probes = (0..5u64).map(|i| mix(mix(key).wrapping_add(i.wrapping_mul(GOLDEN))));
            let all = probes
                .flat_map(|it| at.iter().zip(0..).map(move |(at, server)| (at.wrapping_sub(it), server)));
            assert_eq!(scheme.closest(mix(key)), all.min().unwrap().1);
        }
    }
}
