//! The persistent metadata of a GFS master: the namespace, the chunks of each file, and chunk versions. Chunk
//! locations are not included.
//!
//! The metadata is a state machine driven by the records of the operation log, so any node that has the log
//! can rebuild it.
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, Reading, SortedMap};

use super::{Answer, Op, Refusal};
use crate::answered::{Answered, Memory, Once, Session};
use crate::locks::Mode;

/// A chunk handle: the chunk's index in the master's table. Handles are never reused.
pub type Handle = u64;

/// A namespace operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[allow(missing_docs)] // the fields are self-explanatory paths
pub enum Verb {
    /// Creates an empty file.
    Create { path: Arc<str> },
    /// Creates an empty directory.
    Mkdir { path: Arc<str> },
    /// Lists a directory.
    List { path: Arc<str> },
    /// Moves a file to the trash, or removes an empty directory.
    Delete { path: Arc<str> },
    /// Restores the most recently deleted file with this path from the trash.
    Undelete { path: Arc<str> },
    /// Renames a file or directory.
    Rename { path: Arc<str>, to: Arc<str> },
    /// Makes a copy-on-write copy of a file or directory.
    Snapshot { path: Arc<str>, to: Arc<str> },
}

/// The reason why a file system operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The path already exists.
    Exists,
    /// The file or directory does not exist.
    Missing,
    /// The parent directory does not exist.
    NoParent,
    /// The directory is not empty.
    NotEmpty,
    /// The record exceeds the maximum size of a record append.
    TooLarge,
    /// The write would leave a whole chunk missing before its offset.
    Gap,
    /// No replica of the chunk responds.
    Unavailable,
}

/// A record of the master's operation log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Record {
    /// A client changed the namespace.
    Change(Arc<Change>),
    /// A new chunk was appended to a file.
    Chunk {
        /// The file's path.
        path: Arc<str>,
        /// The file's id.
        file: u64,
    },
    /// Copy-on-write: a file got a private chunk in place of a shared one.
    Copy {
        /// The file's path.
        path: Arc<str>,
        /// The file's id.
        file: u64,
        /// The index of the chunk in the file.
        index: u64,
    },
    /// The master is about to send a new chunk version to the chunkservers.
    Tried {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
    },
    /// A chunk version became the current one.
    Led {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
        /// The primary that holds a lease for this version. With `None`, the version cannot be written.
        holder: Option<NodeId>,
    },
    /// A deleted file was removed from the trash permanently.
    Purge {
        /// The file's id.
        file: u64,
    },
    /// Preloads files that consist of full chunks, to set up a simulation without writing them.
    Install {
        /// The path of each file, and its number of chunks.
        files: Vec<(Arc<str>, u64)>,
    },
}

/// A logged namespace change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Change {
    /// The client request, for deduplication.
    pub session: Session,
    /// The operation.
    pub verb: Verb,
    /// The time of the change on the master's clock.
    pub at: Reading,
}

/// An entry of the namespace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Name {
    /// A directory.
    Folder,
    /// A file.
    File(File),
}

/// The metadata of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct File {
    /// Unique id, unchanged by renaming.
    pub id: u64,
    /// The file's chunks, in order.
    pub chunks: Chunked<Handle>,
}

/// A deleted file in the trash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Trashed {
    /// The file's path when it was deleted.
    pub path: Arc<str>,
    /// The time of deletion on the master's clock.
    pub at: Reading,
    file: File,
}

/// The persistent metadata of a chunk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ChunkMeta {
    /// The latest version that may have been sent to a chunkserver.
    pub tried: u32,
    /// The latest version under which the chunk may have been written; 0 if it was never written.
    pub version: u32,
    /// Reference count from files in the namespace.
    pub live: u32,
    /// Reference count from files in the trash.
    pub trashed: u32,
    /// The primary that was granted a lease for `version`. With `None`, the version cannot be written.
    pub holder: Option<NodeId>,
}

impl ChunkMeta {
    /// Returns `true` if a file, deleted or not, still references the chunk.
    pub fn is_needed(&self) -> bool {
        self.live > 0 || self.trashed > 0
    }
    /// Returns `true` if the current version has no lease holder and no newer version was sent to a
    /// chunkserver.
    pub fn is_settled(&self) -> bool {
        self.holder.is_none() && self.tried == self.version
    }
    /// Returns `true` if several files reference the chunk, so that it must be copied before a write.
    pub fn is_shared(&self) -> bool {
        self.live + self.trashed > 1
    }
}

