//! Read-only accessors of a [`Run`]: output, goroutines, run queues, races, deadlocks and leaks.
use std::collections::{BTreeMap, VecDeque};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::deadlock::Member;
use super::goroutine::{Goroutine, Status, Waits};
use super::machine::CreationSite;
use super::output::Output;
use super::program::Program;
use super::races::Race;
use super::run::{End, Processor, Run, State};

/// The current status of a goroutine, as in a goroutine dump.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GoroutineInfo {
    /// The goroutine's number.
    pub goroutine: u32,
    /// The name of its entry function.
    pub began: String,
    /// Its status: `running`, `runnable`, or Go's wait reason, such as `chan send`.
    pub what: String,
    /// The names of the channels, or of the lock, that it blocks on.
    pub at: Vec<String>,
    /// The function that it is executing.
    pub function: String,
    /// The source line that it is executing.
    pub line: u32,
    /// The time at which it last blocked, in nanoseconds.
    pub since: Time,
}

/// The scheduler's run queues. Each has the numbers of its goroutines, from front to back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RunQueues {
    /// The state of each processor.
    pub processors: Vec<ProcessorQueue>,
    /// The global run queue.
    pub global: Vec<u32>,
    /// The goroutines whose network wait has ended, until a processor polls the network.
    pub network: Vec<u32>,
}

/// The goroutines that belong to one processor, by number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ProcessorQueue {
    /// The goroutine that holds the processor, possibly in a system call.
    pub running: Option<u32>,
    /// The goroutine that runs before the local queue (`runnext`).
    pub next: Option<u32>,
    /// The local run queue.
    pub local: Vec<u32>,
}

impl End {
    /// Returns the first line that Go prints when a program ends this way; empty for exit status 0.
    pub fn message(&self) -> String {
        match self {
            Self::Exit(0) => String::new(),
            Self::Hang => "all goroutines are blocked, some on the network: Go would wait forever".to_owned(),
            Self::Exit(status) => format!("exit status {status}"),
            Self::Deadlock => "fatal error: all goroutines are asleep - deadlock!".to_owned(),
            Self::DeadlockWithoutMain => {
                "fatal error: no goroutines (main called runtime.Goexit) - deadlock!".to_owned()
            }
            Self::Panic(text) => format!("panic: {text}"),
            Self::Fatal(text) => format!("fatal error: {text}"),
        }
    }

    /// Returns `"exit"`, `"deadlock"`, `"hang"`, `"panic"` or `"fatal"`.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Exit(_) => "exit",
            Self::Deadlock | Self::DeadlockWithoutMain => "deadlock",
            Self::Hang => "hang",
            Self::Panic(_) => "panic",
            Self::Fatal(_) => "fatal",
        }
    }
}

impl Run {
    /// Returns the program.
    pub fn program(&self) -> &Program {
        &self.program
    }

    /// Returns the simulated time, in nanoseconds.
    pub fn now(&self) -> Time {
        self.machine.now
    }

    /// Returns how the program ended, or `None` if it is still running.
    pub fn end(&self) -> Option<&End> {
        self.end.as_ref()
    }

    /// Returns everything that the program has printed.
    pub fn output(&self) -> &Output {
        &self.machine.output
    }

    /// Returns a hash of the seed, the schedule and the output, for checking that two runs of a program are
    /// identical.
    pub fn fingerprint(&self) -> u64 {
        use std::hash::Hasher;
        let mut trail = self.trail;
        trail.write(self.machine.output.text.as_bytes());
        trail.finish()
    }

    /// Returns the data races detected so far.
    pub fn races(&self) -> &[Race] {
        &self.machine.races.found
    }

    /// Returns `true` if the race detector ran out of vector clock slots and did not track some goroutines.
    pub fn race_detector_overflowed(&self) -> bool {
        self.machine.races.overflowed
    }

    /// Returns the lock order inversions: cycles of lock acquisitions that could deadlock in another
    /// schedule.
    pub fn lock_order(&self) -> Vec<Vec<Member>> {
        self.machine.lock_order()
    }

    /// Returns all live goroutines, sorted by number.
    pub fn goroutines(&self) -> Vec<GoroutineInfo> {
        let running = self.running();
        let mut found: Vec<GoroutineInfo> = self
            .machine
            .live_goroutines()
            .map(|(index, it)| self.machine.goroutine_info(&self.program, it, running.contains(&index)))
            .collect();
        found.sort_by_key(|it| it.goroutine);
        found
    }

    /// Returns the run queues.
    pub fn run_queues(&self) -> RunQueues {
        let live: BTreeMap<u32, u32> =
            self.machine.live_goroutines().map(|(index, goroutine)| (index, goroutine.number)).collect();
        let number = |index: u32| live.get(&index).copied();
        let numbers = |queue: &VecDeque<u32>| queue.iter().copied().filter_map(number).collect();
        let describe = |processor: &Processor| ProcessorQueue {
            running: match processor.state {
                State::Idle => None,
                State::Runs(index) | State::Works(index, _) | State::Calls(index, _) => number(index),
            },
            next: processor.next.and_then(number),
            local: numbers(&processor.queue),
        };
        RunQueues {
            processors: self.processors.iter().map(describe).collect(),
            global: numbers(&self.global),
            network: numbers(&self.network),
        }
    }

    /// Returns the creation site and the entry function's name of every goroutine that was ever started.
    pub fn births(&self) -> Vec<(CreationSite, String)> {
        let name = |number: usize| self.machine.function_name(&self.program, number as u32 + 1);
        self.machine.births.iter().enumerate().map(|(number, it)| (*it, name(number))).collect()
    }
}

impl super::machine::Machine {
    fn goroutine_info(&self, program: &Program, it: &Goroutine, runs: bool) -> GoroutineInfo {
        let (function, line) = self.source_location(program, it);
        let (what, at) = match it.status {
            Status::Ready if runs => ("running", Vec::new()),
            Status::Ready => ("runnable", Vec::new()),
            Status::Waits(what) => (what.description(), self.awaited_names(program, it, what)),
        };
        let began = self.function_name(program, it.number);
        GoroutineInfo {
            goroutine: it.number,
            began,
            what: what.to_owned(),
            at,
            function,
            line,
            since: it.since,
        }
    }

    pub(super) fn awaited_names(&self, program: &Program, it: &Goroutine, what: Waits) -> Vec<String> {
        if let Waits::Cond(cond) = what {
            // A reference to a struct is also one to its first field.
            return vec![self.name_of(program, cond).trim_end_matches(".L").to_owned()];
        }
        self.awaited_objects(it, what).iter().map(|it| self.name_of(program, *it)).collect()
    }
}
