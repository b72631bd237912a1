//! Translates between the paths that a program sees and the real ones.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc::*;

use super::scheduler::Tracer;
use super::tracee::{Call, Result};

/// The room for each of the two paths of a call in the argument buffer.
const PATH_BYTES: u64 = 2048;

/// The paths that lead into the caller's own folder in `/proc`.
const OWN_PATHS: [(&str, &str); 6] = [
    ("/proc/self", ""),
    ("/proc/thread-self", ""),
    ("/dev/fd", "fd"),
    ("/dev/stdin", "fd/0"),
    ("/dev/stdout", "fd/1"),
    ("/dev/stderr", "fd/2"),
];

/// Absolute paths that a program sees, each with its real path. The longest match applies.
#[derive(Clone, Default)]
pub struct Mounts(pub Vec<(PathBuf, PathBuf)>);

/// Replaces the longest matching start of `path`, or the first of several such.
fn replace_start<'a>(
    path: &Path,
    pairs: impl Iterator<Item = (&'a PathBuf, &'a PathBuf)>,
) -> Option<PathBuf> {
    let matches = pairs.filter_map(|(old, new)| Some((new, path.strip_prefix(old).ok()?)));
    let (new, rest) = matches.min_by_key(|(_, rest)| rest.as_os_str().len())?;
    let replaced = if rest.as_os_str().is_empty() { new.clone() } else { new.join(rest) };
    Some(if path.as_os_str().as_bytes().ends_with(b"/") { replaced.join("") } else { replaced })
}

impl Mounts {
    pub fn real(&self, path: &Path) -> Option<PathBuf> {
        replace_start(path, self.0.iter().map(|(seen, real)| (seen, real)))
    }

    /// Returns the path under which a program sees `path`. Mounts that only give another its parents do not apply.
    pub fn seen(&self, path: &Path) -> PathBuf {
        let is_parent = |seen: &Path, real: &Path| {
            self.0
                .iter()
                .any(|other| other.0 != seen && other.0.starts_with(seen) && other.1.starts_with(real))
        };
        let applying = self.0.iter().filter(|(seen, real)| path.starts_with(real) && !is_parent(seen, real));
        replace_start(path, applying.map(|(seen, real)| (real, seen))).unwrap_or_else(|| path.into())
    }

    /// Removes each `..` that follows a folder from an absolute path. The kernel would take it to the real parent.
    fn without_parents(&self, path: &Path) -> PathBuf {
        let is_folder = |seen: &Path| {
            fs::symlink_metadata(self.real(seen).as_deref().unwrap_or(seen)).is_ok_and(|file| file.is_dir())
        };
        path.iter().fold(PathBuf::new(), |mut plain, name| {
            if name == ".." && !plain.ends_with("..") && is_folder(&plain) {
                plain.pop();
            } else {
                plain.push(name);
            }
            plain
        })
    }

    /// Returns `true` if a relative path could lead into a mount, as in `mkdir -p`, which goes folder by folder.
    fn may_enter(&self, path: &Path) -> bool {
        let first = path.iter().find(|&name| name != ".");
        self.0.iter().flat_map(|(seen, _)| seen).any(|name| Some(name) == first)
    }
}

/// The place of a path among the arguments of a call.
#[derive(Clone, Copy)]
pub enum PathArgument {
    /// A path from the working directory, at this index.
    Plain(usize),
    /// A path at this index, from the folder whose descriptor is the argument before it.
    At(usize),
    /// The contents of a new symbolic link.
    Target,
}

impl PathArgument {
    /// Returns the paths of a call. The last one is the name that it creates or removes, if it does that.
    pub fn all(call: &Call) -> &'static [Self] {
        match call.number() {
            SYS_open | SYS_creat | SYS_stat | SYS_lstat | SYS_statfs | SYS_access | SYS_readlink
            | SYS_execve | SYS_truncate | SYS_chdir | SYS_mkdir | SYS_rmdir | SYS_unlink | SYS_mknod
            | SYS_chmod | SYS_chown | SYS_lchown | SYS_utime | SYS_utimes | SYS_chroot | SYS_getxattr
            | SYS_lgetxattr | SYS_setxattr | SYS_lsetxattr | SYS_listxattr | SYS_llistxattr
            | SYS_removexattr | SYS_lremovexattr => &[Self::Plain(0)],
            SYS_openat | SYS_openat2 | SYS_newfstatat | SYS_statx | SYS_faccessat | SYS_faccessat2
            | SYS_readlinkat | SYS_execveat | SYS_mkdirat | SYS_unlinkat | SYS_mknodat | SYS_fchmodat
            | SYS_fchmodat2 | SYS_fchownat | SYS_utimensat | SYS_futimesat => &[Self::At(1)],
            SYS_inotify_add_watch => &[Self::Plain(1)],
            SYS_rename | SYS_link => &[Self::Plain(0), Self::Plain(1)],
            SYS_renameat | SYS_renameat2 | SYS_linkat => &[Self::At(1), Self::At(3)],
            SYS_symlink => &[Self::Target, Self::Plain(1)],
            SYS_symlinkat => &[Self::Target, Self::At(2)],
            _ => &[],
        }
    }

    fn index(self) -> usize {
        match self {
            Self::Plain(index) | Self::At(index) => index,
            Self::Target => 0,
        }
    }

    pub fn read(self, call: &Call) -> PathBuf {
        OsString::from_vec(call.read_path(call.arguments()[self.index()])).into()
    }

    /// Returns the link in `/proc` to the folder at which a relative path starts.
    pub fn start(self, call: &Call) -> PathBuf {
        match self {
            Self::At(index) if call.arguments()[index - 1] as i32 != AT_FDCWD => {
                call.descriptor_path(index - 1)
            }
            _ => format!("/proc/{}/cwd", call.thread).into(),
        }
    }
}

