//! What becomes of a message on its way: every ordered pair of nodes is a link with its own random stream, its own
//! queue and its own cuts. A link costs nothing until it has drawn or kept something.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::fault::Weather;
use super::marks::Marks;
use super::network::Network;
use super::passing::{Passing, takes};
use super::protocol::{NodeId, Time};
use super::rng::{Probability, Purpose, Rng};
use crate::SortedMap;

/// What becomes of one message, if somebody says so beforehand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Foretold {
    /// It arrives once, after the network's latency.
    Ok,
    /// It is lost.
    Lost,
    /// It arrives, and a copy of it a millisecond later.
    Twice,
    /// It arrives later than after the network's latency, by this time.
    Late(Time),
}

/// How much later than a message its copy arrives, where somebody says that there is one.
const COPIED: Time = 1_000_000;

/// What one direction between two nodes remembers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Link {
    rng: Rng,
    /// When the last message has fully left.
    free_at: Time,
    /// When the last message arrives.
    last_arrival: Time,
}

impl Link {
    fn new(seed: u64, from: NodeId, to: NodeId) -> Self {
        Self { rng: Rng::stream(seed, Purpose::Link, from.0, to.0), free_at: 0, last_arrival: 0 }
    }
}

/// Bad weather on the links that match.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Front {
    from: Option<NodeId>,
    to: Option<NodeId>,
    weather: Weather,
}

impl Front {
    fn covers(&self, from: NodeId, to: NodeId) -> bool {
        self.from.is_none_or(|it| it == from) && self.to.is_none_or(|it| it == to)
    }
}

/// All links.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Saved", into = "Saved")]
pub(super) struct Links {
    pub(super) network: Network,
    seed: u64,
    /// The links that have carried a message, by sender and receiver. Nothing may depend on the order of iteration.
    used: IndexMap<(NodeId, NodeId), Link, FxBuildHasher>,
    cut: Marks,
    fronts: Vec<Front>,
    /// When the backbone has passed on all it was given.
    backbone_until: Time,
    /// What becomes of the next messages of some links.
    told: SortedMap<(NodeId, NodeId), VecDeque<Foretold>>,
}

/// Links as they are written down.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Links")]
struct Saved {
    network: Network,
    seed: u64,
    #[serde(default)]
    used: Vec<(NodeId, NodeId, Link)>,
    #[serde(default)]
    cut: Marks,
    fronts: Vec<Front>,
    #[serde(default)]
    backbone_until: Time,
    #[serde(default)]
    told: SortedMap<(NodeId, NodeId), VecDeque<Foretold>>,
    /// Of older versions: the links of each node, up to the last one that was used.
    #[serde(default)]
    rows: Vec<Vec<OldLink>>,
}

#[derive(Serialize, Deserialize)]
struct OldLink {
    rng: Rng,
    blocked: bool,
    free_at: Time,
    last_arrival: Time,
}

impl From<Links> for Saved {
    fn from(links: Links) -> Self {
        let Links { network, seed, used, cut, fronts, backbone_until, told } = links;
        let mut used: Vec<_> = used.into_iter().map(|((from, to), link)| (from, to, link)).collect();
        used.sort_unstable_by_key(|(from, to, _)| (*from, *to));
        Self { network, seed, used, cut, fronts, backbone_until, told, rows: Vec::new() }
    }
}

impl From<Saved> for Links {
    fn from(saved: Saved) -> Self {
        let Saved { network, seed, used, cut, fronts, backbone_until, told, rows } = saved;
        let mut links = Self { cut, fronts, backbone_until, told, ..Self::new(network, seed) };
        for (from, to, link) in used {
            links.used.entry((from, to)).or_insert(link);
        }
        for (from, row) in (0..).map(NodeId).zip(rows) {
            for (to, OldLink { rng, blocked, free_at, last_arrival }) in (0..).map(NodeId).zip(row) {
                links.cut.set(from, to, blocked);
                let link = Link { rng, free_at, last_arrival };
                if link != Link::new(seed, from, to) {
                    links.used.entry((from, to)).or_insert(link);
                }
            }
        }
        links
    }
}

/// What may go wrong with messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Channels {
    /// They may overtake each other.
    pub disorder: bool,
    /// They may be lost, also because a link is cut or a node is down.
    pub lose: bool,
    /// They may arrive twice.
    pub double: bool,
}

