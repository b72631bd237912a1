//! Adds switch points to the memory of a process when it starts a thread, and describes the code that has none.
use std::mem::offset_of;
use std::sync::Arc;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::super::scheduler::Tracer;
use super::super::signals::{bit, signal_sets};
use super::super::tracee::{Call, Result};
use super::binary::{Binary, Module};
use super::sites::Scope;
use super::trampolines::{COUNTERS, Moved, Patch, Placed};

/// The distance between the addresses that are tried for trampolines.
const AREA_SPACING: i64 = 64 << 20;

/// The code of a process.
#[derive(Clone, Default)]
pub struct Image {
    pub modules: Vec<Module>,
    pub language: Option<&'static str>,
    pub has_counters: bool,
    patches: Vec<Placed>,
    /// The number of threads that the process has started.
    started: u64,
}

impl Image {
    /// Returns the image of a process that has just executed a Go program, or else `None`.
    pub fn of_go(process: Pid) -> Option<Self> {
        let executable = std::fs::read_link(format!("/proc/{process}/exe")).ok()?;
        Some(Self { language: Binary::cached(&executable)?.language, ..Self::default() }).filter(Self::is_go)
    }

    /// Returns the instruction whose copy is at `address`, with its original address in memory.
    pub fn moved(&self, address: u64) -> Option<Moved> {
        self.patches.iter().find_map(|placed| placed.moved(address))
    }

    fn copy_of_overwritten(&self, stop: &Call, address: u64) -> Option<u64> {
        self.patches.iter().find_map(|placed| placed.copy_of_overwritten(stop, address))
    }

    /// Moves a thread that is about to enter a signal handler to the original address of its instruction.
    /// Cancellation, exceptions and backtraces cannot unwind a trampoline.
    pub fn before_signal(&self, mut stop: Call) -> Result<()> {
        if let Some(moved) = self.moved(stop.registers.rip)
            && signal_sets(stop.thread, ["SigCgt:"])[0] & bit(ptrace::getsiginfo(stop.thread)?.si_signo) != 0
        {
            stop.registers.rip = moved.address;
            stop.store()?;
        }
        Ok(())
    }

    /// Keeps `rt_sigreturn` from returning to the middle of a jump.
    pub fn after_signal(&self, call: &Call) -> Option<()> {
        let offset = offset_of!(libc::ucontext_t, uc_mcontext) + 8 * libc::REG_RIP as usize;
        let saved = call.registers.rsp.wrapping_add(offset as u64);
        call.write(saved, &self.copy_of_overwritten(call, call.read_word(saved).ok()?)?.to_le_bytes()).ok()
    }

    /// Restores the code at the site of a thread, and returns `true`, unless it synchronizes.
    pub fn remove_site(&self, stop: &Call) -> bool {
        self.patches.iter().any(|placed| placed.remove_jump(stop).is_some())
    }

    /// Describes the program's libraries that were loaded after the last update.
    pub fn late_libraries(&self, thread: Pid) -> impl Iterator<Item = String> {
        let modules = if self.language.is_none() { Module::all(thread) } else { Vec::new() };
        modules
            .into_iter()
            .filter(|new| new.is_own && self.modules.iter().all(|old| old.binary.path != new.binary.path))
            .map(|new| {
                format!("switches inside {}, which was loaded after threads had started", new.binary.name())
            })
    }

    /// Returns `true` if the atomic loads and stores around `address` are known, so that other accesses matter less.
    pub fn has_known_atomics(&self, address: u64) -> bool {
        self.patches.iter().any(|placed| placed.patch.has_known_atomics && placed.moved(address).is_some())
    }

    /// Returns the address in its file of an address in memory, or 0 for generated code.
    pub fn file_address(&self, address: u64) -> u64 {
        let module = self.modules.iter().find(|module| module.contains(address));
        module.map_or(0, |module| address.wrapping_sub(module.bias))
    }

    pub fn is_semaphore(&self, address: u64) -> bool {
        self.modules.iter().any(|Module { binary, bias, .. }| {
            let mut functions = binary.lock_functions.iter();
            functions
                .any(|(code, name)| code.contains(&address.wrapping_sub(*bias)) && name.starts_with("sem_"))
        })
    }

    pub fn is_go(&self) -> bool {
        self.language == Some("Go")
    }

    pub fn is_python(&self) -> bool {
        self.language == Some("Python")
    }

    /// Returns `true` if a mutex or condition variable at `address` is that of Python's global interpreter lock.
    pub fn is_interpreter_lock(&self, address: u64) -> bool {
        self.modules.iter().any(|module| module.binary.language == Some("Python") && module.contains(address))
    }

