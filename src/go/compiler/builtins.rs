//! Built-in functions and type conversions.
use super::calls::Argument;
use super::compile::Compiler;
use super::diagnostic::{CompileResult, error};
use super::syntax::{Call, Expr};
use super::types::{ANY, Form, INT, INT32, NIL, TEXT, Ty, UNTYPED_TEXT};
use super::value::{Constant, Operand, Value, show};
use crate::runtime::{Binary, Growth, Instr, Unary, Verb};

impl Compiler {
    pub(crate) fn built_in(&mut self, name: &'static str, call: &Call, it: &Expr) -> CompileResult<Value> {
        match name {
            "make" => return self.make(call, it),
            "new" => {
                let [of] = &call.arguments[..] else {
                    return error(it.at, "new takes exactly one type argument");
                };
                let of = self.type_of(of)?;
                let pointer = self.types.of(Form::Pointer(of));
                let name = self.name_for(of);
                let site = self.site(&name, it.at, of)?;
                let to = self.temporary(pointer)?;
                self.emit(Instr::New { to, site });
                return Ok(Value::fresh(pointer, to));
            }
            "append" => return self.append(call, it),
            _ => {}
        }
        let mut arguments = Vec::new();
        for argument in &call.arguments {
            arguments.push((self.expr(argument, None)?, argument));
        }
        self.built_in_with(name, &arguments, it)
    }

    /// Compiles a call of a built-in function whose arguments are already evaluated.
    pub(crate) fn built_in_with(
        &mut self,
        name: &str,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        match (name, arguments) {
            ("len" | "cap", [(value, expr)]) => self.size(name == "len", value, expr),
            ("close", [(value, expr)]) => {
                match self.types.form(value.of) {
                    Form::Channel(true, ..) => {}
                    Form::Channel(..) => {
                        let description = self.describe(value, expr);
                        return error(
                            it.at,
                            format!("invalid operation: cannot close receive-only channel {description}"),
                        );
                    }
                    _ => {
                        let description = self.describe(value, expr);
                        return error(
                            it.at,
                            format!("invalid operation: cannot close non-channel {description}"),
                        );
                    }
                }
                let channel = self.reg(value)?;
                self.emit(Instr::Close { channel });
                Ok(Value::nothing())
            }
            ("panic", [(value, expr)]) => {
                self.panic_with(value, expr)?;
                Ok(Value::nothing())
            }
            ("recover", []) => {
                let to = self.temporary(ANY)?;
                self.emit(Instr::Recover { to });
                Ok(Value::fresh(ANY, to))
            }
            ("copy", [(into, a), (from, b)]) => self.copy_items((into, a), (from, b), it),
            ("delete", [(map, expr), (key, found)]) => {
                let Form::Map(of, _) = *self.types.form(map.of) else {
                    let description = self.describe(map, expr);
                    return error(it.at, format!("invalid argument: {description} is not a map"));
                };
                let key = self.coerce(key.clone(), of, found, "argument to delete")?;
                let (map, key) = (self.reg(map)?, self.reg(&key)?);
                self.emit(Instr::MapDelete { map, key });
                Ok(Value::nothing())
            }
            ("min" | "max", [first, rest @ ..]) => {
                let mut best = first.0.clone();
                for (value, expr) in rest {
                    best = self.min_max(name == "min", best, value.clone(), (first.1, expr))?;
                }
                Ok(best)
            }
            ("clear", _) => error(it.at, "clear is not supported"),
            _ => error(it.at, format!("wrong number of arguments for {}", show(it))),
        }
    }

