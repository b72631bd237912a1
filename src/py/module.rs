//! The entry point of the native module `distlab._core`. This file belongs to the crate `distlab`.
use pyo3::prelude::*;

// The bindings are tested only with the GIL, so a free-threaded Python must enable it when it imports them.
#[pymodule(name = "_core", gil_used = true)]
fn core_module(module: &Bound<'_, PyModule>) -> PyResult<()> {
    distlab_py_convert::register(module)?;
    distlab_py_tools::register(module)?;
    distlab_py_cluster::register(module)
}
