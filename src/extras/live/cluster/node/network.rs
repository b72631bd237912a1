//! A node's side of the network: its links, its queue of inputs, and the filters that inject faults.
use std::collections::{BTreeMap, VecDeque};

use distlab_sim::{NodeId, Purpose, Rng, RowKind, Time};

use super::recorder::Recorder;
use crate::cluster::control::{self, Boot, Conditions, Report};
use crate::cluster::frame::{Header, Kind};
use crate::links::{Backlog, Dropped, Event, Links, OWNER, PeerId};

/// A received frame.
pub(super) struct Received {
    pub peer: PeerId,
    pub header: Header,
    pub body: Vec<u8>,
}

impl Received {
    fn size(&self) -> usize {
        size_of::<Self>() + self.body.len()
    }
}

/// The reason why a message is not delivered.
#[derive(Clone, Copy)]
pub(super) enum Loss {
    Cut,
    Weather,
    Down,
    Overflow,
}

pub(super) struct Network {
    pub id: NodeId,
    pub links: Links,
    pub conditions: Conditions,
    pub recorder: Recorder,
    rng: Rng,
    /// The inputs that wait for the handlers, oldest first, and their total size.
    inbox: VecDeque<Received>,
    inbox_bytes: usize,
    backlog: Backlog,
    /// The frames that weather delays, with their receivers, by time and id.
    delayed: BTreeMap<(Time, u64), (NodeId, Vec<u8>)>,
    frame: Vec<u8>,
}

impl Network {
    pub fn new(boot: &Boot, links: Links, recorder: Recorder) -> Self {
        let rng = Rng::stream(boot.seed, Purpose::Link, boot.id.0, boot.incarnation);
        let (conditions, inbox, backlog, delayed, frame) = Default::default();
        Self { id: boot.id, links, conditions, recorder, rng, inbox, inbox_bytes: 0, backlog, delayed, frame }
    }

    /// Returns the time of the node's monotonic clock.
    pub fn now(&self) -> Time {
        self.recorder.clock.now()
    }

    pub fn set_conditions(&mut self, conditions: Conditions) {
        for peer in conditions.peers.iter().filter(|it| it.id != self.id) {
            self.links.add_name(peer.id.0, &conditions.names[peer.id.index()]);
            self.links.set_address(peer.id.0, peer.address.as_ref().and_then(|it| it.parse().ok()));
        }
        self.recorder.is_full = conditions.full_trace;
        self.conditions = conditions;
    }

    /// Iterates over the other processes that are up and not paused.
    pub fn running_peers(&self) -> impl Iterator<Item = PeerId> {
        let peers = self.conditions.peers.iter();
        peers.filter(|it| it.id != self.id && it.address.is_some() && !it.is_paused).map(|it| it.id.0)
    }

    /// Reads from the links. Queues the protocol's inputs, and returns the other frames.
    pub fn receive(&mut self) -> Result<Vec<Received>, String> {
        let (mut frames, mut others) = (Vec::new(), Vec::new());
        self.links.poll(&mut |event| {
            if let Event::Message(peer, frame) = event {
                frames.push(Header::parse(frame).map(|(header, body)| Received {
                    peer,
                    header,
                    body: body.into(),
                }));
            }
        });
        for frame in frames {
            let frame = frame?;
            let has_room = self.backlog.admits(self.inbox_bytes, frame.size());
            match frame.header.kind {
                Kind::Message if !has_room => {
                    self.lose(frame.header.node, self.id, frame.header.id, Loss::Overflow);
                }
                Kind::Message | Kind::Call | Kind::Down => {
                    self.inbox_bytes += frame.size();
                    self.inbox.push_back(frame);
                }
                _ => others.push(frame),
            }
        }
        Ok(others)
    }

    /// Returns `true` if there is an input, and the conditions under which it was sent are known.
    pub fn has_input(&self) -> bool {
        self.inbox.front().is_some_and(|it| it.header.version <= self.conditions.version)
    }

