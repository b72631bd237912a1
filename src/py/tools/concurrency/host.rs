//! Who performs the functions of a program written in Python: once, in a run, or along every order.
//!
//! A generator cannot be copied. In a run each goroutine has one, and all answers are taken down: a fork tells them again
//! to new ones. An exploration goes back and forth between orders, so it remembers what each goroutine asked for after
//! which answers, and brings a new generator to where it needs one.
use distlab_go::runtime::{Answer, Asked, Foreign, Gone, Host, Request, told};
use distlab_py_convert::errors::class::LivelockError;
use pyo3::exceptions::PyException;
use pyo3::prelude::*;
use rustc_hash::FxHashMap;

use super::log::{Log, check};
use super::perform::{Performers, Worker};
use super::surroundings::Surroundings;
use super::{DistlabError, ProgramError};

/// How many answers are told again between two looks for Ctrl-C.
const PATIENCE: u64 = 1 << 16;
/// The most generators that an exploration keeps.
const MOST_LIVE: usize = 10_000;
/// How often a goroutine may look at the same and see the same, with nothing done in between, in an exploration.
const MOST_LOOKS: usize = 20;

/// The functions of one run.
pub struct Running {
    performers: Performers,
    /// By the number of the goroutine, with a hash of its answers.
    workers: FxHashMap<u32, (Worker, u64)>,
    /// All that they were told.
    pub log: Log,
    /// What a function has raised, until somebody takes it.
    pub raised: Option<PyErr>,
}

impl Running {
    /// A program that begins with `main(go)`.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>) -> PyResult<Self> {
        let performers = Performers::new(py, main, false)?;
        Ok(Self { performers, workers: FxHashMap::default(), log: Log::default(), raised: None })
    }

    /// One that was told all of this.
    pub fn again(py: Python<'_>, main: &Bound<'_, PyAny>, log: &Log) -> PyResult<Self> {
        let mut running = Self::new(py, main)?;
        for (at, entry) in log.entries().enumerate() {
            if (at as u64).is_multiple_of(PATIENCE) {
                py.check_signals()?;
            }
            let before = entry.key.or_else(|| running.workers.get(&entry.number).map(|it| it.1));
            let history = told(before.unwrap_or_default(), &entry.answer);
            let asked = running.tell(py, entry.number, entry.key, history, &entry.answer)?;
            if check(&asked) != entry.check {
                return Err(unsteady(asked.line));
            }
        }
        (running.log, running.raised) = (log.clone(), None);
        Ok(running)
    }

    fn tell(
        &mut self,
        py: Python<'_>,
        number: u32,
        key: Option<u64>,
        history: u64,
        answer: &Answer,
    ) -> PyResult<Asked> {
        let asked = match (key, self.workers.get_mut(&number)) {
            (Some(key), _) => self.performers.begin(py, key, history).map(|(worker, asked)| {
                self.workers.insert(number, (worker, history));
                asked
            }),
            (None, Some((worker, known))) => {
                *known = history;
                self.performers.go_on(py, worker, history, answer)
            }
            (None, None) => Err(unsteady(0)),
        };
        let asked = match asked {
            Ok(asked) => asked,
            Err(error) => {
                let asked = failed(py, &error, self.workers.get(&number).map_or(0, |it| it.0.line()));
                let Some(asked) = asked else { return Err(error) };
                self.raised = Some(error);
                asked
            }
        };
        if matches!(asked.request, Request::End | Request::Panic(_)) {
            self.workers.remove(&number);
        }
        Ok(asked)
    }
}

impl Host for Running {
    fn ask(&mut self, number: u32, goroutine: &Foreign, answer: Answer) -> Result<Asked, Gone> {
        let key = (goroutine.answers == 1).then_some(goroutine.key);
        match Python::attach(|py| self.tell(py, number, key, goroutine.history, &answer)) {
            Ok(asked) => {
                self.log.push(number, key, &answer, check(&asked));
                Ok(asked)
            }
            Err(error) => {
                self.raised = Some(error);
                Err(Gone)
            }
        }
    }
}

