//! Reads the executables and libraries of a process. All seeds share the results.
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use elf::abi::{PF_W, PT_GNU_RELRO, PT_LOAD, SHF_ALLOC, SHF_EXECINSTR};
use elf::segment::ProgramHeader;
use nix::unistd::Pid;

use super::super::tracee::file_mappings;
use super::frames::FrameTable;
use super::sites::{Code, Scope};
use super::trampolines::Patch;

type Elf = elf::ElfStream<elf::endian::LittleEndian, File>;

/// The functions at whose entry threads switch. The locks of C11 and C++ call them.
const LOCK_FUNCTIONS: &str = "pthread_mutex_lock pthread_mutex_trylock pthread_mutex_timedlock \
    pthread_mutex_clocklock pthread_mutex_unlock pthread_rwlock_rdlock pthread_rwlock_tryrdlock \
    pthread_rwlock_timedrdlock pthread_rwlock_clockrdlock pthread_rwlock_wrlock pthread_rwlock_trywrlock \
    pthread_rwlock_timedwrlock pthread_rwlock_clockwrlock pthread_rwlock_unlock pthread_spin_lock \
    pthread_spin_trylock pthread_spin_unlock pthread_cond_wait pthread_cond_timedwait pthread_cond_clockwait \
    pthread_cond_signal pthread_cond_broadcast pthread_barrier_wait sem_wait sem_trywait sem_timedwait \
    sem_clockwait sem_post sem_getvalue";

/// A symbol that each runtime exports, and the language that it executes.
const RUNTIMES: [(&str, &str); 8] = [
    ("Py_Initialize", "Python"),
    ("JLI_Launch", "Java"),
    ("JNI_CreateJavaVM", "Java"),
    ("napi_create_object", "JavaScript"),
    ("ruby_init", "Ruby"),
    ("Perl_eval_pv", "Perl"),
    ("enif_alloc", "Erlang"),
    ("coreclr_initialize", ".NET"),
];

/// The libraries that belong to the system wherever they are installed.
const SYSTEM_LIBRARIES: [&str; 9] =
    ["ld-", "libc.", "libm.", "libpthread", "libgcc", "libstdc++", "libc++", "libasan", "libtsan"];

/// Parts of the mangled names of Rust's atomic loads and stores, which a debug build does not inline.
const ATOMIC_FUNCTIONS: [&str; 2] = ["4core4sync6atomic11atomic_load", "4core4sync6atomic12atomic_store"];

/// More code than this is not rewritten, since each seed would copy several times as much.
const MAX_CODE_BYTES: u64 = 32 << 20;

const MAX_CACHED_FILES: usize = 256;

pub struct Section {
    pub address: u64,
    pub bytes: Vec<u8>,
}

impl Section {
    fn read(elf: &mut Elf, name: &str) -> Option<Self> {
        let header =
            *elf.section_header_by_name(name).ok()?.filter(|header| header.sh_size <= MAX_CODE_BYTES)?;
        Some(Self { address: header.sh_addr, bytes: elf.section_data(&header).ok()?.0.to_vec() })
    }

    /// Returns the bytes from `address` to the end, or none if it is outside.
    pub fn starting_at(&self, address: u64) -> &[u8] {
        self.bytes.get(address.wrapping_sub(self.address) as usize..).unwrap_or_default()
    }
}

/// An ELF file. Its addresses are those that the linker has assigned.
pub struct Binary {
    pub path: PathBuf,
    /// The language whose runtime the file contains.
    pub language: Option<&'static str>,
    pub addresses: Range<u64>,
    pub lock_functions: Vec<(Range<u64>, &'static str)>,
    frame_table: OnceLock<Option<FrameTable>>,
    /// The patch for each [`Scope`].
    patches: [OnceLock<Option<Arc<Patch>>>; 2],
}

fn open(path: &Path) -> Option<Elf> {
    Elf::open_stream(File::open(path).ok()?).ok()
}

fn addresses(segment: &ProgramHeader) -> Range<u64> {
    segment.p_vaddr..segment.p_vaddr.saturating_add(segment.p_memsz)
}

fn atomic_functions(elf: &mut Elf) -> BTreeSet<u64> {
    let Ok(Some((symbols, names))) = elf.symbol_table() else { return BTreeSet::new() };
    let is_atomic = |name: &str| ATOMIC_FUNCTIONS.iter().any(|part| name.contains(part));
    let atomic = symbols.iter().filter(|symbol| names.get(symbol.st_name as usize).is_ok_and(is_atomic));
    atomic.map(|symbol| symbol.st_value).collect()
}

impl Binary {
    pub fn cached(path: &Path) -> Option<Arc<Self>> {
        type Version = (PathBuf, u64, u64, i64, i64);
        static CACHE: Mutex<BTreeMap<Version, Arc<Binary>>> = Mutex::new(BTreeMap::new());
        let file = path.metadata().ok().filter(|file| file.is_file())?;
        let version = (path.to_owned(), file.ino(), file.size(), file.ctime(), file.ctime_nsec());
        if let Some(known) = CACHE.lock().ok()?.get(&version) {
            return Some(known.clone());
        }
        let binary = Arc::new(Self::read(path)?);
        let mut cache = CACHE.lock().ok()?;
        cache.retain(|older, _| older.0 != path || *older == version);
        if cache.len() == MAX_CACHED_FILES {
            cache.clear();
        }
        Some(cache.entry(version).or_insert(binary).clone())
    }

