//! The type table. A type is an index into it, and identical unnamed types share one index.
use std::sync::Arc;

use distlab_sim::{SortedMap, SortedSet};

use crate::runtime::{self, Kind, Shape};

/// An index into the type table. The compiled program uses the same indices.
pub(crate) type Ty = u32;

/// Maximum size of a value, in words.
const MAX_VALUE_WORDS: u64 = 1 << 22;
/// Maximum nesting depth of structs and arrays within a value.
const MAX_VALUE_DEPTH: u32 = 50;
/// The length in characters at which the name of a type is cut. Nested aliases can double it at each level.
const MAX_NAME_LENGTH: usize = 2_000;

/// An entry of the type table.
#[derive(Clone, Debug)]
struct TypeInfo {
    /// The name as written in the source. `full` is the qualified name that `%T` prints.
    name: String,
    full: String,
    form: Form,
    /// Whether this is a named type, which differs from every other type.
    named: bool,
    /// The size of a value in words and its nesting depth, once they are known to be within the limits.
    size: Option<(u64, u32)>,
}

/// The structure of a type, which the Go specification calls its underlying type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    Int {
        bytes: u8,
        signed: bool,
    },
    Bool,
    Float {
        bytes: u8,
    },
    Text,
    Mutex,
    RwMutex,
    WaitGroup,
    Once,
    Struct(Vec<Field>),
    Array(u32, Ty),
    Slice(Ty),
    Pointer(Ty),
    /// A channel: whether it can send, whether it can receive, and the element type.
    Channel(bool, bool, Ty),
    Map(Ty, Ty),
    Function(Signature),
    Interface(Interface),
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
    /// Whether this is an unexported field of a library type.
    pub(crate) hidden: bool,
    /// The field's tag, unless it is empty. It is a part of the struct's identity.
    pub(crate) tag: Option<Arc<[u8]>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Signature {
    pub(crate) parameters: Vec<Ty>,
    pub(crate) results: Vec<Ty>,
    pub(crate) variadic: bool,
}

/// An interface type, with its embedded interfaces expanded.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Interface {
    /// The name and function type of each method, sorted by name.
    pub(crate) methods: Vec<(Arc<str>, Ty)>,
    /// In a constraint, the unions to which a type must belong. The flag of a term stands for `~`.
    pub(crate) unions: Vec<Vec<(bool, Ty)>>,
    /// Whether this is a constraint that embeds `comparable`.
    pub(crate) comparable: bool,
}

