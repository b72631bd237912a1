//! Maglev hashing (Eisenbud et al. 2016): the servers take turns claiming entries of a lookup table, each
//! following its own permutation of the entries.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::hash::Hash;
use super::keys::Keys;
use super::placement::{Params, Placement, Tally, by_hash};
use super::servers::{Error, Server, Servers};

/// A Maglev lookup table. A key maps to entry `hash % size`, where the size is prime.
///
/// With equal weights, the servers' numbers of entries differ by at most one. Adding or removing a server
/// moves slightly more keys than the minimum. The servers take their turns in the order of their names, so
/// that the same servers always give the same table.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Saved", into = "Saved")]
pub struct Maglev {
    params: Params,
    turns_by_name: bool,
    table: Vec<u32>,
}

/// The [`Params`] of a table, and the order of its servers' turns.
#[derive(Serialize, Deserialize)]
struct Saved {
    servers: Servers,
    hash: Hash,
    seed: u64,
    size: u32,
    /// `false` in stored tables whose servers take their turns as listed, and whose keys must not move.
    #[serde(default)]
    turns_by_name: bool,
}

impl PartialEq for Maglev {
    fn eq(&self, other: &Self) -> bool {
        self.params == other.params && self.table == other.table
    }
}

const EMPTY: u32 = u32::MAX;

/// Fills a lookup table with `size` entries, where `size` is prime. `orders` holds each server's
/// `(offset, skip)`, which defines its permutation.
///
/// In each round, every server with the maximum weight claims the next free entry of its permutation. Lighter
/// servers get turns in proportion to their weights.
pub fn populate(orders: &[(u64, u64)], weights: &[f64], size: u32) -> Vec<u32> {
    let mut table = vec![EMPTY; size as usize];
    let heaviest = weights.iter().copied().fold(0.0, f64::max);
    let mut next: Vec<u64> = orders.iter().map(|it| it.0).collect();
    let mut credit = vec![0.0; orders.len()];
    let mut free = size;
    loop {
        for (server, (_, skip)) in orders.iter().enumerate() {
            credit[server] += weights[server] / heaviest;
            if credit[server] < 1.0 {
                continue;
            }
            credit[server] -= 1.0;
            let entry = &mut next[server];
            while table[*entry as usize] != EMPTY {
                *entry = (*entry + skip) % u64::from(size);
            }
            table[*entry as usize] = server as u32;
            free -= 1;
            if free == 0 {
                return table;
            }
        }
    }
}

fn is_prime(number: u32) -> bool {
    number > 1 && (2..).take_while(|it| it * it <= u64::from(number)).all(|it| u64::from(number) % it != 0)
}

impl Maglev {
    /// Creates a table with `size` entries. `size` must be a prime greater than the number of servers.
    pub fn new(servers: Vec<Server>, hash: Hash, seed: u64, size: u32) -> Result<Self, Error> {
        Self::build(Params { servers: Servers::new(servers)?, hash, seed, size }, true)
    }

    /// Returns the server index of each table entry.
    pub fn table(&self) -> &[u32] {
        &self.table
    }

    fn change(&mut self, change: impl FnOnce(&mut Servers) -> Result<(), Error>) -> Result<(), Error> {
        let mut params = self.params.clone();
        change(&mut params.servers)?;
        *self = Self::build(params, self.turns_by_name)?;
        Ok(())
    }

    fn build(params: Params, turns_by_name: bool) -> Result<Self, Error> {
        const MAX_SIZE: u32 = 1 << 26;
        let allowed = "a prime above the number of nodes, at most 2^26";
        if !is_prime(params.size) || params.size as usize <= params.servers.len() || params.size > MAX_SIZE {
            return Err(Invalid::new("size", params.size, allowed).into());
        }
        let size = u64::from(params.size);
        let order = |it: &Server| {
            let hashes = params.of_name(it, 2);
            (hashes[0] % size, hashes[1] % (size - 1) + 1)
        };
        let servers = params.servers.all();
        let mut turns: Vec<usize> = (0..servers.len()).collect();
        if turns_by_name {
            turns.sort_unstable_by_key(|server| &servers[*server].name);
        }
        let orders: Vec<_> = turns.iter().map(|server| order(&servers[*server])).collect();
        let weights: Vec<_> = turns.iter().map(|server| servers[*server].weight).collect();
        let mut table = populate(&orders, &weights, params.size);
        let mut without_entry = vec![true; orders.len()];
        table.iter().for_each(|it| without_entry[*it as usize] = false);
        if let Some(it) = without_entry.iter().position(|it| *it) {
            return Err(Invalid::new(
                "weights",
                weights[it],
                "a weight large enough to get at least one table entry",
            )
            .into());
        }
        for entry in &mut table {
            *entry = turns[*entry as usize] as u32;
        }
        Ok(Self { params, turns_by_name, table })
    }
}

impl TryFrom<Saved> for Maglev {
    type Error = Error;
    fn try_from(saved: Saved) -> Result<Self, Error> {
        let Saved { servers, hash, seed, size, turns_by_name } = saved;
        Invalid::unless_table_fits((size as usize).saturating_mul(size_of::<u32>()))?;
        Self::build(Params { servers, hash, seed, size }, turns_by_name)
    }
}

impl From<Maglev> for Saved {
    fn from(maglev: Maglev) -> Self {
        let Params { servers, hash, seed, size } = maglev.params;
        Self { servers, hash, seed, size, turns_by_name: maglev.turns_by_name }
    }
}

impl Placement for Maglev {
    fn servers(&self) -> &Servers {
        &self.params.servers
    }
    fn assign(&self, keys: &Keys<'_>, from: usize, _: &mut Tally, out: &mut [i32]) -> Result<(), Invalid> {
        let size = self.table.len() as u64;
        by_hash(self.params.hash, keys, from, out, |hash| self.table[(hash % size) as usize])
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
        self.params.size_bytes() + size_of_val(&*self.table)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn populate_reproduces_table_1_of_the_paper() {
        let [b0, b1, b2] = [(3, 4), (0, 2), (3, 1)];
        assert_eq!(populate(&[b0, b1, b2], &[1.0; 3], 7), [1, 0, 1, 0, 2, 2, 0]);
        assert_eq!(populate(&[b0, b2], &[1.0; 2], 7), [0, 0, 0, 0, 1, 1, 1]);
    }

    #[test]
    fn entries_differ_by_one_at_most_and_follow_weights() {
        for n in 1..60 {
            let servers = (0..n).map(|i| Server::new(format!("s{i}"))).collect();
            let maglev = Maglev::new(servers, Hash::Xxh3, 0, 251).unwrap();
            let mut counts = vec![0; n];
            maglev.table().iter().for_each(|it| counts[*it as usize] += 1);
            let (least, most) = (counts.iter().min().unwrap(), counts.iter().max().unwrap());
            assert!(most - least <= 1, "{counts:?}");
        }
        let table = populate(&[(0, 1), (0, 2), (0, 3)], &[1.0, 2.0, 0.5], 701);
        let count = |server| table.iter().filter(|it| **it == server).count();
        assert_eq!([count(0), count(1), count(2)], [200, 401, 100]);
    }

    #[test]
    fn size_must_be_a_prime_above_the_number_of_servers() {
        let of = |size| Maglev::new(vec![Server::new("a"), Server::new("b")], Hash::Xxh3, 0, size);
        assert!([0, 1, 2, 4, 65_536, 65_535].into_iter().all(|it| of(it).is_err()));
        assert!(of(3).is_ok() && of(65_537).is_ok());
    }
}
