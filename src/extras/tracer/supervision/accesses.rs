//! Finds the paths that a system call uses, and how. Ports and abstract sockets get paths below `/proc/distlab`.
use std::path::{Path, PathBuf};

use nix::libc::*;

use crate::paths::PathArgument;
use crate::scheduler::Tracer;
use crate::sockets::{as_path, read_name};
use crate::tracee::Call;

/// The folders in which runs leave nothing for each other, except in `/dev/shm`.
const SYSTEM_FOLDERS: [&str; 5] = ["/proc", "/sys", "/dev", "/lib", "/usr/lib"];

/// The way in which a call uses a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// Looks it up, or connects to it.
    Look,
    /// Opens it for reading, which may list a folder.
    Read,
    /// Executes it.
    Execute,
    /// Opens it for writing, if it exists.
    Update,
    /// Creates or overwrites it.
    Write,
    /// Creates it or appends to it.
    Append,
    /// Creates it, and fails if it exists.
    Create,
    /// Binds a socket to it.
    Bind,
    /// Removes it.
    Remove,
    /// Removes it if it is an empty folder.
    Rmdir,
    /// Gives it another name.
    Move,
    /// The program at this path polls, and has been slowed.
    Poll,
}

impl Access {
    fn of_open(flags: u64) -> Self {
        let has = |flag: i32| flags as i32 & flag == flag;
        match flags as i32 & O_ACCMODE {
            _ if has(O_TMPFILE) || has(O_PATH) => Self::Look,
            _ if has(O_CREAT | O_EXCL) => Self::Create,
            _ if has(O_CREAT | O_APPEND) && !has(O_TRUNC) => Self::Append,
            _ if has(O_CREAT) => Self::Write,
            O_RDONLY => Self::Read,
            _ => Self::Update,
        }
    }

    fn of(call: &Call, is_last_path: bool) -> Self {
        match call.number() {
            SYS_open => Self::of_open(call.arguments()[1]),
            SYS_openat => Self::of_open(call.arguments()[2]),
            SYS_openat2 => Self::of_open(call.read_word(call.arguments()[2]).unwrap_or(0)),
            SYS_execve | SYS_execveat => Self::Execute,
            SYS_truncate => Self::Update,
            SYS_rmdir => Self::Rmdir,
            SYS_unlinkat if call.arguments()[2] as i32 & AT_REMOVEDIR != 0 => Self::Rmdir,
            SYS_unlink | SYS_unlinkat => Self::Remove,
            SYS_rename | SYS_renameat | SYS_renameat2 if !is_last_path => Self::Move,
            SYS_rename | SYS_renameat | SYS_renameat2 | SYS_creat => Self::Write,
            SYS_link | SYS_linkat if is_last_path => Self::Create,
            SYS_mkdir | SYS_mkdirat | SYS_mknod | SYS_mknodat | SYS_symlink | SYS_symlinkat => Self::Create,
            _ => Self::Look,
        }
    }
}

/// Returns the port of a `bind` or `connect`. It is 0 if the kernel chooses it.
pub fn port(call: &Call) -> Option<u16> {
    let [low, high, port @ ..] = call.read::<4>(call.arguments()[1]).ok()?;
    let is_internet = matches!(u16::from_le_bytes([low, high]).into(), AF_INET | AF_INET6);
    is_internet.then_some(u16::from_be_bytes(port))
}

/// Returns an absolute path without links among its parents, unless it is of no interest.
fn resolved(start: &Path, path: &Path, access: Access) -> Option<PathBuf> {
    let is_ignored = |path: &Path| {
        access != Access::Execute
            && SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
            && !path.starts_with("/dev/shm")
    };
    if path.as_os_str().is_empty() || is_ignored(path) {
        return None;
    }
    let whole = if path.is_absolute() { path.into() } else { start.read_link().ok()?.join(path) };
    let mut parents = whole.ancestors().skip(whole.file_name().is_some().into());
    let (mut real, rest) =
        parents.find_map(|parent| Some((parent.canonicalize().ok()?, whole.strip_prefix(parent).ok()?)))?;
    real.extend(rest);
    (!is_ignored(&real) && rest.iter().all(|name| name != "..")).then_some(real)
}

impl Tracer {
    /// Returns the real paths of a call, each with its use.
    pub(super) fn accesses(&self, call: &Call) -> Vec<(Access, PathBuf)> {
        if matches!(call.number(), SYS_bind | SYS_connect) {
            let access = if call.number() == SYS_bind { Access::Bind } else { Access::Look };
            return self.socket_path(call, access).map(|path| (access, path)).into_iter().collect();
        }
        let arguments = PathArgument::all(call);
        let access = |(index, &argument): (usize, &PathArgument)| {
            let access = Access::of(call, index + 1 == arguments.len());
            let path = self.real_path(call, argument).unwrap_or_else(|| argument.read(call));
            Some((access, resolved(&argument.start(call), &path, access)?))
        };
        let names =
            arguments.iter().enumerate().filter(|(_, argument)| !matches!(argument, PathArgument::Target));
        names.filter_map(access).collect()
    }

    fn socket_path(&self, call: &Call, access: Access) -> Option<PathBuf> {
        if let Some(port) = port(call).filter(|&port| port != 0) {
            return Some(format!("/proc/distlab/port {port}").into());
        }
        let name = read_name(call, call.arguments()[1], call.arguments()[2] as u32)?;
        if name[0] == 0 {
            let printable = name.iter().filter(|&&byte| byte.is_ascii_graphic() && byte != b'/');
            let name: String = printable.map(|&byte| char::from(byte)).collect();
            return Some(format!("/proc/distlab/socket @{name}").into());
        }
        let path = self.mounts.real(as_path(&name)).unwrap_or_else(|| as_path(&name).into());
        resolved(&PathArgument::Plain(0).start(call), &path, access)
    }
}
