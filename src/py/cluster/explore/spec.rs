//! Model checking of specifications written in Python. States are the user's own values, identified by their
//! encoding.
use std::sync::Arc;

use distlab_check::explore::{Claim, Counterexample, Model, Property};
use distlab_py_convert::errors::class::SpecError;
use distlab_py_convert::plain::{Plain, order};
use distlab_sim::Fingerprint;
use indexmap::IndexMap;
use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString, PyTuple};
use rustc_hash::FxBuildHasher;

use super::predicate;
use super::show::Show;

/// The components of a user's specification, as the Python package extracts them.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct Components {
    /// The specification object.
    spec: Py<PyAny>,
    /// The initial states.
    initial: Vec<Py<PyAny>>,
    /// The function `actions(state)`, which yields pairs of an action name and a successor state.
    actions: Py<PyAny>,
    /// The properties as (name, claim, predicate), where the claim is `always`, `sometimes` or `eventually`.
    properties: Vec<(String, String, Py<PyAny>)>,
    /// The function `representative(state)` for symmetry reduction, if there is one.
    representative: Option<Py<PyAny>>,
    /// The kinds of action that are exempt from fairness.
    unfair: Vec<String>,
}

/// A specification written in Python. It must be explored on a single thread that holds the GIL.
pub struct PySpec {
    parts: Components,
    properties: Vec<Property>,
    kinds: Mutex<IndexMap<String, bool, FxBuildHasher>>,
    /// The fingerprint of the specification's own attributes, if they can be encoded. Used to detect that an
    /// action modifies them.
    attributes: Option<[u64; 2]>,
}

/// A state: the user's value and its two 64-bit fingerprints.
#[derive(Clone)]
pub struct PyState(Arc<(Py<PyAny>, [u64; 2])>);

/// An action together with its successor state, because `actions` yields both at once.
#[derive(Clone)]
pub struct PyAction {
    name: Arc<Py<PyAny>>,
    kind: u32,
    class: Option<u64>,
    next: PyState,
}

impl PySpec {
    /// Creates a specification from the dict of its components.
    pub fn new(parts: &Bound<'_, PyDict>) -> PyResult<Self> {
        let py = parts.py();
        let parts: Components = parts.extract()?;
        let claims = [("always", Claim::Always), ("sometimes", Claim::Sometimes)];
        let claim = |name: &str| claims.iter().find(|it| it.0 == name).map_or(Claim::Eventually, |it| it.1);
        let property =
            |(name, of, _): &(String, String, _)| Property { name: name.clone(), claim: claim(of) };
        let properties = parts.properties.iter().map(property).collect();
        let attributes = attributes(parts.spec.bind(py));
        Ok(Self { parts, properties, kinds: Mutex::default(), attributes })
    }

    fn state(&self, value: Bound<'_, PyAny>, action: Option<&Bound<'_, PyAny>>) -> PyResult<PyState> {
        if value.hash().is_err() {
            let class = value.get_type().name()?;
            let instead = match class.to_str()? {
                "list" => "a tuple",
                "set" => "a frozenset",
                "dict" => "a tuple of pairs, or a frozen dataclass",
                _ => "a frozen dataclass (@dataclass(frozen=True))",
            };
            let problem = format!("a state must be hashable, and a {class} is not: use {instead}");
            return Err(self.spec_error(value.py(), Some(&value), action, problem));
        }
        let fingerprints = fingerprints(&value)?;
        Ok(PyState(Arc::new((value.unbind(), fingerprints))))
    }

    fn spec_error(
        &self,
        py: Python<'_>,
        state: Option<&Bound<'_, PyAny>>,
        action: Option<&Bound<'_, PyAny>>,
        problem: String,
    ) -> PyErr {
        let spec = self.parts.spec.bind(py).get_type().name().map(|it| it.to_string()).unwrap_or_default();
        let (state, action) = (state.map(|it| it.clone().unbind()), action.map(|it| it.clone().unbind()));
        SpecError::new_err((spec, problem, state, action))
    }

