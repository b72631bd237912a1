//! Service times: each node handles its inputs one at a time, and the duration depends on the node and the
//! kind of input.
use distlab_data::{Deserialize, Serialize};

use super::port::is_out_of_band;
use super::queue::Moment;
use crate::error::Error;
use crate::interface::joining::PartId;
use crate::machine::backlog::{Job, Slowdown};
use crate::machine::inbox::Letter;
use crate::machine::node::Machine;
use crate::network::transfer::{Transfer, Transit};
use crate::random::distribution::Distribution;
use crate::values::label::label;
use crate::world::{Core, World};
use crate::{Input, NodeId, Protocol, Time};

/// The number of further entries in a batch that cost as much as a message. docs/guide/simulator.md gives the source.
const ENTRIES_PER_MESSAGE: u64 = 10;

/// A rule that sets the service time of matching inputs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// The node that the rule applies to, or `None` for all nodes.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// The kind of message or request that the rule applies to, or `None` for all kinds.
    #[serde(default)]
    pub kind: Option<String>,
    /// The distribution of the service time.
    pub takes: Distribution,
}

impl Service {
    /// Returns `None` if the rule does not match. Otherwise returns its specificity: 3 points if it names a
    /// node, plus 2 if it names the kind, or 1 if it names the [parent kind](Protocol::parent_kind).
    #[inline]
    fn specificity(&self, node: NodeId, kind: &str, parent: Option<&str>) -> Option<u8> {
        let points = match self.kind.as_deref() {
            None => 0,
            Some(named) if named == kind => 2,
            named if named == parent => 1,
            Some(_) => return None,
        };
        self.node.map_or(Some(points), |named| (named == node).then_some(points + 3))
    }
}

impl<P: Protocol> World<P> {
    /// Adds a service-time rule, replacing one with the same node and kind. The most specific matching rule
    /// applies: node and kind, then node, then kind, then the default.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Parameter`] if a parameter is
    /// invalid.
    pub fn set_service(&mut self, service: Service) -> Result<(), Error> {
        self.set_service_in(None, service)
    }

    /// Like [`set_service`](Self::set_service), but in a joined world the rule may be for one part only.
    #[doc(hidden)]
    pub fn set_service_in(&mut self, part: Option<PartId>, service: Service) -> Result<(), Error> {
        service.node.map_or(Ok(()), |node| self.check_node(node))?;
        service.takes.check().map_err(|it| it.within("service"))?;
        let only = part.or_else(|| self.part_of(service.node?));
        service.kind.as_deref().map_or(Ok(()), |kind| self.check_input_kind(only, kind))?;
        let add = |rules: &mut Vec<Service>| {
            rules.retain(|rule| (rule.node, &rule.kind) != (service.node, &service.kind));
            rules.push(service.clone());
        };
        match (self.core.joined_mut(), only) {
            (None, _) => add(&mut self.services),
            (Some(joined), Some(part)) => add(&mut joined.parts[part as usize].services),
            (Some(joined), None) => joined.parts.iter_mut().for_each(|part| add(&mut part.services)),
        }
        Ok(())
    }

    /// Gives a node an instant disk, and only the service times of rules that name it. Its interface is unlimited,
    /// unless it `is_limited` as those of other nodes are.
    #[doc(hidden)]
    pub fn set_free(&mut self, node: NodeId, is_limited: bool) {
        for (flags, flag) in [(&mut self.core.free, true), (&mut self.core.limited, is_limited)] {
            flags.resize(flags.len().max(node.index() + 1), false);
            flags[node.index()] = flag;
        }
    }

    /// Returns `true` if a node may have a service time or a backlog.
    #[inline(always)]
    pub(super) fn may_wait(&self, id: NodeId) -> bool {
        let processor = &self.nodes[id.index()].machine.processor;
        (self.service.is_some() && !self.core.is_free(id))
            || !self.core.rules_of(id, &self.services).is_empty()
            || processor.extra > 0
            || processor.free_at > self.core.now
    }