/// What becomes of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It arrives.
    Arrives(Passing),
    /// It arrives twice.
    Twice(Passing, Passing),
    /// The link is cut.
    Cut,
    /// It is lost.
    Lost,
    /// It arrives damaged, which its checksum shows.
    Corrupt,
}

impl Links {
    pub(super) fn new(network: Network, seed: u64) -> Self {
        let (used, cut, told) = Default::default();
        Self { network, seed, used, cut, fronts: Vec::new(), backbone_until: 0, told }
    }

    /// What may go wrong with messages, as things are.
    pub(super) fn channels(&self) -> Channels {
        let may = |chance: Probability| chance != Probability::NEVER;
        let fronts = || self.fronts.iter().map(|it| &it.weather);
        let told = |fate| self.told.values().flatten().any(|it| *it == fate);
        Channels {
            disorder: !self.network.fifo,
            lose: may(self.network.loss)
                || !self.cut.is_empty()
                || told(Foretold::Lost)
                || fronts().any(|it| may(it.loss) || may(it.corrupt)),
            double: may(self.network.duplicate)
                || told(Foretold::Twice)
                || fronts().any(|it| may(it.duplicate)),
        }
    }

    /// Every link draws from a new stream from now on.
    pub(super) fn reseed(&mut self, seed: u64) {
        self.seed = seed;
        for (&(from, to), link) in &mut self.used {
            link.rng = Link::new(seed, from, to).rng;
        }
    }

    /// A message of `size` bytes leaves its node.
    #[inline]
    pub(super) fn send(&mut self, mut left: Passing, from: NodeId, to: NodeId, size: u64) -> Fate {
        if self.cut.has(from, to) {
            return Fate::Cut;
        }
        let told = if self.told.is_empty() { None } else { self.next_foretold(from, to) };
        let Self { network, used, fronts, seed, .. } = self;
        if let Some(rate) = network.backbone_between(from, to) {
            left = left.through(&mut self.backbone_until, takes(size, rate));
        }
        let mut extra = network.places.as_ref().map_or(0, |it| it.delay(from, to));
        if let (Some(latency), true, None) = (network.always_takes(), fronts.is_empty(), told) {
            return Fate::Arrives(left.later(latency).later(extra));
        }
        let link = used.entry((from, to)).or_insert_with(|| Link::new(*seed, from, to));
        let rng = &mut link.rng;
        let mut twice = false;
        if told == Some(Foretold::Lost) || told.is_none() && rng.happens(network.loss) {
            return Fate::Lost;
        } else if let Some(Foretold::Late(time)) = told {
            extra += time;
        } else if told.is_none() {
            twice = rng.happens(network.duplicate);
        }
        // Weather is chance, too.
        for front in fronts.iter().filter(|it| told.is_none() && it.covers(from, to)) {
            if rng.happens(front.weather.loss) {
                return Fate::Lost;
            }
            if rng.happens(front.weather.corrupt) {
                return Fate::Corrupt;
            }
            twice |= rng.happens(front.weather.duplicate);
            extra += front.weather.delay.as_ref().map_or(0, |it| it.sample(rng));
        }
        if let Some(bandwidth) = network.bandwidth {
            left = left.through(&mut link.free_at, takes(size, bandwidth));
        }
        let mut in_order = |passing: Passing| {
            if !network.fifo {
                return passing;
            }
            // A message has its place in the queue of the receiver's interface from its first byte on.
            let due = if network.interface.is_some() { passing.first } else { passing.last };
            let passing = passing.later(link.last_arrival.saturating_sub(due));
            link.last_arrival = link.last_arrival.max(passing.last);
            passing
        };
        let first = in_order(left.later(network.latency.sample(rng)).later(extra));
        if told == Some(Foretold::Twice) {
            Fate::Twice(first, in_order(first.later(COPIED)))
        } else if twice {
            Fate::Twice(first, in_order(left.later(network.latency.sample(rng)).later(extra)))
        } else {
            Fate::Arrives(first)
        }
    }

    /// Says what becomes of the next messages from `from` to `to`, after those of which that was said before.
    pub(super) fn foretell(&mut self, from: NodeId, to: NodeId, fates: impl IntoIterator<Item = Foretold>) {
        self.told.entry((from, to)).or_default().extend(fates);
        self.told.retain(|_, fates| !fates.is_empty());
    }

