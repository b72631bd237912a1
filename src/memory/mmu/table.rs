//! The page tables of all address spaces, stored in one arena. Tables are created on first use, and the size
//! that they would have on real hardware is tracked separately.
//!
//! A cache of [`Hint`]s, which map page numbers to positions in the arena, finds the entry of a base page
//! without a walk. It halves the time that simulating an access takes on the sample trace.
use prefetch_index::prefetch_index;

use super::entry::{Entry, NONE, flag};
use super::geometry::{Geometry, MAX_LEVELS};

/// log2 of the number of entries in a chunk. Tables are allocated in chunks on demand, so that a table with
/// 2^20 entries takes memory only for the parts in use.
const CHUNK_BITS: u8 = 6;
const CHUNK: usize = 1 << CHUNK_BITS;

/// The identifier of a page table.
pub type TableId = u32;

/// The index of an entry in the arena. It stays valid until the entry's table is released.
pub type EntryId = u32;

#[derive(Clone, Debug)]
struct Table {
    /// Start of the table's chunks in `directory`.
    first: u32,
    /// Number of non-empty entries.
    used: u32,
    level: u8,
    process: u32,
    /// The first virtual page that the table covers.
    page: u64,
    /// The entry that points to this table, or [`NONE`] for a root.
    parent: EntryId,
}

/// A leaf entry, which maps a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// The entry's index in the arena.
    pub entry_id: EntryId,
    /// The level of the entry's table.
    pub level: u32,
}

/// Initial size of the hint cache. It grows with the number of chunks, up to `MAX_HINTS`.
const MIN_HINTS: usize = 1 << 9;
const MAX_HINTS: usize = 1 << 16;

/// The cached location of a chunk of a last-level table. Hints only speed up the simulator; the simulated
/// machine does not see them.
#[derive(Clone, Copy, Debug)]
struct Hint {
    /// The chunk's first page number, without the bits that index within the chunk.
    group: u64,
    space: u32,
    /// The first entry of the chunk.
    first: EntryId,
}

/// The position of a chunk within its table.
#[derive(Clone, Copy, Debug)]
struct Chunk {
    table: TableId,
    /// Index of the chunk within the table.
    number: u32,
    /// The entry that points to the table.
    parent: EntryId,
}

/// The layout of one level: the shift and mask that extract its index from a page number, and the number of
/// chunks per table.
#[derive(Clone, Copy, Debug, Default)]
struct LevelLayout {
    shift: u8,
    mask: u32,
    chunks: u32,
}

/// The page tables of all address spaces.
#[derive(Clone, Debug)]
pub struct Tables {
    layouts: [LevelLayout; MAX_LEVELS],
    sizes: [u64; MAX_LEVELS],
    tables: Vec<Table>,
    /// The chunks of each table, with [`NONE`] for those that are not allocated.
    directory: Vec<u32>,
    chunks: Vec<Chunk>,
    entries: Vec<Entry>,
    /// Released tables by level, available for reuse, like the chunks in `free_chunks`.
    free_tables: [Vec<TableId>; MAX_LEVELS],
    free_chunks: Vec<u32>,
    /// Number of tables in use at each level.
    counts: [u64; MAX_LEVELS],
    last: usize,
    /// Number of low page number bits that index within a last-level chunk.
    chunk_bits: u8,
    hints: Vec<Hint>,
}

const NO_HINT: Hint = Hint { group: u64::MAX, space: NONE, first: NONE };