/// Declares the predeclared types, with a constant for the index of each.
macro_rules! built_in {
    ($($constant:ident $name:literal $form:expr;)*) => {
        #[allow(non_camel_case_types, clippy::upper_case_acronyms)]
        enum Number { $($constant),* }
        $(#[allow(dead_code)] pub(crate) const $constant: Ty = Number::$constant as Ty;)*

        fn built_in() -> Vec<(&'static str, Form)> {
            vec![$(($name, $form)),*]
        }
    };
}

const fn int(bytes: u8, signed: bool) -> Form {
    Form::Int { bytes, signed }
}

built_in! {
    INT "int" int(8, true);
    BOOL "bool" Form::Bool;
    FLOAT "float64" Form::Float { bytes: 8 };
    FLOAT32 "float32" Form::Float { bytes: 4 };
    TEXT "string" Form::Text;
    ERROR "error" Form::Unknown;
    ANY "any" Form::Interface(Interface::default());
    COMPARABLE "comparable" Form::Interface(Interface { comparable: true, ..Interface::default() });
    INT8 "int8" int(1, true);
    INT16 "int16" int(2, true);
    INT32 "int32" int(4, true);
    INT64 "int64" int(8, true);
    UINT "uint" int(8, false);
    UINT8 "uint8" int(1, false);
    UINT16 "uint16" int(2, false);
    UINT32 "uint32" int(4, false);
    UINT64 "uint64" int(8, false);
    UINTPTR "uintptr" int(8, false);
    MUTEX "nativeMutex" Form::Mutex;
    RW_MUTEX "nativeRWMutex" Form::RwMutex;
    WAIT_GROUP "nativeWaitGroup" Form::WaitGroup;
    ONCE "nativeOnce" Form::Once;
    UNTYPED_INT "untyped int" Form::Untyped;
    UNTYPED_RUNE "untyped rune" Form::Untyped;
    UNTYPED_FLOAT "untyped float" Form::Untyped;
    UNTYPED_TEXT "untyped string" Form::Untyped;
    UNTYPED_BOOL "untyped bool" Form::Untyped;
    NIL "untyped nil" Form::Untyped;
}

/// Returns the default type of an untyped constant, and any other type unchanged.
pub(crate) const fn default_type(of: Ty) -> Ty {
    match of {
        UNTYPED_INT => INT,
        UNTYPED_RUNE => INT32,
        UNTYPED_FLOAT => FLOAT,
        UNTYPED_TEXT => TEXT,
        UNTYPED_BOOL => BOOL,
        _ => of,
    }
}

/// Splits a form into the types within it, and its outline: the form without those types and without tags.
fn outline_of(form: &Form) -> (Form, Vec<Ty>) {
    let (mut outline, mut parts) = (form.clone(), Vec::new());
    let mut take = |of: &mut Ty| parts.push(std::mem::take(of));
    match &mut outline {
        Form::Struct(fields) => {
            for field in fields {
                field.tag = None;
                take(&mut field.of);
            }
        }
        Form::Array(_, of) | Form::Slice(of) | Form::Pointer(of) | Form::Channel(_, _, of) => take(of),
        Form::Map(key, value) => [key, value].into_iter().for_each(take),
        Form::Function(signature) => {
            signature.parameters.iter_mut().chain(&mut signature.results).for_each(take)
        }
        Form::Interface(interface) => interface.methods.iter_mut().for_each(|method| take(&mut method.1)),
        _ => {}
    }
    (outline, parts)
}

/// All types of a program.
#[derive(Clone, Debug)]
pub(crate) struct Types {
    entries: Vec<TypeInfo>,
    unnamed: SortedMap<Form, Ty>,
}

impl Types {
    pub(crate) fn new() -> Self {
        let mut types = Self { entries: Vec::new(), unnamed: SortedMap::new() };
        for (name, form) in built_in() {
            let it = types.declare(name.to_owned(), name.to_owned());
            types.define(it, form);
        }
        let any = &mut types.entries[ANY as usize];
        (any.named, any.full) = (false, "interface {}".to_owned());
        types.unnamed.insert(any.form.clone(), ANY);
        let method = types.of(Form::Function(Signature { results: vec![TEXT], ..Signature::default() }));
        let methods = vec![("Error".into(), method)];
        types.define(ERROR, Form::Interface(Interface { methods, ..Interface::default() }));
        types
    }

    /// Returns the predeclared type with this name. Only library code sees the types of the runtime's locks.
    pub(crate) fn predeclared(&self, name: &str, in_library: bool) -> Option<Ty> {
        match name {
            "byte" => Some(UINT8),
            "rune" => Some(INT32),
            _ => (0..if in_library { UNTYPED_INT } else { MUTEX }).find(|it| self.name(*it) == name),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn form(&self, of: Ty) -> &Form {
        &self.entries[of as usize].form
    }

    /// Returns the type's name as written in the source.
    pub(crate) fn name(&self, of: Ty) -> &str {
        &self.entries[of as usize].name
    }

    /// Returns the type's name as `%T` prints it.
    pub(crate) fn full_name(&self, of: Ty) -> &str {
        &self.entries[of as usize].full
    }

    pub(crate) fn is_named(&self, of: Ty) -> bool {
        self.entries[of as usize].named
    }

    /// Returns the unnamed type with this structure, adding it to the table if it is new.
    pub(crate) fn of(&mut self, form: Form) -> Ty {
        if let Some(existing) = self.unnamed.get(&form) {
            return *existing;
        }
        let number = self.declare(self.write(&form, false), self.write(&form, true));
        let info = &mut self.entries[number as usize];
        (info.form, info.named) = (form.clone(), false);
        self.unnamed.insert(form, number);
        number
    }

    /// Declares a named type. [`Self::define`] sets its underlying type later.
    pub(crate) fn declare(&mut self, name: String, full: String) -> Ty {
        let [name, full] = [name, full].map(|it| match it.char_indices().nth(MAX_NAME_LENGTH) {
            Some((end, _)) => format!("{}...", &it[..end]),
            None => it,
        });
        self.entries.push(TypeInfo { name, full, form: Form::Unknown, named: true, size: None });
        self.entries.len() as Ty - 1
    }

    pub(crate) fn define(&mut self, it: Ty, form: Form) {
        self.entries[it as usize].form = form;
    }

    fn write(&self, form: &Form, full: bool) -> String {
        let name = |it: &Ty| if full { self.full_name(*it) } else { self.name(*it) };
        let braces = |keyword: &str, items: Vec<String>| match &items[..] {
            [] => format!("{keyword} {{}}"),
            _ => format!("{keyword} {{ {} }}", items.join("; ")),
        };
        match form {
            Form::Array(length, of) => format!("[{length}]{}", name(of)),
            Form::Slice(of) => format!("[]{}", name(of)),
            Form::Pointer(to) => format!("*{}", name(to)),
            Form::Channel(true, true, of) if name(of).starts_with("<-") => format!("chan ({})", name(of)),
            Form::Channel(true, true, of) => format!("chan {}", name(of)),
            Form::Channel(true, false, of) => format!("chan<- {}", name(of)),
            Form::Channel(_, _, of) => format!("<-chan {}", name(of)),
            Form::Map(key, value) => format!("map[{}]{}", name(key), name(value)),
            Form::Struct(fields) => {
                let field = |field: &Field| {
                    let tag = field.tag.as_ref().map(|tag| format!(" {:?}", String::from_utf8_lossy(tag)));
                    let label = if field.embedded { String::new() } else { format!("{} ", field.name) };
                    format!("{label}{}{}", name(&field.of), tag.unwrap_or_default())
                };
                braces("struct", fields.iter().map(field).collect())
            }
            Form::Interface(it) => {
                let method = |it: &(Arc<str>, Ty)| name(&it.1).replacen("func", &it.0, 1);
                let term = |it: &(bool, Ty)| format!("{}{}", if it.0 { "~" } else { "" }, name(&it.1));
                let union = |it: &Vec<(bool, Ty)>| it.iter().map(term).collect::<Vec<_>>().join(" | ");
                braces(
                    "interface",
                    it.methods.iter().map(method).chain(it.unions.iter().map(union)).collect(),
                )
            }
            Form::Function(it) => {
                let mut parameters: Vec<String> =
                    it.parameters.iter().map(|it| name(it).to_owned()).collect();
                if let Some(last) = parameters.last_mut().filter(|_| it.variadic) {
                    *last = last.replacen("[]", "...", 1);
                }
                let results = match &it.results[..] {
                    [] => String::new(),
                    [one] => format!(" {}", name(one)),
                    several => format!(" ({})", several.iter().map(name).collect::<Vec<_>>().join(", ")),
                };
                format!("func({}){results}", parameters.join(", "))
            }
            _ => "?".to_owned(),
        }
    }

    // --- predicates -----------------------------------------------------------------------------------

    /// Returns `true` if two underlying types are identical when struct tags are ignored, as in a conversion.
    pub(crate) fn same_without_tags(&self, one: &Form, other: &Form) -> bool {
        // Nested aliases can reach one pair of types exponentially often, so each is compared once.
        let (mut open, mut seen) = (vec![(one, other)], SortedSet::new());
        while let Some((one, other)) = open.pop() {
            let ((outline, parts), (other_outline, other_parts)) = (outline_of(one), outline_of(other));
            if outline != other_outline {
                return false;
            }
            for (a, b) in parts.into_iter().zip(other_parts).filter(|(a, b)| a != b && seen.insert((*a, *b)))
            {
                if self.is_named(a) || self.is_named(b) {
                    return false;
                }
                open.push((self.form(a), self.form(b)));
            }
        }
        true
    }

    /// Returns `true` for boxed types. A variable of such a type is a heap object with a fixed address, and
    /// assignment copies its contents.
    pub(crate) fn is_box(&self, of: Ty) -> bool {
        use Form::{Array, Mutex, Once, RwMutex, Struct, WaitGroup};
        matches!(self.form(of), Struct(_) | Array(..) | Mutex | RwMutex | WaitGroup | Once)
    }

    pub(crate) fn kind(&self, of: Ty) -> Kind {
        match self.form(default_type(of)) {
            Form::Int { .. } | Form::Bool | Form::Float { .. } => Kind::Plain,
            _ => Kind::Reference,
        }
    }

    pub(crate) fn is_untyped(&self, of: Ty) -> bool {
        *self.form(of) == Form::Untyped
    }

    /// Returns `true` for integer types. This and the next three predicates include untyped constants.
    pub(crate) fn is_integer(&self, of: Ty) -> bool {
        matches!(self.form(default_type(of)), Form::Int { .. })
    }

    pub(crate) fn is_float(&self, of: Ty) -> bool {
        matches!(self.form(default_type(of)), Form::Float { .. })
    }

    pub(crate) fn is_text(&self, of: Ty) -> bool {
        *self.form(default_type(of)) == Form::Text
    }

    pub(crate) fn is_bool(&self, of: Ty) -> bool {
        *self.form(default_type(of)) == Form::Bool
    }

    pub(crate) fn is_unsigned(&self, of: Ty) -> bool {
        matches!(self.form(of), Form::Int { signed: false, .. })
    }

    pub(crate) fn is_interface(&self, of: Ty) -> bool {
        matches!(self.form(of), Form::Interface(_))
    }

    /// Returns the type that a pointer type points to.
    pub(crate) fn pointee(&self, of: Ty) -> Option<Ty> {
        if let Form::Pointer(to) = self.form(of) { Some(*to) } else { None }
    }

    /// Returns the length and the element type of an array, or of the array that a pointer points to.
    pub(crate) fn array(&self, of: Ty) -> Option<(u32, Ty)> {
        match self.form(self.pointee(of).unwrap_or(of)) {
            Form::Array(length, inner) => Some((*length, *inner)),
            _ => None,
        }
    }

    /// Returns `true` if nil is a value of the type.
    pub(crate) fn has_nil(&self, of: Ty) -> bool {
        use Form::{Channel, Function, Interface, Map, Pointer, Slice};
        matches!(self.form(of), Interface(_) | Channel(..) | Function(_) | Map(..) | Pointer(_) | Slice(_))
    }

    /// Returns `true` if `test` holds for the type, or for a field or element within it. The type must be
    /// finite.
    fn contains(&self, of: Ty, test: fn(&Form) -> bool) -> bool {
        match self.form(of) {
            Form::Struct(fields) => fields.iter().any(|it| self.contains(it.of, test)),
            Form::Array(_, of) => self.contains(*of, test),
            form => test(form),
        }
    }

    /// Returns `true` if the type contains a lock, and so must not be copied.
    pub(crate) fn holds_lock(&self, of: Ty) -> bool {
        self.contains(of, |it| matches!(it, Form::Mutex | Form::RwMutex | Form::WaitGroup | Form::Once))
    }

    /// Returns `true` if `==` is defined on the type.
    pub(crate) fn is_comparable(&self, of: Ty) -> bool {
        !self.contains(of, |it| matches!(it, Form::Slice(_) | Form::Map(..) | Form::Function(_)))
    }

    /// Returns the types of the elements, fields or keys of a type, or its pointee.
    pub(crate) fn components(&self, of: Ty) -> Vec<Ty> {
        match self.form(of) {
            Form::Struct(fields) => fields.iter().map(|it| it.of).collect(),
            Form::Array(_, it) | Form::Slice(it) | Form::Pointer(it) => vec![*it],
            Form::Map(key, value) => vec![*key, *value],
            _ => Vec::new(),
        }
    }

    /// Returns `true` if the type can be allocated: it does not contain itself and is not too large.
    pub(crate) fn is_finite(&mut self, of: Ty) -> bool {
        self.size(of, 0).is_some()
    }

    fn size(&mut self, of: Ty, depth: u32) -> Option<(u64, u32)> {
        let info = &self.entries[of as usize];
        let copies = match info.form {
            _ if info.size.is_some() => return info.size,
            _ if depth > MAX_VALUE_DEPTH => return None,
            Form::Unknown => return None,
            Form::Struct(_) => 1,
            Form::Array(length, _) => length.max(1).into(),
            _ => return Some((1, 0)),
        };
        let (mut words, mut height) = (u64::from(matches!(info.form, Form::Struct(_))), 0);
        for inner in self.components(of) {
            let size = self.size(inner, depth + 1)?;
            (words, height) = (words + size.0 * copies, height.max(size.1 + 1));
        }
        let size = (words <= MAX_VALUE_WORDS && height <= MAX_VALUE_DEPTH).then_some((words, height));
        self.entries[of as usize].size = size;
        size
    }

    /// Converts the table to the runtime's representation.
    pub(crate) fn for_program(&self) -> Vec<runtime::Type> {
        let shape = |info: &TypeInfo| match &info.form {
            Form::Int { bytes, signed } => Shape::Int { bytes: *bytes, unsigned: !signed },
            Form::Bool => Shape::Bool,
            Form::Float { bytes: 4 } => Shape::Float32,
            Form::Float { .. } => Shape::Float,
            Form::Text => Shape::Text,
            Form::Interface(_) => Shape::Any,
            Form::Mutex => Shape::Mutex,
            Form::RwMutex => Shape::RwMutex,
            Form::WaitGroup => Shape::WaitGroup,
            Form::Once => Shape::Once,
            Form::Struct(fields) => {
                let field = |it: &Field| runtime::Field {
                    name: Arc::clone(&it.name),
                    of: it.of,
                    embedded: it.embedded,
                    hidden: it.hidden,
                };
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
