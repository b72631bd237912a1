//! Programs written in Python that share a memory: generators that yield what they need, and are sent it.
use std::sync::atomic::{AtomicBool, Ordering};

use distlab_components::foreign::{Behavior, Here, Next, Origin, Shared};
use distlab_py_convert::errors::class::{ParameterError, ProgramError};
use distlab_py_convert::fault;
use distlab_sim::{NodeId, Time, Value};
use numpy::{PyArray1, PyArrayMethods};
use pyo3::exceptions::PyStopIteration;
use pyo3::intern;
use pyo3::prelude::*;

/// So often a program may ask for the same again, with nothing else between, before it is taken to wait for others.
const PATIENCE: u32 = 100_000;
/// So often, once it has waited for them in this way.
const LOOKS: u32 = 1_000;
/// The longest that it then waits before it looks again, if nothing changes before.
const LONGEST: Time = 50_000_000;
/// After so many steps at one time some passes whatever they were: a program without an end must not stop the clock.
const MOST: u64 = 1 << 20;
/// After so many steps somebody may want to interrupt it.
const SIGNALS: u64 = 1 << 10;

/// Something that a program asks for. Its documentation for Python is in `_core.pyi`.
#[pyclass(frozen, module = "distlab._core", name = "Request")]
pub struct Request {
    kind: u8,
    at: u64,
    /// Of a number, what to write.
    number: i64,
    /// Of an array, its bytes, and what to send when they are read.
    bytes: Option<Py<PyArray1<u8>>>,
    answer: Option<Py<PyAny>>,
    /// Whether it was yielded.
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

/// What a generator was asked for last.
enum Asked {
    /// Nothing: it has not begun, or what it needed is there.
    Nothing,
    /// Something that is not done yet.
    Open(Py<Request>),
}

/// A generator.
struct Generator {
    send: Py<PyAny>,
    asked: Asked,
    here: Here,
    pace: Pace,
}

/// What a generator has done since time has passed, to tell whether it waits for others: then it goes round and round.
///
/// One request is remembered, and another one after ever more steps if it does not come again (Brent's way to find a cycle).
#[derive(Default)]
struct Pace {
    steps: u64,
    /// That request, how many steps ago it came, and after how many another one is taken.
    mark: Option<(u8, u64, i64)>,
    ago: u64,
    window: u64,
    /// What was asked since then, in the round before, and when it has waited last: a sum of all, and their kinds.
    now: (u64, u8),
    before: (u64, u8),
    waited_for: (u64, u8),
    /// How many rounds were the same.
    rounds: u32,
    /// How often it has waited.
    waits: u32,
}

impl Pace {
    /// One request more; how long to wait before that, if so.
    fn step(&mut self, request: &Request, here: Here) -> PyResult<Option<Time>> {
        let asked = (request.kind, request.at, request.number);
        self.steps += 1;
        self.ago += 1;
        if self.mark == Some(asked) {
            self.rounds = if self.now == self.before { self.rounds + 1 } else { 0 };
            (self.before, self.now, self.ago) = (self.now, (0, 0), 0);
        } else if self.ago > self.window {
            (self.mark, self.ago, self.window) = (Some(asked), 0, 2 * self.window + 1);
            (self.before, self.now, self.rounds) = ((0, 0), (0, 0), 0);
        }
        let mixed = (asked.1 ^ (asked.2 as u64).rotate_left(24) ^ u64::from(asked.0) << 56)
            .wrapping_add(1)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.now = (self.now.0.wrapping_add(mixed ^ mixed >> 29), self.now.1 | 1 << asked.0);
        let only_reads = self.before.1 & !0b101 == 0;
        if self.steps.is_multiple_of(MOST) {
            if here.is_blind && here.machines > 1 && only_reads && self.rounds >= LOOKS {
                let problem = format!(
                    "m{} reads the same place again and again, and nothing changes: what others write is only sure to be seen \
                     after m.lock(...) or m.barrier()",
                    here.machine.0
                );
                return Err(ProgramError::new_err((problem,)));
            }
            return Ok(Some(1_000 << (self.steps / MOST).min(40)));
        }
        let patience = if self.before == self.waited_for { LOOKS } else { PATIENCE };
        let in_vain = here.machines == 1 || (here.is_blind && only_reads);
        if in_vain || self.rounds < patience {
            return Ok(None);
        }
        (self.rounds, self.waited_for, self.waits) = (0, self.before, self.waits + 1);
        Ok(Some((1_000 << self.waits.min(20)).min(LONGEST)))
    }

