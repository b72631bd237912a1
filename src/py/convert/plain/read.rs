//! Decodes [`Plain`] values to Python objects, to text, and to history values.
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use distlab_sim::Value;
use distlab_sim::extended::Container;
use parking_lot::Mutex;
use pyo3::ffi::c_str;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBytes, PyDict, PyFloat, PyInt, PyList, PyString, PyTuple};

use super::classes::{self, Class, Shape};
use super::{MAX_DEPTH, Plain, order};
use crate::errors::class::SaveFileError;
use crate::room::{CONTAINER_BYTES, OBJECT_BYTES};
use crate::{content, room};

/// The first byte of every encoded value.
pub mod tag {
    #![allow(missing_docs)]
    pub const NONE: u8 = 0;
    pub const FALSE: u8 = 1;
    pub const TRUE: u8 = 2;
    pub const INT: u8 = 3;
    pub const BIG: u8 = 4;
    pub const FLOAT: u8 = 5;
    pub const TEXT: u8 = 6;
    pub const BYTES: u8 = 7;
    pub const LIST: u8 = 8;
    pub const TUPLE: u8 = 9;
    pub const DICT: u8 = 10;
    pub const SET: u8 = 11;
    pub const FROZEN_SET: u8 = 12;
    pub const OBJECT: u8 = 13;
    pub const RECORD: u8 = 14;
    pub const MEMBER: u8 = 15;
    pub const CONTENT: u8 = 16;
    pub const ALIAS: u8 = 17;

    /// The values that an alias can refer to. They are numbered from 0 in the order in which they end.
    pub const NUMBERED: [u8; 4] = [LIST, DICT, SET, OBJECT];
}

/// The error for bytes that are not a valid encoding.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("a stored Python value is damaged")]
pub struct DecodeError;

impl From<DecodeError> for PyErr {
    fn from(damaged: DecodeError) -> Self {
        SaveFileError::new_err(damaged.to_string())
    }
}

