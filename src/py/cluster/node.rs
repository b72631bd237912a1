//! Nodes written in Python, which run on the same engine as built-in nodes.
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use distlab_data::pieces::Pieces;
use distlab_data::{Deserialize, Serialize};
use distlab_py_convert::bridge::parts::pick;
use distlab_py_convert::bridge::{Error, Names, Selection, from_python};
use distlab_py_convert::errors::caused_by;
use distlab_py_convert::errors::class::{HandlerError, ParameterTypeError, SerializationError};
use distlab_py_convert::fault;
use distlab_py_convert::plain::{self, Plain, Shape, order};
use distlab_py_convert::{room, value};
use distlab_sim::joining::CallResult;
use distlab_sim::{
    Cx, Label, NodeId, OpId, Operation, Outcome, Protocol, Request, RoleChanges, Status, Value,
};
use parking_lot::Mutex;
use pyo3::exceptions::PyException;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyDict, PyString, PyTuple};
use serde::de::Error as _;
use serde::{Deserializer, Serializer};

use super::context::{Context, UNJOINED_CALL, running_node, with_active_cx, with_env};
use super::disk::PyDisk;
use super::owner::Owned;
use super::requests;
use super::watchdog;

/// The Python module that validates nodes and reads their status.
const INSPECT: &str = "distlab.cluster.nodes.inspection";

/// Expands to a function that returns the name of a method as a Python string, which is created once.
macro_rules! method {
    ($name:literal) => {
        |py| intern!(py, $name)
    };
}

/// A user's object that defines at least one of `on_start`, `on_message`, `on_timer`, `on_call` and
/// `on_down`.
///
/// It is compared, hashed and serialized by its class, the values of its attributes, and the sharing of mutable
/// objects among them.
pub struct PyNode {
    object: Owned,
    /// The object's `__dict__`, cached.
    dict: Option<Owned>,
    handlers: Handlers,
    /// Whether the object's class stores attributes in `__slots__`.
    has_slots: bool,
}

/// The handlers that a class defines.
#[derive(Clone, Copy, Default)]
struct Handlers {
    on_start: bool,
    on_message: bool,
    on_timer: bool,
    on_call: bool,
    on_down: bool,
    /// Whether the object may report a role.
    role: bool,
    /// Whether `status()` had a role as text after `on_start`, so that it probably always has one.
    status_has_role: bool,
}

impl Handlers {
    /// Finds the handlers of `object`. The empty handlers inherited from `Node` count as missing.
    fn of(object: &Bound<'_, PyAny>) -> PyResult<Self> {
        let py = object.py();
        let base = py.import(intern!(py, "distlab.cluster.nodes.node"))?.getattr(intern!(py, "Node"))?;
        let class = object.get_type();
        let defines = |name: &str| -> PyResult<bool> {
            match class.getattr_opt(name)? {
                Some(method) => Ok(!method.is(&base.getattr(name)?)),
                None => object.hasattr(name),
            }
        };
        Ok(Self {
            on_start: defines("on_start")?,
            on_message: defines("on_message")?,
            on_timer: defines("on_timer")?,
            on_call: defines("on_call")?,
            on_down: defines("on_down")?,
            role: py
                .import(intern!(py, INSPECT))?
                .call_method1(intern!(py, "may_have_role"), (object,))?
                .is_truthy()?,
            status_has_role: false,
        })
    }

    fn any(self) -> bool {
        self.on_start || self.on_message || self.on_timer || self.on_call || self.on_down
    }
}

/// A Python node's response to an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Answer {
    /// Whether the operation took effect.
    pub outcome: Outcome,
    /// The return value.
    pub value: Plain,
}

impl PyNode {
    /// Validates the user's object, and creates a node from a deep copy of it.
    pub fn new(object: &Bound<'_, PyAny>) -> PyResult<Self> {
        let handlers = Handlers::of(object)?;
        if !handlers.any() || object.is_instance_of::<pyo3::types::PyType>() {
            let allowed = "an object with on_message, on_timer, on_call or on_start defined (not a class)";
            return Err(ParameterTypeError::new_err(("node", object.clone().unbind(), allowed)));
        }
        let (py, class) = (object.py(), object.get_type());
        py.import(INSPECT)?.call_method1(intern!(py, "validate"), (object,))?;
        plain::remember(&class)?;
        py.import(intern!(py, "distlab._usercode.set_warnings"))?
            .call_method1(intern!(py, "look_at"), (class,))?;
        Self::of(deepcopy(object)?, handlers)
    }