    /// Converts one item that `actions` yielded.
    fn action(&self, item: &Bound<'_, PyAny>, state: &Bound<'_, PyAny>) -> PyResult<PyAction> {
        let py = item.py();
        let pair = item.cast::<PyTuple>().ok().filter(|it| it.len() == 2).ok_or_else(|| {
            let got = item.repr().map(|it| it.to_string()).unwrap_or_default();
            let problem = format!("actions(state) must give pairs (name, next state), but gave {got}");
            self.spec_error(py, Some(state), None, problem)
        })?;
        let (name, next) = (pair.get_item(0)?, pair.get_item(1)?);
        let kind = self.kind_of(&name)?;
        let class = match self.kinds.lock()[kind as usize] {
            true => None,
            false => Some(fingerprints(&name)?[0]),
        };
        Ok(PyAction { next: self.state(next, Some(&name))?, name: Arc::new(name.unbind()), kind, class })
    }

    /// Returns the number of an action's kind. The kind is the action's name or, for a tuple such as
    /// `("send", 3)`, its first item.
    fn kind_of(&self, name: &Bound<'_, PyAny>) -> PyResult<u32> {
        let first = name.cast::<PyTuple>().ok().filter(|it| !it.is_empty()).map(|it| it.get_item(0));
        let first = first.transpose()?.unwrap_or_else(|| name.clone());
        let text = match first.cast::<PyString>() {
            Ok(text) => text.to_str()?.to_owned(),
            Err(_) => first.str()?.to_string(),
        };
        let mut kinds = self.kinds.lock();
        if let Some(kind) = kinds.get_index_of(&text) {
            return Ok(kind as u32);
        }
        let unfair = self.parts.unfair.contains(&text);
        Ok(kinds.insert_full(text, unfair).0 as u32)
    }

    /// Calls `actions(state)`, and passes each action to `each` before requesting the next.
    fn each_action(
        &self,
        state: &Bound<'_, PyAny>,
        mut each: impl FnMut(PyAction) -> PyResult<()>,
    ) -> PyResult<()> {
        let given = self.parts.actions.bind(state.py()).call1((state,))?;
        let items = given.try_iter().map_err(|_| {
            let got = given.get_type().name().map(|it| it.to_string()).unwrap_or_default();
            let problem = format!(
                "actions(state) must give pairs (name, next state) in an iterable, but returned a {got}"
            );
            self.spec_error(state.py(), Some(state), None, problem)
        })?;
        for item in items {
            each(self.action(&item?, state)?)?;
        }
        Ok(())
    }

    /// Builds the error for a state or specification that was modified in place. Runs the actions again to
    /// find the one that did it.
    fn mutated(&self, py: Python<'_>, before: &Plain, what: &str) -> PyErr {
        let mut culprit = None;
        let state = before.decode(py);
        let found = state.and_then(|state| {
            let (own, spec) = (fingerprints(&state)?, attributes(self.parts.spec.bind(py)));
            self.each_action(&state, |action| {
                let changed = fingerprints(&state)? != own || attributes(self.parts.spec.bind(py)) != spec;
                if changed && culprit.is_none() {
                    culprit = Some(action.name.clone_ref(py));
                }
                Ok(())
            })
        });
        let name = culprit.map(|it| it.into_bound(py));
        let action = name.as_ref().and_then(|it| it.repr().ok()).map(|it| it.to_string());
        let subject = action.map_or_else(|| "actions(state)".to_owned(), |it| format!("action {it}"));
        let problem = format!("{subject} changes {what}: build the next state as a new value instead");
        let _ = found; // an exception from the second run matters less than the mutation
        self.spec_error(py, before.decode(py).ok().as_ref(), name.as_ref(), problem)
    }

    /// Adds a note with the location and the state to an exception from the user's code.
    fn note(&self, error: PyErr, location: &str, state: &Bound<'_, PyAny>) -> PyErr {
        let py = state.py();
        if !error.is_instance_of::<SpecError>(py) {
            let shown = state.repr().map(|it| it.to_string_lossy().into_owned()).unwrap_or_default();
            let note = format!("in {location}, at the state {shown}");
            let _ = error.value(py).call_method1(intern!(py, "add_note"), (note,));
        }
        error
    }
}

/// Returns the two 64-bit fingerprints of a value.
fn fingerprints(value: &Bound<'_, PyAny>) -> PyResult<[u64; 2]> {
    let encoding = Plain::encode(value, "state")?;
    Ok([0, 1].map(|lane| hash(encoding.bytes(), lane)))
}

