//! The bytecode: register-based instructions of 8 bytes each.
//!
//! Operands are register numbers of the current function. Operands that do not fit into an instruction, such
//! as the arguments of a call, are passed in the argument area: the stack words that follow the function's
//! registers. Every operation that another goroutine could observe is a separate instruction with all its
//! operands in registers. Such an instruction is called a step: goroutines can be interleaved at any step,
//! and no shared operation is ever half done at a switch.
use distlab_data::{Deserialize, Serialize};

use super::native::Native;

/// The number of a register.
pub type Reg = u16;

/// Sentinel register number: the result is discarded, or the operand is absent.
pub const NO_REG: Reg = Reg::MAX;

/// One instruction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)] // operands are named uniformly: `to` receives the result computed from `from`, or from `a` and `b`
pub enum Instr {
    // --- local operations ----------------------------------------------------------------------------
    /// Loads a 32-bit integer.
    Int {
        to: Reg,
        value: i32,
    },
    /// Loads an entry of the program's constant table.
    Constant {
        to: Reg,
        index: u32,
    },
    /// Loads a string literal.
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
    /// Loads the second result of the previous instruction: a comma-ok flag, or the offset of the next rune.
    Also {
        to: Reg,
    },
    /// Concatenates two strings.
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
    /// Loads one byte of a string.
    ByteAt {
        to: Reg,
        text: Reg,
        index: Reg,
    },
    /// Slices a string. The argument area holds the low and high bounds; -1 means omitted.
    TextPart {
        to: Reg,
        text: Reg,
    },
    /// Decodes the rune at byte offset `at`. The second result is the offset of the next rune.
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
    /// Calls a function. The argument area holds the arguments and captured variables, and receives the
    /// results.
    Call {
        function: u32,
    },
    CallValue {
        function: Reg,
    },
    Return,
    /// Creates a closure. The argument area holds the captured variables.
    Closure {
        to: Reg,
        function: u32,
    },
    /// Starts a goroutine. Arguments are passed as for `Call`.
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
    /// Runs the function's deferred calls in reverse order.
    RunDeferred,
    Panic {
        value: Reg,
    },
    /// With `NO_REG`, it is the body of `defer recover()`, and acts for the function that deferred it.
    Recover {
        to: Reg,
    },
    /// Runs the goroutine's deferred calls, and ends it.
    Goexit,

