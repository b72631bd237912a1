//! Compile-time descriptions of values (constants and registers), and the rules for assignability.
use std::sync::Arc;

use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::syntax::{Expr, Kind};
use super::types::{
    ANY, BOOL, FLOAT, Form, INT, INT32, NIL, TEXT, Ty, UNTYPED_BOOL, UNTYPED_FLOAT, UNTYPED_INT,
    UNTYPED_RUNE, UNTYPED_TEXT,
};
use crate::runtime::{Instr, Reg};

/// A value that is known at compile time.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Constant {
    Int(i128),
    Float(f64),
    Text(Arc<str>),
    Bool(bool),
    Nil,
}

/// A compiled expression: its type, and the constant or registers that hold its value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Value {
    pub(crate) of: Ty,
    pub(crate) operand: Operand,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Operand {
    Constant(Constant),
    /// A value in a register, which may belong to a variable and so must not be overwritten. The flag is
    /// `true` if the value was just created, so that a struct or array can be used without copying it.
    Register(Reg, bool),
    /// The results of a call that returns no value or several.
    Results(Vec<(Reg, Ty)>),
}

impl Value {
    pub(crate) const fn constant(of: Ty, it: Constant) -> Self {
        Self { of, operand: Operand::Constant(it) }
    }

    /// Returns a value in a register that may be aliased by a variable.
    pub(crate) const fn aliased(of: Ty, reg: Reg) -> Self {
        Self { of, operand: Operand::Register(reg, false) }
    }

    /// Returns a freshly created value in a register.
    pub(crate) const fn fresh(of: Ty, reg: Reg) -> Self {
        Self { of, operand: Operand::Register(reg, true) }
    }

    pub(crate) fn nothing() -> Self {
        Self { of: NIL, operand: Operand::Results(Vec::new()) }
    }

    pub(crate) fn as_int(&self) -> Option<i128> {
        match &self.operand {
            Operand::Constant(Constant::Int(it)) => Some(*it),
            Operand::Constant(Constant::Float(it)) if it.fract() == 0.0 && it.abs() < 1e18 => {
                Some(*it as i128)
            }
            _ => None,
        }
    }
}

impl Compiler {
    /// Returns the default type of an untyped constant, and any other type unchanged.
    pub(crate) fn default_type(&self, of: Ty) -> Ty {
        match of {
            UNTYPED_INT => INT,
            UNTYPED_RUNE => INT32,
            UNTYPED_FLOAT => FLOAT,
            UNTYPED_TEXT => TEXT,
            UNTYPED_BOOL => BOOL,
            _ => of,
        }
    }

    /// Converts `value` implicitly to the type `want`, or fails if it is not assignable. `context` names the
    /// construct in the error message.
    pub(crate) fn coerce(
        &mut self,
        value: Value,
        want: Ty,
        of: &Expr,
        context: &str,
    ) -> CompileResult<Value> {
        if value.of == want {
            return Ok(value);
        }
        if let Operand::Results(items) = &value.operand {
            let count = if items.is_empty() {
                "(no value) used as value"
            } else {
                "(more than one value) used as value"
            };
            return error(of.at, format!("{} {count}", show(of)));
        }
        if let Operand::Constant(constant) = &value.operand
            && self.types.name(value.of).starts_with("untyped")
            && want != ANY
        {
            return self.coerce_constant(constant.clone(), want, of, context);
        }
        if want == ANY {
            return self.boxed_any(value, of);
        }
        if self.is_assignable(value.of, want) {
            return Ok(Value { of: want, ..value });
        }
        let description = self.describe(&value, of);
        let hint = match (self.types.form(value.of), self.types.form(want)) {
            (Form::Array(..), Form::Slice(_)) => format!("; to slice it, write {}[:]", show(of)),
            _ => String::new(),
        };
        error(
            of.at,
            format!("cannot use {description} as {} value in {context}{hint}", self.types.name(want)),
        )
    }

    /// Returns `true` if values of type `from` are assignable to the different type `to`.
    fn is_assignable(&self, from: Ty, to: Ty) -> bool {
        let (a, b) = (self.types.form(from), self.types.form(to));
        let one_has_no_name = !self.types.is_named(from) || !self.types.is_named(to);
        match (a, b) {
            (Form::Channel(true, true, a), Form::Channel(_, _, b)) => a == b && one_has_no_name,
            _ => a == b && one_has_no_name,
        }
    }

    fn coerce_constant(&mut self, it: Constant, want: Ty, of: &Expr, context: &str) -> CompileResult<Value> {
        let form = self.types.form(want).clone();
        let coerced = match (&it, &form) {
            (Constant::Int(number), Form::Int { bytes, signed }) => {
                let bits = u32::from(*bytes) * 8;
                let (min, max) =
                    if *signed { (-(1 << (bits - 1)), (1 << (bits - 1)) - 1) } else { (0, (1 << bits) - 1) };
                if !(min..=max).contains(number) {
                    let name = self.types.name(want);
                    return error(
                        of.at,
                        format!(
                            "cannot use {} (untyped int constant {number}) as {name} value in {context} (overflows)",
                            show(of)
                        ),
                    );
                }
                Some(it.clone())
            }
            (Constant::Int(number), Form::Duration) if i64::try_from(*number).is_ok() => Some(it.clone()),
            (Constant::Int(number), Form::Float) => Some(Constant::Float(*number as f64)),
            (Constant::Float(number), Form::Int { .. } | Form::Duration)
                if number.fract() == 0.0 && number.abs() < 9e18 =>
            {
                return self.coerce_constant(Constant::Int(*number as i128), want, of, context);
            }
            (Constant::Float(number), Form::Int { .. } | Form::Duration) => {
                let name = self.types.name(want);
                return error(
                    of.at,
                    format!(
                        "cannot use {} (untyped float constant {number}) as {name} value in {context} (truncated)",
                        show(of)
                    ),
                );
            }
            (Constant::Float(_), Form::Float)
            | (Constant::Text(_), Form::Text)
            | (Constant::Bool(_), Form::Bool) => Some(it.clone()),
            (Constant::Nil, _) if self.types.has_nil(want) => Some(it.clone()),
            _ => None,
        };
        if let Some(coerced) = coerced {
            return Ok(Value::constant(want, coerced));
        }
        let what = match it {
            Constant::Nil => "nil".to_owned(),
            Constant::Int(_) => format!("{} (untyped int constant)", show(of)),
            Constant::Float(_) => format!("{} (untyped float constant)", show(of)),
            Constant::Text(_) => format!("{} (untyped string constant)", show(of)),
            Constant::Bool(_) => format!("{} (untyped bool constant)", show(of)),
        };
        error(of.at, format!("cannot use {what} as {} value in {context}", self.types.name(want)))
    }

