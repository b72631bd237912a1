//! Foreign goroutines: functions that a [`Host`] such as Python executes, and that request one operation at a
//! time.
//!
//! The host's own state for such a goroutine cannot be copied or compared, but the responses that the
//! goroutine has received can. The function must be deterministic, so its state is identified by the hash of
//! all those responses, and a copy is made by replaying them.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Time};
use smallvec::smallvec;

use super::budget::{MAX_WORDS, MEMORY};
use super::channel::Channel;
use super::heap::{Cells, Form, Name, Object};
use super::instr::{Atomic, Instr, Reg};
use super::interpret::{Abort, Flow, Fuel, Stop};
use super::lock::{Mutex, RwMutex, WaitGroup};
use super::machine::{Context, Failed, Failure, Machine, Registers};
use super::program::{Case, Function, Kind, Program, Select, Shape, Type};
use super::word::{NIL, Word, is_reference, small};

/// A value of the host language.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum HostValue {
    /// Python's `None`.
    #[default]
    Nothing,
    /// An integer of at most 63 bits.
    Int(i64),
    /// Any other value, serialized by the host.
    Data(Arc<[u8]>),
}

/// Identifies an object that a foreign goroutine created: a hash of the creator and of the number of objects
/// that it had created before.
pub type Handle = u64;

/// A shared object that a foreign goroutine has created.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NewObject {
    /// The handle by which requests refer to the object.
    pub handle: Handle,
    /// The name of the object in reports.
    pub name: Arc<str>,
    /// The kind of the object.
    pub what: ObjectKind,
}

/// The kinds of shared objects that a foreign goroutine can create.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum ObjectKind {
    Variable(HostValue),
    Mutex,
    RwMutex,
    WaitGroup,
    Channel(u32),
}

/// An operation that a foreign goroutine requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)] // the variants are named like the instructions
pub enum Request {
    Get(Handle),
    Set(Handle, HostValue),
    /// Adds atomically, and returns the new value.
    Add(Handle, i64),
    Lock(Handle),
    Unlock(Handle),
    TryLock(Handle),
    ReadLock(Handle),
    ReadUnlock(Handle),
    WriteLock(Handle),
    WriteUnlock(Handle),
    GroupAdd(Handle, i64),
    GroupWait(Handle),
    Send(Handle, HostValue),
    Receive(Handle),
    Close(Handle),
    Select {
        cases: Vec<(Handle, Option<HostValue>)>,
        default: bool,
    },
    /// Starts a goroutine. The host finds its function by `key`; `name` is used in reports.
    Go {
        key: u64,
        name: Arc<str>,
    },
    Print(Arc<str>),
    Sleep(Time),
    Work(Time),
    Io(Time),
    Network(Time),
    Gosched,
    Random(u32),
    /// The goroutine has returned.
    End,
    /// The goroutine has panicked, which ends the program.
    Panic(Arc<str>),
}

/// A request of a foreign goroutine, with its source line and the objects created since the previous request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HostRequest {
    /// The objects created since the previous request.
    pub made: Vec<NewObject>,
    /// The requested operation.
    pub request: Request,
    /// The source line of the request.
    pub line: u32,
}

/// The response to a foreign goroutine's previous request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Response {
    /// The value that was read or received.
    pub value: HostValue,
    /// The numeric result: a success flag, the index of the chosen `select` case, or a random number.
    pub number: i64,
}

/// The state of a foreign goroutine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreign {
    /// Identifies its function: the key of the request that started it.
    pub key: u64,
    /// A hash of all responses that it has received.
    pub history: u64,
    /// The value of `history` before the latest response.
    pub before: u64,
    /// Number of responses that it has received.
    pub answers: u64,
    /// Its current source line.
    pub line: u32,
    /// The instruction for its pending request; `None` if the host must be resumed to get the next request.
    asked: Option<Instr>,
    pub(super) select: Option<Arc<Select>>,
    /// The text to print, the panic message, or the name of the goroutine to start.
    pub(super) text: Option<Arc<str>>,
    pub(super) starts: u64,
}

/// Sentinel for an instruction's index into a table of the program: the entry is stored in the goroutine's
/// [`Foreign`] state instead.
pub(super) const FOREIGN: u32 = u32::MAX;

/// The host has failed. The host itself keeps the details of the error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HostError;

/// Executes the code of foreign goroutines.
pub trait Host {
    /// Resumes goroutine `number`, passing it `answer` as the response to its previous request, and returns
    /// its next request.
    ///
    /// # Errors
    /// If the user's code has failed.
    fn ask(&mut self, number: u32, goroutine: &Foreign, answer: Response) -> Result<HostRequest, HostError>;
}

