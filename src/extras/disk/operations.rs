//! The operations of programs on a disk: changes of contents, changes of names, and syncs.
use std::fs::{self, Metadata};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use distlab_sim::Probability;

use crate::contents::{Image, size_of_pieces};
use crate::files::{File, FileId, Seal};
use crate::names::{NameChange, Removed, moved};
use crate::real::{Identity, PAGE, identify, identity_at};
use crate::{Change, Disk, Error, Naming, Sync, SyncTarget, WHOLE_FILE, WRITEBACK_BYTES};

/// A change of a name that may still fail.
pub struct Announced {
    change: NameChange,
    /// The inode that loses its last name, and its state.
    freed: Option<Identity>,
    remains: Option<Box<(Image, Metadata)>>,
}

fn whole_pages(range: &Range<u64>) -> Range<u64> {
    range.start / PAGE * PAGE..range.end.div_ceil(PAGE).saturating_mul(PAGE)
}

impl Disk {
    /// Starts to follow the file with a resolved path, if that is on the disk. Returns its identity.
    pub fn track(&mut self, path: &Path, metadata: &Metadata) -> Option<Identity> {
        self.files.track(path, metadata).and_then(|_| Some(identify(path, metadata).ok()?.0))
    }

    /// Like [`track`](Self::track), for a file that a program has just created. It may have no name yet.
    pub fn track_new(&mut self, path: &Path, metadata: &Metadata) -> Option<()> {
        self.files.forget(identify(path, metadata).ok()?.0);
        let id = self.files.track(path, metadata)?;
        let file = self.files.get(id);
        (file.is_foreign, file.contents.is_new) = (false, true);
        file.is_changed_by_python = self.python_time.is_some();
        Some(())
    }

    /// Follows a file that Python has written outside the disk, and has moved to `path`. Only its first `durable`
    /// bytes are synced.
    pub fn adopt(&mut self, path: &Path, durable: u64) -> io::Result<()> {
        let Some(id) = self.files.track_path(path) else { return Ok(()) };
        let (size, stamp) = (fs::metadata(path)?.len(), self.stamp());
        let file = self.changing(id, path);
        file.is_foreign = false;
        file.contents.before_change(
            path,
            durable.min(size),
            &Change::Append(size.saturating_sub(durable)),
            stamp,
        )?;
        self.seal(path);
        Ok(())
    }

    /// Returns `true` if the changes of a file must be announced.
    pub fn tracks(&self, file: Identity) -> bool {
        self.files.ids.contains_key(&file)
    }

    /// Returns the file with this number of an inode, on any device.
    pub fn with_inode(&self, inode: u64) -> Option<Identity> {
        self.files.ids.keys().copied().find(|file| file.1 == inode)
    }

    fn changing(&mut self, id: FileId, path: &Path) -> &mut File {
        self.busy.insert(id);
        let serial = self.stamp().serial;
        let file = self.files.get(id);
        file.check_seal(path);
        (file.last_change, file.is_changed_by_python, file.seal) = (serial, self.python_time.is_some(), None);
        file
    }

    /// Announces a change of `file`, to which `path` leads.
    pub fn before_change(&mut self, file: Identity, path: &Path, change: &Change) -> Result<(), Error> {
        let Some(&id) = self.files.ids.get(&file) else { return Ok(()) };
        let (size, name) = (fs::metadata(path)?.len(), self.files.get(id).path.clone());
        let (range, new_size) = change.effect(size);
        let is_resize = matches!(change, Change::Resize(_));
        let stamp = self.admit(if is_resize { "truncate" } else { "write" }, &name)?;
        let errors = if range.is_empty() { Probability::NEVER } else { self.conditions.write_errors };
        let reserved = self.files.get(id).reserved;
        self.inject(stamp, new_size > size.max(reserved) && !is_resize, errors)?;
        self.files.get(id).reserved = match *change {
            Change::Allocate(end) => reserved.max(end),
            Change::Resize(new) if new <= size => 0, // a truncation frees all blocks beyond the end
            _ => reserved,
        };
        self.growth += self.changing(id, path).contents.before_change(path, size, change, stamp)?;
        Ok(())
    }

