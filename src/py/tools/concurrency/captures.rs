//! Snapshots of the captured variables and arguments of a goroutine's function, to detect untracked shared
//! state.
//!
//! An exploration executes a function many times, in an order unrelated to the program's. That is sound only
//! if goroutines communicate through objects that `go` created. Any other shared state must not change.
use std::hash::{Hash, Hasher};

use distlab_py_convert::plain::Plain;
use distlab_sim::Fingerprint;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};

use super::requests::{EntryPoint, PyShared};

/// Maximum depth to which the closures of captured functions are inspected.
const MAX_CLOSURE_DEPTH: u32 = 4;

/// The names of a function's captured variables and arguments, each with a hash of its value.
pub struct Captures(Vec<(String, u64)>);

impl Captures {
    /// Takes a snapshot of the current values.
    pub fn of(py: Python<'_>, entry_point: &EntryPoint) -> Self {
        let (function, args, kwargs) = entry_point;
        let mut found = variables(function.bind(py), 0);
        let named = |it: usize| format!("argument {}", it + 1);
        found.extend(args.bind(py).iter().enumerate().map(|(at, it)| (named(at), value_hash(&it, 0))));
        for (name, it) in kwargs.iter().flat_map(|it| it.bind(py).iter()) {
            found.push((name.to_string(), value_hash(&it, 0)));
        }
        Self(found)
    }

    /// Returns the name of a variable or argument that has changed since the snapshot.
    pub fn changed(&self, py: Python<'_>, entry_point: &EntryPoint) -> Option<String> {
        let now = Self::of(py, entry_point);
        self.0.iter().zip(now.0).find(|(before, now)| **before != *now).map(|(before, _)| before.0.clone())
    }
}

fn variables(function: &Bound<'_, PyAny>, depth: u32) -> Vec<(String, u64)> {
    let py = function.py();
    let names =
        function.getattr(intern!(py, "__code__")).and_then(|it| it.getattr(intern!(py, "co_freevars")));
    let cells = function.getattr(intern!(py, "__closure__"));
    let (Ok(names), Ok(cells)) = (names, cells) else { return vec![] };
    let (Ok(names), Ok(cells)) = (names.extract::<Vec<String>>(), cells.cast_into::<PyTuple>()) else {
        return vec![];
    };
    let content = |cell: Bound<'_, PyAny>| {
        cell.getattr(intern!(py, "cell_contents")).map_or(0, |it| value_hash(&it, depth))
    };
    names.into_iter().zip(cells.iter().map(content)).collect()
}

/// Returns a hash of a value's contents if it is plain data, and otherwise of its identity.
fn value_hash(value: &Bound<'_, PyAny>, depth: u32) -> u64 {
    if let Ok(shared) = value.cast::<PyShared>() {
        return shared.get().handle;
    }
    let mut hash = Fingerprint::new(depth.into());
    if value.hasattr(intern!(value.py(), "__code__")).unwrap_or(false) {
        if depth < MAX_CLOSURE_DEPTH {
            variables(value, depth + 1).hash(&mut hash);
        }
    } else if let Ok(data) = Plain::encode(value, "") {
        data.bytes().hash(&mut hash);
        return hash.finish();
    }
    hash.write_usize(value.as_ptr() as usize);
    hash.finish()
}

/// Returns a copy of a function with its own closure cells, so that rebinding the original variables does not
/// affect it.
pub fn detached<'py>(function: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let py = function.py();
    let types = py.import(intern!(py, "types"))?;
    let kind = types.getattr(intern!(py, "FunctionType"))?;
    if !function.get_type().is(&kind) {
        return Ok(function.clone());
    }
    let part = |name: &str| function.getattr(name);
    let Ok(cells) = part("__closure__")?.cast_into::<PyTuple>() else { return Ok(function.clone()) };
    let cell = types.getattr(intern!(py, "CellType"))?;
    let copy = |it: Bound<'py, PyAny>| match it.getattr(intern!(py, "cell_contents")) {
        Ok(value) => cell.call1((value,)),
        Err(_) => Ok(it), // the cell is still empty
    };
    let cells = PyTuple::new(py, cells.iter().map(copy).collect::<PyResult<Vec<_>>>()?)?;
    let arguments =
        (part("__code__")?, part("__globals__")?, part("__name__")?, part("__defaults__")?, cells);
    let copy_of_function = kind.call1(arguments)?;
    copy_of_function.setattr(intern!(py, "__kwdefaults__"), part("__kwdefaults__")?)?;
    Ok(copy_of_function)
}

/// Returns a copy of a goroutine's entry point whose function has its own closure cells.
pub fn detach_entry_point(py: Python<'_>, entry_point: &EntryPoint) -> PyResult<EntryPoint> {
    let (function, args, kwargs) = entry_point;
    let kwargs: Option<Py<PyDict>> = kwargs.as_ref().map(|it| it.clone_ref(py));
    Ok((detached(function.bind(py))?.unbind(), args.clone_ref(py), kwargs))
}
