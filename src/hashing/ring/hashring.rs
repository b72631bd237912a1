//! The consistent hashing ring (lecture notes, definitions 9.3 and 9.4; Karger et al. 1997).
//!
//! The ring has 2^m positions, numbered clockwise. Each server has virtual nodes at some positions, called
//! its tokens. A key belongs to the first virtual node at or after the key's position. A hash of each
//! virtual node decides among those that share a position. So no server is favoured, and the ring does not
//! depend on the order in which servers were added. Rules that emulate other libraries break ties as those
//! libraries do.
mod migrations;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::hash::{Hash, Word};
use super::keys::{BLOCK, Hashing, Key, Keys};
use super::placement::{Placement, Tally, map_hashes};
use super::points::{Point, Points};
use super::servers::{Error, Server, Servers};
use super::tokens::{self, Rule};

/// The parameters of a ring, other than its servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The ring has 2^bits positions.
    pub bits: u32,
    /// The hash function for keys and server names.
    pub hash: Hash,
    /// Number of virtual nodes for a server of weight 1. With the ketama rules, the number of digests, each
    /// of which gives four virtual nodes.
    pub vnodes: u32,
    /// The rule that positions the virtual nodes.
    pub rule: Rule,
    /// Seed for the positions of hashed virtual nodes.
    pub seed: u64,
    /// If `true`, an integer key is hashed as its decimal digits instead of its bytes.
    pub decimal: bool,
}

/// A consistent hashing ring with its servers and their virtual nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "State", into = "State")]
pub struct HashRing {
    settings: Settings,
    servers: Servers,
    tokens: Vec<Vec<u128>>,
    points: Lookup,
    members: Members,
}

/// The facts about the servers with tokens that each preference list needs.
#[derive(Clone, Debug)]
struct Members {
    count: usize,
    racks: usize,
    /// The rack index of each server. Empty if there is only one rack.
    rack_of: Vec<u32>,
}

impl Members {
    fn new(servers: &Servers, tokens: &[Vec<u128>]) -> Self {
        let on_ring = servers.all().iter().zip(tokens).filter(|(_, tokens)| !tokens.is_empty());
        let mut racks: Vec<_> = on_ring.map(|(server, _)| server.rack.as_deref()).collect();
        let count = racks.len();
        racks.sort_unstable();
        racks.dedup();
        let rack = |server: &Server| racks.binary_search(&server.rack.as_deref()).unwrap_or(0) as u32;
        let rack_of = if racks.len() > 1 { servers.all().iter().map(rack).collect() } else { Vec::new() };
        Self { count, racks: racks.len(), rack_of }
    }
}

/// The serialized form of a ring. The lookup table is rebuilt on loading.
#[derive(Clone, Serialize, Deserialize)]
struct State {
    settings: Settings,
    servers: Servers,
    tokens: Vec<Vec<u128>>,
}

/// The lookup table of a ring: `Narrow` for up to 64 bits, `Wide` for more.
#[derive(Clone, Debug)]
enum Lookup {
    Narrow(Points<u64>),
    Wide(Points<u128>),
}

/// The positions from `first` clockwise to `last`, inclusive. If the range wraps around zero, `last < first`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The first position.
    pub first: u128,
    /// The last position.
    pub last: u128,
    /// Index of the server that owns the range.
    pub owner: u32,
}

impl Range {
    /// Returns the number of positions minus one. The number itself could be 2^128, which would overflow.
    pub fn width_less_one(&self, bits: u32) -> u128 {
        self.last.wrapping_sub(self.first) & (u128::MAX >> (128 - bits))
    }

    /// Returns the fraction of the ring that the range covers.
    pub fn share(&self, bits: u32) -> f64 {
        (self.width_less_one(bits) as f64 + 1.0) / libm::exp2(f64::from(bits))
    }
}

