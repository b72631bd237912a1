//! One incarnation of a program, from its `init` message to its end.
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

use distlab_maelstrom::wire;
use distlab_sim::Time;

use crate::program::{Failure, MAX_UNREAD_BYTES, Program};

/// The time that a program has to answer `init` or `topology`, in nanoseconds.
const SETUP_TIMEOUT: Time = 10_000_000_000;

/// The progress of a program's setup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// `init` is in flight. All other messages are held, so that it is the first line.
    Started,
    /// `init_ok` is awaited. Clients' requests are held.
    Init,
    /// `topology_ok` is awaited. Clients' requests are held.
    Topology,
    /// The program receives all messages.
    Ready,
}

/// A running program.
pub(super) struct Process {
    pub program: Box<dyn Program>,
    /// The standard output that has not been parsed yet.
    pub lines: wire::Lines,
    /// The id of the event that it last received.
    pub cause: u64,
    /// The time at which the program must be advanced.
    pub due: Option<Time>,
    stage: Stage,
    /// The time by which the present stage must end.
    stage_deadline: Time,
    paused: bool,
    /// Input lines, each with the stage that it waits for.
    held: Vec<(Stage, Vec<u8>)>,
    held_bytes: usize,
}

impl Process {
    pub fn new(program: Box<dyn Program>, now: Time) -> Self {
        Self {
            program,
            lines: wire::Lines::default(),
            cause: 0,
            due: Some(now),
            stage: Stage::Started,
            stage_deadline: now + SETUP_TIMEOUT,
            paused: false,
            held: Vec::new(),
            held_bytes: 0,
        }
    }

    pub fn stage(&self) -> Stage {
        self.stage
    }

    /// Returns `true` if the setup is complete, or cannot proceed because the program is paused.
    pub fn is_settled(&self) -> bool {
        self.stage == Stage::Ready || self.paused
    }

    /// Begins `stage`, and delivers the lines that waited for it.
    pub fn enter(&mut self, stage: Stage, now: Time) -> Result<(), Failure> {
        (self.stage, self.stage_deadline) = (stage, now + SETUP_TIMEOUT);
        self.held_bytes = 0;
        std::mem::take(&mut self.held).iter().try_for_each(|(needs, line)| self.deliver(line, *needs))
    }

    /// Queues `line` for the program as soon as it has reached the stage `needs`.
    pub fn deliver(&mut self, line: &[u8], needs: Stage) -> Result<(), Failure> {
        if self.stage < needs {
            self.held.push((needs, line.to_vec()));
            self.held_bytes += line.len();
            return if self.held_bytes > MAX_UNREAD_BYTES { Err(Failure::Unread) } else { Ok(()) };
        }
        self.due = Some(0);
        self.program.send(line)
    }

    pub fn set_paused(&mut self, paused: bool, now: Time) -> Result<(), Failure> {
        if self.paused == paused {
            return Ok(());
        }
        (self.paused, self.due, self.stage_deadline) = (paused, Some(now), now + SETUP_TIMEOUT);
        self.program.set_paused(paused)
    }

    pub fn next_deadline(&self) -> Option<Time> {
        match self.stage {
            _ if self.paused => None,
            Stage::Ready => self.due,
            _ => Some(self.due.unwrap_or(Time::MAX).min(self.stage_deadline)),
        }
    }

    /// Adds the incomplete last line of the output, if there is one, to the reason why the program has ended.
    pub fn with_last_output(&self, failure: Failure) -> Failure {
        match self.lines.rest() {
            [] => failure,
            rest => {
                Failure::Other(format!("{failure}\nIts last output has no newline: {}", wire::excerpt(rest)))
            }
        }
    }

    /// Returns an error if the setup has timed out.
    pub fn check_setup(&self, now: Time) -> Result<(), Failure> {
        if self.stage == Stage::Ready || now < self.stage_deadline {
            return Ok(());
        }
        let awaited = if self.stage == Stage::Topology { "topology_ok" } else { "init_ok" };
        let advice = match self.lines.rest() {
            [] => "a message must be flushed, and a response needs the request's msg_id as in_reply_to"
                .to_owned(),
            rest => format!("its output has no final newline: {}", wire::excerpt(rest)),
        };
        Err(Failure::Other(format!("sent no {awaited} within 10 s; {advice}")))
    }
}

/// Returns the first 300 characters of `text`.
pub(super) fn shorten(text: &str) -> String {
    text.char_indices().nth(300).map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
}

/// Returns the last 20 lines of a log, indented, or `None` if it is empty or cannot be read.
pub(crate) fn log_tail(path: &Path) -> Option<String> {
    const TAIL_BYTES: u64 = 16_384;
    let (mut file, mut bytes) = (File::open(path).ok()?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata().ok()?.len().saturating_sub(TAIL_BYTES))).ok()?;
    file.take(TAIL_BYTES).read_to_end(&mut bytes).ok()?;
    let lines: Vec<_> =
        String::from_utf8_lossy(&bytes).lines().map(|it| format!("    {}", shorten(it))).collect();
    (!lines.is_empty()).then(|| lines[lines.len().saturating_sub(20)..].join("\n"))
}
