//! Execution of one memory access: TLB lookups, the page walk and page fault handling.
//!
//! ```text
//! [access] -> TLB lookup -- hit, permitted -------------------------------------> memory
//!                 | miss, or first write to a copy-on-write page                    ^
//!                 v                                                                 |
//!             [walk] from the root, or from a walk cache hit                        |
//!                 |-- empty entry --> [populate] from a region or on demand --------|
//!                 |-- not present --> [load] into a frame, which may [evict] a page |
//!                 |-- first write --> [copy] ---------------------------------------|
//!                 '-- present, permitted -------------------------------------------'
//! ```
//!
//! A walk that is interrupted by a fault resumes where it stopped, so each level is read once.
use distlab_data::Serialize;

use super::entry::{Entry, EntryView, NONE, flag};
use super::error::{Denial, Error};
use super::frames::Allocation;
use super::machine::Machine;
use super::nested::Nested;
use super::pages::{Backing, PageId};
use super::space::SpaceId;
use super::swap::Service;
use super::table::{EntryId, Leaf, TableId};

/// The kind of a memory access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A data read.
    Read,
    /// A data write.
    Write,
    /// An instruction fetch.
    Fetch,
}

impl Kind {
    /// Converts a trace's numeric code to a kind: 0 is a read, 1 a write and 2 a fetch. Returns `None` for
    /// any other code.
    pub fn of(code: u8) -> Option<Self> {
        [Self::Read, Self::Write, Self::Fetch].get(usize::from(code)).copied()
    }
}

/// The outcome of a memory access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum Outcome {
    /// A hit in the first-level TLB.
    TlbHit = 0,
    /// A hit in the second-level TLB.
    SecondTlbHit = 1,
    /// A TLB miss whose page walk found the page present.
    Walk = 2,
    /// A page fault that did not read the page from a device.
    MinorFault = 3,
    /// A page fault that read the page from a device.
    MajorFault = 4,
    /// The page's permissions do not allow the access, or the address is not canonical.
    ProtectionFault = 5,
    /// The address is not mapped.
    UnmappedFault = 6,
}

/// A request to access a page.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// The address space that makes the access.
    pub space: SpaceId,
    /// The virtual page number.
    pub page: u64,
    /// Read, write or instruction fetch.
    pub kind: Kind,
    /// `true` if the access is made in supervisor (kernel) mode.
    pub supervisor: bool,
}

/// The result of an access. It is filled in through a `&mut`, because copying its small fields right after
/// writing them stalls the CPU.
#[derive(Debug)]
pub struct AccessResult {
    /// The outcome of the access.
    pub outcome: Outcome,
    /// The reason why the access was denied, if it was.
    pub denial: Option<Denial>,
    /// The frame that holds the page (the first frame, for a huge page), or `NONE` if the access was denied.
    pub frame: u32,
    /// The accessed page, or [`NONE`] if the access was denied.
    pub page: PageId,
    /// The leaf entry that maps the page.
    pub leaf: Leaf,
    /// `true` if the access found the page present, so that it is a hit for the replacement policy.
    pub was_present: bool,
    /// `true` if the second-level TLB was looked up.
    pub second: bool,
    /// `true` if the access needed a page walk.
    pub walked: bool,
    /// Number of page table entries that the walk read.
    pub references: u32,
    /// Time spent waiting for devices, in nanoseconds.
    pub device_ns: f64,
}

impl AccessResult {
    /// Returns the initial value, to be filled in by an access.
    pub(super) fn new() -> Self {
        Self {
            outcome: Outcome::TlbHit,
            denial: None,
            frame: NONE,
            page: NONE,
            leaf: Leaf { entry_id: NONE, level: 0 },
            was_present: false,
            second: false,
            walked: false,
            references: 0,
            device_ns: 0.0,
        }
    }
}

/// A page that was evicted to free its frame.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Victim {
    /// The mappings of the page, as `(process, virtual address)`. A shared page has several.
    pub owners: Vec<(SpaceId, u64)>,
    /// The frame that held the page.
    pub frame: u32,
    /// `true` if the page had to be written back.
    pub dirty: bool,
    /// The page's slot on the swap device, if it has one.
    pub swap_slot: Option<u32>,
}

/// One step of a page walk: the entry that was read at one level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The level of the table. The root is level 0.
    pub level: u8,
    /// The table that was read.
    pub table: TableId,
    /// The index of the entry in the table.
    pub index: u32,
    /// The entry at the time it was read.
    pub entry: EntryView,
    /// With nested paging, the number of host page table entries read to locate the entry.
    pub host_references: u32,
}

