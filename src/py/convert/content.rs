//! The Python class `Content`, for file contents. A `bytes` object is wrapped without copying, and converts
//! back to the same object.
use std::sync::Arc;

use distlab_components::content::{Content, MAX_LEN};
use distlab_data::side_table;
use pyo3::basic::CompareOp;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::{PyBytes, PyMemoryView, PySlice, PyString, PyType};

use super::errors::class::{ParameterError, ParameterTypeError};
use super::errors::{bad_type, bad_value};
use super::saved;

const KIND: &str = "content";
const ALLOWED: &str = "bytes, a bytes-like object, or a distlab.Content";

/// The maximum size of a content that is converted to `bytes`. A larger request is almost certainly a mistake
/// that would exhaust memory.
const MAX_BYTES: u64 = if usize::BITS < 64 { 1 << 30 } else { 1 << 33 };

/// An immutable byte string whose copies share their storage.
#[pyclass(frozen, subclass, module = "distlab", name = "Content")]
pub struct PyContent(Content);

/// Converts a Python value to a content. A `bytes` object is not copied.
pub fn read(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<Content> {
    if let Ok(content) = value.cast::<PyContent>() {
        return Ok(content.get().0.clone());
    }
    let bytes = match value.cast::<PyBytes>() {
        Ok(bytes) => bytes.clone(),
        Err(_) if value.is_instance_of::<PyString>() => return Err(bad_type(parameter, value, ALLOWED)),
        // Other buffers may be mutable, so copy them.
        Err(_) => {
            let view = PyMemoryView::from(value).map_err(|_| bad_type(parameter, value, ALLOWED))?;
            value.py().get_type::<PyBytes>().call1((view,))?.cast_into()?
        }
    };
    let bytes = PyBackedBytes::from(bytes);
    Ok(value.py().detach(|| Content::new(bytes)))
}

/// Converts `value` to a content, stores it in the side table, and returns its index, or `u64::MAX` if no
/// side table is active.
pub(super) fn store(value: &Bound<'_, PyAny>) -> PyResult<u64> {
    let content = read(value, "content")?;
    Ok(side_table::put(|| Arc::new(content)).unwrap_or(u64::MAX))
}

/// Returns the content at index `number` of the side table as a Python object.
pub(super) fn fetch(py: Python<'_>, number: u64) -> PyResult<Option<Bound<'_, PyAny>>> {
    let content = side_table::get(number).and_then(|it| it.downcast::<Content>().ok());
    content.map(|it| show(py, &it)).transpose()
}

/// Returns the content of `value` if it is a `Content` object.
pub(super) fn downcast(value: &Bound<'_, PyAny>) -> Option<Content> {
    value.cast::<PyContent>().ok().map(|it| it.get().0.clone())
}

/// Encodes a content for a [`Plain`](crate::plain::Plain): its literal bytes, and descriptions of its
/// generated parts.
pub(super) fn encode(content: &Content) -> Result<Vec<u8>, distlab_data::Error> {
    side_table::without(|| distlab_data::write(&content.by_itself()))
}

/// Decodes the output of [`encode`].
pub(super) fn decode(encoded: &[u8]) -> Option<Content> {
    side_table::without(|| distlab_data::read(encoded)).ok()
}

/// Returns the `repr` of a content.
pub(super) fn repr(content: &Content) -> String {
    match content.len() {
        ..=64 => format!("Content({content:?})"),
        len => format!("<Content of {len} bytes>"),
    }
}

/// Wraps a content in a Python `Content` object.
pub fn show<'py>(py: Python<'py>, content: &Content) -> PyResult<Bound<'py, PyAny>> {
    Ok(Bound::new(py, PyContent(content.clone()))?.into_any())
}

/// Returns the content as a Python `bytes` object.
pub fn bytes<'py>(py: Python<'py>, content: &Content) -> PyResult<Bound<'py, PyBytes>> {
    if let Some(own) = content.keeper::<PyBackedBytes>() {
        return Ok(own.into_pyobject(py)?.cast_into()?);
    }
    if content.len() > MAX_BYTES {
        let allowed = format!("at most {} GiB at a time: a slice of it", MAX_BYTES >> 30);
        return Err(ParameterError::new_err(("content", content.len(), allowed)));
    }
    PyBytes::new_with(py, content.len() as usize, |to| {
        content.read(0, to);
        Ok(())
    })
}

fn size(value: u64) -> PyResult<u64> {
    match value {
        ..=MAX_LEN => Ok(value),
        _ => Err(ParameterError::new_err(("size", value, "at most 2^62 bytes"))),
    }
}

#[pymethods]
impl PyContent {
    #[new]
    #[pyo3(signature = (source = None))]
    fn new(source: Option<&Bound<'_, PyAny>>) -> PyResult<Self> {
        source.map_or_else(|| Ok(Content::default()), |it| read(it, "source")).map(Self)
    }

    #[staticmethod]
    fn zeros(count: u64) -> PyResult<Self> {
        Ok(Self(Content::zeros(size(count)?)))
    }

