//! The built-in protocols, one module each, and [`AnyNode`], their union, which lets one world mix them.
//!
//! A new protocol is one module and one line in the registry at the end of this file. The module exports
//! `Node`; its other types are found through [`Protocol`].
#[macro_use]
mod union;
#[macro_use]
mod embedded;

mod lanes;

use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Broken, Cx, Effect, Monitor, NodeId, NodeView, OpId, Operation, Outcome, Protocol, Reading, Request,
    Status, Step, Storage, TimeEstimate, View,
};

const _: () = assert!(size_of::<AnyMsg>() <= 64, "messages are moved by value: share the rare large body");
const _: () = assert!(
    size_of::<load_balancer::Call>() <= embedded::INLINE_CALL
        && size_of::<load_balancer::Reply>() <= embedded::INLINE_REPLY,
    "a box would cost each request of a pool an allocation"
);

pub use distlab_components::foreign;

pub mod detector;
pub mod gossip;
pub mod migrations;
pub mod replicas;
pub mod snapshot;
pub mod sockets;

// The registry. A protocol's position is hashed into fingerprints, so add new protocols at the end.
protocols! {
    /// A minimal ping-pong protocol.
    echo => Echo,
    /// Raft consensus on a replicated log (lecture notes, section 2.3).
    raft => Raft,
    /// Transaction isolation by optimistic validation or by locking (lecture notes, section 2.6.1).
    transactions => ConcurrencyControl,
    /// Two-phase commit, which blocks while the coordinator is down (lecture notes, section 2.6.2).
    two_phase_commit => TwoPhaseCommit,
    /// Three-phase commit, which does not block if crashes are the only faults (lecture notes, section
    /// 2.6.3).
    three_phase_commit => ThreePhaseCommit,
    /// NTP: clock synchronization through a hierarchy of servers (lecture notes, section 1.3.1).
    ntp => Ntp,
    /// Cristian's algorithm: clock synchronization with one time server (a precursor of NTP; lecture notes,
    /// section 1.3.1).
    cristian => Cristian,
    /// The Berkeley algorithm: clock synchronization by averaging (a precursor of NTP; lecture notes, section
    /// 1.3.1).
    berkeley => Berkeley,
    /// Mutual exclusion ordered by logical clocks (lecture notes, section 1.3.2).
    mutual_exclusion => MutualExclusion,
    /// TrueTime: a clock with bounded uncertainty (lecture notes, section 2.13).
    truetime => Truetime,
    /// Money transfers between accounts, as an application for distributed snapshots (lecture notes, section
    /// 2.1).
    bank => Bank,
    /// TCP: a reliable byte stream over a lossy network (lecture notes, section 1.2.1).
    tcp => Tcp,
    /// Remote procedure calls (lecture notes, sections 1.2.1 and 1.4.2).
    rpc => Rpc,
    /// Data pipelined along a chain of nodes (lecture notes, section 2.11, figure 2.57).
    carrier => Carrier,
    /// A configuration service that decides the members and the primary of a replicated service (lecture
    /// notes, section 2.2).
    configuration => Configuration,
    /// Primary-backup replication (lecture notes, section 2.2).
    primary_backup => PrimaryBackup,
    /// Chain replication (lecture notes, section 2.2).
    chain => Chain,
    /// Active replication: every replica executes and answers each request (lecture notes, section 2.2).
    active_replication => ActiveReplication,
    /// The Google File System: large files stored as replicated chunks (lecture notes, section 2.11).
    gfs => Gfs,
    /// Failure detection by heartbeats (lecture notes, section 2.4).
    heartbeats => Heartbeats,
    /// SWIM: group membership and failure detection by gossip (lecture notes, section 2.4).
    swim => Swim,
    /// Byzantine agreement: the Byzantine generals problem (lecture notes, section 2.4).
    generals => Generals,
    /// PBFT: state machine replication that tolerates Byzantine faults (lecture notes, section 2.4).
    pbft => Pbft,
    /// Dynamo: a highly available, eventually consistent key-value store (lecture notes, section 2.12).
    dynamo => Dynamo,
    /// Distributed shared memory (lecture notes, section 2.8).
    dsm => SharedMemory,
    /// Spanner: externally consistent transactions over replicated groups (lecture notes, section 2.13).
    spanner => Spanner,
    /// MapReduce on the machines that store the input files (lecture notes, section 2.10).
    mapreduce => MapReduce,
    /// Load balancing over a pool of servers with queues (lecture notes, sections 1.1.3 and 2.9).
    load_balancer => LoadBalancer,
    /// Single-decree Paxos: consensus on one value.
    synod => Synod,
    /// Multi-Paxos: consensus on a replicated log.
    paxos => Paxos,
    /// Broadcast in a group, from best effort to Byzantine, in FIFO, causal or total order.
    broadcast => Broadcast,
    /// Conflict-free replicated data types: counters, registers, sets and text.
    crdt => Crdt,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of these enums is as large as the largest protocol's variant, and a move of more than 128 bytes
    /// compiles to a `memcpy` call.
    #[test]
    fn messages_writes_and_effects_are_small() {
        type Write = <<AnyNode as Protocol>::Disk as Storage>::Write;
        assert!(size_of::<AnyMsg>() <= 64, "put large, rare payloads behind an Arc or a Box");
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
