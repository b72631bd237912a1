//! The interface between the model checker and the system that it checks.
use std::fmt::Debug;

use distlab_data::{Deserialize, Serialize};

use super::report::Counterexample;

/// A transition system: its initial states, the actions enabled in each state, and their successors.
///
/// All methods must be pure: the same arguments give the same results, in the same order. The model checker
/// calls them from several threads, and rebuilds the path to a state by replaying its actions.
pub trait Model: Sync {
    /// A state of the system. The smaller it is, the more states fit within the memory limit.
    type State: Clone + Send + Sync;
    /// A transition label: one event that can happen in a state.
    type Action: Clone + Send + Sync;
    /// An error of the model itself, such as a failure in user code or a choice with too many options.
    type Error: Send;

    /// Returns the initial states.
    ///
    /// # Errors
    /// Fails if the model cannot be explored.
    fn initial(&self) -> Result<Vec<Self::State>, Self::Error>;

    /// Appends the actions enabled in `state` to `actions`, in an order that depends only on the state.
    ///
    /// # Errors
    /// Fails if the model cannot compute the actions.
    fn actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) -> Result<(), Self::Error>;

    /// Returns the successor of `state` under `action`, or `None` if the action turns out to be disabled or
    /// leaves the bounds of the model.
    ///
    /// # Errors
    /// Fails if the model cannot compute the successor.
    fn next(&self, state: &Self::State, action: &Self::Action) -> Result<Option<Self::State>, Self::Error>;

    /// Returns a hash of `state` that is the same on every machine. `lane` is a seed: each value selects an
    /// independent hash function.
    fn fingerprint(&self, state: &Self::State, lane: u64) -> u64;

    /// Returns the fingerprint used for symmetry reduction. It is equal for states that differ only by a
    /// permutation of interchangeable parts, such as identical nodes.
    ///
    /// # Errors
    /// Fails if the model cannot compute the fingerprint.
    fn canonical(&self, state: &Self::State, lane: u64) -> Result<u64, Self::Error> {
        Ok(self.fingerprint(state, lane))
    }

    /// Returns the kind of `action` as a small integer. Coverage is counted by kind.
    fn kind(&self, action: &Self::Action) -> u32;

    /// Returns the name of an action kind.
    fn kind_name(&self, kind: u32) -> String;

    /// Returns the weak fairness class of `action`: if a class stays enabled forever, one of its actions is
    /// eventually taken. Returns `None` for an action that need never happen, such as a fault.
    fn fairness(&self, state: &Self::State, action: &Self::Action) -> Option<u64> {
        let _ = state;
        Some(self.kind(action).into())
    }

    /// Appends the fairness classes that are only deferred in `state`: none of their actions is enabled, but
    /// fairness treats them as enabled. For example, under synchronous timing an armed timer must eventually
    /// fire, although it cannot fire while messages are in flight.
    fn put_off(&self, state: &Self::State, classes: &mut Vec<u64>) {
        let _ = (state, classes);
    }

    /// Applies partial-order reduction to `actions`, the result of [`Self::actions`], by keeping only an
    /// ample subset. The omitted actions must be safe to postpone until after that subset, whatever else
    /// happens first, without any property observing the difference. Returns `false` if all actions are kept.
    ///
    /// # Errors
    /// Fails if the model cannot compute the subset.
    fn reduce(&self, state: &Self::State, actions: &mut Vec<Self::Action>) -> Result<bool, Self::Error> {
        let _ = (state, actions);
        Ok(false)
    }

    /// Returns the properties to check, in the order in which they are reported.
    fn properties(&self) -> &[Property];

    /// Returns `true` if the property with index `property` holds in `state`.
    ///
    /// # Errors
    /// Fails if the model cannot evaluate the property.
    fn holds(&self, property: usize, state: &Self::State) -> Result<bool, Self::Error>;

    /// Returns `true` if the search has shown that the states omit something that affects their behavior. The
    /// search is then abandoned, and begins again after [`refine`](Self::refine).
    fn needs_refinement(&self) -> bool {
        false
    }

    /// Adds to the states what [`needs_refinement`](Self::needs_refinement) has found missing. It is called
    /// only between searches, and is the one method that may change the results of the others.
    fn refine(&self) {}

    /// Confirms a counterexample on the system that the model abstracts. It is called before the counterexample
    /// is reported.
    ///
    /// # Errors
    /// Fails if the system does not behave as the counterexample says.
    fn confirm(&self, found: &Counterexample<Self>) -> Result<(), Self::Error>
    where
        Self: Sized,
    {
        let _ = found;
        Ok(())
    }

    /// Returns the approximate heap size of `state` in bytes, which counts against the memory limit.
    fn heap_bytes(&self, state: &Self::State) -> usize {
        let _ = state;
        0
    }
}

/// A named property of a model.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Property {
    /// The name shown in reports.
    pub name: String,
    /// The kind of the property: safety, reachability or liveness.
    pub claim: Claim,
}

/// The kind of a property: safety, reachability or liveness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Claim {
    /// Holds in every reachable state (a safety property, or invariant).
    Always,
    /// Holds in some reachable state. This detects models that are safe only because nothing happens.
    Sometimes,
    /// Holds in some state of every fair behavior (liveness, under weak fairness).
    Eventually,
}

impl Property {
    /// Creates a safety property, which must hold in every reachable state.
    pub fn always(name: impl Into<String>) -> Self {
        Self { name: name.into(), claim: Claim::Always }
    }
    /// Creates a reachability property, which must hold in some reachable state.
    pub fn sometimes(name: impl Into<String>) -> Self {
        Self { name: name.into(), claim: Claim::Sometimes }
    }
    /// Creates a liveness property, which must hold at some point of every fair behavior.
    pub fn eventually(name: impl Into<String>) -> Self {
        Self { name: name.into(), claim: Claim::Eventually }
    }
}
