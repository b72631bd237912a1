//! The native `Causes` and `Scope` classes. They are documented in `_core.pyi`.
use std::sync::Arc;

use distlab_py_convert::room::{self, CONTAINER_BYTES, Task};
use distlab_sim::{NodeId, Time};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyFrozenSet;
use rustc_hash::FxHashMap;

use super::kinds::UNNAMED;
use super::reader::{CauseReader, Nodes, trigger_name};
use super::walks::Leg;
use super::{Causes, OwnerId, ScopeId, SetId, Step};

const TASK: &str = "reading a path";

/// The name of an operation's part, and its number there.
type OwnerName = (String, u64);

/// The fields of a `Leg` of `measure/causes.py`.
type LegFields = (Time, Time, String, String, Option<PyScope>, Option<PyScope>, bool);

/// The approximate size of a leg in Python, with the part of a path that is made of it.
const LEG_BYTES: usize = 4 * CONTAINER_BYTES;

/// The data that a `Causes` and its scopes refer to.
struct Shared {
    causes: Causes,
    nodes: Arc<Nodes>,
    /// The sets that Python has read. Many scopes have the same one, and that of a batch is large.
    converted: Mutex<FxHashMap<SetId, Py<PyFrozenSet>>>,
}

impl Shared {
    fn owner_id(&self, (part, number): &OwnerName) -> Option<OwnerId> {
        self.causes.owner_ids.get((self.nodes.parts.find(part)?, *number))
    }

    fn name_of(&self, owner: OwnerId) -> (&str, u64) {
        let owner = &self.causes.owners[owner];
        (self.nodes.parts.get(owner.part), owner.number)
    }

    fn lane_name(&self, node: NodeId) -> &str {
        self.nodes.names.get(self.nodes.lane_of(node).0)
    }

    fn set<'py>(&self, py: Python<'py>, set: SetId) -> PyResult<Bound<'py, PyFrozenSet>> {
        if let Some(known) = self.converted.lock().get(&set) {
            return Ok(known.bind(py).clone());
        }
        room::require((1 + self.causes.members_of(set).count()) * CONTAINER_BYTES, TASK)?;
        let members = self.causes.members_of(set);
        let converted = PyFrozenSet::new(py, members.map(|member| self.name_of(member.owner)))?;
        self.converted.lock().insert(set, converted.clone().unbind());
        Ok(converted)
    }

    fn scope(self: &Arc<Self>, id: ScopeId) -> PyScope {
        PyScope { shared: self.clone(), id }
    }

    /// Returns the index of a scope, unless it belongs to other causes.
    fn id_of(self: &Arc<Self>, scope: &PyScope) -> Option<ScopeId> {
        Arc::ptr_eq(self, &scope.shared).then_some(scope.id)
    }

    fn legs(self: &Arc<Self>, legs: &[Leg]) -> PyResult<Vec<LegFields>> {
        room::require(legs.len().saturating_mul(LEG_BYTES), TASK)?;
        let fields = |leg: &Leg| {
            let (lane, kind) =
                (leg.lane.map_or("", |lane| self.nodes.names.get(lane.0)), self.causes.texts.get(leg.kind));
            let [before, after] = [leg.before, leg.after].map(|id| id.map(|id| self.scope(id)));
            (leg.start, leg.end, lane.to_owned(), kind.to_owned(), before, after, leg.is_wait)
        };
        Ok(legs.iter().map(fields).collect())
    }
}

/// The scopes of some steps of a full trace.
#[pyclass(frozen, module = "distlab._core", name = "Causes")]
pub struct PyCauses {
    shared: Arc<Shared>,
    reader: Py<CauseReader>,
}

impl PyCauses {
    pub(super) fn new(causes: Causes, nodes: Arc<Nodes>, reader: Py<CauseReader>) -> Self {
        Self { shared: Arc::new(Shared { causes, nodes, converted: Mutex::default() }), reader }
    }

    fn step(&self, number: u64) -> Option<&Step> {
        self.shared.causes.step_numbered(number).map(|index| &self.shared.causes.steps[index])
    }

    fn scope(&self, id: Option<ScopeId>) -> Option<PyScope> {
        id.map(|id| self.shared.scope(id))
    }
}

#[pymethods]
impl PyCauses {
    #[getter]
    fn work(&self) -> usize {
        self.shared.causes.steps.len() + self.shared.causes.visit_count
    }

    fn owner(&self, part: String, number: u64) -> PyResult<OwnerName> {
        let outside = if part.is_empty() { None } else { self.reader.get().outside_number(&part, number)? };
        Ok(outside.map_or((part, number), |outside| (String::new(), outside)))
    }

    fn first_of(&self, owner: OwnerName) -> Option<PyScope> {
        self.scope(self.shared.causes.owners[self.shared.owner_id(&owner)?].begin)
    }

    fn last_of(&self, owner: OwnerName) -> Option<PyScope> {
        let (causes, owner) = (&self.shared.causes, self.shared.owner_id(&owner)?);
        self.scope(causes.owners[owner].end.or_else(|| causes.latest(owner)))
    }

    fn calls_for(&self, owner: OwnerName) -> Vec<(&str, u64)> {
        let shared = &self.shared;
        let calls = shared.owner_id(&owner).into_iter().flat_map(|owner| shared.causes.calls_for(owner));
        calls.map(|call| shared.name_of(call)).collect()
    }

    fn of_event(&self, id: u64) -> Option<PyScope> {
        self.scope(self.shared.causes.of_event(id))
    }

    fn of_row(&self, number: u64) -> Option<PyScope> {
        self.scope(self.shared.causes.rows.maker_of(number))
    }

