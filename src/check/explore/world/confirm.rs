//! Confirms a counterexample in the simulator: each of its steps must be possible there, and the violation must
//! occur.
//!
//! An invariant of a protocol must be reported by the simulator's own monitor. For other properties, the simulated
//! world is converted back to a state of the model, and the property is evaluated in that state.
use std::collections::BTreeSet;

use distlab_sim::{Error, Invariants, Monitor, Protocol, Violation, World};

use super::checker::Checker;
use super::local::Local;
use super::replay::{Replay, ReplayError};
use super::state::{ANSWERED, Draft, INTERRUPTED, MONITOR, NODES, NOT_INVOKED, OPEN, State};
use super::{Failure, Messages, WorldModel};
use crate::explore::{Claim, Counterexample, Model};

/// The reason why a counterexample was not confirmed.
enum Unconfirmed<E> {
    /// The simulator disagrees with the model, as described.
    Disagreement(String),
    /// A handler or a property failed.
    Failed(Failure<E>),
}

impl<E> From<Failure<E>> for Unconfirmed<E> {
    fn from(failure: Failure<E>) -> Self {
        Self::Failed(failure)
    }
}

impl<E> From<ReplayError> for Unconfirmed<E> {
    fn from(error: ReplayError) -> Self {
        Self::Disagreement(error.to_string())
    }
}

impl<E> From<Error> for Unconfirmed<E> {
    fn from(error: Error) -> Self {
        Self::Disagreement(error.to_string())
    }
}

