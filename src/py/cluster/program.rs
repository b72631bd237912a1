//! Python programs on distributed shared memory. Each is a generator that yields requests and is sent their
//! results.
use std::sync::atomic::{AtomicBool, Ordering};

use distlab_components::foreign::{Behavior, MachineInfo, Next, Origin, Shared};
use distlab_py_convert::errors::class::{ParameterError, ProgramError};
use distlab_py_convert::fault;
use distlab_sim::{NodeId, Time, Value};
use numpy::{PyArray1, PyArrayMethods};
use pyo3::exceptions::PyStopIteration;
use pyo3::intern;
use pyo3::prelude::*;

use super::owner::Owned;

/// The number of identical loop iterations after which a program is considered to be busy-waiting for another
/// machine.
const SPIN_ROUNDS: u32 = 100_000;
/// The lower threshold that applies to a loop that has already been paused for busy-waiting.
const REPEATED_SPIN_ROUNDS: u32 = 1_000;
/// The maximum backoff of a spinning program, in nanoseconds.
const MAX_BACKOFF: Time = 50_000_000;
/// After this many steps at one instant, time advances regardless, so that an endless program cannot stop the
/// clock.
const MAX_STEPS_PER_INSTANT: u64 = 1 << 20;
/// The number of steps between checks for Ctrl-C.
const SIGNAL_CHECK_STEPS: u64 = 1 << 10;

/// A request that a program yields. Its Python documentation is in `_core.pyi`.
#[pyclass(frozen, module = "distlab._core", name = "Request")]
pub struct Request {
    kind: u8,
    at: u64,
    /// For the write of an integer, the value to write.
    number: i64,
    /// For an array access, the array's bytes. The next field, `answer`, is the object to send to the
    /// generator after such a read.
    bytes: Option<Py<PyArray1<u8>>>,
    answer: Option<Py<PyAny>>,
    /// Whether the request has been yielded.
    done: AtomicBool,
}

#[pymethods]
impl Request {
    #[new]
    #[pyo3(signature = (kind, at, number = 0, bytes = None, answer = None))]
    fn new(
        kind: u8,
        at: u64,
        number: i64,
        bytes: Option<Py<PyArray1<u8>>>,
        answer: Option<Py<PyAny>>,
    ) -> Self {
        Self { kind, at, number, bytes, answer, done: AtomicBool::new(false) }
    }

    #[getter]
    fn done(&self) -> bool {
        self.done.load(Ordering::Relaxed)
    }
}

/// The state of a generator's last request.
enum LastRequest {
    /// No request is pending: the program has not started, or its last request has completed.
    Nothing,
    /// The request has not completed, and is retried when the program runs again.
    Open(Py<Request>),
}

/// A running Python program.
struct Generator {
    send: Owned,
    last: LastRequest,
    here: MachineInfo,
    spin: SpinDetector,
}

/// Detects spin loops, from the requests that a program has made since time last advanced.
///
/// It uses Brent's cycle detection: one request is remembered, and replaced after doubling intervals if it
/// does not recur.
#[derive(Default)]
struct SpinDetector {
    steps: u64,
    /// The remembered request, as `(kind, address, value)`. `ago` counts the steps since it occurred, and it
    /// is replaced after `window` steps.
    mark: Option<(u8, u64, i64)>,
    ago: u64,
    window: u64,
    /// A summary of the current round (the requests between two occurrences of `mark`): the sum of their
    /// hashes and a bitmask of their kinds. `before` is the same for the previous round, and `waited_for` for
    /// the round that last caused a pause.
    now: (u64, u8),
    before: (u64, u8),
    waited_for: (u64, u8),
    /// The number of consecutive identical rounds.
    rounds: u32,
    /// The number of pauses so far, which determines the backoff.
    waits: u32,
}

