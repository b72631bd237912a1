//! Replicated state machines written in Python.
//!
//! A state machine is a class with `apply(command)` and, optionally, `query(question)`, `snapshot()` and
//! `restore(state)`. Its state is the result of `snapshot()` or, without that method, its attributes. A query
//! must not change the state. This is checked by encoding the state before and after each query, which takes
//! time proportional to its size.
//!
//! A class whose method names are all chosen by the user, such as an RPC service, defines
//! `__apply__(command)` instead of those four methods. Its state is always its attributes.
//!
//! The result of a command has only the types that a history can split into parts. A class that passes on stored values,
//! which may be any data, sets `__passes_on__` to the name under which errors show its result.
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use distlab_components::store::custom::{Behavior, Factory, NewMachine};
use distlab_py_convert::bridge::from_python;
use distlab_py_convert::errors::caused_by;
use distlab_py_convert::errors::class::{MachineError, ParameterTypeError, SerializationError};
use distlab_py_convert::fault;
use distlab_py_convert::plain::{self, ByClass, Class, Plain, order};
use distlab_py_convert::value::object;
use distlab_sim::{Bytes, Value, basic};
use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyType, PyWeakrefReference};

use super::node::deepcopy;
use super::owner::{self, Owned};
use super::watchdog;

/// An instance of a user's state machine class. Clones share the object.
#[derive(Clone)]
struct PyMachine {
    object: Owned,
    class: Arc<Class>,
    /// Whether the class defines `__apply__`.
    has_dunder_apply: bool,
    /// The class's `__passes_on__`, if it has one.
    passes_on: Option<Arc<str>>,
    /// The encoded state, cached until the next command.
    encoded: OnceLock<Plain>,
}

impl PyMachine {
    /// Creates an instance, in the encoded `state` if one is given.
    fn new(py: Python<'_>, class: Arc<Class>, state: Option<&[u8]>) -> PyResult<Self> {
        let own = class.object(py)?;
        let has_dunder_apply = own.hasattr(intern!(py, "__apply__"))?;
        let passes_on = own.getattr_opt(intern!(py, "__passes_on__"))?;
        let passes_on = passes_on.map(|name| name.extract::<String>()).transpose()?.map(Arc::from);
        let instance = match state {
            None => own.call0()?,
            Some(state) => {
                let state = Plain::from_bytes(state)?.decode(py)?;
                if !has_dunder_apply && own.hasattr(intern!(py, "restore"))? {
                    let instance = own.call0()?;
                    instance.call_method1(intern!(py, "restore"), (state,))?;
                    instance
                } else {
                    let instance = plain::new_object(py, &class)?; // the attributes are the whole state
                    attributes(&instance)?
                        .update(state.cast::<PyDict>().map_err(PyErr::from)?.as_mapping())?;
                    instance
                }
            }
        };
        order::attributes(&instance)?.map_or(Ok(()), |own| order::sort_sets(&own, true))?;
        Ok(Self {
            object: Owned::new(instance),
            class,
            has_dunder_apply,
            passes_on,
            encoded: OnceLock::new(),
        })
    }

    fn encode(&self, py: Python<'_>) -> PyResult<Plain> {
        if let Some(encoded) = self.encoded.get() {
            return Ok(encoded.clone());
        }
        let encoded = self.encode_uncached(py)?;
        let _ = self.encoded.set(encoded.clone()); // a concurrent call stores the same value
        Ok(encoded)
    }

    fn encode_uncached(&self, py: Python<'_>) -> PyResult<Plain> {
        let object = self.object.bind(py);
        let snapshot =
            if self.has_dunder_apply { None } else { object.getattr_opt(intern!(py, "snapshot"))? };
        match snapshot {
            Some(snapshot) => Plain::encode(&snapshot.call0()?, "snapshot()"),
            None => Plain::encode_state(attributes(object)?.as_any(), "__dict__"),
        }
    }

    /// Encodes the state without aliases.
    fn encode_by_value(&self, py: Python<'_>) -> PyResult<Plain> {
        let encoded = self.encode(py)?;
        if encoded.has_aliases() { Plain::encode(&encoded.decode(py)?, "__dict__") } else { Ok(encoded) }
    }

