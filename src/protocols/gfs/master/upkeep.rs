//! Who lives, who has what, and what is to be done about it: clones where too few have a chunk, and away with what is too much.
//!
//! Everything is said in heartbeats, and ordered in the answers to them.
use super::*;
use crate::gfs::message::{Beat, Orders, Origin};
use crate::gfs::names::Trashed;

/// After so many heartbeats without a word a server is lost.
pub const SILENT: u32 = 5;
/// How many needy chunks are looked at for a server that could have one.
const LOOKED_AT: usize = 64;

/// What the master knows of a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Known {
    pub rack: u32,
    /// Which of its lives; none: it has not been heard of.
    boot: Option<u32>,
    /// The number of its last heartbeat in that life.
    #[serde(default)]
    number: u64,
    /// How many heartbeats it has missed.
    silent: u32,
    /// How many replicas it has.
    count: u64,
    /// Whether it has told everything it has.
    whole: bool,
    /// The chunk that it is cloning.
    #[serde(default)]
    cloning: Option<Handle>,
}

/// How much a chunk needs another replica: the least is the first to get one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Need {
    /// Whether no client waits for it.
    calm: bool,
    /// How many have it.
    left: usize,
    /// Whether it is only a part of deleted files.
    trashed: bool,
}

/// A chunk that is being cloned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Cloning {
    to: NodeId,
    from: NodeId,
    /// The heartbeat in answer to which that was ordered.
    since: u64,
}

/// By how much a server may differ from the average before anything is moved.
fn slack(average: u64) -> u64 {
    average / 4 + 4
}

impl Known {
    pub fn new(rack: u32) -> Self {
        Self { rack, boot: None, number: 0, silent: 0, count: 0, whole: false, cloning: None }
    }

    /// What it has, it is to tell again.
    pub fn forget(&mut self) {
        (self.whole, self.cloning) = (false, None);
    }

    fn is_up(&self) -> bool {
        self.silent <= SILENT
    }
}

impl Master {
    /// How many servers are not lost.
    pub(super) fn count_up(&self) -> usize {
        self.known.values().filter(|it| it.is_up()).count()
    }

    /// A server lives.
    pub(super) fn on_beat(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, beat: &Beat) {
        let epoch = cx.disk().epoch_of_log();
        self.step_down(cx, beat.epoch);
        let known = self.known.entry(from).or_insert_with(|| Known::new(0));
        let restarted = known.boot.is_some_and(|it| it < beat.boot);
        let is_late = known.boot == Some(beat.boot) && beat.number <= known.number;
        if is_late || known.boot.is_some_and(|it| it > beat.boot) {
            return; // what it had then may be deleted by now
        }
        known.number = beat.number;
        if restarted || !known.is_up() {
            known.whole = false;
        }
        known.whole |= beat.whole;
        (known.boot, known.silent, known.count) = (Some(beat.boot), 0, beat.count);
        let whole = !known.whole;
        if restarted {
            self.lose(cx, from); // what it still has it tells
        }
        let mut orders = Orders { number: beat.number, epoch, whole, ..Orders::default() };
        let as_known = beat.bad.is_empty() && self.has_as_known(from, &beat.held);
        for (handle, version) in beat.held.iter().filter(|_| !as_known) {
            if beat.bad.contains(handle) {
                let holders: Vec<NodeId> =
                    self.holders(*handle).iter().copied().filter(|it| *it != from).collect();
                if !holders.is_empty() {
                    self.set_holders(*handle, holders);
                    orders.delete.push((*handle, *version));
                }
            } else if self.hear(cx, from, *handle, *version) {
                orders.delete.push((*handle, *version));
            }
        }
        if !self.leads {
            return;
        }
        if !self.reported && self.known.values().all(|it| it.whole) {
            self.all_have_reported(cx);
        }
        for (handle, version) in &beat.leads {
            if self.extend(cx, from, *handle, *version) {
                orders.extended.push(*handle);
            }
        }
        let is_forgotten = |handle: &Handle| {
            let since = self.clones.get(handle).map_or(0, |it| it.since);
            beat.number > since && !beat.copying.contains(handle)
        };
        let cloning = self.known.get(&from).and_then(|it| it.cloning);
        if let Some(handle) = cloning.filter(is_forgotten) {
            self.end_clone(handle);
            self.go_on(cx, handle);
        }
        self.balance(from, beat);
        if let Some(copy) = self.order_copy(from, beat.number) {
            orders.copy.push(copy);
        }
        // What the log may still lose is no reason to delete anything.
        if !self.reported || self.shipped(cx) < self.last(cx) {
            orders.delete.clear();
        }
        cx.send(from, Msg::Orders(Arc::new(orders)));
    }