/// Receives the events of an access. A replay uses [`NoObserver`], which compiles to nothing.
pub trait Observer {
    /// `false` if the observer ignores all events, so that the caller can skip building them.
    const ON: bool;
    /// Called after each TLB lookup.
    fn tlb(&mut self, _name: &'static str, _hit: bool) {}
    /// Called on a walk cache hit, with the table at which the walk starts and its level.
    fn cached(&mut self, _level: usize, _table: TableId) {}
    /// Called for each entry that the walk reads.
    fn step(&mut self, _step: Step) {}
    /// Called when a page is evicted.
    fn victim(&mut self, _victim: Victim) {}
    /// Called on a copy-on-write fault. The argument is `false` if the page was no longer shared and needed
    /// no copy.
    fn copied(&mut self, _copied: bool) {}
}

/// An observer that ignores all events.
pub struct NoObserver;

impl Observer for NoObserver {
    const ON: bool = false;
}

/// The current table and level of a page walk.
#[derive(Clone, Copy)]
struct Cursor {
    level: usize,
    table: TableId,
}

impl Machine {
    /// Executes an access. The machine stays consistent even if this returns an error.
    #[inline]
    pub(super) fn access<W: Observer>(
        &mut self,
        request: Request,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        if self.custom_time.is_some() {
            return self.access_with_custom_policies(request, done, observer);
        }
        self.access_page(request, done, observer)
    }

    /// Executes an access, without the steps that only custom policies need.
    #[inline(always)]
    pub(super) fn access_page<W: Observer>(
        &mut self,
        request: Request,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        debug_assert_eq!(request.space, self.current, "only the current process can access memory");
        let root = self.spaces[request.space as usize].root;
        let own = self.tables.leaf(request.space, root, request.page);
        let room = |host: &Nested| host.has_room_for(self.tables.allocated() + self.last);
        if own.is_none() && !self.nested.as_ref().is_none_or(room) {
            return Err(Error::OutOfMemory { what: "host addresses for page tables" });
        }
        self.count(request.kind);
        match self.lookup_first_level(own, request, observer) {
            Some(leaf) => self.tlb_hit(leaf, own, request, Outcome::TlbHit, done, observer),
            None => self.first_level_miss(own, request, done, observer),
        }
    }

    #[inline]
    fn count(&mut self, kind: Kind) {
        self.counters.accesses += 1;
        self.counters.writes += u64::from(kind == Kind::Write);
        self.counters.fetches += u64::from(kind == Kind::Fetch);
    }

    /// Looks up the page in the first-level TLB. `own` is the page's leaf entry in the requesting address
    /// space, if it has one.
    #[inline]
    fn lookup_first_level<W: Observer>(
        &mut self,
        own: Option<Leaf>,
        request: Request,
        observer: &mut W,
    ) -> Option<Leaf> {
        let fetch = request.kind == Kind::Fetch && self.itlb.is_some();
        let (first, name) = if fetch { (&mut self.itlb, "itlb") } else { (&mut self.dtlb, "dtlb") };
        let found = first.as_mut()?.get(&self.tables, own, request.page);
        let counters = &mut self.counters;
        let (hits, misses) = if fetch {
            (&mut counters.itlb_hits, &mut counters.itlb_misses)
        } else {
            (&mut counters.dtlb_hits, &mut counters.dtlb_misses)
        };
        *(if found.is_some() { hits } else { misses }) += 1;
        if W::ON {
            observer.tlb(if self.itlb.is_none() { "tlb" } else { name }, found.is_some());
        }
        found
    }

    /// Handles a first-level TLB miss. A second-level hit is copied into the first level; otherwise the
    /// tables are walked.
    #[inline]
    fn first_level_miss<W: Observer>(
        &mut self,
        own: Option<Leaf>,
        request: Request,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        let Some(tlb) = &mut self.second else { return self.walk(own, request, done, observer) };
        done.second = true;
        let found = tlb.get(&self.tables, own, request.page);
        if W::ON {
            observer.tlb("second", found.is_some());
        }
        let Some(leaf) = found else {
            self.counters.second_tlb_misses += 1;
            return self.walk(own, request, done, observer);
        };
        self.counters.second_tlb_hits += 1;
        let fetch = request.kind == Kind::Fetch && self.itlb.is_some();
        if let Some(first) = if fetch { &mut self.itlb } else { &mut self.dtlb } {
            let global = self.tables.get(leaf.entry_id).has(flag::GLOBAL);
            first.fill(&mut self.tables, leaf, request.page, global);
        }
        self.tlb_hit(leaf, own, request, Outcome::SecondTlbHit, done, observer)
    }