    /// Wraps the object of a host, without copying it. It takes requests and may have a role; the host calls
    /// its handlers.
    pub fn shared(object: &Bound<'_, PyAny>) -> Self {
        let handlers = Handlers { on_call: true, role: true, ..Handlers::default() };
        Self { object: Owned::new(object.clone()), dict: None, handlers, has_slots: false }
    }

    /// Creates a node from an object that is not referenced elsewhere.
    fn of(object: Bound<'_, PyAny>, handlers: Handlers) -> PyResult<Self> {
        let dict = order::attributes(&object)?.map(|dict| Owned::new(dict.into_any()));
        let has_slots = object.get_type().hasattr(intern!(object.py(), "__slots__"))?;
        Ok(Self { object: Owned::new(object), dict, handlers, has_slots })
    }

    /// Returns the Python object itself, not a copy.
    pub fn object<'py>(&self, py: Python<'py>) -> &Bound<'py, PyAny> {
        self.object.bind(py)
    }

    /// Returns the status that users see, with its values as the node reports them.
    pub fn reported<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        static STATUS_OF: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        Ok(STATUS_OF.import(py, INSPECT, "status_of")?.call1((&*self.object,))?.cast_into()?)
    }

    /// Returns the status that the engine compares, in which compound values are converted to canonical text.
    /// `wanted` selects some fields. An exception is deferred to the end of the event.
    fn facts(&self, wanted: Option<&[&str]>) -> Status {
        static FACTS_OF: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let facts: PyResult<Status> = Python::attach(|py| {
            let facts = FACTS_OF.import(py, INSPECT, "facts_of")?.call1((&*self.object, wanted))?;
            let facts: Vec<(String, distlab_sim::basic::Read<Value>)> =
                from_python(&facts, None, "status()")?;
            facts.into_iter().map(|(name, value)| Ok((interned(name)?, value.0))).collect()
        });
        facts.map_err(|error| fault::store(None, error)).unwrap_or_default()
    }

    /// Returns the role and the term that the node reports.
    fn role(&self, py: Python<'_>) -> PyResult<Option<(Arc<str>, i64)>> {
        static ROLE_OF: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        if self.handlers.status_has_role {
            match self.role_in_status(py) {
                Ok((role, term)) if term >= 0 => return Ok(Some((role, term))),
                Err(error) if !error.is_instance_of::<PyException>(py) => return Err(error),
                _ => {}
            }
        }
        let found: Option<(String, i64)> =
            ROLE_OF.import(py, INSPECT, "role_of")?.call1((&*self.object,))?.extract()?;
        Ok(found.map(|(role, term)| (role.into(), term)))
    }

    /// Reads the role and the term from `status()`. This is the usual case of `role_of`, without its cost.
    fn role_in_status(&self, py: Python<'_>) -> PyResult<(Arc<str>, i64)> {
        let status = self.object.bind(py).call_method0(intern!(py, "status"))?.cast_into::<PyDict>()?;
        let role = status.as_any().get_item(intern!(py, "role"))?.cast_into_exact::<PyString>()?;
        Ok((
            role.to_str()?.into(),
            status.get_item(intern!(py, "term"))?.map_or(Ok(0), |term| term.extract())?,
        ))
    }

    /// Returns a deep copy of the object's attributes.
    pub fn attributes<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let whole = self.attribute_parts(py, &Selection::Whole).map_err(|it| it.into_pyerr(py, ""))?;
        Ok(whole.cast_into()?)
    }

    /// Returns a deep copy of the selected parts of the object's attributes.
    pub fn attribute_parts<'py>(
        &self,
        py: Python<'py>,
        parts: &Selection,
    ) -> Result<Bound<'py, PyAny>, Error> {
        let attributes = pick(parts, order::all_attributes(self.object.bind(py))?.as_any())?;
        room::require_copy(&attributes)?;
        Ok(py.import(intern!(py, "copy"))?.call_method1(intern!(py, "deepcopy"), (attributes,))?)
    }

    /// Returns a copy of the node whose attributes are replaced with `attributes`.
    pub fn with_attributes(&self, attributes: &Bound<'_, PyDict>) -> PyResult<Self> {
        let py = attributes.py();
        let object = deepcopy(self.object.bind(py))?;
        let attributes = deepcopy(attributes)?.cast_into::<PyDict>()?;
        order::sort_sets(&attributes, true)?;
        order::attributes(&object)?.inspect(|dict| dict.clear());
        order::set_attributes(&object, &attributes)?;
        Self::of(object, self.handlers)
    }

    fn encode(&self, py: Python<'_>) -> PyResult<Plain> {
        let object = self.object.bind(py);
        plain::encode_object(object, &*plain::remember(&object.get_type())?)
    }

    fn stream(&self, py: Python<'_>, take: &mut dyn FnMut(&[u8])) -> PyResult<()> {
        let object = self.object.bind(py);
        plain::stream_object(object, &*plain::remember(&object.get_type())?, take)
    }

    /// Encodes the node for callers that cannot fail. An exception is deferred to the end of the event.
    fn plain(&self) -> Plain {
        Python::attach(|py| self.encode(py)).unwrap_or_else(|error| {
            fault::store(None, error);
            Plain::default()
        })
    }

    fn from_plain(py: Python<'_>, state: &Plain) -> PyResult<Self> {
        let key = state.class().unwrap_or_default();
        let Some(class) =
            plain::named(py, key).filter(|it| matches!(it.shape, Shape::Node | Shape::Dataclass(_)))
        else {
            let problem =
                format!("the node class {key} is not known here: give it to load(..., nodes=[...])");
            return Err(SerializationError::new_err(("", key.to_owned(), "", problem)));
        };
        let object = plain::new_object(py, &class)?;
        state.decode_into(&object)?;
        let handlers = Handlers::of(&object)?;
        Self::of(object, handlers)
    }

    /// Calls the method that `handler` names. `args` builds its arguments, of which the context is the first. An
    /// exception is stored and raised at the end of the event.
    fn call_handler(
        &self,
        cx: &mut Cx<'_, Self>,
        handler: for<'py> fn(Python<'py>) -> &'py Bound<'py, PyString>,
        args: impl for<'py> FnOnce(Python<'py>, &Names, Bound<'py, Context>) -> PyResult<Bound<'py, PyTuple>>,
    ) {
        if fault::is_pending() {
            return;
        }
        let node = running_node(cx);
        let called = Python::attach(|py| {
            let args = with_env(|it| args(py, it.names_at(node), it.context.bind(py).clone()))
                .unwrap_or_else(|| {
                    Err(HandlerError::new_err("a node written in Python runs in a Cluster only"))
                })?;
            let object = self.object.bind(py);
            let returned = with_active_cx(cx, || watchdog::call(object, handler(py), args))?;
            if !returned.is_none() {
                let arguments = (object, handler(py), returned);
                py.import(intern!(py, INSPECT))?.call_method1(intern!(py, "refuse_suspended"), arguments)?;
            }
            if self.has_slots {
                order::sort_sets_in_slots(object, false)?;
            }
            self.dict.as_ref().map_or(Ok(()), |dict| order::sort_sets(dict.bind(py).cast()?, false))
        });
        called.unwrap_or_else(|error| fault::store(Some(node), error));
    }

    /// Stores a `HandlerError`, to be raised at the end of the event, for an input that the class has no
    /// handler for.
    fn missing_handler(&self, cx: &mut Cx<'_, Self>, what: &str, handler: &str) {
        let error = Python::attach(|py| {
            let class = self.object.bind(py).get_type().name().map(|it| it.to_string()).unwrap_or_default();
            HandlerError::new_err(format!("a {class} node got a {what}, but {class} defines no {handler}"))
        });
        fault::store(Some(running_node(cx)), error);
    }
}