impl Tables {
    /// Creates an arena without tables.
    pub fn new(geometry: &Geometry) -> Self {
        let mut layouts = [LevelLayout::default(); MAX_LEVELS];
        let mut sizes = [0; MAX_LEVELS];
        for level in 0..geometry.levels() {
            let bits = geometry.bits[level];
            let chunks = 1 << bits.saturating_sub(CHUNK_BITS);
            layouts[level] = LevelLayout { shift: geometry.shift(level), mask: (1 << bits) - 1, chunks };
            sizes[level] = geometry.table_bytes(level);
        }
        Self {
            layouts,
            sizes,
            tables: Vec::new(),
            directory: Vec::new(),
            chunks: Vec::new(),
            entries: Vec::new(),
            free_tables: Default::default(),
            free_chunks: Vec::new(),
            counts: [0; MAX_LEVELS],
            last: geometry.levels() - 1,
            chunk_bits: geometry.bits[geometry.levels() - 1].min(CHUNK_BITS),
            hints: vec![NO_HINT; MIN_HINTS],
        }
    }

    /// Creates a table at `level` that covers the pages starting at `page`. The caller must point the entry
    /// `parent` to it.
    pub fn add(&mut self, process: u32, level: usize, page: u64, parent: EntryId) -> TableId {
        self.counts[level] += 1;
        if let Some(id) = self.free_tables[level].pop() {
            let table = &mut self.tables[id as usize];
            (table.process, table.page, table.parent) = (process, page, parent);
            return id;
        }
        let first = self.directory.len() as u32;
        self.directory.resize(self.directory.len() + self.layouts[level].chunks as usize, NONE);
        self.tables.push(Table { first, used: 0, level: level as u8, process, page, parent });
        self.tables.len() as u32 - 1
    }

    /// Returns the size in bytes of the simulator's own storage for the allocated chunks and their directory.
    pub(super) fn simulator_bytes(&self) -> usize {
        (self.chunks.len() - self.free_chunks.len()) * CHUNK * size_of::<Entry>()
            + size_of_val(&self.directory[..])
    }

    /// Returns the bytes of simulator memory that a copy of a table and of all tables below it would need.
    pub(super) fn bytes_of_copy(&self, id: TableId) -> usize {
        let used = self.used(id);
        let chunks = used.chunk_by(|a, b| a >> CHUNK_BITS == b >> CHUNK_BITS).count();
        let directory = self.layouts[self.table_level(id)].chunks as usize * size_of::<u32>();
        let below = used.iter().map(|entry_id| self.get(*entry_id)).filter(|entry| entry.page == NONE);
        chunks * CHUNK * size_of::<Entry>()
            + directory
            + below.map(|it| self.bytes_of_copy(it.target)).sum::<usize>()
    }

    /// Frees a table. All its entries must be empty.
    pub fn release(&mut self, id: TableId) {
        let table = &self.tables[id as usize];
        assert_eq!(table.used, 0, "a released table must be empty");
        let level = usize::from(table.level);
        self.counts[level] -= 1;
        self.free_tables[level].push(id);
        let first = table.first as usize;
        for at in first..first + self.layouts[level].chunks as usize {
            let chunk = std::mem::replace(&mut self.directory[at], NONE);
            if chunk != NONE {
                self.free_chunks.push(chunk);
                self.remove_hint(level, chunk);
            }
        }
    }

    /// Removes the hint for a chunk that is being freed.
    fn remove_hint(&mut self, level: usize, chunk: u32) {
        if level == self.last {
            let (space, page) = self.owner(chunk << CHUNK_BITS);
            let at = self.hint(space, page >> self.chunk_bits);
            if self.hints[at].first == chunk << CHUNK_BITS {
                self.hints[at] = NO_HINT;
            }
        }
    }

    /// Returns the index of a chunk's slot in the hint cache.
    fn hint(&self, space: u32, group: u64) -> usize {
        hint(&self.hints, space, group)
    }

    /// Returns the leaf entry that maps `page` in `space`, whether the page is present or not.
    #[inline]
    pub fn leaf(&mut self, space: u32, root: TableId, page: u64) -> Option<Leaf> {
        let entry_id = find(&self.hints, self.chunk_bits, space, page);
        if entry_id == NONE {
            return self.find_and_add_hint(space, root, page);
        }
        let known = self.entries[entry_id as usize].page != NONE;
        known.then_some(Leaf { entry_id, level: self.last as u32 })
    }

