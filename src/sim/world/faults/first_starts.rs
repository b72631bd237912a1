//! Lets a crash [interrupt](super::interrupting) the first start of a node, although that handler has already run.
//!
//! A cluster starts its nodes before any plan is known, and a user's handler must not run twice. So the effects of the
//! starts are recorded. Until the next step, the world can withdraw them, and execute them again with a crash point in
//! place. The nodes keep the states that their handlers have left. In the same way, it can execute them on other machines.
use std::collections::VecDeque;
use std::mem::replace;

use super::interrupting::Deferred;
use crate::machine::node::Machine;
use crate::network::links::ScriptedFate;
use crate::recorders::fingerprint::Fingerprint;
use crate::world::event_loop::port::Port;
use crate::world::{Core, Event, World};
use crate::{CrashPoints, Error, Fault, Input, Metrics, NodeId, Protocol, Rng, SortedMap, Time};

/// The most writes of a recorded start. Each keeps a copy of the value that it has replaced.
const MAX_WRITES: u64 = 1_000;

/// The record of the first starts, and the state before them.
#[derive(Clone, Debug)]
pub(crate) struct FirstStarts<P: Protocol> {
    core: Core<P>,
    fingerprint: Fingerprint,
    /// The machine and the fingerprint of every node.
    machines: Vec<(Machine<P>, Fingerprint)>,
    starts: Vec<(NodeId, Vec<Deferred<P>>)>,
}

/// The effects of the start that is in progress.
#[derive(Clone, Debug)]
pub(crate) enum Starting<P: Protocol> {
    /// Its handler runs, and the effects are copied until the world has made `last_write` writes.
    Recorded { effects: Vec<Deferred<P>>, last_write: u64 },
    /// These effects take the place of its handler.
    Repeated(Vec<Deferred<P>>),
}

/// A withdrawn start, with the state and the random streams that its handler has left.
struct Start<P: Protocol> {
    node: NodeId,
    effects: Vec<Deferred<P>>,
    state: Option<P>,
    streams: (Rng, Rng),
}

/// Withdrawn starts, and the faults that were set up after them and so must not affect their messages.
struct WithdrawnStarts<P: Protocol> {
    starts: Vec<Start<P>>,
    applied: Vec<Fault>,
    /// The requests and faults that were scheduled, by the numbers of their events.
    scheduled: SortedMap<u64, (Time, Event<P>)>,
    fates: SortedMap<(NodeId, NodeId), VecDeque<ScriptedFate>>,
    crash_points: Option<Box<CrashPoints>>,
}

impl<P: Protocol> Port<'_, P> {
    /// Keeps an effect for the end of its handler. That of a recorded start is copied, and executed at once.
    pub(crate) fn collect(&mut self, effect: Deferred<P>) {
        let Some(deferred) = self.deferred.take() else { return };
        if let Some(Starting::Recorded { effects, last_write }) = &mut self.core.starting {
            if self.core.metrics.writes <= *last_write {
                effects.push(effect.clone());
            }
            let counted = self.effects;
            self.execute(effect);
            self.effects = counted;
        } else {
            deferred.push(effect);
        }
        self.deferred = Some(deferred);
    }

    /// Returns `true` if recorded effects have taken the place of the handler.
    pub(crate) fn repeats_start(&mut self) -> bool {
        let (Some(Starting::Repeated(effects)), Some(deferred)) =
            (&mut self.core.starting, &mut self.deferred)
        else {
            return false;
        };
        deferred.append(effects);
        true
    }
}

#[doc(hidden)]
impl<P: Protocol> World<P> {
    /// Begins to record the effects of [`start_nodes`](Self::start_nodes), unless a record has all steps so far.
    pub fn record_starts(&mut self) {
        self.first_starts = self.take_first_starts();
        if self.first_starts.is_some() {
            return;
        }
        let (mut core, fingerprint) = (self.core.clone(), self.fingerprint);
        for event in self.nodes.iter().filter_map(|node| node.machine.first_start) {
            core.queue.remove(event);
        }
        self.first_starts =
            Some(Box::new(FirstStarts { core, fingerprint, machines: Vec::new(), starts: Vec::new() }));
    }

