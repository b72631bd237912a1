//! Emulates System V shared memory with files of the host. Real segments would outlive it, and share their keys.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::fs::{self, File};
use std::io;
use std::mem::offset_of;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc::*;

use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result, file_mappings};
use super::{Host, fatal};

/// A segment, whose id is its position among those of the incarnation, from 1.
pub struct Segment {
    path: PathBuf,
    key: i32,
    size: u64,
    mode: u32,
    is_removed: bool,
}

impl Segment {
    fn attachments(&self, tracer: &Tracer) -> u64 {
        let processes = tracer.threads.iter().filter(|thread| thread.id == thread.process);
        processes
            .flat_map(|thread| file_mappings(thread.id))
            .filter(|mapping| mapping.path == self.path)
            .count() as u64
    }

    /// Creates the file, for the user of `call`.
    fn create(&self, call: &Call) -> io::Result<()> {
        let file = File::options().write(true).create_new(true).mode(0o600).open(&self.path)?;
        let process = fs::metadata(format!("/proc/{}", call.thread))?;
        fchown(&file, Some(process.uid()), Some(process.gid()))?;
        file.set_len(self.size)
    }

    /// Writes the `shmid_ds` of `IPC_STAT`.
    fn describe(&self, tracer: &Tracer, call: &Call, address: u64) -> Result<()> {
        let file = fs::metadata(&self.path).map_err(fatal("reading shared memory"))?;
        let permissions = [self.key as u32, file.uid(), file.gid(), file.uid(), file.gid(), self.mode];
        call.write(address, &[0; size_of::<shmid_ds>()])?;
        call.write(address, permissions.map(u32::to_le_bytes).as_flattened())?;
        call.write(address + offset_of!(shmid_ds, shm_segsz) as u64, &self.size.to_le_bytes())?;
        call.write(address + offset_of!(shmid_ds, shm_nattch) as u64, &self.attachments(tracer).to_le_bytes())
    }

    fn attach(&self, tracer: &mut Tracer, call: &Call) -> Result<u64> {
        let [_, address, flags, ..] = call.arguments();
        let protection = if flags as i32 & SHM_RDONLY == 0 { PROT_READ | PROT_WRITE } else { PROT_READ };
        let sharing = if address == 0 { MAP_SHARED } else { MAP_SHARED | MAP_FIXED_NOREPLACE };
        let path = tracer.write_path(call, 0, &self.path)?;
        let file = tracer.make_call(call, SYS_open, &[path, O_RDWR as u64])?;
        let mapped = tracer.make_call(
            call,
            SYS_mmap,
            &[address, self.size, protection as u64, sharing as u64, file, 0],
        );
        tracer.make_call(call, SYS_close, &[file]).and(mapped)
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

impl Host {
    /// Handles `shmget`, `shmat`, `shmdt` and `shmctl`.
    pub(super) fn on_segment_call(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [first, command, address, ..] = call.arguments();
        let result = match (call.number(), command as i32) {
            (SYS_shmget, _) => self.find_or_create_segment(call)? as u64,
            (SYS_shmat, _) => self.segment(tracer, first)?.attach(tracer, call)?,
            (SYS_shmdt, _) => {
                let mapping =
                    file_mappings(call.thread).into_iter().find(|mapping| mapping.addresses.start == first);
                let path = mapping.ok_or(Errno::EINVAL)?.path;
                let segment = self.running.segments.iter().find(|segment| segment.path == path);
                tracer.make_call(call, SYS_munmap, &[first, segment.ok_or(Errno::EINVAL)?.size])?
            }
            (_, IPC_STAT) => self.segment(tracer, first)?.describe(tracer, call, address).map(|()| 0)?,
            (_, IPC_RMID) => {
                let segment = self.segment(tracer, first)?;
                (segment.is_removed, segment.key) = (true, IPC_PRIVATE);
                0
            }
            (_, IPC_SET | SHM_LOCK | SHM_UNLOCK) => self.segment(tracer, first).map(|_| 0)?,
            _ => return call.fail(Errno::EINVAL),
        };
        call.finish(result as i64)
    }

    fn segment(&mut self, tracer: &Tracer, id: u64) -> Result<&mut Segment> {
        let segment = self.running.segments.get_mut((id as u32).wrapping_sub(1) as usize);
        segment
            .filter(|segment| !segment.is_removed || segment.attachments(tracer) > 0)
            .ok_or(Errno::EINVAL.into())
    }

    fn find_or_create_segment(&mut self, call: &Call) -> Result<usize> {
        let [key, size, flags, ..] = call.arguments();
        let (key, flags, segments) = (key as i32, flags as i32, &mut self.running.segments);
        match segments.iter().position(|segment| key != IPC_PRIVATE && segment.key == key) {
            Some(_) if flags & IPC_CREAT != 0 && flags & IPC_EXCL != 0 => Err(Errno::EEXIST.into()),
            Some(index) if size <= segments[index].size => Ok(index + 1),
            None if key != IPC_PRIVATE && flags & IPC_CREAT == 0 => Err(Errno::ENOENT.into()),
            None if size > 0 => {
                let path = self.root.join(format!("segment-{}", segments.len() + 1));
                let segment = Segment { path, key, size, mode: flags as u32 & 0o777, is_removed: false };
                segment.create(call).map_err(|_| Errno::ENOMEM)?;
                segments.push(segment);
                Ok(segments.len())
            }
            _ => Err(Errno::EINVAL.into()),
        }
    }
}
