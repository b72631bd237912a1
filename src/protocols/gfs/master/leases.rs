//! Chunk leases. The master grants each lease together with a new chunk version.
//!
//! A version takes effect only if every server that was asked to adopt it has responded. If one does not
//! respond, the master asks the others to adopt yet another version, which the unresponsive server can never
//! have. So a replica of the latest version has all acknowledged mutations, and a stale replica is recognized
//! by its old version. An unresponsive lease holder may still act as primary, so the master waits until its
//! lease has expired.
use distlab_sim::Reading;

use super::*;
use crate::gfs::message::{Found, Grant, Lookup, Origin, Purpose, Tag};

/// Number of times that a `Grant` is sent before a server counts as unresponsive.
const GRANT_ATTEMPTS: u32 = 3;

/// A lease, which makes one replica the primary of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lease {
    /// The primary.
    pub holder: NodeId,
    /// The chunk version for which the lease was granted.
    pub version: u32,
    /// All replicas of that version. Empty if the lease was inherited from a previous master.
    pub members: Vec<NodeId>,
    /// Expiry time on the master's clock.
    pub until: Reading,
    /// Whether the lease is being revoked or left to expire. Clients are no longer directed to its holder.
    pub ending: bool,
}

/// A lookup for a write or an append, which waits for a lease.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PendingWrite {
    pub from: NodeId,
    pub tag: Tag,
    pub path: Arc<str>,
    pub index: u64,
    /// `true` for a record append.
    #[serde(default)]
    pub appends: bool,
    /// The chunk version with which the client's previous attempt failed.
    pub failed: Option<u32>,
}

impl PendingWrite {
    /// Returns the name under which a trace knows its operation.
    fn name(&self) -> (&'static str, (NodeId, Tag)) {
        ("writer", (self.from, self.tag))
    }
}

/// A version change in progress: one round of `Grant` messages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GrantRound {
    version: u32,
    origin: Origin,
    /// The servers that have not responded yet.
    asked: Vec<NodeId>,
    /// The servers that have adopted the version.
    agreed: Vec<NodeId>,
    tries: u32,
    /// Index of the log record for this version. No `Grant` is sent before that record is committed.
    #[serde(default)]
    logged: u64,
}

impl Master {
    /// Queues a client that needs a lease on a chunk.
    pub(super) fn request_lease(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, writer: PendingWrite) {
        let askers = self.askers.entry(handle).or_default();
        if askers.iter().any(|it| (it.from, it.tag) == (writer.from, writer.tag)) {
            return; // a retransmission of a queued request
        }
        askers.retain(|it| (it.from, it.tag.lane) != (writer.from, writer.tag.lane));
        cx.park(writer.name());
        askers.push(writer);
        self.update_priority(handle);
        self.serve_writers(cx, handle);
    }

    /// Takes the next step for the clients that wait to write to a chunk: responds with the current lease,
    /// starts a version change, or keeps waiting.
    pub(super) fn serve_writers(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        if self.rounds.contains_key(&handle) || self.clones.contains_key(&handle) || self.is_blocked(handle) {
            return;
        }
        self.reroute_writers(cx, handle);
        let Some(askers) = self.askers.get(&handle) else { return };
        let known = self.names.chunk(handle);
        let (holders, replicas) = (self.holders(handle).len(), self.config.replicas as usize);
        let locations_complete = self.reported || holders >= replicas;
        let asks = |version| askers.iter().any(|it| it.failed.is_some_and(|failed| failed >= version));
        let failed = self.leases.get(&handle).is_some_and(|it| asks(it.version));
        // A lease of a previous master may still be valid. Its holder must give it up, or it must expire.
        let inherits = !self.leases.contains_key(&handle) && self.inherit(cx, handle, locations_complete);
        match self.leases.get(&handle) {
            Some(lease) if lease.ending => return,
            Some(_) if !failed && !inherits => {
                if locations_complete {
                    self.respond_to_writers(cx, handle);
                }
                return;
            }
            Some(_) => {}
            None if known.holder.is_some() && !self.inherited => return,
            // A chunk with a single replica is re-replicated before it is written.
            None if known.version > 0 && self.has_single_replica(holders) => return,
            None => {}
        }
        let (members, origin) = match self.names.copies.get(&handle) {
            _ if known.version > 0 => (self.holders(handle).to_vec(), Origin::Same),
            Some(old) => (self.holders(*old).to_vec(), Origin::CopyOf(*old)),
            None => (self.place_new_chunk(cx), Origin::Nothing),
        };
        if !members.is_empty() {
            let writers = self.askers.get(&handle).into_iter().flatten();
            let cx = &mut cx.serving(writers.map(PendingWrite::name), "lease");
            self.start_round(cx, handle, members, origin);
        } else if self.reported {
            self.refuse_writers(cx, handle);
        }
    }

