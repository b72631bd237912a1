//! Python bindings for reading, writing and generating memory traces.
use std::io;
use std::path::PathBuf;

use distlab_memory::reference::generate::Generator;
use distlab_memory::reference::lackey::{self, Malformed, Modify};
use distlab_memory::reference::oracle_general::{self, OracleGeneral, Requests};
use distlab_memory::reference::pieces::{self, SplitError};
use distlab_memory::reference::reader::{Format, Reader, Step};
use distlab_memory::reference::stream::{Blocks, Packing, Sink};
use distlab_memory::reference::table::{Base, Column, Counting};
use distlab_memory::reference::text::{Assumptions, Options, Syntax, Text};
use distlab_memory::reference::{Location, Pieces, References, TraceError};
use distlab_py_convert::errors::{bad_type, class, from_invalid};
use distlab_py_convert::interrupt::run_interruptible;
use distlab_sim::Invalid;
use numpy::{PyArray1, PyReadonlyArray1};
use parking_lot::Mutex;
use pyo3::exceptions::{PyMemoryError, PyOSError};
use pyo3::prelude::*;

use crate::files::PythonFile;

/// Number of references that are generated or written per chunk. Ctrl-C is checked between chunks.
const CHUNK: usize = 1 << 16;

type Columns<'py> = (Bound<'py, PyArray1<u64>>, Bound<'py, PyArray1<u8>>, Bound<'py, PyArray1<u32>>);
type RequestColumns<'py> = (
    Bound<'py, PyArray1<u32>>,
    Bound<'py, PyArray1<u64>>,
    Bound<'py, PyArray1<u32>>,
    Bound<'py, PyArray1<i64>>,
);

fn columns(py: Python<'_>, mut it: References) -> Columns<'_> {
    // The vectors grow by doubling, so release their spare capacity.
    it.addresses.shrink_to_fit();
    it.kinds.shrink_to_fit();
    it.sizes.shrink_to_fit();
    let (addresses, kinds) = (PyArray1::from_vec(py, it.addresses), PyArray1::from_vec(py, it.kinds));
    (addresses, kinds, PyArray1::from_vec(py, it.sizes))
}

// --- reading ---------------------------------------------------------------------------------------------

/// An incremental reader of a trace in any text format.
#[pyclass(frozen, module = "distlab._core")]
pub struct TraceReader(Mutex<Reading>);

/// A reader, and the references that it parsed beyond the last requested limit.
struct Reading {
    reader: Reader<Text>,
    surplus: References,
}

/// The arguments of `read_trace`, which has validated them.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct Arguments<'py> {
    format: Option<String>,
    unit: Option<String>,
    base: Option<u8>,
    address: Bound<'py, PyAny>,
    kind: Bound<'py, PyAny>,
    size: Bound<'py, PyAny>,
    header: Option<bool>,
    delimiter: Option<u8>,
    page_bits: Option<u32>,
    modify: String,
    malformed: String,
    fetches: bool,
}

#[pymethods]
impl TraceReader {
    #[new]
    fn new(py: Python<'_>, file: &Bound<'_, PyAny>, given: Arguments<'_>) -> PyResult<Self> {
        let options = Options {
            syntax: given.format.map(|name| match name.as_str() {
                "lackey" => Syntax::Lackey,
                "list" => Syntax::List,
                _ => Syntax::Table,
            }),
            delimiter: given.delimiter,
            header: given.header,
            address: column(&given.address)?,
            kind: column(&given.kind)?,
            size: column(&given.size)?,
            base: given.base.map(|base| match base {
                2 => Base::Two,
                10 => Base::Ten,
                _ => Base::Sixteen,
            }),
            counting: given.unit.map(|unit| if unit == "pages" { Counting::Pages } else { Counting::Bytes }),
            page_bits: given.page_bits,
            modify: if given.modify == "write" { Modify::Write } else { Modify::Both },
            malformed: if given.malformed == "skip" { Malformed::Skip } else { Malformed::Refuse },
            drops_fetches: !given.fetches,
        };
        let reader = Reader::new(Text::new(options).map_err(from_invalid)?, open::<Text>(py, file)?);
        Ok(Self(Mutex::new(Reading { reader, surplus: References::default() })))
    }

