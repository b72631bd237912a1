//! Calls of functions and methods, including `go` and `defer` statements.
use super::compile::{Compiler, Method, Symbol};
use super::diagnostic::{CompileResult, error};
use super::library::{Member, Std};
use super::syntax::{Call, Expr, Kind, Name};
use super::types::{Form, INT, Signature, Ty};
use super::value::{Constant, Operand, Value, show};
use crate::runtime::{Instr, Kind as Word, Reg};

/// The target of a call.
pub(crate) enum Callee {
    /// A statically known function: its index, its signature, the receiver if it is a method, and the
    /// registers of its captured variables.
    Function(u32, Signature, Option<Value>, Vec<Reg>),
    Value(Reg, Signature),
    Std(Std),
    /// A method of a standard library type, with its receiver.
    StdMethod(Value, Name),
    BuiltIn(&'static str),
    Conversion(Ty),
}

/// Distinguishes a `defer` statement from a `go` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallMode {
    Deferred,
    InGoroutine,
}

/// The names of the built-in functions.
const BUILT_IN: [&str; 13] = [
    "append", "cap", "clear", "close", "copy", "delete", "len", "make", "max", "min", "new", "panic",
    "recover",
];

/// An evaluated argument, and its expression for error messages.
pub(crate) type Argument<'a> = (Value, &'a Expr);

/// The result of a method lookup: the offsets and types of the embedded fields that lead to the receiver, the
/// method (`None` if it belongs to the standard library), and the receiver's type without its pointer.
pub(crate) type MethodLookup = (Vec<(u16, Ty)>, Option<Method>, Ty);

impl Compiler {
    pub(crate) fn call(&mut self, call: &Call, it: &Expr) -> CompileResult<Value> {
        let callee = self.callee(&call.callee)?;
        if let Callee::Conversion(to) = callee {
            let [one] = &call.arguments[..] else {
                return error(
                    it.at,
                    format!("wrong argument count in conversion to {}", self.types.name(to)),
                );
            };
            return self.convert(one, to, it);
        }
        if let Callee::BuiltIn(name) = callee {
            return self.built_in(name, call, it);
        }
        let arguments = self.arguments(&callee, call, it)?;
        self.call_with(callee, &arguments, it)
    }

    /// Resolves the function expression of a call.
    pub(crate) fn callee(&mut self, it: &Expr) -> CompileResult<Callee> {
        if let Some(of) = self.type_if(it)? {
            return Ok(Callee::Conversion(of));
        }
        match &it.kind {
            Kind::Grouped(it) => return self.callee(it),
            Kind::Name(name) if !self.resolved.uses.contains_key(&it.at) => match self.symbols.get(name) {
                Some(Symbol::Function(number, signature)) => {
                    return Ok(Callee::Function(*number, signature.clone(), None, Vec::new()));
                }
                None => {
                    if let Some(name) = BUILT_IN.iter().find(|it| **it == &**name) {
                        return Ok(Callee::BuiltIn(name));
                    }
                }
                Some(_) => {}
            },
            Kind::Function(_) => {
                let (number, signature, captures) = self.literal(it)?;
                return Ok(Callee::Function(number, signature, None, captures));
            }
            Kind::Select(of, name) => {
                if let Some(callee) = self.selected(of, name)? {
                    return Ok(callee);
                }
            }
            _ => {}
        }
        let value = self.expr(it, None)?;
        let Form::Function(signature) = self.types.form(value.of).clone() else {
            let description = self.describe(&value, it);
            return error(it.at, format!("invalid operation: cannot call non-function {description}"));
        };
        Ok(Callee::Value(self.reg(&value)?, signature))
    }

