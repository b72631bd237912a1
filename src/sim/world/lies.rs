//! Nodes that lie: what leaves them in place of what they should say.
use super::{Core, World};
use crate::error::Error;
use crate::fault::Fault;
use crate::label::label;
use crate::lie::{self, How};
use crate::node::{Lie, Machine};
use crate::protocol::{NodeId, Protocol};
use crate::rng::Probability;
use crate::trace::RowKind;

/// How many messages a node that repeats itself remembers.
const REMEMBERED: usize = 32;

impl<P: Protocol> World<P> {
    /// Whether there can be such a lie: some kind of message has these fields, and they can have these values.
    pub(super) fn check_lie(&self, how: &How, kind: Option<&str>) -> Result<(), Error> {
        let Some(mut messages) = self.messages(kind)? else { return Ok(()) };
        if let Some(kind) = kind {
            messages.retain(|msg| label(msg) == kind);
        }
        let How::Set(values) = how else { return Ok(()) };
        for (path, value) in values {
            if !messages.iter().any(|msg| lie::may_have(msg, path, value)) {
                let allowed = "a field of such a message, with a value that it can have";
                return Err(Error::parameter(format!("set.{path}"), value, allowed));
            }
        }
        Ok(())
    }

    /// The least message of every kind that nodes here say, of which the given one must be one. None: what nodes from outside
    /// say is known to nobody.
    pub(super) fn messages(&self, kind: Option<&str>) -> Result<Option<Vec<P::Msg>>, Error> {
        if self.nodes.iter().any(|node| node.spawned().calls_out()) {
            return Ok(None);
        }
        let mut messages: Vec<P::Msg> = distlab_data::samples();
        messages.retain(|msg| self.nodes.iter().any(|node| node.state().unwrap_or(node.spawned()).says(msg)));
        match kind {
            Some(kind) if messages.iter().all(|msg| label(msg) != kind) => Err(Error::parameter(
                "kind",
                kind,
                "a kind of message that nodes here send, as traces call them",
            )),
            _ => Ok(Some(messages)),
        }
    }

    /// From now on a node lies so, or not any more.
    pub(super) fn set_lie(&mut self, fault: &Fault) {
        let Fault::Lie { node, how, peer, kind, rate } = fault else { return };
        let lies = &mut self.nodes[node.index()].machine.lies;
        lies.retain(|it| (it.peer, &it.kind) != (*peer, kind));
        if *how != How::Truth && *rate != Probability::NEVER {
            let (how, peer, kind) = (how.clone(), *peer, kind.clone());
            lies.push(Lie { how, peer, kind, rate: *rate, said: Default::default() });
        }
    }
}

impl<P: Protocol> Core<P> {
    /// What a node says in place of a message to a node, and in whose name.
    #[cold]
    pub(super) fn falsify(
        &mut self,
        from: NodeId,
        to: NodeId,
        mut msg: P::Msg,
        machine: &mut Machine<P>,
    ) -> (NodeId, P::Msg) {
        let Machine { lies, processor, .. } = machine;
        let mut name = from;
        for lie in lies {
            let concerns =
                lie.peer.is_none_or(|it| it == to) && lie.kind.as_ref().is_none_or(|it| it == label(&msg));
            if !concerns {
                continue;
            }
            let rng = &mut processor.rng;
            let lies = rng.happens(lie.rate);
            let mut one_of = |mut all: Vec<P::Msg>| {
                (!all.is_empty()).then(|| all.swap_remove(rng.below(all.len() as u64) as usize))
            };
            let other =
                match &lie.how {
                    _ if !lies => None,
                    How::Truth => None,
                    // Where a message has no such field it stays as it is.
                    How::Set(values) => Some(values.iter().fold(msg.clone(), |msg, (path, value)| {
                        P::changed(&msg, path, value).unwrap_or(msg)
                    })),
                    How::Slight => P::slight_lie(&msg, &mut |n| rng.below(n)),
                    How::Replay => {
                        one_of(lie.said.iter().filter(|it| it.0 == to).map(|it| it.1.clone()).collect())
                    }
                    How::As(other) => {
                        name = if *other == to { name } else { *other };
                        None
                    }
                    How::Own(number) => P::own_lie(*number, to, &msg),
                };
            if lie.how == How::Replay {
                lie.said.push_back((to, msg.clone()));
                lie.said.drain(..lie.said.len().saturating_sub(REMEMBERED));
            }
            if let Some(other) = other.filter(|it| *it != msg) {
                self.record(RowKind::Remark, from, to, 0, || "lie");
                self.metrics.lied += 1;
                msg = other;
            }
        }
        if name != from {
            self.record(RowKind::Remark, from, to, 0, || "false name");
            self.metrics.lied += 1;
        }
        (name, msg)
    }
}

#[cfg(test)]
mod tests {
    use distlab_data::{Deserialize, Serialize};

    use super::*;
    use crate::{Config, Cx, Json, TraceLevel};

    /// Notes who tells it what.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    struct Ear(Vec<(NodeId, Msg)>);

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Msg {
        Vote { term: u64, granted: bool },
        Ping,
    }

