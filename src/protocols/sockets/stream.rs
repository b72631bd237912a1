//! One end of a TCP connection as a socket sees it: a [`Connection`] with its timers, delayed acknowledgments
//! and the limits of reads and writes.
use std::sync::Arc;

use distlab_sim::{Backend, Choice, Cx, Effect, NodeId, Reading, Time};

use super::socket::{Errno, Settings, Status, events};
use crate::tcp::{
    self, Config, Congestion, Connection, Endpoint, Failure, KeepAlive, Kind, Payload, Segment, State, Timer,
    Written,
};

const MILLISECOND: Time = 1_000_000;
/// The maximum payload of a segment, in bytes.
const SEGMENT_SIZE: u32 = 64 * 1024;
/// The number of bytes that may be unread before the writer has to wait.
pub(super) const RECEIVE_BUFFER: u32 = 256 * 1024;
/// The longest delay of an acknowledgment.
const ACK_DELAY: Time = 40 * MILLISECOND;
/// The key under which the connection arms its timers. A stream has only one connection, so any key works.
const KEY: tcp::Socket = tcp::Socket { peer: NodeId(0), port: 0 };

/// The deadlines of a stream's timers, on the host's monotonic clock.
#[derive(Default)]
struct Deadlines {
    retransmission: Option<Time>,
    time_wait: Option<Time>,
    keep_alive: Option<Time>,
    ack: Option<Time>,
    deferred_accept: Option<Time>,
    user_timeout: Option<Time>,
}

/// Collects the effects of the connection.
#[derive(Default)]
struct Effects {
    /// The time of the latest operation. It is ahead of the stack's time if the program's clock was.
    now: Time,
    deadlines: Deadlines,
    segments: Vec<tcp::Msg>,
}

impl Effects {
    fn set_deadline(&mut self, timer: Timer, deadline: Option<Time>) {
        match timer {
            Timer::Late(_) => self.deadlines.retransmission = deadline,
            Timer::Linger(_) => self.deadlines.time_wait = deadline,
            Timer::Silence(_) => self.deadlines.keep_alive = deadline,
            Timer::Wait => {}
        }
    }
}

impl Backend<tcp::Node> for Effects {
    fn emit(&mut self, effect: Effect<tcp::Node>) {
        match effect {
            Effect::Send(_, segment, _) => self.segments.push(segment),
            Effect::Arm(timer, span) => self.set_deadline(timer, Some(self.now.saturating_add(span.min))),
            Effect::Disarm(timer) => self.set_deadline(timer, None),
            _ => {}
        }
    }
    fn choose(&mut self, _: Choice) -> u32 {
        0 // TCP makes no random choices
    }
    fn durable(&self) -> bool {
        true
    }
    fn boots(&self) -> u32 {
        1
    }
    fn takes_remarks(&self) -> bool {
        false
    }
}

pub(super) struct Stream {
    connection: Connection,
    config: Config,
    effects: Effects,
    /// An acknowledgment that waits for a segment to carry it.
    delayed_ack: Option<Segment>,
    /// The number of received bytes that no sent segment has acknowledged.
    unacknowledged: u64,
    /// Whether the program has shut down the receiving direction.
    read_shut: bool,
    /// Whether the program has closed the socket.
    is_orphan: bool,
    /// Whether the peer is on this host.
    pub is_local: bool,
    user_timeout: Option<Time>,
    /// Whether `connect` has reported the result of the handshake.
    pub connect_reported: bool,
    /// The time of this stream's earliest entry in the stack's queue of timers.
    pub scheduled: Option<Time>,
}

