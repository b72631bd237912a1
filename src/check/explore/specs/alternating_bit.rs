//! The alternating bit protocol: reliable transfer over a lossy channel with one-bit sequence numbers
//! (Bartlett, Scantlebury and Wilkinson, 1969).
//!
//! The model follows `MCAlternatingBit.tla` in the TLA+ examples (Specifying Systems, chapter 14). With the
//! published constants (two values, and at most two messages and two acknowledgements in flight) it has 240
//! distinct states and depth 10. An action that would exceed the bound is listed but has no successor.
//!
//! The published liveness property needs *strong* fairness of receiving. Under weak fairness the channel may
//! lose every message, and the model checker finds that behavior. Without loss, weak fairness is enough.
use std::convert::Infallible;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, Value};

use super::Spec;
use super::packed::{mix, word};
use crate::explore::{Model, Property};

const KINDS: [&str; 7] = ["SndNewValue", "ReSndMsg", "RcvMsg", "SndAck", "RcvAck", "LoseMsg", "LoseAck"];
const MAX_IN_FLIGHT: usize = 4;

/// A model of the alternating bit protocol.
#[derive(Clone, Debug)]
pub struct AlternatingBit {
    values: u8,
    in_flight: usize,
    loss: bool,
    flaw: Option<Flaw>,
    properties: Vec<Property>,
}

/// A deliberate bug in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flaw {
    /// The sender accepts any acknowledgement, whatever its bit.
    TrustsAnyAcknowledgement,
    /// The receiver acknowledges the bit that it expects next instead of the bit that it received.
    AcknowledgesAhead,
}

/// A FIFO channel, oldest item first. A data message is encoded as `value << 1 | sequence bit`, and an
/// acknowledgement as its bit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Channel {
    length: u8,
    items: [u8; MAX_IN_FLIGHT],
}

impl Channel {
    fn as_slice(&self) -> &[u8] {
        &self.items[..self.length.into()]
    }
    /// Returns the channel with `item` appended, or `None` if it is full.
    fn with(mut self, item: u8, capacity: usize) -> Option<Self> {
        let length = usize::from(self.length);
        (length < capacity).then(|| {
            self.items[length] = item;
            self.length += 1;
            self
        })
    }
    /// Returns the channel without the item at `index`. Unused slots stay zero, so that equal channels
    /// compare equal.
    fn without(mut self, index: u8) -> Self {
        self.items[index.into()..].rotate_left(1);
        self.items[MAX_IN_FLIGHT - 1] = 0;
        self.length -= 1;
        self
    }
}

/// The two channels, the sender's current and last acknowledged bit, the receiver's bit, and the values last
/// sent and received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    messages: Channel,
    acknowledgements: Channel,
    sender_bit: u8,
    acknowledged_bit: u8,
    receiver_bit: u8,
    sent: u8,
    received: u8,
}

/// An action of the protocol or of the channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The sender sends the next value.
    SendNew(u8),
    /// The sender retransmits the current value.
    SendAgain,
    /// The receiver receives a message.
    Receive,
    /// The receiver acknowledges the last bit that it received.
    Acknowledge,
    /// The sender receives an acknowledgement.
    TakeAcknowledgement,
    /// The message at this index of the channel is lost.
    LoseMessage(u8),
    /// The acknowledgement at this index of the channel is lost.
    LoseAcknowledgement(u8),
}

impl AlternatingBit {
    /// Creates a model with `values` distinct values and channels that hold `in_flight` items each.
    ///
    /// # Errors
    /// Fails if `values` or `in_flight` is not between 1 and 4.
    pub fn new(values: u8, in_flight: u8, loss: bool, flaw: Option<Flaw>) -> Result<Self, Invalid> {
        if !(1..=4).contains(&values) {
            return Err(Invalid::new("values", values, "1 to 4"));
        }
        if !(1..=MAX_IN_FLIGHT).contains(&usize::from(in_flight)) {
            return Err(Invalid::new("under_way", in_flight, "1 to 4"));
        }
        let properties = vec![
            Property::always("what is received is what was sent"),
            Property::always("only what is received is acknowledged"),
            Property::sometimes("a value is received"),
            Property::sometimes("a value is acknowledged by way of a new one"),
        ];
        Ok(Self { values, in_flight: in_flight.into(), loss, flaw, properties })
    }
}