impl Settings {
    fn check(&self) -> Result<(), Invalid> {
        if !(1..=128).contains(&self.bits) {
            return Err(Invalid::new("bits", self.bits, "from 1 to 128"));
        }
        if self.bits > self.hash.bits() {
            let allowed =
                "at most the width of the hash: 64 with 'xxh64', 32 with 'ketama' and 'one-at-a-time'";
            return Err(Invalid::new("bits", self.bits, allowed));
        }
        if self.vnodes == 0 {
            return Err(Invalid::new("vnodes", 0, "at least one virtual node"));
        }
        if self.hash == Hash::Identity && !matches!(self.rule, Rule::Even | Rule::Given) {
            let allowed = "'even' or explicit tokens when the hash is 'identity'";
            return Err(Invalid::new("placement", "hashed", allowed));
        }
        Ok(())
    }

    fn hashing(&self) -> Hashing {
        Hashing { hash: self.hash, bits: self.bits, decimal: self.decimal }
    }
}

impl HashRing {
    /// Creates a ring whose virtual nodes are positioned by `settings.rule`.
    pub fn new(settings: Settings, servers: Vec<Server>) -> Result<Self, Error> {
        settings.check()?;
        let servers = Servers::new(servers)?;
        let tokens = initial_tokens(&settings, &servers)?;
        Self::with(settings, servers, tokens)
    }

    /// Creates a ring with explicit tokens. `tokens` must have a non-empty list for each server.
    pub fn given(settings: Settings, servers: Vec<Server>, tokens: Vec<Vec<u128>>) -> Result<Self, Error> {
        settings.check()?;
        Self::with(Settings { rule: Rule::Given, ..settings }, Servers::new(servers)?, tokens)
    }

    fn with(settings: Settings, servers: Servers, tokens: Vec<Vec<u128>>) -> Result<Self, Error> {
        let max = u128::MAX >> (128 - settings.bits);
        if let Some(it) = tokens.iter().flatten().find(|it| **it > max) {
            return Err(Invalid::new("tokens", it, "positions from 0 to 2^bits - 1").into());
        }
        if tokens.len() != servers.len() {
            return Err(Invalid::new("tokens", tokens.len(), "a list for every node").into());
        }
        let without_tokens = tokens.iter().position(Vec::is_empty);
        if let (Some(without_tokens), false) = (without_tokens, settings.rule.is_relative()) {
            let name = servers.all()[without_tokens].name.clone();
            return Err(Invalid::new(
                "tokens",
                format!("none for {name:?}"),
                "at least one token for every node",
            )
            .into());
        }
        let total: usize = tokens.iter().map(Vec::len).sum();
        tokens::check_total(total as u128)?;
        if total == 0 {
            return Err(Invalid::new("vnodes", total, "at least one virtual node").into());
        }
        let points = Lookup::new(&settings, &servers, &tokens);
        let members = Members::new(&servers, &tokens);
        Ok(Self { settings, servers, tokens, points, members })
    }

    /// Returns the ring's settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the tokens of each server, in the order in which they were assigned.
    pub fn tokens(&self) -> &[Vec<u128>] {
        &self.tokens
    }

    /// Returns the ring position of `key`.
    pub fn position(&self, key: Key<'_>) -> Result<u128, Invalid> {
        let (hashing, bits) = (self.settings.hashing(), self.settings.bits);
        match bits {
            ..=64 => hashing.one::<u64>(key).map(|it| it.position(bits)),
            _ => hashing.one::<u128>(key).map(|it| it.position(bits)),
        }
    }

    /// Writes the ring positions of the keys `from..from + out.len()` to `out`.
    pub fn positions(&self, keys: &Keys<'_>, from: usize, out: &mut [u128]) -> Result<(), Invalid> {
        let (hashing, bits) = (self.settings.hashing(), self.settings.bits);
        match bits {
            ..=64 => map_hashes(&hashing, keys, from, out, |hash: u64| hash.position(bits)),
            _ => map_hashes(&hashing, keys, from, out, |hash: u128| hash.position(bits)),
        }
    }

    /// Returns all virtual nodes as `(position, server)`, in clockwise order.
    pub fn points(&self) -> Vec<(u128, u32)> {
        let points = in_order(&self.settings, &self.servers, &self.tokens, |token| token);
        points.into_iter().map(|(token, owner, _)| (token, owner)).collect()
    }

