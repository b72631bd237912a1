//! Confines Unix sockets to their host. They are real, so others could reach a resolver, a proxy or another host.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc::*;

use super::super::descriptors::identity_at;
use super::super::scheduler::Tracer;
use super::super::sockets::{ADDRESS_BYTES, FAMILY, as_path, read_name};
use super::super::tracee::{Call, Result};
use super::Host;

impl Host {
    /// Returns the start of the real names of the host's abstract sockets.
    fn abstract_prefix(&mut self) -> Result<Vec<u8>> {
        Ok([b"\0", self.rendezvous()?.name.as_bytes()].concat())
    }

    fn real_name(&mut self, tracer: &Tracer, call: &Call, name: &[u8]) -> Result<Vec<u8>> {
        if name[0] == 0 {
            return Ok([&self.abstract_prefix()?, name].concat());
        }
        let path = as_path(name);
        let real = tracer.mounts.real(path).unwrap_or_else(|| path.into());
        let reached = Path::new(&format!("/proc/{}/cwd", call.thread)).join(&real);
        let resolved =
            reached.canonicalize().or_else(|_| reached.parent().unwrap_or(&reached).canonicalize());
        if !resolved.map_err(|_| Errno::ENOENT)?.starts_with(&self.root) {
            let feature = format!("a Unix socket outside of its own folders ({})", path.display());
            let report = if call.number() == SYS_bind { Self::refuse } else { Self::lack };
            report(self, tracer, &feature, Errno::ENOENT)?;
        }
        Ok(real.as_os_str().as_bytes().into())
    }

    /// Handles `bind`, `connect`, `sendto` and `sendmsg` on a descriptor that is not a simulated socket.
    pub(super) fn use_unix_address(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let (arguments, index) = (call.arguments(), if call.number() == SYS_sendto { 4 } else { 1 });
        let (address, length) = match call.number() {
            SYS_sendmsg => call.read_pair(arguments[1])?,
            _ => (arguments[index], arguments[index + 1]),
        };
        let Some(name) = read_name(call, address, length as u32) else { return tracer.on_syscall(call) };
        let real = [&FAMILY[..], &self.real_name(tracer, call, &name)?].concat();
        if real.len() > ADDRESS_BYTES {
            return self.refuse(
                tracer,
                "a Unix socket whose real name exceeds 108 bytes",
                Errno::ENAMETOOLONG,
            );
        }
        let (buffer, length) = (tracer.write_argument(call, &real)?, real.len() as u64);
        let changed = if call.number() == SYS_sendmsg {
            let header = buffer + ADDRESS_BYTES.next_multiple_of(8) as u64;
            call.write(header, &call.read::<{ size_of::<msghdr>() }>(arguments[1])?)?;
            call.write(header, [buffer, length].map(u64::to_le_bytes).as_flattened())?;
            call.with_argument(1, header)
        } else {
            call.with_argument(index, buffer).with_argument(index + 1, length)
        };
        if tracer.try_in_place(call, &changed)? && call.number() == SYS_bind && name[0] != 0 {
            let path = Path::new(&format!("/proc/{}/cwd", call.thread)).join(as_path(&real[FAMILY.len()..]));
            identity_at(&path).into_iter().for_each(|socket| tracer.on_file_created(socket));
        }
        Ok(())
    }

    /// Handles `getsockname` and `getpeername` on a descriptor that is not a simulated socket.
    pub(super) fn return_unix_address(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let length = tracer.write_argument(call, &ADDRESS_BYTES.to_le_bytes())?;
        tracer.make_call(call, call.number(), &[call.arguments()[0], length + 8, length])?;
        let real = read_name(call, length + 8, call.read_word(length)? as u32).unwrap_or_default();
        let seen = match real.first() {
            Some(1..) => [tracer.mounts.seen(as_path(&real)).as_os_str().as_bytes(), b"\0"].concat(),
            _ => real.strip_prefix(&self.abstract_prefix()?[..]).unwrap_or(&real).into(),
        };
        call.write_sized(1, &[&FAMILY[..], &seen].concat()).and_then(|()| call.finish(0))
    }
}
