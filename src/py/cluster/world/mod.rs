//! The native `World` class, which serves all protocols. Its Python documentation is in `_core.pyi`.
//!
//! PyO3 needs all methods of a class in one block, so this file lists them by subject. They convert their arguments,
//! and leave longer work to the other files of this folder.
mod activity;
mod clients;
mod columns;
mod convert;
mod crashes;
mod details;
mod disks;
mod driven;
mod engine;
mod interrupt;
mod invariants;
#[cfg_attr(any(not(unix), target_os = "emscripten"), path = "live/unsupported.rs")]
pub mod live;
mod loads;
mod parts;
mod pool;
mod room;
mod router;
mod routing;
mod running;
pub mod save;
mod schedules;
mod snapshot;
mod window;

use std::collections::BTreeSet;

pub use columns::{history, timeline, trace};
pub use details::{PyPayloads, states, steps};
use distlab_check::adversary::Adversary;
use distlab_check::plans::FaultRun;
use distlab_protocols::invariants_of;
use distlab_py_convert::bridge::{self, Selection, from_python, to_python};
use distlab_py_convert::duration;
use distlab_py_convert::errors::{bad_type, bad_value, from_engine};
use distlab_py_convert::fault;
use distlab_py_convert::guard::guarded;
use distlab_py_convert::room::Task;
use distlab_sim::{Config, Costs, Fault, NodeId, OpId, Pending, PendingKind, Service, Time, World};
use driven::Goal;
pub use engine::Inner;
use engine::{Engine, Locked};
use parking_lot::Mutex;
pub use pool::run_plain_pool;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};
pub use router::PyRouter;
use running::no_operation;

use super::actor::{Actor, ActorMonitor};
use super::causes::{CauseReader, NodeFields};
use super::explore;
use super::owner::{Owned, Owner};
use super::plans::{self, Planned, PyFaultRun};
use super::shown;

/// A deterministic simulation of nodes.
#[pyclass(frozen, module = "distlab._core", name = "World")]
pub struct PyWorld(Engine);

/// The approximate size of a pending event as a Python dict.
const PENDING_BYTES: usize = 200;

type Object<'py> = Bound<'py, PyAny>;

impl PyWorld {
    /// Locks the world and its Python environment for exclusive access.
    pub fn inner(&self) -> PyResult<Locked<'_>> {
        self.0.open()
    }
}

#[pymethods]
impl PyWorld {
    // --- building a world ------------------------------------------------------------------------------------

    #[new]
    #[pyo3(signature = (config = None, parts = None))]
    fn new(py: Python<'_>, config: Option<&Object<'_>>, parts: Option<Vec<String>>) -> PyResult<Self> {
        let config: Config = config.map(|it| from_python(it, None, "")).transpose()?.unwrap_or_default();
        config.check().map_err(|error| from_engine(py, &error, &bridge::Names::default()))?;
        let mut world = guarded(Some(config.seed), || World::new(config))?;
        parts.into_iter().for_each(|names| world.divide(names));
        let env = parts::env_of(py, &world)?;
        Ok(Self(Engine::new(world, env, false, Py::new(py, Owner::default())?)))
    }

    #[pyo3(signature = (nodes, part = None))]
    fn spawn(&self, py: Python<'_>, nodes: &Object<'_>, part: Option<usize>) -> PyResult<Vec<u32>> {
        let nodes =
            nodes.cast::<PyDict>().map_err(|_| bad_type("nodes", nodes, "a dict of nodes by name"))?;
        let mut inner = self.0.open()?;
        let before = inner.scope(part)?.0.all().len();
        let spawned = inner.spawn(py, nodes, part);
        if spawned.is_err() {
            let env = &mut inner.env;
            part.map_or(&mut env.names, |part| &mut env.parts[part].names).truncate(before);
        }
        let ids = spawned?;
        if inner.adopt_nodes(py)? {
            drop(inner);
            self.0.settle_nodes(py, &ids.iter().copied().map(NodeId).collect::<Vec<_>>())?;
        }
        Ok(ids)
    }

    fn add_client(&self, name: &Bound<'_, PyString>) -> PyResult<()> {
        self.0.open()?.add_client(name)
    }

    fn round_trips(&self, client: &Object<'_>, servers: &Object<'_>) -> PyResult<Vec<Time>> {
        self.0.open()?.round_trips(client, servers)
    }

    fn wire(&self, step: &Object<'_>) -> PyResult<()> {
        let wiring: parts::Wiring = from_python(step, Some(&self.0.open()?.env.names), "")?;
        self.0.open()?.enter(step.py(), |world| wiring.apply(world))
    }

    fn start_nodes(&self, py: Python<'_>) -> PyResult<()> {
        self.0.enter(py, crashes::start_nodes)
    }

    #[pyo3(signature = (service, part = None))]
    fn set_service(&self, service: &Object<'_>, part: Option<u32>) -> PyResult<()> {
        let it: Service = from_python(service, Some(&self.0.open()?.env.names), "service")?;
        self.0.enter(service.py(), |world| world.set_service_in(part, it))
    }

