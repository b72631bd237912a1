//! One end of a connection: its state, and what it does when a segment comes, a timer goes off or the program asks.
//!
//! ```text
//!   connect [open]                                   SYN, where somebody listens [accept]
//!        |                                                     |
//!        v              SYN [on_answer]                        v
//!    SYN-SENT -----------------------------------------> SYN-RECEIVED
//!        |  SYN and ACK [on_answer]                            |  ACK [on_segment]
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
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Span};

use super::Node;
use super::config::{Config, Counts};
use super::incoming::{Arrived, Incoming};
use super::message::{Socket, Timer};
use super::outgoing::{Late, Outgoing, Sent, What};
use super::segment::{Kind, Payload, Segment};

/// The states of RFC 9293. A host that listens has no connection yet: one in that state could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // they are the RFC's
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
    /// Its name in the RFC.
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

/// Why a connection has broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// Nobody listens there.
    Refused,
    /// Nobody answers.
    TimedOut,
    /// The other end knows nothing of it.
    Reset,
    /// The other end has closed it before all had come that the program waits for.
    Ended,
}

/// One end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Connection {
    /// Where it stands.
    pub state: State,
    /// Why it has broken, if it has.
    pub broken: Option<Failure>,
    /// What it sends.
    pub out: Outgoing,
    /// What it receives.
    pub inc: Incoming,
    /// Whether the other end has opened it.
    pub accepted: bool,
    /// Whether something is to be acknowledged by whatever leaves next.
    owes: bool,
    /// How many probes nobody has answered.
    probes: u32,
    /// Whether anybody would mind if the other end vanished.
    minded: bool,
}

/// What a connection works with: its host's settings and its own name.
#[derive(Clone, Copy)]
pub(super) struct At<'a> {
    pub config: &'a Config,
    pub own: Socket,
}

impl Connection {
    /// A connection that this end opens, or answers to (`accepted`).
    pub(super) fn new(config: &Config, isn: u32, accepted: bool) -> Self {
        let state = if accepted { State::SynReceived } else { State::SynSent };
        let (out, inc) = (Outgoing::new(config, isn), Incoming::default());
        Self { state, broken: None, out, inc, accepted, owes: false, probes: 0, minded: true }
    }

    /// The program connects.
    pub(super) fn open(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        self.enter(cx, at, State::SynSent);
        self.begin(cx, at);
    }

    /// Somebody has connected to this host, which listens.
    pub(super) fn accept(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, syn: &Segment) {
        self.inc = Incoming::begin(syn.seq);
        self.out.allow(1 + u64::from(syn.window));
        self.enter(cx, at, State::SynReceived);
        self.begin(cx, at);
    }

    fn begin(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        let syn = self.out.send(What::Syn, Payload::Nothing, 1, cx.now());
        self.emit(cx, at, syn);
        self.watch(cx, at);
    }

    /// The program writes; what there is room for leaves at once.
    pub(super) fn write(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, payload: Payload) {
        self.out.write(payload);
        self.flush(cx, at, false);
    }

    /// The program closes: after what it has written, nothing more will come. What it has not read is lost, and the
    /// other end is told so.
    pub(super) fn close(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        if self.inc.ahead > 0 {
            return self.reset(cx, at);
        }
        self.out.closed = true;
        match self.state {
            State::SynSent => self.enter(cx, at, State::Closed),
            State::SynReceived | State::Established => self.enter(cx, at, State::FinWait1),
            State::CloseWait => self.enter(cx, at, State::LastAck),
            _ => {}
        }
        self.flush(cx, at, false);
    }

    /// The program reads; the other end hears of it if it may be waiting for room.
    pub(super) fn read(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, most: u64) -> Payload {
        let read = self.inc.read(most);
        if !read.is_empty() && self.inc.has_news(at.config) {
            self.acknowledge(cx, at);
        }
        read
    }

    /// A segment has come that belongs here.
    pub(super) fn on_segment(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, kind: Kind, segment: Segment) {
        self.heard(cx, at);
        if self.state == State::SynSent {
            return self.on_answer(cx, at, kind, &segment);
        }
        let place = self.inc.numbers.place(segment.seq, self.inc.next);
        let takes = takes(at.config, kind, &segment.payload);
        // Both have opened it: the other end's SYN comes twice, the second time with its ACK.
        let both = self.state == State::SynReceived && kind == Kind::SynAck && place == 0;
        // An acknowledgement that takes a number needs no room, and is never sent again.
        let counted = kind == Kind::Ack && takes > 0 && place >= self.inc.next as i64;
        if !both && !counted && !self.inc.wants(at.config, place, takes) {
            return self.on_unwanted(cx, at, kind, place);
        }
        match kind {
            Kind::Rst | Kind::RstAck => return self.on_reset(cx, at),
            Kind::Syn => return self.acknowledge(cx, at),
            _ => {}
        }
        let ack = self.out.numbers.place(segment.ack, self.out.oldest);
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
        if takes > 0 && !both && self.state != State::Closed {
            let arrived = Arrived { takes, payload: segment.payload, fin: kind.is_fin() };
            self.on_content(cx, at, place.max(0) as u64, arrived);
        }
    }

