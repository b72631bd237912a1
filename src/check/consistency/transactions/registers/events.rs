//! Models transactions as events on totally ordered chains (see `chains.rs`), and defines the inference rules
//! for their order at each level. Below, `so` is session order.
//!
//! | level | events of a transaction | `so`, `wr` | `ww` | `rw` |
//! |---|---|---|---|---|
//! | serializable | one | event to event | event to event | event to event |
//! | snapshot isolation | begin, commit | commit to begin | commit to begin | begin to commit |
//! | prefix | begin, commit | commit to begin | commit to commit | begin to commit |
//!
//! A cycle of events then corresponds to a cycle of `so ∪ wr ∪ ww ∪ rw`, of `(so ∪ wr ∪ ww) ; rw?` and of
//! `((so ∪ wr) ; rw?) ∪ ww`, respectively. An `rw` edge ends at a commit, and no `rw` edge starts there.
use super::graph::{Edge, Reason};
use super::reads_from::INITIAL;
use super::txns::{Chunk, Txns};
use crate::consistency::history::{History, NEVER};

/// The events that represent a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// A single event, for serializability.
    Whole,
    /// A begin and a commit, where writers of the same key must not overlap, for snapshot isolation.
    Snapshot,
    /// A begin and a commit, where only the commits of writers are ordered, for prefix consistency.
    Prefix,
}

impl Shape {
    /// Returns the number of events per transaction.
    pub(super) fn width(self) -> u32 {
        if self == Self::Whole { 1 } else { 2 }
    }

    /// Returns the event at which a transaction reads.
    pub(super) fn begin(self, txn: u32) -> u32 {
        txn * self.width()
    }

    /// Returns the event at which a transaction writes.
    pub(super) fn commit(self, txn: u32) -> u32 {
        txn * self.width() + self.width() - 1
    }

    /// Returns the event of `txn` that must follow the commit of an earlier writer of the same key.
    pub(super) fn overwrite(self, txn: u32) -> u32 {
        if self == Self::Prefix { self.commit(txn) } else { self.begin(txn) }
    }

    /// Returns whether an event is a begin, and whether it is a commit.
    fn roles(self, event: u32) -> (bool, bool) {
        if self == Self::Whole { (true, true) } else { (event.is_multiple_of(2), !event.is_multiple_of(2)) }
    }

    /// Returns the number of transactions that commit within the first `events` events of a chain.
    fn committed(self, events: u32) -> u32 {
        events / self.width()
    }

    /// Given that the first `events` events of a chain precede a writer's commit, returns the number of the
    /// chain's transactions that cannot follow that writer in version order.
    fn overwritten(self, events: u32) -> u32 {
        if self == Self::Snapshot { events.div_ceil(2) } else { self.committed(events) }
    }
}

/// The events of all transactions, arranged in chains.
pub(super) struct Events<'a> {
    pub txns: &'a Txns,
    pub shape: Shape,
    /// The chain of each event. The last chain has the real-time barriers, if the model needs them.
    pub chain: Vec<u32>,
    /// The first event of each chain.
    pub first: Vec<u32>,
}

impl<'a> Events<'a> {
    pub(super) fn new(txns: &'a Txns, shape: Shape) -> Self {
        let width = shape.width();
        let chain = txns.session.iter().flat_map(|it| std::iter::repeat_n(*it, width as usize)).collect();
        let first = txns.first[..txns.sessions_len()].iter().map(|it| it * width).collect();
        Self { txns, shape, chain, first }
    }

    /// Returns the number of events.
    pub(super) fn len(&self) -> usize {
        self.chain.len()
    }

    /// Returns the index of an event within its chain.
    pub(super) fn index_in_chain(&self, event: u32) -> u32 {
        event - self.first[self.chain[event as usize] as usize]
    }

    /// Returns the transaction of an event, or `None` for a real-time barrier.
    pub(super) fn txn(&self, event: u32) -> Option<u32> {
        let txn = event / self.shape.width();
        ((txn as usize) < self.txns.len()).then_some(txn)
    }

    /// Returns the edges that are known from the start, except those along chains.
    pub(super) fn known(&self) -> Vec<Edge> {
        let mut edges = vec![];
        for reader in 0..self.txns.len() as u32 {
            let to = self.shape.begin(reader);
            for read in self.txns.reads_of(reader).iter().filter(|it| it.version != INITIAL) {
                let from = self.shape.commit(self.txns.writes[read.version as usize].txn);
                edges.push(Edge { from, to, why: Reason::Wr, about: read.version, because: (from, to) });
            }
        }
        self.add_initial(&mut edges);
        edges
    }

    /// Adds the `rw` edges from readers of an initial value to the writers of its key. One edge from the last
    /// such reader of each session to the first writer of each session suffices.
    fn add_initial(&self, edges: &mut Vec<Edge>) {
        let mut latest = vec![(0, 0); self.txns.key.len()];
        let last = |txns: &Txns, session: u32| txns.first[session as usize]..txns.first[session as usize + 1];
        for session in 0..self.txns.sessions_len() as u32 {
            for reader in last(self.txns, session).rev() {
                for read in self.txns.reads_of(reader).iter().filter(|it| it.version == INITIAL) {
                    let entry = &mut latest[read.key as usize];
                    if entry.0 == session + 1 {
                        continue;
                    }
                    *entry = (session + 1, reader);
                    let from = self.shape.begin(reader);
                    for chunk in self.txns.chunks(read.key) {
                        let writers = self.txns.writers(*chunk).iter().map(|it| it.0);
                        for writer in writers.filter(|it| *it != reader).take(1) {
                            let to = self.shape.commit(writer);
                            edges.push(Edge {
                                from,
                                to,
                                why: Reason::Rw,
                                about: INITIAL,
                                because: (from, to),
                            });
                        }
                    }
                }
            }
        }
    }

