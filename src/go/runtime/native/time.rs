//! The native functions of `library/time` and `library/math/rand`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, Machine, Registers};
use crate::runtime::symbols::{Node, is_symbol};
use crate::runtime::timer::START_UNIX_SECONDS;
use crate::runtime::word::Word;

/// The largest number that a program is assumed to add to the time to get a seed, such as a node's ID.
const MAX_SEED_OFFSET: u64 = 1 << 20;

/// A native function of the packages `time`, `math/rand` and `math/rand/v2`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    IsSymbolic,
    Displayed,
    Bits,
    IsFromClock,
    #[serde(alias = "TimerKeepStale", alias = "TickerKeepStale")]
    KeepStale,
    InUnits,
}

impl Machine {
    pub(super) fn execute_time(&mut self, cx: Context, regs: &mut Registers, op: Op) -> Flow {
        match op {
            Op::IsSymbolic => regs[1] = is_symbol(regs[0]).into(),
            Op::Displayed => regs[1] = regs[0],
            Op::KeepStale => self.keep_stale_values(regs[0]),
            Op::InUnits => regs[2] = self.symbols.add(Node::InUnits(regs[0], regs[1])),
            Op::Bits => regs[0] = self.draw((Word::MIN, Word::MAX)),
            Op::IsFromClock => {
                regs[1] = (is_symbol(regs[0]) || cx.program.reads_time() && self.is_timestamp(regs[0])).into()
            }
        }
        Flow::Next
    }

    /// Returns `true` if `seed` is close to a Unix time since the start of the program, in any usual unit.
    fn is_timestamp(&self, seed: Word) -> bool {
        [1, 1_000, 1_000_000, 1_000_000_000].into_iter().any(|per_second| {
            let start = START_UNIX_SECONDS * per_second;
            let now = start.saturating_add_unsigned(self.now / (1_000_000_000 / per_second as u64));
            seed.abs_diff(seed.clamp(start, now)) <= MAX_SEED_OFFSET
        })
    }
}
