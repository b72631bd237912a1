//! Walks back from the response of an operation to its request, along the scopes that have served it.
use std::ops::Range;

use distlab_sim::{NodeId, Time, Trigger};
use pyo3::prelude::*;

use super::kinds::{
    DISK, DISK_WORK, DOWN, FREEZE, HOLDER, LOCK, NETWORK, PAUSE, PROCESSOR, QUEUE, RETRY, TIMEOUT, TIMER,
    UNANSWERED, UNATTRIBUTED, UNNAMED,
};
use super::lists::{List, Table, Text};
use super::{Causes, Message, NO_OWNERS, NO_PART, OwnerId, Scope, ScopeId, SetId};

/// A stretch of an operation's time. It lies between the steps of two scopes.
#[derive(Clone, Copy)]
pub struct Leg {
    pub start: Time,
    pub end: Time,
    /// `None` if the operation has reached no node.
    pub lane: Option<NodeId>,
    pub kind: Text,
    pub before: Option<ScopeId>,
    pub after: Option<ScopeId>,
    /// Whether an input that the operation has not caused ends it: that of `after`.
    pub is_wait: bool,
}

/// The start, the end and the kind of an outage.
type Outage = (Time, Time, Text);

impl Causes {
    /// Returns consecutive legs from the request of an operation to its response, or else to the end of `period`.
    pub(super) fn path(&self, owner: Option<OwnerId>, period: Range<Time>) -> PyResult<Vec<Leg>> {
        let mut legs = self.legs_backwards(owner, &period)?.into_vec();
        legs.reverse();
        // A timer counts as a retry if its request then waits for room in the window of retries.
        let mut held = Table::default();
        for leg in legs.iter().filter(|leg| leg.is_wait && leg.kind == RETRY) {
            held.insert(leg.before, ())?;
        }
        legs.retain_mut(|leg| {
            if leg.kind == TIMER && held.get(leg.after).is_some() {
                leg.kind = RETRY;
            }
            (leg.start, leg.end) = (leg.start.max(period.start), leg.end.min(period.end));
            leg.start < leg.end
        });
        Ok(legs)
    }

    fn legs_backwards(&self, owner: Option<OwnerId>, period: &Range<Time>) -> PyResult<List<Leg>> {
        let (called, mut legs) = (period.start, List::default());
        let mut next = owner.and_then(|owner| self.owners[owner].end);
        if next.is_none() {
            next = owner.and_then(|owner| self.latest(owner).or(self.owners[owner].begin));
            let step = next.map(|scope| self.step_of(scope));
            let (start, lane) = (step.map_or(called, |step| step.time), step.map(|step| step.lane));
            let (end, kind) = (period.end, UNANSWERED);
            legs.push(Leg { start, end, lane, kind, before: next, after: None, is_wait: false })?;
        }
        while let (Some(scope), Some(owner)) = (next.take(), owner) {
            let mut found = Vec::new();
            if self.owners[owner].begin == Some(scope) {
                if self.owners[owner].part == NO_PART {
                    found.extend(self.arrival(scope, None, called));
                }
            } else if self.serves(scope, owner) {
                (next, found) = self.back(scope, owner);
            }
            for leg in found.into_iter().rev() {
                for part in self.with_outages(leg).into_iter().rev() {
                    legs.push(part)?;
                }
            }
            if next.is_none() {
                let time = self.step_of(scope).time;
                let end = legs.last().map_or(time, |later| later.start.min(time));
                legs.push(Leg { start: called, end, ..self.leg_to(scope, None, UNATTRIBUTED) })?;
            }
        }
        Ok(legs)
    }

    /// Returns the leg from the step of `before` to that of `scope`, in the lane of the latter.
    fn leg_to(&self, scope: ScopeId, before: Option<ScopeId>, kind: Text) -> Leg {
        let (step, after) = (self.step_of(scope), Some(scope));
        let start = before.map_or(step.time, |before| self.step_of(before).time);
        Leg { start, end: step.time, lane: Some(step.lane), kind, before, after, is_wait: false }
    }