    impl Protocol for Ear {
        type Msg = Msg;
        type Timer = ();
        type Call = ();
        type Reply = ();
        type Disk = ();
        type Monitor = ();
        fn on_message(&mut self, _: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
            self.0.push((from, msg));
        }
    }

    fn vote(term: u64, granted: bool) -> Msg {
        Msg::Vote { term, granted }
    }

    fn lie(how: How, peer: Option<u32>) -> Fault {
        Fault::Lie { node: NodeId(0), how, peer: peer.map(NodeId), kind: None, rate: Probability::ALWAYS }
    }

    fn set(path: &str, value: impl Into<serde_json::Value>) -> How {
        How::Set([(path.to_owned(), Json(value.into()))].into())
    }

    fn world() -> World<Ear> {
        let mut world = World::new(Config { trace: TraceLevel::Full, ..Config::default() });
        for id in 0..3 {
            world.spawn(&format!("n{id}"), Ear(vec![])).unwrap();
        }
        world.run_until(0).unwrap();
        world
    }

    /// What a node hears when node 0 says this to all others, one after the other.
    fn heard(world: &mut World<Ear>, node: u32, says: &[Msg]) -> Vec<(u32, Msg)> {
        for msg in says {
            for to in 1..3 {
                world.post(NodeId(0), NodeId(to), msg.clone()).unwrap();
            }
            world.run_until(world.now() + 1_000_000_000).unwrap();
        }
        let heard = &world.node(NodeId(node)).state().unwrap().0;
        heard.iter().map(|(from, msg)| (from.0, msg.clone())).collect()
    }

    #[test]
    fn different_peers_are_told_different_things() {
        let mut world = world();
        world.apply(&lie(set("granted", true), Some(1))).unwrap();
        world.apply(&lie(set("term", 9), Some(2))).unwrap();
        let says = [vote(3, false), Msg::Ping];
        assert_eq!(heard(&mut world.clone(), 1, &says), [(0, vote(3, true)), (0, Msg::Ping)]);
        assert_eq!(heard(&mut world, 2, &says), [(0, vote(9, false)), (0, Msg::Ping)]);
        assert_eq!(world.metrics().lied, 2);
        world.apply(&lie(How::Truth, Some(2))).unwrap();
        assert_eq!(heard(&mut world, 2, &says[..1])[2], (0, vote(3, false)));
    }

    #[test]
    fn it_says_again_what_it_has_said_or_speaks_in_anothers_name() {
        let mut world = world();
        world.apply(&lie(How::Replay, None)).unwrap();
        let says: Vec<Msg> = (0..40).map(|term| vote(term, true)).collect();
        let heard_1 = heard(&mut world, 1, &says);
        assert_eq!(heard_1[0], (0, vote(0, true)), "there was nothing to repeat");
        let repeats =
            |(term, (_, said)): (u64, &(u32, Msg))| matches!(said, Msg::Vote { term: it, .. } if *it < term);
        assert!((0..).zip(&heard_1).skip(1).all(repeats), "{heard_1:?}");
        world.apply(&lie(How::As(NodeId(2)), None)).unwrap();
        assert_eq!(heard(&mut world, 1, &[Msg::Ping]).last(), Some(&(2, Msg::Ping)));
        assert_eq!(
            heard(&mut world, 2, &[]).last(),
            Some(&(0, Msg::Ping)),
            "not in one's own name to oneself"
        );
    }

    #[test]
    fn a_slight_lie_differs_in_a_detail() {
        let mut world = world();
        let slight = Fault::Lie {
            node: NodeId(0),
            how: How::Slight,
            peer: None,
            kind: Some("vote".into()),
            rate: 0.5_f64.try_into().unwrap(),
        };
        world.apply(&slight).unwrap();
        let heard = heard(&mut world, 1, &vec![vote(5, true); 400]);
        let count = |msg: Msg| heard.iter().filter(|it| it.1 == msg).count();
        let counts = [vote(5, true), vote(5, false), vote(4, true), vote(6, true)].map(count);
        assert_eq!(counts.iter().sum::<usize>(), 400);
        assert!(
            counts[0].abs_diff(200) < 50 && counts[1..].iter().all(|it| it.abs_diff(67) < 40),
            "{counts:?}"
        );
        assert!(world.moment().unwrap_err().to_string().contains("it lies"));
    }

    #[test]
    fn lies_that_no_message_can_tell_are_refused() {
        let mut world = world();
        for (how, kind, parameter) in [
            (set("votes", true), None, "set.votes"),
            (set("granted", 3), None, "set.granted"),
            (set("granted", true), Some("ping"), "set.granted"),
            (How::Replay, Some("vot"), "kind"),
        ] {
            let kind = kind.map(str::to_owned);
            let fault = Fault::Lie { node: NodeId(0), how, peer: None, kind, rate: Probability::ALWAYS };
            let error = world.apply(&fault).unwrap_err();
            assert!(matches!(&error, Error::Parameter(it) if it.parameter == parameter), "{error}");
        }
        assert!(matches!(world.apply(&lie(How::As(NodeId(9)), None)), Err(Error::UnknownNode { .. })));
    }
}
