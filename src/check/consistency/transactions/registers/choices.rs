//! Searches over the sources of ambiguous reads, which occur when a value is written twice or the initial
//! value is written.
//!
//! For causal consistency and stronger levels, candidates that contradict the known orderings are first
//! pruned, until no further read becomes certain. Each remaining read is then assigned the candidate that
//! best fits a commit order of the rest, and the whole history is checked. A violation names the reads that
//! it depends on. The last ambiguous one of these moves to its next candidate; if it has none, the search
//! jumps back to the others (conflict-directed backjumping).
use super::super::isolation::Isolation;
use super::super::{Exhausted, Meter};
use super::chains::Chains;
use super::events::{Events, Shape};
use super::reads_from::{Choice, INITIAL, NOWHERE, ReadsFrom};
use super::saturate::Saturation;
use super::txns::Txns;
use super::weak::reads_from;
use super::{CheckResult, check_fixed_sources, events_of};
use crate::consistency::history::{Access, History};
use crate::consistency::{Flaw, Model};

/// Reads of one value that must all have the same source.
struct Group {
    reads: Vec<u32>,
    candidates: Vec<u32>,
    /// Number of candidates tried since an earlier group last changed.
    tried: usize,
    /// The earlier groups that were involved in refuting those candidates.
    blamed: Vec<usize>,
}

/// Checks a history in which some reads have several possible sources.
pub(super) fn check(
    history: &History,
    from: ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    /// Maximum number of assignments to try for the stronger, causal level before checking the requested one.
    const MAX_CAUSAL_TRIES: usize = 100;
    if model.isolation() < Isolation::Causal {
        // Most histories satisfy a level that implies both this one and causal consistency. It leaves far
        // fewer candidates, so try it first.
        let causal = match model.visibility() {
            _ if model.keeps_real_time() => Model::StrongSnapshotIsolation,
            Some(_) => Model::StrongSessionSnapshotIsolation,
            None => Model::TransactionalCausal,
        };
        let sessions = Chains::Sessions;
        let stronger = check_within(history, from.clone(), causal, sessions, MAX_CAUSAL_TRIES, meter);
        if let Ok(holds @ CheckResult::Holds(_)) = stronger {
            return Ok(holds);
        }
    }
    check_within(history, from, model, chains, usize::MAX, meter)
}

fn check_within(
    history: &History,
    mut from: ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    tries: usize,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    let ambiguous_rows = ambiguous_rows(&from);
    let mut groups = groups(history, &mut from, model);
    let sources = |groups: &[Group]| groups.iter().map(|it| it.candidates.len()).sum::<usize>();
    let before = sources(&groups);
    prune_all(history, &mut from, model, chains, &mut groups, meter)?;
    let is_pruned = sources(&groups) < before;
    let result = match check_fixed_sources(history, &from, model, chains, meter)? {
        CheckResult::Holds(order) => {
            prefer(history, &from, &order, &mut groups);
            search_sources(history, &mut from, model, chains, &mut groups, tries, meter)?
        }
        fails @ CheckResult::Fails(..) => fails,
    };
    Ok(match result {
        CheckResult::Fails(flaw, after) => {
            // Pruning may have relied on any session edge, so the relevant ones are then unknown.
            CheckResult::Fails(
                Box::new(with_ambiguity_note(history, &ambiguous_rows, *flaw)),
                after.filter(|_| !is_pruned),
            )
        }
        holds @ CheckResult::Holds(_) => holds,
    })
}

/// Returns the rows of the ambiguous reads and of their candidate writes.
fn ambiguous_rows(from: &ReadsFrom) -> Vec<u32> {
    let accesses = from.choices.iter().flat_map(|it| it.candidates.iter().chain([&it.access]));
    accesses.filter(|it| **it < NOWHERE).map(|it| from.row[*it as usize]).collect()
}

