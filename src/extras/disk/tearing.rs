//! Applies a power loss to one file: undoes its unsynced edits, and repeats the parts that have reached the disk.
//!
//! The size and each sector end at some version since the last sync. No write survives an earlier truncation that is lost.
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use distlab_sim::Rng;

use crate::Guarantees;
use crate::contents::{Contents, Edit};
use crate::real::{PAGE, Pieces, RealFile, bytes_of, split};

const SECTOR: u64 = 512;

/// The longest first write of a file that is atomic. LMDB and bbolt create a database with two and four pages.
const HEADER_BYTES: u64 = 4 * PAGE;

/// The parts of a file's edits that have reached the disk.
struct Survivors {
    guarantees: Guarantees,
    /// The number of edits whose changes of size survive.
    sized: usize,
    size: u64,
    /// The bytes that are written atomically.
    unit: u64,
    /// The number of surviving edits for each unit that any edit has written.
    versions: BTreeMap<u64, usize>,
}

fn below(rng: &mut Rng, count: usize) -> usize {
    rng.below(count as u64) as usize
}

impl Survivors {
    fn draw(edits: &[Edit], size: u64, guarantees: Guarantees, rng: Option<&mut Rng>) -> Self {
        let size_after = |count: usize| edits.get(count).map_or(size, |next| next.old_size);
        let mut kept =
            Self { guarantees, sized: 0, size: size_after(0), unit: PAGE, versions: BTreeMap::new() };
        let Some(rng) = rng.filter(|_| !edits.is_empty()) else {
            kept.versions = kept.writers(edits).into_keys().map(|unit| (unit, 0)).collect();
            return kept;
        };
        let may_split = guarantees == Guarantees::Posix || edits.iter().all(|edit| edit.old_size == size);
        if may_split && rng.below(2) == 0 {
            kept.unit = SECTOR;
        }
        // Independent choices alone would hardly ever keep nothing, everything or a prefix of many pages.
        let (sized, is_partial, is_ordered) = match rng.below(8) {
            0 => (0, false, true),
            1 => (edits.len(), false, true),
            2..5 => (below(rng, edits.len()), rng.below(3) > 0, true),
            5 => (below(rng, edits.len()), true, false),
            _ => (edits.len(), false, false),
        };
        let next =
            edits.get(sized).filter(|next| is_partial && !next.range.is_empty() && !kept.is_header(next));
        let end = next.map_or(0, |next| next.range.start + rng.below(next.range.end - next.range.start));
        (kept.sized, kept.size) = (sized, size_after(sized).max(end));
        for (unit, writers) in kept.writers(edits) {
            let version = match () {
                () if is_ordered => sized + usize::from(unit * kept.unit < end),
                () if rng.below(2) == 0 => edits.len(),
                () => writers[below(rng, writers.len())],
            };
            kept.versions.insert(unit, version);
        }
        kept
    }

    fn is_header(&self, edit: &Edit) -> bool {
        let Range { start, end } = edit.range;
        self.guarantees == Guarantees::Linux
            && edit.is_first
            && start == 0
            && end % PAGE == 0
            && end <= HEADER_BYTES
    }

    /// Returns the unit that decides on a part of an edit. A short append is never partly zeros.
    fn unit_of(&self, edit: &Edit, part: &Range<u64>) -> u64 {
        let is_short = edit.range.start == edit.old_size && edit.range.end - edit.range.start <= SECTOR;
        (if is_short && self.guarantees == Guarantees::Linux { edit.range.start } else { part.start })
            / self.unit
    }

    /// Returns the indices of the edits of each unit.
    fn writers(&self, edits: &[Edit]) -> BTreeMap<u64, Vec<usize>> {
        let mut writers = BTreeMap::<_, Vec<_>>::new();
        for (index, edit) in edits.iter().enumerate() {
            for part in split(edit.range.clone(), self.unit) {
                writers.entry(part.start / self.unit).or_default().push(index);
            }
        }
        writers
    }

