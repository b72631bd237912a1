//! The registry of user classes: how their instances are encoded, and how a class is found again by name.
//!
//! A file stores only the name of a class, never its code. A process can resolve the classes whose instances
//! it has encoded before, those passed to it when loading, the data classes of this package, and those in
//! modules that are already imported.
//!
//! A class may refer to a cluster, so the registry keeps it alive only if data may name it: it keeps one class for each
//! name of a data class, and for each name that was saved or passed for loading.
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::LocalKey;

use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple, PyType, PyWeakrefReference};

use crate::errors::class::{ParameterTypeError, SerializationError};

/// The module that gives each class its key, and finds the classes of this package by their keys.
const KEYS: &str = "distlab._keys";

/// The way in which instances of a class are encoded.
pub enum Shape {
    /// A dataclass, with the names of its fields.
    Dataclass(Vec<Py<PyString>>),
    /// A named tuple, encoded as its items.
    NamedTuple,
    /// An enumeration, encoded as the name or value of a member.
    Enum,
    /// A user's node, encoded as all of its attributes.
    Node,
}

/// A registered user class.
pub struct Class {
    /// The name under which the class is saved: `module:qualname`.
    pub key: String,
    /// Whether the class belongs to this package.
    pub is_own: bool,
    object: Py<PyWeakrefReference>,
    /// The way in which its instances are encoded.
    pub shape: Shape,
}

impl Class {
    /// Returns the Python class, or an error if it has been freed.
    pub fn object<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyType>> {
        self.object.bind(py).upgrade_as()?.ok_or_else(|| unknown(&self.key))
    }

    /// Returns `false` if the Python class has been freed.
    pub fn is_alive(&self, py: Python<'_>) -> bool {
        self.object.bind(py).upgrade().is_some()
    }
}

/// Returns the error for a class that cannot be found.
pub(super) fn unknown(key: &str) -> PyErr {
    let problem =
        format!("the class {key} is not known here: import it, or give it to load(..., nodes=[...])");
    SerializationError::new_err((String::new(), key.to_owned(), String::new(), problem))
}

/// A map from classes to values that does not keep the classes alive. Its methods run no Python code.
pub struct ByClass<T> {
    by_address: BTreeMap<usize, (Py<PyWeakrefReference>, T)>,
    /// The number of entries after the freed classes were last removed.
    swept_len: usize,
}

impl<T> ByClass<T> {
    /// The map without entries.
    pub const EMPTY: Self = Self { by_address: BTreeMap::new(), swept_len: 0 };

    /// Returns the value of `class`, and not that of a freed class at the same address.
    pub fn get(&self, class: &Bound<'_, PyType>) -> Option<&T> {
        let (reference, value) = self.by_address.get(&class.as_ptr().addr())?;
        reference.bind(class.py()).upgrade().map(|_| value)
    }

    /// Sets the value of the class that `reference` refers to.
    pub fn insert(&mut self, reference: Bound<'_, PyWeakrefReference>, value: T) {
        if self.by_address.len() > 2 * self.swept_len {
            self.by_address.retain(|_, (other, _)| other.bind(reference.py()).upgrade().is_some());
            self.swept_len = self.by_address.len();
        }
        if let Some(class) = reference.upgrade() {
            self.by_address.insert(class.as_ptr().addr(), (reference.unbind(), value));
        }
    }
}

struct Registry {
    by_class: ByClass<Arc<Class>>,
    /// The class of each name that was last registered, with the reference that keeps it alive, if any.
    by_key: BTreeMap<String, (Arc<Class>, Option<Py<PyType>>)>,
    /// The classes that were last passed to [`give`].
    given: Vec<Arc<Class>>,
}

/// The global registry. No Python code runs while it is locked.
static REGISTRY: Mutex<Registry> =
    Mutex::new(Registry { by_class: ByClass::EMPTY, by_key: BTreeMap::new(), given: Vec::new() });

thread_local! {
    /// Whether a file is being loaded with explicitly given classes, which take precedence over all others.
    static OPENING: Cell<bool> = const { Cell::new(false) };
    /// Whether a file is being loaded, with or without given classes.
    static LOADING: Cell<bool> = const { Cell::new(false) };
}

/// Registers and returns `class` if its instances are valid values: a dataclass, named tuple or enumeration.
pub fn of(class: &Bound<'_, PyType>) -> PyResult<Option<Arc<Class>>> {
    let known = REGISTRY.lock().by_class.get(class).cloned();
    if let Some(known) = known {
        return Ok((!matches!(known.shape, Shape::Node)).then_some(known));
    }
    shape_of(class)?.map(|shape| register(class, shape)).transpose()
}

/// Registers any class, such as that of a node or one that a saved file refers to.
pub fn remember(class: &Bound<'_, PyType>) -> PyResult<Arc<Class>> {
    let known = REGISTRY.lock().by_class.get(class).cloned();
    match known {
        Some(known) => Ok(known),
        None => register(class, shape_of(class)?.unwrap_or(Shape::Node)),
    }
}

/// Registers a class that saved data names. The newest class of that name, which loads such data, then stays alive.
pub fn keep(class: &Bound<'_, PyType>) -> PyResult<Arc<Class>> {
    let entry = remember(class)?;
    if matches!(entry.shape, Shape::Node) {
        let newest = registered(class.py(), &entry.key).unwrap_or_else(|| entry.clone());
        let kept = (newest.clone(), Some(newest.object(class.py())?.unbind()));
        let replaced = REGISTRY.lock().by_key.insert(entry.key.clone(), kept);
        drop(replaced);
    }
    Ok(entry)
}

