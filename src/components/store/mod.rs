//! Deterministic state machines for replication, as plain values.
//!
//! A [`Machine`] executes an [`Op`] and returns an [`Answer`]. Equal machines stay equal under equal
//! operations. Execution never fails: an invalid operation returns [`Answer::Refused`].
//!
//! ```
//! use distlab_components::store::{Answer, Machine, MachineKind, Op};
//! let mut machine = Machine::new(&MachineKind::Kv);
//! machine.apply(&Op::Put { key: "x".into(), value: 1.into() });
//! assert_eq!(machine.apply(&Op::Get { key: "x".into() }), Answer::Value(1.into()));
//! assert_eq!(serde_json::to_string(&Op::Get { key: "x".into() }).unwrap(), r#"{"get":{"key":"x"}}"#);
//! ```
mod counter;
pub mod custom;
pub mod files;
pub(crate) mod key;
mod kv;
mod list;
mod lock;
mod op;
mod queue;
pub mod shard;
pub mod tablet;

use std::sync::Arc;

pub use counter::Counter;
pub use custom::Custom;
use distlab_data::{Deserialize, Serialize};
pub use files::Names;
pub use kv::Kv;
pub use list::Lists;
pub use lock::Locks;
pub use op::{Answer, Op, Refusal};
pub use queue::Queues;
pub use shard::Shard;
pub use tablet::Tablet;

/// Declares [`MachineKind`] and [`Machine`] from a list of the simple state machines.
macro_rules! machines {
    ($(#[doc = $doc:literal] $(#[$default:meta])? $Variant:ident($inner:ty)),* $(,)?) => {
        /// The type of a state machine.
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum MachineKind {
            $(#[doc = $doc] $(#[$default])? $Variant,)*
            /// A user-defined state machine, identified by its name.
            Custom(Arc<str>),
            /// Spanner's multi-version store with transactions.
            Tablet,
            /// The namespace and chunk metadata of a GFS master.
            Files,
        }

        /// A state machine.
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Machine {
            $(#[doc = $doc] $Variant($inner),)*
            /// A user-defined state machine.
            Custom(Custom),
            /// Spanner's multi-version store with transactions.
            Tablet(Tablet),
            /// The namespace and chunk metadata of a GFS master.
            Files(Names),
            /// A key-value store that has taken part in a move of keys between groups.
            Shard(Box<Shard>),
        }

        impl Machine {
            /// Creates a machine in its initial state.
            pub fn new(kind: &MachineKind) -> Self {
                match kind {
                    $(MachineKind::$Variant => Self::$Variant(Default::default()),)*
                    MachineKind::Custom(name) => Self::Custom(Custom::new(name.clone())),
                    MachineKind::Tablet => Self::Tablet(Tablet::default()),
                    MachineKind::Files => Self::Files(Names::default()),
                }
            }
            /// Returns the type of this machine.
            pub fn kind(&self) -> MachineKind {
                match self {
                    $(Self::$Variant(_) => MachineKind::$Variant,)*
                    Self::Custom(it) => MachineKind::Custom(it.kind().clone()),
                    Self::Tablet(_) => MachineKind::Tablet,
                    Self::Files(_) => MachineKind::Files,
                    Self::Shard(_) => MachineKind::Kv,
                }
            }
            /// Executes `op` and returns its result.
            pub fn apply(&mut self, op: &Op) -> Answer {
                match self {
                    Self::Kv(_) if matches!(op, Op::Shard(_)) => shard::apply_first(self, op),
                    $(Self::$Variant(it) => it.apply(op),)*
                    Self::Custom(it) => it.apply(op),
                    Self::Tablet(it) => it.apply(op),
                    Self::Files(it) => it.execute(op),
                    Self::Shard(it) => it.apply(op),
                }
            }
            /// Executes a read-only operation. Refuses all other operations.
            pub fn query(&self, op: &Op) -> Answer {
                match self {
                    $(Self::$Variant(it) => it.query(op),)*
                    Self::Custom(it) => it.query(op),
                    Self::Tablet(it) => it.query(op),
                    Self::Files(it) => it.query(op),
                    Self::Shard(it) => it.query(op),
                }
            }
        }
    };
}

machines! {
    /// A key-value store.
    #[default]
    Kv(Kv),
    /// An integer counter.
    Counter(Counter),
    /// Named locks with fencing tokens.
    Lock(Locks),
    /// Named FIFO queues.
    Queue(Queues),
    /// Named append-only lists.
    List(Lists),
}

impl Machine {}

impl Default for Machine {
    fn default() -> Self {
        Self::new(&MachineKind::default())
    }
}
