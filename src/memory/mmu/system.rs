//! Operating system calls on address spaces: create, switch, map, unmap, protect, share, fork and exit, and
//! TLB invalidation.
use distlab_sim::Invalid;

use super::access::NoObserver;
use super::entry::{Entry, EntryView, NONE, flag};
use super::error::Error;
use super::machine::{MAX_SPACES, Machine};
use super::pages::{Backing, PageId};
use super::space::{Region, Rights, Space, SpaceId};
use super::table::{EntryId, Leaf, TableId, Tables};

/// A half-open range of virtual pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The first page.
    pub first: u64,
    /// The page just past the end of the range.
    pub end: u64,
}

/// The attributes of a new mapping.
#[derive(Clone, Copy, Debug)]
pub struct Mapping {
    /// The access permissions.
    pub rights: Rights,
    /// `true` if the TLB entries are global, and so valid in all address spaces.
    pub global: bool,
    /// `true` if the pages stay shared when the address space is forked.
    pub shared: bool,
    /// The source of the pages' contents.
    pub backing: Backing,
    /// The level of the leaf entries, which determines the page size.
    pub level: usize,
}

impl Mapping {
    fn flags(&self, last: usize) -> u16 {
        let of = |given, flag| if given { flag } else { 0 };
        let huge = of(self.level < last, flag::HUGE);
        self.rights.flags() | of(self.global, flag::GLOBAL) | of(self.shared, flag::SHARED) | huge
    }
}

/// Maximum number of pages that one call maps or shares, so that a mistyped length cannot exhaust the real
/// memory.
const MAX_PAGES_PER_CALL: u64 = 1 << 24;

/// Maximum number of bytes that the simulator uses for the page tables and pages of one machine.
pub(super) const MAX_SIMULATOR_BYTES: usize = 750_000_000;

/// The bytes that a machine may take for each of those, with its frames and the spare capacity of its arrays.
const SIMULATOR_OVERHEAD: usize = 4;

fn check_page_count(range: Range, level: usize, machine: &Machine) -> Result<(), Error> {
    let pages = (range.end - range.first) >> machine.tables.shift(level);
    if pages > MAX_PAGES_PER_CALL {
        return Err(Invalid::new("length", format!("{pages} pages"), "at most 2^24 pages at once").into());
    }
    Ok(())
}

impl Machine {
    /// Returns the address space of a process, or an error if it does not exist or has exited.
    pub(super) fn alive(&self, space: SpaceId) -> Result<&Space, Error> {
        self.spaces.get(space as usize).filter(|it| it.alive).ok_or(Error::NoProcess(space))
    }

    /// Fails if the simulator's own memory for page tables and pages would exceed its limit after growing by
    /// `more` bytes.
    #[inline]
    pub(super) fn check_size(&self, more: usize) -> Result<(), Error> {
        if self.simulator_bytes() + more > self.max_bytes {
            let what = "memory for simulated page tables (at most 750 MB, and a quarter of the free memory)";
            return Err(Error::OutOfMemory { what });
        }
        Ok(())
    }

    #[inline]
    fn simulator_bytes(&self) -> usize {
        self.tables.simulator_bytes() + self.pages.simulator_bytes()
    }

    /// Returns an upper bound of the bytes that a clone takes for page tables, pages and frames.
    pub fn copied_bytes(&self) -> usize {
        SIMULATOR_OVERHEAD * self.simulator_bytes()
    }

    /// Limits its growth to so many `free` bytes of the simulator's own memory.
    pub fn limit_growth(&mut self, free: usize) {
        self.max_bytes =
            MAX_SIMULATOR_BYTES.min(self.simulator_bytes().saturating_add(free) / SIMULATOR_OVERHEAD);
    }

    /// Creates a process with an empty address space, and returns its identifier.
    pub fn add_space(&mut self) -> Result<SpaceId, Invalid> {
        let id = self.spaces.len() as u32;
        if id >= MAX_SPACES {
            return Err(Invalid::new("processes", id + 1, "at most 65,536 in total"));
        }
        if self.check_size(0).is_err() {
            return Err(Invalid::new(
                "processes",
                id + 1,
                "as many as fit into 750 MB of simulated page tables",
            ));
        }
        let root = self.tables.add(id, 0, 0, NONE);
        self.spaces.push(Space { root, regions: Default::default(), alive: true });
        Ok(id)
    }

