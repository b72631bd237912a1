//! Who may change a chunk: whoever has a lease, which the master gives together with a new version.
//!
//! A version counts only if everybody answered who was asked to have it: if one is silent, the others are asked for yet another
//! one, which the silent one can never have. So a replica of the latest version lacks nothing, and whoever comes back with an
//! old one is known by it. Who has a lease and is silent may still lead: the master waits until that lease is over.
use distlab_sim::Reading;

use super::*;
use crate::gfs::message::{Found, Grant, Lookup, Origin, Purpose, Tag};

/// How often a server is asked to have a new version.
const ASKED: u32 = 3;

/// Who may change a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lease {
    /// Who.
    pub holder: NodeId,
    /// Under which version.
    pub version: u32,
    /// All who have that version; none: an earlier master knew.
    pub members: Vec<NodeId>,
    /// Until when, on the master's clock.
    pub until: Reading,
    /// Whether nobody is told of it any more, since it is to end.
    pub ending: bool,
}

/// A client that wants to write to a chunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Asker {
    pub from: NodeId,
    pub tag: Tag,
    pub path: Arc<str>,
    pub index: u64,
    /// Whether it has a record, for the end of the file.
    #[serde(default)]
    pub appends: bool,
    /// The version with which it has come to nothing.
    pub failed: Option<u32>,
}

/// Servers are asked to have a new version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round {
    version: u32,
    origin: Origin,
    /// Who has not answered.
    asked: Vec<NodeId>,
    /// Who has it.
    agreed: Vec<NodeId>,
    tries: u32,
    /// The record of this version: before it is safe nobody hears of it.
    #[serde(default)]
    logged: u64,
}

impl Master {
    /// A client wants to write to a chunk.
    pub(super) fn want(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, asker: Asker) {
        let askers = self.askers.entry(handle).or_default();
        if askers.iter().any(|it| (it.from, it.tag) == (asker.from, asker.tag)) {
            return; // it asks again, and is not forgotten
        }
        askers.retain(|it| (it.from, it.tag.lane) != (asker.from, asker.tag.lane));
        askers.push(asker);
        self.assess(handle);
        self.go_on(cx, handle);
    }

    /// Does what is next for those who want to write to a chunk.
    pub(super) fn go_on(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        if self.rounds.contains_key(&handle) || self.clones.contains_key(&handle) || self.must_end(handle) {
            return;
        }
        self.send_on(cx, handle);
        let Some(askers) = self.askers.get(&handle) else { return };
        let known = self.names.chunk(handle);
        let (holders, replicas) = (self.holders(handle).len(), self.config.replicas as usize);
        let known_to_all = self.reported || holders >= replicas;
        let asks = |version| askers.iter().any(|it| it.failed.is_some_and(|failed| failed >= version));
        let failed = self.leases.get(&handle).is_some_and(|it| asks(it.version));
        // What an earlier master has given may last: whoever has it must say that it leads no more, or time must pass.
        let inherits = !self.leases.contains_key(&handle) && self.inherit(cx, handle, known_to_all);
        match self.leases.get(&handle) {
            Some(lease) if lease.ending => return,
            Some(_) if !failed && !inherits => {
                if known_to_all {
                    self.tell_writers(cx, handle);
                }
                return;
            }
            Some(_) => {}
            None if known.holder.is_some() && !self.inherited => return,
            // What only one has is cloned first.
            None if known.version > 0 && self.is_lonely(holders) => return,
            None => {}
        }
        let (members, origin) = match self.names.copies.get(&handle) {
            _ if known.version > 0 => (self.holders(handle).to_vec(), Origin::Same),
            Some(old) => (self.holders(*old).to_vec(), Origin::CopyOf(*old)),
            None => (self.deal_among_all(cx), Origin::Nothing),
        };
        if !members.is_empty() {
            self.start_round(cx, handle, members, origin);
        } else if self.reported {
            self.deny(cx, handle);
        }
    }

    /// Takes note of a lease that an earlier master has given, if there may be one.
    pub(super) fn inherit(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, known_to_all: bool) -> bool {
        let known = self.names.chunk(handle);
        let Some(holder) = known.holder.filter(|_| !self.inherited && known_to_all) else { return false };
        self.lease(cx, handle, holder, known.version, Vec::new());
        true
    }

    /// There may have been a snapshot since somebody asked: then the file has another chunk in that place, or is to have one.
    fn send_on(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(askers) = self.askers.remove(&handle) else { return };
        let shared = self.names.chunk(handle).is_shared();
        let belongs = |it: &Asker| {
            let file = self.names.file(&it.path);
            !shared && file.and_then(|file| file.chunks.get(it.index as usize)) == Some(&handle)
        };
        let (stay, go): (Vec<Asker>, Vec<Asker>) = askers.into_iter().partition(belongs);
        if !stay.is_empty() {
            self.askers.insert(handle, stay);
        }
        for Asker { from, tag, path, index, appends, failed } in go {
            let purpose = if appends { Purpose::Append } else { Purpose::Write };
            self.look_up(cx, from, &Lookup { tag, path, index: Some(index), purpose, failed, logged: 0 });
        }
        self.assess(handle);
    }

    /// Whether only one server has a chunk, and others could.
    fn is_lonely(&self, holders: usize) -> bool {
        holders == 1 && self.config.replicas > 1 && self.count_up() > 1
    }