    /// Divides the ring into ranges with one owner each, starting with the range of the first virtual node.
    /// Adjacent ranges with the same owner are merged.
    pub fn ranges(&self) -> Vec<Range> {
        let mut points = self.points();
        points.dedup_by_key(|(token, _)| *token);
        let mask = u128::MAX >> (128 - self.settings.bits);
        let after = u128::from(!self.settings.rule.passes_equals());
        let mut ranges: Vec<Range> = Vec::with_capacity(points.len());
        for (i, (token, owner)) in points.iter().enumerate() {
            let before = points[(i + points.len() - 1) % points.len()].0;
            let range = Range {
                first: before.wrapping_add(after) & mask,
                last: token.wrapping_add(after).wrapping_sub(1) & mask,
                owner: *owner,
            };
            match ranges.last_mut() {
                Some(open) if open.owner == range.owner => open.last = range.last,
                _ => ranges.push(range),
            }
        }
        if ranges.len() > 1 && ranges[0].owner == ranges[ranges.len() - 1].owner {
            let last = ranges.pop().map_or(0, |it| it.first);
            ranges[0].first = last;
        }
        ranges
    }

    /// Returns the fraction of the ring that each server owns.
    pub fn shares(&self) -> Vec<f64> {
        let mut shares = vec![0.0; self.servers.len()];
        for range in self.ranges() {
            shares[range.owner as usize] += range.share(self.settings.bits);
        }
        shares
    }

    /// Returns the preference list of `key`: the first `count` distinct servers clockwise from its position.
    ///
    /// With `racks_apart`, servers in a rack that is already in the list are skipped. If there are fewer than
    /// `count` racks, just enough repeated racks are accepted to fill the list.
    pub fn preference(&self, key: Key<'_>, count: usize, racks_apart: bool) -> Result<Vec<u32>, Error> {
        let walk = self.walk(count, racks_apart)?;
        Ok(walk.from(self.points.slot(&self.settings.hashing(), key)?))
    }

    /// Writes the preference lists of the keys starting at `from` to `out`, one row of `walk.count()` servers
    /// per key.
    pub fn preferences(
        &self,
        keys: &Keys<'_>,
        from: usize,
        walk: &Walk<'_>,
        out: &mut [i32],
    ) -> Result<(), Invalid> {
        let hashing = self.settings.hashing();
        match &self.points {
            Lookup::Narrow(points) => rows(points, &hashing, keys, from, walk, out),
            Lookup::Wide(points) => rows(points, &hashing, keys, from, walk, out),
        }
    }

    /// Writes the slots of the keys `from..from + out.len()` to `out`. A slot is the index into
    /// [`owners`](Self::owners) of the first virtual node at or after the key. A key past the last virtual
    /// node gets `owners().len()`, which stands for index 0.
    pub fn slots(&self, keys: &Keys<'_>, from: usize, out: &mut [usize]) -> Result<(), Invalid> {
        let hashing = self.settings.hashing();
        match &self.points {
            Lookup::Narrow(points) => map_hashes(&hashing, keys, from, out, |hash| points.slot(hash)),
            Lookup::Wide(points) => map_hashes(&hashing, keys, from, out, |hash| points.slot(hash)),
        }
    }

    /// Returns the index of the virtual node that owns `key`; see [`slots`](Self::slots).
    pub fn slot(&self, key: Key<'_>) -> Result<usize, Invalid> {
        self.points.slot(&self.settings.hashing(), key)
    }

