//! Partial-order reduction: the steps that model checking may take at once, without trying other orders.
//!
//! In a program without data races, it is enough to switch goroutines at synchronizing operations, and if a
//! program has a race, one is found in this way too (Musuvathi and Qadeer 2007). An unlock by the holder, and
//! `WaitGroup.Done`, can be moved before any step of another goroutine (Lipton 1975). The caller must search
//! again without the reduction if it finds a race or a misuse, such as an unlock by two goroutines.

use super::heap::Object;
use super::instr::Instr;
use super::precision::Detail;
use super::program::Program;
use super::state::{State, Step};

/// The reduction for one program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reduction {
    /// Whether unlocks are taken at once. `TryLock` could observe that.
    unlocks: bool,
}

impl Reduction {
    /// Returns the reduction for a search from `start`, or `None` if none is sound.
    pub fn of(program: &Program, start: &State) -> Option<Self> {
        use Instr::*;
        let has = |wanted: fn(&Instr) -> bool| program.functions.iter().any(|it| it.code.iter().any(wanted));
        // The local instructions that follow a step must not communicate with other goroutines.
        let times = if start.is_synchronous() { program.reads_time() } else { start.horizon().is_some() };
        let observes = times || has(|it| matches!(it, Goroutines { .. } | Processors { .. }));
        // Go's race detector ignores some conflicts between a lock operation and a copy of the lock.
        let observes = observes || start.machine.precision.has(Detail::LockAccesses);
        let races = &start.machine.races;
        let unlocks = !has(|it| matches!(it, TryLock { .. } | TryReadLock { .. } | TryWriteLock { .. }));
        (races.on && races.found.is_empty() && !observes && !program.is_foreign()).then_some(Self { unlocks })
    }

    /// Returns `true` if a program that can end with this message must be searched without the reduction.
    pub fn is_refuted_by(message: &str) -> bool {
        message.starts_with("fatal error: sync:") || message.starts_with("panic: sync:")
    }

    /// Returns an enabled step that commutes with all steps that other goroutines can take before it,
    /// provided that it does not end the program.
    pub fn independent_step(self, program: &Program, state: &State) -> Option<Step> {
        use Instr::*;
        let machine = &state.machine;
        if state.end.is_some() || machine.races.overflowed {
            return None;
        }
        let mut ready = machine.live_goroutines().map(|it| it.1).filter(|it| it.is_ready());
        let found = ready.find(|goroutine| match machine.next_instr(program, goroutine) {
            _ if machine.awaited_split(program, goroutine).is_some() => false,
            _ if machine.is_asleep(goroutine.number) => false,
            Some((Load { .. } | LoadAt { .. } | LoadItem { .. } | Clone { .. } | Same { .. }, _)) => true,
            Some((
                Store { .. } | StoreAt { .. } | StoreItem { .. } | Assign { .. } | CopyItems { .. },
                _,
            )) => true,
            Some((Grow { .. } | StoreLast { .. } | AssignLast { .. } | AppendAll { .. }, _)) => true,
            Some((MapGet { .. } | MapSet { .. } | MapDelete { .. } | MapLength { .. }, _)) => true,
            Some((Unlock { mutex: it } | ReadUnlock { lock: it } | WriteUnlock { lock: it }, regs)) => {
                self.unlocks && machine.has_company() && goroutine.holds.contains(&regs[usize::from(it)])
            }
            Some((GroupAdd { group, by }, regs)) => match machine.heap.get(regs[usize::from(group)]) {
                Object::WaitGroup(it) => regs[usize::from(by)] == -1 && it.1.count > 0,
                _ => false,
            },
            _ => false,
        });
        found.map(|it| Step::Go(it.number, 0))
    }
}
