//! Hides from inotify that a host's disk reads a file before a call changes it.
//!
//! The watches of the file and of its folder lose their events of reads until the kernel executes the call. This needs
//! `pidfd_getfd`: where that is forbidden, the reads stay visible.
use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::libc::*;
use nix::unistd::Pid;
use rustix::fs::inotify::{WatchFlags, add_watch};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::super::paths::last_path;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result, file_mappings};
use super::open_flags;

pub const READ_EVENTS: u32 = IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE;

/// A watch that reports no reads until this is dropped.
pub struct MutedWatch {
    instance: OwnedFd,
    path: PathBuf,
    mask: u32,
}

impl MutedWatch {
    /// Returns `None` unless the descriptor is an inotify instance that watches the reads of `path`.
    fn new(process: Pid, descriptor: i32, path: &Path) -> Option<Self> {
        let watches = fs::read_to_string(format!("/proc/{process}/fdinfo/{descriptor}")).ok()?;
        let inode = format!(" ino:{:x} ", path.metadata().ok()?.ino());
        let watch = watches.lines().find(|line| line.starts_with("inotify") && line.contains(&inode))?;
        let mask = watch.split(' ').find_map(|field| field.strip_prefix("mask:"))?;
        let mask = u32::from_str_radix(mask, 16).ok().filter(|mask| mask & READ_EVENTS != 0)?;
        let owner =
            pidfd_open(rustix::process::Pid::from_raw(process.as_raw())?, PidfdFlags::empty()).ok()?;
        let instance = pidfd_getfd(owner, descriptor, PidfdGetfdFlags::empty()).ok()?;
        let muted = Self { instance, path: path.into(), mask };
        muted.set_mask((mask & !READ_EVENTS) | IN_UNMOUNT); // a mask cannot be empty
        Some(muted)
    }

    fn set_mask(&self, mask: u32) {
        let _ = add_watch(&self.instance, &self.path, WatchFlags::from_bits_retain(mask));
    }
}

impl Drop for MutedWatch {
    fn drop(&mut self) {
        self.set_mask(self.mask);
    }
}

impl Tracer {
    /// Mutes the watches of the files that the disk may read for `call`.
    pub fn mute_watches(&mut self, call: &Call) -> Result<()> {
        if self.kernel.read_watchers.is_empty() {
            return Ok(());
        }
        let files = match call.number() {
            SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_ftruncate | SYS_fallocate
            | SYS_sendfile | SYS_fsync | SYS_fdatasync => vec![call.descriptor_path(0)],
            SYS_copy_file_range => vec![call.descriptor_path(2)],
            SYS_mmap => vec![call.descriptor_path(4)],
            SYS_msync => file_mappings(call.thread).into_iter().map(|mapping| mapping.path).collect(),
            SYS_open | SYS_openat if open_flags(call).1 & O_TRUNC == 0 => return Ok(()),
            SYS_open | SYS_openat | SYS_creat | SYS_truncate | SYS_unlink | SYS_unlinkat | SYS_rename
            | SYS_renameat | SYS_renameat2 => vec![last_path(&self.with_real_paths(call)?.unwrap_or(*call))],
            _ => return Ok(()),
        };
        for file in files.iter().flat_map(fs::canonicalize) {
            for thread in self.threads.iter().filter(|thread| thread.id == thread.process) {
                for &descriptor in &self.kernel.read_watchers {
                    let mute = |path| MutedWatch::new(thread.process, descriptor, path);
                    self.kernel.muted_watches.extend(file.ancestors().take(2).filter_map(mute));
                }
            }
        }
        Ok(())
    }
}
