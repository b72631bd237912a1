//! Code generation for expressions, with constant folding.
use std::sync::Arc;

use super::compile::{Compiler, Symbol};
use super::diagnostic::{CompileResult, error};
use super::library::{Member, missing};
use super::places::Place;
use super::syntax::{Expr, Kind};
use super::types::{
    ANY, BOOL, DURATION, Field, Form, INT, NIL, TEXT, Ty, UINT8, UNTYPED_BOOL, UNTYPED_FLOAT, UNTYPED_INT,
    UNTYPED_RUNE, UNTYPED_TEXT,
};
use super::value::{Constant, Operand, Value, show};
use crate::runtime::{Binary, Instr, NO_REG, Reg, Texts, Unary};

impl Compiler {
    /// Compiles an expression. `want` is the expected type, for expressions that have no type of their own.
    pub(crate) fn expr(&mut self, it: &Expr, want: Option<Ty>) -> CompileResult<Value> {
        match &it.kind {
            Kind::Int(number) => Ok(Value::constant(UNTYPED_INT, Constant::Int(*number))),
            Kind::Float(number) => Ok(Value::constant(UNTYPED_FLOAT, Constant::Float(*number))),
            Kind::Rune(rune) => Ok(Value::constant(UNTYPED_RUNE, Constant::Int(u32::from(*rune).into()))),
            Kind::Text(text) => Ok(Value::constant(UNTYPED_TEXT, Constant::Text(Arc::clone(text)))),
            Kind::Name(name) => self.name(name, it),
            Kind::Grouped(it) => self.expr(it, want),
            Kind::Composite(of, values) => {
                let of = match of {
                    Some(of) => self.composite_type(of, values)?,
                    None => match want {
                        Some(want) => want,
                        None => return error(it.at, "invalid composite literal: its type is missing"),
                    },
                };
                self.composite(of, values, it.at)
            }
            Kind::Function(_) => {
                let (number, signature, captures) = self.literal(it)?;
                self.closure(number, signature, &captures)
            }
            Kind::Select(of, name) => {
                if let Some(value) = self.package_member(of, name)? {
                    return Ok(value);
                }
                if self.is_method_value(of, name)? {
                    return error(
                        name.at,
                        format!("{} used as value: method values are not supported, only calls", show(it)),
                    );
                }
                self.read_place(it)
            }
            Kind::Index(of, index) => match self.place_if(it)? {
                Some(place) => self.read(&place),
                None => self.string_index(of, index),
            },
            Kind::Star(_) => self.read_place(it),
            Kind::Slice(of, bounds) => self.slice_expr(of, bounds, it.at),
            Kind::Call(call) => self.call(call, it),
            Kind::Unary(operator, of) => self.unary(operator, of, it, want),
            Kind::Binary(operator, a, b) => self.binary(operator, a, b, it, want),
            Kind::Assert(of, to) => self.assert_one(of, to, it),
            _ => error(it.at, format!("{} (type) is not an expression", show(it))),
        }
    }

    fn read_place(&mut self, it: &Expr) -> CompileResult<Value> {
        match self.place_if(it)? {
            Some(place) => self.read(&place),
            None => error(it.at, format!("{} is not a value", show(it))),
        }
    }

    fn name(&mut self, name: &Arc<str>, it: &Expr) -> CompileResult<Value> {
        if let Some(place) = self.place_if(it)? {
            return self.read(&place);
        }
        let symbol = match self.resolved.uses.get(&it.at) {
            Some(declared) => self.local_symbols.get(declared).cloned(),
            None => self.symbols.get(name).cloned(),
        };
        match (symbol, &**name) {
            (Some(Symbol::Constant(value)), _) => Ok(value),
            (Some(Symbol::Function(number, signature)), _) => self.closure(number, signature, &[]),
            (Some(Symbol::Type(_)), _) => error(it.at, format!("{name} (type) is not an expression")),
            (Some(Symbol::Package(_)), _) => error(it.at, format!("use of package {name} without selector")),
            (_, "true" | "false") => Ok(Value::constant(UNTYPED_BOOL, Constant::Bool(&**name == "true"))),
            (_, "nil") => Ok(Value::constant(NIL, Constant::Nil)),
            _ => error(it.at, missing(name).unwrap_or_else(|| format!("undefined: {name}"))),
        }
    }

