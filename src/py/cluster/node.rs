//! Nodes written in Python, run by the same engine as ours.
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_py_convert::bridge::parts::pick;
use distlab_py_convert::bridge::{Error, Parts, from_python};
use distlab_py_convert::errors::class::{HandlerError, ParameterTypeError, SerializationError};
use distlab_py_convert::fault;
use distlab_py_convert::plain::{self, Plain, Shape, order};
use distlab_sim::{
    Access, Cx, Label, NodeId, OpId, Operation, Outcome, Protocol, Request, Status, Value, Verb, Whole, label,
};
use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString, PyTuple};
use serde::de::Error as _;
use serde::{Deserializer, Serializer};

use super::context::{Context, Scene, live, scene};
use super::watchdog;

/// The Python module that validates nodes and reads their status.
const INSPECT: &str = "distlab.cluster.inspection";

/// A user's object, with at least one of `on_start`, `on_message`, `on_timer`, `on_call`, `on_down`.
///
/// As data it is its class and what its attributes hold.
pub struct PyNode {
    object: Py<PyAny>,
    /// Its `__dict__`, looked up once.
    own: Option<Py<PyDict>>,
    has: Handlers,
    /// Whether its class keeps attributes in `__slots__`.
    has_slots: bool,
}

/// Which handlers a class defines.
#[derive(Clone, Copy)]
struct Handlers {
    on_start: bool,
    on_message: bool,
    on_timer: bool,
    on_call: bool,
    on_down: bool,
}

impl Handlers {
    /// Those of the base class do nothing, and count as missing.
    fn of(object: &Bound<'_, PyAny>) -> PyResult<Self> {
        let py = object.py();
        let base = py.import(intern!(py, "distlab.cluster.node"))?.getattr(intern!(py, "Node"))?;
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
        })
    }

    fn any(self) -> bool {
        self.on_start || self.on_message || self.on_timer || self.on_call || self.on_down
    }
}

/// What a node answers an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Answer {
    /// Whether the operation took effect.
    pub outcome: Outcome,
    /// What it returns.
    pub value: Plain,
}

impl PyNode {
    /// A copy of the user's object, as a node.
    pub fn new(object: &Bound<'_, PyAny>) -> PyResult<Self> {
        let has = Handlers::of(object)?;
        if !has.any() || object.is_instance_of::<pyo3::types::PyType>() {
            let allowed = "an object with on_message, on_timer, on_call or on_start of its own (not a class)";
            return Err(ParameterTypeError::new_err(("node", object.clone().unbind(), allowed)));
        }
        let (py, class) = (object.py(), object.get_type());
        py.import(INSPECT)?.call_method1(intern!(py, "validate"), (object,))?;
        plain::remember(&class)?;
        py.import(intern!(py, "distlab._usercode.set_warnings"))?
            .call_method1(intern!(py, "look_at"), (class,))?;
        Self::of(deepcopy(object)?, has)
    }

    /// A node of an object that nobody else has.
    fn of(object: Bound<'_, PyAny>, has: Handlers) -> PyResult<Self> {
        let own = order::attributes(&object)?.map(Bound::unbind);
        let has_slots = object.get_type().hasattr(intern!(object.py(), "__slots__"))?;
        Ok(Self { object: object.unbind(), own, has, has_slots })
    }

