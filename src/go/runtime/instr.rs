//! The instructions that programs consist of, 8 bytes each.
//!
//! Operands are registers of the running function, by number. What does not fit into an instruction lies behind them,
//! like the arguments of a call. Whatever another goroutine could notice is an instruction of its own and has all its
//! operands in registers, so that nothing happens between two steps, and nothing is under way when one ends.
use distlab_data::{Deserialize, Serialize};

/// The number of a register.
pub type Reg = u16;

/// In place of a register: nobody wants it.
pub const NOWHERE: Reg = Reg::MAX;

/// One instruction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // operands are called alike: `to` gets what is made of `from`, or of `a` and `b`
pub enum Instr {
    // --- what a goroutine does for itself ------------------------------------------------------------
    /// A small number.
    Int {
        to: Reg,
        value: i32,
    },
    /// One of the program's constants.
    Constant {
        to: Reg,
        index: u32,
    },
    /// One of the program's texts.
    Text {
        to: Reg,
        index: u32,
    },
    Copy {
        to: Reg,
        from: Reg,
    },
    Add {
        to: Reg,
        a: Reg,
        b: Reg,
    },
    AddInt {
        to: Reg,
        a: Reg,
        value: i16,
    },
    Binary {
        op: Binary,
        to: Reg,
        a: Reg,
        b: Reg,
    },
    Unary {
        op: Unary,
        to: Reg,
        from: Reg,
    },
    /// What else the instruction before found out: whether there was anything, or how far it got.
    Also {
        to: Reg,
    },
    /// Two texts become one.
    Join {
        to: Reg,
        a: Reg,
        b: Reg,
    },
    Texts {
        op: Texts,
        to: Reg,
        a: Reg,
        b: Reg,
    },
    TextLength {
        to: Reg,
        from: Reg,
    },
    /// A byte of a text.
    ByteAt {
        to: Reg,
        text: Reg,
        index: Reg,
    },
    /// A part of a text; behind the registers lie where it begins and ends, -1 for not told.
    TextPart {
        to: Reg,
        text: Reg,
    },
    /// The character that begins at `at`, and where the next one does.
    Character {
        to: Reg,
        text: Reg,
        at: Reg,
    },
    Jump {
        to: u32,
    },
    JumpIf {
        is: Reg,
        to: u32,
    },
    JumpUnless {
        is: Reg,
        to: u32,
    },
    JumpIfLess {
        a: Reg,
        b: Reg,
        to: u16,
    },
    JumpUnlessLess {
        a: Reg,
        b: Reg,
        to: u16,
    },

    // --- functions -----------------------------------------------------------------------------------
    /// Arguments and results lie behind the caller's registers; of a function without a name also what it captures.
    Call {
        function: u32,
    },
    CallValue {
        function: Reg,
    },
    Return,
    /// A function, and behind the registers the variables that it captures.
    Closure {
        to: Reg,
        function: u32,
    },
    /// Starts a goroutine; arguments as for a call.
    Go {
        function: u32,
    },
    GoValue {
        function: Reg,
    },
    Defer {
        function: u32,
    },
    DeferValue {
        function: Reg,
    },
    /// Runs what was deferred, last first.
    RunDeferred,
    Panic {
        value: Reg,
    },
    Recover {
        to: Reg,
    },
    /// Ends the goroutine, after what it deferred.
    Goexit,