    /// Adds real-time order, as a chain of barrier events that each lie between a response and the next
    /// invocation.
    pub(super) fn add_real_time(&mut self, history: &History, edges: &mut Vec<Edge>) {
        let mut times: Vec<(u32, bool, u32)> = vec![];
        for txn in 0..self.txns.len() as u32 {
            let row = self.txns.row[txn as usize] as usize;
            times.push((history.instant(history.invoked[row]), false, txn));
            if history.completed[row] != NEVER {
                times.push((history.instant(history.completed[row]), true, txn));
            }
        }
        times.sort_unstable();
        let (mut moment, mut after_response) = (None, false);
        let chain = self.first.len() as u32;
        for (_, is_response, txn) in times {
            if is_response && !after_response {
                if moment.is_none() {
                    self.first.push(self.len() as u32);
                }
                moment = Some(self.len() as u32);
                self.chain.push(chain);
            }
            after_response = is_response;
            let Some(moment) = moment else { continue };
            let (from, to) = match is_response {
                true => (self.shape.commit(txn), moment),
                false => (moment, self.shape.begin(txn)),
            };
            edges.push(Edge { from, to, why: Reason::RealTime, about: 0, because: (from, to) });
        }
    }

    /// Returns the `ww` edge that orders the writer `earlier` before the writer `later` of the same key.
    pub(super) fn overwrite(&self, earlier: u32, later: u32) -> (u32, u32) {
        (self.shape.commit(earlier), self.shape.overwrite(later))
    }

    /// Passes to `found` the edges that follow when the vector clock of `event` grows from `old` to `new`.
    /// For a writer t of x and another writer w of x, the rules are:
    ///
    /// - If w is visible to a reader of t's version, then w is an earlier writer than t.
    /// - If w cannot be a later writer than t, it is an earlier one, and all readers of w's version precede
    ///   t.
    ///
    /// It suffices to apply them to the last such w of each session.
    pub(super) fn infer(&self, event: u32, old: &[u32], new: &[u32], mut found: impl FnMut(Edge)) {
        let Some(txn) = self.txn(event) else { return };
        let (reads, writes) = self.shape.roles(event);
        if reads {
            self.infer_from_reads(event, txn, old, new, &mut found);
        }
        if writes {
            self.infer_from_writes(event, txn, old, new, &mut found);
        }
    }

    fn infer_from_reads(&self, event: u32, txn: u32, old: &[u32], new: &[u32], found: &mut impl FnMut(Edge)) {
        for read in self.txns.reads_of(txn).iter().filter(|it| it.version != INITIAL) {
            let writer = self.txns.writes[read.version as usize].txn;
            for chunk in self.txns.chunks(read.key) {
                let session = chunk.session as usize;
                if new[session] == old[session] {
                    continue;
                }
                let (old, new) = (self.shape.committed(old[session]), self.shape.committed(new[session]));
                let Some((seen, _)) = self.latest(*chunk, old, new, u32::MAX) else { continue };
                if seen != writer {
                    let (from, to) = self.overwrite(seen, writer);
                    let because = (self.shape.commit(seen), event);
                    found(Edge { from, to, why: Reason::Hidden, about: read.version, because });
                }
            }
        }
    }

    fn infer_from_writes(
        &self,
        event: u32,
        txn: u32,
        old: &[u32],
        new: &[u32],
        found: &mut impl FnMut(Edge),
    ) {
        let (first, own) = (self.txns.first_write(txn), self.txns.session[txn as usize]);
        for (number, write) in (first..).zip(self.txns.writes_of(txn)) {
            for chunk in self.txns.chunks(write.key) {
                let session = chunk.session as usize;
                if new[session] == old[session] {
                    continue;
                }
                let limit = if chunk.session == own { txn } else { u32::MAX };
                let (old, new) = (self.shape.overwritten(old[session]), self.shape.overwritten(new[session]));
                let Some((earlier, version)) = self.latest(*chunk, old, new, limit) else { continue };
                let (from, to) = self.overwrite(earlier, txn);
                let because = (self.shape.overwrite(earlier), event);
                found(Edge { from, to, why: Reason::Ordered, about: number, because });
                for reader in self.txns.readers(version).iter().filter(|it| **it != txn) {
                    let from = self.shape.begin(*reader);
                    found(Edge { from, to: event, why: Reason::Rw, about: version, because });
                }
            }
        }
    }

    /// Returns the last writer in `chunk` (the writers of one key in one session) whose index in its session
    /// is in `old..new` and whose number is below `limit`, as (transaction, write).
    fn latest(&self, chunk: Chunk, old: u32, new: u32, limit: u32) -> Option<(u32, u32)> {
        let first = self.txns.first[chunk.session as usize];
        let new = (first + new).min(limit);
        let writers = self.txns.writers(chunk);
        let count = match writers {
            [.., last] if last.0 < new => writers.len(),
            _ => writers.partition_point(|it| it.0 < new),
        };
        let last = *writers.get(count.checked_sub(1)?)?;
        (last.0 >= first + old).then_some(last)
    }
}