    /// Records a lease on a chunk that a previous master may have granted. Returns `false`, and records
    /// nothing, if there can be no such lease or the replica locations are still incomplete.
    pub(super) fn inherit(
        &mut self,
        cx: &mut Cx<'_, Node>,
        handle: Handle,
        locations_complete: bool,
    ) -> bool {
        let known = self.names.chunk(handle);
        let Some(holder) = known.holder.filter(|_| !self.inherited && locations_complete) else {
            return false;
        };
        self.record_lease(cx, handle, holder, known.version, Vec::new());
        true
    }

    /// Repeats the lookups of waiting clients whose chunk has been shared or replaced by a snapshot since
    /// they were queued.
    fn reroute_writers(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(askers) = self.askers.remove(&handle) else { return };
        let shared = self.names.chunk(handle).is_shared();
        let belongs = |it: &PendingWrite| {
            let file = self.names.file(&it.path);
            !shared && file.and_then(|file| file.chunks.get(it.index as usize)) == Some(&handle)
        };
        let (stay, go): (Vec<PendingWrite>, Vec<PendingWrite>) = askers.into_iter().partition(belongs);
        if !stay.is_empty() {
            self.askers.insert(handle, stay);
        }
        for writer in go {
            let cx = &mut cx.serving([writer.name()], "lease");
            let PendingWrite { from, tag, path, index, appends, failed } = writer;
            let purpose = if appends { Purpose::Append } else { Purpose::Write };
            self.look_up(cx, from, &Lookup { tag, path, index: Some(index), purpose, failed, logged: 0 });
        }
        self.update_priority(handle);
    }

    /// Returns `true` if a chunk has only one replica, although more are configured and another server is up.
    fn has_single_replica(&self, holders: usize) -> bool {
        holders == 1 && self.config.replicas > 1 && self.count_up() > 1
    }

    pub(super) fn serve_all_writers(&mut self, cx: &mut Cx<'_, Node>) {
        let all: Vec<Handle> = self.askers.keys().copied().collect();
        all.into_iter().for_each(|it| self.serve_writers(cx, it));
    }

    /// Starts a version change: logs the new version, and asks `members` to adopt it.
    pub(super) fn start_round(
        &mut self,
        cx: &mut Cx<'_, Node>,
        handle: Handle,
        members: Vec<NodeId>,
        origin: Origin,
    ) {
        let known = self.names.chunk(handle);
        let same = self.config.breaks(Mutant::SameVersion) && known.version > 0;
        let version = if same { known.version } else { known.tried + 1 };
        cx.park(("grant round", handle));
        self.log(cx, Record::Tried { handle, version });
        let mut asked = members;
        // Include the current lease holder, whose response confirms that it has stopped acting as primary.
        if let Some(lease) = self.leases.get(&handle).filter(|it| !asked.contains(&it.holder)) {
            asked.push(lease.holder);
        }
        let logged = self.applied_index(cx);
        self.rounds
            .insert(handle, GrantRound { version, origin, asked, agreed: Vec::new(), tries: 0, logged });
        self.send_grants(cx, handle);
    }

    /// Handles a `Grant` timeout: resends the request, or ends the round without the unresponsive servers.
    pub(super) fn on_grant_timeout(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let cx = &mut cx.serving([("grant round", handle)], "retry");
        match self.rounds.get(&handle) {
            None => {}
            Some(round) if round.logged > self.committed_index(cx) => self.await_grants(cx, handle), // not sent yet
            Some(round) if round.tries == GRANT_ATTEMPTS => self.end_round(cx, handle),
            Some(_) => self.send_grants(cx, handle),
        }
    }

    fn await_grants(&self, cx: &mut Cx<'_, Node>, handle: Handle) {
        cx.arm(Timer::Grant(handle), Span::exactly(self.config.retry / u64::from(GRANT_ATTEMPTS)));
    }

    fn send_grants(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let epoch = cx.disk().epoch_of_log();
        let Some(round) = self.rounds.get_mut(&handle) else { return };
        round.tries += 1;
        let grant = Arc::new(Grant { epoch, handle, version: round.version, origin: round.origin });
        for server in round.asked.clone() {
            self.send_when_committed(cx, server, Msg::Grant(grant.clone())); // so that no later master reuses the version
        }
        self.await_grants(cx, handle);
    }

    /// Handles a server's response to a `Grant`.
    pub(super) fn on_granted(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        handle: Handle,
        version: u32,
        ok: bool,
    ) {
        let Some(round) = self.rounds.get_mut(&handle).filter(|it| it.version == version) else { return };
        let Some(place) = round.asked.iter().position(|it| *it == from) else { return };
        round.asked.remove(place);
        if ok {
            round.agreed.push(from);
        }
        if round.asked.is_empty() {
            self.end_round(cx, handle);
        }
    }

