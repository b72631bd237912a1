//! The simulated machine, with its configuration, counters and latencies.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, Purpose, Rng};

use super::access::{AccessResult, Outcome};
use super::error::{Denial, Error};
use super::fast_path::Misses;
use super::frames::Frames;
use super::geometry::{AddressDecoder, Geometry, MAX_LEVELS};
use super::nested::{Nested, NestedConfig};
use super::pages::{Backing, Pages};
use super::space::{Space, SpaceId};
use super::swap::{Service, Swap, check_duration};
use super::table::Tables;
use super::tlb::{Tlb, TlbConfig};
use super::walk_cache::{WalkCache, WalkCacheConfig};
use crate::paging::{self, Kind};

/// The latencies of a machine, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Times {
    /// Time of a lookup in a first-level TLB.
    pub tlb: f64,
    /// Time of a lookup in the second-level TLB.
    pub second_tlb: f64,
    /// Time of a lookup in the page walk cache.
    pub walk_cache: f64,
    /// Time of a memory access, for data or for a page table entry.
    pub memory: f64,
    /// Time to read a page from a device on a major fault.
    pub fault: Service,
    /// Time to write an evicted dirty page to a device.
    pub write_back: Service,
    /// Time to handle a minor page fault, which needs no device.
    pub minor_fault: f64,
    /// Time of a context switch.
    pub context_switch: f64,
    /// Time that each frame after the first adds to the read or the write-back of a huge page.
    #[serde(default)]
    pub transfer: f64,
}

impl Times {
    /// Returns the time that a page of `size` frames takes longer than a base page, and adds it to `sum`. It
    /// is rounded for the same reason as in [`Service::draw`].
    pub(super) fn further_transfer(&self, size: u32, sum: &mut u64) -> f64 {
        let ns = (f64::from(size - 1) * self.transfer).round();
        *sum = sum.saturating_add(ns as u64);
        ns
    }
}

/// Maximum number of address spaces, including those of processes that have exited.
pub(super) const MAX_SPACES: u32 = 1 << 16;

/// The configuration of a [`Machine`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The layout of virtual addresses and page tables.
    pub geometry: Geometry,
    /// The initial number of address spaces.
    pub processes: u32,
    /// The number of frames. `None` means unlimited.
    pub frames: Option<u32>,
    /// The name of the page replacement policy.
    pub policy: String,
    /// Options of the replacement policy. Their seed is ignored in favor of [`seed`](Self::seed).
    pub policy_options: paging::Options,
    /// The sizes and policies of the TLBs.
    pub tlb: TlbConfig,
    /// The sizes and policies of the page walk caches.
    pub walk_cache: WalkCacheConfig,
    /// The capacity of the swap device in pages. `None` means unlimited.
    pub swap_slots: Option<u32>,
    /// The backing of pages that are created on demand at unmapped addresses. With `None`, an access to such
    /// an address faults.
    pub demand: Option<Backing>,
    /// The size in bytes of the pages that are created on demand.
    pub page_bytes: u64,
    /// The host's configuration, if the machine is a guest with nested paging.
    pub nested: Option<NestedConfig>,
    /// The latencies of TLB lookups, memory accesses, page faults and context switches.
    pub times: Times,
    /// The seed for random policies and random service times.
    pub seed: u64,
}

impl Config {
    fn policy_kind(&self) -> Result<Kind, Invalid> {
        Kind::named(&self.policy).filter(|kind| *kind != Kind::Opt).ok_or_else(|| {
            let allowed = "fifo, lifo, lru, mru, clock, lfu, random, arc, 2q, s3-fifo, sieve, nru, \
                           enhanced-second-chance or aging (opt would need the future)";
            Invalid::new("policy", &self.policy, allowed)
        })
    }

