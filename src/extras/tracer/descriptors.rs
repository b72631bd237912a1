//! Reads and writes: standard input and output, random devices, files, pipes and sockets.
use std::collections::VecDeque;
use std::fs;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::stat::{fstat, makedev};
use nix::unistd::Pid;

use super::blocking::Interrupted;
use super::buffers::Buffers;
use super::clock::NEVER;
use super::scheduler::{State, Tracer};
use super::tracee::{Call, Result, write_memory};

/// The most that one emulated call transfers. It is more than the longest allowed line.
const MAX_TRANSFER_BYTES: u64 = 128 << 20;

// The numbers of /dev/random and /dev/urandom, and of /dev/null and /dev/zero.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];
const EMPTY_DEVICES: [u64; 2] = [makedev(1, 3), makedev(1, 5)];

/// The device and the inode of a file, a pipe or a socket.
pub type Identity = (u64, u64);

/// The object behind a descriptor, whatever its number is.
#[derive(Clone, Copy)]
pub enum Kind {
    Input,
    Output,
    Random,
    /// A timerfd, with the identity of its pipe.
    Timer(Identity),
    /// A signalfd.
    Signals,
    /// An object that never blocks.
    File(Identity),
    /// A pipe, a socket, an eventfd or anything else that can block.
    Channel(Identity),
}

/// The tracer's ends of standard input and output.
pub struct Streams {
    /// The input that is not in the pipe yet.
    pub input: VecDeque<u8>,
    pub output: Vec<u8>,
    input_pipe: PipeWriter,
    /// A duplicate of the program's end, which shares its flags.
    stdin: PipeReader,
    /// It stays empty after the start, because writes to it are emulated.
    output_pipe: PipeReader,
    input_identity: Identity,
    output_identity: Identity,
}

impl Streams {
    pub fn new(stdin: PipeReader, input_pipe: PipeWriter, output_pipe: PipeReader) -> io::Result<Self> {
        fcntl(&input_pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let [input_identity, output_identity] =
            [fstat(&input_pipe)?, fstat(&output_pipe)?].map(|stat| (stat.st_dev, stat.st_ino));
        let (input, output) = Default::default();
        Ok(Self { input, output, input_pipe, stdin, output_pipe, input_identity, output_identity })
    }

    /// Waits for the empty line with which the starting shell reports that it runs.
    pub fn wait_for_shell(&mut self) -> io::Result<()> {
        self.output_pipe.read_exact(&mut [0])
    }

    /// Takes `count` bytes that the kernel has moved into the pipe of standard output.
    pub fn collect_output(&mut self, count: u64) {
        let _ = (&self.output_pipe).take(count).read_to_end(&mut self.output);
    }

    /// Returns `true` if the pipe holds input.
    pub fn is_readable(&self) -> bool {
        poll_now(self.stdin.as_fd()).contains(PollFlags::POLLIN)
    }

    fn is_blocking(&self) -> bool {
        fcntl(&self.stdin, FcntlArg::F_GETFL).is_ok_and(|flags| flags & libc::O_NONBLOCK == 0)
    }

    /// Moves as much input into the pipe as fits. Returns `true` if there was any.
    pub fn feed(&mut self) -> bool {
        feed(&mut self.input, &mut self.input_pipe)
    }
}

/// Moves as much of `input` into a non-blocking pipe as fits. Returns `true` if there was any.
pub fn feed(input: &mut VecDeque<u8>, pipe: &mut PipeWriter) -> bool {
    let before = input.len();
    while !input.is_empty()
        && let Ok(count) = pipe.write(input.as_slices().0)
    {
        input.drain(..count);
    }
    input.len() < before
}

/// Returns whether one of the tracer's descriptors is readable, has hung up, or has an error.
pub fn poll_now(descriptor: BorrowedFd<'_>) -> PollFlags {
    let mut entry = [PollFd::new(descriptor, PollFlags::POLLIN)];
    while poll(&mut entry, PollTimeout::ZERO) == Err(Errno::EINTR) {}
    entry[0].revents().unwrap_or(PollFlags::empty())
}

pub fn identity_of(file: &fs::Metadata) -> Identity {
    (file.dev(), file.ino())
}

pub fn identity_at(path: &Path) -> io::Result<Identity> {
    fs::metadata(path).map(|file| identity_of(&file))
}

/// Returns the position and the `O_` flags of the descriptor in argument `index`.
pub fn position_and_flags(call: &Call, index: usize) -> Result<(u64, i32)> {
    let (path, mut start) =
        (format!("/proc/{}/fdinfo/{}", call.thread, call.arguments()[index] as i32), [0; 64]);
    let length = fs::File::open(path).and_then(|mut file| file.read(&mut start)).map_err(|_| Errno::EBADF)?;
    let mut words = str::from_utf8(&start[..length]).unwrap_or_default().split_whitespace();
    let mut value =
        |radix| words.nth(1).and_then(|word| u64::from_str_radix(word, radix).ok()).ok_or(Errno::EBADF);
    Ok((value(10)?, value(8)? as i32))
}

/// Returns `true` if the descriptor in argument `index` is a socket.
pub fn is_socket(call: &Call, index: usize) -> bool {
    fs::metadata(call.descriptor_path(index)).is_ok_and(|file| file.file_type().is_socket())
}

/// Returns the bytes of a write.
pub fn written_bytes(call: &Call) -> Result<Vec<u8>> {
    Buffers::of(call)?.read(call, 0, MAX_TRANSFER_BYTES)
}

impl Tracer {
    /// Returns the kind of the descriptor in argument `index`.
    pub fn kind(&mut self, call: &Call, index: usize) -> Kind {
        let descriptor = call.arguments()[index] as i32;
        if let Some(&kind) = self.descriptors.get(&(call.process, descriptor)) {
            return kind;
        }
        let Ok(file) = fs::metadata(call.descriptor_path(index)) else {
            return Kind::Channel((0, 0)); // the kernel reports the error
        };
        let is_among =
            |devices: [u64; 2]| file.file_type().is_char_device() && devices.contains(&file.rdev());
        let is_signalfd = || {
            fs::read_link(call.descriptor_path(index))
                .is_ok_and(|name| name == Path::new("anon_inode:[signalfd]"))
        };
        let kind = match identity_of(&file) {
            identity if identity == self.streams.input_identity => Kind::Input,
            identity if identity == self.streams.output_identity => Kind::Output,
            _ if is_among(RANDOM_DEVICES) => Kind::Random,
            identity if file.is_file() || is_among(EMPTY_DEVICES) => Kind::File(identity),
            identity if self.is_timerfd(identity) => Kind::Timer(identity),
            _ if file.mode() & libc::S_IFMT == 0 && is_signalfd() => Kind::Signals,
            identity => Kind::Channel(identity),
        };
        self.descriptors.insert((call.process, descriptor), kind);
        kind
    }