impl Protocol for PyNode {
    type Msg = Plain;
    type Timer = Plain;
    type Call = Plain;
    type Reply = Answer;
    type Disk = PyDisk;
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        if self.handlers.on_start {
            self.call_handler(cx, method!("on_start"), |py, _, context| (context,).into_pyobject(py));
        }
        if self.handlers.role && !fault::is_pending() {
            static HAS_ROLE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
            let found = Python::attach(|py| {
                HAS_ROLE.import(py, INSPECT, "has_role_after_start")?.call1((&*self.object,))?.extract()
            });
            (self.handlers.role, self.handlers.status_has_role) =
                found.map_err(|error| fault::store(None, error)).unwrap_or((false, false));
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Plain) {
        cx.count_if_from_client(from);
        if !self.handlers.on_message {
            return self.missing_handler(cx, "message", "on_message");
        }
        self.call_handler(cx, method!("on_message"), |py, names, context| {
            (context, names.get(from), msg.decode(py)?).into_pyobject(py)
        });
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Plain) {
        if timer == *UNJOINED_CALL {
            let problem = "cx.call() needs other parts: make this cluster a part of a dl.System";
            return fault::store(Some(running_node(cx)), HandlerError::new_err(problem));
        }
        if !self.handlers.on_timer {
            return self.missing_handler(cx, "timer", "on_timer");
        }
        self.call_handler(cx, method!("on_timer"), |py, _, context| {
            (context, timer.decode(py)?).into_pyobject(py)
        });
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Plain) {
        if !self.handlers.on_call {
            return self.missing_handler(cx, "call", "on_call");
        }
        self.call_handler(cx, method!("on_call"), |py, _, context| {
            (context, op.0, call.decode(py)?).into_pyobject(py)
        });
    }

    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        if !self.handlers.on_down {
            return self.missing_handler(cx, "notice of a crash", "on_down");
        }
        self.call_handler(cx, method!("on_down"), |py, names, context| {
            (context, names.get(node), incarnation).into_pyobject(py)
        });
    }

    fn on_result(&mut self, cx: &mut Cx<'_, Self>, result: CallResult) {
        if Python::attach(|py| self.object.bind(py).hasattr(intern!(py, "on_result"))).is_ok_and(|has| !has) {
            return self.missing_handler(cx, "result", "on_result");
        }
        self.call_handler(cx, method!("on_result"), |py, _, context| {
            let outcome = distlab_sim::label(&result.outcome);
            (context, value::object(py, &result.tag)?, outcome, value::object(py, &result.value)?)
                .into_pyobject(py)
        });
    }

    fn compose_list(&self, request: &Value) -> Option<Plain> {
        let tuple =
            Value::container(distlab_sim::extended::Container::Tuple, request.as_sequence()?.iter().cloned());
        let call = Python::attach(|py| Plain::encode(&value::object(py, &tuple)?, "request"));
        call.map_err(|error| fault::store(None, error)).ok()
    }

    fn result(_call: &Plain, reply: &Answer) -> Value {
        let value = Python::attach(|py| from_python(&reply.value.decode(py)?, None, "reply"));
        value.map_err(|error| fault::store(None, error)).unwrap_or_default()
    }

    fn watches(&self) -> bool {
        self.handlers.on_down
    }

    fn status(&self, _disk: &Self::Disk) -> Status {
        self.facts(None)
    }

    fn status_fields(&self, _disk: &Self::Disk, wanted: &[&str]) -> Status {
        self.facts(Some(wanted))
    }

    fn traced_role(&self, _disk: &Self::Disk) -> Option<(Arc<str>, i64)> {
        if !self.handlers.role || fault::is_pending() {
            return None;
        }
        Python::attach(|py| self.role(py)).unwrap_or_else(|error| {
            fault::store(None, error);
            None
        })
    }

    fn role_changes(&self) -> RoleChanges {
        if self.handlers.role { RoleChanges::Anytime } else { RoleChanges::AtStart }
    }

    fn weight(msg: &Plain) -> Option<u64> {
        msg.weight()
    }

    /// Translates a request to one of the tuples `("read", key)`, `("write", key, value)`,
    /// `("scan", key, count)`, `("read_modify_write", key, value)`, `("transfer", keys)`,
    /// `("cas", key, expected, value)`, `("delete", key)`, `("txn", accesses)`, `("command", command)` or, for
    /// operations of specific state machines, `(verb, key, value)`. For a request with several keys, `key` is the list of all of them.
    fn compose(&self, request: &Request) -> Option<Plain> {
        self.handlers.on_call.then(|| requests::call(request))
    }

    /// Splits a call such as `("write", key, value)` into its kind, key and argument.
    fn describe(call: &Plain, reply: Option<&Answer>) -> Operation {
        let result = reply.map(|it| it.value.value()).unwrap_or_default();
        let kind = Label::Borrowed(call.kind());
        let (key, arguments) = split_call(call).unwrap_or_default();
        let mut arguments = arguments.iter().map(Plain::value);
        let argument = match arguments.len() {
            0 | 1 => arguments.next().unwrap_or_default(),
            _ => arguments.collect(),
        };
        let key = key.value();
        Operation { kind, key, argument, result, ..Operation::default() }
    }

    fn outcome(reply: &Answer) -> Outcome {
        reply.outcome
    }
}

