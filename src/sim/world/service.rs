//! How long inputs take to be handled: one after another, each as long as its node and its kind say.
use distlab_data::{Deserialize, Serialize};

use super::{Event, World};
use crate::distribution::Distribution;
use crate::error::Error;
use crate::label::label;
use crate::protocol::{Input, NodeId, Protocol, Time};

/// How long some inputs take.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// Of this node; none: of all.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// Messages and calls of this kind; none: all.
    #[serde(default)]
    pub kind: Option<String>,
    /// How long.
    pub takes: Distribution,
}

impl Service {
    /// How closely it fits: a node counts more than a kind. `None`: not at all.
    fn fits(&self, node: NodeId, kind: &str) -> Option<u8> {
        let is_it = self.node.is_none_or(|it| it == node) && self.kind.as_ref().is_none_or(|it| it == kind);
        is_it.then(|| u8::from(self.node.is_some()) * 2 + u8::from(self.kind.is_some()))
    }
}

impl<P: Protocol> World<P> {
    /// From now on inputs of a node, a kind, or a kind at a node take this long. What fits most closely counts: a kind
    /// at a node, then a node, then a kind, then what holds for all.
    ///
    /// # Errors
    /// [`Error::UnknownNode`]; [`Error::Parameter`].
    pub fn set_service(&mut self, service: Service) -> Result<(), Error> {
        service.node.map_or(Ok(()), |node| self.known(node))?;
        service.takes.check().map_err(|it| it.within("service"))?;
        let asked = |kind: &str| {
            let nodes = || self.nodes.iter().map(|node| node.state().unwrap_or(node.spawned()));
            let calls: Vec<P::Call> = distlab_data::samples();
            calls.iter().any(|call| label(call) == kind && nodes().any(|node| node.is_asked(call)))
        };
        if let Some(kind) = &service.kind
            && !asked(kind)
        {
            self.messages(Some(kind))?;
        }
        self.services.retain(|it| (it.node, &it.kind) != (service.node, &service.kind));
        self.services.push(service);
        Ok(())
    }

    /// An input reaches a node's machine: it may have to wait for the processor. `lasted`: of a message, how long it took
    /// from its first byte to its last.
    #[inline]
    pub(super) fn serve(&mut self, id: NodeId, input: Input<P>, lasted: Time) -> Result<(), Error> {
        let now = self.core.now;
        let machine = &mut self.nodes[id.index()].machine;
        let processor = &mut machine.processor;
        let fitting = if self.services.is_empty() { None } else { fitting(&self.services, id, &input) };
        let service = match fitting.or(self.service.as_ref()) {
            None => processor.extra,
            Some(service) => {
                let takes = service.sample(&mut processor.rng) as f64 * processor.factor;
                (takes as Time).saturating_add(processor.extra)
            }
        };
        if service == 0 && processor.free_at <= now {
            self.core.lasted = lasted;
            return self.take(id, input);
        }
        processor.free_at = processor.free_at.max(now).saturating_add(service);
        let event = Event::Served { node: id, incarnation: machine.incarnation, input: input.into() };
        let number = self.core.queue.push(processor.free_at, event);
        if lasted > 0 {
            processor.lasted.push_back((number, lasted));
        }
        Ok(())
    }

    /// An input has been served: how long it had taken to arrive.
    pub(super) fn recall(&mut self, node: NodeId, number: u64) {
        let waiting = &mut self.nodes[node.index()].machine.processor.lasted;
        while let Some(&(of, lasted)) = waiting.front().filter(|(of, _)| *of <= number) {
            waiting.pop_front();
            self.core.lasted = if of == number { lasted } else { 0 };
        }
    }
}

fn fitting<'a, P: Protocol>(
    services: &'a [Service],
    node: NodeId,
    input: &Input<P>,
) -> Option<&'a Distribution> {
    let kind = match input {
        Input::Message(_, msg) => label(msg),
        Input::Call(_, call) => label(call),
        _ => "",
    };
    let fits = services.iter().filter_map(|it| Some((it.fits(node, kind)?, &it.takes)));
    fits.max_by_key(|(fits, _)| *fits).map(|(_, takes)| takes)
}