    /// Drops the state of descriptors that are being closed.
    pub fn forget_descriptors(&mut self, process: Pid, numbers: RangeInclusive<i32>) {
        let is_closed = |owner: Pid, number: i32| owner == process && numbers.contains(&number);
        self.descriptors.retain(|&(owner, number), _| !is_closed(owner, number));
    }

    /// Handles a call that closes the descriptors from `first` to `last`.
    pub fn close(&mut self, call: &Call, first: u64, last: u64) -> Result<()> {
        let [first, last] = [first, last].map(|number| i32::try_from(number as u32).unwrap_or(i32::MAX));
        if call.number() != libc::SYS_close_range
            && matches!(self.descriptors.get(&(call.process, first)), Some(Kind::Timer(_)))
        {
            self.execute(call)?;
            self.drop_closed_timers();
        }
        self.forget_descriptors(call.process, first..=last);
        self.choices.may_preempt = false; // another thread could cache the descriptor again before it is closed
        self.pass_to_kernel(call)
    }

    pub fn read(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        match self.kind(call, 0) {
            Kind::File(_) => self.clock.record_progress(),
            Kind::Input => self.read_input(call)?,
            Kind::Random => {
                let mut total = 0;
                for (address, length) in Buffers::of(call)?.parts(0, MAX_TRANSFER_BYTES) {
                    total += self.write_random(call, address, length as u64)?;
                }
                call.finish(total)?;
            }
            Kind::Timer(pipe) => self.read_timerfd(call, pipe, earlier)?,
            Kind::Signals => self.read_signalfd(call, earlier)?,
            Kind::Output | Kind::Channel(_) => self.try_read(call, earlier)?,
        }
        Ok(())
    }

    /// Handles a read of standard input. The tracer knows whether it would block, which saves three stops of four.
    fn read_input(&mut self, call: &Call) -> Result<()> {
        let [descriptor, _, length, ..] = call.arguments();
        if !self.streams.is_readable() {
            // Another descriptor may have been opened as /dev/stdin, with flags of its own.
            if descriptor != 0 || length == 0 || !self.streams.is_blocking() {
                return self.try_call(call, None).map(drop);
            }
            self.park(call.thread, State::Reading, NEVER);
        }
        self.thread(call.thread).map(|thread| thread.is_reading = true)
    }

    /// Moves pending input into the pipe.
    pub fn deliver_input(&mut self) {
        if self.streams.feed() {
            self.clock.record_progress();
            self.announce_input();
        }
    }

    /// Wakes one thread that reads standard input or, if there is none, all that may be polling it.
    pub fn announce_input(&mut self) {
        match self.threads.iter().find(|thread| thread.state == State::Reading) {
            Some(reader) => self.enqueue(reader.id),
            None => self.retry_blocked = true,
        }
    }

    pub fn write(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        match self.kind(call, 0) {
            Kind::Random => Ok(()),
            Kind::File(_) => self.change_file(call, 0),
            Kind::Output => {
                let bytes = written_bytes(call)?;
                self.streams.output.extend_from_slice(&bytes);
                self.clock.record_progress();
                call.finish(bytes.len() as i64)
            }
            Kind::Timer(_) => call.fail(Errno::EINVAL),
            _ => self.try_write(call, earlier),
        }
    }

    /// Fills a buffer of the program with seeded random bytes, and returns their number.
    pub fn write_random(&mut self, call: &Call, address: u64, length: u64) -> Result<i64> {
        let length = length.min(MAX_TRANSFER_BYTES) as usize;
        let words: Vec<_> = (0..length.div_ceil(8)).map(|_| self.rng.next_u64().to_le_bytes()).collect();
        write_memory(call.thread, address, &words.as_flattened()[..length])?;
        Ok(length as i64)
    }
}
