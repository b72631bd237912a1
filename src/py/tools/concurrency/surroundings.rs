//! What a function sees of its surroundings: the variables of functions around it, and its arguments.
//!
//! An exploration performs a function many times, in an order that has nothing to do with the program's. That is right as
//! long as goroutines share only what `go` has made; what else they share must not change.
use std::hash::{Hash, Hasher};

use distlab_py_convert::plain::Plain;
use distlab_sim::Fingerprint;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};

use super::asks::{PyThing, Starts};

/// How deep functions that refer to functions are looked into.
const DEEPEST: u32 = 4;

/// All that a function sees, with a hash of each value.
pub struct Surroundings(Vec<(String, u64)>);

impl Surroundings {
    /// As they are now.
    pub fn of(py: Python<'_>, starts: &Starts) -> Self {
        let (function, args, kwargs) = starts;
        let mut found = variables(function.bind(py), 0);
        let named = |it: usize| format!("argument {}", it + 1);
        found.extend(args.bind(py).iter().enumerate().map(|(at, it)| (named(at), state(&it, 0))));
        for (name, it) in kwargs.iter().flat_map(|it| it.bind(py).iter()) {
            found.push((name.to_string(), state(&it, 0)));
        }
        Self(found)
    }

    /// The name of something that is not what it was.
    pub fn changed(&self, py: Python<'_>, starts: &Starts) -> Option<String> {
        let now = Self::of(py, starts);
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
    let content =
        |cell: Bound<'_, PyAny>| cell.getattr(intern!(py, "cell_contents")).map_or(0, |it| state(&it, depth));
    names.into_iter().zip(cells.iter().map(content)).collect()
}

/// A hash of a value that is data, or of which object it is.
fn state(value: &Bound<'_, PyAny>, depth: u32) -> u64 {
    if let Ok(thing) = value.cast::<PyThing>() {
        return thing.get().handle;
    }
    let mut hash = Fingerprint::new(depth.into());
    if value.hasattr(intern!(value.py(), "__code__")).unwrap_or(false) {
        if depth < DEEPEST {
            variables(value, depth + 1).hash(&mut hash);
        }
    } else if let Ok(data) = Plain::encode(value, "") {
        data.bytes().hash(&mut hash);
        return hash.finish();
    }
    hash.write_usize(value.as_ptr() as usize);
    hash.finish()
}

/// The same function with variables of its own, which nobody else sets anew.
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
        Err(_) => Ok(it), // nothing is in it yet
    };
    let cells = PyTuple::new(py, cells.iter().map(copy).collect::<PyResult<Vec<_>>>()?)?;
    let arguments =
        (part("__code__")?, part("__globals__")?, part("__name__")?, part("__defaults__")?, cells);
    let made = kind.call1(arguments)?;
    made.setattr(intern!(py, "__kwdefaults__"), part("__kwdefaults__")?)?;
    Ok(made)
}

/// A copy of what a goroutine is to do, detached from what else goes on.
pub fn own(py: Python<'_>, starts: &Starts) -> PyResult<Starts> {
    let (function, args, kwargs) = starts;
    let kwargs: Option<Py<PyDict>> = kwargs.as_ref().map(|it| it.clone_ref(py));
    Ok((detached(function.bind(py))?.unbind(), args.clone_ref(py), kwargs))
}
