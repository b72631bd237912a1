//! Values while a program is made: constants, and what is in a register.
use std::sync::Arc;

use super::compile::Compiler;
use super::problem::{Sense, wrong};
use super::syntax::{Expr, Kind};
use super::types::{
    ANY, BOOL, FLOAT, Form, INT, INT32, NIL, TEXT, Ty, UNTYPED_BOOL, UNTYPED_FLOAT, UNTYPED_INT,
    UNTYPED_RUNE, UNTYPED_TEXT,
};
use crate::runtime::{Instr, Reg};

/// A constant.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Constant {
    Int(i128),
    Float(f64),
    Text(Arc<str>),
    Bool(bool),
    Nil,
}

/// A value with its type.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Value {
    pub(crate) of: Ty,
    pub(crate) held: Held,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Held {
    Constant(Constant),
    /// In a register that is not to be changed. Of a struct or an array: whether it was just made, so that nobody else
    /// has it.
    Register(Reg, bool),
    /// The results of a call.
    Several(Vec<(Reg, Ty)>),
}

impl Value {
    pub(crate) const fn constant(of: Ty, it: Constant) -> Self {
        Self { of, held: Held::Constant(it) }
    }

    /// What is in a register, and may be somewhere else, too.
    pub(crate) const fn kept(of: Ty, reg: Reg) -> Self {
        Self { of, held: Held::Register(reg, false) }
    }

    /// What was just made.
    pub(crate) const fn fresh(of: Ty, reg: Reg) -> Self {
        Self { of, held: Held::Register(reg, true) }
    }

    pub(crate) fn nothing() -> Self {
        Self { of: NIL, held: Held::Several(Vec::new()) }
    }

    pub(crate) fn as_int(&self) -> Option<i128> {
        match &self.held {
            Held::Constant(Constant::Int(it)) => Some(*it),
            Held::Constant(Constant::Float(it)) if it.fract() == 0.0 && it.abs() < 1e18 => Some(*it as i128),
            _ => None,
        }
    }
}

impl Compiler {
    /// The type that a value gets where nothing else is said.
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

    /// The value as one of another type, if it may be used there without a conversion.
    pub(crate) fn fit(&mut self, value: Value, want: Ty, of: &Expr, context: &str) -> Sense<Value> {
        if value.of == want {
            return Ok(value);
        }
        if let Held::Several(them) = &value.held {
            let count = if them.is_empty() {
                "(no value) used as value"
            } else {
                "(more than one value) used as value"
            };
            return wrong(of.at, format!("{} {count}", show(of)));
        }
        if let Held::Constant(constant) = &value.held
            && self.types.name(value.of).starts_with("untyped")
            && want != ANY
        {
            return self.fit_constant(constant.clone(), want, of, context);
        }
        if want == ANY {
            return self.boxed_any(value, of);
        }
        if self.is_alike(value.of, want) {
            return Ok(Value { of: want, ..value });
        }
        let description = self.describe(&value, of);
        let hint = match (self.types.form(value.of), self.types.form(want)) {
            (Form::Array(..), Form::Slice(_)) => format!("; a slice of it is {}[:]", show(of)),
            _ => String::new(),
        };
        wrong(
            of.at,
            format!("cannot use {description} as {} value in {context}{hint}", self.types.name(want)),
        )
    }

    /// Whether values of one type may be assigned to variables of another one.
    fn is_alike(&self, from: Ty, to: Ty) -> bool {
        let (a, b) = (self.types.form(from), self.types.form(to));
        let one_has_no_name = !self.types.is_named(from) || !self.types.is_named(to);
        match (a, b) {
            (Form::Channel(true, true, a), Form::Channel(_, _, b)) => a == b && one_has_no_name,
            _ => a == b && one_has_no_name,
        }
    }

