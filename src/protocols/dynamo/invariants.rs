//! The monitor that checks Dynamo's invariants after every step.
//!
//! | invariant | source |
//! |---|---|
//! | OnlyCoveredGo | DeCandia et al. (2007), section 4.4: no version is discarded that the new one does not subsume |
//! | HintsKept | section 4.6: "once the transfer succeeds" a node may delete the object from its local store |
//! | TreesEqualStore | section 4.7: equal roots mean equal replicas |
//! | NamesOnce | Preguiça et al. (2010): a dot identifies a write |
//! | AnsweredKept | section 4.5: a write is successful when W nodes have it |
//! | TombstonesKept | deleted values must not be resurrected |
//! | RingsMeet | section 4.5: R + W > N makes quorums intersect only if they are drawn from the same N nodes |
//!
//! The monitor examines only the keys that a step has written, so its cost does not depend on the number of
//! keys.
use std::sync::Arc;

use distlab_components::versions::{Actor, Dot, DotSet, Siblings, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, Value, View};

use super::disk::{Disk, Hint, Record, Write};
use super::message::RequestKind;
use super::server::Request;
use super::{Node, Ring, RingKey, Server};

/// Checks Dynamo's invariants. Its fields hold the history that the checks need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The value that was written under each key and dot.
    named: SortedMap<(RingKey, Dot), Option<Value>>,
    /// For each key, the last acknowledged write and the number of disks on which it must be.
    told: SortedMap<RingKey, (Dot, u32)>,
    /// For each server, the last write that it has acknowledged.
    #[serde(default)]
    heard: SortedMap<NodeId, (RingKey, Dot, u32)>,
    /// The coordinator that issued the response in `told`, by key.
    #[serde(default)]
    coordinators: SortedMap<RingKey, NodeId>,
    /// The hints that each server has dropped without delivering them.
    #[serde(default)]
    dropped: SortedMap<(RingKey, NodeId), Siblings>,
    /// The versions that each server dropped when it lost ownership of a key, with its number of completed
    /// membership changes.
    #[serde(default)]
    given: SortedMap<(RingKey, NodeId), (u32, Siblings)>,
    /// For each server, its number of completed membership changes and, during a change, whether it reads
    /// from the new ring.
    rings: SortedMap<NodeId, (u32, Option<bool>)>,
}

/// A callback that reports a violated invariant for a key.
type Report<'a> = &'a mut dyn FnMut(&'static str, &RingKey, String);

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "OnlyCoveredGo",
        "HintsKept",
        "TreesEqualStore",
        "NamesOnce",
        "AnsweredKept",
        "TombstonesKept",
        "RingsMeet",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        let server = match node.state {
            Some(Node::Client(_)) => return,
            Some(Node::Server(server)) => Some(server),
            None => None,
        };
        let mut violation = |invariant: &'static str, place: &RingKey, what: String| {
            let detail = format!("node {:?}: {what} (key {:?})", step.node, &*place.key);
            report.push(Broken { invariant: invariant.into(), detail });
        };
        if step.kind == StepKind::Edited {
            self.told.clear(); // a manual edit of a disk may legitimately lose data
        }
        let is_lost = server.and_then(|it| it.view.as_ref()).is_some_and(|it| it.lost.contains(&step.node));
        let mut undone = Vec::new();
        (step.writes)(&mut |write| match (write, write.place(), step.kind) {
            // Stop tracking writes to keys that have moved to other owners, or that are on a lost node.
            (Write::GiveAway(_, before), Some(place), StepKind::Handler) => {
                self.told.remove(place);
                if let Some(before) = before {
                    let dropped = (completed_changes(server), before.siblings.clone());
                    self.given.insert((place.clone(), step.node), dropped);
                }
            }
            (Write::GiveAway(..), ..) => {}
            (_, Some(place), StepKind::Crash) => undone.push(place.clone()),
            (_, Some(place), StepKind::Handler) if is_lost => {
                self.told.remove(place);
            }
            (Write::Hint(_, before), Some(place), StepKind::Handler) => {
                let now = node.disk.hints.get(place);
                self.check_hint(view, (step.node, server), place, (before.as_ref(), now), &mut violation);
                self.check_dots(step.node, place, (None, now.map(|it| &it.record)), &mut violation);
            }
            (_, Some(place), StepKind::Handler) => {
                let now = node.disk.record(place);
                let before = write.before(now);
                self.check_replica(view, server, place, (before.as_ref(), now), &mut violation);
                self.check_dots(step.node, place, (before.as_ref(), now), &mut violation);
            }
            _ => {}
        });
        for place in &undone {
            self.release_dots(view, step.node, place);
            self.forget_unsent_response(view, step.node, place);
            self.check_acknowledged(view, None, place, &mut violation);
        }
        if let Some(server) = server {
            if let Some(told) = &server.told
                && self.heard.get(&step.node) != Some(told)
            {
                let (place, dot, count) = told;
                self.heard.insert(step.node, told.clone());
                self.told.insert(place.clone(), (*dot, *count));
                self.coordinators.insert(place.clone(), step.node);
                self.check_acknowledged(
                    view,
                    server.view.as_ref().map(|it| &*it.ring),
                    place,
                    &mut violation,
                );
            }
            self.check_rings(view, step.node, server, report);
        }
    }
}