    /// Returns the value of a package constant such as `time.Second`, or `None` if `of` is not a package.
    fn package_member(&mut self, of: &Expr, name: &super::syntax::Name) -> CompileResult<Option<Value>> {
        let Kind::Name(package) = &of.kind else { return Ok(None) };
        if self.resolved.uses.contains_key(&of.at) {
            return Ok(None);
        }
        let Some(Symbol::Package(number)) = self.symbols.get(package).cloned() else { return Ok(None) };
        match self.member(number, name)? {
            Member::Duration(nanos) => Ok(Some(Value::constant(DURATION, Constant::Int(nanos.into())))),
            Member::Function(_) => error(
                name.at,
                format!(
                    "{package}.{} used as value: standard library functions can only be called",
                    name.text
                ),
            ),
            Member::Type(_) => error(name.at, format!("{package}.{} (type) is not an expression", name.text)),
        }
    }

    /// Returns `true` if `of.name` selects a method of a variable.
    fn is_method_value(&mut self, of: &Expr, name: &super::syntax::Name) -> CompileResult<bool> {
        let Kind::Name(_) = &of.kind else { return Ok(false) };
        let Some(place) = self.place_if(of)? else { return Ok(false) };
        let Some(of) = place.of() else { return Ok(false) };
        Ok(self.field_path(of, &name.text, 0).is_none() && self.method(of, &name.text, 0).is_some())
    }

    // --- composite literals ---------------------------------------------------------------------------

    /// Returns the type of a composite literal. For `[...]int{1, 2}`, the length follows from the elements.
    fn composite_type(&mut self, of: &Expr, values: &[(Option<Expr>, Expr)]) -> CompileResult<Ty> {
        let Kind::ArrayType(None, inner) = &of.kind else { return self.type_of(of) };
        let inner = self.type_of(inner)?;
        let (mut next, mut length) = (0, 0);
        for (key, _) in values {
            if let Some(key) = key {
                next = self.constant_index(key)?;
            }
            next += 1;
            length = length.max(next);
        }
        Ok(self.types.of(Form::Array(length, inner)))
    }

    fn constant_index(&mut self, key: &Expr) -> CompileResult<u32> {
        let found = self.expr(key, Some(INT))?.as_int().and_then(|it| u32::try_from(it).ok());
        match found.filter(|it| *it < 1 << 22) {
            Some(index) => Ok(index),
            None => error(key.at, format!("index {} must be integer constant", show(key))),
        }
    }

    fn composite(&mut self, of: Ty, values: &[(Option<Expr>, Expr)], at: u32) -> CompileResult<Value> {
        match self.types.form(of).clone() {
            Form::Struct(fields) => self.struct_literal(of, &fields, values, at),
            Form::Array(length, inner) => {
                let to = self.new_box(of, at)?;
                self.elements(to, inner, Some(length), values)?;
                Ok(Value::fresh(of, to))
            }
            Form::Slice(inner) => {
                let mut length = 0;
                let mut next = 0;
                for (key, _) in values {
                    next = if let Some(key) = key { self.constant_index(key)? } else { next } + 1;
                    length = length.max(next);
                }
                let array = self.types.of(Form::Array(length, inner));
                let from = self.new_box(array, at)?;
                self.elements(from, inner, None, values)?;
                self.bounds(&[None, None, None])?;
                let to = self.temporary(of)?;
                self.emit(Instr::SliceOf { to, from });
                Ok(Value::fresh(of, to))
            }
            Form::Map(key_type, value_type) => {
                let name = self.name_for(of);
                let site = self.site(&name, at, of)?;
                let map = self.temporary(of)?;
                self.emit(Instr::MakeMap { to: map, site });
                for (key, value) in values {
                    let Some(key) = key else { return error(value.at, "missing key in map literal") };
                    let (found, given) =
                        (self.expr(key, Some(key_type))?, self.expr(value, Some(value_type))?);
                    let found = self.coerce(found, key_type, key, "map literal")?;
                    let given = self.coerce(given, value_type, value, "map literal")?;
                    let (key, from) = (self.reg(&found)?, self.owned_reg(&given)?);
                    self.emit(Instr::MapSet { map, key, from });
                }
                Ok(Value::fresh(of, map))
            }
            // Inside a composite literal of pointers, `&T{}` may be abbreviated to `{}`.
            Form::Pointer(to) if self.types.is_box(to) => {
                let value = self.composite(to, values, at)?;
                Ok(Value { of, ..value })
            }
            _ => error(at, format!("invalid composite literal type {}", self.types.name(of))),
        }
    }

