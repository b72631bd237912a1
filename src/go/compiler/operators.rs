//! Code generation for unary and binary operators, with constant folding.
use super::compile::Compiler;
use super::constant::{Constant, comparison};
use super::diagnostic::{CompileResult, error};
use super::expr::Term;
use super::places::Place;
use super::syntax::{Expr, Kind, show};
use super::types::{BOOL, Form, INT, NIL, Ty, UINT64, UNTYPED_BOOL, UNTYPED_FLOAT, UNTYPED_INT};
use super::value::{Operand, Value};
use crate::runtime::{Binary, Instr, NO_REG, Reg, Texts, Unary};

impl Compiler<'_> {
    // --- unary operators ------------------------------------------------------------------------------

    pub(crate) fn unary(&mut self, operator: &'static str, of: &Expr, it: &Expr) -> CompileResult<Value> {
        match operator {
            "&" => self.address(of),
            "<-" => Ok(self.receive(of, false)?.0),
            _ => {
                let value = self.expr(of)?;
                self.apply_unary(operator, value, it)
            }
        }
    }

    fn apply_unary(&mut self, operator: &'static str, value: Value, it: &Expr) -> CompileResult<Value> {
        let of = value.of;
        let (integer, float) = (self.types.is_integer(of), self.types.is_float(of));
        let op = match operator {
            "+" if integer || float => return Ok(value),
            "-" if integer => Unary::Negate,
            "-" if float => Unary::FloatNegate,
            "^" if integer => Unary::Invert,
            "!" if self.types.is_bool(of) => Unary::Not,
            _ => return self.undefined_operator(operator, &value, it),
        };
        let folded = match &value.operand {
            Operand::Pending(..) => {
                return Ok(Value { of, operand: Operand::Pending(operator, vec![value]) });
            }
            Operand::Constant(Constant::Bool(it)) => Some(Constant::Bool(!it)),
            Operand::Constant(constant) => match (op, self.types.form(of)) {
                (Unary::Invert, Form::Int { bytes, signed: false }) => {
                    constant.binary("^", &Constant::int(u64::MAX >> (64 - 8 * bytes)), true)
                }
                _ => Constant::int(if op == Unary::Invert { -1 } else { 0 }).binary("-", constant, false),
            },
            _ => None,
        };
        if let Some(folded) = folded {
            return self.folded(folded, of, it);
        }
        let from = self.reg(&value)?;
        let to = self.emit_reg(of, |to| Instr::Unary { op, to, from })?;
        Ok(self.narrowed(to, of))
    }

    fn address(&mut self, of: &Expr) -> CompileResult<Value> {
        if let Kind::Composite(..) = of.ungrouped().kind {
            let value = self.expr(of)?;
            return self.pointer_to_new(&value);
        }
        let term = self.term(of)?;
        if let (Kind::Star(_), Term::Place(Place::Box(pointer, _))) = (&of.ungrouped().kind, &term) {
            self.check_not_nil(*pointer)?;
        }
        self.pointer_to(&term)?.map_or_else(
            || error(of.at, format!("invalid operation: cannot take address of {}", show(of))),
            Ok,
        )
    }

    /// Evaluates the channel of a receive. Returns its register and its element type.
    pub(crate) fn receiving(&mut self, value: &Value, of: &Expr) -> CompileResult<(Reg, Ty)> {
        match *self.types.form(value.of) {
            Form::Channel(_, true, inner) => Ok((self.reg(value)?, inner)),
            Form::Channel(..) => {
                self.invalid("invalid operation: cannot receive from send-only channel", value, of, "")
            }
            _ => self.invalid("invalid operation: cannot receive from non-channel", value, of, ""),
        }
    }

    /// Compiles a channel receive. Returns the value and the register of the comma-ok flag, which is `NO_REG`
    /// unless `with_ok` is set.
    pub(crate) fn receive(&mut self, of: &Expr, with_ok: bool) -> CompileResult<(Value, Reg)> {
        let value = self.expr(of)?;
        let (channel, inner) = self.receiving(&value, of)?;
        let ok = if with_ok { self.temporary(BOOL)? } else { NO_REG };
        Ok((self.emit_value(inner, |to| Instr::Receive { to, ok, channel })?, ok))
    }

    // --- binary operators -----------------------------------------------------------------------------

    pub(crate) fn binary(
        &mut self,
        operator: &'static str,
        a: &Expr,
        b: &Expr,
        it: &Expr,
    ) -> CompileResult<Value> {
        if let "&&" | "||" = operator {
            return self.logical(operator, a, b);
        }
        self.hoist([a, b])?;
        let (left, right) = (self.expr(a)?, self.expr(b)?);
        self.apply_binary(operator, (left, a), (right, b), it)
    }

    /// Applies an operator other than `&&` and `||` to two values, each given with its expression.
    pub(crate) fn apply_binary(
        &mut self,
        operator: &'static str,
        (left, a): (Value, &Expr),
        (right, b): (Value, &Expr),
        it: &Expr,
    ) -> CompileResult<Value> {
        if let "<<" | ">>" = operator {
            return self.shift(operator, (left, a), (right, b), it);
        }
        let (left, right) = self.unify_operands((left, a), (right, b), it)?;
        let (of, integer) = (left.of, self.types.is_integer(left.of));
        if matches!(operator, "/" | "%")
            && right.as_int() == Some(0)
            && (integer || left.as_constant().is_some())
        {
            return error(it.at, "invalid operation: division by zero");
        }
        let compares = comparison(operator).is_some();
        if let (Some(x), Some(y)) = (left.as_constant(), right.as_constant())
            && let Some(found) = x.binary(operator, y, integer)
        {
            return self.folded(found, if compares { UNTYPED_BOOL } else { of }, it);
        }
        if compares {
            let (left, right) = (self.typed(left, a, "comparison")?, self.typed(right, b, "comparison")?);
            return self.compare(operator, &left, &right, it);
        }
        if [&left, &right].iter().any(|it| matches!(it.operand, Operand::Pending(..))) {
            return Ok(Value { of, operand: Operand::Pending(operator, vec![left, right]) });
        }
        self.calculate(operator, &left, &right, a)
    }

    /// Returns the result of a constant operation, or fails if its type cannot represent it.
    fn folded(&self, found: Constant, of: Ty, it: &Expr) -> CompileResult<Value> {
        if found.is_too_large(self.types.is_integer(of)) {
            return error(it.at, format!("constant {} is too large", show(it)));
        }
        if self.types.is_untyped(of) {
            return Ok(Value::constant(of, found));
        }
        match found.fit(self.types.form(of)) {
            Ok(found) => Ok(Value::constant(of, found)),
            Err(_) => error(it.at, format!("constant {} overflows {}", show(it), self.types.name(of))),
        }
    }

    /// Converts two operands to a common type. An untyped operand takes the type of the other.
    pub(crate) fn unify_operands(
        &mut self,
        (left, a): (Value, &Expr),
        (right, b): (Value, &Expr),
        it: &Expr,
    ) -> CompileResult<(Value, Value)> {
        let (x, y) = (left.of, right.of);
        let number = |of| (UNTYPED_INT..=UNTYPED_FLOAT).contains(&of);
        let of = match (self.types.is_untyped(x), self.types.is_untyped(y)) {
            _ if x == y => return Ok((left, right)),
            (true, true) if number(x) && number(y) => {
                return Ok((Value { of: x.max(y), ..left }, Value { of: x.max(y), ..right }));
            }
            (true, false) => y,
            (false, true) => x,
            (false, false) if self.accepts(x, y)? => x,
            (false, false) if self.accepts(y, x)? => y,
            _ => {
                let (x, y) = (self.types.name(x), self.types.name(y));
                return error(
                    it.at,
                    format!("invalid operation: {} (mismatched types {x} and {y})", show(it)),
                );
            }
        };
        Ok((self.coerce(left, of, a, "operation")?, self.coerce(right, of, b, "operation")?))
    }

    fn shift(
        &mut self,
        operator: &'static str,
        (left, a): (Value, &Expr),
        (count, b): (Value, &Expr),
        it: &Expr,
    ) -> CompileResult<Value> {
        if matches!(count.as_int(), Some(..0)) {
            return self.invalid("invalid operation: negative shift count", &count, b, "");
        }
        let count =
            if self.types.is_untyped(count.of) { self.coerce(count, UINT64, b, "shift")? } else { count };
        if !self.types.is_integer(count.of) {
            return self.invalid("invalid operation: shift count", &count, b, " must be integer");
        }
        let untyped = self.types.is_untyped(left.of);
        if !(self.types.is_integer(left.of) || untyped && left.as_int().is_some()) {
            return self.invalid("invalid operation: shifted operand", &left, a, " must be integer");
        }
        if let (Some(x), Some(y)) = (left.as_constant(), count.as_constant())
            && let Some(found) = x.binary(operator, y, true)
        {
            return self.folded(found, if left.of == UNTYPED_FLOAT { UNTYPED_INT } else { left.of }, it);
        }
        if untyped {
            return Ok(Value { of: left.of, operand: Operand::Pending(operator, vec![left, count]) });
        }
        let (a, mut b) = (self.reg(&left)?, self.reg(&count)?);
        if *self.types.form(count.of) == (Form::Int { bytes: 8, signed: false })
            && !matches!(count.as_int(), Some(0..64))
        {
            b = self.emit_reg(INT, |to| Instr::Unary { op: Unary::ShiftCount, to, from: b })?;
        }
        let op = match operator {
            "<<" => Binary::ShiftLeft,
            _ if self.types.is_unsigned(left.of) => Binary::ShiftRightUnsigned,
            _ => Binary::ShiftRight,
        };
        let to = self.emit_reg(left.of, |to| Instr::Binary { op, to, a, b })?;
        Ok(self.narrowed(to, left.of))
    }

    /// Compiles an untyped operation such as `1 << n`, now that its type is known.
    pub(crate) fn complete_pending(
        &mut self,
        operator: &'static str,
        operands: Vec<Value>,
        of: Ty,
        it: &Expr,
    ) -> CompileResult<Value> {
        let mut operands = operands.into_iter();
        let first = self.coerce(operands.next().expect("an operation has an operand"), of, it, "shift")?;
        match operands.next() {
            None => self.apply_unary(operator, first, it),
            Some(second) => self.apply_binary(operator, (first, it), (second, it), it),
        }
    }

    fn calculate(&mut self, operator: &str, left: &Value, right: &Value, it: &Expr) -> CompileResult<Value> {
        let of = left.of;
        let (integer, a) = (self.types.is_integer(of), self.reg(left)?);
        let small = right.as_int().and_then(|it| i16::try_from(if operator == "-" { -it } else { it }).ok());
        if let (true, "+" | "-", Some(value)) = (integer, operator, small) {
            let to = self.emit_reg(of, |to| Instr::AddInt { to, a, value })?;
            return Ok(self.narrowed(to, of));
        }
        let (b, to) = (self.reg(right)?, self.temporary(of)?);
        let op = match (integer, self.types.is_float(of)) {
            (true, _) => integer_operation(operator, self.types.is_unsigned(of)),
            (_, true) => float_operation(operator),
            _ => None,
        };
        self.emit(match (op, operator) {
            (Some(op), _) => Instr::Binary { op, to, a, b },
            (None, "+") if integer => Instr::Add { to, a, b },
            (None, "+") if self.types.is_text(of) => Instr::Join { to, a, b },
            _ => return self.undefined_operator(operator, left, it),
        });
        Ok(self.narrowed(to, of))
    }

    fn undefined_operator<T>(&self, operator: &str, value: &Value, it: &Expr) -> CompileResult<T> {
        self.invalid(&format!("invalid operation: operator {operator} not defined on"), value, it, "")
    }

    /// Truncates or rounds the temporary `to` to the width of a numeric type, and returns it as a value.
    pub(crate) fn narrowed(&mut self, to: Reg, of: Ty) -> Value {
        let op = match *self.types.form(of) {
            Form::Int { bytes: 1, signed: true } => Unary::Int8,
            Form::Int { bytes: 2, signed: true } => Unary::Int16,
            Form::Int { bytes: 4, signed: true } => Unary::Int32,
            Form::Int { bytes: 1, .. } => Unary::Uint8,
            Form::Int { bytes: 2, .. } => Unary::Uint16,
            Form::Int { bytes: 4, .. } => Unary::Uint32,
            Form::Float { bytes: 4 } => Unary::Float32,
            _ => return Value::fresh(of, to),
        };
        self.emit(Instr::Unary { op, to, from: to });
        Value::fresh(of, to)
    }

    /// Compares two values of the same type.
    pub(crate) fn compare(
        &mut self,
        operator: &str,
        left: &Value,
        right: &Value,
        it: &Expr,
    ) -> CompileResult<Value> {
        let (of, equality) = (left.of, matches!(operator, "==" | "!="));
        let nil = [left, right].iter().any(|it| it.as_constant() == Some(&Constant::Nil));
        let ordered = self.types.is_integer(of) || self.types.is_float(of) || self.types.is_text(of);
        let problem = match self.types.form(of) {
            _ if !equality && !ordered || of == NIL => {
                Some(format!("operator {operator} not defined on {}", self.types.name(of)))
            }
            _ if nil || self.types.is_comparable(of) => None,
            Form::Slice(_) => Some("slice can only be compared to nil".to_owned()),
            Form::Map(..) => Some("map can only be compared to nil".to_owned()),
            Form::Function(_) => Some("func can only be compared to nil".to_owned()),
            _ => Some(format!("{} cannot be compared", self.types.name(of))),
        };
        if let Some(problem) = problem {
            return error(it.at, format!("invalid operation: {} ({problem})", show(it)));
        }
        // `a > b` is `b < a`.
        let (a, b) = (self.reg(left)?, self.reg(right)?);
        let (operator, a, b) = match operator {
            ">" => ("<", b, a),
            ">=" => ("<=", b, a),
            _ => (operator, a, b),
        };
        let to = self.temporary(BOOL)?;
        let instr = match self.types.form(of) {
            Form::Text => Instr::Texts { op: text_comparison(operator), to, a, b },
            Form::Interface(_) if !nil => Instr::SameAny { to, a, b },
            _ if self.types.is_box(of) => Instr::Same { to, a, b },
            _ => Instr::Binary {
                op: word_comparison(operator, self.types.is_float(of), self.types.is_unsigned(of)),
                to,
                a,
                b,
            },
        };
        self.emit(instr);
        if let (Instr::Same { .. } | Instr::SameAny { .. }, "!=") = (instr, operator) {
            self.emit(Instr::Unary { op: Unary::Not, to, from: to });
        }
        Ok(Value::fresh(UNTYPED_BOOL, to))
    }

    /// Compiles `&&` and `||` with short-circuit evaluation.
    fn logical(&mut self, operator: &str, a: &Expr, b: &Expr) -> CompileResult<Value> {
        let (begin, is) = (self.builder.len(), self.temporary(BOOL)?);
        let left = self.logical_operand(operator, a, is)?;
        let stops = operator == "||";
        let jump = self.builder.jump(if stops {
            Instr::JumpIf { is, to: 0 }
        } else {
            Instr::JumpUnless { is, to: 0 }
        });
        let right = self.logical_operand(operator, b, is)?;
        let of = if left.of == UNTYPED_BOOL { right.of } else { left.of };
        if let (Some(Constant::Bool(known)), Some(other)) = (left.as_constant(), right.as_constant()) {
            self.builder.truncate(begin);
            return Ok(Value::constant(
                of,
                if *known == stops { Constant::Bool(stops) } else { other.clone() },
            ));
        }
        self.builder.patch_here([jump]);
        Ok(Value::aliased(of, is))
    }

    fn logical_operand(&mut self, operator: &str, it: &Expr, to: Reg) -> CompileResult<Value> {
        let value = self.expr(it)?;
        if !self.types.is_bool(value.of) {
            return self.undefined_operator(operator, &value, it);
        }
        let from = self.reg(&value)?;
        self.emit(Instr::Copy { to, from });
        Ok(value)
    }
}