/// The host for programs without foreign goroutines. Every request to it fails.
pub struct NoHost;

impl Host for NoHost {
    fn ask(&mut self, _: u32, _: &Foreign, _: Response) -> Result<HostRequest, HostError> {
        Err(HostError)
    }
}

/// First register of a foreign goroutine. `NUMBER` and `SIZE` hold plain integers; `VALUE`, `OBJECT` and
/// `OPERAND` hold tagged Python values.
const NUMBER: Reg = 0;
const SIZE: Reg = 1;
const VALUE: Reg = 4;
const OBJECT: Reg = 5;
const OPERAND: Reg = 6;
/// Maximum number of cases in a foreign goroutine's `select`.
pub const MAX_SELECT_CASES: usize = 24;

/// Returns a program in which all goroutines are foreign. `name` is the name of its main function.
pub fn foreign_program(name: &str) -> Program {
    let mut registers = vec![Kind::Plain; usize::from(VALUE)];
    registers.resize(usize::from(OBJECT) + 2 * MAX_SELECT_CASES, Kind::Tagged);
    let mut function = Function::new(name, 1);
    (function.registers, function.code) = (registers, vec![Instr::Return]);
    let of = |name: &str, shape| Type { name: name.into(), shape };
    Program { functions: vec![function], types: vec![of("object", Shape::Plain)], ..Program::default() }
        .link()
}

impl Machine {
    /// Turns goroutine `me` into a foreign goroutine whose function the host finds by `key`.
    pub(super) fn make_foreign(&mut self, me: u32, key: u64) {
        let foreign = Foreign {
            key,
            history: key,
            before: 0,
            answers: 0,
            line: 0,
            asked: None,
            select: None,
            text: None,
            starts: 0,
        };
        self.goroutines[me as usize].foreign = Some(Box::new(foreign));
    }

    /// Runs a foreign goroutine until it stops, as `resume` does for a bytecode goroutine.
    pub(super) fn resume_foreign<const STEPWISE: bool>(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        me: u32,
        fuel: &mut Fuel,
    ) -> Stop {
        loop {
            let goroutine = &mut self.goroutines[me as usize];
            let foreign = goroutine.foreign.as_mut().expect("the goroutine is foreign");
            let instr = match foreign.asked {
                Some(instr) => instr,
                None => match self.next_request(host, me) {
                    Some(instr) => instr,
                    None => return Stop::HostFailed,
                },
            };
            if fuel.runs_out() {
                return Stop::OutOfFuel;
            }
            let goroutine = &mut self.goroutines[me as usize];
            let location = goroutine.foreign.as_ref().map_or(0, |it| it.line);
            let mut stack = std::mem::take(&mut goroutine.stack);
            let mut regs = Registers(&mut stack);
            let cx = Context {
                program,
                me,
                base: 0,
                own: program.functions[0].registers.len(),
                location,
                depth: 1,
                unwinds: false,
            };
            let ends =
                matches!(instr, Instr::Panic { .. }) || instr == Instr::Return && self.ends_program(me);
            let visible = STEPWISE && (ends || self.is_visible(program, &regs, instr));
            if visible && fuel.steps == 0 {
                self.goroutines[me as usize].stack = stack;
                return Stop::Stepped;
            }
            let flow = match instr {
                Instr::Return => {
                    Ok(Flow::Stop(if self.ends_program(me) { Stop::Exits(0) } else { Stop::Ends }))
                }
                Instr::Panic { .. } => Ok(Flow::Stop(self.foreign_panic(me))),
                _ => match self.execute_simple(cx, &mut regs, instr) {
                    Ok(true) => Ok(Flow::Next),
                    Ok(false) => self.execute(cx, &mut regs, instr),
                    Err(Failed) => Err(Failed),
                },
            };
            fuel.steps = fuel.steps.saturating_sub(u32::from(visible));
            self.goroutines[me as usize].stack = stack;
            match flow {
                Ok(Flow::Again) => return Stop::Blocked,
                Ok(flow) => {
                    if let Some(foreign) = &mut self.goroutines[me as usize].foreign {
                        foreign.asked = None;
                    }
                    if let Flow::Stop(stop) = flow {
                        return stop;
                    }
                }
                Err(Failed) => return self.abort_foreign(),
            }
            if self.heap.needs_collection() && !self.collect(program) {
                return Stop::Aborts(Abort::Limit(MEMORY, MAX_WORDS).into());
            }
        }
    }

    fn foreign_panic(&mut self, me: u32) -> Stop {
        let text = self.goroutines[me as usize].foreign.as_ref().and_then(|it| it.text.clone());
        Stop::Aborts(Abort::Panic(text.unwrap_or_default()).into())
    }