    fn check(&self) -> Result<(), Invalid> {
        self.geometry.check()?;
        self.policy_options.check()?;
        if !(1..=MAX_SPACES).contains(&self.processes) {
            let allowed = "from 1 to 65,536";
            return Err(Invalid::new("processes", self.processes, allowed));
        }
        if self.frames.is_some_and(|it| !(1..=1 << 28).contains(&it)) {
            return Err(Invalid::new("frames", self.frames.unwrap_or(0), "from 1 to 2^28"));
        }
        self.tlb.check(&self.geometry)?;
        self.walk_cache.check(&self.geometry)?;
        if let Some(nested) = &self.nested {
            nested.check(&self.geometry, self.frames)?;
        }
        let times = &self.times;
        check_duration("t", times.tlb)?;
        check_duration("second_tlb_time", times.second_tlb)?;
        check_duration("walk_cache_time", times.walk_cache)?;
        check_duration("m", times.memory)?;
        check_duration("minor_fault", times.minor_fault)?;
        check_duration("context_switch", times.context_switch)?;
        check_duration("transfer_rate", times.transfer)?;
        times.fault.check("S")?;
        times.write_back.check("write_back")
    }
}

/// The event counters of a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Total number of accesses, including `writes` and instruction `fetches`.
    pub accesses: u64,
    #[allow(missing_docs)]
    pub writes: u64,
    #[allow(missing_docs)]
    pub fetches: u64,
    /// Hits in the instruction TLB. The following fields count its misses, and the hits and misses of the
    /// data (or unified) TLB and the second-level TLB.
    pub itlb_hits: u64,
    #[allow(missing_docs)]
    pub itlb_misses: u64,
    #[allow(missing_docs)]
    pub dtlb_hits: u64,
    #[allow(missing_docs)]
    pub dtlb_misses: u64,
    #[allow(missing_docs)]
    pub second_tlb_hits: u64,
    #[allow(missing_docs)]
    pub second_tlb_misses: u64,
    /// Number of page walks. `walk_references` counts the entries that they read, including the host's.
    pub walks: u64,
    #[allow(missing_docs)]
    pub walk_references: u64,
    /// The part of `walk_references` that read the host's tables.
    pub host_references: u64,
    /// Number of walks that started below the root.
    pub walk_cache_hits: u64,
    #[allow(missing_docs)]
    pub walk_cache_misses: u64,
    /// Number of page faults that did not read from a device. `major_faults` counts those that did.
    pub minor_faults: u64,
    #[allow(missing_docs)]
    pub major_faults: u64,
    /// Number of copy-on-write faults that copied the page. `reuses` counts those where the page was no
    /// longer shared.
    pub copies: u64,
    #[allow(missing_docs)]
    pub reuses: u64,
    /// Number of evicted pages: the sum of `clean_drops` and `dirty_write_backs`, unless a custom policy
    /// writes back pages that stay resident.
    pub evictions: u64,
    #[allow(missing_docs)]
    pub clean_drops: u64,
    #[allow(missing_docs)]
    pub dirty_write_backs: u64,
    /// Number of accesses denied by page permissions or for a non-canonical address. `unmapped_faults` counts
    /// those to unmapped addresses.
    pub protection_faults: u64,
    #[allow(missing_docs)]
    pub unmapped_faults: u64,
    /// Number of TLB entries invalidated because their page was evicted or their mapping changed.
    pub shootdowns: u64,
    /// Number of context switches. `flushes` counts those that flushed the TLBs.
    pub context_switches: u64,
    #[allow(missing_docs)]
    pub flushes: u64,
    /// Sum of the randomly drawn page fault service times, and of the further transfers of huge pages, in
    /// nanoseconds. `write_back_ns` is the same for write-backs.
    pub fault_ns: u64,
    #[allow(missing_docs)]
    pub write_back_ns: u64,
}

impl Counters {
    /// Returns the number of accesses that were not denied.
    pub fn completed(&self) -> u64 {
        self.accesses - self.protection_faults - self.unmapped_faults
    }

