//! What a read must cover because of what its process, or somebody whom it heard of, did before.
use distlab_sim::Outcome;

use super::objects::Objects;
use super::{Bits, misses};
use crate::consistency::{Budget, Flaw, Model};

/// Where an operation is among all keys.
#[derive(Clone, Copy)]
enum At {
    Write(usize, usize),
    Read(usize, usize),
}

/// Judges by a model that looks at the past of each read. None: the budget ran out.
pub(super) fn check(objects: &Objects<'_>, model: Model, budget: &Budget<'_>) -> Option<Option<Flaw>> {
    let past = Past::of(objects);
    match model {
        Model::Causal => past.causal(budget),
        _ => past.sessions(model, budget),
    }
}

/// The operations of every process, in its order.
struct Past<'o, 'h> {
    objects: &'o Objects<'h>,
    sessions: Vec<Vec<At>>,
    /// Of each row, its process and its place there.
    places: Vec<(u32, u32)>,
}

impl<'o, 'h> Past<'o, 'h> {
    fn of(objects: &'o Objects<'h>) -> Self {
        let history = objects.history;
        let mut at = vec![None; history.len()];
        for (key, object) in objects.all.iter().enumerate() {
            object
                .writes
                .iter()
                .enumerate()
                .for_each(|(i, it)| at[it.row as usize] = Some(At::Write(key, i)));
            object.reads.iter().enumerate().for_each(|(i, it)| at[it.row as usize] = Some(At::Read(key, i)));
        }
        let mut places = vec![(0, 0); history.len()];
        let mut sessions = Vec::new();
        for (process, rows) in history.sessions().into_iter().enumerate() {
            let mut session = Vec::new();
            for row in rows {
                if let Some(at) = at[row as usize] {
                    places[row as usize] = (process as u32, session.len() as u32);
                    session.push(at);
                }
            }
            sessions.push(session);
        }
        Self { objects, sessions, places }
    }

    fn row(&self, at: At) -> u32 {
        match at {
            At::Write(key, i) => self.objects.all[key].writes[i].row,
            At::Read(key, i) => self.objects.all[key].reads[i].row,
        }
    }

    /// The session guarantees: read by read, what its process has learned so far of each key.
    fn sessions(&self, model: Model, budget: &Budget<'_>) -> Option<Option<Flaw>> {
        let blank = || self.objects.all.iter().map(|it| Bits::none(it.writes.len())).collect::<Vec<_>>();
        for session in &self.sessions {
            // What must be covered of each key, and the writes of each key whose writers were heard of.
            let (mut known, mut heard) = (blank(), blank());
            for at in session {
                let At::Read(key, i) = *at else {
                    if let (At::Write(key, i), Model::ReadYourWrites) = (*at, model) {
                        known[key].add(i);
                    }
                    continue;
                };
                let object = &self.objects.all[key];
                let read = &object.reads[i];
                if matches!(model, Model::MonotonicWrites | Model::WritesFollowReads) {
                    let surely = object.surely(read, &known[key]);
                    for write in surely.iter().filter(|it| !heard[key].has(*it)) {
                        self.learn(At::Write(key, write), model, &mut known);
                    }
                    heard[key].join(&surely);
                }
                if let Some(missed) = known[key].first_without(&read.covers) {
                    return Some(Some(self.explain(model, read.row, At::Write(key, missed))));
                }
                if model == Model::MonotonicReads {
                    let surely = object.surely(read, &known[key]);
                    known[key].join(&surely);
                }
            }
            if (budget.stop)() {
                return None;
            }
        }
        Some(None)
    }

    /// Who has read a write knows what its writer wrote, or had read, before.
    fn learn(&self, write: At, model: Model, known: &mut [Bits]) {
        let (process, place) = self.places[self.row(write) as usize];
        for at in &self.sessions[process as usize][..place as usize] {
            match *at {
                At::Write(key, i) if model == Model::MonotonicWrites => known[key].add(i),
                At::Read(key, i) if model == Model::WritesFollowReads => {
                    let object = &self.objects.all[key];
                    let surely = object.surely(&object.reads[i], &Bits::none(object.writes.len()));
                    known[key].join(&surely);
                }
                _ => {}
            }
        }
    }