    // --- memory --------------------------------------------------------------------------------------
    /// Allocates a zeroed variable, struct or array.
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
    /// Loads the reference to a boxed field: a struct, array or lock nested in a struct. This is not a memory
    /// access.
    Inner {
        to: Reg,
        from: Reg,
        place: u16,
    },
    /// Takes the address of a field.
    Point {
        to: Reg,
        from: Reg,
        place: u16,
    },
    /// Like `Load`, for an array element. The next three variants likewise correspond to `Store`, `Inner` and
    /// `Point`.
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
    /// Like `Load`, for a slice element. The next three variants likewise correspond to `Store`, `Inner` and
    /// `Point`.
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
    /// Copies a struct or an array into a new allocation.
    Clone {
        to: Reg,
        from: Reg,
    },
    /// Copies the contents of one struct or array into another.
    Assign {
        into: Reg,
        from: Reg,
    },
    /// Compares two structs or arrays for equality.
    Same {
        to: Reg,
        a: Reg,
        b: Reg,
    },
    /// Implements `make` for a slice. The argument area holds the length and the capacity (-1 if omitted).
    MakeSlice {
        to: Reg,
        site: u32,
    },
    /// Slices an array. The argument area holds the three bounds; -1 means omitted.
    SliceOf {
        to: Reg,
        from: Reg,
    },
    /// Like `SliceOf`, for slicing a slice.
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
    /// Extends a slice for `append`, reallocating it if necessary. `growth` is an index into
    /// `Program::growths`, which gives the number of new elements.
    Grow {
        to: Reg,
        slice: Reg,
        growth: u16,
    },
    /// Stores an appended element at index `len - back` of the slice, after `Grow`.
    StoreLast {
        slice: Reg,
        back: u16,
        from: Reg,
    },
    /// Like `StoreLast`, for a boxed element type such as a struct.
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
    /// Implements `copy`: copies elements and returns their number.
    CopyItems {
        to: Reg,
        into: Reg,
        from: Reg,
    },
    /// Converts a value of type `of` to `any`.
    Any {
        to: Reg,
        from: Reg,
        of: u16,
    },
    /// Type assertion: extracts the value of an `any` whose dynamic type is `of`. The second result tells
    /// whether it matched.
    Is {
        to: Reg,
        from: Reg,
        of: u16,
    },
    /// Creates an error with the message `text`. It wraps the error in `wraps`, unless that is [`NO_REG`].
    Error {
        to: Reg,
        text: Reg,
        wraps: Reg,
    },
    ErrorText {
        to: Reg,
        from: Reg,
    },
    /// Implements `errors.Is(a, b)`.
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
    /// Looks up a key. The second result tells whether it is present.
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
    /// Returns a slice of the map's keys in iteration order.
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
    /// Executes the `select` statement `Program::selects[index]`. `to` receives the index of the chosen case,
    /// or the number of cases for `default`.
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
    /// Begins `Once.Do`: `to` tells whether this goroutine must call the function. Later callers block until
    /// `OnceEnd`.
    OnceBegin {
        to: Reg,
        once: Reg,
    },
    OnceEnd {
        once: Reg,
    },
    /// An atomic operation on the address `at`. The operand is in `with`, and a second operand in the next
    /// register.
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
    /// Starts a timer, or a ticker if `every` is set. `timer` holds the `time.Timer` or `time.Ticker` struct,
    /// whose fields are the channel and the runtime's number for the timer.
    SetTimer {
        timer: Reg,
        duration: Reg,
        every: bool,
    },
    /// Implements `time.AfterFunc`: calls a function in a new goroutine after a duration.
    AfterCall {
        timer: Reg,
        duration: Reg,
        function: Reg,
    },
    /// Stops a timer, and returns whether it was still pending.
    StopTimer {
        to: Reg,
        timer: Reg,
    },
    /// Restarts a timer, and returns whether it was still pending.
    ResetTimer {
        to: Reg,
        timer: Reg,
        duration: Reg,
    },
    Now {
        to: Reg,
    },
    /// Occupies the processor with computation for a duration.
    Work {
        duration: Reg,
    },
    /// Makes a blocking system call that lasts for a duration.
    Io {
        duration: Reg,
    },
    /// Waits for network I/O for a duration, without blocking a thread.
    Network {
        duration: Reg,
    },
    Gosched,
    /// Implements `runtime.GOMAXPROCS`: returns the current value, and sets it to `count` if that is
    /// positive.
    Processors {
        to: Reg,
        count: Reg,
    },
    /// Implements `runtime.NumGoroutine`.
    Goroutines {
        to: Reg,
    },
    /// Returns a random integer in `0..below`.
    Random {
        to: Reg,
        below: Reg,
    },
    Print {
        index: u32,
    },
    /// Like `Print`, but returns the formatted text as a string instead of printing it.
    Format {
        to: Reg,
        index: u32,
    },
    Exit {
        code: Reg,
    },
    // --- interfaces and library functions ------------------------------------------------------------
    /// Binds a method to the value in an interface, and returns the closure. `selector` is an index into
    /// `Program::selectors`. Panics if the interface is nil.
    Method {
        to: Reg,
        from: Reg,
        selector: u16,
    },
    /// Tests whether an interface holds a value that has all methods of the interface type `of`.
    Implements {
        to: Reg,
        from: Reg,
        of: u16,
    },
    /// Panics because `value`, of the interface type `from`, failed the assertion to the type `wanted`.
    AssertionFailed {
        value: Reg,
        from: u16,
        wanted: u16,
    },
    /// Compares two interface values. Panics if they have the same dynamic type and it is not comparable.
    SameAny {
        to: Reg,
        a: Reg,
        b: Reg,
    },
    /// Like `Call`, but the callee replaces the current frame, so that `recover` and reports do not see a
    /// generated wrapper.
    TailCall {
        function: u32,
    },
    TailCallValue {
        function: Reg,
    },
    /// Executes a library function that is written in Rust. Its arguments are in the first `parameters`
    /// registers, and it writes its results to the `results` registers that follow them.
    Native {
        op: Native,
        parameters: u8,
        results: u8,
    },
    /// Loads a string literal that is not valid UTF-8, from `Program::byte_strings`.
    ByteString {
        to: Reg,
        index: u32,
    },
    /// Returns the key for iteration number `index` of a range over a map. `keys` is the result of `MapKeys`.
    NextKey {
        to: Reg,
        keys: Reg,
        index: Reg,
    },
    /// Deletes all entries of a map.
    MapClear {
        map: Reg,
    },
}

/// A binary operator.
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

/// A unary operator or numeric conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Unary {
    Not,
    Negate,
    Invert,
    FloatNegate,
    ToFloat,
    ToInt,
    /// This and the next five variants truncate to the given width, and sign-extend or zero-extend the
    /// result.
    Int8,
    Int16,
    Int32,
    Uint8,
    Uint16,
    Uint32,
    /// Like `ToFloat`, for an unsigned integer. `ToUnsigned` is the unsigned counterpart of `ToInt`.
    UnsignedToFloat,
    ToUnsigned,
    /// Rounds to the nearest `float32`. A `float32` is stored as the `float64` with the same value.
    Float32,
    /// Encodes a computed slice bound or capacity: -1, which would mean "omitted", becomes `i64::MIN`.
    Bound,
    /// Clamps an unsigned 64-bit shift count to 64, so that it is not taken as negative.
    ShiftCount,
    /// Like `ToInt`, for the types whose values all fit into an `int32`.
    ToInt32,
}

/// A comparison of strings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Texts {
    Equal,
    Differ,
    Less,
    LessOrEqual,
}

/// An operation of `sync/atomic`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Atomic {
    Load,
    Store,
    /// Adds, and returns the new value.
    Add,
    /// Stores, and returns the old value.
    Swap,
    /// Stores the second operand if the value equals the first, and returns whether it did.
    CompareAndSwap,
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_instruction_has_eight_bytes() {
        assert_eq!(size_of::<super::Instr>(), 8);
    }
}