    /// Performs a context switch to `space`. Untagged TLBs are flushed, except for their global entries.
    pub fn switch(&mut self, space: SpaceId) -> Result<(), Error> {
        self.alive(space)?;
        if space == self.current {
            return Ok(());
        }
        self.current = space;
        self.counters.context_switches += 1;
        if !self.tagged && (self.dtlb.is_some() || self.walk_cache.is_some()) {
            self.counters.flushes += 1;
            self.invalidate_all(true);
        }
        Ok(())
    }

    /// Flushes all TLBs and the walk cache, optionally keeping global entries. Returns the number of TLB
    /// entries dropped.
    pub fn invalidate_all(&mut self, keep_global: bool) -> u64 {
        let dropped =
            self.invalidate_if(|machine, entry_id| !(keep_global && machine.get(entry_id).has(flag::GLOBAL)));
        if let Some(cache) = &mut self.walk_cache {
            cache.flush_space(&mut self.tables, None);
        }
        dropped
    }

    /// Drops the non-global entries of one process from all TLBs and the walk cache. Returns the number of
    /// TLB entries dropped.
    pub fn invalidate_space(&mut self, space: SpaceId) -> Result<u64, Error> {
        self.alive(space)?;
        Ok(self.flush_space(space))
    }

    fn flush_space(&mut self, space: SpaceId) -> u64 {
        let dropped = self.invalidate_if(|it, entry_id| {
            it.owner(entry_id).0 == space && !it.get(entry_id).has(flag::GLOBAL)
        });
        if let Some(cache) = &mut self.walk_cache {
            cache.flush_space(&mut self.tables, Some(space));
        }
        dropped
    }

    fn invalidate_if(&mut self, matches: impl Fn(&Tables, EntryId) -> bool) -> u64 {
        let tlbs = [&mut self.itlb, &mut self.dtlb, &mut self.second].into_iter().flatten();
        tlbs.map(|it| it.invalidate_if(&mut self.tables, &matches)).sum()
    }

    /// Drops the entries for one page from all TLBs and the walk cache. Returns the number of TLB entries
    /// dropped.
    pub fn invalidate_page(&mut self, space: SpaceId, page: u64) -> Result<u64, Error> {
        let root = self.alive(space)?.root;
        let own = self.tables.find_leaf(root, page);
        let tlbs = [&mut self.itlb, &mut self.dtlb, &mut self.second].into_iter().flatten();
        let dropped = tlbs.map(|it| it.invalidate_page(&mut self.tables, own, page)).sum();
        if let Some(cache) = &mut self.walk_cache {
            let mut table = self.tables.deepest(root, page);
            while self.tables.parent(table) != NONE {
                let entry_id = self.tables.parent(table);
                cache.invalidate(&mut self.tables, entry_id);
                table = self.tables.table_of(entry_id);
            }
        }
        Ok(dropped)
    }

    /// Returns `true` if any page in `range` is mapped or belongs to a region.
    fn occupied(&self, space: SpaceId, range: Range) -> bool {
        let space = &self.spaces[space as usize];
        space.overlaps(range.first, range.end) || !self.leaves(space.root, range).is_empty()
    }

    fn check_unoccupied(&self, space: SpaceId, range: Range) -> Result<(), Error> {
        if self.occupied(space, range) {
            let address = format!("{:#x}", self.geometry.address(range.first));
            return Err(Invalid::new("address", address, "an address where nothing is mapped yet").into());
        }
        Ok(())
    }

    /// Returns the leaf entries under `table` that map pages in `range`, in address order.
    fn leaves(&self, table: TableId, range: Range) -> Vec<EntryId> {
        let mut found = Vec::new();
        self.collect_leaves(table, range, &mut found);
        found
    }

