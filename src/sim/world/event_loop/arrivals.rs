//! Moves letters through the [inboxes](crate::machine::inbox): into the interface with their first byte, to the processor
//! with their last, and to the handler at the end of their service.
//!
//! An inbox has one alarm in the event queue, which may be early but is never late. In general it rings for each arrival,
//! since a fault may drop the letter, or a trace record it. In a [calm](super::calm) stretch the inbox *looks ahead*:
//! the alarm rings only when a service can end, and the letters that have arrived by then are admitted afterwards, each at
//! its own time. So a message passes the event queue once, and the run is the same either way.
use std::cmp::Reverse;

use super::queue::Moment;
use crate::error::Error;
use crate::machine::inbox::{Letter, Travelling};
use crate::network::transfer::{Stage, Transit, transfer_time};
use crate::world::{Core, Event, World};
use crate::{Input, NodeId, Protocol};

impl<P: Protocol> Core<P> {
    /// Puts a message that is on its way to a limited interface into the receiver's inbox.
    #[inline(always)] // a call would copy the message
    pub(super) fn post_letter(&mut self, number: u64, sender: NodeId, msg: P::Msg, transit: Transit) {
        let transfer = self.links.network.interface.map_or(0, |rate| transfer_time(transit.size, rate));
        let (node, first) = (transit.to, transit.passing.first);
        let due = first.max(self.now); // the first byte of a relayed message has left before its handler ran
        let slot = self.inboxes.letters.add(Letter { input: Input::Message(sender, msg), transit, transfer });
        self.inboxes.cover(node.index() + 1);
        let inbox = &mut self.inboxes.of_nodes[node.index()];
        inbox.travelling.push(Reverse(Travelling { due, number, slot }));
        inbox.overtaking += u32::from(transfer == 0);
        let whole = first.saturating_add(transfer).max(due);
        match inbox.lookahead {
            Some(_) if !inbox.jobs.is_empty() => {} // it waits for those, which have an alarm
            lookahead => self.set_alarm(node, (whole.saturating_add(lookahead.unwrap_or(0)), number)),
        }
    }

    /// Makes the alarm of an inbox ring by `moment`.
    #[inline(always)]
    pub(super) fn set_alarm(&mut self, node: NodeId, moment: Moment) {
        let alarm = &mut self.inboxes.of_nodes[node.index()].alarm;
        if alarm.is_none_or(|earliest| moment < earliest) {
            *alarm = Some(moment);
            self.queue.push_alarm(moment, node);
        }
    }

    /// Turns the matching letters on their way to a node into events, which faults and manual mode can change.
    pub(crate) fn unpack_travelling(&mut self, node: NodeId, matches: &dyn Fn(u64, &Transit) -> bool) {
        for ((at, number), Letter { input, transit, .. }) in self.inboxes.take_travelling(node, matches) {
            let Input::Message(from, msg) = input else { unreachable!("only messages travel") };
            let transit = self.transits.add(transit);
            self.queue.push_numbered(at, number, Event::Transit { msg, from, to: node, transit });
        }
    }
}

impl<P: Protocol> World<P> {
    /// Handles the alarm of an inbox. Returns `true` if a service has ended, and the node has taken a step.
    #[inline(always)] // a part of the event loop
    pub(super) fn on_alarm<const CALM: bool>(&mut self, node: NodeId, moment: Moment) -> Result<bool, Error> {
        if self.core.inboxes.of_nodes[node.index()].alarm.take_if(|alarm| *alarm == moment).is_none() {
            return Ok(false);
        }
        self.admit(node, moment);
        let jobs = &mut self.core.inboxes.of_nodes[node.index()].jobs;
        let ended = jobs.pop_front_if(|(job, _)| (job.end, job.number) <= moment);
        self.plan_next_alarm(node);
        let Some((job, slot)) = ended else { return Ok(false) };
        self.begin_event(job.end, job.number);
        self.core.node_load.leave_processor(node, self.core.now);
        let Letter { input, transit, .. } = self.core.inboxes.letters.take(slot);
        (self.core.lasted, self.core.digest) = (transit.passing.duration(), transit.digest);
        match input {
            Input::Message(from, msg) => self.step_as::<CALM>(node, Input::Message(from, msg))?,
            other => self.dispatch(node, other)?,
        }
        self.core.cause = 0;
        Ok(true)
    }

