//! The built-in protocols, a folder each, and [`AnyNode`], their union, which lets one world mix them.
//!
//! A new protocol is one folder and one line in the registry at the end of this file. The folder exports `Node`;
//! its other types are found through [`Protocol`].
#[macro_use]
mod union;

use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Believed, Broken, Cx, Effect, Monitor, NodeId, NodeView, OpId, Operation, Outcome, Protocol, Reading,
    Request, Status, Step, Storage, View,
};

const _: () = assert!(size_of::<AnyMsg>() <= 64, "messages are moved by value: share the rare large body");

pub use distlab_components::foreign;

pub mod detector;
pub mod gossip;
pub mod replicas;
pub mod snapshot;

// The registry. A protocol's position is hashed into fingerprints, so add new protocols at the end.
protocols! {
    /// The smallest protocol there is.
    echo => Echo,
    /// Consensus by a replicated log (notes, section 2.3).
    raft => Raft,
    /// Transactions, kept apart by validation or by locks (notes, section 2.6.1).
    concurrency_control => ConcurrencyControl,
    /// Atomic commitment that blocks while the coordinator is down (notes, section 2.6.2).
    two_phase_commit => TwoPhaseCommit,
    /// Atomic commitment that does not block, if nothing but crashes goes wrong (notes, section 2.6.3).
    three_phase_commit => ThreePhaseCommit,
    /// Clocks kept right by a hierarchy of servers (notes, section 1.3.1).
    ntp => Ntp,
    /// Clocks kept right by asking one server (what the notes' section 1.3.1 improves on).
    cristian => Cristian,
    /// Clocks kept together by their average (likewise).
    berkeley => Berkeley,
    /// One at a time, in the order of logical clocks (notes, section 1.3.2).
    mutual_exclusion => MutualExclusion,
    /// A clock that knows how far it can be off (notes, section 2.13).
    truetime => Truetime,
    /// Accounts that send each other money, to take snapshots of (notes, section 2.1).
    bank => Bank,
    /// Bytes in order over a network that loses them (notes, section 1.2.1).
    tcp => Tcp,
    /// Calls of methods that run elsewhere (notes, sections 1.2.1 and 1.4.2).
    rpc => Rpc,
    /// Contents on their way along chains of nodes (notes, section 2.11, figure 2.57).
    carrier => Carrier,
    /// Who belongs to a service, and who leads it (notes, section 2.2).
    configuration => Configuration,
    /// Copies of a state behind a primary (notes, section 2.2).
    primary_backup => PrimaryBackup,
    /// Copies of a state in a row (notes, section 2.2).
    chain => Chain,
    /// Copies of a state that all answer (notes, section 2.2).
    active_replication => ActiveReplication,
    /// Large files in chunks on many servers (notes, section 2.11).
    gfs => Gfs,
    /// Heartbeats, and who is missed (notes, section 2.4).
    heartbeats => Heartbeats,
    /// Who belongs to a group, and who of them is up (notes, section 2.4).
    swim => Swim,
    /// Agreement among generals, some of them traitors (notes, section 2.4).
    generals => Generals,
    /// A replicated state machine some of whose replicas may lie (notes, section 2.4).
    pbft => Pbft,
    /// A key-value store that is always writeable (notes, section 2.12).
    dynamo => Dynamo,
    /// One memory for programs on many machines (notes, section 2.8).
    shared_memory => SharedMemory,
    /// Transactions over groups of replicas, in the order of real time (notes, section 2.13).
    spanner => Spanner,
    /// Functions of users on the machines that keep their files (notes, section 2.10).
    map_reduce => MapReduce,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All protocols pay for the largest: copies of more than 128 bytes are calls of the C library.
    #[test]
    fn what_every_event_moves_is_small() {
        type Write = <<AnyNode as Protocol>::Disk as Storage>::Write;
        assert!(size_of::<AnyMsg>() <= 64, "put what is rare and large behind an Arc or a Box");
        let sizes = [size_of::<Write>(), size_of::<Effect<AnyNode>>(), size_of::<AnyCall>() + 16];
        assert!(sizes.iter().all(|it| *it <= 128), "{sizes:?}");
    }

    #[test]
    fn every_invariant_of_every_protocol_is_named_once() {
        let names = <AnyMonitor as Monitor<AnyNode>>::INVARIANTS;
        let mut sorted = names.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        assert_eq!(sorted.len(), names.len());
        let own = <raft::Monitor as Monitor<raft::Node>>::INVARIANTS.iter();
        let all = own.chain(<two_phase_commit::Monitor as Monitor<two_phase_commit::Node>>::INVARIANTS);
        assert!(all.into_iter().all(|name| names.contains(name)));
    }
}
