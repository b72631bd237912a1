//! Detection of deadlocks, lock order inversions and goroutine leaks.
//!
//! A deadlock is a cycle of goroutines, each waiting for a lock that the next one holds. It is detected at
//! the step that closes the cycle, even if other goroutines keep running. The order in which locks are
//! acquired is also recorded, because inconsistent orders may deadlock in another run. A goroutine has leaked
//! if it blocks on objects that are unreachable from every goroutine that can still run.
//!
//! Go lets any goroutine unlock a mutex, so a cycle can dissolve again. `lookahead.rs` checks that, and finds
//! the leaks that reachability cannot show.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use distlab_sim::{SortedMap, SortedSet};
use smallvec::SmallVec;

use super::goroutine::{Goroutine, Status, Waits};
use super::heap::Object;
use super::lock_ops::LockMode;
use super::machine::{Context, Machine};
use super::program::{Kind, Program};
use super::state::State;
use super::timer::Timer;
use super::word::{NIL, Word, is_reference, object, reference};

/// A cycle of goroutines that wait for each other's locks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Deadlock {
    /// The time at which the cycle was closed, in nanoseconds.
    pub time: Time,
    /// The goroutines of the cycle. Each waits for a lock that the next one holds, and the last waits for the
    /// first.
    pub members: Vec<Member>,
}

/// A goroutine in a deadlock or a lock order inversion: it holds one lock and requests another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The goroutine's number.
    pub goroutine: u32,
    /// The name of the lock that it holds.
    pub holds: String,
    /// The name of the lock that it requests.
    pub wants: String,
    /// The function that requests the lock.
    pub function: String,
    /// The source line of the request.
    pub line: u32,
}

/// A leaked goroutine: it is blocked and can never be woken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leak {
    /// The goroutine's number.
    pub goroutine: u32,
    /// The wait reason as Go prints it, such as `chan receive`.
    pub waits: String,
    /// The names of the channels, or of the lock, that it blocks on.
    pub at: Vec<String>,
    /// The function in which it blocks.
    pub function: String,
    /// The source line at which it blocks.
    pub line: u32,
    /// The time at which it blocked, in nanoseconds.
    pub since: Time,
}

/// An edge of the lock order graph: the first goroutine that acquired the one lock while holding the other,
/// and all locks that it held at that time.
type Acquisition = (Member, SmallVec<[Word; 2]>);

/// The lock order graph: which locks were acquired while others were held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LockOrder {
    /// The edges of the graph, keyed by (held lock, acquired lock).
    taken: SortedMap<(Word, Word), Acquisition>,
}

/// Maximum number of edges in the lock order graph.
const MAX_LOCK_PAIRS: usize = 10_000;
/// Maximum number of locks in a reported lock order cycle.
const MAX_CYCLE_LENGTH: usize = 6;

impl Machine {
    // --- deadlocks ------------------------------------------------------------------------------------

    /// Returns the lock that a goroutine is blocked on, if any, and the requested mode.
    pub(super) fn awaited_lock(&self, program: &Program, goroutine: &Goroutine) -> Option<(Word, LockMode)> {
        match goroutine.status {
            Status::Waits(Waits::Mutex(it) | Waits::Once(it)) => Some((it, LockMode::Mutex)),
            Status::Waits(Waits::Reader(it)) => Some((it, LockMode::Reader)),
            Status::Waits(Waits::Writer(it)) => Some((it, LockMode::Writer)),
            Status::Ready if self.explores() => self.blocked_at(program, goroutine),
            _ => None,
        }
    }

    /// Returns the indices of the goroutines that must release `lock` before it can be acquired in the given
    /// mode.
    fn holders(&self, (lock, how): (Word, LockMode)) -> SmallVec<[u32; 4]> {
        let owner = |owner: u32| (owner > 0).then(|| owner - 1);
        let mut holders: SmallVec<[u32; 4]> = match self.heap.get(lock) {
            Object::Mutex(it) => owner(it.1.owner).into_iter().collect(),
            Object::Once(it) => return owner(it.1.mutex.owner).into_iter().collect(),
            Object::RwMutex(it) if how == LockMode::Reader => owner(it.1.writers.owner).into_iter().collect(),
            Object::RwMutex(it) => it.1.inside.iter().copied().chain(owner(it.1.writers.owner)).collect(),
            _ => SmallVec::new(),
        };
        // The owner may have ended, and an unrelated goroutine may have taken its slot.
        holders.retain(|it| {
            let it = &self.goroutines[*it as usize];
            it.holds.contains(&lock) || it.attempt.announced
        });
        holders
    }