/// Prunes impossible sources repeatedly, as long as some read becomes certain.
fn prune_all(
    history: &History,
    from: &mut ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    groups: &mut Vec<Group>,
    meter: &mut Meter<'_>,
) -> Result<(), Exhausted> {
    if model.isolation() < Isolation::Causal {
        return Ok(());
    }
    loop {
        let txns = Txns::new(history, from, chains);
        let (events, saturation) = match super::shape(model) {
            Some(shape) => {
                let (events, known) = events_of(history, &txns, shape, model);
                let saturation = Saturation::new(&events, known, meter)?;
                (events, saturation)
            }
            None => {
                let events = Events::new(&txns, Shape::Whole);
                let saturation = Saturation::known(&events, reads_from(&txns), meter)?;
                (events, saturation)
            }
        };
        if saturation.order.is_err() || !prune(history, from, &events, &saturation, groups) {
            return Ok(());
        }
    }
}

fn search_sources(
    history: &History,
    from: &mut ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    groups: &mut [Group],
    tries: usize,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    let mut first_flaw = None;
    let mut open = 0;
    for _ in 0..tries {
        for group in &mut groups[open..] {
            group.next(from);
        }
        meter.spend(1)?;
        let flaw = match check_fixed_sources(history, from, model, chains, meter)? {
            CheckResult::Fails(flaw, _) => flaw,
            holds @ CheckResult::Holds(_) => return Ok(holds),
        };
        let mut blamed = involved(&flaw, groups);
        first_flaw.get_or_insert(flaw);
        loop {
            let Some(last) = blamed.pop() else {
                // Other assignments may have failed for other reasons, so the relevant session edges are
                // unknown.
                return Ok(CheckResult::Fails(first_flaw.unwrap_or_default(), None));
            };
            for group in &mut groups[last + 1..] {
                group.reset(from);
            }
            let group = &mut groups[last];
            group.blamed.extend(&blamed);
            group.blamed.sort_unstable();
            group.blamed.dedup();
            if group.next(from) {
                open = last + 1;
                break;
            }
            blamed.clone_from(&group.blamed);
            group.reset(from);
        }
    }
    Err(Exhausted)
}

impl Group {
    /// Assigns the next candidate. Returns `false` if there is none.
    fn next(&mut self, from: &mut ReadsFrom) -> bool {
        let candidate = self.candidates.get(self.tried).copied();
        self.tried += 1;
        self.choose(from, candidate.unwrap_or(NOWHERE));
        candidate.is_some()
    }

    fn reset(&mut self, from: &mut ReadsFrom) {
        self.tried = 0;
        self.blamed.clear();
        self.choose(from, NOWHERE);
    }

    fn choose(&self, from: &mut ReadsFrom, source: u32) {
        for read in &self.reads {
            from.source[*read as usize] = source;
        }
    }
}

/// Returns the groups whose reads a violation depends on, in ascending order. Returns all groups if it lists
/// no accesses.
fn involved(flaw: &Flaw, groups: &[Group]) -> Vec<usize> {
    let is_involved = |read: &u32| flaw.accesses.is_empty() || flaw.accesses.binary_search(read).is_ok();
    (0..groups.len()).filter(|it| groups[*it].reads.iter().any(is_involved)).collect()
}

/// Groups the ambiguous reads. At read atomic and above, a transaction's reads of the same key and value
/// share one source.
fn groups(history: &History, from: &mut ReadsFrom, model: Model) -> Vec<Group> {
    let value = |read: u32| match history.accesses.access[read as usize] {
        Access::Read(value) if !history.is_initial(value) => value,
        _ => 0,
    };
    let mut groups: Vec<Group> = vec![];
    let mut of_row = 0;
    for Choice { access, candidates } in std::mem::take(&mut from.choices) {
        let row = from.row[access as usize];
        if groups.last().is_some_and(|it| from.row[it.reads[0] as usize] != row) {
            of_row = groups.len();
        }
        let same = |other: &&mut Group| {
            let read = other.reads[0];
            value(read) == value(access)
                && history.accesses.key[read as usize] == history.accesses.key[access as usize]
        };
        let known =
            groups[of_row..].iter_mut().find(same).filter(|_| model.isolation() >= Isolation::ReadAtomic);
        match known {
            Some(group) => group.reads.push(access),
            None => groups.push(Group { reads: vec![access], candidates, tried: 0, blamed: vec![] }),
        }
    }
    groups
}

