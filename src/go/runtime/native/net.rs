//! The native functions of `library/net`: internal state, steps, waiting and happens-before edges.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::goroutine::{Status, Waits};
use crate::runtime::heap::Object;
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, Machine, Registers};
use crate::runtime::program::Program;
use crate::runtime::word::{Word, place};

/// A native function of the package `net`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Internal,
    Step,
    Wait,
    Wake,
    Release,
    Acquire,
}

impl Machine {
    pub(super) fn execute_net(&mut self, cx: Context, regs: &Registers, op: Op) -> Flow {
        match op {
            Op::Internal => {
                if let Some((_, pointer)) = self.dynamic(regs[0])
                    && let Object::Cells(cells) = self.heap.get_mut(pointer)
                {
                    (cells.internal, cells.shadows) = (true, Vec::new());
                }
            }
            Op::Wait if !self.is_set(regs[1]) => {
                self.wait(cx.me, if regs[2] == 0 { Waits::Receive(regs[0]) } else { Waits::Socket(regs[0]) });
                return Flow::Again;
            }
            Op::Step | Op::Wait => {}
            Op::Wake => self.wake_waiters_of(regs[0]),
            Op::Release | Op::Acquire => {
                let Object::Channel(channel) = self.heap.get_mut(regs[0]) else { return Flow::Next };
                let clock = &mut self.goroutines[cx.me as usize].clock;
                if op == Op::Acquire {
                    clock.join(&channel.closing);
                } else {
                    channel.closing.join(clock);
                    self.tick(cx.me);
                }
            }
        }
        Flow::Next
    }

    /// Starting to wait is no step: no other goroutine can observe it.
    pub(super) fn is_net_visible(&self, regs: &Registers, op: Op) -> bool {
        op == Op::Step || op == Op::Wait && self.is_set(regs[1]) && !self.is_set(regs[3])
    }

    /// Describes the step that a native function takes. `regs` are its registers.
    pub(in crate::runtime) fn describe_net(&self, program: &Program, regs: &[Word], op: Op) -> String {
        match op {
            Op::Step => String::from_utf8_lossy(self.text(program, regs[0])).into_owned(),
            _ => "receives from the network".to_owned(),
        }
    }

    /// Returns `true` if some goroutine waits for a socket. Go's runtime then reports no deadlock.
    pub(in crate::runtime) fn polls_network(&self) -> bool {
        self.live_goroutines().any(|(_, it)| matches!(it.status, Status::Waits(Waits::Socket(_))))
    }

    /// Returns the boolean that `pointer` points to; `false` for nil.
    fn is_set(&self, pointer: Word) -> bool {
        matches!(self.heap.get(pointer), Object::Cells(it) if it.words[place(pointer)] != 0)
    }

    fn wake_waiters_of(&mut self, channel: Word) {
        self.heap.spend(self.goroutines.len() / 64);
        for index in 0..self.goroutines.len() {
            let goroutine = &self.goroutines[index];
            if let Status::Waits(Waits::Socket(it) | Waits::Receive(it)) = goroutine.status
                && it == channel
                && goroutine.is_alive()
            {
                if matches!(goroutine.status, Status::Waits(Waits::Socket(_))) && !self.explores() {
                    self.goroutines[index].status = Status::Ready;
                    self.polled.push(index as u32);
                } else {
                    self.wake(index as u32);
                }
            }
        }
    }
}