    fn size(&mut self, length: bool, value: &Value, expr: &Expr) -> CompileResult<Value> {
        if let (Operand::Constant(Constant::Text(text)), true) = (&value.operand, length) {
            return Ok(Value::constant(INT, Constant::Int(text.len() as i128)));
        }
        let base = if let Form::Pointer(to) = self.types.form(value.of) { *to } else { value.of };
        if let Form::Array(count, _) = self.types.form(base) {
            return Ok(Value::constant(INT, Constant::Int((*count).into())));
        }
        let (of, to) = (self.reg(value)?, self.temporary(INT)?);
        let instr = match (self.types.form(value.of), length) {
            (Form::Slice(_), true) => Instr::Length { to, of },
            (Form::Slice(_), false) => Instr::Capacity { to, of },
            (Form::Text, true) => Instr::TextLength { to, from: of },
            (Form::Map(..), true) => Instr::MapLength { to, map: of },
            (Form::Channel(..), true) => Instr::ChannelLength { to, channel: of },
            (Form::Channel(..), false) => Instr::ChannelCapacity { to, channel: of },
            _ => {
                let (description, name) = (self.describe(value, expr), if length { "len" } else { "cap" });
                return error(expr.at, format!("invalid argument: {description} for built-in {name}"));
            }
        };
        self.emit(instr);
        Ok(Value::fresh(INT, to))
    }

    fn copy_items(
        &mut self,
        (into, a): (&Value, &Expr),
        (from, b): (&Value, &Expr),
        it: &Expr,
    ) -> CompileResult<Value> {
        for (value, expr) in [(into, a), (from, b)] {
            if let Form::Array(..) = self.types.form(value.of) {
                let text = show(expr);
                let description = self.describe(value, expr);
                return error(
                    it.at,
                    format!(
                        "invalid argument: copy expects slice arguments; found {description}: write {text}[:]"
                    ),
                );
            }
            if !matches!(self.types.form(value.of), Form::Slice(_)) {
                let description = self.describe(value, expr);
                return error(
                    it.at,
                    format!("invalid argument: copy expects slice arguments; found {description}"),
                );
            }
        }
        if self.types.form(into.of) != self.types.form(from.of) {
            return error(it.at, "invalid argument: arguments to copy have different element types");
        }
        let (into, from, to) = (self.reg(into)?, self.reg(from)?, self.temporary(INT)?);
        self.emit(Instr::CopyItems { to, into, from });
        Ok(Value::fresh(INT, to))
    }

    fn min_max(&mut self, is_min: bool, a: Value, b: Value, (x, y): (&Expr, &Expr)) -> CompileResult<Value> {
        if let (Operand::Constant(Constant::Int(one)), Operand::Constant(Constant::Int(other))) =
            (&a.operand, &b.operand)
        {
            return Ok(if (one < other) == is_min { a } else { b });
        }
        let number = |it: &Value| match it.operand {
            Operand::Constant(Constant::Int(it)) => Some(it as f64),
            Operand::Constant(Constant::Float(it)) => Some(it),
            _ => None,
        };
        if let (Some(one), Some(other)) = (number(&a), number(&b)) {
            let of = if self.types.name(a.of) == "untyped int" { b.of } else { a.of };
            return Ok(Value::constant(
                of,
                Constant::Float(if (one < other) == is_min { one } else { other }),
            ));
        }
        let of = if self.types.name(a.of).starts_with("untyped") { b.of } else { a.of };
        let (a, b) = (self.coerce(a, of, x, "argument")?, self.coerce(b, of, y, "argument")?);
        let op = match self.types.form(of) {
            Form::Int { signed: false, .. } => Binary::LessUnsigned,
            Form::Int { .. } | Form::Duration => Binary::Less,
            Form::Float => Binary::FloatLess,
            _ => {
                return error(
                    x.at,
                    format!("min and max are not supported for type {}", self.types.name(of)),
                );
            }
        };
        let (a, b, to, is) = (self.reg(&a)?, self.reg(&b)?, self.temporary(of)?, self.temporary(INT)?);
        self.emit(Instr::Copy { to, from: a });
        self.emit(if is_min {
            Instr::Binary { op, to: is, a: b, b: a }
        } else {
            Instr::Binary { op, to: is, a, b }
        });
        let jump = self.builder.jump(Instr::JumpUnless { is, to: 0 });
        self.emit(Instr::Copy { to, from: b });
        self.builder.patch_here([jump]);
        Ok(Value::aliased(of, to))
    }

