//! The buffers of a read or a write in the memory of a program, as one sequence of bytes.
use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc;

use super::tracee::{Call, Result, required};

/// The address and the length of each buffer.
pub struct Buffers(Vec<(u64, u64)>);

impl Buffers {
    pub fn of(call: &Call) -> Result<Self> {
        let [_, address, count, ..] = call.arguments();
        let (vector, count) = match call.number() {
            libc::SYS_readv | libc::SYS_writev | libc::SYS_preadv | libc::SYS_pwritev => (address, count),
            libc::SYS_sendmsg | libc::SYS_recvmsg => {
                call.read_pair(address.wrapping_add(offset_of!(libc::msghdr, msg_iov) as u64))?
            }
            _ => return Ok(Self(vec![(address, count)])),
        };
        if count > libc::UIO_MAXIOV as u64 {
            return Err(Errno::EINVAL.into());
        }
        let mut entries = vec![[0; 16]; count as usize];
        if call.read_some(vector, entries.as_flattened_mut())? < 16 * entries.len() {
            return Err(Errno::EFAULT.into());
        }
        Ok(Self(
            entries
                .into_iter()
                .map(u128::from_le_bytes)
                .map(|entry| (entry as u64, (entry >> 64) as u64))
                .collect(),
        ))
    }

    pub fn length(&self) -> u64 {
        self.0.iter().fold(0, |sum, buffer| sum.saturating_add(buffer.1))
    }

    /// Returns the addresses and the lengths of the parts that hold up to `limit` bytes from `offset` on.
    pub fn parts(&self, mut offset: u64, mut limit: u64) -> impl Iterator<Item = (u64, usize)> {
        self.0.iter().filter_map(move |&(address, length)| {
            let skipped = offset.min(length);
            let taken = limit.min(length - skipped);
            (offset, limit) = (offset - skipped, limit - taken);
            (taken > 0).then_some((address.wrapping_add(skipped), taken as usize))
        })
    }

    pub fn read(&self, call: &Call, offset: u64, limit: u64) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for (address, length) in self.parts(offset, limit) {
            let start = bytes.len();
            bytes.resize(start + length, 0);
            if call.read_some(address, &mut bytes[start..])? < length {
                return Err(Errno::EFAULT.into());
            }
        }
        Ok(bytes)
    }

    pub fn write(&self, call: &Call, offset: u64, mut bytes: &[u8]) -> Result<()> {
        for (address, length) in self.parts(offset, bytes.len() as u64) {
            call.write(required(address)?, &bytes[..length])?;
            bytes = &bytes[length..];
        }
        Ok(())
    }
}
