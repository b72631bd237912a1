//! The steps of a path, as data that can be displayed, saved and replayed.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, Protocol};

use super::actions::{Action, Event, NO_OUTCOMES, sent_by};
use super::checker::Checker;
use super::state::{State, ends};
use super::{Failure, WorldModel};

/// One event of a path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", rename_all = "snake_case")]
pub enum Step<P: Protocol> {
    /// A message was delivered. If the receiver was down, the message was discarded.
    Deliver {
        /// The node that sent the message.
        from: NodeId,
        /// The node to which the message was delivered.
        to: NodeId,
        /// The delivered message.
        msg: P::Msg,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A message was delivered, and a duplicate of it stays in flight.
    Duplicate {
        /// The node that sent the message.
        from: NodeId,
        /// The node to which the message was delivered.
        to: NodeId,
        /// The duplicated message.
        msg: P::Msg,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A message was lost.
    Drop {
        /// The node that sent the message.
        from: NodeId,
        /// The intended receiver.
        to: NodeId,
        /// The lost message.
        msg: P::Msg,
    },
    /// A Byzantine node replaced one of its in-flight messages.
    Lie {
        /// The Byzantine sender.
        from: NodeId,
        /// The node to which the message is addressed.
        to: NodeId,
        /// The correct message.
        msg: P::Msg,
        /// The message that replaced it.
        instead: P::Msg,
    },
    /// A timer fired.
    Fire {
        /// The node that armed the timer.
        node: NodeId,
        /// The name of the timer.
        timer: P::Timer,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A node started for the first time.
    Start {
        /// The node that started.
        node: NodeId,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A client request was invoked on a node.
    Call {
        /// The node that received the request.
        node: NodeId,
        /// The id of the operation.
        op: OpId,
        /// The client's request.
        call: P::Call,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A disk sync completed.
    Sync {
        /// The node that owns the disk.
        node: NodeId,
    },
    /// A node was notified of another node's crash.
    Notice {
        /// The notified node.
        node: NodeId,
        /// The crashed node.
        of: NodeId,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// A node crashed.
    Crash {
        /// The node that crashed.
        node: NodeId,
        /// The node's in-flight messages that were lost in the crash, as `(to, message)`.
        lost: Vec<(NodeId, P::Msg)>,
    },
    /// A crashed node restarted.
    Recover {
        /// The node that restarted.
        node: NodeId,
        /// The options taken in the handler's random choices, in order.
        choices: Vec<u32>,
    },
    /// The network was partitioned into two groups.
    Cut {
        /// The nodes on each side of the partition.
        groups: [Vec<NodeId>; 2],
        /// The in-flight messages that the partition dropped, as `(from, to, message)`. Always empty unless
        /// delays are bounded.
        lost: Vec<(NodeId, NodeId, P::Msg)>,
    },
    /// All partitions and cut links were healed.
    Heal,
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Returns the step that `action` performs in `state`.
    pub fn describe(&self, state: &State, action: &Action) -> Step<P> {
        let outcomes = (action.outcomes != NO_OUTCOMES).then(|| self.tables.outcomes.get(action.outcomes));
        let outcome = outcomes.and_then(|outcomes| outcomes.get(action.branch as usize));
        self.describe_with_choices(state, action, outcome.map_or(&[], |outcome| &outcome.choices))
    }

    /// Returns the step whose handler has failed in `state`, if there is one.
    pub fn failed_step(&self, state: &State) -> Option<Step<P>> {
        let failed = self.failed_handlers();
        let (_, action, choices) = failed.actions.iter().find(|(before, ..)| before == state)?;
        Some(self.describe_with_choices(state, action, choices))
    }

    fn describe_with_choices(&self, state: &State, action: &Action, choices: &[u32]) -> Step<P> {
        let words = &state.0;
        let message = |at: u32| {
            let [link, msg] = self.layout.messages(words)[at as usize];
            let (from, to) = ends(link);
            (from, to, self.tables.messages.get(msg).value.msg.clone())
        };
        let choices = || choices.to_vec();
        match action.event {
            Event::Deliver { at } => {
                let (from, to, msg) = message(at);
                Step::Deliver { from, to, msg, choices: choices() }
            }
            Event::Duplicate { at } => {
                let (from, to, msg) = message(at);
                Step::Duplicate { from, to, msg, choices: choices() }
            }
            Event::DeliverToCrashed { at } => {
                let (from, to, msg) = message(at);
                Step::Deliver { from, to, msg, choices: Vec::new() }
            }
            Event::Drop { at } | Event::DropToCut { at } => {
                let (from, to, msg) = message(at);
                Step::Drop { from, to, msg }
            }
            Event::Lie { at, instead } => {
                let (from, to, msg) = message(at);
                Step::Lie { from, to, msg, instead: self.tables.messages.get(instead).value.msg.clone() }
            }
            Event::Fire { node, timer } | Event::Done { node, timer } => {
                let local = &self.tables.node(self.layout.local(words, node)).local;
                Step::Fire { node, timer: local.timers[timer as usize].name.clone(), choices: choices() }
            }
            Event::Start { node } => Step::Start { node, choices: choices() },
            Event::Call { op } => {
                let invocation = &self.ops[op as usize];
                Step::Call {
                    node: invocation.node,
                    op: invocation.id,
                    call: invocation.call.clone(),
                    choices: choices(),
                }
            }
            Event::Sync { node } => Step::Sync { node },
            Event::Notice { node, of, .. } => Step::Notice { node, of, choices: choices() },
            Event::Crash { node, lost } => {
                let own = (0..self.layout.messages(words).len() as u32)
                    .filter(|at| sent_by(self.layout.messages(words)[*at as usize][0], node));
                let taken = own.enumerate().filter(|(index, _)| lost >> index & 1 != 0);
                let lost = taken.map(|(_, at)| (message(at).1, message(at).2)).collect();
                Step::Crash { node, lost }
            }
            Event::Recover { node } => Step::Recover { node, choices: choices() },
            Event::Cut { split } => self.describe_cut(state, action, split),
            Event::Heal => Step::Heal,
        }
    }

    fn describe_cut(&self, state: &State, action: &Action, split: u32) -> Step<P> {
        let after = self.after(&state.0, action);
        let in_flight = self.view(state).messages();
        let mut remaining: Vec<_> = self.view(&after).messages().collect();
        let mut lost = Vec::new();
        for message in in_flight {
            match remaining.iter().position(|it| *it == message) {
                Some(at) => drop(remaining.remove(at)),
                None => lost.push((message.0, message.1, message.2.clone())),
            }
        }
        Step::Cut { groups: self.splits[split as usize].groups(), lost }
    }

    /// Converts a path to steps: first the starts of the nodes that start together, then one step per action.
    ///
    /// # Errors
    /// Fails like [`Model::initial`](crate::explore::Model::initial).
    pub fn steps(&self, states: &[State], actions: &[Action]) -> Result<Vec<Step<P>>, Failure<J::Error>> {
        let initial_states = self.initial_states()?;
        let begun = initial_states.into_iter().find(|it| states.first() == Some(&it.state));
        let starts = begun.into_iter().flat_map(|it| it.starts);
        let starts = starts.map(|(node, choices)| Step::Start { node, choices });
        let rest = states.iter().zip(actions).map(|(state, action)| self.describe(state, action));
        Ok(starts.chain(rest).collect())
    }
}
