//! A scheduler as slow and as plain as can be, for programs that are lists of operations: what the real one is compared
//! with. It shares nothing with it. Locks are numbers with bits and semaphores, as in Go's own text.
use std::collections::VecDeque;

/// What a goroutine does.
#[derive(Clone, Debug)]
pub enum Op {
    Print(u32),
    Yield,
    Lock(usize),
    Unlock(usize),
    ReadLock,
    ReadUnlock,
    WriteLock,
    /// What a writer does when the others are behind it; only here.
    Announce,
    WriteUnlock,
    Send(usize, u32),
    /// Receives and prints.
    Receive(usize),
    /// Receives and prints; if nothing is there, prints this.
    TryReceive(usize, u32),
    Enter,
    Leave,
    Go(Body),
}

/// A goroutine: its name, and what it does.
#[derive(Clone, Debug)]
pub struct Body {
    pub name: String,
    pub ops: Vec<Op>,
}

const LOCKED: u32 = 1;
const WOKEN: u32 = 2;
const WAITER: u32 = 4;

/// Semaphores: those of the mutexes have their numbers, then comes that of the writers, and two of readers and writers.
const WRITERS: usize = 2;
const WRITER: usize = 3;
const READER: usize = 4;

#[derive(Clone, Copy, Default)]
struct Semaphore {
    count: u32,
}

/// What a goroutine does when it gets a permit.
#[derive(Clone, Copy, PartialEq)]
enum After {
    /// It tries to lock the mutex of this number again.
    Lock(usize),
    GoesOn,
}

#[derive(Default)]
struct Channel {
    capacity: usize,
    buffer: VecDeque<u32>,
    senders: VecDeque<(usize, u32)>,
    receivers: VecDeque<usize>,
}

struct Goroutine {
    name: String,
    left: VecDeque<Op>,
    /// The semaphore that it waits for, whether it goes first there, and what comes then.
    waits: Option<(usize, bool, After)>,
    /// Whether it has waited for the mutex before.
    waited: bool,
}

#[derive(Default)]
pub struct Slow {
    goroutines: Vec<Goroutine>,
    next: Option<usize>,
    local: Vec<usize>,
    global: Vec<usize>,
    tick: u64,
    /// Two mutexes, and the one that keeps writers apart.
    mutexes: [u32; 3],
    semaphores: [Semaphore; 5],
    lines: [VecDeque<usize>; 5],
    /// Readers; less a thousand while a writer is there.
    readers: i32,
    leaving: i32,
    channels: Vec<Channel>,
    printed: String,
}

/// What becomes of an operation.
enum Then {
    GoesOn,
    Waits,
    Yields,
}

/// What a program prints: `main` starts the goroutines, and then lets the others go first so many times.
pub fn prints(bodies: &[Body], capacities: [usize; 2], yields: usize) -> String {
    let mut slow = Slow::default();
    for capacity in [capacities[0], capacities[1], 2] {
        slow.channels.push(Channel { capacity, ..Channel::default() });
    }
    let mut main: VecDeque<Op> = bodies.iter().cloned().map(Op::Go).collect();
    main.extend(std::iter::repeat_n(Op::Yield, yields));
    slow.goroutines.push(Goroutine { name: "main".into(), left: main, waits: None, waited: false });
    slow.tick = 1;
    let mut now = Some(0);
    while let Some(me) = now {
        now = if slow.step(me) { Some(me) } else { slow.pick() };
        if me == 0 && slow.goroutines[0].left.is_empty() {
            break;
        }
    }
    slow.printed
}

impl Slow {
    fn ready(&mut self, it: usize) {
        if let Some(before) = self.next.replace(it) {
            self.local.push(before);
        }
    }

    fn pick(&mut self) -> Option<usize> {
        if self.tick.is_multiple_of(61) && !self.global.is_empty() {
            self.tick += 1;
            return Some(self.global.remove(0));
        }
        if let Some(next) = self.next.take() {
            return Some(next);
        }
        if self.local.is_empty() {
            let count = self.global.len().min(128);
            self.local.extend(self.global.drain(..count));
        }
        self.tick += 1;
        if self.local.is_empty() { None } else { Some(self.local.remove(0)) }
    }

    /// Makes one operation; false: somebody else is next.
    fn step(&mut self, me: usize) -> bool {
        let then = match self.goroutines[me].waits.take() {
            Some((semaphore, first, after)) => self.acquire(me, semaphore, first, after),
            None => match self.goroutines[me].left.pop_front() {
                Some(op) => self.does(me, &op),
                None => return false,
            },
        };
        if let Then::Yields = then {
            self.global.push(me);
        }
        matches!(then, Then::GoesOn)
    }

