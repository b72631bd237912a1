//! The interface between the router and a running program, for the real and the virtual clock.
use std::ffi::OsString;
use std::path::PathBuf;

use distlab_sim::Time;

/// The maximum number of bytes that may wait for a program to read them.
pub const MAX_UNREAD_BYTES: usize = 256 << 20;

/// The description of one incarnation of a node.
#[derive(Clone, Debug)]
pub struct Launch {
    /// The index of the node.
    pub node: usize,
    /// The absolute path of the program, and its arguments.
    pub command: Vec<OsString>,
    /// The working directory, which exists.
    pub folder: PathBuf,
    /// The file to which standard error is appended.
    pub log: PathBuf,
    /// The time of the start.
    pub now: Time,
    /// For the virtual clock: the seed of this incarnation's random numbers.
    pub seed: u64,
    /// For the virtual clock: the amount by which the node's clocks are ahead.
    pub clock_offset: Time,
    /// For the virtual clock: all environment variables.
    pub environment: Vec<(OsString, OsString)>,
    /// For the virtual clock: absolute paths that the program sees, each with its real path.
    pub mounts: Vec<(PathBuf, PathBuf)>,
}

impl Launch {
    /// Describes a program that starts at time 0, with no log and no environment.
    pub fn new(command: Vec<OsString>, folder: PathBuf) -> Self {
        let (log, environment, mounts) = ("/dev/null".into(), Vec::new(), Vec::new());
        Self { node: 0, command, folder, log, now: 0, seed: 0, clock_offset: 0, environment, mounts }
    }
}

/// The reason why a program cannot continue. Its text follows the name of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The program could not be executed.
    #[error("could not be started: {0}")]
    Start(String),
    /// The process exited with this status.
    #[error("exited with status {0}")]
    Exited(i32),
    /// The process was ended by this signal.
    #[error("was killed by signal {0}")]
    Signaled(i32),
    /// More than [`MAX_UNREAD_BYTES`] are waiting.
    #[error("does not read its standard input: more than 256 MB are waiting")]
    Unread,
    /// The program cannot run in virtual time.
    #[error("{0}; use the real clock (--clock real)")]
    Unsupported(String),
    /// The program computes for so long that virtual time does not advance.
    #[error("{0}; use the real clock (--clock real)")]
    CpuLimit(String),
    /// Any other reason, as the rest of a sentence that starts with the node's name.
    #[error("{0}")]
    Other(String),
}

/// Starts programs.
pub trait Launcher: Send {
    /// Starts one incarnation of a node.
    fn launch(&mut self, launch: &Launch) -> Result<Box<dyn Program>, Failure>;
}

/// A running program. Dropping it kills and reaps the process and its descendants.
pub trait Program: Send {
    /// Returns the process id, or `None` while the process is starting.
    fn pid(&self) -> Option<u32>;

    /// Queues `bytes` for standard input. The next [`advance`](Self::advance) delivers them.
    fn send(&mut self, bytes: &[u8]) -> Result<(), Failure>;

    /// Lets the program work at time `now`, and appends its standard output to `output`, also in case of an error.
    /// Returns the time at which it must be called again even without input. A call does a bounded amount of work
    /// and never waits for a pipe.
    fn advance(&mut self, now: Time, output: &mut Vec<u8>) -> Result<Option<Time>, Failure>;

    /// Stops or continues the program. A paused program is not advanced.
    fn set_paused(&mut self, paused: bool) -> Result<(), Failure>;
}
