//! What a replicated log replicates: deterministic state machines, as plain values.
//!
//! A [`Machine`] takes an [`Op`] and gives an [`Answer`]; equal machines given equal operations stay equal.
//! None of them can fail: what an operation cannot do is an answer too.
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
mod key;
mod kv;
mod list;
mod lock;
mod op;
mod queue;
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
pub use tablet::Tablet;

/// The machines, one line each.
macro_rules! machines {
    ($(#[doc = $doc:literal] $(#[$default:meta])? $Variant:ident($inner:ty)),* $(,)?) => {
        /// Which state machine a store runs.
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum MachineKind {
            $(#[doc = $doc] $(#[$default])? $Variant,)*
            /// One from outside, by its name.
            Custom(Arc<str>),
            /// Keys with all their versions, and transactions about them.
            Tablet,
            /// The names of a file system, and what its files consist of.
            Files,
        }

        /// A state machine.
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Machine {
            $(#[doc = $doc] $Variant($inner),)*
            /// One from outside.
            Custom(Custom),
            /// Keys with all their versions, and transactions about them.
            Tablet(Tablet),
            /// The names of a file system, and what its files consist of.
            Files(Names),
        }

        impl Machine {
            /// The machine before its first operation.
            pub fn new(kind: &MachineKind) -> Self {
                match kind {
                    $(MachineKind::$Variant => Self::$Variant(Default::default()),)*
                    MachineKind::Custom(name) => Self::Custom(Custom::new(name.clone())),
                    MachineKind::Tablet => Self::Tablet(Tablet::default()),
                    MachineKind::Files => Self::Files(Names::default()),
                }
            }
            /// Which machine it is.
            pub fn kind(&self) -> MachineKind {
                match self {
                    $(Self::$Variant(_) => MachineKind::$Variant,)*
                    Self::Custom(it) => MachineKind::Custom(it.kind().clone()),
                    Self::Tablet(_) => MachineKind::Tablet,
                    Self::Files(_) => MachineKind::Files,
                }
            }
            /// Carries out one operation.
            pub fn apply(&mut self, op: &Op) -> Answer {
                match self {
                    $(Self::$Variant(it) => it.apply(op),)*
                    Self::Custom(it) => it.apply(op),
                    Self::Tablet(it) => it.apply(op),
                    Self::Files(it) => it.execute(op),
                }
            }
            /// Answers an operation that only reads; any other is refused.
            pub fn query(&self, op: &Op) -> Answer {
                match self {
                    $(Self::$Variant(it) => it.query(op),)*
                    Self::Custom(it) => it.query(op),
                    Self::Tablet(it) => it.query(op),
                    Self::Files(it) => it.query(op),
                }
            }
        }
    };
}

machines! {
    /// Keys and values.
    #[default]
    Kv(Kv),
    /// One number.
    Counter(Counter),
    /// Locks by name.
    Lock(Locks),
    /// Queues by name.
    Queue(Queues),
    /// Lists by name that only grow.
    List(Lists),
}

impl Machine {
    /// Applies `op` like [`apply`](Self::apply), and stores the result in `answer`.
    pub fn apply_into(&mut self, op: &Op, answer: &mut Answer) {
        *answer = self.apply(op);
    }
}

impl Default for Machine {
    fn default() -> Self {
        Self::new(&MachineKind::default())
    }
}
