//! The messages, timers, calls and replies of GFS.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading};
use smallvec::SmallVec;

use super::disk::{Journal, Marks};
use super::names::{Handle, Reason, Record, Verb};
use crate::raft;

/// The ID of a client request, which its response repeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tag {
    /// The index of the client's lane: a session that runs one operation at a time.
    pub lane: u32,
    /// Sequence number, which increases with each request on the lane.
    pub seq: u64,
}

/// The ID of data that a client has pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DataId {
    /// The client that pushed the data.
    pub client: NodeId,
    /// The ID of the push request.
    pub tag: Tag,
}

/// The location of a node: its ID and its rack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeLocation {
    /// The node's ID.
    pub node: NodeId,
    /// The rack of the node.
    pub rack: u32,
}

/// A message between GFS nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Client to master: a request for the location of a chunk.
    Lookup(Arc<Lookup>),
    /// Master to client: the response to `Lookup`.
    Located(Arc<Located>),
    /// Client to master: a namespace operation.
    Ask(Arc<NamespaceRequest>),
    /// Master to client: the response to `Ask`.
    Told(Arc<NamespaceResponse>),
    /// Data for a chunkserver to buffer and forward along the chain.
    Push(Arc<Pushing>),
    /// Chunkserver to client: the pushed data has arrived.
    Pushed(Tag),
    /// Client to primary: a request to write the pushed data.
    Commit(Arc<Commit>),
    /// Primary to secondary: a mutation, with its serial number and offset.
    Apply(Arc<Apply>),
    /// Secondary to primary: the result of a mutation.
    Applied {
        /// The chunk that was mutated.
        handle: Handle,
        /// The chunk version of the mutation.
        version: u32,
        /// Serial number of the mutation.
        serial: u64,
        /// Whether the mutation was applied.
        ok: bool,
    },
    /// Primary to client: the response to `Commit`.
    Done {
        /// The request that this responds to.
        tag: Tag,
        /// The outcome of the mutation.
        ended: Ended,
    },
    /// Primary to client: the record does not fit into the chunk, and must be appended to the next one.
    Full(Tag),
    /// Client to chunkserver: a read request.
    Read(Arc<Read>),
    /// Chunkserver to client: the response to `Read`.
    Data(Arc<Data>),
    /// Chunkserver to master: a heartbeat with a replica report and lease extension requests.
    Beat(Arc<Beat>),
    /// Master to chunkserver: the response to a heartbeat, with instructions.
    Orders(Arc<Orders>),
    /// Master to chunkserver: a request to adopt a new chunk version.
    Grant(Arc<Grant>),
    /// Chunkserver to master: the response to `Grant`. A server that has adopted the version can become
    /// primary.
    Granted {
        /// The chunk named in the `Grant`.
        handle: Handle,
        /// The new version named in the `Grant`.
        version: u32,
        /// Whether the server has adopted the version.
        ok: bool,
    },
    /// Master to primary: revokes a lease.
    Revoke {
        /// The epoch of the master.
        epoch: u32,
        /// The leased chunk.
        handle: Handle,
        /// The chunk version for which the lease was granted.
        version: u32,
    },
    /// Primary to master: the lease has been given up.
    Revoked {
        /// The chunk that was leased.
        handle: Handle,
        /// The chunk version for which the lease was granted.
        version: u32,
    },
    /// Chunkserver to chunkserver: a request for a byte range of a replica, for re-replication.
    Copy(Arc<Copying>),
    /// The response to `Copy`.
    Copied(Arc<Copied>),
    /// Master to chunkserver: replicas of files that are preloaded with `Call::Install`, to be stored
    /// directly.
    Stock(Arc<InstalledReplicas>),
    /// Master to shadow: new log records, or the whole log.
    Log(Arc<Logs>),
    /// Shadow to master: acknowledges the log up to a record. Master to shadow: the log is committed up to a
    /// record.
    Logged {
        /// The epoch of the log.
        epoch: u32,
        /// Index of the last record that is acknowledged or committed.
        last: u64,
        /// The master's local time at which it sent the message that is being acknowledged.
        #[serde(default)]
        at: Reading,
    },
    /// A Raft message between masters.
    Raft(Box<raft::Msg>),
    /// A redirect, or the announcement of a new master.
    Moved {
        /// The current epoch.
        epoch: u32,
        /// The master of that epoch.
        master: NodeId,
    },
}