    fn collect_leaves(&self, table: TableId, range: Range, found: &mut Vec<EntryId>) {
        for entry_id in self.tables.used(table) {
            let (_, first) = self.tables.owner(entry_id);
            let size = 1_u64 << self.tables.shift(self.tables.level(entry_id));
            if first >= range.end || first + size <= range.first {
                continue;
            }
            let entry = self.tables.get(entry_id);
            if entry.page != NONE {
                found.push(entry_id);
            } else {
                self.collect_leaves(entry.target, range, found);
            }
        }
    }

    /// Maps the pages in `range` and makes them resident. They get consecutive frames starting at `frame`, or
    /// any frames if it is `None`.
    pub fn map(
        &mut self,
        space: SpaceId,
        range: Range,
        mapping: Mapping,
        frame: Option<u32>,
    ) -> Result<(), Error> {
        self.alive(space)?;
        self.check_page_fits(mapping.level)?;
        self.check_aligned(range, mapping.level)?;
        check_page_count(range, mapping.level, self)?;
        self.check_unoccupied(space, range)?;
        let step = 1 << self.tables.shift(mapping.level);
        let mut frame = frame;
        for page in (range.first..range.end).step_by(step as usize) {
            self.map_one(space, page, mapping, frame)?;
            frame = frame.map(|it| it.saturating_add(step));
        }
        Ok(())
    }

    fn map_one(
        &mut self,
        space: SpaceId,
        page: u64,
        mapping: Mapping,
        frame: Option<u32>,
    ) -> Result<(), Error> {
        self.check_size(0)?;
        let level = mapping.level;
        self.begin_reference(space, page)?;
        let id = self.pages.add(mapping.backing, self.geometry.shift(level));
        let frame = match frame {
            Some(requested) => self.take_frame(id, requested)?,
            None => self.frame_for(id, &mut 0.0, &mut NoObserver)?,
        };
        let entry_id = self.create_path(space, page, level)?;
        self.pages.at(id).frame = frame;
        let flags = mapping.flags(self.last) | flag::PRESENT;
        self.tables.set(entry_id, Entry { target: frame, page: id, flags, ..Entry::EMPTY });
        self.pages.attach(id, entry_id);
        self.end_reference(&mut 0.0)
    }

    fn take_frame(&mut self, id: PageId, requested: u32) -> Result<u32, Error> {
        let size = self.pages.get(id).frames();
        if requested.is_multiple_of(size) && self.frames.take(id, requested, size) {
            return Ok(requested);
        }
        let allowed = "a free frame (for a huge page: the first of an aligned run of free frames)";
        Err(Invalid::new("frame", requested, allowed).into())
    }

    /// Returns the entry for `page` at `level`, creating any missing tables above it.
    fn create_path(&mut self, space: SpaceId, page: u64, level: usize) -> Result<EntryId, Error> {
        let mut table = self.spaces[space as usize].root;
        for above in 0..level {
            let entry_id = self.tables.make(table, self.tables.index(above, page));
            let entry = self.tables.get(entry_id);
            table = if entry.is_empty() {
                self.add_child_table(space, page, above, entry_id)
            } else {
                entry.target
            };
        }
        Ok(self.tables.make(table, self.tables.index(level, page)))
    }

    /// Returns the leaf entry that maps `page`, if there is one.
    pub(super) fn leaf(&self, space: SpaceId, page: u64) -> Option<EntryId> {
        self.tables.find_leaf(self.spaces[space as usize].root, page).map(|it| it.entry_id)
    }

    /// Returns the decoded leaf entry that maps `page` and its level, or `None` if the page has no entry.
    pub fn entry(&self, space: SpaceId, page: u64) -> Result<Option<(EntryView, usize)>, Error> {
        self.alive(space)?;
        let leaf = self.leaf(space, page);
        Ok(leaf.map(|it| (EntryView::of(self.tables.get(it), true), self.tables.level(it))))
    }

    /// Checks that physical memory can hold a page whose entry is at `level`.
    pub(super) fn check_page_fits(&self, level: usize) -> Result<(), Invalid> {
        match self.frames.limit() {
            Some(frames) if frames >> self.geometry.shift(level) == 0 => {
                let allowed = "room for at least one page of page_size, counted in the smallest pages";
                Err(Invalid::new("frames", frames, allowed))
            }
            _ => Ok(()),
        }
    }

