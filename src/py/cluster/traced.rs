//! The native `TracedCommand` class, which runs a command in virtual time. It is documented in `_core.pyi`.
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use distlab_live::program::{Failure, Launch};
use distlab_py_convert::errors::class::LiveError;
use distlab_sim::{Purpose, Rng, Time};
use distlab_tracer::{Place, Progress, Schedule, Switch, SwitchId, SwitchKind, TracedCommand};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::supervisor::PySupervisor;

/// The state, its detail, the virtual time, the new output, and the notices.
type Report = (&'static str, String, Time, Vec<u8>, Vec<String>);

/// The files and addresses of a stack.
pub type Frames = Vec<(OsString, u64)>;

/// A command, with what it has reported so far.
#[pyclass(module = "distlab._core", name = "TracedCommand")]
pub struct PyTracedCommand {
    /// `None` once it is closed.
    command: Option<TracedCommand>,
    work: (u64, Time),
    #[pyo3(get)]
    work_during_sleep_ns: Time,
    switches: Vec<Switch>,
    unexplored: Vec<String>,
}

pub fn frames(place: &Place) -> Frames {
    place.frames.iter().map(|(file, address)| (file.into(), *address)).collect()
}

fn from_failure(failure: Failure) -> PyErr {
    LiveError::new_err(format!("the command {failure}"))
}

impl PyTracedCommand {
    fn open(&mut self) -> PyResult<&mut TracedCommand> {
        self.command.as_mut().ok_or_else(|| LiveError::new_err("the command is closed"))
    }
}

#[pymethods]
impl PyTracedCommand {
    #[new]
    #[pyo3(signature = (
        command, folder, environment, seed, cpu_limit_ns, mounts = Vec::new(),
        *, yields = true, max_pause_ns = 0, slows_work = true, record = false, only = None,
    ))]
    #[allow(clippy::too_many_arguments)]
    fn new(
        py: Python<'_>,
        command: Vec<OsString>,
        folder: PathBuf,
        environment: Vec<(OsString, OsString)>,
        seed: u64,
        cpu_limit_ns: u64,
        mounts: Vec<(PathBuf, PathBuf)>,
        yields: bool,
        max_pause_ns: Time,
        slows_work: bool,
        record: bool,
        only: Option<Vec<SwitchId>>,
    ) -> PyResult<Self> {
        // Programs seed their generators from the clock, often in whole seconds.
        let clock_offset = Rng::stream(seed, Purpose::Clock, 0, 0).below(86_400_000_000_000);
        let launch = Launch { seed, clock_offset, environment, mounts, ..Launch::new(command, folder) };
        let mut schedule = Schedule::default();
        (schedule.yields, schedule.max_pause, schedule.record) = (yields, max_pause_ns, record);
        schedule.slows_work = slows_work;
        schedule.only = only.map(|ids| ids.into_iter().collect());
        let started =
            py.detach(|| TracedCommand::start(&launch, Duration::from_nanos(cpu_limit_ns), schedule));
        Ok(Self {
            command: Some(started.map_err(from_failure)?),
            work: (0, 0),
            work_during_sleep_ns: 0,
            switches: Vec::new(),
            unexplored: Vec::new(),
        })
    }

    fn advance(&mut self, py: Python<'_>, limit_ns: Time, check: Py<PyAny>) -> PyResult<Report> {
        let (command, mut checked) = (self.open()?, Ok(()));
        let progress = py.detach(|| {
            command.advance(limit_ns, &mut || {
                if checked.is_ok() {
                    checked =
                        Python::attach(|py| py.check_signals().and_then(|()| check.call0(py).map(drop)));
                }
                checked.is_err()
            })
        });
        checked?;
        let progress = progress.map_err(from_failure)?;
        self.work_during_sleep_ns = progress.computed_during_sleep;
        let Progress { next, now, calls, computed, output, notices, switches, unexplored, .. } = progress;
        self.work = (calls, computed);
        self.switches.extend(switches);
        self.unexplored = unexplored;
        let (state, detail) = match next {
            Ok(Some(time)) => (if time > limit_ns { "time limit" } else { "running" }, String::new()),
            Ok(None) => ("deadlock", String::new()),
            Err(Failure::Exited(status)) => ("exited", status.to_string()),
            Err(Failure::Signaled(signal)) => ("exited", (-signal).to_string()),
            Err(Failure::CpuLimit(problem)) => ("cpu limit", problem),
            Err(Failure::Unsupported(problem)) => ("unsupported", problem),
            Err(failure) => ("unsupported", failure.to_string()),
        };
        Ok((state, detail, now, output, notices))
    }

    fn threads(&mut self) -> PyResult<Vec<String>> {
        self.open()?.threads().map_err(from_failure)
    }

    fn supervise(
        &mut self,
        supervisor: Py<PyAny>,
        claims: PathBuf,
        private: PathBuf,
        free_polls: u64,
    ) -> PyResult<()> {
        let supervisor = Box::new(PySupervisor(supervisor));
        let supervision = distlab_tracer::Supervision::new(supervisor, claims, private, free_polls);
        self.open()?.supervise(supervision).map_err(from_failure)
    }

    fn places(&mut self) -> PyResult<Vec<(String, Frames)>> {
        let places = self.open()?.places().map_err(from_failure)?;
        Ok(places.iter().map(|place| (place.operation.clone(), frames(place))).collect())
    }

    fn switches<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyDict>>> {
        let convert = |switch: &Switch| {
            let kind = match switch.kind {
                SwitchKind::Preempt => "preempt",
                SwitchKind::Pause => "pause",
                _ => "order",
            };
            let fields = PyDict::new(py);
            fields.set_item("id", switch.id)?;
            fields.set_item("kind", kind)?;
            fields.set_item("time_ns", switch.time)?;
            fields.set_item("pause_ns", switch.pause)?;
            fields.set_item("thread", switch.thread)?;
            fields.set_item("to", switch.to)?;
            fields.set_item("place", &switch.place.operation)?;
            fields.set_item("frames", frames(&switch.place))?;
            Ok(fields)
        };
        self.switches.iter().map(convert).collect()
    }

    fn work(&self) -> (u64, Time) {
        self.work
    }

    fn unexplored(&self) -> Vec<String> {
        self.unexplored.clone()
    }

    fn signal(&mut self, number: i32) -> PyResult<()> {
        self.open()?.signal(number).map_err(from_failure)
    }

    fn close(&mut self, py: Python<'_>) {
        py.detach(|| self.command = None);
    }
}
