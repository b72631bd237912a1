//! Mutations of a chunk: the primary assigns serial numbers, and all replicas apply the mutations in that
//! order.
//!
//! The network may reorder messages. A secondary therefore applies a late mutation only to the bytes that no
//! higher-numbered mutation has written. The result equals that of applying them in order, and no mutation
//! has to wait.
//!
//! The primary sends each mutation to the secondaries once. If a secondary fails or does not respond, the
//! client gets an error and retries. A retried record gets a new offset, which is the same on all replicas.
//! The failed attempt leaves a copy of the record on some replicas and a hole on the others.
use super::*;
use crate::gfs::config::{Ack, Mutant};
use crate::gfs::message::{Apply, ClientWrite, Commit, Ended};

/// The state of the primary of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PrimaryState {
    /// All replicas, including the primary.
    members: Vec<NodeId>,
    /// Serial number of the last mutation.
    pub serial: u64,
    /// The mutations in flight, by serial number.
    open: SortedMap<u64, PendingMutation>,
    /// Whether the lease is being revoked, so that new mutations are refused.
    pub ending: bool,
    /// Whether a mutation has arrived since the lease was last extended.
    pub used: bool,
    /// Whether a mutation has failed, so that the replicas may differ.
    flawed: bool,
}

impl PrimaryState {
    /// Returns all replicas, including the primary.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Returns `true` if every mutation so far has succeeded on all replicas.
    pub fn is_settled(&self) -> bool {
        self.open.is_empty() && !self.flawed
    }
}

impl Role {
    /// Iterates over the recently applied mutations, as serial number and offset.
    pub fn recent_mutations(&self) -> impl DoubleEndedIterator<Item = (u64, u64)> {
        let led = self.lead.iter().flat_map(|it| &it.open).map(|(serial, open)| (*serial, open.at));
        led.chain(self.recent.iter().map(|it| (it.0, it.1)))
    }
}

/// A mutation that some replicas have not acknowledged yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct PendingMutation {
    /// The client request to respond to, or `None` if no response is due.
    asker: Option<(NodeId, Tag)>,
    /// Offset within the chunk.
    at: u64,
    /// The replicas that have not responded yet.
    left: Vec<NodeId>,
}

/// A mutation that the primary is about to apply.
struct Mutation {
    at: u64,
    /// The data, or `None` to pad the chunk to its full size.
    data: Option<(DataId, Content)>,
    by: Option<ClientWrite>,
    asker: Option<(NodeId, Tag)>,
}

impl Server {
    /// Handles a client's write or append request on the primary.
    pub(super) fn on_commit(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, commit: &Commit) {
        let (tag, handle, now) = (commit.tag, commit.handle, cx.now());
        let refused = Msg::Done { tag, ended: Ended::Refused };
        let in_time =
            |it: &&mut Role| it.version == commit.version && it.until.is_some_and(|until| now < until);
        let Some(role) = self.roles.get_mut(&handle).filter(in_time) else { return cx.send(from, refused) };
        let lead = role.lead.get_or_insert_with(|| PrimaryState {
            members: commit.members.clone(),
            serial: 0,
            open: SortedMap::new(),
            ending: false,
            used: true,
            flawed: false,
        });
        if lead.open.values().any(|it| it.asker == Some((from, tag))) {
            return; // a duplicate
        }
        let content = self.pushed.0.get(&commit.data).filter(|_| !lead.ending).cloned();
        lead.used = true;
        let (Some(content), Some(replica)) = (content, cx.disk().replicas.get(&handle)) else {
            return cx.send(from, refused);
        };
        let (size, chunk_size) = (replica.size(), self.config.chunk_size);
        let at = commit.at.unwrap_or(size);
        let to = at.saturating_add(content.len());
        if to > chunk_size {
            if commit.at.is_none() && size < chunk_size {
                self.start_mutation(cx, handle, Mutation { at: size, data: None, by: None, asker: None });
            }
            return cx.send(from, if commit.at.is_none() { Msg::Full(tag) } else { refused });
        }
        if !self.may_overwrite(replica, at, to) {
            self.mark_corrupt(cx, handle);
            return cx.send(from, refused);
        }
        let (data, asker) = (Some((commit.data, content)), Some((from, tag)));
        self.start_mutation(cx, handle, Mutation { at, data, by: commit.by, asker });
    }