    fn struct_literal(
        &mut self,
        of: Ty,
        fields: &[Field],
        values: &[(Option<Expr>, Expr)],
        at: u32,
    ) -> CompileResult<Value> {
        let to = self.new_box(of, at)?;
        let keyed = values.first().is_some_and(|it| it.0.is_some());
        if !keyed && !values.is_empty() && values.len() != fields.len() {
            let many = if values.len() < fields.len() { "few" } else { "many" };
            return error(at, format!("too {many} values in struct literal of type {}", self.types.name(of)));
        }
        for (number, (key, value)) in values.iter().enumerate() {
            let place = match key.as_ref().map(|it| (&it.kind, it.at)) {
                None if !keyed => number,
                Some((Kind::Name(name), at)) => match fields.iter().position(|it| it.name == *name) {
                    Some(place) => place,
                    None => {
                        let of = self.types.name(of);
                        return error(at, format!("unknown field {name} in struct literal of type {of}"));
                    }
                },
                _ => return error(value.at, "mixture of field:value and value elements in struct literal"),
            };
            self.fill(to, place, fields[place].of, value, "struct literal")?;
        }
        Ok(Value::fresh(of, to))
    }

    pub(crate) fn new_box(&mut self, of: Ty, at: u32) -> CompileResult<Reg> {
        let name = self.name_for(of);
        let to = self.temporary(of)?;
        let site = self.site(&name, at, of)?;
        self.emit(Instr::New { to, site });
        Ok(to)
    }

    fn elements(
        &mut self,
        into: Reg,
        of: Ty,
        length: Option<u32>,
        values: &[(Option<Expr>, Expr)],
    ) -> CompileResult {
        let mut next = 0;
        for (key, value) in values {
            if let Some(key) = key {
                next = self.constant_index(key)?;
            }
            if let Some(length) = length.filter(|it| next >= *it) {
                return error(value.at, format!("index {next} out of bounds [0:{length}]"));
            }
            self.fill(into, next as usize, of, value, "array or slice literal")?;
            next += 1;
        }
        Ok(())
    }

    /// Initializes the field or element at offset `place` of the newly allocated struct or array in register
    /// `into`.
    fn fill(&mut self, into: Reg, place: usize, of: Ty, value: &Expr, context: &str) -> CompileResult {
        let mark = self.builder.temporary.len();
        let given = self.expr(value, Some(of))?;
        let given = self.coerce(given, of, value, context)?;
        let from = self.reg(&given)?;
        // `Store` has a 16-bit offset, so larger offsets need an index register.
        if let (Ok(place), false) = (u16::try_from(place), self.types.is_box(of)) {
            self.emit(Instr::Store { into, place, from });
        } else {
            let index = self.temporary(INT)?;
            self.load_constant(index, &Constant::Int(place as i128))?;
            if self.types.is_box(of) {
                let to = self.temporary(of)?;
                self.emit(Instr::InnerAt { to, from: into, index });
                self.emit(Instr::Assign { into: to, from });
            } else {
                self.emit(Instr::StoreAt { into, index, from });
            }
        }
        self.builder.end_statement(mark);
        Ok(())
    }

    // --- slice expressions, indexing and type assertions ----------------------------------------------

    /// Evaluates the three bounds of a slice expression into the argument area. An omitted bound is encoded
    /// as -1.
    fn bounds(&mut self, items: &[Option<Expr>; 3]) -> CompileResult {
        let mut regs = Vec::new();
        for bound in items {
            regs.push(bound.as_ref().map(|it| self.index(it, None)).transpose()?);
        }
        for (place, reg) in regs.into_iter().enumerate() {
            let to = self.builder.argument_slot(place);
            self.emit(match reg {
                Some(from) => Instr::Copy { to, from },
                None => Instr::Int { to, value: -1 },
            });
        }
        Ok(())
    }

