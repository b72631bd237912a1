//! Clients that each send a sequence of pings to a server, one at a time.
//!
//! The state counts follow from arithmetic. A client with m pings has 2m + 1 local states (a ping in flight,
//! its response in flight, or finished). Clients are independent, so k clients have (2m + 1)^k distinct
//! states and depth 2mk + 1. A client whose ping or response is lost waits forever, so loss adds a third
//! local state per ping: (3m + 1)^k. Under symmetry reduction, only the number of clients in each local state
//! matters.
use std::convert::Infallible;

use distlab_sim::{Invalid, Value};

use super::Spec;
use super::packed::mix;
use crate::explore::{Model, Property};

const KINDS: [&str; 3] = ["Ping", "Pong", "Lose"];
const MAX_CLIENTS: usize = 8;
/// The status of a client's current ping: the ping is in flight, its response is in flight, or one was lost.
const PING: u8 = 0;
const PONG: u8 = 1;
const LOST: u8 = 2;

/// A model of clients that ping a server.
#[derive(Clone, Debug)]
pub struct Pings {
    clients: usize,
    pings: u8,
    loss: bool,
    properties: Vec<Property>,
}

/// One byte per client, encoded as `3 * responses received + status of the current ping`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State([u8; MAX_CLIENTS]);

/// The delivery or loss of a client's in-flight ping or response. `kind` indexes `KINDS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    client: u8,
    kind: u8,
}

impl Pings {
    /// Creates a model of `clients` clients that each send `pings` pings.
    ///
    /// # Errors
    /// Fails if `clients` is not between 1 and 8, or `pings` is not between 1 and 80.
    pub fn new(clients: u8, pings: u8, loss: bool) -> Result<Self, Invalid> {
        if !(1..=MAX_CLIENTS).contains(&usize::from(clients)) {
            return Err(Invalid::new("clients", clients, "1 to 8"));
        }
        if !(1..=80).contains(&pings) {
            return Err(Invalid::new("pings", pings, "1 to 80"));
        }
        let properties =
            vec![Property::sometimes("all are answered"), Property::eventually("all are answered some day")];
        Ok(Self { clients: clients.into(), pings, loss, properties })
    }

    fn word(state: &State) -> u64 {
        u64::from_le_bytes(state.0)
    }
}

impl Model for Pings {
    type State = State;
    type Action = Step;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        Ok(vec![State([0; MAX_CLIENTS])])
    }

    fn actions(&self, state: &State, actions: &mut Vec<Step>) -> Result<(), Infallible> {
        for (client, local) in (0..).zip(&state.0[..self.clients]) {
            let ping = local % 3;
            if local / 3 < self.pings && ping != LOST {
                actions.push(Step { client, kind: ping });
                if self.loss {
                    actions.push(Step { client, kind: LOST });
                }
            }
        }
        Ok(())
    }

    fn next(&self, state: &State, step: &Step) -> Result<Option<State>, Infallible> {
        let mut next = *state;
        let local = &mut next.0[usize::from(step.client)];
        *local = match step.kind {
            PING => *local + 1,
            PONG => *local + 2,
            _ => *local / 3 * 3 + LOST,
        };
        Ok(Some(next))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        mix(Self::word(state), lane)
    }
    fn canonical(&self, state: &State, lane: u64) -> Result<u64, Infallible> {
        let mut sorted = *state;
        sorted.0[..self.clients].sort_unstable();
        Ok(mix(Self::word(&sorted), lane))
    }

    fn kind(&self, step: &Step) -> u32 {
        step.kind.into()
    }
    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }
    fn fairness(&self, _: &State, step: &Step) -> Option<u64> {
        (step.kind != LOST).then(|| step.client.into())
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, _: usize, state: &State) -> Result<bool, Infallible> {
        Ok(state.0[..self.clients].iter().all(|it| it / 3 == self.pings))
    }
}

impl Spec for Pings {
    fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        let locals = &state.0[..self.clients];
        let in_flight = |local: &u8| match local % 3 {
            _ if local / 3 == self.pings => Value::Null,
            PING => "ping".into(),
            PONG => "pong".into(),
            _ => "lost".into(),
        };
        vec![
            ("answers", locals.iter().map(|it| Value::from(i64::from(it / 3))).collect()),
            ("under_way", locals.iter().map(in_flight).collect()),
        ]
    }
    fn show_action(&self, step: &Step) -> String {
        format!("{}({})", KINDS[usize::from(step.kind)], step.client + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::super::reference::explore;
    use super::*;

    #[test]
    fn state_counts_match_the_formula() {
        for (clients, pings) in [(1, 1), (1, 80), (2, 3), (3, 2), (4, 1)] {
            let count = |loss| explore(&Pings::new(clients, pings, loss).unwrap());
            let locals = |each: u64| (each * u64::from(pings) + 1).pow(clients.into());
            let (safe, lossy) = (count(false), count(true));
            assert_eq!((safe.distinct, lossy.distinct), (locals(2), locals(3)));
            assert_eq!(safe.depth, 2 * u32::from(clients) * u32::from(pings) + 1);
            assert_eq!(safe.found.avoided, [""; 0]);
            assert_eq!(lossy.found.avoided, ["all are answered some day"]);
        }
    }

    #[test]
    fn clients_are_symmetric() {
        let model = Pings::new(3, 2, false).unwrap();
        let hash = |locals: [u8; MAX_CLIENTS]| model.canonical(&State(locals), 0);
        assert_eq!(hash([3, 0, 1, 0, 0, 0, 0, 0]), hash([0, 1, 3, 0, 0, 0, 0, 0]));
        assert_ne!(hash([3, 0, 1, 0, 0, 0, 0, 0]), hash([0, 1, 4, 0, 0, 0, 0, 0]));
    }
}
