//! Composable checksums: the digest of a concatenation, or of a suffix, is computed from the digests of the
//! parts.
//!
//! The digest is a polynomial hash with base 1/256, modulo a 63-bit prime:
//! `sum = b[0] / 256^n + ... + b[n-1] / 256`. This base lets one Montgomery reduction process eight bytes.
//! The hash is not cryptographic, but it detects every burst error of up to seven bytes.

/// The modulus: the largest prime below 2^63 / phi, where phi is the golden ratio.
const PRIME: u64 = 0x4f1b_bcdc_bfa5_3e09;
/// -1 / `PRIME`, modulo 2^64.
const FACTOR: u64 = 0xa60e_fd0c_5f28_4fc7;

/// Entry `i` is 1 / 256^(2^i), the factor by which appending 2^i bytes multiplies a sum, in Montgomery form
/// (multiplied by 2^64).
const WEIGHTS: [u64; 64] = {
    let mut weights = [1 << 56; 64];
    let mut i = 1;
    while i < 64 {
        weights[i] = times(weights[i - 1], weights[i - 1]);
        i += 1;
    }
    weights
};
/// The number 1 in Montgomery form (multiplied by 2^64).
const ONE: u64 = ((1_u128 << 64) % PRIME as u128) as u64;

/// Montgomery multiplication: returns `one * other / 2^64` modulo the prime. One factor may slightly exceed
/// the prime.
#[inline]
const fn times(one: u64, other: u64) -> u64 {
    let product = one as u128 * other as u128;
    let low = product as u64;
    let whole = (low.wrapping_mul(FACTOR) as u128 * PRIME as u128) >> 64;
    let sum = whole as u64 + (product >> 64) as u64 + (low != 0) as u64;
    if sum >= PRIME { sum - PRIME } else { sum }
}

/// Appends eight bytes to a sum: returns `(sum + word) / 2^64` modulo the prime. The result may exceed the
/// prime by up to 2.
#[inline]
const fn push_word(sum: u64, word: u64) -> u64 {
    let (low, carry) = sum.overflowing_add(word);
    let whole = (low.wrapping_mul(FACTOR) as u128 * PRIME as u128) >> 64;
    whole as u64 + carry as u64 + (low != 0) as u64
}

const fn plus(one: u64, other: u64) -> u64 {
    let sum = one + other;
    if sum >= PRIME { sum - PRIME } else { sum }
}

/// The length and checksum of a byte string.
#[derive(Clone, Copy, Debug)]
pub struct Digest {
    /// Length in bytes.
    pub len: u64,
    /// The polynomial hash, modulo the prime.
    pub sum: u64,
    /// The factor by which appending these bytes multiplies the sum of a prefix, in Montgomery form.
    weight: u64,
}

distlab_sim::impl_by_key!([PartialEq], Digest, |digest| (digest.len, digest.sum));

/// Number of bytes that [`block`] processes at once. The remainder is processed in blocks of `SMALL` bytes.
pub const BLOCK: usize = 4096;
const SMALL: usize = 256;
/// Number of independent sums per block, for instruction-level parallelism.
const LANES: usize = 4;

/// Appends one block to a byte string whose checksum is `before`, and returns the new checksum.
#[inline]
fn block<const SIZE: usize>(before: u64, bytes: &[u8; SIZE]) -> u64 {
    let (words, lane_words) = (bytes.as_chunks::<8>().0, SIZE / LANES / 8);
    let mut sums = [0; LANES];
    for at in 0..lane_words {
        for (lane, sum) in sums.iter_mut().enumerate() {
            *sum = push_word(*sum, u64::from_le_bytes(words[lane * lane_words + at]));
        }
    }
    let behind = WEIGHTS[(SIZE / LANES).trailing_zeros() as usize];
    sums.into_iter().fold(before, |all, sum| plus(times(all, behind), sum % PRIME))
}

impl Digest {
    /// The digest of the empty string.
    pub const NOTHING: Self = Self::zeros(0);

