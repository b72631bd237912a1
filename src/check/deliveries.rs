//! Checks the properties of broadcast, given each node's sequence of broadcasts and deliveries.
//!
//! The definitions are those of Cachin, Guerraoui and Rodrigues (2011), chapters 3 and 6. The run is taken as
//! finished, so a message that is still in flight counts as never delivered. The time is proportional to the
//! number of events times the number of nodes.
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of violations that are reported for one property.
pub const MAX_VIOLATIONS: usize = 100;

/// An event at a node. Messages are numbered, and each is broadcast at most once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The node broadcast the message.
    Broadcast(usize),
    /// The node delivered the message.
    Deliver(usize),
}

/// The events of a node that is not Byzantine.
#[derive(Clone, Debug)]
pub struct Log {
    /// The events, in the node's order.
    pub events: Vec<Event>,
    /// Whether the node is correct, and has not crashed for good.
    pub correct: bool,
}

/// The result for one property.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Finding {
    /// The number of cases to which the property applied.
    pub checked: u64,
    /// The first violations, each as the nodes and the messages that it involves.
    pub violations: Vec<(Vec<usize>, Vec<usize>)>,
}

impl Finding {
    fn require(&mut self, holds: bool, nodes: &[usize], messages: &[usize]) {
        self.checked += 1;
        if !holds && self.violations.len() < MAX_VIOLATIONS {
            self.violations.push((nodes.into(), messages.into()));
        }
    }
}

/// The results for all properties. The first node of a violation is the one whose deliveries are wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Every correct node delivers the broadcasts of correct nodes.
    pub validity: Finding,
    /// No node delivers a message twice.
    pub no_duplication: Finding,
    /// Every delivered message was broadcast.
    pub no_creation: Finding,
    /// Every correct node delivers the messages that a correct node delivers.
    pub agreement: Finding,
    /// Every correct node delivers the messages that any node delivers.
    pub uniform_agreement: Finding,
    /// A correct node delivers a message only after the earlier ones of its origin.
    pub fifo: Finding,
    /// A node delivers a message only after those that its origin had broadcast or delivered.
    pub causal: Finding,
    /// Two correct nodes deliver their common messages in the same order.
    pub total_order: Finding,
}

/// A node's deliveries without duplicates.
#[derive(Default)]
struct Deliveries {
    sequence: Vec<usize>,
    /// The index of each message in `sequence`.
    index: BTreeMap<usize, usize>,
}

/// A broadcast and its direct predecessors. The order of the indirect ones follows by induction.
struct Broadcast {
    origin: usize,
    /// The origin's previous broadcast.
    previous: Option<usize>,
    /// The origin's deliveries since then.
    causes: Vec<usize>,
}

/// Checks all properties. `byzantine` has the messages of Byzantine origins, whose broadcasts are unknown.
/// Returns `None` if `stop` returns `true`.
pub fn check(logs: &[Log], byzantine: &BTreeSet<usize>, stop: &dyn Fn() -> bool) -> Option<Report> {
    let (mut report, mut broadcasts) = (Report::default(), BTreeMap::new());
    let read = |(node, log)| read_log(node, log, &mut broadcasts, &mut report.no_duplication);
    let all: Vec<Deliveries> = logs.iter().enumerate().map(read).collect();
    // For each delivered message, a node that has delivered it: a correct one if possible.
    let mut witnesses = BTreeMap::new();
    for correct in [false, true] {
        for node in (0..logs.len()).rev().filter(|it| logs[*it].correct == correct) {
            witnesses.extend(all[node].sequence.iter().map(|message| (*message, node)));
        }
    }
    for (node, own) in all.iter().enumerate() {
        if stop() {
            return None;
        }
        for (at, &message) in own.sequence.iter().enumerate().filter(|it| !byzantine.contains(it.1)) {
            report.no_creation.require(broadcasts.contains_key(&message), &[node], &[message]);
            let Some(Broadcast { previous, causes, .. }) = broadcasts.get(&message) else { continue };
            let precedes = |other| own.index.get(&other).is_some_and(|it| *it < at);
            if let Some(previous) = previous.filter(|_| logs[node].correct) {
                report.fifo.require(precedes(previous), &[node], &[previous, message]);
            }
            for &cause in previous.iter().chain(causes) {
                report.causal.require(precedes(cause), &[node], &[cause, message]);
            }
        }
        if !logs[node].correct {
            continue;
        }
        for (&message, broadcast) in broadcasts.iter().filter(|it| logs[it.1.origin].correct) {
            report.validity.require(own.index.contains_key(&message), &[node, broadcast.origin], &[message]);
        }
        for (&message, &witness) in &witnesses {
            let delivered = own.index.contains_key(&message);
            report.uniform_agreement.require(delivered, &[node, witness], &[message]);
            if logs[witness].correct {
                report.agreement.require(delivered, &[node, witness], &[message]);
            }
        }
        for other in (0..node).filter(|it| logs[*it].correct) {
            let common: Vec<_> =
                all[other].sequence.iter().filter_map(|it| Some((*it, *own.index.get(it)?))).collect();
            for (first, second) in common.iter().zip(common.iter().skip(1)) {
                report.total_order.require(first.1 < second.1, &[node, other], &[first.0, second.0]);
            }
        }
    }
    Some(report)
}

/// Adds a node's broadcasts to `broadcasts`, reports its duplicates, and returns its deliveries.
fn read_log(
    node: usize,
    log: &Log,
    broadcasts: &mut BTreeMap<usize, Broadcast>,
    no_duplication: &mut Finding,
) -> Deliveries {
    let (mut own, mut previous, mut start) = (Deliveries::default(), None, 0);
    for &event in &log.events {
        match event {
            Event::Broadcast(message) => {
                let causes =
                    own.sequence[start..].iter().copied().filter(|it| Some(*it) != previous).collect();
                broadcasts.insert(message, Broadcast { origin: node, previous, causes });
                (previous, start) = (Some(message), own.sequence.len());
            }
            Event::Deliver(message) => {
                let is_first = !own.index.contains_key(&message);
                no_duplication.require(is_first, &[node], &[message]);
                if is_first {
                    own.index.insert(message, own.sequence.len());
                    own.sequence.push(message);
                }
            }
        }
    }
    own
}