    /// Handles a TLB hit: checks the permissions and records the use of the page.
    #[inline]
    fn tlb_hit<W: Observer>(
        &mut self,
        leaf: Leaf,
        own: Option<Leaf>,
        request: Request,
        outcome: Outcome,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        let entry = self.tables.get(leaf.entry_id);
        match denied(entry.flags, request) {
            None => {
                self.use_page(request, leaf, entry);
                (done.outcome, done.leaf) = (outcome, leaf);
                (done.frame, done.page, done.was_present) = (entry.target, entry.page, true);
                Ok(())
            }
            // A write to a copy-on-write page: drop the TLB entry, and let the walk make the copy.
            Some(Denial::ReadOnly) if entry.flags & flag::COPY_ON_WRITE != 0 => {
                self.invalidate(leaf, request.page);
                self.walk(own, request, done, observer)
            }
            Some(denial) => {
                self.deny(denial, done);
                Ok(())
            }
        }
    }

    /// Updates the replacement policy and the dirty bit after a TLB hit.
    #[inline]
    fn use_page(&mut self, request: Request, leaf: Leaf, entry: Entry) {
        self.frames.touch(entry.page, entry.target);
        if request.kind == Kind::Write {
            self.mark_dirty(leaf.entry_id, entry.page);
        }
    }

    #[inline]
    fn mark_dirty(&mut self, entry_id: EntryId, page: PageId) {
        let entry = self.tables.at(entry_id);
        if entry.flags & flag::DIRTY == 0 {
            entry.flags |= flag::DIRTY;
            self.pages.at(page).dirty = true;
            self.frames.write(page);
        }
    }

    #[cold]
    fn deny(&mut self, denial: Denial, done: &mut AccessResult) {
        let unmapped = denial == Denial::Unmapped;
        self.counters.unmapped_faults += u64::from(unmapped);
        self.counters.protection_faults += u64::from(!unmapped);
        done.outcome = if unmapped { Outcome::UnmappedFault } else { Outcome::ProtectionFault };
        done.denial = Some(denial);
    }

    /// Counts and denies an access to a non-canonical address, without any lookup.
    pub(super) fn deny_address(&mut self, kind: Kind, done: &mut AccessResult) {
        self.count(kind);
        self.deny(Denial::NonCanonical, done);
    }

    /// Walks the page tables to the leaf entry, and handles a page fault or a copy-on-write fault if
    /// necessary.
    #[inline(never)]
    fn walk<W: Observer>(
        &mut self,
        own: Option<Leaf>,
        request: Request,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        self.counters.walks += 1;
        done.walked = true;
        let descended = self.descend(own, request, &mut done.references, observer);
        self.counters.walk_references += u64::from(done.references);
        let (entry_id, level) = match descended {
            Ok(it) => it,
            Err(denial) => {
                self.deny(denial, done);
                return Ok(());
            }
        };
        let entry = self.tables.get(entry_id);
        let copy_on_write = entry.has(flag::COPY_ON_WRITE) && request.kind == Kind::Write;
        let allowed = if copy_on_write { entry.flags | flag::WRITABLE } else { entry.flags };
        if let Some(denial) = denied(allowed, request) {
            self.deny(denial, done);
            return Ok(());
        }
        done.outcome = Outcome::Walk;
        done.leaf = Leaf { entry_id, level: level as u32 };
        done.was_present = entry.has(flag::PRESENT);
        if !entry.has(flag::PRESENT) {
            self.load(entry_id, done, observer)?;
        } else if !copy_on_write {
            self.frames.touch(entry.page, entry.target);
        }
        if copy_on_write {
            // The instruction TLB may still hold the entry of the shared page.
            self.invalidate(Leaf { entry_id, level: level as u32 }, request.page);
            self.copy(entry_id, level, done, observer)?;
        }
        self.finish(request, entry_id, done);
        Ok(())
    }