impl Monitor {
    /// Checks a change to a replica: the Merkle tree matches, dropped versions are superseded, and a removed
    /// tombstone leaves no older version on any member.
    fn check_replica(
        &mut self,
        view: &View<'_, Node>,
        server: Option<&Server>,
        place: &RingKey,
        (before, now): (Option<&Record>, Option<&Record>),
        violation: Report<'_>,
    ) {
        if server.is_some_and(|it| !it.tree_agrees(place, now)) {
            violation("TreesEqualStore", place, "the Merkle tree differs from the disk".to_owned());
        }
        let Some(before) = before else { return };
        let Some(now) = now else {
            self.told.remove(place);
            // A version that the tombstone replaced would be resurrected if any node still had it.
            let dead = before.siblings.versions();
            let is_old = |it: &Record| {
                it.siblings.versions().iter().any(|old| dead.iter().any(|it| has(&it.seen, old)))
            };
            let older = |disk: &Disk| {
                disk.record(place).is_some_and(is_old)
                    || disk.hints.get(place).is_some_and(|it| is_old(&it.record))
            };
            let ring = server.and_then(|it| it.view.as_ref()).map(|it| &it.ring);
            let mut members = view.nodes().filter(|(id, _)| ring.is_none_or(|it| it.has(*id)));
            if let Some((other, _)) = members.find(|(_, node)| older(node.disk)) {
                let what = format!("it drops a tombstone while node {other:?} still has an older version");
                violation("TombstonesKept", place, what);
            }
            return;
        };
        for (old, _) in before.siblings.shared_with(&now.siblings).filter(|it| !it.1) {
            let dot = old.dot;
            let replaced = now.siblings.versions().iter().filter(|it| it.dot != dot && has(&it.seen, old));
            let is_same =
                |it: &Arc<Version>| it.dot == dot || it.request.is_some() && it.request == old.request;
            let stays = now.siblings.versions().iter().any(is_same);
            if !stays && !replaced.into_iter().any(|it| client_had_seen(server, place, it, old)) {
                violation(
                    "OnlyCoveredGo",
                    place,
                    format!("{} is gone, and no write that had seen it replaced it", format_dot(dot)),
                );
            }
        }
    }

