//! The invariants of GFS, checked after every step.
//!
//! | invariant | the paper |
//! |---|---|
//! | OnePrimary | 3.1: the master grants a chunk lease to one of the replicas |
//! | SameOrder | 3.1: the primary picks a serial order, and all replicas follow it |
//! | AcknowledgedEverywhere | 3.1, 3.3: a change that has succeeded has done so at all replicas |
//! | OffsetsOnce | 3.3: a record is appended at an offset of GFS's choosing, as one continuous sequence of bytes |
//! | VersionsGrow | 4.5: whenever the master grants a new lease, it increases the version |
//! | StaleNotServed | 4.5: a stale replica is never given to clients that ask the master |
//! | LoggedBeforeAnswered | 2.6.3: a client is answered after the log record is on disk, locally and remotely |
//! | SnapshotUnchanged | 3.4: leases are revoked first, and the first write after a snapshot copies the chunk |
//!
//! The checks cover all replicas whose version is at least the latest one under which a write was possible.
//! This includes replicas on servers that are down, because those servers restart. Corruption that a checksum
//! detects is not a violation. With `ack="eager"`, a mutation is acknowledged although some replicas may
//! never apply it, so `AcknowledgedEverywhere` can fail; the option exists to demonstrate that.

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Ghost, NodeId, NodeView, SortedMap, Step, StepKind, View, broken};
use smallvec::SmallVec;

use super::client::AckedMutation;
use super::message::Tag;
use super::names::{Handle, Names};
use super::{Client, Disk, Master, Node, Replica, Role, Server, Write};

/// Number of recent mutations per chunk whose offsets are remembered.
const MAX_TRACKED_MUTATIONS: usize = 64;

/// Checks the invariants, and stores the history that they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// For each chunk, the version and the ID of its most recent primary.
    leaders: SortedMap<Handle, (u32, NodeId)>,
    /// For each chunk, the offset of each recent mutation, by version and serial number.
    places: SortedMap<Handle, SortedMap<(u32, u64), u64>>,
    /// For each chunk, the acknowledged records by offset. Adjacent records are merged.
    records: SortedMap<Handle, SortedMap<u64, Content>>,
    /// For each client, the tag of the last acknowledged mutation that was checked.
    landed: SortedMap<NodeId, Tag>,
    /// The highest log index that a response to a client depended on.
    logged: u64,
    #[serde(skip)]
    index: Ghost<Index>,
}

/// An index of masters and replica holders, so that checking a step does not scan all nodes.
#[derive(Clone, Debug, Default)]
struct Index {
    /// The number of nodes that have been classified.
    nodes: u32,
    masters: SmallVec<[NodeId; 4]>,
    /// Servers, and nodes that were down when they were classified.
    servers: Vec<NodeId>,
    /// For each chunk looked up so far, all servers that have a replica, and possibly some that no longer do.
    holders: SortedMap<Handle, SmallVec<[NodeId; 4]>>,
}

impl Index {
    fn update(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>) {
        if step.kind != StepKind::Handler || self.nodes < view.len {
            self.holders.clear(); // disks may have changed without a write
        }
        for id in (self.nodes..view.len).map(NodeId) {
            match (view.get)(id) {
                Some(node) if node.disk.journal.epoch > 0 || node.disk.raft.is_some() => {
                    self.masters.push(id)
                }
                Some(NodeView { state: Some(Node::Client(_)), .. }) | None => {}
                Some(_) => self.servers.push(id),
            }
        }
        self.nodes = view.len;
        (step.writes)(&mut |write| match write {
            Write::Replica(handle, _) => {
                if let Some(holders) = self.holders.get_mut(handle).filter(|it| !it.contains(&step.node)) {
                    holders.push(step.node);
                }
            }
            Write::Replicas(_) => self.holders.clear(),
            _ => {}
        });
    }

