//! The scheduling timeline: which goroutine ran on which processor, and which thread on which core.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// A turn: an interval in which one goroutine ran on one processor without interruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunInterval {
    /// The index of the processor, starting at 0.
    pub processor: u32,
    /// The number of the thread.
    pub thread: u32,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// The start time, in nanoseconds.
    pub begin: Time,
    /// The end time, in nanoseconds.
    pub end: Time,
    /// The run's logical clock (`Run::moments`) at the start of the interval. It orders intervals that have
    /// equal timestamps.
    pub first: u64,
    /// The run's logical clock (`Run::moments`) at the end of the interval.
    pub last: u64,
    /// The reason why the goroutine stopped running.
    pub why: StopReason,
    /// The goroutine's source line at the end of the interval.
    pub line: u32,
}

/// The reason why a goroutine stopped running on its processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopReason {
    /// The goroutine is still running.
    Runs,
    /// The goroutine returned.
    Ended,
    /// It blocked on a channel, a lock or a wait group.
    Waits,
    /// It started to sleep, or to wait for the network.
    Sleeps,
    /// It yielded the processor.
    Yielded,
    /// It was preempted after running for 10 ms.
    Preempted,
    /// It entered a system call.
    Calls,
    /// The program ended.
    Exited,
    /// In a replay: the schedule switched to another goroutine.
    Stepped,
}

/// An interval in which one thread ran on one core without interruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// The index of the core, starting at 0.
    pub core: u32,
    /// The number of the thread; `None` for a thread of another process.
    pub thread: Option<u32>,
    /// The start time, in nanoseconds.
    pub begin: Time,
    /// The end time, in nanoseconds.
    pub end: Time,
}

/// Maximum number of goroutine run intervals (turns), and of thread time slices, in a timeline.
pub const MAX_TURNS: usize = 100_000;

/// The intervals in which goroutines ran on processors (turns) and threads ran on cores (slices), up to
/// 100,000 of each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The intervals in which goroutines ran on processors, in the order in which they ended.
    pub turns: Vec<RunInterval>,
    /// The intervals in which threads ran on cores, in the order in which they ended.
    pub slices: Vec<Slice>,
    /// Number of turns and slices that were dropped because of the limit.
    pub dropped: u64,
}

impl Timeline {
    pub(super) fn slice(&mut self, slice: Slice) {
        if slice.begin == slice.end {
            return;
        }
        let room = self.slices.len() < MAX_TURNS;
        match self.slices.last_mut() {
            // The thread kept its core, so extend the previous slice.
            Some(last) if (last.core, last.thread, last.end) == (slice.core, slice.thread, slice.begin) => {
                last.end = slice.end;
            }
            _ if room => self.slices.push(slice),
            _ => self.dropped += 1,
        }
    }
}
