//! The native functions of `library/fmt`.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::calls::MAX_OUTPUT_BYTES;
use crate::runtime::formatter::spec::Spec;
use crate::runtime::formatter::template::{self, Part};
use crate::runtime::formatter::{Call, Layout, OUTPUT_LIMIT, Printer, Value};
use crate::runtime::heap::{Name, Object, Slice};
use crate::runtime::interpret::Flow;
use crate::runtime::machine::{Context, ExecResult, Machine, Registers};
use crate::runtime::program::{Kind, Program, Shape, TypeId};
use crate::runtime::word::{NIL, Word, place};

/// A native function of the package `fmt`. Its Go declaration documents it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Layout,
    Fill,
    Wrapped,
    IsNilPointer,
}

// The values of the parameter `style`. Any other is the style of `Print`.
const PRINTLN: Word = 1;
const PRINTF: Word = 2;
const ERRORF: Word = 3;

impl Machine {
    pub(super) fn execute_fmt(&mut self, cx: Context, regs: &mut Registers, op: Op) -> ExecResult<Flow> {
        let program = cx.program;
        match op {
            Op::Layout => {
                let (mut layout, next) = self.lay_out(program, regs);
                self.accept_layout(cx, &mut layout)?;
                regs[5] = self.store_calls(cx, &layout, regs[2])?;
                layout.text.truncate(layout.calls.first().map_or(usize::MAX, |it| it.at));
                (regs[4], regs[6]) = (self.new_text(layout.text), next as Word);
            }
            Op::Fill => {
                let mut text = Vec::new();
                for call in self.words_of_slice(regs[0]) {
                    self.fill_call(program, &mut text, *call);
                    if text.len() > MAX_OUTPUT_BYTES {
                        return Err(self.fail(OUTPUT_LIMIT));
                    }
                }
                regs[1] = self.new_text(text);
            }
            Op::Wrapped => regs[2] = self.wrapped_operands(program, regs[0], regs[1]),
            Op::IsNilPointer => {
                let is_nil = |(of, word)| word == NIL && matches!(program.shape(of), Shape::Pointer { .. });
                regs[1] = self.dynamic(regs[0]).is_some_and(is_nil).into();
            }
        }
        Ok(Flow::Next)
    }

    pub(super) fn is_fmt_visible(&self, program: &Program, regs: &Registers, op: Op) -> bool {
        op == Op::Layout && self.has_company() && self.lay_out(program, regs).0.reads_shared
    }

    fn words_of_slice(&self, slice: Word) -> &[Word] {
        let Slice { array, length, .. } = self.slice(slice);
        match self.heap.get(array) {
            Object::Cells(cells) => &cells.words[place(array)..][..length as usize],
            _ => &[],
        }
    }

