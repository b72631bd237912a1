//! The bytes of a body while it is written.
//!
//! Each way to add something calls nothing unless there is no room, and then as the last thing it does: so it saves no
//! registers, which would take as long as all the rest.
use std::ops::{Deref, DerefMut};

use crate::token::put_number;

/// Bytes, to which a few are added at a time.
#[derive(Debug, Default)]
pub(super) struct Body(Vec<u8>);

impl Body {
    /// Whether eight bytes can be added without a call.
    #[inline(always)]
    pub fn has_room(&self) -> bool {
        self.0.capacity() - self.0.len() >= 8
    }

    #[inline(always)]
    pub fn put<const N: usize>(&mut self, bytes: [u8; N]) {
        if self.0.capacity() - self.0.len() >= N {
            self.0.extend_from_slice(&bytes)
        } else {
            self.grow_and_put(bytes)
        }
    }

    #[cold]
    #[inline(never)]
    fn grow_and_put<const N: usize>(&mut self, bytes: [u8; N]) {
        self.grow();
        self.0.extend_from_slice(&bytes);
    }

    /// In large steps at first: room costs nothing until it is written to, and moving does.
    fn grow(&mut self) {
        if !self.has_room() {
            self.0.reserve((15 * self.0.len()).clamp(256, 1 << 22));
        }
    }

    /// A first byte, and a number as [`put_number`] has it.
    #[inline(never)]
    pub fn put_after(&mut self, first: u8, number: u64) {
        if number < 0x80 {
            return self.put([first, number as u8]);
        }
        if number >> 49 != 0 || !self.has_room() {
            return self.put_slowly(first, number);
        }
        // All in one word, without a branch for each byte: how many there are is hard to foretell.
        let more = (number.ilog2() * 37) >> 8; // a seventh
        let halves = number & 0xfff_ffff | number >> 28 << 32;
        let quarters = halves & 0x0000_3fff_0000_3fff | (halves & 0x0fff_c000_0fff_c000) << 2;
        let bytes = quarters + (quarters & 0x3f80_3f80_3f80_3f80);
        let marks = 0x8080_8080_8080_8080 >> (64 - 8 * more);
        let end = self.0.len() + 2 + more as usize;
        self.0.extend_from_slice(&((bytes | marks) << 8 | u64::from(first)).to_le_bytes());
        self.0.truncate(end);
    }

    #[cold]
    #[inline(never)]
    fn put_slowly(&mut self, first: u8, number: u64) {
        self.grow();
        self.0.push(first);
        put_number(&mut self.0, number.into());
    }
}

impl Deref for Body {
    type Target = Vec<u8>;
    #[inline(always)]
    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Body {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn numbers_are_spelled_alike_in_one_word(bits in any::<u64>()) {
            let (mut fast, mut plain) = (Body::default(), Vec::new());
            for number in (0..64).flat_map(|shift| [bits >> shift, 1 << shift, (1 << shift) - 1]) {
                fast.put_after(7, number);
                plain.push(7);
                put_number(&mut plain, number.into());
            }
            prop_assert_eq!(fast.0, plain);
        }
    }
}
