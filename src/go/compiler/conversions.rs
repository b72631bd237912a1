//! Explicit type conversions.
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::library::BUILTIN;
use super::syntax::{Call, Expr};
use super::types::{Form, INT, NIL, TEXT, Ty, default_type};
use super::value::{Operand, Value};
use crate::runtime::{Instr, Unary};

impl Compiler<'_> {
    /// Compiles `T(x)`.
    pub(crate) fn conversion(&mut self, call: &Call, it: &Expr) -> CompileResult<Value> {
        let to = self.type_of(&call.callee)?;
        self.define_type(to)?;
        let ([expr], false) = (&call.arguments[..], call.spreads) else {
            return error(it.at, format!("wrong argument count in conversion to {}", self.types.name(to)));
        };
        let value = self.expr_for(expr, Some(to))?;
        let basic = self.is_number(to) || self.types.is_bool(to) || self.types.is_text(to);
        match &value.operand {
            Operand::Constant(code) if self.types.is_text(to) && self.types.is_integer(value.of) => {
                let rune = code.as_int().and_then(|it| char::from_u32(it.try_into().ok()?));
                Ok(Value::constant(
                    to,
                    Constant::text(&rune.unwrap_or(char::REPLACEMENT_CHARACTER).to_string()),
                ))
            }
            Operand::Constant(constant) if basic && *constant != Constant::Nil => {
                let value = self.coerce_constant(constant, value.of, to, expr, "conversion")?;
                // A value of a type parameter is never constant.
                if self.bindings.iter().any(|it| call.callee.is_name(&it.0)) {
                    return Ok(Value::fresh(to, self.reg(&value)?));
                }
                Ok(value)
            }
            Operand::Pending(..) if self.is_number(to) => self.coerce(value, to, expr, "conversion"),
            _ if value.of == NIL || self.types.is_interface(to) => self.coerce(value, to, expr, "conversion"),
            _ => {
                let value = self.typed(value, expr, "conversion")?;
                let converted = self.convert(&value, to)?;
                converted.map_or_else(
                    || {
                        self.invalid(
                            "cannot convert",
                            &value,
                            expr,
                            &format!(" to type {}", self.types.name(to)),
                        )
                    },
                    Ok,
                )
            }
        }
    }

    fn is_number(&self, of: Ty) -> bool {
        self.types.is_integer(of) || self.types.is_float(of)
    }

    /// Converts a typed value. Returns `None` if Go has no such conversion.
    fn convert(&mut self, value: &Value, to: Ty) -> CompileResult<Option<Value>> {
        let forms = [value.of, to].map(|it| self.types.form(default_type(it)).clone());
        let pointees = [value.of, to].map(|it| self.types.pointee(it).map(|it| self.types.form(it)));
        if self.types.same_without_tags(&forms[0], &forms[1])
            || matches!(pointees, [Some(from), Some(into)] if self.types.same_without_tags(from, into))
            || self.is_assignable(value.of, to)
        {
            return Ok(Some(Value { of: to, ..value.clone() }));
        }
        if self.is_number(value.of) && self.is_number(to) {
            return self.convert_number(value, to).map(Some);
        }
        let is_byte = |inner: &Ty| match self.types.form(*inner) {
            Form::Int { bytes: 1, signed: false } => Some(true),
            Form::Int { bytes: 4, signed: true } => Some(false),
            _ => None,
        };
        let function = match &forms {
            [Form::Int { .. }, Form::Text] => Some("runeToString"),
            [Form::Slice(inner), Form::Text] => {
                is_byte(inner).map(|it| if it { "bytesToString" } else { "runesToString" })
            }
            [Form::Text, Form::Slice(inner)] => {
                return is_byte(inner).map(|it| self.string_to_slice(value, to, *inner, it)).transpose();
            }
            [Form::Slice(inner), Form::Array(length, same)] if inner == same => {
                return self.slice_to_array(value, to, *length).map(Some);
            }
            [Form::Slice(_), Form::Pointer(_)] if self.types.array(to).is_some() => {
                return error(self.builder.at, "converting a slice to an array pointer is not supported");
            }
            _ => None,
        };
        let Some(function) = function else { return Ok(None) };
        Ok(Some(Value { of: to, ..self.call_library(BUILTIN, function, std::slice::from_ref(value))? }))
    }

    /// Converts a string to a slice of bytes or of runes. The array is allocated here and not by the library,
    /// so that reports name it after the program's variable.
    fn string_to_slice(&mut self, value: &Value, to: Ty, inner: Ty, bytes: bool) -> CompileResult<Value> {
        let from = self.reg(&Value { of: TEXT, ..value.clone() })?;
        let text = Value::aliased(TEXT, from);
        let length = if bytes {
            self.emit_reg(INT, |to| Instr::TextLength { to, from })?
        } else {
            let name = self.next_name.take();
            let count = self.call_library(BUILTIN, "countRunes", std::slice::from_ref(&text))?;
            self.next_name = name;
            self.reg(&count)?
        };
        let slice = Value::fresh(to, self.make_slice(to, inner, &[Some(length), None], self.builder.at)?);
        self.call_library(BUILTIN, if bytes { "fillBytes" } else { "fillRunes" }, &[slice.clone(), text])?;
        Ok(slice)
    }

    fn convert_number(&mut self, value: &Value, of: Ty) -> CompileResult<Value> {
        let op = match (self.types.is_float(value.of), self.types.is_float(of)) {
            (false, true) if self.types.is_unsigned(value.of) => Some(Unary::UnsignedToFloat),
            (false, true) => Some(Unary::ToFloat),
            (true, false) if *self.types.form(of) == (Form::Int { bytes: 8, signed: false }) => {
                Some(Unary::ToUnsigned)
            }
            (true, false) => Some(match self.types.form(of) {
                Form::Int { bytes: 1 | 2, .. } | Form::Int { bytes: 4, signed: true } => Unary::ToInt32,
                _ => Unary::ToInt,
            }),
            _ => None,
        };
        let from = self.reg(value)?;
        let to =
            self.emit_reg(of, |to| op.map_or(Instr::Copy { to, from }, |op| Instr::Unary { op, to, from }))?;
        Ok(self.narrowed(to, of))
    }

    /// Copies the first elements of a slice to a new array, and panics if the slice is too short.
    fn slice_to_array(&mut self, slice: &Value, of: Ty, length: u32) -> CompileResult<Value> {
        let from = self.reg(slice)?;
        let available = self.emit_value(INT, |to| Instr::Length { to, of: from })?;
        self.call_library(
            BUILTIN,
            "checkArrayLength",
            &[available, Value::constant(INT, Constant::int(length))],
        )?;
        let array = self.allocate(of, self.builder.at)?;
        self.pass_bounds(&[None; 3])?;
        let into = self.emit_reg(slice.of, |to| Instr::SliceOf { to, from: array })?;
        self.emit_reg(INT, |to| Instr::CopyItems { to, into, from })?;
        Ok(Value::fresh(of, array))
    }
}
