//! Starts a program under ptrace and installs its seccomp filter.
//!
//! Running code between `fork` and `exec` would need `unsafe`. Instead a shell waits until the tracer has attached
//! and then executes the program, and the tracer injects the set-up calls before the program's first instruction.
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use distlab_sim::{Purpose, Rng};
use nix::errno::Errno;
use nix::libc;
use nix::sys::personality::{self, Persona};
use nix::sys::ptrace::{self, AddressType, Options};
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;

use super::choices::Choices;
use super::clock::Clock;
use super::descriptors::Streams;
use super::files::{FileTimes, Inodes};
use super::ids::Ids;
use super::passed::{Notices, UNTRACED};
use super::paths::Mounts;
use super::scheduler::{START_DELAY, Thread, Tracer};
use super::signals::{bit, signal_sets};
use super::spinning::Waker;
use super::tracee::{Call, Error, Result, SYSCALL_INSTRUCTION};
use super::watchdog::{BusyPeriod, Watchdog};
use crate::program::{Failure, Launch};

pub const SHELL: &str = "/bin/sh";

/// Reports that the shell runs, and waits for the tracer. If that dies first, `read` fails and the shell exits.
pub const SCRIPT: &str = r#"unset PWD OLDPWD && echo && read -r _ && exec "$@""#;

/// The use of a program's standard streams.
#[derive(Clone, Copy)]
pub enum Mode {
    /// Input and output carry messages, and errors go to the log.
    Node,
    /// The input is empty, and errors are part of the output.
    Command,
}

impl Tracer {
    /// Starts a program, and leaves it stopped before its first instruction.
    pub fn start(
        launch: &Launch,
        mode: Mode,
        file_times: FileTimes,
        watchdog: Arc<Watchdog>,
    ) -> std::result::Result<Self, Failure> {
        let (stdin, input) = io::pipe().map_err(start_failure)?;
        let (output, stdout) = io::pipe().map_err(start_failure)?;
        let streams = stdin.try_clone().and_then(|stdin| Streams::new(stdin, input, output));
        let mut tracer = streams
            .and_then(|streams| Self::new(launch, streams, file_times, watchdog))
            .map_err(start_failure)?;
        tracer.clock.now = launch.now.saturating_add(START_DELAY + tracer.choices.start_delay());
        let script = match mode {
            Mode::Node => SCRIPT.into(),
            Mode::Command => format!("{SCRIPT} </dev/null 2>&1"),
        };
        let child = open_log(launch)
            .and_then(|log| shell(launch, &script).stdin(stdin).stdout(stdout).stderr(log).spawn());
        let root = *tracer.root.insert(Pid::from_raw(child.map_err(start_failure)?.id() as i32));
        tracer.streams.wait_for_shell().map_err(start_failure)?;
        let started = tracer.attach(root).and_then(|()| tracer.waker.attach()).and_then(|()| {
            tracer.streams.input.push_back(b'\n');
            tracer.streams.feed();
            tracer.prepare(root)
        });
        started.map(|()| tracer).or_else(|error| Err(Failure::Start(start_problem(error)?)))
    }

    /// Creates a tracer without a process, with the seed of `launch`. A host has its own standard streams.
    pub fn for_host(
        launch: &Launch,
        file_times: FileTimes,
        watchdog: Arc<Watchdog>,
    ) -> std::result::Result<Self, Failure> {
        let unused =
            io::pipe().and_then(|(reader, writer)| Streams::new(reader.try_clone()?, writer, reader));
        let mut tracer = unused
            .and_then(|streams| Self::new(launch, streams, file_times, watchdog))
            .map_err(start_failure)?;
        tracer.inodes = Some(Inodes::default());
        tracer.waker.attach().map(|()| tracer).or_else(|error| Err(Failure::Start(start_problem(error)?)))
    }