    pub fn pop_input(&mut self) -> Option<Received> {
        self.inbox.pop_front().inspect(|it| self.inbox_bytes -= it.size())
    }

    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.conditions.cuts.binary_search(&(from, to)).is_ok()
    }

    /// Draws the delay of a message, and whether it is duplicated.
    fn draw_fate(&mut self, from: NodeId, to: NodeId) -> Result<(Time, bool), Loss> {
        if self.is_cut(from, to) {
            return Err(Loss::Cut);
        }
        let (mut delay, mut twice): (Time, _) = (0, false);
        for (source, target, weather) in &self.conditions.weather {
            if source.is_some_and(|it| it != from) || target.is_some_and(|it| it != to) {
                continue;
            }
            if self.rng.happens(weather.loss) {
                return Err(Loss::Weather);
            }
            twice |= self.rng.happens(weather.duplicate);
            delay = delay.saturating_add(weather.delay.as_ref().map_or(0, |it| it.sample(&mut self.rng)));
        }
        Ok((delay, twice))
    }

    /// Sends a serialized message of the protocol through the filters.
    pub fn send(&mut self, to: NodeId, body: &[u8], kind: &dyn Fn() -> &'static str) {
        let id = self.recorder.next_id();
        self.recorder.counts().sent += 1;
        if self.conditions.count_kinds {
            self.recorder.counts().kinds.count(kind());
        }
        self.recorder.trace(RowKind::Send, self.id, to, id, kind);
        let exists = to.index() < self.conditions.names.len();
        match if exists { self.draw_fate(self.id, to) } else { Err(Loss::Down) } {
            Err(loss) => self.lose(self.id, to, id, loss),
            Ok((delay, twice)) => {
                self.send_copy(to, id, body, delay);
                if twice {
                    let id = self.recorder.next_id();
                    self.recorder.counts().duplicated += 1;
                    self.recorder.trace(RowKind::Duplicate, self.id, to, id, kind);
                    self.send_copy(to, id, body, delay);
                }
            }
        }
    }

    fn send_copy(&mut self, to: NodeId, id: u64, body: &[u8], delay: Time) {
        let node = if self.route(to) == OWNER { to } else { self.id };
        let time = self.recorder.owner_time();
        let mut frame = std::mem::take(&mut self.frame);
        Header { node, time, version: self.conditions.version, ..Header::new(Kind::Message, id) }
            .begin(&mut frame);
        frame.extend_from_slice(body);
        if delay == 0 {
            self.transmit(to, &frame);
            self.frame = frame;
        } else {
            self.delayed.insert((self.now().saturating_add(delay), id), (to, frame));
        }
    }

    /// Sends a probe. It suffers the faults of both directions here, so that its receiver only has to echo it.
    pub fn ping(&mut self, peer: PeerId) {
        let (to, now) = (NodeId(peer), self.now());
        if let (Ok((there, _)), Ok((back, _))) = (self.draw_fate(self.id, to), self.draw_fate(to, self.id)) {
            let key = (now.saturating_add(there).saturating_add(back), self.recorder.next_id());
            self.delayed.insert(key, (to, Header::new(Kind::Ping, now).with_body(&[])));
        }
    }

    /// Returns the process in which a node runs.
    fn route(&self, node: NodeId) -> PeerId {
        self.conditions.peers.binary_search_by_key(&node, |it| it.id).map_or(OWNER, |_| node.0)
    }

    fn transmit(&mut self, to: NodeId, frame: &[u8]) {
        if let Err(dropped) = self.links.send(self.route(to), frame)
            && let Ok((Header { kind: Kind::Message, id, .. }, _)) = Header::parse(frame)
        {
            self.lose(
                self.id,
                to,
                id,
                if dropped == Dropped::Overflow { Loss::Overflow } else { Loss::Down },
            );
        }
    }

    /// Counts and traces a message that is dropped.
    pub fn lose(&mut self, from: NodeId, to: NodeId, id: u64, loss: Loss) {
        let counts = self.recorder.counts();
        let (count, reason) = match loss {
            Loss::Cut => (&mut counts.cut, "cut"),
            Loss::Weather => (&mut counts.lost, "lost"),
            Loss::Down => (&mut counts.unheard, "down"),
            Loss::Overflow => (&mut counts.lost, "overflow"),
        };
        *count += 1;
        if matches!(loss, Loss::Overflow) {
            self.recorder.count_note(reason.into());
        }
        self.recorder.trace(RowKind::Drop, to, from, id, &|| reason);
    }

    /// Sends a frame to the owner, past the filters and whatever the backlog.
    pub fn send_to_owner(&mut self, frame: &[u8]) {
        let _ = self.links.send_unbounded(OWNER, frame); // as with a message, a broken link loses it
    }

    /// Sends the activity so far to the owner, and then `report`.
    pub fn report(&mut self, report: &Report) {
        self.report_activity();
        self.send_to_owner(&control::to_frame(report));
    }

    pub fn report_activity(&mut self) {
        let Some(activity) = self.recorder.take() else { return };
        let frame = control::to_frame(&Report::Activity(activity.into()));
        if self.links.send(OWNER, &frame) == Err(Dropped::Overflow) {
            self.recorder.count_note("overflow".into());
        }
    }

    /// Writes everything that is due to the sockets.
    pub fn flush(&mut self) {
        let now = self.now();
        while let Some(entry) = self.delayed.first_entry().filter(|it| it.key().0 <= now) {
            let (to, frame) = entry.remove();
            self.transmit(to, &frame);
        }
        if self.recorder.due().is_some_and(|it| it <= now) {
            self.report_activity();
        }
        self.links.flush();
    }

    /// Returns the time at which [`flush`](Self::flush) or [`receive`](Self::receive) next has work.
    pub fn next_due(&self) -> Option<Time> {
        let links = self.links.timeout().map(|it| self.now() + it.as_nanos() as Time);
        [links, self.recorder.due(), self.delayed.keys().next().map(|it| it.0)].into_iter().flatten().min()
    }
}