/// A decoded scalar, or the header of a container.
enum Token<'a> {
    None,
    Bool(bool),
    Int(i64),
    /// A large integer in little-endian two's complement.
    Big(&'a [u8]),
    Float(f64),
    Text(&'a str),
    Bytes(&'a [u8]),
    List(usize),
    Tuple(usize),
    /// A dict with this many entries. Keys and values alternate.
    Dict(usize),
    Set(usize),
    FrozenSet(usize),
    /// An instance: its class and its number of attributes. Names and values alternate.
    Object(&'a str, usize),
    /// A named tuple: its class. The tuple of its items follows.
    Record(&'a str),
    /// An enumeration member: its class. The member's name or value follows.
    Member(&'a str),
    /// A content: its length in bytes, and its encoding.
    Content(u64, &'a [u8]),
    /// A further reference to an earlier mutable object: its number.
    Alias(u64),
}

impl Token<'_> {
    /// Returns the number of nested values that follow this token.
    fn parts(&self) -> usize {
        match *self {
            Self::List(n) | Self::Tuple(n) | Self::Set(n) | Self::FrozenSet(n) => n,
            Self::Dict(n) | Self::Object(_, n) => 2 * n,
            Self::Record(_) | Self::Member(_) => 1,
            _ => 0,
        }
    }
}

struct Reader<'a> {
    rest: &'a [u8],
    depth: u32,
    /// The decoded objects that aliases can refer to, or `None` if the encoding has no alias.
    objects: Option<Vec<Py<PyAny>>>,
}

impl<'a> Reader<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        // None is the empty encoding.
        Self { rest: if bytes.is_empty() { &[tag::NONE] } else { bytes }, depth: 0, objects: None }
    }

    /// Creates a reader that builds Python objects.
    fn for_objects(bytes: &'a [u8]) -> Self {
        Self { objects: has_aliases(bytes).then(Vec::new), ..Self::new(bytes) }
    }

    fn token(&mut self) -> Result<Token<'a>, DecodeError> {
        let (&tag, rest) = self.rest.split_first().ok_or(DecodeError)?;
        self.rest = rest;
        Ok(match tag {
            tag::NONE => Token::None,
            tag::FALSE => Token::Bool(false),
            tag::TRUE => Token::Bool(true),
            tag::INT => {
                let zigzag = self.varint()?;
                Token::Int((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
            }
            tag::BIG => Token::Big(self.bytes()?),
            tag::FLOAT => {
                let (bits, rest) = self.rest.split_first_chunk().ok_or(DecodeError)?;
                self.rest = rest;
                Token::Float(f64::from_bits(u64::from_le_bytes(*bits)))
            }
            tag::TEXT => Token::Text(self.text()?),
            tag::BYTES => Token::Bytes(self.bytes()?),
            tag::LIST => Token::List(self.count()?),
            tag::TUPLE => Token::Tuple(self.count()?),
            tag::DICT => Token::Dict(self.count()?),
            tag::SET => Token::Set(self.count()?),
            tag::FROZEN_SET => Token::FrozenSet(self.count()?),
            tag::OBJECT => Token::Object(self.text()?, self.count()?),
            tag::RECORD => Token::Record(self.text()?),
            tag::MEMBER => Token::Member(self.text()?),
            tag::CONTENT => Token::Content(self.varint()?, self.bytes()?),
            tag::ALIAS => Token::Alias(self.varint()?),
            _ => return Err(DecodeError),
        })
    }

    fn varint(&mut self) -> Result<u64, DecodeError> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let (&byte, rest) = self.rest.split_first().ok_or(DecodeError)?;
            self.rest = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(DecodeError)
    }

    /// Reads a count. Every item takes at least one byte, so a count beyond the remaining input is an error.
    fn count(&mut self) -> Result<usize, DecodeError> {
        usize::try_from(self.varint()?).ok().filter(|it| *it <= self.rest.len()).ok_or(DecodeError)
    }

    fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let len = self.count()?;
        let (bytes, rest) = self.rest.split_at(len);
        self.rest = rest;
        Ok(bytes)
    }

    fn text(&mut self) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.bytes()?).map_err(|_| DecodeError)
    }

    fn name(&mut self) -> Result<&'a str, DecodeError> {
        match self.token()? {
            Token::Text(name) => Ok(name),
            _ => Err(DecodeError),
        }
    }

    /// Skips the next value, including all of its content.
    fn skip(&mut self) -> Result<(), DecodeError> {
        let parts = self.token()?.parts();
        self.descend()?;
        for _ in 0..parts {
            self.skip()?;
        }
        self.depth -= 1;
        Ok(())
    }

    fn descend(&mut self) -> Result<(), DecodeError> {
        // One level of encoding may take two levels of decoding, as for a named tuple.
        self.depth += 1;
        if self.depth <= 2 * MAX_DEPTH + 2 { Ok(()) } else { Err(DecodeError) }
    }
}

pub(super) fn check(bytes: &[u8]) -> Result<(), DecodeError> {
    let mut reader = Reader::new(bytes);
    reader.skip()?;
    if reader.rest.is_empty() { Ok(()) } else { Err(DecodeError) }
}

pub(super) fn decode<'py>(bytes: &[u8], py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
    if room::may_charge() {
        room::charge(decoded_bytes(bytes))?;
    }
    Reader::for_objects(bytes).value(py)
}

/// Estimates the memory of the objects that an encoding stands for.
fn decoded_bytes(bytes: &[u8]) -> usize {
    let mut reader = Reader::new(bytes);
    let size = |token: Token<'_>| if token.parts() > 0 { CONTAINER_BYTES } else { OBJECT_BYTES };
    bytes.len() + std::iter::from_fn(|| reader.token().ok()).map(size).sum::<usize>()
}

pub(super) fn decode_into(bytes: &[u8], object: &Bound<'_, PyAny>) -> PyResult<()> {
    let mut reader = Reader::for_objects(bytes);
    match reader.token()? {
        Token::Object(_, fields) => reader.fields(object, fields),
        _ => Err(DecodeError.into()),
    }
}

pub(super) fn class(bytes: &[u8]) -> Option<&str> {
    match Reader::new(bytes).token() {
        Ok(Token::Object(class, _) | Token::Record(class) | Token::Member(class)) => Some(class),
        _ => None,
    }
}

/// Returns the total size of the `Content` objects in the value, minus the size of their encodings.
pub(super) fn generated_bytes(bytes: &[u8]) -> u64 {
    let (mut reader, mut more) = (Reader::new(bytes), 0);
    while let (false, Ok(token)) = (reader.rest.is_empty(), reader.token()) {
        if let Token::Content(length, encoded) = token {
            more += length.saturating_sub(encoded.len() as u64);
        }
    }
    more
}