/// A request for the location of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lookup {
    /// The ID of this request.
    pub tag: Tag,
    /// Path of the file.
    pub path: Arc<str>,
    /// Index of the chunk in the file, or `None` for the last chunk.
    pub index: Option<u64>,
    /// The intended access.
    pub purpose: Purpose,
    /// The chunk version with which the client's previous attempt failed.
    pub failed: Option<u32>,
    /// The highest log index that the client has seen. A shadow that is further behind must not respond.
    #[serde(default)]
    pub logged: u64,
}

/// The access for which a client looks up a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// A read.
    Read,
    /// A write. The chunk is created if it directly follows the last one.
    Write,
    /// A record append. The chunk is created as for a write.
    Append,
}

/// The response to a lookup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Located {
    /// The request that this responds to.
    pub tag: Tag,
    /// The last log index on which the response depends.
    pub logged: u64,
    /// The chunk's location, or the reason why there is none.
    pub found: Found,
}

/// The result of a lookup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Found {
    /// The chunk and its replicas.
    Chunk(Arc<Chunk>),
    /// The chunk is past the end of the file, which has this many chunks.
    End(u64),
    /// The path is a directory with this many entries.
    Folder(u64),
    /// The lookup failed for this reason.
    Refused(Reason),
}

/// The location of a chunk, as the master reports it to clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Chunk {
    /// The chunk handle.
    pub handle: Handle,
    /// Index of the chunk in the file.
    pub index: u64,
    /// Number of chunks in the file.
    pub count: u64,
    /// The current chunk version.
    pub version: u32,
    /// The lease holder, or `None` in the response to a read lookup.
    pub primary: Option<NodeId>,
    /// The chunkservers that have a replica.
    pub members: Vec<NodeLocation>,
}

/// A request for a namespace operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NamespaceRequest {
    /// The ID of this request.
    pub tag: Tag,
    /// The namespace operation, with its paths.
    pub verb: Verb,
}

/// The response to a namespace operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NamespaceResponse {
    /// The request that this responds to.
    pub tag: Tag,
    /// The last log index on which the response depends.
    pub logged: u64,
    /// The outcome of the operation.
    pub answer: Answer,
}

/// The result of a namespace operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The operation succeeded.
    Done,
    /// The entries of a directory.
    Names(Vec<Arc<str>>),
    /// The operation failed for this reason.
    Refused(Reason),
}

/// Data that is being pushed along a chain of chunkservers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pushing {
    /// The ID of the data, which also names the client that expects the acknowledgments.
    pub data: DataId,
    /// The bytes to buffer.
    pub content: Content,
    /// The remaining servers of the chain, in order.
    pub next: Vec<NodeId>,
    /// Whether servers forward the bytes as they arrive (cut-through).
    pub relay: bool,
}

/// The client write to which a mutation belongs; one write may span several chunks. Replicas record it, so
/// that file regions can be classified as defined, consistent or inconsistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientWrite {
    /// The ID of the operation.
    pub op: u64,
    /// Offset of the write in the file.
    pub at: u64,
    /// Length of the write in bytes.
    pub len: u64,
}

