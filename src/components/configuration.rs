//! The state of a configuration service: the members of a replicated service in each epoch, and the
//! test-and-set that picks one winner when several servers try to take over (lecture notes, Definition 2.5).
//!
//! A reconfiguration has two steps. First a new epoch begins, and members are sealed: they promise to reject
//! messages of earlier epochs (fencing). Then the configuration of the new epoch is decided, exactly once.
//!
//! ```
//! use distlab_components::configuration::Register;
//! use distlab_sim::NodeId;
//! let mut register = Register::new([NodeId(0), NodeId(1), NodeId(2)]);
//! assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2));
//! assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2)); // a retry after a lost response
//! assert_eq!(register.test_and_set(NodeId(2), 1), (false, 2));
//! ```
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Value};

/// One incarnation of a node. Promises and messages of its earlier incarnations do not apply to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The node.
    pub node: NodeId,
    /// The node's incarnation: 1 at its first start, and one more after each restart.
    pub incarnation: u32,
}

/// The members of a replicated service during one epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Configuration {
    /// The epoch. Every later configuration has a greater one.
    pub epoch: u32,
    /// The members that have the full state, in order. The first is the primary or the head of the chain.
    pub serving: Vec<Member>,
    /// The members that are still receiving the state.
    pub joining: Vec<Member>,
}

impl Configuration {
    /// Returns the index of `node` in `serving`, ignoring its incarnation.
    pub fn position(&self, node: NodeId) -> Option<usize> {
        self.serving.iter().position(|it| it.node == node)
    }

    /// Returns the serving members, followed by the joining ones.
    pub fn members(&self) -> impl Iterator<Item = Member> + '_ {
        self.serving.iter().chain(&self.joining).copied()
    }
}

/// The last decided configuration, and the reconfiguration in progress, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Register {
    /// The last configuration that was decided.
    pub decided: Configuration,
    /// The latest epoch that has begun. If it exceeds `decided.epoch`, a reconfiguration is in progress.
    pub epoch: u32,
    /// The node that began `epoch` with a test-and-set, if any.
    pub winner: Option<NodeId>,
    /// The lecture notes' test-and-set variable, kept to demonstrate its flaws.
    pub flag: Flag,
}

impl Register {
    /// Creates the register for epoch 1, with the first incarnation of each given node serving.
    pub fn new(serving: impl IntoIterator<Item = NodeId>) -> Self {
        let serving = serving.into_iter().map(|node| Member { node, incarnation: 1 }).collect();
        Self {
            decided: Configuration { epoch: 1, serving, joining: Vec::new() },
            epoch: 1,
            winner: None,
            flag: Flag::default(),
        }
    }

    /// Returns `true` if an epoch has begun whose configuration is not yet decided.
    pub fn is_changing(&self) -> bool {
        self.epoch > self.decided.epoch
    }

    /// Begins the next epoch on behalf of `who` if the current epoch is `epoch`. Returns whether `who` won,
    /// and the current epoch.
    ///
    /// The call is idempotent: a winner that retries after a lost response wins again.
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

    /// Decides the members of the epoch that has begun. Begins a new epoch first if none is pending.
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
    /// Parses a register that was converted to a [`Value`]. Returns `None` if `value` is malformed.
    pub fn from_value(value: &Value) -> Option<Self> {
        let number = |it: &Value| if let Value::Int(it) = it { u32::try_from(*it).ok() } else { None };
        let members = |it: &Value| -> Option<Vec<Member>> {
            let Value::List(all) = it else { return None };
            let member = |it: &Value| match it {
                Value::List(parts) => match &parts[..] {
                    [node, incarnation] => {
                        Some(Member { node: NodeId(number(node)?), incarnation: number(incarnation)? })
                    }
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

/// The test-and-set variable `f` of the lecture notes: a call succeeds if it changes the value.
///
/// It has two flaws. It is not reset when a primary fails, so only one failover can ever succeed. And a call
/// with 0 resets it, so that two servers can win.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Flag(pub u32);

impl Flag {
    /// Sets the flag to `value`, like `if flag != *f { flag = *f; *reply = 1 }` in the lecture notes. Returns
    /// whether the flag changed, and `value`.
    pub fn test_and_set(&mut self, value: u32) -> (bool, u32) {
        (std::mem::replace(&mut self.0, value) != value, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_has_one_winner_and_retries_are_idempotent() {
        let mut register = Register::new([NodeId(0)]);
        let calls = [(1, 1), (1, 1), (2, 1), (2, 2), (1, 2), (1, 3)];
        let answers = calls.map(|(who, epoch)| register.test_and_set(NodeId(who), epoch));
        assert_eq!(answers, [(true, 2), (true, 2), (false, 2), (true, 3), (false, 3), (true, 4)]);
    }

    #[test]
    fn an_epoch_begun_without_test_and_set_has_no_winner() {
        let mut register = Register::new([NodeId(0)]);
        assert_eq!(register.test_and_set(NodeId(1), 1), (true, 2));
        register.decide(Vec::new(), Vec::new());
        assert_eq!((register.decided.epoch, register.is_changing()), (2, false));
        register.decide(Vec::new(), Vec::new());
        assert_eq!((register.decided.epoch, register.epoch), (3, 3));
        assert_eq!(register.test_and_set(NodeId(1), 2), (false, 3));
    }

    #[test]
    fn a_register_round_trips_through_a_value() {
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
        assert_eq!(flag.test_and_set(1), (false, 1), "only one failover succeeds");
    }
}
