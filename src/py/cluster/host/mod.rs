//! Hosts: nodes that run unchanged Python programs and commands on a simulated network stack.
//!
//! The node handles packets and TCP's timers by itself. It calls into Python (`distlab.extras.hosts.scheduler.incarnation`) only
//! when a socket has become ready, a timer of the program is due, or a request arrives. A running program is
//! not data: it cannot be copied or saved, and it is compared and hashed by its host alone.
mod addresses;
mod file_system;
mod kernel;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod machine;
mod syncs;

use std::fmt;

pub use addresses::PyAddresses;
use distlab_protocols::sockets::{Packet, Stack};
use distlab_py_convert::errors::class::{HandlerError, NotSimulated};
use distlab_py_convert::fault;
use distlab_py_convert::plain::Plain;
use distlab_sim::{Crash, Cx, FileSystemCall, NodeId, OpId, Reading, Span, Time, Value};
pub use file_system::FileSystem;
pub use kernel::Kernel;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyString;
use pyo3::{PyTraverseError, PyVisit, intern};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::actor::{Actor, Msg, PYTHON, Timer};
use super::context::{with_active_cx, with_env};
use super::node::PyNode;
use super::watchdog;

/// The attribute that marks a Python object as a host.
const MARKER: &str = "runs_programs";

/// A host. Its Python object is shared by all its incarnations.
pub struct HostNode {
    /// The Python object, which also provides the status and the format of requests.
    pub node: PyNode,
    life: Option<Life>,
}

/// One incarnation of a host.
struct Life {
    /// The `Incarnation` that runs the program, or `None` once the cluster is closed.
    object: Mutex<Option<Py<PyAny>>>,
    kernel: Py<Kernel>,
    /// The node's monotonic counter at the start. All other times are nanoseconds since then.
    started: Reading,
    /// The time at which the program next has work to do.
    due: Option<Time>,
    /// The deadline of the node's only timer.
    armed: Option<Time>,
}

/// The commands of an incarnation. They run without Python, and only some platforms have them.
trait Commands: Send + Sync {
    /// Lets them run until they wait. Returns `true` if Python must take their events.
    fn run(&self, cx: &mut Cx<'_, Actor>, kernel: &Kernel, now: Time) -> bool;

    /// Returns the time at which they next have work to do.
    fn deadline(&self) -> Option<Time>;
}

/// An input that the program handles.
enum Input {
    Call(OpId, Plain),
    Message(Plain),
}

impl HostNode {
    /// Returns a host for `object`, or `None` if that is not a host.
    pub fn of(object: &Bound<'_, PyAny>) -> PyResult<Option<Self>> {
        if !object.get_type().hasattr(intern!(object.py(), MARKER))? {
            return Ok(None);
        }
        Ok(Some(Self { node: PyNode::shared(object), life: None }))
    }

    /// Returns `true` if the running program has set a status function.
    pub fn has_status(&self) -> bool {
        self.life.as_ref().is_some_and(|it| it.kernel.get().has_status())
    }

    pub fn on_start(&mut self, cx: &mut Cx<'_, Actor>) {
        if fault::is_pending() {
            return;
        }
        let seed = cx.choose(u32::MAX);
        let booted = Python::attach(|py| -> PyResult<_> {
            let host = self.node.object(py);
            let addresses: Py<PyAddresses> = host.getattr(intern!(py, "addresses"))?.extract()?;
            let disk: Py<FileSystem> =
                host.getattr(intern!(py, "disk"))?.getattr(intern!(py, "native"))?.extract()?;
            disk.get().0.lock().boot(seed.into());
            let kernel = Kernel::new(Stack::with_addresses(cx.id, seed, addresses.get().0.clone()));
            kernel.syncs().disk = disk.get().0.clone();
            let (kernel, incarnation) = (Py::new(py, kernel)?, cx.boots());
            let object = in_context(py, cx, |context| {
                host.call_method1(intern!(py, "boot"), (context, &kernel, incarnation))
            })?;
            let object = Mutex::new(Some(object.unbind()));
            Ok(Life { object, kernel, started: cx.monotonic(), due: Some(0), armed: None })
        });
        match booted {
            Ok(life) => self.life.insert(life).handle(cx, None, None),
            Err(error) => fault::store(Some(cx.id), error),
        }
    }

    pub fn on_message(&mut self, cx: &mut Cx<'_, Actor>, msg: Msg) {
        match (&mut self.life, msg) {
            (Some(life), Msg::Packet(packet)) => life.handle(cx, Some(packet), None),
            (Some(life), Msg::Python(msg)) if msg == syncs::command_synced() => life.handle(cx, None, None),
            (Some(life), Msg::Python(msg)) => life.handle(cx, None, Some(Input::Message(msg))),
            _ => cx.note("foreign message", 0),
        }
    }