    /// Ends the program with the recorded failure. Foreign goroutines cannot recover from a panic.
    pub(super) fn abort_foreign(&mut self) -> Stop {
        Stop::Aborts(Box::new(match self.trouble.take().expect("a failed instruction records its reason") {
            Failure::Panic(text, _) => Abort::Panic(text),
            Failure::LibraryPanic(text) => Abort::Panic(text.into()),
            Failure::Fatal(text) => Abort::Fatal(text),
            Failure::Limit(what, most) => Abort::Limit(what, most),
            Failure::Unsupported(what) => Abort::Unsupported(what, 0),
            Failure::Goexit | Failure::NilDeferred => {
                unreachable!("foreign goroutines have no deferred calls")
            }
        }))
    }

    /// Passes the response to the host, and translates the next request into an instruction. Returns `None`
    /// if the host has failed.
    fn next_request(&mut self, host: &mut dyn Host, me: u32) -> Option<Instr> {
        let stack = &mut self.goroutines[me as usize].stack;
        let (value, number) = (stack[usize::from(VALUE)], stack[usize::from(NUMBER)]);
        stack.fill(NIL);
        let answer = Response { value: self.to_host_value(value), number };
        let mut foreign = self.goroutines[me as usize].foreign.take().expect("the goroutine is foreign");
        foreign.record_response(&answer);
        let asked = host.ask(self.goroutines[me as usize].number, &foreign, answer);
        if let Ok(asked) = asked {
            foreign.line = asked.line;
            asked.made.into_iter().for_each(|it| self.create_foreign_object(it));
            foreign.asked = Some(self.prepare(me, &mut foreign, asked.request));
        }
        let instr = foreign.asked;
        self.goroutines[me as usize].foreign = Some(foreign);
        instr
    }

    fn create_foreign_object(&mut self, made: NewObject) {
        let name = Name { site: self.names.len() as u32, within: NIL };
        self.names.push(made.name);
        let object = match made.what {
            ObjectKind::Variable(value) => {
                let words = smallvec![self.word_of(value)];
                Object::Cells(Cells {
                    internal: false,
                    words,
                    shadows: vec![],
                    name,
                    form: Form::Variable,
                    of: 0,
                    shared: true,
                })
            }
            ObjectKind::Mutex => Object::Mutex(Box::new((name, Mutex::default()))),
            ObjectKind::RwMutex => Object::RwMutex(Box::new((name, RwMutex::default()))),
            ObjectKind::WaitGroup => Object::WaitGroup(Box::new((name, WaitGroup::default()))),
            ObjectKind::Channel(capacity) => {
                Object::Channel(Box::new(Channel::new(name.site, Kind::Tagged, capacity)))
            }
        };
        let reference = self.heap.add(object);
        self.handles.insert(made.handle, reference);
    }

    fn to_host_value(&self, word: Word) -> HostValue {
        match self.heap.get(word) {
            Object::Data(data) if is_reference(word) => HostValue::Data(Arc::clone(data)),
            _ if is_reference(word) || word == NIL => HostValue::Nothing,
            _ => HostValue::Int(word >> 1),
        }
    }

    fn word_of(&mut self, value: HostValue) -> Word {
        match value {
            HostValue::Nothing => NIL,
            HostValue::Int(number) => small(number),
            HostValue::Data(data) => self.heap.add(Object::Data(data)),
        }
    }