/// A client's request to the primary to write or append pushed data.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Commit {
    /// The ID of this request.
    pub tag: Tag,
    /// The ID of the pushed data.
    pub data: DataId,
    /// The chunk to mutate.
    pub handle: Handle,
    /// The chunk version that the client got from the master.
    pub version: u32,
    /// The replicas of this version, according to the master.
    pub members: Vec<NodeId>,
    /// Offset within the chunk, or `None` for a record append.
    pub at: Option<u64>,
    /// The write to which this mutation belongs, or `None` for a record append.
    pub by: Option<ClientWrite>,
}

/// A mutation that the primary sends to the secondaries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Apply {
    /// The chunk to mutate.
    pub handle: Handle,
    /// The chunk version under which the primary holds its lease.
    pub version: u32,
    /// Serial number, which orders the mutations of this version.
    pub serial: u64,
    /// All mutations up to this serial number have succeeded or failed.
    pub settled: u64,
    /// Offset within the chunk.
    pub at: u64,
    /// The ID of the pushed data, or `None` to pad the chunk to its full size.
    pub data: Option<DataId>,
    /// The write to which this mutation belongs, or `None` for a record append or padding.
    pub by: Option<ClientWrite>,
}

/// The outcome of a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ended {
    /// The mutation succeeded, at this offset within the chunk.
    At(u64),
    /// The mutation failed, but some replicas may have applied it.
    Failed,
    /// The primary rejected the mutation, and no replica has applied it.
    Refused,
}

/// A request for a byte range of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Read {
    /// The ID of this request.
    pub tag: Tag,
    /// The chunk to read.
    pub handle: Handle,
    /// The minimum acceptable version of the replica.
    pub version: u32,
    /// Offset within the chunk.
    pub from: u64,
    /// Number of bytes.
    pub len: u64,
}

/// The response to a read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Data {
    /// The request that this responds to.
    pub tag: Tag,
    /// The bytes, up to the end of the replica; `None` if the server has no usable replica.
    pub content: Option<Content>,
    /// Size of the replica in bytes.
    pub size: u64,
    /// Version of the replica.
    pub version: u32,
}

/// A chunkserver's heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Beat {
    /// Sequence number within the server's current incarnation.
    pub number: u64,
    /// The server's incarnation: the number of times that it has started.
    pub boot: u32,
    /// The highest epoch that the server has seen.
    pub epoch: u32,
    /// Whether this is a full report, in which `held` lists all replicas and `leads` all leases.
    pub whole: bool,
    /// Total number of replicas on the server.
    pub count: u64,
    /// The reported replicas, with their versions.
    pub held: Vec<(Handle, u32)>,
    /// The leases that the server requests to extend, as chunk and version.
    pub leads: Vec<(Handle, u32)>,
    /// The chunks that the server is cloning from other servers.
    pub copying: Vec<Handle>,
    /// The replicas that failed a checksum test.
    pub bad: Vec<Handle>,
}

/// The master's instructions in response to a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Orders {
    /// Sequence number of the heartbeat. With a deletion or an extension, its upper 32 bits are the number of
    /// times that the server had restarted.
    pub number: u64,
    /// The epoch of the master.
    pub epoch: u32,
    /// Whether the server must send a full report.
    pub whole: bool,
    /// The chunks whose lease is extended, counted from the time of that heartbeat.
    pub extended: Vec<Handle>,
    /// The replicas to delete, each only if its version is at most the given one.
    pub delete: Vec<(Handle, u32)>,
    /// The replicas to clone, as chunk, version and source server.
    pub copy: Vec<(Handle, u32, NodeId)>,
}

impl Orders {
    /// Returns a number for a heartbeat that no other incarnation of its server uses. Each counts from 1, and may
    /// still receive the responses to an earlier one.
    pub(super) fn fenced_number(heartbeat: u64, incarnation: u32) -> u64 {
        u64::from(incarnation.saturating_sub(1)) << 32 | heartbeat
    }
}

/// A request to adopt a new version of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grant {
    /// The epoch of the master.
    pub epoch: u32,
    /// The chunk whose version changes.
    pub handle: Handle,
    /// The new version.
    pub version: u32,
    /// The initial data of the new version.
    pub origin: Origin,
}

