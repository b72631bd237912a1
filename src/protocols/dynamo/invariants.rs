//! What must hold after every step.
//!
//! | invariant | where it is from |
//! |---|---|
//! | OnlyCoveredGo | DeCandia et al. (2007), section 4.4: no version is discarded that the new one does not subsume |
//! | HintsKept | section 4.6: "once the transfer succeeds" a node may delete the object from its local store |
//! | TreesEqualStore | section 4.7: equal roots mean equal copies |
//! | NamesOnce | Preguiça et al. (2010): a dot identifies a write |
//! | AnsweredKept | section 4.5: a write is successful when W nodes have it |
//! | TombstonesKept | what is deleted does not come back |
//! | RingsMeet | section 4.5: R + W > N makes quorums meet, if they are of one N |
//!
//! A step is looked at by what it has written: that is little, however many keys there are.
use std::sync::Arc;

use distlab_components::versions::{Actor, Dot, Seen, Siblings, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, Value, View};

use super::disk::{Disk, Hint, Record, Write};
use super::message::What;
use super::server::Request;
use super::{Node, Place, Ring, Server};

/// What the invariants remember.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// What was written under which name.
    named: SortedMap<(Place, Dot), Option<Value>>,
    /// Of each key the last write that a client was told of, and on how many disks it must be.
    told: SortedMap<Place, (Dot, u32)>,
    /// The last of them that each server has told of.
    #[serde(default)]
    heard: SortedMap<NodeId, (Place, Dot, u32)>,
    /// The coordinator that issued the response in `told`, by key.
    #[serde(default)]
    coordinators: SortedMap<Place, NodeId>,
    /// What each server has kept for an owner that was away for too long.
    #[serde(default)]
    dropped: SortedMap<(Place, NodeId), Siblings>,
    /// What each server had of a key that others own now, and after how many changes it gave that away.
    #[serde(default)]
    given: SortedMap<(Place, NodeId), (u32, Siblings)>,
    /// By which rings each server goes, as how many changes are made, and how far the next one is.
    rings: SortedMap<NodeId, (u32, Option<bool>)>,
}

/// Says that an invariant does not hold for a key.
type Say<'a> = &'a mut dyn FnMut(&'static str, &Place, String);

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
        let mut say = |invariant: &'static str, place: &Place, what: String| {
            let detail = format!("node {:?}: {what} (key {:?})", step.node, &*place.key);
            report.push(Broken { invariant: invariant.into(), detail });
        };
        if step.kind == StepKind::Edited {
            self.told.clear(); // whoever changes disks by hand may lose what is on them
        }
        let is_lost = server.and_then(|it| it.view.as_ref()).is_some_and(|it| it.lost.contains(&step.node));
        let mut undone = Vec::new();
        (step.writes)(&mut |write| match (write, write.place(), step.kind) {
            // Nobody counts on what others own now, or on one who is lost.
            (Write::GiveAway(_, before), Some(place), StepKind::Handler) => {
                self.told.remove(place);
                if let Some(before) = before {
                    let gave = (made(server), before.siblings.clone());
                    self.given.insert((place.clone(), step.node), gave);
                }
            }
            (Write::GiveAway(..), ..) => {}
            (_, Some(place), StepKind::Crash) => undone.push(place.clone()),
            (_, Some(place), StepKind::Handler) if is_lost => {
                self.told.remove(place);
            }
            (Write::Hint(_, before), Some(place), StepKind::Handler) => {
                let now = node.disk.hints.get(place);
                self.check_hint(view, (step.node, server), place, (before.as_ref(), now), &mut say);
                self.check_names(step.node, place, (None, now.map(|it| &it.record)), &mut say);
            }
            (_, Some(place), StepKind::Handler) => {
                let now = node.disk.record(place);
                let before = write.before(now);
                self.check_copy(view, server, place, (before.as_ref(), now), &mut say);
                self.check_names(step.node, place, (before.as_ref(), now), &mut say);
            }
            _ => {}
        });
        for place in &undone {
            self.forget_names(view, step.node, place);
            self.forget_unsent_response(view, step.node, place);
            self.check_told(view, None, place, &mut say);
        }
        if let Some(server) = server {
            if let Some(told) = &server.told
                && self.heard.get(&step.node) != Some(told)
            {
                let (place, dot, count) = told;
                self.heard.insert(step.node, told.clone());
                self.told.insert(place.clone(), (*dot, *count));
                self.coordinators.insert(place.clone(), step.node);
                self.check_told(view, server.view.as_ref().map(|it| &*it.ring), place, &mut say);
            }
            self.check_rings(view, step.node, server, report);
        }
    }
}

