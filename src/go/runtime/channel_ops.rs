//! Execution of channel operations: send, receive, close and `select`.
use std::collections::BTreeSet;

use super::channel::{Channel, DISCARDED, Waiter};
use super::foreign::FOREIGN;
use super::goroutine::Waits;
use super::heap::{Name, Object};
use super::instr::{NO_REG, Reg};
use super::interpret::{Flow, Stop};
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::{Case, Kind, Program, Select};
use super::races::{AccessKind, Clock};
use super::word::{NIL, Word};

impl Machine {
    pub(super) fn make_channel(&mut self, program: &Program, site: u32, capacity: Word) -> ExecResult<Word> {
        if !(0..=i64::from(u32::MAX)).contains(&capacity) {
            return Err(self.panic("makechan: size out of range"));
        }
        let kind = program.kind(program.sites[site as usize].of);
        Ok(self.heap.add(Object::Channel(Box::new(Channel::new(site, kind, capacity as u32)))))
    }

    fn channel(&mut self, word: Word) -> Option<&mut Channel> {
        match self.heap.get_mut(word) {
            Object::Channel(channel) => Some(channel),
            _ => None,
        }
    }

    /// Returns the stack index of a register of the current frame, or `DISCARDED` for `NO_REG`.
    fn on_stack(cx: Context, register: Reg) -> u32 {
        if register == NO_REG { DISCARDED } else { cx.base + u32::from(register) }
    }

    // --- send, receive and close ----------------------------------------------------------------------

    pub(super) fn send(&mut self, cx: Context, word: Word, value: Word) -> ExecResult<Flow> {
        if self.channel(word).is_none() {
            self.wait(cx.me, Waits::SendToNil);
            return Ok(Flow::Stop(Stop::Blocked));
        }
        if self.send_now(cx, word, value)? {
            return Ok(Flow::Next);
        }
        let waiter =
            Waiter { goroutine: cx.me, value, to: DISCARDED, ok: DISCARDED, chosen: DISCARDED, case: 0 };
        self.channel(word).expect("the word refers to a channel").senders.push_back(waiter);
        self.wait(cx.me, Waits::Send(word));
        Ok(Flow::Stop(Stop::Blocked))
    }

    /// Sends a value if that does not block. Returns `true` if it was sent, and starts a Go panic if the
    /// channel is closed.
    fn send_now(&mut self, cx: Context, word: Word, value: Word) -> ExecResult<bool> {
        self.record_channel_access(cx, word, AccessKind::Read);
        let detects_races = self.races.on;
        let channel = self.channel(word).expect("the word refers to a channel");
        if channel.closed {
            return Err(self.panic("send on closed channel"));
        }
        if channel.kind == Kind::Reference {
            self.share(cx.program, value);
        }
        let Object::Channel(channel) = self.heap.get_mut(word) else {
            unreachable!("the word refers to a channel")
        };
        if let Some(receiver) = channel.receivers.pop_front() {
            let buffered = channel.capacity > 0;
            if detects_races {
                let mut mine = std::mem::take(&mut self.goroutines[cx.me as usize].clock);
                let receiver_clock = &mut self.goroutines[receiver.goroutine as usize].clock;
                if buffered {
                    channel.sync_send(&mut mine);
                    channel.sync_receive(receiver_clock);
                } else {
                    synchronize(&mut mine, receiver_clock);
                }
                self.goroutines[cx.me as usize].clock = mine;
                self.tick(cx.me);
                self.tick(receiver.goroutine);
            }
            self.deliver(receiver, value, true);
            return Ok(true);
        }
        if channel.buffer.len() >= channel.capacity as usize {
            return Ok(false);
        }
        channel.buffer.push_back(value);
        if detects_races {
            channel.sync_send(&mut self.goroutines[cx.me as usize].clock);
            self.tick(cx.me);
        }
        self.heap.spend(1);
        Ok(true)
    }

    pub(super) fn receive(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        (to, ok): (Reg, Reg),
        word: Word,
    ) -> Flow {
        if self.channel(word).is_none() {
            self.wait(cx.me, Waits::ReceiveFromNil);
            return Flow::Stop(Stop::Blocked);
        }
        if let Some((value, received)) = self.receive_now(cx, word) {
            put(regs, to, value);
            put(regs, ok, received.into());
            return Flow::Next;
        }
        // Clear the result registers until a value is delivered.
        put(regs, to, NIL);
        put(regs, ok, 0);
        let [to, ok] = [to, ok].map(|it| Self::on_stack(cx, it));
        let waiter = Waiter { goroutine: cx.me, value: NIL, to, ok, chosen: DISCARDED, case: 0 };
        self.channel(word).expect("the word refers to a channel").receivers.push_back(waiter);
        self.wait(cx.me, Waits::Receive(word));
        Flow::Stop(Stop::Blocked)
    }

