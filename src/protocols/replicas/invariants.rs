//! What must hold after every step.
//!
//! | invariant | van Renesse and Schneider (2004) |
//! |---|---|
//! | OnePrimary | section 3: the master tells one server that it is the head, and one that it is the tail |
//! | PrefixLogs | Update Propagation Invariant: of servers i before j, Hist(j) is a prefix of Hist(i) |
//! | AcknowledgedKept | section 2: an update that was replied to is reflected by every later query |
//! | SentKept | Inprocess Requests Invariant: Hist(i) = Hist(j) + Sent(i) |
//! | CarriedOutOnce | section 2: requests are carried out at most once |
//!
//! Who serves says the configuration service; where there is none, everybody who thinks so. Logs are compared where one of them
//! has grown: as long as every entry agrees when it is written, all do. Nodes that are down count with what is on their disks,
//! until they come up again and are others.

use distlab_data::{Deserialize, Serialize};

use super::disk::NEVER;
use super::{Client, Disk, Kept, Log, Node, Server, Write};
use crate::configuration::Scheme;
use crate::machines::answered::Session;
use crate::machines::configuration::Member;
use crate::sim::{self, Broken, NodeId, SortedMap, Step, StepKind, View};

/// What the invariants remember.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// Who was the first, and who the last, of which epoch.
    ends: SortedMap<(u32, bool), NodeId>,
    /// The requests that every client waits for.
    open: SortedMap<NodeId, Vec<Session>>,
    /// Of those that clients were told of, the one with the greatest number.
    answered: Option<(u64, Session)>,
    /// Every server's copy of the state.
    copies: SortedMap<NodeId, Seen>,
}

/// A copy of the state after the last step of its server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Seen {
    /// The number of the last request that it has seen.
    applied: u64,
    /// How many it has carried out.
    count: u64,
    /// The last request that it has seen of every lane.
    lanes: SortedMap<(NodeId, u32), u64>,
    /// Whether these are all lanes: it was handed over otherwise.
    whole: bool,
}

impl sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] =
        &["OnePrimary", "PrefixLogs", "AcknowledgedKept", "SentKept", "CarriedOutOnce"];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        match node.state {
            Some(Node::Client(client)) => return self.note_answered(view, step.node, client, report),
            Some(Node::Server(server)) => {
                self.check_ends(step.node, server, report);
                self.check_copy(step, server, node.disk.own(), report);
                check_links(view, step.node, server, report);
            }
            Some(Node::Service(_)) | None => drop(self.open.remove(&step.node)),
        }
        if let Some(from) = rewritten(step) {
            let members = members(view);
            check_logs(view, &members, step.node, from, report);
            self.check_answered(view, &members, report);
        }
    }
}

impl Monitor {
    /// An epoch has one primary; of a chain, one head and one tail.
    fn check_ends(&mut self, id: NodeId, server: &Server, report: &mut Vec<Broken>) {
        let Some(office) = &server.office else { return };
        let is_chain = server.config.scheme == Scheme::Chain;
        let ends = [(office.is_first(), false, "first"), (office.is_last() && is_chain, true, "last")];
        for (_, last, name) in ends.into_iter().filter(|it| it.0) {
            let epoch = office.epoch();
            let other = *self.ends.entry((epoch, last)).or_insert(id);
            if other != id {
                let detail = format!("nodes {} and {} are both the {name} of epoch {epoch}", other.0, id.0);
                report.push(broken("OnePrimary", detail));
            }
        }
    }

    /// A copy of the state sees every request once.
    fn check_copy(&mut self, step: &Step<'_, Node>, server: &Server, own: &Kept, report: &mut Vec<Broken>) {
        let mut another = step.kind == StepKind::Edited;
        (step.writes)(&mut |write| another |= matches!(write, Write::Log(_) | Write::Life { .. }));
        let (applied, count) = (server.applied, server.replica.count);
        let seen = self.copies.entry(step.node).or_default();
        if another || applied < seen.applied {
            *seen = Seen { applied, count, whole: applied == 0, lanes: SortedMap::new() };
            return;
        }
        let (mut new, mut unsure) = (0, 0);
        for index in seen.applied + 1..=applied {
            let Some(Session { client, lane, seq }) = own.log.get(index).map(|it| it.session) else { return };
            match seen.lanes.insert((client, lane), seq) {
                Some(last) if last >= seq => drop(seen.lanes.insert((client, lane), last)),
                None if !seen.whole => unsure += 1,
                _ => new += 1,
            }
        }
        let done = count.saturating_sub(seen.count);
        (seen.applied, seen.count) = (applied, count);
        if !(new..=new + unsure).contains(&done) {
            let detail = format!("node {} has carried out {done} requests where {new} were new", step.node.0);
            report.push(broken("CarriedOutOnce", detail));
        }
    }

