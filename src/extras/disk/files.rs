//! The table of a disk's files, which follows them through renames and notices the writes of C code in Python hosts.
use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::contents::{Contents, Image};
use crate::names::{NameChange, Removed};
use crate::real::{Identity, RealFile, identify, identity_at, walk};

/// The length of the start of a file in which databases keep their header.
const HEAD_BYTES: u64 = 100;

/// The number of a file. Unlike an inode, it is never used again.
pub type FileId = u64;

/// The state in which Python has left a file. It sets a simulated time, which any other write replaces by the real one.
#[derive(PartialEq)]
pub struct Seal {
    size: u64,
    modified: SystemTime,
    /// Only for Windows, which may set the time late.
    head: Vec<u8>,
}

impl Seal {
    pub fn of(path: &Path) -> Option<Self> {
        let metadata = fs::metadata(path).ok()?;
        let size = metadata.len();
        let head = if cfg!(windows) {
            RealFile::reading(path).ok()?.read(0..size.min(HEAD_BYTES)).ok()?
        } else {
            vec![]
        };
        Some(Self { size, modified: metadata.modified().ok()?, head })
    }
}

#[derive(Default)]
pub struct File {
    /// The last known name.
    pub path: PathBuf,
    identity: Identity,
    /// Tells the file from a later one with its inode.
    birth: Option<SystemTime>,
    pub contents: Contents,
    /// The serial numbers of its creation and of its last change, or 0.
    pub creation: u64,
    pub last_change: u64,
    pub is_changed_by_python: bool,
    /// The size up to which the file can grow without free space, because of `fallocate`.
    pub reserved: u64,
    pub seal: Option<Seal>,
    /// Whether code whose calls cannot be seen has created or written it.
    pub is_foreign: bool,
    /// The number of its removed names that a crash could restore.
    pub removals: u32,
    /// Its state when it lost its last name.
    pub remains: Option<Box<(Image, Metadata)>>,
}

impl File {
    /// Lets the contents count as durable if unseen code has changed them, since that may have synced them too.
    pub fn check_seal(&mut self, path: &Path) {
        if self.seal.is_some() && self.seal != Seal::of(path) {
            (self.contents, self.seal, self.is_foreign) = (Contents::default(), None, true);
        }
    }
}

/// Returns the time of a file's creation. Other systems change it with the name or the modification time.
fn birth_of(metadata: &Metadata) -> Option<SystemTime> {
    metadata.created().ok().filter(|_| cfg!(target_os = "linux"))
}

#[derive(Default)]
pub struct Files {
    /// The real folders of the disk, each with the name under which programs know it.
    pub folders: Vec<(PathBuf, String)>,
    pub all: BTreeMap<FileId, File>,
    /// The files that have not lost their last name.
    pub ids: BTreeMap<Identity, FileId>,
    last_id: FileId,
}

impl Files {
    pub fn contains(&self, path: &Path) -> bool {
        self.folders.iter().any(|(folder, _)| path.starts_with(folder))
    }

    /// Returns the name under which programs know a real path.
    pub fn shown(&self, path: &Path) -> String {
        let inside =
            self.folders.iter().rev().find_map(|(real, shown)| Some((shown, path.strip_prefix(real).ok()?)));
        let Some((folder, rest)) = inside else { return String::new() };
        let name = folder.clone() + &rest.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/");
        if name.is_empty() { ".".into() } else { name }
    }

    /// Returns all regular files, in the order of their names.
    pub fn walk(&self) -> BTreeMap<PathBuf, Identity> {
        let mut found = BTreeMap::new();
        for (folder, _) in &self.folders {
            if !folder.is_symlink() && !folder.parent().is_some_and(|parent| self.contains(parent)) {
                walk(folder, &mut found);
            }
        }
        found
    }

    pub fn get(&mut self, id: FileId) -> &mut File {
        self.all.entry(id).or_default()
    }

    /// Returns the number of a regular file on the disk. One that is not known counts as foreign.
    pub fn track(&mut self, path: &Path, metadata: &Metadata) -> Option<FileId> {
        let (identity, birth) = (identify(path, metadata).ok()?.0, birth_of(metadata));
        let known = self.ids.get(&identity).copied().filter(|&id| self.get(id).birth == birth);
        if !metadata.is_file() || !self.contains(path) {
            self.forget(identity);
            return None;
        }
        let id = known.unwrap_or_else(|| {
            self.forget(identity);
            self.last_id += 1;
            self.all.insert(self.last_id, File { identity, birth, is_foreign: true, ..File::default() });
            self.ids.insert(identity, self.last_id);
            self.last_id
        });
        self.get(id).path = path.into();
        Some(id)
    }

    pub fn track_path(&mut self, path: &Path) -> Option<FileId> {
        self.track(path, &fs::symlink_metadata(path).ok().filter(Metadata::is_file)?)
    }

    /// Notes that an inode no longer belongs to the file that had it.
    pub fn forget(&mut self, identity: Identity) {
        if let Some(id) = self.ids.remove(&identity)
            && self.get(id).removals == 0
        {
            self.all.remove(&id);
        }
    }

    /// Notes that a file has got a new inode, which has this name.
    pub fn rebind(&mut self, id: FileId, path: &Path) -> std::io::Result<Identity> {
        let metadata = fs::metadata(path)?;
        let (old, identity) = (self.get(id).identity, identify(path, &metadata)?.0);
        if self.has_inode(id) {
            self.ids.remove(&old);
        }
        self.forget(identity);
        self.ids.insert(identity, id);
        let file = self.get(id);
        (file.identity, file.birth, file.path) = (identity, birth_of(&metadata), path.into());
        Ok(identity)
    }

    fn has_inode(&self, id: FileId) -> bool {
        self.all.get(&id).is_some_and(|file| self.ids.get(&file.identity) == Some(&id))
    }

    /// Returns a name of a file, if it has one.
    pub fn locate(&mut self, id: FileId) -> Option<PathBuf> {
        let file = self.all.get(&id).filter(|_| self.has_inode(id))?;
        if identity_at(&file.path) != Some(file.identity) {
            self.get(id).path = self.walk().into_iter().find(|(_, identity)| *identity == file.identity)?.0;
        }
        Some(self.get(id).path.clone())
    }

    /// Drops the file that a change has removed, unless it has a name or may get one again.
    pub fn release(&mut self, change: &NameChange) {
        if let Some(Removed::File(id)) = change.removed {
            self.get(id).removals -= 1;
            if self.get(id).removals == 0 && !self.has_inode(id) {
                self.all.remove(&id);
            }
        }
    }
}
