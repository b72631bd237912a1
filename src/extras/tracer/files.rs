//! Calls on files: their durations, and the virtual results of `stat` and `statfs`. The files themselves are real.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::collections::BTreeMap;
use std::fs;
use std::mem::offset_of;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc::*;

use super::clock::{REALTIME_ORIGIN, SECOND};
use super::descriptors::{Identity, Kind, identity_at, identity_of};
use super::paths::last_path;
use super::scheduler::{State, Tracer};
use super::tracee::TimeFormat::Timespec;
use super::tracee::{Call, Result};

/// The starts of the paths whose contents differ from run to run. Runtimes read `/proc/stat` and
/// `/proc/meminfo` for the size of the machine, so those are not reported.
const VOLATILE_FILES: [&str; 4] =
    ["/proc/loadavg", "/proc/net/dev", "/proc/sys/kernel/random/", "/proc/uptime"];

/// The numbers of blocks and of inodes of every file system. Half of them are free.
const CAPACITY: u64 = 1 << 26;

/// The valid flags of `sync_file_range`. Without them, it only checks its arguments.
const SYNC_FILE_RANGE_FLAGS: u64 = 0b111;

/// The virtual times at which files were last changed. All programs of a launcher share them.
#[derive(Clone, Default)]
pub struct FileTimes(Arc<Mutex<Times>>);

#[derive(Default)]
struct Times {
    files: BTreeMap<Identity, Time>,
    /// By canonical path, since the inode of a new folder is not known when its call is passed to the kernel.
    folders: BTreeMap<PathBuf, Time>,
}

impl FileTimes {
    fn lock(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the time of the object that a call of the `stat` family with a real path has found.
    fn of(&self, call: &Call, file: Identity, mode: u16) -> Option<Time> {
        let times = self.lock();
        if u32::from(mode) & S_IFMT != S_IFDIR {
            return times.files.get(&file).copied();
        }
        let path = if call.number() == SYS_fstat { call.descriptor_path(0) } else { last_path(call) };
        times.folders.get(&path.canonicalize().ok()?).copied()
    }
}

/// Inode numbers in the order in which a program first asks for them. PostgreSQL derives keys from them.
#[derive(Default)]
pub struct Inodes {
    numbers: BTreeMap<Identity, u64>,
    last: u64,
}

impl Inodes {
    fn number(&mut self, file: Identity) -> u64 {
        *self.numbers.entry(file).or_insert_with(|| {
            self.last += 1;
            self.last
        })
    }
}

/// Returns the little-endian integer of `width` bytes at `offset`.
fn field(bytes: &[u8], offset: usize, width: usize) -> u64 {
    bytes[offset..offset + width].iter().rev().fold(0, |value, &byte| value << 8 | u64::from(byte))
}

fn is_make(call: &Call) -> bool {
    fs::read_link(format!("/proc/{}/exe", call.thread)).is_ok_and(|program| program.ends_with("make"))
}

impl Tracer {
    /// Handles a call that opens the path in argument `index`.
    pub fn open(&mut self, call: &Call, index: usize, flags: i32) -> Result<()> {
        let changed = self.with_real_paths(call)?;
        let real = changed.unwrap_or(*call);
        let path = real.read_path(real.arguments()[index]);
        if let Some(file) = VOLATILE_FILES.iter().find(|file| path.starts_with(file.as_bytes())) {
            self.notices.add(format!("reads {file}"));
        }
        if changed.is_none() && flags & (O_CREAT | O_TRUNC) == 0 {
            return self.pass_to_kernel(call);
        }
        call.finish(self.open_now(&real, flags)?)
    }

    /// Executes a call that opens a real path, and returns its result.
    pub fn open_now(&mut self, call: &Call, flags: i32) -> Result<i64> {
        let result = self.execute(call)?;
        self.pass_to_kernel(call)?;
        if flags & (O_CREAT | O_TRUNC) != 0
            && let Ok(file) = fs::metadata(format!("/proc/{}/fd/{result}", call.thread))
            && file.is_file()
            && file.len() == 0
        {
            self.touch_parent(call);
            self.on_file_written(call, identity_of(&file));
        }
        Ok(result)
    }

    /// Drops what is known of an earlier file with the inode of a new one.
    pub fn on_file_created(&mut self, file: Identity) {
        self.file_times.lock().files.insert(file, self.clock.read(CLOCK_REALTIME));
        if let Some(inodes) = &mut self.inodes {
            inodes.numbers.remove(&file);
        }
    }

