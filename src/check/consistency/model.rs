//! The models, by name, and which implies which.
use std::fmt;

use distlab_data::{Deserialize, Serialize};

/// What a history may be expected to be. The order is that of the notes, strongest first in each group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Model {
    /// One order for all, which keeps real time (Herlihy and Wing 1990).
    Linearizable,
    /// One order for all, which keeps the order of each process (Lamport 1979).
    Sequential,
    /// Causal memory: each process has its own order, which keeps causality (Ahamad et al. 1995).
    CausalMemory,
    /// Causal convergence: causality, and one order of conflicting writes for all.
    CausalConvergence,
    /// Plain causal consistency: no read returns what is overwritten in its causal past.
    Causal,
    /// Pipelined RAM, FIFO: everybody sees the writes of each process in its order.
    Pram,
    /// A process sees what it wrote.
    ReadYourWrites,
    /// A process never sees an older state than before.
    MonotonicReads,
    /// The writes of a process are seen in its order.
    MonotonicWrites,
    /// Who sees a write also sees what its writer had read before.
    WritesFollowReads,
    /// After the last write, all final reads agree.
    Eventual,
    /// What was written before a lock was released, everybody sees afterwards.
    Release,
    /// What was written before a lock was released, the next one who takes it sees.
    LazyRelease,
    /// Serializable, in an order that keeps real time.
    StrictSerializable,
    /// Serializable, in an order that keeps the order of each process.
    StrongSessionSerializable,
    /// As if the transactions ran one after the other, in any order.
    Serializable,
    /// Snapshot isolation; snapshots have what the same process did before.
    StrongSessionSnapshotIsolation,
    /// Each transaction reads a snapshot, and of two that are concurrent and write one key only one commits.
    SnapshotIsolation,
    /// Prefix; a transaction reads what the same process did before.
    StrongSessionPrefix,
    /// Each transaction reads a prefix of one order of all.
    Prefix,
    /// Each transaction reads what is causally before it (what the same process did, too), with one order of
    /// conflicting writes.
    TransactionalCausal,
    /// The same, but causality is only who read from whom.
    CausalCerone,
    /// Read atomic; a transaction reads what the one before it in its process wrote.
    StrongSessionReadAtomic,
    /// A transaction is seen whole or not at all.
    ReadAtomic,
    /// Monotonic atomic view, in an order of commits that keeps the order of each process.
    StrongSessionMonotonicAtomicView,
    /// Once a transaction has seen something of another one, it sees all of that.
    MonotonicAtomicView,
    /// Read committed, in an order of commits that keeps the order of each process.
    StrongSessionReadCommitted,
    /// Only committed, final values are read, and information never flows in circles.
    ReadCommitted,
}

use Model::*;

impl Model {
    /// All models.
    pub const ALL: [Self; 28] = [
        Linearizable,
        Sequential,
        CausalMemory,
        CausalConvergence,
        Causal,
        Pram,
        ReadYourWrites,
        MonotonicReads,
        MonotonicWrites,
        WritesFollowReads,
        Eventual,
        Release,
        LazyRelease,
        StrictSerializable,
        StrongSessionSerializable,
        Serializable,
        StrongSessionSnapshotIsolation,
        SnapshotIsolation,
        StrongSessionPrefix,
        Prefix,
        TransactionalCausal,
        CausalCerone,
        StrongSessionReadAtomic,
        ReadAtomic,
        StrongSessionMonotonicAtomicView,
        MonotonicAtomicView,
        StrongSessionReadCommitted,
        ReadCommitted,
    ];

