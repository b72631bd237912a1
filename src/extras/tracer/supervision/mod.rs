//! Tells the owner of a command which files, ports and programs it is about to use.
//!
//! The owner keeps parallel runs apart, and builds Go programs. No virtual time passes and nothing is drawn while it
//! is consulted, so a run does not depend on how often that happens.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns
mod accesses;
mod polling;
mod ports;

use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use nix::libc::*;

use super::scheduler::Tracer;
use super::tracee::{Call, Error, Result};
use crate::program::Failure;
pub use accesses::Access;
use polling::Polling;
use ports::Ports;

/// The owner of a command. Its methods run on the tracer's thread.
pub trait Supervisor: Send {
    /// Prepares an access to a real, absolute path. Returns `false` to end the run instead.
    fn allows(&mut self, access: Access, path: &Path) -> bool;

    /// Returns the program to execute in place of the `go` command at `path`, or `None` to end the run.
    fn replace_go(
        &mut self,
        path: &Path,
        folder: &Path,
        arguments: Vec<OsString>,
        environment: Vec<OsString>,
    ) -> Option<PathBuf>;
}

/// A supervisor, and the state that decides what it is told.
pub struct Supervision {
    supervisor: Box<dyn Supervisor>,
    claims: PathBuf,
    private: PathBuf,
    ports: Ports,
    polling: Polling,
}

impl Supervision {
    /// Reports all changes outside the folder `private`. A read is reported if the folder `claims`, which mirrors
    /// the file system, has a file for its path or a parent. Polling is slowed after `free_polls` connections.
    pub fn new(supervisor: Box<dyn Supervisor>, claims: PathBuf, private: PathBuf, free_polls: u64) -> Self {
        Self { supervisor, claims, private, ports: Ports::default(), polling: Polling::new(free_polls) }
    }

    fn report(&mut self, access: Access, path: &Path) -> Result<()> {
        let is_relevant = match access {
            Access::Execute | Access::Poll => true,
            _ if path.starts_with(&self.private) => false,
            Access::Look | Access::Read => {
                match fs::metadata(self.claims.join(path.strip_prefix("/").unwrap_or(path))) {
                    Ok(claim) => claim.is_file() || access == Access::Read,
                    Err(error) => error.kind() == ErrorKind::NotADirectory,
                }
            }
            _ => true,
        };
        if !is_relevant || self.supervisor.allows(access, path) { Ok(()) } else { Err(ended()) }
    }
}

fn ended() -> Error {
    Error::Fatal(Failure::Other("was ended by its supervisor".into()))
}

/// Returns the strings of the null-terminated vector at `address`.
fn read_strings(call: &Call, address: u64) -> Vec<OsString> {
    let pointers = (0..).map_while(|index| call.read_word(address.wrapping_add(8 * index)).ok());
    let string = |start: u64| {
        let mut bytes = Vec::new();
        loop {
            match call.read_path(start.wrapping_add(bytes.len() as u64)) {
                part if part.is_empty() => return OsString::from_vec(bytes),
                part => bytes.extend(part),
            }
        }
    };
    pointers.take_while(|&pointer| pointer != 0).map(string).collect()
}

impl Tracer {
    /// Like [`on_syscall`](Self::on_syscall), but consults the supervisor first, if there is one.
    pub fn on_supervised_call(&mut self, call: &Call) -> Result<()> {
        let Some(mut supervision) = self.supervision.take() else { return self.on_syscall(call) };
        let result = self.supervise(&mut supervision, call);
        self.supervision = Some(supervision);
        result
    }

    fn supervise(&mut self, supervision: &mut Supervision, call: &Call) -> Result<()> {
        for (access, path) in self.accesses(call) {
            if call.number() == SYS_execve && path.ends_with("go") && path.is_file() {
                let [_, arguments, environment, ..] = call.arguments();
                let folder = fs::read_link(format!("/proc/{}/cwd", call.thread)).unwrap_or_default();
                let (arguments, environment) =
                    (read_strings(call, arguments), read_strings(call, environment));
                let program = supervision.supervisor.replace_go(&path, &folder, arguments, environment);
                self.choices.may_preempt = false; // other threads share the argument buffer
                return call.with_argument(0, self.write_path(call, 0, &program.ok_or_else(ended)?)?).store();
            }
            supervision.report(access, &path)?;
        }
        match call.number() {
            SYS_bind if supervision.ports.bind(call) => self.reuse_port(call)?,
            SYS_connect => supervision.ports.connect(call),
            SYS_write | SYS_sendto => self.record_message(&mut supervision.polling, call),
            _ => {}
        }
        self.on_syscall(call)?;
        if call.number() == SYS_connect && self.slow_polling(&mut supervision.polling, call)? {
            let program = fs::read_link(format!("/proc/{}/exe", call.thread)).unwrap_or_default();
            supervision.report(Access::Poll, &program)?;
        }
        Ok(())
    }

    /// Lets a `bind` ignore the TCP connections of earlier runs, which keep their port for a minute of real time.
    fn reuse_port(&mut self, call: &Call) -> Result<()> {
        let (socket, level) = (call.arguments()[0], SOL_SOCKET as u64);
        let value = self.write_argument(call, [0, 4].map(u64::to_le_bytes).as_flattened())?;
        self.make_call(call, SYS_getsockopt, &[socket, level, SO_TYPE as u64, value, value + 8])?;
        if call.read_word(value)? == SOCK_STREAM as u64 {
            call.write(value, &1u32.to_le_bytes())?;
            self.make_call(call, SYS_setsockopt, &[socket, level, SO_REUSEADDR as u64, value, 4])?;
        }
        self.enter_again(call)
    }
}