    /// Returns the increase of each counter since the snapshot `before`.
    pub fn since(&self, before: &Self) -> Self {
        Self {
            accesses: self.accesses - before.accesses,
            writes: self.writes - before.writes,
            fetches: self.fetches - before.fetches,
            itlb_hits: self.itlb_hits - before.itlb_hits,
            itlb_misses: self.itlb_misses - before.itlb_misses,
            dtlb_hits: self.dtlb_hits - before.dtlb_hits,
            dtlb_misses: self.dtlb_misses - before.dtlb_misses,
            second_tlb_hits: self.second_tlb_hits - before.second_tlb_hits,
            second_tlb_misses: self.second_tlb_misses - before.second_tlb_misses,
            walks: self.walks - before.walks,
            walk_references: self.walk_references - before.walk_references,
            host_references: self.host_references - before.host_references,
            walk_cache_hits: self.walk_cache_hits - before.walk_cache_hits,
            walk_cache_misses: self.walk_cache_misses - before.walk_cache_misses,
            minor_faults: self.minor_faults - before.minor_faults,
            major_faults: self.major_faults - before.major_faults,
            copies: self.copies - before.copies,
            reuses: self.reuses - before.reuses,
            evictions: self.evictions - before.evictions,
            clean_drops: self.clean_drops - before.clean_drops,
            dirty_write_backs: self.dirty_write_backs - before.dirty_write_backs,
            protection_faults: self.protection_faults - before.protection_faults,
            unmapped_faults: self.unmapped_faults - before.unmapped_faults,
            shootdowns: self.shootdowns - before.shootdowns,
            context_switches: self.context_switches - before.context_switches,
            flushes: self.flushes - before.flushes,
            fault_ns: self.fault_ns - before.fault_ns,
            write_back_ns: self.write_back_ns - before.write_back_ns,
        }
    }

    /// Returns the total time of all counted events, in nanoseconds.
    pub fn time_ns(&self, times: &Times) -> f64 {
        let count = |count: u64, ns: f64| count as f64 * ns;
        let first = self.itlb_hits + self.itlb_misses + self.dtlb_hits + self.dtlb_misses;
        count(first, times.tlb)
            + count(self.second_tlb_hits + self.second_tlb_misses, times.second_tlb)
            + count(self.walk_cache_hits + self.walk_cache_misses, times.walk_cache)
            + count(self.walk_references, times.memory)
            + count(self.completed(), times.memory)
            + count(self.minor_faults, times.minor_fault)
            + times.fault.total(self.major_faults, self.fault_ns)
            + times.write_back.total(self.dirty_write_backs, self.write_back_ns)
            + count(self.context_switches, times.context_switch)
    }
}

/// The latency of each stage of an access, in nanoseconds. It is 0 for components that the machine does not
/// have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Latencies {
    tlb: f64,
    second_tlb: f64,
    walk_cache: f64,
    memory: f64,
    minor_fault: f64,
}

impl Latencies {
    /// Returns the latency of an access in nanoseconds.
    #[inline]
    pub fn of(&self, done: &AccessResult) -> f64 {
        let part = |counts: bool, ns: f64| if counts { ns } else { 0.0 };
        part(done.denial != Some(Denial::NonCanonical), self.tlb)
            + part(done.second, self.second_tlb)
            + part(done.walked, self.walk_cache)
            + f64::from(done.references) * self.memory
            + part(done.denial.is_none(), self.memory)
            + part(done.outcome == Outcome::MinorFault, self.minor_fault)
            + done.device_ns
    }

    /// Like [`of`](Self::of), for an access that was not denied.
    #[inline]
    pub fn of_fast(&self, outcome: Outcome, references: u32, device_ns: f64) -> f64 {
        let second = outcome != Outcome::TlbHit;
        let walked = outcome > Outcome::SecondTlbHit;
        self.of(&AccessResult { outcome, second, walked, references, device_ns, ..AccessResult::new() })
    }
}

