//! The labels of a function, and the rules for `goto`.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::builder::Jump;
use super::diagnostic::{CompileResult, error};
use super::syntax::Name;

/// An open block: its number, and the number of variables that it has declared so far.
type OpenBlock = (u32, u32);

/// A `goto` before its label: its source offset, its instruction, and its enclosing blocks.
type ForwardJump = (u32, Jump, Vec<OpenBlock>);

/// The labels of the function under construction, and the blocks that enclose the current statement.
#[derive(Debug, Default)]
pub(crate) struct Labels {
    open: Vec<OpenBlock>,
    blocks: u32,
    /// The instruction and the block of each label so far.
    defined: SortedMap<Arc<str>, (usize, u32)>,
    /// The forward jumps, by label.
    pending: SortedMap<Arc<str>, Vec<ForwardJump>>,
}

impl Labels {
    pub(crate) fn open_block(&mut self) {
        self.blocks += 1;
        self.open.push((self.blocks, 0));
    }

    pub(crate) fn close_block(&mut self) {
        self.open.pop();
    }

    /// Records that the innermost block declares a variable.
    pub(crate) fn declare_variable(&mut self) {
        if let Some(block) = self.open.last_mut() {
            block.1 += 1;
        }
    }

    /// Defines a label at the instruction `here`, and returns the forward jumps to it.
    pub(crate) fn define(&mut self, label: &Name, here: usize) -> CompileResult<Vec<Jump>> {
        let (block, declared) = self.open.last().copied().unwrap_or_default();
        if self.defined.insert(Arc::clone(&label.text), (here, block)).is_some() && &*label.text != "_" {
            return error(label.at, format!("label {} already defined", label.text));
        }
        let check = |(at, jump, open): ForwardJump| match open.iter().find(|it| it.0 == block) {
            Some(it) if it.1 == declared => Ok(jump),
            Some(_) => error(at, format!("goto {} jumps over variable declaration", label.text)),
            None => error(at, format!("goto {} jumps into block", label.text)),
        };
        self.pending.remove(&label.text).unwrap_or_default().into_iter().map(check).collect()
    }

    /// Returns the target of the `goto` at instruction `jump`, or `None` if its label is still to come.
    pub(crate) fn target(&mut self, label: &Name, jump: Jump) -> CompileResult<Option<usize>> {
        match self.defined.get(&label.text) {
            Some((to, block)) if self.open.iter().any(|it| it.0 == *block) => Ok(Some(*to)),
            Some(_) => error(label.at, format!("goto {} jumps into block", label.text)),
            None => {
                self.pending.entry(Arc::clone(&label.text)).or_default().push((
                    label.at,
                    jump,
                    self.open.clone(),
                ));
                Ok(None)
            }
        }
    }

    /// Fails if a `goto` names a label that the function does not have.
    pub(crate) fn finish(&self) -> CompileResult {
        match self.pending.iter().next() {
            Some((label, jumps)) => error(jumps[0].0, format!("label {label} not defined")),
            None => Ok(()),
        }
    }
}
