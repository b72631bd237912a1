//! What replicas and clients say, and what they can be asked.
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId};

use super::proof::{Proof, Proofs};
use crate::replicas::{Command, Effect, Named, Replica};

/// A client's request, with the proof that it is one. The proof also stands for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    /// What is asked.
    pub command: Command,
    /// That the client has asked it.
    pub proof: Proof,
}

impl Request {
    /// A client signs.
    pub fn signed(session: Session, op: Op) -> Self {
        let command = Named { session, effect: Effect::Op(op) }.into();
        Self { proof: Proof::that(session.client, &command), command }
    }

    /// Whether the client has asked that.
    pub fn is_genuine(&self) -> bool {
        self.proof == Proof::that(self.command.session.client, &self.command)
    }
}

/// What gets a number: a request, or nothing, where a new primary has found a gap.
pub type Proposal = Option<Arc<Request>>;

/// What stands for a proposal.
pub fn digest(proposal: &Proposal) -> Proof {
    proposal.as_ref().map(|it| it.proof).unwrap_or_default()
}

/// Proofs that enough replicas have agreed in a view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Certificate {
    /// In which view.
    pub view: u32,
    /// On what.
    #[serde(default)]
    pub proposal: Proposal,
    /// Who says so.
    pub proofs: Proofs,
}

/// What a replica has when it wants another view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ViewChange {
    /// Which view it wants.
    pub view: u32,
    /// The number of its last checkpoint that enough others share.
    pub stable: u64,
    /// The hash of the state there, and who says so.
    pub proofs: (u64, Proofs),
    /// What it has seen enough others agree to since, by number.
    pub prepared: Vec<(u64, Certificate)>,
}

/// What a new primary has heard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NewView {
    /// Its view.
    pub view: u32,
    /// What the others have, and that they have said so: what the view begins with follows from it.
    pub changes: Vec<(NodeId, Arc<ViewChange>, Proof)>,
}

/// A state that enough replicas share.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stable {
    /// After how many requests.
    pub number: u64,
    /// The state.
    pub state: Replica,
    /// Who says so.
    pub proofs: Proofs,
}

/// What a replica is told that has missed something. All of it is proven.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Missed {
    /// A later checkpoint than the asker's: without it, that one takes no part in what has later numbers.
    pub stable: Option<Arc<Stable>>,
    /// What was agreed on since, by number.
    pub committed: Vec<(u64, Certificate)>,
    /// The present view, if there was another before.
    pub view: Option<Arc<NewView>>,
}

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client wants something carried out; or a backup tells the primary so.
    Request {
        /// What.
        request: Arc<Request>,
    },
    /// The primary gives a request a number.
    PrePrepare {
        /// Its view.
        view: u32,
        /// The number.
        number: u64,
        /// The request.
        #[serde(default)]
        proposal: Proposal,
    },
    /// A backup has heard of that, and of nothing else with this number.
    Prepare {
        /// The view.
        view: u32,
        /// The number.
        number: u64,
        /// What stands for the request.
        digest: Proof,
    },
    /// A replica knows that enough others have.
    Commit {
        /// The view.
        view: u32,
        /// The number.
        number: u64,
        /// What stands for the request.
        digest: Proof,
    },
    /// The answer to a client.
    Reply {
        /// The replica's view.
        view: u32,
        /// On which of the client's lanes.
        lane: u32,
        /// Which of the lane's operations.
        seq: u64,
        /// What it gave.
        answer: Answer,
    },
    /// How a replica's state is after some requests.
    Checkpoint {
        /// After how many.
        number: u64,
        /// The hash of the state.
        state: u64,
    },
    /// A replica wants another primary.
    ViewChange {
        /// What it has.
        change: Arc<ViewChange>,
    },
    /// There is another primary.
    NewView {
        /// What it has heard.
        view: Arc<NewView>,
    },
    /// A replica may have missed something.
    Fetch {
        /// How many requests it has carried out.
        executed: u64,
        /// The number of its last checkpoint that enough others share.
        #[serde(default)]
        stable: u64,
        /// The first view that it has not begun.
        view: u32,
    },
    /// It has.
    Missed {
        /// What.
        missed: Arc<Missed>,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A client has waited long for answers on this lane.
    Retry(u32),
    /// A replica has waited long for a request to be carried out, or for a new primary.
    Progress,
}

/// What a node can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Of a client: to have an operation carried out, once.
    Execute {
        /// The operation.
        op: Op,
    },
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It was carried out.
    Executed {
        /// What it gave.
        answer: Answer,
    },
    /// The question makes no sense here.
    Refused {
        /// Why.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }

    #[test]
    fn nobody_can_change_what_a_client_asks() {
        let session = Session { client: NodeId(9), lane: 0, seq: 1 };
        let request = Request::signed(session, Op::Add { by: 1 });
        let lies = distlab_sim::lie::slight(&request);
        assert!(request.is_genuine() && lies.len() > 5 && !lies.iter().any(Request::is_genuine));
    }
}