    /// The live object itself.
    pub fn object<'py>(&self, py: Python<'py>) -> &Bound<'py, PyAny> {
        self.object.bind(py)
    }

    /// Returns the status that users see, with its values as the node reports them.
    pub fn reported<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let inspect = py.import(intern!(py, INSPECT))?;
        Ok(inspect.call_method1(intern!(py, "status_of"), (&self.object,))?.cast_into()?)
    }

    /// Returns the status that the engine compares: compound values are canonical text.
    fn facts(&self, py: Python<'_>) -> PyResult<Status> {
        let facts =
            py.import(intern!(py, INSPECT))?.call_method1(intern!(py, "facts_of"), (&self.object,))?;
        let facts: Vec<(String, Value)> = from_python(&facts, None, "status()")?;
        facts.into_iter().map(|(name, value)| Ok((interned(name)?, value))).collect()
    }

    /// What its attributes hold.
    pub fn attributes<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let whole = self.attribute_parts(py, &Parts::Whole).map_err(|it| it.into_pyerr(py, ""))?;
        Ok(whole.cast_into()?)
    }

    /// Parts of what its attributes hold.
    pub fn attribute_parts<'py>(&self, py: Python<'py>, parts: &Parts) -> Result<Bound<'py, PyAny>, Error> {
        let attributes = pick(parts, order::all_attributes(self.object.bind(py))?.as_any())?;
        Ok(py.import(intern!(py, "copy"))?.call_method1(intern!(py, "deepcopy"), (attributes,))?)
    }

    /// The same node with other attributes.
    pub fn with_attributes(&self, attributes: &Bound<'_, PyDict>) -> PyResult<Self> {
        let py = attributes.py();
        let object = deepcopy(self.object.bind(py))?;
        let attributes = deepcopy(attributes)?.cast_into::<PyDict>()?;
        order::settle(&attributes, true)?;
        order::attributes(&object)?.inspect(|own| own.clear());
        order::set_attributes(&object, &attributes)?;
        Self::of(object, self.has)
    }

    fn encode(&self, py: Python<'_>) -> PyResult<Plain> {
        let object = self.object.bind(py);
        plain::encode_object(object, &*plain::remember(&object.get_type())?)
    }

    /// The encoding, where nothing may fail: an exception waits for the end of the event.
    fn plain(&self) -> Plain {
        Python::attach(|py| self.encode(py)).unwrap_or_else(|error| {
            fault::keep(None, error);
            Plain::default()
        })
    }

    fn from_plain(py: Python<'_>, state: &Plain) -> PyResult<Self> {
        let key = state.class().unwrap_or_default();
        let Some(class) =
            plain::named(key).filter(|it| matches!(it.shape, Shape::Node | Shape::Dataclass(_)))
        else {
            let problem =
                format!("the node class {key} is not known here: give it to load(..., nodes=[...])");
            return Err(SerializationError::new_err(("", key.to_owned(), "", problem)));
        };
        let object = plain::new_object(py, &class)?;
        state.decode_into(&object)?;
        let has = Handlers::of(&object)?;
        Self::of(object, has)
    }

    /// Calls a handler; `args` gets its first argument.
    fn react(
        &self,
        cx: &mut Cx<'_, Self>,
        handler: &'static str,
        args: impl for<'py> FnOnce(Python<'py>, &Scene, Bound<'py, Context>) -> PyResult<Bound<'py, PyTuple>>,
    ) {
        if fault::waits() {
            return;
        }
        let node = cx.id;
        let called = Python::attach(|py| {
            let args = scene(|it| args(py, it, it.context.bind(py).clone())).unwrap_or_else(|| {
                Err(HandlerError::new_err("a node written in Python runs in a Cluster only"))
            })?;
            let object = self.object.bind(py);
            let returned = live(cx, || watchdog::call(object, &PyString::intern(py, handler), args))?;
            if !returned.is_none() {
                let arguments = (object, handler, returned);
                py.import(intern!(py, INSPECT))?.call_method1(intern!(py, "refuse_suspended"), arguments)?;
            }
            if self.has_slots {
                order::settle_slots(object, false)?;
            }
            self.own.as_ref().map_or(Ok(()), |own| order::settle(own.bind(py), false))
        });
        called.unwrap_or_else(|error| fault::keep(Some(node), error));
    }

    /// Something came that the class has no handler for.
    fn refuse(&self, cx: &Cx<'_, Self>, what: &str, handler: &str) {
        let error = Python::attach(|py| {
            let class = self.object.bind(py).get_type().name().map(|it| it.to_string()).unwrap_or_default();
            HandlerError::new_err(format!("a {class} node got a {what}, but {class} defines no {handler}"))
        });
        fault::keep(Some(cx.id), error);
    }
}

