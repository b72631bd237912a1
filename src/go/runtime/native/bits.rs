//! The native functions of the package `math/bits`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::Registers;
use crate::runtime::word::Word;

/// A native function of the package `math/bits`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Len64,
    OnesCount64,
    Reverse64,
    ReverseBytes64,
    Mul64,
}

impl Op {
    pub(super) fn execute(self, regs: &mut Registers) -> Flow {
        let x = regs[0];
        match self {
            Self::Len64 => regs[1] = (64 - x.leading_zeros()).into(),
            Self::OnesCount64 => regs[1] = x.count_ones().into(),
            Self::Reverse64 => regs[1] = x.reverse_bits(),
            Self::ReverseBytes64 => regs[1] = x.swap_bytes(),
            Self::Mul64 => {
                let product = u128::from(x as u64) * u128::from(regs[1] as u64);
                (regs[2], regs[3]) = ((product >> 64) as Word, product as Word);
            }
        }
        Flow::Next
    }
}
