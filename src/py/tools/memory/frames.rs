//! The pages and frames that a replacement policy written in Python sees.
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64};

use distlab_memory::paging::PageName;
use distlab_py_convert::errors::{bad_type, class};
use parking_lot::Mutex;
use pyo3::exceptions::PyIndexError;
use pyo3::prelude::*;
use pyo3::types::{PyIterator, PyList};

/// A page as a replacement policy sees it. It is the same object each time that the page is loaded.
#[pyclass(frozen, module = "distlab._core")]
#[derive(Debug, Default)]
pub struct Page {
    number: AtomicU64,
    process: AtomicU32,
    /// It stays when a shared page passes to another process, since a policy's dictionaries may hold the page.
    hash: AtomicU64,
    /// The slot into which the page was loaded last.
    pub(super) slot: AtomicU32,
    pub(super) referenced: AtomicBool,
    pub(super) dirty: AtomicBool,
    pub(super) loaded_at: AtomicI64,
    pub(super) used_at: AtomicI64,
    pub(super) uses: AtomicU64,
}

impl Page {
    /// Makes this the object of a page that was never loaded.
    pub(super) fn reset(&self, name: PageName) {
        self.set_mapping((name.process, name.number));
        self.hash.store(name.number ^ u64::from(name.process).wrapping_mul(0x9e37_79b9), Relaxed);
        self.referenced.store(false, Relaxed);
        self.dirty.store(false, Relaxed);
        self.loaded_at.store(0, Relaxed);
        self.used_at.store(0, Relaxed);
        self.uses.store(0, Relaxed);
    }

    /// Returns the process and the page number.
    pub(super) fn mapping(&self) -> (u32, u64) {
        (self.process(), self.number())
    }

    pub(super) fn set_mapping(&self, (process, number): (u32, u64)) {
        self.process.store(process, Relaxed);
        self.number.store(number, Relaxed);
    }
}

#[pymethods]
impl Page {
    /// The page number.
    #[getter]
    fn number(&self) -> u64 {
        self.number.load(Relaxed)
    }

    /// The process that the page belongs to. Of those that share a page, it is one that still maps it.
    #[getter]
    fn process(&self) -> u32 {
        self.process.load(Relaxed)
    }

    /// The reference bit, which each use sets. The policy may clear it.
    #[getter]
    fn referenced(&self) -> bool {
        self.referenced.load(Relaxed)
    }

    #[setter]
    fn set_referenced(&self, bit: &Bound<'_, PyAny>) -> PyResult<()> {
        self.referenced.store(bit.is_truthy()?, Relaxed);
        Ok(())
    }

    /// Whether the page was written to since it was loaded or written back.
    #[getter]
    fn dirty(&self) -> bool {
        self.dirty.load(Relaxed)
    }

    /// Always fails: clearing the bit would hide a write-back.
    #[setter]
    fn set_dirty(&self, bit: &Bound<'_, PyAny>) -> PyResult<()> {
        let problem = "page.dirty cannot be set; to clean a page, call frames.write_back(page) in victim()";
        Err(policy_error(bit, problem.to_owned()))
    }

    /// The time at which the page was loaded.
    #[getter]
    fn loaded_at(&self) -> i64 {
        self.loaded_at.load(Relaxed)
    }

    /// The time of the page's latest use.
    #[getter]
    fn used_at(&self) -> i64 {
        self.used_at.load(Relaxed)
    }

    /// The number of uses since the page was loaded, including the one that loaded it.
    #[getter]
    pub(super) fn uses(&self) -> u64 {
        self.uses.load(Relaxed)
    }

    /// Returns a hash that does not depend on the address, so that a set has the same order in every run.
    fn __hash__(&self) -> u64 {
        self.hash.load(Relaxed)
    }

    /// Orders pages by process and number, which breaks the ties in a heap.
    fn __lt__(&self, other: &Self) -> bool {
        self.mapping() < other.mapping()
    }

    fn __repr__(&self) -> String {
        let process =
            if self.process() == 0 { String::new() } else { format!(" of process {}", self.process()) };
        format!(
            "<page {}{process}, R={} M={}>",
            self.number(),
            u8::from(self.referenced()),
            u8::from(self.dirty())
        )
    }

