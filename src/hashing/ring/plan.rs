//! Rebalancing plans: the data transfers needed when the servers of a ring change.
//!
//! The virtual nodes of the old and the new ring together divide the ring into arcs. All keys in an arc have
//! the same replicas before the change, and the same replicas after it. Each new replica of an arc receives a
//! copy. The source is a replica that gives up the arc, if there is one, and otherwise the replica that has
//! sent the fewest bytes so far.
use std::collections::BTreeMap;

use distlab_sim::Invalid;

use super::hashring::{HashRing, Walk};
use super::keys::Keys;
use super::placement::Placement as _;
use super::servers::Error;

/// The positions from `first` clockwise to `last`, with the index of the virtual node that owns them in the
/// old ring (`before`) and in the new ring (`after`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Arc {
    first: u128,
    last: u128,
    before: usize,
    after: usize,
}

/// A transfer of the keys in a range of ring positions from one server to another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Transfer {
    /// The first ring position of the range.
    pub first: u128,
    /// The last position, inclusive. It is below `first` if the range wraps around zero.
    pub last: u128,
    /// Index of the sending server in [`Moves::nodes`].
    pub source: u32,
    /// Index of the receiving server in [`Moves::nodes`].
    pub target: u32,
    /// Size of the transfer in bytes.
    pub bytes: u64,
    /// Number of the range's old replicas that have not failed.
    pub survivors: u32,
}

/// The transfers needed to go from one ring to another.
#[derive(Clone, Debug, PartialEq)]
pub struct Moves {
    /// Names of the old ring's servers, followed by those of the added servers.
    pub nodes: Vec<String>,
    /// The transfers, in ring order.
    pub transfers: Vec<Transfer>,
    /// Bytes of data whose replicas have all failed.
    pub lost_bytes: u64,
}

/// The data stored on the ring, which determines the sizes of transfers.
#[derive(Clone, Copy, Debug)]
pub enum Content<'a> {
    /// This many bytes in total, spread evenly over the ring.
    Even(u64),
    /// Explicit keys, and the size in bytes of each key's data.
    Keys(&'a Keys<'a>, &'a [u64]),
}

/// Options of a rebalancing plan.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// The replication factor: the number of servers that hold each key.
    pub copies: usize,
    /// If `true`, replicas are placed in different racks where possible.
    pub racks_apart: bool,
    /// Names of old servers that have failed and cannot be the source of a transfer.
    pub lost: &'a [String],
}

/// Computes the transfers needed to move the data from ring `before` to ring `after`.
pub fn moves(
    before: &HashRing,
    after: &HashRing,
    content: Content<'_>,
    options: &Options<'_>,
) -> Result<Moves, Error> {
    let (old, new) = (before.settings(), after.settings());
    if (old.bits, old.hash, old.decimal) != (new.bits, new.hash, new.decimal) {
        let given = format!("{} of {} bits", new.hash, new.bits);
        return Err(Invalid::new("after", given, "a ring with the same bits and hash").into());
    }
    let arcs = arcs(before, after);
    let bytes = bytes(&arcs, before, content)?;
    // This bound ensures that no sum of transfer sizes overflows.
    let all: u128 = bytes.iter().map(|it| u128::from(*it)).sum::<u128>() * options.copies as u128;
    if all > u128::from(u64::MAX) {
        return Err(Invalid::new("bytes", all, "less than 2^64 bytes over all replicas").into());
    }
    let walks =
        (before.walk(options.copies, options.racks_apart)?, after.walk(options.copies, options.racks_apart)?);
    let mut nodes: Vec<String> = before.servers().all().iter().map(|it| it.name.clone()).collect();
    let known: BTreeMap<String, u32> = nodes.iter().cloned().zip(0..).collect();
    let mut new_indices = Vec::new();
    for server in after.servers().all() {
        new_indices.push(known.get(&server.name).copied().unwrap_or_else(|| {
            nodes.push(server.name.clone());
            nodes.len() as u32 - 1
        }));
    }
    let mut failed = vec![false; nodes.len()];
    for name in options.lost {
        failed[before.servers().number(name)?] = true;
    }
    let mut all =
        PlanBuilder { sent: vec![0; nodes.len()], open: BTreeMap::new(), transfers: Vec::new(), lost: 0 };
    for (arc, bytes) in arcs.iter().zip(bytes) {
        all.arc(arc, bytes, &walks, &new_indices, &failed);
    }
    Ok(Moves { nodes, transfers: all.transfers, lost_bytes: all.lost })
}

