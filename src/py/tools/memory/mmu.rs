//! Python bindings for the MMU: single accesses, replay of arrays, and address space operations.
use distlab_data::Serialize;
use distlab_memory::mmu::{
    Backing, Batch, Config, Denial, Error, Geometry, Job, Kind, Machine, Mapping, Range, Replayed, Replayer,
    Results, Rights, Schedule, SchedulerConfig, StopReason, Stopped,
};
use distlab_memory::paging::{Chooser, Failure};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::{class, from_invalid};
use distlab_py_convert::room;
use distlab_sim::Invalid;
use numpy::{PyArray1, PyArrayMethods, PyReadonlyArray1};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use super::policy::{PythonChooser, raised};

/// Returns the full description of a page table layout, given a preset name or
/// `(bits, page_bits, word_bits)`.
#[pyfunction]
pub fn memory_geometry<'py>(py: Python<'py>, given: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let found = match given.extract::<String>() {
        Ok(name) => Geometry::preset(&name),
        Err(_) => {
            let (bits, page_bits, word_bits): (Vec<u8>, u8, u8) = given.extract()?;
            Geometry::new(bits, page_bits, word_bits)
        }
    };
    let geometry = found.map_err(from_invalid)?;
    to_python(py, None, &geometry)
}

/// The most accesses of a replay that takes less time than a look at the free memory.
const SHORT_REPLAY: usize = 1 << 12;

/// A simulated machine with an MMU, physical memory and swap.
#[pyclass(frozen, module = "distlab._core")]
pub struct Mmu {
    machine: Mutex<Machine>,
    /// `true` if a replacement policy is written in Python.
    calls_python: bool,
}

/// The result of a scheduler run: either the schedule, or the process, index and reason of a denied access.
#[derive(Serialize)]
struct Scheduled {
    timetable: Option<Schedule>,
    stopped: Option<(u32, usize, Denial)>,
}

#[pymethods]
impl Mmu {
    /// Creates a machine. Each of `policies` makes a policy for a given number of slots. The shapes of caches
    /// refer to them by index, and so does `of_frames`.
    #[new]
    fn new(
        py: Python<'_>,
        config: &Bound<'_, PyDict>,
        policies: Vec<Bound<'_, PyAny>>,
        of_frames: Option<u32>,
    ) -> PyResult<Self> {
        let config: Config = from_python(config.as_any(), None, "mmu")?;
        let mut machine = Machine::new(&config).map_err(from_invalid)?;
        machine.limit_growth(room::free_bytes(py, 0)?);
        let mut make = |number: u32, slots: usize| -> Result<Box<dyn Chooser>, Failure> {
            let policy = policies.get(number as usize).ok_or("no such policy")?.call1((slots,))?;
            Ok(Box::new(PythonChooser::new(&policy)?))
        };
        let calls_python = !policies.is_empty();
        if calls_python {
            machine.customize(of_frames, &mut make).map_err(raised)?;
        }
        Ok(Self { machine: Mutex::new(machine), calls_python })
    }

    /// Returns an independent copy of the machine in its current state.
    fn copy(&self, py: Python<'_>) -> PyResult<Self> {
        room::require(self.with_machine(py, |machine| machine.copied_bytes())?, "copying the MMU")?;
        let mut machine = self.with_machine(py, |it| it.clone())?;
        match machine.take_failure() {
            Some(failure) => Err(raised(failure)),
            None => Ok(Self { machine: Mutex::new(machine), calls_python: self.calls_python }),
        }
    }

