//! Python bindings for clusters and their model checking. All values cross the boundary as plain data or
//! numpy columns, so no code here is specific to a protocol.
#![allow(missing_docs)] // only the bindings use this crate

mod actor;
mod causes;
mod client;
mod codec;
mod context;
mod disk;
mod explore;
mod host;
mod log;
mod lying;
mod machine;
mod memory;
mod migrations;
mod node;
mod owner;
mod plans;
mod program;
mod reports;
mod requests;
mod shown;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervisor;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod traced;
mod user_memory;
mod watchdog;
mod world;

use pyo3::prelude::*;
use pyo3::types::PySequence;

/// Adds this crate's classes and functions to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_class::<world::PyWorld>()?;
    m.add_class::<world::PyPayloads>()?;
    m.add_class::<world::PyRouter>()?;
    m.add_class::<causes::CauseReader>()?;
    m.add_class::<causes::PyCauses>()?;
    m.add_class::<causes::PyScope>()?;
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    m.add_class::<traced::PyTracedCommand>()?;
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    m.add_class::<host::machine::PyMachine>()?;
    world::live::register(m)?;
    m.add_class::<context::Context>()?;
    PySequence::register::<log::Log>(m.py())?;
    m.add_class::<host::Kernel>()?;
    m.add_class::<host::FileSystem>()?;
    m.add_class::<host::PyAddresses>()?;
    m.add_function(wrap_pyfunction!(watchdog::running_handlers, m)?)?;
    m.add_function(wrap_pyfunction!(watchdog::reset_watchdog, m)?)?;
    m.add_function(wrap_pyfunction!(codec::audit_codec, m)?)?;
    m.add_function(wrap_pyfunction!(world::run_plain_pool, m)?)?;
    m.add_class::<plans::PyFaultRun>()?;
    m.add_function(wrap_pyfunction!(plans::paired_faults, m)?)?;
    m.add_function(wrap_pyfunction!(plans::shrink_plan, m)?)?;
    m.add_class::<explore::view::PyView>()?;
    m.add_class::<requests::RequestGenerator>()?;
    m.add_class::<program::Request>()?;
    distlab_components::foreign::register(program::ORIGIN);
    m.add_function(wrap_pyfunction!(machine::machine_class, m)?)?;
    m.add_function(wrap_pyfunction!(machine::state_machine, m)?)?;
    distlab_components::store::custom::set_factory(machine::ORIGIN);
    m.add_function(wrap_pyfunction!(explore::explore_named, m)?)?;
    m.add_function(wrap_pyfunction!(explore::explore_spec, m)?)
}
