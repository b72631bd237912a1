//! External programs, which are copied by deterministic replay.
//!
//! The input of a program is the memory that it reads, and it has written most of that itself. So only the
//! initial memory and the changes by other machines are recorded. A new instance that is run against this
//! record repeats the steps of the original.
use std::fmt;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_components::foreign::{Behavior, Shared, origin};
use distlab_data::{Deserialize, Serialize};
use serde::Serializer;
use serde::ser::Error as _;

use super::{MachineInfo, Next};
use crate::dsm::diff::Diff;
use crate::dsm::memory::{Frame, Memory};

/// An external program, with the record from which it can be replayed.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Foreign {
    /// The name under which the program is registered.
    pub kind: Arc<str>,
    /// The program's arguments, serialized as text.
    pub given: Arc<str>,
    /// Maximum number of bytes of remote changes to record. Beyond that, the program cannot be copied.
    pub limit: u64,
    #[serde(default)]
    told: ReplayLog,
    #[serde(skip)]
    live: Live,
}

/// The recorded input of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct ReplayLog {
    page_size: u32,
    /// The contents of all pages when the program started.
    first: Vec<Frame>,
    calls: Vec<Call>,
    /// Total size of the remote changes, in bytes.
    bytes: u64,
}

/// The record of one resumption of the program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Call {
    /// The remote changes since the previous resumption.
    changes: Vec<(u32, Change)>,
    /// Number of successful memory accesses before the program yielded.
    accesses: u64,
}

/// A change that another machine has made to a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// A diff was applied.
    Diff(Arc<Diff>),
    /// The whole page was replaced.
    Whole(Content),
}

/// The running instance of a program. It is determined by the recorded input, so comparison and hashing
/// ignore it.
#[derive(Default)]
struct Live(Option<Box<dyn Behavior>>);

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "live" } else { "not replayed yet" })
    }
}
distlab_sim::impl_by_key!([Eq, Ord, Hash], Live, |_| ());

/// Copies the record. The clone replays it when it is first resumed.
impl Clone for Foreign {
    fn clone(&self) -> Self {
        if self.exceeds_limit()
            && let Some(origin) = origin()
        {
            (origin.refuse)(&self.kind, self.limit);
        }
        let (kind, given, told) = (self.kind.clone(), self.given.clone(), self.told.clone());
        Self { kind, given, limit: self.limit, told, live: Live(None) }
    }
}

impl Serialize for Foreign {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename = "Foreign")]
        struct Saved<'a> {
            kind: &'a Arc<str>,
            given: &'a Arc<str>,
            limit: u64,
            told: &'a ReplayLog,
        }
        if self.exceeds_limit() {
            let why = format!(
                "the program {} cannot be saved: other machines have changed more than {} bytes (replay_limit)",
                self.kind, self.limit
            );
            return Err(S::Error::custom(why));
        }
        Saved { kind: &self.kind, given: &self.given, limit: self.limit, told: &self.told }
            .serialize(serializer)
    }
}

impl Foreign {
    /// Returns `true` if the remote changes have exceeded the limit, and the record has been discarded.
    fn exceeds_limit(&self) -> bool {
        self.told.bytes > self.limit
    }

    /// Runs the program until it yields, and records its input.
    pub(super) fn run(&mut self, memory: &mut Memory, here: MachineInfo) -> Next {
        if !memory.is_recorded() {
            let (first, page_size) = memory.record();
            self.told = ReplayLog { page_size, first, ..ReplayLog::default() };
        }
        let changes = memory.take_changes();
        if self.live.0.is_none() {
            self.live = Live(self.replay(here));
        }
        let Some(live) = &mut self.live.0 else { return Next::Fail("it cannot begin".into()) };
        let mut counted = CountingMemory { memory, accesses: 0 };
        let next = live.run(&mut counted);
        let accesses = counted.accesses;
        self.told.bytes += changes.iter().map(|(_, it)| it.len()).sum::<u64>();
        if self.exceeds_limit() {
            (self.told.first, self.told.calls) = (Vec::new(), Vec::new());
        } else {
            self.told.calls.push(Call { changes, accesses });
        }
        if matches!(next, Next::Done(_)) {
            memory.end_record();
            self.told = ReplayLog::default();
        }
        next
    }

    /// Creates a new instance, and replays the record to it.
    fn replay(&self, here: MachineInfo) -> Option<Box<dyn Behavior>> {
        let mut live = (origin()?.make)(&self.kind, &self.given, here)?;
        let ReplayLog { page_size, first, calls, .. } = &self.told;
        let mut recorded = ReplayMemory { page_size: *page_size as usize, pages: first.clone(), left: 0 };
        for call in calls {
            call.changes.iter().for_each(|(page, change)| recorded.change(*page as usize, change));
            recorded.left = call.accesses;
            live.run(&mut recorded);
        }
        Some(live)
    }
}

impl Change {
    fn len(&self) -> u64 {
        match self {
            Self::Diff(diff) => diff.len(),
            Self::Whole(content) => content.len(),
        }
    }
}

/// Wraps the memory, and counts the successful accesses.
struct CountingMemory<'a> {
    memory: &'a mut Memory,
    accesses: u64,
}

impl Shared for CountingMemory<'_> {
    fn get(&mut self, at: u64, to: &mut [u8]) -> bool {
        let done = self.memory.read(at, to).is_ok();
        self.accesses += u64::from(done);
        done
    }
    fn put(&mut self, at: u64, bytes: &[u8]) -> bool {
        let done = self.memory.write(at, bytes).is_ok();
        self.accesses += u64::from(done);
        done
    }
}

/// The recorded memory, against which a program is replayed.
struct ReplayMemory {
    page_size: usize,
    pages: Vec<Frame>,
    /// Number of accesses that succeed before the program must fault, as it did originally.
    left: u64,
}

impl ReplayMemory {
    fn change(&mut self, page: usize, change: &Change) {
        if self.pages.len() <= page {
            self.pages.resize(page + 1, Frame::Missing);
        }
        match change {
            Change::Diff(diff) => diff.apply(self.pages[page].bytes_mut()),
            Change::Whole(content) => self.pages[page] = Frame::Shared(content.clone()),
        }
    }

    /// Performs one access by visiting its part of each page. Returns `false` if the recorded accesses are
    /// used up.
    fn access(
        &mut self,
        at: u64,
        len: usize,
        mut visit: impl FnMut(&mut Frame, usize, std::ops::Range<usize>),
    ) -> bool {
        if self.left == 0 {
            return false;
        }
        self.left -= 1;
        let (mut at, mut done) = (at as usize, 0);
        while done < len {
            let (page, from) = (at / self.page_size, at % self.page_size);
            let now = (len - done).min(self.page_size - from);
            if let Some(frame) = self.pages.get_mut(page) {
                visit(frame, from, done..done + now);
            }
            (at, done) = (at + now, done + now);
        }
        true
    }
}

impl Shared for ReplayMemory {
    fn get(&mut self, at: u64, to: &mut [u8]) -> bool {
        self.access(at, to.len(), |frame, from, part| frame.read(from, &mut to[part]))
    }
    fn put(&mut self, at: u64, bytes: &[u8]) -> bool {
        self.access(at, bytes.len(), |frame, from, part| {
            let bytes = &bytes[part];
            frame.bytes_mut()[from..from + bytes.len()].copy_from_slice(bytes);
        })
    }
}