    /// Sets the alarm of an inbox for the next thing that can happen in it.
    #[inline(never)]
    pub(crate) fn plan_alarm(&mut self, node: NodeId) {
        self.plan_next_alarm(node);
    }

    #[inline(always)] // a part of `on_alarm`
    fn plan_next_alarm(&mut self, node: NodeId) {
        let inbox = &self.core.inboxes.of_nodes[node.index()];
        let mut next = inbox.jobs.front().map(|(job, _)| (job.end, job.number));
        if (next.is_none() || inbox.lookahead.is_none())
            && let Some(&Reverse(Travelling { mut due, number, slot })) = inbox.travelling.peek()
        {
            if inbox.overtaking == 0 {
                let free_at = self.nodes[node.index()].machine.interface.receives_until;
                let Letter { transit, transfer, .. } = self.core.inboxes.letters.get(slot);
                due = due.max(transit.passing.first.max(free_at).saturating_add(*transfer));
            }
            let arrival = (due.saturating_add(inbox.lookahead.unwrap_or(0)), number);
            next = Some(next.map_or(arrival, |end| end.min(arrival)));
        }
        if let Some(moment) = next {
            self.core.set_alarm(node, moment);
        }
    }

    /// Moves the letters of a node that are due by `until` into its interface, and from there to its processor.
    #[inline(always)] // often nothing is due
    pub(crate) fn admit(&mut self, node: NodeId, until: Moment) {
        let next = self.core.inboxes.of_nodes.get(node.index()).and_then(|inbox| inbox.travelling.peek());
        if next.is_some_and(|next| next.0.moment() <= until) {
            self.admit_due(node, until);
        }
    }

    #[inline(never)]
    fn admit_due(&mut self, node: NodeId, until: Moment) {
        loop {
            let inbox = &mut self.core.inboxes.of_nodes[node.index()];
            let Some(&Reverse(mut next)) = inbox.travelling.peek().filter(|next| next.0.moment() <= until)
            else {
                return;
            };
            inbox.travelling.pop();
            let Letter { transit, transfer, .. } = self.core.inboxes.letters.get_mut(next.slot);
            inbox.overtaking -= u32::from(transit.stage == Stage::Whole || *transfer == 0);
            if transit.stage == Stage::Reaches {
                let interface = &mut self.nodes[node.index()].machine.interface;
                (transit.passing, transit.stage) =
                    (interface.receive(transit.passing, *transfer), Stage::Whole);
                next.due = next.due.max(transit.passing.last);
                if next.moment() > until || inbox.travelling.peek().is_some_and(|other| other.0 < next) {
                    inbox.travelling.push(Reverse(next));
                    inbox.overtaking += 1;
                    continue;
                }
            }
            let size = transit.size;
            match self.core.inboxes.looks_ahead_since.filter(|_| inbox.lookahead.is_some()) {
                Some(since) => {
                    let at = next.due.max(since); // manual mode can leave letters overdue
                    self.core.count_received(node, at, size);
                    self.serve_letter(node, (at, next.number), next.slot);
                    self.core.latest_arrival = self.core.latest_arrival.max(at);
                }
                None => self.receive_letter(node, next.moment(), next.slot),
            }
        }
    }

    /// Lets a letter arrive now, unless a fault drops it.
    #[inline(never)]
    fn receive_letter(&mut self, node: NodeId, (due, number): Moment, slot: u32) {
        self.advance_to(due);
        let cause = std::mem::replace(&mut self.core.cause, number);
        let Letter { input, transit, transfer } = self.core.inboxes.letters.take(slot);
        let Input::Message(sender, msg) = input else { unreachable!("only messages travel") };
        if let Some(obstacle) = self.obstacle(&transit, &msg) {
            self.meet_obstacle(obstacle, number, sender, msg, transit);
        } else if self.receive((sender, node), transit.from, &msg, number, transit.size) {
            let slot = self.core.inboxes.letters.add(Letter {
                input: Input::Message(sender, msg),
                transit,
                transfer,
            });
            self.serve_letter(node, (self.core.now, number), slot);
        }
        self.core.cause = cause;
    }

