//! The hosts that execute goroutines written in Python: one for a single run, and one for exploration.
//!
//! A generator cannot be copied. In a run, each goroutine has one generator and all responses are logged; a
//! fork replays the log into new generators. An exploration jumps between schedules, so it caches the request
//! that follows each history of responses, and replays a history into a new generator when it needs one. A
//! history is identified by its *history hash*, a running hash of the responses that one goroutine has
//! received.
use distlab_go::runtime::{Foreign, Host, HostError, HostRequest, Request, Response, extend_history};
use distlab_py_convert::errors::class::LivelockError;
use pyo3::exceptions::PyException;
use pyo3::prelude::*;
use rustc_hash::FxHashMap;

use super::captures::Captures;
use super::generators::{Functions, Generator};
use super::log::{Log, check};
use super::{DistlabError, ProgramError};

/// Number of replayed responses between two checks for Ctrl-C.
const SIGNAL_CHECK_INTERVAL: u64 = 1 << 16;
/// Maximum number of suspended generators that an exploration keeps.
const MAX_LIVE_GENERATORS: usize = 10_000;
/// Number of identical read-only requests and responses, without a write in between, after which an
/// exploration reports a busy-wait loop.
const MAX_IDENTICAL_READS: usize = 20;

/// The host of a single run.
pub struct RunHost {
    functions: Functions,
    /// The generator of each goroutine and the hash of the responses that it has received, by goroutine
    /// number.
    workers: FxHashMap<u32, (Generator, u64)>,
    /// All responses so far.
    pub log: Log,
    /// The exception that a goroutine has raised, until the caller takes it.
    pub raised: Option<PyErr>,
}

