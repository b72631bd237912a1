//! The native functions of `library/errors`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::program::{Program, Shape, TypeId};
use crate::runtime::word::{NIL, Word};

/// A native function of the package `errors`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    IsComparable,
    TargetFault,
    Assign,
}

impl Machine {
    pub(super) fn execute_errors(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let program = cx.program;
        match op {
            Op::IsComparable => {
                regs[1] = self.dynamic(regs[0]).is_none_or(|it| program.incomparable(it.0).is_none()).into();
            }
            Op::TargetFault => regs[1] = self.new_text(self.target_fault(program, regs[0])),
            Op::Assign => {
                let assignment = self.error_assignment(program, regs[0], regs[1]);
                match assignment {
                    Some((to, into, word)) if program.shape(to).is_box() => self.assign(cx, into, word)?,
                    Some((_, into, word)) => self.store(cx, into, 0, word)?,
                    None => {}
                }
                regs[2] = assignment.is_some().into();
            }
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_errors_visible(&self, program: &Program, regs: &Registers, op: Op) -> bool {
        op == Op::Assign
            && self.has_company()
            && self.error_assignment(program, regs[0], regs[1]).is_some_and(|it| self.is_shared(it.1))
    }

    fn target_fault(&self, program: &Program, target: Word) -> &'static str {
        match self.dynamic(target).map(|(of, word)| (program.shape(of), word)) {
            None => "errors: target cannot be nil",
            Some((Shape::Pointer { to }, word)) if word != NIL => {
                let is_valid =
                    *program.shape(*to) == Shape::Any || program.has_method(*to, "Error", "func() string");
                if is_valid { "" } else { "errors: *target must be interface or implement error" }
            }
            Some(_) => "errors: target must be a non-nil pointer",
        }
    }

    /// Returns the type and address of the variable that `target` points to, and the word that it gets for
    /// `error`. Returns `None` if the error cannot be assigned to it.
    fn error_assignment(&self, program: &Program, target: Word, error: Word) -> Option<(TypeId, Word, Word)> {
        let ((pointer, into), (of, word)) = (self.dynamic(target)?, self.dynamic(error)?);
        let Shape::Pointer { to } = *program.shape(pointer) else { return None };
        match program.shape(to) {
            Shape::Any => program.missing_methods(of, to).next().is_none().then_some((to, into, error)),
            _ => (of == to).then_some((to, into, word)),
        }
    }
}
