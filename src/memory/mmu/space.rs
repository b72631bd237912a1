//! Address spaces, each with a root page table and a set of mapped regions.
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};

use super::entry::flag;
use super::pages::Backing;
use super::table::TableId;

/// The identifier of an address space, which is also its process number.
pub type SpaceId = u32;

/// A range of reserved virtual pages with the same permissions and backing, like a VMA in Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Region {
    /// The page number just past the end of the region.
    pub end: u64,
    /// The [`flag`] bits for the region's entries.
    pub flags: u16,
    /// The source of the pages' contents.
    pub backing: Backing,
    /// The level of the region's leaf entries. It is above the last level for huge pages.
    pub level: u8,
}

/// The access permissions of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs)] // each permission is named after its bit in `flag`
pub struct Rights {
    pub writable: bool,
    pub user: bool,
    pub executable: bool,
}

impl Rights {
    /// Returns the permissions as entry flags.
    pub fn flags(self) -> u16 {
        let of = |given, flag| if given { flag } else { 0 };
        of(self.writable, flag::WRITABLE) | of(self.user, flag::USER) | of(self.executable, flag::EXECUTABLE)
    }

    /// The mask of all entry flags that represent permissions.
    pub const FLAGS: u16 = flag::WRITABLE | flag::USER | flag::EXECUTABLE;
}

/// An address space.
#[derive(Clone, Debug)]
pub struct Space {
    /// The root page table.
    pub root: TableId,
    /// The regions, keyed by their first page.
    pub regions: BTreeMap<u64, Region>,
    /// `false` once the process has exited.
    pub alive: bool,
}

impl Space {
    /// Returns the region that contains `page`.
    pub fn region(&self, page: u64) -> Option<&Region> {
        self.regions.range(..=page).next_back().map(|(_, it)| it).filter(|it| page < it.end)
    }

    /// Returns `true` if any page in `first..end` belongs to a region.
    pub fn overlaps(&self, first: u64, end: u64) -> bool {
        self.regions.range(..end).next_back().is_some_and(|(_, it)| it.end > first)
    }

    /// Splits the region that contains `page`, so that a region starts exactly at `page`.
    pub fn cut(&mut self, page: u64) {
        if let Some((_, region)) = self.regions.range_mut(..page).next_back()
            && region.end > page
        {
            let rest = *region;
            region.end = page;
            self.regions.insert(page, rest);
        }
    }

    /// Returns the first page of each region that starts in `first..end`.
    pub fn within(&self, first: u64, end: u64) -> Vec<u64> {
        self.regions.range(first..end).map(|(it, _)| *it).collect()
    }
}
