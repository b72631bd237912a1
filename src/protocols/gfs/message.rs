//! What nodes say, and what they can be asked.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading};
use smallvec::SmallVec;

use super::disk::{Journal, Marks};
use super::names::{Handle, Reason, Record, Verb};
use crate::raft;

/// Which of a client's requests: its answer says so.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tag {
    /// On which of its lanes.
    pub lane: u32,
    /// Greater for every further one of a lane.
    pub seq: u64,
}

/// The name of data that a client has pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DataId {
    /// Whose.
    pub client: NodeId,
    /// With which request.
    pub tag: Tag,
}

/// A node and the rack that it is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Place {
    /// The node.
    pub node: NodeId,
    /// Its rack.
    pub rack: u32,
}

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client wants to know where a chunk is.
    Lookup(Arc<Lookup>),
    /// The answer.
    Located(Arc<Located>),
    /// A client wants something done to names, or to know some.
    Ask(Arc<Ask>),
    /// The answer.
    Told(Arc<Told>),
    /// Data, to be kept until somebody says what for, and handed on.
    Push(Arc<Pushing>),
    /// The data of a request is there.
    Pushed(Tag),
    /// To the primary: write what was pushed.
    Commit(Arc<Commit>),
    /// To a secondary: write it, there.
    Apply(Arc<Apply>),
    /// A secondary has, or cannot.
    Applied {
        /// The chunk.
        handle: Handle,
        /// The version under which it was told to.
        version: u32,
        /// Which of the chunk's changes.
        serial: u64,
        /// Whether it has.
        ok: bool,
    },
    /// To the client: how that ended.
    Done {
        /// Which request.
        tag: Tag,
        /// How.
        ended: Ended,
    },
    /// To the client: the chunk has no room for the record; the next one has.
    Full(Tag),
    /// A client wants bytes of a chunk.
    Read(Arc<Read>),
    /// They, or that it cannot have them here.
    Data(Arc<Data>),
    /// A server lives, and tells what it has and wants.
    Beat(Arc<Beat>),
    /// What it is to do.
    Orders(Arc<Orders>),
    /// The master has a chunk get a new version.
    Grant(Arc<Grant>),
    /// A server has it, and could lead from now on; or it cannot.
    Granted {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
        /// Whether it has.
        ok: bool,
    },
    /// The master wants a lease back.
    Revoke {
        /// In which epoch.
        epoch: u32,
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
    },
    /// It has it back.
    Revoked {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
    },
    /// A server wants a piece of another's replica, to have one too.
    Copy(Arc<Copying>),
    /// The piece.
    Copied(Arc<Copied>),
    /// Replicas that a server has from now on.
    Stock(Arc<Stock>),
    /// The master's log, or some of it, for a shadow.
    Log(Arc<Logs>),
    /// From a shadow: it has the log up to a record. From the master: all shadows have it, so it is committed.
    Logged {
        /// In which epoch.
        epoch: u32,
        /// The number of its last record.
        last: u64,
        /// When the master had sent what this answers.
        #[serde(default)]
        at: Reading,
    },
    /// What masters say to each other where Raft keeps their log.
    Raft(Box<raft::Msg>),
    /// Somebody else is master.
    Moved {
        /// Since which epoch.
        epoch: u32,
        /// Who.
        master: NodeId,
    },
}

/// A question where a chunk is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lookup {
    /// Which request.
    pub tag: Tag,
    /// The file.
    pub path: Arc<str>,
    /// The number of the chunk in the file; none: the last.
    pub index: Option<u64>,
    /// For what.
    pub purpose: Purpose,
    /// The version with which the client has come to nothing.
    pub failed: Option<u32>,
    /// The longest log that an answer to the client rested on: whoever knows less cannot answer.
    #[serde(default)]
    pub logged: u64,
}

/// What somebody wants of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// To read it.
    Read,
    /// To write it; if it is the next one, it is made.
    Write,
    /// To append to it; likewise.
    Append,
}

/// Where a chunk is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Located {
    /// Which request.
    pub tag: Tag,
    /// How long the log was that the answer rests on.
    pub logged: u64,
    /// What there is.
    pub found: Found,
}

/// What there is in the place of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Found {
    /// The chunk.
    Chunk(Arc<Chunk>),
    /// Nothing: the file has only so many chunks.
    End(u64),
    /// A folder with so many names.
    Folder(u64),
    /// Nothing, and why.
    Refused(Reason),
}

/// A chunk as clients know it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Chunk {
    /// Its handle.
    pub handle: Handle,
    /// Its number in the file.
    pub index: u64,
    /// How many chunks the file has.
    pub count: u64,
    /// Its version.
    pub version: u32,
    /// Who has a lease for it.
    pub primary: Option<NodeId>,
    /// Who has a replica.
    pub members: Vec<Place>,
}