    pub fn on_timer(&mut self, cx: &mut Cx<'_, Actor>) {
        if let Some(life) = &mut self.life {
            life.armed = None;
            life.handle(cx, None, None);
        }
    }

    pub fn on_call(&mut self, cx: &mut Cx<'_, Actor>, op: OpId, call: Plain) {
        if let Some(life) = &mut self.life {
            life.handle(cx, None, Some(Input::Call(op, call)));
        }
    }

    /// Resets the connections of a killed process.
    pub fn on_kill(&self, cx: &mut Cx<'_, Actor>) {
        let Some(life) = &self.life else { return };
        let (now, mut stack) = (life.now(cx), life.kernel.get().stack());
        stack.advance(now, host_count());
        stack.reset_all();
        stack.take_packets().for_each(|(to, packet)| cx.send_at_once(to, Msg::Packet(packet)));
    }

    /// Tells the Python object to end the running life, if there is one, and to apply the crash to its files.
    pub fn on_crash(&self, cx: &mut Cx<'_, Actor>, crash: Crash) {
        let (kind, torn, corrupt) = match crash {
            Crash::Kill { corrupt } => ("kill", false, corrupt),
            Crash::PowerLoss { torn, corrupt } => ("power loss", torn, corrupt),
            Crash::Wipe => ("wipe", false, false),
        };
        let reached = self.life.as_ref().map(|it| it.kernel.get().syncs().reached_at_crash(it.now(cx)));
        if let Some(life) = &self.life {
            life.kernel.get().stack().release_ports();
        }
        let time = cx.instant().time().0;
        let told = Python::attach(|py| {
            let host = self.node.object(py);
            in_context(py, cx, |context| {
                host.call_method1(intern!(py, "crash"), (context, kind, torn, corrupt, reached, time))
                    .map(drop)
            })
        });
        if let Err(error) = told {
            fault::store(None, error);
        }
    }

    /// Removes and returns the Python object of the running life, so that it can be freed.
    pub fn release(&self) -> Option<Py<PyAny>> {
        self.life.as_ref()?.object.lock().take()
    }

    /// Reports the incarnation's objects to the cyclic collector, because a program may refer to its cluster.
    pub fn traverse(&self, visit: &PyVisit<'_>) -> Result<(), PyTraverseError> {
        let Some(life) = &self.life else { return Ok(()) };
        visit.call(&life.kernel)?;
        life.object.try_lock().map_or(Ok(()), |object| visit.call(&*object))
    }

    /// Refuses a packet for a killed process.
    pub fn on_packet_after_kill(cx: &mut Cx<'_, Actor>, from: NodeId, packet: &Packet) {
        if let Some(refusal) = packet.refusal() {
            cx.send_at_once(from, Msg::Packet(refusal));
        }
    }
}

impl Life {
    fn now(&self, cx: &Cx<'_, Actor>) -> Time {
        cx.monotonic().abs_diff(self.started)
    }

    /// Handles one event: updates the stack, lets the program run if it can, and sends the resulting packets.
    fn handle(&mut self, cx: &mut Cx<'_, Actor>, packet: Option<Packet>, mut input: Option<Input>) {
        let (now, kernel) = (self.now(cx), self.kernel.get());
        // While the program's loop is in a sync, the simulator's time seems to stop just before its end.
        let mut horizon = kernel.syncs().advance(cx, now);
        let reached = now.min(horizon);
        let mut stack = kernel.stack();
        stack.advance(now, host_count());
        if let Some(packet) = packet {
            stack.on_packet(packet);
        }
        let mut has_work = input.is_some() || stack.has_changed() || self.due.is_some_and(|it| it <= reached);
        while (has_work || kernel.commands.get().is_some()) && !fault::is_pending() {
            drop(stack);
            if has_work {
                kernel.begin_turn(cx, now);
                match Python::attach(|py| self.run_program(py, cx, reached, input.take())) {
                    Ok(due) => self.due = due,
                    Err(error) => fault::store(Some(cx.id), error),
                }
                horizon = kernel.syncs().advance(cx, now);
            }
            has_work = false;
            if let Some(commands) = kernel.commands.get() {
                // A program whose clock is ahead leaves the changes of its sockets for its next turn.
                let had_changed = kernel.stack().has_changed();
                input = commands
                    .run(cx, kernel, now)
                    .then(|| Input::Message(Plain::tuple(&[Value::from("commands")])));
                has_work = input.is_some() || (!had_changed && kernel.stack().has_changed());
            }
            stack = kernel.stack();
            if !has_work {
                break;
            }
        }
        self.crash_if_stopped(cx);
        stack.set_horizon(horizon);
        stack.take_packets().for_each(|(to, packet)| cx.send_at_once(to, Msg::Packet(packet)));
        let due = self.due.filter(|it| *it <= horizon).into_iter().chain(kernel.syncs().deadline());
        let next = due
            .chain(stack.deadline())
            .chain(kernel.commands.get().and_then(|commands| commands.deadline()))
            .min();
        // A timer that fires too early costs one event, which is cheaper than moving it after every packet.
        if let Some(next) = next.filter(|next| self.armed.is_none_or(|it| *next < it)) {
            self.armed = Some(next);
            cx.arm(Timer::Python(Plain::text("wake")), Span::exactly(next.saturating_sub(now)));
        }
    }

