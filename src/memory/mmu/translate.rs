//! Translation of a single address, with a record of every step for inspection.
use distlab_data::Serialize;

use super::access::{AccessResult, Kind, Observer, Outcome, Request, Step, Victim};
use super::entry::EntryView;
use super::error::{Denial, Error};
use super::machine::Machine;
use super::space::SpaceId;
use super::table::TableId;

/// The result of one TLB lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TlbLookup {
    /// The name of the TLB: `itlb`, `dtlb`, `tlb` (a unified first level) or `second`.
    pub tlb: &'static str,
    /// `true` if the lookup was a hit.
    pub hit: bool,
}

/// A walk cache hit, which lets a page walk skip the upper levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct WalkCacheHit {
    /// The level at which the walk starts.
    pub level: usize,
    /// The table at which the walk starts.
    pub table: TableId,
}

/// The full record of one access.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Translation {
    /// The virtual address.
    pub virtual_address: u64,
    /// The physical address, or `None` if the access was denied.
    pub physical_address: Option<u64>,
    /// With nested paging, the guest-physical address, which the host translates to `physical_address`.
    pub guest_address: Option<u64>,
    /// The process that made the access.
    pub process: SpaceId,
    /// Read, write or instruction fetch.
    pub kind: Kind,
    /// The outcome of the access.
    pub outcome: Outcome,
    /// The reason why the access was denied, if it was.
    pub denial: Option<Denial>,
    /// The virtual page number, or `None` if the address is not canonical.
    pub page: Option<u64>,
    /// The offset in bytes within the page, which may be a huge page.
    pub offset: u64,
    /// The size of the page in bytes.
    pub page_bytes: u64,
    /// The table index at each level, down to the level of the leaf entry.
    pub indices: Vec<u32>,
    /// The frame that holds the page (the first frame, for a huge page), or `None` if the access was denied.
    pub frame: Option<u32>,
    /// The leaf entry after the access.
    pub entry: Option<EntryView>,
    /// The TLB lookups, in order.
    pub tlbs: Vec<TlbLookup>,
    /// The walk cache hit, or `None` if the cache missed or there was no walk.
    pub walk_cache: Option<WalkCacheHit>,
    /// The entries that the page walk read.
    pub steps: Vec<Step>,
    /// Number of entries read, including the host's.
    pub references: u32,
    /// The pages that were evicted.
    pub victims: Vec<Victim>,
    /// For a copy-on-write fault, `true` if the page was copied and `false` if it was no longer shared.
    /// `None` for any other access.
    pub copied: Option<bool>,
    /// The latency of the access in nanoseconds.
    pub time_ns: f64,
    /// The part of `time_ns` that was spent waiting for devices.
    pub device_ns: f64,
}

/// An observer that records all events.
#[derive(Default)]
struct Recorder {
    tlbs: Vec<TlbLookup>,
    walk_cache: Option<WalkCacheHit>,
    steps: Vec<Step>,
    victims: Vec<Victim>,
    copied: Option<bool>,
}

impl Observer for Recorder {
    const ON: bool = true;

    fn tlb(&mut self, tlb: &'static str, hit: bool) {
        self.tlbs.push(TlbLookup { tlb, hit });
    }

    fn cached(&mut self, level: usize, table: TableId) {
        self.walk_cache = Some(WalkCacheHit { level, table });
    }

    fn step(&mut self, step: Step) {
        self.steps.push(step);
    }

    fn victim(&mut self, victim: Victim) {
        self.victims.push(victim);
    }

    fn copied(&mut self, copied: bool) {
        self.copied = Some(copied);
    }
}

impl Machine {
    /// Executes one access and returns its full record. If `space` is not running, a context switch happens
    /// first.
    pub fn translate(
        &mut self,
        space: SpaceId,
        address: u64,
        kind: Kind,
        supervisor: bool,
    ) -> Result<Translation, Error> {
        self.alive(space)?;
        let page = self.decoder.page_number(address);
        if page.is_none() && !self.geometry.fits(address) {
            // The address is too wide: produce the same error as a replay would.
            self.access_address((space, address), kind, supervisor, &mut AccessResult::new())?;
        }
        self.switch(space)?;
        let mut recorder = Recorder::default();
        let mut done = AccessResult::new();
        match page {
            Some(page) => self.access(Request { space, page, kind, supervisor }, &mut done, &mut recorder)?,
            None => self.deny_address(kind, &mut done),
        }
        let leaf = page.and_then(|page| self.leaf(space, page));
        // A hit on a global entry may come from another process, with a different page size.
        let level = match done.denial {
            None => done.leaf.level as usize,
            Some(_) => leaf.map_or(self.last, |it| self.tables.level(it)),
        };
        let page_bytes = self.geometry.span_bytes(level);
        let offset = address & (page_bytes - 1);
        let physical = |frame: u32| (u64::from(frame) << self.geometry.page_bits) + offset;
        let own = done.denial.is_none().then(|| physical(done.frame));
        let guest_address = own.filter(|_| self.nested.is_some());
        let below = (1 << self.geometry.page_bits) - 1;
        let physical_address = match (&mut self.nested, own) {
            (Some(host), Some(own)) => {
                let frame = u64::from(host.peek(own >> self.geometry.page_bits));
                Some((frame << self.geometry.page_bits) + (own & below))
            }
            _ => own,
        };
        let indices =
            page.map_or_else(Vec::new, |page| (0..=level).map(|it| self.geometry.index(it, page)).collect());
        Ok(Translation {
            virtual_address: address,
            physical_address,
            guest_address,
            process: space,
            kind,
            outcome: done.outcome,
            denial: done.denial,
            page,
            offset,
            page_bytes,
            indices,
            frame: done.denial.is_none().then_some(done.frame),
            entry: leaf.map(|it| EntryView::of(self.tables.get(it), true)),
            tlbs: recorder.tlbs,
            walk_cache: recorder.walk_cache,
            steps: recorder.steps,
            references: done.references,
            victims: recorder.victims,
            copied: recorder.copied,
            time_ns: self.latencies().of(&done),
            device_ns: done.device_ns,
        })
    }
}
