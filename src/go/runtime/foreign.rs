//! Goroutines that are not made of instructions: functions of somebody outside, who asks for one operation after another.
//!
//! What such a goroutine is doing cannot be copied or compared. What it was told can: from the same answers it must come
//! to the same place, so its state is the hash of all its answers, and a copy of it is made by telling them again.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Time};
use smallvec::smallvec;

use super::budget::{MEMORY, MOST_WORDS};
use super::channel::Channel;
use super::heap::{Cells, Form, Name, Object};
use super::instr::{Atomic, Instr, Reg};
use super::interpret::{Death, Flow, Reach, Stop};
use super::lock::{Mutex, RwMutex, WaitGroup};
use super::machine::{Failed, Here, Machine, Registers, Trouble};
use super::program::{Case, Function, Kind, Program, Select, Shape, Type};
use super::word::{NIL, Word, refers, small};

/// A value from outside.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Given {
    /// None.
    #[default]
    Nothing,
    /// A whole number of at most 63 bits.
    Int(i64),
    /// Anything else, encoded.
    Data(Arc<[u8]>),
}

/// The name of something that was made outside: a hash of who made it and how much he had made before.
pub type Handle = u64;

/// Something new.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Made {
    /// Its handle.
    pub handle: Handle,
    /// What it is called.
    pub name: Arc<str>,
    /// What it is.
    pub what: New,
}

/// What can be made outside.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum New {
    Variable(Given),
    Mutex,
    RwMutex,
    WaitGroup,
    Channel(u32),
}

/// What a goroutine asks for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)] // by the names of the instructions
pub enum Request {
    Get(Handle),
    Set(Handle, Given),
    /// Adds indivisibly, and gives the new value.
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
    Send(Handle, Given),
    Receive(Handle),
    Close(Handle),
    Select {
        cases: Vec<(Handle, Option<Given>)>,
        default: bool,
    },
    /// Starts a goroutine, of which the host knows what it does by this key; its name is for people.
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
    /// It has ended.
    End,
    /// It has failed, and the program with it.
    Panic(Arc<str>),
}

/// What a goroutine asks for, what it has made since it last did, and where it is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Asked {
    /// What is new.
    pub made: Vec<Made>,
    /// What it asks for.
    pub request: Request,
    /// In which line.
    pub line: u32,
}

/// What came of the last request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Answer {
    /// A value.
    pub value: Given,
    /// A number: whether there was a value, which of several it was.
    pub number: i64,
}

/// Where a goroutine is that is written outside.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreign {
    /// What it does: the key from the request that started it.
    pub key: u64,
    /// A hash of all its answers.
    pub history: u64,
    /// The same before the last one.
    pub before: u64,
    /// How many answers it got.
    pub answers: u64,
    /// In which line it is.
    pub line: u32,
    /// What it is about to do.
    asked: Option<Instr>,
    pub(super) select: Option<Arc<Select>>,
    /// What it prints, or the name of the goroutine that it starts.
    pub(super) text: Option<Arc<str>>,
    pub(super) starts: u64,
}

/// In place of a number of a table of the program: it is with the goroutine.
pub(super) const OUTSIDE: u32 = u32::MAX;

/// The host has failed, and knows why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gone;

/// Whoever knows what goroutines do that are written outside.
pub trait Host {
    /// What the goroutine with this number asks for next, now that it is given the answer to what it asked for last.
    ///
    /// # Errors
    /// If it cannot be told: code of the user's has failed.
    fn ask(&mut self, number: u32, goroutine: &Foreign, answer: Answer) -> Result<Asked, Gone>;
}

/// Nobody: all goroutines are made of instructions.
pub struct Nobody;

impl Host for Nobody {
    fn ask(&mut self, _: u32, _: &Foreign, _: Answer) -> Result<Asked, Gone> {
        Err(Gone)
    }
}

/// The registers of a goroutine from outside: numbers, then values.
const NUMBER: Reg = 0;
const SIZE: Reg = 1;
const VALUE: Reg = 4;
const OBJECT: Reg = 5;
const OPERAND: Reg = 6;
/// The most channels that it may wait for at once.
pub const MOST_CASES: usize = 24;