    /// Executes one access and returns its full record.
    fn translate<'py>(
        &self,
        py: Python<'py>,
        process: u32,
        address: u64,
        kind: u8,
        supervisor: bool,
    ) -> PyResult<Bound<'py, PyAny>> {
        let kind = Kind::of(kind).unwrap_or(Kind::Read);
        let found = self.try_with(py, |it| it.translate(process, address, kind, supervisor))?;
        to_python(py, None, &found)
    }

    /// Replays an array of accesses. Returns their counters, the totals of `parts` equal parts and, if
    /// requested, the outcome and latency of each access.
    #[allow(clippy::too_many_arguments, clippy::type_complexity)]
    fn replay<'py>(
        &self,
        py: Python<'py>,
        addresses: PyReadonlyArray1<'py, u64>,
        kinds: Option<PyReadonlyArray1<'py, u8>>,
        processes: Option<PyReadonlyArray1<'py, u32>>,
        supervisor: bool,
        lenient: bool,
        outcomes: bool,
        latencies: bool,
        parts: usize,
    ) -> PyResult<(Bound<'py, PyAny>, Option<Bound<'py, PyArray1<u8>>>, Option<Bound<'py, PyArray1<f64>>>)>
    {
        let addresses = addresses.as_slice()?;
        let kinds = kinds.as_ref().map(|it| it.as_slice()).transpose()?;
        let processes = processes.as_ref().map(|it| it.as_slice()).transpose()?;
        let batch = Batch { addresses, kinds, processes, supervisor, lenient };
        let outcome_array = outcomes.then(|| PyArray1::<u8>::zeros(py, addresses.len(), false));
        let latency_array = latencies.then(|| PyArray1::<f64>::zeros(py, addresses.len(), false));
        let mut outcomes = outcome_array.as_ref().map(|it| it.readwrite());
        let mut latencies = latency_array.as_ref().map(|it| it.readwrite());
        let results = Results {
            outcomes: outcomes.as_mut().map(|it| it.as_slice_mut()).transpose()?,
            latencies: latencies.as_mut().map(|it| it.as_slice_mut()).transpose()?,
        };
        if addresses.len() > SHORT_REPLAY {
            let free = room::free_bytes(py, 0)?;
            self.with_machine(py, |machine| machine.limit_growth(free))?;
        }
        let mut replayer = self.with_machine(py, |machine| Replayer::new(machine, batch, results, parts))?;
        while !replayer.is_done() {
            py.check_signals()?;
            let stepped = self.with_machine(py, |machine| replayer.step(machine))?;
            stepped.map_err(|(at, error)| self.stopped(py, at, error))?;
        }
        let replayed = self.with_machine(py, |machine| replayer.finish(machine))?;
        drop((outcomes, latencies));
        Ok((to_python(py, None, &replayed)?, outcome_array, latency_array))
    }

    /// Runs several processes on one CPU with round-robin scheduling.
    fn schedule<'py>(
        &self,
        py: Python<'py>,
        jobs: Vec<(u32, PyReadonlyArray1<'py, u64>, Option<PyReadonlyArray1<'py, u8>>)>,
        quantum_ns: f64,
        dma: bool,
        most_turns: usize,
    ) -> PyResult<Bound<'py, PyAny>> {
        let mut slices = Vec::new();
        for (space, addresses, kinds) in &jobs {
            let kinds = kinds.as_ref().map(|it| it.as_slice()).transpose()?;
            slices.push(Job { space: *space, addresses: addresses.as_slice()?, kinds });
        }
        let turns = SchedulerConfig { quantum_ns, dma, most_turns };
        let mut interrupted = None;
        let result = self.with_machine(py, |machine| {
            let poll =
                || Python::attach(|py| py.check_signals()).map_err(|it| interrupted = Some(it)).is_err();
            machine.schedule(&slices, turns, poll)
        })?;
        if let Some(error) = interrupted {
            return Err(error);
        }
        let scheduled = match result {
            Ok(it) => Scheduled { timetable: Some(it), stopped: None },
            // The process whose access failed is still the current one.
            Err(Stopped { at, why }) => match (why, self.current(py)?) {
                (StopReason::Denied(denial), process) => {
                    Scheduled { timetable: None, stopped: Some((process, at, denial)) }
                }
                (StopReason::Error(Error::NoProcess(process)), _) => {
                    return Err(self.to_py_err(py, &format!("jobs[{process}]"), Error::NoProcess(process)));
                }
                (StopReason::Error(error), process) => {
                    return Err(self.to_py_err(
                        py,
                        "process",
                        renamed(error, "address", &format!("jobs[{process}][{at}]")),
                    ));
                }
            },
        };
        to_python(py, None, &scheduled)
    }

    /// Returns the counters and the total time so far.
    fn counters<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let (counters, time_ns) =
            self.with_machine(py, |it| (*it.counters(), it.counters().time_ns(it.times())))?;
        to_python(py, None, &Replayed { counters, time_ns, ..Replayed::default() })
    }

    fn reset_counters(&self, py: Python<'_>) -> PyResult<()> {
        self.with_machine(py, Machine::reset_counters)
    }

    /// Returns the current use of tables, frames, swap slots and TLB entries.
    fn usage<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        to_python(py, None, &self.with_machine(py, |it| it.usage())?)
    }

    /// Returns the number of page tables of one process at each level, and their total size in bytes.
    fn tables_of(&self, py: Python<'_>, process: u32) -> PyResult<(Vec<u64>, u64)> {
        self.try_with(py, |it| it.tables_of(process))
    }

    fn processes(&self, py: Python<'_>) -> PyResult<Vec<u32>> {
        self.with_machine(py, |it| it.processes())
    }

    fn current(&self, py: Python<'_>) -> PyResult<u32> {
        self.with_machine(py, |it| it.current())
    }

    fn switch(&self, py: Python<'_>, process: u32) -> PyResult<()> {
        self.try_with(py, |it| it.switch(process))
    }

    fn add_process(&self, py: Python<'_>) -> PyResult<u32> {
        self.try_with(py, |it| Ok(it.add_space()?))
    }

    fn fork(&self, py: Python<'_>, process: u32) -> PyResult<u32> {
        self.try_with(py, |it| it.fork(process))
    }

    fn exit(&self, py: Python<'_>, process: u32) -> PyResult<()> {
        self.try_with(py, |it| it.exit(process))
    }

    /// Maps pages and makes them resident.
    fn map(
        &self,
        py: Python<'_>,
        process: u32,
        address: u64,
        length: u64,
        mapping: &Bound<'_, PyDict>,
        frame: Option<u32>,
    ) -> PyResult<()> {
        let options: MappingOptions = from_python(mapping.as_any(), None, "mapping")?;
        self.try_with(py, |it| {
            let mapping = options.mapping(it)?;
            let range = range(it, address, length, mapping.level)?;
            it.map(process, range, mapping, frame)
        })
    }

    /// Reserves a region for demand paging, and returns its start address.
    fn reserve(
        &self,
        py: Python<'_>,
        process: u32,
        address: Option<u64>,
        length: u64,
        mapping: &Bound<'_, PyDict>,
    ) -> PyResult<u64> {
        let options: MappingOptions = from_python(mapping.as_any(), None, "mapping")?;
        self.try_with(py, |it| {
            let mapping = options.mapping(it)?;
            let size = it.geometry().span_bytes(mapping.level);
            let address = match address {
                Some(address) => address,
                None => {
                    let first = it.gap(process, length.div_ceil(size), mapping.level);
                    it.geometry().address(first.map_err(|it| revalued(it, "length", length))?)
                }
            };
            let range = range(it, address, length, mapping.level)?;
            it.reserve(process, range, mapping).map(|()| address)
        })
    }

    fn unmap(&self, py: Python<'_>, process: u32, address: u64, length: u64) -> PyResult<()> {
        self.try_with(py, |it| it.unmap(process, base_page_range(it, address, length)?))
    }

    fn protect(
        &self,
        py: Python<'_>,
        process: u32,
        address: u64,
        length: u64,
        rights: (bool, bool, bool),
    ) -> PyResult<()> {
        self.try_with(py, |it| it.protect(process, base_page_range(it, address, length)?, rights_of(rights)))
    }

    /// Maps pages of one process into another, as shared memory.
    fn share(
        &self,
        py: Python<'_>,
        source: (u32, u64, u64),
        target: (u32, u64),
        rights: Option<(bool, bool, bool)>,
    ) -> PyResult<()> {
        let ((from, address, length), (to, at)) = (source, target);
        self.try_with(py, |it| {
            let pages = base_page_range(it, address, length)?;
            let there = base_page_range(it, at, length).map_err(|it| renamed(it, "address", "at"))?;
            let shared = it.share((from, pages), (to, there.first), rights.map(rights_of));
            shared.map_err(|error| match error {
                // The conflict is at the target address, so the error names `at`.
                Error::Invalid(it) if it.allowed == "an address where nothing is mapped yet" => {
                    renamed(Error::Invalid(it), "address", "at")
                }
                other => other,
            })
        })
    }

    /// Returns the leaf entry that maps an address and its level, or `None`.
    fn entry<'py>(&self, py: Python<'py>, process: u32, address: u64) -> PyResult<Bound<'py, PyAny>> {
        let found = self.try_with(py, |it| it.entry(process, page_of(it, address)?))?;
        to_python(py, None, &found)
    }

    /// Invalidates the TLB entries of a page, of a process, or all of them if neither is given. Returns the
    /// number dropped.
    fn invalidate(
        &self,
        py: Python<'_>,
        process: Option<u32>,
        address: Option<u64>,
        keep_global: bool,
    ) -> PyResult<u64> {
        self.try_with(py, |it| match (process, address) {
            (process, Some(address)) => {
                let page = page_of(it, address)?;
                it.invalidate_page(process.unwrap_or(it.current()), page)
            }
            (Some(process), None) => it.invalidate_space(process),
            (None, None) => Ok(it.invalidate_all(keep_global)),
        })
    }
}