    /// Whether everything that a server says it has is as it should be, as it almost always is. No step waits for another one: so
    /// a processor looks for the next chunks while memory is still asked for the first.
    fn has_as_known(&self, server: NodeId, held: &[(Handle, u32)]) -> bool {
        let most = self.config.replicas as usize;
        held.iter().fold(true, |all, (handle, version)| {
            let (known, holders) = (self.names.chunk(*handle), self.holders(*handle));
            let holds = holders.iter().fold(false, |found, it| found | (*it == server));
            all & holds & known.is_needed() & (known.version == *version) & (holders.len() <= most)
        })
    }

    /// A server has a replica. Whether it is of no use.
    fn hear(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, handle: Handle, version: u32) -> bool {
        let known = self.names.chunk(handle);
        let (most, holders) = (self.config.replicas as usize, self.holders(handle));
        let holds = holders.contains(&from);
        if holds && known.is_needed() && known.version == version && holders.len() <= most {
            return false; // as it should be
        }
        let mut holders = holders.to_vec();
        let busy = self.rounds.contains_key(&handle);
        if !known.is_needed() {
            return true;
        }
        if known.version == 0 {
            return false; // it is just being made
        }
        if version < known.version {
            // It may have been said before the version grew.
            let late = (holds || busy) && !self.config.breaks(Mutant::LateReports);
            if !late {
                holders.retain(|it| *it != from);
                self.set_holders(handle, holders);
            }
            return !late;
        }
        if self.leads && version > known.tried {
            self.log(cx, Record::Tried { handle, version });
        }
        if !holds && !busy {
            holders.push(from);
            self.set_holders(handle, holders);
            if self.clones.get(&handle).is_some_and(|it| it.to == from) {
                self.end_clone(handle);
                self.go_on(cx, handle);
            }
            return false;
        }
        // Where more have it than need to, the one with the most replicas does without.
        let many = holders.len() > most && self.reported && self.leads;
        let idle = !busy && !self.leases.contains_key(&handle) && !self.clones.contains_key(&handle);
        let load = |it: &NodeId| (self.known.get(it).map_or(0, |it| it.count), *it);
        let surplus = holds && many && idle && holders.iter().max_by_key(|it| load(it)) == Some(&from);
        if surplus {
            holders.retain(|it| *it != from);
            self.set_holders(handle, holders);
        }
        surplus
    }

    /// A server wants to lead a chunk for longer. Not if the chunk is to be cloned, which is done while nobody writes.
    fn extend(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, handle: Handle, version: u32) -> bool {
        let extends = match self.leases.get(&handle) {
            Some(lease) => {
                let own = (lease.holder, lease.version) == (from, version);
                own && !lease.ending
                    && !self.needs.contains_key(&handle)
                    && !self.rounds.contains_key(&handle)
            }
            // An earlier master has given it.
            None => {
                let known = self.names.chunk(handle);
                let latest = (known.version, known.holder) == (version, Some(from));
                latest && !self.inherited && !self.rounds.contains_key(&handle)
            }
        };
        if extends && self.is_sole(cx) {
            let members = self.leases.get(&handle).map(|it| it.members.clone()).unwrap_or_default();
            self.lease(cx, handle, from, version, members);
            self.go_on(cx, handle);
            return true;
        }
        false
    }

    /// Everybody has said what there is: now something can be missing.
    pub(super) fn all_have_reported(&mut self, cx: &mut Cx<'_, Node>) {
        if !self.knows_its_log() {
            return; // what it has forgotten would look like garbage
        }
        self.reported = true;
        (0..self.names.chunks.len() as Handle).for_each(|it| self.assess(it));
        self.go_on_with_all(cx);
    }

    /// Sees whether a chunk needs another replica, and how much.
    pub(super) fn assess(&mut self, handle: Handle) {
        if !self.leads || !self.reported {
            return;
        }
        let (known, left) = (self.names.chunk(handle), self.holders(handle).len());
        let lacks = known.version > 0 && known.is_needed() && left < self.config.replicas as usize;
        let calm = !self.askers.contains_key(&handle);
        let need = lacks.then_some(Need { calm, left, trashed: known.live == 0 });
        let before = self.needs.get(&handle).copied();
        if before == need {
            return;
        }
        if let Some(before) = before {
            self.needy.remove(&(before, handle));
            self.needs.remove(&handle);
        }
        if let Some(need) = need {
            self.needy.insert((need, handle));
            self.needs.insert(handle, need);
        }
    }