    fn check_aligned(&self, range: Range, level: usize) -> Result<(), Error> {
        let mask = (1_u64 << self.tables.shift(level)) - 1;
        if range.first & mask != 0 {
            let address = format!("{:#x}", self.geometry.address(range.first));
            return Err(Invalid::new("address", address, "the beginning of a (huge) page").into());
        }
        if range.end & mask != 0 || range.end <= range.first {
            let allowed = "one or more whole pages, up to the end of the address space";
            return Err(Invalid::new("length", range.end.saturating_sub(range.first), allowed).into());
        }
        Ok(())
    }

    /// Reserves a region for demand paging: each page is loaded on its first access.
    pub fn reserve(&mut self, space: SpaceId, range: Range, mapping: Mapping) -> Result<(), Error> {
        self.alive(space)?;
        self.check_page_fits(mapping.level)?;
        self.check_aligned(range, mapping.level)?;
        self.check_unoccupied(space, range)?;
        let flags = mapping.flags(self.last);
        let level = mapping.level as u8;
        let region = Region { end: range.end, flags, backing: mapping.backing, level };
        self.spaces[space as usize].regions.insert(range.first, region);
        Ok(())
    }

    /// Returns the first page of the lowest free range that can hold `count` pages of the size mapped at
    /// `level`. The search starts at one quarter of the address space.
    pub fn gap(&self, space: SpaceId, count: u64, level: usize) -> Result<u64, Error> {
        let space = self.alive(space)?;
        let total = 1_u64 << self.geometry.page_number_bits();
        let size = 1_u64 << self.tables.shift(level);
        let pages = count.checked_mul(size).filter(|it| *it <= total);
        let pages = pages
            .ok_or_else(|| Invalid::new("length", count, "a length that fits into the address space"))?;
        let mut first = (total / 4).next_multiple_of(size);
        while first + pages <= total {
            let range = Range { first, end: first + pages };
            let region = space.regions.range(..range.end).next_back().filter(|(_, it)| it.end > first);
            let leaf = self.leaves(space.root, range).last().map(|it| {
                let (_, page) = self.tables.owner(*it);
                page + (1 << self.tables.shift(self.tables.level(*it)))
            });
            match region.map(|(_, it)| it.end).max(leaf) {
                Some(end) => first = end.next_multiple_of(size),
                None => return Ok(first),
            }
        }
        Err(Invalid::new("length", count, "a length that fits between the existing regions").into())
    }

    /// Removes the regions and pages in `range`, and frees the page tables that become empty.
    pub fn unmap(&mut self, space: SpaceId, range: Range) -> Result<(), Error> {
        self.alive(space)?;
        self.check_mapped_range(space, range)?;
        let space_at = &mut self.spaces[space as usize];
        space_at.cut(range.first);
        space_at.cut(range.end);
        for first in space_at.within(range.first, range.end) {
            space_at.regions.remove(&first);
        }
        let root = space_at.root;
        self.unmap_below(root, range);
        Ok(())
    }

    /// Checks that `range` contains a mapping or region, and that its ends do not split a huge page.
    fn check_mapped_range(&self, space: SpaceId, range: Range) -> Result<(), Error> {
        self.check_aligned(range, self.last)?;
        let refuse = |allowed| {
            let address = format!("{:#x}", self.geometry.address(range.first));
            Err(Invalid::new("address", address, allowed).into())
        };
        if !self.occupied(space, range) {
            return refuse("an address where something is mapped");
        }
        let space = &self.spaces[space as usize];
        for edge in [range.first, range.end] {
            let region = space.region(edge).map(|it| usize::from(it.level));
            let leaf = self.leaves(space.root, Range { first: edge, end: edge + 1 });
            let leaf = leaf.first().map(|it| self.tables.level(*it));
            for level in region.into_iter().chain(leaf) {
                if edge & ((1 << self.tables.shift(level)) - 1) != 0 {
                    return refuse("a range that does not split a huge page");
                }
            }
        }
        Ok(())
    }

