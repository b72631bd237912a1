//! Follows the steps of nodes, to find the rare ones and the responses that have become stale.
use distlab_sim::{Label, NodeId, SortedMap, Time};

use super::agenda::Agenda;
use super::target::{Role, Target};

/// The number of a link's last responses to one kind of request that can arrive again.
const KEPT_RESPONSES: usize = 6;

/// The difference of [`Incarnation::changes`] at which a node has restarted, or may be back in an earlier role.
const FULL_CHANGE: u32 = 2;

/// The probability of a power loss right after a rare step that [is exposed](Handled::is_exposed).
pub(super) const INTERRUPTED: f64 = 0.6;

type Link = (NodeId, NodeId);

/// The way in which the nodes of a system communicate.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Nodes broadcast, and change their roles.
    Elections,
    Broadcasts,
    PointToPoint,
}

/// A step in which a node has handled an input.
#[derive(Clone, Copy)]
pub(super) struct Handled {
    pub node: NodeId,
    pub has_new_role: bool,
    /// Whether its role or its term is new.
    pub has_changed: bool,
    pub has_written: bool,
    /// Whether a power loss now would leave the step half done: it has written twice, or has sent before a sync.
    pub is_exposed: bool,
    /// The time since the node last made a step with the same kinds of effects.
    gap: Time,
}

impl Handled {
    /// Returns a weight of at most 1, such that the weights of each kind of step add up to at most 1 in a `period`.
    pub fn rarity(&self, period: f64) -> f64 {
        (self.gap as f64 / period).min(1.0)
    }
}

#[derive(Clone, Default)]
struct Incarnation {
    number: u32,
    role: Role,
    /// Counts 1 for each new role, and [`FULL_CHANGE`] for each restart and each new term in the same role.
    changes: u32,
}

struct Response {
    /// The position in [`Target::messages`].
    message: usize,
    /// The changes of its receiver when it was sent.
    changes: u32,
    /// Whether it is the first since such a change. A receiver that counts from 1 again may accept only that one.
    is_first: bool,
}

pub(super) struct Observer {
    nodes: Vec<Incarnation>,
    writes: u64,
    sent: u64,
    /// The numbers of messages and of responses after the last event of any kind.
    outputs: (u64, u64),
    /// The last time of each kind of step: its node, the kind of its first message, and whether it sent, wrote and
    /// was exposed.
    last_steps: SortedMap<(NodeId, Option<Label>, [bool; 3]), Time>,
    /// Number of messages that were seen, and of those among them that were part of a broadcast.
    seen: usize,
    broadcast: usize,
    has_role_changes: bool,
    /// The kind of the last message on each link. The next one in the other direction counts as its response.
    requests: SortedMap<Link, Label>,
    /// The responses to each kind of request on a link.
    responses: SortedMap<(Link, Label), Vec<Response>>,
}

impl Observer {
    pub fn new(world: &dyn Target) -> Self {
        let incarnation =
            |node| Incarnation { number: world.incarnation(node), role: world.role(node), changes: 0 };
        Self {
            nodes: (0..world.node_count()).map(NodeId).map(incarnation).collect(),
            writes: world.metrics().writes,
            sent: world.metrics().sent,
            outputs: (world.metrics().sent, world.metrics().replies),
            last_steps: SortedMap::new(),
            seen: 0,
            broadcast: 0,
            has_role_changes: false,
            requests: SortedMap::new(),
            responses: SortedMap::new(),
        }
    }

    pub fn shape(&self) -> Shape {
        match (4 * self.broadcast > self.seen, self.has_role_changes) {
            (true, true) => Shape::Elections,
            (true, false) => Shape::Broadcasts,
            (false, _) => Shape::PointToPoint,
        }
    }

    /// Describes the last event, if it is the step of a node. Call it before [`stale_responses`](Self::stale_responses).
    pub fn observe(&mut self, world: &dyn Target, node: Option<NodeId>, now: Time) -> Option<Handled> {
        let step = node.map(|node| self.step(world, node, now));
        self.outputs = (world.metrics().sent, world.metrics().replies);
        step
    }