    fn new(
        launch: &Launch,
        streams: Streams,
        file_times: FileTimes,
        watchdog: Arc<Watchdog>,
    ) -> io::Result<Self> {
        let (waker, mut notices) = (Waker::new()?, Notices::new(open_log(launch)?));
        // A persona belongs to one thread and is inherited by its children. Some containers forbid this one.
        if personality::get()
            .and_then(|persona| personality::set(persona | Persona::ADDR_NO_RANDOMIZE))
            .is_err()
        {
            notices.add("runs with address randomization, which cannot be disabled here");
        }
        let (ids, choices) = (Ids::new(launch.seed), Choices::new(launch.seed));
        Ok(Self {
            root: None,
            exits: BTreeMap::new(),
            has_closed_descriptors: false,
            has_executed: false,
            mounts: Mounts(launch.mounts.clone()),
            supervision: None,
            inodes: None,
            threads: Vec::new(),
            unannounced: Vec::new(),
            ids,
            choices,
            explorer: None,
            file_times,
            socket_timeouts: BTreeMap::new(),
            internet_sockets: BTreeSet::new(),
            notices,
            waker,
            interruptible: None,
            core: None,
            descriptors: BTreeMap::new(),
            timers: Vec::new(),
            kernel: Default::default(),
            streams,
            clock: Clock::new(launch.now, launch.clock_offset),
            rng: Rng::stream(launch.seed, Purpose::Node, launch.node as u32, 0),
            grant: None,
            busy: BusyPeriod::default(),
            last_ticket: 0,
            retry_blocked: false,
            check_signals: false,
            watchdog,
        })
    }

    /// Attaches to a shell that waits for its line.
    pub fn attach(&mut self, shell: Pid) -> Result<()> {
        self.ids.assign(shell);
        self.threads.push(Thread::new(shell, shell));
        let children =
            Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
        let calls =
            Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACEEXEC | Options::PTRACE_O_TRACESYSGOOD;
        Ok(ptrace::seize(shell, children | calls | Options::PTRACE_O_EXITKILL)?)
    }

    /// Waits until a shell that has its line executes the program, and prepares that for its first instruction.
    pub fn prepare(&mut self, process: Pid) -> Result<()> {
        while !matches!(self.wait_for(process)?, WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC)) {
            ptrace::cont(process, None)?;
        }
        self.on_exec(process)?;
        let entry = Call::of(process, process)?;
        self.reset_ignored_signals(&entry)?;
        if self.root.is_some() {
            return self.install_traps(entry, &seccomp_filter());
        }
        // The owner may have inheritable sockets.
        self.inject(&entry, libc::SYS_close_range, &[3, u32::MAX.into(), 0])?;
        self.install_traps(entry, &[shared_mapping_filter(), seccomp_filter()].concat())
    }

    /// Gives all signals their default actions. The owner ignores some, as under `nohup` or in the background.
    fn reset_ignored_signals(&mut self, entry: &Call) -> Result<()> {
        let ([ignored], action) = (signal_sets(entry.thread, ["SigIgn:"]), entry.scratch(32));
        entry.write(action, &[0; 32])?;
        for signal in (1..=64).filter(|&signal| ignored & bit(signal) != 0) {
            self.inject(entry, libc::SYS_rt_sigaction, &[signal as u64, action, 0, 8])?;
        }
        Ok(())
    }

    /// Makes system calls and `rdtsc` stop the program and its descendants.
    fn install_traps(&mut self, entry: Call, filter: &[[u8; 8]]) -> Result<()> {
        let header = entry.scratch(16 + 8 * filter.len());
        entry.write(header, [filter.len() as u64, header + 16].map(u64::to_le_bytes).as_flattened())?;
        entry.write(header + 16, filter.as_flattened())?;

        for (option, value, pointer) in [
            (libc::PR_SET_NO_NEW_PRIVS, 1, 0),
            (libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV as u64, 0),
            (libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER.into(), header),
        ] {
            let result = self.inject(&entry, libc::SYS_prctl, &[option as u64, value, pointer, 0, 0])?;
            if result < 0 {
                return Err(Errno::from_raw(-result as i32).into());
            }
        }
        Ok(())
    }

    /// Executes a call in a thread that is stopped before its first instruction. The filter must not trap the call.
    pub fn inject(&mut self, entry: &Call, number: i64, arguments: &[u64]) -> Result<i64> {
        let code = entry.registers.rip as AddressType;
        let original = ptrace::read(entry.thread, code)?;
        ptrace::write(entry.thread, code, u16::from_le_bytes(SYSCALL_INSTRUCTION).into())?;
        // The thread runs to the entry of a call, which is then replaced. Signals on the way are delivered as usual.
        ptrace::syscall(entry.thread, None)?;
        loop {
            match self.wait_for(entry.thread)? {
                WaitStatus::PtraceSyscall(_) => break,
                WaitStatus::Stopped(_, signal) => ptrace::syscall(entry.thread, signal)?,
                _ => ptrace::syscall(entry.thread, None)?,
            }
        }
        let result = self.execute(&Call::of(entry.thread, entry.process)?.replaced(number, arguments))?;
        ptrace::write(entry.thread, code, original)?;
        entry.finish(0).map(|()| result)
    }
}

