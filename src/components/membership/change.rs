//! Transitions from one configuration to the next.
use distlab_data::{Deserialize, Serialize};
use thiserror::Error;

use super::Membership;

/// A change to the role of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change<N> {
    /// Adds the node as a voter, or promotes a learner.
    Voter(N),
    /// Adds the node as a learner, or demotes a voter.
    Learner(N),
    /// Removes the node from the group.
    Remove(N),
}

/// The reason why a configuration change is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Refused {
    /// The configuration is already joint, and there cannot be a third set of voters.
    #[error("config is already joint")]
    AlreadyJoint,
    /// A configuration without voters cannot become joint.
    #[error("can't make a zero-voter config joint")]
    NoVoters,
    /// The configuration is not joint, so there is no joint configuration to leave.
    #[error("can't leave a non-joint config")]
    NotJoint,
    /// A simple change was requested during joint consensus.
    #[error("can't apply simple config change in joint config")]
    SimpleWhileJoint,
    /// A simple change affects more than one voter, so the old and new majorities might not intersect.
    #[error("more than one voter changed without entering joint config")]
    MoreThanOne,
    /// The change would leave no voters.
    #[error("removed all voters")]
    RemovedAll,
}

impl<N: Copy + Ord> Membership<N> {
    /// Returns the configuration after changes that add or remove at most one voter. Any number of learners
    /// may change.
    ///
    /// # Errors
    /// [`Refused`] if the configuration is joint, more than one voter would change, or no voter would remain.
    pub fn simple(&self, changes: &[Change<N>]) -> Result<Self, Refused> {
        if self.is_joint() {
            return Err(Refused::SimpleWhileJoint);
        }
        let next = self.apply(changes)?;
        let only =
            |one: &Self, other: &Self| one.voters.iter().filter(|it| !other.voters.contains(it)).count();
        if only(self, &next) + only(&next, self) > 1 {
            return Err(Refused::MoreThanOne);
        }
        Ok(next)
    }

    /// Returns the joint configuration that starts a change of any number of voters. With `auto_leave`, the
    /// group leaves the joint configuration as soon as it is committed.
    ///
    /// # Errors
    /// [`Refused`] if the configuration is already joint or has no voters, or if no voter would remain.
    pub fn enter_joint(&self, auto_leave: bool, changes: &[Change<N>]) -> Result<Self, Refused> {
        if self.is_joint() {
            return Err(Refused::AlreadyJoint);
        }
        if self.voters.is_empty() {
            return Err(Refused::NoVoters);
        }
        let joint = Self { outgoing: self.voters.clone(), ..self.clone() };
        Ok(Self { auto_leave, ..joint.apply(changes)? })
    }

    /// Returns the configuration that ends joint consensus, in which the outgoing voters no longer vote.
    ///
    /// # Errors
    /// [`Refused::NotJoint`].
    pub fn leave_joint(&self) -> Result<Self, Refused> {
        if !self.is_joint() {
            return Err(Refused::NotJoint);
        }
        let mut next = self.clone();
        next.outgoing.clear();
        std::mem::take(&mut next.learners_next).into_iter().for_each(|it| insert(&mut next.learners, it));
        next.auto_leave = false;
        Ok(next)
    }

    /// Returns the changes that turn this configuration into one with the given voters and learners.
    pub fn changes_to(&self, voters: &[N], learners: &[N]) -> Vec<Change<N>> {
        let removed =
            self.iter().filter(|it| !voters.contains(it) && !learners.contains(it)).map(Change::Remove);
        let new = voters.iter().filter(|it| !self.voters.contains(it)).map(|it| Change::Voter(*it));
        let learns = |it: &&N| !self.learners.contains(it) && !voters.contains(it);
        let new_learners = learners.iter().filter(learns).map(|it| Change::Learner(*it));
        new.chain(new_learners).chain(removed).collect()
    }

    fn apply(&self, changes: &[Change<N>]) -> Result<Self, Refused> {
        let mut next = self.clone();
        for change in changes {
            match *change {
                Change::Voter(it) => {
                    remove(&mut next.learners, it);
                    remove(&mut next.learners_next, it);
                    insert(&mut next.voters, it);
                }
                Change::Learner(it) => {
                    remove(&mut next.voters, it);
                    // An outgoing voter becomes a learner only when the joint configuration is left.
                    let votes = next.outgoing.contains(&it);
                    insert(if votes { &mut next.learners_next } else { &mut next.learners }, it);
                }
                Change::Remove(it) => {
                    [&mut next.voters, &mut next.learners, &mut next.learners_next]
                        .into_iter()
                        .for_each(|list| remove(list, it));
                }
            }
        }
        if next.voters.is_empty() { Err(Refused::RemovedAll) } else { Ok(next) }
    }
}

fn insert<N: Ord>(list: &mut Vec<N>, it: N) {
    if let Err(at) = list.binary_search(&it) {
        list.insert(at, it);
    }
}

