//! Checks read committed, monotonic atomic view, read atomic and transactional causal consistency by
//! saturating the minimal commit order.
//!
//! The method is that of AWDIT (Møldrup and Pavlogiannis, PLDI 2025): a level holds if and only if the union
//! of session order, reads-from and the following edges is acyclic. If t3 reads x from t1, then another
//! writer t2 of x must precede t1 if:
//!
//! - t3 read from t2 earlier in program order (monotonic atomic view, which the paper calls read committed);
//! - t2 directly precedes t3 in session order or by reads-from (read atomic);
//! - t2 causally precedes t3 (transactional causal).
//!
//! It suffices to add the edge for the last such t2 of each session. Read committed needs no extra edges.
//!
//! Monotonic atomic view and read atomic take O(n^1.5) for n accesses, by iterating over the smaller of t2's
//! writes and t3's reads. Causal consistency takes O(n k) for k sessions, using vector clocks and, for each
//! reading session, a cursor into each list of writers.
use super::graph::{Edge, Graph, Links, Reason, Step};
use super::reads_from::INITIAL;
use super::txns::{Txns, Write};

/// The edges of the minimal commit order, and the result of sorting them.
pub(super) struct Saturated {
    pub edges: Vec<Edge>,
    /// A topological order, or a cycle.
    pub order: Result<Vec<u32>, Vec<Step>>,
}

impl Saturated {
    fn new(txns: &Txns, edges: Vec<Edge>) -> Self {
        let links = Links::new(txns.len(), &edges);
        let order = Graph { chain: &txns.session, edges: &edges, links: &links }.sort();
        Self { edges, order }
    }
}

/// Returns a `wr` edge for each read of a non-initial version.
pub(super) fn reads_from(txns: &Txns) -> Vec<Edge> {
    let mut edges = Vec::with_capacity(txns.reads.len());
    for txn in 0..txns.len() as u32 {
        for read in txns.reads_of(txn).iter().filter(|it| it.version != INITIAL) {
            let from = txns.writes[read.version as usize].txn;
            edges.push(Edge { from, to: txn, why: Reason::Wr, about: read.version, because: (from, txn) });
        }
    }
    edges
}

/// Returns the `rw` edge for a read of the initial value although `writer` was visible, which closes a cycle.
fn reads_initial(reader: u32, writer: u32) -> Edge {
    Edge { from: reader, to: writer, why: Reason::Rw, about: INITIAL, because: (writer, reader) }
}

/// Adds the edge that follows if `seen`, another writer of the key, is visible to the reader of `version`.
fn add_visible_writer(txns: &Txns, edges: &mut Vec<Edge>, seen: u32, reader: u32, version: u32) {
    if version == INITIAL {
        edges.push(reads_initial(reader, seen));
        return;
    }
    let writer = txns.writes[version as usize].txn;
    if seen != writer {
        edges.push(Edge {
            from: seen,
            to: writer,
            why: Reason::Hidden,
            about: version,
            because: (seen, reader),
        });
    }
}

/// An index of one transaction's reads by key, for intersecting them with the writes of other transactions.
struct ReadIndex {
    /// For each key, the reader (plus one) for which the entry is valid, and its first read of the key.
    first: Vec<(u32, u32)>,
    /// For each read of the reader, its next read of the same key, or 0 if there is none.
    next: Vec<u32>,
    /// For each transaction, the last reader (plus one) that was intersected with it.
    last_reader: Vec<u32>,
}

impl ReadIndex {
    fn new(txns: &Txns) -> Self {
        Self { first: vec![(0, 0); txns.key.len()], next: vec![], last_reader: vec![0; txns.len()] }
    }

    fn begin(&mut self, txns: &Txns, reader: u32) {
        let reads = txns.reads_of(reader);
        self.next.clear();
        self.next.resize(reads.len(), 0);
        for (i, read) in reads.iter().enumerate().rev() {
            let first = &mut self.first[read.key as usize];
            if first.0 == reader + 1 {
                self.next[i] = first.1;
            }
            *first = (reader + 1, i as u32);
        }
    }

    /// Returns the indices of the reader's reads of a key.
    fn reads(&self, reader: u32, key: u32) -> impl Iterator<Item = usize> + '_ {
        let first = self.first[key as usize];
        let mut index = (first.0 == reader + 1).then_some(first.1);
        std::iter::from_fn(move || {
            let now = index? as usize;
            index = Some(self.next[now]).filter(|next| *next != 0);
            Some(now)
        })
    }

    /// Calls `visit` with the index of each read of a key that `writer` also writes.
    fn each(&self, txns: &Txns, reader: u32, writer: u32, mut visit: impl FnMut(usize)) {
        let (reads, writes) = (txns.reads_of(reader), txns.writes_of(writer));
        let steps = writes.len().ilog2() as usize + 1;
        if writes.len() <= reads.len() * steps {
            writes.iter().flat_map(|write| self.reads(reader, write.key)).for_each(visit);
            return;
        }
        for (index, read) in reads.iter().enumerate() {
            if txns.write_to(writer, read.key).is_some() {
                visit(index);
            }
        }
    }
}

/// Checks read committed. If versions follow the commit order, `ww` edges add no cycle, so only `wr` edges
/// are needed.
pub(super) fn read_committed(txns: &Txns) -> Saturated {
    Saturated::new(txns, reads_from(txns))
}

