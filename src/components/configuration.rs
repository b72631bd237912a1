//! Who belongs to a service, and since which epoch: what a configuration service keeps, and how a test-and-set on it decides
//! who goes on when several want to (notes, definition 2.5).
//!
//! An epoch is begun before it is known who will belong to it, so that members can be bound to it first; then its
//! configuration is decided, once. Whoever has promised an epoch obeys nobody of an earlier one.
//!
//! ```
//! use distlab_components::configuration::Register;
//! use distlab_sim::NodeId;
//! let mut register = Register::new([NodeId(0), NodeId(1), NodeId(2)]);
//! assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2));
//! assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2)); // asked again: the answer was lost
//! assert_eq!(register.test_and_set(NodeId(2), 1), (false, 2));
//! ```
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Value};

/// A node in one of its lives: what it promised in an earlier one, and what was said to it then, does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// Which node.
    pub node: NodeId,
    /// Which of its lives, counted from 1.
    pub incarnation: u32,
}

/// Who belongs to a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Configuration {
    /// From when on; every further one has a greater epoch.
    pub epoch: u32,
    /// Those who have everything, in their order: the first leads, or is the head.
    pub serving: Vec<Member>,
    /// Those who are being given everything.
    pub joining: Vec<Member>,
}

impl Configuration {
    /// Where a node stands among those who serve, in whichever life.
    pub fn position(&self, node: NodeId) -> Option<usize> {
        self.serving.iter().position(|it| it.node == node)
    }

    /// Everybody, those who serve first.
    pub fn members(&self) -> impl Iterator<Item = Member> + '_ {
        self.serving.iter().chain(&self.joining).copied()
    }
}

/// The last configuration that was decided, and what there is after it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Register {
    /// The last configuration that was decided.
    pub decided: Configuration,
    /// The latest epoch that somebody may have promised. Beyond the decided one: a change is under way.
    pub epoch: u32,
    /// Who got that epoch by a test-and-set.
    pub winner: Option<NodeId>,
    /// The notes' variable, for who wants to see what becomes of it.
    pub flag: Flag,
}

impl Register {
    /// The first configuration: these nodes, each in its first life.
    pub fn new(serving: impl IntoIterator<Item = NodeId>) -> Self {
        let serving = serving.into_iter().map(|node| Member { node, incarnation: 1 }).collect();
        Self {
            decided: Configuration { epoch: 1, serving, joining: Vec::new() },
            epoch: 1,
            winner: None,
            flag: Flag::default(),
        }
    }

    /// Whether an epoch has begun whose configuration is not yet decided.
    pub fn is_changing(&self) -> bool {
        self.epoch > self.decided.epoch
    }

    /// Begins the next epoch, for whoever asks, if the present one is `epoch`: whether it did, and the epoch now. Who has
    /// won and asks again has still won: the answer may have been lost.
    pub fn test_and_set(&mut self, who: NodeId, epoch: u32) -> (bool, u32) {
        if epoch == self.epoch {
            self.begin();
            self.winner = Some(who);
        }
        let won = self.winner == Some(who) && epoch.checked_add(1) == Some(self.epoch);
        (won, self.epoch)
    }

    /// Begins the next epoch.
    pub fn begin(&mut self) {
        self.epoch += 1;
        self.winner = None;
    }

    /// Decides who belongs to the epoch that was begun, or, if there is none, to a new one.
    pub fn decide(&mut self, serving: Vec<Member>, joining: Vec<Member>) {
        if !self.is_changing() {
            self.begin();
        }
        self.decided = Configuration { epoch: self.epoch, serving, joining };
    }
}

impl From<&Register> for Value {
    fn from(register: &Register) -> Self {
        let members = |all: &[Member]| -> Self {
            let member = |it: &Member| {
                [it.node.0, it.incarnation].into_iter().map(|it| i64::from(it).into()).collect()
            };
            all.iter().map(member).collect()
        };
        let Register { decided, epoch, winner, flag } = register;
        let number = |it: u32| Self::from(i64::from(it));
        let winner = winner.map(|it| i64::from(it.0)).into();
        let (serving, joining) = (members(&decided.serving), members(&decided.joining));
        [number(*epoch), winner, number(flag.0), number(decided.epoch), serving, joining]
            .into_iter()
            .collect()
    }
}

impl Register {
    /// What was written as a value; `None`: that is no register.
    pub fn from_value(value: &Value) -> Option<Self> {
        let number = |it: &Value| if let Value::Int(it) = it { u32::try_from(*it).ok() } else { None };
        let members = |it: &Value| -> Option<Vec<Member>> {
            let Value::List(all) = it else { return None };
            let member = |it: &Value| match it {
                Value::List(parts) => match &parts[..] {
                    [node, life] => Some(Member { node: NodeId(number(node)?), incarnation: number(life)? }),
                    _ => None,
                },
                _ => None,
            };
            all.iter().map(member).collect()
        };
        let Value::List(parts) = value else { return None };
        let [epoch, winner, flag, decided, serving, joining] = &parts[..] else { return None };
        let (serving, joining) = (members(serving)?, members(joining)?);
        Some(Self {
            decided: Configuration { epoch: number(decided)?, serving, joining },
            epoch: number(epoch)?,
            winner: number(winner).map(NodeId),
            flag: Flag(number(flag)?),
        })
    }
}

/// The notes' variable `f`, with their test-and-set: it sets whatever is not yet so. Nothing ever resets it when a primary
/// fails, so there is one fail-over in a lifetime; and whoever calls with 0 resets it, so that two can win.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Flag(pub u32);

impl Flag {
    /// `if flag != *f { flag = *f; *reply = 1 }`: whether it did, and the flag now.
    pub fn test_and_set(&mut self, value: u32) -> (bool, u32) {
        (std::mem::replace(&mut self.0, value) != value, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_is_won_once_and_by_who_asks_again_still() {
        let mut register = Register::new([NodeId(0)]);
        let calls = [(1, 1), (1, 1), (2, 1), (2, 2), (1, 2), (1, 3)];
        let answers = calls.map(|(who, epoch)| register.test_and_set(NodeId(who), epoch));
        assert_eq!(answers, [(true, 2), (true, 2), (false, 2), (true, 3), (false, 3), (true, 4)]);
    }

    #[test]
    fn an_epoch_that_was_not_won_by_a_test_and_set_is_nobodys() {
        let mut register = Register::new([NodeId(0)]);
        assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2));
        register.decide(Vec::new(), Vec::new());
        assert_eq!((register.decided.epoch, register.is_changing()), (2, false));
        register.decide(Vec::new(), Vec::new());
        assert_eq!((register.decided.epoch, register.epoch), (3, 3));
        assert_eq!(register.test_and_set(NodeId(1), 2), (false, 3));
    }

    #[test]
    fn a_register_is_written_as_a_value_and_read_again() {
        let mut register = Register::new([NodeId(3), NodeId(1)]);
        register.test_and_set(NodeId(1), 1);
        register.decided.joining.push(Member { node: NodeId(7), incarnation: 4 });
        assert_eq!(Register::from_value(&Value::from(&register)), Some(register));
        assert_eq!(Register::from_value(&Value::Null), None);
    }

    #[test]
    fn the_flag_of_the_notes_lets_two_win() {
        let mut flag = Flag::default();
        assert_eq!([1, 0, 1].map(|value| flag.test_and_set(value)), [(true, 1), (true, 0), (true, 1)]);
        assert_eq!(flag.test_and_set(1), (false, 1), "and there is one fail-over only");
    }
}