    /// Returns the next references, at most `limit` of them, or `None` at the end of the trace.
    fn next<'py>(&self, py: Python<'py>, limit: usize) -> PyResult<Option<Columns<'py>>> {
        let Some(mut reading) = self.0.try_lock() else { return Err(busy(py)) };
        let mut out = std::mem::take(&mut reading.surplus);
        let ended = read_rows(py, &mut reading.reader, &mut out, limit)?;
        if out.len() > limit {
            reading.surplus = out.split_off(limit);
        }
        Ok(if ended && out.is_empty() { None } else { Some(columns(py, out)) })
    }

    /// Returns the number of skipped lines, the assumptions by topic, and the shift of page numbers.
    fn report(&self, py: Python<'_>) -> PyResult<(u64, Assumptions, Option<u32>)> {
        let reading = self.0.try_lock().ok_or_else(|| busy(py))?;
        let text = reading.reader.format();
        Ok((text.skipped(), text.assumptions(), text.page_shift()))
    }
}

/// An incremental reader of a libCacheSim `oracleGeneral` trace.
#[pyclass(frozen, module = "distlab._core")]
pub struct RequestReader(Mutex<Reader<OracleGeneral>>);

#[pymethods]
impl RequestReader {
    #[new]
    fn new(py: Python<'_>, path: &Bound<'_, PyAny>) -> PyResult<Self> {
        let blocks = open::<OracleGeneral>(py, path)?;
        Ok(Self(Mutex::new(Reader::new(OracleGeneral::default(), blocks))))
    }

    /// Returns the next requests, at most `limit` of them, or `None` at the end of the trace.
    fn next<'py>(&self, py: Python<'py>, limit: usize) -> PyResult<Option<RequestColumns<'py>>> {
        let Some(mut reader) = self.0.try_lock() else { return Err(busy(py)) };
        let mut out = Requests::default();
        let ended = read_rows(py, &mut reader, &mut out, limit)?;
        if ended && out.objects.is_empty() {
            return Ok(None);
        }
        let (times, objects) = (PyArray1::from_vec(py, out.times), PyArray1::from_vec(py, out.objects));
        Ok(Some((times, objects, PyArray1::from_vec(py, out.sizes), PyArray1::from_vec(py, out.next))))
    }
}

fn busy(py: Python<'_>) -> PyErr {
    bad_type("trace", &py.None().into_bound(py), "a reader that no other thread is reading from")
}

fn column(given: &Bound<'_, PyAny>) -> PyResult<Option<Column>> {
    if given.is_none() {
        return Ok(None);
    }
    Ok(Some(match given.extract::<String>() {
        Ok(name) => Column::Name(name),
        Err(_) if matches!(given.extract::<bool>(), Ok(false)) => Column::Absent,
        Err(_) => Column::Number(given.extract()?),
    }))
}