    fn next_foretold(&mut self, from: NodeId, to: NodeId) -> Option<Foretold> {
        let fates = self.told.get_mut(&(from, to))?;
        let next = fates.pop_front();
        if fates.is_empty() {
            self.told.remove(&(from, to));
        }
        next
    }

    /// Whether messages from `from` to `to` are cut off.
    #[inline]
    pub(super) fn blocked(&self, from: NodeId, to: NodeId) -> bool {
        self.cut.has(from, to)
    }

    pub(super) fn set_blocked(&mut self, from: NodeId, to: NodeId, blocked: bool) {
        if from != to {
            self.cut.set(from, to, blocked);
        }
    }

    pub(super) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Every cut link, as (from, to).
    pub(super) fn cuts(&self) -> Vec<(NodeId, NodeId)> {
        self.cut.iter().collect()
    }

    /// Whether somebody has said what becomes of the next messages of some links.
    pub(super) fn has_foretold(&self) -> bool {
        !self.told.is_empty()
    }

    /// Whether some links have weather.
    pub(super) fn has_weather(&self) -> bool {
        !self.fronts.is_empty()
    }

    pub(super) fn set_weather(&mut self, from: Option<NodeId>, to: Option<NodeId>, weather: Weather) {
        self.fronts.retain(|it| (it.from, it.to) != (from, to));
        if !weather.is_calm() {
            self.fronts.push(Front { from, to, weather });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Distribution;

    fn links(network: Network) -> Links {
        Links::new(network, 7)
    }

    fn when(fate: Fate) -> Option<Time> {
        if let Fate::Arrives(it) = fate { Some(it.last) } else { None }
    }
    const A: NodeId = NodeId(0);
    const B: NodeId = NodeId(1);

    #[test]
    fn a_narrow_link_makes_messages_queue() {
        let mut links = links(Network {
            latency: Distribution::Constant(10),
            bandwidth: Some(1_000_000_000),
            ..Network::default()
        });
        assert_eq!(when(links.send(Passing::at(0), A, B, 100)), Some(110));
        assert_eq!(when(links.send(Passing::at(0), A, B, 100)), Some(210));
        assert_eq!(
            when(links.send(Passing::at(0), B, A, 100)),
            Some(110),
            "the other direction is another link"
        );
        assert_eq!(when(links.send(Passing::at(1_000), A, B, 100)), Some(1_110));
    }

    #[test]
    fn a_fifo_link_keeps_the_order() {
        let mut links = links(Network {
            fifo: true,
            latency: Distribution::Uniform { min: 0, max: 1_000 },
            ..Network::default()
        });
        let arrivals: Vec<Fate> = (0..200).map(|now| links.send(Passing::at(now), A, B, 0)).collect();
        let times: Vec<Time> =
            arrivals.iter().map(|it| if let Fate::Arrives(it) = it { it.last } else { 0 }).collect();
        assert!(times.is_sorted(), "{times:?}");
    }

    #[test]
    fn no_message_enters_an_interface_before_the_one_ahead_of_it() {
        let mut links = links(Network {
            fifo: true,
            interface: Some(1_000_000),
            latency: Distribution::Uniform { min: 0, max: 1_000 },
            ..Network::default()
        });
        let mut until = 0;
        for size in (0..200).map(|it| it * 37 % 900) {
            let sent = Passing { first: until, last: until + size };
            let Fate::Arrives(it) = links.send(sent, A, B, size) else { panic!("a calm network") };
            assert!(it.first >= until, "{it:?} after {until}");
            until = it.last;
        }
    }

    #[test]
    fn fates_that_were_told_take_what_the_link_takes() {
        let network = Network {
            fifo: true,
            bandwidth: Some(1_000_000_000),
            latency: Distribution::Constant(10),
            ..Network::default()
        };
        let mut links = links(network);
        links.foretell(A, B, [Foretold::Ok, Foretold::Late(500)]);
        assert_eq!([links.channels().lose, links.channels().double], [false; 2]);
        let mut next = || when(links.send(Passing::at(0), A, B, 100));
        assert_eq!([next(), next(), next()], [Some(110), Some(710), Some(710)]);
        links.foretell(A, B, [Foretold::Lost, Foretold::Twice]);
        assert_eq!([links.channels().lose, links.channels().double], [true; 2]);
    }

    #[test]
    fn cuts_are_one_way_until_healed() {
        let mut links = links(Network::default());
        links.set_blocked(A, B, true);
        assert_eq!(links.send(Passing::at(0), A, B, 0), Fate::Cut);
        assert!(matches!(links.send(Passing::at(0), B, A, 0), Fate::Arrives(_)));
        assert_eq!(links.cuts(), [(A, B)]);
        links.heal();
        assert!(matches!(links.send(Passing::at(0), A, B, 0), Fate::Arrives(_)));
    }

    #[test]
    fn weather_adds_to_what_the_network_does() {
        let mut links = links(Network { latency: Distribution::Constant(10), ..Network::default() });
        links.set_weather(
            None,
            Some(B),
            Weather { delay: Some(Distribution::Constant(5)), ..Weather::default() },
        );
        assert_eq!(when(links.send(Passing::at(0), A, B, 0)), Some(15));
        assert_eq!(when(links.send(Passing::at(0), B, A, 0)), Some(10));
        links.set_weather(None, Some(B), Weather { corrupt: Probability::ALWAYS, ..Weather::default() });
        assert_eq!(links.send(Passing::at(0), A, B, 0), Fate::Corrupt);
        links.set_weather(None, Some(B), Weather::default());
        assert_eq!(when(links.send(Passing::at(0), A, B, 0)), Some(10));
    }

    #[test]
    fn fates_that_were_told_come_in_order_and_then_chance_again() {
        let mut links = links(Network { latency: Distribution::Constant(10), ..Network::default() });
        links.foretell(A, B, [Foretold::Lost, Foretold::Ok, Foretold::Twice, Foretold::Late(3)]);
        let mut next = |from, to| links.send(Passing::at(5), from, to, 0);
        assert_eq!(when(next(B, A)), Some(15), "another link");
        let both = Passing::at(15);
        assert_eq!([next(A, B), next(A, B)], [Fate::Lost, Fate::Arrives(both)]);
        let copy = Passing::at(15 + COPIED);
        assert_eq!([next(A, B), next(A, B)], [Fate::Twice(both, copy), Fate::Arrives(Passing::at(18))]);
        assert_eq!(when(next(A, B)), Some(15));
    }

    #[test]
    fn a_link_costs_nothing_until_it_has_a_state() {
        let constant = Network { latency: Distribution::Constant(10), ..Network::default() };
        let mut links = links(constant);
        for from in 0..1_800 {
            assert_eq!(when(links.send(Passing::at(0), NodeId(from), NodeId(1_800), 0)), Some(10));
        }
        assert_eq!(
            postcard::to_stdvec(&links).unwrap().len(),
            postcard::to_stdvec(&self::links(links.network)).unwrap().len()
        );
    }

    #[test]
    fn links_are_saved_as_they_are_and_read_as_they_were() {
        let mut links = links(Network { fifo: true, ..Network::default() });
        let send =
            |links: &mut Links| [(A, B), (B, A)].map(|(from, to)| links.send(Passing::at(0), from, to, 0));
        send(&mut links);
        links.set_blocked(NodeId(3), B, true);
        links.foretell(B, A, [Foretold::Lost]);
        let saved = postcard::to_stdvec(&links).unwrap();
        let mut again: Links = postcard::from_bytes(&saved).unwrap();
        assert_eq!((again.cuts(), send(&mut again)), (links.cuts(), send(&mut links)));
        let old = |link: &Link, blocked| {
            let Link { rng, free_at, last_arrival } = link.clone();
            OldLink { rng, blocked, free_at, last_arrival }
        };
        let mut drawn = Link::new(7, B, A);
        drawn.rng.next_u64();
        let rows = vec![vec![], vec![old(&drawn, false), old(&Link::new(7, B, B), true)]];
        let fresh = Saved::from(self::links(Network::default()));
        let mut read = Links::from(Saved { rows, ..fresh });
        assert_eq!(read.cuts(), [(B, B)]);
        assert_eq!(Saved::from(read.clone()).used, [(B, A, drawn)]);
        assert!(matches!(read.send(Passing::at(0), B, B, 0), Fate::Cut));
    }

    #[test]
    fn one_link_does_not_move_another_links_draws() {
        let run = |noise: bool| {
            let mut links = links(Network::default());
            (0..50)
                .map(|now| {
                    if noise {
                        links.send(Passing::at(now), B, A, 0);
                    }
                    links.send(Passing::at(now), A, B, 0)
                })
                .collect::<Vec<_>>()
        };
        assert_eq!(run(false), run(true));
    }
}
