//! What the log drives: a state machine, and the memory that lets a command repeat without effect.
use distlab_components::answered::{Answered, Memory, Once, Session};
use distlab_components::store::{Answer, Machine, MachineKind, Refusal};
use distlab_data::{Deserialize, Serialize};

use super::log::Command;

/// The replicated state: equal on all servers that have applied equally much.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replica {
    /// The state machine.
    pub machine: Machine,
    /// What clients were answered.
    sessions: Answered<Answer>,
}

impl Replica {
    /// The state before the first command.
    pub fn new(kind: &MachineKind) -> Self {
        Self { machine: Machine::new(kind), sessions: Answered::default() }
    }

    /// Carries out the command at `index`, or remembers that it was carried out already.
    pub fn apply(&mut self, index: u64, command: &Command, memory: Memory) -> Answer {
        match command {
            Command::Noop | Command::Configure { .. } => Answer::Done,
            // Answered by the number from which on the commands of the session are numbered.
            Command::Register { session } => {
                let opened = self.sessions.register(index, session, memory);
                Answer::Value(i64::try_from(opened << 32).unwrap_or(i64::MAX).into())
            }
            Command::Apply { session: Some(session), op } => {
                told(self.sessions.once(index, session, memory, || self.machine.apply(op)))
            }
            Command::Apply { session: None, op } => self.machine.apply(op),
        }
    }

    /// For the mutant that does.
    pub(super) fn forget_sessions(&mut self) {
        self.sessions.clear();
    }

    /// How many sessions there are.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    /// The answer to a command that was carried out already.
    pub fn recall(&self, session: &Session, memory: Memory) -> Option<Answer> {
        self.sessions.recall(session, memory).map(told)
    }
}

/// What a client is told of its command.
fn told(once: Once<Answer>) -> Answer {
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
    fn a_repeated_command_is_carried_out_once() {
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
    fn recall_knows_what_was_carried_out() {
        let mut replica = Replica::new(&MachineKind::Counter);
        let session = Session { client: NodeId(3), lane: 0, seq: 7 };
        assert_eq!(replica.recall(&session, Memory::All), None);
        replica.apply(1, &add(3, 0, 7), Memory::All);
        assert_eq!(replica.recall(&session, Memory::All), Some(Answer::Value(1.into())));
        assert_eq!(replica.recall(&Session { seq: 8, ..session }, Memory::All), None);
    }

    /// Scenario R3: of so many sessions the one used longest ago goes, and its late command is not carried out again.
    #[test]
    fn the_session_used_longest_ago_expires() {
        let memory = Memory::Latest(2);
        let mut replica = Replica::new(&MachineKind::Counter);
        let session = |client: u32, seq: u64| Session { client: NodeId(client), lane: 0, seq };
        let register = |client: u32, name: u64| Command::Register { session: session(client, name) };
        let number = |index: u64| Answer::Value(((index << 32) as i64).into());
        let add = |client: u32, opened: u64, n: u64| add(client, 0, (opened << 32) + n);
        let sum = |it: i64| Answer::Value(it.into());
        let expired = Answer::Refused(Refusal::SessionExpired);
        assert_eq!(replica.apply(1, &add(1, 0, 1), memory), expired, "it never registered");
        assert_eq!(replica.apply(2, &register(1, 1), memory), number(2));
        assert_eq!(replica.apply(3, &register(1, 1), memory), number(2), "repeated");
        assert_eq!(replica.apply(4, &register(2, 1), memory), number(4));
        assert_eq!(replica.apply(5, &add(1, 2, 1), memory), sum(1));
        assert_eq!(replica.apply(6, &add(2, 4, 1), memory), sum(2));
        assert_eq!(replica.apply(7, &add(1, 2, 1), memory), sum(1), "repeated, and so used again");
        assert_eq!(replica.apply(8, &register(3, 1), memory), number(8));
        assert_eq!(replica.apply(9, &add(2, 4, 1), memory), expired, "the second was used longest ago");
        assert_eq!(replica.recall(&session(2, (4 << 32) + 1), memory), None);
        assert_eq!(replica.apply(10, &add(1, 2, 2), memory), sum(3));
        assert_eq!(
            replica.apply(11, &register(2, 1), memory),
            number(11),
            "late: the lane has a session again"
        );
        assert_eq!(replica.apply(12, &add(2, 4, 1), memory), expired, "but not that one");
        assert_eq!(replica.apply(13, &add(2, 11, 1), memory), sum(4));
        assert_eq!(replica.sessions(), 2);
    }
}
