//! The strategies in which clocks run: late messages with instant restarts, and faults that follow a trigger.
//!
//! All rates and durations are in units of a timeout, which each phase draws from the timers that nodes have set.
use distlab_sim::{NodeId, SortedMap, Time};

use super::agenda::{Action, Agenda, Policy};
use super::observer::{Handled, INTERRUPTED, Observer};
use super::target::Target;
use super::time_scales::TimeScales;
use super::{Allowed, Strategy};

/// Number of times per timeout at which random faults and requests are drawn.
const TICKS: f64 = 8.0;

/// The mean length of a phase, in timeouts. Each phase has its own [`Mix`].
const PHASE: f64 = 12.0;

/// The limit of steps in a tick that meet stale responses. Each may cause further steps, which would multiply.
const MAX_STALE_STEPS: u32 = 2;

/// The probabilities of one phase. Rates are per timeout, and times are in timeouts.
#[derive(Clone, Copy, Default)]
struct Mix {
    /// The mean time that is added to the latency of every message.
    latency: f64,
    /// The probability that a message is late by about a timeout.
    late: f64,
    loss: f64,
    duplicate: f64,
    /// The probability that a message meets the response to an earlier one.
    stale_response: f64,
    restart_rate: f64,
    partition_rate: f64,
    request_rate: f64,
    /// The probability that a request is followed by another one within a few message delays.
    burst: f64,
    /// The probabilities of a fault after a change of role, after a change of term alone, and after a write.
    after_role: f64,
    after_term: f64,
    after_write: f64,
    /// The rate of faults after each kind of step, however rare it is.
    after_step: f64,
    /// The probability that the other nodes get no further fault while one is down or cut off.
    undisturbed: f64,
}

impl Mix {
    fn draw(agenda: &mut Agenda) -> Self {
        let mut mix = if agenda.settings.strategy == Strategy::Late {
            Self {
                latency: agenda.one_of(&[0.0, 0.02, 0.07, 0.2]),
                late: agenda.one_of(&[0.02, 0.1, 0.3]),
                loss: agenda.one_of(&[0.0, 0.1, 0.3]),
                duplicate: agenda.one_of(&[0.0, 0.1]),
                restart_rate: agenda.one_of(&[0.0, 1.5, 1.5, 6.0]),
                partition_rate: agenda.one_of(&[0.0, 1.0, 1.0]),
                request_rate: agenda.one_of(&[2.0, 8.0, 8.0]),
                stale_response: agenda.one_of(&[0.0, 0.2, 0.7]),
                burst: agenda.one_of(&[0.0, 0.5]),
                ..Self::default()
            }
        } else {
            Self {
                latency: agenda.one_of(&[0.0, 0.02, 0.02]),
                late: agenda.one_of(&[0.0, 0.02]),
                loss: agenda.one_of(&[0.0, 0.0, 0.1]),
                duplicate: agenda.one_of(&[0.0, 0.02]),
                restart_rate: agenda.one_of(&[0.0, 0.3]),
                partition_rate: agenda.one_of(&[0.1, 0.3]),
                request_rate: agenda.one_of(&[2.0, 8.0, 8.0]),
                after_role: agenda.one_of(&[0.1, 0.4, 0.8]),
                after_term: agenda.one_of(&[0.0, 0.1, 0.5]),
                after_write: agenda.one_of(&[0.05, 0.4, 0.4]),
                after_step: agenda.one_of(&[0.0, 0.05, 0.2]),
                stale_response: agenda.one_of(&[0.0, 0.5]),
                burst: agenda.one_of(&[0.0, 0.3, 0.6]),
                undisturbed: agenda.one_of(&[0.0, 0.9]),
            }
        };
        if !agenda.allows(Allowed::Delay) {
            (mix.latency, mix.late, mix.stale_response) = (0.0, 0.0, 0.0);
        }
        mix.loss *= f64::from(agenda.settings.control.lossy);
        mix.duplicate *= f64::from(agenda.allows(Allowed::Duplicates));
        mix
    }
}

