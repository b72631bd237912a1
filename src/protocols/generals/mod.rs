//! Generals who must agree whether to attack, though some of them are traitors and messages are all they have.
//!
//! Notes, section 2.4 (failures of the worst kind); Lamport, Shostak and Pease, *The Byzantine Generals Problem* (1982):
//! OM(m), with oral messages, and SM(m), with signed ones.
//!
//! # Invariants
//! 1. *SameOrder*: all loyal lieutenants decide alike.
//! 2. *LoyalObeyed*: if the commander is loyal, they do what it has ordered.
//!
//! With oral messages they hold as long as fewer than a third are traitors, and no more than there are rounds; with signed ones
//! that many rounds are enough. They hold because:
//! - a lieutenant asks all others what they have heard, and in turn from whom the others have it: among more than twice as many
//!   loyal ones as traitors most tell the truth                                              (1, 2: `most`)
//! - who misses a message takes it for an order to retreat, as all who miss it do            (1: `on_timer`)
//! - everybody knows when messages of a round must be there, whether or not any is            (1, 2: `on_start`)
//! - nobody can sign for another: who has an order in time makes sure that all have it       (1: `on_signed`)
//!
//! # A lieutenant
//! ```text
//!            an order by way of others [on_message]: passes it on, naming itself, to whom it has not been with
//!  listens --------------------------------------------------------------------------------------------.
//!    |  ^                                                                                                |
//!    |  '------------------------------------------------------------------------------------------------'
//!    '--has heard all, or waited long enough [decide]--> decided
//! ```
//! OM(m) among n takes (n - 1) + (n - 1)(n - 2) + ... messages, m + 1 terms.
//!
//! # Deviations
//! - An order is passed on as soon as it is there, and not only when its round is over.
//! - A general that crashes takes no part any more, though it comes up again.
//! - A traitor with signed messages either passes an order on or keeps it to itself; only a commander says different things.
mod config;
mod invariants;

use std::sync::Arc;

pub use config::{Config, Lie, Mutant, Order};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Protocol, SortedMap, SortedSet, Span, Status, Work};
pub use invariants::{INVARIANTS, Monitor};

/// By way of whom an order has come; the first is the commander.
type Path = Vec<NodeId>;

