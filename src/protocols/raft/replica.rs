//! The replicated state: a state machine, and the client sessions that detect duplicate commands.
use std::borrow::Cow;

use distlab_components::answered::{Answered, Memory, Once, Session};
use distlab_components::store::{Answer, Machine, MachineKind, Refusal};
use distlab_data::{Deserialize, Serialize};

use super::log::Command;

/// The replicated state. It is equal on all servers that have applied the same index.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replica {
    /// The state machine.
    pub machine: Machine,
    /// The last result of each client session.
    sessions: Answered<Answer>,
}

impl Replica {
    /// Creates the state before the first command.
    pub fn new(kind: &MachineKind) -> Self {
        Self { machine: Machine::new(kind), sessions: Answered::default() }
    }

    /// Returns `true` if the state machine is user-defined.
    pub(crate) fn is_custom(&self) -> bool {
        matches!(self.machine, Machine::Custom(_))
    }

    /// Returns the state as correct servers agree on it, which is without the aliases of a user-defined machine.
    pub(super) fn by_value(&self) -> Cow<'_, Self> {
        let Machine::Custom(machine) = &self.machine else { return Cow::Borrowed(self) };
        machine.without_aliases().map_or(Cow::Borrowed(self), |machine| {
            Cow::Owned(Self { machine: Machine::Custom(machine), sessions: self.sessions.clone() })
        })
    }

    /// Executes the command at `index` and returns its result. A duplicate gets its cached result.
    pub fn apply(&mut self, index: u64, command: &Command, memory: Memory) -> Answer {
        match command {
            Command::Noop | Command::Configure { .. } => Answer::Done,
            // The result is the base of the new session's sequence numbers.
            Command::Register { session } => {
                let opened = self.sessions.register(index, session, memory);
                Answer::Value(i64::try_from(opened << 32).unwrap_or(i64::MAX).into())
            }
            Command::Apply { session: Some(session), op } => {
                to_answer(self.sessions.once(index, session, memory, || self.machine.apply(op)))
            }
            Command::Apply { session: None, op } => self.machine.apply(op),
        }
    }

    /// Removes all sessions. Used by the mutant `SnapshotWithoutSessions`.
    pub(super) fn forget_sessions(&mut self) {
        self.sessions.clear();
    }

    /// Returns the number of sessions.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    /// Returns the cached result of a command that has already been executed.
    pub fn recall(&self, session: &Session, memory: Memory) -> Option<Answer> {
        self.sessions.recall(session, memory).map(to_answer)
    }
}

/// Converts the result of deduplication into the client's result.
fn to_answer(once: Once<Answer>) -> Answer {
    match once {
        Once::Answer(answer) => answer,
        Once::Superseded => Answer::Refused(Refusal::Superseded),
        Once::Expired => Answer::Refused(Refusal::SessionExpired),
    }
}

#[cfg(test)]
mod tests {
    use distlab_components::store::Op;
    use distlab_sim::NodeId;

    use super::*;

    fn add(client: u32, lane: u32, seq: u64) -> Command {
        Command::Apply { session: Some(Session { client: NodeId(client), lane, seq }), op: Op::Add { by: 1 } }
    }

    #[test]
    fn a_duplicate_command_is_executed_once() {
        let mut replica = Replica::new(&MachineKind::Counter);
        let sum = |it: i64| Answer::Value(it.into());
        assert_eq!(replica.apply(1, &add(1, 0, 1), Memory::All), sum(1));
        assert_eq!(replica.apply(1, &add(1, 0, 1), Memory::All), sum(1));
        assert_eq!(replica.apply(1, &add(1, 1, 1), Memory::All), sum(2));
        assert_eq!(replica.apply(1, &add(0, 0, 1), Memory::All), sum(3));
        assert_eq!(replica.apply(1, &add(1, 0, 2), Memory::All), sum(4));
        assert_eq!(replica.apply(1, &add(1, 0, 1), Memory::All), Answer::Refused(Refusal::Superseded));
        assert_eq!(replica.apply(1, &add(1, 0, 2), Memory::Off), sum(5), "memory off");
    }

    #[test]
    fn recall_returns_the_results_of_executed_commands() {
        let mut replica = Replica::new(&MachineKind::Counter);
        let session = Session { client: NodeId(3), lane: 0, seq: 7 };
        assert_eq!(replica.recall(&session, Memory::All), None);
        replica.apply(1, &add(3, 0, 7), Memory::All);
        assert_eq!(replica.recall(&session, Memory::All), Some(Answer::Value(1.into())));
        assert_eq!(replica.recall(&Session { seq: 8, ..session }, Memory::All), None);
    }

    /// The least recently used session is evicted, and its delayed command is not executed
    /// again.
    #[test]
    fn the_least_recently_used_session_expires() {
        let memory = Memory::Latest(2);
        let mut replica = Replica::new(&MachineKind::Counter);
        let session = |client: u32, seq: u64| Session { client: NodeId(client), lane: 0, seq };
        let register = |client: u32, name: u64| Command::Register { session: session(client, name) };
        let number = |index: u64| Answer::Value(((index << 32) as i64).into());
        let add = |client: u32, opened: u64, n: u64| add(client, 0, (opened << 32) + n);
        let sum = |it: i64| Answer::Value(it.into());
        let expired = Answer::Refused(Refusal::SessionExpired);
        assert_eq!(replica.apply(1, &add(1, 0, 1), memory), expired, "the client never registered");
        assert_eq!(replica.apply(2, &register(1, 1), memory), number(2));
        assert_eq!(replica.apply(3, &register(1, 1), memory), number(2), "repeated");
        assert_eq!(replica.apply(4, &register(2, 1), memory), number(4));
        assert_eq!(replica.apply(5, &add(1, 2, 1), memory), sum(1));
        assert_eq!(replica.apply(6, &add(2, 4, 1), memory), sum(2));
        assert_eq!(replica.apply(7, &add(1, 2, 1), memory), sum(1), "a duplicate counts as a use");
        assert_eq!(replica.apply(8, &register(3, 1), memory), number(8));
        assert_eq!(replica.apply(9, &add(2, 4, 1), memory), expired, "client 2 was least recently used");
        assert_eq!(replica.recall(&session(2, (4 << 32) + 1), memory), None);
        assert_eq!(replica.apply(10, &add(1, 2, 2), memory), sum(3));
        assert_eq!(
            replica.apply(11, &register(2, 1), memory),
            number(11),
            "a delayed registration opens a new session"
        );
        assert_eq!(replica.apply(12, &add(2, 4, 1), memory), expired, "the old session stays expired");
        assert_eq!(replica.apply(13, &add(2, 11, 1), memory), sum(4));
        assert_eq!(replica.sessions(), 2);
    }
}