    fn unmap_below(&mut self, table: TableId, range: Range) {
        for entry_id in self.tables.used(table) {
            let (_, first) = self.tables.owner(entry_id);
            let size = 1_u64 << self.tables.shift(self.tables.level(entry_id));
            if first >= range.end || first + size <= range.first {
                continue;
            }
            let entry = self.tables.get(entry_id);
            if entry.page != NONE {
                self.remove_leaf(entry_id);
                continue;
            }
            self.unmap_below(entry.target, range);
            if self.tables.vacant(entry.target) {
                if let Some(cache) = &mut self.walk_cache {
                    cache.invalidate(&mut self.tables, entry_id);
                }
                self.tables.release(entry.target);
                self.tables.set(entry_id, Entry::EMPTY);
            }
        }
    }

    fn remove_leaf(&mut self, entry_id: EntryId) {
        let entry = self.tables.get(entry_id);
        let (_, first) = self.tables.owner(entry_id);
        self.invalidate(Leaf { entry_id, level: self.tables.level(entry_id) as u32 }, first);
        self.leave_shared_page(entry.page, entry_id);
        if !self.pages.detach(entry.page, entry_id) {
            let page = *self.pages.get(entry.page);
            if page.resident() {
                self.frames.release(entry.page, page.frame, page.frames());
            } else {
                self.frames.remove_from_policy(entry.page);
            }
            if page.slot != NONE {
                self.swap.release(page.slot, page.frames());
            }
        }
        self.tables.set(entry_id, Entry::EMPTY);
    }

    /// Changes the permissions of the pages in `range`.
    pub fn protect(&mut self, space: SpaceId, range: Range, rights: Rights) -> Result<(), Error> {
        self.alive(space)?;
        self.check_mapped_range(space, range)?;
        let space_at = &mut self.spaces[space as usize];
        space_at.cut(range.first);
        space_at.cut(range.end);
        for (_, region) in space_at.regions.range_mut(range.first..range.end) {
            region.flags = region.flags & !Rights::FLAGS | rights.flags();
        }
        let root = space_at.root;
        for entry_id in self.leaves(root, range) {
            let mut entry = self.tables.get(entry_id);
            entry.flags = entry.flags & !(Rights::FLAGS | flag::COPY_ON_WRITE) | rights.flags();
            if rights.writable && self.pages.shared(entry.page) && !entry.has(flag::SHARED) {
                entry.flags = entry.flags & !flag::WRITABLE | flag::COPY_ON_WRITE;
            }
            *self.tables.at(entry_id) = entry;
            let (_, first) = self.tables.owner(entry_id);
            self.invalidate(Leaf { entry_id, level: self.tables.level(entry_id) as u32 }, first);
        }
        Ok(())
    }

    /// Maps a range of pages of one process into another, as shared memory. `to` gives the target process and
    /// its first page.
    pub fn share(
        &mut self,
        from: (SpaceId, Range),
        to: (SpaceId, u64),
        rights: Option<Rights>,
    ) -> Result<(), Error> {
        let ((source, range), (target, first)) = (from, to);
        self.alive(source)?;
        self.alive(target)?;
        self.check_aligned(range, self.last)?;
        check_page_count(range, self.last, self)?;
        let end = first.checked_add(range.end - range.first);
        let end = end.filter(|it| *it <= 1 << self.geometry.page_number_bits());
        let end = end.ok_or_else(|| {
            Invalid::new("at", first, "an address at which all pages fit into the address space")
        })?;
        self.check_unoccupied(target, Range { first, end })?;
        // Validate all pages before changing anything.
        for page in range.first..range.end {
            self.can_share(source, page)?;
        }
        for (page, target_page) in (range.first..range.end).zip(first..) {
            let entry_id = self.entry_for(source, page)?;
            self.tables.at(entry_id).flags |= flag::SHARED;
            let entry = self.tables.get(entry_id);
            let flags = rights.map_or(entry.flags, |it| entry.flags & !Rights::FLAGS | it.flags());
            let flags = flags & !(flag::ACCESSED | flag::DIRTY);
            let other = self.create_path(target, target_page, self.last)?;
            self.tables.set(other, Entry { flags, ways: [0; 3], ..entry });
            self.pages.attach(entry.page, other);
        }
        Ok(())
    }