    fn __deepcopy__(&self, memo: &Bound<'_, PyAny>) -> Self {
        let _ = memo; // A page refers to no other object.
        Self {
            number: self.number().into(),
            process: self.process().into(),
            hash: self.__hash__().into(),
            slot: self.slot.load(Relaxed).into(),
            referenced: self.referenced().into(),
            dirty: self.dirty().into(),
            loaded_at: self.loaded_at().into(),
            used_at: self.used_at().into(),
            uses: self.uses().into(),
        }
    }
}

/// The resident pages, among which a policy chooses its victim.
#[pyclass(frozen, sequence, module = "distlab._core")]
#[derive(Debug)]
pub struct Frames {
    pub(super) pages: Py<PyList>,
    pub(super) time: AtomicI64,
    /// `None` unless a victim is being chosen.
    pub(super) fault: Mutex<Option<Fault>>,
}

/// The page fault for which a victim is being chosen.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) incoming: Py<Page>,
    /// The pages to write back. `None` in a TLB.
    pub(super) cleaned: Option<Vec<Py<Page>>>,
}

impl Frames {
    pub(super) fn of(pages: Bound<'_, PyList>) -> PyResult<Bound<'_, Self>> {
        let py = pages.py();
        Bound::new(py, Self { pages: pages.unbind(), time: AtomicI64::new(0), fault: Mutex::new(None) })
    }
}

#[pymethods]
impl Frames {
    /// The number of references before the page fault.
    #[getter]
    fn time(&self) -> i64 {
        self.time.load(Relaxed)
    }

    /// The page that needs a frame; `None` outside of `victim`.
    #[getter]
    fn incoming(&self, py: Python<'_>) -> Option<Py<Page>> {
        self.fault.lock().as_ref().map(|fault| fault.incoming.clone_ref(py))
    }

    fn __deepcopy__<'py>(&self, memo: &Bound<'py, PyAny>) -> PyResult<Bound<'py, Self>> {
        let pages = memo.py().import("copy")?.call_method1("deepcopy", (&self.pages, memo))?;
        let copy = Self::of(pages.cast_into::<PyList>()?)?;
        copy.get().time.store(self.time(), Relaxed);
        Ok(copy)
    }

    fn __len__(&self, py: Python<'_>) -> usize {
        self.pages.bind(py).len()
    }

    fn __getitem__<'py>(&self, index: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        let pages = self.pages.bind(index.py());
        pages.as_any().get_item(index).map_err(|error| {
            if error.is_instance_of::<PyIndexError>(index.py()) {
                return PyIndexError::new_err(format!("frames[{index}]: there are {} frames", pages.len()));
            }
            error
        })
    }

    fn __iter__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyIterator>> {
        self.pages.bind(py).as_any().try_iter()
    }

    /// Returns the position of a page.
    fn index(&self, page: &Bound<'_, PyAny>) -> PyResult<usize> {
        self.pages.bind(page.py()).index(page)
    }

    /// Writes a page back if it is dirty. It stays resident, and is clean from now on.
    fn write_back(&self, page: &Bound<'_, PyAny>) -> PyResult<()> {
        let page = page.cast::<Page>().map_err(|_| bad_type("page", page, "a page of frames"))?;
        let mut fault = self.fault.lock();
        let Some(cleaned) = fault.as_mut().and_then(|fault| fault.cleaned.as_mut()) else {
            let problem = "frames.write_back() works only during victim(), and not in a TLB or a walk cache";
            return Err(policy_error(page.as_any(), problem.to_owned()));
        };
        page.get().dirty.store(false, Relaxed);
        cleaned.push(page.clone().unbind());
        Ok(())
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        Ok(format!("<frames at time {}: {}>", self.time(), self.pages.bind(py).repr()?))
    }
}

/// Returns the error for a policy that breaks its contract.
pub(super) fn policy_error(value: &Bound<'_, PyAny>, problem: String) -> PyErr {
    class::ParameterError::new_err(("policy", value.clone().unbind(), "", problem))
}
