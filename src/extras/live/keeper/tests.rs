//! Tests of the keeper with shell scripts. The end of the owner is tested from Python, in `test_cleanup.py`.
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::LazyLock;
use std::time::Instant;

use distlab_sim::{Purpose, Rng};
use nix::sys::signal::kill;

use super::*;

/// The time after which a test that waits for a process fails.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// The interpreter itself: `python3` may be a slow wrapper.
pub(crate) static PYTHON: LazyLock<Interpreter> = LazyLock::new(|| {
    let output = Command::new("python3").args(["-Sc", "import sys; print(sys.executable)"]).output().unwrap();
    let keeper_script =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../../python/distlab/_support/_keeper.py").into();
    Interpreter { path: String::from_utf8(output.stdout).unwrap().trim_end().into(), keeper_script }
});

pub(crate) fn shell(script: &str) -> Vec<OsString> {
    vec!["/bin/sh".into(), "-c".into(), script.into()]
}

fn job(command: &[OsString]) -> Job<'_> {
    Job { command, folder: Path::new("/"), log: Path::new("/dev/null") }
}

fn start(job: Job<'_>) -> Keeper {
    Keeper::local(&PYTHON, job, Streams::Relayed).unwrap()
}

fn wait(keeper: &mut Keeper) -> io::Result<Event> {
    let start = Instant::now();
    loop {
        if let Some(event) = keeper.next_event()? {
            return Ok(event);
        }
        assert!(start.elapsed() < TIMEOUT);
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Returns the process id that the next event reports or that the child prints.
fn next_pid(keeper: &mut Keeper) -> Pid {
    match wait(keeper).unwrap() {
        Event::Started(pid) => Pid::from_raw(pid.cast_signed()),
        Event::Line(line) => Pid::from_raw(String::from_utf8(line).unwrap().parse().unwrap()),
        other => panic!("{other:?}"),
    }
}

fn scratch(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("distlab keeper {} {name}", process::id()))
}

#[test]
fn the_child_gets_its_arguments_folder_and_log() {
    let log = scratch("log");
    fs::write(&log, "old ").unwrap();
    let mut command = shell(r#"printf '[%s]' "$@" "$DISTLAB_KEEPER" >&2; pwd; printf last; exit 3"#);
    command.extend([&b"sh"[..], b"", b"a b\n\xff"].map(|word| std::ffi::OsStr::from_bytes(word).to_owned()));
    let mut keeper = start(Job { log: &log, ..job(&command) });
    next_pid(&mut keeper);
    for expected in [Event::Line("/".into()), Event::Line("last".into()), Event::Exited(3)] {
        assert_eq!(wait(&mut keeper).unwrap(), expected);
    }
    assert_eq!(keeper.next_event().unwrap(), None);
    assert_eq!(fs::read(&log).unwrap(), b"old [][a b\n\xff][]");
    fs::remove_file(log).unwrap();
}

#[test]
fn a_keeper_works_through_a_command_that_only_forwards_bytes() {
    let mut transport = Command::new("/bin/sh");
    transport.args(["-c", r#"cat | "$0" -IS "$1" | cat"#]).arg(&PYTHON.path).arg(&PYTHON.keeper_script);
    let mut keeper = Keeper::remote(transport, job(&shell("exec cat"))).unwrap();
    let line = vec![0xff; 200_000];
    keeper.send_input(&line).unwrap();
    keeper.send_input(b"\n").unwrap();
    let child = next_pid(&mut keeper);
    assert!(wait(&mut keeper).unwrap() == Event::Line(line));
    keeper.signal(Signal::SIGSTOP).unwrap();
    assert_eq!(wait(&mut keeper).unwrap(), Event::Stopped);
    drop(keeper);
    assert!(kill(child, None).is_err());
}

#[test]
fn a_signal_may_precede_the_start_and_is_not_ignored() {
    for signal in [Signal::SIGPIPE, Signal::SIGINT] {
        let mut keeper = start(job(&["/bin/sleep".into(), "60".into()]));
        keeper.signal(signal).unwrap();
        let child = next_pid(&mut keeper);
        assert_eq!(wait(&mut keeper).unwrap(), Event::Signaled(signal as i32));
        assert!(kill(child, None).is_err());
    }
}

#[cfg(target_os = "linux")]
#[test]
fn orphans_in_other_sessions_are_reaped_however_the_child_ends() {
    for ending in ["drop", "exit", "terminated keeper"] {
        let mut keeper =
            start(job(&shell("(setsid sh -c 'sleep 60 & echo $!; echo $$; wait' &); read line")));
        let pids = [(); 3].map(|()| next_pid(&mut keeper));
        assert!(pids.iter().all(|&pid| kill(pid, None).is_ok()));
        match ending {
            "drop" => drop(keeper),
            "exit" => {
                keeper.send_input(b"\n").unwrap();
                assert_eq!(wait(&mut keeper).unwrap(), Event::Exited(0));
            }
            _ => {
                kill(Pid::from_raw(keeper.process.id().cast_signed()), Signal::SIGTERM).unwrap();
                assert_eq!(wait(&mut keeper).unwrap(), Event::Signaled(9));
            }
        }
        assert!(pids.iter().all(|&pid| kill(pid, None).is_err()), "{ending}");
    }
}

#[test]
fn a_killed_keeper_is_an_error() {
    let mut keeper = start(job(&shell("exec sleep 60")));
    next_pid(&mut keeper);
    keeper.process.kill().unwrap();
    assert!(wait(&mut keeper).is_err());
}

#[test]
fn a_failed_start_gives_the_reason() {
    let script = scratch("script");
    // Another process writes the file: a concurrent fork of this one would keep it busy.
    let mut writer = Command::new("/bin/sh");
    writer.args(["-c", r#"echo '#!/no/such/shell' > "$0""#]).arg(&script).status().unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).unwrap();
    let cases =
        [(script.as_path(), "its interpreter does not"), (Path::new("/no/such"), "/no/such: No such")];
    for (program, expected) in cases {
        let event = wait(&mut start(job(&[program.into()]))).unwrap();
        assert!(matches!(&event, Event::Failed(text) if text.contains(expected)), "{event:?}");
    }
    fs::remove_file(script).unwrap();
}

#[test]
fn random_reports_are_decoded_or_rejected() {
    for seed in 0..2000 {
        let mut rng = Rng::stream(seed, Purpose::Node, 0, 0);
        let bytes: Vec<u8> = (0..rng.below(8)).map(|_| rng.next_u64() as u8).collect();
        let mut line = format!("output {}", to_hex(&bytes));
        assert!(
            matches!(parse_report(line.as_bytes()), Some(Report::Output(it)) if it == bytes),
            "seed {seed}"
        );
        line.insert(rng.below(line.len() as u64) as usize, ['é', ' ', '0', '\0'][rng.below(4) as usize]);
        assert!(parse_report(line.as_bytes()).is_none(), "seed {seed}");
    }
}
