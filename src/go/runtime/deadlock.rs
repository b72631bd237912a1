//! Who can never go on: goroutines that wait for each other's locks, and those that nobody can wake any more.
//!
//! A cycle of goroutines, each waiting for a lock that the next one holds, is found by the step that closes it, whatever
//! the others do meanwhile. Locks that are taken in both orders may close one in another run: the orders are taken down.
//! And a goroutine that waits at something that no goroutine which can still go on refers to will wait for ever.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use distlab_sim::{SortedMap, SortedSet};
use smallvec::SmallVec;

use super::goroutine::{Goroutine, Status, Waits};
use super::guard::How;
use super::heap::Object;
use super::machine::{Here, Machine};
use super::program::{Kind, Program};
use super::timer::Timer;
use super::word::{NIL, Word, object, reference, refers};

/// Goroutines that wait for each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Deadlock {
    /// When the cycle was closed.
    pub time: Time,
    /// Who waits, each for a lock that the next one holds; the last one for one of the first.
    pub members: Vec<Member>,
}

/// A goroutine in a deadlock, or one that takes a lock while it holds another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// Its number.
    pub goroutine: u32,
    /// The lock that it holds.
    pub holds: String,
    /// The lock that it wants.
    pub wants: String,
    /// In which function and line.
    pub function: String,
    /// The line.
    pub line: u32,
}

/// A goroutine that can never go on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leak {
    /// Its number.
    pub goroutine: u32,
    /// What it waits for, in Go's words.
    pub waits: String,
    /// At what: the names of channels or of a lock.
    pub at: Vec<String>,
    /// Where it waits.
    pub function: String,
    /// The line.
    pub line: u32,
    /// Since when.
    pub since: Time,
}

/// Who took a lock while he held another one first, and all that he held.
type Taken = (Member, SmallVec<[Word; 2]>);

/// Which locks were taken while others were held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LockOrder {
    /// By the lock that was held and the one that was taken: who did so first, and what else he held.
    taken: SortedMap<(Word, Word), Taken>,
}

/// The most pairs of locks whose order is taken down.
const MOST_PAIRS: usize = 10_000;
/// The longest cycle of locks that is looked for.
const LONGEST: usize = 6;

impl Machine {
    // --- deadlocks ------------------------------------------------------------------------------------

    /// The lock that a goroutine waits for.
    pub(super) fn wants(&self, program: &Program, goroutine: &Goroutine) -> Option<(Word, How)> {
        match goroutine.status {
            Status::Waits(Waits::Mutex(it) | Waits::Once(it)) => Some((it, How::Mutex)),
            Status::Waits(Waits::Reader(it)) => Some((it, How::Reader)),
            Status::Waits(Waits::Writer(it)) => Some((it, How::Writer)),
            Status::Ready if self.explores() => self.blocked_at(program, goroutine),
            _ => None,
        }
    }

    /// Who would have to release the lock first, by the indices of the goroutines.
    fn holders(&self, (lock, how): (Word, How)) -> SmallVec<[u32; 4]> {
        let owner = |owner: u32| (owner > 0).then(|| owner - 1);
        match self.heap.get(lock) {
            Object::Mutex(it) => owner(it.1.owner).into_iter().collect(),
            Object::Once(it) => owner(it.1.mutex.owner).into_iter().collect(),
            Object::RwMutex(it) if how == How::Reader => owner(it.1.writers.owner).into_iter().collect(),
            Object::RwMutex(it) => it.1.inside.iter().copied().chain(owner(it.1.writers.owner)).collect(),
            _ => SmallVec::new(),
        }
    }

    /// Whether this goroutine, who waits for a lock now, has closed a cycle.
    pub(super) fn look_for_deadlock(&mut self, program: &Program, me: u32) {
        if let Some(way) = self.cycle_from(program, me) {
            let members: Vec<Member> = way
                .iter()
                .enumerate()
                .map(|(at, (goroutine, wants))| {
                    // What it holds is what the one before it wants.
                    let holds = way[(at + way.len() - 1) % way.len()].1;
                    self.member(program, *goroutine, holds, *wants)
                })
                .collect();
            if !self.deadlocks.iter().any(|it| it.members == members) {
                self.deadlocks.push(Deadlock { time: self.now, members });
            }
        }
    }

