//! A bit vector with rank queries, which count the set bits before a given index.
use prefetch_index::prefetch_index;

/// The fan-out of the hierarchy: words per block, blocks per group and groups per section.
const PARTS: usize = 16;

/// Number of bits in a word, a block, a group and a section.
const WORD: usize = 64;
const BLOCK: usize = PARTS * WORD;
const GROUP: usize = PARTS * BLOCK;
const SECTION: usize = PARTS * GROUP;

/// Sixteen prefix counts: for each child, the number of set bits before it within its parent.
///
/// The counts are packed into words (as 16-bit lanes in 4 words, or 32-bit lanes in 8), so that a few
/// instructions update them all. A count that is not yet initialized can underflow and borrow from later
/// counts, which are uninitialized too.
#[derive(Clone, Copy)]
#[repr(align(32))]
struct PrefixCounts<const WORDS: usize>([u64; WORDS]);

/// Returns, for each child, the packed counts that are 1 for all later children and 0 for the rest.
const fn later<const WORDS: usize>() -> [[u64; WORDS]; PARTS] {
    let mut later = [[0; WORDS]; PARTS];
    let mut at = 0;
    while at < PARTS * PARTS {
        let (part, other) = (at / PARTS, at % PARTS);
        if other > part {
            let per_word = PARTS / WORDS;
            later[part][other / per_word] |= 1 << (other % per_word * (64 / per_word));
        }
        at += 1;
    }
    later
}

static LATER_4: [[u64; 4]; PARTS] = later::<4>();
static LATER_8: [[u64; 8]; PARTS] = later::<8>();

impl<const WORDS: usize> PrefixCounts<WORDS> {
    const PER_WORD: usize = PARTS / WORDS;
    const BITS: usize = 64 / Self::PER_WORD;

    #[inline]
    fn get(&self, part: usize) -> u32 {
        let word = self.0[part / Self::PER_WORD] >> (part % Self::PER_WORD * Self::BITS);
        (word & ((1 << Self::BITS) - 1)) as u32
    }

    fn set(&mut self, part: usize, count: u32) {
        let shift = part % Self::PER_WORD * Self::BITS;
        let word = &mut self.0[part / Self::PER_WORD];
        *word = *word & !(((1 << Self::BITS) - 1) << shift) | u64::from(count) << shift;
    }

    /// Records that a bit in child `part` was cleared, and returns the number of set bits before that child.
    #[inline(always)]
    fn take(&mut self, part: usize, later: &[[u64; WORDS]; PARTS]) -> u32 {
        let before = self.get(part);
        let later = &later[part];
        self.0 = std::array::from_fn(|at| self.0[at].wrapping_sub(later[at]));
        before
    }
}

/// A bit vector whose bits are set in index order and cleared in any order.
///
/// A rank query is the sum of five numbers and needs no loop. Clearing a bit decrements all later prefix
/// counts at each level at once.
pub(super) struct CountedBits {
    words: Vec<u64>,
    /// Prefix counts of the words in each block. `groups`, `sections` and `whole` hold those of the higher
    /// levels.
    blocks: Vec<PrefixCounts<4>>,
    groups: Vec<PrefixCounts<4>>,
    sections: Vec<PrefixCounts<8>>,
    whole: Vec<u32>,
    /// Number of bits pushed so far.
    end: usize,
    ones: u32,
}

impl CountedBits {
    /// Creates an empty vector with room for at least `capacity` bits.
    pub(super) fn new(capacity: usize) -> Self {
        // Keep all indices below `u32::MAX`, which callers use as a sentinel.
        let capacity = capacity.next_multiple_of(GROUP).min(u32::MAX as usize / GROUP * GROUP);
        Self {
            words: vec![0; capacity / WORD],
            blocks: vec![PrefixCounts([0; 4]); capacity / BLOCK],
            groups: vec![PrefixCounts([0; 4]); capacity / GROUP],
            sections: vec![PrefixCounts([0; 8]); capacity.div_ceil(SECTION)],
            whole: vec![0; capacity.div_ceil(SECTION)],
            end: 0,
            ones: 0,
        }
    }

