//! The protocol interface ([`Protocol`], [`Cx`]) and the deterministic discrete-event simulator that runs
//! protocols ([`World`]).
mod backlog;
mod by_key;
mod bytes;
mod chunked;
mod clock;
mod disk;
mod distribution;
mod error;
pub mod extended;
mod fault;
mod file_system;
mod fingerprint;
mod ghost;
mod hashed;
mod history;
mod invalid;
#[doc(hidden)]
pub mod joining;
mod json;
mod label;
pub mod lie;
mod links;
mod metrics;
mod monitor;
mod nemesis;
mod network;
mod node;
mod node_load;
mod old_names;
mod operation;
mod pair_set;
#[doc(hidden)]
pub mod parallel;
mod payloads;
mod protocol;
mod queue;
mod random_duration;
mod rng;
pub mod schedule;
pub mod sorted;
mod states;
mod storage;
mod timeline;
mod timers;
mod trace;
mod transfer;
mod trials;
mod value;
pub mod workload;
mod world;

pub use bytes::Bytes;
pub use chunked::{Chunked, make_mut};
pub use clock::Clock;
pub use disk::{DiskModel, HeldOutput, SyncStatus};
pub use distribution::Distribution;
pub use error::{Error, Violation};
pub use fault::{Crash, Fault, Weather};
#[doc(hidden)]
pub use file_system::{DiskConditions, FileSystemCall};
pub use fingerprint::Fingerprint;
pub use ghost::{Ghost, When};
pub use hashed::Hashed;
pub use history::{EventPositions, History, NO_LOAD, Op};
pub use invalid::Invalid;
pub use json::Json;
pub use label::label;
pub use lie::LieKind;
pub use links::{Channels, ScriptedFate};
pub use metrics::{Kinds, Metrics};
pub use nemesis::{FaultKind, Hazard, Nemesis, Scope};
pub use network::{Network, Places};
pub use node::Node;
pub use node_load::{LoadReport, NodeLoad, Usage};
pub use operation::{Access, KvRequest, Operation, Outcome, Request, Verb};
pub use protocol::{
    Backend, Broken, Choice, Cx, Data, EachWrite, Effect, Input, Label, Monitor, NodeId, NodeView, OpId,
    Order, Part, Protocol, Reading, Span, Status, Step, StepKind, Storage, Time, TimeEstimate, View, Whole,
    Work,
};
pub use random_duration::RandomDuration;
pub use rng::{Probability, Purpose, Rng};
pub use sorted::{SharedMap, SortedMap, SortedSet};
pub use timeline::{Change, ChangeKind, RoleChanges, Timeline};
pub use trace::{NO_NODE, Row, RowKind, Trace, TraceLevel};
pub use trials::{Plan, Trial, cancellable_trials, trials};
pub use value::{Value, basic};
pub use world::{
    ArmedTimer, Config, Delivery, Handoff, Invariants, Limits, NodeSnapshot, Pending, PendingKind, Restored,
    Service, World, WorldSnapshot, with_node_names,
};

// The details for pictures and the parts of joined worlds, which only the built-in protocols and the bindings use.
#[doc(hidden)]
pub use {
    payloads::Payloads,
    states::{StateRecorder, States, TracedState},
    world::{Activity, TimerKind, WorldPart, size_of_message},
};

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::HeldOutput as Held;
#[doc(hidden)]
pub use {
    EventPositions as Moments, FaultKind as Strike, Ghost as Aside, LieKind as How, NO_NODE as NOBODY,
    NodeSnapshot as NodeMoment, ScriptedFate as Foretold, TimeEstimate as Believed, WorldSnapshot as Moment,
    make_mut as own,
};
