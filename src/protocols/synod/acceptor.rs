//! The acceptor. All its state is on disk, and each response leaves only when the writes before it are durable.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Status};

use super::message::{Ballot, Disk, Msg, Proposal, Write};
use super::{Config, Mutant, Node};

/// An acceptor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acceptor {
    pub config: Arc<Config>,
}

impl Acceptor {
    pub(super) fn on_start(&self, cx: &mut Cx<'_, Node>) {
        if self.config.breaks(Mutant::ForgetPromise) {
            cx.write(Write::Promise(Ballot::default()));
        }
    }

    pub(super) fn on_message(&self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        let response = match msg {
            Msg::Prepare { ballot } => Self::on_prepare(cx, ballot),
            Msg::Accept(proposal) => self.on_accept(cx, proposal),
            _ => return cx.note("response to an acceptor", 0),
        };
        cx.count_request();
        cx.send(from, response);
    }

    fn on_prepare(cx: &mut Cx<'_, Node>, ballot: Ballot) -> Msg {
        let promised = cx.disk().promised;
        if ballot < promised {
            return Msg::Reject { ballot, promised };
        }
        cx.write(Write::Promise(ballot));
        Msg::Promise { ballot, accepted: cx.disk().votes.last().cloned().map(Box::new) }
    }

    fn on_accept(&self, cx: &mut Cx<'_, Node>, proposal: Proposal) -> Msg {
        let (ballot, promised) = (proposal.ballot, cx.disk().promised);
        if ballot < promised && !self.config.breaks(Mutant::AcceptBelowPromise) {
            return Msg::Reject { ballot, promised };
        }
        // A vote is also a promise. Otherwise a delayed lower proposal could replace it.
        if ballot > promised && !self.config.breaks(Mutant::AcceptWithoutPromise) {
            cx.write(Write::Promise(ballot));
        }
        if cx.disk().votes.last() != Some(&proposal) {
            cx.write(Write::Vote(Some(proposal)));
        }
        Msg::Accepted { ballot }
    }
}

pub(super) fn status(disk: &Disk) -> Status {
    vec![
        ("role", "acceptor".into()),
        ("round", (disk.promised.round as i64).into()),
        ("accepted", disk.votes.last().map(|it| it.value.clone()).into()),
    ]
}
