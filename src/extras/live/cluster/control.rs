//! The control messages between the owner and a node.
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, LoadReport, Metrics, NodeId, Row, Time, Weather};
use nix::time::ClockId;
use serde::de::DeserializeOwned;

use super::frame::{Header, Kind};
use crate::keeper::{from_hex, to_hex};
use crate::storage;

/// The first line of a node's standard input. Its [`Task`] follows in hexadecimal, as the second line.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The purpose for which a process is started.
#[derive(Serialize, Deserialize)]
pub(super) enum Task {
    Run(Box<Boot>),
    /// Changes the folder of a node that is down.
    Clean(String, Cleanup),
}

/// The settings of one incarnation of a node.
#[derive(Serialize, Deserialize)]
pub(super) struct Boot {
    pub id: NodeId,
    pub name: String,
    pub incarnation: u32,
    /// The first of the ids that this process may use in the trace.
    pub first_id: u64,
    pub seed: u64,
    pub key: Vec<u8>,
    pub folder: String,
    /// Whether an earlier incarnation has left a log in the folder.
    pub has_log: bool,
    /// The reading of the node's clock at the owner's time 0.
    pub clock_start: Time,
    pub ip: String,
    pub fsync: bool,
    /// The user's classes.
    pub payload: Vec<u8>,
    /// The serialized initial state.
    pub state: Vec<u8>,
}

/// A change to the folder of a node that is down.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Cleanup {
    CutToSynced,
    /// Removes the preallocated end of the log.
    Trim,
    Wipe,
    Remove,
}

impl Cleanup {
    pub fn execute(self, folder: &Path) -> Result<(), String> {
        match self {
            _ if !folder.exists() => Ok(()),
            Self::CutToSynced => storage::cut_to_synced(folder).map_err(|it| it.to_string()),
            Self::Trim => storage::trim(folder).map_err(|it| it.to_string()),
            Self::Wipe => storage::wipe(folder).map_err(|it| it.to_string()),
            Self::Remove => {
                fs::remove_dir_all(folder).map_err(|it| format!("{}: {it}", folder.display()))?;
                let _ = folder.parent().map(fs::remove_dir); // succeeds for the last node of its host
                Ok(())
            }
        }
    }
}

/// The reason why a node has ended, or could not respond to a query.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Failure {
    /// The user's code raised this serialized exception.
    Exception(Vec<u8>),
    /// Something failed outside the protocol.
    Outside(String),
}

impl From<String> for Failure {
    fn from(text: String) -> Self {
        Self::Outside(text)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        error.to_string().into()
    }
}

impl From<storage::Error> for Failure {
    fn from(error: storage::Error) -> Self {
        error.to_string().into()
    }
}

/// A line of a node's standard output, which works without a link and is read before the node's exit.
#[derive(Serialize, Deserialize)]
pub(super) enum Announcement {
    Listening(String),
    Failed(Failure),
}

/// The view that one node has of the cluster and of the active faults.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Conditions {
    pub version: u64,
    /// The owner's time, once the node may start.
    pub time: Option<Timestamp>,
    /// The names of all nodes, by id.
    pub names: Vec<String>,
    /// The nodes that are processes, ordered by id. The others run in the owner.
    pub peers: Vec<Peer>,
    /// The cut links of this node as (from, to), in order.
    pub cuts: Vec<(NodeId, NodeId)>,
    pub weather: Vec<(Option<NodeId>, Option<NodeId>, Weather)>,
    /// Whether the node must handle no input. After `SIGCONT` it thus waits for the faults that it has missed.
    pub is_paused: bool,
    pub input_delay: Time,
    /// The time that a node with workers adds to each request.
    pub extra_work: Time,
    pub sync_delay: Time,
    pub clock_offset: i64,
    pub full_trace: bool,
    pub count_kinds: bool,
}

/// A reading of the owner's clock.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Timestamp {
    time: Time,
    /// The machine's monotonic time just after it, if the receiver is on the same machine.
    machine_time: Option<Time>,
}

impl Timestamp {
    pub fn new(time: Time, is_local: bool) -> Self {
        Self { time, machine_time: is_local.then(machine_time) }
    }

    /// Returns a lower bound of the owner's present time. On another machine, it lacks the message's delay.
    pub fn now(self) -> Time {
        self.time + self.machine_time.map_or(0, |then| machine_time().saturating_sub(then))
    }
}

fn machine_time() -> Time {
    let now = ClockId::CLOCK_MONOTONIC.now().expect("every Unix has this clock");
    Duration::from(now).as_nanos() as Time
}

/// A node that is a process.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Peer {
    pub id: NodeId,
    /// The address at which it listens, unless it is down.
    pub address: Option<String>,
    pub is_paused: bool,
}

/// A request to a node. Every response also brings the owner's metrics and trace up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Requests nothing else.
    Activity,
    /// Requests the status.
    Status,
    /// Requests the status, the state and the disk.
    State,
}

/// A control message of the owner.
#[derive(Serialize, Deserialize)]
pub(super) enum Command {
    Conditions(Box<Conditions>),
    /// A query with its number.
    Query(u64, Query),
    /// Starts measurements that take this long.
    Probe(Time),
}

/// A control message of a node.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The conditions with this version are in force.
    Applied(u64),
    /// The node is connected to its peers, and waits for the time.
    Connected,
    /// The node begins to serialize its state, which may take long.
    Serializing,
    /// The query with this number is complete, or has failed.
    Answered(u64, Option<Failure>),
    Role(Option<(String, i64)>),
    Watch(NodeId, Option<Time>),
    Activity(Box<Activity>),
    Measured(Measurements),
}

/// The events at a node since its last report.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Activity {
    /// The counts, except those of inputs from the owner, which counts them itself.
    pub counts: Metrics,
    pub rows: Vec<(Row, Label)>,
    /// Load reports, each with its number of repetitions.
    pub load: Vec<(LoadReport, u32)>,
}

/// The results of one node's probe, in nanoseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Measurements {
    /// The round-trip times to each peer with a higher id, including the owner.
    pub round_trips: Vec<(u32, Vec<Time>)>,
    /// The durations of the syncs of a scratch file.
    pub syncs: Vec<Time>,
    /// The CPU time of the event loop before the probe, plus the present slowdown for each input.
    pub cpu: Time,
    /// The number of inputs handled in that time.
    pub inputs: u64,
    /// The error with which the syncs failed.
    pub error: Option<String>,
}

fn encode(message: &impl Serialize) -> Vec<u8> {
    distlab_data::write(message).expect("control messages are serializable")
}

pub(super) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    distlab_data::read(body).map_err(|error| format!("invalid control message: {error}"))
}

pub(super) fn to_frame(message: &impl Serialize) -> Vec<u8> {
    Header::new(Kind::Control, 0).with_body(&encode(message))
}

pub(super) fn to_line(message: &impl Serialize) -> String {
    to_hex(&encode(message))
}

pub(super) fn from_line<T: DeserializeOwned>(line: &str) -> Option<T> {
    decode(&from_hex(line)?).ok()
}
