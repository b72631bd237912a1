//! The native functions of `library/builtin`, which generated code and other library packages call.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::bytes::decode_rune;
use crate::runtime::heap::{Object, Slice};
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::word::Word;

/// A native function of the package `builtin`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    RuneToString,
    BytesToString,
    RunesToString,
    FillBytes,
    FillRunes,
    CountRunes,
    CopyString,
    Unsupported,
}

impl Machine {
    pub(super) fn execute_builtin(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        match op {
            Op::RuneToString => regs[1] = self.new_text(character(regs[0]).to_string()),
            Op::BytesToString => {
                let bytes: Vec<u8> = self.read_items(cx, regs[0])?.into_iter().map(|it| it as u8).collect();
                regs[1] = self.new_text(bytes);
            }
            Op::RunesToString => {
                let text: String = self.read_items(cx, regs[0])?.into_iter().map(character).collect();
                regs[1] = self.new_text(text);
            }
            Op::FillBytes => {
                let words: Vec<_> = self.text(cx.program, regs[1]).iter().map(|it| Word::from(*it)).collect();
                self.fill(regs[0], &words);
            }
            Op::FillRunes => {
                let words: Vec<_> = runes(self.text(cx.program, regs[1])).collect();
                self.fill(regs[0], &words);
            }
            Op::CountRunes => regs[1] = runes(self.text(cx.program, regs[0])).count() as Word,
            Op::CopyString => {
                let into = self.slice(regs[0]);
                let text = self.text(cx.program, regs[1]);
                let bytes = text[..text.len().min(into.length as usize)].to_vec();
                self.heap.spend(bytes.len());
                for (at, byte) in bytes.iter().enumerate() {
                    self.store(cx, into.array, at, (*byte).into())?;
                }
                regs[2] = bytes.len() as Word;
            }
            Op::Unsupported => {
                let what = String::from_utf8_lossy(self.text(cx.program, regs[0])).into_owned();
                return Err(self.unsupported(what));
            }
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_builtin_visible(&self, regs: &Registers, op: Op) -> bool {
        matches!(op, Op::BytesToString | Op::RunesToString | Op::CopyString)
            && self.has_company()
            && self.is_shared(regs[0])
    }

    /// Reads all elements of a slice of numbers.
    fn read_items(&mut self, cx: Context, slice: Word) -> ExecResult<Vec<Word>> {
        let Slice { array, length, .. } = self.slice(slice);
        self.heap.spend(length as usize);
        (0..length as usize).map(|at| self.load(cx, array, at)).collect()
    }

    /// Initializes the first elements of a new slice.
    fn fill(&mut self, slice: Word, words: &[Word]) {
        let array = self.slice(slice).array;
        if let Object::Cells(cells) = self.heap.get_mut(array) {
            cells.words[..words.len()].copy_from_slice(words);
        }
    }
}

fn character(rune: Word) -> char {
    u32::try_from(rune).ok().and_then(char::from_u32).unwrap_or(char::REPLACEMENT_CHARACTER)
}

fn runes(mut bytes: &[u8]) -> impl Iterator<Item = Word> {
    std::iter::from_fn(move || {
        let (rune, length) = decode_rune(bytes);
        bytes = bytes.get(length..)?;
        Some(u32::from(rune).into())
    })
}