    fn set_free(&self, node: &Object<'_>, is_limited: bool) -> PyResult<()> {
        let mut inner = self.0.open()?;
        inner.env.names.find(node).map(|id| inner.world.set_free(id, is_limited))
    }

    fn record_starts(&self) -> PyResult<()> {
        self.0.open().map(|mut inner| inner.world.record_starts())
    }

    fn remove_costs(&self, costs: &Object<'_>, from_start: bool) -> PyResult<bool> {
        let read: Vec<Costs> = from_python(costs, None, "costs")?;
        self.0.enter(costs.py(), |world| world.remove_costs(&read, from_start))
    }

    fn use_tcp(&self, node: &Object<'_>, backlog: u32) -> PyResult<()> {
        self.0
            .open()
            .and_then(|mut inner| inner.env.names.find(node).map(|id| inner.world.use_tcp(id, backlog)))
    }

    fn add_loops(&self, count: u32) -> PyResult<()> {
        self.0.open().map(|mut inner| inner.world.add_loops(count))
    }

    fn add_lie(&self, function: Object<'_>) -> PyResult<u64> {
        let mut inner = self.0.open()?;
        inner.calls_out = true;
        inner.env.lies.push(Owned::new(function));
        Ok(inner.env.lies.len() as u64 - 1)
    }

    fn call_out(&self) -> PyResult<()> {
        self.0.open()?.calls_out = true;
        Ok(())
    }

    fn close(&self, py: Python<'_>) -> PyResult<()> {
        let fetched = self.0.fetch_final_states(py);
        self.0.close().and(fetched)
    }

    fn __traverse__(&self, visit: pyo3::PyVisit<'_>) -> Result<(), pyo3::PyTraverseError> {
        self.0.traverse(&visit)
    }

    fn __repr__(&self) -> String {
        format!("<World at {} ns, {} events>", self.0.now(), self.0.events())
    }

    // --- nodes and their states ------------------------------------------------------------------------------

    #[getter]
    fn seed(&self) -> PyResult<u64> {
        Ok(self.0.open()?.world.seed())
    }

