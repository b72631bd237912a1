//! The type table. A type is an index into it, and identical unnamed types share one index.
use std::sync::Arc;

use distlab_sim::SortedMap;

use crate::runtime::{self, Kind, Shape};

/// An index into the type table. The compiled program uses the same indices.
pub(crate) type Ty = u32;

/// An entry of the type table.
#[derive(Clone, Debug)]
struct TypeInfo {
    /// The name as written in the source. `full` is the qualified name that `%T` prints.
    name: String,
    full: String,
    form: Form,
    /// Whether this is a named type, which differs from every other type.
    named: bool,
}

/// The structure of a type, which the Go specification calls its underlying type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    Int {
        bytes: u8,
        signed: bool,
    },
    Bool,
    Float,
    Text,
    Error,
    Any,
    Duration,
    Time,
    Mutex,
    RwMutex,
    WaitGroup,
    Once,
    /// A type of `sync/atomic`, with the type of its value.
    Atomic(Ty),
    Struct(Vec<Field>),
    Array(u32, Ty),
    Slice(Ty),
    Pointer(Ty),
    /// A channel: whether it can send, whether it can receive, and the element type.
    Channel(bool, bool, Ty),
    Map(Ty, Ty),
    Function(Signature),
    /// The type of an untyped constant or of nil.
    Untyped,
    /// A named type that is declared but not yet defined.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Field {
    pub(crate) name: Arc<str>,
    pub(crate) of: Ty,
    /// Whether this is an embedded field, whose fields and methods are promoted to the struct.
    pub(crate) embedded: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Signature {
    pub(crate) parameters: Vec<Ty>,
    pub(crate) results: Vec<Ty>,
    pub(crate) variadic: bool,
}

/// Declares the built-in types, with a constant for the index of each.
macro_rules! built_in {
    ($($constant:ident $name:literal $form:expr;)*) => {
        #[allow(non_camel_case_types, clippy::upper_case_acronyms)]
        enum Number { $($constant),* }
        $(pub(crate) const $constant: Ty = Number::$constant as Ty;)*
        fn built_in() -> Vec<TypeInfo> {
            vec![$(TypeInfo { name: $name.to_owned(), full: $name.to_owned(), form: $form, named: true }),*]
        }
    };
}

const fn int(bytes: u8, signed: bool) -> Form {
    Form::Int { bytes, signed }
}

built_in! {
    INT "int" int(8, true);
    BOOL "bool" Form::Bool;
    FLOAT "float64" Form::Float;
    TEXT "string" Form::Text;
    ERROR "error" Form::Error;
    ANY "any" Form::Any;
    DURATION "time.Duration" Form::Duration;
    TIME "time.Time" Form::Time;
    INT8 "int8" int(1, true);
    INT16 "int16" int(2, true);
    INT32 "int32" int(4, true);
    INT64 "int64" int(8, true);
    UINT "uint" int(8, false);
    UINT8 "uint8" int(1, false);
    UINT16 "uint16" int(2, false);
    UINT32 "uint32" int(4, false);
    UINT64 "uint64" int(8, false);
    MUTEX "sync.Mutex" Form::Mutex;
    RW_MUTEX "sync.RWMutex" Form::RwMutex;
    WAIT_GROUP "sync.WaitGroup" Form::WaitGroup;
    ONCE "sync.Once" Form::Once;
    ATOMIC_INT32 "atomic.Int32" Form::Atomic(INT32);
    ATOMIC_INT64 "atomic.Int64" Form::Atomic(INT64);
    ATOMIC_BOOL "atomic.Bool" Form::Atomic(BOOL);
    TIMER "time.Timer" Form::Unknown;
    TICKER "time.Ticker" Form::Unknown;
    UNTYPED_INT "untyped int" Form::Untyped;
    UNTYPED_RUNE "untyped rune" Form::Untyped;
    UNTYPED_FLOAT "untyped float" Form::Untyped;
    UNTYPED_TEXT "untyped string" Form::Untyped;
    UNTYPED_BOOL "untyped bool" Form::Untyped;
    NIL "untyped nil" Form::Untyped;
}