    /// Its name: lower case, with hyphens.
    pub fn name(self) -> &'static str {
        match self {
            Linearizable => "linearizable",
            Sequential => "sequential",
            CausalMemory => "causal-memory",
            CausalConvergence => "causal-convergence",
            Causal => "causal",
            Pram => "pram",
            ReadYourWrites => "read-your-writes",
            MonotonicReads => "monotonic-reads",
            MonotonicWrites => "monotonic-writes",
            WritesFollowReads => "writes-follow-reads",
            Eventual => "eventual",
            Release => "release",
            LazyRelease => "lazy-release",
            StrictSerializable => "strict-serializable",
            StrongSessionSerializable => "strong-session-serializable",
            Serializable => "serializable",
            StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            SnapshotIsolation => "snapshot-isolation",
            StrongSessionPrefix => "strong-session-prefix",
            Prefix => "prefix",
            TransactionalCausal => "transactional-causal",
            CausalCerone => "causal-cerone",
            StrongSessionReadAtomic => "strong-session-read-atomic",
            ReadAtomic => "read-atomic",
            StrongSessionMonotonicAtomicView => "strong-session-monotonic-atomic-view",
            MonotonicAtomicView => "monotonic-atomic-view",
            StrongSessionReadCommitted => "strong-session-read-committed",
            ReadCommitted => "read-committed",
        }
    }

    /// The model of a name, or of another word for it (`fifo` is `pram`, `cc` is `causal`).
    pub fn parse(name: &str) -> Option<Self> {
        let plain = name.to_ascii_lowercase().replace(['_', ' '], "-");
        let other = match plain.as_str() {
            "fifo" => Some(Pram),
            "cc" | "causal-consistency" => Some(Causal),
            "cm" => Some(CausalMemory),
            "ccv" => Some(CausalConvergence),
            "ryw" => Some(ReadYourWrites),
            "mr" => Some(MonotonicReads),
            "mw" => Some(MonotonicWrites),
            "wfr" => Some(WritesFollowReads),
            "lrc" => Some(LazyRelease),
            "rc" | "pl-2" => Some(ReadCommitted),
            "mav" => Some(MonotonicAtomicView),
            "ra" => Some(ReadAtomic),
            "tcc" | "strong-session-transactional-causal" => Some(TransactionalCausal),
            "pc" | "prefix-consistency" => Some(Prefix),
            "si" | "pl-si" => Some(SnapshotIsolation),
            "ser" | "serializability" | "pl-3" => Some(Serializable),
            "strict-serializability" | "strong-serializable" | "pl-ss" => Some(StrictSerializable),
            "linearizability" => Some(Linearizable),
            _ => None,
        };
        other.or_else(|| Self::ALL.into_iter().find(|model| model.name() == plain))
    }

    /// Whether it is about transactions.
    pub fn is_transactional(self) -> bool {
        self >= StrictSerializable
    }

    /// The models that it directly implies; all that it implies are reached through these.
    pub fn implies(self) -> &'static [Self] {
        match self {
            Linearizable => &[Sequential, Eventual],
            Sequential => &[CausalMemory, CausalConvergence],
            CausalMemory => &[Causal, Pram],
            CausalConvergence => &[Causal],
            Causal => &[WritesFollowReads, ReadYourWrites, MonotonicReads, MonotonicWrites],
            Pram => &[ReadYourWrites, MonotonicReads, MonotonicWrites],
            Release => &[LazyRelease],
            StrictSerializable => &[StrongSessionSerializable],
            StrongSessionSerializable => &[Serializable, StrongSessionSnapshotIsolation],
            Serializable => &[SnapshotIsolation],
            StrongSessionSnapshotIsolation => &[SnapshotIsolation, StrongSessionPrefix],
            SnapshotIsolation => &[Prefix],
            StrongSessionPrefix => &[Prefix, TransactionalCausal],
            Prefix => &[CausalCerone],
            TransactionalCausal => &[CausalCerone, StrongSessionReadAtomic],
            CausalCerone => &[ReadAtomic],
            StrongSessionReadAtomic => &[ReadAtomic, StrongSessionMonotonicAtomicView],
            ReadAtomic => &[MonotonicAtomicView],
            StrongSessionMonotonicAtomicView => &[MonotonicAtomicView, StrongSessionReadCommitted],
            MonotonicAtomicView | StrongSessionReadCommitted => &[ReadCommitted],
            _ => &[],
        }
    }
}

impl Model {
    /// All models that it implies, directly or not, in the order of [`ALL`](Self::ALL).
    pub fn all_implied(self) -> Vec<Self> {
        let mut found = self.implies().to_vec();
        let mut next = 0;
        while let Some(model) = found.get(next) {
            let more: Vec<_> = model.implies().iter().filter(|it| !found.contains(it)).copied().collect();
            found.extend(more);
            next += 1;
        }
        found.sort_unstable();
        found
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn implications_are_transitive() {
        assert!(Linearizable.all_implied().contains(&ReadYourWrites));
        assert_eq!(StrictSerializable.all_implied().len(), 14);
        assert!(!Serializable.all_implied().contains(&TransactionalCausal), "that keeps sessions");
        assert!(Eventual.all_implied().is_empty());
    }

    #[test]
    fn every_name_reads_back() {
        for model in Model::ALL {
            assert_eq!(Model::parse(model.name()), Some(model));
            assert_eq!(Model::parse(&model.name().to_uppercase().replace('-', "_")), Some(model));
        }
        assert_eq!(Model::parse("fifo"), Some(Pram));
        assert_eq!(Model::parse("PL-3"), Some(Serializable));
        assert_eq!(Model::parse("strongest"), None);
    }
}
