//! Anything that can be serialized, as Python values and back.
//!
//! The form is the one people write by hand: a struct is a dict, a variant without data its name, one with
//! data `{"variant": data}`, nothing is None. A node's id is its name. What a user's own node sent, stored
//! or answered ([`Plain`](super::plain::Plain)) is the value itself. A content is bytes, or a `Content`.
//!
//! Types are read and written by `distlab_data` alone, as for files; what stands here knows no type.
mod de;
mod error;
mod names;
pub mod parts;
mod ser;

use distlab_components::content::NAME as CONTENT;
pub use distlab_data::Parts;
use distlab_data::aside;
pub use error::Error;
pub use names::Names;
use pyo3::prelude::*;
pub use ser::show as parts_to_python;
use serde::{Serialize, de::DeserializeOwned};

use super::plain::PLAIN;

/// The type of a node's id.
const NODE_ID: &str = "NodeId";

/// `value` as a Python value.
pub fn to_python<'py, T: Serialize + ?Sized>(
    py: Python<'py>,
    names: Option<&Names>,
    value: &T,
) -> PyResult<Bound<'py, PyAny>> {
    parts_to_python(py, names, &Parts::Whole, value).map_err(|error| error.into_pyerr(py, ""))
}

/// A `T` from a Python value. Errors call it `root`, and name the path to what is wrong.
pub fn from_python<T: DeserializeOwned>(
    value: &Bound<'_, PyAny>,
    names: Option<&Names>,
    root: &str,
) -> PyResult<T> {
    let mut values = de::Values::new(value, names);
    aside::with(|| distlab_data::take(&mut values)).map_err(|error| values.explain(error, root))
}
