//! The calls that change and sync the files of a host. Each change is announced to its disk first.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::fs;
use std::mem::offset_of;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use distlab_disk::{Change, Naming, SyncTarget, WHOLE_FILE};
use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::{AccessFlags, access};

use super::super::buffers::Buffers;
use super::super::clock::{MICROSECOND, MILLISECOND, NEVER};
use super::super::descriptors::{Identity, Kind, identity_at, identity_of, position_and_flags};
use super::super::paths::last_path;
use super::super::scheduler::{State, Tracer};
use super::super::tracee::{Call, Error, Mapping, Result, file_mappings};
use super::{EventKind, Host, fatal};

const SAVING: &str = "saving the old contents of a file";

/// The most symbolic links that Linux follows in one path.
const MAX_LINKS: usize = 40;

/// Returns a function that converts an error of the disk. It takes time, so that a loop of retries outlasts the fault.
fn refusal<'a>(tracer: &'a mut Tracer, call: &'a Call) -> impl FnOnce(distlab_disk::Error) -> Error + 'a {
    move |error| {
        tracer.park(call.thread, State::OnDisk, tracer.clock.after(MILLISECOND));
        match error {
            distlab_disk::Error::NoSpace => Errno::ENOSPC.into(),
            distlab_disk::Error::Device => Errno::EIO.into(),
            distlab_disk::Error::Stopped => {
                tracer.park(call.thread, State::OnDisk, NEVER);
                Errno::EIO.into()
            }
            distlab_disk::Error::Real(error) => fatal(SAVING)(error),
        }
    }
}

/// Returns the most bytes that a copy can read from the descriptor in argument `index`. The next one has its offset.
fn readable(call: &Call, index: usize) -> Result<u64> {
    let offset = match call.arguments()[index + 1] {
        0 => position_and_flags(call, index)?.0,
        address => call.read_word(address)?,
    };
    let source = fs::metadata(call.descriptor_path(index)).ok().filter(fs::Metadata::is_file);
    Ok(source.map_or(u64::MAX, |source| source.len().saturating_sub(offset)))
}

/// Returns the change that a call makes to a file whose descriptor has this position and these flags.
fn change_of(call: &Call, position: u64, flags: i32) -> Result<Change> {
    let [_, second, third, fourth, fifth, _] = call.arguments();
    let (start, length) = match call.number() {
        SYS_ftruncate => return Ok(Change::Resize(second)),
        SYS_fallocate => {
            return Ok(match second as i32 & !FALLOC_FL_KEEP_SIZE {
                0 => Change::Allocate(third.saturating_add(fourth)),
                FALLOC_FL_ZERO_RANGE => Change::Write(third..third.saturating_add(fourth)),
                FALLOC_FL_PUNCH_HOLE => Change::Erase(third..third.saturating_add(fourth)),
                _ => Change::Erase(third..u64::MAX),
            });
        }
        SYS_sendfile => (position, fourth.min(readable(call, 1)?)),
        SYS_copy_file_range => {
            (if fourth == 0 { position } else { call.read_word(fourth)? }, fifth.min(readable(call, 0)?))
        }
        SYS_pwrite64 | SYS_pwritev => (fourth, Buffers::of(call)?.length()),
        _ => (position, Buffers::of(call)?.length()),
    };
    Ok(if flags & O_APPEND == 0 {
        Change::Write(start..start.saturating_add(length))
    } else {
        Change::Append(length)
    })
}

/// Resolves all of a path but its last part. Returns an empty path if the kernel will reject it.
fn resolved(path: &Path) -> PathBuf {
    let parent = path.parent().and_then(|parent| parent.canonicalize().ok());
    parent.zip(path.file_name()).map(|(parent, name)| parent.join(name)).unwrap_or_default()
}

/// Returns the change that a call with real paths makes to its last one.
fn naming_of(call: &Call) -> Naming {
    // A call of `unlink` or `unlinkat` has only the first path.
    let source = |number| resolved(&last_path(&call.replaced(number, &[])));
    match call.number() {
        SYS_renameat2 if call.arguments()[4] as u32 & RENAME_EXCHANGE != 0 => {
            Naming::Exchange(source(SYS_unlinkat))
        }
        SYS_rename => Naming::Rename(source(SYS_unlink)),
        SYS_renameat | SYS_renameat2 => Naming::Rename(source(SYS_unlinkat)),
        SYS_link => Naming::Link(source(SYS_unlink)),
        SYS_linkat => Naming::Link(source(SYS_unlinkat)),
        SYS_unlink | SYS_unlinkat | SYS_rmdir => Naming::Remove,
        SYS_mkdir | SYS_mkdirat => Naming::Mkdir,
        _ => Naming::Create,
    }
}

/// Returns `true` if the user may write a file, or change the names in a folder.
fn is_writable(path: &Path) -> bool {
    access(path, AccessFlags::W_OK).is_ok()
}