    fn slice_expr(&mut self, of: &Expr, bounds: &[Option<Expr>; 3], at: u32) -> CompileResult<Value> {
        let whole = self.expr(of, None)?;
        let array = match *self.types.form(whole.of) {
            Form::Array(_, inner) => Some(inner),
            Form::Pointer(to) => match self.types.form(to) {
                Form::Array(_, inner) => Some(*inner),
                _ => None,
            },
            _ => None,
        };
        let from = self.reg(&whole)?;
        self.bounds(bounds)?;
        if let Some(inner) = array {
            let of = self.types.of(Form::Slice(inner));
            let to = self.temporary(of)?;
            self.emit(Instr::SliceOf { to, from });
            return Ok(Value::fresh(of, to));
        }
        let is_text = *self.types.form(whole.of) == Form::Text || whole.of == UNTYPED_TEXT;
        if is_text {
            let to = self.temporary(TEXT)?;
            self.emit(Instr::TextPart { to, text: from });
            return Ok(Value::fresh(self.default_type(whole.of), to));
        }
        if !matches!(self.types.form(whole.of), Form::Slice(_)) {
            let description = self.describe(&whole, of);
            return error(at, format!("cannot slice {description}"));
        }
        let to = self.temporary(whole.of)?;
        self.emit(Instr::Reslice { to, from });
        Ok(Value::fresh(whole.of, to))
    }

    fn string_index(&mut self, of: &Expr, index: &Expr) -> CompileResult<Value> {
        let whole = self.expr(of, None)?;
        let (text, index) = (self.reg(&whole)?, self.index(index, None)?);
        let to = self.temporary(UINT8)?;
        self.emit(Instr::ByteAt { to, text, index });
        Ok(Value::fresh(UINT8, to))
    }

    /// Compiles the type assertion `of.(to)`. Returns the value and the register of the comma-ok flag.
    pub(crate) fn assert(&mut self, of: &Expr, to: &Expr, it: &Expr) -> CompileResult<(Value, Reg)> {
        let value = self.expr(of, None)?;
        if value.of != ANY {
            let description = self.describe(&value, of);
            return error(it.at, format!("invalid operation: {description} is not an interface of type any"));
        }
        let wanted = self.type_of(to)?;
        let from = self.reg(&value)?;
        let (to, ok) = (self.temporary(wanted)?, self.temporary(BOOL)?);
        let Ok(number) = u16::try_from(wanted) else { return error(it.at, "too many types") };
        self.emit(Instr::Is { to, from, of: number });
        self.emit(Instr::Also { to: ok });
        Ok((Value::aliased(wanted, to), ok))
    }

    fn assert_one(&mut self, of: &Expr, to: &Expr, it: &Expr) -> CompileResult<Value> {
        let (value, ok) = self.assert(of, to, it)?;
        let jump = self.builder.jump(Instr::JumpIf { is: ok, to: 0 });
        let text = format!("interface conversion: interface {{}} is not {}", self.types.name(value.of));
        self.panic_with(&Value::constant(TEXT, Constant::Text(text.into())), it)?;
        self.builder.patch_here([jump]);
        Ok(value)
    }

    // --- operators ------------------------------------------------------------------------------------

