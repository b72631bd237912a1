//! The classes of users' values: how an instance is taken down, and how its class is found again by name.
//!
//! A file names a class, and nothing more. The class itself comes from here: a process knows the classes
//! whose instances it has taken down before, and those it was given when loading.
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple, PyType};

use crate::errors::class::ParameterTypeError;

/// What instances of a class are made of.
pub enum Shape {
    /// The fields of a dataclass.
    Dataclass(Vec<Py<PyString>>),
    /// The items of a named tuple.
    NamedTuple,
    /// The members of an enumeration.
    Enum,
    /// Whatever attributes an instance has: a user's node.
    Node,
}

/// A class whose instances are data.
pub struct Class {
    /// `module:qualname`.
    pub key: String,
    /// The class itself.
    pub object: Py<PyType>,
    /// What its instances are made of.
    pub shape: Shape,
}

struct Registry {
    by_address: BTreeMap<usize, Arc<Class>>,
    by_key: BTreeMap<String, Arc<Class>>,
    /// Those that were given for the file that was opened last.
    given: Vec<Arc<Class>>,
}

/// No Python code runs while it is locked. Classes stay for good, so an address is never another class's.
static REGISTRY: Mutex<Registry> =
    Mutex::new(Registry { by_address: BTreeMap::new(), by_key: BTreeMap::new(), given: Vec::new() });

thread_local! {
    /// Whether a file is being opened for which classes were given: they come before all that are known otherwise.
    static OPENING: Cell<bool> = const { Cell::new(false) };
}

/// The class of a value, if instances of it are data.
pub fn of(class: &Bound<'_, PyType>) -> PyResult<Option<Arc<Class>>> {
    let known = REGISTRY.lock().by_address.get(&(class.as_ptr() as usize)).cloned();
    if let Some(known) = known {
        return Ok((!matches!(known.shape, Shape::Node)).then_some(known));
    }
    shape_of(class)?.map(|shape| enter(class, shape)).transpose()
}

/// Makes a class known: a node's, or one that a file to be loaded names.
pub fn remember(class: &Bound<'_, PyType>) -> PyResult<Arc<Class>> {
    let known = REGISTRY.lock().by_address.get(&(class.as_ptr() as usize)).cloned();
    match known {
        Some(known) => Ok(known),
        None => enter(class, shape_of(class)?.unwrap_or(Shape::Node)),
    }
}

/// Opens a file for which these classes are given. Each is found by its own name alone if it has moved to another module
/// since, as from a notebook.
pub fn give<R>(classes: &[Bound<'_, PyAny>], open: impl FnOnce() -> PyResult<R>) -> PyResult<R> {
    struct Opening;
    impl Drop for Opening {
        fn drop(&mut self) {
            OPENING.set(false);
        }
    }
    let known = |it: &Bound<'_, PyAny>| match it.cast::<PyType>() {
        Ok(class) => remember(class),
        Err(_) => Err(ParameterTypeError::new_err(("nodes", it.clone().unbind(), "classes of nodes"))),
    };
    let given: Vec<Arc<Class>> = classes.iter().map(known).collect::<PyResult<_>>()?;
    if given.is_empty() {
        return open();
    }
    let before = std::mem::replace(&mut REGISTRY.lock().given, given);
    drop(before);
    OPENING.set(true);
    let _opening = Opening;
    open()
}

/// The class that is given under a name for the file that is being opened.
pub fn given(key: &str) -> Option<Arc<Class>> {
    OPENING.get().then(|| among(&REGISTRY.lock().given, key))?
}

/// Returns the class last seen under each name.
pub fn known() -> Vec<Arc<Class>> {
    REGISTRY.lock().by_key.values().cloned().collect()
}

/// The class last seen under a name.
pub fn named(key: &str) -> Option<Arc<Class>> {
    let known = given(key).or_else(|| REGISTRY.lock().by_key.get(key).cloned());
    known.or_else(|| among(&REGISTRY.lock().given, key)).or_else(|| imported(key))
}

/// The class of this name in a module that somebody has imported, if instances of it are data.
fn imported(key: &str) -> Option<Arc<Class>> {
    let (module, names) = key.split_once(':')?;
    Python::attach(|py| {
        let mut found = py
            .import(intern!(py, "sys"))
            .ok()?
            .getattr(intern!(py, "modules"))
            .ok()?
            .get_item(module)
            .ok()?;
        for name in names.split('.') {
            found = found.getattr(intern!(py, "__dict__")).ok()?.get_item(name).ok()?; // runs no code of a module
        }
        of(found.cast::<PyType>().ok()?).ok()?
    })
}

/// The class of a name; if there is none, the only one that is called so in another module.
fn among(classes: &[Arc<Class>], key: &str) -> Option<Arc<Class>> {
    let mut namesakes = classes.iter().filter(|it| own_name(&it.key) == own_name(key));
    let found = classes.iter().find(|it| it.key == key).or_else(|| {
        let first = namesakes.next()?;
        namesakes.all(|it| Arc::ptr_eq(it, first)).then_some(first)
    });
    found.cloned()
}

/// A key without its module.
fn own_name(key: &str) -> &str {
    key.split_once(':').map_or(key, |it| it.1)
}

fn enter(class: &Bound<'_, PyType>, shape: Shape) -> PyResult<Arc<Class>> {
    // The key is saved and is part of fingerprints, so a class of the package keeps it when it moves to another module.
    let moved = class.py().import("distlab._moved")?;
    let module: String = moved.call_method1("stored_module", (class.module()?,))?.extract()?;
    let key = format!("{module}:{}", class.qualname()?.to_str()?);
    let entry = Arc::new(Class { key: key.clone(), object: class.clone().unbind(), shape });
    let mut registry = REGISTRY.lock();
    registry.by_address.insert(class.as_ptr() as usize, entry.clone());
    let replaced = registry.by_key.insert(key, entry.clone());
    drop(registry);
    drop(replaced);
    Ok(entry)
}

fn shape_of(class: &Bound<'_, PyType>) -> PyResult<Option<Shape>> {
    let py = class.py();
    if let Some(fields) = class.getattr_opt(intern!(py, "__dataclass_fields__"))? {
        // Node classes may be dataclasses too: what they hold beside the fields counts as well.
        let node = py.import(intern!(py, "distlab.cluster.node"))?.getattr(intern!(py, "Node"))?;
        return if class.is_subclass(&node)? { Ok(None) } else { dataclass(&fields).map(Some) };
    }
    if class.is_subclass(&py.import(intern!(py, "enum"))?.getattr(intern!(py, "Enum"))?)? {
        return Ok(Some(Shape::Enum));
    }
    let named = class.is_subclass_of::<PyTuple>()? && class.hasattr(intern!(py, "_fields"))?;
    Ok(named.then_some(Shape::NamedTuple))
}

fn dataclass(fields: &Bound<'_, PyAny>) -> PyResult<Shape> {
    let py = fields.py();
    let kind = py.import(intern!(py, "dataclasses"))?.getattr(intern!(py, "_FIELD"))?;
    let mut names = Vec::new();
    for field in fields.call_method0(intern!(py, "values"))?.try_iter()? {
        let field = field?;
        if field.getattr(intern!(py, "_field_type"))?.is(&kind) {
            names.push(field.getattr(intern!(py, "name"))?.cast_into::<PyString>()?.unbind());
        }
    }
    Ok(Shape::Dataclass(names))
}