    /// Queues an input that has come by an event for the node's processor, or handles it immediately if there is no
    /// service time or backlog. For a message, `lasted` is the time from its first byte to its last.
    #[inline(always)] // most such nodes have no service time, and a call would copy the input
    pub(super) fn serve(&mut self, id: NodeId, input: Input<P>, lasted: Time) -> Result<(), Error> {
        if self.may_wait(id)
            && let Some(service) = self.service_if_waiting(id, &input)
        {
            self.queue_input(id, input, lasted, service);
            return Ok(());
        }
        self.core.lasted = lasted;
        self.dispatch(id, input)
    }

    /// Draws the service time of an input, as [`draw_service`] does. Returns `None` if the input need not wait.
    #[inline(never)]
    fn service_if_waiting(&mut self, id: NodeId, input: &Input<P>) -> Option<(Time, Time)> {
        if matches!(input, Input::Message(_, msg) if is_out_of_band::<P>(msg)) {
            return None;
        }
        let machine = &mut self.nodes[id.index()].machine;
        let service @ (_, duration) =
            draw_service(&self.core, (&self.service, &self.services), (id, machine), input);
        ((duration > 0 || machine.processor.free_at > self.core.now) && !machine.remote).then_some(service)
    }

    #[inline(never)]
    fn queue_input(&mut self, id: NodeId, input: Input<P>, lasted: Time, service: (Time, Time)) {
        let (now, number) = (self.core.now, self.core.queue.number());
        if self.core.records_steps() {
            self.core.note_requeued(number);
        }
        let passing = Transfer { first: now.saturating_sub(lasted), last: now };
        let transit = Transit { digest: self.core.digest.take(), ..Transit::arrived(id, id, 0, passing) };
        let slot = self.core.inboxes.letters.add(Letter { input, transit, transfer: 0 });
        self.core.inboxes.cover(id.index() + 1);
        self.add_job(id, (now, number), slot, service);
        self.plan_alarm(id);
    }

    /// Queues a letter that has arrived at this moment for the node's processor.
    #[inline(always)] // a part of `admit`
    pub(super) fn serve_letter(&mut self, id: NodeId, arrival: Moment, slot: u32) {
        let (machine, input) =
            (&mut self.nodes[id.index()].machine, &self.core.inboxes.letters.get(slot).input);
        let service = draw_service(&self.core, (&self.service, &self.services), (id, machine), input);
        let service = if machine.remote { (0, 0) } else { service };
        self.add_job(id, arrival, slot, service);
    }

    #[inline(always)]
    fn add_job(&mut self, id: NodeId, (at, number): Moment, slot: u32, (work, duration): (Time, Time)) {
        let processor = &mut self.nodes[id.index()].machine.processor;
        let end = processor.free_at.max(at).saturating_add(duration);
        (processor.free_at, processor.accepted) = (end, processor.accepted.wrapping_add(duration));
        self.core.node_load.levels(id, at).in_processor += 1;
        self.core.inboxes.of_nodes[id.index()].jobs.push_back((Job { number, work, end }, slot));
        if self.core.joined().is_some() && end > at {
            self.log_letter(id, slot);
        }
    }

    #[inline(never)]
    fn log_letter(&mut self, id: NodeId, slot: u32) {
        let letters = std::mem::take(&mut self.core.inboxes.letters);
        self.log_wait(id, &letters.get(slot).input);
        self.core.inboxes.letters = letters;
    }

    /// Returns a time that no service of a node is shorter than.
    pub(super) fn shortest_service(&self, id: NodeId) -> Time {
        let is_free = self.core.is_free(id);
        let applies = |rule: &&Service| rule.node.map_or(!is_free, |named| named == id);
        let rules = self.core.rules_of(id, &self.services).iter().filter(applies);
        let default = self.service.as_ref().filter(|_| !is_free).map_or(0, Distribution::lower_bound);
        let default = rules.clone().all(|rule| rule.kind.is_some()).then_some(default);
        let work = rules.map(|rule| rule.takes.lower_bound()).chain(default).min();
        self.nodes[id.index()].machine.processor.slowdown().duration(work.unwrap_or(0))
    }