    fn unary(&mut self, operator: &str, of: &Expr, it: &Expr, want: Option<Ty>) -> CompileResult<Value> {
        if operator == "&" {
            return self.address(of, want);
        }
        if operator == "<-" {
            let (value, _) = self.receive(of, false)?;
            return Ok(value);
        }
        let value = self.expr(of, want)?;
        if let Operand::Constant(constant) = &value.operand {
            let found = match (operator, constant) {
                ("-", Constant::Int(it)) => Some(Constant::Int(-it)),
                ("-", Constant::Float(it)) => Some(Constant::Float(-it)),
                ("+", Constant::Int(_) | Constant::Float(_)) => Some(constant.clone()),
                ("^", Constant::Int(it)) => Some(Constant::Int(!it)),
                ("!", Constant::Bool(it)) => Some(Constant::Bool(!it)),
                _ => None,
            };
            if let Some(found) = found {
                return Ok(Value::constant(value.of, found));
            }
        }
        let form = self.types.form(value.of).clone();
        let op = match (operator, &form) {
            ("!", Form::Bool) => Unary::Not,
            ("-", Form::Float) => Unary::FloatNegate,
            ("-", Form::Int { .. } | Form::Duration) => Unary::Negate,
            ("^", Form::Int { .. } | Form::Duration) => Unary::Invert,
            ("+", Form::Int { .. } | Form::Duration | Form::Float) => return Ok(value),
            _ => {
                let description = self.describe(&value, of);
                return error(
                    it.at,
                    format!("invalid operation: operator {operator} not defined on {description}"),
                );
            }
        };
        let (from, to) = (self.reg(&value)?, self.temporary(value.of)?);
        self.emit(Instr::Unary { op, to, from });
        self.narrow(to, value.of);
        Ok(Value::fresh(value.of, to))
    }

    fn address(&mut self, of: &Expr, want: Option<Ty>) -> CompileResult<Value> {
        if let Kind::Composite(..) = of.kind {
            let inner =
                want.and_then(
                    |want| if let Form::Pointer(to) = self.types.form(want) { Some(*to) } else { None },
                );
            let value = self.expr(of, inner)?;
            let reg = self.reg(&value)?;
            let pointer = self.types.of(Form::Pointer(value.of));
            if self.types.is_box(value.of) {
                return Ok(Value::fresh(pointer, reg));
            }
            return error(of.at, format!("&{} is supported only for struct and array literals", show(of)));
        }
        match self.place_if(of)? {
            Some(place) => self.pointer_to(&place, of),
            None => error(of.at, format!("invalid operation: cannot take address of {}", show(of))),
        }
    }

    /// Compiles a channel receive. Returns the value and the register of the comma-ok flag, which is `NO_REG`
    /// unless `with_ok` is set.
    pub(crate) fn receive(&mut self, of: &Expr, with_ok: bool) -> CompileResult<(Value, Reg)> {
        let channel = self.expr(of, None)?;
        let Form::Channel(_, receives, inner) = *self.types.form(channel.of) else {
            let description = self.describe(&channel, of);
            return error(of.at, format!("invalid operation: cannot receive from non-channel {description}"));
        };
        if !receives {
            let description = self.describe(&channel, of);
            return error(
                of.at,
                format!("invalid operation: cannot receive from send-only channel {description}"),
            );
        }
        let (from, to) = (self.reg(&channel)?, self.temporary(inner)?);
        let ok = if with_ok { self.temporary(BOOL)? } else { NO_REG };
        self.emit(Instr::Receive { to, ok, channel: from });
        Ok((Value::fresh(inner, to), ok))
    }

    fn binary(
        &mut self,
        operator: &'static str,
        a: &Expr,
        b: &Expr,
        it: &Expr,
        want: Option<Ty>,
    ) -> CompileResult<Value> {
        if let "&&" | "||" = operator {
            return self.logical(operator, a, b, it);
        }
        let shifts = matches!(operator, "<<" | ">>");
        let compares = matches!(operator, "==" | "!=" | "<" | "<=" | ">" | ">=");
        let want = if compares { None } else { want };
        let (mut left, mut right) = (self.expr(a, want)?, self.expr(b, if shifts { None } else { want })?);
        if !shifts {
            (left, right) = self.unify_operands(left, right, a, b, it, operator)?;
        }
        if let (Operand::Constant(x), Operand::Constant(y)) = (&left.operand, &right.operand)
            && let Some(found) = fold(operator, x, y, self.types.is_integer(left.of))
        {
            let of = if compares { UNTYPED_BOOL } else { left.of };
            return Ok(Value::constant(of, found));
        }
        let named = self.default_type(left.of);
        left = self.coerce(left, named, a, "operation")?;
        if shifts {
            let count = if right.as_int().is_some() { INT } else { right.of };
            if !self.types.is_integer(count) {
                let description = self.describe(&right, b);
                return error(b.at, format!("invalid operation: shift count {description} must be integer"));
            }
            right = self.coerce(right, count, b, "shift")?;
        } else {
            right = self.coerce(right, named, b, "operation")?;
        }
        if compares {
            return self.compare(operator, &left, &right, it);
        }
        self.calculate(operator, left, &right, (a, it))
    }