    // --- memory --------------------------------------------------------------------------------------
    /// A new variable, struct or array.
    New {
        to: Reg,
        site: u32,
    },
    Global {
        to: Reg,
        index: u32,
    },
    Load {
        to: Reg,
        from: Reg,
        place: u16,
    },
    Store {
        into: Reg,
        place: u16,
        from: Reg,
    },
    /// What lies in a struct for good: the box of a struct, an array or a lock within it.
    Inner {
        to: Reg,
        from: Reg,
        place: u16,
    },
    /// A pointer to a field.
    Point {
        to: Reg,
        from: Reg,
        place: u16,
    },
    /// The same four for elements of an array.
    LoadAt {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    StoreAt {
        into: Reg,
        index: Reg,
        from: Reg,
    },
    InnerAt {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    PointAt {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    /// And of a slice.
    LoadItem {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    StoreItem {
        into: Reg,
        index: Reg,
        from: Reg,
    },
    InnerItem {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    PointItem {
        to: Reg,
        from: Reg,
        index: Reg,
    },
    /// A copy of a struct or an array.
    Clone {
        to: Reg,
        from: Reg,
    },
    /// Makes a struct or an array what another one is.
    Assign {
        into: Reg,
        from: Reg,
    },
    /// Whether two structs or arrays are equal.
    Same {
        to: Reg,
        a: Reg,
        b: Reg,
    },
    /// Length and capacity lie behind the registers.
    MakeSlice {
        to: Reg,
        site: u32,
    },
    /// A slice of an array; behind the registers lie its bounds, -1 for not told.
    SliceOf {
        to: Reg,
        from: Reg,
    },
    /// The same for a part of a slice.
    Reslice {
        to: Reg,
        from: Reg,
    },
    Length {
        to: Reg,
        of: Reg,
    },
    Capacity {
        to: Reg,
        of: Reg,
    },
    /// A slice with room for more elements, as one of the program's growths says.
    Grow {
        to: Reg,
        slice: Reg,
        growth: u16,
    },
    /// Stores an element, counted from the end.
    StoreLast {
        slice: Reg,
        back: u16,
        from: Reg,
    },
    /// The same for one that lies in a box.
    AssignLast {
        slice: Reg,
        back: u16,
        from: Reg,
    },
    AppendAll {
        to: Reg,
        slice: Reg,
        other: Reg,
    },
    /// Copies elements, and tells how many.
    CopyItems {
        to: Reg,
        into: Reg,
        from: Reg,
    },
    /// A value of any type, with its type.
    Any {
        to: Reg,
        from: Reg,
        of: u16,
    },
    /// The value of an `any` that has this type, and whether it has.
    Is {
        to: Reg,
        from: Reg,
        of: u16,
    },
    /// An error with this text, which wraps another one, or nobody.
    Error {
        to: Reg,
        text: Reg,
        wraps: Reg,
    },
    ErrorText {
        to: Reg,
        from: Reg,
    },
    /// Whether an error is another one, or wraps it.
    ErrorIs {
        to: Reg,
        a: Reg,
        b: Reg,
    },

    // --- maps ----------------------------------------------------------------------------------------
    MakeMap {
        to: Reg,
        site: u32,
    },
    /// The value of a key, and whether there is one.
    MapGet {
        to: Reg,
        map: Reg,
        key: Reg,
    },
    MapSet {
        map: Reg,
        key: Reg,
        from: Reg,
    },
    MapDelete {
        map: Reg,
        key: Reg,
    },
    /// A slice of the keys, in the order in which a loop goes through them.
    MapKeys {
        to: Reg,
        map: Reg,
    },
    MapLength {
        to: Reg,
        map: Reg,
    },

    // --- channels ------------------------------------------------------------------------------------
    MakeChannel {
        to: Reg,
        capacity: Reg,
        site: u16,
    },
    Send {
        channel: Reg,
        from: Reg,
    },
    Receive {
        to: Reg,
        ok: Reg,
        channel: Reg,
    },
    Close {
        channel: Reg,
    },
    ChannelLength {
        to: Reg,
        channel: Reg,
    },
    ChannelCapacity {
        to: Reg,
        channel: Reg,
    },
    /// Waits for one of several; `to` gets its number.
    Select {
        to: Reg,
        index: u32,
    },

    // --- locks ---------------------------------------------------------------------------------------
    Lock {
        mutex: Reg,
    },
    Unlock {
        mutex: Reg,
    },
    TryLock {
        to: Reg,
        mutex: Reg,
    },
    ReadLock {
        lock: Reg,
    },
    ReadUnlock {
        lock: Reg,
    },
    TryReadLock {
        to: Reg,
        lock: Reg,
    },
    WriteLock {
        lock: Reg,
    },
    WriteUnlock {
        lock: Reg,
    },
    TryWriteLock {
        to: Reg,
        lock: Reg,
    },
    GroupAdd {
        group: Reg,
        by: Reg,
    },
    GroupWait {
        group: Reg,
    },
    /// Whether this goroutine is the one that does it; who comes meanwhile waits.
    OnceBegin {
        to: Reg,
        once: Reg,
    },
    OnceEnd {
        once: Reg,
    },
    /// An indivisible access; `with` is what it needs, and the register behind it if it needs more.
    Atomic {
        op: Atomic,
        to: Reg,
        at: Reg,
        with: Reg,
    },

    // --- time and the runtime ------------------------------------------------------------------------
    Sleep {
        duration: Reg,
    },
    /// Sets a timer or a ticker: a struct with a channel and a number.
    SetTimer {
        timer: Reg,
        duration: Reg,
        every: bool,
    },
    /// Calls a function in a goroutine of its own, after a duration.
    AfterCall {
        timer: Reg,
        duration: Reg,
        function: Reg,
    },
    /// Whether the timer was still to come.
    StopTimer {
        to: Reg,
        timer: Reg,
    },
    /// Sets the timer anew, and tells whether it was still to come.
    ResetTimer {
        to: Reg,
        timer: Reg,
        duration: Reg,
    },
    Now {
        to: Reg,
    },
    /// Computes for a while.
    Work {
        duration: Reg,
    },
    /// A system call that takes a while.
    Io {
        duration: Reg,
    },
    /// Waits for the network for a while, without a thread.
    Network {
        duration: Reg,
    },
    Gosched,
    /// How many processors there are, before a number above 0 changes that.
    Processors {
        to: Reg,
        count: Reg,
    },
    /// How many goroutines there are.
    Goroutines {
        to: Reg,
    },
    /// One of the whole numbers below another.
    Random {
        to: Reg,
        below: Reg,
    },
    Print {
        index: u32,
    },
    /// As `Print`, into a text.
    Format {
        to: Reg,
        index: u32,
    },
    Exit {
        code: Reg,
    },
}

/// What becomes of two words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Binary {
    Subtract,
    Multiply,
    Divide,
    Remainder,
    DivideUnsigned,
    RemainderUnsigned,
    And,
    Or,
    Xor,
    AndNot,
    ShiftLeft,
    ShiftRight,
    ShiftRightUnsigned,
    Equal,
    Differ,
    Less,
    LessOrEqual,
    LessUnsigned,
    LessOrEqualUnsigned,
    FloatAdd,
    FloatSubtract,
    FloatMultiply,
    FloatDivide,
    FloatEqual,
    FloatDiffer,
    FloatLess,
    FloatLessOrEqual,
}

/// What becomes of one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Unary {
    Not,
    Negate,
    Invert,
    FloatNegate,
    ToFloat,
    ToInt,
    /// These six keep the lowest bits, as a number with a sign or without.
    Int8,
    Int16,
    Int32,
    Uint8,
    Uint16,
    Uint32,
    /// As `ToFloat` and `ToInt`, of numbers without a sign.
    UnsignedToFloat,
    ToUnsigned,
}

/// How texts are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Texts {
    Equal,
    Differ,
    Less,
    LessOrEqual,
}

/// Indivisible accesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Atomic {
    Load,
    Store,
    /// Adds, and gives the new value.
    Add,
    /// Stores, and gives the old value.
    Swap,
    /// Stores the second operand if the value is the first, and tells whether it was.
    CompareAndSwap,
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_instruction_has_eight_bytes() {
        assert_eq!(size_of::<super::Instr>(), 8);
    }
}
