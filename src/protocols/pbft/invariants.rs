//! The invariants of PBFT, checked after every step. They apply to every replica's own state; Byzantine
//! faults change only the messages that a replica sends.
//!
//! | invariant | Castro and Liskov (1999) |
//! |---|---|
//! | SameRequests | section 4.2: if committed-local(m, v, n, i) is true, no other request commits with number n |
//! | OnlyAsked | section 3: a faulty replica cannot forge a client's request |

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, SortedMap, Step, StepKind, View};

use super::Node;
use super::disk::{Disk, Write};
use super::message::digest;
use super::proof::Proof;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["SameRequests", "OnlyAsked"];

/// Checks that replicas agree on the order of requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The digest of the request committed at each sequence number.
    agreed: SortedMap<u64, Proof>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(disk) = (view.get)(step.node).map(|it| it.disk) else { return };
        let mut changed = Vec::new();
        (step.writes)(&mut |write| {
            if let Write::Slot(number, _) = write {
                changed.push(*number);
            }
        });
        changed.dedup();
        if step.kind == StepKind::Crash {
            // A replica counts its own vote before that is durable. If a crash undoes the only commit, it never had an effect.
            let has = |disk: &Disk, number: u64| {
                disk.stable.number >= number
                    || disk.slots.get(&number).is_some_and(|it| it.committed.is_some())
            };
            for number in changed.into_iter().filter(|it| !view.nodes().any(|(_, node)| has(node.disk, *it)))
            {
                self.agreed.remove(&number);
            }
            return;
        }
        for number in changed {
            let Some(agreed) = disk.slots.get(&number).and_then(|it| it.committed.as_ref()) else { continue };
            let own = digest(&agreed.proposal);
            let known = *self.agreed.entry(number).or_insert(own);
            if known != own {
                let detail = format!(
                    "{:?} commits another request with sequence number {number} than other replicas",
                    step.node
                );
                report.push(Broken { invariant: "SameRequests".into(), detail });
            }
            if agreed.proposal.as_ref().is_some_and(|it| !it.is_genuine()) {
                let detail = format!(
                    "{:?} commits a request that no client sent, with sequence number {number}",
                    step.node
                );
                report.push(Broken { invariant: "OnlyAsked".into(), detail });
            }
        }
    }
}