    /// Admits the letters of all nodes that are due by `until`, and advances time to the last arrival.
    pub(super) fn admit_all(&mut self, until: Moment) {
        self.core.inboxes.nodes().for_each(|node| self.admit(node, until));
        self.advance_to(self.core.latest_arrival);
    }

    /// Lets the inboxes look ahead, at the start of a calm stretch. A joined world logs its arrivals in order.
    pub(super) fn look_ahead(&mut self) {
        if self.core.links.network.interface.is_none() || self.core.joined().is_some() {
            return self.set_all_alarms();
        }
        (self.core.inboxes.has_all_alarms, self.core.inboxes.looks_ahead_since) =
            (false, Some(self.core.now));
        for node in self.core.inboxes.nodes() {
            let is_server = self.core.interface_of(node).is_some() && self.nodes[node.index()].is_up();
            self.core.inboxes.of_nodes[node.index()].lookahead =
                is_server.then(|| self.shortest_service(node));
            self.plan_alarm(node);
        }
    }

    /// Ends a calm stretch, after its letters have been admitted.
    pub(super) fn stop_looking_ahead(&mut self) {
        if self.core.inboxes.looks_ahead_since.take().is_some() {
            self.core.inboxes.of_nodes.iter_mut().for_each(|inbox| inbox.lookahead = None);
        }
    }

    /// Gives each arrival an alarm, and removes the alarms that calm stretches have left.
    #[inline]
    pub(crate) fn set_all_alarms(&mut self) {
        if !std::mem::replace(&mut self.core.inboxes.has_all_alarms, true) {
            self.core.queue.remove_alarms();
            for node in self.core.inboxes.nodes() {
                self.core.inboxes.of_nodes[node.index()].alarm = None;
                self.plan_alarm(node);
            }
        }
    }

    /// Turns the letter with this number, if there is one, into an event.
    pub(crate) fn unpack(&mut self, number: u64) {
        self.core.inboxes.nodes().for_each(|node| self.unpack_jobs(node, &|own| own == number));
        self.unpack_message(number);
    }

    /// Like [`unpack`](Self::unpack), but only for a letter that has not arrived.
    pub(crate) fn unpack_message(&mut self, number: u64) {
        for node in self.core.inboxes.nodes() {
            self.core.unpack_travelling(node, &|own, _| own == number);
            self.plan_alarm(node);
        }
    }

    /// Turns the jobs of a node whose numbers match into events.
    pub(crate) fn unpack_jobs(&mut self, node: NodeId, matches: &dyn Fn(u64) -> bool) {
        let (Core { inboxes, queue, .. }, incarnation) =
            (&mut self.core, self.nodes[node.index()].incarnation());
        inboxes.of_nodes[node.index()].jobs.retain(|(job, slot)| {
            let is_unpacked = matches(job.number);
            if is_unpacked {
                let input = inboxes.letters.take(*slot).input;
                queue.push_numbered(
                    job.end,
                    job.number,
                    Event::Served { input, node, incarnation, in_processor: true },
                );
            }
            !is_unpacked
        });
    }

    /// Cuts short the messages that a node has not finished sending when it loses power.
    pub(crate) fn tear_messages(&mut self, sender: NodeId) {
        let interface = &mut self.nodes[sender.index()].machine.interface;
        let last = interface.committed_until.max(self.core.now);
        if std::mem::replace(&mut interface.sends_until, last) > last {
            for node in self.core.inboxes.nodes() {
                if !self.manual {
                    self.admit(node, (self.core.now, self.core.cause)); // only an arrival has an alarm, not a first byte
                }
                self.core
                    .unpack_travelling(node, &|_, transit| transit.from == sender && transit.left_at > last);
            }
        }
        for node in self.core.transits.tear(sender, last) {
            let is_entered =
                |transit: &&Transit| transit.to == node && transit.stage == Stage::Whole && !transit.torn;
            let free_at =
                self.core.all_transits().filter(is_entered).map(|transit| transit.passing.last).max();
            let interface = &mut self.nodes[node.index()].machine.interface;
            interface.receives_until = interface.receives_until.min(free_at.unwrap_or(0).max(self.core.now));
            if node.index() < self.core.inboxes.of_nodes.len() {
                self.plan_alarm(node);
            }
        }
    }
}
