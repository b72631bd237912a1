//! Page table entries and their flags.
use distlab_data::Serialize;

/// Sentinel for a missing frame, swap slot, page or entry.
pub const NONE: u32 = u32::MAX;

/// The flag bits of a page table entry.
pub mod flag {
    #![allow(missing_docs)]
    pub const PRESENT: u16 = 1;
    pub const WRITABLE: u16 = 1 << 1;
    pub const USER: u16 = 1 << 2;
    pub const EXECUTABLE: u16 = 1 << 3;
    pub const GLOBAL: u16 = 1 << 4;
    pub const ACCESSED: u16 = 1 << 5;
    pub const DIRTY: u16 = 1 << 6;
    /// The entry is a leaf above the last level, and maps a huge page.
    pub const HUGE: u16 = 1 << 7;
    /// The page is read-only until the first write, which copies it. Real hardware leaves such bits to the
    /// operating system.
    pub const COPY_ON_WRITE: u16 = 1 << 8;
    /// The page stays shared when the address space is forked.
    pub const SHARED: u16 = 1 << 9;
}

/// A page table entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The frame of a present leaf, the swap slot of a non-present leaf, or the child table of an upper-level
    /// entry. [`NONE`] if there is no such target.
    pub target: u32,
    /// The page that a leaf maps, whether present or not. [`NONE`] for upper-level and empty entries.
    pub page: u32,
    /// A combination of the bits in [`flag`].
    pub flags: u16,
    /// For each of the three TLBs (instruction, data, second level), the 1-based number of the way that
    /// caches this entry, or 0 if it is not cached. An upper-level entry uses the first element for the walk
    /// cache. These back pointers replace the tag search of a real TLB.
    pub ways: [u16; 3],
}

impl Entry {
    /// An unused entry.
    pub const EMPTY: Self = Self { target: NONE, page: NONE, flags: 0, ways: [0; 3] };

    /// Returns `true` if all bits of `flags` are set.
    #[inline]
    pub fn has(self, flags: u16) -> bool {
        self.flags & flags == flags
    }

    /// Returns `true` if the entry is unused.
    pub fn is_empty(self) -> bool {
        self == Self::EMPTY
    }
}

/// A page table entry decoded for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[allow(missing_docs)] // each flag is named after its bit in `flag`
pub struct EntryView {
    pub present: bool,
    pub writable: bool,
    pub user: bool,
    pub executable: bool,
    pub accessed: bool,
    pub dirty: bool,
    pub huge: bool,
    #[serde(rename = "global_")]
    pub global: bool,
    pub copy_on_write: bool,
    pub shared: bool,
    /// The frame of a present leaf.
    pub frame: Option<u32>,
    /// The child table of an upper-level entry.
    pub table: Option<u32>,
    /// The swap slot of a page that is not present.
    pub swap_slot: Option<u32>,
}

impl EntryView {
    /// Decodes `entry`. `leaf` says whether it maps a page or points to a table.
    pub fn of(entry: Entry, leaf: bool) -> Self {
        let present = entry.has(flag::PRESENT);
        let target = (entry.target != NONE).then_some(entry.target);
        Self {
            present,
            writable: entry.has(flag::WRITABLE),
            user: entry.has(flag::USER),
            executable: entry.has(flag::EXECUTABLE),
            accessed: entry.has(flag::ACCESSED),
            dirty: entry.has(flag::DIRTY),
            huge: entry.has(flag::HUGE),
            global: entry.has(flag::GLOBAL),
            copy_on_write: entry.has(flag::COPY_ON_WRITE),
            shared: entry.has(flag::SHARED),
            frame: target.filter(|_| leaf && present),
            table: target.filter(|_| !leaf && present),
            swap_slot: target.filter(|_| leaf && !present),
        }
    }
}