/// Reads until `out` has `limit` rows or the trace ends, checking for Ctrl-C. Returns `true` if the trace has
/// ended.
fn read_rows<F>(py: Python<'_>, reader: &mut Reader<F>, out: &mut F::Columns, limit: usize) -> PyResult<bool>
where
    F: Format<Columns: Send> + Send,
{
    let reader = Mutex::new(reader);
    py.detach(|| {
        let mut reader = reader.lock();
        loop {
            match reader.step(out, limit) {
                Ok(Step::More) => Python::attach(|py| py.check_signals())?,
                Ok(step) => return Ok(step == Step::End),
                Err(error) => return Err(from_trace(error)),
            }
        }
    })
}

/// Opens a binary file object as a stream of blocks.
fn open<F: Format>(py: Python<'_>, from: &Bound<'_, PyAny>) -> PyResult<Blocks> {
    let file = Box::new(PythonFile::new(from));
    Ok(py.detach(|| Blocks::inline(file, F::UNIT))?)
}

// --- errors ----------------------------------------------------------------------------------------------

fn from_trace(error: TraceError) -> PyErr {
    let text = error.to_string();
    let about = |place: Location| match place {
        Location::Line(it) => (Some(it), None),
        Location::Record(it) => (None, Some(it)),
    };
    match error {
        TraceError::Malformed { place, found, allowed } => {
            let (line, record) = about(place);
            class::TraceError::new_err((place.to_string(), found, allowed, None::<String>, line, record))
        }
        TraceError::Truncated { place } => {
            let (line, record) = about(place);
            class::TraceError::new_err(("path", None::<String>, "a complete trace", text, line, record))
        }
        TraceError::Doubt { parameter, problem } => {
            class::ParameterError::new_err((parameter, None::<String>, "a value that fits the file", problem))
        }
        TraceError::Column { parameter, value, allowed } => {
            class::ParameterError::new_err((parameter, value, allowed))
        }
        TraceError::Io(error) => error.into(),
        TraceError::Invalid(it) => from_invalid(it),
    }
}

/// Converts an operating system error to an `OSError` that names the file.
fn os_error(error: io::Error, path: &std::path::Path) -> PyErr {
    match error.raw_os_error() {
        Some(number) => {
            let text = error.to_string();
            let text = text.split(" (os error").next().unwrap_or_default().to_owned();
            if cfg!(windows) {
                // Python derives the errno, and so the class, from a Windows code in the fourth argument.
                PyOSError::new_err((0, text, path.to_path_buf(), number))
            } else {
                PyOSError::new_err((number, text, path.to_path_buf()))
            }
        }
        None => error.into(),
    }
}

// --- splitting and writing -------------------------------------------------------------------------------

/// Checks for Ctrl-C. Returns `true` to continue, or stores the exception in `interrupted` and returns
/// `false`.
fn check_signals(interrupted: &mut Option<PyErr>) -> bool {
    *interrupted = Python::attach(|py| py.check_signals()).err();
    interrupted.is_none()
}

/// Splits references at page boundaries.
#[pyfunction]
pub fn trace_split<'py>(
    py: Python<'py>,
    addresses: PyReadonlyArray1<'py, u64>,
    kinds: PyReadonlyArray1<'py, u8>,
    sizes: PyReadonlyArray1<'py, u32>,
    page_bits: u32,
) -> PyResult<Columns<'py>> {
    let (addresses, kinds, sizes) = (addresses.as_slice()?, kinds.as_slice()?, sizes.as_slice()?);
    let pieces = Pieces::of(Some(page_bits)).map_err(from_invalid)?;
    let mut interrupted = None;
    let result = py.detach(|| {
        let mut calls = 0u32;
        let mut keep_going = || {
            calls += 1;
            !calls.is_multiple_of(16) || check_signals(&mut interrupted)
        };
        pieces::cut(addresses, kinds, sizes, pieces, &mut keep_going)
    });
    match result {
        Ok(it) => Ok(columns(py, it)),
        Err(SplitError::TooMany(total)) => {
            Err(PyMemoryError::new_err(format!("{total} references of one page each do not fit into memory")))
        }
        Err(SplitError::PastTheEnd(at)) => Err(class::ParameterError::new_err((
            format!("sizes[{at}]"),
            sizes[at],
            "a size within the 64-bit address space",
        ))),
        Err(SplitError::Cancelled) => Err(interrupted.unwrap_or_else(|| PyErr::fetch(py))),
    }
}

fn packing(name: &str) -> Packing {
    match name {
        "gzip" => Packing::Gzip,
        "zstd" => Packing::Zstd,
        _ => Packing::Plain,
    }
}

/// Writes `count` rows in chunks. `path` is a temporary file from `distlab._compat._saved.replacing`, which renames
/// or removes it.
fn save(
    py: Python<'_>,
    path: &std::path::Path,
    packed: &str,
    level: i32,
    count: usize,
    bytes: impl Fn(std::ops::Range<usize>) -> io::Result<Vec<u8>> + Send + Sync,
) -> PyResult<()> {
    let mut interrupted = None;
    let written = py.detach(|| {
        let mut sink = Sink::in_place(path, packing(packed), level)?;
        for from in (0..count).step_by(CHUNK) {
            let written = bytes(from..count.min(from + CHUNK)).and_then(|it| sink.write_all(&it));
            if written.is_err() || !check_signals(&mut interrupted) {
                return written;
            }
        }
        sink.finish()
    });
    match interrupted {
        Some(error) => Err(error),
        None => written.map_err(|it| os_error(it, path)),
    }
}

/// Writes a trace in Lackey's format.
#[pyfunction]
pub fn trace_save(
    py: Python<'_>,
    path: PathBuf,
    packing: &str,
    level: i32,
    addresses: PyReadonlyArray1<'_, u64>,
    kinds: PyReadonlyArray1<'_, u8>,
    sizes: PyReadonlyArray1<'_, u32>,
) -> PyResult<()> {
    let (addresses, kinds, sizes) = (addresses.as_slice()?, kinds.as_slice()?, sizes.as_slice()?);
    save(py, &path, packing, level, addresses.len(), |rows| {
        let mut text = vec![];
        lackey::write(&addresses[rows.clone()], &kinds[rows.clone()], &sizes[rows], &mut text)?;
        Ok(text)
    })
}