    /// Calls `query(question)` and returns the result. Fails if the query changed the state.
    fn checked_query(&self, py: Python<'_>, question: &Value) -> PyResult<Value> {
        let before = self.encode(py)?;
        let question = object(py, question)?;
        let answer =
            watchdog::call(self.object.bind(py), intern!(py, "query"), (&question,).into_pyobject(py)?)?;
        let basic::Read::<Value>(answer) = from_python(&answer, None, "query()")?;
        let after = self.encode_uncached(py)?;
        if before == after {
            return Ok(answer);
        }
        let [before, after] = [before.decode(py)?.unbind(), after.decode(py)?.unbind()];
        Err(MachineError::new_err((self.class.key.clone(), question.unbind(), before, after)))
    }
}

impl Behavior for PyMachine {
    fn apply(&mut self, command: &Value) -> Value {
        self.encoded = OnceLock::new();
        call_user(|py| {
            let command = object(py, command)?;
            let object = self.object.bind(py);
            let answer = if self.has_dunder_apply {
                object.call_method1(intern!(py, "__apply__"), (command,))?
            } else {
                watchdog::call(object, intern!(py, "apply"), (command,).into_pyobject(py)?)?
            };
            order::attributes(object)?.map_or(Ok(()), |own| order::sort_sets(&own, false))?;
            if let Some(name) = &self.passes_on {
                return from_python(&answer, None, name);
            }
            from_python(&answer, None, "apply()").map(|basic::Read::<Value>(it)| it)
        })
    }

    fn query(&self, question: &Value) -> Option<Value> {
        let has_query = Python::attach(|py| self.object.bind(py).hasattr(intern!(py, "query")));
        has_query.is_ok_and(|has_query| has_query).then(|| call_user(|py| self.checked_query(py, question)))
    }

    fn state(&self) -> Bytes {
        or_halt(|py| Ok(self.encode_by_value(py)?.bytes().into())).unwrap_or_default()
    }

    fn state_with_aliases(&self) -> Bytes {
        or_halt(|py| Ok(self.encode(py)?.bytes().into())).unwrap_or_default()
    }

    fn show(&self) -> String {
        or_halt(|py| Ok(format!("{:?}", self.encode_by_value(py)?))).unwrap_or_default()
    }

    fn copy(&self) -> Arc<dyn Behavior> {
        let copy = or_halt(|py| {
            let object = self.object.bind(py);
            if !self.has_dunder_apply && object.hasattr(intern!(py, "snapshot"))? {
                return Self::new(py, self.class.clone(), Some(self.encode(py)?.bytes()));
            }
            // A deep copy preserves aliasing within the state.
            Ok(Self { object: Owned::new(deepcopy(object)?), ..self.clone() })
        });
        Arc::new(copy.unwrap_or_else(|| Self { encoded: OnceLock::new(), ..self.clone() }))
    }
}

/// Returns the `__dict__` of an instance.
fn attributes<'py>(object: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
    Ok(object.getattr(intern!(object.py(), "__dict__"))?.cast_into::<PyDict>()?)
}