    /// Changes the speed of a node's processor, also for the inputs in its queue.
    pub(crate) fn slow_processor(&mut self, node: NodeId, mut new: Slowdown) {
        let has_workers = self.nodes[node.index()].spawned.has_workers();
        let processor = &mut self.nodes[node.index()].machine.processor;
        processor.extra_work = if has_workers { std::mem::take(&mut new.extra) } else { 0 };
        let old = processor.slowdown();
        (processor.factor, processor.extra) = (new.factor, new.extra);
        let Some(inbox) = self.core.inboxes.of_nodes.get_mut(node.index()) else { return };
        let ends = new.replace(old, inbox.jobs.iter_mut().map(|(job, _)| job), self.core.now);
        processor.free_at = ends.values().max().copied().unwrap_or(processor.free_at);
        self.plan_alarm(node);
    }

    /// Discards the inputs in the queue of a processor, after a crash.
    pub(crate) fn clear_processor(&mut self, node: NodeId) {
        let Core { inboxes, trace, .. } = &mut self.core;
        let Some(inbox) = inboxes.of_nodes.get_mut(node.index()) else { return };
        for (job, slot) in inbox.jobs.drain(..) {
            inboxes.letters.take(slot);
            trace.steps.take_origin(job.number);
        }
    }
}

/// Draws the service time of an input from the world's default and rules: at full speed, and at the node's speed.
#[inline(always)]
fn draw_service<P: Protocol>(
    core: &Core<P>,
    (default, rules): (&Option<Distribution>, &[Service]),
    (id, machine): (NodeId, &mut Machine<P>),
    input: &Input<P>,
) -> (Time, Time) {
    let (rules, is_free) = (core.rules_of(id, rules), core.is_free(id));
    let best_match = if rules.is_empty() { None } else { best_match(rules, (id, is_free), input) };
    let service = best_match.or(default.as_ref().filter(|_| !is_free));
    let work = service.map_or(0, |service| with_entries(service.sample(&mut machine.processor.rng), input));
    (work, machine.processor.slowdown().duration(work))
}

impl<P: Protocol> Core<P> {
    #[inline(always)]
    pub(crate) fn is_free(&self, node: NodeId) -> bool {
        self.free.get(node.index()).is_some_and(|is_free| *is_free)
    }

    /// Returns the rules that may apply to a node: those of its part or of the world. A guest has none.
    #[inline(always)]
    fn rules_of<'a>(&'a self, node: NodeId, of_world: &'a [Service]) -> &'a [Service] {
        match self.joined() {
            None => of_world,
            Some(joined) if self.links.host(node) == node => &joined.part_of(node).services,
            Some(_) => &[],
        }
    }
}

/// Returns the service time of an input, if that of a message with at most one entry is `work`.
#[inline(always)]
fn with_entries<P: Protocol>(work: Time, input: &Input<P>) -> Time {
    let Input::Message(_, msg) = input else { return work };
    match P::entries(msg) as u64 {
        0 | 1 => work,
        entries => work.saturating_add(work.saturating_mul(entries - 1) / ENTRIES_PER_MESSAGE),
    }
}

#[inline(never)]
fn best_match<'a, P: Protocol>(
    services: &'a [Service],
    (node, is_free): (NodeId, bool),
    input: &Input<P>,
) -> Option<&'a Distribution> {
    let (kind, parent) = match input {
        _ if services.iter().all(|rule| rule.kind.is_none()) => ("", None),
        Input::Message(_, msg) => (label(msg), P::parent_kind(msg)),
        Input::Call(_, call) => (label(call), None),
        _ => ("", None),
    };
    let (mut best, mut most) = (None, 0);
    for rule in services {
        if (!is_free || rule.node.is_some())
            && let Some(points) = rule.specificity(node, kind, parent)
            && points >= most
        {
            (best, most) = (Some(&rule.takes), points);
        }
    }
    best
}
