//! Reads: all owners are asked, R of them are waited for, and whoever lacks something is repaired.
use super::writes::Writing;
use super::*;
use crate::dynamo::config::Repair;
use crate::dynamo::message::{Answer, Ask};

/// A read on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reading {
    /// Where the key belongs.
    pub home: Home,
    /// Who was asked.
    pub asked: Vec<NodeId>,
    /// What they have, in the order in which they answered.
    pub answers: Vec<(NodeId, Siblings)>,
    /// Whether it is answered.
    pub told: bool,
}

impl Reading {
    /// All that was found.
    fn found(&self) -> Siblings {
        let mut all = Siblings::default();
        for (_, siblings) in &self.answers {
            if let Some(more) = all.merged(siblings) {
                all = more;
            }
        }
        all
    }

    /// Returns the first node that answered after the coordinator.
    fn fastest(&self, coordinator: NodeId) -> NodeId {
        self.answers.get(1).or(self.answers.first()).map_or(coordinator, |it| it.0)
    }

    fn is_enough(&self, ask: &Ask) -> bool {
        let owners = self.home.owners();
        let primaries = self.answers.iter().filter(|it| owners.contains(&it.0)).count();
        self.answers.len() >= ask.quorum.r as usize && primaries >= ask.quorum.pr as usize
    }
}

impl Server {
    /// Coordinates a read.
    pub(super) fn read(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>) {
        let home = Home::of(self.view().reads(), &ask.place, ask.quorum.n);
        let reading = Reading { home, asked: Vec::new(), answers: Vec::new(), told: false };
        self.count += 1;
        let request = Request { asker, ask, work: Work::Read(Box::new(reading)), waits: Nodes::new() };
        self.read_from_others(cx, self.count, request);
    }

    /// Asks all that can be reached and have not been asked.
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
        self.see_if_read(cx, number, request);
    }

    pub(super) fn on_holds(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u64, siblings: Siblings) {
        let Some(request) = self.requests.get_mut(&number) else { return };
        let Request { work: Work::Read(reading), waits, ask, .. } = request else { return };
        if !waits.contains(&from) {
            return; // it came twice
        }
        waits.retain(|it| *it != from);
        reading.answers.push((from, siblings));
        if (waits.is_empty() || !reading.told && reading.is_enough(ask))
            && let Some(request) = self.requests.remove(&number)
        {
            self.see_if_read(cx, number, request);
        }
    }

    /// Answers a read when enough nodes have said what they have, and repairs copies when all have.
    fn see_if_read(&mut self, cx: &mut Cx<'_, Node>, number: u64, mut request: Request) {
        let Work::Read(reading) = &mut request.work else { return };
        let enough = reading.is_enough(&request.ask);
        if !enough && !request.waits.is_empty() {
            return self.keep(cx, number, request);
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
            return self.keep(cx, number, request);
        }
        // Nobody asks who has left what it was told long ago: it may be deleted, and forgotten.
        if self.config.repair != Repair::Off && !self.has_left(cx.id) {
            self.repair(cx, &request.ask, reading);
        }
        self.one_less(cx);
    }

    /// Answers a read once its result is on as many nodes as a write, so that no later read sees less. The read itself stays open:
    /// owners outside its quorum are repaired afterwards, or they would stay behind for good.
    fn repair_before(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>, reading: &mut Reading) {
        let (siblings, fastest) = (reading.found(), reading.fastest(cx.id));
        let have = reading.answers.iter().filter(|it| it.1 == siblings).map(|it| it.0);
        let stored: Nodes = have.collect();
        let answer = Answer::Got { siblings: siblings.clone(), fastest };
        let homes = self.homes(&ask);
        // Hints will go: only owners count here.
        if siblings.is_empty() || self.count(&ask).is_enough(&homes, &[], &stored) {
            return self.answer(cx, asker, &ask, answer);
        }
        // The write below repairs those that have answered.
        reading.answers.iter_mut().for_each(|it| it.1 = siblings.clone());
        let packet = Packet::to_store(ask.place.clone(), siblings);
        let involved = self.involved(cx.id, &homes);
        let stands = involved.stands.iter().copied().filter(|it| stored.contains(&it.0)).collect();
        let (copies, answer) = (stored.clone(), Some(answer));
        let writing = Writing { packet, homes, copies, stands, stored, answer };
        self.begin_writing(cx, asker, ask, writing, involved);
    }

    /// Sends those owners what they lack who have answered.
    fn repair(&mut self, cx: &mut Cx<'_, Node>, ask: &Ask, reading: &Reading) {
        let packet = Packet::to_store(ask.place.clone(), reading.found());
        let owners = reading.home.owners();
        for (node, siblings) in reading.answers.iter().filter(|it| owners.contains(&it.0)) {
            if siblings.merged(&packet.siblings).is_none() {
                continue;
            }
            cx.remark("read repair", node.0.into());
            if *node == cx.id {
                self.store(cx, &packet);
            } else {
                cx.send(*node, Msg::Store { request: 0, packet: packet.clone(), copy: true, hints: None });
            }
        }
    }
}
