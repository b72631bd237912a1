//! Fault injection: validates faults and applies them to the world.
pub(super) mod first_starts;
pub(super) mod interrupting;
mod killed;
pub(super) mod kinds;
mod lies;
pub(super) mod notices;
pub(super) mod roles;
mod variations;

use super::{Core, Event, Handoff, World};
use crate::error::Error;
use crate::faults::fault::{Crash, Fault};
use crate::faults::in_force::Subject;
use crate::interface::joining::PartId;
use crate::machine::backlog::Slowdown;
use crate::machine::clock::Wander;
use crate::machine::node::Omission;
use crate::random::rng::Probability;
use crate::recorders::node_load::Levels;
use crate::recorders::timeline::Change;
use crate::recorders::trace::{NO_NODE, RowKind};
use crate::{Content, NodeId, Protocol, StepKind, Storage, Time, label};
use roles::roles_in_groups;

impl<P: Protocol> World<P> {
    /// Injects `fault` at the current time.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] or [`Error::Parameter`] if the fault is invalid, in which case nothing
    /// changes. Returns [`Error::Invariant`] if the fault causes a violation.
    pub fn apply(&mut self, fault: &Fault) -> Result<(), Error> {
        self.check(fault)?;
        self.apply_fault(fault)
    }

    /// Schedules `fault` for world time `at`, and returns the id of its event.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] or [`Error::Parameter`] if the fault is invalid or `at` is in the past.
    /// It is not an error if the fault does not apply at that time, such as a recovery of a running node: it
    /// then has no effect.
    pub fn schedule(&mut self, at: Time, fault: Fault) -> Result<u64, Error> {
        self.check(&fault)?;
        if at < self.core.now {
            return Err(Error::parameter("at", format!("{at} ns"), "a time that is not in the past"));
        }
        if let Some(watch) = &mut self.watch {
            watch.expects_slow_disks |=
                matches!(fault.innermost(), Fault::DiskFull { .. } | Fault::DiskSlow { .. });
        }
        Ok(self.core.queue.push(at, Event::Fault(Box::new(fault))))
    }

    /// Schedules all faults of `plan` at their world times. If any of them is invalid, none is scheduled.
    ///
    /// # Errors
    /// See [`schedule`](Self::schedule).
    pub fn schedule_all(&mut self, plan: Vec<(Time, Fault)>) -> Result<(), Error> {
        plan.iter().try_for_each(|(_, fault)| self.check(fault))?;
        if let Some((at, _)) = plan.iter().find(|(at, _)| *at < self.core.now) {
            return Err(Error::parameter("at", format!("{at} ns"), "a time that is not in the past"));
        }
        plan.into_iter().try_for_each(|(at, fault)| self.schedule(at, fault).map(drop))
    }

    /// Validates `fault` against this world.
    fn check(&self, fault: &Fault) -> Result<(), Error> {
        fault.nodes().into_iter().try_for_each(|node| self.check_target(node))?;
        match fault.untimed() {
            Fault::Omit { node, .. } | Fault::Lie { node, .. } => {
                self.check_fields(fault, self.part_of(node))
            }
            _ => self.check_fields(fault, None),
        }
    }

    /// Validates the other fields of a fault, whose kinds of messages must be those of `part`.
    fn check_fields(&self, fault: &Fault, part: Option<PartId>) -> Result<(), Error> {
        match fault {
            Fault::Slow { factor, .. } | Fault::DiskSlow { factor, .. }
                if !(factor.is_finite() && *factor > 0.0) =>
            {
                Err(Error::parameter("factor", factor, "a finite number above 0"))
            }
            Fault::ClockDrift { ppb, .. } if *ppb <= -1_000_000_000 => Err(Error::parameter(
                "ppb",
                ppb,
                "above -1,000,000,000 (a clock does not run backwards; freeze it to stop it)",
            )),
            Fault::ClockWander { every: 0, .. } => Err(Error::parameter("every", "0 ns", "more than 0 ns")),
            Fault::ClockWander { most_ppb: most @ 1_000_000_000.., .. } => {
                Err(Error::parameter("most_ppb", most, "below 1,000,000,000"))
            }
            Fault::ClockWander { step_ppb, most_ppb, .. } if step_ppb > most_ppb => {
                Err(Error::parameter("step_ppb", step_ppb, "no more than `most_ppb`"))
            }
            Fault::Cut { from, to, .. } | Fault::Mend { from, to, .. } if from == to => Err(
                Error::parameter("to", &self.nodes[to.index()].name, "another node, different from `from`"),
            ),
            Fault::Partition { groups } => self.check_groups(groups, &[]),
            Fault::Omit { kind: Some(kind), .. } => self.check_message_kind(part, kind),
            Fault::Lie { how, kind, .. } => self.check_lie(part, how, kind.as_deref()),
            Fault::Weather { weather, .. } => match &weather.delay {
                Some(delay) => Ok(delay.check().map_err(|it| it.within("delay"))?),
                None => Ok(()),
            },
            Fault::Whoever { role, fault, .. } => {
                fault.nodes().into_iter().try_for_each(|node| self.check_target(node))?;
                match (fault.innermost(), roles_in_groups(role)) {
                    (Fault::Partition { groups }, Some(roles)) => self.check_groups(groups, &roles),
                    _ => self.check_fields(fault, None),
                }
            }
            Fault::Timed { fault, .. } if !can_last(fault) => {
                Err(Error::parameter("id", label(fault), "no id in a repair, a clock jump or clock wander"))
            }
            Fault::Timed { fault, .. } | Fault::End { fault, .. } => self.check_fields(fault, part),
            Fault::Crash { lose_unsynced: false, torn: true, .. } => Err(Error::parameter(
                "torn",
                true,
                "false if `lose_unsynced` is false, because no write is lost",
            )),
            _ => Ok(()),
        }
    }

