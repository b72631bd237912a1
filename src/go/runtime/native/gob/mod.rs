//! The native functions of `library/encoding/gob`, which copy the arguments and replies of `net/rpc`.
//!
//! They follow the rules of gob that a program can observe: unexported fields are dropped, fields with zero
//! values are not sent, and fields are matched by name. A message is a serialized [`Value`].
mod decode;
mod encode;
mod types;

use distlab_data::{Deserialize, Serialize};

use crate::runtime::bytes::Bytes;
use crate::runtime::heap::Object;
use crate::runtime::machine::{Context, ExecResult, Failed, Machine, Registers};
use crate::runtime::program::{Program, TypeId};
use crate::runtime::word::{NIL, Word, object};

/// Maximum nesting of a value or a type. It bounds the recursion, which a cyclic value would never end.
const MAX_DEPTH: usize = 100;

/// A native function of the package `encoding/gob`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Encode,
    Decode,
    HasDescriptor,
}

/// A value in a message. Pointers are replaced by their targets.
#[derive(Debug, Serialize, Deserialize)]
enum Value {
    /// A field that is not sent, or a nil interface.
    Omitted,
    Number(Word),
    Text(Bytes),
    /// All fields of a struct, the elements of a slice or array, or the keys and values of a map in turn.
    List(Vec<Self>),
    Interface(TypeId, Box<Self>),
}

/// The reason why encoding or decoding stopped.
enum Problem {
    /// Gob returns an error with this text.
    Error(String),
    /// Gob panics with this text.
    Panic(String),
    /// This is not modelled.
    Unsupported(String),
    /// The machine has recorded a failure.
    Failed,
}

impl From<Failed> for Problem {
    fn from(Failed: Failed) -> Self {
        Self::Failed
    }
}

type Coded<T = ()> = Result<T, Problem>;

fn error<T>(text: impl Into<String>) -> Coded<T> {
    Err(Problem::Error(text.into()))
}

/// Returns the depth of the next level of nesting, or fails if that is too deep.
fn deeper(depth: usize) -> Coded<usize> {
    if depth == MAX_DEPTH {
        let what = format!("an RPC message that is cyclic or nested more than {MAX_DEPTH} levels deep");
        return Err(Problem::Unsupported(what));
    }
    Ok(depth + 1)
}

impl Machine {
    pub(super) fn execute_gob(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult {
        match op {
            Op::Encode => {
                let encoded = self.encode_message(cx, regs[0], regs[1]);
                (regs[2], regs[4]) = (NIL, matches!(encoded, Err(Problem::Panic(_))).into());
                let stored = encoded.map(|it| regs[2] = self.heap.add(Object::Data(it.into())));
                regs[3] = self.problem_text(stored)?;
            }
            Op::Decode => {
                let decoded = self.decode_message(cx, regs[0], regs[1]);
                regs[2] = self.problem_text(decoded)?;
            }
            Op::HasDescriptor => {
                regs[1] =
                    self.dynamic(regs[0]).is_some_and(|it| types::has_descriptor(cx.program, it.0)).into();
            }
        }
        Ok(())
    }

    /// Encoding and decoding are steps if they may access shared memory.
    pub(super) fn is_gob_visible(&self, program: &Program, regs: &Registers, op: Op) -> bool {
        let mut worklist = match op {
            Op::Encode if self.alive > 1 => vec![regs[0]],
            Op::Decode if self.alive > 1 => vec![regs[1]],
            _ => return false,
        };
        let mut seen = std::collections::BTreeSet::new();
        while let Some(word) = worklist.pop() {
            if self.is_shared(word) {
                return true;
            }
            let it = self.heap.get(word);
            if !matches!(it, Object::Channel(_) | Object::Closure(_)) && seen.insert(object(word)) {
                it.references(program, &mut |it| worklist.push(it));
            }
        }
        false
    }

    /// Returns the Go string that describes a problem; empty if there is none.
    fn problem_text(&mut self, result: Coded) -> ExecResult<Word> {
        match result {
            Ok(()) => Ok(NIL),
            Err(Problem::Error(text) | Problem::Panic(text)) => Ok(self.new_text(text)),
            Err(Problem::Unsupported(what)) => Err(self.unsupported(what)),
            Err(Problem::Failed) => Err(Failed),
        }
    }

    /// Returns a pointer to the field or element at offset `at`, which has type `of`.
    fn part_address(&mut self, program: &Program, of: TypeId, within: Word, at: usize) -> ExecResult<Word> {
        if program.shape(of).is_box() { self.inner(within, at) } else { self.point(within, at) }
    }

    /// Returns the value of type `of` that `pointer` points to. A struct or array is not copied.
    fn target(&mut self, cx: Context, of: TypeId, pointer: Word) -> ExecResult<Word> {
        if cx.program.shape(of).is_box() { Ok(pointer) } else { self.load(cx, pointer, 0) }
    }
}
