//! A compiled program: bytecode functions and the tables that their instructions refer to.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::instr::{Instr, NO_REG, Reg};
use super::word::Word;

/// An index into [`Program::types`].
pub type TypeId = u32;

/// A compiled program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The functions. The first is the entry point of the main goroutine.
    pub functions: Vec<Function>,
    /// The types of the values that the program allocates or prints.
    pub types: Vec<Type>,
    /// The allocation sites.
    pub sites: Vec<Site>,
    /// The allocation sites of the global variables, as indices into `sites`.
    pub globals: Vec<u32>,
    /// Constants that do not fit into an instruction.
    pub constants: Vec<Word>,
    /// The string literals.
    pub texts: Vec<Arc<str>>,
    /// The parsed format of each print or format call, indexed by `Instr::Print` and `Instr::Format`.
    pub prints: Vec<Vec<Piece>>,
    /// The `select` statements, indexed by `Instr::Select`.
    pub selects: Vec<Select>,
    /// The allocation site and number of new elements of the calls of `append`, indexed by `Instr::Grow`.
    pub growths: Vec<Growth>,
    /// The string literals that are not valid UTF-8.
    #[serde(default)]
    pub byte_strings: Vec<Vec<u8>>,
    /// The methods that interface types declare. Two methods are the same if their names and signatures are.
    #[serde(default)]
    pub selectors: Vec<Selector>,
    /// The methods of each type, indexed like `types` and sorted by selector: those that an interface type
    /// requires, or those of a type whose values are stored in interfaces.
    #[serde(default)]
    pub methods: Vec<Vec<Method>>,
    /// The string type that run-time errors have as panic values, unless the program has a more specific one.
    /// It implements `runtime.Error`.
    #[serde(default)]
    pub runtime_error: Option<TypeId>,
    /// The function `func(value any) string` that returns the text of an unrecovered panic, by calling the
    /// value's `Error` or `String` method. `None` if the program never calls `panic`.
    #[serde(default)]
    pub panic_printer: Option<u32>,
    /// The methods that `net/rpc` may call by name. Empty if the program registers no service.
    #[serde(default)]
    pub remote_methods: Vec<RemoteMethod>,
}

/// An exported method of the form `func(A, *R) error`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteMethod {
    /// The type of the value that is registered.
    pub receiver: TypeId,
    /// The method's name.
    pub name: Arc<str>,
    /// Like [`Method::function`]. `None` if only a pointer to the receiver has the method.
    pub function: Option<u32>,
    /// The variable that receives the argument.
    pub argument: RemoteVariable,
    /// Whether the method takes the value of that variable instead of a pointer to it.
    pub by_value: bool,
    /// The variable in which the method stores its reply.
    pub reply: RemoteVariable,
}

/// A variable that an RPC server allocates for each request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteVariable {
    /// Its allocation site.
    pub site: u32,
    /// The type of a pointer to it.
    pub pointer: TypeId,
}

/// The name and signature of an interface method.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Selector {
    /// The method's name.
    pub name: Arc<str>,
    /// The method's function type, without the receiver. Its name reads `func() string`, for example.
    pub of: TypeId,
}

/// An entry of a type's method table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Method {
    /// An index into [`Program::selectors`].
    pub selector: u16,
    /// The function that implements the method. It takes the receiver as its only captured variable. `None`
    /// in an interface type, and if the program never calls the method through an interface.
    pub function: Option<u32>,
}

/// A compiled function.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Function {
    /// The name as Go reports it: `countUp`, or `main.func1` for the first function literal in `main`.
    pub name: Arc<str>,
    /// The source line at which the function begins, starting at 1.
    pub line: u32,
    /// The function's bytecode.
    pub code: Vec<Instr>,
    /// The source line of each instruction.
    pub lines: Vec<u32>,
    /// For each register, whether it holds a plain value, a reference or a tagged value. Parameters come
    /// first, then captured variables.
    pub registers: Vec<Kind>,
    /// Number of parameters.
    pub parameters: u16,
    /// Number of captured variables.
    pub captures: u16,
    /// Size in words of the argument area that follows the registers.
    pub room: u16,
    /// The instruction at which execution resumes after a recovered panic.
    pub exit: u32,
    /// Whether it belongs to a library package. Reports then show the line of the program's own call.
    #[serde(default)]
    pub library: bool,
    /// For each instruction, a bit set that tells which of the first 64 registers are live before it; see
    /// [`Program::link`].
    #[serde(skip)]
    live: Vec<u64>,
    /// The program-wide index of the first instruction.
    #[serde(skip)]
    first: u32,
    #[serde(skip)]
    reads_time: bool,
    /// Whether it is a method of `time.Time`.
    #[serde(skip)]
    inspects_time: bool,
}