    /// Prepares a [`Walk`] that computes preference lists of `count` servers.
    pub fn walk(&self, count: usize, racks_apart: bool) -> Result<Walk<'_>, Error> {
        if count == 0 || count > self.members.count {
            let allowed = "from 1 to the number of nodes on the ring";
            return Err(Invalid::new("n", count, allowed).into());
        }
        let rack_of = if racks_apart { &self.members.rack_of[..] } else { &[] };
        Ok(Walk { owners: self.points.owners(), count, rack_of, racks: self.members.racks })
    }

    /// Returns the last ring position that each virtual node owns, in clockwise order.
    pub fn lasts(&self) -> Vec<u128> {
        let bits = self.settings.bits;
        match &self.points {
            Lookup::Narrow(points) => points.lasts().iter().map(|it| it.position(bits)).collect(),
            Lookup::Wide(points) => points.lasts().iter().map(|it| it.position(bits)).collect(),
        }
    }

    /// Returns the server of each virtual node, in clockwise order.
    pub fn owners(&self) -> &[u32] {
        self.points.owners()
    }

    fn change(&mut self, servers: Servers, tokens: Vec<Vec<u128>>) -> Result<(), Error> {
        let tokens = match self.settings.rule.is_relative() {
            true => tokens::relative(self.settings.rule, self.settings.vnodes, servers.all())?,
            false => tokens,
        };
        *self = Self::with(self.settings, servers, tokens)?;
        Ok(())
    }

    fn hashed_tokens(&self, name: &str, from: usize, to: usize) -> Vec<u128> {
        let Settings { rule, hash, bits, seed, .. } = self.settings;
        tokens::hashed(rule, hash, bits, seed, name, from, to)
    }

    /// Adds servers with explicit tokens, and changes the ring's rule to [`Rule::Given`].
    pub fn add_given(&mut self, more: Vec<Server>, tokens: Vec<Vec<u128>>) -> Result<(), Error> {
        let mut servers = self.servers.clone();
        servers.add(more)?;
        let tokens = self.tokens.iter().cloned().chain(tokens).collect();
        self.settings.rule = Rule::Given;
        self.change(servers, tokens)
    }
}

impl Placement for HashRing {
    fn servers(&self) -> &Servers {
        &self.servers
    }

    fn assign(&self, keys: &Keys<'_>, from: usize, _: &mut Tally, out: &mut [i32]) -> Result<(), Invalid> {
        let hashing = self.settings.hashing();
        match &self.points {
            Lookup::Narrow(points) => {
                map_hashes(&hashing, keys, from, out, |hash| points.owner_of(hash) as i32)
            }
            Lookup::Wide(points) => {
                map_hashes(&hashing, keys, from, out, |hash| points.owner_of(hash) as i32)
            }
        }
    }

    fn add(&mut self, more: Vec<Server>) -> Result<(), Error> {
        let mut servers = self.servers.clone();
        servers.add(more)?;
        let Settings { rule, vnodes, bits, .. } = self.settings;
        if rule.is_relative() {
            return self.change(servers, Vec::new());
        }
        let joined = &servers.all()[self.servers.len()..];
        let counts = joined.iter().map(|it| tokens::count(rule, vnodes, it.weight));
        let counts = counts.collect::<Result<Vec<_>, _>>()?;
        tokens::check_total(counts.iter().map(|it| *it as u128).sum())?;
        let more = match rule {
            Rule::Even | Rule::Given => tokens::in_gaps(&self.tokens, &counts, bits)?,
            _ => joined
                .iter()
                .zip(&counts)
                .map(|(it, count)| self.hashed_tokens(&it.name, 0, *count))
                .collect(),
        };
        let tokens = self.tokens.iter().cloned().chain(more).collect();
        self.change(servers, tokens)
    }

    fn remove(&mut self, names: &[String]) -> Result<(), Error> {
        let mut servers = self.servers.clone();
        let moved = servers.remove(names)?;
        let stays = self.tokens.iter().zip(&moved).filter(|(_, it)| it.is_some());
        let tokens = stays.map(|(it, _)| it.clone()).collect();
        self.change(servers, tokens)
    }

