//! Decides whether and when each message arrives. Every ordered pair of nodes is a link with its own random
//! stream, queue and cut state. A link uses no memory until it needs a random number or has state to keep.
mod migrations;

use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use indexmap::IndexMap;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::model::Network;
use super::transfer::{Transfer, transfer_time};
use crate::SortedMap;
use crate::collections::pair_set::PairSet;
use crate::faults::fault::Weather;
use crate::random::rng::{Probability, Purpose, Rng};
use crate::{NodeId, Time};

/// A scripted outcome for one message, which overrides the network's random behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ScriptedFate {
    /// The message arrives once, after the normal latency.
    Ok,
    /// The message is lost.
    Lost,
    /// The message arrives, and a duplicate arrives one millisecond later.
    Twice,
    /// The message is delayed by this many nanoseconds, in addition to the normal latency.
    Late(Time),
}

/// The delay between a message and its scripted duplicate, in nanoseconds.
const DUPLICATE_DELAY: Time = 1_000_000;

/// The state of one direction between two nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Link {
    rng: Rng,
    /// The time at which the link finishes transmitting its queued messages.
    free_at: Time,
    /// The arrival time of the latest message, used to keep FIFO order.
    last_arrival: Time,
}

impl Link {
    fn new(seed: u64, from: NodeId, to: NodeId) -> Self {
        Self { rng: Rng::stream(seed, Purpose::Link, from.0, to.0), free_at: 0, last_arrival: 0 }
    }
}

/// Link faults that apply to all links matching `from` and `to`. `None` matches any node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LinkFaults {
    from: Option<NodeId>,
    to: Option<NodeId>,
    weather: Weather,
}

impl LinkFaults {
    fn covers(&self, from: NodeId, to: NodeId) -> bool {
        self.from.is_none_or(|it| it == from) && self.to.is_none_or(|it| it == to)
    }
}

/// The state of all links.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Saved", into = "Saved")]
pub(crate) struct Links {
    pub(crate) network: Network,
    seed: u64,
    /// The links that have state, keyed by (sender, receiver). No result may depend on the iteration order.
    used: FxHashMap<(NodeId, NodeId), Link>,
    cut: PairSet,
    fronts: Vec<LinkFaults>,
    /// The time at which the backbone finishes transmitting its queued messages.
    backbone_until: Time,
    /// The scripted outcomes of the next messages on each link.
    told: SortedMap<(NodeId, NodeId), VecDeque<ScriptedFate>>,
    /// The node whose links each node uses, up to the last guest of a joined world.
    hosts: Vec<NodeId>,
    /// The sum of the transfer times on each link with a bandwidth. `None` is the backbone.
    accepted: IndexMap<Option<(NodeId, NodeId)>, Time, FxBuildHasher>,
}

/// The serialized form of [`Links`].
#[derive(Serialize, Deserialize)]
#[serde(rename = "Links")]
struct Saved {
    network: Network,
    seed: u64,
    #[serde(default)]
    used: Vec<(NodeId, NodeId, Link)>,
    #[serde(default)]
    cut: PairSet,
    fronts: Vec<LinkFaults>,
    #[serde(default)]
    backbone_until: Time,
    #[serde(default)]
    told: SortedMap<(NodeId, NodeId), VecDeque<ScriptedFate>>,
    #[serde(default)]
    hosts: Vec<NodeId>,
    #[serde(default)]
    rows: migrations::Rows,
}

impl From<Links> for Saved {
    fn from(links: Links) -> Self {
        let Links { network, seed, used, cut, fronts, backbone_until, told, hosts, accepted: _ } = links;
        let mut used: Vec<_> = used.into_iter().map(|((from, to), link)| (from, to, link)).collect();
        used.sort_unstable_by_key(|(from, to, _)| (*from, *to));
        Self { network, seed, used, cut, fronts, backbone_until, told, hosts, rows: Vec::new() }
    }
}

impl From<Saved> for Links {
    fn from(saved: Saved) -> Self {
        let Saved { network, seed, used, cut, fronts, backbone_until, told, hosts, rows } = saved;
        let mut links = Self { cut, fronts, backbone_until, told, hosts, ..Self::new(network, seed) };
        for (from, to, link) in used {
            links.used.entry((from, to)).or_insert(link);
        }
        migrations::migrate(&mut links, rows);
        links
    }
}