impl Model for AlternatingBit {
    type State = State;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        let mut states = vec![];
        for bit in 0..2 {
            for sent in 0..self.values {
                states.extend((0..self.values).map(|received| State {
                    messages: Channel::default(),
                    acknowledgements: Channel::default(),
                    sender_bit: bit,
                    acknowledged_bit: bit,
                    receiver_bit: bit,
                    sent,
                    received,
                }));
            }
        }
        Ok(states)
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        if state.acknowledged_bit == state.sender_bit {
            actions.extend((0..self.values).map(Action::SendNew));
        } else {
            actions.push(Action::SendAgain);
        }
        if state.messages.length > 0 {
            actions.push(Action::Receive);
        }
        actions.push(Action::Acknowledge);
        if state.acknowledgements.length > 0 {
            actions.push(Action::TakeAcknowledgement);
        }
        if self.loss {
            actions.extend((0..state.messages.length).map(Action::LoseMessage));
            actions.extend((0..state.acknowledgements.length).map(Action::LoseAcknowledgement));
        }
        Ok(())
    }

    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Infallible> {
        let mut next = *state;
        match *action {
            Action::SendNew(value) => {
                next.sent = value;
                next.sender_bit = 1 - state.sender_bit;
                return Ok(self.send(next));
            }
            Action::SendAgain => return Ok(self.send(next)),
            Action::Receive => {
                let message = state.messages.items[0];
                next.messages = state.messages.without(0);
                (next.receiver_bit, next.received) = (message & 1, message >> 1);
            }
            Action::Acknowledge => {
                let ahead = u8::from(self.flaw == Some(Flaw::AcknowledgesAhead));
                let channel = state.acknowledgements.with(state.receiver_bit ^ ahead, self.in_flight);
                return Ok(channel.map(|acknowledgements| State { acknowledgements, ..next }));
            }
            Action::TakeAcknowledgement => {
                next.acknowledgements = state.acknowledgements.without(0);
                next.acknowledged_bit = match self.flaw {
                    Some(Flaw::TrustsAnyAcknowledgement) => state.sender_bit,
                    _ => state.acknowledgements.items[0],
                };
            }
            Action::LoseMessage(index) => next.messages = state.messages.without(index),
            Action::LoseAcknowledgement(index) => {
                next.acknowledgements = state.acknowledgements.without(index);
            }
        }
        Ok(Some(next))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        let bits = [state.sender_bit, state.acknowledged_bit, state.receiver_bit].map(|it| (it.into(), 1));
        let values = [state.sent, state.received].map(|it| (it.into(), 2));
        let channels =
            [(state.messages, 3), (state.acknowledgements, 1)].into_iter().flat_map(|(channel, width)| {
                let items = channel.items.map(|it| (it.into(), width));
                items.into_iter().chain([(channel.length.into(), 3)])
            });
        mix(word(channels.chain(bits).chain(values)), lane)
    }

    fn kind(&self, action: &Action) -> u32 {
        match action {
            Action::SendNew(_) => 0,
            Action::SendAgain => 1,
            Action::Receive => 2,
            Action::Acknowledge => 3,
            Action::TakeAcknowledgement => 4,
            Action::LoseMessage(_) => 5,
            Action::LoseAcknowledgement(_) => 6,
        }
    }
    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }
    fn fairness(&self, _: &State, action: &Action) -> Option<u64> {
        let fair = matches!(
            action,
            Action::SendAgain | Action::Receive | Action::Acknowledge | Action::TakeAcknowledgement
        );
        fair.then(|| self.kind(action).into())
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        let waits = state.acknowledged_bit != state.sender_bit;
        let arrived = state.receiver_bit == state.sender_bit;
        Ok(match property {
            0 => !(waits && arrived) || state.received == state.sent,
            1 => waits || arrived,
            2 => waits && arrived,
            _ => waits && !arrived,
        })
    }
}

impl AlternatingBit {
    fn send(&self, state: State) -> Option<State> {
        let channel = state.messages.with((state.sent << 1) | state.sender_bit, self.in_flight);
        channel.map(|messages| State { messages, ..state })
    }
}

impl Spec for AlternatingBit {
    fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        let value = |it: u8| Value::from(format!("d{}", it + 1).as_str());
        let bit = |it: u8| Value::from(i64::from(it));
        let message = |it: &u8| [bit(it & 1), value(it >> 1)].into_iter().collect();
        vec![
            ("msgQ", state.messages.as_slice().iter().map(message).collect()),
            ("ackQ", state.acknowledgements.as_slice().iter().map(|it| bit(*it)).collect()),
            ("sBit", bit(state.sender_bit)),
            ("sAck", bit(state.acknowledged_bit)),
            ("rBit", bit(state.receiver_bit)),
            ("sent", value(state.sent)),
            ("rcvd", value(state.received)),
        ]
    }
    fn show_action(&self, action: &Action) -> String {
        let kind = KINDS[self.kind(action) as usize];
        match action {
            Action::SendNew(value) => format!("{kind}(d{})", value + 1),
            Action::LoseMessage(index) | Action::LoseAcknowledgement(index) => {
                format!("{kind}({})", index + 1)
            }
            _ => kind.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::reference::{Found, explore};
    use super::super::starting::Starting;
    use super::*;

    fn new(loss: bool, flaw: Option<Flaw>) -> AlternatingBit {
        AlternatingBit::new(2, 2, loss, flaw).unwrap()
    }

    #[test]
    fn a_sender_that_trusts_any_acknowledgement_is_found() {
        let published = explore(&new(true, None));
        assert_eq!(published.found, Found::default());
        assert_eq!(published.generated + published.refused, 1_392, "TLC counts both");
        assert_eq!(explore(&new(false, None)).found, Found::default());
        for flaw in [Flaw::TrustsAnyAcknowledgement, Flaw::AcknowledgesAhead] {
            let violated = explore(&new(true, Some(flaw))).found.violated;
            assert!(violated.contains(&"only what is received is acknowledged".to_owned()), "{violated:?}");
        }
    }

    /// `SentLeadsToRcvd`: from every reachable state, the value that was sent is eventually received.
    #[test]
    fn sent_values_arrive_unless_the_channel_is_lossy() {
        let avoided = |loss| {
            let received = |state: &State| {
                let waits = state.acknowledged_bit != state.sender_bit;
                !waits || state.received == state.sent
            };
            explore(&Starting::anywhere(new(loss, None), received)).found.avoided
        };
        assert_eq!(avoided(false), [""; 0]);
        assert_eq!(avoided(true), ["comes true"]);
    }
}
