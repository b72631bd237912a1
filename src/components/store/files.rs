//! What the master of a file system remembers: names, which chunks a file consists of, and their versions. Not where they are.
//!
//! It is a state machine that is fed with the records of the log, so whoever has the log has it too.
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, Reading, SortedMap};

use super::{Answer, Op, Refusal};
use crate::answered::{Answered, Memory, Once, Session};
use crate::locks::Mode;

/// The name of a chunk, never given twice: its place in the master's table.
pub type Handle = u64;

/// Something to do with names, or to know of them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[allow(missing_docs)] // a path is a path
pub enum Verb {
    /// Make an empty file.
    Create { path: Arc<str> },
    /// Make an empty folder.
    Mkdir { path: Arc<str> },
    /// Say what is in a folder.
    List { path: Arc<str> },
    /// Put a file in the trash, or remove an empty folder.
    Delete { path: Arc<str> },
    /// Take a file out of the trash: the one that was deleted last.
    Undelete { path: Arc<str> },
    /// Give a file or a folder another name.
    Rename { path: Arc<str>, to: Arc<str> },
    /// Copy a file or a folder as it is now.
    Snapshot { path: Arc<str>, to: Arc<str> },
}

/// Why something cannot be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The name is taken.
    Exists,
    /// There is no such file, or no such folder.
    Missing,
    /// There is no folder that it could be in.
    NoParent,
    /// The folder has something in it.
    NotEmpty,
    /// The record has more bytes than one may have.
    TooLarge,
    /// A whole chunk before it would be missing.
    Gap,
    /// Nobody who has it answers.
    Unavailable,
}

/// Something that has happened to names or chunks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Record {
    /// A client had names changed.
    Change(Arc<Change>),
    /// A file has one more chunk.
    Chunk {
        /// What it is called.
        path: Arc<str>,
        /// Its number.
        file: u64,
    },
    /// A file has a chunk of its own where it shared one.
    Copy {
        /// What it is called.
        path: Arc<str>,
        /// Its number.
        file: u64,
        /// The number of the chunk in the file.
        index: u64,
    },
    /// Servers are asked to have a version of a chunk.
    Tried {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
    },
    /// A version counts from now on.
    Led {
        /// The chunk.
        handle: Handle,
        /// The version.
        version: u32,
        /// Who has a lease under it; none: nobody may write.
        holder: Option<NodeId>,
    },
    /// A deleted file is gone for good.
    Purge {
        /// Its number.
        file: u64,
    },
    /// Files are there, with so many chunks.
    Install {
        /// They.
        files: Vec<(Arc<str>, u64)>,
    },
}

/// A change of names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Change {
    /// Who wanted it.
    pub session: Session,
    /// What.
    pub verb: Verb,
    /// When, on the master's clock.
    pub at: Reading,
}

/// What a name stands for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Name {
    /// A folder.
    Folder,
    /// A file.
    File(File),
}

/// A file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct File {
    /// Its number, whatever it is called.
    pub id: u64,
    /// What it consists of.
    pub chunks: Chunked<Handle>,
}

/// A file that was deleted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Trashed {
    /// What it was called.
    pub path: Arc<str>,
    /// When it was deleted, on the master's clock.
    pub at: Reading,
    file: File,
}

/// What is remembered of a chunk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Known {
    /// The latest version that any server was asked to have.
    pub tried: u32,
    /// The latest under which anybody may have written; 0: it has never been written to.
    pub version: u32,
    /// How many files it is a part of.
    pub live: u32,
    /// How many files in the trash.
    pub trashed: u32,
    /// Who got a lease together with the version; none: nobody can write under it.
    pub holder: Option<NodeId>,
}

impl Known {
    /// Whether somebody still needs it.
    pub fn is_needed(&self) -> bool {
        self.live > 0 || self.trashed > 0
    }
    /// Whether nobody can write to it, nor was any server asked to have another version.
    pub fn is_settled(&self) -> bool {
        self.holder.is_none() && self.tried == self.version
    }
    /// Whether it may not be written to, since it is a part of several files.
    pub fn is_shared(&self) -> bool {
        self.live + self.trashed > 1
    }
}

/// All of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Names {
    /// Everything that has a name, but the root.
    pub names: SortedMap<Arc<str>, Name>,
    /// Files that were deleted, oldest first.
    pub trash: Vec<Trashed>,
    /// Every chunk, by its handle.
    pub chunks: Chunked<Known>,
    /// Chunks that are to be copies of others, until they are.
    pub copies: SortedMap<Handle, Handle>,
    /// How many files there have been.
    files: u64,
    /// What was done for whom.
    answered: Answered<()>,
}

