//! Replays the steps of a counterexample in the simulator, which yields an ordinary run with a trace.
use distlab_sim::{Fault, NodeId, Pending, PendingKind, Protocol, Time, TraceLevel, World, label};
use thiserror::Error;

use super::checker::Checker;
use super::step::Step;
use super::{Clocks, WorldModel};

/// The reason why a step cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ReplayError {
    /// The step cannot be taken in the world's current state, for example because its message is not in
    /// flight.
    #[error("step {at} ({what}) is not possible: {why}")]
    Impossible {
        /// Number of the step, starting at 1.
        at: usize,
        /// The kind of step or request.
        what: String,
        /// A description of the reason.
        why: String,
    },
    /// The simulator returned an error.
    #[error("step {at} ({what}): {error}")]
    Refused {
        /// Number of the step, starting at 1; 0 for an error before the first step.
        at: usize,
        /// The kind of step or request.
        what: String,
        /// The simulator's error.
        error: distlab_sim::Error,
    },
}

/// A world in which steps are being replayed.
pub struct Replay<P: Protocol> {
    world: World<P>,
    steps_done: usize,
    /// The time beyond which no step advances the world.
    latest: Time,
}

/// The failure of one step, without its number.
enum StepError {
    Impossible(&'static str),
    Error(distlab_sim::Error),
}

impl From<distlab_sim::Error> for StepError {
    fn from(error: distlab_sim::Error) -> Self {
        Self::Error(error)
    }
}

impl<P: Protocol> Replay<P> {
    /// Forks `world` with full tracing and in manual mode, in which an event happens only when a step selects
    /// it. `calls` are the requests of the [`Setup`](super::Setup). They get the same operation ids as in the
    /// search, and stay pending until a step invokes them.
    ///
    /// # Errors
    /// Returns [`ReplayError::Refused`] if a request addresses a node that does not exist.
    pub fn new(world: &World<P>, calls: &[(NodeId, Vec<P::Call>)]) -> Result<Self, ReplayError> {
        let mut world = world.clone();
        world.set_manual(true);
        world.set_trace(TraceLevel::Full);
        world.calm();
        for (node, calls) in calls {
            for call in calls {
                let refused = |error| ReplayError::Refused { at: 0, what: label(call).to_owned(), error };
                world.call(*node, call.clone()).map_err(refused)?;
            }
        }
        Ok(Self::resume(world, 0))
    }

    /// Continues a replay in `world`, in which `steps_done` steps have already been replayed.
    pub fn resume(world: World<P>, steps_done: usize) -> Self {
        Self { world, steps_done, latest: Time::MAX }
    }

    /// Sets the behavior of clocks, as in the [`Setup`](super::Setup) of the search. With [`Clocks::Frozen`], all
    /// further steps happen at the current time.
    #[must_use]
    pub fn with_clocks(self, clocks: Clocks) -> Self {
        let latest = if clocks == Clocks::Frozen { self.world.now() } else { Time::MAX };
        Self { latest, ..self }
    }

    /// Returns the world in its current state.
    pub fn world(&self) -> &World<P> {
        &self.world
    }

    /// Consumes the replay and returns its world.
    pub fn into_world(self) -> World<P> {
        self.world
    }

    /// Replays one step. An invariant violation is not an error; it is
    /// [recorded in the world](World::violation).
    ///
    /// # Errors
    /// Returns a [`ReplayError`] if the step is not possible.
    pub fn step(&mut self, step: &Step<P>) -> Result<(), ReplayError> {
        self.steps_done += 1;
        let at = self.steps_done;
        match self.execute(step) {
            Ok(()) => {}
            Err(StepError::Error(distlab_sim::Error::Invariant(_))) => self.world.script([]),
            Err(StepError::Error(error)) => {
                return Err(ReplayError::Refused { at, what: label(step).to_owned(), error });
            }
            Err(StepError::Impossible(why)) => {
                return Err(ReplayError::Impossible {
                    at,
                    what: label(step).to_owned(),
                    why: why.to_owned(),
                });
            }
        }
        if self.world.scripted() > 0 {
            let why = "the handler made fewer choices than the step records".to_owned();
            return Err(ReplayError::Impossible { at, what: label(step).to_owned(), why });
        }
        Ok(())
    }

