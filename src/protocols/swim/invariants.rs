//! The invariants of SWIM, checked after every step.
//!
//! | invariant | Das, Gupta and Motivala (2002), section 4.2 |
//! |---|---|
//! | NobodyAhead | "the incarnation number of a member can be incremented only by that member itself" |
//! | KnowledgeGrows | the order of preference of messages: later incarnations, then suspect over alive, and confirm over all |

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, View};

use super::message::{Incarnation, MemberStatus};
use super::{MemberEntry, Node};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["NobodyAhead", "KnowledgeGrows"];

/// Checks the invariants, and stores the history that they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// Each member's list after its last step, since it last started.
    knew: SortedMap<NodeId, SortedMap<NodeId, (Incarnation, MemberStatus)>>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node).and_then(|it| it.state) else {
            self.knew.remove(&step.node);
            return;
        };
        let is_known = step.kind == StepKind::Handler && self.knew.contains_key(&step.node);
        let knew = self.knew.entry(step.node).or_default();
        let mut check = |(about, MemberEntry { incarnation, standing, .. }): (&NodeId, &MemberEntry)| {
            let before = knew.insert(*about, (*incarnation, *standing));
            if before == Some((*incarnation, *standing)) {
                return;
            }
            if before.is_some_and(|before| before > (*incarnation, *standing)) {
                let detail =
                    format!("node {:?} replaces its entry for node {about:?} by an older one", step.node);
                report.push(Broken { invariant: "KnowledgeGrows".into(), detail });
            }
            check_ahead(view, step.node, *about, *incarnation, report);
        };
        if let Some(changed) = node.changed.as_ref().filter(|_| is_known) {
            // A node's own incarnation only grows after its start, so no other member's entry can have
            // overtaken it in this step.
            return changed.iter().filter_map(|it| node.members.get_key_value(it)).for_each(check);
        }
        node.members.iter().for_each(&mut check);
        // A restarted member's incarnation must not be below the entries that others have for it.
        for (other, knew) in &self.knew {
            if let Some((known, _)) = knew.get(&step.node) {
                check_ahead(view, *other, step.node, *known, report);
            }
        }
    }
}

/// Checks that the incarnation `known` is not higher than the member's own, if that member is up.
fn check_ahead(
    view: &View<'_, Node>,
    id: NodeId,
    about: NodeId,
    known: Incarnation,
    report: &mut Vec<Broken>,
) {
    let is_real = about.index() < view.len as usize; // a Byzantine node may have invented the ID
    let own = is_real.then(|| (view.get)(about)).flatten().and_then(|it| it.state).map(|it| it.incarnation);
    let Some(own) = own else { return };
    if known > own {
        let detail = format!(
            "node {id:?} knows of incarnation ({}, {}) of node {about:?}, which is at ({}, {})",
            known.0, known.1, own.0, own.1
        );
        report.push(Broken { invariant: "NobodyAhead".into(), detail });
    }
}
