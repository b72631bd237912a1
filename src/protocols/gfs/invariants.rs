//! What must hold after every step.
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
//! Replicas count whose version is at least the latest under which anybody may have written, also those on servers that are
//! down: they come back. Where a disk has damaged bytes and knows it, they are no matter. With `ack="eager"` clients are told of
//! changes that some replicas may never have, so `AcknowledgedEverywhere` does not hold; that is what the option shows.

use distlab_data::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::client::Landed;
use super::message::Tag;
use super::names::{Handle, Names};
use super::{Client, Disk, Master, Node, Replica, Server, Write};
use crate::machines::content::Content;
use crate::sim::{self, Broken, NodeId, SortedMap, Step, StepKind, View};

/// How many changes of a chunk are remembered.
const REMEMBERED: usize = 64;

/// What the invariants remember.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// Who was the last to lead a chunk, and under which version.
    leaders: SortedMap<Handle, (u32, NodeId)>,
    /// Where changes of a chunk belong, by version and number.
    places: SortedMap<Handle, SortedMap<(u32, u64), u64>>,
    /// Records that clients were told of, by chunk and place; those that touch are one.
    records: SortedMap<Handle, SortedMap<u64, Content>>,
    /// The last change that each client was told of.
    landed: SortedMap<NodeId, Tag>,
    /// The longest log that an answer rested on.
    logged: u64,
}

impl sim::Monitor<Node> for Monitor {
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
        match node.state {
            Some(Node::Client(client)) => self.check_answers(view, step.node, client, report),
            Some(Node::Server(server)) => {
                self.check_leads(view, step.node, server, node.reading, report);
                self.check_order(step.node, server, report);
            }
            Some(Node::Master(master)) => check_told(view, master, report),
            None => {}
        }
        if self.logged > 0 && !matches!(node.state, Some(Node::Server(_))) {
            self.check_log(view, report);
        }
        let Some(names) = names(view) else { return };
        (step.writes)(&mut |inverse| {
            if let Write::Replica(handle, before) = inverse {
                let now = node.disk.replicas.get(handle);
                self.check_replica(step, names, *handle, (before.as_ref(), now), node.state, report);
            }
        });
    }
}

impl Monitor {
    /// Nobody leads a chunk while somebody else does, and whoever is next has a later version.
    fn check_leads(
        &mut self,
        view: &View<'_, Node>,
        id: NodeId,
        server: &Server,
        now: Option<sim::Reading>,
        report: &mut Vec<Broken>,
    ) {
        for (handle, role) in server.roles.iter().filter(|(_, it)| it.leads(now)) {
            let last = self.leaders.insert(*handle, (role.version, id));
            let Some((version, other)) = last.filter(|it| *it != (role.version, id)) else { continue };
            let both = other != id && leads(view, other, *handle);
            if both {
                let detail = format!("nodes {} and {} lead chunk {handle}", other.0, id.0);
                report.push(broken("OnePrimary", detail));
            }
            if role.version <= version && !both {
                let detail = format!(
                    "node {} leads chunk {handle} with version {}, after {version}",
                    id.0, role.version
                );
                report.push(broken("VersionsGrow", detail));
            }
        }
    }

    /// A change of a number is in the same place everywhere.
    fn check_order(&mut self, id: NodeId, server: &Server, report: &mut Vec<Broken>) {
        for (handle, role) in &server.roles {
            for (serial, at) in role.carried_out() {
                let places = self.places.entry(*handle).or_default();
                let place = *places.entry((role.version, serial)).or_insert(at);
                if place != at {
                    let what = format!("change {serial} of chunk {handle}, version {}", role.version);
                    let detail = format!("node {} has {what} at {at}, others at {place}", id.0);
                    report.push(broken("SameOrder", detail));
                }
                while places.len() > REMEMBERED {
                    places.pop_first();
                }
            }
        }
    }