    /// Records a deadlock if goroutine `me`, which has just blocked on a lock, closes a cycle.
    pub(super) fn detect_deadlock(&mut self, program: &Program, me: u32) {
        if let Some(deadlock) = self.deadlock_of(program, me)
            && !self.deadlocks.iter().any(|it| it.members == deadlock.members)
        {
            self.deadlocks.push(deadlock);
        }
    }

    /// Returns the cycle that goroutine `me` is a member of, if any.
    pub(super) fn deadlock_of(&self, program: &Program, me: u32) -> Option<Deadlock> {
        let path = self.cycle_from(program, me)?;
        let members = path.iter().enumerate().map(|(at, (goroutine, wants))| {
            // Each goroutine holds the lock that its predecessor waits for.
            let holds = path[(at + path.len() - 1) % path.len()].1;
            self.member(program, *goroutine, holds, *wants)
        });
        Some(Deadlock { time: self.now, members: members.collect() })
    }

    /// Returns those of `deadlocks` whose members all still wait in a cycle.
    pub(super) fn lasting(&self, program: &Program, mut deadlocks: Vec<Deadlock>) -> Vec<Deadlock> {
        let in_cycle = |member: &Member| {
            let found = self.live_goroutines().find(|(_, it)| it.number == member.goroutine);
            found.and_then(|it| self.cycle_from(program, it.0)).is_some()
        };
        deadlocks.retain(|it| it.members.iter().all(in_cycle));
        deadlocks
    }