    /// Returns the received value and the comma-ok flag, or `None` if the receive would block.
    fn receive_now(&mut self, cx: Context, word: Word) -> Option<(Word, bool)> {
        let detects_races = self.races.on;
        let Object::Channel(channel) = self.heap.get_mut(word) else {
            unreachable!("the word refers to a channel")
        };
        let mine = &mut self.goroutines[cx.me as usize].clock;
        if let Some(value) = channel.buffer.pop_front() {
            if detects_races {
                channel.sync_receive(mine);
            }
            let next = channel.senders.pop_front();
            if let Some(sender) = next {
                channel.buffer.push_back(sender.value);
                if detects_races {
                    channel.sync_send(&mut self.goroutines[sender.goroutine as usize].clock);
                    self.tick(sender.goroutine);
                }
                self.deliver(sender, NIL, true);
            }
            self.tick(cx.me);
            return Some((value, true));
        }
        if let Some(sender) = channel.senders.pop_front() {
            if detects_races {
                let mut mine = std::mem::take(mine);
                synchronize(&mut mine, &mut self.goroutines[sender.goroutine as usize].clock);
                self.goroutines[cx.me as usize].clock = mine;
                self.tick(cx.me);
                self.tick(sender.goroutine);
            }
            self.deliver(sender, NIL, true);
            return Some((sender.value, true));
        }
        if !channel.closed {
            return None;
        }
        mine.join(&channel.closing);
        let site = channel.site;
        Some((self.zero_element(cx.program, site), false))
    }

    /// Returns the zero value that a receive from a closed channel yields.
    fn zero_element(&mut self, program: &Program, site: u32) -> Word {
        match program.sites.get(site as usize) {
            Some(it) => self.zero(program, it.of, Name { site, within: NIL }),
            None => NIL,
        }
    }

    pub(super) fn close(&mut self, cx: Context, word: Word) -> ExecResult {
        let Some(channel) = self.channel(word) else { return Err(self.panic("close of nil channel")) };
        if channel.closed {
            return Err(self.panic("close of closed channel"));
        }
        self.record_channel_access(cx, word, AccessKind::Write);
        let clock = self.goroutines[cx.me as usize].clock.clone();
        self.tick(cx.me);
        let channel = self.channel(word).expect("the word refers to a channel");
        channel.closed = true;
        let (receivers, senders) =
            (std::mem::take(&mut channel.receivers), std::mem::take(&mut channel.senders));
        let site = channel.site;
        // A `select` with several cases on this channel completes only one: its first receive, if it has any.
        let mut released = BTreeSet::new();
        let [receivers, senders] = [receivers, senders].map(|mut waiters| {
            waiters.retain(|it| released.insert(it.goroutine));
            waiters
        });
        // Go collects the waiters on a stack, so the last one is woken first.
        for sender in senders.into_iter().rev() {
            self.goroutines[sender.goroutine as usize].doomed = true;
            self.deliver(sender, NIL, false);
        }
        for receiver in receivers.into_iter().rev() {
            self.goroutines[receiver.goroutine as usize].clock.join(&clock);
            let zero = self.zero_element(cx.program, site);
            self.deliver(receiver, zero, false);
        }
        self.channel(word).expect("the word refers to a channel").closing = clock;
        Ok(())
    }

    /// Sends the current time on a timer's channel, with the vector clock of the goroutine that set the
    /// timer. The value is dropped if the buffer is full.
    pub(super) fn send_time(&mut self, word: Word, now: Word, clock: &Clock) {
        let Some(channel) = self.channel(word) else { return };
        if let Some(receiver) = channel.receivers.pop_front() {
            self.goroutines[receiver.goroutine as usize].clock.join(clock);
            self.deliver(receiver, now, true);
        } else if channel.buffer.is_empty() {
            channel.buffer.push_back(now);
            channel.sent.push_back(clock.clone());
            channel.taken.clear();
        }
    }

    /// Completes the operation of a blocked goroutine, removes it from all wait queues and wakes it.
    fn deliver(&mut self, waiter: Waiter, value: Word, received: bool) {
        let goroutine = &mut self.goroutines[waiter.goroutine as usize];
        for (place, word) in
            [(waiter.to, value), (waiter.ok, received.into()), (waiter.chosen, waiter.case.into())]
        {
            if place != DISCARDED {
                goroutine.stack[place as usize] = word;
            }
        }
        for queue in std::mem::take(&mut goroutine.lines) {
            if let Some(channel) = self.channel(queue) {
                channel.dequeue(waiter.goroutine);
            }
        }
        self.wake(waiter.goroutine);
    }