    fn of_step(&self, number: u64) -> Vec<PyScope> {
        self.step(number).map_or(0..0, |step| step.scopes.clone()).map(|id| self.shared.scope(id)).collect()
    }

    fn of_waits(&self, number: u64) -> Vec<PyScope> {
        let waits = self.step(number).map_or(0..0, |step| step.waits.clone());
        self.shared.causes.waits.slice(&waits).iter().map(|id| self.shared.scope(*id)).collect()
    }

    fn path(&self, owner: OwnerName, called_ns: Time, until_ns: Time) -> PyResult<Vec<LegFields>> {
        let (_task, shared) = (Task::begin(TASK, 0)?, &self.shared);
        shared.legs(&shared.causes.path(shared.owner_id(&owner), called_ns..until_ns)?)
    }

    fn needs_earlier_steps(&self, owner: OwnerName, called_ns: Time, until_ns: Time) -> PyResult<bool> {
        let (_task, shared) = (Task::begin(TASK, 0)?, &self.shared);
        let path = shared.causes.path(shared.owner_id(&owner), called_ns..until_ns)?;
        Ok(shared.causes.needs_earlier_steps(&path))
    }

    fn waits(&self, owner: OwnerName, scopes: Vec<PyRef<'_, PyScope>>) -> PyResult<Vec<LegFields>> {
        let (_task, shared) = (Task::begin(TASK, 0)?, &self.shared);
        let Some(owner) = shared.owner_id(&owner) else { return Ok(Vec::new()) };
        let ids: Vec<ScopeId> = scopes.iter().filter_map(|scope| shared.id_of(scope)).collect();
        shared.legs(&shared.causes.waits_of(owner, &ids)?)
    }

    fn with_outages(
        &self,
        start: Time,
        end: Time,
        lane: &str,
        kind: &str,
        after: Option<PyRef<'_, PyScope>>,
    ) -> PyResult<Vec<LegFields>> {
        let shared = &self.shared;
        let (lane, after) =
            (shared.nodes.names.find(lane).map(NodeId), after.and_then(|scope| shared.id_of(&scope)));
        let kind = shared.causes.texts.find(kind).unwrap_or(UNNAMED);
        shared.legs(&shared.causes.with_outages(Leg {
            start,
            end,
            lane,
            kind,
            before: None,
            after,
            is_wait: false,
        }))
    }
}

/// A stretch of a step whose effects serve the same operations.
#[pyclass(frozen, module = "distlab._core", name = "Scope")]
pub struct PyScope {
    shared: Arc<Shared>,
    id: ScopeId,
}

impl PyScope {
    fn own_step(&self) -> &Step {
        self.shared.causes.step_of(self.id)
    }
}

#[pymethods]
impl PyScope {
    fn __eq__(&self, other: PyRef<'_, Self>) -> bool {
        self.shared.id_of(&other) == Some(self.id)
    }

    fn __hash__(&self) -> u64 {
        self.id.into()
    }

    #[getter]
    fn owners<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyFrozenSet>> {
        self.shared.set(py, self.shared.causes.scopes[self.id].owners)
    }

    #[getter]
    fn enders<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyFrozenSet>> {
        self.shared.set(py, self.shared.causes.enders(self.id))
    }

    #[getter]
    fn reason(&self) -> Option<&str> {
        self.shared.causes.scopes[self.id].reason.map(|reason| self.shared.causes.texts.get(reason))
    }

    #[getter]
    fn outermost(&self) -> Self {
        self.shared.scope(self.shared.causes.outermost(self.id))
    }

    #[getter]
    fn is_held(&self) -> bool {
        self.shared.causes.held.slice(&self.own_step().held).contains(&self.id)
    }

    #[getter]
    fn step(&self) -> u64 {
        self.own_step().number
    }

    #[getter]
    fn time(&self) -> Time {
        self.own_step().time
    }

    #[getter]
    fn lane(&self) -> &str {
        self.shared.nodes.names.get(self.own_step().lane.0)
    }

    #[getter]
    fn is_recorded(&self) -> bool {
        self.own_step().is_recorded
    }

    #[getter]
    fn trigger(&self) -> &'static str {
        trigger_name(self.own_step().trigger)
    }

    #[getter]
    fn input_text(&self) -> &str {
        self.shared.causes.texts.get(self.own_step().text)
    }

    #[getter]
    fn arrival(&self) -> Option<(&str, Option<&str>)> {
        let (shared, arrival) = (&self.shared, self.own_step().arrival?);
        Some((shared.causes.texts.get(arrival.label), arrival.sender.map(|sender| shared.lane_name(sender))))
    }

    #[getter]
    fn service_start(&self) -> Option<Time> {
        self.own_step().service_start
    }

    #[getter]
    fn ready(&self) -> Option<Time> {
        self.own_step().ready
    }

    fn since(&self, owner: OwnerName) -> Option<Self> {
        let (shared, scope) = (&self.shared, self.shared.causes.scopes[self.id]);
        let member = shared.causes.member(scope.owners, shared.owner_id(&owner)?)?;
        scope.reason.map(|_| shared.scope(member.since))
    }

    fn attempt(&self, owner: OwnerName, until_ns: Time, limit: usize) -> Vec<(&str, &str, Option<&str>)> {
        let (shared, texts) = (&self.shared, &self.shared.causes.texts);
        let Some(owner) = shared.owner_id(&owner) else { return Vec::new() };
        let messages = shared.causes.attempt(self.id, owner, until_ns).take(limit);
        messages
            .map(|(sent, loss)| {
                (texts.get(sent.label), shared.lane_name(sent.peer), loss.map(|loss| texts.get(loss)))
            })
            .collect()
    }
}
