//! Executes the steps of a [schedule](crate::schedule), and holds back the events that it controls.
use distlab_data::{Deserialize, Serialize};

use crate::error::Error;
use crate::faults::schedule::{Control, MessageLog, SentMessage, Step, Wanted};
use crate::recorders::history::{NO_LOAD, Op};
use crate::recorders::trace::RowKind;
use crate::values::label::label;
use crate::workload::Arrival;
use crate::world::{Core, Event, World};
use crate::{NodeId, Protocol, Time};

/// The state of the schedule that is being executed.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Scheduled<P: Protocol> {
    pub(crate) control: Control,
    log: MessageLog,
    /// The content of each message in `log`.
    contents: Vec<P::Msg>,
    /// The workload and the client of each closed loop whose next request is due.
    idle: Vec<(u32, NodeId)>,
    /// For each workload, the number of requests that it would have sent by now.
    skipped: crate::SortedMap<u32, u64>,
    /// The nodes whose clocks the schedule has stopped.
    frozen: Vec<NodeId>,
}

impl<P: Protocol> Core<P> {
    /// Keeps a message until a step delivers it.
    #[cold]
    pub(crate) fn hold_for_schedule(&mut self, from: NodeId, to: NodeId, msg: P::Msg) {
        let (number, kind) = (self.queue.number(), label(&msg));
        self.record(RowKind::Send, from, to, number, || kind);
        if self.links.blocked(from, to) {
            self.count(from, |metrics| metrics.cut += 1);
            self.record(RowKind::Drop, to, from, number, || "cut");
        } else if let Some(scheduled) = &mut self.scheduled {
            scheduled.log.push((from, to), kind, self.now, number);
            scheduled.contents.push(msg);
        }
    }

    /// Passes over the arrival of a workload's request. A closed loop waits for a step to send it.
    #[cold]
    pub(crate) fn skip_request(&mut self, load: u32, client: NodeId) {
        let generator = &mut self.loads[load as usize];
        if let Some(Arrival { at, client }) = generator.after_arrival(self.now) {
            self.queue.push(at, Event::Next { load, client });
        }
        if let Some(scheduled) = &mut self.scheduled {
            *scheduled.skipped.entry(load).or_default() += 1;
            scheduled.idle.extend((!generator.is_open()).then_some((load, client)));
        }
    }
}

