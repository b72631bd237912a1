//! Facts that spread by word of mouth: a part of whoever has something that everybody should know.
//!
//! Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (1987); notes, section 2.12, definition 12.3.
//!
//! A fact has a topic, and of two facts about one topic the greater one is the newer: so it does not matter who tells whom, in
//! which order, and how often. Every so often a node talks to one of its peers, drawn by lot:
//!
//! ```text
//! Both     Offer (all that it knows) -->                  6.5 rounds until 100 nodes know what one did (9.2: 1,000)
//!             <-- Answer (all that the other knows), if that is not the same
//!          Rest (all that it knows now) -->, if the other lacks something
//! Push     Rest -->                                       12.4 rounds (18.1)
//! Pull     Ask -->     <-- Rest, if it lacks something     9.9 rounds (13.7)
//! Rumours  Rumours (what is still hot) -->     <-- Heard, with feedback
//! ```
//! A rumour is hot from when a node hears it until it loses interest: after so many peers who knew it already, or with some chance
//! each time. So rumours end by themselves, and a few nodes never hear them.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Data, NodeId, Protocol, SortedMap, SortedSet, Span, Time};

/// What is known, by topic.
pub type Facts<K, V> = Arc<SortedMap<K, V>>;

/// How facts spread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Style {
    /// Whoever talks, both know everything afterwards.
    #[default]
    Both,
    /// Who begins tells.
    Push,
    /// Who begins asks.
    Pull,
    /// Who begins tells what is still hot.
    Rumours {
        /// Whether the other one says that it knew.
        feedback: bool,
        /// When it loses interest.
        boredom: Boredom,
    },
}

/// When a node loses interest in a rumour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Boredom {
    /// After this many times in a row in which it was in vain.
    Counter(u32),
    /// Each time in which it was in vain, once in this many.
    Coin(u32),
}

/// One node's part in it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", deny_unknown_fields)]
pub struct Node<K: Data, V: Data> {
    /// How often it talks to somebody; `None`: it only answers.
    pub every: Option<Time>,
    /// How facts spread.
    #[serde(default)]
    pub style: Style,
    /// To whom it may talk.
    #[serde(default)]
    pub peers: Vec<NodeId>,
    /// What it knows.
    #[serde(default)]
    pub facts: Facts<K, V>,
    /// Rumours that it still spreads, and how often in a row in vain.
    #[serde(default)]
    hot: SortedMap<K, u32>,
    /// Rumours that it has heard since it last talked to somebody: whoever tells them now brings news, too.
    #[serde(default)]
    fresh: SortedSet<K>,
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", rename_all = "snake_case")]
pub enum Msg<K: Data, V: Data> {
    /// What the sender knows, and wants to compare.
    Offer(Facts<K, V>),
    /// The answer to it.
    Answer(Facts<K, V>),
    /// What the other one lacks is among these.
    Rest(Facts<K, V>),
    /// What the sender knows, and wants to have completed.
    Ask(Facts<K, V>),
    /// What is hot.
    Rumours(Facts<K, V>),
    /// Which of them were news to the other one.
    Heard(Vec<(K, bool)>),
}

/// The time to talk to somebody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round;

impl<K: Data, V: Data> Default for Node<K, V> {
    fn default() -> Self {
        Self::new(None, Style::Both, Vec::new())
    }
}

impl<K: Data, V: Data> Node<K, V> {
    /// A node that knows nothing yet.
    pub fn new(every: Option<Time>, style: Style, peers: Vec<NodeId>) -> Self {
        Self { every, style, peers, facts: Facts::default(), hot: SortedMap::new(), fresh: SortedSet::new() }
    }

    /// It learns a fact otherwise. Whether that is news.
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

    /// Whether it still spreads something.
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

    /// Whether it knows something that is not, or older, among these.
    fn knows_more(&self, facts: &Facts<K, V>) -> bool {
        !Arc::ptr_eq(&self.facts, facts)
            && self.facts.iter().any(|(topic, fact)| facts.get(topic).is_none_or(|it| it < fact))
    }

    fn arm(&self, cx: &mut Cx<'_, Self>) {
        if let Some(every) = self.every {
            cx.arm(Round, Span::exactly(every));
        }
    }