/// The program of which all goroutines are written outside.
pub fn outside(name: &str) -> Program {
    let mut registers = vec![Kind::Plain; usize::from(VALUE)];
    registers.resize(usize::from(OBJECT) + 2 * MOST_CASES, Kind::Tagged);
    let mut function = Function::new(name, 1);
    (function.registers, function.code) = (registers, vec![Instr::Return]);
    let of = |name: &str, shape| Type { name: name.into(), shape };
    Program { functions: vec![function], types: vec![of("object", Shape::Plain)], ..Program::default() }
        .link()
}

impl Machine {
    /// Makes the main goroutine one of somebody outside.
    pub(super) fn hand_out(&mut self, me: u32, key: u64) {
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

    /// As `go_on`, for a goroutine from outside.
    pub(super) fn go_on_outside<const STEPWISE: bool>(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        me: u32,
        reach: &mut Reach,
    ) -> Stop {
        loop {
            let goroutine = &mut self.goroutines[me as usize];
            let foreign = goroutine.foreign.as_mut().expect("it is from outside");
            let instr = match foreign.asked {
                Some(instr) => instr,
                None => match self.ask(host, me) {
                    Some(instr) => instr,
                    None => return Stop::Outside,
                },
            };
            if reach.is_out() {
                return Stop::Tired;
            }
            let goroutine = &mut self.goroutines[me as usize];
            let location = goroutine.foreign.as_ref().map_or(0, |it| it.line);
            let mut stack = std::mem::take(&mut goroutine.stack);
            let mut regs = Registers(&mut stack);
            let here = Here {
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
            let noticed = STEPWISE && (ends || self.is_noticed(&regs, instr));
            if noticed && reach.steps == 0 {
                self.goroutines[me as usize].stack = stack;
                return Stop::Stepped;
            }
            let flow = match instr {
                Instr::Return => {
                    Ok(Flow::Stop(if self.ends_program(me) { Stop::Exits(0) } else { Stop::Ends }))
                }
                Instr::Panic { .. } => Ok(Flow::Stop(self.fails(me))),
                _ => match self.simple(here, &mut regs, instr) {
                    Ok(true) => Ok(Flow::Next),
                    Ok(false) => self.operate(here, &mut regs, instr),
                    Err(Failed) => Err(Failed),
                },
            };
            reach.steps = reach.steps.saturating_sub(u32::from(noticed));
            self.goroutines[me as usize].stack = stack;
            match flow {
                Ok(Flow::Again) => return Stop::Waits,
                Ok(flow) => {
                    if let Some(foreign) = &mut self.goroutines[me as usize].foreign {
                        foreign.asked = None;
                    }
                    if let Flow::Stop(stop) = flow {
                        return stop;
                    }
                }
                Err(Failed) => return self.dies(),
            }
            if self.heap.is_due() && !self.collect(program) {
                return Stop::Dies(Death::Limit(MEMORY, MOST_WORDS).into());
            }
        }
    }

    fn fails(&mut self, me: u32) -> Stop {
        let text = self.goroutines[me as usize].foreign.as_ref().and_then(|it| it.text.clone());
        Stop::Dies(Death::Panic(text.unwrap_or_default()).into())
    }

    /// Nobody recovers from a panic outside.
    fn dies(&mut self) -> Stop {
        Stop::Dies(Box::new(match self.trouble.take().expect("whoever fails says why") {
            Trouble::Panic(text, _) => Death::Panic(text),
            Trouble::Fatal(text) => Death::Fatal(text),
            Trouble::Limit(what, most) => Death::Limit(what, most),
            Trouble::Leaves => unreachable!("nobody outside asks for that"),
        }))
    }

    /// Gives the answer to the last request, and makes an instruction of the next one. None: the host has failed.
    fn ask(&mut self, host: &mut dyn Host, me: u32) -> Option<Instr> {
        let stack = &mut self.goroutines[me as usize].stack;
        let (value, number) = (stack[usize::from(VALUE)], stack[usize::from(NUMBER)]);
        stack.fill(NIL);
        let answer = Answer { value: self.given(value), number };
        let mut foreign = self.goroutines[me as usize].foreign.take().expect("it is from outside");
        foreign.told(&answer);
        let asked = host.ask(self.goroutines[me as usize].number, &foreign, answer);
        if let Ok(asked) = asked {
            foreign.line = asked.line;
            asked.made.into_iter().for_each(|it| self.make_outside(it));
            foreign.asked = Some(self.prepare(me, &mut foreign, asked.request));
        }
        let instr = foreign.asked;
        self.goroutines[me as usize].foreign = Some(foreign);
        instr
    }

    fn make_outside(&mut self, made: Made) {
        let name = Name { site: self.names.len() as u32, within: NIL };
        self.names.push(made.name);
        let object = match made.what {
            New::Variable(value) => {
                let words = smallvec![self.word_of(value)];
                Object::Cells(Cells {
                    words,
                    shadows: vec![],
                    name,
                    form: Form::Variable,
                    of: 0,
                    shared: true,
                })
            }
            New::Mutex => Object::Mutex(Box::new((name, Mutex::default()))),
            New::RwMutex => Object::RwMutex(Box::new((name, RwMutex::default()))),
            New::WaitGroup => Object::WaitGroup(Box::new((name, WaitGroup::default()))),
            New::Channel(capacity) => {
                Object::Channel(Box::new(Channel::new(name.site, Kind::Tagged, capacity)))
            }
        };
        let reference = self.heap.add(object);
        self.handles.insert(made.handle, reference);
    }

    fn given(&self, word: Word) -> Given {
        match self.heap.get(word) {
            Object::Data(data) if refers(word) => Given::Data(Arc::clone(data)),
            _ if refers(word) || word == NIL => Given::Nothing,
            _ => Given::Int(word >> 1),
        }
    }

    fn word_of(&mut self, value: Given) -> Word {
        match value {
            Given::Nothing => NIL,
            Given::Int(number) => small(number),
            Given::Data(data) => self.heap.add(Object::Data(data)),
        }
    }

    /// An instruction that does what is asked for, with its operands in the goroutine's registers.
    fn prepare(&mut self, me: u32, foreign: &mut Foreign, request: Request) -> Instr {
        let (mut object, mut operand, mut size) = (0, Given::Nothing, 0);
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
                with(it, Given::Nothing, number);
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
                Instr::Go { function: OUTSIDE }
            }
            Request::Print(text) => {
                foreign.text = Some(text);
                Instr::Print { index: OUTSIDE }
            }
            Request::Sleep(it) | Request::Work(it) | Request::Io(it) | Request::Network(it) => {
                with(0, Given::Nothing, it as Word);
                on_time(&request)
            }
            Request::Gosched => Instr::Gosched,
            Request::Random(below) => {
                with(0, Given::Nothing, below.into());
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
        given: Vec<(Handle, Option<Given>)>,
        default: bool,
    ) -> Instr {
        let mut cases = Vec::new();
        for (channel, value) in given.into_iter().take(MOST_CASES) {
            let register = OBJECT + 2 * cases.len() as Reg;
            let sends = value.is_some();
            let words = [self.handle(channel), self.word_of(value.unwrap_or_default())];
            self.goroutines[me as usize].stack[usize::from(register)..][..2].copy_from_slice(&words);
            let value = if sends { register + 1 } else { VALUE };
            cases.push(Case { sends, channel: register, value, ok: SIZE });
        }
        foreign.select = Some(Arc::new(Select { cases, default }));
        Instr::Select { to: NUMBER, index: OUTSIDE }
    }
}

/// What is done to one thing.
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

/// What takes time.
fn on_time(request: &Request) -> Instr {
    match request {
        Request::Sleep(_) => Instr::Sleep { duration: SIZE },
        Request::Work(_) => Instr::Work { duration: SIZE },
        Request::Io(_) => Instr::Io { duration: SIZE },
        _ => Instr::Network { duration: SIZE },
    }
}

impl Foreign {
    /// What it is about to do.
    pub(super) fn asked(&self) -> Option<Instr> {
        self.asked
    }

    /// One answer more.
    fn told(&mut self, answer: &Answer) {
        self.before = self.history;
        self.history = told(self.history, answer);
        self.answers += 1;
    }
}

/// What becomes of a history by an answer.
pub fn told(history: u64, answer: &Answer) -> u64 {
    let mut hash = Fingerprint::new(history);
    answer.hash(&mut hash);
    hash.finish()
}
