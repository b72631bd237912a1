//! Reads, and whoever else waits until something is certain.
//!
//! A server that may answer reads does so from what is settled. What may be missing is its authority: that nobody has taken
//! its place without its knowing. And of a chain's servers one that has unacknowledged writes to what is read does not know
//! whether they are settled: the tail does.
//!
//! | waits for | who | until |
//! |---|---|---|
//! | [`Waiting::index`] | a new primary, whose log others may not have yet | that is settled |
//! | [`Waiting::version`] | a server that has unacknowledged writes | the tail has said how far it is |
//! | [`Waiting::asked`] | under [`Authority::Confirm`](super::super::Authority::Confirm) | all others have answered |
//! | [`Waiting::leased`] | under [`Authority::Lease`](super::super::Authority::Lease) | it has a lease |
use distlab_components::answered::Session;
use distlab_components::store::{Answer, Op, Refusal};

use super::requests::tell;
use super::*;
use crate::replicas::config::{Authority, Readers};
use crate::replicas::state::{Command, Effect};

/// Somebody who waits to be told something.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Waiting {
    number: u64,
    asker: Asker,
    /// This must be settled.
    pub index: u64,
    /// Whether the tail must say how far it is.
    pub version: bool,
    /// Who must say that nobody has taken its place.
    pub asked: Vec<NodeId>,
    /// Whether it needs a lease.
    pub leased: bool,
}

impl Waiting {
    /// Sends the requests that have no response yet.
    fn send_requests(&self, cx: &mut Cx<'_, Node>, office: &Office) {
        let (epoch, read) = (office.epoch(), self.number);
        if let Some(tail) = office.told.config.serving.last().filter(|_| self.version) {
            cx.send_at_once(tail.node, Msg::Version { epoch, read });
        }
        self.asked.iter().for_each(|node| cx.send_at_once(*node, Msg::Confirm { epoch, read }));
    }
}

/// Who it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Asker {
    /// A client that reads.
    Read(Arc<Command>),
    /// A client whose request was carried out before.
    Again(Session),
    /// A server that wants to know how far the tail is, for one of its reads.
    Server(NodeId, u64),
}

impl Server {
    /// A client wants to read.
    pub(super) fn on_query(&mut self, cx: &mut Cx<'_, Node>, command: Arc<Command>) {
        let Effect::Op(op) = &command.effect else { return };
        let Some(office) = &self.office else { return };
        let may = match self.config.scheme {
            Scheme::PrimaryBackup => office.is_first(),
            Scheme::Chain if self.config.readers == Readers::Tail => {
                office.is_last() && office.retired.is_none()
            }
            Scheme::Chain => office.at.is_some(),
            Scheme::Active => false, // they come as requests
        };
        if !may {
            return; // the client will find out who does
        }
        let knows = office.is_last() && office.retired.is_none();
        let version =
            self.config.readers == Readers::Any && !knows && self.has_unsettled(cx.disk().own(), op);
        self.wait(cx, Asker::Read(command), version);
    }

    /// Whether it has writes that are not settled to what is read.
    fn has_unsettled(&self, own: &Kept, read: &Op) -> bool {
        let key = read.key();
        own.log.after_number(self.applied).any(|it| match &it.0.effect {
            Effect::Op(op) => key.is_none() || op.key().is_none() || op.key() == key,
            Effect::State { .. } => true,
        })
    }

    /// A request that was carried out before is answered as soon as that is settled.
    pub(super) fn wait_to_answer(&mut self, cx: &mut Cx<'_, Node>, session: Session) {
        self.wait(cx, Asker::Again(session), false);
    }

    /// Another server of the chain wants to know how far the tail is.
    pub(super) fn on_version(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, read: u64) {
        if self.office.as_ref().is_some_and(|it| it.is_last() && it.retired.is_none()) {
            self.wait(cx, Asker::Server(from, read), false);
        }
    }