    fn reweight(&mut self, name: &str, weight: f64) -> Result<(), Error> {
        let number = self.servers.number(name)?;
        let mut servers = self.servers.clone();
        servers.reweight(number, weight)?;
        let Settings { rule, vnodes, bits, .. } = self.settings;
        if rule.is_relative() {
            return self.change(servers, Vec::new());
        }
        let count = tokens::count(rule, vnodes, weight)?;
        let mut tokens = self.tokens.clone();
        let current_count = tokens[number].len();
        let more = match rule {
            _ if count <= current_count => Vec::new(),
            Rule::Even | Rule::Given => {
                tokens::in_gaps(&tokens, &[count - current_count], bits)?.swap_remove(0)
            }
            _ => self.hashed_tokens(name, current_count, count),
        };
        tokens[number].truncate(count);
        tokens[number].extend(more);
        self.change(servers, tokens)
    }

    fn size_bytes(&self) -> usize {
        let points = match &self.points {
            Lookup::Narrow(points) => points.size_bytes(),
            Lookup::Wide(points) => points.size_bytes(),
        };
        let tokens: usize = self.tokens.iter().map(|it| size_of_val(&**it)).sum();
        points + tokens + self.servers.size_bytes()
    }
}

// Ignores the lookup table, which is derived from the settings, servers and tokens.
distlab_sim::impl_by_key!([PartialEq], HashRing, |ring| (&ring.settings, &ring.servers, &ring.tokens));

impl TryFrom<State> for HashRing {
    type Error = Error;
    fn try_from(state: State) -> Result<Self, Error> {
        /// The peak bytes for each virtual node.
        const TOKEN_BYTES: usize = 130;
        state.settings.check()?;
        Invalid::unless_table_fits(
            state.tokens.iter().map(Vec::len).sum::<usize>().saturating_mul(TOKEN_BYTES),
        )?;
        Self::with(state.settings, state.servers, state.tokens).map(migrations::migrate)
    }
}

impl From<HashRing> for State {
    fn from(ring: HashRing) -> Self {
        Self { settings: ring.settings, servers: ring.servers, tokens: ring.tokens }
    }
}

fn initial_tokens(settings: &Settings, servers: &Servers) -> Result<Vec<Vec<u128>>, Error> {
    let Settings { rule, hash, bits, vnodes, seed, .. } = *settings;
    if rule.is_relative() {
        return Ok(tokens::relative(rule, vnodes, servers.all())?);
    }
    let counts = servers.all().iter().map(|it| tokens::count(rule, vnodes, it.weight));
    let counts = counts.collect::<Result<Vec<_>, _>>()?;
    if rule == Rule::Even {
        return tokens::even(&counts, bits);
    }
    tokens::check_total(counts.iter().map(|it| *it as u128).sum())?;
    let hashed = |(it, count): (&Server, &usize)| tokens::hashed(rule, hash, bits, seed, &it.name, 0, *count);
    Ok(servers.all().iter().zip(&counts).map(hashed).collect())
}

/// Returns all virtual nodes as `(place, server, index among its tokens)`, sorted by the `place` of their
/// tokens. Of those with equal tokens, the owner of the position comes first.
fn in_order<P: Copy + Ord>(
    settings: &Settings,
    servers: &Servers,
    tokens: &[Vec<u128>],
    place: impl Fn(u128) -> P,
) -> Vec<(P, u32, u32)> {
    let mut points = Vec::with_capacity(tokens.iter().map(Vec::len).sum());
    for (tokens, owner) in tokens.iter().zip(0..) {
        points.extend(tokens.iter().zip(0..).map(|(token, index)| (place(*token), owner, index)));
    }
    points.sort_unstable_by_key(|(place, ..)| *place);
    let rank = |&(_, owner, index): &(P, u32, u32)| {
        let name = &servers.all()[owner as usize].name;
        let rank = match settings.rule {
            // Each virtual node has the same chance, so the shares of the servers follow their weights.
            Rule::Hashed | Rule::Even | Rule::Given => {
                let token = tokens[owner as usize][index as usize] as u64;
                xxh3_64_with_seed(name.as_bytes(), xxh3_64_with_seed(&index.to_le_bytes(), token))
            }
            Rule::Uhashring | Rule::UhashringKetama => u64::from(!owner),
            Rule::Libmemcached | Rule::LibmemcachedUnweighted | Rule::RjKetama => u64::from(owner),
            Rule::WholeNames => 0,
        };
        (rank, name)
    };
    for equals in points.chunk_by_mut(|a, b| a.0 == b.0).filter(|equals| equals.len() > 1) {
        equals.sort_by_cached_key(rank);
    }
    points
}

