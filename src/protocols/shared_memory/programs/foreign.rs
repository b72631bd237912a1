//! A program written elsewhere, with all that it was told.
//!
//! It is told what it reads, and most of that it has written itself. So only what others have changed is kept, and when: a
//! new program is given the memory as it was, and finds in it what the first one found.
use std::fmt;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_components::foreign::{Behavior, Shared, origin};
use distlab_data::{Deserialize, Serialize};
use serde::Serializer;
use serde::ser::Error as _;

use super::{Here, Next};
use crate::shared_memory::diff::Diff;
use crate::shared_memory::memory::{Frame, Memory};

/// The program.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Foreign {
    /// What it is called.
    pub kind: Arc<str>,
    /// What it is given, as text.
    pub given: Arc<str>,
    /// How much others may change before it cannot be copied any more.
    pub limit: u64,
    #[serde(default)]
    told: Told,
    #[serde(skip)]
    live: Live,
}

/// What a program was told, call by call.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Told {
    page_size: u32,
    /// The memory as it was at first.
    first: Vec<Frame>,
    calls: Vec<Call>,
    /// How many bytes others have changed.
    bytes: u64,
}

/// One time that it went on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Call {
    /// What others had changed since the last one.
    changes: Vec<(u32, Change)>,
    /// How often it could read or write before it needed something.
    accesses: u64,
}

/// What somebody else has changed on a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Some words.
    Diff(Arc<Diff>),
    /// All of it.
    Whole(Content),
}

/// A program that runs: no data, and different from no other one that was told the same.
#[derive(Default)]
struct Live(Option<Box<dyn Behavior>>);

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "live" } else { "to be told again" })
    }
}
impl PartialEq for Live {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
impl Eq for Live {}
impl PartialOrd for Live {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Live {
    fn cmp(&self, _: &Self) -> std::cmp::Ordering {
        std::cmp::Ordering::Equal
    }
}
impl std::hash::Hash for Live {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

/// Another one that was told the same, and will be told so when it first goes on.
impl Clone for Foreign {
    fn clone(&self) -> Self {
        if self.is_forgotten()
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
            told: &'a Told,
        }
        if self.is_forgotten() {
            let why = format!("the program {} was told more than {} bytes", self.kind, self.limit);
            return Err(S::Error::custom(why));
        }
        Saved { kind: &self.kind, given: &self.given, limit: self.limit, told: &self.told }
            .serialize(serializer)
    }
}

impl Foreign {
    /// Whether it was told too much to be written down.
    fn is_forgotten(&self) -> bool {
        self.told.bytes > self.limit
    }

    /// Carries on until something is needed.
    pub(super) fn run(&mut self, memory: &mut Memory, here: Here) -> Next {
        if !memory.is_recorded() {
            let (first, page_size) = memory.record();
            self.told = Told { page_size, first, ..Told::default() };
        }
        let changes = memory.take_changes();
        if self.live.0.is_none() {
            self.live = Live(self.again(here));
        }
        let Some(live) = &mut self.live.0 else { return Next::Fail("it cannot begin".into()) };
        let mut counted = Counted { memory, accesses: 0 };
        let next = live.run(&mut counted);
        let accesses = counted.accesses;
        self.told.bytes += changes.iter().map(|(_, it)| it.len()).sum::<u64>();
        if self.is_forgotten() {
            (self.told.first, self.told.calls) = (Vec::new(), Vec::new());
        } else {
            self.told.calls.push(Call { changes, accesses });
        }
        if matches!(next, Next::Done(_)) {
            memory.end_record();
            self.told = Told::default();
        }
        next
    }

    /// A new one that has been told all of this.
    fn again(&self, here: Here) -> Option<Box<dyn Behavior>> {
        let mut live = (origin()?.make)(&self.kind, &self.given, here)?;
        let Told { page_size, first, calls, .. } = &self.told;
        let mut past = Past { page_size: *page_size as usize, pages: first.clone(), left: 0 };
        for call in calls {
            call.changes.iter().for_each(|(page, change)| past.change(*page as usize, change));
            past.left = call.accesses;
            live.run(&mut past);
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

/// The memory, and how often it could be read or written.
struct Counted<'a> {
    memory: &'a mut Memory,
    accesses: u64,
}

impl Shared for Counted<'_> {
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

/// The memory as it was.
struct Past {
    page_size: usize,
    pages: Vec<Frame>,
    /// How often it can be read or written before something was needed.
    left: u64,
}

impl Past {
    fn change(&mut self, page: usize, change: &Change) {
        if self.pages.len() <= page {
            self.pages.resize(page + 1, Frame::Missing);
        }
        match change {
            Change::Diff(diff) => diff.apply(self.pages[page].bytes_mut()),
            Change::Whole(content) => self.pages[page] = Frame::Shared(content.clone()),
        }
    }

    /// Visits the part of each page that some bytes are on.
    fn each(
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

impl Shared for Past {
    fn get(&mut self, at: u64, to: &mut [u8]) -> bool {
        self.each(at, to.len(), |frame, from, part| frame.read(from, &mut to[part]))
    }
    fn put(&mut self, at: u64, bytes: &[u8]) -> bool {
        self.each(at, bytes.len(), |frame, from, part| {
            let bytes = &bytes[part];
            frame.bytes_mut()[from..from + bytes.len()].copy_from_slice(bytes);
        })
    }
}