/// The predeclared type names.
pub(crate) const NAMES: [(&str, Ty); 18] = [
    ("int", INT),
    ("bool", BOOL),
    ("float64", FLOAT),
    ("string", TEXT),
    ("error", ERROR),
    ("any", ANY),
    ("int8", INT8),
    ("int16", INT16),
    ("int32", INT32),
    ("int64", INT64),
    ("uint", UINT),
    ("uint8", UINT8),
    ("uint16", UINT16),
    ("uint32", UINT32),
    ("uint64", UINT64),
    ("byte", UINT8),
    ("rune", INT32),
    ("uintptr", UINT64),
];

/// Maximum size of a value, in words.
const MAX_VALUE_WORDS: u64 = 1 << 22;

/// All types of a program.
#[derive(Clone, Debug)]
pub(crate) struct Types {
    entries: Vec<TypeInfo>,
    unnamed: SortedMap<Form, Ty>,
}

impl Types {
    pub(crate) fn new() -> Self {
        let mut types = Self { entries: built_in(), unnamed: SortedMap::new() };
        let times = types.of(Form::Channel(false, true, TIME));
        let field = |name: &str, of| Field { name: name.into(), of, embedded: false };
        for it in [TIMER, TICKER] {
            types.entries[it as usize].form = Form::Struct(vec![field("C", times), field(" number", INT)]);
        }
        types
    }

    pub(crate) fn form(&self, of: Ty) -> &Form {
        &self.entries[of as usize].form
    }

    /// Returns the type's name as written in the source.
    pub(crate) fn name(&self, of: Ty) -> &str {
        &self.entries[of as usize].name
    }

    pub(crate) fn is_named(&self, of: Ty) -> bool {
        self.entries[of as usize].named
    }

    /// Returns the unnamed type with this structure, adding it to the table if it is new.
    pub(crate) fn of(&mut self, form: Form) -> Ty {
        if let Some(existing) = self.unnamed.get(&form) {
            return *existing;
        }
        let (name, full) = (self.write(&form, false), self.write(&form, true));
        self.entries.push(TypeInfo { name, full, form: form.clone(), named: false });
        let number = self.entries.len() as Ty - 1;
        self.unnamed.insert(form, number);
        number
    }

    /// Declares a named type. [`Self::define`] sets its underlying type later.
    pub(crate) fn declare(&mut self, name: &str) -> Ty {
        let full = format!("main.{name}");
        self.entries.push(TypeInfo { name: name.to_owned(), full, form: Form::Unknown, named: true });
        self.entries.len() as Ty - 1
    }

    pub(crate) fn define(&mut self, it: Ty, form: Form) {
        self.entries[it as usize].form = form;
    }