    // --- make and append ------------------------------------------------------------------------------

    fn make(&mut self, call: &Call, it: &Expr) -> CompileResult<Value> {
        let Some((of_expr, sizes)) = call.arguments.split_first() else {
            return error(it.at, "not enough arguments for make() (expected 1, found 0)");
        };
        let of = self.type_of(of_expr)?;
        if sizes.len() > 2 {
            return error(it.at, format!("invalid operation: {} expects at most 3 arguments", show(it)));
        }
        let name = self.next_name.clone();
        let mut regs = Vec::new();
        for size in sizes {
            regs.push(self.index(size, None)?);
        }
        self.next_name = name;
        let name = self.name_for(of);
        match *self.types.form(of) {
            Form::Slice(inner) => {
                let Some(length) = regs.first() else {
                    return error(
                        it.at,
                        format!("invalid operation: {} expects 2 or 3 arguments; found 1", show(it)),
                    );
                };
                let site = self.site(&name, it.at, inner)?;
                let (first, second) = (self.builder.argument_slot(0), self.builder.argument_slot(1));
                self.emit(Instr::Copy { to: first, from: *length });
                self.emit(match regs.get(1) {
                    Some(from) => Instr::Copy { to: second, from: *from },
                    None => Instr::Int { to: second, value: -1 },
                });
                let to = self.temporary(of)?;
                self.emit(Instr::MakeSlice { to, site });
                Ok(Value::fresh(of, to))
            }
            Form::Map(..) => {
                let (site, to) = (self.site(&name, it.at, of)?, self.temporary(of)?);
                self.emit(Instr::MakeMap { to, site });
                Ok(Value::fresh(of, to))
            }
            Form::Channel(_, _, inner) => {
                let capacity = match regs.first() {
                    Some(it) => *it,
                    None => {
                        let zero = self.temporary(INT)?;
                        self.load_constant(zero, &Constant::Int(0))?;
                        zero
                    }
                };
                let (site, to) = (self.small_site(&name, it.at, inner)?, self.temporary(of)?);
                self.emit(Instr::MakeChannel { to, capacity, site });
                Ok(Value::fresh(of, to))
            }
            _ => error(
                of_expr.at,
                format!(
                    "invalid argument: cannot make {}; type must be slice, map, or channel",
                    show(of_expr)
                ),
            ),
        }
    }

    fn append(&mut self, call: &Call, it: &Expr) -> CompileResult<Value> {
        let Some((first, more)) = call.arguments.split_first() else {
            return error(it.at, "not enough arguments for append() (expected 1, found 0)");
        };
        let slice = self.expr(first, None)?;
        let Form::Slice(inner) = *self.types.form(slice.of) else {
            let description = self.describe(&slice, first);
            return error(first.at, format!("invalid argument: {description} is not a slice"));
        };
        let of = slice.of;
        let (mut values, from) = (Vec::new(), self.reg(&slice)?);
        for value in more {
            let want = if call.spreads { of } else { inner };
            let given = self.expr(value, Some(want))?;
            let given = self.coerce(given, want, value, "argument")?;
            values.push(self.owned_reg(&given)?);
        }
        let to = self.temporary(of)?;
        if call.spreads {
            let Some(other) = values.first() else {
                return error(it.at, "can only use ... with final argument in list");
            };
            self.emit(Instr::AppendAll { to, slice: from, other: *other });
            return Ok(Value::fresh(of, to));
        }
        if values.is_empty() {
            return Ok(slice);
        }
        let name = self.name_for(of);
        let growth = Growth { site: self.site(&name, it.at, inner)?, by: values.len() as u32 };
        let known = self.program.growths.iter().position(|it| *it == growth);
        let number = known.unwrap_or_else(|| {
            self.program.growths.push(growth);
            self.program.growths.len() - 1
        });
        let Ok(growth) = u16::try_from(number) else { return error(it.at, "too many calls of append") };
        self.emit(Instr::Grow { to, slice: from, growth });
        for (number, from) in values.iter().enumerate() {
            let back = (values.len() - number) as u16;
            if self.types.is_box(inner) {
                self.emit(Instr::AssignLast { slice: to, back, from: *from });
            } else {
                self.emit(Instr::StoreLast { slice: to, back, from: *from });
            }
        }
        Ok(Value::fresh(of, to))
    }

