//! Schedules: lists of steps that decide which requests, messages and timers occur, in place of the simulator.
//!
//! A search records its decisions as a schedule, and shrinking removes steps from it. A step that is not possible at
//! its time has no effect, so every part of a schedule is a schedule too.
use distlab_data::{Deserialize, Serialize};

use crate::{NodeId, Time};

/// The kinds of events that occur only through the steps of a schedule, until its end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Control {
    /// Whether workloads send no requests of their own.
    pub requests: bool,
    /// Whether the network delivers no messages of its own.
    pub messages: bool,
    /// Whether all clocks stand still, except when a step fires a timer.
    pub timers: bool,
    /// Whether a message that no step delivers is lost. Otherwise it arrives at the end of the schedule.
    pub lossy: bool,
    /// The least and the greatest age at which a step can deliver a message, in nanoseconds; any if `None`.
    pub delays: Option<(Time, Time)>,
}

/// A step of a schedule. `C` is the type of requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Step<C> {
    /// Delivers the message of a link and kind whose time of sending is closest to `sent`. On a FIFO link, the
    /// earlier messages are lost, or the earliest is delivered instead if the schedule is not lossy.
    Deliver {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The [label](crate::label) of the message.
        kind: String,
        /// The time at which the message was sent, in nanoseconds.
        sent: Time,
        /// The position of the message among those with the same link, kind and time, from 0.
        #[serde(default)]
        index: u32,
        /// Whether the message may have been delivered before.
        #[serde(default)]
        duplicate: bool,
    },
    /// Advances the clock of a node to its next timer, and fires that timer.
    Fire {
        /// The node.
        node: NodeId,
    },
    /// Sends a request to a node.
    Call {
        /// The node.
        node: NodeId,
        /// The request.
        call: C,
        /// The workload to which the request belongs. In a closed loop, the client must be idle.
        #[serde(default)]
        load: Option<u32>,
    },
    /// Ends the schedule.
    End {
        /// For each workload, the number of requests to skip, so that it writes no value of the schedule again.
        #[serde(default)]
        drawn: Vec<u64>,
    },
}

impl<C> Step<C> {
    /// Converts the request of this step, if it has one.
    pub fn map_call<D>(self, convert: impl FnOnce(C) -> D) -> Step<D> {
        match self {
            Self::Deliver { from, to, kind, sent, index, duplicate } => {
                Step::Deliver { from, to, kind, sent, index, duplicate }
            }
            Self::Fire { node } => Step::Fire { node },
            Self::Call { node, call, load } => Step::Call { node, call: convert(call), load },
            Self::End { drawn } => Step::End { drawn },
        }
    }
}

/// A message that was sent while a schedule controls the messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SentMessage {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The [label](crate::label) of the message.
    pub kind: crate::Label,
    /// The time of sending, in nanoseconds.
    pub sent: Time,
    /// The position of the message among those with the same link, kind and time, from 0.
    pub index: u32,
    /// Whether a step has delivered the message.
    pub is_delivered: bool,
    /// The id of the message in the trace.
    number: u64,
}

impl SentMessage {
    /// Returns the step that delivers this message, or a duplicate if it was delivered before.
    pub fn delivery<C>(&self) -> Step<C> {
        let Self { from, to, sent, index, is_delivered: duplicate, .. } = *self;
        Step::Deliver { from, to, kind: self.kind.to_string(), sent, index, duplicate }
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }
}

/// The messages that were sent under a schedule, without their contents.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct MessageLog {
    pub(crate) all: Vec<SentMessage>,
    links: crate::SortedMap<(NodeId, NodeId), LinkLog>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct LinkLog {
    /// The positions of the link's messages in `MessageLog::all`, in the order of sending.
    messages: Vec<usize>,
    /// The position in `messages` of the latest message that was delivered.
    latest: usize,
}

/// The message that a step asks for.
pub(crate) struct Wanted<'a> {
    pub(crate) link: (NodeId, NodeId),
    pub(crate) kind: &'a str,
    /// Tells whether `kind` is the parent kind of the message at a position in `MessageLog::all`.
    pub(crate) is_parent_of: &'a dyn Fn(usize) -> bool,
    pub(crate) sent: Time,
    pub(crate) index: u32,
    pub(crate) duplicate: bool,
}

impl MessageLog {
    pub(crate) fn push(&mut self, (from, to): (NodeId, NodeId), kind: &'static str, sent: Time, number: u64) {
        let link = &mut self.links.entry((from, to)).or_default().messages;
        let simultaneous = link.iter().rev().map(|at| &self.all[*at]).take_while(|other| other.sent == sent);
        let index = { simultaneous }.find(|other| other.kind == kind).map_or(0, |other| other.index + 1);
        link.push(self.all.len());
        self.all.push(SentMessage { from, to, kind: kind.into(), sent, index, is_delivered: false, number });
    }

    /// Finds the message that a step delivers at `now`, and returns its position in `all`.
    pub(crate) fn choose(
        &mut self,
        wanted: &Wanted<'_>,
        now: Time,
        control: Control,
        fifo: bool,
    ) -> Option<usize> {
        let (link, all) = (self.links.get_mut(&wanted.link)?, &self.all);
        let message = |position: &usize| &all[link.messages[*position]];
        let (least, greatest) = control.delays.unwrap_or((0, Time::MAX));
        let oldest = link.messages.partition_point(|at| now - all[*at].sent > greatest);
        let first = oldest.max(if fifo { link.latest } else { 0 });
        let end = link.messages.partition_point(|at| now - all[*at].sent >= least).max(first);
        let fits = |position: &usize| {
            let message = message(position);
            message.kind == wanted.kind && (wanted.duplicate || !message.is_delivered)
        };
        let distance = |position: &usize| {
            let message = message(position);
            (message.sent.abs_diff(wanted.sent), message.index.abs_diff(wanted.index))
        };
        let middle = link.messages.partition_point(|at| all[*at].sent < wanted.sent).clamp(first, end);
        let exact = (middle..end).take_while(|position| message(position).sent == wanted.sent);
        let is_special_case = |position: &usize| {
            (wanted.is_parent_of)(link.messages[*position])
                && (wanted.duplicate || !message(position).is_delivered)
        };
        let same = exact.clone().find(|position| distance(position) == (0, 0) && fits(position));
        let mut chosen = match same.or_else(|| { exact }.find(is_special_case)) {
            Some(position) => position,
            None => (first..middle)
                .rfind(fits)
                .into_iter()
                .chain((middle..end).find(fits))
                .min_by_key(distance)?,
        };
        if fifo && !control.lossy {
            chosen = (first..chosen).find(|position| !message(position).is_delivered).unwrap_or(chosen);
        }
        link.latest = link.latest.max(chosen);
        Some(link.messages[chosen])
    }
}