    /// Returns a cycle of blocked goroutines that starts at `me`, each with the lock that it waits for, or
    /// `None` if there is no such cycle.
    ///
    /// The depth-first search is iterative, because a long chain of waiting goroutines would overflow the
    /// native stack.
    fn cycle_from(&self, program: &Program, me: u32) -> Option<Vec<(u32, Word)>> {
        let step = |from: u32| {
            let wanted = self.awaited_lock(program, &self.goroutines[from as usize])?;
            Some((from, wanted.0, self.holders(wanted).into_iter()))
        };
        let mut path = vec![step(me)?];
        let mut seen = SortedSet::new();
        while let Some((from, _, holders)) = path.last_mut() {
            match holders.next() {
                None => drop(path.pop()),
                // A writer that waits for readers to leave already owns the writers' mutex: that is no cycle.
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
        let (function, line) = self.source_location(program, goroutine);
        let [holds, wants] = [holds, wants].map(|it| self.name_of(program, it));
        Member { goroutine: goroutine.number, holds, wants, function, line }
    }

    /// Returns the function and source line that a goroutine is executing.
    pub(super) fn source_location(&self, program: &Program, goroutine: &Goroutine) -> (String, u32) {
        let function = match self.current_location(program, goroutine) {
            Some(location) => program.source_location(location).0.to_owned(),
            None => self.function_name(program, goroutine.number),
        };
        (function, self.line_of(program, goroutine))
    }

    /// Returns the source line that a goroutine is executing.
    pub(super) fn line_of(&self, program: &Program, goroutine: &Goroutine) -> u32 {
        match &goroutine.foreign {
            Some(foreign) => foreign.line,
            None => self.current_location(program, goroutine).map_or(0, |it| program.source_location(it).1),
        }
    }

    /// Returns the instruction of the program's own code that a goroutine is executing, or `None` if it is
    /// foreign or its stack is empty.
    fn current_location(&self, program: &Program, goroutine: &Goroutine) -> Option<u32> {
        let frame = goroutine.frames.last().filter(|_| goroutine.foreign.is_none())?;
        // A goroutine blocked on a lock or wait group repeats its instruction, so its `pc` has not advanced.
        let behind = match goroutine.status {
            Status::Waits(
                Waits::Mutex(_) | Waits::Reader(_) | Waits::Writer(_) | Waits::Group(_) | Waits::Once(_),
            ) => 0,
            Status::Waits(_) => 1,
            Status::Ready => u32::from(goroutine.doomed),
        };
        Some(self.location(program, goroutine.number, frame, frame.pc.saturating_sub(behind)))
    }

    /// Returns the name of the entry function of the goroutine with this number.
    pub(super) fn function_name(&self, program: &Program, number: u32) -> String {
        let birth = number.checked_sub(1).and_then(|it| self.births.get(it as usize));
        let function = birth.map_or(0, |it| it.function as usize);
        let own = program.functions.get(function).map(|it| &it.name);
        own.or_else(|| self.names.get(function - program.functions.len()))
            .map_or_else(String::new, |it| it.to_string())
    }

    // --- lock order -----------------------------------------------------------------------------------

    /// Records that the current goroutine acquired `taken` while holding the locks `held`.
    pub(super) fn record_lock_order(&mut self, cx: Context, held: &[Word], taken: Word) {
        for lock in held.iter().filter(|it| **it != taken) {
            let key = (*lock, taken);
            if self.order.taken.contains_key(&key) || self.order.taken.len() >= MAX_LOCK_PAIRS {
                continue;
            }
            let goroutine = self.goroutines[cx.me as usize].number;
            let (function, line) = cx.program.source_location(cx.location);
            let [holds, wants] = [*lock, taken].map(|it| self.name_of(cx.program, it));
            let member = Member { goroutine, holds, wants, function: function.to_owned(), line };
            self.order.taken.insert(key, (member, held.into()));
        }
    }

    /// Returns the potential deadlocks, shortest first: cycles in the lock order graph whose edges come from
    /// different goroutines and are not all guarded by one common lock.
    pub(super) fn lock_order(&self) -> Vec<Vec<Member>> {
        let mut found: Vec<Vec<Member>> = Vec::new();
        for first in self.order.taken.keys().filter(|it| it.0 < it.1) {
            self.cycles(*first, &mut vec![*first], &mut found);
        }
        found.sort_by_key(Vec::len);
        found
    }

    fn cycles(&self, first: (Word, Word), path: &mut Vec<(Word, Word)>, found: &mut Vec<Vec<Member>>) {
        let last = path.last().expect("the path is not empty").1;
        if last == first.0 {
            let steps: Vec<_> = path.iter().map(|key| &self.order.taken[key]).collect();
            let goroutines: SortedSet<u32> = steps.iter().map(|it| it.0.goroutine).collect();
            let guarded = steps[0].1.iter().any(|lock| {
                path.iter().all(|it| it.0 != *lock) && steps.iter().all(|it| it.1.contains(lock))
            });
            if goroutines.len() == steps.len() && !guarded {
                found.push(steps.into_iter().map(|it| it.0.clone()).collect());
            }
            return;
        }
        if path.len() == MAX_CYCLE_LENGTH || found.len() >= 100 {
            return;
        }
        // Each cycle is found once, starting from its smallest lock.
        let after = self.order.taken.range((last, Word::MIN)..=(last, Word::MAX)).map(|it| *it.0);
        let next: Vec<_> =
            after.filter(|it| it.1 >= first.0 && path.iter().all(|step| step.0 != it.0)).collect();
        for key in next {
            path.push(key);
            self.cycles(first, path, found);
            path.pop();
        }
    }

    // --- leaks ----------------------------------------------------------------------------------------

    /// Returns the leaked goroutines: those that block on objects which no runnable goroutine or timer can
    /// reach.
    pub(super) fn leaks(&self, program: &Program) -> Vec<Leak> {
        let mut reached = vec![false; self.heap.len()];
        let mut worklist: Vec<Word> = Vec::new();
        let mut stuck: Vec<(u32, &Goroutine)> = self.live_goroutines().collect();
        self.timers.references(&mut |it| worklist.push(it));
        let mut runs = self.timers.set.values().any(|it| matches!(it, Timer::Call { .. }));
        loop {
            if runs {
                worklist.extend((1..=program.globals.len() as u32).map(|it| reference(it, 0)));
                worklist.extend(self.handles.values());
            }
            while let Some(word) = worklist.pop() {
                if word > NIL && !std::mem::replace(&mut reached[object(word)], true) {
                    self.heap.get(word).references(program, &mut |it| worklist.push(it));
                }
            }
            let before = stuck.len();
            stuck.retain(|(_, goroutine)| {
                let free = self.can_be_woken(program, goroutine, &reached);
                if free {
                    runs = true;
                    goroutine.references(program, &mut |it| worklist.push(it));
                }
                !free
            });
            if stuck.len() == before {
                // A server that waits for a connection or a request is idle, and has not leaked.
                stuck.retain(|(_, it)| !matches!(it.status, Status::Waits(Waits::Socket(_))));
                return stuck.into_iter().map(|(_, it)| self.leak(program, it)).collect();
            }
        }
    }

    fn can_be_woken(&self, program: &Program, goroutine: &Goroutine, reached: &[bool]) -> bool {
        match goroutine.status {
            Status::Ready => self.awaited_lock(program, goroutine).is_none_or(|it| reached[object(it.0)]),
            Status::Waits(what) => {
                !what.needs_others()
                    || self.awaited_objects(goroutine, what).iter().any(|it| reached[object(*it)])
            }
        }
    }

    pub(super) fn awaited_objects(&self, goroutine: &Goroutine, what: Waits) -> SmallVec<[Word; 2]> {
        match what {
            Waits::Send(it)
            | Waits::Receive(it)
            | Waits::Mutex(it)
            | Waits::Reader(it)
            | Waits::Writer(it)
            | Waits::Group(it)
            | Waits::Cond(it)
            | Waits::Socket(it)
            | Waits::Once(it) => SmallVec::from_slice(&[it]),
            _ => goroutine.lines.clone(),
        }
    }

    pub(super) fn leak(&self, program: &Program, goroutine: &Goroutine) -> Leak {
        let (function, line) = self.source_location(program, goroutine);
        let wants = self.awaited_lock(program, goroutine);
        let what = match (goroutine.status, wants) {
            (Status::Waits(what), _) => what,
            (Status::Ready, Some((it, LockMode::Reader))) => Waits::Reader(it),
            (Status::Ready, Some((it, LockMode::Writer))) => Waits::Writer(it),
            (Status::Ready, it) => Waits::Mutex(it.map_or(NIL, |it| it.0)),
        };
        let at = self.awaited_names(program, goroutine, what);
        let (waits, since) = (what.description().to_owned(), goroutine.since);
        Leak { goroutine: goroutine.number, waits, at, function, line, since }
    }
}

impl State {
    /// Returns the cycle that the goroutine with this number is a member of, if any.
    pub fn deadlock_of(&self, program: &Program, number: u32) -> Option<Deadlock> {
        let (me, _) = self.machine.live_goroutines().find(|(_, it)| it.number == number)?;
        self.machine.deadlock_of(program, me)
    }

    /// Returns the numbers of the live goroutines.
    pub fn goroutines(&self) -> impl Iterator<Item = u32> {
        self.machine.live_goroutines().map(|(_, it)| it.number)
    }
}

impl Goroutine {
    /// Calls `visit` for every reference that the goroutine may still use.
    pub(super) fn references(&self, program: &Program, visit: &mut dyn FnMut(Word)) {
        let mut value = |kind: Kind, word: Word| match kind {
            Kind::Reference => visit(word),
            Kind::Tagged if is_reference(word) => visit(word),
            _ => {}
        };
        for frame in &self.frames {
            let function = &program.functions[frame.function as usize];
            for (register, kind) in function.registers.iter().enumerate() {
                if function.is_live(frame.pc, register) {
                    value(*kind, self.stack[frame.base as usize + register]);
                }
            }
        }
        self.deferred.iter().flat_map(|it| it.words(program)).for_each(|(kind, word)| value(kind, word));
        self.panics().for_each(|it| visit(it.value));
        self.holds.iter().for_each(|it| visit(*it));
    }
}