    /// Returns the number of consecutive pages whose last-level entries are contiguous in the arena (one
    /// chunk). Within a chunk, the low bits of an entry's identifier equal those of its page number.
    pub fn neighbours(&self) -> usize {
        1 << self.chunk_bits
    }

    /// Borrows the parts of the arena that the fast path needs.
    #[inline]
    pub fn view(&mut self) -> TablesView<'_> {
        let Self { layouts, hints, chunks, entries, chunk_bits, .. } = self;
        TablesView { entries, hints, chunks, layouts, chunk_bits: *chunk_bits }
    }

    /// Prefetches an entry into the CPU cache.
    #[inline]
    pub fn prefetch(&self, entry_id: EntryId) {
        prefetch_index(&self.entries, entry_id as usize);
    }

    /// Returns all entries, indexed by [`EntryId`].
    #[inline]
    pub fn entries(&mut self) -> &mut [Entry] {
        &mut self.entries
    }

    #[inline(never)]
    fn find_and_add_hint(&mut self, space: u32, root: TableId, page: u64) -> Option<Leaf> {
        let group = page >> self.chunk_bits;
        let leaf = self.find_leaf(root, page)?;
        if leaf.level as usize == self.last {
            let first = leaf.entry_id >> CHUNK_BITS << CHUNK_BITS;
            let at = self.hint(space, group);
            self.hints[at] = Hint { group, space, first };
        }
        Some(leaf)
    }

    /// Like [`leaf`](Self::leaf), but walks from the root without using the hints.
    pub fn find_leaf(&self, root: TableId, page: u64) -> Option<Leaf> {
        let mut table = root;
        for level in 0..=self.last {
            let entry_id = self.find_entry_id(table, self.index(level, page))?;
            let entry = self.get(entry_id);
            if entry.is_empty() {
                return None;
            }
            if entry.page != NONE {
                return Some(Leaf { entry_id, level: level as u32 });
            }
            table = entry.target;
        }
        None
    }

    /// Returns the deepest existing table on the path to `page`.
    pub fn deepest(&self, root: TableId, page: u64) -> TableId {
        let mut table = root;
        for level in 0..self.last {
            let entry =
                self.find_entry_id(table, self.index(level, page)).map_or(Entry::EMPTY, |it| self.get(it));
            if entry.is_empty() || entry.page != NONE {
                break;
            }
            table = entry.target;
        }
        table
    }

    /// Returns the entry that points to a table, or [`NONE`] for a root.
    #[inline]
    pub fn parent(&self, id: TableId) -> EntryId {
        self.tables[id as usize].parent
    }

    /// Returns the table that contains an entry.
    #[inline]
    pub fn table_of(&self, entry_id: EntryId) -> TableId {
        self.chunks[(entry_id >> CHUNK_BITS) as usize].table
    }

    /// Returns the level of a table.
    #[inline]
    pub fn table_level(&self, id: TableId) -> usize {
        usize::from(self.tables[id as usize].level)
    }

    /// Returns the index of `page` in a table at `level`.
    #[inline]
    pub fn index(&self, level: usize, page: u64) -> u32 {
        let layout = self.layouts[level];
        (page >> layout.shift) as u32 & layout.mask
    }

    /// Returns log2 of the number of base pages that an entry at `level` covers.
    #[inline]
    pub fn shift(&self, level: usize) -> u8 {
        self.layouts[level].shift
    }

    /// Returns the identifier of entry `index` of a table, or `None` if its chunk is not allocated.
    #[inline]
    pub fn find_entry_id(&self, id: TableId, index: u32) -> Option<EntryId> {
        let chunk = self.directory[(self.tables[id as usize].first + (index >> CHUNK_BITS)) as usize];
        (chunk != NONE).then(|| (chunk << CHUNK_BITS) + (index & (CHUNK as u32 - 1)))
    }

    /// Returns the identifier of entry `index` of a table, allocating its chunk if necessary.
    pub fn make(&mut self, id: TableId, index: u32) -> EntryId {
        if let Some(entry_id) = self.find_entry_id(id, index) {
            return entry_id;
        }
        let number = index >> CHUNK_BITS;
        let chunk = self.free_chunks.pop().unwrap_or_else(|| {
            self.chunks.push(Chunk { table: NONE, number: 0, parent: NONE });
            self.entries.resize(self.entries.len() + CHUNK, Entry::EMPTY);
            self.chunks.len() as u32 - 1
        });
        if self.chunks.len() > self.hints.len() && self.hints.len() < MAX_HINTS {
            self.hints = vec![NO_HINT; 2 * self.hints.len()];
        }
        self.chunks[chunk as usize] = Chunk { table: id, number, parent: self.tables[id as usize].parent };
        self.directory[(self.tables[id as usize].first + number) as usize] = chunk;
        (chunk << CHUNK_BITS) + (index & (CHUNK as u32 - 1))
    }

    /// Returns a copy of an entry.
    #[inline]
    pub fn get(&self, entry_id: EntryId) -> Entry {
        self.entries[entry_id as usize]
    }

    /// Returns an entry for modification. It must be non-empty and stay so; otherwise use [`set`](Self::set).
    #[inline]
    pub fn at(&mut self, entry_id: EntryId) -> &mut Entry {
        &mut self.entries[entry_id as usize]
    }

    /// Overwrites an entry, and updates its table's count of non-empty entries.
    pub fn set(&mut self, entry_id: EntryId, entry: Entry) {
        let before = std::mem::replace(&mut self.entries[entry_id as usize], entry);
        let table = &mut self.tables[self.chunks[(entry_id >> CHUNK_BITS) as usize].table as usize];
        table.used = table.used + u32::from(!entry.is_empty()) - u32::from(!before.is_empty());
    }

    /// Returns the address space of an entry, and the first page that the entry covers.
    #[inline]
    pub fn owner(&self, entry_id: EntryId) -> (u32, u64) {
        let chunk = self.chunks[(entry_id >> CHUNK_BITS) as usize];
        let table = &self.tables[chunk.table as usize];
        let index = u64::from((chunk.number << CHUNK_BITS) + (entry_id & (CHUNK as u32 - 1)));
        (table.process, table.page + (index << self.layouts[usize::from(table.level)].shift))
    }

    /// Returns the level of the table that contains an entry.
    pub fn level(&self, entry_id: EntryId) -> usize {
        usize::from(self.tables[self.chunks[(entry_id >> CHUNK_BITS) as usize].table as usize].level)
    }

    /// Returns the non-empty entries of a table, in index order.
    pub fn used(&self, id: TableId) -> Vec<EntryId> {
        let table = &self.tables[id as usize];
        let chunks = self.layouts[usize::from(table.level)].chunks;
        let found = self.directory[table.first as usize..(table.first + chunks) as usize].iter();
        let entry_ids =
            found.filter(|it| **it != NONE).flat_map(|it| (it << CHUNK_BITS)..(it + 1) << CHUNK_BITS);
        entry_ids.filter(|it| !self.get(*it).is_empty()).collect()
    }

    /// Returns `true` if all entries of a table are empty.
    pub fn vacant(&self, id: TableId) -> bool {
        self.tables[id as usize].used == 0
    }

    /// Returns the number of table identifiers allocated so far, including released ones.
    pub fn allocated(&self) -> usize {
        self.tables.len()
    }

    /// Returns the number of tables in use at each level.
    pub fn counts(&self) -> &[u64] {
        &self.counts
    }

    /// Returns the total size in bytes that the tables would have on real hardware.
    pub fn bytes(&self) -> u64 {
        self.counts.iter().zip(self.sizes).map(|(count, size)| count * size).sum()
    }

    /// Adds `root` and all tables below it to `counts`, by level.
    pub fn tree(&self, root: TableId, counts: &mut [u64; MAX_LEVELS]) {
        let level = usize::from(self.tables[root as usize].level);
        counts[level] += 1;
        for entry_id in self.used(root) {
            let entry = self.get(entry_id);
            if entry.page == NONE && entry.has(flag::PRESENT) && !entry.has(flag::HUGE) {
                self.tree(entry.target, counts);
            }
        }
    }
}

