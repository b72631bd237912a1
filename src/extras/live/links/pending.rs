//! A connection that is not authenticated yet: the handshake on a non-blocking socket.

use std::io::{self, ErrorKind, Read, Write};
use std::time::{Duration, Instant};

use mio::Token;
use mio::net::TcpStream;
use snow::{HandshakeState, TransportState};

use super::connection::Connection;
use super::handshake::{CONFIRMATION_BYTES, Credentials, HELLO_BYTES, Identity, REPLY_BYTES, confirm};

pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// A step of the handshake. Each `Identity` is that of the other end.
pub(super) enum Step {
    /// The initiator's first step.
    Connect(Identity),
    AwaitReply(Identity, Box<HandshakeState>),
    /// The responder's first step.
    AwaitHello,
    AwaitConfirmation(Identity, TransportState),
    Done(Identity, TransportState),
}

impl Step {
    fn input_bytes(&self) -> usize {
        match self {
            Step::Connect(_) | Step::Done(..) => 0,
            Step::AwaitReply(..) => REPLY_BYTES,
            Step::AwaitHello => HELLO_BYTES,
            Step::AwaitConfirmation(..) => CONFIRMATION_BYTES,
        }
    }
}

pub(super) enum Progress {
    Waiting(Pending),
    Authenticated(Identity, Connection),
}

pub(super) struct Pending {
    pub token: Token,
    pub deadline: Instant,
    pub is_ready: bool,
    stream: TcpStream,
    step: Step,
    input: Vec<u8>,
    output: Vec<u8>,
}

impl Pending {
    pub fn new(token: Token, stream: TcpStream, step: Step, now: Instant) -> Self {
        let deadline = now + HANDSHAKE_TIMEOUT;
        Self { token, deadline, is_ready: false, stream, step, input: Vec::new(), output: Vec::new() }
    }

    /// Continues until the socket would block. Returns `None` if the handshake has failed or timed out.
    pub fn advance(
        mut self,
        credentials: &Credentials,
        admits: &dyn Fn(&Identity) -> bool,
        now: Instant,
    ) -> Option<Progress> {
        while self.is_ready {
            match self.exchange().map_err(|error| error.kind()) {
                Ok(()) => {}
                Err(ErrorKind::Interrupted) => continue,
                Err(ErrorKind::WouldBlock | ErrorKind::NotConnected) => break,
                Err(_) => return None,
            }
            (self.step, self.output) = match self.step {
                Step::Connect(peer) => {
                    let (state, hello) = credentials.hello(&peer).ok()?;
                    (Step::AwaitReply(peer, Box::new(state)), hello)
                }
                Step::AwaitReply(peer, state) => {
                    let (cipher, confirmation) = confirm(*state, &self.input).ok()?;
                    (Step::Done(peer, cipher), confirmation)
                }
                Step::AwaitHello => {
                    let (peer, cipher, reply) =
                        credentials.reply(&self.input).ok().filter(|(peer, ..)| admits(peer))?;
                    (Step::AwaitConfirmation(peer, cipher), reply)
                }
                Step::AwaitConfirmation(peer, mut cipher) => {
                    cipher.read_message(&self.input, &mut []).ok()?;
                    (Step::Done(peer, cipher), Vec::new())
                }
                Step::Done(peer, cipher) => {
                    return Some(Progress::Authenticated(
                        peer,
                        Connection::new(self.token, self.stream, cipher),
                    ));
                }
            };
            self.input.clear();
        }
        self.is_ready = false;
        (now < self.deadline).then_some(Progress::Waiting(self))
    }

    /// Writes the previous step's output, and reads exactly this step's input: frames may follow it.
    fn exchange(&mut self) -> io::Result<()> {
        if let Some(error) = self.stream.take_error()? {
            return Err(error);
        }
        while !self.output.is_empty() {
            let count = self.stream.write(&self.output)?;
            self.output.drain(..count);
        }
        let mut buffer = [0; HELLO_BYTES];
        while let missing @ 1.. = self.step.input_bytes() - self.input.len() {
            match self.stream.read(&mut buffer[..missing])? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                count => self.input.extend_from_slice(&buffer[..count]),
            }
        }
        Ok(())
    }
}
