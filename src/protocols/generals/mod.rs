//! The Byzantine generals problem: agreement on a commander's order although some generals are traitors.
//!
//! Implements OM(m), with oral messages, and SM(m), with signed messages, from Lamport, Shostak and Pease,
//! *The Byzantine Generals Problem* (1982). See also the lecture notes, section 2.4.
//!
//! # Invariants
//! 1. *SameOrder*: all loyal lieutenants decide on the same order.
//! 2. *LoyalObeyed*: if the commander is loyal, all loyal lieutenants decide on its order.
//!
//! With oral messages, the invariants hold if there are at most m traitors and more than 3m generals. With
//! signed messages, at most m traitors is sufficient. These rules maintain them:
//! - Lieutenants relay each order recursively, and take the majority at each level. The loyal generals
//!   outnumber the traitors by more than two to one, so they determine each majority (1, 2:
//!   `recursive_majority`).
//! - Every lieutenant treats a missing message as an order to retreat (1: `on_timer`).
//! - Each round has a deadline that all generals know, whether or not a message arrives (1, 2: `on_start`).
//! - Signatures cannot be forged, and a lieutenant that receives a new order in time relays it to all others
//!   (1: `on_signed`).
//!
//! # States of a lieutenant
//! ```text
//!  waiting --an order arrives [on_message]: relay it to the generals that are not on its path--> waiting
//!  waiting --all orders have arrived, or the last round has timed out [decide]--> decided
//! ```
//! OM(m) with n generals sends (n - 1) + (n - 1)(n - 2) + ... messages; the sum has m + 1 terms.
//!
//! # Deviations
//! - An order is relayed as soon as it arrives, not at the end of its round.
//! - A general that crashes does not rejoin the protocol after a restart.
//! - With signed messages, a traitorous lieutenant either relays an order or withholds it. Only a commander
//!   can send conflicting orders.
mod config;
mod invariants;

use std::sync::Arc;

pub use config::{Config, Lie, Mutant, Order};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Protocol, SortedMap, SortedSet, Span, StateRecorder, Status, Work};
pub use invariants::{INVARIANTS, Monitor};

/// The generals through which an order has passed, starting with the commander.
type Path = Vec<NodeId>;

/// A general. All fields except `config` are volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The order on which this general has decided, if any.
    #[serde(default)]
    pub decided: Option<Order>,
    /// The orders received, by their path.
    #[serde(default)]
    heard: SortedMap<Path, Order>,
    /// Number of messages that this general has sent or withheld as a traitor. It is the index of the next
    /// order in [`Lie::Said`].
    #[serde(default)]
    lies: u32,
}

/// A message between generals.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// An order from the commander, or a relayed order.
    Order {
        /// The generals through which the order has passed, ending with the sender. For signed messages, this
        /// is the chain of signatures.
        path: Vec<NodeId>,
        /// The order that the sender claims to have received or, as commander, gives.
        order: Order,
    },
}

/// A general's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The commander sends its order.
    Command,
    /// The deadline of this round has passed.
    Round(u32),
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = ();
    type Reply = ();
    type Disk = ();
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        if cx.boots() > 1 {
            return; // a restarted general does not rejoin
        }
        if self.commander() == Some(cx.id) {
            // Schedule this as work instead of a timer, so that with bounded delays no timeout fires before
            // the order is sent.
            cx.work(Timer::Command, Work::disk(0));
        } else {
            cx.arm(Timer::Round(0), Span::exactly(self.config.wait));
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, Msg::Order { path, order }: Msg) {
        if !self.is_valid_path(cx.id, from, &path) || self.decided.is_some() {
            return cx.note("invalid or late message", 0);
        }
        match self.config.signed {
            true => self.on_signed(cx, path, order),
            false => self.on_oral(cx, path, order),
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Command => self.command(cx),
            Timer::Round(round) => {
                if !self.config.signed {
                    for path in self.missing_paths(cx.id, round) {
                        self.on_oral(cx, path, Order::Retreat);
                    }
                }
                if self.decided.is_some() {
                    return;
                }
                if round == self.config.rounds {
                    return self.decide(cx);
                }
                cx.arm(Timer::Round(round + 1), Span::exactly(self.config.wait));
            }
        }
    }

    fn status(&self, (): &()) -> Status {
        let word = |order: Order| if order == Order::Attack { "attack" } else { "retreat" };
        vec![
            ("decided", self.decided.map(word).into()),
            ("heard", (self.heard.len() as i64).into()),
            ("undecided", i64::from(self.decided.is_none()).into()),
        ]
    }
    /// Records the decision (0: none, 1: retreat, 2: attack), and the number of orders heard.
    fn trace_state(&self, (): &(), recorder: &mut StateRecorder<'_>) {
        recorder.record(&[self.decided.map_or(0, |order| order as i64 + 1), self.heard.len() as i64], None);
    }
}