/// Removes impossible candidates, and resolves the groups that have only one left. Returns `true` if it
/// resolved any.
fn prune(
    history: &History,
    from: &mut ReadsFrom,
    events: &Events<'_>,
    saturation: &Saturation,
    groups: &mut Vec<Group>,
) -> bool {
    let mut txn_of = vec![NOWHERE; history.len()];
    for (txn, row) in events.txns.row.iter().enumerate() {
        txn_of[*row as usize] = txn as u32;
    }
    let mut dense = vec![NOWHERE; history.names.values.len()];
    for (key, number) in events.txns.key.iter().enumerate() {
        dense[*number as usize] = key as u32;
    }
    let before = groups.len();
    groups.retain_mut(|group| {
        let read = group.reads[0] as usize;
        let (reader, key) = (txn_of[from.row[read] as usize], dense[history.accesses.key[read] as usize]);
        let is_possible = |candidate: &u32| {
            let writer = match *candidate {
                INITIAL => None,
                write => Some(txn_of[from.row[write as usize] as usize]),
            };
            writer == Some(NOWHERE) || key == NOWHERE || can_read(events, saturation, reader, writer, key)
        };
        let possible: Vec<u32> = group.candidates.iter().copied().filter(is_possible).collect();
        // If all candidates are impossible, any one of them exposes the violation.
        group.candidates = if possible.is_empty() { group.candidates[..1].to_vec() } else { possible };
        if let [only] = group.candidates[..] {
            group.choose(from, only);
        }
        group.candidates.len() > 1
    });
    groups.len() < before
}

/// Returns `true` if the known orderings allow `reader` to read `key` from `writer`, or the initial version
/// if that is `None`.
fn can_read(
    events: &Events<'_>,
    saturation: &Saturation,
    reader: u32,
    writer: Option<u32>,
    key: u32,
) -> bool {
    let (shape, txns) = (events.shape, events.txns);
    let begin = shape.begin(reader);
    if writer.is_some_and(|it| saturation.precedes(events, begin, shape.commit(it))) {
        return false;
    }
    !txns.chunks(key).iter().any(|chunk| {
        let writers = txns.writers(*chunk);
        let seen = writers.partition_point(|it| saturation.precedes(events, shape.commit(it.0), begin));
        let latest = writers[..seen].last().map(|it| it.0).filter(|it| Some(*it) != writer);
        latest.is_some_and(|later| {
            writer.is_none_or(|it| saturation.precedes(events, shape.commit(it), shape.overwrite(later)))
        })
    })
}

/// Sorts the candidates by their position in `order`, starting with the latest writer before the reader.
fn prefer(history: &History, from: &ReadsFrom, order: &[u32], groups: &mut [Group]) {
    let mut position = vec![NOWHERE; history.len()];
    for (at, row) in order.iter().enumerate() {
        position[*row as usize] = at as u32;
    }
    for group in groups {
        let reader = position[from.row[group.reads[0] as usize] as usize];
        group.candidates.sort_by_key(|candidate| match *candidate {
            INITIAL => (0, reader + 1),
            write => {
                let writer = position[from.row[write as usize] as usize];
                (u32::from(writer > reader), writer.abs_diff(reader))
            }
        });
    }
}

/// Notes in a violation that its reads are ambiguous, and adds all ambiguous readers and their candidate
/// writers as culprits.
fn with_ambiguity_note(history: &History, ambiguous_rows: &[u32], mut flaw: Flaw) -> Flaw {
    flaw.reason.push_str(
        " (Some reads have more than one possible source; every way to match reads with writes gives a \
         violation.)",
    );
    let mut known = vec![false; history.len()];
    flaw.culprits.iter().for_each(|row| known[*row as usize] = true);
    let others = ambiguous_rows.iter().filter(|row| !std::mem::replace(&mut known[**row as usize], true));
    flaw.culprits.extend(others);
    flaw.accesses.clear();
    flaw
}