    /// Completes a walk: sets the accessed and dirty bits, translates through the host if nested, and fills
    /// the TLBs.
    #[inline]
    fn finish(&mut self, request: Request, entry_id: EntryId, done: &mut AccessResult) {
        let entry = self.tables.at(entry_id);
        entry.flags |= flag::ACCESSED;
        let entry = *entry;
        if request.kind == Kind::Write {
            self.mark_dirty(entry_id, entry.page);
        }
        (done.page, done.frame) = (entry.page, entry.target);
        if let Some(nested) = &mut self.nested {
            let below = (1 << self.tables.shift(done.leaf.level as usize)) - 1;
            let (_, references) = nested.find(u64::from(entry.target) + (request.page & below));
            self.counters.walk_references += u64::from(references);
            self.counters.host_references += u64::from(references);
            done.references += references;
        }
        let leaf = done.leaf;
        let global = entry.has(flag::GLOBAL);
        if let Some(tlb) = &mut self.second {
            tlb.fill(&mut self.tables, leaf, request.page, global);
        }
        let instruction = request.kind == Kind::Fetch && self.itlb.is_some();
        let first = if instruction { &mut self.itlb } else { &mut self.dtlb };
        if let Some(tlb) = first {
            tlb.fill(&mut self.tables, leaf, request.page, global);
        }
    }

    /// Descends from the root, or from a walk cache hit, and returns the page's leaf entry and its level.
    fn descend<W: Observer>(
        &mut self,
        own: Option<Leaf>,
        request: Request,
        references: &mut u32,
        observer: &mut W,
    ) -> Result<(EntryId, usize), Denial> {
        let Request { space, page, .. } = request;
        let mut at = Cursor { level: 0, table: self.spaces[space as usize].root };
        if let Some(cache) = &mut self.walk_cache {
            let deepest = match own {
                Some(leaf) => self.tables.table_of(leaf.entry_id),
                None => self.tables.deepest(at.table, page),
            };
            let found = cache.get(&self.tables, deepest, page);
            self.counters.walk_cache_hits += u64::from(found.is_some());
            self.counters.walk_cache_misses += u64::from(found.is_none());
            if let Some((level, table)) = found {
                at = Cursor { level, table };
                if W::ON {
                    observer.cached(level, table);
                }
            }
        }
        loop {
            let index = self.tables.index(at.level, page);
            *references += 1 + self.host_reads(at, index, observer);
            let entry_id = self.tables.find_entry_id(at.table, index);
            let entry = entry_id.map_or(Entry::EMPTY, |it| self.tables.get(it));
            let leaf = at.level == self.last || entry.has(flag::HUGE);
            if let (true, Some(entry_id)) = (leaf && !entry.is_empty(), entry_id) {
                return Ok((entry_id, at.level));
            }
            let entry_id = match entry_id {
                Some(entry_id) if !entry.is_empty() => entry_id,
                _ => {
                    let (entry_id, leaf) = self.populate(request, at)?;
                    if leaf {
                        return Ok((entry_id, at.level));
                    }
                    entry_id
                }
            };
            if let Some(cache) = &mut self.walk_cache {
                cache.fill(&mut self.tables, at.level, page, entry_id);
            }
            at = Cursor { level: at.level + 1, table: self.tables.get(entry_id).target };
        }
    }

    /// Returns the number of host entries read to locate a guest entry, and reports the step to the observer.
    #[inline]
    fn host_reads<W: Observer>(&mut self, at: Cursor, index: u32, observer: &mut W) -> u32 {
        let Cursor { level, table } = at;
        let mut references = 0;
        if let Some(nested) = &mut self.nested {
            references = nested.find_entry(table, index);
            self.counters.host_references += u64::from(references);
        }
        if W::ON {
            let entry =
                self.tables.find_entry_id(table, index).map_or(Entry::EMPTY, |it| self.tables.get(it));
            let leaf = level == self.last || entry.has(flag::HUGE);
            let entry = EntryView::of(entry, leaf);
            observer.step(Step { level: level as u8, table, index, entry, host_references: references });
        }
        references
    }

    /// Fills an empty entry according to the page's region, or to the machine's demand paging setting.
    /// Returns the entry, and `true` if it is a leaf or `false` if it points to a new table.
    fn populate(&mut self, request: Request, at: Cursor) -> Result<(EntryId, bool), Denial> {
        let Request { space, page, .. } = request;
        let region = self.spaces[space as usize].region(page).copied();
        let (flags, backing, level) = match (region, self.demand) {
            (Some(it), _) => (it.flags, it.backing, usize::from(it.level)),
            (None, Some(backing)) => {
                (flag::WRITABLE | flag::USER | flag::EXECUTABLE, backing, self.level_on_demand(request, at))
            }
            (None, None) => return Err(Denial::Unmapped),
        };
        if let Some(denial) = denied(flags, request) {
            return Err(denial);
        }
        let entry_id = self.tables.make(at.table, self.tables.index(at.level, page));
        if level > at.level {
            self.add_child_table(space, page, at.level, entry_id);
            return Ok((entry_id, false));
        }
        let huge = if level < self.last { flag::HUGE } else { 0 };
        let id = self.pages.add(backing, self.geometry.shift(level));
        self.tables.set(entry_id, Entry { page: id, flags: flags | huge, ..Entry::EMPTY });
        self.pages.attach(id, entry_id);
        Ok((entry_id, true))
    }