impl Stream {
    /// Creates a stream. It answers `syn` if there is one, and otherwise sends its own SYN.
    pub fn open(now: Time, isn: u32, settings: Settings, is_local: bool, syn: Option<&Segment>) -> Self {
        let window = settings.receive_buffer.map_or(RECEIVE_BUFFER, |bytes| bytes.max(2 * SEGMENT_SIZE));
        let config = Config {
            mss: SEGMENT_SIZE,
            congestion: Congestion::NewReno,
            least: 200 * MILLISECOND,
            keep_alive: keep_alive(settings),
            receive_window: Some(window),
            ..Config::default()
        };
        let mut stream = Self {
            connection: Connection::new(&config, isn, syn.is_some()),
            config,
            effects: Effects { now, ..Effects::default() },
            delayed_ack: None,
            unacknowledged: 0,
            read_shut: false,
            is_orphan: false,
            is_local,
            user_timeout: settings.user_timeout,
            connect_reported: syn.is_some(),
            scheduled: None,
        };
        stream.effects.deadlines.deferred_accept =
            syn.and(settings.defer_accept).map(|delay| now.saturating_add(delay));
        stream.run(|connection, cx, at| match syn {
            Some(syn) => connection.accept(cx, at, syn),
            None => connection.open(cx, at),
        });
        stream
    }

    fn run<R>(&mut self, body: impl FnOnce(&mut Connection, &mut Cx<'_, tcp::Node>, Endpoint<'_>) -> R) -> R {
        let (now, mut disk) = (Reading::try_from(self.effects.now).unwrap_or(Reading::MAX), ());
        let cx = &mut Cx::new(KEY.peer, now, &mut disk, &mut self.effects);
        let oldest = self.connection.out.oldest;
        let result = body(&mut self.connection, cx, Endpoint { config: &self.config, own: KEY });
        let (Effects { now, deadlines, .. }, out) = (&mut self.effects, &self.connection.out);
        let running = deadlines.user_timeout.filter(|_| out.oldest == oldest);
        let timeout = self.user_timeout.filter(|_| out.has_work());
        deadlines.user_timeout = timeout.map(|it| running.unwrap_or(now.saturating_add(it)));
        if self.is_orphan && self.connection.state == State::FinWait2 {
            // The peer may never close its end (Linux's tcp_fin_timeout).
            deadlines.time_wait.get_or_insert(now.saturating_add(self.config.linger));
        }
        result
    }

    /// Moves the stream's clock forward to `now`, and returns its time.
    pub fn advance(&mut self, now: Time) -> Time {
        self.effects.now = self.effects.now.max(now);
        self.effects.now
    }

    /// Removes and returns the segments to send. Any of them makes a delayed acknowledgment unnecessary.
    pub fn take_segments(&mut self) -> impl Iterator<Item = tcp::Msg> {
        if !self.effects.segments.is_empty() {
            (self.delayed_ack, self.effects.deadlines.ack, self.unacknowledged) = (None, None, 0);
        }
        self.effects.segments.drain(..)
    }

    /// Returns the error with which the connection has broken, once.
    pub fn take_failure(&mut self) -> Option<Errno> {
        Some(match self.connection.broken.take()? {
            Failure::Refused => Errno::ConnectionRefused,
            Failure::TimedOut => Errno::TimedOut,
            Failure::Reset if !self.connection.inc.ended => Errno::ConnectionReset,
            Failure::Reset | Failure::Ended => Errno::BrokenPipe,
        })
    }

    /// Returns the earliest deadline of a timer.
    pub fn deadline(&self) -> Option<Time> {
        let Deadlines { retransmission, time_wait, keep_alive, ack, deferred_accept, user_timeout } =
            self.effects.deadlines;
        let all = [retransmission, time_wait, keep_alive, ack, deferred_accept, user_timeout];
        all.into_iter().flatten().min().filter(|_| !self.is_closed())
    }