/// The master's persistent metadata: namespace, trash and chunk table.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Names {
    /// All files and directories by path, except the root.
    pub names: SortedMap<Arc<str>, Name>,
    /// Deleted files, oldest first.
    pub trash: Vec<Trashed>,
    /// The metadata of every chunk, indexed by handle.
    pub chunks: Chunked<ChunkMeta>,
    /// Pending copy-on-write copies, from the new chunk to its source.
    pub copies: SortedMap<Handle, Handle>,
    /// Number of files ever created; the last id that was assigned.
    files: u64,
    /// Executed client requests, for deduplication.
    answered: Answered<()>,
}

impl Trashed {
    /// Returns the file's id.
    pub fn id(&self) -> u64 {
        self.file.id
    }
}

impl Verb {
    /// Returns the operation's path, and its destination path if it has one.
    pub fn names(&self) -> (&Arc<str>, Option<&Arc<str>>) {
        match self.paths().0[..] {
            [path, to] => (path, Some(to)),
            ref paths => (paths[0], None),
        }
    }

    /// Returns the paths that the operation accesses, and the lock mode that it needs for them.
    fn paths(&self) -> (Vec<&Arc<str>>, Mode) {
        match self {
            Self::List { path } => (vec![path], Mode::Shared),
            Self::Create { path }
            | Self::Mkdir { path }
            | Self::Delete { path }
            | Self::Undelete { path } => (vec![path], Mode::Exclusive),
            Self::Rename { path, to } | Self::Snapshot { path, to } => (vec![path, to], Mode::Exclusive),
        }
    }

    /// Returns the namespace locks that the operation needs, in acquisition order.
    pub fn locks(&self) -> Vec<(Arc<str>, Mode)> {
        let (paths, mode) = self.paths();
        locks(&paths, mode)
    }
}

/// Returns the locks needed to access `paths`: shared locks on their ancestors, and locks of `mode` on the
/// paths themselves. They are sorted by depth and then by name, which prevents deadlock.
pub fn locks(paths: &[&Arc<str>], mode: Mode) -> Vec<(Arc<str>, Mode)> {
    let mut all = SortedMap::<(usize, Arc<str>), Mode>::new();
    let level = |path: &str| if path == "/" { 0 } else { path.matches('/').count() };
    for path in paths {
        let mut ancestor = parent(path);
        while ancestor != "/" {
            all.entry((level(ancestor), ancestor.into())).or_insert(Mode::Shared);
            ancestor = parent(ancestor);
        }
        let own = all.entry((level(path), (*path).clone())).or_insert(mode);
        *own = mode.max(*own);
    }
    all.into_iter().map(|((_, path), mode)| (path, mode)).collect()
}

/// Returns the parent directory of `path`.
fn parent(path: &str) -> &str {
    match path.rfind('/') {
        None | Some(0) => "/",
        Some(slash) => &path[..slash],
    }
}

/// Returns the prefix of all paths inside `folder`.
fn inside(folder: &str) -> String {
    if folder == "/" { folder.to_owned() } else { format!("{folder}/") }
}

impl Names {
    /// Returns `true` if a file or directory exists at `path`.
    fn exists(&self, path: &str) -> bool {
        path == "/" || self.names.contains_key(path)
    }

    fn is_folder(&self, path: &str) -> bool {
        path == "/" || matches!(self.names.get(path), Some(Name::Folder))
    }

    /// Returns the file at `path`, if there is one.
    pub fn file(&self, path: &str) -> Option<&File> {
        match self.names.get(path)? {
            Name::File(file) => Some(file),
            Name::Folder => None,
        }
    }

    /// Returns the metadata of a chunk, or the default for an unknown handle.
    pub fn chunk(&self, handle: Handle) -> ChunkMeta {
        usize::try_from(handle).ok().and_then(|it| self.chunks.get(it)).copied().unwrap_or_default()
    }