/// A request about names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ask {
    /// Which request.
    pub tag: Tag,
    /// What.
    pub verb: Verb,
}

/// The answer to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Told {
    /// Which request.
    pub tag: Tag,
    /// How long the log was that the answer rests on.
    pub logged: u64,
    /// The answer.
    pub answer: Answer,
}

/// What a client is told that asked for something about names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// It is done.
    Done,
    /// The names in a folder.
    Names(Vec<Arc<str>>),
    /// It cannot be.
    Refused(Reason),
}

/// Data on its way along a chain of servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pushing {
    /// Its name, and who wants to know that it is there.
    pub data: DataId,
    /// The data.
    pub content: Content,
    /// Who gets it next, and after that.
    pub next: Vec<NodeId>,
    /// Whether it is handed on as it comes.
    pub relay: bool,
}

/// A whole write of a client's, of which this may be a part: what nobody but who looks at a file from outside wants to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Whole {
    /// The operation.
    pub op: u64,
    /// Where in the file it begins.
    pub at: u64,
    /// How many bytes it has.
    pub len: u64,
}

/// What the primary is to do with data.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Commit {
    /// Which request.
    pub tag: Tag,
    /// The data.
    pub data: DataId,
    /// The chunk.
    pub handle: Handle,
    /// Its version.
    pub version: u32,
    /// Who has a replica of this version, as the master said.
    pub members: Vec<NodeId>,
    /// Where in the chunk; none: behind what is there.
    pub at: Option<u64>,
    /// What it is a part of; none: a record of its own.
    pub by: Option<Whole>,
}

/// What a secondary is to do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Apply {
    /// The chunk.
    pub handle: Handle,
    /// Its version.
    pub version: u32,
    /// Which of the changes under this version: they are carried out in this order.
    pub serial: u64,
    /// Up to which change all is settled, one way or the other.
    pub settled: u64,
    /// Where in the chunk.
    pub at: u64,
    /// The data; none: the rest of the chunk stays empty.
    pub data: Option<DataId>,
    /// What it is a part of.
    pub by: Option<Whole>,
}

/// How a change of a chunk ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ended {
    /// It is there, at this place in the chunk.
    At(u64),
    /// Some replicas may have it, and some not.
    Failed,
    /// It has not begun.
    Refused,
}

/// Which bytes of a chunk somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Read {
    /// Which request.
    pub tag: Tag,
    /// The chunk.
    pub handle: Handle,
    /// The version that it has at least.
    pub version: u32,
    /// From which byte on.
    pub from: u64,
    /// How many.
    pub len: u64,
}

/// Bytes of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Data {
    /// Which request.
    pub tag: Tag,
    /// The bytes, as far as there are any; none: not here.
    pub content: Option<Content>,
    /// How many bytes the replica has.
    pub size: u64,
    /// Its version.
    pub version: u32,
}

/// What a server tells the master.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Beat {
    /// Its number.
    pub number: u64,
    /// How often the server has come up.
    pub boot: u32,
    /// The latest epoch it knows.
    pub epoch: u32,
    /// Whether `held` is all it has, and `leads` all it leads.
    pub whole: bool,
    /// How many replicas it has.
    pub count: u64,
    /// Replicas and their versions.
    pub held: Vec<(Handle, u32)>,
    /// For which it wants to keep the lease.
    pub leads: Vec<(Handle, u32)>,
    /// What it is copying from others.
    pub copying: Vec<Handle>,
    /// Replicas that are damaged.
    pub bad: Vec<Handle>,
}

/// What a server is to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Orders {
    /// The heartbeat that this answers.
    pub number: u64,
    /// In which epoch.
    pub epoch: u32,
    /// Whether to tell everything it has.
    pub whole: bool,
    /// Leases that last longer, counted from that heartbeat.
    pub extended: Vec<Handle>,
    /// Replicas that are of no use, up to a version.
    pub delete: Vec<(Handle, u32)>,
    /// Replicas to make: the chunk, its version, and who has one.
    pub copy: Vec<(Handle, u32, NodeId)>,
}

/// A new version of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grant {
    /// In which epoch.
    pub epoch: u32,
    /// The chunk.
    pub handle: Handle,
    /// Its version.
    pub version: u32,
    /// What the replica is made of.
    pub origin: Origin,
}

/// What a replica of a new version is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// The replica of the version before.
    Same,
    /// Nothing.
    Nothing,
    /// The replica of another chunk.
    CopyOf(Handle),
}

/// A piece of a replica that another server wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Copying {
    /// The chunk.
    pub handle: Handle,
    /// Its version.
    pub version: u32,
    /// From which byte on.
    pub from: u64,
    /// How many at most.
    pub len: u64,
}