    /// Patches the modules that are new at `clone`, if `yields` is set. Returns what remains unexplored.
    pub fn update(&mut self, tracer: &mut Tracer, clone: &Call, yields: bool) -> Result<Vec<String>> {
        self.started += 1;
        // Each thread adds mappings, so reading them every time would take quadratic time.
        if self.is_go() || (self.started > 16 && !self.started.is_power_of_two()) {
            return Ok(Vec::new());
        }
        self.modules = Module::all(clone.thread);
        self.language = self.modules.iter().find_map(|module| module.binary.language);
        if self.is_go() {
            return Ok(Vec::new());
        } else if !yields {
            return Ok(vec!["switches between two system calls (--no-yields)".into()]);
        }
        tracer.has_executed = false;
        self.has_counters = self.has_counters || map(tracer, clone, COUNTERS, 1, libc::PROT_WRITE);
        let mut unexplored = Vec::new();
        for module in self.modules.clone() {
            if !module.is_own && module.binary.lock_functions.is_empty() {
                continue;
            }
            let name = module.binary.name();
            match self.patch(tracer, clone, &module) {
                Ok(patch) if patch.skips_functions => unexplored
                    .push(format!("switches in functions of {name} with computed gotos or unusual assembly")),
                Ok(_) => {}
                Err(reason) => unexplored.push(format!("switches inside {name}, which {reason}")),
            }
        }
        unexplored.extend(self.limits());
        tracer.enter_again(clone).map(|()| unexplored)
    }

    fn limits(&self) -> Vec<String> {
        let mut limits = vec![match self.language {
            Some("Python") => {
                "switches in Python bytecode and extensions between locks and system calls".into()
            }
            Some("JavaScript") => "switches between JavaScript workers at Atomics and shared memory".into(),
            Some(language) => {
                format!("switches at uncontended locks, atomics and memory accesses in {language} code")
            }
            None if self.modules.iter().any(|module| module.is_own) => "weak memory ordering".into(),
            None => "switches inside the executable, which cannot be read".into(),
        }];
        if self.language.is_none() && self.modules.iter().any(|module| !module.is_own) {
            limits.push("switches inside system libraries between locks and system calls".into());
        }
        limits
    }

    fn patch(
        &mut self,
        tracer: &mut Tracer,
        clone: &Call,
        module: &Module,
    ) -> std::result::Result<Arc<Patch>, &'static str> {
        let (missing, forbidden) =
            ("lacks unwind tables or has over 32 MB of code", "cannot be patched on this system");
        let scope = if module.is_own { Scope::Everything } else { Scope::LockFunctions };
        let patch = module.binary.patch(scope).ok_or(missing)?;
        if !patch.code.is_empty() {
            let placed = self.place(tracer, clone, module, &patch).ok_or(forbidden)?;
            if !placed.is_written(clone) {
                placed.write(clone).map_err(|_| forbidden)?;
                // A thread that spins or has a signal may have stopped at any instruction.
                for thread in tracer.threads.iter().filter(|thread| thread.process == clone.process) {
                    if let Ok(mut stop) = Call::of(thread.id, thread.process)
                        && let Some(copy) = placed.copy_of_overwritten(clone, stop.registers.rip)
                    {
                        stop.registers.rip = copy;
                        stop.store().map_err(|_| forbidden)?;
                    }
                }
            }
        }
        if patch.is_partial { Err(missing) } else { Ok(patch) }
    }

    /// Finds or maps the memory for the trampolines of a module, within 2 GB of all its code and variables.
    fn place(
        &mut self,
        tracer: &mut Tracer,
        clone: &Call,
        module: &Module,
        patch: &Arc<Patch>,
    ) -> Option<Placed> {
        let (bias, addresses, length) = (module.bias, &module.binary.addresses, patch.code.len());
        // The cache may have dropped the binary since, which must not change the run.
        let is_same = |old: &Arc<Patch>| Arc::ptr_eq(old, patch) || old.code == patch.code;
        if let Some(known) = self.patches.iter().find(|old| old.bias == bias && is_same(&old.patch)) {
            return Some(known.clone());
        }
        let [start, end] = [addresses.start, addresses.end].map(|address| bias.wrapping_add(address));
        let steps = (-16..0).chain((1..=16).rev()).filter(|_| self.has_counters);
        let area = steps
            .filter_map(|step| start.checked_add_signed(step * AREA_SPACING))
            .filter(|&area| end.max(area + length as u64) - start.min(area) < 1 << 31)
            .find(|&area| map(tracer, clone, area, length, libc::PROT_EXEC))?;
        self.patches.push(Placed { patch: patch.clone(), bias, area });
        self.patches.last().cloned()
    }
}

/// Maps readable memory at `address`. Returns `false` if that is in use.
fn map(tracer: &mut Tracer, call: &Call, address: u64, length: usize, protection: i32) -> bool {
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;
    let arguments =
        [address, length as u64, (libc::PROT_READ | protection) as u64, flags as u64, u64::MAX, 0];
    tracer.make_call(call, libc::SYS_mmap, &arguments).is_ok_and(|mapped| mapped == address)
}
