//! The protocol interface, and the deterministic discrete-event simulator that runs protocols.
//!
//! A [`Protocol`] is the state of one node, with a handler for each input: a start, a message, a timer or a client's
//! request. A handler acts only through its context [`Cx`], which sends messages, arms timers, writes to the disk and
//! responds. A [`World`] holds the nodes and a queue of events in virtual time. In `world/event_loop/`, `run.rs`
//! takes the next event and calls the handler of its node, and `port.rs` turns the handler's effects into later
//! events. The world is a plain value, so cloning it forks a run, and the same seed gives the same run.
//!
//! To write a protocol, read [`Protocol`] and [`Cx`]. To change the simulator, start at `world/event_loop/run.rs`.
//!
//! | folder | contents | main types |
//! |---|---|---|
//! | `interface` | the traits that a protocol implements, and its context | [`Protocol`], [`Cx`], [`Storage`], [`Monitor`] |
//! | `world` | the engine: `event_loop`, `clients`, `faults`, `recording`, `joining`, `control`, `external` | [`World`], [`Config`] |
//! | `machine` | the machine around one protocol's state: clock, timers and disk | [`Node`], [`Clock`], [`DiskModel`] |
//! | `network` | the latency, loss and bandwidth of links | [`Network`] |
//! | `faults` | faults as data, and random plans of them | [`Fault`], [`Nemesis`] |
//! | [`workload`] | generators of requests | [`workload::Workload`] |
//! | `recorders` | the records of a run, which never affect it | [`History`], [`Trace`], [`Metrics`], [`Fingerprint`] |
//! | `random` | seeded streams, and distributions | [`Rng`], [`Distribution`] |
//! | `values` | data whose type is not known in advance | [`Value`], [`Bytes`], [`Json`] |
//! | `collections` | maps that compile fast; copy-on-write maps and lists | [`SortedMap`], [`SharedMap`], [`Chunked`] |
//!
//! Except for `workload`, the folders are private, and their public items are directly in this crate.
mod collections;
mod error;
mod faults;
mod interface;
mod invalid;
mod machine;
mod network;
#[doc(hidden)]
pub mod parallel;
mod random;
mod recorders;
mod values;
pub mod workload;
mod world;

pub use collections::chunked::{Chunked, make_mut};
pub use collections::hashed::Hashed;
pub use collections::sorted::{self, SharedMap, SortedMap, SortedSet};
pub use error::{Error, Violation};
pub use faults::fault::{Crash, Fault, LinkEffect, Weather};
pub use faults::lie::LieKind;
#[doc(hidden)]
pub use faults::nemesis::Budget;
pub use faults::nemesis::{FaultKind, Hazard, Nemesis, Scope};
pub use faults::{lie, schedule};
pub use interface::context::{Backend, Cx, Part};
pub use interface::effect::{Choice, Effect, Input, Order, Work};
pub use interface::ghost::{Ghost, When};
pub use interface::ids::{Label, NodeId, OpId, Reading, Span, Time};
#[doc(hidden)]
pub use interface::joining;
pub use interface::monitor::{Broken, EachWrite, Monitor, NodeView, Step, StepKind, View};
pub use interface::operation::{Access, Demand, Operation, Outcome, Request, Verb};
pub use interface::protocol::{Data, Protocol, Status, TimeEstimate};
pub use interface::serving::{Serving, WorkName};
pub use interface::storage::{Storage, Whole};
pub use invalid::Invalid;
pub use machine::clock::Clock;
pub use machine::disk::{DiskModel, HeldOutput, SyncStatus};
#[doc(hidden)]
pub use machine::file_system::{DiskConditions, FileSystemCall};
pub use machine::node::Node;
pub use network::links::{Channels, ScriptedFate};
pub use network::model::{Network, Places};
pub use random::distribution::Distribution;
pub use random::random_duration::RandomDuration;
pub use random::rng::{Probability, Purpose, Rng};
pub use recorders::fingerprint::Fingerprint;
pub use recorders::history::{EventPositions, History, NO_LOAD, Op};
pub use recorders::metrics::{Kinds, Metrics};
pub use recorders::node_load::{LoadReport, NodeLoad, Usage};
pub use recorders::timeline::{Change, ChangeKind, RoleChanges, Timeline};
pub use recorders::trace::{NO_NODE, Row, RowKind, Trace, TraceLevel};
pub use values::bytes::Bytes;
pub use values::extended;
pub use values::interned;
pub use values::json::Json;
pub use values::label::label;
pub use values::value::{Value, basic};
pub use world::{
    ArmedTimer, Config, Delivery, Handoff, Invariants, Limits, NodeSnapshot, Pending, PendingKind, Plan,
    Restored, Service, Trial, World, WorldSnapshot, cancellable_trials, trials, with_node_names,
};

// Items that only the workspace's own crates use, such as the details for pictures and the parts of joined worlds.
#[doc(hidden)]
pub use {
    collections::log::{Bounds, Log},
    faults::crash_points::{CrashPoints, Place},
    interface::monitor::broken,
    interface::serving::Statement,
    interface::wrap::{Wrap, converting},
    machine::interruption,
    network::tcp::{Segment, syn_timeout},
    recorders::history::OpRef,
    recorders::marks::{Mark, MarkKind, Marks},
    recorders::payloads::Payloads,
    recorders::states::{StateRecorder, States, TracedState},
    recorders::steps::{Steps, TracedStep, Trigger},
    recorders::waits::{Wait, Waiter, Waits},
    values::bytes::BytesVisitor,
    values::measure::{serialized_size, size_of_message},
    world::{Activity, BusyTime, Content, Costs, TimerKind, WorldPart, is_out_of_band},
};