/// The kinds of message faults that a network can currently produce.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Channels {
    /// Messages may be reordered.
    pub disorder: bool,
    /// Messages may be lost, including through a cut link or a crashed node.
    pub lose: bool,
    /// Messages may be duplicated.
    pub double: bool,
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The message arrives once.
    Arrives(Transfer),
    /// The message and a duplicate arrive.
    Twice(Transfer, Transfer),
    /// The link is cut.
    Cut,
    /// The message is lost.
    Lost,
    /// The message is corrupted, and dropped because of its checksum.
    Corrupt,
}

impl Links {
    pub(crate) fn new(network: Network, seed: u64) -> Self {
        let (used, cut, told, accepted) = Default::default();
        Self {
            network,
            seed,
            used,
            cut,
            fronts: Vec::new(),
            backbone_until: 0,
            told,
            hosts: Vec::new(),
            accepted,
        }
    }

    /// Visits the backbone and each link with the sum of its transfer times, and the end of its latest transfer.
    pub(crate) fn visit_work(&self, mut visit: impl FnMut(&'static str, &[NodeId], (Time, Time))) {
        for (&ends, &sum) in &self.accepted {
            match ends {
                Some((from, to)) => visit(
                    "link",
                    &[from, to],
                    (sum, self.used.get(&(from, to)).map_or(0, |link| link.free_at)),
                ),
                None => visit("backbone", &[], (sum, self.backbone_until)),
            }
        }
    }

    /// Undoes the messages and faults since `before`. Removes and returns the scripted outcomes.
    pub(crate) fn restore(&mut self, before: Self) -> SortedMap<(NodeId, NodeId), VecDeque<ScriptedFate>> {
        let Self { used, cut, fronts, backbone_until, told: _, network: _, seed: _, hosts: _, accepted: _ } =
            before;
        (self.used, self.cut, self.fronts, self.backbone_until) = (used, cut, fronts, backbone_until);
        std::mem::take(&mut self.told)
    }

    /// Returns the node whose links `node` uses: itself, unless it is a guest.
    #[inline]
    pub(crate) fn host(&self, node: NodeId) -> NodeId {
        self.hosts.get(node.index()).copied().unwrap_or(node)
    }

    /// Returns the ends of the link that carries messages between two nodes.
    #[inline(always)]
    fn ends(&self, from: NodeId, to: NodeId) -> (NodeId, NodeId) {
        if self.hosts.is_empty() { (from, to) } else { (self.host(from), self.host(to)) }
    }

    pub(crate) fn set_host(&mut self, guest: NodeId, host: NodeId) {
        self.hosts.extend((self.hosts.len() as u32..=guest.0).map(NodeId));
        self.hosts[guest.index()] = host;
    }

    /// Returns the kinds of message faults that are possible with the current settings.
    pub(crate) fn channels(&self) -> Channels {
        let may = |p: Probability| p != Probability::NEVER;
        let fronts = || self.fronts.iter().map(|it| &it.weather);
        let told = |fate| self.told.values().flatten().any(|it| *it == fate);
        Channels {
            disorder: !self.network.fifo,
            lose: may(self.network.loss)
                || !self.cut.is_empty()
                || told(ScriptedFate::Lost)
                || fronts().any(|it| may(it.loss) || may(it.corrupt)),
            double: may(self.network.duplicate)
                || told(ScriptedFate::Twice)
                || fronts().any(|it| may(it.duplicate)),
        }
    }

    /// Replaces the random stream of every link with one derived from `seed`.
    pub(crate) fn reseed(&mut self, seed: u64) {
        self.seed = seed;
        #[allow(clippy::iter_over_hash_type)] // each link depends only on its own ends
        for (&(from, to), link) in &mut self.used {
            link.rng = Link::new(seed, from, to).rng;
        }
    }

    /// Sends a message of `size` bytes whose first and last byte leave the sender at the times in `left`.
    /// Returns whether and when it arrives.
    #[inline(never)]
    pub(crate) fn send(&mut self, left: Transfer, from: NodeId, to: NodeId, size: u64) -> Fate {
        self.send_with_faults::<true>(left, from, to, size)
    }

    /// Like [`send`](Self::send). `CALM` leaves out the tests that cannot apply to [calm](Self::is_calm) links.
    #[inline(always)]
    pub(crate) fn send_as<const CALM: bool>(
        &mut self,
        left: Transfer,
        from: NodeId,
        to: NodeId,
        size: u64,
    ) -> Fate {
        if CALM {
            self.send_with_faults::<false>(left, from, to, size)
        } else {
            self.send(left, from, to, size)
        }
    }

    #[inline(always)]
    fn send_with_faults<const FAULTS: bool>(
        &mut self,
        mut left: Transfer,
        from: NodeId,
        to: NodeId,
        size: u64,
    ) -> Fate {
        let (from, to) = self.ends(from, to);
        if FAULTS && self.cut.has(from, to) {
            return Fate::Cut;
        }
        let told = if !FAULTS || self.told.is_empty() { None } else { self.next_scripted(from, to) };
        let Self { network, used, fronts, seed, accepted, .. } = self;
        let mut accept = |ends, rate| {
            let (sum, duration) = (accepted.entry(ends).or_insert(0), transfer_time(size, rate));
            *sum = sum.wrapping_add(duration);
            duration
        };
        if FAULTS && let Some(rate) = network.backbone_between(from, to) {
            left = left.through(&mut self.backbone_until, accept(None, rate));
        }
        let mut extra = network.places.as_ref().map_or(0, |it| it.delay(from, to));
        if let (Some(latency), true, None) = (network.constant_latency(), !FAULTS || fronts.is_empty(), told)
        {
            return Fate::Arrives(left.later(latency).later(extra));
        }
        let link = used.entry((from, to)).or_insert_with(|| Link::new(*seed, from, to));
        let rng = &mut link.rng;
        let mut twice = false;
        if told == Some(ScriptedFate::Lost) || FAULTS && told.is_none() && rng.happens(network.loss) {
            return Fate::Lost;
        } else if let Some(ScriptedFate::Late(time)) = told {
            extra += time;
        } else if FAULTS && told.is_none() {
            twice = rng.happens(network.duplicate);
        }
        // A scripted outcome also overrides injected link faults.
        let fronts = if FAULTS && told.is_none() { &fronts[..] } else { &[] };
        for front in fronts.iter().filter(|it| it.covers(from, to)) {
            if rng.happens(front.weather.loss) {
                return Fate::Lost;
            }
            if rng.happens(front.weather.corrupt) {
                return Fate::Corrupt;
            }
            twice |= rng.happens(front.weather.duplicate);
            extra += front.weather.delay.as_ref().map_or(0, |it| it.sample(rng));
        }
        if FAULTS && let Some(bandwidth) = network.bandwidth {
            left = left.through(&mut link.free_at, accept(Some((from, to)), bandwidth));
        }
        let mut in_order = |passing: Transfer| {
            if !network.fifo {
                return passing;
            }
            // A message enters the queue of the receiver's interface with its first byte.
            let due = if network.interface.is_some() { passing.first } else { passing.last };
            let passing = passing.later(link.last_arrival.saturating_sub(due));
            link.last_arrival = link.last_arrival.max(passing.last);
            passing
        };
        let first = in_order(left.later(network.latency.sample(rng)).later(extra));
        if told == Some(ScriptedFate::Twice) {
            Fate::Twice(first, in_order(first.later(DUPLICATE_DELAY)))
        } else if twice {
            Fate::Twice(first, in_order(left.later(network.latency.sample(rng)).later(extra)))
        } else {
            Fate::Arrives(first)
        }
    }

    /// Like [`send`](Self::send), for a datagram that neither waits for other messages nor takes a scripted outcome.
    #[inline(never)]
    pub(crate) fn send_out_of_band(&mut self, left: Transfer, from: NodeId, to: NodeId) -> Fate {
        let (from, to) = self.ends(from, to);
        if self.cut.has(from, to) {
            return Fate::Cut;
        }
        let mut delay = self.delay(from, to);
        let Self { network, used, fronts, seed, .. } = self;
        if network.loss != Probability::NEVER || !fronts.is_empty() {
            let rng = &mut used.entry((from, to)).or_insert_with(|| Link::new(*seed, from, to)).rng;
            if rng.happens(network.loss) {
                return Fate::Lost;
            }
            for front in fronts.iter().filter(|front| front.covers(from, to)) {
                if rng.happens(front.weather.loss) {
                    return Fate::Lost;
                }
                if rng.happens(front.weather.corrupt) {
                    return Fate::Corrupt;
                }
                delay =
                    delay.saturating_add(front.weather.delay.as_ref().map_or(0, |extra| extra.sample(rng)));
            }
        }
        Fate::Arrives(left.later(delay))
    }

    /// Returns `true` if each message arrives once, and only interfaces limit the bandwidth.
    pub(crate) fn is_calm(&self) -> bool {
        // A calm message uses the same hosts and random streams, and queues for no link or backbone.
        let Self { network, cut, fronts, told, hosts: _, seed: _, used: _, backbone_until: _, accepted: _ } =
            self;
        let Network {
            loss,
            duplicate,
            fifo,
            bandwidth,
            interface,
            backbone,
            count_bytes,
            // These apply to calm messages too.
            latency: _,
            places: _,
            count_kinds: _,
        } = network;
        (cut.is_empty() && fronts.is_empty() && told.is_empty())
            && [*loss, *duplicate] == [Probability::NEVER; 2]
            && (bandwidth.is_none() && backbone.is_none())
            && (interface.is_some() || !(*fifo || *count_bytes)) // only then is a calm message measured
    }

    /// Draws the delay of a message between two machines, without any queue or fault.
    fn delay(&mut self, from: NodeId, to: NodeId) -> Time {
        let latency = match &self.network.latency {
            crate::Distribution::Constant(latency) => *latency,
            random => {
                let link = self.used.entry((from, to)).or_insert_with(|| Link::new(self.seed, from, to));
                random.sample(&mut link.rng)
            }
        };
        self.network.places.as_ref().map_or(latency, |places| latency.saturating_add(places.delay(from, to)))
    }

    /// Appends scripted outcomes for the next messages from `from` to `to`.
    pub(crate) fn script_fates(
        &mut self,
        from: NodeId,
        to: NodeId,
        fates: impl IntoIterator<Item = ScriptedFate>,
    ) {
        self.told.entry((from, to)).or_default().extend(fates);
        self.told.retain(|_, fates| !fates.is_empty());
    }

    fn next_scripted(&mut self, from: NodeId, to: NodeId) -> Option<ScriptedFate> {
        let fates = self.told.get_mut(&(from, to))?;
        let next = fates.pop_front();
        if fates.is_empty() {
            self.told.remove(&(from, to));
        }
        next
    }

    /// Returns `true` if the link from `from` to `to` is cut.
    #[inline]
    pub(crate) fn blocked(&self, from: NodeId, to: NodeId) -> bool {
        let (from, to) = self.ends(from, to);
        self.cut.has(from, to)
    }

    pub(crate) fn set_blocked(&mut self, from: NodeId, to: NodeId, blocked: bool) {
        if from != to && self.ends(from, to) == (from, to) {
            self.cut.set(from, to, blocked);
        }
    }

    pub(crate) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Returns all cut links as (from, to).
    pub(crate) fn cuts(&self) -> Vec<(NodeId, NodeId)> {
        self.cut.iter().collect()
    }

    /// Returns `true` if any link has scripted outcomes left.
    pub(crate) fn has_scripted_fates(&self) -> bool {
        !self.told.is_empty()
    }

    /// Returns `true` if any link faults have been injected with [`set_weather`](Self::set_weather).
    pub(crate) fn has_weather(&self) -> bool {
        !self.fronts.is_empty()
    }

    /// Returns the active weather as (from, to, weather).
    pub(crate) fn weather(&self) -> Vec<(Option<NodeId>, Option<NodeId>, Weather)> {
        self.fronts.iter().map(|it| (it.from, it.to, it.weather.clone())).collect()
    }

    pub(crate) fn set_weather(&mut self, from: Option<NodeId>, to: Option<NodeId>, weather: Weather) {
        self.fronts.retain(|it| (it.from, it.to) != (from, to));
        if !weather.is_calm() {
            self.fronts.push(LinkFaults { from, to, weather });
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
        assert_eq!(when(links.send(Transfer::at(0), A, B, 100)), Some(110));
        assert_eq!(when(links.send(Transfer::at(0), A, B, 100)), Some(210));
        assert_eq!(
            when(links.send(Transfer::at(0), B, A, 100)),
            Some(110),
            "the other direction is another link"
        );
        assert_eq!(when(links.send(Transfer::at(1_000), A, B, 100)), Some(1_110));
    }

    #[test]
    fn a_fifo_link_keeps_the_order() {
        let mut links = links(Network {
            fifo: true,
            latency: Distribution::Uniform { min: 0, max: 1_000 },
            ..Network::default()
        });
        let arrivals: Vec<Fate> = (0..200).map(|now| links.send(Transfer::at(now), A, B, 0)).collect();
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
            let sent = Transfer { first: until, last: until + size };
            let Fate::Arrives(it) = links.send(sent, A, B, size) else { panic!("the network has no faults") };
            assert!(it.first >= until, "{it:?} after {until}");
            until = it.last;
        }
    }

    #[test]
    fn scripted_messages_keep_the_normal_link_delays() {
        let network = Network {
            fifo: true,
            bandwidth: Some(1_000_000_000),
            latency: Distribution::Constant(10),
            ..Network::default()
        };
        let mut links = links(network);
        links.script_fates(A, B, [ScriptedFate::Ok, ScriptedFate::Late(500)]);
        assert_eq!([links.channels().lose, links.channels().double], [false; 2]);
        let mut next = || when(links.send(Transfer::at(0), A, B, 100));
        assert_eq!([next(), next(), next()], [Some(110), Some(710), Some(710)]);
        links.script_fates(A, B, [ScriptedFate::Lost, ScriptedFate::Twice]);
        assert_eq!([links.channels().lose, links.channels().double], [true; 2]);
    }

    #[test]
    fn cuts_are_one_way_until_healed() {
        let mut links = links(Network::default());
        links.set_blocked(A, B, true);
        assert_eq!(links.send(Transfer::at(0), A, B, 0), Fate::Cut);
        assert!(matches!(links.send(Transfer::at(0), B, A, 0), Fate::Arrives(_)));
        assert_eq!(links.cuts(), [(A, B)]);
        links.heal();
        assert!(matches!(links.send(Transfer::at(0), A, B, 0), Fate::Arrives(_)));
    }

    #[test]
    fn link_faults_add_to_the_base_network() {
        let mut links = links(Network { latency: Distribution::Constant(10), ..Network::default() });
        links.set_weather(
            None,
            Some(B),
            Weather { delay: Some(Distribution::Constant(5)), ..Weather::default() },
        );
        assert_eq!(when(links.send(Transfer::at(0), A, B, 0)), Some(15));
        assert_eq!(when(links.send(Transfer::at(0), B, A, 0)), Some(10));
        links.set_weather(None, Some(B), Weather { corrupt: Probability::ALWAYS, ..Weather::default() });
        assert_eq!(links.send(Transfer::at(0), A, B, 0), Fate::Corrupt);
        links.set_weather(None, Some(B), Weather::default());
        assert_eq!(when(links.send(Transfer::at(0), A, B, 0)), Some(10));
    }

    #[test]
    fn scripted_fates_apply_in_order_and_then_end() {
        let mut links = links(Network { latency: Distribution::Constant(10), ..Network::default() });
        links.script_fates(
            A,
            B,
            [ScriptedFate::Lost, ScriptedFate::Ok, ScriptedFate::Twice, ScriptedFate::Late(3)],
        );
        let mut next = |from, to| links.send(Transfer::at(5), from, to, 0);
        assert_eq!(when(next(B, A)), Some(15), "another link");
        let both = Transfer::at(15);
        assert_eq!([next(A, B), next(A, B)], [Fate::Lost, Fate::Arrives(both)]);
        let copy = Transfer::at(15 + DUPLICATE_DELAY);
        assert_eq!([next(A, B), next(A, B)], [Fate::Twice(both, copy), Fate::Arrives(Transfer::at(18))]);
        assert_eq!(when(next(A, B)), Some(15));
    }

    #[test]
    fn a_link_costs_nothing_until_it_has_a_state() {
        let constant = Network { latency: Distribution::Constant(10), ..Network::default() };
        let mut links = links(constant);
        for from in 0..1_800 {
            assert_eq!(when(links.send(Transfer::at(0), NodeId(from), NodeId(1_800), 0)), Some(10));
        }
        assert_eq!(
            postcard::to_vec(&links).unwrap().len(),
            postcard::to_vec(&self::links(links.network)).unwrap().len()
        );
    }

    #[test]
    fn links_round_trip() {
        let mut links = links(Network { fifo: true, ..Network::default() });
        let send =
            |links: &mut Links| [(A, B), (B, A)].map(|(from, to)| links.send(Transfer::at(0), from, to, 0));
        send(&mut links);
        links.set_blocked(NodeId(3), B, true);
        links.script_fates(B, A, [ScriptedFate::Lost]);
        let saved = postcard::to_vec(&links).unwrap();
        let mut again: Links = postcard::from_bytes(&saved).unwrap();
        assert_eq!((again.cuts(), send(&mut again)), (links.cuts(), send(&mut links)));
    }

    #[test]
    fn links_have_independent_random_streams() {
        let run = |noise: bool| {
            let mut links = links(Network::default());
            (0..50)
                .map(|now| {
                    if noise {
                        links.send(Transfer::at(now), B, A, 0);
                    }
                    links.send(Transfer::at(now), A, B, 0)
                })
                .collect::<Vec<_>>()
        };
        assert_eq!(run(false), run(true));
    }
}
