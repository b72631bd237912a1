//! Matches the reads of transactions with writes, and finds the anomalies that need no order: internal
//! inconsistency, thin-air reads, aborted reads (G1a) and intermediate reads (G1b).
use distlab_sim::Outcome;

use crate::consistency::history::{Access, History, NULL};
use crate::consistency::{Error, Flaw};

/// Sentinel in `ReadsFrom::source` for a read that returned the initial value.
pub(super) const INITIAL: u32 = u32::MAX;
/// Sentinel in `ReadsFrom::source` for an access that involves no other transaction: a write that its own
/// transaction overwrites, a read of the transaction's own write, or a read that is unknown or not yet
/// matched.
pub(super) const NOWHERE: u32 = u32::MAX - 1;
/// Sentinel in `ReadsFrom::source` for the last write of a transaction to a key.
pub(super) const FINAL: u32 = u32::MAX - 2;

/// The reads-from relation of a history.
#[derive(Clone)]
pub(super) struct ReadsFrom {
    /// For each access, the access that wrote the value it read, or [`INITIAL`], [`NOWHERE`] or [`FINAL`].
    pub source: Vec<u32>,
    /// The row of each access.
    pub row: Vec<u32>,
    /// The reads that match several writes.
    pub choices: Vec<Choice>,
}

/// A read that matches several writes.
#[derive(Clone)]
pub(super) struct Choice {
    /// The index of the read access.
    pub access: u32,
    /// The matching writes, most likely first.
    pub candidates: Vec<u32>,
}

/// The reason why the reads could not be matched.
pub(super) enum Stop {
    Error(Error),
    Flaw(Box<Flaw>),
}

/// Finds the source of every read, with one pass over the accesses by row and one by key. Takes O(accesses +
/// values).
pub(super) fn resolve(history: &History) -> Result<ReadsFrom, Stop> {
    let count = history.accesses.key.len();
    let mut found = ReadsFrom { source: vec![NOWHERE; count], row: vec![0; count], choices: vec![] };
    let external = found.read_rows(history)?;
    found.read_keys(history, &external)?;
    Ok(found)
}

/// Normalizes the initial value to null.
fn normalize(history: &History, value: u32) -> u32 {
    if history.is_initial(value) { NULL } else { value }
}

impl ReadsFrom {
    /// Checks that each transaction reads its own writes. Returns the external reads and all writes.
    fn read_rows(&mut self, history: &History) -> Result<Vec<u32>, Stop> {
        let accesses = &history.accesses;
        let mut external = Vec::with_capacity(accesses.key.len());
        let mut own = vec![(0, 0); history.names.values.len()];
        for row in 0..history.len() {
            let ok = history.status[row] == Outcome::Ok;
            for index in accesses.range(row) {
                self.row[index] = row as u32;
                let own = &mut own[accesses.key[index] as usize];
                let own_write = (own.0 == row as u32 + 1).then_some(own.1);
                match (accesses.access[index], own_write) {
                    (Access::Write(_), previous) => {
                        if let Some(previous) = previous {
                            self.source[previous] = NOWHERE;
                        }
                        self.source[index] = FINAL;
                        *own = (row as u32 + 1, index);
                        external.push(index as u32);
                    }
                    (Access::Read(value), Some(write)) if ok => {
                        if normalize(history, value) != normalize(history, written(history, write)) {
                            return Err(internal(history, row, index, write));
                        }
                    }
                    (Access::Read(_), None) if ok => external.push(index as u32),
                    (Access::Read(_) | Access::ReadUnknown, _) => {}
                    (Access::ReadList(_) | Access::Append(_), _) => {
                        return Err(not_a_register(history, row, index));
                    }
                }
            }
        }
        Ok(external)
    }

    fn read_keys(&mut self, history: &History, external: &[u32]) -> Result<(), Stop> {
        let values = history.names.values.len();
        let (order, starts) = by_key(history, external);
        let mut writers = Writers { key: 0, first: vec![(0, 0); values], others: vec![], unknown: vec![] };
        let mut worst: Option<u32> = None;
        for key in 0..values {
            let group = &order[starts[key] as usize..starts[key + 1] as usize];
            writers.begin(key as u32);
            for access in group {
                if let Access::Write(value) = history.accesses.access[*access as usize] {
                    writers.add(self, history, normalize(history, value), *access);
                    if self.is_unknown(history, *access) {
                        writers.unknown.push(*access);
                    }
                }
            }
            for access in group {
                if let Access::Read(value) = history.accesses.access[*access as usize] {
                    let known = self.find(history, &writers, normalize(history, value), *access);
                    if !known && worst.is_none_or(|worst| *access < worst) {
                        worst = Some(*access);
                    }
                }
            }
        }
        self.choices.sort_by_key(|choice| choice.access);
        worst.map_or(Ok(()), |access| Err(self.unexplained(history, access as usize)))
    }