impl Host {
    /// Fails a call that would change a resolved path outside the host's own folders, and reports that.
    fn protect(&mut self, tracer: &Tracer, path: &Path) -> Result<()> {
        if path.starts_with(&self.root) || path.starts_with("/proc") {
            return Ok(());
        }
        self.report_once(tracer.clock.now, EventKind::RealFile, &path.to_string_lossy());
        Err(Errno::EROFS.into())
    }

    /// Protects the contents of the file to which `path` leads. Devices and pipes have none.
    fn protect_contents(&mut self, tracer: &Tracer, path: &Path) -> Result<()> {
        match path.canonicalize() {
            Ok(path) if path.is_file() && is_writable(&path) => self.protect(tracer, &path),
            _ => Ok(()),
        }
    }

    /// Protects a resolved name. A call that fails anyway keeps its own error, since programs probe with such calls.
    fn protect_name(&mut self, tracer: &Tracer, naming: &Naming, path: &Path) -> Result<()> {
        let exists = |path: &Path| path.symlink_metadata().is_ok();
        let (source, has_effect) = match naming {
            Naming::Create | Naming::Mkdir => (None, !exists(path)),
            Naming::Link(source) | Naming::Rename(source) | Naming::Exchange(source) => {
                (Some(source.as_path()), exists(source))
            }
            _ => (None, exists(path)),
        };
        if has_effect && path.parent().is_some_and(is_writable) {
            [path].into_iter().chain(source).try_for_each(|name| self.protect(tracer, name))?;
        }
        Ok(())
    }

    /// Handles a call that changes the permissions, the owner, the times or the extended attributes of a path.
    pub(super) fn change_attributes(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let path = last_path(&tracer.with_real_paths(call)?.unwrap_or(*call));
        let [_, _, _, fourth, fifth, _] = call.arguments();
        let follows = match call.number() {
            SYS_lchown | SYS_lsetxattr | SYS_lremovexattr => false,
            SYS_utimensat | SYS_fchmodat2 => fourth as i32 & AT_SYMLINK_NOFOLLOW == 0,
            SYS_fchownat => fifth as i32 & AT_SYMLINK_NOFOLLOW == 0,
            _ => true,
        };
        let path = if follows { path.canonicalize().unwrap_or_default() } else { resolved(&path) };
        if path.is_file() || path.is_dir() {
            self.protect(tracer, &path)?;
        }
        tracer.on_syscall(call)
    }

    /// Handles a call that opens a file.
    pub(super) fn open_file(&mut self, tracer: &mut Tracer, call: &Call, flags: i32) -> Result<()> {
        if flags & (O_ACCMODE | O_CREAT | O_TRUNC) == 0 {
            return tracer.on_syscall(call);
        }
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        let path = last_path(&real);
        let (is_new, is_unnamed) = (flags & O_CREAT != 0 && !path.exists(), flags & O_TMPFILE == O_TMPFILE);
        if is_new {
            let follow = |link: &PathBuf| Some(link.parent()?.join(link.read_link().ok()?));
            let target = std::iter::successors(Some(path), follow).take(MAX_LINKS).last().unwrap_or_default();
            let target = resolved(&target);
            self.protect_name(tracer, &Naming::Create, &target)?;
            self.disk.lock().before_naming(Naming::Create, target).map_err(refusal(tracer, call))?;
        } else if flags & (O_ACCMODE | O_TRUNC) != 0 {
            self.protect_contents(tracer, &path)?;
            if flags & O_TRUNC != 0 {
                self.before_cut(&path, 0).map_err(refusal(tracer, call))?;
            }
        }
        let result = tracer.open_now(&real, flags)?;
        let link = call.with_argument(0, result as u64).descriptor_path(0);
        if let (Ok(file), Ok(path)) = (fs::metadata(&link), fs::read_link(&link))
            && file.is_file()
        {
            if is_new {
                self.disk.lock().after_naming();
            }
            if is_unnamed {
                self.disk.lock().track_new(&path.with_file_name("(unnamed)"), &file);
            } else if file.nlink() > 0 {
                self.disk.lock().track(&path, &file);
            }
            if (is_new || is_unnamed) && file.len() == 0 {
                tracer.on_file_created(identity_of(&file));
            }
        }
        call.finish(result)
    }

    fn before_cut(&self, path: &Path, length: u64) -> std::result::Result<(), distlab_disk::Error> {
        let Ok((file, path)) = path.canonicalize().and_then(|path| Ok((path.metadata()?, path))) else {
            return Ok(());
        };
        let mut disk = self.disk.lock();
        disk.track(&path, &file)
            .map_or(Ok(()), |file| disk.before_change(file, &path, &Change::Resize(length)))
    }

    pub(super) fn truncate(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        self.protect_contents(tracer, &last_path(&real))?;
        self.before_cut(&last_path(&real), call.arguments()[1]).map_err(refusal(tracer, call))?;
        call.finish(tracer.execute(&real)?)
    }