    /// Resolves `of.name` to a package function or a method. Returns `None` if it is a field.
    fn selected(&mut self, of: &Expr, name: &Name) -> CompileResult<Option<Callee>> {
        if let Kind::Name(package) = &of.kind
            && !self.resolved.uses.contains_key(&of.at)
            && let Some(Symbol::Package(number)) = self.symbols.get(package).cloned()
        {
            return match self.member(number, name)? {
                Member::Function(std) => Ok(Some(Callee::Std(std))),
                _ => error(
                    name.at,
                    format!("invalid operation: cannot call non-function {package}.{}", name.text),
                ),
            };
        }
        let receiver = self.expr(of, None)?;
        let Some((path, method, base)) = self.method(receiver.of, &name.text, 0) else {
            if self.field_path(receiver.of, &name.text, 0).is_some() {
                return Ok(None);
            }
            let kind = self.types.name(receiver.of).to_owned();
            let known = self.known_methods(receiver.of);
            let known =
                if known.is_empty() { String::new() } else { format!("; supported methods: {known}") };
            let text = format!(
                "{}.{} undefined (type {kind} has no field or method {}{known})",
                show(of),
                name.text,
                name.text
            );
            return error(name.at, text);
        };
        let place = if path.is_empty() {
            None
        } else {
            let reg = self.reg(&receiver)?;
            Some(self.follow(reg, &path)?)
        };
        let receiver = match &place {
            Some(place) => self.read(place)?,
            None => receiver,
        };
        let Some(method) = method else { return Ok(Some(Callee::StdMethod(receiver, name.clone()))) };
        let receiver = self.receiver(receiver, &method, base, of, place)?;
        Ok(Some(Callee::Function(method.function, method.signature, Some(receiver), Vec::new())))
    }

    /// Converts the receiver to the type that the method declares: `r.area()` may mean `(&r).area()`, and
    /// `p.perim()` may mean `(*p).perim()`.
    fn receiver(
        &mut self,
        value: Value,
        method: &Method,
        base: Ty,
        of: &Expr,
        place: Option<super::places::Place>,
    ) -> CompileResult<Value> {
        let is_pointer = matches!(self.types.form(value.of), Form::Pointer(_));
        let pointer = self.types.of(Form::Pointer(base));
        let is_box = self.types.is_box(base);
        match (method.by_pointer, is_pointer) {
            (true, true) | (false, false) => Ok(value),
            // The reference to a boxed value also serves as a pointer to it.
            (true, false) if is_box => Ok(Value { of: pointer, ..value }),
            (true, false) => {
                let place = match place {
                    Some(place) => Some(place),
                    None => self.place_if(of)?,
                };
                match place {
                    Some(place) => self.pointer_to(&place, of),
                    None => error(of.at, format!("cannot call pointer method on {}", self.types.name(base))),
                }
            }
            (false, true) if is_box => {
                let reg = self.reg(&value)?;
                Ok(Value::aliased(base, reg))
            }
            (false, true) => {
                let (from, to) = (self.reg(&value)?, self.temporary(base)?);
                self.emit(Instr::Load { to, from, place: 0 });
                Ok(Value::fresh(base, to))
            }
        }
    }

    /// Looks up a method of a type, of its pointee, or of an embedded field.
    pub(crate) fn method(&self, of: Ty, name: &str, depth: u32) -> Option<MethodLookup> {
        let base = if let Form::Pointer(to) = self.types.form(of) { *to } else { of };
        if let Some(method) = self.methods.get(&(base, name.into())) {
            return Some((Vec::new(), Some(method.clone()), base));
        }
        if std_methods(base, self.types.form(base)).contains(&name) {
            return Some((Vec::new(), None, base));
        }
        let Form::Struct(fields) = self.types.form(base) else { return None };
        if depth > 8 {
            return None;
        }
        fields.iter().enumerate().filter(|(_, it)| it.embedded).find_map(|(at, it)| {
            let (inner, method, base) = self.method(it.of, name, depth + 1)?;
            let mut path = vec![(at as u16, it.of)];
            path.extend(inner);
            Some((path, method, base))
        })
    }

    fn known_methods(&self, of: Ty) -> String {
        let base = if let Form::Pointer(to) = self.types.form(of) { *to } else { of };
        std_methods(base, self.types.form(base)).join(", ")
    }

    // --- arguments ------------------------------------------------------------------------------------

