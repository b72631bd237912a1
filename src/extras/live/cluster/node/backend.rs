//! Executes the effects of a live node's handlers, and holds outputs back until earlier writes are durable.
use std::collections::VecDeque;

use distlab_sim::{
    Backend, Choice, Effect, LoadReport, NO_NODE, NodeId, OpId, Order, Purpose, RandomDuration, Reading, Rng,
    RowKind, Span, Time, label,
};

use super::network::Network;
use super::timers::Timers;
use crate::cluster::control::{Boot, Failure, Report};
use crate::cluster::frame::{Header, Kind, check_size};
use crate::codec::Codec;
use crate::storage::Writer;

/// An effect that may have to wait for the disk.
enum Output<P: Codec> {
    Send(NodeId, P::Msg),
    Reply(OpId, P::Reply),
    /// The completion of the work whose timer has this id.
    Work(u64),
}

/// The writes of one turn of the event loop, and the outputs that wait for them, each with its cause.
struct Commit<P: Codec> {
    ticket: u64,
    outputs: Vec<(u64, Output<P>)>,
}

/// The surroundings of a node's state machine.
pub(super) struct Machine<P: Codec> {
    pub network: Network,
    pub writer: Writer,
    pub timers: Timers<P::Timer>,
    /// The node's messages to itself.
    pub loopback: VecDeque<P::Msg>,
    /// The reading of the node's clock at the owner's time 0.
    clock_start: Time,
    /// Whether a note was recorded since this was last reset.
    pub has_noted: bool,
    /// The first error in serializing an effect.
    error: Option<String>,
    /// The serialized writes of this turn.
    writes: Vec<u8>,
    /// The outputs that wait for this turn's writes or work, if there are any of those.
    open: Option<Vec<(u64, Output<P>)>>,
    /// The earlier turns that are not durable yet, oldest first.
    commits: VecDeque<Commit<P>>,
    /// The number of syncs that have been counted.
    syncs: u64,
    waits_for_sync: bool,
    incarnation: u32,
    rng: Rng,
    timer_rng: Rng,
    buffer: Vec<u8>,
}

impl<P: Codec> Machine<P> {
    pub fn new(boot: &Boot, network: Network, writer: Writer) -> Self {
        let stream = |purpose| Rng::stream(boot.seed, purpose, boot.id.0, boot.incarnation);
        Self {
            network,
            writer,
            timers: Timers::new(),
            loopback: VecDeque::new(),
            clock_start: boot.clock_start,
            has_noted: false,
            error: None,
            writes: Vec::new(),
            open: None,
            commits: VecDeque::new(),
            syncs: 0,
            waits_for_sync: boot.fsync,
            incarnation: boot.incarnation,
            rng: stream(Purpose::Node),
            timer_rng: stream(Purpose::Timer),
            buffer: Vec::new(),
        }
    }

    /// Hands the writes of this turn to the writer's thread. `disk` is the state after them.
    pub fn commit(&mut self, disk: &P::Disk) -> Result<(), Failure> {
        self.error.take().map_or(Ok(()), Err)?;
        let Some(outputs) = self.open.take() else { return Ok(()) };
        self.commits.push_back(Commit { ticket: self.writer.append(&self.writes), outputs });
        self.writes.clear();
        if self.writer.wants_snapshot() {
            let mut snapshot = Vec::new();
            P::encode_disk(disk, &mut snapshot)?;
            self.writer.snapshot(snapshot);
        }
        Ok(())
    }

    /// Executes the outputs whose writes have become durable.
    pub fn release(&mut self) -> Result<(), Failure> {
        let (durable, syncs) = (self.writer.durable()?, self.writer.syncs());
        for _ in std::mem::replace(&mut self.syncs, syncs)..syncs {
            let recorder = &mut self.network.recorder;
            recorder.cause = recorder.next_id();
            recorder.counts().syncs += 1;
            recorder.trace(RowKind::Sync, self.network.id, NO_NODE, 0, &|| "sync");
        }
        while self.commits.front().is_some_and(|it| it.ticket <= durable) {
            for (cause, output) in self.commits.pop_front().expect("it has a front").outputs {
                self.network.recorder.cause = cause;
                self.execute(output);
            }
        }
        Ok(())
    }