    /// A chunk is cloned when nobody can write to it, and all who have it have one version. That its lease is over is not enough:
    /// a former master may have extended it, and a primary that has not heard of this one goes on. A new version makes void
    /// whatever they do.
    fn settle_versions(&mut self, cx: &mut Cx<'_, Node>) {
        if !self.reported || !self.inherited {
            return;
        }
        let first =
            self.needy.iter().map(|it| it.1).filter(|it| !self.clones.contains_key(it)).take(LOOKED_AT);
        let open: SmallVec<[Handle; 4]> =
            first.chain(self.movable).filter(|it| self.can_settle(*it)).collect();
        for handle in open {
            let holders = self.holders(handle).to_vec();
            self.start_round(cx, handle, holders, Origin::Same);
        }
    }

    /// Whether a chunk needs a new version before it is cloned, and can have one.
    fn can_settle(&self, handle: Handle) -> bool {
        let busy = self.leases.contains_key(&handle) || self.rounds.contains_key(&handle);
        !self.names.chunk(handle).is_settled() && !busy && !self.holders(handle).is_empty()
    }

    /// What a server is to copy, if there is anything and it has time.
    fn order_copy(&mut self, to: NodeId, since: u64) -> Option<(Handle, u32, NodeId)> {
        let most = self.config.clones as usize;
        let is_busy = self.known.get(&to).is_none_or(|it| it.cloning.is_some());
        if !self.reported || self.clones.len() >= most || is_busy {
            return None;
        }
        self.forget_what_is_needed_no_more();
        let has_few = self.known.get(&to).is_some_and(|it| it.count < self.load.0);
        let movable = self.movable.filter(|_| self.needy.is_empty() && has_few);
        let candidates = self
            .needy
            .iter()
            .map(|it| it.1)
            .filter(|it| !self.clones.contains_key(it))
            .take(LOOKED_AT)
            .chain(movable);
        let handle = candidates.into_iter().find(|it| self.could_have(to, *it))?;
        if movable == Some(handle) {
            self.movable = None;
        }
        let holders = self.holders(handle);
        let from = holders[(handle as usize + to.index()) % holders.len()];
        self.clones.insert(handle, Cloning { to, from, since });
        if let Some(known) = self.known.get_mut(&to) {
            known.cloning = Some(handle);
        }
        Some((handle, self.names.chunk(handle).version, from))
    }

    /// A chunk is not cloned any more.
    fn end_clone(&mut self, handle: Handle) {
        let clone = self.clones.remove(&handle);
        if let Some(known) = clone.and_then(|it| self.known.get_mut(&it.to)) {
            known.cloning = None;
        }
    }

    /// Files may be gone, and copies made, since chunks were found to lack replicas.
    fn forget_what_is_needed_no_more(&mut self) {
        let first = self.needy.iter().map(|it| it.1).take(LOOKED_AT);
        let over: SmallVec<[Handle; 4]> = first.filter(|it| !self.names.chunk(*it).is_needed()).collect();
        over.into_iter().for_each(|it| self.assess(it));
    }

    /// Whether a server could get a replica of a chunk now.
    fn could_have(&self, node: NodeId, handle: Handle) -> bool {
        let holders = self.holders(handle);
        let busy = !self.names.chunk(handle).is_settled()
            || self.rounds.contains_key(&handle)
            || self.clones.contains_key(&handle);
        let rack = self.place(node).rack;
        let alone = holders.iter().all(|it| self.place(*it).rack == rack);
        let elsewhere = || self.known.values().any(|it| it.is_up() && it.rack != rack);
        let fits = !holders.is_empty() && !holders.contains(&node) && (!alone || !elsewhere());
        fits && !busy
    }

    /// Sees how much servers have.
    fn weigh(&mut self) {
        let up = self.known.values().filter(|it| it.is_up());
        let (servers, all, fewest) = up.fold((0, 0, u64::MAX), |(servers, all, fewest), it| {
            (servers + 1, all + it.count, fewest.min(it.count))
        });
        let average = all / servers.max(1);
        self.load = (average, fewest.saturating_add(slack(average)) < average);
    }