    fn execute(&mut self, step: &Step<P>) -> Result<(), StepError> {
        const NOT_IN_FLIGHT: StepError = StepError::Impossible("no such message is in flight");
        let world = &mut self.world;
        match step {
            Step::Deliver { from, to, msg, choices } => self.arrive(*from, *to, msg, choices),
            Step::Duplicate { from, to, msg, choices } => {
                let id = self.message(*from, *to, msg).ok_or(NOT_IN_FLIGHT)?;
                self.world.duplicate(id)?;
                self.arrive(*from, *to, msg, choices)
            }
            Step::Drop { from, to, msg } => {
                let id = self.message(*from, *to, msg).ok_or(NOT_IN_FLIGHT)?;
                let cut = self.world.cuts().contains(&(*from, *to));
                if cut {
                    self.world.deliver_by(id, self.latest)?
                } else {
                    self.world.discard(id)?
                }
                Ok(())
            }
            Step::Lie { from, to, msg, instead } => {
                let id = self.message(*from, *to, msg).ok_or(NOT_IN_FLIGHT)?;
                Ok(self.world.replace(id, instead.clone())?)
            }
            Step::Fire { node, timer, choices } => self.fire(*node, timer, choices),
            Step::Start { node, choices } => {
                let id = self.pending_event(*node, |kind| matches!(kind, PendingKind::Start));
                self.deliver(id.ok_or(StepError::Impossible("the node has already started"))?, choices)
            }
            Step::Call { op, choices, .. } => {
                let id =
                    world.pending_call(*op).ok_or(StepError::Impossible("no such operation is pending"))?;
                self.deliver(id, choices)
            }
            Step::Sync { node } => {
                match self.pending_event(*node, |kind| matches!(kind, PendingKind::Sync)) {
                    Some(id) => self.deliver(id, &[]),
                    None => Ok(self.world.complete_write(*node)?), // it reports why there is no sync
                }
            }
            Step::Notice { node, of, choices } => {
                let id = self.pending_event(*node, |it| matches!(it, PendingKind::Notice(it) if it == of));
                self.deliver(id.ok_or(StepError::Impossible("no such crash notice is pending"))?, choices)
            }
            Step::Crash { node, lost } => {
                for (to, msg) in lost {
                    self.drop_last(*node, *to, msg)?;
                }
                if !self.world.node(*node).is_up() {
                    return Err(StepError::Impossible("the node is down"));
                }
                Ok(self.world.apply(&Fault::crash(*node))?)
            }
            Step::Recover { node, choices } => {
                if world.node(*node).is_up() {
                    return Err(StepError::Impossible("the node is up"));
                }
                world.script(choices.iter().copied());
                Ok(world.apply(&Fault::Recover { node: *node })?)
            }
            Step::Cut { groups, lost } => {
                world.apply(&Fault::Partition { groups: groups.to_vec() })?;
                lost.iter().try_for_each(|(from, to, msg)| self.drop_last(*from, *to, msg))
            }
            Step::Heal => Ok(world.apply(&Fault::Heal)?),
        }
    }

    fn fire(&mut self, node: NodeId, timer: &P::Timer, choices: &[u32]) -> Result<(), StepError> {
        if let Some(id) =
            self.pending_event(node, |kind| matches!(kind, PendingKind::Timer(it) if *it == timer))
        {
            return self.deliver(id, choices);
        }
        // A timer whose deadline is beyond the end of time is armed, but has no event.
        let simulated = self.world.nodes().get(node.index());
        if !simulated.is_some_and(|simulated| simulated.timers().any(|(armed, _)| armed == timer)) {
            return Err(StepError::Impossible("no such timer is armed"));
        }
        self.world.script(choices.iter().copied());
        Ok(self.world.fire(node, timer)?)
    }

    fn pending_event(&self, node: NodeId, predicate: impl Fn(&PendingKind<'_, P>) -> bool) -> Option<u64> {
        let pending = self.world.pending();
        pending.into_iter().find(|it| it.node == Some(node) && predicate(&it.kind)).map(|it| it.id)
    }

    fn message(&self, from: NodeId, to: NodeId, msg: &P::Msg) -> Option<u64> {
        self.pending_event(to, |kind| is_message(kind, from, msg))
    }

    /// Drops a message that is lost in a crash or partition. Among equal messages, this is the one sent last.
    fn drop_last(&mut self, from: NodeId, to: NodeId, msg: &P::Msg) -> Result<(), StepError> {
        let predicate = |it: &&Pending<'_, P>| it.node == Some(to) && is_message(&it.kind, from, msg);
        let pending = self.world.pending();
        let id = pending.iter().rev().find(predicate).map(|it| it.id);
        Ok(self.world.discard(id.ok_or(StepError::Impossible("no such message is in flight"))?)?)
    }

    fn arrive(&mut self, from: NodeId, to: NodeId, msg: &P::Msg, choices: &[u32]) -> Result<(), StepError> {
        if self.world.cuts().contains(&(from, to)) {
            return Err(StepError::Impossible("the link is cut"));
        }
        let id = self.message(from, to, msg).ok_or(StepError::Impossible("no such message is in flight"))?;
        self.deliver(id, choices)
    }

    fn deliver(&mut self, id: u64, choices: &[u32]) -> Result<(), StepError> {
        self.world.script(choices.iter().copied());
        Ok(self.world.deliver_by(id, self.latest)?)
    }
}

fn is_message<P: Protocol>(kind: &PendingKind<'_, P>, sender: NodeId, message: &P::Msg) -> bool {
    matches!(kind, PendingKind::Message(from, msg) if *from == sender && *msg == message)
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Replays `steps` in a fork of `world`, which must be the world that this model was built from.
    ///
    /// # Errors
    /// Returns a [`ReplayError`] for the first step that is not possible.
    pub fn replay(&self, world: &World<P>, steps: &[Step<P>]) -> Result<World<P>, ReplayError> {
        let mut replay = Replay::new(world, &self.setup.calls)?.with_clocks(self.setup.clock);
        if self.watched.is_some() && !self.was_watched {
            match replay.world.watch(self.setup.invariants.clone()) {
                Ok(()) | Err(distlab_sim::Error::Invariant(_)) => {}
                Err(error) => return Err(ReplayError::Refused { at: 0, what: "invariants".into(), error }),
            }
        }
        steps.iter().try_for_each(|step| replay.step(step))?;
        Ok(replay.into_world())
    }
}