    /// Talks to somebody.
    fn talk(&mut self, cx: &mut Cx<'_, Self>) {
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
                    all.iter().for_each(|it| self.in_vain(cx, it));
                }
                Msg::Rumours(Arc::new(rumours))
            }
        };
        cx.send(peer, msg);
    }

    /// It told somebody who knew, or does not care whether it did.
    fn in_vain(&mut self, cx: &mut Cx<'_, Self>, topic: &K) {
        let Style::Rumours { boredom, .. } = self.style else { return };
        let Some(count) = self.hot.get_mut(topic) else { return };
        let bored = match boredom {
            Boredom::Counter(most) => {
                *count += 1;
                *count >= most
            }
            Boredom::Coin(sides) => cx.choose(sides) == 0,
        };
        if bored {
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
            // What is learned in a round is passed on in the next one: so an offer teaches nothing yet.
            Msg::Offer(facts) => {
                if facts != self.facts {
                    cx.send(from, Msg::Answer(self.facts.clone()));
                }
            }
            Msg::Answer(facts) => {
                self.learn_all(&facts);
                if self.knows_more(&facts) {
                    cx.send(from, Msg::Rest(self.facts.clone()));
                }
            }
            Msg::Rest(facts) => self.learn_all(&facts),
            Msg::Ask(facts) => {
                if self.knows_more(&facts) {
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
                        false => self.in_vain(cx, &topic),
                    }
                }
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, Round: Round) {
        self.talk(cx);
        self.arm(cx);
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Config, Distribution, Network, World};

    use super::*;

    const SECOND: Time = 1_000_000_000;

    type Town = World<Node<u8, u8>>;

    /// So many nodes, of whom the first has news.
    fn town(size: u32, style: Style, seed: u64) -> Town {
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
        world.run_until(0).unwrap(); // all come up
        world
    }

    fn knowing(world: &Town) -> usize {
        world.nodes().iter().filter(|it| !it.state().unwrap().facts.is_empty()).count()
    }

    /// In how many rounds all know, on average.
    fn rounds(size: u32, style: Style, towns: u64) -> f64 {
        let each = (0..towns).map(|seed| {
            let mut world = town(size, style, seed);
            let mut round = 0;
            while knowing(&world) < size as usize {
                round += 1;
                world.run_until(round * SECOND + SECOND / 2).unwrap();
            }
            round as f64
        });
        each.sum::<f64>() / towns as f64
    }

    #[test]
    fn news_spreads_in_as_many_rounds_as_in_theory() {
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

    /// Of 1,000 nodes, which share never hears a rumour, and how many are sent a node.
    fn rumour(feedback: bool, boredom: Boredom) -> (f64, f64) {
        let (mut deaf, mut sent) = (0, 0);
        for seed in 0..20 {
            let mut world = town(1_000, Style::Rumours { feedback, boredom }, seed);
            world.run_until(SECOND / 2).unwrap(); // between two rounds nothing is under way
            while world.nodes().iter().any(|it| it.state().unwrap().is_busy()) {
                let next = world.now() + SECOND;
                world.run_until(next).unwrap();
            }
            deaf += 1_000 - knowing(&world);
            sent += world.metrics().sent;
        }
        let told = if feedback { sent / 2 } else { sent };
        (deaf as f64 / 20e3, told as f64 / 20e3)
    }

    /// Demers et al., tables 1 and 2: how many miss it and the messages a node, for k = 1 to 3.
    #[test]
    fn rumours_end_as_published() {
        let counter = [(0.18, 1.7), (0.037, 3.3), (0.011, 4.5)];
        let coin = [(0.96, 0.04), (0.20, 1.6), (0.060, 2.8)];
        for (k, (residue, messages)) in (1..).zip(counter) {
            let (deaf, sent) = rumour(true, Boredom::Counter(k));
            assert!(
                (deaf / residue - 1.0).abs() < 0.15 && (sent / messages - 1.0).abs() < 0.05,
                "{k}: {deaf} {sent}"
            );
        }
        for (k, (residue, messages)) in (1..).zip(coin) {
            let (deaf, sent) = rumour(false, Boredom::Coin(k));
            let close = if k == 1 { sent < 0.2 } else { (sent / messages - 1.0).abs() < 0.1 };
            assert!((deaf / residue - 1.0).abs() < 0.2 && close, "{k}: {deaf} {sent}");
            // The law: who misses it are e^-m.
            assert!(k == 1 || (deaf.ln() + sent).abs() < 0.1, "{k}: {deaf} {sent}");
        }
    }
}