/// An exception of the user's own ends the program as a panic does. None: it says that the program is no program.
fn failed(py: Python<'_>, error: &PyErr, line: u32) -> Option<Asked> {
    if !error.is_instance_of::<PyException>(py) || error.is_instance_of::<DistlabError>(py) {
        return None;
    }
    let name = error.get_type(py).name().map(|it| it.to_string()).unwrap_or_default();
    let said = error.value(py).str().map(|it| it.to_string_lossy().into_owned()).unwrap_or_default();
    let text = if said.is_empty() { name } else { format!("{name}: {said}") };
    Some(Asked { made: vec![], request: Request::Panic(text.into()), line })
}

/// A program that does not do the same when it is told the same.
fn unsteady(line: u32) -> PyErr {
    let problem = "asks for something else when it is told the same again: what goroutines do may hang only on what go \
                   gives them, not on clocks, random or what others change";
    ProgramError::new_err((problem, line))
}

/// What a goroutine asked for after some answers.
struct Known {
    before: u64,
    answer: Answer,
    asked: Asked,
    /// How many requests before this one, without a gap, have changed nothing.
    looks: u32,
}

/// Whether a request has changed nothing that others could see.
fn only_looked(request: &Request, answer: &Answer) -> bool {
    match request {
        Request::Get(_) | Request::Gosched | Request::Random(_) => true,
        Request::Sleep(_) | Request::Work(_) | Request::Io(_) | Request::Network(_) => true,
        Request::TryLock(_) => answer.number == 0,
        Request::Select { cases, .. } => answer.number == cases.len() as i64,
        _ => false,
    }
}

/// The functions of all runs.
pub struct Exploring {
    performers: Performers,
    known: FxHashMap<u64, Known>,
    /// Generators, by the hash of what they were told.
    live: FxHashMap<u64, Worker>,
    surroundings: FxHashMap<u64, Surroundings>,
    /// Whether all orders are wanted: then nobody may go round and round, since each round is a state of its own.
    pub all: bool,
    /// Why nothing goes on.
    pub raised: Option<PyErr>,
}

