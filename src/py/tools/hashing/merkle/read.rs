//! Conversion of a Merkle tree's keys and values between Python and Rust.
use distlab_hashing::merkle::{Form, Key, Value};
use distlab_hashing::ring::Key as RingKey;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyFloat, PyList, PyString};

use super::super::keys::{Column, Contents, KINDS, read_key};

const VALUES: &str = "int, float, str, bytes, bytearray or uuid.UUID";

/// Type tags of values; see [`Value::sort`].
const BYTES: u8 = 0;
const NATURAL: u8 = 1;
const NEGATIVE: u8 = 2;
const LARGE: u8 = 3;
const FLOAT: u8 = 4;

/// Converts a key of a ring to a key of a tree. `form` is the original type if the key has bytes.
fn tree_key(key: RingKey<'_>, form: Form) -> Key {
    match key {
        RingKey::Bytes(bytes) => Key::Bytes(bytes.into(), form),
        RingKey::Int { bits, negative: true } => Key::Negative(bits as i64),
        RingKey::Int { bits, .. } => Key::Natural(bits),
        RingKey::Large(bits) => Key::large(bits),
    }
}

/// Converts a Python object to a key. `parameter` gives its name for error messages.
pub fn key(item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String) -> PyResult<Key> {
    read_key(item, parameter, KINDS, tree_key)
}

/// Converts a key to a Python object of its original type.
pub fn key_to_py<'py>(py: Python<'py>, key: &Key) -> PyResult<Bound<'py, PyAny>> {
    Ok(match key {
        Key::Negative(it) => it.into_pyobject(py)?.into_any(),
        Key::Natural(it) => it.into_pyobject(py)?.into_any(),
        Key::Large(high, low) => (u128::from(*high) << 64 | u128::from(*low)).into_pyobject(py)?.into_any(),
        Key::Bytes(bytes, Form::Raw) => PyBytes::new(py, bytes).into_any(),
        Key::Bytes(bytes, Form::Text) => match str::from_utf8(bytes) {
            Ok(it) => PyString::new(py, it).into_any(),
            Err(_) => PyBytes::new(py, bytes).call_method1("decode", ("utf-8", "surrogatepass"))?,
        },
        Key::Bytes(bytes, Form::Uuid) => {
            let raw = PyBytes::new(py, bytes);
            py.import("uuid")?.getattr("UUID")?.call1((py.None(), raw))?
        }
    })
}

/// Converts keys to a Python list.
pub fn keys_to_py<'py>(py: Python<'py>, keys: &[Key]) -> PyResult<Bound<'py, PyList>> {
    let keys: Vec<_> = keys.iter().map(|it| key_to_py(py, it)).collect::<PyResult<_>>()?;
    PyList::new(py, keys)
}

/// Encoded values in one buffer, each with its end offset and type tag.
#[derive(Default)]
pub struct Values {
    data: Vec<u8>,
    ends: Vec<(usize, u8)>,
}

impl Values {
    fn push(&mut self, sort: u8, bytes: &[u8]) {
        self.data.extend_from_slice(bytes);
        self.ends.push((self.data.len(), sort));
    }

    fn push_key(&mut self, key: RingKey<'_>) {
        match key {
            RingKey::Bytes(bytes) => self.push(BYTES, bytes),
            RingKey::Int { bits, negative: true } => self.push(NEGATIVE, &bits.to_le_bytes()),
            RingKey::Int { bits, .. } => self.push(NATURAL, &bits.to_le_bytes()),
            RingKey::Large(bits) => self.push(LARGE, &bits.to_le_bytes()),
        }
    }

    /// Encodes and appends one Python value. `parameter` gives its name for error messages.
    pub fn read(&mut self, item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String) -> PyResult<()> {
        if let Ok(float) = item.cast::<PyFloat>() {
            self.push(FLOAT, &float.value().to_le_bytes());
            return Ok(());
        }
        read_key(item, parameter, VALUES, |key, _| self.push_key(key))
    }

    fn clear(&mut self) {
        self.data.clear();
        self.ends.clear();
    }

    /// Iterates over the values in insertion order.
    pub fn iter(&self) -> impl Iterator<Item = Value<'_>> {
        let mut start = 0;
        self.ends.iter().map(move |(end, sort)| {
            let bytes = &self.data[start..*end];
            start = *end;
            Value { sort: *sort, bytes }
        })
    }
}

/// Columns of keys and values, read in chunks.
pub struct Columns<'py> {
    keys: Column<'py>,
    values: Column<'py>,
    /// `true` if the integers in `values` are the bit patterns of `f64` numbers.
    floats: bool,
}

/// A chunk of key-value pairs.
#[derive(Default)]
pub struct Chunk {
    /// The keys of the pairs, in input order.
    pub keys: Vec<Key>,
    /// The value of each key.
    pub values: Values,
}

/// A column as Python passes it: `(kind, data, width)`.
pub type RawColumn<'py> = (String, Bound<'py, PyAny>, usize);

impl<'py> Columns<'py> {
    /// Borrows the two columns that Python prepared.
    pub fn new(keys: &RawColumn<'py>, values: &RawColumn<'py>) -> PyResult<Self> {
        let floats = values.0 == "float";
        let kind = if floats { "uint" } else { &values.0 };
        let keys = Column::new(&keys.0, &keys.1, keys.2)?;
        Ok(Self { keys, values: Column::new(kind, &values.1, values.2)?, floats })
    }

    /// Returns the number of keys and the number of values.
    pub fn lengths(&self) -> (usize, usize) {
        (self.keys.len(), self.values.len())
    }

    /// Replaces the contents of `chunk` with the pairs `from..to`.
    pub fn read(&self, from: usize, to: usize, chunk: &mut Chunk) -> PyResult<()> {
        read_keys(&self.keys, from, to, &mut chunk.keys)?;
        let values = &mut chunk.values;
        values.clear();
        match self.values.contents()? {
            Contents::List(list) => {
                for i in from..to {
                    values.read(&list.get_item(i)?, &|| format!("values[{i}]"))?;
                }
            }
            Contents::Array(column) => column.visit(from, to - from, |value| match value {
                RingKey::Int { bits, .. } if self.floats => values.push(FLOAT, &bits.to_le_bytes()),
                _ => values.push_key(value),
            }),
        }
        Ok(())
    }
}

/// Replaces the contents of `keys` with the keys `from..to` of `column`.
pub fn read_keys(column: &Column<'_>, from: usize, to: usize, keys: &mut Vec<Key>) -> PyResult<()> {
    keys.clear();
    let form = if matches!(column, Column::Wide(..)) { Form::Text } else { Form::Raw };
    match column.contents()? {
        Contents::List(list) => {
            for i in from..to {
                keys.push(key(&list.get_item(i)?, &|| format!("keys[{i}]"))?);
            }
        }
        Contents::Array(column) => column.visit(from, to - from, |key| keys.push(tree_key(key, form))),
    }
    Ok(())
}
