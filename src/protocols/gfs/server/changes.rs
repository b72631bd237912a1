//! Changes of a chunk: put in order by whoever leads them, and carried out by all in that order.
//!
//! Links may change the order of messages. So each change has a number, and one that was overtaken changes only what no later
//! one has changed: the outcome is as if all had come in order, and nobody waits.
//!
//! A follower is told once. If it has not heard, or cannot, the client is told that the change has failed, and has it made again.
//! A record then gets another place, the same on all; what is left of the first is a gap on some, and bytes on others.
use super::*;
use crate::gfs::config::{Ack, Mutant};
use crate::gfs::message::{Apply, Commit, Ended, Whole};

/// What a server leads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lead {
    /// All that have a replica, itself included.
    members: Vec<NodeId>,
    /// The number of the last change.
    pub serial: u64,
    /// Changes that not all have answered about.
    open: SortedMap<u64, Open>,
    /// Whether it takes no more changes, since the master wants the lease back.
    pub ending: bool,
    /// Whether there were changes since the lease was last made longer.
    pub used: bool,
    /// Whether a change has failed: some may have it, and some not.
    flawed: bool,
}

impl Lead {
    /// All that carry out the changes.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Whether every change so far has happened everywhere.
    pub fn is_settled(&self) -> bool {
        self.open.is_empty() && !self.flawed
    }
}

impl Role {
    /// Changes that were carried out last, by number, and where.
    pub fn carried_out(&self) -> impl DoubleEndedIterator<Item = (u64, u64)> {
        let led = self.lead.iter().flat_map(|it| &it.open).map(|(serial, open)| (*serial, open.at));
        led.chain(self.recent.iter().map(|it| (it.0, it.1)))
    }
}

/// A change that not all have answered about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Open {
    /// Who is to be told how it ended; none: nobody any more.
    asker: Option<(NodeId, Tag)>,
    /// Where in the chunk.
    at: u64,
    /// Who has not answered.
    left: Vec<NodeId>,
}

/// What to do with a chunk.
struct Change {
    at: u64,
    /// The data; none: the rest of the chunk stays empty.
    data: Option<(DataId, Content)>,
    by: Option<Whole>,
    asker: Option<(NodeId, Tag)>,
}

