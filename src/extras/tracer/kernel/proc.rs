//! Shows the program's own processes in `/proc`, with their virtual ids and states.
//!
//! A file with ids is replaced by a snapshot when it is opened. A host takes the other fields from its mounted file.
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::Pid;

use super::super::descriptors::position_and_flags;
use super::super::paths::PathArgument;
use super::super::scheduler::{State, Tracer};
use super::super::start::{IF_EQUAL, LOAD, instruction};
use super::super::tracee::{Call, Result};
use super::open_flags;

/// The index of the number of threads in [`Stat::fields`].
const THREADS: usize = 17;

/// The size of a `linux_dirent64` without its name.
const ENTRY_HEADER_BYTES: usize = 19;

fn read_text(path: impl AsRef<Path>) -> Option<String> {
    fs::read(path).ok().map(|bytes| String::from_utf8_lossy(&bytes).into())
}

/// The contents of a file `stat`.
pub struct Stat {
    name: String,
    /// The fields after the name: the state, the parent, the group, the session and so on.
    fields: Vec<String>,
}

impl Stat {
    pub fn of(id: Pid) -> Option<Self> {
        Self::parse(&read_text(format!("/proc/{id}/stat"))?)
    }

    fn parse(text: &str) -> Option<Self> {
        let (name, rest) = text.split_once('(')?.1.rsplit_once(')')?;
        let fields: Vec<_> = rest.split_whitespace().map(String::from).collect();
        (fields.len() > THREADS).then(|| Self { name: name.into(), fields })
    }

    fn id(&self, index: usize) -> Pid {
        Pid::from_raw(self.fields[index].parse().unwrap_or(0))
    }

    pub fn parent(&self) -> Pid {
        self.id(1)
    }
}

enum Entry {
    Processes,
    Threads(Pid),
    /// A file of this process or thread.
    File(Pid),
}

impl Tracer {
    /// Returns the meaning of an absolute path, whose ids may be real or virtual.
    fn proc_entry(&self, call: &Call, path: &Path) -> Option<Entry> {
        let id = |name: &str| match name {
            "self" => Some(call.process),
            "thread-self" => Some(call.thread),
            _ => name.parse().ok().map(|id| Pid::from_raw(self.ids.real_id(id))),
        };
        let names: Vec<_> =
            path.strip_prefix("/proc").ok()?.iter().filter_map(|name| name.to_str()).collect();
        match names[..] {
            [] => Some(Entry::Processes),
            [process, "task"] => id(process).map(Entry::Threads),
            [owner, "stat" | "status"] | [_, "task", owner, "stat" | "status" | "children"] => {
                id(owner).map(Entry::File)
            }
            _ => None,
        }
    }

    /// Handles a call that opens a file or a folder with ids. Returns `false` if the kernel can open it.
    pub(super) fn open_in_proc(&mut self, call: &Call) -> Result<bool> {
        let (argument, flags) = (PathArgument::all(call)[0], open_flags(call).1);
        let path = argument.read(call);
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or(".");
        if flags & O_ACCMODE != O_RDONLY
            || !matches!(name, "." | "proc" | "task" | "stat" | "status" | "children")
        {
            return Ok(false);
        }
        match self.proc_entry(call, &fs::read_link(argument.start(call)).unwrap_or_default().join(&path)) {
            Some(Entry::File(id)) if flags & O_DIRECTORY == 0 && !self.ids.is_foreign(id) => {
                let text = self.process_file(id, name).ok_or(Errno::ENOENT)?;
                let options = if flags & O_CLOEXEC == 0 { 0 } else { MFD_CLOEXEC };
                let title = self.write_argument(call, b"proc\0")?;
                let snapshot = self.make_call(call, SYS_memfd_create, &[title, options.into()])?;
                fs::write(call.with_argument(0, snapshot).descriptor_path(0), text)
                    .map_err(|_| Errno::EIO)?;
                call.finish(snapshot as i64).map(|()| true)
            }
            Some(Entry::Processes | Entry::Threads(_))
                if self.kernel.listing_processes.insert(call.process) =>
            {
                self.trap_listings(call).map(|()| false)
            }
            _ => Ok(false),
        }
    }

    /// Makes `getdents64` stop the process of `call`. Other processes list their folders at full speed.
    fn trap_listings(&mut self, call: &Call) -> Result<()> {
        let header = self.argument_buffer(call)?;
        let filter = [
            instruction(LOAD, [0, 0], 0),
            instruction(IF_EQUAL, [0, 1], SYS_getdents64 as u32),
            instruction(BPF_RET, [0, 0], SECCOMP_RET_TRACE),
            instruction(BPF_RET, [0, 0], SECCOMP_RET_ALLOW),
        ];
        call.write(header, [filter.len() as u64, header + 16].map(u64::to_le_bytes).as_flattened())?;
        call.write(header + 16, filter.as_flattened())?;
        self.make_call(
            call,
            SYS_seccomp,
            &[SECCOMP_SET_MODE_FILTER.into(), SECCOMP_FILTER_FLAG_TSYNC, header],
        )?;
        self.enter_again(call)
    }