    /// Converts two operands to a common type. An untyped constant takes the type of the other operand.
    fn unify_operands(
        &mut self,
        left: Value,
        right: Value,
        a: &Expr,
        b: &Expr,
        it: &Expr,
        operator: &str,
    ) -> CompileResult<(Value, Value)> {
        if left.of == right.of {
            return Ok((left, right));
        }
        let untyped = |compiler: &Self, value: &Value| *compiler.types.form(value.of) == Form::Untyped;
        match (untyped(self, &left), untyped(self, &right)) {
            (true, true) => {
                let rank = |of| [UNTYPED_INT, UNTYPED_RUNE, UNTYPED_FLOAT].iter().position(|it| *it == of);
                match (rank(left.of), rank(right.of)) {
                    (Some(x), Some(y)) => {
                        let of = if x > y { left.of } else { right.of };
                        let lift = |value: Value| match (value.operand, of == UNTYPED_FLOAT) {
                            (Operand::Constant(Constant::Int(it)), true) => {
                                Value::constant(of, Constant::Float(it as f64))
                            }
                            (operand, _) => Value { of, operand },
                        };
                        Ok((lift(left), lift(right)))
                    }
                    _ => self.mismatched(&left, &right, it),
                }
            }
            (true, false) => {
                let of = right.of;
                self.coerce(left, of, a, operator).map(|left| (left, right))
            }
            (false, true) => {
                let of = left.of;
                self.coerce(right, of, b, operator).map(|right| (left, right))
            }
            (false, false) => self.mismatched(&left, &right, it),
        }
    }

    fn mismatched<T>(&self, left: &Value, right: &Value, it: &Expr) -> CompileResult<T> {
        let (a, b) = (self.types.name(left.of), self.types.name(right.of));
        error(it.at, format!("invalid operation: {} (mismatched types {a} and {b})", show(it)))
    }

    pub(crate) fn calculate(
        &mut self,
        operator: &str,
        left: Value,
        right: &Value,
        (a, it): (&Expr, &Expr),
    ) -> CompileResult<Value> {
        let of = left.of;
        let unsigned = self.types.is_unsigned(of);
        let form = self.types.form(of).clone();
        if matches!(operator, "/" | "%") && right.as_int() == Some(0) && form != Form::Float {
            return error(it.at, "invalid operation: division by zero");
        }
        let whole = matches!(form, Form::Int { .. } | Form::Duration);
        let op = match operator {
            "+" if form == Form::Text => {
                let (a, b, to) = (self.reg(&left)?, self.reg(right)?, self.temporary(of)?);
                self.emit(Instr::Join { to, a, b });
                return Ok(Value::fresh(of, to));
            }
            "+" if whole => None,
            "-" if whole => Some(Binary::Subtract),
            "*" if whole => Some(Binary::Multiply),
            "/" if whole => Some(if unsigned { Binary::DivideUnsigned } else { Binary::Divide }),
            "%" if whole => Some(if unsigned { Binary::RemainderUnsigned } else { Binary::Remainder }),
            "&" if whole => Some(Binary::And),
            "|" if whole => Some(Binary::Or),
            "^" if whole => Some(Binary::Xor),
            "&^" if whole => Some(Binary::AndNot),
            "<<" if whole => Some(Binary::ShiftLeft),
            ">>" if whole => Some(if unsigned { Binary::ShiftRightUnsigned } else { Binary::ShiftRight }),
            "+" if form == Form::Float => Some(Binary::FloatAdd),
            "-" if form == Form::Float => Some(Binary::FloatSubtract),
            "*" if form == Form::Float => Some(Binary::FloatMultiply),
            "/" if form == Form::Float => Some(Binary::FloatDivide),
            _ => {
                let description = self.describe(&left, a);
                return error(
                    it.at,
                    format!("invalid operation: operator {operator} not defined on {description}"),
                );
            }
        };
        let small = right.as_int().and_then(|it| i16::try_from(it).ok());
        let a = self.reg(&left)?;
        let instr = |to, b| match op {
            None => Instr::Add { to, a, b },
            Some(op) => Instr::Binary { op, to, a, b },
        };
        if let (true, Some(value)) =
            (matches!(operator, "+" | "-") && whole, small.filter(|it| *it != i16::MIN))
        {
            let to = self.temporary(of)?;
            self.emit(Instr::AddInt { to, a, value: if operator == "-" { -value } else { value } });
            self.narrow(to, of);
            return Ok(Value::fresh(of, to));
        }
        let (b, to) = (self.reg(right)?, self.temporary(of)?);
        self.emit(instr(to, b));
        if !matches!(operator, "&" | "|" | "&^" | ">>" | "%") {
            self.narrow(to, of);
        }
        Ok(Value::fresh(of, to))
    }

