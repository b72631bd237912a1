//! Goroutines: their stacks, what they deferred, and what they wait for.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use smallvec::SmallVec;

use super::foreign::Foreign;
use super::lock::Attempt;
use super::races::Clock;
use super::word::Word;

/// A goroutine. When it has ended, the next one that starts takes over its place in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Goroutine {
    /// Its number, from 1 on in order of their starts; 0: there is none here.
    pub(super) number: u32,
    pub(super) stack: Vec<Word>,
    pub(super) frames: Vec<Frame>,
    pub(super) deferred: Vec<Deferred>,
    pub(super) status: Status,
    /// How far it is in getting a lock.
    pub(super) attempt: Attempt,
    /// The panic that it is in.
    pub(super) panic: Option<Box<Panic>>,
    /// Whether it runs what it deferred because it called `Goexit`.
    pub(super) leaves: bool,
    /// What it knows of the others, and its place there; none: nobody looks at it.
    pub(super) clock: Clock,
    pub(super) place: Option<u32>,
    /// The locks that it holds, in the order in which it got them.
    pub(super) holds: SmallVec<[Word; 2]>,
    /// The channels in whose lines it stands.
    pub(super) lines: SmallVec<[Word; 2]>,
    /// Whether the channel into which it sends was closed meanwhile.
    pub(super) doomed: bool,
    /// How long it still computes, if it was interrupted.
    pub(super) work: Time,
    /// Since when it waits.
    pub(super) since: Time,
    /// Of one that is written in Python: where it is.
    pub(super) foreign: Option<Box<Foreign>>,
}

/// A function that was called and has not returned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Frame {
    pub(super) function: u32,
    /// The instruction that comes next.
    pub(super) pc: u32,
    /// Where its registers begin on the stack.
    pub(super) base: u32,
    /// Whether it was deferred and runs because of a panic.
    pub(super) unwinds: bool,
}

/// A call that was deferred.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Deferred {
    /// How many functions had been called, the one that deferred it included.
    pub(super) depth: u32,
    pub(super) function: u32,
    pub(super) arguments: SmallVec<[Word; 4]>,
}

/// A panic on its way up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Panic {
    /// What Go prints behind `panic: `.
    pub(super) text: Arc<str>,
    /// The value, an `any`.
    pub(super) value: Word,
    pub(super) recovered: bool,
}

/// What a goroutine does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Status {
    /// It runs, or could.
    #[default]
    Ready,
    /// It waits.
    Waits(Waits),
}

/// What a goroutine waits for. The word is what it waits at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // by what is written in `words`
pub enum Waits {
    Send(Word),
    Receive(Word),
    /// For one of several, which the goroutine has a list of.
    Select,
    SelectNothing,
    SendToNil,
    ReceiveFromNil,
    Mutex(Word),
    Reader(Word),
    Writer(Word),
    Group(Word),
    Once(Word),
    Sleep,
    Network,
    SystemCall,
}

impl Waits {
    /// As Go says it behind the number of a goroutine.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Send(_) => "chan send",
            Self::Receive(_) => "chan receive",
            Self::Select => "select",
            Self::SelectNothing => "select (no cases)",
            Self::SendToNil => "chan send (nil chan)",
            Self::ReceiveFromNil => "chan receive (nil chan)",
            Self::Mutex(_) | Self::Once(_) => "sync.Mutex.Lock",
            Self::Reader(_) => "sync.RWMutex.RLock",
            Self::Writer(_) => "sync.RWMutex.Lock",
            Self::Group(_) => "sync.WaitGroup.Wait",
            Self::Sleep => "sleep",
            Self::Network => "IO wait",
            Self::SystemCall => "syscall",
        }
    }

    /// Whether it is for a lock.
    pub const fn is_for_lock(self) -> bool {
        matches!(self, Self::Mutex(_) | Self::Reader(_) | Self::Writer(_) | Self::Once(_))
    }

    /// Whether only another goroutine can end it.
    pub const fn needs_others(self) -> bool {
        !matches!(self, Self::Sleep | Self::Network | Self::SystemCall)
    }
}

impl Goroutine {
    /// Whether there is one.
    pub(super) fn lives(&self) -> bool {
        self.number != 0
    }

    pub(super) fn is_ready(&self) -> bool {
        self.lives() && self.status == Status::Ready
    }
}