fn arcs(before: &HashRing, after: &HashRing) -> Vec<Arc> {
    let mask = u128::MAX >> (128 - before.settings().bits);
    let (old, new) = (before.lasts(), after.lasts());
    let mut lasts: Vec<u128> = old.iter().chain(&new).copied().collect();
    lasts.sort_unstable();
    lasts.dedup();
    let mut previous = lasts.last().copied().unwrap_or(0);
    let mut arcs = Vec::with_capacity(lasts.len());
    let (mut i, mut j) = (0, 0);
    for last in lasts {
        while i < old.len() && old[i] < last {
            i += 1;
        }
        while j < new.len() && new[j] < last {
            j += 1;
        }
        arcs.push(Arc { first: previous.wrapping_add(1) & mask, last, before: i, after: j });
        previous = last;
    }
    arcs
}

/// Returns the number of bytes stored in each arc. The results sum to the total.
fn bytes(arcs: &[Arc], ring: &HashRing, content: Content<'_>) -> Result<Vec<u64>, Error> {
    let bits = ring.settings().bits;
    match content {
        Content::Even(total) => {
            let mask = u128::MAX >> (128 - bits);
            let (mut upto, mut given) = (0.0, 0);
            let whole = libm::exp2(f64::from(bits));
            let mut part = |arc: &Arc| {
                upto += ((arc.last.wrapping_sub(arc.first) & mask) as f64 + 1.0) / whole;
                let all = ((total as f64 * upto).round() as u64).clamp(given, total);
                all - std::mem::replace(&mut given, all)
            };
            Ok(arcs.iter().map(&mut part).collect())
        }
        Content::Keys(keys, sizes) => {
            if keys.len() != sizes.len() {
                return Err(Invalid::new("sizes", sizes.len(), "one for every key").into());
            }
            let mut bytes = vec![0u64; arcs.len()];
            let mut positions = vec![0; keys.len()];
            ring.positions(keys, 0, &mut positions)?;
            for (position, size) in positions.iter().zip(sizes) {
                let arc = arcs.partition_point(|it| it.last < *position) % arcs.len();
                bytes[arc] = bytes[arc]
                    .checked_add(*size)
                    .ok_or_else(|| Invalid::new("sizes", size, "less than 2^64 bytes in total"))?;
            }
            Ok(bytes)
        }
    }
}

struct PlanBuilder {
    /// Bytes sent by each server so far.
    sent: Vec<u64>,
    /// For each `(source, target)` pair, the index of its latest transfer.
    open: BTreeMap<(u32, u32), usize>,
    transfers: Vec<Transfer>,
    lost: u64,
}

impl PlanBuilder {
    fn arc(
        &mut self,
        arc: &Arc,
        bytes: u64,
        walks: &(Walk<'_>, Walk<'_>),
        new_indices: &[u32],
        failed: &[bool],
    ) {
        let old = walks.0.from(arc.before);
        let new: Vec<u32> = walks.1.from(arc.after).iter().map(|it| new_indices[*it as usize]).collect();
        let alive: Vec<u32> = old.iter().copied().filter(|it| !failed[*it as usize]).collect();
        if alive.is_empty() {
            self.lost += bytes;
            return;
        }
        let mut releasing: Vec<u32> = alive.iter().copied().filter(|it| !new.contains(it)).rev().collect();
        // A new server that reuses the name of a failed one has no data, so it needs a copy too.
        for target in new.iter().copied().filter(|it| !old.contains(it) || failed[*it as usize]) {
            let least = alive.iter().copied().min_by_key(|it| self.sent[*it as usize]);
            let Some(source) = releasing.pop().or(least) else { continue };
            self.sent[source as usize] += bytes;
            self.push(Transfer {
                first: arc.first,
                last: arc.last,
                source,
                target,
                bytes,
                survivors: alive.len() as u32,
            });
        }
    }

    /// Appends a transfer, or merges it into the previous one between the same servers if their ranges are
    /// adjacent and have the same number of surviving replicas.
    fn push(&mut self, next: Transfer) {
        let latest = self.open.entry((next.source, next.target)).or_insert(usize::MAX);
        if let Some(open) = self.transfers.get_mut(*latest)
            && open.last.wrapping_add(1) == next.first
            && open.survivors == next.survivors
        {
            open.last = next.last;
            open.bytes += next.bytes;
            return;
        }
        *latest = self.transfers.len();
        self.transfers.push(next);
    }
}

/// The priority order of transfers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Fewest surviving replicas first, then largest first.
    Endangered,
    /// Largest first.
    Largest,
    /// In ring order.
    Ring,
}

