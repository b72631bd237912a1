//! Contents as Python has them: bytes of its own are kept as they are, and come back as the same object.
use std::sync::Arc;

use distlab_components::content::{Content, MOST};
use distlab_data::aside;
use pyo3::basic::CompareOp;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::{PyBytes, PyMemoryView, PySlice, PyString, PyType};

use super::errors::class::{ParameterError, ParameterTypeError};
use super::errors::{bad_type, bad_value};
use super::saved;

const KIND: &str = "content";
const ALLOWED: &str = "bytes, something with a buffer of them, or a distlab.Content";

/// The most that is ever made into bytes: more is a mistake, and would take the memory of everybody.
const MOST_BYTES: u64 = 1 << 33;

/// Bytes that are shared by whoever holds them.
#[pyclass(frozen, subclass, module = "distlab", name = "Content")]
pub struct PyContent(Content);

/// A content out of Python. Bytes are not copied.
pub fn read(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<Content> {
    if let Ok(content) = value.cast::<PyContent>() {
        return Ok(content.get().0.clone());
    }
    let bytes = match value.cast::<PyBytes>() {
        Ok(bytes) => bytes.clone(),
        Err(_) if value.is_instance_of::<PyString>() => return Err(bad_type(parameter, value, ALLOWED)),
        // What can change is copied.
        Err(_) => {
            let view = PyMemoryView::from(value).map_err(|_| bad_type(parameter, value, ALLOWED))?;
            value.py().get_type::<PyBytes>().call1((view,))?.cast_into()?
        }
    };
    let bytes = PyBackedBytes::from(bytes);
    Ok(value.py().detach(|| Content::new(bytes)))
}

/// Puts a content aside that is read next; returns its number.
pub(super) fn put_aside(value: &Bound<'_, PyAny>) -> PyResult<u64> {
    let content = read(value, "content")?;
    Ok(aside::put(|| Arc::new(content)).unwrap_or(u64::MAX))
}

/// A content that was put aside, as Python has it.
pub(super) fn taken(py: Python<'_>, number: u64) -> PyResult<Option<Bound<'_, PyAny>>> {
    let content = aside::get(number).and_then(|it| it.downcast::<Content>().ok());
    content.map(|it| show(py, &it)).transpose()
}

/// A content, if a value is one.
pub(super) fn own(value: &Bound<'_, PyAny>) -> Option<Content> {
    value.cast::<PyContent>().ok().map(|it| it.get().0.clone())
}

/// A content as a part of a value at rest: descriptions, and the bytes that it has of its own.
pub(super) fn encode(content: &Content) -> Result<Vec<u8>, distlab_data::Error> {
    aside::without(|| distlab_data::write(&content.by_itself()))
}

/// What [`encode`] took down.
pub(super) fn decode(encoded: &[u8]) -> Option<Content> {
    aside::without(|| distlab_data::read(encoded)).ok()
}

/// A content in words.
pub(super) fn described(content: &Content) -> String {
    match content.len() {
        ..=64 => format!("Content({content:?})"),
        len => format!("<Content of {len} bytes>"),
    }
}

/// A content for Python.
pub fn show<'py>(py: Python<'py>, content: &Content) -> PyResult<Bound<'py, PyAny>> {
    Ok(Bound::new(py, PyContent(content.clone()))?.into_any())
}

/// The bytes of a content.
pub fn bytes<'py>(py: Python<'py>, content: &Content) -> PyResult<Bound<'py, PyBytes>> {
    if let Some(own) = content.keeper::<PyBackedBytes>() {
        return Ok(own.into_pyobject(py)?.cast_into()?);
    }
    if content.len() > MOST_BYTES {
        let allowed = "at most 8 GiB at a time: a slice of it";
        return Err(ParameterError::new_err(("content", content.len(), allowed)));
    }
    PyBytes::new_with(py, content.len() as usize, |to| {
        content.read(0, to);
        Ok(())
    })
}

fn size(value: u64) -> PyResult<u64> {
    match value {
        ..=MOST => Ok(value),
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
        saved::load_new(KIND, saved).map(Self)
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

    fn __len__(&self) -> usize {
        self.0.len() as usize
    }

    fn __bytes__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        bytes(py, &self.0)
    }

    /// For numpy: the bytes, which cannot be written to.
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

    fn __getitem__<'py>(&self, place: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        let py = place.py();
        if let Ok(slice) = place.cast::<PySlice>() {
            let it = slice.indices(self.0.len() as isize)?;
            if it.step != 1 {
                return Err(bad_value("slice", place, "a slice without a step"));
            }
            return show(py, &self.0.slice(it.start as u64..it.stop.max(it.start) as u64));
        }
        let index = place.extract::<i64>().map_err(|_| {
            ParameterTypeError::new_err(("place", place.clone().unbind(), "a whole number, or a slice"))
        })?;
        let at = if index < 0 { index + self.0.len() as i64 } else { index };
        if !(0..self.0.len() as i64).contains(&at) {
            return Err(pyo3::exceptions::PyIndexError::new_err("no byte is there"));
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

    /// That of equal bytes, where there can be some.
    fn __hash__(&self, py: Python<'_>) -> PyResult<isize> {
        match self.0.len() {
            ..=MOST_BYTES => bytes(py, &self.0)?.hash(),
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
        described(&self.0)
    }
}
