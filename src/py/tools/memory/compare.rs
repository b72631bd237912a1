//! Parallel replay of one trace on several MMU configurations.
use distlab_data::Serialize;
use distlab_memory::mmu::{Batch, Config, Error, Machine, Replayed, Replayer, Results, Usage};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::{class, from_invalid};
use distlab_py_convert::interrupt::{Cancellation, run_interruptible};
use distlab_py_convert::room;
use distlab_sim::parallel::in_pool;
use numpy::PyReadonlyArray1;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use rayon::prelude::*;

use super::mmu::failed_earlier;

/// The result of one machine: its counters and its final resource use.
#[derive(Serialize)]
struct Compared {
    replayed: Replayed,
    usage: Usage,
}

/// Replays the same accesses on a new machine for each configuration, in parallel.
#[pyfunction]
pub fn mmu_compare<'py>(
    py: Python<'py>,
    configs: Vec<Bound<'py, PyDict>>,
    addresses: PyReadonlyArray1<'py, u64>,
    kinds: Option<PyReadonlyArray1<'py, u8>>,
    processes: Option<PyReadonlyArray1<'py, u32>>,
    parts: usize,
) -> PyResult<Vec<Bound<'py, PyAny>>> {
    let read = |it: &Bound<'py, PyDict>| from_python(it.as_any(), None, "mmu");
    let configs = configs.iter().map(read).collect::<PyResult<Vec<Config>>>()?;
    let kinds = kinds.as_ref().map(|it| it.as_slice()).transpose()?;
    let processes = processes.as_ref().map(|it| it.as_slice()).transpose()?;
    let addresses = addresses.as_slice()?;
    let batch = Batch { addresses, kinds, processes, supervisor: false, lenient: false };
    let threads = crate::available_cores().min(configs.len()).max(1);
    let free = room::free_bytes(py, threads)? / threads;
    let found = run_interruptible(py, |cancelled| {
        in_pool(|| {
            configs
                .par_iter()
                .map(|config| replay(config, batch, parts, free, cancelled))
                .collect::<Result<Vec<_>, _>>()
        })
    })?;
    let found = found.map_err(|(at, error)| to_py_err(at, error))?;
    found.iter().map(|it| to_python(py, None, it)).collect()
}

/// Replays the batch on one new machine, which may take `free` bytes. An error is returned with the index of its access.
fn replay(
    config: &Config,
    batch: Batch<'_>,
    parts: usize,
    free: usize,
    cancelled: &Cancellation,
) -> Result<Compared, (usize, Error)> {
    let mut machine = Machine::new(config).map_err(|it| (0, it.into()))?;
    machine.limit_growth(free);
    let mut replayer = Replayer::new(&machine, batch, Results::default(), parts);
    while !replayer.is_done() && !cancelled.is_requested() {
        replayer.step(&mut machine)?;
    }
    Ok(Compared { replayed: replayer.finish(&machine), usage: machine.usage() })
}

fn to_py_err(at: usize, error: Error) -> PyErr {
    match error {
        Error::Invalid(mut it) => {
            if it.parameter == "address" {
                it.parameter = format!("addresses[{at}]");
            }
            from_invalid(*it)
        }
        Error::NoProcess(id) => {
            class::ParameterError::new_err((format!("processes[{at}]"), id, "an existing process"))
        }
        Error::OutOfMemory { what } => class::OutOfMemory::new_err(what),
        Error::Policy => failed_earlier(),
    }
}
