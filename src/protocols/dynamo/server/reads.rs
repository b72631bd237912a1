//! Reads: the coordinator queries all owners, waits for R responses, and repairs stale replicas.
use smallvec::SmallVec;

use super::writes::PendingWrite;
use super::*;
use crate::dynamo::config::Repair;
use crate::dynamo::message::{Answer, ClientRequest};

/// A read that the server coordinates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PendingRead {
    /// The placement of the key.
    pub home: Placement,
    /// The nodes that have been queried.
    pub asked: Nodes,
    /// The responses, in order of arrival.
    pub answers: SmallVec<[(NodeId, Siblings); 3]>,
    /// Whether the read has produced its result for the client.
    pub told: bool,
}

impl PendingRead {
    /// Returns the merged versions of all responses.
    fn found(&self) -> Siblings {
        let mut all = Siblings::default();
        for (_, siblings) in &self.answers {
            if let Some(more) = all.merged(siblings) {
                all = more;
            }
        }
        all
    }

    /// Returns the node whose response arrived first, skipping the first entry of `answers`, which is
    /// normally the coordinator's own.
    fn fastest(&self, coordinator: NodeId) -> NodeId {
        self.answers.get(1).or(self.answers.first()).map_or(coordinator, |it| it.0)
    }

    fn is_enough(&self, ask: &ClientRequest) -> bool {
        let owners = self.home.owners();
        let primaries = self.answers.iter().filter(|it| owners.contains(&it.0)).count();
        self.answers.len() >= ask.quorum.r as usize && primaries >= ask.quorum.pr as usize
    }
}

impl Server {
    /// Coordinates a read.
    pub(super) fn read(&mut self, cx: &mut Cx<'_, Node>, asker: Requester, ask: Arc<ClientRequest>) {
        let home = Placement::of(self.view().reads(), &ask.place, ask.quorum.n);
        let reading = PendingRead { home, asked: Nodes::new(), answers: SmallVec::new(), told: false };
        self.count += 1;
        let request = Request { asker, ask, work: Work::Read(Box::new(reading)), waits: Nodes::new() };
        self.read_from_others(cx, self.count, request);
    }

    /// Queries the reachable owners and substitutes that have not been queried yet.
    pub(super) fn read_from_others(&mut self, cx: &mut Cx<'_, Node>, number: u64, mut request: Request) {
        let Work::Read(reading) = &mut request.work else { return };
        let mut involved = self.involved(cx.id, std::slice::from_ref(&reading.home));
        if !self.config.sloppy {
            involved.stands.clear();
        }
        for &node in involved.all().iter() {
            if reading.asked.contains(&node) {
                continue;
            }
            reading.asked.push(node);
            if node == cx.id {
                reading.answers.push((node, held(cx.disk(), &request.ask.place)));
            } else {
                cx.send(node, Msg::Read { request: number, place: request.ask.place.clone() });
                request.waits.push(node);
            }
        }
        self.advance_read(cx, number, request);
    }

    pub(super) fn on_read_response(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        number: u64,
        siblings: Siblings,
    ) {
        let Some(request) = self.requests.get_mut(&number) else { return };
        let Request { work: Work::Read(reading), waits, ask, .. } = request else { return };
        if !waits.contains(&from) {
            return; // a duplicate
        }
        waits.retain(|it| *it != from);
        reading.answers.push((from, siblings));
        if (waits.is_empty() || !reading.told && reading.is_enough(ask))
            && let Some(request) = self.requests.remove(&number)
        {
            self.advance_read(cx, number, request);
        }
    }

    /// Responds to the client once the quorum is reached, and starts read repair once all nodes have
    /// responded.
    fn advance_read(&mut self, cx: &mut Cx<'_, Node>, number: u64, mut request: Request) {
        let Work::Read(reading) = &mut request.work else { return };
        let enough = reading.is_enough(&request.ask);
        if !enough && !request.waits.is_empty() {
            return self.await_responses(cx, number, request);
        }
        if !reading.told {
            reading.told = true;
            if enough && self.config.repair == Repair::Before {
                self.repair_before(cx, request.asker, request.ask.clone(), reading);
            } else {
                let reached = reading.answers.len() as u32;
                let answer = match enough {
                    true => Answer::Got { siblings: reading.found(), fastest: reading.fastest(cx.id) },
                    false => Answer::Unavailable { reached, spread: false },
                };
                self.answer(cx, request.asker, &request.ask, answer);
            }
        }
        if !request.waits.is_empty() {
            return self.await_responses(cx, number, request);
        }
        // A node that has left must not repair. Tombstone removal no longer consults it, so it could
        // resurrect deleted values.
        if self.config.repair != Repair::Off && !self.has_left(cx.id) {
            self.repair(cx, &request.ask, reading);
        }
        self.on_request_finished(cx);
    }

    /// Responds to a read once its result is on a write quorum, so that no later read returns older data. The
    /// read stays open, so that owners outside its quorum are repaired afterwards.
    fn repair_before(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asker: Requester,
        ask: Arc<ClientRequest>,
        reading: &mut PendingRead,
    ) {
        let (siblings, fastest) = (reading.found(), reading.fastest(cx.id));
        let have = reading.answers.iter().filter(|it| it.1 == siblings).map(|it| it.0);
        let stored: Nodes = have.collect();
        let answer = Answer::Got { siblings: siblings.clone(), fastest };
        let homes = self.homes(&ask);
        // Hints are temporary, so only owners count here.
        if siblings.is_empty() || self.quorum_rule(&ask).is_enough(&homes, &[], &stored) {
            return self.answer(cx, asker, &ask, answer);
        }
        // The write below repairs the nodes that have responded.
        reading.answers.iter_mut().for_each(|it| it.1 = siblings.clone());
        let packet = Packet::to_store(ask.place.clone(), siblings);
        let involved = self.involved(cx.id, &homes);
        let stands = involved.stands.iter().copied().filter(|it| stored.contains(&it.0)).collect();
        let (copies, answer) = (stored.clone(), Some(answer));
        let writing = PendingWrite { packet, homes, copies, stands, stored, answer };
        self.start_write(cx, asker, ask, writing, involved);
    }

    /// Sends the merged versions to each owner whose response was stale.
    fn repair(&mut self, cx: &mut Cx<'_, Node>, ask: &ClientRequest, reading: &PendingRead) {
        let (found, owners) = (reading.found(), reading.home.owners());
        for (node, siblings) in reading.answers.iter().filter(|it| owners.contains(&it.0)) {
            if siblings.merged(&found).is_none() {
                continue;
            }
            cx.remark("read repair", node.0.into());
            let packet = Packet::to_store(ask.place.clone(), found.clone());
            if *node == cx.id {
                self.store(cx, &packet);
            } else {
                cx.send(*node, Msg::Store { request: 0, packet, copy: true, hints: None });
            }
        }
    }
}
