//! Checks monotonic atomic view, read atomic and transactional causal consistency with known version orders.
//!
//! Each level defines which transactions `t2` must be visible to a transaction `t3`. If `t3` reads a key from
//! `t1`, and a visible `t2` also writes that key, then `t2` must precede `t1`. With known versions this can
//! be checked directly.
use super::super::cycles;
use super::super::graph::{Dependencies, Dependency, Graph, Layout, Link, Part};
use super::super::{Exhausted, Meter};
use super::versions::Versions;
use crate::consistency::history::{History, NULL};

/// A violation: the transaction `by` read a version of a key although a newer one, written by `unseen`, had
/// to be visible to it.
#[derive(Clone, Debug)]
pub(super) struct Missed {
    by: u32,
    unseen: u32,
    cell: usize,
    /// The path from `unseen` to `by` that makes the write visible.
    path: Vec<Link>,
}

impl Missed {
    /// Returns the cycle that consists of the anti-dependency and the visibility path.
    pub(super) fn into_cycle(self, versions: &Versions) -> Vec<Link> {
        let key = versions.keys[self.cell];
        let mut cycle = vec![Link { from: self.by, to: self.unseen, kind: Dependency::ReadWrite, key }];
        cycle.extend(self.path);
        cycle
    }
}

/// For each key, the newest version that must be visible to the current transaction, with its writer.
struct Newest {
    entries: Vec<Entry>,
    /// For each transaction, the last round in which its writes were added.
    last_round: Vec<u32>,
    round: u32,
}

#[derive(Clone, Copy, Default)]
struct Entry {
    round: u32,
    version: u32,
    writer: u32,
    key: u32,
}

impl Newest {
    fn new(versions: &Versions) -> Self {
        let last_round = vec![0; versions.committed.len()];
        Self { entries: vec![Entry::default(); versions.cells()], last_round, round: 0 }
    }

    fn clear(&mut self) {
        self.round += 1;
    }

    /// Makes all writes of `writer` visible, and returns the number of steps taken. `key` is the key through
    /// which it became visible.
    fn add_writes(&mut self, history: &History, versions: &Versions, writer: u32, key: u32) -> u64 {
        let mut steps = 1;
        if std::mem::replace(&mut self.last_round[writer as usize], self.round) == self.round {
            return steps;
        }
        for (_, cell, version) in versions.writes(history, writer) {
            let entry = &mut self.entries[cell];
            if entry.round != self.round || entry.version < version {
                *entry = Entry { round: self.round, version, writer, key };
            }
            steps += 1;
        }
        steps
    }

    /// Returns a violation if `by` read `version` of a key although a newer one is visible.
    fn missed(&self, by: u32, cell: usize, version: u32, kind: Dependency) -> Option<Missed> {
        let entry = self.entries[cell];
        (entry.round == self.round && entry.version > version).then(|| {
            let link = Link { from: entry.writer, to: by, kind, key: entry.key };
            Missed { by, unseen: entry.writer, cell, path: vec![link] }
        })
    }
}

/// Checks monotonic atomic view: after reading from `t2`, a transaction must not read a version that `t2`
/// overwrote. The cost per reader is its reads plus the writes of the transactions that it reads from.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub(super) fn monotonic(
    history: &History,
    versions: &Versions,
    part: &Part,
    meter: &mut Meter<'_>,
) -> Result<Option<Missed>, Exhausted> {
    let mut newest = Newest::new(versions);
    for by in part.transactions() {
        newest.clear();
        for (_, cell, version) in versions.reads(history, *by) {
            let missed = newest.missed(*by, cell, version, Dependency::WriteRead);
            if missed.is_some() {
                return Ok(missed);
            }
            if let Some(source) = versions.writer(cell, version) {
                meter.spend(newest.add_writes(history, versions, source, versions.keys[cell]))?;
            }
        }
    }
    Ok(None)
}

/// Checks read atomic: a transaction must not read a version that was overwritten by a transaction from which
/// it also reads, or, with `keeps_sessions`, by an earlier transaction of its session. The cost is that of
/// [`monotonic`].
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub(super) fn read_atomic(
    history: &History,
    versions: &Versions,
    part: &Part,
    keeps_sessions: bool,
    meter: &mut Meter<'_>,
) -> Result<Option<Missed>, Exhausted> {
    let (mut own, mut others) = (Newest::new(versions), Newest::new(versions));
    for session in sessions(history, versions, part) {
        own.clear();
        for by in session {
            if !keeps_sessions {
                own.clear();
            }
            others.clear();
            for (_, cell, version) in versions.reads(history, by) {
                if let Some(source) = versions.writer(cell, version) {
                    meter.spend(others.add_writes(history, versions, source, versions.keys[cell]))?;
                }
            }
            for (_, cell, version) in versions.reads(history, by) {
                let missed = others.missed(by, cell, version, Dependency::WriteRead);
                let missed = missed.or_else(|| own.missed(by, cell, version, Dependency::Session));
                if missed.is_some() {
                    return Ok(missed);
                }
            }
            meter.spend(own.add_writes(history, versions, by, NULL))?;
        }
    }
    Ok(None)
}

/// Returns the transactions of a subgraph grouped by process, in session order.
fn sessions(history: &History, versions: &Versions, part: &Part) -> Vec<Vec<u32>> {
    let process = |transaction: u32| history.process[versions.committed.row(transaction)];
    let mut ordered: Vec<(u32, u32)> = part.transactions().iter().map(|it| (process(*it), *it)).collect();
    ordered.sort_unstable();
    ordered.chunk_by(|one, other| one.0 == other.0).map(|it| it.iter().map(|(_, it)| *it).collect()).collect()
}

