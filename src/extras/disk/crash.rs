//! Applies a crash to the real files of a disk, and describes what it has lost.
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use distlab_sim::{Purpose, Rng, Time};

use crate::files::{FileId, Seal};
use crate::names::{NameChange, Removed};
use crate::real::{self, RealFile, copy_metadata, permitted};
use crate::{Disk, Guarantees, Horizon, Naming, tearing};

/// The circumstances of a power loss.
pub struct PowerLoss {
    /// The time of the cluster.
    pub now: Time,
    /// The number of the last sync that has survived.
    pub durable: i64,
    /// The seed of a torn crash. Without one, all unsynced contents are lost, and all names stay.
    pub tearing: Option<u64>,
}

impl Disk {
    /// Ends an incarnation that has really run up to the time `reached`, and whose processes are gone.
    pub fn kill(&mut self, reached: Time) -> io::Result<()> {
        for (path, id) in self.named_files() {
            self.files.get(id).check_seal(&path);
            self.record_stores(id)?;
        }
        for change in self.names.take_ahead(reached).iter().rev() {
            let _ = self.undo(change); // C code may have changed the same names
            self.files.release(change);
        }
        let mut paths = BTreeMap::<_, PathBuf>::new();
        for (path, id) in self.named_files() {
            let file = self.files.get(id);
            file.contents.settle(fs::metadata(&path)?.len());
            // Windows replaces no file that is open. The tracer knows the files of commands by their inodes.
            if !cfg!(windows) && (file.is_changed_by_python || file.is_foreign || self.new_inodes.is_none()) {
                self.renew(id, &path, paths.get(&id))?;
            }
            paths.insert(id, path);
        }
        for (id, file) in &mut self.files.all {
            file.contents.mapped = None;
            file.contents.undo_ahead(paths.get(id).map(PathBuf::as_path), reached)?;
        }
        paths.iter().for_each(|(&id, path)| self.reseal(id, path));
        Ok(())
    }

    /// Returns the names of the files that unseen code has written.
    pub fn foreign_files(&mut self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (path, id) in self.named_files() {
            self.files.get(id).check_seal(&path);
            if self.files.get(id).is_foreign {
                names.insert(self.files.shown(&path));
            }
        }
        names
    }

    fn named_files(&mut self) -> Vec<(PathBuf, FileId)> {
        let paths = self.files.walk().into_keys();
        paths.filter_map(|path| self.files.track_path(&path).map(|id| (path, id))).collect()
    }

    /// Returns an unused path beside the disk.
    fn spare_path(&self) -> PathBuf {
        self.files.folders[0].0.with_file_name("spare")
    }

    /// Gives a file a new inode, which frees it from the mappings of a crashed Python program and the locks of its C
    /// code. `renewed` is another name of it that has the new inode already.
    fn renew(&mut self, id: FileId, path: &Path, renewed: Option<&PathBuf>) -> io::Result<()> {
        let (spare, old) = (self.spare_path(), fs::metadata(path)?);
        match renewed {
            Some(other) => fs::hard_link(other, &spare)?,
            None => real::copy(path, &spare).and_then(|()| copy_metadata(&old, &spare))?,
        }
        permitted(&path.with_file_name(""), || fs::rename(&spare, path))?;
        self.rebind(id, path)
    }

    fn rebind(&mut self, id: FileId, path: &Path) -> io::Result<()> {
        let identity = self.files.rebind(id, path)?;
        self.new_inodes.iter_mut().for_each(|inodes| _ = inodes.insert(identity));
        Ok(())
    }

    fn reseal(&mut self, id: FileId, path: &Path) {
        let file = self.files.get(id);
        if file.seal.is_some() || file.is_changed_by_python {
            file.seal = Seal::of(path);
        }
    }

    fn undo(&mut self, change: &NameChange) -> io::Result<()> {
        let path = &change.path;
        match &change.naming {
            Naming::Create | Naming::Import | Naming::Link(_) => permitted(path, || fs::remove_file(path))?,
            Naming::Mkdir => fs::remove_dir(path)?,
            Naming::Rename(source) if source.symlink_metadata().is_ok() => Err(io::ErrorKind::AlreadyExists)?,
            Naming::Rename(source) => fs::rename(path, source)?,
            Naming::Exchange(other) => {
                let spare = &self.spare_path();
                [(path, spare), (other, path), (spare, other)]
                    .iter()
                    .try_for_each(|(from, to)| fs::rename(from, to))?;
            }
            Naming::Remove if change.removed.is_none() => Err(io::ErrorKind::Unsupported)?, // a socket or a pipe
            Naming::Remove => {}
        }
        match &change.removed {
            Some(Removed::Directory(old)) => fs::create_dir(path).and_then(|()| copy_metadata(old, path)),
            Some(Removed::Symlink(target)) => real::symlink(target, path),
            Some(Removed::File(id)) => self.restore(*id, path),
            None => Ok(()),
        }
    }