    /// Removes the record, and returns it if nothing but its starts has run.
    fn take_first_starts(&mut self) -> Option<Box<FirstStarts<P>>> {
        self.first_starts.take().filter(|record| {
            self.core.metrics.events == record.core.metrics.events + record.starts.len() as u64
                && self.core.now == record.core.now
                && self.core.scheduled.is_none()
        })
    }

    /// Starts a node for the first time, and adds that to the record if there is one.
    pub(crate) fn start_recorded(&mut self, id: NodeId) -> Result<bool, Error> {
        let Some(mut record) = self.take_first_starts().filter(|_| !self.core.may_interrupt(id)) else {
            return self.start(id);
        };
        let added = &self.nodes[record.machines.len()..];
        record.machines.extend(added.iter().map(|node| (node.machine.clone(), node.fingerprint)));
        let last_write = self.core.metrics.writes + MAX_WRITES;
        self.core.starting = Some(Starting::Recorded { effects: Vec::new(), last_write });
        let result = self.start(id);
        if let Some(Starting::Recorded { effects, .. }) = self.core.starting.take()
            && self.core.metrics.writes <= last_write
        {
            record.starts.push((id, effects));
            self.first_starts = Some(record);
        }
        result
    }

    /// Shows the recorded starts to a search, which lists its choice in `points`. The world does not change. `sync` is
    /// the sync time that the search will give to instant disks.
    pub fn search_starts(&mut self, points: &mut CrashPoints, sync: Option<Time>) {
        let Some(record) = self.take_first_starts() else { return };
        // A node has no role before its start.
        let states: Vec<_> =
            record.starts.iter().map(|(id, _)| self.nodes[id.index()].state.take()).collect();
        for ((id, deferred), state) in record.starts.iter().zip(states) {
            let (node, mut before) = (&mut self.nodes[id.index()], record.machines[id.index()].0.clone());
            node.state = state;
            let varied =
                before.disk.variations.insert(node.machine.disk.variations.clone().unwrap_or_default());
            varied.sync = varied.sync.or(sync);
            let effects = Port { machine: &mut before, ..self.port(*id) }.order_of(deferred);
            if effects.can_be_split(points.splits_sends()) {
                self.find_crash_point(points, *id, &Input::Start, &effects);
            }
        }
        self.first_starts = Some(record);
    }

    /// Executes the recorded starts again with these crash points. Returns `true` if the crash is the next event.
    /// The caller must have changed no node and no message since those starts, and must check no invariants.
    ///
    /// # Errors
    /// As for [`add_crash_points`](Self::add_crash_points) and [`start_nodes`](Self::start_nodes).
    pub fn interrupt_starts(&mut self, points: CrashPoints) -> Result<bool, Error> {
        points.faults().try_for_each(|fault| self.check(fault))?;
        let Some(record) = self.take_first_starts() else { return Ok(false) };
        let withdrawn = self.withdraw_starts(*record);
        self.add_crash_points(points)?;
        self.repeat_starts(withdrawn)?;
        Ok(self.crash_points().is_some_and(|points| !points.reached.is_empty()))
    }

    /// Executes the recorded starts again, after a change of the machines. Returns `false` if there is no record.
    pub(crate) fn redo_starts(&mut self) -> Result<bool, Error> {
        let Some(record) = self.take_first_starts() else { return Ok(false) };
        if self.core.metrics.sent + self.core.metrics.writes > 0 {
            let withdrawn = self.withdraw_starts(*record.clone());
            self.repeat_starts(withdrawn)?;
        }
        self.first_starts = Some(record);
        Ok(true)
    }