    fn fit_constant(&mut self, it: Constant, want: Ty, of: &Expr, context: &str) -> Sense<Value> {
        let form = self.types.form(want).clone();
        let fitted = match (&it, &form) {
            (Constant::Int(number), Form::Int { bytes, signed }) => {
                let bits = u32::from(*bytes) * 8;
                let (least, most) =
                    if *signed { (-(1 << (bits - 1)), (1 << (bits - 1)) - 1) } else { (0, (1 << bits) - 1) };
                if !(least..=most).contains(number) {
                    let name = self.types.name(want);
                    return wrong(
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
                return self.fit_constant(Constant::Int(*number as i128), want, of, context);
            }
            (Constant::Float(number), Form::Int { .. } | Form::Duration) => {
                let name = self.types.name(want);
                return wrong(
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
        if let Some(fitted) = fitted {
            return Ok(Value::constant(want, fitted));
        }
        let what = match it {
            Constant::Nil => "nil".to_owned(),
            Constant::Int(_) => format!("{} (untyped int constant)", show(of)),
            Constant::Float(_) => format!("{} (untyped float constant)", show(of)),
            Constant::Text(_) => format!("{} (untyped string constant)", show(of)),
            Constant::Bool(_) => format!("{} (untyped bool constant)", show(of)),
        };
        wrong(of.at, format!("cannot use {what} as {} value in {context}", self.types.name(want)))
    }

    /// A value as an `any`, which knows its type.
    fn boxed_any(&mut self, value: Value, of: &Expr) -> Sense<Value> {
        if value.held == Held::Constant(Constant::Nil) {
            return Ok(Value::constant(ANY, Constant::Nil));
        }
        let default = self.default_type(value.of);
        let value = self.fit(value, default, of, "assignment")?;
        let from = self.own(&value)?;
        let to = self.temporary(ANY)?;
        let Ok(of) = u16::try_from(default) else { return wrong(of.at, "too many types") };
        self.emit(Instr::Any { to, from, of });
        Ok(Value::fresh(ANY, to))
    }

    // --- registers ------------------------------------------------------------------------------------

    /// The register that a value is in.
    pub(crate) fn reg(&mut self, value: &Value) -> Sense<Reg> {
        match &value.held {
            Held::Register(reg, _) => Ok(*reg),
            Held::Constant(it) => {
                let to = self.temporary(value.of)?;
                self.load_constant(to, it)?;
                Ok(to)
            }
            Held::Several(_) => wrong(self.builder.at, "a call without one value used as value"),
        }
    }

    /// The register of a value that nobody else can change: a struct or an array is copied if somebody could.
    pub(crate) fn own(&mut self, value: &Value) -> Sense<Reg> {
        let reg = self.reg(value)?;
        if matches!(value.held, Held::Register(_, false)) && self.types.is_box(value.of) {
            let to = self.temporary(value.of)?;
            self.emit(Instr::Clone { to, from: reg });
            return Ok(to);
        }
        Ok(reg)
    }

    pub(crate) fn load_constant(&mut self, to: Reg, it: &Constant) -> Sense {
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

    // --- words for people -----------------------------------------------------------------------------

    pub(crate) fn describe(&self, value: &Value, of: &Expr) -> String {
        let name = self.types.name(value.of);
        let what = match (&value.held, &of.kind) {
            (Held::Constant(_), _) => "constant",
            (_, Kind::Name(_) | Kind::Select(..) | Kind::Index(..)) => "variable",
            _ => "value",
        };
        format!("{} ({what} of type {name})", show(of))
    }
}

/// An expression in a few words, as Go names it in what it says.
pub(crate) fn show(it: &Expr) -> String {
    let list = |them: &[Expr]| them.iter().map(show).collect::<Vec<_>>().join(", ");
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
        Kind::Unary(sign, it) => format!("{sign}{}", show(it)),
        Kind::Binary(sign, a, b) => format!("{} {sign} {}", show(a), show(b)),
        Kind::Grouped(it) => format!("({})", show(it)),
        Kind::Slice(of, _) => format!("{}[…]", show(of)),
        Kind::Composite(Some(of), _) => format!("{}{{…}}", show(of)),
        Kind::SliceType(of) => format!("[]{}", show(of)),
        Kind::Function(_) => "func literal".to_owned(),
        _ => "value".to_owned(),
    }
}