    /// Returns the entry at `path` and all its descendants.
    pub fn below<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a Arc<str>, &'a Name)> {
        let prefix = inside(path);
        let from = (Included(Arc::from(prefix.as_str())), Unbounded);
        let own = self.names.get_key_value(path);
        own.into_iter().chain(self.names.range(from).take_while(move |(name, _)| name.starts_with(&prefix)))
    }

    /// Returns the names in a directory, in lexicographic order.
    pub fn list(&self, path: &str) -> Result<Vec<Arc<str>>, Reason> {
        if !self.is_folder(path) {
            return Err(Reason::Missing);
        }
        let prefix = inside(path);
        let (mut found, mut from) = (Vec::new(), Included(Arc::from(prefix.as_str())));
        while let Some((name, _)) = self.names.range((from, Unbounded)).next()
            && let Some(rest) = name.strip_prefix(&prefix)
        {
            from = match rest.split_once('/') {
                None => {
                    found.push(rest.into());
                    Excluded(name.clone())
                }
                Some((folder, _)) => Included(format!("{prefix}{folder}0").into()), // '0' follows '/' in ASCII
            };
        }
        Ok(found)
    }

    /// Checks whether `verb` would succeed in the current namespace, and otherwise returns the reason.
    pub fn check(&self, verb: &Verb) -> Result<(), Reason> {
        let can_create = |path: &str| match () {
            () if self.exists(path) => Err(Reason::Exists),
            () if !self.is_folder(parent(path)) => Err(Reason::NoParent),
            () => Ok(()),
        };
        match verb {
            Verb::List { path } => self.list(path).map(drop),
            Verb::Create { path } | Verb::Mkdir { path } => can_create(path),
            Verb::Delete { path } if !self.exists(path) => Err(Reason::Missing),
            Verb::Delete { path } if path.as_ref() == "/" || self.below(path).nth(1).is_some() => {
                Err(Reason::NotEmpty)
            }
            Verb::Delete { .. } => Ok(()),
            Verb::Undelete { path } if !self.trash.iter().any(|it| it.path == *path) => Err(Reason::Missing),
            Verb::Undelete { path } => can_create(path),
            Verb::Rename { path, .. } | Verb::Snapshot { path, .. } if !self.exists(path) => {
                Err(Reason::Missing)
            }
            Verb::Rename { path, to } if to.starts_with(&inside(path)) => Err(Reason::NoParent),
            Verb::Rename { to, .. } | Verb::Snapshot { to, .. } => can_create(to),
        }
    }

    /// Returns `true` if the client request has already been executed.
    pub fn has_done(&self, session: &Session) -> bool {
        matches!(self.answered.recall(session, Memory::All), Some(Once::Answer(()) | Once::Superseded))
    }

    /// Executes an operation of a replicated log.
    pub(super) fn execute(&mut self, op: &Op) -> Answer {
        let Op::Files(record) = op else { return self.query(op) };
        self.apply(record);
        Answer::Done
    }

    /// Refuses all queries: the master reads its replica of the metadata directly.
    pub(super) fn query(&self, _: &Op) -> Answer {
        Answer::Refused(Refusal::Unsupported)
    }

    /// Applies a record of the operation log.
    pub fn apply(&mut self, record: &Record) {
        match record {
            Record::Change(change) => {
                self.apply_verb(&change.verb, change.at);
                self.answered.once(0, &change.session, Memory::All, || ());
            }
            Record::Chunk { path, file } => {
                let handle = self.add_chunk(ChunkMeta { live: 1, ..ChunkMeta::default() });
                if let Some(file) = self.file_mut(path, *file) {
                    file.chunks.push(handle);
                }
            }
            Record::Copy { path, file, index } => self.unshare(path, *file, *index),
            Record::Tried { handle, version } => {
                self.change(*handle, |it| it.tried = it.tried.max(*version));
            }
            Record::Led { handle, version, holder } => {
                let tried = |it: &ChunkMeta| it.tried.max(*version);
                self.change(*handle, |it| (it.version, it.tried, it.holder) = (*version, tried(it), *holder));
                if let Some(old) = self.copies.remove(handle) {
                    self.change(old, |it| it.live -= 1);
                }
            }
            Record::Purge { file } => {
                let gone: Vec<Trashed> = self.trash.extract_if(.., |it| it.file.id == *file).collect();
                gone.iter()
                    .for_each(|it| self.update_references(&it.file.chunks, |chunk| chunk.trashed -= 1));
            }
            Record::Install { files } => files.iter().for_each(|(path, chunks)| self.install(path, *chunks)),
        }
    }

    fn apply_verb(&mut self, verb: &Verb, at: Reading) {
        match verb {
            Verb::List { .. } => {}
            Verb::Create { path } => {
                let file = self.new_file(Chunked::default());
                self.names.insert(path.clone(), Name::File(file));
            }
            Verb::Mkdir { path } => drop(self.names.insert(path.clone(), Name::Folder)),
            Verb::Delete { path } => {
                if let Some(Name::File(file)) = self.names.remove(path) {
                    self.update_references(&file.chunks, |it| {
                        (it.live, it.trashed) = (it.live - 1, it.trashed + 1)
                    });
                    self.trash.push(Trashed { path: path.clone(), at, file });
                }
            }
            Verb::Undelete { path } => {
                let Some(last) = self.trash.iter().rposition(|it| it.path == *path) else { return };
                let file = self.trash.remove(last).file;
                self.update_references(&file.chunks, |it| {
                    (it.live, it.trashed) = (it.live + 1, it.trashed - 1)
                });
                self.names.insert(path.clone(), Name::File(file));
            }
            Verb::Rename { path, to } => {
                let names: Vec<Arc<str>> = self.below(path).map(|(name, _)| name.clone()).collect();
                for name in names {
                    if let Some(it) = self.names.remove(&name) {
                        self.names.insert(moved(&name, path, to), it);
                    }
                }
            }
            Verb::Snapshot { path, to } => {
                let all: Vec<_> = self.below(path).map(|(name, it)| (name.clone(), it.clone())).collect();
                if path.as_ref() == "/" {
                    self.names.insert(to.clone(), Name::Folder);
                }
                for (name, it) in all {
                    let copy = match it {
                        Name::Folder => Name::Folder,
                        Name::File(file) => {
                            self.update_references(&file.chunks, |it| it.live += 1);
                            Name::File(self.new_file(file.chunks))
                        }
                    };
                    self.names.insert(moved(&name, path, to), copy);
                }
            }
        }
    }

    fn new_file(&mut self, chunks: Chunked<Handle>) -> File {
        self.files += 1;
        File { id: self.files, chunks }
    }

    fn add_chunk(&mut self, chunk: ChunkMeta) -> Handle {
        self.chunks.push(chunk);
        self.chunks.len() as Handle - 1
    }

    /// Returns the file at `path`, unless the file with this `id` has been renamed or deleted.
    fn file_mut(&mut self, path: &str, id: u64) -> Option<&mut File> {
        match self.names.get_mut(path)? {
            Name::File(file) if file.id == id => Some(file),
            _ => None,
        }
    }

    fn change(&mut self, handle: Handle, change: impl FnOnce(&mut ChunkMeta)) {
        if let Some(chunk) = self.chunks.get_mut(handle as usize) {
            change(chunk);
        }
    }

    /// Updates the reference counts of `chunks` with `change`, and cancels pending copies of chunks that
    /// become unreferenced.
    fn update_references(&mut self, chunks: &Chunked<Handle>, change: impl Fn(&mut ChunkMeta)) {
        for handle in chunks.iter() {
            self.change(*handle, &change);
            if !self.chunk(*handle).is_needed()
                && let Some(old) = self.copies.remove(handle)
            {
                self.change(old, |it| it.live -= 1); // the pending copy held a reference
            }
        }
    }

    /// Replaces the shared chunk at `index` of a file with a new private chunk (copy-on-write).
    fn unshare(&mut self, path: &str, file: u64, index: u64) {
        let own = self.add_chunk(ChunkMeta { live: 1, ..ChunkMeta::default() });
        let chunk = self.file_mut(path, file).and_then(|it| it.chunks.get_mut(index as usize));
        let Some(old) = chunk.map(|it| std::mem::replace(it, own)) else { return };
        if self.chunk(old).version > 0 {
            self.copies.insert(own, old);
            return;
        }
        // The old chunk was never written: it is empty, or is itself a pending copy of another chunk.
        self.change(old, |it| it.live -= 1);
        if let Some(source) = self.copies.get(&old).copied() {
            self.change(source, |it| it.live += 1);
            self.copies.insert(own, source);
        }
    }

    /// Creates a file of `chunks` full chunks, and any missing ancestor directories.
    fn install(&mut self, path: &Arc<str>, chunks: u64) {
        let mut ancestor = parent(path);
        while ancestor != "/" && !self.exists(ancestor) {
            self.names.insert(ancestor.into(), Name::Folder);
            ancestor = parent(ancestor);
        }
        let written = ChunkMeta { tried: 1, version: 1, live: 1, trashed: 0, holder: None };
        let mut handles = Chunked::default();
        (0..chunks).for_each(|_| handles.push(self.add_chunk(written)));
        let file = self.new_file(handles);
        self.names.insert(path.clone(), Name::File(file));
    }
}