    /// Returns the digest of `len` zeros.
    pub const fn zeros(len: u64) -> Self {
        let (mut weight, mut left) = (ONE, len);
        while left != 0 {
            weight = times(weight, WEIGHTS[left.trailing_zeros() as usize]);
            left &= left - 1;
        }
        Self { len, sum: 0, weight }
    }

    /// Computes the digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        let (blocks, rest) = bytes.as_chunks::<BLOCK>();
        let (small, rest) = rest.as_chunks::<SMALL>();
        let sum = small.iter().fold(blocks.iter().fold(0, block), block);
        Self { sum, ..Self::zeros((bytes.len() - rest.len()) as u64) }.append(rest)
    }

    /// Returns the digest after appending a few bytes.
    fn append(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks::<8>();
        let sum = words.iter().fold(self.sum, |sum, word| push_word(sum, u64::from_le_bytes(*word))) % PRIME;
        let sum = rest.iter().fold(sum, |sum, byte| times(sum + u64::from(*byte), WEIGHTS[0]));
        let more = Self::zeros(bytes.len() as u64);
        Self { len: self.len + more.len, sum, weight: times(self.weight, more.weight) }
    }

    /// Returns the digest of the concatenation of both byte strings.
    pub fn then(self, other: Self) -> Self {
        Self {
            len: self.len + other.len,
            sum: plus(times(self.sum, other.weight), other.sum),
            weight: times(self.weight, other.weight),
        }
    }

    /// Returns the digest of the suffix that remains after removing `prefix`.
    pub fn without(self, prefix: Self) -> Self {
        let rest = Self::zeros(self.len - prefix.len);
        let before = times(prefix.sum, rest.weight);
        Self { sum: plus(self.sum, PRIME - before), ..rest }
    }

    /// Returns the digest of the bytes repeated `times` times.
    pub fn repeated(self, times: u64) -> Self {
        let (mut all, mut power, mut left) = (Self::NOTHING, self, times);
        while left != 0 {
            if left & 1 != 0 {
                all = all.then(power);
            }
            left >>= 1;
            if left != 0 {
                power = power.then(power);
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Computes the sum one byte at a time, by the formula in the module documentation.
    fn sum_by_definition(bytes: &[u8]) -> u64 {
        let per_256 =
            (0..8).fold(1_u128, |it, _| if it % 2 == 0 { it / 2 } else { (it + u128::from(PRIME)) / 2 });
        bytes.iter().fold(0, |sum, byte| (sum + u128::from(*byte)) * per_256 % u128::from(PRIME)) as u64
    }

    fn bytes(len: usize, seed: u64) -> Vec<u8> {
        (0..len as u64).map(|at| (distlab_sim::Fingerprint::of(&(at, seed)) >> 9) as u8).collect()
    }

    proptest! {
        #[test]
        fn digests_of_parts_compose(len in 0usize..20_000, cut in 0.0f64..1.0, again in 0u64..9, seed: u64) {
            let all = bytes(len, seed);
            let (one, other) = all.split_at((len as f64 * cut) as usize);
            let whole = Digest::of(&all);
            prop_assert_eq!((whole.len, whole.sum), (len as u64, sum_by_definition(&all)));
            let both = Digest::of(one).then(Digest::of(other));
            prop_assert_eq!(both, whole);
            prop_assert_eq!(both.weight, whole.weight);
            prop_assert_eq!(whole.without(Digest::of(one)), Digest::of(other));
            prop_assert_eq!(Digest::of(one).repeated(again), Digest::of(&one.repeat(again as usize)));
        }

        #[test]
        fn a_changed_byte_changes_the_digest(mut all in prop::collection::vec(any::<u8>(), 1..500), at: prop::sample::Index, by in 1u8..) {
            let before = Digest::of(&all);
            let at = at.index(all.len());
            all[at] = all[at].wrapping_add(by);
            prop_assert_ne!(Digest::of(&all), before);
        }
    }

    #[test]
    fn extremes_stay_within_bounds() {
        let full = vec![255; 3 * BLOCK + 15];
        assert_eq!(Digest::of(&full).sum, sum_by_definition(&full));
        assert_eq!(Digest::zeros(77), Digest::of(&[0; 77]));
        assert!(Digest::zeros(u64::MAX).weight < PRIME);
    }
}