    /// Verifies the blocks that a write overwrites only in part. Their new checksums would otherwise hide
    /// existing corruption.
    fn may_overwrite(&self, replica: &Replica, from: u64, to: u64) -> bool {
        self.config.breaks(Mutant::UncheckedBlocks)
            || replica.has_sound_edges(from, to, self.config.block_size)
    }

    /// Assigns the next serial number to a mutation, applies it, and sends it to the secondaries.
    fn start_mutation(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, mutation: Mutation) {
        let Mutation { at, data, by, asker } = mutation;
        let (own, chunk_size, block_size) = (cx.id, self.config.chunk_size, self.config.block_size);
        let Some(role) = self.roles.get_mut(&handle) else { return };
        let (version, Some(lead)) = (role.version, &mut role.lead) else { return };
        let Some(mut replica) = cx.disk().replicas.get(&handle).cloned() else { return };
        lead.serial += 1;
        let serial = lead.serial;
        let settled = lead.open.first_key_value().map_or(serial, |(first, _)| *first) - 1;
        lead.open.insert(serial, PendingMutation { asker, at, left: lead.members.clone() });
        let name = data.as_ref().map(|(name, _)| *name);
        let apply = Arc::new(Apply { handle, version, serial, settled, at, data: name, by });
        for other in lead.members.iter().filter(|it| **it != own) {
            cx.send_at_once(*other, Msg::Apply(apply.clone()));
        }
        let bytes = match &data {
            Some((name, content)) => {
                replica.write(at, content, by, block_size);
                self.pushed.0.remove(name);
                content.len()
            }
            None => {
                replica.pad(chunk_size);
                0
            }
        };
        cx.write(Write::Replica(handle, Some(replica)));
        cx.park(("mutation", (handle, serial)));
        cx.arm(Timer::Change(handle, serial), self.config.transfer_timeout(bytes));
        self.after_disk(cx, bytes, own, Msg::Applied { handle, version, serial, ok: true });
    }

    /// Applies a mutation from the primary on a secondary.
    pub(super) fn on_apply(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, apply: &Apply) {
        let Apply { handle, version, serial, settled, at, data, by } = *apply;
        let answer = |ok| Msg::Applied { handle, version, serial, ok };
        let any = self.config.breaks(Mutant::AnyVersion);
        let role = self.roles.get_mut(&handle).filter(|it| it.version == version || any);
        let Some(role) = role else { return cx.send(from, answer(false)) };
        if serial <= role.settled {
            return; // the primary no longer waits for this mutation
        }
        if role.recent.iter().any(|it| it.0 == serial) {
            return cx.send(from, answer(true)); // a duplicate
        }
        role.settled = role.settled.max(settled);
        role.recent.retain(|it| it.0 > settled);
        let Some(mut replica) = cx.disk().replicas.get(&handle).cloned() else { return };
        let Some(name) = data else {
            role.recent.push((serial, at, at));
            replica.pad(self.config.chunk_size);
            cx.write(Write::Replica(handle, Some(replica)));
            return cx.send(from, answer(true));
        };
        let Some(content) = self.pushed.0.get(&name).cloned() else { return cx.send(from, answer(false)) };
        let own_end = by.is_none() && self.config.breaks(Mutant::OwnOffsets);
        let at = if own_end { replica.size() } else { at };
        let to = at + content.len();
        let later = role.recent.iter().filter(|it| it.0 > serial && !self.config.breaks(Mutant::AsItComes));
        let parts = subtract_ranges((at, to), later.map(|it| (it.1, it.2)));
        role.recent.push((serial, at, to));
        if !self.may_overwrite(&replica, at, to) {
            self.mark_corrupt(cx, handle);
            return cx.send(from, answer(false));
        }
        for (first, end) in parts {
            replica.write(first, &content.slice(first - at..end - at), by, self.config.block_size);
        }
        self.pushed.0.remove(&name);
        cx.write(Write::Replica(handle, Some(replica)));
        self.after_disk(cx, content.len(), from, answer(true));
    }

