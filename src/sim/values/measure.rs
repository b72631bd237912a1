//! The size of a message and a hash of its content, from one walk over its serialized form.
use std::convert::Infallible;
use std::hash::Hasher;

use postcard::ser_flavors::Flavor;

use crate::Protocol;
use crate::recorders::fingerprint::Fingerprint;

const FNV_OFFSET: u64 = 0xCBF2_9CE4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01B3;

/// The number of serialized bytes, and their hash: FNV-1a, except that a string is hashed by words.
struct Measured {
    size: u64,
    hash: u64,
}

impl Flavor for Measured {
    type Output = Self;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline(always)]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.size += 1;
        self.hash = (self.hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        let mut hasher = Fingerprint::new(self.hash);
        hasher.write(bytes);
        (self.size, self.hash) = (self.size + bytes.len() as u64, hasher.finish());
        Ok(())
    }

    fn finalize(self) -> Result<Self, Infallible> {
        Ok(self)
    }
}

fn walk<P: Protocol>(msg: &P::Msg) -> Measured {
    postcard::serialize_with_flavor(msg, Measured { size: 0, hash: FNV_OFFSET })
        .expect("messages are serializable")
}

/// Returns the size of a message in bytes, and its digest unless it states its [weight](Protocol::weight).
#[inline(never)]
pub(crate) fn measure<P: Protocol>(msg: &P::Msg) -> (u64, Option<u64>) {
    if let Some(weight) = P::weight(msg) {
        return (weight, None);
    }
    let Measured { size, hash } = walk::<P>(msg);
    (size, Some(hash))
}

/// Returns the size of a message in bytes, from [`Protocol::weight`] or by serializing it.
pub fn size_of_message<P: Protocol>(msg: &P::Msg) -> u64 {
    measure::<P>(msg).0
}

/// Returns the number of bytes of a serialized message, whatever its weight is.
pub fn serialized_size<P: Protocol>(msg: &P::Msg) -> u64 {
    walk::<P>(msg).size
}
