//! A program as data: functions of instructions, and what these refer to.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::instr::{Instr, NOWHERE, Reg};
use super::word::Word;

/// The number of a type.
pub type TypeId = u32;

/// A program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// Its functions; the first one is where the main goroutine begins.
    pub functions: Vec<Function>,
    /// The types of what it makes and prints.
    pub types: Vec<Type>,
    /// The places where it makes something.
    pub sites: Vec<Site>,
    /// The sites of its global variables.
    pub globals: Vec<u32>,
    /// Numbers too large for an instruction.
    pub constants: Vec<Word>,
    /// Its texts.
    pub texts: Vec<Arc<str>>,
    /// What it prints and formats.
    pub prints: Vec<Vec<Piece>>,
    /// Where it waits for several channels at once.
    pub selects: Vec<Select>,
    /// How its slices grow.
    pub growths: Vec<Growth>,
}

/// A function.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Function {
    /// Its name, as Go has it: `countUp`, or `main.func1` for the first one within `main`.
    pub name: Arc<str>,
    /// The line in which it begins, from 1 on.
    pub line: u32,
    /// What it does.
    pub code: Vec<Instr>,
    /// The line of each instruction.
    pub lines: Vec<u32>,
    /// What its registers hold: first its parameters, then the variables that it captures.
    pub registers: Vec<Kind>,
    /// How many parameters it has.
    pub parameters: u16,
    /// How many variables it captures.
    pub captures: u16,
    /// How many words it needs behind its registers.
    pub room: u16,
    /// Where it goes on after it recovered from a panic.
    pub exit: u32,
    /// Of each instruction, which of the first 64 registers are still needed when it comes; see [`Program::link`].
    #[serde(skip)]
    live: Vec<u64>,
    /// The number of its first instruction among those of the whole program.
    #[serde(skip)]
    first: u32,
    #[serde(skip)]
    reads_time: bool,
}

/// What a word is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A number.
    Plain,
    /// A reference.
    Reference,
    /// It tells itself.
    Tagged,
}

/// A type, with the name that Go has for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Type {
    /// Its name: `[]int`, `main.rect`.
    pub name: Arc<str>,
    /// What it consists of.
    pub shape: Shape,
}

/// What a type consists of.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // by the names of Go's types
pub enum Shape {
    Int {
        bytes: u8,
        #[serde(default)]
        unsigned: bool,
    },
    Bool,
    Float,
    Text,
    Error,
    Any,
    Duration,
    Time,
    Function,
    Struct(Vec<Field>),
    Array {
        length: u32,
        of: TypeId,
    },
    Slice {
        of: TypeId,
    },
    Pointer {
        to: TypeId,
    },
    Channel {
        of: TypeId,
    },
    Map {
        key: TypeId,
        value: TypeId,
    },
    Mutex,
    RwMutex,
    WaitGroup,
    Once,
    /// A number that is only accessed indivisibly.
    Atomic {
        of: TypeId,
    },
    /// Anything of Python's.
    Plain,
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Field {
    /// Its name.
    pub name: Arc<str>,
    /// Its type.
    pub of: TypeId,
}

/// Where something is made.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Site {
    /// What it is called there: the name of the variable.
    pub name: Arc<str>,
    /// In which line.
    pub line: u32,
    /// What is made; of a slice, what its elements are.
    pub of: TypeId,
}

/// A piece of what is printed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Piece {
    /// This text.
    Text(Arc<str>),
    /// The value in a register.
    Value {
        /// Which register.
        from: Reg,
        /// Its type.
        of: TypeId,
        /// How.
        verb: Verb,
    },
}

/// How a value is formatted: `%-8.3f`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Verb {
    /// The letter.
    pub letter: char,
    /// `+`: with signs, and the names of fields.
    pub plus: bool,
    /// `#`: as Go would write it.
    pub sharp: bool,
    /// `-`: to the left.
    pub left: bool,
    /// `0`: filled up with zeros.
    pub zeros: bool,
    /// The least width.
    pub width: u16,
    /// How many decimals, or characters.
    pub precision: Option<u16>,
}

impl Verb {
    /// As `Println` does it.
    pub const PLAIN: Self = Self::letter('v');

    /// Just a letter.
    pub const fn letter(letter: char) -> Self {
        Self { letter, plus: false, sharp: false, left: false, zeros: false, width: 0, precision: None }
    }
}

