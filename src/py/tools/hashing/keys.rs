//! Conversion of keys from Python: single keys, numpy arrays and lists.
use distlab_hashing::ring::{Key, Keys};
use distlab_py_convert::errors::{bad_type, bad_value};
use numpy::{PyReadonlyArray1, PyUntypedArrayMethods};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyInt, PyList, PyString};

/// Number of keys processed between two checks for Ctrl-C.
pub const CHUNK: usize = 1 << 13;

/// Maximum number of steps, such as hash computations, between two checks for Ctrl-C.
const CHUNK_STEPS: usize = 1 << 23;

const KINDS: &str = "int, str, bytes, bytearray or uuid.UUID";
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
    pub fn len(&self) -> usize {
        match self {
            Self::Ints(it, _) => it.len(),
            Self::Fixed(it, width) => it.len().checked_div(*width).unwrap_or(0),
            Self::Wide(it, width) => it.len().checked_div(*width).unwrap_or(0),
            Self::List(it) => it.len(),
        }
    }

    /// Calls `with` once with all keys, with the GIL released.
    pub fn whole<T: Send>(&self, py: Python<'py>, with: impl FnOnce(&Keys<'_>) -> T + Send) -> PyResult<T> {
        let mut buffer = KeyBuffer::default();
        Ok(match self {
            Self::Ints(it, signed) => {
                let keys = Keys::Ints { bits: it.as_slice()?, signed: *signed };
                py.detach(|| with(&keys))
            }
            Self::Fixed(it, width) => {
                let keys = Keys::Fixed { data: it.as_slice()?, width: *width };
                py.detach(|| with(&keys))
            }
            Self::Wide(it, width) => {
                let keys = Keys::Wide { data: it.as_slice()?, width: *width };
                py.detach(|| with(&keys))
            }
            Self::List(list) => {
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
        to_py_err: impl Fn(Python<'py>, E) -> PyErr,
    ) -> PyResult<()> {
        self.costly_chunks(py, 1, each, to_py_err)
    }

    /// Like [`Self::chunks`], with smaller chunks if each key takes many `steps`.
    pub fn costly_chunks<E: Send>(
        &self,
        py: Python<'py>,
        steps: usize,
        mut each: impl FnMut(&Keys<'_>, usize, usize, usize) -> Result<(), E> + Send,
        to_py_err: impl Fn(Python<'py>, E) -> PyErr,
    ) -> PyResult<()> {
        let (total, chunk) = (self.len(), (CHUNK_STEPS / steps.max(1)).clamp(1, CHUNK));
        let mut buffer = KeyBuffer::default();
        for at in (0..total).step_by(chunk) {
            let to = total.min(at + chunk);
            let done = match self {
                Self::Ints(it, signed) => {
                    let keys = Keys::Ints { bits: it.as_slice()?, signed: *signed };
                    py.detach(|| each(&keys, at, to, at))
                }
                Self::Fixed(it, width) => {
                    let keys = Keys::Fixed { data: it.as_slice()?, width: *width };
                    py.detach(|| each(&keys, at, to, at))
                }
                Self::Wide(it, width) => {
                    let keys = Keys::Wide { data: it.as_slice()?, width: *width };
                    py.detach(|| each(&keys, at, to, at))
                }
                Self::List(list) => {
                    buffer.read(list, at, to)?;
                    let buffer = &buffer;
                    py.detach(|| buffer.with(|keys| each(keys, 0, to - at, at)))
                }
            };
            done.map_err(|it| to_py_err(py, it))?;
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
    integers: Vec<(usize, Number)>,
}

#[derive(Clone, Copy)]
enum Number {
    Small { bits: u64, negative: bool },
    Large(u128),
}

impl KeyBuffer {
    fn read(&mut self, list: &Bound<'_, PyList>, from: usize, to: usize) -> PyResult<()> {
        self.data.clear();
        self.ends.clear();
        self.integers.clear();
        for i in from..to {
            let item = list.get_item(i)?;
            self.push(&item, || format!("keys[{i}]"))?;
        }
        Ok(())
    }

    #[inline]
    fn push(&mut self, item: &Bound<'_, PyAny>, parameter: impl Fn() -> String) -> PyResult<()> {
        if let Ok(text) = item.cast::<PyString>() {
            match text.to_str() {
                Ok(it) => self.data.extend_from_slice(it.as_bytes()),
                // The string has lone surrogates, which strict UTF-8 cannot encode.
                Err(_) => {
                    let bytes = item.call_method1("encode", ("utf-8", "surrogatepass"))?;
                    self.data.extend_from_slice(bytes.cast::<PyBytes>()?.as_bytes());
                }
            }
        } else if let Ok(bytes) = item.cast::<PyBytes>() {
            self.data.extend_from_slice(bytes.as_bytes());
        } else if let Some(number) = number(item, &parameter)? {
            self.integers.push((self.ends.len(), number));
        } else if let Ok(bytes) = item.cast::<PyByteArray>() {
            self.data.extend(bytes.to_vec());
        } else {
            let uuid = item.py().import("uuid")?.getattr("UUID")?;
            if !item.is_instance(&uuid)? {
                return Err(bad_type(&parameter(), item, KINDS));
            }
            self.data.extend_from_slice(item.getattr("bytes")?.cast::<PyBytes>()?.as_bytes());
        }
        self.ends.push(self.data.len());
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
            match numbers.next_if(|(at, _)| *at == i) {
                Some((_, Number::Small { bits, negative })) => Key::Int { bits: *bits, negative: *negative },
                Some((_, Number::Large(bits))) => Key::Large(*bits),
                None => Key::Bytes(bytes),
            }
        };
        let keys: Vec<Key<'_>> = self.ends.iter().enumerate().map(key).collect();
        each(&Keys::Mixed(&keys))
    }
}

fn number(item: &Bound<'_, PyAny>, parameter: impl Fn() -> String) -> PyResult<Option<Number>> {
    if item.is_instance_of::<PyBool>() {
        return Err(bad_type(&parameter(), item, KINDS));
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
        return Ok(Some(Number::Small { bits, negative: false }));
    }
    if let Ok(it) = index.extract::<i64>() {
        return Ok(Some(Number::Small { bits: it as u64, negative: true }));
    }
    let large = index.extract::<u128>().map_err(|_| bad_value(&parameter(), item, INTEGERS))?;
    Ok(Some(Number::Large(large)))
}

/// Converts one Python key and calls `with` with it.
pub fn with_key<T>(key: &Bound<'_, PyAny>, with: impl FnOnce(Key<'_>) -> T) -> PyResult<T> {
    if let Ok(text) = key.cast::<PyString>()
        && let Ok(text) = text.to_str()
    {
        return Ok(with(Key::Bytes(text.as_bytes())));
    }
    if let Ok(bytes) = key.cast::<PyBytes>() {
        return Ok(with(Key::Bytes(bytes.as_bytes())));
    }
    let mut buffer = KeyBuffer::default();
    buffer.push(key, || "key".to_owned())?;
    Ok(buffer.with(|keys| match keys {
        Keys::Mixed(keys) => with(keys[0]),
        _ => with(Key::Bytes(&buffer.data)),
    }))
}