pub(super) struct Timed {
    mix: Mix,
    /// The time scale of the phase, in nanoseconds.
    timeout: f64,
    /// Number of messages whose deliveries are decided.
    decided: usize,
    /// The time of the last delivery on each link, if links are FIFO.
    last_delivery: SortedMap<(NodeId, NodeId), Time>,
    observer: Observer,
    scales: TimeScales,
    /// Number of steps in this tick that have met stale responses.
    stale_steps: u32,
    /// The time until which no further fault is triggered.
    quiet_until: Time,
    /// The time from which a fault is injected if there has been none, so that even a short run has one.
    first_fault: Time,
}

impl Timed {
    pub fn new(agenda: &mut Agenda, world: &dyn Target) -> Self {
        agenda.after(0, Action::Wake);
        let mut scales = TimeScales::default();
        (0..world.node_count()).for_each(|node| _ = scales.observe(agenda, world, NodeId(node)));
        let (mix, timeout) = (Mix::draw(agenda), scales.draw(agenda));
        Self {
            mix,
            timeout,
            decided: 0,
            last_delivery: SortedMap::new(),
            observer: Observer::new(world),
            scales,
            stale_steps: 0,
            quiet_until: 0,
            first_fault: agenda.begin + agenda.rng.below((agenda.end - agenda.begin) / 2 + 1),
        }
    }

    /// Decides whether and when the new messages arrive.
    fn decide_deliveries(&mut self, agenda: &mut Agenda, world: &dyn Target) {
        let (network, mix) = (world.network(), self.mix);
        for (message, sent) in world.messages().iter().enumerate().skip(self.decided) {
            let is_lost = agenda.chance(mix.loss) || agenda.rng.happens(network.loss);
            let is_duplicated = (agenda.chance(mix.duplicate) && agenda.may_duplicate(sent))
                || agenda.rng.happens(network.duplicate);
            let copies = if is_lost { 0 } else { 1 + u8::from(is_duplicated) };
            for copy in 0..copies {
                let is_late = agenda.allows(Allowed::Delay)
                    && agenda.chance(if copy > 0 && mix.duplicate > 0.0 { 1.0 } else { mix.late });
                let extra = agenda.around(self.timeout * if is_late { 1.0 } else { mix.latency });
                let mut delay = network.sample_latency(sent.from, sent.to, &mut agenda.rng) + extra;
                if network.fifo {
                    let last = self.last_delivery.entry((sent.from, sent.to)).or_default();
                    *last = (*last).max(agenda.now + delay);
                    delay = *last - agenda.now;
                }
                agenda.after(delay, Action::Deliver { message, may_duplicate: copies > 1 });
            }
        }
        self.decided = world.messages().len();
        let probability = if self.stale_steps < MAX_STALE_STEPS { mix.stale_response } else { 0.0 };
        let stale = self.observer.stale_responses(agenda, world, probability);
        self.stale_steps += u32::from(!stale.is_empty());
        for message in stale {
            let sent = &world.messages()[message];
            let delay = network.sample_latency(sent.from, sent.to, &mut agenda.rng);
            agenda.after(delay, Action::Deliver { message, may_duplicate: agenda.may_duplicate(sent) });
        }
    }

    /// Draws the usual delay of a message in this phase, in nanoseconds.
    fn latency(&self, agenda: &mut Agenda, world: &dyn Target) -> f64 {
        world.network().latency.sample(&mut agenda.rng) as f64 + self.timeout * self.mix.latency
    }