/// Checks monotonic atomic view.
pub(super) fn monotonic(txns: &Txns) -> Saturated {
    let mut edges = reads_from(txns);
    let mut read_index = ReadIndex::new(txns);
    for reader in 0..txns.len() as u32 {
        let reads = txns.reads_of(reader);
        if reads.len() < 2 {
            continue;
        }
        read_index.begin(txns, reader);
        for (index, read) in reads.iter().enumerate().filter(|it| it.1.version != INITIAL) {
            let seen = txns.writes[read.version as usize].txn;
            if std::mem::replace(&mut read_index.last_reader[seen as usize], reader + 1) == reader + 1 {
                continue;
            }
            read_index.each(txns, reader, seen, |later| {
                if later > index {
                    add_visible_writer(txns, &mut edges, seen, reader, reads[later].version);
                }
            });
        }
    }
    Saturated::new(txns, edges)
}

/// Checks read atomic.
pub(super) fn read_atomic(txns: &Txns) -> Saturated {
    let mut edges = reads_from(txns);
    let mut read_index = ReadIndex::new(txns);
    let mut latest = vec![(0, 0); txns.key.len()];
    for reader in 0..txns.len() as u32 {
        let (reads, session) = (txns.reads_of(reader), txns.session[reader as usize]);
        if reads.len() > 1 {
            read_index.begin(txns, reader);
        }
        for read in reads {
            let (of, writer) = latest[read.key as usize];
            if of == session + 1 {
                add_visible_writer(txns, &mut edges, writer, reader, read.version);
            }
            if read.version == INITIAL || reads.len() == 1 {
                continue;
            }
            let seen = txns.writes[read.version as usize].txn;
            if std::mem::replace(&mut read_index.last_reader[seen as usize], reader + 1) != reader + 1 {
                read_index.each(txns, reader, seen, |index| {
                    add_visible_writer(txns, &mut edges, seen, reader, reads[index].version);
                });
            }
        }
        for Write { key, .. } in txns.writes_of(reader) {
            latest[*key as usize] = (session + 1, reader);
        }
    }
    Saturated::new(txns, edges)
}

/// The vector clock of each transaction: for each session, the number of its transactions that causally
/// precede this one.
struct Clocks {
    sessions: usize,
    clock: Vec<u32>,
}

impl Clocks {
    fn new(txns: &Txns, order: &[u32]) -> Self {
        let sessions = txns.sessions_len();
        let mut clock = vec![0u32; sessions * txns.len()];
        for txn in order {
            let at = *txn as usize * sessions;
            let session = txns.session[*txn as usize] as usize;
            let previous = (*txn > txns.first[session]).then(|| *txn - 1);
            let sources = txns.reads_of(*txn).iter().filter(|it| it.version != INITIAL);
            let sources = sources.map(|it| txns.writes[it.version as usize].txn);
            let mut last = u32::MAX;
            for from in previous.into_iter().chain(sources) {
                let from_session = txns.session[from as usize] as usize;
                let index = from - txns.first[from_session];
                if from != last && (clock[at + from_session] <= index) {
                    let (row, source) = two_rows(&mut clock, at, from as usize * sessions, sessions);
                    row.iter_mut().zip(source).for_each(|(a, b)| *a = (*a).max(*b));
                    clock[at + from_session] = index + 1;
                }
                last = from;
            }
        }
        Self { sessions, clock }
    }

    fn of(&self, txn: u32) -> &[u32] {
        &self.clock[txn as usize * self.sessions..(txn as usize + 1) * self.sessions]
    }
}

/// Borrows two distinct rows of a table, the first one mutably.
pub(super) fn two_rows(table: &mut [u32], to: usize, from: usize, width: usize) -> (&mut [u32], &[u32]) {
    if to < from {
        let (low, high) = table.split_at_mut(from);
        (&mut low[to..to + width], &high[..width])
    } else {
        let (low, high) = table.split_at_mut(to);
        (&mut high[..width], &low[from..from + width])
    }
}

/// Checks transactional causal consistency.
pub(super) fn causal(txns: &Txns) -> Saturated {
    let known = Saturated::new(txns, reads_from(txns));
    let Ok(order) = &known.order else { return known };
    let clocks = Clocks::new(txns, order);
    let mut edges = known.edges;
    // A cursor for each chunk (the writers of one key in one session): the reading session (plus one) that
    // last used it, and the number of writers visible to that session.
    let mut seen = vec![(0, 0); txns.chunks_len()];
    for reader in 0..txns.len() as u32 {
        let session = txns.session[reader as usize];
        let clock = clocks.of(reader);
        for read in txns.reads_of(reader) {
            let source = (read.version != INITIAL).then(|| txns.writes[read.version as usize].txn);
            for (number, chunk) in txns.chunks_at(read.key) {
                let limit = txns.first[chunk.session as usize] + clock[chunk.session as usize];
                let entry = &mut seen[number];
                if entry.0 != session + 1 {
                    *entry = (session + 1, 0);
                }
                let writers = txns.writers(chunk);
                while writers.get(entry.1).is_some_and(|it| it.0 < limit) {
                    entry.1 += 1;
                }
                let Some((last, _)) = entry.1.checked_sub(1).map(|it| writers[it]) else { continue };
                let implied = source.is_some_and(|source| {
                    let before = clocks.of(source)[chunk.session as usize];
                    last - txns.first[chunk.session as usize] < before
                });
                if !implied {
                    add_visible_writer(txns, &mut edges, last, reader, read.version);
                }
            }
        }
    }
    Saturated::new(txns, edges)
}
