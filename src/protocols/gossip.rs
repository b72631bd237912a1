//! Gossip (anti-entropy and rumor mongering), as a component that other protocols embed.
//!
//! Follows Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (1987), and the lecture
//! notes, section 2.12, definition 12.3.
//!
//! Nodes exchange facts: values that are stored under a key, the topic. Of two facts with the same topic, the
//! greater one is the newer, so the result does not depend on the order or number of exchanges. In each round
//! a node contacts one peer at random. The diagram gives the mean number of rounds until one fact has reached
//! 100 nodes (and 1,000 nodes):
//!
//! ```text
//! Both     Offer (all facts) -->                                    6.5 rounds (9.2)
//!              <-- Answer (all facts), if they differ
//!          Rest (all facts) -->, if the peer lacks any
//! Push     Rest -->                                                 12.4 rounds (18.1)
//! Pull     Ask -->     <-- Rest, if the sender lacks any            9.9 rounds (13.7)
//! Rumours  Rumours (hot facts) -->     <-- Heard, with feedback
//! ```
//! A rumor is hot from when a node receives it until the node loses interest: either after a fixed number of
//! contacts with peers that already had it, or with a fixed probability at each such contact. Rumors
//! therefore die out, and a few nodes never receive them.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Data, NodeId, Protocol, SortedMap, SortedSet, Span, Time};

/// The key-value pairs that a node stores and spreads. A key is called a topic, and a value a fact.
pub type Facts<K, V> = Arc<SortedMap<K, V>>;

/// The dissemination strategy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Style {
    /// Push-pull anti-entropy: after an exchange, both nodes have all facts of either.
    #[default]
    Both,
    /// Push anti-entropy: the initiator sends its facts.
    Push,
    /// Pull anti-entropy: the initiator requests the facts of the peer.
    Pull,
    /// Rumor mongering: the initiator sends only its hot facts, the recent ones that it is still spreading.
    Rumours {
        /// Whether the peer reports which rumors it already had. Without feedback, every contact counts as if
        /// the peer already had them.
        feedback: bool,
        /// The rule by which a node stops spreading a rumor.
        boredom: StopRule,
    },
}

/// The rule by which a node loses interest in a rumor, and stops spreading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopRule {
    /// After this many consecutive unnecessary contacts, that is, contacts with peers that already had the
    /// rumor.
    Counter(u32),
    /// With probability 1/k at each unnecessary contact, where k is this value.
    Coin(u32),
}

/// The gossip state of one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", deny_unknown_fields)]
pub struct Node<K: Data, V: Data> {
    /// Interval between gossip rounds. With `None`, the node only responds to its peers.
    pub every: Option<Time>,
    /// The dissemination strategy.
    #[serde(default)]
    pub style: Style,
    /// The nodes that this node may contact.
    #[serde(default)]
    pub peers: Vec<NodeId>,
    /// The newest fact received for each topic.
    #[serde(default)]
    pub facts: Facts<K, V>,
    /// The rumors that this node still spreads, each with its number of consecutive unnecessary contacts.
    #[serde(default)]
    hot: SortedMap<K, u32>,
    /// The rumors received in the current round. Every peer that sends one of them in this round is told that
    /// it was new.
    #[serde(default)]
    fresh: SortedSet<K>,
}

/// A gossip message between two peers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", rename_all = "snake_case")]
pub enum Msg<K: Data, V: Data> {
    /// Starts a push-pull exchange with all facts of the sender.
    Offer(Facts<K, V>),
    /// The response to an `Offer`, with all facts of the responder.
    Answer(Facts<K, V>),
    /// All facts of the sender, for the receiver to merge.
    Rest(Facts<K, V>),
    /// A pull request, with all facts of the sender.
    Ask(Facts<K, V>),
    /// The hot rumors of the sender.
    Rumours(Facts<K, V>),
    /// Feedback on `Rumours`: for each topic, whether the rumor was new to the receiver.
    Heard(Vec<(K, bool)>),
}

/// The timer that starts a gossip round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round;

impl<K: Data, V: Data> Default for Node<K, V> {
    fn default() -> Self {
        Self::new(None, Style::Both, Vec::new())
    }
}

impl<K: Data, V: Data> Node<K, V> {
    /// Creates a node without any facts.
    pub fn new(every: Option<Time>, style: Style, peers: Vec<NodeId>) -> Self {
        Self { every, style, peers, facts: Facts::default(), hot: SortedMap::new(), fresh: SortedSet::new() }
    }