    /// Gives a file the present time, and delays the thread that writes it.
    pub fn on_file_written(&mut self, call: &Call, file: Identity) {
        self.file_times.lock().files.insert(file, self.clock.read(CLOCK_REALTIME));
        self.delay_write(call);
    }

    fn delay_write(&mut self, call: &Call) {
        let end = self.clock.after(self.choices.write_duration());
        self.park(call.thread, State::OnDisk, end);
    }

    /// Handles a call that changes the file whose descriptor is argument `index`.
    pub fn change_file(&mut self, call: &Call, index: usize) -> Result<()> {
        if let Kind::File(file) = self.kind(call, index) {
            self.on_file_written(call, file);
        }
        Ok(())
    }

    /// Gives the present time to the folder that holds the last real path of `call`. Returns that path, resolved.
    fn touch_parent(&self, call: &Call) -> Option<PathBuf> {
        let path = last_path(call);
        let parent = path.parent()?.canonicalize().ok()?;
        let resolved = parent.join(path.file_name()?);
        self.file_times.lock().folders.insert(parent, self.clock.read(CLOCK_REALTIME));
        Some(resolved)
    }

    /// Updates the times of folders, and delays the thread that creates, moves or removes a name.
    pub fn on_name_changed(&mut self, call: &Call) -> Result<()> {
        let real = self.with_real_paths(call)?.unwrap_or(*call);
        let succeeds = match call.number() {
            _ if self.has_executed => Call::of(call.thread, call.process)?.registers.rax == 0,
            SYS_rename | SYS_renameat | SYS_renameat2 => true,
            SYS_unlink | SYS_unlinkat | SYS_rmdir => last_path(&real).symlink_metadata().is_ok(),
            _ => last_path(&real).symlink_metadata().is_err(),
        };
        match (if succeeds { self.touch_parent(&real) } else { None }, call.number()) {
            (Some(new), SYS_mkdir | SYS_mkdirat) => {
                self.file_times.lock().folders.insert(new, self.clock.read(CLOCK_REALTIME));
            }
            (Some(new), number @ (SYS_rename | SYS_renameat | SYS_renameat2)) => {
                let removal = if number == SYS_rename { SYS_unlink } else { SYS_unlinkat }; // it has the first path
                if let Some(old) = self.touch_parent(&real.replaced(removal, &[])) {
                    let folders = &mut self.file_times.lock().folders;
                    let moved: Vec<_> = folders
                        .range(old.clone()..)
                        .map_while(|(path, &time)| Some((new.join(path.strip_prefix(&old).ok()?), time)))
                        .collect();
                    folders.extend(moved);
                }
            }
            _ => {}
        }
        self.delay_write(call);
        self.pass_to_kernel(call)
    }

    /// Handles a sync. A killed program keeps the page cache, so flushing it would only cost real time.
    pub fn sync(&mut self, call: &Call) -> Result<()> {
        let result = self.check_sync(call)?;
        let end = self.clock.after(self.choices.sync_duration());
        self.park(call.thread, State::OnDisk, end);
        call.finish(result)
    }

    /// Lets the kernel check the arguments of a sync, in a call that writes nothing. Returns the result that follows
    /// the sync, or the error that prevents it.
    pub fn check_sync(&mut self, call: &Call) -> Result<i64> {
        let [first, _, third, fourth, ..] = call.arguments();
        let probe = match call.number() {
            SYS_sync => return Ok(0),
            SYS_msync if third as i32 & (MS_SYNC | MS_ASYNC) == MS_SYNC => {
                call.with_argument(2, third ^ (MS_SYNC | MS_ASYNC) as u64)
            }
            SYS_msync => *call,
            SYS_sync_file_range => call.with_argument(3, fourth & !SYNC_FILE_RANGE_FLAGS),
            _ => call.replaced(SYS_sync_file_range, &[first, 0, 0, 0]),
        };
        let result = self.execute(&probe)?;
        match (call.number(), Errno::from_raw(-result as i32)) {
            (SYS_fsync | SYS_fdatasync, Errno::ESPIPE) => Err(Errno::EINVAL.into()),
            (SYS_msync, Errno::ENOMEM) => Ok(result), // Linux syncs the part of the range that is mapped
            (SYS_msync | SYS_sync_file_range, errno) | (_, errno @ Errno::EBADF) if result < 0 => {
                Err(errno.into())
            }
            _ => Ok(0),
        }
    }

