//! The monitor that compares the replicas after every step.
use distlab_components::versions::Actor;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Step, View};

use super::Node;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["StrongConvergence", "DurableUpdates"];

/// The monitor for the invariants of replicated data types. It needs no history.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let running = |id| (view.get)(id)?.state.filter(|it| it.started);
        let Some(node) = running(step.node) else { return };
        let (id, own) = (step.node, &node.replica);
        for &peer in node.config.peers.iter().filter(|it| **it != id) {
            let Some(Node { replica: other, .. }) = running(peer) else { continue };
            if own.seen == other.seen && own.state != other.state {
                let detail = format!(
                    "{id:?} and {peer:?} have seen the same updates, but differ: they read {} and {}",
                    own.state.value(),
                    other.state.value()
                );
                report.push(Broken { invariant: "StrongConvergence".into(), detail });
            }
            for (origin, source, holder, copy) in [(id, own, peer, other), (peer, other, id, own)] {
                let count = copy.seen.last(Actor::new(origin));
                if count > source.seen.last(Actor::new(origin)) {
                    let detail = format!("{origin:?} has lost its update {count}, which {holder:?} has seen");
                    report.push(Broken { invariant: "DurableUpdates".into(), detail });
                }
            }
        }
    }
}
