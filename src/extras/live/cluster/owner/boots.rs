//! The durable record of a folder's runs: the incarnations of its nodes, their logs and their clocks.
mod migrations;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

const SECOND: Time = 1_000_000_000;
/// The latest start of a clock, which leaves room in a signed reading.
const LATEST_START: Time = 1 << 62;

/// The contents of the file. Times are in nanoseconds.
#[derive(Default, Serialize, Deserialize)]
struct Stored {
    /// The number of runs that have begun.
    runs: u64,
    /// The reading of the nodes' clocks at time 0 of the last run.
    clock_start: Time,
    /// The Unix time shortly before that.
    unix_start: Time,
    /// The most that a node's clock was set ahead in that run.
    clock_lead: Time,
    /// The number of starts, by name.
    boots: BTreeMap<String, u32>,
    /// The nodes that have created a log, and were not wiped since.
    logs: BTreeSet<String>,
}

impl Stored {
    /// Parses the file, which holds an empty object before the first run.
    fn parse(bytes: &[u8]) -> serde_json::Result<Self> {
        if bytes == b"{}" {
            return Ok(Self::default());
        }
        migrations::migrate(bytes).map_or_else(|| serde_json::from_slice(bytes), Ok)
    }
}

/// A JSON file. Protocols build unique ids and timestamps from its numbers, so a change must be durable before a
/// node learns of it.
pub(super) struct Boots {
    path: PathBuf,
    stored: Stored,
    has_changed: bool,
}

impl Boots {
    pub fn open(path: &Path) -> io::Result<Self> {
        let stored = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Stored::default()),
            read => read.and_then(|bytes| Ok(Stored::parse(&bytes)?)),
        };
        Ok(Self { stored: stored.map_err(|it| naming(path, &it))?, path: path.into(), has_changed: false })
    }

    /// Returns the number of runs that have begun.
    pub fn runs(&self) -> u64 {
        self.stored.runs
    }

    /// Returns the reading of the nodes' clocks at time 0 of this run.
    pub fn clock_start(&self) -> Time {
        self.stored.clock_start
    }

    /// Counts a new run, and moves the clocks past all earlier readings.
    ///
    /// The system's clock tells how long the last run can have lasted, even if its owner was killed. It may have
    /// been set back since, so `last_seen`, the latest time in that run's history, is a lower bound.
    pub fn begin_run(&mut self, last_seen: Time) {
        let (stored, now) = (&mut self.stored, unix_time());
        if stored.runs > 0 {
            let projected = stored.clock_start.saturating_add(now.saturating_sub(stored.unix_start));
            let end = projected.max(last_seen.saturating_add(SECOND));
            stored.clock_start = end.saturating_add(stored.clock_lead).min(LATEST_START);
        }
        (stored.runs, stored.unix_start, stored.clock_lead) = (stored.runs.saturating_add(1), now, 0);
        self.has_changed = true;
    }

    /// Notes that a node's clock is `lead` nanoseconds ahead.
    pub fn raise_clock_lead(&mut self, lead: Time) {
        self.has_changed |= lead > self.stored.clock_lead;
        self.stored.clock_lead = self.stored.clock_lead.max(lead);
    }

    pub fn get(&self, name: &str) -> u32 {
        self.stored.boots.get(name).copied().unwrap_or(0)
    }

    /// Raises the count of `name` to at least `count`.
    pub fn raise(&mut self, name: &str, count: u32) {
        if count > self.get(name) {
            self.stored.boots.insert(name.to_owned(), count);
            self.has_changed = true;
        }
    }

    /// Returns `true` if the folder of a node must hold a log.
    pub fn has_log(&self, name: &str) -> bool {
        self.stored.logs.contains(name)
    }

    /// Notes that the log of a node is durable.
    pub fn add_log(&mut self, name: &str) {
        self.has_changed |= self.stored.logs.insert(name.to_owned());
    }

    /// Durably notes that the log of a node is about to be erased.
    pub fn remove_log(&mut self, name: &str) -> io::Result<()> {
        self.has_changed |= self.stored.logs.remove(name);
        self.sync()
    }

    /// Makes all changes durable.
    pub fn sync(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.has_changed) {
            self.replace_file().map_err(|it| naming(&self.path, &it))?;
        }
        Ok(())
    }

    fn replace_file(&self) -> io::Result<()> {
        let temporary = self.path.with_extension("new");
        let mut file = File::create(&temporary)?;
        file.write_all(&serde_json::to_vec(&self.stored)?)?;
        file.sync_all()?;
        fs::rename(temporary, &self.path)?;
        File::open(self.path.with_file_name("."))?.sync_all()
    }
}

fn unix_time() -> Time {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as Time)
}

fn naming(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}