    /// Returns the state of a thread or a process as `status` gives it, or `None` if it is gone.
    fn state_of(&self, id: Pid) -> Option<&'static str> {
        let Some(thread) = self.threads.iter().find(|thread| thread.id == id) else {
            // An orphan counts as gone, because it is reaped at a real time.
            let stat = Stat::of(id).filter(|stat| stat.fields[0] == "Z")?;
            return self.threads.iter().any(|thread| thread.id == stat.parent()).then_some("Z (zombie)");
        };
        Some(match thread.state {
            State::Exited => "Z (zombie)",
            _ if thread.is_stopped => "T (stopped)",
            _ if thread.spins => "R (running)",
            State::Ready if thread.interrupted.is_none() => "R (running)",
            State::OnDisk | State::Vfork(_) => "D (disk sleep)",
            _ => "S (sleeping)",
        })
    }

    /// Returns `true` if a virtual id, or its negation, names a process that has ended and was not waited for.
    pub fn names_zombie(&self, id: i32) -> bool {
        let real = Pid::from_raw(self.ids.real_id(id).wrapping_abs());
        self.state_of(real).is_some_and(|state| state.starts_with('Z'))
    }

    /// Returns `true` if a virtual id names no thread or process any more. Its real one may have been reused.
    pub fn is_gone(&self, id: i32) -> bool {
        let real = Pid::from_raw(self.ids.real_id(id));
        id > 0 && real != Pid::this() && !self.ids.is_foreign(real) && self.state_of(real).is_none()
    }

    fn process_file(&mut self, id: Pid, name: &str) -> Option<String> {
        if name == "children" {
            let children = read_text(format!("/proc/{id}/task/{id}/children"))?;
            let real = children.split_whitespace().flat_map(str::parse).map(Pid::from_raw);
            return Some(real.map(|child| self.ids.member_id(child).to_string() + " ").collect());
        }
        let (mut stat, real) = (Stat::of(id)?, read_text(format!("/proc/{id}/{name}"))?);
        let (state, parent) = if id == Pid::this() {
            (stat.name, stat.fields[THREADS]) = ("distlab".into(), "1".into());
            ("S (sleeping)", 0)
        } else {
            (self.state_of(id)?, self.ids.parent_id(stat.parent()))
        };
        let mounted = self.mounts.real(&Path::new("/proc/self").join(name)).and_then(read_text);
        let process = self.thread(id).map_or(id, |thread| thread.process);
        let [own, process] = [id, process].map(|id| self.ids.virtual_id(id));
        let [group, session] = [2, 3].map(|index| self.ids.member_id(stat.id(index)));
        if name == "stat" {
            let mut fields = Stat::parse(&mounted.unwrap_or(real))?.fields;
            fields[THREADS].clone_from(&stat.fields[THREADS]);
            let (letter, rest) = (&state[..1], fields[4..].join(" "));
            return Some(format!("{own} ({}) {letter} {parent} {group} {session} {rest}\n", stat.name));
        }
        let line = |line: &str| {
            let (key, value) = line.split_once(':')?;
            let value = match (key, &mounted) {
                ("Name", _) => stat.name.clone(),
                ("State", _) => state.to_string(),
                ("Pid" | "NSpid", _) => own.to_string(),
                ("Tgid" | "NStgid", _) => process.to_string(),
                ("PPid", _) => parent.to_string(),
                ("NSpgid", _) => group.to_string(),
                ("NSsid", _) => session.to_string(),
                ("TracerPid", _) => "0".into(),
                ("Threads", _) => stat.fields[THREADS].clone(),
                ("Uid" | "Gid", _) | (_, None) => value.into(),
                (_, Some(text)) => {
                    text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'))?.into()
                }
            };
            Some(format!("{key}:\t{}\n", value.trim_start_matches('\t')))
        };
        Some(real.lines().filter_map(line).collect())
    }

    /// Handles `getdents64`. The position of an id in its folder is that id, so exits do not shift a listing.
    pub fn list_folder(&mut self, call: &Call) -> Result<()> {
        let [descriptor, buffer, size, ..] = call.arguments();
        let folder = fs::read_link(call.descriptor_path(0)).unwrap_or_default();
        let process_of =
            |id: Pid| self.threads.iter().find(|thread| thread.id == id).map(|thread| thread.process);
        let parent = match self.proc_entry(call, &folder) {
            Some(Entry::Processes) => None,
            Some(Entry::Threads(process)) if !self.ids.is_foreign(process) => Some(process),
            _ => return Ok(()),
        };
        let ids = self.ids.all().filter(|&(_, id)| {
            process_of(id).unwrap_or(id) == parent.unwrap_or(id) && self.state_of(id).is_some()
        });
        let numbered = ids.map(|(id, _)| (id as u64, (id.to_string().into_bytes(), DT_DIR)));
        let (start, mut bytes) = (position_and_flags(call, 0)?.0, Vec::new());
        let mut next = start;
        for (position, (name, kind)) in
            (0..).zip(named_entries(&folder)).chain(numbered).filter(|entry| entry.0 >= start)
        {
            let length = (ENTRY_HEADER_BYTES + name.len() + 1).next_multiple_of(8);
            let end = bytes.len() + length;
            if end > size as u32 as usize {
                if bytes.is_empty() {
                    return call.fail(Errno::EINVAL);
                }
                break;
            }
            next = position + 1; // it also serves as the inode
            bytes.extend(
                [&next.to_le_bytes().repeat(2)[..], &(length as u16).to_le_bytes(), &[kind], &name].concat(),
            );
            bytes.resize(end, 0);
        }
        call.write(buffer, &bytes)?;
        self.make_call(call, SYS_lseek, &[descriptor, next, SEEK_SET as u64])?;
        call.finish(bytes.len() as i64)
    }
}

/// Returns the names and the types of the entries of a folder that are no ids.
fn named_entries(folder: &Path) -> impl Iterator<Item = (Vec<u8>, u8)> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| {
        let kind = match entry.file_type() {
            Ok(kind) if kind.is_dir() => DT_DIR,
            Ok(kind) if kind.is_symlink() => DT_LNK,
            _ => DT_REG,
        };
        (entry.file_name().into_vec(), kind)
    });
    let dots = [".", ".."].map(|name| (name.into(), DT_DIR));
    dots.into_iter().chain(entries.filter(|(name, _)| !name.iter().all(u8::is_ascii_digit)))
}