    fn holders(&mut self, view: &View<'_, Node>, handle: Handle) -> SmallVec<[NodeId; 4]> {
        let has = |it: &(NodeId, NodeView<'_, Node>)| it.1.disk.replicas.get(&handle).is_some();
        let find = || among(view, &self.servers).filter(has).map(|it| it.0).collect();
        self.holders.entry(handle).or_insert_with(find).clone()
    }
}

/// Returns the nodes with these ids.
fn among<'a>(view: &View<'a, Node>, ids: &[NodeId]) -> impl Iterator<Item = (NodeId, NodeView<'a, Node>)> {
    ids.iter().filter_map(|id| Some((*id, (view.get)(*id)?)))
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "OnePrimary",
        "SameOrder",
        "AcknowledgedEverywhere",
        "OffsetsOnce",
        "VersionsGrow",
        "StaleNotServed",
        "LoggedBeforeAnswered",
        "SnapshotUnchanged",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        let is_first = self.index.nodes == 0;
        self.index.update(view, step);
        match node.state {
            Some(Node::Client(client)) => self.check_acknowledged(view, step.node, client, report),
            Some(Node::Server(server)) => {
                let mut check = |handle: Handle, role: &Role, mutations: usize| {
                    if role.leads(node.reading) {
                        self.check_primary(view, step.node, handle, role, report);
                    }
                    self.check_order(step.node, handle, role, mutations, report);
                };
                if is_first || step.kind != StepKind::Handler {
                    server.roles.iter().for_each(|(handle, role)| check(*handle, role, usize::MAX));
                } else {
                    touched(server).for_each(|(handle, role)| check(handle, role, 1));
                }
            }
            Some(Node::Master(master)) => check_lookup_response(view, master, report),
            None => {}
        }
        if self.logged > 0 && !matches!(node.state, Some(Node::Server(_))) {
            self.check_log(view, report);
        }
        let Some(names) = self.names(view) else { return };
        (step.writes)(&mut |inverse| {
            if let Write::Replica(handle, before) = inverse {
                let now = node.disk.replicas.get(handle);
                self.check_replica(step, names, *handle, (before.as_ref(), now), node.state, report);
            }
        });
    }
}

impl Monitor {
    /// Checks that no other server is the primary of a chunk, and that each new primary has a later version.
    fn check_primary(
        &mut self,
        view: &View<'_, Node>,
        id: NodeId,
        handle: Handle,
        role: &Role,
        report: &mut Vec<Broken>,
    ) {
        let last = self.leaders.insert(handle, (role.version, id));
        let Some((version, other)) = last.filter(|it| *it != (role.version, id)) else { return };
        if other != id && leads(view, other, handle) {
            let detail = format!("{other:?} and {id:?} are both primary of chunk {handle}");
            report.push(broken("OnePrimary", detail));
        } else if role.version <= version {
            let now = role.version;
            let detail =
                format!("{id:?} is primary of chunk {handle} with version {now}, after version {version}");
            report.push(broken("VersionsGrow", detail));
        }
    }

    /// Checks that each of the last `limit` mutations that a server has applied to a chunk has the same
    /// offset on all replicas.
    fn check_order(
        &mut self,
        id: NodeId,
        handle: Handle,
        role: &Role,
        limit: usize,
        report: &mut Vec<Broken>,
    ) {
        for (serial, at) in role.recent_mutations().rev().take(limit) {
            let places = self.places.entry(handle).or_default();
            let place = *places.entry((role.version, serial)).or_insert(at);
            if place != at {
                let what = format!("mutation {serial} of chunk {handle}, version {}", role.version);
                let detail = format!("{id:?} has {what} at offset {at}, other replicas at {place}");
                report.push(broken("SameOrder", detail));
            }
            while places.len() > MAX_TRACKED_MUTATIONS {
                places.pop_first();
            }
        }
    }

    /// Checks a newly acknowledged mutation: all current replicas must have it, and a record must not overlap
    /// an earlier one.
    fn check_acknowledged(
        &mut self,
        view: &View<'_, Node>,
        id: NodeId,
        client: &Client,
        report: &mut Vec<Broken>,
    ) {
        self.logged = self.logged.max(client.logged);
        let Some(landed) = &client.landed else { return };
        if self.landed.insert(id, landed.tag) == Some(landed.tag) {
            return;
        }
        let AckedMutation { handle, at, content, appended, .. } = landed;
        if *appended {
            self.note_record(*handle, *at, content, report);
        }
        let Some(names) = self.names(view) else { return };
        let holders = self.index.holders(view, *handle);
        let version = names.chunk(*handle).version;
        let all = among(view, &holders).filter_map(|(id, node)| Some((id, node.disk.replicas.get(handle)?)));
        let current: Vec<_> = all.filter(|(_, it)| it.version >= version).collect();
        if *appended {
            current.iter().for_each(|(id, it)| self.check_records(*id, *handle, it, report));
        } else if let Some((latest, members)) = settled(view, &holders, *handle) {
            // Concurrent writes may be applied in any order, but the order must be the same on all replicas.
            let part = |it: &Replica| it.data.slice(*at..at + content.len());
            let belongs = |id: &NodeId, it: &Replica| it.version == latest && members.contains(id);
            let sound = |it: &Replica| is_sound(it, *at, at + content.len());
            let mut whole = current.iter().filter(|(id, it)| belongs(id, it) && sound(it));
            if let Some((first, one)) = whole.next()
                && let Some((other, _)) = whole.find(|(_, it)| part(it) != part(one))
            {
                let detail =
                    format!("{first:?} and {other:?} have different bytes in chunk {handle} at offset {at}");
                report.push(broken("SameOrder", detail));
            }
        }
    }