pub(super) fn has_aliases(bytes: &[u8]) -> bool {
    let mut reader = Reader::new(bytes);
    bytes.contains(&tag::ALIAS)
        && std::iter::from_fn(|| reader.token().ok()).any(|token| matches!(token, Token::Alias(_)))
}

pub(super) fn items(bytes: &[u8]) -> Option<Vec<Plain>> {
    let mut reader = Reader::new(bytes);
    let Ok(Token::List(n) | Token::Tuple(n)) = reader.token() else { return None };
    let item = |_| {
        let start = reader.rest;
        reader.skip().ok()?;
        let item = &start[..start.len() - reader.rest.len()];
        Some(if item == [tag::NONE] { Plain::default() } else { Plain(item.into()) })
    };
    (0..n).map(item).collect()
}

/// `object.__new__` and similar functions, which build instances without running code of their class.
struct Constructors {
    new_object: Py<PyAny>,
    new_tuple: Py<PyAny>,
    set_attribute: Py<PyAny>,
}

static CONSTRUCTORS: PyOnceLock<Constructors> = PyOnceLock::new();

fn constructors(py: Python<'_>) -> PyResult<&Constructors> {
    CONSTRUCTORS.get_or_try_init(py, || {
        let get = |code| py.eval(code, None, None).map(Bound::unbind);
        Ok(Constructors {
            new_object: get(c_str!("object.__new__"))?,
            new_tuple: get(c_str!("tuple.__new__"))?,
            set_attribute: get(c_str!("object.__setattr__"))?,
        })
    })
}

/// Creates an instance without attributes, and without running code of its class.
pub fn new_object<'py>(py: Python<'py>, class: &Class) -> PyResult<Bound<'py, PyAny>> {
    constructors(py)?.new_object.bind(py).call1((class.object(py)?,))
}

fn known(py: Python<'_>, key: &str) -> PyResult<Arc<Class>> {
    classes::named(py, key).ok_or_else(|| classes::unknown(key))
}

impl Reader<'_> {
    fn value<'py>(&mut self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let start = self.rest;
        Ok(match self.token()? {
            Token::None => py.None().into_bound(py),
            Token::Bool(it) => it.into_pyobject(py)?.to_owned().into_any(),
            Token::Int(it) => it.into_pyobject(py)?.into_any(),
            Token::Float(it) => PyFloat::new(py, it).into_any(),
            Token::Text(it) => PyString::new(py, it).into_any(),
            Token::Bytes(it) => PyBytes::new(py, it).into_any(),
            Token::Big(it) => big(py, it)?,
            Token::Content(_, it) => content::show(py, &content::decode(it).ok_or(DecodeError)?)?,
            Token::Alias(number) => {
                let object = self.objects.as_ref().zip(usize::try_from(number).ok());
                object.and_then(|(objects, number)| objects.get(number)).ok_or(DecodeError)?.bind(py).clone()
            }
            container => {
                self.descend()?;
                let built = self.container(py, container)?;
                self.depth -= 1;
                if let Some(objects) = &mut self.objects
                    && tag::NUMBERED.contains(&start[0])
                {
                    objects.push(built.clone().unbind());
                }
                built
            }
        })
    }

    fn container<'py>(&mut self, py: Python<'py>, token: Token<'_>) -> PyResult<Bound<'py, PyAny>> {
        Ok(match token {
            Token::Dict(n) => {
                let dict = PyDict::new(py);
                for _ in 0..n {
                    let key = self.value(py)?;
                    dict.set_item(key, self.value(py)?)?;
                }
                dict.into_any()
            }
            Token::List(n) => PyList::new(py, self.values(py, n)?)?.into_any(),
            Token::Tuple(n) => PyTuple::new(py, self.values(py, n)?)?.into_any(),
            Token::Set(n) => order::set(py, self.values(py, n)?)?,
            Token::FrozenSet(n) => order::frozen_set(py, self.values(py, n)?)?,
            Token::Object(key, n) => {
                let class = known(py, key)?;
                let object = new_object(py, &class)?;
                match &class.shape {
                    Shape::Dataclass(names) if class.is_own => self.own_fields(&object, names, n)?,
                    _ => self.fields(&object, n)?,
                }
                object
            }
            Token::Record(key) => {
                let items = self.value(py)?;
                constructors(py)?.new_tuple.bind(py).call1((known(py, key)?.object(py)?, items))?
            }
            Token::Member(key) => {
                let class = known(py, key)?;
                let member = self.value(py)?;
                match (&class.shape, member.cast::<PyString>()) {
                    (Shape::Enum, Ok(name)) => class.object(py)?.as_any().get_item(name)?,
                    (Shape::Enum, Err(_)) => class.object(py)?.call1((member,))?,
                    _ => return Err(DecodeError.into()),
                }
            }
            _ => return Err(DecodeError.into()),
        })
    }

    fn values<'py>(&mut self, py: Python<'py>, n: usize) -> PyResult<Vec<Bound<'py, PyAny>>> {
        let mut values = Vec::with_capacity(n.min(1024)); // a damaged count must not reserve much
        for _ in 0..n {
            values.push(self.value(py)?);
        }
        Ok(values)
    }

    fn fields(&mut self, object: &Bound<'_, PyAny>, n: usize) -> PyResult<()> {
        let py = object.py();
        let set_attribute = constructors(py)?.set_attribute.bind(py);
        for _ in 0..n {
            let name = PyString::intern(py, self.name()?);
            set_attribute.call1((object, name, self.value(py)?))?;
        }
        Ok(())
    }

    /// Sets the fields of a dataclass of this package, whose field names are `names`.
    ///
    /// Python completes the fields of a value that is part of a file being loaded, as it does for a pickle. Nodes and
    /// messages are decoded later, and only need that if they lack a field.
    fn own_fields(&mut self, object: &Bound<'_, PyAny>, names: &[Py<PyString>], n: usize) -> PyResult<()> {
        let py = object.py();
        let mut fields = PyDict::new(py);
        for _ in 0..n {
            let name = PyString::intern(py, self.name()?);
            fields.set_item(name, self.value(py)?)?;
        }
        if classes::is_loading() || !names.iter().all(|name| fields.contains(name).unwrap_or(false)) {
            let saved = py.import(intern!(py, "distlab._compat._saved"))?;
            fields =
                saved.call_method1(intern!(py, "stored_fields"), (object.get_type(), fields))?.cast_into()?;
        }
        let set_attribute = constructors(py)?.set_attribute.bind(py);
        fields.iter().try_for_each(|(name, value)| set_attribute.call1((object, name, value)).map(drop))
    }
}

