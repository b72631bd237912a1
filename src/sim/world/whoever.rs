//! Faults of whoever has a role: found when they happen, and repaired where they happened.
use distlab_data::{Deserialize, Serialize};

use super::World;
use crate::error::Error;
use crate::fault::Fault;
use crate::label::label;
use crate::protocol::{NodeId, Protocol};
use crate::trace::{NOBODY, RowKind};
use crate::value::Value;

/// A fault that hit whoever had a role, and is not repaired yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Struck {
    /// The repair as it is planned.
    planned: Fault,
    /// The one of the node that was hit; `None`: nobody was.
    due: Option<Fault>,
}

impl<P: Protocol> World<P> {
    pub(super) fn strike_whoever(
        &mut self,
        planned: &Fault,
        role: &str,
        stand_in: NodeId,
        what: &Fault,
    ) -> Result<(), Error> {
        if let Some(place) = self.struck.iter().position(|it| it.planned == *planned) {
            return self.struck.remove(place).due.map_or(Ok(()), |repair| self.change(&repair));
        }
        let fault = self.holder(role).map(|node| what.instead(stand_in, node));
        if let Some(planned @ Fault::Whoever { .. }) = planned.repair() {
            self.struck.push(Struck { planned, due: fault.as_ref().and_then(Fault::repair) });
        }
        match fault {
            Some(fault) => self.change(&fault),
            None => {
                let label = format!("{}: nobody is {role}", label(what));
                self.core.summarize(RowKind::Fault, NOBODY, 0, &label);
                Ok(())
            }
        }
    }

    /// The live node that has a role: of several, the one of the latest term.
    fn holder(&self, role: &str) -> Option<NodeId> {
        let mut found: Option<(i64, NodeId)> = None;
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(state) = node.state() else { continue };
            let facts = state.status(node.disk());
            let fact = |name: &str| facts.iter().find(|it| it.0 == name).map(|it| &it.1);
            if !matches!(fact("role"), Some(Value::Text(it)) if **it == *role) {
                continue;
            }
            let term = if let Some(Value::Int(term)) = fact("term") { *term } else { 0 };
            if found.is_none_or(|(latest, _)| term > latest) {
                found = Some((term, NodeId(index as u32)));
            }
        }
        found.map(|(_, node)| node)
    }
}