    /// What a client was told has happened: everybody has it, and nobody had anything there.
    fn check_answers(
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
        let Landed { handle, at, content, appended, .. } = landed;
        if *appended {
            self.note_record(*handle, *at, content, report);
        }
        let Some(names) = names(view) else { return };
        let version = names.chunk(*handle).version;
        let all = view.nodes().filter_map(|(id, node)| Some((id, node.disk.replicas.get(handle)?)));
        let counts: Vec<_> = all.filter(|(_, it)| it.version >= version).collect();
        if *appended {
            counts.iter().for_each(|(id, it)| self.check_records(*id, *handle, it, report));
        } else if let Some((latest, members)) = settled(view, *handle) {
            // Whatever the order was, it was the same for all.
            let part = |it: &Replica| it.data.slice(*at..at + content.len());
            let belongs = |id: &NodeId, it: &Replica| it.version == latest && members.contains(id);
            let sound = |it: &Replica| is_sound(it, *at, at + content.len());
            let mut whole = counts.iter().filter(|(id, it)| belongs(id, it) && sound(it));
            if let Some((first, one)) = whole.next()
                && let Some((other, _)) = whole.find(|(_, it)| part(it) != part(one))
            {
                let detail = format!(
                    "nodes {} and {} have other bytes in chunk {handle} from {at} on",
                    first.0, other.0
                );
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
                let detail = format!("two records of chunk {handle} have byte {at}");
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

    /// A replica that counts has every record that anybody was told of.
    fn check_records(&self, id: NodeId, handle: Handle, replica: &Replica, report: &mut Vec<Broken>) {
        for (at, content) in self.records.get(&handle).into_iter().flatten() {
            let to = at + content.len();
            if is_sound(replica, *at, to) && replica.data.slice(*at..to) != *content {
                let detail = format!("node {} lacks records of chunk {handle} from {at} on", id.0);
                report.push(broken("AcknowledgedEverywhere", detail));
            }
        }
    }

    /// A server has changed a replica.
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
        let goes_on = before.filter(|it| it.version == now.version && step.kind == StepKind::Handler);
        if let Some(before) = goes_on
            && known.is_shared()
            && now.version >= known.version
            && before.data != now.data
            && is_sound(now, 0, now.size())
        {
            let detail =
                format!("node {} has changed chunk {handle}, which several files share", step.node.0);
            report.push(broken("SnapshotUnchanged", detail));
        }
        if before.is_some_and(|it| it.version > now.version) && step.kind == StepKind::Handler {
            let detail = format!("node {} has an older version of chunk {handle} than before", step.node.0);
            report.push(broken("VersionsGrow", detail));
        }
        // Writes of ranges may go over records: nobody promises those any more.
        if let Some(marks) = &now.marks
            && let Some(records) = self.records.get_mut(&handle)
        {
            let written = marks.written.iter().filter(|it| it.by.is_some());
            for mark in written {
                records.retain(|at, it| at + it.len() <= mark.from || *at >= mark.to);
            }
        }
        // Whoever leads puts a record in its place before the others do.
        let leads = matches!(state, Some(Node::Server(server)) if server.roles.get(&handle).is_some_and(|it| it.lead.is_some()));
        if now.version >= known.version && !leads {
            self.check_records(step.node, handle, now, report);
        }
    }

    /// Every record that an answer rested on is in the log, and in its copies.
    fn check_log(&self, view: &View<'_, Node>, report: &mut Vec<Broken>) {
        let elected: SmallVec<[u64; 8]> =
            view.nodes().filter_map(|(_, it)| Some(it.disk.raft.as_ref()?.log.last_index())).collect();
        if !elected.is_empty() {
            let have = elected.iter().filter(|last| **last >= self.logged).count();
            if 2 * have <= elected.len() {
                let (all, logged) = (elected.len(), self.logged);
                let detail =
                    format!("{have} of {all} masters have record {logged}, and a client knows of it");
                report.push(broken("LoggedBeforeAnswered", detail));
            }
            return;
        }
        let masters =
            view.nodes().filter(|(id, it)| it.disk.journal.epoch > 0 && it.disk.journal.master == *id);
        let Some((id, master)) = masters.max_by_key(|(_, it)| it.disk.journal.epoch) else { return };
        let shadows = master.disk.journal.shadows.iter().filter_map(|it| Some((*it, (view.get)(*it)?)));
        let all: Vec<_> =
            [(id, master.disk)].into_iter().chain(shadows.map(|(id, it)| (id, it.disk))).collect();
        let is_short = |disk: &Disk| disk.journal.last() < self.logged;
        // A disk that was wiped gets the log back from one that has all of it.
        let kept = all.iter().any(|(_, disk)| !is_short(disk));
        let is_excused = |disk: &Disk| kept && disk.journal.last() == 0;
        if let Some((id, disk)) = all.iter().find(|(_, disk)| is_short(disk) && !is_excused(disk)) {
            let (last, logged) = (disk.journal.last(), self.logged);
            let detail = format!("node {} has {last} records, and a client knows of record {logged}", id.0);
            report.push(broken("LoggedBeforeAnswered", detail));
        }
    }
}

/// What the master remembers, if it is up.
fn names<'a>(view: &View<'a, Node>) -> Option<&'a Names> {
    // One that sleeps, or is cut off, may not know of a later one.
    let latest = view.nodes().map(|(_, node)| node.disk.epoch_of_log()).max();
    view.nodes().find_map(|(_, node)| match node.state {
        Some(Node::Master(master)) if master.leads && Some(node.disk.epoch_of_log()) == latest => {
            Some(&master.names)
        }
        _ => None,
    })
}

/// Whether a server leads a chunk now.
fn leads(view: &View<'_, Node>, id: NodeId, handle: Handle) -> bool {
    (view.get)(id).is_some_and(|node| match node.state {
        Some(Node::Server(server)) => server.roles.get(&handle).is_some_and(|it| it.leads(node.reading)),
        _ => false,
    })
}

/// The version of a chunk and who has it, if no change is under way and none has failed.
fn settled<'a>(view: &View<'a, Node>, handle: Handle) -> Option<(u32, &'a [NodeId])> {
    let roles = view.nodes().filter_map(|(_, node)| match node.state {
        Some(Node::Server(server)) => server.roles.get(&handle),
        _ => None,
    });
    let latest = roles.filter(|it| it.lead.is_some()).max_by_key(|it| it.version)?;
    let lead = latest.lead.as_ref().filter(|it| it.is_settled())?;
    Some((latest.version, lead.members()))
}

/// Whether some bytes are as they were written, as far as their server knows.
fn is_sound(replica: &Replica, from: u64, to: u64) -> bool {
    let damaged = replica.marks.as_ref().is_some_and(|it| !it.sums.is_empty());
    from <= to && !damaged
}

/// Clients are sent to nobody whose replica is stale.
fn check_told(view: &View<'_, Node>, master: &Master, report: &mut Vec<Broken>) {
    let Some((handle, version, members)) = &master.told else { return };
    for id in members {
        let stale =
            (view.get)(*id).and_then(|it| it.disk.replicas.get(handle)).filter(|it| it.version < *version);
        if let Some(stale) = stale {
            let detail = format!(
                "clients are sent to node {}, which has version {} of chunk {handle} and not {version}",
                id.0, stale.version
            );
            report.push(broken("StaleNotServed", detail));
        }
    }
}

fn broken(invariant: &'static str, detail: String) -> Broken {
    Broken { invariant: invariant.into(), detail }
}