    /// Takes a permit, or gets in line.
    fn acquire(&mut self, me: usize, semaphore: usize, first: bool, after: After) -> Then {
        if self.semaphores[semaphore].count > 0 {
            self.semaphores[semaphore].count -= 1;
            return match after {
                After::GoesOn => Then::GoesOn,
                After::Lock(mutex) => self.lock(me, mutex, true),
            };
        }
        let line = &mut self.lines[semaphore];
        if first {
            line.push_front(me)
        } else {
            line.push_back(me)
        }
        self.goroutines[me].waits = Some((semaphore, first, after));
        Then::Waits
    }

    fn release(&mut self, semaphore: usize) {
        self.semaphores[semaphore].count += 1;
        if let Some(it) = self.lines[semaphore].pop_front() {
            self.ready(it);
        }
    }

    fn lock(&mut self, me: usize, mutex: usize, woken: bool) -> Then {
        let old = self.mutexes[mutex];
        let mut new = old | LOCKED;
        if old & LOCKED != 0 {
            new += WAITER;
        }
        if woken {
            new &= !WOKEN;
        }
        self.mutexes[mutex] = new;
        let first = std::mem::replace(&mut self.goroutines[me].waited, old & LOCKED != 0);
        if old & LOCKED == 0 { Then::GoesOn } else { self.acquire(me, mutex, first, After::Lock(mutex)) }
    }

    fn unlock(&mut self, mutex: usize) {
        let left = self.mutexes[mutex] - LOCKED;
        self.mutexes[mutex] = left;
        if left >= WAITER && left & WOKEN == 0 {
            self.mutexes[mutex] = (left - WAITER) | WOKEN;
            self.release(mutex);
        }
    }

    fn print(&mut self, me: usize, number: u32) {
        self.printed += &format!("{} {number}\n", self.goroutines[me].name);
    }

    fn does(&mut self, me: usize, op: &Op) -> Then {
        match op {
            Op::Print(number) => self.print(me, *number),
            Op::Yield => return Then::Yields,
            Op::Go(body) => {
                let left = body.ops.iter().cloned().collect();
                self.goroutines.push(Goroutine { name: body.name.clone(), left, waits: None, waited: false });
                self.ready(self.goroutines.len() - 1);
            }
            Op::Lock(number) => return self.lock(me, *number, false),
            Op::Unlock(number) => self.unlock(*number),
            Op::ReadLock => {
                self.readers += 1;
                if self.readers < 0 {
                    return self.acquire(me, READER, false, After::GoesOn);
                }
            }
            Op::ReadUnlock => {
                self.readers -= 1;
                if self.readers < 0 {
                    self.leaving -= 1;
                    if self.leaving == 0 {
                        self.release(WRITER);
                    }
                }
            }
            Op::WriteLock => {
                self.goroutines[me].left.push_front(Op::Announce);
                return self.lock(me, WRITERS, false);
            }
            Op::Announce => {
                self.leaving += self.readers;
                self.readers -= 1_000;
                if self.leaving > 0 {
                    return self.acquire(me, WRITER, false, After::GoesOn);
                }
            }
            Op::WriteUnlock => {
                self.readers += 1_000;
                (0..self.readers).for_each(|_| self.release(READER));
                self.unlock(WRITERS);
            }
            Op::Send(channel, value) => return self.send(me, *channel, *value),
            Op::Receive(channel) => return self.receive(me, *channel, true),
            Op::TryReceive(channel, otherwise) => {
                let it = &self.channels[*channel];
                if it.buffer.is_empty() && it.senders.is_empty() {
                    self.print(me, *otherwise);
                } else {
                    return self.receive(me, *channel, true);
                }
            }
            Op::Enter => return self.send(me, 2, 0),
            Op::Leave => return self.receive(me, 2, false),
        }
        Then::GoesOn
    }

    fn send(&mut self, me: usize, channel: usize, value: u32) -> Then {
        let it = &mut self.channels[channel];
        if let Some(receiver) = it.receivers.pop_front() {
            // It prints when it goes on.
            self.goroutines[receiver].left.push_front(Op::Print(value));
            self.ready(receiver);
        } else if it.buffer.len() < it.capacity {
            it.buffer.push_back(value);
        } else {
            it.senders.push_back((me, value));
            return Then::Waits;
        }
        Then::GoesOn
    }

    fn receive(&mut self, me: usize, channel: usize, prints: bool) -> Then {
        let it = &mut self.channels[channel];
        let sender = it.senders.pop_front();
        let value = match it.buffer.pop_front() {
            Some(value) => {
                it.buffer.extend(sender.map(|it| it.1));
                Some(value)
            }
            None => sender.map(|it| it.1),
        };
        let Some(value) = value else {
            assert!(prints, "who leaves has entered");
            it.receivers.push_back(me);
            return Then::Waits;
        };
        if let Some((sender, _)) = sender {
            self.ready(sender);
        }
        if prints {
            self.print(me, value);
        }
        Then::GoesOn
    }
}
