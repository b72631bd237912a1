//! Who ran when, where, and why it stopped.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// A goroutine on a processor, without a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// The processor, from 0 on.
    pub processor: u32,
    /// The thread that it was on.
    pub thread: u32,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// From when to when, in nanoseconds.
    pub begin: Time,
    /// The end.
    pub end: Time,
    /// As many turns had begun and ended before, in the whole program: what puts those of one instant in order.
    pub first: u64,
    /// The same at its end.
    pub last: u64,
    /// Why it ended.
    pub why: Why,
    /// The line in which it was then.
    pub line: u32,
}

/// Why a goroutine's turn ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// It still runs.
    Runs,
    /// It had returned.
    Ended,
    /// It waits for another goroutine.
    Waits,
    /// It sleeps, or waits for the network.
    Sleeps,
    /// It let others go first.
    Yielded,
    /// It had run for 10 ms.
    Preempted,
    /// It is in a system call.
    Calls,
    /// The program ended.
    Exited,
    /// In a replay: it had made its step, and another one was next.
    Stepped,
}

/// A thread on a core, without a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// The core, from 0 on.
    pub core: u32,
    /// The thread; none: one of another process.
    pub thread: Option<u32>,
    /// From when to when, in nanoseconds.
    pub begin: Time,
    /// The end.
    pub end: Time,
}

/// The most turns that are kept.
pub const MOST_TURNS: usize = 100_000;

/// All turns and slices, as far as they were kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The turns, in the order in which they ended.
    pub turns: Vec<Turn>,
    /// The slices, in the order in which they ended.
    pub slices: Vec<Slice>,
    /// How many more there were.
    pub dropped: u64,
}

impl Timeline {
    pub(super) fn slice(&mut self, slice: Slice) {
        if slice.begin == slice.end {
            return;
        }
        let room = self.slices.len() < MOST_TURNS;
        match self.slices.last_mut() {
            // Nobody else wanted the core.
            Some(last) if (last.core, last.thread, last.end) == (slice.core, slice.thread, slice.begin) => {
                last.end = slice.end;
            }
            _ if room => self.slices.push(slice),
            _ => self.dropped += 1,
        }
    }
}
