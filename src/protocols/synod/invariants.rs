//! The monitor that checks the invariants of the module's header after every step.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, SortedSet, Step, StepKind, Value, View};

use super::Node;
use super::message::Proposal;
use super::proposer::Phase;

/// The monitor of the Synod protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The values of all calls.
    proposed: SortedSet<Value>,
    /// All proposals that have reached phase 2, each with its number of votes.
    proposals: SortedMap<Proposal, u32>,
    /// The votes of each acceptor that have been counted.
    counted: SortedMap<NodeId, Vec<Proposal>>,
    /// The proposals that have a quorum of votes.
    chosen: SortedSet<Proposal>,
    /// The first value that a proposer has learned. It stays chosen even if disks lose their votes.
    learned: Option<Value>,
    /// The size of a phase 2 quorum, which an acceptor that is down does not show.
    quorum: Option<u32>,
}

impl Monitor {
    /// Updates the counts with the votes of `acceptor`, and returns the proposals that this makes chosen.
    fn count(&mut self, acceptor: NodeId, votes: &[Proposal], quorum: u32) -> Vec<Proposal> {
        let (counted, mut chosen) = (self.counted.entry(acceptor).or_default(), Vec::new());
        // A crash undoes the votes that were not durable.
        for lost in counted.split_off(votes.len().min(counted.len())) {
            let count = self.proposals.get_mut(&lost).expect("it was counted");
            *count -= 1;
            if *count < quorum {
                self.chosen.remove(&lost);
            }
        }
        for vote in &votes[counted.len()..] {
            counted.push(vote.clone());
            let count = self.proposals.entry(vote.clone()).or_default();
            *count += 1;
            chosen.extend((*count == quorum).then(|| vote.clone()));
        }
        chosen
    }
}

/// Describes the conflict if `proposal` should carry the value of `chosen`, but does not.
fn conflict(chosen: &Proposal, proposal: &Proposal) -> Option<String> {
    let show =
        |it: &Proposal| format!("{} in ballot ({}, {:?})", it.value, it.ballot.round, it.ballot.proposer);
    (proposal.ballot >= chosen.ballot && proposal.value != chosen.value).then(|| {
        format!("a quorum has accepted {}, but there is a proposal of {}", show(chosen), show(proposal))
    })
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] =
        &["OneValueChosen", "ChosenWasProposed", "ProposalsKeepChosen"];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let mut fail =
            |invariant: &'static str, detail| report.push(Broken { invariant: invariant.into(), detail });
        let Some(node) = (view.get)(step.node) else { return };
        let mut conflicts = Vec::new();
        match node.state {
            Some(Node::Acceptor(acceptor)) => self.quorum = Some(acceptor.config.quorums.1),
            Some(Node::Proposer(proposer)) => {
                self.proposed.extend(proposer.calls.first().map(|(_, value)| value.clone()));
                self.learned = self.learned.take().or_else(|| proposer.learned.clone());
                if let Phase::Accepting(proposal) = &proposer.phase {
                    self.proposals.entry(proposal.clone()).or_default();
                    conflicts.extend(self.chosen.first().and_then(|it| conflict(it, proposal)));
                }
            }
            None => {}
        }
        let votes = &node.disk.votes;
        if step.kind == StepKind::Edited {
            // The calls for these votes may have ended before the monitor started.
            self.proposed.extend(votes.iter().map(|it| it.value.clone()));
        }
        for new in self.quorum.map(|quorum| self.count(step.node, votes, quorum)).unwrap_or_default() {
            let earlier = self.learned.as_ref().or(self.chosen.first().map(|it| &it.value));
            if let Some(earlier) = earlier.filter(|it| **it != new.value) {
                fail("OneValueChosen", format!("both {earlier} and {} are chosen", new.value));
            }
            if !self.proposed.contains(&new.value) {
                fail("ChosenWasProposed", format!("{} is chosen, but no call proposed it", new.value));
            }
            let from = Proposal { ballot: new.ballot, value: Value::Null };
            conflicts.extend(self.proposals.range(from..).find_map(|(it, _)| conflict(&new, it)));
            self.chosen.insert(new);
        }
        conflicts.into_iter().for_each(|detail| fail("ProposalsKeepChosen", detail));
    }
}
