//! Python bindings for virtual memory: allocation, access times, the MMU, page replacement and traces.
mod allocation;
mod compare;
mod emat;
mod mmu;
mod paging;
mod reference;

use pyo3::prelude::*;

/// Registers the classes and functions of all submodules.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    allocation::register(m)?;
    compare::register(m)?;
    emat::register(m)?;
    mmu::register(m)?;
    paging::register(m)?;
    reference::register(m)
}