    /// Injects a random fault at a node, at once or within a few message delays.
    fn hit(&mut self, agenda: &mut Agenda, world: &dyn Target, node: NodeId) {
        let latency = self.latency(agenda, world);
        let mean = latency * agenda.one_of(&[0.0, 0.0, 0.5, 2.0]);
        let (delay, lasts) = (agenda.around(mean), (self.timeout * (0.5 + 3.0 * agenda.rng.unit())) as Time);
        match agenda.rng.below(7) {
            0 | 1 => {
                agenda.crash(node, delay, 0);
                return;
            }
            2 => _ = agenda.crash(node, delay, lasts),
            3 | 4 if agenda.pause(node, delay, lasts) => {
                // The node may act on what it knew before the pause, if it has not heard from the others since.
                let (begin, longer) = (agenda.around(8.0 * latency), agenda.around(self.timeout / 2.0));
                agenda.cut_off(node, delay + begin, lasts + longer);
                for _ in 0..4 {
                    let soon = agenda.around(latency);
                    agenda.request(world, Some(node), delay + lasts + soon);
                }
            }
            _ if agenda.allows(Allowed::Partition) || agenda.allows(Allowed::Isolate) => {
                agenda.cut_off(node, delay, lasts)
            }
            _ => _ = agenda.pause(node, delay, lasts) || agenda.crash(node, delay, lasts),
        }
        if agenda.chance(self.mix.undisturbed) {
            self.quiet_until = agenda.now + delay + lasts;
        }
    }

    fn react(&mut self, agenda: &mut Agenda, world: &dyn Target, step: Handled) {
        let Handled { node, has_new_role, has_changed, has_written, .. } = step;
        if step.is_exposed
            && agenda.chance(INTERRUPTED * step.rarity(self.timeout))
            && agenda.interrupt_sync(node)
        {
            return;
        }
        let acceptance = if has_new_role { agenda.acceptance(world, node) } else { 0.0 };
        if agenda.chance(0.7 * acceptance) {
            for _ in 0..=agenda.rng.below(2) {
                agenda.request(world, Some(node), 0);
            }
        }
        let if_rare = self.mix.after_step * step.rarity(self.timeout);
        let probability = match () {
            () if has_new_role => self.mix.after_role * acceptance.max(0.3),
            () if has_changed => self.mix.after_term,
            () if has_written => self.mix.after_write * agenda.acceptance(world, node).max(0.2),
            () => 0.0,
        };
        if agenda.now >= self.quiet_until && agenda.chance(probability.max(if_rare)) {
            self.hit(agenda, world, node);
        }
    }
}

impl Policy for Timed {
    fn observe(&mut self, agenda: &mut Agenda, world: &dyn Target, handled: Option<NodeId>) {
        let step = self.observer.observe(world, handled, agenda.now);
        if handled.is_some_and(|node| self.scales.observe(agenda, world, node)) {
            self.timeout = self.scales.draw(agenda);
        }
        self.decide_deliveries(agenda, world);
        if let Some(step) = step.filter(|_| agenda.settings.strategy == Strategy::Triggered) {
            self.react(agenda, world, step);
        }
    }

    fn wake(&mut self, agenda: &mut Agenda, world: &dyn Target) {
        self.decide_deliveries(agenda, world);
        if agenda.chance(1.0 / (PHASE * TICKS)) {
            (self.mix, self.timeout) = (Mix::draw(agenda), self.scales.draw(agenda));
        }
        self.stale_steps = 0;
        let tick = self.timeout / TICKS;
        let [restart, partition, request] = [(); 3].map(|()| (agenda.rng.unit() * tick) as Time);
        if agenda.chance(self.mix.restart_rate / TICKS) {
            let node = agenda.victim();
            agenda.crash(node, restart, 0);
        }
        if agenda.now >= self.quiet_until && agenda.chance(self.mix.partition_rate / TICKS) {
            let (node, lasts) = (agenda.victim(), agenda.around(2.0 * self.timeout));
            agenda.cut_off(node, partition, lasts);
        }
        if !agenda.has_faults && agenda.now >= self.first_fault {
            let node = agenda.victim();
            self.hit(agenda, world, node);
        }
        if agenda.chance(self.mix.request_rate / TICKS) {
            agenda.request(world, None, request);
            while agenda.chance(self.mix.burst) {
                let latency = self.latency(agenda, world);
                let soon = agenda.around(2.0 * latency);
                agenda.request(world, None, request + soon);
            }
        }
        agenda.after(tick as Time + 1, Action::Wake);
    }
}
