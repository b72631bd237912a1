//! Failover between a primary and a backup, with an arbiter that prevents split brain.
//!
//! Neither server can distinguish a crash of the other from a partition between them. If a server that
//! suspects the other simply continues alone, both may become primary. With an arbiter (an atomic
//! test-and-set flag that both can reach), one server continues and the other stops. If reading and setting
//! the flag are separate steps, split brain is possible again. The model allows at most one crash and one
//! partition. It is original to this project, so there are no published state counts.
use std::convert::Infallible;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Value;

use super::Spec;
use super::packed::{mix, word};
use crate::explore::{Model, Property};

const KINDS: [&str; 5] = ["Cut", "Crash", "Suspect", "Ask", "Set"];
const NAMES: [&str; 2] = ["primary", "backup"];

/// A model of primary-backup failover.
#[derive(Clone, Debug)]
pub struct PrimaryBackup {
    arbiter: Arbiter,
    properties: Vec<Property>,
}

/// The mechanism that decides which server continues alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Arbiter {
    /// A flag with an atomic test-and-set operation.
    #[default]
    TestAndSet,
    /// A flag that is read and set in two separate steps.
    ReadThenSet,
    /// No arbiter: a server continues alone as soon as it suspects the other.
    Nobody,
}

/// The local state of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Mode {
    /// The server operates together with the other one.
    Together,
    /// The server suspects that the other one has crashed.
    Suspects,
    /// The server has read that the flag is free.
    SawFree,
    /// The server continues alone, as the primary.
    Alone,
    /// The server lost the arbitration and has halted.
    Stopped,
    /// The server has crashed.
    Down,
}

/// The modes of the servers, whether they are partitioned, and which server has set the flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    modes: [Mode; 2],
    cut: bool,
    flag: Option<u8>,
}

/// An action of a server, or a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The link between the servers is cut.
    Cut,
    /// A server crashes.
    Crash(u8),
    /// A server starts to suspect the other.
    Suspect(u8),
    /// A server queries the arbiter, if there is one.
    Ask(u8),
    /// A server that has read a free flag sets it.
    Set(u8),
}

impl PrimaryBackup {
    /// Creates the model with the given arbiter.
    pub fn new(arbiter: Arbiter) -> Self {
        let properties = vec![
            Property::always("at most one goes on alone"),
            Property::sometimes("the primary goes on alone"),
            Property::sometimes("the backup goes on alone"),
        ];
        Self { arbiter, properties }
    }

    fn arbitrate(&self, state: &State, own: u8) -> Mode {
        match (self.arbiter, state.flag) {
            (Arbiter::Nobody, _) => Mode::Alone,
            (_, Some(winner)) if winner != own => Mode::Stopped,
            (Arbiter::TestAndSet, _) => Mode::Alone,
            (Arbiter::ReadThenSet, _) => Mode::SawFree,
        }
    }
}

impl Model for PrimaryBackup {
    type State = State;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        Ok(vec![State { modes: [Mode::Together; 2], cut: false, flag: None }])
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        if !state.cut {
            actions.push(Action::Cut);
        }
        for (server, mode) in (0..).zip(state.modes) {
            if !state.modes.contains(&Mode::Down) {
                actions.push(Action::Crash(server));
            }
            let peer_unreachable = state.cut || state.modes[usize::from(1 - server)] == Mode::Down;
            match mode {
                Mode::Together if peer_unreachable => actions.push(Action::Suspect(server)),
                Mode::Suspects => actions.push(Action::Ask(server)),
                Mode::SawFree => actions.push(Action::Set(server)),
                _ => {}
            }
        }
        Ok(())
    }

    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Infallible> {
        let mut next = *state;
        match *action {
            Action::Cut => next.cut = true,
            Action::Crash(server) => next.modes[usize::from(server)] = Mode::Down,
            Action::Suspect(server) => next.modes[usize::from(server)] = Mode::Suspects,
            Action::Ask(server) => {
                let mode = self.arbitrate(state, server);
                next.modes[usize::from(server)] = mode;
                if self.arbiter == Arbiter::TestAndSet && mode == Mode::Alone {
                    next.flag = Some(server);
                }
            }
            Action::Set(server) => {
                next.modes[usize::from(server)] = Mode::Alone;
                next.flag = Some(server);
            }
        }
        Ok(Some(next))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        let modes = state.modes.map(|it| (it as u64, 3));
        let flag = state.flag.map_or(0, |it| u64::from(it) + 1);
        mix(word(modes.into_iter().chain([(state.cut.into(), 1), (flag, 2)])), lane)
    }

    fn kind(&self, action: &Action) -> u32 {
        match action {
            Action::Cut => 0,
            Action::Crash(_) => 1,
            Action::Suspect(_) => 2,
            Action::Ask(_) => 3,
            Action::Set(_) => 4,
        }
    }
    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }
    fn fairness(&self, _: &State, action: &Action) -> Option<u64> {
        match action {
            Action::Cut | Action::Crash(_) => None,
            Action::Suspect(server) | Action::Ask(server) | Action::Set(server) => Some((*server).into()),
        }
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        Ok(match property {
            0 => state.modes != [Mode::Alone; 2],
            server => state.modes[server - 1] == Mode::Alone,
        })
    }
}

impl Spec for PrimaryBackup {
    fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        let mode = |it: &Mode| {
            Value::from(match it {
                Mode::Together => "together",
                Mode::Suspects => "suspects",
                Mode::SawFree => "saw_free",
                Mode::Alone => "alone",
                Mode::Stopped => "stopped",
                Mode::Down => "down",
            })
        };
        vec![
            ("primary", mode(&state.modes[0])),
            ("backup", mode(&state.modes[1])),
            ("cut", state.cut.into()),
            ("flag", state.flag.map(|it| NAMES[usize::from(it)]).into()),
        ]
    }
    fn show_action(&self, action: &Action) -> String {
        let kind = KINDS[self.kind(action) as usize];
        match action {
            Action::Cut => kind.to_owned(),
            Action::Crash(it) | Action::Suspect(it) | Action::Ask(it) | Action::Set(it) => {
                format!("{kind}({})", NAMES[usize::from(*it)])
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::reference::explore;
    use super::*;

    #[test]
    fn two_primaries_appear_without_an_arbiter_and_never_with_one() {
        let found = |arbiter| explore(&PrimaryBackup::new(arbiter)).found;
        for arbiter in [Arbiter::Nobody, Arbiter::ReadThenSet] {
            assert_eq!(found(arbiter).violated, ["at most one goes on alone"]);
        }
        let found = found(Arbiter::TestAndSet);
        assert_eq!((found.violated.len(), found.unseen.len()), (0, 0));
    }
}
