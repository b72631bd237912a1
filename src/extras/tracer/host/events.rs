//! The records that commands leave for their owner: output, exits, refusals, and the bytes that they have sent.
use std::collections::{BTreeSet, VecDeque};

use distlab_protocols::sockets::Route;
use distlab_sim::Time;
use memchr::memmem;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::super::scheduler::MAX_OUTPUT_BYTES;
use super::{Host, Moment};

/// The memory that a transcript may take. Later writes only change its hash.
const MAX_TRANSCRIPT_BYTES: usize = 32 << 20;

/// The limits of the search for complaints: the bytes of each message, and the reports of an incarnation.
const MAX_COMPLAINT_BYTES: usize = 4096;
const MAX_COMPLAINTS: usize = 100;

/// The kind of an [`Event`], which says what its data is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EventKind {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
    /// The status of a command's first process, or its negated signal, in decimal.
    Exit,
    /// The reason why a command could not be executed.
    NotStarted,
    /// The reason why all processes have been killed.
    Failure,
    /// A use of something that is not simulated.
    Refusal,
    /// A use of something that many real machines lack too, and that programs probe.
    Absence,
    /// A possible cause of a run that does not repeat.
    Uncontrolled,
    /// The path of a file outside the host's disk, whose change was refused.
    RealFile,
    /// A message in which a command may take the default address of a host for a loopback address.
    Loopback,
}

impl EventKind {
    /// Returns the name in lower-case words.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
            Self::Exit => "exit",
            Self::NotStarted => "not started",
            Self::Failure => "failure",
            Self::Refusal => "refusal",
            Self::Absence => "absence",
            Self::Uncontrolled => "uncontrolled",
            Self::RealFile => "real file",
            Self::Loopback => "loopback",
        }
    }
}

/// An output of a command, or a fact about it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Event {
    /// The time of the cluster.
    pub time: Time,
    /// The number of the command, or 0 for the whole host.
    pub job: u32,
    /// The kind.
    pub kind: EventKind,
    /// The output, or a text.
    pub data: Vec<u8>,
    /// The time of the incarnation.
    local_time: Time,
}

#[derive(Default)]
pub struct Events {
    queue: VecDeque<Event>,
    /// The incarnation's times of the events that the owner must take at once.
    alerts: VecDeque<Time>,
    bytes_since_alert: usize,
    reported: BTreeSet<String>,
}

impl Events {
    pub fn next_alert(&self) -> Option<Time> {
        self.alerts.front().copied()
    }

    pub fn take_alert(&mut self, moment: Moment) -> bool {
        let due = self.alerts.partition_point(|&time| time <= moment.now);
        if due > 0 {
            self.alerts.drain(..due);
            // A fast clock reaches an event earlier than was predicted.
            for event in self.queue.iter_mut().take_while(|event| event.local_time <= moment.now) {
                event.time = event.time.min(moment.true_time);
            }
        }
        due > 0
    }

    pub fn take(&mut self, until: Time) -> Vec<Event> {
        let count = self.queue.iter().take_while(|event| event.time <= until).count();
        self.queue.drain(..count).collect()
    }

    pub fn end_incarnation(&mut self) {
        self.alerts.clear();
        self.reported.clear();
        self.queue.iter_mut().for_each(|event| event.local_time = 0);
    }
}

impl Host {
    /// Records an event that can wait until the owner asks for it, unless there are many such.
    pub(super) fn record(&mut self, local_time: Time, job: u32, kind: EventKind, data: Vec<u8>) {
        if matches!(kind, EventKind::Stdout | EventKind::Stderr) {
            self.watch_for_loopback(local_time, &data);
        }
        self.events.bytes_since_alert += size_of::<Event>() + data.len();
        self.events.queue.push_back(Event { time: self.true_time(local_time), job, kind, data, local_time });
        if self.events.bytes_since_alert >= MAX_OUTPUT_BYTES {
            self.alert(local_time);
        }
    }

    /// Records an event that the owner must take at its time.
    pub(super) fn report(&mut self, time: Time, job: u32, kind: EventKind, data: Vec<u8>) {
        self.record(time, job, kind, data);
        self.alert(time);
    }

    /// Reports the predicate of a sentence about the host, unless this incarnation has done so.
    pub(super) fn report_once(&mut self, time: Time, kind: EventKind, text: &str) {
        if !self.events.reported.contains(text) {
            self.events.reported.insert(text.into());
            self.report(time, 0, kind, text.into());
        }
    }

    /// Reports the lines of a message that may complain of loopback addresses. The owner examines them.
    pub(super) fn watch_for_loopback(&mut self, time: Time, message: &[u8]) {
        let has = |text: &[u8], phrase: &str| memmem::find(text, phrase.as_bytes()).is_some();
        let complains =
            |text: &&[u8]| has(text, "all map to this") || (has(text, "oopback") && has(text, "127.77."));
        let message = &message[..message.len().min(MAX_COMPLAINT_BYTES)];
        if self.events.reported.len() < MAX_COMPLAINTS && complains(&message) {
            for line in message.split(|byte| b"\n\0".contains(byte)).filter(complains) {
                self.report_once(time, EventKind::Loopback, &String::from_utf8_lossy(line));
            }
        }
    }

    fn alert(&mut self, time: Time) {
        self.events.bytes_since_alert = 0;
        self.events.alerts.push_back(time);
    }
}

/// The writes of a host's commands to TCP sockets.
#[derive(Default)]
#[non_exhaustive]
pub struct Transcript {
    /// The first writes, each with its time in the cluster.
    pub writes: Vec<(Time, Route, Box<[u8]>)>,
    /// The number of all writes.
    pub count: u64,
    /// A hash of the times, routes and bytes of all writes.
    pub hash: u64,
    bytes: usize,
}

impl Transcript {
    pub(super) fn add(&mut self, time: Time, route: Route, bytes: &[u8]) {
        let [source, destination] = [route.source, route.destination]
            .map(|address| u64::from(address.ip) << 16 | u64::from(address.port));
        let header = [time, source, destination].map(u64::to_le_bytes);
        self.hash = xxh3_64_with_seed(bytes, xxh3_64_with_seed(header.as_flattened(), self.hash));
        self.count += 1;
        self.bytes += size_of::<(Time, Route, Box<[u8]>)>() + bytes.len();
        if self.bytes <= MAX_TRANSCRIPT_BYTES {
            self.writes.push((time, route, bytes.into()));
        }
    }
}