fn hash(bytes: &[u8], lane: u64) -> u64 {
    use std::hash::Hasher;
    let mut hasher = Fingerprint::new(lane);
    hasher.write(bytes);
    hasher.write_usize(bytes.len());
    hasher.finish()
}

/// Returns the fingerprints of a specification's attributes, or `None` if they cannot be encoded.
fn attributes(spec: &Bound<'_, PyAny>) -> Option<[u64; 2]> {
    fingerprints(&spec.getattr(intern!(spec.py(), "__dict__")).ok()?).ok()
}

impl Model for PySpec {
    type State = PyState;
    type Action = PyAction;
    type Error = PyErr;

    fn initial(&self) -> PyResult<Vec<PyState>> {
        Python::attach(|py| {
            self.parts.initial.iter().map(|it| self.state(it.bind(py).clone(), None)).collect()
        })
    }

    fn actions(&self, state: &PyState, actions: &mut Vec<PyAction>) -> PyResult<()> {
        Python::attach(|py| {
            // Use sorted sets, so that the order of actions does not depend on per-process hash
            // randomization.
            let value = &order::with_sorted_sets(state.0.0.bind(py).clone())?;
            let before = Plain::encode(value, "state")?;
            self.each_action(value, |action| {
                actions.push(action);
                Ok(())
            })
            .map_err(|error| self.note(error, "actions", value))?;
            if fingerprints(value)? != state.0.1 {
                return Err(self.mutated(py, &before, "the state it is given"));
            }
            if self.attributes.is_some() && attributes(self.parts.spec.bind(py)) != self.attributes {
                return Err(self.mutated(py, &before, "the specification itself"));
            }
            Ok(())
        })
    }

    fn next(&self, _state: &PyState, action: &PyAction) -> PyResult<Option<PyState>> {
        Ok(Some(action.next.clone()))
    }

    fn fingerprint(&self, state: &PyState, lane: u64) -> u64 {
        state.0.1[usize::from(lane != 0)]
    }

    fn canonical(&self, state: &PyState, lane: u64) -> PyResult<u64> {
        let Some(representative) = &self.parts.representative else {
            return Ok(self.fingerprint(state, lane));
        };
        Python::attach(|py| {
            let value = state.0.0.bind(py);
            let chosen = representative.bind(py).call1((value,));
            let chosen = chosen.map_err(|error| self.note(error, "representative", value))?;
            Ok(fingerprints(&chosen)?[usize::from(lane != 0)])
        })
    }

    fn kind(&self, action: &PyAction) -> u32 {
        action.kind
    }

    fn kind_name(&self, kind: u32) -> String {
        self.kinds.lock().get_index(kind as usize).map_or_else(String::new, |it| it.0.clone())
    }

    fn fairness(&self, _state: &PyState, action: &PyAction) -> Option<u64> {
        action.class
    }

    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &PyState) -> PyResult<bool> {
        let (name, _, function) = &self.parts.properties[property];
        Python::attach(|py| {
            let value = state.0.0.bind(py);
            let answer = predicate::holds(name, function.bind(py), value);
            answer.map_err(|error| self.note(error, &format!("the property {name:?}"), value))
        })
    }

    fn heap_bytes(&self, _state: &PyState) -> usize {
        256 // an estimate for a small tuple, its items and the `Arc`
    }
}

impl Show<Self> for PySpec {
    fn state<'py>(&self, py: Python<'py>, state: &PyState) -> PyResult<Bound<'py, PyAny>> {
        order::with_sorted_sets(state.0.0.bind(py).clone())
    }
    fn action<'py>(
        &self,
        py: Python<'py>,
        _state: &PyState,
        action: &PyAction,
    ) -> PyResult<Bound<'py, PyAny>> {
        Ok(action.name.bind(py).clone())
    }
    fn detail(&self, py: Python<'_>, found: &Counterexample<Self>) -> PyResult<String> {
        let (Some(property), Some(last)) = (found.property, found.states.last()) else {
            return Ok(String::new());
        };
        predicate::detail(self.parts.properties[property].2.bind(py), last.0.0.bind(py))
    }
}