/// Writes a trace in libCacheSim's `oracleGeneral` format.
#[pyfunction]
#[expect(clippy::too_many_arguments, reason = "the Python wrapper provides keywords and defaults")]
pub fn requests_save(
    py: Python<'_>,
    path: PathBuf,
    packing: &str,
    level: i32,
    times: PyReadonlyArray1<'_, u32>,
    objects: PyReadonlyArray1<'_, u64>,
    sizes: PyReadonlyArray1<'_, u32>,
    next: PyReadonlyArray1<'_, i64>,
) -> PyResult<()> {
    let (times, objects, sizes, next) =
        (times.as_slice()?, objects.as_slice()?, sizes.as_slice()?, next.as_slice()?);
    save(py, &path, packing, level, objects.len(), |rows| {
        Ok(oracle_general::write(&Requests {
            times: times[rows.clone()].to_vec(),
            objects: objects[rows.clone()].to_vec(),
            sizes: sizes[rows.clone()].to_vec(),
            next: next[rows].to_vec(),
        }))
    })
}

/// Returns, for each request, the 1-based number of the next request for the same object, or -1.
#[pyfunction]
pub fn requests_next<'py>(
    py: Python<'py>,
    objects: PyReadonlyArray1<'py, u64>,
) -> PyResult<Bound<'py, PyArray1<i64>>> {
    let objects = objects.as_slice()?;
    let next = run_interruptible(py, |cancelled| {
        oracle_general::next_requests(objects, &mut || !cancelled.is_requested())
    })?;
    let next = next.map_err(from_invalid)?;
    Ok(PyArray1::from_vec(py, next))
}

// --- generators ------------------------------------------------------------------------------------------

type Generated<'py> = PyResult<Bound<'py, PyArray1<u64>>>;

/// Returns the first `count` references of a generator, checking for Ctrl-C.
fn generate(
    py: Python<'_>,
    count: usize,
    generator: impl FnOnce() -> Result<Generator, Invalid> + Send,
) -> Generated<'_> {
    let mut interrupted = None;
    let result = py.detach(|| {
        let mut generator = generator()?;
        let mut out = Vec::new();
        if out.try_reserve_exact(count).is_err() {
            return Ok(None);
        }
        while out.len() < count && (out.len() / CHUNK % 16 != 15 || check_signals(&mut interrupted)) {
            let from = out.len();
            out.resize(count.min(from + CHUNK), 0);
            generator.fill(&mut out[from..]);
        }
        Ok(Some(out))
    });
    if let Some(error) = interrupted {
        return Err(error);
    }
    let out = result.map_err(from_invalid)?;
    let out =
        out.ok_or_else(|| PyMemoryError::new_err(format!("{count} references do not fit into memory")))?;
    Ok(PyArray1::from_vec(py, out))
}

/// Generates a scan from `start` with stride `step`, which restarts after `period` references.
#[pyfunction]
pub fn generate_steps(py: Python<'_>, count: usize, start: u64, step: i64, period: u64) -> Generated<'_> {
    generate(py, count, || Generator::steps(start, step as u64, period))
}

/// Generates uniformly random pages.
#[pyfunction]
pub fn generate_uniform(py: Python<'_>, count: usize, pages: u64, seed: u64) -> Generated<'_> {
    generate(py, count, || Generator::uniform(pages, seed))
}

/// Generates pages with Zipf-distributed popularity.
#[pyfunction]
pub fn generate_zipf(
    py: Python<'_>,
    count: usize,
    pages: u64,
    alpha: f64,
    permute: bool,
    seed: u64,
) -> Generated<'_> {
    generate(py, count, || Generator::zipf(pages, alpha, permute, seed))
}

/// Generates references to a working set that changes from phase to phase.
#[pyfunction]
pub fn generate_phases(
    py: Python<'_>,
    count: usize,
    pages: u64,
    working_set: u64,
    phase_length: u64,
    outside: f64,
    seed: u64,
) -> Generated<'_> {
    generate(py, count, || Generator::phases(pages, working_set, phase_length, outside, seed))
}

/// Generates a traversal of a row-major matrix.
#[pyfunction]
pub fn generate_matrix(
    py: Python<'_>,
    count: usize,
    rows: u64,
    columns: u64,
    element_size: u64,
    base: u64,
    by_columns: bool,
) -> Generated<'_> {
    generate(py, count, || Generator::matrix(rows, columns, element_size, base, by_columns))
}

/// Generates a pointer chase through a random cycle of nodes.
#[pyfunction]
pub fn generate_chase(
    py: Python<'_>,
    count: usize,
    nodes: u64,
    node_size: u64,
    base: u64,
    seed: u64,
) -> Generated<'_> {
    generate(py, count, || Generator::chase(nodes, node_size, base, seed))
}

/// Generates a loop that is mixed with random references.
#[pyfunction]
pub fn generate_mixed(
    py: Python<'_>,
    count: usize,
    looped: u64,
    pages: u64,
    random_fraction: f64,
    seed: u64,
) -> Generated<'_> {
    generate(py, count, || Generator::mixed(looped, pages, random_fraction, seed))
}