fn big<'py>(py: Python<'py>, bytes: &[u8]) -> PyResult<Bound<'py, PyAny>> {
    let kwargs = PyDict::new(py);
    kwargs.set_item(intern!(py, "signed"), true)?;
    let int = py.get_type::<PyInt>();
    int.call_method(intern!(py, "from_bytes"), (PyBytes::new(py, bytes), "little"), Some(&kwargs))
}

pub(super) fn show(bytes: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    Reader::new(bytes).show(f).unwrap_or_else(|DecodeError| f.write_str("<damaged>"))
}

impl Reader<'_> {
    /// Formats the next value. The outer result reports a corrupt encoding, and the inner one a formatting
    /// error.
    fn show(&mut self, f: &mut fmt::Formatter<'_>) -> Result<fmt::Result, DecodeError> {
        let token = self.token()?;
        self.descend()?;
        let result = match token {
            Token::None => f.write_str("None"),
            Token::Bool(it) => f.write_str(if it { "True" } else { "False" }),
            Token::Int(it) => write!(f, "{it}"),
            Token::Big(it) => write!(f, "<int of {} bytes>", it.len()),
            Token::Float(it) => write!(f, "{it:?}"),
            Token::Text(it) => write!(f, "{it:?}"),
            Token::Bytes(it) => write!(f, "b\"{}\"", it.escape_ascii()),
            Token::Content(_, it) => f.write_str(&content::repr(&content::decode(it).ok_or(DecodeError)?)),
            Token::Alias(_) => f.write_str("<shared>"),
            Token::List(n) => self.show_items(f, "[", n, "]")?,
            Token::Tuple(n) => self.show_items(f, "(", n, if n == 1 { ",)" } else { ")" })?,
            Token::Set(n) => self.show_items(f, "{", n, "}")?,
            Token::FrozenSet(n) => self.show_items(f, "frozenset({", n, "})")?,
            Token::Dict(n) => self.show_pairs(f, "{", n, ": ", "}")?,
            Token::Object(class, n) => self.show_pairs(f, &format!("{}(", short(class)), n, "=", ")")?,
            Token::Record(class) => f.write_str(short(class)).and(self.show(f)?),
            Token::Member(class) => match self.token()? {
                Token::Text(name) => write!(f, "{}.{name}", short(class)),
                Token::Int(value) => write!(f, "{}({value})", short(class)),
                _ => return Err(DecodeError),
            },
        };
        self.depth -= 1;
        Ok(result)
    }

    fn show_items(
        &mut self,
        f: &mut fmt::Formatter<'_>,
        open: &str,
        n: usize,
        close: &str,
    ) -> Result<fmt::Result, DecodeError> {
        let mut result = f.write_str(open);
        for i in 0..n {
            result = result.and_then(|()| f.write_str(if i > 0 { ", " } else { "" }));
            result = result.and(self.show(f)?);
        }
        Ok(result.and_then(|()| f.write_str(close)))
    }

    fn show_pairs(
        &mut self,
        f: &mut fmt::Formatter<'_>,
        open: &str,
        n: usize,
        between: &str,
        close: &str,
    ) -> Result<fmt::Result, DecodeError> {
        let mut result = f.write_str(open);
        for i in 0..n {
            result = result.and_then(|()| f.write_str(if i > 0 { ", " } else { "" }));
            result = match between {
                "=" => result.and(f.write_str(self.name()?)),
                _ => result.and(self.show(f)?),
            };
            result = result.and_then(|()| f.write_str(between)).and(self.show(f)?);
        }
        Ok(result.and_then(|()| f.write_str(close)))
    }
}

