//! A deliberately simple reference scheduler for programs that are lists of operations. It shares no code
//! with the real scheduler. As in Go's source, locks are bit fields with semaphores.
use std::collections::VecDeque;

/// An operation of a goroutine.
#[derive(Clone, Debug)]
pub enum Op {
    Print(u32),
    Yield,
    Lock(usize),
    Unlock(usize),
    ReadLock,
    ReadUnlock,
    WriteLock,
    /// The second half of `WriteLock`, after the other writers have been excluded. It occurs only inside this
    /// scheduler.
    Announce,
    WriteUnlock,
    Send(usize, u32),
    /// Receives and prints.
    Receive(usize),
    /// Receives and prints, or prints the given number if the channel is empty.
    TryReceive(usize, u32),
    Enter,
    Leave,
    Go(Body),
}

/// A goroutine's name and operations.
#[derive(Clone, Debug)]
pub struct Body {
    pub name: String,
    pub ops: Vec<Op>,
}

const LOCKED: u32 = 1;
const WOKEN: u32 = 2;
const WAITER: u32 = 4;

/// Index of the semaphore of the mutex that excludes other writers of the `RWMutex`. `WRITER` and `READER`
/// index the `RWMutex`'s own two semaphores; 0 and 1 belong to the two plain mutexes.
const WRITERS: usize = 2;
const WRITER: usize = 3;
const READER: usize = 4;

#[derive(Clone, Copy, Default)]
struct Semaphore {
    count: u32,
}

/// The action of a goroutine after it has acquired a permit.
#[derive(Clone, Copy, PartialEq)]
enum After {
    /// Retry locking the mutex with this index.
    Lock(usize),
    Continues,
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
    /// The semaphore that it waits for, whether it queues at the front, and its action afterwards.
    waits: Option<(usize, bool, After)>,
    /// Whether it has waited for the mutex before.
    waited: bool,
}

#[derive(Default)]
pub struct Reference {
    goroutines: Vec<Goroutine>,
    next: Option<usize>,
    local: Vec<usize>,
    global: Vec<usize>,
    tick: u64,
    /// The state words of the two plain mutexes, and of the mutex that excludes other writers of the
    /// `RWMutex`.
    mutexes: [u32; 3],
    semaphores: [Semaphore; 5],
    queues: [VecDeque<usize>; 5],
    /// Number of readers, minus 1000 while a writer holds or waits for the lock.
    readers: i32,
    leaving: i32,
    channels: Vec<Channel>,
    printed: String,
}

/// The outcome of an operation.
enum Outcome {
    Continues,
    Waits,
    Yields,
}

/// Returns the output of a program whose `main` starts the goroutines and then yields `yields` times.
pub fn prints(bodies: &[Body], capacities: [usize; 2], yields: usize) -> String {
    let mut scheduler = Reference::default();
    for capacity in [capacities[0], capacities[1], 2] {
        scheduler.channels.push(Channel { capacity, ..Channel::default() });
    }
    let mut main: VecDeque<Op> = bodies.iter().cloned().map(Op::Go).collect();
    main.extend(std::iter::repeat_n(Op::Yield, yields));
    scheduler.goroutines.push(Goroutine { name: "main".into(), left: main, waits: None, waited: false });
    scheduler.tick = 1;
    let mut now = Some(0);
    while let Some(me) = now {
        now = if scheduler.step(me) { Some(me) } else { scheduler.pick() };
        if me == 0 && scheduler.goroutines[0].left.is_empty() {
            break;
        }
    }
    scheduler.printed
}

impl Reference {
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

    /// Executes one operation. Returns `false` if another goroutine must be scheduled.
    fn step(&mut self, me: usize) -> bool {
        let outcome = match self.goroutines[me].waits.take() {
            Some((semaphore, first, after)) => self.acquire(me, semaphore, first, after),
            None => match self.goroutines[me].left.pop_front() {
                Some(op) => self.execute(me, &op),
                None => return false,
            },
        };
        if let Outcome::Yields = outcome {
            self.global.push(me);
        }
        matches!(outcome, Outcome::Continues)
    }

    /// Takes a permit, or joins the semaphore's queue.
    fn acquire(&mut self, me: usize, semaphore: usize, first: bool, after: After) -> Outcome {
        if self.semaphores[semaphore].count > 0 {
            self.semaphores[semaphore].count -= 1;
            return match after {
                After::Continues => Outcome::Continues,
                After::Lock(mutex) => self.lock(me, mutex, true),
            };
        }
        let queue = &mut self.queues[semaphore];
        if first {
            queue.push_front(me)
        } else {
            queue.push_back(me)
        }
        self.goroutines[me].waits = Some((semaphore, first, after));
        Outcome::Waits
    }

    fn release(&mut self, semaphore: usize) {
        self.semaphores[semaphore].count += 1;
        if let Some(it) = self.queues[semaphore].pop_front() {
            self.ready(it);
        }
    }

    fn lock(&mut self, me: usize, mutex: usize, woken: bool) -> Outcome {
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
        if old & LOCKED == 0 {
            Outcome::Continues
        } else {
            self.acquire(me, mutex, first, After::Lock(mutex))
        }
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

    fn execute(&mut self, me: usize, op: &Op) -> Outcome {
        match op {
            Op::Print(number) => self.print(me, *number),
            Op::Yield => return Outcome::Yields,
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
                    return self.acquire(me, READER, false, After::Continues);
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
                    return self.acquire(me, WRITER, false, After::Continues);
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
        Outcome::Continues
    }

    fn send(&mut self, me: usize, channel: usize, value: u32) -> Outcome {
        let it = &mut self.channels[channel];
        if let Some(receiver) = it.receivers.pop_front() {
            // The receiver prints the value when it resumes.
            self.goroutines[receiver].left.push_front(Op::Print(value));
            self.ready(receiver);
        } else if it.buffer.len() < it.capacity {
            it.buffer.push_back(value);
        } else {
            it.senders.push_back((me, value));
            return Outcome::Waits;
        }
        Outcome::Continues
    }

    fn receive(&mut self, me: usize, channel: usize, prints: bool) -> Outcome {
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
            assert!(prints, "`Leave` follows `Enter`, so it never blocks");
            it.receivers.push_back(me);
            return Outcome::Waits;
        };
        if let Some((sender, _)) = sender {
            self.ready(sender);
        }
        if prints {
            self.print(me, value);
        }
        Outcome::Continues
    }
}
