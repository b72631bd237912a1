//! The interface of shared-memory programs that are defined outside of this crate, for example in Python.
//!
//! A running program cannot be copied or compared. It is deterministic, so the machine that runs it records
//! its inputs, and makes a copy by replaying them to a new instance. A forked or loaded simulation has only
//! the program's name, and `Clone` and `Deserialize` cannot be passed a constructor. The constructor is
//! therefore a process-wide [`Origin`], which the Python bindings register once at import. It holds no
//! simulation state.
use std::sync::{Arc, OnceLock};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time, Value};

/// The machine on which a program runs, and the size of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineInfo {
    /// The ID of this machine.
    pub machine: NodeId,
    /// Number of machines that run the program.
    pub machines: u32,
    /// Whether writes of other machines become visible only at a lock or a barrier.
    pub is_blind: bool,
}

impl MachineInfo {
    /// Divides `count` items evenly among the machines, and returns this machine's range as `(start, end)`,
    /// with `end` exclusive.
    pub fn share(self, count: u64) -> (u64, u64) {
        let (each, more) = (count / u64::from(self.machines), count % u64::from(self.machines));
        let first = |machine: u64| machine * each + machine.min(more);
        (first(self.machine.0.into()), first(u64::from(self.machine.0) + 1))
    }
}

/// The reason why a program yields: the action that its machine must perform before the program continues.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Next {
    /// A page fault: the program needs access to a range of bytes.
    Fault {
        /// Address of the first byte.
        at: u64,
        /// Number of bytes.
        len: u64,
        /// `true` for write access, `false` for read access.
        write: bool,
    },
    /// Acquire the lock with this number.
    Lock(u32),
    /// Release the lock with this number.
    Unlock(u32),
    /// Wait until all machines have arrived at the barrier.
    Barrier,
    /// Compute for this many nanoseconds.
    Work(Time),
    /// Wait until another machine changes the local memory, or until this time has passed. Used by spin
    /// loops.
    Pause(Time),
    /// The program has finished with this result.
    Done(Value),
    /// The program has failed with this message.
    Fail(Arc<str>),
}

/// A program's access to the shared memory.
pub trait Shared {
    /// Reads bytes into `to`. Returns `false`, and reads nothing, if any of them is not available locally.
    fn get(&mut self, at: u64, to: &mut [u8]) -> bool;
    /// Writes bytes. Returns `false`, and writes nothing, if any of them is not writable locally.
    fn put(&mut self, at: u64, bytes: &[u8]) -> bool;
}

/// A running instance of a program.
pub trait Behavior: Send + Sync {
    /// Runs until the program yields. After a [`Next::Fault`], the next call retries the same access.
    fn run(&mut self, memory: &mut dyn Shared) -> Next;
}

/// Callbacks that create external programs and report errors about them.
#[derive(Clone, Copy)]
pub struct Origin {
    /// Creates a new instance of the program `kind` with the arguments `given`. Returns `None` if the kind is
    /// unknown.
    pub make: fn(kind: &str, given: &str, here: MachineInfo) -> Option<Box<dyn Behavior>>,
    /// Reports that a running program cannot be copied, because its recorded inputs exceeded `limit` bytes.
    pub refuse: fn(kind: &str, limit: u64),
}

static ORIGIN: OnceLock<Origin> = OnceLock::new();

/// Registers the constructor of programs for this process. Returns `false`, and changes nothing, if one is registered.
pub fn register(origin: Origin) -> bool {
    ORIGIN.set(origin).is_ok()
}

/// Returns the registered callbacks, or `None` if `register` has not been called.
pub fn origin() -> Option<&'static Origin> {
    ORIGIN.get()
}