/// The attributes of a new mapping, as passed from Python.
#[derive(distlab_data::Deserialize)]
#[serde(deny_unknown_fields)]
struct MappingOptions {
    rights: Rights,
    #[serde(rename = "global_")]
    global: bool,
    shared: bool,
    backing: Backing,
    /// The page size in bytes.
    page_size: u64,
}

impl MappingOptions {
    fn mapping(&self, machine: &Machine) -> Result<Mapping, Error> {
        let level = machine.geometry().level_of(self.page_size)?;
        let &Self { rights, global, shared, backing, .. } = self;
        Ok(Mapping { rights, global, shared, backing, level })
    }
}

/// Returns the error for an access to a machine whose policy has raised an exception before.
pub(super) fn failed_earlier() -> PyErr {
    let problem =
        "has failed or was interrupted in an earlier call, and has lost track of its pages; create a new Mmu";
    class::ParameterError::new_err(("policy", None::<u32>, "", problem))
}

/// Changes the parameter that an error names from `from` to `to`.
fn renamed(error: Error, from: &str, to: &str) -> Error {
    match error {
        Error::Invalid(mut it) if it.parameter == from => {
            to.clone_into(&mut it.parameter);
            Error::Invalid(it)
        }
        other => other,
    }
}

/// Replaces the value in an error about `parameter` with the value that the caller passed.
fn revalued(error: Error, parameter: &str, value: u64) -> Error {
    match error {
        Error::Invalid(mut it) if it.parameter == parameter => {
            it.value = value.to_string();
            Error::Invalid(it)
        }
        other => other,
    }
}