    /// Converts a value to `any`, which stores its dynamic type.
    fn boxed_any(&mut self, value: Value, of: &Expr) -> CompileResult<Value> {
        if value.operand == Operand::Constant(Constant::Nil) {
            return Ok(Value::constant(ANY, Constant::Nil));
        }
        let default = self.default_type(value.of);
        let value = self.coerce(value, default, of, "assignment")?;
        let from = self.owned_reg(&value)?;
        let to = self.temporary(ANY)?;
        let Ok(of) = u16::try_from(default) else { return error(of.at, "too many types") };
        self.emit(Instr::Any { to, from, of });
        Ok(Value::fresh(ANY, to))
    }

    // --- registers ------------------------------------------------------------------------------------

    /// Returns the register that holds a value, loading a constant into a temporary first.
    pub(crate) fn reg(&mut self, value: &Value) -> CompileResult<Reg> {
        match &value.operand {
            Operand::Register(reg, _) => Ok(*reg),
            Operand::Constant(it) => {
                let to = self.temporary(value.of)?;
                self.load_constant(to, it)?;
                Ok(to)
            }
            Operand::Results(_) => {
                error(self.builder.at, "a call that does not return exactly one value is used as a value")
            }
        }
    }

    /// Like `reg`, but first copies a struct, array or lock that a variable may still refer to, so that the
    /// caller gets Go's value semantics.
    pub(crate) fn owned_reg(&mut self, value: &Value) -> CompileResult<Reg> {
        let reg = self.reg(value)?;
        if matches!(value.operand, Operand::Register(_, false)) && self.types.is_box(value.of) {
            let to = self.temporary(value.of)?;
            self.emit(Instr::Clone { to, from: reg });
            return Ok(to);
        }
        Ok(reg)
    }

    pub(crate) fn load_constant(&mut self, to: Reg, it: &Constant) -> CompileResult {
        let word = match it {
            Constant::Int(it) => i64::try_from(*it).unwrap_or(*it as u64 as i64),
            Constant::Bool(it) => (*it).into(),
            Constant::Float(it) => it.to_bits() as i64,
            Constant::Nil => 0,
            Constant::Text(text) if text.is_empty() => 0,
            Constant::Text(text) => {
                let index = self.text_index(text);
                self.emit(Instr::Text { to, index });
                return Ok(());
            }
        };
        if let Ok(value) = i32::try_from(word) {
            self.emit(Instr::Int { to, value });
        } else {
            self.program.constants.push(word);
            self.emit(Instr::Constant { to, index: self.program.constants.len() as u32 - 1 });
        }
        Ok(())
    }

    // --- descriptions for error messages --------------------------------------------------------------

    pub(crate) fn describe(&self, value: &Value, of: &Expr) -> String {
        let name = self.types.name(value.of);
        let what = match (&value.operand, &of.kind) {
            (Operand::Constant(_), _) => "constant",
            (_, Kind::Name(_) | Kind::Select(..) | Kind::Index(..)) => "variable",
            _ => "value",
        };
        format!("{} ({what} of type {name})", show(of))
    }
}

/// Returns a short form of an expression for error messages, in the style of Go's compiler.
pub(crate) fn show(it: &Expr) -> String {
    let list = |items: &[Expr]| items.iter().map(show).collect::<Vec<_>>().join(", ");
    match &it.kind {
        Kind::Name(text) => text.to_string(),
        Kind::Int(it) => it.to_string(),
        Kind::Float(it) => it.to_string(),
        Kind::Rune(it) => format!("{it:?}"),
        Kind::Text(it) => format!("{it:?}"),
        Kind::Select(of, name) => format!("{}.{}", show(of), name.text),
        Kind::Index(of, index) => format!("{}[{}]", show(of), show(index)),
        Kind::Call(it) => format!("{}({})", show(&it.callee), list(&it.arguments)),
        Kind::Star(it) => format!("*{}", show(it)),
        Kind::Unary(operator, it) => format!("{operator}{}", show(it)),
        Kind::Binary(operator, a, b) => format!("{} {operator} {}", show(a), show(b)),
        Kind::Grouped(it) => format!("({})", show(it)),
        Kind::Slice(of, _) => format!("{}[…]", show(of)),
        Kind::Composite(Some(of), _) => format!("{}{{…}}", show(of)),
        Kind::SliceType(of) => format!("[]{}", show(of)),
        Kind::Function(_) => "func literal".to_owned(),
        _ => "value".to_owned(),
    }
}