impl Trashed {
    /// The number of the file.
    pub fn id(&self) -> u64 {
        self.file.id
    }
}

impl Verb {
    /// What it is about, and what that is called then.
    pub fn names(&self) -> (&Arc<str>, Option<&Arc<str>>) {
        match self.paths().0[..] {
            [path, to] => (path, Some(to)),
            ref paths => (paths[0], None),
        }
    }

    /// The paths it is about, and whether it changes them.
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

    /// The locks that it takes, in order.
    pub fn locks(&self) -> Vec<(Arc<str>, Mode)> {
        let (paths, mode) = self.paths();
        locks(&paths, mode)
    }
}

/// The locks of whoever wants some paths: their folders to read, they themselves so. By level, then by the alphabet.
pub fn locks(paths: &[&Arc<str>], mode: Mode) -> Vec<(Arc<str>, Mode)> {
    let mut all = SortedMap::<(usize, Arc<str>), Mode>::new();
    let level = |path: &str| if path == "/" { 0 } else { path.matches('/').count() };
    for path in paths {
        let mut above = parent(path);
        while above != "/" {
            all.entry((level(above), above.into())).or_insert(Mode::Shared);
            above = parent(above);
        }
        let own = all.entry((level(path), (*path).clone())).or_insert(mode);
        *own = mode.max(*own);
    }
    all.into_iter().map(|((_, path), mode)| (path, mode)).collect()
}

/// The folder that a path is in.
fn parent(path: &str) -> &str {
    match path.rfind('/') {
        None | Some(0) => "/",
        Some(slash) => &path[..slash],
    }
}

/// What everything in a folder begins with.
fn inside(folder: &str) -> String {
    if folder == "/" { folder.to_owned() } else { format!("{folder}/") }
}

impl Names {
    /// Whether there is something of this name.
    fn has(&self, path: &str) -> bool {
        path == "/" || self.names.contains_key(path)
    }

    fn is_folder(&self, path: &str) -> bool {
        path == "/" || matches!(self.names.get(path), Some(Name::Folder))
    }

    /// A file.
    pub fn file(&self, path: &str) -> Option<&File> {
        match self.names.get(path)? {
            Name::File(file) => Some(file),
            Name::Folder => None,
        }
    }

    /// What is remembered of a chunk.
    pub fn chunk(&self, handle: Handle) -> Known {
        usize::try_from(handle).ok().and_then(|it| self.chunks.get(it)).copied().unwrap_or_default()
    }