    fn check_groups(&self, groups: &[Vec<NodeId>], roles: &[(&str, usize)]) -> Result<(), Error> {
        let is_empty = |index: usize| groups[index].is_empty() && roles.iter().all(|(_, own)| *own != index);
        if groups.len() < 2 || (0..groups.len()).any(is_empty) {
            return Err(Error::parameter("groups", groups.len(), "at least two groups, none of them empty"));
        }
        let mut named = groups.concat();
        named.sort_unstable();
        match named.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(Error::parameter(
                "groups",
                format!("{} is listed twice", self.nodes[pair[0].index()].name),
                "disjoint groups",
            )),
            None => Ok(()),
        }
    }

    /// Applies a validated fault. It has no effect if its node is not in the required state.
    pub(super) fn apply_fault(&mut self, fault: &Fault) -> Result<(), Error> {
        if let Fault::Whoever { role, stand_in, fault: inner } = fault {
            return self.apply_to_role(fault, role, *stand_in, inner);
        }
        let changes = self.in_force.update(fault);
        // Of the isolations and partitions that end together, only the last needs to set the links.
        if matches!(fault, Fault::End { .. })
            && changes.first() == Some(&Fault::Heal)
            && self.next_resets_links()
        {
            return Ok(());
        }
        changes.iter().try_for_each(|plain| self.inject_plain(plain))?;
        if let Fault::Crash { node, .. } | Fault::Wipe { node } = *fault.innermost() {
            // A crash ends a pause. One with a duration must leave the other faults as it has found them.
            let has_ended_pause = self.in_force.has_pause(node) && !self.node(node).machine.paused;
            if has_ended_pause && matches!(fault, Fault::Timed { .. }) {
                return self.inject_plain(&Fault::Pause { node });
            }
            self.forget_ended_outages(node);
        }
        Ok(())
    }

    /// Returns `true` if the next event is due now, and ends a partition or an isolation.
    fn next_resets_links(&self) -> bool {
        let queue = &self.core.queue;
        !self.manual
            && queue.next_at() == Some(self.core.now)
            && matches!(queue.peek(), Some(Event::Fault(next)) if self.in_force.resets_links(next))
    }

    /// Removes the crashes and pauses that a node no longer has from the faults in force.
    pub(super) fn forget_ended_outages(&mut self, node: NodeId) {
        let machine = &self.nodes[node.index()].machine;
        for (lasts, repair) in
            [(machine.down, Fault::Recover { node }), (machine.paused, Fault::Resume { node })]
        {
            if !lasts {
                self.in_force.update(&repair);
            }
        }
    }

    /// Lets the faults in force last until an explicit repair. Call it after cancelling the scheduled faults.
    pub(super) fn forget_ends(&mut self) {
        self.in_force.forget_ends();
        self.struck.iter_mut().for_each(roles::RoleFault::forget_end);
    }

    /// Records and executes a fault that has no role and no end of its own, whatever other faults are in force.
    pub(super) fn inject_plain(&mut self, fault: &Fault) -> Result<(), Error> {
        let node = fault.nodes().first().copied().unwrap_or(NO_NODE);
        if let Some(activity) = &mut self.core.activity {
            activity.faults.push((self.core.now, fault.clone()));
        }
        if let Fault::Crash { lose_unsynced, .. } = fault {
            self.order_outputs(node, *lose_unsynced);
        }
        self.record_fault(node, fault);
        let is_crash = row_kind(fault) == RowKind::Crash;
        if is_crash {
            let rows = self.core.trace.recorded().saturating_sub(1);
            self.core.keep_content(node, || Content::Crash(rows));
            self.keep_timers(node);
            self.keep_disk(node);
        }
        let result = self.share_fault(node, fault).and(self.execute_fault(node, fault));
        if is_crash {
            self.keep_disk(node);
        }
        self.record_state(node);
        result
    }

    /// Executes a fault whose first node is `node`.
    pub(super) fn execute_fault(&mut self, node: NodeId, fault: &Fault) -> Result<(), Error> {
        let now = self.core.now;
        match fault {
            Fault::Crash { lose_unsynced: false, corrupt, .. } => return self.crash_process(node, *corrupt),
            Fault::Crash { torn, corrupt, .. } => return self.crash(node, *torn, *corrupt, false),
            Fault::Wipe { .. } => return self.crash(node, false, false, true),
            Fault::Recover { .. } => return self.recover(node),
            Fault::Pause { .. } => {
                if !std::mem::replace(&mut self.nodes[node.index()].machine.paused, true) {
                    self.core.tcp.begin_pause(node);
                }
            }
            Fault::Resume { .. } => return self.resume(node),
            &Fault::Slow { factor, extra, .. } => {
                self.stretch_computations(node, factor);
                self.slow_processor(node, Slowdown { factor, extra });
            }
            Fault::Cut { from, to, oneway } => self.set_cut(*from, *to, *oneway, true),
            Fault::Mend { from, to, oneway } => self.restore_link(*from, *to, *oneway),
            Fault::Partition { groups } => self.partition(groups),
            Fault::Isolate { .. } => self.isolate(node),
            Fault::Heal => self.heal(),
            Fault::Weather { from, to, weather } => self.core.links.set_weather(*from, *to, weather.clone()),
            Fault::Omit { send, receive, peer, kind, .. } => {
                let omissions = &mut self.nodes[node.index()].machine.omissions;
                omissions.retain(|it| (it.peer, &it.kind) != (*peer, kind));
                if (*send, *receive) != (Probability::NEVER, Probability::NEVER) {
                    omissions.push(Omission {
                        send: *send,
                        receive: *receive,
                        peer: *peer,
                        kind: kind.clone(),
                    });
                }
            }
            Fault::Lie { .. } => self.set_lie(fault),
            Fault::ClockJump { by, .. } => self.nodes[node.index()].machine.clock.jump(*by),
            Fault::ClockDrift { ppb, .. } => {
                self.nodes[node.index()].machine.clock.set_drift(now, *ppb);
                self.reclock(node);
            }
            Fault::ClockWander { every, step_ppb, most_ppb, .. } => {
                let wander = &mut self.nodes[node.index()].machine.wander;
                let turn = wander.turn.wrapping_add(1);
                let every = if *step_ppb == 0 { 0 } else { *every };
                *wander = Wander { every, step_ppb: *step_ppb, most_ppb: *most_ppb, turn };
                self.schedule_wander(node);
            }
            Fault::ClockFreeze { .. } | Fault::ClockThaw { .. } => {
                self.set_frozen(node, matches!(fault, Fault::ClockFreeze { .. }));
            }
            Fault::DiskLie { probability, .. } => {
                self.nodes[node.index()].machine.disk.set_lies(*probability)
            }
            &Fault::DiskSlow { factor, extra, .. } => self.slow_disk(node, Slowdown { factor, extra }),
            Fault::DiskFull { full, .. } => {
                self.nodes[node.index()].machine.disk.set_full(*full);
                self.settle_disk(node);
            }
            &Fault::DiskError { write, sync, .. } => {
                self.nodes[node.index()].machine.disk.errors = (write, sync)
            }
            Fault::Whoever { .. } | Fault::Timed { .. } | Fault::End { .. } => {
                unreachable!("the fault is plain")
            }
        }
        Ok(())
    }

    /// Adds a fault to the log and the trace, and hands it to the caller if there are external nodes.
    fn record_fault(&mut self, node: NodeId, fault: &Fault) {
        self.log_fault(fault);
        self.core.trace.record_change(Change::of_fault(self.core.now, fault.clone()));
        self.core.summarize(row_kind(fault), node, 0, label(fault));
        if let Some(handoffs) = &mut self.handoffs {
            handoffs.push_back(Handoff::Fault(fault.clone()));
        }
    }

    fn crash(&mut self, id: NodeId, torn: bool, corrupt: bool, wipe: bool) -> Result<(), Error> {
        self.tear_messages(id);
        self.nodes[id.index()].machine.killed = false;
        let crash = if wipe { Crash::Wipe } else { Crash::PowerLoss { torn, corrupt } };
        let node = &self.nodes[id.index()];
        // A power loss after a process crash can still undo the writes that are not yet flushed.
        if !node.takes_inputs() && !wipe && !node.machine.disk.is_writing() {
            self.go_down(id, crash);
            return Ok(());
        }
        self.keep_prefix(id);
        let node = &mut self.nodes[id.index()];
        let mut undone = node.machine.disk.lose_unsynced(&mut node.content, torn);
        if corrupt {
            undone.extend(node.content.corrupt());
        }
        if wipe {
            node.format();
            node.machine.disk.mark_wiped();
        }
        self.go_down(id, crash);
        self.check_after_crash(id, undone, if wipe { StepKind::Edited } else { StepKind::Crash })
    }

    /// Crashes a node's process without a power loss.
    fn crash_process(&mut self, id: NodeId, corrupt: bool) -> Result<(), Error> {
        let mut undone = Vec::new();
        if self.nodes[id.index()].machine.disk.is_interrupted {
            // The process has never made these writes.
            self.keep_prefix(id);
            let node = &mut self.nodes[id.index()];
            undone = node.machine.disk.lose_unsynced(&mut node.content, false);
        }
        self.kill(id);
        if !self.go_down(id, Crash::Kill { corrupt }) {
            return Ok(());
        }
        let node = &mut self.nodes[id.index()];
        node.machine.disk.drop_held();
        if corrupt {
            undone.extend(node.content.corrupt());
        }
        self.check_after_crash(id, undone, StepKind::Crash)
    }

    /// Stops a node and notifies its watchers. Returns `false` if it was not running.
    fn go_down(&mut self, id: NodeId, crash: Crash) -> bool {
        self.run_operating_system(id, &|node, cx| node.on_crash(cx, crash));
        let node = &mut self.nodes[id.index()];
        let was_down = node.machine.down;
        let ran = node.go_down(self.core.now);
        self.core.note_crash(id, node.machine.disk.volatile());
        *self.core.node_load.levels(id, self.core.now) = Levels::default();
        self.clear_processor(id);
        if !was_down {
            self.remote_roles.remove(&id);
            self.notify_watchers(id);
        }
        ran
    }

    fn check_after_crash(
        &mut self,
        id: NodeId,
        undone: Vec<<P::Disk as Storage>::Write>,
        step: StepKind,
    ) -> Result<(), Error> {
        if self.watch.is_none() {
            return Ok(());
        }
        self.core.collected.extend(undone);
        self.check_invariants(id, step)
    }

    fn recover(&mut self, id: NodeId) -> Result<(), Error> {
        let node = &mut self.nodes[id.index()];
        if !std::mem::take(&mut node.machine.down) {
            return Ok(());
        }
        node.machine.killed = false;
        self.core.tcp.note_restart(id, self.core.now);
        self.resume_closed_loops(id);
        self.start(id).map(drop)
    }

    fn resume(&mut self, id: NodeId) -> Result<(), Error> {
        let machine = &mut self.nodes[id.index()].machine;
        (machine.paused, machine.boots_paused) = (false, false);
        self.core.node_load.levels(id, self.core.now).held = 0;
        let len = machine.waiting.len();
        for (index, input) in std::mem::take(&mut machine.waiting).into_iter().enumerate() {
            let number = self.core.queue_delayed(id, machine.incarnation, input);
            if self.core.records_steps() {
                self.core.note_resumed(id, len - index, number);
            }
            if index == 0 && !self.manual {
                machine.resumed = (self.core.now, number);
            }
        }
        if std::mem::take(&mut machine.starts_on_resume) { self.run_start_handler(id) } else { Ok(()) }
    }

    fn set_cut(&mut self, from: NodeId, to: NodeId, oneway: bool, cut: bool) {
        if [from, to].iter().any(|it| self.nodes[it.index()].machine.always_reachable) {
            return;
        }
        self.core.links.set_blocked(from, to, cut);
        if !oneway {
            self.core.links.set_blocked(to, from, cut);
        }
    }

    fn partition(&mut self, groups: &[Vec<NodeId>]) {
        for (i, group) in groups.iter().enumerate() {
            let others = groups[i + 1..].concat();
            for &a in group {
                others.iter().for_each(|&b| self.set_cut(a, b, false, true));
            }
        }
    }

    fn isolate(&mut self, node: NodeId) {
        self.nodes[node.index()].machine.isolated = true;
        self.for_each_node(|world, other| world.set_cut(node, other, false, true));
    }

    /// Cuts the links between a new node and the isolated ones, or with `cut` false undoes that.
    pub(super) fn cut_off_from_isolated(&mut self, node: NodeId, cut: bool) {
        for other in self.in_force.isolated().collect::<Vec<_>>() {
            for (from, to) in [(node, other), (other, node)] {
                self.set_cut(from, to, true, cut && self.in_force.is_cut(from, to));
            }
        }
    }

    fn restore_link(&mut self, from: NodeId, to: NodeId, oneway: bool) {
        self.set_cut(from, to, oneway, false);
        [from, to].iter().for_each(|end| self.nodes[end.index()].machine.isolated = false);
    }

    fn heal(&mut self) {
        self.core.links.heal();
        self.nodes.iter_mut().for_each(|node| node.machine.isolated = false);
    }

    fn for_each_node(&mut self, mut body: impl FnMut(&mut Self, NodeId)) {
        (0..self.nodes.len() as u32).for_each(|id| body(self, NodeId(id)));
    }

    /// Takes one step of the random walk of a clock's drift, and schedules the next. Does nothing if the walk
    /// numbered `turn` has been replaced.
    pub(super) fn wander(&mut self, id: NodeId, turn: u32) {
        let machine = &mut self.nodes[id.index()].machine;
        if machine.wander.turn != turn {
            return;
        }
        let ppb = machine.wander.next(machine.clock.drift(), &mut machine.clock_rng);
        machine.clock.set_drift(self.core.now, ppb);
        self.reclock(id);
        self.record_state(id);
        self.schedule_wander(id);
    }

    fn schedule_wander(&mut self, id: NodeId) {
        let Wander { every, turn, .. } = self.nodes[id.index()].machine.wander;
        if every > 0 {
            self.core.queue.push(self.core.now.saturating_add(every), Event::Wander { node: id, turn });
        }
    }

    /// Stops or restarts the clock of a node, and with it its timers.
    pub(super) fn set_frozen(&mut self, id: NodeId, frozen: bool) {
        self.nodes[id.index()].machine.clock.set_frozen(self.core.now, frozen);
        self.reclock(id);
    }

    /// Reschedules a node's timers after the rate of its clock has changed.
    fn reclock(&mut self, id: NodeId) {
        let machine = &mut self.nodes[id.index()].machine;
        let clock = machine.clock;
        for (timer, at, number) in machine.timers.reclock(self.core.now, |due| clock.time_of(due)) {
            self.core.queue.push_numbered(at, number, Event::Timer { node: id, timer });
        }
    }

    /// Moves the ends of a node's running computations, before its processor gets a new factor.
    fn stretch_computations(&mut self, id: NodeId, factor: f64) {
        let machine = &mut self.nodes[id.index()].machine;
        let counter = machine.clock.counter_at(self.core.now);
        machine.timers.stretch(counter, factor / machine.processor.factor, P::is_computation);
        self.reclock(id);
    }

    /// Changes the speed of a node's disk, also for the reads, writes and syncs in its queue.
    fn slow_disk(&mut self, node: NodeId, slowdown: Slowdown) {
        let machine = &mut self.nodes[node.index()].machine;
        let ends = machine.disk.set_slow(self.core.now, slowdown);
        self.core.queue.reschedule(&ends, |event| matches!(event, Event::Sync { .. }));
        let moved = machine.timers.reschedule_work(&ends);
        self.core.queue.reschedule(&moved, |_| true);
    }
}

impl<P: Protocol> Core<P> {
    /// Queues a fault that a handler causes, and its end if it has a duration.
    pub(crate) fn queue_fault(&mut self, fault: Fault, duration: Option<Time>) {
        let faults = match duration {
            Some(duration) => fault.lasting(duration).into(),
            None => vec![fault],
        };
        for (delay, fault) in [0, duration.unwrap_or(0)].into_iter().zip(faults) {
            self.queue.push(self.now.saturating_add(delay), Event::Fault(Box::new(fault)));
        }
    }
}

/// Returns `true` if a fault may have an end of its own. A setting may, even with its usual value.
fn can_last(fault: &Fault) -> bool {
    match Subject::of(fault) {
        Some(Subject::Flag(..) | Subject::Cuts) => fault.repair().is_some(),
        other => other.is_some(),
    }
}

fn row_kind(fault: &Fault) -> RowKind {
    match fault {
        Fault::Crash { .. } | Fault::Wipe { .. } => RowKind::Crash,
        Fault::Pause { .. } => RowKind::Pause,
        Fault::Resume { .. } => RowKind::Resume,
        _ => RowKind::Fault,
    }
}