impl Node {
    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }

    fn commander(&self) -> Option<NodeId> {
        self.config.generals.first().copied()
    }

    /// Returns `true` if a path is valid: it leads from the commander through distinct generals to the
    /// sender, does not include the receiver, and fits into the number of rounds.
    fn is_valid_path(&self, id: NodeId, from: NodeId, path: &[NodeId]) -> bool {
        let once = |(at, it): (usize, &NodeId)| !path[..at].contains(it) && self.config.generals.contains(it);
        path.first().copied() == self.commander()
            && path.last() == Some(&from)
            && path.len() <= self.config.rounds as usize + 1
            && !path.contains(&id)
            && path.iter().enumerate().all(once)
    }

    fn command(&mut self, cx: &mut Cx<'_, Self>) {
        let either = [Order::Retreat, Order::Attack];
        let order = match self.config.order {
            Some(order) => order,
            None if self.config.traitors.contains(&cx.id) => Order::Attack, // a traitor's messages do not depend on this
            None => either[cx.choose(2) as usize],
        };
        self.decided = Some(order);
        cx.note(if order == Order::Attack { "orders to attack" } else { "orders to retreat" }, 0);
        self.relay(cx, &[], order);
    }

    /// Relays an order to all generals that are not on its path. A traitor may change or withhold it.
    fn relay(&mut self, cx: &mut Cx<'_, Self>, prefix: &[NodeId], order: Order) {
        let path: Path = prefix.iter().copied().chain([cx.id]).collect();
        let config = self.config.clone();
        for (number, to) in config.generals.iter().enumerate().filter(|(_, to)| !path.contains(to)) {
            let sent = if config.traitors.contains(&cx.id) {
                self.lie(cx, &path, number, order)
            } else {
                Some(order)
            };
            if let Some(order) = sent {
                cx.send(*to, Msg::Order { path: path.clone(), order });
            }
        }
    }

    /// Returns the order that a traitor sends to the general with index `to`, or `None` if it sends nothing.
    /// `path` ends with the traitor.
    fn lie(&mut self, cx: &mut Cx<'_, Self>, path: &[NodeId], to: usize, order: Order) -> Option<Order> {
        self.lies += 1;
        let sent = match &self.config.lie {
            Lie::Flip => order.opposite(),
            Lie::Split if to.is_multiple_of(2) => Order::Attack,
            Lie::Split => Order::Retreat,
            Lie::Said(all) => all.get(self.lies as usize - 1).copied().unwrap_or_default(),
            Lie::Routes(routes) => {
                let receiver = self.config.generals[to];
                let matches = |route: &[NodeId]| {
                    route.split_last().is_some_and(|(last, rest)| *last == receiver && path.ends_with(rest))
                };
                let longest = routes.iter().filter(|it| matches(&it.0)).max_by_key(|it| it.0.len());
                longest.map_or(Some(order), |it| it.1)?
            }
            Lie::Any if cx.choose(2) == 1 => Order::Attack,
            Lie::Any => Order::Retreat,
        };
        // A lieutenant cannot forge the commander's signature, so it withholds an order that it would have to
        // change.
        (path.len() == 1 || !self.config.signed || sent == order).then_some(sent)
    }

    /// Handles an oral message: stores and relays the order, and decides once all orders have arrived.
    fn on_oral(&mut self, cx: &mut Cx<'_, Self>, path: Path, order: Order) {
        if self.heard.contains_key(&path) {
            return;
        }
        self.heard.insert(path.clone(), order);
        if path.len() <= self.config.rounds as usize {
            self.relay(cx, &path, order);
        }
        if self.heard.len() == self.path_count() {
            self.decide(cx);
        }
    }

    /// Handles a signed message. Only an order that has not been received before is stored and relayed.
    fn on_signed(&mut self, cx: &mut Cx<'_, Self>, path: Path, order: Order) {
        let is_new = !self.heard.values().any(|it| *it == order);
        if is_new && path.len() <= self.config.rounds as usize {
            self.relay(cx, &path, order);
        }
        if is_new {
            self.heard.insert(path, order);
        }
    }

    /// Returns the number of paths along which a lieutenant receives an order.
    fn path_count(&self) -> usize {
        let others = self.config.generals.len().saturating_sub(2);
        let (mut paths, mut all) = (1, 1);
        for gone in 0..(self.config.rounds as usize).min(others) {
            paths *= others - gone;
            all += paths;
        }
        all
    }

    /// Returns the paths of a round along which no order has arrived.
    fn missing_paths(&self, id: NodeId, round: u32) -> Vec<Path> {
        let mut paths: Vec<Path> = self.commander().map(|it| vec![it]).into_iter().collect();
        for _ in 0..round {
            let longer = |path: &Path| {
                let others = self.config.generals.iter().filter(|it| **it != id && !path.contains(it));
                others.map(|it| path.iter().copied().chain([*it]).collect()).collect::<Vec<Path>>()
            };
            paths = paths.iter().flat_map(longer).collect();
        }
        paths.retain(|it| !self.heard.contains_key(it));
        paths
    }

    fn decide(&mut self, cx: &mut Cx<'_, Self>) {
        let commander: Path = self.commander().into_iter().collect();
        let order = match () {
            () if self.config.signed => {
                // Two different signed orders prove that the commander is a traitor.
                let all: SortedSet<Order> = self.heard.values().copied().collect();
                if all.len() == 1 { all.first().copied().unwrap_or_default() } else { Order::Retreat }
            }
            () if self.breaks(Mutant::TrustCommander) => {
                self.heard.get(&commander).copied().unwrap_or_default()
            }
            () if self.breaks(Mutant::CountAll) => majority(self.heard.values().copied()),
            () => self.recursive_majority(cx.id, &commander),
        };
        self.decided = Some(order);
        (0..=self.config.rounds).for_each(|round| cx.disarm(Timer::Round(round)));
        cx.note(if order == Order::Attack { "attacks" } else { "retreats" }, 0);
    }

    /// Returns the value of OM for a path: the majority of the order received along `path` and, recursively,
    /// the values of all its extensions by one more general.
    fn recursive_majority(&self, id: NodeId, path: &Path) -> Order {
        let own = self.heard.get(path).copied().unwrap_or_default();
        if path.len() > self.config.rounds as usize {
            return own;
        }
        let others = self.config.generals.iter().filter(|it| **it != id && !path.contains(it));
        let sent = others.map(|it| self.recursive_majority(id, &path.iter().copied().chain([*it]).collect()));
        majority([own].into_iter().chain(sent))
    }
}

/// Returns the order that has a strict majority, or `Retreat` if there is a tie.
fn majority(orders: impl Iterator<Item = Order>) -> Order {
    let (mut attack, mut all) = (0, 0);
    for order in orders {
        attack += usize::from(order == Order::Attack);
        all += 1;
    }
    if 2 * attack > all { Order::Attack } else { Order::Retreat }
}
