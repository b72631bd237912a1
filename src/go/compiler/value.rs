//! Compile-time descriptions of values (constants and registers), and the rules for assignability.
use super::compile::Compiler;
use super::constant::{Constant, Misfit, show_number, to_float};
use super::diagnostic::{CompileResult, error};
use super::syntax::{Expr, Kind, show};
use super::types::{Form, INT, NIL, Ty, UNTYPED_BOOL, default_type};
use crate::runtime::{Instr, Reg};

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
    /// An untyped operation that is not constant, such as `1 << n`: its operator and its one or two operands.
    /// It is compiled when the context has determined its type.
    Pending(&'static str, Vec<Value>),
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

    /// Returns the value of a call with these results.
    pub(crate) fn results(items: Vec<(Reg, Ty)>) -> Self {
        match items[..] {
            [(reg, of)] => Self::fresh(of, reg),
            _ => Self { of: NIL, operand: Operand::Results(items) },
        }
    }

    pub(crate) fn nothing() -> Self {
        Self::results(Vec::new())
    }

    /// Returns the results of a call one by one, or any other value alone.
    pub(crate) fn spread(self) -> Vec<Self> {
        match self.operand {
            Operand::Results(items) => items.into_iter().map(|(reg, of)| Self::fresh(of, reg)).collect(),
            _ => vec![self],
        }
    }

    pub(crate) fn as_constant(&self) -> Option<&Constant> {
        if let Operand::Constant(it) = &self.operand { Some(it) } else { None }
    }

    pub(crate) fn as_int(&self) -> Option<i128> {
        self.as_constant()?.as_int()
    }
}

impl Compiler<'_> {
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
        if value.of == NIL && self.types.has_nil(want) {
            return Ok(Value { of: want, ..value });
        }
        if self.types.is_interface(want) && value.of != NIL {
            let value = self.typed(value, of, context)?;
            return self.interface_value(value, want, of, context);
        }
        let untyped = self.types.is_untyped(value.of);
        match value.operand {
            Operand::Constant(it) if untyped => self.coerce_constant(&it, value.of, want, of, context),
            Operand::Pending(operator, operands) => self.complete_pending(operator, operands, want, of),
            _ if value.of == UNTYPED_BOOL && self.types.is_bool(want)
                || self.is_assignable(value.of, want) =>
            {
                Ok(Value { of: want, ..value })
            }
            _ => {
                let hint = match (self.types.form(value.of), self.types.form(want)) {
                    (Form::Array(..), Form::Slice(_)) => format!("; to slice it, write {}[:]", show(of)),
                    (Form::Interface(_), _) => ": need type assertion".to_owned(),
                    _ => String::new(),
                };
                let (description, want) = (self.describe(&value, of), self.types.name(want));
                error(of.at, format!("cannot use {description} as {want} value in {context}{hint}"))
            }
        }
    }

    /// Gives an untyped value its default type.
    pub(crate) fn typed(&mut self, value: Value, of: &Expr, context: &str) -> CompileResult<Value> {
        if value.of == NIL {
            return error(of.at, format!("use of untyped nil in {context}"));
        }
        let want = default_type(value.of);
        self.coerce(value, want, of, context)
    }

    /// Compiles an expression, and converts it implicitly to the type `want`.
    pub(crate) fn expr_as(&mut self, it: &Expr, want: Ty, context: &str) -> CompileResult<Value> {
        let value = self.expr_for(it, Some(want))?;
        self.coerce(value, want, it, context)
    }

    /// Returns `true` if values of type `from` are assignable to `to` without a change of representation.
    pub(crate) fn is_assignable(&self, from: Ty, to: Ty) -> bool {
        let one_has_no_name = !self.types.is_named(from) || !self.types.is_named(to);
        from == to
            || match (self.types.form(from), self.types.form(to)) {
                (Form::Channel(true, true, a), Form::Channel(_, _, b)) => a == b && one_has_no_name,
                (a, b) => a == b && one_has_no_name,
            }
    }

    /// Converts a constant of type `from` to the basic type `want`, or fails if that cannot represent it.
    pub(crate) fn coerce_constant(
        &self,
        it: &Constant,
        from: Ty,
        want: Ty,
        of: &Expr,
        context: &str,
    ) -> CompileResult<Value> {
        let misfit = match it.fit(self.types.form(want)) {
            Ok(it) => return Ok(Value::constant(want, it)),
            Err(misfit) => misfit,
        };
        let (shown, from, want) = (show(of), self.types.name(from), self.types.name(want));
        let (what, why) = match (it, misfit) {
            (Constant::Nil, _) => ("nil".to_owned(), ""),
            (Constant::Number(it), Misfit::Overflows | Misfit::Truncated) => (
                format!("{shown} ({from} constant {})", show_number(it)),
                if misfit == Misfit::Overflows { " (overflows)" } else { " (truncated)" },
            ),
            _ => (format!("{shown} ({from} constant)"), ""),
        };
        error(of.at, format!("cannot use {what} as {want} value in {context}{why}"))
    }

    // --- registers ------------------------------------------------------------------------------------

    /// Returns the register that holds a value, loading a constant into a temporary first.
    pub(crate) fn reg(&mut self, value: &Value) -> CompileResult<Reg> {
        match &value.operand {
            Operand::Register(reg, _) => Ok(*reg),
            Operand::Constant(it) => {
                let to = self.temporary(value.of)?;
                self.load_constant(to, it, value.of);
                Ok(to)
            }
            Operand::Results(_) | Operand::Pending(..) => {
                error(self.builder.at, "an expression without a single typed value is used as a value")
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

    /// Emits an instruction that produces a value of type `of` in a new temporary.
    pub(crate) fn emit_value(&mut self, of: Ty, instr: impl FnOnce(Reg) -> Instr) -> CompileResult<Value> {
        let to = self.emit_reg(of, instr)?;
        Ok(Value::fresh(of, to))
    }

    /// Like `emit_value`, but returns the temporary.
    pub(crate) fn emit_reg(&mut self, of: Ty, instr: impl FnOnce(Reg) -> Instr) -> CompileResult<Reg> {
        let to = self.temporary(of)?;
        self.emit(instr(to));
        Ok(to)
    }

    /// Returns a temporary that holds an integer.
    pub(crate) fn int_reg(&mut self, value: i32) -> CompileResult<Reg> {
        self.emit_reg(INT, |to| Instr::Int { to, value })
    }

    pub(crate) fn load_constant(&mut self, to: Reg, it: &Constant, of: Ty) {
        let word = match it {
            Constant::Number(it) if self.types.is_float(of) => to_float(it).to_bits() as i64,
            Constant::Number(_) => it.as_int().unwrap_or_default() as i64,
            Constant::Bool(it) => (*it).into(),
            Constant::Nil => 0,
            Constant::Text(text) if text.is_empty() => 0,
            Constant::Text(text) => return self.load_text(to, text),
        };
        if let Ok(value) = i32::try_from(word) {
            self.emit(Instr::Int { to, value });
        } else {
            self.program.constants.push(word);
            self.emit(Instr::Constant { to, index: self.program.constants.len() as u32 - 1 });
        }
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

    /// Returns an error whose message is the description of a value between two texts.
    pub(crate) fn invalid<T>(&self, before: &str, value: &Value, of: &Expr, after: &str) -> CompileResult<T> {
        error(of.at, format!("{before} {}{after}", self.describe(value, of)))
    }
}