/// Returns `Inner` for `module:Outer.Inner`.
fn short(class: &str) -> &str {
    class.rsplit([':', '.']).next().unwrap_or(class)
}

/// The interned names of kinds, each leaked once because serde needs static variant names. All clusters of a
/// process share the table, so a limit would make the kinds of one cluster depend on the clusters before it.
static KINDS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

pub(super) fn kind(bytes: &[u8]) -> &'static str {
    let name = Reader::new(bytes).kind().unwrap_or(Cow::Borrowed("damaged"));
    let mut kinds = KINDS.lock();
    if let Some(known) = kinds.get(&*name) {
        return known;
    }
    let label: &'static str = Box::leak(name.into_owned().into_boxed_str());
    kinds.insert(label);
    label
}

impl<'a> Reader<'a> {
    fn kind(&mut self) -> Result<Cow<'a, str>, DecodeError> {
        Ok(match self.token()? {
            Token::None => "None".into(),
            Token::Bool(_) => "bool".into(),
            Token::Int(_) | Token::Big(_) => "int".into(),
            Token::Float(_) => "float".into(),
            Token::Text(it) => word(it).unwrap_or("str").into(),
            Token::Bytes(_) => "bytes".into(),
            Token::Content(..) => "content".into(),
            Token::Alias(_) => return Err(DecodeError),
            Token::Set(_) | Token::FrozenSet(_) => "set".into(),
            Token::List(n) => self.kind_of_first(n)?.unwrap_or("list").into(),
            Token::Tuple(n) => self.kind_of_first(n)?.unwrap_or("tuple").into(),
            Token::Dict(n) => self.kind_of_dict(n)?.into(),
            Token::Object(class, _) | Token::Record(class) => short(class).into(),
            Token::Member(class) => match self.token()? {
                Token::Text(name) => format!("{}.{name}", short(class)).into(),
                _ => short(class).into(),
            },
        })
    }

    fn kind_of_first(&mut self, n: usize) -> Result<Option<&'a str>, DecodeError> {
        Ok(match n {
            0 => None,
            _ => match self.token()? {
                Token::Text(it) => word(it),
                _ => None,
            },
        })
    }

    /// Returns the kind of a dict: the value of its key `kind`, `type` or `op`, or else its only key.
    fn kind_of_dict(&mut self, n: usize) -> Result<&'a str, DecodeError> {
        let mut only = None;
        for _ in 0..n {
            let Some(key) = self.word_or_skip()? else {
                self.skip()?;
                continue;
            };
            if matches!(key, "kind" | "type" | "op") {
                if let Some(kind) = self.word_or_skip()? {
                    return Ok(kind);
                }
            } else {
                only = Some(key);
                self.skip()?;
            }
        }
        Ok(only.filter(|_| n == 1).unwrap_or("dict"))
    }

    fn word_or_skip(&mut self) -> Result<Option<&'a str>, DecodeError> {
        let start = self.rest;
        match self.token()? {
            Token::Text(it) => Ok(word(it)),
            _ => {
                self.rest = start;
                self.skip().map(|()| None)
            }
        }
    }
}