/// A piece of a replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Copied {
    /// The chunk.
    pub handle: Handle,
    /// Its version.
    pub version: u32,
    /// From which byte on.
    pub from: u64,
    /// The bytes; none: not here.
    pub content: Option<Content>,
    /// How many bytes the replica has.
    pub size: u64,
    /// What is known of them.
    pub marks: Option<Arc<Marks>>,
}

/// Replicas that a server gets from nowhere.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stock(pub Vec<(Handle, Content)>);

/// As it would be anyway. But of a million contents each lies elsewhere: memory is asked for many at a time.
impl Hash for Stock {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.0.len());
        for some in self.0.chunks(32) {
            let sums: SmallVec<[(u64, u64); 32]> =
                some.iter().map(|(_, it)| (it.len(), it.digest())).collect();
            some.iter().zip(sums).for_each(|((handle, _), sums)| (handle, sums).hash(state));
        }
    }
}

/// Some of the master's log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Logs {
    /// In which epoch.
    pub epoch: u32,
    /// All of it, with what it begins with.
    pub journal: Option<Arc<Journal>>,
    /// When the master said so, on its clock.
    #[serde(default)]
    pub at: Reading,
    /// Or, after so many records, ...
    pub after: u64,
    /// ... these.
    pub records: Vec<Record>,
}

/// Timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A client has waited long on a lane.
    Retry(u32),
    /// A server tells that it lives.
    Beat,
    /// A server's lease for a chunk is over.
    Term(Handle),
    /// Some replicas have not answered about a change of a chunk.
    Change(Handle, u64),
    /// The disk has done something.
    Disk(u64),
    /// The next piece of a replica that is copied.
    Copy(Handle),
    /// The master looks after everything.
    Upkeep,
    /// A lease that the master gave is over.
    Lease(Handle),
    /// Some servers have not answered about a new version.
    Grant(Handle),
    /// Every lease of an earlier master is over.
    Inherited,
    /// Whoever has not reported by now is not there.
    Reported,
    /// Raft waits for something.
    Raft(raft::Timer),
}

/// What a node may be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// A client: something about names.
    Names(Verb),
    /// A client: how large a file is.
    Stat {
        /// The file.
        path: Arc<str>,
    },
    /// A client: read.
    Read {
        /// The file.
        path: Arc<str>,
        /// From which byte on.
        offset: u64,
        /// How many.
        length: u64,
        /// From whom; none: whoever is close.
        #[serde(default)]
        replica: Option<NodeId>,
    },
    /// A client: write.
    Write {
        /// The file.
        path: Arc<str>,
        /// From which byte on.
        offset: u64,
        /// What.
        data: Content,
    },
    /// A client: append a record, wherever it fits.
    Append {
        /// The file.
        path: Arc<str>,
        /// The record.
        data: Content,
        /// How often to try; none: until it works.
        #[serde(default)]
        attempts: Option<u32>,
    },
    /// The master: files that are there from now on, on these servers.
    Install {
        /// The files, with what they hold.
        files: Vec<(Arc<str>, Content)>,
        /// The servers.
        servers: Vec<NodeId>,
    },
    /// A server: a byte on its disk flips.
    Damage {
        /// The chunk.
        handle: Handle,
        /// Which byte.
        at: u64,
    },
    /// A shadow: be the master.
    Promote,
    /// A master whose log Raft keeps: have another one be it.
    HandOver {
        /// Who.
        to: NodeId,
    },
    /// The master: as `Install`, but replies with the `Store` calls for the servers instead of sending messages.
    Allocate {
        /// The files, with their contents.
        files: Vec<(Arc<str>, Content)>,
        /// The servers that may get replicas.
        servers: Vec<NodeId>,
    },
    /// A server: store replicas of installed files.
    Store {
        /// Its share of each file.
        parts: Arc<Vec<Part>>,
    },
    /// The master: reply with the `Receive` calls that bring the logs of the other masters up to date.
    Replicate,
    /// A master or shadow: handle a message now, and reply with the resulting messages to other masters.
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

/// The chunks of an installed file that one server stores.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Part {
    /// The whole file.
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

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It is done.
    Done,
    /// The names in a folder.
    Names(Vec<Arc<str>>),
    /// A file.
    File {
        /// How many bytes it has.
        size: u64,
        /// How many chunks.
        chunks: u64,
    },
    /// A folder with so many names.
    Folder(u64),
    /// Bytes.
    Bytes {
        /// They.
        content: Content,
        /// From which replicas: the chunk, the version, the server.
        from: Vec<(Handle, u32, NodeId)>,
    },
    /// So many bytes were written.
    Written(u64),
    /// A record begins there in the file.
    Offset(u64),
    /// It has not happened.
    Refused {
        /// Why.
        reason: Reason,
    },
    /// Nobody knows whether it has happened, or some of it.
    Unsure {
        /// Why.
        reason: Reason,
    },
    /// It is done here; the caller is to make these calls next, each at its node.
    Forward(Vec<(NodeId, Call)>),
}
