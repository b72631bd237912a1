//! Splits a transactional model into its isolation level and whether it requires session order.
//!
//! The plain names have the meaning that Adya (*Weak Consistency*, 1999), Elle and Jepsen give them: they do
//! not constrain the order of the transactions of a process. The `strong-session-` models (Daudjee and Salem
//! 2004 and 2006) do: the commit order must respect session order, and a transaction must see the earlier
//! ones of its session. Biswas and Enea (2019) and later work, whose algorithms are used here, always assume
//! session order. The one exception in naming is `transactional-causal`, which includes session order because
//! causality is usually understood to. The variant without it is Cerone's (2015).
use super::visibility::Visibility;
use super::{Criterion, Model};

/// An isolation level, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// Adya's PL-1: `ww` edges form no cycle.
    ReadUncommitted,
    /// Adya's PL-2: only committed, final values are read, and `wr` and `ww` edges form no cycle.
    ReadCommitted,
    /// After reading from a transaction, a reader never reads a version that this transaction overwrote
    /// (Bailis et al. 2013). Biswas and Enea call this "read committed".
    MonotonicAtomicView,
    /// A transaction never reads a version that was overwritten by a transaction from which it also reads.
    ReadAtomic,
    /// A transaction never reads a version that was overwritten in its causal past.
    Causal,
    /// Each transaction reads from a prefix of one total commit order.
    Prefix,
    /// Prefix consistency, and of any two transactions that write the same key, one sees the other.
    Snapshot,
    /// The history is equivalent to a serial execution. Without predicate reads, this is also repeatable read.
    Serializable,
}

impl Isolation {
    /// Returns the isolation level of a transactional model.
    pub fn of(model: Model) -> Self {
        match model {
            Model::ReadUncommitted => Self::ReadUncommitted,
            Model::ReadCommitted | Model::StrongSessionReadCommitted => Self::ReadCommitted,
            Model::MonotonicAtomicView | Model::StrongSessionMonotonicAtomicView => Self::MonotonicAtomicView,
            Model::ReadAtomic | Model::StrongSessionReadAtomic => Self::ReadAtomic,
            Model::CausalCerone | Model::TransactionalCausal => Self::Causal,
            Model::Prefix | Model::StrongSessionPrefix => Self::Prefix,
            Model::SnapshotIsolation | Model::StrongSessionSnapshotIsolation => Self::Snapshot,
            _ => Self::Serializable,
        }
    }
}

/// Returns `true` if a transactional model requires session order.
pub fn keeps_sessions(model: Model) -> bool {
    !matches!(
        model,
        Model::ReadUncommitted
            | Model::ReadCommitted
            | Model::MonotonicAtomicView
            | Model::ReadAtomic
            | Model::CausalCerone
            | Model::Prefix
            | Model::SnapshotIsolation
            | Model::RepeatableRead
            | Model::Serializable
    )
}

impl Criterion {
    /// Returns the strongest [`Isolation`] that the checkers establish for this isolation level.
    pub(super) fn isolation(self) -> Isolation {
        Isolation::of(self.base())
    }

    /// Returns `true` if this isolation level requires session order.
    pub(super) fn keeps_sessions(self) -> bool {
        keeps_sessions(self.base()) || self.keeps_real_time() || self == Self::StrongSessionReadUncommitted
    }

    /// Returns `true` if this isolation level requires real-time order.
    pub(super) fn keeps_real_time(self) -> bool {
        matches!(
            self,
            Self::Model(Model::StrictSerializable)
                | Self::StrongSnapshotIsolation
                | Self::StrongReadCommitted
                | Self::StrongReadUncommitted
        )
    }

    /// Returns the requirement on reads that this isolation level adds to its base, if any.
    pub(super) fn visibility(self) -> Option<Visibility> {
        match self {
            Self::CursorStability => Some(Visibility::SameKey),
            Self::UpdateAtomic => Some(Visibility::Direct),
            Self::MonotonicView => Some(Visibility::Monotonic),
            Self::ConsistentView | Self::ForwardConsistentView | Self::ParallelSnapshotIsolation => {
                Some(Visibility::Transitive)
            }
            _ => None,
        }
    }
}
