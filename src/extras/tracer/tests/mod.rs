//! Tests of the tracer with shell scripts and with the C program `scenarios.c`.
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::clock::SECOND;
use super::*;

/// A temporary working directory.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name =
            format!("distlab-virtual-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let path = std::env::temp_dir().join(name);
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    fn with_scenarios() -> Self {
        let folder = Self::new();
        fs::write(folder.0.join("scenarios.c"), include_str!("scenarios.c")).unwrap();
        let arguments = ["-pthread", "scenarios.c", "-o", "scenarios"];
        assert!(Command::new("cc").args(arguments).current_dir(&folder.0).status().unwrap().success());
        folder
    }

    fn launch(&self, script: &str, seed: u64) -> Launch {
        let command = vec![start::SHELL.into(), "-c".into(), script.into()];
        let (folder, log) = (self.0.clone(), self.0.join("log"));
        Launch {
            node: 0,
            command,
            folder,
            log,
            now: 0,
            seed,
            clock_offset: SECOND / 4,
            mounts: Vec::new(),
            environment: Vec::new(),
        }
    }

    fn start(&self, script: &str, seed: u64) -> Box<dyn Program> {
        VirtualLauncher::new().unwrap().launch(&self.launch(script, seed)).unwrap()
    }

    fn log(&self) -> String {
        fs::read_to_string(self.0.join("log")).unwrap()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Runs a program until it ends or waits without a timeout, for at most two hours. Returns its output and its end.
fn run(program: &mut dyn Program) -> (String, Option<Failure>) {
    let (mut now, mut output) = (0, Vec::new());
    loop {
        match program.advance(now, &mut output) {
            Ok(Some(next)) if next < 7200 * SECOND => {
                assert!(next > now);
                now = next;
            }
            end => return (String::from_utf8(output).unwrap(), end.err()),
        }
    }
}

#[test]
fn system_calls_behave_as_in_real_time() {
    let folder = Folder::with_scenarios();
    let names = "timeouts channels timerfd signals children spinning bad_arguments clock_readings \
                 main_thread_exits thread_executes ids loopback file_times socket_timeouts work_is_cheap";
    for name in names.split(' ') {
        let (_, end) = run(&mut *folder.start(&format!("exec ./scenarios {name}"), 1));
        assert_eq!(end, Some(Failure::Exited(0)), "{name}: {}", folder.log());
    }
}

#[test]
fn every_source_of_entropy_follows_the_seed() {
    let folder = Folder::with_scenarios();
    let [first, again, other] = [(1, 1), (1, 999), (2, 1)].map(|(seed, length)| {
        run(&mut *folder.start(&format!("UNUSED={} ./scenarios entropy", "x".repeat(length)), seed)).0
    });
    assert_eq!(first, again);
    let is_equal: Vec<_> = first.lines().zip(other.lines()).map(|(a, b)| a == b).collect();
    assert_eq!(is_equal, [false, false, false, false, false, false, true]);
}

#[test]
fn some_seeds_lose_an_update_without_a_lock_and_none_with_one() {
    let folder = Folder::with_scenarios();
    let counts = |name: &str| -> Vec<_> {
        (0..24).map(|seed| run(&mut *folder.start(&format!("exec ./scenarios {name}"), seed)).0).collect()
    };
    let racing = counts("unlocked_counter");
    assert!(racing.contains(&"4".into()) && racing.iter().any(|count| count != "4"), "{racing:?}");
    assert_eq!(racing, counts("unlocked_counter"));
    assert_eq!(counts("locked_counter"), ["4"; 24]);
}

#[test]
fn a_spin_is_preempted_repeatably_and_a_computation_is_not() {
    let folder = Folder::with_scenarios();
    let [first, again] = [1, 1].map(|seed| run(&mut *folder.start("exec ./scenarios spin_on_memory", seed)));
    assert_eq!(first.1, Some(Failure::Exited(0)), "{}", folder.log());
    assert_eq!(first, again);
}

#[test]
fn a_call_that_is_not_controlled_is_reported_once() {
    let folder = Folder::with_scenarios();
    run(&mut *folder.start("exec ./scenarios uncontrolled", 1));
    assert_eq!(folder.log().lines().map(|line| line.contains("inotify_init1")).collect::<Vec<_>>(), [true]);
}

#[test]
fn a_child_that_would_escape_the_tracer_is_refused() {
    let folder = Folder::with_scenarios();
    let (_, end) = run(&mut *folder.start("exec ./scenarios untraced_child", 1));
    assert!(end.unwrap().to_string().contains("cannot be traced"));
}

#[test]
fn children_of_a_shell_share_its_clock_and_output() {
    let folder = Folder::new();
    let script =
        "exec 5>&1; (sleep 3600; date -u +%T.%1N >&5) & sleep 1; echo a | tr a b; wait; echo c >&2; exit 3";
    assert_eq!(run(&mut *folder.start(script, 1)), ("b\n01:00:00.2\n".into(), Some(Failure::Exited(3))));
    assert_eq!(folder.log(), "c\n");
}

#[test]
fn input_larger_than_a_pipe_arrives_whole() {
    let folder = Folder::new();
    let mut program = folder.start("cat | cat", 1);
    let text = "0123456789a".repeat(300_000);
    program.send(text.as_bytes()).unwrap();
    assert!(run(&mut *program) == (text, None));
    assert_eq!(program.send(&vec![0; MAX_UNREAD_BYTES + 1]), Err(Failure::Unread));
}

#[test]
fn endless_output_and_endless_calls_return_to_the_caller() {
    let folder = Folder::new();
    for script in ["yes", "while [ -d . ]; do :; done"] {
        assert!(matches!(folder.start(script, 1).advance(SECOND, &mut Vec::new()), Ok(Some(_))), "{script}");
    }
}

#[test]
fn a_program_that_stops_virtual_time_is_killed() {
    let folder = Folder::with_scenarios();
    let mut launcher =
        VirtualLauncher { cpu_limit: Duration::from_millis(200), file_times: FileTimes::default() };
    for (script, reason) in [
        ("(while :; do :; done); cat", "without a system call"),
        ("while [ -d . ]; do i=0; while [ $((i += 1)) -lt 999 ]; do :; done; done", "within one second"),
        ("exec ./scenarios blocks_for_real", "blocked"),
    ] {
        let text = run(&mut *launcher.launch(&folder.launch(script, 1)).unwrap()).1.unwrap().to_string();
        assert!(text.contains(reason) && text.contains("real clock"), "{text}");
    }
}

#[test]
fn a_missing_program_cannot_be_started() {
    let folder = Folder::new();
    let launch = Launch { command: vec![folder.0.join("missing").into()], ..folder.launch("", 1) };
    assert!(matches!(VirtualLauncher::new().unwrap().launch(&launch), Err(Failure::Start(_))));
}

#[test]
fn a_kill_from_outside_is_reported() {
    let folder = Folder::new();
    let mut program = folder.start("exec cat", 1);
    run(&mut *program);
    kill(Pid::from_raw(program.pid().unwrap() as i32), Signal::SIGKILL).unwrap();
    while Path::new(&format!("/proc/{}/cwd", program.pid().unwrap())).exists() {
        thread::yield_now();
    }
    program.send(b"\n").unwrap();
    assert_eq!(run(&mut *program).1, Some(Failure::Signaled(9)));
}

#[test]
fn dropping_kills_all_descendants_and_leaves_other_children_alone() {
    let folder = Folder::new();
    let mut unrelated = Command::new("true").spawn().unwrap();
    let start = || folder.start("setsid sleep 99999 & (cd /proc/$!; basename $(/bin/pwd -P)); cat", 1);
    let mut program = thread::scope(|scope| scope.spawn(start).join().unwrap());
    let ids = [run(&mut *program).0.trim().parse().unwrap(), program.pid().unwrap()];
    let are_alive = || ids.map(|id| Path::new(&format!("/proc/{id}/cwd")).exists());
    assert_eq!(are_alive(), [true; 2]);
    drop(program);
    assert_eq!(are_alive(), [false; 2]);
    assert!(unrelated.wait().unwrap().success());
}