    fn read(path: &Path) -> Option<Self> {
        let mut elf = open(path)?;
        let loaded = || elf.segments().iter().filter(|segment| segment.p_type == PT_LOAD).map(addresses);
        let addresses = loaded().next()?.start & !0xfff..loaded().next_back()?.end;
        let mut language = elf.section_header_by_name(".go.buildinfo").ok().flatten().map(|_| "Go");
        let mut lock_functions = Vec::new();
        if let Ok(Some((symbols, names))) = elf.dynamic_symbol_table() {
            for symbol in symbols.iter().filter(|symbol| !symbol.is_undefined()) {
                let name = names.get(symbol.st_name as usize).unwrap_or_default();
                language = language.or(RUNTIMES.iter().find(|known| known.0 == name).map(|known| known.1));
                if (name.starts_with("pthread_") || name.starts_with("sem_"))
                    && let Some(name) = LOCK_FUNCTIONS.split(' ').find(|&known| known == name)
                {
                    lock_functions
                        .push((symbol.st_value..symbol.st_value.saturating_add(symbol.st_size), name));
                }
            }
        }
        lock_functions.sort_by_key(|(function, _)| function.start);
        lock_functions.dedup_by_key(|(function, _)| function.start);
        let (frame_table, patches) = Default::default();
        Some(Self { path: path.into(), language, addresses, lock_functions, frame_table, patches })
    }

    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into()
    }

    fn is_system_library(&self) -> bool {
        ["/lib", "/lib64", "/usr/lib", "/usr/lib64"].iter().any(|folder| self.path.starts_with(folder))
            || SYSTEM_LIBRARIES.iter().any(|prefix| self.name().starts_with(prefix))
    }

    pub fn frame_table(&self) -> Option<&FrameTable> {
        let read = || Section::read(&mut open(&self.path)?, ".eh_frame").map(FrameTable::new);
        self.frame_table.get_or_init(read).as_ref()
    }

    /// Returns the changes that add switch points, or `None` if the code is too large or cannot be found.
    pub fn patch(&self, scope: Scope) -> Option<Arc<Patch>> {
        self.patches[scope as usize].get_or_init(|| Some(Arc::new(self.code(scope)?.patch()))).clone()
    }

    fn code(&self, scope: Scope) -> Option<Code<'_>> {
        let mut elf = open(&self.path)?;
        let text = Section::read(&mut elf, ".text")?;
        let (mut data, mut variables) = (Vec::new(), 0..0);
        let mut functions: Vec<_> =
            self.lock_functions.iter().map(|(function, _)| function.clone()).collect();
        if scope == Scope::Everything {
            functions = self.frame_table()?.functions().collect();
            for header in elf.section_headers().clone() {
                if header.sh_flags as u32 & (SHF_ALLOC | SHF_EXECINSTR) == SHF_ALLOC {
                    data.push(Section {
                        address: header.sh_addr,
                        bytes: elf.section_data(&header).ok()?.0.to_vec(),
                    });
                }
            }
            let writable = elf.segments().iter().find(|segment| segment.p_flags & PF_W != 0);
            let constant = elf.segments().iter().find(|segment| segment.p_type == PT_GNU_RELRO);
            let start =
                constant.map(|segment| addresses(segment).end).or(writable.map(|segment| segment.p_vaddr));
            variables = start.unwrap_or(u64::MAX)..self.addresses.end;
        }
        Some(Code {
            scope,
            text,
            data,
            variables,
            functions,
            lock_functions: &self.lock_functions,
            atomic_functions: atomic_functions(&mut elf),
            has_fixed_address: self.addresses.start != 0,
        })
    }
}

/// A binary in the memory of a process.
#[derive(Clone)]
pub struct Module {
    pub binary: Arc<Binary>,
    /// The distance from the addresses in the file to those in memory.
    pub bias: u64,
    /// Whether it is the program's own code, rather than that of the system or of a language's runtime.
    pub is_own: bool,
}

impl Module {
    /// Returns the modules in the process of `thread`.
    pub fn all(thread: Pid) -> Vec<Self> {
        let executable = std::fs::read_link(format!("/proc/{thread}/exe")).unwrap_or_default();
        let (mappings, mut modules) = (file_mappings(thread), Vec::<Self>::new());
        // The loader maps a file in several parts. A program that only reads it, as for a backtrace, maps it whole.
        for (first, next) in mappings.iter().zip(mappings.iter().skip(1)) {
            if first.offset == 0
                && next.inode == first.inode
                && !modules.last().is_some_and(|module| module.contains(first.addresses.start))
                && let Some(binary) = Binary::cached(&first.path)
                && next.addresses.start - first.addresses.start < binary.addresses.end
            {
                let bias = first.addresses.start.wrapping_sub(binary.addresses.start);
                modules.push(Self {
                    is_own: first.path == executable || !binary.is_system_library(),
                    binary,
                    bias,
                });
            }
        }
        if modules.iter().any(|module| module.binary.language.is_some()) {
            modules.iter_mut().for_each(|module| module.is_own = false);
        }
        modules
    }

    pub fn contains(&self, address: u64) -> bool {
        self.binary.addresses.contains(&address.wrapping_sub(self.bias))
    }
}