    /// Returns a cycle of waiting goroutines that starts at `me`, each with the lock that it wants.
    ///
    /// A depth-first search without recursion: a chain of waiting goroutines can be longer than a thread's stack allows.
    fn cycle_from(&self, program: &Program, me: u32) -> Option<Vec<(u32, Word)>> {
        let step = |from: u32| {
            let wanted = self.wants(program, &self.goroutines[from as usize])?;
            Some((from, wanted.0, self.holders(wanted).into_iter()))
        };
        let mut path = vec![step(me)?];
        let mut seen = SortedSet::new();
        while let Some((from, _, holders)) = path.last_mut() {
            match holders.next() {
                None => drop(path.pop()),
                // A writer that has announced itself does not block itself.
                Some(holder) if holder == *from && self.goroutines[holder as usize].attempt.announced => {}
                Some(holder) if holder == me => return Some(path.iter().map(|it| (it.0, it.1)).collect()),
                Some(holder) if seen.insert(holder) => path.extend(step(holder)),
                Some(_) => {}
            }
        }
        None
    }

    fn member(&self, program: &Program, index: u32, holds: Word, wants: Word) -> Member {
        let goroutine = &self.goroutines[index as usize];
        let (function, line) = self.place_of(program, goroutine);
        let [holds, wants] = [holds, wants].map(|it| self.name_of(program, it));
        Member { goroutine: goroutine.number, holds, wants, function, line }
    }

    /// Function and line in which a goroutine is.
    pub(super) fn place_of(&self, program: &Program, goroutine: &Goroutine) -> (String, u32) {
        let function = match goroutine.frames.last() {
            Some(frame) if goroutine.foreign.is_none() => {
                program.functions[frame.function as usize].name.to_string()
            }
            _ => self.function_name(program, goroutine.number),
        };
        (function, self.line_of(program, goroutine))
    }

    /// The line in which a goroutine is.
    pub(super) fn line_of(&self, program: &Program, goroutine: &Goroutine) -> u32 {
        if let Some(foreign) = &goroutine.foreign {
            return foreign.line;
        }
        let Some(frame) = goroutine.frames.last() else { return 0 };
        // Only who waits for a lock makes the same instruction again.
        let behind = match goroutine.status {
            Status::Waits(
                Waits::Mutex(_) | Waits::Reader(_) | Waits::Writer(_) | Waits::Group(_) | Waits::Once(_),
            ) => 0,
            Status::Waits(_) => 1,
            Status::Ready => 0,
        };
        program.functions[frame.function as usize].line_at(frame.pc.saturating_sub(behind))
    }

    /// The name of the function that a goroutine began with.
    pub(super) fn function_name(&self, program: &Program, number: u32) -> String {
        let birth = number.checked_sub(1).and_then(|it| self.births.get(it as usize));
        let function = birth.map_or(0, |it| it.function as usize);
        let own = program.functions.get(function).map(|it| &it.name);
        own.or_else(|| self.names.get(function - program.functions.len()))
            .map_or_else(String::new, |it| it.to_string())
    }

    // --- the order of locks ---------------------------------------------------------------------------

    /// Takes down that a goroutine which holds some locks got another one.
    pub(super) fn note_order(&mut self, here: Here, held: &[Word], taken: Word) {
        for lock in held.iter().filter(|it| **it != taken) {
            let key = (*lock, taken);
            if self.order.taken.contains_key(&key) || self.order.taken.len() >= MOST_PAIRS {
                continue;
            }
            let goroutine = self.goroutines[here.me as usize].number;
            let (function, line) = here.program.place_of(here.location);
            let [holds, wants] = [*lock, taken].map(|it| self.name_of(here.program, it));
            let member = Member { goroutine, holds, wants, function: function.to_owned(), line };
            self.order.taken.insert(key, (member, held.into()));
        }
    }

    /// Locks that were taken in an order that could end in a deadlock, though it did not here: cycles of who took what
    /// while holding what, by different goroutines, with no lock around that all of them held.
    pub(super) fn lock_order(&self) -> Vec<Vec<Member>> {
        let mut found: Vec<Vec<Member>> = Vec::new();
        for first in self.order.taken.keys().filter(|it| it.0 < it.1) {
            self.cycles(*first, &mut vec![*first], &mut found);
        }
        found.sort_by_key(Vec::len);
        found
    }

    fn cycles(&self, first: (Word, Word), way: &mut Vec<(Word, Word)>, found: &mut Vec<Vec<Member>>) {
        let last = way.last().expect("it begins somewhere").1;
        if last == first.0 {
            let steps: Vec<_> = way.iter().map(|key| &self.order.taken[key]).collect();
            let goroutines: SortedSet<u32> = steps.iter().map(|it| it.0.goroutine).collect();
            let around = steps[0]
                .1
                .iter()
                .any(|lock| way.iter().all(|it| it.0 != *lock) && steps.iter().all(|it| it.1.contains(lock)));
            if goroutines.len() == steps.len() && !around {
                found.push(steps.into_iter().map(|it| it.0.clone()).collect());
            }
            return;
        }
        if way.len() == LONGEST || found.len() >= 100 {
            return;
        }
        // Every cycle is found from its smallest lock.
        let after = self.order.taken.range((last, Word::MIN)..=(last, Word::MAX)).map(|it| *it.0);
        let next: Vec<_> =
            after.filter(|it| it.1 >= first.0 && way.iter().all(|step| step.0 != it.0)).collect();
        for key in next {
            way.push(key);
            self.cycles(first, way, found);
            way.pop();
        }
    }