    /// It needs something before it goes on: perhaps time passes.
    fn heed(&mut self, next: &Next, here: Here) {
        let passes = match next {
            Next::Work(time) => *time > 0,
            Next::Barrier => here.machines > 1,
            next => matches!(next, Next::Fault { .. }),
        };
        if passes {
            *self = Self { waited_for: self.waited_for, ..Self::default() };
        }
    }
}

impl Behavior for Generator {
    fn run(&mut self, memory: &mut dyn Shared) -> Next {
        let waits = Next::Work(1);
        if fault::waits() {
            return waits;
        }
        Python::attach(|py| self.go_on(py, memory)).unwrap_or_else(|error| {
            let why = error.to_string();
            fault::keep(Some(self.here.machine), error);
            Next::Fail(why.into())
        })
    }
}

impl Generator {
    fn go_on(&mut self, py: Python<'_>, memory: &mut dyn Shared) -> PyResult<Next> {
        let (mut request, mut is_new) = match std::mem::replace(&mut self.asked, Asked::Nothing) {
            Asked::Open(request) => (request, false),
            Asked::Nothing => match self.tell(py, py.None())? {
                Ok(request) => (request, true),
                Err(end) => return Ok(end),
            },
        };
        loop {
            if is_new {
                if self.pace.steps.is_multiple_of(SIGNALS) {
                    py.check_signals()?;
                }
                if let Some(pause) = self.pace.step(request.get(), self.here)? {
                    self.asked = Asked::Open(request);
                    return Ok(Next::Pause(pause));
                }
            }
            let answer = match serve(py, request.get(), memory)? {
                Ok(answer) => answer,
                Err(next) => {
                    self.pace.heed(&next, self.here);
                    if matches!(next, Next::Fault { .. }) {
                        self.asked = Asked::Open(request);
                    }
                    return Ok(next);
                }
            };
            request = match self.tell(py, answer)? {
                Ok(request) => request,
                Err(end) => return Ok(end),
            };
            is_new = true;
        }
    }

    /// Sends the generator something; what it asks for then, or `Err`: that it has ended.
    fn tell(&self, py: Python<'_>, answer: Py<PyAny>) -> PyResult<Result<Py<Request>, Next>> {
        match self.send.call1(py, (answer,)) {
            Ok(asked) => match asked.bind(py).cast::<Request>() {
                Ok(request) => {
                    request.get().done.store(true, Ordering::Relaxed);
                    Ok(Ok(request.clone().unbind()))
                }
                Err(_) => {
                    let shown = asked.bind(py).repr()?;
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

/// What comes of a request; `Err`: what is needed first.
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

fn make(kind: &str, given: &str, here: Here) -> Option<Box<dyn Behavior>> {
    let made = Python::attach(|py| {
        let programs = py.import(intern!(py, "distlab.cluster.programs"))?;
        let arguments = (kind, given, here.machine.0, here.machines);
        let send = programs.call_method1(intern!(py, "begin"), arguments)?.getattr(intern!(py, "send"))?;
        Ok::<_, PyErr>(Generator { send: send.unbind(), asked: Asked::Nothing, here, pace: Pace::default() })
    });
    made.map_err(|error| fault::keep(Some(NodeId(here.machine.0)), error))
        .ok()
        .map(|it| Box::new(it) as Box<dyn Behavior>)
}

fn refuse(kind: &str, limit: u64) {
    let allowed = format!(
        "more than the {limit} bytes that others have told {kind} while it ran: a copy has to be told all of them again"
    );
    fault::keep(None, ParameterError::new_err(("replay_limit", limit, allowed)));
}

/// Where programs of Python come from, for [`come_from`](distlab_components::foreign::come_from).
pub const ORIGIN: Origin = Origin { make, refuse };
