//! Saves and loads worlds. The files contain only data, never code.
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};

use distlab_data::file::{self, Part, Spool};
use distlab_data::{Deserialize, Serialize};
use distlab_py_convert::errors::bad_value;
use distlab_py_convert::fault;
use distlab_py_convert::guard::guarded;
use distlab_py_convert::plain::{Plain, give};
use distlab_py_convert::room::{self, Task};
use distlab_py_convert::saved;
use distlab_sim::{Protocol, World, interned};
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use pyo3::{IntoPyObjectExt, intern};

use super::{Engine, Object, PyWorld, parts};
use crate::actor::Actor;
use crate::owner::Owner;
use crate::{machine, migrations};

pub const KIND: &str = "cluster";

/// The length of a file from which the memory of its world is measured.
const LARGE_FILE: usize = 1 << 20;

/// The contents of a file: the world, and the metadata that the Python `Cluster` keeps with it.
#[derive(Serialize)]
struct Cluster<'a> {
    notes: &'a Plain,
    world: &'a World<Actor>,
}

#[derive(Deserialize)]
pub struct Opened {
    pub notes: Plain,
    pub world: World<Actor>,
}

/// Keeps the compressed frames of a file in a Python file object or, without one, in memory.
struct Frames {
    file: Option<Py<PyAny>>,
    is_rewound: AtomicBool,
}

impl Frames {
    /// Runs `body` unless the save has failed already. An exception is deferred to the end of the save.
    fn attempt<T>(body: impl FnOnce(Python<'_>) -> PyResult<T>) -> Option<T> {
        if fault::is_pending() {
            None
        } else {
            Python::attach(body).map_err(|error| fault::store(None, error)).ok()
        }
    }
}

impl Spool for Frames {
    fn store(&self, mut frame: Vec<u8>) -> Part {
        let stored = Self::attempt(|py| {
            let Some(file) = &self.file else {
                room::charge(frame.len())?;
                frame.shrink_to_fit();
                return Ok(Part::Kept(frame));
            };
            file.call_method1(py, intern!(py, "write"), (PyBytes::new(py, &frame),))?;
            Ok(Part::Spooled(frame.len()))
        });
        stored.unwrap_or(Part::Spooled(0))
    }

    fn read(&self, length: usize) -> Vec<u8> {
        let read = |py: Python<'_>, file: &Py<PyAny>| {
            if !self.is_rewound.swap(true, Ordering::Relaxed) {
                file.call_method1(py, intern!(py, "seek"), (0,))?;
            }
            let frame = file.bind(py).call_method1(intern!(py, "read"), (length,))?;
            Ok(frame.cast_into::<PyBytes>()?.as_bytes().to_vec())
        };
        self.file.as_ref().and_then(|file| Self::attempt(|py| read(py, file))).unwrap_or_default()
    }
}

/// Returns the file of a world as bytes or, with a spool, as the parts that `World.save` describes in `_core.pyi`.
pub fn save<'py>(
    py: Python<'py>,
    engine: &Engine,
    notes: Option<Object<'py>>,
    spool: Option<Py<PyAny>>,
) -> PyResult<Object<'py>> {
    let _task = Task::begin(if spool.is_some() { "saving to a file" } else { "saving" }, 0)?;
    let notes = &notes.map_or_else(|| Ok(Plain::default()), |it| Plain::encode(&it, "notes"))?;
    if let Some(function) = engine.open()?.env.lies.first() {
        let allowed = "no function as a lie, because a cluster cannot be saved with one";
        return Err(bad_value("lie", function.bind(py), allowed));
    }
    engine.owner.get().classes(py).iter().try_for_each(|class| machine::keep_saved(class.bind(py)))?;
    let (inner, frames) = (engine.open()?, Frames { file: spool, is_rewound: AtomicBool::new(false) });
    let cluster = Cluster { notes, world: &inner.world };
    let parts = guarded(Some(inner.world.seed()), || file::stream(KIND, &cluster, &frames, room::has_room));
    // An exception from encoding a user's object is more informative than the serialization error.
    if let Some(error) = fault::take().map(|fault| fault.error).or(room::take_refusal()) {
        return Err(error);
    }
    let parts = parts?.map_err(|error| saved::unwritable(KIND, &error))?;
    if frames.file.is_none() {
        return joined(py, &parts);
    }
    let shown = parts.iter().map(|part| match part {
        Part::Kept(bytes) => Ok(PyBytes::new(py, bytes).into_any()),
        Part::Spooled(length) => length.into_bound_py_any(py),
    });
    shown.collect::<PyResult<Vec<_>>>()?.into_bound_py_any(py)
}

fn joined<'py>(py: Python<'py>, parts: &[Part]) -> PyResult<Object<'py>> {
    let kept = || parts.iter().map(|part| if let Part::Kept(bytes) = part { &bytes[..] } else { &[] });
    let length = kept().map(<[u8]>::len).sum();
    room::charge(length)?;
    let fill = |mut rest: &mut [u8]| Ok(kept().try_for_each(|bytes| rest.write_all(bytes))?);
    Ok(PyBytes::new_with(py, length, fill)?.into_any())
}

/// Returns a saved world, ready to run, and its notes. `nodes` has the classes of its Python nodes.
pub fn open<'py>(py: Python<'py>, saved: &[u8], nodes: &[Object<'py>]) -> PyResult<(PyWorld, Object<'py>)> {
    let owner = Py::new(py, Owner::default())?;
    let _scope = owner.get().enter();
    let resident = || if saved.len() < LARGE_FILE { Ok(0) } else { room::resident_bytes(py) };
    let before = resident()?;
    let (world, notes) = give(nodes, || {
        let opened = interned::during(|| guarded(None, || migrations::load(saved)))?;
        let Opened { world, notes } = fault::take().map_or(opened, |fault| Err(fault.error))?;
        Ok((world, notes.decode(py)?))
    })?;
    let env = parts::env_of(py, &world)?;
    let calls_out = world.nodes().iter().any(|node| node.state().unwrap_or(node.spawned()).calls_out());
    let engine = Engine::new(world, env, calls_out, owner);
    engine.open()?.memory.grown = resident()?.saturating_sub(before) as u64;
    Ok((PyWorld(engine), notes))
}