fn rights_of((writable, user, executable): (bool, bool, bool)) -> Rights {
    Rights { writable, user, executable }
}

fn page_of(machine: &Machine, address: u64) -> Result<u64, Error> {
    let geometry = machine.geometry();
    geometry.page_number(address).ok_or_else(|| {
        let allowed = if geometry.fits(address) {
            "a canonical address of the geometry"
        } else {
            "an address that fits in the geometry's word size"
        };
        Invalid::new("address", format!("{address:#x}"), allowed).into()
    })
}

fn base_page_range(machine: &Machine, address: u64, length: u64) -> Result<Range, Error> {
    range(machine, address, length, machine.geometry().levels() - 1)
}

/// Converts an address and a length in bytes to a range of pages, rounding the length up to whole pages of
/// `level`.
fn range(machine: &Machine, address: u64, length: u64, level: usize) -> Result<Range, Error> {
    let geometry = machine.geometry();
    let first = page_of(machine, address)?;
    let size = geometry.span_bytes(level);
    if address & ((1 << geometry.page_bits) - 1) != 0 {
        return Err(Invalid::new("address", format!("{address:#x}"), "the beginning of a page").into());
    }
    let refuse = || Invalid::new("length", length, "1 or more bytes, up to the end of the address space");
    let count = length.div_ceil(size);
    let pages = count.checked_mul(size >> geometry.page_bits).filter(|it| *it > 0).ok_or_else(refuse)?;
    let total = 1_u64 << geometry.page_number_bits();
    // A range cannot cross the non-canonical hole in the middle of the address space.
    let half = total / 2;
    let end =
        if geometry.word_bits == 64 && first < half && geometry.address_bits() < 64 { half } else { total };
    let last = first.checked_add(pages).filter(|it| *it <= end).ok_or_else(refuse)?;
    Ok(Range { first, end: last })
}

impl Mmu {
    /// Runs a fallible operation on the machine, and converts its error.
    fn try_with<T: Send>(
        &self,
        py: Python<'_>,
        body: impl FnOnce(&mut Machine) -> Result<T, Error> + Send,
    ) -> PyResult<T> {
        self.with_machine(py, body)?.map_err(|error| self.to_py_err(py, "process", error))
    }

    /// Runs an operation on the machine, with the GIL released unless a policy in Python needs it.
    /// Returns an error if such a policy has raised an exception.
    fn with_machine<T: Send>(
        &self,
        py: Python<'_>,
        body: impl FnOnce(&mut Machine) -> T + Send,
    ) -> PyResult<T> {
        if !self.calls_python {
            return Ok(py.detach(|| body(&mut self.machine.lock())));
        }
        // Waiting would deadlock, since the lock's owner is a policy that called us, or one that needs the GIL.
        let Some(mut machine) = self.machine.try_lock() else {
            let problem = "is running, so neither the policy itself nor another thread can use its Mmu now";
            return Err(class::ParameterError::new_err(("policy", py.None(), "", problem)));
        };
        let result = body(&mut machine);
        machine.take_failure().map_or(Ok(result), |failure| Err(raised(failure)))
    }

    fn to_py_err(&self, py: Python<'_>, process: &str, error: Error) -> PyErr {
        match error {
            Error::Invalid(it) => from_invalid(*it),
            Error::NoProcess(id) => {
                let known: Vec<String> =
                    self.processes(py).unwrap_or_default().iter().take(20).map(u32::to_string).collect();
                let allowed = format!("an existing process: {}", known.join(", "));
                class::ParameterError::new_err((process.to_owned(), id, allowed))
            }
            Error::OutOfMemory { what } => class::OutOfMemory::new_err(what),
            Error::Policy => failed_earlier(),
        }
    }

    fn stopped(&self, py: Python<'_>, at: usize, error: Error) -> PyErr {
        let error = renamed(error, "address", &format!("addresses[{at}]"));
        self.to_py_err(py, &format!("processes[{at}]"), error)
    }
}
