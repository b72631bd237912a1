//! A deterministic Go runtime whose whole state is one value, so that it can be forked, saved and model
//! checked.
//!
//! A [`Program`] is data: bytecode functions and the tables that they refer to. `distlab_go::compiler`
//! produces one from Go source. Functions written in another language (foreign goroutines) take part through
//! a [`Host`]. A program can be executed in two ways. A [`Run`] has processors, threads, cores and time, and
//! schedules goroutines as Go does. A [`State`] lets any runnable goroutine take the next step, for model
//! checking. Both share one implementation of each instruction.
//!
//! | files | contents |
//! |---|---|
//! | `program`, `instr`, `word` | programs, instructions and values |
//! | `machine`, `heap`, `goroutine`, `output` | the state of a running program |
//! | `budget` | the memory limit |
//! | `interpret`, `execute`, `calls`, `panics` | the interpreter |
//! | `foreign` | goroutines that a host executes |
//! | `memory`, `slices`, `text` | variables, arrays, slices, maps and strings |
//! | `bytes`, `interfaces`, `equality` | contents of strings; interface values; comparisons and map keys |
//! | `channel`, `channel_ops`; `lock`, `lock_ops`; `timer` | channels; locks; timers |
//! | `races`, `lock_races`, `deadlock` | detection of data races, deadlocks and goroutine leaks |
//! | `run`, `time`, `kernel`, `timeline`, `inspect` | the scheduler and the record of one run |
//! | `busy`, `probe` | busy-waiting in a run |
//! | `state`, `fingerprint`, `spin`, `omission`, `reduction`, `replay` | model checking |
//! | `precision`, `punctual` | details that its states include only for programs that need them |
//! | `lookahead`, `counters` | bounded searches that prove hangs and leaks |
//! | `symbols`, `interval`, `zone`, `clock`, `choices`, `map_order`, `tidy` | its choices |
//! | `threads` | scheduling of tasks on cores, without a program |

mod atomics;
mod budget;
mod busy;
mod bytes;
mod calls;
mod channel;
mod channel_ops;
mod choices;
mod clock;
mod counters;
mod deadlock;
mod equality;
mod execute;
mod fingerprint;
mod foreign;
mod formatter;
mod goroutine;
mod heap;
mod inspect;
mod instr;
mod interfaces;
mod interpret;
mod interval;
mod kernel;
mod lock;
mod lock_ops;
mod lock_races;
mod lookahead;
mod machine;
mod map_order;
mod memory;
mod migrations;
mod native;
mod omission;
mod output;
mod panics;
mod precision;
mod probe;
mod program;
mod punctual;
mod races;
mod reduction;
mod replay;
mod run;
mod slices;
mod spin;
mod state;
mod symbols;
mod text;
pub mod threads;
mod tidy;
mod time;
mod timeline;
mod timer;
mod word;
mod zone;

pub use deadlock::{Deadlock, Leak, Member};
pub use execute::MAX_PROCESSORS;
pub use foreign::{
    Foreign, Handle, Host, HostError, HostRequest, HostValue, MAX_SELECT_CASES, NewObject, NoHost,
    ObjectKind, Request, Response, extend_history, foreign_program,
};
pub use formatter::duration;
pub use inspect::{GoroutineInfo, ProcessorQueue, RunQueues};
pub use instr::{Atomic, Binary, Instr, NO_REG, Reg, Texts, Unary};
pub use lookahead::Future;
pub use machine::CreationSite;
pub use native::Native;
pub use omission::Omission;
pub use output::{Output, Printed};
pub use program::{
    Case, Field, Function, Growth, Kind, Method, Piece, Program, RemoteMethod, RemoteVariable, Select,
    Selector, Shape, Site, Type, TypeId, Verb,
};
pub use races::{AccessKind, Race, Side};
pub use reduction::Reduction;
pub use replay::{ReplayError, StepDescription};
pub use run::{Costs, End, Error, Order, Pause, Run, Settings};
pub use state::{Found, State, Step};
pub use timeline::{RunInterval, Slice, StopReason, Timeline};
pub use word::{MAX_SMALL_INT, Word};