/// A wait for one of several channels.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Select {
    /// What it waits for.
    pub cases: Vec<Case>,
    /// Whether it does not wait; then it answers with the number behind the last case.
    pub default: bool,
}

/// Something to send or to receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Case {
    /// Whether it sends.
    pub sends: bool,
    /// The channel.
    pub channel: Reg,
    /// What is sent, or where what is received goes.
    pub value: Reg,
    /// Where it goes whether something was received.
    pub ok: Reg,
}

/// How a slice grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Growth {
    /// What its new array is.
    pub site: u32,
    /// By how many elements.
    pub by: u32,
}

impl Shape {
    /// What a value of this type is as a word.
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Int { .. } | Self::Bool | Self::Float | Self::Duration | Self::Time => Kind::Plain,
            Self::Plain => Kind::Tagged,
            _ => Kind::Reference,
        }
    }

    /// Whether a variable of this type is a box that stays where it is, and is copied by what it holds.
    pub const fn is_box(&self) -> bool {
        matches!(
            self,
            Self::Struct(_)
                | Self::Array { .. }
                | Self::Mutex
                | Self::RwMutex
                | Self::WaitGroup
                | Self::Once
                | Self::Atomic { .. }
        )
    }
}

impl Function {
    /// A function without instructions.
    pub fn new(name: impl Into<Arc<str>>, line: u32) -> Self {
        Self { name: name.into(), line, ..Self::default() }
    }

    /// The line of an instruction.
    pub fn line_at(&self, pc: u32) -> u32 {
        self.lines.get(pc as usize).copied().unwrap_or(self.line)
    }

    /// Whether a register is needed by what comes from an instruction on.
    pub(super) fn needs(&self, pc: u32, register: usize) -> bool {
        register >= 64 || self.live.get(pc as usize).is_none_or(|live| live >> register & 1 != 0)
    }

    /// With how many words it begins: arguments, and captured variables.
    pub(super) fn words(&self) -> usize {
        usize::from(self.parameters) + usize::from(self.captures)
    }

    /// How many words a call takes on the stack.
    pub(super) fn size(&self) -> usize {
        self.registers.len() + usize::from(self.room)
    }

    /// The number of an instruction among those of the whole program.
    pub(super) fn location(&self, pc: usize) -> u32 {
        self.first + pc as u32
    }
}

impl Program {
    /// Works out what follows from the rest. To be called when the program is complete, or was read from a file.
    #[must_use]
    pub fn link(mut self) -> Self {
        let mut first = 0;
        for index in 0..self.functions.len() {
            let live = self.live_registers(&self.functions[index]);
            let function = &mut self.functions[index];
            (function.live, function.first) = (live, first);
            function.reads_time = function.code.iter().any(|it| matches!(it, Instr::Now { .. }));
            first += function.code.len() as u32;
        }
        self
    }

    /// Function and line of an instruction, by its number among all.
    pub fn place_of(&self, location: u32) -> (&str, u32) {
        let index = self.functions.partition_point(|it| it.first <= location).saturating_sub(1);
        let function = &self.functions[index];
        if self.is_outside() {
            (&function.name, location)
        } else {
            (&function.name, function.line_at(location - function.first))
        }
    }

    /// Whether it may ask for the time.
    pub(super) fn reads_time(&self) -> bool {
        self.functions.iter().any(|it| it.reads_time)
    }

    /// Whether what goroutines do is written outside; then locations are lines.
    pub fn is_outside(&self) -> bool {
        self.types.first().is_some_and(|it| it.shape == Shape::Plain)
    }

    /// What a value of a type is as a word.
    pub fn kind(&self, of: TypeId) -> Kind {
        self.types[of as usize].shape.kind()
    }

    /// What a value of a type consists of.
    pub fn shape(&self, of: TypeId) -> &Shape {
        &self.types[of as usize].shape
    }

