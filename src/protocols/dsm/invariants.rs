//! The invariants of the distributed shared memory, which are listed in `mod.rs`.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, View};

use super::config::Kind;
use super::diff::WORD;
use super::log::Event;
use super::machine::Machine;
use super::memory::Access;

/// Checks the invariants, and stores the history that they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Monitor {
    /// The holder of each held lock.
    holders: SortedMap<u32, NodeId>,
    /// For each machine, its vector timestamp and whether its current interval had a write.
    vectors: SortedMap<NodeId, (Vec<u32>, bool)>,
    /// The happens-before order that locks and barriers define.
    order: HappensBefore,
    /// The last write to each word, by page.
    written: SortedMap<u32, Vec<Word>>,
}

/// The last write to one word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Word {
    value: [u8; WORD],
    /// Index of the writing machine plus 1, or 0 if the word has not been written.
    writer: u32,
    epoch: u32,
    /// Whether the word has had concurrent writes, which leave its value undefined.
    raced: bool,
}

/// Vector clocks that track which epochs happened before the current epoch of each machine. An epoch is the
/// part of a machine's execution up to its next release or barrier arrival.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct HappensBefore {
    /// For each machine, the number of log events processed, and the processed length in bytes of the last
    /// one, which may still grow.
    read: SortedMap<NodeId, (u64, u64)>,
    clocks: SortedMap<NodeId, Clock>,
    /// The clock at each release, by machine and epoch.
    releases: SortedMap<(NodeId, u32), Clock>,
    /// For each barrier that some machine has not left: the join of the clocks of all arrivals, and the
    /// number of departures.
    barriers: SortedMap<u32, (Clock, u32)>,
    /// For each machine, the number of barriers at which it has arrived.
    met: SortedMap<NodeId, u32>,
}

/// A vector clock: for each machine, the number of its epochs that happened before.
type Clock = SortedMap<NodeId, u32>;

fn join(clock: &mut Clock, other: &Clock) {
    for (machine, epochs) in other {
        let known = clock.entry(*machine).or_default();
        *known = (*known).max(*epochs);
    }
}

impl distlab_sim::Monitor<Machine> for Monitor {
    const INVARIANTS: &'static [&'static str] =
        &["LockExclusive", "NoStaleAfterAcquire", "OneWriter", "VectorsGrow"];

    fn check(&mut self, view: &View<'_, Machine>, step: &Step<'_, Machine>, report: &mut Vec<Broken>) {
        let id = step.node;
        let Some(machine) = (view.get)(id).and_then(|it| it.state) else {
            self.holders.retain(|_, holder| *holder != id);
            self.vectors.remove(&id);
            return;
        };
        self.lock_exclusive(id, machine, report);
        self.vectors_grow(id, machine, report);
        let is_edited = step.kind == StepKind::Edited;
        if view.now.is_none() || is_edited {
            // The access log is not part of a model checker state, and does not record external edits, so
            // check every page.
            (0..machine.memory.pages.len() as u32).for_each(|page| one_writer(view, id, page, report));
        }
        if view.now.is_none() {
            return;
        }
        let events = self.order.new_events(id, machine, is_edited);
        for (event, _) in &events {
            if let Event::Own(page) = event {
                one_writer(view, id, *page, report);
            }
        }
        let compares = matches!(machine.config.protocol, Kind::SingleWriter | Kind::Treadmarks | Kind::Eager);
        if compares && machine.config.causal {
            self.no_stale_after_acquire(id, machine, &events, report);
        }
    }
}

fn broken(report: &mut Vec<Broken>, invariant: &'static str, detail: String) {
    report.push(Broken { invariant: invariant.into(), detail });
}

/// Checks that no other machine has access to a page that `id` may write, in protocols with a single writer.
fn one_writer(view: &View<'_, Machine>, id: NodeId, page: u32, report: &mut Vec<Broken>) {
    let access = |of| {
        let machine = (view.get)(of)?.state?;
        (!machine.config.protocol.has_many_writers()).then(|| machine.memory.pages.get(page as usize))?
    };
    if access(id).is_none_or(|it| it.access != Access::Write) {
        return;
    }
    for other in (0..view.len).map(NodeId).filter(|it| *it != id) {
        if access(other).is_some_and(|it| it.access != Access::None) {
            let detail = format!("{id:?} may write to page {page} while {other:?} has access to it");
            broken(report, "OneWriter", detail);
        }
    }
}

impl Monitor {
    fn lock_exclusive(&mut self, id: NodeId, machine: &Machine, report: &mut Vec<Broken>) {
        for (number, lock) in &machine.locks {
            let holder = self.holders.get(number).copied();
            if let Some(other) = holder.filter(|it| lock.held && *it != id) {
                let name = machine.config.locks.get(*number as usize).cloned().unwrap_or_default();
                broken(report, "LockExclusive", format!("lock {name} is held by {other:?} and {id:?}"));
            }
            if lock.held {
                self.holders.insert(*number, id);
            } else if holder == Some(id) {
                self.holders.remove(number);
            }
        }
    }

    fn vectors_grow(&mut self, id: NodeId, machine: &Machine, report: &mut Vec<Broken>) {
        let (vector, is_open) = (&machine.knows.vector, !machine.memory.dirty.is_empty());
        let before = self.vectors.insert(id, (vector.clone(), is_open));
        let Some((before, was_open)) = before.filter(|(it, _)| it.len() == vector.len()) else { return };
        if before.iter().zip(vector).any(|(it, now)| it > now) {
            broken(report, "VectorsGrow", format!("the vector of {id:?} went from {before:?} to {vector:?}"));
        }
        let same = before.get(id.index()) == vector.get(id.index());
        if is_open && was_open && same && before != *vector {
            let detail = format!(
                "the vector of {id:?} went from {before:?} to {vector:?} within an interval in which it writes"
            );
            broken(report, "VectorsGrow", detail);
        }
    }