/// The representation of a value in a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A number or boolean.
    Plain,
    /// A reference to a heap object.
    Reference,
    /// A Python value: the lowest bit distinguishes an integer from a reference.
    Tagged,
}

/// A type and its Go name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Type {
    /// The name, such as `[]int` or `main.rect`.
    pub name: Arc<str>,
    /// The underlying type.
    pub shape: Shape,
}

/// The structure of a type (its underlying type).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // the variants are named after Go's types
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
    /// A type of `sync/atomic`, such as `atomic.Int64`.
    Atomic {
        of: TypeId,
    },
    /// Any Python value.
    Plain,
    Float32,
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Field {
    /// The field's name.
    pub name: Arc<str>,
    /// The field's type.
    pub of: TypeId,
    /// Whether it is an embedded field.
    #[serde(default)]
    pub embedded: bool,
    /// Whether it is an unexported field of a library type, which need not be the same as in Go.
    #[serde(default)]
    pub hidden: bool,
}

/// An allocation site: a place in the source that creates a heap object.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Site {
    /// The name of the allocated object in reports, usually that of the variable.
    pub name: Arc<str>,
    /// The source line.
    pub line: u32,
    /// The allocated type; for a slice or a channel, the element type.
    pub of: TypeId,
}

/// A piece of a parsed format string.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Piece {
    /// Literal text.
    Text(Arc<str>),
    /// The value in a register.
    Value {
        /// The register that holds the value.
        from: Reg,
        /// The value's type.
        of: TypeId,
        /// The formatting verb.
        verb: Verb,
    },
}

/// A formatting verb with its flags, such as `%-8.3f`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Verb {
    /// The verb's letter.
    pub letter: char,
    /// The `+` flag: always print a sign, or print the field names of a struct.
    pub plus: bool,
    /// The `#` flag for the alternate format. It is parsed, but has no effect.
    pub sharp: bool,
    /// The `-` flag: pad on the right.
    pub left: bool,
    /// The `0` flag: pad with leading zeros.
    pub zeros: bool,
    /// The minimum width in characters.
    pub width: u16,
    /// The number of decimals of a float, or the maximum number of characters of a string.
    pub precision: Option<u16>,
}

/// A `select` statement.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Select {
    /// The send and receive cases.
    pub cases: Vec<Case>,
    /// Whether there is a `default` case. Its index is `cases.len()`.
    pub default: bool,
}

/// A send or receive case of a `select`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Case {
    /// `true` for a send, `false` for a receive.
    pub sends: bool,
    /// The register that holds the channel.
    pub channel: Reg,
    /// The register that holds the value to send, or receives the value.
    pub value: Reg,
    /// The register for the comma-ok result of a receive.
    pub ok: Reg,
}

/// The growth of a slice in one call of `append`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Growth {
    /// The allocation site for a new underlying array.
    pub site: u32,
    /// Number of appended elements.
    pub by: u32,
}

impl Shape {
    /// Returns how a value of this type is represented in a word.
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Int { .. } | Self::Bool | Self::Float | Self::Float32 | Self::Duration | Self::Time => {
                Kind::Plain
            }
            Self::Plain => Kind::Tagged,
            _ => Kind::Reference,
        }
    }

    /// Returns `true` for boxed types. A variable of such a type is a heap object with a fixed address, and
    /// assignment copies its contents.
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
    /// Returns a function without instructions.
    pub fn new(name: impl Into<Arc<str>>, line: u32) -> Self {
        Self { name: name.into(), line, ..Self::default() }
    }

    /// Returns the source line of the instruction at `pc`.
    pub fn line_at(&self, pc: u32) -> u32 {
        self.lines.get(pc as usize).copied().unwrap_or(self.line)
    }

    /// Returns `true` if `register` may be live before the instruction at `pc`.
    pub(super) fn is_live(&self, pc: u32, register: usize) -> bool {
        register >= 64 || self.live.get(pc as usize).is_none_or(|live| live >> register & 1 != 0)
    }

    /// Returns the number of words that a caller passes: arguments and captured variables.
    pub(super) fn words(&self) -> usize {
        usize::from(self.parameters) + usize::from(self.captures)
    }

    /// Returns the size of the function's stack frame in words.
    pub(super) fn size(&self) -> usize {
        self.registers.len() + usize::from(self.room)
    }

    /// Returns the program-wide index of the instruction at `pc`.
    pub(super) fn location(&self, pc: usize) -> u32 {
        self.first + pc as u32
    }
}

