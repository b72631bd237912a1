//! Decides at which sites a thread stops, and charges virtual time for the work between them.
//!
//! A thread stops at each of its first sites, and then at random intervals that grow, which bounds the cost. The
//! intervals depend only on the seed and the thread, so they stay the same when switches are removed.
use distlab_sim::Time;
use iced_x86::{Decoder, DecoderOptions, MemorySize, Register};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::super::clock::MILLISECOND;
use super::super::spinning::general_registers;
use super::super::tracee::Call;
use super::hash;
use super::trampolines::COUNTDOWN_INSTRUCTIONS;

/// The logarithms of the longest intervals, for sites that do not synchronize and for those that do.
const MAX_LEVELS: [u64; 2] = [17, 14];

/// The virtual time of such sites in nanoseconds.
const COSTS: [Time; 2] = [1, 40];

/// The level from which a thread counts as busy: it is checked for spinning, and its speed is sampled.
const BUSY_LEVEL: u64 = 4;

/// The number of consecutive stops in known states after which a thread counts as spinning.
const SPIN_STOPS: u64 = 4;

/// The number of such stops that rules out a loop which counts in memory at only one of its sites.
const LONG_SPIN_STOPS: u64 = 400;

/// A sample of a thread's speed is valid for this much virtual time.
const SAMPLE_PERIOD: Time = 20 * MILLISECOND;

#[derive(Default)]
pub struct Countdown {
    key: u64,
    /// The values of the two counters.
    pub remaining: [u64; 2],
    intervals: [u64; 2],
    stops: [u64; 2],
    /// The intervals double after this many stops. Four times as many come before the first doubling.
    stops_per_level: u64,
    /// The level to which each counter rises from the start, to reach further into a long thread.
    first_levels: [u64; 2],
    /// The virtual time of the instructions between two sites.
    sampled_cost: Time,
    /// The virtual time until the next sample.
    until_sample: Time,
    recent_states: [u64; 8],
    repeated_states: u64,
}

impl Countdown {
    /// Returns the countdown of a thread whose ancestors have started `older` threads before it.
    pub fn new(seed: u64, key: u64, older: u64) -> Self {
        let pick = |salt, values: [u64; 4]| values[hash([seed, salt]) as usize % 4];
        Self {
            key: hash([seed, key, older]),
            remaining: [1; 2],
            intervals: [1; 2],
            stops_per_level: (pick(0, [12, 16, 32, 64]) * 16 / older.max(16)).max(2),
            first_levels: [pick(1, [0, 0, 0, 4]), 0],
            ..Self::default()
        }
    }

    fn level(&self, counter: usize) -> u64 {
        let doublings = (self.stops[counter] / self.stops_per_level).saturating_sub(3);
        let first = self.first_levels[counter].min(self.stops[counter] / self.stops_per_level);
        (first + doublings).min(MAX_LEVELS[counter])
    }

    pub fn is_busy(&self, counter: usize) -> bool {
        self.level(counter) >= self.first_levels[counter] + BUSY_LEVEL
    }

    /// Starts the next interval of a counter that has reached zero. Returns the virtual time of the last one.
    pub fn restart(&mut self, counter: usize) -> Time {
        let cost = self.intervals[counter] * (COSTS[counter] + self.sampled_cost);
        self.stops[counter] += 1;
        self.until_sample = self.until_sample.saturating_sub(cost);
        if self.until_sample == 0 {
            self.sampled_cost = 0;
        }
        // An expensive loop stops more often, so that timers still fire on time.
        let longest = (1 << self.level(counter)).min(MILLISECOND / self.sampled_cost.max(1));
        self.intervals[counter] = 1 + hash([self.key, counter as u64, self.stops[counter]]) % longest;
        self.remaining[counter] = self.intervals[counter];
        cost
    }

    pub fn needs_sample(&self, counter: usize) -> bool {
        self.until_sample == 0 && self.level(counter) >= self.first_levels[counter] + 2 * BUSY_LEVEL
    }

    /// Records that `instructions` have passed `sites`. Without this, a loop that spends its time in a library would
    /// need hours of real time for one virtual second.
    pub fn record_sample(&mut self, instructions: u64, sites: u64) {
        let per_site = (instructions / sites.max(1)).saturating_sub(COUNTDOWN_INSTRUCTIONS);
        (self.sampled_cost, self.until_sample) = (per_site.next_power_of_two() / 4, SAMPLE_PERIOD);
    }

    /// Records the registers, the top of the stack and an operand at a stop. Returns `true` if they keep repeating.
    pub fn is_spinning(&mut self, stop: &Call, operand: &[u8]) -> bool {
        let mut stack = [0; 1024];
        let _ = stop.read_some(stop.scratch(0), &mut stack);
        let state = xxh3_64_with_seed(operand, xxh3_64_with_seed(&stack, hash(general_registers(stop))));
        if self.recent_states.contains(&state) {
            self.repeated_states += 1;
        } else {
            self.recent_states.rotate_right(1);
            (self.recent_states[0], self.repeated_states) = (state, 0);
        }
        self.repeated_states >= SPIN_STOPS
    }

    pub fn has_spun_long(&self) -> bool {
        self.repeated_states >= LONG_SPIN_STOPS
    }

    pub fn is_at_longest_interval(&self, counter: usize) -> bool {
        self.level(counter) == MAX_LEVELS[counter]
    }
}

/// Returns the address and the value that the next instruction of a thread updates. Writing that back after a switch
/// loses the updates of other threads, as two cores do.
pub fn updated_memory(stop: &Call) -> Option<(u64, Vec<u8>)> {
    let [rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, numbered @ ..] = general_registers(stop);
    let (registers, mut code) = ([[rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi], numbered], [0; 15]);
    stop.read_some(rip, &mut code).ok()?;
    let instruction = Decoder::with_ip(64, &code, rip, DecoderOptions::NONE).decode();
    let address = instruction.virtual_address(0, 0, |register, _, _| match register {
        Register::DS | Register::SS => Some(0),
        _ => registers.as_flattened().get((register as usize).checked_sub(Register::RAX as usize)?).copied(),
    })?;
    let sizes = [MemorySize::UInt8, MemorySize::UInt16, MemorySize::UInt32, MemorySize::UInt64];
    let mut value = vec![0; 1 << sizes.iter().position(|&size| size == instruction.memory_size())?];
    stop.read_some(address, &mut value).ok().map(|_| (address, value))
}