impl RunHost {
    /// Returns a host for a program that starts with `main(go)`.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>) -> PyResult<Self> {
        let functions = Functions::new(py, main, false)?;
        Ok(Self { functions, workers: FxHashMap::default(), log: Log::default(), raised: None })
    }

    /// Returns a host whose goroutines have been brought to their state by replaying `log`.
    pub fn replayed(py: Python<'_>, main: &Bound<'_, PyAny>, log: &Log) -> PyResult<Self> {
        let mut running = Self::new(py, main)?;
        for (at, entry) in log.entries().enumerate() {
            if (at as u64).is_multiple_of(SIGNAL_CHECK_INTERVAL) {
                py.check_signals()?;
            }
            let before = entry.key.or_else(|| running.workers.get(&entry.number).map(|it| it.1));
            let history = extend_history(before.unwrap_or_default(), &entry.answer);
            let asked = running.resume(py, entry.number, entry.key, history, &entry.answer)?;
            if check(&asked) != entry.check {
                return Err(nondeterministic(asked.line));
            }
        }
        (running.log, running.raised) = (log.clone(), None);
        Ok(running)
    }

    fn resume(
        &mut self,
        py: Python<'_>,
        number: u32,
        key: Option<u64>,
        history: u64,
        answer: &Response,
    ) -> PyResult<HostRequest> {
        let asked = match (key, self.workers.get_mut(&number)) {
            (Some(key), _) => self.functions.begin(py, key, history).map(|(worker, asked)| {
                self.workers.insert(number, (worker, history));
                asked
            }),
            (None, Some((worker, known))) => {
                *known = history;
                self.functions.resume(py, worker, history, answer)
            }
            (None, None) => Err(nondeterministic(0)),
        };
        let asked = match asked {
            Ok(asked) => asked,
            Err(error) => {
                let asked = as_panic(py, &error, self.workers.get(&number).map_or(0, |it| it.0.line()));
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

impl Host for RunHost {
    fn ask(&mut self, number: u32, goroutine: &Foreign, answer: Response) -> Result<HostRequest, HostError> {
        let key = (goroutine.answers == 1).then_some(goroutine.key);
        match Python::attach(|py| self.resume(py, number, key, goroutine.history, &answer)) {
            Ok(asked) => {
                self.log.push(number, key, &answer, check(&asked));
                Ok(asked)
            }
            Err(error) => {
                self.raised = Some(error);
                Err(HostError)
            }
        }
    }
}

/// Converts an exception of the user's code to a Go panic. Returns `None` for errors of distlab itself and
/// for exceptions such as `KeyboardInterrupt`, which must propagate.
fn as_panic(py: Python<'_>, error: &PyErr, line: u32) -> Option<HostRequest> {
    if !error.is_instance_of::<PyException>(py) || error.is_instance_of::<DistlabError>(py) {
        return None;
    }
    let name = error.get_type(py).name().map(|it| it.to_string()).unwrap_or_default();
    let message = error.value(py).str().map(|it| it.to_string_lossy().into_owned()).unwrap_or_default();
    let text = if message.is_empty() { name } else { format!("{name}: {message}") };
    Some(HostRequest { made: vec![], request: Request::Panic(text.into()), line })
}

/// Returns the error for a goroutine that makes different requests after the same responses.
fn nondeterministic(line: u32) -> PyErr {
    let problem = "the program is not deterministic: a goroutine made a different request when it was replayed. \
                   Goroutines may depend only on values from go, not on clocks, random or other mutable state";
    ProgramError::new_err((problem, line))
}

/// A cached step of a goroutine: the previous history hash, the response, and the request that followed.
struct CachedStep {
    before: u64,
    answer: Response,
    asked: HostRequest,
    /// Number of consecutive read-only requests directly before this step's request.
    reads: u32,
}

/// Returns `true` if the request changed no shared state.
fn is_read_only(request: &Request, answer: &Response) -> bool {
    match request {
        Request::Get(_) | Request::Gosched | Request::Random(_) => true,
        Request::Sleep(_) | Request::Work(_) | Request::Io(_) | Request::Network(_) => true,
        Request::TryLock(_) => answer.number == 0,
        Request::Select { cases, .. } => answer.number == cases.len() as i64,
        _ => false,
    }
}

/// The host of an exploration.
pub struct ExploreHost {
    functions: Functions,
    known: FxHashMap<u64, CachedStep>,
    /// Suspended generators, by the hash of the responses that they have received.
    live: FxHashMap<u64, Generator>,
    captures: FxHashMap<u64, Captures>,
    /// Whether the exploration is exhaustive. Busy-wait loops are then errors, because each iteration is a
    /// new state.
    pub all: bool,
    /// The exception that stopped the exploration.
    pub raised: Option<PyErr>,
}

impl ExploreHost {
    /// Returns a host for a program that starts with `main(go)` and has received the responses in `log`.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>, log: &Log) -> PyResult<Self> {
        let (known, live, captures) = Default::default();
        let functions = Functions::new(py, main, true)?;
        let mut exploring = Self { functions, known, live, captures, all: false, raised: None };
        let mut histories: FxHashMap<u32, (u64, u64)> = FxHashMap::default();
        for entry in log.entries() {
            let (key, before) = match entry.key {
                Some(key) => (key, key),
                None => histories.get(&entry.number).copied().ok_or_else(|| nondeterministic(0))?,
            };
            let history = extend_history(before, &entry.answer);
            histories.insert(entry.number, (key, history));
            exploring.next_request(py, key, before, history, &entry.answer)?;
        }
        Ok(exploring)
    }

    fn next_request(
        &mut self,
        py: Python<'_>,
        key: u64,
        before: u64,
        history: u64,
        answer: &Response,
    ) -> PyResult<HostRequest> {
        if let Some(known) = self.known.get(&history) {
            return Ok(known.asked.clone());
        }
        self.check(py, key)?;
        let (worker, asked) = if before == key {
            match self.functions.begin(py, key, history) {
                Ok((worker, asked)) => (Some(worker), Ok(asked)),
                Err(error) => (None, Err(error)),
            }
        } else {
            let mut worker = match self.live.remove(&before) {
                Some(it) => it,
                None => self.rebuild(py, key, before)?,
            };
            let asked = self.functions.resume(py, &mut worker, history, answer);
            (Some(worker), asked)
        };
        let line = worker.as_ref().map_or(0, Generator::line);
        let asked = asked.or_else(|error| as_panic(py, &error, line).ok_or(error))?;
        self.check(py, key)?;
        if let Request::Go { key, .. } = &asked.request
            && let Some(entry_point) = self.functions.entry_point(*key)
        {
            self.captures.entry(*key).or_insert_with(|| Captures::of(py, entry_point));
        }
        if self.live.len() >= MAX_LIVE_GENERATORS {
            self.live.clear();
        }
        self.live.extend(worker.map(|it| (history, it)));
        let previous_read = self.known.get(&before).filter(|it| is_read_only(&it.asked.request, answer));
        let reads = previous_read.map_or(0, |it| it.reads + 1);
        self.known
            .insert(history, CachedStep { before, answer: answer.clone(), asked: asked.clone(), reads });
        if self.all && reads as usize >= MAX_IDENTICAL_READS {
            self.check_busy_wait(py, key, history)?;
        }
        Ok(asked)
    }

    /// Fails if the goroutine is busy-waiting. Its history grows with every iteration, so its state would
    /// never repeat.
    fn check_busy_wait(&self, py: Python<'_>, key: u64, history: u64) -> PyResult<()> {
        let last = &self.known[&history];
        let (mut at, mut same) = (last, 0);
        for _ in 0..last.reads {
            same += usize::from((&at.asked, &at.answer) == (&last.asked, &last.answer));
            at = &self.known[&at.before];
        }
        if same < MAX_IDENTICAL_READS {
            return Ok(());
        }
        let function = self.functions.entry_point(key).and_then(|it| it.0.bind(py).getattr("__name__").ok());
        let (function, line) = (function.map_or_else(String::new, |it| it.to_string()), last.asked.line);
        let text = format!(
            "{function}, line {line}: the goroutine busy-waits. In a Python function every iteration is a new \
             state, so the exploration would never end: block on a channel, a lock or a wait group, write the \
             program as Go source, or use sample()"
        );
        Err(LivelockError::new_err((function, "", text, line)))
    }

    /// Returns a new generator that has been replayed up to `history`.
    fn rebuild(&mut self, py: Python<'_>, key: u64, history: u64) -> PyResult<Generator> {
        let (mut path, mut at) = (vec![], history);
        while at != key {
            path.push(at);
            at = self.known.get(&at).ok_or_else(|| nondeterministic(0))?.before;
        }
        let mut worker = None;
        for history in path.into_iter().rev() {
            let known = &self.known[&history];
            let asked = match &mut worker {
                None => {
                    let (new, asked) = self.functions.begin(py, key, history)?;
                    worker = Some(new);
                    asked
                }
                Some(it) => self.functions.resume(py, it, history, &known.answer)?,
            };
            if asked != known.asked {
                return Err(nondeterministic(asked.line));
            }
        }
        worker.ok_or_else(|| nondeterministic(0))
    }

    /// Fails if a captured variable or an argument of the goroutine's function has changed.
    fn check(&self, py: Python<'_>, key: u64) -> PyResult<()> {
        let (Some(then), Some(entry_point)) = (self.captures.get(&key), self.functions.entry_point(key))
        else {
            return Ok(());
        };
        let Some(name) = then.changed(py, entry_point) else { return Ok(()) };
        let function =
            entry_point.0.bind(py).getattr("__name__").map(|it| it.to_string()).unwrap_or_default();
        let problem = format!(
            "{function} uses {name}, which changes while it runs: an exploration tracks only objects that go created. \
             Create it with go.var(...), or pass it as an argument: go({function}, {name})"
        );
        Err(ProgramError::new_err((problem, 0)))
    }
}

impl Host for ExploreHost {
    fn ask(&mut self, _: u32, goroutine: &Foreign, answer: Response) -> Result<HostRequest, HostError> {
        if let Some(known) = self.known.get(&goroutine.history) {
            return Ok(known.asked.clone());
        }
        let (key, before) = (goroutine.key, goroutine.before);
        let result = Python::attach(|py| self.next_request(py, key, before, goroutine.history, &answer));
        result.map_err(|error| {
            self.raised = Some(error);
            HostError
        })
    }
}