    /// Stores a fact. Returns `true` if it is newer than the stored fact of its topic.
    pub fn learn(&mut self, topic: K, fact: V) -> bool {
        if self.facts.get(&topic).is_some_and(|known| *known >= fact) {
            return false;
        }
        if let Style::Rumours { .. } = self.style {
            self.hot.insert(topic.clone(), 0);
            self.fresh.insert(topic.clone());
        }
        Arc::make_mut(&mut self.facts).insert(topic, fact);
        true
    }

    /// Returns `true` if the node is still spreading a rumor.
    pub fn is_busy(&self) -> bool {
        !self.hot.is_empty()
    }

    fn learn_all(&mut self, facts: &Facts<K, V>) {
        if self.facts.is_empty() && !matches!(self.style, Style::Rumours { .. }) {
            self.facts = facts.clone();
            return;
        }
        for (topic, fact) in facts.iter() {
            self.learn(topic.clone(), fact.clone());
        }
    }

    /// Returns `true` if this node has a fact that is missing from `facts`, or newer than the one there.
    fn has_newer_facts(&self, facts: &Facts<K, V>) -> bool {
        !Arc::ptr_eq(&self.facts, facts)
            && self.facts.iter().any(|(topic, fact)| facts.get(topic).is_none_or(|it| it < fact))
    }

    fn arm(&self, cx: &mut Cx<'_, Self>) {
        if let Some(every) = self.every {
            cx.arm(Round, Span::exactly(every));
        }
    }

    /// Runs one gossip round with a random peer.
    fn gossip_round(&mut self, cx: &mut Cx<'_, Self>) {
        self.fresh.clear();
        let idle = matches!(self.style, Style::Rumours { .. }) && self.hot.is_empty();
        if self.peers.is_empty() || idle {
            return;
        }
        let peer = self.peers[cx.choose(self.peers.len() as u32) as usize];
        let facts = self.facts.clone();
        let msg = match self.style {
            Style::Both => Msg::Offer(facts),
            Style::Push => Msg::Rest(facts),
            Style::Pull => Msg::Ask(facts),
            Style::Rumours { feedback, .. } => {
                let hot = |topic: &K| Some((topic.clone(), facts.get(topic)?.clone()));
                let rumours = self.hot.keys().filter_map(hot).collect();
                if !feedback {
                    let all: Vec<K> = self.hot.keys().cloned().collect();
                    all.iter().for_each(|it| self.count_unnecessary_contact(cx, it));
                }
                Msg::Rumours(Arc::new(rumours))
            }
        };
        cx.send(peer, msg);
    }

    /// Counts a contact with a peer that already had a rumor, and stops spreading the rumor if the stop rule
    /// says so.
    fn count_unnecessary_contact(&mut self, cx: &mut Cx<'_, Self>, topic: &K) {
        let Style::Rumours { boredom, .. } = self.style else { return };
        let Some(count) = self.hot.get_mut(topic) else { return };
        let loses_interest = match boredom {
            StopRule::Counter(limit) => {
                *count += 1;
                *count >= limit
            }
            StopRule::Coin(sides) => cx.choose(sides) == 0,
        };
        if loses_interest {
            self.hot.remove(topic);
        }
    }
}