/// Runs `open`, which loads a file, with `classes` taking precedence. A given class also matches by its
/// qualified name alone, in case it has moved to another module (for example, out of a notebook).
pub fn give<R>(classes: &[Bound<'_, PyAny>], open: impl FnOnce() -> PyResult<R>) -> PyResult<R> {
    struct Restore(&'static LocalKey<Cell<bool>>, bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            self.0.set(self.1);
        }
    }
    let _loading = Restore(&LOADING, LOADING.replace(true));
    let known = |it: &Bound<'_, PyAny>| match it.cast::<PyType>() {
        Ok(class) => keep(class),
        Err(_) => Err(ParameterTypeError::new_err(("nodes", it.clone().unbind(), "classes of nodes"))),
    };
    let given: Vec<Arc<Class>> = classes.iter().map(known).collect::<PyResult<_>>()?;
    if given.is_empty() {
        return open();
    }
    let before = std::mem::replace(&mut REGISTRY.lock().given, given);
    drop(before);
    let _opening = Restore(&OPENING, OPENING.replace(true));
    open()
}

/// Returns `true` while a file is being loaded.
pub(super) fn is_loading() -> bool {
    LOADING.get()
}

/// Returns the class named `key` among those passed to `give`. Returns `None` if there is none, or if no file
/// is being loaded.
pub fn given(key: &str) -> Option<Arc<Class>> {
    OPENING.get().then(|| find_by_name(&REGISTRY.lock().given, key))?
}

/// Returns the most recently registered class of each name.
pub fn known() -> Vec<Arc<Class>> {
    REGISTRY.lock().by_key.values().map(|(class, _)| class.clone()).collect()
}

/// Returns the most recently registered class of a name, unless it has been freed.
fn registered(py: Python<'_>, key: &str) -> Option<Arc<Class>> {
    REGISTRY.lock().by_key.get(key).map(|(class, _)| class.clone()).filter(|class| class.is_alive(py))
}

/// Resolves a class name, trying this package, the given classes, the registered classes, and then imported modules.
pub fn named(py: Python<'_>, key: &str) -> Option<Arc<Class>> {
    let moved = || {
        let class = find_by_name(&REGISTRY.lock().given, key)?;
        if class.is_alive(py) { Some(class) } else { registered(py, &class.key) }
    };
    own(py, key)
        .or_else(|| given(key))
        .or_else(|| registered(py, key))
        .or_else(moved)
        .or_else(|| imported(key))
}

fn is_own(key: &str) -> bool {
    key.starts_with("distlab.")
}

/// Looks up a dataclass, named tuple or enumeration of this package, which imports its module.
fn own(py: Python<'_>, key: &str) -> Option<Arc<Class>> {
    if !is_own(key) {
        return None;
    }
    if let Some(class) = registered(py, key) {
        return (!matches!(class.shape, Shape::Node)).then_some(class);
    }
    let found = py.import(KEYS).ok()?.call_method1("find", (key,)).ok()?;
    of(found.cast::<PyType>().ok()?).ok()?
}

/// Looks up a dataclass, named tuple or enumeration in a module that is already imported.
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
            found = found.getattr(intern!(py, "__dict__")).ok()?.get_item(name).ok()?; // bypasses a module's `__getattr__`
        }
        of(found.cast::<PyType>().ok()?).ok()?
    })
}

/// Returns the class named `key` or, failing that, the only class with the same qualified name in another
/// module.
fn find_by_name(classes: &[Arc<Class>], key: &str) -> Option<Arc<Class>> {
    let mut namesakes = classes.iter().filter(|it| qualname(&it.key) == qualname(key));
    let found = classes.iter().find(|it| it.key == key).or_else(|| {
        let first = namesakes.next()?;
        namesakes.all(|it| Arc::ptr_eq(it, first)).then_some(first)
    });
    found.cloned()
}

/// Returns `key` without its module.
fn qualname(key: &str) -> &str {
    key.split_once(':').map_or(key, |it| it.1)
}

fn register(class: &Bound<'_, PyType>, shape: Shape) -> PyResult<Arc<Class>> {
    // The key is saved and is part of fingerprints, so a class of the package keeps it when it moves to another module.
    let key: String = class.py().import(KEYS)?.call_method1("key_of", (class,))?.extract()?;
    let reference = PyWeakrefReference::new(class)?;
    let entry =
        Arc::new(Class { key: key.clone(), is_own: is_own(&key), object: reference.clone().unbind(), shape });
    let mut registry = REGISTRY.lock();
    registry.by_class.insert(reference, entry.clone());
    let is_kept =
        !matches!(entry.shape, Shape::Node) || matches!(registry.by_key.get(&key), Some((_, Some(_))));
    let replaced = registry.by_key.insert(key, (entry.clone(), is_kept.then(|| class.clone().unbind())));
    drop(registry);
    drop(replaced);
    Ok(entry)
}

fn shape_of(class: &Bound<'_, PyType>) -> PyResult<Option<Shape>> {
    let py = class.py();
    if let Some(fields) = class.getattr_opt(intern!(py, "__dataclass_fields__"))? {
        // A node class may also be a dataclass, but all of its attributes are state, and not only its fields.
        let node = py.import(intern!(py, "distlab.cluster.nodes.node"))?.getattr(intern!(py, "Node"))?;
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
