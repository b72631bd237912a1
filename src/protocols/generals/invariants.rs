//! The invariants of Byzantine agreement, checked after every step.
//!
//! | invariant | Lamport, Shostak and Pease (1982) |
//! |---|---|
//! | SameOrder | IC1: all loyal lieutenants obey the same order |
//! | LoyalObeyed | IC2: if the commanding general is loyal, then every loyal lieutenant obeys the order it sends |
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, Step, View};

use super::Node;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["SameOrder", "LoyalObeyed"];

/// Checks the invariants. It needs no state, because a decision never changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let loyal = |id: NodeId| {
            let node = (view.get)(id)?.state?;
            (!node.config.traitors.contains(&id)).then_some(node)?.decided
        };
        let Some(decided) = loyal(step.node) else { return };
        let Some(node) = (view.get)(step.node).and_then(|it| it.state) else { return };
        let mut generals = node.config.generals.iter().copied();
        let commander = generals.next();
        let mut differ = |invariant: &'static str, other: NodeId| {
            if let Some(it) = loyal(other).filter(|it| *it != decided) {
                let detail = format!("{:?} decides to {decided:?}, {other:?} to {it:?}", step.node);
                report.push(Broken { invariant: invariant.into(), detail });
            }
        };
        if Some(step.node) != commander {
            generals.for_each(|other| differ("SameOrder", other));
            commander.into_iter().for_each(|it| differ("LoyalObeyed", it));
        }
    }
}
