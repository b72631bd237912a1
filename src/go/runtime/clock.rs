//! Readings of the clock and random draws, and the passing of time in asynchronous model checking.
use super::choices::MAX_NEW_NODES;
use super::interval::Interval;
use super::machine::{Machine, Mode};
use super::program::Program;
use super::symbols::{Horizon, Node, index_of};
use super::timer::Timer;
use super::word::Word;
use super::zone::{Event, Moment, START, Zone};

/// Maximum number of clock readings that a state relates to each other.
const MAX_READINGS: usize = 64;

impl Machine {
    /// Returns `true` in model checking where a sleep may end, and a timer may fire, at any point.
    pub(super) fn is_asynchronous(&self) -> bool {
        self.mode == (Mode::Explores { synchronous: false })
    }

    /// Returns a random number in a non-empty interval. In model checking it is a symbol.
    pub(super) fn draw(&mut self, range: Interval) -> Word {
        if self.explores() {
            return self.symbols.add(Node::Draw { range, slept: false });
        }
        match range.1.abs_diff(range.0).checked_add(1) {
            Some(count) => range.0.wrapping_add_unsigned(self.choose(count)),
            None => (self.choose(1 << 32) << 32 | self.choose(1 << 32)) as Word,
        }
    }

    /// Returns `true` if a draw counts as a step. A symbolic one does so only to let unused symbols be
    /// removed.
    pub(super) fn is_draw_visible(&self, program: &Program) -> bool {
        !self.explores()
            || program.is_foreign()
            || self.symbols.nodes.len() >= self.symbols.settled + MAX_NEW_NODES
    }

    /// Returns the nanoseconds since the start of the program. In asynchronous model checking it is a symbol.
    pub(super) fn read_clock(&mut self) -> Word {
        self.read_clock_with(Zone::read)
    }

    /// Like [`Self::read_clock`], for a reading of goroutine `me` that is not a step.
    pub(super) fn read_clock_locally(&mut self, me: u32) -> Word {
        let number = self.goroutines[me as usize].number;
        self.read_clock_with(|zone| zone.read_after_sleep(number))
    }

    fn read_clock_with(&mut self, read: impl FnOnce(&mut Zone) -> usize) -> Word {
        let Some(zone) = &mut self.symbols.zone else { return self.now as Word };
        if zone.readings.len() > MAX_READINGS {
            let earliest = zone.present.0[START];
            self.omit(
                "the program keeps more than 64 readings of the clock, and only the earliest time was tried",
            );
            return earliest;
        }
        let later = read(zone);
        self.symbols.add(Node::Elapsed { later, earlier: START, plus: 0 })
    }

    /// Starts to track the clock symbolically, with the deadlines of all pending timers and sleeps.
    pub(super) fn start_zone(&mut self) {
        let mut zone = Zone::new(self.now);
        for ((due, number), timer) in &self.timers.set {
            let event = match timer {
                Timer::Wake(it) => Event::Step(self.goroutines[*it as usize].number),
                _ => Event::Timer(*number),
            };
            zone.pending.insert(event, Zone::new(*due).present);
        }
        (self.symbols.zone, self.symbols.horizon) = (Some(Box::new(zone)), Some(Horizon::new()));
    }

    /// Returns the least value of a duration that may be a symbol.
    pub(super) fn shortest(&self, duration: Word) -> Word {
        self.symbols.bounds(duration).map_or(0, |it| it.0)
    }

    /// Records that `event` cannot happen until `duration` after the moment that goroutine `me` has reached.
    pub(super) fn delay(&mut self, event: Event, me: u32, duration: Word) {
        let Some(zone) = &self.symbols.zone else { return };
        let base = zone.moment_of(self.goroutines[me as usize].number);
        let mut moment: Moment = base.later_by(self.shortest(duration));
        if let Some(Node::Elapsed { later, earlier, plus }) = self.symbols.node(duration) {
            moment.follow(&zone.readings[later], plus.saturating_add(base.0[earlier]));
        } else {
            for (word, node) in self.symbols.subexpressions(duration) {
                self.symbols.loose |= matches!(node, Node::Elapsed { .. });
                if let Node::Draw { slept, .. } = &mut self.symbols.nodes[index_of(word)] {
                    *slept = true;
                }
            }
        }
        self.symbols.zone.iter_mut().for_each(|it| _ = it.pending.insert(event, moment.clone()));
    }

    /// Advances the clock to an event. If it has a period, it is due again that much later.
    pub(super) fn reach(&mut self, event: Event, period: Option<u64>) {
        if let Some(zone) = &mut self.symbols.zone
            && let (Some(moment), Some(period)) = (zone.reach(event), period)
        {
            zone.pending.insert(event, moment.later_by(period as Word));
        }
    }
}