impl Protocol for PyNode {
    type Msg = Plain;
    type Timer = Plain;
    type Call = Plain;
    type Reply = Answer;
    type Disk = Whole<Plain>;
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        if self.has.on_start {
            self.react(cx, "on_start", |py, _, context| (context,).into_pyobject(py));
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Plain) {
        if !self.has.on_message {
            return self.refuse(cx, "message", "on_message");
        }
        self.react(cx, "on_message", |py, scene, context| {
            (context, scene.names.get(from), msg.decode(py)?).into_pyobject(py)
        });
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Plain) {
        if !self.has.on_timer {
            return self.refuse(cx, "timer", "on_timer");
        }
        self.react(cx, "on_timer", |py, _, context| (context, timer.decode(py)?).into_pyobject(py));
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Plain) {
        if !self.has.on_call {
            return self.refuse(cx, "call", "on_call");
        }
        self.react(cx, "on_call", |py, _, context| (context, op.0, call.decode(py)?).into_pyobject(py));
    }

    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        if !self.has.on_down {
            return self.refuse(cx, "notice of a crash", "on_down");
        }
        self.react(cx, "on_down", |py, scene, context| {
            (context, scene.names.get(node), incarnation).into_pyobject(py)
        });
    }

    fn watches(&self) -> bool {
        self.has.on_down
    }

    fn status(&self, _disk: &Self::Disk) -> Status {
        Python::attach(|py| self.facts(py)).unwrap_or_else(|error| {
            fault::keep(None, error);
            Status::new()
        })
    }

    fn weight(msg: &Plain) -> Option<u64> {
        msg.weight()
    }

    /// `("read", key)`, `("write", key, value)`, `("scan", key, count)`, `("read_modify_write", key, value)`,
    /// `("transfer", keys)`, `("command", command)`, and of what only state machines know `(verb, key, value)`; of a request
    /// for several keys, all of them as a list.
    fn compose(&self, request: &Request) -> Option<Plain> {
        let keys = || [&request.key].into_iter().chain(request.others.iter()).cloned().map(Value::Text);
        let key = if request.others.is_empty() { Value::Text(request.key.clone()) } else { keys().collect() };
        let value = request.value.clone();
        let call: &[Value] = &match request.kind {
            Access::Read => vec!["read".into(), key],
            Access::Update | Access::Insert => vec!["write".into(), key, value],
            Access::Scan => vec!["scan".into(), key, i64::from(request.count).into()],
            Access::ReadModifyWrite => vec!["read_modify_write".into(), key, value],
            Access::Transfer => vec!["transfer".into(), key],
            Access::Only(Verb::Command) => vec!["command".into(), value],
            Access::Only(verb) => vec![label(&verb).into(), key, value],
        };
        self.has.on_call.then(|| Plain::tuple(call))
    }

    /// Of `("write", key, value)`, the kind, the key and the argument.
    fn describe(call: &Plain, reply: Option<&Answer>) -> Operation {
        let result = reply.map(|it| it.value.value()).unwrap_or_default();
        let kind = Label::Borrowed(call.kind());
        let (key, arguments) = terms(call).unwrap_or_default();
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

/// Returns a name of a status entry as the static string that [`Status`] needs. Each distinct name is leaked once.
fn interned(name: String) -> PyResult<&'static str> {
    const MOST: usize = 100_000;
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock();
    if let Some(known) = names.get(name.as_str()) {
        return Ok(known);
    }
    if names.len() >= MOST {
        let problem =
            format!("status() has returned more than {MOST} different keys: use a fixed set of keys");
        return Err(HandlerError::new_err(problem));
    }
    let name = &*name.leak();
    names.insert(name);
    Ok(name)
}

/// The key and the arguments of a call in the terms of histories, `(kind, key, *arguments)`.
pub fn terms(call: &Plain) -> Option<(Plain, Vec<Plain>)> {
    let mut parts = call.items()?.into_iter();
    parts.next().filter(Plain::is_text)?;
    Some((parts.next().unwrap_or_default(), parts.collect()))
}

/// A copy that shares nothing, and whose sets have an order of their own.
pub(super) fn deepcopy<'py>(object: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let py = object.py();
    let copy = py.import(intern!(py, "copy"))?.getattr(intern!(py, "deepcopy"))?;
    let copied = copy.call1((object,)).and_then(|it| {
        order::attributes(&it)?.map_or(Ok(()), |own| order::settle(&own, true))?;
        order::settle_slots(&it, true)?;
        Ok(it)
    });
    copied.map_err(|cause| {
        let class = object.get_type().name().map(|it| it.to_string()).unwrap_or_default();
        let problem =
            format!("a node is copied when it joins and when a run forks, and this one cannot be: {cause}");
        let error = SerializationError::new_err((class, object.clone().unbind(), "", problem));
        error.set_cause(py, Some(cause));
        error
    })
}

/// A node that restarts, or that a fork takes along.
impl Clone for PyNode {
    fn clone(&self) -> Self {
        Python::attach(|py| {
            deepcopy(self.object.bind(py)).and_then(|it| Self::of(it, self.has)).unwrap_or_else(|error| {
                fault::keep(None, error);
                let own = self.own.as_ref().map(|it| it.clone_ref(py));
                Self { object: self.object.clone_ref(py), own, has: self.has, has_slots: self.has_slots }
            })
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

impl PartialEq for PyNode {
    fn eq(&self, other: &Self) -> bool {
        self.plain() == other.plain()
    }
}
impl Eq for PyNode {}
impl PartialOrd for PyNode {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for PyNode {
    fn cmp(&self, other: &Self) -> Ordering {
        self.plain().cmp(&other.plain())
    }
}
impl Hash for PyNode {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.plain().hash(state);
    }
}

impl Serialize for PyNode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.plain().serialize(serializer)
    }
}
impl<'de> Deserialize<'de> for PyNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let state = Plain::deserialize(deserializer)?;
        Python::attach(|py| Self::from_plain(py, &state)).map_err(|error| {
            let message = D::Error::custom(&error);
            fault::keep(None, error);
            message
        })
    }
}