    /// Fires the timers that are due at `now`.
    pub fn on_time(&mut self, now: Time) {
        let is_due = |deadline: &mut Option<Time>| deadline.take_if(|it| *it <= now).is_some();
        if is_due(&mut self.effects.deadlines.user_timeout) {
            (self.connection.state, self.connection.broken) = (State::Closed, Some(Failure::TimedOut));
            return;
        }
        self.effects.deadlines.deferred_accept.take_if(|deadline| *deadline <= now);
        if is_due(&mut self.effects.deadlines.ack) {
            self.effects.segments.extend(self.delayed_ack.take().map(|it| (Kind::Ack, it)));
        }
        if is_due(&mut self.effects.deadlines.retransmission) {
            self.run(Connection::on_rto);
        }
        if is_due(&mut self.effects.deadlines.keep_alive) && !self.is_closed() {
            self.run(Connection::on_idle);
        }
        if is_due(&mut self.effects.deadlines.time_wait) {
            self.connection.state = State::Closed;
        }
    }

    /// Processes a segment. The acknowledgment of data that arrives in order is delayed (RFC 9293, 3.8.6.3).
    pub fn on_segment(&mut self, kind: Kind, segment: Segment) {
        if kind == Kind::Ack && self.connection.state == State::TimeWait {
            return; // the FIN has overtaken it; a response would reach a closed peer and provoke a reset
        }
        let (expected, length) = (self.connection.inc.next, segment.payload.len());
        let is_next = self.connection.inc.numbers.offset_of(segment.seq, expected) == expected as i64;
        let has_sent_fin = matches!(self.connection.state, State::FinWait1 | State::FinWait2);
        if self.read_shut && has_sent_fin && length > 0 && is_next {
            // Linux treats data after a shutdown of both directions like data after a close.
            self.run(Connection::reset);
            self.connection.broken = Some(Failure::Reset);
            return;
        }
        self.run(|connection, cx, at| {
            connection.on_segment(cx, at, kind, segment);
            connection.flush_ack(cx, at);
        });
        self.unacknowledged += length;
        let is_in_order = length > 0 && self.connection.inc.next == expected + length;
        if is_in_order
            && !self.is_local
            && self.unacknowledged < SEGMENT_SIZE.into()
            && matches!(self.effects.segments[..], [(Kind::Ack, _)])
        {
            self.delayed_ack = self.effects.segments.pop().map(|(_, ack)| ack);
            self.effects.deadlines.ack.get_or_insert(self.effects.now.saturating_add(ACK_DELAY));
        }
    }

    pub fn is_connecting(&self) -> bool {
        matches!(self.connection.state, State::SynSent | State::SynReceived)
    }

    /// Returns `true` if `accept` must wait for the first data.
    pub fn is_deferred(&self) -> bool {
        self.effects.deadlines.deferred_accept.is_some() && self.readiness() & events::READABLE == 0
    }

    pub fn status(&self) -> Status {
        if self.has_ended() {
            return Status::CLOSED; // on Linux, TIME-WAIT is not part of the program's socket
        }
        let Connection { state, out, .. } = &self.connection;
        let end = 1 + out.written + u64::from(out.closed); // the SYN has offset 0
        let [unacknowledged, unsent] = [out.oldest, out.next].map(|offset| end.saturating_sub(offset.max(1)));
        Status { state: *state, unacknowledged, unsent, ..Status::CLOSED }
    }

    /// Returns `true` if the connection no longer exists. Received bytes may still be unread.
    pub fn is_closed(&self) -> bool {
        matches!(self.connection.state, State::Closed | State::Listen)
    }

    /// Returns `true` if both directions have ended.
    pub fn has_ended(&self) -> bool {
        self.is_closed() || self.connection.state == State::TimeWait
    }

    /// Returns `true` if the peer has sent its FIN.
    pub fn has_fin(&self) -> bool {
        self.connection.inc.ended
    }

    /// Returns `true` if no more bytes will arrive, or the program wants none.
    pub fn reading_has_ended(&self) -> bool {
        self.has_fin() || self.read_shut || self.is_closed()
    }

    fn writing_has_ended(&self) -> bool {
        self.connection.out.closed || self.is_closed()
    }

    /// Returns the number of received bytes that the program has not read.
    pub fn unread(&self) -> usize {
        self.connection.inc.ahead as usize
    }