    /// Remembers a chunk of a server that has many, for one that has few.
    fn balance(&mut self, from: NodeId, beat: &Beat) {
        let (average, has_room) = self.load;
        let has_many = beat.count > average + slack(average) && beat.number.is_multiple_of(8); // there is no hurry
        if !self.needy.is_empty() || !(has_many || has_room && beat.count > average) {
            return;
        }
        let replicas = self.config.replicas as usize;
        let fits =
            |it: &&(Handle, u32)| self.holders(it.0).len() == replicas && self.holders(it.0).contains(&from);
        // Another one each time: whoever lacks replicas may have the first.
        let (before, after) = beat.held.split_at(beat.number as usize % beat.held.len().max(1));
        self.movable = after.iter().chain(before).find(fits).map(|it| it.0);
    }

    /// A server is lost, or has begun anew: nobody knows what it has.
    fn lose(&mut self, cx: &mut Cx<'_, Node>, server: NodeId) {
        self.deck.clear();
        for handle in 0..self.places.len() as Handle {
            if self.holders(handle).contains(&server) {
                let others: SmallVec<[NodeId; 4]> =
                    self.holders(handle).iter().copied().filter(|it| *it != server).collect();
                self.set_holders(handle, others);
            }
        }
        let gone = |it: &Cloning| it.to == server || it.from == server;
        let lost: Vec<Handle> = self.clones.iter().filter(|it| gone(it.1)).map(|it| *it.0).collect();
        for handle in lost {
            self.end_clone(handle);
            self.go_on(cx, handle);
        }
    }

    /// What is to be done from time to time.
    pub(super) fn look_after(&mut self, cx: &mut Cx<'_, Node>) {
        cx.arm(Timer::Upkeep, Span::exactly(self.config.beat));
        let mut lost = Vec::new();
        for (server, known) in &mut self.known {
            known.silent = known.silent.saturating_add(1);
            if known.silent == SILENT + 1 {
                lost.push(*server);
            }
        }
        for server in &lost {
            cx.note("lost", server.0.into());
            self.lose(cx, *server);
        }
        if !self.leads {
            return;
        }
        self.weigh();
        self.go_on_with_all(cx); // servers may be lost, or back
        self.settle_versions(cx);
        self.must_end_still().into_iter().for_each(|it| self.on_lease_over(cx, it));
        let ending: Vec<Handle> = self.leases.iter().filter(|it| it.1.ending).map(|it| *it.0).collect();
        ending.into_iter().for_each(|it| self.revoke(cx, it));
        self.ship_again(cx);
        if !self.names.trash.is_empty() {
            let trash = i64::try_from(self.config.trash).unwrap_or(i64::MAX);
            let old = cx.now().saturating_sub(trash);
            while let Some(file) = self.names.trash.first().filter(|it| it.at <= old).map(Trashed::id) {
                self.log(cx, Record::Purge { file });
            }
        }
    }

    /// Those who get a new chunk, of all servers.
    pub(super) fn deal_among_all(&mut self, cx: &mut Cx<'_, Node>) -> Vec<NodeId> {
        let up: Vec<NodeId> = self.known.iter().filter(|(_, it)| it.is_up()).map(|(node, _)| *node).collect();
        let apart = self.are_apart(&up);
        self.deal(cx, &up, apart)
    }

    /// Whether some servers are not all in one rack.
    pub(super) fn are_apart(&self, servers: &[NodeId]) -> bool {
        servers.windows(2).any(|it| self.place(it[0]).rack != self.place(it[1]).rack)
    }

    /// Those who get a new chunk: chance decides, but everybody has a turn before anybody has another one. If they are `apart`,
    /// not all of them are in one rack.
    pub(super) fn deal(&mut self, cx: &mut Cx<'_, Node>, among: &[NodeId], apart: bool) -> Vec<NodeId> {
        let count = self.config.replicas as usize;
        if among.len() <= count {
            return among.to_vec();
        }
        if self.deck.len() < count {
            self.deck = among.to_vec();
            for left in (1..self.deck.len()).rev() {
                let other = cx.choose(left as u32 + 1) as usize;
                self.deck.swap(left, other);
            }
        }
        let mut hand = self.deck.split_off(self.deck.len() - count);
        let rack = |it: &NodeId| self.known.get(it).map_or(0, |it| it.rack);
        let first = rack(&hand[0]);
        if apart && count > 1 && hand.iter().all(|it| rack(it) == first) {
            if let Some(other) = self.deck.iter().rposition(|it| rack(it) != first) {
                std::mem::swap(&mut hand[count - 1], &mut self.deck[other]);
            } else if let Some(other) = among.iter().find(|it| rack(it) != first) {
                hand[count - 1] = *other;
            }
        }
        hand
    }
}