/// Calls a user's method and returns its result, or null if an exception is pending or the call raises one.
fn call_user(body: impl FnOnce(Python<'_>) -> PyResult<Value>) -> Value {
    if fault::is_pending() { Value::Null } else { or_halt(body).unwrap_or_default() }
}

/// Runs `body` with the interpreter attached. An exception is deferred to the end of the event, and halts the
/// world.
fn or_halt<T>(body: impl FnOnce(Python<'_>) -> PyResult<T>) -> Option<T> {
    Python::attach(body).map_err(fault::store_and_halt).ok()
}

fn make(kind: &str, state: Option<&[u8]>) -> NewMachine {
    or_halt(|py| {
        let class = class_of_kind(py, kind).ok_or_else(|| {
            let problem = format!(
                "the state machine class {kind} is not known here: give it to load(..., nodes=[...])"
            );
            SerializationError::new_err(("", kind.to_owned(), "", problem))
        })?;
        owner::keep_class(&class.object(py)?);
        PyMachine::new(py, class, state)
    })
    .map(|it| Arc::new(it) as Arc<dyn Behavior>)
}

/// The state machine classes by kind name, which identifies a class in saved state. The kind name is the
/// class's name, with a suffix such as `#2` for later classes of the same name, which a notebook creates when
/// a cell is run again.
struct Kinds {
    classes: BTreeMap<String, Weak<Class>>,
    names: ByClass<String>,
    /// The number of classes that have had each name. The suffix of a freed class is not used again.
    namesakes: BTreeMap<String, usize>,
    /// The classes that saved clusters name. They stay alive, because this process may load those at any time.
    saved: BTreeMap<String, Py<PyType>>,
}

static KINDS: Mutex<Kinds> = Mutex::new(Kinds {
    classes: BTreeMap::new(),
    names: ByClass::EMPTY,
    namesakes: BTreeMap::new(),
    saved: BTreeMap::new(),
});

/// Returns the class of `kind`. For a kind from another process, falls back to the class with the same name.
fn class_of_kind(py: Python<'_>, kind: &str) -> Option<Arc<Class>> {
    let name = kind.split('#').next().unwrap_or_default();
    let here = || KINDS.lock().classes.get(kind)?.upgrade().filter(|class| class.is_alive(py));
    plain::given(name).or_else(here).or_else(|| plain::named(py, name))
}

/// Returns the kind name of `class`, registering the class if it is new.
fn kind_of(class: &Bound<'_, PyType>) -> PyResult<String> {
    let (known, reference) = (plain::remember(class)?, PyWeakrefReference::new(class)?);
    let mut kinds = KINDS.lock();
    if let Some(kind) = kinds.names.get(class) {
        return Ok(kind.clone());
    }
    let number = *kinds.namesakes.entry(known.key.clone()).and_modify(|count| *count += 1).or_insert(1);
    let kind = if number == 1 { known.key.clone() } else { format!("{}#{number}", known.key) };
    kinds.classes.retain(|_, class| class.strong_count() > 0);
    kinds.classes.insert(kind.clone(), Arc::downgrade(&known));
    kinds.names.insert(reference, kind.clone());
    Ok(kind)
}

/// Keeps the class of a saved state machine alive.
pub fn keep_saved(class: &Bound<'_, PyType>) -> PyResult<()> {
    plain::keep(class)?;
    let mut kinds = KINDS.lock();
    if let Some(kind) = kinds.names.get(class).cloned() {
        kinds.saved.entry(kind).or_insert_with(|| class.clone().unbind());
    }
    Ok(())
}

/// The constructor of Python state machines, which `distlab_components::store::custom` calls when it
/// deserializes one.
pub const ORIGIN: Factory = Factory { make };

/// Returns the class of the state machine kind `kind`, if it is registered in this process.
#[pyfunction]
pub fn machine_class(py: Python<'_>, kind: &str) -> Option<Py<PyType>> {
    class_of_kind(py, kind)?.object(py).ok().map(Bound::unbind)
}

/// Validates and registers a state machine class, and returns its kind name. `state` is the encoded initial
/// state. Without it, the class is called with no arguments.
#[pyfunction]
#[pyo3(signature = (class_, state = None))]
pub fn state_machine(class_: &Bound<'_, PyAny>, state: Option<&[u8]>) -> PyResult<String> {
    let allowed = "a class with apply(command) that can be called without arguments";
    let wrong = || ParameterTypeError::new_err(("machine", class_.clone().unbind(), allowed));
    let class = class_.cast::<PyType>().map_err(|_| wrong())?;
    let applies = class.getattr_opt("__apply__")?.or(class.getattr_opt("apply")?);
    if !applies.is_some_and(|it| it.is_callable()) {
        return Err(wrong());
    }
    let known = plain::remember(class)?;
    let py = class.py();
    py.import(intern!(py, "distlab._usercode.set_warnings"))?
        .call_method1(intern!(py, "look_at"), (class,))?;
    let instance = PyMachine::new(class.py(), known, state);
    instance.and_then(|it| it.encode(class.py())).map_err(|cause| caused_by(py, wrong(), cause))?;
    kind_of(class)
}
