//! The safety properties of Paxos (Lamport 2001), for any number of instances.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Ghost, NodeId, SortedMap, SortedSet, Value, broken};

/// The changes of a node's state in one step.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct PaxosReport {
    /// Whether the node is an acceptor.
    pub is_acceptor: bool,
    /// The instance, ballot and value of each proposal that the acceptor has newly accepted. In its first report
    /// after a crash, these are all proposals that it still has.
    pub accepted: Vec<(Value, Value, Value)>,
    /// The instance and the value of each decision that the node has newly learned.
    pub chosen: Vec<(Value, Value)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Instance {
    /// The value of each ballot, and the acceptors that have ever accepted it.
    ballots: SortedMap<Value, (Value, SortedSet<NodeId>)>,
    /// The first node that has learned a value, and that value.
    learned: Option<(NodeId, Value)>,
    /// The quorum and the first chosen ballot at the last check, if that found no disagreement.
    #[serde(skip)]
    agreed: Ghost<Option<(usize, Option<Value>)>>,
}

/// Checks the reports of Paxos's acceptors and learners.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PaxosChecker {
    /// Number of acceptors that choose a value; a majority if `None`.
    quorum: Option<usize>,
    acceptors: SortedSet<NodeId>,
    instances: SortedMap<Value, Instance>,
}

impl PaxosChecker {
    /// Creates a checker. A value is chosen once `quorum` acceptors, by default a majority, have accepted its ballot.
    pub fn new(quorum: Option<usize>) -> Self {
        Self { quorum, ..Self::default() }
    }

    /// Adds an acceptor before its first report, so that a majority is known from the start.
    pub fn add_acceptor(&mut self, node: NodeId) {
        self.acceptors.insert(node);
    }

    /// Returns whether the reports name their instances, or `None` if nothing was reported yet.
    pub fn has_instances(&self) -> Option<bool> {
        self.instances.keys().next().map(|name| *name != Value::Null)
    }

    /// Notes that a node has crashed, and whether it has lost writes that were not durable.
    pub fn crash(&mut self, node: NodeId, has_lost_writes: bool) {
        if has_lost_writes {
            // Its acceptances may be gone. Those that it still has are in its next report.
            for instance in self.instances.values_mut() {
                instance
                    .ballots
                    .retain(|_, (_, acceptors)| !acceptors.remove(&node) || !acceptors.is_empty());
                instance.learned.take_if(|(learner, _)| *learner == node);
                *instance.agreed = None;
            }
        }
    }

    /// Checks the changes of a node in one step, and appends any violations to `found`.
    pub fn check(&mut self, node: NodeId, report: PaxosReport, found: &mut Vec<Broken>) {
        if report.is_acceptor {
            self.add_acceptor(node);
        }
        let quorum = self.quorum.unwrap_or(self.acceptors.len() / 2 + 1);
        for (name, ballot, value) in report.accepted {
            let instance = self.instances.entry(name.clone()).or_default();
            found.extend(instance.accept(node, ballot.clone(), value).map(|error| within(&name, error)));
            found.extend(instance.check_agreement(quorum, Some(&ballot)).map(|error| within(&name, error)));
        }
        for (name, value) in report.chosen {
            let instance = self.instances.entry(name.clone()).or_default();
            let (other, known) = instance.learned.get_or_insert_with(|| (node, value.clone()));
            let differs = (*known != value)
                .then(|| format!("{node:?} learns {value}, but {other:?} has learned {known}"));
            let error = differs
                .map(|detail| broken("OneChosenValue", detail))
                .or_else(|| instance.check_agreement(quorum, None));
            found.extend(error.map(|error| within(&name, error)));
        }
    }
}

impl Instance {
    fn accept(&mut self, node: NodeId, ballot: Value, value: Value) -> Option<Broken> {
        let highest =
            self.ballots.range(ballot.clone()..).rfind(|(_, (_, acceptors))| acceptors.contains(&node));
        let higher = highest.map(|(highest, _)| highest.clone()).filter(|highest| *highest > ballot);
        let (known, acceptors) =
            self.ballots.entry(ballot.clone()).or_insert_with(|| (value.clone(), SortedSet::new()));
        if *known != value {
            let detail = format!(
                "{node:?} accepts {value} in ballot {ballot}, in which {acceptors:?} accepted {known}"
            );
            return Some(broken("OneValuePerBallot", detail));
        }
        acceptors.insert(node);
        higher.map(|higher| {
            broken("BallotsIncrease", format!("{node:?} accepts ballot {ballot} after ballot {higher}"))
        })
    }

    /// Returns the result of [`disagreement`](Self::disagreement). It visits only the ballot that has `changed`, unless
    /// there is a violation or a new first chosen ballot.
    fn check_agreement(&mut self, quorum: usize, changed: Option<&Value>) -> Option<Broken> {
        let is_chosen = |ballot: &&Value| self.ballots[*ballot].1.len() >= quorum;
        if let Some((_, first)) = self.agreed.as_ref().filter(|(known, _)| *known == quorum) {
            let agrees = |value: &Value| first.as_ref().is_none_or(|first| self.ballots[first].0 == *value);
            let is_harmless = |ballot: &Value| match first {
                Some(first) if ballot >= first => agrees(&self.ballots[ballot].0),
                _ => !is_chosen(&ballot),
            };
            if changed.is_none_or(is_harmless) && self.learned.iter().all(|(_, value)| agrees(value)) {
                return None;
            }
        }
        let found = self.disagreement(quorum);
        *self.agreed = found.is_none().then(|| (quorum, self.ballots.keys().find(is_chosen).cloned()));
        found
    }

    /// Checks that every ballot above the first chosen one has its value (P2a), and that no node learns another.
    fn disagreement(&self, quorum: usize) -> Option<Broken> {
        let mut ballots = self.ballots.iter().skip_while(|(_, (_, acceptors))| acceptors.len() < quorum);
        let (first, (chosen, _)) = ballots.next()?;
        let other = match (ballots.find(|(_, (value, _))| value != chosen), &self.learned) {
            (Some((ballot, (value, acceptors))), _) => {
                format!("{acceptors:?} accepted {value} in ballot {ballot}")
            }
            (None, Some((learner, value))) if value != chosen => format!("{learner:?} has learned {value}"),
            _ => return None,
        };
        Some(broken("OneChosenValue", format!("{chosen} was chosen in ballot {first}, but {other}")))
    }
}

/// Adds the name of the instance to a violation, unless there is only one.
fn within(instance: &Value, error: Broken) -> Broken {
    if *instance == Value::Null {
        error
    } else {
        Broken { detail: format!("in instance {instance}, {}", error.detail), ..error }
    }
}
