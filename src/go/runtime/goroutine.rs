//! The state of a goroutine: its stack, deferred calls and wait reason.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
use smallvec::SmallVec;

use super::foreign::Foreign;
use super::lock::Attempt;
use super::panics::Panic;
use super::program::{Kind, Program};
use super::races::Clock;
use super::word::Word;

/// A slot that holds the state of one goroutine. After the goroutine has ended, the slot is reused by a later
/// one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Goroutine {
    /// The goroutine's number, counted from 1 in order of creation; 0 if the slot is vacant.
    pub(super) number: u32,
    pub(super) stack: Vec<Word>,
    pub(super) frames: Vec<Frame>,
    pub(super) deferred: Vec<Deferred>,
    pub(super) status: Status,
    /// Progress of the lock operation that it is executing.
    pub(super) attempt: Attempt,
    /// The panic that is unwinding its stack, if any.
    pub(super) panic: Option<Box<Panic>>,
    /// The panics during which `panic` began, oldest first.
    #[serde(default)]
    pub(super) earlier_panics: Vec<Panic>,
    /// Its vector clock. `place` is its slot in all vector clocks, or `None` if the race detector does not
    /// track it.
    pub(super) clock: Clock,
    pub(super) place: Option<u32>,
    /// The locks that it holds, in order of acquisition.
    pub(super) holds: SmallVec<[Word; 2]>,
    /// While it is blocked in a `select`, the channels in whose wait queues it is.
    pub(super) lines: SmallVec<[Word; 2]>,
    /// Whether a channel was closed while this goroutine was blocked sending on it. If so, it panics when it
    /// next runs.
    pub(super) doomed: bool,
    /// Remaining computation time after a preemption, in nanoseconds.
    pub(super) work: Time,
    /// The time at which it last blocked or was preempted.
    pub(super) since: Time,
    /// The state of a foreign goroutine, such as one written in Python.
    pub(super) foreign: Option<Box<Foreign>>,
}

/// A stack frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Frame {
    pub(super) function: u32,
    /// Index of the next instruction.
    pub(super) pc: u32,
    /// Stack index of the frame's first register.
    pub(super) base: u32,
    /// Whether this is a deferred call that runs because the stack is being unwound.
    pub(super) unwinds: bool,
    /// The program-wide index of the instruction in the program's own code that led to this call, or 0 if the
    /// goroutine has executed only library code. Reports show it for a library function.
    #[serde(default)]
    pub(super) origin: u32,
}

/// A deferred call.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Deferred {
    /// Call depth of the function that deferred it; 1 for the outermost frame.
    pub(super) depth: u32,
    pub(super) function: u32,
    pub(super) arguments: SmallVec<[Word; 4]>,
}

impl Deferred {
    /// The `function` of a deferred nil function value. Calling it panics.
    pub(super) const NIL_FUNCTION: u32 = u32::MAX;

    /// Returns the arguments and captured variables with their kinds.
    pub(super) fn words(&self, program: &Program) -> impl Iterator<Item = (Kind, Word)> {
        let kinds = program.functions.get(self.function as usize).map_or(&[][..], |it| &it.registers);
        kinds.iter().copied().zip(self.arguments.iter().copied())
    }
}

/// Whether a goroutine can run, or why it is blocked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Status {
    /// Running or runnable.
    #[default]
    Ready,
    /// Blocked for the given reason.
    Waits(Waits),
}

/// The reason why a goroutine is blocked (`waitReason` in Go's runtime). Where a variant holds a word, it is
/// the reference to the channel, lock, wait group or `sync.Cond` that the goroutine blocks on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // `description` gives Go's name for each variant
pub enum Waits {
    Send(Word),
    Receive(Word),
    /// A `select`. The goroutine's `lines` lists the channels.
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
    Cond(Word),
    /// A socket of the package `net`, on which another goroutine may act.
    Socket(Word),
}

impl Waits {
    /// Returns the wait reason as Go prints it in a stack trace, after the goroutine's number.
    pub const fn description(self) -> &'static str {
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
            Self::Cond(_) => "sync.Cond.Wait",
            Self::Sleep => "sleep",
            Self::Network | Self::Socket(_) => "IO wait",
            Self::SystemCall => "syscall",
        }
    }

    /// Returns `true` if the goroutine waits for a lock.
    pub const fn is_for_lock(self) -> bool {
        matches!(self, Self::Mutex(_) | Self::Reader(_) | Self::Writer(_) | Self::Once(_))
    }

    /// Returns `true` if only another goroutine can end the wait.
    pub const fn needs_others(self) -> bool {
        !matches!(self, Self::Sleep | Self::Network | Self::SystemCall)
    }
}

impl Goroutine {
    /// Returns `true` if this slot holds a goroutine that has not ended.
    pub(super) fn is_alive(&self) -> bool {
        self.number != 0
    }

    /// Returns the object that the goroutine is blocked on, unless it is blocked in a `select`.
    pub(super) fn awaited(&self) -> Option<Word> {
        use Waits::*;
        match self.status {
            Status::Waits(Send(it) | Receive(it) | Group(it) | Cond(it)) => Some(it),
            Status::Waits(Mutex(it) | Reader(it) | Writer(it) | Once(it)) => Some(it),
            _ => None,
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.is_alive() && self.status == Status::Ready
    }
}
