//! The native `FileSystem` class, the crash model of a host's files. It is documented in `_core.pyi`.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fs, io};

use distlab_disk::{
    Aim, Change, Disk, Error, Guarantees, Identity, Naming, PowerLoss, READ_LOCKED, SharedDisk, SyncTarget,
};
use distlab_sim::{Purpose, Rng, Time};
use pyo3::exceptions::{PyInterruptedError, PyOSError, PyValueError};
use pyo3::prelude::*;

/// The disk of one host.
#[pyclass(frozen, module = "distlab._core")]
pub struct FileSystem(pub(super) SharedDisk);

/// Converts an error. Both numbers are the same on all platforms.
fn os_error(error: Error) -> PyErr {
    match error {
        Error::NoSpace => PyOSError::new_err((28, "No space left on device")),
        Error::Device => PyOSError::new_err((5, "Input/output error")),
        Error::Stopped => PyInterruptedError::new_err("the host has reached a crash point"),
        Error::Real(error) => error.into(),
    }
}

fn read_locked(path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
    let read = |py: Python<'_>| -> PyResult<_> {
        let module = py.import("distlab.extras.hosts.files.windows_files")?;
        module.call_method1("read_unlocked", (path.as_os_str(), range.start, range.end))?.extract()
    };
    Ok(Python::attach(read)?)
}

fn track(disk: &mut Disk, path: &Path) -> Option<Identity> {
    disk.track(path, &fs::metadata(path).ok()?)
}

#[pymethods]
impl FileSystem {
    #[new]
    fn new(is_posix: bool) -> Self {
        if cfg!(windows) {
            READ_LOCKED.get_or_init(|| read_locked);
        }
        let disk = SharedDisk::default();
        disk.lock().set_guarantees(if is_posix { Guarantees::Posix } else { Guarantees::Linux });
        Self(disk)
    }

    fn add_folder(&self, real: PathBuf, shown: String) {
        self.0.lock().add_folder(real, shown);
    }

    fn reset(&self) {
        self.0.lock().reset();
    }

    fn before_change(
        &self,
        time_ns: Time,
        path: PathBuf,
        start: Option<u64>,
        end: Option<u64>,
    ) -> PyResult<()> {
        let change = match (start, end) {
            (Some(start), Some(end)) => Change::Write(start..end),
            (Some(size), None) => Change::Resize(size),
            (None, end) => Change::Allocate(end.unwrap_or(0)),
        };
        let mut disk = self.0.lock_at(time_ns);
        track(&mut disk, &path)
            .map_or(Ok(()), |file| disk.before_change(file, &path, &change).map_err(os_error))
    }

    fn seal(&self, path: PathBuf) {
        self.0.lock().seal(&path);
    }

    fn check_seal(&self, path: PathBuf) {
        self.0.lock().check_seal(&path);
    }

    fn map(&self, time_ns: Time, path: PathBuf) -> io::Result<()> {
        let mut disk = self.0.lock_at(time_ns);
        track(&mut disk, &path).map_or(Ok(()), |file| disk.map(file, &path))
    }

    fn before_naming(&self, time_ns: Time, kind: &str, path: PathBuf, source: PathBuf) -> PyResult<()> {
        let naming = match kind {
            "create" => Naming::Create,
            "mkdir" => Naming::Mkdir,
            "link" => Naming::Link(source),
            "rename" => Naming::Rename(source),
            "import" => Naming::Import,
            "remove" => Naming::Remove,
            _ => return Err(PyValueError::new_err(format!("no change of a name is called {kind:?}"))),
        };
        self.0.lock_at(time_ns).before_naming(naming, path).map_err(os_error)
    }

    fn adopt(&self, time_ns: Time, path: PathBuf, durable: u64) -> io::Result<()> {
        self.0.lock_at(time_ns).adopt(&path, durable)
    }

    fn after_naming(&self, time_ns: Time) {
        self.0.lock_at(time_ns).after_naming();
    }

    fn sync(&self, time_ns: Time, path: Option<PathBuf>, start: u64, end: Option<u64>) -> PyResult<i64> {
        let mut disk = self.0.lock_at(time_ns);
        let target = path.map_or(SyncTarget::All, |path| match track(&mut disk, &path) {
            Some(file) => SyncTarget::File(file, start..end.unwrap_or(u64::MAX)),
            None => SyncTarget::Directory(path),
        });
        disk.sync(&[target]).map_err(os_error)
    }

    fn is_full(&self) -> bool {
        self.0.lock().is_full()
    }

    fn last_error(&self) -> Option<Time> {
        self.0.lock().last_error
    }

    fn foreign_files(&self) -> BTreeSet<String> {
        self.0.lock().foreign_files()
    }

    fn kill(&self, reached_ns: Time) -> io::Result<()> {
        self.0.lock().kill(reached_ns)
    }

    fn lose_power(
        &self,
        now_ns: Time,
        durable: i64,
        tearing: Option<u64>,
    ) -> io::Result<Vec<(String, String)>> {
        self.0.lock().lose_power(PowerLoss { now: now_ns, durable, tearing })
    }

    fn corrupt(&self) -> io::Result<Option<(String, String)>> {
        self.0.lock().corrupt()
    }

    fn stop_at(&self, windows: Vec<(Time, Time)>, before: String, after: String, skip: usize) {
        self.0.lock().crash_points.aim(windows, Aim::At((before, after, skip)));
    }

    fn stop_at_random(&self, windows: Vec<(Time, Time)>, probability: f64, seed: u64) {
        self.0
            .lock()
            .crash_points
            .aim(windows, Aim::Random(probability, Rng::stream(seed, Purpose::Disk, 2, 0)));
    }

    fn first_operation(&self) -> Option<Time> {
        self.0.lock().crash_points.first_operation
    }

    fn watched_operations(&self) -> BTreeMap<String, bool> {
        self.0.lock().crash_points.watched()
    }
}