impl<P: Protocol> World<P> {
    /// Begins a schedule. Add its steps, of which the last is [`Step::End`], with [`add_step`](Self::add_step).
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] if another schedule has not ended, or if this one controls messages and
    /// [cannot](Self::can_schedule_messages).
    pub fn begin_schedule(&mut self, control: Control) -> Result<(), Error> {
        if self.core.scheduled.is_some() || self.handoffs.is_some() {
            let allowed = "a simulated cluster in which no other schedule is running";
            return Err(Error::parameter("schedule", "a second schedule, or real processes", allowed));
        }
        if control.messages && !self.can_schedule_messages() {
            let allowed = "a network without limits of bandwidth, degraded links and scripted messages";
            return Err(Error::parameter("schedule", "control of messages", allowed));
        }
        let runs = |node: &NodeId| control.timers && !self.node(*node).clock().is_frozen();
        let frozen: Vec<NodeId> = (0..self.nodes.len() as u32).map(NodeId).filter(runs).collect();
        frozen.iter().for_each(|node| self.set_frozen(*node, true));
        let (log, contents, idle, skipped) = Default::default();
        self.core.scheduled = Some(Box::new(Scheduled { control, log, contents, idle, skipped, frozen }));
        let in_flight = |(_, number, event): (Time, u64, &Event<P>)| {
            (control.messages && matches!(event, Event::Arrive { .. })).then_some(number)
        };
        let mut numbers: Vec<u64> = self.core.queue.in_order().into_iter().filter_map(in_flight).collect();
        numbers.sort_unstable();
        for number in numbers {
            if let Some((_, Event::Arrive { from, to, msg, .. })) = self.core.queue.remove(number)
                && let Some(scheduled) = &mut self.core.scheduled
            {
                scheduled.log.push((from, to), label(&msg), self.core.now, number);
                scheduled.contents.push(msg);
            }
        }
        Ok(())
    }

    /// Returns `true` if a schedule can take the place of the network, which only delays and loses messages.
    pub fn can_schedule_messages(&self) -> bool {
        let links = &self.core.links;
        let has_queues = links.network.bandwidth.is_some() || links.network.has_shared_bandwidth();
        !(has_queues || links.has_weather() || links.has_scripted_fates())
    }

    /// Adds a step to the schedule, for world time `at`.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Parameter`] if `at` is in the past.
    pub fn add_step(&mut self, at: Time, step: Step<P::Call>) -> Result<(), Error> {
        match step {
            Step::Deliver { from, to, .. } => self.check_node(from).and(self.check_node(to))?,
            Step::Fire { node } | Step::Call { node, .. } => self.check_node(node)?,
            Step::End { .. } => {}
        }
        if at < self.core.now {
            return Err(Error::parameter("at", format!("{at} ns"), "a time that is not in the past"));
        }
        self.core.queue.push(at, Event::Step(Box::new(step)));
        Ok(())
    }

    /// Returns the messages that were sent since the running schedule began, if it controls messages.
    pub fn scheduled_messages(&self) -> &[SentMessage] {
        self.core.scheduled.as_ref().map_or(&[], |scheduled| &scheduled.log.all)
    }

    /// Returns `true` if workload `load` allows one more request to `client`, after `sent` steps have sent some: an open
    /// loop would have sent more by now, or the client of a closed loop is idle.
    pub fn allows_request(&self, load: u32, client: NodeId, sent: u64) -> bool {
        let Some(scheduled) = &self.core.scheduled else { return false };
        match self.core.loads.get(load as usize) {
            Some(generator) if generator.is_open() => {
                scheduled.skipped.get(&load).is_some_and(|count| *count > sent)
            }
            _ => scheduled.idle.contains(&(load, client)),
        }
    }

    /// Returns the time by which [`Step::Fire`] would advance the clock of a node, or `None` if it has no timer.
    pub fn time_to_next_timer(&self, node: NodeId) -> Option<Time> {
        let machine = &self.nodes[node.index()].machine;
        let (_, due) = machine.timers.next_due()?;
        Some(due.saturating_sub(machine.clock.counter_at(self.core.now)).max(0) as Time)
    }

    /// Returns the time of the first entry in the event queue.
    pub fn next_event_time(&mut self) -> Option<Time> {
        self.set_all_alarms();
        self.core.queue.next_at()
    }

    /// Executes a step. Returns `false` if it was not possible.
    #[cold]
    pub(crate) fn take_step(&mut self, step: Step<P::Call>) -> Result<bool, Error> {
        let Some(scheduled) = &mut self.core.scheduled else { return Ok(false) };
        match step {
            Step::Deliver { from, to, kind, sent, index, duplicate } => {
                let is_parent_of = &|at: usize| P::parent_kind(&scheduled.contents[at]) == Some(&kind);
                let wanted = Wanted { link: (from, to), kind: &kind, is_parent_of, sent, index, duplicate };
                let fifo = self.core.links.network.fifo;
                let chosen = scheduled.log.choose(&wanted, self.core.now, scheduled.control, fifo);
                let Some(position) = chosen else { return Ok(false) };
                self.deliver_held(position)?;
            }
            Step::Fire { node } => {
                let machine = &mut self.nodes[node.index()].machine;
                let next = machine.timers.next_due().filter(|_| scheduled.control.timers);
                let Some((timer, due)) = next.map(|(timer, due)| (timer.clone(), due)) else {
                    return Ok(false);
                };
                let jump = due.saturating_sub(machine.clock.counter_at(self.core.now)).max(0) as Time;
                self.core.keep_content(node, || crate::Content::ClockJump(jump));
                machine.clock.advance_to(self.core.now, due);
                self.fire(node, &timer)?;
            }
            Step::Call { node, call, load } => {
                let load = load.filter(|load| (*load as usize) < self.core.loads.len());
                if let Some(load) = load.filter(|load| !self.core.loads[*load as usize].is_open()) {
                    let idle = scheduled.idle.iter().position(|idle| *idle == (load, node));
                    let Some(position) = idle else { return Ok(false) };
                    scheduled.idle.remove(position);
                }
                let op =
                    self.core.invoke(Op::new(node, load.unwrap_or(NO_LOAD), self.core.now, call.clone()));
                self.deliver_call(node, op, call)?;
            }
            Step::End { drawn } => self.end_schedule(&drawn),
        }
        self.core.cause = 0;
        Ok(true)
    }

    fn deliver_held(&mut self, position: usize) -> Result<(), Error> {
        let scheduled = self.core.scheduled.as_mut().expect("a schedule is running");
        let (message, msg) = (&mut scheduled.log.all[position], scheduled.contents[position].clone());
        let (from, to, original) = (message.from, message.to, message.number());
        let is_duplicate = std::mem::replace(&mut message.is_delivered, true);
        let number = if is_duplicate { self.core.queue.number() } else { original };
        if is_duplicate {
            self.core.count(from, |metrics| metrics.duplicated += 1);
            self.core.cause = original;
            self.core.record_payload(number, &msg);
            self.core.record(RowKind::Duplicate, from, to, number, || label(&msg));
        }
        self.core.cause = number;
        self.arrive((from, to), from, msg, number, 0)
    }

    fn end_schedule(&mut self, drawn: &[u64]) {
        let Some(scheduled) = self.core.scheduled.take() else { return };
        let Scheduled { control, log, contents, idle, frozen, .. } = *scheduled;
        let core = &mut self.core;
        for (message, msg) in log.all.iter().zip(contents).filter(|(message, _)| !message.is_delivered) {
            let (from, to, number) = (message.from, message.to, message.number());
            if control.lossy {
                core.count(from, |metrics| metrics.lost += 1);
                core.record(RowKind::Drop, to, from, number, || "lost");
            } else {
                core.queue.push_numbered(core.now, number, Event::Arrive { from, to, msg, lasted: 0 });
            }
        }
        for (generator, count) in core.loads.iter_mut().zip(drawn) {
            (0..*count).for_each(|_| _ = generator.next_request());
        }
        for (load, client) in idle {
            core.queue.push(core.now, Event::Next { load, client });
        }
        frozen.into_iter().for_each(|node| self.set_frozen(node, false));
    }
}
