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
use super::files::FileTimes;
use super::ids::Ids;
use super::passed::{Notices, UNTRACED};
use super::scheduler::{START_DELAY, Thread, Tracer};
use super::spinning::Waker;
use super::tracee::{Call, Error, Result, SYSCALL_INSTRUCTION};
use super::watchdog::{BusyPeriod, Watchdog};
use crate::program::{Failure, Launch};

pub const SHELL: &str = "/bin/sh";

/// Reports that the shell runs, and waits for the tracer. If that dies first, `read` fails and the shell exits.
const SCRIPT: &str = r#"unset PWD OLDPWD && echo && read -r _ && exec "$@""#;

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
        let start_failure = |error: io::Error| Failure::Start(error.to_string());
        let waker = Waker::new().map_err(start_failure)?;
        let (root, streams, notices) = spawn_shell(launch, mode).map_err(start_failure)?;
        let (mut ids, mut choices) = (Ids::new(launch.seed), Choices::new(launch.seed));
        ids.assign(root);
        let start = launch.now.saturating_add(START_DELAY + choices.start_delay());
        let mut tracer = Self {
            root,
            threads: vec![Thread::new(root, root)],
            unannounced: Vec::new(),
            ids,
            choices,
            file_times,
            socket_timeouts: BTreeMap::new(),
            internet_sockets: BTreeSet::new(),
            notices,
            waker,
            interruptible: None,
            core: None,
            descriptors: BTreeMap::new(),
            timers: Vec::new(),
            streams,
            clock: Clock::new(start, launch.clock_offset),
            rng: Rng::stream(launch.seed, Purpose::Node, launch.node as u32, 0),
            grant: None,
            busy: BusyPeriod::default(),
            last_ticket: 0,
            retry_blocked: false,
            check_signals: false,
            watchdog,
        };
        tracer.streams.wait_for_shell().map_err(start_failure)?;
        let reason = match tracer.attach().and_then(|()| tracer.install_traps()) {
            Ok(()) => return Ok(tracer),
            Err(Error::Os(errno)) => format!("this system does not allow ptrace or seccomp ({errno})"),
            Err(Error::Fatal(Failure::Exited(127))) => "the program or its interpreter was not found".into(),
            Err(Error::Fatal(Failure::Exited(_))) => "the file is not an executable program".into(),
            Err(Error::Fatal(failure)) => return Err(failure),
        };
        Err(Failure::Start(reason))
    }

    /// Attaches to the shell and lets it execute the program.
    fn attach(&mut self) -> Result<()> {
        let children =
            Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
        let calls =
            Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACEEXEC | Options::PTRACE_O_TRACESYSGOOD;
        self.waker.attach()?;
        ptrace::seize(self.root, children | calls | Options::PTRACE_O_EXITKILL)?;
        self.streams.input.push_back(b'\n');
        self.streams.feed();
        while !matches!(self.wait_for(self.root)?, WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC)) {
            ptrace::cont(self.root, None)?;
        }
        self.on_exec(self.root)
    }

    /// Makes system calls and `rdtsc` stop the program and its descendants.
    fn install_traps(&mut self) -> Result<()> {
        let entry = Call::of(self.root, self.root)?;

        let filter = seccomp_filter();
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

fn spawn_shell(launch: &Launch, mode: Mode) -> io::Result<(Pid, Streams, Notices)> {
    let log = File::options().create(true).append(true).open(&launch.log)?;
    let mut notices = Notices::new(log.try_clone()?);
    // A persona belongs to one thread and is inherited by its children. Some containers forbid this one.
    if personality::get().and_then(|persona| personality::set(persona | Persona::ADDR_NO_RANDOMIZE)).is_err()
    {
        notices.add("runs with address randomization, which cannot be disabled here");
    }
    let (stdin, input) = io::pipe()?;
    let (output, stdout) = io::pipe()?;
    let streams = Streams::new(stdin.try_clone()?, input, output)?;
    let script = match mode {
        Mode::Node => SCRIPT.into(),
        Mode::Command => format!("{SCRIPT} </dev/null 2>&1"),
    };
    let shell = Command::new(SHELL)
        .args(["-c", &script, "distlab"])
        .args(&launch.command)
        .env_clear()
        .envs(launch.environment.iter().cloned())
        .current_dir(&launch.folder)
        .process_group(0)
        .stdin(stdin)
        .stdout(stdout)
        .stderr(log)
        .spawn()?;
    Ok((Pid::from_raw(shell.id() as i32), streams, notices))
}

/// Returns a BPF program that passes every call to the tracer except those in [`UNTRACED`].
fn seccomp_filter() -> Vec<[u8; 8]> {
    let instruction = |code: u32, skip_if_true: usize, operand: u32| {
        (u64::from(code) | (skip_if_true as u64) << 16 | u64::from(operand) << 32).to_le_bytes()
    };
    let mut filter = vec![instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0)]; // the call's number
    for (index, &number) in UNTRACED.iter().enumerate() {
        filter.push(instruction(libc::BPF_JMP | libc::BPF_JEQ, UNTRACED.len() - index, number as u32));
    }
    filter.push(instruction(libc::BPF_RET, 0, libc::SECCOMP_RET_TRACE));
    filter.push(instruction(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW));
    filter
}