    /// Returns the previous scope of an operation that `scope` serves, and the legs from there on.
    fn back(&self, scope: ScopeId, owner: OwnerId) -> (Option<ScopeId>, Vec<Leg>) {
        let Scope { owners, cause, reason, step } = self.scopes[scope];
        let (Some(reason), Some(member)) = (reason, self.member(owners, owner)) else {
            return (cause, self.input(scope, TIMER, scope));
        };
        let (outermost, left) = (self.outermost(scope), member.since);
        // Parallel calls of one operation may wait for each other, so the work before must also serve the call that
        // goes on.
        let calls = self.members_of(if matches!(reason, QUEUE | LOCK) { owners } else { NO_OWNERS });
        let calls = calls.map(|call| call.owner);
        let calls = calls.filter(|call| self.member(self.owners[*call].callers, owner).is_some());
        let waiting: Vec<OwnerId> = calls.chain([owner]).collect();
        let serves_all = |scope| waiting.iter().all(|owner| self.serves(scope, *owner));

        let enclosing = std::iter::successors(cause, |outer| self.scopes[*outer].cause);
        let mut enclosing = enclosing.take_while(|outer| *outer != outermost);
        if let Some(outer) =
            enclosing.find(|outer| self.scopes[*outer].reason != Some(HOLDER) && serves_all(*outer))
        {
            return (Some(outer), Vec::new());
        }
        if self.scopes[left].step == step {
            return (Some(left), Vec::new());
        }
        let or_else = |kind| if reason == UNNAMED { kind } else { reason };
        if serves_all(outermost) {
            if self.steps[step].trigger != Trigger::Timer {
                return (Some(outermost), Vec::new());
            }
            let armed = self.scopes[outermost].cause;
            if armed.is_some_and(|armed| self.scopes[armed].step >= self.scopes[left].step) {
                return (armed, self.input(outermost, or_else(TIMER), scope));
            }
        }
        let leg = self.leg_to(scope, Some(left), or_else(UNATTRIBUTED));
        (Some(left), vec![Leg { lane: Some(self.step_of(left).lane), is_wait: true, ..leg }])
    }

    /// Returns the legs from the cause of a step's input to `after`. A timer's leg has the kind `timer`.
    fn input(&self, outermost: ScopeId, timer: Text, after: ScopeId) -> Vec<Leg> {
        let Some(cause) = self.scopes[outermost].cause else { return Vec::new() };
        let step = self.step_of(outermost);
        let kind = match step.trigger {
            Trigger::Message if step.arrival.is_some() => {
                return self.arrival(outermost, Some(cause), self.step_of(cause).time).into();
            }
            Trigger::Release => DISK,
            Trigger::Timer if timer == TIMER && self.scopes[cause].reason == Some(DISK_WORK) => DISK,
            Trigger::Timer => timer,
            _ => TIMEOUT, // a message that stays on its machine takes time only if it is the timeout of a call
        };
        vec![self.leg_to(after, Some(cause), kind)]
    }

    /// Returns the legs of a message or a request. A request arrives late if its caller has had to repeat it.
    fn arrival(&self, scope: ScopeId, cause: Option<ScopeId>, sent: Time) -> [Leg; 3] {
        let step = self.step_of(scope);
        let arrived = step.arrival.map_or(sent, |arrival| arrival.time);
        let started = step.service_start.unwrap_or(arrived);
        let on_the_way = if cause.is_some() { NETWORK } else { RETRY };
        [(sent, arrived, on_the_way), (arrived, started, QUEUE), (started, step.time, PROCESSOR)]
            .map(|(start, end, kind)| Leg { start, end, ..self.leg_to(scope, cause, kind) })
    }

    /// Divides a leg at the times for which it has waited because its node was down, paused or frozen.
    pub(super) fn with_outages(&self, mut leg: Leg) -> Vec<Leg> {
        let (mut outages, mut parts) = (Vec::new(), Vec::new());
        if let Some(lane) = leg.lane {
            if !matches!(leg.kind, NETWORK | DISK) {
                outages.extend(self.outages_during(lane, DOWN, leg.start..leg.end));
            }
            self.add_halts(&leg, lane, &mut outages);
        }
        outages.sort_unstable();
        for (start, end, kind) in outages {
            let (start, end) = (start.max(leg.start), end.min(leg.end));
            if start < end {
                parts.push(Leg { end: start, is_wait: false, ..leg });
                parts.push(Leg { start, end, kind, is_wait: false, ..leg });
                leg.start = end;
            }
        }
        parts.push(leg);
        parts
    }