    /// Finds the source or the candidates of one read. Returns `false` if there is none.
    fn find(&mut self, history: &History, writers: &Writers, value: u32, read: u32) -> bool {
        let row = self.row[read as usize];
        let first = writers.get(value).filter(|it| self.is_readable(history, *it));
        let single = value != NULL && writers.others.is_empty() && writers.unknown.is_empty();
        if let Some(write) = first.filter(|it| single && self.row[*it as usize] != row) {
            self.source[read as usize] = write;
            return true;
        }
        let others = writers.others.iter().filter(|it| it.0 == value).map(|it| it.1);
        let mut candidates: Vec<u32> =
            first.into_iter().chain(others).filter(|it| self.row[*it as usize] != row).collect();
        let read_invoked = history.invoked[row as usize];
        candidates.sort_by_key(|it| {
            let invoked = history.invoked[self.row[*it as usize] as usize];
            (invoked > read_invoked, invoked.abs_diff(read_invoked))
        });
        if value == NULL {
            candidates.push(INITIAL);
        } else {
            let read_completed = history.completed[row as usize];
            let has_begun = |it: &&u32| history.invoked[self.row[**it as usize] as usize] <= read_completed;
            candidates.extend(writers.unknown.iter().filter(has_begun));
        }
        match candidates[..] {
            [] => return false,
            [only] => self.source[read as usize] = only,
            _ => self.choices.push(Choice { access: read, candidates }),
        }
        true
    }

    /// Returns `true` for a final write whose value is unknown, so that it may explain any read of its key.
    ///
    /// A read-modify-write without a response is recorded as a read of an unknown value, followed by a write
    /// of null.
    fn is_unknown(&self, history: &History, write: u32) -> bool {
        let (accesses, at) = (&history.accesses, write as usize);
        let row = self.row[at] as usize;
        history.status[row] == Outcome::Info
            && self.source[at] == FINAL
            && at > accesses.range(row).start
            && accesses.access[at - 1..=at] == [Access::ReadUnknown, Access::Write(NULL)]
            && accesses.key[at - 1] == accesses.key[at]
    }

    /// Returns `true` if other transactions may read this write: it is final, and its transaction did not
    /// abort.
    fn is_readable(&self, history: &History, write: u32) -> bool {
        let row = self.row[write as usize];
        self.source[write as usize] == FINAL && history.status[row as usize] != Outcome::Fail
    }

    fn rank(&self, history: &History, write: u32) -> u32 {
        let failed = history.status[self.row[write as usize] as usize] == Outcome::Fail;
        if failed { 0 } else { 1 + u32::from(self.source[write as usize] == FINAL) }
    }

    /// Builds the violation for a read that has no source.
    fn unexplained(&self, history: &History, read: usize) -> Stop {
        let (key, row) = (history.accesses.key[read], self.row[read]);
        let Access::Read(value) = history.accesses.access[read] else {
            unreachable!("only reads are explained")
        };
        let who = history.transaction_name(row);
        let what = format!("{who} reads {} = {}", history.show(key), history.show(value));
        let writes = (0..self.row.len()).filter(|it| {
            let same = |other| normalize(history, other) == normalize(history, value);
            history.accesses.key[*it] == key
                && matches!(history.accesses.access[*it], Access::Write(other) if same(other))
        });
        let rank = |it: &usize| self.rank(history, *it as u32) * 2 + u32::from(self.row[*it] != row);
        let Some(write) = writes.clone().max_by_key(rank) else {
            let reason = format!("{what}, which was never written{}.", history.type_hint(value));
            return flaw("thin-air read", reason, vec![row], vec![read as u32]);
        };
        let writer = self.row[write];
        let name = history.transaction_name(writer);
        let (anomaly, reason) = if writer == row {
            (
                "internal",
                format!("{what} before it writes that value, and no other transaction committed it."),
            )
        } else if history.status[writer as usize] == Outcome::Fail
            && writes.clone().any(|other| self.row[other] != writer)
        {
            ("G1a", format!("{what}, which only aborted transactions wrote, such as {name} (aborted read)."))
        } else if history.status[writer as usize] == Outcome::Fail {
            ("G1a", format!("{what}, which only {name} wrote, and {name} aborted (aborted read)."))
        } else {
            ("G1b", format!("{what}, which {name} wrote and then overwrote itself (intermediate read)."))
        };
        let rows = if writer == row { vec![row] } else { vec![row, writer] };
        let mut accesses = vec![read as u32, write as u32];
        accesses.extend(self.overwrites(history, write));
        flaw(anomaly, reason, rows, accesses)
    }