    /// Ends a version change after all servers have responded or timed out, and grants the lease if clients
    /// are waiting.
    fn end_round(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(GrantRound { version, mut agreed, asked: silent, .. }) = self.rounds.remove(&handle) else {
            return;
        };
        cx.disarm(Timer::Grant(handle));
        if let Some(lease) = self.leases.get_mut(&handle)
            && silent.contains(&lease.holder)
        {
            lease.ending = true;
            return; // it may still act as primary
        }
        if agreed.is_empty() {
            return self.refuse_writers(cx, handle);
        }
        if !silent.is_empty() && !self.config.breaks(Mutant::SameVersion) {
            return self.start_round(cx, handle, agreed, Origin::Same);
        }
        agreed.sort_unstable();
        let ends = self.is_blocked(handle);
        if !ends {
            self.reroute_writers(cx, handle);
        }
        let leads = !ends && !self.has_single_replica(agreed.len()) && self.askers.contains_key(&handle);
        let holder = leads.then(|| agreed[handle as usize % agreed.len()]);
        if let Some(old) = self.names.copies.get(&handle) {
            cx.note("copied", handle << 32 | *old);
        }
        self.log(cx, Record::Led { handle, version, holder });
        cx.note("version", handle << 32 | u64::from(version));
        if self.leases.remove(&handle).is_some() {
            cx.disarm(Timer::Lease(handle));
        }
        self.set_holders(handle, agreed.iter().copied());
        if let Some(holder) = holder {
            self.record_lease(cx, handle, holder, version, agreed);
            return self.respond_to_writers(cx, handle);
        }
        if ends {
            self.resume_namespace_ops(cx, Some(handle));
        }
        self.serve_writers(cx, handle);
    }

    /// Records a new or extended lease, and starts its expiry timer.
    pub(super) fn record_lease(
        &mut self,
        cx: &mut Cx<'_, Node>,
        handle: Handle,
        holder: NodeId,
        version: u32,
        members: Vec<NodeId>,
    ) {
        let until = cx.now().saturating_add_unsigned(self.config.lease);
        self.leases.insert(handle, Lease { holder, version, members, until, ending: false });
        cx.serving_nothing().arm(Timer::Lease(handle), Span::exactly(self.config.lease));
    }

    /// Sends the primary and the replicas of a chunk to all waiting clients.
    fn respond_to_writers(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(holder) = self.leases.get(&handle).map(|it| it.holder) else { return };
        for writer in self.askers.remove(&handle).unwrap_or_default() {
            let cx = &mut cx.serving([writer.name()], "lease");
            let chunk = self.chunk(handle, writer.index, &writer.path, Some(holder));
            self.send_located(cx, writer.from, writer.tag, Found::Chunk(chunk));
        }
        self.update_priority(handle);
    }

    /// Responds to all waiting clients that the chunk is unavailable.
    fn refuse_writers(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        for writer in self.askers.remove(&handle).unwrap_or_default() {
            let cx = &mut cx.serving([writer.name()], "lease");
            self.send_located(cx, writer.from, writer.tag, Found::Refused(Reason::Unavailable));
        }
        self.update_priority(handle);
    }

    /// Asks the holder to give up its lease.
    pub(super) fn revoke(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let epoch = cx.disk().epoch_of_log();
        if let Some(lease) = self.leases.get_mut(&handle) {
            lease.ending = true;
            cx.park(("revocation", (handle, lease.version)));
            cx.send(lease.holder, Msg::Revoke { epoch, handle, version: lease.version });
        }
    }

    /// Handles a holder's confirmation that it has given up its lease.
    pub(super) fn on_revoked(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, handle: Handle, version: u32) {
        if self.leases.get(&handle).is_some_and(|it| it.ending && (it.holder, it.version) == (from, version))
        {
            cx.disarm(Timer::Lease(handle));
            self.on_lease_ended(cx, handle);
        }
    }

    /// Handles the end of a lease, by revocation or expiry.
    pub(super) fn on_lease_ended(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        self.leases.remove(&handle);
        let holders = self.holders(handle).to_vec();
        if !self.is_blocked(handle) {
            return self.serve_writers(cx, handle);
        }
        if self.names.chunk(handle).version == 0 && !self.rounds.contains_key(&handle) {
            return self.resume_namespace_ops(cx, Some(handle)); // the chunk has never been written
        }
        // Mutations of the old primary may still be in flight. A new version fences them off.
        if !holders.is_empty() && !self.rounds.contains_key(&handle) {
            let cx = &mut cx.serving(self.blockers(handle).map(|number| ("request", number)), "lease");
            self.start_round(cx, handle, holders, Origin::Same);
        }
    }
}