    /// Checks that each read returns the last write that happened before it.
    fn no_stale_after_acquire(
        &mut self,
        id: NodeId,
        machine: &Machine,
        events: &[(Event, u32)],
        report: &mut Vec<Broken>,
    ) {
        let size = u64::from(machine.config.page_size);
        let clock = self.order.clocks.get(&id).cloned().unwrap_or_default();
        let before = |it: &Word| clock.get(&NodeId(it.writer.wrapping_sub(1))).is_some_and(|e| *e > it.epoch);
        // Only the values at the end of the step are available. So process all writes first: a word that is
        // read and then written in the same step is compared with itself.
        let words = |at: u64, len: u32| at / WORD as u64..(at + u64::from(len)).div_ceil(WORD as u64);
        let place = |word: u64| ((word * WORD as u64 / size) as u32, (word * WORD as u64 % size) as usize);
        for writes in [true, false] {
            for (event, epoch) in events {
                let range = match event {
                    Event::Write(at, len) if writes => words(*at, *len),
                    Event::Read(at, len) if !writes => words(*at, *len),
                    _ => continue,
                };
                for word in range {
                    let (page, from) = place(word);
                    let known = self
                        .written
                        .entry(page)
                        .or_insert_with(|| vec![Word::default(); size as usize / WORD]);
                    let known = &mut known[from / WORD];
                    let Some(value) = value(machine, page, from) else { continue };
                    let ordered = known.writer == 0 || known.writer == id.0 + 1 || before(known);
                    if writes {
                        let raced = known.raced || !ordered;
                        *known = Word { value, writer: id.0 + 1, epoch: *epoch, raced };
                    } else if known.writer > 0 && ordered && !known.raced && known.value != value {
                        let (old, new) = (i32::from_le_bytes(value), i32::from_le_bytes(known.value));
                        let writer = NodeId(known.writer - 1);
                        broken(
                            report,
                            "NoStaleAfterAcquire",
                            format!(
                                "{id:?} reads {old} at byte {from} of page {page}, where {writer:?} wrote {new} before"
                            ),
                        );
                        return;
                    }
                }
            }
        }
    }
}

fn value(machine: &Machine, page: u32, from: usize) -> Option<[u8; WORD]> {
    let mut value = [0; WORD];
    let frame = &machine.memory.pages.get(page as usize)?.frame;
    (!frame.is_missing()).then(|| frame.read(from, &mut value))?;
    Some(value)
}

impl HappensBefore {
    /// Returns the new events in a machine's log, each with its epoch, and updates the clocks. One step may
    /// span many epochs.
    fn new_events(&mut self, id: NodeId, machine: &Machine, skip: bool) -> Vec<(Event, u32)> {
        let log = &machine.memory.log;
        let (count, part) = self.read.get(&id).copied().unwrap_or_default();
        let mut events: Vec<Event> = log.since(count.saturating_sub(1) as usize).copied().collect();
        if count > 0
            && let Some(first) = events.first_mut()
        {
            // The last processed event may have been extended since.
            match first {
                Event::Read(at, len) | Event::Write(at, len) => {
                    (*at, *len) = (*at + part, *len - part as u32)
                }
                _ => drop(events.remove(0)),
            }
        }
        let part = match log.since(log.len().saturating_sub(1)).next() {
            Some(Event::Read(_, len) | Event::Write(_, len)) => u64::from(*len),
            _ => 0,
        };
        self.read.insert(id, (log.len() as u64, part));
        if skip {
            return Vec::new();
        }
        let ends = events.iter().filter(|it| matches!(it, Event::Release | Event::Arrive)).count() as u32;
        let mut epoch = log.epoch() - ends;
        let mut dated = Vec::with_capacity(events.len());
        for event in events {
            dated.push((event, epoch));
            self.advance_clock(id, event, &mut epoch, machine.config.machines);
        }
        dated
    }

    fn advance_clock(&mut self, id: NodeId, event: Event, epoch: &mut u32, machines: u32) {
        let clock = self.clocks.entry(id).or_default();
        match event {
            Event::Release => {
                clock.insert(id, *epoch + 1);
                self.releases.insert((id, *epoch), clock.clone());
                *epoch += 1;
            }
            Event::Acquire(from, epoch) => {
                if let Some(other) = self.releases.get(&(from, epoch)) {
                    join(clock, other);
                }
            }
            Event::Arrive => {
                clock.insert(id, *epoch + 1);
                let met = self.met.entry(id).or_default();
                *met += 1;
                join(&mut self.barriers.entry(*met).or_default().0, clock);
                *epoch += 1;
            }
            Event::Depart => {
                let met = self.met.get(&id).copied().unwrap_or_default();
                let Some((all, left)) = self.barriers.get_mut(&met) else { return };
                join(clock, all);
                if *left == 0 {
                    self.releases.clear(); // the barrier orders all earlier releases
                }
                *left += 1;
                if *left == machines {
                    self.barriers.remove(&met);
                }
            }
            Event::Read(..) | Event::Write(..) | Event::Own(_) => {}
        }
    }
}