/// Returns the disagreement `otherwise` unless `condition` is true.
fn require<E>(condition: bool, otherwise: &str) -> Result<(), Unconfirmed<E>> {
    if condition { Ok(()) } else { Err(Unconfirmed::Disagreement(otherwise.to_owned())) }
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Replays a counterexample in the simulator, and checks that its violation occurs there. For an invariant of
    /// a protocol, returns the simulator's report of it.
    ///
    /// # Errors
    /// Fails if a handler or a property fails, and with [`Checker::internal_error`] if the simulator disagrees.
    pub fn confirm_in_simulator(
        &self,
        found: &Counterexample<Self>,
    ) -> Result<Option<Violation>, Failure<J::Error>> {
        let confirmed = self.try_to_confirm(found);
        self.check_handler()?;
        confirmed.map_err(|unconfirmed| match unconfirmed {
            Unconfirmed::Failed(failure) => failure,
            Unconfirmed::Disagreement(why) => {
                let name = found.property.map_or("deadlock", |property| &self.properties[property].name);
                Failure::Judge(self.checker.internal_error(format!(
                    "the model checker's counterexample for {name:?} does not replay in the simulator: {why}. \
                     Handlers and properties must depend only on their arguments and on the node's own state, not \
                     on global variables, random numbers or real time. If they do, the two engines disagree"
                )))
            }
        })
    }

    fn try_to_confirm(
        &self,
        found: &Counterexample<Self>,
    ) -> Result<Option<Violation>, Unconfirmed<J::Error>> {
        let invariant = found.property.filter(|property| *property >= self.checker.properties().len());
        let liveness =
            found.property.filter(|property| self.properties[*property].claim == Claim::Eventually);
        let mut replay = self.begin_replay(invariant)?;
        for step in self.steps(&found.states, &[])? {
            replay.step(&step)?;
        }
        let mut loop_start = None;
        let mut rows = vec![replay.world().trace().rows().len()];
        for (index, state) in found.states.iter().enumerate() {
            if let Some(property) = liveness {
                let simulated = self.simulated_state(replay.world(), state)?;
                require(
                    !self.holds(property, &simulated)?,
                    &format!("the property holds after step {index}"),
                )?;
                if found.lasso == Some(index) {
                    loop_start = Some(simulated);
                }
            }
            if let Some(action) = found.actions.get(index).or(found.closing.as_ref()) {
                replay.step(&self.describe(state, action))?;
                self.check_handler()?;
                rows.push(replay.world().trace().rows().len());
            }
        }
        self.checker.on_replay(found.property, replay.world(), rows);
        if invariant.is_some() {
            let violation = replay.world().violation();
            require(violation.is_some(), "the invariant holds after every step")?;
            return Ok(violation.cloned());
        }
        self.confirm_end(found, replay.world(), loop_start)?;
        Ok(None)
    }

    /// Forks the world at the start of the search, so that it checks `invariant` and no other.
    fn begin_replay(&self, invariant: Option<usize>) -> Result<Replay<P>, Unconfirmed<J::Error>> {
        let mut world = Replay::new(&self.origin, &self.setup.calls)?.into_world();
        let names: BTreeSet<_> =
            invariant.iter().map(|property| self.properties[*property].name.clone()).collect();
        if names.is_empty() && !world.monitor().is_some_and(Monitor::is_read_by_properties) {
            world.unwatch();
        } else {
            match world.watch_only(Invariants::Named(names)) {
                Ok(()) | Err(Error::Invariant(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Replay::resume(world, 0).with_clocks(self.setup.clock))
    }

    /// Checks the world after the last step. `loop_start` is its earlier state at the start of a lasso.
    fn confirm_end(
        &self,
        found: &Counterexample<Self>,
        world: &World<P>,
        loop_start: Option<State>,
    ) -> Result<(), Unconfirmed<J::Error>> {
        let last = found.lasso.filter(|_| found.closing.is_some()).unwrap_or(found.states.len() - 1);
        let expected = &found.states[last];
        let simulated = self.simulated_state(world, expected)?;
        if found.closing.is_some() {
            return require(loop_start == Some(simulated), "the loop does not lead back to its first state");
        }
        if let Some(property) = found.property.filter(|_| found.lasso.is_none()) {
            return require(!self.holds(property, &simulated)?, "the property holds after the last step");
        }
        if simulated == *expected {
            return Ok(());
        }
        let mut actions = Vec::new();
        self.actions(&simulated, &mut actions)?;
        if found.property.is_some() {
            // A behavior can stay in a state forever if only unfair actions, such as faults, lead out of it.
            let leaves = |action: &_| self.after(&simulated.0, action) != simulated;
            actions.retain(|action| self.fairness(&simulated, action).is_some() && leaves(action));
        }
        require(actions.is_empty(), "a further step is possible after the last one")
    }

    /// Converts a simulated world to a state of the model. The parts that only the model has, such as the
    /// remaining budget and the order of timers, are taken from `expected`.
    fn simulated_state(&self, world: &World<P>, expected: &State) -> Result<State, Error> {
        let snapshot = world.snapshot()?;
        let mut words = Draft::from_slice(&expected.0[..self.layout.messages_offset()]);
        if let Some(monitor) = world.monitor().filter(|monitor| monitor.is_read_by_properties()) {
            words[MONITOR] = self.tables.monitor(monitor.clone());
        }
        for mut local in Local::all(world, &snapshot) {
            let word = &mut words[NODES + local.node.index()];
            let modeled = &self.tables.node(*word).local;
            (local.starts, local.overtaken) = (modeled.starts, modeled.overtaken);
            if local.timers.iter().map(|timer| &timer.name).eq(modeled.timers.iter().map(|timer| &timer.name))
            {
                local.timers.clone_from(&modeled.timers);
            }
            *word = self.tables.local(local);
        }
        for (index, invocation) in self.ops.iter().enumerate() {
            let word = &mut words[self.layout.op(index)];
            if *word != NOT_INVOKED {
                let unanswered = if *word == INTERRUPTED { INTERRUPTED } else { OPEN };
                let reply = world.history().get(invocation.id).and_then(|op| op.reply());
                *word = reply.map_or(unanswered, |reply| ANSWERED + self.tables.reply(reply.clone()));
            }
        }
        for (from, to, msg) in snapshot.messages {
            self.add_initial_message(&mut words, from, to, self.tables.message(msg));
        }
        if self.has_same_messages(&words, &expected.0) {
            words.truncate(self.layout.messages_offset());
            words.extend_from_slice(&expected.0[self.layout.messages_offset()..]);
        }
        Ok(State(words.into_boxed_slice()))
    }

    /// Returns `true` if the same messages are in flight, in any order. Where the model merges equal messages,
    /// the simulator still has the other copies of those that were delivered.
    fn has_same_messages(&self, simulated: &[u32], expected: &[u32]) -> bool {
        let [mut simulated, mut expected] =
            [simulated, expected].map(|words| self.layout.messages(words).to_vec());
        if self.messages == Messages::Set {
            return expected.iter().all(|message| simulated.contains(message));
        }
        simulated.sort_unstable();
        expected.sort_unstable();
        simulated == expected
    }
}
