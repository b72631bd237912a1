//! Slows a process that polls a server without sleeping, as many MapReduce workers do.
//!
//! Each request costs milliseconds of real time and almost no virtual time. A *poll* is a connection that closely
//! follows the process's previous one, while no process has sent a message that was not sent before.
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher};

use distlab_sim::Time;
use nix::unistd::Pid;

use crate::clock::{MICROSECOND, MILLISECOND};
use crate::descriptors::Kind;
use crate::scheduler::{State, Tracer};
use crate::tracee::{Call, Result};

/// A process that waits this long between two connections is affordable as it is.
const MAX_GAP: Time = 10 * MILLISECOND;

/// The number of close connections in a row from which a process's messages are compared.
const MIN_STREAK: u64 = 8;

/// Each poll after the free ones waits longer than the previous one by this much, up to the maximum.
const DELAY_STEP: Time = 500 * MICROSECOND;
const MAX_DELAY: Time = 200 * MILLISECOND;

/// The number of messages that are remembered, and of the bytes that are compared in each.
const MAX_MESSAGES: usize = 1024;
const COMPARED_BYTES: usize = 1024;

#[derive(Default)]
struct Client {
    /// The time at which its last `connect` returned.
    connected: Time,
    streak: u64,
    /// The value of `Polling::new_messages` at that time.
    new_messages: u64,
}

#[derive(Default)]
pub struct Polling {
    free_polls: u64,
    polls: u64,
    /// The processes that have connected recently.
    clients: BTreeMap<Pid, Client>,
    /// The hashes of recent messages.
    messages: BTreeSet<u64>,
    new_messages: u64,
    /// The time until which messages are compared. Other programs do not pay for that.
    compared_until: Time,
}

impl Polling {
    pub fn new(free_polls: u64) -> Self {
        Self { free_polls, ..Self::default() }
    }

    /// Records a connection, and returns its delay.
    fn connect(&mut self, process: Pid, now: Time) -> Time {
        self.clients.retain(|_, client| now < client.connected + MAX_GAP);
        let client = self.clients.entry(process).or_default();
        let is_repeated = std::mem::replace(&mut client.new_messages, self.new_messages) == self.new_messages;
        (client.streak, client.connected) = (client.streak + 1, now);
        if client.streak > MIN_STREAK && is_repeated {
            self.polls += 1;
            client.connected += (self.polls.saturating_sub(self.free_polls) * DELAY_STEP).min(MAX_DELAY);
        } else if client.streak > MIN_STREAK {
            self.polls = self.polls.saturating_sub(2);
        }
        if client.streak >= MIN_STREAK {
            self.compared_until = self.compared_until.max(client.connected + MAX_GAP);
        }
        client.connected - now
    }
}

impl Tracer {
    /// Records the bytes of a `write` or `sendto`, while a process may be polling.
    pub(super) fn record_message(&mut self, polling: &mut Polling, call: &Call) {
        if self.clock.now >= polling.compared_until || !matches!(self.kind(call, 0), Kind::Channel(_)) {
            return;
        }
        let [_, address, length, ..] = call.arguments();
        let (mut bytes, mut hasher) = (vec![0; COMPARED_BYTES.min(length as usize)], DefaultHasher::new());
        let _ = call.read_some(address, &mut bytes); // the kernel reports the error
        hasher.write(&bytes);
        if polling.messages.len() == MAX_MESSAGES {
            polling.messages.clear();
        }
        polling.new_messages += u64::from(polling.messages.insert(hasher.finish()));
    }

    /// Delays the thread of a `connect` that has been handled, if it polls another process. Returns `true` then.
    pub(super) fn slow_polling(&mut self, polling: &mut Polling, call: &Call) -> Result<bool> {
        let is_alone = self.threads.iter().all(|thread| thread.process == call.process);
        let is_rewound = Call::of(call.thread, call.process)?.registers.rip != call.registers.rip;
        if is_alone || is_rewound || self.thread(call.thread)?.state != State::Ready {
            return Ok(false);
        }
        let delay = polling.connect(call.process, self.clock.now);
        if delay > 0 {
            self.park(call.thread, State::OnDisk, self.clock.after(delay));
        }
        Ok(delay > 0)
    }
}