impl Monitor {
    /// A version goes only when somebody who had seen it has replaced it; a whole key, when it is deleted everywhere.
    fn check_copy(
        &mut self,
        view: &View<'_, Node>,
        server: Option<&Server>,
        place: &Place,
        (before, now): (Option<&Record>, Option<&Record>),
        say: Say<'_>,
    ) {
        if server.is_some_and(|it| !it.tree_agrees(place, now)) {
            say("TreesEqualStore", place, "the Merkle tree differs from the disk".to_owned());
        }
        let Some(before) = before else { return };
        let Some(now) = now else {
            self.told.remove(place);
            // What a tombstone had replaced comes back, if it is still anywhere.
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
                say("TombstonesKept", place, what);
            }
            return;
        };
        for (old, _) in before.siblings.shared_with(&now.siblings).filter(|it| !it.1) {
            let dot = old.dot;
            let replaced = now.siblings.versions().iter().filter(|it| it.dot != dot && has(&it.seen, old));
            let is_it =
                |it: &Arc<Version>| it.dot == dot || it.request.is_some() && it.request == old.request;
            let stays = now.siblings.versions().iter().any(is_it);
            if !stays && !replaced.into_iter().any(|it| has_told(server, place, it, old)) {
                say(
                    "OnlyCoveredGo",
                    place,
                    format!("{} is gone, and no write that had seen it replaced it", shown(dot)),
                );
            }
        }
    }

    /// No two writes have one name.
    fn check_names(
        &mut self,
        node: NodeId,
        place: &Place,
        (before, now): (Option<&Record>, Option<&Record>),
        say: Say<'_>,
    ) {
        let Some(now) = now else { return };
        // A monitor that has begun in the middle of a run does not know the versions that were there before.
        let is_known = |dot| self.named.contains_key(&(place.clone(), dot));
        let own = |it: &&Arc<Version>| it.dot.actor.node == node;
        let before =
            before.filter(|it| it.siblings.versions().iter().find(own).is_some_and(|it| is_known(it.dot)));
        let before = before.map(|it| it.siblings.clone()).unwrap_or_default();
        for version in now.siblings.shared_with(&before).filter(|it| !it.1).map(|it| it.0).filter(own) {
            let named =
                self.named.entry((place.clone(), version.dot)).or_insert_with(|| version.value.clone());
            if *named != version.value {
                say("NamesOnce", place, format!("two different writes are both {}", shown(version.dot)));
            }
        }
    }

    /// A response waits for its coordinator's disk. If a crash has undone a write to the key there, the response counts only if the
    /// client has received it.
    fn forget_unsent_response(&mut self, view: &View<'_, Node>, crashed: NodeId, place: &Place) {
        let Some((name, _)) = self.told.get(place) else { return };
        let received = match (view.get)(name.actor.node).and_then(|it| it.state) {
            Some(Node::Client(client)) => client.knows_of(place, *name),
            _ => false,
        };
        if !received && self.coordinators.get(place).is_none_or(|it| *it == crashed) {
            self.told.remove(place);
        }
    }

    /// A write that a crash has undone never left its node, so its dot is free again.
    fn forget_names(&mut self, view: &View<'_, Node>, node: NodeId, place: &Place) {
        let first = Dot { actor: Actor { node, disk: 0, turn: 1 }, count: 0 };
        let names = self.named.range((place.clone(), first)..).map(|it| it.0);
        let own = names.take_while(|it| it.0 == *place && it.1.actor.node == node);
        let disks = || (view.get)(node).into_iter().chain(view.nodes().map(|it| it.1)).map(|it| it.disk);
        let free = own.filter(|it| !disks().any(|disk| has_seen(disk, place, it.1)));
        for name in free.cloned().collect::<Vec<_>>() {
            self.named.remove(&name);
        }
    }

    /// A hint goes when its owner has what it says, or has given that to whoever owns the key after a change that is news here,
    /// or has been away for too long.
    fn check_hint(
        &mut self,
        view: &View<'_, Node>,
        (id, server): (NodeId, Option<&Server>),
        place: &Place,
        (before, now): (Option<&Hint>, Option<&Hint>),
        say: Say<'_>,
    ) {
        let Some(before) = before else { return };
        for owner in before.owners.iter().filter(|it| now.is_none_or(|now| !now.owners.contains(it))) {
            let Some(node) = (view.get)(*owner) else { continue };
            let mut own = node.disk.record(place).map(|it| it.siblings.clone()).unwrap_or_default();
            let given = self.given.get(&(place.clone(), *owner)).filter(|it| it.0 > made(server));
            if let Some(all) = given.and_then(|it| own.merged(&it.1)) {
                own = all;
            }
            // It may own the key no more, and know that before others do.
            let owns = |ring: &Arc<Ring>| ring.owners(ring.part(place.hash)).contains(owner);
            let view = match node.state {
                Some(Node::Server(it)) => it.view.as_ref(),
                _ => None,
            };
            let is_over = view.is_some_and(|it| !it.writes().any(owns));
            if is_over || own.merged(&before.record.siblings).is_none() {
                continue;
            }
            self.told.remove(place);
            // That it was kept may still be on its way to who has written it.
            self.dropped.insert((place.clone(), id), before.record.siblings.clone());
            if server.is_none_or(|it| !it.lets_go(*owner, place)) {
                say("HintsKept", place, format!("it drops a hint that node {owner:?} has not received"));
            }
        }
    }

    /// What a client was told of is on as many disks as it was told, or was replaced there.
    fn check_told(&self, view: &View<'_, Node>, first: Option<&Ring>, place: &Place, say: Say<'_>) {
        let Some((dot, count)) = self.told.get(place) else { return };
        let dropped = |id: NodeId| self.dropped.get(&(place.clone(), id)).is_some_and(|it| it.has_seen(*dot));
        let has = |(id, node): &(NodeId, distlab_sim::NodeView<'_, Node>)| {
            has_seen(node.disk, place, *dot) || dropped(*id)
        };
        // The owners are looked at first, so that the cost does not depend on the size of the cluster.
        let owners = first.map_or(&[][..], |ring| ring.owners(ring.part(place.hash)));
        let owners = owners.iter().filter_map(|id| Some((*id, (view.get)(*id)?)));
        if owners.filter(has).count() >= *count as usize {
            return;
        }
        let found = view.nodes().filter(has).take(*count as usize).count();
        if found < *count as usize {
            let what =
                format!("{} was acknowledged, and is on {found} disks instead of {count}", shown(*dot));
            say("AnsweredKept", place, what);
        }
    }

    /// From whatever ring one server reads, all others write to that.
    fn check_rings(&mut self, view: &View<'_, Node>, id: NodeId, server: &Server, report: &mut Vec<Broken>) {
        let Some(own) = &server.view else { return };
        let now = (own.made, own.next.as_ref().map(|it| it.step >= 2));
        if self.rings.insert(id, now) == Some(now) {
            return;
        }
        for (other, node) in view.nodes() {
            let Some(Node::Server(Server { view: Some(theirs), .. })) = node.state else { continue };
            let newer = if own.made > theirs.made { own } else { theirs };
            let lost = |node: NodeId| own.lost.contains(&node) || theirs.lost.contains(&node);
            if !newer.ring.has(id) || !newer.ring.has(other) || lost(id) || lost(other) {
                continue; // one of them coordinates nothing
            }
            let meet = |reader: &super::members::View, writer: &super::members::View| {
                writer.writes().any(|it| it == reader.reads())
            };
            if !meet(own, theirs) || !meet(theirs, own) {
                let detail = format!("nodes {id:?} and {other:?} use rings whose quorums need not intersect");
                report.push(Broken { invariant: "RingsMeet".into(), detail });
            }
        }
    }
}

