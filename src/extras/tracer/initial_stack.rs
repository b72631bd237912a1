//! Rewrites the stack of a newly loaded program, so that it does not depend on the machine or on real paths.
use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;

use nix::libc;

use super::scheduler::Tracer;
use super::tracee::{Call, Result};

const STACK_ALIGNMENT: u64 = 1 << 16;

/// The entry that marks an environment which `distlab.extras.processes.padding` has padded.
const PADDED: &[u8] = b"DISTLAB_PADDED=1\0";

impl Tracer {
    /// Prepares the stack, which holds argc, the arguments, a null, the environment, a null, and the auxiliary vector.
    pub fn prepare_stack(&mut self, call: Call, vdso: Option<u64>) -> Result<()> {
        let vdso_entry = vdso.map_or([libc::AT_IGNORE, 0], |image| [libc::AT_SYSINFO_EHDR, image]);
        let start = call.registers.rsp + 8 * (call.read_word(call.registers.rsp)? + 2);
        let mut environment = start..start;
        while call.read_word(environment.end)? != 0 {
            environment.end += 8;
        }
        let mut address = environment.end + 8;
        loop {
            match call.read_pair(address)? {
                (libc::AT_NULL, _) => return align_stack(call, address + 16),
                (libc::AT_SYSINFO_EHDR, _) => {
                    call.write(address, vdso_entry.map(u64::to_le_bytes).as_flattened())?
                }
                (libc::AT_RANDOM, bytes) => _ = self.write_random(&call, bytes, 16)?,
                (libc::AT_EXECFN, path) => {
                    sort_padded_environment(&call, &environment, path)?;
                    self.hide_real_path(&call, path)?;
                }
                _ => {}
            }
            address += 16;
        }
    }

    /// Replaces the real path of the program, which is at `address`. The interpreter of a script gets a copy as its
    /// first or second argument.
    fn hide_real_path(&self, call: &Call, address: u64) -> Result<()> {
        let real = call.read_path(address);
        let mut seen = self.mounts.seen(OsStr::from_bytes(&real).as_ref()).as_os_str().as_bytes().to_vec();
        if seen == real || seen.len() > real.len() {
            return Ok(());
        }
        seen.resize(real.len(), 0);
        for index in 1..call.read_word(call.registers.rsp)?.min(3) {
            let argument = call.read_word(call.registers.rsp + 8 * (index + 1))?;
            if call.read_path(argument) == real {
                call.write(argument, &seen)?;
            }
        }
        call.write(address, &seen)
    }
}

/// Sorts the `pointers` of a padded environment by the lengths of their strings, which end at `end`. Shells reorder
/// variables, and the heap of a Go program depends on their order.
fn sort_padded_environment(call: &Call, pointers: &Range<u64>, end: u64) -> Result<()> {
    if pointers.is_empty() {
        return Ok(());
    }
    let mut address = call.read_word(pointers.start)?;
    let mut strings = vec![0; end.saturating_sub(address) as usize];
    call.read_some(address, &mut strings)?;
    let (mut entries, mut is_padded) = (Vec::new(), false);
    for string in strings.split_inclusive(|&byte| byte == 0) {
        entries.push((string.len(), address));
        address += string.len() as u64;
        is_padded |= string == PADDED;
    }
    if !is_padded {
        return Ok(());
    }
    entries.sort_unstable();
    let sorted: Vec<_> = entries.iter().flat_map(|(_, address)| address.to_le_bytes()).collect();
    call.write(pointers.start, &sorted)
}

/// Moves the vectors of a new program, which end at `end`, so that the addresses on its stack do not depend on the
/// lengths of its path, arguments and environment.
fn align_stack(mut call: Call, end: u64) -> Result<()> {
    let mut vectors = vec![0; (end - call.registers.rsp) as usize];
    call.read_some(call.registers.rsp, &mut vectors)?;
    call.registers.rsp &= !(STACK_ALIGNMENT - 1);
    // The kernel has mapped 128 KB below the strings, which only a huge list of arguments exceeds.
    call.write(call.registers.rsp, &vectors).map_or(Ok(()), |()| call.finish(0))
}