/// Returns a path by which the tracer reaches the last path of a call with real paths.
pub fn last_path(call: &Call) -> PathBuf {
    let Some(argument) = PathArgument::all(call).last() else { return PathBuf::new() };
    let (start, path) = (argument.start(call), argument.read(call));
    let process = PathBuf::from(format!("/proc/{}", call.thread));
    let own = OWN_PATHS.map(|(seen, real)| (seen.into(), process.join(real)));
    let path = Mounts(own.into()).real(&path).unwrap_or(path);
    if path.as_os_str().is_empty() { start } else { start.join(path) }
}

/// Returns `/proc/self/NAME` for that file of any process or thread.
fn own_process_file(path: &Path) -> Option<PathBuf> {
    let names_process =
        |name: &str| matches!(name, "self" | "thread-self" | "task") || name.parse::<u32>().is_ok();
    let folder = path.strip_prefix("/proc").ok()?.parent()?.to_str()?;
    folder.split('/').all(names_process).then_some(Path::new("/proc/self").join(path.file_name()?))
}

fn numbers_in(path: &Path) -> impl Iterator<Item = i32> {
    path.iter().filter_map(|name| name.to_str()?.parse().ok())
}

impl Tracer {
    pub fn real_path(&self, call: &Call, argument: PathArgument) -> Option<PathBuf> {
        let path = argument.read(call);
        let is_target = matches!(argument, PathArgument::Target);
        let absolute = || Some(self.mounts.seen(&fs::read_link(argument.start(call)).ok()?).join(&path));
        // Only a host has mounts whose parents are not their real ones.
        if self.root.is_none() && !is_target && path.iter().any(|name| name == "..") {
            let plain = self.mounts.without_parents(&absolute()?);
            return self.mounts.real(&plain).or(Some(plain));
        }
        let has_id = || numbers_in(&path).any(|id| self.ids.real_id(id) != id);
        if path.is_relative() && (is_target || !(self.mounts.may_enter(&path) || has_id())) {
            return None;
        }
        let path = if path.is_relative() { absolute()? } else { path };
        if path.starts_with("/proc")
            && numbers_in(&path).any(|id| self.ids.real_id(id) != id && self.is_gone(id))
        {
            return None;
        }
        let mounted = self.mounts.real(&path).or_else(|| self.mounts.real(&own_process_file(&path)?));
        mounted.or_else(|| self.ids.real_path(path.as_os_str().as_bytes()).map(PathBuf::from))
    }

    /// Returns a copy of `call` with real paths, if those differ. It is valid until another thread runs.
    pub fn with_real_paths(&mut self, call: &Call) -> Result<Option<Call>> {
        let mut changed = None;
        for (&argument, offset) in PathArgument::all(call).iter().zip([0, PATH_BYTES]) {
            if let Some(real) = self.real_path(call, argument) {
                let address = self.write_path(call, offset, &real)?;
                changed = Some(changed.unwrap_or(*call).with_argument(argument.index(), address));
            }
        }
        Ok(changed)
    }

    /// Writes a path into the argument buffer, and returns its address.
    pub fn write_path(&mut self, call: &Call, offset: u64, path: &Path) -> Result<u64> {
        let (address, bytes) = (self.argument_buffer(call)? + offset, path.as_os_str().as_bytes());
        if bytes.len() as u64 >= PATH_BYTES {
            return Err(Errno::ENAMETOOLONG.into());
        }
        call.write(address, &[bytes, b"\0"].concat()).map(|()| address)
    }

    /// Lets the kernel execute a call with its real paths.
    pub fn pass_with_real_paths(&mut self, call: &Call) -> Result<()> {
        match self.with_real_paths(call)? {
            Some(changed) if matches!(call.number(), SYS_execve | SYS_execveat) => {
                self.choices.may_preempt = false;
                changed.store()
            }
            Some(changed) => call.finish(self.execute(&changed)?),
            None => Ok(()),
        }
    }

    /// Handles `getcwd` or `readlink`, whose buffer and its size are the arguments from `index` on.
    pub fn return_path(&mut self, call: &Call, index: usize) -> Result<()> {
        let link = PathArgument::all(call).first().map(|argument| argument.read(call)).unwrap_or_default();
        if self.mounts.0.is_empty() && !link.starts_with("/proc") {
            return self.pass_with_real_paths(call);
        }
        let (real, buffer) = (self.with_real_paths(call)?.unwrap_or(*call), self.argument_buffer(call)?);
        let result =
            self.execute(&real.with_argument(index, buffer).with_argument(index + 1, 2 * PATH_BYTES))?;
        let Ok(length) = usize::try_from(result) else { return call.finish(result) };
        let mut bytes = call.read_path(buffer);
        bytes.truncate(length);
        let mut seen = self.mounts.seen(OsString::from_vec(bytes).as_ref()).into_os_string().into_vec();
        let (address, size) = (call.arguments()[index], call.arguments()[index + 1] as usize);
        if call.number() == SYS_getcwd {
            seen.push(0);
            if seen.len() > size {
                return call.fail(Errno::ERANGE);
            }
        } else if link == Path::new("/proc/thread-self") {
            seen = [call.process, call.thread]
                .map(|id| self.ids.virtual_id(id).to_string())
                .join("/task/")
                .into();
        } else if link == Path::new("/proc/self") {
            seen = self.ids.virtual_id(call.process).to_string().into();
        }
        seen.truncate(size);
        call.write(address, &seen).and_then(|()| call.finish(seen.len() as i64))
    }
}
