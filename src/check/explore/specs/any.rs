//! A sum type of all specifications, so that the search is compiled only once for them.
//!
//! A state takes 16 bytes for every specification. The larger state of Paxos is boxed.
use std::convert::Infallible;

use distlab_sim::Value;

use super::{
    AlternatingBit, ChangRoberts, Ewd840, Paxos, Peterson, Philosophers, Pings, PrimaryBackup, Spec,
    TwoPhase, Visitor,
};
use super::{
    alternating_bit, chang_roberts, ewd840, paxos, peterson, philosophers, pings, primary_backup, two_phase,
};
use crate::explore::{Model, Options, Progress, Property, Report, explore};

/// One of the built-in specifications.
///
/// ```
/// use distlab_check::explore::Options;
/// use distlab_check::explore::specs::Named;
/// let any = Named::Ewd840 { nodes: 3, flaw: None }.build().unwrap();
/// assert_eq!(any.explore(&Options::default(), &mut |_| true).distinct, 302);
/// ```
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each is documented where it is defined")]
pub enum Any {
    TwoPhase(TwoPhase),
    Peterson(Peterson),
    Philosophers(Philosophers),
    Ewd840(Ewd840),
    ChangRoberts(ChangRoberts),
    AlternatingBit(AlternatingBit),
    Pings(Pings),
    Paxos(Paxos),
    PrimaryBackup(PrimaryBackup),
}

/// Evaluates the same expression for whichever specification an [`Any`] holds.
macro_rules! each {
    ($any:expr, $spec:ident => $what:expr) => {
        match $any {
            Any::TwoPhase($spec) => $what,
            Any::Peterson($spec) => $what,
            Any::Philosophers($spec) => $what,
            Any::Ewd840($spec) => $what,
            Any::ChangRoberts($spec) => $what,
            Any::AlternatingBit($spec) => $what,
            Any::Pings($spec) => $what,
            Any::Paxos($spec) => $what,
            Any::PrimaryBackup($spec) => $what,
        }
    };
}

/// An enum that can wrap a value of type `T`.
trait Wraps<T> {
    fn wrap(value: T) -> Self;
    fn inner(&self) -> &T;
}

macro_rules! wrapper {
    ($wrapper:ident { $($of:ident($stored:ty): $value:ty,)+ }) => {
        /// A state or action of one of the specifications. It is only valid for the model that created it.
        #[derive(Clone, Debug, PartialEq)]
        pub enum $wrapper {
            $($of($stored)),+
        }
        $(impl Wraps<$value> for $wrapper {
            #[inline]
            fn wrap(value: $value) -> Self {
                Self::$of(value.into())
            }
            #[inline]
            fn inner(&self) -> &$value {
                match self {
                    Self::$of(it) => it,
                    _ => unreachable!("the value belongs to another specification"),
                }
            }
        })+
    };
}

wrapper!(State {
    TwoPhase(u64): u64,
    Peterson(peterson::State): peterson::State,
    Philosophers(philosophers::State): philosophers::State,
    Ewd840(ewd840::State): ewd840::State,
    ChangRoberts(chang_roberts::State): chang_roberts::State,
    AlternatingBit(alternating_bit::State): alternating_bit::State,
    Pings(pings::State): pings::State,
    Paxos(Box<paxos::State>): paxos::State,
    PrimaryBackup(primary_backup::State): primary_backup::State,
});

wrapper!(Action {
    TwoPhase(two_phase::Action): two_phase::Action,
    Peterson(peterson::Step): peterson::Step,
    Philosophers(philosophers::Step): philosophers::Step,
    Ewd840(ewd840::Action): ewd840::Action,
    ChangRoberts(chang_roberts::Action): chang_roberts::Action,
    AlternatingBit(alternating_bit::Action): alternating_bit::Action,
    Pings(pings::Step): pings::Step,
    Paxos(paxos::Delivery): paxos::Delivery,
    PrimaryBackup(primary_backup::Action): primary_backup::Action,
});

const _: () = assert!(size_of::<State>() == 16, "a state must take 16 bytes");

impl Any {
    /// Calls `visitor` with the concrete specification.
    pub fn with<V: Visitor>(&self, visitor: V) -> V::Out {
        each!(self, spec => visitor.visit(spec))
    }

    /// Calls [`explore`], which cannot fail for a specification.
    pub fn explore(&self, options: &Options, watch: &mut dyn FnMut(&Progress) -> bool) -> Report<Self> {
        explore(self, options, watch).unwrap_or_else(|failed| match failed.error {})
    }

    /// Forwards to [`Spec::show_state`].
    pub fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        each!(self, spec => spec.show_state(state.inner()))
    }

    /// Forwards to [`Spec::show_action`].
    pub fn show_action(&self, action: &Action) -> String {
        each!(self, spec => spec.show_action(action.inner()))
    }
}

impl Model for Any {
    type State = State;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        each!(self, spec => Ok(spec.initial()?.into_iter().map(State::wrap).collect()))
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        each!(self, spec => {
            let mut own = Vec::with_capacity(TYPICAL_ACTIONS);
            spec.actions(state.inner(), &mut own)?;
            actions.extend(own.into_iter().map(Action::wrap));
        });
        Ok(())
    }

    #[inline]
    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Infallible> {
        each!(self, spec => Ok(spec.next(state.inner(), action.inner())?.map(State::wrap)))
    }

    #[inline]
    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        each!(self, spec => spec.fingerprint(state.inner(), lane))
    }

    fn canonical(&self, state: &State, lane: u64) -> Result<u64, Infallible> {
        each!(self, spec => spec.canonical(state.inner(), lane))
    }

    #[inline]
    fn kind(&self, action: &Action) -> u32 {
        each!(self, spec => spec.kind(action.inner()))
    }

    fn kind_name(&self, kind: u32) -> String {
        each!(self, spec => spec.kind_name(kind))
    }

    fn fairness(&self, state: &State, action: &Action) -> Option<u64> {
        each!(self, spec => spec.fairness(state.inner(), action.inner()))
    }

    fn put_off(&self, state: &State, classes: &mut Vec<u64>) {
        each!(self, spec => spec.put_off(state.inner(), classes));
    }

    fn properties(&self) -> &[Property] {
        each!(self, spec => spec.properties())
    }

    #[inline]
    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        each!(self, spec => spec.holds(property, state.inner()))
    }

    fn heap_bytes(&self, state: &State) -> usize {
        match state {
            State::Paxos(boxed) => size_of_val(&**boxed),
            _ => 0,
        }
    }
}

/// Initial capacity of an action list; enough for most states.
const TYPICAL_ACTIONS: usize = 16;