/// Partitions the transactions of a subgraph into chains, in which each transaction reads from its
/// predecessor.
fn chains(part: &Part, graph: &Graph, order: &[u32]) -> Vec<Vec<u32>> {
    const NONE: usize = usize::MAX;
    let mut chains: Vec<Vec<u32>> = vec![];
    let mut chain_of = vec![NONE; order.len()];
    for node in order {
        if chain_of[*node as usize] == NONE {
            chain_of[*node as usize] = chains.len();
            chains.push(vec![]);
        }
        let chain = chain_of[*node as usize];
        chains[chain].push(part.transactions()[*node as usize]);
        if let Some((next, _)) = graph.successors(*node).find(|it| chain_of[it.0 as usize] == NONE) {
            chain_of[next as usize] = chain;
        }
    }
    chains
}

const CAUSAL: Dependencies = Dependencies::of(&[Dependency::WriteRead, Dependency::Session]);

/// Number of sessions whose vector clock entries are computed in one pass.
const BLOCK: usize = 16;

/// A write. Writes sort by key and then by session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Write {
    cell: u32,
    session: u32,
    index: u32,
    version: u32,
    writer: u32,
}

/// Checks transactional causal consistency: no transaction may read a version that was overwritten in its
/// causal past.
///
/// Uses vector clocks, and takes O(n · k · log n) for k sessions and n transactions and accesses. Sessions
/// are processed in blocks, so that memory stays O(n). Without session order, chains of reads-from edges take
/// the place of sessions.
///
/// The subgraph must be acyclic without its `rw` links.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub(super) fn causal(
    history: &History,
    versions: &Versions,
    part: &Part,
    keeps_sessions: bool,
    meter: &mut Meter<'_>,
) -> Result<Option<Missed>, Exhausted> {
    let graph = Graph::new(&part.links, Layout::Single, CAUSAL);
    let order = graph.commit_order(&graph.components(meter)?);
    let sessions = match keeps_sessions {
        true => sessions(history, versions, part),
        false => chains(part, &graph, &order),
    };
    meter.afford((order.len() * BLOCK * 4) as u64)?;
    let local = |transaction: u32| part.transactions().binary_search(&transaction).unwrap_or_default();
    let mut lanes = vec![(0u32, 0u32); order.len()];
    for (lane, session) in sessions.iter().enumerate() {
        for (index, transaction) in session.iter().enumerate() {
            lanes[local(*transaction)] = (lane as u32, index as u32);
        }
    }
    let mut writes: Vec<Write> = vec![];
    for (i, writer) in part.transactions().iter().enumerate() {
        let (session, index) = lanes[i];
        let written = versions.writes(history, *writer);
        writes.extend(written.map(|(_, cell, version)| Write {
            cell: cell as u32,
            session,
            index,
            version,
            writer: *writer,
        }));
    }
    writes.sort_unstable();
    for block in (0..sessions.len() as u32).step_by(BLOCK) {
        let clocks = clocks(&graph, &order, &lanes, block, meter)?;
        for (i, by) in part.transactions().iter().enumerate() {
            for (_, cell, version) in versions.reads(history, *by) {
                meter.spend(1)?;
                let Some(newer) = newer(&writes, cell as u32, version, block, &clocks[i]) else { continue };
                let to = local(newer.writer) as u32;
                let path = cycles::path(part, CAUSAL, to, i as u32, meter)?.unwrap_or_default();
                return Ok(Some(Missed { by: *by, unseen: newer.writer, cell, path }));
            }
        }
    }
    Ok(None)
}

/// Returns for each transaction its vector clock entries for the `BLOCK` sessions starting at `block`. An
/// entry is the number of that session's transactions in its causal past. `lanes` has the (session, index) of
/// each transaction.
fn clocks(
    graph: &Graph,
    order: &[u32],
    lanes: &[(u32, u32)],
    block: u32,
    meter: &mut Meter<'_>,
) -> Result<Vec<[u32; BLOCK]>, Exhausted> {
    let mut clocks = vec![[0; BLOCK]; order.len()];
    for node in order {
        let mut clock = clocks[*node as usize];
        let (lane, index) = lanes[*node as usize];
        if (block..block + BLOCK as u32).contains(&lane) {
            clock[(lane - block) as usize] = index + 1;
        }
        for (next, _) in graph.successors(*node) {
            meter.spend(1)?;
            for (successor_entry, entry) in clocks[next as usize].iter_mut().zip(clock) {
                *successor_entry = entry.max(*successor_entry);
            }
        }
    }
    Ok(clocks)
}

/// Returns a write to the key that is in the causal past given by `clock` and is newer than `version`.
fn newer(writes: &[Write], cell: u32, version: u32, block: u32, clock: &[u32; BLOCK]) -> Option<Write> {
    let begin = writes.partition_point(|it| (it.cell, it.session) < (cell, block));
    let end = writes.partition_point(|it| (it.cell, it.session) < (cell, block + BLOCK as u32));
    let mut rest = &writes[begin..end];
    while let Some(first) = rest.first() {
        let (lane, others) = rest.split_at(rest.partition_point(|it| it.session == first.session));
        rest = others;
        let seen = lane.partition_point(|it| it.index < clock[(first.session - block) as usize]);
        // Versions increase along a session, so its last write in the causal past is the newest.
        let last = seen.checked_sub(1).map(|at| lane[at]).filter(|it| it.version > version);
        if last.is_some() {
            return last;
        }
    }
    None
}
