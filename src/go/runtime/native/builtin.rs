//! The native functions of `library/builtin`, which generated code and other library packages call.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};

/// A native function of the package `builtin`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    RuneToString,
}

impl Machine {
    pub(super) fn execute_builtin(&mut self, _: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        match op {
            Op::RuneToString => {
                let rune = u32::try_from(regs[0]).ok().and_then(char::from_u32);
                regs[1] = self.new_text(rune.unwrap_or(char::REPLACEMENT_CHARACTER).to_string());
            }
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_builtin_visible(&self, _: &Registers, op: Op) -> bool {
        match op {
            Op::RuneToString => false,
        }
    }
}