/// Interns the name of a status entry, because [`Status`] needs static strings. Each distinct name is leaked
/// once.
fn interned(name: String) -> PyResult<&'static str> {
    const MAX_NAMES: usize = 100_000;
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock();
    if let Some(known) = names.get(name.as_str()) {
        return Ok(known);
    }
    if names.len() >= MAX_NAMES {
        let problem =
            format!("status() has returned more than {MAX_NAMES} different keys: use a fixed set of keys");
        return Err(HandlerError::new_err(problem));
    }
    let name = &*name.leak();
    names.insert(name);
    Ok(name)
}

/// Returns the key and the arguments of a call of the form `(kind, key, *arguments)`.
pub fn split_call(call: &Plain) -> Option<(Plain, Vec<Plain>)> {
    let mut parts = call.items()?.into_iter();
    parts.next().filter(Plain::is_text)?;
    Some((parts.next().unwrap_or_default(), parts.collect()))
}

/// Returns a deep copy of `object` in which all sets have a deterministic order.
pub(super) fn deepcopy<'py>(object: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    static DEEPCOPY: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let py = object.py();
    let copy = DEEPCOPY.import(py, "copy", "deepcopy")?;
    let copied = order::flat_copies(object).and_then(|memo| {
        let it = copy.call1((object, memo))?;
        order::attributes(&it)?.map_or(Ok(()), |dict| order::sort_sets(&dict, true))?;
        order::sort_sets_in_slots(&it, true)?;
        Ok(it)
    });
    copied.map_err(|cause| {
        let class = object.get_type().name().map(|it| it.to_string()).unwrap_or_default();
        let problem = format!(
            "a node is copied when it joins and when a run forks, but copying this one failed: {cause}"
        );
        caused_by(py, SerializationError::new_err((class, object.clone().unbind(), "", problem)), cause)
    })
}