/// The source of the data for a new version of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// The server's existing replica of the same chunk.
    Same,
    /// No data: the chunk is new.
    Nothing,
    /// The server's replica of another chunk (copy-on-write after a snapshot).
    CopyOf(Handle),
}

/// A request for a byte range of a replica that is being cloned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Copying {
    /// The chunk that is being cloned.
    pub handle: Handle,
    /// The exact version that the source replica must have.
    pub version: u32,
    /// Offset within the chunk.
    pub from: u64,
    /// Maximum number of bytes.
    pub len: u64,
}

/// A byte range of a replica that is being cloned: the response to a `Copying` request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Copied {
    /// The chunk that is being cloned.
    pub handle: Handle,
    /// The requested chunk version.
    pub version: u32,
    /// Offset within the chunk.
    pub from: u64,
    /// The bytes, or `None` if the source has no intact replica of this version.
    pub content: Option<Content>,
    /// Size of the replica in bytes.
    pub size: u64,
    /// Metadata of the replica.
    pub marks: Option<Arc<Marks>>,
}

/// The replicas of files that are preloaded during setup. A chunkserver stores them without the write
/// protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct InstalledReplicas(pub Vec<(Handle, Content)>);

/// Produces the same hash as the derived implementation. The digests are loaded in batches so that their
/// cache misses overlap, which matters for a million chunks.
impl Hash for InstalledReplicas {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.0.len());
        for some in self.0.chunks(32) {
            let sums: SmallVec<[(u64, u64); 32]> =
                some.iter().map(|(_, it)| (it.len(), it.digest())).collect();
            some.iter().zip(sums).for_each(|((handle, _), sums)| (handle, sums).hash(state));
        }
    }
}

/// A part of the operation log, sent to a shadow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Logs {
    /// The epoch of the master.
    pub epoch: u32,
    /// The whole log with its checkpoint, or `None` for an incremental update.
    pub journal: Option<Arc<Journal>>,
    /// The master's local time of sending.
    #[serde(default)]
    pub at: Reading,
    /// For an incremental update, the index of the record that precedes `records`.
    pub after: u64,
    /// The new records of an incremental update.
    pub records: Vec<Record>,
}

/// A timer of a GFS node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Client: the request of the operation in this lane (slot) has timed out, or the pause before its retry
    /// has ended.
    Retry(u32),
    /// Chunkserver: the next heartbeat is due.
    Beat,
    /// Chunkserver: its lease on this chunk has expired.
    Term(Handle),
    /// Primary: the mutation with this serial number has timed out.
    Change(Handle, u64),
    /// Chunkserver: the disk operation with this number has completed.
    Disk(u64),
    /// Chunkserver: the next byte range of a clone is due, or the request for one has timed out.
    Copy(Handle),
    /// Master: periodic maintenance is due.
    Upkeep,
    /// Master: the lease on this chunk has expired.
    Lease(Handle),
    /// Master: the `Grant` requests for this chunk have timed out.
    Grant(Handle),
    /// Master: all leases that a previous master granted have expired.
    Inherited,
    /// Master: the wait for the chunkservers' initial reports is over.
    Reported,
    /// Master: a Raft timer.
    Raft(raft::Timer),
}