    /// An answer to the SYN.
    fn on_answer(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, kind: Kind, segment: &Segment) {
        let answers = kind.acknowledges() && self.out.numbers.place(segment.ack, 0) == 1;
        match kind {
            Kind::RstAck if answers => self.fail(cx, at, Failure::Refused),
            Kind::SynAck if answers => {
                self.inc = Incoming::begin(segment.seq);
                self.out.allow(1 + u64::from(segment.window));
                self.out.acknowledged(at.config, 1, cx.now());
                self.watch(cx, at);
                self.enter(cx, at, State::Established);
                self.acknowledge(cx, at);
                self.flush(cx, at, false);
            }
            Kind::Syn => {
                self.inc = Incoming::begin(segment.seq);
                self.out.allow(1 + u64::from(segment.window));
                self.enter(cx, at, State::SynReceived);
                if let Some(syn) = self.out.repeat() {
                    self.emit(cx, at, syn);
                }
            }
            _ if kind.acknowledges() && !answers && !kind.is_reset() => {
                let seq = segment.ack;
                transmit(cx, at.own, Kind::Rst, Segment { port: at.own.port, seq, ..Segment::default() });
            }
            _ => {}
        }
    }

    /// Something old, or something for which there is no room: the other end hears what is expected.
    fn on_unwanted(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, kind: Kind, place: i64) {
        if kind.is_reset() || (at.config.by_segment() && kind == Kind::Ack) {
            return;
        }
        if kind.is_fin() && self.state == State::TimeWait {
            cx.arm(Timer::Linger(at.own), Span::exactly(at.config.linger));
        }
        // Its SYN was sent again because the answer was lost, and that has a timer of its own.
        let answered = kind == Kind::Syn && place == 0 && self.state == State::SynReceived;
        if !answered {
            self.acknowledge(cx, at);
        }
    }

    /// The other end expects `place` next, and has room for so much after it.
    fn on_ack(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, place: u64, window: u32, alone: bool) {
        let more = self.out.allow(place + u64::from(window));
        if place > self.out.oldest {
            self.out.acknowledged(at.config, place, cx.now());
            self.flush(cx, at, false);
            self.watch(cx, at);
            if self.out.is_done() {
                self.on_fin_acknowledged(cx, at);
            }
        } else if place == self.out.oldest && alone && !more && self.out.is_under_way() {
            if self.out.duplicate(at.config)
                && let Some(first) = self.out.repeat()
            {
                self.emit(cx, at, first);
            }
            self.flush(cx, at, false);
        } else if more {
            self.flush(cx, at, false);
        }
    }

    fn on_fin_acknowledged(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        match self.state {
            State::FinWait1 => self.enter(cx, at, State::FinWait2),
            State::Closing => self.enter(cx, at, State::TimeWait),
            State::LastAck => self.enter(cx, at, State::Closed),
            _ => {}
        }
    }

    /// Bytes, or the end, or where segments are counted an acknowledgement.
    fn on_content(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, place: u64, arrived: Arrived) {
        let (bytes, had_ended) = (!arrived.payload.is_empty(), self.inc.ended);
        let counted = !bytes && !arrived.fin;
        let expected = self.inc.take(at.config, place, arrived);
        if bytes && self.out.closed && self.inc.ahead > 0 {
            return self.reset(cx, at); // nobody will read them
        }
        if self.inc.ended && !had_ended {
            self.on_fin(cx, at);
        }
        // Bytes are acknowledged by a segment of its own; the end by whatever leaves in the same instant.
        if counted {
            return;
        }
        if expected && (!bytes || at.config.by_segment()) {
            self.owes = true;
        } else {
            self.acknowledge(cx, at);
        }
    }

    fn on_fin(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        match self.state {
            State::Established => self.enter(cx, at, State::CloseWait),
            State::FinWait1 => self.enter(cx, at, State::Closing),
            State::FinWait2 => self.enter(cx, at, State::TimeWait),
            _ => {}
        }
    }

    fn on_reset(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        match self.state {
            State::TimeWait => self.enter(cx, at, State::Closed),
            _ => self.fail(cx, at, Failure::Reset),
        }
    }

    /// The timer of what is under way has gone off.
    pub(super) fn on_late(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        match self.out.late(at.config) {
            Late::Nothing => return,
            Late::GiveUp => return self.fail(cx, at, Failure::TimedOut),
            Late::Repeat => {
                if let Some(first) = self.out.repeat() {
                    self.emit(cx, at, first);
                }
            }
            Late::Probe => {
                self.flush(cx, at, true);
                if !self.out.is_under_way() {
                    self.probe(cx, at);
                }
            }
        }
        self.watch(cx, at);
    }

    /// Nothing was heard for a while.
    pub(super) fn on_silence(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        let Some(keep_alive) = at.config.keep_alive else { return };
        // What is under way has its own timer.
        if !self.out.is_under_way() {
            if self.probes >= keep_alive.probes {
                return self.fail(cx, at, Failure::TimedOut);
            }
            self.probes += 1;
            self.probe(cx, at);
        }
        cx.arm(Timer::Silence(at.own), keep_alive.every);
    }

