//! The supported subset of the standard library: packages and their members.
use super::types::{
    ATOMIC_BOOL, ATOMIC_INT32, ATOMIC_INT64, DURATION, INT32, INT64, MUTEX, ONCE, RW_MUTEX, TICKER, TIME,
    TIMER, Ty, WAIT_GROUP,
};

/// A member of a package.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Member {
    Function(Std),
    Type(Ty),
    /// A constant of type `time.Duration`, in nanoseconds.
    Duration(i64),
}

/// The supported standard library functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Std {
    Print,
    Println,
    Printf,
    Sprint,
    Sprintln,
    Sprintf,
    Errorf,
    NewError,
    IsError,
    Sleep,
    After,
    Tick,
    NewTimer,
    NewTicker,
    AfterFunc,
    Now,
    Since,
    Intn,
    /// `rand.Int`: a random non-negative integer.
    RandomInt,
    RandomFloat,
    Seed,
    Gosched,
    Gomaxprocs,
    NumCpu,
    NumGoroutine,
    Goexit,
    /// `atomic.AddInt32` or `atomic.AddInt64`. This and the next four variants carry the operand type,
    /// `int32` or `int64`.
    AtomicAdd(Ty),
    AtomicLoad(Ty),
    AtomicStore(Ty),
    AtomicSwap(Ty),
    AtomicCompareAndSwap(Ty),
    Work,
    Io,
    Network,
    Exit,
}

/// The supported packages: each import path with the package's members by name.
pub(crate) const PACKAGES: [(&str, &[(&str, Member)]); 10] = {
    use Member::{Duration, Function, Type};
    [
        (
            "fmt",
            &[
                ("Errorf", Function(Std::Errorf)),
                ("Print", Function(Std::Print)),
                ("Printf", Function(Std::Printf)),
                ("Println", Function(Std::Println)),
                ("Sprint", Function(Std::Sprint)),
                ("Sprintf", Function(Std::Sprintf)),
                ("Sprintln", Function(Std::Sprintln)),
            ],
        ),
        (
            "sync",
            &[
                ("Mutex", Type(MUTEX)),
                ("Once", Type(ONCE)),
                ("RWMutex", Type(RW_MUTEX)),
                ("WaitGroup", Type(WAIT_GROUP)),
            ],
        ),
        (
            "sync/atomic",
            &[
                ("AddInt32", Function(Std::AtomicAdd(INT32))),
                ("AddInt64", Function(Std::AtomicAdd(INT64))),
                ("Bool", Type(ATOMIC_BOOL)),
                ("CompareAndSwapInt32", Function(Std::AtomicCompareAndSwap(INT32))),
                ("CompareAndSwapInt64", Function(Std::AtomicCompareAndSwap(INT64))),
                ("Int32", Type(ATOMIC_INT32)),
                ("Int64", Type(ATOMIC_INT64)),
                ("LoadInt32", Function(Std::AtomicLoad(INT32))),
                ("LoadInt64", Function(Std::AtomicLoad(INT64))),
                ("StoreInt32", Function(Std::AtomicStore(INT32))),
                ("StoreInt64", Function(Std::AtomicStore(INT64))),
                ("SwapInt32", Function(Std::AtomicSwap(INT32))),
                ("SwapInt64", Function(Std::AtomicSwap(INT64))),
            ],
        ),
        (
            "time",
            &[
                ("After", Function(Std::After)),
                ("AfterFunc", Function(Std::AfterFunc)),
                ("Duration", Type(DURATION)),
                ("Hour", Duration(3_600_000_000_000)),
                ("Microsecond", Duration(1_000)),
                ("Millisecond", Duration(1_000_000)),
                ("Minute", Duration(60_000_000_000)),
                ("Nanosecond", Duration(1)),
                ("NewTicker", Function(Std::NewTicker)),
                ("NewTimer", Function(Std::NewTimer)),
                ("Now", Function(Std::Now)),
                ("Second", Duration(1_000_000_000)),
                ("Since", Function(Std::Since)),
                ("Sleep", Function(Std::Sleep)),
                ("Tick", Function(Std::Tick)),
                ("Ticker", Type(TICKER)),
                ("Time", Type(TIME)),
                ("Timer", Type(TIMER)),
            ],
        ),
        (
            "runtime",
            &[
                ("GOMAXPROCS", Function(Std::Gomaxprocs)),
                ("Goexit", Function(Std::Goexit)),
                ("Gosched", Function(Std::Gosched)),
                ("NumCPU", Function(Std::NumCpu)),
                ("NumGoroutine", Function(Std::NumGoroutine)),
            ],
        ),
        ("math/rand", RANDOM),
        ("math/rand/v2", RANDOM),
        ("errors", &[("Is", Function(Std::IsError)), ("New", Function(Std::NewError))]),
        ("os", &[("Exit", Function(Std::Exit))]),
        (
            "lab",
            &[("IO", Function(Std::Io)), ("Network", Function(Std::Network)), ("Work", Function(Std::Work))],
        ),
    ]
};

const RANDOM: &[(&str, Member)] = &[
    ("Float64", Member::Function(Std::RandomFloat)),
    ("Int", Member::Function(Std::RandomInt)),
    ("IntN", Member::Function(Std::Intn)),
    ("Intn", Member::Function(Std::Intn)),
    ("Seed", Member::Function(Std::Seed)),
];

/// Returns an error message if `name` is a built-in function or package that exists in Go but is not
/// supported.
pub(crate) fn missing(name: &str) -> Option<String> {
    const BUILT_IN: [&str; 5] = ["complex", "imag", "print", "println", "real"];
    const OTHERS: [&str; 14] = [
        "bufio", "bytes", "context", "http", "io", "log", "maps", "math", "net", "rpc", "slices", "sort",
        "strconv", "strings",
    ];
    if BUILT_IN.contains(&name) {
        let known = "append, cap, close, copy, delete, len, make, max, min, new, panic, recover";
        return Some(format!("{name} is not supported; supported built-in functions: {known}"));
    }
    OTHERS.contains(&name).then(|| unknown_package(name))
}

/// Returns the error message for an unsupported package.
pub(crate) fn unknown_package(path: &str) -> String {
    let known: Vec<&str> = PACKAGES.iter().map(|it| it.0).collect();
    format!("package {path} is not supported; supported packages: {}", known.join(", "))
}

/// Returns the name of a package: the last element of its path that is not a version.
pub(crate) fn package_name(path: &str) -> &str {
    path.rsplit('/').find(|it| *it != "v2").unwrap_or(path)
}
