//! The committed transactions as dense arrays, with numbered reads and writes.
//!
//! In this file, "session" means a [chain](super::chains). The two coincide if the model requires session
//! order.
use distlab_sim::Outcome;

use super::chains::Chains;
use super::reads_from::{FINAL, INITIAL, NOWHERE, ReadsFrom, group};
use crate::consistency::history::History;

/// Committed transactions, numbered session by session in session order.
pub(super) struct Txns {
    /// The row of each transaction.
    pub row: Vec<u32>,
    /// The session of each transaction.
    pub session: Vec<u32>,
    /// The first transaction of each session, followed by the total number of transactions.
    pub first: Vec<u32>,
    /// All external reads, by transaction, in program order.
    pub reads: Vec<Read>,
    read_starts: Vec<u32>,
    /// All final writes, by transaction, in program order.
    pub writes: Vec<Write>,
    write_starts: Vec<u32>,
    /// For each write, the last transaction of each session that read it, in ascending order.
    readers: Vec<u32>,
    reader_starts: Vec<u32>,
    /// For each key, its writers in ascending order, as (transaction, write).
    writers: Vec<(u32, u32)>,
    chunks: Vec<Chunk>,
    chunk_starts: Vec<u32>,
    /// The value ID of each key in the history.
    pub key: Vec<u32>,
    /// Whether the chains are built from reads-from edges, so that each transaction reads from its
    /// predecessor.
    pub are_readers: bool,
}

/// An external read: of another transaction's write, or of the initial value.
#[derive(Clone, Copy)]
pub(super) struct Read {
    /// The index of the key.
    pub key: u32,
    /// The index of the write that it reads from, or [`INITIAL`].
    pub version: u32,
    /// The index of the access in the history.
    pub access: u32,
}

/// The last write of a transaction to a key.
#[derive(Clone, Copy)]
pub(super) struct Write {
    /// The index of the key.
    pub key: u32,
    /// The writing transaction.
    pub txn: u32,
    /// The index of the access in the history.
    pub access: u32,
}

/// The writers of one key within one session.
#[derive(Clone, Copy)]
pub(super) struct Chunk {
    /// The session (chain) of these writers.
    pub session: u32,
    start: u32,
    end: u32,
}

impl Txns {
    /// Collects the committed transactions: those that are `ok`, and the indeterminate ones that an `ok`
    /// transaction read from.
    pub(super) fn new(history: &History, from: &ReadsFrom, chains: Chains<'_>) -> Self {
        let mut txns = Self::sessions(history, from, chains);
        let slots = txns.accesses(history, from);
        txns.link(&slots, from);
        txns.group_writers();
        txns.group_readers();
        txns
    }

    fn sessions(history: &History, from: &ReadsFrom, chains: Chains<'_>) -> Self {
        let mut taken: Vec<bool> = history.status.iter().map(|it| *it == Outcome::Ok).collect();
        for source in from.source.iter().filter(|it| **it < FINAL) {
            taken[from.row[*source as usize] as usize] = true;
        }
        let rows: Vec<u32> = (0..history.len() as u32).filter(|row| taken[*row as usize]).collect();
        let processes = history.names.processes.len();
        let (row, starts) = group(processes, &rows, |row| history.process[row as usize]);
        let mut sessions: Vec<Vec<u32>> = vec![];
        for process in 0..processes {
            let mut rows = row[starts[process] as usize..starts[process + 1] as usize].to_vec();
            if !rows.is_sorted_by_key(|row| history.invoked[*row as usize]) {
                rows.sort_by_key(|row| history.invoked[*row as usize]);
            }
            sessions.extend((!rows.is_empty()).then_some(rows));
        }
        let (mut first, mut session, mut row) = (vec![], Vec::with_capacity(row.len()), vec![]);
        for chain in chains.of(history, from, sessions) {
            session.resize(row.len() + chain.len(), first.len() as u32);
            first.push(row.len() as u32);
            row.extend(chain);
        }
        first.push(row.len() as u32);
        Self {
            row,
            session,
            first,
            reads: vec![],
            read_starts: vec![0],
            writes: vec![],
            write_starts: vec![0],
            readers: vec![],
            reader_starts: vec![],
            writers: vec![],
            chunks: vec![],
            chunk_starts: vec![],
            key: vec![],
            are_readers: matches!(chains, Chains::Readers),
        }
    }

    /// Collects the reads and writes, and returns the index of the write for each access. The versions of the
    /// reads are still access indices, until `link` converts them.
    fn accesses(&mut self, history: &History, from: &ReadsFrom) -> Vec<u32> {
        let mut slots = vec![NOWHERE; from.source.len()];
        let mut dense = vec![u32::MAX; history.names.values.len()];
        for txn in 0..self.row.len() {
            for index in history.accesses.range(self.row[txn] as usize) {
                let (source, access) = (from.source[index], index as u32);
                if source == NOWHERE {
                    continue;
                }
                let key = history.accesses.key[index];
                let dense = &mut dense[key as usize];
                if *dense == u32::MAX {
                    *dense = self.key.len() as u32;
                    self.key.push(key);
                }
                if source == FINAL {
                    slots[index] = self.writes.len() as u32;
                    self.writes.push(Write { key: *dense, txn: txn as u32, access });
                } else {
                    self.reads.push(Read { key: *dense, version: source, access });
                }
            }
            self.read_starts.push(self.reads.len() as u32);
            self.write_starts.push(self.writes.len() as u32);
        }
        slots
    }