    fn explain(&self, model: Model, read: u32, missed: At) -> Flaw {
        let why = match model {
            Model::ReadYourWrites => "which its own process did before",
            Model::MonotonicReads => "which its process had read before",
            Model::MonotonicWrites => "which came before a write of the same process that was read",
            Model::WritesFollowReads => "which the writer of what was read had read before",
            _ => "which happened before",
        };
        misses(self.objects.history, read, self.row(missed), &format!("no {model}"), why, &[])
    }

    /// What happened before each operation, as how many operations of every process did. Whoever reads a write has heard of
    /// it, and of what it replaced; whoever replaces something, too.
    fn causal(&self, budget: &Budget<'_>) -> Option<Option<Flaw>> {
        let (history, width) = (self.objects.history, self.sessions.len());
        if (history.len() * width * 4) as u64 > budget.memory_bytes {
            return None;
        }
        let mut order: Vec<At> = self.sessions.iter().flatten().copied().collect();
        order.sort_unstable_by_key(|at| history.invoked[self.row(*at) as usize]);
        let causes = self.causes();
        let mut before = vec![0_u32; history.len() * width];
        let mut grows = true;
        while grows {
            grows = false;
            for at in &order {
                let row = self.row(*at) as usize;
                let (process, place) = self.places[row];
                let mut now = before[row * width..][..width].to_vec();
                now[process as usize] = now[process as usize].max(place);
                if let Some(previous) = place.checked_sub(1) {
                    let previous = self.row(self.sessions[process as usize][previous as usize]) as usize;
                    join(&mut now, &before[previous * width..][..width]);
                }
                for cause in &causes[row] {
                    let (process, place) = self.places[*cause as usize];
                    now[process as usize] = now[process as usize].max(place + 1);
                    join(&mut now, &before[*cause as usize * width..][..width]);
                }
                if now[process as usize] > place {
                    return Some(Some(self.circle(row)));
                }
                if now != before[row * width..][..width] {
                    before[row * width..][..width].copy_from_slice(&now);
                    grows = true;
                }
            }
            if (budget.stop)() {
                return None;
            }
        }
        Some(self.missed_of_the_past(&before))
    }

    /// What each operation has surely heard of itself, by row: what it returned, or says that it replaced.
    fn causes(&self) -> Vec<Vec<u32>> {
        let history = self.objects.history;
        let mut found = vec![Vec::new(); history.len()];
        // Nobody must cover what was never answered.
        let answered: Vec<Bits> = self.objects.all.iter().map(|it| it.answered(history, u32::MAX)).collect();
        for session in &self.sessions {
            // What its process knows of each key.
            let mut known: Vec<Bits> =
                self.objects.all.iter().map(|it| Bits::none(it.writes.len())).collect();
            for at in session {
                let (At::Write(key, i) | At::Read(key, i)) = *at;
                let object = &self.objects.all[key];
                let sources = match at {
                    At::Write(..) => {
                        known[key].add(i);
                        object.writes[i].sources.clone()
                    }
                    At::Read(..) => object.seen(&object.reads[i], &known[key].common(&answered[key])),
                };
                sources.iter().for_each(|it| known[key].join(&object.writes[*it].surely));
                found[self.row(*at) as usize] = sources.iter().map(|it| object.writes[*it].row).collect();
            }
        }
        found
    }

    fn missed_of_the_past(&self, before: &[u32]) -> Option<Flaw> {
        let (history, width) = (self.objects.history, self.sessions.len());
        for (key, object) in self.objects.all.iter().enumerate() {
            for read in &object.reads {
                let past = &before[read.row as usize * width..][..width];
                let happened = |row: u32| {
                    let (process, place) = self.places[row as usize];
                    history.status[row as usize] == Outcome::Ok && place < past[process as usize]
                };
                let missed = (0..object.writes.len())
                    .find(|it| !read.covers.has(*it) && happened(object.writes[*it].row));
                if let Some(missed) = missed {
                    return Some(self.explain(Model::Causal, read.row, At::Write(key, missed)));
                }
            }
        }
        None
    }

    fn circle(&self, row: usize) -> Flaw {
        let what = self.objects.history.describe(row);
        Flaw {
            anomaly: "cyclic causality".to_owned(),
            reason: format!("{what} has heard of itself."),
            culprits: vec![row as u32],
            ..Flaw::default()
        }
    }
}

fn join(into: &mut [u32], other: &[u32]) {
    into.iter_mut().zip(other).for_each(|(a, b)| *a = (*a).max(*b));
}
