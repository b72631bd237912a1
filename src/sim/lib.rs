//! What a protocol is ([`Protocol`], [`Cx`]) and the world that runs it ([`World`]).
mod aside;
mod bytes;
mod chunked;
mod clock;
mod disk;
mod distribution;
mod error;
mod fault;
mod fingerprint;
mod hashed;
mod history;
mod invalid;
mod json;
mod label;
pub mod lie;
mod links;
mod marks;
mod metrics;
mod nemesis;
mod network;
mod node;
mod operation;
mod passing;
mod protocol;
mod queue;
mod rng;
pub mod sorted;
mod timers;
mod trace;
mod trials;
mod value;
pub mod workload;
mod world;

pub use aside::{Aside, When};
pub use bytes::Bytes;
pub use chunked::{Chunked, own};
pub use clock::Clock;
pub use disk::{DiskModel, Held};
pub use distribution::Distribution;
pub use error::{Error, Violation};
pub use fault::{Fault, Weather};
pub use fingerprint::Fingerprint;
pub use hashed::Hashed;
pub use history::{History, Moments, NO_LOAD, Op};
pub use invalid::Invalid;
pub use json::Json;
pub use label::label;
pub use lie::How;
pub use links::{Channels, Foretold};
pub use metrics::{Kinds, Metrics};
pub use nemesis::{Hazard, Nemesis, Scope, Strike};
pub use network::{Network, Places};
pub use node::Node;
pub use operation::{Access, Operation, Outcome, Request, Verb};
pub use protocol::{
    Backend, Believed, Broken, Choice, Cx, Data, EachWrite, Effect, Input, Label, Monitor, NodeId, NodeView,
    OpId, Order, Part, Protocol, Reading, Span, Status, Step, StepKind, Storage, Time, View, Whole, Work,
};
pub use rng::{Probability, Purpose, Rng};
pub use sorted::{SharedMap, SortedMap, SortedSet};
pub use trace::{NOBODY, Row, RowKind, Trace, TraceLevel};
pub use trials::{Plan, Trial, cancellable_trials, trials};
pub use value::Value;
pub use world::{
    ArmedTimer, Config, Invariants, Limits, Moment, NodeMoment, Pending, PendingKind, Restored, Service,
    World,
};
