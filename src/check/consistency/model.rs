//! The consistency models, their names, and the implications between them.
use std::fmt;

use distlab_data::{Deserialize, Serialize};

/// A consistency model, an isolation level, or the invariant of one of Jepsen's tests.
///
/// The variants up to `ReadUncommitted` form the [hierarchy](Self::hierarchy), in which each is declared before the
/// weaker models that it implies. The isolation levels after it have the definitions of Adya (*Weak Consistency*,
/// 1999) and of Cerone, Bernardi and Gotsman (CONCUR 2015), and the names of `elle.consistency-model`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Model {
    /// Linearizability: a total order of all operations respects real-time order (Herlihy and Wing 1990).
    Linearizable,
    /// Sequential consistency: a total order of all operations respects the program order of each process
    /// (Lamport 1979).
    Sequential,
    /// Causal memory: each process sees all writes in an order of its own that respects causality (Ahamad et
    /// al. 1995).
    CausalMemory,
    /// Causal convergence: causal consistency, and all processes agree on one order of conflicting writes.
    CausalConvergence,
    /// Plain causal consistency: no read returns a value that was overwritten in its causal past.
    Causal,
    /// Pipelined RAM (FIFO consistency): all processes see the writes of each process in program order.
    Pram,
    /// Read your writes: a process sees its own earlier writes.
    ReadYourWrites,
    /// Monotonic reads: a process never reads an older state than it has read before.
    MonotonicReads,
    /// Monotonic writes: the writes of a process become visible in program order.
    MonotonicWrites,
    /// Writes follow reads: a process that sees a write also sees the writes that the writer had read before.
    WritesFollowReads,
    /// Eventual consistency: after the last write, the final reads of all processes agree. For a counter or a
    /// set, they reflect all updates.
    Eventual,
    /// Eager release consistency: writes made before a lock is released are visible to all processes after
    /// the release.
    Release,
    /// Lazy release consistency: writes made before a lock is released are visible to the next process that
    /// acquires it.
    LazyRelease,
    /// Serializability in an order that respects real-time order.
    StrictSerializable,
    /// Serializability in an order that respects session order.
    StrongSessionSerializable,
    /// Serializability: the history is equivalent to some serial execution of its transactions.
    Serializable,
    /// Repeatable read (Adya's PL-2.99): read committed, and no cycle with an anti-dependency on an item
    /// (G2-item). It differs from serializability only in predicate reads, which histories do not have.
    RepeatableRead,
    /// Snapshot isolation in which each snapshot includes the earlier transactions of the same session.
    StrongSessionSnapshotIsolation,
    /// Snapshot isolation: each transaction reads from a snapshot, and at most one of two concurrent
    /// transactions that write the same key commits.
    SnapshotIsolation,
    /// Prefix consistency in which each prefix includes the earlier transactions of the same session.
    StrongSessionPrefix,
    /// Prefix consistency: each transaction reads from a prefix of one total order of all transactions.
    Prefix,
    /// Transactional causal consistency: each transaction sees its causal past, including its session, and
    /// conflicting writes have one order.
    TransactionalCausal,
    /// Like [`TransactionalCausal`](Self::TransactionalCausal), but causality consists only of the reads-from
    /// relation, without session order.
    CausalCerone,
    /// Read atomic, and each transaction sees the writes of the previous transaction in its session.
    StrongSessionReadAtomic,
    /// Read atomic: a transaction sees either all or none of the writes of another transaction.
    ReadAtomic,
    /// Monotonic atomic view with a commit order that respects session order.
    StrongSessionMonotonicAtomicView,
    /// Monotonic atomic view: once a transaction has seen one write of another transaction, its later reads
    /// see all of them.
    MonotonicAtomicView,
    /// Read committed with a commit order that respects session order.
    StrongSessionReadCommitted,
    /// Read committed: no aborted reads, intermediate reads or circular information flow (G1a, G1b, G1c).
    ReadCommitted,
    /// Read uncommitted (Adya's PL-1): no cycle of writes (G0). Reads may return uncommitted values.
    ReadUncommitted,
    /// Snapshot isolation in which each snapshot includes all transactions that completed before it began
    /// (Daudjee and Salem 2006).
    StrongSnapshotIsolation,
    /// Parallel snapshot isolation: causality without lost updates. It allows long forks.
    ParallelSnapshotIsolation,
    /// Adya's PL-FCV. It differs from consistent view only by the store's internal start times, which
    /// histories do not have.
    ForwardConsistentView,
    /// Adya's PL-2+: read committed, and no cycle with exactly one anti-dependency (G-single). Without
    /// predicate reads, this is also parallel snapshot isolation.
    ConsistentView,
    /// Read atomic, and of two transactions that write the same key, one sees the other.
    UpdateAtomic,
    /// Adya's PL-2L: read committed, and a read sees all transactions on which the earlier accesses of its
    /// transaction depend (G-monotonic).
    MonotonicView,
    /// Adya's PL-CS: read committed, and no other transaction writes a key between a transaction's read and
    /// its write of that key (G-cursor, lost update).
    CursorStability,
    /// Read committed with a commit order that respects real-time order.
    StrongReadCommitted,
    /// Read uncommitted with a commit order that respects real-time order.
    StrongReadUncommitted,
    /// Read uncommitted with a commit order that respects session order.
    StrongSessionReadUncommitted,
    /// Jepsen's `set-full`: no element of a grow-only set is lost, even if the adds go on to the end.
    SetFull,
    /// Jepsen's bank invariant: every read of the accounts has the same total, and no negative balance.
    Bank,
    /// Like [`Bank`](Self::Bank), but balances may be negative.
    #[serde(rename = "bank-negative-balances")]
    BankWithNegativeBalances,
}