impl Server {
    /// A client wants a change of a chunk that this server leads.
    pub(super) fn on_commit(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, commit: &Commit) {
        let (tag, handle, now) = (commit.tag, commit.handle, cx.now());
        let refused = Msg::Done { tag, ended: Ended::Refused };
        let in_time =
            |it: &&mut Role| it.version == commit.version && it.until.is_some_and(|until| now < until);
        let Some(role) = self.roles.get_mut(&handle).filter(in_time) else { return cx.send(from, refused) };
        let lead = role.lead.get_or_insert_with(|| Lead {
            members: commit.members.clone(),
            serial: 0,
            open: SortedMap::new(),
            ending: false,
            used: true,
            flawed: false,
        });
        if lead.open.values().any(|it| it.asker == Some((from, tag))) {
            return; // it came twice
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
                self.carry_out(cx, handle, Change { at: size, data: None, by: None, asker: None });
            }
            return cx.send(from, if commit.at.is_none() { Msg::Full(tag) } else { refused });
        }
        if !self.may_overwrite(replica, at, to) {
            self.find_damaged(cx, handle);
            return cx.send(from, refused);
        }
        let (data, asker) = (Some((commit.data, content)), Some((from, tag)));
        self.carry_out(cx, handle, Change { at, data, by: commit.by, asker });
    }

    /// Whether what stays of the first and the last block is what it was written as: they get new checksums.
    fn may_overwrite(&self, replica: &Replica, from: u64, to: u64) -> bool {
        self.config.breaks(Mutant::UncheckedBlocks)
            || replica.has_sound_edges(from, to, self.config.block_size)
    }

    /// Numbers a change, carries it out, and has all others do so.
    fn carry_out(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, change: Change) {
        let Change { at, data, by, asker } = change;
        let (own, chunk_size, block_size) = (cx.id, self.config.chunk_size, self.config.block_size);
        let Some(role) = self.roles.get_mut(&handle) else { return };
        let (version, Some(lead)) = (role.version, &mut role.lead) else { return };
        let Some(mut replica) = cx.disk().replicas.get(&handle).cloned() else { return };
        lead.serial += 1;
        let serial = lead.serial;
        let settled = lead.open.first_key_value().map_or(serial, |(first, _)| *first) - 1;
        lead.open.insert(serial, Open { asker, at, left: lead.members.clone() });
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
        cx.arm(Timer::Change(handle, serial), self.config.patience(bytes));
        self.after_disk(cx, bytes, own, Msg::Applied { handle, version, serial, ok: true });
    }

    /// Whoever leads has this server carry out a change.
    pub(super) fn on_apply(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, apply: &Apply) {
        let Apply { handle, version, serial, settled, at, data, by } = *apply;
        let answer = |ok| Msg::Applied { handle, version, serial, ok };
        let any = self.config.breaks(Mutant::AnyVersion);
        let role = self.roles.get_mut(&handle).filter(|it| it.version == version || any);
        let Some(role) = role else { return cx.send(from, answer(false)) };
        if serial <= role.settled {
            return; // nobody waits for it any more
        }
        if role.recent.iter().any(|it| it.0 == serial) {
            return cx.send(from, answer(true)); // it came twice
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
        let parts = without((at, to), later.map(|it| (it.1, it.2)));
        role.recent.push((serial, at, to));
        if !self.may_overwrite(&replica, at, to) {
            self.find_damaged(cx, handle);
            return cx.send(from, answer(false));
        }
        for (first, end) in parts {
            replica.write(first, &content.slice(first - at..end - at), by, self.config.block_size);
        }
        self.pushed.0.remove(&name);
        cx.write(Write::Replica(handle, Some(replica)));
        self.after_disk(cx, content.len(), from, answer(true));
    }

    /// A server has carried out a change of a chunk under a version, or cannot.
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
            self.see_whether_over(cx, handle);
        }
    }

    /// Some have not answered about a change for long.
    pub(super) fn give_up(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, serial: u64) {
        let lead = self.roles.get_mut(&handle).and_then(|it| it.lead.as_mut());
        let Some(lead) = lead else { return };
        let Some(open) = lead.open.remove(&serial) else { return };
        lead.flawed = true;
        if let Some((asker, tag)) = open.asker {
            cx.send(asker, Msg::Done { tag, ended: Ended::Failed });
        }
        self.see_whether_over(cx, handle);
    }

    /// The master wants a lease back: nothing more begins, and what has begun ends.
    pub(super) fn on_revoke(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        epoch: u32,
        handle: Handle,
        version: u32,
    ) {
        if !self.obeys(cx, from, epoch) {
            return;
        }
        match self.roles.get_mut(&handle) {
            Some(role) if role.version > version => cx.send(from, Msg::Revoked { handle, version }),
            Some(Role { lead: Some(lead), .. }) => {
                lead.ending = true;
                self.see_whether_over(cx, handle);
            }
            Some(role) => {
                role.until = None;
                cx.send(from, Msg::Revoked { handle, version });
            }
            None => cx.send(from, Msg::Revoked { handle, version }),
        }
    }

    /// Gives a lease back if the master wants it, and nothing is under way.
    fn see_whether_over(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(role) = self.roles.get_mut(&handle) else { return };
        if role.lead.as_ref().is_some_and(|it| it.ending && it.open.is_empty()) {
            role.until = None;
            let version = role.version;
            let (_, master) = cx.disk().epoch;
            cx.send(master, Msg::Revoked { handle, version });
        }
    }

    /// It has nothing more to do with a chunk, under the version that it had.
    pub(super) fn give_back(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(Role { lead: Some(lead), .. }) = self.roles.remove(&handle) else { return };
        for (serial, open) in lead.open {
            cx.disarm(Timer::Change(handle, serial));
            if let Some((asker, tag)) = open.asker {
                cx.send(asker, Msg::Done { tag, ended: Ended::Failed });
            }
        }
    }
}

/// What is left of a range without others.
fn without(range: (u64, u64), others: impl Iterator<Item = (u64, u64)>) -> Vec<(u64, u64)> {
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
    fn what_was_overtaken_changes_only_the_rest() {
        let parts = |others: &[(u64, u64)]| without((10, 20), others.iter().copied());
        assert_eq!(parts(&[]), [(10, 20)]);
        assert_eq!(parts(&[(0, 5), (20, 30), (12, 12)]), [(10, 12), (12, 20)]);
        assert_eq!(parts(&[(12, 15), (14, 16)]), [(10, 12), (16, 20)]);
        assert_eq!(parts(&[(0, 30)]), []);
    }
}
