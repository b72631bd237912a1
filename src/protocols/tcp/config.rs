//! How a host is set up, and the ways to set it up wrong on purpose.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Span, Time};

pub(super) const SECOND: Time = 1_000_000_000;

/// How a host is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The number of the first SYN; those of later connections are further on.
    pub isn: u32,
    /// How many bytes a segment carries at most.
    pub mss: u32,
    /// How many full segments may be under way: always, or at first.
    pub window: u32,
    /// How that changes.
    pub congestion: Congestion,
    /// What the numbers count.
    pub counts: Counts,
    /// The least time before something is sent again, once a round trip was measured.
    pub least: Time,
    /// The most.
    pub most: Time,
    /// How often a SYN is sent again.
    pub tries: u32,
    /// How often anything else is sent again.
    pub repeats: u32,
    /// How a silent connection is tried.
    pub keep_alive: Option<KeepAlive>,
    /// How long an end that has closed first remembers the connection.
    pub linger: Time,
    /// The rule this host breaks: for testing the tests.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            isn: 100,
            mss: 1_000,
            window: 10,
            congestion: Congestion::None,
            counts: Counts::Bytes,
            least: SECOND,
            most: 120 * SECOND,
            tries: 6,
            repeats: 15,
            keep_alive: None,
            linger: 60 * SECOND,
            mutant: None,
        }
    }
}

impl Config {
    /// Whether a segment takes one number, whatever it carries.
    pub(super) fn by_segment(&self) -> bool {
        self.counts == Counts::Segments
    }

    /// What a full segment takes of the numbers.
    pub(super) fn unit(&self) -> u64 {
        if self.by_segment() { 1 } else { self.mss.max(1).into() }
    }

    /// How much may be under way at first.
    pub(super) fn first_window(&self) -> u64 {
        self.unit() * u64::from(self.window.max(1))
    }

    /// How much the other end may send ahead of the program.
    pub(super) fn room(&self) -> u64 {
        match self.congestion {
            Congestion::None => self.first_window(),
            Congestion::Reno => 1 << 30, // no buffer is in the way of what is to be seen
        }
    }

    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// How much may be under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Congestion {
    /// Always the same.
    #[default]
    None,
    /// Slow start, congestion avoidance, fast retransmit and fast recovery (RFC 5681).
    Reno,
}

/// What the numbers count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Counts {
    /// Bytes, SYN and FIN.
    #[default]
    Bytes,
    /// Segments, as the notes draw it: an acknowledgement has a number too, and if it is lost nobody sends that again.
    Segments,
}

/// How a connection is tried on which nothing is heard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeepAlive {
    /// How long nothing must have been heard before the first probe.
    pub idle: Span,
    /// How long an answer to a probe may take.
    pub every: Span,
    /// How many probes go out.
    pub probes: u32,
}

impl Default for KeepAlive {
    /// As Go's `net` has it: a machine that vanishes is noticed after 150 s.
    fn default() -> Self {
        let every = Span::exactly(15 * SECOND);
        Self { idle: every, every, probes: 9 }
    }
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Gives the program bytes again that come again.
    KeepOld,
    /// Gives the program bytes before those that are missing.
    SkipGaps,
    /// Acknowledges everything that has come, whether or not something before it is missing.
    AckBeyondGaps,
    /// Believes a FIN that has overtaken bytes.
    EndEarly,
    /// Sends as much as it has, whatever the other end has room for.
    IgnoreWindow,
}