    fn output(&mut self, output: Output<P>, order: Order) {
        match self.open.as_mut().or(self.commits.back_mut().map(|it| &mut it.outputs)) {
            Some(held) if order == Order::AfterWrites && self.waits_for_sync => {
                held.push((self.network.recorder.cause, output));
            }
            _ => self.execute(output),
        }
    }

    fn execute(&mut self, output: Output<P>) {
        let Self { network, buffer, .. } = self;
        let result = match output {
            Output::Work(id) => return self.timers.complete(id, network.now()),
            Output::Send(to, msg) if to == network.id => return self.loopback.push_back(msg),
            Output::Send(to, msg) => {
                buffer.clear();
                P::encode_msg(&msg, buffer)
                    .and_then(|()| check_size("a message", buffer.len()))
                    .map(|()| network.send(to, buffer, &|| label(&msg)))
            }
            Output::Reply(op, reply) => {
                Header { cause: network.recorder.cause, ..Header::new(Kind::Reply, op.0) }.begin(buffer);
                P::encode_reply(&reply, buffer)
                    .and_then(|()| check_size("a response", buffer.len()))
                    .map(|()| network.send_to_owner(buffer))
            }
        };
        self.error = self.error.take().or(result.err());
    }
}

impl<P: Codec> Backend<P> for Machine<P> {
    fn emit(&mut self, effect: Effect<P>) {
        let (node, recorder) = (self.network.id, &mut self.network.recorder);
        match effect {
            Effect::Send(to, msg, order) => self.output(Output::Send(to, msg), order),
            Effect::Reply(op, reply, order) => self.output(Output::Reply(op, reply), order),
            Effect::Arm(timer, span) => {
                let delay = self.timer_rng.within(Span { max: span.max.max(span.min), ..span });
                self.timers.arm(timer, recorder.clock.now().saturating_add(delay), recorder.next_id());
            }
            Effect::Disarm(timer) => self.timers.disarm(&timer),
            Effect::Work(timer, _) => {
                let id = recorder.next_id();
                self.timers.arm(timer, u64::MAX, id);
                self.open.get_or_insert_default();
                self.output(Output::Work(id), Order::AfterWrites);
            }
            Effect::Watch(watched, after) => self.network.report(&Report::Watch(watched, after)),
            Effect::Wrote(write) => {
                recorder.counts().writes += 1;
                recorder.trace(RowKind::Write, node, NO_NODE, 0, &|| label(&write));
                self.open.get_or_insert_default();
                self.error = self.error.take().or(P::encode_write(&write, &mut self.writes).err());
            }
            Effect::Note(label, number) => {
                self.has_noted = true;
                recorder.count_note(label.clone());
                recorder.row(RowKind::Note, node, NO_NODE, number, label);
            }
            Effect::Remark(label, number) => {
                recorder.trace(RowKind::Remark, node, NO_NODE, number, &|| label)
            }
        }
    }

    fn choose(&mut self, choice: Choice) -> u32 {
        choice.sample(&mut self.rng)
    }

    fn draw(&mut self, duration: &RandomDuration) -> Span {
        Span::exactly(duration.distribution().sample(&mut self.timer_rng))
    }

    fn extra_work(&self) -> Time {
        self.network.conditions.extra_work
    }

    fn monotonic(&self) -> Reading {
        (self.clock_start + self.network.recorder.owner_time()).cast_signed()
    }

    fn durable(&self) -> bool {
        !self.waits_for_sync || self.open.is_none() && self.commits.is_empty()
    }

    fn boots(&self) -> u32 {
        self.incarnation
    }

    fn takes_remarks(&self) -> bool {
        self.network.recorder.is_full
    }

    fn report_load(&mut self, report: LoadReport) {
        self.network.recorder.load(report);
    }
}