/// Returns the new path of `name` after its ancestor `from` was renamed to `to`.
fn moved(name: &str, from: &str, to: &str) -> Arc<str> {
    let rest = if from == "/" { name } else { &name[from.len()..] };
    format!("{to}{rest}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn perform(names: &mut Names, seq: u64, verb: Verb) -> Result<(), Reason> {
        names.check(&verb)?;
        let session = Session { client: NodeId(9), lane: 0, seq };
        names.apply(&Record::Change(Arc::new(Change { session, verb, at: 0 })));
        assert!(names.has_done(&session));
        Ok(())
    }

    /// The paper's bound: less than 64 bytes of metadata per chunk, here including four replica locations.
    #[test]
    fn chunk_metadata_is_smaller_than_64_bytes() {
        assert!(size_of::<ChunkMeta>() + size_of::<smallvec::SmallVec<[NodeId; 4]>>() < 64);
    }

    #[test]
    fn list_returns_only_direct_children() {
        let mut names = Names::default();
        for (seq, path) in ["/a", "/a-b", "/a/x", "/a/x/y", "/b", "/a/z"].into_iter().enumerate() {
            perform(&mut names, seq as u64 + 1, Verb::Mkdir { path: path.into() }).unwrap();
        }
        let list = |path: &str| names.list(path).map(|it| it.join(" "));
        assert_eq!(list("/").unwrap(), "a a-b b");
        assert_eq!(list("/a").unwrap(), "x z");
        assert_eq!(list("/a/x").unwrap(), "y");
        assert_eq!(list("/a-b").unwrap(), "");
        assert_eq!(list("/c"), Err(Reason::Missing));
        assert_eq!(names.below("/a").count(), 4);
    }

    #[test]
    fn rename_moves_descendants_and_rejects_a_move_into_itself() {
        let mut names = Names::default();
        perform(&mut names, 1, Verb::Mkdir { path: "/a".into() }).unwrap();
        perform(&mut names, 2, Verb::Create { path: "/a/f".into() }).unwrap();
        let into_itself = Verb::Rename { path: "/a".into(), to: "/a/b".into() };
        assert_eq!(perform(&mut names, 3, into_itself), Err(Reason::NoParent));
        perform(&mut names, 3, Verb::Rename { path: "/a".into(), to: "/b".into() }).unwrap();
        perform(&mut names, 4, Verb::Snapshot { path: "/".into(), to: "/all".into() }).unwrap();
        assert_eq!(
            names.names.keys().map(|it| &**it).collect::<Vec<_>>(),
            ["/all", "/all/b", "/all/b/f", "/b", "/b/f"]
        );
    }

    #[test]
    fn a_chunk_is_needed_while_a_file_references_it() {
        let mut names = Names::default();
        let path: Arc<str> = "/f".into();
        names.apply(&Record::Install { files: vec![(path.clone(), 2)] });
        perform(&mut names, 1, Verb::Snapshot { path: path.clone(), to: "/s".into() }).unwrap();
        assert!(names.chunk(0).is_shared() && names.chunk(1).is_shared());
        let file = names.file(&path).unwrap().id;
        names.apply(&Record::Copy { path: path.clone(), file, index: 1 });
        assert!(names.chunk(1).is_shared(), "the source stays shared until the copy is complete");
        names.apply(&Record::Led { handle: 2, version: 1, holder: None });
        assert!(!names.chunk(1).is_shared());
        assert_eq!(names.file(&path).unwrap().chunks.iter().copied().collect::<Vec<_>>(), [0, 2]);
        names.apply(&Record::Copy { path: "/s".into(), file: names.file("/s").unwrap().id, index: 0 });
        perform(&mut names, 3, Verb::Snapshot { path: "/s".into(), to: "/t".into() }).unwrap();
        names.apply(&Record::Copy { path: "/t".into(), file: names.file("/t").unwrap().id, index: 0 });
        assert_eq!((names.copies[&3], names.copies[&4]), (0, 0), "a copy of a pending copy");
        names.apply(&Record::Led { handle: 3, version: 1, holder: None });
        names.apply(&Record::Led { handle: 4, version: 1, holder: None });
        assert_eq!([0, 3, 4].map(|it| names.chunk(it).live), [1, 1, 1]);
        perform(&mut names, 4, Verb::Delete { path: path.clone() }).unwrap();
        names.apply(&Record::Purge { file });
        assert_eq!([0, 1, 2].map(|it| names.chunk(it).is_needed()), [false, true, false]);
    }
}