    /// Notes the state in which Python leaves a file, so that later writes of C code are noticed.
    pub fn seal(&mut self, path: &Path) {
        let Ok(metadata) = fs::symlink_metadata(path) else { return };
        if let Some(id) = self.files.track(path, &metadata) {
            let file = self.files.get(id);
            file.contents.settle(metadata.len());
            file.seal = Seal::of(path).filter(|_| file.contents.mapped.is_none());
        }
    }

    /// Looks for writes of C code to a file, before Python hides them by setting its time.
    pub fn check_seal(&mut self, path: &Path) {
        if let Some(id) = self.files.track_path(path) {
            self.files.get(id).check_seal(path);
        }
    }

    /// Prepares for stores through memory to `file`, to which `path` leads.
    pub fn map(&mut self, file: Identity, path: &Path) -> io::Result<()> {
        let Some(&id) = self.files.ids.get(&file) else { return Ok(()) };
        let contents = &mut self.changing(id, path).contents;
        if contents.mapped.is_none() {
            let copy = Image::of(path)?;
            contents.settle(copy.size);
            (contents.mapped, contents.is_new) = (Some(copy), false);
        }
        Ok(())
    }

    /// Announces a change of the name `path`. If it succeeds, [`after_naming`](Self::after_naming) must follow.
    pub fn before_naming(&mut self, naming: Naming, path: PathBuf) -> Result<(), Error> {
        self.announced = None;
        let (old, source) = (fs::symlink_metadata(&path).ok(), naming.source());
        let is_same = |source: &Path| {
            source == path || identity_at(source).is_some_and(|file| Some(file) == identity_at(&path))
        };
        let (kind, has_effect) = match &naming {
            Naming::Create => ("create", old.is_none()),
            Naming::Mkdir => ("mkdir", old.is_none()),
            Naming::Link(_) => ("link", old.is_none()),
            Naming::Rename(source) | Naming::Exchange(source) => ("rename", !is_same(source)),
            Naming::Import => ("rename", true),
            Naming::Remove => ("remove", old.is_some()),
        };
        let (is_inside, moves) = (self.contains(&path), source.filter(|_| kind == "rename"));
        let is_source_inside = moves.map_or(is_inside, |source| self.contains(source));
        if !has_effect || !(is_inside || is_source_inside) || !path.parent().is_some_and(Path::is_dir) {
            return Ok(());
        }
        let stamp = self.admit(kind, &path)?;
        self.inject(stamp, old.is_none() && kind != "rename", Probability::NEVER)?;
        let mut is_kept = is_inside != is_source_inside;
        for path in source.into_iter().chain([path.as_path()]) {
            if let Some(id) = self.files.track_path(path) {
                self.files.get(id).check_seal(path);
                is_kept |= self.files.get(id).is_foreign;
            }
        }
        let old = old.filter(|_| is_inside && !matches!(naming, Naming::Exchange(_)));
        let change = NameChange { stamp, naming, path, removed: None, is_kept };
        let mut announced = Announced { change, freed: None, remains: None };
        if let Some(old) = old {
            // Windows cannot read a file that is opened exclusively.
            announced.change.is_kept |= self.save_removed(&mut announced, old).is_err();
        }
        self.announced = Some(announced);
        Ok(())
    }

    /// Saves an object that is about to lose its name. A spare link would be cheaper, but programs count links.
    fn save_removed(&mut self, announced: &mut Announced, old: Metadata) -> io::Result<()> {
        let change = &mut announced.change;
        if old.is_symlink() {
            change.removed = Some(Removed::Symlink(fs::read_link(&change.path)?));
        } else if old.is_dir() {
            change.removed = Some(Removed::Directory(old));
        } else if let Some(id) = self.files.track(&change.path, &old) {
            change.removed = Some(Removed::File(id));
            let (identity, 1) = identify(&change.path, &old)? else { return Ok(()) };
            announced.freed = Some(identity);
            change.is_kept |= old.len() > WRITEBACK_BYTES;
            if !change.is_kept || change.stamp.ahead > 0 {
                self.record_stores(id)?;
                announced.remains = Some(Box::new((Image::of(&change.path)?, old)));
            }
        }
        Ok(())
    }