    /// Undoes the starts and the later faults. Workloads, requests, service times and variations stay.
    fn withdraw_starts(&mut self, record: FirstStarts<P>) -> WithdrawnStarts<P> {
        let FirstStarts { core: before, fingerprint, machines, starts } = record;
        let starts = starts.into_iter().map(|(id, effects)| {
            let (node, usage) = (&mut self.nodes[id.index()], self.core.node_load.usage(id, self.core.now));
            (usage.sent, usage.bytes_sent) = (0, 0);
            let streams = (node.machine.rng.clone(), node.machine.timer_rng.clone());
            Start { node: id, effects, state: node.state.take(), streams }
        });
        let starts = starts.collect();
        self.fingerprint = fingerprint;
        for (node, (mut machine, fingerprint)) in self.nodes.iter_mut().zip(machines) {
            (machine.disk.variations, machine.first_start) = (node.machine.disk.variations.take(), None);
            (node.machine, node.fingerprint) = (machine, fingerprint);
        }
        self.core.withdraw(before, starts)
    }

    /// Executes the effects of withdrawn starts without their handlers, and then sets up the later faults again.
    fn repeat_starts(&mut self, withdrawn: WithdrawnStarts<P>) -> Result<(), Error> {
        let started: Vec<NodeId> = withdrawn.starts.iter().map(|start| start.node).collect();
        for Start { node, effects, state, streams } in withdrawn.starts {
            self.nodes[node.index()].machine.incarnation += 1;
            self.core.starting = Some(Starting::Repeated(effects));
            let result = self.start_with(node, state);
            self.core.starting = None;
            result?;
            let machine = &mut self.nodes[node.index()].machine;
            (machine.rng, machine.timer_rng) = streams;
        }
        for ((from, to), fates) in withdrawn.fates {
            self.core.links.script_fates(from, to, fates);
        }
        if let Some(points) = withdrawn.crash_points {
            self.add_crash_points(*points)?;
        }
        withdrawn.applied.iter().try_for_each(|fault| self.inject_plain(fault))?;
        started.into_iter().for_each(|node| self.cut_off_from_isolated(node, true));
        withdrawn.scheduled.into_values().for_each(|(at, event)| _ = self.core.queue.push(at, event));
        Ok(())
    }
}

impl<P: Protocol> Core<P> {
    /// Takes from `before` all that a start or a fault can change.
    fn withdraw(&mut self, before: Self, starts: Vec<Start<P>>) -> WithdrawnStarts<P> {
        let earlier_faults = before.fault_log.as_ref().map_or(0, |log| log.len());
        let log = replace(&mut self.fault_log, before.fault_log).unwrap_or_default();
        let applied = log.iter().skip(earlier_faults).map(|(_, fault)| fault.clone()).collect();
        let level = replace(&mut self.trace, before.trace).level();
        if level != self.trace.level() {
            self.trace.set_level(level, self.now);
        }
        self.shortest_timer = before.shortest_timer;
        (self.payloads, self.states) = (before.payloads, before.states);
        (self.transits, self.inboxes, self.watchers) = (before.transits, before.inboxes, before.watchers);
        self.metrics = Metrics { calls: self.metrics.calls, ..before.metrics };
        if let (Some(joined), Some(before)) = (&mut self.joined, before.joined) {
            for (part, before) in joined.parts.iter_mut().zip(before.parts) {
                let both = part.metrics.take().zip(before.metrics);
                part.metrics = both.map(|(later, before)| Metrics { calls: later.calls, ..before });
            }
        }
        let (first, mut scheduled) = (before.queue.next_number(), SortedMap::new());
        let mut later = replace(&mut self.queue, before.queue);
        later.remove_alarms();
        while let Some((at, number, event)) = later.pop() {
            if number >= first && matches!(event, Event::Call { .. } | Event::Next { .. } | Event::Fault(_)) {
                scheduled.insert(number, (at, event));
            }
        }
        let (fates, crash_points) = (self.links.restore(before.links), self.crash_points.take());
        WithdrawnStarts { starts, applied, scheduled, fates, crash_points }
    }
}