    fn step(&mut self, world: &dyn Target, node: NodeId, now: Time) -> Handled {
        self.nodes.resize(world.node_count() as usize, Incarnation::default());
        let (known, role, number) =
            (&mut self.nodes[node.index()], world.role(node), world.incarnation(node));
        let has_new_role = known.role.as_ref().map(|role| &role.0) != role.as_ref().map(|role| &role.0);
        let has_changed = known.role != role;
        self.has_role_changes |= has_new_role && known.role.is_some();
        let is_full = known.number != number || (has_changed && !has_new_role);
        let changes = known.changes + if is_full { FULL_CHANGE } else { has_new_role.into() };
        *known = Incarnation { number, role, changes };
        let writes = world.metrics().writes - std::mem::replace(&mut self.writes, world.metrics().writes);
        let has_sent = std::mem::replace(&mut self.sent, world.metrics().sent) != self.sent;
        let has_output = self.outputs != (world.metrics().sent, world.metrics().replies);
        let (has_written, is_exposed) = (writes > 0, (writes > 1 || has_output) && world.is_syncing(node));
        let kind = world.messages().get(self.seen).map(|message| message.kind.clone());
        let last = self.last_steps.insert((node, kind, [has_sent, has_written, is_exposed]), now);
        Handled {
            node,
            has_new_role,
            has_changed,
            has_written,
            is_exposed,
            gap: last.map_or(Time::MAX, |last| now - last),
        }
    }

    /// Returns old responses that could be taken for responses to the new messages. They are chosen with the given
    /// probability if the sender has restarted or changed its role twice since then, and otherwise rarely.
    pub fn stale_responses(
        &mut self,
        agenda: &mut Agenda,
        world: &dyn Target,
        probability: f64,
    ) -> Vec<usize> {
        let (messages, mut chosen) = (world.messages(), Vec::new());
        let is_chosen = self.seen < messages.len() && agenda.chance(probability);
        let (least_change, age) = if is_chosen {
            (if agenda.chance(0.1) { 0 } else { FULL_CHANGE }, agenda.one_of(&[0, 0, 0, 1, 2]))
        } else {
            (0, 0)
        };
        let wants_first = is_chosen && agenda.chance(0.4);
        for (position, message) in messages.iter().enumerate().skip(self.seen) {
            let (link, back) = ((message.from, message.to), (message.to, message.from));
            let changes = |node: NodeId| self.nodes.get(node.index()).map_or(0, |known| known.changes);
            if is_chosen && let Some(old) = self.responses.get(&(link, message.kind.clone())) {
                let is_stale = |old: &&Response| {
                    let sent = &messages[old.message];
                    (!sent.is_delivered || agenda.may_duplicate(sent))
                        && changes(message.from) >= old.changes + least_change
                        && (old.is_first || !wants_first)
                };
                chosen.extend(old.iter().rev().filter(is_stale).nth(age).map(|old| old.message));
            }
            if let Some(request) = self.requests.remove(&back) {
                let old = self.responses.entry((back, request)).or_default();
                if old.len() == KEPT_RESPONSES {
                    old.remove(
                        old[..KEPT_RESPONSES / 2].iter().position(|response| !response.is_first).unwrap_or(0),
                    );
                }
                let changes = changes(message.to);
                let is_first = old.last().is_none_or(|last| last.changes != changes);
                old.push(Response { message: position, changes, is_first });
            }
            self.requests.insert(link, message.kind.clone());
        }
        if let [first, second, ..] = &messages[self.seen.min(messages.len())..]
            && first.kind == second.kind
            && first.to != second.to
        {
            self.broadcast += messages.len() - self.seen;
        }
        self.seen = messages.len();
        chosen.sort_unstable();
        chosen.dedup();
        chosen
    }
}