    fn arguments<'a>(
        &mut self,
        callee: &Callee,
        call: &'a Call,
        it: &'a Expr,
    ) -> CompileResult<Vec<Argument<'a>>> {
        let signature = match callee {
            Callee::Function(_, signature, ..) | Callee::Value(_, signature) => Some(signature.clone()),
            _ => None,
        };
        let Some(signature) = signature else {
            if call.spreads {
                return error(
                    it.at,
                    "passing a slice with ... is supported only for functions that the program declares",
                );
            }
            return self.unchecked_arguments(call);
        };
        let wanted = &signature.parameters;
        // In `f(g())`, all results of `g` become the arguments.
        if let ([one], true) = (&call.arguments[..], wanted.len() > 1)
            && matches!(one.kind, Kind::Call(_))
        {
            let value = self.expr(one, None)?;
            if let Operand::Results(items) = &value.operand {
                let items: Vec<Value> = items.iter().map(|(reg, of)| Value::fresh(*of, *reg)).collect();
                return self.coerce_arguments(
                    &signature,
                    items.into_iter().map(|value| (value, one)).collect(),
                    call,
                    it,
                );
            }
            return self.coerce_arguments(&signature, vec![(value, one)], call, it);
        }
        let last = wanted.len().saturating_sub(1);
        let mut found = Vec::new();
        for (number, argument) in call.arguments.iter().enumerate() {
            let want = match wanted.get(number.min(last)) {
                Some(of) if signature.variadic && number >= last && !call.spreads => {
                    match self.types.form(*of) {
                        Form::Slice(inner) => Some(*inner),
                        _ => None,
                    }
                }
                other => other.copied(),
            };
            found.push((self.expr(argument, want)?, argument));
        }
        self.coerce_arguments(&signature, found, call, it)
    }

    /// Evaluates the arguments of a built-in or standard library function, which checks their types itself.
    fn unchecked_arguments<'a>(&mut self, call: &'a Call) -> CompileResult<Vec<Argument<'a>>> {
        let mut found = Vec::new();
        for argument in &call.arguments {
            let value = self.expr(argument, None)?;
            match value.operand {
                Operand::Results(items) if !items.is_empty() => {
                    found.extend(items.into_iter().map(|(reg, of)| (Value::fresh(of, reg), argument)));
                }
                Operand::Results(_) => {
                    return error(argument.at, format!("{} (no value) used as value", show(argument)));
                }
                _ => found.push((value, argument)),
            }
        }
        Ok(found)
    }

    fn coerce_arguments<'a>(
        &mut self,
        signature: &Signature,
        given: Vec<Argument<'a>>,
        call: &'a Call,
        it: &'a Expr,
    ) -> CompileResult<Vec<Argument<'a>>> {
        let fixed = signature.parameters.len() - usize::from(signature.variadic);
        let packs = signature.variadic && !call.spreads;
        let enough = if packs { given.len() >= fixed } else { given.len() == signature.parameters.len() };
        if !enough {
            let many = if given.len() < fixed { "not enough" } else { "too many" };
            let list = |items: Vec<&str>| items.join(", ");
            let have = list(
                given.iter().map(|it| self.types.name(it.0.of).trim_start_matches("untyped ")).collect(),
            );
            let want = list(signature.parameters.iter().map(|it| self.types.name(*it)).collect());
            return error(
                it.at,
                format!("{many} arguments in call to {}: have ({have}), want ({want})", show(&call.callee)),
            );
        }
        let mut found = Vec::new();
        let mut rest = Vec::new();
        for (number, (value, expr)) in given.into_iter().enumerate() {
            if packs && number >= fixed {
                rest.push((value, expr));
            } else {
                found.push((self.coerce(value, signature.parameters[number], expr, "argument")?, expr));
            }
        }
        if packs {
            let of = *signature.parameters.last().expect("a variadic function has a last parameter");
            found.push((self.pack_variadic(of, rest, it.at)?, it));
        }
        Ok(found)
    }

    /// Packs the variadic arguments into a slice.
    fn pack_variadic(&mut self, of: Ty, items: Vec<Argument>, at: u32) -> CompileResult<Value> {
        let Form::Slice(inner) = *self.types.form(of) else {
            return error(at, "a variadic parameter must have a slice type");
        };
        if items.is_empty() {
            return Ok(Value::constant(of, Constant::Nil));
        }
        let array = self.types.of(Form::Array(items.len() as u32, inner));
        let into = self.new_box(array, at)?;
        for (place, (value, expr)) in items.into_iter().enumerate() {
            let value = self.coerce(value, inner, expr, "argument")?;
            let from = self.owned_reg(&value)?;
            let index = self.temporary(INT)?;
            self.load_constant(index, &Constant::Int(place as i128))?;
            if self.types.is_box(inner) {
                let to = self.temporary(inner)?;
                self.emit(Instr::InnerAt { to, from: into, index });
                self.emit(Instr::Assign { into: to, from });
            } else {
                self.emit(Instr::StoreAt { into, index, from });
            }
        }
        for place in 0..3 {
            let to = self.builder.argument_slot(place);
            self.emit(Instr::Int { to, value: -1 });
        }
        let to = self.temporary(of)?;
        self.emit(Instr::SliceOf { to, from: into });
        Ok(Value::fresh(of, to))
    }

    // --- calling --------------------------------------------------------------------------------------

    pub(crate) fn call_with(
        &mut self,
        callee: Callee,
        arguments: &[Argument],
        it: &Expr,
    ) -> CompileResult<Value> {
        let (instr, signature) = match callee {
            Callee::Std(std) => return self.std(std, arguments, it),
            Callee::StdMethod(receiver, name) => return self.std_method(&receiver, &name, arguments, it),
            Callee::Function(function, signature, receiver, captures) => {
                self.pass_arguments(receiver.as_ref(), arguments, &captures)?;
                (Instr::Call { function }, signature)
            }
            Callee::Value(function, signature) => {
                self.pass_arguments(None, arguments, &[])?;
                (Instr::CallValue { function }, signature)
            }
            Callee::BuiltIn(_) | Callee::Conversion(_) => {
                unreachable!("the caller compiles built-ins and conversions")
            }
        };
        self.emit(instr);
        let mut results = Vec::new();
        for (place, of) in signature.results.iter().enumerate() {
            let (from, to) = (self.builder.argument_slot(place), self.temporary(*of)?);
            self.emit(Instr::Copy { to, from });
            results.push((to, *of));
        }
        Ok(match results[..] {
            [(reg, of)] => Value::fresh(of, reg),
            _ => Value { of: super::types::NIL, operand: Operand::Results(results) },
        })
    }

    /// Copies the receiver, the arguments and the captured variables into the argument area.
    fn pass_arguments(
        &mut self,
        receiver: Option<&Value>,
        arguments: &[Argument],
        captures: &[Reg],
    ) -> CompileResult {
        let values: Vec<&Value> = receiver.into_iter().chain(arguments.iter().map(|it| &it.0)).collect();
        let mut regs = Vec::new();
        for value in &values {
            // Constants are loaded directly into the argument area below.
            regs.push(if let Operand::Constant(_) = value.operand {
                None
            } else {
                Some(self.owned_reg(value)?)
            });
        }
        for (place, (value, reg)) in values.iter().zip(regs).enumerate() {
            let to = self.builder.argument_slot(place);
            match (reg, &value.operand) {
                (Some(from), _) => self.emit(Instr::Copy { to, from }),
                (None, Operand::Constant(it)) => self.load_constant(to, it)?,
                _ => unreachable!("an argument is in a register or is a constant"),
            }
        }
        for (place, from) in captures.iter().enumerate() {
            let to = self.builder.argument_slot(values.len() + place);
            self.emit(Instr::Copy { to, from: *from });
        }
        Ok(())
    }

    /// Compiles `go f(x)` or `defer f(x)`. The arguments are evaluated immediately.
    pub(crate) fn go_or_defer(&mut self, when: CallMode, it: &Expr) -> CompileResult {
        let Kind::Call(call) = &it.kind else { return error(it.at, "expression must be function call") };
        let callee = self.callee(&call.callee)?;
        let go = when == CallMode::InGoroutine;
        match callee {
            Callee::Conversion(_) => error(it.at, "expression must be function call"),
            Callee::Function(function, signature, receiver, captures) => {
                let named = Callee::Function(function, signature, None, Vec::new());
                let arguments = self.arguments(&named, call, it)?;
                self.pass_arguments(receiver.as_ref(), &arguments, &captures)?;
                self.emit(if go { Instr::Go { function } } else { Instr::Defer { function } });
                Ok(())
            }
            Callee::Value(function, signature) => {
                let arguments = self.arguments(&Callee::Value(function, signature), call, it)?;
                self.pass_arguments(None, &arguments, &[])?;
                self.emit(if go { Instr::GoValue { function } } else { Instr::DeferValue { function } });
                Ok(())
            }
            Callee::Std(_) | Callee::StdMethod(..) | Callee::BuiltIn(_) => {
                self.wrap_in_function(callee, call, it, go)
            }
        }
    }

    /// Compiles `go` or `defer` of a built-in or standard library function, by generating a wrapper function.
    fn wrap_in_function(&mut self, callee: Callee, call: &Call, it: &Expr, go: bool) -> CompileResult {
        let arguments = self.unchecked_arguments(call)?;
        let mut passed: Vec<(Reg, Ty)> = Vec::new();
        let mut inner = |compiler: &mut Self, value: &Value| -> CompileResult<Value> {
            if let Operand::Constant(_) = value.operand {
                return Ok(value.clone());
            }
            // A lock must not be copied: the method is called on the original.
            let from = if compiler.types.holds_lock(value.of) {
                compiler.reg(value)?
            } else {
                compiler.owned_reg(value)?
            };
            passed.push((from, value.of));
            Ok(Value::fresh(value.of, passed.len() as Reg - 1))
        };
        let callee = match callee {
            Callee::StdMethod(receiver, name) => Callee::StdMethod(inner(self, &receiver)?, name),
            other => other,
        };
        let mut given = Vec::new();
        for (value, expr) in &arguments {
            given.push((inner(self, value)?, *expr));
        }
        let (name, line) = (show(&call.callee), self.line_of(it.at));
        let parameters = passed.clone();
        let function = self.compile_nested(&name, line, |compiler| {
            for (_, of) in &parameters {
                let kind = compiler.types.kind(*of);
                compiler.builder.fresh(kind)?;
            }
            compiler.builder.function.parameters = parameters.len() as u16;
            compiler.set_position(it.at);
            match callee {
                Callee::BuiltIn(name) => compiler.built_in_with(name, &given, it)?,
                callee => compiler.call_with(callee, &given, it)?,
            };
            compiler.emit(Instr::Return);
            Ok(())
        })?;
        for (place, (from, _)) in passed.into_iter().enumerate() {
            let to = self.builder.argument_slot(place);
            self.emit(Instr::Copy { to, from });
        }
        self.emit(if go { Instr::Go { function } } else { Instr::Defer { function } });
        Ok(())
    }

    /// Compiles `wg.Go(f)`: `wg.Add(1)`, then a goroutine that calls `f` and `wg.Done()`.
    pub(crate) fn group_go(&mut self, group: Reg, function: Reg, it: &Expr) -> CompileResult {
        let by = self.temporary(INT)?;
        self.load_constant(by, &Constant::Int(1))?;
        self.emit(Instr::GroupAdd { group, by });
        let name = format!("{}.Go", self.function_name());
        let line = self.line_of(it.at);
        let wrapper = self.compile_nested(&name, line, |compiler| {
            let (function, group) =
                (compiler.builder.fresh(Word::Reference)?, compiler.builder.fresh(Word::Reference)?);
            compiler.builder.function.parameters = 2;
            compiler.set_position(it.at);
            compiler.emit(Instr::CallValue { function });
            let by = compiler.temporary(INT)?;
            compiler.load_constant(by, &Constant::Int(-1))?;
            compiler.emit(Instr::GroupAdd { group, by });
            compiler.emit(Instr::Return);
            Ok(())
        })?;
        for (place, from) in [function, group].into_iter().enumerate() {
            let to = self.builder.argument_slot(place);
            self.emit(Instr::Copy { to, from });
        }
        self.emit(Instr::Go { function: wrapper });
        Ok(())
    }
}

/// Returns the names of the supported methods of a standard library type.
fn std_methods(of: Ty, form: &Form) -> &'static [&'static str] {
    match (of, form) {
        (super::types::TICKER, _) => &["Reset", "Stop"],
        (super::types::TIMER, _) => &["Reset", "Stop"],
        (_, Form::Mutex) => &["Lock", "TryLock", "Unlock"],
        (_, Form::RwMutex) => &["Lock", "RLock", "RUnlock", "TryLock", "TryRLock", "Unlock"],
        (_, Form::WaitGroup) => &["Add", "Done", "Go", "Wait"],
        (_, Form::Once) => &["Do"],
        (_, Form::Atomic(_)) => &["Add", "CompareAndSwap", "Load", "Store", "Swap"],
        (_, Form::Error) => &["Error"],
        (_, Form::Duration) => {
            &["Hours", "Microseconds", "Milliseconds", "Minutes", "Nanoseconds", "Seconds", "String"]
        }
        (_, Form::Time) => &["Add", "After", "Before", "Equal", "Sub", "Unix", "UnixNano"],
        _ => &[],
    }
}
