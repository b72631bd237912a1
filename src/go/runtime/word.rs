//! The 64-bit words that registers, variables and channels hold.
//!
//! The type of a Go value is known statically, so its word carries no tag. Integers and booleans are stored
//! directly, and floats as their bits. A reference combines an object index and an offset in that object; nil
//! is 0. String literals are not heap objects, and references to them are negative. Python values have no
//! static type, so their words are tagged: odd words are integers.

/// The contents of a register, variable or channel slot.
pub type Word = i64;

/// The nil reference.
pub const NIL: Word = 0;

/// Returns a reference to the offset `place` in an object.
#[inline]
pub const fn reference(object: u32, place: u32) -> Word {
    (object as i64) << 32 | place as i64
}

/// Returns a reference to the string literal with this index.
#[inline]
pub const fn literal(index: u32) -> Word {
    -((index as i64 + 1) << 32)
}

/// Returns the index of the string literal that a negative reference refers to.
#[inline]
pub const fn literal_index(word: Word) -> usize {
    (-(word >> 32) - 1) as usize
}

/// Returns the object index of a reference.
#[inline]
pub const fn object(word: Word) -> usize {
    (word >> 32) as usize
}

/// Returns the offset of a reference within its object.
#[inline]
pub const fn place(word: Word) -> usize {
    word as u32 as usize
}

/// The largest Python integer that fits into a tagged word. The smallest is `-MAX_SMALL_INT - 1`.
pub const MAX_SMALL_INT: i64 = i64::MAX >> 1;

/// Returns the tagged word for a Python integer, which must lie between `-MAX_SMALL_INT - 1` and
/// [`MAX_SMALL_INT`].
#[inline]
pub const fn small(number: i64) -> Word {
    number << 1 | 1
}

/// Returns `true` if a tagged word is a non-nil reference.
#[inline]
pub const fn is_reference(word: Word) -> bool {
    word & 1 == 0 && word != NIL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_round_trip() {
        for (id, at) in [(1, 0), (7, 3), (i32::MAX as u32, u32::MAX)] {
            assert_eq!((object(reference(id, at)), place(reference(id, at))), (id as usize, at as usize));
        }
        assert_eq!(literal_index(literal(0)), 0);
        assert_eq!(literal_index(literal(12)), 12);
        assert!(literal(0) < NIL);
    }

    #[test]
    fn tagged_integers_are_not_references() {
        for number in [0, 1, -1, MAX_SMALL_INT, -MAX_SMALL_INT - 1] {
            assert_eq!(small(number) >> 1, number);
            assert!(!is_reference(small(number)));
        }
        assert!(is_reference(reference(3, 0)) && !is_reference(NIL));
    }
}
