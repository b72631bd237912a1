//! What is replicated: a state machine, and the memory that lets a request repeat without effect.
use std::sync::Arc;

use distlab_components::answered::{Answered, Memory, Once, Session};
use distlab_components::store::{Answer, Machine, MachineKind, Op, Refusal};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Hashed;

/// A client's request, as servers hand it on.
pub type Command = Hashed<Named>;

/// What a request does, and its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Named {
    /// The client's name for it.
    pub session: Session,
    /// What it does.
    pub effect: Effect,
}

/// What a request does to a copy of the state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// Whatever carrying it out does.
    Op(Op),
    /// It becomes this, as somebody has found out who has carried it out.
    State {
        /// The state.
        machine: Machine,
        /// What the client is told.
        answer: Answer,
    },
}

/// A copy of the state: equal on all servers that have carried out equally much.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replica {
    /// The state machine.
    pub machine: Machine,
    /// What clients were answered.
    pub answered: Answered<Answer>,
    /// How many requests it has carried out, each time counted.
    pub count: u64,
}

impl Replica {
    /// The state before the first request.
    pub fn new(kind: &MachineKind) -> Self {
        Self { machine: Machine::new(kind), answered: Answered::default(), count: 0 }
    }

    /// Executes a request unless it is a duplicate, and returns the result of `read` on its answer.
    pub fn apply<R>(&mut self, command: &Command, memory: Memory, read: impl FnOnce(&Answer) -> R) -> R {
        let Self { machine, answered, count } = self;
        let once = answered.once(0, &command.session, memory, || {
            *count += 1;
            match &command.effect {
                Effect::Op(op) => machine.apply(op),
                Effect::State { machine: new, answer } => {
                    *machine = new.clone();
                    answer.clone()
                }
            }
        });
        read(&told(once))
    }

    /// The answer to a request that was carried out already.
    pub fn recall(&self, session: &Session, memory: Memory) -> Option<Answer> {
        if memory == Memory::Off { None } else { self.answered.recall(session, memory).map(told) }
    }
}

/// What a client is told of its request.
fn told(once: Once<Answer>) -> Answer {
    match once {
        Once::Answer(answer) => answer,
        Once::Superseded | Once::Expired => Answer::Refused(Refusal::Superseded),
    }
}

/// A copy of the state after some request. It shares everything with the one it was made of until one of them changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// The number of the last request that it has seen.
    pub index: u64,
    /// The state.
    pub replica: Replica,
}

/// An entry of a log: a request that is shared by all logs that have it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entry(#[serde(with = "distlab_data::shared")] pub Arc<Command>);
