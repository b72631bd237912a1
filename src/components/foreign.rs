//! The interface of shared-memory programs that are defined outside of this crate, for example in Python.
//!
//! A running program cannot be copied or compared. It is deterministic, so its machine records its inputs and replays them to a
//! new instance. A fork or a loaded world holds only the program's name, and `Clone` and `Deserialize` take no context. The
//! constructor is therefore a process-wide [`Origin`], which the bindings set once at import. It holds no state of any run.
use std::sync::{Arc, OnceLock};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time, Value};

/// Where a program runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Here {
    /// On which machine.
    pub machine: NodeId,
    /// Of how many.
    pub machines: u32,
    /// Whether it only sees what others write after a lock or a barrier.
    pub is_blind: bool,
}

impl Here {
    /// This machine's part of so many things that are divided: the first, and the one behind the last.
    pub fn share(self, count: u64) -> (u64, u64) {
        let (each, more) = (count / u64::from(self.machines), count % u64::from(self.machines));
        let first = |machine: u64| machine * each + machine.min(more);
        (first(self.machine.0.into()), first(u64::from(self.machine.0) + 1))
    }
}

/// What a program needs before it can go on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Next {
    /// These bytes, to read or to write.
    Fault {
        /// From which on.
        at: u64,
        /// How many.
        len: u64,
        /// Whether to write.
        write: bool,
    },
    /// A lock.
    Lock(u32),
    /// To give a lock back.
    Unlock(u32),
    /// All other machines at this place.
    Barrier,
    /// Time to compute.
    Work(Time),
    /// Something that others do: it looks again when they have changed something here, or else after so long.
    Pause(Time),
    /// Nothing: it has ended, and returns this.
    Done(Value),
    /// Nothing: it cannot go on, and this is why.
    Fail(Arc<str>),
}

/// The memory, as a program sees it.
pub trait Shared {
    /// Reads bytes. False: some of them are not here, and none were read.
    fn get(&mut self, at: u64, to: &mut [u8]) -> bool;
    /// Writes bytes. False: some of them cannot be written, and none were.
    fn put(&mut self, at: u64, bytes: &[u8]) -> bool;
}

/// A program that runs.
pub trait Behavior: Send + Sync {
    /// Carries on until something is needed. If that is bytes, it tries the same again when it is called next.
    fn run(&mut self, memory: &mut dyn Shared) -> Next;
}

/// Where such programs come from.
#[derive(Clone, Copy)]
pub struct Origin {
    /// A program of a kind at its beginning, given these data. `None`: nobody knows the kind.
    pub make: fn(kind: &str, given: &str, here: Here) -> Option<Box<dyn Behavior>>,
    /// Says that a program that runs cannot be copied, since it was told more than so many bytes.
    pub refuse: fn(kind: &str, limit: u64),
}

static ORIGIN: OnceLock<Origin> = OnceLock::new();

/// Registers the constructor of programs for this process. Returns `false`, and changes nothing, if one is registered.
pub fn come_from(origin: Origin) -> bool {
    ORIGIN.set(origin).is_ok()
}

/// Returns the registered constructor.
pub fn origin() -> Option<&'static Origin> {
    ORIGIN.get()
}