    fn record_channel_access(&mut self, cx: Context, word: Word, manner: AccessKind) {
        let goroutine = &self.goroutines[cx.me as usize];
        let (true, Some(place)) = (self.races.on, goroutine.place) else { return };
        let Object::Channel(channel) = self.heap.get_mut(word) else { return };
        let now = self.races.access(&goroutine.clock, place, goroutine.number, cx.location);
        if let Some(earlier) = channel.shadow.access(now, manner, &goroutine.clock) {
            self.report_race(cx.program, word, earlier, (now, manner));
        }
    }

    // --- select ---------------------------------------------------------------------------------------

    /// Returns the indices of the cases that can proceed without blocking.
    pub(super) fn ready_cases(&self, regs: &Registers, select: &Select) -> impl Iterator<Item = usize> {
        let ready = |case: &Case| match self.heap.get(regs[case.channel]) {
            Object::Channel(channel) if case.sends => channel.can_send(),
            Object::Channel(channel) => channel.can_receive(),
            _ => false,
        };
        select.cases.iter().enumerate().filter(move |(_, it)| ready(it)).map(|(number, _)| number)
    }

    pub(super) fn select(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        to: Reg,
        index: u32,
    ) -> ExecResult<Flow> {
        let outside = self.goroutines[cx.me as usize].foreign.as_ref().and_then(|it| it.select.clone());
        let select = if index == FOREIGN {
            outside.as_deref().expect("the foreign goroutine requested a select")
        } else {
            &cx.program.selects[index as usize]
        };
        let ready: smallvec::SmallVec<[usize; 8]> = self.ready_cases(regs, select).collect();
        // A send races with a close even if its case is not chosen.
        for case in select.cases.iter().filter(|it| it.sends) {
            self.record_channel_access(cx, regs[case.channel], AccessKind::Read);
        }
        if ready.len() > 1 && self.explores() && !std::mem::take(&mut self.choosing) {
            return Ok(Flow::Again); // the step began at an earlier instruction, so it has no choice for this one
        }
        if !ready.is_empty() {
            let number =
                if ready.len() == 1 { ready[0] } else { ready[self.choose(ready.len() as u64) as usize] };
            let case = select.cases[number];
            regs[to] = number as Word;
            if case.sends {
                self.send_now(cx, regs[case.channel], regs[case.value])?;
            } else if let Some((value, received)) = self.receive_now(cx, regs[case.channel]) {
                put(regs, case.value, value);
                put(regs, case.ok, received.into());
            }
            return Ok(Flow::Next);
        }
        if select.default {
            regs[to] = select.cases.len() as Word;
            return Ok(Flow::Next);
        }
        let mut lines = smallvec::SmallVec::new();
        for (number, case) in select.cases.iter().enumerate() {
            let word = regs[case.channel];
            let mut waiter = Waiter {
                goroutine: cx.me,
                value: NIL,
                to: DISCARDED,
                ok: DISCARDED,
                chosen: Self::on_stack(cx, to),
                case: number as u32,
            };
            if case.sends {
                waiter.value = regs[case.value];
                if self.channel(word).is_some_and(|it| it.kind == Kind::Reference) {
                    self.share(cx.program, waiter.value);
                }
            } else {
                (waiter.to, waiter.ok) = (Self::on_stack(cx, case.value), Self::on_stack(cx, case.ok));
            }
            if let Some(channel) = self.channel(word) {
                let queue = if case.sends { &mut channel.senders } else { &mut channel.receivers };
                queue.push_back(waiter);
                lines.push(word);
            }
        }
        self.goroutines[cx.me as usize].lines = lines;
        let what = if select.cases.is_empty() { Waits::SelectNothing } else { Waits::Select };
        self.wait(cx.me, what);
        Ok(Flow::Stop(Stop::Blocked))
    }
}

/// Sets both vector clocks to their join, as a rendezvous on an unbuffered channel requires.
fn synchronize(one: &mut Clock, other: &mut Clock) {
    one.join(other);
    other.clone_from(one);
}

/// Writes `word` to a register, unless the result is discarded.
#[inline]
pub(super) fn put(regs: &mut Registers, to: Reg, word: Word) {
    if to != NO_REG {
        regs[to] = word;
    }
}
