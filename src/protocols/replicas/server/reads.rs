//! Reads, and other responses that must wait until they are safe.
//!
//! A server serves reads from its settled (committed) state. Depending on the settings, it must first make
//! sure that it has not been replaced without its knowledge. In a chain, a server with unacknowledged writes
//! to the key must ask the tail whether they are settled.
//!
//! | condition | applies | until |
//! |---|---|---|
//! | [`Waiting::index`] | at a new primary, whose backups may lack entries | that index is settled |
//! | [`Waiting::version`] | at a server with unacknowledged writes | the tail has reported its index |
//! | [`Waiting::asked`] | with [`Authority::Confirm`](super::super::Authority::Confirm) | all other members have confirmed |
//! | [`Waiting::leased`] | with [`Authority::Lease`](super::super::Authority::Lease) | the server holds a lease |
use distlab_components::answered::Session;
use distlab_components::store::{Answer, Op, Refusal};

use super::requests::respond;
use super::*;
use crate::replicas::config::{Authority, Readers};
use crate::replicas::state::{Command, Effect};

/// A deferred response, with the conditions that it waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Waiting {
    number: u64,
    #[serde(rename = "asker")]
    requester: Requester,
    /// The log index that all downstream servers must have before the response is sent.
    pub index: u64,
    /// Whether the tail must still report its applied index.
    pub version: bool,
    /// The members that must still confirm this server's epoch.
    pub asked: Vec<NodeId>,
    /// Whether the server must hold a lease.
    pub leased: bool,
}

impl Waiting {
    /// Sends the requests that have no response yet.
    fn send_requests(&self, cx: &mut Cx<'_, Node>, office: &RoleState) {
        let (epoch, read) = (office.epoch(), self.number);
        if let Some(tail) = office.told.config.serving.last().filter(|_| self.version) {
            cx.send_at_once(tail.node, Msg::Version { epoch, read });
        }
        self.asked.iter().for_each(|node| cx.send_at_once(*node, Msg::Confirm { epoch, read }));
    }
}

/// The request that a deferred response belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Requester {
    /// A client's read.
    Read(Arc<Command>),
    /// A client's duplicate of a request that was already executed.
    Again(Session),
    /// Another server's version query to the tail, with its id for the read.
    Server(NodeId, u64),
}

impl Server {
    /// Handles a client's read, if this server is responsible for reads.
    pub(super) fn on_query(&mut self, cx: &mut Cx<'_, Node>, command: Arc<Command>) {
        let Effect::Op(op) = &command.effect else { return };
        let Some(office) = &self.office else { return };
        let serves_reads = match self.config.scheme {
            Scheme::PrimaryBackup => office.is_first(),
            Scheme::Chain if self.config.readers == Readers::Tail => {
                office.is_last() && office.retired.is_none()
            }
            Scheme::Chain => office.at.is_some(),
            Scheme::Active => false, // reads arrive as ordinary requests
        };
        if !serves_reads {
            return; // the client will retry at the right server
        }
        let is_tail = office.is_last() && office.retired.is_none();
        let version =
            self.config.readers == Readers::Any && !is_tail && self.has_unsettled(cx.disk().own(), op);
        self.respond_when_safe(cx, Requester::Read(command), version);
    }

    /// Returns `true` if the log has a write that is not yet applied and may affect `read`.
    fn has_unsettled(&self, own: &PersistentState, read: &Op) -> bool {
        let key = read.key();
        own.log.after_number(self.applied).any(|it| match &it.0.effect {
            Effect::Op(op) => key.is_none() || op.key().is_none() || op.key() == key,
            Effect::State { .. } => true,
        })
    }

    /// Responds to a duplicate request once all downstream servers have its first copy.
    pub(super) fn wait_to_answer(&mut self, cx: &mut Cx<'_, Node>, session: Session) {
        self.respond_when_safe(cx, Requester::Again(session), false);
    }

    /// Handles a version query at the tail.
    pub(super) fn on_version(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, read: u64) {
        if self.office.as_ref().is_some_and(|it| it.is_last() && it.retired.is_none()) {
            self.respond_when_safe(cx, Requester::Server(from, read), false);
        }
    }