    /// Truncates register `to` to the width of an integer type narrower than 64 bits.
    pub(crate) fn narrow(&mut self, to: Reg, of: Ty) {
        let op = match *self.types.form(of) {
            Form::Int { bytes: 1, signed } => {
                if signed {
                    Unary::Int8
                } else {
                    Unary::Uint8
                }
            }
            Form::Int { bytes: 2, signed } => {
                if signed {
                    Unary::Int16
                } else {
                    Unary::Uint16
                }
            }
            Form::Int { bytes: 4, signed } => {
                if signed {
                    Unary::Int32
                } else {
                    Unary::Uint32
                }
            }
            _ => return,
        };
        self.emit(Instr::Unary { op, to, from: to });
    }

    pub(crate) fn compare(
        &mut self,
        operator: &str,
        left: &Value,
        right: &Value,
        it: &Expr,
    ) -> CompileResult<Value> {
        let form = self.types.form(left.of).clone();
        let equality = matches!(operator, "==" | "!=");
        let nil = [left, right].iter().any(|it| it.operand == Operand::Constant(Constant::Nil));
        let only_nil = matches!(form, Form::Slice(_) | Form::Map(..) | Form::Function(_));
        if equality && only_nil && !nil {
            let what = self.types.name(left.of).split(['[', '(']).next().unwrap_or_default().to_owned();
            let what = if what.is_empty() { "slice".to_owned() } else { what };
            return error(
                it.at,
                format!("invalid operation: {} ({what} can only be compared to nil)", show(it)),
            );
        }
        // `a > b` is `b < a`.
        let (operator, left, right) = match operator {
            ">" => ("<", right, left),
            ">=" => ("<=", right, left),
            _ => (operator, left, right),
        };
        let (x, y, to) = (self.reg(left)?, self.reg(right)?, self.temporary(BOOL)?);
        let whole = matches!(form, Form::Int { .. } | Form::Duration);
        if equality && form == Form::Any && !nil {
            let text = format!(
                "invalid operation: {}: values of type any can only be compared to nil in this subset of Go",
                show(it)
            );
            return error(it.at, text);
        }
        let instr = match (operator, &form) {
            ("==" | "!=", Form::Struct(_) | Form::Array(..)) => Instr::Same { to, a: x, b: y },
            (_, Form::Text) => Instr::Texts { op: comparison_of_texts(operator), to, a: x, b: y },
            _ if equality || whole || form == Form::Float => {
                let op = comparison(operator, form == Form::Float, self.types.is_unsigned(left.of));
                Instr::Binary { op, to, a: x, b: y }
            }
            _ => {
                let of = self.types.name(left.of);
                let text =
                    format!("invalid operation: {} (operator {operator} not defined on {of})", show(it));
                return error(it.at, text);
            }
        };
        self.emit(instr);
        if let (Instr::Same { .. }, "!=") = (instr, operator) {
            self.emit(Instr::Unary { op: Unary::Not, to, from: to });
        }
        Ok(Value::fresh(BOOL, to))
    }