    /// Iterates over the parts of a period for which a lane was down, or had a frozen clock.
    fn outages_during(&self, lane: NodeId, kind: Text, period: Range<Time>) -> impl Iterator<Item = Outage> {
        let Range { start, end } = period;
        let all: &[Range<Time>] = self.outage_ids.get((lane, kind)).map_or(&[], |id| &self.outages[id]);
        let later = &all[all.partition_point(|outage| outage.end <= start)..];
        let during = later.iter().take_while(move |outage| outage.start < end);
        during.map(move |outage| (outage.start.max(start), outage.end.min(end), kind))
    }

    /// Adds the times for which a pause or a frozen clock of a leg's node has held the steps that lead to its end.
    ///
    /// Timers, service times and other nodes run on, so the rest of a pause delays nothing.
    fn add_halts(&self, leg: &Leg, lane: NodeId, outages: &mut Vec<Outage>) {
        let mut next = leg.after.filter(|_| self.has_halts);
        while let Some(step) = next.map(|scope| self.step_of(scope)).filter(|step| step.time > leg.start) {
            next = self.scopes[step.scopes.start].cause;
            if step.lane != lane {
                continue;
            }
            outages.extend(step.ready.map(|ready| (ready, step.time, PAUSE)));
            let armed = next.filter(|armed| self.scopes[*armed].reason != Some(DISK_WORK));
            if let (Trigger::Timer, Some(armed)) = (step.trigger, armed) {
                let period = self.step_of(armed).time..step.ready.unwrap_or(step.time);
                outages.extend(self.outages_during(lane, FREEZE, period));
            }
        }
    }

    /// Returns the waits and timers of an operation on all its branches that lead to some scopes, each once.
    pub(super) fn waits_of(&self, owner: OwnerId, scopes: &[ScopeId]) -> PyResult<Vec<Leg>> {
        let (mut seen, mut waits) = (Table::default(), List::default());
        let ends_in_timer =
            |leg: &Leg| leg.after.is_some_and(|after| self.step_of(after).trigger == Trigger::Timer);
        for last in scopes {
            let mut next = Some(*last);
            while let Some(scope) =
                next.filter(|scope| seen.get(*scope).is_none() && self.serves(*scope, owner))
            {
                seen.insert(scope, ())?;
                let (earlier, legs) = self.back(scope, owner);
                for leg in legs.into_iter().filter(|leg| leg.is_wait || ends_in_timer(leg)) {
                    waits.push(leg)?;
                }
                next = earlier;
            }
        }
        Ok(waits.into_vec())
    }

    /// Returns the operations whose work has ended the wait before a scope: those that its handler served before.
    ///
    /// Others that it has resumed for the same reason have only waited too.
    pub(super) fn enders(&self, scope: ScopeId) -> SetId {
        let Scope { cause, reason, .. } = self.scopes[scope];
        let mut earlier =
            std::iter::successors(cause, |outer| self.scopes[*outer].cause).map(|id| self.scopes[id]);
        earlier
            .find(|outer| outer.reason.is_none() || outer.reason != reason)
            .map_or(NO_OWNERS, |outer| outer.owners)
    }

    /// Returns whether earlier steps could change a path: its outages, or the input and the operations that end a wait.
    pub(super) fn needs_earlier_steps(&self, path: &[Leg]) -> bool {
        let has_unknown_end = |after: ScopeId| {
            let step = self.step_of(after);
            let is_from_outside =
                matches!(step.trigger, Trigger::Message | Trigger::Call) && step.text == UNNAMED;
            self.sets[self.enders(after)].is_partial || (is_from_outside && step.arrival.is_none())
        };
        let is_open = |leg: &Leg| {
            matches!(leg.kind, DOWN | UNANSWERED | UNATTRIBUTED)
                || (leg.is_wait && leg.after.is_some_and(has_unknown_end))
        };
        self.has_halts || path.iter().any(is_open)
    }

    /// Iterates over the messages of an operation in a scope's step, each with the reason of its drop up to a time.
    pub(super) fn attempt(
        &self,
        scope: ScopeId,
        owner: OwnerId,
        until: Time,
    ) -> impl Iterator<Item = (Message, Option<Text>)> {
        let step = self.step_of(scope);
        let drops = self.drops.slice(&(step.first_drop..self.drops.end()));
        let is_own =
            move |sent: &&Message| self.of_event(sent.id).is_some_and(|maker| self.serves(maker, owner));
        self.sends.slice(&step.sends).iter().filter(is_own).map(move |sent| {
            let mut during = drops.iter().take_while(|dropped| dropped.time <= until);
            (*sent, during.find(|dropped| dropped.id == sent.id).map(|dropped| dropped.label))
        })
    }
}