fn integer_operation(operator: &str, unsigned: bool) -> Option<Binary> {
    Some(match operator {
        "-" => Binary::Subtract,
        "*" => Binary::Multiply,
        "/" if unsigned => Binary::DivideUnsigned,
        "/" => Binary::Divide,
        "%" if unsigned => Binary::RemainderUnsigned,
        "%" => Binary::Remainder,
        "&" => Binary::And,
        "|" => Binary::Or,
        "^" => Binary::Xor,
        "&^" => Binary::AndNot,
        _ => return None,
    })
}

fn float_operation(operator: &str) -> Option<Binary> {
    Some(match operator {
        "+" => Binary::FloatAdd,
        "-" => Binary::FloatSubtract,
        "*" => Binary::FloatMultiply,
        "/" => Binary::FloatDivide,
        _ => return None,
    })
}

fn text_comparison(operator: &str) -> Texts {
    match operator {
        "==" => Texts::Equal,
        "!=" => Texts::Differ,
        "<" => Texts::Less,
        _ => Texts::LessOrEqual,
    }
}

fn word_comparison(operator: &str, float: bool, unsigned: bool) -> Binary {
    match (operator, float) {
        ("==", true) => Binary::FloatEqual,
        ("!=", true) => Binary::FloatDiffer,
        ("<", true) => Binary::FloatLess,
        (_, true) => Binary::FloatLessOrEqual,
        ("==", _) => Binary::Equal,
        ("!=", _) => Binary::Differ,
        ("<", _) if unsigned => Binary::LessUnsigned,
        ("<", _) => Binary::Less,
        _ if unsigned => Binary::LessOrEqualUnsigned,
        _ => Binary::LessOrEqual,
    }
}