    /// Undoes the creation of a directory that has durable entries, and returns whether it has.
    fn lose_directory(&self, change: &NameChange) -> bool {
        self.names.guarantees == Guarantees::Posix
            && matches!(change.naming, Naming::Mkdir)
            && !change.path.ancestors().any(Path::is_symlink) // unseen code may have linked to real files
            && fs::remove_dir_all(&change.path).is_ok()
    }

    /// Gives a file a name that it has lost.
    fn restore(&mut self, id: FileId, path: &Path) -> io::Result<()> {
        let Some((image, old)) = self.files.get(id).remains.take().map(|remains| *remains) else {
            return fs::hard_link(self.files.locate(id).ok_or(io::ErrorKind::NotFound)?, path);
        };
        fs::File::create_new(path)?.set_len(image.size)?;
        RealFile::edit(path, |file| file.write_pieces(&image.pages))?;
        self.files.get(id).contents.settle(image.size);
        copy_metadata(&old, path).and_then(|()| self.rebind(id, path))
    }

    /// Applies a power loss after [`kill`](Self::kill). Returns the names of the affected files, each with a noun
    /// phrase for the loss.
    pub fn lose_power(
        &mut self,
        PowerLoss { now, durable, tearing }: PowerLoss,
    ) -> io::Result<Vec<(String, String)>> {
        let mut rng = tearing.map(|seed| Rng::stream(seed, Purpose::Disk, 0, 0));
        self.sweep(Horizon { now, durable, ..Horizon::default() });
        let foreign = self.files.all.values().filter(|file| file.is_foreign && file.path.exists());
        let foreign: BTreeSet<_> = foreign.map(|file| file.path.clone()).collect();
        let mut losses = Vec::new();
        for change in self.names.take_lost(foreign, rng.as_mut()).iter().rev() {
            if self.undo(change).is_ok() || self.lose_directory(change) {
                losses.push(self.describe(change));
            }
        }
        losses.reverse();
        let mut named = BTreeSet::new();
        for (path, id) in self.named_files() {
            named.insert(id);
            self.files.get(id).removals = 0;
            let (contents, guarantees) =
                (std::mem::take(&mut self.files.get(id).contents), self.names.guarantees);
            if !contents.edits.is_empty() || !contents.stale.is_empty() {
                let damage = RealFile::edit(&path, |file| {
                    tearing::lose_unsynced(contents, file, durable, guarantees, rng.as_mut())
                })?;
                let name = self.files.shown(&path);
                losses.extend(damage.describe(&name).map(|text| (name, text)));
                self.reseal(id, &path);
            }
            self.files.get(id).contents.is_new = fs::metadata(&path)?.len() == 0;
        }
        self.files.all.retain(|id, _| named.contains(id));
        self.files.ids.retain(|_, id| named.contains(id));
        Ok(losses)
    }

    fn describe(&self, change: &NameChange) -> (String, String) {
        let name = self.files.shown(&change.path);
        let text = match &change.naming {
            Naming::Create => format!("the creation of {name}"),
            Naming::Mkdir => format!("the creation of the directory {name}"),
            Naming::Link(_) => format!("the link {name}"),
            Naming::Rename(source) => format!("the rename of {} to {name}", self.files.shown(source)),
            Naming::Import => format!("the move of a file to {name}"),
            Naming::Exchange(other) => format!("the exchange of {} and {name}", self.files.shown(other)),
            Naming::Remove => format!("the removal of {name}"),
        };
        (name, text)
    }

    /// Inverts the last byte of the last changed file that is not empty, and describes that as a loss.
    pub fn corrupt(&mut self) -> io::Result<Option<(String, String)>> {
        let files =
            self.named_files().into_iter().map(|(path, id)| (self.files.get(id).last_change, path, id));
        let has_bytes = |path: &Path| path.metadata().is_ok_and(|file| file.len() > 0);
        let Some((1.., path, id)) = files.filter(|(_, path, _)| has_bytes(path)).max() else {
            return Ok(None);
        };
        RealFile::edit(&path, |file| {
            let last = file.size()? - 1;
            file.write(last, &[!file.read(last..last + 1)?[0]])
        })?;
        self.reseal(id, &path);
        let name = self.files.shown(&path);
        Ok(Some((name.clone(), format!("the last byte of {name}, which is inverted"))))
    }
}
