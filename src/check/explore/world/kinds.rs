//! Action kinds for coverage: the type of event, combined with the label of its message, timer or request.
use distlab_sim::Protocol;

use super::checker::Checker;
use super::{Failure, WorldModel};

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(super) enum Kind {
    Deliver,
    /// A message arrives at a node that is down.
    DeliverToCrashed,
    Start,
    Sync,
    Call,
    Fire,
    Recover,
    Heal,
    Crash,
    Drop,
    Duplicate,
    Cut,
    Notice,
    Lie,
}

const NAMES: [&str; 14] = [
    "deliver",
    "deliver to a crashed node",
    "start",
    "sync",
    "call",
    "timer",
    "recover",
    "heal",
    "crash",
    "drop",
    "duplicate",
    "cut",
    "notice",
    "lie",
];

impl Kind {
    /// Packs this event type and the id of a label (the name of a message, timer or request type) into an
    /// action kind. Id 0 is the empty label.
    pub fn of(self, label: u32) -> u32 {
        label << 4 | self as u32
    }
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    pub(super) fn name_of(&self, kind: u32) -> String {
        let name = NAMES[(kind & 15) as usize];
        match self.tables.labels.get(kind >> 4).value {
            "" => name.to_owned(),
            label => format!("{name} {label}"),
        }
    }

    /// Returns the name of `node`, for an error message.
    pub(super) fn name(&self, node: distlab_sim::NodeId) -> String {
        self.names[node.index()].clone()
    }

    /// Returns the error of the handler that has just run, if the user's checker reports one.
    pub(super) fn check_handler(&self) -> Result<(), Failure<J::Error>> {
        self.checker.after_handler().map_err(Failure::Judge)
    }
}