    /// Handles `utimensat`.
    pub fn set_times(&mut self, call: &Call) -> Result<()> {
        let times = call.arguments()[2];
        let time = match if times == 0 { UTIME_NOW } else { call.read_word(times.wrapping_add(24))? as i64 } {
            UTIME_OMIT => return self.pass_with_real_paths(call),
            UTIME_NOW => self.clock.read(CLOCK_REALTIME),
            _ => call.read_time(times.wrapping_add(16), Timespec).unwrap_or(0),
        };
        self.set_time(call, time, call.arguments()[3] as i32)?;
        self.pass_with_real_paths(call)
    }

    /// Sets the time of the object at the path of `call`, given the `AT_` flags.
    pub fn set_time(&mut self, call: &Call, time: Time, flags: i32) -> Result<()> {
        let path = last_path(&self.with_real_paths(call)?.unwrap_or(*call));
        let mut times = self.file_times.lock();
        match if flags & AT_SYMLINK_NOFOLLOW == 0 { path.metadata() } else { path.symlink_metadata() } {
            Ok(file) if file.is_dir() => {
                times.folders.extend(path.canonicalize().map(|folder| (folder, time)))
            }
            found => times.files.extend(found.map(|file| (identity_of(&file), time))),
        }
        Ok(())
    }

    /// Handles a call of the `stat` family, given the indices of its path and of its result.
    pub fn stat(&mut self, call: &Call, path: Option<usize>, buffer: usize) -> Result<()> {
        let path = path.map(|index| call.read_path(call.arguments()[index])).unwrap_or_default();
        let real = self.with_real_paths(call)?.unwrap_or(*call);
        let result = self.execute(&real)?;
        if result == 0 {
            let address = call.arguments()[buffer];
            let bytes: [u8; size_of::<stat>()] = call.read(address)?; // as long as the used part of `statx`
            let (device, inode, mode, times, count) = if call.number() == SYS_statx {
                // The offsets of stx_dev_major, stx_dev_minor, stx_ino, stx_mode and stx_atime, which musl lacks.
                (makedev(field(&bytes, 136, 4) as u32, field(&bytes, 140, 4) as u32), 32, 28, 64, 4)
            } else {
                let (inode, mode) = (offset_of!(stat, st_ino), offset_of!(stat, st_mode));
                (field(&bytes, offset_of!(stat, st_dev), 8), inode, mode, offset_of!(stat, st_atime), 3)
            };
            let file = (device, field(&bytes, inode, 8));
            if let Some(inodes) = &mut self.inodes {
                call.write(address + inode as u64, &inodes.number(file).to_le_bytes())?;
            }
            let mode = field(&bytes, mode, 2) as u16;
            if u32::from(mode) & S_IFMT == S_IFDIR && self.is_shared_memory(file) {
                let offset = if call.number() == SYS_statx { 136 } else { offset_of!(stat, st_dev) };
                call.write(address + offset as u64, &[0; 8])?;
            }
            let changed = self.file_times.of(&real, file, mode).or_else(|| {
                // make compares the times of old files. Halving keeps their order, and puts them before the run.
                let modified = times + 16 * if call.number() == SYS_statx { 3 } else { 1 };
                let [seconds, fraction] = [0, 8].map(|offset| field(&bytes, modified + offset, 4));
                (self.root.is_some() && !path.is_empty() && is_make(call))
                    .then_some((seconds * SECOND + fraction) / 2)
            });
            // With another time of its source, Python would compile every module again.
            if let Some(time) = changed.or((!path.ends_with(b".py")).then_some(REALTIME_ORIGIN)) {
                let timespec = [time / SECOND, time % SECOND].map(u64::to_le_bytes);
                call.write(address + times as u64, &timespec.as_flattened().repeat(count))?;
            }
        }
        call.finish(result)
    }

    /// Returns `true` for a mounted `/dev/shm`. It needs its own device: MariaDB never syncs a log on the same one.
    fn is_shared_memory(&self, folder: Identity) -> bool {
        self.mounts.real("/dev/shm".as_ref()).and_then(|real| identity_at(&real).ok()) == Some(folder)
    }

    /// Handles `statfs` and `fstatfs`.
    pub fn statfs(&mut self, call: &Call) -> Result<()> {
        let real = self.with_real_paths(call)?.unwrap_or(*call);
        let result = self.execute(&real)?;
        if result == 0 {
            // f_blocks, f_bfree, f_bavail, f_files, f_ffree and f_fsid
            let fields = [CAPACITY, CAPACITY / 2, CAPACITY / 2, CAPACITY, CAPACITY / 2, 0];
            let address = call.arguments()[1] + offset_of!(statfs, f_blocks) as u64;
            call.write(address, fields.map(u64::to_le_bytes).as_flattened())?;
        }
        call.finish(result)
    }
}
