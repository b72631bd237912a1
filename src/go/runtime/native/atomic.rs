//! The native functions of `library/sync/atomic`. Its other functions are instructions.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::heap::Object;
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::word::Word;

/// A native function of the package `sync/atomic`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    #[serde(alias = "AndInt32", alias = "AndInt64", alias = "AndUint32", alias = "AndUint64")]
    #[serde(alias = "AndUintptr")]
    And,
    #[serde(alias = "OrInt32", alias = "OrInt64", alias = "OrUint32", alias = "OrUint64")]
    #[serde(alias = "OrUintptr")]
    Or,
    ValueLoad,
    ValueStore,
    ValueSwap,
    ValueReplace,
    TypesDiffer,
    ValueFailSwap,
}

impl Machine {
    pub(super) fn execute_atomic(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let at = regs[0];
        match op {
            Op::And | Op::Or => {
                let old = self.inner(at, 0)?;
                self.atomic_update(cx, at, if op == Op::And { old & regs[1] } else { old | regs[1] })?;
                regs[2] = old;
            }
            Op::ValueLoad => regs[1] = self.atomic_load(cx, at)?,
            Op::ValueStore | Op::ValueSwap => {
                let (old, new) = (self.inner(at, 0)?, regs[1]);
                let ok = !self.types_differ(old, new);
                match (op, ok) {
                    (_, false) => {}
                    (Op::ValueStore, true) => self.atomic_store(cx, at, new)?,
                    (_, true) => self.atomic_update(cx, at, new)?,
                }
                if op == Op::ValueStore {
                    regs[2] = ok.into();
                } else {
                    (regs[2], regs[3]) = (old, ok.into());
                }
            }
            Op::ValueReplace => {
                let unchanged = self.inner(at, 0)? == regs[1];
                if unchanged {
                    self.atomic_update(cx, at, regs[2])?;
                }
                regs[3] = unchanged.into();
            }
            Op::ValueFailSwap => self.failed_swap(cx, at)?,
            Op::TypesDiffer => regs[2] = self.types_differ(regs[0], regs[1]).into(),
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_atomic_visible(&self, op: Op) -> bool {
        !matches!(op, Op::TypesDiffer | Op::ValueFailSwap) && self.has_company()
    }

    fn types_differ(&self, a: Word, b: Word) -> bool {
        matches!((self.heap.get(a), self.heap.get(b)), (Object::Any(a, _), Object::Any(b, _)) if a != b)
    }
}