    /// Returns the parts of the output of a call whose operands are the interface values `operands`.
    fn output_parts<'a>(
        &'a self,
        program: &'a Program,
        style: Word,
        format: Word,
        operands: &[Word],
    ) -> Vec<Part<'a>> {
        let typed = |it: &Word| self.dynamic(*it).map(|(of, word)| (program.shape(of), word));
        if matches!(style, PRINTF | ERRORF) {
            let integer = |it| match typed(it)? {
                (Shape::Int { unsigned: true, .. }, word) => Some(word.cast_unsigned().into()),
                (Shape::Int { .. }, word) => Some(word.into()),
                _ => None,
            };
            return template::parse(
                self.text(program, format),
                &Vec::from_iter(operands.iter().map(integer)),
            );
        }
        let is_string = |at: usize| matches!(typed(&operands[at]), Some((Shape::Text, _)));
        let mut parts = Vec::with_capacity(2 * operands.len());
        for at in 0..operands.len() {
            if at > 0 && (style == PRINTLN || !is_string(at - 1) && !is_string(at)) {
                parts.push(Part::text(" "));
            }
            parts.push(Part::Operand(at, Spec::plain()));
        }
        parts.extend((style == PRINTLN).then_some(Part::text("\n")));
        parts
    }

    /// Formats the arguments of `layout`. Returns the result and the index of the next part, or 0 at the end.
    fn lay_out(&self, program: &Program, regs: &Registers) -> (Layout, usize) {
        let (style, operands) = (regs[0], self.words_of_slice(regs[2]));
        let mut printer = Printer::new(self, program);
        printer.wraps = style == ERRORF;
        if self.is_shared(regs[2]) {
            printer.read(self.slice(regs[2]).array, operands.len());
        }
        let can_change =
            |(of, _): Value| program.kind(of) != Kind::Plain && *program.shape(of) != Shape::Text;
        let parts = self.output_parts(program, style, regs[1], operands);
        for (at, part) in parts.iter().enumerate().skip(regs[3] as usize) {
            if printer.has_stopped() {
                break;
            }
            match part {
                Part::Text(text) => printer.push(text),
                Part::Operand(index, _) | Part::Extra(index)
                    if !printer.layout.calls.is_empty()
                        && self.dynamic(operands[*index]).is_some_and(can_change) =>
                {
                    return (printer.layout, at);
                }
                Part::Operand(index, spec) => printer.operand(self.dynamic(operands[*index]), *spec),
                Part::Extra(index) => printer.extra(self.dynamic(operands[*index])),
            }
        }
        (printer.layout, 0)
    }

    /// Allocates a slice of zero values, which has the name of the slice `like`.
    fn slice_like(&mut self, program: &Program, like: Word, of: TypeId, length: usize) -> Word {
        let site = self.heap.get(self.slice(like).array).name().map_or(0, |it| it.site);
        let array = self.array(program, of, length, Name { site, within: NIL });
        self.heap.add(Object::Slice(Slice { array, length: length as u32, capacity: length as u32 }))
    }

    fn set_words(&mut self, object: Word, words: &[Word]) {
        if let Object::Cells(cells) = self.heap.get_mut(object) {
            cells.words.copy_from_slice(words);
        }
    }

    /// Returns the calls of a layout as a `[]call`.
    fn store_calls(&mut self, cx: Context, layout: &Layout, operands: Word) -> ExecResult<Word> {
        let program = cx.program;
        if layout.calls.is_empty() {
            return Ok(NIL);
        }
        let Some(of) = program.types.iter().position(|it| &*it.name == "fmt.call") else {
            return Err(self.unsupported("calling a method for fmt in this program"));
        };
        self.check_array_allocation(program, of as TypeId, layout.calls.len() as u64)?;
        let calls = self.slice_like(program, operands, of as TypeId, layout.calls.len());
        for (index, Call { at, value: (of, word), key, method, spec }) in layout.calls.iter().enumerate() {
            let word = match key {
                Some(text) => self.new_text(text.clone()),
                None if program.shape(*of).is_box() => self.snapshot(program, *word, NIL),
                None => *word,
            };
            let end = layout.calls.get(index + 1).map_or(layout.text.len(), |it| it.at);
            let number = |it: Option<usize>| it.map_or(-1, |it| it as Word);
            let fields = [
                self.heap.add(Object::Any(*of, word)),
                self.new_text(*method),
                u32::from(spec.letter).into(),
                self.new_text(spec.flags()),
                number(spec.width),
                number(spec.precision),
                NIL,
                false.into(),
                self.new_text(&layout.text[*at..end]),
            ];
            self.set_words(self.words_of_slice(calls)[index], &fields);
        }
        Ok(calls)
    }

    /// Appends the result of a `call`, and the text that follows it.
    fn fill_call(&self, program: &Program, out: &mut Vec<u8>, call: Word) {
        let Object::Cells(cells) = self.heap.get(call) else { return };
        let [_, method, verb, flags, width, precision, result, verbatim, after] = cells.words[..] else {
            return;
        };
        let (mut spec, result) = (Spec::default(), self.text(program, result));
        for flag in self.text(program, flags) {
            spec.set_flag(*flag);
        }
        (spec.width, spec.precision) = (width.try_into().ok(), precision.try_into().ok());
        if verbatim != 0 {
            out.extend(result);
        } else {
            let is_go_string = self.text(program, method) == b"GoString";
            spec.with_letter(if is_go_string { 's' } else { char::from(verb as u8) }).string(out, result);
        }
        out.extend(self.text(program, after));
    }

    fn wrapped_operands(&mut self, program: &Program, format: Word, operands: Word) -> Word {
        let words = self.words_of_slice(operands);
        let index = |part: &Part| match part {
            Part::Operand(index, Spec { letter: 'w', .. }) => Some(*index),
            _ => None,
        };
        let mut indices =
            Vec::from_iter(self.output_parts(program, ERRORF, format, words).iter().filter_map(index));
        indices.sort_unstable();
        let is_repeated = |at: usize| at > 0 && indices[at - 1] == indices[at];
        let wrapped = Vec::from_iter(
            (0..indices.len()).map(|at| if is_repeated(at) { NIL } else { words[indices[at]] }),
        );
        let Object::Cells(cells) = self.heap.get(self.slice(operands).array) else { return NIL };
        let slice = self.slice_like(program, operands, cells.of, wrapped.len());
        self.set_words(self.slice(slice).array, &wrapped);
        slice
    }
}
