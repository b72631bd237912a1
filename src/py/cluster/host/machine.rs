//! The native `Machine` class, which runs the commands of a host. It is documented in `_core.pyi`.
use std::ffi::OsString;
use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::time::Duration;

use distlab_live::program::Launch;
use distlab_protocols::sockets::Address;
use distlab_py_convert::fault;
use distlab_sim::{Cx, Time};
use distlab_tracer::{Machine, Moment, Request, VirtualLauncher};
use parking_lot::Mutex;
use pyo3::prelude::*;

use super::{Commands, FileSystem, Kernel};
use crate::actor::Actor;
use crate::traced::{Frames, frames};

/// The number of polls, 10 ms apart, after which Ctrl+C kills a command. A shorter turn ends first, so that the
/// cluster can continue.
const POLLS_BEFORE_INTERRUPT: u32 = 200;

/// The commands of one host.
#[pyclass(frozen, module = "distlab._core", name = "Machine")]
pub struct PyMachine {
    machine: Mutex<Machine>,
    /// The Unix time at which the host's wall clock reads 0.
    epoch_ns: Time,
}

impl Commands for Py<PyMachine> {
    fn run(&self, cx: &mut Cx<'_, Actor>, kernel: &Kernel, now: Time) -> bool {
        let (mut machine, mut syncs, mut moment) =
            (self.get().machine.lock(), kernel.syncs(), Moment::default());
        (moment.now, moment.true_time) = (now, cx.instant().time().0);
        moment.unix_time = self.get().epoch_ns.saturating_add_signed(cx.now());
        let mut polls = 0;
        let mut is_cancelled = || {
            polls += 1;
            polls > POLLS_BEFORE_INTERRUPT
                && Python::attach(|py| py.check_signals()).map_err(fault::store_and_halt).is_err()
        };
        loop {
            moment.acknowledged = syncs.acknowledged;
            for (number, start) in machine.turn(&mut kernel.stack(), moment, &mut is_cancelled) {
                syncs.request_for_command(number, start);
            }
            syncs.advance(cx, now);
            if syncs.acknowledged == moment.acknowledged {
                return machine.take_alert(moment);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.get().machine.lock().deadline()
    }
}

#[pymethods]
impl PyMachine {
    #[new]
    fn new(
        name: String,
        ip: u32,
        root: PathBuf,
        disk: &FileSystem,
        epoch_ns: Time,
        cpu_limit_ns: u64,
    ) -> Self {
        let machine = Machine::new(name, ip, root, disk.0.clone(), Duration::from_nanos(cpu_limit_ns));
        Self { machine: Mutex::new(machine), epoch_ns }
    }

    #[staticmethod]
    fn obstacle() -> Option<String> {
        VirtualLauncher::new().err()
    }

    fn set_mounts(&self, mounts: Vec<(PathBuf, PathBuf)>) {
        self.machine.lock().set_mounts(mounts);
    }

    #[expect(clippy::too_many_arguments, reason = "they are those of the Python method")]
    fn spawn(
        this: &Bound<'_, Self>,
        kernel: &Kernel,
        job: u32,
        command: Vec<OsString>,
        folder: PathBuf,
        environment: Vec<(OsString, OsString)>,
        seed: u64,
        interactive: bool,
    ) {
        kernel.commands.get_or_init(|| Box::new(this.clone().unbind()));
        let launch = Launch { environment, seed, ..Launch::new(command, folder) };
        let request = if interactive { Request::StartInteractive(launch) } else { Request::Start(launch) };
        this.get().machine.lock().request(job, request);
    }

    fn write_input(&self, job: u32, data: Option<&[u8]>) {
        self.machine.lock().request(job, data.map_or(Request::EndInput, |data| Request::Input(data.into())));
    }

    fn kill(&self, job: u32) {
        self.machine.lock().request(job, Request::Kill);
    }

    fn take_events(&self, until_ns: Time) -> Vec<(Time, u32, &'static str, Vec<u8>)> {
        let events = self.machine.lock().take_events(until_ns);
        events.into_iter().map(|event| (event.time, event.job, event.kind.name(), event.data)).collect()
    }

    fn threads(&self) -> Vec<(String, String, String, Frames)> {
        let threads = self.machine.try_lock().map(|machine| machine.threads()).unwrap_or_default();
        threads
            .into_iter()
            .map(|(name, activity, place)| (name, activity, place.operation.clone(), frames(&place)))
            .collect()
    }

    fn stop(&self) {
        self.machine.lock().stop();
    }

    fn forget_files(&self) {
        self.machine.lock().forget_files();
    }

    fn sent(&self) -> (u64, u64) {
        let mut machine = self.machine.lock();
        (machine.transcript().count, machine.transcript().hash)
    }

    fn transcript(&self) -> Vec<(Time, String, String, Vec<u8>)> {
        let text = |address: Address| SocketAddrV4::new(address.ip.into(), address.port).to_string();
        let mut machine = self.machine.lock();
        let writes = machine.transcript().writes.iter();
        writes
            .map(|(time, route, bytes)| (*time, text(route.source), text(route.destination), bytes.to_vec()))
            .collect()
    }
}
