//! The description of a job: the location of its input, and the sizes of its intermediate and final output.
//! The data itself is computed outside of the simulation.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::message::{Attempt, AttemptId, Kind};

/// A MapReduce job, as it is submitted to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Job {
    /// The input of each map task.
    pub input: Input,
    /// The sizes of the intermediate data.
    pub pieces: Pieces,
    /// Number of reduce tasks (R).
    pub reduces: u32,
    /// The output of the reduce tasks.
    pub output: Output,
    /// Backup tasks (speculative execution) start at the latest when this fraction of a phase's tasks remains, in
    /// thousandths. 0 disables them.
    #[serde(default)]
    pub backups: u32,
    /// Whether the functions are nondeterministic, so that the result must record which attempts won.
    #[serde(default)]
    pub exact: bool,
    /// The number of a job that must finish before this one starts, if any.
    #[serde(default)]
    pub after: Option<u32>,
    /// The tasks whose function fails, as `(kind, task, number of failing attempts)`.
    #[serde(default)]
    pub fails: Vec<(Kind, u32, u32)>,
    /// Extra running times, which are assigned to attempts cyclically; see [`Job::delay`].
    #[serde(default)]
    pub delays: Vec<Time>,
}

/// The input of the map tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Input {
    /// One split for each map task.
    Splits(Vec<Split>),
    /// One file, divided into splits of equal size.
    Parts {
        /// Path of the file.
        path: Arc<str>,
        /// Number of map tasks.
        count: u32,
        /// Size of each split in bytes.
        bytes: u64,
    },
}

/// The input of one map task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Split {
    /// Path of the file, or `None` if the input is sent with the task.
    pub path: Option<Arc<str>>,
    /// Offset of the split in the file.
    pub offset: u64,
    /// Size in bytes.
    pub bytes: u64,
    /// Number of records.
    pub records: u64,
    /// The expected checksum of the bytes, or `None` to skip the check.
    pub sum: Option<u64>,
}

/// The sizes of the intermediate data. A piece is the output of one map task for one reduce task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Pieces {
    /// Every piece has this many bytes.
    Even(u64),
    /// The `(bytes, records)` of each piece, indexed by map task and then by reduce task.
    Table(Vec<Vec<(u64, u64)>>),
}

/// The output of the reduce tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Output {
    /// Each reduce task writes this many bytes to its local disk. The data is not stored.
    Bytes(u64),
    /// Each reduce task writes one file in a directory.
    Files {
        /// The output directory, which the job creates.
        folder: Arc<str>,
        /// The content of each reduce task's file, provided that the task has fetched exactly one output of
        /// every map task.
        contents: Vec<Content>,
    },
}

/// Identifies the output of one attempt of a map task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MapOutputId {
    /// Index of the map task.
    pub task: u32,
    /// Number of the attempt, from 1.
    pub attempt: u32,
}

impl Job {
    /// Returns the number of map tasks (M).
    pub fn maps(&self) -> u32 {
        match &self.input {
            Input::Splits(splits) => splits.len() as u32,
            Input::Parts { count, .. } => *count,
        }
    }

    /// Returns the input of a map task.
    pub fn split(&self, map: u32) -> Split {
        match &self.input {
            Input::Splits(splits) => splits[map as usize].clone(),
            Input::Parts { path, bytes, .. } => {
                let (path, offset) = (Some(path.clone()), u64::from(map) * bytes);
                Split { path, offset, bytes: *bytes, records: 0, sum: None }
            }
        }
    }

    /// Returns the number of bytes that the given map outputs contain for a reduce task.
    pub fn partition_bytes(&self, reduce: u32, maps: &[MapOutputId]) -> u64 {
        match &self.pieces {
            Pieces::Even(bytes) => bytes * maps.len() as u64,
            Pieces::Table(rows) => maps.iter().map(|it| rows[it.task as usize][reduce as usize].0).sum(),
        }
    }

    /// Returns the total output size of a map task, in bytes.
    pub fn map_output_bytes(&self, map: u32) -> u64 {
        match &self.pieces {
            Pieces::Even(bytes) => bytes * u64::from(self.reduces),
            Pieces::Table(rows) => rows[map as usize].iter().map(|it| it.0).sum(),
        }
    }

    /// Returns the total input of a reduce task, as `(bytes, records)`.
    pub fn reduce_input(&self, reduce: u32) -> (u64, u64) {
        match &self.pieces {
            Pieces::Even(bytes) => (bytes * u64::from(self.maps()), 0),
            Pieces::Table(rows) => {
                let all = rows.iter().map(|row| row[reduce as usize]);
                all.fold((0, 0), |(bytes, records), it| (bytes + it.0, records + it.1))
            }
        }
    }

    /// Returns the output size of a reduce task, in bytes.
    pub fn reduce_output_bytes(&self, reduce: u32) -> u64 {
        match &self.output {
            Output::Bytes(bytes) => *bytes,
            Output::Files { contents, .. } => contents[reduce as usize].len(),
        }
    }

    /// Returns `true` if the user's function fails in this attempt.
    pub fn does_fail(&self, attempt: &Attempt) -> bool {
        let of = |it: &&(Kind, u32, u32)| (it.0, it.1) == (attempt.kind, attempt.task);
        self.fails.iter().find(of).is_some_and(|it| attempt.number <= it.2)
    }

    /// Returns the extra running time of attempt number `attempt` of a task, in a phase with `tasks` tasks.
    pub fn delay(&self, task: u32, tasks: u32, attempt: u32) -> Time {
        let index = task as usize + (attempt as usize - 1) * tasks as usize;
        self.delays.get(index % self.delays.len().max(1)).copied().unwrap_or(0)
    }

    /// Returns the final path of a reduce task's output, or `None` if the job writes no files.
    pub fn path(&self, reduce: u32) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(format!("{folder}/part-{reduce:05}").into()),
        }
    }

    /// Returns the output directory, or `None` if the job writes no files.
    pub fn folder(&self) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(folder.clone()),
        }
    }

    /// Returns the directory for temporary output files. It is deleted when the job ends, so that a late
    /// attempt cannot create a file.
    pub fn drafts(&self) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(format!("{folder}/{DRAFTS}").into()),
        }
    }

    /// Returns the path of an attempt's temporary output file, which is unique to the attempt.
    pub fn draft(&self, reduce: u32, attempt: AttemptId) -> Option<Arc<str>> {
        Some(format!("{}/{reduce}-{attempt}", self.drafts()?).into())
    }

    /// Returns the output of a reduce task. `from` lists the map attempts whose output the task fetched;
    /// `None` means all map tasks of a job whose functions are deterministic.
    pub fn content(&self, reduce: u32, from: Option<&[MapOutputId]>) -> Content {
        match (&self.output, from) {
            (Output::Bytes(_), _) => Content::default(),
            (Output::Files { contents, .. }, None) => contents[reduce as usize].clone(),
            // The functions run outside of the simulation, so the file only lists the map outputs from which
            // the real output is computed.
            (Output::Files { .. }, Some(from)) => {
                let parts: Vec<String> =
                    from.iter().map(|it| format!("{}.{}", it.task, it.attempt)).collect();
                Content::from(&*format!("made of {}\n", parts.join(" ")))
            }
        }
    }
}

/// Name of the directory for temporary output files.
pub const DRAFTS: &str = ".drafts";