    /// Schedules the crash of a host that has just stopped at a crash point, and its restart.
    fn crash_if_stopped(&self, cx: &mut Cx<'_, Actor>) {
        let stop = self.kernel.get().syncs().disk.lock().crash_points.stop.take();
        let Some(stop) = stop else { return };
        let scheduled = Python::attach(|py| -> PyResult<()> {
            let Some(life) = self.object.lock().as_ref().map(|life| life.clone_ref(py)) else {
                return Ok(());
            };
            let (at, restart, lose_unsynced, torn, corrupt) =
                life.bind(py).getattr("host")?.call_method1("on_crash_point", stop)?.extract()?;
            cx.file_system(FileSystemCall::Crash { at, restart, lose_unsynced, torn, corrupt });
            Ok(())
        });
        if let Err(error) = scheduled {
            fault::store(Some(cx.id), error);
        }
    }

    /// Runs the program until it waits, and returns the time at which it next has work to do.
    fn run_program(
        &self,
        py: Python<'_>,
        cx: &mut Cx<'_, Actor>,
        now: Time,
        input: Option<Input>,
    ) -> PyResult<Option<Time>> {
        let Some(life) = self.object.lock().as_ref().map(|it| it.clone_ref(py)) else { return Ok(None) };
        let (life, reading) = (life.bind(py), cx.now());
        let call = |method: &Bound<'_, PyString>, args| watchdog::call(life, method, args)?.extract();
        in_context(py, cx, |context| match input {
            None => call(intern!(py, "turn"), (context, now, reading).into_pyobject(py)?),
            Some(Input::Call(op, request)) => call(
                intern!(py, "on_call"),
                (context, now, reading, op.0, request.decode(py)?).into_pyobject(py)?,
            ),
            Some(Input::Message(msg)) => {
                call(intern!(py, "on_message"), (context, now, reading, msg.decode(py)?).into_pyobject(py)?)
            }
        })
    }
}

fn host_count() -> u32 {
    with_env(|it| it.names.all().len() as u32).unwrap_or_default()
}

/// Calls `body` with the Python context object, which acts on `cx` meanwhile.
fn in_context<'py, R>(
    py: Python<'py>,
    cx: &mut Cx<'_, Actor>,
    body: impl FnOnce(Bound<'py, PyAny>) -> PyResult<R>,
) -> PyResult<R> {
    let context = with_env(|it| it.context.bind(py).clone().into_any())
        .ok_or_else(|| HandlerError::new_err("a host runs in a Cluster only"))?;
    let mut result = None;
    cx.lift(&PYTHON, |cx| result = Some(with_active_cx(cx, || body(context))));
    result.expect("`lift` calls its closure")
}

/// Returns a host that has not started, for a restart. Copying a running host is an error.
impl Clone for HostNode {
    fn clone(&self) -> Self {
        if self.life.is_some() {
            fault::store(None, NotSimulated::new_err("a copy of a running program"));
        }
        Self { node: Python::attach(|py| PyNode::shared(self.node.object(py))), life: None }
    }
}

impl HostNode {
    /// Returns the address of the Python object, which identifies the host within this process.
    fn identity(&self) -> usize {
        Python::attach(|py| self.node.object(py).as_ptr().addr())
    }
}

impl fmt::Debug for HostNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Host")
    }
}

distlab_sim::impl_by_key!([Eq, Ord], HostNode, |host| host.identity());
distlab_sim::impl_by_key!([Hash], HostNode, |_| ());

impl Serialize for HostNode {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(serde::ser::Error::custom("a running program cannot be saved"))
    }
}
impl<'de> Deserialize<'de> for HostNode {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("a running program cannot be loaded"))
    }
}