    /// Returns the level of a page that is created on demand. As with transparent huge pages, it is a base
    /// page if another mapping lies within the huge one.
    #[inline]
    fn level_on_demand(&self, request: Request, at: Cursor) -> usize {
        if self.demand_level == self.last || at.level > self.demand_level {
            return self.last;
        }
        let size = 1 << self.tables.shift(self.demand_level);
        let first = request.page & !(size - 1);
        let is_taken = self.spaces[request.space as usize].overlaps(first, first + size);
        if is_taken { self.last } else { self.demand_level }
    }

    /// Creates the child table of an empty entry at `level`, and points the entry to it.
    pub(super) fn add_child_table(
        &mut self,
        space: SpaceId,
        page: u64,
        level: usize,
        entry_id: EntryId,
    ) -> TableId {
        let first = page >> self.tables.shift(level) << self.tables.shift(level);
        let target = self.tables.add(space, level + 1, first, entry_id);
        let flags = flag::PRESENT | flag::WRITABLE | flag::USER | flag::EXECUTABLE;
        self.tables.set(entry_id, Entry { target, flags, ..Entry::EMPTY });
        target
    }

    /// Handles a page fault: loads the page into a frame, unless it is shared and already resident.
    #[inline]
    fn load<W: Observer>(
        &mut self,
        entry_id: EntryId,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        self.check_size(0)?;
        let id = self.tables.get(entry_id).page;
        let page = *self.pages.get(id);
        let mut frame = page.frame;
        let mut major = false;
        if page.resident() {
            self.frames.touch(id, frame);
        } else {
            frame = self.frame_for(id, &mut done.device_ns, observer)?;
            self.pages.at(id).frame = frame;
            major = page.is_on_device(self.has_evicted);
        }
        let entry = self.tables.at(entry_id);
        entry.target = frame;
        entry.flags |= flag::PRESENT;
        if major {
            done.outcome = Outcome::MajorFault;
            done.device_ns += self.times.fault.draw(&mut self.rng, &mut self.counters.fault_ns);
            if page.frames() > 1 {
                done.device_ns += self.times.further_transfer(page.frames(), &mut self.counters.fault_ns);
            }
            self.counters.major_faults += 1;
        } else {
            done.outcome = Outcome::MinorFault;
            self.counters.minor_faults += 1;
        }
        Ok(())
    }

    /// Allocates a frame for a non-resident page, evicting another page if necessary. The time of a
    /// write-back is added to `device_ns`.
    pub(super) fn frame_for<W: Observer>(
        &mut self,
        id: PageId,
        device_ns: &mut f64,
        observer: &mut W,
    ) -> Result<u32, Error> {
        if self.frames.has_huge_pages() || self.pages.get(id).frames() > 1 {
            return self.frames_among_huge_pages(id, device_ns, observer);
        }
        match self.frames.allocate(id) {
            Allocation::Free(frame) => Ok(frame),
            Allocation::Evict(victim) => self.evict(id, victim, device_ns, observer),
            Allocation::None => Err(Error::OutOfMemory { what: "frames" }),
        }
    }