    /// Checks that no two writes have the same dot.
    fn check_dots(
        &mut self,
        node: NodeId,
        place: &RingKey,
        (before, now): (Option<&Record>, Option<&Record>),
        violation: Report<'_>,
    ) {
        let Some(now) = now else { return };
        // A monitor that was started in the middle of a run has not recorded the earlier versions.
        let is_known = |dot| self.named.contains_key(&(place.clone(), dot));
        let own = |it: &&Arc<Version>| it.dot.actor.node == node;
        let before =
            before.filter(|it| it.siblings.versions().iter().find(own).is_some_and(|it| is_known(it.dot)));
        let before = before.map(|it| it.siblings.clone()).unwrap_or_default();
        for version in now.siblings.shared_with(&before).filter(|it| !it.1).map(|it| it.0).filter(own) {
            let named =
                self.named.entry((place.clone(), version.dot)).or_insert_with(|| version.value.clone());
            if *named != version.value {
                violation(
                    "NamesOnce",
                    place,
                    format!("two different writes are both {}", format_dot(version.dot)),
                );
            }
        }
    }

    /// Stops tracking an acknowledgement that a crash may have kept from being sent. A response leaves only
    /// after its coordinator's disk has synced, so if a crash undid a write to the key there, the response
    /// counts only if the client has received it.
    fn forget_unsent_response(&mut self, view: &View<'_, Node>, crashed: NodeId, place: &RingKey) {
        let Some((name, _)) = self.told.get(place) else { return };
        let received = match (view.get)(name.actor.node).and_then(|it| it.state) {
            Some(Node::Client(client)) => client.knows_of(place, *name),
            _ => false,
        };
        if !received && self.coordinators.get(place).is_none_or(|it| *it == crashed) {
            self.told.remove(place);
        }
    }

    /// Frees the dots of writes that a crash has undone. Such a write never left its node, so its dot may be
    /// reissued.
    fn release_dots(&mut self, view: &View<'_, Node>, node: NodeId, place: &RingKey) {
        let first = Dot { actor: Actor { node, disk: 0, turn: 1 }, count: 0 };
        let names = self.named.range((place.clone(), first)..).map(|it| it.0);
        let own = names.take_while(|it| it.0 == *place && it.1.actor.node == node);
        let disks = || (view.get)(node).into_iter().chain(view.nodes().map(|it| it.1)).map(|it| it.disk);
        let free = own.filter(|it| !disks().any(|disk| has_seen(disk, place, it.1)));
        for name in free.cloned().collect::<Vec<_>>() {
            self.named.remove(&name);
        }
    }

    /// Checks that a hint is dropped only if its owner has the data, has passed it to the new owners in a
    /// membership change that this server has not seen yet, or has exceeded the hint window.
    fn check_hint(
        &mut self,
        view: &View<'_, Node>,
        (id, server): (NodeId, Option<&Server>),
        place: &RingKey,
        (before, now): (Option<&Hint>, Option<&Hint>),
        violation: Report<'_>,
    ) {
        let Some(before) = before else { return };
        for owner in before.owners.iter().filter(|it| now.is_none_or(|now| !now.owners.contains(it))) {
            let Some(node) = (view.get)(*owner) else { continue };
            let mut own = node.disk.record(place).map(|it| it.siblings.clone()).unwrap_or_default();
            let given =
                self.given.get(&(place.clone(), *owner)).filter(|it| it.0 > completed_changes(server));
            if let Some(all) = given.and_then(|it| own.merged(&it.1)) {
                own = all;
            }
            // The owner may have lost ownership of the key, and may learn that before other nodes do.
            let owns = |ring: &Arc<Ring>| ring.owners(ring.part(place.hash)).contains(owner);
            let view = match node.state {
                Some(Node::Server(it)) => it.view.as_ref(),
                _ => None,
            };
            let is_former_owner = view.is_some_and(|it| !it.writes().any(owns));
            if is_former_owner || own.merged(&before.record.siblings).is_none() {
                continue;
            }
            self.told.remove(place);
            // The acknowledgement of the hint may still be in flight to the coordinator.
            self.dropped.insert((place.clone(), id), before.record.siblings.clone());
            if server.is_none_or(|it| !it.may_drop_hint(*owner, place)) {
                violation(
                    "HintsKept",
                    place,
                    format!("it drops a hint that node {owner:?} has not received"),
                );
            }
        }
    }