impl SpinDetector {
    /// Records a request. Returns the time to pause before executing it, if the program is spinning.
    fn step(&mut self, request: &Request, here: MachineInfo) -> PyResult<Option<Time>> {
        let last = (request.kind, request.at, request.number);
        self.steps += 1;
        self.ago += 1;
        if self.mark == Some(last) {
            self.rounds = if self.now == self.before { self.rounds + 1 } else { 0 };
            (self.before, self.now, self.ago) = (self.now, (0, 0), 0);
        } else if self.ago > self.window {
            (self.mark, self.ago, self.window) = (Some(last), 0, 2 * self.window + 1);
            (self.before, self.now, self.rounds) = ((0, 0), (0, 0), 0);
        }
        let mixed = (last.1 ^ (last.2 as u64).rotate_left(24) ^ u64::from(last.0) << 56)
            .wrapping_add(1)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.now = (self.now.0.wrapping_add(mixed ^ mixed >> 29), self.now.1 | 1 << last.0);
        let only_reads = self.before.1 & !0b101 == 0;
        if self.steps.is_multiple_of(MAX_STEPS_PER_INSTANT) {
            if here.is_blind && here.machines > 1 && only_reads && self.rounds >= REPEATED_SPIN_ROUNDS {
                let problem = format!(
                    "m{} keeps reading the same address, which never changes: writes of other machines are only guaranteed to be visible \
                     after m.lock(...) or m.barrier()",
                    here.machine.0
                );
                return Err(ProgramError::new_err((problem,)));
            }
            return Ok(Some(1_000 << (self.steps / MAX_STEPS_PER_INSTANT).min(40)));
        }
        let threshold = if self.before == self.waited_for { REPEATED_SPIN_ROUNDS } else { SPIN_ROUNDS };
        let pointless = here.machines == 1 || (here.is_blind && only_reads);
        if pointless || self.rounds < threshold {
            return Ok(None);
        }
        (self.rounds, self.waited_for, self.waits) = (0, self.before, self.waits + 1);
        Ok(Some((1_000 << self.waits.min(20)).min(MAX_BACKOFF)))
    }

    /// Resets the detector if `next` lets simulated time pass.
    fn observe(&mut self, next: &Next, here: MachineInfo) {
        let time_passes = match next {
            Next::Work(time) => *time > 0,
            Next::Barrier => here.machines > 1,
            next => matches!(next, Next::Fault { .. }),
        };
        if time_passes {
            *self = Self { waited_for: self.waited_for, ..Self::default() };
        }
    }
}

impl Behavior for Generator {
    fn run(&mut self, memory: &mut dyn Shared) -> Next {
        let waits = Next::Work(1);
        if fault::is_pending() {
            return waits;
        }
        Python::attach(|py| self.advance(py, memory)).unwrap_or_else(|error| {
            let why = error.to_string();
            fault::store(Some(self.here.machine), error);
            Next::Fail(why.into())
        })
    }
}

impl Generator {
    fn advance(&mut self, py: Python<'_>, memory: &mut dyn Shared) -> PyResult<Next> {
        let (mut request, mut is_new) = match std::mem::replace(&mut self.last, LastRequest::Nothing) {
            LastRequest::Open(request) => (request, false),
            LastRequest::Nothing => match self.resume(py, py.None())? {
                Ok(request) => (request, true),
                Err(end) => return Ok(end),
            },
        };
        loop {
            if is_new {
                if self.spin.steps.is_multiple_of(SIGNAL_CHECK_STEPS) {
                    py.check_signals()?;
                }
                if let Some(pause) = self.spin.step(request.get(), self.here)? {
                    self.last = LastRequest::Open(request);
                    return Ok(Next::Pause(pause));
                }
            }
            let answer = match serve(py, request.get(), memory)? {
                Ok(answer) => answer,
                Err(next) => {
                    self.spin.observe(&next, self.here);
                    if matches!(next, Next::Fault { .. }) {
                        self.last = LastRequest::Open(request);
                    }
                    return Ok(next);
                }
            };
            request = match self.resume(py, answer)? {
                Ok(request) => request,
                Err(end) => return Ok(end),
            };
            is_new = true;
        }
    }