    /// Logs the change of a name that was announced last.
    pub fn after_naming(&mut self) {
        let Some(Announced { change, freed, remains }) = self.announced.take() else { return };
        if let Some(Removed::File(id)) = change.removed {
            self.growth += remains.as_ref().map_or(0, |remains| size_of_pieces(&remains.0.pages));
            let file = self.files.get(id);
            (file.removals, file.remains) = (file.removals + 1, remains);
            if let Some(identity) = freed {
                file.contents.mapped = None;
                self.files.forget(identity);
            }
        }
        match (&change.naming, fs::symlink_metadata(&change.path)) {
            (Naming::Rename(source), Ok(new)) if new.is_dir() => {
                for file in self.files.all.values_mut() {
                    if let Some(path) = moved(&file.path, source, &change.path) {
                        file.path = path;
                    }
                }
            }
            (naming, Ok(new)) if new.is_file() => {
                if matches!(naming, Naming::Create) {
                    self.track_new(&change.path, &new);
                }
                if let Some(id) = self.files.track(&change.path, &new) {
                    let file = self.files.get(id);
                    if matches!(naming, Naming::Create | Naming::Link(_)) {
                        file.creation = change.stamp.serial;
                    } else if let Some(first) = file.contents.edits.front_mut() {
                        first.is_first = false; // databases create their headers in place
                    }
                }
            }
            _ => {}
        }
        self.names.unsynced.push(change);
    }

    /// Brings the log of a file up to date with the real one.
    pub(crate) fn refresh(&mut self, id: FileId) -> io::Result<()> {
        if let Some(path) = self.files.locate(id) {
            let file = self.files.get(id);
            file.check_seal(&path);
            file.contents.settle(fs::metadata(&path)?.len());
        }
        self.record_stores(id)
    }

    /// Starts a sync, and returns the number under which the simulator must make it.
    pub fn sync(&mut self, targets: &[SyncTarget]) -> Result<i64, Error> {
        let (mut files, mut name) = (Vec::new(), None);
        for target in targets {
            match target {
                SyncTarget::All => files.extend(self.busy.iter().map(|&id| (id, WHOLE_FILE))),
                SyncTarget::Directory(path) => name = self.contains(path).then(|| path.clone()),
                SyncTarget::File(file, range) => {
                    if let Some(&id) = self.files.ids.get(file) {
                        files.push((id, whole_pages(range)));
                        name = Some(self.files.get(id).path.clone());
                    }
                }
            }
        }
        files.iter().try_for_each(|(id, _)| self.refresh(*id))?;
        let stamp = self.admit("sync", name.as_deref().unwrap_or(Path::new("")))?;
        let outcome =
            self.inject(stamp, false, name.map_or(Probability::NEVER, |_| self.conditions.sync_errors));
        let (sync, mut bytes) = (Sync { stamp, number: self.next_number() }, 0);
        for (id, pages) in files {
            let Some(file) = self.files.all.get_mut(&id) else { continue };
            file.contents.retire(self.horizon);
            if outcome.is_err() {
                file.contents.fail_sync(stamp, &pages);
                continue;
            }
            bytes += file.contents.sync(sync, pages);
            if !matches!(targets, [SyncTarget::All]) {
                self.names.sync_file(sync, file.creation);
            }
        }
        outcome?;
        for target in targets {
            match target {
                SyncTarget::All => self.names.sync_all(sync),
                SyncTarget::Directory(path) => self.names.sync_directory(sync, path),
                SyncTarget::File(..) => {}
            }
        }
        self.transfers.push_back((sync.number, bytes));
        Ok(sync.number)
    }
}