fn remove<N: Ord>(list: &mut Vec<N>, it: N) {
    list.retain(|other| *other != it);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a list of changes: `v1` adds a voter, `l2` adds a learner, `r3` removes a node.
    fn changes(text: &str) -> Vec<Change<u64>> {
        let one = |word: &str| {
            let id = word[1..].parse().unwrap();
            match &word[..1] {
                "v" => Change::Voter(id),
                "l" => Change::Learner(id),
                _ => Change::Remove(id),
            }
        };
        text.split_whitespace().map(one).collect()
    }

    fn step(config: &Membership<u64>, line: &str) -> Result<Membership<u64>, Refused> {
        let (what, rest) = line.split_once(' ').unwrap_or((line, ""));
        match what {
            "simple" => config.simple(&changes(rest)),
            "enter" => config.enter_joint(false, &changes(rest)),
            "enter-auto" => config.enter_joint(true, &changes(rest)),
            _ => config.leave_joint(),
        }
    }

    #[track_caller]
    fn check(lines: &[(&str, &str)]) {
        let mut config = Membership::default();
        for (line, want) in lines {
            let shown = match step(&config, line) {
                Ok(next) => {
                    config = next;
                    config.to_string()
                }
                Err(refused) => refused.to_string(),
            };
            assert_eq!(shown, *want, "{line}");
        }
    }

    /// Applies membership changes in the style of etcd's test scripts: each step with the resulting configuration or error.
    #[test]
    fn simple_changes_affect_one_voter_at_a_time() {
        check(&[
            ("simple l1", "removed all voters"),
            ("simple v1", "voters=(1)"),
            ("simple v2", "voters=(1 2)"),
            ("simple v2", "voters=(1 2)"),
            ("simple r9", "voters=(1 2)"),
            ("simple v3 r2", "more than one voter changed without entering joint config"),
            ("simple v3 v4", "more than one voter changed without entering joint config"),
            ("simple r1 r2", "removed all voters"),
            ("simple l3 l4", "voters=(1 2) learners=(3 4)"),
            ("simple v3", "voters=(1 2 3) learners=(4)"),
            ("simple l3", "voters=(1 2) learners=(3 4)"),
            ("simple r3 r4 r2", "voters=(1)"),
            ("leave", "can't leave a non-joint config"),
            ("simple r1", "removed all voters"),
        ]);
    }

    #[test]
    fn joint_consensus_changes_any_number_of_voters() {
        check(&[
            ("enter", "can't make a zero-voter config joint"),
            ("enter v1", "can't make a zero-voter config joint"),
            ("leave", "can't leave a non-joint config"),
            ("simple v1", "voters=(1)"),
            ("enter", "voters=(1)&&(1)"),
            ("enter", "config is already joint"),
            ("simple v2", "can't apply simple config change in joint config"),
            ("leave", "voters=(1)"),
            ("enter r1 v2 v3 l4", "voters=(2 3)&&(1) learners=(4)"),
            ("enter v5", "config is already joint"),
            ("leave", "voters=(2 3) learners=(4)"),
            ("leave", "can't leave a non-joint config"),
            ("enter-auto v1 r2", "voters=(1 3)&&(2 3) learners=(4) autoleave"),
            ("leave", "voters=(1 3) learners=(4)"),
            ("enter r1 r3", "removed all voters"),
        ]);
    }

    /// A voter that becomes a learner votes until the joint configuration is left.
    #[test]
    fn a_voter_becomes_a_learner_when_its_vote_is_gone() {
        check(&[
            ("simple v1", "voters=(1)"),
            ("enter v2 l1", "voters=(2)&&(1) learners_next=(1)"),
            ("leave", "voters=(2) learners=(1)"),
            ("enter v1 l2", "voters=(1)&&(2) learners_next=(2)"),
            ("leave", "voters=(1) learners=(2)"),
            ("enter v2 v3 l1 v1", "voters=(1 2 3)&&(1)"),
            ("leave", "voters=(1 2 3)"),
            ("enter l2 r2 l3", "voters=(1)&&(1 2 3) learners_next=(3)"),
            ("leave", "voters=(1) learners=(3)"),
        ]);
    }

    /// For every pair of configurations, entering and leaving joint consensus yields the target.
    #[test]
    fn joint_consensus_reaches_any_configuration() {
        let set = |bits: u64| (0..4).filter(|id| bits >> id & 1 == 1).collect::<Vec<u64>>();
        for (from, learners) in (1..16).flat_map(|a| (0..16).map(move |b| (a, b & !a))) {
            let start = Membership { learners: set(learners), ..Membership::of(set(from)) };
            for (to, learn) in (1..16).flat_map(|a| (0..16).map(move |b| (a, b & !a))) {
                let want = Membership { learners: set(learn), ..Membership::of(set(to)) };
                let changes = start.changes_to(&want.voters, &want.learners);
                let joint = start.enter_joint(false, &changes).unwrap();
                assert_eq!(joint.outgoing, start.voters);
                assert_eq!(joint.leave_joint().unwrap(), want, "{start} to {want} by {changes:?}");
                match start.simple(&changes) {
                    Ok(next) => assert_eq!(next, want),
                    Err(refused) => assert_eq!(refused, Refused::MoreThanOne),
                }
            }
        }
    }
}
