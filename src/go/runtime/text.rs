//! Strings: their allocation, and access to their bytes.
use super::bytes::Bytes;
use super::heap::Object;
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::Program;
use super::word::{NIL, Word, literal_index};

impl Machine {
    pub(super) fn text<'a>(&'a self, program: &'a Program, word: Word) -> &'a [u8] {
        if word < NIL {
            return program.texts[literal_index(word)].as_bytes();
        }
        match self.heap.get(word) {
            Object::Text(text) => text,
            _ => &[],
        }
    }

    /// Allocates a string. The empty string is always represented as nil.
    pub(super) fn new_text(&mut self, text: impl Into<Bytes>) -> Word {
        let text = text.into();
        if text.is_empty() { NIL } else { self.heap.add(Object::Text(text)) }
    }

    /// Evaluates a slice expression on a string. The argument area holds the low and high bounds; -1 means
    /// omitted.
    pub(super) fn text_part(&mut self, cx: Context, regs: &Registers, word: Word) -> ExecResult<Word> {
        let length = self.text(cx.program, word).len() as Word;
        let [low, high, _] =
            self.bounds([regs.0[cx.own], regs.0[cx.own + 1], -1], length, length, "length")?;
        let part = Bytes::from(&self.text(cx.program, word)[low as usize..high as usize]);
        Ok(self.new_text(part))
    }

    pub(super) fn byte_at(&mut self, cx: Context, text: Word, index: Word) -> ExecResult<Word> {
        let text = self.text(cx.program, text);
        let (length, found) = (text.len(), usize::try_from(index).ok().and_then(|it| text.get(it)));
        found.map(|it| Word::from(*it)).ok_or_else(|| self.out_of_range(index, length))
    }
}
