//! Splitting of references at page boundaries.
use distlab_sim::Invalid;

use super::References;

/// Splits references at the boundaries of pages of `2^page_bits` bytes, or leaves them whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pieces {
    /// The page size minus one. All ones means that references are never split.
    mask: u64,
}

impl Pieces {
    /// Leaves all references whole.
    pub const WHOLE: Self = Self { mask: u64::MAX };

    /// Creates a splitter for pages of `2^page_bits` bytes. With `None`, references stay whole.
    pub fn of(page_bits: Option<u32>) -> Result<Self, Invalid> {
        match page_bits {
            None => Ok(Self::WHOLE),
            Some(bits @ 0..=63) => Ok(Self { mask: (1 << bits) - 1 }),
            Some(bits) => Err(Invalid::new("page_bits", bits, "an integer from 0 to 63, or None")),
        }
    }

    /// Returns `true` if the `size` bytes at `address` lie within one page. A reference of size 0 touches the
    /// page of its address.
    #[inline]
    fn fits(self, address: u64, size: u32) -> bool {
        (address & self.mask).saturating_add(u64::from(size)) <= self.mask.saturating_add(1)
    }

    /// Appends a reference to `out`, as one reference for each page that it touches. Returns `false`, and
    /// appends nothing, if it extends past the end of the address space.
    #[inline]
    pub fn push(self, out: &mut References, address: u64, kind: u8, size: u32) -> bool {
        if self.fits(address, size) && address.checked_add(u64::from(size)).is_some() {
            out.push(address, kind, size);
            return true;
        }
        self.push_all(out, address, kind, size)
    }

    #[cold]
    fn push_all(self, out: &mut References, mut address: u64, kind: u8, size: u32) -> bool {
        // The last byte may be at `u64::MAX`, so the exclusive end could overflow and is never computed.
        if size > 0 && address.checked_add(u64::from(size) - 1).is_none() {
            return false;
        }
        let mut rest = u64::from(size);
        while rest > 0 && self.mask != u64::MAX {
            let piece = rest.min(self.mask - (address & self.mask) + 1);
            out.push(address, kind, piece as u32);
            rest -= piece;
            address = address.wrapping_add(piece);
        }
        if rest > 0 || size == 0 {
            out.push(address, kind, rest as u32);
        }
        true
    }

    /// Returns the number of references that splitting this one produces: one for each page that it touches.
    #[inline]
    pub fn count(self, address: u64, size: u32) -> u64 {
        if self.fits(address, size) {
            return 1;
        }
        // The mask is not all ones here, so a page has at most 2^63 bytes and nothing overflows.
        let page = self.mask + 1;
        ((address & self.mask) + u64::from(size)).div_ceil(page)
    }
}

/// An error from splitting references.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitError {
    /// The reference at this index extends past the end of the address space.
    PastTheEnd(usize),
    /// Splitting would produce this many references, which do not fit in memory.
    TooMany(u64),
    /// The caller cancelled the operation.
    Cancelled,
}

/// Splits all references at page boundaries. `keep_going` is polled every 4096 references, and cancels the
/// operation by returning `false`.
pub fn cut(
    addresses: &[u64],
    kinds: &[u8],
    sizes: &[u32],
    pieces: Pieces,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<References, SplitError> {
    assert!(
        addresses.len() == kinds.len() && addresses.len() == sizes.len(),
        "columns must have equal lengths"
    );
    let total: u64 = addresses.iter().zip(sizes).map(|(address, size)| pieces.count(*address, *size)).sum();
    let mut out = References::default();
    let capacity = usize::try_from(total).map_err(|_| SplitError::TooMany(total))?;
    let reserved = out.addresses.try_reserve_exact(capacity);
    let reserved = reserved.and_then(|()| out.kinds.try_reserve_exact(capacity));
    reserved.and_then(|()| out.sizes.try_reserve_exact(capacity)).map_err(|_| SplitError::TooMany(total))?;
    for (at, ((address, kind), size)) in addresses.iter().zip(kinds).zip(sizes).enumerate() {
        if at % 4096 == 0 && !keep_going() {
            return Err(SplitError::Cancelled);
        }
        if !pieces.push(&mut out, *address, *kind, *size) {
            return Err(SplitError::PastTheEnd(at));
        }
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn push(pieces: Pieces, address: u64, size: u32) -> Option<Vec<(u64, u32)>> {
        let mut out = References::default();
        pieces.push(&mut out, address, 0, size).then(|| {
            assert_eq!(out.len() as u64, pieces.count(address, size));
            out.addresses.into_iter().zip(out.sizes).collect()
        })
    }

    #[test]
    fn pieces_end_where_pages_end() {
        let pages = Pieces::of(Some(12)).unwrap();
        assert_eq!(push(pages, 0xffc, 4), Some(vec![(0xffc, 4)]));
        assert_eq!(push(pages, 0xffd, 4), Some(vec![(0xffd, 3), (0x1000, 1)]));
        assert_eq!(push(pages, 0xfff, 4098), Some(vec![(0xfff, 1), (0x1000, 4096), (0x2000, 1)]));
        assert_eq!(push(Pieces::WHOLE, 0xffd, 4), Some(vec![(0xffd, 4)]));
        assert_eq!(push(pages, 0xfff, 0), Some(vec![(0xfff, 0)]));
    }

    #[test]
    fn reference_may_end_at_the_last_address_but_not_beyond() {
        for pieces in [Pieces::WHOLE, Pieces::of(Some(12)).unwrap(), Pieces::of(Some(63)).unwrap()] {
            assert_eq!(push(pieces, u64::MAX - 3, 4), Some(vec![(u64::MAX - 3, 4)]), "{pieces:?}");
            assert_eq!(push(pieces, u64::MAX - 3, 5), None, "{pieces:?}");
            assert_eq!(push(pieces, u64::MAX, 0), Some(vec![(u64::MAX, 0)]), "{pieces:?}");
        }
        assert!(Pieces::of(Some(64)).is_err());
    }

    proptest! {
        #[test]
        fn pieces_cover_exactly_the_reference(address in 0u64..1 << 20, size in 1u32..5000, bits in 3u32..14) {
            let parts = push(Pieces::of(Some(bits)).unwrap(), address, size).unwrap();
            let mut next = address;
            for (start, size) in &parts {
                prop_assert_eq!(*start, next);
                next += u64::from(*size);
                prop_assert_eq!(start >> bits, (next - 1) >> bits);
            }
            prop_assert_eq!(next, address + u64::from(size));
            prop_assert_eq!(parts.len() as u64, ((next - 1) >> bits) - (address >> bits) + 1);
        }
    }
}
