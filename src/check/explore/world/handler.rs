//! Runs a handler for the model checker: records its effects, and resolves its random choices from a given
//! list of options (the script).
//!
//! Effects are ordered as in the simulator (`sim/world/event_loop/port.rs`, `sim/machine/disk.rs`): a message or response that
//! follows a write is held back until that write is durable.
use std::cell::Cell;
use std::collections::BTreeSet;

use distlab_sim::interruption::Effects;
use distlab_sim::{
    Backend, Choice, Cx, Effect, HeldOutput, Input, NodeId, Order, Protocol, Reading, Span, Storage,
    SyncStatus, Work,
};

use super::local::{self, Local};

/// The environment in which a node's handlers run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Machine {
    /// The reading of the node's frozen clock.
    pub now: Reading,
    /// The value of the node's frozen monotonic counter.
    pub monotonic: Reading,
    /// Whether writes are durable as soon as they are made.
    pub instant_disk: bool,
    /// Whether messages and responses wait for preceding writes to become durable.
    pub fsync: bool,
    /// Maximum number of effects per handler. Further effects are counted but discarded.
    pub most_effects: u64,
    /// Whether to record writes for the invariant monitor.
    pub keep_writes: bool,
    /// Whether a crash can fall within a handler.
    pub has_crash_points: bool,
    /// Whether a crash keeps all writes that were made, as that of a process does.
    pub is_process_crash: bool,
    /// The node's incarnation number.
    pub boots: u32,
}

/// The effects of one execution of a handler.
pub(super) struct HandlerRun<P: Protocol> {
    /// The messages and responses that left the node, in order.
    pub outputs: Vec<HeldOutput<P>>,
    /// The undo records of the handler's writes.
    pub writes: Vec<<P::Disk as Storage>::Write>,
    /// For each random choice: the number of options, and the option taken.
    pub choices: Vec<(u32, u32)>,
    /// The nodes that the handler started to watch for crashes.
    pub watched: Vec<NodeId>,
    pub effects: u64,
    pub clock_read: bool,
    pub incarnation_read: bool,
    /// The ways in which the handler has used the disk, as a bit set.
    pub disk_use: u8,
    /// With crash points: the order of the effects, and all outputs in that order, also the held ones.
    pub order: Option<(Effects, Vec<HeldOutput<P>>)>,
}

/// A handler has written.
pub(super) const WRITES: u8 = 1;
/// A handler has sent something without waiting for the disk, or has asked whether its writes are durable.
pub(super) const OVERTAKES: u8 = 2;
/// A handler has written after another write or an output of its own.
pub(super) const WRITES_LATE: u8 = 4;
/// A handler has sent something after a write of its own.
pub(super) const SENDS_LATE: u8 = 8;

struct Recorder<'a, P: Protocol> {
    machine: Machine,
    unsynced: &'a mut Vec<<P::Disk as Storage>::Write>,
    overtaken: &'a mut Option<u32>,
    held: &'a mut Vec<(u32, HeldOutput<P>)>,
    timers: &'a mut Vec<local::Armed<P::Timer>>,
    watches: &'a mut BTreeSet<NodeId>,
    /// The timers armed by this handler, with their spans.
    armed: Vec<(P::Timer, Span)>,
    script: &'a [u32],
    incarnation_read: Cell<bool>,
    durability_read: Cell<bool>,
    has_written_or_sent: bool,
    run: HandlerRun<P>,
}

/// Runs the handler for `input`. The first random choices take the options in `script`, and all others take
/// option 0. A message to a node that is down is for its operating system, which acts as `spawned`.
pub(super) fn run<P: Protocol>(
    local: &mut Local<P>,
    spawned: &P,
    machine: Machine,
    input: Input<P>,
    script: &[u32],
) -> HandlerRun<P> {
    let Some(mut state) = local.state.take() else {
        let Input::Message(from, msg) = input else { unreachable!("a node that is down gets only messages") };
        return run_operating_system(local, machine, script, &|cx| {
            spawned.on_message_after_kill(cx, from, &msg)
        });
    };
    let run = record(local, machine, script, |cx| match input {
        Input::Message(from, msg) => state.on_message(cx, from, msg),
        Input::Timer(timer) => state.on_timer(cx, timer),
        Input::Call(op, call) => state.on_call(cx, op, call),
        Input::Start => state.on_start(cx),
        Input::Down(node, incarnation) => state.on_down(cx, node, incarnation),
    });
    local.state = Some(state);
    local.begin_sync();
    run
}