/// Schedules the transfers, and returns the start and end time of each in seconds.
///
/// A server sends at most one transfer at a time and receives at most one at a time. `send` and `receive`
/// hold each server's bandwidth in bytes per second. The schedule is greedy: a transfer starts as soon as
/// both of its servers are free. Once `keep_going` returns `false`, the result is incomplete.
pub fn schedule(
    transfers: &[Transfer],
    order: Order,
    send: &[f64],
    receive: &[f64],
    keep_going: &dyn Fn() -> bool,
) -> Vec<(f64, f64)> {
    let mut rank: Vec<usize> = (0..transfers.len()).collect();
    let largest = |it: &usize| (std::cmp::Reverse(transfers[*it].bytes), *it);
    match order {
        Order::Endangered => rank.sort_by_key(|it| (transfers[*it].survivors, largest(it))),
        Order::Largest => rank.sort_by_key(largest),
        Order::Ring => {}
    }
    // Pending transfers for each `(source, target)` pair, with the highest priority last.
    let mut waiting: BTreeMap<(u32, u32), Vec<usize>> = BTreeMap::new();
    let mut priority = vec![0; transfers.len()];
    for (i, transfer) in rank.iter().enumerate().rev() {
        priority[*transfer] = i;
        let Transfer { source, target, .. } = transfers[*transfer];
        waiting.entry((source, target)).or_default().push(*transfer);
    }
    let mut times = vec![(0.0, 0.0); transfers.len()];
    let (mut sending, mut receiving) = (vec![false; send.len()], vec![false; send.len()]);
    let mut running: Vec<(f64, usize)> = Vec::new();
    let mut now = 0.0;
    while keep_going() {
        let idle = waiting
            .iter()
            .filter(|((source, target), _)| !sending[*source as usize] && !receiving[*target as usize]);
        let mut heads: Vec<usize> = idle.filter_map(|(_, queue)| queue.last().copied()).collect();
        heads.sort_unstable_by_key(|it| priority[*it]);
        for transfer in heads {
            let Transfer { source, target, bytes, .. } = transfers[transfer];
            let (source, target) = (source as usize, target as usize);
            if sending[source] || receiving[target] {
                continue;
            }
            (sending[source], receiving[target]) = (true, true);
            let stop = now + bytes as f64 / send[source].min(receive[target]);
            times[transfer] = (now, stop);
            running.push((stop, transfer));
            let key = (source as u32, target as u32);
            if let Some(queue) = waiting.get_mut(&key) {
                queue.pop();
                if queue.is_empty() {
                    waiting.remove(&key);
                }
            }
        }
        let Some(next) = running.iter().map(|it| it.0).reduce(f64::min) else { break };
        now = next;
        running.retain(|(stop, transfer)| {
            if *stop <= now {
                sending[transfers[*transfer].source as usize] = false;
                receiving[transfers[*transfer].target as usize] = false;
            }
            *stop > now
        });
    }
    times
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::*;
    use crate::ring::hashring::Settings;
    use crate::ring::tokens::Rule;
    use crate::ring::{Hash, Key, Server};

    fn ring(rule: Rule, bits: u32, vnodes: u32, names: &[&str]) -> HashRing {
        let settings = Settings { bits, hash: Hash::Xxh3, vnodes, rule, seed: 0, decimal: false };
        let rack = |i: usize| Some(format!("r{}", i % 3));
        let server = |(i, it): (usize, &&str)| Server { rack: rack(i), ..Server::new(*it) };
        HashRing::new(settings, names.iter().enumerate().map(server).collect()).unwrap()
    }

    fn options(copies: usize) -> Options<'static> {
        Options { copies, racks_apart: false, lost: &[] }
    }

    #[test]
    fn successor_receives_the_range_of_a_removed_server() {
        let before = ring(Rule::Even, 9, 1, &["A", "B", "C", "D"]);
        let mut after = before.clone();
        after.remove(&["B".into()]).unwrap();
        let plan = moves(&before, &after, Content::Even(512), &options(1)).unwrap();
        let only = Transfer { first: 1, last: 128, source: 1, target: 2, bytes: 128, survivors: 1 };
        assert_eq!((plan.transfers, plan.lost_bytes), (vec![only], 0));
        let lost = Options { lost: &["B".into()], ..options(1) };
        let plan = moves(&before, &after, Content::Even(512), &lost).unwrap();
        assert_eq!((plan.transfers.len(), plan.lost_bytes), (0, 128));
        let lost = Options { lost: &["B".into()], ..options(2) };
        let plan = moves(&before, &after, Content::Even(512), &lost).unwrap();
        let found: Vec<_> =
            plan.transfers.iter().map(|it| (it.source, it.target, it.bytes, it.survivors)).collect();
        // A's range lost its replica on B and is copied to C. B's range survives on C and is copied to D.
        assert_eq!((found, plan.lost_bytes), (vec![(0, 2, 128, 1), (2, 3, 128, 1)], 0));
    }

    /// Compares the plan with a reference that computes the replicas of each key separately.
    #[test]
    fn plan_copies_each_key_to_exactly_its_new_replicas() {
        for seed in 0..60 {
            let mut rng = Rng::stream(seed, Purpose::Hashing, 9, 0);
            let bits = [6, 20, 64, 128][rng.below(4) as usize];
            let before = ring(Rule::Hashed, bits, 1 + rng.below(6) as u32, &["a", "b", "c", "d", "e"]);
            let mut after = before.clone();
            after.add(vec![Server::new("x"), Server::new("y")]).unwrap();
            after.remove(&[["a", "b", "y"][rng.below(3) as usize].into()]).unwrap();
            let copies = 1 + rng.below(3) as usize;
            let keys: Vec<u64> = (0..200).map(|_| rng.next_u64()).collect();
            let column = Keys::Ints { bits: &keys, signed: false };
            let options = Options { racks_apart: rng.below(2) == 0, ..options(copies) };
            let plan = moves(&before, &after, Content::Keys(&column, &[1; 200]), &options).unwrap();
            let name = |ring: &HashRing, it: &u32| ring.servers().all()[*it as usize].name.clone();
            let mut total = 0;
            for key in keys {
                let key: Key<'_> = key.into();
                let position = before.position(key).unwrap();
                let list = |ring: &HashRing| -> Vec<String> {
                    let list = ring.preference(key, copies, options.racks_apart).unwrap();
                    list.iter().map(|it| name(ring, it)).collect()
                };
                let (old, new) = (list(&before), list(&after));
                let covers = |it: &&Transfer| match it.first <= it.last {
                    true => (it.first..=it.last).contains(&position),
                    false => position >= it.first || position <= it.last,
                };
                let found: Vec<_> = plan.transfers.iter().filter(covers).collect();
                let mut targets: Vec<_> =
                    found.iter().map(|it| plan.nodes[it.target as usize].clone()).collect();
                let mut lacking: Vec<_> = new.into_iter().filter(|it| !old.contains(it)).collect();
                targets.sort();
                lacking.sort();
                assert_eq!(targets, lacking, "seed {seed}");
                assert!(found.iter().all(|it| old.contains(&plan.nodes[it.source as usize])), "seed {seed}");
                total += lacking.len() as u64;
            }
            assert_eq!(plan.transfers.iter().map(|it| it.bytes).sum::<u64>(), total, "seed {seed}");
        }
    }

    #[test]
    fn schedule_has_no_conflicts_and_no_needless_waits() {
        for seed in 0..200 {
            let mut rng = Rng::stream(seed, Purpose::Hashing, 8, 0);
            let transfer = |rng: &mut Rng| {
                let source = rng.below(5) as u32;
                let target = (source + 1 + rng.below(4) as u32) % 5;
                let (bytes, survivors) = (rng.below(100), 1 + rng.below(3) as u32);
                Transfer { first: 0, last: 0, source, target, bytes, survivors }
            };
            let transfers: Vec<_> = (0..rng.below(30)).map(|_| transfer(&mut rng)).collect();
            let rates = |rng: &mut Rng| (0..5).map(|_| 1.0 + rng.below(9) as f64).collect::<Vec<_>>();
            let (send, receive) = (rates(&mut rng), rates(&mut rng));
            for order in [Order::Endangered, Order::Largest, Order::Ring] {
                let times = schedule(&transfers, order, &send, &receive, &|| true);
                for (i, (a, (start, stop))) in transfers.iter().zip(&times).enumerate() {
                    let rate = send[a.source as usize].min(receive[a.target as usize]);
                    assert!((stop - start - a.bytes as f64 / rate).abs() < 1e-9);
                    let shares = |b: &Transfer| a.source == b.source || a.target == b.target;
                    let others =
                        transfers.iter().zip(&times).enumerate().filter(|(j, (b, _))| *j != i && shares(b));
                    let others: Vec<_> = others.map(|(_, (_, times))| *times).collect();
                    assert!(others.iter().all(|(s, e)| e <= start || s >= stop || s == e), "seed {seed}");
                    // A delayed transfer starts exactly when a conflicting transfer ends.
                    assert!(*start == 0.0 || others.iter().any(|(_, e)| e == start), "seed {seed}");
                }
            }
        }
    }
}