    /// Returns the next write of the same transaction to the same key.
    fn overwrites(&self, history: &History, write: usize) -> Option<u32> {
        let accesses = &history.accesses;
        let mut later = write + 1..accesses.range(self.row[write] as usize).end;
        let same = |it: &usize| accesses.key[*it] == accesses.key[write];
        later.find(|it| same(it) && matches!(accesses.access[*it], Access::Write(_))).map(|it| it as u32)
    }
}

/// An index from values to their writes, for one key at a time.
struct Writers {
    key: u32,
    /// For each value, the key (plus one) for which the entry is valid, and its best write. Final writes rank
    /// above intermediate ones, and those above aborted ones.
    first: Vec<(u32, u32)>,
    /// Further readable writes, as (value, write).
    others: Vec<(u32, u32)>,
    /// Writes of unknown values. They are also listed as writers of null.
    unknown: Vec<u32>,
}

impl Writers {
    fn begin(&mut self, key: u32) {
        self.key = key + 1;
        self.others.clear();
        self.unknown.clear();
    }

    fn add(&mut self, from: &ReadsFrom, history: &History, value: u32, write: u32) {
        let entry = &mut self.first[value as usize];
        if entry.0 != self.key {
            *entry = (self.key, write);
            return;
        }
        let (old, new) = (from.rank(history, entry.1), from.rank(history, write));
        if new > old {
            entry.1 = write;
        } else if new == 2 {
            self.others.push((value, write));
        }
    }

    fn get(&self, value: u32) -> Option<u32> {
        let (key, write) = self.first[value as usize];
        (key == self.key).then_some(write)
    }
}

/// Sorts accesses by key. Returns them with the start offset of each key.
fn by_key(history: &History, external: &[u32]) -> (Vec<u32>, Vec<u32>) {
    group(history.names.values.len(), external, |access| history.accesses.key[access as usize])
}

/// Groups items with a stable counting sort. Returns them with the start offset of each group.
pub(super) fn group(groups: usize, items: &[u32], group: impl Fn(u32) -> u32) -> (Vec<u32>, Vec<u32>) {
    let mut starts = vec![0; groups + 1];
    for item in items {
        starts[group(*item) as usize + 1] += 1;
    }
    for i in 0..groups {
        starts[i + 1] += starts[i];
    }
    let mut next = starts.clone();
    let mut sorted = vec![0; items.len()];
    for item in items {
        let next = &mut next[group(*item) as usize];
        sorted[*next as usize] = *item;
        *next += 1;
    }
    (sorted, starts)
}

fn written(history: &History, write: usize) -> u32 {
    match history.accesses.access[write] {
        Access::Write(value) => value,
        _ => NULL,
    }
}

fn flaw(anomaly: &str, reason: String, culprits: Vec<u32>, mut accesses: Vec<u32>) -> Stop {
    accesses.sort_unstable();
    Stop::Flaw(Box::new(Flaw { anomaly: anomaly.to_owned(), reason, culprits, accesses, ..Flaw::default() }))
}

fn internal(history: &History, row: usize, read: usize, write: usize) -> Stop {
    let describe =
        |index: usize| history.describe_access(history.accesses.key[index], history.accesses.access[index]);
    let who = history.transaction_name(row as u32);
    let reason =
        format!("{who} does not see its own write: {} is followed by {}.", describe(write), describe(read));
    flaw("internal", reason, vec![row as u32], vec![write as u32, read as u32])
}

fn not_a_register(history: &History, row: usize, index: usize) -> Stop {
    let access = history.describe_access(history.accesses.key[index], history.accesses.access[index]);
    Stop::Error(Error::BadOperation {
        row,
        what: history.describe(row),
        problem: format!("{access} is not an access to a register: use r(key, value) and w(key, value)"),
    })
}