    fn link(&mut self, slots: &[u32], from: &ReadsFrom) {
        debug_assert_eq!(slots.len(), from.source.len());
        for read in self.reads.iter_mut().filter(|it| it.version != INITIAL) {
            read.version = slots[read.version as usize];
        }
    }

    fn group_writers(&mut self) {
        let all: Vec<u32> = (0..self.writes.len() as u32).collect();
        let (sorted, starts) = group(self.key.len(), &all, |it| self.writes[it as usize].key);
        self.writers = sorted.iter().map(|it| (self.writes[*it as usize].txn, *it)).collect();
        self.chunk_starts = vec![0];
        for key in 0..self.key.len() {
            let (mut start, end) = (starts[key], starts[key + 1]);
            while start < end {
                let session = self.session[self.writers[start as usize].0 as usize];
                let same = self.writers[start as usize..end as usize]
                    .partition_point(|it| it.0 < self.first[session as usize + 1]);
                self.chunks.push(Chunk { session, start, end: start + same as u32 });
                start += same as u32;
            }
            self.chunk_starts.push(self.chunks.len() as u32);
        }
    }

    fn group_readers(&mut self) {
        let mut of_read = vec![0; self.reads.len()];
        for txn in 0..self.row.len() {
            let range = self.read_starts[txn] as usize..self.read_starts[txn + 1] as usize;
            of_read[range].fill(txn as u32);
        }
        let all: Vec<u32> =
            (0..self.reads.len() as u32).filter(|it| self.reads[*it as usize].version != INITIAL).collect();
        let (sorted, starts) = group(self.writes.len(), &all, |it| self.reads[it as usize].version);
        self.reader_starts = vec![0];
        for write in 0..self.writes.len() {
            let begin = self.readers.len();
            for read in &sorted[starts[write] as usize..starts[write + 1] as usize] {
                let reader = of_read[*read as usize];
                let session = self.session[reader as usize];
                match self.readers[begin..].last_mut() {
                    Some(last) if self.session[*last as usize] == session => *last = reader,
                    _ => self.readers.push(reader),
                }
            }
            self.reader_starts.push(self.readers.len() as u32);
        }
    }

    /// Returns the number of transactions.
    pub(super) fn len(&self) -> usize {
        self.row.len()
    }

    /// Returns the number of sessions.
    pub(super) fn sessions_len(&self) -> usize {
        self.first.len() - 1
    }

    /// Returns the external reads of a transaction.
    pub(super) fn reads_of(&self, txn: u32) -> &[Read] {
        &self.reads[self.read_starts[txn as usize] as usize..self.read_starts[txn as usize + 1] as usize]
    }

    /// Returns the final writes of a transaction.
    pub(super) fn writes_of(&self, txn: u32) -> &[Write] {
        let range = self.write_starts[txn as usize] as usize..self.write_starts[txn as usize + 1] as usize;
        &self.writes[range]
    }

    /// Returns the index of the first write of a transaction.
    pub(super) fn first_write(&self, txn: u32) -> u32 {
        self.write_starts[txn as usize]
    }

    /// Returns the last transaction of each session that reads this write.
    pub(super) fn readers(&self, write: u32) -> &[u32] {
        let range =
            self.reader_starts[write as usize] as usize..self.reader_starts[write as usize + 1] as usize;
        &self.readers[range]
    }

    /// Returns the writers of a key, as one chunk for each session that writes it.
    pub(super) fn chunks(&self, key: u32) -> &[Chunk] {
        &self.chunks[self.chunk_starts[key as usize] as usize..self.chunk_starts[key as usize + 1] as usize]
    }

    /// Like [`chunks`](Self::chunks), but also returns the index of each chunk.
    pub(super) fn chunks_at(&self, key: u32) -> impl Iterator<Item = (usize, Chunk)> + '_ {
        let start = self.chunk_starts[key as usize] as usize;
        self.chunks(key).iter().enumerate().map(move |(i, chunk)| (start + i, *chunk))
    }

    /// Returns the total number of chunks.
    pub(super) fn chunks_len(&self) -> usize {
        self.chunks.len()
    }

    /// Returns the index of a transaction's write to a key, if there is one. Takes O(log sessions + log
    /// writers).
    pub(super) fn write_to(&self, txn: u32, key: u32) -> Option<u32> {
        let chunks = self.chunks(key);
        let chunk = chunks.binary_search_by_key(&self.session[txn as usize], |it| it.session).ok()?;
        let writers = self.writers(chunks[chunk]);
        writers.binary_search_by_key(&txn, |it| it.0).ok().map(|it| writers[it].1)
    }

    /// Returns the writers of a chunk in ascending order, as (transaction, write).
    pub(super) fn writers(&self, chunk: Chunk) -> &[(u32, u32)] {
        &self.writers[chunk.start as usize..chunk.end as usize]
    }
}