    // --- leaks ----------------------------------------------------------------------------------------

    /// The goroutines that can never go on: they wait at something that none refers to who still can.
    pub(super) fn leaks(&self, program: &Program) -> Vec<Leak> {
        let mut reached = vec![false; self.heap.len()];
        let mut waiting: Vec<Word> = Vec::new();
        let mut lives = vec![false; self.goroutines.len()];
        let mut stuck: Vec<(u32, &Goroutine)> = self.living().collect();
        for timer in self.timers.set.values() {
            match timer {
                Timer::Wake(_) => {}
                Timer::Send { channel, .. } => waiting.push(*channel),
                Timer::Call { function, .. } => waiting.push(*function),
            }
        }
        loop {
            let before = stuck.len();
            stuck.retain(|(index, goroutine)| {
                let free = self.can_be_woken(program, goroutine, &reached);
                if free {
                    lives[*index as usize] = true;
                    goroutine.references(program, &mut |it| waiting.push(it));
                }
                !free
            });
            if lives.iter().any(|it| *it) {
                waiting.extend((1..=program.globals.len() as u32).map(|it| reference(it, 0)));
                waiting.extend(self.handles.values());
            }
            while let Some(word) = waiting.pop() {
                if word > NIL && !std::mem::replace(&mut reached[object(word)], true) {
                    self.heap.get(word).references(program, &mut |it| waiting.push(it));
                }
            }
            if stuck.len() == before {
                return stuck.into_iter().map(|(_, it)| self.leak(program, it)).collect();
            }
        }
    }

    fn can_be_woken(&self, program: &Program, goroutine: &Goroutine, reached: &[bool]) -> bool {
        match goroutine.status {
            Status::Ready => self.wants(program, goroutine).is_none_or(|it| reached[object(it.0)]),
            Status::Waits(what) => {
                !what.needs_others() || self.waits_at(goroutine, what).iter().any(|it| reached[object(*it)])
            }
        }
    }

    pub(super) fn waits_at(&self, goroutine: &Goroutine, what: Waits) -> SmallVec<[Word; 2]> {
        match what {
            Waits::Send(it)
            | Waits::Receive(it)
            | Waits::Mutex(it)
            | Waits::Reader(it)
            | Waits::Writer(it)
            | Waits::Group(it)
            | Waits::Once(it) => SmallVec::from_slice(&[it]),
            _ => goroutine.lines.clone(),
        }
    }

    fn leak(&self, program: &Program, goroutine: &Goroutine) -> Leak {
        let (function, line) = self.place_of(program, goroutine);
        let wants = self.wants(program, goroutine);
        let what = match (goroutine.status, wants) {
            (Status::Waits(what), _) => what,
            (Status::Ready, Some((it, How::Reader))) => Waits::Reader(it),
            (Status::Ready, Some((it, How::Writer))) => Waits::Writer(it),
            (Status::Ready, it) => Waits::Mutex(it.map_or(NIL, |it| it.0)),
        };
        let at = self.names_at(program, goroutine, what);
        let (waits, since) = (what.words().to_owned(), goroutine.since);
        Leak { goroutine: goroutine.number, waits, at, function, line, since }
    }
}

impl Goroutine {
    /// Tells everything that it may still refer to.
    pub(super) fn references(&self, program: &Program, tell: &mut dyn FnMut(Word)) {
        let mut value = |kind: Kind, word: Word| match kind {
            Kind::Reference => tell(word),
            Kind::Tagged if refers(word) => tell(word),
            _ => {}
        };
        for frame in &self.frames {
            let function = &program.functions[frame.function as usize];
            for (register, kind) in function.registers.iter().enumerate() {
                if function.needs(frame.pc, register) {
                    value(*kind, self.stack[frame.base as usize + register]);
                }
            }
        }
        for deferred in &self.deferred {
            let registers = &program.functions[deferred.function as usize].registers;
            registers.iter().zip(&deferred.arguments).for_each(|(kind, word)| value(*kind, *word));
        }
        if let Some(panic) = &self.panic {
            tell(panic.value);
        }
        self.holds.iter().for_each(|it| tell(*it));
    }
}