    /// Asks for an answer, by an acknowledgement with an old number.
    fn probe(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        self.say(cx, at, Kind::Ack, self.out.next.wrapping_sub(1), Payload::Nothing);
    }

    /// Whether anybody minds if the other end vanishes.
    pub(super) fn mind(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, minded: bool) {
        if std::mem::replace(&mut self.minded, minded) == minded {
            return;
        }
        match minded {
            true => self.heard(cx, at),
            false => cx.disarm(Timer::Silence(at.own)),
        }
    }

    fn heard(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        self.probes = 0;
        self.out.heard();
        if let Some(keep_alive) = at.config.keep_alive.filter(|_| self.minded)
            && !matches!(self.state, State::SynSent | State::SynReceived | State::TimeWait | State::Closed)
        {
            cx.arm(Timer::Silence(at.own), keep_alive.idle);
        }
    }

    /// Sends what may leave, and watches over it.
    fn flush(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, mut forced: bool) {
        if matches!(self.state, State::SynSent | State::SynReceived | State::Closed) {
            return;
        }
        let watched = self.out.is_under_way();
        while let Some(sent) = self.out.pull(at.config, cx.now(), std::mem::take(&mut forced)) {
            self.emit(cx, at, sent);
        }
        if !watched && self.out.has_work() {
            self.watch(cx, at);
        }
    }

    /// Sets the timer anew, or cancels it.
    fn watch(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        match self.out.has_work() {
            true => cx.arm(Timer::Late(at.own), Span::exactly(self.out.timeout(at.config))),
            false => cx.disarm(Timer::Late(at.own)),
        }
    }

    /// What is to be acknowledged, and nothing has left that could say so.
    pub(super) fn settle(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        if self.owes {
            self.acknowledge(cx, at);
        }
    }

    fn acknowledge(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        let place = self.out.next;
        self.out.next += u64::from(at.config.by_segment()); // a number that nobody will send again
        self.say(cx, at, Kind::Ack, place, Payload::Nothing);
    }

    fn emit(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, sent: Sent) {
        let kind = match sent.what {
            What::Syn if self.state == State::SynReceived => Kind::SynAck,
            What::Syn => Kind::Syn,
            What::Bytes => Kind::Data,
            What::Fin if at.config.counts == Counts::Segments && !self.inc.ended => Kind::Fin,
            What::Fin => Kind::FinAck,
        };
        self.say(cx, at, kind, sent.place, sent.payload);
    }

    fn say(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, kind: Kind, place: u64, payload: Payload) {
        let ack = if kind == Kind::Syn { 0 } else { self.inc.expected(at.config) };
        let (seq, window) = (self.out.numbers.of(place), self.inc.tell_window(at.config));
        self.owes = false;
        transmit(cx, at.own, kind, Segment { port: at.own.port, seq, ack, window, payload });
    }

    /// The connection ends here and now, and the other end is told.
    pub(super) fn reset(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>) {
        self.say(cx, at, Kind::Rst, self.out.next, Payload::Nothing);
        self.enter(cx, at, State::Closed);
    }

    fn fail(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, why: Failure) {
        if self.state == State::SynReceived && self.accepted {
            return self.enter(cx, at, State::Listen);
        }
        // Who has closed only minds if something may not have arrived.
        let unread = why == Failure::Reset && !self.inc.ended;
        if !self.out.closed || unread || self.out.has_bytes() {
            self.broken = Some(why);
        }
        self.enter(cx, at, State::Closed);
    }

    fn enter(&mut self, cx: &mut Cx<'_, Node>, at: At<'_>, state: State) {
        self.state = state;
        cx.note(state.name(), at.own.port.into());
        match state {
            State::Established => return self.heard(cx, at),
            State::TimeWait => cx.arm(Timer::Linger(at.own), Span::exactly(at.config.linger)),
            State::Closed | State::Listen => cx.disarm(Timer::Linger(at.own)),
            _ => return,
        }
        cx.disarm(Timer::Late(at.own));
        cx.disarm(Timer::Silence(at.own));
    }
}

/// How many numbers a segment takes.
fn takes(config: &Config, kind: Kind, payload: &Payload) -> u64 {
    match kind {
        Kind::Rst | Kind::RstAck => 0,
        _ if config.by_segment() => 1,
        Kind::Syn | Kind::SynAck | Kind::Fin | Kind::FinAck => 1,
        Kind::Ack | Kind::Data => payload.len(),
    }
}

/// A segment leaves; a full trace keeps its numbers.
pub(super) fn transmit(cx: &mut Cx<'_, Node>, to: Socket, kind: Kind, segment: Segment) {
    cx.remark(kind.flags(), u64::from(segment.seq) << 32 | u64::from(segment.ack));
    cx.remark("carries", u64::from(segment.window) << 32 | segment.payload.len());
    match kind {
        // What a program says may hang on what it has written to disk.
        Kind::Data => cx.send(to.peer, (kind, segment)),
        _ => cx.send_at_once(to.peer, (kind, segment)),
    }
}