    /// Handles a call that changes `file`, whose descriptor is argument `index`.
    pub(super) fn change_file(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        index: usize,
        file: Identity,
    ) -> Result<()> {
        let (position, flags) = position_and_flags(call, index)?;
        let change = change_of(call, position, flags)?;
        let range = if let Change::Write(range) = &change { range.clone() } else { WHOLE_FILE };
        self.disk
            .lock()
            .before_change(file, &call.descriptor_path(index), &change)
            .map_err(refusal(tracer, call))?;
        let result = tracer.execute(call)?;
        tracer.on_file_written(call, file);
        if result > 0 && flags & O_DSYNC != 0 {
            self.await_sync(tracer, call, &[SyncTarget::File(file, range)])?;
        }
        Ok(())
    }

    /// Handles `sendfile` to anything but a simulated socket.
    pub(super) fn copy_file(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        match (tracer.kind(call, 0), tracer.kind(call, 1)) {
            (Kind::File(file), Kind::File(_)) => self.change_file(tracer, call, 0, file),
            _ => call.fail(Errno::EINVAL),
        }
    }

    /// Handles a shared mapping of a file. The seccomp filter lets all other mappings pass.
    pub(super) fn map_file(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        match tracer.kind(call, 4) {
            Kind::File(file) if call.arguments()[2] as i32 & PROT_WRITE != 0 => {
                self.disk.lock().map(file, &call.descriptor_path(4)).map_err(fatal(SAVING))
            }
            _ => Ok(()),
        }
    }

    /// Handles a call that creates, replaces or removes a name. The kernel reuses the inodes of deleted files.
    pub(super) fn change_name(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        let (naming, path) = (naming_of(&real), resolved(&last_path(&real)));
        let creates = matches!(naming, Naming::Create | Naming::Mkdir);
        self.protect_name(tracer, &naming, &path)?;
        self.disk.lock().before_naming(naming, path.clone()).map_err(refusal(tracer, call))?;
        let result = tracer.execute(&real)?;
        if result == 0 {
            self.disk.lock().after_naming();
            if creates && let Ok(new) = fs::symlink_metadata(&path) {
                tracer.on_file_created(identity_of(&new));
            }
        }
        tracer.on_name_changed(call).and_then(|()| call.finish(result))
    }

    /// Handles `statfs` and `fstatfs` while the disk is full.
    pub(super) fn statfs_if_full(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let path = match call.number() {
            SYS_fstatfs => call.descriptor_path(0),
            _ => last_path(&tracer.with_real_paths(call)?.unwrap_or(*call)),
        };
        tracer.on_syscall(call)?;
        if path.canonicalize().is_ok_and(|path| self.disk.lock().contains(&path)) {
            call.write(call.arguments()[1].wrapping_add(offset_of!(statfs, f_bfree) as u64), &[0; 16])?; // and f_bavail
        }
        Ok(())
    }

    pub(super) fn sync(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [start, length, flags, ..] = call.arguments();
        let result = tracer.check_sync(call)?;
        tracer.mute_watches(call)?; // the check has ended that, and the disk is about to read the file
        let targets = match call.number() {
            SYS_sync | SYS_syncfs => vec![SyncTarget::All],
            SYS_msync if flags as i32 & MS_SYNC == 0 || length == 0 => return call.finish(result),
            SYS_msync => self.files_mapped_at(call, start..start.saturating_add(length)),
            _ => match tracer.kind(call, 0) {
                Kind::File(file) => vec![SyncTarget::File(file, WHOLE_FILE)],
                _ if call.descriptor_path(0).is_dir() => {
                    vec![SyncTarget::Directory(call.descriptor_path(0).read_link().unwrap_or_default())]
                }
                _ => return call.finish(result), // a block device
            },
        };
        self.await_sync(tracer, call, &targets).and_then(|()| call.finish(result))
    }

    /// Returns the parts of files that `range` maps. The path of a mapping may have been deleted, and on an
    /// overlay file system its inode may not be that of `stat`.
    fn files_mapped_at(&self, call: &Call, range: Range<u64>) -> Vec<SyncTarget> {
        let mut targets = Vec::new();
        for Mapping { addresses, offset, inode, path } in file_mappings(call.thread) {
            let (start, end) = (range.start.max(addresses.start), range.end.min(addresses.end));
            if start < end {
                let file = identity_at(&path).ok().or_else(|| self.disk.lock().with_inode(inode));
                let [start, end] = [start, end].map(|address| address - addresses.start + offset);
                targets.extend(file.map(|file| SyncTarget::File(file, start..end)));
            }
        }
        targets
    }

    fn await_sync(&mut self, tracer: &mut Tracer, call: &Call, targets: &[SyncTarget]) -> Result<()> {
        let number = self.disk.lock().sync(targets).map_err(refusal(tracer, call))?;
        tracer.clock.spend(MICROSECOND); // time must pass in a loop of syncs, even if the disk takes none
        self.running.new_syncs.push((number, tracer.clock.now));
        self.running.syncing.push_back((number, call.thread));
        tracer.park(call.thread, State::OnDisk, NEVER);
        Ok(())
    }
}
