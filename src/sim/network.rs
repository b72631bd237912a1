//! How messages travel, as far as all links have it in common.
use distlab_data::{Deserialize, Serialize};

use super::distribution::Distribution;
use super::error::Error;
use super::protocol::{NodeId, Time};
use super::rng::Probability;

/// What all links have in common.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Network {
    /// How long a message is under way.
    pub latency: Distribution,
    /// How often a message is lost.
    pub loss: Probability,
    /// How often a message arrives twice.
    pub duplicate: Probability,
    /// Bytes a second of each link; messages queue for it. None: no limit.
    pub bandwidth: Option<u64>,
    /// Bytes a second into each node, and out of it; messages of all links queue for it. None: no limit.
    pub interface: Option<u64>,
    /// Bytes a second that all messages share, or with `places` all between different places. None: no limit.
    pub backbone: Option<u64>,
    /// Whether messages of one link arrive in the order in which they left.
    pub fifo: bool,
    /// Where nodes are, if that matters.
    pub places: Option<Places>,
    /// Whether to count bytes also where no bandwidth asks for sizes.
    pub count_bytes: bool,
    /// Whether [`Metrics::kinds`](super::Metrics::kinds) counts.
    pub count_kinds: bool,
}

impl Default for Network {
    /// A calm local network: 0.5 to 1.5 ms one way, nothing lost, order not kept.
    fn default() -> Self {
        Self {
            latency: Distribution::Uniform { min: 500_000, max: 1_500_000 },
            loss: Probability::default(),
            duplicate: Probability::default(),
            bandwidth: None,
            interface: None,
            backbone: None,
            fifo: false,
            places: None,
            count_bytes: false,
            count_kinds: false,
        }
    }
}

/// A geographic matrix: a fixed time between places, to which the latency is added.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Places {
    /// The place of each node, by index; node `i` is at `of[i % of.len()]`.
    pub of: Vec<u32>,
    /// Nanoseconds from place to place.
    pub between: Vec<Vec<Time>>,
}

impl Places {
    fn place(&self, node: NodeId) -> usize {
        self.of[node.index() % self.of.len()] as usize
    }

    #[inline]
    pub(super) fn delay(&self, from: NodeId, to: NodeId) -> Time {
        self.between[self.place(from)][self.place(to)]
    }
}

impl Network {
    /// Whether all parameters make sense.
    ///
    /// # Errors
    /// [`Error::Parameter`] with the first that does not.
    pub fn check(&self) -> Result<(), Error> {
        self.latency.check().map_err(|it| it.within("network.latency"))?;
        let capacities = [
            ("network.bandwidth", self.bandwidth),
            ("network.interface", self.interface),
            ("network.backbone", self.backbone),
        ];
        if let Some((name, _)) = capacities.into_iter().find(|(_, it)| *it == Some(0)) {
            return Err(Error::parameter(name, 0, "at least 1 byte a second, or none for no limit"));
        }
        let Some(places) = &self.places else { return Ok(()) };
        let size = places.between.len();
        if places.of.is_empty() || places.of.iter().any(|&it| it as usize >= size) {
            return Err(Error::parameter(
                "network.places.of",
                format!("{:?}", places.of),
                "at least one, each a row of `between`",
            ));
        }
        if places.between.iter().any(|row| row.len() != size) {
            return Err(Error::parameter("network.places.between", size, "a square matrix of durations"));
        }
        Ok(())
    }

    #[inline]
    pub(super) fn needs_sizes(&self) -> bool {
        self.bandwidth.is_some() || self.count_bytes || self.has_capacity()
    }

    /// Whether messages share more than their link.
    #[inline]
    pub(super) fn has_capacity(&self) -> bool {
        self.interface.is_some() || self.backbone.is_some()
    }

    /// The backbone's bytes a second, if messages between these nodes cross it.
    #[inline]
    pub(super) fn backbone_between(&self, from: NodeId, to: NodeId) -> Option<u64> {
        let crosses = |places: &Places| places.place(from) != places.place(to);
        self.backbone.filter(|_| self.places.as_ref().is_none_or(crosses))
    }

    /// How long every message is under way, if nothing is drawn or kept for any.
    #[inline]
    pub(super) fn always_takes(&self) -> Option<Time> {
        let Distribution::Constant(latency) = self.latency else { return None };
        let certain = self.loss == Probability::NEVER && self.duplicate == Probability::NEVER;
        (certain && self.bandwidth.is_none() && !self.fifo).then_some(latency)
    }
}