    #[staticmethod]
    fn generated(count: u64, seed: u64) -> PyResult<Self> {
        Ok(Self(Content::generated(seed, size(count)?)))
    }

    #[staticmethod]
    fn load(saved: &[u8]) -> PyResult<Self> {
        saved::load(KIND, saved).map(Self)
    }

    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, KIND, &self.0)
    }

    fn __reduce__<'py>(&self, py: Python<'py>) -> PyResult<(Bound<'py, PyAny>, (Bound<'py, PyBytes>,))> {
        let class: Bound<'py, PyType> = py.get_type::<Self>();
        Ok((class.getattr("load")?, (self.save(py)?,)))
    }

    #[getter]
    fn digest(&self) -> u64 {
        self.0.digest()
    }

    /// The number of bytes. Unlike `len()`, it also works for 2 GiB or more in a browser.
    #[getter]
    fn size(&self) -> u64 {
        self.0.len()
    }

    fn __bool__(&self) -> bool {
        !self.0.is_empty()
    }

    fn __len__(&self) -> PyResult<usize> {
        let allowed = "less than 2 GiB for len() in a browser; use its attribute size";
        let length = isize::try_from(self.0.len()).map(isize::cast_unsigned);
        length.map_err(|_| ParameterError::new_err(("content", self.0.len(), allowed)))
    }

    fn __bytes__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        bytes(py, &self.0)
    }

    /// Return the bytes as a numpy array, which is read-only unless it is copied or converted.
    #[pyo3(signature = (dtype = None, copy = None))]
    fn __array__<'py>(
        &self,
        py: Python<'py>,
        dtype: Option<Bound<'py, PyAny>>,
        copy: Option<bool>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let array = py.import("numpy")?.call_method1("frombuffer", (bytes(py, &self.0)?, "uint8"))?;
        match dtype {
            Some(dtype) => array.call_method1("astype", (dtype,)),
            None if copy == Some(true) => array.call_method0("copy"),
            None => Ok(array),
        }
    }

    fn __getitem__<'py>(&self, key: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        let py = key.py();
        if let Ok(slice) = key.cast::<PySlice>() {
            // Python's method takes a length beyond `isize`, and that of the C API does not.
            let (start, stop, step): (i64, i64, Bound<'_, PyAny>) =
                slice.call_method1("indices", (self.0.len(),))?.extract()?;
            if step.ne(1)? {
                return Err(bad_value("slice", key, "a slice without a step"));
            }
            return show(py, &self.0.slice(start as u64..stop.max(start) as u64));
        }
        let index = key.extract::<i64>().map_err(|_| {
            ParameterTypeError::new_err(("place", key.clone().unbind(), "an integer, or a slice"))
        })?;
        let at = if index < 0 { index + self.0.len() as i64 } else { index };
        if !(0..self.0.len() as i64).contains(&at) {
            return Err(pyo3::exceptions::PyIndexError::new_err("Content index out of range"));
        }
        let mut byte = [0];
        self.0.read(at as u64, &mut byte);
        Ok(byte[0].into_pyobject(py)?.into_any())
    }

    fn __add__(&self, other: &Bound<'_, PyAny>) -> PyResult<Self> {
        let other = read(other, "other")?;
        size(self.0.len() + other.len())?;
        Ok(Self(self.0.then(&other)))
    }

    fn __radd__(&self, other: &Bound<'_, PyAny>) -> PyResult<Self> {
        Self(read(other, "other")?).__add__(&show(other.py(), &self.0)?)
    }

    fn __richcmp__(&self, other: &Bound<'_, PyAny>, op: CompareOp) -> PyResult<Py<PyAny>> {
        let py = other.py();
        let bytes_like = other.is_instance_of::<PyContent>() || other.is_instance_of::<PyBytes>();
        let equal = bytes_like && read(other, "other")? == self.0;
        Ok(match op {
            CompareOp::Eq => equal.into_pyobject(py)?.to_owned().into_any().unbind(),
            CompareOp::Ne => (!equal).into_pyobject(py)?.to_owned().into_any().unbind(),
            _ => py.NotImplemented(),
        })
    }

    /// Return the hash of the equal `bytes`, or of the digest if the content is too large to convert.
    fn __hash__(&self, py: Python<'_>) -> PyResult<isize> {
        match self.0.len() {
            ..=MAX_BYTES => bytes(py, &self.0)?.hash(),
            _ => self.0.digest().into_pyobject(py)?.hash(),
        }
    }

    fn __contains__(&self, part: &Bound<'_, PyAny>) -> PyResult<bool> {
        let part = match part.cast::<PyContent>() {
            Ok(content) => bytes(part.py(), &content.get().0)?.into_any(),
            Err(_) => part.clone(),
        };
        bytes(part.py(), &self.0)?.as_any().contains(part)
    }

    fn __repr__(&self) -> String {
        repr(&self.0)
    }
}
