//! The native functions of `library/context`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::heap::Object;
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};

/// A native function of the package `context`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    TypeName,
    HasComparableType,
    StartTime,
}

impl Machine {
    pub(super) fn execute_context(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        match op {
            Op::TypeName => {
                let Object::Any(of, _) = self.heap.get(regs[0]) else { return Err(self.nil_pointer()) };
                regs[1] = self.new_text(cx.program.types[*of as usize].name.to_string());
            }
            Op::HasComparableType => {
                let Object::Any(of, _) = self.heap.get(regs[0]) else { return Err(self.nil_pointer()) };
                regs[1] = cx.program.incomparable(*of).is_none().into();
            }
            Op::StartTime if self.explores() && !cx.program.reads_time() => regs[0] = 0,
            Op::StartTime => regs[0] = self.read_clock_locally(cx.me),
        }
        Ok(Flow::Next)
    }
}