/// A request to a node from outside the system. Each variant names the role that handles it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Client: executes a namespace operation.
    Names(Verb),
    /// Client: returns the size of a file.
    Stat {
        /// Path of the file.
        path: Arc<str>,
    },
    /// Client: reads a byte range.
    Read {
        /// Path of the file.
        path: Arc<str>,
        /// Offset of the first byte.
        offset: u64,
        /// Number of bytes.
        length: u64,
        /// The chunkserver to read from, or `None` for the closest replica.
        #[serde(default)]
        replica: Option<NodeId>,
    },
    /// Client: writes at an offset.
    Write {
        /// Path of the file.
        path: Arc<str>,
        /// Offset of the first byte.
        offset: u64,
        /// The bytes to write.
        data: Content,
    },
    /// Client: appends a record at an offset that GFS chooses.
    Append {
        /// Path of the file.
        path: Arc<str>,
        /// The bytes of the record.
        data: Content,
        /// Maximum number of attempts, or `None` for no limit.
        #[serde(default)]
        attempts: Option<u32>,
    },
    /// Master: creates files, and sends their replicas directly to chunkservers.
    Install {
        /// The paths and contents of the files.
        files: Vec<(Arc<str>, Content)>,
        /// The servers that may get replicas.
        servers: Vec<NodeId>,
    },
    /// Chunkserver: flips a bit of a replica, to simulate silent corruption.
    Damage {
        /// The chunk whose replica is corrupted.
        handle: Handle,
        /// Offset of the byte within the chunk.
        at: u64,
    },
    /// Shadow: becomes the master.
    Promote,
    /// Master, with Raft: transfers the leadership.
    HandOver {
        /// The new master.
        to: NodeId,
    },
    /// Master: like `Install`, but replies with the `Store` calls for the servers instead of sending
    /// messages.
    Allocate {
        /// The files, with their contents.
        files: Vec<(Arc<str>, Content)>,
        /// The servers that may get replicas.
        servers: Vec<NodeId>,
    },
    /// Chunkserver: stores the replicas of files that were created with `Allocate`.
    Store {
        /// The server's share of each file.
        parts: Arc<Vec<Part>>,
    },
    /// Master: replies with the `Receive` calls that bring the logs of the other masters up to date.
    Replicate,
    /// Master or shadow: handles a message immediately, and replies with the resulting messages to other
    /// masters.
    Receive {
        /// The sender.
        from: NodeId,
        /// The message.
        msg: Arc<Msg>,
    },
}

impl Call {
    /// Returns `true` if this is an operation on files, which a client executes.
    pub fn is_for_client(&self) -> bool {
        matches!(
            self,
            Self::Names(_) | Self::Stat { .. } | Self::Read { .. } | Self::Write { .. } | Self::Append { .. }
        )
    }
}

/// The chunks of a preloaded file that one server stores.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Part {
    /// The content of the whole file.
    pub content: Content,
    /// The handle of the file's first chunk; the others follow without a gap.
    pub first: Handle,
    /// The indices of the chunks within the file.
    pub chunks: Vec<u64>,
}

impl Part {
    /// Returns the handle and the bytes of each chunk.
    pub fn replicas(&self, chunk_size: u64) -> impl Iterator<Item = (Handle, Content)> {
        self.chunks.iter().map(move |index| {
            let from = index.saturating_mul(chunk_size);
            (self.first.saturating_add(*index), self.content.slice(from..from.saturating_add(chunk_size)))
        })
    }
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The operation succeeded.
    Done,
    /// The entries of a directory.
    Names(Vec<Arc<str>>),
    /// The size of a file.
    File {
        /// Size in bytes.
        size: u64,
        /// Number of chunks.
        chunks: u64,
    },
    /// The path is a directory with this many entries.
    Folder(u64),
    /// The result of a read.
    Bytes {
        /// The bytes read.
        content: Content,
        /// The replicas that were read, as chunk, version and server.
        from: Vec<(Handle, u32, NodeId)>,
    },
    /// The number of bytes written.
    Written(u64),
    /// The file offset at which the record was appended.
    Offset(u64),
    /// The operation failed, and had no effect.
    Refused {
        /// The cause of the failure.
        reason: Reason,
    },
    /// The operation failed, but may have taken effect in whole or in part.
    Unsure {
        /// The cause of the failure.
        reason: Reason,
    },
    /// This node has done its part of a setup operation. The caller must make these calls next, each at the
    /// given node.
    Forward(Vec<(NodeId, Call)>),
}
