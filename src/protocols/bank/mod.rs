//! A bank of accounts that send each other money: a test application for global snapshots (lecture notes,
//! section 2.1).
//!
//! Each account repeatedly sends a random part of its balance to a random other account. The sum of all
//! balances and of all money in flight is constant, but no single account can verify that.
//!
//! There are no invariants, because the sum depends on the messages in flight. Tests check it on snapshots.
//!
//! ```text
//! start     --if `every` > 0--> arm the timer                      [on_start]
//! Send      --if balance > 0--> Money, to a random account         [on_timer]
//! Transfer  --if balance suffices--> Money, to the given account   [on_call]
//! Money     --> add it to the balance                              [on_message]
//! ```
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, Fingerprint, NodeId, OpId, Operation, Outcome, Protocol, Request, Span, StateRecorder, Status, Time,
    Value,
};

/// An account.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The account's current balance.
    pub balance: u64,
    /// The IDs of all accounts.
    #[serde(default)]
    pub peers: Vec<NodeId>,
    /// The mean time between two random transfers, in nanoseconds (uniform from 0 to twice this value). 0
    /// disables them.
    #[serde(default)]
    pub every: Time,
    /// The total amount that the account has sent.
    #[serde(default)]
    pub sent: u64,
    /// The total amount that the account has received.
    #[serde(default)]
    pub received: u64,
    /// The number of accounts, used if `peers` is empty. The accounts are then the nodes `0..accounts`, so no
    /// account needs to store a list.
    #[serde(default)]
    pub accounts: u32,
}

/// Hashes `accounts` like the equivalent `peers`. Snapshots send accounts in messages, and a run's
/// fingerprint must not depend on which form is used.
impl Hash for Node {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let counted: Vec<NodeId> = (0..self.accounts).map(NodeId).collect();
        let peers = if self.peers.is_empty() { &counted } else { &self.peers };
        (self.balance, peers, self.every, self.sent, self.received).hash(state);
    }
}

/// The only message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A transfer of this amount.
    Money(u64),
}

/// The only timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The account makes its next random transfer.
    Send,
}

/// An operation that the user invokes on an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Sends money to an account.
    Transfer {
        /// The receiving account.
        to: NodeId,
        /// The amount to send.
        amount: u64,
    },
}

/// The result of a [`Call`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The money has been sent.
    Sent {
        /// The remaining balance.
        balance: u64,
    },
    /// The balance is too low, and nothing was sent.
    Insufficient {
        /// The current balance.
        balance: u64,
    },
}

impl Node {
    fn count(&self) -> u32 {
        if self.peers.is_empty() { self.accounts } else { self.peers.len() as u32 }
    }

    /// Returns the account at position `index` in the list of all accounts except `me`.
    fn other(&self, me: NodeId, index: u32) -> Option<NodeId> {
        if self.peers.is_empty() {
            return Some(NodeId(index + u32::from(index >= me.0))).filter(|it| it.0 < self.accounts);
        }
        self.peers.iter().copied().filter(|peer| *peer != me).nth(index as usize)
    }

    fn pay(&mut self, cx: &mut Cx<'_, Self>, to: NodeId, amount: u64) {
        self.balance -= amount;
        self.sent += amount;
        cx.send(to, Msg::Money(amount));
    }

    fn schedule_transfer(&self, cx: &mut Cx<'_, Self>) {
        if self.every > 0 {
            cx.arm(Timer::Send, Span { min: 0, max: self.every.saturating_mul(2) });
        }
    }
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.schedule_transfer(cx);
    }

    fn on_message(&mut self, _: &mut Cx<'_, Self>, _: NodeId, Msg::Money(amount): Msg) {
        self.balance = self.balance.saturating_add(amount);
        self.received = self.received.saturating_add(amount);
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, Timer::Send: Timer) {
        let chosen = cx.choose(self.count().saturating_sub(1));
        if let Some(to) = self.other(cx.id, chosen)
            && self.balance > 0
        {
            let max = u32::try_from(self.balance).unwrap_or(u32::MAX - 1);
            let amount = 1 + u64::from(cx.choose(max));
            self.pay(cx, to, amount.min(self.balance));
        }
        self.schedule_transfer(cx);
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, Call::Transfer { to, amount }: Call) {
        if amount > self.balance {
            return cx.reply(op, Reply::Insufficient { balance: self.balance });
        }
        self.pay(cx, to, amount);
        cx.reply(op, Reply::Sent { balance: self.balance });
    }

    fn status(&self, (): &()) -> Status {
        let facts = [("balance", self.balance), ("sent", self.sent), ("received", self.received)];
        facts.map(|(name, value)| (name, Value::Int(value as i64))).to_vec()
    }

    fn trace_state(&self, (): &(), recorder: &mut StateRecorder<'_>) {
        recorder.record(&[self.balance as i64], None);
    }

    /// Transfers 1, or 0 from an empty account, to an account that depends on the key. That may be this account.
    fn compose(&self, request: &Request) -> Option<Call> {
        let index = Fingerprint::of(&request.key).checked_rem(self.count().into())? as u32;
        let to = self.peers.get(index as usize).copied().unwrap_or(NodeId(index));
        (!request.kind.needs_store()).then_some(Call::Transfer { to, amount: self.balance.min(1) })
    }

    fn describe(Call::Transfer { to, amount }: &Call, _: Option<&Reply>) -> Operation {
        let (key, argument) = (Value::Int(to.0.into()), Value::Int(*amount as i64));
        Operation { kind: "transfer".into(), key, argument, ..Operation::default() }
    }

    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Sent { .. } => Outcome::Ok,
            Reply::Insufficient { .. } => Outcome::Fail,
        }
    }
}