/// A simulated machine: an MMU, physical memory, a swap device and the address spaces of its processes.
#[derive(Clone, Debug)]
pub struct Machine {
    pub(super) geometry: Geometry,
    pub(super) last: usize,
    pub(super) decoder: AddressDecoder,
    pub(super) tables: Tables,
    pub(super) pages: Pages,
    pub(super) frames: Frames,
    pub(super) swap: Swap,
    pub(super) spaces: Vec<Space>,
    pub(super) current: SpaceId,
    /// The first-level instruction TLB. `None` if instructions share `dtlb`.
    pub(super) itlb: Option<Tlb>,
    pub(super) dtlb: Option<Tlb>,
    pub(super) second: Option<Tlb>,
    pub(super) tagged: bool,
    pub(super) walk_cache: Option<WalkCache>,
    pub(super) nested: Option<Nested>,
    pub(super) demand: Option<Backing>,
    /// The level of the entries of pages that are created on demand.
    pub(super) demand_level: usize,
    pub(super) has_evicted: bool,
    pub(super) times: Times,
    pub(super) counters: Counters,
    /// Misses on the fast path of the current replay that are not yet in `counters`.
    pub(super) fast_misses: Misses,
    pub(super) rng: Rng,
    pub(super) repeats: Repeats,
    /// The number of accesses and mapped pages so far, if the machine has custom policies.
    pub(super) custom_time: Option<i64>,
    /// The most bytes that the simulator may use for page tables and pages.
    pub(super) max_bytes: usize,
}

/// The effect of consecutive accesses to the same page on the state of a replacement policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repeats {
    /// Repeated accesses have no effect.
    Idle,
    /// Only the first hit has an effect.
    IdleAfterHit,
    /// Every access has an effect.
    Count,
}

impl Repeats {
    fn of(kind: Kind) -> Self {
        match kind {
            Kind::Fifo | Kind::Lifo | Kind::Lru | Kind::Mru | Kind::Random | Kind::TwoQ => Self::Idle,
            Kind::Clock | Kind::Sieve | Kind::Arc => Self::IdleAfterHit,
            Kind::Lfu | Kind::S3Fifo | Kind::Opt => Self::Count,
            // These policies time their clock interrupts by counting accesses.
            Kind::Nru | Kind::EnhancedSecondChance | Kind::Aging => Self::Count,
        }
    }
}

impl Machine {
    /// Creates a machine with empty memory, TLBs and page tables.
    pub fn new(config: &Config) -> Result<Self, Invalid> {
        config.check()?;
        let geometry = config.geometry.clone();
        let tlb =
            |arrays: &[_], slot| (!arrays.is_empty()).then(|| Tlb::new(arrays, &geometry, config.seed, slot));
        let cache = WalkCache::new(&config.walk_cache, config.seed);
        let kind = config.policy_kind()?;
        let options = paging::Options { seed: config.seed, ..config.policy_options };
        let end = config.nested.as_ref().map_or(u64::MAX, NestedConfig::pages_for_frames);
        let mut machine = Self {
            last: geometry.levels() - 1,
            decoder: AddressDecoder::new(&geometry),
            tables: Tables::new(&geometry),
            pages: Pages::default(),
            max_bytes: super::system::MAX_SIMULATOR_BYTES,
            frames: Frames::new(config.frames, kind, options, end)?,
            swap: Swap::new(config.swap_slots),
            spaces: Vec::new(),
            current: 0,
            itlb: tlb(&config.tlb.instruction, 0),
            dtlb: tlb(&config.tlb.data, 1),
            second: tlb(&config.tlb.second, 2),
            tagged: config.tlb.tagged,
            walk_cache: cache.exists().then_some(cache),
            nested: config.nested.as_ref().map(|it| Nested::new(it, &geometry, config.seed)),
            demand: config.demand,
            demand_level: geometry.level_of(config.page_bytes)?,
            has_evicted: false,
            times: config.times.clone(),
            counters: Counters::default(),
            fast_misses: Misses::default(),
            rng: Rng::stream(config.seed, Purpose::Memory, 2, 0),
            repeats: if config.frames.is_some() { Repeats::of(kind) } else { Repeats::Idle },
            custom_time: None,
            geometry,
        };
        machine.check_page_fits(machine.demand_level)?;
        for _ in 0..config.processes {
            machine.add_space()?;
        }
        Ok(machine)
    }

