//! Conversion of a Merkle tree's keys and values between Python and Rust.
use distlab_hashing::merkle::{Form, Key, Value};
use distlab_hashing::ring::{Key as RingKey, Keys};
use distlab_py_convert::errors::{bad_type, bad_value};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyFloat, PyInt, PyList, PyString};

use super::super::keys::Column;

const KEYS: &str = "int, str, bytes, bytearray or uuid.UUID";
const VALUES: &str = "int, float, str, bytes, bytearray or uuid.UUID";
const INTEGERS: &str = "an integer from -2^63 to 2^128 - 1";

/// Type tags of values; see [`Value::sort`].
const BYTES: u8 = 0;
const NATURAL: u8 = 1;
const NEGATIVE: u8 = 2;
const LARGE: u8 = 3;
const FLOAT: u8 = 4;

/// Converts `item` to an integer key, or returns `None` if it is not an integer.
fn integer(item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String, kinds: &str) -> PyResult<Option<Key>> {
    if item.is_instance_of::<PyBool>() {
        return Err(bad_type(&parameter(), item, kinds));
    }
    let index = match item.cast::<PyInt>() {
        Ok(it) => it.clone(),
        // For example, a numpy integer.
        Err(_) => match item.call_method0("__index__").map(Bound::cast_into::<PyInt>) {
            Ok(Ok(it)) => it,
            _ => return Ok(None),
        },
    };
    if let Ok(it) = index.extract::<u64>() {
        return Ok(Some(it.into()));
    }
    if let Ok(it) = index.extract::<i64>() {
        return Ok(Some(it.into()));
    }
    let large = index.extract::<u128>().map_err(|_| bad_value(&parameter(), item, INTEGERS))?;
    Ok(Some(Key::large(large)))
}

/// Calls `with` with the bytes and the original type of a string, bytes, bytearray or UUID. Returns `None`
/// for other types.
fn bytes<T>(item: &Bound<'_, PyAny>, with: impl FnOnce(&[u8], Form) -> T) -> PyResult<Option<T>> {
    if let Ok(text) = item.cast::<PyString>() {
        return Ok(Some(match text.to_str() {
            Ok(it) => with(it.as_bytes(), Form::Text),
            // The string has lone surrogates, which strict UTF-8 cannot encode.
            Err(_) => {
                let bytes = item.call_method1("encode", ("utf-8", "surrogatepass"))?;
                with(bytes.cast::<PyBytes>()?.as_bytes(), Form::Text)
            }
        }));
    }
    if let Ok(bytes) = item.cast::<PyBytes>() {
        return Ok(Some(with(bytes.as_bytes(), Form::Raw)));
    }
    if let Ok(bytes) = item.cast::<PyByteArray>() {
        return Ok(Some(with(&bytes.to_vec(), Form::Raw)));
    }
    if item.is_instance(&item.py().import("uuid")?.getattr("UUID")?)? {
        return Ok(Some(with(item.getattr("bytes")?.cast::<PyBytes>()?.as_bytes(), Form::Uuid)));
    }
    Ok(None)
}

/// Converts a Python object to a key. `parameter` gives its name for error messages.
pub fn key(item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String) -> PyResult<Key> {
    // Check the cheap types first. The check for a UUID needs an import, so it comes last.
    if !(item.is_instance_of::<PyString>() || item.is_instance_of::<PyBytes>())
        && let Some(key) = integer(item, parameter, KEYS)?
    {
        return Ok(key);
    }
    let key = bytes(item, |bytes, form| Key::Bytes(bytes.into(), form))?;
    key.ok_or_else(|| bad_type(&parameter(), item, KEYS))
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

    fn push_key(&mut self, key: &Key) {
        let sort = match key {
            Key::Bytes(..) => BYTES,
            Key::Natural(_) => NATURAL,
            Key::Negative(_) => NEGATIVE,
            Key::Large(..) => LARGE,
        };
        key.with_bytes(|_, bytes| self.push(sort, bytes));
    }

    /// Encodes and appends one Python value. `parameter` gives its name for error messages.
    pub fn read(&mut self, item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String) -> PyResult<()> {
        if let Ok(float) = item.cast::<PyFloat>() {
            self.push(FLOAT, &float.value().to_le_bytes());
            return Ok(());
        }
        if !(item.is_instance_of::<PyString>() || item.is_instance_of::<PyBytes>())
            && let Some(number) = integer(item, parameter, VALUES)?
        {
            self.push_key(&number);
            return Ok(());
        }
        let done = bytes(item, |bytes, _| self.push(BYTES, bytes))?;
        done.ok_or_else(|| bad_type(&parameter(), item, VALUES))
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
        match as_keys(&self.values)? {
            None => {
                let Column::List(list) = &self.values else { return Ok(()) };
                for i in from..to {
                    values.read(&list.get_item(i)?, &|| format!("values[{i}]"))?;
                }
            }
            Some(column) => column.visit(from, to - from, |value| match value {
                RingKey::Bytes(bytes) => values.push(BYTES, bytes),
                RingKey::Int { bits, .. } if self.floats => values.push(FLOAT, &bits.to_le_bytes()),
                RingKey::Int { bits, negative } => {
                    values.push(if negative { NEGATIVE } else { NATURAL }, &bits.to_le_bytes());
                }
                RingKey::Large(bits) => values.push(LARGE, &bits.to_le_bytes()),
            }),
        }
        Ok(())
    }
}

/// Borrows a numpy column as [`Keys`]. Returns `None` for a list of objects.
fn as_keys<'a>(column: &'a Column<'_>) -> PyResult<Option<Keys<'a>>> {
    Ok(match column {
        Column::Ints(it, signed) => Some(Keys::Ints { bits: it.as_slice()?, signed: *signed }),
        Column::Fixed(it, width) => Some(Keys::Fixed { data: it.as_slice()?, width: *width }),
        Column::Wide(it, width) => Some(Keys::Wide { data: it.as_slice()?, width: *width }),
        Column::List(_) => None,
    })
}

/// Replaces the contents of `keys` with the keys `from..to` of `column`.
pub fn read_keys(column: &Column<'_>, from: usize, to: usize, keys: &mut Vec<Key>) -> PyResult<()> {
    keys.clear();
    let form = if matches!(column, Column::Wide(..)) { Form::Text } else { Form::Raw };
    match as_keys(column)? {
        None => {
            let Column::List(list) = column else { return Ok(()) };
            for i in from..to {
                keys.push(key(&list.get_item(i)?, &|| format!("keys[{i}]"))?);
            }
        }
        Some(column) => column.visit(from, to - from, |it| {
            keys.push(match it {
                RingKey::Bytes(bytes) => Key::Bytes(bytes.into(), form),
                RingKey::Int { bits, negative: true } => Key::Negative(bits as i64),
                RingKey::Int { bits, .. } => Key::Natural(bits),
                RingKey::Large(bits) => Key::large(bits),
            });
        }),
    }
    Ok(())
}
