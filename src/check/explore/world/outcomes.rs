//! Computes and memoizes the outcomes of an input to a node.
use std::sync::atomic::Ordering::Relaxed;

use distlab_sim::{Crash, Cx, HeldOutput, Input, NodeId, Protocol, Storage};

use super::checker::Checker;
use super::handler::{self, HandlerRun, Machine, OVERTAKES, SENDS_LATE, WRITES, WRITES_LATE, next_script};
use super::local::{Local, MAX_TIMERS, Phase, remove};
use super::tables::{NodeEvent, Outcome};
use super::{Clocks, Failure, WorldModel};

/// Maximum number of combinations of random choices in one handler.
const MAX_OUTCOMES: usize = 10_000;

/// The undo records of a sequence of writes.
type Writes<P> = Vec<<<P as Protocol>::Disk as Storage>::Write>;

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Returns the id of the list of all outcomes of `event` in the local state `local`.
    pub(super) fn outcomes(&self, local: u32, event: NodeEvent) -> Result<u32, Failure<J::Error>> {
        // The result of a start depends on whether incarnations are counted, which can change between searches.
        let is_counted_start = event == NodeEvent::Start && self.incarnations.are_counted();
        let key = (local, event.key() | u64::from(is_counted_start));
        match self.tables.steps.get(key) {
            Some(known) => Ok(known),
            None => {
                let found = self.compute_outcomes(&self.tables.node(local).local, event)?;
                Ok(self.tables.steps.insert(key, self.tables.outcomes.push(found.into())))
            }
        }
    }

    fn compute_outcomes(
        &self,
        local: &Local<P>,
        event: NodeEvent,
    ) -> Result<Vec<Outcome<P>>, Failure<J::Error>> {
        let (mut next, node) = (local.clone(), local.node);
        let input = match event {
            NodeEvent::Sync => {
                let outputs = next.end_sync();
                return Ok(vec![self.outcome(next, outputs, vec![], vec![], &[])]);
            }
            NodeEvent::Crash => return Ok(vec![self.crash(next)?]),
            NodeEvent::Start => {
                (next.phase, next.killed) = (Phase::Up, false);
                next.starts = self.incarnations.after_start(next.starts);
                next.state = Some(self.spawned[node.index()].clone());
                Input::Start
            }
            NodeEvent::Message(from, msg) => {
                Input::Message(from, self.tables.messages.get(msg).value.msg.clone())
            }
            NodeEvent::Timer(at) => Input::Timer(remove(&mut next.timers, at as usize)),
            NodeEvent::Call(at) => {
                let invocation = &self.ops[at as usize];
                Input::Call(invocation.id, invocation.call.clone())
            }
            NodeEvent::Notice(of, incarnation) => {
                let at = next.notices.partition_point(|it| *it < (of, incarnation));
                next.notices.remove(at);
                Input::Down(of, incarnation)
            }
        };
        self.run_all(&next, &input)
    }

    /// Returns the outcome of a power loss, including the messages of [`Protocol::on_crash`].
    fn crash(&self, mut local: Local<P>) -> Result<Outcome<P>, Failure<J::Error>> {
        let state = local.state.take().expect("only a node that is up can crash");
        let machine = self.machine_of(&local);
        if machine.is_process_crash && !local.is_interrupted {
            local.unsynced.clear();
        }
        let undone = local.crash();
        let on_crash =
            |cx: &mut Cx<'_, P>| state.on_crash(cx, Crash::PowerLoss { torn: false, corrupt: false });
        let run = handler::run_operating_system(&mut local, machine, &[], &on_crash);
        self.check_handler()?;
        self.note_incarnation_read(local.node, &run);
        Ok(self.outcome(local, run.outputs, undone, vec![], &[]))
    }

    /// Returns `true` if the search has seen a node for which a crash during a sync differs from one before a handler.
    pub fn depends_on_syncs(&self, node: NodeId) -> bool {
        let machine = self.machines[node.index()];
        let uses = self.disk_uses[node.index()].load(Relaxed) | if machine.fsync { 0 } else { OVERTAKES };
        uses & WRITES != 0 && uses & (OVERTAKES | WRITES_LATE) != 0
    }

    /// Returns `true` if the search has seen a handler of a node that has a write and a further write or output.
    pub fn can_be_interrupted(&self, node: NodeId) -> bool {
        self.disk_uses[node.index()].load(Relaxed) & (WRITES_LATE | SENDS_LATE) != 0
    }

    /// Returns the outcomes in which a crash interrupts a handler that has led from `before` to `after`.
    fn interrupted(&self, before: &Local<P>, after: &Local<P>, run: &HandlerRun<P>) -> Vec<Outcome<P>> {
        let Some((effects, outputs)) = run.order.as_ref().filter(|(effects, _)| effects.involves_disk())
        else {
            return Vec::new();
        };
        let (writes, mut outcomes) = ([&before.unsynced[..], &run.writes[..]].concat(), Vec::new());
        for at in effects.all(MAX_OUTCOMES) {
            let unsynced = writes[writes.len() - (effects.writes - at.after_write) as usize..].to_vec();
            let local =
                Local { is_interrupted: true, unsynced, syncing: 0, held: Vec::new(), ..after.clone() };
            let mut left = Vec::new();
            for waits in [false, true] {
                let all = effects.fates(at).zip(outputs);
                left.extend(
                    all.filter(|((output, leaves), _)| *leaves && output.waits == waits)
                        .map(|(_, held)| held.clone()),
                );
            }
            let choices: Vec<u32> =
                run.choices.iter().map(|(_, option)| *option).chain(at.to_choices()).collect();
            let outcome = self.outcome(local, left, run.writes.clone(), Vec::new(), &choices);
            outcomes.push(Outcome { hides_end: Some(effects.hides_end(at)), ..outcome });
        }
        outcomes
    }

    fn machine_of(&self, local: &Local<P>) -> Machine {
        Machine { boots: self.incarnation(local), ..self.machines[local.node.index()] }
    }

    /// Runs a handler once for each combination of its random choices.
    fn run_all(&self, before: &Local<P>, input: &Input<P>) -> Result<Vec<Outcome<P>>, Failure<J::Error>> {
        let (machine, spawned) = (self.machine_of(before), &self.spawned[before.node.index()]);
        let (mut outcomes, mut crashes, mut untried) = (Vec::new(), Vec::new(), Some(Vec::new()));
        while let Some(script) = untried {
            let mut local = before.clone();
            let run = handler::run(&mut local, spawned, machine, input.clone(), &script);
            self.note_incarnation_read(before.node, &run);
            if self.crashable[before.node.index()] {
                self.disk_uses[before.node.index()].fetch_or(run.disk_use, Relaxed);
            }
            self.check_handler().inspect_err(|_| {
                self.failed_handlers().choices =
                    Some(run.choices.iter().map(|(_, option)| *option).collect());
            })?;
            if !(run.watched.is_empty() || self.watching) {
                let (node, handler) = (self.name(before.node), handler::name(input));
                return Err(Failure::Watches { node, handler });
            }
            self.check(before.node, input, &local, run.effects, run.clock_read)?;
            let interrupted =
                if P::TRACES_DETAILS { self.interrupted(before, &local, &run) } else { Vec::new() };
            let HandlerRun { outputs, writes, choices: made, watched, .. } = run;
            if outcomes.len() == MAX_OUTCOMES || interrupted.len() == MAX_OUTCOMES {
                let (node, handler) = (self.name(before.node), handler::name(input));
                return Err(Failure::Choices { node, handler, limit: MAX_OUTCOMES });
            }
            untried = next_script(&made);
            let choices: Vec<u32> = made.iter().map(|(_, option)| *option).collect();
            outcomes.push(self.outcome(local, outputs, writes, watched, &choices));
            crashes.extend(interrupted);
            self.check_handler()?;
        }
        outcomes.extend(crashes);
        Ok(outcomes)
    }

    fn check(
        &self,
        node: NodeId,
        input: &Input<P>,
        local: &Local<P>,
        effects: u64,
        clock_read: bool,
    ) -> Result<(), Failure<J::Error>> {
        let most_effects = self.machines[node.index()].most_effects;
        let (node, handler) = (|| self.name(node), || handler::name(input));
        if clock_read && self.setup.clock == Clocks::Refused {
            return Err(Failure::Clock { node: node(), handler: handler() });
        }
        if effects > most_effects {
            return Err(Failure::Effects { node: node(), handler: handler(), limit: most_effects });
        }
        if local.timers.len() > MAX_TIMERS {
            return Err(Failure::Timers { node: node(), handler: handler(), limit: MAX_TIMERS });
        }
        Ok(())
    }

    fn outcome(
        &self,
        local: Local<P>,
        outputs: Vec<HeldOutput<P>>,
        writes: Writes<P>,
        watched: Vec<NodeId>,
        choices: &[u32],
    ) -> Outcome<P> {
        let (mut sends, mut replies) = (Vec::new(), Vec::new());
        for held in outputs {
            match held {
                // A message to a node that does not exist is never delivered.
                HeldOutput::Send(to, _) if to.index() >= self.names.len() => {}
                HeldOutput::Send(to, msg) => sends.push((to, self.tables.message(msg))),
                HeldOutput::Reply(op, reply) => {
                    if let Some(at) = self.ops.iter().position(|it| it.id == op) {
                        replies.push((at as u32, self.tables.reply(reply)));
                    }
                }
            }
        }
        Outcome {
            local: self.tables.local(local),
            sends: sends.into(),
            replies: replies.into(),
            writes: writes.into(),
            choices: choices.into(),
            watched: watched.into(),
            hides_end: None,
        }
    }
}