    fn note_record(&mut self, handle: Handle, at: u64, content: &Content, report: &mut Vec<Broken>) {
        let records = self.records.entry(handle).or_default();
        let (mut from, mut all) = (at, content.clone());
        if let Some((before, it)) = records.range(..=at).next_back().map(|(before, it)| (*before, it.clone()))
        {
            if before + it.len() > at {
                let detail = format!("two records of chunk {handle} overlap at offset {at}");
                report.push(broken("OffsetsOnce", detail));
                return;
            }
            if before + it.len() == at {
                records.remove(&before);
                (from, all) = (before, it.then(&all));
            }
        }
        if let Some(next) = records.remove(&(at + content.len())) {
            all = all.then(&next);
        }
        records.insert(from, all);
    }

    /// Checks that a current replica contains every acknowledged record.
    fn check_records(&self, id: NodeId, handle: Handle, replica: &Replica, report: &mut Vec<Broken>) {
        for (at, content) in self.records.get(&handle).into_iter().flatten() {
            let to = at + content.len();
            if is_sound(replica, *at, to) && replica.data.slice(*at..to) != *content {
                let detail =
                    format!("{id:?} lacks acknowledged records of chunk {handle} from offset {at} on");
                report.push(broken("AcknowledgedEverywhere", detail));
            }
        }
    }

    /// Checks a replica that a chunkserver has just modified.
    fn check_replica(
        &mut self,
        step: &Step<'_, Node>,
        names: &Names,
        handle: Handle,
        (before, now): (Option<&Replica>, Option<&Replica>),
        state: Option<&Node>,
        report: &mut Vec<Broken>,
    ) {
        let Some(now) = now else { return };
        let known = names.chunk(handle);
        let same_version = before.filter(|it| it.version == now.version && step.kind == StepKind::Handler);
        if let Some(before) = same_version
            && known.is_shared()
            && now.version >= known.version
            && before.data != now.data
            && is_sound(now, 0, now.size())
        {
            let detail = format!("{:?} has changed chunk {handle}, which several files share", step.node);
            report.push(broken("SnapshotUnchanged", detail));
        }
        if before.is_some_and(|it| it.version > now.version) && step.kind == StepKind::Handler {
            let detail = format!("{:?} has an older version of chunk {handle} than before", step.node);
            report.push(broken("VersionsGrow", detail));
        }
        // A write may overwrite records, which are then no longer guaranteed to be present.
        if let Some(marks) = &now.marks
            && let Some(records) = self.records.get_mut(&handle)
        {
            let written = marks.written.iter().filter(|it| it.by.is_some());
            for mark in written {
                records.retain(|at, it| at + it.len() <= mark.from || *at >= mark.to);
            }
        }
        // Skip the primary, which applies a record before the secondaries do.
        let leads = matches!(state, Some(Node::Server(server)) if server.roles.get(&handle).is_some_and(|it| it.lead.is_some()));
        if now.version >= known.version && !leads {
            self.check_records(step.node, handle, now, report);
        }
    }

