//! The vocabulary of faults: one for every cluster, as data, so that plans can be saved, drawn and shrunk.
use distlab_data::{Deserialize, Serialize};

use super::distribution::Distribution;
use super::lie::How;
use super::protocol::{NodeId, Time};
use super::rng::Probability;

/// Something that happens to a world from outside.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Fault {
    /// A node loses its memory, its timers, and every write that is not durable, with the messages that
    /// waited for it.
    Crash {
        /// Which node.
        node: NodeId,
        /// Whether its machine loses power. Otherwise only the process dies: what it wrote is with the operating
        /// system, which goes on writing; only a loss of power before that ends can still take it.
        #[serde(default = "yes")]
        lose_unsynced: bool,
        /// Whether the first lost write may remain in part.
        #[serde(default)]
        torn: bool,
        /// Whether the last record on the disk cannot be read any more, durable or not: its checksum tells.
        #[serde(default)]
        corrupt: bool,
    },
    /// A crashed node comes up again, with its disk.
    Recover {
        /// Which node.
        node: NodeId,
    },
    /// A node crashes and its disk is blank afterwards.
    Wipe {
        /// Which node.
        node: NodeId,
    },
    /// A node stops to react (a long collection of garbage); what arrives waits.
    Pause {
        /// Which node.
        node: NodeId,
    },
    /// A paused node goes on with what has waited.
    Resume {
        /// Which node.
        node: NodeId,
    },
    /// A node takes longer for every input: `factor` times its service time, plus `extra`.
    Slow {
        /// Which node.
        node: NodeId,
        /// How many times its service time; 1 is normal.
        factor: f64,
        /// A time added to each input's service, in nanoseconds.
        #[serde(default)]
        extra: Time,
    },
    /// Messages from `from` to `to` are lost; also the other way unless `oneway`.
    Cut {
        /// The sending end.
        from: NodeId,
        /// The receiving end.
        to: NodeId,
        /// Whether the way back stays open.
        #[serde(default)]
        oneway: bool,
    },
    /// Takes back a cut.
    Mend {
        /// The sending end.
        from: NodeId,
        /// The receiving end.
        to: NodeId,
        /// Whether only this direction is mended.
        #[serde(default)]
        oneway: bool,
    },
    /// Messages between nodes of different groups are lost. Nodes in no group reach everybody.
    Partition {
        /// The groups; no node in two of them.
        groups: Vec<Vec<NodeId>>,
    },
    /// A node reaches nobody and is reached by nobody.
    Isolate {
        /// Which node.
        node: NodeId,
    },
    /// Every cut, partition and isolation ends.
    Heal,
    /// Bad weather on some links, on top of what the network does anyway; replaces earlier weather there.
    Weather {
        /// The sending end; none: all.
        #[serde(default)]
        from: Option<NodeId>,
        /// The receiving end; none: all.
        #[serde(default)]
        to: Option<NodeId>,
        /// How bad; the default is calm.
        weather: Weather,
    },
    /// A node drops some of its own messages: a process that fails by omission.
    Omit {
        /// Which node.
        node: NodeId,
        /// How often what it sends is lost.
        #[serde(default)]
        send: Probability,
        /// How often what it should receive is lost.
        #[serde(default)]
        receive: Probability,
        /// Only messages to or from this node.
        #[serde(default)]
        peer: Option<NodeId>,
        /// Only messages of this kind.
        #[serde(default)]
        kind: Option<String>,
    },
    /// A node says something else than it should: a process that fails arbitrarily. In the place of an earlier lie to the
    /// same peer about the same kind.
    Lie {
        /// Which node.
        node: NodeId,
        /// What it says instead; `truth` ends it.
        how: How,
        /// Only in messages to this node.
        #[serde(default)]
        peer: Option<NodeId>,
        /// Only in messages of this kind.
        #[serde(default)]
        kind: Option<String>,
        /// How often.
        #[serde(default = "always")]
        rate: Probability,
    },
    /// A clock jumps. Timers run on elapsed time and do not notice.
    ClockJump {
        /// Whose clock.
        node: NodeId,
        /// By how many nanoseconds; negative: back.
        by: i64,
    },
    /// A clock runs fast or slow from now on; timers run on it.
    ClockDrift {
        /// Whose clock.
        node: NodeId,
        /// Parts per billion fast (positive) or slow (negative, above -1,000,000,000).
        ppb: i64,
    },
    /// A clock's rate wanders by itself from now on: every so often it changes by up to a step, either way. In place
    /// of an earlier wander; with a step of 0 the rate stays what it is then.
    ClockWander {
        /// Whose clock.
        node: NodeId,
        /// From one change to the next, in nanoseconds.
        every: Time,
        /// The most that one change is, in parts per billion; no more than `most_ppb`.
        step_ppb: u32,
        /// How fast or slow it may get, in parts per billion; below 1,000,000,000.
        most_ppb: u32,
    },
    /// A clock stands still, and with it the timers.
    ClockFreeze {
        /// Whose clock.
        node: NodeId,
    },
    /// A frozen clock goes on.
    ClockThaw {
        /// Whose clock.
        node: NodeId,
    },
    /// A disk says that writes are durable when they are not.
    DiskLie {
        /// Whose disk.
        node: NodeId,
        /// How often a sync is a lie.
        probability: Probability,
    },
    /// A disk takes longer to sync: `factor` times its latency, plus `extra`.
    DiskSlow {
        /// Whose disk.
        node: NodeId,
        /// How many times its latency; 1 is normal.
        factor: f64,
        /// A time added to each sync, in nanoseconds.
        #[serde(default)]
        extra: Time,
    },
    /// A disk is full: no sync completes, and what waits for one waits.
    DiskFull {
        /// Whose disk.
        node: NodeId,
        /// Whether it is full from now on, or has room again.
        full: bool,
    },
    /// A fault of whoever has a role when it happens. Its repair, in the same words, is for the same node, whatever its
    /// role is by then.
    Whoever {
        /// What the node's status has for its `role`; of several nodes, the one of the latest `term` is meant.
        role: String,
        /// In whose place it is put.
        stand_in: NodeId,
        /// What happens.
        fault: Box<Fault>,
    },
}