impl<K: Data, V: Data> Protocol for Node<K, V> {
    type Msg = Msg<K, V>;
    type Timer = Round;
    type Call = ();
    type Reply = ();
    type Disk = ();
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.arm(cx);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg<K, V>) {
        match msg {
            // Do not merge the offer yet: a fact received in one round must not be passed on before the next.
            Msg::Offer(facts) => {
                if facts != self.facts {
                    cx.send(from, Msg::Answer(self.facts.clone()));
                }
            }
            Msg::Answer(facts) => {
                self.learn_all(&facts);
                if self.has_newer_facts(&facts) {
                    cx.send(from, Msg::Rest(self.facts.clone()));
                }
            }
            Msg::Rest(facts) => self.learn_all(&facts),
            Msg::Ask(facts) => {
                if self.has_newer_facts(&facts) {
                    cx.send(from, Msg::Rest(self.facts.clone()));
                }
            }
            Msg::Rumours(facts) => {
                let learn = |(topic, fact): (&K, &V)| {
                    let was_new = self.learn(topic.clone(), fact.clone()) || self.fresh.contains(topic);
                    (topic.clone(), was_new)
                };
                let heard = facts.iter().map(learn).collect();
                if matches!(self.style, Style::Rumours { feedback: true, .. }) {
                    cx.send(from, Msg::Heard(heard));
                }
            }
            Msg::Heard(heard) => {
                for (topic, was_new) in heard {
                    match was_new {
                        true => drop(self.hot.entry(topic).and_modify(|count| *count = 0)),
                        false => self.count_unnecessary_contact(cx, &topic),
                    }
                }
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, Round: Round) {
        self.gossip_round(cx);
        self.arm(cx);
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Config, Distribution, Network, World};

    use super::*;

    const SECOND: Time = 1_000_000_000;

    type Cluster = World<Node<u8, u8>>;

    /// Creates a cluster of `size` nodes in which the first node has one fact.
    fn cluster(size: u32, style: Style, seed: u64) -> Cluster {
        let network = Network { latency: Distribution::Constant(1_000_000), ..Network::default() };
        let mut world = World::new(Config { seed, network, ..Config::default() });
        for id in 0..size {
            let peers = (0..size).filter(|it| *it != id).map(NodeId).collect();
            let mut node = Node::new(Some(SECOND), style, peers);
            if id == 0 {
                node.learn(1, 1);
            }
            world.spawn(&format!("n{id}"), node).unwrap();
        }
        world.run_until(0).unwrap(); // start all nodes
        world
    }

    fn informed(world: &Cluster) -> usize {
        world.nodes().iter().filter(|it| !it.state().unwrap().facts.is_empty()).count()
    }

    /// Returns the mean number of rounds until all nodes have the fact.
    fn rounds(size: u32, style: Style, seeds: u64) -> f64 {
        let each = (0..seeds).map(|seed| {
            let mut world = cluster(size, style, seed);
            let mut round = 0;
            while informed(&world) < size as usize {
                round += 1;
                world.run_until(round * SECOND + SECOND / 2).unwrap();
            }
            round as f64
        });
        each.sum::<f64>() / seeds as f64
    }

    #[test]
    fn a_fact_spreads_in_the_predicted_number_of_rounds() {
        for (style, hundred, thousand) in
            [(Style::Both, 6.5, 9.2), (Style::Push, 12.4, 18.1), (Style::Pull, 9.9, 13.7)]
        {
            let found = [rounds(100, style, 200), rounds(1_000, style, 20)];
            assert!(
                (found[0] - hundred).abs() < 0.3 && (found[1] - thousand).abs() < 0.9,
                "{style:?}: {found:?}"
            );
        }
    }

    /// Returns the residue (the fraction of 1,000 nodes that never receive a rumor) and the rumor messages
    /// sent per node.
    fn rumour(feedback: bool, boredom: StopRule) -> (f64, f64) {
        let (mut missed, mut sent) = (0, 0);
        for seed in 0..20 {
            let mut world = cluster(1_000, Style::Rumours { feedback, boredom }, seed);
            world.run_until(SECOND / 2).unwrap(); // no message is in flight between rounds
            while world.nodes().iter().any(|it| it.state().unwrap().is_busy()) {
                let next = world.now() + SECOND;
                world.run_until(next).unwrap();
            }
            missed += 1_000 - informed(&world);
            sent += world.metrics().sent;
        }
        let rumour_messages = if feedback { sent / 2 } else { sent };
        (missed as f64 / 20e3, rumour_messages as f64 / 20e3)
    }

    /// Compares the residue and the messages per node with tables 1 and 2 of Demers et al., for k = 1 to 3.
    #[test]
    fn rumour_residue_and_traffic_match_the_paper() {
        let counter = [(0.18, 1.7), (0.037, 3.3), (0.011, 4.5)];
        let coin = [(0.96, 0.04), (0.20, 1.6), (0.060, 2.8)];
        for (k, (residue, messages)) in (1..).zip(counter) {
            let (missed, sent) = rumour(true, StopRule::Counter(k));
            assert!(
                (missed / residue - 1.0).abs() < 0.15 && (sent / messages - 1.0).abs() < 0.05,
                "{k}: {missed} {sent}"
            );
        }
        for (k, (residue, messages)) in (1..).zip(coin) {
            let (missed, sent) = rumour(false, StopRule::Coin(k));
            let close = if k == 1 { sent < 0.2 } else { (sent / messages - 1.0).abs() < 0.1 };
            assert!((missed / residue - 1.0).abs() < 0.2 && close, "{k}: {missed} {sent}");
            // With m messages per node, the residue is e^-m.
            assert!(k == 1 || (missed.ln() + sent).abs() < 0.1, "{k}: {missed} {sent}");
        }
    }
}