    /// Sends `answer` to the generator. Returns its next request, or `Err` with the result if it has
    /// finished.
    fn resume(&self, py: Python<'_>, answer: Py<PyAny>) -> PyResult<Result<Py<Request>, Next>> {
        match self.send.call1(py, (answer,)) {
            Ok(last) => match last.bind(py).cast::<Request>() {
                Ok(request) => {
                    request.get().done.store(true, Ordering::Relaxed);
                    Ok(Ok(request.clone().unbind()))
                }
                Err(_) => {
                    let shown = last.bind(py).repr()?;
                    let problem = format!(
                        "a program yields {shown}: expected what m.read, m.write, m.lock, m.unlock, m.barrier or m.work returns"
                    );
                    Err(ProgramError::new_err((problem,)))
                }
            },
            Err(error) if error.is_instance_of::<PyStopIteration>(py) => {
                let value = error.value(py).getattr(intern!(py, "value"))?;
                let text: Option<String> = value.extract()?;
                Ok(Err(Next::Done(text.map_or(Value::Null, |it| it.as_str().into()))))
            }
            Err(error) => Err(error),
        }
    }
}

/// Executes a request on the local memory and returns the result, or `Err` with the action that the node must
/// take first. The kinds are 0 and 1 (read and write an integer), 2 and 3 (read and write an array), 4
/// (lock), 5 (unlock), 6 (barrier) and 7 (work).
fn serve(py: Python<'_>, request: &Request, memory: &mut dyn Shared) -> PyResult<Result<Py<PyAny>, Next>> {
    let (at, none) = (request.at, || Ok(py.None()));
    let fault = |len: usize, write| Ok(Err(Next::Fault { at, len: len as u64, write }));
    Ok(match (request.kind, &request.bytes) {
        (0, _) => {
            let mut word = [0; 8];
            if !memory.get(at, &mut word) {
                return fault(8, false);
            }
            Ok(i64::from_le_bytes(word).into_pyobject(py)?.into_any().unbind())
        }
        (1, _) if !memory.put(at, &request.number.to_le_bytes()) => return fault(8, true),
        (1, _) => none(),
        (2, Some(bytes)) => {
            let mut bytes = bytes.bind(py).try_readwrite()?;
            let to = bytes.as_slice_mut()?;
            if !memory.get(at, to) {
                return fault(to.len(), false);
            }
            Ok(request.answer.as_ref().map_or_else(|| py.None(), |it| it.clone_ref(py)))
        }
        (3, Some(bytes)) => {
            let bytes = bytes.bind(py).try_readonly()?;
            let from = bytes.as_slice()?;
            if !memory.put(at, from) {
                return fault(from.len(), true);
            }
            none()
        }
        (4, _) => Err(Next::Lock(at as u32)),
        (5, _) => Err(Next::Unlock(at as u32)),
        (6, _) => Err(Next::Barrier),
        (7, _) => Err(Next::Work(at)),
        _ => none(),
    })
}

fn make(kind: &str, given: &str, here: MachineInfo) -> Option<Box<dyn Behavior>> {
    let made = Python::attach(|py| {
        let programs = py.import(intern!(py, "distlab.cluster.nodes.programs"))?;
        let arguments = (kind, given, here.machine.0, here.machines);
        let send = programs.call_method1(intern!(py, "begin"), arguments)?.getattr(intern!(py, "send"))?;
        Ok::<_, PyErr>(Generator {
            send: Owned::new(send),
            last: LastRequest::Nothing,
            here,
            spin: SpinDetector::default(),
        })
    });
    made.map_err(|error| fault::store(Some(NodeId(here.machine.0)), error))
        .ok()
        .map(|it| Box::new(it) as Box<dyn Behavior>)
}

fn refuse(kind: &str, limit: u64) {
    let allowed = format!(
        "more than the {limit} bytes that other machines have changed while {kind} ran: a copy of the program must replay all of them"
    );
    fault::store(None, ParameterError::new_err(("replay_limit", limit, allowed)));
}

/// The constructor of Python programs, which `distlab_components::foreign` calls when it clones or
/// deserializes one.
pub const ORIGIN: Origin = Origin { make, refuse };
