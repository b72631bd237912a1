//! Built-in functions.
use super::calls::Argument;
use super::compile::Compiler;
use super::constant::Constant;
use super::diagnostic::{CompileResult, error};
use super::library::BUILTIN;
use super::scope::Symbol;
use super::syntax::{Call, Expr, show};
use super::types::{ANY, Form, INT, TEXT, Ty, UINT8, default_type};
use super::value::Value;
use crate::runtime::{Growth, Instr, Reg};

/// The names of the built-in functions, other than `print` and `println`, which are library functions.
pub(crate) const BUILT_IN: [&str; 13] = [
    "append", "cap", "clear", "close", "copy", "delete", "len", "make", "max", "min", "new", "panic",
    "recover",
];

impl Compiler<'_> {
    pub(crate) fn built_in(&mut self, name: &'static str, call: &Call, it: &Expr) -> CompileResult<Value> {
        if call.spreads && name != "append" {
            return error(it.at, format!("invalid operation: invalid use of ... with built-in {name}"));
        }
        match (name, &call.arguments[..]) {
            ("make", [of, sizes @ ..]) => self.make(of, sizes, it),
            ("new", [one]) => self.new_variable(one),
            ("len" | "cap", [one]) => self.size(name, one),
            _ => {
                let arguments = self.plain_arguments(call)?;
                match (name, &arguments[..], call.spreads) {
                    ("append", [first, other], true) => self.append_all(first, other),
                    ("append", _, true) => error(it.at, "can only use ... with final argument in list"),
                    _ => self.built_in_with(name, &arguments, it),
                }
            }
        }
    }

    /// Compiles a call of a built-in function whose arguments are already evaluated.
    pub(crate) fn built_in_with(
        &mut self,
        name: &str,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        let instr = match (name, arguments) {
            ("append", [first, rest @ ..]) => return self.append(first, rest),
            ("recover", []) => return self.emit_value(ANY, |to| Instr::Recover { to }),
            ("copy", [into, from]) => return self.copy_items(into, from),
            ("clear", [one]) => return self.clear(one),
            ("min" | "max", [first, rest @ ..]) => {
                return rest.iter().try_fold(first.0.clone(), |best, next| {
                    self.min_max(name, (best, first.1), next.clone(), it)
                });
            }
            ("close", [(value, expr)]) => match self.types.form(value.of) {
                Form::Channel(true, ..) => Instr::Close { channel: self.reg(value)? },
                Form::Channel(..) => {
                    return self.invalid(
                        "invalid operation: cannot close receive-only channel",
                        value,
                        expr,
                        "",
                    );
                }
                _ => return self.invalid("invalid operation: cannot close non-channel", value, expr, ""),
            },
            ("panic", [(value, expr)]) => {
                let Symbol::Function(printer) = self.library_symbol(BUILTIN, "panicText")? else {
                    unreachable!("panicText is a function");
                };
                self.program.panic_printer = Some(self.function_number(printer));
                let value = self.coerce(value.clone(), ANY, expr, "argument")?;
                Instr::Panic { value: self.reg(&value)? }
            }
            ("delete", [(map, expr), (key, found)]) => {
                let Form::Map(of, _) = *self.types.form(map.of) else {
                    return self.invalid("invalid argument:", map, expr, " is not a map");
                };
                let key = self.coerce(key.clone(), of, found, "argument to delete")?;
                Instr::MapDelete { map: self.reg(map)?, key: self.owned_reg(&key)? }
            }
            _ => return error(it.at, format!("wrong number of arguments for {}", show(it))),
        };
        self.emit(instr);
        Ok(Value::nothing())
    }

    /// Compiles `len` or `cap`.
    fn size(&mut self, name: &str, it: &Expr) -> CompileResult<Value> {
        let begin = self.builder.len();
        let value = self.expr(it)?;
        if let Some((count, _)) = self.types.array(value.of) {
            self.discard_array(&value, it, begin)?;
            return Ok(Value::constant(INT, Constant::int(count)));
        }
        if let (Some(Constant::Text(text)), "len") = (value.as_constant(), name) {
            return Ok(Value::constant(INT, Constant::int(text.len())));
        }
        let (of, to) = (self.reg(&value)?, self.temporary(INT)?);
        self.emit(match (self.types.form(default_type(value.of)), name) {
            (Form::Slice(_), "len") => Instr::Length { to, of },
            (Form::Slice(_), _) => Instr::Capacity { to, of },
            (Form::Text, "len") => Instr::TextLength { to, from: of },
            (Form::Map(..), "len") => Instr::MapLength { to, map: of },
            (Form::Channel(..), "len") => Instr::ChannelLength { to, channel: of },
            (Form::Channel(..), _) => Instr::ChannelCapacity { to, channel: of },
            _ => return self.invalid("invalid argument:", &value, it, &format!(" for built-in {name}")),
        });
        Ok(Value::fresh(INT, to))
    }

    /// Returns the element type of a slice argument of `function`.
    fn element_type(&self, (value, expr): &Argument, function: &str) -> CompileResult<Ty> {
        let hint = match self.types.form(value.of) {
            Form::Slice(inner) => return Ok(*inner),
            Form::Array(..) => format!(": write {}[:]", show(expr)),
            _ => String::new(),
        };
        self.invalid(
            &format!("invalid argument: {function} expects slice arguments; found"),
            value,
            expr,
            &hint,
        )
    }

    fn copy_items(&mut self, into: &Argument, from: &Argument) -> CompileResult<Value> {
        let inner = self.element_type(into, "copy")?;
        if inner == UINT8 && self.types.is_text(from.0.of) {
            return self.call_library(
                BUILTIN,
                "copyString",
                &[into.0.clone(), Value { of: TEXT, ..from.0.clone() }],
            );
        }
        if inner != self.element_type(from, "copy")? {
            return error(from.1.at, "invalid argument: arguments to copy have different element types");
        }
        let (into, from) = (self.reg(&into.0)?, self.reg(&from.0)?);
        self.emit_value(INT, |to| Instr::CopyItems { to, into, from })
    }

    fn clear(&mut self, argument: &Argument) -> CompileResult<Value> {
        let of = self.reg(&argument.0)?;
        if let Form::Map(..) = self.types.form(argument.0.of) {
            self.emit(Instr::MapClear { map: of });
            return Ok(Value::nothing());
        }
        let inner = self.element_type(argument, "clear")?;
        let length = self.emit_reg(INT, |to| Instr::Length { to, of })?;
        let from = self.make_slice(argument.0.of, inner, &[Some(length), None], argument.1.at)?;
        self.emit_reg(INT, |to| Instr::CopyItems { to, into: of, from })?;
        Ok(Value::nothing())
    }

    fn min_max(&mut self, name: &str, a: Argument, b: Argument, it: &Expr) -> CompileResult<Value> {
        let (x, y) = (a.1, b.1);
        let (a, b) = self.unify_operands(a, b, it)?;
        let operator = if name == "min" { "<" } else { ">" };
        if let (Some(one), Some(other)) = (a.as_constant(), b.as_constant())
            && let Some(Constant::Bool(better)) = other.binary(operator, one, false)
        {
            return Ok(if better { b } else { a });
        }
        let (a, b) = (self.typed(a, x, "argument")?, self.typed(b, y, "argument")?);
        let of = a.of;
        if self.types.is_float(of) {
            return Ok(Value { of, ..self.call_library(BUILTIN, &format!("{name}Float"), &[a, b])? });
        }
        let (first, second) = (self.reg(&a)?, self.reg(&b)?);
        let to = self.emit_reg(of, |to| Instr::Copy { to, from: first })?;
        let better = self.compare(operator, &Value::aliased(of, second), &Value::aliased(of, first), it)?;
        let is = self.reg(&better)?;
        let jump = self.builder.jump(Instr::JumpUnless { is, to: 0 });
        self.emit(Instr::Copy { to, from: second });
        self.builder.patch_here([jump]);
        Ok(Value::aliased(of, to))
    }

    // --- new, make and append -------------------------------------------------------------------------

    /// Compiles `new(T)`, or `new(value)` as in Go 1.26.
    fn new_variable(&mut self, it: &Expr) -> CompileResult<Value> {
        if !self.is_type(it)? {
            let value = self.expr(it)?;
            let value = self.typed(value, it, "argument to new")?;
            return self.pointer_to_new(&value);
        }
        let of = self.type_of(it)?;
        Ok(Value::fresh(self.types.of(Form::Pointer(of)), self.allocate(of, it.at)?))
    }

    fn make(&mut self, of_expr: &Expr, sizes: &[Expr], it: &Expr) -> CompileResult<Value> {
        let of = self.type_of(of_expr)?;
        self.hoist(sizes)?;
        let name = self.next_name.take();
        let sizes = sizes.iter().map(|it| self.index(it, None)).collect::<CompileResult<Vec<Reg>>>()?;
        self.next_name = name;
        let to = match (self.types.form(of).clone(), &sizes[..]) {
            (Form::Slice(inner), [length] | [length, _]) => {
                self.make_slice(of, inner, &[Some(*length), sizes.get(1).copied()], it.at)?
            }
            (Form::Map(..), [] | [_]) => self.make_map(of, it.at)?,
            (Form::Channel(_, _, inner), [] | [_]) => {
                let capacity = sizes.first().map_or_else(|| self.int_reg(0), |it| Ok(*it))?;
                let name = self.name_for(of);
                let site = self.site(&name, it.at, inner)?;
                let site = self.short(site, "allocation sites")?;
                self.emit_reg(of, |to| Instr::MakeChannel { to, capacity, site })?
            }
            (form @ (Form::Slice(_) | Form::Map(..) | Form::Channel(..)), _) => {
                let (expected, found) =
                    (if let Form::Slice(_) = form { "2 or 3" } else { "1 or 2" }, sizes.len() + 1);
                return error(
                    it.at,
                    format!("invalid operation: {} expects {expected} arguments; found {found}", show(it)),
                );
            }
            _ => {
                return error(
                    of_expr.at,
                    format!(
                        "invalid argument: cannot make {}; type must be slice, map, or channel",
                        show(of_expr)
                    ),
                );
            }
        };
        Ok(Value::fresh(of, to))
    }

    /// Allocates a slice of type `of`, given its length and optional capacity.
    pub(crate) fn make_slice(
        &mut self,
        of: Ty,
        inner: Ty,
        sizes: &[Option<Reg>; 2],
        at: u32,
    ) -> CompileResult<Reg> {
        let name = self.name_for(of);
        let site = self.site(&name, at, inner)?;
        self.pass_bounds(sizes)?;
        self.emit_reg(of, |to| Instr::MakeSlice { to, site })
    }

    /// Compiles `append(first, other...)`.
    fn append_all(&mut self, first: &Argument, (other, expr): &Argument) -> CompileResult<Value> {
        let inner = self.element_type(first, "append")?;
        let other = if inner == UINT8 && self.types.is_text(other.of) {
            self.call_library(BUILTIN, "stringToBytes", &[Value { of: TEXT, ..other.clone() }])?
        } else {
            let want = self.types.of(Form::Slice(inner));
            self.coerce(other.clone(), want, expr, "argument to append")?
        };
        let (slice, other) = (self.reg(&first.0)?, self.reg(&other)?);
        self.emit_value(first.0.of, |to| Instr::AppendAll { to, slice, other })
    }

    fn append(&mut self, first: &Argument, rest: &[Argument]) -> CompileResult<Value> {
        let (of, inner) = (first.0.of, self.element_type(first, "append")?);
        let (slice, mut values) = (self.reg(&first.0)?, Vec::new());
        for (value, expr) in rest {
            let value = self.coerce(value.clone(), inner, expr, "argument to append")?;
            values.push(self.owned_reg(&value)?);
        }
        if values.is_empty() {
            return Ok(Value::aliased(of, slice));
        }
        let name = self.name_for(of);
        let growth = Growth { site: self.site(&name, first.1.at, inner)?, by: values.len() as u32 };
        self.program.growths.push(growth);
        let growth = self.short(self.program.growths.len() - 1, "calls of append")?;
        let slice = self.emit_reg(of, |to| Instr::Grow { to, slice, growth })?;
        for (number, from) in values.iter().copied().enumerate() {
            let back = self.short(values.len() - number, "arguments to append")?;
            self.emit(if self.types.is_box(inner) {
                Instr::AssignLast { slice, back, from }
            } else {
                Instr::StoreLast { slice, back, from }
            });
        }
        Ok(Value::fresh(of, slice))
    }
}