    /// Returns the address layout.
    pub fn geometry(&self) -> &Geometry {
        &self.geometry
    }

    /// Returns the configured latencies.
    pub fn times(&self) -> &Times {
        &self.times
    }

    pub(super) fn latencies(&self) -> Latencies {
        let part = |exists: bool, ns: f64| if exists { ns } else { 0.0 };
        Latencies {
            tlb: part(self.dtlb.is_some(), self.times.tlb),
            second_tlb: part(self.second.is_some(), self.times.second_tlb),
            walk_cache: part(self.walk_cache.is_some(), self.times.walk_cache),
            memory: self.times.memory,
            minor_fault: self.times.minor_fault,
        }
    }

    /// Returns the event counters.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Resets the counters to zero. Memory, TLBs and caches keep their contents.
    pub fn reset_counters(&mut self) {
        self.counters = Counters::default();
    }

    /// Returns the running process.
    pub fn current(&self) -> SpaceId {
        self.current
    }

    /// Returns the processes that have not exited.
    pub fn processes(&self) -> Vec<SpaceId> {
        (0..).zip(&self.spaces).filter(|(_, it)| it.alive).map(|(id, _)| id).collect()
    }

    /// Returns the current use of tables, frames, swap slots and TLB entries.
    pub fn usage(&self) -> Usage {
        let held = |tlb: &Option<Tlb>| tlb.as_ref().map_or(0, Tlb::len) as u64;
        Usage {
            table_bytes: self.tables.bytes(),
            host_table_bytes: self.nested.as_ref().map_or(0, Nested::table_bytes),
            tables: self.tables.counts()[..=self.last].to_vec(),
            frames_used: self.frames.free.used().into(),
            swap_used: self.swap.used(),
            itlb_entries: held(&self.itlb),
            dtlb_entries: held(&self.dtlb),
            second_tlb_entries: held(&self.second),
            walk_cache_level_hits: self.walk_cache.as_ref().map_or_else(Vec::new, |it| it.hits().to_vec()),
        }
    }

    /// Returns the number of page tables of one process at each level, and their total size in bytes.
    pub fn tables_of(&self, space: SpaceId) -> Result<(Vec<u64>, u64), Error> {
        let mut counts = [0; MAX_LEVELS];
        self.tables.tree(self.alive(space)?.root, &mut counts);
        let counts = counts[..=self.last].to_vec();
        let bytes = counts.iter().enumerate().map(|(level, it)| it * self.geometry.table_bytes(level)).sum();
        Ok((counts, bytes))
    }
}

/// A snapshot of a machine's resource use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Usage {
    /// Total size of all page tables in bytes.
    pub table_bytes: u64,
    /// Total size of the host's page tables in bytes, with nested paging.
    pub host_table_bytes: u64,
    /// Number of page tables at each level.
    pub tables: Vec<u64>,
    /// Number of frames in use, including those of huge pages.
    pub frames_used: u64,
    /// Number of swap slots in use.
    pub swap_used: u64,
    /// Number of valid entries in the instruction TLB. The next two fields are the same for the other TLBs.
    pub itlb_entries: u64,
    #[allow(missing_docs)]
    pub dtlb_entries: u64,
    #[allow(missing_docs)]
    pub second_tlb_entries: u64,
    /// Number of hits in the walk cache of each level, starting with the root.
    pub walk_cache_level_hits: Vec<u64>,
}
