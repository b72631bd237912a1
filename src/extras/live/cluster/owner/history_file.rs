//! The file that carries a folder's history from one run to the next.
//!
//! An invocation is written before its request leaves the owner, so the file has every operation that may have
//! taken effect, even if the owner is killed. It is not synced, which would add to every latency. So it is complete
//! only if its last run closed it, or if the machine has not restarted since. Otherwise a new history begins.
//!
//! A record is a sequence of entries: an [`Entry`] and the length of its body in postcard, and then the body.
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{History, NO_LOAD, NodeId, Op, OpId, OpRef, Time, World};

use super::boots::Boots;
use crate::codec::Codec;
use crate::storage::Journal;

/// More than the number of operations in one run. It separates their ids if an earlier history is lost.
const OPS_PER_RUN: u64 = 10_000_000_000;

/// The fixed part of an entry. Times are readings of the nodes' clocks without skew, in nanoseconds.
#[derive(Serialize, Deserialize)]
enum Entry {
    /// The run with this number begins. The body is the result of [`file_identity`].
    Opened { run: u64, first_op: u64 },
    /// The next operation is invoked. The body is its request.
    Invoked { node: u32, time: Time, event: u64 },
    /// An operation has completed. The body is its response.
    Answered { op: u64, time: Time, event: u64 },
    /// All nodes have ended.
    Closed { time: Time },
}

/// The facts about the runs before this one. Times are readings of the nodes' clocks without skew, in nanoseconds.
#[derive(Default)]
pub struct EarlierRuns {
    /// The number of runs.
    pub count: u64,
    /// The time at which this run begins.
    pub clock_start: Time,
    /// The id by which nodes know the first operation of the history. It is 0 unless operations are missing.
    pub first_op: u64,
    /// The times of the invocation and the response of each operation, which are all 0 in the world.
    pub times: Vec<(Time, Option<Time>)>,
}

/// The contents of a file.
struct Contents<P: Codec> {
    ops: Vec<Op<P>>,
    earlier: EarlierRuns,
    last_seen: Time,
    /// Whether no entry of the last run can have been lost.
    is_complete: bool,
}

impl<P: Codec> Contents<P> {
    fn new() -> Self {
        Self { ops: Vec::new(), earlier: EarlierRuns::default(), last_seen: 0, is_complete: false }
    }

    /// Adds the entries of a record. Returns `None` if one is invalid.
    fn add(&mut self, mut record: &[u8], identity: Option<&str>, node_count: usize) -> Option<()> {
        while !record.is_empty() {
            let ((entry, len), rest): ((Entry, usize), _) = postcard::take_from_bytes(record).ok()?;
            let body;
            (body, record) = rest.split_at_checked(len)?;
            match entry {
                Entry::Opened { run, first_op } => {
                    (self.earlier.count, self.earlier.first_op) = (run, first_op);
                    self.is_complete = identity.is_some_and(|own| own.as_bytes() == body);
                }
                Entry::Invoked { node, .. } if node as usize >= node_count => return None,
                Entry::Invoked { node, time, event } => {
                    let op = Op::new(NodeId(node), NO_LOAD, 0, P::decode_call(body).ok()?);
                    self.ops.push(Op { events: (event, 0), ..op });
                    self.earlier.times.push((time, None));
                    self.last_seen = self.last_seen.max(time);
                }
                Entry::Answered { op, time, event } => {
                    let answered = self.ops.get_mut(op as usize)?;
                    (answered.answer, answered.events.1) = (Some((0, P::decode_reply(body).ok()?)), event);
                    self.earlier.times[op as usize].1 = Some(time);
                    self.last_seen = self.last_seen.max(time);
                }
                Entry::Closed { time } => {
                    (self.last_seen, self.is_complete) = (self.last_seen.max(time), true)
                }
            }
        }
        Some(())
    }
}

/// The history file of a run.
pub(super) struct HistoryFile {
    path: PathBuf,
    /// The open file, until it is closed or has failed.
    journal: Option<Journal>,
    clock_start: Time,
    /// The numbers of invocations and responses in the file.
    invoked: usize,
    answered: u64,
    /// The operations without a response in the file, oldest first.
    pending: Vec<OpId>,
    /// The entries that have not been written yet.
    record: Vec<u8>,
}