use Model::*;

impl Model {
    /// All models.
    pub const ALL: [Self; 43] = [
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
        RepeatableRead,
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
        ReadUncommitted,
        StrongSnapshotIsolation,
        ParallelSnapshotIsolation,
        ForwardConsistentView,
        ConsistentView,
        UpdateAtomic,
        MonotonicView,
        CursorStability,
        StrongReadCommitted,
        StrongReadUncommitted,
        StrongSessionReadUncommitted,
        SetFull,
        Bank,
        BankWithNegativeBalances,
    ];

    /// Returns the models by which histories are classified, and whose [implications](Self::implies) are listed.
    pub fn hierarchy() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().take_while(|model| *model <= ReadUncommitted)
    }

    /// Returns the name of the model, in lower case with hyphens.
    pub fn name(self) -> &'static str {
        distlab_sim::label(&self)
    }

    /// Parses the name of a model or a synonym (`fifo` for `pram`, `cc` for `causal`).
    ///
    /// Ignores case, separators and the suffix `consistency`, and accepts nouns such as `serializability`.
    pub fn parse(name: &str) -> Option<Self> {
        let plain = normalize_model(name);
        let other = match plain.as_str() {
            "fifo" => Some(Pram),
            "cc" => Some(Causal),
            "cm" => Some(CausalMemory),
            "ccv" => Some(CausalConvergence),
            "ryw" => Some(ReadYourWrites),
            "mr" => Some(MonotonicReads),
            "mw" => Some(MonotonicWrites),
            "wfr" => Some(WritesFollowReads),
            "lrc" => Some(LazyRelease),
            "ru" | "pl1" => Some(ReadUncommitted),
            "rc" | "pl2" => Some(ReadCommitted),
            "mav" => Some(MonotonicAtomicView),
            "ra" => Some(ReadAtomic),
            "tcc" | "strongsessiontransactionalcausal" => Some(TransactionalCausal),
            "pc" => Some(Prefix),
            "si" | "plsi" => Some(SnapshotIsolation),
            "rr" | "pl2.99" => Some(RepeatableRead),
            "strongsessionpl2" => Some(StrongSessionReadCommitted),
            "ser" | "pl3" | "conflictserializable" => Some(Serializable),
            "strongserializable" | "plss" => Some(StrictSerializable),
            "strongsi" => Some(StrongSnapshotIsolation),
            "psi" => Some(ParallelSnapshotIsolation),
            "plfcv" => Some(ForwardConsistentView),
            "pl2+" => Some(ConsistentView),
            "ua" => Some(UpdateAtomic),
            "pl2l" => Some(MonotonicView),
            "cs" | "plcs" => Some(CursorStability),
            "strongpl2" => Some(StrongReadCommitted),
            "strongpl1" => Some(StrongReadUncommitted),
            "strongsessionpl1" => Some(StrongSessionReadUncommitted),
            _ => None,
        };
        other.or_else(|| Self::ALL.into_iter().find(|model| normalize_model(model.name()) == plain))
    }

    /// Returns `true` if this is an isolation level for transactions.
    pub fn is_transactional(self) -> bool {
        (StrictSerializable..=StrongSessionReadUncommitted).contains(&self)
    }

    /// Returns `true` if this is the invariant of one of Jepsen's tests, which fixes the type of the objects.
    pub(super) fn is_invariant(self) -> bool {
        matches!(self, SetFull | Bank | BankWithNegativeBalances)
    }

    /// Returns the models that this model directly implies within the [hierarchy](Self::hierarchy). See
    /// [`all_implied`](Self::all_implied) for the transitive closure.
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
            Serializable => &[RepeatableRead, SnapshotIsolation],
            RepeatableRead => &[MonotonicAtomicView],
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
            ReadCommitted => &[ReadUncommitted],
            _ => &[],
        }
    }

    /// Returns all models that this model implies, directly or transitively, in the order of
    /// [`ALL`](Self::ALL).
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

/// Returns a name in lower case, without separators and without the colon of a Clojure keyword.
pub(super) fn normalize(name: &str) -> String {
    name.trim().trim_start_matches(':').to_ascii_lowercase().replace(['-', '_', ' '], "")
}

/// Like [`normalize`], but also turns a noun into its adjective, and drops the suffix `consistency`.
fn normalize_model(name: &str) -> String {
    let plain = normalize(name).replace("ability", "able").replace("isable", "izable");
    plain.strip_suffix("consistency").unwrap_or(&plain).to_owned()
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
        assert_eq!(StrictSerializable.all_implied().len(), 16);
        assert!(!Serializable.all_implied().contains(&TransactionalCausal), "it needs session order");
        assert!(Eventual.all_implied().is_empty());
    }

    #[test]
    fn every_name_parses_to_its_model() {
        for model in Model::ALL {
            assert_eq!(Model::parse(model.name()), Some(model));
            assert_eq!(Model::parse(&model.name().to_uppercase().replace('-', "_")), Some(model));
        }
        assert_eq!(Model::parse("fifo"), Some(Pram));
        assert_eq!(Model::parse("PL-3"), Some(Serializable));
        assert_eq!(Model::parse("strongest"), None);
        assert_eq!(Model::parse("PL-2+"), Some(ConsistentView), "it is a stronger level than PL-2");
    }
}