    // --- conversions ----------------------------------------------------------------------------------

    pub(crate) fn convert(&mut self, expr: &Expr, to: Ty, it: &Expr) -> CompileResult<Value> {
        let value = self.expr(expr, Some(to))?;
        let (from_form, to_form) = (self.types.form(value.of).clone(), self.types.form(to).clone());
        let is_integer = |form: &Form| matches!(form, Form::Int { .. } | Form::Duration);
        if let Operand::Constant(constant) = &value.operand {
            match (constant, &to_form) {
                (Constant::Int(code), Form::Text) => {
                    let letter = u32::try_from(*code).ok().and_then(char::from_u32).unwrap_or('\u{fffd}');
                    return Ok(Value::constant(to, Constant::Text(letter.to_string().into())));
                }
                (Constant::Float(number), form)
                    if is_integer(form) && value.of != super::types::UNTYPED_FLOAT =>
                {
                    return Ok(Value::constant(to, Constant::Int(*number as i128)));
                }
                _ => {
                    // Convert the constant as if it were untyped.
                    let untyped = match constant {
                        Constant::Int(_) => super::types::UNTYPED_INT,
                        Constant::Float(_) => super::types::UNTYPED_FLOAT,
                        Constant::Text(_) => UNTYPED_TEXT,
                        Constant::Bool(_) => super::types::UNTYPED_BOOL,
                        Constant::Nil => NIL,
                    };
                    return self.coerce(Value::constant(untyped, constant.clone()), to, expr, "conversion");
                }
            }
        }
        if from_form == to_form {
            return Ok(Value { of: to, ..value });
        }
        let op = match (&from_form, &to_form) {
            (a, b) if is_integer(a) && is_integer(b) => None,
            (Form::Int { signed: false, .. }, Form::Float) => Some(Unary::UnsignedToFloat),
            (Form::Float, Form::Int { signed: false, .. }) => Some(Unary::ToUnsigned),
            (a, Form::Float) if is_integer(a) => Some(Unary::ToFloat),
            (Form::Float, b) if is_integer(b) => Some(Unary::ToInt),
            (Form::Float, Form::Float) => None,
            (a, Form::Text) if is_integer(a) => {
                let value =
                    self.coerce(value, INT32, expr, "conversion").or_else(|_| self.expr(expr, None))?;
                let from = self.reg(&value)?;
                let verb = Verb::letter('c');
                return self.joined(vec![crate::runtime::Piece::Value { from, of: INT, verb }]);
            }
            _ => {
                return self.coerce(value.clone(), to, expr, "conversion").or_else(|_| {
                    let description = self.describe(&value, expr);
                    error(it.at, format!("cannot convert {description} to type {}", self.types.name(to)))
                });
            }
        };
        let (from, result) = (self.reg(&value)?, self.temporary(to)?);
        self.emit(match op {
            Some(op) => Instr::Unary { op, to: result, from },
            None => Instr::Copy { to: result, from },
        });
        self.narrow(result, to);
        Ok(Value::fresh(to, result))
    }

    /// Returns `true` for string types, including that of untyped string constants.
    pub(crate) fn is_text(&self, of: Ty) -> bool {
        of == TEXT || of == UNTYPED_TEXT || *self.types.form(of) == Form::Text
    }
}
