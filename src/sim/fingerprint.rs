//! A running hash of everything a run's nodes have been told: runs that differ anywhere differ here.
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};

const FOLD: u64 = 0x9E37_79B9_7F4A_7C15;
const STEP: u64 = 0xD1B5_4A32_D192_ED03;

/// A 64-bit hash by folded multiplication: fast, and the same on every platform (sizes count as 64 bits,
/// bytes are read little end first). Not for adversaries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fingerprint(u64);

/// The hash of nothing.
impl Default for Fingerprint {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Fingerprint {
    /// The hash of nothing, told apart by `seed`.
    #[inline]
    pub const fn new(seed: u64) -> Self {
        Self(seed ^ STEP)
    }

    /// The hash of one value.
    pub fn of<T: Hash + ?Sized>(value: &T) -> u64 {
        let mut hasher = Self::new(0);
        value.hash(&mut hasher);
        hasher.finish()
    }
}

/// One to seven bytes as a number, little end first: in pieces that may overlap, since to copy them would be a call.
#[inline]
fn short_word(bytes: &[u8]) -> u64 {
    let last = bytes.len() - 1;
    match (bytes.first_chunk(), bytes.last_chunk()) {
        (Some(low), Some(high)) => {
            u64::from(u32::from_le_bytes(*low)) | u64::from(u32::from_le_bytes(*high)) << (8 * (last - 3))
        }
        _ => [0, last / 2, last].into_iter().fold(0, |word, at| word | u64::from(bytes[at]) << (8 * at)),
    }
}

/// Everything is hashed as words of 64 bits.
macro_rules! hash_words {
    ($($method:ident($ty:ty)),*) => {
        #[inline]
        fn write(&mut self, bytes: &[u8]) {
            let (words, rest) = bytes.as_chunks::<8>();
            for word in words {
                self.write_u64(u64::from_le_bytes(*word));
            }
            if !rest.is_empty() {
                self.write_u64(short_word(rest) ^ ((rest.len() as u64) << 56));
            }
        }
        $(#[inline] fn $method(&mut self, it: $ty) {
            self.write_u64(it as u64);
        })*
    };
}

impl Hasher for Fingerprint {
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
    #[inline]
    fn write_u64(&mut self, it: u64) {
        let product = u128::from(self.0 ^ it) * u128::from(FOLD);
        self.0 = ((product as u64) ^ ((product >> 64) as u64)).wrapping_add(STEP).rotate_left(29);
    }
    hash_words!(
        write_u8(u8),
        write_u16(u16),
        write_u32(u32),
        write_usize(usize),
        write_i8(i8),
        write_i16(i16),
        write_i32(i32),
        write_i64(i64),
        write_isize(isize)
    );
}

/// Two hashes of one value, in one walk over it.
pub(super) struct Both(pub Fingerprint, pub Fingerprint);

impl Hasher for Both {
    #[inline]
    fn finish(&self) -> u64 {
        self.0.finish()
    }
    #[inline]
    fn write_u64(&mut self, it: u64) {
        self.0.write_u64(it);
        self.1.write_u64(it);
    }
    hash_words!(
        write_u8(u8),
        write_u16(u16),
        write_u32(u32),
        write_usize(usize),
        write_i8(i8),
        write_i16(i16),
        write_i32(i32),
        write_i64(i64),
        write_isize(isize)
    );
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn is_the_same_everywhere() {
        assert_eq!(Fingerprint::of(&(1u64, "abc", [1u8, 2, 3])), 14_937_195_287_972_433_100);
        assert_eq!(Fingerprint::of(&7usize), Fingerprint::of(&7u64));
    }

    #[test]
    fn two_at_once_are_what_each_is_alone() {
        let value = (-3_i32, "abcdefghijk", [7_u16, 9], 1_u128 << 90, Some(true));
        let mut both = Both(Fingerprint::new(1), Fingerprint::new(2));
        value.hash(&mut both);
        for (seed, found) in [(1, both.0), (2, both.1)] {
            let mut alone = Fingerprint::new(seed);
            value.hash(&mut alone);
            assert_eq!(found, alone);
        }
    }

    #[test]
    fn does_not_collide_on_small_things() {
        let hashes: BTreeSet<u64> =
            (0..100u64).flat_map(|a| (0..100u64).map(move |b| Fingerprint::of(&(a, b)))).collect();
        assert_eq!(hashes.len(), 10_000);
        assert_ne!(Fingerprint::of(&b"ab\0"[..]), Fingerprint::of(&b"ab"[..]));
    }

    #[test]
    fn a_few_bytes_are_read_little_end_first() {
        for length in 1..8 {
            let expected = 0x0007_0605_0403_0201 & ((1 << (8 * length)) - 1);
            assert_eq!(short_word(&[1, 2, 3, 4, 5, 6, 7][..length]), expected);
        }
    }
}