/// What may go wrong with messages on a link.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Weather {
    /// How often a message is lost.
    pub loss: Probability,
    /// How often a message arrives twice.
    pub duplicate: Probability,
    /// How often a message arrives damaged; its checksum shows it, and it is dropped.
    pub corrupt: Probability,
    /// A time added to every delivery.
    pub delay: Option<Distribution>,
}

impl Weather {
    /// Whether nothing goes wrong.
    pub fn is_calm(&self) -> bool {
        *self == Self::default()
    }
}

fn yes() -> bool {
    true
}

fn always() -> Probability {
    Probability::ALWAYS
}

impl Fault {
    /// A node's machine loses power, and nothing is broken by that.
    pub fn crash(node: NodeId) -> Self {
        Self::Crash { node, lose_unsynced: true, torn: false, corrupt: false }
    }

    /// Every node it names.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.clone().nodes_mut().into_iter().map(|it| *it).collect()
    }

    fn nodes_mut(&mut self) -> Vec<&mut NodeId> {
        match self {
            Self::Crash { node, .. }
            | Self::Recover { node }
            | Self::Wipe { node }
            | Self::Pause { node }
            | Self::Resume { node }
            | Self::Slow { node, .. }
            | Self::Isolate { node }
            | Self::ClockJump { node, .. }
            | Self::ClockDrift { node, .. }
            | Self::ClockWander { node, .. }
            | Self::ClockFreeze { node }
            | Self::ClockThaw { node }
            | Self::DiskLie { node, .. }
            | Self::DiskSlow { node, .. }
            | Self::DiskFull { node, .. } => vec![node],
            Self::Omit { node, peer, .. } => [node].into_iter().chain(peer).collect(),
            Self::Lie { node, peer, how, .. } => {
                let other = if let How::As(other) = how { Some(other) } else { None };
                [node].into_iter().chain(other).chain(peer).collect()
            }
            Self::Cut { from, to, .. } | Self::Mend { from, to, .. } => vec![from, to],
            Self::Partition { groups } => groups.iter_mut().flatten().collect(),
            Self::Weather { from, to, .. } => from.iter_mut().chain(to).collect(),
            Self::Heal => Vec::new(),
            Self::Whoever { stand_in, fault, .. } => {
                [stand_in].into_iter().chain(fault.nodes_mut()).collect()
            }
        }
    }

    /// The same, with another node in the place of one.
    pub(super) fn instead(&self, of: NodeId, node: NodeId) -> Self {
        let mut fault = self.clone();
        fault.nodes_mut().into_iter().filter(|it| **it == of).for_each(|it| *it = node);
        fault
    }

    /// What takes it back; `None`: nothing does, or it is itself the end of a fault.
    pub fn repair(&self) -> Option<Self> {
        const NEVER: Probability = Probability::NEVER;
        let repair = match *self {
            Self::Crash { node, .. } | Self::Wipe { node } => Self::Recover { node },
            Self::Pause { node } => Self::Resume { node },
            Self::Slow { node, .. } => Self::Slow { node, factor: 1.0, extra: 0 },
            Self::Cut { from, to, oneway } => Self::Mend { from, to, oneway },
            Self::Partition { .. } | Self::Isolate { .. } => Self::Heal,
            Self::Weather { from, to, .. } => Self::Weather { from, to, weather: Weather::default() },
            Self::Omit { node, peer, ref kind, .. } => {
                Self::Omit { node, send: NEVER, receive: NEVER, peer, kind: kind.clone() }
            }
            Self::Lie { node, peer, ref kind, rate, .. } => {
                Self::Lie { node, how: How::Truth, peer, kind: kind.clone(), rate }
            }
            Self::ClockJump { node, by } => Self::ClockJump { node, by: by.checked_neg()? },
            Self::ClockDrift { node, .. } => Self::ClockDrift { node, ppb: 0 },
            Self::ClockWander { node, every, most_ppb, .. } => {
                Self::ClockWander { node, every, step_ppb: 0, most_ppb }
            }
            Self::ClockFreeze { node } => Self::ClockThaw { node },
            Self::DiskLie { node, .. } => Self::DiskLie { node, probability: NEVER },
            Self::DiskSlow { node, .. } => Self::DiskSlow { node, factor: 1.0, extra: 0 },
            Self::DiskFull { node, .. } => Self::DiskFull { node, full: false },
            Self::Whoever { ref role, stand_in, ref fault } => match fault.repair()? {
                Self::Heal => Self::Heal,
                repair => Self::Whoever { role: role.clone(), stand_in, fault: Box::new(repair) },
            },
            Self::Recover { .. }
            | Self::Resume { .. }
            | Self::Mend { .. }
            | Self::Heal
            | Self::ClockThaw { .. } => return None,
        };
        Some(repair).filter(|it| it != self)
    }
}
