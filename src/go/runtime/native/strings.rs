//! The native functions of the package `strings`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::word::Word;

/// A native function of the package `strings`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    IndexFrom,
    LastIndex,
    Repeat,
}

impl Machine {
    pub(super) fn execute_strings(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let text = self.text(cx.program, regs[0]);
        match op {
            Op::IndexFrom => {
                let (rest, pattern) = (&text[regs[2] as usize..], self.text(cx.program, regs[1]));
                let found = find(rest.len(), |at| rest[at], pattern.len(), |at| pattern[at]);
                regs[3] = found.map_or(-1, |it| regs[2] + it as Word);
                self.heap.spend(found.map_or(rest.len(), |it| it + pattern.len()) / 8);
            }
            Op::LastIndex => {
                let pattern = self.text(cx.program, regs[1]);
                let (length, size) = (text.len(), pattern.len());
                let found = find(length, |at| text[length - 1 - at], size, |at| pattern[size - 1 - at]);
                regs[2] = found.map_or(-1, |it| (length - size - it) as Word);
                self.heap.spend(found.map_or(length, |it| it + size) / 8);
            }
            Op::Repeat => {
                self.check_allocation((text.len() as u64).saturating_mul(regs[1] as u64) / 8)?;
                let text = self.text(cx.program, regs[0]);
                regs[2] = self.new_text(text.repeat(regs[1] as usize));
            }
        }
        Ok(Flow::Next)
    }
}

/// Returns the first offset of a pattern of `size` bytes in a text of `length` bytes. Compares rolling hashes
/// first (Rabin-Karp), so the expected time is linear.
fn find(
    length: usize,
    text: impl Fn(usize) -> u8,
    size: usize,
    pattern: impl Fn(usize) -> u8,
) -> Option<usize> {
    const BASE: u64 = 0x9E37_79B9_7F4A_7C15;
    let last = length.checked_sub(size)?;
    let extend = |hash: u64, byte: u8| hash.wrapping_mul(BASE).wrapping_add(byte.into());
    let wanted = (0..size).map(&pattern).fold(0, extend);
    let mut window = (0..size).map(&text).fold(0, extend);
    let oldest_weight = BASE.wrapping_pow(size as u32);
    for start in 0..=last {
        if window == wanted && (0..size).all(|at| text(start + at) == pattern(at)) {
            return Some(start);
        }
        if start < last {
            let dropped = oldest_weight.wrapping_mul(text(start).into());
            window = extend(window, text(start + size)).wrapping_sub(dropped);
        }
    }
    None
}
