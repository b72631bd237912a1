//! Shrinks a counterexample by removing steps as long as the violation remains.
use distlab_sim::Protocol;

use super::actions::Action;
use super::checker::Checker;
use super::state::State;
use super::step::Step;
use super::{Failure, WorldModel};
use crate::explore::{Claim, Counterexample, Model};

/// A sequence of states and the actions between them.
type Path = (Vec<State>, Vec<Action>);

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Returns a counterexample from the same initial state, from which no single step can be removed. This
    /// is useful after depth-first search and random walks, whose paths consist mostly of irrelevant steps. A
    /// liveness counterexample is returned unchanged.
    ///
    /// # Errors
    /// Fails if a handler or the evaluation of a property fails, or like [`Model::confirm`].
    pub fn shrink(&self, found: &Counterexample<Self>) -> Result<Counterexample<Self>, Failure<J::Error>> {
        let claim = found.property.map(|property| self.properties[property].claim);
        let whole = (found.states.clone(), found.actions.clone());
        let (states, actions) = match claim {
            Some(Claim::Always) | None => self.shrink_exactly(whole, found.property)?,
            Some(Claim::Sometimes | Claim::Eventually) => whole,
        };
        let (property, lasso, closing) = (found.property, found.lasso, found.closing);
        let shrunk = Counterexample { property, states, actions, lasso, closing };
        self.confirm(&shrunk)?;
        Ok(shrunk)
    }

    /// Shrinks a path, unless a shorter one depends on incarnation numbers that the search did not count.
    fn shrink_exactly(&self, whole: Path, property: Option<usize>) -> Result<Path, Failure<J::Error>> {
        let shrunk = self.shrink_path(whole.clone(), property)?;
        Ok(if self.needs_refinement() { whole } else { shrunk })
    }

    fn shrink_path(&self, whole: Path, property: Option<usize>) -> Result<Path, Failure<J::Error>> {
        let mut best = whole;
        let mut part = best.1.len().div_ceil(2).max(1);
        loop {
            let (mut from, mut shorter) = (0, false);
            while from < best.1.len() {
                let steps: Vec<Step<P>> =
                    best.0.iter().zip(&best.1).map(|(state, action)| self.describe(state, action)).collect();
                let kept = [&steps[..from], &steps[(from + part).min(steps.len())..]].concat();
                match self.path_to_violation(&best.0[0], &kept, property)? {
                    Some(path) if path.1.len() < best.1.len() => (best, shorter) = (path, true),
                    _ => from += part,
                }
            }
            if part == 1 && !shorter {
                return Ok(best);
            }
            part = if part == 1 { 1 } else { part / 2 };
        }
    }

    /// Replays `steps`, skipping those that are not enabled, up to the first violation. Returns `None` if
    /// there is no violation.
    fn path_to_violation(
        &self,
        first: &State,
        steps: &[Step<P>],
        property: Option<usize>,
    ) -> Result<Option<Path>, Failure<J::Error>> {
        let (mut states, mut taken, mut actions) = (vec![first.clone()], Vec::new(), Vec::new());
        let mut rest = steps.iter();
        loop {
            let state = states.last().unwrap_or(first).clone();
            actions.clear();
            self.actions(&state, &mut actions)?;
            let violated = match property {
                Some(property) => !self.holds(property, &state)?,
                None => actions.is_empty(),
            };
            if violated {
                return Ok(Some((states, taken)));
            }
            let Some(action) = rest.by_ref().find_map(|step| self.matching(&state, &actions, step)) else {
                return Ok(None);
            };
            states.push(self.after(&state.0, &action));
            taken.push(action);
        }
    }

    /// Returns the action that matches `step`. For a crash, it picks the action that loses as many of the
    /// step's lost messages as possible, and no others.
    fn matching(&self, state: &State, actions: &[Action], step: &Step<P>) -> Option<Action> {
        let described = |action: &&Action| self.describe(state, action);
        match step {
            Step::Crash { node, lost } => {
                let takes = |action: &&Action| match described(action) {
                    Step::Crash { node: of, lost: taken } if of == *node => {
                        taken.iter().all(|it| lost.contains(it)).then_some(taken.len())
                    }
                    _ => None,
                };
                let crashes = actions.iter().filter_map(|action| Some((takes(&action)?, action)));
                crashes.rev().max_by_key(|(taken, _)| *taken).map(|(_, action)| *action)
            }
            Step::Cut { groups, .. } => {
                let cuts = |action: &&Action| matches!(described(action), Step::Cut { groups: of, .. } if of == *groups);
                actions.iter().find(cuts).copied()
            }
            _ => actions.iter().find(|action| described(action) == *step).copied(),
        }
    }
}
