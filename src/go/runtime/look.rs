//! What there is to see of a run.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::deadlock::{Deadlock, Leak, Member};
use super::goroutine::{Goroutine, Status, Waits};
use super::machine::Birth;
use super::output::Output;
use super::program::Program;
use super::races::Race;
use super::run::{End, Run};

/// A goroutine as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// Its number.
    pub goroutine: u32,
    /// The function that it began with.
    pub began: String,
    /// What it does: `running`, `runnable`, or what it waits for, in Go's words.
    pub what: String,
    /// At what it waits: the names of channels or of a lock.
    pub at: Vec<String>,
    /// In which function it is.
    pub function: String,
    /// In which line.
    pub line: u32,
    /// Since when it waits.
    pub since: Time,
}

impl End {
    /// What Go prints at the end, its first line; nothing, if the main function has returned.
    pub fn message(&self) -> String {
        match self {
            Self::Exit(0) => String::new(),
            Self::Exit(status) => format!("exit status {status}"),
            Self::Deadlock => "fatal error: all goroutines are asleep - deadlock!".to_owned(),
            Self::DeadlockWithoutMain => {
                "fatal error: no goroutines (main called runtime.Goexit) - deadlock!".to_owned()
            }
            Self::Panic(text) => format!("panic: {text}"),
            Self::Fatal(text) => format!("fatal error: {text}"),
        }
    }

    /// In one word.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Exit(_) => "exit",
            Self::Deadlock | Self::DeadlockWithoutMain => "deadlock",
            Self::Panic(_) => "panic",
            Self::Fatal(_) => "fatal",
        }
    }
}

impl Run {
    /// The program.
    pub fn program(&self) -> &Program {
        &self.program
    }

    /// Simulated time, in nanoseconds.
    pub fn now(&self) -> Time {
        self.machine.now
    }

    /// How the program has ended, if it has.
    pub fn end(&self) -> Option<&End> {
        self.end.as_ref()
    }

    /// What was printed.
    pub fn output(&self) -> &Output {
        &self.machine.output
    }

    /// How many steps and turns there were.
    pub fn moments(&self) -> u64 {
        self.moments
    }

    /// A hash of who ran when and in which order: runs with equal ones are the same.
    pub fn fingerprint(&self) -> u64 {
        use std::hash::Hasher;
        let mut trail = self.trail;
        trail.write(self.machine.output.text.as_bytes());
        trail.finish()
    }

    /// Accesses that nothing puts in order.
    pub fn races(&self) -> &[Race] {
        &self.machine.races.found
    }

    /// Whether there were more goroutines than races were looked for among.
    pub fn is_blind(&self) -> bool {
        self.machine.races.overflowed
    }

    /// Goroutines that wait for each other's locks.
    pub fn deadlocks(&self) -> &[Deadlock] {
        &self.machine.deadlocks
    }

    /// Locks that were taken in orders which could end in a deadlock.
    pub fn lock_order(&self) -> Vec<Vec<Member>> {
        self.machine.lock_order()
    }

    /// Goroutines that can never go on.
    pub fn leaks(&self) -> Vec<Leak> {
        self.machine.leaks(&self.program)
    }

    /// All goroutines that there are, by number.
    pub fn goroutines(&self) -> Vec<Waiting> {
        let running = self.running();
        let mut found: Vec<Waiting> = self
            .machine
            .living()
            .map(|(index, it)| self.machine.waiting(&self.program, it, running.contains(&index)))
            .collect();
        found.sort_by_key(|it| it.goroutine);
        found
    }

    /// Of each goroutine that there was, where it started, and what it runs.
    pub fn births(&self) -> Vec<(Birth, String)> {
        let name = |number: usize| self.machine.function_name(&self.program, number as u32 + 1);
        self.machine.births.iter().enumerate().map(|(number, it)| (*it, name(number))).collect()
    }
}

impl super::machine::Machine {
    fn waiting(&self, program: &Program, it: &Goroutine, runs: bool) -> Waiting {
        let (function, line) = self.place_of(program, it);
        let (what, at) = match it.status {
            Status::Ready if runs => ("running", Vec::new()),
            Status::Ready => ("runnable", Vec::new()),
            Status::Waits(what) => (what.words(), self.names_at(program, it, what)),
        };
        let began = self.function_name(program, it.number);
        Waiting { goroutine: it.number, began, what: what.to_owned(), at, function, line, since: it.since }
    }

    pub(super) fn names_at(&self, program: &Program, it: &Goroutine, what: Waits) -> Vec<String> {
        self.waits_at(it, what).iter().map(|it| self.name_of(program, *it)).collect()
    }
}