fn start_failure(error: io::Error) -> Failure {
    Failure::Start(error.to_string())
}

/// Explains an error between the start of a shell and the first instruction of its program, if it is a usual one.
pub fn start_problem(error: Error) -> std::result::Result<String, Failure> {
    match error {
        Error::Os(errno) => Ok(format!("this system does not allow ptrace or seccomp ({errno})")),
        Error::Fatal(Failure::Exited(127)) => Ok("the program or its interpreter was not found".into()),
        Error::Fatal(Failure::Exited(_)) => Ok("the file is not an executable program".into()),
        Error::Fatal(failure) => Err(failure),
    }
}

fn open_log(launch: &Launch) -> io::Result<File> {
    File::options().create(true).append(true).open(&launch.log)
}

/// Returns the command of a shell that runs `script`, with the program as its arguments.
pub fn shell(launch: &Launch, script: &str) -> Command {
    let mut shell = Command::new(SHELL);
    shell.args(["-c", script, "distlab"]).args(&launch.command);
    shell.env_clear().envs(launch.environment.iter().cloned()).current_dir(&launch.folder).process_group(0);
    shell
}

pub const LOAD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
pub const IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ;
const IF_SET: u32 = libc::BPF_JMP | libc::BPF_JSET;

/// Returns a BPF instruction. A test skips one of two numbers of instructions: if it is true, and if it is false.
pub fn instruction(code: u32, skips: [u8; 2], operand: u32) -> [u8; 8] {
    (u64::from(code) | u64::from(u16::from_le_bytes(skips)) << 16 | u64::from(operand) << 32).to_le_bytes()
}

/// Returns a BPF program that passes every call to the tracer except those in [`UNTRACED`].
fn seccomp_filter() -> Vec<[u8; 8]> {
    let mut filter = vec![instruction(LOAD, [0, 0], 0)]; // the call's number
    for (index, &number) in UNTRACED.iter().enumerate() {
        filter.push(instruction(IF_EQUAL, [(UNTRACED.len() - index) as u8, 0], number as u32));
    }
    filter.push(instruction(libc::BPF_RET, [0, 0], libc::SECCOMP_RET_TRACE));
    filter.push(instruction(libc::BPF_RET, [0, 0], libc::SECCOMP_RET_ALLOW));
    filter
}

/// Returns the start of a BPF program that passes shared mappings of files to the tracer.
fn shared_mapping_filter() -> Vec<[u8; 8]> {
    let flags = std::mem::offset_of!(libc::seccomp_data, args) + 3 * 8;
    vec![
        instruction(LOAD, [0, 0], 0),
        instruction(IF_EQUAL, [0, 4], libc::SYS_mmap as u32),
        instruction(LOAD, [0, 0], flags as u32),
        instruction(IF_SET, [2, 0], libc::MAP_ANONYMOUS as u32),
        instruction(IF_SET, [0, 1], libc::MAP_SHARED as u32),
        instruction(libc::BPF_RET, [0, 0], libc::SECCOMP_RET_TRACE),
    ]
}