impl Program {
    /// Computes the derived data: live registers and instruction offsets. Call this after building or
    /// deserializing a program.
    #[must_use]
    pub fn link(mut self) -> Self {
        let mut first = 0;
        for index in 0..self.functions.len() {
            let live = self.live_registers(&self.functions[index]);
            let function = &mut self.functions[index];
            (function.live, function.first) = (live, first);
            function.reads_time = function.code.iter().any(|it| matches!(it, Instr::Now { .. }));
            function.inspects_time = function.name.starts_with("(time.Time).");
            first += function.code.len() as u32;
        }
        let reads_ticks = self.reads_values_of_timers();
        self.functions.iter_mut().take(1).for_each(|entry| entry.reads_time |= reads_ticks);
        self
    }

    /// Returns `true` if the program has a timer with a channel, and its own code may inspect or print a time.
    fn reads_values_of_timers(&self) -> bool {
        let has_timer =
            |function: &Function| function.code.iter().any(|instr| matches!(instr, Instr::SetTimer { .. }));
        let inspects = |instr: &Instr| match *instr {
            Instr::Call { function } => self.functions[function as usize].inspects_time,
            Instr::Any { of, .. } => &*self.types[usize::from(of)].name == "time.Time",
            _ => false,
        };
        self.functions.iter().any(has_timer)
            && self.functions.iter().any(|function| !function.library && function.code.iter().any(inspects))
    }

    /// Returns the function name and source line for a program-wide instruction index.
    pub fn source_location(&self, location: u32) -> (&str, u32) {
        let index = self.functions.partition_point(|it| it.first <= location).saturating_sub(1);
        let function = &self.functions[index];
        if self.is_foreign() {
            (&function.name, location)
        } else {
            (&function.name, function.line_at(location - function.first))
        }
    }

    /// Returns `true` if the program reads the clock, or the time that a timer sends.
    pub(super) fn reads_time(&self) -> bool {
        self.functions.iter().any(|it| it.reads_time)
    }

    /// Returns `true` if the program can observe the time, also by calling a method of a timer's value.
    pub(super) fn uses_times(&self) -> bool {
        self.functions.iter().any(|it| it.reads_time || it.inspects_time)
    }

    /// Returns `true` if the program's goroutines are executed by a host such as Python. A program-wide
    /// instruction index (`location`) then holds a source line instead.
    pub fn is_foreign(&self) -> bool {
        self.types.first().is_some_and(|it| it.shape == Shape::Plain)
    }

    /// Returns how a value of type `of` is represented in a word.
    pub fn kind(&self, of: TypeId) -> Kind {
        self.types[of as usize].shape.kind()
    }

    /// Returns the structure of type `of`.
    pub fn shape(&self, of: TypeId) -> &Shape {
        &self.types[of as usize].shape
    }

