//! Parsing of eight hexadecimal digits at once, using SIMD within a register (SWAR).

/// Returns a word with `byte` in all eight positions.
const fn all(byte: u8) -> u64 {
    u64::from_ne_bytes([byte; 8])
}

/// Returns the position of the first `byte` in `word`, counting from the lowest byte, or 8 if there is none.
#[inline]
pub fn find(word: u64, byte: u8) -> u32 {
    let zeros = word ^ all(byte);
    // Borrows affect only the bytes above the first zero, so the lowest mark is always correct.
    let marks = zeros.wrapping_sub(all(1)) & !zeros & all(0x80);
    marks.trailing_zeros() / 8
}

/// Parses the first `count` (1 to 8) characters of `word`, starting at its lowest byte. Returns `None` if any
/// of them is not a hexadecimal digit.
#[inline(always)]
pub fn value(word: u64, count: u32) -> Option<u64> {
    let missing = 64 - 8 * count;
    // Shift out the unused characters, and pad with leading '0' digits.
    let text = if missing == 0 { word } else { word << missing | all(b'0') >> (64 - missing) };
    let (low, high) = (text & all(0x7f), text & all(0x80));
    // A byte below 128 is at least `a` if adding 128 - a sets its top bit, and above `z` if adding 127 - z does.
    let digits = (low + all(0x80 - b'0')) & !(low + all(0x7f - b'9'));
    let lower = low | all(0x20);
    let letters = (lower + all(0x80 - b'a')) & !(lower + all(0x7f - b'f'));
    if (digits | letters) & all(0x80) != all(0x80) || high != 0 {
        return None;
    }
    let nibbles = (text & all(0x0f)) + (text >> 6 & all(1)) * 9;
    let bytes = (nibbles << 4 | nibbles >> 8) & 0x00ff_00ff_00ff_00ff;
    let halves = (bytes << 8 | bytes >> 16) & 0x0000_ffff_0000_ffff;
    Some((halves << 16 | halves >> 32) & 0xffff_ffff)
}

/// Parses 1 to 16 hexadecimal digits, one at a time.
pub fn slow_value(digits: &[u8]) -> Option<u64> {
    if digits.is_empty() || digits.len() > 16 {
        return None;
    }
    digits
        .iter()
        .try_fold(0, |value: u64, digit| Some(value << 4 | u64::from(char::from(*digit).to_digit(16)?)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn swar_matches_the_scalar_parser_for_every_byte() {
        for byte in 0..=255u8 {
            for position in 0..8 {
                let mut text = *b"09afAF5c";
                text[position] = byte;
                for count in 1..=8u32 {
                    let one_by_one = slow_value(&text[..count as usize]);
                    assert_eq!(value(u64::from_le_bytes(text), count), one_by_one, "{text:?} {count}");
                }
            }
        }
    }

    proptest! {
        #[test]
        fn first_comma_is_found(bytes in prop::array::uniform8(prop_oneof![Just(b','), 0u8..=255])) {
            let position = bytes.iter().position(|it| *it == b',').unwrap_or(8);
            prop_assert_eq!(find(u64::from_le_bytes(bytes), b','), position as u32);
        }
    }
}