    /// Answers somebody at once, or as soon as that is right.
    fn wait(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, version: bool) {
        let weak = self.config.readers == Readers::Weak;
        let reads = !matches!(asker, Asker::Again(_)) && !weak;
        let authority = if reads { self.config.authority } else { Authority::Trust };
        let index = if self.is_levelled() || weak { 0 } else { self.applied };
        let Some(office) = &self.office else { return };
        // A retry continues the round in progress. If it began a new one, none would end while retries come within a round trip.
        let in_progress =
            |it: &&Waiting| it.asker == asker && (it.version && version || !it.asked.is_empty());
        if let Some(waiting) = self.waiting.iter().find(in_progress) {
            return waiting.send_requests(cx, office);
        }
        self.waited += 1;
        let asked = if authority == Authority::Confirm && !version { self.others(cx.id) } else { Vec::new() };
        let leased = authority == Authority::Lease && !version;
        let waiting = Waiting { number: self.waited, asker, index, version, asked, leased };
        waiting.send_requests(cx, office);
        self.waiting.retain(|it| it.asker != waiting.asker);
        self.waiting.push(waiting);
        self.serve_waiting(cx);
    }

    /// Everybody else: whoever takes its place is among them, or was let in by one of them.
    fn others(&self, own: NodeId) -> Vec<NodeId> {
        let members = self.office.iter().flat_map(|it| it.told.config.members());
        members.map(|it| it.node).filter(|node| *node != own).collect()
    }

    /// Answers those who need not wait any more.
    pub(super) fn serve_waiting(&mut self, cx: &mut Cx<'_, Node>) {
        if self.waiting.is_empty() {
            return;
        }
        let Some(office) = &self.office else { return self.waiting.clear() };
        let (epoch, settled) = (office.epoch(), office.settled);
        let leased = self.config.authority == Authority::Lease && self.detector.has_lease(cx.now());
        let ready = |it: &mut Waiting| {
            it.index <= settled && !it.version && it.asked.is_empty() && (!it.leased || leased)
        };
        let ready: Vec<Waiting> = self.waiting.extract_if(.., ready).collect();
        for Waiting { asker, .. } in ready {
            match asker {
                Asker::Read(command) => tell(cx, command.session, epoch, self.look(&command)),
                Asker::Server(node, read) => {
                    cx.send(node, Msg::VersionIs { epoch, read, index: self.applied });
                }
                Asker::Again(session) => {
                    if let Some(answer) = self.replica.recall(&session, self.memory()) {
                        tell(cx, session, epoch, answer);
                    }
                }
            }
        }
    }

    fn look(&self, command: &Command) -> Answer {
        match &command.effect {
            Effect::Op(op) => self.replica.machine.query(op),
            Effect::State { .. } => Answer::Refused(Refusal::Unsupported),
        }
    }

    /// The tail says how far it is: what it has, everybody has.
    pub(super) fn on_version_is(&mut self, cx: &mut Cx<'_, Node>, read: u64, index: u64) {
        let Some(waiting) = self.waiting.iter_mut().find(|it| it.number == read) else { return };
        (waiting.version, waiting.index) = (false, index);
        if self.settle(cx, index.min(cx.disk().own().log.last())) {
            self.acknowledge(cx); // the word from below will be no news, and those above wait for it
        }
        self.serve_waiting(cx);
    }

    /// Somebody asks whether another has taken its place. One whose disk is blank has forgotten what it promised.
    pub(super) fn on_confirm(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32, read: u64) {
        let own = cx.disk().own();
        let remembers = self.office.is_some() || own.since < own.incarnation;
        if remembers && own.promise <= epoch {
            cx.send(from, Msg::Confirmed { epoch, read });
        }
    }

    /// Nobody has, as far as another server knows.
    pub(super) fn on_confirmed(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, read: u64) {
        if let Some(waiting) = self.waiting.iter_mut().find(|it| it.number == read) {
            waiting.asked.retain(|node| *node != from);
            self.serve_waiting(cx);
        }
    }

    /// The others are not those who were asked: asks them all.
    pub(super) fn ask_others_anew(&mut self, cx: &mut Cx<'_, Node>) {
        let all = std::mem::take(&mut self.waiting);
        for Waiting { asker, .. } in all {
            match asker {
                Asker::Read(command) => self.on_query(cx, command),
                Asker::Again(session) => self.wait_to_answer(cx, session),
                Asker::Server(..) => {} // it will ask whoever is the tail now
            }
        }
    }
}