impl Lookup {
    fn new(settings: &Settings, servers: &Servers, tokens: &[Vec<u128>]) -> Self {
        match settings.bits {
            ..=64 => Self::Narrow(sorted(settings, servers, tokens)),
            _ => Self::Wide(sorted(settings, servers, tokens)),
        }
    }

    fn slot(&self, hashing: &Hashing, key: Key<'_>) -> Result<usize, Invalid> {
        Ok(match self {
            Self::Narrow(points) => points.slot(hashing.one(key)?),
            Self::Wide(points) => points.slot(hashing.one(key)?),
        })
    }

    fn owners(&self) -> &[u32] {
        match self {
            Self::Narrow(points) => points.owners(),
            Self::Wide(points) => points.owners(),
        }
    }
}

fn sorted<W: Word>(settings: &Settings, servers: &Servers, tokens: &[Vec<u128>]) -> Points<W> {
    let last = |token| {
        let at = W::at(token, settings.bits);
        // Under this rule, a key at exactly the token's position belongs to the next virtual node.
        if settings.rule.passes_equals() { at.before() } else { at.last(settings.bits) }
    };
    let points = in_order(settings, servers, tokens, last);
    let points: Vec<_> = points.into_iter().map(|(last, owner, _)| Point { last, owner }).collect();
    Points::new(&points)
}

fn rows<W: Word>(
    points: &Points<W>,
    hashing: &Hashing,
    keys: &Keys<'_>,
    from: usize,
    walk: &Walk<'_>,
    out: &mut [i32],
) -> Result<(), Invalid> {
    let mut hashes = [W::MAX; BLOCK];
    let mut from = from;
    for out in out.chunks_mut(BLOCK * walk.count) {
        let hashes = &mut hashes[..out.len() / walk.count];
        hashing.block(keys, from, hashes)?;
        for (row, hash) in out.chunks_mut(walk.count).zip(&*hashes) {
            for (cell, server) in row.iter_mut().zip(walk.from(points.slot(*hash))) {
                *cell = server as i32;
            }
        }
        from += hashes.len();
    }
    Ok(())
}

/// Computes preference lists by walking clockwise around a ring and collecting distinct servers.
#[derive(Clone, Debug)]
pub struct Walk<'a> {
    owners: &'a [u32],
    count: usize,
    /// The rack index of each server. Empty if racks are ignored.
    rack_of: &'a [u32],
    racks: usize,
}

impl<'a> Walk<'a> {
    /// Prepares lists of `count` servers that ignore racks. `owners` must not be empty.
    pub(super) fn without_racks(owners: &'a [u32], count: usize) -> Self {
        Self { owners, count, rack_of: &[], racks: 0 }
    }

    /// Returns the preference list that starts at the virtual node with index `slot`.
    pub fn from(&self, slot: usize) -> Vec<u32> {
        let mut list: Vec<u32> = Vec::with_capacity(self.count);
        let mut racks: Vec<u32> = Vec::new();
        // As with Cassandra's `acceptableRackRepeats`: if there are too few racks, the first servers found in
        // repeated racks fill the remaining entries.
        let mut repeats = self.count.saturating_sub(self.racks);
        let slot = slot % self.owners.len();
        for owner in self.owners[slot..].iter().chain(&self.owners[..slot]) {
            if list.len() == self.count {
                break;
            }
            if list.contains(owner) {
                continue;
            }
            match self.rack_of.get(*owner as usize) {
                Some(rack) if racks.contains(rack) => {
                    if repeats == 0 {
                        continue;
                    }
                    repeats -= 1;
                }
                Some(rack) => racks.push(*rack),
                None => {}
            }
            list.push(*owner);
        }
        list
    }
}