/// Returns the index of a chunk's slot in the hint cache.
#[inline]
fn hint(hints: &[Hint], space: u32, group: u64) -> usize {
    // Mix in higher bits, because programs place their segments at aligned addresses.
    (group as usize ^ (group >> 9) as usize ^ (space as usize).wrapping_mul(0x9e5)) & (hints.len() - 1)
}

/// Returns the entry of a base page if the hint cache has its chunk, and [`NONE`] otherwise.
#[inline]
fn find(hints: &[Hint], chunk_bits: u8, space: u32, page: u64) -> EntryId {
    let group = page >> chunk_bits;
    let found = hints[hint(hints, space, group)];
    let entry_id = found.first.wrapping_add(page as u32 & ((1 << chunk_bits) - 1));
    if found.group == group && found.space == space { entry_id } else { NONE }
}

/// The fast path's view of the tables: the entries and the hint cache.
pub struct TablesView<'a> {
    /// All entries, indexed by [`EntryId`].
    pub entries: &'a mut [Entry],
    hints: &'a [Hint],
    chunks: &'a [Chunk],
    layouts: &'a [LevelLayout],
    chunk_bits: u8,
}

impl TablesView<'_> {
    /// Returns the entry of a base page if the hint cache has its chunk, and [`NONE`] otherwise.
    #[inline]
    pub fn find(&self, space: u32, page: u64) -> EntryId {
        find(self.hints, self.chunk_bits, space, page)
    }

    /// Prefetches an entry into the CPU cache.
    #[inline]
    pub fn prefetch(&self, entry_id: EntryId) {
        prefetch_index(&*self.entries, entry_id as usize);
    }

    /// Returns the entry that points to the table containing `entry_id`.
    #[inline]
    pub fn above(&self, entry_id: EntryId) -> EntryId {
        self.chunks[(entry_id >> CHUNK_BITS) as usize].parent
    }

    /// Returns log2 of the number of base pages that an entry at `level` covers, like [`Tables::shift`].
    #[inline]
    pub fn shift(&self, level: usize) -> u8 {
        self.layouts[level].shift
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_can_be_found_and_traced_back_to_their_page() {
        let geometry = Geometry::new(vec![3, 9], 12, 24).unwrap();
        let mut tables = Tables::new(&geometry);
        let root = tables.add(0, 0, 0, NONE);
        let below = tables.add(7, 1, 5 << 9, NONE);
        assert_eq!(tables.find_entry_id(below, 300), None);
        let entry_id = tables.make(below, 300);
        tables.set(entry_id, Entry { target: 4, page: 9, flags: flag::PRESENT, ways: [0; 3] });
        assert_eq!(
            (tables.find_entry_id(below, 300), tables.owner(entry_id)),
            (Some(entry_id), (7, (5 << 9) + 300))
        );
        let upper = tables.make(root, 5);
        assert_eq!(tables.owner(upper), (0, 5 << 9));
        assert_eq!(
            (tables.used(below), tables.vacant(below), tables.vacant(root)),
            (vec![entry_id], false, true)
        );
        assert_eq!(tables.bytes(), 8 * 4 + 512 * 4);
        tables.set(entry_id, Entry::EMPTY);
        tables.release(below);
        assert_eq!(tables.bytes(), 8 * 4);
        let again = tables.add(1, 1, 0, NONE);
        assert_eq!((again, tables.find_entry_id(again, 300)), (below, None));
    }
}
