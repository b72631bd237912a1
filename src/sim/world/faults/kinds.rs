//! Derives the kinds of a world's messages and calls from their types, to validate the rules that name a kind.
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use distlab_data::variants;

use crate::error::Error;
use crate::interface::joining::PartId;
use crate::values::label::label;
use crate::world::World;
use crate::{Data, Node};
use crate::{NodeId, Protocol};

/// The name of a kind in traces, and a minimal value of that kind if one is valid.
type Kind<T> = (&'static str, Option<T>);

impl<P: Protocol> World<P> {
    /// Returns the kinds of messages of the nodes' protocols. Returns `None` if a node runs user-supplied code, whose
    /// messages are not known in advance.
    pub(super) fn message_kinds(&self, part: Option<PartId>) -> Option<Vec<Kind<P::Msg>>> {
        let is_open = self.nodes_on(part).any(|node| node.machine.external || node.spawned().calls_out());
        (!is_open).then(|| self.kinds(part, P::accepts_message))
    }

    /// Fails if no message can have this kind.
    pub(super) fn check_message_kind(&self, part: Option<PartId>, kind: &str) -> Result<(), Error> {
        let Some(messages) = self.message_kinds(part) else { return Ok(()) };
        require(kind, "message", names(messages).chain(self.envelope_kinds()).collect())
    }

    /// Fails if no message or call can have this kind.
    pub(crate) fn check_input_kind(&self, part: Option<PartId>, kind: &str) -> Result<(), Error> {
        let Some(messages) = self.message_kinds(part) else { return Ok(()) };
        require(
            kind,
            "message or call",
            names(messages)
                .chain(self.envelope_kinds())
                .chain(names(self.kinds(part, P::accepts_call)))
                .collect(),
        )
    }

    /// Returns the nodes of a part with their guests, or all nodes.
    fn nodes_on(&self, part: Option<PartId>) -> impl Iterator<Item = &Node<P>> {
        let ids = (0..self.nodes.len() as u32).map(NodeId);
        ids.filter(move |id| part.is_none() || self.part_of(self.host_of(*id)) == part)
            .map(|id| self.node(id))
    }

    /// Returns the kinds of envelopes, if any cross the network.
    fn envelope_kinds(&self) -> impl Iterator<Item = &'static str> {
        let has_entries = self.parts().iter().any(|part| !part.entries.is_empty());
        ["call", "result"].into_iter().filter(move |_| has_entries)
    }

    /// Returns the kinds of `T` that some node accepts. A variant without a sample counts like its closest relative.
    fn kinds<T: Data>(&self, part: Option<PartId>, accepts: fn(&P, &T) -> bool) -> Vec<Kind<T>> {
        let all = variants::<T>();
        let closest_sample = |path: &[&str]| {
            (0..=path.len()).rev().find_map(|depth| {
                let mut relatives = all.iter().filter(|other| other.path.starts_with(&path[..depth]));
                relatives.find_map(|other| other.sample.as_ref())
            })
        };
        let is_accepted = |sample: &T| {
            self.nodes_on(part).any(|node| accepts(node.state().unwrap_or(node.spawned()), sample))
        };
        let mut kinds = Vec::new();
        for variant in &all {
            let sample = variant.sample.as_ref();
            if sample.or_else(|| closest_sample(&variant.path)).is_none_or(is_accepted) {
                let name = sample.map(label).or(variant.path.last().copied());
                kinds.extend(name.map(|name| (name, sample.cloned())));
            }
        }
        kinds
    }
}

/// Returns `true` if a rule for `kind` applies to `msg`.
pub(crate) fn has_kind<P: Protocol>(msg: &P::Msg, kind: &str) -> bool {
    label(msg) == kind || P::parent_kind(msg) == Some(kind)
}

fn names<T>(kinds: Vec<Kind<T>>) -> impl Iterator<Item = &'static str> {
    kinds.into_iter().map(|(name, _)| name)
}

fn require(kind: &str, noun: &str, known: BTreeSet<&str>) -> Result<(), Error> {
    // An error needs static text. Each text is leaked once, and there are two for each combination of protocols.
    static TEXTS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    if known.contains(kind) {
        return Ok(());
    }
    let text =
        format!("a kind of {noun} of these nodes, named as in traces ({})", Vec::from_iter(known).join(", "));
    let mut texts = TEXTS.lock().unwrap_or_else(PoisonError::into_inner);
    let allowed = texts.get(text.as_str()).copied().unwrap_or_else(|| text.leak());
    texts.insert(allowed);
    Err(Error::parameter("kind", kind, allowed))
}