    /// Everything of this name and below it.
    pub fn below<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a Arc<str>, &'a Name)> {
        let prefix = inside(path);
        let from = (Included(Arc::from(prefix.as_str())), Unbounded);
        let own = self.names.get_key_value(path);
        own.into_iter().chain(self.names.range(from).take_while(move |(name, _)| name.starts_with(&prefix)))
    }

    /// What is in a folder, by the alphabet.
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
                Some((folder, _)) => Included(format!("{prefix}{folder}0").into()), // 0 comes after /
            };
        }
        Ok(found)
    }

    /// Whether something can be done now.
    pub fn check(&self, verb: &Verb) -> Result<(), Reason> {
        let fits = |path: &str| match () {
            () if self.has(path) => Err(Reason::Exists),
            () if !self.is_folder(parent(path)) => Err(Reason::NoParent),
            () => Ok(()),
        };
        match verb {
            Verb::List { path } => self.list(path).map(drop),
            Verb::Create { path } | Verb::Mkdir { path } => fits(path),
            Verb::Delete { path } if !self.has(path) => Err(Reason::Missing),
            Verb::Delete { path } if path.as_ref() == "/" || self.below(path).nth(1).is_some() => {
                Err(Reason::NotEmpty)
            }
            Verb::Delete { .. } => Ok(()),
            Verb::Undelete { path } if !self.trash.iter().any(|it| it.path == *path) => Err(Reason::Missing),
            Verb::Undelete { path } => fits(path),
            Verb::Rename { path, .. } | Verb::Snapshot { path, .. } if !self.has(path) => {
                Err(Reason::Missing)
            }
            Verb::Rename { path, to } if to.starts_with(&inside(path)) => Err(Reason::NoParent),
            Verb::Rename { to, .. } | Verb::Snapshot { to, .. } => fits(to),
        }
    }

    /// Whether a request was carried out before.
    pub fn has_done(&self, session: &Session) -> bool {
        matches!(self.answered.recall(session, Memory::All), Some(Once::Answer(()) | Once::Superseded))
    }

    /// Carries out one operation, where a replicated log drives it.
    pub(super) fn execute(&mut self, op: &Op) -> Answer {
        let Op::Files(record) = op else { return self.query(op) };
        self.apply(record);
        Answer::Done
    }

    /// Nobody reads it by an operation: whoever has a replica looks there.
    pub(super) fn query(&self, _: &Op) -> Answer {
        Answer::Refused(Refusal::Unsupported)
    }

    /// Carries out a record of the log.
    pub fn apply(&mut self, record: &Record) {
        match record {
            Record::Change(change) => {
                self.carry_out(&change.verb, change.at);
                self.answered.once(0, &change.session, Memory::All, || ());
            }
            Record::Chunk { path, file } => {
                let handle = self.add(Known { live: 1, ..Known::default() });
                if let Some(file) = self.file_mut(path, *file) {
                    file.chunks.push(handle);
                }
            }
            Record::Copy { path, file, index } => self.part(path, *file, *index),
            Record::Tried { handle, version } => {
                self.change(*handle, |it| it.tried = it.tried.max(*version));
            }
            Record::Led { handle, version, holder } => {
                let tried = |it: &Known| it.tried.max(*version);
                self.change(*handle, |it| (it.version, it.tried, it.holder) = (*version, tried(it), *holder));
                if let Some(old) = self.copies.remove(handle) {
                    self.change(old, |it| it.live -= 1);
                }
            }
            Record::Purge { file } => {
                let gone: Vec<Trashed> = self.trash.extract_if(.., |it| it.file.id == *file).collect();
                gone.iter().for_each(|it| self.count(&it.file.chunks, |chunk| chunk.trashed -= 1));
            }
            Record::Install { files } => files.iter().for_each(|(path, chunks)| self.install(path, *chunks)),
        }
    }

    fn carry_out(&mut self, verb: &Verb, at: Reading) {
        match verb {
            Verb::List { .. } => {}
            Verb::Create { path } => {
                let file = self.new_file(Chunked::default());
                self.names.insert(path.clone(), Name::File(file));
            }
            Verb::Mkdir { path } => drop(self.names.insert(path.clone(), Name::Folder)),
            Verb::Delete { path } => {
                if let Some(Name::File(file)) = self.names.remove(path) {
                    self.count(&file.chunks, |it| (it.live, it.trashed) = (it.live - 1, it.trashed + 1));
                    self.trash.push(Trashed { path: path.clone(), at, file });
                }
            }
            Verb::Undelete { path } => {
                let Some(last) = self.trash.iter().rposition(|it| it.path == *path) else { return };
                let file = self.trash.remove(last).file;
                self.count(&file.chunks, |it| (it.live, it.trashed) = (it.live + 1, it.trashed - 1));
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
                            self.count(&file.chunks, |it| it.live += 1);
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

    fn add(&mut self, chunk: Known) -> Handle {
        self.chunks.push(chunk);
        self.chunks.len() as Handle - 1
    }

    /// A file, unless it is called otherwise by now.
    fn file_mut(&mut self, path: &str, id: u64) -> Option<&mut File> {
        match self.names.get_mut(path)? {
            Name::File(file) if file.id == id => Some(file),
            _ => None,
        }
    }

    fn change(&mut self, handle: Handle, change: impl FnOnce(&mut Known)) {
        if let Some(chunk) = self.chunks.get_mut(handle as usize) {
            change(chunk);
        }
    }

    /// The files that chunks are a part of are others.
    fn count(&mut self, chunks: &Chunked<Handle>, change: impl Fn(&mut Known)) {
        for handle in chunks.iter() {
            self.change(*handle, &change);
            if !self.chunk(*handle).is_needed()
                && let Some(old) = self.copies.remove(handle)
            {
                self.change(old, |it| it.live -= 1); // the copy is not wanted any more
            }
        }
    }

    /// A file gets a chunk of its own in the place of one that it shares.
    fn part(&mut self, path: &str, file: u64, index: u64) {
        let own = self.add(Known { live: 1, ..Known::default() });
        let chunk = self.file_mut(path, file).and_then(|it| it.chunks.get_mut(index as usize));
        let Some(old) = chunk.map(|it| std::mem::replace(it, own)) else { return };
        if self.chunk(old).version > 0 {
            self.copies.insert(own, old);
            return;
        }
        // Nobody has written to that one: it is nothing, or still what it is to be a copy of.
        self.change(old, |it| it.live -= 1);
        if let Some(source) = self.copies.get(&old).copied() {
            self.change(source, |it| it.live += 1);
            self.copies.insert(own, source);
        }
    }

    /// A file that was written to the last byte, and the folders that it is in.
    fn install(&mut self, path: &Arc<str>, chunks: u64) {
        let mut above = parent(path);
        while above != "/" && !self.has(above) {
            self.names.insert(above.into(), Name::Folder);
            above = parent(above);
        }
        let written = Known { tried: 1, version: 1, live: 1, trashed: 0, holder: None };
        let mut handles = Chunked::default();
        (0..chunks).for_each(|_| handles.push(self.add(written)));
        let file = self.new_file(handles);
        self.names.insert(path.clone(), Name::File(file));
    }
}

/// What something is called when what it is in has moved.
fn moved(name: &str, from: &str, to: &str) -> Arc<str> {
    let rest = if from == "/" { name } else { &name[from.len()..] };
    format!("{to}{rest}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn done(names: &mut Names, seq: u64, verb: Verb) -> Result<(), Reason> {
        names.check(&verb)?;
        let session = Session { client: NodeId(9), lane: 0, seq };
        names.apply(&Record::Change(Arc::new(Change { session, verb, at: 0 })));
        assert!(names.has_done(&session));
        Ok(())
    }

    /// With four places, as the paper has it: less than 64 bytes.
    #[test]
    fn a_chunk_takes_the_master_a_few_bytes() {
        assert!(size_of::<Known>() + size_of::<smallvec::SmallVec<[NodeId; 4]>>() < 64);
    }

    #[test]
    fn folders_list_what_is_in_them_and_not_what_is_below() {
        let mut names = Names::default();
        for (seq, path) in ["/a", "/a-b", "/a/x", "/a/x/y", "/b", "/a/z"].into_iter().enumerate() {
            done(&mut names, seq as u64 + 1, Verb::Mkdir { path: path.into() }).unwrap();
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
    fn what_moves_takes_along_what_is_in_it_and_goes_into_nothing_of_its_own() {
        let mut names = Names::default();
        done(&mut names, 1, Verb::Mkdir { path: "/a".into() }).unwrap();
        done(&mut names, 2, Verb::Create { path: "/a/f".into() }).unwrap();
        let into_itself = Verb::Rename { path: "/a".into(), to: "/a/b".into() };
        assert_eq!(done(&mut names, 3, into_itself), Err(Reason::NoParent));
        done(&mut names, 3, Verb::Rename { path: "/a".into(), to: "/b".into() }).unwrap();
        done(&mut names, 4, Verb::Snapshot { path: "/".into(), to: "/all".into() }).unwrap();
        assert_eq!(
            names.names.keys().map(|it| &**it).collect::<Vec<_>>(),
            ["/all", "/all/b", "/all/b/f", "/b", "/b/f"]
        );
    }

    #[test]
    fn a_chunk_is_needed_as_long_as_a_file_has_it() {
        let mut names = Names::default();
        let path: Arc<str> = "/f".into();
        names.apply(&Record::Install { files: vec![(path.clone(), 2)] });
        done(&mut names, 1, Verb::Snapshot { path: path.clone(), to: "/s".into() }).unwrap();
        assert!(names.chunk(0).is_shared() && names.chunk(1).is_shared());
        let file = names.file(&path).unwrap().id;
        names.apply(&Record::Copy { path: path.clone(), file, index: 1 });
        assert!(names.chunk(1).is_shared(), "as long as the copy is not there");
        names.apply(&Record::Led { handle: 2, version: 1, holder: None });
        assert!(!names.chunk(1).is_shared());
        assert_eq!(names.file(&path).unwrap().chunks.iter().copied().collect::<Vec<_>>(), [0, 2]);
        names.apply(&Record::Copy { path: "/s".into(), file: names.file("/s").unwrap().id, index: 0 });
        done(&mut names, 3, Verb::Snapshot { path: "/s".into(), to: "/t".into() }).unwrap();
        names.apply(&Record::Copy { path: "/t".into(), file: names.file("/t").unwrap().id, index: 0 });
        assert_eq!((names.copies[&3], names.copies[&4]), (0, 0), "a copy of a copy that is not there yet");
        names.apply(&Record::Led { handle: 3, version: 1, holder: None });
        names.apply(&Record::Led { handle: 4, version: 1, holder: None });
        assert_eq!([0, 3, 4].map(|it| names.chunk(it).live), [1, 1, 1]);
        done(&mut names, 4, Verb::Delete { path: path.clone() }).unwrap();
        names.apply(&Record::Purge { file });
        assert_eq!([0, 1, 2].map(|it| names.chunk(it).is_needed()), [false, true, false]);
    }
}
