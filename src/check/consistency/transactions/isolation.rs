//! Splits a transactional model into its isolation level and whether it requires session order.
//!
//! The plain names have the meaning that Adya (*Weak Consistency*, 1999), Elle and Jepsen give them: they do
//! not constrain the order of the transactions of a process. The `strong-session-` models (Daudjee and Salem
//! 2004 and 2006) do: the commit order must respect session order, and a transaction must see the earlier
//! ones of its session. Biswas and Enea (2019) and later work, whose algorithms are used here, always assume
//! session order. The one exception in naming is `transactional-causal`, which includes session order because
//! causality is usually understood to. The variant without it is Cerone's (2015).
use super::Model;
use super::visibility::Visibility;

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

impl Model {
    /// Returns the strongest [`Isolation`] that this isolation level implies.
    pub fn isolation(self) -> Isolation {
        match self {
            Self::ReadUncommitted | Self::StrongSessionReadUncommitted | Self::StrongReadUncommitted => {
                Isolation::ReadUncommitted
            }
            Self::ReadCommitted
            | Self::StrongSessionReadCommitted
            | Self::StrongReadCommitted
            | Self::CursorStability => Isolation::ReadCommitted,
            Self::MonotonicAtomicView | Self::StrongSessionMonotonicAtomicView | Self::MonotonicView => {
                Isolation::MonotonicAtomicView
            }
            Self::ReadAtomic
            | Self::StrongSessionReadAtomic
            | Self::UpdateAtomic
            | Self::ConsistentView
            | Self::ForwardConsistentView
            | Self::ParallelSnapshotIsolation => Isolation::ReadAtomic,
            Self::CausalCerone | Self::TransactionalCausal => Isolation::Causal,
            Self::Prefix | Self::StrongSessionPrefix => Isolation::Prefix,
            Self::SnapshotIsolation
            | Self::StrongSessionSnapshotIsolation
            | Self::StrongSnapshotIsolation => Isolation::Snapshot,
            _ => Isolation::Serializable,
        }
    }

    /// Returns `true` if this isolation level requires session order.
    pub fn keeps_sessions(self) -> bool {
        self.keeps_real_time()
            || matches!(
                self,
                Self::StrongSessionSerializable
                    | Self::StrongSessionSnapshotIsolation
                    | Self::StrongSessionPrefix
                    | Self::TransactionalCausal
                    | Self::StrongSessionReadAtomic
                    | Self::StrongSessionMonotonicAtomicView
                    | Self::StrongSessionReadCommitted
                    | Self::StrongSessionReadUncommitted
            )
    }

    /// Returns `true` if this isolation level requires real-time order.
    pub fn keeps_real_time(self) -> bool {
        matches!(
            self,
            Self::StrictSerializable
                | Self::StrongSnapshotIsolation
                | Self::StrongReadCommitted
                | Self::StrongReadUncommitted
        )
    }

    /// Returns the requirement on reads that this isolation level adds to its [`isolation`](Self::isolation), if any.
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
