//! Makes libstdc++'s `std::random_device` call `getrandom`, on a processor that cannot hide its generator.
//!
//! The function is found by its symbol, and replaced in memory. A search for the bytes of `rdrand` would also cover
//! stripped programs, but could match data or a part of another instruction.
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Mutex;

use elf::ElfStream;
use elf::abi::ET_DYN;
use elf::endian::LittleEndian;
use nix::sys::ptrace::{self, AddressType};

use super::super::tracee::{Call, Result, file_mappings};

/// `std::random_device::_M_getval()`, which returns 32 bits.
const SYMBOL: &str = "_ZNSt13random_device9_M_getvalEv";

type Code = [u8; 24];

#[rustfmt::skip]
const REPLACEMENT: Code = [
    0xf3, 0x0f, 0x1e, 0xfa,       // endbr64
    0x31, 0xd2,                   // xor  edx, edx
    0x52,                         // push rdx
    0x48, 0x89, 0xe7,             // mov  rdi, rsp
    0xbe, 0x04, 0x00, 0x00, 0x00, // mov  esi, 4
    0xb8, 0x3e, 0x01, 0x00, 0x00, // mov  eax, SYS_getrandom
    0x0f, 0x05,                   // syscall
    0x58,                         // pop  rax
    0xc3,                         // ret
];

/// The definition of [`SYMBOL`] in a file.
#[derive(Clone, Copy)]
struct Definition {
    address: u64,
    /// Whether the address is relative to the file's first mapping.
    is_relative: bool,
    start: Code,
}

/// The results of [`find`], by device, inode, size and change time. A server's symbols can take 100 MB.
static CACHE: Mutex<BTreeMap<[u64; 5], Option<Definition>>> = Mutex::new(BTreeMap::new());

/// Replaces the function in the program of `call`, and in the libraries that it has loaded.
pub fn replace(call: &Call) -> Result<()> {
    for mapping in file_mappings(call.thread).iter().filter(|mapping| mapping.offset == 0) {
        let Some(Definition { address, is_relative, start }) = find_cached(&mapping.path) else { continue };
        let address = address.wrapping_add(if is_relative { mapping.addresses.start } else { 0 });
        if call.read(address).is_ok_and(|code| code == start) {
            for (word, address) in REPLACEMENT.as_chunks().0.iter().zip((address..).step_by(8)) {
                ptrace::write(call.thread, address as AddressType, i64::from_le_bytes(*word))?;
            }
        }
    }
    Ok(())
}

fn find_cached(path: &Path) -> Option<Definition> {
    let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    let key = [file.dev(), file.ino(), file.size(), file.ctime() as u64, file.ctime_nsec() as u64];
    match CACHE.try_lock() {
        Ok(mut cache) => *cache.entry(key).or_insert_with(|| find(path)),
        Err(_) => find(path), // after a fork, the lock may never be released
    }
}

/// Searches the symbol tables of an ELF file. The loader ignores sections, so they may be malformed.
fn find(path: &Path) -> Option<Definition> {
    let file = File::open(path).ok()?;
    let mut elf = ElfStream::<LittleEndian, _>::open_stream(&file).ok()?;
    let symbol = [ElfStream::dynamic_symbol_table, ElfStream::symbol_table].iter().find_map(|table| {
        let (symbols, names) = table(&mut elf).ok()??;
        symbols.iter().find(|symbol| {
            !symbol.is_undefined()
                && symbol.st_size >= REPLACEMENT.len() as u64
                && names.get_raw(symbol.st_name as usize).is_ok_and(|name| name == SYMBOL.as_bytes())
        })
    })?;
    let (text, mut start) = (elf.section_headers().get(usize::from(symbol.st_shndx))?, Code::default());
    file.read_exact_at(&mut start, symbol.st_value.checked_sub(text.sh_addr)?.checked_add(text.sh_offset)?)
        .ok()?;
    Some(Definition { address: symbol.st_value, is_relative: elf.ehdr.e_type == ET_DYN, start })
}
