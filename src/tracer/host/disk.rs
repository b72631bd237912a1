//! The calls that change and sync the files of a host. Each change is announced to the undo log first.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc::*;

use super::super::buffers::Buffers;
use super::super::clock::{MICROSECOND, NEVER};
use super::super::descriptors::{Identity, Kind, identity_at, identity_of, position_and_flags};
use super::super::paths::last_path;
use super::super::scheduler::{State, Tracer};
use super::super::tracee::{Call, Mapping, Result, file_mappings};
use super::undo::{Change, SyncTarget, WHOLE_FILE};
use super::{EventKind, Host, fatal};

const SAVING: &str = "saving the old contents of a file";

/// Returns the change that a call makes to a file whose descriptor has this position and these flags.
fn change_of(call: &Call, position: u64, flags: i32) -> Result<Change> {
    let [_, second, third, fourth, fifth, _] = call.arguments();
    let (start, length) = match call.number() {
        SYS_ftruncate => return Ok(Change::Cut(second)),
        SYS_fallocate => match second as i32 & !FALLOC_FL_KEEP_SIZE {
            0 => return Ok(Change::Append),
            FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE => (third, fourth),
            _ => return Ok(Change::Cut(third)),
        },
        _ if flags & O_APPEND != 0 => return Ok(Change::Append),
        SYS_sendfile => (position, fourth),
        SYS_copy_file_range => (if fourth == 0 { position } else { call.read_word(fourth)? }, fifth),
        SYS_pwrite64 | SYS_pwritev => (fourth, Buffers::of(call)?.length()),
        _ => (position, Buffers::of(call)?.length()),
    };
    Ok(Change::Write(start..start.saturating_add(length)))
}

impl Host {
    /// Handles a call that opens a file.
    pub(super) fn open_file(&mut self, tracer: &mut Tracer, call: &Call, flags: i32) -> Result<()> {
        if flags & (O_ACCMODE | O_CREAT | O_TRUNC) == 0 {
            return tracer.on_syscall(call);
        }
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        let path = last_path(&real);
        let is_new = !path.exists() || flags & O_TMPFILE == O_TMPFILE;
        if flags & O_TRUNC != 0 && !is_new {
            self.before_cut(&path, 0)?;
        }
        let result = tracer.open_now(&real, flags)?;
        let link = call.with_argument(0, result as u64).descriptor_path(0);
        if let (Ok(file), Ok(path)) = (fs::metadata(&link), fs::read_link(&link))
            && file.is_file()
        {
            if is_new && file.len() == 0 {
                self.undo.forget(identity_of(&file));
                tracer.on_file_created(identity_of(&file));
            }
            self.undo.track(&path, &file);
            if !path.starts_with(&self.root) && !path.starts_with("/proc") && file.nlink() > 0 {
                let text = format!("writes {}, which is not on its disk", path.display());
                self.report_once(tracer.clock.now, EventKind::SharedFile, &text);
            }
        }
        call.finish(result)
    }

    fn before_cut(&mut self, path: &Path, length: u64) -> Result<()> {
        let Ok((file, path)) = path.canonicalize().and_then(|path| Ok((path.metadata()?, path))) else {
            return Ok(());
        };
        self.undo.track(&path, &file);
        self.undo.before_change(identity_of(&file), &path, Change::Cut(length)).map_err(fatal(SAVING))
    }

    pub(super) fn truncate(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        self.before_cut(&last_path(&real), call.arguments()[1])?;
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
        let path = call.descriptor_path(index);
        self.undo.before_change(file, &path, change).map_err(fatal(SAVING))?;
        let result = tracer.execute(call)?;
        tracer.on_file_written(call, file);
        if result > 0 && flags & O_DSYNC != 0 {
            self.await_sync(tracer, call, &[SyncTarget { file, range, path: Some(path) }])?;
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
                self.undo.map(file, &call.descriptor_path(4)).map_err(fatal(SAVING))
            }
            _ => Ok(()),
        }
    }

    /// Handles a call that creates, replaces or removes a name. The kernel reuses the inodes of deleted files.
    pub(super) fn change_name(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let real = tracer.with_real_paths(call)?.unwrap_or(*call);
        let path = last_path(&real);
        let old = fs::symlink_metadata(&path).ok();
        let result = tracer.execute(&real)?;
        let new = fs::symlink_metadata(&path).ok().as_ref().map(identity_of);
        let is_rename = matches!(call.number(), SYS_rename | SYS_renameat | SYS_renameat2);
        let is_exchange = call.number() == SYS_renameat2 && call.arguments()[4] as u32 & RENAME_EXCHANGE != 0;
        match (old, new) {
            _ if result < 0 || is_exchange => {}
            (Some(old), _) if old.nlink() == 1 && new != Some(identity_of(&old)) => {
                self.undo.forget(identity_of(&old))
            }
            (None, Some(new)) if !is_rename => tracer.on_file_created(new),
            _ => {}
        }
        tracer.on_name_changed(call).and_then(|()| call.finish(result))
    }

    pub(super) fn sync(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [start, length, flags, ..] = call.arguments();
        let targets = match call.number() {
            SYS_sync | SYS_syncfs => self.undo.unsynced_files().into_iter().map(SyncTarget::whole).collect(),
            SYS_msync if flags as i32 & MS_SYNC == 0 => return Ok(()),
            SYS_msync => self.files_mapped_at(call, start..start.saturating_add(length)),
            _ => match tracer.kind(call, 0) {
                Kind::File(file) => vec![SyncTarget::whole(file)],
                _ if call.descriptor_path(0).is_dir() => Vec::new(),
                _ => return Ok(()), // the kernel reports the error
            },
        };
        self.await_sync(tracer, call, &targets).and_then(|()| call.finish(0))
    }

    /// Returns the parts of unsynced files that `range` maps. The path of a mapping may have been deleted, and on an
    /// overlay file system its inode may not be that of `stat`.
    fn files_mapped_at(&self, call: &Call, range: Range<u64>) -> Vec<SyncTarget> {
        let mut targets = Vec::new();
        for Mapping { addresses, offset, inode, path } in file_mappings(call.thread) {
            let (start, end) = (range.start.max(addresses.start), range.end.min(addresses.end));
            if start < end {
                let named = identity_at(&path).ok();
                let files = self
                    .undo
                    .unsynced_files()
                    .into_iter()
                    .filter(|&file| Some(file) == named || file.1 == inode);
                let [start, end] = [start, end].map(|address| address - addresses.start + offset);
                targets.extend(files.map(|file| SyncTarget { file, range: start..end, path: None }));
            }
        }
        targets
    }

    fn await_sync(&mut self, tracer: &mut Tracer, call: &Call, targets: &[SyncTarget]) -> Result<()> {
        let number = self.undo.sync(targets).map_err(fatal(SAVING))?;
        tracer.clock.spend(MICROSECOND); // time must pass in a loop of syncs, even if the disk takes none
        self.running.new_syncs.push((number, tracer.clock.now));
        self.running.syncing.push_back((number, call.thread));
        tracer.park(call.thread, State::OnDisk, NEVER);
        Ok(())
    }
}