    /// Returns `true` if a part of an edit is repeated. One whose sync has failed is, and then counts as stale.
    fn has(&self, index: usize, edit: &Edit, part: &Range<u64>) -> bool {
        index < self.versions[&self.unit_of(edit, part)] || self.is_header(edit) || edit.failure.is_some()
    }
}

/// The effect of a power loss on a file.
#[derive(Default)]
pub struct Damage {
    unsynced_bytes: u64,
    lost_bytes: u64,
    /// The bytes that were lost because their sync had failed.
    failed_bytes: u64,
    zeroed_bytes: u64,
    old_size: u64,
    new_size: u64,
}

impl Damage {
    /// Returns the loss as a noun phrase, if there is one.
    pub fn describe(&self, name: &str) -> Option<String> {
        let bytes =
            |count: u64, kind: &str| format!("{count} {kind}byte{}", if count == 1 { "" } else { "s" });
        let lost = match self.lost_bytes {
            _ if self.failed_bytes > 0 => {
                return Some(format!("{} of {name} whose sync had failed", bytes(self.failed_bytes, "")));
            }
            0 if self.old_size == self.new_size => return None,
            0 if self.old_size < self.new_size => "the truncation".into(),
            0 => "the new size".into(),
            lost if lost == self.unsynced_bytes => bytes(lost, "unsynced "),
            lost => format!("{lost} of {}", bytes(self.unsynced_bytes, "unsynced ")),
        };
        let state = match self.new_size {
            0 => ", which is now empty",
            _ if self.zeroed_bytes == 0 => "",
            _ if self.zeroed_bytes == self.lost_bytes => ", which has zeros in their place",
            _ => ", which has zeros in place of some",
        };
        Some(format!("{lost} of {name}{state}"))
    }
}

/// Takes a file to a state that the disk may hold after the sync `durable`. Without `rng`, nothing unsynced survives.
pub fn lose_unsynced(
    contents: Contents,
    file: &RealFile<'_>,
    durable: i64,
    guarantees: Guarantees,
    rng: Option<&mut Rng>,
) -> io::Result<Damage> {
    let (edits, mut stale, old_size) = (Vec::from(contents.edits), contents.stale, file.size()?);
    let mut kept = Survivors::draw(&edits, old_size, guarantees, rng);
    for (sync, pages) in contents.partial_syncs.iter().filter(|(sync, _)| sync.number <= durable) {
        let synced = edits.partition_point(|edit| edit.stamp.serial < sync.stamp.serial);
        for (_, version) in kept.versions.range_mut(pages.start / kept.unit..pages.end / kept.unit) {
            *version = synced.max(*version);
        }
    }
    let mut written = vec![Pieces::new(); edits.len()];
    for (edit, bytes) in edits.iter().zip(&mut written).rev() {
        *bytes = file.read_pieces(edit.range.start..edit.range.end.min(kept.size))?;
        edit.undo(file)?;
    }
    let (mut damage, mut has_lost_truncation) =
        (Damage { old_size, new_size: kept.size, ..Damage::default() }, false);
    for (index, edit) in edits.iter().enumerate() {
        if edit.new_size < edit.old_size && index < kept.sized {
            file.file.set_len(edit.new_size)?;
            stale.truncate(edit.new_size);
        }
        has_lost_truncation |= edit.new_size < edit.old_size && index >= kept.sized;
        let end = kept.size.clamp(edit.range.start, edit.range.end);
        damage.unsynced_bytes += edit.range.end - edit.range.start;
        damage.lost_bytes += if index < kept.sized { 0 } else { edit.range.end - end };
        for part in split(edit.range.start..end, kept.unit) {
            if !has_lost_truncation && kept.has(index, edit, &part) {
                file.write(part.start, bytes_of(&written[index], &part))?;
                stale.on_clean(edit, part);
            } else {
                damage.lost_bytes += part.end - part.start;
                if !has_lost_truncation {
                    damage.zeroed_bytes += part.end.saturating_sub(part.start.max(edit.old_size));
                }
            }
        }
    }
    stale.truncate(kept.size);
    damage.failed_bytes = stale.restore(file)?;
    if file.size()? != kept.size {
        file.file.set_len(kept.size)?;
    }
    Ok(damage)
}