    /// Evicts `victim` so that page `id` can use its frame, and returns that frame. Fails, leaving `victim`
    /// resident, if it needs a swap slot and none is free.
    #[inline]
    pub(super) fn evict<W: Observer>(
        &mut self,
        id: PageId,
        victim: PageId,
        device_ns: &mut f64,
        observer: &mut W,
    ) -> Result<u32, Error> {
        let page = *self.pages.get(victim);
        let dirty = page.dirty;
        let mut slot = page.slot;
        if dirty && slot == NONE && page.backing != Backing::File {
            let Some(taken) = self.swap.take(page.frames()) else {
                self.frames.undo(id, victim, page.frame);
                return Err(Error::OutOfMemory { what: "slots on the swap device" });
            };
            slot = taken;
        }
        self.counters.evictions += 1;
        self.has_evicted = true;
        if dirty {
            self.write_back(page.frames(), device_ns);
        } else {
            self.counters.clean_drops += 1;
        }
        let mut owners = Vec::new();
        let (mut entry_id, mut next) = self.pages.first_mapping(victim);
        while entry_id != NONE {
            self.mark_evicted(entry_id, slot);
            if W::ON {
                let (space, first) = self.tables.owner(entry_id);
                owners.push((space, self.geometry.address(first)));
            }
            if next == NONE {
                break;
            }
            (entry_id, next) = self.pages.next_mapping(next);
        }
        let page = self.pages.at(victim);
        let frame = std::mem::replace(&mut page.frame, NONE);
        (page.slot, page.dirty) = (slot, false);
        if W::ON {
            let swap_slot = (slot != NONE).then_some(slot);
            observer.victim(Victim { owners, frame, dirty, swap_slot });
        }
        Ok(frame)
    }

    /// Counts the write-back of a page of `size` frames, and adds its time to `device_ns`.
    #[inline(always)]
    pub(super) fn write_back(&mut self, size: u32, device_ns: &mut f64) {
        self.counters.dirty_write_backs += 1;
        let sum = &mut self.counters.write_back_ns;
        *device_ns += self.times.write_back.draw(&mut self.rng, sum);
        // A write-back without a time happens in the background.
        if size > 1 && self.times.write_back != Service::Constant(0.0) {
            *device_ns += self.times.further_transfer(size, sum);
        }
    }

    /// Marks the entry of an evicted page as not present, and invalidates it in the TLBs.
    #[inline]
    fn mark_evicted(&mut self, entry_id: EntryId, slot: u32) {
        let entry = self.tables.at(entry_id);
        entry.target = slot;
        entry.flags &= !(flag::PRESENT | flag::ACCESSED | flag::DIRTY);
        if entry.ways != [0; 3] {
            let (_, first) = self.tables.owner(entry_id);
            self.invalidate(Leaf { entry_id, level: self.tables.level(entry_id) as u32 }, first);
        }
    }

    /// Handles the first write to a copy-on-write page. The writer gets a private copy, or keeps the page if
    /// it is no longer shared.
    fn copy<W: Observer>(
        &mut self,
        entry_id: EntryId,
        level: usize,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        let entry = self.tables.get(entry_id);
        if done.outcome == Outcome::Walk {
            done.outcome = Outcome::MinorFault;
            self.counters.minor_faults += 1;
        }
        let shared = self.pages.shared(entry.page);
        if W::ON {
            observer.copied(shared);
        }
        let flags = entry.flags & !flag::COPY_ON_WRITE | flag::WRITABLE;
        if !shared {
            self.counters.reuses += 1;
            if done.was_present {
                self.frames.touch(entry.page, entry.target);
            }
            self.tables.at(entry_id).flags = flags;
            return Ok(());
        }
        self.leave_shared_page(entry.page, entry_id);
        let id = self.pages.add(Backing::Zero, self.geometry.shift(level));
        let frame = self.frame_for(id, &mut done.device_ns, observer)?;
        self.counters.copies += 1;
        self.pages.detach(entry.page, entry_id);
        self.pages.attach(id, entry_id);
        self.pages.at(id).frame = frame;
        let flags = flags & !flag::DIRTY | flag::PRESENT;
        *self.tables.at(entry_id) = Entry { target: frame, page: id, flags, ..Entry::EMPTY };
        done.was_present = false;
        Ok(())
    }

    /// Invalidates a leaf entry in all TLBs, and counts the shootdowns.
    pub(super) fn invalidate(&mut self, leaf: Leaf, page: u64) {
        for tlb in [&mut self.itlb, &mut self.dtlb, &mut self.second].into_iter().flatten() {
            self.counters.shootdowns += u64::from(tlb.invalidate(&mut self.tables, leaf, page));
        }
    }
}

/// Returns the reason why an entry with these flags denies the request, or `None` if it permits it.
#[inline]
pub(super) fn denied(flags: u16, request: Request) -> Option<Denial> {
    if !request.supervisor && flags & flag::USER == 0 {
        return Some(Denial::Supervisor);
    }
    match request.kind {
        Kind::Write if flags & flag::WRITABLE == 0 => Some(Denial::ReadOnly),
        Kind::Fetch if flags & flag::EXECUTABLE == 0 => Some(Denial::NotExecutable),
        _ => None,
    }
}