/// Runs a handler of the operating system of a node that is down. It can only send to other nodes.
pub(super) fn run_operating_system<P: Protocol>(
    local: &mut Local<P>,
    machine: Machine,
    script: &[u32],
    handler: &dyn Fn(&mut Cx<'_, P>),
) -> HandlerRun<P> {
    let node = local.node;
    let sent = |effect: Effect<P>| matches!(effect, Effect::Send(to, ..) if to != node).then_some(effect);
    record(local, machine, script, |cx| cx.lift_through::<P>(|disk| disk, sent, |cx| handler(cx)))
}

fn record<P: Protocol>(
    local: &mut Local<P>,
    machine: Machine,
    script: &[u32],
    handler: impl FnOnce(&mut Cx<'_, P>),
) -> HandlerRun<P> {
    let (outputs, writes, choices, watched) = (vec![], vec![], vec![], vec![]);
    let order = machine.has_crash_points.then(|| {
        let unsynced = local.unsynced.len();
        let held = local.held.iter().map(|(waits, _)| unsynced as u64 - u64::from(*waits));
        let keeps_writes = machine.is_process_crash || (machine.instant_disk && unsynced == 0);
        (
            Effects::after(unsynced, held, keeps_writes),
            local.held.iter().map(|(_, held)| held.clone()).collect(),
        )
    });
    let run = HandlerRun {
        outputs,
        writes,
        choices,
        watched,
        effects: 0,
        clock_read: false,
        incarnation_read: false,
        disk_use: 0,
        order,
    };
    let mut recorder = Recorder {
        machine,
        unsynced: &mut local.unsynced,
        overtaken: &mut local.overtaken,
        held: &mut local.held,
        timers: &mut local.timers,
        watches: &mut local.watches,
        armed: Vec::new(),
        script,
        incarnation_read: Cell::new(false),
        durability_read: Cell::new(false),
        has_written_or_sent: false,
        run,
    };
    let mut cx = Cx::new(local.node, machine.now, &mut local.disk, &mut recorder);
    handler(&mut cx);
    let clock_read = cx.clock_was_read();
    let disk_use = recorder.run.disk_use | if recorder.durability_read.get() { OVERTAKES } else { 0 };
    HandlerRun { clock_read, incarnation_read: recorder.incarnation_read.get(), disk_use, ..recorder.run }
}

impl<P: Protocol> Recorder<'_, P> {
    fn is_durable(&self) -> bool {
        !self.machine.fsync || self.unsynced.is_empty()
    }

    fn output(&mut self, held: HeldOutput<P>, order: Order) {
        self.has_written_or_sent = true;
        self.run.disk_use |= if order == Order::AfterWrites { 0 } else { OVERTAKES };
        self.run.disk_use |= if self.run.disk_use & WRITES == 0 { 0 } else { SENDS_LATE };
        let waits = order == Order::AfterWrites && !self.is_durable();
        if let Some((effects, outputs)) = &mut self.run.order {
            effects.push(waits);
            outputs.push(held.clone());
        }
        if waits {
            self.held.push((self.unsynced.len() as u32, held));
        } else {
            *self.overtaken = self.overtaken.and(Some(self.unsynced.len() as u32));
            self.run.outputs.push(held);
        }
    }
}

impl<P: Protocol> Backend<P> for Recorder<'_, P> {
    fn emit(&mut self, effect: Effect<P>) {
        self.run.effects += 1;
        if self.run.effects > self.machine.most_effects {
            return; // the search fails as soon as the handler returns
        }
        match effect {
            Effect::Send(to, msg, order) => self.output(HeldOutput::Send(to, msg), order),
            Effect::Reply(op, reply, order) => self.output(HeldOutput::Reply(op, reply), order),
            Effect::Arm(timer, span) => {
                let span = Span { min: span.min, max: span.max.max(span.min) };
                local::arm(self.timers, &mut self.armed, timer, span);
            }
            Effect::Disarm(timer) => local::disarm(self.timers, &mut self.armed, &timer),
            // Work can take any amount of time, whatever its size.
            Effect::Work(timer, Work::Disk(_)) => {
                local::await_done(self.timers, &mut self.armed, timer);
            }
            Effect::Watch(node, Some(_)) => {
                self.watches.insert(node);
                // Watching a node twice yields only one notice.
                self.run.watched.retain(|it| *it != node);
                self.run.watched.push(node);
            }
            Effect::Watch(node, None) => {
                self.watches.remove(&node);
                self.run.watched.retain(|it| *it != node);
            }
            Effect::Wrote(inverse) => {
                let is_late = std::mem::replace(&mut self.has_written_or_sent, true);
                self.run.disk_use |= WRITES | if is_late { WRITES_LATE } else { 0 };
                if let Some((effects, _)) = &mut self.run.order {
                    effects.writes += 1;
                }
                if self.machine.keep_writes || self.machine.has_crash_points {
                    self.run.writes.push(inverse.clone());
                }
                if !(self.unsynced.is_empty() && self.machine.instant_disk) {
                    self.unsynced.push(inverse);
                }
            }
            Effect::Note(..) | Effect::Remark(..) => {}
        }
    }

    fn choose(&mut self, choice: Choice) -> u32 {
        let options = match choice {
            Choice::OneOf(n) => n,
            Choice::Chance(_) => 2,
        };
        let option = self.script.get(self.run.choices.len()).copied().unwrap_or(0).min(options - 1);
        self.run.choices.push((options, option));
        option
    }

    fn durable(&self) -> bool {
        self.durability_read.set(true);
        self.is_durable()
    }

    fn sync_status(&self) -> SyncStatus {
        let Machine { fsync, instant_disk, .. } = self.machine;
        let volatile = self.unsynced.len();
        let waits = fsync && !(instant_disk && volatile == 0);
        SyncStatus { waits, unacknowledged: if fsync { volatile } else { 0 }, volatile }
    }

    fn monotonic(&self) -> Reading {
        self.machine.monotonic
    }

    fn boots(&self) -> u32 {
        self.incarnation_read.set(true);
        self.machine.boots
    }

    fn takes_remarks(&self) -> bool {
        false
    }
}

/// Returns the next script of choices in lexicographic order, or `None` if all combinations have been tried.
pub(super) fn next_script(choices: &[(u32, u32)]) -> Option<Vec<u32>> {
    let last = choices.iter().rposition(|(options, option)| option + 1 < *options)?;
    let mut script: Vec<u32> = choices[..=last].iter().map(|(_, option)| *option).collect();
    script[last] += 1;
    Some(script)
}

/// Returns the name of the handler for `input`, as shown in errors.
pub(super) fn name<P: Protocol>(input: &Input<P>) -> String {
    use distlab_sim::label;
    match input {
        Input::Start => "on_start".into(),
        Input::Message(_, msg) => format!("on_message ({})", label(msg)),
        Input::Timer(timer) => format!("on_timer ({})", label(timer)),
        Input::Call(_, call) => format!("on_call ({})", label(call)),
        Input::Down(..) => "on_down".into(),
    }
}