    /// Takes note of what a client was told: everybody who serves has it.
    fn note_answered(
        &mut self,
        view: &View<'_, Node>,
        id: NodeId,
        client: &Client,
        report: &mut Vec<Broken>,
    ) {
        let now: Vec<Session> = client.open().collect();
        let before = self.open.insert(id, now.clone()).unwrap_or_default();
        for session in before.into_iter().filter(|it| !now.contains(it)) {
            let members = members(view);
            let logs = members.iter().filter_map(|it| kept(view, *it).map(|own| (it.node, &own.log)));
            for (node, log) in logs {
                match first_of(log, session) {
                    Some(index) if self.answered.is_none_or(|it| it.0 < index) => {
                        self.answered = Some((index, session));
                    }
                    None if log.before() == 0 && client.config.ordered => {
                        let detail = format!("node {} serves without a request that was answered", node.0);
                        report.push(broken("AcknowledgedKept", detail));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Whoever serves has what clients were told of.
    fn check_answered(&self, view: &View<'_, Node>, members: &[Member], report: &mut Vec<Broken>) {
        let Some((index, session)) = self.answered else { return };
        for member in members {
            let Some(own) = kept(view, *member) else { continue };
            let has = own.log.before() >= index || own.log.get(index).is_some_and(|it| it.session == session);
            if !has {
                let detail =
                    format!("node {} serves without request {index}, which was answered", member.node.0);
                report.push(broken("AcknowledgedKept", detail));
            }
        }
    }
}

/// The first number of a request in a log that may have it several times: most likely among the last.
fn first_of(log: &Log, session: Session) -> Option<u64> {
    let (first, last) = (log.before() + 1, log.last());
    let late = first.max(last.saturating_sub(4_096));
    let named = |index: &u64| log.get(*index).is_some_and(|it| it.session == session);
    (late..=last).find(named).or_else(|| (first..late).find(named))
}

/// From which number on a step has changed a log; greater than all if others serve than before.
fn rewritten(step: &Step<'_, Node>) -> Option<u64> {
    let mut from = None;
    (step.writes)(&mut |write| match write {
        Write::Cut(last) => from = Some(from.unwrap_or(u64::MAX).min(last + 1)),
        Write::Log(_) | Write::Extend(_) => from = Some(0),
        Write::Service(_) => from = Some(u64::MAX),
        Write::Life { .. } | Write::Promise(_) | Write::Append(_) => {}
    });
    from.or((step.kind == StepKind::Edited).then_some(0))
}

/// Those who serve.
fn members(view: &View<'_, Node>) -> Vec<Member> {
    let decided = view.nodes().filter_map(|(_, node)| match node.disk {
        Disk::Service(disk) => Some(&disk.register.decided),
        Disk::Own(_) => None,
    });
    let service = decided.max_by_key(|it| it.epoch).map(|it| it.serving.clone());
    service.unwrap_or_else(|| {
        let serves = |(node, it): (NodeId, sim::NodeView<'_, Node>)| match it.state {
            Some(Node::Server(server)) => {
                server.office.as_ref().filter(|it| it.at.is_some())?;
                Some(Member { node, incarnation: it.disk.own().incarnation })
            }
            _ => None,
        };
        view.nodes().filter_map(serves).collect()
    })
}

/// What a member has, unless that life of it is over or its disk was damaged.
fn kept<'a>(view: &View<'a, Node>, member: Member) -> Option<&'a Kept> {
    let own = (view.get)(member.node)?.disk.own();
    (own.incarnation == member.incarnation && own.since != NEVER).then_some(own)
}

/// The logs of those who serve agree as far as both go; that of `changed` was as it is only before `from`.
fn check_logs(
    view: &View<'_, Node>,
    members: &[Member],
    changed: NodeId,
    from: u64,
    report: &mut Vec<Broken>,
) {
    for (at, one) in members.iter().enumerate() {
        for other in &members[at + 1..] {
            let (Some(a), Some(b)) = (kept(view, *one), kept(view, *other)) else { continue };
            let last = a.log.last().min(b.log.last());
            let first = if [one.node, other.node].contains(&changed) { from } else { last };
            let first = first.min(last).max(a.log.before().max(b.log.before()) + 1);
            let name = |own: &Kept, index| own.log.get(index).map(|it| it.session);
            if let Some(index) = (first..=last).find(|index| name(a, *index) != name(b, *index)) {
                let (one, other) = (one.node.0, other.node.0);
                report.push(broken(
                    "PrefixLogs",
                    format!("nodes {one} and {other} have other requests {index}"),
                ));
            }
        }
    }
}

/// What a server takes for handed on is there, unless the other has promised a later epoch: it may have begun anew.
fn check_links(view: &View<'_, Node>, id: NodeId, server: &Server, report: &mut Vec<Broken>) {
    let Some(office) = &server.office else { return };
    for link in office.below.iter().filter(|it| !it.joins && server.config.scheme != Scheme::Active) {
        let Some(own) = kept(view, link.member).filter(|it| it.promise <= office.epoch()) else { continue };
        if let Some(stored) = link.stored.filter(|it| *it > own.log.last()) {
            let (other, last) = (link.member.node.0, own.log.last());
            let detail =
                format!("node {} does not keep for node {other} what is between {last} and {stored}", id.0);
            report.push(broken("SentKept", detail));
        }
    }
}

fn broken(invariant: &'static str, detail: String) -> Broken {
    Broken { invariant: invariant.into(), detail }
}
