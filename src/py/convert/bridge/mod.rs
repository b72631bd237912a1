//! Converts any serializable Rust value to and from Python objects.
//!
//! The Python form is easy to write by hand. A struct is a dict, a unit variant is its name, a variant with
//! data is `{"variant": data}`, and the unit value is `None`. A node id is the node's name. An encoded Python
//! value ([`Plain`](super::plain::Plain)) is the original object. File contents become a `Content` object,
//! and may also be given as `bytes`.
//!
//! All type-specific work is done by `distlab_data`, as for files, so this module is compiled only once.
mod de;
mod error;
mod names;
pub mod parts;
mod ser;

use distlab_components::content::NAME as CONTENT;
pub use distlab_data::Selection;
use distlab_data::side_table;
use distlab_sim::extended::NAME as VALUE;
pub use error::Error;
pub use names::Names;
use pyo3::prelude::*;
pub use ser::show as parts_to_python;
use serde::{Serialize, de::DeserializeOwned};

use super::plain::PLAIN;

/// The serde name of the node id type.
const NODE_ID: &str = "NodeId";

/// Converts `value` to a Python object.
pub fn to_python<'py, T: Serialize + ?Sized>(
    py: Python<'py>,
    names: Option<&Names>,
    value: &T,
) -> PyResult<Bound<'py, PyAny>> {
    parts_to_python(py, names, &Selection::Whole, value).map_err(|error| error.into_pyerr(py, ""))
}

/// Converts a Python object to a `T`. Errors name the path to the invalid part, starting with `root`.
pub fn from_python<T: DeserializeOwned>(
    value: &Bound<'_, PyAny>,
    names: Option<&Names>,
    root: &str,
) -> PyResult<T> {
    let mut values = de::Values::new(value, names);
    side_table::with(|| distlab_data::read_from(&mut values)).map_err(|error| values.explain(error, root))
}