    /// Returns the live registers before each instruction, by backward data-flow analysis. In a function with
    /// deferred calls, a recovered panic can jump to the exit from any instruction.
    fn live_registers(&self, function: &Function) -> Vec<u64> {
        if self.is_foreign() {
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

    /// Calls `visit` for every register that an instruction uses, with `true` if the instruction writes it.
    pub(super) fn registers(&self, instr: Instr, visit: &mut dyn FnMut(Reg, bool)) {
        instr.registers(visit);
        match instr {
            Instr::Print { index } | Instr::Format { index, .. } => {
                for piece in &self.prints[index as usize] {
                    if let Piece::Value { from, .. } = piece {
                        visit(*from, false);
                    }
                }
            }
            Instr::Select { index, .. } => {
                for case in &self.selects[index as usize].cases {
                    visit(case.channel, false);
                    // A case writes its registers only if it is chosen, so they count as uses and stay live.
                    visit(case.value, false);
                    visit(case.ok, false);
                }
            }
            _ => {}
        }
    }
}

impl Instr {
    /// Returns the possible next instructions: the fall-through and the jump target.
    pub(super) fn successors(self, pc: usize) -> (Option<usize>, Option<usize>) {
        match self {
            Self::Jump { to } => (None, Some(to as usize)),
            Self::JumpIf { to, .. } | Self::JumpUnless { to, .. } => (Some(pc + 1), Some(to as usize)),
            Self::JumpIfLess { to, .. } | Self::JumpUnlessLess { to, .. } => (Some(pc + 1), Some(to.into())),
            Self::Return | Self::Panic { .. } | Self::Goexit | Self::Exit { .. } => (None, None),
            Self::AssertionFailed { .. } | Self::TailCall { .. } | Self::TailCallValue { .. } => (None, None),
            _ => (Some(pc + 1), None),
        }
    }

    /// Calls `visit` for every register operand, with `true` if the instruction writes it.
    #[rustfmt::skip]
    fn registers(self, visit: &mut dyn FnMut(Reg, bool)) {
        use Instr::*;
        let (set, used): (&[Reg], &[Reg]) = match self {
            Jump { .. } | Call { .. } | Return | Go { .. } | Defer { .. } | RunDeferred | Goexit | Gosched
            | Print { .. } | TailCall { .. } => (&[], &[]),
            Int { to, .. } | Constant { to, .. } | Text { to, .. } | Also { to } | Closure { to, .. } | Recover { to }
            | New { to, .. } | Global { to, .. } | MakeSlice { to, .. } | MakeMap { to, .. } | Select { to, .. }
            | Now { to } | Goroutines { to } | Format { to, .. } | ByteString { to, .. } => (&[to], &[]),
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
            Panic { value } | Exit { code: value } => (&[], &[value]),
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
            Lock { mutex } | Unlock { mutex } | OnceEnd { once: mutex } => (&[], &[mutex]),
            TryLock { to, mutex } | OnceBegin { to, once: mutex } => (&[to], &[mutex]),
            ReadLock { lock } | ReadUnlock { lock } | WriteLock { lock } | WriteUnlock { lock } => (&[], &[lock]),
            TryReadLock { to, lock } | TryWriteLock { to, lock } => (&[to], &[lock]),
            GroupAdd { group, by } => (&[], &[group, by]),
            GroupWait { group } => (&[], &[group]),
            Atomic { to, at, with, .. } => {
                visit(with.saturating_add(1), false);
                (&[to], &[at, with])
            }
            Sleep { duration } | Work { duration } | Io { duration } | Network { duration } => (&[], &[duration]),
            SetTimer { timer, duration, .. } => (&[], &[timer, duration]),
            AfterCall { timer, duration, function } => (&[], &[timer, duration, function]),
            StopTimer { to, timer } => (&[to], &[timer]),
            ResetTimer { to, timer, duration } => (&[to], &[timer, duration]),
            Processors { to, count } => (&[to], &[count]),
            Random { to, below } => (&[to], &[below]),
            Method { to, from, .. } | Implements { to, from, .. } => (&[to], &[from]),
            AssertionFailed { value: it, .. } | TailCallValue { function: it } | MapClear { map: it } => (&[], &[it]),
            SameAny { to, a, b } | NextKey { to, keys: a, index: b } => (&[to], &[a, b]),
            Native { parameters, results, .. } => {
                let first = Reg::from(parameters);
                return (0..first + Reg::from(results)).for_each(|it| visit(it, it >= first));
            }
        };
        set.iter().filter(|it| **it != NO_REG).for_each(|it| visit(*it, true));
        used.iter().filter(|it| **it != NO_REG).for_each(|it| visit(*it, false));
    }
}

/// Serialization of the program of a run. The derived data is recomputed on loading.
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
    fn register_is_live_until_its_last_use() {
        let code = vec![
            Instr::Int { to: 0, value: 1 },
            Instr::Int { to: 1, value: 2 },
            Instr::Add { to: 0, a: 0, b: 1 },
            Instr::JumpIf { is: 0, to: 1 },
            Instr::Return,
        ];
        let function = Function { code, registers: vec![Kind::Plain; 2], ..Function::default() };
        let program = Program { functions: vec![function], ..Program::default() }.link();
        let needed = |pc| [0, 1].map(|it| program.functions[0].is_live(pc, it));
        assert_eq!(needed(0), [false, false]);
        assert_eq!(needed(1), [true, false]);
        assert_eq!(needed(2), [true, true]);
        assert_eq!(needed(3), [true, false]);
        assert_eq!(needed(4), [false, false]);
    }
}