    #[getter]
    fn names<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        PyList::new(py, self.0.open()?.env.names.all())
    }

    fn has_node(&self, name: &Object<'_>) -> PyResult<bool> {
        let inner = self.0.open()?;
        let text = name.cast::<PyString>().ok().and_then(|it| it.to_str().ok());
        Ok(text.is_some_and(|it| inner.env.names.contains(it)))
    }

    #[getter]
    fn node_count(&self) -> PyResult<usize> {
        Ok(self.0.open()?.env.names.all().len())
    }

    #[getter]
    fn client_count(&self) -> PyResult<usize> {
        self.0.open().map(|inner| inner.env.names.all().len() - inner.env.server_count())
    }

    fn part_nodes<'py>(&self, py: Python<'py>, part: usize) -> PyResult<(Bound<'py, PyList>, Vec<u32>)> {
        let inner = self.0.open()?;
        let names = PyList::new(py, inner.scope(Some(part))?.0.all())?;
        Ok((names, inner.env.parts[part].nodes.iter().map(|node| node.0).collect()))
    }

    fn is_up(&self, node: &Object<'_>) -> PyResult<bool> {
        let inner = self.0.open()?;
        Ok(inner.world.is_running(inner.env.names.find(node)?))
    }

    fn has_started(&self, node: &Object<'_>) -> PyResult<bool> {
        let inner = self.0.open()?;
        Ok(inner.world.has_started(inner.env.names.find(node)?))
    }

    fn is_paused(&self, node: &Object<'_>) -> PyResult<bool> {
        let inner = self.0.open()?;
        Ok(inner.world.node(inner.env.names.find(node)?).is_paused())
    }

    fn waiting_messages(&self, node: &Object<'_>, kind: &str) -> PyResult<usize> {
        let inner = self.0.open()?;
        Ok(inner.world.waiting_messages(inner.env.names.find(node)?, kind))
    }

    #[pyo3(signature = (node, parts = None))]
    fn state<'py>(
        &self,
        node: &Object<'py>,
        parts: Option<&Object<'py>>,
    ) -> PyResult<(Object<'py>, Object<'py>)> {
        let py = node.py();
        let parts = parts.map_or(Ok(Selection::Whole), bridge::parts::read);
        let wanted = parts.and_then(|it| bridge::parts::split(it, ["state", "disk"]));
        let [state, disk] = wanted.map_err(|error| error.into_pyerr(py, "parts"))?;
        self.0.fetch_state(node)?;
        let inner = self.0.open()?;
        inner.show_node(py, inner.env.names.find(node)?, (state.as_ref(), disk.as_ref()))
    }

    #[pyo3(signature = (node, parts = None))]
    fn node_log<'py>(&self, node: &Object<'py>, parts: Option<&Object<'py>>) -> PyResult<Object<'py>> {
        self.0.node_log(node, parts)
    }

    #[pyo3(signature = (node, state = None, disk = None, log = None))]
    fn edit(
        &self,
        node: &Object<'_>,
        state: Option<&Object<'_>>,
        disk: Option<&Object<'_>>,
        log: Option<&Object<'_>>,
    ) -> PyResult<()> {
        self.0.edit(node, [state, disk, log])
    }

    fn status<'py>(&self, node: &Object<'py>) -> PyResult<Bound<'py, PyDict>> {
        if let Some(status) = self.0.fetch_status(node)? {
            return Ok(status);
        }
        let py = node.py();
        let inner = self.0.open()?;
        let node = inner.world.node(inner.env.names.find(node)?);
        shown::status(py, node.state(), node.spawned(), node.disk())
    }

    fn python_nodes<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let (inner, found) = (self.0.open()?, PyDict::new(py));
        for node in inner.world.nodes() {
            if let Some(it) = node.spawned().python() {
                found.set_item(node.name(), it.object(py))?;
            }
        }
        Ok(found)
    }

    fn object<'py>(&self, node: &Object<'py>) -> PyResult<Option<Object<'py>>> {
        self.0.fetch_state(node)?;
        let inner = self.0.open()?;
        match inner.world.node(inner.env.names.find(node)?).state().map(Actor::python) {
            None => Ok(None),
            Some(Some(it)) => Ok(Some(it.object(node.py()).clone())),
            Some(None) => Err(bad_value("node", node, "a node written in Python")),
        }
    }

    fn timers<'py>(&self, node: &Object<'py>) -> PyResult<Object<'py>> {
        self.0.open()?.timers(node)
    }

    fn cuts(&self, py: Python<'_>) -> PyResult<Vec<(Py<PyString>, Py<PyString>)>> {
        let inner = self.0.open()?;
        let name = |id| inner.env.names.get(id).expect("every node has a name").clone_ref(py);
        Ok(inner.world.cuts().into_iter().map(|(from, to)| (name(from), name(to))).collect())
    }

    fn clocks<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        columns::clocks(py, &*self.0.open()?)
    }

    #[getter]
    fn last_node(&self) -> PyResult<Option<String>> {
        let world = &self.0.open()?.world;
        Ok(world.last_node().map(|id| world.node(id).name().to_owned()))
    }

    // --- requests and workloads ------------------------------------------------------------------------------

    fn call(&self, node: &Object<'_>, call: &Object<'_>) -> PyResult<u64> {
        let inner = self.0.open()?;
        let id = inner.env.names.find(node)?;
        let call = inner.read_call(id, call)?;
        self.0.call(node.py(), inner, id, call).map(|op| op.0)
    }

    #[pyo3(signature = (op, part = None))]
    fn op<'py>(&self, py: Python<'py>, op: u64, part: Option<usize>) -> PyResult<Bound<'py, PyDict>> {
        let inner = self.0.open()?;
        match inner.scope(part)?.1.get(OpId(op)) {
            Some(it) => inner.show_op(py, op, &it, part),
            None => Err(no_operation(py, op)),
        }
    }

    #[pyo3(signature = (part = None))]
    fn op_count(&self, part: Option<usize>) -> PyResult<usize> {
        Ok(self.0.open()?.scope(part)?.1.len())
    }

    fn origins<'py>(&self, py: Python<'py>, part: usize) -> PyResult<Bound<'py, PyDict>> {
        self.0.open()?.origins(py, part)
    }

    fn milestones<'py>(
        &self,
        py: Python<'py>,
        part: usize,
        ops: Vec<u64>,
        until_ns: u64,
    ) -> PyResult<Option<Object<'py>>> {
        Ok(self.0.open()?.milestones(py, part, ops, until_ns)?.map(Bound::into_any))
    }

    #[pyo3(signature = (workload, schedule=None, value_size=None))]
    fn add_load(
        &self,
        workload: &Object<'_>,
        schedule: Option<&Object<'_>>,
        value_size: Option<u16>,
    ) -> PyResult<u32> {
        loads::add(&self.0, workload, schedule, value_size)
    }

    fn workload_schedule<'py>(&self, py: Python<'py>, load: u32) -> PyResult<Option<Object<'py>>> {
        self.0.open()?.workload_schedule(py, load)
    }

    fn workload<'py>(&self, py: Python<'py>, load: usize) -> PyResult<Object<'py>> {
        self.0.open()?.workload(py, load)
    }

    fn workload_count(&self) -> PyResult<usize> {
        Ok(self.0.open()?.world.generators().len())
    }

    fn workload_columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        self.0.open()?.workload_columns(py)
    }

    fn workloads<'py>(&self, py: Python<'py>) -> PyResult<Vec<Object<'py>>> {
        let inner = self.0.open()?;
        inner.world.workloads().map(|workload| to_python(py, Some(&inner.env.names), workload)).collect()
    }

    fn end_experiment(&self) -> PyResult<usize> {
        Ok(self.0.open()?.world.end_experiment())
    }

    // --- running (see running.rs) ----------------------------------------------------------------------------

    #[getter]
    fn now(&self) -> Time {
        self.0.now()
    }

    #[getter]
    fn events(&self) -> u64 {
        self.0.events()
    }

    fn observe(&self, observer: Option<Py<PyAny>>) {
        self.0.set_observer(observer);
    }

    fn cancel(&self) {
        self.0.cancel();
    }

    fn step(&self, py: Python<'_>) -> PyResult<bool> {
        if self.0.is_driven() { self.0.step_driven(py) } else { self.0.enter(py, World::step) }
    }

    #[pyo3(signature = (time_ns, progress = None))]
    fn run_until(
        &self,
        py: Python<'_>,
        time_ns: Option<Time>,
        progress: Option<&Object<'_>>,
    ) -> PyResult<u64> {
        self.0.run_until(py, time_ns, progress)
    }

    fn run_events(&self, py: Python<'_>, count: u64) -> PyResult<()> {
        let end = self.0.events().saturating_add(count);
        self.0.run_while_open(py, None, &|world| world.metrics().events < end)
    }

    #[pyo3(signature = (goes_on, deadline_ns = None))]
    fn run_while(&self, goes_on: &Object<'_>, deadline_ns: Option<Time>) -> PyResult<bool> {
        if self.0.is_driven() {
            let mut is_done = || Ok(!goes_on.call0()?.is_truthy()?);
            return self.0.run_driven(goes_on.py(), deadline_ns, Goal::Condition, &mut is_done);
        }
        self.0.run_while(goes_on, deadline_ns)
    }

    #[pyo3(signature = (pending, deadline_ns = None))]
    fn run_until_empty(&self, pending: &Bound<'_, PyList>, deadline_ns: Option<Time>) -> PyResult<bool> {
        let shared = pending.as_unbound();
        self.0.run_while_open(pending.py(), deadline_ns, &|_| {
            Python::attach(|py| !shared.bind(py).is_empty())
        })?;
        Ok(pending.is_empty())
    }

    #[pyo3(signature = (op, deadline_ns = None, part = None))]
    fn run_op(
        &self,
        py: Python<'_>,
        op: u64,
        deadline_ns: Option<Time>,
        part: Option<usize>,
    ) -> PyResult<bool> {
        self.0.run_until_response(py, op, part, deadline_ns)
    }

    #[pyo3(signature = (seeds, until_note, deadline_ns, faults = Vec::new(), messages = Vec::new()))]
    fn trials<'py>(
        &self,
        py: Python<'py>,
        seeds: Vec<u64>,
        until_note: String,
        deadline_ns: Time,
        faults: Vec<(Time, Object<'_>)>,
        messages: Vec<(Object<'_>, Object<'_>, Object<'_>)>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let plan = self.0.open()?.read_plan(until_note, deadline_ns, &faults, &messages)?;
        self.0.run_trials(py, &seeds, &plan)
    }

    // --- manual mode -----------------------------------------------------------------------------------------

    #[getter]
    fn manual(&self) -> PyResult<bool> {
        Ok(self.0.open()?.world.is_manual())
    }

    #[setter]
    fn set_manual(&self, value: bool) -> PyResult<()> {
        self.0.open()?.world.set_manual(value);
        Ok(())
    }

    #[pyo3(signature = (payload = true, nodes = None))]
    fn pending<'py>(
        &self,
        py: Python<'py>,
        payload: bool,
        nodes: Option<BTreeSet<u32>>,
    ) -> PyResult<Vec<Bound<'py, PyDict>>> {
        let inner = self.0.open()?;
        let _task = Task::begin("reading the pending events", PENDING_BYTES * inner.world.waiting())?;
        let involves = |it: &&Pending<'_, Actor>| {
            let sender = if let PendingKind::Message(from, _) = it.kind { Some(from) } else { None };
            nodes.as_ref().is_none_or(|of| it.node.into_iter().chain(sender).any(|it| of.contains(&it.0)))
        };
        inner.world.pending().iter().filter(involves).map(|it| inner.show_pending(py, it, payload)).collect()
    }

    fn inject(&self, src: &Object<'_>, dst: &Object<'_>, message: &Object<'_>) -> PyResult<u64> {
        let inner = self.0.open()?;
        let (from, to) = (inner.env.names.find(src)?, inner.env.names.find(dst)?);
        let msg = inner.read_msg(to, message)?;
        drop(inner);
        self.0.enter(src.py(), |world| world.inject(from, to, msg))
    }

    fn post(&self, src: &Object<'_>, dst: &Object<'_>, message: &Object<'_>) -> PyResult<()> {
        let inner = self.0.open()?;
        let (from, to) = (inner.env.names.find(src)?, inner.env.names.find(dst)?);
        let msg = inner.read_msg(to, message)?;
        drop(inner);
        self.0.enter(src.py(), |world| world.post(from, to, msg))
    }

    fn script_fates(&self, src: &Object<'_>, dst: &Object<'_>, fates: &Object<'_>) -> PyResult<()> {
        let inner = self.0.open()?;
        let (from, to) = (inner.env.names.find(src)?, inner.env.names.find(dst)?);
        drop(inner);
        let fates = from_python(fates, None, "fates")?;
        self.0.enter(src.py(), |world| world.script_fates(from, to, fates))
    }

    fn deliver(&self, py: Python<'_>, id: u64) -> PyResult<()> {
        self.0.enter(py, |world| world.deliver(id))
    }

    fn discard(&self, py: Python<'_>, id: u64) -> PyResult<()> {
        self.0.enter(py, |world| world.discard(id))
    }

    fn duplicate(&self, py: Python<'_>, id: u64) -> PyResult<u64> {
        self.0.enter(py, |world| world.duplicate(id))
    }

    fn fire(&self, node: &Object<'_>, timer: &Object<'_>) -> PyResult<()> {
        let inner = self.0.open()?;
        let id = inner.env.names.find(node)?;
        let timer = inner.read_timer(id, timer)?;
        drop(inner);
        self.0.enter(node.py(), |world| world.fire(id, &timer))
    }

    fn arm(&self, node: &Object<'_>, timer: &Object<'_>, after: &Object<'_>) -> PyResult<()> {
        let inner = self.0.open()?;
        let id = inner.env.names.find(node)?;
        let timer = inner.read_timer(id, timer)?;
        let span = duration::span(after, "after")?;
        drop(inner);
        self.0.enter(node.py(), |world| world.arm(id, timer, span))
    }

    fn disarm(&self, node: &Object<'_>, timer: &Object<'_>) -> PyResult<()> {
        let inner = self.0.open()?;
        let id = inner.env.names.find(node)?;
        let timer = inner.read_timer(id, timer)?;
        drop(inner);
        self.0.enter(node.py(), |world| world.disarm(id, &timer))
    }

    fn complete_write(&self, node: &Object<'_>) -> PyResult<()> {
        let id = self.0.open()?.env.names.find(node)?;
        self.0.enter(node.py(), |world| world.complete_write(id))
    }

    #[pyo3(signature = (most = 100_000))]
    fn settle(&self, py: Python<'_>, most: u64) -> PyResult<u64> {
        let mut events = 0;
        while self.0.is_observed() && events < most {
            let Some(id) = self.0.open()?.world.next_to_settle() else { break };
            self.deliver(py, id)?;
            events += 1;
        }
        self.0.enter(py, |world| world.settle_from(events, most))
    }

    // --- faults, plans and adversaries -----------------------------------------------------------------------

    #[pyo3(signature = (nemesis, seed, nodes, targets = Vec::new(), budgets = Vec::new(), names = None, overlaps = false))]
    #[expect(clippy::too_many_arguments, reason = "they are those of the Python method")]
    fn plan<'py>(
        &self,
        nemesis: &Object<'py>,
        seed: u64,
        nodes: Vec<Object<'py>>,
        targets: Vec<Vec<Object<'py>>>,
        budgets: Vec<(Vec<Object<'py>>, usize, bool)>,
        names: Option<Vec<String>>,
        overlaps: bool,
    ) -> PyResult<Planned<'py>> {
        let (inner, given) = (self.0.open()?, names.map(|names| plans::named(nemesis.py(), &names)));
        plans::draw(
            nemesis,
            seed,
            &nodes,
            &targets,
            &budgets,
            overlaps,
            given.as_ref().unwrap_or(&inner.env.names),
        )
    }

    fn apply(&self, fault: &Object<'_>) -> PyResult<()> {
        let it: Fault = from_python(fault, Some(&self.0.open()?.env.names), "fault")?;
        self.0.enter(fault.py(), |world| world.apply(&it))?;
        if self.0.is_driven() { self.0.settle_nodes(fault.py(), &it.nodes()) } else { Ok(()) }
    }

    fn schedule(&self, time_ns: Time, fault: &Object<'_>) -> PyResult<u64> {
        let it: Fault = from_python(fault, Some(&self.0.open()?.env.names), "fault")?;
        self.0.enter(fault.py(), |world| world.schedule(time_ns.max(self.0.earliest(world)), it))
    }

    fn schedule_all(&self, py: Python<'_>, plan: Planned<'_>) -> PyResult<()> {
        let plan = plans::read(&plan, &self.0.open()?.env.names)?;
        self.0.enter(py, |world| {
            let earliest = self.0.earliest(world);
            world.schedule_all(plan.into_iter().map(|(at, fault)| (at.max(earliest), fault)).collect())
        })
    }

    fn begin_fault_run(&self, plan: Planned<'_>, terms: &Object<'_>) -> PyResult<PyFaultRun> {
        let (py, plan) = (terms.py(), plans::read(&plan, &self.0.open()?.env.names)?);
        let terms = from_python(terms, None, "terms")?;
        let run = self.0.enter(py, |world| FaultRun::begin(world, plan, terms))?;
        Ok(PyFaultRun(Mutex::new(run), Mutex::new(None)))
    }

    #[pyo3(signature = (run, until_ns = None))]
    fn endure(&self, run: &Bound<'_, PyFaultRun>, until_ns: Option<Time>) -> PyResult<()> {
        self.0.endure(run, until_ns.unwrap_or(Time::MAX))
    }

    fn begin_schedule(&self, control: &Object<'_>, steps: Planned<'_>) -> PyResult<()> {
        let (py, steps) = (control.py(), self.0.open()?.read_steps(&steps)?);
        let control = from_python(control, None, "schedule")?;
        self.0.enter(py, |world| {
            world.begin_schedule(control)?;
            steps.into_iter().try_for_each(|(at, step)| world.add_step(at, step))
        })
    }

    #[getter]
    fn can_schedule_messages(&self) -> PyResult<bool> {
        Ok(self.0.open()?.world.can_schedule_messages())
    }

    fn begin_adversary(
        &self,
        run: &Bound<'_, PyFaultRun>,
        settings: &Object<'_>,
        requests: Vec<(Object<'_>, Object<'_>)>,
    ) -> PyResult<()> {
        let (settings, requests) = self.0.open()?.read_adversary(settings, &requests)?;
        let adversary = self.0.enter(run.py(), |world| Adversary::begin(world, settings, requests))?;
        *run.get().1.lock() = Some(adversary);
        Ok(())
    }

    fn adversary_faults<'py>(&self, run: &Bound<'py, PyFaultRun>) -> PyResult<Planned<'py>> {
        let (inner, adversary) = (self.0.open()?, run.get().1.lock());
        adversary.as_ref().map_or(Ok(Vec::new()), |adversary| inner.show_faults(run.py(), adversary))
    }

    fn adversary_steps<'py>(&self, run: &Bound<'py, PyFaultRun>) -> PyResult<Planned<'py>> {
        let (inner, adversary) = (self.0.open()?, run.get().1.lock());
        adversary.as_ref().map_or(Ok(Vec::new()), |adversary| inner.show_steps(run.py(), adversary))
    }

    #[pyo3(signature = (sync_ns, seed, is_stepwise, part = None))]
    fn vary_disks(
        &self,
        sync_ns: Option<Time>,
        seed: Option<u64>,
        is_stepwise: bool,
        part: Option<u32>,
    ) -> PyResult<()> {
        self.0.open().map(|mut inner| inner.vary_disks(sync_ns, seed, is_stepwise, part))
    }

    fn search_starts<'py>(&self, points: &Object<'py>, sync_ns: Option<Time>) -> PyResult<Object<'py>> {
        self.0.open()?.search_starts(points, sync_ns)
    }

    fn interrupt_starts(&self, points: &Object<'_>) -> PyResult<bool> {
        let read = self.0.open()?.read_crash_points(points)?;
        self.0.enter(points.py(), |world| world.interrupt_starts(read))
    }

    fn add_crash_points(&self, points: &Object<'_>) -> PyResult<usize> {
        self.0.open()?.add_crash_points(points)
    }

    fn reached_crash_points<'py>(&self, py: Python<'py>) -> PyResult<Object<'py>> {
        to_python(py, None, &self.0.open()?.world.crash_points().map_or(&[][..], |all| &all.reached))
    }

    // --- invariants and model checking -----------------------------------------------------------------------

    #[staticmethod]
    #[pyo3(signature = (protocol = ""))]
    fn invariants(protocol: &str) -> Vec<&'static str> {
        invariants_of(protocol).to_vec()
    }

    #[pyo3(signature = (invariants, properties = Vec::new()))]
    fn watch(&self, invariants: &Object<'_>, properties: Vec<Object<'_>>) -> PyResult<()> {
        self.0.watch(invariants, properties)
    }

    fn violations(&self) -> PyResult<Vec<(String, String, String)>> {
        Ok(self.0.open()?.world.monitor().map(ActorMonitor::violations).unwrap_or_default())
    }

    #[pyo3(signature = (each_step = false))]
    fn compare_logs(&self, py: Python<'_>, each_step: bool) -> PyResult<bool> {
        self.0.compare_logs(py, each_step)
    }

    fn save_memories<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        self.0.save_memories(py)
    }

    fn load_memories(&self, properties: Vec<Object<'_>>, saved: &Bound<'_, PyDict>) -> PyResult<()> {
        self.0.load_memories(properties, saved)
    }

    #[pyo3(signature = (setup, claims, settings, progress = None))]
    fn explore<'py>(
        &self,
        py: Python<'py>,
        setup: &Bound<'py, PyDict>,
        claims: Vec<(String, String, Py<PyAny>)>,
        settings: &Object<'py>,
        progress: Option<&Object<'py>>,
    ) -> PyResult<Bound<'py, PyDict>> {
        explore::world::explore(py, self, setup, &claims, settings, progress)
    }

    fn begin_replay(&self, calls: &Object<'_>) -> PyResult<()> {
        explore::replay::begin(calls.py(), &mut *self.inner()?, calls)
    }

    #[pyo3(signature = (step, index, clock = None))]
    fn replay(&self, step: &Object<'_>, index: usize, clock: Option<&Object<'_>>) -> PyResult<()> {
        let clocks = clock.map(|clock| from_python(clock, None, "clock")).transpose()?.unwrap_or_default();
        explore::replay::step(step.py(), &mut *self.inner()?, step, index, clocks)
    }

    // --- histories and statistics ----------------------------------------------------------------------------

    #[getter]
    fn fingerprint(&self) -> PyResult<u64> {
        Ok(self.0.open()?.world.fingerprint())
    }

    fn fingerprint_of(&self, py: Python<'_>, nodes: Vec<Object<'_>>) -> PyResult<u64> {
        let inner = self.0.open()?;
        let nodes: Vec<NodeId> = nodes.iter().map(|it| inner.env.names.find(it)).collect::<PyResult<_>>()?;
        inner.world.fingerprint_of(&nodes).map_err(|error| from_engine(py, &error, &inner.env.names))
    }

    #[pyo3(signature = (start = 0, part = None, *, load = None))]
    fn history<'py>(
        &self,
        py: Python<'py>,
        start: usize,
        part: Option<usize>,
        load: Option<u32>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let inner = self.0.open()?;
        let (names, history) = inner.scope(part)?;
        columns::history(py, names, history, start, load)
    }

    #[pyo3(signature = (start = 0, part = None, *, end = None, load = None))]
    fn outcomes<'py>(
        &self,
        py: Python<'py>,
        start: usize,
        part: Option<usize>,
        end: Option<usize>,
        load: Option<u32>,
    ) -> PyResult<Bound<'py, PyDict>> {
        columns::outcomes(py, &self.0.open()?.operations(part, (start, end), load)?)
    }

    #[pyo3(signature = (window, nodes = None, part = None))]
    fn select_outcomes<'py>(
        &self,
        py: Python<'py>,
        window: (Time, Option<Time>),
        nodes: Option<Vec<u32>>,
        part: Option<usize>,
    ) -> PyResult<Bound<'py, PyDict>> {
        columns::selected_outcomes(py, &*self.0.open()?, part, window, nodes)
    }

    fn load_columns<'py>(&self, py: Python<'py>, load: u32) -> PyResult<Bound<'py, PyDict>> {
        columns::load_columns(py, &self.0.open()?.operations(None, (0, None), Some(load))?)
    }

    fn request_kinds(&self) -> PyResult<Vec<(distlab_sim::Label, u64, u64)>> {
        Ok(activity::request_kinds(self.0.open()?.world.history()))
    }

    #[pyo3(signature = (numbers, part = None))]
    fn request_keys<'py>(
        &self,
        py: Python<'py>,
        numbers: Vec<u64>,
        part: Option<usize>,
    ) -> PyResult<Vec<(Object<'py>, bool)>> {
        pool::request_keys(py, self, part, numbers)
    }

    fn pool_routing<'py>(
        &self,
        balancer: &Object<'py>,
        members: Vec<routing::Member<'py>>,
        client_retries: u32,
        keys: Vec<Bound<'py, PyString>>,
    ) -> PyResult<Vec<routing::Routed<'py>>> {
        routing::pool_routing(self, balancer, members, client_retries, keys)
    }

    fn pool_log<'py>(&self, node: &Object<'py>, log: &str, bounds: [(u64, u64); 4]) -> PyResult<Object<'py>> {
        Ok(pool::log(self, node, log, bounds)?.into_any())
    }

    #[pyo3(signature = (part = None))]
    fn metrics<'py>(&self, py: Python<'py>, part: Option<usize>) -> PyResult<Object<'py>> {
        self.0.fetch_activity(py)?;
        self.0.open()?.metrics(py, part)
    }

    fn fault_log<'py>(&self, py: Python<'py>) -> PyResult<Option<columns::FaultLog<'py>>> {
        columns::fault_log(py, &*self.0.open()?)
    }

    fn busy_times<'py>(&self, py: Python<'py>) -> PyResult<Object<'py>> {
        let inner = self.0.open()?;
        to_python(py, Some(&inner.env.names), &inner.world.busy_times())
    }

    fn node_load<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        self.0.fetch_activity(py)?;
        let load = self.0.open()?.world.node_load();
        columns::node_load(py, &load)
    }

    fn record_activity(&self) -> PyResult<()> {
        self.0.open().map(|mut inner| inner.world.record_activity(activity::timer_kind))
    }

    fn take_activity<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        self.0.open()?.take_activity(py)
    }

    // --- the trace -------------------------------------------------------------------------------------------

    fn set_trace(&self, py: Python<'_>, level: &Object<'_>) -> PyResult<()> {
        let level = from_python(level, None, "level")?;
        self.0.open()?.world.set_trace(level);
        self.0.settle_nodes(py, &[])
    }

    fn clear_trace(&self) -> PyResult<()> {
        self.0.open()?.world.clear_trace();
        Ok(())
    }

    #[pyo3(signature = (start = 0))]
    fn trace<'py>(&self, py: Python<'py>, start: isize) -> PyResult<Bound<'py, PyDict>> {
        self.0.fetch_activity(py)?;
        let inner = self.0.open()?;
        columns::trace(py, &inner.env.names, inner.world.trace(), start)
    }

    fn trace_window<'py>(&self, py: Python<'py>, begin: f64, end: f64) -> PyResult<Bound<'py, PyDict>> {
        self.0.fetch_activity(py)?;
        columns::trace_window(py, &*self.0.open()?, (begin, end))
    }

    fn restate_timeline(&self) -> PyResult<()> {
        self.0.open()?.world.restate_timeline();
        fault::take().map_or(Ok(()), |fault| Err(fault.error))
    }

    fn timeline<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let inner = self.0.open()?;
        columns::timeline(py, &inner.env.names, inner.world.trace())
    }

    fn steps<'py>(&self, py: Python<'py>, first_row: u64, last_row: u64) -> PyResult<Bound<'py, PyList>> {
        let world = &self.0.open()?.world;
        if world.has_steps() { steps(py, world.trace(), first_row, last_row) } else { Ok(PyList::empty(py)) }
    }

    fn cause_reader(slf: Py<Self>, nodes: Vec<NodeFields>) -> PyResult<CauseReader> {
        CauseReader::of(Some(slf), nodes)
    }

    fn payloads(&self) -> PyResult<Option<PyPayloads>> {
        let inner = self.0.open()?;
        let has_hosts = inner.world.nodes().iter().any(|node| matches!(node.spawned(), Actor::Host(_)));
        Ok((!has_hosts && !self.0.is_driven()).then(|| PyPayloads(inner.world.payloads().clone())))
    }

    fn past_states<'py>(
        &self,
        py: Python<'py>,
        begin_ns: Time,
        end_ns: Time,
        interval_ns: Time,
        limit: usize,
    ) -> PyResult<Bound<'py, PyList>> {
        let inner = self.0.open()?;
        details::states(py, &inner.env.names, inner.world.states().read(begin_ns, end_ns, interval_ns, limit))
    }

    fn present_states<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        let mut inner = self.0.open()?;
        let states = inner.world.present_states();
        details::states(py, &inner.env.names, states)
    }

    fn missing_states<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        let inner = self.0.open()?;
        let states = inner.world.states();
        (states.since, states.skipped_from, states.thinned()).into_pyobject(py)
    }

    fn take_contents<'py>(&self, large_disks: &Object<'py>, goes_on: bool) -> PyResult<Object<'py>> {
        self.0.open()?.take_contents(large_disks, goes_on)
    }

    fn take_inputs<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyDict>>> {
        self.0.open()?.take_inputs(py)
    }

    // --- snapshots, forks and saves --------------------------------------------------------------------------

    fn channels<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        snapshot::channels(py, &*self.0.open()?)
    }

    fn begin_snapshot(&self, initiator: &Object<'_>, algorithm: &Object<'_>) -> PyResult<u64> {
        let algorithm = from_python(algorithm, None, "algorithm")?;
        let by = self.0.open()?.env.names.find(initiator)?;
        self.0.enter(initiator.py(), |world| snapshot::begin(world, by, algorithm))
    }

    fn snapshot<'py>(&self, initiator: &Object<'py>, number: u64) -> PyResult<Bound<'py, PyDict>> {
        snapshot::show(initiator.py(), &*self.0.open()?, initiator, number)
    }

    fn is_complete(&self, initiator: &Object<'_>, number: u64) -> PyResult<bool> {
        Ok(snapshot::find(&*self.0.open()?, initiator, number)?.is_some_and(|it| it.is_complete()))
    }

    fn restore(&self, initiator: &Object<'_>, number: u64) -> PyResult<Self> {
        let py = initiator.py();
        self.0.derive(py, |inner| snapshot::restored(py, inner, initiator, number)).map(Self)
    }

    #[pyo3(signature = (seed = None, trace = true))]
    fn fork(&self, py: Python<'_>, seed: Option<u64>, trace: bool) -> PyResult<Self> {
        self.0.derive(py, |inner| inner.fork(seed, trace)).map(Self)
    }

    #[pyo3(signature = (notes = None, spool = None))]
    fn save<'py>(
        &self,
        py: Python<'py>,
        notes: Option<Object<'py>>,
        spool: Option<Py<PyAny>>,
    ) -> PyResult<Object<'py>> {
        save::save(py, &self.0, notes, spool)
    }

    #[staticmethod]
    #[pyo3(signature = (saved, nodes = Vec::new()))]
    fn load(py: Python<'_>, saved: &[u8], nodes: Vec<Object<'_>>) -> PyResult<Self> {
        Self::open(py, saved, nodes).map(|(world, _)| world)
    }

    #[staticmethod]
    #[pyo3(signature = (saved, nodes = Vec::new()))]
    fn open<'py>(py: Python<'py>, saved: &[u8], nodes: Vec<Object<'py>>) -> PyResult<(Self, Object<'py>)> {
        save::open(py, saved, &nodes)
    }
}