pub(super) fn first_text<'a>(bytes: &'a [u8], is_avoided: &dyn Fn(&str) -> bool) -> Option<&'a str> {
    let (mut reader, mut avoided) = (Reader::new(bytes), None);
    let count = match reader.token().ok()? {
        Token::Text(text) => return Some(text),
        Token::List(count) | Token::Tuple(count) => count,
        _ => return None,
    };
    for _ in 0..count {
        match reader.token().ok()? {
            Token::Text(text) if is_avoided(text) => avoided = avoided.or(Some(text)),
            Token::Text(text) => return Some(text),
            Token::Member(_) => match reader.token().ok()? {
                Token::Text(name) => return Some(name),
                _ => break,
            },
            other => (0..other.parts()).try_for_each(|_| reader.skip()).ok()?,
        }
    }
    avoided
}

/// Returns `it` if it is suitable as a label: 1 to 40 bytes of letters, digits, `_`, `-` or `.`.
fn word(it: &str) -> Option<&str> {
    let fit = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    (!it.is_empty() && it.len() <= 40 && it.chars().all(fit)).then_some(it)
}

pub(super) fn value(bytes: &[u8]) -> Value {
    Reader::new(bytes).history_value().unwrap_or_default()
}

impl Reader<'_> {
    fn history_value(&mut self) -> Result<Value, DecodeError> {
        let start = self.rest;
        let n = match self.token()? {
            Token::None => return Ok(Value::Null),
            Token::Bool(it) => return Ok(it.into()),
            Token::Int(it) => return Ok(it.into()),
            Token::Text(it) => return Ok(it.into()),
            Token::List(n) | Token::Tuple(n) => n,
            _ => {
                self.rest = start;
                self.skip()?;
                let text = format!("{:?}", Plain(start[..start.len() - self.rest.len()].into()));
                return Ok(text.as_str().into());
            }
        };
        self.descend()?;
        let items: Result<Value, DecodeError> =
            (0..n).map(|_| self.history_value()).collect::<Result<Vec<_>, _>>().map(Value::from_iter);
        self.depth -= 1;
        items
    }
}

pub(super) fn is_mutable(bytes: &[u8]) -> bool {
    let mut reader = Reader::new(bytes);
    let mut tags = std::iter::from_fn(|| reader.rest.first().copied().filter(|_| reader.token().is_ok()));
    tags.any(|tag| tag::NUMBERED.contains(&tag))
}

pub(super) fn comparable(bytes: &[u8]) -> Value {
    Reader::new(bytes).comparable().unwrap_or_default()
}

impl Reader<'_> {
    fn comparable(&mut self) -> Result<Value, DecodeError> {
        let token = self.token()?;
        self.descend()?;
        let mut parts = (0..token.parts()).map(|_| self.comparable()).collect::<Result<Vec<_>, _>>()?;
        self.depth -= 1;
        let by_key = |parts: &[Value]| {
            let mut pairs: Vec<_> = parts.chunks(2).collect();
            pairs.sort_unstable();
            pairs.concat()
        };
        Ok(match token {
            Token::None => Value::Null,
            Token::Bool(it) => it.into(),
            Token::Int(it) => it.into(),
            Token::Float(it) if it.fract() == 0.0 && it.abs() < i64::MAX as f64 => (it as i64).into(),
            Token::Float(it) => Value::float(it),
            Token::Text(it) => it.into(),
            Token::Big(it) => Value::from_iter(["int".into(), Value::encoded(it)]),
            Token::Bytes(it) | Token::Content(_, it) => Value::encoded(it),
            Token::List(_) | Token::Tuple(_) => Value::from_iter(parts),
            Token::Set(_) | Token::FrozenSet(_) => {
                parts.sort_unstable();
                Value::container(Container::Set, parts)
            }
            Token::Dict(_) => Value::container(Container::Dict, by_key(&parts)),
            Token::Object(class, _) | Token::Member(class) => {
                [short(class).into()].into_iter().chain(by_key(&parts)).collect()
            }
            Token::Record(_) => parts.pop().unwrap_or_default(),
            Token::Alias(_) => return Err(DecodeError),
        })
    }
}