    /// Responds immediately if that is safe, and otherwise defers the response.
    fn respond_when_safe(&mut self, cx: &mut Cx<'_, Node>, requester: Requester, version: bool) {
        let weak = self.config.readers == Readers::Weak;
        let reads = !matches!(requester, Requester::Again(_)) && !weak;
        let authority = if reads { self.config.authority } else { Authority::Trust };
        let index = if self.is_fully_settled() || weak { 0 } else { self.applied };
        let Some(office) = &self.office else { return };
        // A retry continues the round in progress. If it started a new one, no round would end while retries
        // arrive within a round trip.
        let in_progress =
            |it: &&Waiting| it.requester == requester && (it.version && version || !it.asked.is_empty());
        if let Some(waiting) = self.waiting.iter().find(in_progress) {
            return waiting.send_requests(cx, office);
        }
        self.waited += 1;
        let asked = if authority == Authority::Confirm && !version { self.others(cx.id) } else { Vec::new() };
        let leased = authority == Authority::Lease && !version;
        let waiting = Waiting { number: self.waited, requester, index, version, asked, leased };
        cx.park(("response", waiting.number));
        waiting.send_requests(cx, office);
        self.waiting.retain(|it| it.requester != waiting.requester);
        self.waiting.push(waiting);
        self.serve_waiting(cx);
    }

    /// Returns all other members. A server that replaces this one is either among them or was brought up to
    /// date by one of them.
    fn others(&self, own: NodeId) -> Vec<NodeId> {
        let members = self.office.iter().flat_map(|it| it.told.config.members());
        members.map(|it| it.node).filter(|node| *node != own).collect()
    }

    /// Sends the deferred responses whose conditions are now met.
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
        for Waiting { number, requester, leased, .. } in ready {
            let cx = &mut cx.serving([("response", number)], if leased { "lease" } else { "replication" });
            match requester {
                Requester::Read(command) => respond(cx, command.session, epoch, self.execute_read(&command)),
                Requester::Server(node, read) => {
                    cx.send(node, Msg::VersionIs { epoch, read, index: self.applied });
                }
                Requester::Again(session) => {
                    if let Some(answer) = self.replica.recall(&session, self.memory()) {
                        respond(cx, session, epoch, answer);
                    }
                }
            }
        }
    }

    fn execute_read(&self, command: &Command) -> Answer {
        match &command.effect {
            Effect::Op(op) => self.replica.machine.query(op),
            Effect::State { .. } => Answer::Refused(Refusal::Unsupported),
        }
    }

    /// Handles the tail's reply to a version query. Entries that the tail has applied are on all servers, and
    /// so are settled (committed).
    pub(super) fn on_version_is(&mut self, cx: &mut Cx<'_, Node>, read: u64, index: u64) {
        let Some(waiting) = self.waiting.iter_mut().find(|it| it.number == read) else { return };
        (waiting.version, waiting.index) = (false, index);
        if self.settle(cx, index.min(cx.disk().own().log.last())) {
            // The later acknowledgement from downstream will not be passed on, so send it now.
            self.acknowledge(&mut cx.serving_nothing());
        }
        self.serve_waiting(cx);
    }

    /// Confirms the sender's epoch unless this server has promised a later one. A server with a blank disk
    /// has lost its promises, and does not reply.
    pub(super) fn on_confirm(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32, read: u64) {
        let own = cx.disk().own();
        let remembers = self.office.is_some() || own.since < own.incarnation;
        if remembers && own.promise <= epoch {
            cx.send(from, Msg::Confirmed { epoch, read });
        }
    }

    /// Records that a member has confirmed this server's epoch for a read.
    pub(super) fn on_confirmed(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, read: u64) {
        if let Some(waiting) = self.waiting.iter_mut().find(|it| it.number == read) {
            waiting.asked.retain(|node| *node != from);
            self.serve_waiting(cx);
        }
    }

    /// Restarts all deferred responses after a configuration change, because other members must now confirm
    /// them.
    pub(super) fn restart_waiting(&mut self, cx: &mut Cx<'_, Node>) {
        let all = std::mem::take(&mut self.waiting);
        for Waiting { number, requester, .. } in all {
            let cx = &mut cx.serving([("response", number)], "reconfiguration");
            match requester {
                Requester::Read(command) => self.on_query(cx, command),
                Requester::Again(session) => self.wait_to_answer(cx, session),
                Requester::Server(..) => {} // the sender will query the new tail
            }
        }
    }
}