impl HistoryFile {
    /// Begins a run, and gives a world without operations those of the earlier runs.
    pub fn open<P: Codec>(
        path: &Path,
        boots: &mut Boots,
        world: &mut World<P>,
    ) -> io::Result<(Self, EarlierRuns)> {
        let (mut contents, identity, count) = (Contents::<P>::new(), file_identity(path), boots.runs());
        let len =
            Journal::read(path, &mut |record| contents.add(record, identity.as_deref(), world.nodes().len()));
        let len = len.filter(|_| count > 0 && contents.is_complete && contents.earlier.count >= count);
        boots.begin_run(contents.last_seen);
        if len.is_none() {
            contents = Contents::new();
            contents.earlier.first_op = count.saturating_mul(OPS_PER_RUN);
        }
        let earlier = EarlierRuns { count, clock_start: boots.clock_start(), ..contents.earlier };
        let pending = (0..).zip(&contents.ops).filter(|(_, op)| op.answer.is_none()).map(|(id, _)| OpId(id));
        let pending = pending.collect();
        world.continue_history(contents.ops.into_iter().collect());
        let mut file = Self {
            path: path.to_owned(),
            journal: Some(Journal::open(path, len.unwrap_or(0)).map_err(io::Error::other)?),
            clock_start: earlier.clock_start,
            invoked: world.history().len(),
            answered: world.history().answered(),
            pending,
            record: Vec::new(),
        };
        let opened = Entry::Opened { run: boots.runs(), first_op: earlier.first_op };
        file.push(&opened, file_identity(path).unwrap_or_default().as_bytes());
        file.write()?;
        Ok((file, earlier))
    }

    /// Writes the invocations and responses since the last call.
    pub fn update<P: Codec>(&mut self, history: &History<P>) -> io::Result<()> {
        if self.journal.is_none() {
            return Ok(());
        }
        if self.push_events(history).is_ok() { self.write() } else { self.abandon() }
    }

    /// Marks the file as complete, at the world's `time`.
    pub fn close(&mut self, time: Time) {
        self.push(&Entry::Closed { time: self.clock_start + time }, &[]);
        // The next run notices a failure.
        let _ = self.write();
        let _ = self.journal.take().map(Journal::close);
    }

    fn push_events<P: Codec>(&mut self, history: &History<P>) -> Result<(), String> {
        let mut body = Vec::new();
        while let Some(op) = history.get(OpId(self.invoked as u64)) {
            body.clear();
            P::encode_call(op.call, &mut body)?;
            let time = self.clock_start + op.called_at;
            self.push(&Entry::Invoked { node: op.node.0, time, event: op.events.0 }, &body);
            self.pending.push(OpId(self.invoked as u64));
            self.invoked += 1;
        }
        // The search begins with the newest, because old operations may stay pending forever.
        for index in (0..self.pending.len()).rev() {
            if self.answered == history.answered() {
                break;
            }
            let id = self.pending[index];
            let Some(OpRef { answer: Some((time, reply)), events, .. }) = history.get(id) else { continue };
            body.clear();
            P::encode_reply(reply, &mut body)?;
            self.push(&Entry::Answered { op: id.0, time: self.clock_start + time, event: events.1 }, &body);
            self.pending.remove(index);
            self.answered += 1;
        }
        Ok(())
    }

    fn push(&mut self, entry: &Entry, body: &[u8]) {
        let mut fixed = [0; 48];
        self.record.extend_from_slice(postcard::to_slice(&(entry, body.len()), &mut fixed).expect("it fits"));
        self.record.extend_from_slice(body);
    }

    fn write(&mut self) -> io::Result<()> {
        let record = std::mem::take(&mut self.record);
        let journal = self.journal.as_mut().filter(|_| !record.is_empty());
        if journal.is_some_and(|journal| journal.append(&record).is_err()) { self.abandon() } else { Ok(()) }
    }

    /// Removes the file, so that the run can go on without it, for example on a full disk.
    fn abandon(&mut self) -> io::Result<()> {
        self.journal = None;
        fs::remove_file(&self.path)
            .map_err(|error| io::Error::other(format!("{}: {error}", self.path.display())))
    }
}

/// Returns a text that changes when the machine restarts or the file is copied. Only Linux provides one.
fn file_identity(path: &Path) -> Option<String> {
    let (boot, file) =
        (fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?, fs::metadata(path).ok()?);
    Some(format!("{} {} {}", boot.trim(), file.dev(), file.ino()))
}