    /// Checks that the last acknowledged write of a key, or a version that supersedes it, is on enough disks.
    fn check_acknowledged(
        &self,
        view: &View<'_, Node>,
        first: Option<&Ring>,
        place: &RingKey,
        violation: Report<'_>,
    ) {
        let Some((dot, count)) = self.told.get(place) else { return };
        let dropped = |id: NodeId| self.dropped.get(&(place.clone(), id)).is_some_and(|it| it.has_seen(*dot));
        let has = |(id, node): &(NodeId, distlab_sim::NodeView<'_, Node>)| {
            has_seen(node.disk, place, *dot) || dropped(*id)
        };
        // Check the owners first, so that the usual cost does not depend on the size of the cluster.
        let owners = first.map_or(&[][..], |ring| ring.owners(ring.part(place.hash)));
        let owners = owners.iter().filter_map(|id| Some((*id, (view.get)(*id)?)));
        if owners.filter(has).count() >= *count as usize {
            return;
        }
        let found = view.nodes().filter(has).take(*count as usize).count();
        if found < *count as usize {
            let what =
                format!("{} was acknowledged, and is on {found} disks instead of {count}", format_dot(*dot));
            violation("AnsweredKept", place, what);
        }
    }

    /// Checks that this server and every other one each write to the ring that the other reads from.
    fn check_rings(&mut self, view: &View<'_, Node>, id: NodeId, server: &Server, report: &mut Vec<Broken>) {
        let Some(own) = &server.view else { return };
        let now = (own.made, own.next.as_ref().map(|it| it.step >= 2));
        if self.rings.insert(id, now) == Some(now) {
            return;
        }
        for (other, node) in view.nodes() {
            let Some(Node::Server(Server { view: Some(other_view), .. })) = node.state else { continue };
            let newer = if own.made > other_view.made { own } else { other_view };
            let lost = |node: NodeId| own.lost.contains(&node) || other_view.lost.contains(&node);
            if !newer.ring.has(id) || !newer.ring.has(other) || lost(id) || lost(other) {
                continue; // one of the two coordinates no requests
            }
            let meet = |reader: &super::members::View, writer: &super::members::View| {
                writer.writes().any(|it| it == reader.reads())
            };
            if !meet(own, other_view) || !meet(other_view, own) {
                let detail = format!("nodes {id:?} and {other:?} use rings whose quorums need not intersect");
                report.push(Broken { invariant: "RingsMeet".into(), detail });
            }
        }
    }
}

/// Formats a dot for a violation message.
fn format_dot(Dot { actor, count }: Dot) -> String {
    format!("write {count} of {} {:?}", if actor.is_client() { "client" } else { "node" }, actor.node)
}

/// Returns the number of completed membership changes in a server's view.
fn completed_changes(server: Option<&Server>) -> u32 {
    server.and_then(|it| it.view.as_ref()).map_or(0, |it| it.made)
}

/// Returns `true` if the disk has the write `name`, or a version whose writer had seen it.
fn has_seen(disk: &Disk, place: &RingKey, name: Dot) -> bool {
    disk.record(place).is_some_and(|it| it.siblings.has_seen(name))
        || disk.hints.get(place).is_some_and(|it| it.record.siblings.has_seen(name))
}

/// Returns `true` if `seen` contains the dot or the request ID of `version`.
fn has(seen: &DotSet, version: &Version) -> bool {
    seen.has(version.dot) || version.request.is_some_and(|it| seen.has(it))
}

/// Returns `false` if `server` is still coordinating the request that created `version`, and the client's
/// context in that request does not contain `old`.
fn client_had_seen(server: Option<&Server>, place: &RingKey, version: &Version, old: &Version) -> bool {
    let created_version = |request: &Request| {
        let is_same = |it: &Arc<Version>| it.dot == version.dot && it.request == request.ask.request();
        request
            .work
            .packet()
            .is_some_and(|it| it.place == *place && it.siblings.versions().iter().any(is_same))
    };
    let lacks_old = |what: &RequestKind| what.writes() && !has(&what.seen(), old);
    !server.is_some_and(|it| it.requests.any(|_, it| created_version(it) && lacks_old(&it.ask.what)))
}