    fn can_share(&self, space: SpaceId, page: u64) -> Result<(), Error> {
        let refuse = |allowed| {
            let address = format!("{:#x}", self.geometry.address(page));
            Err(Invalid::new("address", address, allowed).into())
        };
        match self.leaf(space, page) {
            Some(entry_id) if self.tables.get(entry_id).has(flag::HUGE) => refuse("pages that are not huge"),
            Some(entry_id) if self.tables.get(entry_id).has(flag::COPY_ON_WRITE) => {
                refuse("pages that are not copy-on-write after a fork; write to them first")
            }
            Some(_) => Ok(()),
            None => match self.spaces[space as usize].region(page) {
                Some(region) if usize::from(region.level) < self.last => refuse("pages that are not huge"),
                None if self.demand.is_none() => refuse("an address where something is mapped"),
                _ => Ok(()),
            },
        }
    }

    /// Returns the entry of a base page, creating a non-present entry if the page was never accessed.
    fn entry_for(&mut self, space: SpaceId, page: u64) -> Result<EntryId, Error> {
        if let Some(entry_id) = self.leaf(space, page) {
            return Ok(entry_id);
        }
        let all = flag::WRITABLE | flag::USER | flag::EXECUTABLE;
        let region = self.spaces[space as usize].region(page);
        let (flags, backing) =
            region.map_or((all, self.demand.unwrap_or(Backing::Zero)), |it| (it.flags, it.backing));
        self.check_size(0)?;
        let entry_id = self.create_path(space, page, self.last)?;
        let id = self.pages.add(backing, 0);
        self.tables.set(entry_id, Entry { page: id, flags, ..Entry::EMPTY });
        self.pages.attach(id, entry_id);
        Ok(entry_id)
    }

    /// Copies an address space and returns the child. Private writable pages become copy-on-write in both
    /// processes.
    pub fn fork(&mut self, parent: SpaceId) -> Result<SpaceId, Error> {
        let regions = self.alive(parent)?.regions.clone();
        self.check_size(self.tables.bytes_of_copy(self.spaces[parent as usize].root))?;
        let child = self.add_space()?;
        self.spaces[child as usize].regions = regions;
        let (from, to) = (self.spaces[parent as usize].root, self.spaces[child as usize].root);
        self.fork_tables(from, to, child);
        let flushed = self.invalidate_if(|it, entry_id| {
            it.owner(entry_id).0 == parent && !it.get(entry_id).has(flag::GLOBAL)
        });
        self.counters.shootdowns += flushed;
        Ok(child)
    }

    fn fork_tables(&mut self, from: TableId, to: TableId, child: SpaceId) {
        for entry_id in self.tables.used(from) {
            let (_, first) = self.tables.owner(entry_id);
            let level = self.tables.level(entry_id);
            let other = self.tables.make(to, self.tables.index(level, first));
            let mut entry = self.tables.get(entry_id);
            if entry.page == NONE {
                let below = self.add_child_table(child, first, level, other);
                self.fork_tables(entry.target, below, child);
                continue;
            }
            if entry.has(flag::WRITABLE) && entry.flags & (flag::SHARED | flag::GLOBAL) == 0 {
                entry.flags = entry.flags & !flag::WRITABLE | flag::COPY_ON_WRITE;
                *self.tables.at(entry_id) = entry;
            }
            let flags = entry.flags & !(flag::ACCESSED | flag::DIRTY);
            self.tables.set(other, Entry { flags, ways: [0; 3], ..entry });
            self.pages.attach(entry.page, other);
        }
    }

    /// Ends a process, and frees its pages, page tables and TLB entries.
    pub fn exit(&mut self, space: SpaceId) -> Result<(), Error> {
        let root = self.alive(space)?.root;
        let all = Range { first: 0, end: 1 << self.geometry.page_number_bits() };
        self.unmap_below(root, all);
        self.flush_space(space);
        self.tables.release(root);
        let space = &mut self.spaces[space as usize];
        space.alive = false;
        space.regions.clear();
        Ok(())
    }
}