    /// Returns the instruction that executes `request`, and loads its operands into the goroutine's
    /// registers.
    fn prepare(&mut self, me: u32, foreign: &mut Foreign, request: Request) -> Instr {
        let (mut object, mut operand, mut size) = (0, HostValue::Nothing, 0);
        let mut with = |handle, value, number| (object, operand, size) = (handle, value, number);
        let instr = match request {
            Request::Get(it)
            | Request::Add(it, _)
            | Request::Lock(it)
            | Request::Unlock(it)
            | Request::TryLock(it)
            | Request::ReadLock(it)
            | Request::ReadUnlock(it)
            | Request::WriteLock(it)
            | Request::WriteUnlock(it)
            | Request::GroupAdd(it, _)
            | Request::GroupWait(it)
            | Request::Receive(it)
            | Request::Close(it) => {
                let number = match request {
                    Request::Add(_, by) => by << 1,
                    Request::GroupAdd(_, by) => by,
                    _ => 0,
                };
                with(it, HostValue::Nothing, number);
                on_object(&request)
            }
            Request::Set(it, value) => {
                with(it, value, 0);
                Instr::Store { into: OBJECT, place: 0, from: OPERAND }
            }
            Request::Send(it, value) => {
                with(it, value, 0);
                Instr::Send { channel: OBJECT, from: OPERAND }
            }
            Request::Select { cases, default } => self.prepare_select(me, foreign, cases, default),
            Request::Go { key, name } => {
                (foreign.starts, foreign.text) = (key, Some(name));
                Instr::Go { function: FOREIGN }
            }
            Request::Print(text) => {
                foreign.text = Some(text);
                Instr::Print { index: FOREIGN }
            }
            Request::Sleep(it) | Request::Work(it) | Request::Io(it) | Request::Network(it) => {
                with(0, HostValue::Nothing, it as Word);
                on_time(&request)
            }
            Request::Gosched => Instr::Gosched,
            Request::Random(below) => {
                with(0, HostValue::Nothing, below.into());
                Instr::Random { to: NUMBER, below: SIZE }
            }
            Request::End => Instr::Return,
            Request::Panic(text) => {
                foreign.text = Some(text);
                Instr::Panic { value: OBJECT }
            }
        };
        let words = [(OBJECT, self.handle(object)), (OPERAND, self.word_of(operand)), (SIZE, size)];
        if !matches!(instr, Instr::Select { .. }) {
            for (register, word) in words {
                self.goroutines[me as usize].stack[usize::from(register)] = word;
            }
        }
        instr
    }

    fn handle(&self, it: Handle) -> Word {
        self.handles.get(&it).copied().unwrap_or(NIL)
    }

    fn prepare_select(
        &mut self,
        me: u32,
        foreign: &mut Foreign,
        given: Vec<(Handle, Option<HostValue>)>,
        default: bool,
    ) -> Instr {
        let mut cases = Vec::new();
        for (channel, value) in given.into_iter().take(MAX_SELECT_CASES) {
            let register = OBJECT + 2 * cases.len() as Reg;
            let sends = value.is_some();
            let words = [self.handle(channel), self.word_of(value.unwrap_or_default())];
            self.goroutines[me as usize].stack[usize::from(register)..][..2].copy_from_slice(&words);
            let value = if sends { register + 1 } else { VALUE };
            cases.push(Case { sends, channel: register, value, ok: SIZE });
        }
        foreign.select = Some(Arc::new(Select { cases, default }));
        Instr::Select { to: NUMBER, index: FOREIGN }
    }
}

/// Returns the instruction for a request that operates on a single object.
fn on_object(request: &Request) -> Instr {
    match request {
        Request::Get(_) => Instr::Load { to: VALUE, from: OBJECT, place: 0 },
        Request::Add(..) => Instr::Atomic { op: Atomic::Add, to: VALUE, at: OBJECT, with: SIZE },
        Request::Lock(_) => Instr::Lock { mutex: OBJECT },
        Request::Unlock(_) => Instr::Unlock { mutex: OBJECT },
        Request::TryLock(_) => Instr::TryLock { to: NUMBER, mutex: OBJECT },
        Request::ReadLock(_) => Instr::ReadLock { lock: OBJECT },
        Request::ReadUnlock(_) => Instr::ReadUnlock { lock: OBJECT },
        Request::WriteLock(_) => Instr::WriteLock { lock: OBJECT },
        Request::WriteUnlock(_) => Instr::WriteUnlock { lock: OBJECT },
        Request::GroupAdd(..) => Instr::GroupAdd { group: OBJECT, by: SIZE },
        Request::GroupWait(_) => Instr::GroupWait { group: OBJECT },
        Request::Receive(_) => Instr::Receive { to: VALUE, ok: NUMBER, channel: OBJECT },
        _ => Instr::Close { channel: OBJECT },
    }
}

/// Returns the instruction for a request that takes simulated time.
fn on_time(request: &Request) -> Instr {
    match request {
        Request::Sleep(_) => Instr::Sleep { duration: SIZE },
        Request::Work(_) => Instr::Work { duration: SIZE },
        Request::Io(_) => Instr::Io { duration: SIZE },
        _ => Instr::Network { duration: SIZE },
    }
}

impl Foreign {
    /// Returns the instruction for the pending request.
    pub(super) fn pending_instr(&self) -> Option<Instr> {
        self.asked
    }

    /// Adds a response to the history.
    fn record_response(&mut self, answer: &Response) {
        self.before = self.history;
        self.history = extend_history(self.history, answer);
        self.answers += 1;
    }
}

/// Returns the history hash that results from appending a response to `history`.
pub fn extend_history(history: u64, answer: &Response) -> u64 {
    let mut hash = Fingerprint::new(history);
    answer.hash(&mut hash);
    hash.finish()
}