/// Describes a dot for a message.
fn shown(Dot { actor, count }: Dot) -> String {
    format!("write {count} of {} {:?}", if actor.is_client() { "client" } else { "node" }, actor.node)
}

/// How many changes of members are made, as far as a server knows.
fn made(server: Option<&Server>) -> u32 {
    server.and_then(|it| it.view.as_ref()).map_or(0, |it| it.made)
}

/// Whether a node has a version, or one whose writer had seen it.
fn has_seen(disk: &Disk, place: &Place, name: Dot) -> bool {
    disk.record(place).is_some_and(|it| it.siblings.has_seen(name))
        || disk.hints.get(place).is_some_and(|it| it.record.siblings.has_seen(name))
}

/// Whether a version is among those that somebody has seen, by either of its names.
fn has(seen: &Seen, version: &Version) -> bool {
    seen.has(version.dot) || version.request.is_some_and(|it| seen.has(it))
}

/// Whether the writer of a version had seen another one, as far as the server that names it still knows.
fn has_told(server: Option<&Server>, place: &Place, version: &Version, old: &Version) -> bool {
    let names_it = |request: &Request| {
        let is_it = |it: &Arc<Version>| it.dot == version.dot && it.request == request.ask.request();
        request.work.packet().is_some_and(|it| it.place == *place && it.siblings.versions().iter().any(is_it))
    };
    let had_not = |what: &What| what.writes() && !has(&what.seen(), old);
    !server.is_some_and(|it| it.requests.any(|_, it| names_it(it) && had_not(&it.ask.what)))
}
