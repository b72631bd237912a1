//! One endpoint of a connection: the TCP state machine, driven by segments, timers and the program's calls.
//!
//! ```text
//!   connect [open]                                   SYN at a listening host [accept]
//!        |                                                     |
//!        v              SYN [on_syn_sent]                      v
//!    SYN-SENT -----------------------------------------> SYN-RECEIVED
//!        |  SYN and ACK [on_syn_sent]                          |  ACK [on_segment]
//!        '-----------------------> ESTABLISHED <---------------'
//!                  close [close] |             | FIN [on_fin]
//!                                v             v
//!                         FIN-WAIT-1         CLOSE-WAIT
//!        ACK of FIN [on_ack] |   | FIN [on_fin]  | close [close]
//!                            v   v               v
//!                  FIN-WAIT-2   CLOSING       LAST-ACK
//!              FIN [on_fin] |   | ACK of FIN     | ACK of FIN [on_ack]
//!                           v   v [on_ack]       v
//!                         TIME-WAIT           CLOSED
//! ```
//!
//! `shutdown` takes the same transitions as `close`, but the program goes on reading (half-close).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Reading, Span};

use super::Node;
use super::config::{Config, Counts};
use super::incoming::{Arrived, Incoming};
use super::message::{Socket, Timer};
use super::outgoing::{Outgoing, Sent, SentKind, TimeoutAction};
use super::segment::{Kind, Payload, Segment};

/// The connection states of RFC 9293. A listening host has no connection yet; `Listen` marks a failed passive
/// open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // named as in the RFC
pub enum State {
    Listen,
    SynSent,
    SynReceived,
    Established,
    FinWait1,
    FinWait2,
    Closing,
    TimeWait,
    CloseWait,
    LastAck,
    Closed,
}

impl State {
    /// Returns the state's name in the RFC, such as `SYN-SENT`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Listen => "LISTEN",
            Self::SynSent => "SYN-SENT",
            Self::SynReceived => "SYN-RECEIVED",
            Self::Established => "ESTABLISHED",
            Self::FinWait1 => "FIN-WAIT-1",
            Self::FinWait2 => "FIN-WAIT-2",
            Self::Closing => "CLOSING",
            Self::TimeWait => "TIME-WAIT",
            Self::CloseWait => "CLOSE-WAIT",
            Self::LastAck => "LAST-ACK",
            Self::Closed => "CLOSED",
        }
    }
}

/// The reason why a connection has broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// No program listens at the remote host.
    Refused,
    /// Retransmissions or keep-alive probes went unanswered.
    TimedOut,
    /// The peer has reset the connection.
    Reset,
    /// The stream has ended: the peer closed it before all bytes that the program expects had arrived, or the
    /// program writes after its own shutdown.
    Ended,
}

/// One endpoint of a connection (the RFC's transmission control block).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Connection {
    /// The connection state.
    pub state: State,
    /// The reason why the connection has broken, if it has.
    pub broken: Option<Failure>,
    /// The send side.
    pub out: Outgoing,
    /// The receive side.
    pub inc: Incoming,
    /// Whether this is a passive open: the peer initiated the connection.
    pub accepted: bool,
    /// Whether an ACK is pending, to be piggybacked on the next segment.
    owes: bool,
    /// Number of unanswered keep-alive probes.
    probes: u32,
    /// Whether keep-alive probes are enabled for this connection.
    minded: bool,
    /// Whether the program has shut down the send side, but may still read.
    #[serde(default)]
    pub(super) half_closed: bool,
}

/// The host's configuration and the connection's socket, which every operation needs.
#[derive(Clone, Copy)]
pub(crate) struct Endpoint<'a> {
    pub config: &'a Config,
    pub own: Socket,
}

impl Connection {
    /// Returns a connection for an active open, or for a passive open if `accepted`.
    pub(crate) fn new(config: &Config, isn: u32, accepted: bool) -> Self {
        let state = if accepted { State::SynReceived } else { State::SynSent };
        let (out, inc) = (Outgoing::new(config, isn), Incoming::new(config));
        Self {
            state,
            broken: None,
            out,
            inc,
            accepted,
            owes: false,
            probes: 0,
            minded: true,
            half_closed: false,
        }
    }

    /// Performs an active open: sends the SYN.
    pub(crate) fn open(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        self.enter(cx, at, State::SynSent);
        self.send_syn(cx, at);
    }