    /// Checks that every record on which a response depended is in the master's log and in its replicas.
    fn check_log(&self, view: &View<'_, Node>, report: &mut Vec<Broken>) {
        let masters = || among(view, &self.index.masters);
        let elected: SmallVec<[u64; 8]> =
            masters().filter_map(|(_, it)| Some(it.disk.raft.as_ref()?.log.last_index())).collect();
        if !elected.is_empty() {
            let have = elected.iter().filter(|last| **last >= self.logged).count();
            if 2 * have <= elected.len() {
                let (all, logged) = (elected.len(), self.logged);
                let detail =
                    format!("{have} of {all} masters have log record {logged}, but a client has seen it");
                report.push(broken("LoggedBeforeAnswered", detail));
            }
            return;
        }
        let leaders = masters().filter(|(id, it)| it.disk.journal.epoch > 0 && it.disk.journal.master == *id);
        let Some((id, master)) = leaders.max_by_key(|(_, it)| it.disk.journal.epoch) else { return };
        let shadows = master.disk.journal.shadows.iter().filter_map(|it| Some((*it, (view.get)(*it)?)));
        let all: Vec<_> =
            [(id, master.disk)].into_iter().chain(shadows.map(|(id, it)| (id, it.disk))).collect();
        let is_short = |disk: &Disk| disk.journal.last() < self.logged;
        // A wiped disk is exempt, as long as another disk has the whole log to restore it from.
        let kept = all.iter().any(|(_, disk)| !is_short(disk));
        let is_exempt = |disk: &Disk| kept && disk.journal.last() == 0;
        if let Some((id, disk)) = all.iter().find(|(_, disk)| is_short(disk) && !is_exempt(disk)) {
            let (last, logged) = (disk.journal.last(), self.logged);
            let detail = format!("{id:?} has {last} log records, but a client has seen record {logged}");
            report.push(broken("LoggedBeforeAnswered", detail));
        }
    }

    /// Returns the namespace of the master of the latest epoch, or `None` if that master is down.
    fn names<'a>(&self, view: &View<'a, Node>) -> Option<&'a Names> {
        // A paused or partitioned master may not have learned that it was replaced.
        let latest = among(view, &self.index.masters).map(|(_, node)| node.disk.epoch_of_log()).max();
        among(view, &self.index.masters).find_map(|(_, node)| match node.state {
            Some(Node::Master(master)) if master.leads && Some(node.disk.epoch_of_log()) == latest => {
                Some(&master.names)
            }
            _ => None,
        })
    }
}

/// Returns the chunks for which the last message may have changed the server's role, each with that role.
fn touched(server: &Server) -> impl Iterator<Item = (Handle, &Role)> {
    server.touched.iter().filter_map(|handle| Some((*handle, server.roles.get(handle)?)))
}

/// Returns `true` if server `id` is currently the primary of a chunk.
fn leads(view: &View<'_, Node>, id: NodeId, handle: Handle) -> bool {
    (view.get)(id).is_some_and(|node| match node.state {
        Some(Node::Server(server)) => server.roles.get(&handle).is_some_and(|it| it.leads(node.reading)),
        _ => false,
    })
}

/// Returns the latest version of a chunk and the servers with its replicas, or `None` if there is no primary,
/// or if a mutation is in flight or has failed.
fn settled<'a>(view: &View<'a, Node>, holders: &[NodeId], handle: Handle) -> Option<(u32, &'a [NodeId])> {
    let roles = among(view, holders).filter_map(|(_, node)| match node.state {
        Some(Node::Server(server)) => server.roles.get(&handle),
        _ => None,
    });
    let latest = roles.filter(|it| it.lead.is_some()).max_by_key(|it| it.version)?;
    let lead = latest.lead.as_ref().filter(|it| it.is_settled())?;
    Some((latest.version, lead.members()))
}

/// Returns `true` if the range is valid and the replica has no corrupted block.
fn is_sound(replica: &Replica, from: u64, to: u64) -> bool {
    let damaged = replica.marks.as_ref().is_some_and(|it| !it.sums.is_empty());
    from <= to && !damaged
}

/// Checks that the master's last lookup response lists no stale replica.
fn check_lookup_response(view: &View<'_, Node>, master: &Master, report: &mut Vec<Broken>) {
    let Some((handle, version, members)) = &master.told else { return };
    for id in members {
        let stale =
            (view.get)(*id).and_then(|it| it.disk.replicas.get(handle)).filter(|it| it.version < *version);
        if let Some(stale) = stale {
            let detail = format!(
                "clients are sent to {id:?}, which has version {} of chunk {handle} and not {version}",
                stale.version
            );
            report.push(broken("StaleNotServed", detail));
        }
    }
}