    /// Handles a replica's result for a mutation, and responds to the client once the outcome is known.
    pub(super) fn on_applied(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        (handle, version, serial): (Handle, u32, u64),
        ok: bool,
    ) {
        let role = self.roles.get_mut(&handle).filter(|it| it.version == version);
        let Some(lead) = role.and_then(|it| it.lead.as_mut()) else { return };
        let Some(open) = lead.open.get_mut(&serial) else { return };
        lead.flawed |= !ok;
        open.left.retain(|it| *it != from);
        let all = open.left.is_empty();
        let enough = all || (self.config.ack == Ack::Eager && from == cx.id);
        let ended = if ok { Ended::At(open.at) } else { Ended::Failed };
        if (enough || !ok)
            && let Some((asker, tag)) = open.asker.take()
        {
            cx.send(asker, Msg::Done { tag, ended });
        }
        if all {
            lead.open.remove(&serial);
            cx.disarm(Timer::Change(handle, serial));
            self.finish_revocation(cx, handle);
        }
    }

    /// Fails a mutation that some replicas have not acknowledged in time.
    pub(super) fn on_mutation_timeout(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, serial: u64) {
        let lead = self.roles.get_mut(&handle).and_then(|it| it.lead.as_mut());
        let Some(lead) = lead else { return };
        let Some(open) = lead.open.remove(&serial) else { return };
        lead.flawed = true;
        if let Some((asker, tag)) = open.asker {
            let cx = &mut cx.serving([("mutation", (handle, serial))], "retry");
            cx.send(asker, Msg::Done { tag, ended: Ended::Failed });
        }
        self.finish_revocation(cx, handle);
    }

    /// Handles a revocation: refuses new mutations, and gives up the lease once those in flight have ended.
    pub(super) fn on_revoke(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        epoch: u32,
        handle: Handle,
        version: u32,
    ) {
        if !self.accept_epoch(cx, from, epoch) {
            return;
        }
        match self.roles.get_mut(&handle) {
            Some(role) if role.version > version => cx.send(from, Msg::Revoked { handle, version }),
            Some(Role { lead: Some(lead), .. }) => {
                lead.ending = true;
                cx.park(("revoked lease", handle));
                self.finish_revocation(cx, handle);
            }
            Some(role) => {
                role.until = None;
                cx.send(from, Msg::Revoked { handle, version });
            }
            None => cx.send(from, Msg::Revoked { handle, version }),
        }
    }

    /// Gives up a revoked lease if no mutation is in flight.
    fn finish_revocation(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(role) = self.roles.get_mut(&handle) else { return };
        if role.lead.as_ref().is_some_and(|it| it.ending && it.open.is_empty()) {
            role.until = None;
            let version = role.version;
            let (_, master) = cx.disk().epoch;
            cx.serving([("revoked lease", handle)], "lease").send(master, Msg::Revoked { handle, version });
        }
    }

    /// Drops the server's role for a chunk, and fails its mutations in flight.
    pub(super) fn drop_role(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(Role { lead: Some(lead), .. }) = self.roles.remove(&handle) else { return };
        for (serial, open) in lead.open {
            cx.disarm(Timer::Change(handle, serial));
            if let Some((asker, tag)) = open.asker {
                let cx = &mut cx.serving([("mutation", (handle, serial))], "replication");
                cx.send(asker, Msg::Done { tag, ended: Ended::Failed });
            }
        }
    }
}

/// Subtracts `others` from `range`, and returns the remaining ranges.
fn subtract_ranges(range: (u64, u64), others: impl Iterator<Item = (u64, u64)>) -> Vec<(u64, u64)> {
    let mut parts = vec![range];
    for (from, to) in others {
        let cut = |(first, end): (u64, u64)| [(first, end.min(from)), (first.max(to), end)];
        parts = parts.into_iter().flat_map(cut).filter(|(first, end)| first < end).collect();
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_mutation_skips_the_ranges_of_later_ones() {
        let parts = |others: &[(u64, u64)]| subtract_ranges((10, 20), others.iter().copied());
        assert_eq!(parts(&[]), [(10, 20)]);
        assert_eq!(parts(&[(0, 5), (20, 30), (12, 12)]), [(10, 12), (12, 20)]);
        assert_eq!(parts(&[(12, 15), (14, 16)]), [(10, 12), (16, 20)]);
        assert_eq!(parts(&[(0, 30)]), []);
    }
}
