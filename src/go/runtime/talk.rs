//! Sending, receiving, closing, and waiting for one of several channels.
use super::channel::{Channel, UNWANTED, Waiter};
use super::foreign::OUTSIDE;
use super::goroutine::Waits;
use super::heap::{Name, Object};
use super::instr::{NOWHERE, Reg};
use super::interpret::{Flow, Stop};
use super::machine::{Done, Here, Machine, Registers};
use super::program::{Case, Kind, Program, Select};
use super::races::{Clock, Manner, access};
use super::word::{NIL, Word};

impl Machine {
    pub(super) fn make_channel(&mut self, program: &Program, site: u32, capacity: Word) -> Done<Word> {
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

    /// The place on the stack of a register.
    fn on_stack(here: Here, register: Reg) -> u32 {
        if register == NOWHERE { UNWANTED } else { here.base + u32::from(register) }
    }

    // --- one channel ----------------------------------------------------------------------------------

    pub(super) fn send(&mut self, here: Here, word: Word, value: Word) -> Done<Flow> {
        if self.channel(word).is_none() {
            self.wait(here.me, Waits::SendToNil);
            return Ok(Flow::Stop(Stop::Waits));
        }
        if self.send_now(here, word, value)? {
            return Ok(Flow::Next);
        }
        let plain =
            Waiter { goroutine: here.me, value, to: UNWANTED, ok: UNWANTED, chosen: UNWANTED, case: 0 };
        self.channel(word).expect("it is one").senders.push_back(plain);
        self.wait(here.me, Waits::Send(word));
        Ok(Flow::Stop(Stop::Waits))
    }

    /// Sends a value if nobody has to wait for it.
    fn send_now(&mut self, here: Here, word: Word, value: Word) -> Done<bool> {
        self.note_channel(here, word, Manner::Read);
        let watched = self.races.on;
        let channel = self.channel(word).expect("it is one");
        if channel.closed {
            return Err(self.panic("send on closed channel"));
        }
        if channel.kind == Kind::Reference {
            self.share(here.program, value);
        }
        let Object::Channel(channel) = self.heap.get_mut(word) else { unreachable!("it is one") };
        if let Some(receiver) = channel.receivers.pop_front() {
            let through = channel.capacity > 0;
            if watched {
                let mut mine = std::mem::take(&mut self.goroutines[here.me as usize].clock);
                let theirs = &mut self.goroutines[receiver.goroutine as usize].clock;
                if through {
                    channel.note_sent(&mut mine);
                    channel.note_taken(theirs);
                } else {
                    meet(&mut mine, theirs);
                }
                self.goroutines[here.me as usize].clock = mine;
                self.tick(here.me);
                self.tick(receiver.goroutine);
            }
            self.deliver(receiver, value, true);
            return Ok(true);
        }
        if channel.buffer.len() >= channel.capacity as usize {
            return Ok(false);
        }
        channel.buffer.push_back(value);
        if watched {
            channel.note_sent(&mut self.goroutines[here.me as usize].clock);
            self.tick(here.me);
        }
        self.heap.spend(1);
        Ok(true)
    }

    pub(super) fn receive(
        &mut self,
        here: Here,
        regs: &mut Registers,
        (to, ok): (Reg, Reg),
        word: Word,
    ) -> Flow {
        if self.channel(word).is_none() {
            self.wait(here.me, Waits::ReceiveFromNil);
            return Flow::Stop(Stop::Waits);
        }
        if let Some((value, there)) = self.receive_now(here, word) {
            put(regs, to, value);
            put(regs, ok, there.into());
            return Flow::Next;
        }
        // Nothing is there until it comes.
        put(regs, to, NIL);
        put(regs, ok, 0);
        let [to, ok] = [to, ok].map(|it| Self::on_stack(here, it));
        let plain = Waiter { goroutine: here.me, value: NIL, to, ok, chosen: UNWANTED, case: 0 };
        self.channel(word).expect("it is one").receivers.push_back(plain);
        self.wait(here.me, Waits::Receive(word));
        Flow::Stop(Stop::Waits)
    }

    /// Receives a value if nobody has to wait for it, and tells whether there was one.
    fn receive_now(&mut self, here: Here, word: Word) -> Option<(Word, bool)> {
        let watched = self.races.on;
        let Object::Channel(channel) = self.heap.get_mut(word) else { unreachable!("it is one") };
        let mine = &mut self.goroutines[here.me as usize].clock;
        if let Some(value) = channel.buffer.pop_front() {
            if watched {
                channel.note_taken(mine);
            }
            let next = channel.senders.pop_front();
            if let Some(sender) = next {
                channel.buffer.push_back(sender.value);
                if watched {
                    channel.note_sent(&mut self.goroutines[sender.goroutine as usize].clock);
                    self.tick(sender.goroutine);
                }
                self.deliver(sender, NIL, true);
            }
            self.tick(here.me);
            return Some((value, true));
        }
        if let Some(sender) = channel.senders.pop_front() {
            if watched {
                let mut mine = std::mem::take(mine);
                meet(&mut mine, &mut self.goroutines[sender.goroutine as usize].clock);
                self.goroutines[here.me as usize].clock = mine;
                self.tick(here.me);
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
        Some((self.nothing(here.program, site), false))
    }

    /// What is received from a closed channel.
    fn nothing(&mut self, program: &Program, site: u32) -> Word {
        match program.sites.get(site as usize) {
            Some(it) => self.zero(program, it.of, Name { site, within: NIL }),
            None => NIL,
        }
    }

    pub(super) fn close(&mut self, here: Here, word: Word) -> Done {
        let Some(channel) = self.channel(word) else { return Err(self.panic("close of nil channel")) };
        if channel.closed {
            return Err(self.panic("close of closed channel"));
        }
        self.note_channel(here, word, Manner::Write);
        let clock = self.goroutines[here.me as usize].clock.clone();
        self.tick(here.me);
        let channel = self.channel(word).expect("it is one");
        channel.closed = true;
        let (receivers, senders) =
            (std::mem::take(&mut channel.receivers), std::mem::take(&mut channel.senders));
        let site = channel.site;
        // Go collects them on a stack: the last one is woken first.
        for sender in senders.into_iter().rev() {
            self.goroutines[sender.goroutine as usize].doomed = true;
            self.deliver(sender, NIL, false);
        }
        for receiver in receivers.into_iter().rev() {
            self.goroutines[receiver.goroutine as usize].clock.join(&clock);
            let nothing = self.nothing(here.program, site);
            self.deliver(receiver, nothing, false);
        }
        self.channel(word).expect("it is one").closing = clock;
        Ok(())
    }

    /// A timer sends the time; if there is no room, nobody gets it.
    pub(super) fn send_time(&mut self, word: Word, clock: &Clock) {
        let now = self.now as Word;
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

    /// Gives a goroutine in line what it waits for, and lets it go on.
    fn deliver(&mut self, waiter: Waiter, value: Word, there: bool) {
        let goroutine = &mut self.goroutines[waiter.goroutine as usize];
        for (place, word) in
            [(waiter.to, value), (waiter.ok, there.into()), (waiter.chosen, waiter.case.into())]
        {
            if place != UNWANTED {
                goroutine.stack[place as usize] = word;
            }
        }
        for line in std::mem::take(&mut goroutine.lines) {
            if let Some(channel) = self.channel(line) {
                channel.forget(waiter.goroutine);
            }
        }
        self.wake(waiter.goroutine);
    }

    fn note_channel(&mut self, here: Here, word: Word, manner: Manner) {
        let goroutine = &self.goroutines[here.me as usize];
        let (true, Some(place)) = (self.races.on, goroutine.place) else { return };
        let Object::Channel(channel) = self.heap.get_mut(word) else { return };
        let now = access(&goroutine.clock, place, goroutine.number, here.location);
        if let Some(earlier) = channel.shadow.access(now, manner, &goroutine.clock) {
            self.found_race(here.program, word, earlier, (now, manner));
        }
    }

    // --- several channels -----------------------------------------------------------------------------

    /// The cases of a select that need not wait.
    pub(super) fn ready_cases(&self, regs: &Registers, select: &Select) -> impl Iterator<Item = usize> {
        let ready = |case: &Case| match self.heap.get(regs[case.channel]) {
            Object::Channel(channel) if case.sends => channel.can_send(),
            Object::Channel(channel) => channel.can_receive(),
            _ => false,
        };
        select.cases.iter().enumerate().filter(move |(_, it)| ready(it)).map(|(number, _)| number)
    }

    pub(super) fn select(&mut self, here: Here, regs: &mut Registers, to: Reg, index: u32) -> Done<Flow> {
        let outside = self.goroutines[here.me as usize].foreign.as_ref().and_then(|it| it.select.clone());
        let select = if index == OUTSIDE {
            outside.as_deref().expect("it was asked for")
        } else {
            &here.program.selects[index as usize]
        };
        let ready: smallvec::SmallVec<[usize; 8]> = self.ready_cases(regs, select).collect();
        if !ready.is_empty() {
            let number =
                if ready.len() == 1 { ready[0] } else { ready[self.choose(ready.len() as u64) as usize] };
            let case = select.cases[number];
            regs[to] = number as Word;
            if case.sends {
                self.send_now(here, regs[case.channel], regs[case.value])?;
            } else if let Some((value, there)) = self.receive_now(here, regs[case.channel]) {
                put(regs, case.value, value);
                put(regs, case.ok, there.into());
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
                goroutine: here.me,
                value: NIL,
                to: UNWANTED,
                ok: UNWANTED,
                chosen: Self::on_stack(here, to),
                case: number as u32,
            };
            if case.sends {
                waiter.value = regs[case.value];
                if self.channel(word).is_some_and(|it| it.kind == Kind::Reference) {
                    self.share(here.program, waiter.value);
                }
            } else {
                (waiter.to, waiter.ok) = (Self::on_stack(here, case.value), Self::on_stack(here, case.ok));
            }
            if let Some(channel) = self.channel(word) {
                let line = if case.sends { &mut channel.senders } else { &mut channel.receivers };
                line.push_back(waiter);
                lines.push(word);
            }
        }
        self.goroutines[here.me as usize].lines = lines;
        let what = if select.cases.is_empty() { Waits::SelectNothing } else { Waits::Select };
        self.wait(here.me, what);
        Ok(Flow::Stop(Stop::Waits))
    }
}

/// Both know what both knew.
fn meet(one: &mut Clock, other: &mut Clock) {
    one.join(other);
    other.clone_from(one);
}

/// A register gets a word, if anybody wants it.
#[inline]
pub(super) fn put(regs: &mut Registers, to: Reg, word: Word) {
    if to != NOWHERE {
        regs[to] = word;
    }
}