/// Deep-copies the Python object, for a restart or a fork.
impl Clone for PyNode {
    fn clone(&self) -> Self {
        Python::attach(|py| {
            deepcopy(self.object.bind(py)).and_then(|it| Self::of(it, self.handlers)).unwrap_or_else(
                |error| {
                    fault::store(None, error);
                    Self { object: self.object.clone(), dict: self.dict.clone(), ..*self }
                },
            )
        })
    }
}

impl fmt::Debug for PyNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Python::attach(|py| self.encode(py)) {
            Ok(state) => state.fmt(f),
            Err(_) => self.object.fmt(f),
        }
    }
}

distlab_sim::impl_by_key!([Eq, Ord, Hash], PyNode, |node| node.plain());

impl Serialize for PyNode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Err(error) = Python::attach(|py| plain::keep(&self.object(py).get_type())) {
            fault::store(None, error);
        }
        if serializer.is_human_readable() {
            return self.plain().serialize(serializer);
        }
        let state = |take: &mut dyn FnMut(&[u8])| {
            Python::attach(|py| self.stream(py, take)).unwrap_or_else(|error| fault::store(None, error));
        };
        Pieces(&state).serialize(serializer)
    }
}
impl<'de> Deserialize<'de> for PyNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let state = Plain::deserialize(deserializer)?;
        Python::attach(|py| Self::from_plain(py, &state)).map_err(|error| {
            let message = D::Error::custom(&error);
            fault::store(None, error);
            message
        })
    }
}
