//! Tests of real-time programs, which are advanced only on events and at the times that they return.
use std::time::{Duration, Instant};

use mio::{Events, Poll};

use super::*;
use crate::keeper::tests::{PYTHON, TIMEOUT, shell};

struct Driver {
    poll: Poll,
    program: Box<dyn Program>,
    start: Instant,
    output: Vec<u8>,
}

impl Driver {
    /// Launches a shell script from a thread that then ends.
    fn new(script: &str) -> Self {
        let poll = Poll::new().unwrap();
        let mut launcher = RealLauncher::new(PYTHON.clone(), poll.registry().try_clone().unwrap());
        let (command, folder, log) = (shell(script), "/".into(), "/dev/null".into());
        let launch = Launch {
            node: 7,
            command,
            folder,
            log,
            now: 0,
            seed: 0,
            clock_offset: 0,
            environment: Vec::new(),
            mounts: Vec::new(),
        };
        let program = std::thread::spawn(move || launcher.launch(&launch)).join().unwrap().unwrap();
        Self { poll, program, start: Instant::now(), output: Vec::new() }
    }

    /// Runs the program until it has printed `length` bytes in total.
    fn read(&mut self, length: usize) -> Result<(), Failure> {
        let mut events = Events::with_capacity(8);
        loop {
            let now = self.start.elapsed().as_nanos() as Time;
            let due = self.program.advance(now, &mut self.output)?;
            if self.output.len() >= length {
                return Ok(());
            }
            let timeout = due.map_or(TIMEOUT, |due| Duration::from_nanos(due - now));
            if let Err(error) = self.poll.poll(&mut events, Some(timeout)) {
                assert_eq!(error.kind(), ErrorKind::Interrupted);
            }
            assert!(self.start.elapsed() < TIMEOUT, "an event was lost");
            assert!(events.iter().all(|event| event.token() == Token(7)));
        }
    }
}

#[test]
fn input_and_output_may_exceed_the_pipes() {
    let mut driver = Driver::new("exec cat");
    let bytes: Vec<u8> = (0..2_000_000).map(|index| (index % 251) as u8).collect();
    for (index, piece) in bytes.chunks(300_000).enumerate() {
        driver.program.send(piece).unwrap();
        driver.read(index * 250_000).unwrap();
    }
    driver.read(bytes.len()).unwrap();
    assert!(driver.output == bytes);
}

#[test]
fn a_program_that_prints_nothing_still_gets_all_input() {
    let mut driver = Driver::new("head -n 1 >/dev/null; echo; read line");
    driver.program.send(&vec![b'x'; 1 << 20]).unwrap();
    driver.program.send(b"\n").unwrap();
    assert_eq!(driver.read(1), Ok(()));
}

#[test]
fn the_end_of_a_program_comes_with_its_last_output() {
    for (script, failure) in [
        ("printf last", Failure::Exited(0)),
        ("sleep 100 & printf last; exit 4", Failure::Exited(4)),
        ("printf last; exec <&- >&-; sleep 0.05; kill -9 $$", Failure::Signaled(9)),
    ] {
        let mut driver = Driver::new(script);
        driver.program.send(&vec![0; 1 << 20]).unwrap();
        assert_eq!(driver.read(usize::MAX), Err(failure));
        assert_eq!(driver.output, b"last");
    }
}

#[test]
fn unread_input_is_limited() {
    let mut driver = Driver::new("exec sleep 60");
    driver.program.send(b"x").unwrap();
    assert_eq!(driver.program.send(&vec![0; MAX_UNREAD_BYTES]), Err(Failure::Unread));
}

#[test]
fn a_call_reads_a_bounded_part_of_endless_output() {
    let mut driver = Driver::new("exec yes");
    driver.read(1).unwrap();
    assert!(driver.output.len() <= READ_BYTES && driver.program.pid().is_some());
}