impl Exploring {
    /// A program that begins with `main(go)`, and was told this so far.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>, log: &Log) -> PyResult<Self> {
        let (known, live, surroundings) = Default::default();
        let performers = Performers::new(py, main, true)?;
        let mut exploring = Self { performers, known, live, surroundings, all: false, raised: None };
        let mut histories: FxHashMap<u32, (u64, u64)> = FxHashMap::default();
        for entry in log.entries() {
            let (key, before) = match entry.key {
                Some(key) => (key, key),
                None => histories.get(&entry.number).copied().ok_or_else(|| unsteady(0))?,
            };
            let history = told(before, &entry.answer);
            histories.insert(entry.number, (key, history));
            exploring.learn(py, key, before, history, &entry.answer)?;
        }
        Ok(exploring)
    }

    fn learn(
        &mut self,
        py: Python<'_>,
        key: u64,
        before: u64,
        history: u64,
        answer: &Answer,
    ) -> PyResult<Asked> {
        if let Some(known) = self.known.get(&history) {
            return Ok(known.asked.clone());
        }
        self.check(py, key)?;
        let (worker, asked) = if before == key {
            match self.performers.begin(py, key, history) {
                Ok((worker, asked)) => (Some(worker), Ok(asked)),
                Err(error) => (None, Err(error)),
            }
        } else {
            let mut worker = match self.live.remove(&before) {
                Some(it) => it,
                None => self.revive(py, key, before)?,
            };
            let asked = self.performers.go_on(py, &mut worker, history, answer);
            (Some(worker), asked)
        };
        let line = worker.as_ref().map_or(0, Worker::line);
        let asked = asked.or_else(|error| failed(py, &error, line).ok_or(error))?;
        self.check(py, key)?;
        if let Request::Go { key, .. } = &asked.request
            && let Some(starts) = self.performers.starts(*key)
        {
            self.surroundings.entry(*key).or_insert_with(|| Surroundings::of(py, starts));
        }
        if self.live.len() >= MOST_LIVE {
            self.live.clear();
        }
        self.live.extend(worker.map(|it| (history, it)));
        let looked = self.known.get(&before).filter(|it| only_looked(&it.asked.request, answer));
        let looks = looked.map_or(0, |it| it.looks + 1);
        self.known.insert(history, Known { before, answer: answer.clone(), asked: asked.clone(), looks });
        if self.all && looks as usize >= MOST_LOOKS {
            self.check_rounds(py, key, history)?;
        }
        Ok(asked)
    }

    /// Whoever waits for a change in a loop is told more and more, and never comes back to where he was.
    fn check_rounds(&self, py: Python<'_>, key: u64, history: u64) -> PyResult<()> {
        let last = &self.known[&history];
        let (mut at, mut same) = (last, 0);
        for _ in 0..last.looks {
            same += usize::from((&at.asked, &at.answer) == (&last.asked, &last.answer));
            at = &self.known[&at.before];
        }
        if same < MOST_LOOKS {
            return Ok(());
        }
        let function = self.performers.starts(key).and_then(|it| it.0.bind(py).getattr("__name__").ok());
        let (function, line) = (function.map_or_else(String::new, |it| it.to_string()), last.asked.line);
        let text = format!(
            "{function}, line {line}: it looks again and again, and sees the same. Each look of a function written in \
             Python makes a new state, so that an exploration would never end: wait for a channel, a lock or a wait \
             group, write the program as Go text, or try sample()"
        );
        Err(LivelockError::new_err((function, "", text, line)))
    }

    /// A new generator, brought to where one was that was told this.
    fn revive(&mut self, py: Python<'_>, key: u64, history: u64) -> PyResult<Worker> {
        let (mut way, mut at) = (vec![], history);
        while at != key {
            way.push(at);
            at = self.known.get(&at).ok_or_else(|| unsteady(0))?.before;
        }
        let mut worker = None;
        for history in way.into_iter().rev() {
            let known = &self.known[&history];
            let asked = match &mut worker {
                None => {
                    let (new, asked) = self.performers.begin(py, key, history)?;
                    worker = Some(new);
                    asked
                }
                Some(it) => self.performers.go_on(py, it, history, &known.answer)?,
            };
            if asked != known.asked {
                return Err(unsteady(asked.line));
            }
        }
        worker.ok_or_else(|| unsteady(0))
    }

    /// Nothing may have changed that a function sees and that `go` has not made.
    fn check(&self, py: Python<'_>, key: u64) -> PyResult<()> {
        let (Some(then), Some(starts)) = (self.surroundings.get(&key), self.performers.starts(key)) else {
            return Ok(());
        };
        let Some(name) = then.changed(py, starts) else { return Ok(()) };
        let function = starts.0.bind(py).getattr("__name__").map(|it| it.to_string()).unwrap_or_default();
        let problem = format!(
            "{function} uses {name}, which changes while it runs: an exploration sees only what go has made. \
             Make it go.var(...), or pass it on as an argument: go({function}, {name})"
        );
        Err(ProgramError::new_err((problem, 0)))
    }
}

impl Host for Exploring {
    fn ask(&mut self, _: u32, goroutine: &Foreign, answer: Answer) -> Result<Asked, Gone> {
        if let Some(known) = self.known.get(&goroutine.history) {
            return Ok(known.asked.clone());
        }
        let (key, before) = (goroutine.key, goroutine.before);
        let learnt = Python::attach(|py| self.learn(py, key, before, goroutine.history, &answer));
        learnt.map_err(|error| {
            self.raised = Some(error);
            Gone
        })
    }
}