    /// Of each instruction, which registers are needed from there on: what the next ones need, without what it sets,
    /// and with what it uses. Calls of deferred functions may lead to the exit from anywhere.
    fn live_registers(&self, function: &Function) -> Vec<u64> {
        if self.is_outside() {
            return Vec::new();
        }
        let code = &function.code;
        let mut live = vec![0_u64; code.len()];
        let at = |live: &[u64], pc: usize| live.get(pc).copied().unwrap_or(0);
        let recovers = code.iter().any(|it| matches!(it, Instr::RunDeferred));
        loop {
            let mut changed = false;
            for pc in (0..code.len()).rev() {
                let (next, jump) = code[pc].successors(pc);
                let mut after = next.map_or(0, |it| at(&live, it)) | jump.map_or(0, |it| at(&live, it));
                let (mut used, mut set) = (0, 0);
                self.registers(code[pc], &mut |register, sets| {
                    let bit = if register < 64 { 1 << register } else { 0 };
                    *(if sets { &mut set } else { &mut used }) |= bit;
                });
                after = after & !set | used;
                if recovers {
                    after |= at(&live, function.exit as usize);
                }
                changed |= live[pc] != after;
                live[pc] = after;
            }
            if !changed {
                return live;
            }
        }
    }

    /// Tells every register of an instruction, and whether it sets it.
    fn registers(&self, instr: Instr, tell: &mut dyn FnMut(Reg, bool)) {
        instr.registers(tell);
        match instr {
            Instr::Print { index } | Instr::Format { index, .. } => {
                for piece in &self.prints[index as usize] {
                    if let Piece::Value { from, .. } = piece {
                        tell(*from, false);
                    }
                }
            }
            Instr::Select { index, .. } => {
                for case in &self.selects[index as usize].cases {
                    tell(case.channel, false);
                    // What a case receives is set only if it is chosen, so it counts as needed all along.
                    tell(case.value, false);
                    tell(case.ok, false);
                }
            }
            _ => {}
        }
    }
}

impl Instr {
    /// Where it leads: to the next one, and elsewhere.
    fn successors(self, pc: usize) -> (Option<usize>, Option<usize>) {
        match self {
            Self::Jump { to } => (None, Some(to as usize)),
            Self::JumpIf { to, .. } | Self::JumpUnless { to, .. } => (Some(pc + 1), Some(to as usize)),
            Self::JumpIfLess { to, .. } | Self::JumpUnlessLess { to, .. } => (Some(pc + 1), Some(to.into())),
            Self::Return | Self::Panic { .. } | Self::Goexit | Self::Exit { .. } => (None, None),
            _ => (Some(pc + 1), None),
        }
    }