/// A general. All but `config` is volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What it has decided.
    #[serde(default)]
    pub decided: Option<Order>,
    /// What it has heard, by which way.
    #[serde(default)]
    heard: SortedMap<Path, Order>,
    /// How many lies it has told.
    #[serde(default)]
    lies: u32,
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// What the commander orders, or is said to have ordered.
    Order {
        /// By way of whom it comes, the sender last: where orders are signed, those are the signatures.
        path: Vec<NodeId>,
        /// The order.
        order: Order,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The commander must say something.
    Command,
    /// The messages of this round should be here.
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
            return; // the others have begun without it
        }
        if self.commander() == Some(cx.id) {
            // Work, and no timer: where delays are bounded, nobody's patience ends before it is done.
            cx.work(Timer::Command, Work::disk(0));
        } else {
            cx.arm(Timer::Round(0), Span::exactly(self.config.wait));
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, Msg::Order { path, order }: Msg) {
        if !self.is_possible(cx.id, from, &path) || self.decided.is_some() {
            return cx.note("nonsense, or late", 0);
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
                    for path in self.missing(cx.id, round) {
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
}

impl Node {
    /// A general before its first start.
    pub fn new(config: Config) -> Self {
        Self { config: config.into(), decided: None, heard: SortedMap::new(), lies: 0 }
    }

    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }

    fn commander(&self) -> Option<NodeId> {
        self.config.generals.first().copied()
    }

    /// Whether a message can have come so: from the commander by way of different generals, the last of which has sent it.
    fn is_possible(&self, id: NodeId, from: NodeId, path: &[NodeId]) -> bool {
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
            None if self.config.traitors.contains(&cx.id) => Order::Attack, // it says anything anyway
            None => either[cx.choose(2) as usize],
        };
        self.decided = Some(order);
        cx.note(if order == Order::Attack { "orders to attack" } else { "orders to retreat" }, 0);
        self.pass_on(cx, &[], order);
    }

    /// Says to everybody by way of whom an order has not come what it is, or something else.
    fn pass_on(&mut self, cx: &mut Cx<'_, Self>, way: &[NodeId], order: Order) {
        let path: Path = way.iter().copied().chain([cx.id]).collect();
        let config = self.config.clone();
        for (number, to) in config.generals.iter().enumerate().filter(|(_, to)| !path.contains(to)) {
            let said = if config.traitors.contains(&cx.id) {
                self.lie(cx, number, order, way.is_empty())
            } else {
                Some(order)
            };
            if let Some(order) = said {
                cx.send(*to, Msg::Order { path: path.clone(), order });
            }
        }
    }

    /// What a traitor says to the general with a number; `None`: nothing.
    fn lie(&mut self, cx: &mut Cx<'_, Self>, to: usize, order: Order, commands: bool) -> Option<Order> {
        self.lies += 1;
        let said = match &self.config.lie {
            Lie::Flip => order.opposite(),
            Lie::Split if to.is_multiple_of(2) => Order::Attack,
            Lie::Split => Order::Retreat,
            Lie::Said(all) => all.get(self.lies as usize - 1).copied().unwrap_or_default(),
            Lie::Any if cx.choose(2) == 1 => Order::Attack,
            Lie::Any => Order::Retreat,
        };
        // Nobody can sign for the commander: what others would have to forge is not said.
        (commands || !self.config.signed || said == order).then_some(said)
    }

    /// An order by word of mouth.
    fn on_oral(&mut self, cx: &mut Cx<'_, Self>, path: Path, order: Order) {
        if self.heard.contains_key(&path) {
            return;
        }
        self.heard.insert(path.clone(), order);
        if path.len() <= self.config.rounds as usize {
            self.pass_on(cx, &path, order);
        }
        if self.heard.len() == self.ways() {
            self.decide(cx);
        }
    }

    /// An order with the signatures of all by way of whom it has come. Only what is new is passed on.
    fn on_signed(&mut self, cx: &mut Cx<'_, Self>, path: Path, order: Order) {
        let is_new = !self.heard.values().any(|it| *it == order);
        if is_new && path.len() <= self.config.rounds as usize {
            self.pass_on(cx, &path, order);
        }
        if is_new {
            self.heard.insert(path, order);
        }
    }

    /// By how many ways an order comes to a lieutenant.
    fn ways(&self) -> usize {
        let others = self.config.generals.len().saturating_sub(2);
        let (mut ways, mut all) = (1, 1);
        for gone in 0..(self.config.rounds as usize).min(others) {
            ways *= others - gone;
            all += ways;
        }
        all
    }

    /// The ways of a round by which nothing has come.
    fn missing(&self, id: NodeId, round: u32) -> Vec<Path> {
        let mut ways: Vec<Path> = self.commander().map(|it| vec![it]).into_iter().collect();
        for _ in 0..round {
            let longer = |way: &Path| {
                let others = self.config.generals.iter().filter(|it| **it != id && !way.contains(it));
                others.map(|it| way.iter().copied().chain([*it]).collect()).collect::<Vec<Path>>()
            };
            ways = ways.iter().flat_map(longer).collect();
        }
        ways.retain(|it| !self.heard.contains_key(it));
        ways
    }

    fn decide(&mut self, cx: &mut Cx<'_, Self>) {
        let commander: Path = self.commander().into_iter().collect();
        let order = match () {
            () if self.config.signed => {
                // Two orders, both signed: the commander is a traitor.
                let all: SortedSet<Order> = self.heard.values().copied().collect();
                if all.len() == 1 { all.first().copied().unwrap_or_default() } else { Order::Retreat }
            }
            () if self.breaks(Mutant::TrustCommander) => {
                self.heard.get(&commander).copied().unwrap_or_default()
            }
            () if self.breaks(Mutant::CountAll) => majority(self.heard.values().copied()),
            () => self.most(cx.id, &commander),
        };
        self.decided = Some(order);
        (0..=self.config.rounds).for_each(|round| cx.disarm(Timer::Round(round)));
        cx.note(if order == Order::Attack { "attacks" } else { "retreats" }, 0);
    }

    /// What an order that came by some way was, as most say whom its sender has told it, too: each of them counts with what
    /// most say that one has said.
    fn most(&self, id: NodeId, way: &Path) -> Order {
        let own = self.heard.get(way).copied().unwrap_or_default();
        if way.len() > self.config.rounds as usize {
            return own;
        }
        let others = self.config.generals.iter().filter(|it| **it != id && !way.contains(it));
        let said = others.map(|it| self.most(id, &way.iter().copied().chain([*it]).collect()));
        majority([own].into_iter().chain(said))
    }
}

/// What more than half of them are; otherwise to retreat.
fn majority(orders: impl Iterator<Item = Order>) -> Order {
    let (mut attack, mut all) = (0, 0);
    for order in orders {
        attack += usize::from(order == Order::Attack);
        all += 1;
    }
    if 2 * attack > all { Order::Attack } else { Order::Retreat }
}
