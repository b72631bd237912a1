//! Reads Python file objects from Rust, and decompresses them.

use std::io::{self, BufRead, Read};

use distlab_py_convert::errors::bad_type;
use parking_lot::Mutex;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::PyBytes;

/// The number of bytes that are requested from a file object at once.
const CHUNK_BYTES: usize = 1 << 18;

/// Adapts a binary file object to [`Read`]. Its exceptions are raised again when the error becomes a `PyErr`.
pub(crate) struct PythonFile {
    object: Py<PyAny>,
    chunk: Option<PyBackedBytes>,
    /// The number of bytes of `chunk` that have been read.
    used: usize,
}

impl PythonFile {
    pub(crate) fn new(object: &Bound<'_, PyAny>) -> Self {
        Self { object: object.clone().unbind(), chunk: None, used: 0 }
    }

    fn unread(&self) -> &[u8] {
        self.chunk.as_ref().map_or(&[], |chunk| &chunk[self.used..])
    }

    fn refill(&mut self, py: Python<'_>) -> PyResult<()> {
        let chunk = self.object.bind(py).call_method1("read", (CHUNK_BYTES,))?;
        self.chunk = Some(chunk.extract().map_err(|_| bad_type("path.read()", &chunk, "bytes"))?);
        self.used = 0;
        Ok(())
    }
}

impl BufRead for PythonFile {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.unread().is_empty() {
            Python::attach(|py| self.refill(py)).map_err(io::Error::other)?;
        }
        Ok(self.unread())
    }

    fn consume(&mut self, count: usize) {
        self.used += count;
    }
}

impl Read for PythonFile {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(to)?;
        self.consume(count);
        Ok(count)
    }
}

/// A decompressed file. Python lacks zstd before 3.14, and its gzip takes three times as long.
#[pyclass(frozen, module = "distlab._core")]
pub struct Decompressor(Mutex<Box<dyn Read + Send>>);

#[pymethods]
impl Decompressor {
    #[new]
    fn new(format: &str, file: &Bound<'_, PyAny>) -> PyResult<Self> {
        let file = PythonFile::new(file);
        Ok(Self(Mutex::new(match format {
            "gzip" => Box::new(flate2::bufread::MultiGzDecoder::new(file)),
            "zstd" => Box::new(zstd::stream::read::Decoder::with_buffer(file)?),
            _ => return Err(PyValueError::new_err(format.to_owned())),
        })))
    }

    /// Returns the next bytes, at most `size` of them, and none at the end.
    fn read<'py>(&self, py: Python<'py>, size: usize) -> PyResult<Bound<'py, PyBytes>> {
        let (size, mut filled) = (size.min(CHUNK_BYTES), 0);
        let bytes = PyBytes::new_with(py, size, |buffer| {
            py.detach(|| {
                let mut source = self.0.lock();
                while filled < size {
                    match source.read(&mut buffer[filled..])? {
                        0 => break,
                        count => filled += count,
                    }
                }
                Ok(())
            })
        })?;
        Ok(if filled == size { bytes } else { PyBytes::new(py, &bytes.as_bytes()[..filled]) })
    }
}
