//! The fingerprint of a run: a running hash of all inputs that its nodes have handled, used to check
//! determinism.
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};

const FOLD: u64 = 0x9E37_79B9_7F4A_7C15;
const STEP: u64 = 0xD1B5_4A32_D192_ED03;

/// A fast 64-bit hash based on folded multiplication. It is the same on every platform: `usize` is hashed as
/// 64 bits, and bytes are read in little-endian order. It is not cryptographically secure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fingerprint(u64);

/// The initial state with seed 0.
impl Default for Fingerprint {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Fingerprint {
    /// Creates a hasher in its initial state for `seed`.
    #[inline]
    pub const fn new(seed: u64) -> Self {
        Self(seed ^ STEP)
    }

    /// Returns the hash of `value`.
    pub fn of<T: Hash + ?Sized>(value: &T) -> u64 {
        let mut hasher = Self::new(0);
        value.hash(&mut hasher);
        hasher.finish()
    }
}

/// Reads one to seven bytes as a little-endian integer. Uses overlapping loads, which avoid a call to
/// `memcpy`.
#[inline]
fn short_word(bytes: &[u8]) -> u64 {
    let last = bytes.len() - 1;
    let byte = |at: usize| u64::from(bytes[at]) << (8 * at);
    match (bytes.first_chunk(), bytes.last_chunk()) {
        (Some(low), Some(high)) => {
            u64::from(u32::from_le_bytes(*low)) | u64::from(u32::from_le_bytes(*high)) << (8 * (last - 3))
        }
        _ => byte(0) | byte(last / 2) | byte(last),
    }
}

/// Implements methods of `Hasher` that pass an integer to `write_u64`.
macro_rules! as_words {
    ($($method:ident($ty:ty)),*) => {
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
    as_words!(write_u8(u8), write_u16(u16), write_u32(u32), write_usize(usize));
    as_words!(write_i8(i8), write_i16(i16), write_i32(i32), write_i64(i64), write_isize(isize));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn hash_is_the_same_on_every_platform() {
        assert_eq!(Fingerprint::of(&(1u64, "abc", [1u8, 2, 3])), 14_937_195_287_972_433_100);
        assert_eq!(Fingerprint::of(&7usize), Fingerprint::of(&7u64));
    }

    #[test]
    fn small_values_do_not_collide() {
        let hashes: BTreeSet<u64> =
            (0..100u64).flat_map(|a| (0..100u64).map(move |b| Fingerprint::of(&(a, b)))).collect();
        assert_eq!(hashes.len(), 10_000);
        assert_ne!(Fingerprint::of(&b"ab\0"[..]), Fingerprint::of(&b"ab"[..]));
    }

    #[test]
    fn short_words_are_little_endian() {
        for length in 1..8 {
            let expected = 0x0007_0605_0403_0201 & ((1 << (8 * length)) - 1);
            assert_eq!(short_word(&[1, 2, 3, 4, 5, 6, 7][..length]), expected);
        }
    }
}
