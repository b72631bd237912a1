//! Code generation for `for … range` loops.
use std::sync::Arc;

use super::builder::Jump;
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::syntax::{Block, Expr, Kind, Name};
use super::types::{BOOL, Form, INT, INT32, Ty};
use super::value::Value;
use crate::runtime::{Instr, Kind as Word, Reg};

/// The iteration variables, and whether the clause declares them with `:=`.
type Variables<'e> = (&'e [Expr], bool);

/// The subject of a range loop over anything but a channel.
#[derive(Clone, Copy)]
enum Sequence {
    Integers(Ty),
    /// An array or a slice: the element type, and `true` for a slice.
    Elements(Ty, bool),
    Runes,
    /// A map: the register with the slice of its keys, and the types of the keys and the values.
    Entries(Reg, Ty, Ty),
}

/// The registers of a range loop. It runs while `index < end`, and `next` is the index of the next iteration.
#[derive(Clone, Copy)]
struct Cursor {
    subject: Reg,
    index: Reg,
    next: Reg,
    end: Reg,
}

impl Compiler<'_> {
    pub(crate) fn range(
        &mut self,
        label: Option<Arc<str>>,
        variables: Variables,
        over: &Expr,
        body: &Block,
    ) -> CompileResult {
        let needs_values = variables.0.get(1).is_some_and(|it| !it.is_name("_"));
        let subject = self.range_subject(variables, over, needs_values)?;
        if let Form::Channel(..) = self.types.form(subject.of) {
            return self.range_channel(label, variables, (&subject, over), body);
        }
        let mut counter = || self.builder.scoped(Word::Plain);
        let (index, next, end) = (counter()?, counter()?, counter()?);
        let cursor = Cursor { subject: self.reg(&subject)?, index, next, end };
        let sequence = self.sequence(&subject, cursor, over)?;
        let types = match sequence {
            Sequence::Integers(of) => vec![of],
            Sequence::Elements(inner, _) => vec![INT, inner],
            Sequence::Runes => vec![INT, INT32],
            Sequence::Entries(_, key, value) => vec![key, value],
        };
        self.prepare_variables(variables, &types)?;
        self.emit(Instr::Int { to: index, value: 0 });
        let to_condition = self.builder.jump(Instr::Jump { to: 0 });
        let (begin, mark, at) = (self.builder.here(), self.builder.temporary.len(), self.builder.at);
        self.emit(Instr::AddInt { to: next, a: index, value: 1 });
        let (values, skip) = self.iteration_values(sequence, cursor, needs_values)?;
        self.bind_variables(variables, values)?;
        self.builder.end_statement(mark);
        let exits = self.breakable(label, true, |compiler| compiler.block(body))?;
        self.builder.patch_here(exits.continues.into_iter().chain(skip));
        self.set_position(at);
        self.emit(Instr::Copy { to: index, from: next });
        self.builder.patch_here([to_condition]);
        let again = self.builder.jump(Instr::JumpIfLess { a: index, b: end, to: 0 });
        self.builder.patch_to([again], begin);
        self.builder.patch_here(exits.breaks);
        Ok(())
    }

    /// Evaluates the range expression once.
    fn range_subject(
        &mut self,
        (targets, defines): Variables,
        over: &Expr,
        needs_values: bool,
    ) -> CompileResult<Value> {
        let begin = self.builder.len();
        let mut value = self.expr(over)?;
        if self.types.array(value.of).is_some() && !needs_values {
            // Only the length is needed, so the array is neither read nor copied.
            self.discard_array(&value, over, begin)?;
            return Ok(Value::constant(value.of, Constant::Nil));
        }
        // In `for i = range 10`, the constant takes the type of `i`.
        if let ([target], false, true) =
            (targets, defines, self.types.is_untyped(value.of) && self.types.is_integer(value.of))
        {
            let begin = self.builder.len();
            let of = self.target(target)?.of().filter(|it| self.types.is_integer(*it));
            self.builder.truncate(begin);
            value = self.coerce(value, of.unwrap_or(INT), over, "range clause")?;
        }
        let value = self.typed(value, over, "range clause")?;
        self.keep(&value)
    }

    /// Classifies the subject, and emits the code that sets `cursor.end`.
    fn sequence(&mut self, subject: &Value, cursor: Cursor, over: &Expr) -> CompileResult<Sequence> {
        let Cursor { subject: from, end: to, .. } = cursor;
        if let Some((length, inner)) = self.types.array(subject.of) {
            self.emit(Instr::Int { to, value: length as i32 });
            return Ok(Sequence::Elements(inner, false));
        }
        let (instr, sequence) = match *self.types.form(subject.of) {
            Form::Int { .. } => (Instr::Copy { to, from }, Sequence::Integers(subject.of)),
            Form::Slice(inner) => (Instr::Length { to, of: from }, Sequence::Elements(inner, true)),
            Form::Text => (Instr::TextLength { to, from }, Sequence::Runes),
            Form::Map(key, value) => {
                let keys = self.builder.scoped(Word::Reference)?;
                self.emit(Instr::MapKeys { to: keys, map: from });
                (Instr::Length { to, of: keys }, Sequence::Entries(keys, key, value))
            }
            Form::Function(_) => {
                return error(over.at, "range over a function (an iterator) is not supported");
            }
            _ => return self.invalid("cannot range over", subject, over, ""),
        };
        self.emit(instr);
        Ok(sequence)
    }

    /// Loads the values of one iteration. Also returns the jump that skips a map entry deleted meanwhile.
    fn iteration_values(
        &mut self,
        sequence: Sequence,
        cursor: Cursor,
        needs_values: bool,
    ) -> CompileResult<(Vec<Value>, Option<Jump>)> {
        let Cursor { subject, index, next, .. } = cursor;
        let position = Value::aliased(INT, index);
        let values = match sequence {
            Sequence::Integers(of) => vec![Value::aliased(of, index)],
            Sequence::Elements(..) if !needs_values => vec![position],
            Sequence::Elements(inner, of_slice) => {
                let place = self.element(subject, index, inner, of_slice)?;
                vec![position, self.read(&place)?]
            }
            Sequence::Runes => {
                let rune = self.emit_value(INT32, |to| Instr::Character { to, text: subject, at: index })?;
                self.emit(Instr::Also { to: next });
                vec![position, rune]
            }
            Sequence::Entries(keys, key_type, value_type) => {
                let key = self.emit_reg(key_type, |to| Instr::NextKey { to, keys, index })?;
                let value = self.emit_reg(value_type, |to| Instr::MapGet { to, map: subject, key })?;
                let is = self.emit_reg(BOOL, |to| Instr::Also { to })?;
                let skip = self.builder.jump(Instr::JumpUnless { is, to: 0 });
                return Ok((
                    vec![Value::aliased(key_type, key), Value::aliased(value_type, value)],
                    Some(skip),
                ));
            }
        };
        Ok((values, None))
    }

    fn range_channel(
        &mut self,
        label: Option<Arc<str>>,
        variables: Variables,
        (subject, over): (&Value, &Expr),
        body: &Block,
    ) -> CompileResult {
        let (channel, inner) = self.receiving(subject, over)?;
        self.prepare_variables(variables, &[inner])?;
        let (begin, mark) = (self.builder.here(), self.builder.temporary.len());
        let ok = self.temporary(BOOL)?;
        let value = self.emit_value(inner, |to| Instr::Receive { to, ok, channel })?;
        let end = self.builder.jump(Instr::JumpUnless { is: ok, to: 0 });
        self.bind_variables(variables, vec![value])?;
        self.builder.end_statement(mark);
        let exits = self.breakable(label, true, |compiler| compiler.block(body))?;
        self.builder.patch_to(exits.continues, begin);
        self.builder.jump_to(begin);
        self.builder.patch_here(exits.breaks.into_iter().chain([end]));
        Ok(())
    }

    /// Checks the iteration variables, and declares them now if all iterations share them.
    fn prepare_variables(&mut self, (targets, defines): Variables, types: &[Ty]) -> CompileResult {
        if let Some(extra) = targets.get(types.len()) {
            return error(extra.at, "range over an integer or a channel permits only one iteration variable");
        }
        if defines && self.shares_loop_variables(self.builder.at) {
            for (target, of) in targets.iter().zip(types) {
                self.declare(&variable_name(target)?, *of, None)?;
            }
        }
        Ok(())
    }

    /// Assigns the values of one iteration to the iteration variables.
    fn bind_variables(&mut self, (targets, defines): Variables, values: Vec<Value>) -> CompileResult {
        let targets = &targets[..targets.len().min(values.len())];
        if !defines {
            return self.assign_values(targets, values.into_iter().zip(targets).collect(), "range clause");
        }
        for (target, value) in targets.iter().zip(&values) {
            match self.builder.locals.get(&target.at).copied() {
                Some(shared) => self.write(&self.local_place(shared), value)?,
                None => self.declare(&variable_name(target)?, value.of, Some(value))?,
            }
        }
        Ok(())
    }
}

fn variable_name(it: &Expr) -> CompileResult<Name> {
    match &it.kind {
        Kind::Name(text) => Ok(Name { at: it.at, text: Arc::clone(text) }),
        _ => error(it.at, "non-name on left side of :="),
    }
}
