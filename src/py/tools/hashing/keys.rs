//! Conversion of keys from Python: single keys, numpy arrays and lists.
use distlab_hashing::merkle::Form;
use distlab_hashing::ring::{Key, Keys};
use distlab_py_convert::errors::{bad_type, bad_value};
use numpy::{PyReadonlyArray1, PyUntypedArrayMethods};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyInt, PyList, PyString};

/// Number of keys processed between two checks for Ctrl-C.
pub const CHUNK: usize = 1 << 13;

/// Maximum number of steps, such as hash computations, between two checks for Ctrl-C.
const CHUNK_STEPS: usize = 1 << 23;

pub const KINDS: &str = "int, str, bytes, bytearray or uuid.UUID";
const INTEGERS: &str = "an integer from -2^63 to 2^128 - 1";

/// A column of keys, which `distlab.hashing` passes as `(kind, data, width)`.
pub enum Column<'py> {
    /// 64-bit integers, and whether they are signed.
    Ints(PyReadonlyArray1<'py, u64>, bool),
    /// Fixed-width byte strings, and their width.
    Fixed(PyReadonlyArray1<'py, u8>, usize),
    /// Fixed-width strings of code points, and their width.
    Wide(PyReadonlyArray1<'py, u32>, usize),
    /// A list of Python objects.
    List(Bound<'py, PyList>),
}

/// The keys of a [`Column`]. Those of an array can be read without the GIL.
pub enum Contents<'a, 'py> {
    Array(Keys<'a>),
    List(&'a Bound<'py, PyList>),
}

impl<'py> FromPyObject<'_, 'py> for Column<'py> {
    type Error = PyErr;

    fn extract(column: Borrowed<'_, 'py, PyAny>) -> PyResult<Self> {
        let (kind, data, width): (String, Bound<'py, PyAny>, usize) = column.extract()?;
        Self::new(&kind, &data, width)
    }
}

impl<'py> Column<'py> {
    /// Borrows a column from the `(kind, data, width)` form that Python prepares.
    pub fn new(kind: &str, data: &Bound<'py, PyAny>, width: usize) -> PyResult<Self> {
        match kind {
            "uint" => Ok(Self::Ints(data.extract()?, false)),
            "int" => Ok(Self::Ints(data.extract()?, true)),
            "bytes" => Ok(Self::Fixed(data.extract()?, width)),
            "text" => Ok(Self::Wide(data.extract()?, width)),
            _ => Ok(Self::List(data.cast::<PyList>().map_err(|_| bad_type("keys", data, KINDS))?.clone())),
        }
    }

    /// Returns the number of keys.
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Ints(it, _) => it.len(),
            Self::Fixed(it, width) => it.len().checked_div(*width).unwrap_or(0),
            Self::Wide(it, width) => it.len().checked_div(*width).unwrap_or(0),
            Self::List(it) => it.len(),
        }
    }

    /// Borrows the keys of an array, or the list of objects.
    pub fn contents(&self) -> PyResult<Contents<'_, 'py>> {
        Ok(Contents::Array(match self {
            Self::Ints(array, signed) => Keys::Ints { bits: array.as_slice()?, signed: *signed },
            Self::Fixed(array, width) => Keys::Fixed { data: array.as_slice()?, width: *width },
            Self::Wide(array, width) => Keys::Wide { data: array.as_slice()?, width: *width },
            Self::List(list) => return Ok(Contents::List(list)),
        }))
    }

    /// Calls `with` once with all keys, with the GIL released.
    pub fn whole<T: Send>(&self, py: Python<'py>, with: impl FnOnce(&Keys<'_>) -> T + Send) -> PyResult<T> {
        let mut buffer = KeyBuffer::default();
        Ok(match self.contents()? {
            Contents::Array(keys) => py.detach(|| with(&keys)),
            Contents::List(list) => {
                buffer.read(list, 0, list.len())?;
                py.detach(|| buffer.with(with))
            }
        })
    }

    /// Calls `each` for one chunk of keys at a time with the GIL released, and checks for Ctrl-C between
    /// chunks.
    ///
    /// In `each(keys, from, to, at)`, the chunk is `from..to` of `keys`, and `at` is the index of its first
    /// key in the whole column.
    pub fn chunks<E: Send>(
        &self,
        py: Python<'py>,
        each: impl FnMut(&Keys<'_>, usize, usize, usize) -> Result<(), E> + Send,
        to_py_err: impl Fn(E) -> PyErr,
    ) -> PyResult<()> {
        self.costly_chunks(py, 1, each, to_py_err)
    }

    /// Like [`Self::chunks`], with smaller chunks if each key takes many `steps`.
    pub fn costly_chunks<E: Send>(
        &self,
        py: Python<'py>,
        steps: usize,
        mut each: impl FnMut(&Keys<'_>, usize, usize, usize) -> Result<(), E> + Send,
        to_py_err: impl Fn(E) -> PyErr,
    ) -> PyResult<()> {
        let (total, chunk) = (self.len(), (CHUNK_STEPS / steps.max(1)).clamp(1, CHUNK));
        let mut buffer = KeyBuffer::default();
        for at in (0..total).step_by(chunk) {
            let to = total.min(at + chunk);
            let done = match self.contents()? {
                Contents::Array(keys) => py.detach(|| each(&keys, at, to, at)),
                Contents::List(list) => {
                    buffer.read(list, at, to)?;
                    let buffer = &buffer;
                    py.detach(|| buffer.with(|keys| each(keys, 0, to - at, at)))
                }
            };
            done.map_err(&to_py_err)?;
            py.check_signals()?;
        }
        Ok(())
    }
}

/// Keys copied out of a Python list, so that they can be used without the GIL.
#[derive(Default)]
struct KeyBuffer {
    data: Vec<u8>,
    ends: Vec<usize>,
    /// The integer keys, with their indices. Empty if all keys are text or bytes.
    integers: Vec<(usize, Key<'static>)>,
}

impl KeyBuffer {
    fn read(&mut self, list: &Bound<'_, PyList>, from: usize, to: usize) -> PyResult<()> {
        self.data.clear();
        self.ends.clear();
        self.integers.clear();
        for i in from..to {
            let item = list.get_item(i)?;
            read_key(&item, &|| format!("keys[{i}]"), KINDS, |key, _| match key {
                Key::Bytes(bytes) => self.data.extend_from_slice(bytes),
                Key::Int { bits, negative } => self.integers.push((i - from, Key::Int { bits, negative })),
                Key::Large(bits) => self.integers.push((i - from, Key::Large(bits))),
            })?;
            self.ends.push(self.data.len());
        }
        Ok(())
    }

    fn with<T>(&self, each: impl FnOnce(&Keys<'_>) -> T) -> T {
        if self.integers.is_empty() {
            return each(&Keys::Texts { data: &self.data, ends: &self.ends });
        }
        let mut numbers = self.integers.iter().peekable();
        let mut start = 0;
        let key = |(i, end): (usize, &usize)| {
            let bytes = &self.data[start..*end];
            start = *end;
            numbers.next_if(|(at, _)| *at == i).map_or(Key::Bytes(bytes), |(_, integer)| *integer)
        };
        let keys: Vec<Key<'_>> = self.ends.iter().enumerate().map(key).collect();
        each(&Keys::Mixed(&keys))
    }
}

/// Calls `with` with a Python object as a key, and its original type. `parameter` and `kinds` are for errors.
#[inline]
pub fn read_key<T>(
    item: &Bound<'_, PyAny>,
    parameter: &dyn Fn() -> String,
    kinds: &str,
    with: impl FnOnce(Key<'_>, Form) -> T,
) -> PyResult<T> {
    // Check the cheap types first. The check for a UUID needs an import, so it comes last.
    Ok(if let Ok(text) = item.cast::<PyString>() {
        match text.to_str() {
            Ok(text) => with(Key::Bytes(text.as_bytes()), Form::Text),
            // The string has lone surrogates, which strict UTF-8 cannot encode.
            Err(_) => {
                let bytes = item.call_method1("encode", ("utf-8", "surrogatepass"))?;
                with(Key::Bytes(bytes.cast::<PyBytes>()?.as_bytes()), Form::Text)
            }
        }
    } else if let Ok(bytes) = item.cast::<PyBytes>() {
        with(Key::Bytes(bytes.as_bytes()), Form::Raw)
    } else if let Some(integer) = integer(item, parameter)? {
        with(integer, Form::Raw)
    } else if let Ok(bytes) = item.cast::<PyByteArray>() {
        with(Key::Bytes(&bytes.to_vec()), Form::Raw)
    } else if item.is_instance(&item.py().import("uuid")?.getattr("UUID")?)? {
        with(Key::Bytes(item.getattr("bytes")?.cast::<PyBytes>()?.as_bytes()), Form::Uuid)
    } else {
        return Err(bad_type(&parameter(), item, kinds));
    })
}

/// Converts `item` to an integer key, or returns `None` if it is a bool or no integer.
fn integer(item: &Bound<'_, PyAny>, parameter: &dyn Fn() -> String) -> PyResult<Option<Key<'static>>> {
    if item.is_instance_of::<PyBool>() {
        return Ok(None);
    }
    let index = match item.cast::<PyInt>() {
        Ok(it) => it.clone(),
        // For example, a numpy integer.
        Err(_) => match item.call_method0("__index__").map(Bound::cast_into::<PyInt>) {
            Ok(Ok(it)) => it,
            _ => return Ok(None),
        },
    };
    // Try `u64` first: most keys are non-negative, and each failed extraction costs a Python exception.
    if let Ok(bits) = index.extract::<u64>() {
        return Ok(Some(Key::Int { bits, negative: false }));
    }
    if let Ok(it) = index.extract::<i64>() {
        return Ok(Some(Key::Int { bits: it as u64, negative: true }));
    }
    let large = index.extract::<u128>().map_err(|_| bad_value(&parameter(), item, INTEGERS))?;
    Ok(Some(Key::Large(large)))
}

/// Converts one Python key and calls `with` with it.
pub fn with_key<T>(key: &Bound<'_, PyAny>, with: impl FnOnce(Key<'_>) -> T) -> PyResult<T> {
    read_key(key, &|| "key".to_owned(), KINDS, |key, _| with(key))
}
