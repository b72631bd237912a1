//! The native functions of `library/sync`: indivisible sections, explicit happens-before edges, and the
//! blocking of `sync.Cond`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::channel::{DISCARDED, Waiter};
use crate::runtime::goroutine::Waits;
use crate::runtime::heap::Object;
use crate::runtime::interpret::{Flow, Stop};
use crate::runtime::lock_races::LockAccess;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::races::AccessKind;
use crate::runtime::word::{NIL, Word};

const MANY_NEW_KEYS: &str = "the sync.Map got too many new keys during Range to try visiting all of them; \
    store them after the call";

/// A native function of the package `sync`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    BeginStep,
    BeginLocal,
    EndStep,
    ClockAcquire,
    ClockRelease,
    ClockReplace,
    CondPark,
    Unpark,
    FootprintLoad,
    FootprintStore,
    IsExploring,
    OmitNewKeys,
}

/// An indivisible section of library code that the running goroutine is in. It is never interrupted, so it
/// is neither saved nor hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::runtime) struct Section {
    /// The goroutine's vector clock slot. The goroutine has none during the section, which turns off the race
    /// detector.
    place: Option<u32>,
}

impl Machine {
    pub(super) fn execute_sync(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let goroutine = &mut self.goroutines[cx.me as usize];
        match op {
            Op::BeginStep | Op::BeginLocal => {
                debug_assert!(self.section.is_none(), "sections do not nest");
                self.section = Some(Section { place: goroutine.place.take() });
            }
            Op::EndStep => self.end_section(cx.me),
            Op::ClockAcquire | Op::ClockRelease | Op::ClockReplace => {
                let Object::Mutex(it) = self.heap.get_mut(regs[0]) else { return Err(self.nil_pointer()) };
                match op {
                    Op::ClockAcquire => goroutine.clock.join(&it.1.clock),
                    Op::ClockRelease => it.1.clock.join(&goroutine.clock),
                    _ => it.1.clock.clone_from(&goroutine.clock),
                }
            }
            Op::FootprintLoad | Op::FootprintStore => {
                let kind = if op == Op::FootprintLoad { AccessKind::Read } else { AccessKind::Write };
                // These are the only accesses of a section that the race detector sees.
                goroutine.place = self.section.and_then(|section| section.place);
                self.record_lock_operation(cx, regs[0], LockAccess::Atomic(kind));
                self.goroutines[cx.me as usize].place = None;
            }
            Op::CondPark => return Ok(self.park(cx.me, regs[0], regs[1])),
            Op::Unpark => self.unpark(regs[0]),
            Op::IsExploring => regs[0] = self.explores().into(),
            Op::OmitNewKeys => self.omit(MANY_NEW_KEYS),
        }
        Ok(Flow::Next)
    }

    /// Parking is no step: a goroutine that is signaled just before it parks continues as one that is woken.
    pub(super) fn is_sync_visible(&self, op: Op) -> bool {
        op == Op::BeginStep && self.has_company()
    }

    /// Ends the current section, if there is one.
    pub(in crate::runtime) fn end_section(&mut self, me: u32) {
        if let Some(Section { place }) = self.section.take() {
            self.goroutines[me as usize].place = place;
            // The section may have passed the goroutine's clock on.
            self.tick(me);
        }
    }

    fn park(&mut self, me: u32, cond: Word, signal: Word) -> Flow {
        match self.heap.get_mut(signal) {
            Object::Channel(it) if !it.closed => {
                let (to, ok, chosen) = (DISCARDED, DISCARDED, DISCARDED);
                it.receivers.push_back(Waiter { goroutine: me, value: NIL, to, ok, chosen, case: 0 });
                self.wait(me, Waits::Cond(cond));
                Flow::Stop(Stop::Blocked)
            }
            _ => Flow::Next,
        }
    }

    /// Closes the channel without creating a happens-before edge.
    fn unpark(&mut self, signal: Word) {
        if let Object::Channel(it) = self.heap.get_mut(signal) {
            it.closed = true;
            if let Some(waiter) = it.receivers.pop_front() {
                self.wake(waiter.goroutine);
            }
        }
    }
}