    /// Returns `true` if no more bits can be pushed.
    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.end == self.words.len() * WORD
    }

    /// Returns the number of set bits.
    pub(super) fn ones(&self) -> u32 {
        self.ones
    }

    /// Prefetches the data that [`take`](Self::take) reads for `index`.
    #[inline]
    pub(super) fn prefetch(&self, index: u32) {
        prefetch_index(&self.words, index as usize / WORD);
        prefetch_index(&self.blocks, index as usize / BLOCK);
    }

    /// Returns the number of set bits before `index`.
    pub(super) fn before(&self, index: u32) -> u32 {
        let index = index as usize;
        let within = self.words[index / WORD] & ((1 << (index % WORD)) - 1);
        self.whole[index / SECTION]
            + self.sections[index / SECTION].get(index / GROUP % PARTS)
            + self.groups[index / GROUP].get(index / BLOCK % PARTS)
            + self.blocks[index / BLOCK].get(index / WORD % PARTS)
            + within.count_ones()
    }

    /// Clears a set bit. Returns the number of bits that were set at or after `index`.
    #[inline(always)]
    pub(super) fn take(&mut self, index: u32) -> u32 {
        let index = index as usize;
        let word = &mut self.words[index / WORD];
        let bit = 1 << (index % WORD);
        debug_assert!(*word & bit != 0, "the bit must be set");
        let mut before = (*word & (bit - 1)).count_ones();
        *word &= !bit;
        before += self.blocks[index / BLOCK].take(index / WORD % PARTS, &LATER_4);
        before += self.groups[index / GROUP].take(index / BLOCK % PARTS, &LATER_4);
        before += self.sections[index / SECTION].take(index / GROUP % PARTS, &LATER_8);
        before += self.whole[index / SECTION];
        for count in &mut self.whole[index / SECTION + 1..=(self.end - 1) / SECTION] {
            *count -= 1;
        }
        self.ones -= 1;
        self.ones + 1 - before
    }

    /// Appends a set bit and returns its index.
    #[inline]
    pub(super) fn push(&mut self) -> u32 {
        let index = self.end;
        if index.is_multiple_of(WORD) {
            self.begin_word(index);
        }
        self.words[index / WORD] |= 1 << (index % WORD);
        self.end += 1;
        self.ones += 1;
        index as u32
    }

    /// Initializes the prefix counts for the word that starts at `index`.
    #[inline(never)]
    fn begin_word(&mut self, index: usize) {
        let mut before = self.ones;
        if index.is_multiple_of(SECTION) {
            self.whole[index / SECTION] = before;
        }
        before -= self.whole[index / SECTION];
        let (part, section) = (index / GROUP % PARTS, &mut self.sections[index / SECTION]);
        if index.is_multiple_of(GROUP) {
            section.set(part, before);
        }
        before -= section.get(part);
        let (part, group) = (index / BLOCK % PARTS, &mut self.groups[index / GROUP]);
        if index.is_multiple_of(BLOCK) {
            group.set(part, before);
        }
        before -= group.get(part);
        self.blocks[index / BLOCK].set(index / WORD % PARTS, before);
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::*;

    /// Uses enough bits for several sections. Most cleared bits are near the end, where some counts are
    /// uninitialized.
    #[test]
    fn ranks_match_a_naive_count() {
        for seed in 0..12 {
            let mut rng = Rng::stream(seed, Purpose::Memory, 9, 0);
            let length = [1, 40_000, 700_000][seed as usize % 3];
            let (mut bits, mut set) = (CountedBits::new(length), Vec::new());
            let ones = |set: &[bool]| set.iter().map(|bit| u32::from(*bit)).sum::<u32>();
            while !bits.is_full() {
                for _ in 0..20 + rng.below(1 + length as u64 / 16) {
                    if !bits.is_full() {
                        assert_eq!(bits.push() as usize, set.len(), "seed {seed}");
                        set.push(true);
                    }
                }
                for _ in 0..rng.below(20) {
                    let reach = if rng.below(4) == 0 { set.len() } else { set.len().min(100) };
                    let index = set.len() - 1 - rng.below(reach as u64) as usize;
                    if set[index] {
                        let later = ones(&set[index..]);
                        assert_eq!(
                            bits.before(index as u32),
                            ones(&set[..index]),
                            "seed {seed}, index {index}"
                        );
                        assert_eq!(bits.take(index as u32), later, "seed {seed}, index {index}");
                        set[index] = false;
                        assert_eq!(bits.ones(), ones(&set), "seed {seed}");
                    }
                }
            }
            // Rank queries must also work at cleared bits.
            let mut before = 0;
            for (index, bit) in set.iter().enumerate() {
                assert_eq!(bits.before(index as u32), before, "seed {seed}, index {index}");
                before += u32::from(*bit);
            }
        }
    }
}