    /// Returns the number of bytes that a write takes. A full window admits one more byte, so that TCP probes
    /// the window and a lost window update cannot block the writer forever.
    fn write_limit(&self) -> usize {
        match self.connection.out.window_left() {
            _ if self.is_connecting() => 0,
            Some(bytes) => bytes.max(1) as usize,
            None => 0,
        }
    }

    pub fn readiness(&self) -> u16 {
        let (no_reads, no_writes) = (self.reading_has_ended(), self.writing_has_ended());
        let bit = |bit: u16, is_set: bool| if is_set { bit } else { 0 };
        bit(events::READABLE, no_reads || self.unread() > 0)
            | bit(events::WRITABLE, no_writes || self.write_limit() > 0)
            | bit(events::READ_HANG_UP, no_reads)
            | bit(events::HANG_UP, no_reads && no_writes)
    }

    /// Sends as many of the bytes as the peer's window takes, and returns their number.
    pub fn write(&mut self, bytes: &[u8]) -> Result<usize, Errno> {
        if self.writing_has_ended() {
            return Err(Errno::BrokenPipe);
        }
        let count = bytes.len().min(self.write_limit());
        if count == 0 {
            return if bytes.is_empty() && !self.is_connecting() { Ok(0) } else { Err(Errno::WouldBlock) };
        }
        let payload = Payload::whole(Arc::new(Written { bytes: bytes[..count].into(), aside: [0; 4] }));
        self.run(|connection, cx, at| connection.write(cx, at, payload));
        Ok(count)
    }

    /// Returns up to `max` unread bytes. They stay unread if `peek` is set.
    pub fn read(&mut self, max: usize, peek: bool) -> Vec<u8> {
        let count = max.min(self.unread());
        let mut bytes = Vec::with_capacity(count);
        for payload in self.connection.inc.unread() {
            let Payload::Part { of, from, to } = payload else { continue };
            let part = &of.bytes[*from as usize..*to as usize];
            bytes.extend_from_slice(&part[..part.len().min(count - bytes.len())]);
            if bytes.len() == count {
                break;
            }
        }
        let mut left = if peek { 0 } else { count as u64 };
        while left > 0 {
            left -= match self.is_closed() {
                true => self.connection.inc.read(left).len(), // sends no window update
                false => self.run(|connection, cx, at| connection.read(cx, at, left)).len(),
            };
        }
        bytes
    }

    /// Ends one or both directions. A handshake is aborted.
    pub fn shutdown(&mut self, read: bool, write: bool) {
        self.read_shut |= read;
        if self.connection.state == State::SynSent {
            self.run(Connection::close);
            self.connection.broken = Some(Failure::Reset);
        } else if write && !self.has_ended() {
            self.run(Connection::shutdown);
        }
    }

    /// Closes the connection, with a reset if `abort` is set or bytes are unread.
    pub fn close(&mut self, abort: bool) {
        self.is_orphan = true;
        match self.connection.state {
            _ if self.has_ended() => {}
            State::SynSent => self.run(Connection::close),
            _ if abort => self.run(Connection::reset),
            _ => self.run(Connection::close),
        }
    }

    /// Applies changed options.
    pub fn configure(&mut self, settings: Settings) {
        (self.config.keep_alive, self.user_timeout) = (keep_alive(settings), settings.user_timeout);
        self.run(|connection, cx, at| {
            connection.set_keep_alive(cx, at, false);
            connection.set_keep_alive(cx, at, true); // restarts the timer with the new settings
        });
    }
}

/// Returns the keep-alive settings of a connection. As on Linux, a user timeout replaces the number of probes.
fn keep_alive(settings: Settings) -> Option<KeepAlive> {
    let mut keep_alive = settings.keep_alive?;
    if let Some(timeout) = settings.user_timeout {
        let probes = timeout.saturating_sub(keep_alive.idle.min).div_ceil(keep_alive.every.min.max(1));
        keep_alive.probes = u32::try_from(probes.max(1)).unwrap_or(u32::MAX);
    }
    Some(keep_alive)
}