    pub(super) fn go_on_with_all(&mut self, cx: &mut Cx<'_, Node>) {
        let all: Vec<Handle> = self.askers.keys().copied().collect();
        all.into_iter().for_each(|it| self.go_on(cx, it));
    }

    /// Asks servers to have a new version of a chunk.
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
        self.log(cx, Record::Tried { handle, version });
        let mut asked = members;
        // Whoever has a lease must say that it leads no more.
        if let Some(lease) = self.leases.get(&handle).filter(|it| !asked.contains(&it.holder)) {
            asked.push(lease.holder);
        }
        let logged = self.last(cx);
        self.rounds.insert(handle, Round { version, origin, asked, agreed: Vec::new(), tries: 0, logged });
        self.ask_all(cx, handle);
    }

    /// Asks those who have not answered about a new version, or does without them.
    pub(super) fn ask_again(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        match self.rounds.get(&handle) {
            None => {}
            Some(round) if round.logged > self.shipped(cx) => self.await_grants(cx, handle), // none has left
            Some(round) if round.tries == ASKED => self.end_round(cx, handle),
            Some(_) => self.ask_all(cx, handle),
        }
    }

    fn await_grants(&self, cx: &mut Cx<'_, Node>, handle: Handle) {
        cx.arm(Timer::Grant(handle), Span::exactly(self.config.retry / u64::from(ASKED)));
    }

    fn ask_all(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let epoch = cx.disk().epoch_of_log();
        let Some(round) = self.rounds.get_mut(&handle) else { return };
        round.tries += 1;
        let grant = Arc::new(Grant { epoch, handle, version: round.version, origin: round.origin });
        for server in round.asked.clone() {
            self.say(cx, server, Msg::Grant(grant.clone())); // nobody else may give the same version
        }
        self.await_grants(cx, handle);
    }

    /// A server has the new version, or cannot.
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

    /// All have answered about a new version, or have had the time to.
    fn end_round(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(Round { version, mut agreed, asked: silent, .. }) = self.rounds.remove(&handle) else {
            return;
        };
        cx.disarm(Timer::Grant(handle));
        if let Some(lease) = self.leases.get_mut(&handle)
            && silent.contains(&lease.holder)
        {
            lease.ending = true;
            return; // it may still lead
        }
        if agreed.is_empty() {
            return self.deny(cx, handle);
        }
        if !silent.is_empty() && !self.config.breaks(Mutant::SameVersion) {
            return self.start_round(cx, handle, agreed, Origin::Same);
        }
        agreed.sort_unstable();
        let ends = self.must_end(handle);
        if !ends {
            self.send_on(cx, handle);
        }
        let leads = !ends && !self.is_lonely(agreed.len()) && self.askers.contains_key(&handle);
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
            self.lease(cx, handle, holder, version, agreed);
            return self.tell_writers(cx, handle);
        }
        if ends {
            self.see_what_is_over(cx, Some(handle));
        }
        self.go_on(cx, handle);
    }

    /// From now on a server may change a chunk, for a while.
    pub(super) fn lease(
        &mut self,
        cx: &mut Cx<'_, Node>,
        handle: Handle,
        holder: NodeId,
        version: u32,
        members: Vec<NodeId>,
    ) {
        let until = cx.now().saturating_add_unsigned(self.config.lease);
        self.leases.insert(handle, Lease { holder, version, members, until, ending: false });
        cx.arm(Timer::Lease(handle), Span::exactly(self.config.lease));
    }

    /// Says who leads to all who want to write.
    fn tell_writers(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(holder) = self.leases.get(&handle).map(|it| it.holder) else { return };
        for Asker { from, tag, path, index, .. } in self.askers.remove(&handle).unwrap_or_default() {
            let chunk = self.chunk(handle, index, &path, Some(holder));
            self.locate(cx, from, tag, Found::Chunk(chunk));
        }
        self.assess(handle);
    }

    /// Nobody who has a chunk answers.
    fn deny(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        for Asker { from, tag, .. } in self.askers.remove(&handle).unwrap_or_default() {
            self.locate(cx, from, tag, Found::Refused(Reason::Unavailable));
        }
        self.assess(handle);
    }

    /// Wants a lease back.
    pub(super) fn revoke(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let epoch = cx.disk().epoch_of_log();
        if let Some(lease) = self.leases.get_mut(&handle) {
            lease.ending = true;
            cx.send(lease.holder, Msg::Revoke { epoch, handle, version: lease.version });
        }
    }

    /// A server has given a lease back.
    pub(super) fn on_revoked(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, handle: Handle, version: u32) {
        if self.leases.get(&handle).is_some_and(|it| it.ending && (it.holder, it.version) == (from, version))
        {
            cx.disarm(Timer::Lease(handle));
            self.on_lease_over(cx, handle);
        }
    }

    /// A lease is over: it was given back, or has come to its end.
    pub(super) fn on_lease_over(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        self.leases.remove(&handle);
        let holders = self.holders(handle).to_vec();
        if !self.must_end(handle) {
            return self.go_on(cx, handle);
        }
        if self.names.chunk(handle).version == 0 && !self.rounds.contains_key(&handle) {
            return self.see_what_is_over(cx, Some(handle)); // nobody has ever written to it
        }
        // What its holder has sent may still be under way: a new version makes it void.
        if !holders.is_empty() && !self.rounds.contains_key(&handle) {
            self.start_round(cx, handle, holders, Origin::Same);
        }
    }
}