    /// Performs a passive open: answers `syn` with a SYN-ACK.
    pub(crate) fn accept(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, syn: &Segment) {
        self.inc.on_syn(syn.seq);
        self.out.allow(1 + u64::from(syn.window));
        self.enter(cx, at, State::SynReceived);
        self.send_syn(cx, at);
    }

    fn send_syn(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        let syn = self.out.send(SentKind::Syn, Payload::Nothing, 1, cx.now());
        cx.park(("syn", at.own));
        self.emit(cx, at, syn);
        self.restart_timer(cx, at);
    }

    /// Queues data from the program, and sends as much as the window allows.
    pub(crate) fn write(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, payload: Payload) {
        let blocked = self.out.is_blocked();
        if let Payload::Part { of, .. } = &payload {
            cx.park(("written", (at.own, of.aside)));
        }
        self.out.write(payload);
        // More data cannot unblock the sender, and must not postpone its next window probe.
        if !blocked {
            self.flush(cx, at, false);
        }
    }

    /// Closes the connection: a FIN follows the queued data. If received data is still unread, resets the
    /// connection instead.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        self.half_closed = false;
        if self.inc.ahead > 0 && !matches!(self.state, State::TimeWait | State::Closed) {
            return self.reset(cx, at);
        }
        self.end_stream(cx, at);
    }

    /// Closes only the send side: a FIN follows the queued data, and the program may go on reading.
    pub(crate) fn shutdown(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        self.half_closed |= !self.out.closed;
        self.end_stream(cx, at);
    }

    fn end_stream(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        let blocked = self.out.is_blocked();
        self.out.closed = true;
        match self.state {
            State::SynSent => self.enter(cx, at, State::Closed),
            State::SynReceived | State::Established => self.enter(cx, at, State::FinWait1),
            State::CloseWait => self.enter(cx, at, State::LastAck),
            _ => {}
        }
        if !blocked {
            self.flush(cx, at, false);
        }
    }

    /// Reads up to `max` bytes, and sends a window update if the peer may be blocked by the window.
    pub(crate) fn read(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, max: u64) -> Payload {
        let read = self.inc.read(max);
        if !read.is_empty() && self.inc.needs_window_update(at.config) {
            self.acknowledge(cx, at);
        }
        read
    }

    /// Processes a segment that belongs to this connection.
    pub(crate) fn on_segment(
        &mut self,
        cx: &mut Cx<'_, Node>,
        at: Endpoint<'_>,
        kind: Kind,
        segment: Segment,
    ) {
        self.on_activity(cx, at);
        if self.state == State::SynSent {
            return self.on_syn_sent(cx, at, kind, &segment);
        }
        let offset = self.inc.numbers.offset_of(segment.seq, self.inc.next);
        let takes = segment_length(at.config, kind, &segment.payload);
        // In a simultaneous open, the peer's SYN arrives a second time, now with an ACK.
        let simultaneous_open = self.state == State::SynReceived && kind == Kind::SynAck && offset == 0;
        // With `Counts::Segments`, a pure ACK has a sequence number, but needs no window and is never
        // retransmitted.
        let counted = kind == Kind::Ack && takes > 0 && offset >= self.inc.next as i64;
        if !simultaneous_open && !counted && !self.inc.is_acceptable(at.config, offset, takes) {
            return self.on_unacceptable(cx, at, kind, offset);
        }
        match kind {
            Kind::Rst | Kind::RstAck => return self.on_reset(cx, at),
            Kind::Syn | Kind::SynAck if !simultaneous_open => return self.acknowledge(cx, at),
            _ => {}
        }
        let ack = self.out.numbers.offset_of(segment.ack, self.out.oldest);
        if self.state == State::SynReceived {
            if ack != 1 {
                let seq = segment.ack;
                return transmit(
                    cx,
                    at.own,
                    Kind::Rst,
                    Segment { port: at.own.port, seq, ..Segment::default() },
                );
            }
            self.enter(cx, at, State::Established);
        }
        if ack > self.out.next as i64 {
            return self.acknowledge(cx, at);
        }
        self.on_ack(cx, at, ack.max(0) as u64, segment.window, kind == Kind::Ack);
        if takes > 0 && !simultaneous_open && self.state != State::Closed {
            let arrived = Arrived { takes, payload: segment.payload, fin: kind.is_fin() };
            self.on_content(cx, at, offset.max(0) as u64, arrived);
        }
    }

    /// Processes a segment in SYN-SENT.
    fn on_syn_sent(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, kind: Kind, segment: &Segment) {
        let answers = kind.acknowledges() && self.out.numbers.offset_of(segment.ack, 0) == 1;
        match kind {
            Kind::RstAck if answers => self.fail(cx, at, Failure::Refused),
            Kind::SynAck if answers => {
                self.inc.on_syn(segment.seq);
                self.out.allow(1 + u64::from(segment.window));
                self.out.acknowledged(at.config, 1, cx.now());
                self.restart_timer(cx, at);
                self.enter(cx, at, State::Established);
                self.acknowledge(cx, at);
                self.flush(cx, at, false);
            }
            Kind::Syn => {
                self.inc.on_syn(segment.seq);
                self.out.allow(1 + u64::from(segment.window));
                self.enter(cx, at, State::SynReceived);
                self.retransmit(cx, at);
            }
            _ if kind.acknowledges() && !answers && !kind.is_reset() => {
                let seq = segment.ack;
                transmit(cx, at.own, Kind::Rst, Segment { port: at.own.port, seq, ..Segment::default() });
            }
            _ => {}
        }
    }

    /// Handles an unacceptable segment, which is old or outside the window, by acknowledging the expected
    /// sequence number.
    fn on_unacceptable(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, kind: Kind, offset: i64) {
        if kind.is_reset() || (at.config.by_segment() && kind == Kind::Ack && offset != 0) {
            return;
        }
        if kind.is_fin() && self.state == State::TimeWait {
            cx.arm(Timer::Linger(at.own), Span::exactly(at.config.linger));
        }
        // A duplicate SYN means that the SYN-ACK was lost. The retransmission timer resends it.
        let answered = kind == Kind::Syn && offset == 0 && self.state == State::SynReceived;
        if !answered {
            self.acknowledge(cx, at);
        }
    }

    /// Processes an acknowledgment up to stream offset `offset`, with the advertised `window`. `pure_ack` is
    /// `true` if the segment has no data, SYN or FIN; only such a segment counts as a duplicate ACK.
    fn on_ack(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, offset: u64, window: u32, pure_ack: bool) {
        let window_grew = self.out.allow(offset + u64::from(window));
        if offset > self.out.oldest {
            self.update_window(cx, at, "cwnd: new ACK", |out, now| out.acknowledged(at.config, offset, now));
            // NewReno restarts the timer only for the first partial ACK, so that many losses end in a
            // timeout.
            let partial_acks = self.out.control.partial_acks;
            if partial_acks > 0 {
                self.retransmit(cx, at);
            }
            self.flush(cx, at, false);
            if partial_acks <= 1 {
                self.restart_timer(cx, at);
            }
            if self.out.is_done() {
                self.on_fin_acknowledged(cx, at);
            }
        } else if offset == self.out.oldest && pure_ack && !window_grew && self.out.has_in_flight() {
            if self.update_window(cx, at, "cwnd: duplicate ACK", |out, _| out.duplicate(at.config)) {
                self.retransmit(cx, at);
            }
            self.flush(cx, at, false);
        } else if window_grew {
            self.flush(cx, at, false);
        }
    }

    /// Applies `change` to the send side, and records the congestion window if it has changed.
    fn update_window<R>(
        &mut self,
        cx: &mut Cx<'_, Node>,
        at: Endpoint<'_>,
        event: &'static str,
        change: impl FnOnce(&mut Outgoing, Reading) -> R,
    ) -> R {
        let before = self.out.control.summary();
        let result = change(&mut self.out, cx.now());
        if self.out.control.summary() != before {
            self.record_window(cx, at, event);
        }
        result
    }

    /// Records two remarks for a full trace. The first is `event`, with the port in the top 16 bits of its
    /// value and the congestion window below. The second is the phase, with the slow start threshold.
    fn record_window(&self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, event: &'static str) {
        let control = &self.out.control;
        if at.config.controls_congestion() && !matches!(self.state, State::SynSent | State::SynReceived) {
            cx.remark(event, u64::from(at.own.port) << 48 | control.window.min((1 << 48) - 1));
            cx.remark(control.phase(), control.threshold);
        }
    }

    fn on_fin_acknowledged(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        match self.state {
            State::FinWait1 => self.enter(cx, at, State::FinWait2),
            State::Closing => self.enter(cx, at, State::TimeWait),
            State::LastAck => self.enter(cx, at, State::Closed),
            _ => {}
        }
    }

    /// Processes a segment that occupies sequence space: data, a FIN, or with `Counts::Segments` a pure ACK.
    fn on_content(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, offset: u64, arrived: Arrived) {
        let (bytes, had_ended) = (!arrived.payload.is_empty(), self.inc.ended);
        let counted = !bytes && !arrived.fin;
        let expected = self.inc.receive(at.config, offset, arrived);
        if bytes && self.out.closed && !self.half_closed && self.inc.ahead > 0 {
            return self.reset(cx, at); // the program has closed, and will not read the data
        }
        if self.inc.ended && !had_ended {
            self.on_fin(cx, at);
        }
        // Data is acknowledged at once by a pure ACK. The ACK of a FIN may be piggybacked.
        if counted {
            return;
        }
        if expected && (!bytes || at.config.by_segment()) {
            self.owes = true;
        } else {
            self.acknowledge(cx, at);
        }
    }

    fn on_fin(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        match self.state {
            State::Established => self.enter(cx, at, State::CloseWait),
            State::FinWait1 => self.enter(cx, at, State::Closing),
            State::FinWait2 => self.enter(cx, at, State::TimeWait),
            _ => {}
        }
    }

    fn on_reset(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        match self.state {
            State::TimeWait => self.enter(cx, at, State::Closed),
            State::SynReceived => self.fail(cx, at, Failure::Refused),
            _ => self.fail(cx, at, Failure::Reset),
        }
    }

    /// Handles the expiry of the retransmission timer.
    pub(crate) fn on_rto(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        match self.out.on_timeout(at.config) {
            TimeoutAction::Nothing => return,
            TimeoutAction::GiveUp => return self.fail(cx, at, Failure::TimedOut),
            TimeoutAction::Repeat => {
                self.record_window(cx, at, "cwnd: timeout");
                self.retransmit(cx, at);
            }
            TimeoutAction::Probe => {
                self.flush(cx, at, true);
                if !self.out.has_in_flight() {
                    self.probe(cx, at);
                }
            }
        }
        self.restart_timer(cx, at);
    }

    /// Handles the expiry of the keep-alive timer.
    pub(crate) fn on_idle(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        let Some(keep_alive) = at.config.keep_alive else { return };
        // Data in flight is covered by the retransmission timer.
        if !self.out.has_in_flight() {
            if self.probes >= keep_alive.probes {
                return self.fail(cx, at, Failure::TimedOut);
            }
            self.probes += 1;
            self.probe(cx, at);
        }
        cx.arm(Timer::Silence(at.own), keep_alive.every);
    }

    /// Sends a probe: an ACK with an old sequence number, which the peer must answer.
    fn probe(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        // With `Counts::Segments`, a probe uses the SYN's number, to differ from a duplicated pure ACK.
        let offset = if at.config.by_segment() { 0 } else { self.out.next.wrapping_sub(1) };
        self.send_segment(cx, at, Kind::Ack, offset, Payload::Nothing);
    }

    /// Enables or disables keep-alive probes.
    pub(crate) fn set_keep_alive(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, minded: bool) {
        if std::mem::replace(&mut self.minded, minded) == minded {
            return;
        }
        match minded {
            true => self.on_activity(cx, at),
            false => cx.disarm(Timer::Silence(at.own)),
        }
    }

    fn on_activity(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        self.probes = 0;
        self.out.on_peer_activity();
        if let Some(keep_alive) = at.config.keep_alive.filter(|_| self.minded)
            && !matches!(self.state, State::SynSent | State::SynReceived | State::TimeWait | State::Closed)
        {
            cx.arm(Timer::Silence(at.own), keep_alive.idle);
        }
    }

    /// Sends all segments that the window allows, and starts the retransmission timer if necessary.
    fn flush(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, mut forced: bool) {
        if matches!(self.state, State::SynSent | State::SynReceived | State::Closed) {
            return;
        }
        let timer_running = self.out.has_in_flight();
        if !timer_running && at.config.controls_congestion() {
            self.update_window(cx, at, "cwnd: idle", |out, now| out.restart_if_idle(at.config, now));
        }
        while let Some(sent) = self.out.next_segment(at.config, cx.now(), std::mem::take(&mut forced)) {
            self.emit(cx, at, sent);
        }
        if !timer_running && self.out.has_work() {
            self.restart_timer(cx, at);
        }
    }

    /// Restarts the retransmission timer, or cancels it if nothing is in flight or queued.
    fn restart_timer(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        match self.out.has_work() {
            true => cx.arm(Timer::Late(at.own), Span::exactly(self.out.timeout(at.config))),
            false => cx.disarm(Timer::Late(at.own)),
        }
    }

    /// Sends the pending ACK, if no segment has carried it.
    pub(crate) fn flush_ack(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        if self.owes {
            self.acknowledge(cx, at);
        }
    }

    fn acknowledge(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        let offset = self.out.next;
        self.out.next += u64::from(at.config.by_segment()); // this number is never retransmitted
        self.send_segment(cx, at, Kind::Ack, offset, Payload::Nothing);
    }

    /// Retransmits the oldest unacknowledged segment.
    fn retransmit(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        if let Some(oldest) = self.out.retransmit_oldest() {
            self.emit(cx, at, oldest);
        }
    }

    fn emit(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, sent: Sent) {
        if sent.what == SentKind::Bytes && at.config.controls_congestion() {
            self.out.last_sent = Some(cx.now());
        }
        let kind = match sent.what {
            SentKind::Syn if self.state == State::SynReceived => Kind::SynAck,
            SentKind::Syn => Kind::Syn,
            SentKind::Bytes => Kind::Data,
            SentKind::Fin if at.config.counts == Counts::Segments && !self.inc.ended => Kind::Fin,
            SentKind::Fin => Kind::FinAck,
        };
        let reason = if sent.repeated { "retry" } else { "queue" };
        let cx: &mut Cx<'_, Node> = match &sent.payload {
            Payload::Part { of, .. } => &mut cx.serving([("written", (at.own, of.aside))], reason),
            _ if sent.what == SentKind::Syn => &mut cx.serving([("syn", at.own)], reason),
            _ => cx, // synthetic bytes of several writes are merged, so they have no name
        };
        self.send_segment(cx, at, kind, sent.place, sent.payload);
    }

    fn send_segment(
        &mut self,
        cx: &mut Cx<'_, Node>,
        at: Endpoint<'_>,
        kind: Kind,
        offset: u64,
        payload: Payload,
    ) {
        let ack = if kind == Kind::Syn { 0 } else { self.inc.expected(at.config) };
        let (seq, window) = (self.out.numbers.of(offset), self.inc.advertise_window(at.config));
        self.owes = false;
        transmit(cx, at.own, kind, Segment { port: at.own.port, seq, ack, window, payload });
    }

    /// Aborts the connection, and sends a RST.
    pub(crate) fn reset(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>) {
        self.send_segment(cx, at, Kind::Rst, self.out.next, Payload::Nothing);
        self.enter(cx, at, State::Closed);
    }

    fn fail(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, why: Failure) {
        if self.state == State::SynReceived && self.accepted {
            return self.enter(cx, at, State::Listen);
        }
        // After the program has closed, a failure matters only if data may have been lost.
        let unread = (why == Failure::Reset || self.half_closed) && !self.inc.ended;
        if !self.out.closed || unread || self.out.has_bytes() {
            self.broken = Some(why);
        }
        self.enter(cx, at, State::Closed);
    }

    fn enter(&mut self, cx: &mut Cx<'_, Node>, at: Endpoint<'_>, state: State) {
        self.state = state;
        cx.note(state.name(), at.own.port.into());
        match state {
            State::Established => {
                self.record_window(cx, at, "cwnd: established");
                return self.on_activity(cx, at);
            }
            State::TimeWait => cx.arm(Timer::Linger(at.own), Span::exactly(at.config.linger)),
            State::Closed | State::Listen => cx.disarm(Timer::Linger(at.own)),
            _ => return,
        }
        cx.disarm(Timer::Late(at.own));
        cx.disarm(Timer::Silence(at.own));
    }
}

/// Returns the sequence space that a segment occupies (SEG.LEN).
fn segment_length(config: &Config, kind: Kind, payload: &Payload) -> u64 {
    match kind {
        Kind::Rst | Kind::RstAck => 0,
        _ if config.by_segment() => 1,
        Kind::Syn | Kind::SynAck | Kind::Fin | Kind::FinAck => 1,
        Kind::Ack | Kind::Data => payload.len(),
    }
}

/// Sends a segment. A full trace records its flags, sequence numbers, window and length.
pub(super) fn transmit(cx: &mut Cx<'_, Node>, to: Socket, kind: Kind, segment: Segment) {
    cx.remark(kind.flags(), u64::from(segment.seq) << 32 | u64::from(segment.ack));
    cx.remark("carries", u64::from(segment.window) << 32 | segment.payload.len());
    match kind {
        // Data may depend on the program's disk writes, so it waits until they are durable.
        Kind::Data => cx.send(to.peer, (kind, segment)),
        _ => cx.send_at_once(to.peer, (kind, segment)),
    }
}