    fn write(&self, form: &Form, full: bool) -> String {
        let name = |it: &Ty| {
            let info = &self.entries[*it as usize];
            if full { info.full.as_str() } else { info.name.as_str() }
        };
        let list = |items: &[Ty]| items.iter().map(name).collect::<Vec<_>>().join(", ");
        match form {
            Form::Array(length, of) => format!("[{length}]{}", name(of)),
            Form::Slice(of) => format!("[]{}", name(of)),
            Form::Pointer(to) => format!("*{}", name(to)),
            Form::Channel(true, true, of) => format!("chan {}", name(of)),
            Form::Channel(true, false, of) => format!("chan<- {}", name(of)),
            Form::Channel(_, _, of) => format!("<-chan {}", name(of)),
            Form::Map(key, value) => format!("map[{}]{}", name(key), name(value)),
            Form::Struct(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|it| format!("{} {}", it.name, name(&it.of))).collect();
                if fields.is_empty() {
                    "struct {}".to_owned()
                } else {
                    format!("struct {{ {} }}", fields.join("; "))
                }
            }
            Form::Function(it) => {
                let results = match &it.results[..] {
                    [] => String::new(),
                    [one] => format!(" {}", name(one)),
                    several => format!(" ({})", list(several)),
                };
                format!("func({}){results}", list(&it.parameters))
            }
            _ => "?".to_owned(),
        }
    }

    // --- predicates -----------------------------------------------------------------------------------

    /// Returns `true` for boxed types. A variable of such a type is a heap object with a fixed address, and
    /// assignment copies its contents.
    pub(crate) fn is_box(&self, of: Ty) -> bool {
        use Form::{Array, Atomic, Mutex, Once, RwMutex, Struct, WaitGroup};
        matches!(self.form(of), Struct(_) | Array(..) | Mutex | RwMutex | WaitGroup | Once | Atomic(_))
    }

    pub(crate) fn kind(&self, of: Ty) -> Kind {
        match self.form(of) {
            Form::Int { .. } | Form::Bool | Form::Float | Form::Duration | Form::Time | Form::Untyped => {
                Kind::Plain
            }
            _ => Kind::Reference,
        }
    }

    pub(crate) fn is_integer(&self, of: Ty) -> bool {
        matches!(self.form(of), Form::Int { .. } | Form::Duration)
            || [UNTYPED_INT, UNTYPED_RUNE].contains(&of)
    }

    pub(crate) fn is_unsigned(&self, of: Ty) -> bool {
        matches!(self.form(of), Form::Int { signed: false, .. })
    }

    /// Returns `true` if nil is a value of the type.
    pub(crate) fn has_nil(&self, of: Ty) -> bool {
        use Form::{Any, Channel, Error, Function, Map, Pointer, Slice};
        matches!(self.form(of), Any | Channel(..) | Error | Function(_) | Map(..) | Pointer(_) | Slice(_))
    }

    /// Returns `true` if the type contains a lock or another synchronization primitive, and so must not be
    /// copied.
    pub(crate) fn holds_lock(&self, of: Ty) -> bool {
        match self.form(of) {
            Form::Mutex | Form::RwMutex | Form::WaitGroup | Form::Once | Form::Atomic(_) => true,
            Form::Struct(fields) => fields.iter().any(|it| self.holds_lock(it.of)),
            Form::Array(_, of) => self.holds_lock(*of),
            _ => false,
        }
    }

    /// Returns `true` if the type can be allocated: it does not contain itself and is not too large.
    pub(crate) fn is_finite(&self, of: Ty) -> bool {
        self.words(of, 0).is_some_and(|it| it <= MAX_VALUE_WORDS)
    }

    fn words(&self, of: Ty, depth: u32) -> Option<u64> {
        match self.form(of) {
            _ if depth > 50 => None,
            Form::Struct(fields) => {
                fields.iter().try_fold(1_u64, |all, it| all.checked_add(self.words(it.of, depth + 1)?))
            }
            Form::Array(length, of) => self.words(*of, depth + 1)?.checked_mul((*length).max(1).into()),
            Form::Unknown => None,
            _ => Some(1),
        }
    }

    /// Converts the table to the runtime's representation.
    pub(crate) fn for_program(&self) -> Vec<runtime::Type> {
        let shape = |info: &TypeInfo| match &info.form {
            Form::Int { bytes, signed } => Shape::Int { bytes: *bytes, unsigned: !signed },
            Form::Bool => Shape::Bool,
            Form::Float => Shape::Float,
            Form::Text => Shape::Text,
            Form::Error => Shape::Error,
            Form::Any => Shape::Any,
            Form::Duration => Shape::Duration,
            Form::Time => Shape::Time,
            Form::Mutex => Shape::Mutex,
            Form::RwMutex => Shape::RwMutex,
            Form::WaitGroup => Shape::WaitGroup,
            Form::Once => Shape::Once,
            Form::Atomic(of) => Shape::Atomic { of: *of },
            Form::Struct(fields) => {
                let field = |it: &Field| runtime::Field { name: Arc::clone(&it.name), of: it.of };
                Shape::Struct(fields.iter().map(field).collect())
            }
            Form::Array(length, of) => Shape::Array { length: *length, of: *of },
            Form::Slice(of) => Shape::Slice { of: *of },
            Form::Pointer(to) => Shape::Pointer { to: *to },
            Form::Channel(_, _, of) => Shape::Channel { of: *of },
            Form::Map(key, value) => Shape::Map { key: *key, value: *value },
            Form::Function(_) | Form::Untyped | Form::Unknown => Shape::Function,
        };
        let of = |info: &TypeInfo| runtime::Type { name: info.full.as_str().into(), shape: shape(info) };
        self.entries.iter().map(of).collect()
    }
}
