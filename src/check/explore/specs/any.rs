//! Any of the specifications behind one type, so that the search is compiled once for all of them.
//!
//! A state takes 16 bytes, whosever it is; only that of Paxos is larger and lies apart.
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

/// One of the specifications: they differ in type, this does not.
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

/// Does the same with whichever specification it is.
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

/// What can keep a value of one of several types.
trait Keeps<T> {
    fn keep(value: T) -> Self;
    fn kept(&self) -> &T;
}

macro_rules! keeper {
    ($keeper:ident { $($of:ident($kept:ty): $value:ty,)+ }) => {
        /// Of one of the specifications; which one, those who have it know.
        #[derive(Clone, Debug, PartialEq)]
        pub enum $keeper {
            $($of($kept)),+
        }
        $(impl Keeps<$value> for $keeper {
            #[inline]
            fn keep(value: $value) -> Self {
                Self::$of(value.into())
            }
            #[inline]
            fn kept(&self) -> &$value {
                match self {
                    Self::$of(it) => it,
                    _ => unreachable!("it belongs to another specification"),
                }
            }
        })+
    };
}

keeper!(State {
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

keeper!(Action {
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

const _: () = assert!(size_of::<State>() == 16, "a state takes as little as promised");

impl Any {
    /// Shows it to `visitor` as what it is.
    pub fn with<V: Visitor>(&self, visitor: V) -> V::Out {
        each!(self, spec => visitor.visit(spec))
    }

    /// As [`explore`], which here never fails.
    pub fn explore(&self, options: &Options, watch: &mut dyn FnMut(&Progress) -> bool) -> Report<Self> {
        explore(self, options, watch).unwrap_or_else(|failed| match failed.error {})
    }

    /// As [`Spec::show_state`].
    pub fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        each!(self, spec => spec.show_state(state.kept()))
    }

    /// As [`Spec::show_action`].
    pub fn show_action(&self, action: &Action) -> String {
        each!(self, spec => spec.show_action(action.kept()))
    }
}

impl Model for Any {
    type State = State;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        each!(self, spec => Ok(spec.initial()?.into_iter().map(State::keep).collect()))
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        each!(self, spec => {
            let mut own = Vec::with_capacity(USUAL);
            spec.actions(state.kept(), &mut own)?;
            actions.extend(own.into_iter().map(Action::keep));
        });
        Ok(())
    }

    #[inline]
    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Infallible> {
        each!(self, spec => Ok(spec.next(state.kept(), action.kept())?.map(State::keep)))
    }

    #[inline]
    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        each!(self, spec => spec.fingerprint(state.kept(), lane))
    }

    fn canonical(&self, state: &State, lane: u64) -> Result<u64, Infallible> {
        each!(self, spec => spec.canonical(state.kept(), lane))
    }

    #[inline]
    fn kind(&self, action: &Action) -> u32 {
        each!(self, spec => spec.kind(action.kept()))
    }

    fn kind_name(&self, kind: u32) -> String {
        each!(self, spec => spec.kind_name(kind))
    }

    fn fairness(&self, state: &State, action: &Action) -> Option<u64> {
        each!(self, spec => spec.fairness(state.kept(), action.kept()))
    }

    fn put_off(&self, state: &State, classes: &mut Vec<u64>) {
        each!(self, spec => spec.put_off(state.kept(), classes));
    }

    fn properties(&self) -> &[Property] {
        each!(self, spec => spec.properties())
    }

    #[inline]
    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        each!(self, spec => spec.holds(property, state.kept()))
    }

    fn heap_bytes(&self, state: &State) -> usize {
        match state {
            State::Paxos(apart) => size_of_val(&**apart),
            _ => 0,
        }
    }
}

/// How many actions most states have at the most.
const USUAL: usize = 16;
