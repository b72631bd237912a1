//! The native functions of the package `sort`, which work on a slice of any type inside an interface.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::heap::Object;
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::program::{Program, Shape, TypeId};
use crate::runtime::word::Word;

/// A native function of the package `sort`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Length,
    Swap,
}

impl Machine {
    pub(super) fn execute_sort(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let found = self.slice_in_interface(cx.program, regs[0]);
        match op {
            Op::Length => regs[1] = found.map_or(-1, |(slice, _)| self.slice(slice).length.into()),
            Op::Swap => {
                let (slice, of) = found.expect("the caller has checked that it is a slice");
                let (a, b) = (self.item(slice, regs[1])?, self.item(slice, regs[2])?);
                if cx.program.shape(of).is_box() {
                    // Pointers to the elements must keep their indices, so the contents move.
                    let (a, b) = (self.inner(a, 0)?, self.inner(b, 0)?);
                    let saved = self.copy(cx, a)?;
                    self.assign(cx, a, b)?;
                    self.assign(cx, b, saved)?;
                } else {
                    let saved = self.load(cx, a, 0)?;
                    self.transfer(cx, (a, 0), (b, 0))?;
                    self.store(cx, b, 0, saved)?;
                }
            }
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_sort_visible(&self, regs: &Registers, op: Op) -> bool {
        let is_shared = || matches!(self.heap.get(regs[0]), Object::Any(_, slice) if self.is_shared(*slice));
        op == Op::Swap && self.has_company() && is_shared()
    }

    /// Returns the slice in an interface value and the type of its elements, or `None` if it holds no slice.
    fn slice_in_interface(&self, program: &Program, word: Word) -> Option<(Word, TypeId)> {
        let Object::Any(dynamic, slice) = *self.heap.get(word) else { return None };
        let Shape::Slice { of } = *program.shape(dynamic) else { return None };
        Some((slice, of))
    }
}
