//! A job as the world knows it: where its input is, and how much its tasks make of it. What that is, is known outside.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::message::{Attempt, AttemptId, Kind};

/// What there is to do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Job {
    /// The input of each map task.
    pub input: Input,
    /// What they make of it.
    pub pieces: Pieces,
    /// How many reduce tasks there are.
    pub reduces: u32,
    /// What these make of that.
    pub output: Output,
    /// When so many of a thousand tasks are left, they are started a second time.
    #[serde(default)]
    pub backups: u32,
    /// Whether it matters which attempt of a task counts, since each makes something else.
    #[serde(default)]
    pub exact: bool,
    /// The job that must have ended before.
    #[serde(default)]
    pub after: Option<u32>,
    /// Tasks whose functions fail at first, and how often they do.
    #[serde(default)]
    pub fails: Vec<(Kind, u32, u32)>,
    /// How much longer attempts take, one after the other, and then from the first again.
    #[serde(default)]
    pub delays: Vec<Time>,
}

/// The input of the map tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Input {
    /// For each of them.
    Splits(Vec<Split>),
    /// A file, in parts of equal size.
    Parts {
        /// The file.
        path: Arc<str>,
        /// How many tasks there are.
        count: u32,
        /// How many bytes each has.
        bytes: u64,
    },
}

/// The input of a map task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Split {
    /// The file; none: it comes with the task.
    pub path: Option<Arc<str>>,
    /// From which byte on.
    pub offset: u64,
    /// How many bytes.
    pub bytes: u64,
    /// How many records they are.
    pub records: u64,
    /// The checksum of the bytes; none: they do not matter.
    pub sum: Option<u64>,
}

/// What map tasks make for reduce tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Pieces {
    /// As many bytes, each for each.
    Even(u64),
    /// By map task and then reduce task: bytes and records.
    Table(Vec<Vec<(u64, u64)>>),
}

/// What reduce tasks make.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Output {
    /// So many bytes each, which nobody keeps.
    Bytes(u64),
    /// Files in a folder: what each holds if its task has had a piece of every map task.
    Files {
        /// The folder, which is made.
        folder: Arc<str>,
        /// A file for each reduce task.
        contents: Vec<Content>,
    },
}

/// A map task, and which of its attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Made {
    /// The map task.
    pub task: u32,
    /// Its attempt, counted from 1.
    pub attempt: u32,
}

impl Job {
    /// How many map tasks there are.
    pub fn maps(&self) -> u32 {
        match &self.input {
            Input::Splits(splits) => splits.len() as u32,
            Input::Parts { count, .. } => *count,
        }
    }

    /// The input of a map task.
    pub fn split(&self, map: u32) -> Split {
        match &self.input {
            Input::Splits(splits) => splits[map as usize].clone(),
            Input::Parts { path, bytes, .. } => {
                let (path, offset) = (Some(path.clone()), u64::from(map) * bytes);
                Split { path, offset, bytes: *bytes, records: 0, sum: None }
            }
        }
    }

    /// What a map task makes for a reduce task: bytes and records.
    pub fn piece(&self, map: u32, reduce: u32) -> (u64, u64) {
        match &self.pieces {
            Pieces::Even(bytes) => (*bytes, 0),
            Pieces::Table(rows) => rows[map as usize][reduce as usize],
        }
    }

    /// How many bytes some map tasks make for a reduce task.
    pub fn made_for(&self, reduce: u32, maps: &[Made]) -> u64 {
        match &self.pieces {
            Pieces::Even(bytes) => bytes * maps.len() as u64,
            Pieces::Table(rows) => maps.iter().map(|it| rows[it.task as usize][reduce as usize].0).sum(),
        }
    }

    /// How many bytes a map task makes.
    pub fn made(&self, map: u32) -> u64 {
        match &self.pieces {
            Pieces::Even(bytes) => bytes * u64::from(self.reduces),
            Pieces::Table(rows) => rows[map as usize].iter().map(|it| it.0).sum(),
        }
    }

    /// What a reduce task is given: bytes and records.
    pub fn fetched(&self, reduce: u32) -> (u64, u64) {
        match &self.pieces {
            Pieces::Even(bytes) => (bytes * u64::from(self.maps()), 0),
            Pieces::Table(rows) => {
                let all = rows.iter().map(|row| row[reduce as usize]);
                all.fold((0, 0), |(bytes, records), it| (bytes + it.0, records + it.1))
            }
        }
    }

    /// How many bytes a reduce task makes.
    pub fn result(&self, reduce: u32) -> u64 {
        match &self.output {
            Output::Bytes(bytes) => *bytes,
            Output::Files { contents, .. } => contents[reduce as usize].len(),
        }
    }

    /// Whether the functions of an attempt fail.
    pub fn does_fail(&self, attempt: &Attempt) -> bool {
        let of = |it: &&(Kind, u32, u32)| (it.0, it.1) == (attempt.kind, attempt.task);
        self.fails.iter().find(of).is_some_and(|it| attempt.number <= it.2)
    }

    /// How much longer an attempt takes than it would.
    pub fn delay(&self, task: u32, tasks: u32, attempt: u32) -> Time {
        let place = task as usize + (attempt as usize - 1) * tasks as usize;
        self.delays.get(place % self.delays.len().max(1)).copied().unwrap_or(0)
    }

    /// Where the output of a reduce task belongs.
    pub fn path(&self, reduce: u32) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(format!("{folder}/part-{reduce:05}").into()),
        }
    }

    /// The folder for its outputs.
    pub fn folder(&self) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(folder.clone()),
        }
    }

    /// The folder for outputs that are not done. It is gone when the job is over: so nobody can add one then.
    pub fn drafts(&self) -> Option<Arc<str>> {
        match &self.output {
            Output::Bytes(_) => None,
            Output::Files { folder, .. } => Some(format!("{folder}/{DRAFTS}").into()),
        }
    }

    /// Where an attempt writes it: nobody else does.
    pub fn draft(&self, reduce: u32, attempt: AttemptId) -> Option<Arc<str>> {
        Some(format!("{}/{reduce}-{attempt}", self.drafts()?).into())
    }

    /// What a reduce task writes that has had these pieces; `None`: one of every map task, and it does not matter which.
    pub fn content(&self, reduce: u32, from: Option<&[Made]>) -> Content {
        match (&self.output, from) {
            (Output::Bytes(_), _) => Content::default(),
            (Output::Files { contents, .. }, None) => contents[reduce as usize].clone(),
            // Functions run outside of the world: it says what they are to be given.
            (Output::Files { .. }, Some(from)) => {
                let parts: Vec<String> =
                    from.iter().map(|it| format!("{}.{}", it.task, it.attempt)).collect();
                Content::from(&*format!("made of {}\n", parts.join(" ")))
            }
        }
    }
}

/// The name of the folder for outputs that are not done.
pub const DRAFTS: &str = ".drafts";
