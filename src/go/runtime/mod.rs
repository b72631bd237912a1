//! Goroutines and what they share, as one value: it runs, forks, is saved, and all its runs can be explored.
//!
//! A [`Program`] is data: functions of instructions, and tables of what these refer to. Go text is made into one by
//! `distlab_go::compiler`; functions of somebody outside take part through a [`Host`]. Two things go on with a program: a
//! [`Run`], which has processors, threads, cores and time, and picks who is next as Go does; and a [`State`], in which
//! whoever can make a step may be next. What an instruction does is the same in both, and stands once.
//!
//! | file | what it is about |
//! |---|---|
//! | `program`, `instr`, `word` | what programs consist of |
//! | `machine`, `heap`, `goroutine` | what there is while one runs |
//! | `budget` | the memory limit |
//! | `interpret`, `operate`, `calls` | how a goroutine goes on |
//! | `memory`, `slices`, `text` | variables, arrays, slices, maps, texts |
//! | `talk`, `channel`; `guard`, `lock`; `timer` | channels; locks; time |
//! | `races`, `deadlock` | what is wrong with a program |
//! | `run`, `time`, `kernel`, `timeline`, `look` | one run |
//! | `state`, `fingerprint`, `spin`, `say` | all runs |
//! | `threads` | tasks on cores, without a program |

mod budget;
mod calls;
mod channel;
mod deadlock;
mod fingerprint;
mod foreign;
mod goroutine;
mod guard;
mod heap;
mod instr;
mod interpret;
mod kernel;
mod lock;
mod look;
mod machine;
mod memory;
mod operate;
mod output;
mod program;
mod races;
mod run;
mod say;
mod slices;
mod spin;
mod state;
mod talk;
mod text;
pub mod threads;
mod time;
mod timeline;
mod timer;
mod word;

pub use deadlock::{Deadlock, Leak, Member};
pub use foreign::{
    Answer, Asked, Foreign, Given, Gone, Handle, Host, MOST_CASES, Made, New, Nobody, Request, outside, told,
};
pub use instr::{Atomic, Binary, Instr, NOWHERE, Reg, Texts, Unary};
pub use look::Waiting;
pub use machine::Birth;
pub use operate::MOST_PROCESSORS;
pub use output::{Output, Printed};
pub use program::{
    Case, Field, Function, Growth, Kind, Piece, Program, Select, Shape, Site, Type, TypeId, Verb,
};
pub use races::{Manner, Race, Side};
pub use run::{Costs, End, Error, Order, Pause, Run, Settings};
pub use say::{Astray, Told};
pub use state::{Found, State, Step};
pub use text::duration;
pub use timeline::{Slice, Timeline, Turn, Why};
pub use word::{MOST_SMALL, Word};
