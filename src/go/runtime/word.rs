//! Words: what registers, variables and channels hold, 64 bits each.
//!
//! The type of a word is known where it is used, so it carries no tag. A whole number or a truth value is itself, a
//! floating-point number its bits. A reference names an object and a place in it; nil is 0. Text that stands in the
//! program is no object: its references are negative. Python's values have no types, so there a word tells itself
//! what it is: odd ones are whole numbers.

/// What registers, variables and channels hold.
pub type Word = i64;

/// No object.
pub const NIL: Word = 0;

/// A reference to a place in an object.
#[inline]
pub const fn reference(object: u32, place: u32) -> Word {
    (object as i64) << 32 | place as i64
}

/// A reference to a text of the program.
#[inline]
pub const fn literal(index: u32) -> Word {
    -((index as i64 + 1) << 32)
}

/// The text of the program that a negative reference is to.
#[inline]
pub const fn literal_index(word: Word) -> usize {
    (-(word >> 32) - 1) as usize
}

/// The object that a reference is to.
#[inline]
pub const fn object(word: Word) -> usize {
    (word >> 32) as usize
}

/// The place in the object.
#[inline]
pub const fn place(word: Word) -> usize {
    word as u32 as usize
}

/// The greatest whole number of Python's that fits into a word; the least is one below its negative.
pub const MOST_SMALL: i64 = i64::MAX >> 1;

/// A whole number of Python's of which [`MOST_SMALL`] is the greatest.
#[inline]
pub const fn small(number: i64) -> Word {
    number << 1 | 1
}

/// Whether a word of Python's is a reference.
#[inline]
pub const fn refers(word: Word) -> bool {
    word & 1 == 0 && word != NIL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_keep_what_they_are_made_of() {
        for (id, at) in [(1, 0), (7, 3), (i32::MAX as u32, u32::MAX)] {
            assert_eq!((object(reference(id, at)), place(reference(id, at))), (id as usize, at as usize));
        }
        assert_eq!(literal_index(literal(0)), 0);
        assert_eq!(literal_index(literal(12)), 12);
        assert!(literal(0) < NIL);
    }

    #[test]
    fn small_numbers_of_python_are_no_references() {
        for number in [0, 1, -1, MOST_SMALL, -MOST_SMALL - 1] {
            assert_eq!(small(number) >> 1, number);
            assert!(!refers(small(number)));
        }
        assert!(refers(reference(3, 0)) && !refers(NIL));
    }
}