    /// Compiles `&&` and `||` with short-circuit evaluation.
    fn logical(&mut self, operator: &str, a: &Expr, b: &Expr, it: &Expr) -> CompileResult<Value> {
        let left = self.expr(a, Some(BOOL))?;
        if let Operand::Constant(Constant::Bool(known)) = left.operand {
            let right = self.expr(b, Some(BOOL))?;
            return Ok(if known == (operator == "||") { left } else { right });
        }
        let to = self.temporary(BOOL)?;
        let from = self.bool_operand(&left, a, it)?;
        self.emit(Instr::Copy { to, from });
        let jump = if operator == "&&" {
            Instr::JumpUnless { is: to, to: 0 }
        } else {
            Instr::JumpIf { is: to, to: 0 }
        };
        let jump = self.builder.jump(jump);
        let right = self.expr(b, Some(BOOL))?;
        let from = self.bool_operand(&right, b, it)?;
        self.emit(Instr::Copy { to, from });
        self.builder.patch_here([jump]);
        Ok(Value::aliased(BOOL, to))
    }

    fn bool_operand(&mut self, value: &Value, of: &Expr, it: &Expr) -> CompileResult<Reg> {
        if *self.types.form(value.of) != Form::Bool && value.of != UNTYPED_BOOL {
            let description = self.describe(value, of);
            return error(
                it.at,
                format!("invalid operation: operator not defined on {description}: expected a bool"),
            );
        }
        self.reg(value)
    }

    /// Returns the location (lvalue) that the left side of an assignment denotes, or an error if it is not
    /// assignable.
    pub(crate) fn target(&mut self, it: &Expr) -> CompileResult<Place> {
        match self.place_if(it)? {
            Some(place) => Ok(place),
            None => {
                let value = self.expr(it, None);
                value?;
                error(
                    it.at,
                    format!("cannot assign to {} (neither addressable nor a map index expression)", show(it)),
                )
            }
        }
    }
}

/// Folds a binary operation on two constants. Returns `None` if it cannot be folded.
fn fold(operator: &str, a: &Constant, b: &Constant, whole: bool) -> Option<Constant> {
    use Constant::{Bool, Float, Int, Text};
    let order = match (a, b) {
        (Int(a), Int(b)) => Some(a.cmp(b)),
        (Float(a), Float(b)) => a.partial_cmp(b),
        (Text(a), Text(b)) => Some(a.cmp(b)),
        (Bool(a), Bool(b)) if matches!(operator, "==" | "!=") => Some(a.cmp(b)),
        _ => None,
    };
    let order = order.and_then(|it| {
        Some(match operator {
            "==" => it.is_eq(),
            "!=" => it.is_ne(),
            "<" => it.is_lt(),
            "<=" => it.is_le(),
            ">" => it.is_gt(),
            ">=" => it.is_ge(),
            _ => return None,
        })
    });
    if let Some(found) = order {
        return Some(Bool(found));
    }
    Some(match (a, b) {
        (Text(a), Text(b)) if operator == "+" => Text([&**a, &**b].concat().into()),
        (Int(a), Int(b)) => Int(match operator {
            "+" => a.checked_add(*b)?,
            "-" => a.checked_sub(*b)?,
            "*" => a.checked_mul(*b)?,
            "/" => a.checked_div(*b)?,
            "%" => a.checked_rem(*b)?,
            "&" => a & b,
            "|" => a | b,
            "^" => a ^ b,
            "&^" => a & !b,
            "<<" => a.checked_mul(1_i128.checked_shl(u32::try_from(*b).ok().filter(|it| *it < 100)?)?)?,
            ">>" => a >> u32::try_from(*b).ok()?.min(127),
            _ => return None,
        }),
        (Float(a), Float(b)) if !whole => Float(match operator {
            "+" => a + b,
            "-" => a - b,
            "*" => a * b,
            "/" if *b != 0.0 => a / b,
            _ => return None,
        }),
        _ => return None,
    })
}

fn comparison_of_texts(operator: &str) -> Texts {
    match operator {
        "==" => Texts::Equal,
        "!=" => Texts::Differ,
        "<" => Texts::Less,
        _ => Texts::LessOrEqual,
    }
}

fn comparison(operator: &str, float: bool, unsigned: bool) -> Binary {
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
