//! Data races on the memory of a lock, wait group or `Once`: between its operations, and a copy or an
//! assignment of the whole value.
//!
//! The operations count as the accesses that Go's race detector sees:
//!
//! | type | access |
//! |---|---|
//! | `Mutex` | an atomic write, except for a `TryLock` that fails |
//! | `RWMutex` | a plain read, so a copy races with nothing |
//! | `WaitGroup` | a plain read in the first `Add`, and a plain write in the first `Wait` that blocks |
//! | `Once` | atomic writes until it is done, then an atomic read |
//!
//! An operation accesses the lock before it acquires it. So a copy that is made while holding the lock still
//! races with the next `Lock` of another goroutine.
use super::heap::Object;
use super::machine::{Context, Machine};
use super::precision::Detail;
use super::program::{Program, Shape, TypeId};
use super::races::{AccessKind, Shadow};
use super::word::Word;

/// The access that an operation makes to its own lock.
#[derive(Clone, Copy, Debug)]
pub(super) enum LockAccess {
    Plain(AccessKind),
    Atomic(AccessKind),
}

impl Object {
    /// Returns the race detector's state of a lock, wait group or `Once`, and its flag that tells whether
    /// several goroutines may reach it. Returns `None` for any other object.
    pub(super) fn lock_memory(&mut self) -> Option<(&mut Shadow, &mut bool)> {
        let mutex = match self {
            Self::Mutex(named) => &mut named.1,
            Self::RwMutex(named) => &mut named.1.writers,
            Self::Once(named) => &mut named.1.mutex,
            Self::WaitGroup(named) => return Some((&mut named.1.shadow, &mut named.1.shared)),
            _ => return None,
        };
        Some((&mut mutex.shadow, &mut mutex.shared))
    }

    pub(super) fn is_shared_lock(&self) -> bool {
        match self {
            Self::Mutex(named) => named.1.shared,
            Self::RwMutex(named) => named.1.writers.shared,
            Self::Once(named) => named.1.mutex.shared,
            Self::WaitGroup(named) => named.1.shared,
            _ => false,
        }
    }

    /// Replaces a lock by `copy`, as an assignment does. The race detector's state belongs to the address, so
    /// it stays.
    pub(super) fn overwrite_lock(&mut self, mut copy: Self) {
        use std::mem::swap;
        if let (Some(old), Some(new)) = (self.lock_memory(), copy.lock_memory()) {
            swap(old.0, new.0);
            swap(old.1, new.1);
        }
        match (&mut *self, &mut copy) {
            (Self::Mutex(old), Self::Mutex(new)) => swap(&mut old.1.clock, &mut new.1.clock),
            (Self::WaitGroup(old), Self::WaitGroup(new)) => swap(&mut old.1.clock, &mut new.1.clock),
            (Self::Once(old), Self::Once(new)) => swap(&mut old.1.mutex.clock, &mut new.1.mutex.clock),
            (Self::RwMutex(old), Self::RwMutex(new)) => {
                swap(&mut old.1.written, &mut new.1.written);
                swap(&mut old.1.read, &mut new.1.read);
            }
            _ => {}
        }
        *self = copy;
    }
}

/// Returns `true` if values of this type are or contain a lock, wait group or `Once`.
fn contains_lock(program: &Program, of: TypeId) -> bool {
    match program.shape(of) {
        Shape::Struct(fields) => fields.iter().any(|field| contains_lock(program, field.of)),
        Shape::Array { of, .. } => contains_lock(program, *of),
        shape => matches!(shape, Shape::Mutex | Shape::RwMutex | Shape::WaitGroup | Shape::Once),
    }
}

impl Machine {
    /// Returns `true` if other goroutines may reach a struct, array or lock, or a lock within it.
    pub(super) fn has_shared_part(&self, program: &Program, value: Word) -> bool {
        let Object::Cells(cells) = self.heap.get(value) else { return self.is_shared(value) };
        let is_shared_part = |(at, part): (usize, &Word)| {
            contains_lock(program, cells.type_at(program, at)) && self.has_shared_part(program, *part)
        };
        self.is_shared(value)
            || contains_lock(program, cells.of) && cells.words.iter().enumerate().any(is_shared_part)
    }

    /// Records that the program reads or writes a lock as a whole, for example to copy it.
    pub(super) fn record_lock_value_access(&mut self, cx: Context, lock: Word, kind: AccessKind) {
        if self.has_company() && self.heap.get(lock).is_shared_lock() {
            self.precision.require(Detail::LockAccesses);
        }
        if self.tracks_accesses() {
            self.record_lock_access(cx, lock, LockAccess::Plain(kind));
        }
    }

    /// Records an access of an operation to its lock. Goroutines in Python cannot copy locks, and need none.
    #[inline]
    pub(super) fn record_lock_operation(&mut self, cx: Context, lock: Word, access: LockAccess) {
        if self.tracks_accesses() && !cx.program.is_foreign() {
            self.record_lock_access(cx, lock, access);
        }
    }

    /// Records an access to a lock, wait group or `Once`, and reports a race if there is one.
    pub(super) fn record_lock_access(&mut self, cx: Context, lock: Word, access: LockAccess) {
        let goroutine = &self.goroutines[cx.me as usize];
        let (true, Some(place)) = (self.races.on, goroutine.place) else { return };
        let Some((shadow, _)) = self.heap.get_mut(lock).lock_memory() else { return };
        let now = self.races.access(&goroutine.clock, place, goroutine.number, cx.location);
        let (race, kind) = match access {
            LockAccess::Plain(kind) => (shadow.access(now, kind, &goroutine.clock), kind),
            LockAccess::Atomic(kind) => (shadow.atomic_access(now, kind, &goroutine.clock), kind),
        };
        if let Some(earlier) = race {
            self.report_race(cx.program, lock, earlier, (now, kind));
        }
    }
}