    /// Tells the registers in it, and whether it sets them.
    #[rustfmt::skip]
    fn registers(self, tell: &mut dyn FnMut(Reg, bool)) {
        use Instr::*;
        let (set, used): (&[Reg], &[Reg]) = match self {
            Jump { .. } | Call { .. } | Return | Go { .. } | Defer { .. } | RunDeferred | Goexit | Gosched
            | Print { .. } => (&[], &[]),
            Int { to, .. } | Constant { to, .. } | Text { to, .. } | Also { to } | Closure { to, .. } | Recover { to }
            | New { to, .. } | Global { to, .. } | MakeSlice { to, .. } | MakeMap { to, .. } | Select { to, .. }
            | Now { to } | Goroutines { to } | Format { to, .. } => (&[to], &[]),
            Copy { to, from } | Unary { to, from, .. } | TextLength { to, from } | Load { to, from, .. }
            | Inner { to, from, .. } | Point { to, from, .. } | Clone { to, from } | SliceOf { to, from }
            | Reslice { to, from } | Any { to, from, .. } | Is { to, from, .. } | ErrorText { to, from } => (&[to], &[from]),
            Add { to, a, b } | Binary { to, a, b, .. } | Join { to, a, b } | Texts { to, a, b, .. } | Same { to, a, b }
            | ErrorIs { to, a, b } => (&[to], &[a, b]),
            AddInt { to, a, .. } => (&[to], &[a]),
            LoadAt { to, from, index } | InnerAt { to, from, index } | PointAt { to, from, index }
            | LoadItem { to, from, index } | InnerItem { to, from, index } | PointItem { to, from, index }
                => (&[to], &[from, index]),
            StoreAt { into, index, from } | StoreItem { into, index, from } => (&[], &[into, index, from]),
            Store { into, from, .. } | Assign { into, from } => (&[], &[into, from]),
            ByteAt { to, text, index } => (&[to], &[text, index]),
            TextPart { to, text } => (&[to], &[text]),
            Character { to, text, at } => (&[to], &[text, at]),
            JumpIf { is, .. } | JumpUnless { is, .. } => (&[], &[is]),
            JumpIfLess { a, b, .. } | JumpUnlessLess { a, b, .. } => (&[], &[a, b]),
            CallValue { function } | GoValue { function } | DeferValue { function } => (&[], &[function]),
            Panic { value } => (&[], &[value]),
            Length { to, of } | Capacity { to, of } => (&[to], &[of]),
            Grow { to, slice, .. } => (&[to], &[slice]),
            StoreLast { slice, from, .. } | AssignLast { slice, from, .. } => (&[], &[slice, from]),
            AppendAll { to, slice, other } => (&[to], &[slice, other]),
            CopyItems { to, into, from } => (&[to], &[into, from]),
            Error { to, text, wraps } => (&[to], &[text, wraps]),
            MapGet { to, map, key } => (&[to], &[map, key]),
            MapSet { map, key, from } => (&[], &[map, key, from]),
            MapDelete { map, key } => (&[], &[map, key]),
            MapKeys { to, map } | MapLength { to, map } => (&[to], &[map]),
            MakeChannel { to, capacity, .. } => (&[to], &[capacity]),
            Send { channel, from } => (&[], &[channel, from]),
            Receive { to, ok, channel } => (&[to, ok], &[channel]),
            ChannelLength { to, channel } | ChannelCapacity { to, channel } => (&[to], &[channel]),
            Close { channel } => (&[], &[channel]),
            Lock { mutex } | Unlock { mutex } => (&[], &[mutex]),
            TryLock { to, mutex } => (&[to], &[mutex]),
            ReadLock { lock } | ReadUnlock { lock } | WriteLock { lock } | WriteUnlock { lock } => (&[], &[lock]),
            TryReadLock { to, lock } | TryWriteLock { to, lock } => (&[to], &[lock]),
            GroupAdd { group, by } => (&[], &[group, by]),
            GroupWait { group } => (&[], &[group]),
            OnceBegin { to, once } => (&[to], &[once]),
            OnceEnd { once } => (&[], &[once]),
            Atomic { to, at, with, .. } => {
                tell(with.saturating_add(1), false);
                (&[to], &[at, with])
            }
            Sleep { duration } | Work { duration } | Io { duration } | Network { duration } => (&[], &[duration]),
            SetTimer { timer, duration, .. } => (&[], &[timer, duration]),
            AfterCall { timer, duration, function } => (&[], &[timer, duration, function]),
            StopTimer { to, timer } => (&[to], &[timer]),
            ResetTimer { to, timer, duration } => (&[to], &[timer, duration]),
            Processors { to, count } => (&[to], &[count]),
            Random { to, below } => (&[to], &[below]),
            Exit { code } => (&[], &[code]),
        };
        set.iter().filter(|it| **it != NOWHERE).for_each(|it| tell(*it, true));
        used.iter().filter(|it| **it != NOWHERE).for_each(|it| tell(*it, false));
    }
}

/// How a program is saved with a run: what follows from the rest is worked out anew.
pub(super) mod linked {
    pub(in super::super) use std::convert::identity as Write;

    use serde::Deserializer;

    use super::{Arc, Deserialize, Program};

    pub(in super::super) struct Read<T>(pub T);

    impl<'de> Deserialize<'de> for Read<Arc<Program>> {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            Ok(Self(Arc::new(Program::deserialize(from)?.link())))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_register_is_needed_until_its_last_use() {
        let code = vec![
            Instr::Int { to: 0, value: 1 },
            Instr::Int { to: 1, value: 2 },
            Instr::Add { to: 0, a: 0, b: 1 },
            Instr::JumpIf { is: 0, to: 1 },
            Instr::Return,
        ];
        let function = Function { code, registers: vec![Kind::Plain; 2], ..Function::default() };
        let program = Program { functions: vec![function], ..Program::default() }.link();
        let needed = |pc| [0, 1].map(|it| program.functions[0].needs(pc, it));
        assert_eq!(needed(0), [false, false]);
        assert_eq!(needed(1), [true, false]);
        assert_eq!(needed(2), [true, true]);
        assert_eq!(needed(3), [true, false]);
        assert_eq!(needed(4), [false, false]);
    }
}
