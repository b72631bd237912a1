//! The owner's record of a node that is a process.
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use distlab_sim::Time;

use super::process::{Placement, Supervisor};
use crate::cluster::control::{Failure, Measurements};
use crate::links::Backlog;

/// The time after which a node that does not respond is no longer waited for.
const SILENCE: Duration = Duration::from_secs(1);
/// The longest wait for a large state.
const SERIALIZATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The progress of an incarnation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Down,
    /// The interpreter starts, and the node reads its log.
    Booting,
    /// The node has been listening since this time.
    Connecting(Instant),
    /// The node is connected to its peers, and is told the time once the clock runs.
    Connected,
    Running,
}

/// The progress of a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    /// The node is asked to stop handling inputs, and for its state.
    Requested,
    /// `SIGSTOP` was sent at this time.
    Signaled(Instant),
}

/// Numbered requests, which a node acknowledges in order.
#[derive(Default)]
pub(super) struct Requests {
    pub sent: u64,
    /// The time since which a response is outstanding.
    since: Option<Instant>,
}

impl Requests {
    pub fn send(&mut self, number: u64) {
        self.sent = number;
        self.since.get_or_insert_with(Instant::now);
    }

    pub fn acknowledge(&mut self, number: u64) {
        self.since = (number < self.sent).then(Instant::now);
    }

    /// Returns `true` if a response is outstanding, and the node has been silent for less than `timeout`.
    pub fn is_awaited(&self, timeout: Duration) -> bool {
        self.since.is_some_and(|it| it.elapsed() < timeout)
    }
}

/// The part of the record that a crash resets.
#[derive(Default)]
pub(super) struct Incarnation {
    /// The value of `Cx::boots`, or 0 while the node is down.
    pub number: u32,
    pub phase: Phase,
    pub pause: Option<Pause>,
    pub conditions: Requests,
    pub queries: Requests,
    /// The frames for a node that is up in the world but not connected yet, and their total size.
    pub backlog: Vec<Vec<u8>>,
    pub backlog_bytes: usize,
    /// The limit on the inputs that wait in `backlog` and in the link.
    pub limit: Backlog,
    pub is_probing: bool,
    /// Whether the node has begun to serialize its state, and so is not silent.
    pub is_serializing: bool,
}

impl Incarnation {
    /// Returns `true` if the response to a query is worth waiting for.
    pub fn awaits_response(&self) -> bool {
        self.queries.is_awaited(if self.is_serializing { SERIALIZATION_TIMEOUT } else { SILENCE })
    }
}

/// A node that is a process.
pub struct Member {
    pub(super) supervisor: Supervisor,
    pub(super) incarnation: Incarnation,
    pub(super) initial_state: Vec<u8>,
    /// Whether the last incarnation has read its log. If not, the log may be damaged, and a crash leaves it alone.
    pub(super) has_opened_log: bool,
    pub(super) input_delay: Time,
    pub(super) sync_delay: Time,
    /// The serialized status that the running incarnation has last reported.
    pub status: Option<Vec<u8>>,
    /// The serialized state and disk, if they are newer than the world's copy.
    pub state: Option<(Vec<u8>, Vec<u8>)>,
    /// Whether the node has crashed since the world's copy of its disk was read from its folder.
    pub has_unread_disk: bool,
    /// The failure of the last query.
    pub query_failure: Option<Failure>,
    /// The results of the last probe.
    pub measurements: Option<Measurements>,
}

impl Member {
    pub(super) fn new(placement: Placement, initial_state: Vec<u8>) -> Self {
        Self {
            supervisor: Supervisor::new(placement),
            incarnation: Incarnation::default(),
            initial_state,
            has_opened_log: false,
            input_delay: 0,
            sync_delay: 0,
            status: None,
            state: None,
            has_unread_disk: false,
            query_failure: None,
            measurements: None,
        }
    }

    /// Returns the process id on the node's host, unless it is down.
    pub fn pid(&self) -> Option<u32> {
        self.supervisor.node()?.pid
    }

    /// Returns the address at which the node listens, unless it is down.
    pub fn address(&self) -> Option<SocketAddr> {
        self.supervisor.node()?.address
    }

    /// Returns the folder of a node that is down, if it is on this host and has to be read again.
    pub fn unread_folder(&self) -> Option<String> {
        let Placement { folder, host_command, .. } = &self.supervisor.placement;
        (self.has_unread_disk && self.incarnation.phase == Phase::Down && host_command.is_none())
            .then(|| folder.clone())
    }

    /// Returns `true` if the node has started and is not stopped.
    pub(super) fn can_respond(&self) -> bool {
        self.incarnation.phase == Phase::Running
            && !matches!(self.incarnation.pause, Some(Pause::Signaled(_)))
    }

    /// Returns `true` if all faults so far are in force at this node, or it has been silent for too long.
    pub(super) fn is_settled(&self) -> bool {
        let timeout = 5 * SILENCE;
        !self.supervisor.is_busy()
            && match (self.incarnation.phase, self.incarnation.pause) {
                (Phase::Down, _) => true,
                (Phase::Running, None) => !self.incarnation.conditions.is_awaited(timeout),
                (Phase::Running, Some(Pause::Signaled(at))) => {
                    self.supervisor.node().is_some_and(|it| it.is_stopped) || at.elapsed() > timeout
                }
                _ => false,
            }
    }
}
